//! The methods of [`ReplicatedNode`] that manage the cluster's nodes: founding a cluster, watching
//! its members, adding and removing peers, and changing the key.
//!
//! Changes of the peers are commands to the replicated registry.

use std::collections::BTreeSet;
use std::time::Duration;

use ringwright_node::unstable::Secret;
use ringwright_node::unstable::coordination::{ClusterInput, Coordinator, ReplicaId, View};
use ringwright_replica::cluster::{self as registry, Command};
use ringwright_replica::{Voters, node_ids};
use ringwright_runtime::watch;
use ringwright_totem::NodeId;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

use super::DATA_MAX;
use super::view::Peers;
use crate::address::Address;
use crate::replication::error::Waiting;
use crate::replication::replica::TIMEOUT;
use crate::replication::{
    BootstrapRefusal, ClusterError, DataError, KeyError, PeerRefusal, ReplicatedNode,
};
use crate::{CallError, Ended, PeerChange, PeerChangeError};

/// How long a call waits for an agreed change of the peers to reach the voters of all replicas.
const CHANGE_TIMEOUT: Duration = Duration::from_mins(1);

/// Withdraws the request to found the cluster when [`ReplicatedNode::bootstrap`] returns or its
/// future is dropped.
struct FoundingRequest<'a>(&'a ReplicatedNode);

impl Drop for FoundingRequest<'_> {
    fn drop(&mut self) {
        self.0.coordinate(ClusterInput::Found(false).into());
    }
}

impl ReplicatedNode {
    /// Founds a new cluster of the peers in this node's list, all of which must be running with
    /// empty directories.
    ///
    /// This call is needed for nodes with
    /// [`Builder::bootstrap_on_request`](crate::Builder::bootstrap_on_request), and for a node that
    /// [stores](crate::Builder::store) its state and lists only itself.
    ///
    /// Call it once, on one node, when an operator asks for it. **Never call it at each start**:
    /// after the loss of a disk, that could found a second cluster beside the first. The call fails
    /// on a node that has a cluster, so that this mistake shows at the first restart.
    ///
    /// If the future is dropped, the request is withdrawn. The cluster is still founded if the
    /// peers had already agreed to that.
    ///
    /// # Errors
    ///
    /// [`BootstrapRefusal::AlreadyBootstrapped`] if this node belongs to a cluster, or has
    /// discovered one meanwhile. [`ClusterError::Unknown`] after a minute, with the peers that are
    /// missing.
    pub async fn bootstrap(&self) -> Result<(), ClusterError<BootstrapRefusal>> {
        let cluster = &self.cluster;
        let has_cluster = self.runtime.query(|core| {
            let view = core
                .coordinator()
                .and_then(|coordinator| coordinator.view());
            view.is_some_and(|view| view.identity.history.is_some())
        });
        // Waiting for the status ensures that the event loop has started the cluster before the
        // query runs.
        cluster.registry.status().await?;
        if has_cluster.await.map_err(Ended::of_request)? {
            return Err(BootstrapRefusal::AlreadyBootstrapped.into());
        }
        let (_request, mut view) = (FoundingRequest(self), self.published.view.clone());
        self.coordinate(ClusterInput::Found(true).into());
        let is_founder = |view: &View| view.identity.generation == Some(Voters::FIRST_GENERATION);
        let served = async {
            view.wait_for(|view| view.is_quorate)
                .await
                .map(|view| is_founder(&view))
        };
        match timeout(CHANGE_TIMEOUT, served).await {
            Ok(Ok(true)) => Ok(()),
            // The node has quorum, but has joined a cluster that existed before.
            Ok(Ok(false)) => Err(BootstrapRefusal::AlreadyBootstrapped.into()),
            Ok(Err(_)) => Err(cluster.ended().into()),
            Err(_) => {
                let status = cluster.registry.status().await?;
                Err(ClusterError::Unknown(status.into()))
            }
        }
    }

    /// Returns a channel that shows the agreed peers, the voters, and the present nodes with their
    /// data. It closes when the node ends.
    #[must_use]
    pub fn watch_peers(&self) -> watch::Receiver<Peers> {
        self.published.members.clone()
    }

