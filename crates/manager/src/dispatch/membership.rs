//! Inputs from the ring and the group, up to the point at which the members have settled on one state.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use ringwright_cib::primitive;
use ringwright_totem::group;
use ringwright_totem::ring::{Configuration, Ring};
use ringwright_totem::wire::service::cpg::Reason;

use crate::config::options;
use crate::config::stored_cib::CibVersion;
use crate::io::Event;
use crate::lease::superseded::superseded;
use crate::lease::terms::adopt_terms;
use crate::lease::vouch::Datagram;
use crate::shared::SharedState;
use crate::sync::asked::AskedProgress;
use crate::sync::membership::{Received, View};
use crate::sync::message::{FEATURE, GROUP, Hello, Message, PID, ViewId};
use crate::{Instant, Manager, NodeId};

/// Time that a node which starts alone waits for other nodes before it changes anything. By then it has joined them, if it can. Longer
/// timers lengthen it.
const START: Duration = Duration::from_secs(10);

impl Manager {
    /// Returns until when this node waits for other nodes while it is alone without quorum. Otherwise it would stop services and start
    /// them again a moment later: the services that a killed process left running, or all services after a short interruption. With
    /// fencing, no service starts elsewhere before twice that time. Addresses don't wait: their leases expire.
    pub(super) fn join_deadline(&self) -> Option<Instant> {
        let is_alone =
            self.cx.members().len() < 2 && !self.cx.is_quorate() && self.leaving.is_none();
        if !is_alone {
            return None;
        }
        let base = &self.shared.base;
        let until = if self.cx.ring.last_quorate == 0 {
            let wait = if self.watchdog.is_armed() {
                self.fencing.late / 2
            } else {
                START.max(self.fencing.late)
            };
            Some(self.cx.clock.started + wait)
        } else {
            // A watchdog leaves no time to spare.
            let is_fenced = options::fences(base)
                && primitive::has_device(base.document())
                && !self.watchdog.is_armed();
            is_fenced.then(|| self.cx.ring.since + self.fencing.late / 2)
        };
        until.filter(|until| self.cx.now < *until)
    }

    /// Looks for a visit of the token. Call this after every input to the ring.
    pub fn on_visits(&mut self, now: Instant, ring: &Ring) {
        let Some(visits) = ring.visits() else {
            return;
        };
        self.cx.now = now;
        let is_news = self.leases.on_visits(visits);
        if is_news {
            let members = || ring.members_of(visits.ring_id).map(<[_]>::to_vec);
            self.others
                .on_token(visits.ring_id, visits.accepted, members);
            self.terms.conditions = ring.conditions();
            if self.leases.evidence_of(self.cx.ring.id).is_some() {
                self.terms_handler().on_evidence(visits);
                self.terms_handler().note_shortest_lease(visits);
                self.watchdog.loosen_promise(&self.cx, &self.own, visits);
            }
        }
        if self.local.waits() {
            self.begin_local();
        }
        if is_news {
            if !self.fencing.own.is_empty() {
                self.fencer().poll();
            }
            self.renew();
            self.watchdog_handler().update();
        }
    }

    /// Handles the installation of a ring.
    pub fn on_ring(&mut self, now: Instant, configuration: &Configuration) {
        self.cx.now = now;
        let Configuration {
            ring_id,
            members,
            joined,
            ..
        } = configuration;
        self.vouching.previous = core::mem::replace(&mut self.cx.ring.id, *ring_id);
        if self.cx.ring.members.len() > 1 {
            self.cx.ring.since = now;
        }
        let before = core::mem::replace(&mut self.cx.ring.members, members.clone());
        self.fencing.note_lost(now, before, members);
        self.cx.ring.synchronised = false;
        let joined: Vec<_> = joined
            .iter()
            .filter(|node| **node != self.cx.me)
            .copied()
            .collect();
        self.leases.on_ring(*ring_id);
        let is_majority = |nodes: &[NodeId]| self.vouching.is_majority(nodes);
        self.others
            .on_ring(now, *ring_id, (members, &joined), is_majority);
        self.network_checks.cancel_all(&mut self.out);
        if self.vouching.is_majority(members) {
            self.leases.on_majority();
        }
        if !joined.is_empty() {
            self.tickets.on_joined(now);
            self.resources().give_up_suspended();
        }
        self.cx.ring.newcomers.on_ring(now, members, &joined);
        self.cx.ring.joined = joined;
        self.fencer().spare_returned();
    }

