//! Hands committed entries to the program's state, one batch at a time, and has the state saved and
//! loaded.
//!
//! A command that panics may leave the state half changed. The replica then loads its snapshot,
//! applies the earlier commands again, and waits in front of the failed command. An earlier release
//! of the program may have applied and answered that command, so only an operator can have it
//! skipped.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::mem::take;
use core::time::Duration;

use super::commands::Commands;
use super::digests::RecentDigests;
use super::transition::Transition;
use crate::apply::{Applied, Apply};
use crate::archive::Archive;
use crate::backlog::Backlog;
use crate::format::message::Request;
use crate::format::stored::{Entry, EntryKind, Sessions, Snapshot, SnapshotFile};
use crate::log::to_usize;
use crate::output::{CommandExcerpt, Output};
use crate::shared::{Progress, Shared};
use crate::{Failure, State};

/// Time until a command or a snapshot is tried again.
const RETRY: Duration = Duration::from_secs(1);

/// A batch ends with the entry that exceeds this many bytes.
const BATCH_BYTES: usize = 256 << 10;

/// Up to this index, a snapshot is made whenever the index has grown about fivefold. A program's
/// short tests therefore exercise its snapshots too.
const EARLY_SNAPSHOTS_UNTIL: u64 = 1024;

/// A snapshot for a backup, with the facts that a restore needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Backup {
    /// The snapshot's file.
    pub file: SnapshotFile,
    /// The index of its last command, for [`Config::with_commands`](crate::Config::with_commands).
    pub commands: u64,
    /// Its agreed time, for [`Config::with_time`](crate::Config::with_time).
    pub time: Duration,
}

/// The request for a snapshot of the state as it is when [`Output::Compact`] is returned.
///
/// The caller can save the state at once. It can also build a copy on another thread, by loading
/// [`Compaction::from`] and calling [`Compaction::replay`], and save that copy.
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

/// The work that the caller is doing on the program's state.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
#[expect(clippy::struct_excessive_bools, reason = "independent jobs")]
pub(super) struct Applier {
    /// The client sessions; `None` while the caller has them as part of a batch. If the state is
    /// reset meanwhile, they are set again, and the batch's result is ignored.
    sessions: Option<Sessions>,
    /// The index of the command that an operator has last asked this member to skip.
    given_up: u64,
    /// True if the state waits in front of a command that has panicked, and no entry that might
    /// skip the command has come since.
    is_blocked: bool,
    /// The indices of the commands that committed entries say to skip.
    skips: BTreeSet<u64>,
    /// The index of the last entry that has been searched for such skips.
    searched: u64,
    /// When to try a failed command again.
    retry_at: Option<Duration>,
    /// When to try a failed snapshot again.
    compact_at: Option<Duration>,
    /// True from a reset until a batch has gone to the state, which brings back its timer.
    lacks_timer: bool,
    /// True while the caller is loading a snapshot.
    is_loading: bool,
    /// True while the caller is making a snapshot.
    is_compacting: bool,
    /// The metadata of the snapshot that is being made; `None` if its result is no longer wanted.
    compacted: Option<Snapshot>,
    /// The members that will get the snapshot that is being made.
    waiting: BTreeSet<u32>,
    /// A random delay of the next snapshot, in eighths of the usual log size, so that the members
    /// don't all make their snapshots at once.
    spread: usize,
    /// The members that need a new snapshot file. This member itself is among them while it wants a
    /// backup.
    pub(super) snapshot_requesters: BTreeSet<u32>,
    /// The backup that has been made, until the caller takes it.
    pub(super) backup: Option<Backup>,
    /// The committed commands that wait for the state.
    pub(super) backlog: Backlog,
    /// The number of commands that were committed since the node's load was last updated.
    pub(super) uncounted_commands: usize,
}

impl Applier {
    /// Starts again from the log's snapshot, or from the initial state.
    pub(super) fn reset(&mut self, shared: &mut Shared) {
        let sessions = shared.log.base.as_ref().map_or_else(
            || Sessions::initial(&shared.config),
            |base| base.sessions.clone(),
        );
        let (progress, index) = (&mut shared.progress, shared.log.snapshot_index());
        (
            progress.applied,
            progress.apply_limit,
            progress.applied_bytes,
        ) = (index, index, 0);
        (self.searched, self.lacks_timer, self.is_blocked) = (index, true, false);
        self.set_sessions(progress, sessions);
        self.skips.clear();
        self.backlog = Backlog::default();
        // A snapshot that ends meanwhile would be ahead of the state.
        self.compacted = None;
    }

