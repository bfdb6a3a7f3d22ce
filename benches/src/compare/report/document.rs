//! The comparison's report as a list of blocks, independent of its format.
//!
//! The same blocks are printed on the terminal, and written as an HTML page, a text file and SVG
//! charts.

use std::io::{self, Write};
use std::path::Path;

use ringwright_conf::term::{Failure, width};
use ringwright_run::bench::table::{Table, wrapped};
use ringwright_run::pages::html::{self, Page};

/// The most columns of any line of text.
const WIDTH: usize = 100;

/// A part of a report.
pub(super) enum Block {
    /// The heading of a section.
    Heading(String),
    /// A paragraph.
    Text(String),
    /// A table.
    Table(Table),
    /// The name of a chart's own file without the extension, and the chart as SVG.
    Chart(String, String),
}

/// A whole report.
#[derive(Default)]
pub(in crate::compare) struct Document(pub(super) Vec<Block>);

impl Document {
    pub(super) fn heading(&mut self, text: impl Into<String>) {
        self.0.push(Block::Heading(text.into()));
    }

    pub(super) fn text(&mut self, text: impl Into<String>) {
        self.0.push(Block::Text(text.into()));
    }

    /// Writes the page, the text and each chart into a directory, and prints the text. The page
    /// begins with the charts.
    pub(in crate::compare) fn publish(&self, directory: &Path) -> Result<(), Failure> {
        let mut page = Page::new("Membership convergence");
        let mut blocks: Vec<_> = self.0.iter().collect();
        blocks.sort_by_key(|block| !matches!(block, Block::Chart(..)));
        for block in blocks {
            match block {
                Block::Heading(text) => _ = page.heading(text),
                Block::Text(text) => _ = page.text(text),
                Block::Table(table) => table.add_to(&mut page),
                Block::Chart(name, svg) => {
                    page.chart(svg);
                    html::write(&directory.join(format!("{name}.svg")), svg)?;
                }
            }
        }
        let index = directory.join("index.html");
        page.write(&index)?;
        let mut plain = anstream::StripStream::new(Vec::new());
        self.print(&mut plain, WIDTH)?;
        html::write(
            &directory.join("results.txt"),
            &String::from_utf8(plain.into_inner())?,
        )?;
        let out = &mut anstream::stdout().lock();
        self.print(out, width(WIDTH))?;
        writeln!(
            out,
            "The page with plots, beside results.json: {}",
            index.display()
        )?;
        Ok(())
    }

    fn print(&self, out: &mut dyn Write, width: usize) -> io::Result<()> {
        for block in &self.0 {
            match block {
                Block::Heading(text) => writeln!(out, "## {}", wrapped(text, width - 3))?,
                Block::Text(text) => writeln!(out, "{}", wrapped(text, width))?,
                Block::Table(table) => table.print(out)?,
                Block::Chart(..) => continue,
            }
            writeln!(out)?;
        }
        Ok(())
    }
}