    /// The ring's services are synchronised.
    pub fn on_synchronised(&mut self, now: Instant) {
        self.cx.now = now;
        self.cx.ring.synchronised = true;
        self.cx
            .ring
            .newcomers
            .on_synchronised(now, self.terms.conditions.delay);
        self.end_wait_for_newcomers();
        if !self.cx.ring.quorate && self.cx.is_settled() {
            self.callers
                .resend_changes(&self.cx, &self.shared, &mut self.out);
        }
        if self.cx.is_settled()
            && self.cx.dc() == Some(self.cx.me)
            && !self.fencing.spared.is_empty()
        {
            // A corosync node doesn't change the membership, but fencing depends on whether it is online.
            self.out.send(&Message::Tick {
                now: self.cx.unix(),
            });
        }
    }

    /// Handles the ring's quorum state.
    pub fn on_quorum(&mut self, now: Instant, quorate: bool) {
        self.cx.now = now;
        self.leases
            .on_quorum(quorate || self.shared.base.frequent().ignores_quorum);
        if !quorate {
            self.resources().give_up_suspended();
        }
        let is_quorate =
            quorate && self.cx.ring.quorate || self.cx.ring.newcomers.on_quorum(quorate);
        self.cx.set_quorate(&mut self.out, is_quorate);
        self.greet();
        if !quorate && self.cx.is_settled() {
            self.callers
                .resend_changes(&self.cx, &self.shared, &mut self.out);
        }
    }

    /// Sets whether votequorum really needs a majority of the nodelist's votes. Members only vouch while it does. Default: yes.
    pub fn on_votes(&mut self, needs_majority: bool) {
        self.vouching.on_votes(&mut self.others, needs_majority);
    }

    /// Handles a datagram from another manager. Returns false if the datagram isn't from a manager.
    ///
    /// A member vouches until it puts the holder into its failed list, or installs a ring without the holder, however long that ring
    /// takes to form.
    pub fn on_datagram(&mut self, now: Instant, datagram: &[u8], ring: &Ring) -> bool {
        let Some(datagram) = Datagram::decode(datagram) else {
            return false;
        };
        self.cx.now = now;
        let may_vouch = |holder| self.leaving.is_none() && !ring.has_given_up(holder);
        if self.vouching.on_datagram(
            &self.cx,
            &mut self.leases,
            &mut self.others,
            datagram,
            may_vouch,
        ) {
            self.renew();
        }
        true
    }

    /// Updates when the targets of fencings were last heard from outside the ring.
    pub fn note_last_heard(&mut self, last: impl Fn(NodeId) -> Option<Instant>) {
        self.fencing.note_last_heard(last);
    }

    /// Ends the wait if it is over, and introduces this member if it may.
    pub(super) fn end_wait_for_newcomers(&mut self) {
        if self.cx.ring.synchronised {
            let group = self
                .cx
                .view
                .as_ref()
                .map_or(&[][..], |view| &view.id.members);
            self.cx.ring.newcomers.update(self.cx.now, group);
            if !self.cx.ring.newcomers.are_awaited() {
                self.cx.grant_quorum(&mut self.out);
            }
        }
        self.greet();
        if self.cx.ring.newcomers.ends_deferral(self.cx.now) && self.cx.is_settled() {
            self.callers
                .resend_changes(&self.cx, &self.shared, &mut self.out);
        }
    }

