//! How a term begins and ends. Members without a sequencer exchange hello messages, and the member with the most complete log asks the
//! voters to follow it.
//!
//! A member only proposes a term once a majority has said that it is looking for one (Raft's pre-vote), or when the sequencer hands its
//! role over. So a sick member that loses the sequencer again and again disturbs nobody.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::mem::replace;
use core::time::Duration;

use super::{Phase, Replica};
use crate::election::{Ballot, Election, UnavailabilityReason, members_of};
use crate::following::Following;
use crate::format::message::Consent;
use crate::format::message::{Admission, Hello, Message, Proposal};
use crate::format::stored::{Change, DiskId, LogCondition, Term, Voters};
use crate::founding::Creation;
use crate::output::{Output, Stop};

/// How long a proposer waits for the hellos of all members. After that, the hellos of a majority suffice.
const GRACE: Duration = Duration::from_millis(100);
/// Time without progress after which the members begin again, besides the time for four round trips and four syncs. It doubles with
/// each failed attempt, at most [`DOUBLINGS_MAX`] times.
const TIMEOUT: Duration = Duration::from_millis(50);
/// [`TIMEOUT`] doubles at most this many times.
const DOUBLINGS_MAX: u32 = 10;
/// No estimate of a round trip or a sync counts for more than this.
const STEP_MAX: Duration = Duration::from_secs(2);
/// The longest time between two attempts.
const TIMEOUT_MAX: Duration = Duration::from_secs(64);

/// The exchange of hellos.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Discovery {
    /// Until when the proposer waits for all members; `None` afterwards.
    grace: Option<Duration>,
    /// The nodes whose hellos have arrived since this exchange began.
    heard: BTreeSet<u32>,
    /// The voters that an operator has chosen.
    forced: Option<BTreeSet<u32>>,
    /// The term whose sequencer a majority has just found slow.
    quarantined_term: Option<Term>,
}

impl Replica {
    /// Leaves the present term, if any, and looks for the next. If the other members still follow a sequencer, that sequencer admits this
    /// member again.
    pub(super) fn discover(&mut self) {
        self.begin_discovery(Some(self.now + GRACE), None);
    }

    /// Like [`Replica::discover`], but without waiting for the hello of the sequencer, or of any other member.
    pub(super) fn give_up_sequencer(&mut self, quarantined_term: Option<Term>) {
        if let Some(following) = self.phase.following() {
            self.damping.avoid_sequencer(self.now, following.sequencer);
            if self.members.contains(&following.sequencer) {
                self.damping.on_alarm(self.now);
            }
        }
        self.begin_discovery(None, quarantined_term);
    }

    /// Restarts all streams with a new hello, and proposes a term if that is already possible.
    fn begin_discovery(&mut self, grace: Option<Duration>, quarantined_term: Option<Term>) {
        let me = self.config.me;
        self.end_term();
        self.phase = Phase::Discovering(Discovery {
            grace,
            heard: [me].into(),
            forced: None,
            quarantined_term,
        });
        self.session = self.random();
        self.note_progress();
        // The ring may have lost a voter that answers well.
        let mut nodes = &self.members | &self.voters.nodes();
        nodes.extend(self.links.nodes());
        for node in nodes.into_iter().filter(|node| *node != me) {
            self.open_stream(node);
        }
        self.hellos.insert(me, self.hello());
        self.propose_term();
    }

    pub(super) fn hello(&self) -> Hello {
        Hello {
            session: self.session,
            is_following: self.phase.following().is_some(),
            quarantined_term: match &self.phase {
                Phase::Discovering(discovery) => discovery.quarantined_term,
                _ => None,
            },
            history: self.log.history,
            promised: self.log.promised,
            last: self.log.last(),
            condition: self.log.condition,
            disk: self.disk,
            generation: self.log.generation,
            voters: self.voters.clone(),
            are_nodes_committed: self.committed_voters.nodes() == self.voters.nodes(),
            consent: self.config.consent,
            version: self.config.version,
            commands: self.config.commands,
            applied: self.applier.commands,
            snapshot_index: self.log.snapshot_index(),
        }
    }

    /// Changes whether this member takes part in a first start. Returns true if that is news.
    pub fn set_consent(&mut self, now: Duration, consent: Consent) -> bool {
        self.now = now;
        let is_news = replace(&mut self.config.consent, consent) != consent;
        if is_news {
            self.repeat_first_hello();
        }
        is_news
    }

