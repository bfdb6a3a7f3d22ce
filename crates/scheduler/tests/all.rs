//! All tests of placement.

mod builder;
mod differential;
mod fuzz;
mod ineffective;
mod malformed;
mod properties;
mod recorded;
mod round_trip;
mod support;
mod upgrade;
