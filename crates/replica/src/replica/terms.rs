//! How a term begins and ends. Members without a sequencer exchange hello messages, and the member
//! with the most complete log asks the voters to follow it.
//!
//! A member only proposes a term once a majority has said that it is looking for one (Raft's
//! pre-vote), or when the sequencer hands its role over. So a sick member that loses the sequencer
//! again and again disturbs nobody.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use super::transition::Transition;
use crate::election::{Ballot, Election, UnavailabilityReason, members_of};

use crate::format::message::{Admission, Hello, Message, Proposal};
use crate::format::stored::{Change, DiskId, LogCondition, Term};
use crate::founding::Creation;
use crate::output::{Output, Stop};
use crate::shared::Shared;

/// How long a proposer waits for the hellos of all members. After that, the hellos of a majority
/// suffice.
const GRACE: Duration = Duration::from_millis(100);
/// Time without progress after which the members begin again, besides the time for four round trips
/// and four syncs.
const TIMEOUT: Duration = Duration::from_millis(50);
/// After this many failed elections in a row, which take over a second, the replica no longer
/// reports an ordinary election.
const FAILURES_TOLERATED: u32 = 5;
/// No estimate of a round trip or a sync counts for more than this.
const STEP_MAX: Duration = Duration::from_secs(2);
/// The longest time between two attempts.
const TIMEOUT_MAX: Duration = Duration::from_secs(64);

/// The exchange of hellos.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Discovery {
    /// Until when the proposer waits for all members; `None` afterwards.
    grace: Option<Duration>,
    /// The nodes whose hellos have arrived since this exchange began.
    heard: BTreeSet<u32>,
    /// The node on which an operator has chosen new voters, and those voters.
    forced: Option<(u32, BTreeSet<u32>)>,
}

/// The phase of a replica; see the diagram in the crate's documentation.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
enum Phase {
    /// This member hasn't been in the group yet.
    #[default]
    Detached,
    /// The members exchange hellos.
    Discovering(Discovery),
    /// A member has proposed a term.
    Voting(Box<Ballot>),
    /// This member follows a term, possibly as its sequencer.
    Following,
    /// The replica has ended.
    Stopped,
}

/// This member's part in elections.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Elector {
    /// The present phase, with its own state.
    phase: Phase,
    /// When to start another election, unless a term is established by then.
    retry_at: Duration,
    /// The length of the timeout that ends at `retry_at`.
    timeout: Duration,
    /// The length of the last timeout that has expired since a term was last established; zero if
    /// none has.
    expired_timeout: Duration,
    /// The number of consecutive elections that have failed.
    failed_attempts: u32,
}

impl Elector {
    /// Returns false before this member has been in the group, and after it has stopped.
    pub(super) fn is_running(&self) -> bool {
        !matches!(self.phase, Phase::Detached | Phase::Stopped)
    }

    pub(super) fn is_discovering(&self) -> bool {
        matches!(self.phase, Phase::Discovering(_))
    }

    pub(super) fn ballot(&self) -> Option<&Ballot> {
        match &self.phase {
            Phase::Voting(ballot) => Some(ballot),
            _ => None,
        }
    }

    pub(super) fn stop(&mut self) {
        self.phase = Phase::Stopped;
    }

    pub(super) fn on_following(&mut self) {
        self.phase = Phase::Following;
    }

    /// Returns true if so many elections in a row have failed that lost datagrams hardly explain
    /// it.
    pub(super) fn keeps_failing(&self) -> bool {
        self.failed_attempts >= FAILURES_TOLERATED
    }

    /// The first entry of a term is committed.
    pub(super) fn on_established(&mut self) {
        (self.failed_attempts, self.expired_timeout) = (0, Duration::ZERO);
    }

    /// Returns true if the search for a term has to begin again, now that the ring has reported its
    /// members.
    pub(super) fn must_rediscover(&self, shared: &Shared) -> bool {
        match &self.phase {
            Phase::Detached => shared.members.contains(&shared.config.me),
            Phase::Discovering(_) => true,
            Phase::Voting(ballot) => !shared.members.contains(&ballot.proposer),
            Phase::Following | Phase::Stopped => false,
        }
    }

