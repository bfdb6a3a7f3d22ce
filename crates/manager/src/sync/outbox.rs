//! The manager's two outgoing queues: messages that wait for the ring, and outputs that wait for
//! the caller. Every part of the manager acts through them.

use alloc::collections::VecDeque;

use bytes::Bytes;

use super::message::Message;
use crate::io::{Event, Output};

/// Maximum size of the waiting messages, in bytes. Above it, no more changes are accepted.
const BYTES_MAX: usize = 16 << 20;

/// The messages that the ring hasn't accepted yet, split into parts.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Outbox {
    /// The parts, oldest first. The last part of a change comes with the id of that change.
    parts: VecDeque<(Bytes, Option<u64>)>,
    /// The total size of the parts, in bytes.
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

    /// Returns the first part, which stays in the queue.
    pub(crate) fn front(&self) -> Option<Bytes> {
        self.parts.front().map(|(part, _)| part.clone())
    }

    /// Removes the first part. Returns the id of the change that it ends.
    pub(crate) fn pop(&mut self) -> Option<u64> {
        let (part, change) = self.parts.pop_front()?;
        self.bytes -= part.len();
        change
    }
}

/// The two queues through which all parts of the manager act.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Effects {
    /// Messages to the members.
    pub(crate) outbox: Outbox,
    /// Outputs for the caller, oldest first.
    #[cfg_attr(feature = "snapshot", serde(skip))]
    pub(crate) outputs: VecDeque<Output>,
}

impl Effects {
    pub(crate) fn push(&mut self, output: Output) {
        self.outputs.push_back(output);
    }

    pub(crate) fn event(&mut self, event: Event) {
        self.push(Output::Event(event));
    }

    pub(crate) fn send(&mut self, message: &Message) {
        self.outbox.push(message);
    }
}
