//! Propagation for the pseudo actions of groups, clones and bundles.
//!
//! The flags of such an action are derived from those of the members or instances, and an
//! ordering's effect on it is passed down to them. Interleaved clones are ordered instance by
//! instance instead.

use alloc::vec::Vec;

use super::effect::Effect;
use super::{Changed, Flags};
use crate::arena::{ActionId, NodeId, RscId};
use crate::state::{Kind, OrderFlags, Role, WorkingSet, task};

impl WorkingSet<'_> {
    /// Returns an action's flags for an ordering; for a clone, those on the node of the other
    /// action.
    pub(super) fn flags_for_order(&mut self, id: ActionId, node: Option<NodeId>) -> Flags {
        let Some(rsc) = self.actions[id].rsc else {
            return self.own_flags(id);
        };
        let flags = self.flags(id, None);
        if node.is_none() || self.clone_of(rsc).is_none() {
            return flags;
        }
        let on_node = self.flags(id, node);
        Flags {
            optional: on_node.optional,
            runnable: on_node.runnable || flags.runnable,
        }
    }

    pub(super) fn own_flags(&self, id: ActionId) -> Flags {
        let action = &self.actions[id];
        Flags {
            optional: action.optional,
            runnable: action.runnable,
        }
    }

    /// Returns an action's flags, considering only `node` if one is given. For a group, clone or
    /// bundle, the flags are derived from the actions of its parts, and the action itself is
    /// updated to match.
    pub(crate) fn flags(&mut self, id: ActionId, node: Option<NodeId>) -> Flags {
        let Some(rsc) = self.actions[id].rsc else {
            return self.own_flags(id);
        };
        match self.rscs[rsc].kind {
            Kind::Primitive => self.own_flags(id),
            Kind::Group => self.group_flags(rsc, id, node),
            Kind::Clone => {
                let children = self.children(rsc);
                self.collective_flags(&children, id, node)
            }
            Kind::Bundle => self.bundle_flags(rsc, id, node),
        }
    }

    fn bundle_flags(&mut self, rsc: RscId, id: ActionId, node: Option<NodeId>) -> Flags {
        if matches!(
            task::of_instance(&self.actions[id].task),
            "promote" | "demote" | "notify"
        ) && let Some(child) = self.contained(rsc)
        {
            let children = self.children(child);
            return self.collective_flags(&children, id, node);
        }
        let containers = self.instances(rsc);
        self.collective_flags(&containers, id, node)
    }

    /// A group's action is required if any member's is. Its completion can't run if any member's
    /// action can't.
    fn group_flags(&mut self, group: RscId, id: ActionId, node: Option<NodeId>) -> Flags {
        let mut flags = Flags {
            optional: true,
            runnable: true,
        };
        if self.actions[id].notify.is_some() {
            return self.own_flags(id);
        }
        let whole = self.actions[id].task.clone();
        let part = task::from_name(task::of_instance(&whole));
        for member in self.children(group) {
            match self.first_action(member, &part, node) {
                Some(action) => {
                    let member_flags = self.flags(action, node);
                    if flags.optional && !member_flags.optional {
                        flags.optional = false;
                        self.actions[id].optional = false;
                    }
                    if part != whole && flags.runnable && !member_flags.runnable {
                        flags.runnable = false;
                        self.actions[id].runnable = false;
                    }
                }
                None if part != "stop" && part != "demote" => flags.runnable = false,
                None => {}
            }
        }
        flags
    }

    /// A clone's action is required if any instance's is, and can run if any instance's can.
    fn collective_flags(
        &mut self,
        instances: &[RscId],
        id: ActionId,
        node: Option<NodeId>,
    ) -> Flags {
        let mut flags = Flags {
            optional: true,
            runnable: true,
        };
        let mut any_runnable = false;
        let action = &self.actions[id];
        // A notification is about the task in its key.
        let whole = action
            .notify
            .as_ref()
            .map_or(&action.task, |key| &key.of)
            .clone();
        let primitives = instances
            .first()
            .is_none_or(|first| self.rscs[*first].is_primitive());
        let part = if primitives {
            task::from_name(task::of_instance(&whole))
        } else {
            whole
        };
        for &instance in instances {
            let at = if self.rscs[instance].is_primitive() {
                node
            } else {
                None
            };
            let Some(action) = self.first_action(instance, &part, at) else {
                continue;
            };
            let instance_flags = self.flags(action, node);
            if flags.optional && !instance_flags.optional {
                flags.optional = false;
                self.actions[id].optional = false;
            }
            any_runnable |= instance_flags.runnable;
        }
        if !any_runnable {
            flags.runnable = false;
            if node.is_none() {
                self.actions[id].runnable = false;
            }
        }
        flags
    }

    pub(super) fn update_group(&mut self, effect: Effect, next: &mut Vec<ActionId>) -> Changed {
        let mut changed = self.update_pair(effect, next);
        let Some(group) = self.actions[effect.then]
            .rsc
            .filter(|rsc| self.rscs[*rsc].kind == Kind::Group)
        else {
            return changed;
        };
        let whole = self.actions[effect.then].task.clone();
        for member in self.children(group) {
            if let Some(then) = self.first_action(member, &whole, effect.node) {
                changed.merge(self.update_part(Effect { then, ..effect }, next));
            }
        }
        changed
    }

    /// Applies an effect to one of the children, and schedules the resulting updates.
    fn update_part(&mut self, effect: Effect, next: &mut Vec<ActionId>) -> Changed {
        let changed = self.update_then(effect, next);
        if changed.then {
            self.revisit(effect.then, next);
        }
        changed
    }

    pub(super) fn update_collective(
        &mut self,
        effect: Effect,
        next: &mut Vec<ActionId>,
    ) -> Changed {
        if self.interleaves(effect.first, effect.then) {
            return self.update_interleaved(effect, next);
        }
        let mut changed = self.update_pair(effect, next);
        let Some(whole) = self.actions[effect.then]
            .rsc
            .filter(|rsc| self.rscs[*rsc].is_collective())
        else {
            return changed;
        };
        let wanted = self.actions[effect.then].task.clone();
        for instance in self.instances(whole) {
            let Some(then) = self.first_action(instance, &wanted, effect.node) else {
                continue;
            };
            if self.flags(then, effect.node).runnable {
                changed.merge(self.update_part(Effect { then, ..effect }, next));
            }
        }
        changed
    }

    /// Returns true if both are clones and the dependent one has `interleave` set: they are then
    /// ordered instance by instance.
    fn interleaves(&self, first: ActionId, then: ActionId) -> bool {
        let (Some(first_rsc), Some(then_rsc)) = (self.actions[first].rsc, self.actions[then].rsc)
        else {
            return false;
        };
        if first_rsc == then_rsc
            || !self.rscs[first_rsc].is_collective()
            || !self.rscs[then_rsc].is_collective()
        {
            return false;
        }
        let down = matches!(&*self.actions[then].task, "stop" | "demote");
        let decides = if down { first_rsc } else { then_rsc };
        crate::cib::value::is_true(self.rscs[decides].meta("interleave"))
    }

    /// Orders each instance of the second clone after the instance of the first clone on the same
    /// node.
    fn update_interleaved(&mut self, effect: Effect, next: &mut Vec<ActionId>) -> Changed {
        let Effect {
            first,
            then,
            node,
            kind: order_flags,
            ..
        } = effect;
        let mut changed = Changed::default();
        let (first_clone, then_clone) = (
            self.actions[first].rsc.expect("of a clone"),
            self.actions[then].rsc.expect("of a clone"),
        );
        let first_task = match &self.actions[first].notify {
            Some(key) => key.of.clone(),
            None => self.actions[first].task.clone(),
        };
        let current = matches!(&*first_task, "stopped" | "demoted");
        let part = task::from_name(task::of_instance(&first_task));
        let then_task = self.actions[then].task.clone();
        for instance in self.instances(then_clone) {
            let Some(partner) =
                self.compatible_instance(instance, first_clone, Role::Unknown, current)
            else {
                if !current
                    && order_flags.any(OrderFlags::NEEDS_RUNNABLE_FIRST | OrderFlags::REQUIRES_THEN)
                    && self.unassign_instance(instance)
                {
                    changed.then = true;
                }
                continue;
            };
            let partner_action = self.interleaved_action(partner, first_clone, &part, node);
            let own_action = self.interleaved_action(instance, then_clone, &then_task, node);
            let (Some(partner_action), Some(own_action)) = (partner_action, own_action) else {
                continue;
            };
            if self.order_actions(partner_action, own_action, order_flags) {
                changed.first = true;
                changed.then = true;
            }
            let step = Effect {
                first: partner_action,
                then: own_action,
                flags: self.flags(partner_action, node),
                ..effect
            };
            // Like Pacemaker, don't revisit the partner's action if it changes here. A live
            // migration that is already planned thus stays one.
            changed.merge(self.update_part(step, next));
        }
        changed
    }

    /// Returns the action of an instance. Within a bundle, the resource inside handles promotion.
    fn interleaved_action(
        &self,
        instance: RscId,
        whole: RscId,
        wanted: &str,
        node: Option<NodeId>,
    ) -> Option<ActionId> {
        if self.rscs[whole].kind == Kind::Bundle && matches!(wanted, "promote" | "demote") {
            let replica = self.rscs[whole]
                .replicas
                .iter()
                .find(|replica| replica.container == instance)?;
            return self.first_action(replica.child?, wanted, node);
        }
        self.first_action(instance, wanted, node)
    }

    /// Unassigns an instance that has no partner on its node. Returns true if that is a change.
    fn unassign_instance(&mut self, instance: RscId) -> bool {
        if self.location(instance, false).is_none() {
            return false;
        }
        self.assign_to(instance, None);
        true
    }
}
