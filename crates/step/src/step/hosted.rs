//! Lets the engine's daemons run the production event loop, instead of a bare sans-IO node.
//!
//! The engine keeps the network, the daemons' lives, the resource agents and the quorum devices.
//! [`EventLoops`] runs the loops in ticks of a millisecond; `ringwright-turmoil` implements it. The
//! tick at a time covers the following millisecond, so a datagram takes at least one tick.

use std::cell::Cell;
use std::fmt::Debug;
use std::net::SocketAddr;
use std::panic::{catch_unwind, resume_unwind};
use std::time::Duration;

use bytes::Bytes;
use ringwright_node::Node;
use ringwright_node::unstable::{Request, manager};
use ringwright_totem::{self as totem, GroupName, Instant, NodeId, group};

use super::Step;
use super::host::{Daemon, Hosted};
use crate::history::{Incarnation, MessageId, RecordKind};
use crate::host::{Bound, Encryption, Exit, Network, PacketInFlight, Socket};
use crate::implementation::{Implementation, InterfacePoll};
use crate::settings::Settings;
use crate::start::Boot;

/// The simulated time by which each tick advances the event loops.
pub const TICK: Duration = Duration::from_millis(1);

/// Creates the event loops for the machines of these settings, from a seed.
pub type NewEventLoops = fn(&Settings, u64) -> Box<dyn EventLoops>;

thread_local! {
    /// The loops of [`Step::with_loops_throughout`], and whether an engine has used them.
    static THREAD_LOOPS: Cell<Option<(NewEventLoops, bool)>> = const { Cell::new(None) };
}

/// Returns the loops that a new engine on this thread has to run.
pub(super) fn loops_of_thread() -> Option<NewEventLoops> {
    let (loops, _) = THREAD_LOOPS.get()?;
    THREAD_LOOPS.set(Some((loops, true)));
    Some(loops)
}

/// The event loops of all machines, with their sockets and disks.
pub trait EventLoops: Debug {
    /// Changes something on a machine. The loop notices that in the next tick.
    fn order(&mut self, node: NodeId, order: Order<'_>);

    /// Puts a packet into a machine's socket. Returns false if the socket is full.
    fn deliver(&mut self, flight: &PacketInFlight) -> bool;

    /// Exchanges `node` with the place in which a machine's loop leaves its node while it waits.
    fn swap_node(&mut self, of: NodeId, node: &mut Option<Box<Node>>);

    /// Runs all loops for one [`TICK`], and returns what they have done, in order.
    fn tick(&mut self, network: &Network) -> Vec<(Incarnation, Report)>;
}

/// What a daemon starts from.
#[derive(Debug)]
pub struct Process {
    /// The node, and which of its runs this is.
    pub incarnation: Incarnation,
    /// The node's configuration and sockets.
    pub boot: Boot,
    /// True if knet has to encrypt. Otherwise the network compares the keys.
    pub encrypts: bool,
    /// The settings of the node's resource manager; `None` if the node runs no manager.
    pub resources: Option<manager::Settings>,
    /// The content of the file of resources, if a test has replaced or deleted that file.
    pub replaced_config: Option<Option<manager::StoredCib>>,
    /// The seed of the node's random generator.
    pub seed: u64,
}

/// Something that the engine does to a machine with an event loop.
#[derive(Debug)]
pub enum Order<'a> {
    /// The daemon starts.
    Launch(Box<Process>),
    /// The daemon's process is gone.
    End(UnsyncedWrites),
    /// The daemon's process is paused or resumed.
    Pause(bool),
    /// The clock has stood still for this long, during a pause that hasn't ended yet.
    SetClockBack(Duration),
    /// The disk loses all its files.
    WipeDisk,
    /// Each sync takes this long from now on.
    SyncTime(Duration),
    /// The interface has changed.
    Interface(&'a crate::host::Interface),
    /// A client's request, or an answer to the resource manager.
    Request(Request),
    /// The client with this process id sends a message to a group.
    Send(u32, GroupName, MessageId, Bytes),
    /// The daemon applies the file that it has reloaded. The flag is [`Process::encrypts`].
    Reconfigure(Box<Boot>, bool),
}

/// What becomes of the writes that a process hasn't synced when it ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UnsyncedWrites {
    /// They all reach the disk.
    Flushed,
    /// They stay in the page cache, as after a kill.
    Cached,
    /// They may be lost or torn, as in a power failure.
    AtRisk,
}

