//! The realistic engine: the production loop of `ringwright` on turmoil's simulated hosts, clock and UDP.
//!
//! Slower than [`crate::Step`], and coarser: a tick is a millisecond, and a datagram takes at least two. [`World::supports`]
//! reports unsupported features. Sessions and events reach a client by different channels, so its records have the order of
//! messages and the order of configurations, but not the order between the two. Safety properties that need the latter are only
//! checked on the other engine; see [`SAFETY`].

mod host;
mod report;
mod socket;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, PoisonError, mpsc};
use std::time::Duration;

use ::turmoil::{Builder, Sim};
use ringwright::{MemoryStore, Node};
use ringwright_node::{Event, GroupName, Instant, NodeId, Stable, group};
use tokio::sync::{mpsc as orders, watch};

use crate::check::{Checker, agreed_order, at_most_once, lives, one_side, quorum, ring_ids};
use crate::history::{AppliedVerb, History, Incarnation, MessageId, RecordKind, Sent, payload};
use crate::host::{Cause, Losses};
use crate::implementation::Implementation;
use crate::rng::Rng;
use crate::script::{Script, Store, Verb};
use crate::settings::{self, Settings};
use crate::setup::{Machine, Setup};
use crate::start::Start;
use crate::world::{Status, Unsupported, World};
use host::{Application, Order, Slot};
use report::{HostReport, Reporter};
use socket::{InFlight, LATENCY_MAX, SharedInFlight, host_name, lock};

/// The properties that can be checked on this engine's histories.
pub const SAFETY: [Checker; 6] = [
    at_most_once::check,
    ring_ids::check,
    agreed_order::check,
    one_side::check,
    quorum::check,
    lives::check,
];

/// The maximum virtual time, longer than any test.
const DURATION_MAX: Duration = Duration::from_hours(1000);

struct Host {
    life: Incarnation,
    running: bool,
    /// The daemon starts again once it has ended.
    restarts: bool,
    /// The machine, unless it is a default one.
    machine: Option<Machine>,
    /// Reports whether its address is present.
    address: watch::Sender<bool>,
    status: Option<Status>,
    store: MemoryStore,
    slot: Slot,
    orders: Option<orders::UnboundedSender<Order>>,
}

/// A cluster of production loops.
pub struct Turmoil {
    settings: Arc<Settings>,
    sim: Sim<'static>,
    hosts: BTreeMap<NodeId, Host>,
    in_flight: SharedInFlight,
    reports: mpsc::Receiver<(NodeId, HostReport)>,
    report_sender: mpsc::Sender<(NodeId, HostReport)>,
    history: History,
    rng: Rng,
    application: Option<Application>,
}

impl World for Turmoil {
    const SAFETY: &'static [Checker] = &SAFETY;

    fn new(settings: &Settings) -> Self {
        let mut rng = Rng::new(settings.seed);
        let mut sim = Builder::new()
            .simulation_duration(DURATION_MAX)
            .min_message_latency(Duration::from_millis(1))
            .max_message_latency(LATENCY_MAX)
            .udp_capacity(1024)
            .rng_seed(rng.bits())
            .build();
        let mut hosts = BTreeMap::new();
        for node in settings.ids() {
            let slot = Slot::default();
            let software = Arc::clone(&slot);
            sim.host(host_name(node), move || host::run(Arc::clone(&software)));
            let host = Host {
                life: Incarnation { node, number: 0 },
                running: false,
                restarts: false,
                machine: settings
                    .setup
                    .as_ref()
                    .map(|setup| setup.machines[&node].clone()),
                address: watch::channel(true).0,
                status: None,
                store: MemoryStore::default(),
                slot,
                orders: None,
            };
            hosts.insert(node, host);
        }
        let (report_sender, reports) = mpsc::channel();
        Self {
            settings: Arc::new(settings.clone()),
            sim,
            hosts,
            in_flight: InFlight::new(settings.network(rng.bits())),
            reports,
            report_sender,
            history: History::default(),
            rng,
            application: None,
        }
    }

    fn now(&self) -> Instant {
        Instant::ZERO + self.sim.elapsed()
    }

