//! Replicated state on top of totally ordered messages.
//!
//! A command is committed once a majority of the replicas has stored it. A minority's uncommitted entries are discarded when it rejoins.
//!
//! ```text
//!           members change               all have sent a hello           a majority has promised
//! Detached ────────────────► Discovering ─────────────────────► Voting ─────────────────────────► Following: commands are committed
//!   ▲                                                                                                │       once a majority stores them
//!   └──────────────────────────────────── the ring breaks ───────────────────────────────────────────┘
//! ```
//!
//! The member with the most complete [log](Log) proposes a *term*, and its log with it. Once a majority has promised to follow no
//! earlier term, all members adopt that log. From then on, all members append the same commands, because the ring delivers them in one
//! order, and report what they have stored. These are the terms of Raft (Ongaro and Ousterhout, "In Search of an Understandable
//! Consensus Algorithm", 2014), with the ring in the leader's place.
#![no_std]
#![cfg_attr(doctest, doc = include_str!("../README.md"))]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod batch;
mod config;
mod following;
mod lease;
mod log;
mod message;
mod reads;
mod replica;
mod sessions;
mod terms;

use alloc::vec::Vec;

pub use config::Config;
pub use log::{Log, Record};
pub use replica::{Damaged, Output, Replica};

/// State that is the same on every replica.
pub trait State {
    /// Applies a command and returns its reply. Both must depend only on the state and the command: not on a clock, randomness or the
    /// node.
    fn apply(&mut self, command: &[u8]) -> Vec<u8>;

    /// Returns the whole state; `None` if it can't be encoded, so that the log keeps its commands.
    fn save(&self) -> Option<Vec<u8>>;

    /// Replaces the state by a saved one. Returns false if that can't be decoded, which may leave the state undefined.
    fn load(&mut self, saved: &[u8]) -> bool;
}
