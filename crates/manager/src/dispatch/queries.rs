//! What callers can ask the manager. Nothing here changes it.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_cib::Cib;
use ringwright_totem::wire::service::cpg::GroupName;

use crate::config::{options, owners};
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
    /// The process id and group through which managers exchange their messages.
    ///
    /// # Panics
    /// Never: the group's name fits.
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

    /// Members of the group, ascending: nodes that run ringwright. Empty before the first membership.
    #[must_use]
    pub fn members(&self) -> &[NodeId] {
        self.cx.members()
    }

    /// Returns true if the members agree on one state.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        self.cx.is_settled()
    }

    /// Returns true if the members may change the shared state.
    #[must_use]
    pub fn is_quorate(&self) -> bool {
        self.cx.is_quorate()
    }

    /// The member that tools call the DC: the one with the lowest id.
    #[must_use]
    pub fn dc(&self) -> Option<NodeId> {
        self.cx.dc()
    }

    /// Returns true if a node is online: on the ring or in the group.
    #[must_use]
    pub fn hears(&self, node: NodeId) -> bool {
        self.cx.hears(node)
    }

    /// The current transition.
    #[must_use]
    pub fn transition(&self) -> Option<&Transition> {
        self.planning.transition.as_ref()
    }

    /// Running steps of this transition and of earlier ones, with the number of each and when it started.
    pub fn running(&self) -> impl Iterator<Item = ((u32, u32), &Step, Instant)> {
        self.planning.running()
    }

    /// Actions that began in an earlier membership and are still running: the node, and the resource and operation; `None` for a
    /// fencing.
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
    pub fn impossible(&self) -> impl Iterator<Item = &str> {
        self.planning.impossible.iter().map(String::as_str)
    }

    /// Returns true if nothing is in progress or pending: all actions have ended, and the configuration is stored.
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

    /// Returns true if this node can leave: it announced that, holds nothing and its resources run elsewhere, or it has waited long
    /// enough.
    #[must_use]
    pub fn can_leave(&self) -> bool {
        self.departure().can_leave()
    }

    /// The whole cluster information base: configuration and status.
    #[must_use]
    pub fn cib(&self) -> Cib {
        self.shared.cib(self.cx.is_quorate(), self.cx.dc())
    }

    /// The CIB as passed to placement, for display. Without fencing, it shows a lost node's resources as stopped.
    /// After a cleanup, resources that ran are shown as running until they are probed.
    #[must_use]
    pub fn cib_to_show(&self) -> Cib {
        let mut cib = self.cib();
        self.shared.recall(&mut cib);
        placement_input(&self.shared, cib, &self.cx.ring.members, &self.unrunnable())
    }

    /// Returns [`Manager::cib_to_show`] with the bans that keep addresses off broken interfaces. Their ids begin with
    /// [`UNPLUGGED_BAN`](crate::UNPLUGGED_BAN).
    #[must_use]
    pub fn cib_to_place(&self) -> Cib {
        with_bans(&self.shared, self.cib_to_show())
    }

    /// Describes floating addresses that a new nodelist would give to nodes.
    #[must_use]
    pub fn conflicts(&self, new: impl Into<Nodelist>) -> Vec<String> {
        let cib = self.shared.base.document();
        let mut taken = owners::refusals(cib, &new.into().hosts);
        let before = owners::refusals(cib, &self.cx.listed.hosts);
        taken.retain(|reason| !before.contains(reason));
        taken
    }

    /// Resources that this node holds on a lease, with the end of each lease.
    pub fn leases(&self) -> impl Iterator<Item = (&str, Option<Instant>)> {
        self.leases.held()
    }

    /// The longest lease of any member; `None` if addresses are held until they are stopped. See [`Manager::hold_lease`].
    #[must_use]
    pub fn lease(&self) -> Option<Duration> {
        self.shared.members_lease()
    }

    /// The length that this node gives to its leases; `None` if addresses are held until they are stopped.
    #[must_use]
    pub fn hold_lease(&self) -> Option<Duration> {
        self.terms.hold_lease(&self.shared, &self.leases)
    }

    /// Returns how long a datagram may wait behind the ring's messages, so that vouchers still come in time; `None` without leases.
    /// A holder asks when half of its lease is left, and both its request and the answer may wait.
    #[must_use]
    pub fn queueing_max(&self) -> Option<Duration> {
        self.terms.queueing_max()
    }

    /// Returns true if the configuration has leased addresses, and both halves of a split would start them.
    #[must_use]
    pub fn may_split_addresses(&self) -> bool {
        // Until this process has had quorum, votequorum may not have counted the votes.
        let is_counted = self.cx.ring.last_quorate != 0;
        let needs_majority = (self.vouching.is_possible() || !is_counted)
            && !self.shared.base.frequent().ignores_quorum;
        !needs_majority && !self.shared.base.dependents().leased.is_empty()
    }

    /// Returns true if the configuration has resources that a new ring may stop or restart: anything but leases, health checks and
    /// fence devices. They need a [patient](ringwright_totem::ring::Mode) ring.
    #[must_use]
    pub fn has_services(&self) -> bool {
        self.shared.has_services(&self.own)
    }

    /// Configured resources that can't be run, with the reason. They are left as they are.
    #[must_use]
    pub fn unrunnable(&self) -> BTreeMap<String, String> {
        refusals::unrunnable(&self.shared.base)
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

    /// Returns true if a node may be fenced while it is online: an administrator asked for it, or one of its agents tried to stop a
    /// resource and failed, and nothing has happened to that resource since.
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
        let mut warnings = refusals::warnings(&self.shared.base);
        let nodes = self.shared.nodes.values();
        let nodes: Vec<_> = nodes.map(|node| &*node.name).collect();
        warnings.extend(ringwright_cib::check::unknown_hosts(
            self.shared.base.document(),
            &nodes,
        ));
        warnings.extend(self.departure().warning());
        warnings.extend(self.network_checks.warning(&self.own, &self.local));
        warnings.extend(self.shared.namesake_warnings());
        warnings.extend(unplugged::warnings(&self.shared));
        warnings.extend(self.storage.warning(&self.cx, &self.shared));
        if options::fences(&self.shared.base) {
            warnings.extend(unserved_nodes(&self.shared, &self.cib_to_show()));
            warnings.extend(self.watchdog.warnings(
                &self.shared,
                &self.vouching,
                self.fencing.late,
            ));
            warnings.extend(self.fencing.notes.warnings(&self.shared));
            warnings.extend(self.shared.fatal_stops.warning());
        }
        warnings.extend(unstopped_warnings(&self.shared));
        // Members state their stops when a transition ends.
        if self.planning.transition.is_none() {
            warnings.extend(self.shared.abandoned_warnings());
        }
        warnings.extend(monitor_warnings(&self.shared));
        let pause = self
            .terms
            .conditions
            .is_patient
            .then_some(self.fencing.late);
        warnings.extend(short_lease(
            &self.shared.base,
            self.shared.members_lease(),
            pause,
        ));
        warnings
    }
}
