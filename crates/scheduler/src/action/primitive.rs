//! Creates the actions that take a primitive from its current node and role to its assigned node
//! and role.
//!
//! Every running primitive also gets an optional stop and start. Propagation makes them required
//! if, for example, a resource that it depends on restarts.

use super::Planner;
use super::fence::unfencing;
use crate::arena::{NodeId, ResourceId};
use crate::state::{MultipleActive, OrderFlags, Requires, Role, Task};

/// One change between two adjacent roles.
#[derive(Clone, Copy)]
struct Step {
    resource: ResourceId,
    optional: bool,
    /// True for a restart with `multiple-active=stop_unexpected`, which spares the assigned node.
    only_unexpected: bool,
}

impl Planner<'_> {
    pub(super) fn add_primitive_actions(&mut self, resource: ResourceId) {
        let assigned = self.assignment.node(resource);
        if self.status[resource].next_role == Role::Unknown {
            let role = if assigned.is_some() {
                Role::Started
            } else {
                Role::Stopped
            };
            self.status.set_next_role(resource, role);
        }
        let current = self.status.current_node(self.cluster, resource);
        // A completed live migration still needs a stop on its source, to clean up.
        for source in self.status[resource].uncleaned_sources.clone() {
            let stop = self.builder().required(resource, &Task::Stop, source);
            self.actions[stop].cleans_up_migration = true;
        }
        let stays_running = self.status[resource].next_role >= Role::Started;
        let movement = current
            .zip(assigned)
            .filter(|(from, to)| stays_running && from != to);
        let mut migration = movement.filter(|(from, to)| self.can_migrate(resource, *from, *to));
        let mut must_stop = movement.is_some();
        if let Some(recorded) = self.status[resource].migration {
            // A migration in progress only goes on if it is still heading for the assigned node,
            // and the resource is active nowhere else.
            let is_on_both = self.status[resource].running_on.len() == 2;
            if !is_on_both || migration != Some((recorded.source, recorded.target)) {
                self.status.abandon_migration(resource);
                (must_stop, migration) = (true, None);
            }
        } else if self.status.is_multiply_active(self.cluster, resource) {
            must_stop |= self.recover_multiply_active(resource);
            migration = None;
        }
        // Whatever depends on the resource must wait for a start in progress, too.
        if self.status[resource].start_pending {
            let start = self.builder().optional(resource, &Task::Start, assigned);
            self.actions[start].always_in_graph = true;
        }
        must_stop |= movement.is_none() && self.must_restart_in_place(resource, current);
        self.add_restart(resource, must_stop);
        self.add_change_of_role(resource);
        self.add_recurring(resource);
        if let Some((source, target)) = migration {
            self.add_migration(resource, source, target);
        }
    }

    /// Applies `multiple-active`. Returns true if the resource must be stopped for a restart.
    fn recover_multiply_active(&mut self, resource: ResourceId) -> bool {
        match self.cluster[resource].multiple_active {
            MultipleActive::StopStart => true,
            MultipleActive::StopUnexpected => {
                self.actions.stopping_unexpected.insert(resource);
                true
            }
            // Stage 1 has banned or blocked the resource.
            MultipleActive::StopOnly | MultipleActive::Block => false,
        }
    }

    fn must_restart_in_place(&mut self, resource: ResourceId, current: Option<NodeId>) -> bool {
        let (status, assigned) = (&self.status[resource], self.assignment.node(resource));
        if status.failed {
            return status.must_stop;
        }
        // This stop can't run, which holds up the resources that would have to stop after it.
        if status.blocked {
            return true;
        }
        // If a change of parameters has made the start required, an instance with a role must be
        // demoted and stopped first.
        status.role > Role::Started && current.is_some() && assigned.is_some() && {
            let start = self.builder().optional(resource, &Task::Start, assigned);
            !self.actions[start].optional
        }
    }

    /// Creates the actions that stop the resource and bring it back to its current role.
    fn add_restart(&mut self, resource: ResourceId, is_required: bool) {
        let status = &self.status[resource];
        let own_role = status.role;
        // With `on-fail=demote`, the recovery is a demotion, and a promotion if it stays promoted.
        let must_promote = status.failed && status.next_role == Role::Promoted;
        let step = Step {
            resource,
            optional: !is_required,
            only_unexpected: self.actions.stopping_unexpected.contains(&resource),
        };
        let mut role = own_role;
        while role > Role::Stopped {
            role = self.add_step(step, role, Role::Stopped);
        }
        // A resource that is on its way down doesn't come back. Lack of quorum may lower the next
        // role at any step.
        while role != own_role
            && own_role <= self.status[resource].next_role
            && !self.status[resource].blocked
        {
            let optional = step.optional && !(must_promote && role == Role::Unpromoted);
            role = self.add_step(Step { optional, ..step }, role, own_role);
        }
    }

    /// Creates the required actions that take the resource from its current role to the next role.
    fn add_change_of_role(&mut self, resource: ResourceId) {
        let (mut role, next_role) = (self.status[resource].role, self.status[resource].next_role);
        let step = Step {
            resource,
            optional: false,
            only_unexpected: false,
        };
        while role != next_role {
            role = self.add_step(step, role, next_role);
        }
    }

    /// Creates the actions for the first change on the way from `from` to another role `to`.
    /// Returns the role that they lead to.
    fn add_step(&mut self, step: Step, from: Role, to: Role) -> Role {
        match (from, to) {
            (Role::Unknown, _) | (_, Role::Unknown) => unreachable!("both roles have been decided"),
            (Role::Stopped, _) => {
                self.add_start(step);
                to.min(Role::Unpromoted)
            }
            (Role::Promoted, _) => {
                self.add_demotions(step);
                Role::Unpromoted
            }
            (_, Role::Promoted) => {
                self.add_promotion(step);
                Role::Promoted
            }
            // These are two names for one state.
            (_, Role::Unpromoted) => Role::Unpromoted,
            // An unpromoted instance only becomes a plain resource by a restart.
            (_, Role::Stopped | Role::Started) => {
                self.add_stops(step);
                Role::Stopped
            }
        }
    }

    /// Returns the node on which the step leaves the resource running, if any.
    fn spared_node(&self, step: Step) -> Option<NodeId> {
        let keeps_running = self.status[step.resource].next_role > Role::Stopped;
        self.assignment
            .node(step.resource)
            .filter(|_| step.only_unexpected && keeps_running)
    }

    fn add_stops(&mut self, step: Step) {
        let (cluster, resource) = (self.cluster, step.resource);
        let migration = self.status[resource].continuing_migration();
        let spared = [
            self.spared_node(step),
            migration.map(|migration| migration.target),
        ];
        for node in self.status[resource].running_on.clone() {
            if spared.contains(&Some(node)) {
                continue;
            }
            // The stop on the source completes a migration in progress.
            let optional = step.optional && migration.is_none();
            let action = self
                .builder()
                .action(resource, &Task::Stop, 0, Some(node), optional);
            if self.assignment.node(resource).is_none() {
                self.actions[action].set_reason("node availability");
            } else if step.only_unexpected {
                self.actions[action].set_reason("being multiply active");
            }
            self.actions[action].runnable &= self.status[resource].managed;
            // Unfencing a node again cuts the resource off from its devices for a moment.
            if cluster[resource].requires == Requires::Unfencing && cluster.has_unfencing {
                let unfence = unfencing(cluster, self.actions, node);
                self.actions
                    .link(action, unfence, OrderFlags::REQUIRES_FIRST);
            }
        }
    }

    fn add_start(&mut self, step: Step) {
        let node = self.assignment.node(step.resource);
        let start = self.builder().optional(step.resource, &Task::Start, node);
        if let Some(node) = node {
            self.wait_for_unfencing(step.resource, node, start, OrderFlags::REQUIRES_THEN);
        }
        // A start that can't run stays optional, so that it makes nothing else required.
        if self.actions[start].runnable {
            self.actions[start].optional &= step.optional;
        }
        // The resource never stopped on the spared node, but what waits for its start still does.
        self.actions[start].pseudo |= self.spared_node(step).is_some();
    }

    fn add_promotion(&mut self, step: Step) {
        let (resource, node) = (step.resource, self.assignment.node(step.resource));
        let starts = self.actions.on_node(resource, &Task::Start, 0, node);
        if starts.iter().all(|start| self.actions[*start].runnable) {
            let promote = self
                .builder()
                .action(resource, &Task::Promote, 0, node, step.optional);
            self.actions[promote].pseudo |= self.spared_node(step).is_some();
        } else {
            for promote in self.actions.on_node(resource, &Task::Promote, 0, node) {
                self.actions[promote].runnable = false;
            }
        }
    }

    fn add_demotions(&mut self, step: Step) {
        for node in self.status[step.resource].running_on.clone() {
            if Some(node) != self.spared_node(step) {
                self.builder()
                    .action(step.resource, &Task::Demote, 0, Some(node), step.optional);
            }
        }
    }
}
