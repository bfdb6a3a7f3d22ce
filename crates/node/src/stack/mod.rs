//! The whole protocol stack of a node, with all inputs and outputs that the daemon, the journal and the simulator need.
//!
//! [`Node`] has no clock, socket or thread. The caller feeds it timed [`Input`]s and carries out its [`Output`]s in order. The
//! crate `ringwright-runtime` does that over UDP with tokio. Two nodes
//! given the same inputs at the same times produce the same outputs.
//!
//! The node also runs the replicas, leaders and shards of the crate `ringwright`. That part is the module `coordination`.
//!
//! With the feature `resources`, which is on by default, a node also has a resource [`manager`].

mod cmap;
mod config;
mod io;
mod member;
mod node;
mod resources;

/// The types of the resource manager that [`Input`], [`Output`] and [`Config`] mention. In this build they have no values.
#[cfg(not(feature = "resources"))]
#[doc(hidden)]
pub mod manager {
    pub use crate::stack::resources::{
        NoManager as Input, NoManager as Output, NoManager as Settings,
    };
}

pub use cmap::Cmap;
pub use config::{Config, NodeEntry};
pub use io::{Input, Output};
pub use member::{Member, MemberState};
pub use node::Node;
#[cfg(feature = "resources")]
#[doc(hidden)]
pub use ringwright_manager as manager;
