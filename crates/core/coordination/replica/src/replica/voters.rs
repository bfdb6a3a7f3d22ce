//! Changes of the voters. They happen one at a time, so that each majority before a change shares a voter with each majority after it.
//!
//! If a member's node is a voter but the member's disk doesn't have the vote, the member proposes the two changes that give its disk the
//! vote. It does so by itself, once it has caught up.

use alloc::collections::BTreeSet;
use core::time::Duration;

use super::{Phase, Replica};
use crate::following::Following;
use crate::format::message::Request;
use crate::format::stored::{EntryKind, LogCondition, Voter, Voters};
use crate::output::{Output, Stop};
use crate::voter::Identity;

impl Replica {
    /// Adds or removes a voter: [`Output::Voters`] reports when the change is committed. It waits while too few of the new voters have
    /// caught up. The log decides between conflicting changes.
    pub fn change_voter(&mut self, now: Duration, node: u32, votes: bool) {
        self.now = now;
        self.requested_changes.insert(node, votes);
        self.advance();
    }

    /// Cancels [`Replica::change_voter`]. The change may happen nevertheless.
    pub fn cancel_change(&mut self, node: u32) {
        self.requested_changes.remove(&node);
    }

    /// Changes the voters to `wanted`, one at a time. This replaces all earlier requests, and `None` only cancels them. Call it again after
    /// each [`Output::Voters`].
    pub fn follow_voters(&mut self, now: Duration, wanted: Option<&BTreeSet<u32>>) {
        self.now = now;
        let changes = |wanted: &BTreeSet<u32>| {
            let differing = wanted ^ &self.voters.nodes();
            differing
                .into_iter()
                .map(|node| (node, wanted.contains(&node)))
                .collect()
        };
        self.requested_changes = wanted.map(changes).unwrap_or_default();
        self.advance();
    }

    /// Replaces the voters of [`Config::new`](crate::Config::new), which only matter until the first start.
    pub fn set_first_voters(&mut self, now: Duration, voters: &BTreeSet<u32>) {
        if self.config.voters == *voters {
            return;
        }
        self.config.voters.clone_from(voters);
        if matches!(self.phase, Phase::Detached | Phase::Discovering(_)) {
            self.voters = self.logged_voters();
            self.now = now;
            self.repeat_first_hello();
        }
    }

    /// Returns the latest voters, which may not be committed yet.
    pub fn voters(&self) -> &Voters {
        &self.voters
    }

    /// Returns the latest voters that are known to be committed; none before the first term.
    pub fn committed_voters(&self) -> &Voters {
        &self.committed_voters
    }

    /// Returns true if this member has stored all that was committed when it joined its term, and the latest voters are committed.
    pub fn has_stored_all(&self) -> bool {
        self.phase
            .following()
            .is_some_and(|it| it.ack_sent_index > 0 && it.commit_index >= it.voters_index)
    }

    /// Returns true if this log is new, a copy or damaged, and hasn't been repaired yet. The empty log of a first voter lacks nothing.
    pub fn lacks_data(&self) -> bool {
        let is_first_voter = self
            .config
            .creation
            .as_ref()
            .is_some_and(|it| it.voters.has_vote(self.config.me, self.disk));
        match self.log.condition {
            LogCondition::Sound => false,
            LogCondition::Blank => !is_first_voter,
            LogCondition::Damaged | LogCondition::Copied => true,
        }
    }

    /// Returns true if this log has its node's vote among the committed voters.
    pub fn has_vote(&self) -> bool {
        self.committed_voters.has_vote(self.config.me, self.disk)
    }

    /// Returns true if this member orders the entries of a term.
    pub fn is_sequencer(&self) -> bool {
        self.sequencer().is_some()
    }

    /// Returns true if the log is [only in memory](crate::Config::with_volatile_log).
    pub fn is_volatile(&self) -> bool {
        self.config.is_volatile
    }

