//! Brings members to the same state. Each join or leave creates a new view, in which all members introduce themselves, and the
//! one with the newest state sends it to the other members.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use ringwright_cib::primitive;
use ringwright_totem::group;
use ringwright_totem::ring::{Configuration, Ring};
use ringwright_totem::wire::service::cpg::Reason;
use serde::{Deserialize, Serialize};

use super::asked::AskedProgress;
use super::message::{FEATURE, GROUP, Hello, InFlight, Message, PID, ViewId};
use crate::config::options;
use crate::config::stored_cib::CibVersion;
use crate::io::Event;
use crate::shared::SharedState;
use crate::shared::change::ChangeError;
use crate::shared::status::{NodeStatus, Presence};
use crate::{Instant, Manager, NodeId};

/// Maximum number of messages kept while members settle.
const LATE_MAX: usize = 1 << 16;

/// A membership of the group, and what its members have reported in it.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct View {
    pub(crate) id: ViewId,
    /// True if this member has introduced itself.
    greeted: bool,
    hellos: BTreeMap<NodeId, Hello>,
    /// The member whose state all adopt, once all have introduced themselves.
    owner: Option<NodeId>,
    pub(crate) settled: bool,
    /// Messages that arrived after their sender's introduction, but before the members settled.
    late: VecDeque<(NodeId, Message)>,
    pub(crate) quorate: BTreeMap<NodeId, bool>,
    pub(crate) stored: BTreeMap<NodeId, (u64, (u64, u64))>,
    /// Actions that were running when a member introduced itself, by attempt.
    pub(crate) in_flight: BTreeMap<(NodeId, u64), InFlight>,
    /// Consecutive transitions abandoned because of attributes.
    pub(crate) disturbed: u32,
}

