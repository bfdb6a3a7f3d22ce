//! A member whose log is behind fetches the missing entries, or a snapshot, from one other member, its *donor*.
//!
//! The bytes come in parts, one at a time, with pauses in which commands can pass. A snapshot that was begun is resumed in later terms.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use super::{Phase, Replica};
use crate::format::message::{Fetch, Message, TermMessage};
use crate::format::stored::{Change, Entry, Position, Snapshot, SnapshotFile};
use crate::log::to_usize;
use crate::output::{Output, Part, Stop};

/// The time for a donor's answer, after which another donor is asked. It doubles with each failure.
const TIMEOUT: Duration = Duration::from_secs(2);
/// [`TIMEOUT`] doubles at most this many times.
const DOUBLINGS_MAX: u32 = 4;
/// The shortest and the longest pause while a donor makes a snapshot.
const WAIT: (Duration, Duration) = (Duration::from_millis(4), Duration::from_millis(500));
/// The cluster counts as busy for this long after a command has arrived.
const BUSY: Duration = Duration::from_millis(250);
/// While the cluster is busy, each part is followed by a pause of this many times its duration.
const REST: u32 = 2;
/// While no commands arrive, parts are this many times as long.
const IDLE_FACTOR: usize = 8;
/// A member fetches at least this many times as fast as new entries arrive, or it might never catch up. The tail holds half a snapshot,
/// which is what arrives while the snapshot is fetched.
const SPEEDUP: usize = 2;
/// A donor doesn't answer while this many bytes wait in its stream.
const BACKLOG_MAX: usize = 1 << 20;

/// This member's requests to its donor.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Fetching {
    /// When the open request was sent.
    asked: Option<Duration>,
    /// When to send the next request.
    due: Duration,
    /// The member that was asked last.
    donor: Option<u32>,
    /// The number of consecutive requests that got no answer.
    failures: u32,
    /// The last pause for a donor that wasn't ready.
    wait: Duration,
    /// When the last commands arrived.
    pub(super) commands_at: Option<Duration>,
    /// The size of the entries that the sequencer has sent since the last request, in bytes.
    pub(super) arrived: usize,
    /// The snapshot that is being received.
    pub(super) download: Option<Download>,
}

/// A snapshot that is being received.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Download {
    /// The snapshot's metadata.
    snapshot: Snapshot,
    /// The snapshot's file.
    pub(super) file: SnapshotFile,
    /// The number of bytes received so far.
    pub(super) offset: u64,
    /// True while the caller is writing the last part.
    is_writing: bool,
}

impl Download {
    fn is_complete(&self) -> bool {
        self.offset == self.file.len && !self.is_writing
    }
}

impl Fetching {
    /// Forgets the open request, since no answer comes after the end of the term.
    pub(super) fn on_term_end(&mut self) {
        (self.asked, self.due) = (None, Duration::ZERO);
    }

    fn is_busy(&self, now: Duration) -> bool {
        self.commands_at.is_some_and(|at| now < at + BUSY)
    }

    fn on_answer(&mut self, now: Duration) {
        let took = self.asked.take().map(|at| now.saturating_sub(at));
        let rest = took.filter(|_| self.is_busy(now)).unwrap_or_default() * REST;
        (self.due, self.failures, self.wait) = (now + rest, 0, Duration::ZERO);
    }
}

impl Replica {
    /// Returns true if the log lacks entries before the tail, and nothing else has to happen first.
    fn has_to_fetch(&self) -> bool {
        let Phase::Following(following) = &self.phase else {
            return false;
        };
        let download = self.fetching.download.as_ref();
        let is_behind = !following.is_matched || self.log.last().index < self.tail.before().index;
        (is_behind && self.can_append() || self.wanted_snapshot().is_some())
            && download.is_none_or(|it| !it.is_writing && !it.is_complete())
    }

    /// Returns the index that a snapshot has to reach, if this member wants one although its log may lack nothing.
    fn wanted_snapshot(&self) -> Option<u64> {
        if self.is_left_behind() {
            Some(self.log.last().index)
        } else if self.waits_at_upgrade() {
            Some(self.applier.applied + 1)
        } else {
            self.snapshot_to_adopt().map(|(index, _)| index)
        }
    }

    pub(super) fn fetch_timeout(&self) -> Option<Duration> {
        let fetching = &self.fetching;
        // The pause after a part ends early once the longest part is needed to keep up with the new entries.
        let is_urgent = fetching.asked.is_none()
            && fetching.wait.is_zero()
            && fetching.arrived >= self.config.part_bytes * IDLE_FACTOR / SPEEDUP;
        self.has_to_fetch()
            .then_some(if is_urgent { self.now } else { fetching.due })
    }

