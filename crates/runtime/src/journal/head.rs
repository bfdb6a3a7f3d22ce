//! The types that a journal's records contain. The recorder writes them as CBOR, and
//! `ringwright-explain` reads them.

use ciborium::Value;
use ringwright_node::unstable::{Request, Setup, manager};
use ringwright_totem::{Config, Instant, Stable};
use serde::{Deserialize, Serialize};

use crate::Counters;
use crate::optional::HostEvent;

/// The format number that is written, and the only one that can be read.
pub const FORMAT: u32 = 1;

/// The head of a part.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    /// When the process began to write the journal, in nanoseconds since 1970 by the host's clock.
    /// It is the same in all parts of one run of a node, and so identifies that run.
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
#[serde(into = "RecordedStart", try_from = "RecordedStart")]
pub struct Start {
    /// The node's configuration.
    pub config: Config,
    /// The settings of its resource manager.
    pub resources: Option<manager::Settings>,
    /// State stored by an earlier run.
    pub stable: Stable,
    /// Seed of its randomness.
    pub seed: u64,
}

impl Start {
    /// Returns the parts of the recorded node, without its links.
    #[must_use]
    pub fn setup(&self) -> Setup {
        Setup::new(self.config.clone(), self.stable, self.seed)
            .with_resources(self.resources.clone())
    }
}

/// A [`Start`] in format 1, which has the manager's settings in the configuration's map.
#[derive(Serialize, Deserialize)]
struct RecordedStart {
    config: Value,
    stable: Stable,
    seed: u64,
}

/// The key of the manager's settings in that map.
const RESOURCES: &str = "resources";

impl From<Start> for RecordedStart {
    fn from(start: Start) -> Self {
        let mut config = Value::serialized(&start.config).expect("CBOR has all its types");
        let resources = Value::serialized(&start.resources).expect("CBOR has all its types");
        let fields = config.as_map_mut().expect("a struct becomes a map");
        fields.insert(fields.len() - 1, (RESOURCES.into(), resources));
        Self {
            config,
            stable: start.stable,
            seed: start.seed,
        }
    }
}

impl TryFrom<RecordedStart> for Start {
    type Error = ciborium::value::Error;

    fn try_from(start: RecordedStart) -> Result<Self, Self::Error> {
        let mut fields = start.config.as_map().into_iter().flatten();
        let resources = fields.find(|(key, _)| key.as_text() == Some(RESOURCES));
        Ok(Self {
            config: start.config.deserialized()?,
            resources: resources.map_or(Ok(None), |(_, value)| value.deserialized())?,
            stable: start.stable,
            seed: start.seed,
        })
    }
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
    Input(Request),
    /// A checkpoint with the digest.
    Checkpoint(Checkpoint),
    /// An event on the node's host.
    Host(HostEvent),
    /// The node ended, for this reason.
    End(String),
}
