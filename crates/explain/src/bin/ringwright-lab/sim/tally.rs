//! The result of a sweep, or of one part of it: its file format, and its presentation as a table or
//! an HTML page.
//!
//! The modules `sweep` and `merge` both produce a [`Part`]; a whole sweep is part 1 of 1.

use std::io::{self, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anstyle::{AnsiColor, Style};
use ringwright_conf::term::{Failure, Outcome, counted};
use ringwright_run::bench::shard::Part as Shard;
use ringwright_run::pages::html::{self, Page, Share};
use ringwright_run::pages::story;
use ringwright_sims::sweep::{Summary, Tally};
use ringwright_sims::timeline::Outcome as ClusterOutcome;
use serde::{Deserialize, Serialize};

use super::{Subject, UNEXPECTED, UNUSABLE, run_seed};

const BOLD: Style = Style::new().bold();
const BAD: Style = AnsiColor::BrightRed.on_default().bold();
const GOOD: Style = AnsiColor::Green.on_default();

/// Version of the file format; other versions can't be read.
pub(super) const FORMAT: u32 = 1;
/// Maximum number of results in the table, most frequent first; the file contains all.
const ROWS_MAX: usize = 30;
/// Maximum number of timelines on a page, for the most frequent results.
const TIMELINES_MAX: usize = 12;
/// Maximum file size; the file of a part is far smaller.
const BYTES_MAX: u64 = 64 << 20;

/// Output options.
#[derive(Clone, Debug, Default)]
pub(crate) struct OutputOptions {
    /// Prints JSON.
    pub(crate) json: bool,
    /// Writes JSON to a file.
    pub(crate) out: Option<PathBuf>,
    /// Writes an HTML page.
    pub(crate) html: Option<PathBuf>,
}

/// The settings and results of a part.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Part {
    /// File format version: [`FORMAT`].
    pub(super) format: u32,
    /// Version of ringwright that ran it.
    pub(super) ringwright: String,
    /// The subject of the simulation.
    pub(super) subject: Subject,
    /// Seeds of all parts combined.
    pub(super) seeds: Range<u64>,
    /// Describes when the results were counted.
    pub(super) counted_at: String,
    /// Which part of the sweep this is.
    pub(super) shard: Shard,
    /// The results.
    pub(super) summary: Summary,
}

impl Part {
    /// Reads a file written by [`OutputOptions::out`].
    pub(super) fn read(path: &Path) -> Result<Self, Failure> {
        let unusable = |why: &dyn std::fmt::Display| {
            Failure::with_status(UNUSABLE, format!("{}: {why}", path.display()))
        };
        let length = std::fs::metadata(path)
            .map_err(|error| unusable(&error))?
            .len();
        if length > BYTES_MAX {
            return Err(unusable(&"too large for the result of a sweep"));
        }
        let bytes = std::fs::read(path).map_err(|error| unusable(&error))?;
        let value: serde_json::Value = serde_json::from_slice(&bytes)
            .map_err(|error| unusable(&format_args!("not a sweep result: {error}")))?;
        let format = value.get("format").and_then(serde_json::Value::as_u64);
        if format != Some(u64::from(FORMAT)) {
            return Err(unusable(&"not a sweep result of this version"));
        }
        serde_json::from_value(value)
            .map_err(|error| unusable(&format_args!("not a sweep result: {error}")))
    }

    /// Shows the results in all requested formats; the exit status tells whether they were as
    /// expected.
    pub(super) fn show(&self, output: &OutputOptions) -> Outcome {
        let json = serde_json::json!(self).to_string() + "\n";
        let mut out = anstream::stdout().lock();
        if output.json {
            out.write_all(json.as_bytes())?;
        } else {
            self.print(&mut out)?;
        }
        out.flush()?;
        if let Some(path) = &output.out {
            html::write(path, &json)?;
        }
        if let Some(path) = &output.html {
            self.page()?.write(path)?;
        }
        let failed = !self.summary.failures.is_empty();
        Ok(ExitCode::from(if failed { UNEXPECTED } else { 0 }))
    }