    /// # Panics
    /// Panics if this engine doesn't [support](World::supports) the verb.
    fn apply(&mut self, verb: &Verb) {
        let runs = |node| self.hosts.get(&node).is_some_and(|host| host.running);
        let applied = AppliedVerb {
            at: self.now(),
            verb: verb.clone(),
            no_effect: verb.has_no_effect(runs, |_| false),
        };
        self.history.applied.push(applied);
        lock(&self.in_flight).network.apply(verb);
        match verb {
            Verb::Start { node, store } => self.start(*node, *store),
            Verb::Crash(node) => self.end(*node, RecordKind::Crashed),
            Verb::Leave(node) => self.leave(*node),
            Verb::Restart(node) => {
                if self.host(*node).running {
                    self.host(*node).restarts = true;
                    self.leave(*node);
                } else {
                    self.start(*node, Store::Kept);
                }
            }
            Verb::Reload(node) => self.order(*node, Order::Reload),
            Verb::Join { node, pid, group } => {
                self.order(*node, Order::Join(*pid, group_name(group)));
            }
            Verb::Send {
                node,
                pid,
                group,
                len,
            } => self.send(*node, *pid, group_name(group), *len),
            Verb::Down(node) | Verb::Flush(node) | Verb::Up(node) => self.update_address(*node),
            Verb::Key { node, .. } | Verb::File { node, .. } => {
                let settings = Arc::clone(&self.settings);
                if let Some(machine) = &mut self.host(*node).machine {
                    machine.change(verb, settings.setup.as_ref());
                }
            }
            Verb::Quit { node, pid, group } => {
                self.order(*node, Order::Quit(*pid, group_name(group)));
            }
            Verb::Link { .. }
            | Verb::Heal
            | Verb::DropNext { .. }
            | Verb::Twin { .. }
            | Verb::Forget(_) => {}
            Verb::Pause(_)
            | Verb::Resume(_)
            | Verb::CrashAtStore { .. }
            | Verb::When { .. }
            | Verb::Inject { .. } => panic!("this engine does not support: {verb}"),
        }
    }

    fn step(&mut self, limit: Instant) -> bool {
        if self.now() >= limit {
            return false;
        }
        if let Err(error) = self.sim.step() {
            panic!("a host failed at {}: {error}", self.now());
        }
        while let Ok((node, report)) = self.reports.try_recv() {
            self.on_report(node, report);
        }
        true
    }

    fn status(&self, node: NodeId) -> Option<Status> {
        self.hosts.get(&node)?.status.clone()
    }

    fn history(&self) -> &History {
        &self.history
    }

    fn losses(&self) -> Losses {
        let in_flight = lock(&self.in_flight);
        let mut losses = in_flight.network.losses().clone();
        for (at, flight) in in_flight.unreceived(self.now()) {
            losses.count(*at, flight.from, flight.to, Cause::NotBound);
        }
        losses
    }

    fn supports(settings: &Settings, script: &Script) -> Result<(), Unsupported> {
        let falls_back = |node: &NodeId| {
            let machine = settings
                .setup
                .as_ref()
                .and_then(|setup| setup.machines.get(node));
            machine.is_some_and(|machine| machine.implementation.falls_back_to_loopback())
        };
        if !settings.managers.is_empty() {
            return Err(Unsupported::Resources);
        }
        if settings.setup.as_ref().is_some_and(Setup::is_knet) {
            return Err(Unsupported::Knet);
        }
        let mut started = BTreeSet::new();
        for (_, verb) in script {
            match verb {
                Verb::Start { node, .. } | Verb::Restart(node) => {
                    started.insert(*node);
                }
                Verb::Pause(_) | Verb::Resume(_) => return Err(Unsupported::Pause),
                Verb::CrashAtStore { .. } | Verb::When { .. } => return Err(Unsupported::Moment),
                Verb::Inject { .. } => return Err(Unsupported::Stranger),
                // A daemon that isn't running yet doesn't poll, and it doesn't start without an address.
                Verb::Flush(node) if !started.contains(node) => {}
                Verb::Down(node) | Verb::Flush(node) if falls_back(node) => {
                    return Err(Unsupported::LoopbackRebind);
                }
                _ => {}
            }
        }
        Ok(())
    }
}

fn group_name(name: &str) -> GroupName {
    GroupName::try_from(name).expect("group names in scripts are short")
}

