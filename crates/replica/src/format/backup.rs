//! The file format of backups. The numbers are offsets and sizes in bytes:
//!
//! ```text
//! 0  the file's header (16)   16  the manifest, padded with zeros   504  XXH3 of these 488 bytes (8)   512  the state
//! ```

use alloc::string::String;
use core::time::Duration;

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::{FileKind, HEADER_LEN, Unreadable};
use crate::SnapshotFile;

/// The length of the padded manifest and its checksum, in bytes.
pub const MANIFEST_LEN: usize = 512 - HEADER_LEN;

/// Says what a backup holds, and where it comes from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// The replica's name.
    pub replica: String,
    /// The cluster's id; the replica's own history if it runs without a cluster.
    pub cluster: u64,
    /// The length, checksum and version of the state.
    pub state: SnapshotFile,
    /// The index of the state's last command.
    pub commands: u64,
    /// The agreed time that the state has reached.
    pub time: Duration,
    /// An upper bound for the fencing tokens that the cluster had issued.
    pub token: u64,
}

/// Returns the bytes in front of a checksum of 8 bytes, if that checksum is right.
fn verified(bytes: &[u8]) -> Option<&[u8]> {
    let (content, sum) = bytes.split_last_chunk()?;
    (xxh3_64(content).to_le_bytes() == *sum).then_some(content)
}

impl Manifest {
    /// Returns the bytes between the file's header and the state.
    ///
    /// # Panics
    /// If the name is far longer than a replica's name may be.
    pub fn encode(&self) -> [u8; MANIFEST_LEN] {
        let mut bytes = [0; MANIFEST_LEN];
        let (content, sum) = bytes.split_at_mut(MANIFEST_LEN - 8);
        postcard::to_slice(self, content).expect("a replica's name is short");
        sum.copy_from_slice(&xxh3_64(content).to_le_bytes());
        bytes
    }

    /// Reads the manifest from the first 512 bytes of a file.
    ///
    /// # Errors
    /// If the file has another format, is damaged, or is no backup.
    pub fn decode(start: &[u8]) -> Result<Self, Unreadable> {
        // Builds from before the first format had a header of 56 or 64 bytes that ended with its
        // checksum.
        if [56, 64]
            .into_iter()
            .any(|len| start.get(..len).and_then(verified).is_some())
        {
            return Err(Unreadable::Format(0));
        }
        let content = FileKind::Backup
            .content(start)?
            .get(..MANIFEST_LEN)
            .and_then(verified);
        postcard::from_bytes(content.ok_or(Unreadable::Damaged)?)
            .map_err(|_| Unreadable::Undecodable)
    }
}