    /// Restarts all streams with a new hello, and proposes a term if that is already possible.
    pub(super) fn begin_discovery(
        &mut self,
        shared: &mut Shared,
        waits_for_all: bool,
    ) -> Option<Transition> {
        let me = shared.config.me;

        self.phase = Phase::Discovering(Discovery {
            grace: waits_for_all.then_some(shared.now + GRACE),
            heard: [me].into(),
            forced: None,
        });
        shared.session = shared.random();
        self.note_progress(shared);
        // The ring may have lost a voter that answers well.
        let mut nodes = &shared.members | &shared.voters.nodes();
        nodes.extend(shared.links.nodes());
        for node in nodes.into_iter().filter(|node| *node != me) {
            shared.open_stream(node);
        }
        shared.hellos.insert(me, shared.hello());
        self.propose_term(shared)
    }

    /// See [`Replica::proposed_creation`](crate::Replica::proposed_creation).
    pub(super) fn proposed_creation(&self, shared: &Shared) -> Option<Creation> {
        if let Some(following) = &shared.following {
            // A recovery has gone on from a registry without the record. Without a record, a
            // majority of empty logs could create the replica again.
            let is_unrecorded = shared.config.needs_creation && shared.config.creation.is_none();
            let is_due = is_unrecorded && following.is_sequencer && shared.serves();
            return is_due.then(|| Creation {
                history: shared.log.history.id,
                is_final: false,
                is_repeated: false,
                voters: shared.voters.clone(),
            });
        }
        // The creation waits for the hellos of all members, since any of them may already have a
        // log.
        let has_all = self.has_heard_all(shared);
        let election = self
            .election(shared)
            .filter(|it| it.proposer == shared.config.me)?;
        if !has_all || election.mandate() != Err(UnavailabilityReason::NotCreated) {
            return None;
        }
        Some(Creation {
            history: shared.random,
            is_final: false,
            is_repeated: false,
            voters: election.founders().ok()?,
        })
    }

    /// Returns the nodes that have said, since this member's last hello, that they follow no term.
    /// Nodes that can't share a term with this member are included.
    pub(super) fn seeking_members(&self, shared: &Shared) -> BTreeSet<u32> {
        let Phase::Discovering(discovery) = &self.phase else {
            return BTreeSet::new();
        };
        let is_seeking = |node: &u32| {
            shared.hellos.get(node).is_some_and(|it| !it.is_following) || !shared.is_related(*node)
        };
        discovery.heard.iter().copied().filter(is_seeking).collect()
    }

    fn has_heard_all(&self, shared: &Shared) -> bool {
        matches!(&self.phase, Phase::Discovering(it) if it.heard.is_superset(&shared.members))
    }

    /// Restarts the election's timeout. The timeout grows with the round trip, with the disk's sync
    /// time, and with each failed attempt.
    pub(super) fn note_progress(&mut self, shared: &Shared) {
        // A majority has to answer, so the voters beyond it may be as far away as they like.
        let voters = shared.voters.iter();
        let mut round_trips: Vec<_> = voters
            .map(|(node, _)| shared.links.round_trip(node))
            .collect();
        round_trips.sort_unstable();
        let round_trip = round_trips
            .get(round_trips.len() / 2)
            .copied()
            .unwrap_or_default();
        let measured = TIMEOUT + 4 * (round_trip + shared.saves.sync_time).min(STEP_MAX);
        // Doubling makes up for delays that aren't measured yet, such as the first sync after a
        // start. Once such a delay is known, the failures that it has caused are no reason to wait
        // longer still. So the two times aren't multiplied.
        self.timeout = measured.max(2 * self.expired_timeout).min(TIMEOUT_MAX);
        self.retry_at = shared.now + self.timeout;
    }

    pub(super) fn election<'a>(&'a self, shared: &'a Shared) -> Option<Election<'a>> {
        let Phase::Discovering(discovery) = &self.phase else {
            return None;
        };
        Election::new(
            (&shared.hellos, &discovery.heard),
            shared.history_id(),
            discovery.forced.as_ref().map(|(_, voters)| voters),
            &shared.config,
        )
    }

    /// Returns why no term can begin.
    pub(super) fn unavailability(&self, shared: &Shared) -> Option<UnavailabilityReason> {
        self.election(shared)?.mandate().err()
    }

