//! [`Assignment`], the result of stage 3, and how it ranks nodes.

use alloc::vec::Vec;
use core::cmp::Ordering;

use super::hash_order::hash_order;
use crate::arena::{Arena, NodeId, ResourceId};
use crate::cib::{INFINITY, Score};
use crate::constraint::Colocation;
use crate::sort::merge_sort;
use crate::state::{Amounts, Cluster, PlacementStrategy, Role, Scores, Status, Table};

/// The node of each resource. Its role is [`Status::next_role`].
pub(crate) struct Assignment<'c> {
    cluster: &'c Cluster<'c>,
    /// The final scores, and their record.
    pub(crate) scores: Scores,
    nodes: Arena<ResourceId, Option<NodeId>>,
    pub(super) loads: Arena<NodeId, Load>,
    /// The top-level resources in the order in which they were assigned, unless a colocation made
    /// one come earlier. Actions are created in this order.
    pub(crate) order: Vec<ResourceId>,
    /// The children of each resource. A clone's instances are sorted with the best first.
    pub(super) children: Arena<ResourceId, Vec<ResourceId>>,
    /// The primitives that found no node.
    pub(crate) stopped: Vec<ResourceId>,
    /// For each top-level resource, the colocations of the resources that must run with it.
    pub(crate) mandatory_dependents: Arena<ResourceId, Vec<Colocation<'c>>>,
}

/// What has been assigned to a node.
pub(super) struct Load {
    resources: u32,
    pub(super) free: Amounts,
}

/// Whether a question is about the present or about the plan.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum When {
    Now,
    Planned,
}

impl<'c> Assignment<'c> {
    /// Creates an assignment in which no resource has a node yet.
    pub(crate) fn new(cluster: &'c Cluster<'c>, scores: Scores) -> Self {
        let load = |capacity: &Amounts| Load {
            resources: 0,
            free: capacity.clone(),
        };
        let resources = cluster.resources.values();
        Self {
            cluster,
            scores,
            nodes: resources.clone().map(|_| None).collect(),
            loads: cluster
                .nodes
                .values()
                .map(|node| load(&node.capacity))
                .collect(),
            order: cluster.top_level.clone(),
            children: resources
                .clone()
                .map(|resource| resource.children.clone())
                .collect(),
            stopped: Vec::new(),
            mandatory_dependents: resources.map(|_| Vec::new()).collect(),
        }
    }

    /// Returns the node of a primitive. [`Self::single_node`] also answers for other resources.
    pub(crate) fn node(&self, primitive: ResourceId) -> Option<NodeId> {
        self.nodes[primitive]
    }

    /// Returns the nodes of the primitives within a resource, with repetitions.
    pub(crate) fn nodes_within(&self, resource: ResourceId) -> Vec<NodeId> {
        let mut nodes = Vec::new();
        self.cluster.visit_primitives(resource, &mut |primitive| {
            nodes.extend(self.nodes[primitive]);
        });
        nodes
    }

    /// Returns the node where a resource will be, if there is exactly one.
    pub(crate) fn single_node(&self, resource: ResourceId) -> Option<NodeId> {
        if self.cluster[resource].is_primitive() {
            return self.nodes[resource];
        }
        only(&self.nodes_within(resource))
    }

    pub(crate) fn children(&self, resource: ResourceId) -> &[ResourceId] {
        &self.children[resource]
    }

    /// Like [`Cluster::primitives`], in the order of [`Self::children`].
    pub(crate) fn primitives(&self, resource: ResourceId) -> Vec<ResourceId> {
        if self.cluster[resource].is_primitive() {
            return [resource].into();
        }
        self.children[resource]
            .iter()
            .flat_map(|child| self.primitives(*child))
            .collect()
    }

    /// Returns the instances of a clone, or the containers of a bundle.
    pub(crate) fn instances(&self, collective: ResourceId) -> Vec<ResourceId> {
        if self.cluster[collective].is_bundle() {
            self.cluster.containers(collective)
        } else {
            self.children[collective].clone()
        }
    }

    /// Returns the unblocked instance of `collective` that has `role` on the node of `other`.
    /// `Role::Unknown` matches any role.
    pub(crate) fn instance_beside(
        &self,
        status: &Status,
        other: ResourceId,
        collective: ResourceId,
        role: Role,
        when: When,
    ) -> Option<ResourceId> {
        let cluster = self.cluster;
        let node_of = |resource| match when {
            When::Planned => self.single_node(resource),
            When::Now => {
                let mut nodes = Vec::new();
                cluster.visit_primitives(resource, &mut |id| nodes.extend(&status[id].running_on));
                only(&nodes)
            }
        };
        let role_of = |instance| match when {
            When::Now => status.role(cluster, instance),
            When::Planned => status.next_role(cluster, instance),
        };
        let instances = self.instances(collective);
        let instance_on = |mut node| {
            if cluster[collective].is_bundle() {
                node = self.host_of(status, node);
            }
            instances.iter().copied().find(|&instance| {
                node_of(instance) == Some(node)
                    && (role == Role::Unknown || role_of(instance) == role)
                    && !status.is_any_blocked(cluster, instance)
            })
        };
        if let Some(node) = node_of(other) {
            return instance_on(node);
        }
        // Without a node of its own, `other` goes with the instance on the best node for it.
        let ranked = self.ranked_nodes(status, &self.scores[other], None);
        ranked.into_iter().find_map(|(node, _)| instance_on(node))
    }

