//! Linearizable reads: with a lease, a replica answers from its own copy; without one, it asks a majority first.

use core::mem::take;
use core::time::Duration;

use alloc::collections::BTreeSet;

use super::{Phase, Replica};
use crate::following::ReadBarrier;
use crate::message::TermMessage;
use crate::output::Output;
use crate::voter::DiskId;

impl Replica {
    /// Requests [`Output::Read`] with this number once the state has everything that is committed now.
    pub fn read(&mut self, now: Duration, number: u64) {
        if self.may_read(now) {
            self.outputs.push_back(Output::Read(number));
            if self.leases.needs_renewal(now) {
                self.send_barrier(now);
            }
        } else {
            self.reads.push(number);
            self.send_barrier(now);
        }
    }

    /// Forgets the waiting reads for which `is_wanted` returns false.
    pub fn retain_reads(&mut self, is_wanted: impl Fn(u64) -> bool) {
        self.reads.retain(|number| is_wanted(*number));
    }

    /// Returns true if this copy has everything that any client was answered.
    fn may_read(&self, now: Duration) -> bool {
        let Phase::Following(following) = &self.phase else {
            return false;
        };
        let known = following.reported.max(following.majority);
        self.serves() && self.leases.holds(now) && self.applier.applied >= known
    }

    /// Sends a barrier for all waiting reads unless one is pending.
    fn send_barrier(&mut self, now: Duration) {
        let serves = self.serves();
        let Phase::Following(following) = &mut self.phase else {
            return;
        };
        if !serves || following.barrier.is_some() {
            return;
        }
        self.barriers += 1;
        // While other members wait for this one's disk, a lease would only make them wait longer.
        let lease = self.voters.has_vote(self.config.me, self.disk)
            && self.saves.done == self.saves.issued
            && self.log.last() == self.tail.end();
        let number = self.barriers;
        following.barrier = Some(ReadBarrier {
            number,
            sent: now,
            lease,
            read_index: None,
            acks: BTreeSet::new(),
            reads: take(&mut self.reads),
        });
        self.send_in_term(TermMessage::Barrier { number, lease });
    }

    pub(super) fn on_barrier(
        &mut self,
        now: Duration,
        (from, disk): (u32, DiskId),
        number: u64,
        lease: bool,
    ) {
        let Phase::Following(following) = &mut self.phase else {
            return;
        };
        if from == self.config.me {
            // Reports overtake each other, so any earlier entry may have been answered elsewhere.
            let known = self.tail.end().index;
            if let Some(barrier) = following.barrier.as_mut().filter(|it| it.number == number) {
                barrier.read_index = Some(known);
            }
            return self.on_barrier_ack(now, from, number);
        }
        if lease {
            self.leases.grant(now, from, disk);
        }
        let node = from;
        self.send_in_term(TermMessage::BarrierAck { node, number });
    }

    pub(super) fn on_barrier_ack(&mut self, now: Duration, from: u32, number: u64) {
        if let Phase::Following(following) = &mut self.phase
            && let Some(barrier) = following.barrier.as_mut().filter(|it| it.number == number)
        {
            barrier.acks.insert(from);
            self.answer_reads(now);
        }
    }

    /// Answers the reads whose barrier a majority has acknowledged, once the state has reached the read index.
    pub(super) fn answer_reads(&mut self, now: Duration) {
        let Phase::Following(following) = &mut self.phase else {
            return;
        };
        let is_answered = |barrier: &ReadBarrier| {
            let knows = barrier
                .read_index
                .is_some_and(|known| self.applier.applied >= known);
            let has_acked = |node| barrier.acks.contains(&node);
            knows && !self.applier.is_void && following.is_majority(&self.voters, has_acked)
        };
        let is_answered = following.barrier.as_ref().is_some_and(is_answered);
        if let Some(barrier) = following.barrier.take_if(|_| is_answered) {
            if barrier.lease && self.voters.has_vote(self.config.me, self.disk) {
                self.leases.begin(barrier.sent);
            }
            self.outputs
                .extend(barrier.reads.into_iter().map(Output::Read));
        }
        if !self.reads.is_empty() {
            self.send_barrier(now);
        }
    }
}
