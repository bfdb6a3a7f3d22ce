//! The faults that a search draws.

use std::fmt;
use std::ops::Range;
use std::time::Duration;

/// A [busy](FaultKind::Busy) process waits for the first part of each turn.
const BUSY_TURN: Duration = Duration::from_millis(50);
const BUSY_WAIT: Duration = Duration::from_millis(40);

/// What happens to a host for a while.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FaultKind {
    /// It loses its power, and then boots again.
    Crash,
    /// All hosts do.
    Blackout,
    /// Its process is [paused](crate::Hosts::pause).
    Pause,
    /// The whole machine stands still, and its packets wait.
    Stall,
    /// Its process only runs for 10 ms in every 50.
    Busy,
    /// It is cut off from the other hosts, but not from clients.
    Cut,
    /// It is cut off from one other host.
    CutFromOne,
    /// It receives nothing from the other hosts.
    Deaf,
    /// The other hosts receive nothing from it.
    Mute,
    /// Its node's packets share 2 Mbit/s.
    NarrowLink,
    /// It answers no pings.
    FilteredPings,
    /// Its syncs take 2 s.
    SlowDisk,
    /// Its disk is full.
    FullDisk,
    /// Its syncs fail.
    FailingDisk,
    /// It crashes, and a bit on its disk flips.
    FlippedBit,
    /// It crashes, and a file loses an end that was synced.
    LostEnd,
    /// It crashes, and boots with a backup from the first seconds.
    OldBackup,
    /// It crashes, and boots with its disk from another installation: an earlier run of the same test.
    ForeignDisk,
    /// It crashes, and boots with an empty disk.
    Wiped,
    /// It boots with an empty disk. Halfway through, it boots with its old disk again. At the end, an operator wipes that disk.
    OldDiskReturns,
    /// It dies, and a machine with an empty disk and another address takes over its name and its program. Halfway through, the dead machine
    /// boots again, and both run. At the end, an operator switches the new machine off, and wipes the old one.
    Twin,
    /// It is off, and its name leads to a machine of another installation, which runs the same program with the same key.
    Neighbour,
    /// Its program is started again, and the old process only ends after a while. The test's closure is then called twice for each
    /// boot.
    SecondProcess,
    /// The last two hosts are removed from the [`Roster`](super::Roster), and later added again. Each time, the others are restarted
    /// one after the other. With fewer than five hosts, it is only the last one.
    Resize,
}

impl FaultKind {
    /// The faults of machines and networks, which a [`Search`](crate::Search) draws by default.
    pub const USUAL: &[Self] = &[
        Self::Crash,
        Self::Blackout,
        Self::Pause,
        Self::Stall,
        Self::Busy,
        Self::Cut,
        Self::CutFromOne,
        Self::Deaf,
        Self::Mute,
        Self::NarrowLink,
        Self::FilteredPings,
        Self::SlowDisk,
        Self::FullDisk,
        Self::FailingDisk,
    ];

    /// Damage to data that was synced.
    pub const DAMAGE: &[Self] = &[Self::FlippedBit, Self::LostEnd];

    /// What operators do.
    pub const OPERATORS: &[Self] = &[
        Self::OldBackup,
        Self::ForeignDisk,
        Self::SecondProcess,
        Self::Resize,
    ];

    /// Machines and disks that take the place of others.
    pub const REPLACEMENTS: &[Self] = &[
        Self::Wiped,
        Self::OldDiskReturns,
        Self::Twin,
        Self::Neighbour,
    ];

    /// The kinds for which each host has a spare machine.
    pub(super) const SPARE: &[Self] = &[Self::Twin, Self::Neighbour];

    /// The kinds during which their host is off.
    pub(super) const OFF: &[Self] = &[
        Self::Crash,
        Self::FlippedBit,
        Self::LostEnd,
        Self::OldBackup,
        Self::ForeignDisk,
        Self::Wiped,
        Self::Neighbour,
    ];

    /// Such faults only hit a minority of the hosts.
    pub(super) fn loses_data(self) -> bool {
        self != Self::Crash && Self::OFF.contains(&self) || Self::REPLACEMENTS.contains(&self)
    }

    /// Returns the kinds of which a seed has one fault at most, if this is one of them.
    pub(super) fn excludes(self) -> &'static [Self] {
        match self {
            Self::Resize => &[Self::Resize],
            Self::OldDiskReturns | Self::Twin | Self::Neighbour => {
                &[Self::OldDiskReturns, Self::Twin, Self::Neighbour]
            }
            _ => &[],
        }
    }

    pub(super) fn hits_one_host(self) -> bool {
        !matches!(self, Self::Blackout | Self::Resize | Self::CutFromOne)
    }
}

