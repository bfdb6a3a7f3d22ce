//! The part of `ringwright place --why` for promotable clones: which instance is promoted, and
//! which scores and constraints decide that.

use std::collections::BTreeSet;
use std::io::{self, Write};

use ringwright_scheduler::cib::primitive::base_id;
use ringwright_scheduler::cib::{Attrs, Cib, Constraint, Expression, Location, Resource, Rule};
use ringwright_scheduler::{Overview, Role, active};

use super::colocation::{is_promotable, top_level};
use super::{GOOD, PlacedCluster, TITLE};

/// Shows where the clone of `resource` is promoted, the constraints on that, and each node's values
/// of the attributes that decide.
pub(super) fn explain(
    out: &mut dyn Write,
    placed: &PlacedCluster<'_>,
    before: &Overview,
    resource: &str,
) -> io::Result<()> {
    let clone = top_level(placed.cib, resource);
    let Some(clone) = clone.filter(|it| is_promotable(before, it.attrs().id())) else {
        return Ok(());
    };
    let (id, ids) = (clone.attrs().id(), clone.ids());
    let active = active(placed.after, placed.options).unwrap_or_default();
    let promoted = active
        .iter()
        .filter(|it| it.role == Role::Promoted && ids.contains(&base_id(&it.resource)));
    let promoted: BTreeSet<&str> = promoted.map(|it| &*it.node).collect();
    match Vec::from_iter(promoted).join(", ") {
        none if none.is_empty() => writeln!(out, "{TITLE}{id}{TITLE:#} will not be promoted")?,
        nodes => writeln!(
            out,
            "{TITLE}{id}{TITLE:#} will be promoted on {GOOD}{nodes}{GOOD:#}"
        )?,
    }
    let locations = locations(placed.cib, clone);
    let rules = locations.iter().flat_map(|it| &it.rules);
    let read: BTreeSet<&str> = rules.flat_map(read_attributes).collect();
    let width = before
        .nodes
        .iter()
        .map(|it| it.name.chars().count())
        .max()
        .unwrap_or(0);
    for node in &before.nodes {
        let value = |name: &str| attribute(placed.cib, &node.name, name);
        let scores = ids.iter().filter_map(|id| value(&format!("master-{id}")));
        let mut words: Vec<_> = scores
            .map(|score| format!("promotion score {score}"))
            .collect();
        if words.is_empty() {
            words.push("no promotion score".into());
        }
        words.extend(read.iter().map(|name| match value(name) {
            Some(value) => format!("{name}={value}"),
            None => format!("{name} is not set"),
        }));
        writeln!(out, "  {:width$}  {}", node.name, words.join(", "))?;
    }
    if !locations.is_empty() {
        let ids: Vec<_> = locations.iter().map(|it| it.attrs.id()).collect();
        writeln!(out, "  constraints on the promotion: {}", ids.join(", "))?;
    }
    writeln!(out)
}

/// Returns the clone's location constraints for the promoted role.
fn locations<'c>(cib: &'c Cib, clone: &Resource) -> Vec<&'c Location> {
    let is_promoted = |attrs: &Attrs| matches!(attrs.get("role"), Some("Promoted" | "Master"));
    let ids = clone.ids();
    let all = cib.constraints.iter().filter_map(|it| match it {
        Constraint::Location(location) => Some(location),
        _ => None,
    });
    all.filter(|it| it.attrs.get("rsc").is_some_and(|id| ids.contains(&id)))
        .filter(|it| is_promoted(&it.attrs) || it.rules.iter().any(|rule| is_promoted(&rule.attrs)))
        .collect()
}

/// Returns the node attributes that a rule reads, except built-in ones.
fn read_attributes(rule: &Rule) -> impl Iterator<Item = &str> {
    let expressions = rule.all_expressions().into_iter();
    let names = expressions.filter_map(|expression| match expression {
        Expression::Rule(inner) => inner.attrs.get("score-attribute"),
        Expression::Attribute(attrs) => {
            attrs.get("attribute").filter(|name| !name.starts_with('#'))
        }
        _ => None,
    });
    names.chain(rule.attrs.get("score-attribute"))
}

/// Returns a node's transient attribute, or else its permanent one.
fn attribute<'c>(cib: &'c Cib, node: &str, name: &str) -> Option<&'c str> {
    let is_it = |attrs: &Attrs| attrs.get("uname") == Some(node);
    let states = cib.status.nodes.iter().filter(|it| is_it(&it.attrs));
    let nodes = cib.nodes.iter().filter(|it| is_it(&it.attrs));
    let mut sets = states
        .flat_map(|it| &it.transient)
        .chain(nodes.flat_map(|it| &it.attributes));
    sets.find_map(|set| set.get(name))
}
