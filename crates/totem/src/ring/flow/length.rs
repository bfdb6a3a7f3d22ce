//! Limits the length of packets to what the queues of the network have been seen to hold.
//!
//! Over knet a packet may have 64 KiB, and its fragments leave in one burst. A shorter queue drops the end of every copy, and the token
//! behind it. A packet can't be cut once it has its number, so it is only half as long as a burst that has reached all members.

use crate::ring::seq::Seq;
use crate::tuning::{GROWTH_DIVISOR, LOSSES_IN_A_ROW, VISITS_TO_CONFIRM, VISITS_TO_REPAIR};

/// No packet is cut shorter. With all headers and the longest hash, this fits into one datagram on Ethernet.
pub(super) const PACKET_MIN: usize = 1250;

/// Any queue is expected to hold a jumbo frame.
const PACKET_SAFE: usize = 9000;

/// Packets that were sent in one go.
#[derive(Clone, Copy, Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Burst {
    last: Seq,
    bytes: usize,
    /// Visits of the token since.
    visits: u32,
}

#[derive(Clone, Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(in crate::ring) struct Length {
    max: usize,
    /// Watched bursts in a row that lost something; `None` if none ever has.
    losses: Option<u8>,
    /// One burst is watched at a time, so that one overflow is answered once.
    watched: Option<Burst>,
}

impl Default for Length {
    fn default() -> Self {
        Self {
            max: PACKET_SAFE,
            losses: None,
            watched: None,
        }
    }
}

impl Length {
    /// Returns the bytes that a new packet should have at most.
    pub(in crate::ring) fn max(&self) -> usize {
        self.max
    }

    /// Records that this node has sent so many bytes at once, up to the packet `last`.
    pub(in crate::ring) fn on_burst(&mut self, last: Seq, bytes: usize) {
        if bytes > PACKET_SAFE {
            self.watched.get_or_insert(Burst {
                last,
                bytes,
                visits: 0,
            });
        }
    }

    /// Begins a visit, at which all members are known to have the packets up to `safe`. A visit may always send `count` packets.
    ///
    /// Packets stay short unless the ring `is_native`: only there do the copies of a long packet add up, should a queue shrink.
    pub(in crate::ring) fn on_visit(&mut self, safe: Seq, count: u32, is_native: bool) {
        let Some(burst) = &mut self.watched else {
            return;
        };
        burst.visits = burst.visits.saturating_add(1);
        let half = burst.bytes / 2;
        if burst.last.follows(safe) {
            if burst.visits == VISITS_TO_CONFIRM {
                self.max = self.max.min(PACKET_SAFE);
                self.losses = Some(self.losses.unwrap_or(0).saturating_add(1));
            }
            let is_repeated =
                burst.visits == VISITS_TO_CONFIRM && self.losses >= Some(LOSSES_IN_A_ROW);
            if is_repeated || burst.visits == VISITS_TO_REPAIR {
                self.max = (half / count.max(1) as usize).clamp(PACKET_MIN, self.max);
            }
            return;
        }
        if burst.visits <= VISITS_TO_CONFIRM {
            self.losses = self.losses.and(Some(0));
            let next = if self.losses.is_some() {
                half.min(self.max + self.max / GROWTH_DIVISOR as usize)
            } else {
                half
            };
            self.max = self.max.max(if is_native {
                next
            } else {
                next.min(PACKET_SAFE)
            });
        }
        self.watched = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packets_grow_with_bursts_that_arrive_and_shrink_with_those_that_do_not() {
        let mut length = Length::default();
        for (case, bytes, visits, is_native, max) in [
            ("beside corosync", 80_000, 2, false, PACKET_SAFE),
            ("arrived", 80_000, 2, true, 40_000),
            ("a smaller burst proves nothing", 10_000, 2, true, 40_000),
            ("a lone datagram is lost by chance", 1000, 20, true, 40_000),
            ("lost", 160_000, 20, true, 8000),
            ("wary", 80_000, 2, true, 9000),
            ("soon repaired", 60_000, 9, true, 9000),
            ("twice", 60_000, 9, true, 9000),
            ("three times", 60_000, 9, true, 9000),
            ("no longer chance", 60_000, 9, true, 3000),
            ("lost again", 10_000, 20, true, PACKET_MIN),
        ] {
            length.on_burst(Seq(1), bytes);
            for visit in 1..=visits {
                length.on_visit(Seq(u32::from(visit == visits)), 10, is_native);
            }
            assert_eq!(length.max(), max, "{case}");
        }
    }
}
