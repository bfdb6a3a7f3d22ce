//! An answer in five lines: the cause, how to check it, what to do, how sure it is, and why.

use std::io::{self, Write};

use anstyle::{AnsiColor, Style};
use ringwright_term::{width, wrapped};
use serde::Serialize;

const WIDTH: usize = 80;

/// Other causes that are shown without `-v`.
const ALTERNATIVES_MAX: usize = 4;

const BOLD: Style = Style::new().bold();
const DIM: Style = Style::new().dimmed();
const COMMAND: Style = AnsiColor::Cyan.on_default();

/// Confidence in an answer; the most certain sorts first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Confidence {
    /// No other cause explains the evidence.
    Certain,
    /// The best explanation of the evidence.
    Likely,
    /// One of several explanations.
    Possible,
    /// The next best to the answer before it, whose check tells the two apart.
    Rival,
}

impl Confidence {
    pub(crate) fn text(self) -> &'static str {
        match self {
            Self::Certain => "certain",
            Self::Likely => "likely",
            Self::Possible | Self::Rival => "possible",
        }
    }
}

/// An answer. Each part but `more` fits a line of 80 columns, if names are short.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Answer {
    #[serde(rename = "sure")]
    pub(crate) confidence: Confidence,
    /// The fault, and its place.
    pub(crate) cause: String,
    /// A command to paste; after `#` the host, and what to look for.
    pub(crate) check: String,
    /// The remedy.
    pub(crate) remedy: String,
    /// The evidence.
    pub(crate) why: String,
    /// Further details; may be empty.
    pub(crate) more: String,
}

impl Answer {
    /// Writes the five parts, each on a line if the terminal is wide enough; with `verbose`, further details.
    pub(crate) fn write(&self, out: &mut dyn Write, verbose: bool) -> io::Result<()> {
        self.write_beside(None, out, verbose)
    }

    fn write_beside(
        &self,
        rival: Option<&Self>,
        out: &mut dyn Write,
        verbose: bool,
    ) -> io::Result<()> {
        part(out, "Cause", &self.cause, BOLD)?;
        if let Some(rival) = rival {
            part(out, "Or", &rival.cause, Style::new())?;
        }
        part(out, "Check", &self.check, COMMAND)?;
        part(out, "Do", &self.remedy, Style::new())?;
        part(out, "Sure", self.confidence.text(), Style::new())?;
        part(out, "Why", &self.why, Style::new())?;
        if verbose && !self.more.is_empty() {
            part(out, "More", &self.more, Style::new())?;
        }
        Ok(())
    }
}

/// Writes the first answer with its rival, and the causes of the others.
pub(crate) fn all(out: &mut dyn Write, answers: &[Answer], verbose: bool) -> io::Result<()> {
    let Some((first, rest)) = answers.split_first() else {
        return Ok(());
    };
    let rival = rest.first().filter(|it| it.confidence == Confidence::Rival);
    first.write_beside(rival, out, verbose)?;
    others(
        out,
        &rest[usize::from(rival.is_some() && !verbose)..],
        verbose,
    )
}

/// Writes the less likely causes: the first few on a line each, or with `verbose` all in full.
pub(crate) fn others(out: &mut dyn Write, answers: &[Answer], verbose: bool) -> io::Result<()> {
    if answers.is_empty() {
        return Ok(());
    }
    writeln!(out, "\n{DIM}Also possible:{DIM:#}")?;
    if verbose {
        for answer in answers {
            answer.write(out, verbose)?;
            writeln!(out)?;
        }
        return Ok(());
    }
    for answer in answers.iter().take(ALTERNATIVES_MAX) {
        let text = wrapped(&answer.cause, width(WIDTH).saturating_sub(2));
        writeln!(out, "- {}", text.replace('\n', "\n  "))?;
    }
    match answers.len().saturating_sub(ALTERNATIVES_MAX) {
        0 => Ok(()),
        more => writeln!(
            out,
            "{DIM}and {more} more: `-v` shows all, with details{DIM:#}"
        ),
    }
}

fn part(out: &mut dyn Write, name: &str, text: &str, style: Style) -> io::Result<()> {
    let text = wrapped(text, width(WIDTH).saturating_sub(7));
    let text = text.replace('\n', "\n       ");
    writeln!(out, "{DIM}{name:<7}{DIM:#}{style}{text}{style:#}")
}
