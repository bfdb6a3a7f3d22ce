//! The part of [`Node`] that only exists with the feature `resources`: it connects the [`Supervisor`] with the resource manager.

use alloc::format;
use alloc::vec::Vec;
use core::time::Duration;

use super::Node;
use crate::resources::{Supervisor, explain};
use crate::stack;
use crate::stack::manager::resource::{ExitCode, Outcome};
use crate::stack::manager::{self, Settings, StoredCib};
use crate::stored::StoredState;
use crate::{Config, Event, Explanation, StartError};

/// Checks the resources, if there are any, and adds a resource manager to the configuration `ring`.
pub(super) fn prepare(
    config: &Config,
    ring: stack::Config,
    state: &StoredState,
    since_1970: Duration,
) -> Result<(stack::Config, Option<Supervisor>), StartError> {
    if config.declaration.is_empty() {
        return Ok((ring, None));
    }
    let peers: Vec<_> = config
        .peers
        .iter()
        .map(|(id, address)| (*id, Some(address.ip())))
        .collect();
    let supervisor = Supervisor::new(config.me, &peers, config.quorum, &config.declaration)
        .map_err(StartError::Invalid)?;
    let stored = (!state.resources.is_empty())
        .then(|| StoredCib::decode("the stored state", &state.resources));
    let settings = Settings::default()
        .with_stored_config(stored.transpose().map_err(|_| StartError::Damaged)?)
        .with_unix_at_zero(since_1970.as_secs())
        .with_exact_leases(true);
    Ok((ring.with_resources(Some(settings)), Some(supervisor)))
}

impl Node {
    /// Explains why a resource is where it is, or runs nowhere. Returns `None` if neither this node nor the cluster has such a resource.
    /// This runs the scheduler, so don't call it after every input.
    #[must_use]
    pub fn why(&self, resource: &str) -> Option<Explanation> {
        explain(
            self.stack.manager()?,
            self.supervisor.as_ref()?.placement(),
            resource,
        )
    }

    pub(super) fn on_manager_output(&mut self, output: manager::Output) {
        let (supervisor, manager) = self
            .supervisor
            .as_mut()
            .zip(self.stack.manager())
            .expect("a node with a manager has a supervisor");
        match supervisor.on_output(self.now, output, manager) {
            Some(manager::Output::Store(config)) => {
                self.state.resources = config.encode();
                let answer = stack::Input::Resource(manager::Input::Stored(config.mark()));
                self.next_write.get_or_insert_default().for_manager = Some(answer);
            }
            // The node can't see its host's interfaces, so it has to assume that the host is connected.
            Some(manager::Output::AwaitNetwork { attempt, .. }) => {
                self.feed(stack::Input::Resource(manager::Input::Done {
                    attempt,
                    outcome: Outcome::done(ExitCode::Ok),
                }));
            }
            Some(manager::Output::Event(event)) => {
                self.report(Event::Log(format!("resources: {event}")));
            }
            // The remaining outputs are for kernels and watchdogs, and need no answer.
            _ => {}
        }
    }

    /// Takes the supervisor's outputs, and feeds its next input to the manager. Returns true if there was such an input.
    pub(super) fn supervise(&mut self) -> bool {
        let Some((supervisor, manager)) = self.supervisor.as_mut().zip(self.stack.manager()) else {
            return false;
        };
        let input = supervisor.poll_input(self.now, manager);
        self.outputs
            .extend(core::iter::from_fn(|| supervisor.poll_output()));
        input
            .map(|input| self.feed(stack::Input::Resource(input)))
            .is_some()
    }

    /// Ends the leases of any resources that still run when the node has left.
    pub(super) fn end_leases(&mut self) {
        if let Some(supervisor) = &mut self.supervisor {
            supervisor.end_leases(self.now, |_| true);
            self.outputs
                .extend(core::iter::from_fn(|| supervisor.poll_output()));
        }
    }
}
