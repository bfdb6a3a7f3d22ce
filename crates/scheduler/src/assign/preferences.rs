//! Lets dependents influence where their primary is placed.
//!
//! Before a primary is assigned, the scores of its dependents are added to its own, scaled by the
//! colocation's score as a fraction of `INFINITY`. The primary thus prefers a node on which its
//! dependents can run too.

use super::inherited::Side;
use crate::arena::{ColocationId, NodeId, RscId};
use crate::cib::{INFINITY, Score, score};
use crate::state::{Kind, Table, WorkingSet};

/// A temporary marker for a positive score that a dependent's preference would have made negative.
/// It is later replaced by 1.
const WOULD_BE_NEGATIVE: Score = -INFINITY * 100;

/// Options for adding preferences.
#[derive(Clone, Copy, Default)]
pub(crate) struct MergeOptions {
    /// If true, a dependent can't make a score negative. It can lower a positive score to 1, but
    /// not ban the node.
    pub(crate) nonnegative: bool,
    /// If true, a dependent's preferences are ignored when they would leave no available node.
    pub(crate) revocable: bool,
}

impl MergeOptions {
    /// The options with which a dependent can never prevent its primary from running.
    pub(crate) const CONSERVATIVE: Self = Self {
        nonnegative: true,
        revocable: true,
    };
}

/// The chain of colocations through which a dependent's preferences reach the resource that is
/// being placed.
#[derive(Clone, Copy)]
pub(crate) struct PreferencePath {
    /// The last colocation in the chain, which leads to the dependent whose scores are added.
    colocation: ColocationId,
    /// The weight of the dependent's scores, from −1 to 1.
    factor: f32,
    /// How the scores are added.
    options: MergeOptions,
}

impl PreferencePath {
    pub(crate) fn new(colocation: ColocationId, score: Score, options: MergeOptions) -> Self {
        Self {
            colocation,
            factor: fraction(score),
            options,
        }
    }

    /// Extends the path by another colocation.
    pub(crate) fn extended_by(self, colocation: ColocationId, factor: f32) -> Self {
        Self {
            colocation,
            factor,
            ..self
        }
    }
}

