//! The bytes of a replica's snapshots: files with numbers for names, which the log knows by their checksums; or memory.

use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError, RwLock};

use ringwright_map::VecMap;
use ringwright_replica::File as Id;
use xxhash_rust::xxh3::Xxh3;

use crate::files::{self, File, Lock};

/// The number of files: for the log, for the one before it, for one that is being made or fetched, and for members that fetch older ones.
const SLOTS: usize = 16;

/// A long file is synced after this many bytes, so that no sync of the log waits for all of it.
const SYNC_BYTES: u64 = 2 << 20;

/// Size of the buffers for reading and writing, in bytes.
pub(super) const BUFFER: usize = 128 << 10;

/// The place of one snapshot.
pub(crate) enum Slot {
    Memory(RwLock<Vec<u8>>),
    File(
        PathBuf,
        std::sync::OnceLock<File>,
        #[expect(dead_code, reason = "a job may outlive its replica")] Lock,
    ),
}

impl Slot {
    pub(super) fn path(&self) -> Option<&Path> {
        match self {
            Self::Memory(_) => None,
            Self::File(path, ..) => Some(path),
        }
    }

    pub(super) fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        match self {
            Self::Memory(bytes) => {
                let bytes = bytes.read().unwrap_or_else(PoisonError::into_inner);
                let rest = usize::try_from(offset).ok().and_then(|at| bytes.get(at..));
                rest.unwrap_or_default().read_exact(buffer)
            }
            Self::File(_, file, _) => file
                .get()
                .ok_or(io::ErrorKind::NotFound)?
                .read_exact_at(buffer, offset),
        }
    }

    /// Returns a reader of these bytes.
    pub(super) fn reader(&self, offset: u64, len: u64) -> impl Read {
        Reader {
            slot: self,
            offset,
            end: offset + len,
        }
    }

    /// Returns true if it has this snapshot at this offset.
    pub(super) fn holds(&self, id: Id, offset: u64) -> bool {
        let (mut reader, mut sum, mut buffer) =
            (self.reader(offset, id.len), Xxh3::new(), vec![0; BUFFER]);
        loop {
            match reader.read(&mut buffer) {
                Ok(0) => return sum.digest() == id.sum,
                Ok(len) => sum.update(&buffer[..len]),
                Err(_) => return false,
            }
        }
    }
}

struct Reader<'a> {
    slot: &'a Slot,
    offset: u64,
    end: u64,
}

impl Read for Reader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let len = usize::try_from(self.end - self.offset)
            .map_or(buffer.len(), |rest| rest.min(buffer.len()));
        self.slot.read_at(&mut buffer[..len], self.offset)?;
        self.offset += len as u64;
        Ok(len)
    }
}

/// Fills a slot from its beginning.
pub(crate) struct Writer {
    pub(super) slot: Arc<Slot>,
    pub(super) len: u64,
    synced: u64,
    sum: Box<Xxh3>,
}

impl Writer {
    pub(super) fn new(slot: Arc<Slot>) -> Self {
        Self {
            slot,
            len: 0,
            synced: 0,
            sum: Box::default(),
        }
    }

    fn file(&self) -> io::Result<Option<&File>> {
        let Slot::File(path, file, _) = &*self.slot else {
            return Ok(None);
        };
        if file.get().is_none() {
            // The old file may have a second name that keeps it for an operator.
            files::remove(path)?;
            let _ = file.set(files::open_or_create(path)?);
        }
        Ok(file.get())
    }

    /// Makes the bytes durable, and returns their name.
    pub(super) fn finish(&mut self, version: u32) -> io::Result<Id> {
        self.file()?.map_or(Ok(()), File::sync_data)?;
        let (len, sum) = (self.len, self.sum.digest());
        Ok(Id { len, sum, version })
    }
}

impl Write for Writer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let len = self.len + bytes.len() as u64;
        if let Some(file) = self.file()? {
            file.write_all_at(bytes, self.len)?;
            if len - self.synced >= SYNC_BYTES {
                file.sync_data()?;
                self.synced = len;
            }
        } else if let Slot::Memory(all) = &*self.slot {
            all.write()
                .unwrap_or_else(PoisonError::into_inner)
                .extend_from_slice(bytes);
        }
        self.sum.update(bytes);
        self.len = len;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// All snapshots of a replica.
