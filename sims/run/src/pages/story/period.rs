//! Divides a timeline into periods in which some property of the whole cluster is constant.
//!
//! The properties are the nodes' views, the holders of the floating address, and dangerous
//! situations such as two quorate sides. The figures draw these periods as bars.

use std::collections::BTreeSet;

use ringwright_step::Timeline;
use ringwright_step::timeline::{Lane, Micros, Outcome, View};

use super::words::set;

/// A period, as its start (inclusive) and end (exclusive) in µs.
pub(super) type Period = (Micros, Micros);

/// Two quorate views that last less than this, in µs, are not a split brain: nodes don't install a
/// ring at exactly the same time.
const SPLIT_MIN: Micros = 100_000;

/// Merges adjacent periods with equal values.
pub fn merge_adjacent<T: PartialEq>(
    parts: impl IntoIterator<Item = (Period, T)>,
) -> Vec<(Period, T)> {
    let mut all: Vec<(Period, T)> = Vec::new();
    for ((from, to), what) in parts {
        match all.last_mut() {
            Some(((_, end), last)) if *last == what && *end == from => *end = to,
            _ => all.push(((from, to), what)),
        }
    }
    all.retain(|((from, to), _)| from < to);
    all
}

/// Returns the periods between successive changes anywhere in the cluster.
fn periods(timeline: &Timeline) -> impl Iterator<Item = Period> {
    let mut ends = timeline.changes();
    ends.push(timeline.until);
    let pairs: Vec<Period> = ends.windows(2).map(|pair| (pair[0], pair[1])).collect();
    pairs.into_iter().filter(|(from, to)| from < to)
}

/// The views of all nodes at one time, as an outside observer would collect them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verdict {
    /// The distinct views of all nodes that have one, as `{2,3}`, and whether each is quorate.
    pub groups: Vec<(String, bool)>,
    /// The views that are quorate.
    pub quorate: Vec<String>,
}

impl Verdict {
    fn new(outcome: &Outcome) -> Self {
        let views: BTreeSet<&View> = outcome.0.values().collect();
        let groups = views.into_iter().filter_map(|view| match view {
            View::Members(members, is_quorate) if !members.is_empty() => {
                Some((set(members), *is_quorate))
            }
            _ => None,
        });
        let groups: Vec<_> = groups.collect();
        let quorate = groups.iter().filter(|(_, is_quorate)| *is_quorate);
        Self {
            quorate: quorate.map(|(members, _)| members.clone()).collect(),
            groups,
        }
    }
}

/// Returns the verdicts over time.
pub fn verdicts(timeline: &Timeline) -> Vec<(Period, Verdict)> {
    let parts =
        periods(timeline).map(|period| (period, Verdict::new(&timeline.outcome_at(period.0))));
    let mut verdicts = merge_adjacent(parts);
    for ((from, to), verdict) in &mut verdicts {
        if *to - *from < SPLIT_MIN {
            verdict.quorate.truncate(1);
        }
    }
    verdicts
}

/// Returns the numbers of the nodes holding the floating address over time.
pub fn holders(timeline: &Timeline) -> Vec<(Period, Vec<u32>)> {
    let at = |from: Micros| {
        let holds = |lane: &&Lane| lane.span_at(from).floating;
        let holders = timeline.lanes.iter().filter(holds);
        holders.map(|lane| lane.node).collect()
    };
    merge_adjacent(periods(timeline).map(|period| (period, at(period.0))))
}

/// Returns periods with dangerous situations, and their descriptions.
pub fn alarms(timeline: &Timeline) -> Vec<(Period, String)> {
    let held = holders(timeline)
        .into_iter()
        .filter(|(_, who)| who.len() > 1);
    let held = held.map(|(period, who)| {
        let names: Vec<&str> = who.iter().map(|&node| name(timeline, node)).collect();
        (
            period,
            format!("{} hold the floating address at once", list(&names)),
        )
    });
    let split = verdicts(timeline)
        .into_iter()
        .filter(|(_, verdict)| verdict.quorate.len() > 1);
    let split = split.map(|(period, verdict)| {
        let (count, views) = (verdict.quorate.len(), list(&verdict.quorate));
        (
            period,
            format!("{count} views are quorate at once, {views}"),
        )
    });
    let mut all: Vec<_> = merge_adjacent(held)
        .into_iter()
        .chain(merge_adjacent(split))
        .collect();
    all.sort_by_key(|(period, _)| *period);
    all
}

/// Returns the number of nodes. Some may have no lane, because a journal mentions other nodes only
/// as members.
pub fn nodes(timeline: &Timeline) -> usize {
    let lanes = timeline.lanes.iter();
    let members = lanes.clone().flat_map(|lane| &lane.spans);
    let members = members.flat_map(|span| span.members.iter().copied());
    let all: BTreeSet<u32> = lanes.map(|lane| lane.node).chain(members).collect();
    all.len()
}

/// Returns a machine's name.
pub fn name(timeline: &Timeline, node: u32) -> &str {
    let lane = timeline.lanes.iter().find(|lane| lane.node == node);
    lane.map_or("?", |lane| &lane.name)
}

/// Formats a list as `a, b and c`.
pub fn list<T: AsRef<str>>(words: &[T]) -> String {
    let words: Vec<&str> = words.iter().map(AsRef::as_ref).collect();
    match words.split_last() {
        None => "none".into(),
        Some((last, [])) => (*last).into(),
        Some((last, first)) => format!("{} and {last}", first.join(", ")),
    }
}

/// Formats a time as `12.345 s`.
pub fn seconds(at: Micros) -> String {
    let millis = (at + 500) / 1000;
    format!("{}.{:03} s", millis / 1000, millis % 1000)
}
