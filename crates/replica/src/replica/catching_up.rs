//! A member whose log is behind fetches the missing entries, or a snapshot, from one other member,
//! its [*donor*](super::donating).
//!
//! One request starts a stream of pieces, which flows as fast as the path and this member's disk
//! allow: the donor only sends as many bytes as this member has given it credit for. A request only
//! times out while no byte arrives, and a snapshot is resumed where it has stopped.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::mem::take;
use core::time::Duration;

use bytes::Bytes;

use super::applying::Applier;
use super::follower::Follower;
use super::transition::Transition;
use crate::following::Following;
use crate::format::message::{Fetch, Piece, TermMessage};
use crate::format::stored::{Change, Entry, Position, Snapshot, SnapshotFile};
use crate::output::{Output, Stop};
use crate::shared::Shared;

/// The time without a byte from the donor, after which the request is repeated. It doubles with
/// each failure.
const TIMEOUT: Duration = Duration::from_secs(2);
/// [`TIMEOUT`] doubles at most this many times.
const DOUBLINGS_MAX: u32 = 4;
/// The shortest and the longest pause while a donor makes a snapshot.
const WAIT: (Duration, Duration) = (Duration::from_millis(4), Duration::from_millis(500));
/// The donor's credit is this many times `buffer_bytes`, which covers a whole congestion window and
/// a sync.
const CREDIT_BUFFERS: usize = 2;

/// A request whose answer hasn't ended.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct OpenFetch {
    /// The request's number.
    number: u64,
    /// True if it asks for all entries that the donor has, because the sequencer holds new entries
    /// back.
    is_open_ended: bool,
    /// When it was sent, or when its last piece was processed.
    active_at: Duration,
    /// The pieces that wait for the disk or the state. The donor's credit bounds them.
    pieces: VecDeque<Piece>,
    /// The size of `pieces`, in bytes.
    queued: usize,
    /// The size of the processed pieces for which the donor hasn't got new credit yet, in bytes.
    processed: usize,
}

/// A snapshot that is being received.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Download {
    /// The snapshot's metadata.
    snapshot: Snapshot,
    /// The snapshot's file.
    file: SnapshotFile,
    /// The number of bytes received so far.
    offset: u64,
}

/// This member's requests to its donor.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct CatchUp {
    /// The open request.
    fetch: Option<OpenFetch>,
    /// When to send the next request, while none is open.
    due: Duration,
    /// The member that was asked last.
    pub(super) donor: Option<u32>,
    /// When that donor's first and last pieces were processed. The donor has pinned the entries
    /// that follow these pieces.
    served: Option<(Duration, Duration)>,
    /// The number of consecutive requests that have failed.
    failures: u32,
    /// True if the last request has failed.
    has_failed: bool,
    /// The last pause for a donor that wasn't ready.
    wait: Duration,
    /// The snapshot that is being received.
    download: Option<Download>,
    /// True while the caller is writing a part of a snapshot.
    is_writing: bool,
    /// True from a failed write of a snapshot until a whole snapshot has been stored, or a donor
    /// sends entries instead.
    pub(super) has_write_failed: bool,
    /// The number of snapshots that this process has fetched.
    pub(super) snapshots: u64,
}

/// Returns true if the log lacks entries before the tail.
fn is_behind(shared: &Shared) -> bool {
    shared
        .following
        .as_ref()
        .is_some_and(|it| !it.is_matched || shared.log.last().index < shared.tail.before().index)
}

/// Returns the index that a snapshot has to reach, if this member wants one although its log may
/// lack nothing.
fn wanted_snapshot(shared: &Shared) -> Option<u64> {
    if shared.is_left_behind() {
        // No donor has a snapshot of uncommitted entries, and they may need this member's vote.
        Some(shared.known_committed().max(shared.progress.applied + 1))
    } else if shared.waits_at_upgrade() {
        Some(shared.progress.applied + 1)
    } else {
        shared.snapshot_to_adopt().map(|(index, _)| index)
    }
}

