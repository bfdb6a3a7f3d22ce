//! Runs one node on its own thread, with a UDP socket and the system clock.
//!
//! This is the complete event loop around the sans-IO `Engine` of `ringwright-totem`: it feeds in datagrams and timeouts, and carries out
//! the outputs. It reports to the module `cluster` through a channel.

use std::io::{self, ErrorKind};
use std::net::{SocketAddr, UdpSocket};
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use bytes::Bytes;
use ringwright_totem::quorum::info_flag;
use ringwright_totem::wire::service::cpg::GroupName;
use ringwright_totem::{
    Config, Engine, Event, Input, Instant, NodeId, Output, RingId, Stable, Target, group, ring,
};

/// The group in which the nodes exchange messages, with one process each.
const GROUP: &[u8] = b"demo";
/// The id of each node's process in that group.
const PID: u32 = 1;
/// Interval between a node's messages.
const MESSAGE_PERIOD: Duration = Duration::from_millis(40);
/// The maximum interval between a node's checks of whether it has been killed.
const KILL_CHECK_PERIOD: Duration = Duration::from_millis(10);

/// Settings for starting a node.
#[derive(Clone, Debug)]
pub(crate) struct Settings {
    /// The protocol's configuration.
    pub(crate) config: Config,
    /// The addresses of all nodes, including this one.
    pub(crate) addresses: Vec<(NodeId, SocketAddr)>,
}

/// State that survives a node's process, as if on disk.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Disk {
    /// The state that the protocol asks to have stored.
    stable: Stable,
    /// Number of messages sent, which makes each one unique.
    sent: u32,
}

/// A message: its sender and number.
pub(crate) type Message = (NodeId, u32);

/// A node's view of its ring.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct View {
    /// The ring's id.
    pub(crate) ring: RingId,
    /// The ring's members.
    pub(crate) members: Vec<NodeId>,
    /// The ring is installed and its services are synchronised.
    pub(crate) ready: bool,
    /// True if the node has quorum.
    pub(crate) quorate: bool,
    /// The votes of all members.
    pub(crate) votes: u32,
    /// The votes that the whole cluster has.
    pub(crate) expected: u32,
}

/// An event reported by a node.
#[derive(Debug)]
pub(crate) enum Report {
    /// The node is looking for members, for this reason.
    Gathers(String),
    /// The node's view has changed.
    View(View),
    /// The node has delivered a message.
    Delivered(Message),
    /// The node has ended because of an error.
    Failed(io::Error),
}

/// A running node.
#[derive(Debug)]
pub(crate) struct Node {
    /// Dropping this ends the node as if it had been killed.
    alive: Sender<()>,
    /// The node's thread, which returns its stored state.
    thread: JoinHandle<Disk>,
}

impl Node {
    /// Starts the node with this `index`, by which it labels its reports.
    pub(crate) fn start(
        index: usize,
        settings: &Settings,
        disk: Disk,
        reports: Sender<(usize, Report)>,
    ) -> io::Result<Self> {
        let me = settings.config.me();
        let own = settings.addresses.iter().find(|(id, _)| *id == me);
        let (_, own) = *own.ok_or_else(|| io::Error::other("a node without an address"))?;
        let clock = Clock::start();
        let config = settings.config.clone();
        let mut running = Running {
            me,
            engine: Engine::new(config, disk.stable, u64::from(me.0), clock.now())
                .map_err(|error| io::Error::other(format!("node {me}: {error}")))?,
            socket: UdpSocket::bind(own)?,
            clock,
            addresses: settings.addresses.clone(),
            disk,
            view: View::default(),
            joined: false,
            next_message_at: Instant::ZERO,
            report: Box::new(move |report| {
                // The receiver is gone once the demo has ended.
                let _ = reports.send((index, report));
            }),
        };
        let (alive, kill_signal) = channel();
        let thread = thread::spawn(move || {
            if let Err(error) = running.run(&kill_signal) {
                (running.report)(Report::Failed(error));
            }
            running.disk
        });
        Ok(Self { alive, thread })
    }

    /// Ends the node without notifying the others.
    pub(crate) fn kill(self) -> Disk {
        drop(self.alive);
        self.thread.join().unwrap_or_default()
    }
}

/// Time since the node's start.
#[derive(Clone, Copy)]
struct Clock(std::time::Instant);

impl Clock {
    #[expect(
        clippy::disallowed_methods,
        reason = "the core has no clock of its own"
    )]
    fn start() -> Self {
        Self(std::time::Instant::now())
    }

    fn now(self) -> Instant {
        Instant::ZERO + self.0.elapsed()
    }
}

/// The state of a node's thread.
struct Running {
    /// This node's id.
    me: NodeId,
    /// The protocol.
    engine: Engine,
    /// The node's socket.
    socket: UdpSocket,
    /// The node's clock.
    clock: Clock,
    /// The addresses of all nodes, including this one.
    addresses: Vec<(NodeId, SocketAddr)>,
    /// The state that survives a kill.
    disk: Disk,
    /// The view that was last reported.
    view: View,
    /// The node's process has joined the group.
    joined: bool,
    /// When the next message is due.
    next_message_at: Instant,
    /// Sends a report to the display.
    report: Box<dyn Fn(Report) + Send>,
}

