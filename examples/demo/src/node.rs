//! A node in its own thread: the protocol, a UDP socket and a clock.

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
const PID: u32 = 1;
/// Interval between a node's messages.
const TALK_PERIOD: Duration = Duration::from_millis(40);
/// Maximum interval between a node's checks for orders.
const ORDERS_PERIOD: Duration = Duration::from_millis(10);

/// Settings for starting a node.
#[derive(Clone, Debug)]
pub(crate) struct Settings {
    pub(crate) config: Config,
    /// The addresses of all nodes, including this one.
    pub(crate) addresses: Vec<(NodeId, SocketAddr)>,
}

/// State that survives a node's process, as if on disk.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Disk {
    stable: Stable,
    /// Number of messages sent, which makes each one unique.
    sent: u32,
}

/// A message: its sender and number.
pub(crate) type Message = (NodeId, u32);

/// A node's view of its ring.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct View {
    pub(crate) ring: RingId,
    pub(crate) members: Vec<NodeId>,
    /// The ring is installed and its services are synchronised.
    pub(crate) ready: bool,
    pub(crate) quorate: bool,
    pub(crate) votes: u32,
    pub(crate) expected: u32,
}

/// An event reported by a node.
#[derive(Debug)]
pub(crate) enum Report {
    /// The node is looking for members, for this reason.
    Gathers(String),
    View(View),
    Delivered(Message),
    Failed(io::Error),
}

/// A running node.
#[derive(Debug)]
pub(crate) struct Node {
    /// Dropping this ends the node as if it had been killed.
    alive: Sender<()>,
    thread: JoinHandle<Disk>,
}

impl Node {
    /// Starts node `index`, which includes that number in its news.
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
            talk_at: Instant::ZERO,
            report: Box::new(move |report| {
                // The receiver is gone once the demo has ended.
                let _ = reports.send((index, report));
            }),
        };
        let (alive, orders) = channel();
        let thread = thread::spawn(move || {
            if let Err(error) = running.run(&orders) {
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

struct Running {
    me: NodeId,
    engine: Engine,
    socket: UdpSocket,
    clock: Clock,
    addresses: Vec<(NodeId, SocketAddr)>,
    disk: Disk,
    view: View,
    /// The node's process has joined the group.
    joined: bool,
    talk_at: Instant,
    report: Box<dyn Fn(Report) + Send>,
}

impl Running {
    /// Feeds datagrams and time to the protocol until the node is killed.
    fn run(&mut self, orders: &Receiver<()>) -> io::Result<()> {
        let mut buffer = vec![0; usize::from(u16::MAX)];
        while orders.try_recv() != Err(TryRecvError::Disconnected) {
            self.carry_out()?;
            self.talk();
            self.carry_out()?;
            if let Some(datagram) = self.wait(&mut buffer)? {
                self.input(Input::Datagram(datagram));
            }
            // Also after a datagram, since there may always be another one. Calls that are early do nothing.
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
            .map_or(ORDERS_PERIOD, |at| at - now);
        let pause = due.clamp(Duration::from_micros(100), ORDERS_PERIOD);
        self.socket.set_read_timeout(Some(pause))?;
        match self.socket.recv_from(buffer) {
            Ok((len, from)) => {
                let known = self.addresses.iter().any(|(_, address)| *address == from);
                Ok(known.then(|| Bytes::copy_from_slice(&buffer[..len])))
            }
            Err(error) if is_passing(error.kind()) => Ok(None),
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
                | Output::Reserve(_)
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
                Err(error) if !is_passing(error.kind()) => return Err(error),
                _ => {}
            }
        }
        Ok(())
    }

    /// Joins the group once, then sends numbers at intervals. It doesn't send without quorum, as the node may be alone then.
    fn talk(&mut self) {
        let now = self.clock.now();
        if !self.view.ready || !self.view.quorate || now < self.talk_at {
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
        self.talk_at = now + TALK_PERIOD;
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
fn is_passing(kind: ErrorKind) -> bool {
    use ErrorKind as E;
    matches!(
        kind,
        E::WouldBlock | E::TimedOut | E::Interrupted | E::ConnectionRefused
    )
}
