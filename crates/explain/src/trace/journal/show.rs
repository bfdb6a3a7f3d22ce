//! Prints the entries of a replayed journal, and the summary of the replay, as text or JSON.
//!
//! This is the output of `ringwright replay`.

use std::io::{self, Write};

use super::replay::Outcome;
use anstyle::{AnsiColor, Style};
use jiff::civil::Date;
use serde_json::{Value, json};

use super::entry::{Entry, Severity};

const GOOD: Style = AnsiColor::Green.on_default();
const WARNING: Style = AnsiColor::Yellow.on_default();
const BAD: Style = AnsiColor::Red.on_default();
const HEADING: Style = Style::new().bold();

/// Prints one line per entry, with a heading for each day.
#[derive(Debug, Default)]
pub struct Lines {
    /// The date of the last entry that was printed.
    day: Option<Date>,
}

impl Lines {
    pub fn write(&mut self, out: &mut dyn Write, entry: &Entry) -> io::Result<()> {
        let local = entry.local();
        if self.day.replace(local.date()) != Some(local.date()) {
            writeln!(
                out,
                "{HEADING}{}{HEADING:#}",
                local.strftime("%a %Y-%m-%d %Z")
            )?;
        }
        let style = match entry.severity {
            Severity::Plain => Style::new(),
            Severity::Good => GOOD,
            Severity::Warning => WARNING,
            Severity::Bad => BAD,
        };
        writeln!(
            out,
            "{} {:>13.6}  {style}{}{style:#}",
            local.strftime("%H:%M:%S%.6f"),
            entry.at.as_secs_f64(),
            entry.text
        )
    }
}

/// Returns an entry as a JSON object.
pub fn json(entry: &Entry) -> Value {
    let mut object = json!({
        "time": entry.local().timestamp().to_string(),
        "at": entry.at.as_secs_f64(),
        "kind": entry.kind,
        "text": entry.text,
    });
    if let Some(object) = object.as_object_mut() {
        object.extend(entry.values.clone());
    }
    object
}

/// Prints the summary of a replay, after its entries.
pub fn print_outcome(out: &mut dyn Write, outcome: &Outcome) -> io::Result<()> {
    let count =
        |n: u64, what: &str, plural: &str| format!("{n} {}", if n == 1 { what } else { plural });
    writeln!(
        out,
        "\nReplayed    {}, {}: {} inputs, {} outputs",
        count(outcome.parts, "part", "parts"),
        count(outcome.lives, "run of the node", "runs of the node"),
        outcome.inputs,
        outcome.outputs
    )?;
    if outcome.missed > 0 {
        writeln!(
            out,
            "Missing     {WARNING}{} inputs were not recorded: the disk was too slow{WARNING:#}",
            outcome.missed
        )?;
    }
    for (file, torn) in &outcome.torn {
        writeln!(
            out,
            "Cut off     {} at byte {}, {} bytes",
            file.display(),
            torn.offset,
            torn.len
        )?;
    }
    let places = count(outcome.agreed, "place", "places");
    if outcome.is_exact() && outcome.agreed > 0 {
        writeln!(
            out,
            "Agrees      {GOOD}as recorded at all of {places}, digest {}{GOOD:#}",
            outcome.digest
        )?;
    } else if outcome.agreed == 0 && outcome.differences.is_empty() {
        writeln!(
            out,
            "Agrees      {WARNING}nothing to compare with: the readable part has no checkpoint{WARNING:#}"
        )?;
    } else {
        writeln!(out, "Agrees      at {places}")?;
    }
    for difference in &outcome.differences {
        writeln!(out, "Differs     {BAD}{difference}{BAD:#}")?;
    }
    for damage in &outcome.damaged {
        writeln!(out, "Damaged     {BAD}{damage}{BAD:#}")?;
    }
    Ok(())
}

/// Returns the summary as a JSON object.
pub fn outcome_json(outcome: &Outcome) -> Value {
    let differences: Vec<_> = outcome
        .differences
        .iter()
        .map(ToString::to_string)
        .collect();
    let damaged: Vec<_> = outcome.damaged.iter().map(ToString::to_string).collect();
    let torn: Vec<_> = outcome
        .torn
        .iter()
        .map(|(file, torn)| json!({"file": file.display().to_string(), "offset": torn.offset, "bytes": torn.len}))
        .collect();
    json!({"summary": {
        "parts": outcome.parts,
        "lives": outcome.lives,
        "inputs": outcome.inputs,
        "missed": outcome.missed,
        "outputs": outcome.outputs,
        "agreed": outcome.agreed,
        "digest": outcome.digest.to_string(),
        "torn": torn,
        "differences": differences,
        "damaged": damaged,
    }})
}
