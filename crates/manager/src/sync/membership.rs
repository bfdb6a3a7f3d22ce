//! The exchange that brings all members to the same state after a membership change.
//!
//! Each join or leave creates a new [`View`]. In it, every member sends a `Hello`, and the member
//! with the newest state then sends that state to the others. After that, the view is *settled*.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use bytes::Bytes;

use super::message::{Hello, InFlight, Message, PROTOCOL_VERSION, ViewId};
use crate::NodeId;
use crate::shared::SharedState;
use crate::shared::status::{NodeStatus, Presence};

/// Maximum number of messages kept while members settle.
const DEFERRED_MAX: usize = 1 << 16;

/// A membership of the group, and what its members have reported in it.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct View {
    /// The ring and the members that identify this membership.
    pub(crate) id: ViewId,
    /// True if this member has sent its `Hello`.
    pub(super) has_sent_hello: bool,
    /// The `Hello` of each member, as far as they have arrived.
    pub(crate) hellos: BTreeMap<NodeId, Hello>,
    /// The member whose state all members adopt. It is chosen once all `Hello` messages have
    /// arrived.
    state_source: Option<NodeId>,
    /// True once all members have the same state.
    pub(crate) settled: bool,
    /// Messages that arrived after their sender's `Hello`, but before the members had settled. They
    /// are handled afterwards.
    pub(crate) deferred: VecDeque<(NodeId, Message)>,
    /// Whether each member has reported that it is quorate.
    pub(crate) quorate: BTreeMap<NodeId, bool>,
    /// The term and the epochs of the configuration that each member has reported as stored.
    pub(crate) stored: BTreeMap<NodeId, (u64, (u64, u64))>,
    /// The actions that were running when a member sent its `Hello`, by member and attempt id.
    pub(crate) in_flight: BTreeMap<(NodeId, u64), InFlight>,
    /// How many transitions in a row were abandoned because a node attribute changed.
    pub(crate) attribute_aborts: u32,
}

impl View {
    pub(crate) fn new(id: ViewId) -> Self {
        Self {
            id,
            has_sent_hello: false,
            hellos: BTreeMap::new(),
            state_source: None,
            settled: false,
            deferred: VecDeque::new(),
            quorate: BTreeMap::new(),
            stored: BTreeMap::new(),
            in_flight: BTreeMap::new(),
            attribute_aborts: 0,
        }
    }

    /// Returns true if the view has settled, and every member has reported that it is quorate.
    pub(crate) fn is_quorate(&self) -> bool {
        self.settled
            && self
                .id
                .members
                .iter()
                .all(|node| self.quorate.get(node) == Some(&true))
    }

    /// Returns true if this member has sent its `Hello`. Anything that it sends earlier is ignored.
    pub(crate) fn has_sent_hello(&self) -> bool {
        self.has_sent_hello
    }

    /// Number of agents that each member runs at once, as far as reported.
    pub(crate) fn job_limits(&self) -> impl Iterator<Item = (NodeId, u32)> {
        self.hellos.iter().map(|(node, hello)| (*node, hello.jobs))
    }

    /// Returns true if all members have stored the configuration with this term and version.
    pub(crate) fn is_stored(&self, mark: (u64, (u64, u64))) -> bool {
        let mut members = self.id.members.iter();
        members.all(|node| self.has_stored(*node, mark))
    }

    /// Returns true if `node` has stored the configuration with this term and these epochs, or a
    /// later configuration.
    pub(crate) fn has_stored(&self, node: NodeId, mark: (u64, (u64, u64))) -> bool {
        self.stored.get(&node).is_some_and(|stored| *stored >= mark)
    }

