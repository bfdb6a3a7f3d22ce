//! Looks up resources and nodes by name for the edits. If a name is unknown, the error suggests
//! similar ones.

use super::{EditResult, refuse};
use crate::cib::{Bundle, Cib, Clone, Group, NvSet, Primitive, Resource, near};

/// A mutable reference to a resource of any kind.
pub(super) enum ResourceMut<'a> {
    /// A primitive, at the top level or inside another resource.
    Primitive(&'a mut Primitive),
    /// A group, at the top level or inside a clone.
    Group(&'a mut Group),
    /// A clone.
    Clone(&'a mut Clone),
    /// A bundle.
    Bundle(&'a mut Bundle),
}

impl<'a> ResourceMut<'a> {
    pub(super) fn meta(self) -> &'a mut Vec<NvSet> {
        match self {
            Self::Primitive(p) => &mut p.meta,
            Self::Group(g) => &mut g.meta,
            Self::Clone(c) => &mut c.meta,
            Self::Bundle(b) => &mut b.meta,
        }
    }

    /// Returns the parameters; a bundle has none.
    pub(super) fn params(self) -> Option<&'a mut Vec<NvSet>> {
        match self {
            Self::Primitive(p) => Some(&mut p.params),
            Self::Group(g) => Some(&mut g.params),
            Self::Clone(c) => Some(&mut c.params),
            Self::Bundle(_) => None,
        }
    }
}

fn as_resource_mut(resource: &mut Resource) -> ResourceMut<'_> {
    match resource {
        Resource::Primitive(p) => ResourceMut::Primitive(p),
        Resource::Group(g) => ResourceMut::Group(g),
        Resource::Clone(c) => ResourceMut::Clone(c),
        Resource::Bundle(b) => ResourceMut::Bundle(b),
    }
}

/// Finds a resource by id, also within groups and clones.
pub(super) fn resource<'a>(cib: &'a mut Cib, id: &str) -> EditResult<ResourceMut<'a>> {
    check_exists(cib, id)?;
    let found = cib.resources.iter_mut().find_map(|r| within(r, id));
    found.map_or_else(|| refuse(format!("no resource `{id}`")), Ok)
}

fn within<'a>(resource: &'a mut Resource, id: &str) -> Option<ResourceMut<'a>> {
    if resource.attrs().id() == id {
        return Some(as_resource_mut(resource));
    }
    match resource {
        Resource::Primitive(_) => None,
        Resource::Group(group) => {
            let member = group.members.iter_mut().find(|p| p.attrs.id() == id);
            member.map(ResourceMut::Primitive)
        }
        Resource::Clone(c) => within(&mut c.child, id),
        Resource::Bundle(bundle) => {
            let inner = bundle.primitive.as_mut().filter(|p| p.attrs.id() == id);
            inner.map(ResourceMut::Primitive)
        }
    }
}

/// Returns the ids of all resources, with containers before their members.
pub(super) fn ids(cib: &Cib) -> Vec<&str> {
    cib.resources.iter().flat_map(Resource::ids).collect()
}

/// Returns all resources that have an agent.
pub fn primitives(cib: &Cib) -> Vec<&Primitive> {
    fn collect_primitives(resource: &Resource) -> Vec<&Primitive> {
        match resource {
            Resource::Primitive(it) => vec![it],
            Resource::Group(group) => group.members.iter().collect(),
            Resource::Clone(clone) => collect_primitives(&clone.child),
            Resource::Bundle(bundle) => bundle.primitive.iter().collect(),
        }
    }
    cib.resources.iter().flat_map(collect_primitives).collect()
}

/// Checks that a resource exists.
pub(super) fn check_exists(cib: &Cib, id: &str) -> EditResult {
    let ids = ids(cib);
    if ids.contains(&id) {
        return Ok(());
    }
    let near = near::suggest(id, ids);
    refuse(format!("no resource `{id}`{near}"))
}

/// Checks that a node exists, if the configuration lists any nodes.
pub(super) fn node(cib: &Cib, name: &str) -> EditResult {
    let names: Vec<&str> = cib
        .nodes
        .iter()
        .filter_map(|n| n.attrs.get("uname"))
        .collect();
    if names.is_empty() || names.contains(&name) {
        return Ok(());
    }
    let near = near::suggest(name, names);
    refuse(format!("no node named `{name}`{near}"))
}

/// Checks that a constraint can name a resource.
pub(super) fn check_constraint_target(cib: &Cib, id: &str, force: bool) -> EditResult {
    check_exists(cib, id)?;
    let whole = constraint_target(cib, id);
    if whole == id || force {
        return Ok(());
    }
    // Pacemaker ignores a constraint on a member of a clone or bundle until that member has run.
    refuse(format!(
        "`{id}` is inside `{whole}`: name `{whole}` instead, or use --force"
    ))
}

/// Returns the id to use in constraints on a resource: that of its clone or bundle, if it has one.
pub(super) fn constraint_target(cib: &Cib, id: &str) -> String {
    let around = cib.resources.iter().find(|resource| {
        matches!(resource, Resource::Clone(_) | Resource::Bundle(_)) && resource.ids().contains(&id)
    });
    around.map_or(id, |clone| clone.attrs().id()).to_owned()
}
