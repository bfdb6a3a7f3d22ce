//! Hands committed entries to the program's state, one batch at a time, and has the state saved and loaded.
//!
//! A command that panics may leave the state half changed. The replica then loads its snapshot, applies the earlier commands again, and
//! waits in front of the failed command. An earlier release of the program may have applied and answered that command, so only an
//! operator can have it skipped.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::mem::take;
use core::time::Duration;

use super::{Phase, Replica};
use crate::apply::{Applied, Apply};
use crate::format::message::Request;
use crate::format::stored::{
    Entry, EntryKind, Log, LogCondition, Sessions, Snapshot, SnapshotFile,
};
use crate::log::to_usize;
use crate::output::{CommandExcerpt, Output};
use crate::tail::Tail;
use crate::{Config, Failure, State};

/// Time until a command or a snapshot is tried again.
const RETRY: Duration = Duration::from_secs(1);

/// A batch ends with the entry that exceeds this many bytes.
const BATCH_BYTES: usize = 256 << 10;

/// Up to this index, a snapshot is made whenever the index has grown fourfold. A program's short tests therefore exercise its snapshots
/// too.
const EARLY_SNAPSHOTS_UNTIL: u64 = 1024;

/// The progress of the program's state, and the work on it that the caller is doing.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
#[expect(clippy::struct_excessive_bools, reason = "independent jobs")]
pub(super) struct Applier {
    /// The client sessions; `None` while the caller has them as part of a batch.
    sessions: Option<Sessions>,
    /// True while the caller is applying a batch. If the state is reset meanwhile, `sessions` is set again, and the batch's result is
    /// ignored.
    pub(super) is_applying: bool,
    /// The number of commands that the state has.
    pub(super) commands: u64,
    /// The epoch in the sessions, for the times when the caller has them.
    pub(super) epoch: u64,
    /// The last index before that epoch, likewise.
    pub(super) before_epoch: u64,
    /// The version in force, likewise.
    pub(super) version: u32,
    /// The index of the command that an operator has last asked this member to skip.
    given_up: u64,
    /// The index of the last entry that the state has completely.
    pub(super) applied: u64,
    /// The index of the last entry that is in the log and committed, so that the state may take it.
    pub(super) apply_limit: u64,
    /// Size of the applied entries that the snapshot doesn't cover, in bytes.
    pub(super) applied_bytes: usize,
    /// The last entries that the snapshot has replaced. Without them, a member that is only a little behind when a snapshot is made would
    /// have to fetch the whole state.
    pub(super) replaced: Tail,
    /// True if the state waits in front of a command that has panicked, and no entry that might skip the command has come since.
    is_blocked: bool,
    /// The indices of the commands that committed entries say to skip.
    skips: BTreeSet<u64>,
    /// The index of the last entry that has been searched for such skips.
    searched: u64,
    /// The command that couldn't be applied, and why.
    pub(super) stall: Option<(CommandExcerpt, Failure)>,
    /// When to try a failed command again.
    retry_at: Option<Duration>,
    /// When to try a failed snapshot again.
    compact_at: Option<Duration>,
    /// True if the state is wrong or absent until a snapshot is loaded.
    pub(super) is_invalid: bool,
    /// True from a reset until a batch has gone to the state, which brings back its timer.
    lacks_timer: bool,
    /// True while the caller is loading a snapshot.
    is_loading: bool,
    /// True while the caller is making a snapshot.
    is_compacting: bool,
    /// The metadata of the snapshot that is being made; `None` if its result is no longer wanted.
    compacted: Option<Snapshot>,
    /// The members that need a new snapshot file. This member itself is among them while it wants a backup.
    pub(super) snapshot_requesters: BTreeSet<u32>,
    /// The members that will get the snapshot that is being made.
    waiting: BTreeSet<u32>,
    /// A random delay of the next snapshot, in eighths of the usual log size, so that the members don't all make their snapshots at once.
    spread: usize,
}

