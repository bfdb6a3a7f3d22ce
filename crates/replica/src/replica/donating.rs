//! The donor's side of [catching up](super::catching_up). It pins a snapshot and the entries after
//! that snapshot until the other member has them, and sends both in the bulk stream.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use ringwright_map::VecMap;

use super::applying::Applier;
use super::comparing::Comparisons;
use crate::archive::{Archive, Limits};
use crate::format::message::{Fetch, Message, Piece, encode};
use crate::format::stored::{Doubt, Entry, Position, Snapshot, SnapshotFile};
use crate::log::to_usize;
use crate::output::{ArchivePart, Output, Part};
use crate::shared::Shared;

/// A piece ends with the entry that exceeds this many bytes.
const ENTRIES_BYTES: usize = 32 << 10;
/// This many pieces wait in the stream, so that it doesn't run dry while the next piece is read.
const PIECES_AHEAD: usize = 4;
/// The archive's file may take this many times `log_bytes`, besides twice the snapshot. While a
/// snapshot crosses a link that is faster than the writes, fewer bytes are written than the
/// snapshot has.
const ARCHIVE_LOGS: u64 = 32;
/// This many times the log's size may wait in memory for the archive's file.
const WAITING_LOGS: usize = 6;
/// A pin ends after this long without a request, if its member is gone or has caught up elsewhere.
const ABSENCE_MAX: Duration = Duration::from_mins(5);
/// Any pin ends after this long without a request. The member may need that time to load its
/// snapshot.
const SILENCE_MAX: Duration = Duration::from_hours(1);

/// What a transfer sends next.
#[derive(Clone, Copy, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
enum Next {
    /// The part of this file at this offset.
    Part(SnapshotFile, u64),
    /// The entries after this position, up to this index.
    Entries(Position, u64),
}

/// The answer to one request, while it is being sent.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Transfer {
    /// The request's number.
    fetch: u64,
    /// What is sent next.
    next: Next,
    /// The number of bytes that were sent.
    sent: u64,
    /// The number of bytes that may be sent.
    credit: u64,
    /// True while the caller is reading the next piece.
    is_reading: bool,
}

/// What the donor keeps for one other member.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Pin {
    /// The snapshot that the member is fetching.
    snapshot: Option<Snapshot>,
    /// The length of the last such snapshot, in bytes.
    snapshot_bytes: u64,
    /// The member needs the entries after this index.
    index: u64,
    /// When the member last asked for something.
    asked_at: Duration,
    /// True if the last answer was sent to its end.
    is_answered: bool,
    /// The answer that is being sent.
    transfer: Option<Transfer>,
}

impl Pin {
    fn of_snapshot(now: Duration, snapshot: Snapshot) -> Self {
        Self {
            index: snapshot.last.index,
            snapshot_bytes: snapshot.file.map_or(0, |it| it.len),
            snapshot: Some(snapshot),
            asked_at: now,
            ..Self::default()
        }
    }

    /// Sends a piece of the transfer, which goes on with `next`, or else ends.
    fn send(&mut self, shared: &mut Shared, to: u32, piece: Piece, next: Option<Next>) {
        let Some(transfer) = self.transfer.take() else {
            return;
        };
        self.is_answered = next.is_none() && piece != Piece::Wait;
        self.transfer = next.map(|next| Transfer {
            next,
            sent: transfer.sent + piece.size() as u64,
            is_reading: false,
            ..transfer
        });
        send_piece(shared, to, transfer.fetch, piece);
    }

    /// Sends entries that follow the position `after`, but none beyond the index `until`.
    fn send_entries(
        &mut self,
        shared: &mut Shared,
        to: u32,
        (after, until): (Position, u64),
        mut entries: Vec<Entry>,
    ) {
        entries.truncate(to_usize(until.saturating_sub(after.index)));
        let last = Position {
            term: entries.last().map_or(after.term, |it| it.term),
            index: after.index + entries.len() as u64,
        };
        let is_last = last.index >= until.min(shared.log.last().index);
        self.send(
            shared,
            to,
            Piece::Entries {
                after,
                entries,
                is_last,
            },
            (!is_last).then_some(Next::Entries(last, until)),
        );
    }

