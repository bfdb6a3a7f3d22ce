//! `ringwright sim list`: prints all scenarios and kinds of random schedule, as a table or as JSON.

use std::io::{self, Write};

use anstyle::Style;
use ringwright_conf::term::wrapped;
use ringwright_run::SubjectKind;
use ringwright_sims::Implementation;
use serde_json::json;

const BOLD: Style = Style::new().bold();
/// Width of the descriptions in characters.
const WIDTH: usize = 64;

/// Prints the scenarios as a table.
pub(crate) fn table(out: &mut dyn Write) -> io::Result<()> {
    writeln!(
        out,
        "{BOLD}{:<13} {:<WIDTH$} Implementations{BOLD:#}",
        "Name", "What happens"
    )?;
    for kind in SubjectKind::all() {
        let (name, sentence) = (kind.name(), wrapped(kind.sentence(), WIDTH));
        let implementations = words(kind.implementations());
        let mut lines = sentence.lines();
        let first = lines.next().unwrap_or_default();
        writeln!(
            out,
            "{BOLD}{name:<13}{BOLD:#} {first:<WIDTH$} {implementations}"
        )?;
        for line in lines {
            writeln!(out, "{:<13} {line}", "")?;
        }
    }
    let all = Implementation::ALL.map(Implementation::as_str).join(", ");
    writeln!(
        out,
        "\nThe implementations are corosync's and ringwright's own: {all}. Both engines run them all."
    )?;
    writeln!(
        out,
        "master1 to master3 are nodes 1 to 3; the student's file names them primary, secondary, terciary.\n\
         On another file they are the first node, the second, and all others."
    )
}

/// Returns `all`, or the names.
fn words(implementations: &[Implementation]) -> String {
    if implementations == Implementation::ALL {
        return "all".into();
    }
    let words: Vec<&str> = implementations.iter().map(|it| it.as_str()).collect();
    words.join(" ")
}

/// Prints one JSON object per line.
pub(crate) fn json(out: &mut dyn Write) -> io::Result<()> {
    for kind in SubjectKind::all() {
        let object = json!({
            "name": kind.name(), "sentence": kind.sentence(), "implementations": kind.implementations(),
        });
        writeln!(out, "{object}")?;
    }
    Ok(())
}
