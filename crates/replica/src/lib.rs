//! Replicated state on top of totally ordered messages.
//!
//! A command is committed once a majority of the replicas has stored it. A minority's uncommitted entries are discarded when it rejoins.
//!
//! ```text
//!           members change              a majority has sent hellos       a majority has promised
//! Detached ────────────────► Discovering ─────────────────────► Voting ─────────────────────────► Following: commands are committed
//!   ▲                                                                                                │       once a majority stores them
//!   └──────────────────────────────────── the ring breaks ───────────────────────────────────────────┘
//! ```
//!
//! The member with the most complete [log](Log) proposes a *term*, and the end of its log with it. Once a majority has promised to
//! follow no earlier term, all members append the same commands to that log, because the ring delivers them in one order, and report
//! what they have stored. A member whose log is behind fetches the rest meanwhile. These are the terms of Raft (Ongaro and Ousterhout,
//! "In Search of an Understandable Consensus Algorithm", 2014), with the ring in the leader's place.
//!
//! A vote belongs to a disk: see [`Voters`]. A log that is new, a copy or damaged has a new identity, and votes only after an agreed change
//! has retired the disk before it.
//!
//! The replica never calls the program. It returns committed commands as [`Output::Apply`], which any thread may carry out, and goes on
//! storing and acknowledging entries meanwhile.
#![no_std]
#![cfg_attr(doctest, doc = include_str!("../README.md"))]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod apply;
mod batch;
mod config;
mod election;
mod following;
mod founding;
mod lease;
mod log;
mod message;
mod output;
mod replica;
mod sessions;
mod voter;

use alloc::vec::Vec;

pub use apply::{Applied, Apply};
pub use batch::Fence;
pub use config::Config;
pub use election::Obstacle;
pub use founding::{Consent, Creation};
pub use log::{File, Log, Record, Trust};
pub use output::{Culprit, Output, Part, Stop};
pub use replica::{Compaction, Replica, Status};
pub use sessions::Answer;
pub use voter::{DiskId, Generation, Identity, Voter, Voters};

/// State that is the same on every replica. Its snapshots are the caller's: see [`Output::Compact`] and [`Output::Load`].
pub trait State {
    /// Applies a command and returns its reply. Both must depend only on the state and the command: not on a clock, randomness or the
    /// node. `index` counts the commands from 1. A state that is stored by itself, and already has this command, returns `None`.
    fn apply(&mut self, index: u64, command: &[u8]) -> Result<Option<Vec<u8>>, Failure>;

    /// Returns a number that is the same for equal states, if that takes little time.
    fn digest(&mut self) -> Option<u64> {
        None
    }
}

/// Why a command wasn't applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Failure {
    /// The program has a bug, which may have left the state half changed. If that happens on a majority of the voters, all replicas
    /// skip the command. Otherwise this one waits in front of it.
    Panicked,
    /// The state is unchanged, and the command is tried again in a second.
    Transient,
}
