//! The state of one machine on the `Step` engine: its daemon, clock, socket buffer and disk. The
//! engine asks each host for its next deadline through [`StepHost::due`].

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use ringwright_node::Node;
use ringwright_node::unstable::{Links, Stack};
use ringwright_totem::ring::PhaseName;
use ringwright_totem::{Instant, LinkHint, Stable};

use super::links::ReceivedDatagram;
use crate::history::Incarnation;
use crate::host::{Clock, PacketInFlight};
use crate::implementation::{Implementation, InterfacePoll, Libknet};
use crate::setup::Machine;
use crate::start::Boot;

/// The default size of a UDP socket's buffer in Linux (`net.core.rmem_default`), bytes.
const SOCKET_BYTES_MAX: usize = 212_992;
/// The approximate overhead that Linux adds to each datagram in the buffer, bytes.
const DATAGRAM_OVERHEAD: usize = 768;

/// The maximum delay with which real event loops notice a timer: both corosync's and ours wait for
/// whole milliseconds.
pub(super) const LATE_MAX: Duration = Duration::from_millis(1);

/// The state of a machine's daemon.
#[derive(Debug, Default)]
pub(super) enum Daemon {
    /// The daemon isn't running.
    #[default]
    Off,
    /// The daemon is loading until this time, and then looks for its address.
    Loads(Instant),
    /// The daemon is waiting for its address.
    Waits,
    /// corosync 2.x was started without a usable interface. It is bound to 127.0.0.1, and receives
    /// nothing.
    SendOnly(Box<Boot>, InterfacePoll),
    /// The daemon is running.
    Runs(Box<Running>),
    /// The daemon is running the production event loop.
    Hosted(Box<Hosted>),
}

/// A daemon whose node belongs to an event loop.
#[derive(Debug)]
pub(super) struct Hosted {
    /// The node, which the loop lends out between ticks; `None` until the loop has created it.
    pub(super) node: Option<Box<Node>>,
    /// The interface poll of implementations that fall back to 127.0.0.1.
    pub(super) interface_poll: Option<InterfacePoll>,
}

/// A daemon that has started its node.
#[derive(Debug)]
pub(super) struct Running {
    /// The sans-IO node under test.
    pub(super) node: Node,
    /// The software that the daemon was started as.
    pub(super) implementation: Implementation,
    /// The delay with which the node's next timer fires, up to [`LATE_MAX`].
    pub(super) late: Duration,
    /// The interface poll of implementations that fall back to 127.0.0.1.
    pub(super) interface_poll: Option<InterfacePoll>,
    /// The model of libknet below a node without links, on a machine that runs corosync with knet.
    pub(super) libknet: Option<Box<Libknet>>,
}

/// The kinds of deadline that a host can have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum HostAction {
    /// The daemon has finished loading, and looks for its address.
    LookForAddress,
    /// corosync 2.x checks its interface.
    Poll,
    /// A timer of the node expires.
    Timeout,
    /// A timer of knet expires.
    Links,
    /// A background write to the disk completes.
    Disk,
    /// The daemon gets a core, and does all that is due.
    Turn,
}

