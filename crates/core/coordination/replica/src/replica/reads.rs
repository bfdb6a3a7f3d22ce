//! Probes and linearizable reads. Both ask the voters whether they still follow the term.
//!
//! With a [lease](crate::lease), a replica answers reads from its own copy. Without one, it sends a *read barrier*: the sequencer answers
//! with the committed index, and a majority confirms that no later term has begun (Raft's read index). The timing of the same
//! [answers](crate::probes) shows whether the sequencer is gone or sick.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::mem::take;
use core::time::Duration;

use super::Replica;
use crate::following::{Following, ReadBarrier};
use crate::format::message::{Probe, Purpose, ReadIndex, Signal, SignalKind};
use crate::format::stored::DiskId;
use crate::lease::Lease;
use crate::output::Output;

impl Replica {
    /// Requests [`Output::Read`] with this number once the state has everything that is committed now.
    pub fn read(&mut self, now: Duration, number: u64) {
        self.now = now;
        let lease = self.usable_lease();
        if lease.is_some() {
            self.outputs.push_back(Output::Read(number));
        } else {
            self.reads.push(number);
        }
        // A lease is renewed once half of it has passed.
        if lease.is_none_or(|it| it.until < now + self.config.lease / 2) {
            self.send_barrier();
            self.answer_reads();
        }
    }

    /// Forgets the waiting reads for which `is_wanted` returns false.
    pub fn retain_reads(&mut self, is_wanted: impl Fn(u64) -> bool) {
        self.reads.retain(|number| is_wanted(*number));
    }

    /// Names the nodes that the caller would give up if they were silent, even while the ring still has them. They are probed, and
    /// leave [`Replica::related_members`] unless they answer. Returns true if that is news.
    pub fn set_overdue(&mut self, nodes: BTreeSet<u32>) -> bool {
        let is_news = !nodes.is_subset(&self.overdue);
        self.overdue = nodes;
        if is_news {
            self.request_probes();
        }
        is_news
    }

    pub(super) fn request_probes(&mut self) {
        if let Some(following) = self.phase.following_mut() {
            following.probes.request();
        }
    }

    /// Returns this member's lease, if its copy has everything that any client was answered.
    fn usable_lease(&self) -> Option<Lease> {
        let following = self.phase.following().filter(|_| self.serves())?;
        let lease = following.lease;
        // The sequencer knows exactly what is committed. A follower has to assume that everything it has acknowledged is committed.
        let known = match following.sequencing {
            Some(_) => following.commit_index,
            None => following.ack_sent_index.max(lease.after),
        };
        (self.now < lease.until && self.applier.applied >= known).then_some(lease)
    }

    /// Sends a barrier for all waiting reads unless one is pending.
    fn send_barrier(&mut self) {
        let (me, serves) = (self.config.me, self.serves());
        let following = self.phase.following_mut();
        let Some(following) = following.filter(|it| serves && it.barrier.is_none()) else {
            return;
        };
        // A lease makes commands wait for this member. That is only fair while it keeps up, and is near enough to use the lease.
        let is_lease_fair = following.sequencing.is_some()
            || self.voters.has_vote(me, self.disk)
                && self.saves.done == self.saves.issued
                && self.log.last() == self.tail.end()
                && self.links.base_round_trip(following.sequencer) < self.config.lease / 2;
        following.barriers += 1;
        following.barrier = Some(ReadBarrier {
            sent: self.now,
            wants_lease: self.config.uses_read_leases && is_lease_fair,
            read_index: None,
            acks: [(me, self.disk)].into(),
            reads: take(&mut self.reads),
        });
        following.probes.on_call(true);
        self.probe(self.probe_timeout().is_some_and(|at| at <= self.now));
    }

    /// Answers a node's barrier, if this member is the sequencer and knows what earlier terms have committed.
    fn read_index(&mut self, node: u32, wants_lease: bool) -> Option<ReadIndex> {
        let following = self
            .phase
            .following_mut()
            .filter(|it| it.is_established())?;
        let holder = following.disk_of(node).map(|disk| (node, disk));
        let sequencer = following.sequencing.as_mut()?;
        sequencer.writers.record_batches(self.now, node, 0);
        let lease = Lease {
            until: self.now + self.config.lease,
            after: self.tail.end().index,
        };
        let may_grant = |it: &(u32, DiskId)| wants_lease && self.voters.has_vote(it.0, it.1);
        let holder = holder.filter(may_grant);
        let is_granted = node == self.config.me && wants_lease
            || holder.is_some_and(|it| sequencer.grants.grant(it, lease));
        Some(ReadIndex {
            committed: following.commit_index,
            voters: self.voters.clone(),
            lease_after: is_granted.then_some(lease.after),
        })
    }

