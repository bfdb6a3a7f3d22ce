//! The path of an entry: a member sends its commands to the sequencer, which appends them and sends them to all followers. Each follower
//! acknowledges what it has stored, and the sequencer tells all followers what is committed.
//!
//! Each follower has its own queue and its own stream, so a slow follower delays no other. A follower that falls too far behind misses
//! committed entries, and [fetches](super::catching_up) them.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::mem::{replace, take};
use core::time::Duration;

use super::{Phase, Replica};
use crate::following::Following;
use crate::format::message::{Admission, Hello, Message, Proposal, Request, Roster, TermMessage};
use crate::format::stored::{Entry, EntryKind, Position};
use crate::log::to_usize;
use crate::sequencer::{Follower, Handover, Sequencer, Writers};

/// A message with entries ends with the entry that exceeds this many bytes.
const APPEND_BYTES: usize = 32 << 10;
/// The followers learn this much later what the others have stored. They only need that for their status, and to choose a donor.
const ROSTER_DELAY: Duration = Duration::from_millis(100);
/// The only writer gets the sequencer's role after this number of batches, and then saves a round trip for each batch.
const WRITER_BATCHES: u32 = 2;
/// The role only moves to the sole writer if the round trip to that writer takes at least this long.
const WRITER_DISTANCE: Duration = Duration::from_millis(3);

impl Replica {
    /// Returns the sequencer's part of the term, if this member has that role.
    pub(super) fn sequencer(&self) -> Option<&Sequencer> {
        self.phase.following()?.sequencing.as_deref()
    }

    pub(super) fn sequencer_mut(&mut self) -> Option<&mut Sequencer> {
        self.phase.following_mut()?.sequencing.as_deref_mut()
    }

    /// Begins a term that a majority has agreed to, as its sequencer.
    pub(super) fn lead(&mut self, proposal: Proposal) {
        let (me, voters) = (self.config.me, proposal.voters.clone());
        let admission = Admission {
            session: self.session,
            number: self.random(),
            after: proposal.last,
            end: proposal.last.index,
            roster: Roster {
                voters: voters.clone(),
                voters_index: proposal.last.index + 1,
                members: BTreeSet::new(),
                stored: [(me, (self.disk, 0))].into_iter().collect(),
            },
            proposal: proposal.clone(),
        };
        self.follow(me, admission);
        let Phase::Following(following) = &mut self.phase else {
            return;
        };
        following.sequencing = Some(Box::new(Sequencer {
            proposal,
            start: self.clock.reading,
            // Every read lease of an earlier term was requested before this term began, so it has expired after one lease duration.
            commits_from: Some(self.now + self.config.lease),
            writers: Writers::new(self.now),
            ..Sequencer::default()
        }));
        self.update_members();
        // Members that are admitted before the first entry have nothing to fetch.
        let known: Vec<u32> = self.hellos.keys().copied().collect();
        for node in known {
            self.admit(node);
        }
        self.append(EntryKind::Start(voters, self.log.history));
        self.resume_requests();
    }

    /// Lets a member follow this sequencer's term. Does nothing if the member is admitted already, has promised a later term, has
    /// quarantined this term, or has a retired disk or the log of another cluster.
    pub(super) fn admit(&mut self, node: u32) {
        let (Some(sequencer), Some(hello)) = (self.sequencer(), self.hellos.get(&node)) else {
            return;
        };
        let (term, session, disk) = (sequencer.proposal.term, hello.session, hello.disk);
        let is_admitted = sequencer.followers.get(&node).map(|it| it.session) == Some(session);
        let is_willing = hello.promised <= term && hello.quarantined_term != Some(term);
        let is_known = node == self.config.me || is_admitted;
        if is_known || !is_willing || sequencer.handover.is_some() || !self.is_related(node) {
            return;
        }
        if self.links.backlog(node).is_none() {
            // The stream has ended because the member is gone. It sends a new hello when it returns.
            return;
        }
        let follower = Follower {
            session,
            admission: self.random(),
            disk,
            // This member's own log doesn't have the tail's entries yet, so the follower couldn't fetch them from here.
            queue: self.tail.clone(),
            committed: 0,
            needs_roster: false,
        };
        let number = follower.admission;
        let Some((following, mut sequencer)) = self.take_sequencer() else {
            return;
        };
        following.stored.insert(node, (disk, 0));
        following.probes.forget(node);
        // The member may have come back with another disk, so that this sequencer has no majority any more.
        following.probes.request();
        sequencer.followers.insert(node, follower);
        sequencer.dropped.remove(&node);
        sequencer.panicked.remove(&node);
        sequencer.publish_roster();
        let proposal = sequencer.proposal.clone();
        following.sequencing = Some(sequencer);
        self.update_members();
        let admission = Admission {
            session,
            number,
            proposal,
            after: self.tail.before(),
            end: self.tail.end().index,
            roster: self.roster(),
        };
        self.send(node, &Message::Admission(Box::new(admission)));
    }

