//! Brings members to the same state. Each join or leave creates a new view, in which all members introduce themselves, and the
//! one with the newest state sends it to the other members.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::message::{FEATURE, Hello, InFlight, Message, ViewId};
use crate::NodeId;
use crate::shared::SharedState;
use crate::shared::status::{NodeStatus, Presence};

/// Maximum number of messages kept while members settle.
const LATE_MAX: usize = 1 << 16;

/// A membership of the group, and what its members have reported in it.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct View {
    pub(crate) id: ViewId,
    /// True if this member has introduced itself.
    pub(super) greeted: bool,
    pub(crate) hellos: BTreeMap<NodeId, Hello>,
    /// The member whose state all adopt, once all have introduced themselves.
    owner: Option<NodeId>,
    pub(crate) settled: bool,
    /// Messages that arrived after their sender's introduction, but before the members settled.
    pub(crate) late: VecDeque<(NodeId, Message)>,
    pub(crate) quorate: BTreeMap<NodeId, bool>,
    pub(crate) stored: BTreeMap<NodeId, (u64, (u64, u64))>,
    /// Actions that were running when a member introduced itself, by attempt.
    pub(crate) in_flight: BTreeMap<(NodeId, u64), InFlight>,
    /// Consecutive transitions abandoned because of attributes.
    pub(crate) disturbed: u32,
}

impl View {
    pub(crate) fn new(id: ViewId) -> Self {
        Self {
            id,
            greeted: false,
            hellos: BTreeMap::new(),
            owner: None,
            settled: false,
            late: VecDeque::new(),
            quorate: BTreeMap::new(),
            stored: BTreeMap::new(),
            in_flight: BTreeMap::new(),
            disturbed: 0,
        }
    }

    pub(crate) fn is_quorate(&self) -> bool {
        self.settled
            && self
                .id
                .members
                .iter()
                .all(|node| self.quorate.get(node) == Some(&true))
    }

    /// Returns true if this member has introduced itself. Anything it sends earlier is ignored.
    pub(crate) fn is_greeted(&self) -> bool {
        self.greeted
    }

    /// Number of agents that each member runs at once, as far as reported.
    pub(crate) fn jobs(&self) -> impl Iterator<Item = (NodeId, u32)> {
        self.hellos.iter().map(|(node, hello)| (*node, hello.jobs))
    }

    /// Returns true if all members have stored the configuration with this term and version.
    pub(crate) fn is_stored(&self, mark: (u64, (u64, u64))) -> bool {
        let mut members = self.id.members.iter();
        members.all(|node| self.has_stored(*node, mark))
    }

    pub(crate) fn has_stored(&self, node: NodeId, mark: (u64, (u64, u64))) -> bool {
        self.stored.get(&node).is_some_and(|stored| *stored >= mark)
    }

    /// Lowest and highest feature version of the members that have introduced themselves.
    pub(crate) fn features(&self) -> (u32, u32) {
        let features = self.hellos.values().map(|hello| hello.own.feature);
        let low = features.clone().min().unwrap_or(FEATURE);
        (low, features.max().unwrap_or(FEATURE))
    }

    /// Records a message as far as it concerns the membership, and returns what is left to do.
    pub(crate) fn receive(&mut self, from: NodeId, message: Message) -> Received {
        match message {
            Message::Hello(hello) if hello.view == self.id => {
                let is_quorate = hello.quorate;
                self.hellos.insert(from, *hello);
                if self.hellos.len() == self.id.members.len() {
                    Received::LastHello
                } else if is_quorate {
                    Received::QuorateHello
                } else {
                    Received::Nothing
                }
            }
            Message::Snapshot { view, state }
                if view == self.id && self.owner == Some(from) && !self.settled =>
            {
                Received::State(state)
            }
            Message::Hello(_) | Message::Snapshot { .. } => Received::Nothing,
            message if self.settled => Received::Settled(message),
            Message::Change { id, .. } => Received::EarlyChange(id),
            // Other senders include this in their introduction.
            message if self.hellos.contains_key(&from) && self.late.len() < LATE_MAX => {
                self.late.push_back((from, message));
                Received::Nothing
            }
            _ => Received::Nothing,
        }
    }

    /// Picks the member with the newest state. Returns that member, and true if all members have its state already.
    pub(crate) fn choose_owner(&mut self) -> Option<(NodeId, bool)> {
        let history = history(&self.hellos);
        let rank = |hello: &Hello| (hello.history == history, rank(hello));
        let newest = self.hellos.values().map(rank).max();
        let mut owners = self
            .hellos
            .iter()
            .filter(|(_, hello)| Some(rank(hello)) == newest);
        let (&owner, hello) = owners.next()?;
        self.owner = Some(owner);
        let same = self
            .hellos
            .values()
            .all(|other| other.digest == hello.digest);
        Some((owner, same))
    }

