//! The output of `ringwright place --why RESOURCE --node NODE`: which changes would put the
//! resource on that node.
//!
//! `remedy` proposes candidates. This module applies them to a copy of the CIB and runs the
//! scheduler again, to find a small set that works.

use std::collections::BTreeSet;
use std::io::{self, Write};

use ringwright_conf::term::Failure;
use ringwright_scheduler::cib::primitive::base_id;
use ringwright_scheduler::cib::{Cib, INFINITY, Resource};
use ringwright_scheduler::{Options, Overview, Role, active};

use super::colocation::{is_promotable, top_level};
use super::remedy::{Remedy, candidate_remedies, last_resorts, preference};
use super::{BAD, CAREFUL, GOOD, PlacedCluster, TITLE, is_run_by_ringwright, plan};

/// What the user wants: a resource running, or promoted, on a node.
struct Goal<'a> {
    /// The name of the input, which tells whether ringwright or Pacemaker manages the cluster.
    file: &'a str,
    /// The ids of the primitives, or of the bundle, that must all be on the node.
    names: Vec<&'a str>,
    /// The name of the node.
    node: &'a str,
    /// True if the resource must be promoted there.
    promoted: bool,
    /// The options for the scheduler.
    options: Options,
    /// The number of steps that can never run in the unchanged plan. A change must not add to them.
    stuck: usize,
}

impl Goal<'_> {
    /// Returns true if the planned actions reach the goal, and no more of them get stuck.
    fn is_met(&self, cib: &Cib) -> bool {
        plan(self.file, cib, &self.options).is_ok_and(|placed| {
            let graph = &placed.graph;
            graph.stuck().len() <= self.stuck && self.holds(&graph.simulate(cib))
        })
    }

    /// Returns true if the goal is reached in the state `after`.
    fn holds(&self, after: &Cib) -> bool {
        let active = active(after, &self.options).unwrap_or_default();
        let is_active_here = |name: &&str| {
            let mut here = active.iter().filter(|it| *it.node == *self.node);
            here.any(|it| {
                base_id(&it.resource) == *name && (!self.promoted || it.role == Role::Promoted)
            })
        };
        self.names.iter().all(is_active_here)
    }

    /// Returns true if the goal is met once all these remedies are applied to a copy of `cib`.
    fn is_met_by(&self, cib: &Cib, remedies: &[&Remedy]) -> bool {
        let mut changed = cib.clone();
        for remedy in remedies {
            remedy.apply(&mut changed);
        }
        self.is_met(&changed)
    }
}

/// Explains what would put `resource` on `node`.
pub(super) fn explain(
    out: &mut dyn Write,
    placed: &PlacedCluster<'_>,
    before: &Overview,
    resource: &str,
    node: &str,
) -> Result<(), Failure> {
    let missing = |what: &str, name: &str| {
        Failure::new(format!("{}: there is no {what} `{name}`", placed.name))
    };
    let outer = top_level(placed.cib, resource).ok_or_else(|| missing("resource", resource))?;
    let mut nodes = before.nodes.iter();
    let there = nodes.find(|it| *it.name == *node);
    let there = there.ok_or_else(|| missing("node", node))?;
    let mut goal = Goal {
        file: placed.name,
        names: active_names(outer, resource),
        node,
        promoted: false,
        options: Options {
            scores: false,
            ..*placed.options
        },
        stuck: placed.placement.graph.stuck().len(),
    };
    if goal.holds(placed.after) {
        // The resource runs there already. For a promotable clone, the user must then be asking
        // about its promotion.
        goal.promoted = is_promotable(before, outer.attrs().id());
        if !goal.promoted || goal.holds(placed.after) {
            writeln!(
                out,
                "{TITLE}{resource}{TITLE:#} will run on {GOOD}{node}{GOOD:#} without a change"
            )?;
            return Ok(());
        }
    }
    let there_is = if goal.promoted { "promoted on" } else { "on" };
    writeln!(
        out,
        "{TITLE}{resource}{TITLE:#} will {}, not {there_is} {node}",
        describe_placement(placed, &goal)
    )?;
    let id = outer.attrs().id();
    let remedies = || {
        let preference = preference(placed.cib, id, node, INFINITY, goal.promoted);
        candidate_remedies(placed, before, outer, there, preference)
    };
    let mut found = search(placed.cib, &goal, id, remedies());
    if found.is_empty() {
        let mut more = remedies();
        more.extend(last_resorts(placed.cib, outer));
        found = search(placed.cib, &goal, id, more);
    }
    if found.is_empty() {
        return Ok(explain_reasons_against(out, placed, &goal)?);
    }
    let title = match found.len() {
        1 => "this change puts it there",
        _ => "these changes together put it there",
    };
    writeln!(out, "  {title}:")?;
    let program = configuration_tool(placed);
    for remedy in found {
        let command = remedy
            .command
            .map_or_else(String::new, |command| format!(": `{program} {command}`"));
        writeln!(out, "    {GOOD}{}{GOOD:#}{command}", remedy.what)?;
    }
    Ok(())
}

