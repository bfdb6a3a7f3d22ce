//! Congestion control for the path to one node. The streams of all replicas share one window.
//!
//! The window shrinks on heavy loss, and when a queue builds up on the path (LEDBAT, RFC 6817): the
//! ring, the leases and the commands share that path, and would otherwise wait behind a snapshot.

use core::time::Duration;

use ringwright_map::VecMap;

use crate::format::packet::Lane;

/// The most bytes in a segment. With all headers and encryption, its datagram fits into one
/// Ethernet frame.
pub(crate) const SEGMENT_BYTES: usize = 1200;
/// The most segments of one stream that may wait for their acknowledgement.
pub(crate) const SEGMENTS_MAX: usize = 4096;
/// An acknowledgement waits at most this long for a datagram that goes the same way.
pub(crate) const ACK_DELAY: Duration = Duration::from_millis(5);
/// The smallest size of the congestion window, in bytes. Each stream may always have this much in
/// flight, so no stream starves.
const WINDOW_MIN: usize = 2 * SEGMENT_BYTES;
/// The initial size of the congestion window, in bytes.
const WINDOW_FIRST: usize = 16 * SEGMENT_BYTES;
/// The largest size of the congestion window, in bytes.
const WINDOW_MAX: usize = SEGMENTS_MAX * SEGMENT_BYTES;
/// The most bytes that a main stream has in flight. It isn't paced, so a burst has to fit into the
/// receiver's socket.
const MAIN_WINDOW_MAX: usize = 1024 * SEGMENT_BYTES;
/// A bulk stream pauses after at most this many segments, so that neither the node's thread nor the
/// path is taken for long.
const BURST_SEGMENTS: usize = 48;
/// A round trip that takes this much longer than the shortest round trip shows a queue on the path.
const QUEUE_DELAY: Duration = Duration::from_millis(15);
/// A queue only counts once this many acknowledgements in a row have shown it, for [`QUEUE_DELAY`].
/// A short pause of a host doesn't.
const QUEUE_SAMPLES: u32 = 3;
/// On a path without a transfer, a queue has to last this many round trips longer. A transfer to
/// another node may share the uplink, and should give way before the commands do.
const MAIN_PATIENCE: u32 = 8;
/// The round trip that is assumed until one is measured.
const ROUND_TRIP_FIRST: Duration = Duration::from_millis(20);
/// The time between two retransmissions doubles up to this limit, unless the path itself is slower.
const RETRANSMIT_MAX: Duration = Duration::from_millis(500);
/// The loss of one segment in this many isn't taken for congestion. BBR uses the same threshold.
const LOSS_TOLERATED: usize = 50;
/// Reordering is forgotten once the path has shown nothing like it for this long.
const REORDERING_MEMORY: Duration = Duration::from_secs(10);

/// What is known about the round trip to a node.
#[derive(Clone, Copy, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct RoundTrip {
    /// The smoothed round trip; `None` before the first acknowledgement.
    smoothed: Option<Duration>,
    /// The round trip without any queue; `None` before the first acknowledgement.
    least: Option<Duration>,
}

impl RoundTrip {
    /// Returns the smoothed round trip.
    pub(crate) fn smoothed(self) -> Duration {
        self.smoothed.unwrap_or(ROUND_TRIP_FIRST)
    }

    /// Returns the round trip without the time in queues; zero if it isn't known.
    pub(crate) fn base(self) -> Duration {
        self.least.unwrap_or_default()
    }
}

/// The congestion window.
#[derive(Clone, Copy, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Window {
    /// The number of bytes that may be in flight.
    bytes: usize,
    /// Below this size, the window doubles with each round trip (TCP's slow start).
    threshold: usize,
}

impl Default for Window {
    fn default() -> Self {
        Self {
            bytes: WINDOW_FIRST,
            threshold: WINDOW_MAX,
        }
    }
}

