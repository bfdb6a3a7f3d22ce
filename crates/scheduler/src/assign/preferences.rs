//! Lets dependents influence where their primary is placed.
//!
//! Before a primary is assigned, the scores of its dependents are added to its own, scaled by the
//! colocation's score as a fraction of `INFINITY`. The primary thus prefers a node on which its
//! dependents can run too.

use super::Assigner;
use crate::arena::{NodeId, ResourceId};
use crate::cib::{INFINITY, Score, Text, score};
use crate::constraint::Colocation;
use crate::reason::Cause;
use crate::state::{Role, Table, identifies_node};

/// A temporary marker for a positive score that a dependent's preference would have made negative.
/// It is later replaced by 1.
const WOULD_BE_NEGATIVE: Score = -INFINITY * 100;

/// How another resource's preferences reach the resource that is being placed.
#[derive(Clone, Copy)]
pub(super) struct Merge<'c> {
    /// The last colocation in the chain that leads to the other resource.
    colocation: Colocation<'c>,
    /// The weight of the other resource's scores, from −1 to 1.
    pub(super) factor: f32,
    /// If true, the preferences can lower a positive score to 1, but not ban the node.
    pub(super) nonnegative: bool,
    /// If true, the preferences are ignored when they would leave no available node.
    pub(super) revocable: bool,
}

impl<'c> Merge<'c> {
    /// Adds the preferences whatever becomes of the result.
    pub(super) fn new(colocation: Colocation<'c>) -> Self {
        Self {
            colocation,
            factor: fraction(colocation.score),
            nonnegative: false,
            revocable: false,
        }
    }

    /// Adds the preferences so that they can never keep the resource from running anywhere.
    pub(super) fn harmless(colocation: Colocation<'c>) -> Self {
        Self {
            nonnegative: true,
            revocable: true,
            ..Self::new(colocation)
        }
    }
}

