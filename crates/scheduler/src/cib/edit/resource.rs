//! Edits existing resources, like `pcs resource`: deletes, renames, enables, disables, updates and
//! moves them.
//!
//! Moving and banning work as in Pacemaker: they add location constraints with the ids
//! `cli-prefer-…` and `cli-ban-…`, which [`clear`] removes.

use super::ids::Ids;
use super::pairs::{Pair, put, put_all};
use super::{EditResult, constraint, fencing, find, meta, refuse, tag};
use crate::cib::{
    Attrs, Cib, Constraint, DateExpression, Expression, INFINITY, Location, Resource, Rule,
};

/// Deletes a resource and all references to it; returns the ids of everything that was deleted.
pub fn delete(cib: &mut Cib, id: &str) -> EditResult<Vec<String>> {
    find::check_exists(cib, id)?;
    let mut gone: Vec<String> = Vec::new();
    let mut kept = Vec::with_capacity(cib.resources.len());
    for resource in std::mem::take(&mut cib.resources) {
        kept.extend(without(resource, id, &mut gone));
    }
    cib.resources = kept;
    // As in pcs, a resource can't be deleted while it has a tag.
    if let Some((tag, member)) = tag::first_tag_containing(cib, &gone) {
        return refuse(format!(
            "`{member}` has the tag `{tag}`: run `ringwright tag update {tag} remove {member}` or `ringwright tag delete {tag}` first"
        ));
    }
    for resource in gone.clone() {
        remove_references(cib, &resource, &mut gone);
    }
    Ok(gone)
}

/// Changes the id of a resource, also in constraints, tags and fencing levels. If the resource is
/// running, the cluster will stop it under the old id and start it under the new id.
pub fn rename(cib: &mut Cib, old: &str, new: &str) -> EditResult {
    Ids::new(cib).take(new)?;
    match find::resource(cib, old)? {
        find::ResourceMut::Primitive(it) => it.attrs.set("id", new),
        find::ResourceMut::Group(it) => it.attrs.set("id", new),
        find::ResourceMut::Clone(it) => it.attrs.set("id", new),
        find::ResourceMut::Bundle(it) => it.attrs.set("id", new),
    }
    constraint::rename(cib, old, new);
    fencing::rename(cib, old, new);
    for member in cib
        .tags
        .iter_mut()
        .flat_map(|tag| &mut tag.members)
        .filter(|member| ***member == *old)
    {
        *member = new.into();
    }
    Ok(())
}

/// Removes the resource `id` from the tree `resource`, and returns what is left of the tree. A
/// group or clone that becomes empty is removed too. The ids of everything removed are added to
/// `gone`.
pub(super) fn without(
    mut resource: Resource,
    id: &str,
    gone: &mut Vec<String>,
) -> Option<Resource> {
    let all = resource.ids();
    if !all.contains(&id) {
        return Some(resource);
    }
    let whole: Vec<String> = all.iter().map(|id| (*id).to_owned()).collect();
    match &mut resource {
        Resource::Group(group) if group.attrs.id() != id && group.members.len() > 1 => {
            group.members.retain(|p| p.attrs.id() != id);
            gone.push(id.to_owned());
            Some(resource)
        }
        Resource::Clone(clone) if clone.attrs.id() != id => {
            let child = (*clone.child).clone();
            if let Some(left) = without(child, id, gone) {
                clone.child = left.into();
                return Some(resource);
            }
            gone.push(clone.attrs.id().to_owned());
            None
        }
        // Unlike a group or a clone, a bundle is valid without a primitive, so it stays.
        Resource::Bundle(bundle) if bundle.attrs.id() != id => {
            bundle.primitive = None;
            gone.push(id.to_owned());
            Some(resource)
        }
        _ => {
            gone.extend(whole);
            None
        }
    }
}

/// Removes references to a resource.
pub(super) fn remove_references(cib: &mut Cib, id: &str, gone: &mut Vec<String>) {
    gone.extend(constraint::remove_references(cib, id, |_| true));
    for tag in &mut cib.tags {
        tag.members.retain(|member| **member != *id);
    }
    cib.tags.retain(|tag| !tag.members.is_empty());
    gone.extend(fencing::remove_references(cib, id));
}

