//! A [`Roster`] of nodes with its rule for quorum, the steps from one roster to another, and the
//! [`VersionedList`] that the members store and exchange.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt::{self, Write};

use ringwright_totem::{NodeId, RingId};
use xxhash_rust::xxh3::xxh3_64;

use super::{Peer, PeerChange, PeerChangeError};
use crate::Quorum;
use crate::knet::NODES_MAX;
use crate::quorum::{self, Rule};

/// The nodes of a cluster, and its rule for quorum. Only nodes that a change has added have
/// addresses here, because the founders' settings may differ in that, as behind NAT.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Roster {
    pub(crate) nodes: BTreeMap<NodeId, Peer>,
    pub(crate) rule: Rule,
}

impl Roster {
    pub(crate) fn has(&self, node: NodeId) -> bool {
        self.nodes.contains_key(&node)
    }

    pub(crate) fn is_witness(&self, node: NodeId) -> bool {
        self.nodes.get(&node).is_some_and(|peer| peer.is_witness)
    }

    pub(crate) fn ids(&self) -> Vec<u32> {
        self.nodes.keys().map(|id| id.0).collect()
    }

    pub(super) fn is_majority(&self, present: &[NodeId]) -> bool {
        2 * present.iter().filter(|node| self.has(**node)).count() > self.nodes.len()
    }

    /// Returns the other node of a pair.
    pub(super) fn partner_of(&self, node: NodeId) -> Option<NodeId> {
        let other = self.nodes.keys().copied().find(|other| *other != node);
        other.filter(|_| self.nodes.len() == 2 && self.has(node))
    }

    pub(super) fn with_rule(&self, rule: Rule) -> Self {
        Self {
            nodes: self.nodes.clone(),
            rule,
        }
    }

    /// Says why no cluster should keep this roster.
    pub(super) fn check(&self) -> Result<(), String> {
        self.check_counting()?;
        let witnesses = self.nodes.values().filter(|peer| peer.is_witness).count();
        if 2 * witnesses >= self.nodes.len() {
            return Err("more than half of the nodes must be able to run resources".into());
        }
        Ok(())
    }

    /// Says why quorum can't be counted by this roster, not even between two steps.
    fn check_counting(&self) -> Result<(), String> {
        quorum::resolve(Some(Quorum::new(self.rule)), &self.ids())?;
        if let Some(id) = self.nodes.keys().find(|id| !(1..=65535).contains(&id.0)) {
            Err(format!("node id {id}: ids are 1 to 65535"))
        } else if self.nodes.len() > NODES_MAX {
            Err(format!("at most {NODES_MAX} peers are possible"))
        } else if self.nodes.is_empty() {
            Err("a cluster needs at least one node".into())
        } else {
            Ok(())
        }
    }

    /// Returns the roster after a change. A change that has been made already changes nothing, so
    /// that a caller can repeat it.
    pub(super) fn changed(&self, change: &PeerChange) -> Result<Self, PeerChangeError> {
        let mut next = self.clone();
        let old = change.removed.and_then(|id| next.nodes.remove(&id));
        if let Some((id, peer)) = &change.added {
            if change.removed == Some(*id) {
                let why = "a successor needs a new id; at the old address, it needs no change";
                return Err(PeerChangeError::Invalid(why.into()));
            }
            // A repeated replacement finds its new node. A mistyped id must not add a node.
            if let Some(unknown) = change.removed.filter(|_| old.is_none() && !self.has(*id)) {
                let why = format!("node {unknown} isn't listed, so it can't be replaced");
                return Err(PeerChangeError::Invalid(why));
            }
            next.nodes.entry(*id).or_insert(Peer {
                is_witness: peer.is_witness || old.is_some_and(|old| old.is_witness),
                ..peer.clone()
            });
        }
        next.rule = match change.quorum {
            Some(quorum) => quorum.rule(),
            None if next.nodes.len() == self.nodes.len() => self.rule,
            None if next.nodes.len() == 2 => return Err(PeerChangeError::NeedsRule),
            None => Rule::Majority,
        };
        next.check().map_err(PeerChangeError::Invalid)?;
        Ok(next)
    }

    /// Returns the next roster on the way to `goal`; `None` if this roster is the goal.
    ///
    /// Each quorum of the result shares a node with each quorum of this roster, as in Raft's
    /// changes of one server. The exception is a change of a pair's rule; see [`Self::may_begin`].
    pub(super) fn step_towards(&self, goal: &Self) -> Option<Self> {
        let mut next = self.with_rule(Rule::Majority);
        if self == goal {
            return None;
        } else if self.nodes == goal.nodes && (self.nodes.len() == 2 || next == *self) {
            next.rule = goal.rule;
        } else if self.rule != Rule::Majority {
            // A half with a tie breaker may miss a majority of another list or tie breaker.
        } else if let Some(old) = self.nodes.keys().find(|id| !goal.has(**id)) {
            next.nodes.remove(old);
        } else {
            let mut new = goal.nodes.iter();
            let (id, peer) = new.find(|(id, peer)| self.nodes.get(id) != Some(peer))?;
            next.nodes.insert(*id, peer.clone());
        }
        Some(next)
    }

    /// Returns true if `node` may be the first to go from this roster to `next`. One node of a pair
    /// never makes itself the tie breaker, and only gains quorum once its partner has stopped being
    /// the tie breaker.
    pub(super) fn may_begin(&self, node: NodeId, next: &Self) -> bool {
        let Some(partner) = self.partner_of(node) else {
            return true;
        };
        // Even a partner that has no quorum alone may be taking a step of its own, which this node
        // doesn't know of: it hands quorum over as soon as either node leaves.
        let is_shared = next.rule.is_two_node() && self.rule != Rule::TieBreaker(partner.0);
        !next.rule.lets_alone(node) || is_shared
    }

