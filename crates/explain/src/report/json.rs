//! Formats the whole result of `explain` as one JSON object, for `--json`.
//!
//! Scripts depend on the keys that are written here.

use ringwright_step::script::text;
use serde_json::{Value, json};

use super::Explanation;
use super::show::changed_files;
use crate::answer::{Answer, next_command};
use crate::evidence::Evidence;
use crate::logs::Facts;
use crate::simulate::{Fault, FaultSummary, Ranked};

/// Returns an object with `causes` that logs and captures show, the facts in `logs`, `evidence`, if
/// there is any, and `answers`, one per implementation.
pub(super) fn answers(
    causes: &[Answer],
    facts: &Facts,
    explained: &[Explanation],
    evidence: Option<&Evidence>,
) -> Value {
    json!({
        "causes": causes,
        "next": next_command(causes, &facts.story),
        "logs": facts,
        "evidence": evidence.map(Evidence::json),
        "answers": explained.iter().map(answer).collect::<Vec<_>>(),
    })
}

fn answer(explained: &Explanation) -> Value {
    let (question, answer) = (&explained.question, &explained.answer);
    let nodes = explained
        .nodes
        .0
        .iter()
        .map(|node| json!({"id": node.number, "name": node.name, "addresses": node.addresses}));
    json!({
        "implementation": question.implementation,
        "symptom": question.symptom.map(|symptom| symptom.to_string()),
        "steady": question.steady,
        "schedules": question.seeds,
        "token_ms": u64::try_from(question.token.as_millis()).unwrap_or(u64::MAX),
        "nodes": nodes.collect::<Vec<_>>(),
        "findings": explained.findings.iter().map(|rule| rule.name).collect::<Vec<_>>(),
        "baseline": answer.baseline,
        "by_itself": answer.by_itself,
        "repairs": explained.repairs.iter().map(|repair| json!({
            "change": repair.what, "views": repair.outcome, "together": repair.helps,
        })).collect::<Vec<_>>(),
        "ranked": answer.ranked.iter().map(|ranked| self::ranked(explained, ranked)).collect::<Vec<_>>(),
        "unable": answer.unable.iter().map(|(fault, summary)| class(fault, summary)).collect::<Vec<_>>(),
        "remedied": answer.remedied,
    })
}

fn class(fault: &Fault, summary: &FaultSummary) -> Value {
    let ends = summary.outcomes_by_frequency().into_iter();
    let ends = ends.map(
        |(outcome, tally)| json!({"views": outcome, "count": tally.count, "seed": tally.seed}),
    );
    json!({
        "fault": fault.name,
        "cause": fault.cause.letter.to_string(),
        "title": fault.cause.title,
        "needs": fault.circumstance,
        "counts": summary.counts,
        "ends": ends.collect::<Vec<_>>(),
    })
}

fn ranked(explained: &Explanation, ranked: &Ranked) -> Value {
    let mut value = class(ranked.fault, &ranked.summary);
    value["varies"] = ranked.varies.into();
    value["singles_out"] = ranked.singles_out.into();
    value["shortest"] = json!({
        "script": text::one_line(&ranked.example.script),
        "seed": ranked.example.settings.seed,
        "changed_files": changed_files(explained, ranked),
        "views": ranked.run.outcome,
    });
    let question = &explained.question;
    let signs = (ranked.fault.cause.signs)(question.implementation, question.is_knet);
    value["signs"] = json!(signs);
    let proofs = ranked.proofs.iter().map(|proof| {
        json!({"remedy": proof.remedy.to_string(), "before": proof.before, "after": proof.after})
    });
    value["remedies"] = proofs.collect();
    value
}
