//! The threads on which the jobs of all replicas of a node run. Their number doesn't depend on the
//! number of replicas.

use std::collections::VecDeque;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex, PoisonError, Weak, mpsc};

use ringwright_runtime::{host, observer};
use tokio::sync::oneshot;

use super::message::{JobResult, Mailbox, Message};
use crate::error::Ended;

/// The most jobs that wait for the disk at the same time.
const DISK_THREADS: usize = 16;
/// The most threads that make, load or hash states.
const SNAPSHOT_THREADS: usize = 4;

/// A closure for another thread.
type Call = Box<dyn FnOnce() + Send>;
/// A job for another thread, which may return a result for the replica.
pub(super) type FileJob = Box<dyn FnOnce() -> Option<JobResult> + Send>;

fn panicked() -> Ended {
    Ended::Failed("the work on a file or a snapshot has panicked".into())
}

/// Runs a job, and returns the message that reports its end.
fn finish(job: FileJob) -> Option<Message> {
    match observer::catch_panic(AssertUnwindSafe(job)) {
        Ok(done) => done.map(|done| Message::Done(Box::new(done))),
        Err(_) => Some(Message::Stop(panicked())),
    }
}

/// Returns a closure that runs a job, and sends its result to a replica.
fn job_with_report(mailbox: Mailbox, job: FileJob) -> Call {
    Box::new(move || {
        if let Some(message) = finish(job) {
            mailbox.send(message);
        }
    })
}

/// The jobs that wait for the disk.
#[derive(Default)]
struct DiskQueue {
    /// The jobs that have no thread yet.
    waiting: VecDeque<Call>,
    /// The number of threads that are taking jobs.
    threads: usize,
}

/// A set of threads, each of which starts when it is first needed. Clones share the threads.
#[derive(Clone, Default)]
pub(super) struct Threads {
    /// The queue of the disk's threads, which are borrowed from tokio.
    disk: Arc<Mutex<DiskQueue>>,
    /// The queue of each snapshot thread. Each replica with a job on a thread holds a clone of that
    /// thread's `Arc`.
    snapshots: Arc<Mutex<Vec<Arc<mpsc::Sender<Call>>>>>,
}

impl Threads {
    /// Runs a job that waits for the disk, and reports its end to a replica.
    pub(super) fn spawn(&self, mailbox: &Mailbox, job: FileJob) {
        let mailbox = mailbox.clone();
        if host::simulated().is_some() {
            host::spawn(async move {
                if let Ok(Some(message)) = host::on_disk(|| finish(job)).await {
                    mailbox.send(message);
                }
            });
            return;
        }
        let mut queue = self.disk.lock().unwrap_or_else(PoisonError::into_inner);
        queue.waiting.push_back(job_with_report(mailbox, job));
        // All threads are busy. Each takes further jobs until the queue is empty, so this job isn't
        // forgotten.
        if queue.threads == DISK_THREADS {
            return;
        }
        queue.threads += 1;
        drop(queue);
        let disk = self.disk.clone();
        let next = move || {
            let mut queue = disk.lock().unwrap_or_else(PoisonError::into_inner);
            // A thread signs off under the same lock under which it finds the queue empty.
            // Otherwise a job could be queued for a thread that is about to end.
            queue.threads -= usize::from(queue.waiting.is_empty());
            queue.waiting.pop_front()
        };
        tokio::task::spawn_blocking(|| std::iter::from_fn(next).for_each(|call| call()));
    }

    /// Returns the snapshot thread with the least work; `None` in a simulation, or if no thread can
    /// be started.
    fn snapshot_thread(&self) -> Option<Arc<mpsc::Sender<Call>>> {
        let mut threads = self
            .snapshots
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        if threads.len() < SNAPSHOT_THREADS
            && threads.iter().all(|thread| Arc::strong_count(thread) > 1)
            && host::simulated().is_none()
        {
            let (sender, calls) = mpsc::channel::<Call>();
            let started = std::thread::Builder::new()
                .name("snapshots".into())
                .spawn(|| calls.into_iter().for_each(|call| call()));
            threads.extend(started.map(|_| Arc::new(sender)));
        }
        // Among equals this takes the first thread, because the allocator keeps freed memory
        // separately for each thread, and a state may be large.
        threads
            .iter()
            .min_by_key(|thread| Arc::strong_count(thread))
            .cloned()
    }
}

/// The jobs of one replica that make, load or hash its state. They run one after the other.
pub(super) struct SnapshotJobs {
    threads: Threads,
    /// The thread of the jobs that haven't ended, each of which keeps this reference alive.
    current: Weak<ThreadLoad>,
}

/// Counts as one replica's load on a snapshot thread.
struct ThreadLoad(Arc<mpsc::Sender<Call>>);

impl SnapshotJobs {
    pub(super) fn new(threads: Threads) -> Self {
        Self {
            threads,
            current: Weak::new(),
        }
    }

    /// Returns a function that queues a call behind this replica's earlier jobs; `None` if there is
    /// no thread.
    fn queue(&mut self) -> Option<impl FnOnce(Call) + use<>> {
        // While this replica has a job on a thread, its next job goes to the same thread, which
        // keeps them in order.
        let assignment = self
            .current
            .upgrade()
            .or_else(|| Some(Arc::new(ThreadLoad(self.threads.snapshot_thread()?))))?;
        self.current = Arc::downgrade(&assignment);
        // The thread runs as long as it has a sender.
        Some(move |call: Call| {
            let sender = mpsc::Sender::clone(&assignment.0);
            let _ = sender.send(Box::new(move || {
                call();
                drop(assignment);
            }));
        })
    }

    /// Runs a job, and reports its end to a replica.
    pub(super) fn run(&mut self, mailbox: &Mailbox, job: FileJob) {
        match self.queue() {
            Some(queue) => queue(job_with_report(mailbox.clone(), job)),
            None => self.threads.spawn(mailbox, job),
        }
    }

    /// Runs a job, and returns its result.
    pub(super) async fn result<T: Send + 'static>(
        &mut self,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Ended> {
        let job = || observer::catch_panic(AssertUnwindSafe(job)).ok();
        let result = if let Some(queue) = self.queue() {
            let (done, result) = oneshot::channel();
            // The caller may be gone.
            queue(Box::new(|| drop(done.send(job()))));
            result.await.ok()
        } else {
            host::on_disk(job).await.ok()
        };
        result.flatten().ok_or_else(panicked)
    }
}
