//! Runs the [model of a quorum device](crate::device) on the `Step` engine: its processes, their
//! links, and their calls to the nodes.
//!
//! `corosync-qdevice` starts and ends with its daemon. It stands still while it is paused itself,
//! while its machine is stalled, and while it waits for a paused daemon to answer a poll.

use std::collections::VecDeque;
use std::time::Duration;

use ringwright_map::VecMap;
use ringwright_totem::{DeviceCall, DeviceName, Event, Input, Instant, NodeId, QuorumCall};

use super::Step;
use super::host::StepHost;
use crate::device::{Client, Options, Reply, Request, Ring, Server, Wire};
use crate::script::QdeviceChange;
use crate::setup::{Machine, Setup};

/// The time that a message or a notification takes.
const LATENCY: Duration = Duration::from_micros(500);
/// The time from the start of a daemon, or from a command, until `corosync-qdevice` registers. It
/// is an assumption.
const START_DELAY: Duration = Duration::from_millis(200);

/// The server, and each machine's part of the quorum device.
#[derive(Debug)]
pub(super) struct Devices {
    /// `corosync-qnetd`; `None` after it was killed.
    server: Option<Server>,
    /// Each machine's `corosync-qdevice` with its link.
    hosts: VecMap<NodeId, Qdevice>,
    /// The time at which something may be due.
    pub(super) next: Option<Instant>,
}

/// A machine's `corosync-qdevice`, and its link to the server.
#[derive(Debug, Default)]
struct Qdevice {
    /// The state of the process.
    process: Process,
    /// True between SIGSTOP and SIGCONT.
    is_paused: bool,
    /// True while nothing passes between the machine and the server.
    is_cut: bool,
    /// The messages on their way.
    wire: Wire,
    /// The node's last ring.
    ring: Option<Ring>,
    /// The node's events that the process hasn't read yet.
    events: VecDeque<Event>,
}

/// The state of a `corosync-qdevice`.
#[derive(Debug, Default)]
enum Process {
    /// The process isn't running.
    #[default]
    Off,
    /// The process registers with its node at this time.
    Starts(Instant),
    /// The process waits for the answer to its registration.
    Registers,
    /// The process is registered.
    Runs(Box<Client>),
}

impl Devices {
    /// Returns `None` if no machine's file has a device.
    pub(super) fn from_setup(setup: &Setup) -> Option<Self> {
        let ids = setup.machines.keys();
        let mut machines = setup.machines.values();
        machines.any(Machine::has_quorum_device).then(|| Self {
            server: Some(Server::default()),
            hosts: ids.map(|id| (*id, Qdevice::default())).collect(),
            next: None,
        })
    }

    fn wake_at(&mut self, at: Instant) {
        self.next = Some(self.next.map_or(at, |next| next.min(at)));
    }
}

impl Qdevice {
    /// Ends the process. Its kernel closes the connection.
    fn kill(&mut self) {
        if matches!(std::mem::take(&mut self.process), Process::Runs(_)) {
            self.wire.requests.push_back(Request::Close);
        }
        self.is_paused = false;
        self.events.clear();
    }
}

fn name() -> DeviceName {
    DeviceName::try_from("Qdevice").expect("a short name")
}

impl Step {
    /// Makes the devices look at what has changed.
    pub(super) fn wake_devices(&mut self) {
        if let Some(devices) = &mut self.devices {
            devices.wake_at(self.now + LATENCY);
        }
    }

    fn qdevice(&mut self, id: NodeId) -> Option<&mut Qdevice> {
        self.devices.as_mut()?.hosts.get_mut(&id)
    }

    /// Changes a machine's `corosync-qdevice` or its link.
    pub(super) fn change_qdevice(&mut self, id: NodeId, change: QdeviceChange) {
        self.wake_devices();
        let now = self.now;
        let has_node = self.hosts.get(&id).is_some_and(StepHost::is_launched);
        let Some(qdevice) = self.qdevice(id) else {
            return;
        };
        let is_off = matches!(qdevice.process, Process::Off);
        match change {
            QdeviceChange::Cut => qdevice.is_cut = true,
            QdeviceChange::Mend => qdevice.is_cut = false,
            QdeviceChange::Kill => qdevice.kill(),
            QdeviceChange::Start if is_off && has_node => {
                qdevice.process = Process::Starts(now + START_DELAY);
            }
            QdeviceChange::Start => {}
            QdeviceChange::Pause => qdevice.is_paused = !is_off,
            QdeviceChange::Resume => qdevice.is_paused = false,
        }
    }

    /// Ends a machine's `corosync-qdevice` without a word to the server, as a power failure does.
    pub(super) fn switch_off_qdevice(&mut self, id: NodeId) {
        if let Some(qdevice) = self.qdevice(id) {
            qdevice.kill();
            qdevice.wire = Wire::default();
        }
    }

    /// Starts or kills `corosync-qnetd`. A client whose link is cut only learns of the end once the
    /// link is mended.
    pub(super) fn change_qnetd(&mut self, runs: bool) {
        let Some(devices) = &mut self.devices else {
            return;
        };
        if runs {
            devices.server.get_or_insert_default();
        } else if devices.server.take().is_some() {
            for qdevice in devices.hosts.values_mut() {
                qdevice.wire.requests.clear();
                qdevice.wire.replies.push_back(Reply::Close);
            }
        }
    }

