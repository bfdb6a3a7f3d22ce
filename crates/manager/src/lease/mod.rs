//! Leases on addresses: how long this node may hold them, and how long it waits for other nodes' leases to expire.
//!
//! The arithmetic is in `docs/internals/invariants.md`.

pub(crate) mod length;
pub(crate) mod option;
pub(crate) mod superseded;
pub(crate) mod tickets;
pub(crate) mod timers;
pub(crate) mod vouch;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_totem::ring::Visits;
use ringwright_totem::ring::timing::Timing;
use serde::{Deserialize, Serialize};

use self::timers::{GRAIN, Lengths, RENEWALS};
use crate::resource::AttemptId;
use crate::{Instant, NodeId, RingId};

/// The longest leases that other nodes may hold.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OtherLeases {
    pub(crate) lease: Duration,
    /// The lease option isn't set, so nodes keep their promises.
    pub(crate) is_default: bool,
}

/// Returns how long other nodes wait after the last evidence of a holder with this lease. Both clocks may be off by 1 %, so
/// this is 1.01 / 0.99 of the lease, rounded up, plus a small margin.
#[must_use]
pub fn wait_of(lease: Duration) -> Duration {
    lease + lease * 21 / 1000 + GRAIN
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Held {
    /// `None` before the first renewal of a resource that was found here.
    until: Option<Instant>,
    /// The latest end that the executor may have set, confirmed or not.
    asked: Option<Instant>,
    /// A renewal is in progress.
    renewing: bool,
    /// The resource is being started, which may take longer than its first lease. Only the executor knows whether it is here.
    starting: bool,
}

impl Held {
    /// Returns true if the end should be moved to `until`, by a lease of this length.
    fn is_due(&self, now: Instant, until: Instant, lease: Duration) -> bool {
        // Compare with the end that the executor has confirmed, since it may not have carried out a request.
        let lengthens = self
            .until
            .is_none_or(|old| until > old + lease / (2 * RENEWALS));
        let shortens = !self.starting && self.asked > Some(until) && until > now + lease / 2;
        !self.renewing && (lengthens && until > now || shortens)
    }
}

/// This node's ring and leases, and when the leases of absent nodes end.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Leases {
    start: Instant,
    /// Minimum wait for a node that hasn't reported its lease.
    unknown: Duration,
    /// Nodes that have reported their lease.
    known: BTreeSet<NodeId>,
    /// The longest default lease of each node that has promised one.
    promised: BTreeMap<NodeId, Duration>,
    /// Until then, leases of this length were given.
    longer: Option<(Instant, Duration)>,
    /// Evidence that only renews: the last time at which a majority was with this node, by vouchers or on a ring whose quorum isn't
    /// known yet.
    vouched: Option<Instant>,
    /// All nodes that are or were in the nodelist. A removed node may still have a lease.
    nodes: Vec<NodeId>,
    /// The installed ring.
    ring: Option<(RingId, Vec<NodeId>)>,
    /// True if that ring may act; and if it has more than half of all votes, which excludes another quorate one.
    quorate: bool,
    is_majority: bool,
    /// The ring of the last token, and when the token was accepted.
    last: Option<(RingId, Instant)>,
    /// The last evidence, and the ring it came from.
    evidence: Option<(RingId, Instant)>,
    /// When this node last accepted a token on a ring that included the node.
    seen: BTreeMap<NodeId, Instant>,
    /// Time of the last evidence of each absent node.
    silent: BTreeMap<NodeId, Instant>,
    /// Absent nodes whose hosts were asked to release their leases, and when they did. Only valid for this ring, since a
    /// joining node may have let them start again.
    revoked: BTreeMap<NodeId, (AttemptId, Option<Instant>)>,
    held: BTreeMap<String, Held>,
    /// Resources that no longer count as held but may still be there, with the latest end of their leases.
    released: BTreeMap<String, Instant>,
    /// The last renewal and its length; `None` if a new resource needs one at once.
    renewed_at: Option<(Instant, Duration)>,
}

impl Leases {
    /// `timing` determines the longest lease assumed for nodes that haven't introduced themselves.
    pub(crate) fn new(nodes: Vec<NodeId>, timing: &Timing, now: Instant) -> Self {
        Self {
            start: now,
            unknown: wait_of(Lengths::new(timing, false, 2).limit),
            known: BTreeSet::new(),
            promised: BTreeMap::new(),
            longer: None,
            vouched: None,
            nodes,
            ring: None,
            quorate: false,
            is_majority: false,
            last: None,
            evidence: None,
            seen: BTreeMap::new(),
            silent: BTreeMap::new(),
            revoked: BTreeMap::new(),
            held: BTreeMap::new(),
            released: BTreeMap::new(),
            renewed_at: None,
        }
    }

