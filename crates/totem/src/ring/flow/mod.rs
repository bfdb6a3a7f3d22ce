//! Totem's flow control, which limits how many packets a node sends at one visit of the token.
//!
//! The token carries the number of packets sent in the last rotation (`fcc`) and the number that
//! are queued (`backlog`). Each node takes its share of the window from these. The submodules add
//! two limits that corosync lacks: on the bytes of a rotation, and on the length of a packet.

mod budget;
mod length;

pub(super) use self::budget::{Budget, Rotation};
pub(super) use self::length::PacketLength;
use crate::timing::Timing;
use crate::tuning::{GROWTH_DIVISOR, LOSSES_IN_A_ROW};
use crate::wire::{RTR_MAX, RetransmitRequest, Token};

/// A burst has overflowed a queue if more than this fraction of its packets is requested again.
const OVERFLOW_DIVISOR: usize = 3;

/// This node's contribution to the token's counters at the last visit, and how much it may send at
/// the next.
#[derive(Clone, Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Flow {
    /// Packets sent at the previous visit, as announced in the token.
    sent: u32,
    /// Packets queued at the previous visit.
    backlog: u32,
    /// The number of packets that one visit may send. Values below `max_messages` count as
    /// `max_messages`.
    burst: u32,
    /// The size of the last burst that caused losses, in packets; 0 if none has.
    ceiling: u32,
}

impl Flow {
    /// Returns how many packets may be sent now, including retransmissions, if `waiting` packets
    /// are queued.
    pub(super) fn allowance(&self, timing: &Timing, token: &Token, waiting: u32) -> u32 {
        let burst = self.burst.max(timing.max_messages);
        let window = timing.window_size.max(burst);
        let mut allowed = burst.min(window.saturating_sub(token.fcc));
        let all_waiting = token
            .backlog
            .wrapping_add(waiting)
            .wrapping_sub(self.backlog);
        // Each node gets a share of the window that is proportional to its backlog.
        if all_waiting != 0 {
            let share = u64::from(window) * u64::from(self.backlog) / u64::from(all_waiting);
            // The share is computed from the backlog that this node announced at its previous
            // visit. It is 0 for a node that has just begun to send, and then doesn't limit the
            // node, as in corosync.
            if share > 0 {
                allowed = allowed.min(u32::try_from(share).unwrap_or(u32::MAX));
            }
        }
        allowed
    }

    /// Returns true if the token reports a backlog of other nodes.
    pub(super) fn do_others_wait(&self, token: &Token) -> bool {
        token.backlog != self.backlog
    }

    /// Corrects a token that claims a full window after many visits without messages. It would
    /// block all sending for the life of the ring.
    pub(super) fn correct_stale_count(&self, timing: &Timing, token: &mut Token) {
        if token.fcc >= timing.window_size {
            token.fcc = self.sent;
        }
    }

    /// Replaces the previous visit's figures in the token with this visit's.
    pub(super) fn account(&mut self, timing: &Timing, token: &mut Token, sent: u32, waiting: u32) {
        // A longer burst is announced as `max_messages`. Otherwise corosync would leave the whole
        // window to this node.
        let sent = sent.min(timing.max_messages);
        // The subtraction saturates because a corrected token lacks our share of the previous
        // visit.
        token.fcc = token.fcc.saturating_sub(self.sent).saturating_add(sent);
        token.backlog = token
            .backlog
            .wrapping_add(waiting)
            .wrapping_sub(self.backlog);
        self.sent = sent;
        self.backlog = waiting;
    }

    /// Returns true if the token's requests suggest that a burst has overflowed a queue.
    pub(super) fn shows_overflow(&self, timing: &Timing, token: &Token) -> bool {
        let (requests, run) = (&token.rtr, usize::from(LOSSES_IN_A_ROW));
        // corosync's requests are unsorted and show no pattern, so any request counts.
        if token.sender_lease.is_none() {
            return !requests.is_empty();
        }
        // A full queue drops packets in a row, or a large part of the burst. Scattered losses, as
        // on a bad cable, don't count, because shorter bursts wouldn't help against them.
        let is_run = |row: &[RetransmitRequest]| {
            row[run - 1].seq.wrapping_sub(row[0].seq) < LOSSES_IN_A_ROW.into()
        };
        let burst = self.burst.max(timing.max_messages) as usize;
        requests.len() >= (burst / OVERFLOW_DIVISOR + 1).min(RTR_MAX)
            || requests.windows(run).any(is_run)
    }

