//! Prints the facts and verdicts from a capture or a journal, as text for `explain -v` or as JSON
//! for `explain --json`.

use std::io::{self, Write};

use anstyle::{AnsiColor, Style};
use ringwright_conf::term::{width, wrapped};
use serde_json::{Value, json};

use super::Evidence;
use super::fact::{CapturePoint, Fact, FactKind};
use super::verdict::{Finding, Reason, Verdict};

/// Maximum number of rings shown: a flapping ring creates hundreds.
const RINGS_MAX: usize = 12;

/// Width in columns, unless the terminal has less.
const WIDTH: usize = 100;

const HEADING: Style = Style::new().bold();
const SUPPORTED: Style = AnsiColor::Red.on_default().bold();
const RULED_OUT: Style = AnsiColor::Green.on_default();
const SILENT: Style = Style::new().dimmed();

impl Finding {
    fn shown(self) -> (&'static str, Style) {
        match self {
            Self::Supported => ("supported", SUPPORTED),
            Self::RuledOut => ("ruled out", RULED_OUT),
            Self::Silent => ("silent", SILENT),
        }
    }
}

impl Evidence {
    fn capture_point(&self) -> String {
        match self.facts.capture_point {
            CapturePoint::OnPath => {
                "where traffic between the nodes passes (a switch or a bridge)".into()
            }
            CapturePoint::OnHost(host) => {
                format!("on {}: only its own traffic is seen", self.facts.host(host))
            }
            CapturePoint::Unknown => "at an unknown point: too few nodes are seen".into(),
            CapturePoint::InNode(node) => format!(
                "in {}: its received and sent datagrams",
                self.facts.name(node)
            ),
        }
    }

    /// Returns the facts to show, with only the first and last of many rings, and the number of
    /// rings left out.
    fn facts_to_show(&self) -> (Vec<&Fact>, usize) {
        let is_ring = |fact: &&Fact| matches!(fact.kind, FactKind::Ring { .. });
        let rings = self.facts.seen.iter().filter(is_ring).count();
        let (mut seen, mut left_out) = (0, 0);
        let mut shown = Vec::new();
        for fact in &self.facts.seen {
            if is_ring(&fact) {
                seen += 1;
                if rings > RINGS_MAX && seen > RINGS_MAX / 2 && seen + RINGS_MAX / 2 <= rings {
                    left_out += 1;
                    continue;
                }
            }
            shown.push(fact);
        }
        (shown, left_out)
    }

    /// Writes the evidence as text, the supported causes first.
    pub(crate) fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        let facts = &self.facts;
        let begun = crate::trace::journal::local(facts.start).strftime("%Y-%m-%d %H:%M:%S %Z");
        writeln!(out, "{HEADING}Evidence{HEADING:#}")?;
        let source = format!("{}, from {begun}, {:.1} s", facts.source, facts.seconds);
        write_item(out, "  ", &source)?;
        writeln!(out, "  taken {}", self.capture_point())?;
        writeln!(out, "\n{HEADING}Facts{HEADING:#}")?;
        let (shown, left_out) = self.facts_to_show();
        let mut skipped = left_out;
        for fact in shown {
            let late_ring = matches!(fact.kind, FactKind::Ring { .. });
            let place = format!("{:>10.3} s {:>7}  ", fact.at.seconds, fact.at.number);
            write_item(out, &place, &facts.text(&fact.kind))?;
            if late_ring && skipped == left_out && left_out > 0 && self.is_last_before_gap(fact) {
                writeln!(out, "{:>20}  … {left_out} more rings", "")?;
                skipped = 0;
            }
        }
        writeln!(out, "\n{HEADING}Causes{HEADING:#}")?;
        let mut verdicts: Vec<_> = self.verdicts.iter().collect();
        verdicts.sort_by_key(|verdict| verdict.finding != Finding::Supported);
        for verdict in verdicts {
            write_verdict(out, verdict)?;
        }
        Ok(())
    }

    /// Returns true if `fact` is the last ring that is shown before the omitted ones.
    fn is_last_before_gap(&self, fact: &Fact) -> bool {
        let rings = self
            .facts
            .seen
            .iter()
            .filter(|fact| matches!(fact.kind, FactKind::Ring { .. }));
        rings
            .take(RINGS_MAX / 2)
            .last()
            .is_some_and(|last| std::ptr::eq(last, fact))
    }

    /// Returns the evidence as JSON.
    pub(crate) fn json(&self) -> Value {
        let facts = self.facts.seen.iter().map(|fact| {
            json!({
                "time": fact.at.seconds,
                "number": fact.at.number,
                "fact": fact.kind.name(),
                "text": self.facts.text(&fact.kind),
            })
        });
        let reasons = |verdict: &Verdict| -> Vec<Value> {
            let reasons = verdict.reasons.iter();
            let object = |reason: &Reason| match reason.at {
                Some(at) => json!({"time": at.seconds, "number": at.number, "text": reason.text}),
                None => json!({"text": reason.text}),
            };
            reasons.map(object).collect()
        };
        let verdicts = self.verdicts.iter().map(|verdict| {
            json!({
                "cause": verdict.cause.letter,
                "name": verdict.cause.title,
                "finding": verdict.finding.shown().0,
                "reasons": reasons(verdict),
            })
        });
        json!({
            "source": self.facts.source,
            "start": crate::trace::journal::local(self.facts.start).timestamp().to_string(),
            "seconds": self.facts.seconds,
            "taken": self.capture_point(),
            "facts": facts.collect::<Vec<_>>(),
            "causes": verdicts.collect::<Vec<_>>(),
        })
    }
}

/// Writes a text after its lead, wrapped to the width of the terminal.
fn write_item(out: &mut dyn Write, lead: &str, text: &str) -> io::Result<()> {
    let text = wrapped(text, width(WIDTH).saturating_sub(lead.len()));
    let text = text.replace('\n', &format!("\n{:indent$}", "", indent = lead.len()));
    writeln!(out, "{lead}{text}")
}

fn write_verdict(out: &mut dyn Write, verdict: &Verdict) -> io::Result<()> {
    let (word, style) = verdict.finding.shown();
    writeln!(
        out,
        "  {}  {style}{word:<10}{style:#} {}",
        verdict.cause.letter, verdict.cause.title
    )?;
    let mut reasons = verdict.reasons.iter();
    for Reason { at, text } in reasons.by_ref().take(6) {
        match at {
            Some(at) => write_item(out, "     ", &format!("{text}  {SILENT}({at}){SILENT:#}"))?,
            None => write_item(out, "     ", text)?,
        }
    }
    match reasons.count() {
        0 => Ok(()),
        more => writeln!(out, "     and {more} more like these"),
    }
}
