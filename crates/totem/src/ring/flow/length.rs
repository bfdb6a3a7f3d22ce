//! Limits the length of packets to what the network's queues have been seen to hold.
//!
//! Over knet a packet may have 64 KiB, and its IP fragments leave in one burst. A shorter queue
//! drops the end of every copy, and the token behind it. A packet can't be split once it has its
//! sequence number. So a new packet is at most half as long as a burst that has reached all
//! members.

use crate::ring::seq::Seq;
use crate::tuning::{GROWTH_DIVISOR, LOSSES_IN_A_ROW, VISITS_TO_CONFIRM, VISITS_TO_REPAIR};

/// Packets are never limited to fewer bytes than this. With all headers and the longest hash, such
/// a packet fits into one Ethernet frame.
pub(super) const PACKET_MIN: usize = 1250;

/// The initial limit, in bytes. Any queue is expected to hold a jumbo frame.
const PACKET_SAFE: usize = 9000;

/// Packets that were sent in one go.
#[derive(Clone, Copy, Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Burst {
    /// The sequence number of the burst's last packet.
    last: Seq,
    bytes: usize,
    /// The number of token visits since the burst was sent.
    visits: u32,
}

/// The limit on the length of new packets, and the burst from which the next limit is learned.
#[derive(Clone, Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(in crate::ring) struct PacketLength {
    /// The present limit, in bytes.
    max: usize,
    /// The number of consecutive observed bursts that lost a packet; `None` if none ever has.
    losses: Option<u8>,
    /// The burst whose fate is being observed. There is only one at a time, so that one overflow
    /// lowers the limit only once.
    watched: Option<Burst>,
}

impl Default for PacketLength {
    fn default() -> Self {
        Self {
            max: PACKET_SAFE,
            losses: None,
            watched: None,
        }
    }
}

impl PacketLength {
    /// Returns the bytes that a new packet should have at most.
    pub(in crate::ring) fn max(&self) -> usize {
        self.max
    }

    /// Records that this node has sent `bytes` at once, ending with the packet `last`.
    pub(in crate::ring) fn on_burst(&mut self, last: Seq, bytes: usize) {
        // A shorter burst is expected to fit into any queue, so its fate teaches nothing.
        if bytes > PACKET_SAFE {
            self.watched.get_or_insert(Burst {
                last,
                bytes,
                visits: 0,
            });
        }
    }

    /// Adapts the limit at a visit of the token. All members are known to have the packets up to
    /// `safe`, and a visit may always send `count` packets.
    pub(in crate::ring) fn on_visit(&mut self, safe: Seq, count: u32, uses_extensions: bool) {
        let Some(burst) = &mut self.watched else {
            return;
        };
        burst.visits = burst.visits.saturating_add(1);
        let half = burst.bytes / 2;
        // Some member still lacks a part of the burst.
        if burst.last.follows(safe) {
            if burst.visits == VISITS_TO_CONFIRM {
                self.max = self.max.min(PACKET_SAFE);
                self.losses = Some(self.losses.unwrap_or(0).saturating_add(1));
            }
            // One loss may be chance. Losses in a row, or a loss that retransmissions don't repair,
            // mean that a queue is shorter than the burst.
            let is_repeated =
                burst.visits == VISITS_TO_CONFIRM && self.losses >= Some(LOSSES_IN_A_ROW);
            if is_repeated || burst.visits == VISITS_TO_REPAIR {
                self.max = (half / count.max(1) as usize).clamp(PACKET_MIN, self.max);
            }
            return;
        }
        // The burst arrived without a retransmission. After earlier losses, the limit grows slowly.
        if burst.visits <= VISITS_TO_CONFIRM {
            self.losses = self.losses.and(Some(0));
            let next = if self.losses.is_some() {
                half.min(self.max + self.max / GROWTH_DIVISOR as usize)
            } else {
                half
            };
            // Packets only grow beyond 9,000 bytes if all members run ringwright. Only then can a
            // receiver combine fragments from several copies of a long packet, should a queue
            // shrink.
            self.max = self.max.max(if uses_extensions {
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
        let mut length = PacketLength::default();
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