/// Disables a resource on all nodes, or enables it again.
pub fn set_disabled(cib: &mut Cib, id: &str, disabled: bool) -> EditResult {
    find::check_exists(cib, id)?;
    let mut ids = Ids::new(cib);
    let value = disabled.then_some("Stopped");
    let mut concerned = vec![id.to_owned()];
    if !disabled {
        // A primitive runs only if its clone is enabled, and vice versa.
        let clones = cib
            .resources
            .iter()
            .filter(|r| matches!(r, Resource::Clone(_)));
        let related = clones.map(Resource::ids).filter(|all| all.contains(&id));
        concerned.extend(related.flatten().map(str::to_owned));
    }
    for id in concerned {
        let set = format!("{id}-meta_attributes");
        let meta = find::resource(cib, &id)?.meta();
        put(meta, &mut ids, &set, "target-role", value);
    }
    Ok(())
}

/// Returns the `target-role` of a resource; empty if it has none.
pub fn target_role(cib: &mut Cib, id: &str) -> EditResult<String> {
    find::check_exists(cib, id)?;
    let meta = find::resource(cib, id)?.meta();
    let role = meta.iter().find_map(|set| set.get("target-role"));
    Ok(role.unwrap_or_default().to_owned())
}

/// Sets meta-attributes of a resource. An empty value removes the attribute.
pub fn set_meta(cib: &mut Cib, id: &str, pairs: &[Pair]) -> EditResult {
    find::check_exists(cib, id)?;
    meta::check(pairs)?;
    let mut ids = Ids::new(cib);
    let sets = find::resource(cib, id)?.meta();
    put_all(sets, &mut ids, &format!("{id}-meta_attributes"), pairs);
    Ok(())
}

/// Sets whether the cluster manages `id` and its members. `monitor` also enables or disables their
/// monitors.
pub fn set_managed(cib: &mut Cib, id: &str, managed: bool, monitor: bool) -> EditResult {
    find::check_exists(cib, id)?;
    let mut ids = Ids::new(cib);
    let mut concerned: Vec<String> = inside(cib, id).into_iter().map(str::to_owned).collect();
    if managed {
        // Its group or clone may also be unmanaged.
        let around = cib.resources.iter().map(Resource::ids);
        let around = around
            .filter(|all| all.contains(&id))
            .filter_map(|all| all.first().copied());
        concerned.extend(around.map(str::to_owned));
    }
    for id in concerned {
        let found = find::resource(cib, &id)?;
        let find::ResourceMut::Primitive(primitive) = found else {
            if managed {
                put(found.meta(), &mut ids, "", "is-managed", None);
            }
            continue;
        };
        let set = format!("{id}-meta_attributes");
        let value = (!managed).then_some("false");
        put(&mut primitive.meta, &mut ids, &set, "is-managed", value);
        let operations = primitive.operations.iter_mut();
        let monitors = operations.filter(|op| op.attrs.get("name") == Some("monitor") && monitor);
        for operation in monitors {
            if managed {
                operation.attrs.remove("enabled");
            } else {
                operation.attrs.set("enabled", "false");
            }
        }
    }
    Ok(())
}

/// Sets how much of each capacity a resource needs. An empty value removes the requirement.
pub fn set_utilization(cib: &mut Cib, id: &str, pairs: &[Pair]) -> EditResult {
    let mut ids = Ids::new(cib);
    let find::ResourceMut::Primitive(primitive) = find::resource(cib, id)? else {
        return refuse(format!(
            "`{id}` has no utilization itself: name one of its members"
        ));
    };
    put_all(
        &mut primitive.utilization,
        &mut ids,
        &format!("{id}-utilization"),
        pairs,
    );
    Ok(())
}

/// Sets the parameters of a primitive or, as pcs does, the meta-attributes of a clone. An empty
/// value removes the pair.
pub fn update(cib: &mut Cib, id: &str, pairs: &[Pair]) -> EditResult {
    find::check_exists(cib, id)?;
    match find::resource(cib, id)? {
        find::ResourceMut::Clone(_) => return set_meta(cib, id, pairs),
        find::ResourceMut::Group(_) => {
            return refuse(format!(
                "`{id}` is a group: name one of its members, or `ringwright resource meta {id}` sets meta attributes"
            ));
        }
        _ => {}
    }
    let mut ids = Ids::new(cib);
    let Some(params) = find::resource(cib, id)?.params() else {
        return refuse(format!("`{id}` is a bundle: it has no parameters"));
    };
    put_all(
        params,
        &mut ids,
        &format!("{id}-instance_attributes"),
        pairs,
    );
    Ok(())
}