    /// Tells the members of new settings, if these matter for a first start that is still ahead.
    pub(super) fn repeat_first_hello(&mut self) {
        if self.log.is_empty() && matches!(self.phase, Phase::Discovering(_)) {
            self.discover();
        }
    }

    /// Returns the creation that the caller should record, in place of the record that it has passed to [`Replica::set_creation`].
    /// Only one member returns a creation.
    ///
    /// A record is only replaced if it isn't [final](Creation::is_final), and all voters are present without a log.
    pub fn proposed_creation(&self) -> Option<Creation> {
        if let Phase::Following(following) = &self.phase {
            // An operator has forced the first start. Without a record, a majority of empty logs could create the replica again.
            let is_unrecorded = self.config.needs_creation && self.config.creation.is_none();
            let is_due = is_unrecorded && following.sequencing.is_some() && self.serves();
            return is_due.then(|| Creation {
                history: self.log.history.id,
                is_final: false,
                is_repeated: false,
                voters: self.voters.clone(),
            });
        }
        // The creation waits for the hellos of all members, since any of them may already have a log.
        let has_all = self.has_heard_all();
        let election = self.election().filter(|it| it.proposer == self.config.me)?;
        if !has_all || election.mandate() != Err(UnavailabilityReason::NotCreated) {
            return None;
        }
        Some(Creation {
            history: self.random,
            is_final: false,
            is_repeated: false,
            voters: election.founders().ok()?,
        })
    }

    /// Passes the agreed record of the replica's creation; see [`Config::with_recorded_creation`](crate::Config::with_recorded_creation).
    pub fn set_creation(&mut self, now: Duration, creation: Creation) {
        if self.config.creation.as_ref() != Some(&creation) {
            (self.now, self.config.creation) = (now, Some(creation));
            self.note_progress();
            self.propose_term();
        }
    }

    /// Returns the history in the record that [`Replica::set_creation`] has passed.
    pub fn recorded_history(&self) -> Option<u64> {
        self.config.creation.as_ref().map(|it| it.history)
    }

    /// Returns the members, without those whose logs are from another first start, and those whose disks are retired. During a term,
    /// the list comes from the sequencer, and includes nodes that the ring has lost but that still answer the sequencer.
    pub fn related_members(&self) -> BTreeSet<u32> {
        let following = self.phase.following();
        following.map_or_else(|| self.related_ring_members(), |it| it.members.clone())
    }

    pub(super) fn related_ring_members(&self) -> BTreeSet<u32> {
        let mut members = self.members.clone();
        members.retain(|node| self.is_related(*node));
        members
    }

    pub(super) fn is_related(&self, node: u32) -> bool {
        !self.is_unrelated_member(node) && !self.is_retired_member(node)
    }

    /// Returns the nodes that have said, since this member's last hello, that they follow no term. Nodes that can't share a term with this
    /// member are included.
    pub(super) fn seeking_members(&self) -> BTreeSet<u32> {
        let Phase::Discovering(discovery) = &self.phase else {
            return BTreeSet::new();
        };
        let is_seeking = |node: &u32| {
            self.hellos.get(node).is_some_and(|it| !it.is_following) || !self.is_related(*node)
        };
        discovery.heard.iter().copied().filter(is_seeking).collect()
    }

    fn has_heard_all(&self) -> bool {
        matches!(&self.phase, Phase::Discovering(it) if it.heard.is_superset(&self.members))
    }

    /// Returns true if a member's last hello has shown a retired disk. Such a member usually stops. But if this member is a clone of it,
    /// the original stays in the process group and takes part in nothing.
    fn is_retired_member(&self, node: u32) -> bool {
        let (hello, voters) = (self.hellos.get(&node), &self.committed_voters);
        hello.is_some_and(|it| voters.has_retired(node, it.disk, it.generation))
    }

    fn is_unrelated(&self, hello: &Hello) -> bool {
        let ids = hello.id().zip(self.history_id());
        ids.is_some_and(|(other, own)| other != own)
    }

