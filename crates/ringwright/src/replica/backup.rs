//! Backups: a snapshot in a file of its own.
//!
//! ```text
//!  0  "rwbackup"   8  length (8)   16  XXH3 (8)   24  version (8)   32  commands (8)   40  XXH3 of these 40 bytes (8)   48  the state
//! ```

use std::io::{self, BufReader, Write};
use std::path::Path;
use std::sync::{Arc, OnceLock};

use ringwright_replica::File as Id;
use xxhash_rust::xxh3::xxh3_64;

use super::snapshots::{BUFFER, Slot, Writer};
use super::state::DynMachine;
use crate::files;

const MAGIC: [u8; 8] = *b"rwbackup";
const HEADER_LEN: u64 = 48;

fn header(id: Id, commands: u64) -> Vec<u8> {
    let numbers = [id.len, id.sum, id.version.into(), commands].map(u64::to_le_bytes);
    let mut header = [&MAGIC, numbers.as_flattened()].concat();
    header.extend(xxh3_64(&header).to_le_bytes());
    header
}

/// Writes a snapshot to a file, which only gets its name once it is complete and was read back.
pub(super) fn write(path: &Path, snapshot: &Slot, id: Id, commands: u64) -> io::Result<()> {
    let partial = path.with_added_extension("partial");
    let write = || {
        let mut writer = Writer::new(Arc::new(Slot::File(
            partial.clone(),
            OnceLock::new(),
            Arc::new(()),
        )));
        writer.write_all(&header(id, commands))?;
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

/// Replaces a state by the one in a backup, and returns the number of its commands.
pub(super) fn read(path: &Path, state: &mut dyn DynMachine) -> io::Result<u64> {
    let file = files::open(path)?.ok_or(io::ErrorKind::NotFound)?;
    let slot = Slot::File(path.to_owned(), file.into(), Arc::new(()));
    let mut words = [[0; 8]; 6];
    slot.read_at(words.as_flattened_mut(), 0)?;
    let [_, len, sum, version, commands, _] = words.map(u64::from_le_bytes);
    let version = u32::try_from(version).unwrap_or(u32::MAX);
    let id = Id { len, sum, version };
    if header(id, commands) != words.as_flattened() || !slot.holds(id, HEADER_LEN) {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            "it is no backup of a replica, or a damaged one",
        ));
    }
    state.load_snapshot(version, commands, &mut slot.reader(HEADER_LEN, len))?;
    Ok(commands)
}
