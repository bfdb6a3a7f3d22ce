//! The lifecycle of a simulated daemon on the `Step` engine: start, search for its address, pause,
//! reload, graceful leave and crash.
//!
//! The script commands for a node's process end up here.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use ringwright_node::unstable::Setup;
use ringwright_totem::{Input, LinkHint, NodeId, Stable};

use super::Step;
use super::host::{Daemon, LATE_MAX, Running};
use super::hosted::{Order, UnsyncedWrites};
use super::links::own_links;
use crate::history::RecordKind;
use crate::host::{Bound, Exit};
use crate::implementation::{Implementation, InterfacePoll, Libknet, PollOutcome};
use crate::script::{QdeviceChange, ScriptCommand, Store};
use crate::settings;
use crate::start::{Boot, Start};
use crate::world::World;

const LOCALHOST: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

impl Step {
    /// Starts a daemon, unless it is already running. It looks for its address after its startup
    /// delay.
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
        let incarnation = host.incarnation;
        host.daemon = Daemon::Loads(now + late);
        if store == Store::Lost {
            self.order(id, Order::WipeDisk);
            // Only the ring's state is meant to be lost, so the loop gets its resources back.
            self.resources.executor(id).written = None;
        }
        self.history
            .record(now, incarnation, RecordKind::Started(store));
        if late.is_zero() {
            self.find_address(id);
        }
    }

    /// Lets a starting daemon look for its own address, and then run, wait or exit.
    pub(super) fn find_address(&mut self, id: NodeId) {
        let interface = self.network.interface(id);
        let machine = self.hosts[&id].machine.as_ref();
        let start = settings::start(&self.settings, id, machine, interface);
        match start {
            Start::Runs(boot) => self.launch(id, *boot),
            Start::RunsOnLoopback(boot) => {
                self.network.set_sockets(id, boot.sockets.clone());
                self.network.bind(id, Bound::Loopback);
                let interface_poll = self.new_interface_poll(&boot, false);
                self.host(id).daemon = Daemon::SendOnly(boot, interface_poll);
                self.record_event(id, RecordKind::SendOnly(LOCALHOST));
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

    /// Creates the node and its links, and binds its sockets. The daemon exits with status 8 if the
    /// configuration is rejected.
    fn launch(&mut self, id: NodeId, boot: Boot) {
        let interface_poll = boot
            .implementation
            .falls_back_to_loopback()
            .then(|| self.new_interface_poll(&boot, true));
        if self.loops.as_ref().is_some_and(|loops| loops.hosts(&boot)) {
            self.launch_loop(id, boot, interface_poll);
            return self.change_qdevice(id, QdeviceChange::Start);
        }
        let (now, seed) = (self.now, self.rng.bits());
        let mut stable = self.host(id).stable;
        // A node's very first process has no ring ids to repeat. It starts from 0 here, so that
        // stories have short ids that can be compared with corosync's.
        if self.host(id).incarnation.number > 0 {
            stable = stable.or_random_ring_seq(seed);
        }
        let address = boot.address();
        let Boot {
            config,
            sockets,
            knet,
            implementation,
        } = boot;
        let resources = self.manager_settings(id);
        let config = config.with_preallocation(implementation == Implementation::Ringwright);
        let now = self.host(id).clock.local(now);
        self.note_timers(&config, knet.as_ref());
        let mut setup = Setup::new(config, stable, seed).with_resources(resources);
        let mut libknet = None;
        match knet {
            Some(knet) if implementation == Implementation::Ringwright => {
                setup.links = own_links(now, &setup.config, &knet);
                if setup.links.is_none() {
                    return self.end(id, RecordKind::Ended(Exit::Status(8)));
                }
            }
            Some(knet) => libknet = Some(Box::new(Libknet::new(now, setup.config.me(), &knet))),
            None => {}
        }
        let Ok(node) = setup.start(now) else {
            return self.end(id, RecordKind::Ended(Exit::Status(8)));
        };
        self.record_event(id, RecordKind::Bound(address));
        self.network.set_sockets(id, sockets);
        let running = Running {
            late: Duration::ZERO,
            node,
            implementation,
            interface_poll,
            libknet,
        };
        self.host(id).daemon = Daemon::Runs(Box::new(running));
        self.change_qdevice(id, QdeviceChange::Start);
        self.carry_out(id);
    }

    pub(super) fn record_event(&mut self, id: NodeId, kind: RecordKind) {
        let incarnation = self.host(id).incarnation;
        self.history.record(self.now, incarnation, kind);
    }

    /// Ends a daemon, if it is running.
    pub(super) fn end(&mut self, id: NodeId, how: RecordKind) {
        // A crash counts as a power failure for the disk, which is the harder case.
        let is_durable = how != RecordKind::Crashed || self.host(id).crash_at_store == Some(true);
        let writes = if is_durable {
            UnsyncedWrites::Flushed
        } else {
            UnsyncedWrites::AtRisk
        };
        self.end_with(id, how, writes);
    }

    /// Kills a daemon's process as SIGKILL does. Unlike the command `crash`, this keeps what the
    /// process has written without a sync.
    pub fn kill(&mut self, id: NodeId) {
        self.record_command(&ScriptCommand::Crash(id));
        self.end_with(id, RecordKind::Crashed, UnsyncedWrites::Cached);
    }

    /// Takes a machine's power away. Unlike after the command `crash`, the machine answers nothing
    /// and holds nothing. It needs the command `up` before its next start.
    pub fn power_off(&mut self, id: NodeId) {
        self.record_command(&ScriptCommand::Crash(id));
        if self.host(id).is_off() {
            // The page cache has outlived the process.
            self.order(id, Order::End(UnsyncedWrites::AtRisk));
        }
        self.switch_off(id, false);
        self.apply(&ScriptCommand::Down(id));
    }

    fn end_with(&mut self, id: NodeId, how: RecordKind, writes: UnsyncedWrites) {
        if self.host(id).is_off() {
            return;
        }
        self.order(id, Order::End(writes));
        let is_orderly = matches!(how, RecordKind::Left);
        self.record_event(id, how);
        self.host(id).end();
        // A machine that stands still can't close a connection.
        if self.network.is_stalled(id) {
            self.switch_off_qdevice(id);
        }
        self.change_qdevice(id, QdeviceChange::Kill);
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
        let Some(node) = self.host(id).responsive_node() else {
            return;
        };
        for input in [
            ringwright_node::Input::Timeout,
            ringwright_node::Input::Shutdown,
        ] {
            node.handle_input(now, input)
                .expect("a node that has left accepts these inputs");
        }
        assert_eq!((node.poll_output(), node.poll_timeout()), (None, None));
    }

    /// Makes a daemon shut down gracefully. A paused daemon ignores the request.
    pub(super) fn leave(&mut self, id: NodeId) {
        if self.host(id).responsive_node().is_some() {
            self.handle_input(id, ringwright_node::Input::Shutdown);
        } else if self.host(id).has_responsive_loop() {
            self.input(id, Input::Leave);
        } else if !self.host(id).paused {
            // The daemon hasn't got a working socket, so it exits without announcing that it
            // leaves.
            self.end(id, RecordKind::Left);
        }
    }

    /// Makes a running daemon reload its file. An invalid file changes nothing. If the node is no
    /// longer listed, ringwright leaves; corosync continues, but the others ignore it.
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
        if self.host(id).is_hosted() {
            return self.reconfigure_loop(id, boot);
        }
        let Boot {
            config,
            sockets,
            knet,
            ..
        } = *boot;
        let now = self.host(id).clock.local(self.now);
        let Some(node) = self.host(id).responsive_node() else {
            return;
        };
        let read = Input::Reconfigure(Box::new(config.clone()));
        if node.handle_request(now, read).is_ok() {
            self.network.set_sockets(id, sockets);
            self.network.bind(id, bound);
            self.change_links(id, &config, knet.as_ref());
        }
        self.carry_out(id);
    }

    pub(crate) fn set_followed(&mut self, id: NodeId, is_followed: bool) {
        self.input(id, Input::ConservativeTimeouts(is_followed));
    }

    pub(crate) fn set_clock_back(&mut self, id: NodeId, time: Duration) {
        self.order(id, Order::SetClockBack(time));
        self.host(id).clock.subtract_suspension(time);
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
            let incarnation = host.incarnation;
            self.history.record(now, incarnation, RecordKind::Paused);
            self.update_loop(node);
        }
    }

    pub(super) fn stall(&mut self, node: NodeId) {
        if !self.host(node).is_off() {
            self.pause(node);
            self.network.stall(node);
        }
    }

    /// Resumes a process, which finds its deadlines passed and its socket full. The order in which
    /// it handles the two is random.
    pub(super) fn resume(&mut self, node: NodeId) {
        let now = self.now;
        let timers_first = self.rng.chance(500);
        let host = self.host(node);
        if !host.paused {
            return;
        }
        host.paused = false;
        let incarnation = host.incarnation;
        self.history.record(now, incarnation, RecordKind::Resumed);
        for flight in self.network.resume(node) {
            self.flights.push(now, flight);
        }
        self.on_interface(node);
        // An event loop finds its timers and its datagrams by itself.
        if self.host(node).is_hosted() {
            return self.catch_up(node);
        }
        // The results of agents that finished during the pause may be handled before or after the
        // timers and datagrams.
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

    /// Tells a ringwright daemon that its interface has changed, as the kernel would. corosync
    /// isn't told, and has to poll.
    pub(super) fn on_interface(&mut self, id: NodeId) {
        self.update_loop(id);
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

    /// Handles a timer of the node, and draws how late the next timer will fire. Without that
    /// jitter, nodes whose timers started together would stay in lockstep for longer than real ones
    /// do.
    pub(super) fn time_out(&mut self, id: NodeId) {
        let late = self.rng.duration(LATE_MAX);
        let host = self.host(id);
        if let Daemon::Runs(running) = &mut host.daemon {
            running.late = late;
        }
        self.input(id, Input::Timeout);
    }

    /// Handles the deadline of the interface poll of a corosync 2.x daemon.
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
            PollOutcome::BecomesSendOnly => {
                self.network.bind(id, Bound::Loopback);
                self.record_event(id, RecordKind::SendOnly(LOCALHOST));
            }
            PollOutcome::Rebinds => {
                self.network.bind(id, Bound::Address);
                self.record_event(id, RecordKind::SendOnly(address.unwrap_or(LOCALHOST)));
            }
            PollOutcome::Receives => match std::mem::take(&mut self.host(id).daemon) {
                Daemon::SendOnly(boot, _) => self.launch(id, *boot),
                daemon => {
                    self.host(id).daemon = daemon;
                    self.rebind(id);
                }
            },
            PollOutcome::Aborts => self.end(id, RecordKind::Ended(Exit::Signal(6))),
        }
        self.update_loop(id);
    }
}
