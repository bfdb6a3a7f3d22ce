//! Terms: the members exchange hellos, agree on a log, and follow it.
//!
//! Only a majority has to answer. All members see the same messages in the same order, so a slow one later comes to the same term.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use core::mem::replace;
use core::time::Duration;

use super::{Phase, Replica};
use crate::election::{Ballot, Election, Obstacle, members_of};
use crate::following::Following;
use crate::founding::{Consent, Creation};
use crate::log::{Change, EntryKind, Term, Trust};
use crate::message::{Hello, Message, Proposal, Reason};
use crate::output::{Output, Stop};
use crate::voter::{DiskId, Voters};

/// Time for the hellos of all members, after which those of a majority suffice.
const GRACE: Duration = Duration::from_millis(100);
/// Time without progress after which the members begin again. It doubles with each failed attempt, at most [`DOUBLINGS_MAX`] times.
const TIMEOUT: Duration = Duration::from_secs(2);
const DOUBLINGS_MAX: u32 = 5;

/// The exchange of hellos.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Discovery {
    /// Until when the proposer waits for all members; `None` afterwards.
    grace: Option<Duration>,
    has_proposed: bool,
    /// The voters that an operator has chosen.
    forced: Option<BTreeSet<u32>>,
    /// True if others have stored entries meanwhile. They may follow a term whose beginning this member has missed.
    sees_term: bool,
}

impl Replica {
    /// Starts to agree on a term with the present members.
    pub(super) fn discover(&mut self, now: Duration, forced: Option<BTreeSet<u32>>) {
        self.on_break();
        self.phase = Phase::Discovering(Discovery {
            grace: Some(now + GRACE),
            has_proposed: false,
            forced,
            sees_term: false,
        });
        self.note_progress(now);
        let hello = Hello {
            history: self.log.history,
            promised: self.log.promised,
            last: self.log.last(),
            trust: self.log.trust,
            disk: self.disk,
            generation: self.log.generation,
            voters: self.voters.clone(),
            are_nodes_committed: self.committed_voters.nodes() == self.voters.nodes(),
            consent: self.config.consent,
            version: self.config.version,
            commands: self.config.commands,
        };
        self.send(&Message::Hello(Box::new(hello)));
    }

    /// Changes whether this member takes part in a first start. Returns true if that is news.
    pub fn set_consent(&mut self, now: Duration, consent: Consent) -> bool {
        let is_news = replace(&mut self.config.consent, consent) != consent;
        if is_news {
            self.repeat_first_hello(now);
        }
        is_news
    }

    /// Tells the members of new settings, if these matter for a first start that is still ahead.
    pub(super) fn repeat_first_hello(&mut self, now: Duration) {
        if self.log.is_empty() && matches!(self.phase, Phase::Discovering(_)) {
            self.discover(now, None);
        }
    }

    /// Returns the creation that the caller should record, in place of the record that it has passed to [`Replica::set_creation`].
    /// Only one member returns a creation.
    ///
    /// A record is only replaced if all voters are present, and none has a log: an operator has then deleted the replica.
    pub fn proposed_creation(&self) -> Option<Creation> {
        if let Phase::Following(following) = &self.phase {
            // An operator has forced the first start. Without a record, a majority of empty logs could create the replica again.
            let is_unrecorded = self.config.needs_creation && self.config.creation.is_none();
            let is_due = is_unrecorded && following.proposer == self.config.me && self.serves();
            return is_due.then(|| Creation {
                history: self.log.history.id,
                voters: self.voters.clone(),
            });
        }
        // Any member may have a log.
        let has_all = self.hellos.len() == self.members.len();
        let election = self.election().filter(|it| it.proposer == self.config.me)?;
        if !has_all || election.mandate() != Err(Obstacle::NotCreated) {
            return None;
        }
        Some(Creation {
            history: self.random,
            voters: election.founders().ok()?,
        })
    }

    /// Passes the agreed record of the replica's creation; see [`Config::with_recorded_creation`](crate::Config::with_recorded_creation).
    pub fn set_creation(&mut self, now: Duration, creation: Creation) {
        if self.config.creation.as_ref() != Some(&creation) {
            self.config.creation = Some(creation);
            self.note_progress(now);
            self.propose_term(now);
        }
    }

