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
use serde::{Deserialize, Serialize};

use ringwright_totem::tuning::{LEASE_RESERVE, VOUCH_REQUESTS};

use super::Leases;
use super::others::Others;
use crate::sync::context::Context;
use crate::{Instant, NodeId, RingId, codec};

/// Starts each datagram. No frame of corosync starts with it.
const MAGIC: u32 = u32::from_be_bytes(*b"rwv1");

/// A holder's request that a member vouch for its leases, or the member's answer to that request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Datagram {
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

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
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

    /// Sets whether votequorum really needs a majority of the nodelist's votes. Members only vouch while it does. Default: yes.
    pub(crate) fn on_votes(&mut self, others: &mut Others, needs_majority: bool) {
        if needs_majority && self.is_suspended {
            others.distrust_earlier_majorities();
        }
        self.is_suspended = !needs_majority;
    }

    /// Answers a request if `may_vouch` accepts its sender, or counts a voucher. Returns true if the leases can be extended now.
    pub(crate) fn on_datagram(
        &mut self,
        cx: &Context,
        leases: &mut Leases,
        others: &mut Others,
        datagram: Datagram,
        may_vouch: impl Fn(NodeId) -> bool,
    ) -> bool {
        let Datagram { from, number, .. } = datagram;
        // Members install a ring one after the other, as its token reaches them: the holder may be a ring ahead, or one behind.
        let is_adjacent = datagram.ring.seq > cx.ring.id.seq || datagram.ring == self.previous;
        let is_with_us = datagram.ring == cx.ring.id
            || !datagram.is_answer && is_adjacent && cx.ring.members.contains(&from);
        if !is_with_us || !cx.members().contains(&from) {
            return false;
        }
        if datagram.is_answer {
            return self.on_voucher(leases, from, number);
        }
        if self.is_possible() && may_vouch(from) {
            others.on_vouching(cx.now, from);
            let answer = Datagram {
                is_answer: true,
                from: cx.me,
                ..datagram
            };
            self.datagrams.push_back((from, answer.encode()));
        }
        false
    }

    /// Returns the next datagram for another manager.
    pub(crate) fn poll_datagram(&mut self) -> Option<(NodeId, Bytes)> {
        self.datagrams.pop_front()
    }

    /// Counts a voucher. Returns true if it completes a majority, which extends the leases.
    fn on_voucher(&mut self, leases: &mut Leases, node: NodeId, number: u32) -> bool {
        let mut requests = self.requests.iter();
        let Some(index) = requests.position(|request| request.number == number) else {
            return false;
        };
        if self.is_majority(&self.requests[index].vouchers) {
            return false;
        }
        self.requests[index].vouchers.insert(node);
        let request = &self.requests[index];
        let is_complete = self.is_majority(&request.vouchers);
        if is_complete {
            leases.on_vouched(request.asked);
        }
        is_complete
    }

    /// Returns when this node has to ask the other members to vouch for it. `lease` is the length of its leases.
    pub(crate) fn poll_timeout(
        &self,
        cx: &Context,
        leases: &Leases,
        lease: Option<Duration>,
    ) -> Option<Instant> {
        let lease = lease?;
        let asks = leases.is_holding() && self.is_majority(cx.members());
        let last = leases.until(Duration::ZERO).filter(|_| asks)?;
        let asked = self.requests.back().map(|it| it.asked);
        let again = asked.unwrap_or_default() + lease / VOUCH_REQUESTS;
        let reserve = last + lease.saturating_sub(LEASE_RESERVE);
        let first = token_overdue_at(leases, lease).min(reserve);
        Some(first.max(again)).filter(|at| *at < last + lease)
    }

    /// Asks the other members to vouch for this node, if it is time.
    pub(crate) fn ask_for_vouchers(&mut self, cx: &Context, leases: &Leases, lease: Duration) {
        if self
            .poll_timeout(cx, leases, Some(lease))
            .is_none_or(|at| at > cx.now)
        {
            return;
        }
        let (me, ring) = (cx.me, cx.ring.id);
        // While all is well, it is enough to ask the majority that answered first last time.
        let is_well = cx.now < token_overdue_at(leases, lease);
        let last = self.requests.back().map(|last| &last.vouchers);
        let enough = last.filter(|last| is_well && self.is_majority(*last));
        let is_asked = |node: &NodeId| *node != me && enough.is_none_or(|it| it.contains(node));
        let asked: Vec<_> = cx.members().iter().copied().filter(is_asked).collect();
        let requests = &mut self.requests;
        let number = requests
            .back()
            .map_or(0, |last| last.number.wrapping_add(1));
        if requests.len() == VOUCH_REQUESTS as usize {
            requests.pop_front();
        }
        requests.push_back(Request {
            number,
            asked: cx.now,
            vouchers: BTreeSet::from([me]),
        });
        let request = Datagram {
            is_answer: false,
            from: me,
            ring,
            number,
        };
        let requests = asked.into_iter().map(|node| (node, request.encode()));
        self.datagrams.extend(requests);
    }
}

/// Returns when the token counts as missing: an idle ring's evidence may be half as old as a lease. From then on the lease is kept as
/// fresh as possible, because no member vouches from its next ring on.
fn token_overdue_at(leases: &Leases, lease: Duration) -> Instant {
    leases.token_evidence().unwrap_or_default() + lease / 2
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
