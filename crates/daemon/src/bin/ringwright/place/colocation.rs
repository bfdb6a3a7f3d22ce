//! Finds a common mistake for `place --why`: a resource is ordered to start after a clone's
//! promotion, but no colocation keeps it on the promoted instance's node.

use std::collections::BTreeSet;

use ringwright_scheduler::cib::primitive::base_id;
use ringwright_scheduler::cib::{Cib, Colocation, Constraint, Order, Resource, ResourceSet};
use ringwright_scheduler::{IneffectiveConstraint, Overview, ResourceKind};

/// One side of a colocation.
#[derive(Clone, Copy)]
struct Side<'c> {
    /// The id of the top-level resource (group or clone) that contains the named resource.
    outer: &'c str,
    /// True if the colocation refers only to the promoted instance.
    promoted: bool,
}

/// Returns a warning for each order that starts `resource` after a promotion, if that promotion can
/// never happen or no colocation ties the resource to the promoted instance. Constraints in `idle`,
/// which have no effect, are ignored.
pub(super) fn missing_colocations(
    cib: &Cib,
    before: &Overview,
    idle: &[IneffectiveConstraint],
    resource: &str,
) -> Vec<String> {
    let Some(own @ (Resource::Primitive(_) | Resource::Group(_))) = top_level(cib, resource) else {
        // A clone runs on several nodes, so it needs no colocation.
        return Vec::new();
    };
    let own = own.attrs().id();
    let active = || {
        let all = cib.constraints.iter();
        all.filter(|constraint| {
            let id = constraint.attrs().id();
            !idle.iter().any(|it| *it.constraint == *id && !it.partial)
        })
    };
    let pairs = active().filter_map(|constraint| match constraint {
        Constraint::Colocation(colocation) => Some(colocated_pairs(cib, colocation)),
        _ => None,
    });
    let pairs: Vec<[Side<'_>; 2]> = pairs.flatten().collect();
    let mut found = Vec::new();
    for constraint in active() {
        let Constraint::Order(order) = constraint else {
            continue;
        };
        let (promoted, after) = promotions(order);
        if !after.iter().any(|name| top_level_id(cib, name) == own) {
            continue;
        }
        let promoted = promoted.iter().map(|name| top_level_id(cib, name));
        for first in promoted.filter(|first| *first != own) {
            let mut shown = before.resources.iter();
            let is_bundle = shown.any(|it| *it.id == *first && it.kind == ResourceKind::Bundle);
            let flaw = if !is_promotable(before, first) && !is_bundle {
                &format!("that never happens: {first} is not a promotable clone")
            } else if !is_tied_to_promoted(&pairs, own, first) {
                "no colocation keeps it with the promoted instance"
            } else {
                continue;
            };
            let id = order.attrs.id();
            found.push(format!(
                "{id}: it starts after {first} is promoted, but {flaw}"
            ));
        }
    }
    found
}

/// Returns true if a top-level resource is a promotable clone.
pub(super) fn is_promotable(before: &Overview, id: &str) -> bool {
    let mut shown = before.resources.iter();
    shown.any(|it| it.promotable && *it.id == *id)
}

/// Returns the top-level resource that has this name, or contains a resource with this name.
pub(super) fn top_level<'c>(cib: &'c Cib, name: &str) -> Option<&'c Resource> {
    let plain = base_id(name);
    let mut resources = cib.resources.iter();
    resources.find(|resource| resource.ids().contains(&plain))
}

/// Returns the id of the top-level resource for a name, or the name itself if there is none.
fn top_level_id<'c>(cib: &'c Cib, name: &'c str) -> &'c str {
    top_level(cib, name).map_or(name, |resource| resource.attrs().id())
}

/// Returns the resources that an order promotes, and those that it starts afterwards.
fn promotions(order: &Order) -> (Vec<&str>, Vec<&str>) {
    let get = |name| order.attrs.get(name);
    let is_promotion = |set: &ResourceSet| set.attrs.get("action") == Some("promote");
    match order.sets.iter().position(is_promotion) {
        Some(place) => (
            names(&order.sets[place..=place]),
            names(&order.sets[place + 1..]),
        ),
        None if get("first-action") == Some("promote") => (
            get("first").into_iter().collect(),
            get("then").into_iter().collect(),
        ),
        None => (Vec::new(), Vec::new()),
    }
}

fn names(sets: &[ResourceSet]) -> Vec<&str> {
    let members = sets.iter().flat_map(|set| &set.members);
    members.map(|member| &**member).collect()
}

/// Returns the pairs of resources that a colocation keeps together.
fn colocated_pairs<'c>(cib: &'c Cib, colocation: &'c Colocation) -> Vec<[Side<'c>; 2]> {
    let attrs = &colocation.attrs;
    if attrs
        .get("score")
        .is_some_and(|score| score.starts_with('-'))
    {
        return Vec::new();
    }
    let side = |name: &'c str, role: Option<&str>| Side {
        outer: top_level_id(cib, name),
        promoted: matches!(role, Some("Promoted" | "Master")),
    };
    let ends = [("rsc", "rsc-role"), ("with-rsc", "with-rsc-role")];
    let ends = ends.map(|(name, role)| Some(side(attrs.get(name)?, attrs.get(role))));
    if let [Some(one), Some(two)] = ends {
        return vec![[one, two]];
    }
    let members = colocation.sets.iter().flat_map(|set| {
        let members = set.members.iter();
        members.map(move |member| side(member, set.attrs.get("role")))
    });
    let members: Vec<Side<'_>> = members.collect();
    members.windows(2).map(|two| [two[0], two[1]]).collect()
}

/// Returns true if a chain of colocations connects the resource `from` with the promoted instance
/// of `to`.
fn is_tied_to_promoted(pairs: &[[Side<'_>; 2]], from: &str, to: &str) -> bool {
    let (mut seen, mut next) = (BTreeSet::new(), vec![from]);
    while let Some(at) = next.pop() {
        if !seen.insert(at) {
            continue;
        }
        for [one, two] in pairs {
            for (here, there) in [(one, two), (two, one)] {
                if here.outer != at {
                    continue;
                }
                if there.outer == to && there.promoted {
                    return true;
                }
                next.push(there.outer);
            }
        }
    }
    false
}
