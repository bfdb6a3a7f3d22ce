//! A replica's log file: batches of records, each synced before the next is written.
//!
//! ```text
//! batch   0  "rwreplic"   8  length (8)   16  XXH3 of the content (8)   24  content: the records, a stamp   then  "end."
//! seal    0  "rwsealed"   8  length (8)   16  XXH3 of the content (8)   24  content: a stamp                then  "end."
//! ```
//!
//! Zeros follow the last batch. Overwriting them doesn't change the file's size, so a sync needn't wait for the file system's journal.
//!
//! A write that a power failure has torn was never acknowledged, and costs nothing. Everything else that differs from what was written
//! may have lost acknowledged records, and these signs tell the two apart:
//!
//! * After its sync, a batch gets a *seal*, which the next batch overwrites. A broken batch before a seal or a batch is damaged.
//! * A torn batch still has zeros at its end, or in a whole sector. A broken batch without them is damaged.
//! * The file's length is always [`ODD`] bytes more than a multiple of [`PAGE`]. Otherwise its end is lost.
//! * A *stamp* holds the file's identity and the time. If the file has another identity, or was written later, it is a copy.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ringwright_replica::{Log, Record, Trust};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::files::{self, Facts, File, Lock};
use crate::host;

const BATCH: [u8; 8] = *b"rwreplic";
const SEAL: [u8; 8] = *b"rwsealed";
const END: &[u8; 4] = b"end.";
const HEADER_LEN: usize = 24;
const STAMP_LEN: usize = 16;
const SEAL_LEN: usize = HEADER_LEN + STAMP_LEN + END.len();

/// The smallest unit that a disk writes as a whole.
const SECTOR: usize = 512;
const PAGE: u64 = 4096;
const ODD: u64 = 4093;

/// The longest time from a stamp to the end of its write.
const STAMP_SLACK: Duration = Duration::from_millis(500);

/// Zeros that are appended whenever the file has to grow.
static ZEROS: [u8; 256 << 10] = [0; 256 << 10];

/// The file of a replica's log.
pub(crate) struct LogFile {
    path: PathBuf,
    /// The file and its identity; `None` until a whole log is written.
    file: Option<(File, u64)>,
    /// Length of the complete batches and of the file, in bytes.
    len: u64,
    end: u64,
    /// A batch whose write has failed, and the number of its records. It is repeated byte for byte: what a power failure leaves of two
    /// different batches in one place would look like damage.
    unsynced: Option<(Vec<u8>, usize)>,
    _lock: Lock,
}

/// A batch or a seal.
struct Frame<'a> {
    records: &'a [u8],
    /// The file's identity, and the time since 1970.
    stamp: (u64, Duration),
    len: usize,
}

/// The magic counts too, or a batch that is torn just after it would make the seal before it look like a batch.
fn checksum(magic: [u8; 8], content: &[u8]) -> u64 {
    xxh3_64_with_seed(content, u64::from_le_bytes(magic))
}

/// Returns the frame with this magic at the start; `None` if it is incomplete or damaged.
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

/// Completes a frame whose bytes are the room for a header, and the records.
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

/// Returns the length of a file with room for this many bytes and a seal.
fn padded(len: u64) -> u64 {
    (len + SEAL_LEN as u64).next_multiple_of(PAGE) + ODD
}

/// The intact part of a log's file, and how far that file can be trusted.
#[derive(Debug, PartialEq, Eq)]
struct Content {
    log: Log,
    /// Length of the complete batches, in bytes.
    len: usize,
    /// True if nothing but a seal follows them.
    is_clean: bool,
    trust: Trust,
}

fn read(bytes: &[u8], facts: Facts) -> Content {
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
    let seal = frame(SEAL, &bytes[len..]);
    let is_clean = rest.len() <= seal.as_ref().map_or(0, |it| it.len);
    let stamp = seal.map(|it| it.stamp).or(stamp);
    let is_cut = bytes.len() as u64 % PAGE != ODD;
    let trust = match stamp {
        Some(_) if is_cut || !is_clean && !is_torn(rest, len) => Trust::Damaged,
        // The first batch is never torn, as the file gets its name afterwards.
        None => Trust::Damaged,
        Some((identity, _)) if identity != facts.identity => Trust::Copied,
        Some((_, time)) if is_clean && facts.modified > Some(time + STAMP_SLACK) => Trust::Copied,
        Some(_) => Trust::Sound,
    };
    Content {
        log,
        len,
        is_clean,
        trust,
    }
}

