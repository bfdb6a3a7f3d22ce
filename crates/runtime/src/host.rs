//! The interface through which a simulation replaces the machine: its network, disk, clock,
//! randomness and processor.
//!
//! All other code in this crate and in `ringwright` is the same in production and in a simulation.
//! A simulation gives each machine a tokio runtime of its own, as turmoil does, and calls
//! [`install`] on that runtime. `ringwright-turmoil` does this.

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

/// How many bytes are kept of the original datagram that an ICMP error quotes.
pub const QUOTED_LEN: usize = 16;

/// A simulated machine.
pub trait SimulatedMachine: Any + Debug + Send + Sync {
    /// Opens a UDP socket, or a socket for pings if the port is 0. Unless `may_fragment` is true, a
    /// datagram that exceeds the MTU causes a [`Report::TooLong`].
    ///
    /// # Errors
    ///
    /// Fails like a real `bind`, for example if the port is in use.
    fn bind(&self, address: SocketAddr, may_fragment: bool) -> io::Result<Box<dyn Endpoint>>;

    /// Returns the address of a host's name, if it has one now.
    fn resolve(&self, name: &str) -> Option<IpAddr>;

    /// Lets the machine answer for a floating address for so long from now. A time of zero removes
    /// the address, or only says that the address exists.
    fn hold_address(&self, address: IpAddr, time: Duration);

    /// Returns the machine's disk.
    fn disk(&self) -> Arc<dyn Disk>;

    /// Returns the next random number.
    fn random(&self) -> u64;

    /// Returns the time of day, which may jump.
    fn since_1970(&self) -> Duration;

    /// Returns how much faster than tokio's clock the machine's clock runs, in parts per million.
    fn clock_error(&self) -> i32;

    /// Returns how long the machine's clock has stood still in all, as a hypervisor can make it.
    fn time_stopped(&self) -> Duration;

    /// Returns `Pending` while the process is paused, and wakes the task when it resumes.
    fn poll_running(&self, cx: &mut Context<'_>) -> Poll<()>;

    /// Counts a task from [`spawn`] until the result is dropped. A pause is much cheaper if the
    /// process has no other tasks.
    fn count_task(&self) -> Arc<()>;

    /// Called for each task from [`spawn`].
    fn on_spawn(&self, task: tokio::task::AbortHandle);

    /// Returns true if the tasks from [`spawn`] must not run their destructors.
    fn leaks_tasks(&self) -> bool;

    /// Called when a task has panicked. tokio would only print the panic, but a simulation has to
    /// fail.
    fn on_panic(&self);

    /// Returns the place for the node of an event loop that starts now, if the simulation wants to
    /// inspect that node.
    fn node_slot(&self) -> Option<NodeSlot>;
}

/// The place in which an event loop leaves its node while it waits. A simulation can look at the
/// node there without running the loop, which may even be paused. The node is boxed because it is
/// large, and changes hands in every tick of a simulation.
pub type NodeSlot = Arc<std::sync::Mutex<Option<Box<ringwright_node::Node>>>>;

/// A simulated socket, which is closed when dropped.
pub trait Endpoint: Debug + Send + Sync {
    /// Sends a datagram, or a ping if this is a socket for pings.
    fn send(&self, to: SocketAddr, datagram: &[u8]);

    /// Returns the next datagram, or answer to a ping, with its sender.
    fn receive(&self) -> Option<(SocketAddr, Vec<u8>)>;

    /// Returns the next error report about a datagram that this socket has sent.
    fn report(&self) -> Option<Report>;

    /// Returns `Pending` until there is a datagram or a report.
    fn poll_ready(&self, cx: &mut Context<'_>) -> Poll<()>;
}

/// An error report about a sent datagram, like those in a socket's error queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Report {
    /// The port at this address is closed. The array has the first bytes of the datagram, padded
    /// with zeros if the report quotes fewer.
    Refused(SocketAddr, [u8; QUOTED_LEN]),
    /// This host did not send the datagram, because it exceeds the MTU of the interface towards
    /// this address. The number is that MTU in bytes.
    TooLong(IpAddr, u32),
    /// Any other error from the network. It is ignored, because anybody can forge it and a real
    /// fault also shows as silence.
    Other,
}

/// A file's length, identity and last change, as the file system reports them.
#[derive(Clone, Copy, Debug)]
pub struct FileMetadata {
    /// The length in bytes.
    pub len: u64,
    /// A number that identifies this file, and that a copy of the file doesn't share.
    pub identity: u64,
    /// When the file was last written, as the time since 1970.
    pub modified: Option<Duration>,
}

/// A simulated disk. Calls take effect at once for this process. The time that they would take is
/// spent in [`Disk::finish`].
pub trait Disk: Debug + Send + Sync {
    /// Returns a file's content; `None` if it doesn't exist.
    fn read(&self, path: &Path) -> Option<Vec<u8>>;

    /// Fills the buffer from a file, starting at an offset in bytes.
    ///
    /// # Errors
    ///
    /// Fails if the file is missing or too short.
    fn read_at(&self, path: &Path, offset: u64, buffer: &mut [u8]) -> io::Result<()>;

    /// Returns a file's length, identity and modification time; `None` if it doesn't exist.
    fn metadata(&self, path: &Path) -> Option<FileMetadata>;

    /// Locks a file until the result is dropped; `None` if it is locked already.
    fn lock(&self, path: &Path) -> Option<Arc<()>>;

    /// Writes to a file at an offset in bytes, and creates the file if necessary.
    ///
    /// # Errors
    ///
    /// Fails if the simulated disk is full.
    fn write(&self, path: &Path, offset: u64, bytes: &[u8]) -> io::Result<()>;

