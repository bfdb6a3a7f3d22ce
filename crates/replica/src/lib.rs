//! **Internal to ringwright: any release may change it.**
//!
//! Replicated state for the members of a group.
//!
//! A command is committed once a majority of the voters has stored it. A minority's uncommitted
//! entries are discarded when it rejoins.
//!
//! ```text
//!          in the group             a majority has sent hellos        a majority has promised
//! Detached ───────────► Discovering ─────────────────────────► Voting ───────────────────────► Following: commands are committed
//!                            ▲                                                                    │       once a majority stores them
//!                            └─────────────────── the sequencer is silent or slow ────────────────┘
//! ```
//!
//! The member with the most complete [log](Log) proposes a *term*. Once a majority has promised to
//! follow no earlier term, that member is the term's *sequencer*: it puts all commands in order,
//! sends them to each other member, and commits what a majority has stored. A member whose log is
//! behind fetches the rest meanwhile. This is Raft (Ongaro and Ousterhout, "In Search of an
//! Understandable Consensus Algorithm", 2014), whose leader is called the sequencer here, because
//! programs elect leaders of their own.
//!
//! The members talk in datagrams. The ring only says which nodes run the replica, so a token that
//! stands still delays nothing.
//!
//! A vote belongs to a disk: see [`Voters`]. A log that is new, a copy or damaged has a new
//! identity, and votes only after an agreed change has retired the disk before it.
//!
//! The replica never calls the program. It returns committed commands as [`Output::Apply`], which
//! any thread may carry out, and goes on storing and acknowledging entries meanwhile.
//!
//! # Modules
//!
//! ```text
//! format ← {sessions, log, election, peers ← {stream ← links, probes}} ← following ← shared ← replica
//! ```
//!
//! * `batch`: commands that share a message and an entry. `sessions`: each command is applied once.
//!   `log`: what is stored, and whether it is sound, damaged or a copy. `voter`: which disk has
//!   which node's vote. `founding`: when empty logs may begin. `election`: which log the next term
//!   starts from. `apply`: a batch of committed commands, which the caller runs on its state.
//! * `peers`: one record for each other node, which the coordinator lends to all its replicas.
//!   `stream` and `links`: reliable messages over that record's window. `probes`: whether the
//!   sequencer is gone or slow. `lease`: the leases for local reads. `archive`: replaced entries
//!   for members that catch up. `backlog`: admission control. `shared`: the log, the links and the
//!   members, on which all parts of a replica work.
//! * `replica`: passes each input to a part that owns its state. `Elector` agrees on a log,
//!   `Sequencer` orders and commits entries, `Follower` stores them, `CatchUp` and `Donor` transfer
//!   what a log lacks, `Applier` feeds the state and has it saved, `Monitor` judges the other
//!   members, and `Health` this member. A part that needs a new term or a new log returns a
//!   `Transition`, which `changing` carries out.
//! * `format`: every stored or sent type, and the layouts of the files. The registry's types are in
//!   `cluster/format.rs`.
//!
//! Replication (`docs/internals/replication.md`) explains the protocol. Its terms begin without the
//! ring, because the ring needs seconds to exclude a paused node, and that node may be the
//! sequencer.
//!
//! The leases and the search for addresses don't read the peers' records. A lease may only count
//! the grants that it has asked for, and a peer without an address has no record.
//!
//! `crates/ringwright/src/replication/replica` has the files (`log`, `snapshots`, `backup`,
//! `open`), the program's traits (`state`) and the callers' `handle`. `hosted` carries out one
//! replica's outputs in the node's loop, `worker` is the task that holds the program's state, and
//! `jobs` run on other threads.
//!
//! The resource manager doesn't keep its configuration in a replica, because a replica needs a
//! majority of known disks. The manager has to work in every partition that votequorum calls
//! quorate. That may be a single ringwright node among corosync nodes, a node with a quorum device,
//! or the last node under `last_man_standing`.
#![no_std]
#![warn(clippy::missing_errors_doc)]
#![cfg_attr(doctest, doc = include_str!("../README.md"))]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod apply;
mod archive;
mod backlog;
mod batch;
mod clock;
pub mod cluster;
mod config;
mod election;
mod following;
pub mod format;
mod founding;
mod lease;
mod links;
mod log;
mod output;
mod peers;
mod probes;
mod replica;
mod requests;
mod sessions;
mod shared;
mod stream;
mod tail;
mod voter;
mod writers;

use alloc::vec::Vec;
use core::time::Duration;

pub use apply::{Applied, Apply};
pub use clock::Timer;
pub use config::Config;
pub use election::UnavailabilityReason;
pub use format::message::Consent;
pub use format::stored::{
    Answer, Condition, DiskId, Fence, Generation, Log, LogCondition, Owners, Record, RequestId,
    SnapshotFile, Voter, Voters,
};
pub use founding::Creation;
pub use output::{ArchivePart, CommandExcerpt, Output, Part, Stop};
pub use peers::{Packet, Peers};
pub use replica::{Backup, Compaction, NotReady, Replica, Status, node_ids};
pub use requests::ParseRequestIdError;
pub use stream::COMMAND_BYTES_MAX;
pub use voter::Identity;

/// State that is the same on every replica. Its snapshots are the caller's: see [`Output::Compact`]
/// and [`Output::Load`].
pub trait State {
    /// Applies a command and returns its reply. Both must depend only on the state, the command and
    /// the agreed time: not on a clock, randomness or the node. `index` counts the commands from 1.
    /// A state that is stored by itself, and already has this command, returns the stored reply, or
    /// `None` if it has not kept the reply.
    ///
    /// # Errors
    ///
    /// Returns a [`Failure`] if the command could not be applied. The variant tells the replica how
    /// to go on.
    fn apply(&mut self, index: u64, command: &[u8]) -> Result<Option<Vec<u8>>, Failure>;

    /// Gives the state the context of the command that is applied next.
    fn set_context(&mut self, _context: Context) {}

    /// Returns a command that the replica is to issue once a deadline has passed. This is asked
    /// after each batch of commands. The command takes a number and gets an answer, like the
    /// caller's commands. It may be applied several times, or after the timer has changed.
    fn timer(&self) -> Option<Timer> {
        None
    }
}

/// What all replicas agree on for a command, besides its bytes and its index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Context {
    /// The agreed time, which never goes back, and never runs faster than real time.
    pub time: Duration,
    /// The [epoch](Status::epoch).
    pub epoch: u64,
    /// The [version in force](Status::version).
    pub version: u32,
}

/// Why a command wasn't applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Failure {
    /// The program has a bug, which may have left the state half changed. The replica undoes the
    /// command and waits in front of it, until the program is corrected or an operator has the
    /// command skipped.
    Panicked,
    /// The state is unchanged, and the command is tried again in a second.
    Transient,
}
