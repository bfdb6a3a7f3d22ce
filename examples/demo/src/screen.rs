//! The demo's output: permanent lines, followed by a table of the nodes that is redrawn in place on a terminal.

use std::io::{self, Write};

/// A terminal, or a file to which each table is written once.
pub(crate) struct Screen<'a> {
    /// Where the output goes.
    out: &'a mut dyn Write,
    /// True if the cursor can be moved, so that the table can be redrawn.
    live: bool,
    /// Number of table lines that the next output replaces.
    drawn: usize,
}

impl<'a> Screen<'a> {
    pub(crate) fn new(out: &'a mut dyn Write, live: bool) -> Self {
        Self {
            out,
            live,
            drawn: 0,
        }
    }

    /// Prints a permanent line.
    pub(crate) fn line(&mut self, text: &str) -> io::Result<()> {
        self.erase()?;
        writeln!(self.out, "{text}")?;
        self.out.flush()
    }

    /// Shows a temporary table if it can be replaced later.
    pub(crate) fn draw(&mut self, table: &[String]) -> io::Result<()> {
        if self.live {
            self.keep(table)?;
            self.drawn = table.len();
        }
        Ok(())
    }

    /// Prints a permanent table.
    pub(crate) fn keep(&mut self, table: &[String]) -> io::Result<()> {
        self.erase()?;
        for line in table {
            writeln!(self.out, "{line}")?;
        }
        self.out.flush()
    }

    fn erase(&mut self) -> io::Result<()> {
        match std::mem::take(&mut self.drawn) {
            0 => Ok(()),
            lines => write!(self.out, "\x1b[{lines}A\x1b[J"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_is_redrawn_only_on_a_terminal() {
        let show = |live| {
            let mut out = Vec::new();
            let mut screen = Screen::new(&mut out, live);
            screen.draw(&["one".into(), "two".into()]).unwrap();
            screen.keep(&["three".into()]).unwrap();
            String::from_utf8(out).unwrap()
        };
        assert_eq!(show(true), "one\ntwo\n\x1b[2A\x1b[Jthree\n");
        assert_eq!(show(false), "three\n");
    }
}
