//! The threads that wait for the kernel on behalf of floating addresses.
//!
//! They aren't tokio's blocking threads, which come and go and also wait for disks, so that a
//! program can give them the priority of its ring.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::OnceLock;
use std::sync::mpsc::{Sender, channel};
use std::thread;

use tokio::sync::oneshot;

/// A call that is queued for a worker thread.
type Job = Box<dyn FnOnce() + Send>;

/// Renews leases by packets to the packet filter. It makes no call that waits for another program.
pub(crate) static LEASES: Worker = Worker::new("leases");

/// Renews held leases by packet filter transactions, which wait for any other program that is
/// changing the filter. This thread never uses rtnetlink, because any unprivileged process can hold
/// rtnetlink's lock.
pub static FILTER: Worker = Worker::new("filter");

/// Reads interfaces, and adds and removes addresses.
pub(crate) static ADDRESSES: Worker = Worker::new("addresses");

/// Starts the threads that hold floating addresses, and returns their kernel thread ids, as `chrt`
/// and `renice` take them.
///
/// A lease ends if these threads don't run in time, so a program that raises the priority of a
/// node's thread should raise theirs too. They start no programs except the guard process (see
/// [`enable_guard`](crate::linux::address::enable_guard)).
#[must_use]
pub fn lease_threads() -> Vec<u32> {
    let threads = [&LEASES, &FILTER, &ADDRESSES]
        .into_iter()
        .filter_map(Worker::thread);
    threads.map(|(_, id)| *id).collect()
}

/// A thread that makes calls one after the other. Each caller waits until its call is over, which
/// bounds the queue.
pub struct Worker {
    name: &'static str,
    /// The thread's queue and its kernel thread id, once it has been started; `None` if it could
    /// not be started.
    thread: OnceLock<Option<(Sender<Job>, u32)>>,
}

impl Worker {
    const fn new(name: &'static str) -> Self {
        Self {
            name,
            thread: OnceLock::new(),
        }
    }

    /// Starts the thread on first use, and returns its queue and its id.
    fn thread(&self) -> Option<&(Sender<Job>, u32)> {
        let start = || {
            let ((jobs, queue), (started, id)) = (channel::<Job>(), channel());
            let serve = move || {
                let _ = started.send(nix::unistd::gettid().as_raw().unsigned_abs());
                for job in queue {
                    // After a panic the caller gets an error, and the thread lives on to serve the
                    // other addresses.
                    let _ = catch_unwind(AssertUnwindSafe(job));
                }
            };
            let thread = thread::Builder::new().name(self.name.into());
            thread.spawn(serve).ok()?;
            Some((jobs, id.recv().ok()?))
        };
        self.thread.get_or_init(start).as_ref()
    }

    /// Queues a call without waiting for it. The caller must not queue another before this call has
    /// begun.
    pub fn post(&self, call: impl FnOnce() + Send + 'static) {
        if let Some((jobs, _)) = self.thread() {
            let _ = jobs.send(Box::new(call));
        }
    }

    /// Makes a call on this thread. The call is made even if the future is dropped meanwhile.
    pub async fn run<T: Send + 'static, E: From<io::Error> + Send + 'static>(
        &self,
        call: impl FnOnce() -> Result<T, E> + Send + 'static,
    ) -> Result<T, E> {
        let failed = || io::Error::other(format!("the thread `{}` has failed", self.name));
        let (done, result) = oneshot::channel();
        let (jobs, _) = self.thread().ok_or_else(failed)?;
        let job = Box::new(move || drop(done.send(call())));
        jobs.send(job).map_err(|_| failed())?;
        result.await.map_err(|_| failed())?
    }
}
