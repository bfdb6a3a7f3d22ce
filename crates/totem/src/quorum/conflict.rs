//! What votequorum reports about its options: a [`Refusal`] for a conflict that prevents the start,
//! and a [`Notice`] for a conflict that it resolves itself. The checks are in the module `rules`,
//! and are numbered in the order in which corosync makes them.

use core::fmt;

use crate::NodeId;

/// A combination of options with which corosync 3.1.7 refuses to start (its daemon exits with
/// status 20).
///
/// [`Refusal::rule`] numbers them in the order in which the configuration is checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Refusal {
    /// Rule 1: this node is not in a nodelist and there is no `expected_votes`.
    #[error("quorum needs a nodelist with this node, or expected_votes")]
    NothingExpected,
    /// Rule 2: `two_node` with a quorum device.
    #[error("two_node cannot be combined with a quorum device")]
    TwoNodeWithDevice,
    /// Rule 6: `auto_tie_breaker` and `last_man_standing` with an odd number of votes and without
    /// `wait_for_all`.
    #[error(
        "auto_tie_breaker with last_man_standing and an odd sum of votes ({sum}) needs wait_for_all"
    )]
    OddTieBreakerWithLastManStanding {
        /// The sum of the nodelist's votes.
        sum: u32,
    },
    /// Rule 7: `last_man_standing` with a quorum device.
    #[error("last_man_standing cannot be combined with a quorum device")]
    LastManStandingWithDevice,
    /// Rule 8: `auto_tie_breaker` with a quorum device.
    #[error("auto_tie_breaker cannot be combined with a quorum device")]
    TieBreakerWithDevice,
    /// Rule 10: `expected_votes` is set and the device's votes are not.
    #[error("with expected_votes, quorum.device.votes must be set")]
    DeviceVotesMissing,
    /// Rule 11: the device's votes are not set, and the nodes do not have one vote each on average.
    #[error(
        "automatic device votes need one vote per node, but {nodes} nodes have {sum}: set quorum.device.votes"
    )]
    DeviceVotesUnclear {
        /// The number of nodes.
        nodes: u32,
        /// The sum of their votes.
        sum: u32,
    },
    /// Rule 12: the device's votes leave fewer than two of the expected votes for the nodes.
    #[error("{}", too_many_device_votes(*votes, *expected))]
    DeviceVotesTooMany {
        /// The device's votes; `None` is automatic.
        votes: Option<u32>,
        /// `expected_votes`.
        expected: u32,
    },
}

impl Refusal {
    /// Returns the rule number.
    #[must_use]
    pub fn rule(&self) -> u8 {
        match self {
            Self::NothingExpected => 1,
            Self::TwoNodeWithDevice => 2,
            Self::OddTieBreakerWithLastManStanding { .. } => 6,
            Self::LastManStandingWithDevice => 7,
            Self::TieBreakerWithDevice => 8,
            Self::DeviceVotesMissing => 10,
            Self::DeviceVotesUnclear { .. } => 11,
            Self::DeviceVotesTooMany { .. } => 12,
        }
    }

    /// Returns the conflicting corosync.conf keys, the most relevant first.
    #[must_use]
    pub fn keys(&self) -> &'static [&'static str] {
        const MODEL: &str = "quorum.device.model";
        const DEVICE_VOTES: &str = "quorum.device.votes";
        match self {
            Self::NothingExpected => &["quorum.expected_votes", "nodelist.node"],
            Self::TwoNodeWithDevice => &["quorum.two_node", MODEL],
            Self::OddTieBreakerWithLastManStanding { .. } => &[
                "quorum.last_man_standing",
                "quorum.auto_tie_breaker",
                "quorum.wait_for_all",
            ],
            Self::LastManStandingWithDevice => &["quorum.last_man_standing", MODEL],
            Self::TieBreakerWithDevice => &["quorum.auto_tie_breaker", MODEL],
            Self::DeviceVotesMissing => &[MODEL, DEVICE_VOTES, "quorum.expected_votes"],
            Self::DeviceVotesUnclear { .. } => &[MODEL, DEVICE_VOTES, "nodelist.node.quorum_votes"],
            Self::DeviceVotesTooMany { .. } => &[DEVICE_VOTES, "quorum.expected_votes"],
        }
    }
}

/// Describes [`Refusal::DeviceVotesTooMany`].
fn too_many_device_votes(votes: Option<u32>, expected: u32) -> alloc::string::String {
    match votes {
        Some(votes) => alloc::format!(
            "{votes} votes of the quorum device leave fewer than two of {expected} expected votes for the nodes"
        ),
        None => alloc::format!(
            "automatic device votes cannot be combined with expected_votes {expected}"
        ),
    }
}

