//! How long this node's leases are by default: just long enough to outlast what the ring sits out, as it is now.
//!
//! All members know a limit, and wait that long for a lost node unless it has promised less. A node promises less once none of its
//! leases is longer. It gives longer ones only when all members have heard of that. The proof is in `docs/internals/invariants.md`.

use alloc::collections::BTreeSet;
use core::time::Duration;

use ringwright_cib::primitive::base_id;
use ringwright_totem::ring::{Conditions, Visits};
use serde::{Deserialize, Serialize};

use super::timers::Lengths;
use super::wait_of;
use crate::sync::message::{LeaseTerms, Message};
use crate::{Instant, Manager, NodeId};

/// The length of this node's default leases, and what the members know of it.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct LeaseLength {
    pub(crate) lengths: Lengths,
    pub(crate) conditions: Conditions,
    pub(crate) in_force: Duration,
    /// The terms that this node stated last.
    pub(crate) terms: LeaseTerms,
    /// The time at which the ring delivered them here; `None` while they are on their way.
    delivered: Option<Instant>,
    /// The shortest lease that a member may hold; `None` if nothing is leased.
    shortest: Option<Duration>,
    /// A longer one that all members have promised, and since when. They may not be giving it yet.
    rising: Option<(Instant, Duration)>,
}

/// Durations travel as milliseconds.
fn rounded_up(length: Duration) -> Duration {
    Duration::from_millis(u64::try_from(length.as_nanos().div_ceil(1_000_000)).unwrap_or(u64::MAX))
}

impl LeaseLength {
    pub(crate) fn new(lengths: Lengths) -> Self {
        let limit = rounded_up(lengths.limit);
        Self {
            lengths,
            conditions: Conditions::default(),
            in_force: limit,
            terms: LeaseTerms {
                limit,
                promise: None,
            },
            delivered: None,
            shortest: None,
            rising: None,
        }
    }

    /// Returns a time within which the ring, in its present mode, has gone on without a lost node.
    pub(crate) fn outage(&self) -> Duration {
        self.lengths.needed(self.conditions, false)
    }
}

impl Manager {
    /// Returns the length that this node's leases should have now.
    fn needed_length(&self) -> Duration {
        let LeaseLength {
            lengths,
            conditions,
            ..
        } = &self.lease_length;
        let others = |nodes: &[NodeId]| -> BTreeSet<NodeId> {
            nodes.iter().copied().filter(|it| *it != self.me).collect()
        };
        let on_ring = others(&self.ring.members);
        let is_needed = self.vouching.is_possible() && !self.vouching.is_majority(&on_ring);
        if on_ring.is_empty() || is_needed {
            // The others couldn't take over anyway, and a node that returns may run corosync, which doesn't vouch.
            return rounded_up(lengths.limit);
        }
        // A service would be restarted whenever its address disappears for a moment.
        let is_vouched = self.vouching.is_majority(&others(self.members())) && !self.has_services();
        rounded_up(lengths.needed(*conditions, is_vouched))
    }

    /// Moves the length towards the needed one. Call this with new evidence of a quorate ring.
    pub(crate) fn adapt_lease_length(&mut self, visits: Visits) {
        let Some(delivered) = self.lease_length.delivered.filter(|_| self.is_quorate()) else {
            return;
        };
        let (needed, said) = (self.needed_length(), self.lease_length.terms);
        let is_known = visits.spread.is_some_and(|spread| delivered < spread);
        let allowed = match said.promise.unwrap_or(said.limit) {
            allowed if is_known => allowed,
            allowed => allowed.min(self.lease_length.in_force),
        };
        self.lease_length.in_force = needed.min(allowed);
        let is_kept = self.leases.end_within(needed);
        let promise = match said.promise {
            Some(promised) if needed >= promised || is_kept => Some(needed),
            None if is_kept && self.has_no_leftovers() => Some(needed),
            promise => promise,
        };
        let limit = said.limit.max(rounded_up(self.lease_length.lengths.limit));
        let terms = LeaseTerms { limit, promise };
        if terms != said {
            (self.lease_length.terms, self.lease_length.delivered) = (terms, None);
            self.send(&Message::Lease(terms));
        }
    }

    /// Returns how long a datagram may wait behind the ring's messages, so that vouchers still come in time; `None` without leases.
    /// A holder asks when half of its lease is left, and both its request and the answer may wait.
    #[must_use]
    pub fn queueing_max(&self) -> Option<Duration> {
        self.lease_length.shortest.map(|lease| lease / 4)
    }

    /// Follows the members' promises: shorter ones at once, and longer ones when they are in force.
    pub(crate) fn note_shortest_lease(&mut self, visits: Visits) {
        if !self.is_settled() {
            return;
        }
        let promised = self.leases.shortest_promise(self.members());
        let promised = promised.filter(|_| self.lease_option().is_default);
        let has_leased = !self.shared.base.dependents().leased.is_empty();
        let stated = promised.or(self.hold_lease()).filter(|_| has_leased);
        let LeaseLength {
            shortest, rising, ..
        } = &mut self.lease_length;
        match (*shortest, stated) {
            (Some(old), Some(new)) if new > old => {
                let (since, length) = *rising.get_or_insert((self.now, new));
                if visits.spread > Some(since) {
                    (*shortest, *rising) = (Some(length.min(new)), None);
                }
            }
            _ => (*shortest, *rising) = (stated, None),
        }
    }

    /// Returns true if no lease of an earlier process can be left here unnoticed.
    fn has_no_leftovers(&self) -> bool {
        let histories = self.own.resources.iter();
        let known =
            histories.filter(|(id, history)| !history.may_hold() || self.leases.is_held(id));
        let probed: BTreeSet<_> = known.map(|(id, _)| base_id(id)).collect();
        let mut leased = self.shared.base.dependents().leased.iter();
        leased.all(|id| probed.contains(&**id))
            || self.now >= self.clock.started + wait_of(self.shared.lease)
    }

    /// A member has stated its terms. That counts at once, whether or not the members have settled.
    pub(crate) fn on_lease_terms(&mut self, from: NodeId, terms: LeaseTerms) {
        if from == self.me && terms == self.lease_length.terms {
            self.lease_length.delivered.get_or_insert(self.now);
        }
        self.leases.on_terms(from, terms.promise);
    }

    /// Raises the limit that all members know.
    pub(crate) fn raise_lease_limit(&mut self, limit: Duration) {
        self.shared.lease = self
            .shared
            .lease
            .max(limit.min(ringwright_cib::value::TIME_MAX));
    }
}
