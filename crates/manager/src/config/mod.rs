//! The configuration as the manager keeps it, and what it says about resources, leases and fencing.

pub(crate) mod dependents;
pub(crate) mod document;
mod frequent;
pub(crate) mod intent;
pub(crate) mod options;
pub(crate) mod owners;
pub(crate) mod stored_cib;
