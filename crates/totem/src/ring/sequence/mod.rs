//! Plausibility checks for ring sequences from other nodes.
//!
//! A new ring's sequence is four more than the highest known to any member, so a false one would
//! persist for the lifetime of the cluster. An honest peer may be far ahead too, if this node was
//! away or is new, or if the peer brings the state of another cluster. But it repeats its JOIN and
//! is not on a ring with us, while a forged JOIN is contradicted by the real node's next message.
//!
//! A node that has lost its stored sequence can't know which ring ids it has used. It avoids them
//! by chance: see [`random_sequence`] and [`after_hearing`].

pub(super) mod preallocation;

use core::time::Duration;

use ringwright_map::VecMap;

use super::random::Random;
use crate::{Instant, NodeId};

/// The longest silence within a peer's claim of a sequence number, in multiples of
/// `suspect_timeout`.
const CLAIM_GAP_MAX: u32 = 16;

/// The highest ring sequence accepted. A node whose own sequence is higher restarts numbering.
pub const RING_SEQ_MAX: u64 = u64::MAX - (1 << 40);

/// Maximum lead over our own ring sequence that is accepted immediately: one ring per second for 34
/// years.
pub(super) const LEAP_MAX: u64 = 1 << 32;

/// Returns the sequence to start from after a restart: the stored one, or 0 if no ring can have
/// reached it.
pub(crate) fn sequence_after_restart(stored: u64) -> u64 {
    if stored > RING_SEQ_MAX { 0 } else { stored }
}

/// A node without a stored sequence starts below this. Fencing tokens hold 32 bits of the sequence,
/// so three quarters of their range are left.
const START_MAX: u64 = 1 << 30;

/// A node that hears of a sequence this far above all that it knows has probably lost its own. The
/// distance is many skips, so that the skip of one node makes no other node skip.
pub(super) const FAR_AHEAD: u64 = 1 << 17;

/// The shortest skip; the longest is twice as long. Longer skips would make a repeated id even less
/// likely, but would use up the range of fencing tokens sooner.
const SKIP_MIN: u64 = 1 << 13;

/// Returns the sequence from which a node starts if it has none stored.
pub(crate) fn random_sequence(seed: u64) -> u64 {
    // The generator ignores the lowest bit of its state, in which two seeds may differ.
    let mut random = Random(seed.wrapping_mul(0x9E37_79B9_7F4A_7C15));
    1 + (random.next() >> 32) % START_MAX
}

/// Returns the highest sequence that a node counts as used, if that was `high` until it heard of
/// `seq`.
///
/// A random start alone isn't enough, because the next ring continues from the highest sequence of
/// its members. If those have missed the last rings that the node named before it lost its
/// sequence, the node would name the same rings again. So it skips a random distance.
pub(super) fn after_hearing(high: u64, seq: u64, random: &mut Random) -> u64 {
    if seq <= high.saturating_add(FAR_AHEAD) {
        return high.max(seq);
    }
    let skip = SKIP_MIN + (random.next() >> 32) % SKIP_MIN;
    seq.saturating_add(skip).min(RING_SEQ_MAX)
}

/// Nodes that claim a larger lead than [`LEAP_MAX`].
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Claims(VecMap<NodeId, Claim>);

/// One node's claim of a ring sequence number far ahead of ours.
#[derive(Clone, Copy, Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Claim {
    /// The ring sequence number that the node has claimed.
    seq: u64,
    /// When the node first claimed that number.
    since: Instant,
    /// When the node last repeated the claim.
    last: Instant,
}