    /// Replaces this node's [data](crate::Builder::data). The members see it soon afterwards. Once
    /// the future has been polled, the data are replaced even if the future is dropped.
    ///
    /// # Errors
    /// [`DataError::TooLong`] for more than 1024 bytes, or if the node has ended.
    pub async fn set_data(&self, data: impl Into<Vec<u8>>) -> Result<(), DataError> {
        let data = data.into();
        if data.len() > DATA_MAX {
            return Err(DataError::TooLong);
        }
        self.cluster.check()?;
        self.coordinate(ClusterInput::Data(data).into());
        self.flush().await;
        Ok(())
    }

    /// Adds a peer, or changes a peer's address. Call it on one node only. The change is replicated
    /// and stored, and applies to the quorum, leaders, shards and replicas alike. With a rule for
    /// quorum or with resources, the terms of [`PeerChange`] apply too, and a peer's address can't
    /// be changed.
    ///
    /// Start the new node before or after this call, with all peers in its list. It only gets its
    /// vote once it runs, so a wrong address can't cost the cluster its majority. If the node is
    /// already among [`Peers::present`], this call waits until it votes. Otherwise the call
    /// returns at once, and [`Peers::voters`] shows when the node votes. Don't rely on the new
    /// node's disk until the node votes.
    ///
    /// The new node has to declare each stored replica that this node has declared, and catch up
    /// with it.
    ///
    /// If the future is dropped or times out, the peer is added completely or not at all, and never
    /// after a later change of the peers. The call may be repeated.
    ///
    /// # Errors
    ///
    /// [`PeerRefusal::InvalidPeer`] if the address is invalid or has the wrong IP version;
    /// [`PeerRefusal::AddressTaken`]; [`PeerRefusal::List`]; [`PeerRefusal::Outgrown`] if
    /// nodes that could found a cluster by themselves would no longer be a majority.
    /// [`ClusterError::Unavailable`] without a majority. [`ClusterError::Unknown`] if the voters
    /// don't confirm the change within 5 s, or if the replicas haven't applied it after a minute.
    /// [`ClusterError::Incomplete`] if only one of the list of nodes and the voters has changed.
    pub async fn add_peer(
        &self,
        id: impl Into<NodeId>,
        address: impl Into<Address>,
    ) -> Result<(), ClusterError<PeerRefusal>> {
        let id = id.into();
        let place = address.into().of_peer(id.0);
        let place = place.map_err(PeerRefusal::InvalidPeer)?;
        self.change_peers(PeerChange::add(id, place)).await
    }

    /// Like [`Node::change_peers`](crate::Node::change_peers), and the voters of leaders, shards
    /// and replicas follow, as in [`add_peer`](Self::add_peer) and
    /// [`remove_peer`](Self::remove_peer). Use this method to name a rule for quorum, or a second
    /// link. If the call fails or its future is dropped, repeat it: the list may have changed
    /// without the voters.
    ///
    /// # Errors
    /// As those methods. A witness is refused, and so is a replacement, which needs
    /// [`replace_peer`](Self::replace_peer).
    pub async fn change_peers(&self, change: PeerChange) -> Result<(), ClusterError<PeerRefusal>> {
        let (has_list, removed) = (self.peers().is_some(), change.removed());
        let added = change.added().map(|(id, peer)| (id, peer.clone()));
        let refusal = match &added {
            Some(_) if removed.is_some() => Some("with replication, call `replace_peer`"),
            Some((_, peer)) if peer.is_witness => Some("with replication, there is no witness"),
            _ if !has_list && change.named_quorum().is_some() => {
                Some("only a cluster that was started with a rule for quorum can change that rule")
            }
            _ => None,
        };
        if let Some(why) = refusal {
            return Err(PeerRefusal::InvalidPeer(why.into()).into());
        }
        // A voter's data have to move while it still has its links, so the list comes second.
        if let Some(id) = removed {
            if has_list {
                let checked = change.clone();
                let checked = self.call(move |node, _| node.check_peer_change(&checked));
                checked.await?.map_err(PeerRefusal::List)?;
            }
            self.remove_voter(id).await?;
        }
        if has_list {
            let result = self.change_list(change).await;
            result.map_err(|error| of_list(error, removed.is_some()))?;
        }
        let Some((id, peer)) = added else {
            return Ok(());
        };
        match self.add_voter(id, peer.address.unwrap_or_default()).await {
            // The list has the new peer already.
            Err(error) if has_list => Err(error.after_change()),
            result => result,
        }
    }

