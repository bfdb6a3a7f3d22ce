//! Terms: the members exchange hellos, agree on a log, and follow it.
//!
//! Only a majority has to answer. All members see the same messages in the same order, so a slow one later comes to the same term.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use core::mem::replace;
use core::time::Duration;

use super::{Phase, Replica};
use crate::State;
use crate::election::{Ballot, Election, members_of};
use crate::following::Following;
use crate::log::{Change, EntryKind, Term, Trust};
use crate::message::{Hello, Message, Proposal, Reason};
use crate::output::{Output, Stranger};

/// Time for the hellos of all members, after which those of a majority suffice.
const GRACE: Duration = Duration::from_millis(100);
/// Time without progress after which the members begin again. It doubles with each failed attempt, at most [`DOUBLINGS_MAX`] times.
const TIMEOUT: Duration = Duration::from_secs(2);
const DOUBLINGS_MAX: u32 = 5;

/// The exchange of hellos.
#[derive(Debug)]
pub(super) struct Discovery {
    /// Until when the proposer waits for all members; `None` afterwards.
    grace: Option<Duration>,
    has_proposed: bool,
    /// The voters that an operator has chosen.
    forced: Option<BTreeSet<u32>>,
    /// True if others have stored entries meanwhile. They may follow a term whose beginning this member has missed.
    sees_term: bool,
}

impl<S: State> Replica<S> {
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
            voters: self.voters.clone(),
            version: self.config.version,
            commands: self.config.commands,
        };
        self.send(&Message::Hello(hello));
    }

    pub(super) fn note_progress(&mut self, now: Duration) {
        self.retry_at = now + TIMEOUT * (1 << self.failed_attempts.min(DOUBLINGS_MAX));
    }

    /// Returns the id of the history that this member has, or is about to get.
    fn history_id(&self) -> Option<u64> {
        match &self.phase {
            Phase::Following(_) => Some(self.log.history.id),
            _ => (!self.log.is_empty()).then_some(self.log.history.id),
        }
    }

    pub(super) fn election(&self) -> Option<Election<'_>> {
        let Phase::Discovering(discovery) = &self.phase else {
            return None;
        };
        Election::new(&self.hellos, self.history_id(), discovery.forced.as_ref())
    }

    pub(super) fn on_hello(&mut self, now: Duration, from: u32, hello: Hello) {
        // A member gives up its lease before it sends a hello.
        self.leases.revoke(from);
        let is_related = hello.id().is_some() && hello.id() == self.history_id();
        if is_related
            && hello.history.forced > self.log.history.forced
            && !hello.voters.contains(&self.config.me)
        {
            return self.stop(Stranger::ShutOut);
        }
        self.hellos.insert(from, hello);
        self.propose_term(now);
        self.send_promise(now);
    }

    /// A member has stored entries of a term that this one doesn't follow.
    pub(super) fn on_other_term(&mut self, from: u32, term: Term) {
        // Its messages of the last term come before its hello.
        let is_related = self
            .hellos
            .get(&from)
            .is_some_and(|it| it.id().is_none() || it.id() == self.history_id());
        if let Phase::Discovering(discovery) = &mut self.phase {
            discovery.sees_term |= is_related && term > self.log.promised;
        }
    }

    fn stop(&mut self, why: Stranger) {
        self.on_break();
        self.outputs.push_back(Output::Stranger(why));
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
        if let Ok(needs_all) = election.needs_all(self.config.is_volatile) {
            let proposal = election.proposal(needs_all, self.log.promised, nonce);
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

    /// Returns false for the proposal of another history. Of two histories, the one with fewer members stops.
    fn is_for_this_member(&mut self, proposal: &Proposal) -> bool {
        let (id, count) = (proposal.history.id, |id| members_of(&self.hellos, id));
        let Some(own) = self.history_id() else {
            let mut ids = self.hellos.values().filter_map(Hello::id);
            return ids.all(|other| count(other) <= count(id));
        };
        if own == id {
            return proposal.history.forced >= self.log.history.forced || self.log.is_empty();
        }
        if self.log.is_empty() {
            return false;
        }
        // Members that haven't answered yet may be on this side.
        let ours = count(own) + self.members.len().saturating_sub(self.hellos.len());
        if (count(id), proposal.voters.len(), id) > (ours, self.voters.len(), own) {
            self.stop(Stranger::Unrelated);
        }
        false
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
            let Proposal { history, term, .. } = ballot.proposal;
            let is_witness = self.log.trust == Trust::Sound && self.log.history == history;
            self.send(&Message::Promised { term, is_witness });
        }
    }

    pub(super) fn on_promised(&mut self, now: Duration, from: u32, term: Term, is_witness: bool) {
        if let Phase::Voting(ballot) = &mut self.phase
            && ballot.proposal.term == term
            && ballot.on_promised(from, is_witness)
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
        let mut following = Following::new(term, last.index + 1, proposer);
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
        self.resend_commands();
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
        self.hellos.retain(|_, hello| {
            hello.id().is_some() && id.or(own).is_some() && hello.id() != id.or(own)
        });
        self.discover(now, forced);
    }

    /// Lets these members go on as the only voters, from the most complete log among the present members. [`Output::Voters`] reports
    /// success. Does nothing while a majority follows a term.
    ///
    /// Commands that only absent or damaged logs had are lost. Earlier voters that return are [shut out](Stranger::ShutOut).
    pub fn force(&mut self, voters: BTreeSet<u32>) {
        if !voters.is_empty() {
            self.reported_voters.clear();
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