impl Claims {
    /// Returns true if a JOIN's ring sequence number is accepted, given the number `own` of our
    /// ring. A number that is far ahead must be repeated consistently for `suspect_timeout`. The
    /// peer is silent between its attempts to form a ring with us, so gaps of up to
    /// [`CLAIM_GAP_MAX`] times that timeout don't restart the count.
    pub(super) fn accept(
        &mut self,
        own: u64,
        (node, seq): (NodeId, u64),
        now: Instant,
        suspect_timeout: Duration,
    ) -> bool {
        if seq > RING_SEQ_MAX {
            return false;
        }
        if seq <= own.saturating_add(LEAP_MAX) {
            self.0.remove(&node);
            return true;
        }
        let new = Claim {
            seq,
            since: now,
            last: now,
        };
        let claim = self.0.entry(node).or_insert(new);
        // An honest peer goes on forming rings while it waits, so its number may grow within one
        // claim.
        let same = (claim.seq..=claim.seq.saturating_add(LEAP_MAX)).contains(&seq);
        if !same || now.since(claim.last) > suspect_timeout * CLAIM_GAP_MAX {
            *claim = new;
        }
        claim.last = now;
        now.since(claim.since) >= suspect_timeout
    }

    /// Drops the claims of nodes that are on a ring with us. Those claims were forged.
    pub(super) fn drop_members(&mut self, members: impl Fn(NodeId) -> bool) {
        if !self.0.is_empty() {
            self.0.retain(|&node, _| !members(node));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIME_LIMIT: Duration = Duration::from_millis(200);
    const FAR: u64 = 1 << 62;

    /// Returns the index of the first of these JOINs from node 2, each with its time in
    /// milliseconds, that node 1 on ring 400 accepts.
    fn first_accepted(joins: impl IntoIterator<Item = (u64, u64)>) -> Option<usize> {
        let mut claims = Claims::default();
        joins.into_iter().position(|(millis, seq)| {
            let now = Instant::ZERO + Duration::from_millis(millis);
            claims.accept(400, (NodeId(2), seq), now, TIME_LIMIT)
        })
    }

    #[test]
    fn moderate_lead_is_accepted_at_once() {
        assert_eq!(first_accepted([(0, 400 + LEAP_MAX)]), Some(0));
    }

    #[test]
    fn consistent_large_lead_is_accepted() {
        assert_eq!(first_accepted((0..8).map(|n| (50 * n, FAR))), Some(4));
        // The node forms new rings in the meantime.
        assert_eq!(
            first_accepted((0..8).map(|n| (50 * n, FAR + 4 * n))),
            Some(4)
        );
        // It declares us failed each time, since we don't answer.
        assert_eq!(
            first_accepted([(0, FAR), (50, FAR), (3000, FAR + 4)]),
            Some(2)
        );
    }

    #[test]
    fn bursts_and_rare_claims_are_rejected() {
        assert_eq!(first_accepted([(0, FAR); 1000]), None);
        assert_eq!(first_accepted((0..8).map(|n| (4010 * n, FAR))), None);
    }

    #[test]
    fn real_node_refutes_forged_claims() {
        let mut claims = Claims::default();
        for n in 0..100 {
            let now = Instant::ZERO + Duration::from_millis(50 * n);
            assert!(
                !claims.accept(400, (NodeId(2), FAR), now, TIME_LIMIT),
                "{now}"
            );
            assert!(
                claims.accept(400, (NodeId(2), 404), now, TIME_LIMIT),
                "{now}"
            );
        }
        for n in 100..200 {
            let now = Instant::ZERO + Duration::from_millis(50 * n);
            assert!(
                !claims.accept(400, (NodeId(2), FAR), now, TIME_LIMIT),
                "{now}"
            );
            claims.drop_members(|node| node == NodeId(2));
        }
    }

    #[test]
    fn exhausted_sequence_is_rejected() {
        let mut claims = Claims::default();
        for seq in [RING_SEQ_MAX + 1, RING_SEQ_MAX + 5] {
            let own = RING_SEQ_MAX;
            assert!(!claims.accept(own, (NodeId(2), seq), Instant::ZERO, Duration::ZERO));
        }
        assert_eq!(
            (
                sequence_after_restart(RING_SEQ_MAX),
                sequence_after_restart(RING_SEQ_MAX + 1)
            ),
            (RING_SEQ_MAX, 0)
        );
    }
}
