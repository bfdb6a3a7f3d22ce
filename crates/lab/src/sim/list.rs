//! Lists all scenarios.

use std::io::{self, Write};

use anstyle::Style;
use ringwright_command::wrapped;
use ringwright_sims::scenario::{self, Options, Scenario};
use ringwright_sims::{Implementation, Step, Turmoil, World};
use serde_json::json;

use super::name::RANDOM;

const BOLD: Style = Style::new().bold();
/// Width of the descriptions in characters.
const WIDTH: usize = 52;

/// A row of the list.
struct Row {
    name: &'static str,
    sentence: &'static str,
    implementations: Vec<Implementation>,
    /// Implementations supported on [`Step`].
    step: Vec<Implementation>,
    /// Implementations supported on [`Turmoil`].
    turmoil: Vec<Implementation>,
}

fn rows() -> Vec<Row> {
    let mut rows: Vec<Row> = scenario::all().into_iter().map(row).collect();
    let ours = vec![Implementation::Ringwright];
    rows.push(Row {
        name: RANDOM,
        sentence: "random faults and messages for 2 to 7 nodes, then a quiet period, in which all must form one ring",
        implementations: ours.clone(),
        step: ours,
        turmoil: Vec::new(),
    });
    rows
}

fn row(scenario: &'static Scenario) -> Row {
    let on =
        |supports: fn(&ringwright_sims::Settings, &ringwright_sims::script::Script) -> bool| {
            let implementations = scenario.implementations.iter().copied();
            let runs = |implementation: &Implementation| {
                let case = scenario.case(0, &Options::new(*implementation));
                supports(&case.settings, &case.script)
            };
            implementations.filter(runs).collect()
        };
    Row {
        name: scenario.name,
        sentence: scenario.sentence,
        implementations: scenario.implementations.to_vec(),
        step: on(|settings, script| Step::supports(settings, script).is_ok()),
        turmoil: on(|settings, script| Turmoil::supports(settings, script).is_ok()),
    }
}

/// Prints the scenarios as a table.
pub(crate) fn table(out: &mut dyn Write) -> io::Result<()> {
    writeln!(
        out,
        "{BOLD}{:<20} {:<WIDTH$} {:<17} Engines{BOLD:#}",
        "Name", "What happens", "Implementations"
    )?;
    for row in rows() {
        let sentence = wrapped(row.sentence, WIDTH);
        let implementations = words(&row.implementations, &Implementation::ALL);
        let engines = engines(&row);
        let mut lines = sentence.lines();
        let first = lines.next().unwrap_or_default();
        let Row { name, .. } = row;
        writeln!(
            out,
            "{BOLD}{name:<20}{BOLD:#} {first:<WIDTH$} {implementations:<17} {engines}"
        )?;
        for line in lines {
            writeln!(out, "{:<20} {line}", "")?;
        }
    }
    let all = Implementation::ALL.map(Implementation::as_str).join(", ");
    writeln!(
        out,
        "\nThe implementations are corosync's and ringwright's own: {all}."
    )?;
    writeln!(
        out,
        "master1 to master3 are nodes 1 to 3; the report's corosync.conf names them primary, secondary, terciary.\n\
         On another file they are the first node, the second, and all others."
    )
}

/// Returns `all`, or the names.
fn words(implementations: &[Implementation], all: &[Implementation]) -> String {
    if implementations == all {
        return "all".into();
    }
    let words: Vec<&str> = implementations
        .iter()
        .map(|implementation| implementation.as_str())
        .collect();
    words.join(" ")
}

fn engines(row: &Row) -> String {
    let engines = [("step", &row.step), ("turmoil", &row.turmoil)];
    let supported = engines
        .into_iter()
        .filter(|(_, implementations)| !implementations.is_empty());
    let supported = supported.map(|(engine, implementations)| {
        if *implementations == row.implementations {
            engine.to_owned()
        } else {
            format!(
                "{engine} ({})",
                words(implementations, &Implementation::ALL)
            )
        }
    });
    supported.collect::<Vec<_>>().join(" ")
}

/// Prints one JSON object per line.
pub(crate) fn json(out: &mut dyn Write) -> io::Result<()> {
    for row in rows() {
        let Row {
            name,
            sentence,
            implementations,
            step,
            turmoil,
        } = row;
        let object = json!({
            "name": name, "sentence": sentence, "implementations": implementations,
            "engines": {"step": step, "turmoil": turmoil},
        });
        writeln!(out, "{object}")?;
    }
    Ok(())
}
