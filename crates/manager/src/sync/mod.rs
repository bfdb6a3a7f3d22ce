//! Replicates the shared state: brings the members to the same state after each membership change,
//! and keeps them there.
//!
//! `membership` runs the exchange after a change, `message` defines what members send, and
//! `storing` tracks which members have written the configuration to disk.

pub(crate) mod context;
pub(crate) mod membership;
pub(crate) mod message;
pub(crate) mod newcomers;
pub(crate) mod outbox;
pub(crate) mod pending_changes;
pub(crate) mod ring;
pub(crate) mod storing;