/// Returns the first change that suffices, or else a minimal set that does together; empty if even
/// all changes don't suffice.
fn search(cib: &Cib, goal: &Goal<'_>, id: &str, mut remedies: Vec<Remedy>) -> Vec<Remedy> {
    let is_enough = |remedy: &Remedy| goal.is_met_by(cib, &[remedy]);
    let preference = remedies.iter().position(|remedy| remedy.is_preference);
    let is_enough_with_preference = |remedy: &Remedy| {
        preference.is_some_and(|preference| goal.is_met_by(cib, &[remedy, &remedies[preference]]))
    };
    if let Some(place) = remedies.iter().position(is_enough) {
        remedies = vec![remedies.swap_remove(place)];
    } else if let Some(place) = remedies.iter().position(is_enough_with_preference) {
        let mut number = 0..;
        remedies.retain(|remedy| number.next() == Some(place) || remedy.is_preference);
    } else if !goal.is_met_by(cib, &remedies.iter().collect::<Vec<_>>()) {
        return Vec::new();
    }
    // Drop unnecessary changes, the most invasive first.
    for place in (0..remedies.len()).rev() {
        let left_out = remedies.remove(place);
        if !goal.is_met_by(cib, &remedies.iter().collect::<Vec<_>>()) {
            remedies.insert(place, left_out);
        }
    }
    if let Some(place) = remedies.iter().position(|remedy| remedy.is_preference) {
        remedies.remove(place);
        let least = lowest_sufficient_preference(cib, goal, id, &remedies);
        remedies.insert(place, least);
    }
    remedies
}

/// Returns the preference with the lowest score that suffices together with the other changes,
/// found by binary search.
fn lowest_sufficient_preference(cib: &Cib, goal: &Goal<'_>, id: &str, others: &[Remedy]) -> Remedy {
    let preference = |score| preference(cib, id, goal.node, score, goal.promoted);
    let (mut low, mut high) = (0, INFINITY);
    while high - low > 1 {
        let middle = low + (high - low) / 2;
        let preference = preference(middle);
        let all: Vec<&Remedy> = others.iter().chain([&preference]).collect();
        if goal.is_met_by(cib, &all) {
            high = middle;
        } else {
            low = middle;
        }
    }
    preference(high)
}

/// Returns the names under which a resource is active.
fn active_names<'a>(outer: &'a Resource, resource: &'a str) -> Vec<&'a str> {
    let plain = base_id(resource);
    let members = |resource: &'a Resource| match resource {
        Resource::Group(group) => group.members.iter().map(|it| it.attrs.id()).collect(),
        other => vec![other.attrs().id()],
    };
    let all = match outer {
        Resource::Clone(clone) => members(&clone.child),
        other => members(other),
    };
    if all.contains(&plain) {
        vec![plain]
    } else {
        all
    }
}

/// Describes where the resource will run, or be promoted, without any change.
fn describe_placement(placed: &PlacedCluster<'_>, goal: &Goal<'_>) -> String {
    let active = active(placed.after, placed.options).unwrap_or_default();
    let own = active.iter().filter(|it| {
        goal.names.contains(&base_id(&it.resource)) && (!goal.promoted || it.role == Role::Promoted)
    });
    let nodes: BTreeSet<&str> = own.map(|it| &*it.node).collect();
    let nodes: Vec<&str> = nodes.into_iter().collect();
    match (&nodes[..], goal.promoted) {
        ([], true) => "be promoted nowhere".to_owned(),
        ([], false) => "run nowhere".to_owned(),
        (nodes, true) => format!("be promoted on {}", nodes.join(", ")),
        (nodes, false) => format!("run on {}", nodes.join(", ")),
    }
}

/// Lists the remaining reasons against the node.
fn explain_reasons_against(
    out: &mut dyn Write,
    placed: &PlacedCluster<'_>,
    goal: &Goal<'_>,
) -> io::Result<()> {
    writeln!(out, "  {CAREFUL}no known change puts it there{CAREFUL:#}")?;
    let reasons = placed.placement.reasons.iter().filter(|reason| {
        let own = goal.names.contains(&base_id(&reason.resource));
        own && *reason.node == *goal.node && reason.after.is_none_or(|score| score < 0)
    });
    let mut reasons: BTreeSet<String> = reasons
        .map(|reason| format!("{} {}", reason.amount(), reason.cause))
        .collect();
    if reasons.is_empty() {
        let changes = placed.placement.changes.iter();
        let own = changes.filter(|it| goal.names.contains(&base_id(&it.resource)));
        reasons.extend(own.filter_map(|it| it.reason.clone()));
    }
    for reason in reasons {
        writeln!(out, "    {BAD}{reason}{BAD:#}")?;
    }
    Ok(())
}

/// Returns the program that configures this cluster.
fn configuration_tool(placed: &PlacedCluster<'_>) -> &'static str {
    if is_run_by_ringwright(placed.name, placed.cib) {
        "ringwright"
    } else {
        "pcs"
    }
}
