//! The [`Executor`] and the [`Store`] of a simulated daemon. They pass the resource manager's
//! requests on to the engine's model of agents, kernels, fence devices and disks.

use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

use ringwright_node::unstable::manager::resource::{
    Action, AttemptId, Fencing, Lease, Outcome, Renewal, WatchdogLease,
};
use ringwright_node::unstable::manager::{Input, Output, RevocationNonce, StoredCib};
use ringwright_runtime::{Executor, FileStore, Store, host};
use ringwright_step::Incarnation;
use ringwright_step::hosted::Report;
use ringwright_totem::{Instant, NodeId, Stable};
use tokio::sync::oneshot;
use tokio::time;

/// The engine repeats a revocation for this long. The loop cancels it much earlier.
const REVOCATION_TIME: Duration = Duration::from_hours(24);

/// The request that an answer of the engine belongs to.
#[derive(Debug, PartialEq, Eq)]
enum Subject {
    /// An action, a revocation or a fencing.
    Attempt(AttemptId),
    /// The renewal of this resource's lease until this time.
    Renewal(String, Instant),
    /// A write of the configuration.
    Store,
}

/// A request, and the channel for its answer.
type Waiting = (Subject, oneshot::Sender<Input>);

/// A process's connection to the engine.
#[derive(Clone, Debug)]
pub(super) struct Engine {
    /// The process.
    pub(super) incarnation: Incarnation,
    /// The channel that the engine reads after each tick.
    reports: mpsc::Sender<(Incarnation, Report)>,
    /// The requests that wait for their answers, oldest first.
    waiting: Arc<Mutex<Vec<Waiting>>>,
    /// The next id for an attempt whose own id the executor isn't told. It counts down, so that it
    /// never meets the manager's ids.
    next_attempt: Arc<AtomicU64>,
}

/// Cancels an attempt when the loop drops its task.
struct CancelOnDrop<'a>(&'a Engine, AttemptId);

impl Drop for CancelOnDrop<'_> {
    fn drop(&mut self) {
        self.0.tell(Output::Cancel(self.1));
    }
}

/// Converts a time of this host's tokio runtime to the engine's clock for the machine.
fn engine_time(at: time::Instant) -> Instant {
    let here = time::Instant::now();
    let there = turmoil::sim_elapsed().expect("called within a simulation");
    let stopped = host::simulated().map_or(Duration::ZERO, |host| host.time_stopped());
    let behind = here.duration_since(at) + stopped;
    Instant::ZERO + (there + at.duration_since(here)).saturating_sub(behind)
}

impl Engine {
    pub(super) fn new(
        incarnation: Incarnation,
        reports: mpsc::Sender<(Incarnation, Report)>,
    ) -> Self {
        Self {
            incarnation,
            reports,
            waiting: Arc::default(),
            next_attempt: Arc::new(AtomicU64::new(u64::MAX)),
        }
    }

    pub(super) fn report(&self, report: Report) {
        // The receiver may already be dropped at the end of a test.
        let _ = self.reports.send((self.incarnation, report));
    }

    pub(super) fn tell(&self, output: Output) {
        self.report(Report::Manager(Box::new(output)));
    }

    /// Passes the engine's answer to the task that waits for it.
    pub(super) fn answer(&self, answer: Input) {
        let subject = match &answer {
            Input::Done { attempt, .. } | Input::Revoked { attempt } => Subject::Attempt(*attempt),
            Input::Renewed {
                resource, until, ..
            } => Subject::Renewal(resource.clone(), *until),
            Input::Stored(_) => Subject::Store,
            Input::Change { .. } => unreachable!("a change is no answer"),
        };
        let mut waiting = self.waiting.lock().expect("no panic");
        if let Some(index) = waiting.iter().position(|(known, _)| *known == subject) {
            // The task may have been cancelled.
            let _ = waiting.remove(index).1.send(answer);
        }
    }

