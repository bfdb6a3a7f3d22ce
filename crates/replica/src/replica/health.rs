//! Whether the replica can serve now. Work counts as *overdue* once it has waited for half of the
//! callers' timeout, but for 2 to 30 s.

use alloc::collections::{BTreeSet, VecDeque};
use core::time::Duration;

use super::terms::Elector;
use crate::election::UnavailabilityReason;
use crate::shared::Shared;

/// The shortest and the longest time after which work is overdue.
const PATIENCE: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(30));
/// The log's progress is remembered in steps of this length.
const STEP: Duration = Duration::from_millis(250);

/// Why a replica can't serve on this node now.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum NotReady {
    /// The members are electing a sequencer, which normally takes milliseconds.
    Electing,
    /// No sequencer can be elected.
    Unavailable(UnavailabilityReason),
    /// This node can't apply the command with this index.
    Stalled(u64),
    /// This node's state is wrong: more nodes share another state, or its store has commands that
    /// were never committed. The node answers no calls until its files are replaced.
    WrongState,
    /// This node's disk is full or failing, or takes seconds for a write.
    Disk,
    /// This node is still fetching, loading or applying what was committed before it joined.
    CatchingUp,
    /// This node's state is seconds behind the committed commands.
    Lagging,
    /// For seconds, no majority has stored the next entry, or its vote for a new sequencer.
    NoCommits,
}

impl core::fmt::Display for NotReady {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str(match self {
            Self::Electing => "the members are electing a sequencer",
            Self::Unavailable(reason) => return reason.fmt(f),
            Self::Stalled(index) => return write!(f, "this node can't apply command {index}"),
            Self::WrongState => {
                "this node's data are wrong: if another node has the right data, stop this node, \
                 move the replica's files and its store away but keep them, and start it again; \
                 otherwise restore a backup, or call `trust_local_state`"
            }
            Self::Disk => "this node's disk is full, failing or very slow",
            Self::CatchingUp => "this node is catching up",
            Self::Lagging => "this node's state lags seconds behind the committed commands",
            Self::NoCommits => "no majority stores new commands",
        })
    }
}

/// How far the log had got at one time.
#[derive(Clone, Copy, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Sample {
    /// The end of the step in which the log got there.
    at: Duration,
    /// The index of the term's last entry.
    end: u64,
    /// The commit index.
    committed: u64,
}

/// The recent progress of the log.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Health {
    /// The steps in which the log has changed. Only the first step may be overdue when a step is
    /// added.
    samples: VecDeque<Sample>,
    /// The last sequencer.
    sequencer: Option<u32>,
    /// How often this process has seen the role move to another node.
    pub(super) sequencer_changes: u64,
    /// See [`Replica::set_out_of_service`](crate::Replica::set_out_of_service).
    pub(super) is_out_of_service: bool,
}

fn patience(shared: &Shared) -> Duration {
    (shared.config.timeout / 2).clamp(PATIENCE.0, PATIENCE.1)
}

impl Health {
    /// This member has begun to follow a sequencer.
    pub(super) fn on_sequencer(&mut self, shared: &mut Shared, node: u32) {
        if self.sequencer.replace(node).is_some_and(|it| it != node) {
            self.sequencer_changes += 1;
            shared.damping.moved_at = Some(shared.now);
        }
    }

    /// Remembers how far the log has got.
    pub(super) fn record(&mut self, shared: &Shared) {
        let Some(following) = &shared.following else {
            return;
        };
        let (end, committed) = (shared.tail.end().index, following.commit_index);
        match self.samples.back_mut() {
            Some(last)
                if shared.now < last.at || (last.end, last.committed) == (end, committed) =>
            {
                (last.end, last.committed) = (end, committed);
            }
            _ => {
                while self
                    .samples
                    .get(1)
                    .is_some_and(|it| it.at + patience(shared) <= shared.now)
                {
                    self.samples.pop_front();
                }
                self.samples.push_back(Sample {
                    at: shared.now + STEP,
                    end,
                    committed,
                });
            }
        }
    }

    /// Returns the indices that should have been stored and applied by now.
    fn overdue(&self, shared: &Shared, now: Duration) -> Sample {
        let sample = self
            .samples
            .iter()
            .take_while(|it| it.at + patience(shared) <= now)
            .last()
            .copied()
            .unwrap_or_default();
        // A new term may have dropped entries.
        let end = sample.end.min(shared.tail.end().index);
        Sample {
            end,
            committed: sample.committed.min(end),
            ..sample
        }
    }

    /// Returns true if the state lacks a committed entry that is overdue.
    pub(super) fn is_lagging(&self, shared: &Shared, now: Duration) -> bool {
        shared.progress.applied < self.overdue(shared, now).committed
    }

    /// Returns why the replica can't serve at this time, if it can't.
    pub(super) fn not_ready(
        &self,
        shared: &Shared,
        elector: &Elector,
        now: Duration,
    ) -> Option<NotReady> {
        if shared
            .saves
            .pending
            .front()
            .is_some_and(|it| it.at + patience(shared) <= now)
        {
            return Some(NotReady::Disk);
        }
        let Some(following) = &shared.following else {
            // An election only ends once a majority has stored its promises.
            let electing = if elector.keeps_failing() {
                NotReady::NoCommits
            } else {
                NotReady::Electing
            };
            return Some(
                elector
                    .unavailability(shared)
                    .map_or(electing, NotReady::Unavailable),
            );
        };
        match &shared.progress.stall {
            Some((command, _)) => Some(NotReady::Stalled(command.index)),
            // A member that is fetching its state isn't told of each commit.
            None if !following.is_matched => Some(NotReady::CatchingUp),
            None if following.commit_index.max(shared.progress.applied)
                < self.overdue(shared, now).end =>
            {
                Some(NotReady::NoCommits)
            }
            None if !shared.serves() => Some(NotReady::CatchingUp),
            None => self.is_lagging(shared, now).then_some(NotReady::Lagging),
        }
    }

    /// Returns the next time at which unfinished work becomes overdue.
    pub(super) fn next_deadline(&self, shared: &Shared, now: Duration) -> Option<Duration> {
        let stored = shared
            .following
            .iter()
            .flat_map(|it| it.stored.values())
            .map(|it| it.1);
        let done = stored.fold(shared.progress.applied, u64::min);
        let unfinished = self
            .samples
            .iter()
            .filter(|it| it.end > done)
            .map(|it| it.at);
        unfinished
            .chain(shared.saves.pending.front().map(|it| it.at))
            .map(|at| at + patience(shared))
            .filter(|at| *at > now)
            .min()
    }

    /// Returns the voters that report to be ready, and whose disks have stored all entries that are
    /// overdue. The second condition catches a voter that can't report any more.
    pub(super) fn healthy_voters(&self, shared: &Shared, now: Duration) -> BTreeSet<u32> {
        let needed = self.overdue(shared, now).end.max(1);
        let Some(following) = &shared.following else {
            return BTreeSet::new();
        };
        let keeps_up = |node: &u32| {
            let stored = following.stored.get(node);
            stored.is_some_and(|&(disk, index)| {
                index >= needed && shared.voters.has_vote(*node, disk)
            })
        };
        following.ready.iter().copied().filter(keeps_up).collect()
    }
}