    fn set_sessions(&mut self, progress: &mut Progress, sessions: Sessions) {
        (progress.commands, progress.version) = (sessions.commands, sessions.version);
        (progress.epoch, progress.before_epoch) = (sessions.epoch, sessions.before_epoch);
        (progress.fences, progress.request_bytes) =
            (sessions.fences.len(), sessions.requests.size());
        self.sessions = Some(sessions);
    }

    pub(super) fn has_failed_to_compact(&self) -> bool {
        self.compact_at.is_some()
    }

    pub(super) fn is_idle(&self, shared: &Shared) -> bool {
        !self.is_loading && !self.is_compacting && !shared.progress.is_applying
    }

    /// Returns the index up to which the state may apply the log now; 0 if there is no news.
    fn applicable_index(&self, shared: &Shared) -> u64 {
        let last = shared.log.last().index;
        let Some(following) = shared.following.as_ref().filter(|it| it.is_matched) else {
            return 0;
        };
        if !following.is_established() {
            // The term may need a member that waits for a snapshot, which a store can't give while
            // it is ahead of the applied entries. But the store has only taken committed commands,
            // so the next entry is committed.
            let is_proven = shared.progress.commands < shared.config.stored
                && !self.snapshot_requesters.is_empty();
            return if is_proven {
                (shared.progress.applied + 1)
                    .min(following.first_index - 1)
                    .min(last)
            } else {
                0
            };
        }
        // An entry that is still to be fetched may skip one of the commands that the log already
        // has.
        let is_catching_up = last < following.admission_index
            && shared.unapplied_bytes() < 2 * shared.config.buffer_bytes;
        if is_catching_up {
            0
        } else {
            following.commit_index.min(last)
        }
    }

    /// Lets the state apply the entries that are committed and in the log.
    pub(super) fn on_committed(&mut self, shared: &mut Shared) -> Option<Transition> {
        shared.progress.apply_limit = shared
            .progress
            .apply_limit
            .max(self.applicable_index(shared));
        // Only the sessions know whether the state has a command that is to be skipped.
        let sessions = self
            .sessions
            .as_ref()
            .filter(|_| !shared.progress.is_invalid)?;
        let mut has_applied_one = false;
        for entry in shared
            .log
            .between(self.searched, shared.progress.apply_limit)
        {
            self.is_blocked = false;
            let commands = entry.commands().count();
            self.backlog.on_committed(shared.now, commands);
            self.uncounted_commands += commands;
            if let EntryKind::Skip(index) = entry.kind {
                self.skips.insert(index);
                has_applied_one |= sessions.has_applied(index);
            }
        }
        self.searched = shared.progress.apply_limit;
        // The other members skip a command that this state has already applied.
        has_applied_one.then_some(Transition::Diverge)
    }

    /// Returns the next batch for the state, if one is due.
    pub(super) fn next_batch(
        &mut self,
        shared: &mut Shared,
        commands: &Commands,
    ) -> Option<Box<Apply>> {
        let may_apply = self.retry_at.is_none() && !self.is_blocked && !shared.waits_at_upgrade();
        let until = if may_apply { self.searched } else { 0 };
        let is_due = shared.progress.applied < until || self.lacks_timer && shared.serves();
        if !is_due || shared.progress.is_applying || shared.progress.is_invalid {
            return None;
        }
        let (mut bytes, mut is_comparison, mut room) = (0, false, self.backlog.batch_limit());
        let entries = shared
            .log
            .between(shared.progress.applied, until)
            .take_while(|entry| {
                // The state has to pause after a comparison, and may have to wait in front of a new
                // version.
                let is_upgrade = matches!(entry.kind, EntryKind::Version { .. });
                let fits =
                    bytes == 0 || bytes < BATCH_BYTES && room > 0 && !is_comparison && !is_upgrade;
                is_comparison = entry.kind == EntryKind::Compare;
                bytes += entry.size();
                room = room.saturating_sub(entry.commands().count());
                fits
            });
        let panicked = shared.progress.stall.as_ref();
        let panicked = panicked.filter(|it| it.1 == Failure::Panicked);
        let batch = Apply {
            entries: entries.cloned().collect(),
            skips: self.skips.clone(),
            panicked: panicked.map(|it| it.0.index),
            own: commands.own_commands(shared),
            sessions: self.sessions.take().expect("no batch is away"),
        };
        (shared.progress.is_applying, self.lacks_timer) = (true, false);
        Some(Box::new(batch))
    }

