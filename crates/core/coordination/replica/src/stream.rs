//! One direction of a link between two members: messages of any length arrive once and in order, over datagrams that may not.
//!
//! This is TCP's sliding window with selective acknowledgements. A segment counts as lost once a segment that was sent later has
//! arrived (RACK, RFC 8985). The window shrinks on loss, and also when a queue builds up on the path (LEDBAT, RFC 6817): the ring and the
//! leases share that path, and would otherwise wait behind a snapshot.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::mem::take;
use core::time::Duration;

use bytes::{Buf, Bytes};

use crate::format::packet::{Ack, Segment, StreamId};
use crate::log::to_usize;

/// The most bytes in a segment. With all headers and encryption, its datagram fits into one Ethernet frame.
const SEGMENT_BYTES: usize = 1150;
/// The most bytes in a message. A stream with a longer one stands still.
const MESSAGE_BYTES_MAX: usize = 2 << 30;
/// The most segments that may wait for their acknowledgement.
const SEGMENTS_MAX: usize = 1024;
/// The smallest size of the congestion window, in bytes.
const WINDOW_MIN: usize = 2 * SEGMENT_BYTES;
/// The initial size of the congestion window, in bytes.
const WINDOW_FIRST: usize = 16 * SEGMENT_BYTES;
/// The largest size of the congestion window, in bytes.
const WINDOW_MAX: usize = SEGMENTS_MAX * SEGMENT_BYTES;
/// A round trip that takes this much longer than the shortest one shows a queue on the path.
const QUEUE_DELAY: Duration = Duration::from_millis(25);
/// An acknowledgement waits this long for a datagram that goes the same way.
const ACK_DELAY: Duration = Duration::from_millis(5);
/// The round trip that is assumed until one is measured.
const ROUND_TRIP_FIRST: Duration = Duration::from_millis(20);
/// The time between two retransmissions doubles up to this limit, unless the path itself is slower.
const RETRANSMIT_MAX: Duration = Duration::from_millis(500);

/// What the sender knows about a segment that it has sent.

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
enum SegmentState {
    /// The segment is in flight.
    UnderWay,
    /// The receiver has acknowledged the segment.
    Arrived,
    /// A later segment has arrived, so this segment has to be resent.
    Lost,
}

/// A segment that the sender keeps until all segments up to it are acknowledged.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct SentSegment {
    /// Its content.
    bytes: Bytes,
    /// When it was last sent.
    at: Duration,
    /// What the sender knows of that copy.
    state: SegmentState,
}

/// What the sender has learnt about the path to a member. It outlasts the streams on that path.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Path {
    /// The congestion window: the number of bytes that may be in flight.
    window: usize,
    /// When the window last shrank; `None` during the slow start, in which it doubles with each round trip.
    shrunk_at: Option<Duration>,
    /// The smoothed round trip; `None` before the first acknowledgement.
    round_trip: Option<Duration>,
    /// The round trip without any queue; `None` before the first acknowledgement.
    pub(crate) round_trip_min: Option<Duration>,
}

impl Default for Path {
    fn default() -> Self {
        Self {
            window: WINDOW_FIRST,
            shrunk_at: None,
            round_trip: None,
            round_trip_min: None,
        }
    }
}

impl Path {
    /// Returns the smoothed round trip.
    pub(crate) fn round_trip(&self) -> Duration {
        self.round_trip.unwrap_or(ROUND_TRIP_FIRST)
    }

    /// Records a round trip. Returns true if it shows a queue.
    fn record_round_trip(&mut self, sample: Duration) -> bool {
        // One pause of the receiver mustn't make the path look slow for long.
        let smooth = |old: Duration| (old * 3 + sample.min(old * 4 + QUEUE_DELAY)) / 4;
        let round_trip = *self
            .round_trip
            .insert(self.round_trip.map_or(sample, smooth));
        let least = self.round_trip_min.get_or_insert(sample);
        *least = sample.min(*least);
        let has_queue = sample > *least + QUEUE_DELAY;
        if has_queue && self.window == WINDOW_MIN {
            // With the smallest window, our own bytes can't have caused a queue. So the path itself has become longer.
            *least = sample.min(round_trip);
        }
        has_queue
    }

    /// Shrinks the window for a segment that was sent at this time, unless the window has shrunk since.
    fn shrink(&mut self, now: Duration, sent: Duration) {
        if self.shrunk_at.is_none_or(|at| at <= sent) {
            (self.window, self.shrunk_at) = (WINDOW_MIN.max(self.window * 2 / 3), Some(now));
        }
    }