/// The arguments of a request to move a resource, or to ban it from a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Relocation<'a> {
    /// The id of the resource.
    pub resource: &'a str,
    /// The node to move to or ban from. `None` bans the resource from the node where it runs.
    pub node: Option<&'a str>,
    /// True if the request only concerns the promoted role.
    pub promoted: bool,
    /// The nodes on which the resource currently runs or, with `promoted`, is promoted.
    pub current_nodes: &'a [String],
    /// When the constraint expires, as in `2026-12-22 00:00:10Z`; `None` if it remains until
    /// [`clear`].
    pub until: Option<&'a str>,
}

impl<'a> Relocation<'a> {
    /// Creates a request that doesn't expire and applies to all roles.
    pub fn new(resource: &'a str, node: Option<&'a str>) -> Self {
        Self {
            resource,
            node,
            promoted: false,
            current_nodes: &[],
            until: None,
        }
    }

    fn role(&self) -> &'static str {
        if self.promoted { "Promoted" } else { "Started" }
    }

    /// Adds the location constraint `id`, replacing an earlier one with that id.
    fn replace_location(&self, cib: &mut Cib, id: &str, rsc: &str, node: &str, score: i32) {
        cib.constraints.retain(|c| c.attrs().id() != id);
        let mut location = Location::new(rsc, node, score)
            .set("id", id)
            .set("role", self.role());
        // Only a rule can depend on the date, so the node and the score move into a rule.
        if let Some(until) = self.until {
            location.attrs.remove("node");
            location.attrs.remove("score");
            location.rules.push(rule_until(id, node, score, until));
        }
        cib.constraints.push(Constraint::Location(location));
    }

    /// Describes how long a constraint applies.
    fn describe_expiry(&self, rsc: &str) -> String {
        match self.until {
            Some(until) => format!("until {until}, or until `resource clear {rsc}`"),
            None => format!("until `resource clear {rsc}`"),
        }
    }
}

/// Returns a rule that sets a node's score and expires at `until`.
fn rule_until(id: &str, node: &str, score: i32, until: &str) -> Rule {
    let attrs = |pairs: &[(&str, &str)]| {
        let mut attrs = Attrs::default();
        for (name, value) in pairs {
            attrs.set(name, value);
        }
        attrs
    };
    let score = if score < 0 { "-INFINITY" } else { "INFINITY" };
    let name = attrs(&[
        ("id", &format!("{id}-expr")),
        ("attribute", "#uname"),
        ("operation", "eq"),
        ("value", node),
        ("type", "string"),
    ]);
    let date = attrs(&[
        ("id", &format!("{id}-lifetime")),
        ("operation", "lt"),
        ("end", until),
    ]);
    Rule {
        attrs: attrs(&[
            ("id", &format!("{id}-rule")),
            ("score", score),
            ("boolean-op", "and"),
        ]),
        expressions: vec![
            Expression::Attribute(name),
            Expression::Date(DateExpression {
                attrs: date,
                ..DateExpression::default()
            }),
        ],
    }
}

/// Returns the word for what a resource or its promoted instance does on a node.
pub fn runs(promoted: bool) -> &'static str {
    if promoted { "is promoted" } else { "runs" }
}

/// Moves a resource to a node, or away from its current one; returns a description of the new
/// constraint.
pub fn move_to(cib: &mut Cib, relocation: &Relocation<'_>) -> EditResult<String> {
    let Some(node) = relocation.node else {
        return ban(cib, relocation);
    };
    find::check_exists(cib, relocation.resource)?;
    find::node(cib, node)?;
    if relocation
        .current_nodes
        .iter()
        .any(|current| current == node)
    {
        let (id, runs) = (relocation.resource, runs(relocation.promoted));
        return refuse(format!("{id} {runs} on {node} already"));
    }
    let rsc = find::constraint_target(cib, relocation.resource);
    // As in Pacemaker, an earlier move and a ban from the target end. Other bans stay.
    clear_if(cib, relocation.resource, |constraint| {
        constraint.attrs().id().starts_with("cli-prefer-") || names_node(constraint, node)
    })?;
    let id = format!("cli-prefer-{rsc}");
    relocation.replace_location(cib, &id, &rsc, node, INFINITY);
    Ok(format!(
        "{rsc} prefers {node} {}",
        relocation.describe_expiry(&rsc)
    ))
}

