//! Formats one row of a capture's summary, for the modules `summary` and `links`.

use std::io::{self, Write};

use ringwright_conf::term::{width, wrapped};

/// The width of the summary, in columns.
const WIDTH: usize = 80;
/// The width of a row's name with its indentation, in columns.
const NAME_WIDTH: usize = 18;

/// Writes a row of the summary, wrapped to the width of the terminal.
pub(super) fn row(out: &mut dyn Write, name: &str, text: &str) -> io::Result<()> {
    let indent = NAME_WIDTH + 1;
    let text = wrapped(text, width(WIDTH).saturating_sub(indent));
    let text = text.replace('\n', &format!("\n{:indent$}", ""));
    writeln!(out, "  {name:<width$} {text}", width = NAME_WIDTH - 2)
}