/// What this node has learnt about the path to another node. It outlasts the streams on that path.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Path {
    /// The congestion window.
    window: Window,
    /// When the window last shrank.
    shrunk_at: Duration,
    /// The window before the last loss, in case that loss turns out to be reordering.
    before_loss: Option<Window>,
    /// How many more bytes may be lost before that counts as congestion.
    loss_budget: usize,
    /// The round trip.
    pub(crate) round_trip: RoundTrip,
    /// The shortest round trip of a full segment. On a narrow link it is much longer than the round
    /// trip of a small segment.
    least_full: Option<Duration>,
    /// Since when all acknowledgements have shown a queue, and their number.
    queue: Option<(Duration, u32)>,
    /// How long a segment that was overtaken may still be under way.
    pub(crate) reordering: Duration,
    /// When the path last reordered segments by about that much.
    reordered_at: Duration,
    /// When a segment was last sent again because its acknowledgement was overdue.
    pub(crate) timed_out_at: Option<Duration>,
    /// The bytes that each stream has in flight, by lane and channel. Streams with nothing in
    /// flight are left out.
    in_flight: VecMap<(Lane, u64), usize>,
}

impl Path {
    /// Records how many bytes a stream has in flight.
    pub(crate) fn set_in_flight(&mut self, stream: (Lane, u64), bytes: usize) {
        if bytes == 0 {
            self.in_flight.remove(&stream);
        } else {
            self.in_flight.insert(stream, bytes);
        }
    }

    /// Returns how many bytes a stream may have in flight. Bulk streams give way to main streams,
    /// and the streams of a lane share alike.
    pub(crate) fn share(&self, stream: (Lane, u64)) -> usize {
        let (mut room, mut taken, mut streams) = (self.window.bytes, 0, 1);
        for (other, bytes) in self.in_flight.iter().filter(|it| *it.0 != stream) {
            if other.0 == stream.0 {
                (taken, streams) = (taken + bytes, streams + 1);
            } else if other.0 == Lane::Main {
                room = room.saturating_sub(*bytes);
            }
        }
        let most = if stream.0 == Lane::Main {
            MAIN_WINDOW_MAX
        } else {
            WINDOW_MAX
        };
        room.saturating_sub(taken)
            .max(room / streams)
            .clamp(WINDOW_MIN, most)
    }

    /// Lets the window grow quickly again for a transfer that begins. Earlier losses may only have
    /// shown that the node was down.
    pub(crate) fn restart_slow_start(&mut self) {
        (self.window.threshold, self.loss_budget) = (WINDOW_MAX, WINDOW_FIRST / 2);
    }

    /// Notes the round trip of a segment of the largest size.
    pub(crate) fn on_full_segment(&mut self, round_trip: Duration) {
        self.least_full = Some(self.least_full.unwrap_or(round_trip).min(round_trip));
    }

    /// Handles an acknowledgement of `arrived` bytes, for a segment that was `sent` at this time
    /// and has had this `round_trip`.
    pub(crate) fn on_ack(
        &mut self,
        now: Duration,
        sent: Duration,
        round_trip: Duration,
        arrived: usize,
    ) {
        let RoundTrip { smoothed, least } = &mut self.round_trip;
        // One pause of the receiver mustn't make the path look slow for long.
        let smooth = |old: Duration| (old * 3 + round_trip.min(old * 4 + 2 * QUEUE_DELAY)) / 4;
        let smoothed = *smoothed.insert(smoothed.map_or(round_trip, smooth));
        let least = least.insert(least.unwrap_or(round_trip).min(round_trip));
        // To keep a narrow link busy, a segment has to wait while another segment is transmitted. A
        // third transmission allows for jitter that is shorter than a transmission, and so reorders
        // nothing.
        let transmission = self.least_full.unwrap_or_default().saturating_sub(*least);
        // The jitter that reorders segments isn't a queue, and it delays both directions.
        if round_trip <= *least + 3 * transmission + QUEUE_DELAY + self.reordering {
            self.queue = None;
            self.loss_budget = (self.loss_budget + arrived / LOSS_TOLERATED)
                .min(WINDOW_FIRST / 2 + self.window.bytes / LOSS_TOLERATED);
            return self.grow(arrived);
        }
        let (since, samples) = self.queue.get_or_insert((now, 0));
        *samples = samples.saturating_add(1);
        let has_transfer = self.in_flight.keys().any(|(lane, _)| *lane == Lane::Bulk);
        let due = *since + QUEUE_DELAY + *least * if has_transfer { 0 } else { MAIN_PATIENCE };
        if self.window.bytes == WINDOW_MIN {
            // With the smallest window, our own bytes can't have caused a queue. So the path itself
            // has become longer.
            (*least, self.least_full) = (round_trip.min(smoothed), None);
        } else if *samples >= QUEUE_SAMPLES && now >= due && self.shrink(now, sent) {
            self.before_loss = None;
        }
    }

