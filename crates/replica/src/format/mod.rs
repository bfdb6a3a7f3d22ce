//! Every type that replicas store or send, and the layouts of their files. No other type's layout
//! is a format.
//!
//! Values are encoded with postcard, which names neither fields nor variants. So any change of
//! these types needs a new [`FORMAT`]. The same number covers the module `format` of
//! `ringwright-replica`, whose types travel in the registry's commands and snapshots. The tests
//! compare both modules with their recorded layouts.

pub mod backup;
pub mod log_file;
pub(crate) mod message;
pub(crate) mod packet;
pub(crate) mod stored;

use core::fmt;

use xxhash_rust::xxh3::xxh3_64;

/// The format in which this release writes files and datagrams.
pub const FORMAT: u8 = 2;

/// The length of a [file's header](FileKind::header), in bytes.
pub const HEADER_LEN: usize = 16;

/// Why a file can't be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unreadable {
    /// The file is intact, but has this format; 0 for a build from before the first format.
    Format(u8),
    /// The file is intact and claims this release's format, but has other content.
    Undecodable,
    /// The file is damaged, or is of another kind.
    Damaged,
}

impl fmt::Display for Unreadable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Format(0) => {
                f.write_str("it has no format version, so it is from before ringwright 0.1")?;
            }
            Self::Format(format) => write!(f, "it has format {format}")?,
            Self::Undecodable => f.write_str("it is intact, but has records of another build")?,
            Self::Damaged => return f.write_str("it is damaged, or is another kind of file"),
        }
        write!(
            f,
            ", and this release of ringwright reads format {FORMAT}. Nothing was changed: use the release that has written it"
        )
    }
}

impl core::error::Error for Unreadable {}

/// The kinds of file besides the log. In all formats, each begins with 8 bytes for its kind, one
/// byte for its format, and 7 bytes of the XXH3 of these 9 bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileKind {
    /// The program's state follows. The log has its length, its checksum and its version.
    Snapshot,
    /// See [`backup`].
    Backup,
    /// The reason follows, as text, why the log must not be opened again.
    Stopped,
    /// Nothing follows. Only the file's modification time matters.
    Tripwire,
}

impl FileKind {
    /// Returns the first bytes of such a file.
    pub fn header(self) -> [u8; HEADER_LEN] {
        self.header_in(FORMAT)
    }

    fn header_in(self, format: u8) -> [u8; HEADER_LEN] {
        let mut header = [format; HEADER_LEN];
        header[..8].copy_from_slice(match self {
            Self::Snapshot => b"rwsnapsh",
            Self::Backup => b"rwbackup",
            Self::Stopped => b"rwhalted",
            Self::Tripwire => b"rwtripwi",
        });
        let sum = xxh3_64(&header[..9]).to_le_bytes();
        header[9..].copy_from_slice(&sum[..7]);
        header
    }

    /// Returns the bytes after a file's header.
    ///
    /// # Errors
    /// If the bytes don't begin with this kind's header in this release's format.
    pub fn content(self, bytes: &[u8]) -> Result<&[u8], Unreadable> {
        let format = *bytes.get(8).ok_or(Unreadable::Damaged)?;
        let content = bytes
            .strip_prefix(&self.header_in(format))
            .ok_or(Unreadable::Damaged)?;
        (format == FORMAT)
            .then_some(content)
            .ok_or(Unreadable::Format(format))
    }
}

#[cfg(test)]
mod tests {
    use serde_reflection::{Tracer, TracerConfig};

    use super::*;

    /// A new enum has to be listed here, or the tracer reports it as incomplete.
    #[test]
    fn the_types_have_their_recorded_layout() {
        let mut tracer = Tracer::new(TracerConfig::default());
        tracer.trace_simple_type::<stored::LogCondition>().unwrap();
        tracer.trace_simple_type::<stored::Doubt>().unwrap();
        tracer.trace_simple_type::<stored::EntryKind>().unwrap();
        tracer.trace_simple_type::<stored::Change>().unwrap();
        tracer.trace_simple_type::<stored::Condition>().unwrap();
        tracer.trace_simple_type::<stored::Answer>().unwrap();
        tracer.trace_simple_type::<message::Message>().unwrap();
        tracer.trace_simple_type::<message::Request>().unwrap();
        tracer.trace_simple_type::<message::TermMessage>().unwrap();
        tracer.trace_simple_type::<message::SignalKind>().unwrap();
        tracer.trace_simple_type::<message::Purpose>().unwrap();
        tracer.trace_simple_type::<message::Consent>().unwrap();
        tracer.trace_simple_type::<message::Piece>().unwrap();
        tracer.trace_simple_type::<packet::Lane>().unwrap();
        tracer.trace_simple_type::<packet::Body>().unwrap();
        tracer.trace_simple_type::<stored::Record>().unwrap();
        tracer.trace_simple_type::<packet::Frame>().unwrap();
        tracer.trace_simple_type::<backup::Manifest>().unwrap();
        let lines = tracer
            .registry()
            .unwrap()
            .into_iter()
            .map(|(name, layout)| std::format!("{name}: {layout:?}"));
        let layout = lines
            .collect::<std::vec::Vec<_>>()
            .join("\n")
            .replace("Named { name: ", "{ ")
            .replace(", value:", "");
        assert!(
            layout == include_str!("layout-2.txt").trim_end(),
            "anything but a new name needs a new format:\n{layout}"
        );
    }
}
