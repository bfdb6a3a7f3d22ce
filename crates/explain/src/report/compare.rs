//! Prints the results of simulating several implementations side by side, for `explain --as all`.

use std::io::{self, Write};

use super::Explanation;
use super::show::{HEADING, format_percentage, question_text};
use crate::simulate::{Fault, FaultSummary};

/// Prints a table with a row per class of fault and a column per implementation.
pub(super) fn print_comparison(out: &mut dyn Write, explained: &[Explanation]) -> io::Result<()> {
    let Some(first) = explained.first() else {
        return Ok(());
    };
    writeln!(out, "{HEADING}{}{HEADING:#}", question_text(first))?;
    writeln!(
        out,
        "{} nodes, up to {} schedules of each class of fault; in brackets: two sides quorate at once\n",
        first.nodes.0.len(),
        first.question.seeds
    )?;
    write!(out, "{HEADING}  {:<20}", "")?;
    for one in explained {
        write!(out, "{:>15}", one.question.implementation)?;
    }
    writeln!(out, "{HEADING:#}")?;
    let mut faults: Vec<&'static Fault> = crate::causes::faults();
    faults.retain(|fault| explained.iter().any(|one| summary(one, fault).is_some()));
    for fault in faults {
        write!(out, "  {} {:<18}", fault.cause.letter, fault.name)?;
        for one in explained {
            write!(out, "{:>15}", cell(one, fault))?;
        }
        writeln!(out)?;
    }
    writeln!(out)?;
    for one in explained.iter().filter(|one| one.answer.by_itself) {
        writeln!(
            out,
            "  {:<10} the files alone keep the nodes apart; `--as {}` shows more",
            one.question.implementation,
            one.question.implementation.name()
        )?;
    }
    for one in explained.iter().filter(|one| !one.answer.by_itself) {
        let remedied = &one.answer.remedied;
        writeln!(
            out,
            "  {:<10} with all remedies: {} of {} schedules split the quorum",
            one.question.implementation, remedied.after.split_brain, remedied.after.runs
        )?;
    }
    Ok(())
}

/// Returns a cell of the table: the share of schedules that end with the symptom, and in brackets
/// the share with two quorate sides.
fn cell(explained: &Explanation, fault: &Fault) -> String {
    if explained.answer.by_itself {
        return "by itself".into();
    }
    let Some(counts) = summary(explained, fault).map(|summary| &summary.counts) else {
        return "not possible".into();
    };
    let seen = format_percentage(counts.lasting, counts.runs);
    match counts.split_brain {
        0 => seen,
        split => format!("{seen} ({})", format_percentage(split, counts.runs)),
    }
}

fn summary<'a>(explained: &'a Explanation, fault: &Fault) -> Option<&'a FaultSummary> {
    let ranked = explained.answer.ranked.iter();
    let mut ranked = ranked.map(|ranked| (ranked.fault, &ranked.summary));
    let unable = explained.answer.unable.iter();
    let mut unable = unable.map(|(fault, summary)| (*fault, summary));
    let wanted = |(other, _): &(&'static Fault, &FaultSummary)| other.name == fault.name;
    let found = ranked.find(wanted).or_else(|| unable.find(wanted));
    found.map(|(_, summary)| summary)
}
