//! The operating system of a simulated machine: its sockets, processor, clock and disk.
//!
//! [`System`] implements the interface that the production code calls instead of the real kernel.
//! It has no network of its own: the simulator takes the packets that it sends, and hands it the
//! packets that arrive.

use std::any::Any;
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use ringwright_faults::Rng;
use ringwright_runtime::host::{self, Endpoint, QUOTED_LEN, Report};
use ringwright_runtime::watch;
use tokio::sync::oneshot;
use tokio::task::AbortHandle;

use crate::disk::Disk;
use crate::pause::{Pause, TaskBlocker};
use crate::routes;

/// True if turmoil tells tokio to end a host's runtime when a task panics. tokio can abort the
/// process while it does so, unless the other tasks leave each other alone. So after a panic, our
/// tasks are cancelled in advance, and leaked instead of dropped.
pub(crate) const PANIC_ENDS_RUNTIME: bool = cfg!(tokio_unstable);

/// The longest IP packet that an interface sends.
const MTU: u32 = 1500;
/// How many bytes may wait in a socket before further datagrams are dropped.
const BUFFER: usize = 4 << 20;
/// The time of day at which simulations begin.
pub(crate) const EPOCH: Duration = Duration::from_secs(1_700_000_000);

/// An event that the machine passes to the simulator's network.
#[derive(Debug)]
pub(crate) enum Outgoing {
    /// A socket was bound to this address, or closed.
    #[cfg_attr(
        not(feature = "cluster"),
        expect(dead_code, reason = "only a `Cluster`'s network tracks sockets")
    )]
    Socket {
        address: SocketAddr,
        /// True if it was bound, false if it was closed.
        is_open: bool,
    },
    /// A datagram, or a ping if it comes from port 0.
    Packet {
        /// The sender's socket.
        from: SocketAddr,
        /// The receiver's socket.
        to: SocketAddr,
        bytes: Vec<u8>,
    },
}

/// The result of [`System::deliver`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Delivery {
    /// The datagram waits in the socket.
    Queued,
    /// The socket's buffer is full, so the datagram is lost.
    Full,
    /// No socket is bound to the address.
    Closed,
}

/// A call of [`power_cycle`](crate::power_cycle) that waits for its answer. Dropping the request
/// fails the call.
#[derive(Debug)]
pub(crate) struct PowerRequest(oneshot::Sender<()>);

impl PowerRequest {
    /// Tells the caller that the machine has lost power.
    pub(crate) fn confirm(self) {
        // The caller may be gone.
        let _ = self.0.send(());
    }
}

/// The receive queue of one socket.
#[derive(Debug, Default)]
struct Queue {
    /// The waiting datagrams, each with its sender.
    datagrams: VecDeque<(SocketAddr, Vec<u8>)>,
    /// The total length of the waiting datagrams, in bytes.
    bytes: usize,
    /// The waiting error reports.
    reports: VecDeque<Report>,
    /// The task that waits for a datagram or a report.
    reader: Option<Waker>,
}

impl Queue {
    fn wake(&mut self) {
        if let Some(reader) = self.reader.take() {
            reader.wake();
        }
    }
}

/// The mutable state of a [`System`].
#[derive(Debug)]
struct State {
    /// The bound sockets.
    sockets: BTreeMap<SocketAddr, Queue>,
    /// The events that the network hasn't taken yet.
    outgoing: Vec<Outgoing>,
    /// The task that waits for `outgoing`.
    network: Option<Waker>,
    /// The tasks that wait while the process is paused; `None` while it runs.
    paused: Option<Vec<Waker>>,
    /// Pauses the tasks that don't come from ringwright; `None` while the machine is off.
    blocker: Option<Arc<TaskBlocker>>,
    /// The first panic of a task of the process.
    panic: Option<String>,
    /// The tasks from `ringwright::spawn`; see [`PANIC_ENDS_RUNTIME`].
    tasks: Vec<AbortHandle>,
    /// True while the process is being killed, which leaves the page cache as it is.
    keeps_power: bool,
    /// The requests to switch this machine off that the simulator hasn't taken yet.
    power_requests: Vec<PowerRequest>,
    /// Host names that resolve to another address than the turmoil host of that name.
    aliases: BTreeMap<String, IpAddr>,
    /// How long the machine's clock has stood still.
    time_stopped: Duration,
    /// The machine's source of randomness.
    rng: Rng,
}

impl State {
    fn tell(&mut self, outgoing: Outgoing) {
        self.outgoing.push(outgoing);
        if let Some(network) = self.network.take() {
            network.wake();
        }
    }
}

