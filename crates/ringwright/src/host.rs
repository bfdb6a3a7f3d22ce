//! Lets a simulation stand in for the machine: its network, disk, clock, randomness and processor.
//!
//! Everything else in this crate is the same code in production and in a simulation. A simulation gives each machine a runtime of its
//! own, as turmoil does, and calls [`install`] on it. `ringwright-turmoil` does that; programs rarely need this module.

use std::any::Any;
use std::cell::RefCell;
use std::fmt::Debug;
use std::future::poll_fn;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use tokio::runtime::{Handle, Id};
use tokio::task::JoinHandle;
use tracing::Instrument;

use crate::BoxFuture;

/// Number of bytes that are read of the datagram that a report quotes.
pub const QUOTED_LEN: usize = 16;

/// A simulated machine.
pub trait Host: Debug + Send + Sync {
    /// Opens a UDP socket, or with port 0 one for pings. Unless it `may_fragment`, datagrams that exceed the MTU are reported.
    fn bind(&self, address: SocketAddr, may_fragment: bool) -> io::Result<Box<dyn Endpoint>>;

    /// Returns the address of a host's name, if it has one now.
    fn resolve(&self, name: &str) -> Option<IpAddr>;

    /// Returns its disk.
    fn disk(&self) -> Arc<dyn Disk>;

    /// Returns the next random number.
    fn random(&self) -> u64;

    /// Returns the time of day, which never goes back.
    fn since_1970(&self) -> Duration;

    /// Returns the parts per million that its clock gains on tokio's.
    fn clock_error(&self) -> i32;

    /// Returns `Pending` while the process is paused, and wakes the task when it resumes.
    fn poll_running(&self, cx: &mut Context<'_>) -> Poll<()>;

    /// Learns that a task has panicked, which tokio would only print.
    fn on_panic(&self);
}

/// A simulated socket, which is closed when dropped.
pub trait Endpoint: Debug + Send + Sync {
    /// Sends a datagram, or a ping.
    fn send(&self, to: SocketAddr, datagram: &[u8]);

    /// Returns the next datagram, or answer to a ping, with its sender.
    fn receive(&self) -> Option<(SocketAddr, Vec<u8>)>;

    /// Returns the next report about a datagram that it sent.
    fn report(&self) -> Option<Report>;

    /// Returns `Pending` until there is a datagram or a report.
    fn poll_ready(&self, cx: &mut Context<'_>) -> Poll<()>;
}

/// An error report about a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Report {
    /// This port is closed. The datagram began with these bytes; zeros stand for those that the report lacks.
    Refused(SocketAddr, [u8; QUOTED_LEN]),
    /// This host did not send it, because it exceeds the MTU in bytes of the interface to this address.
    TooLong(IpAddr, u32),
    /// Anything else that the network says. Anybody can forge it, and silence tells the same.
    Other,
}

/// A simulated disk. Calls take effect at once for this process, and take their time in [`Disk::finish`].
pub trait Disk: Debug + Send + Sync {
    /// Returns a file's content; `None` if it doesn't exist.
    fn read(&self, path: &Path) -> Option<Vec<u8>>;

    /// Fills the buffer from a file at an offset in bytes.
    fn read_at(&self, path: &Path, offset: u64, buffer: &mut [u8]) -> io::Result<()>;

    /// Returns a file's length in bytes; `None` if it doesn't exist.
    fn len(&self, path: &Path) -> Option<u64>;

    /// Returns a number that changes whenever an operator puts copies in the files' place.
    fn origin(&self) -> u64;

    /// Locks a file until the result is dropped; `None` if it is locked already.
    fn lock(&self, path: &Path) -> Option<Arc<()>>;

    /// Writes to a file at an offset in bytes, and creates the file if necessary.
    fn write(&self, path: &Path, offset: u64, bytes: &[u8]) -> io::Result<()>;

    /// Sets a file's length in bytes, and creates the file if necessary.
    fn set_len(&self, path: &Path, len: u64) -> io::Result<()>;

    /// Renames a file, in place of any other with that name.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Begins to make all changes so far durable.
    fn sync(&self) -> io::Result<()>;

