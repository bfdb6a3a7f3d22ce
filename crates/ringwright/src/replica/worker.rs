//! The task that owns a program's state. It runs on the program's runtime, so whatever time the state takes, the node's thread goes on.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use ringwright_replica::{Apply, Failure, State};
use tokio::sync::mpsc;

use super::callers::Callers;
use super::jobs::{Load, Snapshot, SnapshotThread};
use super::message::{Done, Mailbox, Message, Query};
use super::state::Applier;
use crate::error::Stopped;
use crate::{Node, host};

/// Work for the state, which it does in order. The node sends one batch, snapshot and load at a time, and each query has a caller.
pub(super) enum Work {
    Apply(Box<Apply>),
    /// Queries, and true if they are linearizable.
    Queries(Vec<Query>, bool),
    Snapshot(Box<Snapshot>),
    Load(Load),
}

/// Counts the calls into the program's state: once when a call begins, and once when it returns. So a number that is odd, and stays the
/// same, shows a call that hangs.
#[derive(Debug, Default)]
pub(crate) struct Progress(AtomicU64);

impl Progress {
    fn during<T>(&self, call: impl FnOnce() -> T) -> T {
        // Only the worker writes the number.
        let count = self.0.load(Ordering::Relaxed);
        self.0.store(count + 1, Ordering::Relaxed);
        let result = call();
        self.0.store(count + 2, Ordering::Relaxed);
        result
    }

    /// Returns the number of the call that is under way; `None` between calls.
    pub(crate) fn call(&self) -> Option<u64> {
        Some(self.0.load(Ordering::Relaxed)).filter(|count| count % 2 == 1)
    }
}

/// Counts the commands that the state takes.
struct Counted<'a>(&'a mut Applier, &'a Progress);

impl State for Counted<'_> {
    fn apply(&mut self, index: u64, command: &[u8]) -> Result<Option<Vec<u8>>, Failure> {
        self.1.during(|| self.0.apply(index, command))
    }

    fn digest(&mut self) -> Option<u64> {
        self.0.digest()
    }
}

pub(super) struct Worker {
    /// The program's state.
    applier: Applier,
    /// Leads to the replica on the node's thread.
    mailbox: Mailbox,
    /// The callers of this process's commands.
    callers: Callers,
    /// Shows the node's heartbeat whether a call into the state hangs.
    progress: Arc<Progress>,
    /// Makes and loads snapshots.
    thread: SnapshotThread,
    /// True from a command's panic, which may have left the state half changed, until a snapshot has replaced the state.
    has_panicked: bool,
}

/// The replica can't go on without its state.
impl Drop for Worker {
    fn drop(&mut self) {
        let why = "the task with its state has ended: its runtime is gone, or the state has panicked outside `apply`";
        self.mailbox
            .send(Message::Stop(Stopped::Failed(why.into())));
    }
}

impl Worker {
    /// Starts the task on the caller's runtime. Returns the queue of its work.
    pub(super) fn spawn(
        node: &Node,
        applier: Applier,
        mailbox: Mailbox,
        callers: Callers,
    ) -> mpsc::UnboundedSender<Work> {
        let (sender, work) = mpsc::unbounded_channel();
        let worker = Self {
            applier,
            mailbox,
            callers,
            progress: node.heartbeat.watch_state(),
            thread: SnapshotThread::default(),
            has_panicked: false,
        };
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
                    let Applier { state, stored, .. } = &mut self.applier;
                    let state = state.as_deref_mut().expect("a load returns the state");
                    let job = self.progress.during(|| snapshot.begin(state, *stored));
                    self.thread.run(&self.mailbox, job);
                }
                Work::Load(load) => {
                    if let Err(why) = self.load(load).await {
                        return self.mailbox.send(Message::Stop(why));
                    }
                }
            }
        }
    }

    fn apply(&mut self, batch: Apply) {
        let mut applied = batch.run(&mut Counted(&mut self.applier, &self.progress));
        let (answers, failure) = (applied.take_answers(), self.applier.failure.take());
        let has_own_store = self
            .applier
            .state
            .as_ref()
            .is_some_and(|it| it.has_own_store());
        // A store keeps both a command and its index, or neither.
        self.has_panicked |=
            failure.is_some() && applied.failure() == Some(Failure::Panicked) && !has_own_store;
        // The replica learns of the batch before a caller can make its next call.
        self.mailbox.send(if self.applier.is_unreadable {
            Message::UnknownCommand(Box::new(applied))
        } else {
            Message::Applied(Box::new(applied), failure)
        });
        self.callers.answer(answers);
    }

    fn query(&mut self, queries: Vec<Query>, is_linearizable: bool) {
        let state = self
            .applier
            .state
            .as_deref()
            .expect("a load returns the state");
        for query in queries {
            match (self.has_panicked, is_linearizable) {
                (false, _) => self.progress.during(|| query(Ok(state))),
                // The replica has granted this query before it knew of the panic. It grants it again once the state is repaired.
                (true, true) => self.mailbox.send(Message::Read(query)),
                (true, false) => self.mailbox.send(Message::Peek(query)),
            }
        }
    }

    async fn load(&mut self, load: Load) -> Result<(), Stopped> {
        let (id, mut state) = (
            load.id,
            self.applier.state.take().expect("one load at a time"),
        );
        let job = move || (load.run(&mut *state), state);
        let (loaded, state) = self.thread.result(job).await?;
        let stored = loaded?;
        (self.applier.state, self.applier.stored) = (Some(state), stored.unwrap_or(0));
        self.has_panicked = false;
        self.mailbox.done(Done::Loaded(id, stored.is_some(), None));
        Ok(())
    }
}
