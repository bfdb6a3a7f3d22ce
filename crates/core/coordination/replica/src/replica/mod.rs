//! The replica's state machine: handles datagrams, membership changes and stored records, and returns what to send, store and answer.

mod applying;
mod catching_up;
mod commands;
mod comparing;
mod digests;
mod reads;
mod sequencing;
mod status;
mod terms;
mod versions;
mod voters;

use alloc::boxed::Box;
use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::mem::replace;
use core::time::Duration;

use ringwright_map::VecMap;

use crate::Config;
use crate::clock::Clock;
use crate::election::Ballot;
use crate::following::Following;
use crate::format::message::{Hello, Message, TermMessage};
use crate::format::stored::{
    Change, DiskId, Log, LogCondition, Record, Snapshot, SnapshotFile, Term, Voters,
};
use crate::links::Links;
use crate::log::to_usize;
use crate::output::{Output, Stop};
use crate::probes::Damping;
use crate::tail::Tail;
use applying::Applier;
pub use applying::{Backup, Compaction};
use catching_up::Fetching;
use commands::Commands;
use comparing::Comparisons;
use digests::RecentDigests;
pub use status::Status;
use terms::Discovery;

/// If the program's state can't keep up, the log may hold this many times `buffer_bytes` of unapplied entries.
const UNAPPLIED_BUFFERS: usize = 8;
/// If this many bytes wait in a stream, the stream is restarted instead of queueing another hello.
const BACKLOG_MAX: usize = 16 << 20;

/// The phase of a replica; see the diagram in the crate's documentation.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
enum Phase {
    /// This member hasn't been in the group yet, or has stopped.
    Detached,
    /// The members exchange hellos.
    Discovering(Discovery),
    /// A member has proposed a term.
    Voting(Box<Ballot>),
    /// This member follows a term, possibly as its sequencer.
    Following(Box<Following>),
}

impl Phase {
    fn following(&self) -> Option<&Following> {
        match self {
            Self::Following(following) => Some(following),
            _ => None,
        }
    }

    fn following_mut(&mut self) -> Option<&mut Following> {
        match self {
            Self::Following(following) => Some(following),
            _ => None,
        }
    }
}

/// The records that are being stored.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Saves {
    /// The number of the last record that was given to the caller.
    issued: u64,
    /// The number of the last record that the caller has stored.
    done: u64,
    /// The records between `done` and `issued`.
    pending: VecDeque<Save>,
    /// The total size of the entries in the pending records, in bytes.
    bytes: usize,
    /// How long the last record took to be stored.
    sync_time: Duration,
}

/// A record that is being stored.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Save {
    /// When it was issued.
    at: Duration,
    /// The size of its entry.
    bytes: usize,
    /// The term and the index up to which this member may acknowledge the log once the record is stored.
    stores: Option<(Term, u64)>,
    /// The old snapshot file, which has to be kept until the record is stored.
    replaces: Option<SnapshotFile>,
}

