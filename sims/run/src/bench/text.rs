//! Prints the sentences of the benchmarks.

use std::io::{self, Write};

use ringwright_conf::term::width;

use crate::bench::table::wrapped;

/// The most columns of any line.
const WIDTH: usize = 100;

/// Wraps a text that begins in column `indent`, and indents its further lines to that column. No
/// line goes beyond column `width`.
pub fn hanging(text: &str, indent: usize, width: usize) -> String {
    wrapped(text, width.saturating_sub(indent)).replace('\n', &format!("\n{:indent$}", ""))
}

pub fn paragraph(out: &mut dyn Write, text: &str) -> io::Result<()> {
    writeln!(out, "{}", wrapped(text, width(WIDTH)))
}

pub fn list_item(out: &mut dyn Write, text: &str) -> io::Result<()> {
    writeln!(out, "* {}", hanging(text, 2, width(WIDTH)))
}

/// Prints a paragraph with a label in the margin.
pub fn labelled(out: &mut dyn Write, label: &str, text: &str) -> io::Result<()> {
    const MARGIN: usize = 13;
    let bold = anstyle::Style::new().bold();
    // The further lines of a list's item begin below its text.
    let (mark, text) = text
        .strip_prefix("* ")
        .map_or(("", text), |rest| ("* ", rest));
    let text = hanging(text, MARGIN + mark.len(), width(WIDTH));
    writeln!(out, "{bold}{label:MARGIN$}{bold:#}{mark}{text}")
}
