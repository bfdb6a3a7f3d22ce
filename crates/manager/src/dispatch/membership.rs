//! Handles the inputs from the ring and from the managers' process group, up to the point at which
//! the members have *settled*.
//!
//! After each membership change, every member sends a `Hello`. The member with the newest state
//! then sends that state to the others, if it differs from theirs. From then on the membership is
//! settled, and the module `messages` takes over.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use ringwright_totem::group;
use ringwright_totem::quorum::DeviceVote;
use ringwright_totem::ring::{Configuration, Ring};
use ringwright_totem::wire::service::cpg::Reason;

use crate::config::stored_cib::CibVersion;
use crate::io::Event;
use crate::lease::acks::Datagram;
use crate::lease::policy::adopt_lease_policies;
use crate::lease::superseded::superseded;
use crate::shared::SharedState;
use crate::sync::membership::{Received, View};
use crate::sync::message::{GROUP, Hello, Message, PID, PROTOCOL_VERSION, ViewId};
use crate::sync::pending_changes::ChangeProgress;
use crate::{Instant, Manager, NodeId};

/// How long a node that starts alone waits for other nodes before it changes anything. If it can
/// join them, it has done so by then. Long Totem timeouts make the wait longer.
const STARTUP_WAIT: Duration = Duration::from_secs(10);

impl Manager {
    /// Returns until when this node delays its next plan because it is alone and has no quorum.
    ///
    /// Without this delay, it would stop services and start them again a moment later: the services
    /// that a killed process left running, or all services after a short interruption. The delay is
    /// safe with fencing, because no service starts elsewhere before twice that time. Addresses are
    /// not affected, because their leases expire anyway.
    pub(super) fn join_deadline(&self) -> Option<Instant> {
        let is_alone =
            self.cx.members().len() < 2 && !self.cx.is_quorate() && self.leaving.is_none();
        if !is_alone {
            return None;
        }
        let config = &self.shared.config;
        // This process has never had quorum, so it has just started.
        let until = if self.cx.ring.last_quorate == 0 {
            let wait = if self.watchdog.is_armed() {
                self.fencing.corosync_detection_time / 2
            } else {
                STARTUP_WAIT.max(self.fencing.corosync_detection_time)
            };
            Some(self.cx.clock.started + wait)
        } else {
            // With an armed watchdog, the services have to stop at once, or the host is reset.
            let is_fenced = config.frequent().has_fence_device && !self.watchdog.is_armed();
            is_fenced.then(|| self.cx.ring.since + self.fencing.corosync_detection_time / 2)
        };
        until.filter(|until| self.cx.now < *until)
    }