    /// Returns the history in the record that [`Replica::set_creation`] has passed.
    pub fn recorded_history(&self) -> Option<u64> {
        self.config.creation.as_ref().map(|it| it.history)
    }

    /// Returns the members, without those whose logs are from another first start, and those whose disks are retired.
    pub fn related_members(&self) -> BTreeSet<u32> {
        let mut members = self.members.clone();
        members.retain(|node| !self.is_unrelated_member(*node) && !self.is_retired_member(*node));
        members
    }

    /// Returns true if a member's last hello has shown a retired disk. Such a member usually stops. But if this member is its clone, it
    /// stays in the group, and takes part in nothing.
    fn is_retired_member(&self, node: u32) -> bool {
        let (hello, voters) = (self.hellos.get(&node), &self.committed_voters);
        hello.is_some_and(|it| voters.has_retired(node, it.disk, it.generation))
    }

    fn is_unrelated(&self, hello: &Hello) -> bool {
        let ids = hello.id().zip(self.history_id());
        ids.is_some_and(|(other, own)| other != own)
    }

    /// Returns true if this member may be an original, and the hello's sender a clone of the whole cluster.
    ///
    /// Copies of all disks retire the originals among themselves, in a forced term. Nothing shows whether the cluster was moved or cloned.
    /// So a disk that this log doesn't know as a voter must not disable this member. After a move, the originals are off, and lack a majority.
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

    /// Returns true for a message that would disturb this member, and that a clone may have sent. A clone's history has the same id.
    pub(super) fn may_be_from_clone(&self, from: u32, message: &Message) -> bool {
        // A message from before the last change of the members comes ahead of its sender's hello.
        let (is_unknown, is_unrelated) = (!self.hellos.contains_key(&from), || {
            self.is_unrelated_member(from)
        });
        match message {
            Message::Retired(_) => is_unknown || is_unrelated(),
            Message::Proposal(it) => {
                is_unknown && it.history.forced > self.log.history.forced || is_unrelated()
            }
            Message::Restart(..) => is_unrelated(),
            _ => false,
        }
    }

    /// Returns true if a member's last hello has shown a log from another first start, or from a clone.
    fn is_unrelated_member(&self, node: u32) -> bool {
        self.hellos
            .get(&node)
            .is_some_and(|it| self.is_unrelated(it))
    }

    /// Returns the latest voters in the log, or else the first voters.
    pub(super) fn logged_voters(&self) -> Voters {
        let first = || Voters::first(self.config.voters.iter().map(|node| (*node, None)));
        self.log.voters().map_or_else(first, Voters::clone)
    }

