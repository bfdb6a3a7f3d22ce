//! The header of the datagrams that nodes send to each other directly, outside the ring's total order. They share the ring's sockets, and
//! carry leases, addresses and the replicas' messages.
//!
//! ```text
//! 0  "rwdirect"   8  topic   9  zeros (4), into which knet writes the receiver   13  the content, in postcard
//! ```

use alloc::vec::Vec;

/// The bytes with which a direct datagram begins. No Totem frame begins with them.
const DIRECT: &[u8; 8] = b"rwdirect";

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
    /// A stand-in for an ICMP ping, between nodes whose callers can't send pings. The content is empty.
    Ping,
    /// The answer to [`Topic::Ping`].
    Pong,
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
