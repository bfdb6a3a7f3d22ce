//! What has happened in a run, in order: faults, members, owners, log events and packets.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tracing::Level;

/// One line of a timeline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    /// The simulated time.
    pub(crate) time: Duration,
    /// The name of the host; empty for the search and the test themselves.
    pub(crate) host: Arc<str>,
    /// What has happened.
    pub(crate) event: Event,
}

/// A leadership, an item of an assignment, or a resource.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Item {
    /// Its kind and name.
    pub(crate) group: String,
    /// The encoded item of an assignment; otherwise empty.
    pub(crate) key: Vec<u8>,
}

impl Item {
    pub(crate) fn is_resource(&self) -> bool {
        self.group.starts_with("resource ")
    }

    /// Returns the words for a host that gains this item, or else ceases to have it.
    pub(crate) fn verb(&self, is_gained: bool) -> &'static str {
        match (self.is_resource(), is_gained) {
            // The start may still fail.
            (true, true) => "begins to start",
            (true, false) => "gives up",
            (false, true) => "wins",
            (false, false) => "loses",
        }
    }
}

/// Something that has happened in a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    /// A fault begins or ends, or has an effect on a process.
    Fault(String),
    /// The host's process is gone.
    ProcessEnded,
    /// A node's fencing function or the power switch has acted.
    Fencing(String),
    /// The host has lost power (`false`), or boots (`true`).
    Power(bool),
    /// The ids that a node sees, and whether they have quorum.
    Members(Vec<u32>, bool),
    /// A node has won an item with this fencing token, or has lost the item.
    Ownership(Item, Option<u64>),
    /// A log event or a mark of the program.
    Program(Level, String),
    /// A warning or an error of a node.
    Node(String),
    /// A TCP segment was sent. Like the next variant, it only serves to compare runs.
    Segment(Packet),
    /// The digest of the datagrams that are under way.
    Datagrams(u64),
}

/// Identifies a packet on a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Packet {
    /// The sender's socket.
    pub(crate) from: SocketAddr,
    /// The receiver's socket.
    pub(crate) to: SocketAddr,
    /// The protocol, and the type of a segment.
    pub(crate) kind: PacketKind,
    /// A segment's sequence number, or the last bytes of a node's datagram. The program's bytes may
    /// have real dates, as HTTP's do.
    pub(crate) number: u64,
    /// The length of the payload, in bytes.
    pub(crate) len: usize,
}

/// The types of packets in turmoil.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum PacketKind {
    /// A UDP datagram.
    Datagram,
    /// Opens a connection.
    Syn,
    /// Carries the bytes of one write.
    Data,
    /// Closes one direction.
    Fin,
    /// Resets a connection.
    Reset,
}

impl Event {
    /// Returns true for the events that reports leave out.
    pub(crate) fn is_packet(&self) -> bool {
        matches!(self, Self::Segment(_) | Self::Datagrams(_))
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Fault(text) | Self::Fencing(text) | Self::Node(text) => f.write_str(text),
            Self::ProcessEnded => f.write_str("the process ends"),
            Self::Power(false) => f.write_str("the power goes off"),
            Self::Power(true) => f.write_str("the host boots"),
            Self::Members(ids, true) => write!(f, "members {ids:?}, with quorum"),
            Self::Members(ids, false) => write!(f, "members {ids:?}, without quorum"),
            Self::Ownership(item, token) => {
                let verb = item.verb(token.is_some());
                let part = if item.key.is_empty() {
                    ""
                } else {
                    "an item of "
                };
                write!(f, "{verb} {part}{}", item.group)
            }
            Self::Program(level, text) => write!(f, "{level} {text}"),
            Self::Segment(Packet {
                from,
                to,
                kind,
                len,
                ..
            }) => {
                write!(
                    f,
                    "sends TCP {kind:?} with {len} bytes from port {} to {to}",
                    from.port()
                )
            }
            Self::Datagrams(digest) => {
                write!(f, "the datagrams under way have the digest {digest:016x}")
            }
        }
    }
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{:7.3} s  {:8} {}",
            self.time.as_secs_f64(),
            self.host,
            self.event
        )
    }
}
