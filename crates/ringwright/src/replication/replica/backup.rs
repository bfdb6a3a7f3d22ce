//! Writes the files of [`Replica::backup`](super::Replica::backup), and reads them for
//! [`ReplicaBuilder::restore`](super::ReplicaBuilder::restore).
//! [`ringwright_replica::format::backup`] describes the bytes.

use std::io::{self, BufReader, Write};
use std::path::Path;
use std::sync::Arc;

use ringwright_replica::format::backup::{MANIFEST_LEN, Manifest};
use ringwright_replica::format::{FileKind, HEADER_LEN, Unreadable};
use ringwright_runtime::{files, host};

use super::snapshots::{BUFFER, Slot, Writer};
use super::state::DynMachine;

/// The offset of the state, after the file's header.
const STATE: u64 = MANIFEST_LEN as u64;

/// Copies a snapshot into a backup file. The file only gets its final name once it is complete and
/// has been verified.
pub(super) fn write(path: &Path, snapshot: &Slot, manifest: &Manifest) -> io::Result<()> {
    // Two backups to one path may be written at the same time.
    let (partial, id) = (
        path.with_added_extension(format!("partial-{:x}", host::unique())),
        manifest.state,
    );
    let write = || {
        let mut writer = Writer::to_file(partial.clone(), FileKind::Backup);
        writer.write_all(&manifest.encode())?;
        io::copy(
            &mut BufReader::with_capacity(BUFFER, snapshot.reader(0, id.len)),
            &mut writer,
        )?;
        writer.finish(id.version)?;
        if !writer.slot.holds(id, STATE) {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "the copy differs from the snapshot",
            ));
        }
        files::publish(&partial, path)
    };
    write().inspect_err(|_| drop(files::remove(&partial)))
}

/// A backup whose checksums are right.
pub(super) struct Backup {
    /// What the backup holds.
    pub(super) manifest: Manifest,
    /// The file.
    slot: Slot,
}

impl Backup {
    /// Opens a backup of the replica with this name. Returns `None` if there is no such file.
    pub(super) fn open(path: &Path, name: &str) -> io::Result<Option<Self>> {
        let Some(file) = files::open(path)? else {
            return Ok(None);
        };
        let invalid = |why: String| {
            io::Error::new(
                io::ErrorKind::InvalidData,
                format!("cannot restore this backup: {why}"),
            )
        };
        let manifest = Manifest::decode(&file.read_start(HEADER_LEN + MANIFEST_LEN)?)
            .map_err(|why| invalid(why.to_string()))?;
        let Manifest {
            replica, cluster, ..
        } = &manifest;
        if replica != name {
            return Err(invalid(format!(
                "it holds the replica {replica:?} of cluster {cluster:016x}, and not {name:?}"
            )));
        }
        let slot = Slot::File(path.to_owned(), file.into(), Arc::new(()));
        if !slot.holds(manifest.state, STATE) {
            return Err(invalid(Unreadable::Damaged.to_string()));
        }
        Ok(Some(Self { manifest, slot }))
    }

    /// Replaces `state` by the state in the backup.
    pub(super) fn load(&self, state: &mut dyn DynMachine) -> io::Result<()> {
        let Manifest {
            state: id,
            commands,
            ..
        } = self.manifest;
        state.load_snapshot(id.version, commands, &mut self.slot.reader(STATE, id.len))
    }
}