/// Returns true if these bytes after the last complete batch, at this offset, can be what a power failure has left of the next one.
fn is_torn(rest: &[u8], offset: usize) -> bool {
    let is_frame = |at: usize| {
        [BATCH, SEAL]
            .iter()
            .any(|magic| frame(*magic, &rest[at..]).is_some())
    };
    // A complete batch that can't be decoded may have been acknowledged too.
    if frame(BATCH, rest).is_some() || (1..rest.len()).any(is_frame) {
        return false;
    }
    let is_zero = |bytes: &[u8]| bytes.iter().all(|byte| *byte == 0);
    let sectors = rest
        .get(offset.next_multiple_of(SECTOR) - offset..)
        .unwrap_or_default();
    let lacks_start = rest.starts_with(&SEAL) || rest.get(..BATCH.len()).is_none_or(is_zero);
    // The seal after a complete batch may be torn itself.
    let ends_at = |at: usize| {
        rest[..at].ends_with(END)
            && rest[at..]
                .iter()
                .zip(SEAL)
                .all(|(one, other)| *one == other)
    };
    rest.len() <= SEAL_LEN
        || !(rest.len() - SEAL_LEN..=rest.len()).any(ends_at)
        || lacks_start
        || sectors.chunks_exact(SECTOR).any(is_zero)
}

