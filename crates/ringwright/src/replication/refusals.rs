//! The errors of the calls about peers, leaders and shards.

use std::collections::BTreeSet;

use ringwright_replica::cluster::ITEMS_MAX;

use super::cluster::{CANDIDACIES_MAX, DATA_MAX, KEY_MAX, NAME_MAX};
use super::error::{Effect, Waiting, list};
use super::{ApplyError, ReadError};
use crate::{Ended, NodeId};

/// Why a call that needs a majority of the voters has failed. `R` lists the reasons for which that
/// call can be refused. [`ClusterError::effect`] says whether the call has changed anything.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ClusterError<R> {
    /// The call's arguments are invalid, or don't fit the cluster's state. Nothing was changed.
    #[error("{0}")]
    Refused(R),
    /// A step of the call was refused after earlier steps may have taken effect. Remove the cause,
    /// and repeat the call.
    #[error("the change is only partly made: {0}")]
    Incomplete(R),
    /// No majority of the voters was available in time. Nothing was changed.
    #[error("timeout: nothing was changed{0}")]
    Unavailable(Waiting),
    /// The change wasn't completed in time, but may still be completed later. The call may be
    /// repeated.
    #[error("timeout: the change isn't complete, but may be later{0}")]
    Unknown(Waiting),
    /// The node has ended, or no longer belongs to the cluster. The change may have been made.
    #[error("this node is out of the cluster: {0}")]
    Ended(Ended),
}

impl<R> ClusterError<R> {
    /// Returns whether the call has changed anything.
    #[must_use]
    pub fn effect(&self) -> Effect {
        match self {
            Self::Refused(_) | Self::Unavailable(_) => Effect::None,
            Self::Incomplete(_) | Self::Unknown(_) | Self::Ended(_) => Effect::Unknown,
        }
    }

    /// Adapts the error of a step that follows a change, so that it doesn't claim that the call has
    /// changed nothing.
    pub(super) fn after_change(self) -> Self {
        match self {
            Self::Refused(refusal) => Self::Incomplete(refusal),
            Self::Unavailable(waiting) => Self::Unknown(waiting),
            Self::Incomplete(_) | Self::Unknown(_) | Self::Ended(_) => self,
        }
    }

    /// Replaces a refusal by another error, and keeps all other errors.
    pub(super) fn map_refusal<T>(self, map: impl FnOnce(R) -> ClusterError<T>) -> ClusterError<T> {
        match self {
            Self::Refused(refusal) => map(refusal),
            Self::Incomplete(refusal) => map(refusal).after_change(),
            Self::Unavailable(waiting) => ClusterError::Unavailable(waiting),
            Self::Unknown(waiting) => ClusterError::Unknown(waiting),
            Self::Ended(why) => ClusterError::Ended(why),
        }
    }
}

/// Implements `From<Ended>`. `#[from]` would also make the reason the error's source, and a report
/// would print it twice, since the message has it too.
macro_rules! from_ended {
    ($($error:ident $(<$refusal:ident>)?),*) => {$(
        impl$(<$refusal>)? From<Ended> for $error$(<$refusal>)? {
            fn from(why: Ended) -> Self {
                Self::Ended(why)
            }
        }
    )*};
}

from_ended!(
    ApplyError,
    CampaignError,
    ClusterError<R>,
    DataError,
    KeyError,
    ReadError,
    ShardsError
);

/// Why `bootstrap` was refused. Nothing was changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum BootstrapRefusal {
    /// The node belongs to a cluster already, so there is none to found.
    #[error(
        "this node belongs to a cluster already: `bootstrap` is only for the very first start, never for each start"
    )]
    AlreadyBootstrapped,
}

impl From<BootstrapRefusal> for ClusterError<BootstrapRefusal> {
    fn from(refusal: BootstrapRefusal) -> Self {
        Self::Refused(refusal)
    }
}

/// Why a change of the peers, or one of its steps, was refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum PeerRefusal {
    /// A peer's id or address is invalid. The text says why.
    #[error("{0}")]
    InvalidPeer(String),
    /// The peer with this id already has the address.
    #[error("node {0} already has this address")]
    AddressTaken(NodeId),
    /// The list of nodes can't be changed. Only a cluster with resources or a
    /// [rule for quorum](crate::Builder::quorum) has this error.
    #[error(transparent)]
    List(crate::PeerChangeError),
    /// Without the node with this id, the [healthy voters](super::Status::healthy_voters) wouldn't
    /// be a majority.
    #[error("node {0} is needed: without it, too few voters would be running and ready")]
    Needed(NodeId),
    /// The node with this id may have the only copy of commands of the replica with this name,
    /// which the caller's node hasn't declared.
    #[error(
        "node {0} may have the only copy of replica {1}: run a release that declares the replica, or stop node {0} and run `recover` to give its disk up"
    )]
    OnlyCopy(NodeId, String),
    /// For 5 s, other calls have kept changing the peers that this call had checked.
    #[error("the peers have changed meanwhile: look at them again, and repeat the call")]
    PeersChanged,
    /// The node with this id was started with an old list of peers, and the nodes on that list
    /// would no longer be a majority of the cluster. If they lost their disks, they could found a
    /// second cluster.
    #[error(
        "restart node {0} with the present peers in its list first, or with `bootstrap_on_request`: with its old list, it could found a second cluster after losing its disk"
    )]
    Outgrown(NodeId),
}