    /// Handles a member's hello. Depending on the phase, this counts the member for an election, or
    /// ends the term.
    pub(super) fn on_hello(
        &mut self,
        shared: &mut Shared,
        from: u32,
        mut hello: Hello,
    ) -> Option<Transition> {
        if shared.is_from_clone(from, &hello) {
            // A clone counts as another cluster, so its history gets a different id in this
            // member's table of hellos.
            hello.history.id ^= hello.history.forced.nonce | 1;
        }
        let mut is_superseded = false;
        if shared.is_unrelated(&hello) {
            if !shared.is_unrelated_member(from) {
                shared.outputs.push_back(Output::Unrelated(from));
            }
        } else if hello.id().is_some() && shared.history_id().is_some() {
            is_superseded = hello.history.forced > shared.log.history.forced;
            let has_voted = shared.log.generation.is_some();
            if is_superseded && has_voted && !hello.voters.has_vote(shared.config.me, shared.disk) {
                return Some(Transition::Stop(Stop::ShutOut));
            }
            // A retired disk is told at once, as no term may begin while it stands in the place of
            // its successor.
            let voters = &shared.committed_voters;
            if voters.has_retired(from, hello.disk, hello.generation) {
                shared.send(from, &Message::Retired(hello.disk));
            }
        }
        let (is_seeking, quarantined_term) = (!hello.is_following, hello.quarantined_term);
        let is_new = shared.hellos.insert(from, hello).map(|it| it.session)
            != Some(shared.hellos[&from].session);
        let is_related = shared.is_related(from);
        match (&mut self.phase, &mut shared.following) {
            (Phase::Discovering(discovery), _) => {
                discovery.heard.insert(from);
                // A node begins a new session when its operator's call ends.
                discovery
                    .forced
                    .take_if(|(caller, _)| *caller == from && is_new);
                if is_new && shared.log.is_empty() {
                    // The member may have changed its settings for the first start. The time for a
                    // proposal begins now.
                    self.note_progress(shared);
                }
                self.propose_term(shared)
            }
            // The proposer has given up its vote.
            (Phase::Voting(it), _) if it.proposer == from && is_new && is_seeking => {
                Some(Transition::Retry)
            }
            (_, Some(it)) if it.is_sequencer => {
                (is_related && is_superseded).then_some(Transition::Discover)
            }
            (_, Some(it)) if quarantined_term == Some(it.term) => {
                Some(Transition::GiveUpSequencer(quarantined_term))
            }
            (_, Some(it)) if is_seeking && from == it.sequencer => Some(Transition::Discover),
            // The member may have lost the sequencer for a reason that concerns all.
            (_, Some(it)) if is_seeking && is_related => {
                it.probes.request();
                None
            }
            _ => None,
        }
    }

    /// Proposes a term if this member has the most complete log.
    pub(super) fn propose_term(&mut self, shared: &mut Shared) -> Option<Transition> {
        let Phase::Discovering(discovery) = &mut self.phase else {
            return None;
        };
        discovery.grace.take_if(|end| *end <= shared.now);
        let (may_hurry, term) = (discovery.grace.is_none(), next_term(shared));
        let election = self
            .election(shared)
            .filter(|it| it.proposer == shared.config.me)?;
        // A first start waits for all members, since any of them may know of an earlier first
        // start.
        if (self.has_heard_all(shared) || may_hurry && !election.founds())
            && let Ok(mandate) = election.mandate()
        {
            let proposal = election.proposal(mandate, term, shared.zero_since_1970 + shared.now);
            return Some(Transition::Vote(shared.config.me, Box::new(proposal)));
        }
        None
    }

    /// Begins the vote on a proposal, after the last term has ended.
    pub(super) fn begin_vote(
        &mut self,
        shared: &mut Shared,
        proposer: u32,
        proposal: &Proposal,
    ) -> Option<Transition> {
        self.note_progress(shared);
        self.phase = Phase::Voting(Box::new(Ballot::new(proposer, proposal.clone())));
        if proposer != shared.config.me {
            return Some(Transition::Promise);
        }
        assert_eq!(proposal.last, shared.log.last(), "another log is proposed");
        let message = Message::Proposal(Box::new(proposal.clone()));
        for node in proposal
            .voters
            .nodes()
            .into_iter()
            .filter(|node| *node != proposer)
        {
            shared.send(node, &message);
        }
        self.promise_if_decisive(shared)
    }

