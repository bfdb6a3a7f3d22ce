//! Terms: the members exchange hellos, agree on a log, and follow it.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec;
use core::cmp::Reverse;
use core::mem::replace;
use core::time::Duration;

use crate::State;
use crate::following::{Ballot, Following};
use crate::log::{Change, Entry, EntryKind, Term};
use crate::message::{Hello, Message, Proposal};
use crate::replica::{Output, Phase, Replica, next};

/// Time without a term after which the members start another round.
const ROUND_TIMEOUT: Duration = Duration::from_secs(1);

impl<S: State> Replica<S> {
    /// Starts to agree on a term with the present members.
    pub(crate) fn start_round(&mut self, now: Duration, round: u64) {
        self.on_break();
        self.round = round;
        self.hellos.clear();
        self.phase = Phase::Discovering { is_sent: false };
        self.retry_at = now + ROUND_TIMEOUT;
        self.send_hello(now);
    }

    /// Sends this member's hello, but not while an absent node may hold a lease from this member: other members may have granted it less
    /// time, and would commit commands too early.
    pub(crate) fn send_hello(&mut self, now: Duration) {
        let Phase::Discovering { is_sent } = &mut self.phase else {
            return;
        };
        let lease = self.leases.expiry_outside(&self.members);
        if lease.is_some_and(|end| end > now) || replace(is_sent, true) {
            return;
        }
        let hello = Hello {
            round: self.round,
            promised: self.log.promised,
            last: self.log.last(),
            committed: self.applied,
            initialized: self.log.initialized,
            replicas: self.replicas.clone(),
        };
        self.send(&Message::Hello(hello));
    }

    pub(crate) fn on_hello(&mut self, now: Duration, from: u32, hello: Hello) {
        if hello.round > self.round {
            self.start_round(now, hello.round);
        }
        if hello.round < self.round || !matches!(self.phase, Phase::Discovering { .. }) {
            return;
        }
        self.hellos.insert(from, hello);
        if self
            .members
            .iter()
            .all(|node| self.hellos.contains_key(node))
        {
            self.propose_term();
        }
    }

    /// Proposes a term if this member has the most complete log.
    fn propose_term(&mut self) {
        let order = |(node, hello): &(&u32, &Hello)| (hello.last, Reverse(**node));
        let Some((proposer, best)) = self.hellos.iter().max_by_key(order) else {
            return;
        };
        let replicas = best.replicas.clone();
        let mut others = self.hellos.iter();
        let other = others.find(|(_, hello)| hello.replicas != replicas);
        if let Some((node, _)) = other.filter(|_| best.last.index == 0) {
            self.outputs.push_back(Output::Disagrees(*node));
            return;
        }
        let present = || self.hellos.iter().filter(|it| replicas.contains(it.0));
        let witnesses = present().filter(|(_, hello)| hello.initialized).count();
        // Too few replicas know what was committed, as at the first start. An absent one may know more, so all must be present and stay.
        let needs_all = witnesses <= replicas.len() / 2;
        if *proposer != self.config.me || needs_all && present().count() < replicas.len() {
            return;
        }
        let promised = self.hellos.values().map(|hello| hello.promised.number);
        let known = self.hellos.values().map(|hello| hello.committed).min();
        let known = known.unwrap_or(0);
        let covered = self.log.base.last.index;
        let from = known.max(covered);
        let proposal = Proposal {
            round: self.round,
            term: Term {
                number: promised.max().unwrap_or(0) + 1,
                nonce: self.log.nonce(next(&mut self.random)),
            },
            last: self.log.last(),
            replicas,
            needs_all,
            from,
            base: (known < covered).then(|| self.log.base.clone()),
            entries: self.log.after(from),
        };
        self.send(&Message::Proposal(proposal));
    }