    /// Takes the sequencer's part out of the term, so that both can be changed. The caller puts it back.
    fn take_sequencer(&mut self) -> Option<(&mut Following, Box<Sequencer>)> {
        let following = self.phase.following_mut()?;
        let sequencer = following.sequencing.take()?;
        Some((following, sequencer))
    }

    /// Ends a follower's admission, because messages from or to it may be lost. It gets a new admission for its next hello.
    pub(super) fn dismiss(&mut self, node: u32) {
        if let Some(following) = self.phase.following_mut()
            && let Some(sequencer) = &mut following.sequencing
            && sequencer.followers.remove(&node).is_some()
        {
            following.stored.remove(&node);
            sequencer.publish_roster();
        }
    }

    /// Recomputes the members of the term: the followers, and the members of the ring that haven't been dropped.
    ///
    /// All followers use the sequencer's list. A follower's own ring may have lost healthy nodes because that follower is sick.
    pub(super) fn update_members(&mut self) {
        let Some(sequencer) = self.sequencer() else {
            return;
        };
        let mut members = &self.related_ring_members() - &sequencer.dropped;
        members.extend(sequencer.followers.keys().chain([&self.config.me]));
        if let Some(following) = self.phase.following_mut()
            && replace(&mut following.members, members) != following.members
            && let Some(sequencer) = &mut following.sequencing
        {
            sequencer.publish_roster();
        }
    }

    fn roster(&self) -> Roster {
        let following = self.phase.following().expect("a sequencer has a term");
        Roster {
            voters: self.voters.clone(),
            voters_index: following.voters_index,
            members: following.members.clone(),
            stored: following.stored.clone(),
        }
    }

    /// Adopts the sequencer's list of voters and members.
    pub(super) fn on_roster(&mut self, roster: Roster) {
        if let Some(following) = self.phase.following_mut() {
            self.served_snapshots.retain(|node, snapshot| {
                // A snapshot is released once the member that fetched it has caught up. This member's own entry is a backup, and stays.
                let stored = roster.stored.get(node).map_or(0, |it| it.1);
                *node == self.config.me || stored < snapshot.last.index.max(1)
            });
            (following.members, following.stored) = (roster.members, roster.stored);
            (following.voters_index, self.voters) = (roster.voters_index, roster.voters);
        }
    }

    /// Sends a request to the sequencer, which may be this member.
    pub(super) fn request(&mut self, request: Request) {
        let Some(following) = self.phase.following() else {
            return;
        };
        let (to, admission) = (following.sequencer, following.admission);
        if to == self.config.me {
            self.on_request(to, request);
        } else {
            self.send(to, &Message::Request(admission, request));
        }
    }

    /// Returns true if this member is the sequencer, and has admitted a node under this number.
    pub(super) fn has_admitted(&self, node: u32, admission: u64) -> bool {
        let follower = self.sequencer().and_then(|it| it.followers.get(&node));
        follower.is_some_and(|it| it.admission == admission)
    }

    /// Handles a request of an admitted follower, or of this member.
    pub(super) fn on_request(&mut self, from: u32, request: Request) {
        let now = self.now;
        let Some(sequencer) = self.sequencer_mut() else {
            return;
        };
        match request {
            Request::Stored(index) => self.on_stored(from, index),
            // The successor's log must stay complete. Members repeat their requests in the next term.
            _ if sequencer.handover.is_some() => {}
            Request::Commands(batch) => {
                sequencer.writers.record_batches(now, from, 1);
                sequencer.uncompared_since.get_or_insert(now);
                self.fetching.commands_at = Some(now);
                self.append(EntryKind::Commands(batch));
            }
            Request::Voters { after, voters } => self.on_voters(after, voters),
            Request::Panicked { index, may_skip } => self.on_panicked(from, index, may_skip),
            Request::Compare => sequencer.is_comparison_urgent = true,
        }
    }