    /// Asks for the next part if it is due.
    pub(super) fn fetch(&mut self) {
        let now = self.now;
        if self.fetch_timeout().is_none_or(|due| now < due) {
            return;
        }
        self.fetching.failures += u32::from(self.fetching.asked.is_some());
        let (donor, fetching) = (self.donor(), &mut self.fetching);
        (fetching.donor, fetching.asked) = (Some(donor), Some(now));
        fetching.due = now + TIMEOUT * (1 << fetching.failures.min(DOUBLINGS_MAX));
        let (least, most) = (self.config.part_bytes, self.config.part_bytes * IDLE_FACTOR);
        let needed = core::mem::take(&mut fetching.arrived).saturating_mul(SPEEDUP);
        let bytes = if fetching.is_busy(now) {
            needed.clamp(least, most)
        } else {
            most
        };
        let snapshot_after = self.wanted_snapshot();
        let fetch = Fetch {
            admission: self.phase.following().map_or(0, |it| it.admission),
            ends: self.log.term_ends(),
            snapshot_after,
            until: if snapshot_after.is_some() {
                self.tail.end().index
            } else {
                self.tail.before().index
            },
            begun: self
                .fetching
                .download
                .as_ref()
                .map(|it| (it.file, it.offset)),
            bytes,
        };
        // A sequencer that is behind may know of no donor yet.
        if donor != self.config.me {
            self.send_in_term(donor, TermMessage::Fetch(fetch));
        }
    }

    /// Chooses the member to fetch from. It keeps the last donor unless that has failed, and prefers members whose state version isn't
    /// newer than ours.
    fn donor(&self) -> u32 {
        let Phase::Following(following) = &self.phase else {
            return self.config.me;
        };
        if let Some((_, node)) = self.snapshot_to_adopt() {
            return node;
        }
        let needed = self.tail.before().index.max(following.first_index);
        let has_all =
            |node: &&u32| following.stored_by(**node) >= needed && **node != self.config.me;
        let mut donors: Vec<u32> = following.members.iter().filter(has_all).copied().collect();
        let is_readable = |node: &u32| {
            self.hellos
                .get(node)
                .is_none_or(|it| it.version <= self.config.version)
        };
        // A donor that is still catching up itself is better than a donor whose snapshot this replica couldn't read. But its log must be
        // later than ours, or two such members would wait for each other.
        let has_later_log = |node: &u32| {
            *node != self.config.me
                && self
                    .hellos
                    .get(node)
                    .is_some_and(|it| it.last > self.log.last())
        };
        if donors.iter().any(is_readable) {
            donors.retain(is_readable);
        } else if self
            .hellos
            .values()
            .any(|it| it.version > self.config.version)
        {
            let older = following
                .members
                .iter()
                .copied()
                .filter(|node| has_later_log(node) && is_readable(node));
            donors = Some(older.collect::<Vec<_>>())
                .filter(|it| !it.is_empty())
                .unwrap_or(donors);
        }
        let last = self
            .fetching
            .donor
            .filter(|it| following.members.contains(it));
        let has_begun = self.fetching.download.is_some() && self.fetching.wait < WAIT.1;
        let is_first_choice =
            !has_begun && self.fetching.failures == 0 && self.fetching.wait < WAIT.1;
        match last {
            // The sequencer is the first choice. Any other member may be sick, but a sick sequencer would have been replaced.
            _ if is_first_choice && donors.contains(&following.sequencer) => {
                Some(following.sequencer)
            }
            Some(last)
                if self.fetching.asked.is_none() && (has_begun || donors.contains(&last)) =>
            {
                Some(last)
            }
            _ => donors
                .iter()
                .find(|it| Some(**it) > last)
                .or(donors.first())
                .copied(),
        }
        .unwrap_or(following.sequencer)
    }

