//! What this node knows about the leases of other nodes: how long they may be, and when each absent
//! node last had evidence of quorum. From this follows the earliest time at which this node may
//! take over a resource.
//!
//! A node gets evidence only from a majority. So while a majority has stayed with this node, no
//! node that comes and goes can have extended a lease unnoticed, and no such node delays a
//! failover. The proof is in `docs/internals/leases.md`.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_totem::quorum::Exclusivity;
use ringwright_totem::ring::timing::Timing;

use super::timers::LeaseDurations;
use super::wait_of;
use crate::resource::AttemptId;
use crate::sync::message::{Absence, LeasePolicy};
use crate::{Instant, NodeId, RingId};

/// What a node has announced about the length of its leases.
#[derive(Clone, Copy, Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct AnnouncedLength {
    /// No lease of the node is longer than this. It is zero if the node holds no lease.
    longest: Duration,
    /// The length that the node would give to a new lease. It is `None` if the announcement was
    /// only passed on by another member.
    length: Option<Duration>,
    /// When this node learnt of the announcement.
    learnt: Instant,
}

/// A time in nanoseconds since [`Instant::ZERO`], which may be negative. A node's clock usually
/// begins with its process, and the other members report earlier times too.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct PastTime(i64);

impl PastTime {
    fn at(time: Instant) -> Self {
        Self(i64::try_from(time.as_nanos()).unwrap_or(i64::MAX))
    }

    /// Returns the time that was `age` before `now`.
    fn ago(now: Instant, age: Duration) -> Self {
        Self(Self::at(now).0 - Self::at(Instant::ZERO + age).0)
    }

    /// Returns the time that is `wait` later, or the clock's origin if that is later still.
    fn after(self, wait: Duration) -> Instant {
        let end = (Instant::ZERO + wait).as_nanos();
        Instant::from_nanos(end.saturating_add_signed(self.0))
    }

    fn age(self, now: Instant) -> Duration {
        let age = Self::at(now).0.saturating_sub(self.0);
        Duration::from_nanos(age.try_into().unwrap_or(0))
    }
}

/// What is known about the leases of one node.
#[derive(Clone, Copy, Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct PeerLease {
    /// Since when the node has been on every ring of this node; `None` while it is absent.
    joined: Option<Instant>,
    /// When this node last accepted a token on a ring that included the node.
    last_shared_token: Instant,
    /// When this node last gave the node evidence that other members can't know about: by
    /// acknowledging a renewal, or by passing the token on a ring that was never installed.
    supported_here: Option<Instant>,
    /// The latest such support that any member has reported.
    supported: Option<PastTime>,
    /// A time after which the node has had no evidence from a token. It is only meaningful while
    /// the node is absent, or after its process has restarted.
    no_evidence_after: PastTime,
    /// Until when the absent node may have had evidence on a ring that the shared state knows
    /// nothing about. It may hold any resource then, whatever that state says.
    suspected_until: Option<Instant>,
    /// True if the node's limit for leases is part of the shared state.
    is_known: bool,
    /// The node's last announcement. It is `None` if the node may have replaced it on a ring
    /// without this node.
    announced: Option<AnnouncedLength>,
    /// The id of the request that asked the node's host to release its leases, and when the host
    /// confirmed that. It is only valid for the current ring, because a node that joins may have
    /// allowed the absent node to start again.
    revoked: Option<(AttemptId, Option<Instant>)>,
}

/// What is known about the leases of all nodes that are or were in the nodelist. A removed node may
/// still have a lease.
#[derive(Clone, Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct PeerLeases {
    /// When this process started. It knows nothing about earlier times.
    start: Instant,
    /// The shortest wait for a node that no member has ever seen.
    unknown_node_wait: Duration,
    /// When any node last joined this node's ring.
    last_join: Instant,
    /// The time since which a majority has been on every ring of this node. Since then, no quorate
    /// ring can have existed without this node.
    majority_since: Instant,
    /// The earliest value for `majority_since`. Before this time, quorum may have been possible
    /// without a majority of the present nodelist.
    majority_since_min: Instant,
    /// The installed ring.
    ring: RingId,
    /// The ring of the last token, when that token was accepted, and the ring's members if they are
    /// known.
    last_token: Option<(RingId, Instant, Option<Vec<NodeId>>)>,
    /// What is known about each node, including this node.
    nodes: BTreeMap<NodeId, PeerLease>,
    /// The witnesses, and the nodes that are known to have held nothing when they were removed.
    #[cfg_attr(feature = "snapshot", serde(default))]
    idle: Vec<NodeId>,
}

