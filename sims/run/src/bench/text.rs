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
