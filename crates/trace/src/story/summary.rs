//! Summarises the final states and all losses.

use std::collections::BTreeMap;

use ringwright_sims::Timeline;
use ringwright_sims::host::Cause;
use ringwright_sims::timeline::View;
use ringwright_term::counted;

use super::stretch::name;
use super::words::{software, state};

/// A node's final state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ends {
    pub node: u32,
    pub name: String,
    pub software: String,
    /// State of the daemon.
    pub state: String,
    /// Output of its tools.
    pub view: View,
    pub ring: String,
    pub floating: bool,
}

/// Returns the final state of all nodes.
pub fn ends(timeline: &Timeline) -> Vec<Ends> {
    let lanes = timeline.lanes.iter().filter_map(|lane| {
        let last = lane.spans.last()?;
        Some(Ends {
            node: lane.node,
            name: lane.name.clone(),
            software: software(lane),
            state: state(&last.state),
            view: timeline.view(lane.node, timeline.until)?,
            ring: last.ring.clone(),
            floating: last.floating,
        })
    });
    lanes.collect()
}

/// Datagrams lost for the same reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lost {
    pub cause: Cause,
    pub count: u64,
    /// Sender, receiver and count, highest first: `master1 to master2 12`.
    pub paths: String,
}

/// Maximum number of paths listed per cause.
const PATHS_MAX: usize = 4;

/// Returns the losses by cause, highest first.
pub fn lost(timeline: &Timeline) -> Vec<Lost> {
    let mut causes: BTreeMap<Cause, BTreeMap<(u32, u32), u64>> = BTreeMap::new();
    for loss in &timeline.losses {
        let paths = causes.entry(loss.cause).or_default();
        *paths.entry((loss.sender, loss.receiver)).or_default() += u64::from(loss.count);
    }
    let summarize = |(cause, paths): (Cause, BTreeMap<(u32, u32), u64>)| {
        let count = paths.values().sum();
        let mut paths: Vec<_> = paths.into_iter().collect();
        paths.sort_by_key(|(path, count)| (u64::MAX - count, *path));
        let more = paths.len().saturating_sub(PATHS_MAX);
        let words = paths
            .into_iter()
            .take(PATHS_MAX)
            .map(|((from, to), count)| {
                let to = if to == 0 {
                    "no host"
                } else {
                    name(timeline, to)
                };
                format!("{} to {to} {count}", name(timeline, from))
            });
        let mut words: Vec<String> = words.collect();
        if more > 0 {
            words.push(counted(more, "more path"));
        }
        Lost {
            cause,
            count,
            paths: words.join(", "),
        }
    };
    let mut lost: Vec<Lost> = causes.into_iter().map(summarize).collect();
    lost.sort_by_key(|lost| (u64::MAX - lost.count, lost.cause));
    lost
}
