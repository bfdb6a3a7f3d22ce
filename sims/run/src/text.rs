//! Prints the timeline of one simulation on the terminal: events, final states and lost datagrams.
//!
//! The wording comes from `crate::pages::story`; this module does the layout and colours for
//! `ringwright sim run`.

use std::io::{self, Write};

use anstyle::{AnsiColor, Style};
use ringwright_step::Timeline;
use ringwright_step::timeline::View;

use crate::bench::text::hanging;
use crate::pages::story::{self, Kind, StoryEvent};

const BOLD: Style = Style::new().bold();
const DIM: Style = Style::new().dimmed();
const FAULT: Style = AnsiColor::Yellow.on_default().bold();
const BAD: Style = AnsiColor::BrightRed.on_default().bold();
const GOOD: Style = AnsiColor::Green.on_default();
const PLAIN: Style = Style::new();

/// Minimum width of the name column.
const NAME: usize = 8;

/// Prints the events with time, node and description. Without `all`, leaves out steps of the ring
/// protocol and messages of processes.
pub(crate) fn print_story(out: &mut dyn Write, timeline: &Timeline, all: bool) -> io::Result<()> {
    let names = timeline.lanes.iter().map(|lane| lane.name.chars().count());
    let name_width = names.max().unwrap_or(0).max(NAME);
    writeln!(
        out,
        "{BOLD}{:>11}    {:<name_width$}  What{BOLD:#}",
        "Time", "Node"
    )?;
    let wanted = |event: &StoryEvent| all || !matches!(event.kind, Kind::Phase | Kind::Process);
    for event in story::events(timeline).into_iter().filter(wanted) {
        let (style, mark) = match event.kind {
            Kind::Fault => (FAULT, "⚑"),
            Kind::Alarm => (BAD, "⚠"),
            Kind::Broken => (BAD, "✗"),
            Kind::Ring => (PLAIN, " "),
            Kind::Phase | Kind::Process => (DIM, " "),
        };
        let name = event.node.map_or("", |node| story::name(timeline, node));
        let (time, text) = (story::seconds(event.at), &event.text);
        writeln!(
            out,
            "{time:>11}  {style}{mark} {name:<name_width$}  {text}{style:#}"
        )?;
    }
    Ok(())
}

/// Prints a table with every node's final state.
pub(crate) fn print_final_states(out: &mut dyn Write, timeline: &Timeline) -> io::Result<()> {
    let ends = story::final_states(timeline);
    let width = |of: &dyn Fn(&story::FinalState) -> String, least: usize| {
        let widths = ends.iter().map(|end| of(end).chars().count());
        widths.max().unwrap_or(0).max(least)
    };
    let name = width(&|end| end.name.clone(), 4);
    let runs = width(&|end| end.software.clone(), 4);
    let view = width(&|end| story::view(&end.view), 14);
    let state = width(&|end| end.state.clone(), 6);
    let title = format!(
        "{:>4}  {:<name$}  {:<runs$}  {:<view$}  {:<state$}  {:<7}  Floating address",
        "Node", "Name", "Runs", "Its tools show", "Daemon", "Ring"
    );
    writeln!(out, "{BOLD}{title}{BOLD:#}")?;
    for end in &ends {
        let style = match end.view {
            View::Dead => BAD,
            View::Members(_, true) => GOOD,
            _ => PLAIN,
        };
        let shown = story::view(&end.view);
        let floating = if end.floating { "holds it" } else { "" };
        let line = format!(
            "{:>4}  {:<name$}  {:<runs$}  {style}{shown:<view$}{style:#}  {:<state$}  {:<7}  {floating}",
            end.node, end.name, end.software, end.state, end.ring
        );
        writeln!(out, "{}", line.trim_end())?;
    }
    Ok(())
}

/// Describes the end of a run in two sentences: the groups of nodes, and who has the floating
/// address. Nodes are given by name if `by_name` is true, and otherwise by id.
pub fn result(timeline: &Timeline, by_name: bool) -> [String; 2] {
    let call = |&node: &u32| {
        if by_name {
            story::name(timeline, node).to_owned()
        } else {
            node.to_string()
        }
    };
    let list = |nodes: &[u32]| story::list(&nodes.iter().map(call).collect::<Vec<_>>());
    let holders = timeline.holders();
    let address = match holders.len() {
        0 => "nobody has the floating address".to_owned(),
        1 => format!("{} has the floating address", list(&holders)),
        _ => format!("{} have the floating address at once", list(&holders)),
    };
    let outcome = timeline.outcome();
    let groups = if by_name {
        outcome.words_with(list)
    } else {
        outcome.words()
    };
    [groups, address]
}

/// Prints the losses by cause.
pub(crate) fn print_losses(out: &mut dyn Write, timeline: &Timeline) -> io::Result<()> {
    let lost = story::lost(timeline);
    if lost.is_empty() {
        return writeln!(out, "No datagram was lost.");
    }
    let causes = lost
        .iter()
        .map(|lost| lost.cause.to_string().chars().count());
    let cause_width = causes.max().unwrap_or(0).max(5);
    writeln!(
        out,
        "{BOLD}{:>7}  {:<cause_width$}  Packets on each path{BOLD:#}",
        "Lost", "Cause"
    )?;
    for lost in lost {
        let cause = lost.cause.to_string();
        let paths = hanging(&lost.paths, cause_width + 11, 100);
        writeln!(out, "{:>7}  {cause:<cause_width$}  {paths}", lost.count)?;
    }
    Ok(())
}
