//! The command `ringwright explain`: it consults every source of evidence that the arguments name,
//! and shows the answer.
//!
//! Logs, captures and journals are evaluated first, because that is quick. Simulations run if there
//! is nothing else but corosync.conf files, or if the user names a symptom or asks for a page. The
//! submodules format the result as text, JSON or HTML.

mod ask;
mod compare;
mod json;
mod nodes;
mod page;
mod repairs;
mod short;
mod show;

use std::fmt::Display;
use std::io::{self, BufWriter, Write};
use std::path::PathBuf;
use std::process::ExitCode;
use std::str::FromStr;

use ringwright_conf::lint::{ClusterConfigs, Rule};
use ringwright_conf::term::{CONFIG_REFUSED, Failure, Outcome};
use ringwright_node::unstable::knet::Key;
use ringwright_run::pages::html;
use ringwright_runtime::journal;
use ringwright_step::timeline::{Outcome as Views, View};
use ringwright_step::{Implementation, UnknownImplementation};

use crate::answer::{self, Answer, Length};
use crate::causes;
use crate::claim::Claim;
use crate::evidence::{self, Evidence};
use crate::logs::time::RequestedTime;
use crate::logs::{self, Facts, Input};
use crate::simulate::{self, File, Question};
use crate::trace::decode;
use nodes::Nodes;
use repairs::Repair;

/// Exit status for files that can't be read or don't describe a cluster.
const UNUSABLE: u8 = 2;

/// Command line options.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent options")]
pub struct ExplainArgs {
    /// Logs, outputs, a capture, directories, archives and corosync.conf files.
    pub files: Vec<PathBuf>,
    /// The time of the incident to explain, instead of the latest.
    pub at: Option<String>,
    /// The observed symptom, such as `alone=master1`.
    pub symptom: Option<String>,
    /// True if the symptom always occurs, not only sometimes.
    pub steady: bool,
    /// The daemons to simulate.
    pub implementations: Implementations,
    /// The number of schedules to simulate per class of fault; by default it depends on the number
    /// of nodes.
    pub seeds: Option<u64>,
    /// Shows every detail.
    pub verbose: bool,
    /// Lists every warning in the logs.
    pub all: bool,
    /// A capture of the split.
    pub capture: Option<PathBuf>,
    /// The key file with which to decrypt the capture.
    pub key: Option<PathBuf>,
    /// A node's journal of the split.
    pub journal: Option<PathBuf>,
    /// Prints one JSON object.
    pub json: bool,
    /// The file to which an HTML report is written.
    pub html: Option<PathBuf>,
}

/// The daemons to simulate: one implementation, or all of them.
#[derive(Clone, Copy, Debug)]
pub enum Implementations {
    /// A single implementation.
    One(Implementation),
    /// Every implementation, compared side by side.
    All,
}

impl FromStr for Implementations {
    type Err = UnknownImplementation;

    fn from_str(text: &str) -> Result<Self, UnknownImplementation> {
        match text {
            "all" => Ok(Self::All),
            text => text.parse().map(Self::One),
        }
    }
}

/// The full result of the simulations for one implementation.
pub(super) struct Explanation {
    /// What was simulated.
    question: Question,
    /// The names of the nodes.
    nodes: Nodes,
    /// The results of the simulations.
    answer: simulate::Answer,
    /// Changes that were tried if the files split the cluster without any fault.
    repairs: Vec<Repair>,
    /// Rules of `check` with findings in the files.
    findings: Vec<&'static Rule>,
    /// Warnings that may explain a split or a stop.
    warnings: Vec<Claim>,
    /// The files as specified.
    files: Vec<File>,
}

impl Explanation {
    /// Returns the short answers, the most likely cause first.
    fn answers(&self) -> Vec<Answer> {
        let ranked = self.answer.ranked.iter();
        let able = ranked.map(|ranked| (ranked.fault, &ranked.summary));
        let causes = short::of_ranking(&self.question, &self.nodes, able);
        let mut errors = short::of_files(&self.files, &self.findings);
        errors.extend_from_slice(&self.warnings);
        short::merge_with_file_errors(&self.question, causes, errors)
    }
}

/// Runs `ringwright explain`.
pub fn run(mut args: ExplainArgs) -> Outcome {
    let (input, files) = logs::read(&args.files)?;
    for capture in &input.captures {
        if args.has_recording() {
            anstream::eprintln!("{}: skipped: only one capture is read", capture.display());
        } else {
            args.capture = Some(capture.clone());
        }
    }
    explain(&args, input, files)
}

