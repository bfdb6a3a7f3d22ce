//! A replica's log file: batches of records, each synced before the next is written.
//!
//! ```text
//!  0  "rwreplic"   8  length (8)   16  XXH3 of the records (8)   24  records
//! ```
//!
//! Zeros follow the last batch. Overwriting them doesn't change the file's size, so a sync needn't wait for the file system's journal.

use std::io;
use std::path::{Path, PathBuf};

use ringwright_replica::{Log, Record};
use tracing::error;
use xxhash_rust::xxh3::xxh3_64;

use crate::files::{self, File};

const MAGIC: &[u8; 8] = b"rwreplic";
const HEADER_LEN: usize = 24;

/// Zeros that are appended whenever the file has to grow.
static ZEROS: [u8; 256 << 10] = [0; 256 << 10];

/// The file of a replica's log.
#[derive(Debug)]
pub(super) struct Disk {
    directory: PathBuf,
    path: PathBuf,
    file: File,
    /// Length of the complete batches, in bytes.
    len: u64,
    /// Length of the file; `None` if the remains of a failed write may follow the batches.
    end: Option<u64>,
}

/// Returns the encoded records of the first batch and its length; `None` if it is incomplete or damaged.
fn batch(bytes: &[u8]) -> Option<(&[u8], usize)> {
    let head: &[u8; HEADER_LEN] = bytes.first_chunk()?;
    let (magic, numbers) = head.split_first_chunk::<8>()?;
    let (numbers, _) = numbers.as_chunks::<8>();
    let [len, sum] = [0, 1].map(|at| numbers.get(at).map(|it| u64::from_le_bytes(*it)));
    let end = HEADER_LEN.checked_add(usize::try_from(len?).ok()?)?;
    let content = bytes.get(HEADER_LEN..end)?;
    (magic == MAGIC && xxh3_64(content) == sum?).then_some((content, end))
}

fn encode(records: &[Record]) -> Vec<u8> {
    let encoded = postcard::to_extend(records, vec![0; HEADER_LEN]);
    let mut batch = encoded.expect("serialization to a vector never fails");
    let (head, content) = batch.split_at_mut(HEADER_LEN);
    let len = content.len() as u64;
    head.copy_from_slice(
        [*MAGIC, len.to_le_bytes(), xxh3_64(content).to_le_bytes()].as_flattened(),
    );
    batch
}

/// Reads a log. Returns it with the length of its complete batches; `None` if it is damaged. An incomplete batch at the end isn't
/// damage: it was never acknowledged.
fn read(bytes: &[u8]) -> Option<(Log, usize)> {
    let (mut log, mut at) = (Log::default(), 0);
    while let Some((content, len)) = batch(&bytes[at..]) {
        // A complete batch in another format may have been acknowledged.
        let Ok((records, [])) = postcard::take_from_bytes::<Vec<Record>>(content) else {
            return None;
        };
        for record in records {
            log.replay(record);
        }
        at += len;
    }
    let rest = bytes.get(at + 1..).unwrap_or_default();
    let starts = rest.windows(MAGIC.len()).enumerate();
    let mut starts = starts.filter(|(_, window)| window == MAGIC);
    let continues = starts.any(|(start, _)| batch(&rest[start..]).is_some());
    (!continues).then_some((log, at))
}

impl Disk {
    /// Opens the log of the replica `name`. A damaged one is renamed, and the replica gets everything from the others.
    pub(super) fn open(directory: &Path, name: &str) -> io::Result<(Self, Log)> {
        files::open_directory(directory)?;
        // Percent-encoded, so that different names have different files.
        let encode = |byte: u8| {
            if byte.is_ascii_alphanumeric() || b"-_.".contains(&byte) {
                char::from(byte).to_string()
            } else {
                format!("%{byte:02X}")
            }
        };
        let name: String = name.bytes().map(encode).collect();
        let path = directory.join(format!("replica-{name}.log"));
        let content = files::read(&path)?.unwrap_or_default();
        let (log, len) = if let Some(read) = read(&content) {
            read
        } else {
            let aside = files::set_aside(&path)?;
            let (path, aside) = (path.display(), aside.display());
            error!(
                "{path} is damaged: kept as {aside}; this replica gets its state from the others"
            );
            (Log::default(), 0)
        };
        let disk = Self {
            file: files::open_or_create(&path)?,
            directory: directory.to_owned(),
            path,
            len: len as u64,
            end: None,
        };
        Ok((disk, log))
    }

