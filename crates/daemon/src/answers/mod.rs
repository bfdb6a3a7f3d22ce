//! Converts the node's internal state to the types of `ringwright-daemon`. The module `server`
//! sends the results to its clients.

pub(crate) mod links;
pub(crate) mod resources;
pub(crate) mod ring;
pub(crate) mod stats;
