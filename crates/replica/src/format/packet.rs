//! The datagrams between replicas, which carry the [streams](crate::stream) of messages, and
//! signals.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use ringwright_map::VecMap;
use serde::{Deserialize, Serialize};

use super::message::Signal;

/// A part of a datagram. A datagram has one frame after the other, so all replicas of a node share
/// datagrams.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Frame {
    /// Asks the receiving node for a prompt answer.
    Ping {
        /// When the ping was sent, by its sender's clock.
        sent: Duration,
        /// The time between the sender's rounds of pings.
        period: Duration,
        /// The nodes that the receiver should ping too, because the sender's calls depend on them.
        also: BTreeSet<u32>,
    },
    /// The answer to a ping.
    Pong {
        /// The time in the ping.
        sent: Duration,
        /// For each node that the ping has named, the sum of that node's delays in the latest
        /// rounds of the answering node.
        delays: VecMap<u32, Duration>,
    },
    /// A packet for the replica with this [channel](crate::Config::with_name), in little-endian
    /// order.
    Replica([u8; 8], Body),
}

/// The content of a packet between two replicas.
#[derive(Clone, Debug, Hash, Serialize, Deserialize)]
pub(crate) enum Body {
    /// A part of one of the sender's streams.
    Segment(Lane, Segment),
    /// An acknowledgement for a stream in the other direction.
    Ack(Ack),
    /// A message that needs no order or retransmission.
    Signal(Signal),
    /// The sender doesn't have the beginning of this stream.
    Reset(StreamId),
}

/// Tells the two streams from one replica to another apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) enum Lane {
    /// Elections, commands and new entries.
    Main,
    /// Snapshots and old entries, which get the part of the congestion window that the main streams
    /// leave.
    Bulk,
}

/// The identity of a stream.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct StreamId {
    /// The random number of the sending process.
    pub(crate) process: u64,
    /// Counts the streams of that process.
    pub(crate) number: u64,
}

/// A piece of a stream.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Segment {
    /// The stream.
    pub(crate) stream: StreamId,
    /// The segment's place in the stream, from 0.
    pub(crate) number: u64,
    /// The number of segments that the sender knows to have arrived.
    pub(crate) acknowledged: u64,
    /// When this copy was sent, by the sender's clock.
    pub(crate) sent: Duration,
    /// True if the sender's window depends on a prompt acknowledgement.
    pub(crate) is_urgent: bool,
    /// The next bytes of the stream, in which each message follows its length.
    pub(crate) bytes: Bytes,
}

/// Says which segments of a stream have arrived.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Ack {
    /// The stream.
    pub(crate) stream: StreamId,
    /// The number of the first segment that is missing.
    pub(crate) next: u64,
    /// One bit for each segment from `next` on, lowest bit first: set if the segment has arrived.
    pub(crate) arrived: Vec<u8>,
    /// When the segment that arrived last was sent, by its sender's clock.
    pub(crate) echo: Duration,
    /// The time from the arrival of that segment until this acknowledgement.
    pub(crate) delay: Duration,
    /// The longest time by which a segment has arrived after a later segment, since the last
    /// acknowledgement.
    pub(crate) reordering: Duration,
}
