//! Finds invalid values of cluster options, meta-attributes, operations and fence devices in an
//! existing configuration.
//!
//! The allowed values are defined in the module `options`.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::cib::options::{OptionError, check_meta, check_option, operation_errors};
use crate::cib::primitive::primitives;
use crate::cib::value::{Strictness, parse_duration};
use crate::cib::{Cib, NvSet, Resource};

/// A name-value pair, with the id of its owner.
pub(super) struct Pair<'a> {
    /// The id of the resource or node that has this pair, or a label such as "resource defaults".
    pub(super) of: &'a str,
    pub(super) name: &'a str,
    pub(super) value: &'a str,
}

pub(super) fn pairs<'a>(of: &'a str, sets: &'a [NvSet]) -> impl Iterator<Item = Pair<'a>> {
    let pairs = sets.iter().flat_map(|set| &set.pairs);
    pairs.filter_map(move |pair| {
        let (name, value) = (pair.get("name")?, pair.get("value")?);
        Some(Pair { of, name, value })
    })
}

/// Returns the meta-attributes of all resources, and their defaults.
pub(super) fn meta(cib: &Cib) -> Vec<Pair<'_>> {
    fn walk<'a>(resource: &'a Resource, found: &mut Vec<Pair<'a>>) {
        found.extend(pairs(resource.attrs().id(), resource.meta()));
        match resource {
            Resource::Group(group) => {
                let members = group.members.iter();
                found.extend(members.flat_map(|member| pairs(member.attrs.id(), &member.meta)));
            }
            Resource::Clone(clone) => walk(&clone.child, found),
            Resource::Primitive(_) | Resource::Bundle(_) => {}
        }
    }
    let mut found: Vec<_> = pairs("resource defaults", &cib.rsc_defaults).collect();
    for resource in &cib.resources {
        walk(resource, &mut found);
    }
    let templates = cib.templates.iter();
    found.extend(templates.flat_map(|template| pairs(template.attrs.id(), &template.meta)));
    found
}

/// Returns the first part of a `pcmk_host_map` that doesn't name a node and its plug. Pacemaker
/// ignores it, and can't fence that node.
fn without_plug(map: &str) -> Option<&str> {
    let mut parts = map.split([';', ' ', '\t']).filter(|part| !part.is_empty());
    parts.find(|part| {
        let pair = part.split_once([':', '=']);
        // A backslash can escape any separator, so a map with a backslash isn't checked.
        !map.contains('\\') && pair.is_none_or(|(node, plug)| node.is_empty() || plug.is_empty())
    })
}

/// Returns the reason why a fence device's parameter would have no effect.
fn device_error(name: &str, value: &str) -> Option<String> {
    match name {
        "pcmk_host_map" => {
            let pair = without_plug(value)?;
            Some(format!(
                "`{pair}` is not a node and its plug: write n1:1;n2:2"
            ))
        }
        // `pcmk_delay_base` may be a list of `node:time` pairs, which isn't checked.
        "pcmk_delay_base" | "pcmk_delay_max"
            if !value.contains(':') && parse_duration(value, Strictness::Documented).is_none() =>
        {
            Some("it takes a time such as 5s".into())
        }
        _ => None,
    }
}

/// Describes each fence device whose host list or host map names an unknown node. A node is known
/// if it is in the configuration or in `seen`.
pub fn unknown_hosts(cib: &Cib, seen: &[&str]) -> Vec<String> {
    let known = |name: &str| {
        let listed = cib.nodes.iter().filter_map(|node| node.attrs.get("uname"));
        let mut names = listed.chain(seen.iter().copied());
        names.any(|known| known.eq_ignore_ascii_case(name))
    };
    let mut descriptions = Vec::new();
    for (primitive, _) in primitives(cib) {
        for Pair { of, name, value } in pairs(primitive.attrs.id(), &primitive.params) {
            let names: Vec<_> = match name {
                "pcmk_host_list" => value.split([' ', ',', ';', '\t']).collect(),
                "pcmk_host_map" if !value.contains('\\') => {
                    let parts = value.split([' ', ';', '\t']);
                    parts
                        .filter_map(|part| Some(part.split_once([':', '='])?.0))
                        .collect()
                }
                _ => continue,
            };
            let mut unknown = names
                .into_iter()
                .filter(|node| !node.is_empty() && !known(node));
            if let Some(node) = unknown.next() {
                descriptions.push(format!("{of}: {name}: unknown node {node}"));
            }
        }
    }
    descriptions
}

/// Describes invalid cluster options, and what applies instead.
pub fn option_errors(cib: &Cib) -> impl Iterator<Item = String> {
    pairs("", &cib.crm_config).filter_map(|Pair { name, value, .. }| {
        match check_option(name, value).err()? {
            // Unknown options are harmless, and other programs store notes there.
            OptionError::Unknown | OptionError::ReadOnly => None,
            error => Some(format!("{name}={value}: {error}; using the default")),
        }
    })
}

/// Describes invalid values.
pub fn value_errors(cib: &Cib) -> Vec<String> {
    let judged = meta(cib)
        .into_iter()
        .filter_map(|Pair { of, name, value }| match check_meta(name, value) {
            Ok(()) | Err(OptionError::Unknown) => None,
            Err(error) => Some(format!("{of}: {name}={value}: {error}")),
        });
    let mut descriptions: Vec<_> = judged.collect();
    for (primitive, _) in primitives(cib) {
        let params = pairs(primitive.attrs.id(), &primitive.params);
        descriptions.extend(params.filter_map(|Pair { of, name, value }| {
            let why = device_error(name, value)?;
            Some(format!("{of}: {name}={value}: {why}"))
        }));
        for op in &primitive.operations {
            let value = |name: &str| {
                let meta = || op.meta.iter().find_map(|set| set.get(name));
                op.attrs.get(name).or_else(meta)
            };
            let (id, called) = (primitive.attrs.id(), value("name").unwrap_or(""));
            let value_errors = operation_errors(value);
            descriptions
                .extend(value_errors.map(|value_error| format!("{id}: {called}: {value_error}")));
        }
    }
    descriptions
}

/// Describes meta-attributes without any effect.
pub fn unknown_meta(cib: &Cib) -> Vec<String> {
    let all = meta(cib).into_iter();
    let unknown = all.filter(|pair| check_meta(pair.name, pair.value) == Err(OptionError::Unknown));
    unknown
        .map(|Pair { of, name, .. }| format!("{of}: unknown meta-attribute {name} has no effect"))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_map_needs_a_plug_per_node() {
        for (map, wrong) in [
            ("n1:1;n2:2,3", None),
            ("n1=1 n2=2;", None),
            ("a\\:b:1", None),
            ("n1:1;n2:", Some("n2:")),
            ("n1:1 n2", Some("n2")),
            (":1", Some(":1")),
        ] {
            assert_eq!(without_plug(map), wrong, "{map}");
        }
    }
}
