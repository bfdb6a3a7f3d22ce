//! Finds the settings in a configuration that this manager doesn't support.
//!
//! `refusals` has the only list of such settings. A new configuration with one of them is refused,
//! and `status` warns about the others.

pub(crate) mod constraints;
pub(crate) mod refusals;
