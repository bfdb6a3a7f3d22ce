//! Compares configurations, ignoring ids that no other element refers to.

use crate::Cib;

/// Elements that others refer to by id. The ids of all other elements are generated.
const NAMED: [&str; 14] = [
    "node",
    "template",
    "primitive",
    "group",
    "clone",
    "master",
    "bundle",
    "rsc_location",
    "rsc_colocation",
    "rsc_order",
    "rsc_ticket",
    "tag",
    "resource_ref",
    "obj_ref",
];

/// Elements that have no effect if they are empty.
const SETS: [&str; 4] = [
    "instance_attributes",
    "meta_attributes",
    "utilization",
    "operations",
];

/// Returns the elements of a configuration, with their attributes in order.
pub(super) fn normalized(cib: &Cib) -> Vec<String> {
    let xml = cib.to_xml();
    let is_relevant = |line: &&str| {
        let name = line.trim().trim_start_matches('<').split([' ', '/']).next();
        let is_set = name.is_some_and(|name| SETS.contains(&name));
        // An element with an empty set has a separate end tag.
        let is_end = line.trim().starts_with("</");
        !(is_end || is_set && line.ends_with("/>"))
    };
    xml.lines().filter(is_relevant).map(element).collect()
}

fn element(line: &str) -> String {
    let line = line.trim().trim_end_matches("/>").trim_end_matches('>');
    let (name, attributes) = line.split_once(' ').unwrap_or((line, ""));
    let is_named = NAMED.contains(&name.trim_start_matches('<'));
    let mut attributes: Vec<&str> = attributes
        .split("\" ")
        .map(|it| it.trim_end_matches('"'))
        .filter(|it| is_named || !it.starts_with("id="))
        // This is the default.
        .filter(|it| *it != "boolean-op=\"and")
        .collect();
    attributes.sort_unstable();
    format!("{name} {}", attributes.join(" "))
}

/// Returns true if two elements are equivalent; `fill` adds each to an empty configuration.
pub(super) fn is_same<T: Clone>(one: &T, other: &T, fill: impl Fn(&mut Cib, T)) -> bool {
    let of = |it: &T| {
        let mut cib = Cib::default();
        fill(&mut cib, it.clone());
        normalized(&cib)
    };
    of(one) == of(other)
}
