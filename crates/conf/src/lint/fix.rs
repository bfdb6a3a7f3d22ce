//! Automatic fixes, as applied by `ringwright check --fix`.
//!
//! A rule whose findings can be corrected safely has a function that returns [`Edit`]s. [`fix`]
//! applies them, and leaves all other bytes of the file unchanged.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::{ClusterConfigs, Finding, KeyFile, Rule, lint};
use crate::document::{Document, LineKind};
use crate::schema::join;
use crate::store::PATH_BYTES_LIMIT;
use crate::{Parsed, Severity, lookalike};

/// A function that returns the edits that resolve a finding. They apply to the file of the
/// finding's first location.
pub(super) type Fix = fn(&Parsed, &Finding) -> Vec<Edit>;

/// A replacement for a range of bytes in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Edit {
    /// The range to replace; empty for an insertion.
    pub range: Range<usize>,
    /// The new text; empty for a removal.
    pub text: String,
}

/// A file with its safe fixes applied.
#[derive(Clone, Debug)]
pub struct Fixed {
    /// The file contents, unchanged apart from the fixes.
    pub bytes: Vec<u8>,
    /// The fixed findings, grouped by rule.
    pub findings: Vec<Finding>,
}

/// Applies the fixes of all rules selected by `wanted`, repeatedly until none are left. `key` is
/// the node's key file, if it is known: without one, encryption is not switched on.
///
/// Fixes that would introduce a new error are skipped. Files with unbalanced braces are not
/// changed.
#[must_use]
pub fn fix(
    name: &str,
    bytes: &[u8],
    key: Option<KeyFile>,
    wanted: impl Fn(&Rule) -> bool,
) -> Fixed {
    let read = |bytes: &[u8]| ClusterConfigs::new([crate::parse(name, bytes)]).with_keys(vec![key]);
    let mut fixed = Fixed {
        bytes: bytes.to_vec(),
        findings: Vec::new(),
    };
    // The rules whose fix would introduce a new error.
    let mut rejected = BTreeSet::new();
    loop {
        let cluster = read(&fixed.bytes);
        let file = &cluster.files()[0];
        let mut findings = lint(&cluster);
        let before = errors_per_rule(&findings);
        findings.retain(|found| {
            let open = wanted(found.rule) && !rejected.contains(found.rule.name);
            open && !found.edits(file).is_empty()
        });
        // Fix one rule per round and parse again, because edits invalidate the locations of all
        // other findings.
        let Some(rule) = findings.first().map(|found| found.rule.name) else {
            return fixed;
        };
        findings.retain(|found| found.rule.name == rule);
        let edits = findings.iter().flat_map(|found| found.edits(file));
        let bytes = apply_edits(&file.document, edits.collect());
        let after = errors_per_rule(&lint(&read(&bytes)));
        if after
            .iter()
            .any(|(rule, count)| before.get(rule) < Some(count))
        {
            rejected.insert(rule);
        } else {
            fixed.bytes = bytes;
            fixed.findings.append(&mut findings);
            // The file has changed, so a fix that was rejected before may be safe now.
            rejected.clear();
        }
    }
}

/// Returns the number of errors per rule.
fn errors_per_rule(findings: &[Finding]) -> BTreeMap<&'static str, usize> {
    let mut errors = BTreeMap::new();
    for found in findings {
        if found.rule.severity == Severity::Error {
            *errors.entry(found.rule.name).or_default() += 1;
        }
    }
    errors
}

impl Finding {
    /// Returns the edits that fix this finding in the file of its first location, if any.
    #[must_use]
    pub fn edits(&self, file: &Parsed) -> Vec<Edit> {
        match self.rule.fix {
            Some(fix) if file.document.is_balanced() => fix(file, self),
            _ => Vec::new(),
        }
    }
}

fn removal(range: Range<usize>) -> Edit {
    let text = String::new();
    Edit { range, text }
}

/// Removes the byte order mark.
pub(super) fn remove_byte_order_mark(_: &Parsed, found: &Finding) -> Vec<Edit> {
    vec![removal(found.place().span.range())]
}

/// Replaces look-alike characters with the ones they resemble.
pub(super) fn replace_lookalikes(file: &Parsed, found: &Finding) -> Vec<Edit> {
    let span = found.place().span;
    let replacements = lookalike::replacements(file.document.bytes(span), span.start);
    let edits = replacements
        .into_iter()
        .map(|(range, text)| Edit { range, text });
    edits.collect()
}

/// Removes every line that sets the key of the finding. If only the last were removed, an earlier
/// one would take effect.
pub(super) fn remove_key(file: &Parsed, found: &Finding) -> Vec<Edit> {
    let document = &file.document;
    let wanted = path(document, found.place().span.line - 1);
    let lines = document.lines().iter().enumerate();
    lines
        .filter(|(index, _)| wanted.is_some() && path(document, *index) == wanted)
        .map(|(_, line)| removal(line.span.range()))
        .collect()
}

/// Removes the section up to its `}`.
pub(super) fn remove_section(file: &Parsed, found: &Finding) -> Vec<Edit> {
    section_removal(&file.document, found.place().span.line - 1)
        .into_iter()
        .collect()
}

/// Returns the edit that removes the section opened by line `at`.
pub(super) fn section_removal(document: &Document, at: usize) -> Option<Edit> {
    let lines = document.lines();
    match lines.get(at)?.kind {
        LineKind::Open {
            close: Some(close), ..
        } => Some(removal(lines[at].span.start..lines[close].span.end)),
        _ => None,
    }
}

/// Inserts lines after line `after`, with the newlines of the file.
pub(super) fn line_after(document: &Document, after: usize, text: &str) -> Edit {
    let span = document.lines()[after].span;
    let line = document.bytes(span);
    let newline = if line.ends_with(b"\r\n") {
        "\r\n"
    } else {
        "\n"
    };
    let text = text.replace('\n', newline);
    // The last line of the file may have no newline.
    let text = if line.ends_with(b"\n") {
        text + newline
    } else {
        format!("{newline}{text}")
    };
    let range = span.end..span.end;
    Edit { range, text }
}

/// Returns the leading spaces and tabs of a line.
pub(super) fn indent(document: &Document, line: usize) -> String {
    let text = document.text(document.lines()[line].span);
    let blanks = text.chars().take_while(|c| [' ', '\t'].contains(c));
    blanks.collect()
}

/// Returns the path of the key on a line, or `None` for other lines and keys too deeply nested for
/// corosync.
pub(super) fn path(document: &Document, line: usize) -> Option<String> {
    let line = document.lines().get(line)?;
    let LineKind::Pair { key, .. } = line.kind else {
        return None;
    };
    let mut path = document.text(key).into_owned();
    let mut outer = line.section;
    while let Some(section) = outer.map(|index| &document.lines()[index]) {
        let LineKind::Open { name, .. } = section.kind else {
            break;
        };
        path = join(&document.text(name), &path);
        if path.len() >= PATH_BYTES_LIMIT {
            return None;
        }
        outer = section.section;
    }
    Some(path)
}

/// Applies edits to a document. If edits overlap, the first one wins.
fn apply_edits(document: &Document, mut edits: Vec<Edit>) -> Vec<u8> {
    let bytes = document.to_bytes();
    edits.sort_by_key(|edit| edit.range.start);
    let (mut after, mut at) = (Vec::new(), 0);
    for Edit { range, text } in edits {
        if let Some(kept) = bytes.get(at..range.start) {
            after.extend_from_slice(kept);
            after.extend_from_slice(text.as_bytes());
        }
        at = at.max(range.end);
    }
    after.extend_from_slice(&bytes[at..]);
    after
}
