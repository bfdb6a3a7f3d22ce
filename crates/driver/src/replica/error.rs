//! Errors of replicas.

use std::fmt;
use std::io;
use std::path::PathBuf;

use ringwright_replica::Damaged;

use crate::Refused;

/// Why a replica can't start.
#[derive(Debug)]
#[non_exhaustive]
pub enum OpenError {
    /// The node refuses it, for example because it already has a replica of that name.
    Refused(Refused),
    /// The directory can't be read or written.
    Store(PathBuf, io::Error),
    /// The stored state can't be decoded as this type.
    State(Damaged),
    /// The initial state can't be encoded and decoded again: see [`State`](super::State).
    Unencodable,
}

impl fmt::Display for OpenError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(refused) => refused.fmt(f),
            Self::Store(path, error) => write!(f, "{}: {error}", path.display()),
            Self::State(damaged) => damaged.fmt(f),
            Self::Unencodable => {
                f.write_str("the state's type cannot be encoded and decoded again")
            }
        }
    }
}

impl std::error::Error for OpenError {}

/// Why a command or a read failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ApplyError {
    /// No majority of the replicas is reachable. The command was not applied, and never will be.
    Unavailable,
    /// The reply timed out. The command may have been applied, or may be later.
    Unknown,
    /// The command can't be encoded and decoded again, and was not applied; or it was, and the same holds for its reply.
    Unreadable,
    /// The replica has ended: its node has, `apply` panicked, or the log names another reason. The command may have been applied.
    Ended,
}

impl fmt::Display for ApplyError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Unavailable => "no majority of the replicas is reachable: nothing was changed",
            Self::Unknown => "timeout: the command may have been applied, or may be later",
            Self::Unreadable => "the command or its reply cannot be encoded",
            Self::Ended => "the replica has ended",
        })
    }
}

impl std::error::Error for ApplyError {}
