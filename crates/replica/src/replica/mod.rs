//! The replica's state machine: handles messages, membership changes and stored records, and returns what to send, store and answer.

mod applying;
mod catching_up;
mod commands;
mod digests;
mod invariants;
mod reads;
mod reports;
mod status;
mod terms;
mod voters;

use alloc::boxed::Box;
use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::mem::replace;
use core::time::Duration;

use ringwright_map::VecMap;

use crate::Config;
use crate::election::Ballot;
use crate::following::{Following, Tail};
use crate::lease::Leases;
use crate::log::{Change, Entry, EntryKind, File, Log, Record, Snapshot, Term, Trust, length};
use crate::message::{Hello, Message, TermMessage};
use crate::output::{Output, Stop};
use crate::voter::{DiskId, Voters};
use applying::Applier;
pub use applying::Compaction;
use catching_up::Fetching;
use commands::Commands;
use digests::Recent;
pub use status::Status;
use terms::Discovery;

/// The log of a replica whose state can't keep up takes this many buffers more than usual.
const UNAPPLIED_BUFFERS: usize = 8;

#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
enum Phase {
    /// The ring has just broken, or this member isn't in the group.
    Detached,
    /// The members exchange hellos.
    Discovering(Discovery),
    /// A member has proposed a term.
    Voting(Box<Ballot>),
    Following(Box<Following>),
}

/// The records that are being stored.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Saves {
    /// The numbers of the last record, and of the last one that is stored.
    issued: u64,
    done: u64,
    pending: VecDeque<Save>,
    /// The size of the entries in them.
    bytes: usize,
}

#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Save {
    bytes: usize,
    /// The term whose log this member then has, and up to which index.
    stores: Option<(Term, u64)>,
    /// The snapshot that the disk needs until then.
    replaces: Option<File>,
}

/// A replica of a [`State`](crate::State). Drain [`Replica::poll_output`] after each call. Times are relative to any fixed moment.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Replica {
    config: Config,
    random: u64,
    /// The identity of the log.
    disk: DiskId,
    log: Log,
    tail: Tail,
    saves: Saves,
    applier: Applier,
    fetching: Fetching,
    /// The snapshots that other members are fetching.
    lent: VecMap<u32, Snapshot>,
    /// A snapshot whose bytes have changed on the disk.
    damaged: Option<File>,
    digests: Recent,
    /// The latest voters, which may not be committed yet.
    voters: Voters,
    /// The latest voters that are known to be committed.
    committed_voters: Voters,
    /// False if the caller awaits [`Output::Voters`] even though nothing changes.
    are_voters_reported: bool,
    /// Requested changes: true to add a voter, false to remove it.
    requested_changes: VecMap<u32, bool>,
    members: BTreeSet<u32>,
    hellos: VecMap<u32, Hello>,
    phase: Phase,
    /// When to begin again unless a term is established, and how often that has happened in a row.
    retry_at: Duration,
    failed_attempts: u32,
    commands: Commands,
    /// Reads that wait for a barrier.
    reads: Vec<u64>,
    barriers: u64,
    leases: Leases,
    outputs: VecDeque<Output>,
}

impl Replica {
    /// Creates a replica from its stored log. The caller's state must be that of [`Log::snapshot`], or the initial one.
    pub fn new(config: Config, log: Log, now: Duration) -> Self {
        // A removed voter may hold a lease unless the removal is committed, which requires that it has stored the removal, too.
        let others = log.past_voters().into_iter();
        let others = others.filter(|(_, disk)| Some(*disk) != log.disk);
        let mut applier = Applier::default();
        applier.reset(&log, config.commands);
        let mut replica = Self {
            leases: Leases::new(config.lease, now, others),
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
            lent: VecMap::new(),
            damaged: None,
            digests: Recent::default(),
            requested_changes: VecMap::new(),
            members: BTreeSet::new(),
            hellos: VecMap::new(),
            phase: Phase::Detached,
            retry_at: Duration::ZERO,
            failed_attempts: 0,
            commands: Commands::default(),
            reads: Vec::new(),
            barriers: 0,
            outputs: VecDeque::new(),
        };
        replica.voters = replica.logged_voters();
        if replica.log.disk.is_none() {
            // Promises and entries are stored after this record, so nothing counts under an identity that a crash could lose.
            replica.disk = replica.random();
            replica.save(Change::Disk(replica.disk));
        }
        replica.begin_session();
        replica
    }

