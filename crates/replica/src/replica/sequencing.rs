//! The path of an entry: a member sends its commands to the sequencer, which appends them and sends
//! them to all followers. Each follower acknowledges what it has stored, and the sequencer tells
//! all followers what is committed.
//!
//! Each follower has its own queue and its own stream, so a slow follower delays no other. A
//! follower that falls too far behind misses committed entries, and [fetches](super::catching_up)
//! them.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::mem::{replace, take};
use core::time::Duration;

use ringwright_map::VecMap;

use super::comparing::Comparisons;
use super::terms::Elector;
use super::transition::Transition;
use crate::clock::Reading;
use crate::config::FEW_UNREPORTED;
use crate::format::message::{
    Admission, Hello, Message, Proposal, ReadIndex, Request, Roster, TermMessage,
};
use crate::format::stored::{DiskId, Entry, EntryKind, Voters};
use crate::lease::{Grants, Lease};
use crate::peers::align;
use crate::shared::Shared;
use crate::tail::Tail;
use crate::writers::Writers;

/// A message with entries ends with the entry that exceeds this many bytes.
const APPEND_BYTES: usize = 32 << 10;
/// The followers learn this much later what the others have stored. They only need that for their
/// status, and to choose a donor.
const ROSTER_DELAY: Duration = Duration::from_millis(100);
/// The only writer gets the sequencer's role after this number of batches, and then saves a round
/// trip for each batch.
const WRITER_BATCHES: u32 = 2;
/// The role only moves to the sole writer if the round trip to that writer takes at least this
/// long.
const WRITER_DISTANCE: Duration = Duration::from_millis(3);

/// A member that the sequencer has admitted to its term.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct AdmittedMember {
    /// The session number in the hello message for which the member was admitted.
    session: u64,
    /// The random number that the member's requests have to carry. Requests from before this
    /// admission therefore don't count.
    admission: u64,
    /// The identity of its log.
    disk: DiskId,
    /// The entries that wait until the stream to the member can take them.
    queue: Tail,
    /// The committed index that it was last told.
    committed: u64,
    /// True if it lacks the latest [`Roster`].
    needs_roster: bool,
    /// True while it wants no new entries, because it is fetching earlier entries.
    is_paused: bool,
}

/// The sequencer orders no more entries, because another member is to take its role.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Handover {
    /// The member that is to become the sequencer.
    successor: u32,
    /// True once the request to take over follows the last entry in the successor's stream.
    is_told: bool,
}

/// The sequencer's part of a term.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Sequencer {
    /// The proposal that a majority has agreed to.
    proposal: Proposal,
    /// The reading of the clock from which the times of this term's entries are computed.
    start: Reading,
    /// The other members that follow the term, by node id.
    followers: VecMap<u32, AdmittedMember>,
    /// The nodes that were dropped for their silence. They don't count as members, even while the
    /// ring still has them.
    dropped: BTreeSet<u32>,
    /// The read leases.
    grants: Grants,
    /// When the read leases of earlier terms have expired; `None` afterwards. Nothing is committed
    /// until then.
    commits_from: Option<Duration>,
    /// The command at which each member has last panicked, and whether an operator has asked that
    /// member to skip it.
    panicked: VecMap<u32, (u64, bool)>,
    /// When something first happened that the last comparison of the states doesn't cover.
    uncompared_since: Option<Duration>,
    /// True if a donor waits for the next comparison.
    is_comparison_urgent: bool,
    /// The index of the entry that all members have to store before their new version comes into
    /// force.
    upgrade_barrier: Option<u64>,
    /// True once this term has the entry that brings the new version into force.
    has_upgraded: bool,
    /// When to tell the followers what each of them has stored; `None` if they know.
    roster_due: Option<Duration>,
    /// The index of the first entry since the last roster, and when it was appended.
    first_unreported: Option<(u64, Duration)>,
    /// The nodes that issue commands.
    writers: Writers,
    /// `None` unless the role is being handed over.
    handover: Option<Handover>,
    /// True if the node is about to stop, so that any fit voter should take the role.
    pub(super) is_resigning: bool,
}

impl Sequencer {
    /// Schedules the roster to be sent to all followers, as soon as their streams can take it.
    fn publish_roster(&mut self) {
        (self.roster_due, self.first_unreported) = (None, None);
        for follower in self.followers.values_mut() {
            follower.needs_roster = true;
        }
    }

    /// Tells the followers what each of them has stored, unless they know.
    pub(super) fn publish_stored(&mut self) {
        if self.roster_due.is_some() {
            self.publish_roster();
        }
    }

