//! Finds settings that are valid but have no effect, either because ringwright ignores them or
//! because they are in the wrong place.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::values::{Pair, meta, pairs};
use crate::cib::Cib;
use crate::cib::agent::Agent;
use crate::cib::options::{new_name, unused};
use crate::cib::primitive::{
    WithMeta, agent, is_inside_unmanaged_parent, meta as meta_value, primitives,
};
use crate::cib::value::{is_true, parse_bool};

/// Meta-attributes that only a clone reads.
const CLONE_ONLY: [&str; 12] = [
    "clone-max",
    "clone-min",
    "clone-node-max",
    "globally-unique",
    "interleave",
    "master-max",
    "master-node-max",
    "notify",
    "ordered",
    "promotable",
    "promoted-max",
    "promoted-node-max",
];

/// Describes the options, meta-attributes and node attributes that ringwright's daemon doesn't act
/// on.
pub fn without_effect(cib: &Cib) -> Vec<String> {
    let mut lines = Vec::new();
    for Pair { name, .. } in pairs("", &cib.crm_config) {
        let newer = new_name(name).filter(|newer| cib.option_named(newer).is_some());
        let why = unused(name)
            .map(String::from)
            .or_else(|| Some(format!("{} is set too", newer?)));
        lines.extend(why.map(|why| format!("{name} has no effect: {why}")));
    }
    let has_watchdog = !cib.setting("stonith-watchdog-timeout").time().is_zero();
    if has_watchdog && !cib.setting("stonith-enabled").is_on() {
        lines.push("stonith-watchdog-timeout has no effect: fencing is disabled".into());
    }
    let all = primitives(cib);
    let operations = all.iter().flat_map(|(primitive, _)| {
        let of = primitive.attrs.id();
        primitive.operations.iter().flat_map(move |op| {
            let attributes = op
                .attrs
                .iter()
                .map(move |(name, value)| Pair { of, name, value });
            attributes.chain(pairs(of, &op.meta))
        })
    });
    let named = meta(cib)
        .into_iter()
        .chain(operations)
        .chain(pairs("operation defaults", &cib.op_defaults));
    // `record-pending=true` needs no warning, because ringwright always shows the actions in
    // progress.
    let named = named.filter(|pair| pair.name != "record-pending" || !is_true(Some(pair.value)));
    lines.extend(named.filter_map(|Pair { of, name, .. }| {
        Some(format!("{of}: {name} has no effect: {}", unused(name)?))
    }));
    for (primitive, _) in &all {
        let misplaced = pairs(primitive.attrs.id(), &primitive.meta)
            .filter(|pair| CLONE_ONLY.contains(&pair.name));
        lines.extend(misplaced.map(|Pair { of, name, value }| {
            format!("{of}: {name} has no effect on the resource itself: `ringwright resource meta CLONE {name}={value}` sets it for its clone")
        }));
    }
    lines.extend(
        all.iter()
            .flat_map(|primitive| in_operations(cib, primitive)),
    );
    for (primitive, _) in all
        .iter()
        .filter(|(_, sets)| is_inside_unmanaged_parent(cib, sets))
    {
        let id = primitive.attrs.id();
        lines.push(format!(
            "{id} is neither started nor stopped: the group or clone around it is unmanaged"
        ));
    }
    for node in &cib.nodes {
        let attributes = pairs(
            node.attrs.get("uname").unwrap_or_default(),
            &node.attributes,
        );
        let modes = attributes.filter(|pair| {
            matches!(pair.name, "standby" | "maintenance") && parse_bool(pair.value).is_none()
        });
        lines.extend(modes.map(|Pair { of, name, value }| {
            format!("{of}: {name}={value} has no effect: it takes true, false")
        }));
    }
    lines.dedup();
    lines
}

/// Describes the options of a resource's operations that don't apply to it, or are misspelt.
fn in_operations(cib: &Cib, (primitive, sets): &WithMeta<'_>) -> Vec<String> {
    let of = primitive.attrs.id();
    let is_set = |name| meta_value(cib, sets, name).is_some();
    let mut lines = Vec::new();
    for op in &primitive.operations {
        let lacks = match op.attrs.get("on-fail") {
            Some("restart-container") if !is_set("container") => {
                Some("restart-container has no effect: it has no container")
            }
            Some("demote") if !is_set("promotable") && op.attrs.get("role").is_none() => {
                Some("demote has no effect: it is not promotable")
            }
            _ => None,
        };
        lines.extend(lacks.map(|why| format!("{of}: on-fail={why}")));
        // crmsh turns every option that it doesn't know into a parameter for the agent, so misspelt
        // options end up here.
        let is_usual =
            |name: &str| ["OCF_CHECK_LEVEL", "depth"].contains(&name) || name.starts_with("trace_");
        let others = pairs(of, &op.params).filter(|pair| !is_usual(pair.name));
        lines.extend(others.map(|Pair { name, .. }| {
            format!("{of}: {name} is no option of operations, and only goes to the agent")
        }));
    }
    lines
}

/// Describes promotable clones without `notify=true` whose agent `needs` notifications.
pub fn missing_notifications(cib: &Cib, mut needs: impl FnMut(&Agent) -> bool) -> Vec<String> {
    let lacks = |(primitive, sets): (_, Vec<_>)| {
        let is_on = |name| is_true(meta_value(cib, &sets, name));
        let agent = agent(cib, primitive)
            .ok()
            .filter(|_| is_on("promotable") && !is_on("notify"))?;
        let id = primitive.attrs.id();
        needs(&agent).then(|| format!("{id}: {agent} learns of the other instances by notifications, but its clone lacks notify=true"))
    };
    primitives(cib).into_iter().filter_map(lacks).collect()
}
