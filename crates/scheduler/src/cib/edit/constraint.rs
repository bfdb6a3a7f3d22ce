//! What the edits of all kinds of constraints share: adding one without creating a duplicate,
//! deleting one, and keeping constraints consistent when a resource is deleted or renamed.

use super::ids::Ids;
use super::pairs::Pair;
use super::{EditResult, refuse};
use crate::cib::{Attrs, Cib, Constraint, ResourceSet, Text, near};

/// Attributes that name resources.
const RESOURCES: [&str; 4] = ["rsc", "with-rsc", "first", "then"];

/// Attributes that identify a constraint. Two constraints that are equal in these are duplicates.
const IDENTITY: [&str; 9] = [
    "rsc",
    "with-rsc",
    "rsc-role",
    "with-rsc-role",
    "first",
    "then",
    "first-action",
    "then-action",
    "ticket",
];

/// Returns the name of a constraint's element.
pub fn kind(constraint: &Constraint) -> &'static str {
    match constraint {
        Constraint::Location(_) => "rsc_location",
        Constraint::Order(_) => "rsc_order",
        Constraint::Colocation(_) => "rsc_colocation",
        Constraint::Ticket(_) => "rsc_ticket",
    }
}

/// Returns the attributes and the sets of a constraint.
fn parts(constraint: &mut Constraint) -> (&mut Attrs, &mut Vec<ResourceSet>) {
    match constraint {
        Constraint::Location(it) => (&mut it.attrs, &mut it.sets),
        Constraint::Colocation(it) => (&mut it.attrs, &mut it.sets),
        Constraint::Order(it) => (&mut it.attrs, &mut it.sets),
        Constraint::Ticket(it) => (&mut it.attrs, &mut it.sets),
    }
}

/// Adds a constraint with these options. `base_id` is the start of its id unless the options have
/// one. `force` allows duplicates.
pub(super) fn add(
    cib: &mut Cib,
    mut made: Constraint,
    options: &[Pair],
    base_id: &str,
    force: bool,
) -> EditResult {
    let is_same =
        |other: &&Constraint| kind(other) == kind(&made) && identity(other) == identity(&made);
    if let Some(other) = cib.constraints.iter().find(is_same).filter(|_| !force) {
        let id = other.attrs().id();
        return refuse(format!(
            "`{id}` is equivalent: run `ringwright constraint delete {id}` first, or add another one with --force"
        ));
    }
    let mut ids = Ids::new(cib);
    let (attrs, sets) = parts(&mut made);
    for (name, value) in options {
        attrs.set(name, value);
    }
    if attrs.get("id").is_some() {
        ids.take(attrs.id())?;
    } else {
        attrs.set("id", &ids.unused_id(&id_with_members(base_id, sets)));
    }
    for set in sets {
        set.attrs
            .set("id", &ids.unused_id(&format!("{}_set", attrs.id())));
    }
    cib.constraints.push(made);
    Ok(())
}

fn sets(constraint: &Constraint) -> &[ResourceSet] {
    match constraint {
        Constraint::Location(it) => &it.sets,
        Constraint::Colocation(it) => &it.sets,
        Constraint::Order(it) => &it.sets,
        Constraint::Ticket(it) => &it.sets,
    }
}

/// Returns the resources, roles and actions that identify a constraint.
fn identity(constraint: &Constraint) -> (Vec<Option<&str>>, Vec<&[Text]>) {
    let attrs = IDENTITY.iter().map(|name| constraint.attrs().get(name));
    let sets = sets(constraint).iter().map(|set| &*set.members);
    (attrs.collect(), sets.collect())
}

/// Returns the id that pcs gives a constraint on sets: `base_id`, followed by the first and last
/// letter of each of the first three members.
fn id_with_members(base_id: &str, sets: &[ResourceSet]) -> String {
    let members = sets.iter().flat_map(|set| &set.members).take(3);
    let ends = members.flat_map(|id| id.chars().next().into_iter().chain(id.chars().last()));
    let ends: String = ends.collect();
    if ends.is_empty() {
        base_id.to_owned()
    } else {
        format!("{base_id}_set_{ends}")
    }
}

