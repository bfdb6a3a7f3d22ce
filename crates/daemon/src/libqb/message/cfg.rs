//! The `cfg` service: links, reload and shutdown of the daemon.
//!
//! | id | request | layout | response | layout |
//! |---|---|---|---|---|
//! | 0 | links, obsolete | | 0 | 10272 bytes: u32 count @24, 16 names of 128 bytes @32, 16 states of 512 @2080 |
//! | 1 | re-enable a link, obsolete | | 1 | always "not supported" |
//! | 2 | kill a node | u32 node @16, u16 length @24, reason of 256 bytes @26 | 8 | |
//! | 3 | shut down | u32 kind @16 | 9 | |
//! | 4 | reply to event 10 | u32 yes @16 | 13 | |
//! | 5 | addresses | u32 node @16, 0 for this one | 11 | u32 family @24, u32 count @28, 16 bytes each @32 |
//! | 6 | this node's id | | 12 | u32 node @24 |
//! | 7 | reload | | 14 | |
//! | 8 | reopen log files | | 15 | |
//! | 9 | state of a node | u32 node @16, u32 version @24 | 16 | 4200 bytes: below |
//! | 10 | track shutdowns | | 2 | |
//! | 11 | stop tracking | | 3 | |
//!
//! State: u32 version @24, u32 node @28, u8 reachable @32, 8 links @40 of 520 bytes: u8 enabled, u8
//! connected, u32 MTU @4, this node's address @8, the peer's @264. Event 10: u32 kind of shutdown
//! @24.

use std::net::IpAddr;

use bytes::Bytes;
use ringwright_totem::NodeId;
use ringwright_totem::wire::service::cfg::KillReason;
use ringwright_totem::wire::{Malformed, Writer};

use super::{Code, Message, open, unknown_request};

/// The most links that a node can have.
const LINKS_MAX: usize = 8;
/// The space for an address as text, in bytes.
const ADDRESS_LEN: usize = 256;

/// Whether clients may veto a shutdown of the daemon.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shutdown {
    /// Clients are asked, and the daemon only stops if none objects.
    Ask = 0,
    /// Clients are asked, but can't prevent the shutdown.
    Regardless = 1,
    /// The daemon stops without asking clients.
    Immediate = 2,
}

/// A request to the `cfg` service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Returns the state of the links in the format of old versions.
    Links,
    /// Re-enables a failed link, which only old versions needed.
    Reenable,
    /// Makes a node exit.
    Kill(NodeId, KillReason),
    /// Stops the daemon.
    Shutdown(Shutdown),
    /// The client agrees (true) or objects (false) to a shutdown that it was asked about.
    Answer(bool),
    /// Returns a node's addresses.
    Addresses(NodeId),
    /// Returns this node's id.
    OwnNode,
    /// Makes all nodes reload their corosync.conf.
    Reload,
    /// Reopens log files after they were renamed.
    ReopenLogs,
    /// Returns the links to a node. The number is the version of the response's format that the
    /// client wants.
    Node(NodeId, u32),
    /// The client wants to be asked before a shutdown.
    Track,
    /// The client no longer wants to be asked before a shutdown.
    Untrack,
}

impl Request {
    /// Decodes a request.
    pub fn decode(request: &Bytes) -> Result<Self, Malformed> {
        let (id, mut r) = open(request)?;
        Ok(match id {
            0 => Self::Links,
            1 => Self::Reenable,
            2 => {
                let node = NodeId(r.padded_u32()?);
                let len = usize::from(r.u16()?);
                let field = r.take(KillReason::MAX)?;
                // The length counts the terminator. libcfg leaves its stack in the rest.
                let end = field.iter().position(|byte| *byte == 0);
                let reason = &field[..end.map_or(field.len(), |end| end + 1).min(len)];
                Self::Kill(node, KillReason::new(reason).unwrap_or_default())
            }
            3 => Self::Shutdown(match r.u32()? {
                0 => Shutdown::Ask,
                1 => Shutdown::Regardless,
                _ => Shutdown::Immediate,
            }),
            4 => Self::Answer(r.u32()? != 0),
            5 => Self::Addresses(r.node()?),
            6 => Self::OwnNode,
            7 => Self::Reload,
            8 => Self::ReopenLogs,
            9 => Self::Node(NodeId(r.padded_u32()?), r.u32()?),
            10 => Self::Track,
            11 => Self::Untrack,
            _ => return Err(unknown_request(id)),
        })
    }
}

/// The responses that consist only of a [`Code`]. The numbers are their message ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Done {
    /// To [`Request::Reenable`].
    Reenable = 1,
    /// To [`Request::Track`].
    Track = 2,
    /// To [`Request::Untrack`].
    Untrack = 3,
    /// To [`Request::Kill`].
    Kill = 8,
    /// To [`Request::Shutdown`].
    Shutdown = 9,
    /// To [`Request::Answer`].
    Answer = 13,
    /// To [`Request::Reload`].
    Reload = 14,
    /// To [`Request::ReopenLogs`].
    ReopenLogs = 15,
}

