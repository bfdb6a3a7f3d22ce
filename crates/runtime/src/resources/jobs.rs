//! Runs each request of the resource manager as a task on the [`Executor`], so that the event loop
//! never waits for an agent. The tasks' results become the manager's inputs.

use std::collections::BTreeMap;
use std::sync::Arc;

use ringwright_node::unstable::manager::resource::{
    Action, AttemptId, Execution, ExitCode, Fencing, Lease, Outcome, Renewal, WatchdogLease,
};
use ringwright_node::unstable::manager::{Input, RevocationNonce};
use ringwright_totem::{NodeEntry, NodeId};
use tokio::sync::oneshot;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, timeout_at};

use super::Executor;
use crate::clock::Clock;

/// Executor jobs in progress.
pub(crate) struct Jobs<E> {
    executor: Arc<E>,
    /// The running tasks. Each returns the input for the manager, if its request has an answer.
    tasks: JoinSet<Option<Input>>,
    /// The tasks that the manager can cancel, by attempt id.
    acting: BTreeMap<AttemptId, AbortHandle>,
    /// Closes when the last notification to the executor has ended; see [`Jobs::notify`].
    last_notification: Option<oneshot::Receiver<()>>,
}

impl<E: Executor> Jobs<E> {
    pub(crate) fn new(executor: E) -> Self {
        Self {
            executor: Arc::new(executor),
            tasks: JoinSet::new(),
            acting: BTreeMap::new(),
            last_notification: None,
        }
    }

    fn spawn(&mut self, job: impl Future<Output = Option<Input>> + Send + 'static) -> AbortHandle {
        self.tasks.spawn(crate::host::in_process(job))
    }

    /// Executes an action. The node limits how many run at a time.
    pub(crate) fn act(&mut self, clock: Clock, action: Action) {
        let executor = Arc::clone(&self.executor);
        let lease = action.lease.map(|lease| lease.map(|at| clock.at(at)));
        let attempt = action.attempt;
        let task = self.spawn(async move {
            let outcome = execute(&*executor, &action, lease).await;
            Some(Input::Done { attempt, outcome })
        });
        self.acting.insert(attempt, task);
    }

    /// Waits until the host is connected to the network that a start needs.
    pub(crate) fn await_network(&mut self, attempt: AttemptId, action: Action) {
        let executor = Arc::clone(&self.executor);
        let task = self.spawn(async move {
            executor.await_network(&action).await;
            let outcome = Outcome::done(ExitCode::Ok);
            Some(Input::Done { attempt, outcome })
        });
        self.acting.insert(attempt, task);
    }

    pub(crate) fn cancel(&mut self, attempt: AttemptId) {
        if let Some(task) = self.acting.remove(&attempt) {
            task.abort();
        }
    }

    /// Renews a lease immediately, whatever else is in progress.
    pub(crate) fn renew(
        &mut self,
        clock: Clock,
        resource: String,
        until: ringwright_totem::Instant,
    ) {
        let executor = Arc::clone(&self.executor);
        let at = clock.at(until);
        self.spawn(async move {
            // The lease has already ended, so the kernel has released the resource or is about to.
            // The executor is never asked for a time in the past.
            let renewal = if at <= Instant::now() {
                Renewal::TooLate
            } else {
                executor.renew(&resource, at).await
            };
            Some(Input::Renewed {
                resource,
                until,
                renewal,
            })
        });
    }

    /// Makes a host release its resources; stops trying at `until`.
    pub(crate) fn revoke(
        &mut self,
        clock: Clock,
        attempt: AttemptId,
        node: NodeId,
        nonce: RevocationNonce,
        until: ringwright_totem::Instant,
    ) {
        let executor = Arc::clone(&self.executor);
        let until = clock.at(until);
        self.spawn(async move {
            let revoked = timeout_at(until, executor.revoke(node, nonce)).await;
            // A revocation only shortens the wait for a lease. If it fails, the manager needs no
            // answer, because it waits for the lease's end anyway.
            (revoked == Ok(true)).then_some(Input::Revoked { attempt })
        });
    }

    pub(crate) fn set_nodes(&mut self, nodes: Vec<NodeEntry>) {
        let executor = Arc::clone(&self.executor);
        self.notify(async move { executor.set_nodes(&nodes).await });
    }

    pub(crate) fn set_members(&mut self, members: Vec<NodeId>) {
        let executor = Arc::clone(&self.executor);
        self.notify(async move { executor.set_members(&members).await });
    }

    /// Passes the nonce that revokes this host's leases to the executor.
    pub(crate) fn set_revocation_nonce(&mut self, nonce: Option<RevocationNonce>) {
        let executor = Arc::clone(&self.executor);
        self.notify(async move { executor.set_revocation_nonce(nonce).await });
    }

    /// Passes the watchdog's lease to the executor, before any later action begins.
    pub(crate) fn set_watchdog(&self, clock: Clock, lease: Option<WatchdogLease>) {
        self.executor
            .set_watchdog(lease.map(|lease| lease.map(|at| clock.at(at))));
    }

    /// Runs a notification to the executor after all earlier notifications have ended, so that the
    /// later of two changes wins.
    fn notify(&mut self, job: impl Future<Output = ()> + Send + 'static) {
        let (running, ended) = oneshot::channel();
        let last = self.last_notification.replace(ended);
        self.spawn(async move {
            if let Some(last) = last {
                let _ = last.await;
            }
            job.await;
            drop(running);
            None
        });
    }

    pub(crate) fn fence(&mut self, attempt: AttemptId, request: Fencing) {
        let executor = Arc::clone(&self.executor);
        let task = self.spawn(async move {
            let outcome = executor.fence(&request).await;
            Some(Input::Done { attempt, outcome })
        });
        self.acting.insert(attempt, task);
    }

    /// Returns the next answer; pending while no job is in progress. Cancel safe.
    pub(crate) async fn next(&mut self) -> Input {
        loop {
            match self.tasks.join_next().await {
                Some(Ok(Some(input))) => {
                    if let Input::Done { attempt, .. } = &input {
                        self.acting.remove(attempt);
                    }
                    return input;
                }
                // The task had no answer, was cancelled, or has panicked. The manager times out an
                // action whose answer is missing.
                Some(Ok(None) | Err(_)) => {}
                None => return std::future::pending().await,
            }
        }
    }
}

/// Runs the executor.
async fn execute(
    executor: &impl Executor,
    action: &Action,
    lease: Option<Lease<Instant>>,
) -> Outcome {
    // The task may have waited, or the process may have been paused, since the manager gave the
    // order. Once the lease has ended, another node may hold the resource.
    if lease.is_some_and(|lease| lease.until <= Instant::now()) {
        let reason = "it was delayed until its lease had expired";
        return Outcome::failed(Execution::Cancelled, ExitCode::Error, reason);
    }
    executor.execute(action, lease).await
}
