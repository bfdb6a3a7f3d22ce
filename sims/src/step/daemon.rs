//! The lifecycle of a daemon.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use ringwright_node::{Input, LinkHint, Node, NodeId, Stable};

use super::Step;
use super::host::{Daemon, LATE_MAX, Running};
use super::links::Links;
use crate::history::RecordKind;
use crate::host::{Bound, Exit};
use crate::implementation::{Implementation, InterfacePoll, PollOutcome};
use crate::script::Store;
use crate::settings;
use crate::start::{Boot, Start};

const LOCALHOST: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

impl Step {
    pub(super) fn start(&mut self, id: NodeId, store: Store) {
        let now = self.now;
        if !self.host(id).is_off() {
            return;
        }
        let implementation = self.host(id).implementation();
        let late = implementation.startup_delay(&mut self.rng);
        let host = self.host(id);
        if store == Store::Lost {
            host.stable = Stable::default();
        }
        let life = host.life;
        host.daemon = Daemon::Loads(now + late);
        self.history.record(now, life, RecordKind::Started(store));
        if late.is_zero() {
            self.find_address(id);
        }
    }

    pub(super) fn find_address(&mut self, id: NodeId) {
        let interface = self.network.interface(id);
        let machine = self.hosts[&id].machine.as_ref();
        let start = settings::start(&self.settings, id, machine, interface);
        match start {
            Start::Runs(boot) => self.launch(id, *boot),
            Start::Deaf(boot) => {
                self.network.set_sockets(id, boot.sockets.clone());
                self.network.bind(id, Bound::Loopback);
                let interface_poll = self.new_interface_poll(&boot, false);
                self.host(id).daemon = Daemon::Deaf(boot, interface_poll);
                self.record_event(id, RecordKind::Deaf(LOCALHOST));
            }
            Start::Waits => {
                if !matches!(self.host(id).daemon, Daemon::Waits) {
                    self.host(id).daemon = Daemon::Waits;
                    self.record_event(id, RecordKind::Waits);
                }
            }
            Start::Ends(end) => self.end(id, RecordKind::Ended(end)),
        }
    }

    fn new_interface_poll(&self, boot: &Boot, is_usable: bool) -> InterfacePoll {
        let timing = boot.config.timing();
        InterfacePoll::start(self.now, is_usable, timing.downcheck(), timing.consensus())
    }

    fn launch(&mut self, id: NodeId, boot: Boot) {
        let (now, seed) = (self.now, self.rng.bits());
        let stable = self.host(id).stable;
        let interface_poll = boot
            .implementation
            .falls_back_to_loopback()
            .then(|| self.new_interface_poll(&boot, true));
        let address = boot.address();
        let Boot {
            config,
            sockets,
            knet,
            implementation,
        } = boot;
        let config = config
            .with_resources(self.manager_settings(id))
            .with_reservation(implementation == Implementation::Ringwright);
        let now = self.host(id).clock.local(now);
        self.note_timers(&config, knet.as_ref());
        let links = match knet.map(|knet| Links::new(now, &config, &knet, implementation)) {
            Some(None) => return self.end(id, RecordKind::Ended(Exit::Status(8))),
            links => links.flatten(),
        };
        let Ok(node) = Node::new(config, stable, seed, now) else {
            return self.end(id, RecordKind::Ended(Exit::Status(8)));
        };
        self.record_event(id, RecordKind::Bound(address));
        self.network.set_sockets(id, sockets);
        let running = Running {
            late: Duration::ZERO,
            node,
            implementation,
            interface_poll,
            links,
        };
        self.host(id).daemon = Daemon::Runs(Box::new(running));
        self.carry_out(id);
    }

    pub(super) fn record_event(&mut self, id: NodeId, kind: RecordKind) {
        let life = self.host(id).life;
        self.history.record(self.now, life, kind);
    }

    /// Ends a daemon, if it is running.
    pub(super) fn end(&mut self, id: NodeId, how: RecordKind) {
        if self.host(id).is_off() {
            return;
        }
        let is_orderly = matches!(how, RecordKind::Left);
        self.record_event(id, how);
        self.host(id).end();
        self.resources.executor(id).end(is_orderly);
        self.network.set_sockets(id, None);
        self.network.resume(id);
        if std::mem::take(&mut self.host(id).restarts) {
            self.start(id, Store::Kept);
        }
    }

    /// Asserts that a node has no outputs or deadlines after it has left.
    pub(super) fn assert_silent(&mut self, id: NodeId) {
        let now = self.host(id).clock.local(self.now);
        let Some(node) = self.host(id).awake() else {
            return;
        };
        for input in [Input::Timeout, Input::Leave] {
            node.handle_input(now, input)
                .expect("a node that has left accepts these inputs");
        }
        assert_eq!((node.poll_output(), node.poll_timeout()), (None, None));
    }

    pub(super) fn leave(&mut self, id: NodeId) {
        if self.host(id).awake().is_some() {
            self.input(id, Input::Leave);
        } else if !self.host(id).paused {
            // The node has no socket to announce its leave.
            self.end(id, RecordKind::Left);
        }
    }

