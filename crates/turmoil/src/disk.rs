//! The disk of a simulated machine. Its syncs take time, it can fill up or fail, and it loses what
//! wasn't synced when the power fails.
//!
//! A node's files go to this disk through `ringwright_runtime::host::Disk`. A test gets it from
//! [`SimHosts::disk`](crate::SimHosts::disk) to cause disk faults.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use ringwright_faults::Rng;
use ringwright_runtime::host::{self, FileMetadata};

/// The files on a disk, as [`Disk::backup`] returns them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Files {
    /// The inode number of each path. A file may have several paths.
    names: BTreeMap<PathBuf, u64>,
    /// The files by their inode numbers.
    inodes: BTreeMap<u64, Inode>,
}

/// One file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Inode {
    bytes: Vec<u8>,
    /// The modification time, since 1970.
    modified: Duration,
}

/// A change of the files that may not be durable yet.
#[derive(Clone, Debug)]
enum Change {
    /// Writes these bytes to an inode at this offset.
    Write(u64, usize, Vec<u8>),
    /// Sets the length of an inode.
    SetLen(u64, usize),
    /// Sets the modification time of an inode.
    Touch(u64, Duration),
    /// Gives an inode this path.
    Link(PathBuf, u64),
    /// Removes a path.
    Unlink(PathBuf),
    /// Renames a file from the first path to the second.
    Rename(PathBuf, PathBuf),
}

impl Change {
    /// Returns the inode whose sync makes this change durable; `None` if the directory has to be
    /// synced.
    fn inode(&self) -> Option<u64> {
        match self {
            Self::Write(inode, ..) | Self::SetLen(inode, _) | Self::Touch(inode, _) => Some(*inode),
            Self::Link(..) | Self::Unlink(_) | Self::Rename(..) => None,
        }
    }
}

/// A system call of the process.
#[derive(Clone, Debug)]
enum Call {
    /// Changes the page cache.
    Change(Change),
    /// Syncs an inode, or with `None` the directories.
    Sync(Option<u64>),
    /// Fails to sync an inode. As on Linux, its pages stay in the cache but count as clean, so that
    /// no later sync writes them.
    FailedSync(u64),
}

impl Files {
    fn apply(&mut self, change: &Change) {
        match change {
            Change::Write(inode, offset, bytes) => {
                let (file, end) = (&mut self.inode(*inode).bytes, offset + bytes.len());
                file.resize(file.len().max(end), 0);
                file[*offset..end].copy_from_slice(bytes);
            }
            Change::SetLen(inode, len) => self.inode(*inode).bytes.resize(*len, 0),
            Change::Touch(inode, time) => self.inode(*inode).modified = *time,
            Change::Link(path, inode) => {
                self.inode(*inode);
                self.set_name(path, Some(*inode));
            }
            Change::Unlink(path) => self.set_name(path, None),
            Change::Rename(from, to) => {
                let inode = self.names.remove(from);
                self.set_name(to, inode);
            }
        }
    }

    fn inode(&mut self, number: u64) -> &mut Inode {
        self.inodes.entry(number).or_default()
    }

    /// Points a path at an inode, or removes the path. A file is freed with its last path.
    fn set_name(&mut self, path: &Path, inode: Option<u64>) {
        let old = self.names.remove(path);
        self.names
            .extend(inode.map(|inode| (path.to_owned(), inode)));
        if let Some(old) = old.filter(|old| self.names.values().all(|inode| inode != old)) {
            self.inodes.remove(&old);
        }
    }

    fn number(&self, path: &Path) -> io::Result<u64> {
        Ok(*self.names.get(path).ok_or(io::ErrorKind::NotFound)?)
    }

    fn get(&self, path: &Path) -> Option<&Inode> {
        self.inodes.get(self.names.get(path)?)
    }

    /// Returns the path and the content of each file, in the order of the paths.
    pub fn iter(&self) -> impl Iterator<Item = (&Path, &[u8])> {
        self.names
            .iter()
            .map(|(path, number)| (&**path, &*self.inodes[number].bytes))
    }
}

