//! The state of the search: real votequorum services on a model of the ring.
//!
//! Any set of nodes may install a ring at any time, which breaks the rings that these nodes were
//! on. That covers cuts, merges and crashes. A ring delivers each member's messages in order and
//! to all members at once, and a broken ring delivers nothing.

use std::collections::VecDeque;
use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use ringwright_totem::quorum::{DEVICE, Options, Output, Votequorum, info_flag};
use ringwright_totem::wire::service::votequorum::{DeviceName, Message};
use ringwright_totem::{Instant, NodeId, RingId};

/// A set of nodes. Bit 0 stands for node 1.
pub(crate) type Set = u8;

/// The id of every ring. Without a sequence number, a history can return to an earlier state.
const RING: RingId = RingId::new(NodeId(1), 0);

/// Returns the id of the node with this index.
pub(crate) fn id(node: usize) -> NodeId {
    NodeId(u32::try_from(node).expect("few nodes") + 1)
}

/// Returns the indices of the nodes in a set.
pub(crate) fn indices(set: Set) -> impl Iterator<Item = usize> + Clone {
    (0..Set::BITS as usize).filter(move |node| set >> node & 1 == 1)
}

/// Returns the ids of the nodes in a set.
pub(crate) fn ids(set: Set) -> Vec<NodeId> {
    indices(set).map(id).collect()
}

/// Writes a set of nodes as `1+2`.
pub(crate) fn names(set: Set) -> String {
    let names: Vec<_> = ids(set).iter().map(NodeId::to_string).collect();
    names.join("+")
}

/// Something that can happen next. Nodes are given by their index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// These nodes install a ring.
    Form(Set),
    /// The node crashes, and starts alone.
    Restart(usize),
    /// The node starts alone with the next nodelist, or stops for good if that list lacks it.
    Upgrade(usize),
    /// The ring delivers the node's next message.
    Deliver(usize),
    /// The node's quorum device polls, with or without its vote.
    Poll(usize, bool),
    /// The node's timer expires: the window of `last_man_standing`, or its device's timeout.
    Timeout(usize),
    /// An operator sets the expected votes on the node.
    SetExpected(usize, u32),
    /// An operator sets the votes of the node.
    SetVotes(usize, u32),
}

impl Action {
    /// Returns a node of the only ring on which the action has outputs.
    fn node(self) -> usize {
        match self {
            Self::Form(set) => set.trailing_zeros() as usize,
            Self::Restart(node)
            | Self::Upgrade(node)
            | Self::Deliver(node)
            | Self::Poll(node, _)
            | Self::Timeout(node)
            | Self::SetExpected(node, _)
            | Self::SetVotes(node, _) => node,
        }
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Form(set) => write!(f, "ring {}", names(set)),
            Self::Restart(node) => write!(f, "{} restarts", id(node)),
            Self::Upgrade(node) => write!(f, "{} gets the next list", id(node)),
            Self::Deliver(node) => write!(f, "a message of {}", id(node)),
            Self::Poll(node, true) => write!(f, "vote for {}", id(node)),
            Self::Poll(node, false) => write!(f, "no vote for {}", id(node)),
            Self::Timeout(node) => write!(f, "timer of {}", id(node)),
            Self::SetExpected(node, votes) => write!(f, "{} expects {votes}", id(node)),
            Self::SetVotes(node, votes) => write!(f, "{} gets {votes} votes", id(node)),
        }
    }
}

/// How far a node has got with the synchronisation of its ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Phase {
    /// The node waits for its device.
    Waiting,
    /// The node's barrier follows this many of its queued messages.
    BarrierAfter(usize),
    /// The ring's votes are counted.
    Counted,
}

/// A running node.
#[derive(Clone, Debug)]
pub(crate) struct Host {
    /// The code under test.
    pub(crate) service: Votequorum,
    /// The members of the node's ring.
    pub(crate) ring: Set,
    /// False once a member has left that ring.
    is_intact: bool,
    /// The progress of the synchronisation.
    phase: Phase,
    /// Messages from the synchronisation, which the next ring drops as the engine does.
    sync_queue: VecDeque<Message>,
    /// Other messages, which wait until a ring has been synchronised.
    queue: VecDeque<Message>,
    /// The quorum that the node has last reported.
    pub(crate) is_quorate: bool,
}

impl Host {
    /// Returns true if the node's ring is installed, and its votes are counted.
    pub(crate) fn has_counted(&self) -> bool {
        self.is_intact && self.phase == Phase::Counted && self.queue.is_empty()
    }

    /// Returns true if the node counts the vote of its device.
    pub(crate) fn has_device_vote(&self) -> bool {
        let info = self.service.info(DEVICE);
        info.is_some_and(|info| info.flags & info_flag::DEVICE_CAST_VOTE != 0)
    }