/// A replica of a [`State`](crate::State). Drain [`Replica::poll_output`] after each call. Times are relative to any fixed moment.
///
/// The crate's README has a complete example. This replica waits for the two other voters:
///
/// ```
/// use core::time::Duration;
/// use ringwright_replica::{Config, Log, Replica};
///
/// let now = Duration::ZERO;
/// let mut replica = Replica::new(Config::new(1, [1, 2, 3], 0x5eed), Log::default(), now);
/// replica.on_members(now, &[1].into());
/// assert!(!replica.serves());
/// assert_eq!(replica.status().awaited, [2, 3].into());
/// ```
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Replica {
    /// The settings.
    config: Config,
    /// The state of the random number generator.
    random: u64,
    /// The time of the latest call.
    now: Duration,
    /// The time of day at the time zero.
    zero_since_1970: Duration,
    /// The estimate of the agreed time, and the state's timer.
    clock: Clock,
    /// The identity of the log.
    disk: DiskId,
    /// The log, including the changes that are still being stored.
    log: Log,
    /// The term's latest entries that aren't in the log yet. They only wait here if the log lacks earlier entries, or if the disk is too
    /// far behind.
    tail: Tail,
    /// The records that the caller is storing.
    saves: Saves,
    /// The progress of the program's state.
    applier: Applier,
    /// This member's requests for missing entries or a snapshot.
    fetching: Fetching,
    /// The snapshot that each other member is fetching from this member.
    served_snapshots: VecMap<u32, Snapshot>,
    /// The snapshot file that has turned out to be damaged, until a new snapshot replaces it.
    damaged: Option<SnapshotFile>,
    /// The digests of the latest replies, for comparison with the other members.
    digests: RecentDigests,
    /// The digests of the members' states, and the results of comparing them.
    comparisons: Comparisons,
    /// The latest voters, which may not be committed yet.
    voters: Voters,
    /// The latest voters that are known to be committed.
    committed_voters: Voters,
    /// False if the caller awaits [`Output::Voters`] even though nothing changes.
    are_voters_reported: bool,
    /// Requested changes: true to add a voter, false to remove it.
    requested_changes: VecMap<u32, bool>,
    /// The nodes that run the replica and are on this node's ring.
    members: BTreeSet<u32>,
    /// See [`Replica::set_overdue`].
    overdue: BTreeSet<u32>,
    /// The streams to and from the other nodes.
    links: Links,
    /// The last hello of each node.
    hellos: VecMap<u32, Hello>,
    /// The session in this member's hellos.
    session: u64,
    /// The present phase, with its own state.
    phase: Phase,
    /// When to start another election, unless a term is established by then.
    retry_at: Duration,
    /// The number of consecutive elections that have failed.
    failed_attempts: u32,
    /// This process's commands that have no answer yet.
    commands: Commands,
    /// Reads that wait for a barrier.
    reads: Vec<u64>,
    /// What keeps the sequencer's role from going back and forth.
    damping: Damping,
    /// True after [`Output::Stop`].
    has_stopped: bool,
    /// The outputs that the caller hasn't polled yet.
    outputs: VecDeque<Output>,
}

impl Replica {
    /// Creates a replica from its stored log. The caller's state must be that of [`Log::snapshot`], or the initial one. The
    /// whole log must be durable once the first record is reported as saved.
    pub fn new(config: Config, log: Log, now: Duration) -> Self {
        let mut applier = Applier::default();
        applier.reset(&log, &config);
        let mut replica = Self {
            now,
            clock: Clock::new(now, log.last(), log.last_time().unwrap_or(config.time)),
            zero_since_1970: config.since_1970.saturating_sub(now),
            random: config.seed | 1,
            config,
            disk: log.disk.unwrap_or_default(),
            voters: Voters::default(),
            committed_voters: log.identity().voters,
            are_voters_reported: false,
            log,
            tail: Tail::default(),
            saves: Saves::default(),
            applier,
            fetching: Fetching::default(),
            served_snapshots: VecMap::new(),
            damaged: None,
            digests: RecentDigests::default(),
            comparisons: Comparisons::default(),
            requested_changes: VecMap::new(),
            members: BTreeSet::new(),
            overdue: BTreeSet::new(),
            links: Links::default(),
            hellos: VecMap::new(),
            session: 0,
            phase: Phase::Detached,
            retry_at: Duration::ZERO,
            failed_attempts: 0,
            commands: Commands::default(),
            reads: Vec::new(),
            damping: Damping::default(),
            has_stopped: false,
            outputs: VecDeque::new(),
        };
        replica.comparisons.was_in_doubt = replica.log.is_in_doubt && !replica.log.is_empty();
        replica.voters = replica.logged_voters();
        if replica.log.disk.is_none() {
            replica.disk = replica.random();
        }
        // Nothing is acknowledged before this record is stored. So nothing counts under an identity that a crash could lose, and neither
        // do entries that an earlier process has written but not synced.
        replica.save(Change::Disk(replica.disk));
        replica.links = Links::new(replica.random());
        replica.begin_session();
        replica
    }

