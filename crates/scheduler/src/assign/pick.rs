//! Chooses the best node for a primitive from its table of scores, and records the assignment.
//!
//! The highest score wins. Ties are broken by free capacity, the number of resources already
//! assigned, the current node, and the name, depending on `placement-strategy`.

use alloc::vec::Vec;
use core::cmp::{Ordering, Reverse};

use crate::arena::{NodeId, RscId};
use crate::cib::{INFINITY, Score};
use crate::reason::Cause;
use crate::sort::merge_sort;
use crate::state::{PlacementStrategy, Role, Table, WorkingSet};

impl WorkingSet<'_> {
    /// Returns the nodes of a table, best first.
    pub(crate) fn sorted_nodes(
        &self,
        table: &Table,
        current: Option<NodeId>,
    ) -> Vec<(NodeId, Score)> {
        let mut nodes: Vec<(NodeId, Score)> = table.iter().collect();
        if self.config.strategy == PlacementStrategy::Balanced {
            // Nodes may each have more of a different capacity, so the comparison isn't transitive.
            // Start from Pacemaker's order.
            let order = self.in_table_order(table).into_iter().rev();
            nodes = order.filter_map(|n| Some((n, table.get(n)?))).collect();
        }
        merge_sort(&mut nodes, &mut |a, b| self.compare_nodes(a, b, current));
        nodes
    }

    /// Orders the better node first.
    fn compare_nodes(
        &self,
        a: (NodeId, Score),
        b: (NodeId, Score),
        current: Option<NodeId>,
    ) -> Ordering {
        let effective = |(n, s): (NodeId, Score)| if self.available(n) { s } else { -INFINITY };
        let by_score = effective(b).cmp(&effective(a));
        let by_name = || self.nodes[a.0].uname.cmp(&self.nodes[b.0].uname);
        if self.config.strategy == PlacementStrategy::Minimal {
            return by_score.then_with(by_name);
        }
        let capacity = || {
            if self.config.strategy == PlacementStrategy::Balanced {
                self.compare_capacity(a.0, b.0)
            } else {
                Ordering::Equal
            }
        };
        by_score
            .then_with(capacity)
            .then_with(|| self.nodes[a.0].assigned.cmp(&self.nodes[b.0].assigned))
            .then_with(|| {
                let away = |n: NodeId| current != Some(n);
                away(a.0).cmp(&away(b.0))
            })
            .then_with(by_name)
    }

    /// Assigns a resource to its best node; see [`Self::sorted_nodes`].
    pub(super) fn pick_node(&mut self, rsc: RscId, prefer: Option<NodeId>) {
        let most_free = self.with_cause(rsc, |_| Cause::Capacity, |c| c.ban_full_nodes(rsc));
        let prefer = prefer.or(most_free);
        let current = self.current_node(rsc);
        let best = self.best_node(rsc, current);
        let mut chosen = None;
        if let (Some(p), Some((_, best_score))) = (prefer, best) {
            let score = self.rscs[rsc].allowed.get(p);
            chosen = score
                .filter(|s| *s >= best_score && *s >= 0 && self.available(p))
                .map(|s| (p, s));
        }
        if let (None, Some((node, score))) = (chosen, best) {
            chosen = Some((node, score));
            let unique_instance = self.rscs[rsc]
                .parent
                .is_some_and(|p| self.rscs[p].clone.is_some() && self.rscs[p].unique);
            if !unique_instance && score > 0 && self.available(node) {
                // An active resource stays if its node is just as good.
                let stays = current.filter(|c| {
                    self.available(*c) && self.rscs[rsc].allowed.get(*c) == Some(score)
                });
                if let Some(c) = stays {
                    chosen = Some((c, score));
                }
            }
        }
        self.assign_if_usable(rsc, chosen);
    }

    fn best_node(&self, rsc: RscId, current: Option<NodeId>) -> Option<(NodeId, Score)> {
        let table = &self.rscs[rsc].allowed;
        if self.config.strategy == PlacementStrategy::Balanced {
            return self.sorted_nodes(table, current).first().copied();
        }
        table
            .iter()
            .min_by(|a, b| self.compare_nodes(*a, *b, current))
    }

    /// Assigns the resource to the chosen node, unless that node has a negative score or is
    /// unavailable.
    fn assign_if_usable(&mut self, rsc: RscId, chosen: Option<(NodeId, Score)>) {
        let node = match chosen {
            Some((node, score)) => {
                let usable = score >= 0 && (self.available(node) || self.is_guest(node));
                if !usable && !self.tentative {
                    self.set_next_role(rsc, Role::Stopped);
                }
                usable.then_some(node)
            }
            None => None,
        };
        self.assign_to(rsc, node);
        if let (Some(_), Some((_, score))) = (node, chosen) {
            self.rscs[rsc].assigned_score = score;
        }
    }

    /// Assigns a primitive (or all children) to a node, or to none.
    pub(crate) fn assign_to(&mut self, rsc: RscId, node: Option<NodeId>) {
        let children = self.children(rsc);
        if !children.is_empty() {
            for child in children {
                self.assign_to(child, node);
            }
            return;
        }
        self.unassign(rsc);
        self.rscs[rsc].awaits_assignment = false;
        let Some(node) = node else {
            if self.tentative {
                return;
            }
            self.set_next_role(rsc, Role::Stopped);
            // The resource has nowhere to run, so its existing stops become required, and its
            // starts and monitors can't run.
            for a in self.rscs[rsc].actions.clone() {
                let action = &mut self.actions[a];
                if action.is("stop") {
                    action.optional = false;
                } else if action.is("start") || action.interval_ms != 0 && action.expects != Some(7)
                {
                    action.runnable = false;
                }
            }
            return;
        };
        self.rscs[rsc].assigned = Some(node);
        self.nodes[node].assigned += 1;
        self.consume_capacity(rsc, node);
    }

    pub(crate) fn unassign(&mut self, rsc: RscId) {
        if let Some(old) = self.rscs[rsc].assigned.take() {
            self.rscs[rsc].awaits_assignment = true;
            self.nodes[old].assigned -= 1;
            self.release_capacity(rsc, old);
        }
    }

    /// Sorts resources into the order in which they are assigned when capacity matters.
    pub(super) fn sort_by_scores(&mut self) {
        let nodes = self.node_order.clone();
        let mut keyed: Vec<(RscId, Score, Option<Score>, Vec<Score>)> = Vec::new();
        let mut by_node = nodes.clone();
        merge_sort(&mut by_node, &mut |a, b| {
            self.compare_nodes((a, self.nodes[a].score), (b, self.nodes[b].score), None)
        });
        for rsc in self.top.clone() {
            let table = self.merged_scores(rsc);
            let current = {
                let running = &self.rscs[rsc].running_on;
                running.first().map(|n| table.get(*n).unwrap_or(-INFINITY))
            };
            let scores = by_node
                .iter()
                .map(|n| table.get(*n).unwrap_or(-INFINITY))
                .collect();
            keyed.push((rsc, self.rscs[rsc].priority, current, scores));
        }
        keyed.sort_by(|a, b| {
            Reverse(a.1)
                .cmp(&Reverse(b.1))
                .then_with(|| b.2.unwrap_or(-INFINITY).cmp(&a.2.unwrap_or(-INFINITY)))
                .then_with(|| b.3.cmp(&a.3))
        });
        self.top = keyed.into_iter().map(|k| k.0).collect();
    }
}
