//! A machine's executor: the agents, the disk and the kernel that a node's resource manager works with.

use std::collections::BTreeMap;

use ringwright_node::Instant;
use ringwright_node::manager::{ChangeError, CibVersion, StoredCib, Ticket};
use ringwright_node::resource::{Action, ExitCode, Operation, WatchdogLease};

use crate::host::Kernel;

/// The agents, the disk and the kernel of a machine.
#[derive(Debug, Default)]
pub struct Executor {
    /// The configuration on the disk.
    pub base: Option<StoredCib>,
    /// The disk is full. A new configuration is stored when there is room again.
    pub full: bool,
    /// False results of agents, each returned once: operation and exit code.
    pub false_results: Vec<(Operation, ExitCode)>,
    /// Actions begun so far: `start ClusterIP`, or `inherit ClusterIP` if it succeeds another holder.
    pub actions: Vec<String>,
    pub(super) kernel: Kernel,
    pub(super) watchdog: Watchdog,
    /// Answers to requested changes.
    pub(super) answers: BTreeMap<u64, Result<CibVersion, ChangeError>>,
}

impl Executor {
    /// Records that an agent begins an action.
    pub(super) fn begin(&mut self, action: &Action) {
        let inherits = action.lease.is_some_and(|lease| lease.inherited);
        let operation = if inherits {
            "inherit"
        } else {
            action.operation.name()
        };
        self.actions
            .push(format!("{operation} {}", action.resource));
        self.kernel.begin(action);
    }

    /// The ticket that the machine's kernel obeys.
    #[must_use]
    pub fn ticket(&self) -> Option<Ticket> {
        self.kernel.ticket
    }

    /// Records that the node's process ended. An orderly end disarms the watchdog, unless other nodes rely on it.
    pub(super) fn end(&mut self, is_orderly: bool) {
        if is_orderly && self.watchdog.lease.is_none() {
            self.watchdog.fed = None;
        }
        self.kernel.forget_process();
    }

    /// Returns the next false result for an operation.
    pub(super) fn next_false_result(&mut self, operation: Operation) -> Option<ExitCode> {
        let index = self
            .false_results
            .iter()
            .position(|(of, _)| *of == operation)?;
        Some(self.false_results.remove(index).1)
    }
}

/// A machine's watchdog. Its times are by the machine's clock.
#[derive(Debug, Default)]
pub(super) struct Watchdog {
    /// The last feeding; `None` while it is disarmed.
    pub(super) fed: Option<Instant>,
    /// The lease outlasts a process, but not a reset.
    pub(super) lease: Option<WatchdogLease>,
    pub(super) is_ticking: bool,
}

impl Watchdog {
    pub(super) fn on_reset(&mut self) {
        (self.fed, self.lease) = (None, None);
    }
}
