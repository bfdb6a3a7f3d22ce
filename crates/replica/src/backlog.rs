//! Admission control: estimates how long a new command would wait for the program's state, so that
//! overload is refused before it is committed.
//!
//! A burst may fill half of the timeout, but a queue that never empties only a tenth. That
//! distinction is from Nichols and Jacobson, "Controlling Queue Delay", 2012.

use alloc::collections::VecDeque;
use core::time::Duration;

/// The number of batches from which the time of a command is estimated.
const BATCHES: usize = 16;
/// A batch should take at most this long, because its replies and all reads wait for its end.
const BATCH_TIME: Duration = Duration::from_millis(20);
/// This many commands never count as a standing queue, so that a few callers of slow commands are
/// all served.
const QUEUE_MIN: usize = 16;

/// The committed commands that the state doesn't have yet.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Backlog {
    /// Their number.
    commands: usize,
    /// Since when there have always been some.
    since: Option<Duration>,
    /// The duration of each of the last batches, and its number of commands.
    batches: VecDeque<(Duration, usize)>,
    /// The estimated time for one command.
    command_time: Duration,
}

impl Backlog {
    pub(crate) fn on_committed(&mut self, now: Duration, commands: usize) {
        self.commands += commands;
        if commands > 0 {
            self.since.get_or_insert(now);
        }
    }

    pub(crate) fn on_applied(&mut self, commands: usize, duration: Duration) {
        self.commands -= commands;
        self.since.take_if(|_| self.commands == 0);
        if commands == 0 || duration.is_zero() && self.batches.is_empty() {
            return;
        }
        self.batches.truncate(BATCHES - 1);
        self.batches.push_front((duration, commands));
        // One slow command, or one pause of the process, says nothing about the next commands.
        let slowest = self.batches.iter().max().copied().unwrap_or_default();
        let (time, count) = self
            .batches
            .iter()
            .fold((Duration::ZERO, 0), |sum, it| (sum.0 + it.0, sum.1 + it.1));
        self.command_time = time.saturating_sub(slowest.0)
            / u32::try_from(count - slowest.1).unwrap_or(u32::MAX).max(1);
    }

    /// Returns how many commands the state applies in `time`. The result is at least 1.
    fn commands_in(&self, time: Duration) -> usize {
        let count = time.as_nanos().checked_div(self.command_time.as_nanos());
        count
            .and_then(|it| usize::try_from(it).ok())
            .unwrap_or(usize::MAX)
            .max(1)
    }

    /// Returns the number of commands that fill a batch.
    pub(crate) fn batch_limit(&self) -> usize {
        self.commands_in(BATCH_TIME)
    }

    /// Returns the number of commands that may wait under a lasting load.
    fn standing_limit(&self, timeout: Duration) -> usize {
        self.commands_in(timeout / 10)
            .max(QUEUE_MIN)
            .min(self.commands_in(timeout / 2))
    }

    /// Returns true if clearly more commands wait than this member would have admitted.
    pub(crate) fn is_congested(&self, timeout: Duration) -> bool {
        self.commands * 4 / 5 > self.standing_limit(timeout)
    }

    /// Returns how many more commands may be issued by a process that has `pending` commands
    /// without an answer.
    pub(crate) fn room(&self, now: Duration, timeout: Duration, pending: usize) -> usize {
        let waiting = self.commands.max(pending);
        let for_burst = self.commands_in(timeout / 2).saturating_sub(waiting);
        if self
            .since
            .is_none_or(|at| now.saturating_sub(at) <= timeout / 20)
        {
            return for_burst;
        }
        // The fastest member sees room first, and would take it all if the other members had no
        // share of their own.
        let limit = self.standing_limit(timeout);
        limit
            .saturating_sub(waiting)
            .max((limit / 8).saturating_sub(pending))
            .min(for_burst)
    }
}
