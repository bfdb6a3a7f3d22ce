//! The methods of [`Node`] that manage the cluster's nodes: founding a cluster, watching its members, adding and removing peers, and
//! changing the key.
//!
//! Changes of the peers are commands to the replicated registry.

use std::collections::BTreeSet;
use std::time::Duration;

use ringwright_cluster::Command;
use ringwright_replica::Voters;
use ringwright_runtime::watch;
use ringwright_stack::NodeId;
use ringwright_stack::coordination::{ClusterInput, Coordinator, ReplicaId, View};
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::DATA_MAX;
use super::error::ClusterError;
use super::view::Members;
use crate::Node;
use crate::address::Address;
use crate::error::{Refusal, Waiting};
use crate::replica::{Forced, TIMEOUT};
use crate::secret::Secret;

/// How long a call waits for an agreed change of the peers to reach the voters of all replicas.
const CHANGE_TIMEOUT: Duration = Duration::from_mins(1);

/// Withdraws the request to found the cluster when [`Node::found`] returns or its future is dropped.
struct FoundingRequest<'a>(&'a Node);

impl Drop for FoundingRequest<'_> {
    fn drop(&mut self) {
        self.0.coordinate(ClusterInput::Found(false).into());
    }
}

impl Node {
    /// Founds a new cluster of the peers in this node's list, all of which must be running with empty directories.
    ///
    /// This call is needed for nodes with [`Builder::found_on_request`](crate::Builder::found_on_request), and for a node that
    /// [stores](crate::Builder::store) its state and lists only itself.
    ///
    /// Call it once, on one node, when an operator asks for it. **Never call it at each start**: after the loss of a disk, that could found
    /// a second cluster beside the first. The call fails on a node that has a cluster, so that this mistake shows at the first restart.
    ///
    /// If the future is dropped, the request is withdrawn. The cluster is still founded if the peers had already agreed to that.
    ///
    /// # Errors
    ///
    /// [`Refusal::AlreadyFounded`] if this node belongs to a cluster, or has discovered one meanwhile. [`ClusterError::Unknown`] after a
    /// minute, with the peers that are missing.
    pub async fn found(&self) -> Result<(), ClusterError> {
        let cluster = self.cluster().await?;
        let has_cluster = self.runtime.query(|core| {
            let view = core.coordinator().and_then(|it| it.view());
            view.is_some_and(|it| it.identity.history.is_some())
        });
        // Waiting for the status ensures that the event loop has started the cluster before the query runs.
        cluster
            .registry
            .status()
            .await
            .map_err(ClusterError::of_registry)?;
        if has_cluster.await.map_err(ClusterError::of_node)? {
            return Err(Refusal::AlreadyFounded.into());
        }
        let (_request, mut view) = (FoundingRequest(self), cluster.published.view.clone());
        self.coordinate(ClusterInput::Found(true).into());
        let is_founder = |view: &View| view.identity.generation == Some(Voters::FIRST_GENERATION);
        let served = async {
            view.wait_for(|it| it.is_quorate)
                .await
                .map(|it| is_founder(&it))
        };
        match timeout(CHANGE_TIMEOUT, served).await {
            Ok(Ok(true)) => Ok(()),
            Ok(Ok(false)) => Err(Refusal::AlreadyFounded.into()),
            Ok(Err(_)) => Err(cluster.ended()),
            Err(_) => {
                let status = cluster
                    .registry
                    .status()
                    .await
                    .map_err(ClusterError::of_registry)?;
                Err(ClusterError::Unknown(status.into()))
            }
        }
    }

    /// Returns a channel that shows the present nodes with their data, the agreed peers, and whether there is a quorum. Cancel safe.
    ///
    /// # Errors
    ///
    /// Only a node from a corosync.conf fails: with [`ClusterError::Ended`] if it has ended, and with [`ClusterError::Store`] if its
    /// directory can't be used.
    pub async fn watch_members(&self) -> Result<watch::Receiver<Members>, ClusterError> {
        Ok(self.cluster().await?.published.members.clone())
    }

    /// Replaces this node's [data](crate::Builder::data). The members see it soon afterwards. Cancel safe: a dropped future has changed
    /// nothing.
    ///
    /// # Errors
    /// [`Refusal::DataTooLong`] for more than 1024 bytes; [`ClusterError::Ended`] if the node has ended.
    pub async fn set_data(&self, data: impl Into<Vec<u8>>) -> Result<(), ClusterError> {
        let data = data.into();
        if data.len() > DATA_MAX {
            return Err(Refusal::DataTooLong.into());
        }
        self.cluster().await?.check()?;
        self.coordinate(ClusterInput::Data(data).into());
        Ok(())
    }

