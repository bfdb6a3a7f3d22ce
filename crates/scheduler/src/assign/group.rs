//! Assigns the members of a group in order, and applies colocations that involve a group. The first
//! member chooses the node, and the others follow through their implicit colocations.

use crate::arena::{ColocationId, NodeId, RscId};
use crate::cib::{INFINITY, Score, score};
use crate::state::WorkingSet;

impl WorkingSet<'_> {
    pub(super) fn assign_group(&mut self, rsc: RscId, prefer: Option<NodeId>) -> Option<NodeId> {
        if !self.rscs[rsc].awaits_assignment {
            return self.group_node(rsc);
        }
        if self.rscs[rsc].being_assigned {
            return None;
        }
        let members = self.children(rsc);
        let Some(&first) = members.first() else {
            self.rscs[rsc].awaits_assignment = false;
            return None;
        };
        self.rscs[rsc].being_assigned = true;
        self.rscs[rsc].role = self.rscs[first].role;
        if !self.rules.colocations_are_inherited() {
            self.copy_colocations_to_members(rsc, &members);
        }
        self.record_scores("pcmk__group_assign", rsc);
        let mut node = None;
        for &m in &members {
            let at = self.assign(m, prefer);
            node = node.or(at);
        }
        let role = self.rscs[first].next_role;
        self.set_next_role(rsc, role);
        self.rscs[rsc].being_assigned = false;
        self.rscs[rsc].awaits_assignment = false;
        if self.rscs[rsc].group_colocated {
            node
        } else {
            None
        }
    }

    /// Hands the group's colocations to its members. The first member gets those in which the group
    /// is the dependent, and the last member gets those in which it is the primary.
    fn copy_colocations_to_members(&mut self, group: RscId, members: &[RscId]) {
        if let (Some(&first), Some(&last)) = (members.first(), members.last()) {
            for id in self.rscs[group].as_dependent.clone() {
                self.insert_this_with(first, id);
            }
            for id in self.rscs[group].as_primary.clone() {
                self.insert_with_this(last, id);
            }
        }
        self.extend_to_managed(group, members);
    }

    /// An unmanaged member stays where it is, so the group's mandatory colocations also apply to
    /// the next member.
    fn extend_to_managed(&mut self, group: RscId, members: &[RscId]) {
        let unmanaged = members
            .iter()
            .take_while(|m| !self.rscs[**m].managed)
            .count();
        for &m in members.iter().take(unmanaged + 1).skip(1) {
            for id in self.rscs[group].as_dependent.clone() {
                if self.colocations[id].score >= INFINITY {
                    self.insert_this_with(m, id);
                }
            }
        }
    }

    fn group_node(&self, rsc: RscId) -> Option<NodeId> {
        let first = *self.rscs[rsc].children.first()?;
        self.rscs[first].assigned
    }

    pub(super) fn apply_group_as_dependent(
        &mut self,
        dependent: RscId,
        primary: RscId,
        id: ColocationId,
    ) -> Score {
        let members = self.children(dependent);
        let mut by = 0;
        if self.rscs[dependent].group_colocated {
            if let Some(&first) = members.first() {
                by = self.apply_colocation(first, primary, id, true);
            }
        } else if self.colocations[id].score < INFINITY {
            for m in members {
                by = score::add(by, self.apply_colocation(m, primary, id, true));
            }
        }
        if by != 0 && self.rules.promotion_uses_member_colocations() {
            let r = &mut self.rscs[dependent];
            r.priority = score::add(by, r.priority);
        }
        by
    }

    pub(super) fn apply_group_as_primary(
        &mut self,
        dependent: RscId,
        primary: RscId,
        id: ColocationId,
    ) -> Score {
        let mut by = 0;
        if self.rscs[primary].awaits_assignment {
            return by;
        }
        let members = self.children(primary);
        let mandatory = self.colocations[id].score >= INFINITY;
        if self.rscs[primary].group_colocated {
            // A mandatory dependent needs the whole group to run, so it follows the last member.
            // For other dependents, the first member is enough.
            let end = if mandatory {
                members.last()
            } else {
                members.first()
            };
            if let Some(&m) = end {
                by = self.apply_colocation(dependent, m, id, false);
            }
        } else if !mandatory {
            for m in members {
                by = score::add(by, self.apply_colocation(dependent, m, id, false));
            }
        }
        by
    }
}