    /// Handles an event of a process group. Returns false if the group isn't the managers' own.
    pub fn on_group(&mut self, now: Instant, event: &group::Event) -> bool {
        let (group::Event::Message { group, .. } | group::Event::Membership { group, .. }) = event;
        if group.as_bytes() != GROUP {
            return false;
        }
        self.cx.now = now;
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
        self.resources().drop_waiting();
        self.callers.clear_outbox(&mut self.out);
        self.fencer().on_members();
        self.shared.unfenced.clear();
        self.tickets.on_members(&mut self.out, &members);
        self.terms.on_members();
        if !members.contains(&self.cx.me) {
            self.cx.view = None;
            return;
        }
        self.cx.view = Some(View::new(ViewId {
            ring: self.cx.ring.id,
            members,
        }));
        self.end_wait_for_newcomers();
    }

    fn on_departed(&mut self, node: NodeId, orderly: bool) {
        self.others.on_departed(self.cx.now, node);
        let Some(view) = &self.cx.view else {
            return;
        };
        let mut held = view.may_hold_on(node);
        held.extend(self.planning.may_hold_on(node).map(ToString::to_string));
        let held = held.iter().map(String::as_str);
        self.shared.departed(node, orderly, held);
    }

    /// Introduces this member as soon as it knows whether it is quorate.
    fn greet(&mut self) {
        let Some(view) = self.cx.begin_greeting() else {
            return;
        };
        let joined = self.cx.ring.joined.iter();
        let blind = joined
            .clone()
            .filter(|node| !view.members.contains(node))
            .count()
            > 0;
        let CibVersion {
            admin_epoch,
            epoch,
            num_updates,
        } = self.shared.base.version();
        let hello = Hello {
            view,
            history: self.shared.base.history(),
            term: self.shared.base.term(),
            version: [admin_epoch, epoch, num_updates],
            last_quorate_ring: self.cx.ring.last_quorate,
            base_digest: self.shared.base.rank().2,
            digest: self.shared.digest(),
            quorate: self.cx.ring.quorate,
            blind,
            now: self.cx.unix(),
            lease: self.terms.stated.clone(),
            lease_min: self.terms.lengths.fast,
            own: self.own.clone(),
            in_flight: self
                .local
                .in_flight()
                .into_iter()
                .chain(self.fencing.in_flight())
                .collect(),
            jobs: u32::try_from(self.local.jobs()).unwrap_or(u32::MAX),
            listed: self.cx.listed.names.clone(),
            support: self.others.support(self.cx.now),
            absences: self.others.absences(self.cx.now),
        };
        self.out.send(&Message::Hello(hello.into()));
    }

    fn on_bytes(&mut self, from: NodeId, bytes: &[u8]) {
        if let Some(message) = Message::decode(bytes) {
            self.on_message(from, message);
            return;
        }
        let why = match Message::feature_of_hello(bytes) {
            Some(feature) if feature > FEATURE => {
                // This node can't follow newer members: it stops its resources, and the other members continue without it.
                self.planning.transition = None;
                self.resources().stop_all();
                "it runs a newer, incompatible version"
            }
            _ => "it is malformed",
        };
        self.out.event(Event::Dropped { from, why });
    }

    fn on_message(&mut self, from: NodeId, message: Message) {
        match &message {
            Message::Lease(terms) => self
                .terms
                .on_stated(&self.cx, &mut self.others, from, terms),
            Message::Hello(hello) => {
                self.terms
                    .on_stated(&self.cx, &mut self.others, from, &hello.lease);
            }
            _ => {}
        }
        let Some(view) = &mut self.cx.view else {
            return;
        };
        match view.receive(from, message) {
            Received::LastHello => self.choose_owner(),
            Received::QuorateHello => {
                // That member was quorate all along, so it has the newest configuration.
                self.cx.grant_quorum(&mut self.out);
                self.greet();
            }
            Received::State(state) => self.adopt(from, &state),
            Received::Settled(message) => self.on_settled_message(from, message),
            Received::EarlyChange(id) if from == self.cx.me => {
                self.callers.set_progress(id, AskedProgress::Again);
            }
            Received::EarlyChange(_) | Received::Nothing => {}
        }
    }

