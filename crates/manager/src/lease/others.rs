//! What this node knows about the leases of other nodes: how long they may be, and when each absent node last had evidence for them.
//!
//! A node gets evidence only from a majority. So while a majority has stayed with this node, no node that comes and goes can have
//! extended a lease unnoticed, and no such node delays a failover. The proof is in `docs/internals/invariants.md`, "One holder".

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_totem::ring::timing::Timing;
use serde::{Deserialize, Serialize};

use super::timers::Lengths;
use super::wait_of;
use crate::resource::AttemptId;
use crate::sync::message::{Absence, LeaseTerms};
use crate::{Instant, NodeId, RingId};

/// A node's promise about the length of its leases.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Promise {
    /// No lease of the node is longer. Zero if the node holds none.
    longest: Duration,
    /// The length that the node would give to a lease; `None` if another member has passed the promise on.
    length: Option<Duration>,
    /// When this node learnt of the promise.
    learnt: Instant,
}

/// What is known about one node.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct Other {
    /// Since when the node has been on each ring of this node; `None` while it is absent.
    joined: Option<Instant>,
    /// When this node last accepted a token on a ring that included the node.
    seen: Instant,
    /// When this node last supported the node where other members can't have noticed: by a voucher, or on a ring that failed to form.
    supported_here: Option<Instant>,
    /// The latest such support that any member has reported.
    supported: Instant,
    /// While the node is absent or its process is new: a time after which it has had no evidence from a token.
    silent: Instant,
    /// True if the node's limit for leases is part of the shared state.
    is_known: bool,
    /// The node's last promise, unless the node may have replaced it without this node.
    promise: Option<Promise>,
    /// The request to the node's host to release its leases, and when the host did so. Only valid for this ring, since a
    /// joining node may have let it start again.
    revoked: Option<(AttemptId, Option<Instant>)>,
}

/// What is known about the leases of all nodes that are or were in the nodelist. A removed node may still have a lease.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Others {
    /// When this process started. It knows nothing about earlier times.
    start: Instant,
    /// The least wait for a node that no member knows.
    unknown: Duration,
    /// When any node last joined this node's ring.
    last_join: Instant,
    /// The time since which every quorate ring has had a member that stayed with this node.
    steady: Instant,
    /// No majority counts as steady before this time, because quorum was then counted otherwise.
    steady_min: Instant,
    /// The installed ring.
    ring: RingId,
    /// The ring of the last token, when that token was accepted, and the ring's members if they are known.
    last_token: Option<(RingId, Instant, Option<Vec<NodeId>>)>,
    /// Each node, including this node.
    nodes: BTreeMap<NodeId, Other>,
}

/// Returns the time that was `age` before `now`, or the clock's origin.
fn ago(now: Instant, age: Duration) -> Instant {
    Instant::ZERO + now.since(Instant::ZERO).saturating_sub(age)
}

impl Others {
    /// `timing` determines the longest lease assumed for nodes that no member knows.
    pub(crate) fn new(nodes: impl Iterator<Item = NodeId>, timing: &Timing, now: Instant) -> Self {
        let mut others = Self {
            start: now,
            unknown: Duration::ZERO,
            last_join: now,
            steady: now,
            steady_min: now,
            ring: RingId::default(),
            last_token: None,
            nodes: BTreeMap::new(),
        };
        others.reconfigure(nodes, timing);
        others
    }

    /// Applies a changed nodelist or timers. Nodes that haven't received the change may still give leases by the old timers, and
    /// count a majority of the old nodelist.
    pub(crate) fn reconfigure(&mut self, nodes: impl Iterator<Item = NodeId>, timing: &Timing) {
        for node in nodes {
            self.node(node);
        }
        self.distrust_earlier_majorities();
        let limit = Lengths::new(timing, false).limit;
        self.unknown = self.unknown.max(wait_of(limit));
    }

