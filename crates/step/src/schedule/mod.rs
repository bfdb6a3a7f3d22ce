//! Generates a test run from a seed: a cluster, and a script of messages and faults, after which
//! the cluster must recover.
//!
//! [`Schedule::draw`] returns a [`Plan`], which [`run`](crate::run) executes and checks. The kinds
//! of fault come from the catalogue in `ringwright-faults`.

mod conf;
mod faults;
mod random;
mod swarm;

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use ringwright_totem::Instant;

use crate::check::healthy::Healthy;
use crate::script::Script;
use crate::settings::Settings;
pub use faults::{link_under, script_of};

/// A kind of schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Schedule {
    /// Many messages and many faults at once, among 2 to 7 nodes on a fast network.
    Random,
    /// Swarm testing: each seed first picks its own environment (2 to 64 nodes, round trips of up
    /// to 300 ms, narrow links, slow disks, busy processors) and a few kinds of fault. The cluster
    /// runs a floating address. In most seeds the faults spare a majority, which has to keep
    /// serving.
    Swarm,
}

impl Schedule {
    /// Both kinds.
    pub const ALL: [Self; 2] = [Self::Random, Self::Swarm];

    /// Returns its name on command lines.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Random => "random",
            Self::Swarm => "swarm",
        }
    }

    /// Draws a plan. If `nodes` is `None`, the seed selects their number.
    ///
    /// # Panics
    /// Panics with more than 384 nodes.
    #[must_use]
    pub fn draw(self, seed: u64, nodes: Option<u32>) -> Plan {
        match self {
            Self::Random => random::draw(seed, nodes),
            Self::Swarm => swarm::draw(seed, nodes),
        }
    }
}

impl fmt::Display for Schedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FromStr for Schedule {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|it| it.name() == text);
        found.ok_or_else(|| format!("unknown schedule `{text}`: must be random or swarm"))
    }
}

/// A planned run: the cluster, the script, and the end of the faults.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The cluster.
    pub settings: Settings,
    /// The script.
    pub script: Script,
    /// The end of all faults, after which the cluster has to settle.
    pub faults_end: Instant,
    /// The resources that the cluster runs. If set, the times above count from the moment at which
    /// the resources first run.
    pub service: Option<Service>,
}

/// The resources of a cluster, and the nodes that have to go on serving during the faults.
#[derive(Clone, Debug)]
pub struct Service {
    /// A description of the environment and of the kinds of fault, which is printed with a failure.
    pub world: String,
    /// The script that starts the cluster.
    pub boot: Script,
    /// The resource manager's configuration, as XML.
    pub cib: String,
    /// The ids of its resources.
    pub resources: Vec<&'static str>,
    /// The nodes that no fault may harm; `None` if the faults spare no majority.
    pub healthy: Option<Healthy>,
}

impl Plan {
    /// Returns the plan with its faults and work later by this time.
    pub(crate) fn delayed(&self, time: Duration) -> Self {
        let mut plan = self.clone();
        for (at, _) in &mut plan.script {
            *at = *at + time;
        }
        plan.faults_end = plan.faults_end + time;
        plan
    }
}
