//! Prepares and runs the simulations for `explain`.
//!
//! It parses the corosync.conf files, builds a [`Question`] from the command line, and passes it to
//! the module `simulate` while showing a progress bar. It also adds the errors that
//! `ringwright check` finds in the files.

use std::io::{IsTerminal, Write};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use ringwright_conf::Diagnostic;
use ringwright_conf::lint::{ClusterConfigs, Finding, Rule, lint};
use ringwright_conf::term::{CONFIG_REFUSED, Failure, cluster, diagnostic, source};
use ringwright_step::{Implementation, Setup};

use super::nodes::Nodes;
use super::{ExplainArgs, Explanation, UNUSABLE, repairs, short};
use crate::answer::Answer;
use crate::causes;
use crate::claim::Claim;
use crate::evidence::{self, Evidence};
use crate::simulate::{self, File, Question, Symptom};

/// Returns false if corosync's own parser would reject a file as a whole.
pub(super) fn is_balanced(file: &ringwright_conf::term::File) -> bool {
    ringwright_conf::parse(&file.name, file.bytes.clone())
        .document
        .is_balanced()
}

/// Parses the files; fails, with a diagnostic, for those that corosync's own parser would reject as
/// a whole.
pub(super) fn parse_files(
    read: &[ringwright_conf::term::File],
) -> Result<(Vec<File>, ClusterConfigs), Failure> {
    if read.is_empty() {
        return Ok((Vec::new(), ClusterConfigs::default()));
    }
    let cluster = cluster(read);
    let mut files = Vec::new();
    for (index, file) in cluster.files().iter().enumerate() {
        let name = file.document.name().to_owned();
        let text = String::from_utf8_lossy(&file.document.to_bytes()).into_owned();
        if !file.document.is_balanced() {
            let source = source(text.as_bytes());
            for found in file
                .diagnostics
                .iter()
                .filter(|found| Diagnostic::is_error(found))
            {
                anstream::eprintln!("{}", diagnostic(&source, found));
            }
            let why = format!("{name} is rejected: see the errors above");
            return Err(Failure::with_status(CONFIG_REFUSED, why));
        }
        for notice in file.config.simulation_notices() {
            anstream::eprintln!("{notice}");
        }
        let key = cluster.key_file(index).and_then(|key| key.hash);
        files.push(File { name, text, key });
    }
    Ok((files, cluster))
}

/// Creates the question for machines with one implementation.
fn question(
    args: &ExplainArgs,
    files: &[File],
    implementation: Implementation,
    evidence: Option<&Evidence>,
) -> Result<(Question, Nodes), Failure> {
    let setup = Setup::from_files(files, implementation)
        .map_err(|error| Failure::with_status(UNUSABLE, error))?;
    let nodes = Nodes::new(&setup);
    let symptom = args
        .symptom
        .as_deref()
        .map(|text| symptom(text, &nodes))
        .transpose()?;
    let (seeds, proof) = schedule_counts(args, nodes.0.len() as u64);
    if nodes.0.len() as u64 > LARGE {
        anstream::eprintln!(
            "Simulating {} nodes takes a while. With logs, the answer comes at once.",
            nodes.0.len()
        );
    }
    let mut question = Question::new(causes::faults(), setup, symptom, seeds);
    question.steady = args.steady;
    question.proof = proof;
    question.stops_early = args.seeds.is_none();
    if let Some(evidence) = evidence {
        question.supported = evidence.causes(evidence::Finding::Supported);
        question.ruled_out = evidence.causes(evidence::Finding::RuledOut);
    }
    Ok((question, nodes))
}

/// The most likely causes, without details.
pub(super) struct RankedCauses {
    /// The short answers, the most likely first.
    pub(super) answers: Vec<Answer>,
    /// True if the first answer was shown already.
    pub(super) is_first_shown: bool,
    /// True if any daemon starts with its file.
    pub(super) starts: bool,
}

/// Ranks the causes. If an error in the files comes first, it is shown before the simulations,
/// which take longer.
pub(super) fn rank(
    args: &ExplainArgs,
    files: &[File],
    cluster: &ClusterConfigs,
    implementation: Implementation,
    evidence: Option<&Evidence>,
) -> Result<RankedCauses, Failure> {
    let (question, nodes) = question(args, files, implementation, evidence)?;
    let mut errors = short::of_files(files, &findings(cluster, implementation));
    errors.extend(warnings(&question, files, cluster));
    let certain = short::decisive_file_error(&question, &errors);
    if let Some(first) = certain {
        let mut out = anstream::stdout().lock();
        short::rated(first.clone()).write(&mut out, false)?;
        out.flush()?;
    }
    let is_first_shown = certain.is_some();
    let ranking = with_progress(implementation, |progress| {
        simulate::rank(&question, progress)
    });
    let able = ranking
        .able
        .iter()
        .map(|(fault, summary)| (*fault, summary));
    let causes = short::of_ranking(&question, &nodes, able);
    Ok(RankedCauses {
        answers: short::merge_with_file_errors(&question, causes, errors),
        is_first_shown,
        starts: super::is_any_alive(&ranking.baseline),
    })
}

