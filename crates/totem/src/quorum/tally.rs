//! Vote counting, the quorum threshold and the decision.
//!
//! As in corosync 3.1.7, divisions truncate, sums wrap at 32 bits and the stored threshold at 8.
//! Absurd values from a peer give the same result, and never a panic.

use super::explain::Reason;
use super::node::flag;
use super::options::TwoNode;
use super::tie_breaker::{self, TieBreaker};
use super::{Output, Votequorum};

/// Totals over the current members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Tally {
    /// Votes of the members, and of the device if it votes for us.
    pub(super) votes: u32,
    /// Number of members, plus the device if it votes.
    pub(super) voters: u32,
    /// The highest of the members' expected votes.
    pub(super) highest: u32,
}

/// Returns a majority of `votes`; wraps as in corosync.
pub(super) fn majority(votes: u32) -> u32 {
    votes.wrapping_add(2) / 2
}

/// Truncates a threshold to eight bits, as corosync does.
pub(super) fn truncate_threshold(threshold: u32) -> u8 {
    threshold.to_le_bytes()[0]
}

impl Votequorum {
    /// Counts the members only.
    pub(super) fn member_tally(&self) -> Tally {
        let mut tally = Tally {
            votes: 0,
            voters: 0,
            highest: 0,
        };
        for (_, node) in self.members() {
            tally.votes = tally.votes.wrapping_add(node.votes);
            tally.voters += 1;
            tally.highest = tally.highest.max(node.expected);
        }
        tally
    }

    /// Counts the members, and our device if it votes for us.
    pub(super) fn tally(&self) -> Tally {
        let mut tally = self.member_tally();
        if self.own_record().has(flag::DEVICE_CAST_VOTE) {
            tally.votes = tally.votes.wrapping_add(self.device.votes);
            tally.voters += 1;
        }
        tally
    }

    /// Returns the votes that a partition with this tally needs. `expected`, unless 0, overrides
    /// the members' expected votes.
    pub(super) fn threshold(&self, tally: &Tally, allow_decrease: bool, expected: u32) -> u32 {
        // `two_node` comes first, since it also overrides the rule that the threshold never sinks.
        if self.two_node_applies(tally.voters) {
            return 1;
        }
        let expected = if expected > 0 {
            expected
        } else {
            tally.highest
        };
        let needed = majority(expected).max(majority(tally.votes));
        // A partition that has lost members keeps its threshold. Otherwise each side of a split
        // could find a majority among its own members.
        if allow_decrease {
            needed
        } else {
            needed.max(u32::from(self.quorum))
        }
    }

    /// Returns true if one vote is enough for this many voters.
    pub(super) fn two_node_applies(&self, voters: u32) -> bool {
        let known = match self.settings.two_node_semantics {
            // A third known node ends `two_node`, even after it has left the ring: it may be
            // running on the other side of a split.
            TwoNode::Strict => self.nodes.len() - self.removed.len() <= 2,
            TwoNode::Corosync => true,
        };
        self.settings.two_node != 0 && voters <= 2 && known
    }

    /// Recounts the votes and decides. With `by_nodes`, the members' expected votes are set to the
    /// number of members.
    pub(super) fn recalculate(&mut self, allow_decrease: bool, by_nodes: bool) {
        // As in corosync, the device's votes count here even while it doesn't cast them.
        let device = u32::from(self.device.votes != 0);
        let votes = self.members().fold(self.device.votes, |sum, (_, node)| {
            sum.wrapping_add(node.votes)
        });
        let count = if by_nodes {
            self.members().fold(device, |count, _| count + 1)
        } else {
            0
        };
        // The expected votes rise by themselves to the votes that are present.
        if votes > self.own_record().expected {
            self.us_mut().expected = votes;
            self.output(Output::ExpectedVotes(votes));
        }
        let tally = self.tally();
        self.quorum = truncate_threshold(self.threshold(&tally, allow_decrease, count));
        if count != 0 {
            self.set_members_expected(count);
        }
        self.decide(&tally);
    }

    pub(super) fn set_members_expected(&mut self, votes: u32) {
        for node in self.nodes.values_mut().filter(|node| node.is_member()) {
            node.expected = votes;
        }
    }

    /// Decides whether this partition is quorate, and reports a change unless a synchronisation is
    /// going to.
    fn decide(&mut self, tally: &Tally) {
        if self.settings.wait_for_all != 0 && self.waiting == Some(true) {
            // corosync tests for equality. More votes than expected can't block quorum, because
            // `recalculate` has just raised the expected votes.
            if tally.votes != self.own_record().expected {
                self.reason = Reason::WaitForAll;
                return;
            }
            self.set_waiting(false);
        }
        // Only a majority moves the tie breaker. In a tie, each half would otherwise choose its own
        // lowest or highest node, and both halves would win.
        if u32::from(self.quorum) <= tally.votes {
            self.extremes = tie_breaker::lowest_and_highest(self.members().map(|(id, _)| id));
        }
        self.reason = self.deciding_rule(tally);
        let quorate = self.reason.is_quorate();
        let changed = quorate != self.quorate;
        self.quorate = quorate;
        self.us_mut().set(flag::QUORATE, quorate);
        // With `wait_for_all`, a node that loses quorum waits for all nodes again.
        if self.settings.wait_for_all != 0 {
            self.set_waiting(!quorate);
        }
        // During synchronisation, the result may flip with each member's announcement. Clients only
        // get the final result, from `sync_activate`.
        if changed && self.sync.is_none() {
            self.publish();
        }
    }

    /// Decides whether a partition with this tally is quorate, ignoring `wait_for_all`.
    fn deciding_rule(&self, tally: &Tally) -> Reason {
        if u32::from(self.quorum) <= tally.votes {
            if self.two_node_applies(tally.voters) {
                Reason::TwoNode
            } else {
                Reason::Majority
            }
        } else if self.wins_tie(tally) {
            Reason::TieBreaker
        } else if self.device.master_wins == Some(true) && self.any_master_wins() {
            Reason::MasterWins
        } else {
            Reason::Minority
        }
    }

    /// Returns true if we win a tie: exactly half of the votes, including the tie breaker node,
    /// without losing too many nodes at once.
    fn wins_tie(&self, tally: &Tally) -> bool {
        self.settings.tie_breaker.is_on()
            && tally.votes == self.own_record().expected / 2
            && self.previous.len() < self.ring_members.len() + usize::from(self.quorum)
            && self.has_tie_breaker()
    }

    fn has_tie_breaker(&self) -> bool {
        let member = |id| {
            self.nodes
                .get(&id)
                .is_some_and(super::node::Node::is_member)
        };
        match &self.settings.tie_breaker {
            TieBreaker::Off => false,
            TieBreaker::Lowest => self.extremes.is_some_and(|(lowest, _)| member(lowest)),
            TieBreaker::Highest => self.extremes.is_some_and(|(_, highest)| member(highest)),
            TieBreaker::List(list) => {
                tie_breaker::list_wins(list, &self.ring_members, &self.previous)
            }
        }
    }

    fn any_master_wins(&self) -> bool {
        const BOTH: u32 = flag::DEVICE_MASTER_WINS | flag::DEVICE_CAST_VOTE;
        self.members().any(|(_, node)| node.has(BOTH))
    }

    pub(super) fn set_waiting(&mut self, waiting: bool) {
        self.waiting = Some(waiting);
        self.us_mut().set(flag::WAITING, waiting);
    }
}
