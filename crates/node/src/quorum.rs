//! A program's choice among votequorum's options.

use alloc::format;
use alloc::string::{String, ToString};
use core::fmt;

use ringwright_totem::NodeId;
use ringwright_totem::quorum::Options;

/// The rule that decides which part of a split cluster has *quorum*, and so may run resources. Each
/// node has one vote. Source: corosync's votequorum(5).
///
/// At the cluster's first start, the rule and the peers must be the same on all nodes, or both
/// sides of a cut may have quorum. The nodes report a difference as a
/// [diagnostic](crate::DiagnosticKind::QuorumDiffers), but keep running. Once a majority has met,
/// the rule is stored, and only a [`PeerChange`](crate::PeerChange) changes it.
///
/// # Two nodes
///
/// A node can't tell whether its only peer is dead or cut off. The best answer is a third
/// vote from a [witness](crate::Config::witness). Without one, two nodes with resources have to
/// choose:
///
/// | rule | if a node dies | if the nodes are cut off from each other |
/// |---|---|---|
/// | [`two_node_with_fencing`](Self::two_node_with_fencing) | the other node fences it, and takes over | one node fences the other |
/// | [`tie_breaker`](Self::tie_breaker) | only the tie breaker can go on alone | the tie breaker takes over |
/// | [`two_node_accepting_two_holders`](Self::two_node_accepting_two_holders) | the other node takes over | **both run everything** |
///
/// Under each rule, a node that leaves in good order hands quorum over to its peer, and has no vote
/// until the two meet again. For the same reason, a node with an empty directory waits for its
/// peer. Both only apply to nodes with a directory, and not beside corosync. An operator can end
/// any wait with [`Input::ConfirmOff`](crate::Input::ConfirmOff).
///
/// Leaders, shards and replicas need a majority under every rule. In a cluster of two, they stop
/// while either node is away.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub struct Quorum {
    /// What is enough for quorum.
    rule: Rule,
    /// corosync's `wait_for_all`; `None` for its default.
    wait_for_all: Option<bool>,
}

/// What is enough for quorum; see the constructors of [`Quorum`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Rule {
    /// More than half of the nodes.
    Majority,
    /// Also exactly half of the nodes, if they include the node with this id.
    TieBreaker(u32),
    /// One of two nodes, which has to fence its peer.
    TwoNodeWithFencing,
    /// One of two nodes.
    TwoNodeAcceptingTwoHolders,
}

impl Rule {
    /// Reads the text of [`Display`](fmt::Display).
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let node = text
            .strip_prefix("tie_breaker(")
            .and_then(|rest| rest.strip_suffix(')'));
        let others = [
            Self::Majority,
            Self::TwoNodeWithFencing,
            Self::TwoNodeAcceptingTwoHolders,
        ];
        match node {
            Some(node) => node.parse().ok().map(Self::TieBreaker),
            None => others.into_iter().find(|rule| rule.to_string() == text),
        }
    }

    pub(crate) fn is_two_node(self) -> bool {
        matches!(
            self,
            Self::TwoNodeWithFencing | Self::TwoNodeAcceptingTwoHolders
        )
    }

    /// Returns true if this node of a pair has quorum without its partner.
    pub(crate) fn lets_alone(self, node: NodeId) -> bool {
        self.is_two_node() || self == Self::TieBreaker(node.0)
    }
}

/// Nodes store and compare these texts, so they must stay the same from release to release.
impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Majority => f.write_str("majority"),
            Self::TieBreaker(node) => write!(f, "tie_breaker({node})"),
            Self::TwoNodeWithFencing => f.write_str("two_node_with_fencing"),
            Self::TwoNodeAcceptingTwoHolders => f.write_str("two_node_accepting_two_holders"),
        }
    }
}

impl Quorum {
    pub(crate) fn rule(self) -> Rule {
        self.rule
    }

    pub(crate) fn waits_for_all(self) -> Option<bool> {
        self.wait_for_all
    }

    pub(crate) fn new(rule: Rule) -> Self {
        Self {
            rule,
            wait_for_all: None,
        }
    }

    /// More than half of all nodes have quorum.
    pub fn majority() -> Self {
        Self::new(Rule::Majority)
    }

    /// A majority has quorum, and so does exactly half of an even number of nodes if that half
    /// includes `node`. Source: `auto_tie_breaker` and `auto_tie_breaker_node`.
    ///
    /// In a cluster of two, nothing runs after `node` has failed.
    pub fn tie_breaker(node: impl Into<NodeId>) -> Self {
        Self::new(Rule::TieBreaker(node.into().0))
    }

    /// Each of two nodes has quorum alone, but takes over no resource until it has fenced its peer.
    /// Source: `two_node`.
    ///
    /// The node with the higher id waits 5 s longer before it fences, so that the two nodes don't
    /// switch each other off.
    pub fn two_node_with_fencing() -> Self {
        Self::new(Rule::TwoNodeWithFencing)
    }

    /// Each of two nodes has quorum alone, and takes over without fencing. **While the nodes are
    /// cut off from each other, both run all resources**, with valid leases and with fencing tokens
    /// in no particular order. Source: `two_node`.
    pub fn two_node_accepting_two_holders() -> Self {
        Self::new(Rule::TwoNodeAcceptingTwoHolders)
    }

    /// Sets whether a node that has just started, or has lost quorum, must see all nodes at once
    /// before it can have quorum. Default: true for the two `two_node` rules, and false otherwise.
    /// Source: `wait_for_all`.
    pub fn wait_for_all(mut self, waits: bool) -> Self {
        self.wait_for_all = Some(waits);
        self
    }
}

/// Returns votequorum's options for a cluster of these nodes, and the rule that they stand for. The
/// default is a majority.
///
/// # Errors
/// Says why the rule doesn't fit the nodes.
pub(crate) fn resolve(quorum: Option<Quorum>, nodes: &[u32]) -> Result<(Options, Rule), String> {
    let (count, mut options) = (nodes.len(), Options::new(nodes.iter().copied()));
    let Quorum { rule, wait_for_all } = quorum.unwrap_or(Quorum::majority());
    options.counts_own_list = true;
    options.wait_for_all = wait_for_all.map(u8::from);
    match rule {
        Rule::Majority => {}
        Rule::TieBreaker(node) if !nodes.contains(&node) => {
            return Err(format!(
                "the tie breaker, node {node}, isn't among the peers"
            ));
        }
        Rule::TieBreaker(_) if count % 2 == 1 => {
            return Err(format!(
                "a tie breaker needs an even number of peers, not {count}"
            ));
        }
        Rule::TieBreaker(node) => {
            (options.auto_tie_breaker, options.auto_tie_breaker_node) = (1, Some(node.to_string()));
        }
        _ if count != 2 => return Err(format!("`two_node` needs exactly two peers, not {count}")),
        Rule::TwoNodeWithFencing | Rule::TwoNodeAcceptingTwoHolders => options.two_node = 1,
    }
    Ok((options, rule))
}
