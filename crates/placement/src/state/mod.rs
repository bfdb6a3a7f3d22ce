//! The scheduler's view of the cluster: options, nodes and resources, their state according to the history, and the constraints and
//! actions that follow.

mod action;
mod bundle;
mod clone;
mod cluster;
mod container;
mod digest;
mod entry;
mod failcount;
mod history;
mod membership;
mod migration;
mod named;
mod natural;
mod node;
mod node_state;
mod operation;
mod options;
mod order_flags;
mod reason;
mod remote;
mod resource;
mod result;
mod role;
mod running;
pub(crate) mod setup;
mod table;
pub(crate) mod task;

pub(crate) use action::{Action, Endpoint, NotifyKey, Ordering, Reason, Wait};
pub(crate) use clone::{CloneData, NotifyActions};
pub(crate) use cluster::{
    Cluster, Colocation, Location, LossPolicy, TicketConstraint, TicketState,
};
pub(crate) use digest::ParamChange;
pub use digest::digest;
pub(crate) use entry::active_entries;
pub(crate) use named::strip;
pub(crate) use natural::natural;
pub(crate) use node::{Node, NodeKind};
pub(crate) use operation::{Needs, OpSpec};
pub(crate) use options::{Config, Quorum, Strategy};
pub(crate) use order_flags::OrderFlags;
pub(crate) use resource::{Def, Discovery, Kind, Multiple, Replica, Rsc};
pub use role::Role;
pub(crate) use table::{ABSENT, NodeSet, Table};
pub(crate) use task::Task;
