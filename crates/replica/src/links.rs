//! One replica's links to the other members. Each has a main and a bulk [stream](crate::stream) in
//! either direction, and also carries signals, which may be lost.

use alloc::vec::Vec;
use core::mem::take;
use core::time::Duration;

use ringwright_map::VecMap;

use crate::format::message::{Message, Signal, encode};
use crate::format::packet::{Body, Lane, Segment, StreamId};
use crate::peers::Peers;
use crate::peers::path::{Path, RoundTrip, SEGMENT_BYTES};
use crate::stream::{Incoming, MESSAGE_BYTES_MAX, Outgoing, PIECE_BYTES_MAX};

/// A stream counts as dead after this many retransmissions in a row.
const TIMEOUTS_MAX: u32 = 8;

/// A message with more bytes is long. The batches of ordinary commands are shorter.
const LONG_BYTES: usize = 512 << 10;

/// What a packet has brought.
#[derive(Debug, Default)]
pub(crate) struct Received {
    /// The next messages of the sender's stream.
    pub(crate) messages: Vec<Message>,
    /// A signal.
    pub(crate) signal: Option<Signal>,
    /// True if the sender has lost this member's stream, so that a new one has to begin.
    pub(crate) is_reset: bool,
    /// True if a message is too long, or can't be decoded.
    pub(crate) is_malformed: bool,
}

/// The two directions of one lane.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Streams {
    /// The stream to the other member; `None` until it is opened.
    outgoing: Option<Outgoing>,
    /// The stream from the other member; `None` until a segment arrives.
    incoming: Option<Incoming>,
}

impl Streams {
    /// Handles a segment. Returns false if its stream can't be followed.
    fn on_segment(
        &mut self,
        now: Duration,
        segment: Segment,
        limit: usize,
        received: &mut Received,
    ) -> bool {
        let (id, known) = (segment.stream, self.incoming.as_ref().map(|it| it.id));
        // This segment belongs to a stream that its sender has since replaced.
        if known.is_some_and(|it| it.process == id.process && it.number > id.number) {
            return true;
        }
        let mut new = Incoming::new(id);
        let incoming = self
            .incoming
            .as_mut()
            .filter(|it| it.id == id)
            .unwrap_or(&mut new);
        if !incoming.can_follow(&segment) {
            // This may be a late datagram of an earlier process, so the present stream is kept.
            return false;
        }
        incoming.on_segment(now, segment, limit, |bytes| {
            match postcard::from_bytes(bytes) {
                Ok(message) => received.messages.push(message),
                Err(_) => received.is_malformed = true,
            }
        });
        received.is_malformed |= incoming.is_refused;
        if known != Some(id) {
            self.incoming = Some(new);
        }
        true
    }

    /// Appends up to `limit` segments to `packets`, as far as the window allows. Returns their
    /// number.
    fn poll_segments(
        &mut self,
        now: Duration,
        stream: (Lane, u64),
        path: &mut Path,
        limit: usize,
        packets: &mut Vec<Body>,
    ) -> usize {
        let before = packets.len();
        if let Some(outgoing) = self
            .outgoing
            .as_mut()
            .filter(|it| it.unsent_bytes > 0 || it.poll_timeout().is_some())
        {
            let window = path.share(stream);
            let segments = core::iter::from_fn(|| outgoing.poll_segment(now, path, window));
            packets.extend(segments.take(limit).map(|it| Body::Segment(stream.0, it)));
        }
        path.set_in_flight(
            stream,
            self.outgoing.as_ref().map_or(0, Outgoing::in_flight),
        );
        packets.len() - before
    }
}

/// The connection to one other member.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Link {
    /// The streams for elections, commands and new entries.
    main: Streams,
    /// The streams for catching up.
    bulk: Streams,
    /// True if the outgoing bulk stream was opened since the last flush.
    is_bulk_new: bool,
    /// When the bulk stream may go on after a burst.
    next_burst: Option<Duration>,
    /// The number of segments in the present burst.
    burst: usize,
    /// When the last bulk segment arrived.
    bulk_arrived_at: Duration,
    /// The packets for the next flush.
    packets: Vec<Body>,
    /// The round trip in the peer's record, as of the last packet or flush.
    round_trip: RoundTrip,
}

