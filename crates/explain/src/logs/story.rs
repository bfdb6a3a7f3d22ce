//! The context that `ringwright explain` prints below its answer: a timeline of the incident, the
//! other incidents in the logs, the meanings of single lines, and the warnings.

use std::collections::BTreeSet;
use std::io::{self, Write};

use ringwright_conf::term::{width, wrapped};
use serde::Serialize;

use super::case::Case;
use super::event::LogEvent;
use super::host::HostEvidence;
use super::known::Role;
use super::notes::NoteKind;
use super::symptom::{Layer, Symptom};
use super::time::Moment;
use super::untrusted::printable;

/// The maximum width of the output in columns.
const WIDTH: usize = 80;

/// The maximum number of steps in the timeline without `-v`.
const CHAIN_MAX: usize = 12;

const HEALTHY: &str = "All nodes are in one ring with quorum.";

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
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct Story {
    /// What is wrong now.
    pub symptoms: Vec<Symptom>,
    /// True if `ringwright collect` has gathered the evidence.
    #[serde(skip)]
    pub is_collected: bool,
    /// The number of different warnings.
    #[serde(skip)]
    warnings: usize,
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
    /// True if the timeline has steps outside the ring, such as messages of the kernel. Only then
    /// is it shown without `-v`.
    #[serde(skip)]
    is_long: bool,
    /// The known lines, each with its rating, its meaning and the command to run next.
    lines: Vec<Item>,
    /// The known warnings as they were logged, except for those that the short timeline already
    /// tells.
    #[serde(skip)]
    quoted: Vec<Item>,
    /// True if several different warnings have one meaning, so that `lines` alone would hide some
    /// of them.
    #[serde(skip)]
    has_similar_warnings: bool,
    /// Says that the ring is well, if `ringwright collect` has found it so.
    recovery: Option<String>,
    /// The warnings that the dictionary doesn't know.
    unknown: Vec<Item>,
    /// What the evidence shows as a whole, for the case that no cause is found.
    #[serde(skip)]
    summary: &'static str,
}

/// Describes an event as a step of the timeline. Events that all hosts log are described without a
/// host's name, so that they only appear once.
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
        // A failed resource can follow from the ring's problem, but can't lead to it.
        .filter(|note| {
            !note.is_event
                && is_since(
                    note.at,
                    if note.is_about_resources() {
                        0.0
                    } else {
                        120.0
                    },
                )
        });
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

/// Returns true if `ringwright collect` has found all nodes in one ring with quorum.
fn is_healthy(case: &Case) -> bool {
    let has_quorum =
        |host: &HostEvidence| host.last_quorum().is_some_and(|(_, quorum)| quorum.quorate);
    case.is_collected && case.is_healed() && case.hosts.iter().all(has_quorum)
}

/// Says that the ring is whole, if it is, and when it last lost a node.
fn recovery(case: &Case) -> Option<String> {
    let lost = case
        .outage
        .as_ref()
        .and_then(|it| it.at)
        .map(|at| format!(" A node last left it on {}.", at.dated()));
    is_healthy(case).then(|| format!("{HEALTHY}{}", lost.unwrap_or_default()))
}

/// Returns the message for the user if no cause is found. It never calls a cluster healthy just
/// because an excerpt shows nothing.
fn summary(case: &Case) -> &'static str {
    let mut warnings = case
        .notes
        .kinds
        .values()
        .filter(|it| it.is_warning)
        .peekable();
    let has_warnings = warnings.peek().is_some();
    match (is_healthy(case), has_warnings) {
        (true, _) => HEALTHY,
        (false, true) if warnings.all(|it| it.last.role() >= Some(Role::Minor)) => {
            "These files have warnings that are usually harmless, and don't show a cause."
        }
        (false, true) => "These files have warnings, but don't show their cause.",
        (false, false) => "These files don't show a cause. That doesn't rule out a fault.",
    }
}

