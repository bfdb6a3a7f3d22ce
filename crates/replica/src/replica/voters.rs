//! Changes of the voters: one at a time, so that each majority before a change shares a voter with each one after it.

use alloc::collections::BTreeSet;
use core::time::Duration;

use super::{Phase, Replica};
use crate::State;
use crate::log::EntryKind;
use crate::message::TermMessage;
use crate::output::Output;

impl<S: State> Replica<S> {
    /// Adds or removes a voter: [`Output::Voters`] reports when the change is committed. It waits while too few of the new voters have
    /// caught up. The log decides between conflicting changes.
    pub fn change_voter(&mut self, node: u32, votes: bool) {
        self.requested_changes.insert(node, votes);
        self.propose_voters();
    }

    /// Cancels [`Replica::change_voter`]. The change may happen nevertheless.
    pub fn cancel_change(&mut self, node: u32) {
        self.requested_changes.remove(&node);
    }

    /// Changes the voters to these, one at a time, in place of all earlier requests; `None` cancels those. Call it again after
    /// [`Output::Voters`].
    pub fn follow_voters(&mut self, wanted: Option<&BTreeSet<u32>>) {
        let changes = |wanted: &BTreeSet<u32>| {
            let differing = wanted.symmetric_difference(&self.voters);
            differing
                .map(|node| (*node, wanted.contains(node)))
                .collect()
        };
        self.requested_changes = wanted.map(changes).unwrap_or_default();
        self.propose_voters();
    }

    /// Replaces the voters of [`Config::new`](crate::Config::new), which only matter until the first start.
    pub fn set_first_voters(&mut self, now: Duration, voters: &BTreeSet<u32>) {
        if self.config.voters == *voters {
            return;
        }
        self.config.voters.clone_from(voters);
        if self.log.voters().is_none()
            && matches!(self.phase, Phase::Detached | Phase::Discovering(_))
        {
            self.voters.clone_from(voters);
            if matches!(self.phase, Phase::Discovering(_)) {
                self.discover(now, None);
            }
        }
    }

    /// Returns the latest voters, which may not be committed yet.
    pub fn voters(&self) -> &BTreeSet<u32> {
        &self.voters
    }

    /// Reports the last change once it is committed, and proposes the next.
    pub(super) fn propose_voters(&mut self) {
        let Phase::Following(following) = &mut self.phase else {
            return;
        };
        let after = following.voters_index;
        if following.committed < after {
            return;
        }
        let open = self.requested_changes.len();
        self.requested_changes
            .retain(|node, votes| self.voters.contains(node) != *votes);
        if self.reported_voters != self.voters || self.requested_changes.len() < open {
            self.reported_voters.clone_from(&self.voters);
            self.outputs.push_back(Output::Voters(self.voters.clone()));
        }
        if following.proposed == after {
            return;
        }
        let is_ready = |node: &u32| following.stored_by(*node) >= following.first;
        let possible = self.requested_changes.iter().find_map(|(node, votes)| {
            let voters = &self.voters ^ &BTreeSet::from([*node]);
            let ready = voters.iter().filter(|node| is_ready(node)).count();
            (ready > voters.len() / 2 && (!votes || is_ready(node))).then_some(voters)
        });
        if let Some(voters) = possible {
            following.proposed = after;
            self.send_in_term(TermMessage::Voters { after, voters });
        }
    }

    /// Applies a change of voters unless another one came first.
    pub(super) fn on_voters(&mut self, after: u64, voters: BTreeSet<u32>) {
        if let Phase::Following(following) = &mut self.phase
            && after == following.voters_index
            && !voters.is_empty()
        {
            following.voters_index = self.tail.end().index + 1;
            self.voters.clone_from(&voters);
            if !voters.contains(&self.config.me) {
                self.leases.end();
            }
            self.append(EntryKind::Voters(voters));
        }
    }
}
