//! A journal of a node's timed inputs, kept in files, so that its past can be replayed.
//!
//! A node depends only on its timed inputs: [`Journal`] records them while the node runs, and
//! `ringwright-explain` feeds them to the same core, which then behaves the same. Outputs are not
//! stored; instead, an occasional [`Checkpoint`] holds a digest of them, which shows whether and
//! where a replay diverges.
//!
//! A journal is a sequence of **parts**, files of a bounded size, of which the oldest are deleted.
//! Each part can be replayed by itself: it begins with the node's start, or with a snapshot of the
//! running node. Its format:
//!
//! ```text
//! ringwright journal FORMAT VERSION⏎       a line of text: the format's number and the version that wrote it
//! record …                                 the first is a Head, the second a Start or a Snapshot
//!
//! kind      u8
//! length    varint, of the body
//! check     u8, of kind and length, so that a damaged length is detected
//! body      after the head: varint, nanoseconds since the previous record; then the contents by kind
//! checksum  u32, little endian: XXH3 of the record, seeded with the previous record's checksum
//! ```
//!
//! | kind | body |
//! |---|---|
//! | 0 head | CBOR of [`Head`] |
//! | 1 start | CBOR of [`Start`] |
//! | 2 snapshot | CBOR of `Stack` |
//! | 3 datagram | its bytes |
//! | 4 datagram | its difference from the last short one with the same fourth byte, a frame's type: see `delta` |
//! | 5 timeout | nothing |
//! | 6 input | CBOR of any other `Input` of the ring, or of another kind of `Request` |
//! | 7 checkpoint | CBOR of [`Checkpoint`] |
//! | 8 host | CBOR of [`HostEvent`] |
//! | 9 end | the reason, as text |
//!
//! Each checksum depends on all earlier records, so a missing, repeated or misplaced record is
//! always detected. A record cut off by a crash, or zeros left by the file system, is a torn tail:
//! reported and ignored. Any other damage is an error with its position.

pub mod chain;
pub mod delta;
mod digest;
mod error;
mod files;
mod head;
pub mod opening;
mod part;
mod recorder;

pub use crate::optional::HostEvent;
pub use digest::Digest;
pub use error::{Damage, JournalError};
pub use files::{JOURNAL_SIZE_DEFAULT, JOURNAL_SIZE_MIN, parts};
pub use head::{Checkpoint, Continuation, FORMAT, Head, Record, Start};
pub use part::{PartWriter, cbor, kind, part_with_records};
pub use recorder::Journal;
