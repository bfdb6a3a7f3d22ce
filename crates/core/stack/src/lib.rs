//! **Internal to ringwright: any release may change it.** Programs use `ringwright` or `ringwright-node`.
//!
//! The whole protocol stack of a node, with all inputs and outputs that the daemon, the journal and the simulator need.
//!
//! [`Node`] has no clock, socket or thread. The caller feeds it timed [`Input`]s and carries out its [`Output`]s in order. The
//! crate `ringwright-runtime` does that over UDP with tokio. Two nodes
//! given the same inputs at the same times produce the same outputs.
//!
//! The node also runs the replicas, leaders and shards of the crate `ringwright`. That part is the module `coordination`.
//!
//! With the feature `resources`, which is on by default, a node also has a resource [`manager`].
#![no_std]
#![warn(clippy::missing_errors_doc)]

extern crate alloc;
#[cfg(test)]
extern crate std;

pub mod api;
mod cmap;
mod config;
#[doc(hidden)]
pub mod coordination;
mod io;
mod member;
mod node;
mod resources;

/// The types of the resource manager that [`Input`], [`Output`] and [`Config`] mention. In this build they have no values.
#[cfg(not(feature = "resources"))]
#[doc(hidden)]
pub mod manager {
    pub use crate::resources::{NoManager as Input, NoManager as Output, NoManager as Settings};
}

pub use cmap::Cmap;
pub use config::{Config, NodeEntry};
pub use io::{Input, Output};
pub use member::{Member, MemberState};
pub use node::Node;
#[cfg(feature = "resources")]
#[doc(hidden)]
pub use ringwright_manager as manager;
#[cfg(feature = "resources")]
#[doc(inline)]
pub use ringwright_manager::resource;
pub use ringwright_totem::cmap::Value as CmapValue;
pub use ringwright_totem::wire::Arena;
pub use ringwright_totem::wire::service::cfg::KillReason;
pub use ringwright_totem::wire::service::cpg::GroupName;
pub use ringwright_totem::wire::service::votequorum::DeviceName;
pub use ringwright_totem::{
    ConfigError, DeviceCall, Event, Instant, LinkHint, NET_MTU_DEFAULT, NET_MTU_RANGE, NodeId,
    PAYLOAD_MAX, QuorumCall, Rejected, RingId, Stable, Target,
};
#[doc(no_inline)]
pub use ringwright_totem::{group, quorum, ring};

/// Runs the examples of the README as tests.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
