//! The task that owns a program's replicated state, and applies commands and queries to it.
//!
//! It runs on the program's runtime and not on the node's thread, so the ring keeps working however
//! long the state takes.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use ringwright_replica::{Apply, Context, Failure, State, Timer};
use ringwright_runtime::{host, observer, watch};
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::callers::Callers;
use super::changes::{EncodedChange, History};
use super::jobs::{Comparison, Snapshot, SnapshotLoad};
use super::message::{JobResult, Mailbox, Message, Query};
use super::state::{Applier, DynMachine};
use super::threads::{FileJob, SnapshotJobs};
use crate::error::Ended;
use crate::replication::ReplicatedNode;

/// Work for the task, which does it in order. The queue is bounded in practice: the node sends only
/// one batch, snapshot and load at a time, and each query has a waiting caller.
pub(super) enum Work {
    /// Apply a batch of committed commands.
    Apply(Box<Apply>),
    /// Run these queries. The flag is true if they are linearizable.
    Queries(Vec<Query>, bool),
    /// Begin a snapshot.
    Snapshot(Box<Snapshot>),
    /// Begin a digest.
    Digest(Box<Comparison>),
    /// Replace the state by a snapshot.
    Load(SnapshotLoad),
    /// Forget the changes so far, because the other nodes have lost some of them.
    Diverged,
}

/// Counts the calls into the program's state, once when a call begins and once when it returns. So
/// a number that stays at the same odd value shows a call that hangs.
#[derive(Debug, Default)]
pub(crate) struct Progress(AtomicU64);

impl Progress {
    /// Runs a call into the state, and counts its beginning and its end.
    fn count_call<T>(&self, call: impl FnOnce() -> T) -> T {
        // Only the worker writes the number.
        let count = self.0.load(Ordering::Relaxed);
        self.0.store(count + 1, Ordering::Relaxed);
        let result = call();
        self.0.store(count + 2, Ordering::Relaxed);
        result
    }

    /// Returns the number of the call that is in progress; `None` between calls.
    pub(crate) fn current_call(&self) -> Option<u64> {
        Some(self.0.load(Ordering::Relaxed)).filter(|count| count % 2 == 1)
    }
}

/// Applies a batch of commands, counts each as a call in [`Progress`], and collects the changes.
struct ObservedState<'a> {
    applier: &'a mut Applier,
    progress: &'a Progress,
    /// The changes of this batch.
    changes: Vec<EncodedChange>,
}

impl State for ObservedState<'_> {
    fn apply(&mut self, index: u64, command: &[u8]) -> Result<Option<Vec<u8>>, Failure> {
        let reply = self
            .progress
            .count_call(|| self.applier.apply(index, command))?;
        // A command that the state's own store already had changes nothing.
        if let Some(reply) = reply.as_ref().filter(|_| index > self.applier.stored) {
            let change = EncodedChange::new(index, self.applier.context.time, command, reply);
            self.changes.push(change);
        }
        Ok(reply)
    }

    fn set_context(&mut self, context: Context) {
        self.applier.set_context(context);
    }

    fn timer(&self) -> Option<Timer> {
        self.progress.count_call(|| self.applier.timer())
    }
}

/// The state of the task.
pub(super) struct Worker {
    applier: Applier,
    /// Sends results to the replica on the node's thread.
    mailbox: Mailbox,
    /// The callers of this process's commands.
    callers: Callers,
    /// Publishes the changes to their readers, and knows the index of the state's last command.
    history: watch::Sender<History>,
    /// Shows the node's heartbeat whether a call into the state hangs.
    progress: Arc<Progress>,
    /// Makes and loads snapshots.
    thread: SnapshotJobs,
    /// True from a command's panic until a snapshot has replaced the state, which the panic may
    /// have left half changed.
    has_panicked: bool,
}

/// Stops the replica, which can't go on without its state.
impl Drop for Worker {
    fn drop(&mut self) {
        let why = "the task with its state has ended: its runtime is gone, or the state has panicked outside `apply`";
        self.mailbox.send(Message::Stop(Ended::Failed(why.into())));
    }
}