/// Computes the whole answer for one implementation.
pub(super) fn full_answer(
    args: &ExplainArgs,
    files: &[File],
    cluster: &ClusterConfigs,
    implementation: Implementation,
    evidence: Option<&Evidence>,
) -> Result<Explanation, Failure> {
    let (question, nodes) = question(args, files, implementation, evidence)?;
    let answer = with_progress(implementation, |progress| {
        simulate::explain(&question, progress)
    });
    let findings = findings(cluster, implementation);
    let repairs = if answer.by_itself {
        repairs::repairs(&question, files)
    } else {
        Vec::new()
    };
    Ok(Explanation {
        warnings: warnings(&question, files, cluster),
        question,
        nodes,
        answer,
        repairs,
        findings,
        files: files.to_vec(),
    })
}

/// Returns the errors that keep nodes apart because their files differ. Logs and tools tell more
/// about different nodelists: whether a node was removed or is new.
pub(super) fn differences(files: &[File], cluster: &ClusterConfigs) -> Vec<Claim> {
    let mut findings = findings(cluster, Implementation::Corosync3_1_7);
    if causes::explains_nodelists(cluster) {
        findings
            .retain(|rule| !["nodelist-differs", "config-version-differs"].contains(&rule.name));
    }
    short::of_differences(files, &findings)
}

/// Returns the errors of `check` that leave a whole ring without a working quorum.
pub(super) fn quorum_errors(files: &[File], cluster: &ClusterConfigs) -> Vec<Claim> {
    let mut findings = findings(cluster, Implementation::Corosync3_1_7);
    findings.retain(|rule| ["no-quorum", "device-refused"].contains(&rule.name));
    short::of_files(files, &findings)
}

/// Returns the rules of `check` with findings in the files, for one implementation.
fn findings(cluster: &ClusterConfigs, implementation: Implementation) -> Vec<&'static Rule> {
    let mut findings: Vec<&'static Rule> = Vec::new();
    for finding in lint_as(cluster, implementation) {
        if findings.iter().all(|rule| rule.name != finding.rule.name) {
            findings.push(finding.rule);
        }
    }
    findings
}

/// Returns the lint warnings that may explain a split or a stop. There are none if a symptom is
/// given, because simulations answer that better.
fn warnings(question: &Question, files: &[File], cluster: &ClusterConfigs) -> Vec<Claim> {
    match question.symptom {
        None => short::of_warnings(files, &lint_as(cluster, question.implementation)),
        Some(_) => Vec::new(),
    }
}

fn lint_as(cluster: &ClusterConfigs, implementation: Implementation) -> Vec<Finding> {
    match implementation.version() {
        Some(version) => lint(&cluster.clone().for_version(version)),
        None => lint(cluster),
    }
}

/// A cluster with more nodes than this takes many seconds to simulate.
const LARGE: u64 = 8;

/// The combination of all remedies is tested on this many times the number of schedules per class.
const PROOF: u64 = 25;

/// Returns the number of schedules per class of fault, and the number for testing all remedies
/// together. Larger clusters get fewer, because the cost of a schedule grows with the square of the
/// number of nodes.
fn schedule_counts(args: &ExplainArgs, nodes: u64) -> (u64, u64) {
    let fewer = |of: u64| of * 9 / (nodes * nodes).max(9);
    let seeds = args
        .seeds
        .unwrap_or_else(|| fewer(40).max(if nodes > LARGE { 2 } else { 10 }));
    (seeds, seeds * PROOF)
}

fn symptom(text: &str, nodes: &Nodes) -> Result<Symptom, Failure> {
    let known = "alone=NODE, dead=NODE, apart, split-brain, no-quorum";
    let parsed = Symptom::parse(text, |called| nodes.find(called));
    parsed.unwrap_or_else(|| {
        Err(Failure::new(format!(
            "`{text}` is not a symptom: use {known}"
        )))
    })
}

/// Shows a progress bar if standard error is a terminal.
fn with_progress<T>(
    implementation: Implementation,
    work: impl FnOnce(&(dyn Fn(u64, u64) + Sync)) -> T,
) -> T {
    let bar = ProgressBar::with_draw_target(
        None,
        if std::io::stderr().is_terminal() {
            ProgressDrawTarget::stderr()
        } else {
            ProgressDrawTarget::hidden()
        },
    );
    let style = ProgressStyle::with_template("{msg} {wide_bar} {pos}/{len} schedules, {elapsed}");
    bar.set_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()));
    bar.set_message(implementation.to_string());
    bar.enable_steady_tick(Duration::from_millis(200));
    let answer = work(&|done, total| {
        bar.set_length(total);
        bar.set_position(done);
    });
    bar.finish_and_clear();
    answer
}