/// One fault of a [`Trial`](crate::Trial).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// Its place among the faults of its seed.
    pub number: usize,
    /// What happens.
    pub kind: FaultKind,
    /// The host, and the other one of [`FaultKind::CutFromOne`].
    pub hosts: [String; 2],
    /// The virtual time from its beginning to its end.
    pub time: Range<Duration>,
    /// The source of its details.
    pub(super) seed: u64,
}

impl Fault {
    /// Returns the times within it at which something changes, in a world of this many hosts.
    pub(super) fn edges(&self, hosts: usize) -> Vec<Duration> {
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

    /// Returns true if it lets a busy process wait at this time.
    pub(super) fn starves(&self, at: Duration) -> bool {
        let phase = at.saturating_sub(self.time.start).as_nanos() % BUSY_TURN.as_nanos();
        self.kind == FaultKind::Busy && phase < BUSY_WAIT.as_nanos()
    }

    /// Returns the times at which a [resize](FaultKind::Resize) has a host off, by its place among this many.
    pub(super) fn restarts(&self, place: usize, hosts: usize) -> Vec<Range<Duration>> {
        let (start, middle, kept) = (self.time.start, self.middle(), Self::kept(hosts));
        let Some(turn) = kept.checked_sub(place).filter(|turn| *turn > 0) else {
            return std::iter::once(start..middle).collect();
        };
        let [turn, turns] = [turn, kept + 1].map(|it| u32::try_from(it).expect("few hosts"));
        let step = middle.saturating_sub(start) / turns;
        let restart = |at: Duration| at + step * turn..at + step * turn + step / 20;
        vec![restart(start), restart(middle)]
    }

    /// Returns the number of hosts that a resize keeps.
    pub(super) fn kept(hosts: usize) -> usize {
        (hosts - if hosts < 5 { 1 } else { 2 }).max(1)
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [from, to] = [self.time.start, self.time.end].map(|it| it.as_secs_f32());
        let [host, other] = &self.hosts;
        write!(f, "{from:6.3} s to {to:6.3} s  ")?;
        match self.kind {
            FaultKind::Crash => write!(f, "{host} is without power"),
            FaultKind::Blackout => write!(f, "all hosts are without power"),
            FaultKind::Pause => write!(f, "the process on {host} is paused"),
            FaultKind::Stall => write!(f, "{host} stands still, and its packets wait"),
            FaultKind::Busy => write!(f, "the process on {host} runs for 10 ms in every 50"),
            FaultKind::Cut => write!(f, "{host} is cut off from the other hosts"),
            FaultKind::CutFromOne => write!(f, "{host} is cut off from {other}"),
            FaultKind::Deaf => write!(f, "{host} receives nothing from the other hosts"),
            FaultKind::Mute => write!(f, "the other hosts receive nothing from {host}"),
            FaultKind::NarrowLink => write!(f, "the link of {host} carries 2 Mbit/s"),
            FaultKind::FilteredPings => write!(f, "{host} answers no pings"),
            FaultKind::SlowDisk => write!(f, "each sync on {host} takes 2 s"),
            FaultKind::FullDisk => write!(f, "the disk of {host} is full"),
            FaultKind::FailingDisk => write!(f, "each sync on {host} fails"),
            FaultKind::FlippedBit => write!(f, "{host} is off, and a bit on its disk flips"),
            FaultKind::LostEnd => write!(f, "{host} is off, and a file loses its end"),
            FaultKind::OldBackup => write!(f, "{host} is off, and gets an old backup"),
            FaultKind::ForeignDisk => {
                write!(f, "{host} is off, and gets a disk of another installation")
            }
            FaultKind::Wiped => write!(f, "{host} is off, and gets an empty disk"),
            FaultKind::OldDiskReturns => write!(
                f,
                "{host} gets an empty disk, then its old disk, then an empty disk"
            ),
            FaultKind::Twin => write!(
                f,
                "an empty machine replaces {host}, which boots again halfway through"
            ),
            FaultKind::Neighbour => write!(
                f,
                "{host} is off, and its name leads to another installation"
            ),
            FaultKind::SecondProcess => {
                write!(f, "the new process on {host} runs beside the old one")
            }
            FaultKind::Resize => write!(
                f,
                "the cluster shrinks and grows again, by rolling restarts"
            ),
        }
    }
}