    /// Returns the next output. Commands issued since the last call share a message.
    pub fn poll_output(&mut self) -> Option<Output> {
        if self.outputs.is_empty() {
            self.send_commands();
        }
        // The state may have been dropped since a read was granted.
        while let Some(Output::Read(number)) = self
            .outputs
            .pop_front_if(|it| matches!(it, Output::Read(_)) && self.applier.is_void)
        {
            self.reads.push(number);
        }
        // A snapshot begins between two batches of commands. It goes first, or steady commands would never leave it a turn.
        self.outputs
            .pop_front()
            .or_else(|| self.compaction().map(Output::Compact))
            .or_else(|| self.next_batch().map(Output::Apply))
    }

    /// Returns false while the caller's state is wrong, and waits for a snapshot. Otherwise the state may be read, though it may lag.
    pub fn has_state(&self) -> bool {
        !self.applier.is_void
    }

    /// Returns the number of entries that the state has.
    pub fn applied(&self) -> u64 {
        self.applier.applied
    }

    /// Returns true if this replica has caught up with a term that a majority follows.
    pub fn serves(&self) -> bool {
        let has_caught_up = |it: &Following| it.is_matched && self.applier.applied >= it.first;
        matches!(&self.phase, Phase::Following(following) if has_caught_up(following))
            && !self.applier.is_void
    }

    /// Returns the snapshots that are still needed, some more than once.
    pub fn files(&self) -> impl Iterator<Item = File> {
        let lent = self.lent.values().filter_map(|it| it.file);
        let replaced = self.saves.pending.iter().filter_map(|it| it.replaces);
        let download = self.fetching.download.as_ref().map(|it| it.file);
        self.log
            .file()
            .into_iter()
            .chain(lent)
            .chain(replaced)
            .chain(download)
    }

    /// The ring has broken: call this when its transitional configuration begins, or when events were missed. Messages are ignored
    /// until the next membership.
    pub fn on_break(&mut self) {
        if let Phase::Following(following) = replace(&mut self.phase, Phase::Detached) {
            self.reads
                .extend(following.barrier.into_iter().flat_map(|it| it.reads));
            // The latest change may not have reached the log.
            self.voters = self.logged_voters();
        }
        self.leases.end();
        self.fetching.on_break();
        // They are resent in the next term.
        self.commands.drop_batch();
    }

    /// The group has these members. Call this after each change of the ring, even if they are the same, and after each change within
    /// a ring.
    pub fn on_members(&mut self, now: Duration, members: &BTreeSet<u32>) {
        self.on_break();
        self.members.clone_from(members);
        self.hellos.clear();
        if members.contains(&self.config.me) {
            self.discover(now, None);
        }
    }

    /// Returns when to call [`Replica::on_timeout`], unless another call comes first.
    pub fn poll_timeout(&self) -> Option<Duration> {
        let lease = match &self.phase {
            Phase::Following(it) if it.is_established() && it.committed < it.majority => {
                self.leases.next_expiry()
            }
            _ => None,
        };
        let times = [
            lease,
            self.term_timeout(),
            self.fetch_timeout(),
            self.apply_timeout(),
            self.digests.due,
            self.reminder_timeout(),
        ];
        times.into_iter().flatten().min()
    }

    /// The deadline of [`Replica::poll_timeout`] has passed.
    pub fn on_timeout(&mut self, now: Duration) {
        self.on_apply_timeout(now);
        self.on_term_timeout(now);
        self.on_digest_timeout(now);
        self.remind_if_due(now);
        self.advance(now);
    }

