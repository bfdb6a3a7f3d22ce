//! Builds the report of the comparison from the results of its runs.
//!
//! The report begins with the answer in words (`answer`), followed by a section with plots and
//! tables for each study (`sections`).

mod answer;
mod document;
mod runs;
mod sections;

use super::plan::{Results, Study};
use document::Document;
use runs::Runs;

pub(super) fn build(results: &Results) -> Document {
    let mut document = Document::default();
    if let [first, more @ ..] = &results.missing_shards()[..] {
        let more = if more.is_empty() {
            String::new()
        } else {
            format!(", and {} more", more.len())
        };
        document.text(format!(
            "These results are incomplete: shard {}/{} is missing{more}. `merge` joins the shards of runs with the same options.",
            first.index, first.of
        ));
    }
    if results.missing_runs > 0 {
        document.text(format!(
            "These results are incomplete: an interruption has prevented {} runs.",
            results.missing_runs
        ));
    }
    let all = Runs::new(results);
    let study = |study: Study| all.filter(|job| job.study == study);
    let scenarios = study(Study::Scenarios).group_by(|job| (job.nodes, job.trial.profile));
    let sizes = study(Study::Sizes).group_by(|job| job.trial.profile);
    for ((nodes, profile), runs) in &scenarios {
        answer::describe_scenarios(&mut document, *nodes, *profile, runs);
    }
    for (_, runs) in &sizes {
        answer::describe_largest_size(&mut document, runs);
    }
    answer::describe_guarantees(&mut document, results);
    for (index, ((nodes, profile), runs)) in scenarios.iter().enumerate() {
        sections::add_scenarios(&mut document, (*nodes, *profile), runs, index == 0);
    }
    for (nodes, runs) in study(Study::TradeOff).group_by(|job| job.nodes) {
        sections::trade_off(&mut document, nodes, &runs);
    }
    for (index, (profile, runs)) in sizes.iter().enumerate() {
        sections::add_sizes(&mut document, *profile, runs, index);
    }
    for (profile, real) in study(Study::Real).group_by(|job| job.trial.profile) {
        let simulated = study(Study::RealSimulated).filter(|job| job.trial.profile == profile);
        sections::add_real_comparison(&mut document, profile, &real, &simulated);
    }
    sections::add_method(&mut document, results);
    document
}
