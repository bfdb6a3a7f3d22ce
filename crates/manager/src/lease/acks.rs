//! Lease renewal acknowledgements, which keep leases alive while the token is missing.
//!
//! One paused process stops the token for all members, and without tokens a holder has no evidence
//! of quorum. The holder then asks the other members directly; with a very short lease it does so
//! all the time. If members with more than half of all votes answer that they are still on its
//! ring, no other ring can have been quorate when it asked.
//!
//! Each member remembers whose renewals it has acknowledged, and reports that in every later
//! membership, so that the wait for those leases starts from that time. The proof is in
//! `docs/internals/leases.md`.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::time::Duration;

use bytes::{Buf, BufMut, Bytes};
use ringwright_totem::quorum::Exclusivity;
use ringwright_totem::tuning::{ACK_REQUESTS_MAX, LEASE_RESERVE};

use super::Leases;
use super::peers::PeerLeases;
use crate::sync::context::Context;
use crate::{Instant, NodeId, RingId, codec};

/// The first four bytes of each datagram. No corosync frame starts with these bytes.
const MAGIC: u32 = u32::from_be_bytes(*b"rwv1");

/// A holder's request that a member acknowledge a lease renewal, or the member's acknowledgement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Datagram {
    /// True for an acknowledgement, false for a request.
    is_answer: bool,
    from: NodeId,
    /// The ring that the holder had installed when it sent the request.
    ring: RingId,
    /// The holder's serial number for the request, which the acknowledgement repeats.
    number: u32,
}

impl Datagram {
    fn encode(self) -> Bytes {
        let mut bytes = Vec::new();
        bytes.put_u32_le(MAGIC);
        bytes.put_u8(self.is_answer.into());
        bytes.put_u32_le(self.from.0);
        // This space is reserved, because knet writes the receiver's id at this offset, as it does
        // in every Totem frame.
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

/// Returns the name of a managers' datagram for traces, or `None` if the bytes are any other kind
/// of datagram.
#[must_use]
pub fn datagram_name(bytes: &[u8]) -> Option<&'static str> {
    let datagram = Datagram::decode(bytes)?;
    Some(if datagram.is_answer {
        "lease ack"
    } else {
        "lease ack request"
    })
}

/// A request for acknowledgements that this node has sent.
#[derive(Clone, Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Request {
    number: u32,
    /// When the request was sent. This becomes the time of the evidence.
    sent_at: Instant,
    /// This node and the members that have answered. No more are added once they form a majority.
    acked_by: BTreeSet<NodeId>,
}

/// This node's requests for lease acknowledgements, and its answers to the requests of other
/// members.
#[derive(Clone, Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct LeaseAcks {
    /// The votes of each node. Empty if more than half of these votes wouldn't rule out another
    /// quorate ring.
    votes: BTreeMap<NodeId, u32>,
    /// True while votequorum doesn't require a majority of these votes, for example with a quorum
    /// device.
    is_suspended: bool,
    /// The requests sent within the last lease length, oldest first. Several are kept, because an
    /// answer may arrive after the next request was sent.
    requests: VecDeque<Request>,
    /// The ring that this node had installed before the present one.
    pub(crate) previous_ring: RingId,
    /// Datagrams that wait to be sent, each with its receiver.
    datagrams: VecDeque<(NodeId, Bytes)>,
}

impl LeaseAcks {
    pub(crate) fn new(quorum: &Exclusivity) -> Self {
        let mut acks = Self::default();
        acks.reconfigure(quorum);
        acks
    }

    pub(crate) fn reconfigure(&mut self, quorum: &Exclusivity) {
        self.votes.clear();
        if quorum.majority_excludes_others() {
            self.votes.extend(quorum.votes.iter().copied());
        }
    }

    /// Returns true if a majority of the votes rules out any other quorate ring, so that
    /// acknowledgements count as evidence.
    pub(crate) fn is_majority_required(&self) -> bool {
        !self.votes.is_empty() && !self.is_suspended
    }

