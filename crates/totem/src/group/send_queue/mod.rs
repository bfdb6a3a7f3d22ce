//! The queue of this node's outgoing messages. When the token arrives, the ring takes them out as
//! packets in the format of corosync's totempg: short messages share a packet, and long messages
//! are split into fragments.

use alloc::collections::VecDeque;
use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;

use crate::wire::Writer;
use crate::wire::packet::{PACKET_HEADER_LEN, PIECE_OVERHEAD, Packet};

/// Maximum number of bytes in a queue, as in corosync.
pub const QUEUE_BYTES_MAX: usize = 4 << 20;

/// The queue is full. Nothing was added; try again after the next token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the send queue is full: {QUEUE_BYTES_MAX} bytes")]
pub struct QueueFull;

/// A queued message: `head`, followed by `tail`.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Queued {
    /// The encoded headers, and a short payload.
    head: Bytes,
    /// A long payload, which is kept apart to avoid a copy; otherwise empty.
    tail: Bytes,
}

impl Queued {
    fn len(&self) -> usize {
        self.head.len() + self.tail.len()
    }

    /// Writes the bytes from `start` to `end`.
    fn write(&self, start: usize, end: usize, w: &mut Writer) {
        let split = self.head.len();
        w.bytes(&self.head[start.min(split)..end.min(split)]);
        if end > split {
            w.bytes(&self.tail[start.saturating_sub(split)..end - split]);
        }
    }
}

/// Messages of this node in sending order.
///
/// Messages are packed as late as possible. One that is partially sent when the configuration
/// changes is resent from the start, so that all members of the new configuration deliver it.
#[doc(hidden)]
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct SendQueue {
    /// The messages, in the order in which they will be sent.
    messages: VecDeque<Queued>,
    /// Number of messages at the front that an urgent one must not overtake.
    not_overtakable: usize,
    /// Total size of all messages, including the part of the first that was already sent.
    bytes: usize,
    /// The bytes that [`SendQueue::push_front`] has added since the queue was last empty. They
    /// don't count towards the limit.
    exempt: usize,
    /// Number of bytes of the first message already sent.
    sent: usize,
    /// The fragment id of the packet that carried the last of the `sent` bytes.
    fragment: u8,
    /// True if receivers hold the beginning of a message that will not be continued.
    cut_off: bool,
    /// The number of bytes that a packet can carry besides its header.
    packet_capacity: usize,
    /// Reused allocation for the lengths of a packet's pieces.
    #[cfg_attr(feature = "snapshot", serde(skip))]
    lengths: Vec<usize>,
}

impl SendQueue {
    /// Creates an empty queue for packets of at most `net_mtu` bytes.
    ///
    /// # Panics
    /// If `net_mtu` leaves no room for data.
    #[must_use]
    pub fn new(net_mtu: usize) -> Self {
        assert!(
            net_mtu > PACKET_HEADER_LEN + PIECE_OVERHEAD,
            "net_mtu {net_mtu} leaves no room"
        );
        Self {
            messages: VecDeque::new(),
            not_overtakable: 0,
            bytes: 0,
            exempt: 0,
            sent: 0,
            fragment: 0,
            cut_off: false,
            packet_capacity: net_mtu - PACKET_HEADER_LEN,
            lengths: Vec::new(),
        }
    }

    /// Returns the maximum packet size in bytes.
    #[must_use]
    pub fn net_mtu(&self) -> usize {
        PACKET_HEADER_LEN + self.packet_capacity
    }

    /// Queues a message.
    ///
    /// # Errors
    ///
    /// Returns [`QueueFull`] if the queue would exceed [`QUEUE_BYTES_MAX`].
    pub fn push(&mut self, message: Bytes) -> Result<(), QueueFull> {
        self.push_parts(message, Bytes::new())
    }

    /// Queues a message that consists of `head`, followed by `tail`.
    ///
    /// # Errors
    ///
    /// Returns [`QueueFull`] if the queue would exceed [`QUEUE_BYTES_MAX`].
    pub fn push_parts(&mut self, head: Bytes, tail: Bytes) -> Result<(), QueueFull> {
        let message = Queued { head, tail };
        if self.messages.is_empty() {
            self.exempt = 0;
        }
        if self.bytes + message.len() > QUEUE_BYTES_MAX + self.exempt {
            return Err(QueueFull);
        }
        self.bytes += message.len();
        self.messages.push_back(message);
        Ok(())
    }

    /// Queues a message that was accepted earlier ahead of all others, even if the queue is full.
    pub(crate) fn push_front(&mut self, head: Bytes, tail: Bytes) {
        self.restart();
        let message = Queued { head, tail };
        self.bytes += message.len();
        self.exempt += message.len();
        self.messages.push_front(message);
        self.not_overtakable += usize::from(self.not_overtakable > 0);
    }