    /// Makes a running daemon reload its file. An invalid file changes nothing. If the node is no longer listed, ringwright
    /// leaves; corosync continues, but the others ignore it.
    pub(super) fn reload(&mut self, id: NodeId) {
        let interface = self.network.interface(id);
        let machine = self.hosts[&id].machine.as_ref();
        let start = settings::start(&self.settings, id, machine, interface);
        let (implementation, socket) = (self.host(id).implementation(), self.network.socket(id));
        let bound = socket.map_or(Bound::Closed, |socket| socket.bound);
        let boot = match start {
            Start::Runs(boot) => boot,
            Start::Waits if implementation == Implementation::Ringwright => return self.leave(id),
            _ => return,
        };
        let Boot {
            config,
            sockets,
            knet,
            ..
        } = *boot;
        let now = self.host(id).clock.local(self.now);
        let Some(node) = self.host(id).awake() else {
            return;
        };
        let read = Input::Reconfigure(Box::new(config.clone()));
        if node.handle_input(now, read).is_ok() {
            self.network.set_sockets(id, sockets);
            self.network.bind(id, bound);
            self.change_links(id, &config, knet.as_ref());
        }
        self.carry_out(id);
    }

    pub(crate) fn set_followed(&mut self, id: NodeId, is_followed: bool) {
        self.input(id, Input::Followed(is_followed));
    }

    pub(crate) fn set_clock_back(&mut self, id: NodeId, time: Duration) {
        self.host(id).clock.lose(time);
    }

    pub(super) fn restart(&mut self, id: NodeId) {
        if self.host(id).is_off() {
            self.start(id, Store::Kept);
        } else {
            self.host(id).restarts = true;
            self.leave(id);
        }
    }

    pub(super) fn pause(&mut self, node: NodeId) {
        let now = self.now;
        let host = self.host(node);
        if !host.is_off() && !host.paused {
            host.paused = true;
            let life = host.life;
            self.history.record(now, life, RecordKind::Paused);
        }
    }

    pub(super) fn stall(&mut self, node: NodeId) {
        if !self.host(node).is_off() {
            self.pause(node);
            self.network.stall(node);
        }
    }

    /// Resumes a process, which finds its deadlines passed and its socket full. The order in which it handles the two is random.
    pub(super) fn resume(&mut self, node: NodeId) {
        let now = self.now;
        let timers_first = self.rng.chance(500);
        let host = self.host(node);
        if !host.paused {
            return;
        }
        host.paused = false;
        let life = host.life;
        self.history.record(now, life, RecordKind::Resumed);
        for flight in self.network.resume(node) {
            self.flights.push(now, flight);
        }
        self.on_interface(node);
        // Agents may be faster than the node, or slower.
        if self.resources.has_deferred() && self.rng.chance(500) {
            self.catch_up(node);
        }
        if timers_first {
            self.input(node, Input::Timeout);
        }
        while let Some(datagram) = self.host(node).read_socket() {
            self.read(node, datagram);
        }
        for hint in std::mem::take(&mut self.host(node).hints) {
            self.input(node, Input::LinkHint(hint));
        }
        self.catch_up(node);
    }

    /// Handles a change of the interface in ringwright; corosync has to poll.
    pub(super) fn on_interface(&mut self, id: NodeId) {
        if self.host(id).paused {
            return;
        }
        let usable = self.network.is_usable(id);
        let bound = self.network.socket(id).map(|socket| socket.bound);
        match &self.hosts[&id].daemon {
            Daemon::Waits => self.find_address(id),
            Daemon::Runs(running) if running.implementation == Implementation::Ringwright => {
                match (bound, usable) {
                    (Some(Bound::Closed), true) => self.rebind(id),
                    (Some(Bound::Address), false) => {
                        self.network.bind(id, Bound::Closed);
                        self.record_event(id, RecordKind::Unbound);
                        self.lose_links(id);
                        self.input(id, Input::LinkHint(LinkHint::LinkDown));
                    }
                    _ => self.lose_links(id),
                }
            }
            _ => {}
        }
    }

    fn rebind(&mut self, id: NodeId) {
        self.network.bind(id, Bound::Address);
        if let Some(address) = self.network.socket(id).map(|socket| socket.address) {
            self.record_event(id, RecordKind::Bound(address));
        }
    }

    pub(super) fn on_token_loss(&mut self, id: NodeId) {
        let now = self.now;
        if let Some(interface_poll) = self.host(id).interface_poll() {
            interface_poll.on_token_loss(now);
        }
    }

    /// Handles a deadline of the node, and draws how late the next one is noticed. Otherwise nodes whose timers started together
    /// would stay in step for longer than real ones.
    pub(super) fn time_out(&mut self, id: NodeId) {
        let late = self.rng.duration(LATE_MAX);
        let host = self.host(id);
        if let Daemon::Runs(running) = &mut host.daemon {
            running.late = late;
        }
        self.input(id, Input::Timeout);
    }

    /// Runs the interface poll of a 2.x daemon, or the end of a wait that it caused.
    pub(super) fn poll(&mut self, id: NodeId) {
        let (now, interface) = (self.now, self.network.interface(id));
        let address = self.network.socket(id).map(|socket| socket.address);
        let is_usable =
            address.is_some_and(|address| interface.is_usable(address) || address.is_loopback());
        let Some(interface_poll) = self.host(id).interface_poll() else {
            return;
        };
        match interface_poll.check(now, is_usable) {
            PollOutcome::Unchanged => {}
            PollOutcome::GoesDeaf => {
                self.network.bind(id, Bound::Loopback);
                self.record_event(id, RecordKind::Deaf(LOCALHOST));
            }
            PollOutcome::Rebinds => {
                self.network.bind(id, Bound::Address);
                self.record_event(id, RecordKind::Deaf(address.unwrap_or(LOCALHOST)));
            }
            PollOutcome::Receives => match std::mem::take(&mut self.host(id).daemon) {
                Daemon::Deaf(boot, _) => self.launch(id, *boot),
                daemon => {
                    self.host(id).daemon = daemon;
                    self.rebind(id);
                }
            },
            PollOutcome::Aborts => self.end(id, RecordKind::Ended(Exit::Signal(6))),
        }
    }
}
