//! The faults that a schedule draws.

use std::time::Duration;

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
        Self::SlowDisk,
        Self::FullDisk,
        Self::Hang,
        Self::DroppedHandles,
        Self::Resize,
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
}
