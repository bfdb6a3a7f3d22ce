//! [`Outline`], a builder for nested, indented text.
//!
//! The listings of resources, constraints and rules are written with it; their modules add methods
//! to it.

use std::fmt::Write;

use anstyle::Style;

const FAINT: Style = Style::new().dimmed();
const TITLE: Style = Style::new().bold();

/// Text that is built line by line, with a current indentation.
#[derive(Default)]
pub(super) struct Outline {
    /// The text so far.
    pub(super) out: String,
    /// The current indentation, in levels of two spaces.
    pub(super) depth: usize,
}

impl Outline {
    pub(super) fn line(&mut self, line: &str) {
        let _ = writeln!(self.out, "{:1$}{line}", "", self.depth * 2);
    }

    /// Writes a line that ends with an id.
    pub(super) fn line_of(&mut self, line: &str, id: &str) {
        self.line(&format!("{line} {}", id_suffix(id)));
    }

    pub(super) fn title(&mut self, title: &str, more: &str) {
        self.line(&format!("{TITLE}{title}{TITLE:#}{more}"));
    }

    /// Writes indented lines below the last one.
    pub(super) fn write_indented(&mut self, write: impl FnOnce(&mut Self)) {
        self.depth += 1;
        write(self);
        self.depth -= 1;
    }
}

/// Formats an element's id as pcs appends it to a line: `(id:…)`.
pub(super) fn id_suffix(id: &str) -> String {
    format!("{FAINT}(id:{id}){FAINT:#}")
}
