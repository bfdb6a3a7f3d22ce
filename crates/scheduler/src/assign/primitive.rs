//! Assigns a primitive: applies its colocations, limits its role, and lets the module `pick` choose
//! its node.
//!
//! The primaries of its colocations are assigned first, by recursion. The flag `allocating` breaks
//! cycles.

use super::inherited::Side;
use super::preferences::{MergeOptions, PreferencePath};
use crate::arena::{ColocationId, NodeId, RscId};
use crate::cib::{INFINITY, Score};
use crate::reason::Cause;
use crate::state::{NoQuorumPolicy, Role, Table, WorkingSet};

impl WorkingSet<'_> {
    pub(super) fn assign_primitive(
        &mut self,
        rsc: RscId,
        prefer: Option<NodeId>,
    ) -> Option<NodeId> {
        // A member or instance is only assigned as part of its parent.
        if let Some(parent) = self.rscs[rsc]
            .parent
            .filter(|p| !self.rscs[*p].being_assigned)
        {
            self.assign(parent, prefer);
        }
        if !self.rscs[rsc].awaits_assignment {
            return self.rscs[rsc].assigned;
        }
        if self.rscs[rsc].being_assigned {
            return None;
        }
        self.rscs[rsc].being_assigned = true;
        self.apply_colocations(rsc);
        self.with_cause(rsc, |_| Cause::Stopped, |c| c.limit_next_role(rsc));
        self.record_scores("pcmk__primitive_assign", rsc);
        // Without a fence device a failure couldn't be recovered safely, so nothing is started or
        // stopped.
        if self.config.stonith && !self.have_fence_device {
            self.rscs[rsc].managed = false;
        }
        if !self.rscs[rsc].managed {
            let role = self.rscs[rsc].role;
            self.set_next_role(rsc, role);
            let node = self.current_node(rsc);
            self.assign_to(rsc, node);
        } else if self.config.stop_all {
            self.assign_to(rsc, None);
        } else if self.rscs[rsc].awaits_assignment {
            self.pick_node(rsc, prefer);
        }
        self.rscs[rsc].being_assigned = false;
        if self.rscs[rsc].remote_node.is_some() {
            self.connection_assigned(rsc);
        }
        self.rscs[rsc].assigned
    }

    /// Applies the colocations in which the resource is the dependent, and then adds the
    /// preferences of its own dependents.
    fn apply_colocations(&mut self, rsc: RscId) {
        let all: fn(Score) -> bool = |_| true;
        let mandatory: fn(Score) -> bool = |score| score.abs() >= INFINITY;
        let optional: fn(Score) -> bool = |score| score.abs() < INFINITY;
        let passes = if self.rules.mandatory_colocations_come_first() {
            &[mandatory, optional][..]
        } else {
            &[all]
        };
        for counts in passes {
            for id in self.colocations_of(rsc, Side::Dependent) {
                if counts(self.colocations[id].score) {
                    self.follow_primary(rsc, id);
                }
            }
            for id in self.colocations_of(rsc, Side::Primary) {
                let c = &self.colocations[id];
                if counts(c.score) && self.has_influence(c, None) {
                    let options = MergeOptions {
                        nonnegative: false,
                        revocable: true,
                    };
                    self.add_dependent(rsc, id, options);
                }
            }
        }
    }

    /// Assigns the resource that this one depends on, and applies the colocation.
    fn follow_primary(&mut self, rsc: RscId, id: ColocationId) {
        let c = &self.colocations[id];
        let primary = c.primary;
        let advisory = c.score < 0 && c.score > -INFINITY;
        let saved: Option<Table> = (c.dependent_role >= Role::Promoted || advisory)
            .then(|| self.rscs[rsc].allowed.clone());
        let tentative = core::mem::take(&mut self.tentative);
        self.assign(primary, None);
        self.tentative = tentative;
        let cause = |c: &Self| Cause::ColocatedWith {
            constraint: c.colocations[id].id.clone(),
            primary: c.rscs[primary].id.clone(),
        };
        self.with_cause(rsc, cause, |c| {
            c.apply_colocation(rsc, primary, id, true);
            // An optional anti-colocation, or one that only concerns promotion, must not keep the
            // resource from running.
            if let Some(saved) = saved
                && !c.any_available(&c.rscs[rsc].allowed)
            {
                c.rscs[rsc].allowed = saved;
            }
        });
    }

    /// Adds the preferences of one dependent.
    pub(super) fn add_dependent(&mut self, rsc: RscId, id: ColocationId, options: MergeOptions) {
        let c = &self.colocations[id];
        let (dependent, path) = (c.dependent, PreferencePath::new(id, c.score, options));
        let cause = |c: &Self| Cause::DependentPreference {
            constraint: c.colocations[id].id.clone(),
            dependent: c.rscs[dependent].id.clone(),
        };
        self.with_cause(rsc, cause, |c| c.add_preferences_to(rsc, dependent, path));
    }

    /// Bans a resource that must be stopped from all nodes, and keeps a frozen resource from taking
    /// a higher role.
    fn limit_next_role(&mut self, rsc: RscId) {
        let r = &self.rscs[rsc];
        if r.next_role == Role::Stopped {
            for node in self.nodes_all() {
                self.rscs[rsc].allowed.set(node, -INFINITY);
            }
        } else if r.next_role > r.role
            && !self.config.have_quorum
            && self.config.quorum_policy == NoQuorumPolicy::Freeze
        {
            let role = r.role;
            self.set_next_role(rsc, role);
        }
    }

    /// Updates a remote node's state according to its connection.
    fn connection_assigned(&mut self, rsc: RscId) {
        let Some(node) = self.rscs[rsc].remote_node else {
            return;
        };
        let up = self.rscs[rsc].assigned.is_some() && self.rscs[rsc].next_role != Role::Stopped;
        let n = &mut self.nodes[node];
        if up {
            n.online = true;
            if n.unseen {
                n.unclean = false;
            }
            n.shutdown = false;
        } else {
            n.shutdown = true;
        }
    }
}
