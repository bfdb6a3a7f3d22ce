//! Assigns the instances of a clone, and applies colocations whose primary is a clone. The module
//! `distribution` spreads the instances over the nodes, and `promotable` chooses their roles.

use alloc::vec::Vec;

use super::inherited::Side;
use super::preferences::MergeOptions;
use crate::arena::{ColocationId, NodeId, RscId};
use crate::cib::{INFINITY, Score, score};
use crate::reason::Cause;
use crate::state::{Kind, Role, WorkingSet};

impl WorkingSet<'_> {
    pub(super) fn assign_clone(&mut self, clone: RscId) {
        // The clone is already assigned, or a cycle of colocations has led back to it.
        if !self.rscs[clone].awaits_assignment || self.rscs[clone].being_assigned {
            return;
        }
        if self.rscs[clone].promotable {
            self.with_cause(
                clone,
                |_| Cause::Promotion,
                |c| c.add_promotion_scores(clone),
            );
        }
        self.rscs[clone].being_assigned = true;
        for id in self.colocations_of(clone, Side::Dependent) {
            let primary = self.colocations[id].primary;
            self.assign(primary, None);
        }
        self.add_dependents_of_clone(clone);
        self.record_scores(self.rules.clone_step(), clone);
        self.sort_instances(clone);
        let (max, node_max) = {
            let unique = self.rscs[clone].unique;
            let data = self.rscs[clone].clone.as_ref().expect("a clone");
            // Anonymous instances never share a node.
            (data.max, if unique { data.node_max } else { 1 })
        };
        let instances = self.children(clone);
        self.distribute(clone, &instances, max, node_max);
        if self.rscs[clone].promotable {
            self.set_promoted_roles(clone);
        }
        self.rscs[clone].awaits_assignment = false;
        self.rscs[clone].being_assigned = false;
    }

    fn add_dependents_of_clone(&mut self, clone: RscId) {
        for id in self.colocations_of(clone, Side::Primary) {
            let c = &self.colocations[id];
            if !self.has_influence(c, None) {
                continue;
            }
            self.add_dependent(clone, id, MergeOptions::CONSERVATIVE);
        }
    }

    /// Applies a colocation whose primary is a clone. Returns what it adds to the dependent's
    /// promotion priority.
    pub(super) fn apply_clone_as_primary(
        &mut self,
        dependent: RscId,
        primary: RscId,
        id: ColocationId,
    ) -> Score {
        if self.rscs[primary].awaits_assignment {
            return 0;
        }
        let c = &self.colocations[id];
        if self.rscs[primary].promotable && c.primary_role != Role::Unknown {
            if self.rscs[dependent].awaits_assignment {
                self.colocate_with_role(dependent, primary, id);
                return 0;
            }
            if c.dependent_role == Role::Promoted {
                return self.colocate_role_with_role(dependent, primary, id);
            }
        }
        let whole = c.dependent;
        let interleave = self.rscs[whole]
            .clone
            .as_ref()
            .is_some_and(|d| d.interleave)
            && self.same_node_max(whole, primary);
        let mandatory = c.score >= INFINITY;
        if interleave {
            match self.compatible_instance(dependent, primary, Role::Unknown, false) {
                Some(partner) => return self.apply_colocation(dependent, partner, id, true),
                None if mandatory => self.assign_to(dependent, None),
                None => {}
            }
            return 0;
        }
        // A mandatory colocation is satisfied on any node that has an instance.
        if mandatory {
            let mut nodes = Vec::new();
            for instance in self.children(primary) {
                if let Some(n) = self
                    .location(instance, false)
                    .filter(|_| !self.is_any_blocked(instance))
                {
                    nodes.push(n);
                }
            }
            self.ban_others(dependent, &nodes);
            return 0;
        }
        let mut by = 0;
        for instance in self.children(primary) {
            by = score::add(by, self.apply_colocation(dependent, instance, id, false));
        }
        by
    }

    fn same_node_max(&self, a: RscId, b: RscId) -> bool {
        let max = |r: RscId| {
            let r = &self.rscs[r];
            match r.kind {
                Kind::Bundle => Some(r.per_host),
                _ => r.clone.as_ref().map(|d| d.node_max),
            }
        };
        max(a) == max(b)
    }

    /// Returns the instance of a clone (or replica of a bundle) on the same node as another
    /// resource.
    pub(crate) fn compatible_instance(
        &self,
        of: RscId,
        collective: RscId,
        role: Role,
        current: bool,
    ) -> Option<RscId> {
        let beside = |node| {
            let node = match self.rscs[collective].kind {
                Kind::Bundle => self.host_of(node),
                _ => node,
            };
            self.instance_on(node, collective, role, current)
        };
        if let Some(node) = self.location(of, current) {
            return beside(node);
        }
        let sorted = self.sorted_nodes(&self.rscs[of].allowed, None);
        sorted.into_iter().find_map(|(node, _)| beside(node))
    }

    /// Returns an unblocked instance that has `role` on `node`, either now (`current`) or as
    /// planned. `Role::Unknown` matches any role.
    pub(crate) fn instance_on(
        &self,
        node: NodeId,
        collective: RscId,
        role: Role,
        current: bool,
    ) -> Option<RscId> {
        self.instances(collective).into_iter().find(|i| {
            !self.is_any_blocked(*i)
                && (role == Role::Unknown || self.role(*i, current) == role)
                && self.location(*i, current) == Some(node)
        })
    }

    /// Returns the instances of a clone, or the containers of a bundle.
    pub(crate) fn instances(&self, collective: RscId) -> Vec<RscId> {
        let r = &self.rscs[collective];
        if r.kind == Kind::Bundle {
            r.replicas.iter().map(|x| x.container).collect()
        } else {
            r.children.clone()
        }
    }
}
