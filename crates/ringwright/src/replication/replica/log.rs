//! Writes a replica's log to its file, and reads it back. [`log_file`] describes the bytes.
//!
//! A log that was restored from an older copy may have forgotten what it has acknowledged, so it
//! must not vote. A copy in a new file shows by the file's identity, which each batch records. A
//! copy over the old files shows by the *tripwire*: a file beside the log that has a modification
//! time far in the past, and that the replica never writes again. The log's own modification time
//! proves nothing, because failed writes and stepped clocks move it too.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ringwright_replica::format::FileKind;
use ringwright_replica::format::log_file::{self, COMMIT_MARKER_LEN, batch, padded_len};
use ringwright_replica::{Log, LogCondition, Record};
use ringwright_runtime::files::{self, File, Lock};

use super::error::unreadable;

/// The modification time of a tripwire, in September 2001.
const TRIPWIRE_TIME: Duration = Duration::from_secs(1_000_000_000);
/// A tripwire whose time is later by this much was overwritten. Some file systems round times, or
/// shift them with the time zone.
const TRIPWIRE_SLACK: Duration = Duration::from_hours(48);
/// The extension of a tripwire.
pub(super) const TRIPWIRE: &str = "tripwire";

/// Zeros that are appended whenever the file has to grow.
static ZEROS: [u8; 256 << 10] = [0; 256 << 10];

/// The file of a replica's log.
pub(crate) struct LogFile {
    path: PathBuf,
    /// The file and its identity; `None` until a whole log is written.
    file: Option<(File, u64)>,
    /// The length of the complete batches, in bytes.
    len: u64,
    /// The length of the file, in bytes.
    end: u64,
    /// A batch whose write has failed, and the number of its records. The next attempt writes
    /// exactly the same bytes, because a mixture of two different batches after a power failure
    /// would look like damage.
    unsynced: Option<(Vec<u8>, usize)>,
    /// True while the tripwire shows that the files were overwritten.
    is_overwritten: bool,
    /// The bytes of a torn batch, until they have a file of their own.
    torn: Vec<u8>,
    /// Keeps a later replica from opening the file while this value can still write to it.
    _lock: Lock,
}

/// Returns true if another program has written to a log's tripwire.
fn is_overwritten(log: &Path) -> io::Result<bool> {
    let Some(file) = files::open(&log.with_extension(TRIPWIRE))? else {
        return Ok(false);
    };
    Ok(file.metadata()?.modified > Some(TRIPWIRE_TIME + TRIPWIRE_SLACK))
}

/// Creates a log's tripwire, unless the file system can't set a file's time.
fn set_tripwire(log: &Path) -> io::Result<()> {
    let draft = log.with_extension("new");
    files::remove(&draft)?;
    let file = files::open_or_create(&draft)?;
    file.write_all_at(&FileKind::Tripwire.header(), 0)?;
    // A tripwire without its old time would make each later start take the log for a copy. The log
    // is better off without one.
    if file.set_modified(TRIPWIRE_TIME).is_err()
        || file.metadata()?.modified > Some(TRIPWIRE_TIME + TRIPWIRE_SLACK)
    {
        return Ok(());
    }
    // The time has to be durable before the name is. The name becomes durable with the log's name.
    file.sync_all()?;
    files::rename(&draft, &log.with_extension(TRIPWIRE))
}