    /// Returns the lowest and the highest protocol version in the members' `Hello` messages.
    pub(crate) fn protocol_versions(&self) -> (u32, u32) {
        let features = self.hellos.values().map(|hello| hello.status.feature);
        let low = features.clone().min().unwrap_or(PROTOCOL_VERSION);
        (low, features.max().unwrap_or(PROTOCOL_VERSION))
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
                if view == self.id && self.state_source == Some(from) && !self.settled =>
            {
                Received::State(state)
            }
            Message::Hello(_) | Message::Snapshot { .. } => Received::Nothing,
            message if self.settled => Received::Settled(message),
            Message::Change { id, .. } => Received::EarlyChange(id),
            // A message that comes before its sender's `Hello` is dropped, because the `Hello`
            // includes its effect.
            message if self.hellos.contains_key(&from) && self.deferred.len() < DEFERRED_MAX => {
                self.deferred.push_back((from, message));
                Received::Nothing
            }
            _ => Received::Nothing,
        }
    }

    /// Picks the member with the newest state. Returns that member, and true if all members have
    /// its state already.
    pub(crate) fn choose_state_source(&mut self) -> Option<(NodeId, bool)> {
        // The cluster id comes first. Terms and versions of different clusters can't be compared,
        // so the winning cluster's state is taken even if another cluster's numbers are higher.
        let history = winning_cluster_id(&self.hellos);
        let rank = |hello: &Hello| (hello.cluster_id == history, rank(hello));
        let newest = self.hellos.values().map(rank).max();
        let mut owners = self
            .hellos
            .iter()
            .filter(|(_, hello)| Some(rank(hello)) == newest);
        let (&owner, hello) = owners.next()?;
        self.state_source = Some(owner);
        let same = self
            .hellos
            .values()
            .all(|other| other.digest == hello.digest);
        Some((owner, same))
    }

    /// Returns the resources that a node may hold according to its `Hello` and its running actions.
    pub(crate) fn may_hold_on(&self, node: NodeId) -> BTreeSet<String> {
        let resource = |begun: &InFlight| begun.as_ref().map(|(resource, _)| resource.clone());
        let mut held: BTreeSet<String> = BTreeSet::new();
        let at_work = self.in_flight.iter().filter(|((at, _), _)| *at == node);
        held.extend(at_work.filter_map(|(_, begun)| resource(begun)));
        // If the membership never settled, the node's `Hello` is more recent than its status in the
        // shared state.
        if let Some(hello) = self.hellos.get(&node).filter(|_| !self.settled) {
            held.extend(hello.status.possibly_held().map(ToString::to_string));
            held.extend(hello.in_flight.values().filter_map(resource));
        }
        held
    }

    /// Takes each member's status, quorum and running actions from its `Hello`. `unleased_of`
    /// returns the resources that a member may hold without a lease.
    pub(crate) fn merge_hellos(
        &mut self,
        shared: &mut SharedState,
        mut unleased_of: impl FnMut(&SharedState, NodeId, &Hello) -> BTreeSet<String>,
    ) {
        let dc = self.id.members.first().copied();
        for (node, hello) in &self.hellos {
            let mut status = hello.status.clone();
            status.unleased = unleased_of(shared, *node, hello);
            status.presence = Presence::Member;
            for (resource, history) in &status.resources {
                if !history.may_hold() {
                    shared.possible_holders.not_held(*node, resource);
                }
            }
            shared.nodes.insert(*node, status);
            // The agreed time comes from one member's clock, so that all members make the same
            // plan. It never goes back.
            if dc == Some(*node) {
                shared.now = shared.now.max(hello.now);
            }
            self.quorate.insert(*node, hello.quorate);
            let in_flight = hello.in_flight.iter();
            self.in_flight
                .extend(in_flight.map(|(attempt, begun)| ((*node, *attempt), begun.clone())));
        }
    }

    /// Returns the members whose configuration belongs to another cluster.
    pub(crate) fn members_of_other_clusters(&self) -> impl Iterator<Item = NodeId> {
        let history = winning_cluster_id(&self.hellos);
        let hellos = self.hellos.iter();
        hellos
            .filter(move |(_, hello)| ![0, history].contains(&hello.cluster_id))
            .map(|(node, _)| *node)
    }

    /// Adds a status for each node in the members' nodelists that no member has ever seen. Nodes
    /// that are on the ring without a manager are left out, because they run no resources.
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

    /// Returns the members that kept running although a device reported them as fenced, and the
    /// members whose process was restarted. A restarted process is recognised by not having had a
    /// quorate ring yet.
    pub(crate) fn survivors_and_restarted(
        &self,
        shared: &SharedState,
    ) -> (Vec<NodeId>, Vec<NodeId>) {
        let nodes = &shared.nodes;
        let was_fenced = |node: &NodeId| {
            let status = nodes.get(node);
            // A host that is fenced by its watchdog isn't reset if it stops its services in time,
            // so its return is normal.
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
    /// The `Hello` messages of all members have now arrived.
    LastHello,
    /// The `Hello` of a quorate member has arrived, and others are still missing.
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

/// Returns the key by which the members' states are ordered from oldest to newest: the term, the
/// epochs, the last quorate ring, and the number of status changes.
fn rank(hello: &Hello) -> (u64, [u64; 2], u64, u64, u64) {
    let [admin_epoch, epoch, num_updates] = hello.version;
    (
        hello.term,
        [admin_epoch, epoch],
        hello.last_quorate_ring,
        num_updates,
        hello.config_digest,
    )
}

/// Returns the id of the cluster whose configuration wins if members come from different clusters:
/// the cluster with the most members, then a cluster that has been running, then the cluster with
/// the higher id.
fn winning_cluster_id(hellos: &BTreeMap<NodeId, Hello>) -> u64 {
    let support = |history: &u64| {
        let members = || hellos.values().filter(|hello| hello.cluster_id == *history);
        (
            members().count(),
            members().any(|hello| hello.last_quorate_ring != 0),
            *history,
        )
    };
    let all = hellos.values().map(|hello| hello.cluster_id);
    all.filter(|history| *history != 0)
        .max_by_key(support)
        .unwrap_or(0)
}
