//! One direction of a link between two members: messages of any length arrive once and in order,
//! over datagrams that may not.
//!
//! This is TCP's sliding window with selective acknowledgements. A segment counts as lost once a
//! segment that was sent later has arrived, and it has then had as much time as the path has been
//! seen to reorder segments (RACK, RFC 8985).

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::mem::take;
use core::time::Duration;

use bytes::{Buf, Bytes};

use crate::format::packet::{Ack, Segment, StreamId};
use crate::log::to_usize;
use crate::peers::align;
use crate::peers::path::{ACK_DELAY, Path, SEGMENT_BYTES, SEGMENTS_MAX};

/// The most bytes in an encoded command.
pub const COMMAND_BYTES_MAX: usize = 16 << 20;
/// The most bytes in a message: the longest command, and the short commands that share its message.
pub(crate) const MESSAGE_BYTES_MAX: usize = COMMAND_BYTES_MAX + (1 << 20);
/// The most bytes in a message that a donor was asked for. A snapshot's first part has all request
/// ids and unconfirmed replies.
pub(crate) const PIECE_BYTES_MAX: usize = 512 << 20;
/// A sender with more to send asks for an acknowledgement after this many bytes at the latest.
const ACK_BYTES: usize = 32 * SEGMENT_BYTES;
/// Only this many segments behind a gap are each acknowledged at once. The sender knows of the gap
/// by then.
const PROMPT_ACKS: usize = 16;

/// What the sender knows about a segment that it has sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
enum SegmentState {
    /// The segment is in flight.
    UnderWay,
    /// The receiver has acknowledged the segment.
    Arrived,
    /// A later segment has arrived, but this segment may still be under way.
    Overtaken,
    /// The segment has to be resent.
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
    /// The numbers of the segments that are lost.
    lost: BTreeSet<u64>,
    /// The numbers of the segments that were overtaken, each with the time at which it counts as
    /// lost.
    overtaken: VecDeque<(u64, Duration)>,
    /// The number of bytes that were sent since the last urgent segment.
    bytes_since_urgent: usize,
    /// When to send the first segment again; `None` while all is acknowledged.
    due: Option<Duration>,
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

    /// Returns the bytes that count against the path's window. A stream that nobody reads must not
    /// hold the other streams up.
    pub(crate) fn in_flight(&self) -> usize {
        if self.timeouts == 0 {
            self.in_flight
        } else {
            0
        }
    }

    /// Returns when to call [`Outgoing::poll_segment`] at the latest.
    pub(crate) fn poll_timeout(&self) -> Option<Duration> {
        self.due
            .into_iter()
            .chain(self.overtaken.front().map(|it| it.1))
            .min()
    }

    /// Declares the segments lost that were overtaken and have had their time.
    fn detect_losses(&mut self, now: Duration, path: &mut Path) {
        while let Some(&(number, deadline)) = self.overtaken.front() {
            let at = number.checked_sub(self.first).map(to_usize);
            if let Some(at) = at.filter(|it| self.sent[*it].state == SegmentState::Overtaken) {
                if now < deadline {
                    return;
                }
                path.on_loss(now, self.sent[at].at);
                self.set_state(at, SegmentState::Lost);
            }
            self.overtaken.pop_front();
        }
    }

    /// Returns the next segment that may be sent while at most `window` bytes are in flight: a lost
    /// segment, or else a new segment.
    pub(crate) fn poll_segment(
        &mut self,
        now: Duration,
        path: &mut Path,
        window: usize,
    ) -> Option<Segment> {
        self.detect_losses(now, path);
        let is_overdue = self.due.take_if(|at| *at <= now).is_some();
        let at = if is_overdue {
            // One segment is enough, because its acknowledgement shows which others are lost.
            self.timeouts += 1;
            path.timed_out_at = Some(now);
            0
        } else if self.in_flight >= window {
            return None;
        } else if let Some(number) = self.lost.first() {
            to_usize(number - self.first)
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
        let is_urgent = self.bytes_since_urgent >= ACK_BYTES.min(window / 4)
            && self.unsent_bytes > 0
            || self.in_flight >= window && window < ACK_BYTES;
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
            SegmentState::UnderWay | SegmentState::Overtaken => self.in_flight -= sent.bytes.len(),
            SegmentState::Lost => _ = self.lost.remove(&(self.first + at as u64)),
            SegmentState::Arrived => {}
        }
        match fate {
            SegmentState::UnderWay | SegmentState::Overtaken => self.in_flight += sent.bytes.len(),
            SegmentState::Lost => _ = self.lost.insert(self.first + at as u64),
            SegmentState::Arrived => {}
        }
    }