    /// Notes that a majority of the present nodelist may not have been needed for quorum so far.
    pub(crate) fn distrust_earlier_majorities(&mut self) {
        self.steady_min = self.last_join;
    }

    fn node(&mut self, node: NodeId) -> &mut Other {
        self.nodes.entry(node).or_insert(Other {
            seen: self.start,
            silent: self.start,
            ..Other::default()
        })
    }

    /// Returns the time by which the leases of an earlier process on this host have ended, if none is longer than `longest`.
    pub(crate) fn leftovers_end(&self, longest: Duration) -> Instant {
        self.start + self.unknown.max(wait_of(longest))
    }

    /// This node accepted a token of `ring` at this time. `members` returns that ring's members, if they are still known.
    pub(crate) fn on_token(
        &mut self,
        ring: RingId,
        accepted: Instant,
        members: impl FnOnce() -> Option<Vec<NodeId>>,
    ) {
        match &mut self.last_token {
            Some((last, at, _)) if *last == ring => *at = accepted,
            _ => {
                self.close_ring();
                self.last_token = Some((ring, accepted, members()));
            }
        }
    }

    /// Notes when the members of the last token's ring were last seen, because this node has left that ring.
    fn close_ring(&mut self) {
        let Some((ring, at, members)) = self.last_token.take() else {
            return;
        };
        for (node, other) in &mut self.nodes {
            if members.as_ref().is_none_or(|all| all.contains(node)) {
                other.seen = at;
                // Other members may have installed a ring that this node gave up. This node's next ring doesn't show that it was
                // away, so it has to say so. This node may also have vouched since that token, while the ring was stuck.
                if ring != self.ring {
                    other.supported_here = other.supported_here.max(Some(at));
                }
            }
        }
    }

    /// A ring was installed. `joined` are its members that weren't on this node's last ring. `is_majority` returns true for nodes
    /// that include a member of every quorate ring.
    pub(crate) fn on_ring(
        &mut self,
        now: Instant,
        ring: RingId,
        (members, joined): (&[NodeId], &[NodeId]),
        is_majority: impl Fn(&[NodeId]) -> bool,
    ) {
        if self.last_token.as_ref().is_some_and(|last| last.0 != ring) {
            self.close_ring();
        }
        self.ring = ring;
        if !joined.is_empty() {
            self.last_join = now;
        }
        for (node, other) in &mut self.nodes {
            let stayed = other.joined.filter(|_| !joined.contains(node));
            other.joined = members.contains(node).then(|| stayed.unwrap_or(now));
        }
        let steady = self.find_steady(is_majority);
        self.steady = steady;
        for other in self.nodes.values_mut() {
            other.revoked = None;
            // Until `steady`, a quorate ring may have existed without this node. Any node may have had evidence there, and may have
            // replaced its promise.
            other.promise = other.promise.filter(|promise| promise.learnt > steady);
            if other.joined.is_none() {
                other.silent = other.seen.max(steady);
            }
        }
    }

    /// Returns the time since which every quorate ring has had a member that stayed with this node.
    pub(crate) fn steady_since(&self) -> Instant {
        self.steady
    }

    fn find_steady(&self, is_majority: impl Fn(&[NodeId]) -> bool) -> Instant {
        let members = self.nodes.iter();
        let mut by_age: Vec<_> = members
            .filter_map(|(node, other)| Some((other.joined?, *node)))
            .collect();
        by_age.sort_unstable();
        let (times, nodes): (Vec<_>, Vec<_>) = by_age.into_iter().unzip();
        let youngest_needed = (0..nodes.len()).find(|last| is_majority(&nodes[..=*last]));
        // Where less than a majority can be quorate, any node that joins may come from a quorate ring.
        youngest_needed.map_or(self.last_join, |last| times[last].max(self.steady_min))
    }

