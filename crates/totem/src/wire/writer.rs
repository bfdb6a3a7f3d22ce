//! Encodes little-endian integers, ids and lists into a growing buffer. Every encoder of a frame or
//! a message writes through this module.

use bytes::{BufMut, Bytes, BytesMut};

use super::header::{HEADER_LEN, Header, Kind};
use crate::{NodeId, RingId};

/// An encoder with preallocated capacity.
#[derive(Debug)]
pub struct Writer {
    /// The bytes that have been written so far.
    buf: BytesMut,
}

impl Writer {
    /// Creates an empty buffer with room for `capacity` bytes.
    #[must_use]
    pub fn with_capacity(capacity: usize) -> Self {
        Self {
            buf: BytesMut::with_capacity(capacity),
        }
    }

    /// Continues writing to an existing buffer.
    pub(super) fn within(buf: BytesMut) -> Self {
        Self { buf }
    }

    pub(super) fn into_buffer(self) -> BytesMut {
        self.buf
    }

    /// Creates a frame buffer, writes the header and reserves room for `body` more bytes.
    #[must_use]
    pub(super) fn frame(kind: Kind, header: Header, body: usize) -> Self {
        let mut w = Self::with_capacity(HEADER_LEN.saturating_add(body));
        header.encode(kind, &mut w);
        w
    }

    /// Appends one byte.
    pub fn u8(&mut self, v: u8) -> &mut Self {
        self.buf.put_u8(v);
        self
    }

    /// Appends two bytes.
    #[inline]
    pub fn u16(&mut self, v: u16) -> &mut Self {
        self.buf.put_u16_le(v);
        self
    }

    /// Appends four bytes.
    #[inline]
    pub fn u32(&mut self, v: u32) -> &mut Self {
        self.buf.put_u32_le(v);
        self
    }

    /// Appends four bytes and four zeros.
    #[inline]
    pub fn padded_u32(&mut self, v: u32) -> &mut Self {
        self.u64(v.into())
    }

    /// Appends four bytes, signed.
    pub fn i32(&mut self, v: i32) -> &mut Self {
        self.buf.put_i32_le(v);
        self
    }

    /// Appends eight bytes.
    #[inline]
    pub fn u64(&mut self, v: u64) -> &mut Self {
        self.buf.put_u64_le(v);
        self
    }

    /// Appends a node id, 4 bytes.
    pub fn node(&mut self, v: NodeId) -> &mut Self {
        self.u32(v.0)
    }

    /// Appends a ring id, 12 bytes.
    pub fn ring(&mut self, v: RingId) -> &mut Self {
        self.node(v.rep).u64(v.seq)
    }

    /// Appends node ids without a count.
    pub fn nodes(&mut self, v: &[NodeId]) -> &mut Self {
        for &node in v {
            self.node(node);
        }
        self
    }

    /// Appends the length of a list as four bytes.
    ///
    /// # Panics
    /// If the list has 2³² entries or more; no list here does.
    #[inline]
    pub fn count(&mut self, n: usize) -> &mut Self {
        self.u32(u32::try_from(n).expect("lists are shorter than 2^32"))
    }

    /// Appends a length of at most 65535 as two bytes.
    ///
    /// # Panics
    /// If `n` is larger; callers must not pass such lists and pieces.
    #[inline]
    pub fn short_count(&mut self, n: usize) -> &mut Self {
        self.u16(u16::try_from(n).expect("the length is below 2^16"))
    }

    /// Appends raw bytes.
    #[inline]
    pub fn bytes(&mut self, v: &[u8]) -> &mut Self {
        self.buf.put_slice(v);
        self
    }

    /// Appends `n` zero bytes.
    #[inline]
    pub fn zeros(&mut self, n: usize) -> &mut Self {
        // Short padding is copied from an array, which the compiler inlines if `n` is a constant.
        match [0; 8].get(..n) {
            Some(padding) => self.buf.put_slice(padding),
            None => self.buf.put_bytes(0, n),
        }
        self
    }

    /// Returns the number of bytes written.
    #[must_use]
    pub fn len(&self) -> usize {
        self.buf.len()
    }

    /// Returns true if nothing has been written yet.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.buf.is_empty()
    }

    /// Returns the written bytes.
    #[must_use]
    pub fn finish(self) -> Bytes {
        self.buf.freeze()
    }
}
