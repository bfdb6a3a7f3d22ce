//! What the event loop and its sockets measure, in addition to the counters of the sans-IO node.
//! The daemon reads it with [`NodeHandle::statistics`](crate::NodeHandle::statistics), and shows it
//! as corosync's statistics and as metrics.

use std::time::Duration;

use ringwright_node::unstable::knet::{LinkStatus, Stats};

/// Measurements of a running node.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Statistics {
    /// Time since the token was last accepted; `None` before its first visit.
    pub since_token: Option<Duration>,
    /// Number of consecutive batches of datagrams that couldn't all be sent.
    pub failed_sends: u32,
    /// The state and the counters of the knet links. It is `None` without knet, and while none of
    /// the node's addresses is on this machine.
    pub knet: Option<KnetStatistics>,
}

/// Measurements of the transport `knet`, since its sockets were bound. The counters begin at the
/// node's start.
///
/// The times are taken from a sample of the packets. Each time covers all work on a packet, most of
/// which is the named operation. The time for a packet that the ring sends in answer to another may
/// include the ring's work.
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
    /// The shortest time; `None` without samples.
    pub min: Option<Duration>,
    /// The longest time.
    pub max: Duration,
    /// The sum of all samples.
    sum: Duration,
    /// The number of samples.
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
    /// Records how long knet took for one input. The change of its counters shows which operation
    /// the time belongs to.
    pub(crate) fn add(&mut self, time: Duration, before: &Stats, after: &Stats) {
        let encrypted = u32::try_from(after.encrypted - before.encrypted).unwrap_or(u32::MAX);
        if after.compressed > before.compressed {
            self.decompression.add(time);
        } else if after.decrypted > before.decrypted {
            // A ping is left out, because its time includes the encryption of the pong.
            if encrypted == 0 {
                self.decryption.add(time);
            }
        } else if encrypted > 0 {
            self.encryption.add(time / encrypted);
        }
    }
}