    fn grow(&mut self, arrived: usize) {
        let step = self.shrunk_at.map_or(arrived, |_| arrived / 8);
        self.window = WINDOW_MAX.min(self.window + step);
    }

    /// Returns how long to wait for an acknowledgement after this number of timeouts in a row.
    fn timeout(&self, timeouts: u32) -> Duration {
        let first = 2 * (self.round_trip() + ACK_DELAY);
        (first * (1 << timeouts.min(8))).min(RETRANSMIT_MAX.max(first))
    }
}

/// The sending end of a stream.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Outgoing {
    /// The stream.
    pub(crate) id: StreamId,
    /// The lengths and the messages that aren't in a segment yet.
    unsent: VecDeque<Bytes>,
    /// The number of bytes in `unsent`.
    pub(crate) unsent_bytes: usize,
    /// The number of the first segment in `sent`.
    first: u64,
    /// The segments that wait for their acknowledgement.
    sent: VecDeque<SentSegment>,
    /// The number of bytes in the segments that are in flight.
    in_flight: usize,
    /// The number of segments that are lost.
    lost: usize,
    /// The number of bytes that were sent since the last urgent segment.
    bytes_since_urgent: usize,
    /// When to send the first segment again; `None` while all is acknowledged.
    pub(crate) due: Option<Duration>,
    /// How often that time has passed since the last acknowledgement.
    pub(crate) timeouts: u32,
}

impl Outgoing {
    pub(crate) fn new(id: StreamId) -> Self {
        Self {
            id,
            ..Self::default()
        }
    }

    /// Queues a message.
    pub(crate) fn push(&mut self, message: Vec<u8>) {
        let len = (message.len() as u64).to_le_bytes();
        self.unsent_bytes += len.len() + message.len();
        self.unsent
            .extend([Bytes::copy_from_slice(&len), message.into()]);
    }

    /// Returns true if another message wouldn't have to wait behind a whole segment.
    pub(crate) fn can_send(&self) -> bool {
        self.unsent_bytes < SEGMENT_BYTES
    }

    /// Returns the next segment that may be sent: a lost one, or else a new one.
    pub(crate) fn poll_segment(&mut self, now: Duration, path: &Path) -> Option<Segment> {
        let is_overdue = self.due.take_if(|at| *at <= now).is_some();
        let at = if is_overdue {
            // One segment is enough, because its acknowledgement shows which others are lost.
            self.timeouts += 1;
            0
        } else if self.in_flight >= path.window {
            return None;
        } else if self.lost > 0 {
            self.sent
                .iter()
                .position(|it| it.state == SegmentState::Lost)?
        } else if self.unsent_bytes > 0 && self.sent.len() < SEGMENTS_MAX {
            let (bytes, fate) = (self.take_segment(), SegmentState::Arrived);
            self.sent.push_back(SentSegment {
                bytes,
                at: now,
                state: fate,
            });
            self.sent.len() - 1
        } else {
            return None;
        };
        self.set_state(at, SegmentState::UnderWay);
        self.sent[at].at = now;
        self.due.get_or_insert(now + path.timeout(self.timeouts));
        self.bytes_since_urgent += self.sent[at].bytes.len();
        let is_urgent = self.bytes_since_urgent >= path.window / 4 && self.unsent_bytes > 0
            || self.in_flight >= path.window;
        if is_urgent {
            self.bytes_since_urgent = 0;
        }
        Some(Segment {
            stream: self.id,
            number: self.first + at as u64,
            acknowledged: self.first,
            sent: now,
            is_urgent,
            bytes: self.sent[at].bytes.clone(),
        })
    }

    /// Takes the bytes of the next segment from the queue.
    fn take_segment(&mut self) -> Bytes {
        let len = self.unsent_bytes.min(SEGMENT_BYTES);
        self.unsent_bytes -= len;
        if let Some(long) = self.unsent.front_mut().filter(|it| it.len() > len) {
            return long.split_to(len);
        }
        let mut bytes = Vec::with_capacity(len);
        while bytes.len() < len {
            let next = self.unsent.front_mut().expect("the bytes are counted");
            let taken = next.len().min(len - bytes.len());
            bytes.extend_from_slice(&next[..taken]);
            next.advance(taken);
            self.unsent.pop_front_if(|it| it.is_empty());
        }
        bytes.into()
    }

    fn set_state(&mut self, at: usize, fate: SegmentState) {
        let sent = &mut self.sent[at];
        match core::mem::replace(&mut sent.state, fate) {
            SegmentState::UnderWay => self.in_flight -= sent.bytes.len(),
            SegmentState::Lost => self.lost -= 1,
            SegmentState::Arrived => {}
        }
        match fate {
            SegmentState::UnderWay => self.in_flight += sent.bytes.len(),
            SegmentState::Lost => self.lost += 1,
            SegmentState::Arrived => {}
        }
    }