    /// Returns until when the roster can wait for a comparison. It can't if a member is behind the
    /// others, because that member chooses its donor by the roster.
    fn roster_deadline(&self, shared: &Shared) -> Option<Duration> {
        let (index, appended_at) = self.first_unreported?;
        let following = term(shared.following.as_ref());
        let own = following.stored_by(shared.config.me);
        let can_wait = following.stored.values().all(|(_, stored)| *stored == own)
            && (index..index + FEW_UNREPORTED).contains(&own);
        can_wait.then(|| appended_at + shared.config.report_patience())
    }

    /// Returns the admission under which the proposer follows its own term.
    pub(super) fn own_admission(shared: &mut Shared, proposal: &Proposal) -> Admission {
        let (me, voters) = (shared.config.me, proposal.voters.clone());
        Admission {
            session: shared.session,
            number: shared.random(),
            after: proposal.last,
            end: proposal.last.index,
            roster: Roster {
                voters,
                voters_index: proposal.last.index + 1,
                members: BTreeSet::new(),
                stored: [(me, (shared.disk, 0))].into_iter().collect(),
                ready: BTreeSet::new(),
            },
            proposal: proposal.clone(),
        }
    }

    /// Takes the role in the term that this member has just begun to follow.
    pub(super) fn begin(shared: &mut Shared, proposal: Proposal) -> Self {
        let voters = proposal.voters.clone();
        let mut this = Self {
            proposal,
            start: shared.clock.reading,
            // Every read lease of an earlier term was requested before this term began, so it has
            // expired after one lease duration.
            commits_from: Some(shared.now + shared.config.lease),
            writers: Writers::new(shared.now),
            ..Self::default()
        };
        this.update_members(shared);
        // Members that are admitted before the first entry have nothing to fetch.
        let known: Vec<u32> = shared.hellos.keys().copied().collect();
        for node in known {
            this.admit(shared, node);
        }
        this.append(shared, EntryKind::Start(voters, shared.log.history));
        this
    }

    pub(super) fn is_handing_over(&self) -> bool {
        self.handover.is_some()
    }

    /// Drops the queues of the members that were [dismissed](Shared::dismiss).
    fn forget_dismissed(&mut self, shared: &Shared) {
        let count = self.followers.len();
        self.followers
            .retain(|node, _| term(shared.following.as_ref()).stored.contains_key(node));
        if self.followers.len() < count {
            self.publish_roster();
        }
    }

    /// Stops counting a silent node as a member.
    pub(super) fn drop_member(&mut self, shared: &mut Shared, node: u32) {
        // The new stream makes the member send a hello as soon as it runs again.
        shared.open_stream(node);
        self.dropped.insert(node);
        self.update_members(shared);
    }

    /// Lets a member follow this sequencer's term. Does nothing if the member is admitted already,
    /// has promised a later term, has quarantined this term, or has a retired disk or the log of
    /// another cluster.
    pub(super) fn admit(&mut self, shared: &mut Shared, node: u32) {
        self.forget_dismissed(shared);
        let Some(hello) = shared.hellos.get(&node) else {
            return;
        };
        let (own_term, session, disk) = (self.proposal.term, hello.session, hello.disk);
        let is_admitted = self.followers.get(&node).map(|it| it.session) == Some(session);
        let is_willing = hello.promised <= own_term && hello.quarantined_term != Some(own_term);
        let is_known = node == shared.config.me || is_admitted;
        if is_known || !is_willing || self.handover.is_some() || !shared.is_related(node) {
            return;
        }
        if shared.links.backlog(node).is_none() {
            // The stream has ended because the member is gone. It sends a new hello when it
            // returns.
            return;
        }
        let follower = AdmittedMember {
            is_paused: false,
            session,
            admission: shared.random(),
            disk,
            // This member's own log doesn't have the tail's entries yet, so the follower couldn't
            // fetch them from here.
            queue: shared.tail.clone(),
            committed: 0,
            needs_roster: false,
        };
        let number = follower.admission;
        let following = term(shared.following.as_mut());
        following.stored.insert(node, (disk, 0));
        following.ready.remove(&node);
        following.probes.on_answer(node);
        // The member may have come back with another disk, so that this sequencer has no majority
        // any more.
        following.probes.request();
        self.followers.insert(node, follower);
        self.dropped.remove(&node);
        self.panicked.remove(&node);
        self.publish_roster();
        let proposal = self.proposal.clone();

        self.update_members(shared);
        let admission = Admission {
            session,
            number,
            proposal,
            after: shared.tail.before(),
            end: shared.tail.end().index,
            roster: roster(shared),
        };
        shared.send(node, &Message::Admission(Box::new(admission)));
    }