impl Link {
    /// Queues the segments that the window and the pacing allow. Returns true if there were any.
    fn poll_segments(&mut self, now: Duration, channel: u64, path: &mut Path) -> bool {
        let main = self.main.poll_segments(
            now,
            (Lane::Main, channel),
            path,
            usize::MAX,
            &mut self.packets,
        );
        if take(&mut self.is_bulk_new) {
            path.restart_slow_start();
        }
        if self.next_burst.take_if(|at| *at <= now).is_some() {
            self.burst = 0;
        }
        let limit = if self.next_burst.is_some() {
            0
        } else {
            path.burst_segments().saturating_sub(self.burst)
        };
        let bulk =
            self.bulk
                .poll_segments(now, (Lane::Bulk, channel), path, limit, &mut self.packets);
        self.burst += bulk;
        if bulk == limit {
            // Even the shortest pause lets the caller do its other work, however many
            // acknowledgements have arrived at once.
            self.next_burst.get_or_insert_with(|| {
                now + path
                    .pause_after(self.burst * SEGMENT_BYTES)
                    .max(Duration::from_micros(1))
            });
        }
        main + bulk > 0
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
    /// Creates the links of a new process, which the random number `process` tells apart from
    /// earlier processes.
    pub(crate) fn new(process: u64) -> Self {
        Self {
            last_id: StreamId { process, number: 0 },
            links: VecMap::new(),
        }
    }

    /// Returns the nodes to which a stream is open.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = u32> {
        let open = self
            .links
            .iter()
            .filter(|(_, it)| it.main.outgoing.is_some());
        open.map(|(node, _)| *node)
    }

    /// Begins a new stream to a node. What the node doesn't have of the last stream is lost.
    pub(crate) fn open(&mut self, to: u32) {
        self.last_id.number += 1;
        self.links.entry(to).or_default().main.outgoing = Some(Outgoing::new(self.last_id));
    }

    /// Returns the number of bytes that wait in the stream to a node; `None` if no stream is open.
    pub(crate) fn backlog(&self, to: u32) -> Option<usize> {
        Some(self.links.get(&to)?.main.outgoing.as_ref()?.unsent_bytes)
    }

    /// Returns true if a stream to a node is open, and has less than one segment of unsent bytes.
    pub(crate) fn can_send(&self, to: u32) -> bool {
        let outgoing = self.links.get(&to).and_then(|it| it.main.outgoing.as_ref());
        outgoing.is_some_and(Outgoing::can_send)
    }

    /// Returns true if a long message is in progress from or to a node for which `matters` holds.
    pub(crate) fn has_long_message(&self, matters: impl Fn(u32) -> bool) -> bool {
        self.links.iter().any(|(node, link)| {
            let unsent = link.main.outgoing.as_ref().map(|it| it.unsent_bytes);
            let begun = link.main.incoming.as_ref().map(Incoming::begun_bytes);
            unsent.max(begun) > Some(LONG_BYTES) && matters(*node)
        })
    }

    /// Returns the smoothed round trip to a node.
    pub(crate) fn round_trip(&self, to: u32) -> Duration {
        let link = self.links.get(&to);
        link.map_or(Duration::ZERO, |it| it.round_trip.smoothed())
    }

    /// Returns the round trip to a node without the time in queues; zero if it isn't known.
    pub(crate) fn base_round_trip(&self, to: u32) -> Duration {
        let link = self.links.get(&to);
        link.map_or(Duration::ZERO, |it| it.round_trip.base())
    }

    /// Queues a message in the stream to a node, which must be open.
    pub(crate) fn push(&mut self, to: u32, message: &Message) {
        let outgoing = self
            .links
            .get_mut(&to)
            .and_then(|it| it.main.outgoing.as_mut());
        outgoing.expect("the stream is open").push(encode(message));
    }

    /// Begins a new bulk stream to a node. What the node doesn't have of the last bulk stream is
    /// lost.
    pub(crate) fn open_bulk(&mut self, to: u32) {
        self.last_id.number += 1;
        let link = self.links.entry(to).or_default();
        (link.bulk.outgoing, link.is_bulk_new) = (Some(Outgoing::new(self.last_id)), true);
    }

    /// Returns the bulk stream to a node, unless that has ended.
    pub(crate) fn bulk(&mut self, to: u32) -> Option<&mut Outgoing> {
        self.links.get_mut(&to)?.bulk.outgoing.as_mut()
    }

