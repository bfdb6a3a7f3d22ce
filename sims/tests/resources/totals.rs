//! Statistics of a run of random schedules.

use std::fmt;
use std::time::Duration;

use ringwright_node::unstable::manager::Event;
use ringwright_sims::{RecordKind, ScriptedCluster, World};

use super::actions;

/// Counts the starts requested from agents.
pub(super) fn starts(c: &ScriptedCluster) -> usize {
    let starts = |act: &&String| act.starts_with("start") || act.starts_with("inherit");
    actions(c.world()).filter(starts).count()
}

/// Counts matching events on all nodes.
fn count(c: &ScriptedCluster, is_it: fn(&Event) -> bool) -> usize {
    let records = c.world().history().records.iter();
    let events =
        records.filter(|it| matches!(&it.kind, RecordKind::Resource(event) if is_it(event)));
    events.count()
}

pub(super) fn lapses(c: &ScriptedCluster) -> usize {
    count(c, |event| matches!(event, Event::LeaseExpired { .. }))
}

/// Summary of a run of schedules.
#[derive(Default)]
pub(super) struct Totals {
    pub(super) schedules: u32,
    faults: usize,
    kills: usize,
    lapses: usize,
    waits: usize,
    starts: usize,
    /// Time from the last fault until everything was placed: the total, and the longest with its
    /// seed.
    healing: (Duration, (Duration, u64)),
}

impl Totals {
    /// Adds a schedule with the log of its faults, and the time from the last fault until
    /// everything was placed.
    pub(super) fn add(&mut self, seed: u64, log: &[String], took: Duration, c: &ScriptedCluster) {
        self.schedules += 1;
        self.faults += log.len() - 1;
        let kills = log.iter().filter(|log| log.contains("kill"));
        self.kills += kills.count();
        self.lapses += lapses(c);
        self.waits += count(c, |event| matches!(event, Event::WaitingForLeases { .. }));
        self.starts += starts(c);
        self.healing.0 += took;
        self.healing.1 = self.healing.1.max((took, seed));
    }
}

impl fmt::Display for Totals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mean = (self.healing.0 / self.schedules.max(1)).as_secs_f64();
        let (longest, seed) = self.healing.1;
        write!(
            f,
            "{} schedules: {} events, {} of them kills; {} starts, {} expired leases, {} waits for others' leases; \
             placed {mean:.1} s after the last fault, at most {:.1} s (seed {seed})",
            self.schedules,
            self.faults,
            self.kills,
            self.starts,
            self.lapses,
            self.waits,
            longest.as_secs_f64(),
        )
    }
}