impl WorkingSet<'_> {
    /// Adds the preferences of `other` to the scores of `primary`.
    pub(super) fn add_preferences_to(
        &mut self,
        primary: RscId,
        other: RscId,
        path: PreferencePath,
    ) {
        let mut table = self.rscs[primary].allowed.clone();
        self.add_preferences(other, &mut table, path);
        self.rscs[primary].allowed = table;
    }

    /// Adds the preferences of a dependent, and of its own dependents, to its primary's table.
    pub(crate) fn add_preferences(&mut self, rsc: RscId, table: &mut Table, path: PreferencePath) {
        // A cycle of colocations has led back to this resource.
        if self.rscs[rsc].being_merged {
            return;
        }
        self.rscs[rsc].being_merged = true;
        if self.rscs[rsc].kind == Kind::Group {
            self.add_group_preferences(rsc, table, path);
        } else {
            self.add_own_preferences(rsc, table, path);
        }
        self.rscs[rsc].being_merged = false;
    }

    fn add_group_preferences(&mut self, rsc: RscId, table: &mut Table, path: PreferencePath) {
        if let Some(&first) = self.rscs[rsc].children.first() {
            self.add_preferences(first, table, path);
        }
        if self.rules.colocations_are_inherited() {
            return;
        }
        // Also add the dependents of the last member, which include the group's own dependents once
        // the group is being assigned.
        if let Some(&last) = self.rscs[rsc].children.last()
            && self.any_available(table)
        {
            self.add_dependents(last, table, path);
        }
        if path.options.nonnegative {
            clamp_would_be_negative(table);
        }
    }

    fn add_own_preferences(&mut self, rsc: RscId, table: &mut Table, path: PreferencePath) {
        let mut work = table.clone();
        self.add_matching(rsc, &mut work, path);
        if self.any_available(&work) {
            self.add_dependents(rsc, &mut work, path);
        } else if path.options.revocable {
            return;
        }
        if path.options.nonnegative {
            clamp_would_be_negative(&mut work);
        }
        *table = work;
    }

    fn add_dependents(&mut self, rsc: RscId, table: &mut Table, path: PreferencePath) {
        for id in self.colocations_of(rsc, Side::Primary) {
            let c = &self.colocations[id];
            if !self.has_influence(c, None) {
                continue;
            }
            let before = if self.rules.chains_weaken_preferences() {
                path.factor
            } else {
                path.factor.signum()
            };
            let factor = before * fraction(c.score);
            // In 2.1.5, an indirect dependent that can run nowhere never bans a node, even if the
            // first colocation of the chain is mandatory.
            let mut path = path.extended_by(id, factor);
            path.options.revocable |= !self.rules.chains_weaken_preferences();
            self.add_preferences(c.dependent, table, path);
        }
    }

    /// Adds the scores of `rsc`, weighted by the path's factor, to the matching nodes in `work`.
    pub(super) fn add_matching(&self, rsc: RscId, work: &mut Table, path: PreferencePath) {
        let c = &self.colocations[path.colocation];
        let own = self.with_group_locations(rsc, path.colocation);
        let scores = own.as_ref().unwrap_or(&self.rscs[rsc].allowed);
        for (node, old) in work.clone().iter() {
            if old == WOULD_BE_NEGATIVE {
                continue;
            }
            let best = self.best_matching(scores, node, c.attribute.as_deref());
            if path.factor < 0.0 && best < 0 && !self.should_yield_node(path, best) {
                continue;
            }
            let by = scaled(path.factor, best);
            let new = score::add(by, old);
            if path.options.nonnegative && new < 0 && old > 0 {
                work.set(node, WOULD_BE_NEGATIVE);
            } else if !(path.options.nonnegative && new < 0 && old == 0) {
                work.set(node, new);
            }
        }
    }

    /// Returns true if the primary should give up a node for a dependent that must stay apart from
    /// it and has no other node.
    fn should_yield_node(&self, path: PreferencePath, avoided: Score) -> bool {
        let c = &self.colocations[path.colocation];
        let usable = self.rscs[c.dependent].allowed.iter();
        self.rules.yields_node_to_dependents()
            && self.rscs[c.primary].stickiness < -avoided
            && self.has_influence(c, None)
            && usable.filter(|(_, score)| *score >= 0).count() == 1
    }

    /// If the colocation `id` explicitly names `rsc`, a later member of a group, returns its scores
    /// plus the group's locations, which normally only the first member gets. Otherwise returns
    /// `None`.
    fn with_group_locations(&self, rsc: RscId, id: ColocationId) -> Option<Table> {
        let c = &self.colocations[id];
        let group = self.rscs[rsc].parent?;
        let named = c.dependent == rsc && c.id.is_some();
        let g = &self.rscs[group];
        if !named
            || g.kind != Kind::Group
            || g.children.first() == Some(&rsc)
            || !self.rules.named_members_use_group_locations()
        {
            return None;
        }
        let mut table = self.rscs[rsc].allowed.clone();
        let next = self.rscs[rsc].next_role;
        let locations = self.locations.iter().filter(|l| l.rsc == group);
        for location in
            locations.filter(|l| l.role == crate::state::Role::Unknown || l.role == next)
        {
            for &(node, score) in &location.nodes {
                match table.get(node) {
                    None => table.set(node, score),
                    Some(_) => table.add(node, score),
                }
            }
        }
        Some(table)
    }

    /// Returns the best score among the available nodes that match `place`.
    fn best_matching(&self, scores: &Table, place: NodeId, attribute: Option<&str>) -> Score {
        match attribute {
            None | Some("#id" | "#uname") => {
                let score = scores.get(place).filter(|_| self.available(place));
                score.unwrap_or(-INFINITY)
            }
            Some(_) => scores
                .iter()
                .filter(|(n, _)| self.available(*n) && self.same_place(*n, place, attribute))
                .map(|(_, s)| s)
                .max()
                .unwrap_or(-INFINITY)
                .max(-INFINITY),
        }
    }
}

/// Replaces scores that would have become negative by 1, the smallest positive score.
fn clamp_would_be_negative(table: &mut Table) {
    for node in table.nodes() {
        if table.get(node) == Some(WOULD_BE_NEGATIVE) {
            table.set(node, 1);
        }
    }
}

/// Converts a score to a factor, −1 … 1.
#[expect(clippy::cast_precision_loss, reason = "scores are below 2^24")]
pub(crate) fn fraction(score: Score) -> f32 {
    score as f32 / INFINITY as f32
}

/// Multiplies a score by a factor. Rounds half away from zero; the result is 0 only if one of them
/// is.
#[expect(
    clippy::cast_precision_loss,
    clippy::cast_possible_truncation,
    reason = "scores are below 2^24"
)]
pub(crate) fn scaled(factor: f32, score: Score) -> Score {
    let f = factor * score as f32;
    let rounded = if f < 0.0 {
        (f - 0.5) as Score
    } else {
        (f + 0.5) as Score
    };
    if rounded == 0 && score != 0 {
        if factor > 0.0 {
            return 1;
        } else if factor < 0.0 {
            return -1;
        }
    }
    rounded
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