    /// Returns the next output. Commands issued since the last call share a message.
    pub fn poll_output(&mut self, now: Duration) -> Option<Output> {
        self.now = now;
        if self.outputs.is_empty() {
            self.flush();
        }
        // The state may have been dropped since a read was granted.
        while let Some(Output::Read(number)) = self
            .outputs
            .pop_front_if(|it| matches!(it, Output::Read(_)) && self.applier.is_invalid)
        {
            self.reads.push(number);
        }
        // A snapshot can only begin between two batches of commands. It has priority, or a steady flow of commands would never let it
        // start.
        self.outputs
            .pop_front()
            .or_else(|| self.begin_digest().map(Output::Digest))
            .or_else(|| self.compaction().map(Output::Compact))
            .or_else(|| self.next_batch().map(Output::Apply))
    }

    /// Sends the commands, probes and entries that have accumulated since the last call.
    fn flush(&mut self) {
        if self.send_commands_if_possible() {
            self.advance();
        }
        self.probe_if_due();
        self.feed_followers();
        if let Some(following) = self.phase.following()
            && self.links.has_long_message(|node| {
                following.sequencing.is_some() || node == following.sequencer
            })
        {
            self.damping.on_long_message(self.now);
        }
        self.links.flush(self.now, &mut self.outputs);
    }

    /// Returns false while the caller's state is wrong, and waits for a snapshot. Otherwise the state may be read, though it may lag.
    pub fn has_state(&self) -> bool {
        !self.applier.is_invalid
    }

    /// Returns the number of entries that the state has.
    pub fn applied(&self) -> u64 {
        self.applier.applied
    }

    /// Returns the [index of the state's last command](Status::commands).
    pub fn commands(&self) -> u64 {
        self.applier.commands
    }

    /// Returns the index of the last command that the present epoch has kept of the earlier epoch; 0 in the first epoch.
    pub fn commands_before_epoch(&self) -> u64 {
        self.applier.before_epoch
    }

    /// Returns true if this replica has caught up with a term that a majority follows.
    pub fn serves(&self) -> bool {
        let has_caught_up =
            |it: &Following| it.is_matched && self.applier.applied >= it.admission_index;
        matches!(&self.phase, Phase::Following(following) if has_caught_up(following))
            && !self.applier.is_invalid
    }

    /// Returns the snapshots that are still needed, some more than once.
    pub fn files(&self) -> impl Iterator<Item = SnapshotFile> {
        let lent = self.served_snapshots.values().filter_map(|it| it.file);
        let replaced = self.saves.pending.iter().filter_map(|it| it.replaces);
        let download = self.fetching.download.as_ref().map(|it| it.file);
        self.log
            .file()
            .into_iter()
            .chain(lent)
            .chain(replaced)
            .chain(download)
    }

    /// Leaves the present term or vote. The caller sets the next phase.
    fn end_term(&mut self) {
        if let Phase::Following(following) = replace(&mut self.phase, Phase::Detached) {
            self.reads
                .extend(following.barrier.into_iter().flat_map(|it| it.reads));
            // The latest change may not have reached the log.
            self.voters = self.logged_voters();
        }
        self.fetching.on_term_end();
        // The pending commands are resent in the next term.
        self.commands.drop_batch();
    }