    /// Handles an acknowledgement, which may be late or repeated.
    pub(crate) fn on_ack(&mut self, now: Duration, ack: &Ack, path: &mut Path) {
        let whole = ack.next.checked_sub(self.first).map(to_usize);
        let Some(whole) = whole.filter(|it| ack.stream == self.id && *it <= self.sent.len()) else {
            return;
        };
        let (before, mut lost_bytes) = (self.in_flight, 0);
        let has_arrived = |at: usize| {
            let bits = |place: usize| ack.arrived.get(place / 8).map(|it| it >> (place % 8));
            at < whole || bits(at - whole).is_some_and(|it| it & 1 == 1)
        };
        let last =
            (0..self.sent.len().min(whole + 8 * ack.arrived.len())).rfind(|it| has_arrived(*it));
        for at in 0..self.sent.len() {
            let sent = &self.sent[at];
            // The segments of one burst have the same time, and were sent in their order.
            let is_overtaken = sent.at < ack.echo || sent.at == ack.echo && Some(at) < last;
            if has_arrived(at) {
                self.set_state(at, SegmentState::Arrived);
            } else if is_overtaken && sent.state != SegmentState::Lost {
                lost_bytes += sent.bytes.len();
                self.set_state(at, SegmentState::Lost);
            }
        }
        self.sent.drain(..whole);
        self.first = ack.next;
        let has_queue =
            path.record_round_trip(now.saturating_sub(ack.echo.saturating_add(ack.delay)));
        if has_queue || lost_bytes > 0 {
            path.shrink(now, ack.echo);
        } else if before >= path.window / 2 {
            // A window that isn't used says nothing about the path.
            path.grow(before - self.in_flight);
        }
        self.timeouts = 0;
        self.due = (!self.sent.is_empty()).then(|| now + path.timeout(0));
    }

    /// Ends the backoff of retransmissions, because a datagram from the receiver shows that the path works again.
    pub(crate) fn end_backoff(&mut self, now: Duration, path: &Path) {
        self.due = self.due.map(|at| at.min(now + path.timeout(0)));
    }
}

/// The receiving end of a stream.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Incoming {
    /// The stream.
    pub(crate) id: StreamId,
    /// The number of the first segment that is missing.
    next: u64,
    /// The segments from `next` on; `None` for those that are missing.
    early: VecDeque<Option<Bytes>>,
    /// The bytes after the last whole message.
    begun: Vec<u8>,
    /// When the segment that arrived last was sent, by its sender's clock.
    echo: Duration,
    /// When that segment arrived.
    arrived_at: Duration,
    /// When to send an acknowledgement at the latest; `None` if the sender knows all.
    pub(crate) due: Option<Duration>,
}

impl Incoming {
    pub(crate) fn new(id: StreamId) -> Self {
        Self {
            id,
            ..Self::default()
        }
    }

    /// Returns the number of bytes that have arrived of an incomplete message.
    pub(crate) fn begun_bytes(&self) -> usize {
        self.begun.len()
    }

    /// Returns false if the sender counts on segments that this end never had, as after a restart. The stream can't go on then.
    pub(crate) fn can_follow(&self, segment: &Segment) -> bool {
        segment.acknowledged <= self.next
    }

    /// Handles a segment, and passes each message that it completes to `deliver`.
    pub(crate) fn on_segment(
        &mut self,
        now: Duration,
        segment: Segment,
        mut deliver: impl FnMut(&[u8]),
    ) {
        (self.echo, self.arrived_at) = (segment.sent, now);
        // A gap or a copy means that the sender has something to repair.
        let is_urgent = segment.is_urgent || segment.number != self.next || !self.early.is_empty();
        let due = if is_urgent { now } else { now + ACK_DELAY };
        self.due = Some(self.due.map_or(due, |at| at.min(due)));
        let place = segment.number.checked_sub(self.next).map(to_usize);
        let Some(place) =
            place.filter(|it| *it < SEGMENTS_MAX && self.begun.len() < MESSAGE_BYTES_MAX)
        else {
            return;
        };
        if self.early.len() <= place {
            self.early.resize(place + 1, None);
        }
        self.early[place] = Some(segment.bytes);
        while let Some(Some(bytes)) = self.early.pop_front_if(|it| it.is_some()) {
            self.begun.extend_from_slice(&bytes);
            self.next += 1;
        }
        let mut rest = &self.begun[..];
        while let Some((len, after)) = rest.split_first_chunk()
            && let Some((message, after)) =
                after.split_at_checked(to_usize(u64::from_le_bytes(*len)))
        {
            deliver(message);
            rest = after;
        }
        if rest.len() < self.begun.len() {
            // A new vector gives the memory of a long message back.
            self.begun = rest.to_vec();
        }
    }

