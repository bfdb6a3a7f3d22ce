//! The parts that [`ClusterError`](super::ClusterError) and the errors of replicas have in common: why a call was refused,
//! and whether a failed call had any effect.

use std::collections::BTreeSet;
use std::{fmt, io};

use ringwright_node::unstable::coordination;
use ringwright_replica::{NotReady, Status, UnavailabilityReason};

/// Whether a call that has failed has changed anything.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// The call has changed nothing, and never will. It is safe to repeat.
    None,
    /// The call may have taken effect, or may take effect later, but at most once. Even a read that doesn't show the effect proves
    /// nothing, so only repeat a command under its [request id](super::Replica::apply_once).
    Unknown,
    /// The call has taken effect.
    Applied,
}

/// Why a call was refused: its arguments are invalid, or it doesn't fit the node's state. Nothing was changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// This name of a leadership or an assignment is empty, has more than 255 bytes, or has control characters.
    #[error("{0:?}: a name has 1 to 255 bytes, and no control characters")]
    InvalidName(String),
    /// The name of a process group or a replica is too long.
    #[error("the name is too long")]
    NameTooLong,
    /// This node has already declared a replica of that name.
    #[error("this node already runs a replica of that name")]
    AlreadyOpen,
    /// The node has 4096 sessions and replicas already.
    #[error("a node has at most 4096 sessions and replicas")]
    TooManyGroups,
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
    #[error("the assignment has the same item twice; pass each item only once")]
    DuplicateItem,
    /// This node isn't the leader.
    #[error("this node is not the leader")]
    NotLeader,
    /// The node with this id isn't a candidate, or the caller's node is no longer the leader.
    #[error("node {0} is not a candidate, or this node is no longer the leader")]
    NoCandidate(u32),
    /// The node's data has more than 1024 bytes.
    #[error("a node's data has at most 1024 bytes")]
    DataTooLong,
    /// A peer's id or address is invalid. The text says why.
    #[error("{0}")]
    InvalidPeer(String),
    /// The peer with this id already has the address.
    #[error("node {0} already has this address")]
    AddressTaken(u32),
    /// This node has a fixed list of nodes, which lacks the node with this id. The list comes from
    /// a builder with a [quorum](crate::Builder::quorum) or resources.
    #[error("node {0} isn't in this node's fixed list of nodes: add it to `peers` first")]
    NotInNodelist(u32),
    /// Without the node with this id, the [healthy voters](Status::healthy_voters) wouldn't be a
    /// majority.
    #[error("node {0} is needed: without it, too few voters would be running and ready")]
    Needed(u32),
    /// The node with this id may have the only copy of commands of the replica with this name,
    /// which the caller's node hasn't declared.
    #[error(
        "node {0} may have the only copy of replica {1}: run a release that declares the replica, or stop node {0} and run `recover` to give its disk up"
    )]
    OnlyCopy(u32, String),
    /// For 5 s, other calls have kept changing the peers that this call had checked.
    #[error("the peers have changed meanwhile: look at them again, and repeat the call")]
    PeersChanged,
    /// The node with this id was started with an old list of peers, and the nodes on that list would no longer be a majority of the
    /// cluster. If they lost their disks, they could found a second cluster.
    #[error(
        "restart node {0} with the present peers in its list first, or with `bootstrap_on_request`: with its old list, it could found a second cluster after losing its disk"
    )]
    Outgrown(u32),
    /// The node belongs to a cluster already, so there is none to found.
    #[error(
        "this node belongs to a cluster already: `bootstrap` is only for the very first start, never for each start"
    )]
    AlreadyBootstrapped,
    /// There would be no voter.
    #[error("at least one voter is needed")]
    NoVoter,
    /// A majority of the voters is present, so nothing has to be recovered.
    #[error(
        "nothing has to be recovered: a majority of the voters is present. If nodes have only just stopped, try again"
    )]
    HasMajority,
    /// No present node has any data of the replica with this name, so a recovery would leave it
    /// empty.
    #[error(
        "no present node has the data of replica {0}: start a node that has its files, restore a \
         backup, or run a release that doesn't declare it"
    )]
    NoData(String),
    /// These nodes were named as the new voters, but aren't running the replica on this ring.
    #[error("the new voters must run their replicas on this ring, but these don't: {}", list(.0))]
    Absent(BTreeSet<u32>),
    /// These nodes are present, but weren't named as the new voters.
    #[error("node {} is present too: name it as well, or stop it first", list(.0))]
    Unnamed(BTreeSet<u32>),
    /// The command with this index can't be skipped, because this node doesn't wait in front of it after a panic.
    #[error(
        "this node hasn't panicked at command {0}: `status().stall` names the command that it can't apply"
    )]
    NotPanicked(u64),
    /// The command can't be skipped, because these nodes have applied it, and may have acknowledged it.
    #[error("node {} has applied the command: go back to that node's release, or stop that node to skip the command anyway", list(.0))]
    AppliedBy(BTreeSet<u32>),
    /// The key has only this many bytes.
    #[error("the key has {0} bytes, and needs at least 16")]
    KeyTooShort(usize),
    /// The encoded command has this many bytes.
    #[error("the command has {0} bytes, and may have at most 16 MiB")]
    CommandTooLong(usize),
    /// This node's state of the replica is [wrong](NotReady::WrongState). Call another node.
    #[error("{}", NotReady::WrongState)]
    WrongState,
}

