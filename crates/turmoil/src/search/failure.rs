//! [`Failure`], the report of a search that has failed.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use tracing::Level;

use super::fault::Fault;
use super::page;
use super::run::{Run, Runner};
use super::text::{counted, cut, wrap};
use crate::timeline::{Entry, Event};

/// Equal events within this time share a line.
const SAME_MOMENT: Duration = Duration::from_millis(300);
/// The most lines of a short timeline that show members, owners, the program's events, the nodes'
/// warnings, fencing, and the program's warnings and errors.
const LINES_MAX: [usize; 6] = [5, 8, 10, 3, 8, 6];
/// The most numbers of an error that are looked for in the program's events.
const NUMBERS_MAX: usize = 4;

/// A seed that fails, reduced to what the failure needs. Its `Display` output has a short timeline,
/// and ends with the command for a replay.
#[derive(Clone, thiserror::Error)]
#[error("{report}")]
pub struct Failure {
    /// The seed. If the search as a whole has fallen short, this is its first seed.
    pub seed: u64,
    /// The test's error, or the place and the message of a panic.
    pub error: String,
    /// The faults that the failure needs. If the failure doesn't repeat, these are all faults of
    /// the seed.
    pub faults: Vec<Fault>,
    /// The HTML page with the whole timeline, in `ringwright/` within cargo's target directory;
    /// `None` if none was written.
    pub page: Option<PathBuf>,
    report: String,
}

/// Shows the report, so that `unwrap` and `?` in a test do too.
impl std::fmt::Debug for Failure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.report)
    }
}

impl Failure {
    /// Reports a run that has failed. `remark` goes between the error and the faults.
    pub(super) fn of_run(runner: &Runner<'_>, mut run: Run, remark: Option<String>) -> Self {
        run.timeline.retain(|entry| !entry.event.is_packet());
        run.timeline.sort_by_key(|entry| entry.time);
        let (seed, error) = (run.seed, run.error.clone().unwrap_or_default());
        let mut lines = vec![format!(
            "seed {seed} fails at {:.3} s: {error}",
            run.time.as_secs_f64()
        )];
        lines.extend(remark);
        lines.push(match run.faults.len() {
            0 => format!("with {}, without any fault", run.environment),
            count => format!(
                "with {}, after {}:",
                run.environment,
                counted(count, "fault")
            ),
        });
        lines.extend(run.faults.iter().map(|fault| format!("  {fault}")));
        let (head, replay) = (wrap(&lines.join("\n")), runner.replay(seed, &run.variant));
        let page = page::write(&runner.name, &run, &format!("{head}\n{replay}"));
        let place = page.as_ref().map_or_else(
            |error| format!("not written: {error}"),
            |path| path.display().to_string(),
        );
        let report = [
            vec![head],
            excerpt(&run),
            vec![format!("whole timeline: {place}"), replay],
        ]
        .concat()
        .join("\n");
        Self {
            seed,
            error,
            faults: run.faults,
            page: page.ok(),
            report,
        }
    }

    /// Reports a shortcoming of the whole search.
    pub(super) fn of_search(seed: u64, error: String, details: &str) -> Self {
        Self {
            seed,
            report: format!("{}\n{details}", wrap(&error)),
            error,
            faults: Vec::new(),
            page: None,
        }
    }
}

/// Equal events at about the same time.
struct Line<'a> {
    /// The first of the events.
    first: &'a Entry,
    text: String,
    /// The hosts on which it has happened.
    hosts: BTreeSet<&'a str>,
    count: usize,
}

/// Returns the event's index in [`LINES_MAX`]; `None` for an event that is always shown.
fn topic(event: &Event) -> Option<usize> {
    match event {
        Event::Members(..) => Some(0),
        Event::Ownership(..) => Some(1),
        Event::Program(Level::ERROR | Level::WARN, _) => Some(5),
        Event::Program(..) => Some(2),
        Event::Node(_) => Some(3),
        Event::Fencing(_) => Some(4),
        _ => None,
    }
}