/// A notice for the operator, about an option that was overridden or a misbehaving peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Notice {
    /// `auto_tie_breaker_node` has no effect because `auto_tie_breaker` is off. Rule 3.
    TieBreakerNodeUnused,
    /// `auto_tie_breaker_node` is not `lowest`, `highest` or a list of ids: the tie breaker is
    /// disabled. Rule 3.
    TieBreakerNodeUnreadable,
    /// `two_node` was disabled because the cluster does not have exactly two nodes. Not in
    /// corosync; see [`TwoNode::Strict`](super::TwoNode::Strict).
    TwoNodeOff {
        /// The number of configured nodes; without a nodelist, the expected votes.
        nodes: u32,
        /// True if `wait_for_all` stays on although `two_node` is off.
        waits_for_all: bool,
    },
    /// `two_node` was disabled in favour of `auto_tie_breaker`; `wait_for_all` stays on if
    /// `two_node` enabled it. Rule 5.
    TwoNodeOverridden,
    /// `auto_tie_breaker` was disabled because the sum of votes is odd and `wait_for_all` is off.
    /// Rule 6.
    TieBreakerOverridden {
        /// The sum of the nodelist's votes.
        sum: u32,
    },
    /// The quorum threshold has eight bits, as in corosync, and wrapped around for this many votes,
    /// so a minority may be quorate. Keep the sum of all votes below 510.
    ThresholdWraps {
        /// The votes expected.
        expected: u32,
        /// The wrapped threshold.
        threshold: u8,
    },
    /// A changed configuration has conflicting options. Those that cannot be applied are ignored
    /// until the next change.
    Contradiction(Refusal),
    /// `last_man_standing` was permanently disabled because this node has more than one vote.
    LastManStandingOff {
        /// The node.
        node: NodeId,
        /// The number of votes.
        votes: u32,
    },
    /// Some votes are still missing, and `wait_for_all` delays quorum.
    Waiting {
        /// Votes present.
        votes: u32,
        /// Votes needed.
        expected: u32,
    },
    /// `wait_for_all` was cancelled.
    WaitForAllCancelled,
    /// A node sent information about another node; dropped. corosync never does that.
    Impostor {
        /// The sender.
        from: NodeId,
        /// The node it describes.
        node: NodeId,
    },
    /// The votes of a quorum device arrived from an unknown node, and were dropped.
    DeviceOfUnknownNode(NodeId),
    /// A node exceeded the limit of 384 voters; dropped.
    TooManyNodes(NodeId),
    /// A registration of our device arrived that was never requested; dropped.
    DeviceRegistrationUnasked,
}

impl Notice {
    /// Returns the rule number, for notices about configuration checks that corosync makes too.
    #[must_use]
    pub fn rule(&self) -> Option<u8> {
        match self {
            Self::TieBreakerNodeUnused | Self::TieBreakerNodeUnreadable => Some(3),
            Self::TwoNodeOverridden => Some(5),
            Self::TieBreakerOverridden { .. } => Some(6),
            Self::Contradiction(refusal) => Some(refusal.rule()),
            _ => None,
        }
    }

    /// Returns the corosync.conf keys concerned, the most relevant first; empty if the notice is
    /// not about the configuration.
    #[must_use]
    pub fn keys(&self) -> &'static [&'static str] {
        match self {
            Self::TieBreakerNodeUnused => &["quorum.auto_tie_breaker_node"],
            Self::TieBreakerNodeUnreadable => {
                &["quorum.auto_tie_breaker_node", "quorum.auto_tie_breaker"]
            }
            Self::TwoNodeOff { .. } => &["quorum.two_node", "nodelist.node"],
            Self::TwoNodeOverridden => &["quorum.two_node", "quorum.auto_tie_breaker"],
            Self::TieBreakerOverridden { .. } => {
                &["quorum.auto_tie_breaker", "quorum.wait_for_all"]
            }
            Self::ThresholdWraps { .. } => &["nodelist.node.quorum_votes", "quorum.expected_votes"],
            Self::Contradiction(refusal) => refusal.keys(),
            Self::LastManStandingOff { .. } => &["quorum.last_man_standing"],
            _ => &[],
        }
    }
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TieBreakerNodeUnused => {
                f.write_str("auto_tie_breaker_node has no effect: auto_tie_breaker is off")
            }
            Self::TieBreakerNodeUnreadable => f.write_str(
                "auto_tie_breaker is switched off: auto_tie_breaker_node is not lowest, highest or a list of node ids",
            ),
            Self::TwoNodeOff { nodes, waits_for_all } => write!(
                f,
                "two_node is switched off: it is safe with exactly two nodes only, and {nodes} are configured ({})",
                if *waits_for_all {
                    "a majority is needed, and wait_for_all stays on"
                } else {
                    "a majority is quorate, without wait_for_all"
                }
            ),
            Self::TwoNodeOverridden => f.write_str(
                "two_node is switched off: auto_tie_breaker is on (wait_for_all stays as two_node asked)",
            ),
            Self::TieBreakerOverridden { sum } => write!(
                f,
                "auto_tie_breaker is switched off: with an odd sum of votes ({sum}) it needs wait_for_all"
            ),
            Self::ThresholdWraps { expected, threshold } => write!(
                f,
                "{expected} expected votes are too many: the threshold has eight bits and wraps to {threshold}"
            ),
            Self::Contradiction(refusal) => write!(f, "the changed configuration is not used: {refusal}"),
            Self::LastManStandingOff { node, votes } => write!(
                f,
                "last_man_standing is switched off: it needs one vote per node, and node {node} has {votes}"
            ),
            Self::Waiting { votes, expected } => {
                write!(f, "waiting for all: {votes} of {expected} votes are present")
            }
            Self::WaitForAllCancelled => f.write_str("waiting for all was cancelled"),
            Self::Impostor { from, node } => {
                write!(f, "dropped votes that node {from} sent for node {node}")
            }
            Self::DeviceOfUnknownNode(node) => {
                write!(f, "dropped device votes from unknown node {node}")
            }
            Self::TooManyNodes(node) => {
                write!(f, "dropped the votes of node {node}: the cluster has too many nodes")
            }
            Self::DeviceRegistrationUnasked => {
                f.write_str("dropped a quorum device registration that was never requested")
            }
        }
    }
}