impl PeerLeases {
    /// `timing` determines the longest lease assumed for nodes that no member knows.
    pub(crate) fn new(quorum: &Exclusivity, timing: &Timing, now: Instant) -> Self {
        let mut peers = Self {
            start: now,
            unknown_node_wait: Duration::ZERO,
            last_join: now,
            majority_since: now,
            majority_since_min: now,
            ring: RingId::default(),
            last_token: None,
            nodes: BTreeMap::new(),
            idle: Vec::new(),
        };
        peers.reconfigure(quorum, timing);
        peers
    }

    /// Applies a changed nodelist or changed timers. Nodes that haven't received the change may
    /// still use the old timers for their leases, and the old nodelist for their majority.
    pub(crate) fn reconfigure(&mut self, quorum: &Exclusivity, timing: &Timing) {
        for (node, _) in &quorum.votes {
            self.node(*node);
        }
        self.idle.clone_from(&quorum.witnesses);
        if quorum.has_agreed_list {
            let is_removed = |node: &NodeId| quorum.votes.iter().all(|(listed, _)| listed != node);
            self.idle
                .extend(self.nodes.keys().copied().filter(is_removed));
        }
        self.distrust_earlier_majorities();
        let limit = LeaseDurations::new(timing, quorum, false).limit;
        self.unknown_node_wait = self.unknown_node_wait.max(wait_of(limit));
    }

    /// Notes that a majority of the present nodelist may not have been needed for quorum so far.
    pub(crate) fn distrust_earlier_majorities(&mut self) {
        self.majority_since_min = self.last_join;
    }

    /// Returns the entry for a node, and creates it if the node is new.
    fn node(&mut self, node: NodeId) -> &mut PeerLease {
        self.nodes.entry(node).or_insert(PeerLease {
            last_shared_token: self.start,
            no_evidence_after: PastTime::at(self.start),
            ..PeerLease::default()
        })
    }

    /// Returns the time by which the leases of an earlier process on this host have ended, if none
    /// is longer than `longest`.
    pub(crate) fn leftovers_end(&self, longest: Duration) -> Instant {
        self.start + self.unknown_node_wait.max(wait_of(longest))
    }

    /// Notes that this node accepted a token of `ring` at the time `accepted`. `members` returns
    /// that ring's members, if they are still known.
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

    /// Notes when the members of the last token's ring were last seen, because this node has left
    /// that ring.
    fn close_ring(&mut self) {
        let Some((ring, at, members)) = self.last_token.take() else {
            return;
        };
        for (node, other) in &mut self.nodes {
            if members.as_ref().is_none_or(|all| all.contains(node)) {
                other.last_shared_token = at;
                // This node gave up the ring without installing it, but other members may have
                // installed it. They can't tell from this node's next ring that it took part, so it
                // has to report that. It may also have acknowledged a renewal after that token, so
                // the later time is kept.
                if ring != self.ring {
                    other.supported_here = other.supported_here.max(Some(at));
                }
            }
        }
    }

