//! The file format of backups, which [`Replica::backup`](super::Replica::backup) writes and
//! [`Replication::restore`](super::Replication::restore) reads. A backup is a snapshot with a header. The numbers are offsets and sizes in
//! bytes:
//!
//! ```text
//!  0  "rwbackup"   8  length (8)   16  XXH3 (8)   24  version (8)   32  commands (8)   40  token (8)
//! 48  agreed time in nanoseconds (8)   56  XXH3 of these 56 bytes (8)   64  the state
//! ```

use std::io::{self, BufReader, Write};
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use ringwright_replica::SnapshotFile as Id;
use ringwright_runtime::files;
use xxhash_rust::xxh3::xxh3_64;

use super::snapshots::{BUFFER, Slot, Writer};
use super::state::DynMachine;

/// The first bytes of a backup.
const MAGIC: [u8; 8] = *b"rwbackup";
/// The length of the header, in bytes.
const HEADER_LEN: u64 = 64;

/// The facts that a backup's header has besides the snapshot's checksum.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Content {
    /// The number of commands in the state.
    pub(super) commands: u64,
    /// An upper bound for the fencing tokens that the backup's cluster had issued.
    pub(super) token: u64,
    /// The agreed time that the state has reached.
    pub(super) time: Duration,
}

fn header(
    id: Id,
    Content {
        commands,
        token,
        time,
    }: Content,
) -> Vec<u8> {
    let nanos = u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
    let numbers = [id.len, id.sum, id.version.into(), commands, token, nanos].map(u64::to_le_bytes);
    let mut header = [&MAGIC, numbers.as_flattened()].concat();
    header.extend(xxh3_64(&header).to_le_bytes());
    header
}

/// Copies a snapshot into a backup file. The file only gets its final name once it is complete and has been verified.
pub(super) fn write(path: &Path, snapshot: &Slot, id: Id, content: Content) -> io::Result<()> {
    let partial = path.with_added_extension("partial");
    let write = || {
        let mut writer = Writer::new(Arc::new(Slot::File(
            partial.clone(),
            OnceLock::new(),
            Arc::new(()),
        )));
        writer.write_all(&header(id, content))?;
        io::copy(
            &mut BufReader::with_capacity(BUFFER, snapshot.reader(0, id.len)),
            &mut writer,
        )?;
        writer.finish(id.version)?;
        if !writer.slot.holds(id, HEADER_LEN) {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "the copy differs from the snapshot",
            ));
        }
        files::publish(&partial, path)
    };
    write().inspect_err(|_| drop(files::remove(&partial)))
}

/// Replaces `state` by the state in a backup. Returns `None` if there is no such file.
pub(super) fn read(path: &Path, state: &mut dyn DynMachine) -> io::Result<Option<Content>> {
    let Some(file) = files::open(path)? else {
        return Ok(None);
    };
    let slot = Slot::File(path.to_owned(), file.into(), Arc::new(()));
    let mut words = [[0; 8]; 8];
    slot.read_at(words.as_flattened_mut(), 0)?;
    let [_, len, sum, version, commands, token, nanos, _] = words.map(u64::from_le_bytes);
    let time = Duration::from_nanos(nanos);
    let content = Content {
        commands,
        token,
        time,
    };
    let version = u32::try_from(version).unwrap_or(u32::MAX);
    let id = Id { len, sum, version };
    if header(id, content) != words.as_flattened() || !slot.holds(id, HEADER_LEN) {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            "the file is not a replica's backup, or it is damaged",
        ));
    }
    state.load_snapshot(version, commands, &mut slot.reader(HEADER_LEN, len))?;
    Ok(Some(content))
}
