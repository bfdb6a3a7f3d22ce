//! Summarises the end of a timeline: each node's final state, and the datagrams that were lost.
//!
//! The terminal output and the HTML page both show these as tables.

use std::collections::BTreeMap;

use ringwright_conf::term::counted;
use ringwright_step::Timeline;
use ringwright_step::host::LossCause;
use ringwright_step::timeline::View;

use super::period::name;
use super::words::{software, state};

/// A node's final state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FinalState {
    /// The node's id.
    pub node: u32,
    /// The machine's name.
    pub name: String,
    /// What it runs, such as `corosync 2.4.3`.
    pub software: String,
    /// State of the daemon.
    pub state: String,
    /// Output of its tools.
    pub view: View,
    /// The id of its last ring; may be empty.
    pub ring: String,
    /// True if it holds the floating address.
    pub floating: bool,
}

/// Returns the final state of all nodes.
pub fn final_states(timeline: &Timeline) -> Vec<FinalState> {
    let lanes = timeline.lanes.iter().filter_map(|lane| {
        let last = lane.spans.last()?;
        Some(FinalState {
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
pub struct LostDatagrams {
    /// Why they were lost.
    pub cause: LossCause,
    /// The number of datagrams.
    pub count: u64,
    /// The paths with the most losses, each as sender, receiver and count, such as
    /// `master1 to master2 12`.
    pub paths: String,
}

/// Maximum number of paths listed per cause.
const PATHS_MAX: usize = 4;

/// Returns the losses by cause, highest first.
pub fn lost(timeline: &Timeline) -> Vec<LostDatagrams> {
    let mut causes: BTreeMap<LossCause, BTreeMap<(u32, u32), u64>> = BTreeMap::new();
    for loss in &timeline.losses {
        let paths = causes.entry(loss.cause).or_default();
        *paths.entry((loss.sender, loss.receiver)).or_default() += u64::from(loss.count);
    }
    let summarize = |(cause, paths): (LossCause, BTreeMap<(u32, u32), u64>)| {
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
        LostDatagrams {
            cause,
            count,
            paths: words.join(", "),
        }
    };
    let mut lost: Vec<LostDatagrams> = causes.into_iter().map(summarize).collect();
    lost.sort_by_key(|lost| (u64::MAX - lost.count, lost.cause));
    lost
}