/// If a machine's time of day is stepped, that happens at intervals of this many seconds.
const CLOCK_STEP_SECONDS: u64 = 7;
/// The largest such step, forwards or backwards, in seconds.
const CLOCK_STEP_SECONDS_MAX: u64 = 86_400;

/// The conditions that a search changes on a machine while it runs.
#[derive(Debug, Default)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "the conditions are independent"
)]
pub(crate) struct Conditions {
    /// How many bytes per second the machine's link carries, if it is narrow.
    pub(crate) rate: Option<u32>,
    /// True while the machine answers no pings.
    pub(crate) filters_pings: bool,
    /// True while a second process of the program runs beside the first.
    pub(crate) is_started_twice: bool,
    /// True if the machine boots without starting its program.
    pub(crate) is_idle: bool,
    /// True if the program runs its next release.
    pub(crate) is_upgraded: bool,
    /// The hosts that get none of this machine's packets.
    pub(crate) unreachable: Vec<IpAddr>,
    /// The progress of an orderly stop.
    pub(crate) process: Shutdown,
}

/// How far a process is in an orderly stop.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Shutdown {
    /// True if the program has asked for the signal.
    pub(crate) handles_signal: bool,
    /// True once the signal has been sent.
    pub(crate) has_signal: bool,
    /// True once the program has returned after the signal.
    pub(crate) has_exited: bool,
}

/// A handle to a machine's operating system, which outlives the machine's processes.
#[derive(Clone, Debug)]
pub(crate) struct System {
    /// The sockets and the process's state.
    state: Arc<Mutex<State>>,
    pub(crate) disk: Arc<Disk>,
    /// The current conditions, which tasks can watch.
    pub(crate) conditions: Arc<watch::Sender<Conditions>>,
    pub(crate) name: Arc<str>,
    /// The only address that sockets may have; `None` for any.
    pub(crate) address: Option<IpAddr>,
    /// How much faster than the simulation's clock this machine's clock runs, in parts per million.
    clock_error: i32,
    /// The seed of the steps of the time of day; `None` if the time of day is right.
    pub(crate) clock_steps: Option<u64>,
    /// Where the event loop leaves its node while it waits; `None` if nothing inspects the node.
    pub(crate) node_slot: Option<host::NodeSlot>,
}