impl Refusal {
    /// Converts the sans-IO node's refusal of an operator's call.
    pub(crate) fn of_core(refusal: coordination::Refusal) -> Self {
        match refusal {
            coordination::Refusal::NoVoter => Self::NoVoter,
            coordination::Refusal::HasMajority => Self::HasMajority,
            coordination::Refusal::NoData(name) => Self::NoData(name),
            coordination::Refusal::Absent(nodes) => Self::Absent(nodes),
            coordination::Refusal::Unnamed(nodes) => Self::Unnamed(nodes),
            coordination::Refusal::NotPanicked(index) => Self::NotPanicked(index),
            coordination::Refusal::AppliedBy(nodes) => Self::AppliedBy(nodes),
        }
    }
}

/// What a replica was waiting for when a call timed out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Waiting {
    /// The nodes that the replica was waiting for, as in [`Status::awaited`].
    pub nodes: BTreeSet<u32>,
    /// The nodes among `nodes` that are reachable and run the replica. Their disks may be full, slow or new.
    pub reachable: BTreeSet<u32>,
    /// Why the replicas couldn't begin a new term, if that was the problem.
    pub unavailability: Option<UnavailabilityReason>,
    /// Why this node can't write the replica's log, if it can't.
    pub disk_error: Option<io::ErrorKind>,
    /// The index of the command that this node can't apply, as in [`Status::stall`].
    pub stall: Option<u64>,
    /// The replicas that hold up a change of the peers.
    pub replicas: BTreeSet<String>,
}

impl From<Status> for Waiting {
    fn from(status: Status) -> Self {
        Self {
            reachable: &(&status.awaited & &status.members) - &status.silent,
            nodes: status.awaited,
            unavailability: status.unavailability,
            stall: status.stall.map(|(command, _)| command.index),
            ..Self::default()
        }
    }
}

/// Writes one clause for each known cause. Each clause begins with a semicolon, so that it can be appended to a message.
impl fmt::Display for Waiting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let named = |nodes: &BTreeSet<u32>| {
            format!(
                "node{} {}",
                if nodes.len() == 1 { "" } else { "s" },
                list(nodes)
            )
        };
        if let Some(reason) = self.unavailability {
            write!(f, "; {reason}")?;
        }
        if let Some(error) = self.disk_error {
            write!(f, "; this node can't write its log: {error}")?;
        }
        if let Some(index) = self.stall {
            write!(f, "; this node can't apply command {index}")?;
        }
        if !self.replicas.is_empty() {
            write!(
                f,
                "; the replicas {:?} must run on their old and new voters until these have caught up",
                self.replicas
            )?;
        }
        let absent = &self.nodes - &self.reachable;
        match (self.reachable.is_empty(), self.unavailability) {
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

/// Formats node ids for a message: `1, 2, 3`.
pub(crate) fn list(nodes: &BTreeSet<u32>) -> String {
    let nodes: Vec<_> = nodes.iter().map(u32::to_string).collect();
    nodes.join(", ")
}