/// The disk of a simulated machine, with the files of its nodes and replicas.
#[derive(Debug, Default)]
pub struct Disk(Mutex<State>);

/// The state of a [`Disk`].
///
/// A job of the process makes all its calls at once, and waits for its syncs afterwards. Until
/// then, the calls are *unfinished*: if the process ends, the calls after one of the syncs have
/// never been made.
#[derive(Debug, Default)]
struct State {
    /// The files as the process sees them, which is `cached` after the unfinished calls.
    visible: Files,
    /// The files in the page cache, which outlives the process.
    cached: Files,
    /// The files as they would certainly survive a power failure.
    durable: Files,
    /// The unfinished calls, oldest first.
    unfinished: VecDeque<Call>,
    /// The changes in `cached` that the kernel still has to write, oldest first.
    dirty: Vec<Change>,
    /// How many calls have finished so far.
    finished: usize,
    /// The number of syncs that were begun, but whose time hasn't been waited for yet.
    syncs: u32,
    /// How long each sync takes.
    sync_time: Duration,
    /// True while files can't grow.
    is_full: bool,
    /// True while syncs fail.
    is_failing: bool,
    /// The highest inode number so far. No number is used twice, because a real file's identity
    /// includes its time of creation.
    last_inode: u64,
    /// The file locks. A lock is free when its reference is dead.
    locks: BTreeMap<PathBuf, Weak<()>>,
}

impl State {
    fn change(&mut self, change: Change) {
        self.visible.apply(&change);
        self.unfinished.push_back(Call::Change(change));
    }

    /// Prepares a change that leaves a file at least `len` bytes long, and creates the file if
    /// necessary. Returns its inode.
    fn reserve(&mut self, path: &Path, len: usize) -> io::Result<u64> {
        if self.visible.get(path).is_none() && !self.is_full {
            self.last_inode += 1;
            self.change(Change::Link(path.to_owned(), self.last_inode));
        }
        let inode = self
            .visible
            .number(path)
            .map_err(|_| io::ErrorKind::StorageFull)?;
        // Linux sets the modification time before it finds out that a write fails.
        self.change(Change::Touch(inode, host::since_1970()));
        if self.is_full && self.visible.inode(inode).bytes.len() < len {
            return Err(io::ErrorKind::StorageFull.into());
        }
        Ok(inode)
    }

    fn sync(&mut self, inode: Option<u64>) -> io::Result<()> {
        if self.is_failing {
            self.unfinished.extend(inode.map(Call::FailedSync));
            return Err(io::Error::other("input/output error"));
        }
        self.unfinished.push_back(Call::Sync(inode));
        self.syncs += 1;
        Ok(())
    }

    /// Finishes calls until `count` have finished in total.
    fn finish(&mut self, count: usize) {
        while self.finished < count
            && let Some(call) = self.unfinished.pop_front()
        {
            self.finished += 1;
            match call {
                Call::Change(change) => {
                    self.cached.apply(&change);
                    self.dirty.push(change);
                }
                // A sync only covers its own file, or only the directories. So a missing sync of
                // either shows after a power failure.
                Call::Sync(inode) => {
                    for change in self.dirty.extract_if(.., |change| change.inode() == inode) {
                        self.durable.apply(&change);
                    }
                }
                Call::FailedSync(inode) => self
                    .dirty
                    .retain(|change| !matches!(change, Change::Write(of, ..) if *of == inode)),
            }
        }
    }

    /// Ends the process in front of one of its unfinished syncs, or after all of them.
    fn end_process(&mut self, rng: &mut Rng) {
        let is_end = |at: &usize| matches!(self.unfinished.get(*at), None | Some(Call::Sync(_)));
        let ends: Vec<usize> = (0..=self.unfinished.len()).filter(is_end).collect();
        self.finish(self.finished + rng.pick(&ends));
        self.forget_process();
    }

    fn forget_process(&mut self) {
        self.unfinished.clear();
        self.locks.clear();
        (self.visible, self.syncs) = (self.cached.clone(), 0);
    }

