//! Answers of the control socket, as pure functions of the node, in the types of `ringwright-control`.

pub(crate) mod links;
pub(crate) mod resources;
pub(crate) mod ring;
pub(crate) mod stats;
