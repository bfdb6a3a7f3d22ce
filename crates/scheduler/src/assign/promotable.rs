//! Decides which instances of a promotable clone are promoted.
//!
//! The agent on each node sets a promotion score as the node attribute `master-NAME`. Constraints
//! on the promoted role adjust it, and the instances with the highest results are promoted, up to
//! `promoted-max`.

use alloc::format;
use alloc::vec::Vec;
use core::cmp::Ordering;

use super::inherited::Side;
use super::preferences::{MergeOptions, PreferencePath};
use crate::arena::{ColocationId, NodeId, RscId};
use crate::cib::value::parse_score;
use crate::cib::{INFINITY, Score, score};
use crate::sort::merge_sort;
use crate::state::{Colocation, NoQuorumPolicy, Role, WorkingSet};

impl WorkingSet<'_> {
    /// Adds each positive promotion score to the node's score, so that instances prefer nodes on
    /// which they can be promoted.
    pub(super) fn add_promotion_scores(&mut self, clone: RscId) {
        for child in self.children(clone) {
            for node in self.rscs[child].allowed.nodes() {
                if !self.available(node) {
                    continue;
                }
                let by = self.promotion_score(child, node).unwrap_or(0);
                if by > 0 {
                    self.rscs[child].allowed.add(node, by);
                }
                let r = &mut self.rscs[child];
                r.priority = r.priority.max(by);
            }
        }
    }

    /// Returns the agent's promotion score for a node; `None` if there is none.
    fn promotion_score(&self, rsc: RscId, node: NodeId) -> Option<Score> {
        let r = &self.rscs[rsc];
        if !r.children.is_empty() {
            let mut sum = None;
            for c in &r.children {
                if let Some(s) = self.promotion_score(*c, node) {
                    sum = Some(match sum {
                        None | Some(0) => s,
                        Some(t) => score::add(t, s),
                    });
                }
            }
            return sum;
        }
        if !self.promotion_counts(rsc, node) {
            return None;
        }
        let value = |name: &str| {
            let key = format!("master-{name}");
            self.node_attribute(node, rsc, &key).map(parse_score)
        };
        value(r.history_name()).or_else(|| {
            if r.unique {
                None
            } else {
                value(crate::state::strip_instance_number(&r.id))
            }
        })
    }

    /// Returns an attribute of a node. With `container-attribute-target=host`, a guest node uses
    /// the attributes of its host.
    fn node_attribute(&self, node: NodeId, rsc: RscId, name: &str) -> Option<&str> {
        let on_host = self.rscs[rsc].meta("container-attribute-target") == Some("host");
        if on_host {
            let host = self.nodes[node]
                .connection
                .and_then(|r| self.rscs[r].container)
                .and_then(|c| self.rscs[c].assigned.or(self.current_node(c)));
            if let Some(host) = host {
                return self.nodes[host].attr(name);
            }
        }
        self.nodes[node].attr(name)
    }

    /// Returns true if the node's promotion score applies to this instance.
    fn promotion_counts(&self, rsc: RscId, node: NodeId) -> bool {
        let r = &self.rscs[rsc];
        let allowed = r.allowed.get(node).is_some_and(|s| s >= 0);
        if !r.unique
            && let Some(clone) = self.clone_of(rsc)
        {
            let active = self.active_instance(clone, rsc, node);
            if active == Some(rsc) || active.is_none() && self.is_probed(clone, rsc, node) {
                return allowed;
            }
        }
        if r.running_on.is_empty() && r.probed_nodes.is_empty() {
            return allowed;
        }
        allowed && (r.probed_nodes.contains(node) || r.running_on.contains(&node))
    }

    /// Returns the primitives in all instances of the clone that have the same name as `rsc`.
    fn siblings(&self, clone: RscId, rsc: RscId) -> Vec<RscId> {
        let base = crate::state::strip_instance_number(&self.rscs[rsc].id);
        self.primitives(clone)
            .into_iter()
            .filter(|p| crate::state::strip_instance_number(&self.rscs[*p].id) == base)
            .collect()
    }

    fn active_instance(&self, clone: RscId, rsc: RscId, node: NodeId) -> Option<RscId> {
        self.siblings(clone, rsc)
            .into_iter()
            .find(|p| self.active_on(*p, node))
    }

    fn is_probed(&self, clone: RscId, rsc: RscId, node: NodeId) -> bool {
        self.siblings(clone, rsc)
            .into_iter()
            .any(|p| self.rscs[p].probed_nodes.contains(node))
    }

    /// Chooses the next role of every instance, after all have been assigned to nodes.
    pub(super) fn set_promoted_roles(&mut self, clone: RscId) {
        self.rscs[clone].counts.clear();
        for child in self.children(clone) {
            if self.role(child, true) != Role::Started {
                continue;
            }
            for p in self.primitives(child) {
                if self.rscs[p].role == Role::Started {
                    self.rscs[p].role = Role::Unpromoted;
                }
            }
        }
        for child in self.children(clone) {
            self.set_promotion_priority(clone, child);
        }
        self.sort_promotable(clone);
        let (max, node_max) = {
            let data = self.rscs[clone].clone.as_ref().expect("a clone");
            (data.promoted_max, data.promoted_node_max)
        };
        let mut promoted = 0;
        for child in self.children(clone) {
            let node = if promoted < max {
                self.promotable_on(clone, child, node_max)
            } else {
                None
            };
            let frozen = !self.config.have_quorum
                && self.config.quorum_policy == NoQuorumPolicy::Freeze
                && self.role(child, true) < Role::Promoted;
            match node.filter(|_| !frozen) {
                Some(node) => {
                    *self.rscs[clone].counts.entry(node).or_insert(0) += 1;
                    self.set_role_within(child, Role::Promoted);
                    promoted += 1;
                }
                None => self.set_role_within(child, Role::Unpromoted),
            }
        }
        if let Some(data) = &mut self.rscs[clone].clone {
            data.promoted_allocated = promoted;
        }
    }

    fn set_role_within(&mut self, rsc: RscId, role: Role) {
        for c in self.children(rsc) {
            self.set_role_within(c, role);
        }
        let placed = !self.locations_of(rsc, false).is_empty();
        let next = &mut self.rscs[rsc].next_role;
        match role {
            // A role that has already been decided, for example by `target-role`, is kept.
            Role::Promoted if *next == Role::Unknown => *next = Role::Promoted,
            Role::Promoted => {}
            _ if placed => *next = Role::Unpromoted,
            _ => *next = Role::Stopped,
        }
    }

    /// Returns the node on which an instance can be promoted, if any.
    fn promotable_on(&self, clone: RscId, child: RscId, node_max: i32) -> Option<NodeId> {
        let r = &self.rscs[child];
        if r.children
            .iter()
            .any(|c| self.promotable_on(clone, *c, i32::MAX).is_none())
        {
            return None;
        }
        let node = self.location(child, false)?;
        if !r.managed {
            return (self.role(child, true) == Role::Promoted).then_some(node);
        }
        // The priority is checked for the instance as a whole, not for the members of a group
        // instance.
        let unfit = r.parent == Some(clone) && (r.priority < 0 || r.promotion_rank < 0);
        if unfit || !self.available(node) {
            return None;
        }
        if self.guest_will_stop(node) {
            return None;
        }
        self.rscs[clone].allowed.get(node)?;
        let count = self.rscs[clone].counts.get(&node).copied().unwrap_or(0);
        (count < node_max).then_some(node)
    }

    /// Returns true for a guest node whose container will not run anywhere.
    fn guest_will_stop(&self, node: NodeId) -> bool {
        let connection = self.nodes[node].connection;
        let container = connection.and_then(|r| self.rscs[r].container);
        container.is_some_and(|c| self.location(c, false).is_none())
    }

    /// Computes an instance's priority for promotion from its promotion score, locations and
    /// colocations.
    fn set_promotion_priority(&mut self, clone: RscId, child: RscId) {
        let node = self.location(child, false);
        let next = self.role(child, false);
        match next {
            Role::Started | Role::Unknown => {
                let score = node.and_then(|n| self.promotion_score(child, n));
                // Without a promotion score, only a location constraint can make it eligible.
                self.rscs[child].priority = score.unwrap_or(-1);
            }
            Role::Unpromoted | Role::Stopped => self.rscs[child].priority = -INFINITY,
            Role::Promoted => {}
        }
        if let Some(node) = node {
            for holder in [child, clone] {
                for index in self.rscs[holder].promoted_locations.clone() {
                    let by = self.locations[index]
                        .nodes
                        .iter()
                        .find(|(n, _)| *n == node)
                        .map(|(_, s)| *s);
                    if let Some(by) = by {
                        let r = &mut self.rscs[child];
                        r.priority = score::add(r.priority, by);
                    }
                }
            }
        }
        for id in self.colocations_of(child, Side::Dependent) {
            let primary = self.colocations[id].primary;
            self.apply_colocation(child, primary, id, true);
        }
        let r = &mut self.rscs[child];
        r.promotion_rank = if next == Role::Promoted {
            INFINITY
        } else {
            r.priority
        };
    }

    /// Sorts the instances so that the best candidates for promotion come first.
    fn sort_promotable(&mut self, clone: RscId) {
        if self.rscs[clone].being_merged {
            return;
        }
        self.rscs[clone].being_merged = true;
        if let Some(data) = &mut self.rscs[clone].clone {
            data.roles_begun = true;
        }
        for child in self.children(clone) {
            let index = self.rscs[child].promotion_rank;
            if let Some(node) = self.location(child, false).filter(|_| index >= 0) {
                self.rscs[clone].allowed.add(node, index);
            }
        }
        self.colocate_promoted(clone);
        self.tickets_for_promotion(clone);
        for child in self.children(clone) {
            let r = &self.rscs[child];
            if !r.managed && r.next_role == Role::Promoted {
                self.rscs[child].promotion_rank = INFINITY;
                continue;
            }
            if r.promotion_rank < 0 {
                continue;
            }
            if let Some(node) = self.location(child, false)
                && let Some(score) = self.rscs[clone].allowed.get(node)
            {
                self.rscs[child].promotion_rank = score;
            }
        }
        let mut children = core::mem::take(&mut self.rscs[clone].children);
        merge_sort(&mut children, &mut |a, b| {
            self.compare_promotable(clone, a, b)
        });
        self.rscs[clone].children = children;
        self.rscs[clone].being_merged = false;
    }

    fn compare_promotable(&mut self, clone: RscId, a: RscId, b: RscId) -> Ordering {
        let index = self.rscs[b]
            .promotion_rank
            .cmp(&self.rscs[a].promotion_rank);
        let role = self.role(b, true).cmp(&self.role(a, true));
        match index.then(role) {
            Ordering::Equal => self.compare_instances(clone, a, b),
            other => other,
        }
    }

    /// Adds the preferences from colocations that involve the promoted role.
    fn colocate_promoted(&mut self, clone: RscId) {
        let with = if self.rules.adds_primary_preferences_to_promotion() {
            self.colocations_of(clone, Side::Dependent)
        } else {
            Vec::new()
        };
        for id in with {
            let c = &self.colocations[id];
            if c.dependent_role != Role::Promoted {
                continue;
            }
            let options = MergeOptions {
                nonnegative: false,
                revocable: c.score < INFINITY,
            };
            let path = PreferencePath::new(id, c.score, options);
            self.add_preferences_to(clone, c.primary, path);
        }
        for id in self.colocations_of(clone, Side::Primary) {
            let c = &self.colocations[id];
            if c.primary_role != Role::Promoted || !self.has_influence(c, None) {
                continue;
            }
            let path = PreferencePath::new(id, c.score, MergeOptions::CONSERVATIVE);
            self.add_preferences_to(clone, c.dependent, path);
        }
    }

    fn tickets_for_promotion(&mut self, clone: RscId) {
        for index in self.rscs[clone].tickets.clone() {
            let t = self.ticket_constraints[index].clone();
            let state = self.ticket_state(&t);
            if t.role == Role::Promoted && (!state.granted || state.standby) {
                self.ban_everywhere_only(clone);
            }
        }
    }

    /// Bans all nodes, but only in the clone's own table: the instances are already placed.
    fn ban_everywhere_only(&mut self, clone: RscId) {
        for node in self.rscs[clone].allowed.nodes() {
            self.rscs[clone].allowed.set(node, -INFINITY);
        }
    }

    /// Applies a colocation with a role of a promotable clone to the scores of a dependent that has
    /// no node yet.
    pub(super) fn colocate_with_role(
        &mut self,
        dependent: RscId,
        primary: RscId,
        id: ColocationId,
    ) {
        let c = &self.colocations[id];
        let (by, attribute) = (c.score, c.attribute.clone());
        let roles = (c.dependent_role, c.primary_role);
        let mut nodes: Vec<(NodeId, Score)> = Vec::new();
        for instance in self.children(primary) {
            let Some(node) = self.location(instance, false) else {
                continue;
            };
            if self.role(instance, false) != roles.1 {
                continue;
            }
            if by < INFINITY {
                for n in self.rscs[dependent].allowed.nodes() {
                    if self.same_place(n, node, attribute.as_deref()) {
                        self.rscs[dependent].allowed.add(n, by);
                    }
                }
            }
            nodes.push((node, self.instance_score(instance)));
        }
        if by >= INFINITY && (roles.0 != Role::Promoted || roles.1 != Role::Promoted) {
            for n in self.rscs[dependent].allowed.nodes() {
                match nodes.iter().find(|(m, _)| *m == n) {
                    Some((_, s)) => self.rscs[dependent].allowed.add(n, *s),
                    None => self.rscs[dependent].allowed.set(n, -INFINITY),
                }
            }
        }
    }

    fn instance_score(&self, instance: RscId) -> Score {
        match self.rscs[instance].children.first() {
            Some(first) => self.rscs[*first].assigned_score,
            None => self.rscs[instance].assigned_score,
        }
    }

    /// Applies a colocation between two roles to the dependent's promotion priority. Returns the
    /// adjustment.
    pub(super) fn colocate_role_with_role(
        &mut self,
        dependent: RscId,
        primary: RscId,
        id: ColocationId,
    ) -> Score {
        let c = &self.colocations[id];
        let by = if self.colocated_instance(dependent, primary, c).is_some() {
            c.score
        } else if c.score >= INFINITY {
            -INFINITY
        } else {
            0
        };
        let r = &mut self.rscs[dependent];
        r.priority = score::add(r.priority, by);
        by
    }

    /// Returns the primary's instance with the required role that is in the same place as the
    /// dependent.
    fn colocated_instance(
        &self,
        dependent: RscId,
        primary: RscId,
        c: &Colocation,
    ) -> Option<RscId> {
        let attribute = c.attribute.as_deref();
        if attribute.is_none() || !self.rules.role_colocations_use_node_attribute() {
            return self.compatible_instance(dependent, primary, c.primary_role, false);
        }
        let here = self.location(dependent, false)?;
        self.instances(primary).into_iter().find(|i| {
            !self.is_any_blocked(*i)
                && self.role(*i, false) == c.primary_role
                && self
                    .location(*i, false)
                    .is_some_and(|there| self.same_place(here, there, attribute))
        })
    }
}