    /// Returns true if the hello's sender may belong to a clone of the whole cluster, of which this member is an original.
    ///
    /// When all disks are copied, the copies retire the originals among themselves, in a forced term. Nothing shows whether the cluster was
    /// moved or cloned. So a disk that this log doesn't know as a voter must not disable this member. After a real move, the originals are
    /// switched off, or lack a majority.
    fn is_from_clone(&self, from: u32, hello: &Hello) -> bool {
        let is_replaced = |node, disk| {
            hello
                .voters
                .get(node)
                .is_some_and(|it| it.disk != Some(disk))
        };
        // This member may have become a voter after the copies were made. A minority that an operator has forced to go on is no clone.
        let replaces_originals =
            is_replaced(self.config.me, self.disk) || self.voters.is_majority(is_replaced);
        hello.id().is_some_and(|id| Some(id) == self.history_id())
            && hello.history.forced > self.log.history.forced
            && self.log.generation.is_some()
            && !hello.voters.has_vote(self.config.me, self.disk)
            && !self.voters.has_vote(from, hello.disk)
            && replaces_originals
    }

    /// Returns true if a member's last hello has shown a log from another first start, or from a clone.
    pub(super) fn is_unrelated_member(&self, node: u32) -> bool {
        self.hellos
            .get(&node)
            .is_some_and(|it| self.is_unrelated(it))
    }

    /// Returns the latest voters in the log, or else the first voters.
    pub(super) fn logged_voters(&self) -> Voters {
        let first = || Voters::first(self.config.voters.iter().map(|node| (*node, None)));
        self.log.voters().map_or_else(first, Voters::clone)
    }

    /// Restarts the election's timeout. The timeout grows with the round trip, with the disk's sync time, and with each failed attempt.
    pub(super) fn note_progress(&mut self) {
        // A majority has to answer, so the voters beyond it may be as far away as they like.
        let voters = self.voters.iter();
        let mut round_trips: Vec<_> = voters
            .map(|(node, _)| self.links.round_trip(node))
            .collect();
        round_trips.sort_unstable();
        let round_trip = round_trips
            .get(round_trips.len() / 2)
            .copied()
            .unwrap_or_default();
        let first = TIMEOUT + 4 * (round_trip + self.saves.sync_time).min(STEP_MAX);
        let timeout = first * (1 << self.failed_attempts.min(DOUBLINGS_MAX));
        self.retry_at = self.now + timeout.min(TIMEOUT_MAX);
    }

    /// Returns the id of the history that this member has, or is about to get.
    pub(super) fn history_id(&self) -> Option<u64> {
        match &self.phase {
            Phase::Following(_) => Some(self.log.history.id),
            _ => (!self.log.is_empty()).then_some(self.log.history.id),
        }
    }