    /// Adds a peer, or changes a peer's address. Call it on one node only. The change is replicated and stored, and applies to the quorum,
    /// leaders, shards and replicas alike. It doesn't change a [rule for quorum](crate::Builder::quorum), or where resources may run.
    ///
    /// Start the new node before or after this call, with all peers in its list. It only gets its vote once it runs and has caught up, so a
    /// wrong address can't cost the cluster its majority. If the node is already among [`Members::present`], this call waits until it
    /// votes. Otherwise the call returns at once, and [`Members::voters`] shows when the node votes. Don't rely on its disk before that.
    ///
    /// The new node has to catch up with **every stored replica of the cluster**, so it and a majority of the voters must open each of
    /// them. [`Members::awaited_replicas`] names the replicas that are missing.
    ///
    /// If the future is dropped, the peer is added completely or not at all. The call may be repeated.
    ///
    /// # Errors
    ///
    /// [`Refusal::InvalidPeer`] if the address is invalid or has the wrong IP version; [`Refusal::AddressTaken`];
    /// [`Refusal::NotInNodelist`]; [`Refusal::Outgrown`] if nodes that could found a cluster by themselves would no longer be a majority.
    /// [`ClusterError::Unavailable`] without a majority. [`ClusterError::Unknown`] if the voters don't confirm the change within 5 s, or if
    /// the replicas haven't applied it after a minute.
    pub async fn add_peer(&self, id: u32, address: impl Into<Address>) -> Result<(), ClusterError> {
        let place = address.into().of_peer(id).map_err(Refusal::InvalidPeer)?;
        let (mut address, cluster) = (place.to_string(), self.cluster().await?);
        let peers = cluster.published.members.borrow().peers.clone();
        for other in peers
            .values()
            .filter_map(|it| Address::from(it).parse().ok())
        {
            other
                .check_same_ip_version(&place)
                .map_err(Refusal::InvalidPeer)?;
        }
        // The query would fail before the event loop has bound its socket.
        self.runtime
            .until(|_| true)
            .await
            .map_err(ClusterError::of_node)?;
        let lacks_node = self
            .runtime
            .query(move |core| !core.config().admits(NodeId(id)));
        if lacks_node.await.map_err(ClusterError::of_node)? {
            return Err(Refusal::NotInNodelist(id).into());
        }
        // On a node from a corosync.conf, the file has the addresses, and the registry only has the ids.
        if !cluster.is_built() {
            address.clear();
        }
        cluster.apply(Command::AddPeer(id, address)).await?;
        let is_done = |it: &Members| {
            it.voters.contains(&id) || it.peers.contains_key(&id) && !it.present.contains_key(&id)
        };
        self.await_change(id, true, is_done).await
    }

    /// Removes a peer, which may be running or gone for good. Nothing happens if `id` isn't a peer. When this call returns, the removed
    /// node may be stopped.
    ///
    /// The call waits until every stored replica has given up that node's vote, for which the replica must be open. A replica with voters
    /// of its own needs [`Replica::remove`](crate::Replica::remove). [`Members::awaited_replicas`] names the replicas that are missing.
    ///
    /// If the node keeps running, it has no vote and owns nothing, but it still receives all replicated state. [Change the
    /// key](Node::change_key) to lock it out.
    ///
    /// If the future is dropped, the peer is removed completely or not at all. The call may be repeated.
    ///
    /// # Errors
    ///
    /// [`Refusal::Needed`] unless a majority of the other voters stores a command within 5 s. Otherwise as [`Node::add_peer`].
    pub async fn remove_peer(&self, id: u32) -> Result<(), ClusterError> {
        self.confirm_majority_without(id).await?;
        self.cluster().await?.apply(Command::RemovePeer(id)).await?;
        self.await_change(id, false, |it| {
            it.has_majority && !it.peers.contains_key(&id)
        })
        .await
    }

    /// Fails unless a majority of the voters other than `id` works now.
    ///
    /// The registry counts a paused or killed node as running for up to some seconds. A removal that relied on such a node could neither be
    /// committed nor be taken back, because a change of the voters is in force as soon as it is in a log.
    async fn confirm_majority_without(&self, id: u32) -> Result<(), ClusterError> {
        let cluster = self.cluster().await?;
        // Releasing no token changes nothing. The command only gives the voters a new entry to store.
        cluster.apply(Command::Release(BTreeSet::new())).await?;
        let status = cluster.registry.status().await;
        let index = status.map_err(ClusterError::of_registry)?.applied;
        let is_confirmed = move |core: &Coordinator| {
            let mut others = core.view()?.registry.staying_voters();
            // A node without a vote isn't needed, and the registry itself refuses to remove the last voter.
            if !others.remove(&id) || others.is_empty() {
                return Some(true);
            }
            let status = core.status(ReplicaId::REGISTRY)?;
            let has_stored = |node: &&u32| {
                let lag = status.lag.get(node);
                lag.is_some_and(|lag| status.committed >= index + lag)
            };
            Some(others.iter().filter(has_stored).count() > others.len() / 2)
        };
        // Waiting also stops if the cluster has ended. The command that removes the peer then returns the error.
        let confirmed = self
            .runtime
            .until(move |core| core.coordinator().and_then(is_confirmed).unwrap_or(true));
        timeout(TIMEOUT, confirmed)
            .await
            .map_err(|_| Refusal::Needed(id))?
            .map_err(ClusterError::of_node)
    }

