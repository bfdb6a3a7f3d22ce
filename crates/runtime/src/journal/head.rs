//! The types that a journal's records contain. The recorder writes them as CBOR, and `ringwright-explain` reads them.

use ringwright_node::unstable::{Config, Input};
use ringwright_totem::{Instant, Stable};
use serde::{Deserialize, Serialize};

use crate::Counters;
use crate::optional::HostEvent;

/// The format number that is written, and the only one that can be read.
pub const FORMAT: u32 = 1;

/// The head of a part.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    /// When the process began to write the journal, in nanoseconds since 1970 by the host's clock. It is the same in all parts of one run
    /// of a node, and so identifies that run.
    pub life: u64,
    /// The part's number; it increases by one with each part, even across runs.
    pub part: u64,
    /// The host's clock at `at`, in nanoseconds since 1970.
    pub wall: u64,
    /// The node's time at the beginning of the part, in nanoseconds.
    pub at: u64,
    /// How far the recording had got before this part.
    pub before: Continuation,
}

impl Head {
    /// Returns the node's time at the beginning of the part.
    #[must_use]
    pub fn instant(&self) -> Instant {
        Instant::from_nanos(self.at)
    }

    /// Returns the host's clock at an instant of this part, in nanoseconds since 1970.
    #[must_use]
    pub fn wall_at(&self, at: Instant) -> u64 {
        let since = at.since(self.instant()).as_nanos();
        self.wall
            .saturating_add(u64::try_from(since).unwrap_or(u64::MAX))
    }
}

/// Progress of a recording.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Continuation {
    /// Inputs so far, including those that were not recorded.
    pub inputs: u64,
    /// Inputs missing from all parts because the disk was too slow.
    pub missed: u64,
    /// Digest of all outputs so far.
    pub digest: u64,
}

/// A node's start.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Start {
    /// The node's configuration.
    pub config: Config,
    /// State stored by an earlier run.
    pub stable: Stable,
    /// Seed of its randomness.
    pub seed: u64,
}

/// A checkpoint at which a replay is compared with the recorded node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkpoint {
    /// The recorded progress.
    pub reached: Continuation,
    /// Datagrams dropped or not sent so far.
    pub counters: Counters,
}

/// One record of a part, after its head.
#[derive(Clone, Debug)]
pub enum Record {
    /// The node started.
    Start(Box<Start>),
    /// A snapshot of the node, in CBOR.
    Snapshot(Vec<u8>),
    /// The node received an input.
    Input(Input),
    /// A checkpoint with the digest.
    Checkpoint(Checkpoint),
    /// An event on the node's host.
    Host(HostEvent),
    /// The node ended, for this reason.
    End(String),
}
