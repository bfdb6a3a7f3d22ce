//! Send queue of whole messages, split into totempg packets when the token arrives.

use alloc::collections::VecDeque;
use alloc::vec;
use alloc::vec::Vec;
use core::fmt;

use bytes::Bytes;

use crate::wire::Writer;
use crate::wire::packet::{PACKET_HEADER_LEN, PIECE_OVERHEAD, Packet};

/// Maximum number of bytes in a queue, as in corosync.
pub const QUEUE_BYTES_MAX: usize = 4 << 20;

/// The queue is full. Nothing was added; try again after the next token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueueFull;

impl fmt::Display for QueueFull {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the send queue is full: {QUEUE_BYTES_MAX} bytes")
    }
}

impl core::error::Error for QueueFull {}

/// A queued message: `head`, followed by `tail`.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Queued {
    head: Bytes,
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
/// Messages are packed as late as possible. One that is partially sent when the configuration changes is resent from the start,
/// so that all members of the new configuration deliver it.
#[doc(hidden)]
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct SendQueue {
    messages: VecDeque<Queued>,
    /// Number of messages at the front that an urgent one must not overtake.
    sealed: usize,
    /// Total size of all messages, including the part of the first that was already sent.
    bytes: usize,
    /// Number of bytes of the first message already sent.
    sent: usize,
    /// The fragment id of the packet that carried them.
    fragment: u8,
    /// True if receivers hold the beginning of a message that will not be continued.
    cut_off: bool,
    room: usize,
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
            sealed: 0,
            bytes: 0,
            sent: 0,
            fragment: 0,
            cut_off: false,
            room: net_mtu - PACKET_HEADER_LEN,
            lengths: Vec::new(),
        }
    }

    /// Returns the maximum packet size in bytes.
    #[must_use]
    pub fn net_mtu(&self) -> usize {
        PACKET_HEADER_LEN + self.room
    }

    /// Queues a message.
    pub fn push(&mut self, message: Bytes) -> Result<(), QueueFull> {
        self.push_parts(message, Bytes::new())
    }

    /// Queues a message that consists of `head`, followed by `tail`.
    pub fn push_parts(&mut self, head: Bytes, tail: Bytes) -> Result<(), QueueFull> {
        let message = Queued { head, tail };
        if self.bytes + message.len() > QUEUE_BYTES_MAX {
            return Err(QueueFull);
        }
        self.bytes += message.len();
        self.messages.push_back(message);
        Ok(())
    }

    /// Lets the last message overtake all others that haven't been begun, expedited or sealed.
    pub(crate) fn expedite_last(&mut self) {
        let place = self.sealed.max(usize::from(self.sent > 0));
        let last = self.messages.pop_back().expect("a message was just queued");
        self.messages.insert(place, last);
        self.sealed = place + 1;
    }

    /// Keeps later messages from overtaking those that are queued now.
    pub(crate) fn seal(&mut self) {
        self.sealed = self.messages.len();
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
        u32::try_from(bytes.div_ceil(self.room)).unwrap_or(u32::MAX) + u32::from(self.cut_off)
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
        (self.bytes, self.sealed) = (0, 0);
    }

    /// Moves all queued messages to the end of `other`, where nothing overtakes them.
    pub fn drain_into(&mut self, other: &mut Self) {
        self.restart();
        other.bytes += core::mem::take(&mut self.bytes);
        if !self.messages.is_empty() {
            other.messages.append(&mut self.messages);
            other.seal();
        }
        self.sealed = 0;
    }

    /// Returns the maximum size of the next packet, or `None` if nothing is queued.
    #[must_use]
    pub fn room_for_next(&self) -> Option<usize> {
        (!self.is_empty()).then_some(self.net_mtu())
    }

    /// Writes the next packet, if anything is queued. Its pieces take at most `max` bytes.
    pub fn write_next(&mut self, w: &mut Writer, max: usize) {
        if core::mem::take(&mut self.cut_off) {
            self.discard_packet().write(w);
        } else if !self.messages.is_empty() {
            self.pack(w, max.clamp(PIECE_OVERHEAD + 1, self.room));
        }
    }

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
                self.sealed = self.sealed.saturating_sub(1);
            }
        }
    }

    /// Sets the lengths of the next packet's pieces. Returns true if the last one doesn't end its message.
    fn plan_pieces(&mut self, max: usize) -> bool {
        self.lengths.clear();
        let (mut room, mut sent) = (max, self.sent);
        for message in &self.messages {
            let rest = message.len() - core::mem::take(&mut sent);
            if rest + PIECE_OVERHEAD <= room {
                room -= rest + PIECE_OVERHEAD;
                self.lengths.push(rest);
                continue;
            }
            let fits_next = rest + PIECE_OVERHEAD <= max;
            if fits_next || room <= PIECE_OVERHEAD {
                break;
            }
            self.lengths.push(room - PIECE_OVERHEAD);
            return true;
        }
        false
    }

    /// Returns a packet that matches no fragment, so that all receivers discard their partial message from us.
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