    /// Returns true if the node may send again. Without this limit, the queues would be unbounded.
    /// What a node does on a broken ring, it may as well do just before that ring breaks.
    pub(crate) fn may_send(&self) -> bool {
        self.is_intact && self.queue.is_empty() && self.sync_queue.len() < 2
    }

    /// Returns true if the ring can deliver a message of this node.
    pub(crate) fn can_deliver(&self) -> bool {
        let queue = match self.phase {
            Phase::Counted => &self.queue,
            _ => &self.sync_queue,
        };
        self.is_intact && !queue.is_empty()
    }

    /// Lets the synchronisation go on, and takes the service's outputs.
    fn run(&mut self) {
        let is_done = self.phase == Phase::Waiting && self.service.sync_process();
        while let Some(output) = self.service.poll_output() {
            match output {
                // All nodes have the same votes and name for the device, so these messages change
                // nothing in any order.
                Output::Send(Message::QdeviceReg { .. }) => {}
                Output::Send(Message::NodeInfo(info)) if info.node == DEVICE => {}
                Output::Send(sent) if self.phase == Phase::Counted => self.queue.push_back(sent),
                Output::Send(sent) => self.sync_queue.push_back(sent),
                Output::Verdict { quorate, .. } => self.is_quorate = quorate,
                _ => {}
            }
        }
        if is_done {
            self.phase = Phase::BarrierAfter(self.sync_queue.len());
        }
    }

    fn hash_renamed(&self, order: &[NodeId], hasher: &mut Bytes) {
        self.service.hash_renamed(order, hasher);
        (self.is_intact, self.phase, self.is_quorate).hash(hasher);
        for queue in [&self.sync_queue, &self.queue] {
            queue.len().hash(hasher);
            // Each message is about its sender.
            for message in queue {
                match message {
                    Message::NodeInfo(info) => (info.votes, info.expected, info.flags).hash(hasher),
                    Message::Reconfigure { value, param, .. } => (value, param).hash(hasher),
                    other => unreachable!("{other:?} isn't queued"),
                }
            }
        }
    }
}

/// Collects bytes, and hashes them at once. That is several times faster than byte by byte.
#[derive(Default)]
struct Bytes(Vec<u8>);

impl Hasher for Bytes {
    fn write(&mut self, bytes: &[u8]) {
        self.0.extend_from_slice(bytes);
    }

    fn finish(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        hasher.write(&self.0);
        hasher.finish()
    }
}

/// All nodes.
#[derive(Clone, Debug)]
pub(crate) struct Cluster {
    /// Each node, unless its nodelist lacks it. States share the nodes in which they don't differ.
    pub(crate) hosts: Vec<Option<Arc<Host>>>,
    /// For each node, the index of its configuration.
    pub(crate) stages: Vec<usize>,
}

impl Cluster {
    /// Starts each of `count` nodes alone, with the first of `files`.
    pub(crate) fn new(count: usize, files: &[Options]) -> Self {
        let mut cluster = Self {
            hosts: vec![None; count],
            stages: vec![0; count],
        };
        (0..count).for_each(|node| cluster.restart(node, files));
        cluster
    }

    /// Returns the running nodes with their indices.
    pub(crate) fn running(&self) -> impl Iterator<Item = (usize, &Host)> + Clone {
        let hosts = self.hosts.iter().enumerate();
        hosts.filter_map(|(node, host)| Some((node, host.as_deref()?)))
    }

    /// Returns true if the node's new ring waits for the node's device.
    pub(crate) fn is_waiting(&self, node: usize) -> bool {
        let host = self.hosts[node].as_ref();
        host.is_some_and(|host| host.phase == Phase::Waiting)
    }

    /// Carries out an action. Returns `None` if votequorum refuses it.
    pub(crate) fn apply(&mut self, action: Action, files: &[Options]) -> Option<()> {
        match action {
            Action::Form(set) => self.form(set),
            Action::Restart(node) => self.restart(node, files),
            Action::Upgrade(node) => {
                self.stages[node] += 1;
                self.restart(node, files);
            }
            Action::Deliver(node) => self.deliver(node),
            Action::Poll(node, cast) => {
                let service = &mut self.host(node).service;
                let polled = service.poll_device(Instant::ZERO, &device(), cast, RING);
                polled.expect("the device is registered");
            }
            Action::Timeout(node) => {
                let late = Instant::ZERO + Duration::from_hours(1);
                self.host(node).service.on_timeout(late);
            }
            Action::SetExpected(node, votes) => self.host(node).service.set_expected(votes).ok()?,
            Action::SetVotes(node, votes) => {
                self.host(node).service.set_votes(id(node), votes).ok()?;
            }
        }
        self.run(action.node());
        Some(())
    }

