//! Applies a colocation to its dependent, once the primary has been placed.
//!
//! The opposite direction, in which the dependent's preferences influence the primary, is in the
//! module `preferences`.

use super::Assigner;
use crate::arena::ResourceId;
use crate::cib::{INFINITY, Score, score};
use crate::constraint::Colocation;
use crate::state::{ResourceKind, Role};

/// What a colocation can change for its dependent.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Effect {
    /// The resources don't have the roles that the colocation is about.
    Nothing,
    /// The dependent's node.
    Node,
    /// Whether the dependent, which already has a node, is promoted.
    Promotion,
}

impl Assigner<'_, '_> {
    /// Applies a colocation. `dependent` and `primary` are its two resources, or parts of them.
    /// Returns what that adds to the dependent's priority for promotion.
    pub(super) fn apply_colocation(
        &mut self,
        dependent: ResourceId,
        primary: ResourceId,
        colocation: &Colocation<'_>,
    ) -> Score {
        if self.cluster[dependent].is_group() {
            return self.apply_to_members(dependent, primary, colocation);
        }
        // A cycle of colocations has led here before the primary has a node.
        if self.progress[primary].awaits_assignment {
            return 0;
        }
        match self.cluster[primary].kind() {
            ResourceKind::Primitive => match self.effect(dependent, primary, colocation) {
                Effect::Promotion => self.follow_for_promotion(dependent, primary, colocation),
                Effect::Node if self.progress[dependent].awaits_assignment => {
                    self.follow_primitive(dependent, primary, colocation);
                    0
                }
                Effect::Node | Effect::Nothing => 0,
            },
            ResourceKind::Group => self.follow_group(dependent, primary, colocation),
            ResourceKind::Clone => self.follow_clone(dependent, primary, colocation),
            ResourceKind::Bundle => self.follow_bundle(dependent, primary, colocation),
        }
    }

    pub(super) fn effect(
        &self,
        dependent: ResourceId,
        primary: ResourceId,
        colocation: &Colocation<'_>,
    ) -> Effect {
        let (dependent, primary) = (self.role_holder(dependent), self.role_holder(primary));
        if colocation.dependent_role >= Role::Unpromoted
            && self.cluster.in_promotable(dependent)
            && !self.progress[dependent].awaits_assignment
        {
            return Effect::Promotion;
        }
        let release = self.cluster.release;
        let is_inverted = colocation.score < 0 && release.negative_colocations_need_other_roles();
        let fits = |wanted: Role, resource: ResourceId| {
            wanted == Role::Unknown || (wanted == self.status[resource].next_role) != is_inverted
        };
        if fits(colocation.dependent_role, dependent) && fits(colocation.primary_role, primary) {
            Effect::Node
        } else {
            Effect::Nothing
        }
    }

    /// Adjusts the dependent's scores according to the node of its primary.
    fn follow_primitive(
        &mut self,
        dependent: ResourceId,
        primary: ResourceId,
        colocation: &Colocation<'_>,
    ) {
        let node = self.assignment.node(primary);
        let place = node.map(|node| self.assignment.host_of(self.status, node));
        let mut table = self.scores(dependent).clone();
        let amount = colocation.score;
        table.update(|node, old| {
            let is_there = |place| self.cluster.same_place(node, place, colocation.attribute);
            // A mandatory colocation bans the other nodes instead of adding `INFINITY` to the
            // primary's, so that the dependent's own preferences among those nodes survive.
            let change = match (place.map(is_there), colocation.must_be_together()) {
                (Some(true), false) => amount,
                (Some(false), true) => -INFINITY,
                // The primary runs nowhere: that is no use to a follower, and in nobody's way.
                (None, _) if amount > 0 => -amount,
                _ => return old,
            };
            score::add(old, change)
        });
        // An optional colocation is ignored if it would leave the dependent without a node.
        if colocation.is_mandatory() || self.status.has_usable_node(&table) {
            *self.scores_mut(dependent) = table;
        }
    }

    /// Adjusts the promotion priority of an instance according to the node and role of its primary.
    /// Returns the adjustment.
    fn follow_for_promotion(
        &mut self,
        dependent: ResourceId,
        primary: ResourceId,
        colocation: &Colocation<'_>,
    ) -> Score {
        let host = |id| {
            Some(
                self.assignment
                    .host_of(self.status, self.assignment.node(id)?),
            )
        };
        let (Some(here), there) = (host(dependent), host(primary)) else {
            return 0;
        };
        let is_together =
            there.is_some_and(|there| self.cluster.same_place(here, there, colocation.attribute));
        let primary_role = self.status[self.role_holder(primary)].next_role;
        let has_other_role = ![Role::Unknown, primary_role].contains(&colocation.primary_role);
        let is_moot = if self.cluster.release.promotion_needs_primaries() {
            has_other_role
        } else {
            there.is_none() || is_together && has_other_role
        };
        let change = match colocation.dependent_role {
            _ if is_moot => 0,
            Role::Promoted if !is_together && colocation.must_be_together() => -INFINITY,
            _ if !is_together => 0,
            // To be unpromoted here is to be promoted elsewhere.
            Role::Unpromoted => -colocation.score,
            _ => colocation.score,
        };
        self.add_priority(dependent, change);
        change
    }

    pub(super) fn add_priority(&mut self, resource: ResourceId, amount: Score) {
        let priority = &mut self.progress[resource].priority;
        *priority = score::add(*priority, amount);
    }

    /// Applies a colocation with each of several parts of its primary, and sums up the results.
    pub(super) fn follow_each(
        &mut self,
        dependent: ResourceId,
        parts: &[ResourceId],
        colocation: &Colocation<'_>,
    ) -> Score {
        let changes = parts
            .iter()
            .map(|part| self.apply_colocation(dependent, *part, colocation));
        changes.fold(0, score::add)
    }
}