impl Applier {
    /// Starts again from the log's snapshot, or from the initial state.
    pub(super) fn reset(&mut self, log: &Log, config: &Config) {
        let sessions = log.base.as_ref().map(|base| base.sessions.clone());
        let sessions = sessions.unwrap_or_else(|| Sessions::initial(config));
        self.set_sessions(sessions);
        self.lacks_timer = true;
        (self.applied, self.apply_limit, self.searched) = (
            log.snapshot_index(),
            log.snapshot_index(),
            log.snapshot_index(),
        );
        (self.applied_bytes, self.is_blocked) = (0, false);
        self.skips.clear();
        self.replaced = Tail::default();
    }

    fn set_sessions(&mut self, sessions: Sessions) {
        (self.commands, self.version) = (sessions.commands, sessions.version);
        (self.epoch, self.before_epoch) = (sessions.epoch, sessions.before_epoch);
        self.sessions = Some(sessions);
    }

    fn end_stall(&mut self) {
        self.stall.take_if(|(it, _)| it.index <= self.commands);
    }

    pub(super) fn has_failed_to_compact(&self) -> bool {
        self.compact_at.is_some()
    }

    pub(super) fn is_idle(&self) -> bool {
        !self.is_loading && !self.is_compacting && !self.is_applying
    }
}

/// A snapshot for a backup, with the facts that a restore needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Backup {
    /// The snapshot's file.
    pub file: SnapshotFile,
    /// The index of its last command, for [`Config::with_commands`].
    pub commands: u64,
    /// Its agreed time, for [`Config::with_time`].
    pub time: Duration,
}

/// The request for a snapshot of the state as it is when [`Output::Compact`] is returned.
///
/// The caller can save the state at once. It can also build a copy on another thread, by loading [`Compaction::from`] and calling
/// [`Compaction::replay`], and save that copy.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Compaction {
    /// The last snapshot.
    pub from: Option<SnapshotFile>,
    /// The number of commands in the new snapshot.
    pub commands: u64,
    /// False if the state's own store only has to make these commands durable.
    pub needs_file: bool,
    /// The client sessions of the last snapshot.
    sessions: Sessions,
    /// The entries between the last snapshot and the new snapshot.
    entries: Vec<Entry>,
    /// The indices of the commands among them that are skipped.
    skips: BTreeSet<u64>,
}

impl Compaction {
    /// Applies the commands between the last snapshot and the new one.
    ///
    /// # Errors
    ///
    /// Returns the [`Failure`] of the first command that the state fails to apply.
    pub fn replay(mut self, state: &mut impl State) -> Result<(), Failure> {
        for entry in self.entries {
            self.sessions.begin_entry(&entry);
            for command in entry.commands() {
                self.sessions.apply(&command, &self.skips, state)?;
            }
        }
        Ok(())
    }
}

impl Replica {
    /// Returns the index up to which the state may apply the log now; 0 if there is no news.
    pub(super) fn applicable_index(&self) -> u64 {
        let (applier, last) = (&self.applier, self.log.last().index);
        let Some(following) = self.phase.following().filter(|it| it.is_matched) else {
            return 0;
        };
        if !following.is_established() {
            // The term may need a member that waits for a snapshot, which a store can't give while it is ahead of the applied entries. But
            // the store has only taken committed commands, so the next entry is committed.
            let is_proven =
                applier.commands < self.config.stored && !applier.snapshot_requesters.is_empty();
            return if is_proven {
                (applier.applied + 1)
                    .min(following.first_index - 1)
                    .min(last)
            } else {
                0
            };
        }
        // An entry that is still to be fetched may skip one of the commands that the log already has.
        let is_catching_up = last < following.admission_index
            && self.unapplied_bytes() < 2 * self.config.buffer_bytes;
        if is_catching_up {
            0
        } else {
            following.commit_index.min(last)
        }
    }

    pub(super) fn unapplied_bytes(&self) -> usize {
        self.log.bytes().saturating_sub(self.applier.applied_bytes)
    }