    /// All members have introduced themselves: picks the member with the newest state.
    fn choose_owner(&mut self) {
        let Some(view) = &mut self.cx.view else {
            return;
        };
        let Some((owner, same)) = view.choose_owner() else {
            return;
        };
        if same {
            self.settle(owner);
        } else if owner == self.cx.me {
            let view = view.id.clone();
            let state = Bytes::from(self.shared.encode());
            self.out.send(&Message::Snapshot { view, state });
        }
    }

    fn adopt(&mut self, owner: NodeId, state: &[u8]) {
        let Some(shared) = SharedState::decode(state) else {
            let why = "its state is malformed";
            self.out.event(Event::Dropped { from: owner, why });
            return;
        };
        let foreign = shared.digest() != self.shared.digest();
        self.shared = shared;
        if foreign {
            // The new state may lack changes that were only made here.
            self.callers.fail_lost_changes(&mut self.out);
        }
        self.settle(owner);
    }

    /// All members have the same state: the membership settles.
    fn settle(&mut self, owner: NodeId) {
        let Some(mut view) = self.cx.view.take() else {
            return;
        };
        view.settled = true;
        if view.hellos[&owner].blind {
            self.shared.possible_holders.unknown(BTreeSet::new());
        }
        self.cx.ring.joined.clear();
        let survivors = self.note_returns(&view);
        for node in view.strangers() {
            self.out.event(Event::Stranger { node });
        }
        let names = self.shared.names();
        view.merge_hellos(&mut self.shared, |shared, node, hello| {
            self.terms
                .unleased_of(&self.cx, shared, &self.own, node, hello)
        });
        adopt_terms(&self.cx, &mut self.shared, &mut self.others, &view.hellos);
        self.terms_handler().note_new_leases();
        self.drop_superseded(&view.hellos);
        let lists: Vec<_> = view.hellos.values().map(|hello| &hello.listed).collect();
        self.shared.disambiguate_names(&names, &lists);
        view.list_unseen(&mut self.shared, &self.cx.ring.members);
        let (low, high) = view.features();
        let late = core::mem::take(&mut view.late);
        self.cx.view = Some(view);
        self.planning.dirty = true;
        if self.cx.is_quorate() {
            self.cx.ring.last_quorate = self.cx.ring.id.seq;
            self.shared.base = self.shared.base.agreed(self.cx.ring.id.seq);
        } else {
            self.callers.fail_lost_changes(&mut self.out);
        }
        if low != high {
            self.out.event(Event::Features { range: (low, high) });
        }
        for node in survivors {
            let failure =
                "it rejoined without a restart, so its fence device doesn't switch it off";
            let failure = Some(failure.to_string());
            self.out.event(Event::Fenced { node, failure });
        }
        self.cx.report_settled(&self.shared, &mut self.out);
        self.storage
            .store_config(&self.cx, &self.shared, &mut self.out);
        for (from, message) in late {
            self.on_settled_message(from, message);
        }
        self.callers
            .resend_changes(&self.cx, &self.shared, &mut self.out);
    }

    /// Tells fencing which members were restarted. Returns the members that kept running although a device reported them fenced.
    fn note_returns(&mut self, view: &View) -> Vec<NodeId> {
        let (found, restarted) = view.survivors_and_restarted(&self.shared);
        for node in &restarted {
            self.fencing.notes.survivors.remove(node);
        }
        self.fencer().note_restarted(&restarted);
        let dc = view.id.members.first().copied().unwrap_or(self.cx.me);
        self.fence_recorder().note_resets(&restarted, dc);
        self.fencing.notes.survivors.extend(&found);
        found
    }

    /// Lets each member give up what another has started, or is starting, on a later quorate ring. All members do this as they settle.
    fn drop_superseded(&mut self, hellos: &BTreeMap<NodeId, Hello>) {
        for (node, hello) in hellos {
            for resource in superseded(&self.shared, hello, hellos) {
                if let Some(status) = self.shared.nodes.get_mut(node) {
                    status.resources.remove(&resource);
                }
                if *node == self.cx.me {
                    self.own.resources.remove(&resource);
                    self.resources().stop_unplanned(&resource);
                    self.begin_local();
                }
            }
        }
    }
}