    /// Adds the next entry of the term, as its sequencer.
    pub(super) fn append(&mut self, kind: EntryKind) {
        let following = self.phase.following_mut().expect("a sequencer has a term");
        let sequencer = following
            .sequencing
            .as_mut()
            .expect("only the sequencer appends");
        let entry = Entry {
            term: following.term,
            time: sequencer.start.agreed_at(self.now),
            kind,
        };
        for follower in sequencer.followers.values_mut() {
            follower.queue.push(entry.clone());
            follower
                .queue
                .trim(self.config.buffer_bytes, following.commit_index);
        }
        self.tail.push(entry);
    }

    /// Handles the sequencer's next entries.
    pub(super) fn on_append(&mut self, after: Position, entries: Vec<Entry>, committed: u64) {
        let Some(following) = self.phase.following_mut() else {
            return;
        };
        following.commit_index = following.commit_index.max(committed);
        following.majority_index = following.commit_index;
        if after.index > self.tail.end().index {
            self.tail.resume(after);
        }
        // An admission that this member has ignored makes the sequencer repeat entries.
        let known = to_usize(self.tail.end().index - after.index);
        for entry in entries.into_iter().skip(known) {
            if matches!(entry.kind, EntryKind::Commands(_)) {
                self.fetching.commands_at = Some(self.now);
            }
            self.fetching.arrived = self.fetching.arrived.saturating_add(entry.size());
            self.tail.push(entry);
        }
    }

    /// Acknowledges what this member has stored, once that includes all entries from before its admission.
    pub(super) fn report_stored(&mut self) {
        let Some(following) = self.phase.following_mut() else {
            return;
        };
        let saved = following.durable_index;
        // While the stream is full, the next report covers everything that is stored meanwhile.
        let can_send = following.sequencing.is_some() || self.links.can_send(following.sequencer);
        if following.is_matched
            && saved >= following.admission_index
            && saved > following.ack_sent_index
            && can_send
        {
            following.ack_sent_index = saved;
            self.request(Request::Stored(saved));
        }
    }

    /// As the sequencer, records that a member has stored the log up to `index`.
    fn on_stored(&mut self, from: u32, index: u64) {
        let (now, index) = (self.now, index.min(self.tail.end().index));
        if from != self.config.me
            && self
                .served_snapshots
                .get(&from)
                .is_some_and(|it| it.last.index <= index)
        {
            self.served_snapshots.remove(&from);
        }
        if let Some(following) = self.phase.following_mut()
            && let Some(sequencer) = &mut following.sequencing
            && let Some((_, stored)) = following.stored.get_mut(&from)
        {
            if replace(stored, index) == 0 {
                // A member that has caught up may get a vote now. Its state may have been damaged while it was away.
                sequencer.uncompared_since.get_or_insert(now);
                sequencer.publish_roster();
            } else if !sequencer.followers.is_empty() {
                sequencer.roster_due.get_or_insert(now + ROSTER_DELAY);
            }
        }
    }

    /// Commits the entries that a majority and the holders of read leases have stored, if this member is the sequencer.
    pub(super) fn commit(&mut self) {
        let Some(following) = self
            .phase
            .following_mut()
            .filter(|it| it.sequencing.is_some())
        else {
            return;
        };
        following.update_majority_index(&self.voters);
        let sequencer = following.sequencing.as_mut().expect("it was just checked");
        let stored = |node, disk| {
            // Another disk of the same node doesn't count.
            let stored = following.stored.get(&node).filter(|it| it.0 == disk);
            stored.map_or(0, |it| it.1)
        };
        let index = following
            .majority_index
            .min(sequencer.grants.commit_limit(self.now, stored));
        sequencer.commits_from.take_if(|at| *at <= self.now);
        // As in Raft, an entry of an earlier term is only committed together with an entry of this term. A log without that later entry
        // can't win the next election.
        if index >= following.first_index && sequencer.commits_from.is_none() {
            following.commit_index = following.commit_index.max(index);
        }
    }

