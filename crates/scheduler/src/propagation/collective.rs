//! Propagation for the pseudo actions of groups, clones and bundles.
//!
//! The flags of such an action are derived from those of the members or instances, and a
//! dependency's effect on it is passed down to them. Interleaved clones are ordered instance by
//! instance instead.

use super::effect::Effect;
use super::{Changed, Flags, Propagator};
use crate::arena::{ActionId, NodeId, ResourceId};
use crate::assign::When;
use crate::cib::value::is_true;
use crate::state::{OrderFlags, ResourceKind, Role, Task};

impl Propagator<'_, '_> {
    pub(super) fn own_flags(&self, id: ActionId) -> Flags {
        Flags {
            optional: self.actions[id].optional,
            runnable: self.actions[id].runnable,
        }
    }

    /// Returns an action's flags as they concern an action on `node`.
    pub(super) fn flags_towards(&mut self, id: ActionId, node: Option<NodeId>) -> Flags {
        let anywhere = self.derive_flags(id, None);
        let is_cloned = |id| self.cluster.clone_of(id).is_some();
        if node.is_none() || !self.actions[id].resource.is_some_and(is_cloned) {
            return anywhere;
        }
        // Only the instance on the same node makes the other action restart, but any instance is
        // enough for it to run.
        let on_node = self.derive_flags(id, node);
        Flags {
            optional: on_node.optional,
            runnable: on_node.runnable || anywhere.runnable,
        }
    }

    /// Returns an action's flags, considering only `node` if one is given. For a group, clone or
    /// bundle, the flags are derived from the actions of its parts, and the action itself is
    /// updated to match.
    pub(super) fn derive_flags(&mut self, id: ActionId, node: Option<NodeId>) -> Flags {
        let cluster = self.cluster;
        let Some(resource) = self.actions[id].resource else {
            return self.own_flags(id);
        };
        match cluster[resource].kind() {
            ResourceKind::Primitive => self.own_flags(id),
            ResourceKind::Group => self.derive_from_members(id, &cluster[resource].children, node),
            ResourceKind::Clone => {
                self.derive_from_instances(id, &cluster[resource].children, node)
            }
            ResourceKind::Bundle => {
                // Containers only start and stop. All else is done by the resource inside.
                let task = self.actions[id].task.of_part();
                let is_inner = matches!(task, Task::Promote | Task::Demote | Task::Notify);
                match cluster.inner_clone(resource) {
                    Some(clone) if is_inner => {
                        self.derive_from_instances(id, &cluster[clone].children, node)
                    }
                    _ => self.derive_from_instances(id, &cluster.containers(resource), node),
                }
            }
        }
    }

    /// A group's action is required if any member's is. Its completion can't run if any member's
    /// action can't.
    fn derive_from_members(
        &mut self,
        id: ActionId,
        members: &[ResourceId],
        node: Option<NodeId>,
    ) -> Flags {
        let task = self.actions[id].task.of_part();
        let is_completion = task != self.actions[id].task;
        let (mut optional, mut all_runnable, mut all_present) = (true, true, true);
        for &member in members {
            match self.actions.newest(member, &task, node) {
                Some(action) => {
                    optional &= self.actions[action].optional;
                    all_runnable &= self.actions[action].runnable || !is_completion;
                }
                // A member that isn't running has nothing to stop or demote.
                None => all_present &= matches!(task, Task::Stop | Task::Demote),
            }
            // As in Pacemaker, a missing action only counts for this answer, and hides any later
            // member's from the group's own flags.
            self.actions[id].runnable &= all_runnable || !all_present;
        }
        self.actions[id].optional &= optional;
        Flags {
            optional,
            runnable: all_runnable && all_present,
        }
    }

    /// A clone's action is required if any instance's is, and can run if any instance's can.
    fn derive_from_instances(
        &mut self,
        id: ActionId,
        instances: &[ResourceId],
        node: Option<NodeId>,
    ) -> Flags {
        let task = self.subject_of(id);
        let (mut optional, mut runnable) = (true, false);
        for &instance in instances {
            // A group instance has its own pseudo actions, which have no node.
            let action = if self.cluster[instance].is_primitive() {
                self.actions.newest(instance, &task.of_part(), node)
            } else {
                self.actions.newest(instance, &task, None)
            };
            if let Some(action) = action {
                let flags = self.derive_flags(action, node);
                optional &= flags.optional;
                runnable |= flags.runnable;
            }
        }
        self.actions[id].optional &= optional;
        // That no instance can run on one node says nothing about the clone as a whole.
        self.actions[id].runnable &= runnable || node.is_some();
        Flags { optional, runnable }
    }

    /// Returns an action's task. For a phase of notifications, it is the task that they are about.
    fn subject_of(&self, id: ActionId) -> Task {
        let action = &self.actions[id];
        action
            .notify
            .as_ref()
            .map_or(&action.task, |key| &key.of)
            .clone()
    }

