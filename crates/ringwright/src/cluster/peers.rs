//! Calls about the cluster's nodes: who is there, who votes, and with which key they speak.

use std::collections::BTreeSet;
use std::time::Duration;

use ringwright_cluster::Command;
use tokio::sync::{oneshot, watch};
use tokio::time::timeout;

use super::DATA_MAX;
use super::error::ClusterError;
use super::task::Request;
use super::view::Members;
use crate::Node;
use crate::address::Address;
use crate::replica::{ApplyError, Forced, Waiting};
use crate::secret::Secret;

/// A call waits this long for an agreed change of the peers to reach all that votes.
const CHANGE_TIME: Duration = Duration::from_mins(1);

impl Node {
    /// Returns the present nodes with their data, the agreed peers and the quorum, as a value that can be watched for changes.
    ///
    /// # Errors
    /// [`ClusterError::Ended`] if a node from a corosync.conf has ended; [`ClusterError::Refused`] if its directory can't be used.
    pub async fn watch_members(&self) -> Result<watch::Receiver<Members>, ClusterError> {
        Ok(self.cluster().await?.published.members.clone())
    }

    /// Replaces this node's [data](crate::Builder::data). The members see it soon afterwards.
    ///
    /// # Errors
    /// [`ClusterError::Refused`] for more than 1024 bytes; [`ClusterError::Ended`] if the node has ended.
    pub async fn set_data(&self, data: impl Into<Vec<u8>>) -> Result<(), ClusterError> {
        let data = data.into();
        if data.len() > DATA_MAX {
            return Err(ClusterError::Refused(format!(
                "a node's data has at most {DATA_MAX} bytes"
            )));
        }
        self.cluster()
            .await?
            .ask(|reply| Request::Data(data, reply))
            .await
    }

    /// Adds a peer, or changes its address. Call it on one node. The change is agreed and stored, and holds for the quorum, leaders, shards
    /// and replicas alike.
    ///
    /// Start the new node, before or after this, with all peers in its list. It votes once it runs and has caught up, so a mistake here
    /// costs no majority. If it already runs, this call waits for that.
    ///
    /// # Errors
    /// [`ClusterError::Refused`] if the address is wrong, another peer's, or of the other version of IP; if a node from a corosync.conf
    /// doesn't have this one in its file; or if the cluster would have more than doubled since any of its founders got a new list.
    /// [`ClusterError::Unavailable`] without a majority. [`ClusterError::Unknown`] if it takes more than a minute.
    pub async fn add_peer(&self, id: u32, address: impl Into<Address>) -> Result<(), ClusterError> {
        let place = address.into().of_peer(id).map_err(ClusterError::Refused)?;
        let (mut address, cluster) = (place.to_string(), self.cluster().await?);
        let peers = cluster.published.members.borrow().peers.clone();
        for other in peers
            .values()
            .filter_map(|it| Address::from(it).parse().ok())
        {
            other.check_reaches(&place).map_err(ClusterError::Refused)?;
        }
        if !cluster.is_built() {
            if !self
                .query(move |node| node.config().nodes().iter().any(|it| it.id.0 == id))
                .await?
            {
                return Err(ClusterError::Refused(format!(
                    "node {id} isn't in this node's corosync.conf"
                )));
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
    /// # Errors
    /// [`ClusterError::Refused`] if no majority of the other voters runs. Otherwise as [`Node::add_peer`].
    pub async fn remove_peer(&self, id: u32) -> Result<(), ClusterError> {
        self.cluster().await?.apply(Command::RemovePeer(id)).await?;
        self.await_change(id, false, |it| it.is_quorate && !it.peers.contains_key(&id))
            .await
    }

    /// Adds a peer in place of another: [`Node::add_peer`], then [`Node::remove_peer`]. A new machine with the old id needs neither.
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
            let replicas = self
                .ties
                .followers()
                .into_iter()
                .chain([cluster.registry.pulse()]);
            for mut pulse in replicas.filter(|_| is_voter == votes) {
                // A replica that has ended follows nothing.
                let _ = pulse.wait_for(|it| it.has_followed(id, votes)).await;
            }
            Ok(())
        };
        let waiting = || {
            ClusterError::Unknown(Waiting {
                nodes: [id].into(),
                obstacle: None,
            })
        };
        timeout(CHANGE_TIME, followed)
            .await
            .map_err(|_| waiting())?
    }

    /// Makes these nodes the only peers, after a majority is gone for good. Each replica needs its own
    /// [`Replica::force`](crate::Replica::force). **If the missing nodes still run elsewhere, there may be two leaders.**
    ///
    /// # Errors
    /// [`ClusterError::Refused`] while a majority is there, or if one of these nodes isn't; [`ClusterError::Unknown`] after 5 s.
    pub async fn force_peers(
        &self,
        peers: impl IntoIterator<Item = u32>,
    ) -> Result<Forced, ClusterError> {
        let (cluster, peers) = (
            self.cluster().await?,
            peers.into_iter().collect::<BTreeSet<u32>>(),
        );
        let members = cluster.published.members.borrow().clone();
        let present: BTreeSet<u32> = members.present.keys().copied().collect();
        let has_majority = members.voters.intersection(&present).count() > members.voters.len() / 2;
        let forced = match cluster.registry.force(peers.iter().copied()).await {
            // An earlier call was interrupted after its first step.
            Err(ApplyError::Refused(_))
                if members.is_quorate
                    && !has_majority
                    && !peers.is_empty()
                    && peers.is_subset(&present) =>
            {
                let commands = cluster.registry.status().await?.commands;
                Forced {
                    commands,
                    shut_out: &members.voters - &peers,
                }
            }
            forced => forced?,
        };
        cluster.apply(Command::Force(peers)).await.map(|()| forced)
    }

    /// Lets this node accept a new [key](crate::Builder::key). Call it on every node, in any order; a later call corrects an earlier one.
    /// When all members have it, they change
    /// to it and refuse the old one; [`Members::other_keys`] says who is awaited. A node that was away meanwhile comes back once it has the
    /// new key too. For the next start, give [`Builder::previous_key`](crate::Builder::previous_key) the old one until the change is over.
    ///
    /// # Errors
    /// [`ClusterError::Refused`] if the key is too short, or the node has its key from a corosync.conf.
    pub async fn change_key(&self, secret: impl AsRef<[u8]>) -> Result<(), ClusterError> {
        let (secret, cluster) = (Secret::new(secret.as_ref()), self.cluster().await?);
        let Some(changes) = &cluster.key_changes else {
            return Err(ClusterError::Refused(
                "this node has its key from a corosync.conf: change it there, and reload".into(),
            ));
        };
        let (reply, answer) = oneshot::channel();
        // If the task has ended, so has the answer.
        let _ = changes.send((secret, reply)).await;
        let key = answer
            .await
            .map_err(|_| cluster.ended())?
            .map_err(ClusterError::Refused)?;
        cluster.ask(|reply| Request::Key(key, reply)).await
    }
}