#[derive(Default)]
pub(super) struct Snapshots {
    /// The log's path and its lock; `None` for memory.
    place: Option<(PathBuf, Lock)>,
    /// The slots that are in use; `None` while one is being emptied.
    slots: VecMap<usize, Option<Arc<Slot>>>,
    kept: VecMap<Id, Arc<Slot>>,
}

impl Snapshots {
    /// Finds the log's snapshot, if its file is intact. Other files are removed if the log is sound, and otherwise kept for an operator.
    pub(super) fn open(
        log: &Path,
        lock: &Lock,
        wanted: Option<Id>,
        is_damaged: bool,
    ) -> io::Result<Self> {
        let mut this = Self {
            place: Some((log.to_owned(), lock.clone())),
            ..Self::default()
        };
        let mut others = Vec::new();
        for number in 0..SLOTS {
            let path = log.with_extension(format!("snapshot-{number}"));
            let Some(file) = files::open(&path)? else {
                continue;
            };
            let len = file.facts()?.len;
            let slot = Arc::new(Slot::File(path.clone(), file.into(), lock.clone()));
            match wanted.filter(|id| this.kept.is_empty() && id.len == len && slot.holds(*id, 0)) {
                Some(id) => {
                    this.slots.insert(number, Some(slot.clone()));
                    this.kept.insert(id, slot);
                }
                None => others.push((path, number)),
            }
        }
        for (path, number) in others {
            if this.kept.is_empty() && (is_damaged || wanted.is_some()) {
                // A full disk mustn't prevent the repair.
                let _ = files::keep_copy(
                    &path,
                    &log.with_extension(format!("damaged-snapshot-{number}")),
                );
            }
            files::remove(&path)?;
        }
        Ok(this)
    }

    pub(super) fn get(&self, id: Id) -> Option<Arc<Slot>> {
        self.kept.get(&id).cloned()
    }

    pub(super) fn all(&self) -> Vec<Arc<Slot>> {
        self.kept.values().cloned().collect()
    }

    /// Returns a writer of an unused slot.
    pub(super) fn writer(&mut self) -> io::Result<Writer> {
        let number = (0..SLOTS).find(|number| !self.slots.contains_key(number));
        let number = number.ok_or_else(|| io::Error::other("too many snapshots are in use"))?;
        let slot = Arc::new(match &self.place {
            Some((log, lock)) => Slot::File(
                log.with_extension(format!("snapshot-{number}")),
                std::sync::OnceLock::new(),
                lock.clone(),
            ),
            None => Slot::Memory(RwLock::default()),
        });
        self.slots.insert(number, Some(slot.clone()));
        Ok(Writer::new(slot))
    }

    /// Records which snapshot a slot has. An equal one that is there already stays, as the log on the disk may need it.
    pub(super) fn keep(&mut self, id: Id, slot: Arc<Slot>) {
        self.kept.entry(id).or_insert(slot);
    }

    /// Forgets a snapshot whose bytes are wrong.
    pub(super) fn forget(&mut self, id: Id) {
        self.kept.remove(&id);
    }

    /// Forgets the snapshots that aren't needed. Returns a slot that nothing uses any more, once; empty it, then call [`Snapshots::free`].
    pub(super) fn unused(&mut self, is_needed: impl Fn(Id) -> bool) -> Option<(usize, Arc<Slot>)> {
        if self.slots.len() < 2 {
            return None;
        }
        self.kept.retain(|id, _| is_needed(*id));
        self.slots.iter_mut().find_map(|(number, slot)| {
            let unused = slot.take_if(|slot| Arc::strong_count(slot) == 1)?;
            Some((*number, unused))
        })
    }

    pub(super) fn free(&mut self, number: usize) {
        self.slots.remove(&number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A second job would remove the next snapshot that gets this number.
    #[test]
    fn a_slot_is_emptied_once_and_not_filled_meanwhile() {
        let mut snapshots = Snapshots::default();
        let _first = snapshots.writer().unwrap();
        drop(snapshots.writer());
        let mut unused = || snapshots.unused(|_| true).map(|(number, _)| number);
        assert_eq!([unused(), unused()], [Some(1), None]);
        let _third = snapshots.writer().unwrap();
        snapshots.free(1);
        assert!(snapshots.slots.keys().eq(&[0, 2]));
    }
}
