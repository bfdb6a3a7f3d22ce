//! An arena for buffers that are written once and then shared, such as encoded datagrams. It saves
//! an allocation for each message.

use alloc::collections::VecDeque;

use bytes::{Bytes, BytesMut};

use super::Writer;

/// Chunk size in bytes. This is the most memory that a small, long-lived slice can keep allocated.
const CHUNK: usize = 64 << 10;

/// Maximum number of full chunks kept for reuse.
const SPENT_MAX: usize = 16;

/// Allocates from 64 KiB chunks that are reused once unreferenced, so that messages need no
/// allocation in the steady state. Larger buffers are allocated separately.
#[derive(Debug, Default)]
pub struct Arena {
    /// The unused rest of the chunk that is being filled.
    current: BytesMut,
    /// Full chunks that may still be referenced, oldest first.
    spent: VecDeque<BytesMut>,
}

impl Arena {
    /// Copies `bytes`.
    pub fn copy(&mut self, bytes: &[u8]) -> Bytes {
        let mut w = self.writer(bytes.len());
        w.bytes(bytes);
        self.finish(w)
    }

    /// Returns a writer with room for `capacity` bytes. Pass it to [`Arena::finish`] when done.
    pub fn writer(&mut self, capacity: usize) -> Writer {
        if capacity > CHUNK {
            return Writer::with_capacity(capacity);
        }
        if self.current.capacity() < capacity && !self.current.try_reclaim(CHUNK) {
            self.switch_chunk();
        }
        Writer::within(core::mem::take(&mut self.current))
    }

    /// Returns the written bytes.
    pub fn finish(&mut self, w: Writer) -> Bytes {
        let written = w.into_buffer();
        if written.capacity() > CHUNK {
            return written.freeze();
        }
        self.current = written;
        self.current.split().freeze()
    }

    /// Switches to a chunk that is no longer referenced, or to a new one.
    fn switch_chunk(&mut self) {
        let free = self
            .spent
            .iter_mut()
            .position(|chunk| chunk.try_reclaim(CHUNK));
        let next = free.and_then(|index| self.spent.remove(index));
        let next = next.unwrap_or_else(|| BytesMut::with_capacity(CHUNK));
        self.spent
            .push_back(core::mem::replace(&mut self.current, next));
        if self.spent.len() > SPENT_MAX {
            self.spent.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;
    use alloc::vec::Vec;

    use super::*;

    #[test]
    fn unreferenced_chunk_is_reused() {
        let mut arena = Arena::default();
        let first = arena.copy(&[1; 100]);
        let place = first.as_ptr();
        let kept: Vec<_> = (0..CHUNK / 1000).map(|_| arena.copy(&[2; 1000])).collect();
        assert_eq!(first[..], [1; 100], "the next chunk is another");
        drop((first, kept));
        let again: Vec<_> = (0..2 * CHUNK / 1000)
            .map(|_| arena.copy(&[3; 1000]).as_ptr())
            .collect();
        assert!(again.contains(&place));
    }

    #[test]
    fn large_buffers_are_supported() {
        let mut arena = Arena::default();
        for len in [1, CHUNK, 0, 3 * CHUNK, 70] {
            assert_eq!(arena.copy(&vec![7; len]), vec![7; len]);
        }
    }
}
