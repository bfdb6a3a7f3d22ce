//! The terms on which this node holds addresses, and what the other members know of them.
//!
//! The other members rely on these terms once this node is lost. So the node tightens its terms only after its kernel has followed,
//! and it uses looser terms only after all members have heard of them: a longer lease, a first lease, or an address without a lease.
//! By default a lease is just long enough to outlast what the ring sits out. The proof is in `docs/internals/invariants.md`.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use core::time::Duration;

use ringwright_cib::primitive::base_id;
use ringwright_cib::value::TIME_MAX;
use ringwright_totem::ring::{Conditions, Visits};
use serde::{Deserialize, Serialize};

use super::Leases;
use super::option::configured_lease;
use super::others::Others;
use super::timers::Lengths;
use super::vouch::Vouching;
use crate::config::options::has_leases;
use crate::graph::{Graph, Work};
use crate::local::Local;
use crate::resource::Operation;
use crate::shared::SharedState;
use crate::shared::history::History;
use crate::shared::status::NodeStatus;
use crate::sync::context::Context;
use crate::sync::message::{Hello, LeaseTerms, Message};
use crate::sync::outbox::Effects;
use crate::{Instant, NodeId};

/// How far the terms that this node stated last have got.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Spread {
    /// The terms are on their way.
    Sent,
    /// The ring delivered the terms here at this time.
    Delivered(Instant),
    /// All members of a quorate ring have the terms.
    Known,
}

/// This node's terms, and what the members know of them.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Terms {
    /// The lengths that follow from the timers.
    pub(crate) lengths: Lengths,
    /// The ring's mode and delay at the last token.
    pub(crate) conditions: Conditions,
    /// The length that this node gives to its leases now.
    pub(crate) in_force: Duration,
    /// The terms that this node stated last.
    pub(crate) stated: LeaseTerms,
    /// How far `stated` has got.
    spread: Spread,
    /// True if all members know that this node may hold leases.
    pub(crate) may_hold: bool,
    /// The addresses that all members know this node may hold without a lease.
    pub(crate) may_keep: BTreeSet<String>,
    /// The resources that may be here without a lease, or are about to be.
    pub(crate) unleased: BTreeSet<String>,
    /// True if the last plan starts a resource here on a lease.
    expects_lease: bool,
    /// The shortest lease that a member may hold; `None` if nothing is leased.
    shortest: Option<Duration>,
    /// A longer lease that all members have promised, and since when. They may not be giving it yet.
    rising: Option<(Instant, Duration)>,
}

/// Durations travel as milliseconds.
fn rounded_up(length: Duration) -> Duration {
    Duration::from_millis(u64::try_from(length.as_nanos().div_ceil(1_000_000)).unwrap_or(u64::MAX))
}

impl Terms {
    pub(crate) fn new(lengths: Lengths) -> Self {
        let limit = rounded_up(lengths.limit);
        Self {
            lengths,
            conditions: Conditions::default(),
            in_force: limit,
            stated: LeaseTerms {
                limit,
                promise: None,
                holds: false,
                unleased: BTreeSet::new(),
            },
            spread: Spread::Sent,
            may_hold: false,
            may_keep: BTreeSet::new(),
            unleased: BTreeSet::new(),
            expects_lease: false,
            shortest: None,
            rising: None,
        }
    }

    /// Adds resources without a lease that the members ascribe to an earlier process of this node, as if this process had stated
    /// them. `may_be_here` returns false for resources that a probe has found stopped meanwhile.
    pub(super) fn inherit(&mut self, left: &BTreeSet<String>, may_be_here: impl Fn(&str) -> bool) {
        self.stated.unleased.extend(left.iter().cloned());
        self.unleased
            .extend(left.iter().filter(|id| may_be_here(id)).cloned());
    }

    /// A membership begins. New members only learn of the terms from this node's introduction.
    pub(crate) fn on_members(&mut self) {
        if self.spread != Spread::Known {
            self.spread = Spread::Sent;
        }
    }