    async fn add_voter(
        &self,
        id: NodeId,
        address: String,
    ) -> Result<(), ClusterError<PeerRefusal>> {
        let place = Address::from(address).of_peer(id.0);
        let place = place.map_err(PeerRefusal::InvalidPeer)?;
        let peers = self.published.members.borrow().addresses.clone();
        for other in peers
            .values()
            .filter_map(|address| Address::from(address).parse().ok())
        {
            other
                .check_same_ip_version(&place)
                .map_err(PeerRefusal::InvalidPeer)?;
        }
        self.commit_peers(registry::PeerChange::Add(id.0, place.to_string()))
            .await?;
        let is_done = |peers: &Peers| {
            peers.voters.contains(&id)
                || peers.addresses.contains_key(&id) && !peers.present.contains_key(&id)
        };
        self.await_change(id, true, |members, _| is_done(members))
            .await
    }

    /// Removes a peer, which may be running or gone for good. Nothing happens if `id` isn't a peer.
    /// When this call returns, the removed node may be stopped.
    ///
    /// The call waits until the remaining voters have every replica that this node has declared.
    ///
    /// If the node keeps running, it has no vote and owns nothing, but it still receives all
    /// replicated state. [Change the key](ReplicatedNode::change_key) to lock it out. With a rule
    /// for quorum or with resources, the node ends instead.
    ///
    /// If the future is dropped or times out, the peer is removed completely or not at all, and
    /// never after a later change of the peers. The call may be repeated.
    ///
    /// # Errors
    ///
    /// [`PeerRefusal::Needed`] unless, within 5 s, a majority of the other voters is
    /// [healthy](crate::replication::replica::Status::healthy_voters) in every replica.
    /// [`PeerRefusal::OnlyCopy`] if a replica that this node hasn't declared needs the peer's disk.
    /// Otherwise as [`ReplicatedNode::add_peer`].
    pub async fn remove_peer(
        &self,
        id: impl Into<NodeId>,
    ) -> Result<(), ClusterError<PeerRefusal>> {
        self.change_peers(PeerChange::remove(id)).await
    }

    async fn remove_voter(&self, id: NodeId) -> Result<(), ClusterError<PeerRefusal>> {
        self.commit_peers(registry::PeerChange::Remove(id.0))
            .await?;
        self.await_change(id, false, |members, view| {
            members.has_majority
                && !members.addresses.contains_key(&id)
                && node_ids(&view.registry.staying_voters()).is_subset(&members.voters)
        })
        .await
    }

    /// Commits a change of the peers, bound to the state on which it was checked.
    pub(super) async fn commit_peers(
        &self,
        change: registry::PeerChange,
    ) -> Result<(), ClusterError<PeerRefusal>> {
        let (cluster, deadline) = (&self.cluster, Instant::now() + TIMEOUT);
        loop {
            let barrier = cluster.registry.barrier().await;
            barrier?;
            let view = self.view().await?;
            if let registry::PeerChange::Remove(id) = change {
                self.check_removal(NodeId(id), &view).await?;
            }
            let (seen, change) = (view.registry.peer_changes(), change.clone());
            match cluster
                .apply(Command::Peers { seen, change })
                .await
                .map_err(of_registry)
            {
                // The caller still waits, so the call may take effect after the other change.
                Err(ClusterError::Refused(PeerRefusal::PeersChanged))
                    if Instant::now() < deadline => {}
                result => return result,
            }
        }
    }