    /// Returns an acknowledgement if the sender lacks one.
    pub(crate) fn take_ack(&mut self, now: Duration) -> Option<Ack> {
        take(&mut self.due)?;
        let mut arrived = alloc::vec![0; self.early.len().div_ceil(8)];
        for (place, segment) in self.early.iter().enumerate() {
            arrived[place / 8] |= u8::from(segment.is_some()) << (place % 8);
        }
        Some(Ack {
            stream: self.id,
            next: self.next,
            arrived,
            echo: self.echo,
            delay: now.saturating_sub(self.arrived_at),
        })
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeMap;
    use alloc::collections::btree_map::OccupiedEntry;
    use alloc::vec;

    use super::*;

    /// A path with a narrow link in the sender's direction.
    struct Network {
        /// The time from one end to the other.
        latency: Duration,
        /// The time that the narrow link needs for a segment.
        segment_time: Duration,
        /// Of 100 datagrams, this many are lost, and as many again are repeated later.
        loss: u64,
    }

    /// Sends messages of many lengths. Returns how long that took, and the longest time that a segment waited at the narrow link.
    fn transfer(network: &Network) -> (Duration, Duration) {
        let messages: Vec<_> = (0..=200).map(|n| vec![n; usize::from(n).pow(2)]).collect();
        let (mut sender, mut receiver) = (Outgoing::default(), Incoming::default());
        for message in &messages {
            sender.push(message.clone());
        }
        let (mut path, mut whole, mut flying) = (Path::default(), Vec::new(), BTreeMap::new());
        let (mut now, mut free_at, mut wait_max) = (Duration::ZERO, Duration::ZERO, Duration::ZERO);
        let mut random = 1_u64;
        while sender.due.is_some() || sender.unsent_bytes > 0 {
            let mut datagrams = Vec::new();
            while let Some(segment) = sender.poll_segment(now, &path) {
                free_at = free_at.max(now) + network.segment_time;
                wait_max = wait_max.max(free_at.saturating_sub(now));
                datagrams.push((free_at, Ok(segment)));
            }
            if receiver.due.is_some_and(|at| at <= now) {
                datagrams.extend(receiver.take_ack(now).map(|ack| (now, Err(ack))));
            }
            for (leaves, datagram) in datagrams {
                random = random
                    .wrapping_mul(6_364_136_223_846_793_005)
                    .wrapping_add(1);
                let (dice, at) = ((random >> 33) % 100, leaves + network.latency);
                if dice >= 100 - network.loss {
                    flying.insert((at + network.latency * 3, random), datagram.clone());
                }
                if dice >= network.loss {
                    flying.insert((at, random), datagram);
                }
            }
            let times = [
                flying.keys().next().map(|it| it.0),
                sender.due,
                receiver.due,
            ];
            now = times.into_iter().flatten().min().unwrap();
            match flying
                .first_entry()
                .filter(|it| it.key().0 == now)
                .map(OccupiedEntry::remove)
            {
                Some(Ok(segment)) => {
                    receiver.on_segment(now, segment, |it| whole.push(it.to_vec()));
                }
                Some(Err(ack)) => sender.on_ack(now, &ack, &mut path),
                None => {}
            }
        }
        assert!(whole == messages);
        (now, wait_max)
    }

    #[test]
    fn messages_arrive_once_and_in_order_whatever_is_lost_or_repeated() {
        for loss in [0, 1, 20, 45] {
            transfer(&Network {
                latency: Duration::from_millis(1),
                segment_time: Duration::from_micros(10),
                loss,
            });
        }
    }

    #[test]
    fn a_narrow_link_is_used_but_gets_no_long_queue() {
        // These are 2,337 segments at 2 Mbit/s.
        let segment_time = Duration::from_millis(5);
        let (time, wait_max) = transfer(&Network {
            latency: Duration::from_millis(10),
            segment_time,
            loss: 0,
        });
        assert!(time < segment_time * 2600, "{time:?}");
        assert!(wait_max < Duration::from_millis(150), "{wait_max:?}");
    }

    #[test]
    fn the_window_opens_on_a_long_and_wide_path() {
        let (time, _) = transfer(&Network {
            latency: Duration::from_millis(50),
            segment_time: Duration::from_micros(10),
            loss: 0,
        });
        assert!(time < Duration::from_millis(1200), "{time:?}");
    }
}
