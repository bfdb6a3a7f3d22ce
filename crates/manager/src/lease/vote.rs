//! What the vote of a quorum device proves for a ring that has exactly half of the votes.
//!
//! The vote is no lease: the device goes on casting it for a while after the server has given it to
//! the other half. `docs/internals/leases.md` explains the times.

use alloc::collections::VecDeque;
use core::time::Duration;

use ringwright_totem::quorum::{DeviceTimes, DeviceVote};

use super::wait_of;
use crate::Instant;

/// corosync-qdevice polls at most this often between two heartbeats, however long it is paused. It
/// withdraws its vote at the second heartbeat after the server's last answer.
const POLLS_PER_HEARTBEAT: usize = 2;

/// Returns the longest lease that may rest on a poll. The next poll may be 60 % late.
pub(super) fn longest_lease(times: DeviceTimes) -> Duration {
    times.poll_interval * 8 / 5
}

/// The vote of this node's quorum device.
#[derive(Clone, Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Vote {
    /// The vote as votequorum last reported it.
    cast: Option<DeviceVote>,
    /// When the present ring was installed.
    ring_since: Instant,
    /// The last polls with the vote on the present ring, newest first.
    polls: VecDeque<Instant>,
    /// The start of the vote that the other half can't have had in the meantime, because this node
    /// had the vote on an exclusive ring, and has had it ever since.
    undisputed_since: Option<Instant>,
    /// When the vote arrived for a ring of the present members.
    arrived: Option<Instant>,
    /// Until when the other half may hold any resource, because it may have had the vote.
    disputed_until: Option<Instant>,
}

impl Vote {
    pub(super) fn on_ring(&mut self, now: Instant, have_members_changed: bool) {
        self.ring_since = now;
        self.polls.clear();
        if have_members_changed {
            self.arrived = None;
        }
    }

    /// Takes note of the device's latest poll.
    pub(super) fn update(&mut self, cast: Option<DeviceVote>) {
        if core::mem::replace(&mut self.cast, cast) == cast {
            return;
        }
        match cast {
            Some(DeviceVote { since, polled }) => {
                self.polls.retain(|poll| *poll >= since);
                self.polls.truncate(2 * POLLS_PER_HEARTBEAT);
                self.polls.push_front(polled);
                self.arrived = self.arrived.or(Some(polled));
            }
            None => self.polls.clear(),
        }
    }

    /// Notes that the ring was exclusive by its members alone at the time `at`.
    pub(super) fn on_exclusive_ring(&mut self, at: Instant) {
        let since = self.cast.map(|vote| vote.since);
        (self.undisputed_since, self.disputed_until) = (since.filter(|since| *since <= at), None);
    }

    /// Returns true if the device votes for this node, and the other half can't have had the vote.
    pub(super) fn is_undisputed(&self) -> bool {
        let since = self.cast.map(|vote| vote.since);
        since.is_some() && since == self.undisputed_since
    }

    /// Returns the last time at which the vote made the ring exclusive. `is_taken_back` is true if
    /// the server takes its vote from one half before it gives that vote to the other half.
    pub(super) fn evidence(&mut self, times: DeviceTimes, is_taken_back: bool) -> Option<Instant> {
        let (since, overlap) = (self.cast?.since, times.overlap?);
        // A late poll shows that the device was paused, and will notice the loss of its server so
        // much later. So each poll is dated as if the polls before it had been on time.
        let on_time = self.polls.iter().zip(0..);
        let mut polled = on_time
            .map(|(poll, later)| *poll + times.poll_interval * later)
            .min()?;
        // The device may have been paused for long before it read the server's answer for this
        // ring.
        if self.polls.len() <= POLLS_PER_HEARTBEAT {
            polled = polled.min(self.ring_since + overlap);
        }
        if !self.is_undisputed() {
            if !is_taken_back {
                // The other half may have got the vote for good, while this node had none.
                return None;
            }
            let counts_from = since + wait_of(overlap);
            self.disputed_until = Some(counts_from + wait_of(longest_lease(times)));
            if polled < counts_from {
                return None;
            }
            self.undisputed_since = Some(since);
        }
        Some(polled)
    }

    /// Returns when the leases that the other half has had from the device's vote are over. Unless
    /// that half `may_hold` the resource by the shared state, only a disputed vote is waited for.
    pub(super) fn leases_end(&self, times: DeviceTimes, may_hold: bool) -> Option<Instant> {
        // Until the vote arrived, the server may have been deciding between the halves.
        let arrived = self.arrived.filter(|_| may_hold);
        let end = arrived.map(|at| at + wait_of(longest_lease(times)));
        end.max(self.disputed_until)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);
    const TIMES: DeviceTimes = DeviceTimes {
        poll_interval: Duration::from_secs(5),
        delay: Duration::from_secs(19),
        overlap: Some(Duration::from_secs(18)),
    };

    /// Returns the evidence after each of these polls, on a ring that was installed at second 0.
    fn evidence<const N: usize>(polls: [u32; N]) -> [u64; N] {
        let (mut vote, since) = (Vote::default(), Instant::ZERO);
        vote.update(Some(DeviceVote {
            since,
            polled: since,
        }));
        vote.on_exclusive_ring(since);
        vote.on_ring(since, true);
        polls.map(|second| {
            let polled = since + SECOND * second;
            vote.update(Some(DeviceVote { since, polled }));
            vote.evidence(TIMES, true).unwrap().since(since).as_secs()
        })
    }

    #[test]
    fn a_late_poll_counts_only_once_the_device_has_outlived_two_heartbeats() {
        assert_eq!(
            evidence([1, 6, 15, 20, 25, 30, 35]),
            [1, 6, 11, 16, 21, 26, 35]
        );
    }

    #[test]
    fn a_late_first_vote_counts_only_once_the_device_has_outlived_a_heartbeat() {
        assert_eq!(evidence([12, 17, 22]), [12, 17, 22]);
        assert_eq!(evidence([29, 34, 39]), [18, 18, 39]);
    }
}
