//! Serves programs written for corosync: its own tools, Pacemaker, quorum devices.
//!
//! `server` accepts clients. Each has its own task, with a session of one service: `cmap`, `cfg`, `cpg`, `quorum` or `votequorum`. The
//! sessions share the `hub`. `follow` reads the node's events and notifies all sessions in the same order.

mod cfg;
mod cmap;
mod cpg;
mod follow;
mod followers;
mod groups;
mod handles;
mod hub;
mod outbox;
mod quorum;
mod server;
mod shutdown;
mod view;
mod votequorum;

pub(crate) use server::serve;
