//! Settings of a replica.

use alloc::collections::BTreeSet;
use core::time::Duration;

/// Settings of a replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    pub(crate) me: u32,
    pub(crate) replicas: BTreeSet<u32>,
    pub(crate) seed: u64,
    pub(crate) log_bytes: usize,
    pub(crate) lease: Duration,
}

impl Config {
    /// Creates the settings of node `me`. `seed` is a random number, unique to this process.
    ///
    /// `replicas` are the nodes of which a majority must store a command at the first start, the same on all members. After that, the
    /// log decides: see [`Replica::change_replica`](crate::Replica::change_replica).
    pub fn new(me: u32, replicas: impl IntoIterator<Item = u32>, seed: u64) -> Self {
        Self {
            me,
            replicas: replicas.into_iter().collect(),
            seed,
            log_bytes: 2 << 20,
            lease: Duration::from_millis(100),
        }
    }

    /// Sets how many bytes of applied commands the log keeps until a snapshot replaces them, or the size of the last snapshot if that
    /// is more. Commands that are sent together count 128 bytes more than their length. Default: 2 MiB.
    #[must_use]
    pub fn with_log_bytes(mut self, bytes: usize) -> Self {
        self.log_bytes = bytes;
        self
    }

    /// Sets how long a replica may answer reads from its own copy after a majority has confirmed the term. After the loss of such a
    /// replica, the others pause for this long. Must be the same on all members. Default: 100 ms, about as long as the ring takes to
    /// notice the loss.
    #[must_use]
    pub fn with_lease(mut self, lease: Duration) -> Self {
        self.lease = lease;
        self
    }
}