    pub(crate) fn on_proposal(&mut self, now: Duration, proposal: Proposal) {
        let is_new = proposal.term > self.log.promised && proposal.round == self.round;
        if !is_new || !matches!(self.phase, Phase::Discovering { .. }) {
            return;
        }
        if !self.log.is_related_to(proposal.term) {
            self.outputs.push_back(Output::Unrelated);
            return self.on_break();
        }
        let lacks = proposal.last < self.log.last();
        if lacks || proposal.base.is_none() && proposal.from > self.log.last().index {
            return self.start_round(now, self.round + 1);
        }
        // A proposal with a large snapshot may have used up the round's time.
        self.retry_at = now + ROUND_TIMEOUT;
        self.save(Change::Promise(proposal.term));
        self.phase = Phase::Voting(Box::new(Ballot::new(proposal)));
    }

    pub(crate) fn on_promised(&mut self, from: u32, term: Term, initialized: bool) {
        if let Phase::Voting(ballot) = &mut self.phase
            && ballot.proposal.term == term
            && ballot.on_promised(from, initialized)
            && let Phase::Voting(ballot) = replace(&mut self.phase, Phase::Detached)
        {
            self.follow(ballot.proposal);
        }
    }

    /// Adopts the log of a term that a majority has agreed to.
    fn follow(&mut self, proposal: Proposal) {
        let mut entries = proposal.entries;
        entries.push(Entry {
            term: proposal.term,
            kind: EntryKind::Replicas(proposal.replicas.clone()),
        });
        self.save(Change::Adopt {
            term: proposal.term,
            from: proposal.from,
            base: proposal.base,
            entries,
        });
        if self.log.base.last.index > self.applied && self.load().is_err() {
            // Only a bug, or another version of the program, writes a state that this one can't decode.
            return;
        }
        self.replicas = proposal.replicas;
        self.replicas_index = self.log.last().index;
        self.phase = Phase::Following(Following::new(proposal.term, self.replicas_index));
        for number in self.pending.keys().copied().collect::<BTreeSet<_>>() {
            self.send_command(number);
        }
    }

    /// Adds or removes a replica: [`Output::Replicas`] reports when the change is committed. It waits while too few of the new replicas
    /// are present. The log decides between conflicting changes.
    pub fn change_replica(&mut self, node: u32, is_replica: bool) {
        self.requested_changes.insert(node, is_replica);
        self.propose_replicas();
    }

    /// Cancels [`Replica::change_replica`]. The change may happen nevertheless.
    pub fn cancel_change(&mut self, node: u32) {
        self.requested_changes.remove(&node);
    }

    /// Proposes the next change of replicas: one at a time, so that each majority before it shares a replica with each one after it.
    pub(crate) fn propose_replicas(&mut self) {
        let Phase::Following(following) = &mut self.phase else {
            return;
        };
        if !self.serves || self.applied < self.replicas_index {
            return;
        }
        let open = self.requested_changes.len();
        self.requested_changes
            .retain(|node, is_replica| self.replicas.contains(node) != *is_replica);
        if self.reported_replicas != self.replicas || self.requested_changes.len() < open {
            self.reported_replicas.clone_from(&self.replicas);
            let replicas = self.replicas.clone();
            self.outputs.push_back(Output::Replicas(replicas));
        }
        if following.proposed == self.replicas_index {
            return;
        }
        for node in self.requested_changes.keys() {
            let replicas = &self.replicas ^ &BTreeSet::from([*node]);
            let present = replicas.intersection(&self.members).count();
            let joins = replicas.len() > self.replicas.len();
            if present > replicas.len() / 2 && (!joins || self.members.contains(node)) {
                following.proposed = self.replicas_index;
                let (term, after) = (following.term, self.replicas_index);
                return self.send(&Message::Replicas {
                    term,
                    after,
                    replicas,
                });
            }
        }
    }

    /// Applies a change of replicas unless another one came first.
    pub(crate) fn on_replicas(&mut self, term: Term, after: u64, replicas: BTreeSet<u32>) {
        if after == self.replicas_index && !replicas.is_empty() {
            self.replicas.clone_from(&replicas);
            let kind = EntryKind::Replicas(replicas);
            self.save(Change::Append(vec![Entry { term, kind }]));
            self.replicas_index = self.log.last().index;
            if !self.replicas.contains(&self.config.me) {
                self.leases.end();
            }
        }
    }
}