    /// Returns the resources that a node may hold according to its introduction.
    pub(crate) fn may_hold_on(&self, node: NodeId) -> BTreeSet<String> {
        let resource = |begun: &InFlight| begun.as_ref().map(|(resource, _)| resource.clone());
        let mut held: BTreeSet<String> = BTreeSet::new();
        let at_work = self.in_flight.iter().filter(|((at, _), _)| *at == node);
        held.extend(at_work.filter_map(|(_, begun)| resource(begun)));
        // If the membership never settled, the node's own introduction is more recent than its known status.
        if let Some(hello) = self.hellos.get(&node).filter(|_| !self.settled) {
            held.extend(hello.own.holdings().map(ToString::to_string));
            held.extend(hello.in_flight.values().filter_map(resource));
        }
        held
    }

    /// Takes each member's status, quorum and running actions from its introduction. `unleased_of` returns what a member may hold
    /// without a lease.
    pub(crate) fn merge_hellos(
        &mut self,
        shared: &mut SharedState,
        mut unleased_of: impl FnMut(&SharedState, NodeId, &Hello) -> BTreeSet<String>,
    ) {
        let dc = self.id.members.first().copied();
        for (node, hello) in &self.hellos {
            let mut status = hello.own.clone();
            status.unleased = unleased_of(shared, *node, hello);
            status.presence = Presence::Member;
            for (resource, history) in &status.resources {
                if !history.may_hold() {
                    shared.possible_holders.not_held(*node, resource);
                }
            }
            shared.nodes.insert(*node, status);
            if dc == Some(*node) {
                shared.now = shared.now.max(hello.now);
            }
            self.quorate.insert(*node, hello.quorate);
            let in_flight = hello.in_flight.iter();
            self.in_flight
                .extend(in_flight.map(|(attempt, begun)| ((*node, *attempt), begun.clone())));
        }
    }

    /// Returns the members whose configuration belongs to another installation.
    pub(crate) fn strangers(&self) -> impl Iterator<Item = NodeId> {
        let history = history(&self.hellos);
        let hellos = self.hellos.iter();
        hellos
            .filter(move |(_, it)| ![0, history].contains(&it.history))
            .map(|(node, _)| *node)
    }

    /// Adds the listed nodes that no member has ever seen. Nodes on the ring that don't introduce themselves run no resources.
    pub(crate) fn list_unseen(&self, shared: &mut SharedState, on_ring: &[NodeId]) {
        let nodes = &mut shared.nodes;
        nodes.retain(|_, status| status.presence != Presence::Unseen);
        let listed = self.hellos.values().flat_map(|hello| &hello.listed);
        for (node, name) in listed.filter(|(node, _)| !on_ring.contains(node)) {
            let unseen = || NodeStatus {
                presence: Presence::Unseen,
                ..NodeStatus::new(name, 0)
            };
            nodes.entry(*node).or_insert_with(unseen);
        }
    }

    /// Returns the members that kept running although a device reported them fenced, and the members that were restarted. A member
    /// that was restarted has had no quorate ring yet.
    pub(crate) fn survivors_and_restarted(
        &self,
        shared: &SharedState,
    ) -> (Vec<NodeId>, Vec<NodeId>) {
        let nodes = &shared.nodes;
        let was_fenced = |node: &NodeId| {
            let status = nodes.get(node);
            // A host that stops its services in time isn't reset by its watchdog.
            status.is_some_and(|status| {
                status.presence == Presence::Fenced && status.watchdog.is_none()
            })
        };
        let (back, restarted): (Vec<_>, Vec<_>) = self
            .hellos
            .iter()
            .partition(|(_, hello)| hello.last_quorate_ring != 0);
        let found = back.into_iter().map(|(node, _)| *node).filter(was_fenced);
        let found: Vec<_> = found.collect();
        let restarted: Vec<_> = restarted.into_iter().map(|(node, _)| *node).collect();
        (found, restarted)
    }
}

/// What a message asks of the manager, after the view has seen it.
pub(crate) enum Received {
    /// All members have now introduced themselves.
    LastHello,
    /// A quorate member has introduced itself, and other members have yet to.
    QuorateHello,
    /// The encoded state that all members adopt.
    State(Bytes),
    /// A message in a settled membership.
    Settled(Message),
    /// The id of a change that came before the members settled. Its sender has to send it again.
    EarlyChange(u64),
    /// The message was recorded, kept for later or ignored.
    Nothing,
}

/// Sort key for finding the newest state: the last agreement, the configuration, then the longest history.
fn rank(hello: &Hello) -> (u64, [u64; 2], u64, u64, u64) {
    let [admin_epoch, epoch, num_updates] = hello.version;
    (
        hello.term,
        [admin_epoch, epoch],
        hello.last_quorate_ring,
        num_updates,
        hello.base_digest,
    )
}

/// Returns the installation whose configuration counts: the installation of most members, then an installation that is running, then
/// the later installation.
fn history(hellos: &BTreeMap<NodeId, Hello>) -> u64 {
    let support = |history: &u64| {
        let members = || hellos.values().filter(|hello| hello.history == *history);
        (
            members().count(),
            members().any(|hello| hello.last_quorate_ring != 0),
            *history,
        )
    };
    let all = hellos.values().map(|hello| hello.history);
    all.filter(|history| *history != 0)
        .max_by_key(support)
        .unwrap_or(0)
}