    /// A member left the group. If it is still on the ring, it was restarted, and its evidence may be as recent as now.
    pub(crate) fn on_departed(&mut self, now: Instant, node: NodeId) {
        let other = self.node(node);
        if other.joined.is_some() {
            other.silent = now;
        }
    }

    /// A node's limit for leases has become part of the shared state.
    pub(crate) fn on_introduced(&mut self, node: NodeId) {
        self.node(node).is_known = true;
    }

    /// A node has stated its terms.
    pub(crate) fn on_terms(&mut self, now: Instant, node: NodeId, terms: &LeaseTerms) {
        // A new process that hasn't started anything adds nothing to what its predecessor has promised.
        if terms.promise.is_none() && !terms.holds {
            return;
        }
        self.node(node).promise = terms.promise.map(|length| Promise {
            longest: if terms.holds { length } else { Duration::ZERO },
            length: Some(length),
            learnt: now,
        });
    }

    /// Returns the shortest length that any of these nodes would give to a lease.
    pub(crate) fn shortest_promise(&self, nodes: &[NodeId]) -> Option<Duration> {
        let length = |node| self.nodes.get(node)?.promise?.length;
        nodes.iter().filter_map(length).min()
    }

    /// This node vouches for another node.
    pub(crate) fn on_vouching(&mut self, now: Instant, holder: NodeId) {
        self.node(holder).supported_here = Some(now);
    }

    /// Returns the nodes that this node has supported where other members can't have noticed, each with the time since.
    pub(crate) fn support(&self, now: Instant) -> Vec<(NodeId, Duration)> {
        let age =
            |(node, other): (&NodeId, &Other)| Some((*node, now.since(other.supported_here?)));
        self.nodes.iter().filter_map(age).collect()
    }

    /// A member has reported its [`Self::support`].
    pub(crate) fn on_support(&mut self, now: Instant, support: &[(NodeId, Duration)]) {
        for (node, age) in support {
            if let Some(other) = self.nodes.get_mut(node) {
                other.supported = other.supported.max(ago(now, *age));
            }
        }
    }

    /// Returns the installed ring, and what this node knows about the known nodes outside it.
    pub(crate) fn absences(&self, now: Instant) -> (RingId, Vec<Absence>) {
        let nodes = self.nodes.iter();
        let absent = nodes.filter(|(_, other)| other.joined.is_none() && other.is_known);
        let absences = absent.map(|(node, other)| Absence {
            node: *node,
            silent_for: now.since(other.silent),
            longest: other.promise.map(|promise| promise.longest),
        });
        (self.ring, absences.collect())
    }

    /// A member has reported its [`Self::absences`]. A node that has just joined thus waits no longer than the members that stayed.
    pub(crate) fn on_absences(&mut self, now: Instant, (ring, absences): &(RingId, Vec<Absence>)) {
        // A report from an earlier ring says nothing about the time since.
        for absence in absences.iter().filter(|_| *ring == self.ring) {
            let Some(other) = self.nodes.get_mut(&absence.node) else {
                continue;
            };
            other.is_known = true;
            other.silent = other.silent.min(ago(now, absence.silent_for));
            other.promise = other.promise.or(absence.longest.map(|longest| Promise {
                longest,
                length: None,
                learnt: now,
            }));
        }
    }

    /// Returns a time after which an absent node has had no evidence.
    pub(crate) fn silent_since(&self, node: NodeId) -> Instant {
        let other = self.nodes.get(&node);
        other.map_or(self.last_join, |other| other.silent.max(other.supported))
    }

    /// Returns when a node's leases have certainly expired. `longest` is the longest lease of any node that the members know.
    fn free(&self, node: NodeId, longest: Duration) -> Instant {
        let other = self.nodes.get(&node).copied().unwrap_or_default();
        let wait = match other.promise {
            Some(promise) => wait_of(promise.longest),
            None if other.is_known => wait_of(longest),
            None => wait_of(longest).max(self.unknown),
        };
        let over = self.silent_since(node) + wait;
        let revoked = other.revoked.and_then(|(_, at)| at);
        revoked.map_or(over, |revoked| revoked.min(over))
    }