/// Returns the response to one of the requests in [`Done`].
#[must_use]
pub fn done(what: Done, code: Code) -> Message {
    Message::code(what as u32, code)
}

/// A link to a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Link {
    /// Number, below 8.
    pub number: u8,
    /// True if it works.
    pub connected: bool,
    /// Longest payload in bytes.
    pub mtu: u32,
    /// This node's address. With udpu, the other node's.
    pub source: String,
    /// The other node's address. With udpu, empty.
    pub destination: String,
}

/// Returns the response to [`Request::Links`]. `addresses` has this node's address on each link.
#[must_use]
pub fn links(addresses: &[IpAddr]) -> Message {
    let addresses = &addresses[..addresses.len().min(LINKS_MAX)];
    Message::new(0, Code::Ok, 10272, |w| {
        w.count(addresses.len()).zeros(4);
        for (number, address) in addresses.iter().enumerate() {
            put_text(w, &format!("{number} {address}"), 128);
        }
        w.zeros((16 - addresses.len()) * 128);
        for _ in addresses {
            put_text(w, "OK", 512);
        }
    })
}

/// Returns the response to [`Request::Addresses`], which is an error if there are no addresses. The
/// format has one address family, so only addresses of the first address's family are included.
#[must_use]
pub fn addresses(addresses: &[IpAddr]) -> Message {
    const IPV4: u32 = 2;
    const IPV6: u32 = 10;
    let Some(first) = addresses.first() else {
        return Message::new(11, Code::NotExist, 32, |_| {});
    };
    let of_family = || {
        addresses
            .iter()
            .filter(|ip| ip.is_ipv4() == first.is_ipv4())
    };
    let count = of_family().count();
    Message::new(11, Code::Ok, 32 + 16 * count, |w| {
        w.u32(if first.is_ipv4() { IPV4 } else { IPV6 });
        w.count(count);
        for address in of_family() {
            match address {
                IpAddr::V4(ip) => w.bytes(&ip.octets()).zeros(12),
                IpAddr::V6(ip) => w.bytes(&ip.octets()),
            };
        }
    })
}

/// Returns the response to [`Request::OwnNode`].
#[must_use]
pub fn own_node(node: NodeId) -> Message {
    Message::new(12, Code::Ok, 32, |w| {
        w.node(node);
    })
}

/// Returns the response to [`Request::Node`]: the links to a node, or an error if the format's
/// version isn't 1.
#[must_use]
pub fn node(node: NodeId, version: u32, reachable: bool, links: &[Link]) -> Message {
    if version != 1 {
        return Message::new(16, Code::NotSupported, 32, |_| {});
    }
    Message::new(16, Code::Ok, 4200, |w| {
        w.u32(version).node(node).u8(reachable.into()).zeros(7);
        for number in 0..LINKS_MAX {
            let link = links.iter().find(|link| usize::from(link.number) == number);
            let Some(link) = link else {
                w.zeros(8 + 2 * ADDRESS_LEN);
                continue;
            };
            w.u8(1).u8(link.connected.into()).zeros(2).u32(link.mtu);
            put_text(w, &link.source, ADDRESS_LEN);
            put_text(w, &link.destination, ADDRESS_LEN);
        }
    })
}

/// Returns the response to [`Request::Node`] for a node that isn't in the nodelist.
#[must_use]
pub fn unknown_node() -> Message {
    Message::new(16, Code::FailedOperation, 32, |_| {})
}

/// Returns the event that asks a client whether the daemon may stop.
#[must_use]
pub fn may_stop(kind: Shutdown) -> Message {
    Message::new(10, Code::Ok, 32, |w| {
        w.u32(kind as u32);
    })
}

/// Writes text into a field of `len` bytes, cut off if necessary so that it ends with a zero.
fn put_text(w: &mut Writer, text: &str, len: usize) {
    let bytes = &text.as_bytes()[..text.len().min(len - 1)];
    w.bytes(bytes).zeros(len - bytes.len());
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The layout is that of libcfg 3.1.7, which doesn't clear the rest of the request.
    #[test]
    fn a_kill_takes_its_reason_and_nothing_else() {
        let mut request = [0xaa; 288];
        request[..4].copy_from_slice(&2_u32.to_ne_bytes());
        request[16..20].copy_from_slice(&7_u32.to_ne_bytes());
        request[26..33].copy_from_slice(b"broken\0");
        for len in [7_u16, 200] {
            request[24..26].copy_from_slice(&len.to_ne_bytes());
            let expected = Request::Kill(NodeId(7), KillReason::new(b"broken\0").unwrap());
            assert_eq!(
                Request::decode(&Bytes::copy_from_slice(&request)),
                Ok(expected)
            );
        }
    }
}
