//! Prints findings for `ringwright check -v`: each with its source lines marked and an explanation,
//! like a compiler's errors.

use std::io::{self, Write};

use annotate_snippets::{Group, Level, Renderer};
use ringwright_conf::Severity;
use ringwright_conf::lint::{Finding, Label};
use ringwright_conf::term::{snippet, source, width, wrapped};

use super::CheckedFiles;

/// Maximum width of a finding in columns.
pub(super) const WIDTH: usize = 100;
/// Minimum width of a note's text in columns, regardless of the label before it.
const NOTE_MIN: usize = 24;

/// Draws all findings; those that occur in several files are merged.
pub(super) fn draw_all(
    out: &mut dyn Write,
    found: &CheckedFiles,
    merged: &[Vec<&Finding>],
) -> io::Result<()> {
    let files = found.cluster.files().iter();
    let sources: Vec<String> = files
        .map(|file| source(&file.document.to_bytes()))
        .collect();
    let width = width(WIDTH);
    for together in merged {
        writeln!(
            out,
            "{}\n",
            render_finding(found, &sources, together, width)
        )?;
    }
    Ok(())
}

/// Renders one finding. `together` has the finding first, and then the same finding in other
/// places.
fn render_finding(
    found: &CheckedFiles,
    sources: &[String],
    together: &[&Finding],
    width: usize,
) -> String {
    let (finding, others) = (together[0], &together[1..]);
    let rule = finding.rule;
    let level = match rule.severity {
        Severity::Error => Level::ERROR,
        Severity::Warning => Level::WARNING,
        Severity::Info => Level::INFO,
    };
    // Width of `error[two-node]: `, to align all lines of the message.
    let lead = rule.severity.to_string().len() + rule.name.len() + "[]: ".len();
    let title = wrapped(&finding.message, width.saturating_sub(lead));
    let mut group = Group::with_title(level.primary_title(title).id(rule.name));
    let mut files: Vec<usize> = Vec::new();
    for place in &finding.places {
        if !files.contains(&place.file) {
            files.push(place.file);
        }
    }
    let last = together.iter().flat_map(|one| &one.places);
    let last = last.map(|place| place.span.line).max().unwrap_or(1);
    // Columns to the right of the line numbers and their separator: `12 | `, `   = `.
    let columns = width.saturating_sub(last.to_string().len() + " | ".len());
    // A label stands beside its mark if it fits into the line, and otherwise becomes a note below
    // the source.
    let (beside, below): (Vec<&Label>, Vec<&Label>) = finding
        .places
        .iter()
        .partition(|place| label_end_column(&sources[place.file], place) <= columns);
    for file in files {
        let places = finding.places.iter().enumerate();
        let here = places.filter(|(_, place)| place.file == file);
        let marked: Vec<_> = here
            .map(|(index, place)| {
                let text = if beside.contains(&place) {
                    &place.text
                } else {
                    ""
                };
                (place.span, text, index == 0)
            })
            .collect();
        group = group.element(snippet(found.name(file), &sources[file], &marked));
    }
    for other in others {
        let place = other.place();
        let marked = [(place.span, "the same here", false)];
        group = group.element(snippet(
            found.name(place.file),
            &sources[place.file],
            &marked,
        ));
    }
    for (level, name, note) in notes(found, finding, &below) {
        let note_columns = columns.saturating_sub(name.len() + ": ".len());
        let note = wrapped(note, note_columns.max(NOTE_MIN));
        group = group.element(level.with_name(name).message(note));
    }
    Renderer::styled().term_width(width).render(&[group])
}

/// Returns the notes below the source lines: labels that don't fit beside their place, then the
/// rule's explanation.
fn notes<'a>(
    found: &CheckedFiles,
    finding: &'a Finding,
    below: &[&'a Label],
) -> Vec<(Level<'static>, String, &'a str)> {
    let several = finding
        .places
        .iter()
        .any(|place| place.file != finding.place().file);
    let named = |place: &&'a Label| {
        let line = place.span.line;
        let name = if several {
            format!("{}:{line}", found.name(place.file))
        } else {
            format!("line {line}")
        };
        (Level::NOTE, name, place.text.as_str())
    };
    let rule = finding.rule;
    let help = finding.help.as_deref().unwrap_or_default();
    let notes = [
        (Level::NOTE, "why", rule.explanation),
        (Level::HELP, "help", help),
        (Level::HELP, "remedy", rule.remedy),
        (Level::NOTE, "concerns", rule.concerns),
    ];
    let notes = notes.map(|(level, name, note)| (level, name.to_owned(), note));
    let all = below.iter().map(named).chain(notes);
    all.filter(|(.., note)| !note.is_empty()).collect()
}

/// Returns the column in which a place's text would end beside its mark; a tab is drawn as four
/// spaces.
fn label_end_column(source: &str, place: &Label) -> usize {
    let before = &source.as_bytes()[..place.span.end];
    let line = before.rsplit(|&b| b == b'\n').next().unwrap_or_default();
    let line = String::from_utf8_lossy(line);
    let columns = line.chars().map(|c| if c == '\t' { 4 } else { 1 });
    let mark = columns.sum::<usize>().max(place.span.column);
    mark + 1 + place.text.chars().count()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use ringwright_conf::lint::{ClusterConfigs, lint};

    use super::*;

    #[test]
    fn drawn_findings_fit_the_width() {
        let report = include_str!("../../../../../conf/tests/data/report.conf");
        let sources = [report.to_owned()];
        let cluster = ClusterConfigs::new([ringwright_conf::parse("report.conf", report)]);
        let findings = lint(&cluster);
        let found = CheckedFiles {
            cluster,
            findings,
            fixable: BTreeSet::new(),
            unsupported: Vec::new(),
            verbose: true,
        };
        for width in [80, 100] {
            for finding in &found.findings {
                let drawn = render_finding(&found, &sources, &[finding], width);
                let drawn = anstream::adapter::strip_str(&drawn).to_string();
                let longest = drawn.lines().map(|line| line.chars().count()).max();
                assert!(longest <= Some(width), "{longest:?} of {width}:\n{drawn}");
            }
        }
    }
}
