//! Tracks the membership view of every node during a trial, and computes the results from them: the
//! time without agreement, the number of views, and the exclusions of healthy nodes. It treats all
//! protocols alike.

use std::collections::BTreeSet;
use std::time::Duration;

use ringwright_map::VecMap;
use ringwright_totem::NodeId;

use super::spans::{Spans, uncovered};
use super::{Change, Outage, Period, Report};
use crate::digest::Digest;

/// What a scenario expects of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Role {
    /// The node must be in every healthy node's view.
    Healthy,
    /// The node must be in every view again soon, but others may drop it first.
    Restarting,
    /// The node has a fault but is reachable at times, so views may include it or not.
    Sick,
    /// The node is shutting down gracefully. It must disappear from all views, but a ring that
    /// includes it still works.
    Leaving,
    /// The node is stopped or unreachable, and must not be in any view.
    #[default]
    Gone,
}

/// What is known about one node.
#[derive(Debug, Default)]
struct ObservedNode {
    /// What the scenario expects of the node.
    role: Role,
    /// True while the node's host is stalled. Views may then include the node or not.
    is_stalled: bool,
    /// The members of the node's view, ascending; empty before the first view of its process.
    members: Vec<NodeId>,
    /// A digest of the members and the ring id, by which views are compared.
    view_id: u64,
    /// True from the loss of a ring until the next view.
    has_lost_ring: bool,
    /// When the node has synchronised its present ring; `None` until then.
    synchronised: Option<Duration>,
    /// The times in which the node had a working ring with at least half of the healthy nodes.
    ring: Spans,
    /// The times in which the node reported quorum.
    quorum: Spans,
    /// Since when the node has lacked quorum or, with gossip, a view of most nodes.
    gave_up: Option<Duration>,
    /// The healthy nodes that have dropped this node. It is listed itself if it has lost sight of
    /// the majority.
    dropped_by: BTreeSet<NodeId>,
}

impl ObservedNode {
    fn is_healthy(&self) -> bool {
        matches!(self.role, Role::Healthy | Role::Restarting)
    }

    fn set_majority(&mut self, has_majority: bool, at: Duration) {
        self.gave_up = self.gave_up.or(Some(at)).filter(|_| !has_majority);
    }
}

/// The views of all nodes.
#[derive(Debug, Default)]
pub(super) struct Views {
    /// Every node of the cluster.
    nodes: VecMap<NodeId, ObservedNode>,
    /// True if the views are Totem rings, which stop working while any member is silent.
    has_rings: bool,
    /// The times in which all healthy nodes had the same, correct view.
    agreement: Spans,
    /// The start of the current period; `None` while the cluster is still being prepared.
    period_start: Option<Duration>,
    /// The ids of the views that healthy nodes have changed to in the current period.
    seen: BTreeSet<u64>,
    /// The exclusions of healthy nodes in the current period.
    exclusions: u32,
}

impl Views {
    /// Begins with nodes that are all stopped.
    pub(super) fn new(nodes: &[NodeId]) -> Self {
        let nodes = nodes
            .iter()
            .map(|&id| (id, ObservedNode::default()))
            .collect();
        Self {
            nodes,
            ..Self::default()
        }
    }

    fn node(&mut self, id: NodeId) -> &mut ObservedNode {
        self.nodes.get_mut(&id).expect("a node of the cluster")
    }

    /// Changes what is expected of these nodes.
    pub(super) fn set_role(&mut self, ids: &[NodeId], role: Role, now: Duration) {
        for &id in ids {
            self.node(id).role = role;
        }
        self.judge_all(now);
    }

    /// Records that a host stalls, or runs again.
    pub(super) fn set_stalled(&mut self, id: NodeId, is_stalled: bool, now: Duration) {
        self.node(id).is_stalled = is_stalled;
        self.judge_all(now);
    }

    /// Returns true if this node could stall now: it is healthy and runs.
    pub(super) fn can_stall(&self, id: NodeId) -> bool {
        self.nodes[&id].role == Role::Healthy && !self.nodes[&id].is_stalled
    }

    /// Returns true if any host is stalled.
    pub(super) fn has_stall(&self) -> bool {
        self.nodes.values().any(|node| node.is_stalled)
    }