    /// Lets the state apply the entries up to the index `until`, which are committed and in the log.
    pub(super) fn on_committed(&mut self, until: u64) {
        let applier = &mut self.applier;
        applier.apply_limit = applier.apply_limit.max(until);
        // Only the sessions know whether the state has a command that is to be skipped.
        let Some(sessions) = applier.sessions.as_ref().filter(|_| !applier.is_invalid) else {
            return;
        };
        let mut has_applied_one = false;
        for entry in self.log.between(applier.searched, applier.apply_limit) {
            applier.is_blocked = false;
            if let EntryKind::Skip(index) = entry.kind {
                applier.skips.insert(index);
                has_applied_one |= sessions.has_applied(index);
            }
        }
        applier.searched = applier.apply_limit;
        // The other members skip a command that this state has already applied.
        if has_applied_one {
            self.drop_diverged_state();
        }
    }

    /// Returns the next batch for the state, if one is due.
    pub(super) fn next_batch(&mut self) -> Option<Box<Apply>> {
        let applier = &self.applier;
        let may_apply =
            applier.retry_at.is_none() && !applier.is_blocked && !self.waits_at_upgrade();
        let until = if may_apply { applier.searched } else { 0 };
        let is_due = applier.applied < until || applier.lacks_timer && self.serves();
        if !is_due || applier.is_applying || applier.is_invalid {
            return None;
        }
        let (mut bytes, mut is_comparison) = (0, false);
        let entries = self
            .log
            .between(applier.applied, until)
            .take_while(|entry| {
                // The state has to pause after a comparison, and may have to wait in front of a new version.
                let is_upgrade = matches!(entry.kind, EntryKind::Version { .. });
                let fits = bytes == 0 || bytes < BATCH_BYTES && !is_comparison && !is_upgrade;
                is_comparison = entry.kind == EntryKind::Compare;
                bytes += entry.size();
                fits
            });
        let panicked = applier.stall.as_ref();
        let panicked = panicked.filter(|it| it.1 == Failure::Panicked);
        let batch = Apply {
            entries: entries.cloned().collect(),
            skips: applier.skips.clone(),
            panicked: panicked.map(|it| it.0.index),
            own: self.own_commands(),
            sessions: self.applier.sessions.take().expect("no batch is away"),
        };
        (self.applier.is_applying, self.applier.lacks_timer) = (true, false);
        Some(Box::new(batch))
    }

    /// Takes the result of an [`Output::Apply`].
    ///
    /// # Panics
    ///
    /// If no batch was being applied.
    pub fn on_applied(&mut self, now: Duration, batch: Applied) {
        self.now = now;
        let own = self.own_commands();
        let applier = &mut self.applier;
        assert!(take(&mut applier.is_applying), "no batch is away");
        if applier.sessions.is_none() {
            let last = batch.sessions.last_applied(own.node, own.incarnation);
            applier.set_sessions(batch.sessions);
            applier.applied += batch.entries;
            applier.applied_bytes += batch.bytes;
            assert!(
                applier.applied <= applier.apply_limit,
                "an uncommitted entry was applied"
            );
            applier.end_stall();
            self.clock.timer = batch.timer;
            self.complete_applied(last, batch.answers);
            self.digests.note(now, batch.effects);
            if let Some((command, failure)) = batch.failure {
                self.on_failure(now, &command, failure);
            }
        }
        self.advance();
    }

    /// Handles a command that couldn't be applied: schedules another attempt, or after a panic restores the state and reports the panic.
    fn on_failure(&mut self, now: Duration, command: &CommandExcerpt, failure: Failure) {
        let stall = Some((command.clone(), failure));
        let is_new = core::mem::replace(&mut self.applier.stall, stall) != self.applier.stall;
        if is_new {
            self.outputs
                .push_back(Output::Failed(command.clone(), failure));
        }
        if failure == Failure::Transient {
            self.applier.retry_at = Some(now + RETRY);
            return;
        }
        self.applier.is_blocked = true;
        if is_new && !self.config.has_own_store {
            self.load();
        }
        self.report_panic(command.index);
    }

