//! The file format of a replica's log: batches of records, each synced before the next is written.
//! The numbers are offsets and sizes in bytes:
//!
//! ```text
//! batch           0  "rwreplic"   8  length (8)   16  XXH3 of the content (8)   24  the content   then  "end."
//! its content     0  zero         1  format       2  the file's identity (8)    10  the records
//! commit marker   0  "rwsealed"   8  zeros (8)    16  XXH3 of no bytes (8)      24  "end."
//! ```
//!
//! Zeros follow the last batch. Overwriting them doesn't change the file's size, so a sync needn't
//! wait for the file system's journal.
//!
//! A write that was torn by a power failure was never acknowledged, so losing it is harmless. Any
//! other damage may have lost acknowledged records, and then the log must not vote. The reader
//! tells the two cases apart by these signs:
//!
//! * After a batch is synced, a *commit marker* is written behind it, which the next batch
//!   overwrites. A broken batch that is followed by a marker or by another batch is damaged.
//! * A torn batch still has zeros at its end, or in a whole sector. A broken batch without such
//!   zeros is damaged.
//! * The file's length is always 4,093 bytes more than a multiple of 4,096. Any other length means
//!   that its end was lost.
//!
//! The first 26 bytes and the checksum are the same in all formats, so that every release can tell
//! a log of another release from damage.

use alloc::vec::Vec;

use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{FORMAT, Unreadable};
use crate::{Log, LogCondition, Record};

/// The first bytes of a batch.
const BATCH: [u8; 8] = *b"rwreplic";
/// The first bytes of a commit marker.
const COMMIT_MARKER: [u8; 8] = *b"rwsealed";
/// The last bytes of a batch or a commit marker.
const END: &[u8; 4] = b"end.";
/// The length of the magic, the length field and the checksum, in bytes.
const HEADER_LEN: usize = 24;
/// The length of the zero, the format and the file's identity, in bytes.
const PREFIX_LEN: usize = 10;
/// The length of a commit marker, in bytes.
pub const COMMIT_MARKER_LEN: usize = HEADER_LEN + END.len();

/// The smallest unit that a disk writes as a whole.
const SECTOR: usize = 512;
/// The file grows in multiples of this many bytes.
const PAGE: u64 = 4096;
/// The file's length modulo [`PAGE`]. A file that was cut short is unlikely to have this remainder.
const LENGTH_REMAINDER: u64 = 4093;

/// A batch or a commit marker that was read from the file.
struct Frame<'a> {
    /// The content; empty in a commit marker.
    content: &'a [u8],
    /// The length of the whole frame, in bytes.
    len: usize,
}

/// Returns the checksum of a frame's content. It includes the magic. Otherwise a batch that was
/// torn just after its magic would turn the commit marker that it overwrites into a valid batch.
fn checksum(magic: [u8; 8], content: &[u8]) -> u64 {
    xxh3_64_with_seed(content, u64::from_le_bytes(magic))
}

/// Returns the frame with this magic at the start of `bytes`; `None` if it is incomplete or
/// damaged.
fn frame(magic: [u8; 8], bytes: &[u8]) -> Option<Frame<'_>> {
    let numbers = |bytes: &[u8; 16]| [0, 1].map(|at| u64::from_le_bytes(bytes.as_chunks().0[at]));
    let (head, rest) = bytes.strip_prefix(&magic)?.split_first_chunk()?;
    let [len, sum] = numbers(head);
    let (content, rest) = rest.split_at_checked(usize::try_from(len).ok()?)?;
    (rest.len() >= END.len() && checksum(magic, content) == sum).then_some(Frame {
        content,
        len: HEADER_LEN + content.len() + END.len(),
    })
}

/// Completes a frame. `bytes` has space for the header, followed by the content.
fn finish(magic: [u8; 8], mut bytes: Vec<u8>) -> Vec<u8> {
    let (head, content) = bytes.split_at_mut(HEADER_LEN);
    let len = content.len() as u64;
    head.copy_from_slice(
        [
            magic,
            len.to_le_bytes(),
            checksum(magic, content).to_le_bytes(),
        ]
        .as_flattened(),
    );
    bytes.extend(END);
    bytes
}

/// Encodes records as a batch for the file with this identity.
#[expect(clippy::missing_panics_doc, reason = "a vector takes any bytes")]
pub fn batch(records: &[Record], identity: u64) -> Vec<u8> {
    let mut head = Vec::with_capacity(1024);
    head.resize(HEADER_LEN, 0);
    head.extend([0, FORMAT].into_iter().chain(identity.to_le_bytes()));
    finish(
        BATCH,
        postcard::to_extend(records, head).expect("serialization to a vector never fails"),
    )
}