    /// Forgets the view of a process that ends.
    pub(super) fn forget(&mut self, id: NodeId, now: Duration) {
        let node = self.node(id);
        node.members.clear();
        node.view_id = 0;
        node.quorum.set(false, now);
        self.judge_all(now);
    }

    /// Returns true if the nodes have rings, and no healthy node reports quorum.
    pub(super) fn lacks_quorum(&self) -> bool {
        let mut healthy = self.nodes.values().filter(|node| node.is_healthy());
        self.has_rings && healthy.all(|node| node.quorum.since().is_none())
    }

    /// Returns true if quorum may still change: a node with quorum is synchronising, or hasn't
    /// noticed that it is cut off.
    pub(super) fn is_quorum_pending(&self) -> bool {
        let is_outdated =
            |it: &ObservedNode| it.role == Role::Gone && self.healthy_among(&it.members) > 0;
        self.nodes
            .values()
            .any(|it| it.quorum.since().is_some() && (it.synchronised.is_none() || is_outdated(it)))
    }

    /// Returns true if the protocol is gossip, and the view of node `id` still has most nodes.
    pub(super) fn is_gossip_outdated(&self, id: NodeId) -> bool {
        !self.has_rings && self.nodes[&id].gave_up.is_none()
    }

    /// Returns [`Measurement::cut_off_seconds`](super::Measurement::cut_off_seconds) for a node.
    pub(super) fn time_to_give_up(&self, id: NodeId) -> Option<Duration> {
        Some(self.nodes[&id].gave_up?.saturating_sub(self.period_start?))
    }

    /// Returns since when all healthy nodes have had the same, correct view; `None` if they don't.
    pub(super) fn agreed_since(&self) -> Option<Duration> {
        self.agreement.since()
    }

    /// Returns the time between `from` and `to` in which the healthy nodes had no common, correct
    /// view.
    pub(super) fn time_without_agreement(&self, from: Duration, to: Duration) -> Duration {
        uncovered([&self.agreement], from, to)
    }

    /// Takes in a node's report.
    pub(super) fn record(&mut self, report: Report) {
        let Report {
            at,
            node: id,
            change,
        } = report;
        let since = match change {
            Change::Quorum(has_quorum) => {
                self.node(id).set_majority(has_quorum, at);
                return self.node(id).quorum.set(has_quorum, at);
            }
            Change::Synchronised => {
                self.node(id).synchronised = Some(at);
                return;
            }
            Change::TokenReturned => {
                self.node(id).has_lost_ring = false;
                at
            }
            Change::RingLost { since } => {
                self.node(id).has_lost_ring = true;
                since
            }
            Change::View { members, ring } => {
                self.has_rings |= ring.is_some();
                if ring.is_none() {
                    let sees_most = 2 * members.len() > self.nodes.len();
                    self.node(id).set_majority(sees_most, at);
                }
                let view_id = view_id(&members, ring);
                if self.period_start.is_some() && self.nodes[&id].is_healthy() {
                    self.seen.insert(view_id);
                    self.count_exclusions(id, &members);
                }
                let node = self.node(id);
                (node.members, node.view_id, node.has_lost_ring) = (members, view_id, false);
                node.synchronised = None;
                at
            }
        };
        self.judge_ring(id, since);
        self.agreement.set(self.is_agreed(), since);
    }

    /// Counts the healthy nodes that become excluded as `observer` changes to the view `new`. A
    /// node counts once, however many others drop it, until all of them have it again.
    fn count_exclusions(&mut self, observer: NodeId, new: &[NodeId]) {
        let old = std::mem::take(&mut self.node(observer).members);
        // A restarting node doesn't count, or the other node of a pair would seem to have lost the
        // majority.
        let is_healthy = |id: &&NodeId| self.nodes[*id].role == Role::Healthy;
        let healthy = self.nodes.keys().filter(is_healthy).count();
        let [saw_most, sees_most] =
            [&old[..], new].map(|view| 2 * view.iter().filter(is_healthy).count() > healthy);
        for (&id, node) in &mut self.nodes {
            // An observer that no longer sees a majority has been excluded itself. The nodes
            // missing from its view don't count as excluded.
            let (had, has) = if id == observer {
                (saw_most, sees_most)
            } else {
                let has = !sees_most || new.binary_search(&id).is_ok();
                (old.binary_search(&id).is_ok(), has)
            };
            if has {
                node.dropped_by.remove(&observer);
            } else if had && node.role == Role::Healthy {
                self.exclusions += u32::from(node.dropped_by.is_empty());
                node.dropped_by.insert(observer);
            }
        }
    }