impl System {
    /// Creates a machine whose clock is wrong by up to `clock_error` parts per million.
    ///
    /// # Panics
    /// May panic if `clock_error` exceeds `i32::MAX`.
    pub(crate) fn new(address: Option<IpAddr>, clock_error: u32, seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let most = i64::from(clock_error);
        let drawn = rng.range(0, 2 * most.unsigned_abs()).cast_signed() - most;
        let state = State {
            sockets: BTreeMap::new(),
            outgoing: Vec::new(),
            network: None,
            paused: None,
            blocker: None,
            panic: None,
            tasks: Vec::new(),
            keeps_power: false,
            power_requests: Vec::new(),
            aliases: BTreeMap::new(),
            time_stopped: Duration::ZERO,
            rng,
        };
        Self {
            state: Arc::new(Mutex::new(state)),
            disk: Arc::default(),
            conditions: Arc::default(),
            name: Arc::default(),
            address,
            clock_error: i32::try_from(drawn).expect("the error is small"),
            clock_steps: None,
            node_slot: None,
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Makes the nodes on the current tokio runtime run on this machine, until the result is
    /// dropped.
    pub(crate) fn install(&self) -> host::Installed {
        host::install(Arc::new(self.clone()))
    }

    /// Returns the machine that is installed on the current runtime.
    pub(crate) fn current() -> Option<Self> {
        let machine: Arc<dyn Any + Send + Sync> = host::simulated()?;
        machine.downcast_ref().cloned()
    }

    /// Prepares a new process on the current runtime. The caller has to run the result.
    pub(crate) fn boot(&self) -> Arc<TaskBlocker> {
        self.conditions
            .send_modify(|conditions| conditions.process = Shutdown::default());
        self.state()
            .blocker
            .insert(Arc::new(TaskBlocker::new()))
            .clone()
    }

    /// Returns what the machine has sent since the last call, oldest first.
    pub(crate) fn take_outgoing(&self) -> Vec<Outgoing> {
        std::mem::take(&mut self.state().outgoing)
    }

    /// Returns `Pending` until something is outgoing, or a task has panicked.
    pub(crate) fn poll_outgoing(&self, cx: &Context<'_>) -> Poll<()> {
        let mut state = self.state();
        if state.outgoing.is_empty() && state.panic.is_none() {
            state.network = Some(cx.waker().clone());
            return Poll::Pending;
        }
        Poll::Ready(())
    }

    /// Hands a datagram, or the answer to a ping, to the socket at `to`.
    pub(crate) fn deliver(&self, from: SocketAddr, to: SocketAddr, bytes: &[u8]) -> Delivery {
        let mut state = self.state();
        let Some(queue) = state.sockets.get_mut(&to) else {
            return Delivery::Closed;
        };
        if queue.bytes + bytes.len() > BUFFER {
            return Delivery::Full;
        }
        queue.bytes += bytes.len();
        queue.datagrams.push_back((from, bytes.to_vec()));
        queue.wake();
        Delivery::Queued
    }

    /// Tells the socket at `to` that the host of `by` has refused a datagram that began with these
    /// bytes.
    pub(crate) fn refuse(&self, by: SocketAddr, to: SocketAddr, datagram: &[u8]) {
        let mut quoted = [0; QUOTED_LEN];
        let len = datagram.len().min(QUOTED_LEN);
        quoted[..len].copy_from_slice(&datagram[..len]);
        self.report(to, Report::Refused(by, quoted));
    }

    fn report(&self, to: SocketAddr, report: Report) {
        if let Some(queue) = self.state().sockets.get_mut(&to) {
            queue.reports.push_back(report);
            queue.wake();
        }
    }

    /// Lets this machine's nodes find a name at this address.
    pub(crate) fn set_alias(&self, name: &str, address: IpAddr) {
        self.state().aliases.insert(name.to_owned(), address);
    }

    /// Sets the clock of a paused machine back, as if the clock had stood still for that time.
    #[cfg(feature = "cluster")]
    pub(crate) fn set_clock_back(&self, time: Duration) {
        self.state().time_stopped += time;
    }

    /// Stops all tasks of the process, or lets them run again.
    pub(crate) fn set_pause(&self, pause: Option<Pause>) {
        self.set_paused(pause.is_some());
        if let Some(blocker) = &self.state().blocker {
            blocker.set(pause);
        }
    }

    /// Stops the tasks that run within [`host::in_process`], or lets them run again.
    pub(crate) fn set_paused(&self, is_paused: bool) {
        let mut state = self.state();
        if is_paused {
            state.paused.get_or_insert_default();
        } else {
            state
                .paused
                .take()
                .into_iter()
                .flatten()
                .for_each(Waker::wake);
        }
    }

    /// Returns true if a task of the process has panicked.
    pub(crate) fn has_panicked(&self) -> bool {
        self.state().panic.is_some()
    }

    /// Describes the first panic.
    pub(crate) fn panic_message(&self) -> String {
        format!(
            "a task on {} {}",
            self.name,
            self.state().panic.as_deref().unwrap_or_default()
        )
    }

    /// Notes a panic, which ends the simulation.
    pub(crate) fn note_panic(&self, description: &str) {
        // The code that panics may hold the lock.
        if let Ok(mut state) = self.state.try_lock() {
            state.panic.get_or_insert_with(|| description.to_owned());
            state.tasks.drain(..).for_each(|task| task.abort());
            state.network.take().into_iter().for_each(Waker::wake);
        }
    }

    pub(crate) fn request_power_cycle(&self) -> oneshot::Receiver<()> {
        let (sender, answer) = oneshot::channel();
        self.state().power_requests.push(PowerRequest(sender));
        answer
    }

    /// Returns the requests to switch this machine off since the last call, oldest first; see
    /// [`Self::connect_power_switch`].
    pub(crate) fn take_power_requests(&self) -> Vec<PowerRequest> {
        std::mem::take(&mut self.state().power_requests)
    }

    /// Sets whether the machine keeps its power, and so its page cache, when its process ends.
    pub(crate) fn set_keeps_power(&self, keeps_power: bool) {
        self.state().keeps_power = keeps_power;
    }

    /// Simulates a power failure after the process has ended, unless the process was only killed.
    pub(crate) fn switch_off(&self) {
        let mut state = self.state();
        (state.paused, state.blocker) = (None, None);
        state.outgoing.clear();
        if state.keeps_power {
            self.disk.end_process(&mut state.rng);
        } else {
            self.disk.lose_power(&mut state.rng);
            self.address.into_iter().for_each(routes::release_all);
        }
    }
}

impl host::SimulatedMachine for System {
    fn bind(&self, mut address: SocketAddr, may_fragment: bool) -> io::Result<Box<dyn Endpoint>> {
        if let Some(own) = self.address.filter(|_| address.ip().is_unspecified()) {
            address.set_ip(own);
        }
        if self.address.is_some_and(|own| own != address.ip()) {
            return Err(io::ErrorKind::AddrNotAvailable.into());
        }
        let mut state = self.state();
        if state.sockets.contains_key(&address) {
            return Err(io::ErrorKind::AddrInUse.into());
        }
        state.sockets.insert(address, Queue::default());
        let is_open = true;
        state.tell(Outgoing::Socket { address, is_open });
        let system = self.clone();
        Ok(Box::new(Socket {
            system,
            address,
            may_fragment,
        }))
    }

    fn resolve(&self, name: &str) -> Option<IpAddr> {
        let alias = self.state().aliases.get(name).copied();
        Some(alias.unwrap_or_else(|| turmoil::lookup(name)))
    }

    fn hold_address(&self, address: IpAddr, time: Duration) {
        if let Some(own) = self.address {
            routes::hold(address, own, time);
        }
    }

    fn disk(&self) -> Arc<dyn host::Disk> {
        self.disk.clone()
    }

    fn random(&self) -> u64 {
        self.state().rng.bits()
    }

    fn since_1970(&self) -> Duration {
        let elapsed = turmoil::sim_elapsed().unwrap_or_default();
        let Some(seed) = self.clock_steps else {
            return EPOCH + elapsed;
        };
        let period = elapsed.as_secs() / CLOCK_STEP_SECONDS;
        let error = Rng::new(seed ^ period).range(0, CLOCK_STEP_SECONDS_MAX);
        EPOCH + elapsed + Duration::from_secs(error)
    }

    fn clock_error(&self) -> i32 {
        self.clock_error
    }

    fn time_stopped(&self) -> Duration {
        self.state().time_stopped
    }

    fn poll_running(&self, cx: &mut Context<'_>) -> Poll<()> {
        let Some(waiting) = &mut self.state().paused else {
            return Poll::Ready(());
        };
        if !waiting.iter().any(|known| known.will_wake(cx.waker())) {
            waiting.push(cx.waker().clone());
        }
        Poll::Pending
    }

    fn count_task(&self) -> Arc<()> {
        self.state()
            .blocker
            .as_ref()
            .map(|blocker| blocker.own_tasks.clone())
            .unwrap_or_default()
    }

    fn on_spawn(&self, task: AbortHandle) {
        if PANIC_ENDS_RUNTIME {
            let tasks = &mut self.state().tasks;
            // Finished tasks are only swept out when the list would have to grow, which keeps a
            // spawn cheap.
            if tasks.len() == tasks.capacity() {
                tasks.retain(|task| !task.is_finished());
            }
            tasks.push(task);
        }
    }

    fn leaks_tasks(&self) -> bool {
        PANIC_ENDS_RUNTIME
            && self
                .state
                .try_lock()
                .is_ok_and(|state| state.panic.is_some())
    }

    fn node_slot(&self) -> Option<host::NodeSlot> {
        self.node_slot.clone()
    }

    fn on_panic(&self) {
        self.state.clear_poison();
        self.note_panic("panicked; the test's output has its message");
    }
}

/// A bound socket of a simulated machine.
#[derive(Debug)]
struct Socket {
    system: System,
    address: SocketAddr,
    /// False if datagrams that exceed the MTU are reported instead of sent.
    may_fragment: bool,
}

impl Socket {
    fn on_queue<T>(&self, act: impl FnOnce(&mut Queue) -> T) -> T {
        let mut state = self.system.state();
        act(state.sockets.get_mut(&self.address).expect("it is bound"))
    }
}

impl Endpoint for Socket {
    fn send(&self, to: SocketAddr, datagram: &[u8]) {
        // The IP header and the UDP header.
        let headers = if to.is_ipv6() { 48 } else { 28 };
        if !self.may_fragment && datagram.len() + headers > MTU as usize {
            return self
                .system
                .report(self.address, Report::TooLong(to.ip(), MTU));
        }
        let (from, bytes) = (self.address, datagram.to_vec());
        self.system
            .state()
            .tell(Outgoing::Packet { from, to, bytes });
    }

    fn receive(&self) -> Option<(SocketAddr, Vec<u8>)> {
        self.on_queue(|queue| {
            let datagram = queue.datagrams.pop_front()?;
            queue.bytes -= datagram.1.len();
            Some(datagram)
        })
    }

    fn report(&self) -> Option<Report> {
        self.on_queue(|queue| queue.reports.pop_front())
    }

    fn poll_ready(&self, cx: &mut Context<'_>) -> Poll<()> {
        self.on_queue(|queue| {
            if queue.datagrams.is_empty() && queue.reports.is_empty() {
                queue.reader = Some(cx.waker().clone());
                return Poll::Pending;
            }
            Poll::Ready(())
        })
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        let (mut state, address, is_open) = (self.system.state(), self.address, false);
        state.sockets.remove(&address);
        state.tell(Outgoing::Socket { address, is_open });
    }
}