    /// Returns when the last bulk segment arrived from a node.
    pub(crate) fn bulk_arrived_at(&self, from: u32) -> Duration {
        self.links
            .get(&from)
            .map_or(Duration::ZERO, |it| it.bulk_arrived_at)
    }

    /// Sends a signal with the next flush.
    pub(crate) fn signal(&mut self, to: u32, signal: Signal) {
        self.links
            .entry(to)
            .or_default()
            .packets
            .push(Body::Signal(signal));
    }

    /// Handles a packet of a node. Only the `donor`, which this member has asked last, may send the
    /// long first part of a snapshot.
    pub(crate) fn receive(
        &mut self,
        now: Duration,
        from: u32,
        body: Body,
        donor: Option<u32>,
        path: &mut Path,
    ) -> Received {
        let (mut received, link) = (Received::default(), self.links.entry(from).or_default());
        for outgoing in [&mut link.main.outgoing, &mut link.bulk.outgoing]
            .into_iter()
            .flatten()
        {
            match &body {
                Body::Ack(ack) if ack.stream == outgoing.id => outgoing.on_ack(now, ack, path),
                _ => outgoing.end_backoff(now, path),
            }
        }
        link.round_trip = path.round_trip;
        match body {
            Body::Segment(lane, segment) => {
                let (id, streams) = (
                    segment.stream,
                    if lane == Lane::Main {
                        &mut link.main
                    } else {
                        &mut link.bulk
                    },
                );
                let limit = if lane == Lane::Bulk && donor == Some(from) {
                    PIECE_BYTES_MAX
                } else {
                    MESSAGE_BYTES_MAX
                };
                if !streams.on_segment(now, segment, limit, &mut received) {
                    link.packets.push(Body::Reset(id));
                } else if lane == Lane::Bulk {
                    link.bulk_arrived_at = now;
                }
            }
            Body::Signal(signal) => received.signal = Some(signal),
            Body::Reset(id) => {
                received.is_reset = link.main.outgoing.as_ref().is_some_and(|it| it.id == id);
                link.bulk.outgoing.take_if(|it| it.id == id);
            }
            Body::Ack(_) => {}
        }
        received
    }

    /// Sends the signals, the segments that the windows allow, and the acknowledgements that are
    /// due. Returns true if it has sent a segment, so that a stream may have room again.
    pub(crate) fn flush(&mut self, now: Duration, channel: u64, peers: &mut Peers) -> bool {
        let mut has_sent = false;
        for (&to, link) in &mut self.links {
            let path = peers.path(to);
            link.round_trip = path.round_trip;
            has_sent |= link.poll_segments(now, channel, path);
            for incoming in [&mut link.main.incoming, &mut link.bulk.incoming]
                .into_iter()
                .flatten()
            {
                // An acknowledgement goes early if it can share a datagram.
                if incoming
                    .due
                    .is_some_and(|at| at <= now || !link.packets.is_empty())
                    && let Some(ack) = incoming.take_ack(now)
                {
                    peers.send(to, channel, Body::Ack(ack));
                }
            }
            for body in link.packets.drain(..) {
                peers.send(to, channel, body);
            }
        }
        has_sent
    }

    /// Forgets the links whose streams are dead, except to the nodes for which `is_needed` returns
    /// true.
    pub(crate) fn close_dead(&mut self, is_needed: impl Fn(u32) -> bool) {
        let is_dead = |it: &Outgoing| it.timeouts >= TIMEOUTS_MAX;
        self.links.retain(|node, link| {
            link.bulk
                .outgoing
                .take_if(|it| is_dead(it) && !is_needed(*node));
            // A bulk stream that still counts against the window has to time out first.
            !link.main.outgoing.as_ref().is_some_and(is_dead)
                || is_needed(*node)
                || link
                    .bulk
                    .outgoing
                    .as_ref()
                    .is_some_and(|it| it.in_flight() > 0)
        });
    }

    /// Returns when to call [`Links::flush`].
    pub(crate) fn poll_timeout(&self) -> Option<Duration> {
        let times = self.links.values().flat_map(|link| {
            let retransmit = |it: &Streams| it.outgoing.as_ref()?.poll_timeout();
            let ack = |it: &Streams| it.incoming.as_ref()?.due;
            [
                retransmit(&link.main),
                link.next_burst.or(retransmit(&link.bulk)),
                ack(&link.main),
                ack(&link.bulk),
            ]
        });
        times.flatten().min()
    }
}