    /// Takes note of the token's latest visit, which is this node's evidence that the ring is
    /// alive. Call this after every input to the ring. `vote` is the vote of this node's quorum
    /// device, if any.
    pub fn on_visits(&mut self, now: Instant, ring: &Ring, vote: Option<DeviceVote>) {
        let Some(visits) = ring.visits() else {
            return;
        };
        self.cx.now = now;
        let protection = self.lease_quorum.protection(&self.shared.config);
        let leases = &mut self.leases;
        let is_news = self
            .lease_quorum
            .on_visits(visits, vote, protection, leases);
        if is_news {
            let members = || ring.members_of(visits.ring_id).map(<[_]>::to_vec);
            self.peer_leases
                .on_token(visits.ring_id, visits.accepted, members);
            self.lease_policy.conditions = ring.conditions();
            if self.leases.evidence_of(self.cx.ring.id).is_some() {
                self.lease_policy_handler().on_evidence(visits);
                self.lease_policy_handler().note_shortest_lease(visits);
                self.watchdog
                    .apply_announced_delay(&self.cx, &self.own, visits);
            }
        }
        if self.local.has_waiting_jobs() {
            self.start_queued_jobs();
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
        self.lease_acks.previous_ring = core::mem::replace(&mut self.cx.ring.id, *ring_id);
        // A node that is alone may install one ring after another. Only the first of them restarts
        // the wait in `join_deadline`.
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
        self.lease_quorum.on_ring(
            now,
            (*ring_id, members, &joined),
            &mut self.leases,
            &mut self.peer_leases,
            &self.lease_acks,
        );
        self.network_checks.cancel_all(&mut self.out);
        // A node that joins may come from a quorate ring that has taken over this node's expired
        // resources.
        if !joined.is_empty() {
            self.revocation_nonces.on_joined(now);
            self.resources().give_up_suspended();
        }
        self.cx.ring.newcomers.on_ring(now, members, &joined);
        self.cx.ring.joined = joined;
        self.fencer().spare_returned();
    }

    /// Handles the end of the synchronisation that follows each new ring.
    pub fn on_synchronised(&mut self, now: Instant) {
        self.cx.now = now;
        self.cx.ring.synchronised = true;
        self.cx
            .ring
            .newcomers
            .on_synchronised(now, self.lease_policy.conditions.delay);
        self.end_wait_for_newcomers();
        if !self.cx.ring.quorate && self.cx.is_settled() {
            self.callers
                .resend_changes(&self.cx, &self.shared, &mut self.out);
        }
        if self.cx.is_settled()
            && self.cx.dc() == Some(self.cx.me)
            && !self.fencing.spared.is_empty()
        {
            // A returning corosync node doesn't change the managers' membership, but whether it is
            // online affects fencing. So all members plan again.
            self.out.send(&Message::Tick {
                now: self.cx.unix_seconds(),
            });
        }
    }

    /// Handles the ring's quorum state.
    pub fn on_quorum(&mut self, now: Instant, quorate: bool) {
        self.cx.now = now;
        self.leases
            .on_quorum(quorate || self.shared.config.frequent().ignores_quorum);
        if !quorate {
            self.resources().give_up_suspended();
        }
        // A manager that is already quorate stays so. Only the gain of quorum waits for newcomers.
        let is_quorate =
            quorate && self.cx.ring.quorate || self.cx.ring.newcomers.on_quorum(quorate);
        self.cx.set_quorate(&mut self.out, is_quorate);
        self.send_hello();
        if !quorate && self.cx.is_settled() {
            self.callers
                .resend_changes(&self.cx, &self.shared, &mut self.out);
        }
    }

    /// Sets whether votequorum currently needs a majority of the nodelist's votes. Members
    /// acknowledge each other's lease renewals only while it does. Default: true.
    pub fn on_votes(&mut self, needs_majority: bool) {
        self.lease_acks
            .on_votes(&mut self.peer_leases, needs_majority);
    }

    /// Handles a datagram from another node's manager. Returns false if the datagram isn't from a
    /// manager.
    ///
    /// A member acknowledges a holder's lease renewals until it puts the holder on its failed list
    /// or installs a ring without the holder, however long that ring takes to form.
    pub fn on_datagram(&mut self, now: Instant, datagram: &[u8], ring: &Ring) -> bool {
        let Some(datagram) = Datagram::decode(datagram) else {
            return false;
        };
        self.cx.now = now;
        let may_acknowledge = |holder| self.leaving.is_none() && !ring.has_declared_failed(holder);
        if self.lease_acks.on_datagram(
            &self.cx,
            &mut self.leases,
            &mut self.peer_leases,
            datagram,
            may_acknowledge,
        ) {
            self.renew();
        }
        true
    }

    /// Updates when each target of a fencing was last heard from. A target that still sends
    /// messages from outside the ring gets time to rejoin.
    pub fn note_last_heard(&mut self, last: impl Fn(NodeId) -> Option<Instant>) {
        self.fencing.note_last_heard(last);
    }

    /// Ends the wait for the managers of nodes that have just joined the ring, if that wait is
    /// over, and sends this member's `Hello` if it is due.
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
        self.send_hello();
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
            // The message is from another process that happens to use the same group name.
            group::Event::Message { .. } => {}
            group::Event::Membership {
                members,
                joined,
                left,
                ..
            } => {
                let ours = |process: &group::Process| process.pid == PID;
                let members: Vec<_> = members.iter().filter(|p| ours(p)).map(|p| p.node).collect();
                // Only a manager's joining or leaving starts a new membership. Other processes in
                // the group don't take part.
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

    /// Handles a new membership of the managers' group: drops everything that belonged to the old
    /// membership, and starts to settle.
    fn on_members(&mut self, members: Vec<NodeId>, left: &[(NodeId, Reason)]) {
        for (node, reason) in left {
            self.parts.forget(*node);
            self.on_departed(*node, *reason == Reason::Leave);
            // A manager only leaves the group when its node is about to leave the ring. Until then
            // the node's vote counts, but it stores nothing, so a minority could acknowledge a
            // change. Therefore the members settle only once the next ring has counted its votes.
            if *reason == Reason::Leave && self.cx.ring.members.contains(node) {
                self.cx.ring.synchronised = false;
            }
        }
        self.planning.transition = None;
        self.planning.unfinished.clear();
        self.apply_postponed_cleanups();
        self.planning.recheck = None;
        self.resources().drop_waiting();
        self.callers.clear_outbox(&mut self.out);
        self.fencer().on_members();
        self.shared.unfenced.clear();
        self.revocation_nonces.on_members(&mut self.out, &members);
        self.lease_policy.on_members();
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

    /// Records that a member has left the group, and which resources it may still hold.
    fn on_departed(&mut self, node: NodeId, orderly: bool) {
        self.peer_leases.on_departed(self.cx.now, node);
        let Some(view) = &self.cx.view else {
            return;
        };
        let mut held = view.may_hold_on(node);
        held.extend(self.planning.may_hold_on(node).map(ToString::to_string));
        let held = held.iter().map(String::as_str);
        self.shared.on_departed(node, orderly, held);
    }

    /// Sends this member's `Hello`, as soon as the member knows whether it is quorate.
    fn send_hello(&mut self) {
        let Some(view) = self.cx.begin_hello() else {
            return;
        };
        let joined = self.cx.ring.joined.iter();
        // A node that has joined the ring without a manager may come from a quorate ring whose
        // holders no member knows.
        let blind = joined
            .clone()
            .filter(|node| !view.members.contains(node))
            .count()
            > 0;
        let CibVersion {
            admin_epoch,
            epoch,
            num_updates,
        } = self.shared.config.version();
        let hello = Hello {
            view,
            cluster_id: self.shared.config.cluster_id(),
            term: self.shared.config.term(),
            version: [admin_epoch, epoch, num_updates],
            last_quorate_ring: self.cx.ring.last_quorate,
            config_digest: self.shared.config.rank().2,
            digest: self.shared.digest(),
            quorate: self.cx.ring.quorate,
            may_miss_holders: blind || self.lease_quorum.may_miss_holders,
            now: self.cx.unix_seconds(),
            lease: self.lease_policy.announced.clone(),
            lease_min: self.lease_policy.lengths.fast,
            status: self.own.clone(),
            in_flight: self
                .local
                .in_flight()
                .into_iter()
                .chain(self.fencing.in_flight())
                .collect(),
            jobs: u32::try_from(self.local.jobs()).unwrap_or(u32::MAX),
            listed: self.cx.listed.names.clone(),
            support: self.peer_leases.privately_acknowledged_nodes(self.cx.now),
            absences: self.peer_leases.absences(self.cx.now),
        };
        self.out.send(&Message::Hello(hello.into()));
    }

    /// Decodes and handles a complete message from a member.
    fn on_bytes(&mut self, from: NodeId, bytes: &[u8]) {
        if let Some(message) = Message::decode(bytes) {
            self.on_message(from, message);
            return;
        }
        let why = match Message::hello_version(bytes) {
            Some(version) if version > PROTOCOL_VERSION => {
                // This node can't take part with newer members. It stops its resources, and the
                // other members continue without it.
                self.planning.transition = None;
                self.resources().stop_all();
                "it runs a newer, incompatible version"
            }
            _ => "it is malformed",
        };
        self.out.event(Event::Dropped { from, why });
    }

    /// Handles a member's message. Lease policies count at once, and all other messages depend on
    /// whether the members have settled.
    fn on_message(&mut self, from: NodeId, message: Message) {
        match &message {
            Message::Lease(policy) => {
                self.lease_policy
                    .on_announced(&self.cx, &mut self.peer_leases, from, policy);
            }
            Message::Hello(hello) => {
                self.lease_policy
                    .on_announced(&self.cx, &mut self.peer_leases, from, &hello.lease);
            }
            _ => {}
        }
        let Some(view) = &mut self.cx.view else {
            return;
        };
        match view.receive(from, message) {
            Received::LastHello => self.choose_state_source(),
            Received::QuorateHello => {
                // The sender was quorate all along, so it has the newest configuration, and there
                // is no need to wait for newcomers.
                self.cx.grant_quorum(&mut self.out);
                self.send_hello();
            }
            Received::State(state) => self.adopt_state(from, &state),
            Received::Settled(message) => self.on_settled_message(from, message),
            Received::EarlyChange(id) if from == self.cx.me => {
                // The change arrived before the members had settled, so no member has applied it.
                self.callers.set_progress(id, ChangeProgress::ToResend);
            }
            Received::EarlyChange(_) | Received::Nothing => {}
        }
    }

    /// Picks the member with the newest state, once all members have sent their `Hello`. That
    /// member sends its state unless all states are equal.
    fn choose_state_source(&mut self) {
        let Some(view) = &mut self.cx.view else {
            return;
        };
        let Some((owner, same)) = view.choose_state_source() else {
            return;
        };
        if same {
            self.complete_membership_change(owner);
        } else if owner == self.cx.me {
            let view = view.id.clone();
            let state = Bytes::from(self.shared.encode());
            self.out.send(&Message::Snapshot { view, state });
        }
    }

    /// Replaces this node's shared state by the encoded state that `owner` has sent, and settles.
    fn adopt_state(&mut self, owner: NodeId, state: &[u8]) {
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
        self.complete_membership_change(owner);
    }

    /// Completes a membership change, now that all members have the same state. `owner` is the
    /// member that the state came from.
    fn complete_membership_change(&mut self, owner: NodeId) {
        let Some(mut view) = self.cx.view.take() else {
            return;
        };
        view.settled = true;
        let hellos = view.hellos.iter();
        let restarted = hellos.filter(|(_, hello)| hello.last_quorate_ring == 0);
        let restarted: Vec<_> = restarted.map(|(node, _)| *node).collect();
        let (now, peers) = (self.cx.now, &mut self.peer_leases);
        let may_be_outdated = self
            .lease_quorum
            .on_settled(now, (owner, &restarted), peers);
        // Absent nodes may have taken any resource, on a quorate ring that this state has missed.
        if may_be_outdated || view.hellos[&owner].may_miss_holders {
            self.shared
                .possible_holders
                .assume_all_except(BTreeSet::new());
        }
        self.cx.ring.joined.clear();
        let survivors = self.note_returns(&view);
        for node in view.members_of_other_clusters() {
            self.out.event(Event::ForeignConfiguration { node });
        }
        let names = self.shared.names();
        view.merge_hellos(&mut self.shared, |shared, node, hello| {
            self.lease_policy
                .unleased_of(&self.cx, shared, &self.own, node, hello)
        });
        adopt_lease_policies(
            &self.cx,
            &mut self.shared,
            &mut self.peer_leases,
            &view.hellos,
        );
        self.lease_policy_handler().note_new_leases();
        self.drop_superseded(&view.hellos);
        let lists: Vec<_> = view.hellos.values().map(|hello| &hello.listed).collect();
        self.shared.disambiguate_names(&names, &lists);
        view.list_unseen(&mut self.shared, &self.cx.ring.members);
        let (low, high) = view.protocol_versions();
        let late = core::mem::take(&mut view.deferred);
        self.cx.view = Some(view);
        self.planning.needs_plan = true;
        if self.cx.is_quorate() {
            self.begin_term();
        } else {
            self.callers.fail_lost_changes(&mut self.out);
        }
        if low != high {
            self.out.event(Event::MixedVersions { range: (low, high) });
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

    /// Records that a quorate ring has agreed on the configuration, once all members have reported
    /// quorum.
    pub(super) fn begin_term(&mut self) {
        // A member's report of quorum can wait for the token until after a new ring has lost
        // quorum. The number of a ring without quorum must not become the term, or this node's
        // configuration could outrank a configuration that a majority has changed since. In that
        // case this node has already queued `Message::Quorate(false)`, and the term begins when all
        // members report quorum again.
        if self.cx.ring.quorate {
            self.cx.ring.last_quorate = self.cx.ring.id.seq;
            self.shared.config = self.shared.config.agreed_on_ring(self.cx.ring.id.seq);
        }
    }

    /// Tells fencing which members were restarted. Returns the members that kept running although a
    /// device reported them fenced.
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

    /// Makes each member give up the resources that another member has started, or is starting, on
    /// a later quorate ring. All members run this as they settle.
    fn drop_superseded(&mut self, hellos: &BTreeMap<NodeId, Hello>) {
        for (node, hello) in hellos {
            for resource in superseded(&self.shared, hello, hellos) {
                if let Some(status) = self.shared.nodes.get_mut(node) {
                    status.resources.remove(&resource);
                }
                if *node == self.cx.me {
                    self.own.resources.remove(&resource);
                    self.resources().stop_unplanned(&resource);
                    self.start_queued_jobs();
                }
            }
        }
    }
}