    /// Recomputes the members of the term: the followers, and the members of the ring that haven't
    /// been dropped.
    ///
    /// All followers use the sequencer's list. A follower's own ring may have lost healthy nodes
    /// because that follower is sick.
    pub(super) fn update_members(&mut self, shared: &mut Shared) {
        self.forget_dismissed(shared);
        let mut members = &shared.related_ring_members() - &self.dropped;
        members.extend(self.followers.keys().chain([&shared.config.me]));
        if let Some(following) = shared.following.as_mut()
            && replace(&mut following.members, members) != following.members
        {
            self.publish_roster();
        }
    }

    /// Returns true if a node is admitted under this number.
    pub(super) fn has_admitted(&self, shared: &Shared, node: u32, admission: u64) -> bool {
        let follower = self
            .followers
            .get(&node)
            .filter(|_| term(shared.following.as_ref()).stored.contains_key(&node));
        follower.is_some_and(|it| it.admission == admission)
    }

    /// Handles a request of an admitted follower, or of this member.
    pub(super) fn on_request(&mut self, shared: &mut Shared, from: u32, request: Request) {
        let now = shared.now;

        match request {
            Request::Stored(index) => self.on_stored(shared, from, index),
            Request::Pause(is_paused) => {
                if let Some(follower) = self.followers.get_mut(&from) {
                    follower.is_paused = is_paused;
                }
            }
            Request::Ready(is_ready) => {
                let ready = &mut term(shared.following.as_mut()).ready;
                if is_ready {
                    ready.insert(from);
                } else {
                    ready.remove(&from);
                }
                self.publish_roster();
            }
            // The successor's log must stay complete. Members repeat their requests in the next
            // term.
            _ if self.handover.is_some() => {}
            Request::Commands(batch) => {
                self.writers.record_batches(now, from, 1);
                self.uncompared_since.get_or_insert(now);

                self.append(shared, EntryKind::Commands(batch));
            }
            Request::Voters { after, voters } => self.on_voters(shared, after, voters),
            Request::Panicked { index, may_skip } => {
                self.on_panicked(shared, from, index, may_skip);
            }
            Request::Compare => self.is_comparison_urgent = true,
        }
    }

    /// Adds the next entry of the term.
    fn append(&mut self, shared: &mut Shared, kind: EntryKind) {
        let following = term(shared.following.as_ref());
        let entry = Entry {
            term: following.term,
            time: self.start.agreed_at(shared.now),
            kind,
        };
        for follower in self.followers.values_mut() {
            follower.queue.push(entry.clone());
            follower
                .queue
                .trim(shared.config.buffer_bytes, following.commit_index);
        }
        shared.tail.push(entry);
        self.first_unreported
            .get_or_insert((shared.tail.end().index, shared.now));
    }

    /// Records that a member has stored the log up to `index`.
    fn on_stored(&mut self, shared: &mut Shared, from: u32, index: u64) {
        let (now, index) = (shared.now, index.min(shared.tail.end().index));

        if let Some(following) = shared.following.as_mut()
            && let Some((_, stored)) = following.stored.get_mut(&from)
        {
            if replace(stored, index) == 0 {
                // A member that has caught up may get a vote now. Its state may have been damaged
                // while it was away.
                self.uncompared_since.get_or_insert(now);
                self.publish_roster();
            } else if !self.followers.is_empty() {
                let due = align(now + ROSTER_DELAY);
                self.roster_due = Some(self.roster_due.map_or(due, |at| at.min(due)));
            }
        }
    }

    /// Appends a change of voters, unless another one came first.
    fn on_voters(&mut self, shared: &mut Shared, after: u64, voters: Voters) {
        if let Some(following) = &mut shared.following
            && after == following.voters_index
            && shared.voters.may_become(&voters)
        {
            following.voters_index = shared.tail.end().index + 1;
            shared.voters.clone_from(&voters);
            self.publish_roster();
            self.append(shared, EntryKind::Voters(voters));
        }
    }

