//! The only datagram of the agreement on the list. Numbers are little-endian.
//!
//! ```text
//! 0  flags (1)   1  ring: representative (4), sequence (8)   13  rank: term, ring, step, digest
//! (8 each)   45  the list as text, or nothing
//! ```

use alloc::vec::Vec;

use bytes::{Buf, BufMut};
use ringwright_totem::{NodeId, RingId};

use super::roster::{Rank, VersionedList};
use crate::direct::Topic;

/// What a node says about itself. It may be lost, late or repeated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Status {
    /// The ring that the sender has installed.
    pub(super) ring: RingId,
    /// The rank of the list that the sender has stored.
    pub(super) rank: Rank,
    /// True if the sender has a directory.
    pub(super) is_durable: bool,
    /// True if the sender is about to leave in good order.
    pub(super) is_leaving: bool,
    /// True if the sender wants the receiver's status, now and whenever it changes on this ring.
    pub(super) wants_answer: bool,
}

impl Status {
    pub(super) fn encode(self, list: Option<&VersionedList>) -> Vec<u8> {
        let mut bytes = Topic::Peers.header();
        let flags = [self.is_durable, self.is_leaving, self.wants_answer].map(u8::from);
        bytes.put_u8(flags[0] | flags[1] << 1 | flags[2] << 2);
        bytes.put_u32_le(self.ring.rep.0);
        let Rank {
            term,
            ring,
            step,
            digest,
        } = self.rank;
        for number in [self.ring.seq, term, ring, step, digest] {
            bytes.put_u64_le(number);
        }
        bytes.extend(list.map(VersionedList::encode).unwrap_or_default().bytes());
        bytes
    }

    /// Decodes the content of a datagram; `None` if it is malformed.
    pub(super) fn decode(content: &[u8]) -> Option<(Self, Option<VersionedList>)> {
        let (mut head, text) = content.split_at_checked(45)?;
        let flags = head.get_u8();
        let status = Self {
            ring: RingId::new(NodeId(head.get_u32_le()), head.get_u64_le()),
            rank: Rank {
                term: head.get_u64_le(),
                ring: head.get_u64_le(),
                step: head.get_u64_le(),
                digest: head.get_u64_le(),
            },
            is_durable: flags & 1 != 0,
            is_leaving: flags & 2 != 0,
            wants_answer: flags & 4 != 0,
        };
        if text.is_empty() {
            return Some((status, None));
        }
        let list = VersionedList::decode(core::str::from_utf8(text).ok()?)?;
        (list.rank() == status.rank).then_some((status, Some(list)))
    }
}