/// One simulated machine.
#[derive(Debug)]
pub(super) struct StepHost {
    /// The node's id and the number of its current run, or of its next run while it is off.
    pub(super) incarnation: Incarnation,
    /// The machine's files and addresses; `None` for a default machine.
    pub(super) machine: Option<Machine>,
    /// The machine's clock.
    pub(super) clock: Clock,
    /// The state of its daemon.
    pub(super) daemon: Daemon,
    /// True while the daemon's process is paused.
    pub(super) paused: bool,
    /// True if the daemon starts again as soon as it has ended.
    pub(super) restarts: bool,
    /// If set, the daemon crashes at its next store; true if the data still becomes durable.
    pub(super) crash_at_store: Option<bool>,
    /// The contents of its disk.
    pub(super) stable: Stable,
    /// The longest time that its disk takes for a write.
    pub(super) sync_time: Duration,
    /// A write in progress: when it ends, the ring sequence that was asked for, and what the disk
    /// then holds.
    pub(super) writing: Option<(Instant, (u64, Stable))>,
    /// The entry that this host currently has in the engine's queue of next actions.
    pub(super) queued_action: Option<(Instant, HostAction)>,
    /// The packets that wait until the daemon gets a core.
    pub(super) backlog: VecDeque<PacketInFlight>,
    /// The datagrams that have arrived while the process was paused.
    socket: VecDeque<ReceivedDatagram>,
    /// The bytes that those datagrams occupy in the socket buffer, including overhead.
    socket_bytes: usize,
    /// The link hints (ping replies, ICMP errors) that have arrived while the process was paused.
    pub(super) hints: BTreeSet<LinkHint>,
}

impl Running {
    /// Returns true if the daemon has fallen back to 127.0.0.1, and handles no input.
    pub(super) fn is_send_only(&self) -> bool {
        self.interface_poll
            .as_ref()
            .is_some_and(InterfacePoll::is_send_only)
    }
}

/// Returns true if a node is alone or has no operational ring. Only then does corosync 2.x poll its
/// interface.
fn is_searching(node: Option<&Stack>) -> bool {
    node.map(|node| node.engine().ring())
        .is_none_or(|ring| ring.phase() != PhaseName::Operational || ring.members().len() <= 1)
}

impl StepHost {
    pub(super) fn new(
        incarnation: Incarnation,
        machine: Option<Machine>,
        sync_time: Duration,
    ) -> Self {
        Self {
            incarnation,
            machine,
            clock: Clock::default(),
            daemon: Daemon::Off,
            paused: false,
            restarts: false,
            crash_at_store: None,
            stable: Stable::default(),
            sync_time,
            writing: None,
            queued_action: None,
            socket: VecDeque::new(),
            socket_bytes: 0,
            backlog: VecDeque::new(),
            hints: BTreeSet::new(),
        }
    }

    pub(super) fn implementation(&self) -> Implementation {
        let machine = self.machine.as_ref();
        machine.map_or(Implementation::Ringwright, |machine| machine.implementation)
    }

    pub(super) fn is_off(&self) -> bool {
        matches!(self.daemon, Daemon::Off)
    }

    /// Returns the node, if it was started.
    pub(super) fn node(&self) -> Option<&Stack> {
        match &self.daemon {
            Daemon::Runs(running) => Some(running.node.stack()),
            Daemon::Hosted(hosted) => hosted.node.as_deref().map(Node::stack),
            _ => None,
        }
    }

    /// Returns true if the daemon has started its node, or the event loop that is about to.
    pub(super) fn is_launched(&self) -> bool {
        matches!(self.daemon, Daemon::Runs(_) | Daemon::Hosted(_))
    }

    pub(super) fn is_hosted(&self) -> bool {
        matches!(self.daemon, Daemon::Hosted(_))
    }

    /// Returns true if the daemon has an event loop, and has fallen back to 127.0.0.1.
    pub(super) fn is_send_only(&self) -> bool {
        matches!(&self.daemon, Daemon::Hosted(hosted)
            if hosted.interface_poll.as_ref().is_some_and(InterfacePoll::is_send_only))
    }

    /// Returns true if the daemon has an event loop that handles inputs.
    pub(super) fn has_responsive_loop(&self) -> bool {
        self.is_hosted() && !self.paused && !self.is_send_only()
    }

    /// Returns the daemon, if it has started its node.
    pub(super) fn running(&self) -> Option<&Running> {
        match &self.daemon {
            Daemon::Runs(running) => Some(running),
            _ => None,
        }
    }

    /// Returns the node, if it handles inputs.
    pub(super) fn responsive_node(&mut self) -> Option<&mut Node> {
        match &mut self.daemon {
            Daemon::Runs(running) if !self.paused && !running.is_send_only() => {
                Some(&mut running.node)
            }
            _ => None,
        }
    }