    /// Sends the next piece, or has it read. Returns `None` if the transfer can't go on now.
    fn step(
        &mut self,
        shared: &mut Shared,
        archive: &Archive,
        comparisons: &mut Comparisons,
        to: u32,
    ) -> Option<()> {
        let transfer = self
            .transfer
            .as_mut()
            .filter(|it| !it.is_reading && it.sent < it.credit)?;
        let (fetch, unsent, part_bytes) = (
            transfer.fetch,
            shared.links.bulk(to)?.unsent_bytes,
            shared.config.part_bytes,
        );
        match transfer.next {
            Next::Part(file, offset) if unsent < PIECES_AHEAD * part_bytes => {
                let len = to_usize(file.len.saturating_sub(offset)).min(part_bytes);
                // The comparison runs beside the transfer, and only holds back its end.
                let is_last = offset + len as u64 >= file.len;
                if comparisons.doubt(shared) != Doubt::None
                    || is_last && comparisons.awaits_comparison(shared, to)
                {
                    self.send(shared, to, Piece::Wait, None);
                    return None;
                }
                if is_last {
                    comparisons.end_transfer(to);
                }
                transfer.is_reading = true;
                shared.outputs.push_back(Output::ReadPart(Part {
                    file,
                    offset,
                    len,
                    to,
                    fetch,
                }));
            }
            Next::Entries(after, _) if after.index < archive.start(&shared.log) => {
                self.send(shared, to, Piece::Wait, None);
            }
            Next::Entries(after, until)
                if unsent < PIECES_AHEAD * ENTRIES_BYTES.min(part_bytes) =>
            {
                if let Some(chunk) = archive.chunk_after(after.index) {
                    transfer.is_reading = true;
                    shared.outputs.push_back(Output::ReadArchive(ArchivePart {
                        offset: chunk.offset,
                        len: chunk.len,
                        to,
                        fetch,
                    }));
                    return None;
                }
                let (entries, mut bytes) = (
                    archive
                        .recent
                        .after(after.index)
                        .chain(shared.log.between(after.index, until)),
                    0,
                );
                let fits = |entry: &&Entry| {
                    let has_room = bytes < ENTRIES_BYTES.min(part_bytes);
                    bytes += entry.size();
                    has_room
                };
                let entries = entries.take_while(fits).cloned().collect();
                self.send_entries(shared, to, (after, until), entries);
            }
            Next::Part(..) | Next::Entries(..) => return None,
        }
        Some(())
    }
}

fn send_piece(shared: &mut Shared, to: u32, fetch: u64, piece: Piece) {
    if let Some(stream) = shared.links.bulk(to) {
        stream.push(encode(&Message::Piece(fetch, piece)));
    }
}

/// What this member keeps and sends for the members that are catching up.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Donor {
    /// What is kept for each member.
    pins: VecMap<u32, Pin>,
    /// The entries that the log's snapshot has replaced.
    pub(super) archive: Archive,
}

impl Donor {
    /// Returns the pinned snapshots' files.
    pub(super) fn files(&self) -> impl Iterator<Item = SnapshotFile> {
        self.pins
            .values()
            .filter_map(|it| it.snapshot.as_ref()?.file)
    }

    /// Returns for each member that is being sent a snapshot the bytes so far, and the snapshot's
    /// size.
    pub(super) fn progress(&self) -> impl Iterator<Item = (u32, (u64, u64))> {
        self.pins
            .iter()
            .filter_map(|(node, pin)| match pin.transfer.as_ref()?.next {
                Next::Part(file, offset) => Some((*node, (offset, file.len))),
                Next::Entries(..) => None,
            })
    }

    /// Ends all transfers, because the term or the log has changed. The pins stay, so that the
    /// members can resume.
    pub(super) fn interrupt(&mut self, shared: &mut Shared) {
        for (to, pin) in &mut self.pins {
            pin.send(shared, *to, Piece::Wait, None);
        }
    }

    /// Forgets everything, because the log is gone.
    pub(super) fn clear(&mut self, shared: &mut Shared) {
        self.interrupt(shared);
        self.pins.clear();
        self.archive.clear();
    }