    fn healthy_among(&self, members: &[NodeId]) -> usize {
        let nodes = members.iter().map(|id| &self.nodes[id]);
        nodes.filter(|node| node.is_healthy()).count()
    }

    /// Re-evaluates every node's ring and the agreement, after a change of roles or stalls.
    fn judge_all(&mut self, now: Duration) {
        for id in self.nodes.keys().copied().collect::<Vec<_>>() {
            self.judge_ring(id, now);
        }
        self.agreement.set(self.is_agreed(), now);
    }

    /// Records whether a node has a working ring with at least half of the healthy nodes.
    fn judge_ring(&mut self, id: NodeId, at: Duration) {
        if !self.has_rings {
            return;
        }
        let node = &self.nodes[&id];
        let healthy = self.nodes.values().filter(|it| it.is_healthy()).count();
        let mut members = node.members.iter().map(|member| &self.nodes[member]);
        let works = node.is_healthy()
            && !node.has_lost_ring
            && 2 * self.healthy_among(&node.members) >= healthy
            && members.all(|member| !member.is_stalled && member.role != Role::Gone);
        self.node(id).ring.set(works, at);
    }

    /// Returns true if all healthy nodes that run have the same view, which has all of them and no
    /// node that is gone.
    fn is_agreed(&self) -> bool {
        let is_required = |node: &&ObservedNode| node.is_healthy() && !node.is_stalled;
        let mut required = self.nodes.values().filter(is_required);
        let Some(first) = required.clone().next() else {
            return false;
        };
        let is_correct = |(id, node): (&NodeId, &ObservedNode)| {
            let is_member = first.members.binary_search(id).is_ok();
            match node.role {
                // A ring can't pass its token through a stalled member. Gossip goes on.
                _ if node.is_stalled => !(is_member && self.has_rings),
                Role::Healthy | Role::Restarting => is_member,
                Role::Sick => true,
                Role::Leaving | Role::Gone => !is_member,
            }
        };
        required.all(|node| node.view_id == first.view_id && !node.has_lost_ring)
            && self.nodes.iter().all(is_correct)
    }

    /// Begins a new period of measurement. A node that is still excluded counts as one exclusion,
    /// or a cluster that has already fallen apart would look flawless.
    pub(super) fn begin_period(&mut self, now: Duration) {
        self.period_start = Some(now);
        self.seen.clear();
        let excluded = self
            .nodes
            .values()
            .filter(|node| !node.dropped_by.is_empty());
        self.exclusions = u32::try_from(excluded.count()).unwrap_or(u32::MAX);
    }

    /// Returns what has happened since [`Views::begin_period`], in which the nodes have sent these
    /// `bytes`.
    pub(super) fn period(&self, now: Duration, bytes: u64) -> Period {
        let from = self.period_start.expect("a period has begun");
        let healthy = || self.nodes.values().filter(|node| node.is_healthy());
        let outage = || Outage {
            without_ring: uncovered(healthy().map(|it| &it.ring), from, now).as_secs_f64(),
            without_quorum: uncovered(healthy().map(|it| &it.quorum), from, now).as_secs_f64(),
            ends_without_quorum: self.lacks_quorum(),
            victim_has_quorum: self
                .nodes
                .values()
                .any(|it| it.role == Role::Gone && it.quorum.since().is_some()),
            until_synchronised: healthy()
                .filter_map(|it| it.synchronised)
                .max()
                .unwrap_or(now)
                .saturating_sub(from)
                .as_secs_f64(),
        };
        Period {
            seconds: now.saturating_sub(from).as_secs_f64(),
            views: u32::try_from(self.seen.len()).unwrap_or(u32::MAX),
            exclusions: self.exclusions,
            bytes,
            outage: self.has_rings.then(outage),
        }
    }
}

fn view_id(members: &[NodeId], ring: Option<(NodeId, u64)>) -> u64 {
    let mut digest = Digest::default();
    let ring = ring.iter().flat_map(|(node, seq)| [node.0.into(), *seq]);
    for number in members.iter().map(|id| id.0.into()).chain(ring) {
        digest.number(number);
    }
    digest.0
}
