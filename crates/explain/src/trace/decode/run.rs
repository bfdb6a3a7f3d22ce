//! Splits a captured UDP payload that consists of several Totem datagrams.
//!
//! With UDP segmentation offload or receive offload, many datagrams are captured as one. All have
//! the same length, except that the last may be shorter. The module `knet` calls this for traffic
//! without knet.

use bytes::Bytes;
use ringwright_totem::wire::packet::Packet;
use ringwright_totem::wire::{ENCAPSULATED, Frame, HEADER_LEN};

/// Number of bytes that identify the start of a frame: the magic number and the version.
const START: usize = 3;

/// Returns the datagrams in a captured payload: the payload itself, unless it consists of complete
/// frames of equal length.
pub(super) fn datagrams(payload: Bytes) -> Vec<Bytes> {
    let Some(start) = payload.get(..START) else {
        return vec![payload];
    };
    let lens = HEADER_LEN..payload.len().saturating_sub(START);
    let mut lens = lens
        .filter(|&len| payload[len..].starts_with(start))
        .peekable();
    if lens.peek().is_none() || is_whole(&payload) {
        return vec![payload];
    }
    let splits = lens.map(|len| cut(&payload, len));
    let mut splits = splits.filter(|parts| parts.iter().all(is_whole));
    splits.next().unwrap_or_else(|| vec![payload.clone()])
}

fn cut(payload: &Bytes, len: usize) -> Vec<Bytes> {
    payload
        .chunks(len)
        .map(|part| payload.slice_ref(part))
        .collect()
}

/// Returns true if the bytes are exactly one frame.
fn is_whole(bytes: &Bytes) -> bool {
    match Frame::decode(bytes) {
        Ok(Frame::Mcast(mcast)) if mcast.header.encapsulated == ENCAPSULATED => {
            is_whole(&mcast.payload)
        }
        Ok(Frame::Mcast(mcast)) => Packet::decode(&mcast.payload).is_ok(),
        Ok(frame) => frame.encode().len() == bytes.len(),
        Err(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use ringwright_totem::wire::{Header, Mcast, MergeDetect, NORMAL};
    use ringwright_totem::{NodeId, RingId};

    use super::*;

    fn mcast(seq: u32, encapsulated: u8, payload: Bytes) -> Bytes {
        let ring = RingId::new(NodeId(1), 8);
        Mcast::new(NodeId(1), encapsulated, seq, 0, ring, payload).encode()
    }

    /// Returns a message of `len` bytes whose payload contains many frame starts.
    fn message(seq: u32, len: usize) -> Bytes {
        let merge = MergeDetect {
            header: Header::new(NodeId(1)),
            system_from: NodeId(1),
            ring_id: RingId::new(NodeId(1), 8),
        };
        let piece = merge.encode().iter().copied().cycle().take(len).collect();
        let packet = Packet {
            pieces: vec![piece],
            ..Packet::default()
        };
        mcast(seq, NORMAL, packet.encode())
    }

    #[test]
    fn splits_merged_datagrams() {
        let sent = [message(1, 300), message(2, 300), message(3, 120)];
        assert_eq!(datagrams(sent.concat().into()), sent);
        let wrapped = [1, 2].map(|seq| mcast(seq, ENCAPSULATED, message(seq, 300)));
        assert_eq!(datagrams(wrapped.concat().into()), wrapped);
    }

    #[test]
    fn keeps_single_and_damaged_frames_whole() {
        let mut cut_off = message(1, 300).to_vec();
        cut_off.truncate(200);
        for payload in [message(1, 300), cut_off.into(), Bytes::from_static(b"?")] {
            assert_eq!(datagrams(payload.clone()), [payload]);
        }
    }
}