    /// Handles a message of a member.
    pub fn on_message(&mut self, now: Duration, from: u32, message: &[u8]) {
        if matches!(self.phase, Phase::Detached) || !self.members.contains(&from) {
            return;
        }
        match Message::from_bytes(message) {
            Some(Message::Hello(hello)) => self.on_hello(now, from, *hello),
            Some(message) if self.may_be_from_clone(from, &message) => {}
            Some(Message::Proposal(proposal)) => self.on_proposal(now, from, proposal),
            Some(Message::Promised {
                term,
                disk,
                is_witness,
            }) => self.on_promised(now, (from, disk), term, is_witness),
            Some(Message::Retired(disk)) if disk == self.disk => self.stop(Stop::Retired),
            Some(Message::Restart(id, reason)) => self.on_restart(now, id, reason),
            Some(Message::Commands(history, batch)) if history == self.log.history => {
                self.fetching.commands_at = Some(now);
                self.append(EntryKind::Commands(batch));
            }
            Some(Message::During(term, disk, message)) => match &mut self.phase {
                Phase::Following(following) if following.term == term => {
                    let is_known_disk = following.note_disk(from, disk);
                    if is_known_disk {
                        self.on_term_message(now, (from, disk), message);
                    }
                }
                _ if matches!(message, TermMessage::Stored(_)) => self.on_other_term(from, term),
                _ => {}
            },
            Some(Message::Part {
                to,
                snapshot,
                file,
                offset,
                bytes,
            }) if to == self.config.me => {
                self.on_part(now, from, snapshot.map(|it| *it), (file, offset), bytes);
            }
            _ => {}
        }
        self.advance(now);
    }

    fn on_term_message(
        &mut self,
        now: Duration,
        (from, disk): (u32, DiskId),
        message: TermMessage,
    ) {
        let me = self.config.me;
        match message {
            TermMessage::Stored(index) => self.on_stored(from, index),
            TermMessage::LogLost => self.on_log_lost(from),
            TermMessage::Reminder => self.on_reminder(now),
            TermMessage::Barrier { number, lease } => {
                self.on_barrier(now, (from, disk), number, lease);
            }
            TermMessage::BarrierAck { node, number } if node == me => {
                self.on_barrier_ack(now, from, number);
            }
            TermMessage::Voters { after, voters } => self.on_voters(after, voters),
            TermMessage::Panicked(index) => self.on_panicked(from, index),
            TermMessage::Digests(digests) => self.on_digests(from, &digests),
            TermMessage::Fetch(fetch) => self.on_fetch(from, &fetch),
            TermMessage::Entries { to, after, entries } if to == me => {
                self.on_entries(now, after, entries);
            }
            TermMessage::Wait(to) if to == me => self.on_wait(now),
            TermMessage::BarrierAck { .. } | TermMessage::Entries { .. } | TermMessage::Wait(_) => {
            }
        }
    }

    /// All records up to this one are stored.
    pub fn on_saved(&mut self, now: Duration, id: u64) {
        while self.saves.done < id
            && let Some(save) = self.saves.pending.pop_front()
        {
            self.saves.done += 1;
            self.saves.bytes -= save.bytes;
            if let (Phase::Following(following), Some((term, index))) =
                (&mut self.phase, save.stores)
                && following.term == term
            {
                following.saved = index;
            }
        }
        self.send_promise(now);
        self.advance(now);
    }

    /// Adds the next entry of the term.
    fn append(&mut self, kind: EntryKind) {
        if let Phase::Following(following) = &self.phase {
            let term = following.term;
            self.tail.push(Entry { term, kind });
        }
    }

    /// Takes all steps of the term that have become possible.
    fn advance(&mut self, now: Duration) {
        self.install();
        self.fill_log();
        self.report_stored(now);
        self.commit(now);
        self.watch_reports(now);
        self.fetch(now);
    }

    /// Returns the index of the last entry in the log that is known to be committed.
    fn known_committed(&self) -> u64 {
        self.applier.until.max(self.log.committed)
    }

    /// Returns true if the log may take more entries.
    fn has_room(&self) -> bool {
        self.saves.bytes < self.config.buffer_bytes
            && !self.is_left_behind()
            && !self.waits_for_state()
    }

