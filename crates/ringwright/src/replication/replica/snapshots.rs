//! Stores the bytes of a replica's snapshots, in numbered files (*slots*) or in memory.
//!
//! The log refers to a snapshot by its length and checksum, not by its file name. So a snapshot
//! needs no rename when it is complete, and a damaged file is never mistaken for it.

use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError, RwLock};

use ringwright_map::VecMap;
use ringwright_replica::SnapshotFile as Id;
use ringwright_replica::format::{FileKind, HEADER_LEN, Unreadable};
use ringwright_runtime::files::{self, File, Lock};
use xxhash_rust::xxh3::Xxh3;

use super::error::unreadable;

/// The maximum number of snapshot files. They are needed for the current and the previous log, for
/// a snapshot that is being made or fetched, and for older snapshots that other nodes are still
/// fetching. The archive of old entries takes a slot too.
const SLOTS: usize = 16;

/// A long snapshot is synced after each this many bytes, so that a sync of the log never has to
/// wait for the whole snapshot.
const SYNC_BYTES: u64 = 2 << 20;

/// Size of the buffers for reading and writing, in bytes.
pub(super) const BUFFER: usize = 128 << 10;

/// The position in a file from which a slot's offsets count.
const CONTENT: u64 = HEADER_LEN as u64;

/// Returns the paths that the snapshots of a log may have.
pub(super) fn paths(log: &Path) -> impl Iterator<Item = PathBuf> {
    (0..SLOTS).map(|number| path(log, number))
}

fn path(log: &Path, number: usize) -> PathBuf {
    log.with_extension(format!("snapshot-{number}"))
}

/// The storage for one snapshot.
pub(crate) enum Slot {
    /// The bytes of a snapshot of a replica in memory.
    Memory(RwLock<Vec<u8>>),
    /// A file: its path, its handle once it is open, and the lock that keeps a later replica from
    /// using the file meanwhile.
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
                .read_exact_at(buffer, CONTENT + offset),
        }
    }

    /// Returns the slot's file, and creates it at the first call; `None` for a slot in memory.
    fn file(&self, kind: FileKind) -> io::Result<Option<&File>> {
        let Slot::File(path, file, _) = self else {
            return Ok(None);
        };
        if file.get().is_none() {
            // The old file is removed and not overwritten, because it may have a second name that
            // keeps it for an operator.
            files::remove(path)?;
            let new = files::open_or_create(path)?;
            new.write_all_at(&kind.header(), 0)?;
            let _ = file.set(new);
        }
        Ok(file.get())
    }

    /// Writes at any offset, without a sync.
    pub(super) fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        if let Self::Memory(all) = self {
            let mut all = all.write().unwrap_or_else(PoisonError::into_inner);
            let mut cursor = io::Cursor::new(&mut *all);
            cursor.set_position(offset);
            return cursor.write_all(bytes);
        }
        self.file(FileKind::Snapshot)?
            .map_or(Ok(()), |file| file.write_all_at(bytes, CONTENT + offset))
    }

    /// Returns a reader of `len` bytes from `offset` on.
    pub(super) fn reader(&self, offset: u64, len: u64) -> impl Read {
        Reader {
            slot: self,
            offset,
            end: offset.saturating_add(len),
        }
    }

    /// Returns true if the slot has the snapshot with this length and checksum at `offset`.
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

/// Reads a range of a slot.
struct Reader<'a> {
    slot: &'a Slot,
    /// The offset of the next byte.
    offset: u64,
    /// The offset at which the range ends.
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
    /// The kind of file, for its header.
    kind: FileKind,
    /// The number of bytes written so far.
    pub(super) len: u64,
    /// The number of bytes that were synced.
    synced: u64,
    /// The checksum of the bytes so far.
    sum: Box<Xxh3>,
}

impl Writer {
    /// Returns a writer of a file that belongs to no running replica.
    pub(super) fn to_file(path: PathBuf, kind: FileKind) -> Self {
        Self::new(
            Arc::new(Slot::File(path, std::sync::OnceLock::new(), Arc::new(()))),
            kind,
        )
    }

    fn new(slot: Arc<Slot>, kind: FileKind) -> Self {
        Self {
            kind,
            slot,
            len: 0,
            synced: 0,
            sum: Box::default(),
        }
    }

    /// Makes the bytes durable, and returns the snapshot's id.
    pub(super) fn finish(&mut self, version: u32) -> io::Result<Id> {
        self.slot.file(self.kind)?.map_or(Ok(()), File::sync_data)?;
        let (len, sum) = (self.len, self.sum.digest());
        Ok(Id { len, sum, version })
    }
}

