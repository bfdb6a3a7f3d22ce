//! Converts the results of simulations, captures and lint rules to claims, and orders them.
//!
//! The rules for logs produce a [`Claim`] themselves; this module gives the other sources the same
//! form.

use std::collections::BTreeSet;

use ringwright_conf::Severity;
use ringwright_conf::lint::{self, Finding, Rule};

use super::nodes::Nodes;
use crate::answer::{Answer, Coverage, rate};
use crate::cause::Cause;
use crate::claim::{Claim, Kind, Support};
use crate::evidence::Evidence;
use crate::logs::untrusted::safe_name;
use crate::simulate::{Fault, FaultSummary, File, Question, Symptom};

/// Checks the files where they are in use.
const CHECK_ON_NODES: &str = "ringwright check /etc/corosync/corosync.conf  # on each node";

/// Stands for a node whose name is unknown.
const UNKNOWN: &str = "one node";

fn answer(
    cause: &'static Cause,
    node: Option<&str>,
    (support, why): (Support, String),
    more: String,
) -> Claim {
    let advice = &cause.advice;
    // A node without a name is called `node 3`.
    let node = node.map(|it| it.split(' ').map(safe_name).collect::<Vec<_>>().join(" "));
    let node = node.as_deref();
    let named = |text: &str| text.replace("{}", node.unwrap_or(UNKNOWN));
    let cause = named(advice.cause);
    Claim {
        support,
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
) -> Vec<Claim> {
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
        answer(fault.cause, node, (Support::Hint, why), more)
    });
    answers.collect()
}

/// Returns the causes that a capture or a journal supports.
pub(super) fn of_evidence(evidence: &Evidence) -> Vec<Claim> {
    let supported = evidence.supported_with_reasons();
    let support = if supported.len() == 1 {
        Support::Proof
    } else {
        Support::Inference
    };
    let answers = supported.into_iter().map(|(cause, node, reason)| {
        answer(cause, node.as_deref(), (support, reason), String::new())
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

/// Returns the error in the files that answers the question regardless of the simulations. Without
/// a symptom, `two_node` doesn't count: it decides which sides of a split have quorum, but causes
/// no split.
pub(super) fn decisive_file_error<'a>(
    question: &Question,
    errors: &'a [Claim],
) -> Option<&'a Claim> {
    let two_node = lint::rule("two-node").map(|rule| sentence(rule.summary));
    let needs_split =
        |it: &Claim| question.symptom.is_none() && Some(&it.cause) == two_node.as_ref();
    errors
        .first()
        .filter(|it| is_about_quorum(question) && !needs_split(it))
}

/// Merges the errors in the files into the simulated causes. They come first if they answer the
/// question, second if there is no symptom, and otherwise last, because they don't explain why a
/// particular node is affected.
pub(super) fn merge_with_file_errors(
    question: &Question,
    mut causes: Vec<Claim>,
    errors: Vec<Claim>,
) -> Vec<Answer> {
    let place = match decisive_file_error(question, &errors) {
        Some(_) => 0,
        None if question.symptom.is_none() => causes.len().min(1),
        None => causes.len(),
    };
    causes.splice(place..place, errors);
    causes.into_iter().map(rated).collect()
}

/// Rates a claim that comes from files and simulations. They show what can happen to all nodes, but
/// not what has happened.
pub(super) fn rated(claim: Claim) -> Answer {
    rate(Kind::Fault, claim, Coverage::Partial)
}

/// Returns the errors that keep nodes apart because their files differ. Logs show only the result.
pub(super) fn of_differences(files: &[File], findings: &[&'static Rule]) -> Vec<Claim> {
    let is_difference =
        |rule: &&&Rule| rule.name.ends_with("-differs") || rule.name == "not-listed";
    let findings: Vec<_> = findings.iter().filter(is_difference).copied().collect();
    of_files(files, &findings)
}

/// Returns the claim for a corosync.conf whose braces don't match.
pub(super) fn of_broken_file(file: &ringwright_conf::term::File) -> Claim {
    Claim {
        // A pasted file may only have lost its last lines, and a running daemon doesn't mind.
        support: Support::Hint,
        cause: "A corosync.conf has braces that don't match, so corosync can't start with it."
            .to_owned(),
        check: CHECK_ON_NODES.to_owned(),
        remedy: "Correct the line that it names, or copy another node's file.".to_owned(),
        why: format!("The file shows it ({}).", file.name),
        more: String::new(),
    }
}

/// Returns the errors in the files.
pub(super) fn of_files(files: &[File], findings: &[&'static Rule]) -> Vec<Claim> {
    let errors = findings
        .iter()
        .filter(|rule| rule.severity == Severity::Error);
    let answers = errors.map(|rule| Claim {
        support: Support::Proof,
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
pub(super) fn of_warnings(files: &[File], findings: &[Finding]) -> Vec<Claim> {
    // Most old files have a single `ringnumber`, which does no harm.
    let is_harmless = |it: &Finding| it.rule.name == "ringnumber" && it.places.len() == 1;
    let harmful = findings
        .iter()
        .filter(|it| HARMFUL.contains(&it.rule.name) && !is_harmless(it));
    let mut seen = BTreeSet::new();
    let answers = harmful
        .filter(|it| seen.insert(it.rule.name))
        .map(|it| Claim {
            support: Support::Hint,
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
    // A file inside an archive can't be named, and an odd name may mean something to a shell.
    if names
        .iter()
        .any(|it| safe_name(it) != *it || !std::path::Path::new(it).exists())
    {
        return CHECK_ON_NODES.to_owned();
    }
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
