//! **Internal to ringwright: any release may change it.** To test a program that embeds a node, use `ringwright-turmoil`.
//!
//! This crate adds a second engine to the simulator in `ringwright-step`, and re-exports that crate. [`Step`] drives the sans-IO state
//! machines from an event queue, whereas [`Turmoil`] runs the production event loop on simulated hosts. The tests of simulated clusters
//! belong to this package, because they use both engines.

pub mod turmoil;

pub use ringwright_step::*;
pub use ringwright_turmoil::seeds;
pub use turmoil::Turmoil;

use scenario::{Case, Engine, Run};

/// Runs a case on an engine that is chosen at run time.
pub fn run_on(engine: Engine, case: &Case) -> Result<Run, Unsupported> {
    match engine {
        Engine::Step => case.run::<Step>(),
        Engine::Turmoil => case.run::<Turmoil>(),
    }
}

/// The examples of the README are tests.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
