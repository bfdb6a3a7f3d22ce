//! The file format of a replica's log: batches of records, each synced before the next is written. The numbers are offsets and sizes in
//! bytes:
//!
//! ```text
//! batch           0  "rwreplic"   8  length (8)   16  XXH3 of the content (8)   24  content: the records, a stamp   then  "end."
//! commit marker   0  "rwsealed"   8  length (8)   16  XXH3 of the content (8)   24  content: a stamp                then  "end."
//! ```
//!
//! Zeros follow the last batch. Overwriting them doesn't change the file's size, so a sync needn't wait for the file system's journal.
//!
//! A write that was torn by a power failure was never acknowledged, so losing it is harmless. Any other damage may have lost acknowledged
//! records, and then the log must not vote. The reader tells the two cases apart by these signs:
//!
//! * After a batch is synced, a *commit marker* is written behind it, which the next batch overwrites. A broken batch that is followed by a
//!   marker or by another batch is damaged.
//! * A torn batch still has zeros at its end, or in a whole sector. A broken batch without such zeros is damaged.
//! * The file's length is always [`LENGTH_REMAINDER`] bytes more than a multiple of [`PAGE`]. Any other length means that its end was lost.
//! * A *stamp* holds the file's identity and the time of the write. If the file has another identity, or was modified later, it is a copy,
//!   and may be out of date.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ringwright_replica::{Log, LogCondition, Record};
use ringwright_runtime::files::{self, File, FileMetadata, Lock};
use ringwright_runtime::host;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The first bytes of a batch.
const BATCH: [u8; 8] = *b"rwreplic";
/// The first bytes of a commit marker.
const COMMIT_MARKER: [u8; 8] = *b"rwsealed";
/// The last bytes of a batch or a commit marker.
const END: &[u8; 4] = b"end.";
/// The length of the magic, the length field and the checksum, in bytes.
const HEADER_LEN: usize = 24;
/// The length of a stamp, in bytes.
const STAMP_LEN: usize = 16;
/// The length of a commit marker, in bytes.
const COMMIT_MARKER_LEN: usize = HEADER_LEN + STAMP_LEN + END.len();

/// The smallest unit that a disk writes as a whole.
const SECTOR: usize = 512;
/// The file grows in multiples of this many bytes.
const PAGE: u64 = 4096;
/// The file's length modulo [`PAGE`]. A file that was cut short is unlikely to have this remainder.
const LENGTH_REMAINDER: u64 = 4093;

/// How much later than its last stamp a file's modification time may be. Beyond that, the file counts as a copy.
const STAMP_SLACK: Duration = Duration::from_millis(500);

/// Zeros that are appended whenever the file has to grow.
static ZEROS: [u8; 256 << 10] = [0; 256 << 10];

/// The file of a replica's log.
pub(crate) struct LogFile {
    /// The file's path.
    path: PathBuf,
    /// The file and its identity; `None` until a whole log is written.
    file: Option<(File, u64)>,
    /// The length of the complete batches, in bytes.
    len: u64,
    /// The length of the file, in bytes.
    end: u64,
    /// A batch whose write has failed, and the number of its records. The next attempt writes exactly the same bytes, because a mixture of
    /// two different batches after a power failure would look like damage.
    unsynced: Option<(Vec<u8>, usize)>,
    /// Keeps a later replica from opening the file while this value can still write to it.
    _lock: Lock,
}

/// A batch or a commit marker that was read from the file.
struct Frame<'a> {
    /// The encoded records; empty in a commit marker.
    records: &'a [u8],
    /// The file's identity, and the time since 1970.
    stamp: (u64, Duration),
    /// The length of the whole frame, in bytes.
    len: usize,
}

/// Returns the checksum of a frame's content. It includes the magic. Otherwise a batch that was torn just after its magic would turn the
/// commit marker that it overwrites into a valid batch.
fn checksum(magic: [u8; 8], content: &[u8]) -> u64 {
    xxh3_64_with_seed(content, u64::from_le_bytes(magic))
}