/// Returns a commit marker.
pub fn commit_marker() -> Vec<u8> {
    finish(COMMIT_MARKER, [0; HEADER_LEN].into())
}

/// Returns a valid file length with space for `len` bytes and a commit marker.
pub fn padded_len(len: u64) -> u64 {
    (len + COMMIT_MARKER_LEN as u64).next_multiple_of(PAGE) + LENGTH_REMAINDER
}

/// The intact part of a log's file, and how far that file can be trusted.
#[derive(Debug, PartialEq, Eq)]
pub struct Content<'a> {
    /// The log that the intact batches describe.
    pub log: Log,
    /// The length of the intact batches, in bytes.
    pub len: usize,
    /// True if only a commit marker follows these batches, which proves that they were synced.
    pub is_synced: bool,
    /// The bytes of a broken batch after the intact batches, if any.
    pub broken: &'a [u8],
    /// Whether the file is sound, damaged or a copy.
    pub trust: LogCondition,
}

/// Replays the content of an intact batch. Returns the identity of the file that the batch was
/// written to.
fn replay(content: &[u8], log: &mut Log) -> Result<u64, Unreadable> {
    match content.split_first_chunk::<PREFIX_LEN>() {
        Some((&[0, FORMAT, ref identity @ ..], records)) => {
            let Ok((records, [])) = postcard::take_from_bytes::<Vec<Record>>(records) else {
                return Err(Unreadable::Undecodable);
            };
            for record in records {
                if !log.accepts(&record) {
                    return Err(Unreadable::Undecodable);
                }
                log.replay(record);
            }
            Ok(u64::from_le_bytes(*identity))
        }
        Some((&[0, format, ..], _)) => Err(Unreadable::Format(format)),
        // Builds from before the first format began with the number of records, which is never
        // zero.
        _ => Err(Unreadable::Format(0)),
    }
}

/// Parses the bytes of the log file with this identity, and judges whether the file is sound,
/// damaged or a copy.
///
/// # Errors
/// If a batch has the right checksum, but can't be read. Another release has written that batch, so
/// the file must be left as it is.
pub fn read(bytes: &[u8], identity: u64) -> Result<Content<'_>, Unreadable> {
    let (mut log, mut len, mut written_to) = (Log::default(), 0, None);
    while let Some(frame) = frame(BATCH, &bytes[len..]) {
        written_to = Some(replay(frame.content, &mut log)?);
        len += frame.len;
    }
    let written = bytes
        .iter()
        .rposition(|byte| *byte != 0)
        .map_or(0, |at| at + 1);
    let rest = bytes.get(len..written).unwrap_or_default();
    let marker = commit_marker();
    let broken = if marker.starts_with(rest) { &[] } else { rest };
    let is_cut = bytes.len() as u64 % PAGE != LENGTH_REMAINDER;
    let trust = match written_to {
        Some(_) if is_cut || !is_torn(broken, len) => LogCondition::Damaged,
        // The first batch can't be torn, because the file only gets its name after that batch is
        // synced.
        None => LogCondition::Damaged,
        Some(original) if original != identity => LogCondition::Copied,
        Some(_) => LogCondition::Sound,
    };
    Ok(Content {
        log,
        len,
        is_synced: rest == marker,
        broken,
        trust,
    })
}

/// Returns true if `rest`, the bytes after the last complete batch, can be what a power failure has
/// left of the next batch. `offset` is their position in the file.
fn is_torn(rest: &[u8], offset: usize) -> bool {
    let is_frame = |at: usize| {
        [BATCH, COMMIT_MARKER]
            .iter()
            .any(|magic| frame(*magic, &rest[at..]).is_some())
    };
    // A later complete frame proves that this batch was synced.
    if (1..rest.len()).any(is_frame) {
        return false;
    }
    let is_zero = |bytes: &[u8]| bytes.iter().all(|byte| *byte == 0);
    let sectors = rest
        .get(offset.next_multiple_of(SECTOR) - offset..)
        .unwrap_or_default();
    let lacks_start =
        rest.starts_with(&COMMIT_MARKER) || rest.get(..BATCH.len()).is_none_or(is_zero);
    // The batch may be complete but damaged, and be followed by a commit marker that is torn
    // itself.
    let ends_at = |at: usize| {
        rest[..at].ends_with(END)
            && rest[at..]
                .iter()
                .zip(COMMIT_MARKER)
                .all(|(one, other)| *one == other)
    };
    rest.len() <= COMMIT_MARKER_LEN
        || !(rest.len() - COMMIT_MARKER_LEN..=rest.len()).any(ends_at)
        || lacks_start
        || sectors.chunks_exact(SECTOR).any(is_zero)
}