    /// Forgets all changes that aren't durable.
    fn restart(&mut self) {
        self.dirty.clear();
        self.cached = self.durable.clone();
        self.forget_process();
    }
}

impl Disk {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sets how long each sync takes. Default: no time.
    pub fn set_sync_time(&self, time: Duration) {
        self.state().sync_time = time;
    }

    /// Sets whether the disk is full: files can then be overwritten, but can't grow.
    pub fn set_full(&self, is_full: bool) {
        self.state().is_full = is_full;
    }

    /// Sets whether syncs fail. The writes that a failed sync should have covered stay in the
    /// cache, but no later sync stores them.
    pub fn set_failing(&self, is_failing: bool) {
        self.state().is_failing = is_failing;
    }

    /// Returns the files that are durable now.
    #[must_use]
    pub fn backup(&self) -> Files {
        self.state().durable.clone()
    }

    /// Replaces all files by new files, as `tar` does; `Files::default()` wipes the disk. Do this
    /// while the machine is off.
    pub fn restore(&self, files: Files) {
        let mut state = self.state();
        // The copies must share no inode number with their originals, which may be on another
        // machine.
        let highest = files.inodes.keys().last().copied().unwrap_or(0);
        let offset = state.last_inode.max(highest);
        state.last_inode = offset + highest;
        state.durable = Files {
            names: files
                .names
                .into_iter()
                .map(|(path, number)| (path, number + offset))
                .collect(),
            inodes: files
                .inodes
                .into_iter()
                .map(|(number, file)| (number + offset, file))
                .collect(),
        };
        state.restart();
    }

    /// Writes a backup of this same disk over its files, as `cp` does: the files keep their inodes,
    /// and get a later modification time. Do this while the machine is off.
    pub fn overwrite(&self, mut files: Files) {
        let mut state = self.state();
        let times = state
            .durable
            .inodes
            .values()
            .chain(files.inodes.values())
            .map(|inode| inode.modified);
        let now = times.max().unwrap_or_default() + Duration::from_secs(1);
        files
            .inodes
            .values_mut()
            .for_each(|inode| inode.modified = now);
        state.durable = files;
        state.restart();
    }

    /// Replaces this disk by an empty disk. Returns a function that puts the original disk back,
    /// which then doesn't count as a copy. Call both while the machine is off.
    pub(crate) fn take_out(self: Arc<Self>) -> impl FnOnce() {
        let files = self.backup();
        self.restore(Files::default());
        move || {
            let mut state = self.state();
            state.durable = files;
            state.restart();
        }
    }

    /// Flips one bit in one of the largest files, before the zeros at that file's end. `seed`
    /// chooses the bit. Do this while the machine is off.
    pub fn flip_bit(&self, seed: u64) {
        let rng = &mut Rng::new(seed);
        let bit = 1 << rng.below(8);
        self.damage(rng, |file, at| file[at] ^= bit);
    }

    /// Truncates one of the largest files, before the zeros at that file's end. `seed` chooses the
    /// position. Do this while the machine is off.
    pub fn lose_end(&self, seed: u64) {
        self.damage(&mut Rng::new(seed), Vec::truncate);
    }

    /// Creates or replaces a file, such as `/etc/corosync/corosync.conf`, and makes all files
    /// durable. Do this before the program reads the file.
    ///
    /// # Panics
    /// Panics while the disk is [full](Self::set_full).
    pub fn put(&self, path: impl AsRef<Path>, bytes: impl AsRef<[u8]>) {
        let path = path.as_ref();
        host::Disk::set_len(self, path, 0)
            .and_then(|()| host::Disk::write(self, path, 0, bytes.as_ref()))
            .expect("the disk has room");
        self.flush();
    }

    /// Changes the bytes of a file, as a faulty disk does. Do this while the machine is off.
    ///
    /// # Panics
    /// Panics if there is no such file.
    pub fn corrupt(&self, path: impl AsRef<Path>, change: impl FnOnce(&mut Vec<u8>)) {
        let mut state = self.state();
        let inode = state
            .durable
            .number(path.as_ref())
            .expect("the file exists");
        change(&mut state.durable.inode(inode).bytes);
        state.restart();
    }