impl Story {
    pub fn new(case: &Case) -> Self {
        let is_long = case
            .notes
            .timed
            .iter()
            .any(|it| it.role() <= Some(Role::Effect) && !it.is_event);
        let mut story = Self {
            chain: timeline(case),
            is_long,
            summary: summary(case),
            recovery: recovery(case),
            is_collected: case.is_collected,
            warnings: case.notes.kinds.values().filter(|it| it.is_warning).count(),
            ..Self::default()
        };
        let mut kinds: Vec<_> = case.notes.kinds.values().collect();
        let mut told = BTreeSet::new();
        kinds.sort_by_key(|it| (it.last.role(), it.last.place));
        for kind in kinds {
            story.add(case, kind, &mut told);
        }
        if case.notes.unlisted > 0 {
            let text = format!(
                "There are {} further lines, of too many kinds to list.",
                case.notes.unlisted
            );
            story.unknown.push(Item {
                lead: String::new(),
                text,
            });
        }
        story
    }

    /// Adds a kind of line to the lists. `told` has the meanings that were added before.
    fn add(&mut self, case: &Case, kind: &NoteKind, told: &mut BTreeSet<String>) {
        let NoteKind {
            last,
            text,
            count,
            is_warning,
        } = kind;
        let repeats = if *count > 1 {
            format!(", {count} lines")
        } else {
            String::new()
        };
        let place = case.cite(last.place);
        let Some(known) = last.known else {
            let program = if last.program.is_empty() {
                String::new()
            } else {
                format!("{}: ", last.program)
            };
            self.unknown.push(Item {
                lead: place,
                text: format!("{program}{text}{repeats}"),
            });
            return;
        };
        let meaning = case.fill_placeholders(last, known.meaning);
        let lead = known.role.rating().to_owned();
        let is_new = told.insert(meaning.clone());
        self.has_similar_warnings |= *is_warning && !is_new;
        if *is_warning
            && !(is_new
                && self
                    .shown_chain(false)
                    .iter()
                    .any(|step| step.text == meaning))
        {
            self.quoted.push(Item {
                lead: lead.clone(),
                text: format!("{text} ({place}{repeats})"),
            });
        }
        let next = if known.check.is_empty() {
            String::new()
        } else {
            format!("\nCheck: {}", case.fill_placeholders(last, known.check))
        };
        // Whole logs of all nodes have many ordinary lines, whereas a user who pastes one wants to
        // know what it means.
        if !is_new || !is_warning && case.is_collected {
            return;
        }
        self.lines.push(Item {
            lead,
            text: format!("{meaning} ({place}{repeats}){next}"),
        });
    }