/// Returns the members that can be donors. Members whose state version isn't newer than ours are
/// preferred.
fn donors(shared: &Shared, following: &Following) -> Vec<u32> {
    let needed = shared.tail.before().index.max(following.first_index);
    let has_all = |node: &&u32| following.stored_by(**node) >= needed && **node != shared.config.me;
    let mut donors: Vec<u32> = following.members.iter().filter(has_all).copied().collect();
    // A member that is stuck at the same command has no snapshot from beyond that command.
    let past = shared.members_past_stall();
    if !past.is_empty() && shared.is_left_behind() {
        donors = past.into_iter().collect();
    }
    let is_readable = |node: &u32| {
        shared
            .hellos
            .get(node)
            .is_none_or(|it| it.version <= shared.config.version)
    };
    // A donor that is still catching up itself is better than a donor whose snapshot this replica
    // couldn't read. But its log must be later than ours, or two such members would wait for each
    // other.
    let has_later_log = |node: &u32| {
        *node != shared.config.me
            && shared
                .hellos
                .get(node)
                .is_some_and(|it| it.last > shared.log.last())
    };
    if donors.iter().any(is_readable) {
        donors.retain(is_readable);
    } else if shared
        .hellos
        .values()
        .any(|it| it.version > shared.config.version)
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
    donors
}

impl CatchUp {
    /// Returns the snapshot that is being received, and the number of its bytes so far.
    pub(super) fn download(&self) -> Option<(SnapshotFile, u64)> {
        self.download.as_ref().map(|it| (it.file, it.offset))
    }

    /// Forgets the open request, whose answer refers to a term or a log that has ended.
    pub(super) fn cancel_fetch(&mut self) {
        (self.fetch, self.due) = (None, Duration::ZERO);
    }

    /// Forgets the open request and the snapshot that is being received.
    pub(super) fn clear(&mut self) {
        self.cancel_fetch();
        self.download = None;
    }

    /// Prepares for a term, with whose log this member's log may not be matched yet.
    pub(super) fn on_following(&mut self, shared: &Shared) {
        // If this member has overtaken a snapshot that it began to fetch earlier, `install` would
        // take that snapshot for a sign that the term lacks committed entries.
        self.download
            .take_if(|it| it.snapshot.last.index < shared.known_committed());
    }

    /// Returns true if this member lacks something, and can take it now.
    fn is_ready(&self, shared: &Shared) -> bool {
        shared.following.is_some()
            && (is_behind(shared) && shared.can_append() || wanted_snapshot(shared).is_some())
            && !self.is_writing
            && self
                .download
                .as_ref()
                .is_none_or(|it| it.offset < it.file.len)
    }

    /// Returns when to send the next request.
    pub(super) fn poll_timeout(&self, shared: &Shared) -> Option<Duration> {
        let timeout = |(fetch, donor): (&OpenFetch, u32)| {
            fetch.active_at.max(shared.links.bulk_arrived_at(donor))
                + TIMEOUT * (1 << self.failures.min(DOUBLINGS_MAX))
        };
        self.is_ready(shared).then(|| {
            self.fetch
                .as_ref()
                .zip(self.donor)
                .map_or(self.due, timeout)
        })
    }

    /// Sends a request if one is due.
    pub(super) fn fetch(&mut self, shared: &mut Shared, follower: &mut Follower) {
        if !is_behind(shared) {
            follower.set_paused(shared, false);
            if shared.following.is_some() && wanted_snapshot(shared).is_none() {
                (self.fetch, self.served) = (None, None);
                self.download.take_if(|it| it.offset < it.file.len);
            }
        }
        if self.poll_timeout(shared).is_none_or(|due| shared.now < due) {
            return;
        }
        self.has_failed |= self.fetch.is_some();
        let donor = self.choose_donor(shared);
        self.failures += u32::from(take(&mut self.has_failed));
        if self.donor.replace(donor) != Some(donor) {
            self.served = None;
        }
        let (number, snapshot_after) = (shared.random(), wanted_snapshot(shared));
        let until = match snapshot_after {
            Some(_) => shared.tail.end().index,
            None if follower.is_paused => u64::MAX,
            None => shared.tail.before().index,
        };
        self.fetch = Some(OpenFetch {
            number,
            is_open_ended: until == u64::MAX,
            active_at: shared.now,
            pieces: VecDeque::new(),
            queued: 0,
            processed: 0,
        });
        let fetch = Fetch {
            number,
            ends: shared.log.term_ends(),
            snapshot_after,
            until,
            begun: self.download(),
            credit: shared.config.buffer_bytes * CREDIT_BUFFERS,
        };
        // A sequencer that is behind may know of no donor yet.
        if donor != shared.config.me {
            shared.send_in_term(donor, TermMessage::Fetch(fetch));
        }
    }

