//! Elects the sequencer of the next term.
//!
//! An [`Election`] looks at the members' hello messages, and finds the member with the most
//! complete log and whether a term may begin at all. That member then proposes a term, and its
//! [`Ballot`] counts the voters' promises, as in Paxos, to follow no earlier term.
//!
//! A *witness* is a voter whose log still has everything that it has ever acknowledged. A *history*
//! is the set of logs that go back to one first start.

use alloc::collections::BTreeSet;
use core::cmp::Reverse;
use core::fmt;
use core::time::Duration;

use ringwright_map::{NodeId, VecMap};

use crate::Config;
use crate::format::message::Consent;
use crate::format::message::{Hello, Proposal};
use crate::format::stored::{DiskId, History, LogCondition, Term, Voters};

/// The reason why a replica is unavailable: why no term can begin with the present members.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum UnavailabilityReason {
    /// Too few voters answer, or too few of them have the disks that their votes belong to.
    NoMajority,
    /// All logs that this node sees are empty, and the first start needs all voters. A node that
    /// replaces another also sees no peers while the old node runs.
    FirstStart,
    /// All voters are there with empty logs, but one of them waits for an operator to found the
    /// cluster.
    NotFounded,
    /// A majority is there with empty logs, but the cluster hasn't agreed to create the replica
    /// yet.
    NotCreated,
    /// The cluster has as many replicas as it can record.
    TooMany,
    /// The replica doesn't exist yet, and the given node lacks the backup that it was told to
    /// restore, or has a store with other data.
    NoBackup(NodeId),
    /// At the first start, the given node is configured with other voters than this node.
    Disagrees(NodeId),
    /// Too few voters answer, and the given node has the log of another cluster: from another first
    /// start, or from a clone.
    Unrelated(NodeId),
    /// All voters answer, but too many of their logs may have lost commands. An operator has to
    /// decide.
    TooDamaged,
    /// The cluster knows that the replica has been stored, but no voter has a log of it. An
    /// operator has to decide.
    NoLogs,
}

impl fmt::Display for UnavailabilityReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoMajority => f.write_str("no majority of the voters answers with a sound log"),
            Self::FirstStart => f.write_str("the first start needs all voters; if this node replaces another, stop the old node"),
            Self::NotFounded => f.write_str("this node knows of no cluster: if it is the first start, call `bootstrap` once"),
            Self::NotCreated => f.write_str("the cluster hasn't agreed to create this replica yet"),
            Self::TooMany => f.write_str("the cluster has had 4096 replicas, and can record no more"),
            Self::NoBackup(node) => write!(f, "node {node} can't restore its backup: the file is missing, or the store isn't empty"),
            Self::Disagrees(node) => write!(f, "node {node} was started with other voters"),
            Self::Unrelated(node) => write!(f, "node {node} and this node have logs of different clusters"),
            Self::NoLogs => f.write_str("no voter has this replica's files: bring them back, or restore a backup and run `recover`"),
            Self::TooDamaged => f.write_str("too many logs are new, copied or damaged: bring the original disks back, or run `recover`"),
        }
    }
}

/// Returns true if a term may begin with this many voters, of which this many are witnesses. The
/// voters must be a majority, and every majority must contain one of the witnesses.
fn is_quorum(all: &Voters, voters: usize, witnesses: usize) -> bool {
    voters > all.len() / 2 && witnesses >= all.len().div_ceil(2)
}

/// The grounds on which a term may begin.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) enum Mandate {
    /// A majority of the voters' disks promises to follow it.
    Majority,
    /// All voters promise to follow the first term, with the disks that they have now.
    All,
    /// All voters promise, but committed entries may be missing. So the term supersedes all logs
    /// that don't have it.
    Forced,
}

/// The hello messages from which the next sequencer is chosen: those of one history's members, and
/// those of members with empty logs.
pub(crate) struct Election<'a> {
    /// The hellos of the members that look for a term. Members with retired disks are left out.
    hellos: VecMap<u32, &'a Hello>,
    /// The member with the most complete log.
    pub(crate) proposer: u32,
    /// That member's hello.
    best: &'a Hello,
    /// True if a member of this history has a log, even if that member follows a term.
    has_history: bool,
    /// A member whose log belongs to another history, if any.
    unrelated: Option<u32>,
    /// The voters that an operator has forced, if any.
    forced: Option<&'a BTreeSet<u32>>,
    /// This member's settings.
    config: &'a Config,
}

