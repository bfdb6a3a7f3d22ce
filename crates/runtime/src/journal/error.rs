//! The errors that reading or replaying a journal can have. Each names the file, and the position
//! of the damage if it is known.

use std::path::PathBuf;
use std::{fmt, io};

use ringwright_totem::ConfigError;

use super::head::FORMAT;

/// Why the rest of a journal cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("{}: {damage}", file.display())]
pub struct JournalError {
    /// The file.
    pub file: PathBuf,
    /// What is wrong with the file.
    pub damage: Damage,
}

/// What is wrong with a part of a journal.
#[derive(Debug)]
#[non_exhaustive]
pub enum Damage {
    /// The file cannot be read at all.
    Io(io::Error),
    /// The file does not begin with a journal's first line.
    NotAJournal,
    /// This version does not support the format.
    Format {
        /// The number of the file's format.
        format: u32,
        /// The version of ringwright that wrote the file.
        version: String,
    },
    /// A record differs from what was written.
    Record {
        /// Offset of the record in the file, in bytes.
        offset: usize,
        /// The number of the record. The head is record 0.
        number: u64,
        /// Description of the damage.
        why: String,
    },
    /// The node can't start with the recorded configuration.
    Config(ConfigError),
    /// The snapshot does not describe a node of this version.
    Snapshot {
        /// The version of ringwright that wrote the snapshot.
        version: String,
        /// Description of the damage.
        why: String,
    },
    /// The replayed node refused an input that the recorded node accepted.
    Refused {
        /// Number of the input since the node's start, counted from 1.
        input: u64,
        /// The version of ringwright that recorded the input.
        version: String,
        /// Why the input was refused.
        why: String,
    },
}

impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Io(error) => error.fmt(f),
            Self::NotAJournal => f.write_str("not a journal"),
            Self::Format { format, version } => write!(
                f,
                "a journal of format {format}, written by ringwright {version}; this version, {}, reads format {FORMAT}",
                env!("CARGO_PKG_VERSION")
            ),
            Self::Record {
                offset,
                number,
                why,
            } => write!(f, "byte {offset}, record {number}: {why}"),
            Self::Config(error) => write!(f, "the recorded node cannot start: {error}"),
            Self::Snapshot { version, why } => write!(
                f,
                "ringwright {} cannot read the snapshot, which version {version} wrote: {why}; \
                 replay it with that version",
                env!("CARGO_PKG_VERSION")
            ),
            Self::Refused {
                input,
                version,
                why,
            } => write!(
                f,
                "input {input} is refused ({why}), although ringwright {version}, which recorded it, accepted it"
            ),
        }
    }
}
