//! The output of `ringwright place --why RESOURCE`: each node's score and its parts, why the
//! winning node was chosen, and what each action waits for.

use std::io::{self, Write};

use ringwright_conf::term::Failure;
use ringwright_scheduler::cib::edit::constraint::naming;
use ringwright_scheduler::cib::{INFINITY, Resource, Score};
use ringwright_scheduler::{
    IneffectiveConstraint, NodeOverview, Overview, Reason, ResourceKind, ResourceOverview, Verb,
};

use super::colocation::{missing_colocations, top_level};
use super::graph::{label, name};
use super::status::condition;
use super::text::{self, LACKS_FENCING};
use super::{BAD, CAREFUL, FAINT, GOOD, PlacedCluster, TITLE, promotion};

/// Explains a resource and its members: each node's score and its reasons, how the node was chosen,
/// and what each action depends on.
pub(super) fn explain(
    out: &mut dyn Write,
    placed: &PlacedCluster<'_>,
    before: &Overview,
    resource: &str,
) -> Result<(), Failure> {
    let mut found = Vec::new();
    for r in &before.resources {
        find(r, resource, false, &mut found);
    }
    if found.is_empty() {
        return Err(Failure::new(format!(
            "{}: there is no resource `{resource}`",
            placed.name
        )));
    }
    promotion::explain(out, placed, before, resource)?;
    for (index, r) in found.iter().enumerate() {
        if index > 0 {
            writeln!(out)?;
        }
        let targets = targets(placed, r);
        explain_one(out, placed, before, r, &targets)?;
    }
    print_ineffective_constraints(out, placed, before, resource)?;
    Ok(text::print_stuck_steps(
        out,
        &placed.placement.graph,
        placed.cib,
        placed.options,
    )?)
}

/// Lists the resource's constraints that have no effect or lack a colocation.
fn print_ineffective_constraints(
    out: &mut dyn Write,
    placed: &PlacedCluster<'_>,
    before: &Overview,
    resource: &str,
) -> io::Result<()> {
    let outer = top_level(placed.cib, resource);
    let ids = outer.map_or_else(|| vec![resource], Resource::ids);
    let own: Vec<&str> = ids.iter().flat_map(|id| naming(placed.cib, id)).collect();
    let own = |idle: &&IneffectiveConstraint| own.contains(&&*idle.constraint);
    for idle in placed.ineffective.iter().filter(own) {
        writeln!(out, "  {CAREFUL}{idle}{CAREFUL:#}")?;
    }
    for line in missing_colocations(placed.cib, before, placed.ineffective, resource) {
        writeln!(out, "  {CAREFUL}{line}{CAREFUL:#}")?;
    }
    Ok(())
}

/// Returns the nodes on which a resource will run after the plan.
fn targets<'a>(placed: &'a PlacedCluster<'_>, r: &'a ResourceOverview) -> Vec<&'a str> {
    let changes = &placed.placement.changes;
    let change = changes.iter().find(|c| c.resource == r.id && !c.blocked);
    match change.map(|c| (c.verb, c.dest.as_ref().or(c.source.as_ref()))) {
        Some((Verb::Stop, _)) => Vec::new(),
        Some((_, Some(node))) => vec![&**node],
        _ => r.nodes.iter().map(|n| &**n).collect(),
    }
}

/// Finds resources by name, including the instances of a clone, each followed by its members.
fn find<'a>(
    r: &'a ResourceOverview,
    name: &str,
    within: bool,
    found: &mut Vec<&'a ResourceOverview>,
) {
    let is_instance = || {
        let rest = r.id.strip_prefix(name).and_then(|r| r.strip_prefix(':'));
        rest.is_some_and(|number| number.bytes().all(|b| b.is_ascii_digit()))
    };
    let within = within || *r.id == *name || is_instance();
    if within {
        found.push(r);
    }
    for child in &r.children {
        find(child, name, within, found);
    }
}

/// Prints the explanation for one resource or instance, which will run on `targets`.
fn explain_one(
    out: &mut dyn Write,
    placed: &PlacedCluster<'_>,
    before: &Overview,
    r: &ResourceOverview,
    targets: &[&str],
) -> io::Result<()> {
    let primitive = r.kind == ResourceKind::Primitive;
    match targets {
        _ if !primitive => writeln!(out, "{TITLE}{}{TITLE:#}", r.id)?,
        [] => writeln!(out, "{TITLE}{}{TITLE:#} will not run", r.id)?,
        _ => {
            let targets = targets.join(", ");
            writeln!(
                out,
                "{TITLE}{}{TITLE:#} will run on {GOOD}{targets}{GOOD:#}",
                r.id
            )?;
        }
    }
    let rows = rows(placed, before, r);
    print_scores(out, &rows, targets)?;
    if primitive {
        if before.lacks_fencing && targets.is_empty() {
            writeln!(out, "  {CAREFUL}{LACKS_FENCING}{CAREFUL:#}")?;
        } else {
            writeln!(out, "  {}", print_choice(&rows, r, targets))?;
        }
        print_changes(out, placed, r)?;
        print_dependencies(out, placed, r)?;
    }
    Ok(())
}

/// One line in the table of a resource's scores.
struct Row<'a> {
    /// The node.
    node: &'a NodeOverview,
    /// The resource's final score there; `None` if the scheduler gave it none.
    score: Option<Score>,
    /// The contributions to the score, in the order in which they were applied.
    reasons: Vec<&'a Reason>,
}

