//! Linearizable reads.
//!
//! With a [lease](crate::lease), a replica answers reads from its own copy. Without one, it sends a
//! *read barrier*: the sequencer answers with the committed index, and a majority confirms that no
//! later term has begun (Raft's read index).

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::mem::take;
use core::time::Duration;

use super::follower::Follower;
use super::sequencing::Sequencer;
use crate::format::message::{Probe, Purpose, ReadIndex, SignalKind};
use crate::format::stored::DiskId;
use crate::lease::Lease;
use crate::output::Output;
use crate::shared::Shared;

/// A request to all voters to confirm that the term is still current. Linearizable reads wait for
/// it.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct ReadBarrier {
    /// When it was first sent.
    sent: Duration,
    /// True if it also requests a lease.
    wants_lease: bool,
    /// The sequencer's answer.
    read_index: Option<ReadIndex>,
    /// The nodes and disks that still follow the term.
    acks: BTreeSet<(u32, DiskId)>,
    /// The reads that wait for it.
    reads: Vec<u64>,
}

impl ReadBarrier {
    /// Returns the sequencer's answer once a majority has confirmed the term.
    fn confirmed(&self) -> Option<&ReadIndex> {
        let has_acked = |node, disk| self.acks.contains(&(node, disk));
        self.read_index
            .as_ref()
            .filter(|it| it.voters.is_majority(has_acked))
    }
}

/// This process's reads.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Reads {
    /// The reads that wait for the next barrier.
    pub(super) waiting: Vec<u64>,
    /// The read barrier that is in progress.
    barrier: Option<ReadBarrier>,
    /// The number of the last read barrier.
    barriers: u64,
    /// This member's read lease.
    lease: Lease,
}

impl Reads {
    /// Drops the lease and the barrier. The barrier's reads wait for the next term.
    pub(super) fn on_term_end(&mut self) {
        self.waiting
            .extend(self.barrier.take().into_iter().flat_map(|it| it.reads));
        (self.barriers, self.lease) = (0, Lease::default());
    }

    pub(super) fn has_barrier(&self) -> bool {
        self.barrier.is_some()
    }

    /// Returns true while a barrier waits for other members.
    pub(super) fn is_unconfirmed(&self) -> bool {
        self.barrier
            .as_ref()
            .is_some_and(|it| it.confirmed().is_none())
    }

    /// Handles the read with this number.
    pub(super) fn read(
        &mut self,
        shared: &mut Shared,
        follower: &Follower,
        mut sequencer: Option<&mut Sequencer>,
        number: u64,
    ) {
        let lease = self.usable_lease(shared, follower);
        if lease.is_some() {
            shared.outputs.push_back(Output::Read(number));
        } else {
            self.waiting.push(number);
        }
        // A lease is renewed once half of it has passed.
        if lease.is_none_or(|it| it.until < shared.now + shared.config.lease / 2) {
            self.send_barrier(shared, sequencer.as_deref_mut());
            self.answer(shared, sequencer);
        }
    }

    /// Returns this member's lease, if its copy has everything that any client was answered.
    fn usable_lease(&self, shared: &Shared, follower: &Follower) -> Option<Lease> {
        let following = shared.following.as_ref().filter(|_| shared.serves())?;
        let lease = self.lease;
        // The sequencer knows exactly what is committed. A follower has to assume that everything
        // it has acknowledged is committed.
        let known = if following.is_sequencer {
            following.commit_index
        } else {
            follower.ack_sent_index.max(lease.after)
        };
        (shared.now < lease.until && shared.progress.applied >= known).then_some(lease)
    }

    /// Sends a barrier for all waiting reads unless one is pending.
    fn send_barrier(&mut self, shared: &mut Shared, sequencer: Option<&mut Sequencer>) {
        let (me, serves) = (shared.config.me, shared.serves());
        let following = shared.following.as_mut();
        let Some(following) = following.filter(|_| serves && self.barrier.is_none()) else {
            return;
        };
        // A lease makes commands wait for this member. That is only fair while it keeps up, and is
        // near enough to use the lease.
        let is_lease_fair = following.is_sequencer
            || shared.voters.has_vote(me, shared.disk)
                && shared.saves.done == shared.saves.issued
                && shared.log.last() == shared.tail.end()
                && shared.links.base_round_trip(following.sequencer) < shared.config.lease / 2;
        self.barriers += 1;
        self.barrier = Some(ReadBarrier {
            sent: shared.now,
            wants_lease: shared.config.uses_read_leases && is_lease_fair,
            read_index: None,
            acks: [(me, shared.disk)].into(),
            reads: take(&mut self.waiting),
        });
        following.probes.on_call(shared.now);
        self.ask_voters(shared, sequencer);
    }

    /// Sends the barrier again, unless it is confirmed or has only just been sent.
    pub(super) fn repeat_barrier(
        &mut self,
        shared: &mut Shared,
        sequencer: Option<&mut Sequencer>,
    ) {
        if self.barrier.as_ref().is_some_and(|it| it.sent < shared.now) && self.is_unconfirmed() {
            self.ask_voters(shared, sequencer);
        }
    }

    /// Sends the barrier to the voters and the sequencer.
    fn ask_voters(&mut self, shared: &mut Shared, sequencer: Option<&mut Sequencer>) {
        let (Some(following), Some(barrier)) = (&shared.following, &mut self.barrier) else {
            return;
        };
        if let Some(own) =
            sequencer.and_then(|it| it.read_index(shared, shared.config.me, barrier.wants_lease))
        {
            barrier.read_index = Some(own);
        }
        let probe = Probe {
            admission: following.admission,
            sent: shared.now,
            purpose: Purpose::Barrier {
                number: self.barriers,
                wants_lease: barrier.wants_lease,
            },
        };
        let mut targets = shared.voters.nodes();
        targets.insert(following.sequencer);
        for to in targets {
            shared.signal(to, SignalKind::Probe(probe));
        }
    }

    /// Counts the answer of a node's disk to a probe.
    pub(super) fn on_answer(
        &mut self,
        from: (u32, DiskId),
        probe: Probe,
        read_index: Option<ReadIndex>,
    ) {
        if let Purpose::Barrier { number, .. } = probe.purpose
            && number == self.barriers
            && let Some(barrier) = self
                .barrier
                .as_mut()
                .filter(|it| it.confirmed().is_none() && it.sent <= probe.sent)
        {
            barrier.acks.insert(from);
            // The voters of an earlier answer may be gone by now.
            barrier.read_index = read_index.or(barrier.read_index.take());
        }
    }

    /// Answers the reads whose barrier a majority has confirmed, once the state has reached the
    /// read index.
    pub(super) fn answer(&mut self, shared: &mut Shared, mut sequencer: Option<&mut Sequencer>) {
        loop {
            let is_reached = |it: &ReadIndex| shared.progress.applied >= it.committed;
            let is_answered = |it: &mut ReadBarrier| {
                it.confirmed().is_some_and(is_reached) && !shared.progress.is_invalid
            };
            if let Some(barrier) = self.barrier.take_if(is_answered) {
                if let Some(after) = barrier.read_index.and_then(|it| it.lease_after) {
                    self.lease = Lease::new(barrier.sent, shared.config.lease, after);
                }
                shared
                    .outputs
                    .extend(barrier.reads.into_iter().map(Output::Read));
            }
            if self.waiting.is_empty() || self.barrier.is_some() || !shared.serves() {
                return;
            }
            // The only voter confirms its own barrier at once.
            self.send_barrier(shared, sequencer.as_deref_mut());
        }
    }
}
