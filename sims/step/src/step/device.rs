//! Quorum devices: `corosync-qdevice` on each host, and the `corosync-qnetd` that gives its vote to one side of a cut.
//!
//! The server is on a separate network: only a host without a usable interface can't reach it. Its decisions are those observed
//! with corosync 3.1.7 and corosync-qdevice 3.0.3; see the tests.

use std::time::Duration;

use ringwright_map::VecMap;
use ringwright_stack::quorum::CallError;
use ringwright_stack::ring::PhaseName;
use ringwright_stack::{
    DeviceCall, DeviceName, Input, Instant, NodeId, QuorumCall, Rejected, RingId,
};

use super::Step;
use crate::setup::Setup;

/// The interval of the device's polls: half of `quorum.device.timeout`, 10 s by default.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// The time from a new ring to the server's answer, and between two attempts of a device.
const ANSWER_DELAY: Duration = Duration::from_millis(50);
/// The time after which the server disconnects a silent host.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(12);

/// The model of `corosync-qnetd`, which serves all hosts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Server {
    /// How the server decides which side gets its vote.
    algorithm: Algorithm,
    /// Which side wins among equals.
    tie_breaker: TieBreaker,
    /// The latest report of each connected host.
    clients: VecMap<NodeId, Client>,
}

/// `quorum.device.net.algorithm`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Algorithm {
    /// `ffsplit`: the largest side wins, but only if it has at least half of all nodes.
    HalfSplit,
    /// Last man standing: the largest side wins, even if it is a single node.
    LastMan,
}

/// `quorum.device.net.tie_breaker`: the node whose side wins among equals.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TieBreaker {
    /// The connected node with the lowest id.
    Lowest,
    /// The connected node with the highest id.
    Highest,
    /// This node.
    Node(NodeId),
}

/// A host's last message to the server.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Client {
    /// The id of the host's ring.
    ring: RingId,
    /// The members of that ring.
    members: Vec<NodeId>,
    /// The time at which the message arrived.
    heard: Instant,
}

impl Server {
    /// Returns the server named in the first file with a device.
    pub(super) fn from_setup(setup: &Setup) -> Option<Self> {
        let config = setup
            .machines
            .values()
            .find(|it| it.has_quorum_device())?
            .config();
        let text = |key: &str| format!("quorum.device.{key}");
        let algorithm = match config.cmap.text(&text("net.algorithm")) {
            Some("lms" | "2nodelms") => Algorithm::LastMan,
            _ => Algorithm::HalfSplit,
        };
        let tie_breaker = match config.cmap.text(&text("net.tie_breaker")) {
            Some("highest") => TieBreaker::Highest,
            Some(id) if id != "lowest" => TieBreaker::Node(NodeId(id.parse().ok()?)),
            _ => TieBreaker::Lowest,
        };
        Some(Self {
            algorithm,
            tie_breaker,
            clients: VecMap::new(),
        })
    }

    /// Records a host's ring. Returns true if it has changed.
    fn on_client(&mut self, node: NodeId, client: Client) -> bool {
        let ring = client.ring;
        let before = self.clients.insert(node, client);
        before.is_none_or(|before| before.ring != ring)
    }

    fn disconnect_silent(&mut self, now: Instant) {
        let is_heard = |client: &Client| now.since(client.heard) < CLIENT_TIMEOUT;
        self.clients.retain(|_, client| is_heard(client));
    }

    /// Returns whether a host's side has the vote; `None` while hosts on one side report different rings.
    fn vote(&self, node: NodeId, nodes: usize) -> Option<bool> {
        let own = self.clients.get(&node)?;
        let is_settled = |client: &Client| {
            let mut others = client.members.iter().filter_map(|id| self.clients.get(id));
            others.all(|other| other.ring == client.ring)
        };
        if !self.clients.values().all(is_settled) {
            return None;
        }
        let best = self
            .clients
            .values()
            .max_by_key(|client| self.rank(client))?;
        let is_enough = match self.algorithm {
            Algorithm::HalfSplit => 2 * best.members.len() >= nodes,
            Algorithm::LastMan => true,
        };
        Some(is_enough && best.ring == own.ring)
    }

