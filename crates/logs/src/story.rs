//! The context that `ringwright explain` prints below its answer: a timeline of the incident, the other incidents in the logs, the meanings
//! of single lines, and the warnings that no rule knows.

use std::collections::BTreeSet;
use std::io::{self, Write};

use ringwright_term::{width, wrapped};
use serde::Serialize;

use super::case::Case;
use super::event::LogEvent;
use super::host::HostEvidence;
use super::known::Role;
use super::time::Moment;

/// The maximum width of the output in columns.
const WIDTH: usize = 80;

/// The maximum number of steps in the timeline without `-v`.
const CHAIN_MAX: usize = 12;
/// The maximum number of unknown warnings without `-v`.
const UNKNOWN_MAX: usize = 5;

/// One row of a list.
#[derive(Debug, Serialize)]
pub struct Item {
    /// The left column: a time, a file and line, or a rating such as `harmless`.
    pub lead: String,
    /// The right column.
    pub text: String,
}

/// The lists that are printed below an answer. They are also part of the JSON output.
#[derive(Debug, Default, Serialize)]
pub struct Story {
    /// When the explained incident began, if there are others.
    pub incident: Option<String>,
    /// The other incidents, each with its time and a summary.
    pub other_incidents: Vec<Item>,
    /// True if nothing happened near the time that the user asked for.
    #[serde(skip)]
    pub is_at_another_time: bool,
    /// The number of further incidents that aren't listed.
    pub older_incidents: usize,
    /// The timeline of the incident.
    chain: Vec<Item>,
    /// True if the timeline has steps outside the ring, such as messages of the kernel. Only then is it shown without `-v`.
    #[serde(skip)]
    is_long: bool,
    /// The known lines, each with its rating and meaning.
    lines: Vec<Item>,
    /// The warnings that no rule knows.
    unknown: Vec<Item>,
    /// True if a known line is a fault, or may be a cause or an effect of one.
    #[serde(skip)]
    has_warnings: bool,
}

/// Describes an event as a step of the timeline. Events that all hosts log are described without a host's name, so that they only appear
/// once.
fn step(case: &Case, host: &HostEvidence, event: &LogEvent) -> Option<String> {
    let name = case.host_name(host);
    Some(match event {
        LogEvent::Link { up: false, .. } => "Links between nodes go down.".into(),
        LogEvent::Retransmits(_) => "Messages are requested again.".into(),
        LogEvent::TokenLost => "The token is lost.".into(),
        LogEvent::Paused(_) => format!("The daemon on {name} was not scheduled."),
        LogEvent::Died(how) => format!("corosync dies on {name}: {how}."),
        LogEvent::Stopped => format!("corosync is stopped on {name}."),
        LogEvent::Ring { joined, left, .. } if joined.is_empty() && left.is_empty() => {
            "The ring forms anew, with the same nodes.".into()
        }
        LogEvent::Ring { left, .. } if left.len() * 2 >= case.nodes.len() => {
            format!("{name} loses {}.", case.list(left.clone()))
        }
        LogEvent::Ring { left, .. } if !left.is_empty() => {
            format!("The ring goes on without {}.", case.list(left.clone()))
        }
        LogEvent::Quorate(false) => format!("{name} has no quorum."),
        LogEvent::Fenced(node) => format!("{node} was fenced."),
        LogEvent::Boots => format!("{name} boots."),
        _ => return None,
    })
}

/// Returns the timeline of the incident: each different step once, at its first time.
fn timeline(case: &Case) -> Vec<Item> {
    let entries = case
        .hosts
        .iter()
        .flat_map(|host| host.log.iter().map(move |entry| (host, entry)));
    let troubles = entries
        .clone()
        .filter(|(_, entry)| entry.event.is_trouble());
    let onset = troubles
        .filter_map(|(_, entry)| entry.at)
        .min_by(|one, other| one.0.total_cmp(&other.0));
    let is_since = |at: Option<Moment>, lead: f64| {
        at.zip(onset)
            .is_none_or(|(at, onset)| at.since(onset) >= -lead)
    };
    let notes = case
        .notes
        .timed
        .iter()
        .filter(|note| is_since(note.at, 120.0));
    let notes = notes.filter_map(|note| {
        Some((
            note.at,
            case.fill_placeholders(
                note,
                note.known.filter(|it| it.role <= Role::Effect)?.meaning,
            ),
        ))
    });
    let events = entries.filter(|(_, entry)| is_since(entry.at, 0.0));
    let events =
        events.filter_map(|(host, entry)| Some((entry.at, step(case, host, &entry.event)?)));
    let mut steps: Vec<_> = notes.chain(events).collect();
    steps.sort_by(|one, other| {
        one.0
            .unwrap_or_default()
            .0
            .total_cmp(&other.0.unwrap_or_default().0)
    });
    let mut told = BTreeSet::new();
    steps.retain(|(_, text)| told.insert(text.clone()));
    steps
        .into_iter()
        .map(|(at, text)| Item {
            lead: at.map(|it| it.to_string()).unwrap_or_default(),
            text,
        })
        .collect()
}