    /// Pins a new snapshot for the members that have waited for it.
    pub(super) fn on_snapshot(
        &mut self,
        now: Duration,
        snapshot: &Snapshot,
        members: BTreeSet<u32>,
    ) {
        for node in members {
            // The member may have been given another snapshot meanwhile.
            if self.pins.get(&node).is_none_or(|it| it.transfer.is_none()) {
                self.pins
                    .insert(node, Pin::of_snapshot(now, snapshot.clone()));
            }
        }
    }

    pub(super) fn on_file_damaged(&mut self, file: SnapshotFile) {
        self.pins
            .retain(|_, pin| pin.snapshot.as_ref().is_none_or(|it| it.file != Some(file)));
    }

    /// Answers a member that is behind. This replaces the answer to its last request.
    pub(super) fn on_fetch(
        &mut self,
        shared: &mut Shared,
        applier: &mut Applier,
        comparisons: &mut Comparisons,
        to: u32,
        fetch: &Fetch,
    ) {
        shared.links.open_bulk(to);
        if let Some(pin) = self.pins.get_mut(&to) {
            (pin.transfer, pin.asked_at) = (None, shared.now);
        }
        let (log, last) = (&shared.log, shared.log.last().index);
        if log.base.is_none()
            || shared
                .following
                .as_ref()
                .is_none_or(|it| !it.is_matched || last + 1 < it.first_index)
        {
            return send_piece(shared, to, fetch.number, Piece::Wait);
        }
        // If this member is stuck at a command, it can't make a snapshot. Its entries may still
        // help, as one of them may skip the command at which the other member is stuck.
        let has_use_for_entries = fetch.snapshot_after.is_none() || shared.progress.stall.is_some();
        let common = log
            .last_common_position(&fetch.ends)
            .or_else(|| self.archive.last_common_position(&fetch.ends));
        let next = if let Some(after) = common.filter(|_| has_use_for_entries) {
            // Each member has its own stream from the sequencer, so this member may be behind the
            // member that asks.
            if after.index >= last.min(fetch.until)
                && (after.index < fetch.until || fetch.snapshot_after.is_some())
            {
                return send_piece(shared, to, fetch.number, Piece::Wait);
            }
            let pin = self.pins.entry(to).or_default();
            *pin = Pin {
                index: after.index,
                asked_at: shared.now,
                snapshot_bytes: pin.snapshot_bytes,
                ..Pin::default()
            };
            Next::Entries(after, fetch.until)
        } else if !comparisons.may_donate(shared, to) {
            // Silence makes that member ask another donor.
            return;
        } else if let Some((snapshot, next)) = self.choose_snapshot(shared, to, fetch) {
            applier.snapshot_requesters.remove(&to);
            self.pins.insert(to, Pin::of_snapshot(shared.now, snapshot));
            next
        } else {
            applier.snapshot_requesters.insert(to);
            // If no snapshot can be made here, silence makes that member ask another donor.
            if !applier.has_failed_to_compact() && !shared.must_keep_snapshot() {
                send_piece(shared, to, fetch.number, Piece::Wait);
            }
            return;
        };
        self.pins.entry(to).or_default().transfer = Some(Transfer {
            fetch: fetch.number,
            next,
            sent: 0,
            credit: fetch.credit as u64,
            is_reading: false,
        });
    }

    /// Returns the snapshot that a member has begun to fetch, or else a snapshot after which this
    /// member has all entries.
    fn choose_snapshot(&self, shared: &Shared, to: u32, fetch: &Fetch) -> Option<(Snapshot, Next)> {
        let pinned = || self.pins.values().filter_map(|it| it.snapshot.as_ref());
        let own = self.pins.get(&to).and_then(|it| it.snapshot.as_ref());
        let known = || {
            shared
                .log
                .base
                .iter()
                .filter(|_| shared.damaged.is_none())
                .chain(own)
                .chain(pinned())
                .filter(|it| shared.is_agreed(it))
        };
        // Snapshots at different indices may have the same bytes. The member has the metadata of
        // the snapshot that is pinned for it.
        let begun = fetch.begun.and_then(|(file, offset)| {
            Some((
                own.into_iter()
                    .chain(known())
                    .find(|it| it.file == Some(file))?,
                offset,
            ))
        });
        let least = self
            .archive
            .start(&shared.log)
            .max(fetch.snapshot_after.unwrap_or(0));
        let (snapshot, offset) = begun.or_else(|| {
            Some((
                known().find(|it| it.file.is_some() && it.last.index >= least)?,
                0,
            ))
        })?;
        Some((snapshot.clone(), Next::Part(snapshot.file?, offset)))
    }