fn explain(args: &ExplainArgs, input: Input, files: Vec<ringwright_conf::term::File>) -> Outcome {
    if input.is_empty() && files.is_empty() && !args.has_recording() {
        return Err(unusable("these files contain nothing about a cluster"));
    }
    let has_logs = !input.is_empty();
    // Beside logs, a file with a syntax error is evidence. Alone, it leaves nothing to simulate,
    // which is an error.
    let (files, broken): (Vec<_>, Vec<_>) = files
        .into_iter()
        .partition(|file| !has_logs || ask::is_balanced(file));
    let (files, cluster) = ask::parse_files(&files)?;
    html::try_open(&args.html)?;
    let evidence = match args.evidence(&cluster) {
        // A capture that was merely found among the logs must not prevent their evaluation.
        Err(why) if has_logs && !input.captures.is_empty() => {
            anstream::eprintln!("skipped: {why}");
            None
        }
        evidence => evidence?,
    };
    if files.is_empty() && args.symptom.is_some() {
        return Err(unusable(
            "--symptom needs a simulation: add a corosync.conf",
        ));
    }
    let asked = args.asked()?;
    warn_of_gaps(&input);
    let mut other_claims = causes::OtherClaims {
        of_recording: evidence.iter().flat_map(short::of_evidence).collect(),
        ..causes::OtherClaims::default()
    };
    if has_logs {
        let broken = broken.iter().map(short::of_broken_file);
        other_claims.of_files = broken.chain(ask::differences(&files, &cluster)).collect();
        other_claims.quorum_errors = ask::quorum_errors(&files, &cluster);
    }
    let (answers, facts) = causes::in_logs(input, &cluster, asked, &other_claims);
    let is_shown = has_logs || evidence.is_some();
    let simulates =
        !files.is_empty() && (!is_shown || args.symptom.is_some() || args.html.is_some());
    if is_shown && !args.json {
        // Show these answers before the simulations, which take longer.
        let details = evidence.as_ref().filter(|_| args.verbose);
        show_answers(&answers, &facts, details, args.length())?;
        if args.verbose {
            facts.write(&mut anstream::stdout().lock())?;
        }
        if !simulates {
            answer::write_next_command(&mut anstream::stdout().lock(), &answers, &facts.story)?;
        }
    }
    if !simulates {
        show(args, &answers, &facts, &[], evidence.as_ref())?;
        return Ok(ExitCode::SUCCESS);
    }
    simulate(
        args,
        &files,
        &cluster,
        evidence.as_ref(),
        is_shown.then_some(&answers[..]),
        &facts,
    )
}

/// Runs the simulations, and shows their results. `observed` has the answers from logs, a capture
/// or a journal, if there were any such files.
fn simulate(
    args: &ExplainArgs,
    files: &[File],
    cluster: &ClusterConfigs,
    evidence: Option<&Evidence>,
    observed: Option<&[Answer]>,
    facts: &Facts,
) -> Outcome {
    let implementations = args.implementations.list();
    if let ([implementation], false) = (&implementations[..], args.is_long()) {
        let ranked = ask::rank(args, files, cluster, *implementation, evidence)?;
        if ranked.is_first_shown {
            let others = &ranked.answers[1..];
            answer::write_other_causes(&mut anstream::stdout().lock(), others, false)?;
        } else {
            show_answers(&ranked.answers, &Facts::default(), None, Length::Screen)?;
        }
        let first = observed.unwrap_or(&ranked.answers);
        answer::write_next_command(&mut anstream::stdout().lock(), first, &facts.story)?;
        return Ok(status(ranked.starts));
    }
    let ask = |implementation| ask::full_answer(args, files, cluster, implementation, evidence);
    let explained: Vec<Explanation> = implementations
        .into_iter()
        .map(ask)
        .collect::<Result<_, _>>()?;
    // Without logs, the terminal gives the answer of the simulations, and so does the page.
    let observed = observed.unwrap_or_default();
    show(args, observed, facts, &explained, evidence)?;
    Ok(status(
        explained
            .iter()
            .all(|one| is_any_alive(&one.answer.baseline)),
    ))
}

/// Warns if the logs were truncated or too long, because the answer may then be incomplete.
fn warn_of_gaps(input: &Input) {
    if let Some(width) = input.cut {
        anstream::eprintln!(
            "The lines of a log are truncated at column {width}: copy them in full, from `journalctl --no-pager -u corosync`."
        );
    }
    if input.is_shortened {
        anstream::eprintln!(
            "These logs have too many events to keep the oldest: `journalctl --until` selects those."
        );
    }
}

