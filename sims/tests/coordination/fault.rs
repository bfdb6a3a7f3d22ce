//! The faults that a schedule draws.

use std::fmt;
use std::time::Duration;

use ringwright_sims::Rng;

/// The one-way latency that [`Kind::Far`] adds.
pub(super) const DISTANCE: Duration = Duration::from_millis(40);
/// The times in ms for which a fault that comes and goes is present and absent: a CPU quota, short and long hiccups, a loose cable.
const RHYTHMS: [(u64, u64); 4] = [(80, 20), (300, 700), (980, 20), (500, 500)];

/// What happens to a machine for a while.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Crash,
    /// All machines crash.
    Blackout,
    Pause,
    Cut,
    CutFromOne,
    Deaf,
    /// Its datagrams are lost, repeated and reordered.
    Lossy,
    /// Its datagrams take [`DISTANCE`] longer in each direction.
    Far,
    SlowDisk,
    /// Its disk finishes nothing.
    FullDisk,
    /// Its program does nothing, while its node goes on.
    Hang,
    /// Its program drops its leadership and its shards, and offers again afterwards.
    DroppedHandles,
    /// It is removed from the peers, and added again.
    Resize,
    /// It boots with an empty disk.
    Replaced,
    /// It boots with an empty disk, and afterwards with the disk that it had before.
    OldDiskReturns,
    /// It boots with a copy of its disk from before the faults.
    OldBackup,
    /// It boots with logs that it finds damaged.
    Damaged,
    /// A machine of another cluster stands in its place.
    Neighbour,
    /// A machine of a clone of the whole cluster stands in its place.
    Cloned,
}

impl Kind {
    pub(super) const MACHINES: &[Self] = &[
        Self::Crash,
        Self::Blackout,
        Self::Pause,
        Self::Cut,
        Self::CutFromOne,
        Self::Deaf,
        Self::Lossy,
        Self::Far,
        Self::SlowDisk,
        Self::FullDisk,
        Self::Hang,
        Self::DroppedHandles,
        Self::Resize,
    ];
    /// A minority that has these must not slow the others down.
    pub(super) const SICKNESSES: &[Self] = &[
        Self::Pause,
        Self::Pause,
        Self::Cut,
        Self::Deaf,
        Self::Lossy,
        Self::Far,
        Self::SlowDisk,
        Self::FullDisk,
        Self::Hang,
    ];
    /// These leave the nodes and the network alone, so they must cost no lease.
    pub(super) const BESIDE_THE_NODE: &[Self] = &[
        Self::SlowDisk,
        Self::FullDisk,
        Self::Hang,
        Self::DroppedHandles,
    ];
    /// These only hit a minority of the machines.
    pub(super) const DISKS: &[Self] = &[
        Self::Replaced,
        Self::OldDiskReturns,
        Self::OldBackup,
        Self::Damaged,
        Self::Neighbour,
        Self::Cloned,
    ];
}

#[derive(Clone, Debug)]
pub(super) struct Fault {
    /// What happens.
    pub(super) kind: Kind,
    /// The machine.
    pub(super) node: u32,
    /// For [`Kind::CutFromOne`], the machine from which `node` is cut off. Other kinds of fault ignore this field.
    pub(super) other: u32,
    /// When it begins, from the beginning of the faults.
    pub(super) start: Duration,
    /// When it ends.
    pub(super) end: Duration,
    /// If it comes and goes: for how long it is present, and for how long absent.
    pub(super) rhythm: Option<(Duration, Duration)>,
}

impl Kind {
    /// Draws whether a fault of this kind comes and goes.
    pub(super) fn draw_rhythm(self, rng: &mut Rng) -> Option<(Duration, Duration)> {
        let (present, absent) = *rng.pick(&RHYTHMS);
        let may_limp = matches!(self, Self::Pause | Self::Cut | Self::Deaf);
        (may_limp && rng.below(2) == 0).then_some((
            Duration::from_millis(present),
            Duration::from_millis(absent),
        ))
    }
}

impl Fault {
    /// Returns the times at which it begins and ends, in turn.
    pub(super) fn edges(&self) -> Vec<Duration> {
        let (present, absent) = self.rhythm.unwrap_or((self.end, self.end));
        let starts = std::iter::successors(Some(self.start), |at| Some(*at + present + absent));
        let starts = starts.take_while(|at| *at < self.end);
        starts
            .flat_map(|at| [at, self.end.min(at + present)])
            .collect()
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            kind,
            node,
            other,
            start,
            end,
            rhythm,
        } = self;
        write!(
            f,
            "{start:7.3?} to {end:7.3?}: {kind:?} of node {node} (other: {other})"
        )?;
        rhythm.map_or(Ok(()), |(present, absent)| {
            write!(f, ", for {present:?} of each {:?}", present + absent)
        })
    }
}
