//! Counters of the ring protocol.

use core::time::Duration;

/// Counters since startup. Those that exist in corosync are named after its `stats.srp` keys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[expect(
    missing_docs,
    reason = "each field is the stats.srp key of the same name"
)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Stats {
    pub orf_token_tx: u64,
    pub orf_token_rx: u64,
    pub memb_merge_detect_tx: u64,
    pub memb_merge_detect_rx: u64,
    pub memb_join_tx: u64,
    pub memb_join_rx: u64,
    pub mcast_tx: u64,
    pub mcast_retx: u64,
    pub mcast_rx: u64,
    pub memb_commit_token_tx: u64,
    pub memb_commit_token_rx: u64,
    pub token_hold_cancel_tx: u64,
    pub token_hold_cancel_rx: u64,
    pub operational_entered: u64,
    pub operational_token_lost: u64,
    pub gather_entered: u64,
    pub gather_token_lost: u64,
    pub commit_entered: u64,
    pub commit_token_lost: u64,
    pub recovery_entered: u64,
    pub recovery_token_lost: u64,
    pub consensus_timeouts: u64,
    /// Consecutive gather phases without forming a ring.
    pub continuous_gather: u32,
    /// Datagrams that are not valid frames.
    pub malformed: u64,
    /// Frames from nodes outside the nodelist, or naming such nodes.
    pub unlisted: u64,
    /// Frames with values that no honest peer can send.
    pub implausible: u64,
    /// Milliseconds between two visits of the token.
    pub mtt_rx_token: Average,
    /// Milliseconds for which this node keeps the token.
    pub avg_token_workload: Average,
    /// Messages waiting when the token arrives.
    pub avg_backlog_calc: Average,
}

/// A moving average over about 100 samples, as many as corosync keeps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Average {
    /// In thousandths, so that it decays to zero.
    sum: u64,
    samples: u32,
}

impl Average {
    const SAMPLES: u32 = 100;

    pub(super) fn add(&mut self, sample: u32) {
        self.add_thousandths(u64::from(sample) * 1000);
    }

    pub(super) fn add_millis(&mut self, time: Duration) {
        let micros = u32::try_from(time.as_micros()).unwrap_or(u32::MAX);
        self.add_thousandths(micros.into());
    }

    fn add_thousandths(&mut self, sample: u64) {
        if self.samples < Self::SAMPLES {
            self.samples += 1;
        } else {
            self.sum -= self.sum / u64::from(Self::SAMPLES);
        }
        self.sum += sample;
    }

    /// Returns the average, rounded down; 0 without samples.
    #[must_use]
    pub fn get(self) -> u32 {
        let thousandths = self.sum / u64::from(self.samples.max(1));
        u32::try_from(thousandths / 1000).unwrap_or(u32::MAX)
    }
}

impl Stats {
    /// Returns the number of dropped messages, as in `stats.srp.rx_msg_dropped`.
    #[must_use]
    pub fn rx_msg_dropped(&self) -> u64 {
        self.malformed + self.unlisted + self.implausible
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_average_forgets_old_samples() {
        let mut average = Average::default();
        assert_eq!(average.get(), 0);
        average.add(10);
        average.add_millis(Duration::from_millis(30));
        assert_eq!(average.get(), 20);
        (0..1000).for_each(|_| average.add(0));
        assert_eq!(average.get(), 0);
    }
}