/// Something that an event loop has done.
#[derive(Debug)]
pub enum Report {
    /// The daemon has bound this port on its only address, which no file has told the engine.
    Port(u16),
    /// The socket with this address is now open, or closed.
    Socket(SocketAddr, bool),
    /// A datagram from one socket to another, or a ping if it comes from port 0.
    Packet(SocketAddr, SocketAddr, Bytes),
    /// The disk is in the middle of a sync at the end of the tick.
    Syncs,
    /// The node has emitted an event.
    Event(Box<totem::Event>),
    /// The node has delivered a message or a membership of a group.
    Group(group::Event),
    /// A request or an event of the resource manager. Its times are those of the
    /// engine's clock for the machine.
    Manager(Box<manager::Output>),
    /// A client has sent this message.
    Sent(MessageId),
    /// The daemon has exited by itself.
    Ended(Exit),
    /// The node has left gracefully.
    Left,
}

/// The event loops of an engine.
#[derive(Debug)]
pub(super) struct Loops {
    /// Runs the loops.
    runner: Box<dyn EventLoops>,
    /// The time of the next tick.
    pub(super) next_tick: Instant,
    /// True if some machine begins with corosync on knet. The engine's model of libknet doesn't
    /// encrypt, so the loops don't either.
    has_libknet: bool,
}

impl Loops {
    pub(super) fn new(runner: Box<dyn EventLoops>, settings: &Settings) -> Self {
        let has_libknet = settings.setup.as_ref().is_some_and(|setup| {
            let mut machines = setup.machines.values();
            setup.is_knet()
                && machines.any(|machine| machine.implementation == Implementation::Corosync3_1_7)
        });
        Self {
            runner,
            next_tick: Instant::ZERO,
            has_libknet,
        }
    }

    /// Returns true if a daemon runs an event loop. corosync on knet doesn't, because our own links
    /// would notice a failure much sooner than libknet does.
    pub(super) fn hosts(&self, boot: &Boot) -> bool {
        let is_ours = boot.implementation == Implementation::Ringwright;
        is_ours || boot.knet.is_none() || !self.has_libknet
    }

    /// Returns a daemon's sockets as the network sees them before the loop binds them.
    fn sockets(&self, boot: &Boot) -> Vec<Socket> {
        let mut sockets = boot.sockets.clone();
        for socket in &mut sockets {
            socket.bound = Bound::Closed;
            if boot.knet.is_some() && !self.has_libknet {
                socket.encryption = Encryption::Plain;
            }
        }
        sockets
    }
}

impl Step {
    /// Runs `test`, and gives event loops to every engine that it creates on this thread. So a test
    /// needs no change to run on them.
    ///
    /// # Panics
    /// Panics if the test creates no engine.
    pub fn with_loops_throughout(loops: NewEventLoops, test: fn()) {
        THREAD_LOOPS.set(Some((loops, false)));
        // The thread may run other tests afterwards, even after a panic.
        let result = catch_unwind(test);
        let is_used = THREAD_LOOPS.take().is_some_and(|(_, is_used)| is_used);
        result.unwrap_or_else(|panic| resume_unwind(panic));
        assert!(is_used, "the test has created no engine on its own thread");
    }

    /// Returns true within [`Self::with_loops_throughout`].
    #[must_use]
    pub fn has_loops_throughout() -> bool {
        THREAD_LOOPS.get().is_some()
    }

    /// Returns true if the daemons run the production event loop.
    #[must_use]
    pub fn has_event_loops(&self) -> bool {
        self.loops.is_some()
    }

    /// Passes an order to a machine, if the engine has event loops.
    pub(super) fn order(&mut self, id: NodeId, order: Order<'_>) {
        if let Some(loops) = &mut self.loops {
            loops.runner.order(id, order);
        }
    }

    /// Starts a daemon's event loop. It creates its node and binds its sockets in the next tick.
    pub(super) fn launch_loop(&mut self, id: NodeId, boot: Boot, poll: Option<InterfacePoll>) {
        let loops = self.loops.as_ref().expect("the caller has checked");
        let encrypts = !loops.has_libknet;
        self.network.set_sockets(id, loops.sockets(&boot));
        self.host(id).daemon = Daemon::Hosted(Box::new(Hosted {
            node: None,
            interface_poll: poll,
        }));
        let process = Process {
            incarnation: self.host(id).incarnation,
            resources: self.manager_settings(id),
            replaced_config: self.resources.executor(id).replaced_config(),
            seed: self.rng.bits(),
            encrypts,
            boot,
        };
        self.order(id, Order::Launch(Box::new(process)));
        self.update_loop(id);
    }

    /// Tells a machine's loop whether it stands still, how slow its disk is, and which addresses it
    /// has.
    pub(super) fn update_loop(&mut self, id: NodeId) {
        let (Some(loops), host) = (&mut self.loops, &self.hosts[&id]) else {
            return;
        };
        // A ring sequence takes two syncs. The engine can only crash a daemon in a sync that
        // outlasts a tick.
        let least = host.crash_at_store.map_or(Duration::ZERO, |_| TICK * 2);
        for order in [
            // A daemon that receives nothing looks like a paused daemon to the others.
            Order::Pause(host.is_hosted() && !host.has_responsive_loop()),
            Order::SyncTime(least.max(host.sync_time / 2)),
            Order::Interface(self.network.interface(id)),
        ] {
            loops.runner.order(id, order);
        }
    }