    /// Adapts the next burst: it grows while visits use all that they may send, and shrinks at once
    /// after an overflow.
    pub(super) fn adapt(&mut self, timing: &Timing, has_overflowed: bool, used_all: bool) {
        let burst = self.burst.max(timing.max_messages);
        if has_overflowed {
            // Several tokens report the same loss.
            if burst > timing.max_messages {
                self.ceiling = burst;
            }
            self.burst = timing.max_messages;
        } else if used_all {
            // Near the last size that caused losses, a burst only grows by one message.
            let step = if self.ceiling == 0 || burst < self.ceiling / 2 {
                burst.div_ceil(GROWTH_DIVISOR)
            } else {
                1
            };
            self.burst = (burst + step).min(timing.burst_max.max(timing.max_messages));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::timing::TimingKeys;

    #[test]
    fn allowance_is_bounded_by_max_messages_and_window() {
        let timing = Timing::new(3);
        let flow = Flow::default();
        assert_eq!(flow.allowance(&timing, &Token::default(), 100), 17);
        assert_eq!(
            flow.allowance(
                &timing,
                &Token {
                    fcc: 40,
                    ..Token::default()
                },
                100
            ),
            10
        );
        assert_eq!(
            flow.allowance(
                &timing,
                &Token {
                    fcc: 60,
                    ..Token::default()
                },
                100
            ),
            0
        );
    }

    #[test]
    fn stale_full_window_is_cleared() {
        let timing = Timing::new(3);
        let flow = Flow::default();
        for (fcc, settled) in [(1_000_000, 0), (50, 0), (17, 17)] {
            let mut token = Token {
                fcc,
                ..Token::default()
            };
            flow.correct_stale_count(&timing, &mut token);
            assert_eq!(token.fcc, settled);
        }
    }

    #[test]
    fn share_is_proportional_to_backlog() {
        let timing = Timing::new(3);
        let mut flow = Flow::default();
        let mut token = Token::default();
        flow.account(&timing, &mut token, 17, 10);
        assert_eq!((token.fcc, token.backlog), (17, 10));
        token.backlog += 90;
        token.fcc = 0;
        assert_eq!(flow.allowance(&timing, &token, 10), 5);
    }

    #[test]
    fn burst_grows_without_loss_and_shrinks_at_once() {
        let timing = Timing::new(3);
        let mut flow = Flow::default();
        let burst = |flow: &Flow| flow.allowance(&timing, &Token::default(), 0);
        for _ in 0..20 {
            flow.adapt(&timing, false, true);
        }
        assert_eq!(burst(&flow), 170);
        flow.adapt(&timing, true, true);
        assert_eq!(burst(&flow), 17);
        for _ in 0..20 {
            flow.adapt(&timing, false, true);
        }
        assert!((85..120).contains(&burst(&flow)), "{}", burst(&flow));
    }

    #[test]
    fn announced_burst_is_capped() {
        let timing = Timing::new(3);
        let (mut flow, mut token) = (Flow::default(), Token::default());
        flow.account(&timing, &mut token, 170, 0);
        assert_eq!(token.fcc, 17);
    }

    #[test]
    fn configured_limit_disables_bursts() {
        let keys = TimingKeys {
            max_messages: Some(20),
            ..TimingKeys::default()
        };
        let timing = Timing::resolve(&keys, 3).unwrap();
        let mut flow = Flow::default();
        for _ in 0..20 {
            flow.adapt(&timing, false, true);
        }
        assert_eq!(flow.allowance(&timing, &Token::default(), 0), 20);
    }
}