    /// Answers a member that is behind.
    pub(super) fn on_fetch(&mut self, to: u32, fetch: &Fetch) {
        let Phase::Following(following) = &self.phase else {
            return;
        };
        // The member has asked again while our last answer is still in the stream.
        if self.links.backlog(to).is_some_and(|it| it > BACKLOG_MAX) {
            return;
        }
        if !following.is_matched
            || self.log.base.is_none()
            || self.log.last().index + 1 < following.first_index
        {
            return self.send_in_term(to, TermMessage::Wait);
        }
        // If this member is stuck at a command, it can't make a snapshot. Its entries may still help, as one of them may skip the command
        // at which the other member is stuck.
        let has_use_for_entries = fetch.snapshot_after.is_none() || self.applier.stall.is_some();
        let Some(after) = self
            .log
            .last_common_position(&fetch.ends)
            .or_else(|| self.applier.replaced.last_common_position(&fetch.ends))
            .filter(|_| has_use_for_entries)
        else {
            return self.serve_snapshot(to, fetch);
        };
        self.served_snapshots.remove(&to);
        let mut bytes = 0;
        let entries = self
            .applier
            .replaced
            .after(after.index)
            .chain(self.log.between(after.index, fetch.until))
            .take(to_usize(fetch.until.saturating_sub(after.index)))
            .take_while(|entry| {
                let fits = bytes < fetch.bytes;
                bytes += entry.size();
                fits
            });
        let (admission, entries) = (fetch.admission, entries.cloned().collect::<Vec<_>>());
        // Each member has its own stream from the sequencer, so this member may be behind the member that asks.
        if entries.is_empty() && (after.index < fetch.until || fetch.snapshot_after.is_some()) {
            return self.send_in_term(to, TermMessage::Wait);
        }
        self.send_in_term(
            to,
            TermMessage::Entries {
                admission,
                after,
                entries,
            },
        );
    }

    /// Sends the next part of a snapshot. The snapshot's file is kept until the other member has all of it.
    fn serve_snapshot(&mut self, to: u32, fetch: &Fetch) {
        // Silence makes that member ask another donor.
        if !self.may_donate(to) {
            return;
        }
        let known = || {
            self.served_snapshots
                .get(&to)
                .into_iter()
                .chain(self.log.base.as_ref().filter(|_| self.damaged.is_none()))
                .chain(self.served_snapshots.values())
                .filter(|it| self.is_agreed(it))
        };
        let begun = fetch
            .begun
            .and_then(|(file, offset)| Some((known().find(|it| it.file == Some(file))?, offset)));
        let is_useful = |it: &&Snapshot| {
            it.file.is_some()
                && it.last.index
                    >= self
                        .log
                        .snapshot_index()
                        .max(fetch.snapshot_after.unwrap_or(0))
        };
        let chosen = begun.or_else(|| Some((known().find(is_useful)?, 0)));
        let Some((
            snapshot @ &Snapshot {
                file: Some(file), ..
            },
            offset,
        )) = chosen
        else {
            self.applier.snapshot_requesters.insert(to);
            // If no snapshot can be made here, silence makes that member ask another.
            if !self.applier.has_failed_to_compact() && !self.must_keep_snapshot() {
                self.send_in_term(to, TermMessage::Wait);
            }
            return;
        };
        let part = Part {
            file,
            offset,
            len: to_usize(file.len.saturating_sub(offset))
                .min(fetch.bytes.min(self.config.part_bytes * IDLE_FACTOR)),
            to,
            snapshot: (offset == 0).then(|| Box::new(snapshot.clone())),
        };
        if self
            .served_snapshots
            .get(&to)
            .is_none_or(|lent| lent.file != Some(file))
        {
            self.served_snapshots.insert(to, snapshot.clone());
        }
        // The comparison runs beside the transfer, and only holds back its end.
        if offset + part.len as u64 == file.len {
            if self.awaits_comparison(to) {
                return self.send_in_term(to, TermMessage::Wait);
            }
            self.comparisons.end_transfer(to);
        }
        self.outputs.push_back(Output::ReadPart(part));
    }

    /// Sends the bytes that an [`Output::ReadPart`] has asked for. If they can't be read, don't call this: the other member then asks
    /// another donor.
    pub fn on_part_read(&mut self, part: Part, bytes: Bytes) {
        let Part {
            file,
            offset,
            to,
            snapshot,
            ..
        } = part;
        self.send(
            to,
            &Message::Part {
                snapshot,
                file,
                offset,
                bytes,
            },
        );
    }

    /// Reports that a snapshot's file has a wrong checksum or can't be read. A new snapshot is then made from the state.
    pub fn on_file_damaged(&mut self, file: SnapshotFile) {
        self.served_snapshots.retain(|_, it| it.file != Some(file));
        self.damaged = Some(file).filter(|_| self.log.file() == Some(file));
    }

