//! Explanations of scores: each [`Reason`] is one contribution to a resource's score on a node,
//! with its [`Cause`].
//!
//! They are recorded if [`Options::scores`](crate::Options::scores) is set, and
//! `ringwright place --why` prints them.

use alloc::string::{String, ToString};
use core::fmt;

use crate::cib::score::text;
use crate::cib::{Score, Text};

/// A resource's score on a node, at one stage of the assignment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScoreEntry {
    /// The stage, under the name that `crm_simulate --show-scores` prints, such as
    /// `pcmk__primitive_assign`.
    pub step: &'static str,
    /// The resource.
    pub resource: Text,
    /// The node.
    pub node: Text,
    /// The score.
    pub score: Score,
}

/// One change to a resource's score on a node.
///
/// What leaves a score as it is, such as a preference for a banned node, has no entry.
///
/// Applied in order, the changes for a resource and node yield the final score. The initial score
/// is 0; with `symmetric-cluster=false`, a node initially has no score and isn't a candidate. An
/// instance inside a bundle is an exception: no entry records that it is tied to its replica's
/// node with the score `INFINITY`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reason {
    /// The resource, including the instance number.
    pub resource: Text,
    /// The node.
    pub node: Text,
    /// The previous score; `None` if the node was not a candidate.
    pub before: Option<Score>,
    /// The new score; `None` if the node is no longer a candidate.
    pub after: Option<Score>,
    /// The cause of the change.
    pub cause: Cause,
}

/// Causes of score changes.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Cause {
    /// The node's own `score`.
    Node,
    /// The node's health attributes.
    Health,
    /// A location constraint, given by its id.
    Location(Text),
    /// The resource is already running on the node, and has a `resource-stickiness`.
    Stickiness,
    /// The resource has failed on the node as often as its `migration-threshold` allows.
    MigrationThreshold {
        /// The number of failures.
        failures: Score,
        /// The number of failures allowed.
        threshold: Score,
    },
    /// An operation, given by its key, failed in a way that rules out another attempt there.
    Failure(Text),
    /// An operation, given by its key, failed, and its `on-fail` stops the resource.
    OnFail(Text),
    /// The resource is restricted to other nodes by `resource-discovery=exclusive`.
    Discovery,
    /// The resource is waiting for its node to return after a shutdown: `shutdown-lock`.
    ShutdownLock,
    /// A ticket that the resource needs is not granted.
    Ticket(Text),
    /// The resource is no longer configured.
    Orphan,
    /// The resource was active on several nodes.
    MultipleActive,
    /// This resource is colocated with another resource, whose placement attracts or repels it.
    ColocatedWith {
        /// The constraint; `None` between members of a group or parts of a bundle.
        constraint: Option<Text>,
        /// The other resource, which is placed first.
        primary: Text,
    },
    /// Another resource is colocated with this one, so that its preferences are taken into account.
    /// They include the preferences of its own dependents, which aren't named.
    DependentPreference {
        /// The constraint; `None` between members of a group or parts of a bundle.
        constraint: Option<Text>,
        /// The other resource, which is placed later.
        dependent: Text,
    },
    /// The resource's container is elsewhere.
    Container,
    /// The resource's target role is Stopped.
    Stopped,
    /// The node lacks capacity according to `utilization`.
    Capacity,
    /// The agent's promotion score for the node.
    Promotion,
    /// `clone-max` instances have already been placed.
    CloneMax,
    /// The node already has `clone-node-max` instances.
    CloneNodeMax,
    /// The clone as a whole is not allowed on the node.
    Clone,
    /// The node is currently unavailable: it is offline or on standby.
    Unavailable,
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node => f.write_str("score of the node"),
            Self::Health => f.write_str("health of the node"),
            Self::Location(id) => write!(f, "location {id}"),
            Self::Stickiness => f.write_str("stickiness"),
            Self::MigrationThreshold {
                failures,
                threshold,
            } => {
                let (failures, threshold) = (text(*failures), text(*threshold));
                write!(f, "migration-threshold {threshold}, failures {failures}")
            }
            Self::Failure(key) => write!(f, "failure of {key}"),
            Self::OnFail(key) => write!(f, "on-fail of {key}"),
            Self::Discovery => f.write_str("resource-discovery exclusive"),
            Self::ShutdownLock => f.write_str("shutdown-lock"),
            Self::Ticket(ticket) => write!(f, "ticket {ticket}"),
            Self::Orphan => f.write_str("not configured"),
            Self::MultipleActive => f.write_str("active on several nodes"),
            Self::ColocatedWith {
                constraint,
                primary,
            } => write!(f, "{} with {primary}", colocation(constraint.as_ref())),
            Self::DependentPreference {
                constraint,
                dependent,
            } => write!(f, "{} of {dependent}", colocation(constraint.as_ref())),
            Self::Container => f.write_str("container on another node"),
            Self::Stopped => f.write_str("target-role or failure: Stopped"),
            Self::Capacity => f.write_str("utilization"),
            Self::Promotion => f.write_str("promotion score"),
            Self::CloneMax => f.write_str("clone-max"),
            Self::CloneNodeMax => f.write_str("clone-node-max"),
            Self::Clone => f.write_str("not allowed for the clone"),
            Self::Unavailable => f.write_str("node not available"),
        }
    }
}

fn colocation(constraint: Option<&Text>) -> Text {
    match constraint {
        Some(id) => Text::from(alloc::format!("colocation {id}")),
        None => Text::from("implied colocation"),
    }
}

impl fmt::Display for Reason {
    /// `NODE: +100 by location l1`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {} by {}", self.node, self.amount(), self.cause)
    }
}

impl Reason {
    /// Formats the change for display: a signed difference such as `+100`, the new score such as
    /// `=5` if the old one was infinite, `+INFINITY`, `-INFINITY`, or `excluded`.
    pub fn amount(&self) -> String {
        let finite = |score: Score| score.abs() < crate::cib::INFINITY;
        match (self.before, self.after) {
            (_, None) => "excluded".to_string(),
            (before, Some(after)) if finite(after) && before.is_none_or(finite) => {
                alloc::format!("{:+}", after - before.unwrap_or(0))
            }
            (_, Some(after)) if finite(after) => alloc::format!("={after}"),
            (_, Some(after)) if after > 0 => "+INFINITY".to_string(),
            (_, Some(_)) => "-INFINITY".to_string(),
        }
    }
}