    /// Makes the proposer's own promise once nothing else is missing. A proposer that fails can
    /// then still follow the present term.
    fn promise_if_decisive(&self, shared: &Shared) -> Option<Transition> {
        if let Phase::Voting(ballot) = &self.phase
            && shared.log.promised < ballot.proposal.term
            && ballot.only_lacks(
                shared.config.me,
                shared.disk,
                shared.log.condition != LogCondition::Damaged,
            )
        {
            return Some(Transition::Promise);
        }
        None
    }

    /// Promises to follow a proposed term, if the proposer's log is at least as complete as this
    /// member's log.
    pub(super) fn on_proposal(
        &self,
        shared: &Shared,
        from: u32,
        proposal: Box<Proposal>,
    ) -> Option<Transition> {
        let (proposed, own) = (
            (proposal.history.forced, proposal.last),
            (shared.log.history.forced, shared.log.last()),
        );
        // Of two proposers with equal logs, only one must give way.
        let is_outbid = matches!(&self.phase, Phase::Voting(it) if it.proposal.term > proposal.term && proposed == own);
        if is_for_this_member(shared, &proposal)
            && proposal.voters.has_vote(shared.config.me, shared.disk)
            && proposal.term > shared.log.promised
            && (shared.log.is_empty() || proposed >= own)
            && !is_outbid
            // The proposer has found no majority, but there has been one since.
            && !(proposal.needs_all && shared.following.as_ref().is_some())
        {
            return Some(Transition::Vote(from, proposal));
        }
        None
    }

    /// Stores the promise to follow no term before the proposed one.
    pub(super) fn promise(&mut self, shared: &mut Shared) -> Option<Transition> {
        let Phase::Voting(ballot) = &mut self.phase else {
            return None;
        };
        let Proposal {
            history,
            term,
            last,
            ..
        } = ballot.proposal;
        // Either way, the next record has the promise.
        ballot.promise = Some(shared.saves.issued + 1);
        if last.index == 0 {
            (shared.log.history, shared.log.promised) = (history, term);
            // Nothing was committed before a first start, so nothing can be lost. But the proposal
            // may be an old one, so a damaged log stays damaged.
            if shared.log.condition != LogCondition::Damaged {
                shared.log.condition = LogCondition::Sound;
            }
            return Some(Transition::DropLog);
        }
        shared.save(Change::Promise(term));
        None
    }

    /// Sends this member's promise once it is stored.
    pub(super) fn send_promise(&mut self, shared: &mut Shared) -> Option<Transition> {
        let Phase::Voting(ballot) = &mut self.phase else {
            return None;
        };
        ballot.promise.take_if(|id| *id <= shared.saves.done)?;
        let (to, term, disk) = (ballot.proposer, ballot.proposal.term, shared.disk);
        let is_witness = shared.log.condition != LogCondition::Damaged;
        self.note_progress(shared);
        if to == shared.config.me {
            self.on_promised(shared, (to, disk), term, is_witness)
        } else {
            shared.send(
                to,
                &Message::Promised {
                    term,
                    disk,
                    is_witness,
                },
            );
            None
        }
    }

    /// Counts a voter's promise, and begins the term once enough voters have promised.
    pub(super) fn on_promised(
        &mut self,
        shared: &Shared,
        (from, disk): (u32, DiskId),
        term: Term,
        is_witness: bool,
    ) -> Option<Transition> {
        if let Phase::Voting(ballot) = &mut self.phase
            && (ballot.proposer, ballot.proposal.term) == (shared.config.me, term)
        {
            if ballot.on_promised(from, disk, is_witness) {
                let proposal = ballot.proposal.clone();
                return Some(Transition::Lead(Box::new(proposal)));
            }
            return self.promise_if_decisive(shared);
        }
        None
    }