    /// Chooses the member to fetch from.
    fn choose_donor(&self, shared: &Shared) -> u32 {
        let following = shared.following.as_ref().expect("only a follower fetches");
        if let Some((_, node)) = shared.snapshot_to_adopt() {
            return node;
        }
        let (donors, last) = (
            donors(shared, following),
            self.donor.filter(|it| following.members.contains(it)),
        );
        // Another donor would have to begin again, so this donor may stand still for as long as the
        // transfer has taken so far.
        let has_begun = self.served.is_some_and(|(first, last)| {
            !self.has_failed && self.wait < WAIT.1 || shared.now < last + last.saturating_sub(first)
        });
        // A donor that asks to wait is probably making a snapshot for this member.
        let is_first_choice = !self.has_failed && self.failures == 0 && self.wait.is_zero();
        match last {
            Some(last) if has_begun => last,
            // The sequencer is the first choice. Any other member may be sick, but a sick sequencer
            // would have been replaced.
            _ if is_first_choice && donors.contains(&following.sequencer) => following.sequencer,
            Some(last) if !self.has_failed && donors.contains(&last) => last,
            _ => *donors
                .iter()
                .find(|it| Some(**it) > last)
                .or(donors.first())
                .unwrap_or(&following.sequencer),
        }
    }

    /// Queues a piece of the answer to the request with this number.
    pub(super) fn on_piece(&mut self, shared: &Shared, number: u64, piece: Piece) {
        // A donor that ignores its credit loses the piece, and the gap ends the request.
        let has_room = |it: &OpenFetch| it.queued <= CREDIT_BUFFERS * shared.config.buffer_bytes;
        if let Some(fetch) = self
            .fetch
            .as_mut()
            .filter(|it| it.number == number && has_room(it))
        {
            fetch.queued += piece.size();
            fetch.pieces.push_back(piece);
        }
    }

    /// Processes the pieces that the log or the disk can take now.
    pub(super) fn take_pieces(
        &mut self,
        shared: &mut Shared,
        follower: &mut Follower,
    ) -> Option<Transition> {
        while self.fetch.is_some() && self.is_ready(shared) {
            let (now, fetch) = (shared.now, self.fetch.as_mut()?);
            let piece = fetch.pieces.pop_front()?;
            fetch.queued -= piece.size();
            (fetch.active_at, fetch.processed) = (now, fetch.processed + piece.size());
            if fetch.processed >= shared.config.part_bytes.min(shared.config.buffer_bytes) {
                shared.send_in_term(
                    self.donor?,
                    TermMessage::Credit {
                        fetch: fetch.number,
                        bytes: take(&mut fetch.processed),
                    },
                );
            }
            let transition = match piece {
                Piece::Wait => {
                    self.pause(now);
                    None
                }
                Piece::Entries {
                    after,
                    entries,
                    is_last,
                } => {
                    if is_last {
                        // A request from before the pause ends far behind the new entries. If those
                        // flowed again now, they would overflow the tail again, and the member
                        // could lag for ever.
                        if fetch.is_open_ended {
                            follower.set_paused(shared, false);
                        }
                        self.cancel_fetch();
                    }
                    self.has_write_failed = false;
                    self.on_entries(shared, after, entries)
                }
                Piece::Part {
                    snapshot,
                    file,
                    offset,
                    bytes,
                } => self.on_part(shared, snapshot.map(|it| *it), (file, offset), bytes),
            };
            if transition.is_some() {
                return transition;
            }
        }
        None
    }

    /// Ends the open request, and asks again after a pause that grows by a quarter each time.
    fn pause(&mut self, now: Duration) {
        self.wait = (self.wait * 5 / 4).clamp(WAIT.0, WAIT.1);
        (self.fetch, self.due) = (None, now + self.wait);
    }

