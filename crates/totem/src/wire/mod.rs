//! Totem wire format, one file per frame type.
//!
//! All integers are little-endian; frames from big-endian senders are recognised and rejected.
//! Lengths and counts are checked before use.
#![deny(
    clippy::indexing_slicing,
    clippy::arithmetic_side_effects,
    clippy::as_conversions
)]

mod arena;
mod commit;
mod header;
mod hold;
mod join;
mod mcast;
mod merge;
pub mod packet;
mod reader;
mod sender_lease;
pub mod service;
mod token;
mod writer;

use core::fmt;

use bytes::Bytes;

pub use arena::Arena;
pub use commit::{Commit, CommitEntry};
pub use header::{HEADER_LEN, Header, Kind, MAGIC, VERSION};
pub use hold::{Extension, HoldCancel};
pub use join::{Join, Observations};
pub use mcast::{ENCAPSULATED, MCAST_HEADER_LEN, Mcast, NORMAL};
pub use merge::MergeDetect;
pub use reader::Reader;
pub use sender_lease::SenderLease;
pub use token::{RTR_MAX, RetransmitRequest, Token};
pub use writer::Writer;

/// Maximum number of nodes in a corosync ring and in a list of a frame.
pub const NODES_MAX: usize = 384;
/// The largest datagram that corosync accepts.
pub const DATAGRAM_MAX: usize = 65536;

/// A decoded datagram.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Frame {
    /// The ORF token, type 0.
    Token(Token),
    /// A sequenced message, type 1.
    Mcast(Mcast),
    /// A representative's announcement to other rings, type 2.
    MergeDetect(MergeDetect),
    /// A proposal of members, or a leave, type 3.
    Join(Join),
    /// The token that forms a ring, type 4.
    Commit(Commit),
    /// A request that the representative release the token which it holds on an idle ring, type 5.
    HoldCancel(HoldCancel),
}

impl Frame {
    /// Decodes a datagram; the payload of an [`Mcast`] shares its memory.
    ///
    /// Unknown trailing bytes are ignored, as in corosync. The payload of an MCAST extends to the
    /// end of the datagram.
    ///
    /// # Errors
    ///
    /// Returns [`Malformed`] if the datagram is too short, belongs to another protocol, or has a
    /// field out of range.
    pub fn decode(datagram: &Bytes) -> Result<Self, Malformed> {
        let mut r = Reader::new(datagram);
        let (kind, header) = Header::decode(&mut r)?;
        Ok(match kind {
            Kind::Token => Self::Token(Token::decode(header, &mut r)?),
            Kind::Mcast => Self::Mcast(Mcast::decode(header, &mut r, datagram)?),
            Kind::MergeDetect => Self::MergeDetect(MergeDetect::decode(header, &mut r)?),
            Kind::Join => Self::Join(Join::decode(header, &mut r)?),
            Kind::Commit => Self::Commit(Commit::decode(header, &mut r)?),
            Kind::HoldCancel => Self::HoldCancel(HoldCancel::decode(header, &mut r)?),
        })
    }

    /// Encodes the frame for [`Frame::decode`].
    #[must_use]
    pub fn encode(&self) -> Bytes {
        match self {
            Self::Token(frame) => frame.encode(),
            Self::Mcast(frame) => frame.encode(),
            Self::MergeDetect(frame) => frame.encode(),
            Self::Join(frame) => frame.encode(),
            Self::Commit(frame) => frame.encode(),
            Self::HoldCancel(frame) => frame.encode(),
        }
    }

    /// Returns the frame type.
    #[must_use]
    pub fn kind(&self) -> Kind {
        match self {
            Self::Token(_) => Kind::Token,
            Self::Mcast(_) => Kind::Mcast,
            Self::MergeDetect(_) => Kind::MergeDetect,
            Self::Join(_) => Kind::Join,
            Self::Commit(_) => Kind::Commit,
            Self::HoldCancel(_) => Kind::HoldCancel,
        }
    }
}

/// Error for malformed bytes from a peer. They are counted and dropped; the caller isn't at fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Malformed {
    /// The data ends too early.
    #[error("truncated: the next field needs {need} bytes, {have} are left")]
    Truncated {
        /// Bytes needed for the next field.
        need: usize,
        /// Bytes remaining.
        have: usize,
    },
    /// The data belongs to another protocol.
    #[error("foreign: {0}")]
    Foreign(Foreign),
    /// A Totem frame with another protocol version; ours is 3.
    #[error("totem version {0}, expected {VERSION}")]
    Version(u8),
    /// An unknown frame type.
    #[error("unknown frame type {0}")]
    Type(u8),
    /// A field's value is out of range.
    #[error("{field} is {value}, more than {max}")]
    OutOfRange {
        /// The field's name.
        field: &'static str,
        /// The value found; negative numbers appear as large ones.
        value: u64,
        /// The largest allowed value.
        max: u64,
    },
    /// The lengths in the data do not match its total length.
    #[error("{have} bytes, but the lengths add up to {expected}")]
    Length {
        /// Actual number of bytes.
        have: usize,
        /// Number of bytes according to the lengths.
        expected: usize,
    },
}

/// Probable origin of foreign bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Foreign {
    /// A big-endian Totem sender.
    BigEndian,
    /// corosync 2.2.
    Corosync22,
    /// corosync 2.3 or later 2.x.
    Corosync23,
    /// A knet packet, or corosync 1.x.
    Knet,
    /// corosync 1.x (or openais).
    Corosync1,
    /// Unknown or encrypted.
    Unknown,
}

impl fmt::Display for Foreign {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::BigEndian => "a big-endian totem sender",
            Self::Corosync22 => "corosync 2.2",
            Self::Corosync23 => "corosync 2.3 or later 2.x",
            Self::Knet => "knet (or corosync 1.x)",
            Self::Corosync1 => "corosync 1.x",
            Self::Unknown => "unknown or encrypted bytes",
        })
    }
}