    /// Returns when the leases of all `holders` have expired. `None` stands for all nodes that aren't `members`.
    pub(crate) fn free_at(
        &self,
        holders: Option<&BTreeSet<NodeId>>,
        members: &[NodeId],
        longest: Duration,
    ) -> Option<Instant> {
        let free = |node: &NodeId| self.free(*node, longest);
        if let Some(holders) = holders {
            return holders.iter().map(free).max();
        }
        let absent = self.nodes.keys().filter(|node| !members.contains(node));
        absent.map(free).max()
    }

    /// Returns absent nodes whose hosts haven't been asked to release their leases: those in `holders`, or all if it is empty.
    pub(crate) fn not_yet_revoked(&self, holders: &BTreeSet<NodeId>) -> Vec<NodeId> {
        let nodes = self.nodes.iter();
        let unasked = nodes.filter(|(_, other)| other.joined.is_none() && other.revoked.is_none());
        unasked
            .map(|(node, _)| *node)
            .filter(|node| holders.is_empty() || holders.contains(node))
            .collect()
    }

    /// The host of a node was asked to release its leases.
    pub(crate) fn revoke(&mut self, node: NodeId, attempt: AttemptId) {
        self.node(node).revoked = Some((attempt, None));
    }

    /// A host released its leases. Returns its node, if this ring asked for it.
    pub(crate) fn on_revoked(&mut self, now: Instant, attempt: AttemptId) -> Option<NodeId> {
        let mut nodes = self.nodes.iter_mut();
        let (node, other) =
            nodes.find(|(_, other)| other.revoked.is_some_and(|(asked, _)| asked == attempt))?;
        other.revoked = Some((attempt, Some(now)));
        Some(*node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONGEST: Duration = Duration::from_secs(30);
    const SHORT: Duration = Duration::from_secs(1);

    fn at(ms: u64) -> Instant {
        Instant::from_nanos(ms * 1_000_000)
    }

    fn ids(ids: &[u32]) -> Vec<NodeId> {
        ids.iter().copied().map(NodeId).collect()
    }

    fn ring(ms: u64) -> RingId {
        RingId::new(NodeId(1), ms)
    }

    /// Installs a ring at this time, in a cluster of five.
    fn install(others: &mut Others, ms: u64, members: &[u32], joined: &[u32]) {
        others.on_token(ring(ms), at(ms), || Some(ids(members)));
        let nodes = (&ids(members)[..], &ids(joined)[..]);
        others.on_ring(at(ms), ring(ms), nodes, |nodes| nodes.len() > 2);
    }

    fn terms(promise: Option<Duration>, holds: bool) -> LeaseTerms {
        LeaseTerms {
            limit: LONGEST,
            promise,
            holds,
            unleased: BTreeSet::new(),
        }
    }

    fn new(ms: u64) -> Others {
        Others::new((1..=5).map(NodeId), &Timing::new(5), at(ms))
    }

    /// Node 1 of five. Node 4 has promised short leases, and its last token came at 1,000 ms.
    fn after_the_loss_of_node_4() -> Others {
        let mut others = new(0);
        install(&mut others, 500, &[1, 2, 3, 4, 5], &[2, 3, 4, 5]);
        others.on_introduced(NodeId(4));
        others.on_terms(at(600), NodeId(4), &terms(Some(SHORT), true));
        others.on_token(ring(500), at(1000), || None);
        install(&mut others, 1300, &[1, 2, 3, 5], &[]);
        others
    }

    fn free(others: &Others) -> Instant {
        others.free(NodeId(4), LONGEST)
    }

    #[test]
    fn the_wait_starts_at_the_last_token_of_the_old_ring() {
        assert_eq!(free(&after_the_loss_of_node_4()), at(1000) + wait_of(SHORT));
    }

    /// A new ring gets stuck after its first tokens, and the holder goes on asking for vouchers.
    #[test]
    fn a_ring_that_is_given_up_does_not_hide_a_later_voucher() {
        let mut others = new(0);
        install(&mut others, 500, &[1, 2, 3, 4, 5], &[2, 3, 4, 5]);
        others.on_terms(at(600), NodeId(4), &terms(Some(SHORT), true));
        others.on_token(ring(1000), at(1000), || Some(ids(&[1, 2, 3, 4, 5])));
        others.on_vouching(at(4000), NodeId(4));
        install(&mut others, 4300, &[1, 2, 3], &[]);
        others.on_support(at(4400), &others.support(at(4400)));
        assert_eq!(free(&others), at(4000) + wait_of(SHORT));
    }

    #[test]
    fn a_joining_node_restarts_the_wait_only_if_the_majority_needs_it() {
        let mut others = after_the_loss_of_node_4();
        install(&mut others, 1400, &[1, 2, 3, 5], &[5]);
        assert_eq!(free(&others), at(1000) + wait_of(SHORT));
        install(&mut others, 1500, &[1, 2, 3, 5], &[3]);
        assert_eq!(free(&others), at(1400) + wait_of(LONGEST));
    }

    #[test]
    fn without_majorities_each_joining_node_restarts_the_wait() {
        let mut others = after_the_loss_of_node_4();
        let nodes = (&ids(&[1, 2, 3, 5])[..], &ids(&[5])[..]);
        others.on_ring(at(1400), ring(1400), nodes, |_| false);
        assert_eq!(free(&others), at(1400) + wait_of(LONGEST));
    }

    #[test]
    fn a_ring_that_failed_to_form_counts_for_its_members_and_is_reported() {
        for (members, silent) in [(&[1, 2, 4], 1400), (&[1, 2, 5], 1000)] {
            let mut others = after_the_loss_of_node_4();
            others.on_token(ring(1400), at(1400), || Some(ids(members)));
            install(&mut others, 1500, &[1, 2, 3], &[]);
            assert_eq!(free(&others), at(silent) + wait_of(SHORT));
            let mut peer = after_the_loss_of_node_4();
            peer.on_support(at(1500), &others.support(at(1500)));
            assert_eq!(free(&peer), at(silent) + wait_of(SHORT));
        }
    }

    #[test]
    fn a_new_process_adopts_only_what_members_knew_on_its_ring() {
        let (mut others, mut new) = (after_the_loss_of_node_4(), new(900));
        let earlier = others.absences(at(1350));
        install(&mut others, 1400, &[1, 2, 3, 5], &[5]);
        install(&mut new, 1400, &[1, 2, 3, 5], &[1, 2, 3]);
        new.on_absences(at(1400), &earlier);
        assert_eq!(free(&new), at(1400) + wait_of(LONGEST));
        new.on_absences(at(1400), &others.absences(at(1400)));
        assert_eq!(free(&new), free(&others));
    }

    #[test]
    fn a_node_that_holds_nothing_is_not_waited_for_even_after_a_restart() {
        let mut others = after_the_loss_of_node_4();
        others.on_terms(at(1300), NodeId(4), &terms(Some(SHORT), false));
        others.on_terms(at(1300), NodeId(4), &terms(None, false));
        assert_eq!(free(&others), at(1000) + wait_of(Duration::ZERO));
        others.on_terms(at(1300), NodeId(4), &terms(None, true));
        assert_eq!(free(&others), at(1000) + wait_of(LONGEST));
    }

    #[test]
    fn the_first_wait_counts_from_the_start_and_assumes_whole_seconds() {
        let by_seconds = Lengths::new(&Timing::new(5), false).limit;
        let free = new(50).free_at(None, &ids(&[1]), SHORT);
        assert_eq!(free, Some(at(50) + wait_of(by_seconds)));
    }
}