    /// Tells the sequencer that the command with this index has panicked here.
    pub(super) fn report_panic(&mut self, index: u64) {
        let may_skip = self.applier.given_up == index;
        if let Phase::Following(following) = &mut self.phase
            && core::mem::replace(&mut following.reported_panic, (index, may_skip))
                != (index, may_skip)
        {
            following.probes.request();
            self.request(Request::Panicked { index, may_skip });
        }
    }

    /// Returns the members whose states are known to have got past the command with this index.
    pub fn members_past(&self, index: u64) -> BTreeSet<u32> {
        let mut members = self.related_members();
        members.retain(|node| {
            *node != self.config.me && self.hellos.get(node).is_some_and(|it| it.applied >= index)
        });
        members
    }

    /// Has all replicas skip the command with this index, once it has panicked on a majority of the voters. Returns false, and does
    /// nothing, unless this replica waits in front of that command after a panic.
    pub fn skip(&mut self, now: Duration, index: u64) -> bool {
        let has_panicked = matches!(&self.applier.stall, Some((command, Failure::Panicked)) if command.index == index);
        if has_panicked {
            (self.now, self.applier.given_up) = (now, index);
            self.report_panic(index);
            self.advance();
        }
        has_panicked
    }

    /// Withdraws [`Replica::skip`]. The command may have been skipped nevertheless.
    pub fn cancel_skip(&mut self) {
        let index = take(&mut self.applier.given_up);
        if self.applier.commands < index {
            self.report_panic(index);
        }
    }

    /// Counts a member's panic, as the sequencer.
    pub(super) fn on_panicked(&mut self, from: u32, index: u64, may_skip: bool) {
        // The operator's node may not have known of a member that has applied the command.
        let is_applied = self.applier.commands >= index || !self.members_past(index).is_empty();
        let Some(following) = self.phase.following_mut() else {
            return;
        };
        let Some(sequencer) = &mut following.sequencing else {
            return;
        };
        sequencer.panicked.insert(from, (index, may_skip));
        let is_given_up = sequencer
            .panicked
            .iter()
            .any(|(node, it)| *it == (index, true) && following.stored.contains_key(node));
        let agrees = |node, disk| {
            sequencer
                .panicked
                .get(&node)
                .is_some_and(|it| it.0 == index)
                && following.stored.get(&node).is_some_and(|it| it.0 == disk)
        };
        if is_given_up && !is_applied && self.voters.is_majority(agrees) {
            sequencer.panicked.retain(|_, it| it.0 != index);
            self.append(EntryKind::Skip(index));
        }
    }

    /// Has the state replaced by the log's snapshot.
    pub(super) fn load(&mut self) {
        self.applier.reset(&self.log, &self.config);
        self.config.stored = 0;
        self.digests.clear();
        self.comparisons.forget_running();
        // A snapshot that ends meanwhile would be ahead of the state.
        self.applier.compacted = None;
        if let Some((Some(file), commands)) = self.log.snapshot() {
            (self.applier.is_invalid, self.applier.is_loading) = (true, true);
            self.outputs.push_back(Output::Load { file, commands });
        }
    }

    /// Reports the end of an [`Output::Load`]. If the file was damaged, the state is fetched from another member.
    ///
    /// # Panics
    ///
    /// If a batch of commands is still being applied.
    pub fn on_loaded(&mut self, now: Duration, is_loaded: bool) {
        (self.now, self.applier.is_loading) = (now, false);
        if is_loaded && self.log.base.is_some() {
            self.applier.is_invalid = false;
            self.applier.end_stall();
            // The snapshot may have commands of this process.
            let own = self.own_commands();
            let sessions = self.applier.sessions.as_ref().expect("a load resets them");
            let last = sessions.last_applied(own.node, own.incarnation);
            self.complete_applied(last, own.answers(sessions).collect());
        } else {
            self.lose_state();
        }
        self.advance();
    }