    /// Takes the result of a batch.
    pub(super) fn on_applied(
        &mut self,
        shared: &mut Shared,
        commands: &mut Commands,
        replies: &mut RecentDigests,
        batch: Applied,
    ) -> Option<Transition> {
        let (own, progress) = (commands.own_commands(shared), &mut shared.progress);
        assert!(take(&mut progress.is_applying), "no batch is away");
        if self.sessions.is_some() {
            return None;
        }
        if batch.commands() != progress.commands {
            replies.note(shared.now, batch.effects);
        }
        let last = batch.sessions.last_applied(own.node, own.incarnation);
        self.set_sessions(progress, batch.sessions);
        self.backlog.on_applied(batch.count, batch.duration);
        progress.applied += batch.entries;
        progress.applied_bytes += batch.bytes;
        assert!(
            progress.applied <= progress.apply_limit,
            "an uncommitted entry was applied"
        );
        progress
            .stall
            .take_if(|(it, _)| it.index <= progress.commands);
        shared.clock.timer = batch.timer;
        commands.complete_applied(shared, last, batch.answers);
        let (command, failure) = batch.failure?;
        self.on_failure(shared, &command, failure)
    }

    /// Handles a command that couldn't be applied: schedules another attempt, or after a panic
    /// restores the state and reports the panic.
    fn on_failure(
        &mut self,
        shared: &mut Shared,
        command: &CommandExcerpt,
        failure: Failure,
    ) -> Option<Transition> {
        let stall = Some((command.clone(), failure));
        let is_new = core::mem::replace(&mut shared.progress.stall, stall) != shared.progress.stall;
        if is_new {
            shared
                .outputs
                .push_back(Output::Failed(command.clone(), failure));
        }
        if failure == Failure::Transient {
            self.retry_at = Some(shared.now + RETRY);
            return None;
        }
        self.is_blocked = true;
        self.report_panic(shared, command.index);
        (is_new && !shared.config.has_own_store).then_some(Transition::Load)
    }

    /// Tells the sequencer that the command with this index has panicked here.
    pub(super) fn report_panic(&self, shared: &mut Shared, index: u64) {
        let may_skip = self.given_up == index;
        if let Some(following) = &mut shared.following
            && core::mem::replace(&mut following.reported_panic, (index, may_skip))
                != (index, may_skip)
        {
            following.probes.request();
            shared.request(Request::Panicked { index, may_skip });
        }
    }

    /// See [`Replica::skip`](crate::Replica::skip).
    pub(super) fn skip(&mut self, shared: &mut Shared, index: u64) -> bool {
        let has_panicked = matches!(&shared.progress.stall, Some((command, Failure::Panicked)) if command.index == index);
        if has_panicked {
            self.given_up = index;
            self.report_panic(shared, index);
        }
        has_panicked
    }

    /// Withdraws [`Replica::skip`](crate::Replica::skip). The command may have been skipped
    /// nevertheless.
    pub(super) fn cancel_skip(&mut self, shared: &mut Shared) {
        let index = take(&mut self.given_up);
        if shared.progress.commands < index {
            self.report_panic(shared, index);
        }
    }

    /// Has the state replaced by the log's snapshot.
    pub(super) fn load(&mut self, shared: &mut Shared) {
        self.reset(shared);
        shared.config.stored = 0;

        if let Some((Some(file), commands)) = shared.log.snapshot() {
            (shared.progress.is_invalid, self.is_loading) = (true, true);
            shared.outputs.push_back(Output::Load { file, commands });
        }
    }

    /// Handles the end of a load. Returns false if the state is lost.
    pub(super) fn on_loaded(
        &mut self,
        shared: &mut Shared,
        commands: &mut Commands,
        is_loaded: bool,
    ) -> bool {
        self.is_loading = false;
        if !is_loaded || shared.log.base.is_none() {
            return false;
        }
        let (own, progress) = (commands.own_commands(shared), &mut shared.progress);
        progress.is_invalid = false;
        progress
            .stall
            .take_if(|(it, _)| it.index <= progress.commands);
        // The snapshot may have commands of this process.
        let sessions = self.sessions.as_ref().expect("a load resets them");
        commands.complete_applied(
            shared,
            sessions.last_applied(own.node, own.incarnation),
            own.answers(sessions).collect(),
        );
        true
    }

    pub(super) fn cancel_backup(&mut self, me: u32) {
        self.backup = None;
        self.waiting.remove(&me);
        self.snapshot_requesters.remove(&me);
    }

    /// Describes how the present state follows from the log's snapshot.
    pub(super) fn way_to_state(&self, shared: &Shared, needs_file: bool) -> Compaction {
        // Only a snapshot with a file can be copied.
        let base = shared.log.base.as_ref().filter(|it| it.file.is_some());
        Compaction {
            from: shared.log.file(),
            commands: shared.progress.commands,
            needs_file,
            sessions: base.map(|base| base.sessions.clone()).unwrap_or_default(),
            entries: shared
                .log
                .between(0, base.map_or(0, |_| shared.progress.applied))
                .cloned()
                .collect(),
            skips: self.skips.clone(),
        }
    }

