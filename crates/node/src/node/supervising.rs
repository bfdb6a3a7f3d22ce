//! The part of [`Node`] that only exists with the feature `resources`: it connects the [`Supervisor`] with the resource manager.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_totem::Instant;

use super::{Node, Setup};
use crate::config::{Config, StartError};
use crate::io::Output;
use crate::resources::{Explanation, Supervisor, explain};
use crate::stack::manager::resource::{ExitCode, Outcome};
use crate::stack::manager::{self, Settings, StoredCib};
use crate::stack::{Effect, Request};
use crate::stored::StoredState;

/// Checks the resources, if there are any, and gives the node a manager and a supervisor for them.
/// `at_zero` is the time of day at the origin of the node's clock.
pub(super) fn add_resources(
    mut setup: Setup,
    config: &Config,
    state: &StoredState,
    at_zero: Duration,
) -> Result<Setup, StartError> {
    if config.declaration.is_empty() {
        return Ok(setup);
    }
    let peers: Vec<_> = config
        .peers
        .iter()
        .map(|(id, address)| (*id, Some(address.ip())))
        .collect();
    let supervisor = Supervisor::new(config.me, &peers, config.quorum, &config.declaration);
    setup.supervisor = Some(supervisor.map_err(StartError::Invalid)?);
    let stored = (!state.resources.is_empty())
        .then(|| StoredCib::decode("the stored state", &state.resources));
    let settings = Settings::default()
        .with_stored_config(stored.transpose().map_err(|_| StartError::Damaged)?)
        .with_unix_at_zero(at_zero.as_secs())
        .with_exact_leases(true);
    Ok(setup.with_resources(Some(settings)))
}

impl Node {
    /// Explains why a resource is where it is, or runs nowhere. Returns `None` if neither this
    /// node nor the cluster has such a resource, or if the node has left. This runs the scheduler,
    /// so don't call it after every input.
    #[must_use]
    pub fn why(&self, resource: &str) -> Option<Explanation> {
        explain(
            self.stack.manager().filter(|_| !self.has_left)?,
            self.supervisor.as_ref()?.placement(),
            resource,
        )
    }

    pub(super) fn on_manager_output(&mut self, output: manager::Output) {
        let (supervisor, manager) = self
            .supervisor
            .as_mut()
            .zip(self.stack.manager())
            .expect("a node with a supervisor has a manager");
        let output = supervisor.on_output(self.now.since(Instant::ZERO), output, manager);
        match (output, &mut self.storage) {
            (Some(manager::Output::Store(config)), Some(storage)) => {
                storage.state.resources = config.encode();
                let answer = Request::Resource(manager::Input::Stored(config.mark()));
                storage.next_write().for_manager = Some(answer);
            }
            // The promised API has no way to ask about the host's interfaces, so such a node has to
            // assume that its host is connected.
            (Some(manager::Output::AwaitNetwork { attempt, .. }), Some(_)) => {
                let outcome = Outcome::done(ExitCode::Ok);
                self.feed(Request::Resource(manager::Input::Done { attempt, outcome }));
            }
            (Some(output), _) => {
                self.outputs
                    .push_back(Output::Unstable(Effect::Resource(Box::new(output))));
            }
            (None, _) => {}
        }
    }

    /// Takes the supervisor's outputs, and feeds its next input to the manager. Returns false if
    /// there was neither.
    pub(super) fn supervise(&mut self) -> bool {
        let Some((supervisor, manager)) = self.supervisor.as_mut().zip(self.stack.manager()) else {
            return false;
        };
        let input = supervisor.poll_input(self.now.since(Instant::ZERO), manager);
        // The input may confirm that a lease has ended, so the caller gets these outputs before the
        // datagrams that pass the confirmation on.
        self.outputs
            .extend(core::iter::from_fn(|| supervisor.poll_output()));
        let Some(input) = input else {
            return !self.outputs.is_empty();
        };
        self.feed(Request::Resource(input));
        true
    }
}