impl<'a> Election<'a> {
    /// Considers the hellos of the nodes in `heard`. `id` is this member's history. A member with
    /// an empty log has none, and takes the history with the most members.
    pub(crate) fn new(
        (all, heard): (&'a VecMap<u32, Hello>, &BTreeSet<u32>),
        id: Option<u64>,
        forced: Option<&'a BTreeSet<u32>>,
        config: &'a Config,
    ) -> Option<Self> {
        let heard = || all.iter().filter(|(node, _)| heard.contains(node));
        let ids = heard().filter_map(|(_, it)| it.id());
        let id = id.or_else(|| ids.max_by_key(|id| (members_of(all, *id), *id)));
        let is_related = |it: &Hello| it.id().is_none() || it.id() == id;
        let seeking = heard().filter(|(_, it)| is_related(it) && !it.is_following);
        let mut hellos: VecMap<_, _> = seeking.map(|(node, hello)| (*node, hello)).collect();
        let (&proposer, &best) = hellos.iter().max_by_key(|(node, hello)| {
            let forced = hello.id().map(|_| hello.history.forced);
            // Among equal logs, a voter is the better sequencer.
            let has_vote = hello.voters.has_vote(**node, hello.disk);
            // The first state must be readable for all members, even in the middle of an upgrade.
            let first_state = hello
                .id()
                .is_none()
                .then_some((hello.commands, Reverse(hello.version)));
            (forced, hello.last, first_state, has_vote, Reverse(**node))
        })?;
        hellos.retain(|node, it| !best.voters.has_retired(*node, it.disk, it.generation));
        // A clone of all disks has retired the originals in a forced term. It counts as another
        // cluster.
        let is_unrelated = |node: u32, it: &Hello| {
            let is_retired = best.voters.has_retired(node, it.disk, it.generation);
            (!is_related(it) || is_retired) && it.history != best.history
        };
        let unrelated = heard().find(|(node, hello)| is_unrelated(**node, hello));
        Some(Self {
            hellos,
            proposer,
            best,
            has_history: id.is_some(),
            unrelated: unrelated.map(|(node, _)| *node),
            forced,
            config,
        })
    }

    /// Returns the voters by the most complete log, or by the record of the replica's creation.
    fn voters(&self) -> &Voters {
        let creation = self.config.creation.as_ref().filter(|_| self.founds());
        creation.map_or(&self.best.voters, |it| &it.voters)
    }

    /// Returns the ids of the next term's voters.
    pub(crate) fn nodes(&self) -> BTreeSet<u32> {
        self.forced
            .map_or_else(|| self.voters().nodes(), BTreeSet::clone)
    }

    /// Returns true if the next term would be the first start, because all logs are empty.
    pub(crate) fn founds(&self) -> bool {
        self.best.id().is_none()
    }

    /// Returns true if a present member has a log, or a restored state.
    pub(crate) fn has_data(&self) -> bool {
        self.has_history || self.best.commands.is_some()
    }

    /// Returns the hellos of those of these nodes that are present, whichever disks they have.
    fn present_hellos(&self, nodes: &BTreeSet<u32>) -> impl Iterator<Item = (u32, &Hello)> + Clone {
        let nodes = nodes.iter();
        nodes.filter_map(|node| Some((*node, *self.hellos.get(node)?)))
    }

    fn hello_of(&self, node: u32, disk: DiskId) -> Option<&Hello> {
        self.hellos.get(&node).copied().filter(|it| it.disk == disk)
    }

    /// Returns true if this disk is present, and has all that it has ever acknowledged.
    fn is_witness(&self, node: u32, disk: DiskId) -> bool {
        self.hello_of(node, disk)
            .is_some_and(|it| it.condition != LogCondition::Damaged)
    }

    /// Returns true if the present disks of these voters are enough for a term.
    fn has_quorum_of(&self, voters: &Voters) -> bool {
        let holders = voters.count(|node, disk| self.hello_of(node, disk).is_some());
        let witnesses = voters.count(|node, disk| self.is_witness(node, disk));
        is_quorum(voters, holders, witnesses)
    }

    /// Returns the voters that the election is waiting for: the absent voters, or if all are
    /// present, the voters that have lost their logs.
    pub(crate) fn awaited(&self) -> BTreeSet<u32> {
        let mut nodes = self.nodes();
        let is_complete = self.present_hellos(&nodes).count() == nodes.len();
        nodes.retain(|node| {
            let disk = self.voters().get(*node).and_then(|it| it.disk);
            let has_lost_log = disk.is_some_and(|disk| !self.is_witness(*node, disk));
            !self.hellos.contains_key(node) || is_complete && has_lost_log
        });
        nodes
    }

    /// Returns on which grounds a term may begin, or why none can.
    pub(crate) fn mandate(&self) -> Result<Mandate, UnavailabilityReason> {
        let (voters, nodes) = (self.voters(), self.nodes());
        let is_complete = self.present_hellos(&nodes).count() == nodes.len();
        if self.founds() && self.has_history {
            // The members with logs follow a term, whose sequencer hasn't admitted this member yet.
            return Err(UnavailabilityReason::NoMajority);
        }
        if self.forced.is_some() {
            return is_complete
                .then_some(Mandate::Forced)
                .ok_or(UnavailabilityReason::NoMajority);
        }
        let has_quorum = self.has_quorum_of(voters);
        if self.founds() {
            return self.first_mandate(has_quorum);
        }
        if has_quorum {
            return Ok(Mandate::Majority);
        }
        if !is_complete {
            return Err(self
                .unrelated
                .map_or(UnavailabilityReason::NoMajority, |node| {
                    UnavailabilityReason::Unrelated(NodeId(node))
                }));
        }
        // The most complete log may be an old copy, or belong to a machine that was removed long
        // ago. Only an operator can know that no better log exists. A log in memory can't come
        // back, so there is nothing to wait for.
        self.config
            .is_volatile
            .then_some(Mandate::Forced)
            .ok_or(UnavailabilityReason::TooDamaged)
    }

    /// Like [`Election::mandate`], while all logs are empty.
    fn first_mandate(&self, has_quorum: bool) -> Result<Mandate, UnavailabilityReason> {
        if self.config.creation.is_some() && has_quorum {
            return self.check_consent().map(|()| Mandate::Majority);
        }
        self.founders()?;
        if self.config.creation.as_ref().is_some_and(|it| it.is_final) {
            return Err(UnavailabilityReason::NoLogs);
        }
        if self.config.needs_creation {
            return Err(UnavailabilityReason::NotCreated);
        }
        Ok(Mandate::All)
    }

    /// Returns the first voters, with the disks of those that are present, if these may begin a new
    /// history.
    pub(crate) fn founders(&self) -> Result<Voters, UnavailabilityReason> {
        let nodes = self.best.voters.nodes();
        let present = || self.present_hellos(&nodes);
        if let Some((node, _)) = present().find(|(_, it)| it.voters.nodes() != nodes) {
            return Err(UnavailabilityReason::Disagrees(NodeId(node)));
        }
        // Without a record of the creation, a majority may propose one. Otherwise all voters are
        // needed, since an absent voter may have a log.
        let is_majority_enough = self.config.needs_creation && self.config.creation.is_none();
        let count = present().count();
        if count < nodes.len() && !(is_majority_enough && count > nodes.len() / 2) {
            return Err(if self.config.needs_creation {
                UnavailabilityReason::NoMajority
            } else {
                UnavailabilityReason::FirstStart
            });
        }
        if present().any(|(_, it)| it.condition == LogCondition::Damaged) {
            return Err(UnavailabilityReason::TooDamaged);
        }
        self.check_consent()?;
        let disk = |node: &u32| (*node, self.hellos.get(node).map(|it| it.disk));
        Ok(Voters::first(nodes.iter().map(disk)))
    }

    /// Fails unless the present voters take part in a first start.
    fn check_consent(&self) -> Result<(), UnavailabilityReason> {
        let nodes = self.best.voters.nodes();
        let mut present = self.present_hellos(&nodes);
        let is_requested = present
            .clone()
            .any(|(_, it)| it.consent == Consent::Requested);
        present.try_for_each(|(node, hello)| match hello.consent {
            Consent::Listening => Err(UnavailabilityReason::FirstStart),
            Consent::NoBackup => Err(UnavailabilityReason::NoBackup(NodeId(node))),
            Consent::OnRequest if !is_requested => Err(UnavailabilityReason::NotFounded),
            Consent::OnRequest | Consent::Given | Consent::Requested => Ok(()),
        })
    }

    /// Returns a proposal of the most complete log, for this term. `since_1970` is the time of day.
    pub(crate) fn proposal(&self, mandate: Mandate, term: Term, since_1970: Duration) -> Proposal {
        let began = Some(u64::try_from(since_1970.as_micros()).unwrap_or(0));
        let has_past = self.best.commands.is_some()
            || self
                .config
                .creation
                .as_ref()
                .is_some_and(|it| it.is_repeated || it.is_final);
        let first = History {
            id: self
                .config
                .creation
                .as_ref()
                .map_or(term.nonce, |it| it.history),
            forced: Term::default(),
            epoch_began: began.filter(|_| has_past),
        };
        let history = match (self.best.id(), mandate) {
            (id, Mandate::Forced) => History {
                id: id.unwrap_or(first.id),
                forced: term,
                epoch_began: began,
            },
            (None, _) => first,
            (Some(_), _) => self.best.history,
        };
        let mut voters = self.voters().clone();
        let needs_all = matches!(mandate, Mandate::All | Mandate::Forced);
        if needs_all {
            let nodes = self.nodes();
            let disks = self
                .present_hellos(&nodes)
                .map(|(node, it)| (node, it.disk));
            voters = voters.with_disks(disks, history.generation_after(self.best.last.index));
            assert_eq!(voters.len(), nodes.len(), "all voters are present");
        }
        Proposal {
            history,
            term,
            last: self.best.last,
            voters,
            needs_all,
        }
    }
}

/// Returns the number of members whose logs belong to a history.
pub(crate) fn members_of(hellos: &VecMap<u32, Hello>, id: u64) -> usize {
    hellos.values().filter(|it| it.id() == Some(id)).count()
}

/// The vote on a proposed term. No member appends an entry before a majority has promised to follow
/// no earlier term: otherwise the most complete log might not be the one with the latest term.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Ballot {
    /// The member that would be the sequencer. Only that member counts the promises.
    pub(crate) proposer: u32,
    /// The proposed term.
    pub(crate) proposal: Proposal,
    /// The number of the log record that stores this member's promise, until the promise has been
    /// sent.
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
    pub(crate) fn on_promised(&mut self, from: u32, disk: DiskId, is_witness: bool) -> bool {
        let voters = &self.proposal.voters;
        if voters.has_vote(from, disk) {
            self.promises.insert(from, is_witness);
        }
        if self.proposal.needs_all {
            return self.promises.len() == voters.len();
        }
        let witnesses = self.promises.values().filter(|it| **it).count();
        is_quorum(voters, self.promises.len(), witnesses)
    }