    fn note_progress(&mut self, now: Duration) {
        (self.failures, self.wait) = (0, Duration::ZERO);
        self.served.get_or_insert((now, now)).1 = now;
    }

    /// Appends fetched entries to the log, after dropping any entries that conflict with them.
    fn on_entries(
        &mut self,
        shared: &mut Shared,
        after: Position,
        entries: Vec<Entry>,
    ) -> Option<Transition> {
        let (now, committed) = (shared.now, shared.known_committed());
        let following = shared.following.as_mut()?;
        if following.is_matched && (after != shared.log.last() || entries.is_empty()) {
            self.pause(now);
            return None;
        }
        if after.index < committed.max(shared.log.snapshot_index()) {
            return Some(Transition::Diverge);
        }
        if !shared.log.contains(after) {
            self.pause(now);
            return None;
        }
        if after.index == 0 && !shared.log.is_empty() {
            // This log is from an attempt at the first start that has failed, so even its first
            // state may differ from the agreed one.
            return Some(Transition::DropLog);
        }
        following.is_matched = true;
        self.note_progress(now);
        self.download = None;
        if after != shared.log.last() {
            shared.save(Change::Truncate(after.index));
        }
        for entry in entries {
            shared.save(Change::Append(entry));
        }
        None
    }

    /// Has a received part of a snapshot written, if it is the next part.
    fn on_part(
        &mut self,
        shared: &mut Shared,
        snapshot: Option<Snapshot>,
        (file, offset): (SnapshotFile, u64),
        bytes: Bytes,
    ) -> Option<Transition> {
        // The log must stay as it is, because the program couldn't load this snapshot.
        if file.version > shared.config.version {
            return Some(Transition::Stop(Stop::Outdated(file.version)));
        }
        if let Some(snapshot) = snapshot {
            self.download = Some(Download {
                snapshot,
                file,
                offset: 0,
            });
        }
        if let Some(download) = &mut self.download
            && (download.file, download.offset) == (file, offset)
            && offset + bytes.len() as u64 <= file.len
        {
            (download.offset, self.is_writing) = (offset + bytes.len() as u64, true);
            if download.offset == file.len {
                self.cancel_fetch();
            }
            self.note_progress(shared.now);
            shared.outputs.push_back(Output::WritePart {
                file,
                offset,
                bytes,
            });
        }
        None
    }

    /// Handles the end of an [`Output::WritePart`].
    pub(super) fn on_part_written(&mut self, now: Duration, is_written: bool) {
        self.is_writing = false;
        if !is_written {
            self.clear();
            (self.due, self.has_failed, self.served) = (now + TIMEOUT, true, None);
            self.has_write_failed = true;
        }
    }

    /// Makes a snapshot that has arrived the base of the log.
    pub(super) fn install(&mut self, shared: &mut Shared, applier: &Applier) -> Option<Transition> {
        let is_free = !self.is_writing && applier.is_idle(shared) && shared.following.is_some();
        let Download { snapshot, .. } = self
            .download
            .take_if(|it| it.offset == it.file.len && is_free)?;
        self.has_write_failed = false;
        let (committed, wanted) = (shared.known_committed(), wanted_snapshot(shared));
        let following = shared.following.as_mut()?;
        let (last, own) = (snapshot.last, shared.log.last());
        let is_known = shared.log.contains(last)
            || following.is_matched && shared.log.base.is_some() && own.index >= last.index;
        let is_past_stall = shared.progress.stall.is_some() && last.index > shared.progress.applied;
        // The donor may have announced an even later snapshot during the transfer.
        let is_wanted = wanted.is_some_and(|it| {
            last.index >= it
                || it <= shared.progress.applied && last.index > shared.log.snapshot_index()
        });
        if is_known && !is_past_stall && !is_wanted || last.term > following.term {
            return None;
        }
        if !is_known && last.index < committed {
            return Some(Transition::Diverge);
        }
        // A log that has the snapshot's last entry keeps its later entries, and these may not be
        // the term's.
        following.is_matched |= !shared.log.contains(last);
        shared.rebase(Some(snapshot));
        self.snapshots += u64::from(last.index > 0);
        Some(Transition::Load)
    }
}