    /// Fails if the cluster or a replica can't go on without the peer `id`.
    async fn check_removal(
        &self,
        id: NodeId,
        view: &View,
    ) -> Result<(), ClusterError<PeerRefusal>> {
        // A replica that runs moves to the remaining voters first. A replica that doesn't run
        // can't.
        let mut needing = view.replicas_needing(id.0);
        if let Some(name) = needing.find(|name| !view.declared.contains(*name)) {
            return Err(PeerRefusal::OnlyCopy(id, name.into()).into());
        }
        if view.registry.staying_voters().contains(&id.0) {
            self.confirm_majority_without(id, true).await?;
        }
        Ok(())
    }

    /// Fails unless the healthy voters other than `id` are a majority, once `id` is stopped or
    /// `is_removed`.
    pub(crate) async fn confirm_majority_without(
        &self,
        id: NodeId,
        is_removed: bool,
    ) -> Result<(), ClusterError<PeerRefusal>> {
        let cluster = &self.cluster;
        // A voter that was killed or paused a moment ago still counts as healthy, so the voters
        // have to store a new entry. Releasing no token changes nothing else.
        let probe = cluster.apply(Command::Release(BTreeSet::new())).await;
        probe.map_err(|error| match error {
            // Only the probe's outcome is unknown. The caller's change has certainly not been made.
            ClusterError::Unknown(waiting) => ClusterError::Unavailable(waiting),
            other => of_registry(other),
        })?;
        let status = cluster.registry.status().await;
        let index = status?.applied;
        let is_confirmed = move |core: &Coordinator| {
            let status = core.status(ReplicaId::REGISTRY)?;
            let has_stored = |node| {
                let lag = status.lag.get(&node);
                lag.is_some_and(|lag| status.committed >= index + lag)
            };
            Some(core.can_do_without(id, is_removed, has_stored))
        };
        // Waiting also stops if the cluster has ended, which is reported below.
        let confirmed = self
            .runtime
            .until(move |core| core.coordinator().and_then(is_confirmed).unwrap_or(true));
        timeout(TIMEOUT, confirmed)
            .await
            .map_err(|_| PeerRefusal::Needed(id))?
            .map_err(Ended::of_request)?;
        Ok(cluster.check()?)
    }

    /// Adds the peer `new`, waits until it has all data and votes, and then removes the peer `old`.
    ///
    /// A new machine that takes over the old id and address needs no call at all.
    ///
    /// If the future is dropped, the cluster may have both peers. The call may be repeated.
    ///
    /// # Errors
    ///
    /// As [`ReplicatedNode::add_peer`] and [`ReplicatedNode::remove_peer`]. If the removal of the
    /// old peer is refused, the new peer stays, and the error is [`ClusterError::Incomplete`].
    pub async fn replace_peer(
        &self,
        old: impl Into<NodeId>,
        new: impl Into<NodeId>,
        address: impl Into<Address>,
    ) -> Result<(), ClusterError<PeerRefusal>> {
        let (old, new) = (old.into(), new.into());
        self.add_peer(new, address).await?;
        // Only the address has changed, so there is no old peer to remove.
        if old == new {
            return Ok(());
        }
        self.await_change(new, true, |members, _| members.voters.contains(&new))
            .await?;
        self.remove_peer(old)
            .await
            .map_err(ClusterError::after_change)
    }

    /// Waits until the members satisfy `is_done`, and this node's replicas have added (`votes`) or
    /// removed the voter `id`.
    async fn await_change(
        &self,
        id: NodeId,
        votes: bool,
        is_done: impl Fn(&Peers, &View) -> bool,
    ) -> Result<(), ClusterError<PeerRefusal>> {
        let cluster = &self.cluster;
        let applied = async {
            let mut members = self.published.members.clone();
            let is_voter = members
                .wait_for(|members| is_done(members, &self.published.view.borrow()))
                .await
                .map_err(|_| cluster.ended())?
                .voters
                .contains(&id);
            if is_voter != votes {
                // The new peer isn't running yet, so there is nothing more to wait for.
                return Ok(());
            }
            let applied = self.runtime.until(move |core| {
                core.coordinator()
                    .is_none_or(|coordinator| coordinator.have_replicas_applied(id.0, votes))
            });
            applied.await.map_err(Ended::of_request)
        };
        let waiting = || {
            let view = self.published.view.borrow();
            let mut nodes = view.registry.staying_voters();
            nodes.retain(|node| view.replicas_lacked_by(*node).next().is_some());
            let lacked = nodes.iter().flat_map(|node| view.replicas_lacked_by(*node));
            let replicas = lacked
                .chain(view.replicas_needing(id.0))
                .map(Into::into)
                .collect();
            nodes.extend(votes.then_some(id.0));
            ClusterError::Unknown(Waiting {
                nodes: node_ids(&nodes),
                replicas,
                ..Waiting::default()
            })
        };
        timeout(CHANGE_TIMEOUT, applied)
            .await
            .map_err(|_| waiting())??;
        Ok(())
    }