impl Story {
    pub fn new(case: &Case) -> Self {
        let mut story = Self {
            chain: timeline(case),
            ..Self::default()
        };
        let timed = case.notes.timed.iter().map(|note| (note, 1));
        let mut notes: Vec<_> = timed
            .chain(
                case.notes
                    .common
                    .values()
                    .map(|(note, count)| (note, *count)),
            )
            .collect();
        notes.sort_by_key(|(note, _)| note.role());
        let mut told = BTreeSet::new();
        for (note, count) in notes {
            let text = note.known.map_or_else(
                || note.text.clone(),
                |it| case.fill_placeholders(note, it.meaning),
            );
            // Unknown lines that differ only in their numbers are one warning.
            if !told
                .insert(text.replace(|it: char| note.known.is_none() && it.is_ascii_digit(), ""))
            {
                continue;
            }
            let place = case.cite(note.place);
            let Some(role) = note.role() else {
                story.unknown.push(Item { lead: place, text });
                continue;
            };
            let lead = match role {
                Role::Fault | Role::End => "serious",
                Role::Suspect | Role::Effect | Role::Warning => "warning",
                Role::Repair | Role::Harmless => "harmless",
            };
            story.is_long |= matches!(role, Role::Fault | Role::End | Role::Effect | Role::Suspect);
            story.has_warnings |= role <= Role::Effect;
            let repeats = if count > 1 {
                format!(", {count} times")
            } else {
                String::new()
            };
            story.lines.push(Item {
                lead: lead.into(),
                text: format!("{text} ({place}{repeats})"),
            });
        }
        story
    }

    /// Returns the message for the user if no cause was found.
    pub fn without_cause(&self) -> &'static str {
        if self.has_warnings || !self.unknown.is_empty() {
            "These files have warnings, but don't show their cause. The other nodes' logs may."
        } else if self.lines.iter().any(|it| it.lead == "warning") {
            "No node was lost in these files. The other nodes' logs may show more."
        } else {
            "Nothing in these files shows a fault. The other nodes' logs may show more."
        }
    }

    /// Returns the lists to show, with their headings. Lines are explained if there is no answer, or on request.
    pub fn lists(&self, has_answer: bool, verbose: bool) -> Vec<(String, &[Item])> {
        let most = |max: usize, len: usize| if verbose { len } else { max.min(len) };
        let has_chain = self.chain.len() > 1 && (self.is_long || verbose);
        let unknown = most(UNKNOWN_MAX, self.unknown.len());
        let rest = |count| {
            if count > 0 {
                format!(" ({count} more)")
            } else {
                String::new()
            }
        };
        let far = if self.is_at_another_time {
            "Nothing happened on the day that you asked for.\n"
        } else {
            ""
        };
        let incident = self.incident.as_deref().unwrap_or_default();
        let all = [
            (
                "How it went".into(),
                &self.chain[..if has_chain {
                    most(CHAIN_MAX, self.chain.len())
                } else {
                    0
                }],
            ),
            (
                "What the lines mean".into(),
                if has_answer && !verbose {
                    &[]
                } else {
                    &self.lines[..]
                },
            ),
            (
                format!(
                    "Warnings that no rule knows{}",
                    rest(self.unknown.len() - unknown)
                ),
                &self.unknown[self.unknown.len() - unknown..],
            ),
            (
                format!(
                    "{far}That was at {incident}. `--at TIME` explains the others{}",
                    rest(self.older_incidents)
                ),
                &self.other_incidents[..],
            ),
        ];
        all.into_iter()
            .filter(|(_, items)| !items.is_empty())
            .collect()
    }

    pub fn write(&self, out: &mut dyn Write, has_answer: bool, verbose: bool) -> io::Result<()> {
        for (heading, items) in self.lists(has_answer, verbose) {
            writeln!(out, "\n{heading}:")?;
            let indent = items
                .iter()
                .map(|it| it.lead.chars().count())
                .max()
                .unwrap_or(0)
                .min(24)
                + 2;
            for Item { lead, text } in items {
                let text = wrapped(text, width(WIDTH).saturating_sub(indent));
                writeln!(
                    out,
                    "{lead:<0$}  {1}",
                    indent - 2,
                    text.replace('\n', &format!("\n{:indent$}", ""))
                )?;
            }
        }
        Ok(())
    }
}
