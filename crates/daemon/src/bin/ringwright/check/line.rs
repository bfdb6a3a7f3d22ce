//! The default output of `ringwright check`: the findings with errors first, the settings that
//! result from the files, and a summary.
//!
//! Each finding takes a line and a remedy. With `-v`, `draw` prints the findings instead.

use std::collections::BTreeMap;
use std::io::{self, Write};

use ringwright_conf::Severity;
use ringwright_conf::lint::Finding;
use ringwright_conf::term::counted;

use super::unsupported::Unsupported;
use super::{CheckedFiles, count, draw, sanitized, settings};

/// The longest line, in columns.
const WIDTH: usize = 118;

/// Prints all findings, the options that ringwright doesn't support, and the counts.
pub(crate) fn text(out: &mut dyn Write, found: &CheckedFiles) -> io::Result<()> {
    let merged = group_findings(&found.findings);
    if found.verbose {
        draw::draw_all(out, found, &merged)?;
    } else {
        for together in &merged {
            writeln!(out, "{}", line(found, together))?;
        }
    }
    settings::print_all(out, &found.cluster, found.verbose)?;
    print_unsupported(out, found)?;
    let reported: Vec<&Finding> = merged.iter().map(|together| together[0]).collect();
    print_summary(out, found, &reported)
}

/// Groups the findings that are printed as one: the same finding in several files, and all uses of
/// one unknown key. The groups are in the order of their first finding.
fn group_findings(findings: &[Finding]) -> Vec<Vec<&Finding>> {
    let mut groups: Vec<Vec<&Finding>> = Vec::new();
    let mut open: BTreeMap<(&str, &str), usize> = BTreeMap::new();
    for found in findings {
        let key = (found.rule.name, found.message.as_str());
        // The findings of a rule are ordered by file.
        match open.get(&key).map(|&index| &mut groups[index]) {
            Some(group)
                if found.rule.name == "unknown-key"
                    || group
                        .last()
                        .is_some_and(|last| last.place().file != found.place().file) =>
            {
                group.push(found);
            }
            _ => {
                open.insert(key, groups.len());
                groups.push(vec![found]);
            }
        }
    }
    groups
}

/// Formats a finding: place and problem in a line, and below it the remedy and the rule's name.
fn line(found: &CheckedFiles, together: &[&Finding]) -> String {
    let finding = together[0];
    let place = |finding: &Finding| {
        let place = finding.place();
        let (name, span) = (found.name(place.file), place.span);
        format!("{}:{}:{}", sanitized(name), span.line, span.column)
    };
    let places = match together {
        [one] => place(one),
        [one, two] => format!("{}, {}", place(one), place(two)),
        [one, more @ ..] if more[0].place().file == one.place().file => {
            format!("{} and {} more", place(one), more.len())
        }
        [one, more @ ..] => format!("{} and in {} more files", place(one), more.len()),
        [] => String::new(),
    };
    ringwright_conf::term::finding(&places, finding, WIDTH)
}

/// Prints the reasons why a ringwright node would not run the files; reasons that apply to several
/// files are merged.
fn print_unsupported(out: &mut dyn Write, found: &CheckedFiles) -> io::Result<()> {
    let mut files: Vec<(&Unsupported, Vec<usize>)> = Vec::new();
    for reason in &found.unsupported {
        match files
            .iter_mut()
            .find(|(known, _)| known.reason == reason.reason)
        {
            Some((_, files)) => files.push(reason.file),
            None => files.push((reason, vec![reason.file])),
        }
    }
    for (reason, files) in files {
        let which = match files.as_slice() {
            [one] => sanitized(found.name(*one)),
            many => counted(many.len(), "file"),
        };
        let lead = if reason.is_refused {
            "ringwright does not support"
        } else {
            "ringwright differs from corosync in"
        };
        writeln!(out, "{lead} {which}: {}", sanitized(&reason.reason))?;
    }
    Ok(())
}

/// Prints the last line: the number of findings of each severity, and how many `--fix` can correct.
fn print_summary(
    out: &mut dyn Write,
    found: &CheckedFiles,
    reported: &[&Finding],
) -> io::Result<()> {
    let severities = [Severity::Error, Severity::Warning, Severity::Info];
    let counts: Vec<String> = severities
        .into_iter()
        .map(|severity| (severity, count(reported.iter().copied(), severity)))
        .filter(|(_, count)| *count > 0)
        .map(|(severity, count)| counted(count, &severity.to_string()))
        .collect();
    let files = counted(found.cluster.files().len(), "file");
    if counts.is_empty() {
        return writeln!(out, "nothing found in {files}");
    }
    write!(out, "{} in {files}", counts.join(", "))?;
    match reported.iter().filter(|one| found.is_fixable(one)).count() {
        0 => {}
        fixable => write!(out, "; --fix corrects {fixable} of them")?,
    }
    if !found.verbose {
        write!(out, "; -v shows the lines and explains")?;
    }
    writeln!(out)
}