    /// Returns the node on which a container will run, or else the node on which it runs now.
    pub(crate) fn container_host(&self, status: &Status, container: ResourceId) -> Option<NodeId> {
        self.nodes[container].or_else(|| status.current_node(self.cluster, container))
    }

    /// Returns the node that counts in a colocation. For the guest node of a bundle, that is the
    /// host of its container.
    pub(super) fn host_of(&self, status: &Status, node: NodeId) -> NodeId {
        let cluster = self.cluster;
        let counts_as_host = cluster[node].of_bundle && cluster.release.containers_have_roles();
        let container = cluster.container_of(node).filter(|_| counts_as_host);
        container
            .and_then(|id| self.container_host(status, id))
            .unwrap_or(node)
    }

    /// Gives a primitive a node or none, and moves its load accordingly. Stage 4 also uses this, to
    /// take back the node of an interleaved instance that has no partner there.
    pub(crate) fn set_node(&mut self, primitive: ResourceId, node: Option<NodeId>) {
        let old = core::mem::replace(&mut self.nodes[primitive], node);
        for (node, change) in [(old, -1), (node, 1)] {
            let Some(node) = node else { continue };
            let load = &mut self.loads[node];
            load.resources = load.resources.saturating_add_signed(change);
            for (name, amount) in &self.cluster[primitive].utilization {
                // A node without a capacity of this name keeps having none.
                if let Some(free) = load.free.get_mut(name) {
                    *free = free.saturating_sub(amount.saturating_mul(change.into()));
                }
            }
        }
    }

    /// Takes a primitive's node away, but leaves its load there.
    pub(super) fn forget_node(&mut self, primitive: ResourceId) {
        self.nodes[primitive] = None;
    }
}

/// Ranking nodes.
impl Assignment<'_> {
    /// Returns the nodes of a table, best first. `current` is where the resource runs now.
    fn ranked_nodes(
        &self,
        status: &Status,
        table: &Table,
        current: Option<NodeId>,
    ) -> Vec<(NodeId, Score)> {
        let mut nodes: Vec<_> = if self.cluster.config.strategy == PlacementStrategy::Balanced {
            // Nodes may each have more of a different capacity, so the comparison isn't transitive.
            // Start from Pacemaker's order.
            self.in_hash_order(table).into_iter().rev().collect()
        } else {
            table.iter().collect()
        };
        merge_sort(&mut nodes, &mut |one, other| {
            self.compare_nodes(status, one, other, current)
        });
        nodes
    }

    pub(super) fn best_node(
        &self,
        status: &Status,
        table: &Table,
        current: Option<NodeId>,
    ) -> Option<(NodeId, Score)> {
        // Only a comparison that isn't transitive needs the whole sort.
        if self.cluster.config.strategy == PlacementStrategy::Balanced {
            return self.ranked_nodes(status, table, current).first().copied();
        }
        table
            .iter()
            .min_by(|one, other| self.compare_nodes(status, *one, *other, current))
    }

    /// Orders the better node first. The highest score wins. Depending on `placement-strategy`,
    /// ties are broken by free capacity, the number of assigned resources, the current node, and
    /// the name.
    pub(super) fn compare_nodes(
        &self,
        status: &Status,
        (one, one_score): (NodeId, Score),
        (other, other_score): (NodeId, Score),
        current: Option<NodeId>,
    ) -> Ordering {
        let usable = |node: NodeId, score| {
            if status[node].is_available() {
                score
            } else {
                -INFINITY
            }
        };
        let by_load = || {
            let key = |node| (self.loads[node].resources, current != Some(node));
            key(one).cmp(&key(other))
        };
        usable(other, other_score)
            .cmp(&usable(one, one_score))
            .then_with(|| match self.cluster.config.strategy {
                // Going by the name alone fills one node before the next.
                PlacementStrategy::Minimal => Ordering::Equal,
                PlacementStrategy::Balanced => self.compare_capacity(one, other).then_with(by_load),
                PlacementStrategy::Default | PlacementStrategy::Utilization => by_load(),
            })
            .then_with(|| self.cluster[one].name.cmp(&self.cluster[other].name))
    }

    /// Orders the node first that has more free capacity of more kinds.
    pub(super) fn compare_capacity(&self, one: NodeId, other: NodeId) -> Ordering {
        let (one, other) = (&self.loads[one].free, &self.loads[other].free);
        let names = one
            .keys()
            .chain(other.keys().filter(|name| !one.contains_key(*name)));
        let vote = |name| {
            other
                .get(name)
                .unwrap_or(&0)
                .cmp(one.get(name).unwrap_or(&0)) as i32
        };
        names.map(vote).sum::<i32>().cmp(&0)
    }

    /// Returns the entries of a table in the order in which Pacemaker compares their capacities.
    pub(super) fn in_hash_order(&self, table: &Table) -> Vec<(NodeId, Score)> {
        let entries: Vec<_> = table.iter().collect();
        let ids: Vec<&str> = entries
            .iter()
            .map(|(node, _)| &*self.cluster[*node].id)
            .collect();
        hash_order(&ids)
            .into_iter()
            .map(|index| entries[index])
            .collect()
    }
}

/// Returns the node of a list in which all nodes are the same.
fn only(nodes: &[NodeId]) -> Option<NodeId> {
    let (first, rest) = nodes.split_first()?;
    rest.iter().all(|node| node == first).then_some(*first)
}
