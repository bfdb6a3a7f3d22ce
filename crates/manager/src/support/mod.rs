//! Settings that this manager refuses, or warns about: `refusals` is the one list.

pub(crate) mod constraints;
pub(crate) mod refusals;