    /// Sets the nodes that run the replica and are on this node's ring. Call this after each change of the ring, even if the nodes are the
    /// same, and after each change within a ring. The replica starts once this node is among them.
    ///
    /// A running term continues regardless. A member that is missing here is only probed, and is given up if it doesn't answer.
    pub fn on_members(&mut self, now: Duration, members: &BTreeSet<u32>) {
        self.now = now;
        self.members.clone_from(members);
        match &self.phase {
            Phase::Detached if self.has_stopped || !members.contains(&self.config.me) => {}
            Phase::Detached | Phase::Discovering(_) => self.discover(),
            Phase::Voting(ballot) if !members.contains(&ballot.proposer) => self.discover(),
            Phase::Voting(_) | Phase::Following(_) => {
                for &node in members {
                    if self.links.backlog(node).is_none() && node != self.config.me {
                        self.open_stream(node);
                    }
                }
                self.update_members();
                self.request_probes();
            }
        }
        let (links, me) = (&self.links, self.config.me);
        self.hellos
            .retain(|node, _| *node == me || links.backlog(*node).is_some());
    }

    /// Returns when to call [`Replica::on_timeout`], unless another call comes first.
    pub fn poll_timeout(&self) -> Option<Duration> {
        let times = [
            self.links.poll_timeout(),
            self.sequencer_timeout(),
            self.probe_timeout(),
            self.term_timeout(),
            self.fetch_timeout(),
            self.apply_timeout(),
            self.timer_timeout(),
            self.digests.due,
            self.comparison_timeout(),
        ];
        times.into_iter().flatten().min()
    }

    /// Handles the timers that are due. Call this at the time of [`Replica::poll_timeout`].
    pub fn on_timeout(&mut self, now: Duration) {
        self.now = now;
        let following = self.phase.following();
        self.links.close_dead(|node| {
            let is_in_term = |it: &Following| it.sequencer == node || it.stored.contains_key(&node);
            self.members.contains(&node) || following.is_some_and(is_in_term)
        });
        self.on_apply_timeout(now);
        self.on_term_timeout();
        self.on_digest_timeout(now);
        self.fire_timer();
        self.advance();
        self.flush();
    }

    /// Handles the bytes of another node's [`Output::Send`]. Returns false if they can't be decoded.
    pub fn on_datagram(&mut self, now: Duration, from: u32, datagram: &[u8]) -> bool {
        // A datagram from an unknown node is ignored. A new node repeats its hello until the ring has reported it.
        let is_known = self.members.contains(&from)
            || self.voters.contains(from)
            || self.links.backlog(from).is_some();
        if matches!(self.phase, Phase::Detached) || from == self.config.me || !is_known {
            return true;
        }
        self.now = now;
        let received = self.links.receive(now, from, datagram, &mut self.outputs);
        if received.is_reset {
            self.open_stream(from);
        }
        for message in received.messages {
            if !self.has_stopped {
                self.on_message(from, message);
            }
        }
        if let Some(signal) = received.signal {
            self.on_signal(from, signal);
        }
        self.advance();
        !received.is_malformed
    }

    fn on_message(&mut self, from: u32, message: Message) {
        match message {
            Message::Request(admission, request) if self.has_admitted(from, admission) => {
                self.on_request(from, request);
            }
            Message::Hello { hello, is_first } => self.on_hello(from, *hello, is_first),
            // A clone's history has the same id, so only its hello shows what it is.
            _ if !self.hellos.contains_key(&from) || self.is_unrelated_member(from) => {}
            Message::Proposal(proposal) => self.on_proposal(from, *proposal),
            Message::Promised {
                term,
                disk,
                is_witness,
            } => self.on_promised((from, disk), term, is_witness),
            Message::Admission(admission) => self.on_admission(from, *admission),
            Message::Retired(disk) if disk == self.disk => self.stop(Stop::Retired),
            Message::Force(voters) => self.on_force(voters),
            Message::InTerm(term, message)
                if self.phase.following().is_some_and(|it| it.term == term) =>
            {
                self.on_term_message(from, message);
            }
            Message::Part {
                snapshot,
                file,
                offset,
                bytes,
            } => self.on_part(from, snapshot.map(|it| *it), (file, offset), bytes),
            Message::Request(..) | Message::Retired(_) | Message::InTerm(..) => {}
        }
    }