impl Running {
    /// Feeds datagrams and time to the protocol until the node is killed.
    fn run(&mut self, kill_signal: &Receiver<()>) -> io::Result<()> {
        let mut buffer = vec![0; usize::from(u16::MAX)];
        while kill_signal.try_recv() != Err(TryRecvError::Disconnected) {
            self.carry_out()?;
            self.send_message();
            self.carry_out()?;
            if let Some(datagram) = self.wait(&mut buffer)? {
                self.input(Input::Datagram(datagram));
            }
            // Check the timers after a datagram too, or constant traffic would starve them. A timeout that is early does nothing.
            self.input(Input::Timeout);
        }
        Ok(())
    }

    fn input(&mut self, input: Input) {
        let answer = self.engine.handle_input(self.clock.now(), input);
        answer.expect("datagrams and timeouts are never refused");
    }

    /// Returns the next datagram from another node, or `None` when something else is due. Returning early is harmless.
    fn wait(&self, buffer: &mut [u8]) -> io::Result<Option<Bytes>> {
        let now = self.clock.now();
        let due = self
            .engine
            .poll_timeout()
            .map_or(KILL_CHECK_PERIOD, |at| at - now);
        let pause = due.clamp(Duration::from_micros(100), KILL_CHECK_PERIOD);
        self.socket.set_read_timeout(Some(pause))?;
        match self.socket.recv_from(buffer) {
            Ok((len, from)) => {
                let known = self.addresses.iter().any(|(_, address)| *address == from);
                Ok(known.then(|| Bytes::copy_from_slice(&buffer[..len])))
            }
            Err(error) if is_transient(error.kind()) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Carries out the protocol's outputs in order.
    fn carry_out(&mut self) -> io::Result<()> {
        while let Some(output) = self.engine.poll_output() {
            match output {
                Output::Store(stable) => self.disk.stable = stable,
                Output::Transmit { to, bytes } => self.transmit(to, &bytes)?,
                Output::Group(group::Event::Message { from, payload, .. }) => {
                    if let Ok(number) = payload[..].try_into() {
                        let message = (from.node, u32::from_le_bytes(number));
                        (self.report)(Report::Delivered(message));
                    }
                }
                Output::Event(Event::Ring(ring::Event::Gather(reason))) => {
                    (self.report)(Report::Gathers(reason.to_string()));
                }
                Output::Group(_)
                | Output::Drain
                | Output::Preallocate(_)
                | Output::Ping(_)
                | Output::Event(_)
                | Output::Left => {}
            }
        }
        let view = self.view();
        if view != self.view {
            self.view = view;
            (self.report)(Report::View(self.view.clone()));
        }
        Ok(())
    }

    fn transmit(&self, to: Target, bytes: &[u8]) -> io::Result<()> {
        for (id, address) in &self.addresses {
            if *id == self.me || to != Target::All && to != Target::Node(*id) {
                continue;
            }
            match self.socket.send_to(bytes, address) {
                Err(error) if !is_transient(error.kind()) => return Err(error),
                _ => {}
            }
        }
        Ok(())
    }

    /// Joins the group once, then sends numbers at intervals. It doesn't send without quorum, as the node may be alone then.
    fn send_message(&mut self) {
        let now = self.clock.now();
        if !self.view.ready || !self.view.quorate || now < self.next_message_at {
            return;
        }
        let group = GroupName::new(GROUP).expect("the name is short");
        let pid = PID;
        if !self.joined {
            self.joined = true;
            self.input(Input::JoinGroup {
                pid,
                group: group.clone(),
            });
        }
        self.disk.sent += 1;
        let payload = Bytes::copy_from_slice(&self.disk.sent.to_le_bytes());
        self.input(Input::Multicast {
            pid,
            group,
            payload,
        });
        self.next_message_at = now + MESSAGE_PERIOD;
    }

    fn view(&self) -> View {
        let ring = self.engine.ring();
        let votes = self.engine.quorum().and_then(|votes| votes.info(self.me));
        let has = |flag| votes.as_ref().is_some_and(|info| info.flags & flag != 0);
        View {
            ring: ring.ring_id(),
            members: ring.members().to_vec(),
            ready: self.engine.is_synchronised(),
            quorate: has(info_flag::QUORATE),
            votes: votes.as_ref().map_or(0, |info| info.total),
            expected: votes.as_ref().map_or(0, |info| info.expected),
        }
    }
}

/// Returns true for harmless errors: a timeout, or a killed node that refuses a datagram.
fn is_transient(kind: ErrorKind) -> bool {
    use ErrorKind as E;
    matches!(
        kind,
        E::WouldBlock | E::TimedOut | E::Interrupted | E::ConnectionRefused | E::ConnectionReset
    )
}