    pub(super) fn interface_poll(&mut self) -> Option<&mut InterfacePoll> {
        match &mut self.daemon {
            Daemon::SendOnly(_, interface_poll) => Some(interface_poll),
            Daemon::Runs(running) => running.interface_poll.as_mut(),
            Daemon::Hosted(hosted) => hosted.interface_poll.as_mut(),
            _ => None,
        }
    }

    /// Returns the model of libknet, if the daemon has one and handles inputs.
    pub(super) fn libknet(&mut self) -> Option<&mut Libknet> {
        match &mut self.daemon {
            Daemon::Runs(running) if !self.paused => running.libknet.as_deref_mut(),
            _ => None,
        }
    }

    /// Returns true if the daemon uses knet, and handles inputs.
    pub(super) fn has_links(&self) -> bool {
        let running = self.running().filter(|_| !self.paused);
        running.is_some_and(|running| running.libknet.is_some() || running.node.links().is_some())
    }

    /// Returns its next action and when it is due.
    pub(super) fn due(&self, now: Instant) -> Option<(Instant, HostAction)> {
        if self.paused {
            return None;
        }
        match &self.daemon {
            Daemon::Off | Daemon::Waits => None,
            Daemon::Loads(at) => Some((*at, HostAction::LookForAddress)),
            Daemon::SendOnly(_, interface_poll) => {
                Some((interface_poll.deadline(now, true)?, HostAction::Poll))
            }
            Daemon::Hosted(hosted) => {
                let poll = hosted.interface_poll.as_ref()?;
                let at = poll.deadline(now, is_searching(self.node()))?;
                Some((at, HostAction::Poll))
            }
            Daemon::Runs(running) => {
                let timeout = running
                    .node
                    .stack()
                    .poll_timeout()
                    .filter(|_| !running.is_send_only());
                let timeout = timeout.map(|at| {
                    let at = self.clock.global(at) + running.late;
                    (at.max(now), HostAction::Timeout)
                });
                let poll = running.interface_poll.as_ref();
                let poll = poll.and_then(|poll| poll.deadline(now, is_searching(self.node())));
                let poll = poll.map(|at| (at, HostAction::Poll));
                let links = match &running.libknet {
                    Some(libknet) => libknet.poll_timeout(self.clock.local(now)),
                    None => running.node.links().and_then(Links::poll_timeout),
                };
                let links = links.map(|at| (self.clock.global(at).max(now), HostAction::Links));
                let disk = self.writing.map(|(at, _)| (at.max(now), HostAction::Disk));
                let next_actions = [timeout, poll, links, disk];
                next_actions.into_iter().flatten().min()
            }
        }
    }

    /// Adds a datagram to the socket buffer. Returns false if it is lost because the buffer is
    /// full.
    pub(super) fn buffer(&mut self, datagram: ReceivedDatagram) -> bool {
        let charge = datagram.bytes.len() + DATAGRAM_OVERHEAD;
        let fits = self.socket_bytes + charge <= SOCKET_BYTES_MAX;
        if fits {
            self.socket_bytes += charge;
            self.socket.push_back(datagram);
        }
        fits
    }

    pub(super) fn read_socket(&mut self) -> Option<ReceivedDatagram> {
        let datagram = self.socket.pop_front()?;
        self.socket_bytes -= datagram.bytes.len() + DATAGRAM_OVERHEAD;
        Some(datagram)
    }

    fn drain_socket(&mut self) {
        self.backlog.clear();
        self.socket.clear();
        self.socket_bytes = 0;
    }

    /// Ends the process; the disk keeps its contents.
    pub(super) fn end(&mut self) {
        self.daemon = Daemon::Off;
        self.paused = false;
        self.crash_at_store = None;
        self.writing = None;
        self.drain_socket();
        self.hints.clear();
        self.incarnation.number += 1;
    }
}
