//! Programs with a leader, shards and replicas on the sans-IO node, without a runtime.
//!
//! A [`Machine`] is a disk and a program: it carries out a coordinator's outputs, and returns its inputs. The [`Judge`] checks what the
//! programs see. The tests in `sims/tests/coordination` run them on the fast engine under random faults, and the package
//! `ringwright-model` runs them on a model of the ring under all faults within a bound.

mod judge;
mod machine;

pub use judge::{Judge, Property};
pub use machine::{Disk, HANG_TIMEOUT, LEADER, LEDGER, Machine, SHARDS};
