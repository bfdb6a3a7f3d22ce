//! Changes of the voters. They happen one at a time, so that each majority before a change shares a voter with each majority after it.
//!
//! If a member's node is a voter but the member's disk doesn't have the vote, the member proposes the two changes that give its disk the
//! vote. It does so by itself, once it has caught up.

use ringwright_map::VecMap;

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
}

impl VoterChanges {
    /// Reports the last change once it is committed, and proposes the next.
    pub(super) fn advance(&mut self, shared: &mut Shared) -> Option<Transition> {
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
            // After a restart, this member must still know which disks are retired, and whether it is one of two voters.
            shared.save_committed();
            shared
                .outputs
                .push_back(Output::Voters(shared.voters.clone()));
        }
        if let Some(following) = &shared.following
            && proposed != after
            && let Some(voters) = self.next_voters(shared, following)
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

    /// Returns the next change that this member wants, and that a majority of the new voters is ready to store.
    fn next_voters(&self, shared: &Shared, following: &Following) -> Option<Voters> {
        let is_ready = |node| following.stored_by(node) > 0;
        let generation = shared.log.history.generation_after(following.voters_index);
        let with_disk = |node, disk| shared.voters.with(node, Some(Voter { disk, generation }));
        let me = shared.config.me;
        let own = shared.voters.get(me).filter(|_| is_ready(me));
        let own = own.and_then(|voter| match voter.disk {
            Some(disk) if disk == shared.disk => None,
            Some(_) => Some(with_disk(me, None)),
            None => Some(with_disk(me, Some(shared.disk))),
        });
        let requested = self.requested_changes.iter().filter_map(|(&node, &votes)| {
            if !votes {
                return Some(shared.voters.with(node, None));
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
            Some(match shared.voters.len() {
                2 => shared.voters.with(node, Some(without_disk)),
                _ => with_disk(node, following.disk_of(node)),
            })
        });
        own.into_iter()
            .chain(requested)
            .find(|voters| following.is_majority(voters, is_ready))
    }
}
