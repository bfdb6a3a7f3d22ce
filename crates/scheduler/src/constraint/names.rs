//! Resolves the names in a constraint, which may be those of resources, tags or templates.

use alloc::vec;
use alloc::vec::Vec;

use crate::arena::ResourceId;
use crate::cib::value::parse_bool;
use crate::cib::{Attrs, ResourceSet, Text};
use crate::state::{Cluster, Status};

#[derive(Clone, Copy)]
pub(crate) struct Names<'n> {
    pub(crate) cluster: &'n Cluster<'n>,
    /// Whether the name of a cloned primitive refers to anything depends on the histories.
    pub(crate) status: &'n Status,
}

impl Names<'_> {
    /// Returns the resource that a name refers to. A part of a clone or bundle stands for the
    /// whole.
    pub(crate) fn resource(self, name: &str) -> Option<ResourceId> {
        let cluster = self.cluster;
        let named = cluster.resources_by_id.get(name).copied();
        let resource = named.or_else(|| self.recorded_instance(name))?;
        if cluster.in_collective(resource) {
            Some(cluster.top_parent(resource))
        } else {
            Some(resource)
        }
    }

    /// Finds the primitive inside an anonymous clone by its name without a number. As in Pacemaker,
    /// that name only works once an instance appears in some node's history.
    fn recorded_instance(self, name: &str) -> Option<ResourceId> {
        let instance = *self.cluster.anonymous_instances.get(name)?;
        let primitives = self.cluster.primitives(self.cluster.clone_of(instance)?);
        let is_recorded = |id: &ResourceId| self.status[*id].history_name.as_deref() == Some(name);
        primitives.iter().any(is_recorded).then_some(instance)
    }

    /// If the name is that of a tag or template, returns the names of its members or users.
    pub(crate) fn tagged(self, name: &str) -> Option<Vec<Text>> {
        if self.resource(name).is_some() {
            return None;
        }
        if let Some(members) = self.cluster.tags.get(name) {
            return Some(members.clone());
        }
        let cib = self.cluster.cib;
        cib.templates
            .iter()
            .find(|template| template.attrs.id() == name)?;
        let mut users = Vec::new();
        for resource in &cib.resources {
            resource.visit_primitives(&mut |primitive| {
                if primitive.attrs.get("template") == Some(name) {
                    users.push(Text::from(primitive.attrs.id()));
                }
            });
        }
        Some(users)
    }

    /// Returns all resources that a name of any kind refers to.
    pub(crate) fn resources(self, name: &str) -> Vec<ResourceId> {
        match self.tagged(name) {
            Some(names) => names
                .iter()
                .filter_map(|name| self.resource(name))
                .collect(),
            None => self.resource(name).into_iter().collect(),
        }
    }

    pub(crate) fn members(self, set: &ResourceSet) -> Vec<ResourceId> {
        set.members
            .iter()
            .flat_map(|name| self.resources(name))
            .collect()
    }

    /// If either side of a constraint is a tag or template, returns both sides as resource sets.
    /// Each side is given as its name, and the attributes for its set.
    pub(super) fn as_sets(self, sides: [(&str, Attrs); 2]) -> Option<[ResourceSet; 2]> {
        let has_tag = sides.iter().any(|(name, _)| self.tagged(name).is_some());
        let to_set = |(name, mut attrs): (&str, Attrs)| {
            attrs.set("id", name);
            let members = self.tagged(name);
            // The members of a tag have no relation to each other.
            if members.is_some() {
                attrs.set("sequential", "false");
            }
            let members = members.unwrap_or_else(|| vec![Text::from(name)]);
            ResourceSet { attrs, members }
        };
        has_tag.then(|| sides.map(to_set))
    }
}

/// Returns a boolean attribute that is true by default, such as `sequential`.
pub(super) fn is_on(attrs: &Attrs, name: &str) -> bool {
    attrs.get(name).and_then(parse_bool).unwrap_or(true)
}