    /// Answers the reads whose barrier a majority has confirmed, once the state has reached the read index.
    pub(super) fn answer_reads(&mut self) {
        while let Some(following) = self.phase.following_mut() {
            let is_reached = |it: &ReadIndex| self.applier.applied >= it.committed;
            let is_answered = |it: &mut ReadBarrier| {
                it.confirmed().is_some_and(is_reached) && !self.applier.is_invalid
            };
            if let Some(barrier) = following.barrier.take_if(is_answered) {
                if let Some(after) = barrier.read_index.and_then(|it| it.lease_after) {
                    following.lease = Lease::new(barrier.sent, self.config.lease, after);
                }
                self.outputs
                    .extend(barrier.reads.into_iter().map(Output::Read));
            }
            if self.reads.is_empty() || following.barrier.is_some() || !self.serves() {
                return;
            }
            // The only voter confirms its own barrier at once.
            self.send_barrier();
        }
    }

    /// Returns the members that the sequencer drops if they are silent: those that the ring has lost, and those whose leases are overdue.
    fn suspected<'a>(&'a self, following: &'a Following) -> impl Iterator<Item = u32> + 'a {
        let members = following.members.iter().copied();
        members.filter(|node| {
            *node != self.config.me && (!self.members.contains(node) || self.overdue.contains(node))
        })
    }

    /// Returns true if this member has work that only the sequencer can complete.
    fn depends_on_sequencer(&self, following: &Following) -> bool {
        following
            .barrier
            .as_ref()
            .is_some_and(|it| it.confirmed().is_none())
            || following.commit_index < following.admission_index
            || following.sends_commands && self.first_pending() <= self.last_command()
            || following.proposed == following.voters_index
            || !self.overdue.is_disjoint(&following.members)
    }

    /// Returns when the next round of probes is due.
    pub(super) fn probe_timeout(&self) -> Option<Duration> {
        let following = self.phase.following()?;
        let (me, sequencer, probes) = (self.config.me, following.sequencer, &following.probes);
        if sequencer != me {
            let is_suspected =
                !self.members.contains(&sequencer) || !probes.has_answered(sequencer);
            return probes.due(is_suspected || self.depends_on_sequencer(following));
        }
        let has_answered = |node| node == me || probes.has_answered(node);
        probes.due(
            following.majority_index < self.tail.end().index
                || following
                    .barrier
                    .as_ref()
                    .is_some_and(|it| it.confirmed().is_none())
                || self.suspected(following).next().is_some()
                || !following.is_majority(&self.voters, has_answered),
        )
    }

    /// Draws the conclusions from the last rounds, and sends the next round, if that is due.
    pub(super) fn probe_if_due(&mut self) {
        if self.probe_timeout().is_none_or(|at| self.now < at) {
            return;
        }
        if self.sequencer().is_some() {
            self.judge_followers();
        } else {
            self.judge_sequencer();
        }
        self.probe(true);
        self.answer_reads();
    }

    /// Leaves the term if its sequencer is silent, or a majority finds it slow.
    fn judge_sequencer(&mut self) {
        let Some(following) = self.phase.following_mut() else {
            return;
        };
        let (now, term, sequencer) = (self.now, following.term, following.sequencer);
        let (tolerance, is_in_ring) = (
            self.damping.tolerance(now),
            self.members.contains(&sequencer),
        );
        let probes = &mut following.probes;
        if probes.judge_sequencer(now, (self.config.me, sequencer), &self.voters, tolerance) {
            self.give_up_sequencer(Some(term));
        } else if probes.is_silent(sequencer, is_in_ring, tolerance) {
            // This member may itself be the sick one. That does no harm: if the sequencer is well, it admits this member again.
            self.give_up_sequencer(None);
        }
    }

