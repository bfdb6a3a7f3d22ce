//! Adds the orderings that each kind of resource implies. The colocations that it implies are in
//! `assign::implied`.

use alloc::format;

use super::fence::unfencing;
use crate::arena::{ActionId, NodeId, ResourceId};
use crate::state::Task::{
    Delete, Demote, Demoted, MigrateTo, Monitor, Promote, Promoted, Running, Start, Stop, Stopped,
};
use crate::state::{
    Actions, Cluster, OrderFlags, PlacementStrategy, Replica, Requires, ResourceKind, Role, Scores,
    Status,
};

// The orderings are easier to compare with short names for their flags.
const OPTIONAL: OrderFlags = OrderFlags::OPTIONAL;
const RUNNABLE: OrderFlags = OrderFlags::NEEDS_RUNNABLE_FIRST;
/// The second action happens if, and only if, the first does.
const MANDATORY: OrderFlags = OrderFlags::REQUIRES_THEN.with(RUNNABLE);
/// From the pseudo action that begins a task of the whole, to the action of a part.
const BEGINS: OrderFlags = OrderFlags::KEEPS_FIRST_IN_GRAPH;
/// From the action of a part, to the pseudo action that completes the task of the whole.
const COMPLETES: OrderFlags = OrderFlags::KEEPS_THEN_IN_GRAPH;

pub(super) fn add_orderings(
    cluster: &Cluster<'_>,
    status: &Status,
    scores: &Scores,
    actions: &mut Actions,
) {
    let mut implied = Implied {
        cluster,
        status,
        scores,
        actions,
    };
    for &resource in &cluster.top_level {
        implied.add(resource);
    }
}

struct Implied<'i> {
    cluster: &'i Cluster<'i>,
    status: &'i Status,
    scores: &'i Scores,
    actions: &'i mut Actions,
}

