//! Errors of replicas.

use std::collections::BTreeSet;
use std::fmt;
use std::io;
use std::path::PathBuf;

use ringwright_replica::{Obstacle, Status};

use crate::Refused;

/// Why a replica can't start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum OpenError {
    /// The node refuses it, for example because it already has a replica of that name.
    #[error("{0}")]
    Refused(Refused),
    /// Neither the node nor the replica has a directory, and it wasn't asked to be [in memory](super::Replication::in_memory).
    #[error(
        "the replica has no directory: call `store` on the node's builder, or ask for `in_memory`"
    )]
    NoDirectory,
    /// Another process, or another replica of this one, has locked this file.
    #[error("{} is locked: the replica already runs, probably in another process", .0.display())]
    Locked(PathBuf),
    /// This directory or file can't be read or written.
    #[error("{shown}: {1}", shown = .0.display())]
    Store(PathBuf, io::Error),
    /// The stored state can't be loaded as this type.
    #[error("{0}")]
    State(io::Error),
    /// The initial state can't be encoded and decoded again: see [`State`](super::State).
    #[error("the state's type cannot be encoded and decoded again")]
    Unencodable,
    /// A backup can't be restored, because the replica already has this log.
    #[error("a backup is only restored into an empty replica, but {} has commands", .0.display())]
    NotEmpty(PathBuf),
}

/// The nodes and the obstacle that held a replica up when a call timed out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Waiting {
    /// The nodes, as in [`Status::awaited`].
    pub nodes: BTreeSet<u32>,
    /// Why no term could begin.
    pub obstacle: Option<Obstacle>,
}

impl From<Status> for Waiting {
    fn from(status: Status) -> Self {
        Self {
            nodes: status.awaited,
            obstacle: status.obstacle,
        }
    }
}

/// Writes a clause for each part, after a semicolon.
impl fmt::Display for Waiting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(obstacle) = self.obstacle {
            write!(f, "; {obstacle}")?;
        }
        match self.nodes.len() {
            0 => Ok(()),
            1 => write!(f, "; waiting for node {}", list(&self.nodes)),
            _ => write!(f, "; waiting for nodes {}", list(&self.nodes)),
        }
    }
}

pub(crate) fn list(nodes: &BTreeSet<u32>) -> String {
    let nodes: Vec<_> = nodes.iter().map(u32::to_string).collect();
    nodes.join(", ")
}

/// Why a call of a replica failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ApplyError {
    /// No majority of the voters serves. The command was not applied, and never will be.
    #[error("no majority of the replicas is reachable: nothing was changed{0}")]
    Unavailable(Waiting),
    /// The reply timed out. The command may have been applied, or may be later.
    #[error("timeout: the command may have been applied, or may be later{0}")]
    Unknown(Waiting),
    /// `apply` has panicked, and all replicas have skipped the command.
    #[error("the command has panicked, and was skipped")]
    Panicked,
    /// The command's term is over. The command was not applied, and never will be.
    #[error("this node's term is over: nothing was changed")]
    Deposed,
    /// The command can't be encoded and decoded again, and was not applied; or it was, and the same holds for its reply.
    #[error("the command or its reply cannot be encoded")]
    Unreadable,
    /// The call makes no sense now, for this reason. Nothing was changed.
    #[error("{0}")]
    Refused(String),
    /// The replica has ended, for this reason. The command may have been applied.
    #[error("the replica has ended: {0}")]
    Ended(String),
}