impl View {
    fn new(id: ViewId) -> Self {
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

/// Returns the installation whose configuration counts: that of most members, then one that is running, then the later one.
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

/// Time that a node which starts alone waits for other nodes before it changes anything. By then it has joined them, if it can. Longer
/// timers lengthen it.
const START: Duration = Duration::from_secs(10);

impl Manager {
    /// Returns until when this node waits for other nodes while it is alone without quorum. Otherwise it would stop services and start
    /// them again a moment later: those that a killed process left running, or all after a short interruption. With fencing, none starts
    /// elsewhere before twice that time. Addresses don't wait: their leases expire.
    pub(crate) fn join_deadline(&self) -> Option<Instant> {
        let is_alone = self.members().len() < 2 && !self.is_quorate() && self.leaving.is_none();
        if !is_alone {
            return None;
        }
        let base = &self.shared.base;
        let until = if self.ring.last_quorate == 0 {
            let wait = if self.watchdog.is_armed() {
                self.fencing.late / 2
            } else {
                START.max(self.fencing.late)
            };
            Some(self.clock.started + wait)
        } else {
            // A watchdog leaves no time to spare.
            let is_fenced = options::fences(base)
                && primitive::has_device(base.document())
                && !self.watchdog.is_armed();
            is_fenced.then(|| self.ring.since + self.fencing.late / 2)
        };
        until.filter(|until| self.now < *until)
    }

    /// Looks for a visit of the token. Call this after every input to the ring.
    pub fn on_visits(&mut self, now: Instant, ring: &Ring) {
        let Some(visits) = ring.visits() else {
            return;
        };
        self.now = now;
        let is_news = self.leases.on_visits(visits);
        if is_news {
            let members = || ring.members_of(visits.ring_id).map(<[_]>::to_vec);
            self.others
                .on_token(visits.ring_id, visits.accepted, members);
            self.terms.conditions = ring.conditions();
            if self.leases.evidence_of(self.ring.id).is_some() {
                self.on_evidence(visits);
                self.note_shortest_lease(visits);
                self.loosen_promise(visits);
            }
        }
        if self.local.waits() {
            self.begin_local();
        }
        if is_news {
            if !self.fencing.own.is_empty() {
                self.poll_fencing();
            }
            self.renew();
            self.update_watchdog();
        }
    }

    /// Handles the installation of a ring.
    pub fn on_ring(&mut self, now: Instant, configuration: &Configuration) {
        self.now = now;
        let Configuration {
            ring_id,
            members,
            joined,
            ..
        } = configuration;
        self.vouching.previous = core::mem::replace(&mut self.ring.id, *ring_id);
        if self.ring.members.len() > 1 {
            self.ring.since = now;
        }
        for node in core::mem::replace(&mut self.ring.members, members.clone()) {
            self.fencing.lost_since.entry(node).or_insert(now);
        }
        self.fencing
            .lost_since
            .retain(|node, _| !members.contains(node));
        self.ring.synchronised = false;
        let joined: Vec<_> = joined
            .iter()
            .filter(|node| **node != self.me)
            .copied()
            .collect();
        self.leases.on_ring(*ring_id);
        let is_majority = |nodes: &[NodeId]| self.vouching.is_majority(nodes);
        self.others
            .on_ring(now, *ring_id, (members, &joined), is_majority);
        self.drop_network_checks();
        if self.vouching.is_majority(members) {
            self.leases.on_majority();
        }
        if !joined.is_empty() {
            self.tickets.on_joined(now);
            self.give_up_suspended();
        }
        self.ring.newcomers.on_ring(now, members, &joined);
        self.ring.joined = joined;
        self.spare_returned();
    }

    /// The ring's services are synchronised.
    pub fn on_synchronised(&mut self, now: Instant) {
        self.now = now;
        self.ring.synchronised = true;
        self.ring
            .newcomers
            .on_synchronised(now, self.terms.conditions.delay);
        self.end_wait_for_newcomers();
        if !self.ring.quorate && self.is_settled() {
            self.resend_changes();
        }
        if self.is_settled() && self.dc() == Some(self.me) && !self.fencing.spared.is_empty() {
            // A corosync node doesn't change the membership, but fencing depends on whether it is online.
            self.send(&Message::Tick { now: self.unix() });
        }
    }

    /// Handles the ring's quorum state.
    pub fn on_quorum(&mut self, now: Instant, quorate: bool) {
        self.now = now;
        self.leases.on_quorum(quorate || self.ignores_quorum());
        if !quorate {
            self.give_up_suspended();
        }
        let is_quorate = quorate && self.ring.quorate || self.ring.newcomers.on_quorum(quorate);
        self.set_quorate(is_quorate);
        self.greet();
        if !quorate && self.is_settled() {
            self.resend_changes();
        }
    }

    /// Ends the wait if it is over, and introduces this member if it may.
    pub(crate) fn end_wait_for_newcomers(&mut self) {
        if self.ring.synchronised {
            let group = self.view.as_ref().map_or(&[][..], |view| &view.id.members);
            self.ring.newcomers.update(self.now, group);
            if !self.ring.newcomers.are_awaited() {
                self.grant_quorum();
            }
        }
        self.greet();
        if self.ring.newcomers.ends_deferral(self.now) && self.is_settled() {
            self.resend_changes();
        }
    }

    fn grant_quorum(&mut self) {
        if self.ring.newcomers.grant_quorum(self.now) {
            self.set_quorate(true);
        }
    }

    fn set_quorate(&mut self, quorate: bool) {
        if self.ring.quorate != quorate {
            self.ring.quorate = quorate;
            if self.view.as_ref().is_some_and(|view| view.greeted) {
                self.send(&Message::Quorate(quorate));
            }
        }
    }

    pub(crate) fn ignores_quorum(&self) -> bool {
        self.shared.base.frequent().ignores_quorum
    }

    /// Handles an event of a process group. Returns false if the group isn't the managers' own.
    pub fn on_group(&mut self, now: Instant, event: &group::Event) -> bool {
        let (group::Event::Message { group, .. } | group::Event::Membership { group, .. }) = event;
        if group.as_bytes() != GROUP {
            return false;
        }
        self.now = now;
        match event {
            group::Event::Message { from, payload, .. } if from.pid == PID => {
                if let Some(whole) = self.parts.push(from.node, payload) {
                    self.on_bytes(from.node, &whole);
                }
            }
            // From another process that uses the same group name.
            group::Event::Message { .. } => {}
            group::Event::Membership {
                members,
                joined,
                left,
                ..
            } => {
                let ours = |process: &group::Process| process.pid == PID;
                let members: Vec<_> = members.iter().filter(|p| ours(p)).map(|p| p.node).collect();
                if joined.iter().chain(left).any(|(process, _)| ours(process)) {
                    let left = left.iter().filter(|(process, _)| ours(process));
                    let left: Vec<_> = left.map(|(p, reason)| (p.node, *reason)).collect();
                    self.on_members(members, &left);
                }
            }
        }
        self.run_pending();
        true
    }

    fn on_members(&mut self, members: Vec<NodeId>, left: &[(NodeId, Reason)]) {
        for (node, reason) in left {
            self.parts.forget(*node);
            self.on_departed(*node, *reason == Reason::Leave);
        }
        self.planning.transition = None;
        self.planning.unfinished.clear();
        self.clean_up();
        self.planning.recheck = None;
        self.drop_waiting();
        self.clear_outbox();
        self.review_fencing();
        self.void_tickets(&members);
        self.terms.on_members();
        if !members.contains(&self.me) {
            self.view = None;
            return;
        }
        self.view = Some(View::new(ViewId {
            ring: self.ring.id,
            members,
        }));
        self.end_wait_for_newcomers();
    }

    fn on_departed(&mut self, node: NodeId, orderly: bool) {
        self.others.on_departed(self.now, node);
        let Some(view) = &self.view else {
            return;
        };
        let resource = |begun: &InFlight| begun.as_ref().map(|(resource, _)| resource.clone());
        let mut held: BTreeSet<String> = BTreeSet::new();
        let at_work = view.in_flight.iter().filter(|((at, _), _)| *at == node);
        held.extend(at_work.filter_map(|(_, begun)| resource(begun)));
        let unfinished = self.planning.unfinished.may_hold_on(node);
        held.extend(unfinished.map(ToString::to_string));
        if let Some(transition) = &self.planning.transition {
            let begun = transition
                .running()
                .filter_map(|(step, _)| step.may_hold_on(node));
            held.extend(begun.map(ToString::to_string));
        }
        // If the membership never settled, the node's own introduction is more recent than its known status.
        if let Some(hello) = view.hellos.get(&node).filter(|_| !view.settled) {
            held.extend(hello.own.holdings().map(ToString::to_string));
            held.extend(hello.in_flight.values().filter_map(resource));
        }
        let held = held.iter().map(String::as_str);
        self.shared.departed(node, orderly, held);
    }

    /// Introduces this member as soon as it knows whether it is quorate.
    fn greet(&mut self) {
        let knows = self.ring.synchronised && !self.ring.newcomers.withholds_quorum();
        let Some(view) = self.view.as_mut().filter(|view| !view.greeted && knows) else {
            return;
        };
        view.greeted = true;
        let joined = self.ring.joined.iter();
        let blind = joined
            .clone()
            .filter(|node| !view.id.members.contains(node))
            .count()
            > 0;
        let CibVersion {
            admin_epoch,
            epoch,
            num_updates,
        } = self.shared.base.version();
        let hello = Hello {
            view: view.id.clone(),
            history: self.shared.base.history(),
            term: self.shared.base.term(),
            version: [admin_epoch, epoch, num_updates],
            last_quorate_ring: self.ring.last_quorate,
            base_digest: self.shared.base.rank().2,
            digest: self.shared.digest(),
            quorate: self.ring.quorate,
            blind,
            now: self.unix(),
            lease: self.terms.stated.clone(),
            lease_min: self.terms.lengths.fast,
            own: self.own.clone(),
            in_flight: self
                .local
                .in_flight()
                .into_iter()
                .chain(self.fencings_in_flight())
                .collect(),
            jobs: u32::try_from(self.local.jobs()).unwrap_or(u32::MAX),
            listed: self.listed.names.clone(),
            support: self.others.support(self.now),
            absences: self.others.absences(self.now),
        };
        self.send(&Message::Hello(hello.into()));
    }

    fn on_bytes(&mut self, from: NodeId, bytes: &[u8]) {
        if let Some(message) = Message::decode(bytes) {
            self.on_message(from, message);
            return;
        }
        let why = match Message::feature_of_hello(bytes) {
            Some(feature) if feature > FEATURE => {
                // This node can't follow newer members: it stops its resources, and the other members continue without it.
                self.stop_all();
                "it runs a newer, incompatible version"
            }
            _ => "it is malformed",
        };
        self.event(Event::Dropped { from, why });
    }

    fn on_message(&mut self, from: NodeId, message: Message) {
        match &message {
            Message::Lease(terms) => self.on_lease_terms(from, terms),
            Message::Hello(hello) => self.on_lease_terms(from, &hello.lease),
            _ => {}
        }
        let Some(view) = &mut self.view else {
            return;
        };
        match message {
            Message::Hello(hello) if hello.view == view.id => {
                let is_quorate = hello.quorate;
                view.hellos.insert(from, *hello);
                if view.hellos.len() == view.id.members.len() {
                    self.choose_owner();
                } else if is_quorate {
                    // That member was quorate all along, so it has the newest configuration.
                    self.grant_quorum();
                    self.greet();
                }
            }
            Message::Snapshot { view: of, state }
                if of == view.id && view.owner == Some(from) && !view.settled =>
            {
                self.adopt(from, &state);
            }
            Message::Hello(_) | Message::Snapshot { .. } => {}
            message if view.settled => self.on_settled_message(from, message),
            Message::Change { id, .. } => {
                if let Some(asked) = self.asked.get_mut(&id).filter(|_| from == self.me) {
                    asked.progress = AskedProgress::Again;
                }
            }
            // Other senders include this in their introduction.
            message if view.hellos.contains_key(&from) && view.late.len() < LATE_MAX => {
                view.late.push_back((from, message));
            }
            _ => {}
        }
    }

    /// All members have introduced themselves: picks the member with the newest state.
    fn choose_owner(&mut self) {
        let Some(view) = &mut self.view else {
            return;
        };
        let history = history(&view.hellos);
        let rank = |hello: &Hello| (hello.history == history, rank(hello));
        let newest = view.hellos.values().map(rank).max();
        let mut owners = view
            .hellos
            .iter()
            .filter(|(_, hello)| Some(rank(hello)) == newest);
        let Some((&owner, hello)) = owners.next() else {
            return;
        };
        view.owner = Some(owner);
        let same = view
            .hellos
            .values()
            .all(|other| other.digest == hello.digest);
        if same {
            self.settle(owner);
        } else if owner == self.me {
            let view = view.id.clone();
            let state = Bytes::from(self.shared.encode());
            self.send(&Message::Snapshot { view, state });
        }
    }

    fn adopt(&mut self, owner: NodeId, state: &[u8]) {
        let Some(shared) = SharedState::decode(state) else {
            let why = "its state is malformed";
            self.event(Event::Dropped { from: owner, why });
            return;
        };
        let foreign = shared.digest() != self.shared.digest();
        self.shared = shared;
        if foreign {
            // The new state may lack changes that were only made here.
            self.fail_lost_changes();
        }
        self.settle(owner);
    }

    fn fail_lost_changes(&mut self) {
        let is_made = |progress: &AskedProgress| matches!(progress, AskedProgress::Made { .. });
        let made = self
            .asked
            .iter()
            .filter(|(_, asked)| is_made(&asked.progress));
        let made: Vec<_> = made.map(|(id, _)| *id).collect();
        for id in made {
            self.answer(id, Err(ChangeError::Lost));
        }
    }

    /// All members have the same state: the membership settles.
    fn settle(&mut self, owner: NodeId) {
        let Some(mut view) = self.view.take() else {
            return;
        };
        view.settled = true;
        if view.hellos[&owner].blind {
            self.shared.possible_holders.unknown(BTreeSet::new());
        }
        self.ring.joined.clear();
        let dc = view.id.members.first().copied();
        let survivors = self.survivors(&view);
        self.report_strangers(&view);
        let names = self.shared.names();
        for (node, hello) in &view.hellos {
            let mut status = hello.own.clone();
            status.unleased = self.unleased_of(*node, hello);
            status.presence = Presence::Member;
            for (resource, history) in &status.resources {
                if !history.may_hold() {
                    self.shared.possible_holders.not_held(*node, resource);
                }
            }
            self.shared.nodes.insert(*node, status);
            if dc == Some(*node) {
                self.shared.now = self.shared.now.max(hello.now);
            }
            view.quorate.insert(*node, hello.quorate);
            let in_flight = hello.in_flight.iter();
            view.in_flight
                .extend(in_flight.map(|(attempt, begun)| ((*node, *attempt), begun.clone())));
        }
        self.adopt_terms(&view.hellos);
        self.drop_superseded(&view.hellos);
        let lists: Vec<_> = view.hellos.values().map(|hello| &hello.listed).collect();
        self.shared.disambiguate_names(&names, &lists);
        self.list_unseen(&view);
        let (low, high) = view.features();
        let late = core::mem::take(&mut view.late);
        self.view = Some(view);
        self.planning.dirty = true;
        if self.is_quorate() {
            self.ring.last_quorate = self.ring.id.seq;
            self.shared.base = self.shared.base.agreed(self.ring.id.seq);
        } else {
            self.fail_lost_changes();
        }
        if low != high {
            self.event(Event::Features { range: (low, high) });
        }
        for node in survivors {
            let failure =
                "it rejoined without a restart, so its fence device doesn't switch it off";
            let failure = Some(failure.to_string());
            self.event(Event::Fenced { node, failure });
        }
        self.report_settled();
        self.store_config();
        for (from, message) in late {
            self.on_settled_message(from, message);
        }
        self.resend_changes();
    }

    fn report_strangers(&mut self, view: &View) {
        let history = history(&view.hellos);
        for (&node, _) in view
            .hellos
            .iter()
            .filter(|(_, it)| ![0, history].contains(&it.history))
        {
            self.event(Event::Stranger { node });
        }
    }

    /// Adds the listed nodes that no member has ever seen. Nodes on the ring that don't introduce themselves run no resources.
    fn list_unseen(&mut self, view: &View) {
        let nodes = &mut self.shared.nodes;
        nodes.retain(|_, status| status.presence != Presence::Unseen);
        let listed = view.hellos.values().flat_map(|hello| &hello.listed);
        for (node, name) in listed.filter(|(node, _)| !self.ring.members.contains(node)) {
            let unseen = || NodeStatus {
                presence: Presence::Unseen,
                ..NodeStatus::new(name, 0)
            };
            nodes.entry(*node).or_insert_with(unseen);
        }
    }

    /// Finds members that kept running although a device reported them fenced. A member that was restarted has had no
    /// quorate ring yet.
    fn survivors(&mut self, view: &View) -> Vec<NodeId> {
        let nodes = &self.shared.nodes;
        let was_fenced = |node: &NodeId| {
            let status = nodes.get(node);
            // A host that stops its services in time isn't reset by its watchdog.
            status.is_some_and(|status| {
                status.presence == Presence::Fenced && status.watchdog.is_none()
            })
        };
        let (back, restarted): (Vec<_>, Vec<_>) = view
            .hellos
            .iter()
            .partition(|(_, hello)| hello.last_quorate_ring != 0);
        let found = back.into_iter().map(|(node, _)| *node).filter(was_fenced);
        let found: Vec<_> = found.collect();
        let restarted: Vec<_> = restarted.into_iter().map(|(node, _)| *node).collect();
        for node in &restarted {
            self.fencing.notes.survivors.remove(node);
        }
        self.note_restarted(&restarted);
        self.note_resets(
            &restarted,
            view.id.members.first().copied().unwrap_or(self.me),
        );
        self.fencing.notes.survivors.extend(&found);
        found
    }

    fn report_settled(&mut self) {
        if let (Some(view), Some(dc)) = (&self.view, self.dc()) {
            let members = view.id.members.clone();
            self.event(Event::Settled {
                members,
                quorate: self.is_quorate(),
                version: self.shared.base.version(),
                dc,
            });
        }
    }

    /// Returns true if quorum may be on its way. Between distant sites a new ring takes seconds to count its votes.
    pub(crate) fn defers_changes(&self) -> bool {
        !self.ring.synchronised || self.ring.newcomers.defers_changes()
    }

    pub(crate) fn resend_changes(&mut self) {
        let is_again = |progress: &AskedProgress| *progress == AskedProgress::Again;
        let again = self
            .asked
            .iter()
            .filter(|(_, asked)| is_again(&asked.progress));
        let again: Vec<_> = again
            .map(|(id, asked)| (*id, asked.change.clone()))
            .collect();
        for (id, change) in again {
            if self.may_make(&change) {
                if let Some(asked) = self.asked.get_mut(&id) {
                    asked.progress = AskedProgress::Queued;
                }
                self.send(&Message::Change { id, change });
            } else if !self.defers_changes() {
                self.answer(id, Err(ChangeError::NoQuorum));
            }
        }
    }
}
