//! Errors of calls about peers, leaders and shards.

use crate::Refused;
use crate::replica::{ApplyError, OpenError, Waiting};

/// Why a call about peers, leaders or shards has failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ClusterError {
    /// The call can't work, for this reason. Nothing was changed.
    #[error("{0}")]
    Refused(String),
    /// No majority of the voters serves. Nothing was changed.
    #[error("no majority of the voters is reachable: nothing was changed{0}")]
    Unavailable(Waiting),
    /// The change isn't complete yet. It may be later, and the call may be repeated.
    #[error("timeout: the change isn't complete, but may be later{0}")]
    Unknown(Waiting),
    /// The node has ended, or no longer belongs to the cluster, for this reason.
    #[error("this node is out of the cluster: {0}")]
    Ended(String),
}

impl From<ApplyError> for ClusterError {
    fn from(error: ApplyError) -> Self {
        match error {
            ApplyError::Unavailable(waiting) => Self::Unavailable(waiting),
            ApplyError::Unknown(waiting) => Self::Unknown(waiting),
            ApplyError::Ended(why) => Self::Ended(why),
            other => Self::Refused(other.to_string()),
        }
    }
}

impl From<Refused> for ClusterError {
    fn from(refused: Refused) -> Self {
        match refused {
            Refused::Ended(ended) => Self::Ended(ended.to_string()),
            other => Self::Refused(other.to_string()),
        }
    }
}

impl From<OpenError> for ClusterError {
    fn from(error: OpenError) -> Self {
        match error {
            OpenError::Refused(refused) => refused.into(),
            other => Self::Refused(other.to_string()),
        }
    }
}