    /// Returns true if the program is so slow that the entries that wait for it have used up their share of the memory.
    fn waits_for_state(&self) -> bool {
        let applier = &self.applier;
        let unapplied = self.log.bytes().saturating_sub(applier.applied_bytes);
        unapplied > self.config.buffer_bytes * UNAPPLIED_BUFFERS
            && applier.applied < applier.until
            && applier.stall.is_none()
    }

    /// Returns true if the others have gone on for long while the state waits in front of a command. Only their snapshot helps then.
    fn is_left_behind(&self) -> bool {
        let is_long =
            self.log.bytes() > self.log_bytes() + self.config.buffer_bytes * UNAPPLIED_BUFFERS;
        let Phase::Following(following) = &self.phase else {
            return false;
        };
        let is_ahead = |node| following.stored_by(node) > self.log.last().index;
        self.applier.stall.is_some() && is_long && following.is_majority(&self.voters, is_ahead)
    }

    /// Moves the tail to the log. What has to wait is bounded: committed entries can be fetched later.
    fn fill_log(&mut self) {
        let Phase::Following(following) = &self.phase else {
            return;
        };
        let (needed, majority) = (following.first.max(following.lost), following.majority);
        if following.is_matched && self.log.base.is_some() {
            while self.tail.before().index < self.log.last().index && self.tail.pop().is_some() {}
            while self.tail.before() == self.log.last()
                && self.has_room()
                && let Some(entry) = self.tail.pop()
            {
                self.save(Change::Append(entry));
                self.save_committed();
            }
            // Sound logs have agreed on this term, so its beginning has all that was committed before. A log that was lost during the term
            // also needs all that it has acknowledged since.
            if self.log.trust != Trust::Sound && self.log.last().index >= needed {
                self.save(Change::Trust(self.log.history, Trust::Sound));
            }
        }
        let download = self.fetching.download.as_ref();
        let limit = download.map_or(0, |it| length(it.file.len) / 2);
        let limit = limit.max(self.config.buffer_bytes);
        while self.tail.bytes > limit
            && self.tail.before().index < majority
            && self.tail.pop().is_some()
        {}
    }

    /// Stores how far the log is committed, if that is news.
    fn save_committed(&mut self) {
        if self.applier.until > self.log.committed {
            self.save(Change::Committed(self.applier.until));
        }
    }

    /// Commits the entries that a majority and all lease holders have stored.
    fn commit(&mut self, now: Duration) {
        let Phase::Following(following) = &mut self.phase else {
            return;
        };
        following.count(&self.voters, self.tail.end().index);
        let holders = self.leases.holders(now);
        let index = holders.fold(following.majority, |index, (node, disk)| {
            index.min(following.stored_on(node, disk))
        });
        // An entry of an earlier term is committed only together with one of this term: a log without that one can't win the next vote.
        if index >= following.first {
            following.committed = following.committed.max(index);
        }
        let until = following.committed.min(self.log.last().index);
        if following.is_matched {
            self.on_committed(until);
        }
        self.propose_voters();
        self.answer_reads(now);
    }

    fn send(&mut self, message: &Message) {
        self.outputs.push_back(Output::Send(message.to_bytes()));
    }

    fn send_in_term(&mut self, message: TermMessage) {
        if let Phase::Following(following) = &self.phase {
            self.send(&Message::During(following.term, self.disk, message));
        }
    }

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
        self.issue(record, bytes, None);
    }

    /// Replaces the log's snapshot.
    fn rebase(&mut self, base: Option<Snapshot>) {
        let replaces = self.log.file();
        self.damaged = None;
        self.log.rebase(base);
        self.issue(self.log.to_record(), 0, replaces);
    }

    fn issue(&mut self, record: Record, bytes: usize, replaces: Option<File>) {
        let stores = match &self.phase {
            Phase::Following(it) if it.is_matched => Some((it.term, self.log.last().index)),
            _ => None,
        };
        self.saves.pending.push_back(Save {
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
