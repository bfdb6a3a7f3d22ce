//! The calls of the program and its operators. Each goes to the part of the replica that it
//! concerns.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::mem::replace;
use core::time::Duration;

use super::Replica;
use super::applying::Backup;
use super::transition::Transition;
use crate::format::message::{Consent, Message, Request};
use crate::format::stored::{Condition, Voters};
use crate::founding::Creation;
#[cfg(doc)]
use crate::{Output, Stop};

impl Replica {
    /// Issues a command. Returns its number, under which it is answered once it is committed.
    /// Numbers are consecutive, from 1. The command is resent in each new term, but applied only
    /// once.
    pub fn command(&mut self, payload: Vec<u8>) -> u64 {
        self.commands.issue(&self.shared, None, Some(payload))
    }

    /// Like [`Replica::command`], but the command is only applied if the condition holds. A command
    /// with a fence but without a payload only shuts out lower tokens.
    pub fn command_if(&mut self, condition: Condition, payload: Option<Vec<u8>>) -> u64 {
        self.commands.issue(&self.shared, Some(condition), payload)
    }

    /// Returns how many more commands the state can apply in time. The caller should refuse further
    /// commands instead of issuing them.
    pub fn room(&self) -> usize {
        // Otherwise one fast member could leave all the others ever further behind.
        // A stalled member adds nothing to a long log either, because no snapshot can shorten it.
        if self.digests.is_majority_congested(&self.shared) || self.shared.is_stalled_for_long() {
            return 0;
        }
        self.applier.backlog.room(
            self.shared.now,
            self.shared.config.timeout,
            self.commands.pending_count(),
        )
    }

    /// Returns the number of the last command that was issued; 0 before the first.
    pub fn last_command(&self) -> u64 {
        self.commands.last_command()
    }

    /// Returns the number of the first command that hasn't been answered yet.
    pub fn first_pending(&self) -> u64 {
        self.commands.first_pending()
    }

    /// Withdraws a command, so that it isn't sent in a later term. Returns true if it will never be
    /// applied; false if it may be, or already was.
    pub fn withdraw(&mut self, number: u64) -> bool {
        self.commands.withdraw(number)
    }

    /// Requests [`Output::Read`] with this number once the state has everything that is committed
    /// now.
    pub fn read(&mut self, now: Duration, number: u64) {
        self.shared.now = now;
        self.reads.read(
            &mut self.shared,
            &self.follower,
            self.sequencer.as_mut(),
            number,
        );
    }

    /// Forgets the waiting reads for which `is_wanted` returns false.
    pub fn retain_reads(&mut self, is_wanted: impl Fn(u64) -> bool) {
        self.reads.waiting.retain(|number| is_wanted(*number));
    }

    /// Names the nodes that the caller would give up if they were silent, even while the ring still
    /// has them. They are probed, and leave [`Replica::related_members`] unless they answer.
    /// Returns true if that is news.
    pub fn set_overdue(&mut self, nodes: BTreeSet<u32>) -> bool {
        let is_news = !nodes.is_subset(&self.monitor.overdue);
        self.monitor.overdue = nodes;
        if is_news {
            self.shared.request_probes();
        }
        is_news
    }

    /// Has all replicas skip the command with this index, once it has panicked on a majority of the
    /// voters. Returns false, and does nothing, unless this replica waits in front of that command
    /// after a panic.
    pub fn skip(&mut self, now: Duration, index: u64) -> bool {
        self.shared.now = now;
        let has_panicked = self.applier.skip(&mut self.shared, index);
        self.advance();
        has_panicked
    }

    /// Withdraws [`Replica::skip`]. The command may have been skipped nevertheless.
    pub fn cancel_skip(&mut self) {
        self.applier.cancel_skip(&mut self.shared);
    }

    /// Requests a snapshot of the state as it is now, or later. [`Replica::take_backup`] returns
    /// it.
    pub fn request_backup(&mut self) {
        self.cancel_backup();
        self.applier
            .snapshot_requesters
            .insert(self.shared.config.me);
    }

    /// Cancels [`Replica::request_backup`].
    pub fn cancel_backup(&mut self) {
        self.applier.cancel_backup(self.shared.config.me);
    }

    /// Returns the snapshot that [`Replica::request_backup`] has asked for, once it is made.
    pub fn take_backup(&mut self) -> Option<Backup> {
        self.applier.backup.take()
    }

    /// Declares that this member's state is right, and that the states which differ from it now are
    /// wrong.
    pub fn trust_state(&mut self) {
        self.comparisons.trust_state(&mut self.shared);
    }

    /// Asks the members to compare their states now. [`Status::digests`](crate::Status::digests)
    /// shows the result.
    pub fn compare(&mut self) {
        self.shared.request(Request::Compare);
    }

