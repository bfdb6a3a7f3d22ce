//! Addresses that are held without a lease, because an option says so or because they are in
//! maintenance.
//!
//! When such an option changes, the holder starts the running address again in place, with or
//! without a lease. Other members don't rely on the option, because a lost node may never have
//! applied it. They rely on the lease policy that each node has announced.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use ringwright_scheduler::cib::primitive::base_id;

use super::policy::{LeasePolicyHandler, OwnLeasePolicy};
use crate::config::intent::{is_configured_with_lease, is_unmanaged};
use crate::shared::SharedState;
use crate::shared::status::{NodeStatus, Presence};
use crate::sync::context::Context;
use crate::sync::message::Hello;
use crate::{History, NodeId};

impl SharedState {
    /// Returns why no member may start a leased resource, if an absent node may still hold it
    /// without a lease.
    pub(crate) fn why_kept_elsewhere(&self, resource: &str) -> Option<String> {
        if !is_configured_with_lease(&self.config, resource) {
            return None;
        }
        // A resource that has never run may be a deleted resource's address under a new name.
        let mut histories = self
            .nodes
            .values()
            .filter_map(|status| status.resources.get(resource));
        let is_new = histories.all(History::has_only_monitors);
        let may_be_same =
            |id: &&String| *id == resource || is_new && self.config.primitive(id).is_none();
        let mut absent = self
            .nodes
            .values()
            .filter(|status| status.presence == Presence::Lost);
        let (name, kept) = absent
            .find_map(|status| Some((&status.name, status.unleased.iter().find(may_be_same)?)))?;
        Some(format!(
            "{kept} may still run on {name}, where it has no lease. Start ringwright there; or make sure that {name} is off, \
             and run `ringwright stonith confirm {name}`"
        ))
    }

    /// Warns of deleted resources that an earlier process of a member has left running. The member
    /// no longer knows how to stop them.
    pub(crate) fn abandoned_warnings(&self) -> impl Iterator<Item = String> {
        let members = self
            .nodes
            .values()
            .filter(|status| status.presence == Presence::Member);
        members.flat_map(move |node| {
            let is_abandoned = move |id: &&String| {
                self.config.primitive(id).is_none() && !node.resources.contains_key(*id)
            };
            node.unleased.iter().filter(is_abandoned).map(|id| {
                format!(
                    "{id} was deleted, but may still run on {}. Create it again as it was, and delete it outside maintenance",
                    node.name
                )
            })
        })
    }

    /// Returns true if the configuration wants a resource to be held on a lease now. In maintenance
    /// it doesn't, because an address then has to stay where it is even if the daemons or the
    /// network are stopped.
    pub(crate) fn needs_lease(&self, resource: &str) -> bool {
        let config = &self.config;
        is_configured_with_lease(config, resource) && !is_unmanaged(config, resource)
    }
}

impl OwnLeasePolicy {
    /// Returns the resources that the member `node` may hold without a lease. This is called as the
    /// members settle.
    pub(crate) fn unleased_of(
        &mut self,
        cx: &Context,
        shared: &SharedState,
        own: &NodeStatus,
        node: NodeId,
        hello: &Hello,
    ) -> BTreeSet<String> {
        // A new process doesn't know what its predecessor has left. So the old list still counts,
        // except for what the new process has found stopped.
        let before = shared
            .nodes
            .get(&node)
            .filter(|_| hello.last_quorate_ring == 0);
        let may_be_left = |id: &&String| {
            hello
                .status
                .resources
                .get(*id)
                .is_none_or(History::may_hold)
        };
        let left = before
            .into_iter()
            .flat_map(|status| &status.unleased)
            .filter(may_be_left);
        let left: BTreeSet<_> = left.cloned().collect();
        if node == cx.me {
            self.inherit(&left, |id| {
                own.resources.get(id).is_none_or(History::may_hold)
            });
        }
        &left | &hello.lease.unleased
    }
}

impl LeasePolicyHandler<'_> {
    /// Forgets starts without a lease that were dropped before they began.
    pub(super) fn forget_dropped_starts(&mut self) {
        self.lease_policy.unleased.retain(|id| {
            self.own.resources.get(id).is_none_or(History::may_hold) || self.local.has_job_for(id)
        });
    }

    /// Returns the running resources that have a lease and shouldn't, or the other way round. They
    /// have to be started again in place.
    pub(crate) fn review_lease_options(&mut self) -> Vec<String> {
        // During a transition, starts are noted here before they are queued, so they must not be
        // forgotten yet.
        if !self.in_transition {
            self.forget_dropped_starts();
        }
        let config = &self.shared.config;
        let held = self.leases.held().map(|(id, _)| id);
        // Nodes that don't hear of the change would still expect the leases to expire.
        let held = held.filter(|_| self.lease_quorum.reaches_successors(config));
        // A deleted resource keeps its lease until it is stopped.
        let to_keep =
            held.filter(|id| !self.shared.needs_lease(id) && config.primitive(id).is_some());
        let to_keep: Vec<_> = to_keep.map(ToString::to_string).collect();
        self.lease_policy.unleased.extend(to_keep.iter().cloned());
        // The lease is still renewed until all members know that the address will stay without it.
        let to_keep = to_keep
            .into_iter()
            .filter(|id| self.lease_policy.allowed_unleased.contains(id));
        let to_lease = self
            .lease_policy
            .unleased
            .iter()
            .filter(|id| self.shared.needs_lease(id));
        let runs = |id: &String| {
            let history = self.own.resources.get(id);
            history.is_some_and(|history| history.digest_if_running().is_some())
                && !self.local.has_job_for(id)
        };
        to_keep.chain(to_lease.cloned()).filter(runs).collect()
    }

    /// Notes the running services that a new configuration puts on a lease. They weren't noted at
    /// their start, because only addresses are noted when they start without a lease.
    pub(crate) fn note_new_leases(&mut self) {
        let leased = &self.shared.config.resource_kinds().leased;
        let runs_without_lease = |(id, history): &(&String, &History)| {
            leased.contains(base_id(id))
                && !history.agent.is_address()
                && history.digest_if_running().is_some()
                && !self.leases.is_held(id)
        };
        let found = self.own.resources.iter().filter(runs_without_lease);
        self.lease_policy
            .unleased
            .extend(found.map(|(id, _)| id.clone()));
    }
}
