//! The writes of [`Output::Store`](crate::Output::Store), and their format.
//!
//! Numbers are little-endian. All formats keep the first two fields.
//!
//! ```text
//! 0  XXH3 of the rest (8)   8  format (4)   12  node id (4)   16  ring sequence (8)
//! 24  the list of nodes, as text
//! ```

use alloc::string::String;
use alloc::vec::Vec;

use xxhash_rust::xxh3::xxh3_64;

use crate::io::StartError;
use crate::stack::Request;

/// The version of the format.
const FORMAT: u32 = 2;
/// This format had a configuration of resources instead of the list, which is no longer needed.
const FIRST_FORMAT: u32 = 1;

/// Turns what the ring and the agreement on the peers want stored into one write at a time.
#[derive(Debug)]
pub(crate) struct Storage {
    /// The newest state to store.
    pub(crate) state: StoredState,
    /// The write that the caller is carrying out.
    writing: Option<Write>,
    /// The write that follows, if `state` has changed since.
    next: Option<Write>,
}

/// What waits for one write of the stored state.
#[derive(Debug, Default)]
pub(crate) struct Write {
    /// True if the ring must not go on before the write has ended.
    pub(crate) blocks_ring: bool,
    /// The answer for the ring, if the write preallocates ring sequence numbers.
    pub(crate) for_ring: Option<Request>,
    /// True if the write has a new list of nodes.
    pub(crate) has_peers: bool,
}

impl Storage {
    pub(crate) fn new(state: StoredState) -> Self {
        Self {
            state,
            writing: None,
            next: None,
        }
    }

    /// Returns the write that will have the present state.
    pub(crate) fn next_write(&mut self) -> &mut Write {
        self.next.get_or_insert_default()
    }

    /// Returns the bytes of the next write, if there is one and the caller has ended the last one.
    pub(crate) fn begin_write(&mut self, me: u32) -> Option<Vec<u8>> {
        self.writing = Some(self.next.take_if(|_| self.writing.is_none())?);
        Some(self.state.encode(me))
    }

    /// Returns the write that the caller was carrying out, if any.
    pub(crate) fn end_write(&mut self) -> Option<Write> {
        self.writing.take()
    }

    /// Returns true while the ring waits for the disk. It then behaves like a paused process: it
    /// gets no datagrams, and its outputs wait.
    pub(crate) fn blocks_ring(&self) -> bool {
        self.writing
            .iter()
            .chain(&self.next)
            .any(|write| write.blocks_ring)
    }
}

/// What a node keeps across restarts.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct StoredState {
    /// No ring of this node has had a higher sequence number.
    pub(crate) ring_seq: u64,
    /// The encoded list of nodes; empty until the node has met a majority.
    pub(crate) peers: String,
}

impl StoredState {
    pub(crate) fn encode(&self, me: u32) -> Vec<u8> {
        let body = [
            &FORMAT.to_le_bytes(),
            &me.to_le_bytes(),
            &self.ring_seq.to_le_bytes()[..],
            self.peers.as_bytes(),
        ]
        .concat();
        [&xxh3_64(&body).to_le_bytes()[..], &body].concat()
    }

    pub(crate) fn decode(me: u32, mut bytes: &[u8]) -> Result<Self, StartError> {
        if u64::from_le_bytes(take(&mut bytes)?) != xxh3_64(bytes) {
            return Err(StartError::Damaged);
        }
        let format = u32::from_le_bytes(take(&mut bytes)?);
        if ![FIRST_FORMAT, FORMAT].contains(&format) {
            return Err(StartError::OtherFormat(format));
        }
        let node = u32::from_le_bytes(take(&mut bytes)?);
        if node != me {
            return Err(StartError::OtherNode(node.into()));
        }
        let ring_seq = u64::from_le_bytes(take(&mut bytes)?);
        let text = if format == FORMAT { bytes } else { &[] };
        let peers = String::from_utf8(text.into()).map_err(|_| StartError::Damaged)?;
        Ok(Self { ring_seq, peers })
    }
}

/// Removes and returns the next field.
fn take<const N: usize>(bytes: &mut &[u8]) -> Result<[u8; N], StartError> {
    let (field, rest) = bytes.split_first_chunk().ok_or(StartError::Damaged)?;
    *bytes = rest;
    Ok(*field)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damage_another_format_and_another_node_are_told_apart() {
        let state = StoredState {
            ring_seq: 260,
            peers: "x".into(),
        };
        let bytes = state.encode(2);
        assert_eq!(bytes[8..], *b"\x02\0\0\0\x02\0\0\0\x04\x01\0\0\0\0\0\0x");
        assert_eq!(StoredState::decode(2, &bytes), Ok(state));
        assert_eq!(
            StoredState::decode(3, &bytes),
            Err(StartError::OtherNode(2.into()))
        );
        for index in 0..bytes.len() {
            let mut flipped = bytes.clone();
            flipped[index] ^= 2;
            assert_eq!(StoredState::decode(2, &flipped), Err(StartError::Damaged));
            assert_eq!(
                StoredState::decode(2, &bytes[..index]),
                Err(StartError::Damaged)
            );
        }
        let decode = |body: &[u8]| {
            StoredState::decode(2, &[&xxh3_64(body).to_le_bytes()[..], body].concat())
        };
        assert_eq!(decode(&[3, 0, 0, 0]), Err(StartError::OtherFormat(3)));
        let first = decode(b"\x01\0\0\0\x02\0\0\0\x04\x01\0\0\0\0\0\0<cib/>").unwrap();
        assert_eq!((first.ring_seq, &*first.peers), (260, ""));
    }
}