    /// Moves the last message towards the front. It doesn't overtake a message that is partly sent,
    /// an earlier urgent message, or the messages before [`SendQueue::forbid_overtaking`].
    pub(crate) fn expedite_last(&mut self) {
        let place = self.not_overtakable.max(usize::from(self.sent > 0));
        let last = self.messages.pop_back().expect("a message was just queued");
        self.messages.insert(place, last);
        self.not_overtakable = place + 1;
    }

    /// Keeps later messages from overtaking the messages that are queued now.
    pub(crate) fn forbid_overtaking(&mut self) {
        self.not_overtakable = self.messages.len();
    }

    /// Returns the total size of all messages that are not completely sent.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns true if nothing is queued.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.messages.is_empty() && !self.cut_off
    }

    /// Estimates the number of packets needed for the queued messages.
    #[must_use]
    pub fn backlog(&self) -> u32 {
        let bytes = self.bytes - self.sent + self.messages.len() * PIECE_OVERHEAD;
        u32::try_from(bytes.div_ceil(self.packet_capacity)).unwrap_or(u32::MAX)
            + u32::from(self.cut_off)
    }

    /// Restarts a partially sent message after a configuration change.
    pub fn restart(&mut self) {
        if self.sent > 0 {
            self.sent = 0;
            self.cut_off = true;
        }
    }

    /// Drops all queued messages, which are meaningless after a configuration change.
    pub fn clear(&mut self) {
        self.restart();
        self.messages.clear();
        (self.bytes, self.not_overtakable) = (0, 0);
    }

    /// Moves all queued messages to the end of `other`, where nothing overtakes them.
    pub fn drain_into(&mut self, other: &mut Self) {
        self.restart();
        other.bytes += core::mem::take(&mut self.bytes);
        if !self.messages.is_empty() {
            other.messages.append(&mut self.messages);
            other.forbid_overtaking();
        }
        self.not_overtakable = 0;
    }

    /// Returns the maximum size of the next packet, or `None` if nothing is queued.
    #[must_use]
    pub fn next_packet_max(&self) -> Option<usize> {
        (!self.is_empty()).then_some(self.net_mtu())
    }

    /// Writes the next packet, if anything is queued. Its pieces take at most `max` bytes.
    pub fn write_next(&mut self, w: &mut Writer, max: usize) {
        // Receivers hold the beginning of a message that was restarted or dropped. They have to
        // discard it before any other data arrives.
        if core::mem::take(&mut self.cut_off) {
            self.discard_packet().write(w);
        } else if !self.messages.is_empty() {
            self.pack(w, max.clamp(PIECE_OVERHEAD + 1, self.packet_capacity));
        }
    }

    /// Writes one packet with as many queued bytes as fit into `max`, and removes the messages that
    /// it completes.
    fn pack(&mut self, w: &mut Writer, max: usize) {
        let continuation = if self.sent > 0 { self.fragment } else { 0 };
        let mut fragmented = 0;
        if self.plan_pieces(max) {
            let continues = self.sent > 0 && self.lengths.len() == 1;
            self.fragment = if continues {
                next_fragment(self.fragment)
            } else {
                1
            };
            fragmented = self.fragment;
        }
        Packet::write_head(w, fragmented, continuation, self.lengths.iter().copied());
        for length in &self.lengths {
            let (message, end) = (&self.messages[0], self.sent + length);
            message.write(self.sent, end, w);
            self.sent = end;
            if end == message.len() {
                self.bytes -= end;
                self.sent = 0;
                self.messages.pop_front();
                self.not_overtakable = self.not_overtakable.saturating_sub(1);
            }
        }
    }

    /// Sets the lengths of the next packet's pieces. Returns true if the last piece doesn't end its
    /// message.
    fn plan_pieces(&mut self, max: usize) -> bool {
        self.lengths.clear();
        let (mut space, mut sent) = (max, self.sent);
        for message in &self.messages {
            let rest = message.len() - core::mem::take(&mut sent);
            if rest + PIECE_OVERHEAD <= space {
                space -= rest + PIECE_OVERHEAD;
                self.lengths.push(rest);
                continue;
            }
            // A message is only split if it wouldn't fit into a packet of its own.
            let fits_next = rest + PIECE_OVERHEAD <= max;
            if fits_next || space <= PIECE_OVERHEAD {
                break;
            }
            self.lengths.push(space - PIECE_OVERHEAD);
            return true;
        }
        false
    }

    /// Returns a packet that matches no fragment, so that all receivers discard their partial
    /// message from us.
    fn discard_packet(&self) -> Packet {
        Packet {
            fragmented: 0,
            continuation: next_fragment(self.fragment),
            pieces: vec![Bytes::from_static(&[0])],
        }
    }
}

/// Returns the next fragment id. Ids run from 1 to 255 and wrap around; 0 means "not fragmented".
fn next_fragment(id: u8) -> u8 {
    id.checked_add(1).unwrap_or(1)
}

#[cfg(test)]
mod tests;
