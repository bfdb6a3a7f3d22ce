//! Runs a single seed and shows the result.

use std::fmt::Write as _;
use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;

use anstyle::{AnsiColor, Style};
use ringwright_sims::scenario::Run;
use ringwright_term::{Failure, Outcome};
use ringwright_trace::html::{self, Page};
use ringwright_trace::{figure, story};

use super::subject::Subject;
use super::{UNEXPECTED, text};

const BOLD: Style = Style::new().bold();
const GOOD: Style = AnsiColor::Green.on_default();
const BAD: Style = AnsiColor::BrightRed.on_default().bold();

/// Output options.
#[derive(Clone, Debug, Default)]
pub(crate) struct RunOutput {
    /// Prints the timeline as JSON instead of text.
    pub(crate) json: bool,
    /// Includes the steps of the ring protocol.
    pub(crate) all: bool,
    /// Writes an HTML page.
    pub(crate) html: Option<PathBuf>,
    /// Writes an SVG picture.
    pub(crate) svg: Option<PathBuf>,
}

/// Runs a seed and shows the result; the exit status tells whether it was as expected.
pub(crate) fn run(subject: &Subject, seed: u64, output: &RunOutput) -> Outcome {
    let mut report = Report::simulate(subject, seed)?;
    for (remedy, run) in subject.remedied(seed)? {
        report
            .remedied
            .push([remedy.into(), text::result(&run.timeline)]);
    }
    let mut out = anstream::stdout().lock();
    if output.json {
        writeln!(out, "{}", serde_json::json!(report.run.timeline))?;
    } else {
        report.print(&mut out, output.all)?;
    }
    if let Some(path) = &output.html {
        report.page().write(path)?;
    }
    if let Some(path) = &output.svg {
        html::write(
            path,
            &figure::standalone(&report.title(), &report.run.timeline),
        )?;
    }
    Ok(ExitCode::from(if report.is_as_expected() {
        0
    } else {
        UNEXPECTED
    }))
}

/// A run and the information to show.
pub(super) struct Report {
    subject: Subject,
    seed: u64,
    /// Each expectation, and whether it was met.
    expected: Vec<(String, bool)>,
    parameters: String,
    pub(super) run: Run,
    /// Remedies, and the result of the same seed with each.
    remedied: Vec<[String; 2]>,
}

impl Report {
    pub(super) fn simulate(subject: &Subject, seed: u64) -> Result<Self, Failure> {
        let case = subject.case(seed)?;
        let run = subject.run(seed)?;
        let drawn = case.iter().flat_map(|case| &case.parameters);
        let drawn = drawn.map(|(name, time)| format!("{name} {:.3} s", time.as_secs_f64()));
        let plan = subject.schedule().map(|it| it.draw(seed, subject.nodes));
        let world = plan.and_then(|plan| plan.service).map(|it| it.world);
        let parameters: Vec<String> = drawn.chain(world).collect();
        let lines = case.iter().flat_map(|case| &case.expectations);
        let lines = lines.map(|wanted| {
            let is_met = wanted.check(&run.timeline).is_ok();
            (wanted.text.trim().to_owned(), is_met)
        });
        Ok(Self {
            expected: lines.collect(),
            parameters: parameters.join(", "),
            subject: subject.clone(),
            seed,
            run,
            remedied: Vec::new(),
        })
    }

    fn is_as_expected(&self) -> bool {
        self.run.unmet.is_empty() && self.run.violation.is_none()
    }

    fn title(&self) -> String {
        let software = story::implementation(self.subject.implementation);
        format!("{} on {software}, seed {}", self.subject.name, self.seed)
    }

    /// Describes the conditions of the run.
    fn conditions(&self) -> String {
        let mut text = self.subject.conditions();
        let _ = write!(text, ", seed {}", self.seed);
        if !self.parameters.is_empty() {
            let _ = write!(text, "; drawn: {}", self.parameters);
        }
        text
    }

    /// Returns whether each expectation was met, with a description.
    fn verdicts(&self) -> Vec<(bool, String)> {
        let expected = self.expected.iter();
        let mut lines: Vec<(bool, String)> = expected
            .map(|(line, is_met)| {
                let unmet = self
                    .run
                    .unmet
                    .iter()
                    .find(|unmet| !is_met && unmet.starts_with(line.as_str()));
                (*is_met, unmet.unwrap_or(line).clone())
            })
            .collect();
        let broken = self.run.violation.iter();
        lines.extend(broken.map(|violation| (false, format!("property broken: {violation}"))));
        lines
    }

    fn print(&self, out: &mut dyn Write, all: bool) -> std::io::Result<()> {
        let timeline = &self.run.timeline;
        writeln!(
            out,
            "{BOLD}{}{BOLD:#}: {}",
            self.subject.name,
            self.subject.sentence()
        )?;
        writeln!(out, "{}\n", self.conditions())?;
        writeln!(
            out,
            "At the end: {BOLD}{}{BOLD:#}.\n",
            text::result(timeline)
        )?;
        text::story(out, timeline, all)?;
        writeln!(out)?;
        text::ends(out, timeline)?;
        writeln!(out)?;
        text::lost(out, timeline)?;
        writeln!(out)?;
        if !self.remedied.is_empty() {
            writeln!(out, "{BOLD}The same day{BOLD:#}")?;
            for [remedy, result] in &self.remedied {
                writeln!(out, "  {remedy:<26}{result}")?;
            }
            writeln!(
                out,
                "Other days: ringwright sim sweep master1 --seeds 0..100\n"
            )?;
        }
        for (is_met, line) in self.verdicts() {
            let (style, word) = if is_met {
                (GOOD, "as expected    ")
            } else {
                (BAD, "NOT as expected")
            };
            writeln!(out, "{style}{word}{style:#}  {line}")?;
        }
        if self.expected.is_empty() && self.run.violation.is_none() {
            writeln!(out, "No expectations; all invariants hold.")?;
        }
        writeln!(out, "Digest  {}", self.run.digest)?;
        writeln!(out, "Replay  {}", self.subject.replay(self.seed))
    }

    fn page(&self) -> Page {
        let mut page = Page::new(&self.title());
        let sentence = self.subject.sentence();
        page.text(&format!("{}: {sentence}.", self.subject.name));
        page.text(&format!("{}.", self.conditions()));
        page.text(&format!(
            "At the end: {}.",
            text::result(&self.run.timeline)
        ));
        page.timeline("", "", &self.run.timeline);
        if !self.remedied.is_empty() {
            let rows: Vec<Vec<String>> = self.remedied.iter().map(|row| row.to_vec()).collect();
            page.table(&["The same day", "At the end"], &rows);
        }
        page.heading("Expected");
        let verdicts = self.verdicts();
        for (_, line) in verdicts.iter().filter(|(is_met, _)| !is_met) {
            page.warning(&format!("not as expected: {line}"));
        }
        let met = verdicts.into_iter().filter(|(is_met, _)| *is_met);
        let met: Vec<Vec<String>> = met.map(|(_, line)| vec!["✓".into(), line]).collect();
        if !met.is_empty() {
            page.table(&["", "As expected"], &met);
        }
        if self.expected.is_empty() {
            page.text("Only the invariants, which are always checked.");
        }
        page.heading("Reproduce");
        page.code(&self.subject.replay(self.seed));
        page.text(&format!(
            "Digest {} over everything that happened in {}.",
            self.run.digest,
            story::seconds(self.run.timeline.until)
        ));
        page
    }
}
