//! The scenarios of the convergence benchmark: their names, descriptions and minimum cluster sizes.
//! The module `experiment` injects their faults.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// How long a [lasting](Scenario::is_lasting) fault is observed.
pub const LASTING: Duration = Duration::from_mins(2);

/// A change to which a cluster has to adapt. [`Scenario::description`] says what happens in each.
///
/// `Crashes`, `FlappingLink` and `LossyNode` follow Suresh and others, "Stable and Consistent
/// Membership at Scale with Rapid" (2018). `Star`, `IsolatedAndStar` and `Chained` are the
/// quorum-loss, constrained-election and chained scenarios of Ng and others, "Omni-Paxos: Breaking
/// the Barriers of Partial Connectivity" (2023).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Scenario {
    /// All nodes start within 0.1 s.
    ColdStart,
    /// One node starts, and joins the running cluster.
    Join,
    /// One node shuts down gracefully.
    Leave,
    /// One node's process is killed, while its host stays reachable.
    Kill,
    /// One node's process stops running for good, while its host stays reachable.
    Hang,
    /// One node's machine loses power, so that it is silent towards a quorum device's server too.
    PowerFailure,
    /// One node is cut off from the other nodes. It goes on running, and still reaches a quorum
    /// device's server.
    Cut,
    /// One node loses the link that carries its messages. If it has no other link, this is a cut.
    LinkFailure,
    /// A node that was cut off becomes reachable again.
    Heal,
    /// The nodes restart one after another.
    RollingRestart,
    /// A quarter of the nodes, at least two, lose power at once.
    Crashes,
    /// One node receives nothing for 20 s of every 40 s.
    FlappingLink,
    /// One node loses 80 % of the packets that it sends.
    LossyNode,
    /// All links fail except those of one node, the hub.
    Star,
    /// One node is cut off, and the others only reach one hub.
    IsolatedAndStar,
    /// Two nodes lose the link between them, and still reach all others.
    Chained,
    /// Hosts stall one after another, for 0.25 to 8 s.
    Pauses,
}

impl Scenario {
    /// All scenarios; the lasting faults come last.
    pub const ALL: [Self; 17] = [
        Self::ColdStart,
        Self::Join,
        Self::Leave,
        Self::Kill,
        Self::Hang,
        Self::PowerFailure,
        Self::Cut,
        Self::LinkFailure,
        Self::Heal,
        Self::RollingRestart,
        Self::Crashes,
        Self::FlappingLink,
        Self::LossyNode,
        Self::Star,
        Self::IsolatedAndStar,
        Self::Chained,
        Self::Pauses,
    ];

    /// Returns the name on command lines.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::ColdStart => "cold-start",
            Self::Join => "join",
            Self::Leave => "leave",
            Self::Kill => "kill",
            Self::Hang => "hang",
            Self::PowerFailure => "power-failure",
            Self::Cut => "cut",
            Self::LinkFailure => "link-failure",
            Self::Heal => "heal",
            Self::RollingRestart => "rolling-restart",
            Self::Crashes => "crashes",
            Self::FlappingLink => "flapping-link",
            Self::LossyNode => "lossy-node",
            Self::Star => "star",
            Self::IsolatedAndStar => "isolated-and-star",
            Self::Chained => "chained",
            Self::Pauses => "pauses",
        }
    }

    /// Says what happens, as a clause that can follow "when".
    #[must_use]
    pub const fn description(self) -> &'static str {
        match self {
            Self::ColdStart => "all nodes start within 0.1 s",
            Self::Join => "a node starts and joins the others",
            Self::Leave => "a node is stopped in order",
            Self::Kill => "a node's process is killed",
            Self::Hang => "a node's process hangs",
            Self::PowerFailure => "a node loses power",
            Self::Cut => "a node is cut off from the others",
            Self::LinkFailure => "one link of a node fails",
            Self::Heal => "a node is reachable again after a short cut",
            Self::RollingRestart => "the nodes restart in turn",
            Self::Crashes => "a quarter of the nodes, at least two, lose power at once",
            Self::FlappingLink => "one node receives nothing for 20 s of every 40 s",
            Self::LossyNode => "one node loses 80 % of the packets that it sends",
            Self::Star => "all links fail except those of one node",
            Self::IsolatedAndStar => "one node is cut off, and the others only reach one hub",
            Self::Chained => "two nodes lose the link between them",
            Self::Pauses => "hosts stand still for 0.25, 0.5, 1, 2, 4 and 8 s",
        }
    }

    /// Returns true if the fault goes on for [`LASTING`] and has no single right outcome. Such a
    /// scenario measures the total time without a common view, not the time until the first one.
    #[must_use]
    pub fn is_lasting(self) -> bool {
        self >= Self::FlappingLink
    }

    /// Returns the smallest cluster in which the scenario makes sense.
    #[must_use]
    pub fn nodes_min(self) -> usize {
        match self {
            Self::Crashes | Self::Star | Self::IsolatedAndStar | Self::Chained => 3,
            _ => 2,
        }
    }
}

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl FromStr for Scenario {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|it| it.as_str() == text);
        found.ok_or_else(|| format!("must be one of {}", Self::ALL.map(Self::as_str).join(", ")))
    }
}
