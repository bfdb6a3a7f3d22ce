//! Leases on resources, which keep two nodes from holding the same address without any fencing.
//!
//! A node may hold a leased resource only for a fixed time after its last *evidence of quorum*,
//! which is normally a visit of the token on a quorate ring. Other nodes wait for that time before
//! they take over. This file tracks the leases that this node holds, and its evidence. `quorum`
//! judges whether a ring's quorum is exclusive, `peers` works out how long to wait for other nodes'
//! leases, `policy` announces the length of this node's leases, and `plan::gate` decides when a
//! start may begin.
//!
//! The chapter `docs/internals/leases.md` explains the whole scheme.

pub(crate) mod acks;
#[cfg(test)]
mod exhaustive;
pub(crate) mod network_check;
pub(crate) mod option;
pub(crate) mod peers;
pub(crate) mod policy;
pub(crate) mod quorum;
pub(crate) mod revocation;
pub(crate) mod superseded;
pub(crate) mod timers;
pub(crate) mod unleased;
mod vote;

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_totem::ring::Visits;
use ringwright_totem::tuning::TIMER_ERROR_MAX;

use crate::{Instant, RingId};

/// Returns how long other nodes wait after the last evidence of a holder with this lease. Both
/// clocks may be off by 1 %, so this is 1.01 / 0.99 of the lease, rounded up, plus a small margin.
#[must_use]
pub fn wait_of(lease: Duration) -> Duration {
    lease + lease * 21 / 1000 + TIMER_ERROR_MAX
}

/// This node's lease on one resource.
#[derive(Clone, Copy, Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct HeldLease {
    /// The end of the lease that the executor has confirmed. It is `None` for a resource that a
    /// probe has found here, until its first renewal.
    until: Option<Instant>,
    /// The latest end that was requested from the executor, whether or not the executor has
    /// confirmed it.
    requested_until: Option<Instant>,
    /// True while a renewal is waiting for the executor's answer.
    renewing: bool,
    /// True while the resource is being started, which may take longer than its first lease. Only
    /// the executor knows whether the resource is here yet.
    starting: bool,
}

impl HeldLease {
    /// Returns true if the end of the lease should be moved to `until`. `lease` is the current
    /// length of leases.
    fn is_due(&self, now: Instant, until: Instant, lease: Duration) -> bool {
        // Compare with the end that the executor has confirmed, because the executor may not have
        // carried out the last request.
        let lengthens = self
            .until
            .is_none_or(|old| until > old + lease / (2 * timers::RENEWALS));
        // After the length of leases was reduced, the end moves back, but not so far that the lease
        // would be about to expire.
        let shortens =
            !self.starting && self.requested_until > Some(until) && until > now + lease / 2;
        !self.renewing && (lengthens && until > now || shortens)
    }
}

/// The leases that this node holds, and the evidence of quorum that they rest on.
#[derive(Clone, Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Leases {
    /// The last time at which a majority was known to be with this node, by their acknowledgements
    /// or by a token on a ring whose quorum isn't known yet. This evidence can renew a lease, but
    /// can't start a new lease.
    majority_seen_at: Option<Instant>,
    /// The installed ring.
    ring: Option<RingId>,
    /// True if the installed ring is quorate, or if the cluster ignores quorum.
    quorate: bool,
    /// True if the installed ring has more than half of all votes, but votequorum hasn't reported
    /// on it yet.
    is_majority: bool,
    /// The ring of the last token, and when the token was accepted.
    last_token: Option<(RingId, Instant)>,
    /// The last evidence of quorum from a token: the ring, and the time of the token's previous
    /// visit.
    evidence: Option<(RingId, Instant)>,
    /// The last such evidence on a ring that may hold leases.
    lease_evidence: Option<(RingId, Instant)>,
    /// The longest lease that may rest on that evidence, if it came from a quorum device.
    length_max: Option<Duration>,
    /// The resources that are held on a lease or are being started.
    held: BTreeMap<String, HeldLease>,
    /// Resources that no longer count as held but may still be on this host, with the latest end of
    /// their leases. The end is `None` for a lease of an earlier process.
    released: BTreeMap<String, Option<Instant>>,
    /// The time by which the leases of an earlier process have ended.
    pub(crate) leftovers_end: Instant,
    /// When leases were last renewed, and with which length. It is `None` if a new resource needs a
    /// renewal at once.
    renewed_at: Option<(Instant, Duration)>,
}

