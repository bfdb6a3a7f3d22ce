//! The read-only methods of [`Manager`], which the daemon uses for `status`, metrics and its
//! shutdown.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_scheduler::cib::Cib;
use ringwright_totem::wire::service::cpg::GroupName;

use crate::config::{addresses, intent, options};
use crate::fencing::served::unserved_nodes;
use crate::fencing::{self, PastFencing};
use crate::graph::{Step, Transition};
use crate::input::cib::placement_input;
use crate::input::unplugged::{self, with_bans};
use crate::lease::option::short_lease;
use crate::nodelist::Nodelist;
use crate::plan::warnings::{monitor_warnings, unstopped_warnings};
use crate::resource::Operation;
use crate::shared::SharedState;
use crate::support::refusals;
use crate::sync::message::{GROUP, PID};
use crate::{Instant, Manager, NodeId};

impl Manager {
    /// Returns the process id and the group name through which managers exchange their messages.
    ///
    /// # Panics
    ///
    /// Never, because the group's name is short enough.
    #[must_use]
    pub fn process(&self) -> (u32, GroupName) {
        (PID, GroupName::new(GROUP).expect("the name fits"))
    }

    /// Returns true for a manager's process: see [`Manager::process`].
    #[must_use]
    pub fn is_process(&self, pid: u32, group: &GroupName) -> bool {
        pid == PID && group.as_bytes() == GROUP
    }

    /// The state shared by the members, as far as this node has processed it.
    #[must_use]
    pub fn shared(&self) -> &SharedState {
        &self.shared
    }

    /// Members of the group, ascending: nodes that run ringwright. Empty before the first
    /// membership.
    #[must_use]
    pub fn members(&self) -> &[NodeId] {
        self.cx.members()
    }

