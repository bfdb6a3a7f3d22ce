//! Compares configurations while ignoring generated ids and empty sets.
//!
//! The writer uses this to check that a statement reads back as the same element, and the reader to
//! leave unchanged elements alone.

use crate::cib::Cib;

/// Elements that an operator names. The ids of all other elements are usually generated, so they
/// aren't compared.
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
        // A reference has no content of its own, but stands for that of another set.
        let is_empty = line.ends_with("/>") && !line.contains(" id-ref=\"");
        !(is_end || is_set && is_empty)
    };
    xml.lines()
        .filter(is_relevant)
        .map(canonical_line)
        .collect()
}

fn canonical_line(line: &str) -> String {
    // Without end tags, only the indentation tells how elements are nested.
    let depth = line.len() - line.trim_start().len();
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
    format!("{depth} {name} {}", attributes.join(" "))
}

/// Returns true if two elements are equivalent; `fill` adds each to an empty configuration.
pub(super) fn is_same<T: Clone>(one: &T, other: &T, fill: impl Fn(&mut Cib, T)) -> bool {
    let normalized_alone = |item: &T| {
        let mut cib = Cib::default();
        fill(&mut cib, item.clone());
        normalized(&cib)
    };
    normalized_alone(one) == normalized_alone(other)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_primitive(content: &str) -> Vec<String> {
        let xml = format!(
            "<cib><configuration><resources><primitive id='p' class='lsb' type='t'>{content}\
             </primitive><primitive id='q' class='lsb' type='t'><instance_attributes id='shared'>\
             <nvpair id='n' name='a' value='1'/></instance_attributes></primitive></resources>\
             </configuration></cib>"
        );
        normalized(&Cib::parse("cib.xml", &xml).unwrap().cib)
    }

    #[test]
    fn an_empty_set_is_ignored_but_a_reference_is_not() {
        let plain = of_primitive("");
        assert_eq!(of_primitive("<instance_attributes id='empty'/>"), plain);
        assert_ne!(
            of_primitive("<instance_attributes id-ref='shared'/>"),
            plain
        );
    }

    #[test]
    fn the_nesting_of_rules_counts() {
        let test = "<expression id='e' attribute='a' operation='defined'/>";
        let with = |inner: &str, outer: &str| {
            of_primitive(&format!(
                "<meta_attributes id='m'><rule id='r'><rule id='or' boolean-op='or'>{test}{inner}\
                 </rule>{outer}</rule></meta_attributes>"
            ))
        };
        assert_ne!(with(test, ""), with("", test));
    }
}
