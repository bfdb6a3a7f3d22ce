//! Executor jobs that run concurrently with the loop.

use std::collections::BTreeMap;
use std::sync::Arc;

use ringwright_node::manager::{Input, Ticket};
use ringwright_node::resource::{
    Action, AttemptId, Execution, ExitCode, Fencing, Lease, Outcome, Renewal, WatchdogLease,
};
use ringwright_node::{NodeEntry, NodeId};
use tokio::sync::oneshot;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, timeout_at};

use super::Executor;
use crate::clock::Clock;

/// Executor jobs in progress.
pub(crate) struct Jobs<E> {
    executor: Arc<E>,
    /// Each task returns its answer, if there is one.
    tasks: JoinSet<Option<Input>>,
    /// Jobs that can be cancelled.
    acting: BTreeMap<AttemptId, AbortHandle>,
    /// Closed when the last job that tells the executor something has ended.
    told: Option<oneshot::Receiver<()>>,
}

impl<E: Executor> Jobs<E> {
    pub(crate) fn new(executor: E) -> Self {
        Self {
            executor: Arc::new(executor),
            tasks: JoinSet::new(),
            acting: BTreeMap::new(),
            told: None,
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

    /// Cancels an attempt.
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
        until: ringwright_node::Instant,
    ) {
        let executor = Arc::clone(&self.executor);
        let at = clock.at(until);
        self.spawn(async move {
            // Too late: the kernel has released the resource, or is about to. Don't request a time in the past.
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
        ticket: Ticket,
        until: ringwright_node::Instant,
    ) {
        let executor = Arc::clone(&self.executor);
        let until = clock.at(until);
        self.spawn(async move {
            let revoked = timeout_at(until, executor.revoke(node, ticket)).await;
            (revoked == Ok(true)).then_some(Input::Revoked { attempt })
        });
    }

    /// Passes the current nodelist to the executor.
    pub(crate) fn set_nodes(&mut self, nodes: Vec<NodeEntry>) {
        let executor = Arc::clone(&self.executor);
        self.tell(async move { executor.set_nodes(&nodes).await });
    }

    /// Passes the current members to the executor.
    pub(crate) fn set_members(&mut self, members: Vec<NodeId>) {
        let executor = Arc::clone(&self.executor);
        self.tell(async move { executor.set_members(&members).await });
    }

    /// Passes the ticket that revokes this host's leases to the executor.
    pub(crate) fn set_ticket(&mut self, ticket: Option<Ticket>) {
        let executor = Arc::clone(&self.executor);
        self.tell(async move { executor.set_ticket(ticket).await });
    }

    /// Passes the watchdog's lease to the executor, before any later action begins.
    pub(crate) fn set_watchdog(&self, clock: Clock, lease: Option<WatchdogLease>) {
        self.executor
            .set_watchdog(lease.map(|lease| lease.map(|at| clock.at(at))));
    }

    /// Runs a job without an answer after the others of its kind, so that the later of two changes wins.
    fn tell(&mut self, job: impl Future<Output = ()> + Send + 'static) {
        let (running, ended) = oneshot::channel();
        let last = self.told.replace(ended);
        self.spawn(async move {
            if let Some(last) = last {
                let _ = last.await;
            }
            job.await;
            drop(running);
            None
        });
    }

    /// Runs a fence agent.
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
                // No answer, cancelled, or a bug in the executor: the node treats it as a timeout.
                Some(Ok(None) | Err(_)) => {}
                None => return std::future::pending().await,
            }
        }
    }
}

/// Runs the executor, unless the lease has already expired.
async fn execute(
    executor: &impl Executor,
    action: &Action,
    lease: Option<Lease<Instant>>,
) -> Outcome {
    if lease.is_some_and(|lease| lease.until <= Instant::now()) {
        let reason = "it was delayed until its lease had expired";
        return Outcome::failed(Execution::Cancelled, ExitCode::Error, reason);
    }
    executor.execute(action, lease).await
}
