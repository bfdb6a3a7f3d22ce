//! Changes of the voters. They happen one at a time, so that each majority before a change shares a
//! voter with each majority after it.
//!
//! If a member's node is a voter but the member's disk doesn't have the vote, the member proposes
//! the two changes that give its disk the vote. It does so by itself, once it has caught up.

use ringwright_map::VecMap;

use super::health::Health;
use super::transition::Transition;
use crate::following::Following;
use crate::format::message::Request;
use crate::format::stored::{Voter, Voters};
use crate::output::{Output, Stop};
use crate::shared::Shared;

/// The changes of the voters that this member wants.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct VoterChanges {
    /// False if the caller awaits [`Output::Voters`] even though nothing changes.
    pub(super) are_voters_reported: bool,
    /// Requested changes: true to add a voter, false to remove it.
    pub(super) requested_changes: VecMap<u32, bool>,
    /// See [`Replica::permit_retirement`](crate::Replica::permit_retirement); `None` permits all.
    pub(super) retires_only_among: Option<Voters>,
}

impl VoterChanges {
    /// Reports the last change once it is committed, and proposes the next.
    pub(super) fn advance(&mut self, shared: &mut Shared, health: &Health) -> Option<Transition> {
        let following = shared.following.as_ref()?;
        let (after, proposed) = (following.voters_index, following.proposed);
        if following.commit_index < after {
            return None;
        }
        let open = self.requested_changes.len();
        self.requested_changes
            .retain(|node, votes| shared.voters.contains(*node) != *votes);
        if shared.committed_voters != shared.voters
            || !self.are_voters_reported
            || self.requested_changes.len() < open
        {
            shared.committed_voters.clone_from(&shared.voters);
            self.are_voters_reported = true;
            let (me, generation) = (shared.config.me, shared.log.generation);
            if shared.voters.has_retired(me, shared.disk, generation) {
                return Some(Transition::Stop(Stop::Retired));
            }
            // After a restart, this member must still know which disks are retired.
            shared.save_committed();
            shared
                .outputs
                .push_back(Output::Voters(shared.voters.clone()));
        }
        if let Some(following) = &shared.following
            && proposed != after
            && let Some(voters) = self.next_voters(shared, following, health)
        {
            assert!(
                shared.voters.may_become(&voters),
                "majorities don't overlap"
            );
            if let Some(following) = &mut shared.following {
                following.proposed = after;
                following.probes.request();
            }
            shared.request(Request::Voters { after, voters });
        }
        None
    }

    /// Returns the next change that this member wants, and that a majority of the new voters is
    /// ready to store.
    fn next_voters(
        &self,
        shared: &Shared,
        following: &Following,
        health: &Health,
    ) -> Option<Voters> {
        let has_caught_up = |node| following.stored_by(node) > 0;
        let generation = shared.log.history.generation_after(following.voters_index);
        let with_disk = |node, disk| shared.voters.with(node, Some(Voter { disk, generation }));
        let me = shared.config.me;
        let may_retire = || {
            let permit = self.retires_only_among.as_ref();
            permit.is_none_or(|among| *among == shared.voters)
        };
        let own = shared.voters.get(me).filter(|_| has_caught_up(me));
        let own = own.and_then(|voter| match voter.disk {
            Some(disk) if disk == shared.disk => None,
            Some(_) => may_retire().then(|| with_disk(me, None)),
            None => Some(with_disk(me, Some(shared.disk))),
        });
        let requested = self.requested_changes.iter().filter_map(|(&node, &votes)| {
            if votes {
                return has_caught_up(node).then(|| with_disk(node, following.disk_of(node)));
            }
            // A change is in force as soon as it is in a log. If the remaining voters couldn't
            // commit a removal, nobody could take it back either.
            let (rest, healthy) = (
                shared.voters.with(node, None),
                health.healthy_voters(shared, shared.now),
            );
            rest.is_majority(|voter, _| healthy.contains(&voter))
                .then_some(rest)
        });
        own.into_iter()
            .chain(requested)
            .find(|voters| following.is_majority(voters, has_caught_up))
    }
}