/// Bans a resource from a node, or from the only one it runs on.
pub fn ban(cib: &mut Cib, relocation: &Relocation<'_>) -> EditResult<String> {
    find::check_exists(cib, relocation.resource)?;
    let (id, runs) = (relocation.resource, runs(relocation.promoted));
    let node = match (relocation.node, relocation.current_nodes) {
        (Some(node), _) => node,
        (None, [current]) => current,
        (None, []) => return refuse(format!("{id} {runs} nowhere: name a node")),
        (None, current_nodes) => {
            let current_nodes = current_nodes.join(", ");
            return refuse(format!("{id} {runs} on {current_nodes}: name a node"));
        }
    };
    find::node(cib, node)?;
    let rsc = find::constraint_target(cib, relocation.resource);
    // An earlier move to this node would contradict the ban.
    cib.constraints.retain(|c| {
        !(c.attrs().id() == format!("cli-prefer-{rsc}") && c.attrs().get("node") == Some(node))
    });
    let id = format!("cli-ban-{rsc}-on-{node}");
    relocation.replace_location(cib, &id, &rsc, node, -INFINITY);
    Ok(format!(
        "{rsc} is banned from {node} {}",
        relocation.describe_expiry(&rsc)
    ))
}

/// Returns true if a constraint names the node, itself or in a rule of [`rule_until`].
fn names_node(constraint: &Constraint, node: &str) -> bool {
    let Constraint::Location(location) = constraint else {
        return false;
    };
    let mut rules = location.rules.iter().flat_map(|rule| &rule.expressions);
    location.attrs.get("node") == Some(node)
        || rules.any(|expression| matches!(expression, Expression::Attribute(attrs) if attrs.get("value") == Some(node)))
}

/// Returns true if a constraint was limited by [`rule_until`] to a time before `now`.
fn has_expired(constraint: &Constraint, now: &str) -> bool {
    let Constraint::Location(location) = constraint else {
        return false;
    };
    let mut rules = location.rules.iter().flat_map(|rule| &rule.expressions);
    rules.any(|expression| matches!(expression, Expression::Date(date) if date.attrs.get("end").is_some_and(|end| end < now)))
}

/// Undoes [`move_to`] and [`ban`] for one or all nodes; returns the ids of the removed constraints.
pub fn clear(cib: &mut Cib, resource: &str, node: Option<&str>) -> EditResult<Vec<String>> {
    clear_if(cib, resource, |constraint| {
        node.is_none_or(|node| names_node(constraint, node))
    })
}

/// Undoes a move or ban: gives the resource the same `cli-prefer` and `cli-ban` constraints that it
/// had in `before`.
pub fn restore_relocations(cib: &mut Cib, resource: &str, before: &Cib) -> EditResult {
    clear(cib, resource, None)?;
    let ids = clear(&mut before.clone(), resource, None)?;
    let all = before.constraints.iter();
    let earlier = all.filter(|constraint| ids.iter().any(|id| id == constraint.attrs().id()));
    cib.constraints.extend(earlier.cloned());
    Ok(())
}

/// Removes the constraints of [`move_to`] and [`ban`] that have expired; returns their ids.
pub fn clear_expired(
    cib: &mut Cib,
    resource: &str,
    node: Option<&str>,
    now: &str,
) -> EditResult<Vec<String>> {
    clear_if(cib, resource, |constraint| {
        has_expired(constraint, now) && node.is_none_or(|node| names_node(constraint, node))
    })
}

fn clear_if(
    cib: &mut Cib,
    resource: &str,
    is_unwanted: impl Fn(&Constraint) -> bool,
) -> EditResult<Vec<String>> {
    find::check_exists(cib, resource)?;
    let rsc = find::constraint_target(cib, resource);
    // The resource may have been cloned after it was moved, so the constraint may carry either id.
    let is_of = |id: &str| {
        [resource, &rsc].iter().any(|name| {
            id == format!("cli-prefer-{name}") || id.starts_with(&format!("cli-ban-{name}-on-"))
        })
    };
    let unwanted = cib.constraints.extract_if(.., |constraint| {
        is_of(constraint.attrs().id()) && is_unwanted(constraint)
    });
    Ok(unwanted
        .map(|constraint| constraint.attrs().id().to_owned())
        .collect())
}

/// Checks that a resource exists.
pub fn check_exists(cib: &Cib, id: &str) -> EditResult {
    find::check_exists(cib, id)
}

/// Returns the ids of a resource and its members; empty if it doesn't exist.
pub fn inside<'a>(cib: &'a Cib, id: &str) -> Vec<&'a str> {
    let top = cib.resources.iter().find(|top| top.ids().contains(&id));
    match top {
        Some(top) if top.attrs().id() == id => top.ids(),
        // The child of a clone may be a group, which has members of its own.
        Some(Resource::Clone(clone)) if clone.child.attrs().id() == id => clone.child.ids(),
        Some(top) => top.ids().into_iter().filter(|part| *part == id).collect(),
        None => Vec::new(),
    }
}
