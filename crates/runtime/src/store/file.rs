//! [`FileStore`], the [`Store`] for real machines. It uses corosync's own files, so that a node can
//! take over from corosync, and corosync can take over again.

use std::io;
use std::path::{Path, PathBuf};

#[cfg(feature = "resources")]
use ringwright_node::unstable::manager::StoredCib;
use ringwright_totem::ring::RING_SEQ_MAX;
use ringwright_totem::{NodeId, Stable};

use super::Store;
#[cfg(feature = "resources")]
use super::config;
use super::number::NumberFile;
use crate::{files, host};

/// Stores state in corosync's files in a directory (`system.state_dir`, by default
/// `/var/lib/corosync`):
///
/// | file | content |
/// |---|---|
/// | `ringid_N`, where N is the node id | the highest ring sequence that may be in use: 8 bytes, little endian |
/// | `cib.xml` | the resource configuration; corosync has no such file |
/// | `cib.previous.xml` | the previous resource configuration |
/// | `….damaged-N…` | renamed unreadable files |
///
/// Files are replaced atomically: written under a new name, synced and renamed, and then the
/// directory is synced. corosync writes in place; this store does so only for numbers, and only if
/// there is no space or descriptor for a new file. Only this process's user can read the files;
/// links created by other users are not followed.
#[derive(Clone, Debug)]
pub struct FileStore {
    directory: PathBuf,
    /// The file `ringid_N`.
    ring_id: NumberFile,
    /// The state that the files have, so that only changed values are written.
    saved: Stable,
    /// Keeps other nodes out of the directory until the last write has ended.
    lock: Option<HeldLock>,
}

/// A lock, which has nothing to show.
#[derive(Clone)]
struct HeldLock(#[expect(dead_code, reason = "it is only kept")] files::Lock);

impl std::fmt::Debug for HeldLock {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Lock")
    }
}

impl FileStore {
    /// Opens the store of node `me` in a directory, which is created if it does not exist.
    ///
    /// # Errors
    /// Fails if the directory cannot be created. A directory that every user can write to only gets
    /// a warning in the log.
    pub fn open(directory: impl Into<PathBuf>, me: NodeId) -> io::Result<Self> {
        let directory = directory.into();
        files::open_directory(&directory)?;
        #[cfg(feature = "resources")]
        if host::simulated().is_none() {
            config::restrict(&directory);
        }
        Ok(Self {
            ring_id: NumberFile::new(directory.join(format!("ringid_{me}"))),
            directory,
            saved: Stable::default(),
            lock: None,
        })
    }

    /// Returns true if node `id` has stored a ring sequence in this directory.
    #[must_use]
    pub fn has_state(directory: &Path, id: NodeId) -> bool {
        files::exists(&directory.join(format!("ringid_{id}")))
    }

    /// Keeps a lock for as long as the store exists.
    #[must_use]
    pub fn with_lock(mut self, lock: Option<files::Lock>) -> Self {
        self.lock = lock.map(HeldLock);
        self
    }

    /// Like [`FileStore::open`], for a program such as the daemon, which runs the stored
    /// configuration's agents as root.
    ///
    /// # Errors
    /// Also fails if a user other than root and this process's user owns the directory or a file of
    /// the store, or could replace such a file.
    #[cfg(feature = "resources")]
    pub fn open_protected(directory: impl Into<PathBuf>, me: NodeId) -> io::Result<Self> {
        use crate::private_files::{check_owner, open_directory};

        let directory = directory.into();
        open_directory(&directory)?;
        for name in [&format!("ringid_{me}"), config::CURRENT, config::PREVIOUS] {
            check_owner(&directory.join(name))?;
        }
        Self::open(directory, me)
    }

    fn write(&mut self, stable: Stable) -> io::Result<()> {
        let directory = &self.directory;
        if stable.ring_seq != self.saved.ring_seq {
            let ring_seq = stable.ring_seq.to_le_bytes();
            self.ring_id.save(directory, ring_seq)?;
        }
        self.saved = stable;
        Ok(())
    }
}

impl Store for FileStore {
    fn directory(&self) -> Option<&Path> {
        Some(&self.directory)
    }

    fn load(&mut self) -> io::Result<Stable> {
        let is_ring = |bytes| u64::from_le_bytes(bytes) <= RING_SEQ_MAX;
        self.saved = Stable {
            ring_seq: self.ring_id.load(is_ring)?.map_or(0, u64::from_le_bytes),
        };
        Ok(self.saved)
    }

    async fn save(&mut self, stable: Stable) -> io::Result<()> {
        // The write runs on another thread, so it works on a clone. After a failure `saved` keeps
        // its old value, and the retry writes again.
        let mut store = self.clone();
        let write = move || store.write(stable).map(|()| store);
        *self = host::on_disk(write).await??;
        Ok(())
    }

