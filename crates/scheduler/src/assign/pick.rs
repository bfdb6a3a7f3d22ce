//! Chooses the node for a primitive from its table of scores, and records the choice.
//! `Assignment::compare_nodes` says which of two nodes is better.

use super::Assigner;
use crate::arena::{NodeId, ResourceId};
use crate::cib::Score;
use crate::reason::Cause;
use crate::state::Role;

impl Assigner<'_, '_> {
    pub(super) fn pick_node(&mut self, primitive: ResourceId, prefer: Option<NodeId>) {
        let roomiest = self.with_cause(
            primitive,
            || Cause::Capacity,
            |assigner| assigner.ban_full_nodes(primitive),
        );
        // A guest node that is down can still be chosen, because it may start in this transition.
        let chosen = self
            .choose(primitive, prefer.or(roomiest))
            .filter(|&(node, score)| {
                score >= 0 && (self.status[node].is_available() || self.cluster.is_guest(node))
            });
        self.assign_to(primitive, chosen.map(|(node, _)| node));
        if let Some((_, score)) = chosen {
            self.progress[primitive].chosen_score = score;
        }
    }

    /// Returns the best node with its score, even if that node can't be used.
    fn choose(&self, primitive: ResourceId, prefer: Option<NodeId>) -> Option<(NodeId, Score)> {
        let cluster = self.cluster;
        let table = self.scores(primitive);
        let current = self.status.current_node(cluster, primitive);
        let (best, best_score) = self.assignment.best_node(self.status, table, current)?;
        let available = |node: NodeId| {
            let score = table
                .get(node)
                .filter(|_| self.status[node].is_available())?;
            Some((node, score))
        };
        let preferred = prefer
            .and_then(available)
            .filter(|(_, score)| *score >= best_score.max(0));
        // With a positive score, a running resource stays if its node is as good as the best, even
        // if that has less load. Unique instances are meant to be spread, so they don't.
        let parent = cluster[primitive].parent.map(|parent| &cluster[parent]);
        let is_unique_instance = parent.is_some_and(|parent| parent.is_clone() && parent.unique);
        let may_stay = best_score > 0 && available(best).is_some() && !is_unique_instance;
        let stays = current
            .and_then(available)
            .filter(|(_, score)| may_stay && *score == best_score);
        Some(preferred.or(stays).unwrap_or((best, best_score)))
    }

    /// Assigns a primitive, or all primitives within a resource, to a node or to none.
    pub(super) fn assign_to(&mut self, resource: ResourceId, node: Option<NodeId>) {
        for &child in &self.cluster[resource].children {
            self.assign_to(child, node);
        }
        if !self.cluster[resource].children.is_empty() {
            return;
        }
        self.assignment.set_node(resource, node);
        self.progress[resource].awaits_assignment = false;
        if node.is_none() && !self.tentative {
            self.status.set_next_role(resource, Role::Stopped);
            self.assignment.stopped.push(resource);
        }
    }

    /// Makes a resource await its assignment again. The members of a group keep their nodes.
    pub(super) fn unassign(&mut self, resource: ResourceId) {
        self.assignment.set_node(resource, None);
        self.progress[resource].awaits_assignment = true;
    }
}
