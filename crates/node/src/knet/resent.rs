//! Lets a receiver combine fragments from different retransmissions of one long message.
//!
//! A message of 64 KiB has 48 fragments. If a fifth of all packets is lost, one copy in 40,000
//! arrives whole, and the ring waits for that copy. So the retransmissions of a long message share
//! one knet sequence number, and each fills the gaps that the earlier copies have left. The copies
//! are counted, so that each can begin with another fragment.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use bytes::Bytes;
use ringwright_totem::tuning::{COPIES_MIN, FRAGMENTS_MIN};
use ringwright_totem::wire::{Frame, MCAST_HEADER_LEN};

use crate::knet::seen::WINDOW;

/// The number of long messages that are remembered. It exceeds the number that one token can
/// request.
const MESSAGES_MAX: usize = 64;

/// The retransmissions of one message.
#[derive(Debug)]
struct Copies {
    /// The message, to recognise its next copy.
    message: Vec<u8>,
    /// The number of the message's bytes in each fragment.
    payload: usize,
    /// The knet message number that the copies share.
    number: u32,
    /// Retransmissions so far, with any number.
    count: u16,
}

/// The headers of the last long messages, oldest first.
#[derive(Debug, Default)]
pub(crate) struct Resent(VecDeque<([u8; MCAST_HEADER_LEN], Option<Copies>)>);

impl Resent {
    /// Returns the knet number for a broadcast message in fragments of `payload` bytes: the number
    /// of its last retransmission, or else `fresh`. Also returns which retransmission this is, or 0
    /// for the first copy.
    pub(crate) fn number(&mut self, message: &[u8], payload: usize, fresh: u32) -> (u32, u16) {
        let is_long = message.len().div_ceil(payload) >= FRAGMENTS_MIN;
        let Some(head) = message.first_chunk().filter(|_| is_long) else {
            return (fresh, 0);
        };
        let index = self.0.iter().position(|(known, _)| known == head);
        let known = index.and_then(|index| self.0.remove(index));
        // The number changes after `COPIES_MIN` copies, and again whenever their count has doubled.
        let goes_on = |copies: &Copies| {
            (copies.count < COPIES_MIN || !copies.count.is_power_of_two())
                && fresh.wrapping_sub(copies.number) < u32::from(WINDOW / 4)
        };
        let copies = match known {
            Some((_, Some(copies)))
                if (copies.payload, &copies.message[..]) == (payload, message) =>
            {
                Some(Copies {
                    number: if goes_on(&copies) {
                        copies.number
                    } else {
                        fresh
                    },
                    count: copies.count.wrapping_add(1),
                    ..copies
                })
            }
            Some(_) if is_ordered(head) => Some(Copies {
                message: message.to_vec(),
                payload,
                number: fresh,
                count: 1,
            }),
            _ => None,
        };
        let number = copies
            .as_ref()
            .map_or((fresh, 0), |copies| (copies.number, copies.count));
        if self.0.len() == MESSAGES_MAX {
            self.0.pop_front();
        }
        self.0.push_back((*head, copies));
        number
    }
}

/// Returns true for the ring's ordered messages. Other frames, such as JOINs, are repeated on
/// purpose, so their copies must not share a number.
fn is_ordered(head: &[u8]) -> bool {
    matches!(
        Frame::decode(&Bytes::copy_from_slice(head)),
        Ok(Frame::Mcast(_))
    )
}

#[cfg(test)]
mod tests {
    use ringwright_totem::wire::{Mcast, NORMAL};
    use ringwright_totem::{NodeId, RingId};

    use super::*;

    fn ordered(byte: u8) -> Bytes {
        let (node, payload) = (NodeId(1), [byte; 500].to_vec());
        Mcast::new(node, NORMAL, 1, 1, RingId::new(node, 4), payload.into()).encode()
    }

    #[test]
    fn only_retransmissions_share_numbers_and_not_for_ever() {
        let numbers = |message: &[u8]| {
            let mut resent = Resent::default();
            (1..=35)
                .map(|fresh| resent.number(message, 100, fresh).0)
                .collect::<Vec<_>>()
        };
        assert_eq!(
            numbers(&ordered(0)),
            [&[1][..], &[2; 32], &[34; 2]].concat()
        );
        assert_eq!(numbers(&[7; 500]), (1..=35).collect::<Vec<_>>());
    }

    #[test]
    fn other_bytes_other_fragments_and_late_copies_get_a_new_number() {
        for (byte, payload, fresh) in [(1, 100, 3), (0, 90, 3), (0, 100, 2000)] {
            let mut resent = Resent::default();
            resent.number(&ordered(0), 100, 1);
            resent.number(&ordered(0), 100, 2);
            assert_eq!(resent.number(&ordered(byte), payload, fresh).0, fresh);
        }
    }
}