    /// As the sequencer, drops the suspected members that are silent, and ends the term if no majority answers.
    fn judge_followers(&mut self) {
        let Some(following) = self.phase.following() else {
            return;
        };
        let (tolerance, probes) = (self.damping.tolerance(self.now), &following.probes);
        let answers = |node| node == self.config.me || !probes.is_silent(node, true, tolerance);
        let is_quorate = self.voters.is_majority(|node, disk| {
            // A voter that isn't admitted yet counts until it is silent, which gives it time to send a hello. A voter with another disk
            // will never count.
            answers(node) && following.disk_of(node).is_none_or(|it| it == disk)
        });
        if !is_quorate {
            self.damping.on_alarm(self.now);
            return self.discover();
        }
        let is_silent = |node: &u32| probes.is_silent(*node, self.members.contains(node), 1);
        let silent: Vec<u32> = self.suspected(following).filter(is_silent).collect();
        for node in silent {
            // The new stream makes the member send a hello as soon as it runs again.
            self.open_stream(node);
            if let Some(sequencer) = self
                .phase
                .following_mut()
                .and_then(|it| it.sequencing.as_mut())
            {
                sequencer.dropped.insert(node);
            }
            self.update_members();
        }
    }

    /// Sends probes. Barriers may be far more frequent than rounds, so their probes only count as a round if one is due.
    fn probe(&mut self, is_round: bool) {
        let Some(following) = self.phase.following() else {
            return;
        };
        let (me, term, sequencer) = (self.config.me, following.term, following.sequencer);
        let mut targets = self.voters.nodes();
        targets.insert(sequencer);
        targets.extend(self.suspected(following).filter(|_| sequencer == me));
        targets.remove(&me);
        let purpose = match &following.barrier {
            Some(barrier) if barrier.confirmed().is_none() => Purpose::Barrier {
                number: following.barriers,
                wants_lease: barrier.wants_lease,
            },
            _ if following
                .probes
                .has_call(self.depends_on_sequencer(following)) =>
            {
                Purpose::Call
            }
            _ => Purpose::Watch,
        };
        let probe = Probe {
            admission: following.admission,
            sent: self.now,
            purpose,
        };
        if let Some(following) = self.phase.following_mut().filter(|_| is_round) {
            let round_trips = targets
                .iter()
                .map(|node| (*node, self.links.round_trip(*node)));
            let matters = |node| sequencer == me || node == sequencer;
            let voters = (self.voters.len(), self.voters.contains(me));
            following
                .probes
                .begin_round(self.now, round_trips, matters, voters);
        }
        if let Purpose::Barrier { wants_lease, .. } = purpose
            && let Some(own) = self.read_index(me, wants_lease)
            && let Some(barrier) = self
                .phase
                .following_mut()
                .and_then(|it| it.barrier.as_mut())
        {
            barrier.read_index = Some(own);
        }
        for to in targets {
            let kind = SignalKind::Probe(probe);
            self.links
                .signal(self.now, to, Signal { term, kind }, &mut self.outputs);
        }
    }

    pub(super) fn on_signal(&mut self, from: u32, Signal { term, kind }: Signal) {
        let Some(following) = self.phase.following_mut().filter(|it| it.term == term) else {
            return;
        };
        match kind {
            SignalKind::Probe(probe) => self.on_probe(from, probe),
            SignalKind::Answer {
                probe,
                disk,
                suspects,
                read_index,
            } if probe.admission == following.admission => {
                following
                    .probes
                    .on_answer(self.now, from, probe.sent, suspects);
                if let Purpose::Barrier { number, .. } = probe.purpose
                    && number == following.barriers
                    && let Some(barrier) = following
                        .barrier
                        .as_mut()
                        .filter(|it| it.confirmed().is_none() && it.sent <= probe.sent)
                {
                    barrier.acks.insert((from, disk));
                    // The voters of an earlier answer may be gone by now.
                    barrier.read_index = read_index.or(barrier.read_index.take());
                }
            }
            SignalKind::Answer { .. } => {}
            SignalKind::Digests(digests) => self.on_digests(from, &digests),
        }
    }

    fn on_probe(&mut self, from: u32, probe: Probe) {
        // A member whose admission has ended gets no answer. It then sends a hello, and is admitted again.
        if self.sequencer().is_some() && !self.has_admitted(from, probe.admission) {
            return;
        }
        let read_index = match probe.purpose {
            Purpose::Barrier { wants_lease, .. } => self.read_index(from, wants_lease),
            Purpose::Watch | Purpose::Call => None,
        };
        let Some(following) = self.phase.following_mut() else {
            return;
        };
        // The sequencer's own calls don't count: no follower suffers if only the sequencer is busy.
        let is_call = probe.purpose != Purpose::Watch && from != following.sequencer;
        if is_call && following.sequencing.is_none() {
            following.probes.on_call(false);
        }
        let kind = SignalKind::Answer {
            probe,
            disk: self.disk,
            suspects: following.probes.suspects,
            read_index,
        };
        let term = following.term;
        self.links
            .signal(self.now, from, Signal { term, kind }, &mut self.outputs);
    }
}
