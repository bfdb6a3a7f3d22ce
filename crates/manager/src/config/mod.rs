//! The cluster's configuration (the CIB without its status) as the manager keeps it, and queries on
//! it.
//!
//! `stored_cib` is the type that every node stores and replicates. `document` and `owners` check a
//! new configuration. The other modules answer questions about resources, leases and fencing.

pub(crate) mod addresses;
pub(crate) mod document;
mod frequent;
pub(crate) mod intent;
pub(crate) mod options;
pub(crate) mod primitives;
pub(crate) mod resource_kinds;
pub(crate) mod stored_cib;