impl LogFile {
    /// Reads the log, as far as it is intact. Also returns how far its file can be trusted.
    pub(super) fn open(path: PathBuf, lock: Lock) -> io::Result<(Self, Log, LogCondition)> {
        let mut this = Self {
            is_overwritten: is_overwritten(&path)?,
            torn: Vec::new(),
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
        let bytes = files::read(&this.path)?.unwrap_or_default();
        let mut content =
            log_file::read(&bytes, facts.identity).map_err(|why| unreadable(&this.path, why))?;
        if this.is_overwritten {
            content.trust = content.trust.min(LogCondition::Copied);
        }
        // Without its commit marker, the last batch may only be in the page cache. After a failed
        // sync, Linux doesn't even write it with the next sync. So such a log is written anew.
        if content.is_synced && content.trust == LogCondition::Sound {
            this.file = Some((file, facts.identity));
            (this.len, this.end) = (content.len as u64, facts.len);
        }
        // A damaged log is kept as a whole.
        if content.trust != LogCondition::Damaged {
            this.torn = content.broken.into();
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

    /// Writes records and syncs them. After an error, the next call must begin with the same
    /// records.
    pub(super) fn write(&mut self, records: &[Record]) -> io::Result<()> {
        match records.iter().rposition(Record::is_whole_log) {
            Some(whole) => self.replace(&records[whole..])?,
            None => self.append(records)?,
        }
        self.unsynced = None;
        if let Some((file, _)) = &self.file {
            // Errors are ignored, because a missing marker only makes damage harder to recognise.
            let _ = file.write_all_at(&log_file::commit_marker(), self.len);
        }
        Ok(())
    }

    /// Atomically replaces the file by a new file with these records, the first of which has the
    /// whole log.
    fn replace(&mut self, records: &[Record]) -> io::Result<()> {
        // Some file systems, mostly on Windows, can't replace a file that is open. The old file
        // isn't needed after an error either, because the next attempt repeats the whole log.
        self.file = None;
        if !self.torn.is_empty() {
            // Rare kinds of damage look like a torn write.
            let aside = files::unused_name(&self.path, "torn");
            files::replace(aside.parent().unwrap_or(&aside), &aside, &self.torn)?;
            self.torn = Vec::new();
        }
        let tripwire = self.path.with_extension(TRIPWIRE);
        if !files::exists(&tripwire) {
            set_tripwire(&self.path)?;
        }
        let draft = self.path.with_extension("new");
        let write = || {
            files::remove(&draft)?;
            let file = files::open_or_create(&draft)?;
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
        // The evidence may only go now that the log itself says that it is a copy.
        if self.is_overwritten {
            files::remove(&tripwire)?;
            set_tripwire(&self.path)?;
            files::sync_name(&tripwire)?;
            self.is_overwritten = false;
        }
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
            // The file grows ahead of the records, so that most syncs needn't also write a new
            // length.
            if len + COMMIT_MARKER_LEN as u64 > self.end {
                let end = padded_len(len + ZEROS.len() as u64);
                file.set_len(end)?;
                self.end = end;
                // Errors are ignored, so that a disk that is nearly full still takes the records
                // themselves.
                let _ = file.write_all_at(&ZEROS, len);
            }
            file.write_all_at(bytes, self.len)?;
            file.sync_data()?;
            self.len = len;
            // The repeated batch only had the records of the failed attempt. The records that have
            // come since follow in a batch of their own.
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

    use ringwright_replica::{Config, Failure, Output, Peers, Replica};

    use super::*;

    /// The smallest unit that a disk writes as a whole.
    const SECTOR: usize = 512;

    fn read(bytes: &[u8], identity: u64) -> log_file::Content<'_> {
        log_file::read(bytes, identity).unwrap()
    }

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
            while let Some(output) = replica.poll_output(now, &mut Peers::default()) {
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

    /// Returns the file's contents before and after the last record was written, the byte range of
    /// the last record's batch, and the file's identity.
    fn files(records: &[Record]) -> ([Vec<u8>; 2], std::ops::Range<usize>, u64) {
        let directory = tempfile::tempdir().unwrap();
        let (mut file, ..) = open(directory.path());
        let (last, first) = records.split_last().unwrap();
        for record in first.chunks(1) {
            file.write(record).unwrap();
        }
        let (before, start) = (fs::read(file.path()).unwrap(), file.len);
        file.write(std::slice::from_ref(last)).unwrap();
        let identity = file.file.as_ref().unwrap().1;
        let [start, end] = [start, file.len].map(|offset| usize::try_from(offset).unwrap());
        (
            [before, fs::read(file.path()).unwrap()],
            start..end,
            identity,
        )
    }

    #[test]
    fn a_torn_write_loses_only_its_own_batch() {
        let records = records();
        let ([before, after], batch, identity) = files(&records);
        let prefixes = (batch.start..batch.end - b"end.".len()).map(|cut| cut..after.len());
        let sectors = (batch.start / SECTOR..batch.end.div_ceil(SECTOR) - 1)
            .map(|at| at * SECTOR..(at + 1) * SECTOR);
        for missing in prefixes.chain(sectors) {
            let mut torn = after.clone();
            torn[batch.end..].fill(0);
            torn[missing.clone()].copy_from_slice(&before[missing.clone()]);
            let content = read(&torn, identity);
            assert_eq!(content.trust, LogCondition::Sound, "{missing:?}");
            assert_eq!(content.log, replayed(&records[..records.len() - 1]));
        }
    }

    #[test]
    fn any_flipped_bit_and_any_lost_end_is_noticed_or_harmless() {
        let records = records();
        let ([_, sealed], batch, identity) = files(&records);
        for marker in [0, 3, 20, COMMIT_MARKER_LEN] {
            let mut whole = sealed.clone();
            whole[batch.end + marker..].fill(0);
            assert_eq!(read(&whole, identity).trust, LogCondition::Sound);
            for at in 0..batch.end + COMMIT_MARKER_LEN {
                let mut flipped = whole.clone();
                flipped[at] ^= 1 << (at % 8);
                for bytes in [&flipped, &whole[..at]] {
                    let log_file::Content { log, trust, .. } = read(bytes, identity);
                    assert!(
                        trust == LogCondition::Damaged || log == replayed(&records),
                        "byte {at}"
                    );
                }
            }
        }
    }

    #[test]
    fn a_log_without_its_commit_marker_is_written_again() {
        let directory = tempfile::tempdir().unwrap();
        open(directory.path()).0.replace(&records()).unwrap();
        let (file, _, trust) = open(directory.path());
        assert!(trust == LogCondition::Sound && file.needs_whole_log());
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
        drop((file, reopened));
        let overwrite = |path: &Path| fs::write(path, fs::read(path).unwrap()).unwrap();
        overwrite(path);
        assert_eq!(
            open(directory.path()).2,
            LogCondition::Sound,
            "a failed write moves the log's time too"
        );
        overwrite(&path.with_extension(TRIPWIRE));
        let (mut file, _, trust) = open(directory.path());
        assert_eq!(trust, LogCondition::Copied, "written over");
        file.write(&records).unwrap();
        drop(file);
        assert_eq!(open(directory.path()).2, LogCondition::Sound);

        fs::copy(path, &copy).unwrap();
        fs::rename(&copy, path).unwrap();
        assert_eq!(open(directory.path()).2, LogCondition::Copied, "replaced");
    }
}