impl Leases {
    /// Processes the token's last visits. Call this after every input to the ring. Returns true if
    /// they may extend a lease.
    ///
    /// `judge` gets the time of the evidence on a quorate ring. It returns the time that counts for
    /// leases, which is no later, with a limit for their length. It returns `None` if the ring may
    /// not hold leases.
    pub(crate) fn on_visits(
        &mut self,
        visits: Visits,
        judge: impl FnOnce(Instant) -> Option<(Instant, Option<Duration>)>,
    ) -> bool {
        let before = (self.last_token, self.evidence, self.lease_evidence);
        self.last_token = Some((visits.ring_id, visits.accepted));
        // The evidence is dated at the token's previous visit: between the two visits, every member
        // has had the token.
        match visits
            .previous
            .filter(|_| self.ring == Some(visits.ring_id))
        {
            Some(at) if self.quorate => {
                self.evidence = Some((visits.ring_id, at));
                if let Some((at, length_max)) = judge(at) {
                    self.lease_evidence = Some((visits.ring_id, at));
                    self.length_max = length_max;
                }
            }
            Some(at) if self.is_majority => self.on_majority_seen(at),
            _ => {}
        }
        before != (self.last_token, self.evidence, self.lease_evidence)
    }

    /// Handles the installation of a ring, whose quorum isn't known yet.
    pub(crate) fn on_ring(&mut self, ring: RingId) {
        self.ring = Some(ring);
        (self.quorate, self.is_majority) = (false, false);
    }

    /// Notes that the installed ring has more than half of all votes. Its tokens can then renew
    /// leases before votequorum has reported.
    pub(crate) fn on_majority(&mut self) {
        self.is_majority = true;
    }

    /// Sets whether the installed ring is quorate.
    pub(crate) fn on_quorum(&mut self, quorate: bool) {
        (self.quorate, self.is_majority) = (quorate, false);
    }

    /// Notes that members with more than half of all votes have acknowledged a renewal request that
    /// this node sent at `at`.
    pub(crate) fn on_majority_seen(&mut self, at: Instant) {
        self.majority_seen_at = self.majority_seen_at.max(Some(at));
    }

    /// Returns the time of the last evidence from a token of a ring that may hold leases.
    pub(crate) fn token_evidence(&self) -> Option<Instant> {
        self.lease_evidence.map(|(_, at)| at)
    }

    /// Returns the last time at which this node had quorum, whether or not that was exclusive.
    pub(crate) fn last_quorum(&self) -> Option<Instant> {
        self.evidence.map(|(_, at)| at).max(self.majority_seen_at)
    }

    /// Returns until when a resource may be held, given the last evidence and leases of this
    /// length. Returns `None` without any evidence.
    pub(crate) fn lease_end(&self, lease: Duration) -> Option<Instant> {
        let by_token = self.token_evidence().map(|at| at + self.limited(lease));
        by_token.max(self.majority_seen_at.map(|at| at + lease))
    }

    /// Shortens a lease to the length that the last token's evidence supports.
    fn limited(&self, lease: Duration) -> Duration {
        self.length_max.map_or(lease, |max| lease.min(max))
    }

    /// Returns the last known time at which all members took part in this ring.
    pub(crate) fn evidence_of(&self, ring: RingId) -> Option<Instant> {
        let on_it = self.last_token.is_some_and(|(last, _)| last == ring);
        let evidence = self.evidence.filter(|(of, _)| *of == ring && on_it);
        evidence.map(|(_, at)| at)
    }

    /// Returns the evidence on which a lease of this length may begin on `ring`, and the lease's
    /// end. The ring must have been alive at the time `after`, or later.
    pub(crate) fn first_lease(
        &self,
        now: Instant,
        ring: RingId,
        after: Option<Instant>,
        lease: Duration,
    ) -> Option<(Instant, Instant)> {
        let (alive, (of, since)) = (self.evidence_of(ring)?, self.lease_evidence?);
        let until = since + self.limited(lease);
        // The lease must rest on evidence from this ring, and must have enough time left that the
        // start doesn't end in an immediate expiry.
        let may_begin = of == ring && Some(alive) >= after && until > now + self.reserve(lease);
        may_begin.then_some((since, until))
    }

    /// Returns how much of a lease must be left when a resource starts.
    fn reserve(&self, lease: Duration) -> Duration {
        match self.length_max {
            // A device's poll may be most of a lease old, although the next poll is on time.
            Some(_) => self.limited(lease) / 4,
            None => lease / 2,
        }
    }

    /// Notes that the executor was asked to start a resource with a lease that ends at `until`. The
    /// lease is renewed from now on.
    pub(crate) fn begin(&mut self, resource: &str, until: Instant) {
        let held = HeldLease {
            until: Some(until),
            requested_until: Some(until),
            renewing: false,
            starting: true,
        };
        self.held.insert(resource.to_string(), held);
        self.renewed_at = None;
    }