impl Implied<'_> {
    fn add(&mut self, resource: ResourceId) {
        match self.cluster[resource].kind() {
            ResourceKind::Primitive if !self.status[resource].managed => {}
            ResourceKind::Primitive => self.add_primitive(resource),
            ResourceKind::Group => self.add_group(resource),
            ResourceKind::Clone => self.add_clone(resource),
            ResourceKind::Bundle => self.add_bundle(resource),
        }
    }

    fn add_primitive(&mut self, id: ResourceId) {
        let (cluster, config) = (self.cluster, &self.cluster[id]);
        let restart = OPTIONAL | OrderFlags::REQUIRES_THEN | OrderFlags::RESTART;
        self.actions.order((id, Stop), (id, Start), restart);
        // A resource may still be promoted although its clone no longer is promotable.
        if cluster.in_promotable(id) || self.status[id].role == Role::Promoted {
            self.actions.order(
                (id, Demote),
                (id, Stop),
                OrderFlags::PROMOTED_REQUIRES_FIRST,
            );
            self.actions.order((id, Start), (id, Promote), RUNNABLE);
        }
        // A probe replaces the history on its node, so deleting that first is unnecessary.
        let replaces = OrderFlags::SAME_NODE | OrderFlags::THEN_CANCELS_FIRST;
        self.actions.order((id, Delete), (id, Monitor), replaces);
        if config.requires == Requires::Unfencing && cluster.has_unfencing {
            self.order_around_unfencing(id);
        }
        if cluster.config.strategy != PlacementStrategy::Default && !config.utilization.is_empty() {
            self.order_by_capacity(id);
        }
        if let Some(container) = config.nesting.container {
            self.order_in_container(id, container);
        }
    }

    /// Orders the unfencing of each allowed node after the resource's stop and before its start on
    /// that node.
    fn order_around_unfencing(&mut self, id: ResourceId) {
        for node in self.scores[id].nodes() {
            let unfence = unfencing(self.cluster, self.actions, node);
            self.actions
                .order((id, Stop), unfence, OPTIONAL | OrderFlags::SAME_NODE);
            let restarts = OrderFlags::REQUIRES_THEN_ON_NODE | OrderFlags::SAME_NODE;
            self.actions.order(unfence, (id, Start), restarts);
        }
    }

    /// Orders the stops on a node before the starts on it, so that their capacity is free in time.
    fn order_by_capacity(&mut self, id: ResourceId) {
        for &node in &self.status[id].running_on {
            let freed = self.capacity_freed(node);
            self.actions
                .order((id, Stop), freed, OrderFlags::FREES_CAPACITY);
        }
        // The resource's node isn't known yet. The graph keeps only the wait for that node.
        for node in self.scores[id].nodes() {
            let freed = self.capacity_freed(node);
            self.actions
                .order(freed, (id, Start), OrderFlags::FREES_CAPACITY);
            self.actions
                .order(freed, (id, MigrateTo), OrderFlags::FREES_CAPACITY);
        }
    }

    /// Returns the pseudo action that marks that all stops on the node have freed their capacity.
    fn capacity_freed(&mut self, node: NodeId) -> ActionId {
        let id = self
            .actions
            .named_pseudo(&format!("load_stopped_{}", self.cluster[node].name));
        self.actions[id].node = Some(node);
        self.actions[id].optional = false;
        id
    }

    fn order_in_container(&mut self, id: ResourceId, container: ResourceId) {
        // The container's probe may find that the guest, and with it the connection, is down.
        if self.cluster[id].is_connection() {
            self.actions
                .order((container, Monitor), (id, Stop), OPTIONAL);
        }
        // Actions on a guest node are ordered by the module `remote`.
        if self.cluster.connection_around(id).is_none() {
            self.actions
                .order((container, Start), (id, Start), MANDATORY);
            self.actions
                .order((id, Stop), (container, Stop), OrderFlags::REQUIRES_FIRST);
        }
    }

    /// Orders the pseudo actions of a group or clone among themselves.
    fn order_start_and_stop(&mut self, whole: ResourceId) {
        self.actions
            .order((whole, Stopped), (whole, Start), OPTIONAL);
        self.actions
            .order((whole, Start), (whole, Running), RUNNABLE);
        self.actions
            .order((whole, Stop), (whole, Stopped), RUNNABLE);
    }

    /// By default, each member starts after the previous member, and stops before it.
    fn add_group(&mut self, group: ResourceId) {
        let config = &self.cluster[group];
        self.order_start_and_stop(group);
        let mut previous = None;
        let mut last_running = None;
        for &member in &config.children {
            self.add(member);
            self.order_within_group(group, member, previous.is_none());
            if config.group_options().ordered
                && let Some(previous) = previous
            {
                self.order_after_member(previous, member);
                // The previous member isn't running, so the chain of stops has a gap. Bridge it.
                if let Some(earlier) = last_running.filter(|earlier| *earlier != previous)
                    && self.status[member].is_running()
                {
                    self.actions
                        .order((member, Stop), (earlier, Stop), OPTIONAL);
                }
            }
            if self.status[member].is_running() {
                last_running = Some(member);
            }
            previous = Some(member);
        }
    }

    /// Orders a member's actions between the pseudo actions of its group.
    fn order_within_group(&mut self, group: ResourceId, member: ResourceId, is_first: bool) {
        let is_ordered = self.cluster[group].group_options().ordered;
        let is_promotable = self.cluster.in_promotable(group);
        // The first member is the last to stop, so the group has stopped once that member has.
        let (down, is_down) = if is_first && is_ordered {
            (OPTIONAL | BEGINS, OrderFlags::REQUIRES_THEN)
        } else {
            (BEGINS, COMPLETES)
        };
        let actions = &mut *self.actions;
        if is_promotable {
            actions.order((group, Demote), (member, Demote), down);
            actions.order((member, Demote), (group, Demoted), is_down);
            actions.order((member, Promote), (group, Promoted), MANDATORY | COMPLETES);
            actions.order((group, Promote), (member, Promote), BEGINS);
        }
        actions.order((group, Start), (member, Start), BEGINS);
        actions.order((group, Stop), (member, Stop), down);
        actions.order((member, Stop), (group, Stopped), is_down);
        actions.order((member, Start), (group, Running), MANDATORY | COMPLETES);
        // Without a chain of members, each depends on the group directly.
        if !is_ordered {
            actions.order((group, Start), (member, Start), MANDATORY | BEGINS);
            if is_promotable {
                actions.order((group, Promote), (member, Promote), MANDATORY | BEGINS);
            }
        }
    }

    fn order_after_member(&mut self, previous: ResourceId, member: ResourceId) {
        let actions = &mut *self.actions;
        actions.order((previous, Start), (member, Start), MANDATORY);
        // A member that was inserted before a running member makes that member restart after it.
        let is_inserted = !self.status[previous].is_running() && self.status[member].is_running();
        if is_inserted && self.cluster.release.later_members_restart() {
            actions.order(
                (member, Stop),
                (previous, Start),
                OrderFlags::REQUIRES_FIRST | RUNNABLE,
            );
        }
        actions.order(
            (member, Stop),
            (previous, Stop),
            OPTIONAL | OrderFlags::RESTART,
        );
        if self.cluster.in_promotable(member) {
            actions.order((previous, Promote), (member, Promote), MANDATORY);
            actions.order((member, Demote), (previous, Demote), OPTIONAL);
        }
    }

    fn add_clone(&mut self, clone: ResourceId) {
        let instances = &self.cluster[clone].children;
        let options = self.cluster[clone].clone_options().expect("a clone");
        self.order_start_and_stop(clone);
        if options.promotable {
            self.actions
                .order((clone, Demoted), (clone, Stop), OPTIONAL);
            self.actions
                .order((clone, Running), (clone, Promote), RUNNABLE);
        }
        for (index, &instance) in instances.iter().enumerate() {
            self.add(instance);
            let actions = &mut *self.actions;
            actions.order((clone, Start), (instance, Start), RUNNABLE | BEGINS);
            actions.order((instance, Start), (clone, Running), COMPLETES);
            actions.order((clone, Stop), (instance, Stop), BEGINS);
            actions.order((instance, Stop), (clone, Stopped), COMPLETES);
            let earlier = match (
                options.ordered,
                self.cluster.release.ordered_instances_wait_for_all(),
            ) {
                (false, _) => &[],
                (true, false) => &instances[index.saturating_sub(1)..index],
                (true, true) => &instances[..index],
            };
            for &earlier in earlier {
                actions.order((earlier, Start), (instance, Start), OPTIONAL);
                actions.order((instance, Stop), (earlier, Stop), OPTIONAL);
            }
        }
        if options.promotable {
            self.order_promotion(clone, options.ordered);
        }
    }

    fn order_promotion(&mut self, clone: ResourceId, is_ordered: bool) {
        let actions = &mut *self.actions;
        actions.order((clone, Stopped), (clone, Promote), OPTIONAL);
        actions.order((clone, Demoted), (clone, Start), OPTIONAL);
        actions.order((clone, Demote), (clone, Demoted), OPTIONAL);
        actions.order((clone, Demoted), (clone, Promote), OPTIONAL);
        let mut previous = None;
        for &instance in &self.cluster[clone].children {
            actions.order((instance, Demote), (instance, Promote), OPTIONAL);
            actions.order((clone, Promote), (instance, Promote), OPTIONAL);
            actions.order((instance, Promote), (clone, Promoted), OPTIONAL);
            actions.order((clone, Demote), (instance, Demote), BEGINS);
            actions.order((instance, Demote), (clone, Demoted), COMPLETES);
            if is_ordered && let Some(previous) = previous {
                actions.order((previous, Promote), (instance, Promote), OPTIONAL);
                actions.order((instance, Demote), (previous, Demote), OPTIONAL);
            }
            previous = Some(instance);
        }
    }
}