impl Write for Writer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let len = self.len + bytes.len() as u64;
        if let Some(file) = self.slot.file(self.kind)? {
            file.write_all_at(bytes, CONTENT + self.len)?;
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
    /// The log's path and its lock; `None` for a replica in memory.
    place: Option<(PathBuf, Lock)>,
    /// The slots that are in use, by number. The value is `None` while a slot's file is being
    /// deleted.
    slots: VecMap<usize, Option<Arc<Slot>>>,
    /// The slot of each complete snapshot.
    kept: VecMap<Id, Arc<Slot>>,
}

impl Snapshots {
    /// Finds the snapshot `wanted` among the files next to the log, if it is intact, and clears the
    /// other files away.
    pub(super) fn open(
        log: &Path,
        lock: &Lock,
        wanted: Option<Id>,
        is_log_lost: bool,
    ) -> io::Result<Self> {
        let mut this = Self {
            place: Some((log.to_owned(), lock.clone())),
            ..Self::default()
        };
        let mut others = Vec::new();
        for (number, path) in paths(log).enumerate() {
            let Some(file) = files::open(&path)? else {
                continue;
            };
            if let Err(why @ Unreadable::Format(_)) =
                FileKind::Snapshot.content(&file.read_start(HEADER_LEN)?)
            {
                return Err(unreadable(&path, why));
            }
            let len = file.metadata()?.len.saturating_sub(CONTENT);
            let slot = Arc::new(Slot::File(path.clone(), file.into(), lock.clone()));
            match wanted.filter(|id| this.kept.is_empty() && id.len == len && slot.holds(*id, 0)) {
                Some(id) => {
                    this.slots.insert(number, Some(slot.clone()));
                    this.kept.insert(id, slot);
                }
                None => others.push(path),
            }
        }
        // The log may have been renamed into place without a sync, and the log before it needs one
        // of the other files.
        if !others.is_empty() {
            files::sync_name(log)?;
        }
        for path in others {
            // The other files are normally left over from earlier snapshots. But if the log is
            // damaged or missing, or its snapshot is, they may be all that remains of the state.
            if is_log_lost || wanted.is_some() && this.kept.is_empty() {
                files::set_aside(&path)?;
            } else {
                files::remove(&path)?;
            }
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
            Some((log, lock)) => {
                Slot::File(path(log, number), std::sync::OnceLock::new(), lock.clone())
            }
            None => Slot::Memory(RwLock::default()),
        });
        self.slots.insert(number, Some(slot.clone()));
        Ok(Writer::new(slot, FileKind::Snapshot))
    }

    /// Records that a slot holds the snapshot `id`. If another slot already holds the same
    /// snapshot, that slot stays, because the log on disk may need it.
    pub(super) fn keep(&mut self, id: Id, slot: Arc<Slot>) {
        self.kept.entry(id).or_insert(slot);
    }

    /// Forgets a snapshot whose bytes are wrong.
    pub(super) fn forget(&mut self, id: Id) {
        self.kept.remove(&id);
    }

    /// Forgets the snapshots that aren't needed, and returns a slot that nothing uses any more. The
    /// caller has to delete its file, and then call [`Snapshots::free`].
    pub(super) fn take_unused_slot(
        &mut self,
        is_needed: impl Fn(Id) -> bool,
    ) -> Option<(usize, Arc<Slot>)> {
        self.kept.retain(|id, _| is_needed(*id));
        self.slots.iter_mut().find_map(|(number, slot)| {
            // Jobs, writers and `kept` each hold a clone, so a count of 1 means that only this map
            // still knows the slot.
            let unused = slot.take_if(|slot| Arc::strong_count(slot) == 1)?;
            Some((*number, unused))
        })
    }

    /// Makes the slot with this number available again.
    pub(super) fn free(&mut self, number: usize) {
        self.slots.remove(&number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A second job that empties the slot would delete the next snapshot that is written to the
    /// slot.
    #[test]
    fn a_slot_is_emptied_once_and_not_filled_meanwhile() {
        let mut snapshots = Snapshots::default();
        let _first = snapshots.writer().unwrap();
        drop(snapshots.writer());
        let mut unused = || {
            snapshots
                .take_unused_slot(|_| true)
                .map(|(number, _)| number)
        };
        assert_eq!([unused(), unused()], [Some(1), None]);
        let _third = snapshots.writer().unwrap();
        snapshots.free(1);
        assert!(snapshots.slots.keys().eq(&[0, 2]));
    }
}
