//! The outputs of a [`Replica`](crate::Replica): the disk writes and work on the program's state
//! that its caller has to carry out, and the answers and warnings that it reports.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::fmt;

use bytes::Bytes;
use ringwright_map::NodeId;

#[cfg(doc)]
use crate::Replica;
use crate::format::stored::{Record, SnapshotFile};
use crate::{Answer, Apply, Compaction, Failure, Voters};

/// Something that the caller must do, in order. The caller keeps each [`SnapshotFile`] as long as
/// [`Replica::files`] lists it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Output {
    /// Store this record, then call [`Replica::on_saved`]. Several records may be stored together,
    /// in order.
    Save {
        /// Number of the record.
        id: u64,
        /// The record.
        record: Record,
    },
    /// [Run](Apply::run) these commands on the state, then call [`Replica::on_applied`]. The next
    /// ones come after that call.
    ///
    /// This output, [`Output::Compact`], [`Output::Digest`], [`Output::Load`] and [`Output::Read`]
    /// must reach the state in their order.
    Apply(Box<Apply>),
    /// Make a snapshot, then call [`Replica::on_compacted`]. Commands go on meanwhile.
    Compact(Box<Compaction>),
    /// Compute a digest of the state as it is now, then call [`Replica::on_digested`]. Commands go
    /// on meanwhile. As for a snapshot, the caller may use a copy of the state.
    Digest(Box<Compaction>),
    /// Replace the state by the one in this file, then call [`Replica::on_loaded`]. No command is
    /// applied meanwhile.
    Load {
        /// The snapshot.
        file: SnapshotFile,
        /// The number of commands in it.
        commands: u64,
    },
    /// Read a part of a snapshot for another member, then call [`Replica::on_part_read`].
    ReadPart(Part),
    /// Store a part of another member's snapshot, then call [`Replica::on_part_written`]. Parts
    /// come in order, from offset 0. After the last one, compare the checksum and make the file
    /// durable.
    WritePart {
        /// The snapshot.
        file: SnapshotFile,
        /// The number of its bytes before these.
        offset: u64,
        /// The part.
        bytes: Bytes,
    },
    /// Write to the *archive*, then call [`Replica::on_archived`]. That temporary file has old
    /// entries for members that are catching up. It needs no sync, and can be removed whenever
    /// [`Replica::has_archive`] is false.
    WriteArchive {
        /// The position in the file, in bytes.
        offset: u64,
        /// The bytes.
        bytes: Bytes,
    },
    /// Read from the archive, then call [`Replica::on_archive_read`].
    ReadArchive(ArchivePart),
    /// A command of this process has ended.
    Answer {
        /// Number of the command: see [`Replica::command`].
        number: u64,
        /// What has come of it.
        answer: Answer,
    },
    /// The state now has everything that was committed when this read was requested: see
    /// [`Replica::read`].
    Read(u64),
    /// A change of the voters is committed.
    Voters(Voters),
    /// A command wasn't applied.
    Failed(CommandExcerpt, Failure),
    /// A command has had a different effect on another member, so `apply` isn't deterministic, or a
    /// state is damaged.
    Differs {
        /// The other member.
        node: u32,
        /// The first command with another reply, or the last one before the states were compared.
        command: CommandExcerpt,
        /// The index of the last command after which no difference was seen.
        equal: u64,
    },
    /// The given member needs a snapshot, but gets none from this member, whose state differs from
    /// another member's state.
    NoDonor(u32),
    /// The state has commands that the other members haven't agreed on, for example after damage
    /// that went unnoticed. The next record drops the log, so keep a copy of the log. Pending
    /// commands get [`Answer::Unknown`].
    Diverged,
    /// The given member has the log of another cluster. The two replicas ignore each other.
    Unrelated(u32),
    /// This replica can't go on: end it, and keep its log.
    Stop(Stop),
}

/// A part of a snapshot that another member has asked for.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Part {
    /// The snapshot.
    pub file: SnapshotFile,
    /// The number of its bytes before the part.
    pub offset: u64,
    /// The length of the part in bytes.
    pub len: usize,
    /// The member that has asked for the part.
    pub(crate) to: u32,
    /// The number of that member's request.
    pub(crate) fetch: u64,
}

/// A part of the archive that another member has asked for.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct ArchivePart {
    /// The position in the file, in bytes.
    pub offset: u64,
    /// The length of the part in bytes.
    pub len: usize,
    /// The member that has asked for the part.
    pub(crate) to: u32,
    /// The number of that member's request.
    pub(crate) fetch: u64,
}

/// Identifies a command that has failed or has had different effects, for a log line.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub struct CommandExcerpt {
    /// The command's index among all commands, from 1.
    pub index: u64,
    /// The node that issued the command; 0 if only the index is known.
    pub node: NodeId,
    /// The command's first bytes.
    pub start: Vec<u8>,
}

impl fmt::Display for CommandExcerpt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { index, node, start } = self;
        if node.0 == 0 && start.is_empty() {
            return write!(f, "command {index}");
        }
        write!(
            f,
            "command {index} from node {node} (\"{}\")",
            start.escape_ascii()
        )
    }
}

/// Why a replica can't go on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Stop {
    /// Another disk was started with this node's id, and the voters have agreed to retire this
    /// disk.
    Retired,
    /// The other nodes went on without this disk: an operator has recovered the cluster.
    ShutOut,
    /// This version of the state is in force, and the program only knows earlier versions.
    Outdated(u32),
}

impl fmt::Display for Stop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Retired => {
                "its disk is retired, because another disk has replaced it under the same node id"
            }
            Self::Outdated(version) => return write!(f, "its state has version {version}, which this release of the program doesn't know"),
            Self::ShutOut => "an operator has forced other nodes to go on without it",
        })
    }
}
