//! The part of [`Node`] that only exists with the feature `resources`: it connects the
//! [`Supervisor`] with the resource manager.

use alloc::boxed::Box;
use core::time::Duration;

use ringwright_totem::Instant;

use super::{Node, Setup};
use crate::io::{Input, InputError, Output};
use crate::peers::Agreement;
use crate::resources::{Explanation, Supervisor, explain};
use crate::stack::manager;
use crate::stack::manager::resource::{ExitCode, Outcome};
use crate::stack::{Effect, Request};
use crate::{Config, StartError};

/// Checks the resources, and gives the node a manager and a supervisor for them. `at_zero` is the
/// time of day at the origin of the node's clock.
pub(super) fn add_resources(
    mut setup: Setup,
    config: &Config,
    agreement: &Agreement,
    at_zero: Duration,
) -> Result<Setup, StartError> {
    // A node without resources still confirms the others' leases. But beside corosync, it must not
    // count as a node for the resources of an operator.
    if config.declaration.is_empty() && config.is_beside_corosync {
        return Ok(setup);
    }
    let supervisor = Supervisor::new(agreement, config.declaration.clone());
    let supervisor = supervisor.map_err(StartError::Invalid)?;
    let settings = supervisor
        .manager_settings()
        .with_unix_at_zero(at_zero.as_secs())
        .with_exact_leases(true);
    setup.supervisor = Some(supervisor);
    Ok(setup.with_resources(Some(settings)))
}

impl Node {
    /// Explains why a resource is where it is, or runs nowhere. Returns `None` if neither this
    /// node nor the cluster has such a resource, or if the node has left. This runs the scheduler,
    /// so don't call it after every input.
    #[must_use]
    pub fn why(&self, resource: &str) -> Option<Explanation> {
        explain(
            Some(&self.stack).filter(|_| !self.has_left)?,
            self.supervisor.as_ref()?.placement(),
            resource,
        )
    }

    /// Handles the inputs that concern resources.
    pub(super) fn feed_supervisor(&mut self, input: Input<'_>) -> Result<(), InputError> {
        let now = self.now.since(Instant::ZERO);
        let (supervisor, manager) = (self.supervisor.as_mut().zip(self.stack.manager()))
            .expect("a node with a supervisor has a manager");
        match input {
            Input::Done { id, outcome } => supervisor.on_done(now, id, &outcome),
            Input::Standby(is_on) => {
                supervisor.set_standby(is_on);
                Ok(())
            }
            Input::Declare(resource, constraints) => supervisor.declare(resource, constraints),
            Input::Withdraw(resource) => supervisor.withdraw(resource),
            Input::Score {
                resource,
                node,
                score,
            } => supervisor.set_score(now, manager, (resource, node), score),
            Input::Cleanup(resource) => supervisor.clean_up(now, manager, resource),
            other => unreachable!("the node handles {other:?} itself"),
        }
    }

    pub(super) fn on_manager_output(&mut self, output: manager::Output) {
        let (supervisor, manager) = self
            .supervisor
            .as_mut()
            .zip(self.stack.manager())
            .expect("a node with a supervisor has a manager");
        let output = supervisor.on_output(self.now.since(Instant::ZERO), output, manager);
        match (output, &self.storage) {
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
        if let Some(agreement) = &self.agreement {
            supervisor.follow(agreement);
        }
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
