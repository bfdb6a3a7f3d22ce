//! Assigns the members of a group in order, and applies colocations that involve a group. The first
//! member chooses the node, and the others follow through their implied colocations.

use super::Assigner;
use super::inherited::Side;
use crate::arena::{NodeId, ResourceId};
use crate::cib::{Score, score};
use crate::constraint::Colocation;

impl Assigner<'_, '_> {
    pub(super) fn assign_group(
        &mut self,
        group: ResourceId,
        prefer: Option<NodeId>,
    ) -> Option<NodeId> {
        let cluster = self.cluster;
        let members = &cluster[group].children;
        let Some(&first) = members.first() else {
            self.progress[group].awaits_assignment = false;
            return None;
        };
        if !self.progress[group].awaits_assignment {
            return self.assignment.node(first);
        }
        // A cycle of colocations has led back to the group.
        if self.progress[group].being_assigned {
            return None;
        }
        self.progress[group].being_assigned = true;
        if !cluster.release.colocations_are_inherited() {
            self.copy_colocations_to_members(group, members);
        }
        self.assignment
            .scores
            .record_step(cluster, "pcmk__group_assign", group);
        let mut node = None;
        for &member in members {
            node = node.or(self.assign(member, prefer));
        }
        self.status
            .set_next_role(group, self.status[first].next_role);
        self.progress[group].being_assigned = false;
        self.progress[group].awaits_assignment = false;
        node.filter(|_| cluster[group].group_options().colocated)
    }

    /// Hands the group's colocations to its members. The first member gets those in which the group
    /// is the dependent, and the last member gets those in which it is the primary.
    fn copy_colocations_to_members(&mut self, group: ResourceId, members: &[ResourceId]) {
        let is_unmanaged = |member: &&ResourceId| !self.status[**member].managed;
        let unmanaged = members.iter().take_while(is_unmanaged).count();
        for colocation in self.progress[group].as_dependent.clone() {
            // An unmanaged member stays where it is, so a mandatory colocation also applies to the
            // next member.
            let reach = if colocation.must_be_together() {
                unmanaged + 1
            } else {
                1
            };
            for &member in members.iter().take(reach) {
                self.attach(member, Side::Dependent, colocation);
            }
        }
        for colocation in self.progress[group].as_primary.clone() {
            self.attach(members[members.len() - 1], Side::Primary, colocation);
        }
    }

    /// Applies a colocation to a group instance. Returns what it adds to its promotion priority.
    pub(super) fn apply_to_members(
        &mut self,
        group: ResourceId,
        primary: ResourceId,
        colocation: &Colocation<'_>,
    ) -> Score {
        let config = &self.cluster[group];
        let members = match (
            config.group_options().colocated,
            colocation.must_be_together(),
        ) {
            (true, _) => config.children.get(..1).unwrap_or_default(),
            (false, false) => &config.children,
            // Members that may be on different nodes can't all be required to be with the primary.
            (false, true) => &[],
        };
        let changes = members
            .iter()
            .map(|id| self.apply_colocation(*id, primary, colocation));
        let change = changes.fold(0, score::add);
        if self.cluster.release.promotion_uses_member_colocations() {
            self.add_priority(group, change);
        }
        change
    }

    /// Applies a colocation whose primary is a group. Returns what it adds to the dependent's
    /// promotion priority.
    pub(super) fn follow_group(
        &mut self,
        dependent: ResourceId,
        group: ResourceId,
        colocation: &Colocation<'_>,
    ) -> Score {
        let config = &self.cluster[group];
        let members = &config.children[..];
        let followed = match (
            config.group_options().colocated,
            colocation.must_be_together(),
        ) {
            // A mandatory dependent needs the whole group to run, so it follows the last member.
            (true, true) => &members[members.len().saturating_sub(1)..],
            (true, false) => members.get(..1).unwrap_or_default(),
            (false, false) => members,
            // The dependent can't be with members that may be on different nodes.
            (false, true) => &[],
        };
        self.follow_each(dependent, followed, colocation)
    }
}