    #[cfg(feature = "resources")]
    fn load_config(&mut self) -> io::Result<Option<StoredCib>> {
        config::load(&self.directory)
    }

    #[cfg(feature = "resources")]
    fn save_config(
        &mut self,
        config: StoredCib,
    ) -> impl Future<Output = io::Result<()>> + Send + 'static {
        let directory = self.directory.clone();
        async move { host::on_disk(move || config::save(&directory, &config)).await? }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    use super::*;

    const BEFORE: Stable = Stable { ring_seq: 5 };
    const AFTER: Stable = Stable { ring_seq: 9 };

    fn open(directory: &Path) -> FileStore {
        FileStore::open(directory, NodeId(1)).unwrap()
    }

    fn saved(directory: &Path, stable: Stable) -> FileStore {
        let mut store = open(directory);
        store.write(stable).unwrap();
        store
    }

    #[test]
    fn the_first_start_loads_the_default() {
        let directory = tempfile::tempdir().unwrap();
        let mut store = open(&directory.path().join("not/yet/there"));
        assert_eq!(store.load().unwrap(), Stable::default());
    }

    #[test]
    fn the_file_format_matches_corosync() {
        let directory = tempfile::tempdir().unwrap();
        saved(directory.path(), Stable { ring_seq: 0x0d });
        let ring_id = fs::read(directory.path().join("ringid_1")).unwrap();
        assert_eq!(ring_id, [13, 0, 0, 0, 0, 0, 0, 0]);
    }

    #[test]
    fn the_expected_votes_that_corosync_has_stored_are_left_alone() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("ev_tracking");
        saved(directory.path(), BEFORE);
        for content in [&[3, 0, 0, 0][..], &[]] {
            fs::write(&path, content).unwrap();
            assert_eq!(open(directory.path()).load().unwrap(), BEFORE);
            assert_eq!(fs::read(&path).unwrap(), content);
        }
    }

    #[test]
    fn a_crash_while_writing_keeps_the_saved_state() {
        let directory = tempfile::tempdir().unwrap();
        saved(directory.path(), BEFORE);
        // No matter how much of the new file was written before the crash, it had not been renamed
        // yet.
        for length in 0..=8 {
            let torn = &AFTER.ring_seq.to_le_bytes()[..length];
            fs::write(directory.path().join("ringid_1.new"), torn).unwrap();
            assert_eq!(
                open(directory.path()).load().unwrap(),
                BEFORE,
                "{length} bytes written"
            );
        }
        saved(directory.path(), AFTER);
        assert_eq!(open(directory.path()).load().unwrap(), AFTER);
    }

    #[test]
    fn a_damaged_file_is_renamed_and_replaced_by_the_default() {
        let directory = tempfile::tempdir().unwrap();
        saved(directory.path(), BEFORE);
        let ring_id = directory.path().join("ringid_1");
        let damaged = [vec![], vec![1], vec![1; 7], vec![1; 9], vec![0xff; 8]];
        for (number, content) in (1..).zip(damaged) {
            fs::write(&ring_id, &content).unwrap();
            let found = open(directory.path()).load().unwrap();
            assert_eq!(found, Stable::default(), "{content:?}");
            let aside = directory.path().join(format!("ringid_1.damaged-{number}"));
            assert_eq!(fs::read(aside).unwrap(), content);
        }
    }

    /// Simulates a full disk, or a process that is out of descriptors.
    #[test]
    fn a_full_disk_falls_back_to_writing_in_place() {
        let directory = tempfile::tempdir().unwrap();
        let mut store = saved(directory.path(), BEFORE);
        // Prevent writing new files.
        fs::create_dir(directory.path().join("ringid_1.new")).unwrap();
        store.write(AFTER).unwrap();
        assert_eq!(open(directory.path()).load().unwrap(), AFTER);
        let mut next = open(directory.path());
        next.load().unwrap();
        next.write(BEFORE).unwrap();
        assert_eq!(open(directory.path()).load().unwrap(), BEFORE);
    }

    #[test]
    fn a_write_error_names_the_file() {
        let directory = tempfile::tempdir().unwrap();
        // Not every file system on Windows can remove the open files of a store that has saved
        // something.
        let mut store = if cfg!(windows) {
            open(directory.path())
        } else {
            saved(directory.path(), BEFORE)
        };
        fs::remove_dir_all(directory.path()).unwrap();
        let error = store.write(AFTER).unwrap_err().to_string();
        assert!(error.contains("ringid_1: "), "{error}");
    }

    #[tokio::test]
    async fn saved_state_is_loaded() {
        let directory = tempfile::tempdir().unwrap();
        let mut store = open(directory.path());
        for stable in [BEFORE, AFTER] {
            store.save(stable).await.unwrap();
            assert_eq!(open(directory.path()).load().unwrap(), stable);
        }
    }
}
