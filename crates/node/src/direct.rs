//! The header of the datagrams that nodes send to each other directly, outside the ring's total
//! order. They share the ring's sockets, and carry leases, addresses and the replicas' messages.
//!
//! ```text
//! 0  "rwdirect"   8  128 + topic   9  zeros (4), into which knet writes the receiver
//! 13  the content's format   14  the newest format that the sender reads   15  the content, in postcard
//! ```
//!
//! The two numbers let peers agree on a format. A node writes its oldest format to a peer until
//! that peer has announced a newer format, and then the newest format that both read. This release
//! has one format, and so understands every peer that still has that format.

use alloc::vec::Vec;

/// The format of the content. The replicas' files have the same number.
pub(crate) const FORMAT: u8 = 2;
/// The bytes with which a direct datagram begins. No Totem frame begins with them.
const DIRECT: &[u8; 8] = b"rwdirect";
/// Set in the topic's byte. Builds from before the first format lack this bit.
const HAS_FORMAT: u8 = 128;

/// The subject of a datagram that isn't for the ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Topic {
    /// A request for a lease, or a voter's grant.
    Leases,
    /// The addresses of the members. This topic is for the node's caller, which knows the network.
    Addresses,
    /// A datagram between two replicas.
    Replicas,
    /// A stand-in for an ICMP ping, between nodes whose callers can't send pings. The content is
    /// empty.
    Ping,
    /// The answer to [`Topic::Ping`].
    Pong,
    /// A node's status in the agreement on the list of nodes.
    Peers,
}

impl Topic {
    /// Returns the beginning of a datagram.
    pub fn header(self) -> Vec<u8> {
        [
            &DIRECT[..],
            &[HAS_FORMAT | self as u8, 0, 0, 0, 0, FORMAT, FORMAT],
        ]
        .concat()
    }

    /// Returns the content of a datagram on this topic and in this format; `None` for any other
    /// datagram.
    pub fn content(self, datagram: &[u8]) -> Option<&[u8]> {
        let (header, content) = datagram.strip_prefix(DIRECT)?.split_first_chunk::<7>()?;
        (header[0] == HAS_FORMAT | self as u8 && header[5] == FORMAT).then_some(content)
    }
}

/// Returns true if a datagram has a [`Topic`], and so isn't for the ring.
pub(crate) fn is_direct(datagram: &[u8]) -> bool {
    datagram.starts_with(DIRECT)
}

/// Returns the format of a direct datagram, unless this release reads it; 0 for a datagram without
/// a format.
#[cfg(any(test, feature = "replication"))]
pub(crate) fn unknown_format(datagram: &[u8]) -> Option<u8> {
    match *datagram.strip_prefix(DIRECT)? {
        [topic, ..] if topic & HAS_FORMAT == 0 => Some(0),
        [_, _, _, _, _, format, ..] if format != FORMAT => Some(format),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_newer_peer_is_understood_as_long_as_it_writes_this_format() {
        assert_eq!(Topic::Replicas.header(), b"rwdirect\x82\0\0\0\0\x02\x02");
        let read = |datagram| (Topic::Replicas.content(datagram), unknown_format(datagram));
        assert_eq!(
            read(b"rwdirect\x82\0\0\0\0\x02\x03hello"),
            (Some(&b"hello"[..]), None)
        );
        assert_eq!(read(b"rwdirect\x82\0\0\0\0\x03\x03hello"), (None, Some(3)));
        assert_eq!(read(b"rwdirect\x02\0\0\0\0\x01\x01hello"), (None, Some(0)));
    }
}