    /// Passes a node's event on to its `corosync-qdevice`.
    pub(super) fn notify_qdevice(&mut self, id: NodeId, event: &Event) {
        let (Event::Regular(_) | Event::Quorum { .. } | Event::DeviceRegistered(_)) = event else {
            return;
        };
        let Some(qdevice) = self.qdevice(id) else {
            return;
        };
        if let Event::Regular(ring) = event {
            let (id, members) = (ring.ring_id, ring.members.clone());
            qdevice.ring = Some(Ring { id, members });
        }
        if matches!(qdevice.process, Process::Registers | Process::Runs(_)) {
            qdevice.events.push_back(event.clone());
            self.wake_devices();
        }
    }

    /// Lets the server, and then each client, do what is due.
    pub(super) fn run_devices(&mut self) {
        let (now, Some(mut devices)) = (self.now, self.devices.take()) else {
            return;
        };
        if let Some(server) = &mut devices.server {
            for (&id, qdevice) in &mut devices.hosts {
                while self.is_linked(id, qdevice)
                    && let Some(request) = qdevice.wire.requests.pop_front()
                {
                    let was_client = server.clients().any(|client| client == id);
                    let is_refused = was_client && matches!(request, Request::Connect(..));
                    server.on_request(now, id, request);
                    // The rest was meant for the refused connection, not for the old one.
                    if is_refused {
                        qdevice.wire.requests.clear();
                    }
                }
            }
            server.on_timer(now);
            for (id, reply) in server.replies.drain(..) {
                let qdevice = devices.hosts.get_mut(&id).expect("a machine");
                qdevice.wire.replies.push_back(reply);
            }
        }
        devices.next = devices.server.as_ref().and_then(Server::deadline);
        self.devices = Some(devices);
        for id in self.settings.ids() {
            if let Some((at, devices)) = self.run_qdevice(id).zip(self.devices.as_mut()) {
                devices.wake_at(at);
            }
        }
    }

    /// Returns true if messages pass between a machine and the server.
    fn is_linked(&self, id: NodeId, qdevice: &Qdevice) -> bool {
        let interface = self.network.interface(id);
        let has_address = interface.is_up() && !interface.addresses().is_empty();
        has_address && !qdevice.is_cut && !self.network.is_stalled(id)
    }

    /// Lets a machine's `corosync-qdevice` take one step. Returns the time of the next; `None` if
    /// it waits for something else.
    fn run_qdevice(&mut self, id: NodeId) -> Option<Instant> {
        let (now, host, devices) = (self.now, &self.hosts[&id], self.devices.as_ref()?);
        let is_linked = self.is_linked(id, &devices.hosts[&id]);
        let is_listening = is_linked.then_some(devices.server.is_some());
        let qdevice = self.devices.as_mut()?.hosts.get_mut(&id)?;
        if qdevice.is_paused || self.network.is_stalled(id) {
            return None;
        }
        let client = match &mut qdevice.process {
            Process::Off => return None,
            Process::Starts(at) if now < *at => return Some(*at),
            Process::Starts(_) if host.paused => return None,
            Process::Starts(_) => {
                qdevice.process = Process::Registers;
                self.call_node(id, DeviceCall::Register(name()));
                return None;
            }
            Process::Registers => {
                let is_answer = |event: Event| event == Event::DeviceRegistered(Ok(()));
                let ring = qdevice.ring.clone()?;
                let machine = host.machine.as_ref().filter(|_| !host.paused)?;
                qdevice.events.drain(..).any(is_answer).then_some(())?;
                let client = Client::new(now, Options::read(&machine.config()), ring);
                qdevice.process = Process::Runs(Box::new(client));
                return Some(now + LATENCY);
            }
            Process::Runs(client) if host.paused && client.is_poll_due(now) => return None,
            Process::Runs(client) => client,
        };
        // A poll comes first: a process that was paused casts its old vote before it reads what has
        // happened meanwhile.
        if let Some((cast, ring_id)) = client.take_poll(now) {
            let name = name();
            let poll = DeviceCall::Poll {
                name,
                cast,
                ring_id,
            };
            self.call_node(id, poll);
            return Some(now + LATENCY);
        }
        for event in qdevice.events.drain(..) {
            match event {
                Event::Regular(ring) => {
                    let (id, members) = (ring.ring_id, ring.members);
                    client.on_ring(now, Ring { id, members });
                }
                Event::Quorum { quorate, .. } => client.on_quorum(now, quorate),
                _ => {}
            }
        }
        while is_linked && let Some(reply) = qdevice.wire.replies.pop_front() {
            client.on_reply(now, reply, &mut self.rng);
        }
        client.on_timer(now, is_listening, &mut self.rng);
        // The client confirms a vote only after it has polled the node with it.
        if client.is_poll_due(now) {
            return Some(now + LATENCY);
        }
        if client.requests.is_empty() {
            return Some(client.deadline());
        }
        qdevice.wire.requests.extend(client.requests.drain(..));
        Some(now + LATENCY)
    }

    /// Makes a call to a node. The device ignores errors: a poll may be for an old ring, or the
    /// file may allow no device.
    fn call_node(&mut self, id: NodeId, call: DeviceCall) {
        self.input(id, Input::Quorum(QuorumCall::Device(call)));
    }
}
