//! Builds the CIB that is passed to the scheduler (the crate `ringwright-scheduler`).
//!
//! The scheduler decides exactly as Pacemaker does. So where the manager wants another result, such
//! as not fencing a healthy node, it edits the scheduler's input here.

pub(crate) mod cib;
mod scores;
pub(crate) mod unplugged;