    fn on_term_message(&mut self, from: u32, message: TermMessage) {
        match message {
            TermMessage::Append {
                after,
                entries,
                committed,
            } => self.on_append(after, entries, committed),
            TermMessage::Roster(roster) => {
                self.on_roster(roster);
                self.resume_commands();
            }
            TermMessage::TakeOver => {
                self.fill_log();
                self.propose_next_term();
            }
            TermMessage::Fetch(fetch) => self.on_fetch(from, &fetch),
            TermMessage::Entries {
                admission,
                after,
                entries,
            } => self.on_entries(admission, after, entries),
            TermMessage::Wait => self.on_wait(),
            TermMessage::StateDigest(index, digest) => self.on_state_digest(from, index, digest),
        }
    }

    /// Reports that all records up to the record with this number are stored.
    pub fn on_saved(&mut self, now: Duration, id: u64) {
        self.now = now;
        while self.saves.done < id
            && let Some(save) = self.saves.pending.pop_front()
        {
            self.saves.done += 1;
            self.saves.bytes -= save.bytes;
            self.saves.sync_time = now.saturating_sub(save.at);
            if let (Phase::Following(following), Some((term, index))) =
                (&mut self.phase, save.stores)
                && following.term == term
            {
                following.durable_index = index;
            }
        }
        self.send_promise();
        self.advance();
    }

    /// Takes all steps of the term that have become possible.
    fn advance(&mut self) {
        self.install();
        self.fill_log();
        self.report_stored();
        self.commit();
        if self
            .phase
            .following()
            .is_some_and(Following::is_established)
        {
            self.failed_attempts = 0;
        }
        // Even without news, a state that was loaded meanwhile has to get the entries that were committed before.
        self.on_committed(self.applicable_index());
        self.propose_voters();
        self.save_doubt();
        self.compare_if_due();
        self.upgrade_if_ready();
        // The sequencer may just have appended an entry.
        self.fill_log();
        self.answer_reads();
        self.fetch();
        self.consider_next_term();
        self.stop_if_outdated();
    }

    /// Returns the index of the last entry in the log that is known to be committed.
    fn known_committed(&self) -> u64 {
        self.applier.apply_limit.max(self.log.committed)
    }

    /// Returns true if the log may take more entries.
    fn can_append(&self) -> bool {
        self.saves.bytes < self.config.buffer_bytes
            && !self.is_left_behind()
            && !self.waits_for_state()
    }

    /// Returns true if the program is so slow that the entries that wait for it have used up their share of the memory.
    fn waits_for_state(&self) -> bool {
        let applier = &self.applier;
        self.unapplied_bytes() > self.config.buffer_bytes * UNAPPLIED_BUFFERS
            && applier.applied < applier.apply_limit
            && applier.stall.is_none()
    }

    /// Returns true if this member is stuck at a command that it can't apply, while a majority has long moved on. Only a snapshot from
    /// another member helps then.
    fn is_left_behind(&self) -> bool {
        let is_long =
            self.log.bytes() > self.log_bytes() + self.config.buffer_bytes * UNAPPLIED_BUFFERS;
        let Phase::Following(following) = &self.phase else {
            return false;
        };
        let is_ahead = |node| following.stored_by(node) > self.log.last().index;
        self.applier.stall.is_some() && is_long && following.is_majority(&self.voters, is_ahead)
    }

