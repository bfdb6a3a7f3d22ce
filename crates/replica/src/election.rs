//! Decides from the members' hellos which log continues the history, and counts the promises to follow it.

use alloc::collections::BTreeSet;
use core::cmp::Reverse;
use core::fmt;

use ringwright_map::VecMap;

use crate::log::{History, Term, Trust};
use crate::message::{Hello, Proposal};

/// Why no term can begin with the present members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Obstacle {
    /// Too few voters answer, or too few of those have a sound log.
    NoMajority,
    /// The first start needs all voters.
    FirstStart,
    /// At the first start, this node is configured with other voters.
    Disagrees(u32),
    /// All voters answer, but too many of their logs may have lost commands. An operator has to decide.
    TooDamaged,
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoMajority => f.write_str("no majority of the voters answers with a sound log"),
            Self::FirstStart => f.write_str("the first start needs all voters"),
            Self::Disagrees(node) => write!(f, "node {node} was started with other voters"),
            Self::TooDamaged => f.write_str("too many logs may have lost commands: bring their disks back, or force the replica to go on"),
        }
    }
}

/// Returns true if a term may begin with these numbers of voters and of witnesses among them: each majority has one of the witnesses.
fn is_quorum(all: &BTreeSet<u32>, voters: usize, witnesses: usize) -> bool {
    voters > all.len() / 2 && witnesses >= all.len().div_ceil(2)
}

/// The hellos of one history's members, and of those with empty logs.
pub(crate) struct Election<'a> {
    hellos: VecMap<u32, &'a Hello>,
    /// The member with the most complete log.
    pub(crate) proposer: u32,
    best: &'a Hello,
    /// The voters that an operator has chosen.
    forced: Option<&'a BTreeSet<u32>>,
}

impl<'a> Election<'a> {
    /// Without an `id`, it is that of the history with the most members.
    pub(crate) fn new(
        all: &'a VecMap<u32, Hello>,
        id: Option<u64>,
        forced: Option<&'a BTreeSet<u32>>,
    ) -> Option<Self> {
        let ids = all.values().filter_map(Hello::id);
        let id = id.or_else(|| ids.max_by_key(|id| (members_of(all, *id), *id)));
        let related = all
            .iter()
            .filter(|(_, it)| it.id().is_none() || it.id() == id);
        let hellos: VecMap<_, _> = related.map(|(node, hello)| (*node, hello)).collect();
        let (&proposer, &best) = hellos.iter().max_by_key(|(node, hello)| {
            let forced = hello.id().map(|_| hello.history.forced);
            (forced, hello.last, hello.commands, Reverse(**node))
        })?;
        Some(Self {
            hellos,
            proposer,
            best,
            forced,
        })
    }

    pub(crate) fn voters(&self) -> &BTreeSet<u32> {
        self.forced.unwrap_or(&self.best.voters)
    }

    pub(crate) fn founds(&self) -> bool {
        self.best.id().is_none()
    }

    fn present(&self) -> impl Iterator<Item = &Hello> {
        let voters = self.voters().iter();
        voters.filter_map(|node| self.hellos.get(node).copied())
    }

    fn is_witness(&self, hello: &Hello) -> bool {
        hello.trust == Trust::Sound && hello.history == self.best.history
    }

    /// Returns the voters that are absent; if there are none, those that are no witnesses.
    pub(crate) fn awaited(&self) -> BTreeSet<u32> {
        let is_complete = self.present().count() == self.voters().len();
        let is_awaited = |node: &&u32| match self.hellos.get(node) {
            Some(hello) => is_complete && !self.is_witness(hello),
            None => true,
        };
        self.voters().iter().filter(is_awaited).copied().collect()
    }

