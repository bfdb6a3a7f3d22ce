//! Vouching keeps leases alive while the token is missing.
//!
//! A paused process stops the token for all members, and without tokens a holder has no evidence that its ring is alive. It
//! then asks the other members directly; a holder with a brief lease does so all the time. If members with more than half of all votes
//! answer that they are still on its ring, no other ring was quorate when it asked. A member remembers which nodes it has vouched for, and
//! reports this in every later membership: the wait for their leases then starts from that time. The proof is in
//! `docs/internals/invariants.md`.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::time::Duration;

use bytes::{Buf, BufMut, Bytes};
use ringwright_totem::ring::Ring;
use serde::{Deserialize, Serialize};

use super::timers::VOUCH_REQUESTS;
use crate::{Instant, Manager, NodeId, RingId, codec};

/// Starts each datagram. No frame of corosync starts with it.
const MAGIC: u32 = u32::from_be_bytes(*b"rwv1");
/// A holder asks for vouchers while at least this much of its lease is left. The lease then outlasts a round trip that suddenly takes
/// a third of a second, as when traffic moves to a spare route. Evidence from an idle token is too old for that.
const RESERVE: Duration = Duration::from_millis(370);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Datagram {
    is_answer: bool,
    from: NodeId,
    ring: RingId,
    number: u32,
}

impl Datagram {
    fn encode(self) -> Bytes {
        let mut bytes = Vec::new();
        bytes.put_u32_le(MAGIC);
        bytes.put_u8(self.is_answer.into());
        bytes.put_u32_le(self.from.0);
        // knet writes the receiver here, as into each frame of Totem.
        bytes.put_u32_le(0);
        bytes.extend(codec::encode(&(self.ring, self.number)));
        bytes.into()
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let (mut head, rest) = bytes.split_at_checked(13)?;
        let (magic, kind, from) = (head.get_u32_le(), head.get_u8(), NodeId(head.get_u32_le()));
        if magic != MAGIC || kind > 1 {
            return None;
        }
        let (ring, number) = codec::decode(rest)?;
        Some(Self {
            is_answer: kind == 1,
            from,
            ring,
            number,
        })
    }
}

/// Returns the kind of a datagram from another manager; `None` for all other datagrams.
#[must_use]
pub fn datagram_name(bytes: &[u8]) -> Option<&'static str> {
    let datagram = Datagram::decode(bytes)?;
    Some(if datagram.is_answer {
        "voucher"
    } else {
        "vouch request"
    })
}

/// A request, when it was sent, and the members that answered it first, up to a majority.
#[derive(Debug, Serialize, Deserialize)]
struct Request {
    number: u32,
    asked: Instant,
    vouchers: BTreeSet<NodeId>,
}

/// Vouch requests to other members, and promises to them.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Vouching {
    /// Votes of each node. Empty if more than half of them doesn't rule out another quorate ring.
    votes: BTreeMap<NodeId, u32>,
    /// True while votequorum counts otherwise.
    is_suspended: bool,
    /// The requests of the last lease, oldest first: answers may take longer than the time between two.
    requests: VecDeque<Request>,
    /// The ring that this node had installed before the present one.
    pub(crate) previous: RingId,
    datagrams: VecDeque<(NodeId, Bytes)>,
}

impl Vouching {
    pub(crate) fn new(votes: BTreeMap<NodeId, u32>) -> Self {
        Self {
            votes,
            ..Self::default()
        }
    }

    pub(crate) fn reconfigure(&mut self, votes: BTreeMap<NodeId, u32>) {
        self.votes = votes;
    }

    /// Returns true if members can vouch for each other.
    pub(crate) fn is_possible(&self) -> bool {
        !self.votes.is_empty() && !self.is_suspended
    }

    /// Returns true if these nodes have more than half of all votes, and that excludes another quorate ring.
    pub(crate) fn is_majority<'a>(&self, nodes: impl IntoIterator<Item = &'a NodeId>) -> bool {
        let sum =
            |votes: &mut dyn Iterator<Item = &u32>| votes.map(|&it| u64::from(it)).sum::<u64>();
        let ours = sum(&mut nodes.into_iter().filter_map(|node| self.votes.get(node)));
        self.is_possible() && ours * 2 > sum(&mut self.votes.values())
    }
}

impl Manager {
    /// Sets whether votequorum really needs a majority of the nodelist's votes. Members only vouch while it does. Default: yes.
    pub fn on_votes(&mut self, needs_majority: bool) {
        if needs_majority && self.vouching.is_suspended {
            self.others.distrust_earlier_majorities();
        }
        self.vouching.is_suspended = !needs_majority;
    }

