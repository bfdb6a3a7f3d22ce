//! Messages that wait for the ring.

use alloc::collections::VecDeque;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::asked::AskedProgress;
use super::message::Message;
use crate::Manager;

/// Maximum size of the waiting messages, in bytes. Above it, no more changes are accepted.
const BYTES_MAX: usize = 16 << 20;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Outbox {
    /// The last part of a change comes with the change's id.
    parts: VecDeque<(Bytes, Option<u64>)>,
    bytes: usize,
}

impl Outbox {
    pub(crate) fn is_full(&self) -> bool {
        self.bytes > BYTES_MAX
    }

    fn push(&mut self, message: &Message) {
        for part in message.parts() {
            self.bytes += part.len();
            self.parts.push_back((part, None));
        }
        if let (Message::Change { id, .. }, Some(last)) = (message, self.parts.back_mut()) {
            last.1 = Some(*id);
        }
    }

    /// Removes the first part. Returns the id of the change that it ends.
    fn pop(&mut self) -> Option<u64> {
        let (part, change) = self.parts.pop_front()?;
        self.bytes -= part.len();
        change
    }
}

impl Manager {
    /// Returns the next message to the group. It stays the next until [`Manager::message_taken`].
    #[must_use]
    pub fn next_message(&self) -> Option<Bytes> {
        self.outbox
            .parts
            .front()
            .map(|(message, _)| message.clone())
    }

    /// Removes the message that the ring has accepted.
    pub fn message_taken(&mut self) {
        if let Some(asked) = self.outbox.pop().and_then(|id| self.asked.get_mut(&id)) {
            asked.progress = AskedProgress::Sent;
        }
    }

    pub(crate) fn send(&mut self, message: &Message) {
        self.outbox.push(message);
    }

    /// Drops messages that the ring hasn't accepted, since they have no effect in another membership.
    pub(super) fn clear_outbox(&mut self) {
        self.outbox = Outbox::default();
        for asked in self.asked.values_mut() {
            if asked.progress == AskedProgress::Queued {
                asked.progress = AskedProgress::Again;
            }
        }
    }
}
