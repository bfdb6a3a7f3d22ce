//! What the errors of replicas and of the cluster have in common.

use std::collections::BTreeSet;
use std::fmt;
use std::io;
use std::time::Duration;

use ringwright_replica::{Culprit, Obstacle, Status, Stop};

/// Whether a call that has failed has changed anything.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// It has changed nothing, and never will. It is safe to repeat.
    None,
    /// It may have taken effect, or may take effect later, but at most once.
    Unknown,
    /// It has taken effect.
    Applied,
}

/// Why a call makes no sense. Nothing was changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// This name of a leadership or an assignment is empty, has more than 255 bytes, or has control characters.
    #[error("{0:?}: a name has 1 to 255 bytes, and no control characters")]
    InvalidName(String),
    /// The node has 1024 leaderships and assignments already.
    #[error("a node has at most 1024 leaderships and assignments")]
    TooManyCandidacies,
    /// An assignment has more than 1024 items.
    #[error("an assignment has at most 1024 items")]
    TooManyItems,
    /// An item of an assignment can't be encoded in 255 bytes.
    #[error("an item can't be encoded in 255 bytes")]
    ItemTooLong,
    /// An assignment has the same item twice.
    #[error("an item is there twice")]
    DuplicateItem,
    /// This node doesn't lead.
    #[error("this node doesn't lead")]
    NotLeader,
    /// This node is no candidate, or the caller's node no longer leads.
    #[error("node {0} is no candidate, or this node no longer leads")]
    NoCandidate(u32),
    /// The node's data has more than 1024 bytes.
    #[error("a node's data has at most 1024 bytes")]
    DataTooLong,
    /// A peer's id or address is wrong, as the text says.
    #[error("{0}")]
    InvalidPeer(String),
    /// This peer already has the address.
    #[error("node {0} already has this address")]
    AddressTaken(u32),
    /// The node runs from a corosync.conf, which doesn't list this node.
    #[error("node {0} isn't in this node's corosync.conf")]
    NotInNodelist(u32),
    /// Without this node, no majority of the voters would run.
    #[error("without node {0}, no majority of the voters would run")]
    Needed(u32),
    /// This node and all on its list have an old list of peers, and would no longer be a majority.
    #[error(
        "restart node {0} with the present peers in its list first, or with `found_on_request`: with its old list, it could found a second cluster after losing its disk"
    )]
    Outgrown(u32),
    /// The node belongs to a cluster already, so there is none to found.
    #[error(
        "this node belongs to a cluster already: `found` is only for the very first start, never for each start"
    )]
    AlreadyFounded,
    /// The node has its voters already.
    #[error(
        "`vote_among` must come before the node's first call about leaders, shards, replicas or members"
    )]
    HasVoters,
    /// There would be no voter.
    #[error("at least one voter is needed")]
    NoVoter,
    /// The replica has the cluster's voters.
    #[error(
        "this replica has the cluster's voters: change them with `Node::add_peer` and `Node::remove_peer`"
    )]
    FollowsCluster,
    /// A majority is there, so nothing has to be forced.
    #[error("nothing has to be forced: a majority of the voters is there")]
    HasMajority,
    /// These nodes would be forced to be voters, but don't run the replica on this ring.
    #[error("the new voters must run their replicas on this ring, but these don't: {}", list(.0))]
    Absent(BTreeSet<u32>),
    /// This hang timeout is less than 100 ms.
    #[error("the hang timeout is {0:?}, and must be at least 100ms")]
    HangTimeoutTooShort(Duration),
    /// The key has only this many bytes.
    #[error("the key has {0} bytes, and needs at least 16")]
    KeyTooShort(usize),
    /// The node has its key from a corosync.conf.
    #[error("this node has its key from a corosync.conf: change it there, and reload")]
    KeyFromConf,
}

/// Why a replica, or a node's part in its cluster, has ended.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Stopped {
    /// The node has ended; [`Node::ended`](crate::Node::ended) says why.
    #[error("its node has ended")]
    NodeEnded,
    /// Another disk was started with this node's id, and the voters have retired this one for good.
    #[error(
        "{}. Leave this machine off. If it is to take over again, stop its successor, and start it with an empty directory",
        Stop::Retired
    )]
    Retired,
    /// The other nodes went on without this disk, after `force`.
    #[error(
        "{}. To join them, move its files away, but keep them: they may have commands that the others lack",
        Stop::ShutOut
    )]
    ShutOut,
    /// This program can't decode a committed command. The replica keeps its log.
    #[error("{0} was written by another version of this program")]
    UnknownCommand(Culprit),
    /// The state can't be loaded or saved, or the runtime that it was on is gone, as the text says. The replica keeps its log.
    #[error("{0}")]
    Failed(String),
}

impl From<Stop> for Stopped {
    fn from(stop: Stop) -> Self {
        match stop {
            Stop::Retired => Self::Retired,
            Stop::ShutOut => Self::ShutOut,
        }
    }
}

/// What held a replica up when a call timed out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Waiting {
    /// The nodes that it waited for, as in [`Status::awaited`].
    pub nodes: BTreeSet<u32>,
    /// The nodes among these that are reachable and run the replica. Their disks may be full, slow or new.
    pub reachable: BTreeSet<u32>,
    /// Why no term could begin.
    pub obstacle: Option<Obstacle>,
    /// Why this node can't write the replica's log, if it can't.
    pub disk_error: Option<io::ErrorKind>,
}

impl From<Status> for Waiting {
    fn from(status: Status) -> Self {
        Self {
            reachable: &(&status.awaited & &status.members) - &status.silent,
            nodes: status.awaited,
            obstacle: status.obstacle,
            disk_error: None,
        }
    }
}

/// Writes a clause for each part, after a semicolon.
impl fmt::Display for Waiting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let named = |nodes: &BTreeSet<u32>| {
            format!(
                "node{} {}",
                if nodes.len() == 1 { "" } else { "s" },
                list(nodes)
            )
        };
        if let Some(obstacle) = self.obstacle {
            write!(f, "; {obstacle}")?;
        }
        if let Some(error) = self.disk_error {
            write!(f, "; this node can't write its log: {error}")?;
        }
        let absent = &self.nodes - &self.reachable;
        match (self.reachable.is_empty(), self.obstacle) {
            (true, _) => {}
            (false, None) => write!(
                f,
                "; waiting for the disk or the program of {}",
                named(&self.reachable)
            )?,
            (false, Some(_)) => write!(f, "; no usable log on {}", named(&self.reachable))?,
        }
        if !absent.is_empty() {
            write!(f, "; waiting for {}", named(&absent))?;
        }
        Ok(())
    }
}

pub(crate) fn list(nodes: &BTreeSet<u32>) -> String {
    let nodes: Vec<_> = nodes.iter().map(u32::to_string).collect();
    nodes.join(", ")
}