    /// Stores records. Can be retried after an error.
    pub(super) fn write(&mut self, records: &[Record]) -> io::Result<()> {
        let whole = records.iter().rposition(Record::is_whole_log);
        let bytes = encode(&records[whole.unwrap_or(0)..]);
        let known_end = self.end.take();
        let len = bytes.len() as u64;
        if whole.is_some() {
            self.file = files::replace(&self.directory, &self.path, &bytes)?;
            (self.len, self.end) = (len, Some(len));
            return Ok(());
        }
        if known_end.is_none() {
            self.file.set_len(self.len)?;
        }
        let mut end = known_end.unwrap_or(self.len);
        self.file.write_all_at(&bytes, self.len)?;
        if self.len + len > end {
            end = self.len + len;
            // A disk that is nearly full still takes records.
            if self.file.write_all_at(&ZEROS, end).is_ok() {
                end += ZEROS.len() as u64;
            }
        }
        self.file.sync_data()?;
        (self.len, self.end) = (self.len + len, Some(end));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use ringwright_replica::{Config, Output, Replica};

    use super::*;

    #[derive(Debug, Default)]
    struct Nothing;

    impl ringwright_replica::State for Nothing {
        fn apply(&mut self, command: &[u8]) -> Vec<u8> {
            command.to_vec()
        }
        fn save(&self) -> Option<Vec<u8>> {
            Some(Vec::new())
        }
        fn load(&mut self, _: &[u8]) -> bool {
            true
        }
    }

    /// Runs a single replica and returns its records.
    fn records(commands: u8) -> Vec<Record> {
        let config = Config::new(1, [1], 1).with_lease(Duration::ZERO);
        let mut replica = Replica::new(config, Log::default(), Nothing, Duration::ZERO).unwrap();
        replica.on_members(Duration::ZERO, &[1].into());
        for number in 0..commands {
            replica.command(vec![number; 20]);
        }
        let mut records = Vec::new();
        while let Some(output) = replica.poll_output() {
            match output {
                Output::Send(message) => replica.on_message(Duration::ZERO, 1, &message),
                Output::Save { id, record } => {
                    records.push(record);
                    replica.on_saved(id);
                }
                _ => {}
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

    #[test]
    fn a_torn_write_loses_only_its_own_batch() {
        let records = records(5);
        let batches: Vec<_> = records.chunks(2).map(encode).collect();
        let all = batches.concat();
        let ends = batches.iter().scan(0, |end, batch| {
            *end += batch.len();
            Some(*end)
        });
        let ends: Vec<usize> = ends.collect();
        for cut in 0..=all.len() {
            let whole = ends.iter().filter(|end| **end <= cut).count();
            let expected = replayed(&records[..(whole * 2).min(records.len())]);
            for garbage in [0, 90] {
                let torn = [&all[..cut], &vec![0x5a; garbage]].concat();
                let (log, _) = read(&torn).expect("no damage");
                assert_eq!(log, expected, "cut at {cut}");
            }
        }
        // A changed byte before the last batch is damage.
        for at in 0..ends[ends.len() - 2] {
            let mut changed = all.clone();
            changed[at] ^= 4;
            assert_eq!(read(&changed), None, "byte {at}");
        }
    }

    #[test]
    fn a_last_batch_in_another_format_is_damage() {
        let content = [1, 99];
        let numbers = [2, xxh3_64(&content)].map(u64::to_le_bytes);
        assert_eq!(
            read(&[MAGIC, numbers.as_flattened(), &content].concat()),
            None
        );
    }

    #[test]
    fn the_file_grows_in_steps_and_forgets_a_torn_batch() {
        let directory = tempfile::tempdir().unwrap();
        let (path, records) = (directory.path().join("replica-a.log"), records(9));
        let torn = encode(&records);
        std::fs::write(&path, &torn[..torn.len() - 1]).unwrap();
        let (mut disk, _) = Disk::open(directory.path(), "a").unwrap();
        let mut sizes = Vec::new();
        for record in records.chunks(1) {
            disk.write(record).unwrap();
            sizes.push(std::fs::metadata(&path).unwrap().len());
        }
        assert!(sizes.iter().all(|size| *size == sizes[0]), "{sizes:?}");
        let content = std::fs::read(&path).unwrap();
        let (log, len) = read(&content).unwrap();
        assert_eq!(log, replayed(&records));
        assert!(content[len..].iter().all(|byte| *byte == 0));
    }

    #[test]
    fn the_log_survives_a_restart() {
        let directory = tempfile::tempdir().unwrap();
        let records = records(9);
        for (index, record) in records.iter().enumerate() {
            let (mut disk, log) = Disk::open(directory.path(), "a b").unwrap();
            assert_eq!(log, replayed(&records[..index]));
            disk.write(std::slice::from_ref(record)).unwrap();
        }
        std::fs::write(directory.path().join("replica-a%20b.log"), encode(&records)).unwrap();
        let (_, other) = Disk::open(directory.path(), "a_b").unwrap();
        assert_eq!(other, Log::default());
        let (_, log) = Disk::open(directory.path(), "a b").unwrap();
        assert_eq!(log, replayed(&records));
    }
}