    /// Returns true if the term could begin with one more promise of this disk.
    pub(crate) fn only_lacks(&self, node: u32, disk: DiskId, is_witness: bool) -> bool {
        self.clone().on_promised(node, disk, is_witness)
    }

    /// Returns the voters that haven't promised yet.
    pub(crate) fn awaited(&self) -> BTreeSet<u32> {
        let mut nodes = self.proposal.voters.nodes();
        nodes.retain(|node| !self.promises.contains_key(node));
        nodes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_term_needs_a_majority_and_a_witness_of_each_other_majority() {
        let ballot = |count, needs_all| {
            let proposal = Proposal {
                voters: Voters::first((1..=count).map(|node| (node, Some(node.into())))),
                needs_all,
                ..Proposal::default()
            };
            Ballot::new(1, proposal)
        };
        let mut three = ballot(3, false);
        assert!(!three.on_promised(1, 1, true) && !three.on_promised(2, 2, false));
        assert!(!three.on_promised(4, 4, true), "it isn't a voter");
        assert!(!three.on_promised(3, 9, true), "another disk has the vote");
        assert!(three.on_promised(3, 3, true));
        // Each of two voters has everything that was committed.
        let mut two = ballot(2, false);
        assert!(!two.on_promised(1, 1, true) && two.on_promised(2, 2, false));
        let mut all = ballot(3, true);
        assert!(!all.on_promised(1, 1, true) && !all.on_promised(2, 2, true));
        assert!(all.on_promised(3, 3, false));
    }
}