    /// Returns the message for the user if no cause was found.
    pub fn without_cause(&self) -> &'static str {
        // A whole ring is no answer to a resource that doesn't run.
        if self.summary == HEALTHY && !self.symptoms.is_empty() {
            "These files don't show a cause."
        } else {
            self.summary
        }
    }

    /// Describes the present state, if the evidence shows it. Without an answer,
    /// [`Story::without_cause`] already says that all is well.
    pub fn now(&self, has_answer: bool) -> Option<String> {
        let recovery = self
            .recovery
            .as_ref()
            .filter(|_| has_answer && self.symptoms.iter().all(|it| it.is_minor));
        let sentences: Vec<&str> = recovery
            .into_iter()
            .chain(self.symptoms.iter().map(|it| &it.text))
            .map(String::as_str)
            .collect();
        (!sentences.is_empty()).then(|| sentences.join(" "))
    }

    /// Returns the part of the timeline that is shown.
    fn shown_chain(&self, verbose: bool) -> &[Item] {
        match self.chain.len() {
            len @ 2.. if verbose => &self.chain[..len],
            len @ 2.. if self.is_long => &self.chain[..len.min(CHAIN_MAX)],
            _ => &[],
        }
    }

    /// Returns the lists to show, with their headings. Every warning is in one of them: below an
    /// answer as it was logged, and with its meaning if there is no answer or on request.
    pub fn lists(&self, has_answer: bool, verbose: bool) -> [(String, &[Item]); 5] {
        let far = if self.is_at_another_time {
            "Nothing happened on the day that you asked for.\n"
        } else {
            ""
        };
        let more = if self.older_incidents > 0 {
            format!(" ({} more)", self.older_incidents)
        } else {
            String::new()
        };
        let incidents = self.incident.as_ref().map_or_else(
            || "`--at TIME` explains the incidents that are over".to_owned(),
            |time| format!("That was at {time}. `--at TIME` explains the others"),
        );
        [
            ("How it went".into(), self.shown_chain(verbose)),
            (
                "Warnings in these files".into(),
                if has_answer || self.has_similar_warnings {
                    &self.quoted[..]
                } else {
                    &[]
                },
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
                "Warnings that the dictionary doesn't know".into(),
                &self.unknown[..],
            ),
            (format!("{far}{incidents}{more}"), &self.other_incidents[..]),
        ]
    }

    /// Writes all lists.
    pub fn write(&self, out: &mut dyn Write, has_answer: bool, verbose: bool) -> io::Result<()> {
        self.lists(has_answer, verbose)
            .iter()
            .try_for_each(|list| write!(out, "{}", rendered(list, usize::MAX)))
    }

    /// Writes as much as fits into `room` lines, and counts the warnings.
    pub fn write_briefly(
        &self,
        out: &mut dyn Write,
        has_answer: bool,
        room: usize,
    ) -> io::Result<()> {
        let [timeline, _, meanings, unknown, incidents] = self.lists(has_answer, false);
        let footer = match self.warnings {
            0 => String::new(),
            1 => "\nThe files have 1 kind of warning: `--all` lists it.\n".into(),
            count => format!("\nThe files have {count} kinds of warnings: `--all` lists them.\n"),
        };
        let room = room.saturating_sub(footer.lines().count());
        let incidents = rendered(&incidents, (room / 2).max(room.min(5)));
        let mut room = room - incidents.lines().count();
        let lists = match (has_answer, self.is_collected) {
            // The ring works, so its last incident has nothing to do with the answer.
            (true, _)
                if self
                    .symptoms
                    .first()
                    .is_some_and(|it| it.layer == Layer::Resources) =>
            {
                Vec::new()
            }
            (true, _) => vec![timeline],
            // Somebody who pastes a few lines wants to know what they mean.
            (false, false) => vec![meanings, unknown, timeline],
            (false, true) => Vec::new(),
        };
        for list in &lists {
            let text = rendered(list, room);
            room -= text.lines().count();
            write!(out, "{text}")?;
        }
        write!(out, "{incidents}{footer}")
    }
}

/// Formats an empty line, a heading and as many rows as fit into `room` lines. Returns an empty
/// text if that would be no row.
fn rendered((heading, items): &(String, &[Item]), room: usize) -> String {
    let indent = items
        .iter()
        .map(|it| it.lead.chars().count())
        .max()
        .unwrap_or(0)
        .min(24)
        + 2;
    let (mut rows, mut count, mut lines) = (String::new(), 0, 1 + heading.lines().count());
    for Item { lead, text } in *items {
        let columns =
            width(WIDTH).saturating_sub(indent.max(lead.chars().count() + 2).min(WIDTH / 2));
        let text: Vec<_> = text
            .lines()
            .map(|line| wrapped(&printable(line), columns))
            .collect();
        let row = format!(
            "{lead:<0$}  {1}\n",
            indent - 2,
            text.join("\n").replace('\n', &format!("\n{:indent$}", ""))
        );
        lines += row.lines().count();
        if lines > room {
            break;
        }
        rows += &row;
        count += 1;
    }
    match items.len() {
        _ if count == 0 => rows,
        all if count < all => format!("\n{heading} ({count} of {all}):\n{rows}"),
        _ => format!("\n{heading}:\n{rows}"),
    }
}