    /// Calls `damage` with one of the largest files and a random position in it.
    fn damage(&self, rng: &mut Rng, damage: impl FnOnce(&mut Vec<u8>, usize)) {
        let mut files = self.backup();
        let largest = files
            .iter()
            .map(|(_, bytes)| bytes.len())
            .max()
            .unwrap_or(0);
        files
            .inodes
            .retain(|number, _| files.names.values().any(|named| named == number));
        let contents = files.inodes.values_mut().map(|inode| &mut inode.bytes);
        let mut large: Vec<_> = contents.filter(|file| file.len() > largest / 2).collect();
        let chosen = index(rng.below(large.len().max(1) as u64));
        if let Some(file) = large.get_mut(chosen)
            && let Some(last) = file.iter().rposition(|byte| *byte != 0)
        {
            // The most recent writes matter most, so the distance from the end is drawn on a
            // logarithmic scale.
            let reach = (2 << rng.below(u64::from((last + 1).ilog2()) + 1)).min(last as u64 + 1);
            damage(file, last - index(rng.below(reach)));
        }
        let mut state = self.state();
        state.durable = files;
        state.restart();
    }

    /// Returns true while a sync is in progress.
    #[doc(hidden)]
    pub fn is_syncing(&self) -> bool {
        self.state()
            .unfinished
            .iter()
            .any(|call| matches!(call, Call::Sync(_)))
    }

    /// Makes all changes durable, as if only the process had ended.
    #[doc(hidden)]
    pub fn flush(&self) {
        let state = &mut *self.state();
        state.finish(usize::MAX);
        for change in state.dirty.drain(..) {
            state.durable.apply(&change);
        }
    }

    /// Simulates the end of the process. The next process sees the writes that weren't synced, but
    /// a power failure still loses them.
    pub(crate) fn end_process(&self, rng: &mut Rng) {
        self.state().end_process(rng);
    }

    /// Simulates a power failure. Of the unsynced changes of each file, and of the directories, a
    /// random number of the oldest changes survive, and the next write is torn.
    pub(crate) fn lose_power(&self, rng: &mut Rng) {
        let state = &mut *self.state();
        state.end_process(rng);
        for inode in state
            .dirty
            .iter()
            .map(Change::inode)
            .collect::<BTreeSet<_>>()
        {
            let changes: Vec<_> = state
                .dirty
                .iter()
                .filter(|change| change.inode() == inode)
                .collect();
            let (kept, lost) = changes.split_at(index(rng.range(0, changes.len() as u64)));
            for change in kept {
                state.durable.apply(change);
            }
            if let Some(Change::Write(inode, offset, bytes)) = lost.first() {
                let torn = &bytes[..index(rng.below(bytes.len() as u64))];
                state
                    .durable
                    .apply(&Change::Write(*inode, *offset, torn.into()));
            }
        }
        state.restart();
    }
}

fn index(number: u64) -> usize {
    usize::try_from(number).expect("simulated files are small")
}

#[doc(hidden)]
impl host::Disk for Disk {
    fn read(&self, path: &Path) -> Option<Vec<u8>> {
        Some(self.state().visible.get(path)?.bytes.clone())
    }

    fn read_at(&self, path: &Path, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        let state = self.state();
        let file = &state
            .visible
            .get(path)
            .ok_or(io::ErrorKind::NotFound)?
            .bytes;
        let part = file.get(index(offset)..index(offset) + buffer.len());
        buffer.copy_from_slice(part.ok_or(io::ErrorKind::UnexpectedEof)?);
        Ok(())
    }

    fn metadata(&self, path: &Path) -> Option<FileMetadata> {
        let files = &self.state().visible;
        files.get(path).map(|file| FileMetadata {
            len: file.bytes.len() as u64,
            identity: files.names[path],
            modified: Some(file.modified),
        })
    }

    fn lock(&self, path: &Path) -> Option<Arc<()>> {
        let (mut state, lock) = (self.state(), Arc::new(()));
        let holder = state.locks.entry(path.to_owned()).or_default();
        (holder.strong_count() == 0).then(|| *holder = Arc::downgrade(&lock))?;
        Some(lock)
    }