    /// Returns the identities of the log's cluster and disk, and the committed voters.
    pub fn identity(&self) -> Identity {
        Identity {
            history: self.history(),
            disk: Some(self.disk),
            generation: self.log.generation,
            voters: self.committed_voters.clone(),
        }
    }

    /// Returns the random number that all logs of this replica share; `None` while this log is empty.
    pub fn history(&self) -> Option<u64> {
        (!self.log.is_empty()).then_some(self.log.history.id)
    }

    /// Reports the last change once it is committed, and proposes the next.
    pub(super) fn propose_voters(&mut self) {
        let Phase::Following(following) = &self.phase else {
            return;
        };
        let (after, proposed) = (following.voters_index, following.proposed);
        if following.commit_index < after {
            return;
        }
        let open = self.requested_changes.len();
        self.requested_changes
            .retain(|node, votes| self.voters.contains(*node) != *votes);
        if self.committed_voters != self.voters
            || !self.are_voters_reported
            || self.requested_changes.len() < open
        {
            self.committed_voters.clone_from(&self.voters);
            self.are_voters_reported = true;
            let (me, generation) = (self.config.me, self.log.generation);
            if self.voters.has_retired(me, self.disk, generation) {
                return self.stop(Stop::Retired);
            }
            // After a restart, this member must still know which disks are retired, and whether it is one of two voters.
            self.save_committed();
            self.outputs.push_back(Output::Voters(self.voters.clone()));
        }
        if let Phase::Following(following) = &self.phase
            && proposed != after
            && let Some(voters) = self.next_voters(following)
        {
            assert!(self.voters.may_become(&voters), "majorities don't overlap");
            if let Phase::Following(following) = &mut self.phase {
                following.proposed = after;
                following.probes.request();
            }
            self.request(Request::Voters { after, voters });
        }
    }

    /// Returns the next change that this member wants, and that a majority of the new voters is ready to store.
    fn next_voters(&self, following: &Following) -> Option<Voters> {
        let is_ready = |node| following.stored_by(node) > 0;
        let generation = self.log.history.generation_after(following.voters_index);
        let with_disk = |node, disk| self.voters.with(node, Some(Voter { disk, generation }));
        let me = self.config.me;
        let own = self.voters.get(me).filter(|_| is_ready(me));
        let own = own.and_then(|voter| match voter.disk {
            Some(disk) if disk == self.disk => None,
            Some(_) => Some(with_disk(me, None)),
            None => Some(with_disk(me, Some(self.disk))),
        });
        let requested = self.requested_changes.iter().filter_map(|(&node, &votes)| {
            if !votes {
                return Some(self.voters.with(node, None));
            }
            if !is_ready(node) {
                return None;
            }
            // In a cluster of two, one voter may continue alone if the other is wiped. So both must store that there are three voters now.
            // Adding the third without a disk forces that, as a majority then needs both. The third voter takes its vote itself afterwards.
            // Generation 0 retires no disk, even a disk that has voted before.
            let without_disk = Voter {
                disk: None,
                generation: 0,
            };
            Some(match self.voters.len() {
                2 => self.voters.with(node, Some(without_disk)),
                _ => with_disk(node, following.disk_of(node)),
            })
        });
        own.into_iter()
            .chain(requested)
            .find(|voters| following.is_majority(voters, is_ready))
    }

    /// Appends a change of voters, as the sequencer, unless another one came first.
    pub(super) fn on_voters(&mut self, after: u64, voters: Voters) {
        if let Phase::Following(following) = &mut self.phase
            && after == following.voters_index
            && self.voters.may_become(&voters)
        {
            following.voters_index = self.tail.end().index + 1;
            self.voters.clone_from(&voters);
            if let Some(sequencer) = &mut following.sequencing {
                sequencer.publish_roster();
            }
            self.append(EntryKind::Voters(voters));
            self.resume_commands();
        }
    }
}