    /// Waits until the syncs so far have ended.
    fn finish(self: Arc<Self>) -> Pin<Box<dyn Future<Output = ()> + Send>>;
}

thread_local! {
    /// The simulated machine of each runtime on this thread; empty in production.
    static HOSTS: RefCell<Vec<(Id, Arc<dyn Host>)>> = const { RefCell::new(Vec::new()) };
}

/// Keeps a simulated machine in place while it exists; see [`install`].
#[derive(Debug)]
#[must_use]
pub struct Installed(Id);

/// Runs all nodes of tokio's current runtime on a simulated machine. The runtime must have only this thread.
///
/// # Panics
/// Panics outside a tokio runtime.
pub fn install(host: Arc<dyn Host>) -> Installed {
    let runtime = Handle::current().id();
    HOSTS.with_borrow_mut(|hosts| hosts.push((runtime, host)));
    Installed(runtime)
}

impl Drop for Installed {
    fn drop(&mut self) {
        HOSTS.with_borrow_mut(|hosts| hosts.retain(|(runtime, _)| *runtime != self.0));
    }
}

/// Returns the simulated machine of the current runtime; `None` on a real one.
pub(crate) fn simulated() -> Option<Arc<dyn Host>> {
    HOSTS.with_borrow(|hosts| {
        let runtime = hosts.first().and_then(|_| Handle::try_current().ok())?.id();
        let found = hosts.iter().find(|(id, _)| *id == runtime);
        found.map(|(_, host)| Arc::clone(host))
    })
}

/// Returns a number that differs between calls, processes and machines. It is no secret.
pub(crate) fn unique() -> u64 {
    simulated().map_or_else(|| RandomState::new().hash_one(0), |host| host.random())
}

pub(crate) fn since_1970() -> Duration {
    let real = || SystemTime::now().duration_since(UNIX_EPOCH);
    simulated().map_or_else(|| real().unwrap_or_default(), |host| host.since_1970())
}

/// Runs a task as part of this process: a simulated machine may pause it, and learns of its panic.
pub async fn in_process<T>(task: impl Future<Output = T>) -> T {
    /// Only unwinding drops this while the thread panics.
    struct Witness(Option<Arc<dyn Host>>);

    impl Drop for Witness {
        fn drop(&mut self) {
            if let Some(host) = self.0.as_ref().filter(|_| std::thread::panicking()) {
                host.on_panic();
            }
        }
    }

    let (witness, mut task) = (Witness(simulated()), pin!(task));
    poll_fn(|cx| {
        if let Some(host) = &witness.0 {
            ready!(host.poll_running(cx));
        }
        task.as_mut().poll(cx)
    })
    .await
}

/// Spawns a task on tokio's current runtime, like [`tokio::spawn`], within the current `tracing` span.
///
/// On a real machine there is no other difference. On a host of `ringwright-turmoil`, the task also stops while its process is paused,
/// and its panic fails the test. A task from `tokio::spawn` would keep running, and tokio would only print its panic.
///
/// ```
/// # tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(async {
/// let task = ringwright::spawn(async { 6 * 7 });
/// assert_eq!(task.await.unwrap(), 42);
/// # });
/// ```
///
/// # Panics
/// Panics outside a tokio runtime.
pub fn spawn<T: Send + 'static>(task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    // With a box, tokio's machinery for tasks is compiled once for each type of result, not once for each task.
    let task: BoxFuture<'static, T> = Box::pin(task);
    tokio::spawn(in_process(task).in_current_span())
}

/// Runs calls that wait for the disk, without blocking the runtime's other tasks.
pub(crate) async fn on_disk<T: Send + 'static>(
    calls: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    let Some(host) = simulated() else {
        // With boxes, tokio's machinery for tasks is compiled once, and not for each caller.
        let calls: Box<dyn FnOnce() -> Box<dyn Any + Send> + Send> = Box::new(|| Box::new(calls()));
        let result = tokio::task::spawn_blocking(calls).await?;
        return Ok(*result
            .downcast()
            .expect("the result has the type of the calls"));
    };
    let result = calls();
    host.disk().finish().await;
    Ok(result)
}
