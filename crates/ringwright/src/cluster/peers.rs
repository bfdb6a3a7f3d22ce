//! Calls about the cluster's nodes: who is there, who votes, and with which key they speak.

use std::time::Duration;

use ringwright_cluster::Command;
use ringwright_node::coordination::{ClusterInput, View};
use ringwright_replica::Voters;
use tokio::sync::{oneshot, watch};
use tokio::time::timeout;

use super::DATA_MAX;
use super::error::ClusterError;
use super::view::Members;
use crate::Node;
use crate::address::Address;
use crate::error::{Refusal, Waiting};
use crate::replica::Forced;
use crate::secret::Secret;

/// A call waits this long for an agreed change of the peers to reach all that votes.
const CHANGE_TIME: Duration = Duration::from_mins(1);

/// Ends an operator's request to found the cluster when the call ends, however it does.
struct FoundingRequest<'a>(&'a Node);

impl Drop for FoundingRequest<'_> {
    fn drop(&mut self) {
        self.0.coordinate(ClusterInput::Found(false).into());
    }
}

impl Node {
    /// Founds a new cluster of the peers in this node's list, which must all run with empty directories. It is needed for a node that
    /// [stores](crate::Builder::store) its state and lists only itself, and for nodes with [`Builder::found_on_request`](crate::Builder::found_on_request).
    ///
    /// Call it once, on one node, when an operator asks for it. **Never call it at each start**: after the loss of a disk, that could found
    /// a second cluster beside the first. It fails on a node that has a cluster, so that such a mistake shows at the first restart.
    ///
    /// If the future is dropped, the request ends. The cluster is still founded if the peers had already agreed on that.
    ///
    /// # Errors
    /// [`Refusal::AlreadyFounded`] if this node belongs to a cluster, or has found one meanwhile. [`ClusterError::Unknown`] after a minute,
    /// with the peers that are missing.
    pub async fn found(&self) -> Result<(), ClusterError> {
        let cluster = self.cluster().await?;
        let has_cluster = self.query(|core| {
            let view = core.coordinator().and_then(|it| it.view());
            view.is_some_and(|it| it.identity.history.is_some())
        });
        // The status comes after the input that starts the cluster, and so does the query.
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
        match timeout(CHANGE_TIME, served).await {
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

    /// Returns the present nodes with their data, the agreed peers and the quorum, as a value that can be watched for changes. Cancel safe.
    ///
    /// # Errors
    /// [`ClusterError::Ended`] if a node from a corosync.conf has ended; [`ClusterError::Store`] if its directory can't be used.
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

    /// Adds a peer, or changes its address. Call it on one node. The change is agreed and stored, and holds for the quorum, leaders, shards
    /// and replicas alike.
    ///
    /// Start the new node, before or after this, with all peers in its list. It votes once it runs and has caught up, so a mistake here
    /// costs no majority. If it is among [`Members::present`] already, this call waits for that. Otherwise the call returns at once, and
    /// [`Members::voters`] shows when the node votes. Until then, don't rely on its disk.
    ///
    /// If the future is dropped, the peer is added completely or not at all. The call may be repeated.
    ///
    /// # Errors
    /// [`Refusal::InvalidPeer`] if the address is wrong or of the other version of IP; [`Refusal::AddressTaken`];
    /// [`Refusal::NotInNodelist`]; [`Refusal::Outgrown`] if nodes that could found a cluster by themselves would no longer be a majority.
    /// [`ClusterError::Unavailable`] without a majority. [`ClusterError::Unknown`] if the voters don't confirm the change within 5 s, or if
    /// the replicas haven't followed it after a minute.
    pub async fn add_peer(&self, id: u32, address: impl Into<Address>) -> Result<(), ClusterError> {
        let place = address.into().of_peer(id).map_err(Refusal::InvalidPeer)?;
        let (mut address, cluster) = (place.to_string(), self.cluster().await?);
        let peers = cluster.published.members.borrow().peers.clone();
        for other in peers
            .values()
            .filter_map(|it| Address::from(it).parse().ok())
        {
            other.check_reaches(&place).map_err(Refusal::InvalidPeer)?;
        }
        if !cluster.is_built() {
            if !self
                .nodelist()
                .await
                .map_err(ClusterError::of_node)?
                .contains(&id)
            {
                return Err(Refusal::NotInNodelist(id).into());
            }
            address.clear();
        }
        cluster.apply(Command::AddPeer(id, address)).await?;
        let is_done = |it: &Members| {
            it.voters.contains(&id) || it.peers.contains_key(&id) && !it.present.contains_key(&id)
        };
        self.await_change(id, true, is_done).await
    }

    /// Removes a peer, which may be running or gone for good; nothing happens if it is no peer.
    /// When this returns, the node may be stopped. If it keeps running, it has no
    /// vote and owns nothing, but still gets all state: [change the key](Node::change_key) to shut it out.
    ///
    /// If the future is dropped, the peer is removed completely or not at all. The call may be repeated.
    ///
    /// # Errors
    /// [`Refusal::Needed`] if no majority of the other voters runs. Otherwise as [`Node::add_peer`].
    pub async fn remove_peer(&self, id: u32) -> Result<(), ClusterError> {
        self.cluster().await?.apply(Command::RemovePeer(id)).await?;
        self.await_change(id, false, |it| it.is_quorate && !it.peers.contains_key(&id))
            .await
    }

    /// Adds a peer in place of another: [`Node::add_peer`], then [`Node::remove_peer`]. A new machine with the old id needs neither.
    ///
    /// If the future is dropped, the cluster may have both peers. The call may be repeated.
    ///
    /// # Errors
    /// As those two. The new peer stays if the old one can't be removed.
    pub async fn replace_peer(
        &self,
        old: u32,
        new: u32,
        address: impl Into<Address>,
    ) -> Result<(), ClusterError> {
        self.add_peer(new, address).await?;
        if old == new {
            Ok(())
        } else {
            self.remove_peer(old).await
        }
    }

    /// Waits until the list is as `is_done` says, and this node's replicas have followed it.
    async fn await_change(
        &self,
        id: u32,
        votes: bool,
        is_done: impl Fn(&Members) -> bool,
    ) -> Result<(), ClusterError> {
        let cluster = self.cluster().await?;
        let followed = async {
            let mut members = cluster.published.members.clone();
            let is_voter = members
                .wait_for(is_done)
                .await
                .map_err(|_| cluster.ended())?
                .voters
                .contains(&id);
            if is_voter != votes {
                // The new peer doesn't run yet.
                return Ok(());
            }
            let followed = self.until(move |core| {
                core.coordinator()
                    .is_none_or(|it| it.have_replicas_followed(id, votes))
            });
            followed.await.map_err(ClusterError::of_node)
        };
        let waiting = || {
            ClusterError::Unknown(Waiting {
                nodes: [id].into(),
                ..Waiting::default()
            })
        };
        timeout(CHANGE_TIME, followed)
            .await
            .map_err(|_| waiting())?
    }

    /// Makes these nodes the only peers, after a majority is gone for good. Each replica needs its own
    /// [`Replica::force`](crate::Replica::force). **If the missing nodes still run elsewhere, there may be two leaders.**
    ///
    /// If the future is dropped, the node still goes on with the call.
    ///
    /// # Errors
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

    /// Lets this node accept a new [key](crate::Builder::key). Call it on every node, in any order. Only when all voters and all other
    /// members have the new key do they change to it, and refuse the old one; [`Members::other_keys`] says who is awaited.
    ///
    /// Until then, a later call corrects an earlier one, and a call with the old key rolls the change back. For the next start, give
    /// [`Builder::previous_key`](crate::Builder::previous_key) the old key until the change is over.
    ///
    /// If the future is dropped, the node accepts the key completely or not at all.
    ///
    /// # Errors
    /// [`Refusal::KeyTooShort`], [`Refusal::KeyFromConf`]; [`ClusterError::Ended`] if the node has ended.
    pub async fn change_key(&self, secret: impl AsRef<[u8]>) -> Result<(), ClusterError> {
        let (secret, cluster) = (Secret::new(secret.as_ref()), self.cluster().await?);
        let changes = cluster.key_changes.as_ref().ok_or(Refusal::KeyFromConf)?;
        let (reply, answer) = oneshot::channel();
        // If the directory has ended, so has the answer.
        let _ = changes.send((secret, reply)).await;
        Ok(answer.await.map_err(|_| cluster.ended())??)
    }
}
