//! The scheduler's data model, and the first stage of a run.
//!
//! [`WorkingSet::new`] reads the options, nodes and resources from the configuration, and replays
//! each node's operation history to find out what runs where and what has failed. All later stages
//! work on that [`WorkingSet`].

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
    Colocation, Location, LossPolicy, TicketConstraint, TicketState, WorkingSet,
};
pub(crate) use digest::ParamChange;
pub use digest::digest;
pub(crate) use entry::active_entries;
pub(crate) use named::strip_instance_number;
pub(crate) use natural::natural_order;
pub(crate) use node::{Node, NodeKind};
pub(crate) use operation::{Needs, OpSpec};
pub(crate) use options::{Config, NoQuorumPolicy, PlacementStrategy};
pub(crate) use order_flags::OrderFlags;
pub(crate) use resource::{Definition, Discovery, Kind, MultipleActive, Replica, Rsc};
pub use role::Role;
pub(crate) use table::{ABSENT, NodeSet, Table};
pub(crate) use task::Task;