    /// Makes this node accept a new [key](crate::Builder::key). Call it on every node, in any
    /// order. The nodes only switch to the new key, and refuse the old key, when all voters and all
    /// other members have the new key. [`Peers::other_keys`] lists the nodes that are still
    /// missing.
    ///
    /// Until then, a later call replaces an earlier call, and a call with the old key rolls the
    /// change back. If the node may restart before the change is complete, pass the old key to
    /// [`Builder::previous_key`](crate::Builder::previous_key).
    ///
    /// If the future is dropped, the node accepts the key completely or not at all.
    ///
    /// # Errors
    ///
    /// [`KeyError::TooShort`], or if the node has ended.
    pub async fn change_key(&self, secret: impl AsRef<[u8]>) -> Result<(), KeyError> {
        let key = Secret::new(secret.as_ref()).credentials(&self.cluster.name);
        let key = key.map_err(|_| KeyError::TooShort(secret.as_ref().len()))?;
        let (reply, answer) = oneshot::channel();
        // If the peer directory's task has ended, the reply channel is closed too, which is
        // reported below.
        let _ = self.cluster.key_changes.send((key, reply)).await;
        answer.await.map_err(|_| self.cluster.ended().into())
    }
}

/// Converts the error of a change of the list of nodes.
fn of_list(error: CallError<PeerChangeError>, is_voter_removed: bool) -> ClusterError<PeerRefusal> {
    match error {
        // This is no refusal: the members go on with the change.
        CallError::Refused(PeerChangeError::Unfinished) => {
            ClusterError::Unknown(Waiting::default())
        }
        CallError::Refused(why) if is_voter_removed => {
            ClusterError::Incomplete(PeerRefusal::List(why))
        }
        CallError::Refused(why) => ClusterError::Refused(PeerRefusal::List(why)),
        CallError::Ended(why) => why.into(),
    }
}

/// Converts the registry's refusal of a change of the peers.
fn of_registry(error: ClusterError<registry::Refusal>) -> ClusterError<PeerRefusal> {
    error.map_refusal(|refusal| {
        ClusterError::Refused(match refusal {
            registry::Refusal::AddressTaken(node) => PeerRefusal::AddressTaken(NodeId(node)),
            registry::Refusal::Needed(node) => PeerRefusal::Needed(NodeId(node)),
            registry::Refusal::Outgrown(node) => PeerRefusal::Outgrown(NodeId(node)),
            registry::Refusal::Outdated => PeerRefusal::PeersChanged,
            registry::Refusal::NoCandidate(_) => unreachable!("only a hand-over names a candidate"),
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replication::Effect;

    #[test]
    fn a_change_that_has_begun_has_an_unknown_effect() {
        let error = |why, is_voter_removed| of_list(CallError::Refused(why), is_voter_removed);
        assert_eq!(
            error(PeerChangeError::Unfinished, false).effect(),
            Effect::Unknown
        );
        assert_eq!(
            error(PeerChangeError::Conflict, true).effect(),
            Effect::Unknown
        );
        let refused = error(PeerChangeError::Conflict, false);
        assert_eq!(refused.effect(), Effect::None);
        for error in [refused, ClusterError::Unavailable(Waiting::default())] {
            assert_eq!(error.after_change().effect(), Effect::Unknown);
        }
    }
}