    /// Returns whether a term needs the promises of all voters, or why none can begin.
    pub(crate) fn needs_all(&self, is_volatile: bool) -> Result<bool, Obstacle> {
        let (voters, present) = (self.voters(), self.present().count());
        let is_complete = present == voters.len();
        if self.forced.is_some() {
            return is_complete.then_some(true).ok_or(Obstacle::NoMajority);
        }
        if self.founds() {
            let mut all = self.hellos.iter();
            if let Some((node, _)) =
                all.find(|(node, it)| voters.contains(node) && it.voters != *voters)
            {
                return Err(Obstacle::Disagrees(*node));
            }
            if !is_complete {
                return Err(Obstacle::FirstStart);
            }
            let is_new = self.present().all(|hello| hello.trust != Trust::Damaged);
            return is_new.then_some(true).ok_or(Obstacle::TooDamaged);
        }
        let witnesses = self.present().filter(|it| self.is_witness(it)).count();
        if is_quorum(voters, present, witnesses) {
            return Ok(false);
        }
        if !is_complete {
            return Err(Obstacle::NoMajority);
        }
        // Whoever replaces all disks by copies and empty ones moves or restores the whole cluster on purpose.
        let is_moved = self.present().all(|hello| {
            hello.trust == Trust::Copied || hello.trust == Trust::Blank && hello.id().is_none()
        });
        (is_moved || is_volatile)
            .then_some(true)
            .ok_or(Obstacle::TooDamaged)
    }

    /// Returns a proposal of the most complete log, for a term after `promised` and all that the members have promised.
    pub(crate) fn proposal(&self, needs_all: bool, promised: Term, nonce: u64) -> Proposal {
        let others = self.hellos.values().map(|hello| hello.promised);
        let number = others.fold(promised, Term::max).number + 1;
        let term = Term { number, nonce };
        let history = match (self.best.id(), self.forced) {
            (None, _) => History {
                id: nonce,
                forced: Term::default(),
            },
            (Some(id), Some(_)) => History { id, forced: term },
            (Some(_), None) => self.best.history,
        };
        Proposal {
            history,
            term,
            last: self.best.last,
            voters: self.voters().clone(),
            needs_all,
        }
    }
}

/// Returns the number of members whose logs belong to a history.
pub(crate) fn members_of(hellos: &VecMap<u32, Hello>, id: u64) -> usize {
    hellos.values().filter(|it| it.id() == Some(id)).count()
}

/// The vote on a proposed term. No member appends an entry before a majority has promised to follow no earlier term: otherwise the most
/// complete log might not be the one with the latest term.
#[derive(Debug)]
pub(crate) struct Ballot {
    pub(crate) proposer: u32,
    pub(crate) proposal: Proposal,
    /// The record of this member's promise, until it is sent.
    pub(crate) promise: Option<u64>,
    /// The voters that have promised, and whether they are witnesses.
    promises: VecMap<u32, bool>,
}

impl Ballot {
    pub(crate) fn new(proposer: u32, proposal: Proposal) -> Self {
        Self {
            proposer,
            proposal,
            promise: None,
            promises: VecMap::new(),
        }
    }

    /// Records a member's promise. Returns true if the term may begin.
    pub(crate) fn on_promised(&mut self, from: u32, is_witness: bool) -> bool {
        let voters = &self.proposal.voters;
        if voters.contains(&from) {
            self.promises.insert(from, is_witness);
        }
        if self.proposal.needs_all {
            return self.promises.len() == voters.len();
        }
        let witnesses = self.promises.values().filter(|it| **it).count();
        is_quorum(voters, self.promises.len(), witnesses)
    }

    pub(crate) fn awaited(&self) -> BTreeSet<u32> {
        let voters = self.proposal.voters.iter();
        voters
            .filter(|node| !self.promises.contains_key(node))
            .copied()
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_term_needs_a_majority_and_a_witness_of_each_other_majority() {
        let ballot = |count, needs_all| {
            let proposal = Proposal {
                voters: (1..=count).collect(),
                needs_all,
                ..Proposal::default()
            };
            Ballot::new(1, proposal)
        };
        let mut three = ballot(3, false);
        assert!(!three.on_promised(1, true) && !three.on_promised(2, false));
        assert!(!three.on_promised(4, true), "it isn't a voter");
        assert!(three.on_promised(3, true));
        // Each of two voters has everything that was committed.
        let mut two = ballot(2, false);
        assert!(!two.on_promised(1, true) && two.on_promised(2, false));
        let mut all = ballot(3, true);
        assert!(!all.on_promised(1, true) && !all.on_promised(2, true));
        assert!(all.on_promised(3, false));
    }
}
