//! The lifecycle of a simulated daemon on the `Turmoil` engine: start, search for its address, pause, reload, graceful leave and crash. It
//! mirrors the module `step::daemon`, but starts and crashes a turmoil host.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Arc, PoisonError};

use ringwright_node::unstable::manager::Settings as Resources;
use ringwright_step::history::RecordKind;
use ringwright_step::host::{Bound, Encryption, Exit, Socket};
use ringwright_step::implementation::{Implementation, InterfacePoll, PollOutcome};
use ringwright_step::script::Store;
use ringwright_step::settings;
use ringwright_step::start::{Boot, Start};
use ringwright_step::world::{Status, World};
use ringwright_totem::ring::PhaseName;
use ringwright_totem::{Instant, NodeId};
use ringwright_turmoil::Files;
use tokio::sync::mpsc;

use super::report::Reporter;
use super::software::{Request, StartParameters};
use super::{Daemon, TICK, Turmoil, host_name};

const LOCALHOST: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// Returns a daemon's sockets as the network sees them. knet checks its keys itself.
fn sockets(boot: &Boot, bound: Bound) -> impl Iterator<Item = Socket> {
    boot.sockets.iter().map(move |socket| Socket {
        encryption: boot
            .knet
            .as_ref()
            .map_or(socket.encryption, |_| Encryption::Plain),
        bound,
        ..socket.clone()
    })
}

impl Turmoil {
    pub(super) fn start(&mut self, node: NodeId, store: Store) {
        if !self.host(node).is_off() {
            return;
        }
        let implementation = self.host(node).implementation();
        let loaded = self.now() + implementation.startup_delay(&mut self.rng);
        let host = self.host(node);
        if store == Store::Lost {
            host.system.disk.restore(Files::default());
        }
        host.daemon = Daemon::Loads(loaded);
        self.record(node, RecordKind::Started(store));
        self.handle_deadlines(node);
    }

    fn try_start(&self, node: NodeId) -> Start {
        let machine = self.hosts[&node].machine.as_ref();
        settings::start(&self.settings, node, machine, self.network.interface(node))
    }

    fn find_address(&mut self, node: NodeId) {
        match self.try_start(node) {
            Start::Runs(boot) => self.launch(node, *boot),
            Start::RunsOnLoopback(boot) => {
                self.network
                    .set_sockets(node, sockets(&boot, Bound::Loopback));
                self.host(node).interface_poll = Some(self.new_interface_poll(&boot, false));
                self.host(node).daemon = Daemon::SendOnly(boot);
                self.record(node, RecordKind::SendOnly(LOCALHOST));
            }
            Start::Waits => {
                if !matches!(self.host(node).daemon, Daemon::Waits) {
                    self.host(node).daemon = Daemon::Waits;
                    self.record(node, RecordKind::Waits);
                }
            }
            Start::Ends(end) => self.end(node, RecordKind::Ended(end)),
        }
    }

    fn new_interface_poll(&self, boot: &Boot, is_usable: bool) -> InterfacePoll {
        let timing = boot.config.timing();
        InterfacePoll::start(
            self.now(),
            is_usable,
            timing.downcheck(),
            timing.consensus(),
        )
    }

    /// Hands the startup parameters to the node's turmoil host, and restarts that host so that it runs the production loop.
    fn launch(&mut self, node: NodeId, boot: Boot) {
        let is_ours = boot.implementation == Implementation::Ringwright;
        let resources = (is_ours && self.settings.managers.contains(&node)).then(|| {
            Resources::default()
                .with_unix_at_zero(1_700_000_000)
                .with_exact_leases(true)
                .with_secret([self.rng.bits(), self.rng.bits()])
        });
        self.network
            .set_sockets(node, sockets(&boot, Bound::Closed));
        let polls = boot.implementation.falls_back_to_loopback();
        let interface_poll = polls.then(|| self.new_interface_poll(&boot, true));
        let (give, orders) = mpsc::unbounded_channel();
        let (seed, channel) = (self.rng.bits(), self.report_sender.clone());
        let application = self.application.as_ref().map(Arc::clone);
        let host = self.host(node);
        let addresses = host.addresses.iter();
        let incarnation = StartParameters {
            boot,
            resources,
            system: host.system.clone(),
            addresses: addresses.map(|(ip, it)| (*ip, it.subscribe())).collect(),
            seed,
            orders,
            reporter: Reporter {
                incarnation: host.incarnation,
                channel,
            },
            application,
        };
        *host.slot.lock().unwrap_or_else(PoisonError::into_inner) = Some(incarnation);
        (host.daemon, host.interface_poll) = (Daemon::Runs(give), interface_poll);
        host.update_pause();
        self.sim.bounce(host_name(node));
    }

    /// Ends a daemon, if it is running. A crash is treated like a power failure, so writes in progress are lost.
    pub(super) fn end(&mut self, node: NodeId, how: RecordKind) {
        if self.host(node).is_off() {
            return;
        }
        self.sim.crash(host_name(node));
        let is_orderly = how != RecordKind::Crashed;
        self.record(node, how);
        self.network.set_sockets(node, None);
        self.network.resume(node);
        let host = self.host(node);
        if host.crash_at_store.take() == Some(true) || is_orderly {
            host.system.disk.flush();
        }
        host.update_disk();
        host.system.switch_off();
        host.kernel.forget_process();
        (host.daemon, host.paused) = (Daemon::Off, false);
        (host.status, host.interface_poll) = (None, None);
        host.incarnation.number += 1;
        if std::mem::take(&mut host.restarts) {
            self.start(node, Store::Kept);
        }
    }

