//! The answer that `explain` gives, and how it is printed.
//!
//! The module `ranking` turns the claims of the rules into answers, and nothing else can create an
//! [`Answer`]. An answer is printed as five lines: the cause, how to check it, what to do, how
//! certain it is, and the evidence.

mod ranking;

use std::io::{self, Write};

use anstyle::{AnsiColor, Style};
use regex::Regex;
use ringwright_conf::term::{width, wrapped};
use serde::Serialize;

pub(crate) use self::ranking::{Coverage, rank, rate};
use crate::logs::story::Story;

/// The number of columns that answers are written for.
const WIDTH: usize = 80;

/// The maximum number of less likely causes that are shown without `-v`.
const ALTERNATIVES_MAX: usize = 4;

/// The number of lines that an answer from logs may take without `--all`.
const HEIGHT: usize = 24;

/// The most lines of a part that quotes a message or lists nodes, without `-v`.
const PART_LINES: usize = 3;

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
    /// Almost as likely as the preceding answer, and printed with it. The check of the preceding
    /// answer tells the two apart.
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
    /// How certain the cause is.
    #[serde(rename = "sure")]
    confidence: Confidence,
    /// What is wrong, and on which node or link.
    pub(crate) cause: String,
    /// A shell command that confirms the cause. A trailing `#` comment says where to run it and
    /// what to look for.
    pub(crate) check: String,
    /// What to do about the cause.
    pub(crate) remedy: String,
    /// True if a test carries the remedy out on real hosts.
    #[serde(rename = "remedy_tested")]
    is_remedy_tested: bool,
    /// The danger of the remedy, if it can destroy data.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) warning: Option<&'static str>,
    /// The evidence, with its file and line.
    pub(crate) why: String,
    /// Further details; may be empty.
    pub(crate) more: String,
}

impl Answer {
    #[cfg(test)]
    pub(crate) fn confidence(&self) -> Confidence {
        self.confidence
    }

    /// Replaces the unit `corosync` with `ringwright` in the commands for systemd.
    pub(crate) fn name_own_unit(&mut self) {
        let unit = Regex::new(r"((?:journalctl|systemctl)[-a-z ]* )corosync([^-]|$)")
            .expect("a valid pattern");
        for text in [&mut self.check, &mut self.remedy, &mut self.more] {
            *text = unit.replace_all(text, "${1}ringwright$2").into_owned();
        }
    }

    /// Says how sure the answer is. Evidence can only prove a cause, and not its remedy.
    pub(crate) fn rating(&self) -> &'static str {
        if self.confidence == Confidence::Certain && !self.is_remedy_tested {
            "certain of the cause, but the remedy is untested"
        } else {
            self.confidence.text()
        }
    }

    /// Writes the five parts, each on a line if the terminal is wide enough; with `verbose`,
    /// further details.
    pub(crate) fn write(&self, out: &mut dyn Write, verbose: bool) -> io::Result<()> {
        self.write_beside(None, out, verbose)
    }

    /// Like [`Self::write`], but adds the cause of `rival` in a line that starts with "Or".
    fn write_beside(
        &self,
        rival: Option<&Self>,
        out: &mut dyn Write,
        verbose: bool,
    ) -> io::Result<()> {
        let brief = |text: &str| {
            if verbose {
                text.to_owned()
            } else {
                shortened(text, PART_LINES)
            }
        };
        write_part(out, "Cause", &brief(&self.cause), BOLD)?;
        if let Some(rival) = rival {
            write_part(out, "Or", &brief(&rival.cause), Style::new())?;
        }
        write_part(out, "Check", &self.check, COMMAND)?;
        write_part(out, "Do", &self.remedy, Style::new())?;
        if let Some(warning) = self.warning {
            write_part(out, "Risk", warning, BOLD)?;
        }
        write_part(out, "Sure", self.rating(), Style::new())?;
        write_part(out, "Why", &brief(&self.why), Style::new())?;
        if verbose && !self.more.is_empty() {
            write_part(out, "More", &self.more, Style::new())?;
        }
        Ok(())
    }
}

/// Cuts a part's text off after so many lines.
fn shortened(text: &str, lines: usize) -> String {
    if wrapped(text, WIDTH - 7).lines().count() <= lines {
        return text.to_owned();
    }
    wrapped(text, WIDTH - 9)
        .lines()
        .take(lines)
        .chain(["…"])
        .collect::<Vec<_>>()
        .join(" ")
}

/// How much is printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Length {
    /// What fits on one screen.
    Screen,
    /// Also every warning, and the other incidents.
    AllWarnings,
    /// Also the details of each cause.
    Verbose,
}

/// Writes the first answer with its rival, the present state, the other causes, and the context.
pub(crate) fn write_all(
    out: &mut dyn Write,
    answers: &[Answer],
    story: &Story,
    length: Length,
) -> io::Result<()> {
    let (mut head, mut others, verbose) = (Vec::new(), Vec::new(), length == Length::Verbose);
    if let Some((first, rest)) = answers.split_first() {
        let rival = rest.first().filter(|it| it.confidence == Confidence::Rival);
        first.write_beside(rival, &mut head, verbose)?;
        write_other_causes(
            &mut others,
            &rest[usize::from(rival.is_some() && !verbose)..],
            verbose,
        )?;
    } else {
        writeln!(head, "{}", story.without_cause())?;
    }
    if let Some(now) = story.now(!answers.is_empty()) {
        write_part(&mut head, "Now", &shortened(&now, PART_LINES), Style::new())?;
    }
    out.write_all(&head)?;
    if length != Length::Screen {
        out.write_all(&others)?;
        return story.write(out, !answers.is_empty(), verbose);
    }
    // The next command and the count of warnings take two lines each.
    let lines = |text: &[u8]| String::from_utf8_lossy(text).lines().count();
    let mut room = HEIGHT
        .saturating_sub(lines(&head) + 2 * usize::from(next_command(answers, story).is_some()));
    if lines(&others) + 2 <= room {
        out.write_all(&others)?;
        room -= lines(&others);
    }
    story.write_briefly(out, !answers.is_empty(), room)
}

/// The command that gets better evidence.
const NEXT_COMMAND: &str = "ringwright collect  # on any node, best while the fault lasts";

/// Returns the command with which the output ends, unless its first answer is certain, or that
/// command has just run.
pub(crate) fn next_command(answers: &[Answer], story: &Story) -> Option<&'static str> {
    answers
        .first()
        .is_none_or(|it| it.confidence != Confidence::Certain)
        .then_some(NEXT_COMMAND)
        .filter(|_| !story.is_collected)
}

/// Writes the command that [`next_command`] recommends, or nothing if it recommends no command.
pub(crate) fn write_next_command(
    out: &mut dyn Write,
    answers: &[Answer],
    story: &Story,
) -> io::Result<()> {
    next_command(answers, story).map_or(Ok(()), |command| {
        writeln!(out)?;
        write_part(out, "Next", command, COMMAND)
    })
}

/// Writes the less likely causes: the first few on a line each, or with `verbose` all in full.
pub(crate) fn write_other_causes(
    out: &mut dyn Write,
    answers: &[Answer],
    verbose: bool,
) -> io::Result<()> {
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

/// Writes one part of an answer: its `name` in the first 7 columns, and the wrapped `text` beside
/// it.
fn write_part(out: &mut dyn Write, name: &str, text: &str, style: Style) -> io::Result<()> {
    let text = wrapped(text, width(WIDTH).saturating_sub(7));
    let text = text.replace('\n', "\n       ");
    writeln!(out, "{DIM}{name:<7}{DIM:#}{style}{text}{style:#}")
}