    /// Ranks a side by its number of members, then by the number of them that are connected to the server, then by the tie breaker.
    fn rank(&self, side: &Client) -> (usize, usize, bool) {
        let heard = side
            .members
            .iter()
            .filter(|id| self.clients.contains_key(id));
        let breaker = match self.tie_breaker {
            TieBreaker::Lowest => self.clients.keys().next().copied(),
            TieBreaker::Highest => self.clients.keys().next_back().copied(),
            TieBreaker::Node(node) => Some(node),
        };
        let breaks = breaker.is_some_and(|node| side.members.contains(&node));
        (side.members.len(), heard.count(), breaks)
    }
}

impl Step {
    /// Makes a host's device contact the server soon, as after a new ring.
    pub(super) fn poll_device_soon(&mut self, id: NodeId) {
        let at = self.now + ANSWER_DELAY;
        if self.server.is_some() {
            self.host(id).device = Some(at);
        }
    }

    /// Makes a host's device contact the server, and vote.
    pub(super) fn ask_device(&mut self, id: NodeId) {
        self.host(id).device = Some(self.now + POLL_INTERVAL);
        let Some(node) = self.hosts[&id].node() else {
            return;
        };
        let ring = node.ring_id();
        let vote = if self.network.is_usable(id) {
            self.ask_server(id)
        } else {
            Some(false)
        };
        match vote {
            Some(cast) => self.poll_device(id, cast, ring),
            None => self.poll_device_soon(id),
        }
    }

    /// Reports a host's ring to the server, and returns its vote. If the ring is new, the other hosts get their votes too.
    fn ask_server(&mut self, id: NodeId) -> Option<bool> {
        let (server, node) = (self.server.as_mut()?, self.hosts[&id].node()?);
        let ring = node.engine().ring();
        let client = Client {
            ring: node.ring_id(),
            members: ring.members().to_vec(),
            heard: self.now,
        };
        let is_new = ring.phase() == PhaseName::Operational && server.on_client(id, client);
        // The server notices at once that a process ended, and later that a host is silent.
        server.clients.retain(|node, _| !self.hosts[node].is_off());
        server.disconnect_silent(self.now);
        let vote = server.vote(id, self.hosts.len());
        if is_new {
            let others: Vec<NodeId> = server.clients.keys().copied().collect();
            let others = others.into_iter().filter(|&node| node != id);
            others.for_each(|node| self.poll_device_soon(node));
        }
        vote
    }

    /// Casts the device's vote; registers the device first if necessary.
    fn poll_device(&mut self, id: NodeId, cast: bool, ring_id: RingId) {
        let name = DeviceName::try_from("Qdevice").expect("a short name");
        let poll = DeviceCall::Poll {
            name: name.clone(),
            cast,
            ring_id,
        };
        match self.call_device(id, poll) {
            Err(Rejected::Quorum(CallError::NotExist)) => {
                // Errors are ignored, as the device tries again.
                let _ = self.call_device(id, DeviceCall::Register(name));
                self.poll_device_soon(id);
            }
            Err(
                Rejected::Quorum(CallError::MessageError | CallError::TryAgain)
                | Rejected::Synchronising,
            ) => {
                self.poll_device_soon(id);
            }
            // The configuration doesn't allow the device.
            Ok(()) | Err(_) => {}
        }
    }

    fn call_device(&mut self, id: NodeId, call: DeviceCall) -> Result<(), Rejected> {
        let now = self.now;
        let host = self.host(id);
        let now = host.clock.local(now);
        let Some(node) = host.responsive_node() else {
            return Ok(());
        };
        let answer = node.handle_input(now, Input::Quorum(QuorumCall::Device(call)));
        self.carry_out(id);
        answer
    }
}