    /// Puts what each follower lacks into its stream, as far as the stream accepts it.
    pub(super) fn feed_followers(&mut self) {
        let Some((following, mut sequencer)) = self.take_sequencer() else {
            return;
        };
        let (term, committed) = (following.term, following.commit_index);
        if sequencer.roster_due.is_some_and(|at| at <= self.now) {
            sequencer.publish_roster();
        }
        for (&node, follower) in &mut sequencer.followers {
            while self.links.can_send(node) {
                let handover = sequencer.handover.as_mut();
                let message = if take(&mut follower.needs_roster) {
                    TermMessage::Roster(self.roster())
                } else if follower.queue.bytes > 0 || follower.committed < committed {
                    follower.committed = committed;
                    let (after, rest) = (follower.queue.before(), follower.queue.bytes);
                    let rest = rest.saturating_sub(APPEND_BYTES);
                    let next = || (follower.queue.bytes > rest).then(|| follower.queue.pop())?;
                    TermMessage::Append {
                        after,
                        entries: core::iter::from_fn(next).collect(),
                        committed,
                    }
                } else if let Some(it) = handover.filter(|it| it.successor == node && !it.is_told) {
                    it.is_told = true;
                    TermMessage::TakeOver
                } else {
                    break;
                };
                self.links.push(node, &Message::InTerm(term, message));
            }
        }
        let following = self.phase.following_mut().expect("the term goes on");
        following.sequencing = Some(sequencer);
    }

    /// Ends the term of this sequencer if a member can't follow it, or another member is better placed for the role.
    pub(super) fn consider_next_term(&mut self) {
        let (Some(following), Some(sequencer)) = (self.phase.following(), self.sequencer()) else {
            return;
        };
        if sequencer.handover.is_some() || self.log.last().term != following.term {
            return;
        }
        // A member that has made a promise in a vote that has failed can only follow a later term.
        let is_left_out = |(node, hello): (&u32, &Hello)| {
            hello.promised > following.term
                && !hello.is_following
                && hello.quarantined_term != Some(following.term)
                && self.is_related(*node)
        };
        if self.hellos.iter().any(is_left_out) {
            return self.propose_next_term();
        }
        let Some(successor) = self.successor() else {
            return;
        };
        self.note_progress();
        if let Some(sequencer) = self.sequencer_mut() {
            let is_told = false;
            sequencer.handover = Some(Handover { successor, is_told });
        }
    }

    /// Returns the member that should take over as sequencer, if any.
    fn successor(&self) -> Option<u32> {
        let (following, sequencer) = (self.phase.following()?, self.sequencer()?);
        if following.commit_index < following.voters_index {
            return None;
        }
        let is_fit = |node: &u32| {
            let follower = sequencer.followers.get(node);
            follower.is_some_and(|it| self.voters.has_vote(*node, it.disk))
                && following.stored_by(*node) > 0
        };
        if !self.voters.has_vote(self.config.me, self.disk) {
            // A node without a vote must not be able to delay anything.
            let fit = sequencer.followers.keys().copied().filter(is_fit);
            return fit.max_by_key(|node| following.stored_by(*node));
        }
        sequencer.writers.sole_writer(WRITER_BATCHES).filter(|node| {
            is_fit(node)
                && self.links.base_round_trip(*node) >= WRITER_DISTANCE
                // If the sequencer is close to a majority, moving it would save the writer almost nothing.
 && !self.voters.is_majority(|it, _| self.links.base_round_trip(it) < WRITER_DISTANCE && following.disk_of(it).is_some())
                && !self.damping.avoids(self.now, *node)
        })
    }

    pub(super) fn sequencer_timeout(&self) -> Option<Duration> {
        let (following, sequencer) = (self.phase.following()?, self.sequencer()?);
        let is_held_back = following.commit_index < following.majority_index;
        let lease = sequencer.grants.next_expiry().filter(|_| is_held_back);
        let times = [lease, sequencer.commits_from, sequencer.roster_due];
        times.into_iter().flatten().min()
    }
}