    /// Handles a donor's answer that it isn't ready, with exponential backoff.
    pub(super) fn on_wait(&mut self) {
        let (now, fetching) = (self.now, &mut self.fetching);
        fetching.wait = (fetching.wait * 2).clamp(WAIT.0, WAIT.1);
        (fetching.asked, fetching.due) = (None, now + fetching.wait);
    }

    /// Appends fetched entries to the log, after dropping any entries that conflict with them.
    pub(super) fn on_entries(&mut self, admission: u64, after: Position, entries: Vec<Entry>) {
        let (now, committed) = (self.now, self.known_committed());
        // An answer from before this admission refers to a log that may have changed since.
        let following = self.phase.following_mut();
        let Some(following) = following.filter(|it| it.admission == admission) else {
            return;
        };
        if following.is_matched && (after != self.log.last() || entries.is_empty()) {
            return;
        }
        if after.index < committed.max(self.log.snapshot_index()) {
            return self.drop_diverged_state();
        }
        if !self.log.contains(after) {
            return;
        }
        if after.index == 0 && !self.log.is_empty() {
            // This log is from an attempt at the first start that has failed, so even its first state may differ from the agreed one.
            self.fetching.on_answer(now);
            return self.drop_log();
        }
        following.is_matched = true;
        self.fetching.on_answer(now);
        self.fetching.download.take_if(|it| !it.is_writing);
        if after != self.log.last() {
            self.save(Change::Truncate(after.index));
        }
        for entry in entries {
            self.save(Change::Append(entry));
        }
    }

    /// Has a received part of a snapshot written, if it is the next part.
    pub(super) fn on_part(
        &mut self,
        from: u32,
        snapshot: Option<Snapshot>,
        (file, offset): (SnapshotFile, u64),
        bytes: Bytes,
    ) {
        if !self.has_to_fetch()
            || self.fetching.donor != Some(from)
            || self.fetching.asked.is_none()
        {
            return;
        }
        // The log must stay as it is, because the program couldn't load this snapshot.
        if file.version > self.config.version {
            return self.stop(Stop::Outdated(file.version));
        }
        if let Some(snapshot) = snapshot {
            self.fetching.download = Some(Download {
                snapshot,
                file,
                offset: 0,
                is_writing: false,
            });
        }
        if let Some(download) = &mut self.fetching.download
            && (download.file, download.offset) == (file, offset)
            && offset + bytes.len() as u64 <= file.len
        {
            (download.offset, download.is_writing) = (offset + bytes.len() as u64, true);
            self.fetching.on_answer(self.now);
            self.outputs.push_back(Output::WritePart {
                file,
                offset,
                bytes,
            });
        }
    }

    /// Reports the end of an [`Output::WritePart`]. If it has failed, the snapshot is fetched anew, from another member if there is one.
    pub fn on_part_written(&mut self, now: Duration, is_written: bool) {
        let fetching = &mut self.fetching;
        match &mut fetching.download {
            Some(download) if is_written => download.is_writing = false,
            _ => {
                (fetching.download, fetching.asked, fetching.due) =
                    (None, Some(now), now + TIMEOUT);
            }
        }
        self.now = now;
        self.advance();
    }

    /// Makes a snapshot that has arrived the base of the log.
    pub(super) fn install(&mut self) {
        if self.fetching.download.is_none() {
            return;
        }
        let (committed, wanted) = (self.known_committed(), self.wanted_snapshot());
        let Phase::Following(following) = &mut self.phase else {
            return;
        };
        let is_idle = self.applier.is_idle();
        let Some(Download { snapshot, .. }) = self
            .fetching
            .download
            .take_if(|it| it.is_complete() && is_idle)
        else {
            return;
        };
        let (last, own) = (snapshot.last, self.log.last());
        let is_known = self.log.contains(last)
            || following.is_matched && self.log.base.is_some() && own.index >= last.index;
        let is_past_stall = self.applier.stall.is_some() && last.index > self.applier.applied;
        // The donor may have announced an even later snapshot during the transfer.
        let is_wanted = wanted.is_some_and(|it| {
            last.index >= it || it <= self.applier.applied && last.index > self.log.snapshot_index()
        });
        if is_known && !is_past_stall && !is_wanted || last.term > following.term {
            return;
        }
        if !is_known && last.index < committed {
            return self.drop_diverged_state();
        }
        // A log that has the snapshot's last entry keeps its later entries, and these may not be the term's.
        following.is_matched |= !self.log.contains(last);
        self.rebase(Some(snapshot));
        self.load();
    }
}
