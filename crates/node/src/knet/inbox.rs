//! Turns the data packets from one peer into messages: drops duplicates, reassembles fragments, and
//! decompresses. Both [`Knet`](crate::knet::Knet) and the tools that read packet captures use it.

use alloc::borrow::Cow;
use alloc::vec::Vec;

use crate::knet::fragment::{Progress, Reassembly};
use crate::knet::outbox::read_clock;
use crate::knet::packet::{Data, Ping};
use crate::knet::seen::{Seen, WINDOW};
use crate::knet::{DropReason, compress};

/// Receives the messages of one node. A node has one for each peer; a tool that reads a capture has
/// one for each pair of nodes.
#[derive(Debug, Default)]
pub struct Inbox {
    /// The sequence numbers that have arrived.
    seen: Seen,
    /// The full 32-bit number of the last message. `seen` only knows the lower 16 bits.
    number: u32,
    reassembly: Reassembly,
}

/// Result of receiving a packet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Received<'a> {
    /// The whole message, returned only once.
    Message(Cow<'a, [u8]>),
    /// More fragments of the message are missing.
    Fragment,
    /// A duplicate, probably from another link.
    Copy,
}

impl Inbox {
    /// Receives a message or a fragment.
    ///
    /// # Errors
    /// [`DropReason::Misdirected`] for the frames of network devices, [`DropReason::Malformed`] for
    /// a fragment that contradicts earlier ones, and [`DropReason::Compression`].
    pub fn take<'a>(&mut self, data: &Data<'a>) -> Result<Received<'a>, DropReason> {
        // Only channel 0 carries Totem. libknet uses other channels for the frames of a nozzle
        // device.
        if data.channel != 0 {
            return Err(DropReason::Misdirected);
        }
        let before = core::mem::replace(&mut self.number, data.number());
        // Numbers that are far apart may have the same lower half.
        if before.abs_diff(self.number) > 2 * u32::from(WINDOW) {
            self.reset();
        }
        if !self.seen.is_new(data.seq) {
            return Ok(Received::Copy);
        }
        let message = if data.fragments == 1 {
            Cow::Borrowed(data.payload)
        } else {
            match self.join(data)? {
                Some(whole) => Cow::Owned(whole),
                None => return Ok(Received::Fragment),
            }
        };
        self.seen.mark_delivered(data.seq);
        if data.compression == 0 {
            return Ok(Received::Message(message));
        }
        let expanded = compress::expand(data.compression, &message);
        let expanded = expanded.ok_or(DropReason::Compression(data.compression))?;
        Ok(Received::Message(Cow::Owned(expanded)))
    }

    /// Handles a ping, which tells the sender's current sequence number, and whether it has
    /// restarted.
    pub fn ping(&mut self, ping: Ping) {
        self.seen.on_ping(read_clock(ping.time), ping.seq);
    }

    /// Accepts any sequence number, since the node may come back as another process.
    pub(crate) fn reset(&mut self) {
        self.seen = Seen::default();
    }

    /// Adds a fragment to its message; returns the message if it is complete.
    fn join(&mut self, data: &Data<'_>) -> Result<Option<Vec<u8>>, DropReason> {
        if self.seen.mark_begun(data.seq) {
            // Fragments with this number may be left from before the node restarted.
            let seen = &self.seen;
            self.reassembly
                .retain(|seq| seq != data.seq && !seen.is_expired(seq));
        } else if !self.reassembly.has(data.seq) {
            // This fragment belongs to a message that was evicted.
            return Ok(None);
        }
        match self.reassembly.add(data) {
            Progress::Missing => Ok(None),
            Progress::Complete(message) => Ok(Some(message)),
            Progress::Contradiction => Err(DropReason::Malformed),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fragments_from_before_a_restart_are_not_joined_with_new_ones() {
        let half = |fragment, payload| Data {
            seq: 7,
            epoch: 0,
            compression: 0,
            broadcast: true,
            fragments: 2,
            fragment,
            channel: 0,
            payload,
        };
        let mut inbox = Inbox::default();
        assert_eq!(inbox.take(&half(2, b"old")), Ok(Received::Fragment));
        let ping = Ping {
            link: 0,
            time: [0; 16],
            seq: 0,
            timed: true,
            number: 0,
        };
        inbox.ping(ping);
        assert_eq!(inbox.take(&half(1, b"all ")), Ok(Received::Fragment));
        assert_eq!(
            inbox.take(&half(2, b"new")),
            Ok(Received::Message(b"all new".into()))
        );
    }
}
