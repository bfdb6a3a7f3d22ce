//! Reassembles the messages in Totem's multicast frames (MCASTs), per ring and sender.
//!
//! A frame may hold several messages, or a fragment of one, and a capture usually has a copy of it
//! for each receiver. The module `record` calls this for every such frame.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use ringwright_totem::group::{Reassembly, Undeliverable};
use ringwright_totem::wire::packet::Packet;
use ringwright_totem::wire::service::Message;
use ringwright_totem::wire::{ENCAPSULATED, Frame, Mcast};
use ringwright_totem::{NodeId, RingId};

use super::fields::{Fields, Value};
use super::{frame, message};

/// The number of recent MCASTs whose decoded messages are kept, so that further copies can be shown
/// with the same content.
const RECENT_MAX: usize = 4096;

/// A message's ring and sequence number.
type MessageId = (RingId, u32);

/// The messages of a capture. Copies of a packet are counted once.
#[derive(Debug, Default)]
pub(super) struct Streams {
    /// The MCASTs that have been seen.
    seen: BTreeSet<MessageId>,
    /// The incomplete messages of each ring.
    partial: BTreeMap<RingId, Reassembly>,
    /// The messages that each recent MCAST completed, oldest first.
    recent: VecDeque<(MessageId, Vec<DecodedMessage>)>,
}

/// A complete message, or an error.
#[derive(Clone, Debug)]
pub(super) struct DecodedMessage {
    /// The message's values; for an error, only a label.
    pub(super) fields: Fields,
    /// True if the message couldn't be decoded.
    pub(super) malformed: bool,
}

/// The content of an MCAST.
#[derive(Debug)]
pub(super) struct Contents {
    /// The values, including those of the MCAST header.
    pub(super) fields: Fields,
    /// During recovery, the id of the old ring's message that the MCAST encapsulates.
    pub(super) inner: Option<MessageId>,
    /// The messages that it completes, if this is its first copy.
    pub(super) new: Vec<DecodedMessage>,
    /// Why the content can't be decoded.
    pub(super) error: Option<String>,
}

impl Streams {
    pub(super) fn read(&mut self, mcast: &Mcast) -> Contents {
        let fields = frame::mcast(mcast);
        if mcast.header.encapsulated != ENCAPSULATED {
            return self.read_packet(fields, mcast);
        }
        match Frame::decode(&mcast.payload) {
            Ok(Frame::Mcast(inner)) if inner.header.encapsulated != ENCAPSULATED => {
                let read = self.read_packet(frame::mcast(&inner), &inner);
                Contents {
                    fields: fields.with("recovers", vec![read.fields]),
                    inner: Some((inner.ring_id, inner.seq)),
                    ..read
                }
            }
            other => Contents {
                fields,
                inner: None,
                new: Vec::new(),
                error: Some(match other {
                    Ok(_) => "encapsulates something other than an old message".into(),
                    Err(error) => format!("encapsulates: {error}"),
                }),
            },
        }
    }

    fn read_packet(&mut self, fields: Fields, mcast: &Mcast) -> Contents {
        let packet = match Packet::decode(&mcast.payload) {
            Ok(packet) => packet,
            Err(error) => {
                return Contents {
                    fields,
                    inner: None,
                    new: Vec::new(),
                    error: Some(format!("totempg packet: {error}")),
                };
            }
        };
        let id = (mcast.ring_id, mcast.seq);
        let is_new = self.seen.insert(id);
        if is_new {
            let messages = self.complete(mcast.ring_id, mcast.system_from, &mcast.payload);
            self.remember(id, messages);
        }
        let recent = self.recent.iter().rev().find(|(p, _)| *p == id);
        let messages = recent.map_or(&[][..], |(_, messages)| messages);
        let shown: Vec<_> = messages.iter().map(|m| m.fields.clone()).collect();
        let lengths = packet.pieces.iter().map(|p| p.len() as u64).collect();
        Contents {
            fields: fields
                .with_if(
                    packet.continuation != 0,
                    "continuation",
                    packet.continuation,
                )
                .with_if(packet.fragmented != 0, "fragmented", packet.fragmented)
                .detail("pieces", Value::Numbers(lengths))
                .with_if(!shown.is_empty(), "messages", shown),
            inner: None,
            new: if is_new {
                messages.to_vec()
            } else {
                Vec::new()
            },
            error: None,
        }
    }

    fn complete(&mut self, ring: RingId, from: NodeId, payload: &Bytes) -> Vec<DecodedMessage> {
        match self.partial.entry(ring).or_default().push(from, payload) {
            Ok(messages) => messages.iter().map(DecodedMessage::decode).collect(),
            Err(Undeliverable::Malformed(error)) => {
                vec![DecodedMessage::malformed(&error.to_string())]
            }
            Err(error) => vec![DecodedMessage::malformed(&error.to_string())],
        }
    }

    fn remember(&mut self, id: MessageId, messages: Vec<DecodedMessage>) {
        if self.recent.len() == RECENT_MAX {
            self.recent.pop_front();
        }
        self.recent.push_back((id, messages));
    }
}

impl DecodedMessage {
    fn decode(message: &Bytes) -> Self {
        match Message::decode(message) {
            Ok(message) => Self {
                fields: message::fields(&message),
                malformed: false,
            },
            Err(error) => Self::malformed(&error.to_string()),
        }
    }

    fn malformed(why: &str) -> Self {
        Self {
            fields: Fields::new(format!("malformed message: {why}")),
            malformed: true,
        }
    }
}