    /// Applies a changed nodelist or timers. Nodes that haven't received the change may still give leases by the old timers.
    pub(crate) fn reconfigure(&mut self, nodes: impl Iterator<Item = NodeId>, timing: &Timing) {
        let new: Vec<_> = nodes.filter(|node| !self.nodes.contains(node)).collect();
        self.nodes.extend(new);
        self.unknown = self
            .unknown
            .max(wait_of(Lengths::new(timing, false, 2).limit));
    }

    /// Processes the token's last visits. Call this after every input to the ring. Returns true if they may extend a lease.
    pub(crate) fn on_visits(&mut self, visits: Visits) -> bool {
        let before = (self.last, self.evidence);
        if let Some(last) = self.last
            && last.0 != visits.ring_id
        {
            self.close(last);
        }
        self.last = Some((visits.ring_id, visits.accepted));
        let installed = self.ring.as_ref().map(|(ring, _)| *ring);
        match visits
            .previous
            .filter(|_| installed == Some(visits.ring_id))
        {
            Some(at) if self.quorate => self.evidence = Some((visits.ring_id, at)),
            Some(at) if self.is_majority => self.on_vouched(at),
            _ => {}
        }
        before != (self.last, self.evidence)
    }

    /// Notes when the members of a ring that is being left were last seen. A ring that was never installed may have included
    /// any node.
    fn close(&mut self, (ring, at): (RingId, Instant)) {
        let members = match &self.ring {
            Some((installed, members)) if *installed == ring => members,
            _ => &self.nodes,
        };
        for node in members {
            self.seen.insert(*node, at);
        }
    }

    /// A ring was installed. `joined` is true if it has members that weren't on this node's last ring.
    pub(crate) fn on_ring(&mut self, now: Instant, ring: RingId, members: &[NodeId], joined: bool) {
        if let Some(last) = self.last.filter(|last| last.0 != ring) {
            self.close(last);
        }
        self.ring = Some((ring, members.to_vec()));
        (self.quorate, self.is_majority) = (false, false);
        self.revoked.clear();
        if joined {
            // A node may have changed its promise on a ring without this one. Members repeat theirs.
            self.promised.clear();
        }
        for node in self.nodes.iter().filter(|node| !members.contains(node)) {
            let seen = self.seen.get(node).copied().unwrap_or(self.start);
            let silent = self.silent.entry(*node).or_insert(seen);
            // A joined node may have shared a quorate ring with it until just now.
            *silent = (*silent).max(if joined { now } else { seen });
        }
    }

    /// The installed ring has more than half of all votes. Its tokens renew leases while its services are synchronised.
    pub(crate) fn on_majority(&mut self) {
        self.is_majority = true;
    }

    /// Sets whether the installed ring is quorate.
    pub(crate) fn on_quorum(&mut self, quorate: bool) {
        (self.quorate, self.is_majority) = (quorate, false);
    }

    /// A member left the group. If it is still on the ring, it was restarted, and its evidence may be as recent as now.
    pub(crate) fn on_departed(&mut self, now: Instant, node: NodeId) {
        let here = self
            .ring
            .as_ref()
            .is_some_and(|(_, members)| members.contains(&node));
        if here {
            self.promised.remove(&node);
            self.silent.insert(node, now);
        }
    }

    /// A node reported its lease.
    pub(crate) fn on_introduced(&mut self, node: NodeId) {
        self.known.insert(node);
    }

    /// A node has promised that its default leases are this short, or has withdrawn its promise.
    pub(crate) fn on_terms(&mut self, node: NodeId, promise: Option<Duration>) {
        match promise {
            Some(length) => self.promised.insert(node, length),
            None => self.promised.remove(&node),
        };
    }

    /// Returns the shortest default lease that any of these nodes has promised.
    pub(crate) fn shortest_promise(&self, nodes: &[NodeId]) -> Option<Duration> {
        let promises = nodes.iter().filter_map(|node| self.promised.get(node));
        promises.min().copied()
    }

