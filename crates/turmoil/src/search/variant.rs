//! The environment that a seed draws, and the ways in which shrinking simplifies a seed.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use ringwright_faults::Rng;

/// The environment variable that selects a [`Variant`].
pub(super) const FAULTS: &str = "RINGWRIGHT_FAULTS";

/// The one-way latencies in milliseconds. Each seed draws its value from this list. Few seeds get
/// 1 ms, because that latency needs five times as many steps.
const LATENCIES: [u64; 16] = [1, 5, 5, 5, 5, 5, 5, 10, 10, 10, 10, 10, 40, 40, 150, 150];
/// The longest latency of a simplified network.
const FAST_LATENCY: Duration = Duration::from_millis(5);
/// The longest step of the simulation.
const TICK_MAX: Duration = Duration::from_millis(10);
/// The times of a sync in milliseconds. Each seed draws its value from this list.
const SYNC_TIMES: [u64; 8] = [0, 1, 1, 1, 5, 20, 100, 600];
/// The longest sync of a simplified disk.
const FAST_SYNC: Duration = Duration::from_millis(1);
/// The largest errors of clocks in parts per million. Each seed draws its value from this list.
const CLOCK_ERRORS: [u32; 3] = [0, 100, 10_000];

/// The names of the simplifications of the network, the disks, the clocks and the power switch.
pub(super) const SIMPLIFICATIONS: [&str; 4] =
    ["fast-net", "fast-disks", "exact-clocks", GOOD_SWITCH];
/// The simplification with which the power switch is never slow, and never fails.
pub(super) const GOOD_SWITCH: &str = "good-switch";

/// The differences between a run and what its seed draws.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Variant {
    /// The numbers of the faults to apply, each with its length if it is shortened; `None` for all
    /// faults.
    pub(super) faults: Option<BTreeMap<usize, Option<Duration>>>,
    /// The [`SIMPLIFICATIONS`] that apply.
    pub(super) simplifications: BTreeSet<&'static str>,
}

impl Variant {
    /// Reads what `Display` writes.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (mut faults, mut simplifications) = (BTreeMap::new(), BTreeSet::new());
        for part in text.split_terminator(',') {
            if let Some(name) = SIMPLIFICATIONS.iter().find(|known| **known == part) {
                simplifications.insert(*name);
            } else if let Some((number, length)) = part.split_once(':') {
                let length = Duration::from_millis(length.strip_suffix("ms")?.parse().ok()?);
                faults.insert(number.parse().ok()?, Some(length));
            } else {
                faults.insert(part.parse().ok()?, None);
            }
        }
        Some(Self {
            faults: Some(faults),
            simplifications,
        })
    }
}

impl fmt::Display for Variant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let faults = self
            .faults
            .iter()
            .flatten()
            .map(|(number, length)| match length {
                Some(length) => format!("{number}:{}ms", length.as_millis()),
                None => number.to_string(),
            });
        let parts: Vec<_> = faults
            .chain(self.simplifications.iter().map(|&name| name.into()))
            .collect();
        f.write_str(&parts.join(","))
    }
}

/// The conditions that hold throughout a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Environment {
    /// The least time that a packet takes from one host to another.
    pub(super) latency: Duration,
    /// The time that a sync takes on a healthy disk.
    pub(super) sync_time: Duration,
    /// The largest error of a clock, in parts per million.
    pub(super) clock_error: u32,
    /// True once the power switch has been slow, or has failed.
    pub(super) has_bad_switch: bool,
}

impl Environment {
    pub(super) fn draw(rng: &mut Rng) -> Self {
        Self {
            latency: Duration::from_millis(*rng.pick(&LATENCIES)),
            sync_time: Duration::from_millis(*rng.pick(&SYNC_TIMES)),
            clock_error: *rng.pick(&CLOCK_ERRORS),
            has_bad_switch: false,
        }
    }

    pub(super) fn simplified(mut self, variant: &Variant) -> Self {
        let [network, disks, clocks, switch] =
            SIMPLIFICATIONS.map(|name| variant.simplifications.contains(name));
        if network {
            self.latency = self.latency.min(FAST_LATENCY);
        }
        if disks {
            self.sync_time = self.sync_time.min(FAST_SYNC);
        }
        if clocks {
            self.clock_error = 0;
        }
        self.has_bad_switch &= !switch;
        self
    }

    /// Returns the length of turmoil's steps. Timers still fire to the millisecond, but packets
    /// only arrive between steps.
    pub(super) fn tick(self) -> Duration {
        self.latency.min(TICK_MAX)
    }
}

impl fmt::Display for Environment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [latency, sync] = [self.latency, self.sync_time].map(|time| time.as_millis());
        let clocks = if self.clock_error == 0 {
            "exact"
        } else {
            "wrong"
        };
        let switch = if self.has_bad_switch {
            "an unreliable power switch, "
        } else {
            ""
        };
        write!(
            f,
            "{switch}a latency of {latency} ms, syncs of {sync} ms and {clocks} clocks"
        )
    }
}