impl From<PeerRefusal> for ClusterError<PeerRefusal> {
    fn from(refusal: PeerRefusal) -> Self {
        Self::Refused(refusal)
    }
}

/// Why `hand_over` was refused. Nothing was changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum HandOverRefusal {
    /// This node isn't the leader.
    #[error("this node is not the leader")]
    NotLeader,
    /// The node with this id isn't a candidate, or the caller's node is no longer the leader.
    #[error("node {0} is not a candidate, or this node is no longer the leader")]
    NoCandidate(NodeId),
}

impl From<HandOverRefusal> for ClusterError<HandOverRefusal> {
    fn from(refusal: HandOverRefusal) -> Self {
        Self::Refused(refusal)
    }
}

/// Why `recover`, or one of its steps, was refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RecoverRefusal {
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
    Absent(BTreeSet<NodeId>),
    /// These nodes are present, but weren't named as the new voters.
    #[error("node {} is present too: name it as well, or stop it first", list(.0))]
    Unnamed(BTreeSet<NodeId>),
}

impl From<RecoverRefusal> for ClusterError<RecoverRefusal> {
    fn from(refusal: RecoverRefusal) -> Self {
        Self::Refused(refusal)
    }
}

/// Why `skip` was refused. Nothing was changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SkipRefusal {
    /// The command with this index can't be skipped, because this node doesn't wait in front of it
    /// after a panic.
    #[error(
        "this node hasn't panicked at command {0}: `status().stall` names the command that it can't apply"
    )]
    NotPanicked(u64),
    /// The command can't be skipped, because these nodes have applied it, and may have acknowledged
    /// it.
    #[error("node {} has applied the command: go back to that node's release, or stop that node to skip the command anyway", list(.0))]
    AppliedBy(BTreeSet<NodeId>),
}

impl From<SkipRefusal> for ClusterError<SkipRefusal> {
    fn from(refusal: SkipRefusal) -> Self {
        Self::Refused(refusal)
    }
}

/// This name of a leadership or of shards is empty, has more than 255 bytes, or has control
/// characters.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?}: a name has 1 to {NAME_MAX} bytes, and no control characters")]
pub struct InvalidName(pub String);

/// Why this node hasn't become a candidate for a leadership.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CampaignError {
    /// The name is invalid.
    #[error(transparent)]
    InvalidName(#[from] InvalidName),
    /// The node has 1024 leaderships and assignments already.
    #[error("a node has at most {CANDIDACIES_MAX} leaderships and assignments")]
    TooManyCandidacies,
    /// The node has ended.
    #[error("this node is out of the cluster: {0}")]
    Ended(Ended),
}

/// Why this node hasn't become a candidate for shards.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ShardsError {
    /// The name is invalid.
    #[error(transparent)]
    InvalidName(#[from] InvalidName),
    /// The node has 1024 leaderships and assignments already.
    #[error("a node has at most {CANDIDACIES_MAX} leaderships and assignments")]
    TooManyCandidacies,
    /// An assignment has more than 1024 items.
    #[error("an assignment has at most {ITEMS_MAX} items")]
    TooManyItems,
    /// An item of an assignment can't be encoded in 255 bytes.
    #[error("an item can't be encoded in {KEY_MAX} bytes")]
    ItemTooLong,
    /// An assignment has the same item twice.
    #[error("the assignment has the same item twice; pass each item only once")]
    DuplicateItem,
    /// The node has ended.
    #[error("this node is out of the cluster: {0}")]
    Ended(Ended),
}

impl From<CampaignError> for ShardsError {
    fn from(error: CampaignError) -> Self {
        match error {
            CampaignError::InvalidName(name) => Self::InvalidName(name),
            CampaignError::TooManyCandidacies => Self::TooManyCandidacies,
            CampaignError::Ended(why) => Self::Ended(why),
        }
    }
}

/// Why the node's data weren't replaced.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum DataError {
    /// The node's data has more than 1024 bytes.
    #[error("a node's data has at most {DATA_MAX} bytes")]
    TooLong,
    /// The node has ended.
    #[error("this node is out of the cluster: {0}")]
    Ended(Ended),
}

/// Why the node hasn't accepted a new key.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum KeyError {
    /// The key has only this many bytes.
    #[error("the key has {0} bytes, and needs at least 16")]
    TooShort(usize),
    /// The node has ended.
    #[error("this node is out of the cluster: {0}")]
    Ended(Ended),
}
