//! The default output of `ringwright place`. It has four parts: the current status, the planned
//! actions, the steps that carry them out, and the resulting status.

use std::io::{self, Write};

use ringwright_scheduler::{
    Change, Cib, Graph, IneffectiveConstraint, Options, Overview, Placement, ResourceOverview,
    Role, ScoreEntry, Verb, overview, place,
};

use super::graph::{label, name, step_cells};
use super::{BAD, CAREFUL, FAINT, GOOD, PlacedCluster, TITLE, status};

/// How many further plans are tried to find out whether Pacemaker stays stuck.
const PLANS_MAX: usize = 5;

/// Prints all four parts, and also the scores if `scores` is set, and any constraints without
/// effect.
pub(super) fn print_all(
    out: &mut dyn Write,
    placed: &PlacedCluster<'_>,
    before: &Overview,
    after: &Overview,
    scores: bool,
) -> io::Result<()> {
    status::print_tables(out, "Current status", before)?;
    writeln!(out)?;
    if scores {
        print_scores(out, &placed.placement.scores)?;
    }
    print_plan(out, placed.placement, before)?;
    writeln!(out)?;
    if !placed.placement.graph.steps.is_empty() {
        print_steps(out, &placed.placement.graph)?;
        print_stuck_steps(out, &placed.placement.graph, placed.cib, placed.options)?;
        writeln!(out)?;
    }
    if !placed.ineffective.is_empty() {
        without_effect(out, placed.ineffective)?;
        writeln!(out)?;
    }
    status::print_tables(out, "Revised status", after)
}

/// Lists constraints without effect, with the reasons.
fn without_effect(out: &mut dyn Write, idle: &[IneffectiveConstraint]) -> io::Result<()> {
    writeln!(out, "{TITLE}Constraints without effect{TITLE:#}")?;
    for IneffectiveConstraint {
        constraint, reason, ..
    } in idle
    {
        writeln!(out, "  {CAREFUL}{constraint}{CAREFUL:#}: {reason}")?;
    }
    Ok(())
}

/// The reason why nothing is started without a fence device.
pub(super) const LACKS_FENCING: &str = "nothing is started, as fencing is on without a fence device: create one, or set stonith-enabled=false";

/// Prints the planned actions, one per line.
pub(super) fn print_plan(
    out: &mut dyn Write,
    placement: &Placement,
    before: &Overview,
) -> io::Result<()> {
    writeln!(out, "{TITLE}Planned actions{TITLE:#}")?;
    if placement.changes.is_empty() {
        // A configuration without status has no node that is online.
        let why = match before {
            _ if !before.nodes.iter().any(|node| node.online) => {
                "no node is online; simulate online nodes with `--node-up NODE,…`"
            }
            _ if before.lacks_fencing => LACKS_FENCING,
            _ => "all resources are where they belong",
        };
        return writeln!(out, "  none: {why}");
    }
    let rows: Vec<[String; 3]> = placement.changes.iter().map(cells).collect();
    let width = |column: usize| {
        rows.iter()
            .map(|r| r[column].chars().count())
            .max()
            .unwrap_or(0)
    };
    let widths = [width(0), width(1), width(2)];
    for (change, [verb, name, nodes]) in placement.changes.iter().zip(&rows) {
        let style = match change.verb {
            Verb::Fence => BAD,
            Verb::Stop | Verb::Recover | Verb::Demote => CAREFUL,
            Verb::Start | Verb::Promote => GOOD,
            _ => anstyle::Style::new(),
        };
        let reason = reason(change);
        let nodes = if reason.is_empty() {
            nodes.clone()
        } else {
            format!("{nodes:w$}  ", w = widths[2])
        };
        let [v, n, _] = widths;
        writeln!(
            out,
            "  {style}{verb:v$}{style:#}  {name:n$}  {nodes}{reason}"
        )?;
    }
    Ok(())
}

/// Returns the reason for a change, and whether it is blocked.
fn reason(change: &Change) -> String {
    let reason = change.reason.as_deref().unwrap_or_default();
    match (change.blocked, reason) {
        (false, reason) => reason.to_owned(),
        (true, "") => format!("{BAD}blocked{BAD:#}"),
        (true, reason) => format!("{BAD}blocked{BAD:#}: {reason}"),
    }
}

/// Returns the three columns of a planned action: what is done, to which resource, and on which
/// nodes.
fn cells(change: &Change) -> [String; 3] {
    let node = |text: &Option<_>| text.as_ref().map(ToString::to_string);
    let (source, dest) = (node(&change.source), node(&change.dest));
    if change.verb == Verb::Fence {
        return [
            "fence".into(),
            source.unwrap_or_default(),
            change.resource.to_string(),
        ];
    }
    let nodes = match (&source, &dest) {
        (Some(source), Some(dest)) if source != dest => format!("{source} -> {dest}"),
        (Some(node), _) | (None, Some(node)) => node.clone(),
        (None, None) => String::new(),
    };
    let roles = match (change.role, change.next_role) {
        (Some(from), Some(to)) if from != to => format!("{} -> {} ", from.name(), to.name()),
        (Some(role), _) if role != Role::Started => format!("{} ", role.name()),
        _ => String::new(),
    };
    [
        change.verb.name().into(),
        change.resource.to_string(),
        format!("{roles}{nodes}"),
    ]
}