    fn write(&self, path: &Path, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let mut state = self.state();
        let inode = state.reserve(path, index(offset) + bytes.len())?;
        state.change(Change::Write(inode, index(offset), bytes.to_vec()));
        Ok(())
    }

    fn set_len(&self, path: &Path, len: u64) -> io::Result<()> {
        let mut state = self.state();
        let inode = state.reserve(path, index(len))?;
        state.change(Change::SetLen(inode, index(len)));
        Ok(())
    }

    fn set_modified(&self, path: &Path, since_1970: Duration) -> io::Result<()> {
        let mut state = self.state();
        let inode = state.visible.number(path)?;
        state.change(Change::Touch(inode, since_1970));
        Ok(())
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut state = self.state();
        state.visible.number(from)?;
        state.change(Change::Rename(from.to_owned(), to.to_owned()));
        Ok(())
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut state = self.state();
        let inode = state.visible.number(from)?;
        state.change(Change::Link(to.to_owned(), inode));
        Ok(())
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        let mut state = self.state();
        state.visible.number(path)?;
        state.change(Change::Unlink(path.to_owned()));
        Ok(())
    }

    fn sync(&self, path: &Path) -> io::Result<()> {
        let mut state = self.state();
        let inode = state.visible.number(path)?;
        state.sync(Some(inode))
    }

    fn sync_directories(&self) -> io::Result<()> {
        self.state().sync(None)
    }

    fn finish(self: Arc<Self>) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        let (syncs, sync_time, count) = {
            let mut state = self.state();
            (
                std::mem::take(&mut state.syncs),
                state.sync_time,
                state.finished + state.unfinished.len(),
            )
        };
        Box::pin(async move {
            // A job without a sync must not finish the syncs of other jobs early.
            if syncs > 0 {
                if !sync_time.is_zero() {
                    tokio::time::sleep(sync_time * syncs).await;
                }
                self.state().finish(count);
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use host::Disk as _;

    use super::*;

    #[tokio::test]
    async fn a_power_failure_keeps_what_was_synced_and_any_beginning_of_the_rest() {
        let (path, mut seen) = (Path::new("log"), BTreeSet::new());
        for seed in 0..100 {
            let disk = Arc::new(Disk::default());
            disk.write(path, 0, b"a").unwrap();
            disk.sync(path).unwrap();
            disk.sync_directories().unwrap();
            Arc::clone(&disk).finish().await;
            disk.write(path, 1, b"bc").unwrap();
            disk.sync(path).unwrap();
            assert!(disk.is_syncing());
            disk.lose_power(&mut Rng::new(seed));
            seen.insert(String::from_utf8(disk.read(path).unwrap()).unwrap());
        }
        assert_eq!(Vec::from_iter(seen), ["a", "ab", "abc"]);
    }

    #[tokio::test]
    async fn a_write_whose_sync_has_failed_outlives_its_process_but_no_power_failure() {
        let (disk, path, rng) = (
            Arc::new(Disk::default()),
            Path::new("log"),
            &mut Rng::new(1),
        );
        disk.write(path, 0, b"a").unwrap();
        disk.set_failing(true);
        disk.sync(path).unwrap_err();
        disk.set_failing(false);
        disk.end_process(rng);
        assert_eq!(disk.read(path).unwrap(), b"a");
        disk.sync(path).unwrap();
        disk.sync_directories().unwrap();
        Arc::clone(&disk).finish().await;
        disk.lose_power(rng);
        assert_eq!(disk.read(path).unwrap(), b"");
    }

    #[test]
    fn a_full_disk_only_takes_what_needs_no_space() {
        let (disk, path) = (Disk::default(), Path::new("log"));
        disk.write(path, 0, b"ab").unwrap();
        disk.set_full(true);
        assert!(disk.write(path, 1, b"c").is_ok());
        assert!(disk.write(path, 2, b"c").is_err());
        assert!(disk.set_len(Path::new("other"), 0).is_err());
    }
}
