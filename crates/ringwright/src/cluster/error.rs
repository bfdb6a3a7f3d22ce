//! Errors of calls about peers, leaders and shards.

use std::fmt;

use crate::Refused;
use crate::replica::{ApplyError, OpenError, Waiting};

/// Why a call about peers, leaders or shards has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ClusterError {
    /// The call can't work, for this reason. Nothing was changed.
    Refused(String),
    /// No majority of the voters serves. Nothing was changed.
    Unavailable(Waiting),
    /// The change isn't complete yet. It may be later, and the call may be repeated.
    Unknown(Waiting),
    /// The node has ended, or no longer belongs to the cluster, for this reason.
    Ended(String),
}

impl fmt::Display for ClusterError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(why) => f.write_str(why),
            Self::Unavailable(waiting) => write!(
                f,
                "no majority of the voters is reachable: nothing was changed{waiting}"
            ),
            Self::Unknown(waiting) => write!(
                f,
                "timeout: the change isn't complete, but may be later{waiting}"
            ),
            Self::Ended(why) => write!(f, "this node is out of the cluster: {why}"),
        }
    }
}

impl std::error::Error for ClusterError {}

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
