//! Serves the clients of corosync's libraries, such as corosync's own tools, Pacemaker and quorum
//! devices. The wire format is in `ringwright-daemon`.
//!
//! `server` accepts the clients. Each connection has its own task, with a session of one service:
//! `cmap`, `cfg`, `cpg`, `quorum` or `votequorum`. The sessions share their state in `hub`.
//! `dispatch` reads the node's events, and passes them to all sessions in the same order.

mod cfg;
mod cmap;
mod cpg;
mod dispatch;
mod groups;
mod handles;
mod hub;
mod outbox;
mod quorum;
mod server;
mod shutdown;
mod subscribers;
mod view;
mod votequorum;

pub(crate) use server::serve;
