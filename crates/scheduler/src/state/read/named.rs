//! Finds the resource to which a history belongs.
//!
//! The history of an anonymous clone has no instance number, so an instance has to be chosen for
//! each node. A history whose resource is no longer configured gets an orphan resource, so that it
//! can be stopped.

use alloc::format;
use alloc::string::ToString;
use alloc::vec::Vec;

use super::config::nvset;
use super::nodes::StatusReader;
use crate::arena::{NodeId, ResourceId};
use crate::cib::{HistoryResource, Primitive, Resource, Text};
use crate::reason::Cause;
use crate::state::resource::strip_instance_number;

impl<'a> StatusReader<'_, 'a> {
    /// Finds the primitive for the history `name`, which is at position `index` among the node's
    /// histories. Returns `None` if it is not configured, and no orphan has been created for it
    /// yet.
    pub(super) fn find_resource(
        &mut self,
        node: NodeId,
        name: &'a Text,
        index: usize,
    ) -> Option<ResourceId> {
        let resource = self.look_up(name, index).or_else(|| {
            let first = format!("{}:0", strip_instance_number(name));
            let first = *self.cluster.resources_by_id.get(&*first)?;
            (!self.cluster[first].unique).then_some(first)
        })?;
        let cluster = &*self.cluster;
        if !cluster[resource].is_primitive() {
            // A group, clone or bundle has taken the name of a deleted primitive. Orphans come last
            // among the top-level resources.
            let last_first = cluster.top_level.iter().rev().copied();
            let mut orphans = last_first.take_while(|top| cluster[*top].orphan);
            return orphans.find(|orphan| cluster[*orphan].id == *name);
        }
        if cluster[resource].unique {
            return Some(resource);
        }
        let Some(clone) = cluster.clone_of(resource) else {
            return Some(resource);
        };
        let base = strip_instance_number(name);
        let instance = match cluster[clone].parent {
            // In a bundle, each instance belongs to the guest node of one replica.
            Some(bundle) => {
                let mut replicas = cluster[bundle].replicas().iter();
                let inner = replicas.find(|replica| replica.node == Some(node))?.inner?;
                self.named_within(inner, base)?
            }
            None => self.anonymous_instance(node, clone, base),
        };
        if self.cluster[instance].id != *name {
            self.status.resources[instance].history_name = Some(name.clone());
        }
        Some(instance)
    }

    /// Returns the resource with this id, which is at position `index` of a history.
    fn look_up(&mut self, id: &'a Text, index: usize) -> Option<ResourceId> {
        if let Some(&(cached, resource)) = self.previous_history.get(index)
            && cached == id
        {
            return Some(resource);
        }
        let resource = *self.cluster.resources_by_id.get(id)?;
        if let Some(cached) = self.previous_history.get_mut(index) {
            *cached = (id, resource);
        } else if index == self.previous_history.len() {
            self.previous_history.push((id, resource));
        }
        Some(resource)
    }

    /// Chooses the primitive called `base` in an anonymous clone for a history on `node`.
    fn anonymous_instance(&mut self, node: NodeId, clone: ResourceId, base: &str) -> ResourceId {
        let cluster = &*self.cluster;
        // A resource that doesn't wait for fencing is recovered while the lost node may still run
        // it, so the lost node must not use up an instance. With an instance for every node, there
        // are enough anyway.
        let is_lost = !self.status[node].is_healthy() && !cluster.is_guest(node);
        let max = cluster[clone].clone_options().expect("a clone").max;
        let runs_everywhere = usize::try_from(max) == Ok(cluster.nodes.len());
        let found = self.unused_instance(node, clone, base);
        found
            .filter(|found| cluster[*found].requires_fencing() || !is_lost || runs_everywhere)
            .unwrap_or_else(|| self.add_surplus_instance(clone, base))
    }

    /// Returns the primitive called `base` in the instance whose other members are already on
    /// `node`, or else in the first inactive instance.
    fn unused_instance(&self, node: NodeId, clone: ResourceId, base: &str) -> Option<ResourceId> {
        let mut inactive = None;
        let mut is_duplicate = false;
        for &instance in &self.cluster[clone].children {
            let nodes = self.active_or_pending_nodes(instance);
            if nodes.contains(&node) {
                match self.named_within(instance, base) {
                    // The node has a second history for this name, left from a time when the clone
                    // was unique. It needs a surplus instance, so that it is stopped.
                    Some(primitive) if self.status[primitive].is_running() => is_duplicate = true,
                    Some(primitive) => return Some(primitive),
                    None => {}
                }
            } else if nodes.is_empty() && inactive.is_none() && !self.status[instance].blocked {
                inactive = self.named_within(instance, base);
            }
        }
        if is_duplicate { None } else { inactive }
    }

    fn active_or_pending_nodes(&self, instance: ResourceId) -> Vec<NodeId> {
        let mut nodes = Vec::new();
        self.cluster.visit_primitives(instance, &mut |primitive| {
            let status = &self.status[primitive];
            nodes.extend(status.running_on.iter().chain(&status.pending_node));
        });
        nodes
    }

    fn named_within(&self, instance: ResourceId, base: &str) -> Option<ResourceId> {
        let mut primitives = self.cluster.primitives(instance).into_iter();
        primitives.find(|primitive| strip_instance_number(&self.cluster[*primitive].id) == base)
    }

    /// Adds an orphan instance to a clone that is running more often than `clone-max` allows.
    fn add_surplus_instance(&mut self, clone: ResourceId, base: &str) -> ResourceId {
        let id = &self.cluster[clone].id;
        let child = self
            .cluster
            .cib
            .resources
            .iter()
            .find_map(|resource| match resource {
                Resource::Clone(element) if element.attrs.id() == id => Some(&*element.child),
                _ => None,
            });
        let child = child.expect("a clone outside a bundle is in the configuration");
        let instance = self.config_reader().add_instance(clone, child);
        self.named_within(instance, base).unwrap_or(instance)
    }

    /// Creates a resource that exists only in a history.
    pub(super) fn add_orphan(&mut self, record: &HistoryResource) -> ResourceId {
        let mut primitive = Primitive::default();
        primitive.attrs.set("id", &record.id);
        primitive.attrs.set("class", &record.class);
        if let Some(provider) = &record.provider {
            primitive.attrs.set("provider", provider);
        }
        primitive.attrs.set("type", &record.kind);
        let container = record.extra.get("container");
        if let Some(container) = container {
            primitive
                .meta
                .push(nvset(&[("container", container.to_string())]));
        }
        let orphan = self.config_reader().add_generated(primitive, None);
        self.config_reader().link_orphan(orphan, container);
        self.cluster.resources[orphan].orphan = true;
        self.cluster.top_level.push(orphan);
        let cluster = &*self.cluster;
        if cluster.config.stop_orphans {
            self.scores.with_cause(
                cluster,
                orphan,
                || Cause::Orphan,
                |scores| {
                    scores.ban_everywhere(cluster, orphan);
                },
            );
        } else {
            self.status.unmanage(orphan);
        }
        orphan
    }
}