    pub(super) fn on_credit(&mut self, now: Duration, from: u32, fetch: u64, bytes: usize) {
        if let Some(Pin {
            transfer: Some(transfer),
            asked_at,
            ..
        }) = self.pins.get_mut(&from)
            && transfer.fetch == fetch
        {
            (transfer.credit, *asked_at) = (transfer.credit.saturating_add(bytes as u64), now);
        }
    }

    pub(super) fn on_part_read(
        &mut self,
        shared: &mut Shared,
        Part {
            file,
            offset,
            len,
            to,
            fetch,
        }: Part,
        bytes: Bytes,
    ) {
        if let Some(pin) = self.pins.get_mut(&to)
            && pin.transfer.as_ref().is_some_and(|it| it.fetch == fetch)
        {
            let (snapshot, end) = (
                pin.snapshot
                    .as_ref()
                    .filter(|_| offset == 0)
                    .cloned()
                    .map(Box::new),
                offset + len as u64,
            );
            pin.send(
                shared,
                to,
                Piece::Part {
                    snapshot,
                    file,
                    offset,
                    bytes,
                },
                (end < file.len).then_some(Next::Part(file, end)),
            );
        }
    }

    pub(super) fn on_archive_read(
        &mut self,
        shared: &mut Shared,
        part: &ArchivePart,
        bytes: &[u8],
    ) {
        if let Some(pin) = self.pins.get_mut(&part.to)
            && let Some(Transfer {
                fetch,
                next: Next::Entries(after, until),
                ..
            }) = pin.transfer
            && fetch == part.fetch
        {
            let chunk = self.archive.chunk_after(after.index);
            if let Some(entries) = chunk.and_then(|it| it.decode(bytes, after.index)) {
                return pin.send_entries(shared, part.to, (after, until), entries);
            }
            // Unless the chunk was dropped meanwhile, the file is damaged. The member then gets a
            // snapshot.
            if chunk.is_some() {
                self.archive.clear();
            }
            pin.send(shared, part.to, Piece::Wait, None);
        }
    }

    /// Puts the next pieces into the bulk streams.
    pub(super) fn feed(&mut self, shared: &mut Shared, comparisons: &mut Comparisons) {
        for (to, pin) in &mut self.pins {
            while pin.step(shared, &self.archive, comparisons, *to).is_some() {}
        }
    }

    /// Ends the pins that are no longer needed, and moves the pinned entries from the memory to the
    /// archive's file.
    pub(super) fn tidy(&mut self, shared: &mut Shared) {
        self.pins.retain(|node, pin| {
            let stored = shared
                .following
                .as_ref()
                .map_or(0, |it| it.stored_by(*node));
            pin.index = pin.index.max(stored);
            let has_caught_up = stored >= pin.index.max(shared.log.snapshot_index()).max(1);
            let patience = if has_caught_up || !shared.members.contains(node) {
                ABSENCE_MAX
            } else {
                SILENCE_MAX
            };
            !(has_caught_up && pin.is_answered) && shared.now < pin.asked_at + patience
        });
        // A pin whose first entries are gone is of no use any more.
        let (start, config) = (self.archive.start(&shared.log), &shared.config);
        let pinned = self
            .pins
            .values()
            .map(|it| it.index)
            .filter(|it| *it >= start)
            .min();
        let snapshot_bytes = self
            .pins
            .values()
            .map(|it| it.snapshot_bytes)
            .max()
            .unwrap_or(0);
        let limits = Limits {
            kept: config.buffer_bytes.min(config.log_bytes),
            memory: WAITING_LOGS * shared.log_bytes(),
            chunk: config.part_bytes,
            file: ARCHIVE_LOGS * config.log_bytes as u64 + 2 * snapshot_bytes,
        };
        shared
            .outputs
            .extend(self.archive.tidy(pinned.unwrap_or(u64::MAX), limits));
    }
}
