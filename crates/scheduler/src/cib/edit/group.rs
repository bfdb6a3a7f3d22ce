//! Puts resources into groups and clones, and takes them out again, like `pcs resource group`,
//! `clone` and `unclone`.

use super::constraint::{self, rename};
use super::create::{CloneOptions, GroupPosition, join, wrap_in_clone};
use super::find::{self, ResourceMut};
use super::ids::Ids;
use super::resource::{remove_references, without};
use super::{EditResult, refuse};
use crate::cib::{Cib, Group, Primitive, Resource};

/// Moves primitives into a group, which is created if it doesn't exist.
pub fn add(cib: &mut Cib, members: &[String], place: &GroupPosition) -> EditResult {
    let name = &place.group;
    for (index, id) in members.iter().enumerate() {
        if id == name || members[..index].contains(id) {
            return refuse(format!("`{id}` is named twice"));
        }
        let whole = find::constraint_target(cib, id);
        if whole != *id && group_of(cib, id).is_none() {
            return refuse(format!(
                "`{id}` is inside `{whole}`: run `ringwright resource unclone {id}` first"
            ));
        }
        let moves = place.before.is_some() || place.after.is_some();
        // With `before` or `after`, naming a member reorders the group.
        if !moves && group_of(cib, id) == Some(name) {
            return refuse(format!("`{id}` is already in `{name}`"));
        }
    }
    check_emptied(cib, members, name)?;
    let mut taken = Vec::new();
    for id in members {
        // The target group must survive even if all its members are taken out to be reordered.
        taken.push(detach(cib, id, Some(name))?);
    }
    // Insert them one after another, to keep their order.
    let mut place = place.clone();
    for primitive in taken {
        let id = primitive.attrs.id().to_owned();
        join(cib, &mut Ids::new(cib), &place, primitive)?;
        // The next member goes behind this member, or they would end up in reverse order.
        if place.after.is_some() {
            place.after = Some(id);
        }
    }
    Ok(())
}

/// Fails if moving the resources `moved` would empty a group that a constraint names, because the
/// constraint would be deleted with the group.
fn check_emptied(cib: &Cib, moved: &[String], kept_group: &str) -> EditResult {
    let is_emptied = |members: &[&str]| {
        members
            .iter()
            .all(|id| moved.iter().any(|moved_id| moved_id == id))
    };
    let emptied = list(cib)
        .into_iter()
        .filter(|(group, members)| *group != kept_group && is_emptied(members));
    for (group, _) in emptied {
        let whole = find::constraint_target(cib, group);
        if let [constraint, ..] = constraint::naming(cib, &whole)[..] {
            return refuse(format!(
                "`{group}` would be empty, and `{constraint}` names it: run `ringwright resource ungroup {group}` first"
            ));
        }
    }
    Ok(())
}

/// Returns all groups with their members.
pub fn list(cib: &Cib) -> Vec<(&str, Vec<&str>)> {
    let groups = cib.resources.iter().filter_map(|resource| match resource {
        Resource::Group(group) => Some(group),
        Resource::Clone(clone) => match &*clone.child {
            Resource::Group(group) => Some(group),
            _ => None,
        },
        _ => None,
    });
    groups.map(members).collect()
}

fn members(group: &Group) -> (&str, Vec<&str>) {
    let members = group.members.iter().map(|member| member.attrs.id());
    (group.attrs.id(), members.collect())
}

/// Takes the given members out of a group, or all members if none are given. They become top-level
/// resources.
pub fn remove(cib: &mut Cib, name: &str, members: &[String]) -> EditResult {
    let ResourceMut::Group(group) = find::resource(cib, name)? else {
        return refuse(format!("`{name}` is not a group"));
    };
    let all: Vec<String> = group
        .members
        .iter()
        .map(|p| p.attrs.id().to_owned())
        .collect();
    if let Some(id) = members.iter().find(|id| !all.contains(id)) {
        return refuse(format!("`{id}` is not a member of `{name}`"));
    }
    let gone = if members.is_empty() { &all } else { members };
    // A clone can't be empty, so its group can't simply lose all members.
    if gone.len() == all.len() && find::constraint_target(cib, name) != name {
        return dissolve(cib, name);
    }
    for id in gone {
        let primitive = detach(cib, id, None)?;
        cib.resources.push(Resource::Primitive(primitive));
    }
    Ok(())
}