    /// Drops the state and the log, because the state has entries that aren't in the agreed log.
    pub(super) fn drop_diverged_state(&mut self) {
        self.outputs.push_back(Output::Diverged);
        self.begin_session();
        self.lose_state();
    }

    /// Marks the log as damaged and empties it, so that the state is fetched from another member.
    fn lose_state(&mut self) {
        self.log.condition = LogCondition::Damaged;
        self.drop_log();
        (self.applier.is_invalid, self.applier.stall) = (true, None);
        // The entries that are still being written are lost too, so they must not be acknowledged.
        for save in &mut self.saves.pending {
            save.stores = None;
        }
        // The new hello voids this member's reports, and its part in a vote.
        if !self.has_stopped && !self.members.is_empty() {
            self.discover();
        }
    }

    /// Empties the log, and forgets the snapshots that are in progress.
    pub(super) fn drop_log(&mut self) {
        self.comparisons.was_in_doubt = false;
        self.rebase(None);
        self.applier.reset(&self.log, &self.config);
        self.applier.compacted = None;
        self.fetching.download = None;
        self.served_snapshots.clear();
    }

    /// Returns how many bytes of applied entries the log may keep.
    pub(super) fn log_bytes(&self) -> usize {
        let file = self.log.file().filter(|_| !self.config.has_own_store);
        self.config
            .log_bytes
            .max(file.map_or(0, |it| to_usize(it.len) / 5))
    }

    /// Requests a snapshot of the state as it is now, or later. [`Replica::take_backup`] returns it.
    pub fn request_backup(&mut self) {
        self.cancel_backup();
        self.applier.snapshot_requesters.insert(self.config.me);
    }

    /// Cancels [`Replica::request_backup`].
    pub fn cancel_backup(&mut self) {
        self.served_snapshots.remove(&self.config.me);
        self.applier.waiting.remove(&self.config.me);
        self.applier.snapshot_requesters.remove(&self.config.me);
    }

    /// Returns the snapshot that [`Replica::request_backup`] has asked for, once it is made.
    pub fn take_backup(&mut self) -> Option<Backup> {
        let snapshot = self.served_snapshots.remove(&self.config.me)?;
        let Sessions { commands, time, .. } = snapshot.sessions;
        Some(Backup {
            file: snapshot.file?,
            commands,
            time,
        })
    }

    /// Describes how the present state follows from the log's snapshot.
    pub(super) fn way_to_state(&self, needs_file: bool) -> Compaction {
        let (applier, base) = (&self.applier, self.log.base.as_ref());
        // Only a snapshot with a file can be copied.
        let base = base.filter(|it| it.file.is_some());
        Compaction {
            from: self.log.file(),
            commands: applier.commands,
            needs_file,
            sessions: base.map(|base| base.sessions.clone()).unwrap_or_default(),
            entries: self
                .log
                .between(0, base.map_or(0, |_| applier.applied))
                .cloned()
                .collect(),
            skips: applier.skips.clone(),
        }
    }

