//! Checks that a packet's sender belongs to this node's cluster, and doesn't run on a disk that a
//! newer disk has replaced.
//!
//! Two clusters may share a key, and a retired machine still has its node's id. So nodes that have
//! an [`Identity`] append it to their pings and pongs, and no link comes up unless the two
//! identities fit. Only ringwright's embedded nodes do this.
//!
//! | off | size | field |
//! |---|---|---|
//! | 0 | u64 | the sender's cluster; 0 while it has none |
//! | 8 | u64 | the sender's disk |
//! | 16 | u128 | the generation at which that disk got its vote; 0 if it has never had one |
//! | 32 | u16 | the node that the packet is for |
//! | 34 | u64 | 0, or the receiver's disk if that is retired |
//!
//! Numbers are in network byte order. These bytes begin at offset 30 of the packet.

use alloc::vec::Vec;

use ringwright_map::VecMap;
use ringwright_totem::tuning::ADOPTION_TIME;
use ringwright_totem::{Instant, NodeId};

use crate::knet::DropReason;
use crate::knet::packet::PING_LEN;

/// The offset of the sender's identity in a packet, in bytes. It follows the number in a pong, in
/// whose place a ping has zeros.
const OFFSET: usize = PING_LEN + 4;

/// Who a node is, and which disks have the votes of its cluster. See
/// [`Config::with_identity`](crate::knet::Config::with_identity).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Identity {
    /// The random number that identifies the node's cluster; `None` until the node has joined or
    /// founded a cluster.
    pub cluster: Option<u64>,
    /// The random number that identifies the node's disk.
    pub disk: u64,
    /// When the node's disk got its vote, as a number that rises with each change of the voters;
    /// `None` if the disk has never had a vote.
    pub generation: Option<u128>,
    /// For each voter, the disk that has its vote, if any, and the generation at which that vote
    /// last changed. An earlier disk is retired.
    pub voters: VecMap<NodeId, (Option<u64>, u128)>,
}

/// The identity that a ping or a pong carries on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct WireIdentity {
    /// See [`Identity::cluster`].
    pub(crate) cluster: Option<u64>,
    /// See [`Identity::disk`].
    pub(crate) disk: u64,
    /// See [`Identity::generation`].
    generation: Option<u128>,
    /// The node that the packet is for.
    pub(crate) to: u16,
    /// The receiver's disk, if the packet is to tell it that it is retired.
    pub(crate) retired: Option<u64>,
}

impl WireIdentity {
    /// Returns the identity for this node's packets, without a receiver yet.
    pub(crate) fn new(identity: &Identity) -> Self {
        Self {
            cluster: identity.cluster,
            disk: identity.disk,
            generation: identity.generation,
            to: 0,
            retired: None,
        }
    }

    /// Appends the identity to the ping or pong that begins at offset `start` of the buffer.
    pub(crate) fn encode(&self, buffer: &mut Vec<u8>, start: usize) {
        buffer.resize(start + OFFSET, 0);
        buffer.extend_from_slice(&self.cluster.unwrap_or(0).to_be_bytes());
        buffer.extend_from_slice(&self.disk.to_be_bytes());
        buffer.extend_from_slice(&self.generation.unwrap_or(0).to_be_bytes());
        buffer.extend_from_slice(&self.to.to_be_bytes());
        buffer.extend_from_slice(&self.retired.unwrap_or(0).to_be_bytes());
    }

    /// Returns the identity in a ping or a pong; `None` if the packet has none.
    pub(crate) fn decode(packet: &[u8]) -> Option<Self> {
        let (cluster, rest) = packet.get(OFFSET..)?.split_first_chunk()?;
        let (disk, rest) = rest.split_first_chunk()?;
        let (generation, rest) = rest.split_first_chunk()?;
        let (to, rest) = rest.split_first_chunk()?;
        Some(Self {
            cluster: Some(u64::from_be_bytes(*cluster)).filter(|id| *id != 0),
            disk: u64::from_be_bytes(*disk),
            generation: Some(u128::from_be_bytes(*generation)).filter(|id| *id != 0),
            to: u16::from_be_bytes(*to),
            retired: Some(u64::from_be_bytes(*rest.first_chunk()?)).filter(|id| *id != 0),
        })
    }
}

/// Chooses the cluster that a node with an empty disk joins: the cluster to which most of its
/// answering peers belong. The node refuses other clusters meanwhile. Otherwise it would connect
/// two clusters with each other.
#[derive(Clone, Debug, Default)]
pub(crate) struct Adoption {
    /// For each peer that has answered lately, its cluster and the time of its last answer.
    answers: VecMap<NodeId, (u64, Instant)>,
    /// The chosen cluster. The choice only holds while a peer of this cluster answers.
    chosen: Option<u64>,
}

impl Adoption {
    /// Records that a node of this cluster has answered at its configured address.
    pub(crate) fn on_answer(&mut self, now: Instant, node: NodeId, cluster: u64) {
        self.answers.retain(|_, (_, at)| now - *at < ADOPTION_TIME);
        self.answers.insert(node, (cluster, now));
        // The first answer may have come from a single machine with a foreign disk, whose cluster
        // can never give this node a state.
        if self
            .chosen
            .is_none_or(|chosen| self.peers_of(now, cluster) > self.peers_of(now, chosen))
        {
            self.chosen = Some(cluster);
        }
    }

    /// Returns how many peers of a cluster have answered lately.
    fn peers_of(&self, now: Instant, cluster: u64) -> usize {
        self.answers
            .values()
            .filter(|(answered, at)| *answered == cluster && now - *at < ADOPTION_TIME)
            .count()
    }

    fn cluster(&self, now: Instant) -> Option<u64> {
        self.chosen.filter(|chosen| self.peers_of(now, *chosen) > 0)
    }
}

impl Identity {
    /// Checks whether node `from`, which has sent this identity, may have a link to this node. It
    /// must belong to the same cluster, and its disk must not be retired.
    pub(crate) fn admit(
        &self,
        now: Instant,
        adoption: &Adoption,
        from: NodeId,
        sender_identity: &WireIdentity,
    ) -> Result<(), DropReason> {
        let clusters = self
            .cluster
            .or_else(|| adoption.cluster(now))
            .zip(sender_identity.cluster);
        if clusters.is_some_and(|(own, other)| own != other) {
            return Err(DropReason::OtherCluster);
        }
        // A disk is retired if its node's vote has changed since the disk got it.
        let voter = self
            .voters
            .get(&from)
            .filter(|(disk, _)| *disk != Some(sender_identity.disk));
        let generations = voter
            .map(|(_, generation)| *generation)
            .zip(sender_identity.generation);
        if generations.is_some_and(|(latest, own)| latest > own) {
            return Err(DropReason::Retired);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_node_follows_the_cluster_of_most_peers() {
        let (mut adoption, now) = (Adoption::default(), Instant::ZERO);
        let chosen = [(1, 70), (2, 80), (2, 80), (4, 80), (5, 70)].map(|(node, cluster)| {
            adoption.on_answer(now, NodeId(node), cluster);
            adoption.cluster(now).unwrap()
        });
        assert_eq!(chosen, [70, 70, 70, 80, 80]);
        assert_eq!(adoption.cluster(now + ADOPTION_TIME), None);
    }
}