    pub(super) fn apply_to_group(&mut self, effect: Effect) -> Changed {
        let cluster = self.cluster;
        let mut changed = self.apply_to_pair(effect);
        let action = &self.actions[effect.then];
        // With `REQUIRES_FIRST`, the group may be the first action's resource instead.
        let Some(group) = action.resource.filter(|id| cluster[*id].is_group()) else {
            return changed;
        };
        let task = action.task.clone();
        for &member in &cluster[group].children {
            if let Some(then) = self.actions.newest(member, &task, effect.node) {
                changed |= self.apply_to_part(Effect { then, ..effect });
            }
        }
        changed
    }

    pub(super) fn apply_to_collective(&mut self, effect: Effect) -> Changed {
        let cluster = self.cluster;
        let collective = |id: ActionId| {
            self.actions[id]
                .resource
                .filter(|id| cluster[*id].is_collective())
        };
        let (first_whole, then_whole) = (collective(effect.first), collective(effect.then));
        let task = self.actions[effect.then].task.clone();
        if let Some((first, then)) = first_whole
            .zip(then_whole)
            .filter(|(first, then)| first != then)
        {
            // The dependent clone decides. On the way down, its action is the first.
            let dependent = if matches!(task, Task::Stop | Task::Demote) {
                first
            } else {
                then
            };
            if is_true(cluster[dependent].meta("interleave")) {
                return self.apply_interleaved(effect, first, then);
            }
        }
        let mut changed = self.apply_to_pair(effect);
        for instance in then_whole
            .map(|id| self.assignment.instances(id))
            .unwrap_or_default()
        {
            if let Some(then) = self.actions.newest(instance, &task, effect.node)
                && self.derive_flags(then, effect.node).runnable
            {
                changed |= self.apply_to_part(Effect { then, ..effect });
            }
        }
        changed
    }

    /// Applies an effect to the action of a member or instance, which isn't being visited itself.
    fn apply_to_part(&mut self, effect: Effect) -> Changed {
        let changed = self.apply_effect(effect);
        if changed.then {
            self.mark_affected(effect.then);
        }
        changed
    }

    /// Orders each instance of `then_whole` after the instance of `first_whole` on the same node.
    fn apply_interleaved(
        &mut self,
        effect: Effect,
        first_whole: ResourceId,
        then_whole: ResourceId,
    ) -> Changed {
        let mut changed = Changed::default();
        let first_task = self.subject_of(effect.first);
        let then_task = self.actions[effect.then].task.clone();
        // Instances go down where they are, and come up where they will be.
        let goes_down = matches!(first_task, Task::Stopped | Task::Demoted);
        let when = if goes_down { When::Now } else { When::Planned };
        let is_mandatory = effect
            .kind
            .any(OrderFlags::NEEDS_RUNNABLE_FIRST | OrderFlags::REQUIRES_THEN);
        for instance in self.assignment.instances(then_whole) {
            let assignment = &self.assignment;
            let partner =
                assignment.instance_beside(self.status, instance, first_whole, Role::Unknown, when);
            let Some(partner) = partner else {
                if is_mandatory && !goes_down && assignment.single_node(instance).is_some() {
                    self.leave_stopped(instance);
                    changed.then = true;
                }
                continue;
            };
            let first =
                self.instance_action(partner, first_whole, &first_task.of_part(), effect.node);
            let then = self.instance_action(instance, then_whole, &then_task, effect.node);
            let Some((first, then)) = first.zip(then) else {
                continue;
            };
            if self.actions.link(first, then, effect.kind) {
                (changed.first, changed.then) = (true, true);
            }
            let first_flags = self.derive_flags(first, effect.node);
            // Like Pacemaker, don't revisit the partner's action if it changes here. A live
            // migration that is already planned thus stays one.
            changed |= self.apply_to_part(Effect {
                first,
                then,
                first_flags,
                ..effect
            });
        }
        changed
    }

    /// Returns the action of an instance. Within a bundle, the resource inside handles promotion.
    fn instance_action(
        &self,
        instance: ResourceId,
        whole: ResourceId,
        task: &Task,
        node: Option<NodeId>,
    ) -> Option<ActionId> {
        if self.cluster[whole].is_bundle() && matches!(task, Task::Promote | Task::Demote) {
            return self
                .actions
                .newest(self.cluster.inner_instance(instance)?, task, node);
        }
        self.actions.newest(instance, task, node)
    }

    /// Takes back the node of an instance that has no partner there.
    fn leave_stopped(&mut self, instance: ResourceId) {
        for primitive in self.cluster.primitives(instance) {
            self.assignment.set_node(primitive, None);
            self.status.set_next_role(primitive, Role::Stopped);
            self.actions.leave_stopped(primitive);
        }
    }
}