    /// Handles an acknowledgement, which may be late or repeated.
    pub(crate) fn on_ack(&mut self, now: Duration, ack: &Ack, path: &mut Path) {
        let whole = ack.next.checked_sub(self.first).map(to_usize);
        let Some(whole) = whole.filter(|it| ack.stream == self.id && *it <= self.sent.len()) else {
            return;
        };
        let (before, mut is_full) = (self.in_flight, false);
        path.on_reordering(now, ack.reordering);
        // The acknowledgement of a segment that is only late may itself be delayed.
        let deadline = if path.reordering.is_zero() {
            now
        } else {
            now + path.reordering + ACK_DELAY
        };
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
                is_full |= sent.at == ack.echo && sent.bytes.len() == SEGMENT_BYTES;
                self.set_state(at, SegmentState::Arrived);
            } else if is_overtaken && sent.state == SegmentState::UnderWay {
                self.overtaken.push_back((self.first + at as u64, deadline));
                self.set_state(at, SegmentState::Overtaken);
            } else if !is_overtaken && Some(at) > last {
                // The acknowledgement says nothing about the rest of the window.
                break;
            }
        }
        self.sent.drain(..whole);
        self.first = ack.next;
        // The receiver lacks a segment that it has acknowledged, so it has restarted since. Its
        // acknowledgements of later segments would put the timeout off again and again.
        if self
            .sent
            .front()
            .is_some_and(|it| it.state == SegmentState::Arrived)
        {
            self.set_state(0, SegmentState::Lost);
        }
        let round_trip = now.saturating_sub(ack.echo.saturating_add(ack.delay));
        if is_full {
            path.on_full_segment(round_trip);
        }
        path.on_ack(now, ack.echo, round_trip, before - self.in_flight);
        self.detect_losses(now, path);
        self.timeouts = 0;
        self.due = (!self.sent.is_empty()).then(|| now + path.timeout(0));
    }

    /// Ends the backoff of retransmissions, because a datagram from the receiver shows that the
    /// path works again.
    pub(crate) fn end_backoff(&mut self, now: Duration, path: &Path) {
        self.due = self.due.map(|at| at.min(now + path.timeout(0)));
    }
}

/// What the receiver knows of a missing segment: the times of the first later segment that has
/// arrived.
#[derive(Clone, Copy, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Gap {
    /// When the later segment was sent, by its sender's clock.
    sent: Duration,
    /// When the later segment arrived.
    arrived_at: Duration,
}