    /// Adds the peer `new`, waits until it has all data and votes, and then removes the peer `old`.
    ///
    /// A new machine that takes over the old id and address needs no call at all.
    ///
    /// If the future is dropped, the cluster may have both peers. The call may be repeated.
    ///
    /// # Errors
    ///
    /// As [`Node::add_peer`] and [`Node::remove_peer`]. The new peer stays if the old peer can't be removed.
    pub async fn replace_peer(
        &self,
        old: u32,
        new: u32,
        address: impl Into<Address>,
    ) -> Result<(), ClusterError> {
        self.add_peer(new, address).await?;
        if old == new {
            return Ok(());
        }
        self.await_change(new, true, |it| it.voters.contains(&new))
            .await?;
        self.remove_peer(old).await
    }

    /// Waits until the members satisfy `is_done`, and this node's replicas have added (`votes`) or removed the voter `id`.
    async fn await_change(
        &self,
        id: u32,
        votes: bool,
        is_done: impl Fn(&Members) -> bool,
    ) -> Result<(), ClusterError> {
        let cluster = self.cluster().await?;
        let applied = async {
            let mut members = cluster.published.members.clone();
            let is_voter = members
                .wait_for(is_done)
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
                    .is_none_or(|it| it.have_replicas_applied(id, votes))
            });
            applied.await.map_err(ClusterError::of_node)
        };
        let waiting = || {
            let replicas = cluster
                .published
                .members
                .borrow()
                .awaited_replicas
                .get(&id)
                .cloned();
            ClusterError::Unknown(Waiting {
                nodes: (votes || replicas.is_none())
                    .then_some(id)
                    .into_iter()
                    .collect(),
                replicas: replicas.unwrap_or_default(),
                ..Waiting::default()
            })
        };
        timeout(CHANGE_TIMEOUT, applied)
            .await
            .map_err(|_| waiting())?
    }

    /// Makes these nodes the only peers, after a majority of the voters has been lost permanently. Each replica needs its own call of
    /// [`Replica::force`](crate::Replica::force). **If the missing nodes are still running elsewhere, there may be two leaders.**
    ///
    /// If the future is dropped, the node still carries out the call.
    ///
    /// # Errors
    ///
    /// [`Refusal::HasMajority`], [`Refusal::Absent`], [`Refusal::NoVoter`]; [`ClusterError::Unknown`] after 5 s.
    pub async fn force_peers(
        &self,
        peers: impl IntoIterator<Item = u32>,
    ) -> Result<Forced, ClusterError> {
        let forced = self
            .cluster()
            .await?
            .registry
            .force(peers.into_iter().collect());
        let (commands, shut_out) = forced.await.map_err(ClusterError::of_registry)?;
        Ok(Forced { commands, shut_out })
    }

    /// Makes this node accept a new [key](crate::Builder::key). Call it on every node, in any order. The nodes only switch to the new key,
    /// and refuse the old key, when all voters and all other members have the new key. [`Members::other_keys`] lists the nodes that are
    /// still missing.
    ///
    /// Until then, a later call replaces an earlier call, and a call with the old key rolls the change back. If the node may restart before
    /// the change is complete, pass the old key to [`Builder::previous_key`](crate::Builder::previous_key).
    ///
    /// If the future is dropped, the node accepts the key completely or not at all.
    ///
    /// # Errors
    ///
    /// [`Refusal::KeyTooShort`], [`Refusal::KeyFromConf`]; [`ClusterError::Ended`] if the node has ended.
    pub async fn change_key(&self, secret: impl AsRef<[u8]>) -> Result<(), ClusterError> {
        let (secret, cluster) = (Secret::new(secret.as_ref()), self.cluster().await?);
        let changes = cluster.key_changes.as_ref().ok_or(Refusal::KeyFromConf)?;
        let (reply, answer) = oneshot::channel();
        // If the peer directory's task has ended, the reply channel is closed too, which is reported below.
        let _ = changes.send((secret, reply)).await;
        Ok(answer.await.map_err(|_| cluster.ended())??)
    }
}