    /// All members know that the option was changed from `before`: leases of that length may still be running.
    pub(crate) fn on_option(&mut self, now: Instant, before: Duration) {
        let longer = self
            .longer
            .filter(|(at, longer)| now < *at + wait_of(*longer));
        self.longer = Some((now, longer.map_or(before, |(_, longer)| longer.max(before))));
    }

    /// A member vouched for an absent node at this time.
    pub(crate) fn on_promise(&mut self, holder: NodeId, at: Instant) {
        if let Some(silent) = self.silent.get_mut(&holder) {
            *silent = (*silent).max(at);
        }
    }

    /// Members with more than half of all votes vouched for this node, as requested at `at`.
    pub(crate) fn on_vouched(&mut self, at: Instant) {
        self.vouched = self.vouched.max(Some(at));
    }

    /// Returns true if vouchers are the last evidence.
    pub(crate) fn is_vouched(&self) -> bool {
        self.vouched > self.evidence.map(|(_, at)| at)
    }

    /// Returns how long a resource may be held, given the last evidence.
    pub(crate) fn until(&self, lease: Duration) -> Option<Instant> {
        let evidence = self.evidence.map(|(_, at)| at);
        evidence.max(self.vouched).map(|at| at + lease)
    }

    /// Returns the last known time at which all members took part in this ring.
    pub(crate) fn evidence_of(&self, ring: RingId) -> Option<Instant> {
        let on_it = self.last.is_some_and(|(last, _)| last == ring);
        let evidence = self.evidence.filter(|(of, _)| *of == ring && on_it);
        evidence.map(|(_, at)| at)
    }

    /// Returns a time after which an absent node has had no evidence.
    pub(crate) fn silent_since(&self, node: NodeId) -> Instant {
        self.silent.get(&node).copied().unwrap_or(self.start)
    }

    /// Returns when a node's leases have certainly expired.
    fn free(&self, node: NodeId, others: OtherLeases) -> Instant {
        let silent = self.silent_since(node);
        let is_known = self.known.contains(&node);
        let unknown = if is_known {
            Duration::ZERO
        } else {
            self.unknown
        };
        let wait = wait_of(others.lease).max(unknown);
        let promised = self.promised.get(&node).filter(|_| others.is_default);
        let mut over = silent + promised.map_or(wait, |lease| wait_of(*lease));
        if let Some((until, longer)) = self.longer {
            over = over.max(silent.min(until) + wait_of(longer));
        }
        let revoked = self.revoked.get(&node).and_then(|(_, at)| *at);
        revoked.map_or(over, |revoked| revoked.min(over))
    }

    /// Returns when the leases of all `holders` have expired. `None` stands for all nodes that aren't members.
    pub(crate) fn free_at(
        &self,
        holders: Option<&BTreeSet<NodeId>>,
        members: &[NodeId],
        others: OtherLeases,
    ) -> Option<Instant> {
        let free = |node: &NodeId| self.free(*node, others);
        if let Some(holders) = holders {
            return holders.iter().map(free).max();
        }
        let absent = self.nodes.iter().filter(|node| !members.contains(node));
        absent.map(free).max()
    }

    /// Returns absent nodes whose hosts haven't been asked to release their leases: those in `holders`, or all if it is empty.
    pub(crate) fn not_yet_revoked(&self, holders: &BTreeSet<NodeId>) -> Vec<NodeId> {
        let is_here = |node: &NodeId| matches!(&self.ring, Some((_, all)) if all.contains(node));
        let is_wanted = |node: &NodeId| holders.is_empty() || holders.contains(node);
        let nodes = self.nodes.iter().copied();
        nodes
            .filter(|node| is_wanted(node) && !is_here(node) && !self.revoked.contains_key(node))
            .collect()
    }

    /// The host of a node was asked to release its leases.
    pub(crate) fn revoke(&mut self, node: NodeId, attempt: AttemptId) {
        self.revoked.insert(node, (attempt, None));
    }

    /// A host released its leases. Returns its node, if this ring asked for it.
    pub(crate) fn on_revoked(&mut self, now: Instant, attempt: AttemptId) -> Option<NodeId> {
        let mut asked = self.revoked.iter_mut();
        let (node, (_, at)) = asked.find(|(_, (asked, _))| *asked == attempt)?;
        *at = Some(now);
        Some(*node)
    }

    /// The executor was asked to start a resource. Its lease is renewed from now on.
    pub(crate) fn begin(&mut self, resource: &str, until: Instant) {
        let held = Held {
            until: Some(until),
            asked: Some(until),
            renewing: false,
            starting: true,
        };
        self.held.insert(resource.to_string(), held);
        self.renewed_at = None;
    }