impl Row<'_> {
    /// Returns true if the node can take resources.
    fn usable(&self) -> bool {
        let n = self.node;
        n.online && !n.unclean && !n.standby && !n.pending && !n.shutting_down && !n.maintenance
    }
}

/// Returns a row for each node, with its final score.
fn rows<'a>(
    placed: &'a PlacedCluster<'_>,
    before: &'a Overview,
    r: &ResourceOverview,
) -> Vec<Row<'a>> {
    let (scores, reasons) = (&placed.placement.scores, &placed.placement.reasons);
    let row = |node: &'a NodeOverview| {
        let reasons: Vec<&Reason> = reasons
            .iter()
            .filter(|s| s.resource == r.id && s.node == node.name)
            .collect();
        let listed = scores
            .iter()
            .rev()
            .find(|s| s.resource == r.id && s.node == node.name)
            .map(|s| s.score);
        Row {
            node,
            score: reasons.last().map_or(listed, |reason| reason.after),
            reasons,
        }
    };
    before.nodes.iter().map(row).collect()
}

/// Prints the rows, with the nodes in `targets` highlighted.
fn print_scores(out: &mut dyn Write, rows: &[Row<'_>], targets: &[&str]) -> io::Result<()> {
    let score = |row: &Row<'_>| row.score.map_or_else(|| "-".to_owned(), label::number);
    let width = |cell: &dyn Fn(&Row<'_>) -> usize| rows.iter().map(cell).max().unwrap_or(0);
    let name = width(&|r| r.node.name.chars().count());
    let number = width(&|r| score(r).len());
    let state = width(&|r| condition(r.node).1.len());
    for row in rows {
        let (style, words) = condition(row.node);
        let target = if targets.contains(&&*row.node.name) {
            GOOD
        } else {
            anstyle::Style::new()
        };
        let reasons: Vec<String> = row.reasons.iter().map(|r| format_reason(r)).collect();
        let pad = if reasons.is_empty() { 0 } else { state };
        let gap = if reasons.is_empty() { "" } else { "  " };
        writeln!(
            out,
            "  {target}{:name$}  {:>number$}{target:#}  {style}{words:pad$}{style:#}{gap}{}",
            row.node.name,
            score(row),
            reasons.join(", ")
        )?;
    }
    Ok(())
}

/// Formats a reason such as `+100 location l1`.
fn format_reason(reason: &Reason) -> String {
    let style = match reason.after {
        Some(score) if score <= -INFINITY => BAD,
        None => BAD,
        _ => FAINT,
    };
    format!("{} {style}{}{style:#}", reason.amount(), reason.cause)
}

/// Explains how the node was chosen.
fn print_choice(rows: &[Row<'_>], r: &ResourceOverview, targets: &[&str]) -> String {
    let usable = || rows.iter().filter(|row| row.usable());
    let best = usable().filter_map(|row| row.score).max();
    let Some(best) = best.filter(|score| *score >= 0) else {
        return match targets {
            [] => "no available node has a score of 0 or more".into(),
            _ => "it stays where it is".into(),
        };
    };
    let equal: Vec<&str> = usable()
        .filter(|row| row.score == Some(best))
        .map(|row| &*row.node.name)
        .collect();
    match (targets, &equal[..]) {
        ([], _) => "it is disabled, or its start waits for something impossible".into(),
        _ if r.unmanaged => "it is unmanaged, so it stays where it is".into(),
        ([target], _) if !equal.contains(target) => "it stays where it is".into(),
        ([target], [_]) => format!("{target} has the highest score"),
        ([target], _) if r.nodes.iter().any(|n| **n == **target) => {
            format!("{} are equally good: it stays", equal.join(", "))
        }
        _ => format!(
            "{} are equally good: the one with the fewest resources wins, then the first by name",
            equal.join(", ")
        ),
    }
}

/// Prints the planned actions of a resource, with their reasons.
fn print_changes(
    out: &mut dyn Write,
    placed: &PlacedCluster<'_>,
    r: &ResourceOverview,
) -> io::Result<()> {
    for change in placed
        .placement
        .changes
        .iter()
        .filter(|c| c.resource == r.id)
    {
        let reason = change.reason.as_deref();
        let reason = reason.map_or_else(String::new, |reason| format!(" because of {reason}"));
        let blocked = if change.blocked {
            format!(" is {CAREFUL}blocked{CAREFUL:#}")
        } else {
            String::new()
        };
        writeln!(out, "  {}{blocked}{reason}", change.verb.name())?;
    }
    Ok(())
}

/// Prints the dependencies of each action by name.
fn print_dependencies(
    out: &mut dyn Write,
    placed: &PlacedCluster<'_>,
    r: &ResourceOverview,
) -> io::Result<()> {
    let steps = &placed.placement.graph.steps;
    let name = |place: usize| name(&steps[place]);
    let own = |place: &usize| steps[*place].resource.as_ref() == Some(&r.id);
    for place in placed.placement.graph.sequence().into_iter().filter(own) {
        let waits: Vec<String> = steps[place].waits_for.iter().map(|w| name(*w)).collect();
        let waits = match &waits[..] {
            [] => "at once".to_owned(),
            _ => format!("after {}", waits.join(", ")),
        };
        writeln!(out, "  {} {FAINT}{waits}{FAINT:#}", name(place))?;
    }
    Ok(())
}