    /// Gives a daemon's loop the file that it has reloaded.
    pub(super) fn reconfigure_loop(&mut self, id: NodeId, boot: Box<Boot>) {
        let loops = self.loops.as_ref().expect("the daemon has a loop");
        let (mut sockets, encrypts) = (loops.sockets(&boot), !loops.has_libknet);
        for socket in &mut sockets {
            let mut before = self.network.sockets(id).iter();
            let same = before.find(|known| known.address == socket.address);
            socket.bound = same.map_or(Bound::Closed, |known| known.bound);
        }
        self.network.set_sockets(id, sockets);
        self.order(id, Order::Reconfigure(boot, encrypts));
    }

    /// Passes a datagram, a refusal or the answer to a ping to a daemon's loop.
    pub(super) fn deliver_to_loop(&mut self, flight: &PacketInFlight) {
        let (Some(loops), host) = (&mut self.loops, &self.hosts[&flight.to]) else {
            return;
        };
        if !host.is_send_only() && !loops.runner.deliver(flight) {
            self.network.overflow(self.now, flight.from, flight.to);
        }
    }

    /// Runs the loops for one tick, and carries out what they have done.
    pub(super) fn tick(&mut self) {
        // Between ticks, the engine has the nodes, so that tests can inspect them.
        self.swap_nodes();
        let loops = self.loops.as_mut().expect("a tick is due");
        loops.next_tick = self.now + TICK;
        let reports = loops.runner.tick(&self.network);
        self.swap_nodes();
        for (incarnation, report) in reports {
            let host = &self.hosts[&incarnation.node];
            // An earlier report of this tick may have ended the process.
            if host.incarnation == incarnation && host.is_hosted() {
                self.on_report(incarnation.node, report);
            }
        }
    }

    fn swap_nodes(&mut self) {
        let loops = self.loops.as_mut().expect("a tick is due");
        for (id, host) in &mut self.hosts {
            if let Daemon::Hosted(hosted) = &mut host.daemon {
                loops.runner.swap_node(*id, &mut hosted.node);
            }
        }
    }

    fn on_report(&mut self, id: NodeId, report: Report) {
        match report {
            Report::Port(port) => {
                let sockets = self.network.sockets(id).to_vec().into_iter();
                let changed = sockets.map(|socket| Socket { port, ..socket });
                self.network.set_sockets(id, changed);
            }
            Report::Socket(address, is_open) => self.on_socket(id, address, is_open),
            Report::Packet(from, to, bytes) => {
                self.history.digest.bytes(&bytes);
                let flights = &mut self.flights;
                let fly = |at, flight| flights.push(at, flight);
                let datagram = (from.port() != 0).then_some(&bytes);
                self.network
                    .send_from(self.now, (id, from.ip()), to.ip(), datagram, fly);
            }
            Report::Syncs if self.hosts[&id].crash_at_store.is_some() => {
                self.end(id, RecordKind::Crashed);
            }
            Report::Syncs => {}
            Report::Event(event) => {
                if let Some(node) = self.node(id) {
                    node.engine().check();
                }
                self.on_ring_output(id, totem::Output::Event(*event));
            }
            Report::Group(event) => self.record_group_event(id, event),
            Report::Manager(output) => self.serve(id, *output),
            Report::Sent(message) => self.record_event(id, RecordKind::Sent(message)),
            Report::Ended(exit) => self.end(id, RecordKind::Ended(exit)),
            Report::Left => self.end(id, RecordKind::Left),
        }
    }

    /// Notes that a loop has opened or closed a socket, and records when the node gains its first
    /// socket or loses its last.
    fn on_socket(&mut self, id: NodeId, address: SocketAddr, is_open: bool) {
        let mut sockets = self.network.sockets(id).to_vec();
        let is_any_open = |sockets: &[Socket]| sockets.iter().any(|it| it.bound == Bound::Address);
        let was_open = is_any_open(&sockets);
        for socket in &mut sockets {
            if SocketAddr::new(socket.address, socket.port) == address {
                socket.bound = if is_open {
                    Bound::Address
                } else {
                    Bound::Closed
                };
            }
        }
        match (was_open, is_any_open(&sockets)) {
            (false, true) => self.record_event(id, RecordKind::Bound(address.ip())),
            // A daemon that shuts down also closes its sockets, while it still has its address.
            (true, false) if !self.network.is_usable(id) => {
                self.record_event(id, RecordKind::Unbound);
            }
            _ => {}
        }
        self.network.set_sockets(id, sockets);
    }
}