    /// Notes that a resource is held from now on. `until` is `None` if a probe has found the
    /// resource here.
    pub(crate) fn hold(&mut self, resource: &str, until: Option<Instant>) {
        let held = self.held.entry(resource.to_string()).or_insert(HeldLease {
            until,
            requested_until: until,
            renewing: false,
            starting: false,
        });
        held.starting = false;
        held.until = held.until.max(until);
        held.requested_until = held.requested_until.max(until);
        self.renewed_at = None;
    }

    /// Returns true if no lease ends later than `length` after the last evidence.
    pub(crate) fn end_within(&self, length: Duration) -> bool {
        let is_within = |held: &HeldLease| {
            held.until.is_some() && held.requested_until <= self.lease_end(length)
        };
        let has_ended = |end: &Option<Instant>| {
            Some(end.unwrap_or(self.leftovers_end)) <= self.lease_end(length)
        };
        self.held.values().all(is_within) && self.released.values().all(has_ended)
    }

    /// Returns true if a lease of this length from the last evidence has enough time left to start
    /// a resource.
    pub(crate) fn is_fresh(&self, now: Instant, length: Duration) -> bool {
        self.lease_end(length) > Some(now + self.reserve(length))
    }

    /// Returns true if anything is held on a lease or being started.
    pub(crate) fn is_holding(&self) -> bool {
        !self.held.is_empty()
    }

    /// Returns true if the resource is held on a lease.
    pub(crate) fn is_held(&self, resource: &str) -> bool {
        self.held.get(resource).is_some_and(|held| !held.starting)
    }

    /// Returns true if a probe has found the resource here, and its lease hasn't been renewed by
    /// this process yet.
    pub(crate) fn is_found(&self, resource: &str) -> bool {
        self.held
            .get(resource)
            .is_some_and(|held| held.until.is_none())
    }

    /// Stops renewing a resource's lease. The resource may remain on the host until the lease ends.
    pub(crate) fn release(&mut self, resource: &str) {
        if let Some(held) = self.held.remove(resource) {
            let (evidence, leftovers_end) = (self.lease_end(Duration::ZERO), self.leftovers_end);
            let latest = |end: &Option<Instant>| end.unwrap_or(leftovers_end);
            self.released.retain(|_, end| Some(latest(end)) > evidence);
            // A resource that a probe has found here still has the lease of an earlier process.
            let end = held.until.and(held.requested_until);
            let kept = self.released.entry(resource.to_string()).or_insert(end);
            *kept = core::cmp::max_by_key(end, *kept, latest);
        }
    }

    /// Returns true if no lease of this resource can still be running here.
    pub(crate) fn has_ended(&self, resource: &str, now: Instant) -> bool {
        let end = self.released.get(resource).copied().flatten();
        !self.held.contains_key(resource) && now >= end.unwrap_or(self.leftovers_end)
    }

    /// Forgets a resource, because the executor has confirmed that it isn't on this host.
    pub(crate) fn on_gone(&mut self, resource: &str) {
        self.held.remove(resource);
        self.released.remove(resource);
    }

