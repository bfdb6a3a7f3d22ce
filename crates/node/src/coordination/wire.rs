//! How the coordinator's bytes travel: datagrams past the ring, and long messages through the ring in parts.
//!
//! ```text
//! datagram   0  "rwdirect"   8  topic   9  zeros (4), into which knet writes the receiver   13  the content, in postcard
//! part       0  first, middle or last: a byte that no message of a replica begins with      1  the bytes
//! ```

use alloc::vec::Vec;

use bytes::Bytes;
use ringwright_map::VecMap;
use ringwright_totem::PAYLOAD_MAX;

/// Begins a datagram that isn't for the ring. No frame of Totem begins so.
const DIRECT: &[u8; 8] = b"rwdirect";

/// Length of a part in bytes. Messages up to this length go whole.
const PART: usize = PAYLOAD_MAX / 2;
/// Maximum length of a message in bytes.
const MESSAGE_MAX: usize = 2 << 30;

const FIRST: u8 = 0xf0;
const MIDDLE: u8 = 0xf1;
const LAST: u8 = 0xf2;

/// The subject of a datagram that isn't for the ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Topic {
    /// A request for a lease, or a voter's promise.
    Leases,
    /// The addresses of the members. This topic is for the node's caller, which knows the network.
    Addresses,
    /// A replica's report of what it has stored.
    Replicas,
}

impl Topic {
    /// Returns the beginning of a datagram.
    pub fn header(self) -> Vec<u8> {
        [&DIRECT[..], &[self as u8, 0, 0, 0, 0]].concat()
    }

    /// Returns the content of a datagram on this topic; `None` for any other datagram.
    pub fn content(self, datagram: &[u8]) -> Option<&[u8]> {
        let (header, content) = datagram.strip_prefix(DIRECT)?.split_first_chunk::<5>()?;
        (header[0] == self as u8).then_some(content)
    }
}

/// Returns true if a datagram has a [`Topic`], and so isn't for the ring.
pub fn is_direct(datagram: &[u8]) -> bool {
    datagram.starts_with(DIRECT)
}

/// Passes the payloads of a message to `send`: the message itself, or its parts.
pub(super) fn split(message: Vec<u8>, mut send: impl FnMut(Bytes)) {
    if message.len() <= PART {
        return send(message.into());
    }
    let last = (message.len() - 1) / PART;
    for (index, part) in message.chunks(PART).enumerate() {
        let kind = match index {
            0 => FIRST,
            _ if index == last => LAST,
            _ => MIDDLE,
        };
        send([&[kind], part].concat().into());
    }
}

/// The parts received from each node.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Reassembly(VecMap<u32, Vec<u8>>);

impl Reassembly {
    /// Returns the message that a payload is, or completes. A message that lacks its beginning, or is too long, is dropped.
    pub(super) fn push(&mut self, from: u32, payload: &Bytes) -> Option<Bytes> {
        let begun = self.0.remove(&from);
        let (kind, mut message) = match payload.first() {
            Some(&FIRST) => (FIRST, Vec::new()),
            Some(&kind @ (MIDDLE | LAST)) => (kind, begun?),
            _ => return Some(payload.clone()),
        };
        if message.len() + payload.len() > MESSAGE_MAX {
            return None;
        }
        message.extend_from_slice(&payload[1..]);
        if kind == LAST {
            return Some(message.into());
        }
        self.0.insert(from, message);
        None
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;

    #[test]
    fn a_message_arrives_only_with_all_its_parts() {
        for len in [PART + 1, 2 * PART, 3 * PART + 5] {
            let message: Vec<u8> = (0..=250).cycle().take(len).collect();
            let mut parts = Vec::new();
            split(message.clone(), |part| parts.push(part));
            let receive = |skipped: usize| {
                let mut reassembly = Reassembly::default();
                let whole = parts[skipped..].iter();
                let whole = whole.filter_map(|part| reassembly.push(1, part));
                (whole.collect::<Vec<_>>(), !reassembly.0.is_empty())
            };
            assert_eq!(receive(0), (vec![message.clone().into()], false));
            assert_eq!(receive(1), (vec![], false));
        }
    }
}