fn merge_equal_events(timeline: &[Entry]) -> Vec<Line<'_>> {
    /// How many lines back an equal event is looked for.
    const LOOK_BACK: usize = 6;
    let mut lines = Vec::<Line<'_>>::new();
    // The lines of faults and of fencing imply these events.
    let is_implied = |entry: &Entry| matches!(entry.event, Event::ProcessEnded | Event::Power(_));
    for entry in timeline.iter().filter(|entry| !is_implied(entry)) {
        let text = entry.event.to_string();
        // The order of the program's events may be the very bug, so they aren't moved.
        let reach = if matches!(entry.event, Event::Members(..) | Event::Ownership(..)) {
            LOOK_BACK
        } else {
            1
        };
        // Events are never merged across a fault's line, so that each stays on its own side of the
        // fault.
        let mut recent = lines
            .iter_mut()
            .rev()
            .take(reach)
            .take_while(|line| topic(&line.first.event).is_some());
        if let Some(line) =
            recent.find(|line| line.text == text && entry.time <= line.first.time + SAME_MOMENT)
        {
            line.hosts.insert(&entry.host);
            line.count += 1;
        } else {
            lines.push(Line {
                first: entry,
                text,
                hosts: [&*entry.host].into(),
                count: 1,
            });
        }
    }
    lines
}

/// Returns the words of a text that contain a digit.
fn numbers(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric())
        .filter(|word| word.contains(|c: char| c.is_ascii_digit()))
}

/// Returns the short timeline. Of each topic, it has the lines that are nearest to the failure, or
/// to the beginning or end of a fault.
fn excerpt(run: &Run) -> Vec<String> {
    let lines = merge_equal_events(&run.timeline);
    let of_topic = |wanted| {
        (0..lines.len())
            .filter(|at| topic(&lines[*at].first.event) == wanted)
            .collect::<Vec<_>>()
    };
    let faults = of_topic(None);
    let mut shown = faults.clone();
    // The program's events with a rare number from the error, such as an order's id, come first.
    let mentions = |number| {
        [of_topic(Some(2)), of_topic(Some(5))]
            .into_iter()
            .flatten()
            .filter(|at| numbers(&lines[*at].text).any(|word| word == number))
            .collect::<Vec<_>>()
    };
    let evidence: BTreeSet<_> = numbers(run.error.as_deref().unwrap_or_default())
        .take(NUMBERS_MAX)
        .map(mentions)
        .filter(|places| places.len() < LINES_MAX[2])
        .flatten()
        .collect();
    for (topic, count) in LINES_MAX.into_iter().enumerate() {
        let own = of_topic(Some(topic));
        let anchors: Vec<_> = faults
            .iter()
            .map(|at| own.partition_point(|own_at| own_at < at))
            .collect();
        // The consequences of a fault, and the events before the failure, count twice as much as
        // the events before a fault.
        let distance = |rank: usize| {
            let to_faults = anchors.iter().map(|&at| {
                if rank < at {
                    (at - rank) * 2
                } else {
                    rank + 1 - at
                }
            });
            to_faults.chain([own.len() - 1 - rank]).min()
        };
        let mut ranks: Vec<_> = (0..own.len()).rev().collect();
        ranks.sort_by_key(|rank| (!evidence.contains(&own[*rank]), distance(*rank)));
        // A frequent warning must not crowd out a rare one, so each wording gets a line first.
        if topic == 5 {
            let mut seen = BTreeMap::<String, usize>::new();
            ranks.sort_by_cached_key(|rank| {
                let wording = lines[own[*rank]]
                    .text
                    .replace(|c: char| c.is_ascii_digit(), "");
                *seen
                    .entry(wording)
                    .and_modify(|count| *count += 1)
                    .or_default()
            });
        }
        shown.extend(ranks.into_iter().take(count).map(|rank| own[rank]));
    }
    shown.sort_unstable();
    let title = (!shown.is_empty()).then(|| {
        format!(
            "timeline ({} of {}):",
            shown.len(),
            counted(lines.len(), "line")
        )
    });
    let rows = shown.into_iter().map(|at| row(&lines[at]));
    title.into_iter().chain(rows).collect()
}

/// Returns a line of the short timeline as text.
fn row(line: &Line<'_>) -> String {
    let times = if line.count > line.hosts.len() {
        format!(" ({} times)", line.count)
    } else {
        String::new()
    };
    let hosts = line.hosts.iter().copied().collect::<Vec<_>>().join(" ");
    let seconds = line.first.time.as_secs_f64();
    // The cause of a warning, such as an agent's error, comes at the end of the warning.
    let is_warning = matches!(
        line.first.event,
        Event::Node(_) | Event::Program(Level::ERROR | Level::WARN, _)
    );
    let text = format!(" {seconds:7.3} s  {hosts:8}  {}{times}", line.text);
    cut(&text, if is_warning { 2 } else { 1 })
}