    fn grow(&mut self, arrived: usize) {
        let Window { bytes, threshold } = &mut self.window;
        // A window that isn't used says nothing about the path.
        if self.in_flight.values().sum::<usize>() >= *bytes / 2 {
            *bytes = WINDOW_MAX.min(
                *bytes
                    + if bytes < threshold {
                        arrived
                    } else {
                        arrived / 8
                    },
            );
        }
    }

    /// Shrinks the window for a segment that was sent at this time. Returns false, and does
    /// nothing, if the window has shrunk since.
    fn shrink(&mut self, now: Duration, sent: Duration) -> bool {
        let is_news = self.shrunk_at <= sent;
        if is_news {
            // On a long path the queue is a small part of the window. Giving up a third of the
            // window would leave the link idle.
            let is_queue_short =
                self.queue.is_some() && 3 * self.round_trip.smoothed() < 4 * self.round_trip.base();
            let bytes = WINDOW_MIN
                .max(self.window.bytes - self.window.bytes / if is_queue_short { 8 } else { 3 });
            (self.window, self.shrunk_at) = (
                Window {
                    bytes,
                    threshold: bytes,
                },
                now,
            );
        }
        is_news
    }

    /// Handles the loss of a segment that was sent at this time.
    pub(crate) fn on_loss(&mut self, now: Duration, sent: Duration) {
        let before = self.window;
        if self.loss_budget >= SEGMENT_BYTES && self.queue.is_none() {
            self.loss_budget -= SEGMENT_BYTES;
        } else if self.shrink(now, sent) {
            self.before_loss = Some(before);
        }
    }

    /// Handles the receiver's report that a segment has arrived this long after a later segment.
    pub(crate) fn on_reordering(&mut self, now: Duration, late: Duration) {
        if late > self.reordering / 4 {
            self.reordered_at = now;
        } else if now > self.reordered_at + REORDERING_MEMORY {
            self.reordering = Duration::ZERO;
        }
        // Waiting longer than this would be slower than sending the segment again.
        let late = late.min(self.round_trip.smoothed());
        if late > self.reordering
            && let Some(window) = self.before_loss.take()
        {
            self.window = window;
        }
        // The acknowledgement of the late segment may be late by as much again.
        self.reordering = self.reordering.max(late * 2);
    }

    /// Returns the number of segments in a burst. The path must carry a burst so quickly that the
    /// burst isn't taken for a queue.
    pub(crate) fn burst_segments(&self) -> usize {
        let bursts = 2 * self.round_trip.base().as_millis() / QUEUE_DELAY.as_millis();
        let segments = usize::try_from(bursts)
            .ok()
            .and_then(|it| (self.window.bytes / SEGMENT_BYTES).checked_div(it));
        segments.unwrap_or(BURST_SEGMENTS).clamp(4, BURST_SEGMENTS)
    }

    /// Returns the pause after a burst of this many bytes, so that a whole window is spread over
    /// half a round trip.
    pub(crate) fn pause_after(&self, bytes: usize) -> Duration {
        let bursts = u32::try_from(2 * self.window.bytes / bytes).unwrap_or(u32::MAX);
        self.round_trip.smoothed() / bursts.max(4)
    }

    /// Returns how long to wait for an acknowledgement after this number of timeouts in a row.
    pub(crate) fn timeout(&self, timeouts: u32) -> Duration {
        let first = 2 * (self.round_trip.smoothed() + ACK_DELAY);
        (first * (1 << timeouts.min(8))).min(RETRANSMIT_MAX.max(first))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_transfer_gives_way_to_a_queue_long_before_the_commands_do() {
        let ms = Duration::from_millis;
        let [transfer, commands] = [Lane::Bulk, Lane::Main].map(|lane| {
            let mut path = Path::default();
            path.set_in_flight((lane, 0), SEGMENT_BYTES);
            path.on_ack(ms(40), ms(0), ms(40), 0);
            (0..1000).find(|&sent| {
                path.on_ack(ms(sent + 100), ms(sent), ms(100), 0);
                path.share((lane, 0)) < WINDOW_FIRST
            })
        });
        assert!(
            transfer.unwrap() < 40 && commands.unwrap() > 200,
            "{transfer:?} {commands:?}"
        );
    }
}
