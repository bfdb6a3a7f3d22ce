//! Stage 1: reads the configuration and the status section.
//!
//! [`read`] returns a [`State`], which has four parts:
//!
//! * [`Cluster`] is what is configured: options, nodes and resources. No later stage changes it.
//! * [`Status`] is the state of each node and resource. Later stages can only revise it through the
//!   few methods that say why they must.
//! * [`Scores`] begins with the bans that the histories call for.
//! * [`Actions`] begins with the recovery that the histories call for.

mod action;
mod builder;
mod cluster;
mod config;
mod digest;
mod entry;
mod failcount;
mod natural;
mod node;
mod operation;
mod order_flags;
mod read;
mod remote;
mod resource;
pub(crate) mod result;
mod role;
mod scores;
mod status;
mod table;
mod task;

pub(crate) use action::{
    Action, ActionReason, Actions, Endpoint, NotifyKey, NotifyPhase, Ordering, Wait,
};
pub(crate) use builder::ActionBuilder;
pub(crate) use cluster::{Cluster, History, identifies_node};
pub(crate) use config::PlacementStrategy;
pub use digest::digest;
pub(crate) use digest::{DEFAULT_TIMEOUT_MS, Invocation, ParamChange};
pub(crate) use entry::active_entries;
pub(crate) use failcount::Failures;
pub(crate) use node::{Amounts, NodeKind};
pub(crate) use operation::OperationSpec;
pub(crate) use order_flags::OrderFlags;
pub(crate) use read::{State, read, read_configuration, read_unchecked};
pub use resource::ResourceKind;
pub(crate) use resource::{MultipleActive, Replica, Requires, strip_instance_number};
pub use role::Role;
pub(crate) use scores::{Discovery, Scores};
pub(crate) use status::{NodeStatus, Status};
pub(crate) use table::Table;
pub(crate) use task::Task;