fn is_any_alive(outcome: &Views) -> bool {
    outcome.0.values().any(|view| *view != View::Dead)
}

/// Returns the exit status: success, unless no daemon starts with its file.
fn status(starts: bool) -> ExitCode {
    if starts {
        ExitCode::SUCCESS
    } else {
        ExitCode::from(CONFIG_REFUSED)
    }
}

/// Prints the first answer in five lines, and the causes of the others.
fn show_answers(
    answers: &[Answer],
    facts: &Facts,
    evidence: Option<&Evidence>,
    length: Length,
) -> io::Result<()> {
    let mut out = anstream::stdout().lock();
    answer::write_all(&mut out, answers, &facts.story, length)?;
    if let Some(evidence) = evidence {
        writeln!(out)?;
        evidence.write(&mut out)?;
    }
    out.flush()
}

fn unusable(why: impl Display) -> Failure {
    Failure::with_status(UNUSABLE, why)
}

impl ExplainArgs {
    fn evidence(&self, cluster: &ClusterConfigs) -> Result<Option<Evidence>, Failure> {
        let evidence = if let Some(capture) = &self.capture {
            evidence::of_capture(capture, self.key()?.as_ref(), cluster, &causes::judges())
        } else if let Some(file) = &self.journal {
            let parts = journal::parts(file)
                .map_err(|error| unusable(format!("{}: {error}", file.display())))?;
            evidence::of_journal(&parts, cluster, &causes::judges())
        } else {
            return Ok(None);
        };
        evidence.map(Some).map_err(unusable)
    }

    fn asked(&self) -> Result<Option<RequestedTime>, Failure> {
        let wrong = || {
            Failure::new("--at takes a time such as `Dec 20 08:07`, `2026-12-20 08:07` or `08:07`")
        };
        self.at
            .as_deref()
            .map(|text| RequestedTime::parse(text).ok_or_else(wrong))
            .transpose()
    }

    fn length(&self) -> Length {
        if self.verbose {
            Length::Verbose
        } else if self.all {
            Length::AllWarnings
        } else {
            Length::Screen
        }
    }

    /// Returns true if there is a capture or a journal.
    fn has_recording(&self) -> bool {
        self.capture.is_some() || self.journal.is_some()
    }

    /// Returns true if the answer needs every detail.
    fn is_long(&self) -> bool {
        self.verbose || self.json || self.html.is_some()
    }

    /// Returns the key for the capture, or else the `authkey` beside a file, if there is one.
    fn key(&self) -> Result<Option<(PathBuf, Key)>, Failure> {
        if let Some(path) = &self.key {
            let key = decode::read_key(path).map_err(unusable)?;
            return Ok(Some((path.clone(), key)));
        }
        let beside = self.files.iter().map(|path| {
            if path.is_dir() {
                path.join("authkey")
            } else {
                path.with_file_name("authkey")
            }
        });
        let mut keys =
            beside.filter_map(|path| Some((path.clone(), decode::read_key(&path).ok()?)));
        Ok(keys.next())
    }
}

impl Implementations {
    fn list(self) -> Vec<Implementation> {
        match self {
            Self::One(implementation) => vec![implementation],
            Self::All => Implementation::ALL.to_vec(),
        }
    }
}

/// Writes the HTML page if it was asked for, and prints the JSON or the details of the simulations.
fn show(
    args: &ExplainArgs,
    answers: &[Answer],
    facts: &Facts,
    explained: &[Explanation],
    evidence: Option<&Evidence>,
) -> Result<(), Failure> {
    if let Some(path) = &args.html {
        page::write(path, answers, facts, explained)?;
    }
    let mut out = BufWriter::new(anstream::stdout().lock());
    if args.json {
        writeln!(
            out,
            "{}",
            json::answers(answers, facts, explained, evidence)
        )?;
    } else {
        match explained {
            [] => {}
            [one] => show::answer(&mut out, one)?,
            several => compare::print_comparison(&mut out, several)?,
        }
        if let Some(first) = explained.first() {
            answer::write_next_command(
                &mut out,
                &if answers.is_empty() {
                    first.answers()
                } else {
                    answers.to_vec()
                },
                &facts.story,
            )?;
        }
    }
    out.flush()?;
    Ok(())
}