    /// Returns a time within which the ring, in its present mode, has gone on without a lost node.
    pub(crate) fn outage(&self) -> Duration {
        self.lengths.needed(self.conditions, false)
    }

    /// The length that this node gives to its leases; `None` if addresses are held until they are stopped.
    pub(crate) fn hold_lease(&self, shared: &SharedState, leases: &Leases) -> Option<Duration> {
        // After leases are switched off, they are renewed until their addresses have been started without them.
        let is_needed = has_leases(&shared.base) || leases.is_holding();
        is_needed.then_some(self.in_force)
    }

    /// Returns how long a datagram may wait behind the ring's messages, so that vouchers still come in time; `None` without leases.
    /// A holder asks when half of its lease is left, and both its request and the answer may wait.
    pub(crate) fn queueing_max(&self) -> Option<Duration> {
        self.shortest.map(|lease| lease / 4)
    }

    /// A member has stated its terms. That counts at once, whether or not the members have settled.
    pub(crate) fn on_stated(
        &mut self,
        cx: &Context,
        others: &mut Others,
        from: NodeId,
        stated: &LeaseTerms,
    ) {
        if from == cx.me && *stated == self.stated && self.spread == Spread::Sent {
            self.spread = Spread::Delivered(cx.now);
        }
        others.on_terms(cx.now, from, stated);
    }
}

impl SharedState {
    /// A member has changed its terms for leases.
    pub(crate) fn on_terms(&mut self, from: NodeId, terms: &LeaseTerms) {
        self.raise_leases(terms);
        if let Some(status) = self.nodes.get_mut(&from) {
            status.unleased.clone_from(&terms.unleased);
        }
    }

    /// Raises the lengths that the members assume for a node without a promise.
    pub(crate) fn raise_leases(&mut self, terms: &LeaseTerms) {
        self.lease = self.lease.max(terms.limit.min(TIME_MAX));
        self.lease_promised = self
            .lease_promised
            .max(terms.promise.unwrap_or_default().min(TIME_MAX));
    }

    /// The longest lease of any member; `None` if addresses are held until they are stopped.
    pub(crate) fn members_lease(&self) -> Option<Duration> {
        super::option::lease(&self.base, self.lease, self.lease_min)
    }

    /// Returns the longest lease that a node may hold which hasn't promised a length.
    pub(crate) fn longest_lease(&self) -> Duration {
        let configured = configured_lease(&self.base).unwrap_or_default();
        self.lease.max(self.lease_promised).max(configured)
    }

    /// Returns true if the configuration has resources that a new ring may stop or restart: anything but leases, health checks and
    /// fence devices. They need a [patient](ringwright_totem::ring::Mode) ring.
    pub(crate) fn has_services(&self, own: &NodeStatus) -> bool {
        let (base, found) = (&self.base, self.base.dependents());
        // A deleted service runs until it is stopped.
        let is_service = |(id, it): (&String, &History)| {
            !it.agent.is_address()
                && it.agent.starts_something()
                && !found.leased.contains(base_id(id))
                && it.may_hold()
        };
        found.has_services
            || own.resources.iter().any(is_service)
            || !found.leased.is_empty() && !has_leases(base)
    }
}

/// Moves this node's terms towards what it needs, and states them to the members.
pub(crate) struct TermsHandler<'a> {
    /// This node, the time and the membership.
    pub(crate) cx: &'a Context,
    /// The configuration, and the lengths that the members assume.
    pub(crate) shared: &'a SharedState,
    /// The histories of this node's resources.
    pub(crate) own: &'a NodeStatus,
    /// This node's jobs, which may wait for a lease.
    pub(crate) local: &'a Local,
    /// The promises of the other nodes.
    pub(crate) others: &'a Others,
    /// Tells whether the other members can vouch for this node.
    pub(crate) vouching: &'a Vouching,
    /// Resources that will be started on a lease again.
    pub(crate) suspended: &'a BTreeSet<String>,
    /// True while a transition is being carried out.
    pub(crate) in_transition: bool,
    /// This node's leases. Only the time at which leftovers end is changed.
    pub(crate) leases: &'a mut Leases,
    /// This node's terms.
    pub(crate) terms: &'a mut Terms,
    /// Takes the statements.
    pub(crate) out: &'a mut Effects,
}