    /// Counts a member's panic.
    fn on_panicked(&mut self, shared: &mut Shared, from: u32, index: u64, may_skip: bool) {
        // The operator's node may not have known of a member that has applied the command.
        let is_applied =
            shared.progress.commands >= index || !shared.members_past(index).is_empty();
        let following = term(shared.following.as_ref());
        self.panicked.insert(from, (index, may_skip));
        let is_given_up = self
            .panicked
            .iter()
            .any(|(node, it)| *it == (index, true) && following.stored.contains_key(node));
        let agrees = |node, disk| {
            self.panicked.get(&node).is_some_and(|it| it.0 == index)
                && following.stored.get(&node).is_some_and(|it| it.0 == disk)
        };
        if is_given_up && !is_applied && shared.voters.is_majority(agrees) {
            self.panicked.retain(|_, it| it.0 != index);
            self.append(shared, EntryKind::Skip(index));
        }
    }

    /// Commits the entries that a majority and the holders of read leases have stored.
    pub(super) fn commit(&mut self, shared: &mut Shared) {
        let following = term(shared.following.as_mut());
        following.update_majority_index(&shared.voters);

        let stored = |node, disk| {
            // Another disk of the same node doesn't count.
            let stored = following.stored.get(&node).filter(|it| it.0 == disk);
            stored.map_or(0, |it| it.1)
        };
        let index = following
            .majority_index
            .min(self.grants.commit_limit(shared.now, stored));
        self.commits_from.take_if(|at| *at <= shared.now);
        // As in Raft, an entry of an earlier term is only committed together with an entry of this
        // term. A log without that later entry can't win the next election.
        if index >= following.first_index && self.commits_from.is_none() {
            following.commit_index = following.commit_index.max(index);
        }
    }

    /// Answers a node's barrier, if this sequencer knows what earlier terms have committed.
    pub(super) fn read_index(
        &mut self,
        shared: &Shared,
        node: u32,
        wants_lease: bool,
    ) -> Option<ReadIndex> {
        let following = shared.following.as_ref().filter(|it| it.is_established())?;
        let holder = following.disk_of(node).map(|disk| (node, disk));

        self.writers.record_batches(shared.now, node, 0);
        let lease = Lease {
            until: shared.now + shared.config.lease,
            after: shared.tail.end().index,
        };
        let may_grant = |it: &(u32, DiskId)| wants_lease && shared.voters.has_vote(it.0, it.1);
        let holder = holder.filter(may_grant);
        let is_granted = node == shared.config.me && wants_lease
            || holder.is_some_and(|it| self.grants.grant(it, lease));
        Some(ReadIndex {
            committed: following.commit_index,
            voters: shared.voters.clone(),
            lease_after: is_granted.then_some(lease.after),
        })
    }