    /// Returns the resources to renew now, with their new end.
    pub(crate) fn renewals(&mut self, now: Instant, lease: Duration) -> Vec<(String, Instant)> {
        let Some(until) = self
            .lease_end(lease)
            .filter(|_| now >= self.renew_at(lease))
        else {
            return Vec::new();
        };
        let (length, mut renewals) = (self.limited(lease), Vec::new());
        for (resource, held) in &mut self.held {
            if held.is_due(now, until, length) {
                (held.renewing, held.requested_until) =
                    (true, held.requested_until.max(Some(until)));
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
        last.map_or(Instant::ZERO, |(at, _)| {
            at + self.limited(lease) / timers::RENEWALS
        })
    }

    /// Records the executor's answer to a renewal. `until` is `None` if the renewal failed.
    pub(crate) fn on_renewed(&mut self, resource: &str, until: Option<Instant>) {
        if let Some(held) = self.held.get_mut(resource) {
            held.renewing = false;
            match until {
                // While a start is running, the start may still overwrite the end, so only the
                // later of the two ends is certain.
                Some(_) if !held.starting => {
                    (held.until, held.requested_until) = (until, until);
                    self.released.remove(resource);
                }
                _ => held.until = held.until.max(until),
            }
        }
    }

    /// Removes and returns the resources whose lease has expired.
    pub(crate) fn take_expired(&mut self, now: Instant) -> Vec<String> {
        // While a start runs, only the executor knows whether the resource is here, so the start's
        // outcome decides.
        let is_over =
            |held: &HeldLease| !held.starting && held.until.is_some_and(|until| until <= now);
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
            let until = self.lease_end(lease)?;
            let is_due = |held: &HeldLease| held.is_due(now, until, self.limited(lease));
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

    use super::*;
    use crate::NodeId;

    const LEASE: Duration = Duration::from_secs(5);

    fn at(ms: u64) -> Instant {
        Instant::from_nanos(ms * 1_000_000)
    }

    #[expect(clippy::unnecessary_wraps, reason = "the signature of a judge")]
    fn counts(at: Instant) -> Option<(Instant, Option<Duration>)> {
        Some((at, None))
    }

    fn ring(seq: u64) -> RingId {
        RingId::new(NodeId(1), seq)
    }

    fn visits(seq: u64, previous: Option<u64>, accepted: u64) -> Visits {
        Visits {
            ring_id: ring(seq),
            accepted: at(accepted),
            previous: previous.map(at),
            all_received_before: None,
        }
    }

    /// Node 1 of three on a quorate ring of all three. The token came at 900 and 1000 ms.
    fn on_a_ring() -> Leases {
        let mut leases = Leases::default();
        leases.on_ring(ring(4));
        leases.on_quorum(true);
        leases.on_visits(visits(4, Some(900), 1000), counts);
        leases
    }

    #[test]
    fn evidence_dates_from_the_previous_rotation() {
        let mut leases = on_a_ring();
        assert_eq!(leases.lease_end(LEASE), Some(at(5900)));
        leases.on_quorum(false);
        leases.on_visits(visits(4, Some(1000), 1100), counts);
        assert_eq!(
            leases.lease_end(LEASE),
            Some(at(5900)),
            "no quorum, no evidence"
        );
        leases.on_quorum(true);
        leases.on_visits(visits(8, None, 1200), counts);
        assert_eq!(
            leases.lease_end(LEASE),
            Some(at(5900)),
            "a ring that is not installed"
        );
    }

    #[test]
    fn unrenewed_lease_lapses() {
        let mut leases = on_a_ring();
        leases.hold("ClusterIP", leases.lease_end(LEASE));
        leases.on_visits(visits(4, Some(2000), 2100), counts);
        let renewals = leases.renewals(at(2100), LEASE);
        assert_eq!(renewals, vec![("ClusterIP".to_string(), at(7000))]);
        assert_eq!(
            leases.renewals(at(2200), LEASE),
            vec![],
            "one is in progress"
        );
        assert_eq!(leases.take_expired(at(5899)), Vec::<String>::new());
        assert_eq!(
            leases.take_expired(at(5900)),
            ["ClusterIP"],
            "no renewal was confirmed"
        );
    }

    #[test]
    fn slow_start_is_renewed() {
        let mut leases = on_a_ring();
        leases.begin("ClusterIP", at(5900));
        leases.on_visits(visits(4, Some(2000), 2100), counts);
        let renewals = leases.renewals(at(2100), LEASE);
        assert_eq!(renewals, vec![("ClusterIP".to_string(), at(7000))]);
        leases.on_renewed("ClusterIP", Some(at(7000)));
        assert!(!leases.is_held("ClusterIP"));
        assert_eq!(leases.take_expired(at(9000)), Vec::<String>::new());
        leases.hold("ClusterIP", Some(at(5900)));
        assert_eq!(leases.held().next(), Some(("ClusterIP", Some(at(7000)))));
        assert_eq!(leases.take_expired(at(7000)), ["ClusterIP"]);
    }

    #[test]
    fn margin_covers_one_percent_clock_drift() {
        for seconds in [3, 5, 8, 60, 3600] {
            let lease = Duration::from_secs(seconds);
            // The holder's clock runs slow, the survivor's fast. Values are nanoseconds of true
            // time.
            let holder = lease.as_nanos() * 100 / 99;
            let survivor = wait_of(lease).as_nanos() * 100 / 101;
            assert!(survivor >= holder, "{seconds} s");
        }
    }

    #[test]
    fn a_lease_is_only_short_once_the_executor_has_confirmed_it() {
        let (mut leases, short) = (on_a_ring(), Duration::from_secs(1));
        leases.hold("ClusterIP", leases.lease_end(LEASE));
        assert!(!leases.end_within(short));
        let renewals = leases.renewals(at(1000), short);
        assert_eq!(renewals, vec![("ClusterIP".to_string(), at(1900))]);
        leases.on_renewed("ClusterIP", None);
        assert!(!leases.end_within(short));
        leases.renewals(at(1500), short);
        leases.on_renewed("ClusterIP", Some(at(1900)));
        assert!(leases.end_within(short));
        leases.renewals(at(1900), LEASE);
        leases.release("ClusterIP");
        assert!(!leases.end_within(short), "it is being stopped");
        leases.on_gone("ClusterIP");
        assert!(leases.end_within(short));
    }
}
