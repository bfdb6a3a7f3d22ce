//! The part of a simulated machine that carries out its resource manager's requests: agents, the
//! stored configuration, the kernel and the watchdog. Tests use the public fields to inject wrong
//! results and to see which actions ran.

use ringwright_map::VecMap;
use ringwright_node::unstable::manager::resource::{Action, ExitCode, Operation, WatchdogLease};
use ringwright_node::unstable::manager::{ChangeError, CibVersion, RevocationNonce, StoredCib};
use ringwright_totem::Instant;

use crate::host::Kernel;

/// The agents, the disk and the kernel of a machine.
#[derive(Debug, Default)]
pub struct Executor {
    /// The cluster configuration (CIB) that is stored on the disk.
    pub base: Option<StoredCib>,
    /// The configuration that the node has stored last.
    pub(super) written: Option<StoredCib>,
    /// True while the disk is full. A new configuration is only stored once this is false again.
    pub full: bool,
    /// Wrong results for agents to report: the next action with the operation returns the exit
    /// code. Each entry is used once.
    pub false_results: Vec<(Operation, ExitCode)>,
    /// The actions begun so far: `start ClusterIP`, or `inherit ClusterIP` for a start that takes
    /// over from another holder.
    pub actions: Vec<String>,
    /// The resources that really run on the machine.
    pub(super) kernel: Kernel,
    /// The machine's hardware watchdog.
    pub(super) watchdog: Watchdog,
    /// The answers to requested changes of the configuration, by the id of the request.
    pub(super) answers: VecMap<u64, Result<CibVersion, ChangeError>>,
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

    /// Returns `base` if it isn't what the node has stored, because a test has changed it.
    #[expect(clippy::option_option, reason = "a test may also delete the file")]
    pub(super) fn replaced_config(&self) -> Option<Option<StoredCib>> {
        (self.base != self.written).then(|| self.base.clone())
    }

    /// Returns the revocation nonce that the machine's kernel accepts.
    #[must_use]
    pub fn ticket(&self) -> Option<RevocationNonce> {
        self.kernel.ticket
    }

    /// Records that the node's process ended. An orderly end disarms the watchdog, unless other
    /// nodes rely on it.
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
    /// The time at which the watchdog was last fed; `None` while it is disarmed.
    pub(super) fed: Option<Instant>,
    /// The lease that limits how long the watchdog may be fed. It survives the daemon's process,
    /// but not a reset.
    pub(super) lease: Option<WatchdogLease>,
    /// True once the periodic job that checks this watchdog is scheduled.
    pub(super) is_ticking: bool,
}

impl Watchdog {
    pub(super) fn on_reset(&mut self) {
        (self.fed, self.lease) = (None, None);
    }
}
