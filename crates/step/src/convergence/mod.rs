//! Measures how long the members of a cluster take to agree on a change, for any membership
//! protocol.
//!
//! A [`Trial`] takes a cluster through one [`Scenario`] on a network with a given [`Profile`]. It
//! only knows the cluster through the trait [`Driver`], so the same code measures ringwright and
//! the model of corosync ([`TotemCluster`]), other libraries, and real processes.
//!
//! A *view* is the list of members that one node reports. The *healthy* nodes are the nodes that
//! the scenario doesn't harm.

mod experiment;
mod profile;
mod scenario;
mod spans;
mod totem;
mod views;

use std::time::Duration;

use ringwright_totem::NodeId;
use serde::{Deserialize, Serialize};

use crate::script::ScriptCommand;

pub use profile::Profile;
pub use scenario::{LASTING, Scenario};
pub use totem::{TotemCluster, TotemError, default_conf};

/// A cluster under measurement: its nodes, the network between them, and a clock.
pub trait Driver {
    /// Returns the ids of all nodes in ascending order, whether they run or not.
    fn nodes(&self) -> Vec<NodeId>;

    /// Returns the index of the link that carries the messages, if the nodes have several links.
    fn preferred_link(&self) -> Option<u8> {
        None
    }

    /// Returns the time since the cluster was created.
    fn now(&self) -> Duration;

    /// Applies these commands at the same moment. Trials only use `Start`, `Leave`, `Restart`,
    /// `Crash`, `Pause`, `Stall`, `Resume` and `Link`.
    fn apply(&mut self, commands: &[ScriptCommand]);

    /// Runs until a node reports something. Returns `None` if the clock reaches `until` first.
    fn next_report(&mut self, until: Duration) -> Option<Report>;

    /// Returns the bytes that all nodes have sent so far, with the headers of Ethernet, IP and UDP.
    fn bytes_sent(&self) -> u64;
}

/// A change in what a node tells the program that uses it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// The time of the change, on the driver's clock.
    pub at: Duration,
    /// The node that reports.
    pub node: NodeId,
    /// What has changed.
    pub change: Change,
}

/// The content of a [`Report`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// The node has a new view.
    View {
        /// The members in ascending order, including the node itself.
        members: Vec<NodeId>,
        /// The representative and the sequence number of a Totem ring. `None` for gossip, which
        /// doesn't number its views.
        ring: Option<(NodeId, u64)>,
    },
    /// The node has given up its ring or misses its token, and orders no messages.
    RingLost {
        /// When the ring stopped working. This is earlier than the report if the node has waited
        /// for a lost token.
        since: Duration,
    },
    /// The token has returned without a new ring.
    TokenReturned,
    /// The node has synchronised its new ring, and serves its clients again.
    Synchronised,
    /// The node has gained (`true`) or lost quorum.
    Quorum(bool),
}

/// How long a trial waits for a protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Waits {
    /// The time that a new cluster runs before anything is measured, so that adaptive failure
    /// detectors have their samples.
    pub warm_up: Duration,
    /// The interval at which nodes look for lost members. A cut ends at a random point of this
    /// interval.
    pub reconnect: Duration,
    /// The time after which views that still differ count as never converging.
    pub limit: Duration,
    /// How long to wait for quorum after the views agree. A quorum device or `last_man_standing`
    /// may restore it later.
    pub quorum: Duration,
}

impl Default for Waits {
    /// Returns 10 s to warm up, 10 s to reconnect, a limit of five minutes, and no wait for quorum.
    fn default() -> Self {
        Self {
            warm_up: Duration::from_secs(10),
            reconnect: Duration::from_secs(10),
            limit: Duration::from_mins(5),
            quorum: Duration::ZERO,
        }
    }
}

/// One measurement. The cluster forms, warms up and idles, and then the scenario is applied to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Trial {
    /// What happens to the cluster.
    pub scenario: Scenario,
    /// The network.
    pub profile: Profile,
    /// Seconds for which the cluster is observed before the scenario, with no faults but those of
    /// the profile.
    pub idle_seconds: u32,
    /// Chooses the affected nodes, the stalls and the timing of the fault. Equal seeds give every
    /// protocol the same faults.
    pub seed: u64,
}

impl Trial {
    /// Runs the trial on a cluster in which no node has started yet.
    pub fn run(&self, driver: &mut dyn Driver, waits: Waits) -> Measurement {
        experiment::run(self, driver, waits)
    }

    /// Returns the lengths of the stalls that a cluster of `nodes` has while it idles, whatever its
    /// protocol.
    #[must_use]
    pub fn idle_stalls(&self, nodes: u32) -> Vec<Duration> {
        experiment::idle_stalls(self, nodes)
    }
}

/// The result of a [`Trial`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Measurement {
    /// Seconds until all healthy nodes have the same, correct view. For a rolling restart it is the
    /// mean for one node, and for a [lasting](Scenario::is_lasting) fault the total time without
    /// such a view. `None` if the views didn't converge within the limit, whether after the fault
    /// or already when the cluster started.
    pub seconds: Option<f64>,
    /// Seconds until the node that a [cut](Scenario::Cut) has hit gives up quorum. For gossip, it
    /// is the time until that node's view has at most half of the nodes. `None` if that never
    /// happened.
    #[serde(default)]
    pub cut_off_seconds: Option<f64>,
    /// The id of the node that a fault of one node has hit.
    pub victim: u32,
    /// What happened while the cluster was idle.
    pub idle: Period,
    /// What happened from the fault on.
    pub fault: Period,
}

impl Measurement {
    /// Returns false if the scenario was never applied, because the cluster didn't form or didn't
    /// stay whole on this network.
    #[must_use]
    pub fn was_applied(&self) -> bool {
        self.fault.seconds > 0.0
    }
}

/// What happened in one part of a trial.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Period {
    /// The length of the period in seconds.
    pub seconds: f64,
    /// The number of different views that healthy nodes changed to.
    pub views: u32,
    /// How often a healthy node was excluded: a node that still saw most healthy nodes dropped it,
    /// or it lost sight of most itself.
    pub exclusions: u32,
    /// The bytes that all nodes sent, with the headers of Ethernet, IP and UDP.
    pub bytes: u64,
    /// How long the ring and quorum were unavailable in this period; `None` for gossip protocols,
    /// which have neither.
    pub outage: Option<Outage>,
}

/// The time for which a Totem cluster didn't serve.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Outage {
    /// Seconds in which no ring with at least half of the healthy nodes passed its token.
    pub without_ring: f64,
    /// Seconds in which no healthy node reported quorum.
    pub without_quorum: f64,
    /// True if quorum was still missing when the period ended.
    pub ends_without_quorum: bool,
    /// True if a node that was cut off had quorum when the period ended.
    pub victim_has_quorum: bool,
    /// Seconds until the last healthy node had synchronised its last ring. A quorum device delays
    /// that until its server has decided.
    pub until_synchronised: f64,
}

#[cfg(test)]
mod tests;
