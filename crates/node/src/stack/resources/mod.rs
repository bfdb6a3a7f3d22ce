//! Connects a [`Stack`](super::Stack) with its resource manager, which only exists with the feature
//! `resources`.
//!
//! The node calls nothing but the trait [`ResourceManager`], whose default methods describe a node
//! without a manager. The trait and [`NoManager`] are compiled in every build, and the real manager
//! is private to `managed`. So code that compiles with the feature also compiles without it.

#[cfg(feature = "resources")]
mod managed;

use alloc::collections::VecDeque;
use core::ops::ControlFlow::{self, Continue};

use ringwright_totem::{Config, Engine, Input, Instant, Output, Rejected};

use crate::stack::{Effect, manager};

#[cfg(feature = "resources")]
pub(crate) use managed::ManagerState as Resources;

#[cfg(not(feature = "resources"))]
pub(crate) type Resources = NoManager;

/// A type without values. In a build without the feature `resources`, it is the manager, its
/// settings, its inputs and its outputs.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(
    feature = "resources",
    allow(
        dead_code,
        unreachable_pub,
        reason = "this build only checks that it still compiles"
    )
)]
pub enum NoManager {}

impl ResourceManager for NoManager {}

/// The points at which a node involves its resource manager.
#[expect(unused_variables, reason = "the default methods do nothing")]
pub(crate) trait ResourceManager: Sized {
    fn start(settings: manager::Settings, config: &Config, now: Instant) -> Self {
        unreachable!("this build has no settings for a manager")
    }

    fn handle_input(&mut self, now: Instant, input: manager::Input) {}

    /// Stops all resources for good.
    fn stop_all(&mut self, now: Instant) {}

    /// Returns the answer of a node that has no manager to an input for the manager.
    fn refuse(input: manager::Input) -> Option<manager::Output> {
        None
    }

    /// Joins the process group in which the managers of all nodes talk to each other.
    fn join_group(&self, now: Instant, engine: &mut Engine) {}

    /// Shows an input to the manager before the ring gets it. `Break` holds the result of an input
    /// that the ring must not get.
    fn intercept(
        &mut self,
        now: Instant,
        input: Input,
        engine: &Engine,
        config: &Config,
    ) -> ControlFlow<Result<(), Rejected>, Input> {
        Continue(input)
    }

    /// Applies a new nodelist and new timers.
    fn reconfigure(&mut self, config: &Config) {}

    /// Tells the manager whether quorum currently takes a majority of the nodelist's votes.
    fn update_votes(&mut self, engine: &Engine, config: &Config) {}

    /// Tells the manager what the ring has seen of the token and of each member, as evidence for
    /// leases.
    fn after_input(&mut self, now: Instant, engine: &mut Engine) {}

    /// Shows an output of the ring to the manager. Returns true if the output is for the manager
    /// only.
    fn notify(&mut self, now: Instant, output: &Output, config: &Config) -> bool {
        false
    }

    /// Appends the manager's outputs and datagrams to the node's outputs.
    fn take_outputs(&mut self, outputs: &mut VecDeque<Effect>) {}

    /// Passes the manager's messages and needs to the ring. Returns true if the ring got any input.
    fn feed_ring(&mut self, now: Instant, engine: &mut Engine) -> bool {
        false
    }

    /// Returns true once, when a leaving node's resources have stopped and the node may leave the
    /// ring.
    fn finish_leaving(&mut self) -> bool {
        false
    }

    fn poll_timeout(&self) -> Option<Instant> {
        None
    }
}