    /// Sets a file's length in bytes, and creates the file if necessary.
    ///
    /// # Errors
    ///
    /// Fails if the simulated disk is full.
    fn set_len(&self, path: &Path, len: u64) -> io::Result<()>;

    /// Renames a file, replacing any file that has the new name.
    ///
    /// # Errors
    ///
    /// Fails if the file doesn't exist.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Gives a file a second name.
    ///
    /// # Errors
    ///
    /// Fails if the file doesn't exist.
    fn link(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Removes a file's name.
    ///
    /// # Errors
    ///
    /// Fails if the file doesn't exist.
    fn remove(&self, path: &Path) -> io::Result<()>;

    /// Sets a file's modification time.
    ///
    /// # Errors
    ///
    /// Fails if the file doesn't exist.
    fn set_modified(&self, path: &Path, since_1970: Duration) -> io::Result<()>;

    /// Begins to make one file's content durable, but not its name.
    ///
    /// # Errors
    ///
    /// Fails while the simulated disk is failing.
    fn sync(&self, path: &Path) -> io::Result<()>;

    /// Begins to make the names of all files durable.
    ///
    /// # Errors
    ///
    /// Fails while the simulated disk is failing.
    fn sync_directories(&self) -> io::Result<()>;

    /// Waits until the syncs so far have ended.
    fn finish(self: Arc<Self>) -> Pin<Box<dyn Future<Output = ()> + Send>>;
}

thread_local! {
    /// The simulated machine of each runtime on this thread; empty in production.
    static HOSTS: RefCell<Vec<(Id, Arc<dyn SimulatedMachine>)>> = const { RefCell::new(Vec::new()) };
}

/// Keeps a simulated machine installed until this value is dropped; see [`install`].
#[derive(Debug)]
#[must_use]
pub struct Installed(Id);

/// Runs all nodes of tokio's current runtime on a simulated machine. The runtime must have only
/// this thread.
///
/// # Panics
/// Panics outside a tokio runtime.
pub fn install(host: Arc<dyn SimulatedMachine>) -> Installed {
    let runtime = Handle::current().id();
    HOSTS.with_borrow_mut(|hosts| hosts.push((runtime, host)));
    Installed(runtime)
}

impl Drop for Installed {
    fn drop(&mut self) {
        HOSTS.with_borrow_mut(|hosts| hosts.retain(|(runtime, _)| *runtime != self.0));
    }
}

/// Returns the simulated machine of the current runtime, or `None` on a real machine.
pub fn simulated() -> Option<Arc<dyn SimulatedMachine>> {
    HOSTS.with_borrow(|hosts| {
        let runtime = hosts.first().and_then(|_| Handle::try_current().ok())?.id();
        let found = hosts.iter().find(|(id, _)| *id == runtime);
        found.map(|(_, host)| Arc::clone(host))
    })
}

/// Returns a number that differs between calls, processes and machines. It isn't suitable as a
/// secret.
pub fn unique() -> u64 {
    simulated().map_or_else(|| RandomState::new().hash_one(0), |host| host.random())
}

/// Returns the time of day, as the time since 1970.
pub fn since_1970() -> Duration {
    let real = || SystemTime::now().duration_since(UNIX_EPOCH);
    simulated().map_or_else(|| real().unwrap_or_default(), |host| host.since_1970())
}

/// Runs a future as part of this process: a simulated machine may pause it, and is told if it
/// panics.
pub async fn in_process<T>(task: impl Future<Output = T>) -> T {
    /// Reports a panic to the simulated machine when unwinding drops it.
    struct PanicReporter(Option<Arc<dyn SimulatedMachine>>);

    impl Drop for PanicReporter {
        fn drop(&mut self) {
            if let Some(host) = self.0.as_ref().filter(|_| std::thread::panicking()) {
                host.on_panic();
            }
        }
    }

    let (witness, mut task) = (PanicReporter(simulated()), pin!(task));
    poll_fn(|cx| {
        if let Some(host) = &witness.0 {
            ready!(host.poll_running(cx));
        }
        task.as_mut().poll(cx)
    })
    .await
}

/// Spawns a task of this process on tokio's current runtime, within the current `tracing` span; see
/// [`in_process`].
pub fn spawn<T: Send + 'static>(task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    // With a box, tokio's machinery for tasks is compiled once for each type of result, not once
    // for each task.
    let task: BoxFuture<'static, T> = Box::pin(task);
    let host = simulated().map(|host| (host.count_task(), host));
    let handle = tokio::spawn(
        Task {
            future: task,
            host: host.clone(),
        }
        .run()
        .in_current_span(),
    );
    if let Some((_, host)) = host {
        host.on_spawn(handle.abort_handle());
    }
    handle
}

/// A task from [`spawn`].
struct Task<T: 'static> {
    future: BoxFuture<'static, T>,
    /// In a simulation, the result of [`SimulatedMachine::count_task`], and the machine.
    host: Option<(Arc<()>, Arc<dyn SimulatedMachine>)>,
}

impl<T> Task<T> {
    async fn run(mut self) -> T {
        in_process(&mut self.future).await
    }
}

impl<T> Drop for Task<T> {
    fn drop(&mut self) {
        if self
            .host
            .as_ref()
            .is_some_and(|(_, host)| host.leaks_tasks())
        {
            std::mem::forget(std::mem::replace(
                &mut self.future,
                Box::pin(std::future::pending()),
            ));
        }
    }
}

/// Runs blocking file operations without blocking the runtime's other tasks.
pub async fn on_disk<T: Send + 'static>(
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