impl Worker {
    /// Starts the task on the caller's runtime. Returns the queue of its work.
    pub(super) fn spawn(
        node: &ReplicatedNode,
        applier: Applier,
        mailbox: Mailbox,
        callers: Callers,
        history: watch::Sender<History>,
    ) -> mpsc::UnboundedSender<Work> {
        let (sender, work) = mpsc::unbounded_channel();
        let worker = Self {
            applier,
            mailbox,
            callers,
            history,
            progress: node.heartbeat.watch_state(),
            thread: SnapshotJobs::new(node.replicas.threads.clone()),
            has_panicked: false,
        };
        observer::tell(observer::Event::ReplicaOpened);
        host::spawn(worker.run(work));
        sender
    }

    /// Runs until the replica has ended.
    async fn run(mut self, mut queue: mpsc::UnboundedReceiver<Work>) {
        while let Some(work) = queue.recv().await {
            match work {
                Work::Apply(batch) => self.apply(*batch),
                Work::Queries(queries, is_linearizable) => self.query(queries, is_linearizable),
                Work::Snapshot(snapshot) => {
                    self.begin_job(|state, stored| snapshot.begin(state, stored));
                }
                Work::Digest(comparison) => {
                    self.begin_job(|state, stored| comparison.begin(state, stored));
                }
                Work::Diverged => self.history.send_modify(History::discard),
                Work::Load(load) => {
                    if let Err(why) = self.load(load).await {
                        return self.mailbox.send(Message::Stop(why));
                    }
                }
            }
            // With a backlog, the queue never makes this task wait, and the callers' tasks on its
            // thread would starve.
            if !queue.is_empty() {
                tokio::task::yield_now().await;
            }
        }
    }

    /// Does the part of a job that needs the state, and leaves the rest to the snapshot thread.
    fn begin_job(&mut self, begin: impl FnOnce(&mut dyn DynMachine, u64) -> FileJob) {
        let Applier { state, stored, .. } = &mut self.applier;
        let state = state.as_deref_mut().expect("a load returns the state");
        let job = self.progress.count_call(|| begin(state, *stored));
        self.thread.run(&self.mailbox, job);
    }

    fn apply(&mut self, batch: Apply) {
        let mut state = ObservedState {
            applier: &mut self.applier,
            progress: &self.progress,
            changes: Vec::new(),
        };
        let began = Instant::now();
        let mut applied = batch.run(&mut state);
        applied.duration = began.elapsed();
        self.mailbox
            .meters
            .applies
            .record(applied.duration, state.changes.len());
        self.history.send_if_modified(|history| {
            history.extend(state.changes, applied.commands(), applied.epoch())
        });
        let (answers, failure) = (applied.take_answers(), self.applier.failure.take());
        let has_own_store = self
            .applier
            .state
            .as_ref()
            .is_some_and(|machine| machine.has_own_store());
        // A `Storage` needs no repair after a panic, because it applies a command and its index
        // atomically.
        self.has_panicked |=
            failure.is_some() && applied.failure() == Some(Failure::Panicked) && !has_own_store;
        // The replica is told before the callers, so that it knows of the batch when a caller makes
        // its next call.
        self.mailbox.send(if self.applier.is_unreadable {
            Message::UnknownCommand(Box::new(applied))
        } else {
            Message::Applied(Box::new(applied), failure)
        });
        observer::tell(observer::Event::CommandsAnswered(answers.len()));
        self.callers.answer(answers);
    }

    fn query(&mut self, queries: Vec<Query>, is_linearizable: bool) {
        let state = self
            .applier
            .state
            .as_deref()
            .expect("a load returns the state");
        let index = self.history.borrow().last();
        for query in queries {
            match (self.has_panicked, is_linearizable) {
                (false, _) => self.progress.count_call(|| query(Ok((index, state)))),
                // The replica allowed this query before it knew of the panic. The query is sent
                // back, and allowed again once the state is repaired.
                (true, true) => self.mailbox.send(Message::Read(query)),
                (true, false) => self.mailbox.send(Message::Peek(query)),
            }
        }
    }

    /// Loads a snapshot into the state, on the snapshot thread.
    async fn load(&mut self, load: SnapshotLoad) -> Result<(), Ended> {
        let (id, commands, mut state) = (
            load.id,
            load.commands,
            self.applier.state.take().expect("one load at a time"),
        );
        let job = move || (load.run(&mut *state), state);
        let (loaded, state) = self.thread.result(job).await?;
        let stored = loaded?;
        (self.applier.state, self.applier.stored) = (Some(state), stored.unwrap_or(0));
        self.has_panicked = false;
        self.history
            .send_modify(|history| history.on_loaded(commands));
        self.mailbox
            .done(JobResult::Loaded(id, stored.is_some(), None));
        Ok(())
    }
}