    /// A resource is held from now on. `until` is `None` if it was found here.
    pub(crate) fn hold(&mut self, resource: &str, until: Option<Instant>) {
        let held = self.held.entry(resource.to_string()).or_insert(Held {
            until,
            asked: until,
            renewing: false,
            starting: false,
        });
        held.starting = false;
        held.until = held.until.max(until);
        held.asked = held.asked.max(until);
        self.renewed_at = None;
    }

    /// Returns true if no lease ends later than `length` after the last evidence.
    pub(crate) fn end_within(&self, length: Duration) -> bool {
        let is_within = |held: &Held| held.until.is_some() && held.asked <= self.until(length);
        let has_ended = |end: &Instant| Some(*end) <= self.until(length);
        self.held.values().all(is_within) && self.released.values().all(has_ended)
    }

    /// Returns true if a lease of this length from the last evidence has more than half of its time left.
    pub(crate) fn is_fresh(&self, now: Instant, length: Duration) -> bool {
        self.until(length / 2) > Some(now)
    }

    /// Returns true if anything is held on a lease or being started.
    pub(crate) fn is_holding(&self) -> bool {
        !self.held.is_empty()
    }

    /// Returns true if the resource is held on a lease.
    pub(crate) fn is_held(&self, resource: &str) -> bool {
        self.held.get(resource).is_some_and(|held| !held.starting)
    }

    /// Returns true if the resource was found here and hasn't been renewed yet.
    pub(crate) fn is_found(&self, resource: &str) -> bool {
        self.held
            .get(resource)
            .is_some_and(|held| held.until.is_none())
    }

    /// A resource is no longer held.
    pub(crate) fn release(&mut self, resource: &str) {
        if let Some(held) = self.held.remove(resource) {
            // What was found here has the lease of an earlier process.
            let end = held.until.and(held.asked);
            self.keep_end(resource, end.unwrap_or(self.start + self.unknown));
        }
    }

    fn keep_end(&mut self, resource: &str, end: Instant) {
        let evidence = self.until(Duration::ZERO);
        self.released.retain(|_, end| Some(*end) > evidence);
        let kept = self.released.entry(resource.to_string()).or_insert(end);
        *kept = end.max(*kept);
    }

    /// The executor has found or made sure that a resource isn't here.
    pub(crate) fn on_gone(&mut self, resource: &str) {
        self.held.remove(resource);
        self.released.remove(resource);
    }

    /// Returns the resources to renew now, with their new end.
    pub(crate) fn renewals(&mut self, now: Instant, lease: Duration) -> Vec<(String, Instant)> {
        let Some(until) = self.until(lease).filter(|_| now >= self.renew_at(lease)) else {
            return Vec::new();
        };
        let mut renewals = Vec::new();
        for (resource, held) in &mut self.held {
            if held.is_due(now, until, lease) {
                (held.renewing, held.asked) = (true, held.asked.max(Some(until)));
                renewals.push((resource.clone(), until));
            }
        }
        if !renewals.is_empty() {
            self.renewed_at = Some((now, lease));
        }
        renewals
    }

    /// Returns when leases may be renewed again: at once if their length has changed.
    fn renew_at(&self, lease: Duration) -> Instant {
        let last = self.renewed_at.filter(|(_, length)| *length == lease);
        last.map_or(self.start, |(at, _)| at + lease / RENEWALS)
    }

    /// A renewal ended. `until` is `None` if it failed.
    pub(crate) fn renewed(&mut self, resource: &str, until: Option<Instant>) {
        if let Some(held) = self.held.get_mut(resource) {
            held.renewing = false;
            match until {
                // The start may still set its own end.
                Some(_) if !held.starting => {
                    (held.until, held.asked) = (until, until);
                    self.released.remove(resource);
                }
                _ => held.until = held.until.max(until),
            }
        }
    }

    /// Removes and returns the resources whose lease has expired.
    pub(crate) fn lapsed(&mut self, now: Instant) -> Vec<String> {
        let is_over = |held: &Held| !held.starting && held.until.is_some_and(|until| until <= now);
        let over = self.held.iter().filter(|(_, held)| is_over(held));
        let over: Vec<_> = over.map(|(resource, _)| resource.clone()).collect();
        for resource in &over {
            self.release(resource);
        }
        over
    }