    async fn ask(&self, subject: Subject, request: Output) -> Input {
        let (reply, answer) = oneshot::channel();
        {
            let mut waiting = self.waiting.lock().expect("no panic");
            waiting.retain(|(_, reply)| !reply.is_closed());
            waiting.push((subject, reply));
        }
        self.tell(request);
        answer.await.expect("this connection keeps the sender")
    }

    async fn attempt(&self, attempt: AttemptId, request: Output) -> Input {
        let cancel = CancelOnDrop(self, attempt);
        let answer = self.ask(Subject::Attempt(attempt), request).await;
        std::mem::forget(cancel);
        answer
    }

    async fn outcome(&self, attempt: AttemptId, request: Output) -> Outcome {
        match self.attempt(attempt, request).await {
            Input::Done { outcome, .. } => outcome,
            other => unreachable!("{other:?} has no outcome"),
        }
    }

    fn new_attempt(&self) -> AttemptId {
        AttemptId(self.next_attempt.fetch_sub(1, Ordering::Relaxed))
    }
}

impl Executor for Engine {
    async fn execute(&self, action: &Action, lease: Option<Lease<time::Instant>>) -> Outcome {
        let action = Action {
            lease: lease.map(|lease| lease.map(engine_time)),
            ..action.clone()
        };
        self.outcome(action.attempt, Output::Act(action)).await
    }

    async fn renew(&self, resource: &str, until: time::Instant) -> Renewal {
        let (resource, until) = (resource.to_owned(), engine_time(until));
        let subject = Subject::Renewal(resource.clone(), until);
        match self.ask(subject, Output::Renew { resource, until }).await {
            Input::Renewed { renewal, .. } => renewal,
            other => unreachable!("{other:?} is no renewal"),
        }
    }

    async fn await_network(&self, action: &Action) {
        let (attempt, action) = (self.new_attempt(), action.clone());
        self.attempt(attempt, Output::AwaitNetwork { attempt, action })
            .await;
    }

    async fn set_revocation_nonce(&self, nonce: Option<RevocationNonce>) {
        self.tell(Output::RevocationNonce(nonce));
    }

    fn set_watchdog(&self, lease: Option<WatchdogLease<time::Instant>>) {
        self.tell(Output::Watchdog(lease.map(|lease| lease.map(engine_time))));
    }

    async fn revoke(&self, node: NodeId, nonce: RevocationNonce) -> bool {
        let attempt = self.new_attempt();
        let request = Output::Revoke {
            attempt,
            node,
            nonce,
            until: engine_time(time::Instant::now() + REVOCATION_TIME),
        };
        self.attempt(attempt, request).await;
        true
    }

    async fn fence(&self, request: &Fencing) -> Outcome {
        let (attempt, request) = (self.new_attempt(), request.clone());
        self.outcome(attempt, Output::Fence { attempt, request })
            .await
    }
}

/// The production store, whose file of resources the engine can read, replace and hold up.
pub(super) struct WatchedStore {
    /// The files on the simulated disk.
    pub(super) files: FileStore,
    /// See [`Process::replaced_config`](ringwright_step::hosted::Process::replaced_config).
    #[expect(clippy::option_option, reason = "a test may also delete the file")]
    pub(super) replaced_config: Option<Option<StoredCib>>,
    /// The connection to the engine.
    pub(super) engine: Engine,
}

impl Store for WatchedStore {
    fn load(&mut self) -> io::Result<Stable> {
        self.files.load()
    }

    fn save(&mut self, stable: Stable) -> impl Future<Output = io::Result<()>> + Send {
        self.files.save(stable)
    }

    fn directory(&self) -> Option<&Path> {
        self.files.directory()
    }

    fn load_config(&mut self) -> io::Result<Option<StoredCib>> {
        let stored = self.files.load_config()?;
        Ok(self.replaced_config.take().unwrap_or(stored))
    }

    fn save_config(
        &mut self,
        config: StoredCib,
    ) -> impl Future<Output = io::Result<()>> + Send + 'static {
        let (engine, write) = (self.engine.clone(), self.files.save_config(config.clone()));
        async move {
            engine.ask(Subject::Store, Output::Store(config)).await;
            write.await
        }
    }
}
