//! Derives a verdict on each cause from the facts.
//!
//! Each cause in `causes::splits` has a [`Judge`]. That function looks for facts that the cause
//! would produce, and for facts that contradict it; if it finds neither, the verdict is that the
//! evidence is silent. This module provides the queries that judges use.

mod links;

use ringwright_totem::NodeId;

use super::fact::{Fact, FactKind, Facts, ReturnState};
use super::verdict::{Finding, Reason, Verdict};
use crate::cause::Cause;
use crate::trace::decode::PeerState;

/// A function that collects the reasons for and against one cause.
pub(crate) type Judge = fn(&Case<'_>) -> Assessment;

/// Returns the verdicts on these causes, in order.
pub(super) fn judge(facts: &Facts, judges: &[(&'static Cause, Judge)]) -> Vec<Verdict> {
    let case = Case::new(facts);
    judges
        .iter()
        .map(|(cause, judge)| judge(&case).verdict(cause))
        .collect()
}

/// Reasons for and against a cause.
#[derive(Default)]
pub(crate) struct Assessment {
    /// Reasons that support the cause.
    pub(crate) supported: Vec<Reason>,
    /// Reasons that contradict the cause.
    pub(crate) ruled_out: Vec<Reason>,
    /// Reasons why the evidence can't decide. Any of them prevents the cause from being ruled out.
    pub(crate) silent: Vec<Reason>,
}

impl Assessment {
    /// One supporting fact is enough, regardless of any facts against the cause.
    fn verdict(self, cause: &'static Cause) -> Verdict {
        let (finding, reasons) = match self {
            Self { supported, .. } if !supported.is_empty() => (Finding::Supported, supported),
            Self {
                ruled_out, silent, ..
            } if silent.is_empty() && !ruled_out.is_empty() => (Finding::RuledOut, ruled_out),
            Self { silent, .. } => (Finding::Silent, silent),
        };
        Verdict {
            cause,
            finding,
            reasons,
        }
    }
}

/// The facts as a judge sees them, with helper queries.
pub(crate) struct Case<'a> {
    /// All facts.
    pub(crate) facts: &'a Facts,
    /// Each node that is outside a ring, with that ring's members.
    pub(crate) outside: Vec<(NodeId, &'a [NodeId])>,
}

impl<'a> Case<'a> {
    fn new(facts: &'a Facts) -> Self {
        let outside = facts.seen.iter().filter_map(|fact| match &fact.kind {
            FactKind::Outside { node, members } => Some((*node, members.as_slice())),
            _ => None,
        });
        Self {
            facts,
            outside: outside.collect(),
        }
    }

    /// Returns the facts whose kind satisfies `wanted`.
    pub(crate) fn facts_matching(
        &self,
        wanted: impl Fn(&FactKind) -> bool,
    ) -> impl Iterator<Item = &'a Fact> {
        self.facts
            .seen
            .iter()
            .filter(move |fact| wanted(&fact.kind))
    }

    /// Converts a fact to a reason, appending `conclusion` unless it is empty.
    pub(crate) fn to_reason(&self, fact: &Fact, conclusion: &str) -> Reason {
        let text = self.facts.text(&fact.kind);
        Reason {
            at: Some(fact.at),
            text: if conclusion.is_empty() {
                text
            } else {
                format!("{text}; {conclusion}")
            },
        }
    }

    /// Converts all facts whose kind satisfies `wanted` to reasons.
    pub(crate) fn because_all(
        &self,
        wanted: impl Fn(&FactKind) -> bool,
        conclusion: &str,
    ) -> Vec<Reason> {
        self.facts_matching(wanted)
            .map(|fact| self.to_reason(fact, conclusion))
            .collect()
    }

    pub(crate) fn node_of(&self, address: std::net::IpAddr) -> Option<NodeId> {
        self.facts.addresses.get(&address).copied()
    }

    pub(crate) fn speaks(&self, node: NodeId) -> Option<&'a Fact> {
        self.facts_matching(move |kind| *kind == FactKind::Speaks { node })
            .next()
    }

    pub(crate) fn speaks_outside(&self, node: NodeId) -> Option<&'a Fact> {
        let matching = move |kind: &FactKind| *kind == FactKind::SpeaksOutside { node };
        self.facts_matching(matching).next()
    }

    pub(crate) fn is_out(&self, node: NodeId) -> bool {
        self.outside.iter().any(|(outside, _)| *outside == node)
    }

    /// Returns true if a duplicate address or a different port explains why a node isn't heard.
    pub(crate) fn is_explained(&self, node: NodeId) -> bool {
        let matching = |kind: &FactKind| match kind {
            FactKind::TwoOwners { address, .. } | FactKind::Misdirected { address, .. } => {
                self.node_of(*address) == Some(node)
            }
            FactKind::OtherPort { host, .. } | FactKind::OtherCrypto { host, .. } => {
                self.node_of(*host) == Some(node)
            }
            _ => false,
        };
        self.facts_matching(matching).next().is_some()
    }

    /// Returns true if the node with this address is outside a ring.
    pub(crate) fn is_outside(&self, host: std::net::IpAddr) -> bool {
        let node = self.node_of(host);
        self.outside
            .iter()
            .any(|(outside, _)| Some(*outside) == node)
    }

    /// Returns true if the node's port stays closed or its address gets no ARP reply, so that its
    /// daemon or machine is gone.
    pub(crate) fn is_absent(&self, node: NodeId) -> bool {
        self.facts_matching(|kind| match kind {
            FactKind::Refused { host, last, .. } => *last && self.node_of(*host) == Some(node),
            FactKind::NoArpReply { address, .. } => self.node_of(*address) == Some(node),
            _ => false,
        })
        .next()
        .is_some()
    }

    /// Returns a silence that ended.
    pub(crate) fn silence(&self, node: NodeId) -> Option<&'a Fact> {
        let matching = |kind: &FactKind| matches!(kind, FactKind::Silent { node: n, back: true, .. } if *n == node);
        self.facts_matching(matching).next()
    }

    /// Returns how a node came back. If it did so more than once, a return from its own ring takes
    /// precedence, because it shows that the node was running.
    pub(crate) fn return_after_silence(&self, node: NodeId) -> Option<(ReturnState, &'a Fact)> {
        let matching = self.facts.seen.iter().filter_map(|fact| match fact.kind {
            FactKind::Returns { node: n, state } if n == node => Some((state, fact)),
            _ => None,
        });
        matching.min_by_key(|(state, _)| *state != ReturnState::OwnRing)
    }

    /// Completes an assessment that has no reason at all, with the reason that no node is outside
    /// the ring, or else with `missing`.
    pub(crate) fn or_silent(&self, mut assessment: Assessment, missing: &str) -> Assessment {
        let reasons = [
            &assessment.supported,
            &assessment.ruled_out,
            &assessment.silent,
        ];
        if reasons.iter().all(|reasons| reasons.is_empty()) {
            assessment.silent.push(if self.outside.is_empty() {
                self.no_split()
            } else {
                Reason {
                    at: None,
                    text: missing.into(),
                }
            });
        }
        assessment
    }

    /// Adds a reason if no node is outside a ring. If a node ignores pings but sends, that rules
    /// out the causes that would silence it.
    pub(crate) fn if_all_inside(&self, assessment: &mut Assessment, conclusion: &str) {
        if !self.outside.is_empty() {
            return;
        }
        let sends = |kind: &FactKind| match kind {
            FactKind::NoPong { gap, .. } => {
                matches!(gap.peer_state, PeerState::Sends | PeerState::AnswersOthers)
            }
            _ => false,
        };
        match self.facts_matching(sends).next() {
            Some(fact) => assessment.ruled_out.push(self.to_reason(fact, conclusion)),
            None => assessment.silent.push(self.no_split()),
        }
    }

    /// Returns the reason to give if the evidence shows no split.
    pub(crate) fn no_split(&self) -> Reason {
        let text = if self.has_rings() {
            "no node is outside: this evidence shows no split"
        } else if self.is_readable() {
            "this evidence contains no message of a ring"
        } else {
            "no cluster traffic in this evidence can be read"
        };
        Reason {
            at: None,
            text: text.into(),
        }
    }

    pub(crate) fn has_rings(&self) -> bool {
        let matching =
            |kind: &FactKind| matches!(kind, FactKind::Ring { .. } | FactKind::Outside { .. });
        self.facts_matching(matching).next().is_some()
    }

    /// Returns true if anything of the cluster could be read.
    pub(crate) fn is_readable(&self) -> bool {
        let matching =
            |kind: &FactKind| matches!(kind, FactKind::NoPong { .. } | FactKind::LinkWorks { .. });
        self.has_rings() || self.facts_matching(matching).next().is_some()
    }
}