    pub(super) fn leave(&mut self, node: NodeId) {
        let host = self.host(node);
        if host.paused {
            return;
        }
        if host.is_awake() {
            self.send_request(node, Request::Leave);
        } else {
            // The daemon hasn't got a working socket, so it exits without announcing that it leaves.
            self.end(node, RecordKind::Left);
        }
    }

    pub(super) fn restart(&mut self, node: NodeId) {
        if self.host(node).is_off() {
            self.start(node, Store::Kept);
        } else {
            self.host(node).restarts = true;
            self.leave(node);
        }
    }

    pub(super) fn set_paused(&mut self, node: NodeId, is_paused: bool) {
        let host = self.host(node);
        if host.is_off() || std::mem::replace(&mut host.paused, is_paused) == is_paused {
            return;
        }
        host.update_pause();
        if is_paused {
            self.record(node, RecordKind::Paused);
        } else {
            self.record(node, RecordKind::Resumed);
            for flight in self.network.resume(node) {
                self.flights.push(self.now(), flight);
            }
            self.on_interface(node);
        }
    }

    pub(super) fn stall(&mut self, node: NodeId) {
        if !self.host(node).is_off() {
            self.set_paused(node, true);
            self.network.stall(node);
        }
    }

    /// Makes a running daemon reload its file, like [`Step`](ringwright_step::Step).
    pub(super) fn reload(&mut self, node: NodeId) {
        let has_file = self.host(node).machine.is_some();
        let is_ours = self.host(node).implementation() == Implementation::Ringwright;
        match self.try_start(node) {
            Start::Runs(boot) if has_file => {
                let before = self.network.sockets(node).to_vec();
                let keep_binding = |socket: Socket| {
                    let same = before.iter().find(|it| it.address == socket.address);
                    let bound = same.map_or(Bound::Closed, |it| it.bound);
                    Socket { bound, ..socket }
                };
                let changed = sockets(&boot, Bound::Closed).map(keep_binding);
                self.network.set_sockets(node, changed);
                self.send_request(node, Request::Reconfigure(boot));
            }
            Start::Waits if is_ours => self.leave(node),
            _ => {}
        }
    }

    /// Tells a daemon which of its machine's addresses are usable.
    pub(super) fn on_interface(&mut self, node: NodeId) {
        let (host, interface) = (&self.hosts[&node], self.network.interface(node));
        for (address, watch) in &host.addresses {
            let usable = interface.is_usable(*address);
            watch.send_if_modified(|before| std::mem::replace(before, usable) != usable);
        }
        if matches!(host.daemon, Daemon::Waits) && !host.paused {
            self.find_address(node);
        }
    }

    /// Handles the deadlines outside the production code: a daemon that has finished loading looks for its address, and corosync 2.x checks
    /// its interface.
    pub(super) fn handle_deadlines(&mut self, node: NodeId) {
        let (now, host) = (self.now(), &self.hosts[&node]);
        if host.paused {
            return;
        }
        if matches!(host.daemon, Daemon::Loads(at) if at <= now) {
            return self.find_address(node);
        }
        let Some(interface_poll) = &host.interface_poll else {
            return;
        };
        let status = host.status.as_ref();
        let is_settled = |it: &Status| it.phase == PhaseName::Operational && it.members.len() > 1;
        let is_searching = !status.is_some_and(is_settled);
        // A deadline within the last tick is due now.
        let before = Instant::ZERO + now.since(Instant::ZERO + TICK);
        if interface_poll
            .deadline(before, is_searching)
            .is_some_and(|at| at <= now)
        {
            self.poll(node);
        }
    }

    /// Runs the interface poll of a corosync 2.x daemon, and applies its outcome.
    fn poll(&mut self, node: NodeId) {
        let (now, interface) = (self.now(), self.network.interface(node));
        let address = self.network.socket(node).map_or(LOCALHOST, |it| it.address);
        let is_usable = interface.is_usable(address) || address.is_loopback();
        let host = self.host(node);
        let outcome = host
            .interface_poll
            .as_mut()
            .map(|it| it.check(now, is_usable));
        host.update_pause();
        let (bound, record) = match outcome {
            None | Some(PollOutcome::Unchanged) => return,
            Some(PollOutcome::BecomesSendOnly) => {
                (Bound::Loopback, RecordKind::SendOnly(LOCALHOST))
            }
            Some(PollOutcome::Rebinds) => (Bound::Address, RecordKind::SendOnly(address)),
            Some(PollOutcome::Receives) => match &host.daemon {
                Daemon::SendOnly(boot) => {
                    let boot = Boot::clone(boot);
                    return self.launch(node, boot);
                }
                _ => (Bound::Address, RecordKind::Bound(address)),
            },
            Some(PollOutcome::Aborts) => return self.end(node, RecordKind::Ended(Exit::Signal(6))),
        };
        self.network.bind(node, bound);
        self.record(node, record);
    }
}
