//! Carries out the [transitions](Transition) that the parts of a replica return.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::Replica;
use super::follower::Follower;
use super::sequencing::Sequencer;
use super::terms;
use super::transition::Transition;
use crate::Failure;
use crate::following::Following;
use crate::format::message::{Admission, Proposal};
use crate::format::stored::{Change, Doubt, LogCondition, Term};
use crate::output::{CommandExcerpt, Output};

impl Replica {
    /// Carries out a transition, and the transitions that follow from it.
    pub(super) fn carry_out(&mut self, mut next: Option<Transition>) {
        while let Some(transition) = next.take() {
            match transition {
                Transition::Discover | Transition::Retry => {
                    self.end_term();
                    next = self.elector.begin_discovery(
                        &mut self.shared,
                        matches!(transition, Transition::Discover),
                    );
                }
                Transition::GiveUpSequencer(quarantined_term) => {
                    next = self.give_up_sequencer(quarantined_term);
                }
                Transition::ProposeNextTerm => {
                    next = Some(terms::propose_next_term(&mut self.shared));
                }
                Transition::Vote(proposer, proposal) => {
                    self.end_term();
                    next = self
                        .elector
                        .begin_vote(&mut self.shared, proposer, &proposal);
                }
                Transition::Promise => next = self.elector.promise(&mut self.shared),
                Transition::Lead(proposal) => {
                    let admission = Sequencer::own_admission(&mut self.shared, &proposal);
                    next = self.follow(self.shared.config.me, admission);
                }
                Transition::Load => {
                    self.digests.clear();
                    self.comparisons.forget_running();
                    self.donor.archive.clear();
                    self.applier.load(&mut self.shared);
                }
                Transition::DropLog => self.drop_log(),
                Transition::Diverge => {
                    self.shared.outputs.push_back(Output::Diverged);
                    self.commands.begin_session(&mut self.shared);
                    next = self.lose_state();
                }
                Transition::Stop(why) => {
                    self.end_term();
                    self.elector.stop();
                    self.shared.outputs.push_back(Output::Stop(why));
                }
            }
        }
    }

    /// Leaves the present term, if any.
    fn end_term(&mut self) {
        if self.shared.following.take().is_some() {
            // The latest change may not have reached the log.
            self.shared.voters = self.shared.logged_voters();
        }
        (self.sequencer, self.follower, self.shared.quarantined_term) =
            (None, Follower::default(), None);
        self.reads.on_term_end();
        self.catch_up.cancel_fetch();
        self.donor.interrupt(&mut self.shared);
        // The pending commands are resent in the next term.
        self.commands.drop_batch();
    }

    fn give_up_sequencer(&mut self, quarantined_term: Option<Term>) -> Option<Transition> {
        if let Some(following) = self.shared.following.as_ref() {
            self.shared
                .damping
                .avoid_sequencer(self.shared.now, following.sequencer);
            if self.shared.members.contains(&following.sequencer) {
                self.shared.damping.on_alarm(self.shared.now);
            }
        }
        self.end_term();
        self.shared.quarantined_term = quarantined_term;
        self.elector.begin_discovery(&mut self.shared, false)
    }

    /// Follows a term that a majority has agreed to. The member may have followed the same term
    /// before.
    pub(super) fn follow(&mut self, sequencer: u32, admission: Admission) -> Option<Transition> {
        let Proposal {
            history,
            term,
            last,
            ..
        } = admission.proposal;
        let was_following = self
            .shared
            .following
            .as_ref()
            .is_some_and(|it| it.term == term);
        self.end_term();
        if self.shared.log.promised < term {
            self.shared.save(Change::Promise(term));
        }
        if self.shared.log.history != history {
            if self.shared.log.history.id != history.id {
                self.drop_log();
            }
            self.shared.save(Change::Condition(
                history,
                self.shared.log.condition.min(LogCondition::Blank),
            ));
        }
        // Only the sequencer makes entries of this term, so a log that ends in one is a beginning
        // of the term's log.
        let is_in_term = self.shared.log.last().term == term;
        let applied = self
            .shared
            .log
            .position(self.shared.known_committed())
            .unwrap_or_default();
        // This member has entries that it knew as committed, and the new term's log lacks them.
        if !is_in_term && (applied > last || applied.index > last.index) {
            return Some(Transition::Diverge);
        }
        if !is_in_term
            && self.shared.log.base.is_some()
            && (last.index == 0 || self.shared.log.is_empty())
        {
            // This first state may be from an attempt at the first start that has failed.
            self.drop_log();
        }
        let proposal = admission.proposal.clone();
        self.follower = Follower::begin(&mut self.shared, sequencer, admission);
        self.elector.on_following();
        self.catch_up.on_following(&self.shared);
        self.health.on_sequencer(&mut self.shared, sequencer);
        if !was_following {
            let nodes: Vec<u32> = self.shared.links.nodes().collect();
            for node in nodes {
                self.shared.send_hello(node);
            }
        }
        if self.shared.is_sequencer() {
            self.sequencer = Some(Sequencer::begin(&mut self.shared, proposal));
        }
        // The sequencer has forgotten this member's earlier requests.
        self.commands.resume(&mut self.shared);
        if let Some((CommandExcerpt { index, .. }, Failure::Panicked)) = self.shared.progress.stall
        {
            self.applier.report_panic(&mut self.shared, index);
        }
        None
    }

    /// Handles an operator's decision on node `caller` that these voters go on alone.
    pub(super) fn on_force(&mut self, caller: u32, voters: BTreeSet<u32>) {
        if self
            .shared
            .following
            .as_ref()
            .is_some_and(Following::is_established)
            || self
                .elector
                .ballot()
                .is_some_and(|it| it.proposal.needs_all)
        {
            return;
        }
        self.carry_out((!self.elector.is_discovering()).then_some(Transition::Discover));
        let vote = self.elector.force(&mut self.shared, caller, voters);
        self.carry_out(vote);
    }

    /// Marks the log as damaged and empties it, so that the state is fetched from another member.
    pub(super) fn lose_state(&mut self) -> Option<Transition> {
        self.shared.log.condition = LogCondition::Damaged;
        self.drop_log();
        (self.shared.progress.is_invalid, self.shared.progress.stall) = (true, None);
        // The entries that are still being written are lost too, so they must not be acknowledged.
        for save in &mut self.shared.saves.pending {
            save.stores = None;
        }
        // The new hello voids this member's reports, and its part in a vote.
        self.elector.is_running().then_some(Transition::Discover)
    }

    /// Empties the log, and forgets the snapshots that are in progress.
    fn drop_log(&mut self) {
        self.comparisons.doubt = Doubt::None;
        self.shared.rebase(None);
        self.applier.reset(&mut self.shared);
        self.catch_up.clear();
        self.donor.clear(&mut self.shared);
    }
}
