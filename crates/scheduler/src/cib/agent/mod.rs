//! Resource agents and fence agents: the programs that start, stop and monitor resources, or fence
//! nodes.
//!
//! [`Agent`] is the validated name of an agent. With the feature `meta-data`, this module can also
//! parse the description that an agent gives of itself, and check a resource's parameters against
//! it. Running agents is the job of `ringwright-runtime`.

#[cfg(feature = "meta-data")]
mod meta_data;
mod name;
#[cfg(feature = "meta-data")]
mod parameters;

#[cfg(feature = "meta-data")]
pub use meta_data::{ActionHint, MetaData, MetaDataError, Parameter};
pub use name::{Agent, AgentError, Class};
#[cfg(feature = "meta-data")]
pub use parameters::{InvalidParameter, InvalidReason};
