//! Finds cycles among the order constraints and groups. The resources in a cycle wait for each
//! other, so none of them ever starts.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::cib::primitive::meta;
use crate::cib::value::parse_bool;
use crate::cib::{Cib, Constraint, Order, Resource, ResourceSet};

/// A requirement that one primitive starts before another.
#[derive(Clone, Copy)]
struct Edge<'a> {
    /// The id of the primitive that starts first.
    first: &'a str,
    /// The id of the primitive that waits.
    then: &'a str,
    /// The id of the constraint or group that requires this order.
    by: &'a str,
}

/// Describes a cycle of order constraints. Pacemaker accepts such constraints, and starts none of
/// their resources.
pub fn loops(cib: &Cib) -> Option<String> {
    let mut parts = BTreeMap::new();
    let mut edges = Vec::new();
    for resource in &cib.resources {
        add_resource(cib, resource, &mut parts, &mut edges);
    }
    for constraint in &cib.constraints {
        if let Constraint::Order(order) = constraint {
            add_order(order, &parts, &mut edges);
        }
    }
    // Repeatedly remove the edges of resources that wait for nothing, or for which nothing waits.
    // Only the cycles remain.
    loop {
        let firsts: BTreeSet<_> = edges.iter().map(|edge| edge.first).collect();
        let thens: BTreeSet<_> = edges.iter().map(|edge| edge.then).collect();
        let before = edges.len();
        edges.retain(|edge| thens.contains(edge.first) && firsts.contains(edge.then));
        if edges.len() == before {
            break;
        }
    }
    let resources: BTreeSet<_> = edges.iter().map(|edge| edge.first).collect();
    let by: BTreeSet<_> = edges.iter().map(|edge| edge.by).collect();
    (!edges.is_empty()).then(|| {
        let list = |ids: BTreeSet<&str>| ids.into_iter().collect::<Vec<_>>().join(", ");
        let (resources, by) = (list(resources), list(by));
        format!("{resources}: none can start, since these constraints form a cycle: {by}")
    })
}

/// Records in `parts` which primitives the resource consists of, and adds an edge between
/// consecutive members of an ordered group.
fn add_resource<'a>(
    cib: &Cib,
    resource: &'a Resource,
    parts: &mut BTreeMap<&'a str, Vec<&'a str>>,
    edges: &mut Vec<Edge<'a>>,
) {
    let id = resource.attrs().id();
    let own = match resource {
        Resource::Primitive(_) | Resource::Bundle(_) => alloc::vec![id],
        Resource::Group(group) => {
            let members: Vec<_> = group.members.iter().map(|m| m.attrs.id()).collect();
            parts.extend(members.iter().map(|member| (*member, alloc::vec![*member])));
            if meta(cib, &[&group.meta], "ordered").and_then(parse_bool) != Some(false) {
                let pairs = members.windows(2);
                edges.extend(pairs.map(|pair| Edge {
                    first: pair[0],
                    then: pair[1],
                    by: id,
                }));
            }
            members
        }
        Resource::Clone(clone) => {
            add_resource(cib, &clone.child, parts, edges);
            parts
                .get(clone.child.attrs().id())
                .cloned()
                .unwrap_or_default()
        }
    };
    parts.insert(id, own);
}

/// Adds the edges of an order constraint, if it orders start actions.
fn add_order<'a>(
    order: &'a Order,
    parts: &BTreeMap<&str, Vec<&'a str>>,
    edges: &mut Vec<Edge<'a>>,
) {
    let attrs = &order.attrs;
    let by = attrs.id();
    let starts = |action: Option<&str>| action.is_none_or(|action| action == "start");
    let is_serialize = attrs
        .get("kind")
        .is_some_and(|kind| kind.eq_ignore_ascii_case("serialize"));
    if is_serialize || !starts(attrs.get("first-action")) || !starts(attrs.get("then-action")) {
        return;
    }
    let mut add = |first: &str, then: &str| {
        let of = |id| parts.get(id).into_iter().flatten().copied();
        for first in of(first) {
            // A member of the group on both sides doesn't wait for itself.
            let others = of(then).filter(|then| *then != first);
            edges.extend(others.map(|then| Edge { first, then, by }));
        }
    };
    if let (Some(first), Some(then)) = (attrs.get("first"), attrs.get("then")) {
        add(first, then);
    }
    let sets = order.sets.iter();
    let sets: Vec<&ResourceSet> = sets.filter(|set| starts(set.attrs.get("action"))).collect();
    for set in &sets {
        if set.attrs.get("sequential").and_then(parse_bool) != Some(false) {
            let pairs = set.members.windows(2);
            pairs.for_each(|pair| add(&pair[0], &pair[1]));
        }
    }
    for pair in sets.windows(2) {
        for first in &pair[0].members {
            pair[1].members.iter().for_each(|then| add(first, then));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cib::{Group, Primitive};

    fn loops_of(orders: &[Order]) -> Option<String> {
        let dummy = |id: &str| Primitive::new(id, "ocf:heartbeat:Dummy");
        let mut cib = Cib::default();
        let primitives = ["a", "b", "c"].map(|id| Resource::Primitive(dummy(id)));
        cib.resources.extend(primitives);
        let group = Group::new("g", [dummy("x"), dummy("y")]);
        cib.resources.push(Resource::Group(group));
        for (index, order) in orders.iter().enumerate() {
            let mut order = order.clone();
            order.attrs.set("id", &format!("o{index}"));
            cib.constraints.push(Constraint::Order(order));
        }
        loops(&cib)
    }

    #[test]
    fn order_cycles_are_found() {
        let order = Order::new;
        assert_eq!(loops_of(&[order("a", "b"), order("b", "c")]), None);
        assert_eq!(loops_of(&[order("a", "g"), order("x", "b")]), None);
        assert_eq!(
            loops_of(&[order("a", "b"), order("b", "a"), order("b", "c")]).unwrap(),
            "a, b: none can start, since these constraints form a cycle: o0, o1"
        );
        assert_eq!(
            loops_of(&[order("y", "a"), order("a", "x")]).unwrap(),
            "a, x, y: none can start, since these constraints form a cycle: g, o0, o1"
        );
        let set = ResourceSet::new(["a", "b", "c"]);
        assert!(loops_of(&[Order::of_sets([set]), order("c", "a")]).is_some());
        let mut stops = order("b", "a");
        stops.attrs.set("first-action", "stop");
        assert_eq!(loops_of(&[order("a", "b"), stops]), None);
    }

    #[test]
    fn the_resource_defaults_can_make_groups_unordered() {
        for (ordered, has_cycle) in [("true", true), ("false", false)] {
            let text = format!(
                "<cib validate-with=\"pacemaker-3.7\" epoch=\"1\" num_updates=\"0\" admin_epoch=\"0\"><configuration>\
<crm_config/><nodes/><resources><group id=\"g\"><primitive id=\"a\" class=\"systemd\" type=\"a\"/>\
<primitive id=\"b\" class=\"systemd\" type=\"b\"/></group></resources><constraints><rsc_order id=\"o\" first=\"b\" then=\"a\"/>\
</constraints><rsc_defaults><meta_attributes id=\"m\"><nvpair id=\"p\" name=\"ordered\" value=\"{ordered}\"/></meta_attributes>\
</rsc_defaults></configuration><status/></cib>"
            );
            let cib = Cib::parse("cib.xml", &text).unwrap().cib;
            assert_eq!(loops(&cib).is_some(), has_cycle, "ordered={ordered}");
        }
    }
}