/// The receiving end of a stream.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Incoming {
    /// The stream.
    pub(crate) id: StreamId,
    /// The number of the first segment that is missing.
    next: u64,
    /// The segments from `next` on, and the gaps between them.
    early: VecDeque<Result<Bytes, Gap>>,
    /// The bytes after the last whole message.
    begun: Vec<u8>,
    /// True if the sender has exceeded a limit, so that the stream can't go on.
    pub(crate) is_refused: bool,
    /// When the segment that arrived last was sent, by its sender's clock.
    echo: Duration,
    /// When that segment arrived.
    arrived_at: Duration,

    /// See [`Ack::reordering`].
    reordering: Duration,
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

    /// Returns false if the sender counts on segments that this end never had, as after a restart.
    /// The stream can't go on then.
    pub(crate) fn can_follow(&self, segment: &Segment) -> bool {
        segment.acknowledged <= self.next && !self.is_refused
    }

    /// Ends the stream, and frees its buffers.
    fn refuse(&mut self) {
        *self = Self {
            is_refused: true,
            ..Self::new(self.id)
        };
    }

    /// Handles a segment, and passes each message that it completes to `deliver`. Refuses the
    /// stream as soon as it announces a message of more than `limit` bytes.
    pub(crate) fn on_segment(
        &mut self,
        now: Duration,
        segment: Segment,
        limit: usize,
        mut deliver: impl FnMut(&[u8]),
    ) {
        if segment.bytes.len() > SEGMENT_BYTES {
            return self.refuse();
        }
        (self.echo, self.arrived_at) = (segment.sent, now);

        // A gap or a copy means that the sender has something to repair.
        let is_irregular = segment.number != self.next || !self.early.is_empty();
        let is_urgent = segment.is_urgent
            || is_irregular && (self.early.len() < PROMPT_ACKS || segment.number <= self.next);
        let due = if is_urgent {
            now
        } else {
            align(now + ACK_DELAY)
        };
        self.due = Some(self.due.map_or(due, |at| at.min(due)));
        let place = segment.number.checked_sub(self.next).map(to_usize);
        let Some(place) = place.filter(|it| *it < SEGMENTS_MAX) else {
            return;
        };
        match self.early.get(place) {
            None => self.early.resize(
                place + 1,
                Err(Gap {
                    sent: segment.sent,
                    arrived_at: now,
                }),
            ),
            // Only arrivals are compared. The time in a queue must not count, because the sender
            // allows a longer queue on a path that reorders.
            Some(Err(gap)) if segment.sent <= gap.sent => {
                self.reordering = self.reordering.max(now.saturating_sub(gap.arrived_at));
            }
            // A retransmission or a copy says nothing about reordering.
            Some(_) => {}
        }
        self.early[place] = Ok(segment.bytes);
        while let Some(Ok(bytes)) = self.early.pop_front_if(|it| it.is_ok()) {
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
        if rest
            .first_chunk()
            .is_some_and(|len| u64::from_le_bytes(*len) > limit as u64)
        {
            self.refuse();
        } else if rest.len() < self.begun.len() {
            // A new vector gives the memory of a long message back.
            self.begun = rest.to_vec();
        }
    }

    /// Returns an acknowledgement if the sender lacks one.
    pub(crate) fn take_ack(&mut self, now: Duration) -> Option<Ack> {
        take(&mut self.due)?;
        let mut arrived = alloc::vec![0; self.early.len().div_ceil(8)];
        for (place, segment) in self.early.iter().enumerate() {
            arrived[place / 8] |= u8::from(segment.is_ok()) << (place % 8);
        }
        Some(Ack {
            stream: self.id,
            next: self.next,
            arrived,
            echo: self.echo,
            delay: now.saturating_sub(self.arrived_at),
            reordering: take(&mut self.reordering),
        })
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeMap;
    use alloc::collections::btree_map::OccupiedEntry;
    use alloc::vec;

    use super::*;
    use crate::format::packet::Lane;

    /// A path with a narrow link in the sender's direction.
    struct Network {
        /// The time from one end to the other.
        latency: Duration,
        /// The time that the narrow link needs for a segment.
        segment_time: Duration,
        /// Of 100 datagrams, this many are lost, and as many again are repeated later.
        loss: u64,
    }

    /// Sends messages of many lengths. Returns how long that took, and the longest time that a
    /// segment waited at the narrow link.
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
            let window = path.share((Lane::Main, 0));
            while let Some(segment) = sender.poll_segment(now, &mut path, window) {
                path.set_in_flight((Lane::Main, 0), sender.in_flight());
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
                sender.poll_timeout(),
                receiver.due,
            ];
            now = times.into_iter().flatten().min().unwrap();
            match flying
                .first_entry()
                .filter(|it| it.key().0 == now)
                .map(OccupiedEntry::remove)
            {
                Some(Ok(segment)) => {
                    receiver.on_segment(now, segment, MESSAGE_BYTES_MAX, |it| {
                        whole.push(it.to_vec());
                    });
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
    fn a_stream_is_refused_at_the_first_segment_of_too_long_a_message() {
        for (len, is_refused) in [(5000, false), (5001, true)] {
            let (mut sender, mut receiver, now) =
                (Outgoing::default(), Incoming::default(), Duration::ZERO);
            sender.push(vec![0; len]);
            let segment = sender.poll_segment(now, &mut Path::default(), len).unwrap();
            receiver.on_segment(now, segment.clone(), 5000, |_| unreachable!());
            assert_eq!(
                [!receiver.can_follow(&segment), receiver.begun_bytes() == 0],
                [is_refused; 2]
            );
        }
    }

    #[test]
    fn a_segment_is_resent_if_only_an_earlier_process_has_acknowledged_it() {
        let (mut sender, mut path, now) = (Outgoing::default(), Path::default(), Duration::ZERO);
        sender.push(vec![0; SEGMENT_BYTES]);
        let [first, second] =
            [(); 2].map(|()| sender.poll_segment(now, &mut path, usize::MAX).unwrap());
        for segment in [second, first] {
            let mut receiver = Incoming::default();
            receiver.on_segment(now, segment, MESSAGE_BYTES_MAX, |_| unreachable!());
            sender.on_ack(now, &receiver.take_ack(now).unwrap(), &mut path);
        }
        assert_eq!(
            sender
                .poll_segment(now, &mut path, usize::MAX)
                .map(|it| it.number),
            Some(1)
        );
    }

    #[test]
    fn a_narrow_link_is_used_but_gets_no_long_queue() {
        // These are 2,240 segments at 2 Mbit/s.
        let segment_time = Duration::from_millis(5);
        let (time, wait_max) = transfer(&Network {
            latency: Duration::from_millis(10),
            segment_time,
            loss: 0,
        });
        assert!(time < segment_time * 2500, "{time:?}");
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