    pub(super) fn election(&self) -> Option<Election<'_>> {
        let Phase::Discovering(discovery) = &self.phase else {
            return None;
        };
        Election::new(
            (&self.hellos, &discovery.heard),
            self.history_id(),
            discovery.forced.as_ref(),
            &self.config,
        )
    }

    /// Handles a member's hello. Depending on the phase, this admits the member, counts it for an election, or ends the term.
    pub(super) fn on_hello(&mut self, from: u32, mut hello: Hello, is_first: bool) {
        if is_first {
            self.dismiss(from);
            self.send_hello(from);
            self.comparisons.end_transfer(from);
        }
        if hello.id().is_none() {
            self.comparisons.forget_member(from);
            self.digests.differences.remove(&from);
        }
        if self.is_from_clone(from, &hello) {
            // A clone counts as another cluster, so its history gets a different id in this member's table of hellos.
            hello.history.id ^= hello.history.forced.nonce | 1;
        }
        let mut is_superseded = false;
        if self.is_unrelated(&hello) {
            if !self.is_unrelated_member(from) {
                self.outputs.push_back(Output::Unrelated(from));
            }
        } else if hello.id().is_some() && self.history_id().is_some() {
            is_superseded = hello.history.forced > self.log.history.forced;
            let has_voted = self.log.generation.is_some();
            if is_superseded && has_voted && !hello.voters.has_vote(self.config.me, self.disk) {
                return self.stop(Stop::ShutOut);
            }
            // A retired disk is told at once, as no term may begin while it stands in the place of its successor.
            let voters = &self.committed_voters;
            if voters.has_retired(from, hello.disk, hello.generation) {
                self.send(from, &Message::Retired(hello.disk));
            }
        }
        let (is_seeking, quarantined_term) = (!hello.is_following, hello.quarantined_term);
        let is_new = self.hellos.insert(from, hello).map(|it| it.session)
            != Some(self.hellos[&from].session);
        let is_related = self.is_related(from);
        match &mut self.phase {
            Phase::Discovering(discovery) => {
                discovery.heard.insert(from);
                if is_new && self.log.is_empty() {
                    // The member may have changed its settings for the first start. The time for a proposal begins now.
                    self.note_progress();
                }
                self.propose_term();
            }
            Phase::Following(it) if it.sequencing.is_some() => {
                if is_related && is_superseded {
                    self.discover();
                } else {
                    self.admit(from);
                    self.update_members();
                }
            }
            // The proposer has given up its vote.
            Phase::Voting(it) if it.proposer == from && is_new && is_seeking => {
                self.begin_discovery(None, None);
            }
            Phase::Following(it) if quarantined_term == Some(it.term) => {
                self.give_up_sequencer(quarantined_term);
            }
            Phase::Following(it) if is_seeking && from == it.sequencer => self.discover(),
            // The member may have lost the sequencer for a reason that concerns all.
            Phase::Following(it) if is_seeking && is_related => it.probes.request(),
            Phase::Following(_) | Phase::Voting(_) | Phase::Detached => {}
        }
    }

    /// Ends this replica.
    pub(super) fn stop(&mut self, why: Stop) {
        self.end_term();
        self.has_stopped = true;
        self.outputs.push_back(Output::Stop(why));
    }

    /// Returns a term after all that this member knows of.
    fn next_term(&mut self) -> Term {
        let related = self.hellos.iter().filter(|(_, it)| !self.is_unrelated(it));
        let promised = related.map(|(_, it)| it.promised);
        let number = promised.fold(self.log.promised, Term::max).number + 1;
        let nonce = self.random();
        Term { number, nonce }
    }

    /// Proposes a term if this member has the most complete log.
    fn propose_term(&mut self) {
        let Phase::Discovering(discovery) = &mut self.phase else {
            return;
        };
        discovery.grace.take_if(|end| *end <= self.now);
        let (may_hurry, term) = (discovery.grace.is_none(), self.next_term());
        let Some(election) = self.election().filter(|it| it.proposer == self.config.me) else {
            return;
        };
        // A first start waits for all members, since any of them may know of an earlier first start.
        if (self.has_heard_all() || may_hurry && !election.founds())
            && let Ok(mandate) = election.mandate()
        {
            self.propose(election.proposal(mandate, term, self.zero_since_1970 + self.now));
        }
    }

    /// Proposes that this member is the sequencer of the next term, without an exchange of hellos. Its log has all of the present term.
    pub(super) fn propose_next_term(&mut self) {
        if self.log.is_empty() || self.log.last() != self.tail.end() {
            return self.discover();
        }
        let proposal = Proposal {
            history: self.log.history,
            term: self.next_term(),
            last: self.log.last(),
            voters: self.logged_voters(),
            needs_all: false,
        };
        self.propose(proposal);
    }

    fn propose(&mut self, proposal: Proposal) {
        assert_eq!(proposal.last, self.log.last(), "another log is proposed");
        let me = self.config.me;
        self.end_term();
        self.note_progress();
        let message = Message::Proposal(Box::new(proposal.clone()));
        for node in proposal
            .voters
            .nodes()
            .into_iter()
            .filter(|node| *node != me)
        {
            self.send(node, &message);
        }
        self.phase = Phase::Voting(Box::new(Ballot::new(me, proposal)));
        self.promise_if_decisive();
    }

    /// Makes the proposer's own promise once nothing else is missing. A proposer that fails can then still follow the present term.
    fn promise_if_decisive(&mut self) {
        if let Phase::Voting(ballot) = &self.phase
            && self.log.promised < ballot.proposal.term
            && ballot.only_lacks(
                self.config.me,
                self.disk,
                self.log.condition != LogCondition::Damaged,
            )
        {
            self.promise();
        }
    }

    /// Promises to follow a proposed term, if the proposer's log is at least as complete as this member's log.
    pub(super) fn on_proposal(&mut self, from: u32, proposal: Proposal) {
        let (proposed, own) = (
            (proposal.history.forced, proposal.last),
            (self.log.history.forced, self.log.last()),
        );
        // Of two proposers with equal logs, only one must give way.
        let is_outbid = matches!(&self.phase, Phase::Voting(it) if it.proposal.term > proposal.term && proposed == own);
        if self.is_for_this_member(&proposal)
            && proposal.voters.has_vote(self.config.me, self.disk)
            && proposal.term > self.log.promised
            && (self.log.is_empty() || proposed >= own)
            && !is_outbid
            // The proposer has found no majority, but there has been one since.
            && !(proposal.needs_all && self.phase.following().is_some())
        {
            self.end_term();
            self.note_progress();
            self.phase = Phase::Voting(Box::new(Ballot::new(from, proposal)));
            self.promise();
        }
    }

    /// Stores the promise to follow no term before the proposed one.
    fn promise(&mut self) {
        let Phase::Voting(ballot) = &self.phase else {
            return;
        };
        let Proposal {
            history,
            term,
            last,
            ..
        } = ballot.proposal;
        if last.index == 0 {
            (self.log.history, self.log.promised) = (history, term);
            // Nothing was committed before a first start, so nothing can be lost. But the proposal may be an old one, so a damaged log
            // stays damaged.
            if self.log.condition != LogCondition::Damaged {
                self.log.condition = LogCondition::Sound;
            }
            self.drop_log();
        } else {
            self.save(Change::Promise(term));
        }
        if let Phase::Voting(ballot) = &mut self.phase {
            ballot.promise = Some(self.saves.issued);
        }
    }

    /// Returns false for the proposal of another history. A member with an empty log joins the history that has the most members.
    fn is_for_this_member(&self, proposal: &Proposal) -> bool {
        let (id, count) = (proposal.history.id, |id| members_of(&self.hellos, id));
        let Some(own) = self.history_id() else {
            let mut ids = self.hellos.values().filter_map(Hello::id);
            return ids.all(|other| count(other) <= count(id));
        };
        own == id && (proposal.history.forced >= self.log.history.forced || self.log.is_empty())
    }

    /// Sends this member's promise once it is stored.
    pub(super) fn send_promise(&mut self) {
        let Phase::Voting(ballot) = &mut self.phase else {
            return;
        };
        if ballot
            .promise
            .take_if(|id| *id <= self.saves.done)
            .is_none()
        {
            return;
        }
        let (to, term, disk) = (ballot.proposer, ballot.proposal.term, self.disk);
        let is_witness = self.log.condition != LogCondition::Damaged;
        self.note_progress();
        if to == self.config.me {
            self.on_promised((to, disk), term, is_witness);
        } else {
            self.send(
                to,
                &Message::Promised {
                    term,
                    disk,
                    is_witness,
                },
            );
        }
    }

    /// Counts a voter's promise, and begins the term once enough voters have promised.
    pub(super) fn on_promised(
        &mut self,
        (from, disk): (u32, DiskId),
        term: Term,
        is_witness: bool,
    ) {
        if let Phase::Voting(ballot) = &mut self.phase
            && (ballot.proposer, ballot.proposal.term) == (self.config.me, term)
        {
            if ballot.on_promised(from, disk, is_witness) {
                let proposal = ballot.proposal.clone();
                self.lead(proposal);
            } else {
                self.promise_if_decisive();
            }
        }
    }

    /// Follows the term to which its sequencer has admitted this member, unless the admission is outdated.
    pub(super) fn on_admission(&mut self, from: u32, admission: Admission) {
        let proposal = &admission.proposal;
        if proposal.term < self.log.promised || !self.is_for_this_member(proposal) {
            return;
        }
        if admission.session != self.session {
            // The sequencer has an outdated hello. Its last entry may be older than what this member has acknowledged since.
            return self.send_hello(from);
        }
        // A sequencer that was given up mustn't break off the vote on its successor by coming back for a moment.
        let is_outdated = match &self.phase {
            Phase::Discovering(discovery) => discovery.quarantined_term == Some(proposal.term),
            Phase::Voting(ballot) => proposal.term < ballot.proposal.term,
            Phase::Following(_) | Phase::Detached => false,
        };
        if !is_outdated {
            self.follow(from, admission);
            self.resume_requests();
        }
    }

    /// Follows a term that a majority has agreed to. The member may have followed the same term before.
    pub(super) fn follow(&mut self, sequencer: u32, admission: Admission) {
        let Proposal {
            history,
            term,
            last,
            ..
        } = admission.proposal;
        let was_following = self.phase.following().is_some_and(|it| it.term == term);
        self.end_term();
        if self.log.promised < term {
            self.save(Change::Promise(term));
        }
        if self.log.history != history {
            if self.log.history.id != history.id {
                self.drop_log();
            }
            self.save(Change::Condition(
                history,
                self.log.condition.min(LogCondition::Blank),
            ));
        }
        // Only the sequencer makes entries of this term, so a log that ends in one is a beginning of the term's log.
        let is_in_term = self.log.last().term == term;
        let applied = self
            .log
            .position(self.known_committed())
            .unwrap_or_default();
        // This member has entries that it knew as committed, and the new term's log lacks them.
        if !is_in_term && (applied > last || applied.index > last.index) {
            return self.drop_diverged_state();
        }
        if !is_in_term && self.log.base.is_some() && (last.index == 0 || self.log.is_empty()) {
            // This first state may be from an attempt at the first start that has failed.
            self.drop_log();
        }
        // The first state is the sequencer's.
        let founds = last.index == 0 && sequencer == self.config.me;
        let is_matched = is_in_term || self.log.contains(last) || founds;
        if is_matched && !is_in_term && self.log.last() != last {
            self.save(Change::Truncate(last.index));
        }
        let mut following = Following {
            term,
            sequencer,
            admission: admission.number,
            first_index: last.index + 1,
            admission_index: admission.end.max(last.index + 1),
            is_matched,
            ..Following::default()
        };
        if is_in_term {
            // The new admission needs a new report of the entries that the log already has.
            let end = self.log.last().index;
            match self.saves.pending.back_mut() {
                Some(save) => save.stores = Some((term, end)),
                None => following.durable_index = end,
            }
        }
        self.tail.resume(admission.after);
        self.phase = Phase::Following(Box::new(following));
        self.on_roster(admission.roster);
        if !was_following {
            let nodes: Vec<u32> = self.links.nodes().collect();
            for node in nodes {
                self.send_hello(node);
            }
        }
    }

    /// Lets these members continue as the only voters, from the most complete log among the present members. [`Output::Voters`] reports
    /// success. Does nothing while a majority follows a term.
    ///
    /// Commands that only absent or damaged logs had are lost. Earlier voters that return are [shut out](Stop::ShutOut).
    pub fn force(&mut self, now: Duration, voters: BTreeSet<u32>) {
        if voters.is_empty() || matches!(self.phase, Phase::Detached) {
            return;
        }
        (self.now, self.are_voters_reported) = (now, false);
        self.on_force(voters.clone());
        let (nodes, message) = (
            self.links.nodes().collect::<Vec<_>>(),
            Message::Force(voters),
        );
        for node in nodes {
            self.send(node, &message);
        }
    }

    pub(super) fn on_force(&mut self, voters: BTreeSet<u32>) {
        match &self.phase {
            Phase::Following(it) if it.is_established() => return,
            Phase::Voting(ballot) if ballot.proposal.needs_all => return,
            Phase::Discovering(_) => self.note_progress(),
            _ => self.discover(),
        }
        if let Phase::Discovering(discovery) = &mut self.phase {
            discovery.forced = Some(voters);
        }
        self.propose_term();
    }

    /// Returns true if this member expects a new term to begin, so that the election's timeout applies.
    fn expects_new_term(&self) -> bool {
        match &self.phase {
            Phase::Detached => false,
            Phase::Discovering(discovery) => {
                discovery.quarantined_term.is_some()
                    || self.election().is_some() && self.unavailability().is_none()
            }
            Phase::Voting(_) => true,
            Phase::Following(_) => self.sequencer().is_some_and(|it| it.handover.is_some()),
        }
    }

    pub(super) fn term_timeout(&self) -> Option<Duration> {
        let grace = match &self.phase {
            Phase::Discovering(discovery) => discovery.grace,
            _ => None,
        };
        let retry = self.expects_new_term().then_some(self.retry_at);
        grace.into_iter().chain(retry).min()
    }

    pub(super) fn on_term_timeout(&mut self) {
        self.propose_term();
        if self.now < self.retry_at || !self.expects_new_term() {
            return;
        }
        if matches!(&self.phase, Phase::Voting(it) if it.promise.is_some() && it.proposer != self.config.me)
        {
            // Another attempt would only give this member's disk more to do.
            return self.note_progress();
        }
        self.failed_attempts += 1;
        // A member that hangs sends no new hello, so it isn't chosen again.
        self.begin_discovery(None, None);
    }
}
