//! Creates the actions that take each resource from its current state to its assigned node and
//! role, and the orderings between them.
//!
//! This stage runs after `assign`. Many actions are created as optional; the module `propagation`
//! then decides which of them are required and can run. A pseudo action executes nothing, and only
//! serves as a point to wait for, such as "the whole group is running".

mod bundle;
mod change;
mod clone;
mod create;
mod fence;
mod group;
mod migrate;
mod notify;
mod order;
mod primitive;
mod probe;
mod probed;
mod recurring;
mod remote;
mod shutdown;