/// Replaces a cloned group by its only member.
fn dissolve(cib: &mut Cib, name: &str) -> EditResult {
    for resource in &mut cib.resources {
        if let Resource::Clone(clone) = resource
            && let Resource::Group(group) = &mut *clone.child
            && group.attrs.id() == name
            && let [member] = &group.members[..]
        {
            *clone.child = Resource::Primitive(member.clone());
            remove_references(cib, name, &mut Vec::new());
            return Ok(());
        }
    }
    refuse(format!(
        "`{name}` is cloned, and a clone has one resource: run `ringwright resource unclone {name}` first"
    ))
}

/// Clones a primitive or a group. Its constraints then apply to the clone.
pub fn clone(cib: &mut Cib, id: &str, wanted: &CloneOptions) -> EditResult {
    find::check_exists(cib, id)?;
    let whole = find::constraint_target(cib, id);
    if whole != id
        || matches!(
            find::resource(cib, id)?,
            ResourceMut::Clone(_) | ResourceMut::Bundle(_)
        )
    {
        return refuse(format!("`{id}` is already cloned"));
    }
    // Collect the ids before the resource is removed, so that the clone can't take the resource's
    // own id.
    let mut ids = Ids::new(cib);
    let child = match cib
        .resources
        .iter()
        .position(|resource| resource.attrs().id() == id)
    {
        Some(place) => cib.resources.remove(place),
        None => Resource::Primitive(detach(cib, id, None)?),
    };
    let made = wrap_in_clone(id, wanted, child, &mut ids)?;
    rename(cib, id, made.attrs.id());
    cib.resources.push(Resource::Clone(made));
    Ok(())
}

/// Makes a clone's child a plain resource again. Constraints on the clone are deleted.
pub fn unclone(cib: &mut Cib, id: &str) -> EditResult {
    let whole = find::constraint_target(cib, id);
    find::check_exists(cib, id)?;
    let place = cib
        .resources
        .iter()
        .position(|resource| resource.attrs().id() == whole);
    let clone = place.and_then(|place| match &cib.resources[place] {
        Resource::Clone(clone) => Some((place, (*clone.child).clone())),
        _ => None,
    });
    let Some((place, child)) = clone else {
        return refuse(format!("`{id}` is not a clone"));
    };
    cib.resources.remove(place);
    cib.resources.push(child);
    remove_references(cib, &whole, &mut Vec::new());
    Ok(())
}

fn group_of<'a>(cib: &'a Cib, id: &str) -> Option<&'a str> {
    let mut groups = list(cib).into_iter();
    let group = groups.find(|(_, members)| members.contains(&id));
    group.map(|(group, _)| group)
}

/// Removes a primitive from the configuration, and its group if it becomes empty, unless that is
/// `kept_group`.
fn detach(cib: &mut Cib, id: &str, kept_group: Option<&str>) -> EditResult<Primitive> {
    let ResourceMut::Primitive(found) = find::resource(cib, id)? else {
        return refuse(format!("`{id}` is not a primitive"));
    };
    let primitive = found.clone();
    if let (Some(group), Some(kept_group)) = (group_of(cib, id), kept_group)
        && group == kept_group
        && let ResourceMut::Group(group) = find::resource(cib, kept_group)?
    {
        group.members.retain(|p| p.attrs.id() != id);
        return Ok(primitive);
    }
    let mut gone = Vec::new();
    let all = std::mem::take(&mut cib.resources).into_iter();
    cib.resources = all
        .filter_map(|resource| without(resource, id, &mut gone))
        .collect();
    // The primitive only moves, and keeps its constraints. A group or clone that has gone with it
    // loses them.
    for other in gone.iter().filter(|gone| *gone != id) {
        remove_references(cib, other, &mut Vec::new());
    }
    Ok(primitive)
}
