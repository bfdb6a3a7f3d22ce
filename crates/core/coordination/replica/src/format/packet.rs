//! The datagrams between replicas, which carry the [streams](crate::stream) of messages, and signals.

use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::message::Signal;

/// A datagram between two replicas.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Packet {
    /// An acknowledgement for the stream in the other direction.
    pub(crate) ack: Option<Ack>,
    /// The rest of the datagram; `None` for a pure acknowledgement.
    pub(crate) body: Option<Body>,
}

/// The content of a datagram.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Body {
    /// A part of the sender's stream.
    Segment(Segment),
    /// A message that needs no order or retransmission.
    Signal(Signal),
    /// The sender doesn't have the beginning of this stream.
    Reset(StreamId),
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
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
}
