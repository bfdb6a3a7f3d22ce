//! Measurements of the loop and its sockets, in addition to the node's own counters.

use std::time::Duration;

use ringwright_knet::{LinkStatus, Stats};

/// Measurements of a running node.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Statistics {
    /// Time since the token was last accepted; `None` before its first visit.
    pub since_token: Option<Duration>,
    /// Number of consecutive batches of datagrams that couldn't all be sent.
    pub failed_sends: u32,
    /// `None` without knet, or while none of the node's addresses is on this machine.
    pub knet: Option<KnetStatistics>,
}

/// Measurements of the transport `knet`, since its sockets were bound.
///
/// The times are samples. Each covers all work on a packet, of which the named part is the largest.
#[derive(Clone, Debug, Default)]
pub struct KnetStatistics {
    /// The state of every link to every other node, ascending.
    pub links: Vec<LinkStatus>,
    /// Counters of all links together.
    pub counters: Stats,
    /// Time to encrypt a packet.
    pub encryption: Times,
    /// Time to decrypt a packet.
    pub decryption: Times,
    /// Time to decompress a message.
    pub decompression: Times,
}

/// A summary of measured times.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Times {
    /// The shortest; `None` without samples.
    pub min: Option<Duration>,
    /// The longest.
    pub max: Duration,
    sum: Duration,
    samples: u32,
}

impl Times {
    /// Returns the mean; zero without samples.
    #[must_use]
    pub fn mean(&self) -> Duration {
        self.sum / self.samples.max(1)
    }

    fn add(&mut self, time: Duration) {
        self.min = Some(self.min.map_or(time, |min| min.min(time)));
        self.max = self.max.max(time);
        if let Some(samples) = self.samples.checked_add(1) {
            (self.sum, self.samples) = (self.sum + time, samples);
        }
    }
}

impl KnetStatistics {
    /// Notes the time of an input, by the work that the protocol's counters show for it.
    pub(crate) fn add(&mut self, time: Duration, before: &Stats, after: &Stats) {
        let encrypted = u32::try_from(after.encrypted - before.encrypted).unwrap_or(u32::MAX);
        if after.compressed > before.compressed {
            self.decompression.add(time);
        } else if after.decrypted > before.decrypted {
            // A ping also causes the encryption of its pong.
            if encrypted == 0 {
                self.decryption.add(time);
            }
        } else if encrypted > 0 {
            self.encryption.add(time / encrypted);
        }
    }
}
