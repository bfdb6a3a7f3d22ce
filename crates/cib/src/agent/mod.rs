//! Agents: their names and, with the feature `meta-data`, their descriptions.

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