/// Returns the frame with this magic at the start of `bytes`; `None` if it is incomplete or damaged.
fn frame(magic: [u8; 8], bytes: &[u8]) -> Option<Frame<'_>> {
    let numbers = |bytes: &[u8; 16]| [0, 1].map(|at| u64::from_le_bytes(bytes.as_chunks().0[at]));
    let (head, rest) = bytes.strip_prefix(&magic)?.split_first_chunk()?;
    let [len, sum] = numbers(head);
    let (content, rest) = rest.split_at_checked(usize::try_from(len).ok()?)?;
    let (records, stamp) = content.split_last_chunk::<STAMP_LEN>()?;
    let [identity, millis] = numbers(stamp);
    (rest.len() >= END.len() && checksum(magic, content) == sum).then_some(Frame {
        records,
        stamp: (identity, Duration::from_millis(millis)),
        len: HEADER_LEN + content.len() + END.len(),
    })
}

/// Completes a frame. `bytes` has space for the header, followed by the records.
fn finish(magic: [u8; 8], mut bytes: Vec<u8>, identity: u64) -> Vec<u8> {
    let millis = u64::try_from(host::since_1970().as_millis()).unwrap_or(u64::MAX);
    bytes.extend([identity, millis].map(u64::to_le_bytes).as_flattened());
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

/// Encodes records as a batch.
fn batch(records: &[Record], identity: u64) -> Vec<u8> {
    let mut head = Vec::with_capacity(1024);
    head.resize(HEADER_LEN, 0);
    let encoded = postcard::to_extend(records, head);
    finish(
        BATCH,
        encoded.expect("serialization to a vector never fails"),
        identity,
    )
}

/// Returns a valid file length with space for `len` bytes and a commit marker.
fn padded_len(len: u64) -> u64 {
    (len + COMMIT_MARKER_LEN as u64).next_multiple_of(PAGE) + LENGTH_REMAINDER
}

/// The intact part of a log's file, and how far that file can be trusted.
#[derive(Debug, PartialEq, Eq)]
struct Content {
    /// The log that the intact batches describe.
    log: Log,
    /// Length of the complete batches, in bytes.
    len: usize,
    /// True if at most a commit marker follows the complete batches.
    is_clean: bool,
    /// Whether the file is sound, damaged or a copy.
    trust: LogCondition,
}

/// Parses a log file, and judges whether it is sound, damaged or a copy.
fn read(bytes: &[u8], facts: FileMetadata) -> Content {
    let (mut log, mut len, mut stamp) = (Log::default(), 0, None);
    while let Some(frame) = frame(BATCH, &bytes[len..])
        && let Ok((records, [])) = postcard::take_from_bytes::<Vec<Record>>(frame.records)
    {
        for record in records {
            log.replay(record);
        }
        (len, stamp) = (len + frame.len, Some(frame.stamp));
    }
    let written = bytes
        .iter()
        .rposition(|byte| *byte != 0)
        .map_or(0, |at| at + 1);
    let rest = bytes.get(len..written).unwrap_or_default();
    let marker = frame(COMMIT_MARKER, &bytes[len..]);
    let is_clean = rest.len() <= marker.as_ref().map_or(0, |it| it.len);
    let stamp = marker.map(|it| it.stamp).or(stamp);
    let is_cut = bytes.len() as u64 % PAGE != LENGTH_REMAINDER;
    let trust = match stamp {
        Some(_) if is_cut || !is_clean && !is_torn(rest, len) => LogCondition::Damaged,
        // The first batch can't be torn, because the file only gets its name after that batch is synced.
        None => LogCondition::Damaged,
        Some((identity, _)) if identity != facts.identity => LogCondition::Copied,
        Some((_, time)) if is_clean && facts.modified > Some(time + STAMP_SLACK) => {
            LogCondition::Copied
        }
        Some(_) => LogCondition::Sound,
    };
    Content {
        log,
        len,
        is_clean,
        trust,
    }
}

/// Returns true if `rest`, the bytes after the last complete batch, can be what a power failure has left of the next batch. `offset` is
/// their position in the file.
fn is_torn(rest: &[u8], offset: usize) -> bool {
    let is_frame = |at: usize| {
        [BATCH, COMMIT_MARKER]
            .iter()
            .any(|magic| frame(*magic, &rest[at..]).is_some())
    };
    // A later complete frame proves that this batch was synced. And a complete batch that can't be decoded may have been acknowledged too.
    if frame(BATCH, rest).is_some() || (1..rest.len()).any(is_frame) {
        return false;
    }
    let is_zero = |bytes: &[u8]| bytes.iter().all(|byte| *byte == 0);
    let sectors = rest
        .get(offset.next_multiple_of(SECTOR) - offset..)
        .unwrap_or_default();
    let lacks_start =
        rest.starts_with(&COMMIT_MARKER) || rest.get(..BATCH.len()).is_none_or(is_zero);
    // The batch may be complete but damaged, and be followed by a commit marker that is torn itself.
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

impl LogFile {
    /// Reads the log, as far as it is intact. Also returns how far its file can be trusted.
    pub(super) fn open(path: PathBuf, lock: Lock) -> io::Result<(Self, Log, LogCondition)> {
        let mut this = Self {
            path,
            file: None,
            len: 0,
            end: 0,
            unsynced: None,
            _lock: lock,
        };
        let Some(file) = files::open(&this.path)? else {
            return Ok((this, Log::default(), LogCondition::Blank));
        };
        let facts = file.metadata()?;
        let content = read(&files::read(&this.path)?.unwrap_or_default(), facts);
        if content.is_clean && content.trust == LogCondition::Sound {
            this.file = Some((file, facts.identity));
            (this.len, this.end) = (content.len as u64, facts.len);
        }
        Ok((this, content.log, content.trust))
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Returns true if the next write must begin with a whole log.
    pub(super) fn needs_whole_log(&self) -> bool {
        self.file.is_none()
    }

    /// Writes records and syncs them. After an error, the next call must begin with the same records.
    pub(super) fn write(&mut self, records: &[Record]) -> io::Result<()> {
        let began = host::since_1970();
        match records.iter().rposition(Record::is_whole_log) {
            Some(whole) => self.replace(&records[whole..])?,
            None => self.append(records)?,
        }
        self.unsynced = None;
        self.write_commit_marker(began);
        Ok(())
    }

    /// Writes the commit marker for the batch whose write began at the time `began` (since 1970). Errors are ignored, because a missing
    /// marker only makes damage harder to recognise.
    fn write_commit_marker(&self, began: Duration) {
        let Some((file, identity)) = &self.file else {
            return;
        };
        let _ = file.write_all_at(
            &finish(COMMIT_MARKER, vec![0; HEADER_LEN], *identity),
            self.len,
        );
        // A power failure may keep the file's new modification time and lose the marker. After a slow sync, the file would then look like a
        // copy. So the time is set back.
        if host::since_1970() > began + STAMP_SLACK / 2 {
            let _ = file.set_modified(began);
        }
    }

    /// Atomically replaces the file by a new file with these records, the first of which has the whole log.
    fn replace(&mut self, records: &[Record]) -> io::Result<()> {
        // Some file systems, mostly on Windows, can't replace a file that is open. The old file isn't needed after an error either,
        // because the next attempt repeats the whole log.
        self.file = None;
        let draft = self.path.with_extension("new");
        let write = || {
            files::remove(&draft)?;
            let file = files::open_or_create(&draft)?;
            // A backup of the file may lack the commit marker, so the batch itself has to carry the identity.
            let identity = file.metadata()?.identity;
            let mut bytes = batch(records, identity);
            let len = bytes.len() as u64;
            bytes.resize(
                usize::try_from(padded_len(len)).map_err(io::Error::other)?,
                0,
            );
            file.write_all_at(&bytes, 0)?;
            file.sync_data()?;
            files::publish(&draft, &self.path)?;
            Ok((files::open_or_create(&self.path)?, identity, len))
        };
        // A draft that was left behind would use up the disk space that the next attempt needs.
        let (file, identity, len) =
            write().inspect_err(|_: &io::Error| drop(files::remove(&draft)))?;
        (self.file, self.len, self.end) = (Some((file, identity)), len, padded_len(len));
        Ok(())
    }

    /// Appends records. If an earlier batch has failed, that batch is repeated first.
    fn append(&mut self, records: &[Record]) -> io::Result<()> {
        let (file, identity) = self.file.as_ref().expect("a whole log was written first");
        loop {
            let (bytes, count) = self
                .unsynced
                .get_or_insert_with(|| (batch(records, *identity), records.len()));
            let len = self.len + bytes.len() as u64;
            if len + COMMIT_MARKER_LEN as u64 > self.end {
                let end = padded_len(len + ZEROS.len() as u64);
                file.set_len(end)?;
                self.end = end;
                // Errors are ignored, so that a disk that is nearly full still takes the records themselves.
                let _ = file.write_all_at(&ZEROS, len);
            }
            file.write_all_at(bytes, self.len)?;
            file.sync_data()?;
            self.len = len;
            let Some(rest) = records.get(*count..).filter(|rest| !rest.is_empty()) else {
                return Ok(());
            };
            self.unsynced = Some((batch(rest, *identity), records.len()));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::sync::Arc;

    use ringwright_replica::{Config, Failure, Output, Replica};

    use super::*;

    struct Nothing;

    impl ringwright_replica::State for Nothing {
        fn apply(&mut self, _: u64, _: &[u8]) -> Result<Option<Vec<u8>>, Failure> {
            Ok(Some(Vec::new()))
        }
    }

    /// Runs a single replica, and returns its records from the last whole log on.
    fn records() -> Vec<Record> {
        let (config, now) = (
            Config::new(1, [1], 1).with_lease(Duration::ZERO),
            Duration::ZERO,
        );
        let mut replica = Replica::new(config, Log::default(), now);
        replica.on_members(now, &[1].into());
        let mut records = Vec::new();
        for command in [vec![1; 20], vec![2; 1500]] {
            replica.command(command);
            while let Some(output) = replica.poll_output(now) {
                match output {
                    Output::Apply(batch) => replica.on_applied(now, batch.run(&mut Nothing)),
                    Output::Compact(_) => replica.on_compacted::<()>(now, Ok(None)),
                    Output::Save { id, record } => {
                        records.retain(|_| !record.is_whole_log());
                        records.push(record);
                        replica.on_saved(now, id);
                    }
                    _ => {}
                }
            }
        }
        records
    }

    fn replayed(records: &[Record]) -> Log {
        let mut log = Log::default();
        for record in records {
            log.replay(record.clone());
        }
        log
    }

    fn open(directory: &Path) -> (LogFile, Log, LogCondition) {
        LogFile::open(directory.join("log"), Arc::new(())).unwrap()
    }

    /// Returns the file's contents before and after the last record was written, the byte range of the last record's batch, and the file's
    /// metadata.
    fn files(records: &[Record]) -> ([Vec<u8>; 2], std::ops::Range<usize>, FileMetadata) {
        let directory = tempfile::tempdir().unwrap();
        let (mut file, ..) = open(directory.path());
        let (last, first) = records.split_last().unwrap();
        for record in first.chunks(1) {
            file.write(record).unwrap();
        }
        let (before, start) = (fs::read(file.path()).unwrap(), file.len);
        file.write(std::slice::from_ref(last)).unwrap();
        let mut facts = file.file.as_ref().unwrap().0.metadata().unwrap();
        facts.modified = None;
        let [start, end] = [start, file.len].map(|it| usize::try_from(it).unwrap());
        ([before, fs::read(file.path()).unwrap()], start..end, facts)
    }

    #[test]
    fn a_torn_write_loses_only_its_own_batch() {
        let records = records();
        let ([before, after], batch, facts) = files(&records);
        let prefixes = (batch.start..batch.end - END.len() - STAMP_LEN).map(|cut| cut..after.len());
        let sectors = (batch.start / SECTOR..batch.end.div_ceil(SECTOR) - 1)
            .map(|at| at * SECTOR..(at + 1) * SECTOR);
        for missing in prefixes.chain(sectors) {
            let mut torn = after.clone();
            torn[batch.end..].fill(0);
            torn[missing.clone()].copy_from_slice(&before[missing.clone()]);
            let content = read(&torn, facts);
            assert_eq!(content.trust, LogCondition::Sound, "{missing:?}");
            assert_eq!(content.log, replayed(&records[..records.len() - 1]));
        }
    }

    #[test]
    fn any_flipped_bit_and_any_lost_end_is_noticed_or_harmless() {
        let records = records();
        let ([_, sealed], batch, facts) = files(&records);
        for marker in [0, 3, 20, COMMIT_MARKER_LEN] {
            let mut whole = sealed.clone();
            whole[batch.end + marker..].fill(0);
            assert_eq!(read(&whole, facts).trust, LogCondition::Sound);
            for at in 0..batch.end + COMMIT_MARKER_LEN {
                let mut flipped = whole.clone();
                flipped[at] ^= 1 << (at % 8);
                for bytes in [&flipped, &whole[..at]] {
                    let Content { log, trust, .. } = read(bytes, facts);
                    assert!(
                        trust == LogCondition::Damaged || log == replayed(&records),
                        "byte {at}"
                    );
                }
            }
        }
    }

    #[test]
    fn a_slow_write_does_not_make_the_file_younger_than_its_batch() {
        let directory = tempfile::tempdir().unwrap();
        let (mut file, ..) = open(directory.path());
        file.write(&records()).unwrap();
        let began = host::since_1970().saturating_sub(STAMP_SLACK * 4);
        file.write_commit_marker(began);
        let facts = file.file.as_ref().unwrap().0.metadata().unwrap();
        assert!(facts.modified <= Some(began));
        assert_eq!(open(directory.path()).2, LogCondition::Sound);
    }

    #[test]
    fn a_copy_of_a_new_log_is_noticed_without_its_commit_marker() {
        let directory = tempfile::tempdir().unwrap();
        let (mut file, ..) = open(directory.path());
        file.replace(&records()).unwrap();
        let mut facts = file.file.as_ref().unwrap().0.metadata().unwrap();
        (facts.identity, facts.modified) = (!facts.identity, None);
        assert_eq!(
            read(&fs::read(file.path()).unwrap(), facts).trust,
            LogCondition::Copied
        );
    }

    #[test]
    fn a_copy_in_place_of_the_file_is_noticed() {
        let (directory, records) = (tempfile::tempdir().unwrap(), records());
        let (mut file, _, trust) = open(directory.path());
        assert!(trust == LogCondition::Blank && file.needs_whole_log());
        file.write(&records).unwrap();
        let (reopened, log, trust) = open(directory.path());
        assert_eq!(
            (log, trust, reopened.needs_whole_log()),
            (replayed(&records), LogCondition::Sound, false)
        );

        let (path, copy) = (&file.path().to_owned(), directory.path().join("copy"));
        let opened = fs::File::options().write(true).open(path).unwrap();
        let written = opened.metadata().unwrap().modified().unwrap();
        opened.set_modified(written + STAMP_SLACK * 2).unwrap();
        // Windows doesn't tell when a file was last written.
        if cfg!(unix) {
            assert_eq!(
                open(directory.path()).2,
                LogCondition::Copied,
                "written over"
            );
        }

        drop((file, reopened, opened));
        fs::copy(path, &copy).unwrap();
        fs::rename(&copy, path).unwrap();
        let replaced = fs::File::options().write(true).open(path).unwrap();
        replaced.set_modified(written).unwrap();
        assert_eq!(
            open(directory.path()).2,
            LogCondition::Copied,
            "replaced, with its time"
        );
    }
}