    /// Prints the table of results, most frequent first, and unexpected results.
    pub(super) fn print(&self, out: &mut dyn Write) -> io::Result<()> {
        let Subject { name, .. } = &self.subject;
        writeln!(out, "{BOLD}{name}{BOLD:#}: {}", self.subject.description())?;
        let which = if self.shard == Shard::WHOLE {
            String::new()
        } else {
            format!(", part {} of {}", self.shard.index, self.shard.of)
        };
        let Range { start, end } = self.seeds;
        writeln!(
            out,
            "{}, seeds {start}..{end}{which}\n",
            self.subject.conditions()
        )?;
        let outcomes = self.outcomes();
        let shown = &outcomes[..outcomes.len().min(ROWS_MAX)];
        let widths = shown
            .iter()
            .map(|(outcome, _)| outcome.words().chars().count());
        let width = widths.max().unwrap_or(0).max(self.heading().len());
        writeln!(
            out,
            "{BOLD}{:<width$}  {:>9}  {:>8}  Seed{BOLD:#}",
            self.heading(),
            "Count",
            "Share"
        )?;
        for (outcome, tally) in shown {
            let style = if is_bad(outcome) { BAD } else { Style::new() };
            let (count, share) = (tally.count, percent(tally.count, self.summary.runs));
            let outcome = outcome.words();
            writeln!(
                out,
                "{style}{outcome:<width$}{style:#}  {count:>9}  {share:>8}  {}",
                tally.seed
            )?;
        }
        let rarer = &outcomes[shown.len()..];
        if !rarer.is_empty() {
            let runs: u64 = rarer.iter().map(|(_, tally)| tally.count).sum();
            writeln!(
                out,
                "and {} of {}; --json has them all",
                counted(rarer.len(), "rarer outcome"),
                counted(runs, "run")
            )?;
        }
        let Summary { runs, failures, .. } = &self.summary;
        let runs = counted(*runs, "run");
        if failures.is_empty() {
            return writeln!(out, "\n{GOOD}{runs}, all as expected{GOOD:#}");
        }
        writeln!(out, "\n{runs}, {BAD}not all as expected{BAD:#}:")?;
        for (what, tally) in failures {
            let replay = self.subject.replay_command(tally.seed);
            writeln!(
                out,
                "{BAD}{:>9}{BAD:#}  {what}\n{:>9}  replay: {replay}",
                tally.count, ""
            )?;
        }
        Ok(())
    }

    /// Returns the heading of the results.
    fn heading(&self) -> String {
        format!("Outcome {}", self.counted_at)
    }

    /// Returns the results, most frequent first.
    fn outcomes(&self) -> Vec<(&ClusterOutcome, &Tally)> {
        let mut outcomes: Vec<_> = self.summary.outcomes.iter().collect();
        outcomes.sort_by_key(|(outcome, tally)| (u64::MAX - tally.count, *outcome));
        outcomes
    }

    /// Returns a page with the distribution, and a timeline of one seed for each of the most
    /// frequent results.
    fn page(&self) -> Result<Page, Failure> {
        let Range { start, end } = self.seeds;
        let subject = &self.subject;
        let mut page = Page::new(&format!(
            "{} on {}, seeds {start} to {}",
            subject.name,
            story::implementation(subject.implementation),
            end - 1
        ));
        page.text(&format!("{}: {}.", subject.name, subject.description()));
        page.text(&format!(
            "{}; {}.",
            subject.conditions(),
            counted(self.summary.runs, "run")
        ));
        page.heading(&format!("What the tools show {}", self.counted_at));
        let outcomes = self.outcomes();
        let shares: Vec<Share> = outcomes
            .iter()
            .map(|(outcome, tally)| Share {
                what: outcome.words(),
                count: tally.count,
                note: format!("seed {}", tally.seed),
                is_bad: is_bad(outcome),
            })
            .collect();
        page.shares(self.summary.runs, &shares);
        for (what, tally) in &self.summary.failures {
            page.warning(&format!(
                "{} of {}: {what}",
                tally.count,
                counted(self.summary.runs, "run")
            ));
            page.code(&subject.replay_command(tally.seed));
        }
        page.heading("One of each");
        for (outcome, tally) in outcomes.iter().take(TIMELINES_MAX) {
            let run = run_seed(subject, tally.seed)?;
            let share = percent(tally.count, self.summary.runs);
            page.timeline(
                &outcome.words(),
                &format!(
                    "Seed {}, one of {} ({}).",
                    tally.seed,
                    tally.count,
                    share.trim()
                ),
                &run.timeline,
            );
            page.code(&subject.replay_command(tally.seed));
        }
        if outcomes.len() > TIMELINES_MAX {
            page.text(&format!(
                "And {}.",
                counted(outcomes.len() - TIMELINES_MAX, "rarer outcome")
            ));
        }
        Ok(page)
    }
}

/// Returns true if more than one group is quorate.
fn is_bad(outcome: &ClusterOutcome) -> bool {
    outcome.quorate_groups() > 1
}

#[expect(
    clippy::cast_precision_loss,
    reason = "counts of runs are far below 2^52"
)]
fn percent(count: u64, all: u64) -> String {
    format!("{:.2} %", count as f64 * 100.0 / all.max(1) as f64)
}