impl LogFile {
    /// Reads the log, as far as it is intact. Also returns how far its file can be trusted.
    pub(super) fn open(path: PathBuf, lock: Lock) -> io::Result<(Self, Log, Trust)> {
        let mut this = Self {
            path,
            file: None,
            len: 0,
            end: 0,
            unsynced: None,
            _lock: lock,
        };
        let Some(file) = files::open(&this.path)? else {
            return Ok((this, Log::default(), Trust::Blank));
        };
        let facts = file.facts()?;
        let content = read(&files::read(&this.path)?.unwrap_or_default(), facts);
        if content.is_clean && content.trust == Trust::Sound {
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

    /// Stores records. After an error, repeat it with the same records first.
    pub(super) fn write(&mut self, records: &[Record]) -> io::Result<()> {
        let began = host::since_1970();
        match records.iter().rposition(Record::is_whole_log) {
            Some(whole) => self.replace(&records[whole..])?,
            None => self.append(records)?,
        }
        self.unsynced = None;
        self.seal(began);
        Ok(())
    }

    /// Seals the batch whose write `began` at this time since 1970. If this fails, damage is only harder to recognise.
    fn seal(&self, began: Duration) {
        let Some((file, identity)) = &self.file else {
            return;
        };
        let _ = file.write_all_at(&finish(SEAL, vec![0; HEADER_LEN], *identity), self.len);
        // A power failure may keep the seal's time and lose its bytes. After a slow sync, the file would then look like a copy.
        if host::since_1970() > began + STAMP_SLACK / 2 {
            let _ = file.set_modified(began);
        }
    }

    fn replace(&mut self, records: &[Record]) -> io::Result<()> {
        let draft = self.path.with_extension("new");
        let write = || {
            files::remove(&draft)?;
            let file = files::open_or_create(&draft)?;
            // A backup may lack the seal, so the batch itself needs the identity.
            let identity = file.facts()?.identity;
            let mut bytes = batch(records, identity);
            let len = bytes.len() as u64;
            bytes.resize(usize::try_from(padded(len)).map_err(io::Error::other)?, 0);
            file.write_all_at(&bytes, 0)?;
            file.sync_data()?;
            files::publish(&draft, &self.path)?;
            Ok((files::open_or_create(&self.path)?, identity, len))
        };
        // A draft that stays would take the room for the next attempt.
        let (file, identity, len) =
            write().inspect_err(|_: &io::Error| drop(files::remove(&draft)))?;
        (self.file, self.len, self.end) = (Some((file, identity)), len, padded(len));
        Ok(())
    }

    fn append(&mut self, records: &[Record]) -> io::Result<()> {
        let (file, identity) = self.file.as_ref().expect("a whole log was written first");
        loop {
            let (bytes, count) = self
                .unsynced
                .get_or_insert_with(|| (batch(records, *identity), records.len()));
            let len = self.len + bytes.len() as u64;
            if len + SEAL_LEN as u64 > self.end {
                let end = padded(len + ZEROS.len() as u64);
                file.set_len(end)?;
                self.end = end;
                // A disk that is nearly full still takes records.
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

    fn open(directory: &Path) -> (LogFile, Log, Trust) {
        LogFile::open(directory.join("log"), Arc::new(())).unwrap()
    }

    /// Returns the file before and after the last record, with the bytes of that one's batch, and the facts of the file.
    fn files(records: &[Record]) -> ([Vec<u8>; 2], std::ops::Range<usize>, Facts) {
        let directory = tempfile::tempdir().unwrap();
        let (mut file, ..) = open(directory.path());
        let (last, first) = records.split_last().unwrap();
        for record in first.chunks(1) {
            file.write(record).unwrap();
        }
        let (before, start) = (fs::read(file.path()).unwrap(), file.len);
        file.write(std::slice::from_ref(last)).unwrap();
        let mut facts = file.file.as_ref().unwrap().0.facts().unwrap();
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
            assert_eq!(content.trust, Trust::Sound, "{missing:?}");
            assert_eq!(content.log, replayed(&records[..records.len() - 1]));
        }
    }

    #[test]
    fn any_flipped_bit_and_any_lost_end_is_noticed_or_harmless() {
        let records = records();
        let ([_, sealed], batch, facts) = files(&records);
        for seal in [0, 3, 20, SEAL_LEN] {
            let mut whole = sealed.clone();
            whole[batch.end + seal..].fill(0);
            assert_eq!(read(&whole, facts).trust, Trust::Sound);
            for at in 0..batch.end + SEAL_LEN {
                let mut flipped = whole.clone();
                flipped[at] ^= 1 << (at % 8);
                for bytes in [&flipped, &whole[..at]] {
                    let Content { log, trust, .. } = read(bytes, facts);
                    assert!(
                        trust == Trust::Damaged || log == replayed(&records),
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
        file.seal(began);
        let facts = file.file.as_ref().unwrap().0.facts().unwrap();
        assert!(facts.modified <= Some(began));
        assert_eq!(open(directory.path()).2, Trust::Sound);
    }

    #[test]
    fn a_copy_of_a_new_log_is_noticed_without_its_seal() {
        let directory = tempfile::tempdir().unwrap();
        let (mut file, ..) = open(directory.path());
        file.replace(&records()).unwrap();
        let mut facts = file.file.as_ref().unwrap().0.facts().unwrap();
        (facts.identity, facts.modified) = (!facts.identity, None);
        assert_eq!(
            read(&fs::read(file.path()).unwrap(), facts).trust,
            Trust::Copied
        );
    }

    #[test]
    fn a_copy_in_place_of_the_file_is_noticed() {
        let (directory, records) = (tempfile::tempdir().unwrap(), records());
        let (mut file, _, trust) = open(directory.path());
        assert!(trust == Trust::Blank && file.needs_whole_log());
        file.write(&records).unwrap();
        let (reopened, log, trust) = open(directory.path());
        assert_eq!(
            (log, trust, reopened.needs_whole_log()),
            (replayed(&records), Trust::Sound, false)
        );

        let (path, copy) = (file.path(), directory.path().join("copy"));
        let opened = fs::File::options().write(true).open(path).unwrap();
        let written = opened.metadata().unwrap().modified().unwrap();
        opened.set_modified(written + STAMP_SLACK * 2).unwrap();
        assert_eq!(open(directory.path()).2, Trust::Copied, "written over");

        fs::copy(path, &copy).unwrap();
        fs::rename(&copy, path).unwrap();
        fs::File::open(path).unwrap().set_modified(written).unwrap();
        assert_eq!(
            open(directory.path()).2,
            Trust::Copied,
            "replaced, with its time"
        );
    }
}
