//! Prints the sentences of the benchmarks.

use std::io::{self, Write};

use ringwright_conf::term::width;

use crate::bench::table::wrapped;

/// The most columns of any line.
const WIDTH: usize = 100;

pub fn paragraph(out: &mut dyn Write, text: &str) -> io::Result<()> {
    writeln!(out, "{}", wrapped(text, width(WIDTH)))
}

pub fn list_item(out: &mut dyn Write, text: &str) -> io::Result<()> {
    writeln!(
        out,
        "* {}",
        wrapped(text, width(WIDTH) - 2).replace('\n', "\n  ")
    )
}

/// Prints a paragraph with a label in the margin.
pub fn labelled(out: &mut dyn Write, label: &str, text: &str) -> io::Result<()> {
    const MARGIN: usize = 13;
    let bold = anstyle::Style::new().bold();
    // The further lines of a list's item begin below its text.
    let (mark, text) = text
        .strip_prefix("* ")
        .map_or(("", text), |rest| ("* ", rest));
    let indent = MARGIN + mark.len();
    let text = wrapped(text, width(WIDTH).saturating_sub(indent));
    let text = text.replace('\n', &format!("\n{:indent$}", ""));
    writeln!(out, "{bold}{label:MARGIN$}{bold:#}{mark}{text}")
}