/// Bundles. A bundle's pseudo actions enclose those of all its parts.
impl Implied<'_> {
    fn add_bundle(&mut self, bundle: ResourceId) {
        let inner_clone = self.cluster.inner_clone(bundle);
        if let Some(clone) = inner_clone {
            self.actions.order((bundle, Start), (clone, Start), BEGINS);
            self.actions.order((bundle, Stop), (clone, Stop), BEGINS);
            self.actions
                .order((clone, Running), (bundle, Running), COMPLETES);
            self.actions
                .order((clone, Stopped), (bundle, Stopped), COMPLETES);
        }
        for replica in self.cluster[bundle].replicas() {
            self.add_replica(bundle, replica);
        }
        let Some(clone) = inner_clone else {
            return;
        };
        self.add(clone);
        if self.cluster[clone].is_promotable() {
            let actions = &mut *self.actions;
            actions.order((bundle, Stopped), (bundle, Start), OPTIONAL);
            actions.order((bundle, Stopped), (bundle, Promote), OPTIONAL);
            actions.order((bundle, Demoted), (bundle, Start), OPTIONAL);
            actions.order((bundle, Running), (bundle, Promote), RUNNABLE);
            actions.order((bundle, Demoted), (bundle, Stop), OPTIONAL);
            actions.order((bundle, Demote), (bundle, Demoted), OPTIONAL);
            actions.order((bundle, Demoted), (bundle, Promote), OPTIONAL);
            actions.order((clone, Demoted), (bundle, Demoted), COMPLETES);
            actions.order((bundle, Demote), (clone, Demote), BEGINS);
            actions.order((clone, Promoted), (bundle, Promoted), COMPLETES);
            actions.order((bundle, Promote), (clone, Promote), BEGINS);
        }
    }

    fn add_replica(&mut self, bundle: ResourceId, replica: &Replica) {
        let container = replica.container;
        self.add(container);
        self.actions
            .order((bundle, Start), (container, Start), RUNNABLE | BEGINS);
        if let Some(inner) = replica.inner {
            self.actions.order((bundle, Stop), (inner, Stop), BEGINS);
        }
        self.actions
            .order((bundle, Stop), (container, Stop), BEGINS);
        self.actions
            .order((container, Start), (bundle, Running), COMPLETES);
        self.actions
            .order((container, Stop), (bundle, Stopped), COMPLETES);
        // The container binds its ports to the address.
        if let Some(address) = replica.address {
            self.add(address);
            let nested = OrderFlags::EVEN_IF_CONTAINED;
            self.actions
                .order((address, Start), (container, Start), RUNNABLE | nested);
            self.actions.order(
                (container, Stop),
                (address, Stop),
                OrderFlags::REQUIRES_FIRST | nested,
            );
        }
        if let Some(connection) = replica.connection {
            self.add(connection);
        }
    }
}