/// Deletes constraints and rules.
pub fn delete(cib: &mut Cib, ids: &[String]) -> EditResult {
    for id in ids {
        let count = cib.constraints.len();
        cib.constraints
            .retain(|constraint| constraint.attrs().id() != id);
        if cib.constraints.len() == count && !delete_rule(cib, id) {
            let near = near::suggest(
                id,
                cib.constraints
                    .iter()
                    .map(|constraint| constraint.attrs().id()),
            );
            return refuse(format!("no constraint or rule `{id}`{near}"));
        }
    }
    Ok(())
}

/// Deletes a rule, and also its location constraint if no other rule is left in it. Returns false
/// if there is no such rule.
pub(super) fn delete_rule(cib: &mut Cib, id: &str) -> bool {
    let mut found = false;
    cib.constraints.retain_mut(|constraint| {
        let Constraint::Location(location) = constraint else {
            return true;
        };
        let count = location.rules.len();
        location.rules.retain(|rule| rule.attrs.id() != id);
        let is_here = location.rules.len() < count;
        found |= is_here;
        !(is_here && location.rules.is_empty())
    });
    found
}

/// Removes the resource `id` from every constraint for which the predicate `of` is true. A
/// constraint that names the resource directly, or whose sets become empty, is deleted. Returns the
/// ids of the deleted constraints.
pub(super) fn remove_references(
    cib: &mut Cib,
    id: &str,
    of: impl Fn(&Constraint) -> bool,
) -> Vec<String> {
    let mut gone = Vec::new();
    cib.constraints.retain_mut(|constraint| {
        if !of(constraint) {
            return true;
        }
        let (attrs, sets) = parts(constraint);
        let had_sets = !sets.is_empty();
        for set in &mut *sets {
            set.members.retain(|member| **member != *id);
        }
        sets.retain(|set| !set.members.is_empty());
        let is_named = RESOURCES.iter().any(|name| attrs.get(name) == Some(id));
        // A constraint without sets has an empty list too, and must not be taken for an emptied
        // one.
        let is_gone = is_named || had_sets && sets.is_empty();
        if is_gone {
            gone.push(attrs.id().to_owned());
        }
        !is_gone
    });
    gone
}

/// Removes the resources `ids` from every constraint for which the predicate `of` is true. Fails if
/// no such constraint names any of them.
pub(super) fn delete_constraints_of(
    cib: &mut Cib,
    ids: &[&str],
    of: impl Fn(&Constraint) -> bool,
) -> EditResult {
    let before = cib.constraints.clone();
    for id in ids {
        remove_references(cib, id, &of);
    }
    if cib.constraints == before {
        return refuse("no such constraint: `ringwright constraint list` shows all");
    }
    Ok(())
}

/// Updates constraints after a resource was renamed.
pub(super) fn rename(cib: &mut Cib, from: &str, to: &str) {
    for constraint in &mut cib.constraints {
        let (attrs, sets) = parts(constraint);
        for name in RESOURCES {
            if attrs.get(name) == Some(from) {
                attrs.set(name, to);
            }
        }
        for member in sets.iter_mut().flat_map(|set| &mut set.members) {
            if **member == *from {
                *member = to.into();
            }
        }
    }
}

/// Returns the ids of all constraints that name a resource.
pub fn naming<'a>(cib: &'a Cib, id: &str) -> Vec<&'a str> {
    let all = cib.constraints.iter();
    let names = |constraint: &&Constraint| {
        let mut named = RESOURCES.iter().map(|name| constraint.attrs().get(name));
        let mut members = sets(constraint).iter().flat_map(|set| &set.members);
        named.any(|named| named == Some(id)) || members.any(|member| **member == *id)
    };
    all.filter(names)
        .map(|constraint| constraint.attrs().id())
        .collect()
}
