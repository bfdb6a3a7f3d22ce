//! Prints the sentences of the benchmarks.

use std::io::{self, Write};

use ringwright_term::width;
use ringwright_trace::bench::table::wrapped;

/// The most columns of any line.
const WIDTH: usize = 100;

pub(super) fn paragraph(out: &mut dyn Write, text: &str) -> io::Result<()> {
    writeln!(out, "{}", wrapped(text, width(WIDTH)))
}

pub(super) fn list_item(out: &mut dyn Write, text: &str) -> io::Result<()> {
    writeln!(
        out,
        "* {}",
        wrapped(text, width(WIDTH) - 2).replace('\n', "\n  ")
    )
}
