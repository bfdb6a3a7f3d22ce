//! Which kinds of fault a [`Search`](crate::Search) can cause, and at which times within a fault something changes. The module `trial`
//! applies those changes to the simulation.

use std::fmt;
use std::ops::Range;
use std::time::Duration;

use ringwright_faults::FaultKind;

/// A [busy](FaultKind::Busy) process is paused once in each period of this length.
const BUSY_TURN: Duration = Duration::from_millis(50);
/// How long a busy process is paused in each period.
const BUSY_WAIT: Duration = Duration::from_millis(40);

/// All kinds that a search can cause.
pub(super) const SUPPORTED: [&[FaultKind]; 5] = [
    FaultKind::USUAL,
    FaultKind::PARTIAL_CUTS,
    FaultKind::DAMAGE,
    FaultKind::OPERATORS,
    FaultKind::REPLACEMENTS,
];

/// The kinds that need a spare machine for each host.
pub(super) const SPARE: &[FaultKind] = &[FaultKind::Twin, FaultKind::Neighbour];

/// The kinds that need the disks of another cluster.
pub(super) const FOREIGN: &[FaultKind] = &[FaultKind::ForeignDisk, FaultKind::Neighbour];

/// The kinds that exchange a machine or a disk, and later put it back. A run has at most one such fault.
pub(super) const EXCHANGES: &[FaultKind] = &[
    FaultKind::OldDiskReturns,
    FaultKind::Twin,
    FaultKind::Neighbour,
];

/// The kinds during which their host is off.
pub(super) const OFF: &[FaultKind] = &[
    FaultKind::Crash,
    FaultKind::FlippedBit,
    FaultKind::LostEnd,
    FaultKind::OldBackup,
    FaultKind::ForeignDisk,
    FaultKind::Wiped,
    FaultKind::Neighbour,
];

/// One fault of a [`Trial`](crate::Trial).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// The fault's index among the faults of its seed.
    pub number: usize,
    /// What happens.
    pub kind: FaultKind,
    /// The host, and the second host of the kinds that concern two hosts, such as [`FaultKind::CutFromOne`].
    pub hosts: [String; 2],
    /// When the fault begins and ends, in simulated time.
    pub time: Range<Duration>,
    /// The same fault as it was drawn, with numbers for the hosts, and with its details.
    pub(super) drawn: ringwright_faults::Fault,
}

impl Fault {
    /// Returns the times at which this fault changes something, in a simulation with this many hosts.
    pub(super) fn change_times(&self, hosts: usize) -> Vec<Duration> {
        let Range { start, end } = self.time;
        let parts: Vec<_> = match self.kind {
            FaultKind::Busy => {
                let turns = (0..).map(|turn| start + BUSY_TURN * turn);
                turns
                    .take_while(|at| *at < end)
                    .map(|at| at..at + BUSY_WAIT)
                    .collect()
            }
            FaultKind::Resize => (0..hosts)
                .flat_map(|place| self.restarts(place, hosts))
                .collect(),
            _ => Vec::new(),
        };
        let inner = parts.into_iter().flat_map(|it| [it.start, it.end]);
        inner
            .chain([start, self.middle(), end])
            .filter(|at| *at <= end)
            .collect()
    }

    pub(super) fn middle(&self) -> Duration {
        (self.time.start + self.time.end) / 2
    }

    /// Returns true if this is a [busy](FaultKind::Busy) fault that pauses its process at this time.
    pub(super) fn is_starving(&self, at: Duration) -> bool {
        let phase = at.saturating_sub(self.time.start).as_nanos() % BUSY_TURN.as_nanos();
        self.kind == FaultKind::Busy && phase < BUSY_WAIT.as_nanos()
    }

    /// Returns the periods in which a [resize](FaultKind::Resize) has a host switched off. `place` is the host's index among all `hosts`.
    pub(super) fn restarts(&self, place: usize, hosts: usize) -> Vec<Range<Duration>> {
        let (start, middle, kept) = (self.time.start, self.middle(), Self::kept_hosts(hosts));
        let Some(turn) = kept.checked_sub(place).filter(|turn| *turn > 0) else {
            return std::iter::once(start..middle).collect();
        };
        let [turn, turns] = [turn, kept + 1].map(|it| u32::try_from(it).expect("few hosts"));
        let step = middle.saturating_sub(start) / turns;
        let restart = |at: Duration| at + step * turn..at + step * turn + step / 20;
        vec![restart(start), restart(middle)]
    }

    /// Returns the number of hosts that a resize keeps.
    pub(super) fn kept_hosts(hosts: usize) -> usize {
        (hosts - if hosts < 5 { 1 } else { 2 }).max(1)
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [from, to] = [self.time.start, self.time.end].map(|it| it.as_secs_f32());
        let [host, other] = &self.hosts;
        write!(
            f,
            "{from:6.3} s to {to:6.3} s  {}",
            self.kind.describe(host, other)
        )
    }
}