    pub(super) fn note_progress(&mut self, now: Duration) {
        self.retry_at = now + TIMEOUT * (1 << self.failed_attempts.min(DOUBLINGS_MAX));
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
            &self.hellos,
            self.history_id(),
            discovery.forced.as_ref(),
            &self.config,
        )
    }

    pub(super) fn on_hello(&mut self, now: Duration, from: u32, mut hello: Hello) {
        // A member gives up its lease before it sends a hello.
        self.leases.revoke(from, hello.disk);
        if self.is_from_clone(from, &hello) {
            // A clone is an installation of its own. This gives its history an id of its own, among this member's hellos.
            hello.history.id ^= hello.history.forced.nonce | 1;
        }
        if self.is_unrelated(&hello) {
            self.outputs.push_back(Output::Unrelated(from));
        } else if hello.id().is_some() && self.history_id().is_some() {
            let has_voted = self.log.generation.is_some();
            if hello.history.forced > self.log.history.forced
                && has_voted
                && !hello.voters.has_vote(self.config.me, self.disk)
            {
                return self.stop(Stop::ShutOut);
            }
            // A retired disk is told at once, as no term may begin while it stands in the place of its successor.
            let voters = &self.committed_voters;
            if voters.has_retired(from, hello.disk, hello.generation) {
                self.send(&Message::Retired(hello.disk));
            }
        }
        if self.hellos.insert(from, hello).is_some() && self.log.is_empty() {
            // The member has changed its settings for the first start. The time for a proposal begins now.
            self.note_progress(now);
        }
        self.propose_term(now);
        self.send_promise(now);
    }

    /// A member has stored entries of a term that this one doesn't follow.
    pub(super) fn on_other_term(&mut self, from: u32, term: Term) {
        // Its messages of the last term come before its hello.
        let is_related = self
            .hellos
            .get(&from)
            .is_some_and(|it| it.id().is_none() || it.id() == self.history_id())
            && !self.is_retired_member(from);
        if let Phase::Discovering(discovery) = &mut self.phase {
            discovery.sees_term |= is_related && term > self.log.promised;
        }
    }

    pub(super) fn stop(&mut self, why: Stop) {
        self.on_break();
        self.outputs.push_back(Output::Stop(why));
    }

    /// Proposes a term if this member has the most complete log.
    fn propose_term(&mut self, now: Duration) {
        let nonce = self.random();
        let Phase::Discovering(discovery) = &mut self.phase else {
            return;
        };
        discovery.grace.take_if(|end| *end <= now);
        let (may_hurry, has_proposed) = (discovery.grace.is_none(), discovery.has_proposed);
        let has_all = self.hellos.len() == self.members.len();
        let Some(election) = self.election().filter(|it| it.proposer == self.config.me) else {
            return;
        };
        // Any member may know of an earlier first start.
        if has_proposed || !has_all && (!may_hurry || election.founds()) {
            return;
        }
        if let Ok(mandate) = election.mandate() {
            let proposal = election.proposal(mandate, self.log.promised, nonce);
            // This member's hello may be from before its last term.
            if proposal.last != self.log.last() {
                return;
            }
            self.send(&Message::Proposal(proposal));
            if let Phase::Discovering(discovery) = &mut self.phase {
                discovery.has_proposed = true;
            }
        }
    }

    pub(super) fn on_proposal(&mut self, now: Duration, from: u32, proposal: Proposal) {
        if !self.is_for_this_member(&proposal) {
            return;
        }
        match &self.phase {
            Phase::Discovering(_) => {}
            Phase::Voting(ballot) if ballot.proposal.term < proposal.term => {}
            _ => return,
        }
        self.note_progress(now);
        let mut ballot = Ballot::new(from, proposal);
        let Proposal {
            history,
            term,
            last,
            ..
        } = ballot.proposal;
        let is_complete = self.log.is_empty()
            || (history.forced, last) >= (self.log.history.forced, self.log.last());
        if term > self.log.promised && is_complete {
            if last.index == 0 {
                // Nothing was committed before, so nothing is lost.
                (self.log.history, self.log.trust, self.log.promised) =
                    (history, Trust::Sound, term);
                self.drop_log();
            } else {
                self.save(Change::Promise(term));
            }
            ballot.promise = Some(self.saves.issued);
        }
        self.phase = Phase::Voting(Box::new(ballot));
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

    /// Sends this member's promise once it is stored, and no other node holds a lease from it: that node might miss the new term.
    pub(super) fn send_promise(&mut self, now: Duration) {
        let Phase::Voting(ballot) = &mut self.phase else {
            return;
        };
        let is_leased = self.leases.holders(now).next().is_some();
        if ballot
            .promise
            .take_if(|id| *id <= self.saves.done && !is_leased)
            .is_some()
        {
            let promised = Message::Promised {
                term: ballot.proposal.term,
                disk: self.disk,
                is_witness: self.log.trust != Trust::Damaged,
            };
            self.send(&promised);
        }
    }

    pub(super) fn on_promised(
        &mut self,
        now: Duration,
        (from, disk): (u32, DiskId),
        term: Term,
        is_witness: bool,
    ) {
        if let Phase::Voting(ballot) = &mut self.phase
            && ballot.proposal.term == term
            && ballot.on_promised(from, disk, is_witness)
            && let Phase::Voting(ballot) = replace(&mut self.phase, Phase::Detached)
        {
            if self.log.promised > term {
                // The proposer didn't know of this promise.
                self.discover(now, None);
                self.send(&Message::Restart(self.history_id(), Reason::LeftOut));
            } else {
                self.follow(now, ballot.proposer, ballot.proposal);
            }
        }
    }

    /// Follows a term that a majority has agreed to.
    fn follow(&mut self, now: Duration, proposer: u32, proposal: Proposal) {
        let Proposal {
            history,
            term,
            last,
            voters,
            ..
        } = proposal;
        if self.log.promised < term {
            self.save(Change::Promise(term));
        }
        if self.log.history != history {
            if self.log.history.id != history.id {
                self.drop_log();
            }
            self.save(Change::Trust(history, self.log.trust.min(Trust::Blank)));
        }
        let applied = self
            .log
            .position(self.known_committed())
            .unwrap_or_default();
        if applied > last || applied.index > last.index {
            self.diverge();
        }
        if self.log.base.is_some() && (last.index == 0 || self.log.is_empty()) {
            // This first state may be from an attempt at the first start that has failed.
            self.drop_log();
        }
        let mut following = Following::new(term, last.index + 1, proposer);
        following.note_disk(self.config.me, self.disk);
        // The first state is the proposer's.
        following.is_matched =
            self.log.contains(last) || last.index == 0 && proposer == self.config.me;
        if following.is_matched && self.log.last() != last {
            self.save(Change::Truncate(last.index));
        }
        self.tail.resume(last);
        self.voters.clone_from(&voters);
        self.phase = Phase::Following(Box::new(following));
        self.note_progress(now);
        self.append(EntryKind::Voters(voters));
        self.on_reminder(now);
        self.resume_commands();
    }

    pub(super) fn on_restart(&mut self, now: Duration, id: Option<u64>, reason: Reason) {
        let own = self.history_id();
        let (term, is_established) = match &self.phase {
            Phase::Voting(ballot) => (Some(ballot.proposal.term), false),
            Phase::Following(following) => (Some(following.term), following.is_established()),
            Phase::Discovering(_) | Phase::Detached => (None, false),
        };
        let forced = match reason {
            _ if id.is_some() && own.is_some() && id != own => return,
            Reason::Timeout(of) if of == term && !is_established => None,
            Reason::Force(voters) if !is_established => Some(voters),
            Reason::LeftOut => None,
            Reason::Timeout(_) | Reason::Force(_) => return,
        };
        self.failed_attempts += 1;
        // A member that hangs sends no new hello, so it isn't chosen again.
        // The members that ignore this message keep their hellos.
        let voters = &self.committed_voters;
        self.hellos.retain(|node, hello| {
            hello.id().is_some() && id.or(own).is_some() && hello.id() != id.or(own)
                || voters.has_retired(*node, hello.disk, hello.generation)
        });
        self.discover(now, forced);
    }

    /// Lets these members go on as the only voters, from the most complete log among the present members. [`Output::Voters`] reports
    /// success. Does nothing while a majority follows a term.
    ///
    /// Commands that only absent or damaged logs had are lost. Earlier voters that return are [shut out](Stop::ShutOut).
    pub fn force(&mut self, voters: BTreeSet<u32>) {
        if !voters.is_empty() {
            self.are_voters_reported = false;
            self.send(&Message::Restart(self.history_id(), Reason::Force(voters)));
        }
    }

    /// Returns true if a term could begin, or has begun, but no majority has stored its first entry.
    fn is_stuck(&self) -> bool {
        match &self.phase {
            Phase::Detached => false,
            Phase::Discovering(discovery) => {
                discovery.sees_term || self.election().is_some() && self.obstacle().is_none()
            }
            Phase::Voting(_) => true,
            Phase::Following(following) => !following.is_established(),
        }
    }

    pub(super) fn term_timeout(&self) -> Option<Duration> {
        let step = match &self.phase {
            Phase::Discovering(discovery) => discovery.grace,
            Phase::Voting(ballot) if ballot.promise.is_some() => self.leases.next_expiry(),
            _ => None,
        };
        step.into_iter()
            .chain(self.is_stuck().then_some(self.retry_at))
            .min()
    }

    pub(super) fn on_term_timeout(&mut self, now: Duration) {
        self.propose_term(now);
        self.send_promise(now);
        if now < self.retry_at || !self.is_stuck() {
            return;
        }
        self.note_progress(now);
        let reason = match &self.phase {
            Phase::Discovering(discovery) if discovery.sees_term => Reason::LeftOut,
            // Another attempt would only give this member's disk more to do.
            _ if self.saves.done < self.saves.issued => return,
            Phase::Voting(ballot) => Reason::Timeout(Some(ballot.proposal.term)),
            Phase::Following(following) => Reason::Timeout(Some(following.term)),
            Phase::Discovering(_) | Phase::Detached => Reason::Timeout(None),
        };
        self.send(&Message::Restart(self.history_id(), reason));
    }
}