impl Turmoil {
    /// Creates a world in which an application runs next to every node, like a program that embeds it. `application` is called on
    /// the node's host at each start with the handle to its production loop, and the returned future is polled until it completes
    /// or the host crashes. tokio's clock advances in virtual time. If the future panics, so does the world.
    pub fn with_application<A: Future<Output = ()> + Send + 'static>(
        settings: &Settings,
        application: impl Fn(NodeId, Node) -> A + Send + Sync + 'static,
    ) -> Self {
        let mut world = Self::new(settings);
        world.application = Some(Arc::new(move |node, handle| {
            Box::pin(application(node, handle))
        }));
        world
    }

    fn host(&mut self, node: NodeId) -> &mut Host {
        self.hosts
            .get_mut(&node)
            .unwrap_or_else(|| panic!("{node:?} is not a node of this world"))
    }

    fn record(&mut self, node: NodeId, kind: RecordKind) {
        let (at, life) = (self.now(), self.host(node).life);
        self.history.record(at, life, kind);
    }

    fn start(&mut self, node: NodeId, store: Store) {
        if self.host(node).running {
            return;
        }
        let implementation = self
            .host(node)
            .machine
            .as_ref()
            .map_or(Implementation::Ringwright, |machine| machine.implementation);
        let loads = implementation.startup_delay(&mut self.rng);
        let (seed, channel) = (self.rng.bits(), self.report_sender.clone());
        let (give, take) = orders::unbounded_channel();
        let (settings, in_flight) = (Arc::clone(&self.settings), Arc::clone(&self.in_flight));
        let application = self.application.clone();
        let host = self.host(node);
        if store == Store::Lost && host.store.stable() != Stable::default() {
            host.store = MemoryStore::default();
        }
        let life = host::Incarnation {
            settings,
            machine: host.machine.clone(),
            loads,
            in_flight,
            address: host.address.subscribe(),
            seed,
            store: host.store.clone(),
            orders: take,
            reporter: Reporter { node, channel },
            application,
        };
        *host.slot.lock().unwrap_or_else(PoisonError::into_inner) = Some(life);
        host.orders = Some(give);
        host.running = true;
        self.record(node, RecordKind::Started(store));
        self.sim.bounce(host_name(node));
    }

    /// Ends a daemon, if it is running.
    fn end(&mut self, node: NodeId, how: RecordKind) {
        if !self.host(node).running {
            return;
        }
        self.sim.crash(host_name(node));
        self.record(node, how);
        let host = self.host(node);
        host.running = false;
        host.status = None;
        host.orders = None;
        host.life.number += 1;
        if std::mem::take(&mut self.host(node).restarts) {
            self.start(node, Store::Kept);
        }
    }

    fn leave(&mut self, node: NodeId) {
        if self.host(node).status.is_some() {
            self.order(node, Order::Leave);
        } else {
            // The node has no socket to announce its leave.
            self.end(node, RecordKind::Left);
        }
    }

    /// Makes a running daemon reload its file, like [`Step`](crate::Step).
    fn reload(&mut self, node: NodeId) {
        let machine = self.hosts[&node].machine.as_ref();
        let implementation =
            machine.map_or(Implementation::Ringwright, |machine| machine.implementation);
        let start = {
            let in_flight = lock(&self.in_flight);
            settings::start(
                &self.settings,
                node,
                machine,
                in_flight.network.interface(node),
            )
        };
        match start {
            Start::Runs(boot) => self.order(node, Order::Reconfigure(Box::new(boot.config))),
            Start::Waits if implementation == Implementation::Ringwright => self.leave(node),
            _ => {}
        }
    }

    /// Notifies a ringwright daemon if its address has become usable or unusable.
    fn update_address(&mut self, node: NodeId) {
        let usable = {
            let in_flight = lock(&self.in_flight);
            let interface = in_flight.network.interface(node);
            let meant = interface.configured_addresses().first();
            meant.is_some_and(|&address| interface.is_usable(address))
        };
        let address = &self.host(node).address;
        if *address.borrow() != usable {
            address.send_replace(usable);
        }
    }

    fn order(&mut self, node: NodeId, order: Order) {
        if let Some(orders) = &self.host(node).orders {
            // A node that is ending ignores orders.
            let _ = orders.send(order);
        }
    }

    fn send(&mut self, node: NodeId, pid: u32, group: GroupName, len: usize) {
        let life = self.host(node).life;
        let number = u32::try_from(self.history.sent.len()).expect("few messages");
        let message = MessageId(number);
        self.history.sent.push(Sent {
            life,
            pid,
            group: group.clone(),
            len,
        });
        let payload = payload(message, len);
        self.order(node, Order::Send(pid, group, message, payload));
    }

    fn on_report(&mut self, node: NodeId, report: HostReport) {
        if !self.host(node).running {
            return;
        }
        match report {
            HostReport::Event(event) => {
                let reload = matches!(event, Event::Reload { .. });
                self.record(node, RecordKind::Event(event));
                if reload {
                    self.reload(node);
                }
            }
            HostReport::Sent(message) => self.record(node, RecordKind::Sent(message)),
            HostReport::Status(status) => self.host(node).status = Some(*status),
            HostReport::Waits => self.record(node, RecordKind::Waits),
            HostReport::Bound(address) => self.record(node, RecordKind::Bound(address)),
            HostReport::Unbound => self.record(node, RecordKind::Unbound),
            HostReport::Ended(end) => self.end(node, RecordKind::Ended(end)),
            HostReport::Left => self.end(node, RecordKind::Left),
            HostReport::Group(group::Event::Message {
                group,
                from,
                payload,
            }) => {
                let message = self.history.recognise(from, &group, &payload);
                self.record(
                    node,
                    RecordKind::Delivered {
                        message,
                        from,
                        group,
                    },
                );
            }
            HostReport::Group(group::Event::Membership {
                group,
                members,
                joined,
                left,
            }) => self.record(
                node,
                RecordKind::Membership {
                    group,
                    members,
                    joined,
                    left,
                },
            ),
        }
    }
}
