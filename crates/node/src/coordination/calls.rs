//! The program's calls that are waiting for one replica, with their deadlines. A call that reaches
//! its deadline is answered with an error that says whether it may still take effect.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::ops::RangeInclusive;
use core::time::Duration;

use ringwright_replica::Replica;

use super::io::{Outcome, Report};

/// A longer timeout is as good as none, and might overflow a clock.
pub(super) const TIMEOUT_MAX: Duration = Duration::from_hours(1 << 20);

/// An operator's call that forces a replica to continue with fewer voters, although no majority is
/// left.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct ForceCall {
    pub(super) call: u64,
    /// When the call fails.
    pub(super) deadline: Duration,
    /// The new voters.
    pub(super) voters: BTreeSet<u32>,
    /// The earlier voters that aren't among the new voters.
    pub(super) shut_out: BTreeSet<u32>,
    /// The epoch at the time of the call.
    pub(super) epoch: u64,
    /// For the registry: the number of the command that tells it of the new voters, once that is
    /// issued.
    pub(super) command: Option<u64>,
}

/// The waiting calls of one replica. All calls have the same timeout, so each queue is in the order
/// of its deadlines.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Calls {
    /// The time after which a call fails.
    timeout: Duration,
    /// The numbers of the commands that were issued together, with their deadline.
    pub(super) commands: VecDeque<(RangeInclusive<u64>, Duration)>,
    /// The numbers of the linearizable reads, with their deadlines.
    pub(super) reads: VecDeque<(u64, Duration)>,
    /// The number of the last read that was passed to the replica. Later reads wait until this
    /// node's fencing tokens are committed.
    pub(super) started_read: u64,
    /// The numbers of the stale reads, with their deadlines.
    pub(super) peeks: VecDeque<(u64, Duration)>,
    /// The calls that force the replica to go on.
    pub(super) forces: Vec<ForceCall>,
    /// The calls that skip a command: each with its number, its deadline and the command's index.
    pub(super) skips: Vec<(u64, Duration, u64)>,
}

impl Calls {
    pub(super) fn new(timeout: Duration) -> Self {
        Self {
            timeout: timeout.min(TIMEOUT_MAX),
            ..Self::default()
        }
    }

    /// Returns the deadline of a call that is made now.
    pub(super) fn deadline_from(&self, now: Duration) -> Duration {
        now + self.timeout
    }

    /// Returns the first deadline.
    pub(super) fn deadline(&self) -> Option<Duration> {
        let times = [
            self.commands.front().map(|&(_, deadline)| deadline),
            self.reads.front().map(|&(_, deadline)| deadline),
            self.peeks.front().map(|&(_, deadline)| deadline),
            self.skips.first().map(|&(_, deadline, _)| deadline),
            self.forces.first().map(|force| force.deadline),
        ];
        times.into_iter().flatten().min()
    }

    /// Ends the calls whose time is over.
    pub(super) fn expire(
        &mut self,
        now: Duration,
        replica: &mut Replica,
        mut report: impl FnMut(Report),
    ) {
        while let Some((numbers, _)) = self.commands.pop_front_if(|(_, due)| *due <= now) {
            let first = replica.first_pending().max(*numbers.start());
            for number in first..=*numbers.end() {
                let is_withdrawn = replica.withdraw(number);
                report(Report::CommandExpired {
                    number,
                    is_withdrawn,
                });
            }
        }
        for queue in [&mut self.reads, &mut self.peeks] {
            while let Some((call, _)) = queue.pop_front_if(|(_, due)| *due <= now) {
                report(Report::Call(call, Outcome::Unavailable));
            }
        }
        let first_read = self.reads.front().map_or(u64::MAX, |&(call, _)| call);
        replica.retain_reads(|call| call >= first_read);
        // The operator may go on in another way now, so these requests must not take effect later.
        for (call, ..) in self.skips.extract_if(.., |(_, due, _)| *due <= now) {
            replica.cancel_skip();
            report(Report::Call(call, Outcome::Unknown));
        }
        for force in self.forces.extract_if(.., |force| force.deadline <= now) {
            replica.cancel_force();
            if let Some(number) = force.command {
                replica.withdraw(number);
            }
            report(Report::Call(force.call, Outcome::Unknown));
        }
    }
}