    /// Returns the next snapshot to make, if one is due.
    pub(super) fn compaction(&mut self) -> Option<Box<Compaction>> {
        let (applier, covered) = (&self.applier, self.log.snapshot_index());
        let is_free = applier.is_idle() && applier.compact_at.is_none();
        if !is_free || applier.is_invalid || applier.stall.is_some() {
            return None;
        }
        let founds =
            self.log.base.is_none() && matches!(&self.phase, Phase::Following(it) if it.is_matched);
        // Waiting for a share of the last snapshot keeps the cost per command constant, however large the state is.
        let is_long = applier.applied_bytes > self.log_bytes() / 8 * (8 + applier.spread);
        let is_young = covered < EARLY_SNAPSHOTS_UNTIL
            && applier.applied >= 4 * (covered + 1)
            && self.log.bytes() < self.config.log_bytes;
        let is_restored = self.config.has_own_store && self.log.file().is_some();
        let is_migrated = self
            .log
            .file()
            .is_some_and(|it| it.version < applier.version);
        let is_due = is_long
            || is_migrated
            || is_young
            || is_restored
            || self.damaged.is_some()
            || !applier.snapshot_requesters.is_empty();
        if !founds && (!is_due || self.log.base.is_none()) {
            return None;
        }
        let (me, keeps_snapshot) = (self.config.me, self.must_keep_snapshot());
        if keeps_snapshot && !applier.snapshot_requesters.contains(&me) {
            return None;
        }
        let sessions = applier.sessions.as_ref().expect("no batch is away");
        let compaction = self
            .way_to_state(!self.config.has_own_store || !applier.snapshot_requesters.is_empty());
        let snapshot = Snapshot {
            last: self.log.position(applier.applied).unwrap_or_default(),
            voters: self
                .log
                .voters_at(applier.applied)
                .unwrap_or(&self.voters)
                .clone(),
            sessions: sessions.clone(),
            file: None,
        };
        self.applier.spread = to_usize(self.random() % 5);
        self.applier.waiting = take(&mut self.applier.snapshot_requesters);
        self.applier
            .waiting
            .retain(|node| !keeps_snapshot || *node == me);
        (self.applier.is_compacting, self.applier.compacted) = (true, Some(snapshot));
        Some(Box::new(compaction))
    }

    /// Reports the end of an [`Output::Compact`]. Its file, if it needed one, must be durable. After an error, the snapshot is tried again
    /// later.
    pub fn on_compacted<E>(&mut self, now: Duration, result: Result<Option<SnapshotFile>, E>) {
        let waiting = take(&mut self.applier.waiting);
        (self.now, self.applier.is_compacting) = (now, false);
        match (self.applier.compacted.take(), result) {
            (Some(mut snapshot), Ok(file)) => {
                snapshot.file = file;
                self.served_snapshots
                    .retain(|node, _| self.members.contains(node));
                self.served_snapshots
                    .extend(waiting.into_iter().map(|node| (node, snapshot.clone())));
                let lent = &self.served_snapshots;
                self.applier.snapshot_requesters.retain(|node| {
                    *node == self.config.me
                        || lent.get(node).is_none_or(|it| it.last != snapshot.last)
                });
                // A backup in the middle of an upgrade must not replace the snapshot that the earlier release can read.
                if self.must_keep_snapshot() || !self.is_agreed(&snapshot) {
                    return self.advance();
                }
                snapshot.file = file.filter(|_| !self.config.has_own_store);
                self.applier
                    .skips
                    .retain(|index| *index > snapshot.sessions.commands);
                self.keep_replaced(snapshot.last.index);
                self.rebase(Some(snapshot));
                let applied = self.log.between(0, self.applier.applied);
                self.applier.applied_bytes = applied.map(Entry::size).sum();
            }
            (_, result) => {
                self.applier.snapshot_requesters.extend(waiting);
                // A large state that can't be saved mustn't keep a core busy.
                let pause = RETRY
                    * (1 + u32::try_from(self.log.bytes() >> 20)
                        .unwrap_or(u32::MAX)
                        .min(60));
                self.applier.compact_at = result.is_err().then_some(now + pause);
            }
        }
        self.advance();
    }

    /// Keeps the last entries up to this index, which a new snapshot is about to replace.
    fn keep_replaced(&mut self, until: u64) {
        let (replaced, covered) = (&mut self.applier.replaced, self.log.snapshot_index());
        replaced.resume(self.log.position(covered).unwrap_or_default());
        for entry in self.log.between(covered, until) {
            replaced.push(entry.clone());
        }
        replaced.trim(self.config.buffer_bytes.min(self.config.log_bytes), until);
    }

    pub(super) fn apply_timeout(&self) -> Option<Duration> {
        let Applier {
            retry_at,
            compact_at,
            ..
        } = self.applier;
        retry_at.into_iter().chain(compact_at).min()
    }

    pub(super) fn on_apply_timeout(&mut self, now: Duration) {
        self.applier.retry_at.take_if(|at| *at <= now);
        self.applier.compact_at.take_if(|at| *at <= now);
    }
}