impl TermsHandler<'_> {
    /// Returns the length that this node's leases should have now.
    fn needed_length(&self) -> Duration {
        if let Some(configured) =
            configured_lease(&self.shared.base).and(self.shared.members_lease())
        {
            return rounded_up(configured);
        }
        let Terms {
            lengths,
            conditions,
            ..
        } = &*self.terms;
        let others = |nodes: &[NodeId]| -> BTreeSet<NodeId> {
            nodes
                .iter()
                .copied()
                .filter(|it| *it != self.cx.me)
                .collect()
        };
        let on_ring = others(&self.cx.ring.members);
        let is_needed = self.vouching.is_possible() && !self.vouching.is_majority(&on_ring);
        if on_ring.is_empty() || is_needed {
            // The others couldn't take over anyway, and a node that returns may run corosync, which doesn't vouch.
            return rounded_up(lengths.limit);
        }
        // A service would be restarted whenever its address disappears for a moment.
        let is_vouched = self.vouching.is_majority(&others(self.cx.members()))
            && !self.shared.has_services(self.own);
        rounded_up(lengths.needed(*conditions, is_vouched))
    }

    /// Notes what a new plan starts here with a lease and without, so that the members hear of all starts at once, before they are due.
    pub(crate) fn expect_leases(&mut self, graph: &Graph) {
        self.forget_dropped_starts();
        self.terms.expects_lease = false;
        for step in &graph.steps {
            let Work::Agent { node, action, .. } = &step.work else {
                continue;
            };
            if *node != self.cx.me || action.operation != Operation::Start {
                continue;
            }
            if self.shared.needs_lease(&action.resource) {
                self.terms.expects_lease = true;
            } else if action.agent.is_address() {
                self.terms.unleased.insert(action.resource.clone());
            }
        }
    }

    /// Notes whether all members have this node's terms by now, and adapts the terms. Call this with new evidence.
    pub(crate) fn on_evidence(&mut self, visits: Visits) {
        if !self.may_state_terms() {
            return;
        }
        let terms = &mut *self.terms;
        if matches!(terms.spread, Spread::Delivered(at) if visits.spread > Some(at)) {
            terms.spread = Spread::Known;
        }
        if terms.spread == Spread::Known {
            terms.may_hold = terms.stated.holds;
            if terms.may_keep != terms.stated.unleased {
                terms.may_keep.clone_from(&terms.stated.unleased);
            }
        }
        self.state_terms();
        let Terms { stated, .. } = &*self.terms;
        let is_awaited =
            stated.holds && !self.terms.may_hold || stated.unleased != self.terms.may_keep;
        if is_awaited
            && matches!(self.terms.spread, Spread::Delivered(_))
            && self.out.outbox.front().is_none()
        {
            // An idle ring holds its token, which would delay the proof that all members have the terms. A message releases it.
            self.out.send(&Message::Lease(self.terms.stated.clone()));
        }
    }

    /// Returns true if the members that hear this node's terms now include a member of each ring that may act later.
    fn may_state_terms(&self) -> bool {
        self.cx.is_quorate() || self.cx.is_settled() && self.shared.base.frequent().ignores_quorum
    }

    /// Moves the terms towards what this node needs, and tells the members if the terms change.
    pub(crate) fn state_terms(&mut self) {
        // One statement is under way at a time.
        if self.terms.spread == Spread::Sent || !self.may_state_terms() {
            return;
        }
        self.leases.leftovers_end = self.others.leftovers_end(self.shared.longest_lease());
        let (needed, stated) = (self.needed_length(), &self.terms.stated);
        let allowed = match stated.promise.unwrap_or(stated.limit) {
            allowed if self.terms.spread == Spread::Known => allowed,
            allowed => allowed.min(self.terms.in_force),
        };
        self.terms.in_force = needed.min(allowed);
        let is_kept = self.leases.end_within(needed);
        let promise = match stated.promise {
            Some(promised) if needed >= promised || is_kept => Some(needed),
            None if is_kept && self.has_no_leftovers() => Some(needed),
            promise => promise,
        };
        let limit = stated.limit.max(rounded_up(self.terms.lengths.limit));
        let holds = self.leases.is_holding()
            || !self.leases.end_within(Duration::ZERO)
            || !self.suspended.is_empty()
            || self.terms.expects_lease && self.in_transition
            || self.local.awaits_lease();
        if (limit, promise, holds) == (stated.limit, stated.promise, stated.holds)
            && !self.must_state_unleased()
        {
            return;
        }
        let terms = &mut *self.terms;
        terms.may_hold &= holds;
        terms.may_keep.retain(|id| terms.unleased.contains(id));
        terms.stated = LeaseTerms {
            limit,
            promise,
            holds,
            unleased: terms.unleased.clone(),
        };
        terms.spread = Spread::Sent;
        self.out.send(&Message::Lease(self.terms.stated.clone()));
    }

    /// Returns true if the members have to hear now of a change in what this node may hold without a lease.
    fn must_state_unleased(&self) -> bool {
        let Terms {
            unleased, stated, ..
        } = &*self.terms;
        // Each statement lists all resources. So stops are stated together when the transition ends, unless a start could depend on it.
        let is_urgent = |id: &String| !self.in_transition || self.shared.needs_lease(id);
        !unleased.is_subset(&stated.unleased) || stated.unleased.difference(unleased).any(is_urgent)
    }

    /// Follows the members' promises: shorter ones at once, and longer ones when they are in force.
    pub(crate) fn note_shortest_lease(&mut self, visits: Visits) {
        if !self.cx.is_settled() {
            return;
        }
        let promised = self.others.shortest_promise(self.cx.members());
        let promised = promised.filter(|_| has_leases(&self.shared.base));
        let has_leased = !self.shared.base.dependents().leased.is_empty();
        let stated = promised
            .or(self.terms.hold_lease(self.shared, self.leases))
            .filter(|_| has_leased);
        let Terms {
            shortest, rising, ..
        } = &mut *self.terms;
        match (*shortest, stated) {
            (Some(old), Some(new)) if new > old => {
                let (since, length) = *rising.get_or_insert((self.cx.now, new));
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
        leased.all(|id| probed.contains(&**id)) || self.cx.now >= self.leases.leftovers_end
    }
}

/// Takes note of what the members have said about leases in their introductions. All members do this as they settle.
pub(crate) fn adopt_terms(
    cx: &Context,
    shared: &mut SharedState,
    others: &mut Others,
    hellos: &BTreeMap<NodeId, Hello>,
) {
    let has_promised = |node| {
        hellos
            .get(node)
            .is_some_and(|it| it.lease.promise.is_some())
    };
    if shared
        .nodes
        .keys()
        .chain(hellos.values().flat_map(|it| it.listed.keys()))
        .all(has_promised)
    {
        // No node is left that may hold a lease of an earlier promise.
        shared.lease_promised = Duration::ZERO;
    }
    for (node, hello) in hellos {
        shared.raise_leases(&hello.lease);
        shared.lease_min = shared.lease_min.max(hello.lease_min);
        others.on_introduced(*node);
        others.on_support(cx.now, &hello.support);
        others.on_absences(cx.now, &hello.absences);
    }
}
