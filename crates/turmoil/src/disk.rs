//! The disk of a simulated machine. Its syncs take time, it can fill up or fail, and it loses what wasn't synced when the power fails.
//!
//! A node's files go to this disk through `ringwright_runtime::host::Disk`. A test gets it from [`SimHosts::disk`](crate::SimHosts::disk)
//! to cause disk faults.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use ringwright_faults::Rng;
use ringwright_runtime::host;

/// The files on a disk, as [`Disk::backup`] returns them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Files(BTreeMap<PathBuf, Vec<u8>>);

/// A change of the files that may not be durable yet.
#[derive(Clone, Debug)]
enum Change {
    /// Writes these bytes to a file at this offset.
    Write(PathBuf, usize, Vec<u8>),
    /// Sets the length of a file.
    SetLen(PathBuf, usize),
    /// Renames a file from the first path to the second.
    Rename(PathBuf, PathBuf),
}

impl Files {
    fn apply(&mut self, change: &Change) {
        match change {
            Change::Write(path, offset, bytes) => {
                let (file, end) = (
                    self.0.entry(path.clone()).or_default(),
                    offset + bytes.len(),
                );
                file.resize(file.len().max(end), 0);
                file[*offset..end].copy_from_slice(bytes);
            }
            Change::SetLen(path, len) => self.0.entry(path.clone()).or_default().resize(*len, 0),
            Change::Rename(from, to) => {
                let file = self.0.remove(from);
                self.0.extend(file.map(|file| (to.clone(), file)));
            }
        }
    }
}

/// The disk of a simulated machine, with the files of its nodes and replicas.
#[derive(Debug, Default)]
pub struct Disk(Mutex<State>);

/// The state of a [`Disk`].
#[derive(Debug, Default)]
struct State {
    /// The files as the process sees them.
    cached: Files,
    /// The files as they would certainly survive a power failure.
    durable: Files,
    /// The changes that are in `cached` but not in `durable`, oldest first.
    changes: VecDeque<Change>,
    /// How many changes have become durable so far.
    completed: usize,
    /// How many changes have been covered by a sync so far, whether or not that sync has finished.
    synced: usize,
    /// The number of syncs that were begun, but whose time hasn't been waited for yet.
    syncs: u32,
    /// How long each sync takes.
    sync_time: Duration,
    /// True while files can't grow.
    is_full: bool,
    /// True while syncs fail.
    is_failing: bool,
    /// How often the files were replaced by copies.
    origin: u64,
    /// The file locks. A lock is free when its reference is dead.
    locks: BTreeMap<PathBuf, Weak<()>>,
}

impl State {
    /// Makes changes durable until `count` have become durable in total.
    fn complete(&mut self, count: usize) {
        while self.completed < count
            && let Some(change) = self.changes.pop_front()
        {
            self.durable.apply(&change);
            self.completed += 1;
        }
    }