    /// Returns true if these nodes have more than half of all votes, and that excludes another
    /// quorate ring.
    pub(crate) fn is_majority<'a>(&self, nodes: impl IntoIterator<Item = &'a NodeId>) -> bool {
        let sum =
            |votes: &mut dyn Iterator<Item = &u32>| votes.map(|&vote| u64::from(vote)).sum::<u64>();
        let ours = sum(&mut nodes.into_iter().filter_map(|node| self.votes.get(node)));
        self.is_majority_required() && ours * 2 > sum(&mut self.votes.values())
    }

    /// Sets whether votequorum currently needs a majority of the nodelist's votes. Members
    /// acknowledge renewals only while it does. Default: true.
    pub(crate) fn on_votes(&mut self, peer_leases: &mut PeerLeases, needs_majority: bool) {
        if needs_majority && self.is_suspended {
            peer_leases.distrust_earlier_majorities();
        }
        self.is_suspended = !needs_majority;
    }

    /// Answers a request if `may_acknowledge` accepts its sender, or counts an acknowledgement.
    /// Returns true if the leases can be extended now.
    pub(crate) fn on_datagram(
        &mut self,
        cx: &Context,
        leases: &mut Leases,
        peer_leases: &mut PeerLeases,
        datagram: Datagram,
        may_acknowledge: impl Fn(NodeId) -> bool,
    ) -> bool {
        let Datagram { from, number, .. } = datagram;
        // Members install a ring one after the other, as its token reaches them. So the holder may
        // be one ring ahead of this node, or one ring behind.
        let is_adjacent = datagram.ring.seq > cx.ring.id.seq || datagram.ring == self.previous_ring;
        let is_with_us = datagram.ring == cx.ring.id
            || !datagram.is_answer && is_adjacent && cx.ring.members.contains(&from);
        if !is_with_us || !cx.members().contains(&from) {
            return false;
        }
        if datagram.is_answer {
            return self.on_ack(leases, from, number);
        }
        if self.is_majority_required() && may_acknowledge(from) {
            // The acknowledgement is recorded before it is sent. Whoever takes over from this
            // holder must count its wait from now.
            peer_leases.on_acknowledged(cx.now, from);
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

    /// Counts an acknowledgement. Returns true if it completes a majority, which extends the
    /// leases.
    fn on_ack(&mut self, leases: &mut Leases, node: NodeId, number: u32) -> bool {
        let mut requests = self.requests.iter();
        let Some(index) = requests.position(|request| request.number == number) else {
            return false;
        };
        // This request has already extended the leases, and further answers add nothing.
        if self.is_majority(&self.requests[index].acked_by) {
            return false;
        }
        self.requests[index].acked_by.insert(node);
        let request = &self.requests[index];
        let is_complete = self.is_majority(&request.acked_by);
        if is_complete {
            // The evidence is dated at the request, not at the answer. The answer may have waited
            // in a queue for any length of time, but its sender can't have left before it was
            // asked.
            leases.on_majority_seen(request.sent_at);
        }
        is_complete
    }

    /// Returns when this node has to ask the other members for acknowledgements. `lease` is the
    /// length of its leases.
    pub(crate) fn poll_timeout(
        &self,
        cx: &Context,
        leases: &Leases,
        lease: Option<Duration>,
    ) -> Option<Instant> {
        let lease = lease?;
        let asks = leases.is_holding() && self.is_majority(cx.members());
        let last = leases.lease_end(Duration::ZERO).filter(|_| asks)?;
        let asked = self.requests.back().map(|request| request.sent_at);
        let again = asked.unwrap_or_default() + lease / ACK_REQUESTS_MAX;
        let reserve = last + lease.saturating_sub(LEASE_RESERVE);
        let first = token_overdue_at(leases, lease).min(reserve);
        // Asking is useless once the lease has expired.
        Some(first.max(again)).filter(|at| *at < last + lease)
    }

    /// Asks the other members to acknowledge a renewal, if it is time.
    pub(crate) fn request_acks(&mut self, cx: &Context, leases: &Leases, lease: Duration) {
        if self
            .poll_timeout(cx, leases, Some(lease))
            .is_none_or(|at| at > cx.now)
        {
            return;
        }
        let (me, ring) = (cx.me, cx.ring.id);
        // While the token arrives on time, it is enough to ask the majority that answered the last
        // request first.
        let is_well = cx.now < token_overdue_at(leases, lease);
        let last = self.requests.back().map(|last| &last.acked_by);
        let enough = last.filter(|last| is_well && self.is_majority(*last));
        let is_asked =
            |node: &NodeId| *node != me && enough.is_none_or(|majority| majority.contains(node));
        let asked: Vec<_> = cx.members().iter().copied().filter(is_asked).collect();
        let requests = &mut self.requests;
        let number = requests
            .back()
            .map_or(0, |last| last.number.wrapping_add(1));
        if requests.len() == ACK_REQUESTS_MAX as usize {
            requests.pop_front();
        }
        requests.push_back(Request {
            number,
            sent_at: cx.now,
            acked_by: BTreeSet::from([me]),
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

/// Returns when the token counts as missing. On an idle ring, the evidence may normally be half a
/// lease old. After that time the holder asks all members as often as it may, because a member
/// stops acknowledging once it has installed a ring without the holder.
fn token_overdue_at(leases: &Leases, lease: Duration) -> Instant {
    leases.token_evidence().unwrap_or_default() + lease / 2
}

#[cfg(test)]
mod tests {
    use ringwright_totem::quorum::Options;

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
        let lease_acks = LeaseAcks::new(&Options::new(1..=4).exclusivity());
        assert!(!lease_acks.is_majority(&[1, 2].map(NodeId)));
        assert!(
            !lease_acks.is_majority(&[1, 2, 9].map(NodeId)),
            "not in the nodelist"
        );
        assert!(lease_acks.is_majority(&[1, 2, 4].map(NodeId)));
    }
}