    /// Delivers all messages that can be delivered, starting with the lowest node id.
    pub(crate) fn settle(&mut self) {
        let next = |cluster: &Self| {
            let sender = cluster.running().find(|(_, host)| host.can_deliver());
            sender.map(|(node, _)| node)
        };
        while let Some(node) = next(self) {
            self.deliver(node);
            self.run(node);
        }
    }

    /// Returns a hash that is the same for all states that differ only by one of `renamings`.
    pub(crate) fn fingerprint(&self, renamings: &[Vec<NodeId>]) -> u64 {
        let mut bytes = Bytes(Vec::with_capacity(1024));
        let mut hash = |order: &[NodeId]| {
            bytes.0.clear();
            for node in order.iter().map(|node| node.0 as usize - 1) {
                (self.stages[node], self.hosts[node].is_some()).hash(&mut bytes);
                if let Some(host) = &self.hosts[node] {
                    host.hash_renamed(order, &mut bytes);
                    host.ring.count_ones().hash(&mut bytes);
                }
            }
            bytes.finish()
        };
        if let [identity] = renamings {
            return hash(identity);
        }
        // A hash of each node by itself rules most renamings out cheaply.
        let alone: Vec<_> = (0..self.hosts.len())
            .map(|node| hash(&[id(node)]))
            .collect();
        let key = |order: &Vec<NodeId>| -> [u64; 5] {
            std::array::from_fn(|at| order.get(at).map_or(0, |node| alone[node.0 as usize - 1]))
        };
        let least = renamings.iter().map(key).min();
        let candidates = renamings.iter().filter(|order| Some(key(order)) == least);
        let hashes = candidates.map(|order| hash(order));
        hashes.min().expect("the identity is a renaming")
    }

    fn host(&mut self, node: usize) -> &mut Host {
        Arc::make_mut(self.hosts[node].as_mut().expect("the node runs"))
    }

    /// Breaks the rings of these nodes.
    fn leave(&mut self, set: Set) {
        for host in self.hosts.iter_mut().flatten() {
            if host.is_intact && host.ring & set != 0 {
                let host = Arc::make_mut(host);
                // The next ring drops the synchronisation anyway.
                (host.is_intact, host.phase) = (false, Phase::Counted);
                host.sync_queue.clear();
            }
        }
    }

    fn restart(&mut self, node: usize, files: &[Options]) {
        self.leave(1 << node);
        let options = &files[self.stages[node]];
        if options.nodes.iter().all(|(listed, _)| *listed != id(node)) {
            self.hosts[node] = None;
            return;
        }
        let (mut service, _) = Votequorum::new(id(node), options).expect("accepted options");
        // The device has registered, but needn't ever poll.
        if options.device.is_some() {
            service.register_device(&device()).expect("a new name");
        }
        while let Some(output) = service.poll_output() {
            if let Output::Send(message) = output {
                service.on_message(id(node), &message);
            }
        }
        self.hosts[node] = Some(Arc::new(Host {
            service,
            ring: 0,
            is_intact: false,
            phase: Phase::Counted,
            sync_queue: VecDeque::new(),
            queue: VecDeque::new(),
            is_quorate: false,
        }));
        self.form(1 << node);
        self.run(node);
        self.deliver(node);
        self.run(node);
    }

    fn form(&mut self, set: Set) {
        self.leave(set);
        let members = ids(set);
        for node in indices(set) {
            let host = self.host(node);
            (host.ring, host.is_intact, host.phase) = (set, true, Phase::Waiting);
            host.service.sync_init(Instant::ZERO, &members, RING);
        }
    }

    fn deliver(&mut self, sender: usize) {
        let host = self.host(sender);
        let message = match &mut host.phase {
            Phase::Counted => host.queue.pop_front(),
            Phase::Waiting => host.sync_queue.pop_front(),
            Phase::BarrierAfter(count) => {
                *count = count.saturating_sub(1);
                host.sync_queue.pop_front()
            }
        };
        let message = message.expect("a message is queued");
        for node in indices(host.ring) {
            self.host(node).service.on_message(id(sender), &message);
        }
    }

    /// Takes the outputs of a node's ring, and ends its synchronisation once all barriers are
    /// there.
    fn run(&mut self, node: usize) {
        let members = indices(self.hosts[node].as_ref().map_or(0, |host| host.ring));
        members.clone().for_each(|member| self.host(member).run());
        let is_done = |member| self.host(member).phase == Phase::BarrierAfter(0);
        if members.clone().all(is_done) {
            for member in members {
                let host = self.host(member);
                host.service.sync_activate();
                host.run();
                host.phase = Phase::Counted;
                host.queue.append(&mut host.sync_queue);
            }
        }
    }
}

fn device() -> DeviceName {
    DeviceName::new(b"device").expect("a short name")
}
