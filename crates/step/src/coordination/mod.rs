//! A test application that uses leader election, shards and replicated state through the sans-IO
//! coordinator, without an async runtime.
//!
//! A [`Machine`] is a disk and the application: it carries out a coordinator's outputs, and
//! produces its inputs. The [`Judge`] checks what the applications observe. The tests in
//! `sims/replication` run them on the `Step` engine under random faults, and the package
//! `ringwright-model` runs them on a model of the ring under all faults within a bound.

mod judge;
mod machine;

pub use judge::{Judge, Property};
pub use machine::{Disk, HANG_TIMEOUT, LEADER, LEDGER, Machine, SHARDS};