    /// Returns the next time at which a lease has to be renewed or expires.
    pub(crate) fn poll_timeout(&self, now: Instant, lease: Option<Duration>) -> Option<Instant> {
        let held = self.held.values().filter(|held| !held.starting);
        let ends = held.filter_map(|held| held.until).min();
        let renewal = lease.filter(|_| !self.held.is_empty()).and_then(|lease| {
            // Without newer evidence there is nothing to renew.
            let until = self.until(lease)?;
            let is_due = |held: &Held| held.is_due(now, until, lease);
            self.held.values().any(is_due).then(|| self.renew_at(lease))
        });
        [ends, renewal].into_iter().flatten().min()
    }

    /// Resources held on a lease, with the end of each lease.
    pub(crate) fn held(&self) -> impl Iterator<Item = (&str, Option<Instant>)> {
        let held = self.held.iter().filter(|(_, held)| !held.starting);
        held.map(|(resource, held)| (resource.as_str(), held.until))
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use ringwright_totem::ring::timing::TimingKeys;

    use super::*;

    const LEASE: Duration = Duration::from_secs(5);

    fn at(ms: u64) -> Instant {
        Instant::from_nanos(ms * 1_000_000)
    }

    fn ring(seq: u64) -> RingId {
        RingId::new(NodeId(1), seq)
    }

    fn visits(seq: u64, previous: Option<u64>, accepted: u64) -> Visits {
        Visits {
            ring_id: ring(seq),
            accepted: at(accepted),
            previous: previous.map(at),
            spread: None,
        }
    }

    fn ids(ids: &[u32]) -> Vec<NodeId> {
        ids.iter().copied().map(NodeId).collect()
    }

    fn others(lease: Duration) -> OtherLeases {
        OtherLeases {
            lease,
            is_default: true,
        }
    }

    fn timing() -> Timing {
        let keys = TimingKeys {
            token: Some(1000),
            token_coefficient: Some(0),
            ..TimingKeys::default()
        };
        Timing::resolve(&keys, 3).unwrap()
    }

    /// Node 1 of three on a quorate ring of all three. The token came at 900 and 1000 ms.
    fn on_a_ring() -> Leases {
        let mut leases = Leases::new(ids(&[1, 2, 3]), &timing(), at(0));
        leases.on_ring(at(500), ring(4), &ids(&[1, 2, 3]), true);
        for node in ids(&[1, 2, 3]) {
            leases.on_introduced(node);
        }
        leases.on_quorum(true);
        leases.on_visits(visits(4, Some(900), 1000));
        leases
    }

    #[test]
    fn evidence_dates_from_the_previous_rotation() {
        let mut leases = on_a_ring();
        assert_eq!(leases.until(LEASE), Some(at(5900)));
        leases.on_quorum(false);
        leases.on_visits(visits(4, Some(1000), 1100));
        assert_eq!(
            leases.until(LEASE),
            Some(at(5900)),
            "no quorum, no evidence"
        );
        leases.on_quorum(true);
        leases.on_visits(visits(8, None, 1200));
        assert_eq!(
            leases.until(LEASE),
            Some(at(5900)),
            "a ring that is not installed"
        );
    }

    #[test]
    fn wait_starts_at_the_last_token_of_the_old_ring() {
        let mut leases = on_a_ring();
        leases.on_visits(visits(8, None, 4000));
        leases.on_ring(at(4100), ring(8), &ids(&[1, 2]), false);
        let held = BTreeSet::from([NodeId(3)]);
        let free = leases.free_at(Some(&held), &ids(&[1, 2]), others(LEASE));
        assert_eq!(free, Some(at(1000) + wait_of(LEASE)));
        assert_eq!(leases.free_at(None, &ids(&[1, 2]), others(LEASE)), free);
        assert_eq!(
            leases.free_at(Some(&BTreeSet::new()), &ids(&[1, 2]), others(LEASE)),
            None
        );
    }

    #[test]
    fn joining_node_restarts_the_wait() {
        let mut leases = on_a_ring();
        leases.on_visits(visits(8, None, 4000));
        leases.on_ring(at(4100), ring(8), &ids(&[1, 2]), true);
        let free = leases.free_at(None, &ids(&[1, 2]), others(LEASE));
        assert_eq!(free, Some(at(4100) + wait_of(LEASE)));
    }

    #[test]
    fn failed_ring_may_have_included_any_node() {
        let mut leases = on_a_ring();
        leases.on_visits(visits(8, None, 2000));
        leases.on_visits(visits(12, None, 4000));
        leases.on_ring(at(4100), ring(12), &ids(&[1, 2]), false);
        let free = leases.free_at(None, &ids(&[1, 2]), others(LEASE));
        assert_eq!(free, Some(at(2000) + wait_of(LEASE)));
    }

    #[test]
    fn unrenewed_lease_lapses() {
        let mut leases = on_a_ring();
        leases.hold("ClusterIP", leases.until(LEASE));
        leases.on_visits(visits(4, Some(2000), 2100));
        let renewals = leases.renewals(at(2100), LEASE);
        assert_eq!(renewals, vec![("ClusterIP".to_string(), at(7000))]);
        assert_eq!(
            leases.renewals(at(2200), LEASE),
            vec![],
            "one is in progress"
        );
        assert_eq!(leases.lapsed(at(5899)), Vec::<String>::new());
        assert_eq!(
            leases.lapsed(at(5900)),
            ["ClusterIP"],
            "no renewal was confirmed"
        );
    }

    #[test]
    fn slow_start_is_renewed() {
        let mut leases = on_a_ring();
        leases.begin("ClusterIP", at(5900));
        leases.on_visits(visits(4, Some(2000), 2100));
        let renewals = leases.renewals(at(2100), LEASE);
        assert_eq!(renewals, vec![("ClusterIP".to_string(), at(7000))]);
        leases.renewed("ClusterIP", Some(at(7000)));
        assert!(!leases.is_held("ClusterIP"));
        assert_eq!(leases.lapsed(at(9000)), Vec::<String>::new());
        leases.hold("ClusterIP", Some(at(5900)));
        assert_eq!(leases.held().next(), Some(("ClusterIP", Some(at(7000)))));
        assert_eq!(leases.lapsed(at(7000)), ["ClusterIP"]);
    }

    #[test]
    fn first_wait_counts_from_startup() {
        let leases = Leases::new(ids(&[1, 2, 3]), &timing(), at(50));
        let free = leases.free_at(None, &ids(&[1]), others(LEASE));
        let by_seconds = Lengths::new(&timing(), false, 3).limit;
        assert!(by_seconds > LEASE);
        assert_eq!(free, Some(at(50) + wait_of(by_seconds)));
        assert_eq!(leases.until(LEASE), None);
    }

    #[test]
    fn margin_covers_one_percent_clock_drift() {
        for seconds in [3, 5, 8, 60, 3600] {
            let lease = Duration::from_secs(seconds);
            // The holder's clock runs slow, the survivor's fast. Values are nanoseconds of true time.
            let holder = lease.as_nanos() * 100 / 99;
            let survivor = wait_of(lease).as_nanos() * 100 / 101;
            assert!(survivor >= holder, "{seconds} s");
        }
    }

    #[test]
    fn a_promise_shortens_the_wait_until_any_node_joins() {
        let mut leases = on_a_ring();
        let (held, short) = (BTreeSet::from([NodeId(3)]), Duration::from_secs(1));
        leases.on_terms(NodeId(3), Some(short));
        leases.on_ring(at(1100), ring(8), &ids(&[1, 2]), false);
        let free = |leases: &Leases| leases.free_at(Some(&held), &[], others(LEASE));
        assert_eq!(free(&leases), Some(at(1000) + wait_of(short)));
        leases.on_ring(at(1200), ring(12), &ids(&[1, 2]), true);
        assert_eq!(free(&leases), Some(at(1200) + wait_of(LEASE)));
    }

    #[test]
    fn a_lease_is_only_short_once_the_executor_has_confirmed_it() {
        let (mut leases, short) = (on_a_ring(), Duration::from_secs(1));
        leases.hold("ClusterIP", leases.until(LEASE));
        assert!(!leases.end_within(short));
        let renewals = leases.renewals(at(1000), short);
        assert_eq!(renewals, vec![("ClusterIP".to_string(), at(1900))]);
        leases.renewed("ClusterIP", None);
        assert!(!leases.end_within(short));
        leases.renewals(at(1500), short);
        leases.renewed("ClusterIP", Some(at(1900)));
        assert!(leases.end_within(short));
        leases.renewals(at(1900), LEASE);
        leases.release("ClusterIP");
        assert!(!leases.end_within(short), "it is being stopped");
        leases.on_gone("ClusterIP");
        assert!(leases.end_within(short));
    }
}
