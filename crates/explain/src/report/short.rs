//! Converts the results of simulations, captures and lint rules to short answers, and orders them.
//!
//! The rules for logs produce an [`Answer`] themselves; this module gives the other sources the same form.

use std::collections::BTreeSet;

use ringwright_config::Severity;
use ringwright_config::lint::{self, Finding, Rule};

use super::nodes::Nodes;
use crate::answer::{Answer, Confidence};
use crate::cause::Cause;
use crate::evidence::Evidence;
use crate::simulate::{Fault, FaultSummary, File, Question, Symptom};

/// Stands for a node whose name is unknown.
const UNKNOWN: &str = "one node";

fn answer(
    cause: &'static Cause,
    node: Option<&str>,
    (confidence, why): (Confidence, String),
    more: String,
) -> Answer {
    let advice = &cause.advice;
    let named = |text: &str| text.replace("{}", node.unwrap_or(UNKNOWN));
    let cause = named(advice.cause);
    Answer {
        confidence,
        cause: if node.is_some() {
            cause
        } else {
            capitalise(&cause)
        },
        check: advice.check.replace("{}", node.unwrap_or("NODE")),
        remedy: named(advice.remedy),
        why,
        more,
    }
}

/// Returns the causes that fit a symptom, the best explanation first.
pub(super) fn of_ranking<'a>(
    question: &Question,
    nodes: &Nodes,
    able: impl Iterator<Item = (&'static Fault, &'a FaultSummary)>,
) -> Vec<Answer> {
    let victim = question.symptom.and_then(Symptom::node);
    let node = victim.map(|node| nodes.name(node));
    let node = node.as_deref();
    let mut best: Vec<(&'static Fault, &FaultSummary)> = Vec::new();
    for one in able {
        if best.iter().all(|(fault, _)| fault.cause != one.0.cause) {
            best.push(one);
        }
    }
    let answers = best.into_iter().map(|(fault, summary)| {
        let counts = &summary.counts;
        let seen = counts.lasting + counts.passing;
        let why = format!(
            "{seen} of {} simulated schedules with this fault show it.",
            counts.runs
        );
        let more = format!("{}.", fault.describe(node.unwrap_or(UNKNOWN)));
        answer(fault.cause, node, (Confidence::Possible, why), more)
    });
    answers.collect()
}

/// Returns the causes that a capture or a journal supports.
pub(super) fn of_evidence(evidence: &Evidence) -> Vec<Answer> {
    let supported = evidence.supported_with_reasons();
    let confidence = if supported.len() == 1 {
        Confidence::Certain
    } else {
        Confidence::Likely
    };
    let answers = supported.into_iter().map(|(cause, node, reason)| {
        answer(cause, node.as_deref(), (confidence, reason), String::new())
    });
    answers.collect()
}

/// Returns true if the question is which sides act, not why a node is alone.
fn is_about_quorum(question: &Question) -> bool {
    matches!(
        question.symptom,
        None | Some(Symptom::SplitBrain | Symptom::NoQuorum)
    )
}

/// Returns the error in the files that answers the question regardless of the simulations. Without a symptom, `two_node` doesn't count: it
/// decides which sides of a split have quorum, but causes no split.
pub(super) fn decisive_file_error<'a>(
    question: &Question,
    errors: &'a [Answer],
) -> Option<&'a Answer> {
    let two_node = lint::rule("two-node").map(|rule| sentence(rule.summary));
    let needs_split =
        |it: &Answer| question.symptom.is_none() && Some(&it.cause) == two_node.as_ref();
    errors
        .first()
        .filter(|it| is_about_quorum(question) && !needs_split(it))
}

/// Merges the errors in the files into the simulated causes. They come first if they answer the question, second if there is no symptom,
/// and otherwise last, because they don't explain why a particular node is affected.
pub(super) fn merge_with_file_errors(
    question: &Question,
    mut causes: Vec<Answer>,
    errors: Vec<Answer>,
) -> Vec<Answer> {
    let place = match decisive_file_error(question, &errors) {
        Some(_) => 0,
        None if question.symptom.is_none() => causes.len().min(1),
        None => causes.len(),
    };
    causes.splice(place..place, errors);
    causes
}

/// Returns the errors that keep nodes apart because their files differ. Logs show only the result.
pub(super) fn of_differences(files: &[File], findings: &[&'static Rule]) -> Vec<Answer> {
    let is_difference =
        |rule: &&&Rule| rule.name.ends_with("-differs") || rule.name == "not-listed";
    let findings: Vec<_> = findings.iter().filter(is_difference).copied().collect();
    of_files(files, &findings)
}

/// Returns the errors in the files.
pub(super) fn of_files(files: &[File], findings: &[&'static Rule]) -> Vec<Answer> {
    let errors = findings
        .iter()
        .filter(|rule| rule.severity == Severity::Error);
    let answers = errors.map(|rule| Answer {
        confidence: Confidence::Certain,
        cause: sentence(rule.summary),
        check: check_command(files),
        remedy: sentence(rule.remedy),
        why: "The file shows it.".to_owned(),
        more: rule.explanation.to_owned(),
    });
    answers.collect()
}

/// Warnings of `check` about settings that split or stop a cluster.
const HARMFUL: [&str; 11] = [
    "address-read",
    "consensus-short",
    "even-votes",
    "expected-votes",
    "heavy-node",
    "last-man-standing",
    "links-one-network",
    "quorum-differs",
    "ringnumber",
    "tie-breaker-node",
    "two-node-start",
];

/// Returns the warnings in the files that may explain a split or a stop, each once.
pub(super) fn of_warnings(files: &[File], findings: &[Finding]) -> Vec<Answer> {
    // Most old files have a single `ringnumber`, which does no harm.
    let is_harmless = |it: &Finding| it.rule.name == "ringnumber" && it.places.len() == 1;
    let harmful = findings
        .iter()
        .filter(|it| HARMFUL.contains(&it.rule.name) && !is_harmless(it));
    let mut seen = BTreeSet::new();
    let answers = harmful
        .filter(|it| seen.insert(it.rule.name))
        .map(|it| Answer {
            confidence: Confidence::Possible,
            cause: sentence(&it.message),
            check: check_command(files),
            remedy: sentence(it.help.as_deref().unwrap_or(it.rule.remedy)),
            why: "The file shows it; logs would show whether it matters.".to_owned(),
            more: it.rule.explanation.to_owned(),
        });
    answers.collect()
}

fn check_command(files: &[File]) -> String {
    let names: Vec<&str> = files.iter().map(|file| file.name.as_str()).collect();
    format!("ringwright check {}", names.join(" "))
}

fn sentence(text: &str) -> String {
    capitalise(text) + "."
}

/// Capitalises the first letter, except in the name "corosync".
fn capitalise(text: &str) -> String {
    if text.starts_with("corosync") {
        return text.to_owned();
    }
    let mut letters = text.chars();
    let first = letters.next().into_iter().flat_map(char::to_uppercase);
    first.chain(letters).collect()
}