    /// Handles a datagram from another manager. Returns false if the datagram isn't from a manager.
    ///
    /// A member vouches until it installs a ring without the holder, however long that takes to form, or wants one.
    pub fn on_datagram(&mut self, now: Instant, datagram: &[u8], ring: &Ring) -> bool {
        let Some(datagram) = Datagram::decode(datagram) else {
            return false;
        };
        self.now = now;
        let Datagram { from, number, .. } = datagram;
        // Members install a ring one after the other, as its token reaches them: the holder may be a ring ahead, or one behind.
        let is_adjacent =
            datagram.ring.seq > self.ring.id.seq || datagram.ring == self.vouching.previous;
        let is_with_us = datagram.ring == self.ring.id
            || !datagram.is_answer && is_adjacent && self.ring.members.contains(&from);
        if !is_with_us || !self.members().contains(&from) {
            return true;
        }
        if datagram.is_answer {
            self.on_voucher(from, number);
        } else if self.vouching.is_possible() && !self.is_leaving() && !ring.has_given_up(from) {
            self.others.on_vouching(now, from);
            let answer = Datagram {
                is_answer: true,
                from: self.me,
                ..datagram
            };
            self.vouching.datagrams.push_back((from, answer.encode()));
        }
        true
    }

    /// Returns the next datagram for another manager.
    pub fn poll_datagram(&mut self) -> Option<(NodeId, Bytes)> {
        self.vouching.datagrams.pop_front()
    }

    fn on_voucher(&mut self, node: NodeId, number: u32) {
        let mut requests = self.vouching.requests.iter();
        let Some(index) = requests.position(|request| request.number == number) else {
            return;
        };
        if self
            .vouching
            .is_majority(&self.vouching.requests[index].vouchers)
        {
            return;
        }
        self.vouching.requests[index].vouchers.insert(node);
        let request = &self.vouching.requests[index];
        if self.vouching.is_majority(&request.vouchers) {
            self.leases.on_vouched(request.asked);
            self.renew();
        }
    }

    /// Returns when the token counts as missing: an idle ring's evidence may be half as old as a lease. From then on the lease is kept as
    /// fresh as possible, because no member vouches from its next ring on.
    fn token_overdue_at(&self, lease: Duration) -> Instant {
        self.leases.token_evidence().unwrap_or_default() + lease / 2
    }

    /// Returns when this node has to ask the other members to vouch for it.
    pub(crate) fn vouch_timeout(&self) -> Option<Instant> {
        let lease = self.hold_lease()?;
        let asks = self.leases.is_holding() && self.vouching.is_majority(self.members());
        let last = self.leases.until(Duration::ZERO).filter(|_| asks)?;
        let asked = self.vouching.requests.back().map(|it| it.asked);
        let again = asked.unwrap_or_default() + lease / VOUCH_REQUESTS;
        let reserve = last + lease.saturating_sub(RESERVE);
        let first = self.token_overdue_at(lease).min(reserve);
        Some(first.max(again)).filter(|at| *at < last + lease)
    }

    /// Asks the other members to vouch for this node, if it is time.
    pub(crate) fn ask_for_vouchers(&mut self) {
        if self.vouch_timeout().is_none_or(|at| at > self.now) {
            return;
        }
        let (me, ring) = (self.me, self.ring.id);
        // While all is well, it is enough to ask the majority that answered first last time.
        let is_well = self.now < self.token_overdue_at(self.terms.in_force);
        let last = self.vouching.requests.back().map(|last| &last.vouchers);
        let enough = last.filter(|last| is_well && self.vouching.is_majority(*last));
        let is_asked = |node: &NodeId| *node != me && enough.is_none_or(|it| it.contains(node));
        let asked: Vec<_> = self.members().iter().copied().filter(is_asked).collect();
        let requests = &mut self.vouching.requests;
        let number = requests
            .back()
            .map_or(0, |last| last.number.wrapping_add(1));
        if requests.len() == VOUCH_REQUESTS as usize {
            requests.pop_front();
        }
        requests.push_back(Request {
            number,
            asked: self.now,
            vouchers: BTreeSet::from([me]),
        });
        let request = Datagram {
            is_answer: false,
            from: me,
            ring,
            number,
        };
        let requests = asked.into_iter().map(|node| (node, request.encode()));
        self.vouching.datagrams.extend(requests);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn datagrams_round_trip_and_corosync_frames_fail() {
        let datagram = Datagram {
            is_answer: true,
            from: NodeId(3),
            ring: RingId::new(NodeId(1), 1 << 40),
            number: 7,
        };
        let bytes = datagram.encode();
        assert_eq!(Datagram::decode(&bytes), Some(datagram));
        assert_eq!(Datagram::decode(&bytes[..bytes.len() - 1]), None);
        let mut on_knet = bytes.to_vec();
        on_knet[9..13].copy_from_slice(&[2, 0, 0, 0]);
        assert_eq!(Datagram::decode(&on_knet), Some(datagram));
        assert_eq!(
            Datagram::decode(&[
                0xc0, 0x70, 3, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0,
                0, 0, 0
            ]),
            None
        );
    }

    #[test]
    fn half_of_the_votes_is_no_majority() {
        let votes = [(1, 1), (2, 1), (3, 1), (4, 1)].map(|(node, votes)| (NodeId(node), votes));
        let vouching = Vouching::new(votes.into());
        assert!(!vouching.is_majority(&[1, 2].map(NodeId)));
        assert!(
            !vouching.is_majority(&[1, 2, 9].map(NodeId)),
            "not in the nodelist"
        );
        assert!(vouching.is_majority(&[1, 2, 4].map(NodeId)));
    }
}