    /// Hands the sequencer's role to another voter, if this member has that role.
    pub fn resign(&mut self, now: Duration) {
        self.shared.now = now;
        if let Some(sequencer) = &mut self.sequencer {
            sequencer.is_resigning = true;
            self.advance();
        }
    }

    /// Says whether the node isn't ready for a reason outside this replica, so that it is no
    /// [healthy voter](crate::Status::healthy_voters). It still votes. Returns true if that is
    /// news.
    pub fn set_out_of_service(&mut self, now: Duration, is_out: bool) -> bool {
        let is_news = replace(&mut self.health.is_out_of_service, is_out) != is_out;
        if is_news {
            self.shared.now = now;
            self.advance();
        }
        is_news
    }

    /// Changes the voters to `wanted`, one at a time. A new voter has to catch up first, and a
    /// removal waits until a majority of the remaining voters is healthy. This call replaces all
    /// earlier requests, and `None` only cancels them. Repeat it after each [`Output::Voters`].
    pub fn follow_voters(&mut self, now: Duration, wanted: Option<&BTreeSet<u32>>) {
        self.shared.now = now;
        let changes = |wanted: &BTreeSet<u32>| {
            let differing = wanted ^ &self.shared.voters.nodes();
            differing
                .into_iter()
                .map(|node| (node, wanted.contains(&node)))
                .collect()
        };
        self.voter_changes.requested_changes = wanted.map(changes).unwrap_or_default();
        self.advance();
    }

    /// From now on, lets this disk retire its node's earlier disk only while the voters are
    /// `among`. Empty voters forbid the retirement. Returns true if that is news.
    pub fn permit_retirement(&mut self, now: Duration, among: Voters) -> bool {
        let permit = &mut self.voter_changes.retires_only_among;
        let is_news = permit.replace(among) != *permit;
        if is_news {
            self.shared.now = now;
            self.advance();
        }
        is_news
    }

    /// Replaces the voters of [`Config::new`](crate::Config::new), which only matter until the
    /// first start.
    pub fn set_first_voters(&mut self, now: Duration, voters: &BTreeSet<u32>) {
        if self.shared.config.voters == *voters {
            return;
        }
        self.shared.config.voters.clone_from(voters);
        if self.shared.following.is_none() && self.elector.ballot().is_none() {
            self.shared.voters = self.shared.logged_voters();
            self.shared.now = now;
            self.repeat_first_hello();
        }
    }

    /// Changes whether this member takes part in a first start. Returns true if that is news.
    pub fn set_consent(&mut self, now: Duration, consent: Consent) -> bool {
        self.shared.now = now;
        let is_news = replace(&mut self.shared.config.consent, consent) != consent;
        if is_news {
            self.repeat_first_hello();
        }
        is_news
    }

    /// Tells the members of new settings, if these matter for a first start that is still ahead.
    pub(super) fn repeat_first_hello(&mut self) {
        if self.shared.log.is_empty() && self.elector.is_discovering() {
            self.carry_out(Some(Transition::Discover));
        }
    }

    /// Returns the creation that the caller should record, in place of the record that it has
    /// passed to [`Replica::set_creation`]. Only one member returns a creation.
    ///
    /// A record is only replaced if it isn't [final](Creation::is_final), and all voters are
    /// present without a log.
    pub fn proposed_creation(&self) -> Option<Creation> {
        self.elector.proposed_creation(&self.shared)
    }

    /// Passes the agreed record of the replica's creation; see
    /// [`Config::with_recorded_creation`](crate::Config::with_recorded_creation).
    pub fn set_creation(&mut self, now: Duration, creation: Option<Creation>) {
        if self.shared.config.creation != creation {
            (self.shared.now, self.shared.config.creation) = (now, creation);
            self.elector.note_progress(&self.shared);
            let vote = self.elector.propose_term(&mut self.shared);
            self.carry_out(vote);
        }
    }

    /// Lets these members continue as the only voters, from the most complete log among the present
    /// members. [`Output::Voters`] reports success. Does nothing while a majority follows a term.
    /// The request only holds for one election, since the majority may be back by the next
    /// election. If lost datagrams make that election fail, call this method again.
    ///
    /// Commands that only absent or damaged logs had are lost. Earlier voters that return are [shut
    /// out](Stop::ShutOut).
    pub fn force(&mut self, now: Duration, voters: BTreeSet<u32>) {
        if voters.is_empty() || !self.elector.is_running() {
            return;
        }
        (self.shared.now, self.voter_changes.are_voters_reported) = (now, false);
        self.on_force(self.shared.config.me, voters.clone());
        let (nodes, message) = (
            self.shared.links.nodes().collect::<Vec<_>>(),
            Message::Force(voters),
        );
        for node in nodes {
            self.shared.send(node, &message);
        }
    }

    /// Withdraws [`Replica::force`], unless a forced term has already been proposed.
    pub fn cancel_force(&mut self) {
        self.carry_out(
            self.elector
                .is_discovering()
                .then_some(Transition::Discover),
        );
    }
}