    /// Returns true if this member should follow the term to which a sequencer has admitted it,
    /// because the admission isn't outdated.
    pub(super) fn accepts_admission(
        &self,
        shared: &mut Shared,
        from: u32,
        admission: &Admission,
    ) -> bool {
        let proposal = &admission.proposal;
        if proposal.term < shared.log.promised || !is_for_this_member(shared, proposal) {
            return false;
        }
        if admission.session != shared.session {
            // The sequencer has an outdated hello. Its last entry may be older than what this
            // member has acknowledged since.
            shared.send_hello(from);
            return false;
        }
        // A sequencer that was given up mustn't break off the vote on its successor by coming back
        // for a moment.
        shared.quarantined_term != Some(proposal.term)
            && self
                .ballot()
                .is_none_or(|it| it.proposal.term <= proposal.term)
    }

    /// Takes an operator's choice of voters into the present exchange of hellos.
    pub(super) fn force(
        &mut self,
        shared: &mut Shared,
        caller: u32,
        voters: BTreeSet<u32>,
    ) -> Option<Transition> {
        self.note_progress(shared);
        if let Phase::Discovering(discovery) = &mut self.phase {
            discovery.forced = Some((caller, voters));
        }
        self.propose_term(shared)
    }

    /// Returns true if this member expects a new term to begin, so that the election's timeout
    /// applies.
    fn expects_new_term(&self, shared: &Shared, is_handing_over: bool) -> bool {
        match &self.phase {
            Phase::Detached | Phase::Stopped => false,
            Phase::Discovering(_) => {
                shared.quarantined_term.is_some()
                    || self.election(shared).is_some() && self.unavailability(shared).is_none()
            }
            Phase::Voting(_) => true,
            Phase::Following => is_handing_over,
        }
    }

    pub(super) fn poll_timeout(&self, shared: &Shared, is_handing_over: bool) -> Option<Duration> {
        let grace = match &self.phase {
            Phase::Discovering(discovery) => discovery.grace,
            _ => None,
        };
        let retry = self
            .expects_new_term(shared, is_handing_over)
            .then_some(self.retry_at);
        grace.into_iter().chain(retry).min()
    }

    pub(super) fn on_timeout(
        &mut self,
        shared: &mut Shared,
        is_handing_over: bool,
    ) -> Option<Transition> {
        if let Some(vote) = self.propose_term(shared) {
            return Some(vote);
        }
        if shared.now < self.retry_at || !self.expects_new_term(shared, is_handing_over) {
            return None;
        }
        if matches!(&self.phase, Phase::Voting(it) if it.promise.is_some() && it.proposer != shared.config.me)
        {
            // Another attempt would only give this member's disk more to do.
            self.note_progress(shared);
            return None;
        }
        self.failed_attempts += 1;
        self.expired_timeout = self.timeout;
        // A member that hangs sends no new hello, so it isn't chosen again.
        Some(Transition::Retry)
    }
}

/// Returns a term after all that this member knows of.
fn next_term(shared: &mut Shared) -> Term {
    let related = shared
        .hellos
        .iter()
        .filter(|(_, it)| !shared.is_unrelated(it));
    let promised = related.map(|(_, it)| it.promised);
    let number = promised.fold(shared.log.promised, Term::max).number + 1;
    let nonce = shared.random();
    Term { number, nonce }
}

/// Returns false for the proposal of another history. A member with an empty log joins the history
/// that has the most members.
fn is_for_this_member(shared: &Shared, proposal: &Proposal) -> bool {
    let (id, count) = (proposal.history.id, |id| members_of(&shared.hellos, id));
    let Some(own) = shared.history_id() else {
        let mut ids = shared.hellos.values().filter_map(Hello::id);
        return ids.all(|other| count(other) <= count(id));
    };
    own == id && (proposal.history.forced >= shared.log.history.forced || shared.log.is_empty())
}

/// Proposes that this member is the sequencer of the next term, without an exchange of hellos. Its
/// log has all of the present term.
pub(super) fn propose_next_term(shared: &mut Shared) -> Transition {
    if shared.log.is_empty() || shared.log.last() != shared.tail.end() {
        return Transition::Discover;
    }
    let proposal = Proposal {
        history: shared.log.history,
        term: next_term(shared),
        last: shared.log.last(),
        voters: shared.logged_voters(),
        needs_all: false,
    };
    Transition::Vote(shared.config.me, Box::new(proposal))
}
