//! The counters of the ring protocol. They appear as cmap's `stats.srp` keys and as Prometheus
//! metrics.

use core::time::Duration;

/// Counters since startup. Those that exist in corosync are named after its `stats.srp` keys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Stats {
    /// Regular tokens that this node has sent. ORF stands for ordering, reliability and flow
    /// control.
    pub orf_token_tx: u64,
    /// Regular tokens that this node has received.
    pub orf_token_rx: u64,
    /// Merge detection frames that this node has sent.
    pub memb_merge_detect_tx: u64,
    /// Merge detection frames that this node has received.
    pub memb_merge_detect_rx: u64,
    /// JOINs that this node has sent.
    pub memb_join_tx: u64,
    /// JOINs that this node has received.
    pub memb_join_rx: u64,
    /// Ordered messages that this node has sent for the first time.
    pub mcast_tx: u64,
    /// Ordered messages that this node has resent on request.
    pub mcast_retx: u64,
    /// Ordered messages that this node has received.
    pub mcast_rx: u64,
    /// Commit tokens that this node has sent.
    pub memb_commit_token_tx: u64,
    /// Commit tokens that this node has received.
    pub memb_commit_token_rx: u64,
    /// Hold cancel frames that this node has sent.
    pub token_hold_cancel_tx: u64,
    /// Hold cancel frames that this node has received.
    pub token_hold_cancel_rx: u64,
    /// The number of rings that this node has installed.
    pub operational_entered: u64,
    /// How often the token was lost on an installed ring.
    pub operational_token_lost: u64,
    /// How often a gather phase has started or restarted.
    pub gather_entered: u64,
    /// How often all candidates agreed, but no commit token arrived.
    pub gather_token_lost: u64,
    /// How often the commit phase has started.
    pub commit_entered: u64,
    /// How often the commit token was lost.
    pub commit_token_lost: u64,
    /// How often the recovery phase has started.
    pub recovery_entered: u64,
    /// How often the token was lost during recovery.
    pub recovery_token_lost: u64,
    /// How often the consensus timeout has expired.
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
    /// The decaying sum of the samples, in thousandths, so that rounding lets it decay to zero.
    sum: u64,
    /// The number of samples so far, up to 100.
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