    /// Moves entries from the tail into the log. What has to stay in the tail is bounded, since committed entries can be fetched later.
    fn fill_log(&mut self) {
        let Phase::Following(following) = &self.phase else {
            return;
        };
        let (needed, committed) = (following.admission_index, following.commit_index);
        if following.is_matched && self.log.base.is_some() {
            while self.tail.before().index < self.log.last().index && self.tail.pop().is_some() {}
            while self.tail.before() == self.log.last()
                && self.can_append()
                && let Some(entry) = self.tail.pop()
            {
                self.save(Change::Append(entry));
                self.save_committed();
            }
            // Sound logs have agreed on this term, so its beginning has all that was committed before. A log that was lost during the term
            // also needs all that it has acknowledged since.
            if self.log.condition != LogCondition::Sound && self.log.last().index >= needed {
                self.save(Change::Condition(self.log.history, LogCondition::Sound));
            }
        }
        let download = self.fetching.download.as_ref();
        let limit = download.map_or(0, |it| to_usize(it.file.len) / 2);
        let limit = limit.max(self.config.buffer_bytes);
        self.tail.trim(limit, committed);
    }

    /// Stores how far the log is committed, if that is news.
    fn save_committed(&mut self) {
        if self.applier.apply_limit > self.log.committed {
            self.save(Change::Committed(self.applier.apply_limit));
        }
    }

    /// Begins a new stream to a node, with a hello. What the node lacks of the last stream is lost, so its admission ends.
    fn open_stream(&mut self, to: u32) {
        self.dismiss(to);
        self.links.open(to);
        let (hello, is_first) = (Box::new(self.hello()), true);
        self.links.push(to, &Message::Hello { hello, is_first });
    }

    /// Sends a hello to a node.
    fn send_hello(&mut self, to: u32) {
        // Hellos must not pile up for a node that takes nothing.
        if self.links.backlog(to).is_some_and(|it| it < BACKLOG_MAX) {
            let (hello, is_first) = (Box::new(self.hello()), false);
            self.links.push(to, &Message::Hello { hello, is_first });
        } else {
            self.open_stream(to);
        }
    }

    fn send(&mut self, to: u32, message: &Message) {
        if self.links.backlog(to).is_none() {
            self.open_stream(to);
        }
        self.links.push(to, message);
    }

    fn send_in_term(&mut self, to: u32, message: TermMessage) {
        if let Some(following) = self.phase.following() {
            self.send(to, &Message::InTerm(following.term, message));
        }
    }

    /// Applies a change to the log in memory, and has it stored.
    fn save(&mut self, change: Change) {
        let bytes = match &change {
            Change::Append(entry) => entry.size(),
            _ => 0,
        };
        match change {
            Change::Promise(term) => assert!(term > self.log.promised, "a promise is taken back"),
            Change::Truncate(index) => {
                assert!(
                    index >= self.known_committed(),
                    "a committed entry is dropped"
                );
            }
            _ => {}
        }
        let record = Record(change);
        self.log.replay(record.clone());
        self.request_save(record, bytes, None);
    }

    /// Replaces the log's snapshot.
    fn rebase(&mut self, base: Option<Snapshot>) {
        let replaces = self.log.file();
        self.damaged = None;
        self.log.rebase(base);
        self.request_save(self.log.to_record(), 0, replaces);
        self.announce_snapshot();
    }

    /// Gives a record to the caller to store, and remembers what may be acknowledged afterwards.
    fn request_save(&mut self, record: Record, bytes: usize, replaces: Option<SnapshotFile>) {
        // Every change of the log comes through here.
        let time = self.log.last_time().unwrap_or(self.config.time);
        self.clock.on_log(self.now, self.log.last(), time);
        let stores = match &self.phase {
            Phase::Following(it) if it.is_matched => Some((it.term, self.log.last().index)),
            _ => None,
        };
        self.saves.pending.push_back(Save {
            at: self.now,
            bytes,
            stores,
            replaces,
        });
        self.saves.bytes += bytes;
        self.saves.issued += 1;
        let id = self.saves.issued;
        self.outputs.push_back(Output::Save { id, record });
    }

    /// Returns the next random number, by xorshift64*.
    fn random(&mut self) -> u64 {
        self.random ^= self.random >> 12;
        self.random ^= self.random << 25;
        self.random ^= self.random >> 27;
        self.random.wrapping_mul(0x2545_F491_4F6C_DD1D)
    }
}
