//! Compares configurations while ignoring generated ids and empty sets.
//!
//! The writer uses this to check that a statement reads back as the same element, and the reader to
//! leave unchanged elements alone.

use crate::cib::Cib;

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

/// Returns one line for each XML element of a configuration, in a canonical form: attributes are
/// sorted, and generated ids are left out.
pub(super) fn normalized(cib: &Cib) -> Vec<String> {
    let xml = cib.to_xml();
    let is_relevant = |line: &&str| {
        let name = line.trim().trim_start_matches('<').split([' ', '/']).next();
        let is_set = name.is_some_and(|name| SETS.contains(&name));
        // End tags are dropped, because an element only has a separate end tag if it has children,
        // which may just be empty sets.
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
        .map(|attribute| attribute.trim_end_matches('"'))
        .filter(|attribute| is_named || !attribute.starts_with("id="))
        // `and` is the default, so it makes no difference whether it is written.
        .filter(|attribute| *attribute != "boolean-op=\"and")
        .collect();
    attributes.sort_unstable();
    format!("{name} {}", attributes.join(" "))
}

/// Returns true if two elements are equivalent; `fill` adds each to an empty configuration.
pub(super) fn is_same<T: Clone>(one: &T, other: &T, fill: impl Fn(&mut Cib, T)) -> bool {
    let of = |item: &T| {
        let mut cib = Cib::default();
        fill(&mut cib, item.clone());
        normalized(&cib)
    };
    of(one) == of(other)
}
