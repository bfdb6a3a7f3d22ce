//! Decides which instances of a promotable clone are promoted.
//!
//! The agent on each node sets a promotion score as the node attribute `master-NAME`. Constraints
//! on the promoted role adjust it, and the instances with the highest results are promoted, up to
//! `promoted-max`.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

use super::Assigner;
use super::assignment::When;
use super::preferences::Merge;
use crate::arena::{NodeId, ResourceId};
use crate::cib::value::parse_score;
use crate::cib::{INFINITY, Score, score};
use crate::constraint::{Colocation, Location};
use crate::sort::merge_sort;
use crate::state::{Role, strip_instance_number};

impl<'w> Assigner<'w, '_> {
    /// Adds each positive promotion score to the node's score, so that instances prefer nodes on
    /// which they can be promoted.
    pub(super) fn add_promotion_scores(&mut self, clone: ResourceId) {
        for &instance in &self.cluster[clone].children {
            let nodes = self.scores(instance).nodes();
            let nodes: Vec<_> = nodes
                .filter(|node| self.status[*node].is_available())
                .collect();
            for node in nodes {
                let score = self.promotion_score(instance, node).unwrap_or(0);
                if score > 0 {
                    self.scores_mut(instance).add(node, score);
                }
                // The best candidate for promotion gets the first choice of a node.
                let priority = &mut self.progress[instance].priority;
                *priority = score.max(*priority);
            }
        }
    }

    /// Returns the agent's promotion score for a node; `None` if there is none.
    fn promotion_score(&self, resource: ResourceId, node: NodeId) -> Option<Score> {
        let (cluster, config) = (self.cluster, &self.cluster[resource]);
        if config.is_group() {
            let members = config.children.iter();
            return members
                .filter_map(|id| self.promotion_score(*id, node))
                .reduce(score::add);
        }
        if !self.scores(resource).allows(node) || !self.owns_score(resource, node) {
            return None;
        }
        // A guest node is replaced when its container is, so its agent may use the host instead.
        let container = cluster.container_of(node);
        let container =
            container.filter(|_| config.meta("container-attribute-target") == Some("host"));
        let host = container.and_then(|id| self.assignment.container_host(self.status, id));
        let value = |name: &str| cluster[host.unwrap_or(node)].attribute(&format!("master-{name}"));
        // An anonymous instance without a history has a number, but its agent doesn't use it.
        let anonymous = || value(strip_instance_number(&config.id)).filter(|_| !config.unique);
        value(self.status.history_name(cluster, resource))
            .or_else(anonymous)
            .map(parse_score)
    }

    /// Returns true if the node's promotion score applies to this primitive.
    fn owns_score(&self, primitive: ResourceId, node: NodeId) -> bool {
        let (cluster, status) = (self.cluster, &self.status[primitive]);
        // Anonymous instances share a name, so the score belongs to the instance that runs on the
        // node. If none does, it applies to all once any has been probed there.
        if !cluster[primitive].unique
            && let Some(clone) = cluster.clone_of(primitive)
        {
            let name = |id: ResourceId| strip_instance_number(&cluster[id].id);
            let mut peers = self.assignment.primitives(clone);
            peers.retain(|peer| name(*peer) == name(primitive));
            let is_owner = match peers
                .iter()
                .find(|peer| self.status[**peer].running_on.contains(&node))
            {
                Some(running) => *running == primitive,
                None => peers
                    .iter()
                    .any(|peer| self.status[*peer].probed_nodes.contains(node)),
            };
            if is_owner {
                return true;
            }
        }
        // Before any probe, the score is all that is known. Afterwards, it only counts where the
        // resource's state is known, because it may be left over from earlier.
        let is_new = !status.is_running() && status.probed_nodes.is_empty();
        is_new || status.probed_nodes.contains(node) || status.running_on.contains(&node)
    }

    /// Chooses the next role of every instance, after all have been assigned to nodes.
    pub(super) fn choose_roles(&mut self, clone: ResourceId, max: i32, node_max: i32) {
        let cluster = self.cluster;
        let mut instances = self.assignment.children(clone).to_vec();
        for &instance in &instances {
            if self.status.role(cluster, instance) == Role::Started {
                for primitive in cluster.primitives(instance) {
                    if self.status[primitive].role == Role::Started {
                        self.status.correct_role(primitive, Role::Unpromoted);
                    }
                }
            }
        }
        let locations = self.promoted_locations(clone);
        for &instance in &instances {
            self.set_promotion_priority(instance, &locations);
        }
        self.rank_instances(clone, &mut instances);
        let mut left = max;
        let mut counts = BTreeMap::new();
        for &instance in &instances {
            let is_frozen =
                cluster.config.is_frozen() && self.status.role(cluster, instance) < Role::Promoted;
            let node = self
                .promotable_on(clone, instance)
                .filter(|_| left > 0 && !is_frozen);
            // An unmanaged instance keeps its role even beyond the node's limit.
            let count = node.map(|node| counts.entry(node).or_insert(0));
            match count.filter(|count| **count < node_max || !self.status[instance].managed) {
                Some(count) => {
                    *count += 1;
                    left -= 1;
                    self.set_role_within(instance, Role::Promoted);
                }
                None => self.set_role_within(instance, Role::Unpromoted),
            }
        }
        self.assignment.children[clone] = instances;
    }

    fn set_role_within(&mut self, resource: ResourceId, role: Role) {
        for &member in &self.cluster[resource].children {
            self.set_role_within(member, role);
        }
        let next_role = match (role, self.status[resource].next_role) {
            (Role::Promoted, Role::Unknown) => Role::Promoted,
            // A role that has already been decided, for example by `target-role`, is kept.
            (Role::Promoted, decided) => decided,
            _ if self.assignment.nodes_within(resource).is_empty() => Role::Stopped,
            _ => Role::Unpromoted,
        };
        self.status.set_next_role(resource, next_role);
    }

    /// Returns the node on which an instance, or a member of it, can be promoted.
    fn promotable_on(&self, clone: ResourceId, resource: ResourceId) -> Option<NodeId> {
        let (cluster, progress) = (self.cluster, &self.progress[resource]);
        for &member in &cluster[resource].children {
            self.promotable_on(clone, member)?;
        }
        let node = self.assignment.single_node(resource)?;
        if !self.status[resource].managed {
            return (self.status.role(cluster, resource) == Role::Promoted).then_some(node);
        }
        // The priority is checked for the instance as a whole, not for the members of a group
        // instance.
        let is_instance = cluster[resource].parent == Some(clone);
        let is_unfit = is_instance && (progress.priority < 0 || progress.promotion_rank < 0);
        let container = cluster.container_of(node);
        let guest_stops = container.is_some_and(|id| self.assignment.single_node(id).is_none());
        let is_usable = self.status[node].is_available() && self.scores(clone).contains(node);
        (is_usable && !is_unfit && !guest_stops).then_some(node)
    }

    /// Returns the locations for the promoted role of a clone, or of the bundle around it.
    fn promoted_locations(&self, clone: ResourceId) -> Vec<&'w Location> {
        let whole = self.cluster.top_parent(clone);
        let all = self.constraints.locations.iter();
        let own =
            all.filter(|location| location.resource == whole && location.role == Role::Promoted);
        let own: Vec<_> = own.collect();
        // Each such location of a bundle passes all of them on to the clone inside.
        own.repeat(if whole == clone { 1 } else { own.len() })
    }

    /// Computes an instance's priority for promotion from its promotion score, locations and
    /// colocations.
    fn set_promotion_priority(&mut self, instance: ResourceId, locations: &[&Location]) {
        let node = self.assignment.single_node(instance);
        let next_role = self.status.next_role(self.cluster, instance);
        self.progress[instance].priority = match next_role {
            // Without a promotion score, only a constraint can make the instance eligible.
            Role::Started | Role::Unknown => node
                .and_then(|node| self.promotion_score(instance, node))
                .unwrap_or(-1),
            Role::Unpromoted | Role::Stopped => -INFINITY,
            Role::Promoted => self.progress[instance].priority,
        };
        for location in locations {
            if let Some(&(_, score)) = location.nodes.iter().find(|entry| Some(entry.0) == node) {
                self.add_priority(instance, score);
            }
        }
        for colocation in self.as_dependent(instance) {
            self.apply_colocation(instance, colocation.primary, &colocation);
        }
        let progress = &mut self.progress[instance];
        // Only an unmanaged instance that is promoted has this next role already.
        let stays_promoted = next_role == Role::Promoted;
        progress.promotion_rank = if stays_promoted {
            INFINITY
        } else {
            progress.priority
        };
    }

    /// Sorts the instances so that the best candidates for promotion come first.
    ///
    /// The clone's own table is no longer needed for placing, so it collects the preferences for
    /// the promoted role: each instance's rank on its node, plus colocations and tickets.
    fn rank_instances(&mut self, clone: ResourceId, instances: &mut Vec<ResourceId>) {
        let cluster = self.cluster;
        self.progress[clone].being_merged = true;
        self.progress[clone].choosing_roles = true;
        for &instance in instances.iter() {
            let rank = self.progress[instance].promotion_rank;
            if rank >= 0
                && let Some(node) = self.assignment.single_node(instance)
            {
                self.scores_mut(clone).add(node, rank);
            }
        }
        self.add_promoted_preferences(clone);
        let lacks_ticket = self.constraints.tickets.iter().any(|ticket| {
            let is_for_promotion = ticket.resource == clone && ticket.role == Role::Promoted;
            is_for_promotion && !self.status.ticket(ticket.name).is_usable()
        });
        self.scores_mut(clone).ban_if(|_| lacks_ticket);
        for &instance in instances.iter() {
            let status = &self.status[instance];
            let node = self.assignment.single_node(instance);
            let on_node = node.and_then(|node| self.scores(clone).get(node));
            let rank = &mut self.progress[instance].promotion_rank;
            if !status.managed && status.next_role == Role::Promoted {
                *rank = INFINITY;
            } else if *rank >= 0 {
                *rank = on_node.unwrap_or(*rank);
            }
        }
        merge_sort(instances, &mut |one, other| {
            // Among equals, an instance that is already promoted stays so.
            let key = |id| {
                (
                    self.progress[id].promotion_rank,
                    self.status.role(cluster, id),
                )
            };
            key(other)
                .cmp(&key(one))
                .then_with(|| self.compare_instances(clone, one, other))
        });
        self.progress[clone].being_merged = false;
    }

    /// Adds the preferences from colocations that involve the promoted role to the clone's table.
    fn add_promoted_preferences(&mut self, clone: ResourceId) {
        if self.cluster.release.adds_primary_preferences_to_promotion() {
            for colocation in self.as_dependent(clone) {
                if colocation.dependent_role == Role::Promoted {
                    let mut merge = Merge::new(colocation);
                    merge.revocable = !colocation.must_be_together();
                    self.merge_into(clone, colocation.primary, merge);
                }
            }
        }
        for colocation in self.as_primary(clone) {
            if colocation.primary_role == Role::Promoted
                && self.has_influence(&colocation, colocation.primary)
            {
                self.merge_into(clone, colocation.dependent, Merge::harmless(colocation));
            }
        }
    }

    /// Returns the instances of `clone` that will have the colocation's primary role, with their
    /// nodes.
    fn instances_in_role(&self, clone: ResourceId, role: Role) -> Vec<(ResourceId, NodeId)> {
        let instances = self.assignment.children(clone).iter().copied();
        instances
            .filter(|instance| self.status.next_role(self.cluster, *instance) == role)
            .filter_map(|instance| Some((instance, self.assignment.single_node(instance)?)))
            .collect()
    }

    /// Applies a colocation with a role of a promotable clone to the scores of a dependent that has
    /// no node yet.
    pub(super) fn follow_role(
        &mut self,
        dependent: ResourceId,
        clone: ResourceId,
        colocation: &Colocation<'_>,
    ) {
        let cluster = self.cluster;
        let instances = self.instances_in_role(clone, colocation.primary_role);
        let table = &mut self.assignment.scores[dependent];
        if !colocation.must_be_together() {
            for (_, place) in instances {
                table.update(|node, old| {
                    let is_there = cluster.same_place(node, place, colocation.attribute);
                    if is_there {
                        score::add(old, colocation.score)
                    } else {
                        old
                    }
                });
            }
            return;
        }
        // If only the promoted instances must be together, the others may run anywhere.
        if (colocation.dependent_role, colocation.primary_role) == (Role::Promoted, Role::Promoted)
        {
            return;
        }
        table.update(|node, old| {
            let Some(&(instance, _)) = instances.iter().find(|(_, place)| *place == node) else {
                return -INFINITY;
            };
            // The dependent inherits how much the instance wanted the node.
            let chooser = cluster[instance].children.first().unwrap_or(&instance);
            score::add(old, self.progress[*chooser].chosen_score)
        });
    }

    /// Applies a colocation between two roles to the dependent's promotion priority. Returns the
    /// adjustment.
    pub(super) fn follow_role_for_promotion(
        &mut self,
        dependent: ResourceId,
        clone: ResourceId,
        colocation: &Colocation<'_>,
    ) -> Score {
        let (cluster, role, attribute) =
            (self.cluster, colocation.primary_role, colocation.attribute);
        let is_together =
            if attribute.is_some() && cluster.release.role_colocations_use_node_attribute() {
                let here = self.assignment.single_node(dependent);
                self.instances_in_role(clone, role)
                    .into_iter()
                    .any(|(instance, there)| {
                        !self.status.is_any_blocked(cluster, instance)
                            && here.is_some_and(|here| cluster.same_place(here, there, attribute))
                    })
            } else {
                let assignment = &self.assignment;
                assignment
                    .instance_beside(self.status, dependent, clone, role, When::Planned)
                    .is_some()
            };
        let change = match (is_together, colocation.must_be_together()) {
            (true, _) => colocation.score,
            (false, true) => -INFINITY,
            (false, false) => 0,
        };
        self.add_priority(dependent, change);
        change
    }
}