impl<'c> Assigner<'_, 'c> {
    /// Returns true if the dependent's preferences count for `primary`, which is the colocation's
    /// primary or an instance of it.
    pub(super) fn has_influence(&self, colocation: &Colocation<'_>, primary: ResourceId) -> bool {
        let status = &self.status[primary];
        // A bundle's connection can run anywhere, so it is no reason to move a healthy container.
        let is_connection = self.cluster[colocation.dependent]
            .nesting
            .may_lead_to_remote_host;
        if is_connection && !status.failed && status.running_on.len() == 1 {
            return false;
        }
        // Without `influence`, a dependent only has a say in where a stopped primary starts.
        colocation.influence || !status.is_running()
    }

    /// Adds the preferences of the colocation's dependent to the scores of `primary`, if it has
    /// influence.
    pub(super) fn add_dependent(&mut self, primary: ResourceId, merge: Merge<'c>) {
        let (cluster, colocation) = (self.cluster, merge.colocation);
        if !self.has_influence(&colocation, colocation.primary) {
            return;
        }
        let cause = || Cause::DependentPreference {
            constraint: colocation.id.map(Text::from),
            dependent: cluster[colocation.dependent].id.clone(),
        };
        self.with_cause(primary, cause, |assigner| {
            assigner.merge_into(primary, colocation.dependent, merge);
        });
    }

    /// Adds the preferences of `other` to the scores of `resource`.
    pub(super) fn merge_into(&mut self, resource: ResourceId, other: ResourceId, merge: Merge<'c>) {
        let mut table = self.scores(resource).clone();
        self.add_preferences(other, &mut table, merge);
        *self.scores_mut(resource) = table;
    }

    /// Adds the preferences of a resource, and of its own dependents, to a table.
    pub(super) fn add_preferences(
        &mut self,
        resource: ResourceId,
        table: &mut Table,
        merge: Merge<'c>,
    ) {
        // A cycle of colocations has led back to this resource.
        if self.progress[resource].being_merged {
            return;
        }
        self.progress[resource].being_merged = true;
        if self.cluster[resource].is_group() {
            self.add_group_preferences(resource, table, merge);
        } else {
            let mut merged = table.clone();
            self.add_weighted_scores(resource, &mut merged, merge);
            let has_node = self.status.has_usable_node(&merged);
            if has_node {
                self.add_indirect_preferences(resource, &mut merged, merge);
            }
            if has_node || !merge.revocable {
                *table = merged;
                resolve_markers(table, merge);
            }
        }
        self.progress[resource].being_merged = false;
    }

    fn add_group_preferences(&mut self, group: ResourceId, table: &mut Table, merge: Merge<'c>) {
        let members = &self.cluster[group].children;
        // The other members depend on the first, so their preferences come with its own.
        if let Some(&first) = members.first() {
            self.add_preferences(first, table, merge);
        }
        if self.cluster.release.colocations_are_inherited() {
            return;
        }
        // Also add the dependents of the last member, which include the group's own dependents once
        // the group is being assigned.
        if self.status.has_usable_node(table)
            && let Some(&last) = members.last()
        {
            self.add_indirect_preferences(last, table, merge);
        }
        resolve_markers(table, merge);
    }

    /// Adds the preferences of the dependents of `resource`.
    fn add_indirect_preferences(
        &mut self,
        resource: ResourceId,
        table: &mut Table,
        merge: Merge<'c>,
    ) {
        let weakens = self.cluster.release.chains_weaken_preferences();
        let factor = if weakens {
            merge.factor
        } else {
            merge.factor.signum()
        };
        for colocation in self.as_primary(resource) {
            if self.has_influence(&colocation, colocation.primary) {
                let merge = Merge {
                    colocation,
                    factor: factor * fraction(colocation.score),
                    nonnegative: merge.nonnegative,
                    // In 2.1.5, an indirect dependent that can run nowhere never bans a node, even
                    // if the first colocation of the chain is mandatory.
                    revocable: merge.revocable || !weakens,
                };
                self.descend(colocation.dependent, |assigner| {
                    assigner.add_preferences(colocation.dependent, table, merge);
                });
            }
        }
    }

    /// Adds the scores of `resource` alone, weighted by the factor, to the same places in `table`.
    pub(super) fn add_weighted_scores(
        &self,
        resource: ResourceId,
        table: &mut Table,
        merge: Merge<'_>,
    ) {
        let with_locations = self.with_group_locations(resource, &merge.colocation);
        let scores = with_locations.as_ref().unwrap_or(self.scores(resource));
        table.update(|node, old| {
            if old == WOULD_BE_NEGATIVE {
                return old;
            }
            let theirs = self.best_in_place(scores, node, merge.colocation.attribute);
            // That an avoided resource can't run on a node doesn't make the node attractive.
            if merge.factor < 0.0 && theirs < 0 && !self.should_yield(&merge.colocation, theirs) {
                return old;
            }
            let new = score::add(scaled(merge.factor, theirs), old);
            match old {
                1.. if merge.nonnegative && new < 0 => WOULD_BE_NEGATIVE,
                0 if merge.nonnegative && new < 0 => old,
                _ => new,
            }
        });
    }

    /// Returns true if the primary should give up a node for a dependent that must stay apart from
    /// it and has no other node. `avoided` is the dependent's score on another node.
    fn should_yield(&self, colocation: &Colocation<'_>, avoided: Score) -> bool {
        let scores = self.scores(colocation.dependent).iter();
        self.cluster.release.yields_node_to_dependents()
            && self.cluster[colocation.primary].stickiness < -avoided
            && self.has_influence(colocation, colocation.primary)
            && scores.filter(|(_, score)| *score >= 0).count() == 1
    }

    /// If a constraint names `member`, a later member of a group, returns its scores plus the
    /// group's locations, which normally only the first member gets. Otherwise returns `None`.
    fn with_group_locations(
        &self,
        member: ResourceId,
        colocation: &Colocation<'_>,
    ) -> Option<Table> {
        let cluster = self.cluster;
        let group = cluster[member]
            .parent
            .filter(|parent| cluster[*parent].is_group())?;
        let is_named = colocation.dependent == member && colocation.id.is_some();
        let is_first = cluster[group].children.first() == Some(&member);
        if !is_named || is_first || !cluster.release.named_members_use_group_locations() {
            return None;
        }
        let mut table = self.scores(member).clone();
        let roles = [Role::Unknown, self.status[member].next_role];
        for location in &self.constraints.locations {
            if location.resource == group && roles.contains(&location.role) {
                for &(node, score) in &location.nodes {
                    table.add_or_insert(node, score);
                }
            }
        }
        Some(table)
    }

    /// Returns the best score among the available nodes that count as the same place as `place`.
    fn best_in_place(&self, scores: &Table, place: NodeId, attribute: Option<&str>) -> Score {
        let is_available = |node: NodeId| self.status[node].is_available();
        // This is the common case, and needs no search.
        if identifies_node(attribute) {
            return scores
                .get(place)
                .filter(|_| is_available(place))
                .unwrap_or(-INFINITY);
        }
        let scores = scores.iter();
        scores
            .filter(|(node, _)| {
                is_available(*node) && self.cluster.same_place(*node, place, attribute)
            })
            .fold(-INFINITY, |best, (_, score)| best.max(score))
    }
}

/// Replaces scores that would have become negative by 1, the smallest positive score.
fn resolve_markers(table: &mut Table, merge: Merge<'_>) {
    if merge.nonnegative {
        table.update(|_, score| if score == WOULD_BE_NEGATIVE { 1 } else { score });
    }
}

/// Converts a score to a factor from −1 to 1.
#[expect(clippy::cast_precision_loss, reason = "scores are below 2^24")]
fn fraction(score: Score) -> f32 {
    score as f32 / INFINITY as f32
}

/// Multiplies a score by a factor, and rounds half away from zero.
#[expect(
    clippy::cast_precision_loss,
    clippy::cast_possible_truncation,
    reason = "scores are below 2^24"
)]
fn scaled(factor: f32, score: Score) -> Score {
    let product = factor * score as f32;
    let rounded = (product + if product < 0.0 { -0.5 } else { 0.5 }) as Score;
    // A weak preference still breaks a tie. As in Pacemaker, it has the factor's sign.
    match rounded {
        0 if score != 0 && factor > 0.0 => 1,
        0 if score != 0 && factor < 0.0 => -1,
        _ => rounded,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_factors_do_not_round_to_zero() {
        assert_eq!(scaled(0.000_1, 5), 1);
        assert_eq!(scaled(-0.000_1, 5), -1);
        assert_eq!(scaled(0.5, 5), 3);
        assert_eq!(scaled(0.5, -5), -3);
        assert_eq!(scaled(0.0, 5), 0);
    }
}
