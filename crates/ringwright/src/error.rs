//! [`Ended`], the one error that almost every call can meet, and [`CallError`], which wraps it.

#[cfg(feature = "replication")]
use ringwright_replica::{CommandExcerpt, Stop};

/// Why a node or a replica has ended. A replica ends with its node, and then has the node's reason.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Ended {
    /// The program has called [`Node::shutdown`](crate::Node::shutdown), or has dropped all
    /// handles.
    #[error("the node left the cluster")]
    Left,
    /// The cluster has [removed](crate::PeerChange::remove) this node.
    #[error("this node was removed from its cluster: to add it again, move its directory away")]
    Removed,
    /// Another disk was started with this node's id, and the voters have permanently retired this
    /// node's disk.
    #[error(
        "{}. Leave this machine off. If it is to take over again, stop its successor, move this directory away but keep it, and start it with an empty directory",
        Stop::Retired
    )]
    #[cfg(feature = "replication")]
    Retired,
    /// The other nodes were forced to go on without this node's disk.
    #[error(
        "{}. To join them, move the node's directory away, but keep it: it may have commands that the others lack",
        Stop::ShutOut
    )]
    #[cfg(feature = "replication")]
    ShutOut,
    /// This version of the program can't decode a committed command. The replica keeps its log.
    #[error("{0} was written by another version of this program")]
    #[cfg(feature = "replication")]
    UnknownCommand(CommandExcerpt),
    /// This [version](crate::replication::StateMachine::VERSION) of the state is in force, and the
    /// program only knows earlier versions. The replica keeps its log.
    #[error("{}: start the newer release", Stop::Outdated(*.0))]
    #[cfg(feature = "replication")]
    Outdated(u32),
    /// This node's [`Storage`](crate::replication::Storage) has commands that the other nodes have
    /// lost or skipped. It is left as it is.
    #[error(
        "its store has commands that the other nodes lack. To join them, move the store and the replica's files away, but keep them"
    )]
    #[cfg(feature = "replication")]
    Diverged,
    /// Any other reason, which the text gives. For example, a state can't be loaded or saved, or
    /// its runtime is gone. All files are kept.
    #[error("{0}")]
    Failed(String),
}

impl Ended {
    /// Converts the reason why the event loop has ended.
    pub(crate) fn of_node(why: ringwright_runtime::Ended) -> Self {
        match why {
            ringwright_runtime::Ended::Left => Self::Left,
            ringwright_runtime::Ended::Removed => Self::Removed,
            #[cfg(feature = "replication")]
            ringwright_runtime::Ended::Retired => Self::Retired,
            #[cfg(feature = "replication")]
            ringwright_runtime::Ended::ShutOut => Self::ShutOut,
            other => Self::Failed(other.to_string()),
        }
    }

    /// Converts the error of a request that a started node only refuses when it ends.
    pub(crate) fn of_request(error: ringwright_runtime::RequestError) -> Self {
        match error {
            ringwright_runtime::RequestError::Ended(why) => Self::of_node(why),
            _ => Self::Left,
        }
    }

    /// Returns the reason for a replica that the event loop has dropped without giving a reason.
    #[cfg(feature = "replication")]
    pub(crate) fn with_node() -> Self {
        Self::Failed("its node has ended".into())
    }

    /// Converts the reason why a replica can't go on.
    #[cfg(feature = "replication")]
    pub(crate) fn of_stop(stop: Stop) -> Self {
        match stop {
            Stop::Retired => Self::Retired,
            Stop::ShutOut => Self::ShutOut,
            Stop::Outdated(version) => Self::Outdated(version),
        }
    }
}

/// Why a call to a running node has failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CallError<R> {
    /// The node has refused the call, for this reason.
    #[error(transparent)]
    Refused(R),
    /// The node has ended.
    #[error(transparent)]
    Ended(#[from] Ended),
}
