//! The links to the other members. Each has a [stream](crate::stream) in either direction, and also carries signals, which may be lost.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_map::VecMap;

use crate::format::message::{Message, Signal, encode};
use crate::format::packet::{Body, Packet, StreamId};
use crate::output::Output;
use crate::stream::{Incoming, Outgoing, Path};

/// A stream counts as dead after this many retransmissions in a row.
const TIMEOUTS_MAX: u32 = 8;

/// A message with more bytes is long. The parts of a snapshot and the batches of ordinary commands are shorter.
const LONG_BYTES: usize = 512 << 10;

/// What a datagram has brought.
#[derive(Debug, Default)]
pub(crate) struct Received {
    /// The next messages of the sender's stream.
    pub(crate) messages: Vec<Message>,
    /// A signal.
    pub(crate) signal: Option<Signal>,
    /// True if the sender has lost this member's stream, so that a new one has to begin.
    pub(crate) is_reset: bool,
    /// True if the datagram, or a message that it completes, can't be decoded.
    pub(crate) is_malformed: bool,
}
/// The connection to one other member.

#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Link {
    /// The stream to the other member; `None` until it is opened.
    outgoing: Option<Outgoing>,
    /// The stream from the other member; `None` until a segment arrives.
    incoming: Option<Incoming>,
    /// The window and the round trip.
    path: Path,
}

impl Link {
    /// Sends a datagram. An acknowledgement that is waiting goes with it.
    fn send(&mut self, now: Duration, to: u32, body: Option<Body>, outputs: &mut VecDeque<Output>) {
        let ack = self.incoming.as_mut().and_then(|it| it.take_ack(now));
        let bytes = encode(&Packet { ack, body });
        outputs.push_back(Output::Send { to, bytes });
    }
}

/// This member's links, by the other member's node id.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Links {
    /// The identity of the stream that was opened last.
    last_id: StreamId,
    /// The links.
    links: VecMap<u32, Link>,
}

impl Links {
    /// Creates the links of a new process, which the random number `process` tells apart from earlier processes.
    pub(crate) fn new(process: u64) -> Self {
        Self {
            last_id: StreamId { process, number: 0 },
            links: VecMap::new(),
        }
    }

