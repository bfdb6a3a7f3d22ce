//! Notices packet loss that the ring repairs by retransmission.
//!
//! Such loss changes no membership, so the node reports no event for it. It still slows every
//! message down, and often precedes a split. This module derives it from the ring's counters.

use std::fmt;
use std::time::Duration;

use ringwright_totem::ring::Stats;
use tokio::time::Instant;

/// The shortest and the longest period over which rotations are counted. The token of an idle ring
/// rotates slowly, so it can take a while until [`DISTURBED_MIN`] is reached.
const PERIOD: (Duration, Duration) = (Duration::from_secs(10), Duration::from_mins(1));

/// The number of disturbed rotations in a period from which loss is reported. A host that stalls
/// once disturbs only one rotation.
const DISTURBED_MIN: u64 = 4;

/// The percentage of disturbed rotations from which loss is reported.
const PERCENT_MIN: u64 = 5;

/// The rotations of the token in one period.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Rotations {
    /// How often this node forwarded the token.
    all: u64,
    /// In how many of these rotations a token or a message was sent again.
    disturbed: u64,
    /// The length of the period.
    time: Duration,
}

impl fmt::Display for Rotations {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "packets get lost or are late: {} of {} token rotations in {} s needed a retransmission; \
             `ringwright explain` looks for the faulty link",
            self.disturbed,
            self.all,
            self.time.as_secs()
        )
    }
}

/// Counts the rotations of the token that needed a retransmission.
#[derive(Debug, Default)]
pub(super) struct LossMeter {
    /// When the current period began; `None` before the first token.
    since: Option<Instant>,
    /// The rotations in the current period.
    rotations: Rotations,
    /// The number of tokens that the node had forwarded at the last call.
    forwarded: u64,
    /// The number of duplicate tokens so far.
    duplicates: u64,
    /// The number of duplicate tokens in the previous rotation.
    last_duplicates: u64,
    /// The number of messages that the node had sent again at the last call.
    resent: u64,
}

impl LossMeter {
    /// Reads the ring's counters. Returns the rotations of a period in which too many were
    /// disturbed.
    pub(super) fn measure(&mut self, now: Instant, stats: &Stats) -> Option<Rotations> {
        if stats.orf_token_tx == self.forwarded {
            return None;
        }
        self.rotations.all += stats.orf_token_tx - self.forwarded;
        self.forwarded = stats.orf_token_tx;
        // A token that was received but not forwarded is a duplicate: the previous node sent it
        // again, because it didn't come back in time. That happens wherever in the ring the token
        // was lost, so these counters don't show which link is at fault.
        let duplicates = stats
            .orf_token_rx
            .saturating_sub(stats.orf_token_tx)
            .saturating_sub(self.duplicates);
        self.duplicates += duplicates;
        // Between distant hosts, the token is always sent again before it can be back, and about
        // equally often in each rotation.
        let before = std::mem::replace(&mut self.last_duplicates, duplicates);
        let has_resent = std::mem::replace(&mut self.resent, stats.mcast_retx) < stats.mcast_retx;
        self.rotations.disturbed += u64::from(duplicates > before * 2 || has_resent);

        self.rotations.time = now - *self.since.get_or_insert(now);
        let Rotations {
            all,
            disturbed,
            time,
        } = self.rotations;
        let is_lossy = disturbed >= DISTURBED_MIN && disturbed * 100 >= all * PERCENT_MIN;
        if time < if is_lossy { PERIOD.0 } else { PERIOD.1 } {
            return None;
        }
        self.since = Some(now);
        Some(std::mem::take(&mut self.rotations)).filter(|_| is_lossy)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Rotates a token five times a second for a minute, and returns the reports. `duplicates`
    /// gives the duplicates in each rotation.
    fn reports(duplicates: impl Fn(u64) -> u64) -> Vec<Rotations> {
        let (mut meter, mut stats) = (LossMeter::default(), Stats::default());
        let (start, mut reports) = (Instant::now(), Vec::new());
        for rotation in 0..300 {
            stats.orf_token_rx += 1 + duplicates(rotation);
            stats.orf_token_tx += 1;
            reports.extend(meter.measure(start + Duration::from_millis(200 * rotation), &stats));
        }
        reports
    }

    #[test]
    fn loss_is_reported_after_ten_seconds() {
        let reports = reports(|rotation| u64::from(rotation % 4 == 0));
        let expected = Rotations {
            all: 51,
            disturbed: 13,
            time: PERIOD.0,
        };
        assert_eq!((reports.len(), &reports[0]), (5, &expected));
    }

    #[test]
    fn the_duplicates_of_a_distant_ring_are_no_loss() {
        assert_eq!(reports(|rotation| 1 + rotation % 2), []);
        assert_eq!(
            reports(|rotation| if rotation % 4 == 0 { 3 } else { 1 }).len(),
            5
        );
    }

    #[test]
    fn a_stall_and_rare_loss_are_not_reported() {
        assert_eq!(reports(|rotation| if rotation == 7 { 40 } else { 0 }), []);
        assert_eq!(reports(|rotation| u64::from(rotation % 50 == 49)), []);
    }
}
