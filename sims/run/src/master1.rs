//! What a plain `cargo run` shows: the split that this project began with, told to someone who has
//! never heard of it. The table comes from simulations, and a test compares the text with it.

use std::collections::BTreeSet;
use std::io::Write;
use std::path::Path;
use std::process::ExitCode;

use ringwright_conf::term::Outcome;
use ringwright_step::timeline::View;
use ringwright_step::{Step, Timeline};

use crate::bench::table::Table;
use crate::bench::text::{labelled, paragraph};
use crate::pages::html::Page;
use crate::pages::story;
use crate::subject::Subject;

const BOLD: anstyle::Style = anstyle::Style::new().bold();
const TITLE: &str = "Why did master1 start in a group of its own?";
const SETTING: &str = "A student ran corosync on three machines. It joins them into a group, \
    called a ring. Only a ring with quorum, that is, with enough members, may hold the floating IP \
    address that clients use. On some days master1 stayed alone. This simulates such a start, with \
    the student's corosync.conf.";
const FAULT: &str = "Another machine, such as a forgotten VM, has master1's IP address too, and \
    gets master2's packets. That is likely, but not proven.";
const WHY: &str = "All members of a ring must reach each other. master2 can't reach master1, so \
    master1 stays out. The other two are a majority, but the file's `two_node: 1`, which is meant \
    for pairs, makes a starting corosync wait for all machines.";
const OURS: &str = "The path is still broken, so master1 or master2 stays out, whichever comes \
    later. But ringwright ignores `two_node` for three machines, so the majority serves.";
const HEAD: [&str; 4] = ["What helps", "quorum", "no quorum", "floating IP"];

/// Returns a row of the table: the rings with and without quorum, and the address's holder.
fn row(label: &str, timeline: &Timeline) -> Vec<String> {
    let names = |nodes: &[u32]| match nodes.len() {
        0 => "nobody".into(),
        count if count == timeline.lanes.len() => "all three".into(),
        _ => nodes
            .iter()
            .map(|id| story::name(timeline, *id))
            .collect::<Vec<_>>()
            .join("+"),
    };
    let views = timeline.outcome().0.into_values().collect::<BTreeSet<_>>();
    let rings = |wanted: bool| {
        let rings = views.iter().filter_map(|view| match view {
            View::Members(members, is_quorate) if *is_quorate == wanted => Some(names(members)),
            _ => None,
        });
        let rings = rings.reduce(|one, next| format!("{one}, {next}"));
        rings.unwrap_or_else(|| names(&[]))
    };
    vec![
        label.into(),
        rings(true),
        rings(false),
        names(&timeline.holders()),
    ]
}

/// Prints the story of the scenario `master1`, and writes it with its pictures to `path`.
///
/// # Panics
/// Panics for any other subject.
pub fn tell(subject: &Subject, path: &Path) -> Outcome {
    let seed = subject.default_seed();
    let reported = subject.run::<Step>(seed)?.timeline;
    let remedies = subject.run_with_remedies::<Step>(seed);
    let (_, ours) = remedies.last().expect("ringwright is the last remedy");
    let mut table = Table::new(HEAD.len(), HEAD.map(String::from).into());
    table.row(row("(as it happened)", &reported));
    for (remedy, run) in &remedies {
        table.row(row(remedy, &run.timeline));
    }

    let mut page = Page::new(TITLE);
    page.text(SETTING).films(&[&reported, &ours.timeline]);
    page.heading("The fault").text(FAULT);
    page.heading("What corosync does").text(WHY);
    page.heading("What ringwright does").text(OURS);
    table.add_to(&mut page);
    page.heading("Every step of each machine");
    for timeline in [&reported, &ours.timeline] {
        page.timeline(&story::software_of(timeline), "", timeline);
    }
    page.write(path)?;

    let out = &mut anstream::stdout().lock();
    writeln!(out, "{BOLD}{TITLE}{BOLD:#}")?;
    paragraph(out, SETTING)?;
    writeln!(out)?;
    labelled(out, "The fault", FAULT)?;
    labelled(out, "corosync", WHY)?;
    labelled(out, "ringwright", OURS)?;
    writeln!(out)?;
    table.print(out)?;
    writeln!(out)?;
    labelled(out, "Pictures", &path.display().to_string())?;
    labelled(
        out,
        "Try next",
        "`cargo run -- --timeline` lists every event, and `cargo run -- --help` other faults.",
    )?;
    labelled(
        out,
        "",
        "`cargo run -- FILE` examines your own corosync.conf.",
    )?;
    Ok(ExitCode::SUCCESS)
}