    /// Returns the nodes to which a stream is open.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = u32> {
        let open = self.links.iter().filter(|(_, it)| it.outgoing.is_some());
        open.map(|(node, _)| *node)
    }

    /// Begins a new stream to a node. What the node doesn't have of the last stream is lost.
    pub(crate) fn open(&mut self, to: u32) {
        self.last_id.number += 1;
        self.links.entry(to).or_default().outgoing = Some(Outgoing::new(self.last_id));
    }

    /// Returns the number of bytes that wait in the stream to a node; `None` if no stream is open.
    pub(crate) fn backlog(&self, to: u32) -> Option<usize> {
        Some(self.links.get(&to)?.outgoing.as_ref()?.unsent_bytes)
    }

    /// Returns true if a stream to a node is open, and has less than one segment of unsent bytes.
    pub(crate) fn can_send(&self, to: u32) -> bool {
        let outgoing = self.links.get(&to).and_then(|it| it.outgoing.as_ref());
        outgoing.is_some_and(Outgoing::can_send)
    }

    /// Returns true if a long message is in progress from or to a node for which `matters` holds.
    pub(crate) fn has_long_message(&self, matters: impl Fn(u32) -> bool) -> bool {
        self.links.iter().any(|(node, link)| {
            let unsent = link.outgoing.as_ref().map(|it| it.unsent_bytes);
            let begun = link.incoming.as_ref().map(Incoming::begun_bytes);
            unsent.max(begun) > Some(LONG_BYTES) && matters(*node)
        })
    }

    /// Returns the smoothed round trip to a node.
    pub(crate) fn round_trip(&self, to: u32) -> Duration {
        let link = self.links.get(&to);
        link.map_or(Duration::ZERO, |it| it.path.round_trip())
    }

    /// Returns the round trip to a node without the time in queues; zero if it isn't known.
    pub(crate) fn base_round_trip(&self, to: u32) -> Duration {
        let link = self.links.get(&to);
        link.and_then(|it| it.path.round_trip_min)
            .unwrap_or_default()
    }

    /// Queues a message in the stream to a node, which must be open.
    pub(crate) fn push(&mut self, to: u32, message: &Message) {
        let outgoing = self.links.get_mut(&to).and_then(|it| it.outgoing.as_mut());
        outgoing.expect("the stream is open").push(encode(message));
    }

    /// Sends a signal at once.
    pub(crate) fn signal(
        &mut self,
        now: Duration,
        to: u32,
        signal: Signal,
        outputs: &mut VecDeque<Output>,
    ) {
        let link = self.links.entry(to).or_default();
        link.send(now, to, Some(Body::Signal(signal)), outputs);
    }

    /// Handles a datagram of a node.
    pub(crate) fn receive(
        &mut self,
        now: Duration,
        from: u32,
        datagram: &[u8],
        outputs: &mut VecDeque<Output>,
    ) -> Received {
        let mut received = Received::default();
        let Ok(Packet { ack, body }) = postcard::from_bytes(datagram) else {
            received.is_malformed = true;
            return received;
        };
        let link = self.links.entry(from).or_default();
        match (&mut link.outgoing, ack) {
            (Some(outgoing), Some(ack)) => outgoing.on_ack(now, &ack, &mut link.path),
            (Some(outgoing), None) => outgoing.end_backoff(now, &link.path),
            (None, _) => {}
        }
        match body {
            Some(Body::Segment(segment)) => {
                let (id, known) = (segment.stream, link.incoming.as_ref().map(|it| it.id));
                // This segment belongs to a stream that its sender has since replaced.
                if known.is_some_and(|it| it.process == id.process && it.number > id.number) {
                    return received;
                }
                let mut new = Incoming::new(id);
                let current = link.incoming.as_mut().filter(|it| it.id == id);
                let incoming = current.unwrap_or(&mut new);
                if !incoming.can_follow(&segment) {
                    // This may be a late datagram of an earlier process, so the present stream is kept.
                    link.send(now, from, Some(Body::Reset(id)), outputs);
                    return received;
                }
                incoming.on_segment(now, segment, |bytes| match postcard::from_bytes(bytes) {
                    Ok(message) => received.messages.push(message),
                    Err(_) => received.is_malformed = true,
                });
                if known != Some(id) {
                    link.incoming = Some(new);
                }
            }
            Some(Body::Signal(signal)) => received.signal = Some(signal),
            Some(Body::Reset(id)) => {
                received.is_reset = link.outgoing.as_ref().is_some_and(|it| it.id == id);
            }
            None => {}
        }
        received
    }

    /// Sends the segments that the windows allow, and the acknowledgements that are due.
    pub(crate) fn flush(&mut self, now: Duration, outputs: &mut VecDeque<Output>) {
        for (&to, link) in &mut self.links {
            while let Some(outgoing) = &mut link.outgoing
                && let Some(segment) = outgoing.poll_segment(now, &link.path)
            {
                link.send(now, to, Some(Body::Segment(segment)), outputs);
            }
            let due = link.incoming.as_ref().and_then(|it| it.due);
            if due.is_some_and(|at| at <= now) {
                link.send(now, to, None, outputs);
            }
        }
    }

    /// Forgets the links whose streams are dead, except to the nodes for which `is_needed` returns true.
    pub(crate) fn close_dead(&mut self, is_needed: impl Fn(u32) -> bool) {
        let is_dead = |it: &Outgoing| it.timeouts >= TIMEOUTS_MAX;
        self.links
            .retain(|node, link| !link.outgoing.as_ref().is_some_and(is_dead) || is_needed(*node));
    }

    /// Returns when to call [`Links::flush`].
    pub(crate) fn poll_timeout(&self) -> Option<Duration> {
        let times = self.links.values().flat_map(|link| {
            let retransmit = link.outgoing.as_ref().and_then(|it| it.due);
            [retransmit, link.incoming.as_ref().and_then(|it| it.due)]
        });
        times.flatten().min()
    }
}
