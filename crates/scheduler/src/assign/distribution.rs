//! Spreads the instances of a clone, or the containers of a bundle, over the nodes.
//!
//! Running instances get the first chance to stay where they are, so that adding or losing a node
//! doesn't restart the others.

use alloc::vec::Vec;

use crate::arena::{NodeId, RscId};
use crate::cib::INFINITY;
use crate::reason::Cause;
use crate::state::{Role, Table, WorkingSet};

impl WorkingSet<'_> {
    /// Assigns at most `max` instances, and at most `node_max` per node. A first pass keeps running
    /// instances on their nodes, and a second pass places the others.
    pub(super) fn distribute(
        &mut self,
        clone: RscId,
        instances: &[RscId],
        max: i32,
        node_max: i32,
    ) {
        self.rscs[clone].counts.clear();
        let nodes = self.rscs[clone].allowed.nodes();
        let available = nodes.iter().filter(|n| self.available(**n)).count();
        let available = i32::try_from(available).unwrap_or(i32::MAX);
        let all = max < available;
        let per_node = max.checked_div(available).unwrap_or(1).max(1);
        let mut placed = 0;
        for &instance in instances {
            if placed >= max {
                break;
            }
            let Some(node) = self.node_to_keep(clone, instance, per_node) else {
                continue;
            };
            let kept = if self.rules.clone_instances_stay() {
                self.keep_instance(clone, instance, node, node_max, max - placed)
            } else {
                self.place_instance(clone, instance, Some(node), all, node_max)
            };
            placed += i32::from(kept);
        }
        for &instance in instances {
            if !self.rscs[instance].awaits_assignment {
                continue;
            }
            if placed >= max {
                self.with_cause(
                    instance,
                    |_| Cause::CloneMax,
                    |c| c.ban_everywhere(instance),
                );
            } else if self.place_instance(clone, instance, None, all, node_max) {
                placed += 1;
            }
        }
    }

    /// Returns the node on which a healthy instance runs, unless that node is unavailable or
    /// already has `share` instances.
    fn node_to_keep(&self, clone: RscId, instance: RscId, share: i32) -> Option<NodeId> {
        let r = &self.rscs[instance];
        if r.running_on.is_empty() || !r.awaits_assignment || r.failed {
            return None;
        }
        let node = self.current_node(instance)?;
        let whole = &self.rscs[clone];
        let count = whole.counts.get(&node).copied().unwrap_or(0);
        (self.available(node) && whole.allowed.get(node).is_some() && count < share).then_some(node)
    }

    /// Tries to keep an instance on `node`, and returns true if it stays. `left` is the number of
    /// instances that may still be placed. The instance has to leave if nodes that it prefers can
    /// take all of them.
    fn keep_instance(
        &mut self,
        clone: RscId,
        instance: RscId,
        node: NodeId,
        node_max: i32,
        left: i32,
    ) -> bool {
        let allowed = self.rscs[instance].allowed.get(node);
        if allowed.is_none_or(|score| score < 0) || self.rscs[instance].being_assigned {
            return false;
        }
        let parts = [&[instance][..], &self.rscs[instance].children].concat();
        let tables = parts.iter().map(|part| self.rscs[*part].allowed.clone());
        let tables: Vec<Table> = tables.collect();
        let counts = self.rscs[clone].counts.clone();
        let mut stays = false;
        // Assign the instance tentatively. If it chooses another node, count one instance there,
        // undo the assignment, and try again.
        for _ in 0..left {
            let mark = self.reasons_mark();
            self.ban_full_instances(clone, instance, node_max);
            self.tentative = true;
            let chosen = self.assign(instance, Some(node));
            self.tentative = false;
            stays = chosen == Some(node);
            if stays {
                break;
            }
            for (part, table) in parts.iter().zip(&tables) {
                self.rscs[*part].allowed = table.clone();
                self.discard_reasons(mark, *part);
                // If the instance found no node, its members are skipped.
                if chosen.is_some() || *part == instance {
                    self.unassign(*part);
                    self.rscs[*part].awaits_assignment = true;
                }
            }
            let Some(chosen) = chosen else {
                break;
            };
            *self.rscs[clone].counts.entry(chosen).or_insert(0) += 1;
        }
        self.rscs[clone].counts = counts;
        if stays {
            *self.rscs[clone].counts.entry(node).or_insert(0) += 1;
        }
        stays
    }

    /// Assigns an instance, and returns true if it got a node. With `prefer`, the assignment is
    /// undone unless it chose that node.
    fn place_instance(
        &mut self,
        clone: RscId,
        instance: RscId,
        prefer: Option<NodeId>,
        all: bool,
        node_max: i32,
    ) -> bool {
        if !self.rscs[instance].awaits_assignment {
            return self.location(instance, false).is_some();
        }
        if self.rscs[instance].being_assigned {
            return false;
        }
        if !self.rules.colocations_are_inherited() {
            self.inherit_colocations(clone, instance, all);
        }
        if let Some(node) = prefer
            && self.rscs[instance].allowed.get(node).is_none_or(|s| s < 0)
        {
            return false;
        }
        self.ban_full_instances(clone, instance, node_max);
        let mark = self.reasons_mark();
        let backup = self.rscs[instance].allowed.clone();
        let chosen = self.assign(instance, prefer);
        if let (Some(node), Some(wanted)) = (chosen, prefer)
            && node != wanted
        {
            self.restore(instance, backup);
            self.discard_reasons(mark, instance);
            return false;
        }
        if let Some(node) = chosen {
            *self.rscs[clone].counts.entry(node).or_insert(0) += 1;
        }
        chosen.is_some()
    }

    /// Undoes the assignment of an instance by restoring its scores. The members of a group
    /// instance keep their nodes.
    fn restore(&mut self, instance: RscId, table: Table) {
        self.rscs[instance].allowed = table;
        if !self.rscs[instance].is_primitive() {
            return;
        }
        self.unassign(instance);
        self.rscs[instance].awaits_assignment = true;
        if self.rscs[instance].next_role == Role::Stopped {
            self.rscs[instance].next_role = self.target_role(instance).unwrap_or(Role::Unknown);
        }
    }

    /// Copies the clone's colocations to an instance. Unless `all` is set, which means that some
    /// nodes get no instance, positive preferences are left out.
    fn inherit_colocations(&mut self, clone: RscId, instance: RscId, all: bool) {
        for id in self.rscs[clone].as_dependent.clone() {
            let score = self.colocations[id].score;
            if all || !(0..INFINITY).contains(&score) {
                self.insert_this_with(instance, id);
            }
        }
        for id in self.rscs[clone].as_primary.clone() {
            let c = &self.colocations[id];
            if self.has_influence(c, Some(instance)) && (all || c.score < 0) {
                self.insert_with_this(instance, id);
            }
        }
    }

    /// Bans nodes that have enough instances, or where the clone is not allowed.
    fn ban_full_instances(&mut self, clone: RscId, instance: RscId, node_max: i32) {
        for node in self.rscs[instance].allowed.nodes() {
            let parent = self.rscs[clone].allowed.get(node);
            let count = self.rscs[clone].counts.get(&node).copied().unwrap_or(0);
            let cause = match parent {
                _ if !self.available(node) => Cause::Unavailable,
                _ if self.rscs[instance].orphan => Cause::CloneMax,
                None => Cause::Clone,
                Some(score) if score < 0 => Cause::Clone,
                Some(_) if count >= node_max => Cause::CloneNodeMax,
                Some(_) => continue,
            };
            self.with_cause(
                instance,
                |_| cause,
                |c| c.add_if_present(instance, node, -INFINITY),
            );
        }
    }

    fn add_if_present(&mut self, rsc: RscId, node: NodeId, by: i32) {
        for c in self.children(rsc) {
            self.add_if_present(c, node, by);
        }
        self.rscs[rsc].allowed.add(node, by);
    }
}