/// Prints the executed steps, in an order that respects their dependencies.
fn print_steps(out: &mut dyn Write, graph: &Graph) -> io::Result<()> {
    writeln!(out, "{TITLE}Steps{TITLE:#}")?;
    let sequence = graph.sequence();
    let mut numbers = vec![0; graph.steps.len()];
    for (number, place) in sequence.iter().enumerate() {
        numbers[*place] = number + 1;
    }
    let rows: Vec<_> = sequence
        .iter()
        .map(|place| step_cells(&graph.steps[*place]))
        .collect();
    let width = |cell: fn(&[String; 3]) -> &String| {
        rows.iter()
            .map(|r| cell(r).chars().count())
            .max()
            .unwrap_or(0)
    };
    let (task, name, node) = (width(|r| &r[0]), width(|r| &r[1]), width(|r| &r[2]));
    let digits = sequence.len().to_string().len();
    for (index, (place, row)) in sequence.iter().zip(&rows).enumerate() {
        let step = &graph.steps[*place];
        let mut after: Vec<usize> = step.waits_for.iter().map(|w| numbers[*w]).collect();
        after.sort_unstable();
        let style = match () {
            () if step.fence.is_some() => BAD,
            () if step.pseudo => FAINT,
            () => anstyle::Style::new(),
        };
        let [what, of, at] = row;
        let line = format!(
            "{:>digits$}  {what:task$}  {of:name$}  {at:node$}",
            index + 1
        );
        if after.is_empty() {
            writeln!(out, "  {style}{}{style:#}", line.trim_end())?;
        } else {
            let after = format_ranges(&after);
            writeln!(
                out,
                "  {style}{line}{style:#}  {FAINT}after {after}{FAINT:#}"
            )?;
        }
    }
    Ok(())
}

/// Returns true if Pacemaker's later plans get stuck as well, and end up repeating. That need not
/// happen, because the steps that it does carry out may remove the cause.
fn stays_stuck(graph: &Graph, cib: &Cib, options: &Options) -> bool {
    let (mut graph, mut cib) = (graph.clone(), cib.clone());
    for _ in 0..PLANS_MAX {
        cib = graph.simulate(&cib);
        match place(&cib, options) {
            Ok(next) if next.graph.steps == graph.steps => return true,
            Ok(next) if !next.graph.stuck().is_empty() => graph = next.graph,
            _ => return false,
        }
    }
    false
}

/// If some steps can never run, says so, and lists what they wait for.
pub(super) fn print_stuck_steps(
    out: &mut dyn Write,
    graph: &Graph,
    cib: &Cib,
    options: &Options,
) -> io::Result<()> {
    let steps = match graph.stuck().len() {
        0 => return Ok(()),
        1 => "one step".to_owned(),
        count => format!("{count} steps"),
    };
    if stays_stuck(graph, cib, options) {
        writeln!(
            out,
            "{BAD}Pacemaker gets stuck{BAD:#}: it never carries out {steps}, and makes the same plan again"
        )?;
    } else {
        writeln!(
            out,
            "{CAREFUL}Pacemaker leaves out {steps}{CAREFUL:#}, and then makes another plan"
        )?;
    }
    let shown = overview(cib, options).unwrap_or_default();
    for step in &graph.steps {
        for first in &step.waits_for_unrunnable {
            let why = unmanaged_resource(&shown.resources, first);
            let why = why.map_or_else(String::new, |id| format!(": {id} is unmanaged"));
            let name = name(step);
            writeln!(out, "  {name} waits for {first}, which can't run{why}")?;
        }
    }
    let cycle = graph.cycle();
    let next = cycle.iter().cycle().skip(1);
    for (step, first) in cycle.iter().zip(next) {
        let (step, first) = (&graph.steps[*step], &graph.steps[*first]);
        writeln!(out, "  {} waits for {}", name(step), name(first))?;
    }
    Ok(())
}

/// Returns the resource of an action with the key `ID_TASK_INTERVAL`, if that resource is
/// unmanaged.
fn unmanaged_resource<'a>(resources: &'a [ResourceOverview], key: &str) -> Option<&'a str> {
    resources.iter().find_map(|it| {
        let is_owner = key.rsplitn(3, '_').nth(2) == Some(&*it.id);
        let own = (is_owner && it.unmanaged).then_some(&*it.id);
        own.or_else(|| unmanaged_resource(&it.children, key))
    })
}

/// Formats ascending numbers, with consecutive ones as `3-5`.
fn format_ranges(numbers: &[usize]) -> String {
    let mut parts: Vec<(usize, usize)> = Vec::new();
    for &number in numbers {
        match parts.last_mut() {
            Some((_, last)) if *last + 1 == number => *last = number,
            _ => parts.push((number, number)),
        }
    }
    let parts = parts.iter().map(|(from, to)| match to - from {
        0 => from.to_string(),
        1 => format!("{from}, {to}"),
        _ => format!("{from}-{to}"),
    });
    parts.collect::<Vec<_>>().join(", ")
}

/// Prints the section with all scores.
fn print_scores(out: &mut dyn Write, scores: &[ScoreEntry]) -> io::Result<()> {
    writeln!(out, "{TITLE}Scores{TITLE:#}")?;
    for entry in scores {
        writeln!(out, "  {}", label::score(entry))?;
    }
    writeln!(out)
}

#[cfg(test)]
mod tests {
    use super::format_ranges;

    #[test]
    fn consecutive_numbers_become_ranges() {
        assert_eq!(format_ranges(&[1, 2, 3, 5, 7, 8]), "1-3, 5, 7, 8");
        assert_eq!(format_ranges(&[4]), "4");
    }
}
