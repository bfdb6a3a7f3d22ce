//! The threads that wait for the kernel on behalf of floating addresses.
//!
//! They aren't tokio's blocking threads, which come and go and also wait for disks, so that a program can give them the priority of
//! its ring.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::OnceLock;
use std::sync::mpsc::{Sender, channel};
use std::thread;

use tokio::sync::oneshot;

type Job = Box<dyn FnOnce() + Send>;

/// Renews leases by packets to the packet filter. It makes no call that waits for another program.
pub(crate) static LEASES: Worker = Worker::new("leases");

/// Changes the packet filter for leases that are held, which waits for any other program that does so. It never makes a request of
/// rtnetlink, whose lock any ordinary process may hold.
pub(crate) static FILTER: Worker = Worker::new("filter");

/// Reads interfaces, and adds and removes addresses.
pub(crate) static ADDRESSES: Worker = Worker::new("addresses");

/// Starts the threads that hold floating addresses, and returns the kernel's ids of them, as `chrt` and `renice` take them.
///
/// A lease ends if they don't run in time, so a program that raises the priority of a node's thread should raise theirs too. They
/// start no programs except the guard of addresses.
#[must_use]
pub fn lease_threads() -> Vec<u32> {
    let threads = [&LEASES, &FILTER, &ADDRESSES]
        .into_iter()
        .filter_map(Worker::thread);
    threads.map(|(_, id)| *id).collect()
}

/// A thread that makes calls one after the other. Each caller waits until its call is over, which bounds the queue.
pub(crate) struct Worker {
    name: &'static str,
    thread: OnceLock<Option<(Sender<Job>, u32)>>,
}

impl Worker {
    const fn new(name: &'static str) -> Self {
        Self {
            name,
            thread: OnceLock::new(),
        }
    }

    fn thread(&self) -> Option<&(Sender<Job>, u32)> {
        let start = || {
            let ((jobs, queue), (started, id)) = (channel::<Job>(), channel());
            let serve = move || {
                let _ = started.send(nix::unistd::gettid().as_raw().unsigned_abs());
                for job in queue {
                    // The caller gets an error, and other addresses go on.
                    let _ = catch_unwind(AssertUnwindSafe(job));
                }
            };
            let thread = thread::Builder::new().name(self.name.into());
            thread.spawn(serve).ok()?;
            Some((jobs, id.recv().ok()?))
        };
        self.thread.get_or_init(start).as_ref()
    }

    /// Queues a call without waiting for it. The caller must not queue another before this call has begun.
    pub(crate) fn post(&self, call: impl FnOnce() + Send + 'static) {
        if let Some((jobs, _)) = self.thread() {
            let _ = jobs.send(Box::new(call));
        }
    }

    /// Makes a call on this thread. The call is made even if the future is dropped meanwhile.
    pub(crate) async fn run<T: Send + 'static, E: From<io::Error> + Send + 'static>(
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