    fn write(&self, title: &str, text: &mut String) -> fmt::Result {
        writeln!(text, "{title} {}", self.rule)?;
        self.nodes.iter().try_for_each(|(id, peer)| {
            let role = if peer.is_witness { "witness" } else { "node" };
            let [first, second] = [&peer.address, &peer.second_address]
                .map(|address| address.as_deref().unwrap_or("-"));
            writeln!(text, "{role} {id} {first} {second}")
        })
    }

    fn read<'a>(
        title: &str,
        lines: &mut core::iter::Peekable<impl Iterator<Item = &'a str>>,
    ) -> Option<Self> {
        let rule = Rule::parse(lines.next()?.strip_prefix(title)?.strip_prefix(' ')?)?;
        let is_node = |line: &&str| line.starts_with("node ") || line.starts_with("witness ");
        let mut nodes = BTreeMap::new();
        while let Some(line) = lines.next_if(is_node) {
            let [kind, id, first, second] = words(line)?;
            let address = |word: &str| (word != "-").then(|| word.to_string());
            let peer = Peer {
                address: address(first),
                second_address: address(second),
                is_witness: kind == "witness",
            };
            nodes.insert(NodeId(id.parse().ok()?), peer);
        }
        Some(Self { nodes, rule }).filter(|roster| roster.check_counting().is_ok())
    }
}

/// Shows `majority among nodes [1, 2, 3] with the witnesses [3]`.
impl fmt::Display for Roster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} among nodes {:?}", self.rule, self.ids())?;
        let mut witnesses = self.ids();
        witnesses.retain(|id| self.is_witness(NodeId(*id)));
        if witnesses.is_empty() {
            return Ok(());
        }
        write!(f, " with the witnesses {witnesses:?}")
    }
}

fn words<const N: usize>(line: &str) -> Option<[&str; N]> {
    line.split(' ').collect::<Vec<_>>().try_into().ok()
}

/// Orders the versions of the list. The digest only decides between lists that two nodes have made
/// at the same time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Rank {
    pub(super) term: u64,
    /// The sequence number of the ring that has begun the term. Two rings may begin the same term
    /// if the first breaks before its members have stored that term.
    pub(super) ring: u64,
    pub(super) step: u64,
    pub(super) digest: u64,
}

impl Rank {
    /// Returns true if a node with the list of rank `other` has to adopt the list of this rank. A
    /// list from a node's settings is never adopted.
    pub(super) fn outranks(self, other: Self) -> bool {
        self.term > 0 && self > other
    }
}

/// The list as a node stores it, and sends it to other nodes:
///
/// ```text
/// term 3 step 1 ring 1 52
/// goal majority
/// node 1 - -
/// node 2 - -
/// witness 3 10.0.0.3:7400 -
/// counted majority
/// node 1 - -
/// node 2 - -
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct VersionedList {
    /// Rises whenever a ring begins to work on the list. It is 0 for the list of a node's settings.
    pub(super) term: u64,
    /// The number of steps in this term.
    pub(super) step: u64,
    /// The ring that has begun this term.
    pub(super) ring: RingId,
    /// The roster that the last change has asked for.
    pub(super) goal: Roster,
    /// The roster by which quorum is counted.
    pub(super) counted: Roster,
}

impl VersionedList {
    pub(super) fn rank(&self) -> Rank {
        Rank {
            term: self.term,
            ring: self.ring.seq,
            step: self.step,
            digest: xxh3_64(self.encode().as_bytes()),
        }
    }

    pub(super) fn encode(&self) -> String {
        let RingId { rep, seq } = self.ring;
        let mut text = format!("term {} step {} ring {rep} {seq}\n", self.term, self.step);
        let written = self.goal.write("goal", &mut text);
        written
            .and_then(|()| self.counted.write("counted", &mut text))
            .expect("a string takes any text");
        text
    }

    pub(super) fn decode(text: &str) -> Option<Self> {
        let mut lines = text.lines().peekable();
        let ["term", term, "step", step, "ring", rep, seq] = words(lines.next()?)? else {
            return None;
        };
        // The limit of 32 bits keeps a peer from making the counters overflow.
        let count = |word: &str| word.parse::<u32>().ok().map(u64::from);
        let list = Self {
            term: count(term)?,
            step: count(step)?,
            ring: RingId::new(NodeId(rep.parse().ok()?), seq.parse().ok()?),
            goal: Roster::read("goal", &mut lines)?,
            counted: Roster::read("counted", &mut lines)?,
        };
        lines.next().is_none().then_some(list)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "term 3 step 1 ring 1 52\ngoal majority\nnode 1 - -\nnode 2 - -\n\
                        witness 3 10.0.0.3:7400 10.1.0.3:7400\ncounted tie_breaker(2)\n\
                        node 1 - -\nnode 2 - -\n";

    #[test]
    fn the_stored_text_stays_the_same() {
        let list = VersionedList::decode(TEXT).unwrap();
        assert_eq!(list.encode(), TEXT);
        assert!(list.goal.is_witness(NodeId(3)));
        assert_eq!(list.counted.rule, Rule::TieBreaker(2));
        for damaged in [
            TEXT.replace("(2)", "(3)"),
            TEXT.replace("term 3", "term 4294967296"),
            TEXT.replace("node 1", "node 0"),
            TEXT.to_string() + "more",
        ] {
            assert_eq!(VersionedList::decode(&damaged), None, "{damaged}");
        }
    }
}