    /// Returns the next snapshot to make, if one is due.
    pub(super) fn compaction(&mut self, shared: &mut Shared) -> Option<Box<Compaction>> {
        let covered = shared.log.snapshot_index();
        let is_free = self.is_idle(shared) && self.compact_at.is_none();
        if !is_free || shared.progress.is_invalid || shared.progress.stall.is_some() {
            return None;
        }
        let founds =
            shared.log.base.is_none() && matches!(&shared.following, Some(it) if it.is_matched);
        // Waiting for a share of the last snapshot keeps the cost per command constant, however
        // large the state is.
        let is_long = shared.progress.applied_bytes > shared.log_bytes() / 8 * (8 + self.spread);
        let is_young = covered < EARLY_SNAPSHOTS_UNTIL
            && shared.progress.applied >= 4 * (covered + 1) + covered * self.spread as u64 / 2
            && shared.log.bytes() < shared.config.log_bytes;
        let is_restored = shared.config.has_own_store && shared.log.file().is_some();
        let is_migrated = shared
            .log
            .file()
            .is_some_and(|it| it.version < shared.progress.version);
        let is_due = is_long
            || is_migrated
            || is_young
            || is_restored
            || shared.damaged.is_some()
            || !self.snapshot_requesters.is_empty();
        if !founds && (!is_due || shared.log.base.is_none()) {
            return None;
        }
        let (me, keeps_snapshot) = (shared.config.me, shared.must_keep_snapshot());
        if keeps_snapshot && !self.snapshot_requesters.contains(&me) {
            return None;
        }
        let sessions = self.sessions.as_ref().expect("no batch is away");
        let compaction = self.way_to_state(
            shared,
            !shared.config.has_own_store || !self.snapshot_requesters.is_empty(),
        );
        let snapshot = Snapshot {
            last: shared
                .log
                .position(shared.progress.applied)
                .unwrap_or_default(),
            voters: shared
                .log
                .voters_at(shared.progress.applied)
                .unwrap_or(&shared.voters)
                .clone(),
            sessions: sessions.clone(),
            file: None,
        };
        self.spread = to_usize(shared.random() % 5);
        self.waiting = take(&mut self.snapshot_requesters);
        self.waiting.retain(|node| !keeps_snapshot || *node == me);
        (self.is_compacting, self.compacted) = (true, Some(snapshot));
        Some(Box::new(compaction))
    }

    /// Handles the end of a snapshot. Returns the snapshot, and the other members that wait for it.
    /// The entries that it replaces go to `archive`.
    pub(super) fn on_compacted(
        &mut self,
        shared: &mut Shared,
        archive: &mut Archive,
        result: Result<Option<SnapshotFile>, ()>,
    ) -> Option<(Snapshot, BTreeSet<u32>)> {
        let mut waiting = take(&mut self.waiting);
        self.is_compacting = false;
        let (Some(mut snapshot), Ok(file)) = (self.compacted.take(), result) else {
            self.snapshot_requesters.extend(waiting);
            // A large state that can't be saved mustn't keep a core busy.
            let pause = RETRY
                * (1 + u32::try_from(shared.log.bytes() >> 20)
                    .unwrap_or(u32::MAX)
                    .min(60));
            self.compact_at = result.is_err().then_some(shared.now + pause);
            return None;
        };
        snapshot.file = file;
        let Sessions { commands, time, .. } = snapshot.sessions;
        if waiting.remove(&shared.config.me) {
            self.backup = file.map(|file| Backup {
                file,
                commands,
                time,
            });
        }
        self.snapshot_requesters
            .retain(|node| !waiting.contains(node));
        // A backup in the middle of an upgrade must not replace the snapshot that the earlier
        // release can read.
        if !shared.must_keep_snapshot() && shared.is_agreed(&snapshot) {
            self.skips.retain(|index| *index > commands);
            archive.extend(&shared.log, snapshot.last.index);
            shared.rebase(Some(Snapshot {
                file: file.filter(|_| !shared.config.has_own_store),
                ..snapshot.clone()
            }));
            shared.progress.applied_bytes = shared
                .log
                .between(0, shared.progress.applied)
                .map(Entry::size)
                .sum();
        }
        Some((snapshot, waiting))
    }

    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        self.retry_at.into_iter().chain(self.compact_at).min()
    }

    pub(super) fn on_timeout(&mut self, now: Duration) {
        self.retry_at.take_if(|at| *at <= now);
        self.compact_at.take_if(|at| *at <= now);
    }
}
