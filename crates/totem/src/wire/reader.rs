//! Decodes little-endian integers, ids and lists from untrusted bytes. Every decoder of a frame or
//! a message reads through this module, so a short input is an error and never a panic.

use super::Malformed;
use crate::{NodeId, RingId};

/// A cursor over bytes that checks every read.
#[derive(Clone, Debug)]
pub struct Reader<'a> {
    /// The length of the whole input, in bytes.
    whole: usize,
    /// The bytes that haven't been read yet.
    rest: &'a [u8],
}

impl<'a> Reader<'a> {
    /// Creates a reader at the start of `bytes`.
    #[must_use]
    pub fn new(bytes: &'a [u8]) -> Self {
        Self {
            whole: bytes.len(),
            rest: bytes,
        }
    }

    /// Returns the remaining bytes.
    #[must_use]
    pub fn rest(&self) -> &'a [u8] {
        self.rest
    }

    /// Reads the next `n` bytes.
    pub fn take(&mut self, n: usize) -> Result<&'a [u8], Malformed> {
        let (head, rest) = self.rest.split_at_checked(n).ok_or(Malformed::Truncated {
            need: n,
            have: self.rest.len(),
        })?;
        self.rest = rest;
        Ok(head)
    }

    /// Skips `n` bytes.
    pub fn skip(&mut self, n: usize) -> Result<(), Malformed> {
        self.take(n).map(|_| ())
    }

    /// Returns an error if bytes are left.
    pub fn end(&self) -> Result<(), Malformed> {
        if self.rest.is_empty() {
            return Ok(());
        }
        let expected = self.whole.saturating_sub(self.rest.len());
        Err(Malformed::Length {
            have: self.whole,
            expected,
        })
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], Malformed> {
        let (head, rest) = self.rest.split_first_chunk().ok_or(Malformed::Truncated {
            need: N,
            have: self.rest.len(),
        })?;
        self.rest = rest;
        Ok(*head)
    }

    /// Reads one byte.
    pub fn u8(&mut self) -> Result<u8, Malformed> {
        self.array().map(u8::from_le_bytes)
    }

    /// Reads two bytes.
    pub fn u16(&mut self) -> Result<u16, Malformed> {
        self.array().map(u16::from_le_bytes)
    }

    /// Reads four bytes.
    pub fn u32(&mut self) -> Result<u32, Malformed> {
        self.array().map(u32::from_le_bytes)
    }

    /// Reads four bytes and skips four bytes of padding.
    pub fn padded_u32(&mut self) -> Result<u32, Malformed> {
        let value = self.u32()?;
        self.skip(4)?;
        Ok(value)
    }

    /// Reads four bytes, signed.
    pub fn i32(&mut self) -> Result<i32, Malformed> {
        self.array().map(i32::from_le_bytes)
    }

    /// Reads eight bytes.
    pub fn u64(&mut self) -> Result<u64, Malformed> {
        self.array().map(u64::from_le_bytes)
    }

    /// Reads a node id, 4 bytes.
    pub fn node(&mut self) -> Result<NodeId, Malformed> {
        self.u32().map(NodeId)
    }

    /// Reads a ring id, 12 bytes.
    pub fn ring(&mut self) -> Result<RingId, Malformed> {
        Ok(RingId {
            rep: self.node()?,
            seq: self.u64()?,
        })
    }

    /// Reads a four-byte count of at most `max`.
    pub fn count(&mut self, field: &'static str, max: usize) -> Result<usize, Malformed> {
        let value = self.u32()?;
        match usize::try_from(value) {
            Ok(count) if count <= max => Ok(count),
            _ => Err(Malformed::OutOfRange {
                field,
                value: value.into(),
                max: u64::try_from(max).unwrap_or(u64::MAX),
            }),
        }
    }

    /// Reads `n` node ids.
    pub fn nodes(&mut self, n: usize) -> Result<alloc::vec::Vec<NodeId>, Malformed> {
        (0..n).map(|_| self.node()).collect()
    }
}
