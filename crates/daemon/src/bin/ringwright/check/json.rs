//! Prints the findings for `ringwright check --json`: one JSON object on each line, and a summary
//! on the last.

use std::io::{self, Write};

use ringwright_conf::Severity;
use ringwright_conf::lint::{Finding, Label};
use serde_json::{Value, json};

use super::{CheckedFiles, count};

/// Prints an object per finding, then the counts.
pub(crate) fn json(out: &mut dyn Write, found: &CheckedFiles) -> io::Result<()> {
    for finding in &found.findings {
        writeln!(out, "{}", object(found, finding))?;
    }
    let fixable = found.findings.iter().filter(|one| found.is_fixable(one));
    let summary = json!({"summary": {
        "files": found.cluster.files().len(),
        "errors": count(&found.findings, Severity::Error),
        "warnings": count(&found.findings, Severity::Warning),
        "infos": count(&found.findings, Severity::Info),
        "fixable": fixable.count(),
        "unsupported": unsupported(found),
    }});
    writeln!(out, "{summary}")
}

/// Lists the reasons why a ringwright node would not run the files.
pub(super) fn unsupported(found: &CheckedFiles) -> Value {
    let reasons = found.unsupported.iter();
    let reasons =
        reasons.map(|reason| json!({"file": found.name(reason.file), "why": reason.reason}));
    reasons.collect()
}

fn object(found: &CheckedFiles, finding: &Finding) -> Value {
    let rule = finding.rule;
    let places: Vec<Value> = finding
        .places
        .iter()
        .map(|place| position_json(found, place))
        .collect();
    json!({
        "rule": rule.name,
        "severity": rule.severity.to_string(),
        "message": finding.message,
        "places": places,
        "why": rule.explanation,
        "remedy": rule.remedy,
        "help": finding.help,
        "concerns": rule.concerns,
        "fixable": found.is_fixable(finding),
    })
}

/// Converts a position in a file to JSON. Lines and columns count from 1, and bytes from 0. A
/// column is one character.
fn position_json(found: &CheckedFiles, place: &Label) -> Value {
    json!({
        "file": found.name(place.file),
        "line": place.span.line,
        "column": place.span.column,
        "start": place.span.start,
        "end": place.span.end,
        "text": place.text,
    })
}
