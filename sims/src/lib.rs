//! **Internal to ringwright: any release may change it.** To test a program that embeds a node, use
//! `ringwright-turmoil`.
//!
//! This crate joins the simulator in `ringwright-step`, which it re-exports, with the event loops
//! of `ringwright-turmoil`. [`Step`] drives the sans-IO state machines from an event queue, whereas
//! [`Turmoil`] runs the production event loop on the same simulated machines. The tests of
//! simulated clusters belong to this package, because they use both engines.

pub use ringwright_step::*;
pub use ringwright_turmoil::internal::Turmoil;
pub use ringwright_turmoil::seeds;

use scenario::{Case, Engine, Run};

/// Runs a case on an engine that is chosen at run time.
pub fn run_on(engine: Engine, case: &Case) -> Run {
    match engine {
        Engine::Step => case.run::<Step>(),
        Engine::Turmoil => case.run::<Turmoil>(),
    }
}

/// The examples of the README are tests.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;

/// The examples of the project's README and of the guide to `Cluster` are tests. They need the
/// features of several crates, which only this package selects.
#[cfg(doctest)]
#[doc = include_str!("../../README.md")]
#[doc = include_str!("../../docs/simulating/scripted.md")]
struct Book;
