//! Findings in the Static Analysis Results Interchange Format (SARIF) 2.1.0 by OASIS, as code
//! scanning services read it.

use std::fmt::Write as _;
use std::io::{self, Write};
use std::ops::Range;

use ringwright_conf::lint::{Finding, Label, RULES, Rule};
use ringwright_conf::term::STDIN;
use ringwright_conf::{Document, Severity, Span};
use serde_json::{Value, json};

use super::CheckedFiles;
use super::json::unsupported;

const SCHEMA: &str =
    "https://docs.oasis-open.org/sarif/sarif/v2.1.0/errata01/os/schemas/sarif-schema-2.1.0.json";

/// Prints the complete log.
pub(crate) fn sarif(out: &mut dyn Write, found: &CheckedFiles) -> io::Result<()> {
    let results = found.findings.iter().map(|finding| result(found, finding));
    let log = json!({
        "$schema": SCHEMA,
        "version": "2.1.0",
        "runs": [{
            "tool": {"driver": {
                "name": "ringwright",
                "semanticVersion": env!("CARGO_PKG_VERSION"),
                "rules": rules().map(rule).collect::<Vec<_>>(),
            }},
            "columnKind": "unicodeCodePoints",
            "artifacts": (0..found.cluster.files().len())
                .map(|file| json!({"location": location(found, file)}))
                .collect::<Vec<_>>(),
            "results": results.collect::<Vec<_>>(),
            "properties": {"unsupported": unsupported(found)},
        }],
    });
    serde_json::to_writer_pretty(&mut *out, &log)?;
    writeln!(out)
}

fn rules() -> impl Iterator<Item = &'static Rule> {
    RULES.iter().copied().flatten()
}

fn level(severity: Severity) -> &'static str {
    match severity {
        Severity::Error => "error",
        Severity::Warning => "warning",
        Severity::Info => "note",
    }
}

/// Describes a rule as a SARIF `reportingDescriptor`.
fn rule(rule: &Rule) -> Value {
    json!({
        "id": rule.name,
        "shortDescription": {"text": rule.summary},
        "fullDescription": {"text": rule.explanation},
        "help": {"text": format!("{}\nConcerns {}.", rule.remedy, rule.concerns)},
        "defaultConfiguration": {"level": level(rule.severity)},
    })
}

/// Converts a finding to a SARIF `result`, with its fix if it has one.
fn result(found: &CheckedFiles, finding: &Finding) -> Value {
    let index = rules().position(|rule| rule.name == finding.rule.name);
    let message = match &finding.help {
        Some(help) => format!("{} ({help})", finding.message),
        None => finding.message.clone(),
    };
    let mut result = json!({
        "ruleId": finding.rule.name,
        "ruleIndex": index,
        "level": level(finding.rule.severity),
        "message": {"text": message},
        "locations": [physical_location(found, finding.place())],
    });
    if finding.places.len() > 1 {
        let related = finding.places.iter().skip(1);
        let related = related.enumerate().map(|(id, place)| {
            let mut location = physical_location(found, place);
            location["id"] = json!(id + 1);
            location["message"] = json!({"text": place.text});
            location
        });
        result["relatedLocations"] = related.collect();
    }
    let file = finding.place().file;
    let document = &found.cluster.files()[file].document;
    let edits = found.edits(finding);
    if !edits.is_empty() {
        let replacements = edits.iter().map(|edit| {
            let deleted = region(document, &edit.range);
            if edit.text.is_empty() {
                json!({"deletedRegion": deleted})
            } else {
                json!({"deletedRegion": deleted, "insertedContent": {"text": edit.text}})
            }
        });
        result["fixes"] = json!([{
            "description": {"text": finding.rule.remedy},
            "artifactChanges": [{
                "artifactLocation": location(found, file),
                "replacements": replacements.collect::<Vec<_>>(),
            }],
        }]);
    }
    result
}

/// Converts a position in a file to a SARIF `location`.
fn physical_location(found: &CheckedFiles, place: &Label) -> Value {
    let document = &found.cluster.files()[place.file].document;
    let span = place.span;
    let width = document.text(span).chars().count();
    json!({"physicalLocation": {
        "artifactLocation": location(found, place.file),
        "region": {
            "startLine": span.line,
            "startColumn": span.column,
            "endColumn": span.column + width,
            "byteOffset": span.start,
            "byteLength": span.end - span.start,
        },
    }})
}

/// Converts a range of bytes to a SARIF `region`.
fn region(document: &Document, bytes: &Range<usize>) -> Value {
    let (start, end) = (
        position(document, bytes.start),
        position(document, bytes.end),
    );
    json!({
        "startLine": start.0,
        "startColumn": start.1,
        "endLine": end.0,
        "endColumn": end.1,
        "byteOffset": bytes.start,
        "byteLength": bytes.len(),
    })
}

/// Returns the line and column of a byte, counting from 1; the end of the file starts a new line.
fn position(document: &Document, byte: usize) -> (usize, usize) {
    let lines = document.lines();
    let Some(line) = lines.iter().find(|line| byte < line.span.end) else {
        return (lines.len() + 1, 1);
    };
    let before = Span {
        end: byte,
        ..line.span
    };
    (line.span.line, document.text(before).chars().count() + 1)
}

fn location(found: &CheckedFiles, file: usize) -> Value {
    json!({"uri": uri(found.name(file)), "index": file})
}

/// Converts a path to a URI reference (RFC 3986); relative paths stay relative.
fn uri(path: &str) -> String {
    if path == STDIN {
        return "stdin".into();
    }
    let mut uri = String::from(if path.starts_with('/') { "file://" } else { "" });
    for byte in path.trim_start_matches("./").bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~/".contains(&byte) {
            uri.push(byte.into());
        } else {
            write!(uri, "%{byte:02X}").expect("writing to a string succeeds");
        }
    }
    uri
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_become_uris() {
        assert_eq!(
            uri("/etc/corosync/corosync.conf"),
            "file:///etc/corosync/corosync.conf"
        );
        assert_eq!(uri("./conf/mäster 1.conf"), "conf/m%C3%A4ster%201.conf");
        assert_eq!(uri("a:b.conf"), "a%3Ab.conf");
        assert_eq!(uri(STDIN), "stdin");
    }
}