    /// Forgets all changes that aren't durable.
    fn restart(&mut self) {
        self.changes.clear();
        self.locks.clear();
        (self.synced, self.syncs) = (self.completed, 0);
        self.cached = self.durable.clone();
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

    /// Sets whether syncs fail. The changes that a failed sync should have covered stay in the cache, and are lost in a crash.
    pub fn set_failing(&self, is_failing: bool) {
        self.state().is_failing = is_failing;
    }

    /// Returns the files that are durable now.
    #[must_use]
    pub fn backup(&self) -> Files {
        self.state().durable.clone()
    }

    /// Replaces all files; `Files::default()` wipes the disk. Do this while the machine is off.
    pub fn restore(&self, files: Files) {
        let mut state = self.state();
        state.durable = files;
        state.origin += 1;
        state.restart();
    }

    /// Replaces this disk by an empty disk. Returns a function that puts the original disk back, which then doesn't count as a copy. Call
    /// both while the machine is off.
    pub(crate) fn take_out(self: Arc<Self>) -> impl FnOnce() {
        let (files, origin) = (self.backup(), self.state().origin);
        self.restore(Files::default());
        move || {
            let mut state = self.state();
            (state.durable, state.origin) = (files, origin);
            state.restart();
        }
    }

    /// Flips one bit in one of the largest files, before the zeros at that file's end. `seed` chooses the bit. Do this while the machine is
    /// off.
    pub fn flip_bit(&self, seed: u64) {
        let rng = &mut Rng::new(seed);
        let bit = 1 << rng.below(8);
        self.damage(rng, |file, at| file[at] ^= bit);
    }

    /// Truncates one of the largest files, before the zeros at that file's end. `seed` chooses the position. Do this while the machine is
    /// off.
    pub fn lose_end(&self, seed: u64) {
        self.damage(&mut Rng::new(seed), Vec::truncate);
    }

    /// Changes the bytes of a file, as a faulty disk does. Do this while the machine is off.
    ///
    /// # Panics
    /// Panics if there is no such file.
    pub fn corrupt(&self, path: impl AsRef<Path>, change: impl FnOnce(&mut Vec<u8>)) {
        let mut state = self.state();
        change(
            state
                .durable
                .0
                .get_mut(path.as_ref())
                .expect("the file exists"),
        );
        state.restart();
    }

    /// Calls `damage` with one of the largest files and a random position in it.
    fn damage(&self, rng: &mut Rng, damage: impl FnOnce(&mut Vec<u8>, usize)) {
        let mut files = self.backup();
        let largest = files.0.values().map(Vec::len).max().unwrap_or(0);
        let mut large: Vec<_> = files
            .0
            .values_mut()
            .filter(|file| file.len() > largest / 2)
            .collect();
        let chosen = index(rng.below(large.len().max(1) as u64));
        if let Some(file) = large.get_mut(chosen)
            && let Some(last) = file.iter().rposition(|byte| *byte != 0)
        {
            // The most recent writes matter most, so the distance from the end is drawn on a logarithmic scale.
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
        let state = self.state();
        state.completed < state.synced
    }

    /// Makes all changes durable, as if only the process had ended.
    #[doc(hidden)]
    pub fn flush(&self) {
        self.state().complete(usize::MAX);
    }

    /// Simulates a power failure: a random number of the oldest changes that aren't durable survive, and the next write is torn.
    pub(crate) fn lose_power(&self, rng: &mut Rng) {
        let mut state = self.state();
        let kept = state.completed + index(rng.range(0, state.changes.len() as u64));
        state.complete(kept);
        if let Some(Change::Write(path, offset, mut bytes)) = state.changes.pop_front() {
            bytes.truncate(index(rng.below(bytes.len() as u64)));
            state.durable.apply(&Change::Write(path, offset, bytes));
        }
        state.restart();
    }

    /// Makes a change that leaves a file at least `len` bytes long.
    fn change(&self, path: &Path, len: usize, change: Change) -> io::Result<()> {
        let mut state = self.state();
        let before = state.cached.0.get(path).map(Vec::len);
        if state.is_full && before < Some(len) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        state.cached.apply(&change);
        state.changes.push_back(change);
        Ok(())
    }
}

fn index(number: u64) -> usize {
    usize::try_from(number).expect("simulated files are small")
}

#[doc(hidden)]
impl host::Disk for Disk {
    fn read(&self, path: &Path) -> Option<Vec<u8>> {
        self.state().cached.0.get(path).cloned()
    }

    fn read_at(&self, path: &Path, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        let state = self.state();
        let file = state.cached.0.get(path).ok_or(io::ErrorKind::NotFound)?;
        let part = file.get(index(offset)..index(offset) + buffer.len());
        buffer.copy_from_slice(part.ok_or(io::ErrorKind::UnexpectedEof)?);
        Ok(())
    }

    fn len(&self, path: &Path) -> Option<u64> {
        Some(self.state().cached.0.get(path)?.len() as u64)
    }

    fn origin(&self) -> u64 {
        self.state().origin
    }

    fn lock(&self, path: &Path) -> Option<Arc<()>> {
        let (mut state, lock) = (self.state(), Arc::new(()));
        let holder = state.locks.entry(path.to_owned()).or_default();
        (holder.strong_count() == 0).then(|| *holder = Arc::downgrade(&lock))?;
        Some(lock)
    }

    fn write(&self, path: &Path, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let write = Change::Write(path.to_owned(), index(offset), bytes.to_vec());
        self.change(path, index(offset) + bytes.len(), write)
    }

    fn set_len(&self, path: &Path, len: u64) -> io::Result<()> {
        self.change(
            path,
            index(len),
            Change::SetLen(path.to_owned(), index(len)),
        )
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.change(from, 0, Change::Rename(from.to_owned(), to.to_owned()))
    }

    fn sync(&self) -> io::Result<()> {
        let mut state = self.state();
        if state.is_failing {
            return Err(io::Error::other("input/output error"));
        }
        state.synced = state.completed + state.changes.len();
        state.syncs += 1;
        Ok(())
    }

    fn finish(self: Arc<Self>) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        let (time, count) = {
            let mut state = self.state();
            (
                state.sync_time * std::mem::take(&mut state.syncs),
                state.synced,
            )
        };
        Box::pin(async move {
            if !time.is_zero() {
                tokio::time::sleep(time).await;
            }
            self.state().complete(count);
        })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use host::Disk as _;

    use super::*;

    #[tokio::test]
    async fn a_power_failure_keeps_what_was_synced_and_any_beginning_of_the_rest() {
        let (path, mut seen) = (Path::new("log"), BTreeSet::new());
        for seed in 0..40 {
            let disk = Arc::new(Disk::default());
            disk.write(path, 0, b"a").unwrap();
            disk.sync().unwrap();
            Arc::clone(&disk).finish().await;
            disk.write(path, 1, b"bc").unwrap();
            disk.sync().unwrap();
            assert!(disk.is_syncing());
            disk.lose_power(&mut Rng::new(seed));
            seen.insert(String::from_utf8(disk.read(path).unwrap()).unwrap());
        }
        assert_eq!(Vec::from_iter(seen), ["a", "ab", "abc"]);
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
