//! Carries a replica's messages through its group. Long ones, such as large commands, go in parts.
//!
//! A part begins with a byte that no message begins with.

use bytes::Bytes;
use ringwright_map::VecMap;
use ringwright_node::PAYLOAD_MAX;
use tokio::sync::{mpsc, watch};
use tracing::error;

use crate::{GroupSender, host};

/// Length of a part in bytes. Messages up to this length go whole.
const PART: usize = PAYLOAD_MAX / 2;

/// Maximum length of a message in bytes.
const MESSAGE_MAX: usize = 2 << 30;

const FIRST: u8 = 0xf0;
const MIDDLE: u8 = 0xf1;
const LAST: u8 = 0xf2;

/// Sends messages one after another, without blocking the replica's task.
pub(super) struct Outgoing {
    /// Each message with the number of cancellations before it.
    messages: mpsc::UnboundedSender<(u64, Vec<u8>)>,
    cancellations: watch::Sender<u64>,
}

impl Outgoing {
    pub(super) fn new(session: GroupSender) -> Self {
        let (messages, mut queue) = mpsc::unbounded_channel::<(u64, Vec<u8>)>();
        let (cancellations, current) = watch::channel(0);
        host::spawn(async move {
            while let Some((before, message)) = queue.recv().await {
                // The replica's task notices if the session has ended.
                if message.len() <= PART {
                    let _ = session.send(message).await;
                    continue;
                }
                for part in split(&message) {
                    if *current.borrow() != before || session.send(part).await.is_err() {
                        break;
                    }
                }
            }
        });
        Self {
            messages,
            cancellations,
        }
    }

    pub(super) fn send(&self, message: Vec<u8>) {
        // The task runs as long as this sender exists.
        let _ = self.messages.send((*self.cancellations.borrow(), message));
    }

    /// Stops sending the long messages so far, as the members drop their parts after a change.
    pub(super) fn cancel_long(&self) {
        self.cancellations.send_modify(|count| *count += 1);
    }
}

/// Splits a message that is longer than [`PART`].
fn split(message: &[u8]) -> impl Iterator<Item = Vec<u8>> {
    let last = (message.len() - 1) / PART;
    message.chunks(PART).enumerate().map(move |(index, part)| {
        let kind = match index {
            0 => FIRST,
            _ if index == last => LAST,
            _ => MIDDLE,
        };
        [&[kind], part].concat()
    })
}

/// The parts received from each node.
#[derive(Default)]
pub(super) struct Incoming(VecMap<u32, Vec<u8>>);

impl Incoming {
    /// Returns the message that a payload is, or completes.
    pub(super) fn push(&mut self, from: u32, payload: Bytes) -> Option<Bytes> {
        let begun = self.0.remove(&from);
        let (kind, mut message) = match payload.first() {
            Some(&FIRST) => (FIRST, Vec::new()),
            Some(&kind @ (MIDDLE | LAST)) => (kind, begun?),
            _ => return Some(payload),
        };
        if message.len() + payload.len() > MESSAGE_MAX {
            error!(
                "node {from} sends a replica's message of more than {MESSAGE_MAX} bytes: dropped"
            );
            return None;
        }
        message.extend_from_slice(&payload[1..]);
        if kind == LAST {
            return Some(message.into());
        }
        self.0.insert(from, message);
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_arrives_only_with_all_its_parts() {
        for len in [PART + 1, 2 * PART, 3 * PART + 5] {
            let message: Vec<u8> = (0..=250).cycle().take(len).collect();
            let receive = |skipped| {
                let mut incoming = Incoming::default();
                let parts = split(&message).skip(skipped);
                let whole = parts.filter_map(|part| incoming.push(1, part.into()));
                (whole.collect::<Vec<_>>(), !incoming.0.is_empty())
            };
            assert_eq!(receive(0), (vec![message.clone().into()], false));
            assert_eq!(receive(1), (vec![], false));
        }
    }
}