    /// Puts what each follower lacks into its stream, as far as the stream accepts it.
    pub(super) fn feed_followers(&mut self, shared: &mut Shared) {
        self.forget_dismissed(shared);
        let following = term(shared.following.as_ref());
        let (term, committed) = (following.term, following.commit_index);
        if self.roster_due.is_some_and(|at| at <= shared.now) {
            match self.roster_deadline(shared) {
                Some(at) if at > shared.now => self.roster_due = Some(at),
                _ => self.publish_roster(),
            }
        }
        for (&node, follower) in &mut self.followers {
            if follower.is_paused {
                follower.queue.trim(0, committed);
            }
            // A paused member only learns how far the log has got, and only as often as the roster
            // changes.
            let wants_news = !follower.is_paused || follower.needs_roster;
            while shared.links.can_send(node) {
                let handover = self.handover.as_mut();
                let message = if take(&mut follower.needs_roster) {
                    TermMessage::Roster(roster(shared))
                } else if follower.queue.bytes > 0 && !follower.is_paused
                    || follower.committed < committed && wants_news
                {
                    follower.committed = committed;
                    let (after, rest) = (follower.queue.before(), follower.queue.bytes);
                    let rest =
                        rest.saturating_sub(if follower.is_paused { 0 } else { APPEND_BYTES });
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
                shared.links.push(node, &Message::InTerm(term, message));
            }
        }
    }

    /// Ends the term of this sequencer if a member can't follow it, or another member is better
    /// placed for the role.
    pub(super) fn consider_next_term(
        &mut self,
        shared: &Shared,
        elector: &mut Elector,
    ) -> Option<Transition> {
        let following = term(shared.following.as_ref());
        if self.handover.is_some() || shared.log.last().term != following.term {
            return None;
        }
        // A member that has made a promise in a vote that has failed can only follow a later term.
        let is_left_out = |(node, hello): (&u32, &Hello)| {
            hello.promised > following.term
                && !hello.is_following
                && hello.quarantined_term != Some(following.term)
                && shared.is_related(*node)
        };
        if shared.hellos.iter().any(is_left_out) {
            return Some(Transition::ProposeNextTerm);
        }
        self.handover = Some(Handover {
            successor: self.successor(shared)?,
            is_told: false,
        });
        elector.note_progress(shared);
        None
    }

    /// Returns the member that should take over as sequencer, if any.
    fn successor(&self, shared: &Shared) -> Option<u32> {
        let following = term(shared.following.as_ref());
        if following.commit_index < following.voters_index {
            return None;
        }
        let is_fit = |node: &u32| {
            let follower = self.followers.get(node);
            follower.is_some_and(|it| shared.voters.has_vote(*node, it.disk) && !it.is_paused)
                && following.stored_by(*node) > 0
        };
        if self.is_resigning || !shared.voters.has_vote(shared.config.me, shared.disk) {
            // A node without a vote must not be able to delay anything.
            let fit = self.followers.keys().copied().filter(is_fit);
            return fit.max_by_key(|node| following.stored_by(*node));
        }
        let is_near = |node| shared.links.base_round_trip(node) < WRITER_DISTANCE;
        // If the sequencer is close to a majority, moving it would save the writer almost nothing.
        let is_central = || {
            shared
                .voters
                .is_majority(|it, _| is_near(it) && following.disk_of(it).is_some())
        };
        let writer = self.writers.sole_writer(WRITER_BATCHES);
        writer.filter(|node| {
            is_fit(node)
                && !is_near(*node)
                && !is_central()
                && !shared.damping.avoids(shared.now, *node)
        })
    }

    /// Brings this program's version into force, if all members are ready.
    pub(super) fn upgrade_if_ready(&mut self, shared: &mut Shared) {
        if !shared.is_ahead() || self.handover.is_some() || self.has_upgraded {
            return;
        }
        let (stored, next) = (shared.stored_by_all_upgraded(), shared.tail.end().index + 1);
        let (version, base) = (shared.config.version, shared.log.snapshot_index());

        match (stored, self.upgrade_barrier) {
            (None, _) => self.upgrade_barrier = None,
            // A hello may be from a process that has been rolled back since. Storing one more entry
            // proves that the process still runs.
            (Some(_), None) => {
                self.upgrade_barrier = Some(next);
                self.append(shared, EntryKind::Compare);
            }
            (Some(stored), Some(barrier)) if stored >= barrier => {
                self.has_upgraded = true;
                self.append(shared, EntryKind::Version { version, base });
            }
            (Some(_), Some(_)) => {}
        }
    }

    /// Returns when to append the next comparison of the states.
    fn comparison_timeout(&self, shared: &Shared, comparisons: &Comparisons) -> Option<Duration> {
        let (pause_min, rested_at) = (
            shared.config.comparison_pause?,
            comparisons
                .rested_at()
                .filter(|_| self.handover.is_none())?,
        );
        if self.is_comparison_urgent {
            return Some(shared.now);
        }
        // Each term has its own pause, so that the many replicas of a node don't all compare at the
        // same moment.
        let pause =
            pause_min + pause_min * u32::from(self.proposal.term.nonce.to_le_bytes()[0]) / 512;
        Some(
            rested_at.max(
                self.uncompared_since
                    .filter(|_| !self.followers.is_empty())?
                    + pause,
            ),
        )
    }

    pub(super) fn compare_if_due(&mut self, shared: &mut Shared, comparisons: &Comparisons) {
        if self
            .comparison_timeout(shared, comparisons)
            .is_some_and(|at| at <= shared.now)
        {
            (self.uncompared_since, self.is_comparison_urgent) = (None, false);
            self.append(shared, EntryKind::Compare);
        }
    }

    pub(super) fn poll_timeout(
        &self,
        shared: &Shared,
        comparisons: &Comparisons,
    ) -> Option<Duration> {
        let following = term(shared.following.as_ref());
        let is_held_back = following.commit_index < following.majority_index;
        let lease = self.grants.next_expiry().filter(|_| is_held_back);
        let times = [
            lease,
            self.commits_from,
            self.roster_due,
            self.comparison_timeout(shared, comparisons),
        ];
        times.into_iter().flatten().min()
    }
}

/// Returns the sequencer's term.
fn term<T>(following: Option<T>) -> T {
    following.expect("a sequencer has a term")
}

fn roster(shared: &Shared) -> Roster {
    let following = term(shared.following.as_ref());
    Roster {
        voters: shared.voters.clone(),
        voters_index: following.voters_index,
        members: following.members.clone(),
        stored: following.stored.clone(),
        ready: following.ready.clone(),
    }
}