    /// Handles the installation of a ring. `joined` are the members that weren't on this node's
    /// last ring. `is_majority` returns true for a set of nodes that overlaps every possible
    /// quorate ring.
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
        let majority_since = self.find_majority_since(is_majority);
        self.majority_since = majority_since;
        for other in self.nodes.values_mut() {
            other.revoked = None;
            // Before that time, a quorate ring may have existed without this node. Any node may
            // have had evidence there, and may have announced another length.
            other.announced = other
                .announced
                .filter(|announced| announced.learnt > majority_since);
            if other.joined.is_none() {
                other.no_evidence_after = PastTime::at(other.last_shared_token.max(majority_since));
            } else {
                other.suspected_until = None;
            }
        }
    }

    /// Notes that the absent nodes may have taken any resource, and renewed its lease until now.
    pub(crate) fn suspect_absent(&mut self, now: Instant) {
        for (node, other) in &mut self.nodes {
            if other.joined.is_none() && !self.idle.contains(node) {
                other.suspected_until = Some(now);
            }
        }
    }

    /// Returns the time since which a majority has been on every ring of this node.
    pub(crate) fn majority_since(&self) -> Instant {
        self.majority_since
    }

    /// Finds the time since which a majority has been on every ring of this node, by adding up the
    /// members in the order in which they joined.
    fn find_majority_since(&self, is_majority: impl Fn(&[NodeId]) -> bool) -> Instant {
        let members = self.nodes.iter();
        let mut by_age: Vec<_> = members
            .filter_map(|(node, other)| Some((other.joined?, *node)))
            .collect();
        by_age.sort_unstable();
        let (times, nodes): (Vec<_>, Vec<_>) = by_age.into_iter().unzip();
        let youngest_needed = (0..nodes.len()).find(|last| is_majority(&nodes[..=*last]));
        // Where less than a majority can be quorate, any node that joins may come from a quorate
        // ring.
        youngest_needed.map_or(self.last_join, |last| {
            times[last].max(self.majority_since_min)
        })
    }

    /// Handles a member's departure from the managers' group. If the node is still on the ring, its
    /// process was restarted, and the old process may have had evidence until now.
    pub(crate) fn on_departed(&mut self, now: Instant, node: NodeId) {
        let other = self.node(node);
        if other.joined.is_some() {
            other.no_evidence_after = PastTime::at(now);
        }
    }

    /// Notes that a node's limit for leases has become part of the shared state.
    pub(crate) fn on_introduced(&mut self, node: NodeId) {
        self.node(node).is_known = true;
    }

    /// Records the lease policy that a node has announced.
    pub(crate) fn on_policy(&mut self, now: Instant, node: NodeId, policy: &LeasePolicy) {
        // A new process that hasn't started anything yet changes nothing: what its predecessor has
        // announced still applies.
        if policy.length.is_none() && !policy.holds {
            return;
        }
        self.node(node).announced = policy.length.map(|length| AnnouncedLength {
            longest: if policy.holds { length } else { Duration::ZERO },
            length: Some(length),
            learnt: now,
        });
    }

    /// Returns the shortest length that any of these nodes would give to a lease.
    pub(crate) fn shortest_announced_length(&self, nodes: &[NodeId]) -> Option<Duration> {
        let length = |node| self.nodes.get(node)?.announced?.length;
        nodes.iter().filter_map(length).min()
    }

    /// Notes that this node acknowledges a lease renewal of `holder`.
    pub(crate) fn on_acknowledged(&mut self, now: Instant, holder: NodeId) {
        self.node(holder).supported_here = Some(now);
    }

    /// Returns the nodes to which this node has given evidence that other members can't know about,
    /// each with how long ago that was. This goes into the `Hello`.
    pub(crate) fn privately_acknowledged_nodes(&self, now: Instant) -> Vec<(NodeId, Duration)> {
        let age =
            |(node, other): (&NodeId, &PeerLease)| Some((*node, now.since(other.supported_here?)));
        self.nodes.iter().filter_map(age).collect()
    }

    /// Records the [`Self::privately_acknowledged_nodes`] that a member has reported.
    pub(crate) fn on_support(&mut self, now: Instant, support: &[(NodeId, Duration)]) {
        for (node, age) in support {
            if let Some(other) = self.nodes.get_mut(node) {
                other.supported = other.supported.max(Some(PastTime::ago(now, *age)));
            }
        }
    }

    /// Returns the installed ring, and what this node knows about the known nodes outside it.
    pub(crate) fn absences(&self, now: Instant) -> (RingId, Vec<Absence>) {
        let nodes = self.nodes.iter();
        let absent = nodes.filter(|(_, other)| other.joined.is_none() && other.is_known);
        let absences = absent.map(|(node, other)| Absence {
            node: *node,
            silent_for: other.no_evidence_after.age(now),
            longest: other.announced.map(|announced| announced.longest),
        });
        (self.ring, absences.collect())
    }

    /// Records the [`Self::absences`] that a member has reported. A node that has just joined thus
    /// waits no longer than the members that stayed.
    pub(crate) fn on_absences(&mut self, now: Instant, (ring, absences): &(RingId, Vec<Absence>)) {
        // A report from an earlier ring says nothing about the time since.
        for absence in absences.iter().filter(|_| *ring == self.ring) {
            let Some(other) = self.nodes.get_mut(&absence.node) else {
                continue;
            };
            other.is_known = true;
            let reported = PastTime::ago(now, absence.silent_for);
            // Both times are upper bounds for the node's last evidence, so the earlier time is
            // valid too.
            other.no_evidence_after = other.no_evidence_after.min(reported);
            other.announced = other
                .announced
                .or(absence.longest.map(|longest| AnnouncedLength {
                    longest,
                    length: None,
                    learnt: now,
                }));
        }
    }

    /// Returns a time by which an absent node has had no evidence of quorum for as long as `wait`.
    pub(crate) fn after_silence(&self, node: NodeId, wait: Duration) -> Instant {
        let other = self.nodes.get(&node);
        other.map_or(self.last_join + wait, |other| {
            let supported = other.supported.unwrap_or(other.no_evidence_after);
            other.no_evidence_after.max(supported).after(wait)
        })
    }

    /// Returns when a node's leases have certainly expired. `longest` is the longest lease of any
    /// node that the members know.
    fn expiry_of(&self, node: NodeId, longest: Duration) -> Instant {
        let other = self.nodes.get(&node).copied().unwrap_or_default();
        let wait = match other.announced {
            // A node's own announcement is the best bound. Without it, the wait covers the longest
            // lease in the shared state. A node that no member has seen may also be using the
            // default that follows from the timers.
            Some(announced) => wait_of(announced.longest),
            None if other.is_known => wait_of(longest),
            None => wait_of(longest).max(self.unknown_node_wait),
        };
        let over = self.after_silence(node, wait);
        let revoked = other.revoked.and_then(|(_, at)| at);
        revoked.map_or(over, |revoked| revoked.min(over))
    }

    /// Returns when the leases of all `holders` have expired. `None` stands for all nodes that
    /// aren't `members`.
    pub(crate) fn expiry_of_all(
        &self,
        holders: Option<&BTreeSet<NodeId>>,
        members: &[NodeId],
        longest: Duration,
    ) -> Option<Instant> {
        let free = |node: &NodeId| self.expiry_of(*node, longest);
        let suspects = self.nodes.values().filter_map(|node| node.suspected_until);
        let suspected = suspects.max();
        let suspected = suspected.map(|until| until + wait_of(longest).max(self.unknown_node_wait));
        // Even where the shared state names the holders, a suspected node may have taken the
        // resource on a ring that this state knows nothing about.
        if let Some(holders) = holders {
            return holders.iter().map(free).max().max(suspected);
        }
        let absent = self.nodes.keys().filter(|node| !members.contains(node));
        let absent = absent.filter(|node| !self.idle.contains(node));
        absent.map(free).max().max(suspected)
    }

    /// Returns absent nodes whose hosts haven't been asked to release their leases: those in
    /// `holders`, or all if it is empty.
    pub(crate) fn not_yet_revoked(&self, holders: &BTreeSet<NodeId>) -> Vec<NodeId> {
        let nodes = self.nodes.iter();
        let unasked = nodes.filter(|(_, other)| other.joined.is_none() && other.revoked.is_none());
        unasked
            .map(|(node, _)| *node)
            .filter(|node| holders.is_empty() || holders.contains(node))
            .collect()
    }

    /// Notes that the host of `node` was asked to release its leases.
    pub(crate) fn revoke(&mut self, node: NodeId, attempt: AttemptId) {
        self.node(node).revoked = Some((attempt, None));
    }

    /// Notes that a host has confirmed the release of its leases. Returns the host's node, or
    /// `None` if the request wasn't made on the current ring.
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
    use ringwright_totem::quorum::Options;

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
    fn install(peers: &mut PeerLeases, ms: u64, members: &[u32], joined: &[u32]) {
        peers.on_token(ring(ms), at(ms), || Some(ids(members)));
        let nodes = (&ids(members)[..], &ids(joined)[..]);
        peers.on_ring(at(ms), ring(ms), nodes, |nodes| nodes.len() > 2);
    }

    fn policy(announced: Option<Duration>, holds: bool) -> LeasePolicy {
        LeasePolicy {
            limit: LONGEST,
            length: announced,
            holds,
            unleased: BTreeSet::new(),
        }
    }

    fn new(ms: u64) -> PeerLeases {
        PeerLeases::new(&Options::new(1..=5).exclusivity(), &Timing::new(5), at(ms))
    }

    /// Node 1 of five. Node 4 has announced short leases, and its last token came at 1,000 ms.
    fn after_the_loss_of_node_4() -> PeerLeases {
        let mut peers = new(0);
        install(&mut peers, 500, &[1, 2, 3, 4, 5], &[2, 3, 4, 5]);
        peers.on_introduced(NodeId(4));
        peers.on_policy(at(600), NodeId(4), &policy(Some(SHORT), true));
        peers.on_token(ring(500), at(1000), || None);
        install(&mut peers, 1300, &[1, 2, 3, 5], &[]);
        peers
    }

    fn free(peers: &PeerLeases) -> Instant {
        peers.expiry_of(NodeId(4), LONGEST)
    }

    #[test]
    fn the_wait_starts_at_the_last_token_of_the_old_ring() {
        assert_eq!(free(&after_the_loss_of_node_4()), at(1000) + wait_of(SHORT));
    }

    /// A new ring gets stuck after its first tokens, and the holder goes on asking for
    /// acknowledgements.
    #[test]
    fn a_ring_that_is_given_up_does_not_hide_a_later_acknowledgement() {
        let mut peers = new(0);
        install(&mut peers, 500, &[1, 2, 3, 4, 5], &[2, 3, 4, 5]);
        peers.on_policy(at(600), NodeId(4), &policy(Some(SHORT), true));
        peers.on_token(ring(1000), at(1000), || Some(ids(&[1, 2, 3, 4, 5])));
        peers.on_acknowledged(at(4000), NodeId(4));
        install(&mut peers, 4300, &[1, 2, 3], &[]);
        peers.on_support(at(4400), &peers.privately_acknowledged_nodes(at(4400)));
        assert_eq!(free(&peers), at(4000) + wait_of(SHORT));
    }

    #[test]
    fn a_joining_node_restarts_the_wait_only_if_the_majority_needs_it() {
        let mut peers = after_the_loss_of_node_4();
        install(&mut peers, 1400, &[1, 2, 3, 5], &[5]);
        assert_eq!(free(&peers), at(1000) + wait_of(SHORT));
        install(&mut peers, 1500, &[1, 2, 3, 5], &[3]);
        assert_eq!(free(&peers), at(1400) + wait_of(LONGEST));
    }

    #[test]
    fn without_majorities_each_joining_node_restarts_the_wait() {
        let mut peers = after_the_loss_of_node_4();
        let nodes = (&ids(&[1, 2, 3, 5])[..], &ids(&[5])[..]);
        peers.on_ring(at(1400), ring(1400), nodes, |_| false);
        assert_eq!(free(&peers), at(1400) + wait_of(LONGEST));
    }

    #[test]
    fn a_ring_that_failed_to_form_counts_for_its_members_and_is_reported() {
        for (members, silent) in [(&[1, 2, 4], 1400), (&[1, 2, 5], 1000)] {
            let mut peers = after_the_loss_of_node_4();
            peers.on_token(ring(1400), at(1400), || Some(ids(members)));
            install(&mut peers, 1500, &[1, 2, 3], &[]);
            assert_eq!(free(&peers), at(silent) + wait_of(SHORT));
            let mut peer = after_the_loss_of_node_4();
            peer.on_support(at(1500), &peers.privately_acknowledged_nodes(at(1500)));
            assert_eq!(free(&peer), at(silent) + wait_of(SHORT));
        }
    }

    #[test]
    fn a_new_process_adopts_only_what_members_knew_on_its_ring() {
        let (mut peers, mut new) = (after_the_loss_of_node_4(), new(900));
        let earlier = peers.absences(at(1350));
        install(&mut peers, 1400, &[1, 2, 3, 5], &[5]);
        install(&mut new, 1400, &[1, 2, 3, 5], &[1, 2, 3]);
        new.on_absences(at(1400), &earlier);
        assert_eq!(free(&new), at(1400) + wait_of(LONGEST));
        new.on_absences(at(1400), &peers.absences(at(1400)));
        assert_eq!(free(&new), free(&peers));
    }

    /// A process that kept crashing once began the whole wait anew at each start.
    #[test]
    fn a_new_process_counts_the_silence_before_its_clock_began() {
        let mut peers = after_the_loss_of_node_4();
        install(&mut peers, 1400, &[1, 2, 3, 5], &[5]);
        let mut new = new(0);
        let nodes = (&ids(&[1, 2, 3, 5])[..], &ids(&[1, 2, 3])[..]);
        new.on_ring(at(100), ring(1400), nodes, |nodes| nodes.len() > 2);
        // Its clock is 1,300 ms behind.
        new.on_absences(at(100), &peers.absences(at(1400)));
        let left = |peers: &PeerLeases, now| free(peers).since(at(now));
        assert_eq!(left(&new, 100), left(&peers, 1400));
        let age = Duration::from_millis(250);
        new.on_support(at(100), &[(NodeId(4), age)]);
        assert_eq!(left(&new, 100) + age, wait_of(SHORT));
    }

    #[test]
    fn a_node_that_holds_nothing_is_not_waited_for_even_after_a_restart() {
        let mut peers = after_the_loss_of_node_4();
        peers.on_policy(at(1300), NodeId(4), &policy(Some(SHORT), false));
        peers.on_policy(at(1300), NodeId(4), &policy(None, false));
        assert_eq!(free(&peers), at(1000) + wait_of(Duration::ZERO));
        peers.on_policy(at(1300), NodeId(4), &policy(None, true));
        assert_eq!(free(&peers), at(1000) + wait_of(LONGEST));
    }

    #[test]
    fn the_first_wait_counts_from_the_start_and_assumes_whole_seconds() {
        let by_seconds = LeaseDurations::new(&Timing::new(5), &Exclusivity::default(), false).limit;
        let free = new(50).expiry_of_all(None, &ids(&[1]), SHORT);
        assert_eq!(free, Some(at(50) + wait_of(by_seconds)));
    }
}
