//! [`ClusterError`], the error of all calls about peers, leaders and shards, and its conversions from the errors of the layers below.

use ringwright_replica::cluster as registry;
use ringwright_runtime::RequestError;
use ringwright_totem::Rejected;
use ringwright_totem::group::JoinError;

use crate::error::Ended;
use crate::replication::error::{Effect, Refusal, Waiting};
use crate::replication::replica::ApplyError;

/// Why a call about peers, resources, leaders, shards or groups has failed. [`ClusterError::effect`] says whether it has changed anything.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ClusterError {
    /// The call's arguments are invalid, or don't fit the cluster's state. Nothing was changed.
    #[error("{0}")]
    Refused(Refusal),
    /// No majority of the voters was available in time. Nothing was changed.
    #[error("timeout: nothing was changed{0}")]
    Unavailable(Waiting),
    /// The change wasn't completed in time, but may still be completed later. The call may be repeated.
    #[error("timeout: the change isn't complete, but may be later{0}")]
    Unknown(Waiting),
    /// The node has ended, or no longer belongs to the cluster. The change may have been made.
    #[error("this node is out of the cluster: {0}")]
    Ended(Ended),
}

impl ClusterError {
    /// Returns whether the call has changed anything.
    #[must_use]
    pub fn effect(&self) -> Effect {
        match self {
            Self::Refused(_) | Self::Unavailable(_) => Effect::None,
            Self::Unknown(_) | Self::Ended(_) => Effect::Unknown,
        }
    }

    /// Converts the error of a call of the registry's replica.
    pub(super) fn of_registry(error: ApplyError) -> Self {
        match error {
            ApplyError::Unavailable(waiting) => Self::Unavailable(waiting),
            ApplyError::Overloaded => Self::Unavailable(Waiting::default()),
            ApplyError::Unknown(waiting) => Self::Unknown(waiting),
            ApplyError::Ended(why) => Self::Ended(why),
            ApplyError::Refused(why) => Self::Refused(why),
            other => unreachable!("the registry's commands have no fence, and never fail: {other}"),
        }
    }

    /// Converts the error of a query, or of joining a process group, on a node that has started.
    pub(crate) fn of_node(error: RequestError) -> Self {
        match error {
            RequestError::GroupName => Refusal::NameTooLong.into(),
            RequestError::Rejected(Rejected::Join(JoinError::AlreadyIn)) => {
                Refusal::AlreadyOpen.into()
            }
            RequestError::Rejected(Rejected::Join(JoinError::TooMany)) => {
                Refusal::TooManyGroups.into()
            }
            RequestError::Ended(why) => Self::Ended(Ended::of_node(why)),
            // Otherwise, such a request only fails while the node is leaving.
            _ => Self::Ended(Ended::Left),
        }
    }

    /// Converts the registry's refusal of a command.
    pub(super) fn of_refusal(refusal: registry::Refusal) -> Self {
        Self::Refused(match refusal {
            registry::Refusal::AddressTaken(node) => Refusal::AddressTaken(node),
            registry::Refusal::Needed(node) => Refusal::Needed(node),
            registry::Refusal::NoCandidate(node) => Refusal::NoCandidate(node),
            registry::Refusal::Outgrown(node) => Refusal::Outgrown(node),
            registry::Refusal::Outdated => Refusal::PeersChanged,
        })
    }
}

impl From<Refusal> for ClusterError {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}