    /// Returns true if all members have the same state after the last membership change.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        self.cx.is_settled()
    }

    /// Returns true if the members may change the shared state.
    #[must_use]
    pub fn is_quorate(&self) -> bool {
        self.cx.is_quorate()
    }

    /// Returns the member that tools show as the DC (designated controller), which is the member
    /// with the lowest id.
    #[must_use]
    pub fn dc(&self) -> Option<NodeId> {
        self.cx.dc()
    }

    /// Returns true if a node is online, which means that it is on the ring or in the managers'
    /// group.
    #[must_use]
    pub fn is_online(&self, node: NodeId) -> bool {
        self.cx.is_online(node)
    }

    /// The current transition.
    #[must_use]
    pub fn transition(&self) -> Option<&Transition> {
        self.planning.transition.as_ref()
    }

    /// Returns the running steps of the current and of earlier transitions. Each has its transition
    /// number and step number, and the time at which it started.
    pub fn running(&self) -> impl Iterator<Item = ((u32, u32), &Step, Instant)> {
        self.planning.running()
    }

    /// Returns the actions that began in an earlier membership and are still running. Each has its
    /// node, and its resource and operation, which are `None` for a fencing.
    pub fn carried_over(&self) -> impl Iterator<Item = (NodeId, Option<(&str, Operation)>)> {
        let in_flight = self.cx.view.iter().flat_map(|view| &view.in_flight);
        in_flight.map(|((node, _), begun)| {
            let begun = begun.as_ref();
            (
                *node,
                begun.map(|(resource, operation)| (resource.as_str(), *operation)),
            )
        })
    }

    /// Reasons why there is no plan, or why parts of it can't be carried out. Empty if all is well.
    pub fn planning_errors(&self) -> impl Iterator<Item = &str> {
        self.planning.errors.iter().map(String::as_str)
    }

    /// Returns true if nothing is in progress or pending: all actions have ended, and the
    /// configuration is stored.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.planning.is_idle() && self.storage.is_stored()
    }

    /// Returns true if this node has stored the current configuration.
    #[must_use]
    pub fn is_stored(&self) -> bool {
        self.storage.is_stored()
    }

    /// Returns true if this node is leaving.
    #[must_use]
    pub fn is_leaving(&self) -> bool {
        self.leaving.is_some()
    }

    /// Returns true if this node can leave now: it has announced its departure, holds nothing, and
    /// its resources run elsewhere. Also returns true once it has waited long enough.
    #[must_use]
    pub fn can_leave(&self) -> bool {
        self.departure().can_leave()
    }

    /// The whole cluster information base: configuration and status.
    #[must_use]
    pub fn cib(&self) -> Cib {
        self.shared.cib(self.cx.is_quorate(), self.cx.dc())
    }

    /// Returns the CIB in the form that the scheduler gets, for display.
    ///
    /// Without fencing, it shows a lost node's resources as stopped. After a cleanup, resources
    /// that were running are shown as running until they are probed again.
    #[must_use]
    pub fn cib_to_show(&self) -> Cib {
        let mut cib = self.cib();
        self.shared.add_history_before_cleanup(&mut cib);
        placement_input(&self.shared, cib, &self.cx.ring.members, &self.unrunnable())
    }

    /// Returns [`Manager::cib_to_show`] with the bans that keep addresses off broken interfaces.
    /// Their ids begin with [`UNPLUGGED_BAN`](crate::UNPLUGGED_BAN).
    #[must_use]
    pub fn cib_to_place(&self) -> Cib {
        with_bans(&self.shared, self.cib_to_show())
    }

    /// Returns each pair of a floating address's id and the name of a member whose interface for
    /// that address is down or unplugged.
    #[must_use]
    pub fn unplugged(&self) -> Vec<(&str, &str)> {
        unplugged::unplugged(&self.shared, self.shared.config.document())
    }

    /// Returns true if the members have had quorum since all leases of absent nodes expired.
    #[must_use]
    pub fn have_absent_leases_ended(&self) -> bool {
        let fenced = self.shared.nodes.keys().copied();
        let fenced = fenced.filter(|node| self.shared.is_fenced(*node));
        let certain: Vec<_> = self.cx.ring.members.iter().copied().chain(fenced).collect();
        let longest = self.shared.longest_lease();
        let end = self.peer_leases.expiry_of_all(None, &certain, longest);
        self.cx.is_quorate() && end <= self.leases.last_quorum()
    }

    /// Describes the floating addresses that would conflict with a node's own address if the
    /// nodelist were replaced by `new`.
    #[must_use]
    pub fn conflicts(&self, new: impl Into<Nodelist>) -> Vec<String> {
        let cib = self.shared.config.document();
        let mut taken = addresses::refusals(cib, &new.into().hosts);
        let before = addresses::refusals(cib, &self.cx.listed.hosts);
        taken.retain(|reason| !before.contains(reason));
        taken
    }

    /// Resources that this node holds on a lease, with the end of each lease.
    pub fn leases(&self) -> impl Iterator<Item = (&str, Option<Instant>)> {
        self.leases.held()
    }

    /// Returns the longest lease that any member may hold; `None` if leases are off. See also
    /// [`Manager::own_lease_length`].
    #[must_use]
    pub fn longest_lease_length(&self) -> Option<Duration> {
        let least = self.lease_policy.lengths.vote_delay;
        self.shared.members_lease().map(|lease| lease.max(least))
    }

    /// Returns the length that this node gives to its own leases; `None` if leases are off.
    #[must_use]
    pub fn own_lease_length(&self) -> Option<Duration> {
        self.lease_policy
            .own_lease_length(&self.shared, &self.leases)
    }

    /// Returns how long a datagram may be queued behind the ring's messages, so that lease
    /// acknowledgements still arrive in time; `None` without leases.
    ///
    /// This is a quarter of the shortest lease: a holder asks when half of its lease is left, and
    /// both its request and the answer may be queued.
    #[must_use]
    pub fn queueing_max(&self) -> Option<Duration> {
        self.lease_policy.queueing_max()
    }

    /// Returns true if the configuration has leased addresses, and both halves of a split would
    /// start them.
    #[must_use]
    pub fn may_split_addresses(&self) -> bool {
        // Until this process has had quorum, votequorum may not have counted the votes.
        let is_counted = self.cx.ring.last_quorate != 0;
        let needs_majority = (self.lease_acks.is_majority_required() || !is_counted)
            && !self.shared.config.frequent().ignores_quorum;
        !needs_majority && !self.shared.config.resource_kinds().leased.is_empty()
    }

    /// Returns true if the configuration has resources that a new ring may stop or restart:
    /// anything but leases, health checks and fence devices. They need a
    /// [patient](ringwright_totem::ring::Mode) ring.
    #[must_use]
    pub fn has_services(&self) -> bool {
        self.shared.has_services(&self.own)
    }

    /// Configured resources that can't be run, with the reason. They are left as they are.
    #[must_use]
    pub fn unrunnable(&self) -> BTreeMap<String, String> {
        refusals::unrunnable(&self.shared.config)
    }

    /// Returns true if a start on this node waits for the leases of other nodes to expire.
    #[must_use]
    pub fn waits_for_leases(&self) -> bool {
        !self.planning.reported_waits.is_empty()
    }

    /// Says why this quorate partition doesn't start a leased resource, if its quorum isn't
    /// exclusive. Returns `None` if the partition may start the resource, or only has to wait.
    pub(super) fn lease_refusal(&self, resource: &str) -> Option<String> {
        let is_due = self.cx.is_quorate()
            && self.shared.needs_lease(resource)
            && intent::is_enabled(&self.shared.config, resource)
            && (!self.shared.is_held(resource) || self.suspended.contains(resource));
        let refusal = is_due.then(|| self.lease_quorum.refusal(&self.shared, resource));
        Some(format!("{resource} can't run here: {}", refusal.flatten()?))
    }

    /// Returns true if a start on this node waits because the host has no carrier or receives
    /// nothing.
    #[must_use]
    pub fn waits_for_network(&self) -> bool {
        self.network_checks
            .warning(&self.own, &self.local)
            .is_some()
    }

    /// Returns true if this node is asking fence devices.
    #[must_use]
    pub fn is_fencing(&self) -> bool {
        !self.fencing.own.is_empty()
    }

    /// Nodes that should be fenced but aren't, with the reason.
    pub fn unfenced(&self) -> impl Iterator<Item = (NodeId, String)> {
        self.fencing.unfenced(&self.cx, &self.shared)
    }

    /// Returns true if a node may be fenced while it is online. That is the case if an
    /// administrator asked for it, or if an agent on the node failed to stop a resource and nothing
    /// has happened to that resource since.
    #[must_use]
    pub fn may_fence_online(&self, node: NodeId) -> bool {
        fencing::may_fence_online(&self.shared, node)
    }

    /// The last 100 fencings that ended while this node was a member, oldest first.
    pub fn past_fencings(&self) -> impl Iterator<Item = &PastFencing> {
        self.fencing.notes.past.iter()
    }

    /// Warnings about the configuration.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = refusals::warnings(&self.shared.config);
        let nodes = self.shared.nodes.values();
        let nodes: Vec<_> = nodes.map(|node| &*node.name).collect();
        warnings.extend(ringwright_scheduler::cib::check::unknown_hosts(
            self.shared.config.document(),
            &nodes,
        ));
        warnings.extend(self.departure().warning());
        warnings.extend(self.network_checks.warning(&self.own, &self.local));
        let leased = self.shared.config.resource_kinds().leased.iter();
        warnings.extend(leased.filter_map(|resource| self.lease_refusal(resource)));
        warnings.extend(self.shared.duplicate_name_warnings());
        warnings.extend(unplugged::warnings(&self.shared));
        warnings.extend(self.storage.warning(&self.cx, &self.shared));
        if options::is_fencing_enabled(&self.shared.config) {
            warnings.extend(unserved_nodes(&self.shared, &self.cib_to_show()));
            warnings.extend(self.watchdog.warnings(
                &self.shared,
                &self.lease_acks,
                self.fencing.corosync_detection_time,
            ));
            warnings.extend(self.fencing.notes.warnings(&self.shared));
            warnings.extend(self.shared.fatal_stops.warning());
        }
        warnings.extend(unstopped_warnings(&self.shared));
        // Members announce which unleased addresses they have stopped only when a transition ends.
        // Until then, this warning could be wrong.
        if self.planning.transition.is_none() {
            warnings.extend(self.shared.abandoned_warnings());
        }
        warnings.extend(monitor_warnings(&self.shared));
        let pause = self
            .lease_policy
            .conditions
            .is_patient
            .then_some(self.fencing.corosync_detection_time);
        warnings.extend(short_lease(
            &self.shared.config,
            self.longest_lease_length(),
            pause,
        ));
        warnings
    }
}
