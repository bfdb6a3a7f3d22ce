//! Draws the conclusions from the [checks](crate::probes) of the other members: a follower gives up
//! a sequencer that is gone or sick, and the sequencer drops silent members.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use super::commands::Commands;
use super::reads::Reads;
use super::sequencing::Sequencer;
use super::transition::Transition;
use crate::following::Following;
use crate::format::message::{Probe, Purpose, SignalKind};
use crate::peers::Peers;
use crate::shared::Shared;

/// Watches the other members of the term.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Monitor {
    /// See [`Replica::set_overdue`](crate::Replica::set_overdue).
    pub(super) overdue: BTreeSet<u32>,
}

impl Monitor {
    /// Returns the members that the sequencer drops if they are silent: members that the ring has
    /// lost, or with overdue leases.
    fn suspected(&self, shared: &Shared) -> impl Iterator<Item = u32> {
        let members = shared
            .following
            .iter()
            .filter(|it| it.is_sequencer)
            .flat_map(|it| it.members.iter().copied());
        members.filter(|node| {
            *node != shared.config.me
                && (!shared.members.contains(node) || self.overdue.contains(node))
        })
    }

    /// Returns when the next check is due.
    pub(super) fn poll_timeout(
        &self,
        shared: &Shared,
        commands: &Commands,
        reads: &Reads,
    ) -> Option<Duration> {
        let following = shared.following.as_ref()?;
        let (sequencer, probes) = (following.sequencer, &following.probes);
        let waits = if following.is_sequencer {
            following.majority_index < shared.tail.end().index
                || self.suspected(shared).next().is_some()
                || !following.is_majority(&shared.voters, |node| probes.has_answered(node))
        } else {
            !shared.members.contains(&sequencer)
                || !probes.has_answered(sequencer)
                || following.commit_index < following.admission_index
                || following.sends_commands && commands.pending_count() > 0
                || following.proposed == following.voters_index
                || !self.overdue.is_disjoint(&following.members)
        };
        probes.due(waits || reads.is_unconfirmed())
    }

    /// Judges the other members, and asks them again unless the term ends.
    pub(super) fn check(
        &self,
        shared: &mut Shared,
        peers: &mut Peers,
        sequencer: Option<&mut Sequencer>,
    ) -> Option<Transition> {
        let (now, following) = (shared.now, shared.following.as_mut()?);
        following.probes.read_records(peers, following.commit_index);
        let tolerance = shared.damping.tolerance(now, peers.loaded_since(now));
        let end = match sequencer {
            Some(sequencer) => self.judge_followers(shared, sequencer, tolerance),
            None => judge_sequencer(shared, peers, tolerance),
        };
        if end.is_some() {
            return end;
        }
        let (mut suspected, following) = (
            self.suspected(shared).collect::<BTreeSet<_>>(),
            shared.following.as_mut()?,
        );
        // A node that has closed the replica still answers pings.
        suspected.extend(Some(following.sequencer).filter(|it| !shared.members.contains(it)));
        let probe = Probe {
            admission: following.admission,
            sent: now,
            purpose: Purpose::Watch,
        };
        for to in following.probes.end_check(
            now,
            peers,
            (shared.config.me, following.sequencer),
            &shared.voters,
            &suspected,
        ) {
            shared.signal(to, SignalKind::Probe(probe));
        }
        None
    }

    /// As the sequencer, drops the suspected members that are silent, and ends the term if no
    /// majority answers.
    fn judge_followers(
        &self,
        shared: &mut Shared,
        sequencer: &mut Sequencer,
        tolerance: u32,
    ) -> Option<Transition> {
        let following = shared.following.as_ref()?;
        let probes = &following.probes;
        let answers = |node| node == shared.config.me || !probes.is_silent(node, true, tolerance);
        let is_quorate = shared.voters.is_majority(|node, disk| {
            // A voter that isn't admitted yet counts until it is silent, which gives it time to
            // send a hello. A voter with another disk will never count.
            answers(node) && following.disk_of(node).is_none_or(|it| it == disk)
        });
        if !is_quorate {
            shared.damping.on_alarm(shared.now);
            return Some(Transition::Discover);
        }
        let is_silent = |node: &u32| probes.is_silent(*node, shared.members.contains(node), 1);
        let silent: Vec<u32> = self.suspected(shared).filter(is_silent).collect();
        for node in silent {
            sequencer.drop_member(shared, node);
        }
        None
    }
}

/// Leaves the term if its sequencer is silent, or a majority finds it slow.
fn judge_sequencer(shared: &mut Shared, peers: &Peers, tolerance: u32) -> Option<Transition> {
    let Following {
        term,
        sequencer,
        probes,
        ..
    } = shared.following.as_mut()?;
    if probes.is_sequencer_slow(
        shared.now,
        peers,
        (shared.config.me, *sequencer),
        &shared.voters,
        tolerance,
    ) {
        return Some(Transition::GiveUpSequencer(Some(*term)));
    }
    // This member may itself be the sick one. That does no harm: if the sequencer is well, it
    // admits this member again.
    probes
        .is_silent(*sequencer, shared.members.contains(sequencer), tolerance)
        .then_some(Transition::GiveUpSequencer(None))
}

/// Confirms that this member still follows the term.
pub(super) fn answer_probe(
    shared: &mut Shared,
    sequencer: Option<&mut Sequencer>,
    from: u32,
    probe: Probe,
) {
    let read_index = match (sequencer, probe.purpose) {
        // A member whose admission has ended gets no answer. It then sends a hello, and is admitted
        // again.
        (Some(sequencer), _) if !sequencer.has_admitted(shared, from, probe.admission) => return,
        (Some(sequencer), Purpose::Barrier { wants_lease, .. }) => {
            sequencer.read_index(shared, from, wants_lease)
        }
        _ => None,
    };
    shared.signal(
        from,
        SignalKind::Answer {
            probe,
            disk: shared.disk,
            read_index,
        },
    );
}
