//! `ringwright sim run`: simulates a single seed, and shows what happened and whether that was
//! expected.
//!
//! The output is text or JSON, and optionally an HTML page or an SVG picture.

use std::fmt::Write as _;
use std::io::Write;
use std::process::ExitCode;

use anstyle::{AnsiColor, Style};
use ringwright_conf::term::{Failure, Outcome};
use ringwright_step::scenario::Run;
use ringwright_step::scenario::master1::SPLIT_BRAIN_DAY;
use ringwright_step::timeline::View;
use ringwright_step::{Implementation, World};

use crate::bench::text::hanging;
use crate::options::RunOptions;
use crate::pages::html::{self, Page};
use crate::pages::{before_repair, figure, film, story};
use crate::subject::{SCRIPT, Subject};
use crate::{SIM_RUN, UNEXPECTED, text};

const BOLD: Style = Style::new().bold();
const GOOD: Style = AnsiColor::Green.on_default();
const BAD: Style = AnsiColor::BrightRed.on_default().bold();

/// The caveat that is printed after the remedies of the scenario `master1`.
const NOT_PROVEN: &str = "A second owner of the address is the report's most likely cause, not a proven one: it has no logs.";

/// Explains the timeline's words to a reader who doesn't know corosync.
const LEGEND: &str = "\
⚑ marks what is done to the cluster. A ring is a group of nodes that work together: `ring 1.9 of
{1,2}` has the id 1.9, and the nodes 1 and 2. A ring is quorate if it has enough votes to serve.";

/// Runs a seed on the engine `W` and shows the result; the exit status tells whether it was as
/// expected.
pub fn run<W: World>(subject: &Subject, output: &RunOptions) -> Outcome {
    let seed = output.seed.unwrap_or_else(|| subject.default_seed());
    let mut report = Report::simulate::<W>(subject, seed)?;
    for (remedy, run) in subject.run_with_remedies::<W>(seed) {
        report
            .remedied
            .push((remedy, text::result(&run.timeline, true)));
    }
    let mut out = anstream::stdout().lock();
    if output.json {
        writeln!(out, "{}", serde_json::json!(report.run.timeline))?;
    } else {
        report.print(&mut out, output.verbose)?;
    }
    if let Some(path) = &output.html {
        let ours = subject.with_ringwright().map(|ours| ours.run::<W>(seed));
        // ringwright may refuse a file that corosync accepts.
        report
            .page(ours.and_then(Result::ok).as_ref())
            .write(path)?;
    }
    if let Some(path) = &output.picture {
        let timeline = &report.run.timeline;
        let film = film(&story::software_of(timeline), timeline);
        html::write(path, &film.last_picture())?;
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
struct Report {
    /// What was simulated.
    subject: Subject,
    /// The seed.
    seed: u64,
    /// Each expectation, and whether it was met.
    expected: Vec<(String, bool)>,
    /// The values that were drawn from the seed, as text.
    parameters: String,
    /// The result of the simulation.
    run: Run,
    /// Remedies, and the result of the same seed with each.
    remedied: Vec<(&'static str, [String; 2])>,
}

impl Report {
    fn simulate<W: World>(subject: &Subject, seed: u64) -> Result<Self, Failure> {
        let case = subject.case(seed)?;
        let run = subject.run::<W>(seed)?;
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

    /// Describes the end of the run.
    fn result(&self) -> [String; 2] {
        text::result(&self.run.timeline, self.subject.has_report_machines())
    }

    /// Prints how the same seed of `master1` ends with each remedy, and the commands for other
    /// interesting seeds.
    fn print_remedies(&self, out: &mut dyn Write) -> std::io::Result<()> {
        writeln!(out, "{BOLD}The same start{BOLD:#}")?;
        for (remedy, [groups, address]) in &self.remedied {
            writeln!(out, "  {remedy:<26}{groups}\n  {:<26}{address}", "")?;
        }
        writeln!(out, "\n{NOT_PROVEN}")?;
        let days = [
            ("The reported day", self.subject.default_seed()),
            ("A later split brain", SPLIT_BRAIN_DAY),
        ];
        for (day, seed) in days.into_iter().filter(|(_, seed)| *seed != self.seed) {
            writeln!(out, "  {day:<26}{}", self.subject.replay_command(seed))?;
        }
        // Whoever has used `cargo run` hasn't built the program `ringwright`.
        let program = if self.subject.command.starts_with(SIM_RUN) {
            "ringwright"
        } else {
            "cargo run -p ringwright-explain --"
        };
        writeln!(
            out,
            "  {:<26}{program} sim sweep master1 --seeds 0..100\n",
            "How often each happens"
        )
    }

    /// Explains how a scenario applies to the user's own corosync.conf.
    fn print_notes_on_own_file(&self, out: &mut dyn Write) -> std::io::Result<()> {
        writeln!(
            out,
            "The scenario's master1 is the first node of your nodelist, and master2 the second."
        )?;
        writeln!(
            out,
            "Its faults keep their times, whatever your timeouts are; --script sets other times."
        )?;
        if self.subject.implementation != Implementation::Ringwright {
            writeln!(
                out,
                "With --as ringwright, the same faults hit ringwright instead of corosync."
            )?;
        }
        let is_stuck = |end: &story::FinalState| {
            end.state == "gather" && matches!(end.view, View::Members(_, false))
        };
        if story::final_states(&self.run.timeline).iter().any(is_stuck) {
            writeln!(
                out,
                "Nodes in `gather` still look for members. Even a majority only gets quorum once its ring lasts."
            )?;
        }
        writeln!(out)
    }

    /// Prints whether the run was as expected, and whether two sides acted at once.
    fn print_verdicts(&self, out: &mut dyn Write) -> std::io::Result<()> {
        for (is_met, line) in self.verdicts() {
            let (style, word) = if is_met {
                (GOOD, "as expected    ")
            } else {
                (BAD, "NOT as expected")
            };
            let line = hanging(&line, 17, 100);
            writeln!(out, "{style}{word}{style:#}  {line}")?;
        }
        // A split brain that corosync.conf permits breaks no property, and a scenario may expect
        // it. The user must still see it.
        let alarms = story::alarms(&self.run.timeline);
        let has_two_holders = story::holders(&self.run.timeline)
            .iter()
            .any(|(_, who)| who.len() > 1);
        for ((from, to), what) in &alarms {
            let (begin, end) = (story::seconds(*from), story::seconds(*to));
            // A node that is paused or cut off keeps its old view for a while. That alone is no
            // split brain.
            if has_two_holders || *to >= self.run.timeline.until {
                writeln!(out, "{BAD}SPLIT BRAIN    {BAD:#}  from {begin}: {what}")?;
            } else {
                writeln!(
                    out,
                    "{BOLD}overlap        {BOLD:#}  from {begin} to {end}: {what}"
                )?;
                let why = "One view was out of date. The floating address was never on two nodes.";
                writeln!(out, "{:17}{why}", "")?;
            }
        }
        if alarms.is_empty() && self.expected.is_empty() && self.run.violation.is_none() {
            writeln!(
                out,
                "No split brain, and the protocol kept its guarantees of membership and order."
            )?;
        }
        Ok(())
    }

    fn print(&self, out: &mut dyn Write, all: bool) -> std::io::Result<()> {
        let timeline = &self.run.timeline;
        writeln!(
            out,
            "{BOLD}{}{BOLD:#}: {}",
            self.subject.name,
            self.subject.description()
        )?;
        writeln!(out, "{}\n", self.conditions())?;
        let [groups, address] = self.result();
        writeln!(
            out,
            "At the end: {BOLD}{groups};\n            {address}{BOLD:#}.\n"
        )?;
        if !self.remedied.is_empty() {
            self.print_remedies(out)?;
        }
        if self.subject.conf.is_some() && self.subject.name != SCRIPT {
            self.print_notes_on_own_file(out)?;
        }
        writeln!(out, "{LEGEND}\n")?;
        text::print_story(out, timeline, all)?;
        writeln!(out)?;
        text::print_final_states(out, timeline)?;
        writeln!(out)?;
        text::print_losses(out, timeline)?;
        writeln!(out)?;
        self.print_verdicts(out)?;
        writeln!(out, "Digest  {} (the same in each replay)", self.run.digest)?;
        writeln!(out, "Replay  {}", self.subject.replay_command(self.seed))
    }

    /// Returns the page. `ours` is the same run with ringwright, which is shown beside corosync.
    fn page(&self, ours: Option<&Run>) -> Page {
        let mut page = Page::new(&self.title());
        let sentence = self.subject.description();
        page.text(&format!("{}: {sentence}.", self.subject.name));
        let runs = [&self.run].into_iter().chain(ours);
        let timelines: Vec<_> = runs.map(|run| &run.timeline).collect();
        page.films_at(&timelines, before_repair(timelines[0]));
        page.text(&format!("{}.", self.conditions()));
        page.text(&format!("At the end: {}.", self.result().join("; ")));
        if !self.remedied.is_empty() {
            let row =
                |(remedy, result): &(&str, [String; 2])| vec![(*remedy).into(), result.join("; ")];
            let rows: Vec<Vec<String>> = self.remedied.iter().map(row).collect();
            page.table(&["The same start", "At the end"], &rows);
            page.text(NOT_PROVEN);
        }
        page.timeline("", "", &self.run.timeline);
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
        page.code(&self.subject.replay_command(self.seed));
        page.text(&format!(
            "Digest {} over everything that happened in {}.",
            self.run.digest,
            story::seconds(self.run.timeline.until)
        ));
        page
    }
}
