//! Detects silent nodes, and the ring with which they come back.
//!
//! A running node that hears no other forms its own ring; a paused one is still on the ring that
//! the other nodes have left.

use std::iter;

use ringwright_totem::{NodeId, RingId};

use super::{PARTITION_MIN, Partition, Rings, Visibility};
use crate::evidence::fact::{FactKind, Position, ReturnState};

/// Minimum duration of a reported silence in seconds: with corosync's default timing, an idle ring
/// passes a token every 0.7 s.
pub(crate) const SILENCE_MIN: f64 = 1.5;

/// Difference between the sequence numbers of successive rings; a starting daemon first adds one.
const RING_STEP: u64 = 4;

/// A datagram of a node, with its ring at that time; for a JOIN only the sequence number is known.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sighting {
    /// When the datagram was seen.
    pub(crate) at: Position,
    /// The sender's ring, if the datagram names one.
    pub(crate) ring: Option<RingId>,
    /// True if the ring is operational, rather than forming the next one.
    pub(crate) operational: bool,
}

impl Rings {
    /// Returns the silences and how each one ends. If all traffic is seen, these are the silences
    /// of all nodes; otherwise only those of nodes outside the ring, because only a node that looks
    /// for other rings sends to all.
    pub(super) fn silences(
        &self,
        visibility: Visibility,
        split: Option<&Partition<'_>>,
    ) -> Vec<(Position, FactKind)> {
        let mut silences = Vec::new();
        for node in self.nodes() {
            let mut signs = self.sightings.get(&node).cloned().unwrap_or_default();
            if let Visibility::Of(me) = visibility {
                let Some(split) = split.filter(|split| !split.members.contains(&node)) else {
                    continue;
                };
                signs.extend(self.last_shared_ring(node, split, me));
                signs.sort_by(|one, other| one.at.seconds.total_cmp(&other.at.seconds));
            }
            let next = signs.iter().skip(1).map(Some).chain(iter::once(None));
            for (last, next) in signs.iter().zip(next) {
                let until = next.map_or(self.end, |next| next.at);
                // A silence that ended before the others declared the node failed did not cause the
                // split.
                let counts = split.is_none_or(|split| {
                    split.members.contains(&node) || split.lasts_during(last.at, until)
                });
                if counts && self.is_silence(node, last.at, until) {
                    silences.extend(self.silence(node, last.at, next));
                }
            }
        }
        silences
    }

    /// Returns the fact of a silence that began at `from`, and of the node's return with `next`. A
    /// node that left cleanly isn't silent.
    fn silence(
        &self,
        node: NodeId,
        from: Position,
        next: Option<&Sighting>,
    ) -> Vec<(Position, FactKind)> {
        let until = next.map_or(self.end, |next| next.at);
        let silent = FactKind::Silent {
            node,
            seconds: until.seconds - from.seconds,
            back: next.is_some(),
        };
        let back = next.and_then(|next| Some((next.at, self.comes_back(node, from, next)?)));
        match next {
            None if self.left.contains(&node) => Vec::new(),
            _ => iter::once((from, silent)).chain(back).collect(),
        }
    }

    /// Returns when the last common ring was heard before the split; a member that is listening
    /// retransmits its token.
    fn last_shared_ring(
        &self,
        node: NodeId,
        split: &Partition<'_>,
        me: Option<NodeId>,
    ) -> Option<Sighting> {
        let mut rings = self.seen.iter().rev();
        let ring = rings.find(|ring| ring.first < split.first && ring.members.contains(&node))?;
        let others = self
            .sightings
            .iter()
            .filter(|(other, _)| Some(**other) != me);
        let sighting = others.flat_map(|(_, sighting)| sighting);
        sighting
            .filter(|sighting| {
                sighting.operational && sighting.ring == Some(ring.id) && sighting.at < split.first
            })
            .copied()
            .max_by(|one, other| one.at.seconds.total_cmp(&other.at.seconds))
    }

    /// Returns true if the silence is long enough and other nodes sent something in the meantime.
    fn is_silence(&self, node: NodeId, from: Position, until: Position) -> bool {
        let mut others = self.sightings.keys().filter(|other| **other != node);
        until.seconds - from.seconds >= SILENCE_MIN
            && others.any(|other| self.sends_between(*other, from, until))
    }

    fn sends_between(&self, node: NodeId, from: Position, until: Position) -> bool {
        let marks = self.sightings.get(&node).into_iter().flatten();
        marks
            .map(|sighting| sighting.at.seconds)
            .any(|at| at > from.seconds + 0.5 && at < until.seconds)
    }

    /// Returns what a node's first datagram after a silence shows; `None` if the node is already on
    /// a ring with the others. With knet, pings come before the first datagram that names a ring.
    fn comes_back(&self, node: NodeId, from: Position, first: &Sighting) -> Option<FactKind> {
        let mut later = self.sightings.get(&node)?.iter();
        let first = later.find(|sighting| sighting.at >= first.at && sighting.ring.is_some())?;
        let ring = first.ring?;
        let rings = self.seen.iter().filter(|ring| ring.first <= from);
        let rings = rings.filter(|ring| ring.members.contains(&node));
        let own = self.sightings.get(&node).into_iter().flatten();
        let own = own.filter(|sighting| sighting.at <= from);
        let before = rings
            .map(|ring| ring.id.seq)
            .chain(own.filter_map(|sighting| Some(sighting.ring?.seq)))
            .max()?;
        let with_others = self.seen.iter().any(|known| {
            let mut others = known.members.iter().filter(|other| **other != node);
            known.id == ring && others.any(|other| self.sends_between(*other, from, first.at))
        });
        let state = match ring.seq.checked_sub(before) {
            Some(0) => ReturnState::SameRing,
            _ if with_others => return None,
            // A running daemon advances the ring number in steps of `RING_STEP`; a start adds one.
            Some(more) if more % RING_STEP == 0 => ReturnState::OwnRing,
            _ => ReturnState::Restarted,
        };
        Some(FactKind::Returns { node, state })
    }
}

impl Partition<'_> {
    /// Returns true if the partition lasts long enough between these times.
    fn lasts_during(&self, from: Position, until: Position) -> bool {
        let begins_it = from < self.first && until > self.first;
        let lasts = until.seconds - from.seconds.max(self.first.seconds) >= PARTITION_MIN;
        from.seconds < self.last.seconds && (begins_it || lasts)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::evidence::traffic::{RingDatagram, RingInfo};

    const ONE: NodeId = NodeId(1);
    const TWO: NodeId = NodeId(2);
    const THREE: NodeId = NodeId(3);

    fn ring(seq: u64) -> RingId {
        RingId::new(ONE, seq)
    }

    fn join(sequence: u64) -> RingInfo {
        RingInfo::Join {
            names: [ONE, TWO, THREE].into(),
            failed: BTreeSet::new(),
            sequence,
        }
    }

    /// Returns the facts that node 1 sees. It hears node 3 until 5 s, and again at 13 s with this
    /// datagram.
    fn inside(back: RingInfo) -> Vec<FactKind> {
        let mut rings = Rings::default();
        let mark = |tick: u32| Position {
            seconds: f64::from(tick) / 10.0,
            number: u64::from(tick),
        };
        let say = |rings: &mut Rings, tick, from, to, info| {
            let (at, to) = (mark(tick), Some(to));
            rings.record(&RingDatagram { at, from, to, info });
        };
        let token = |seq| RingInfo::Token {
            ring: ring(seq),
            requests: 0,
        };
        rings.install(ring(0xd), &[ONE, TWO, THREE], ONE, mark(0));
        for tick in 1..50 {
            say(&mut rings, tick, THREE, ONE, token(0xd));
            say(&mut rings, tick, ONE, TWO, token(0xd));
        }
        rings.install(ring(0x11), &[ONE, TWO], ONE, mark(64));
        for tick in 65..130 {
            say(&mut rings, tick, TWO, ONE, token(0x11));
            say(&mut rings, tick, ONE, TWO, token(0x11));
        }
        say(&mut rings, 130, THREE, ONE, back);
        say(&mut rings, 131, TWO, ONE, token(0x11));
        rings.install(ring(0x15), &[ONE, TWO, THREE], ONE, mark(132));
        let facts = rings.facts(&[ONE, TWO, THREE].into(), Visibility::Of(Some(ONE)));
        facts.into_iter().map(|fact| fact.kind).collect()
    }

    #[test]
    fn first_datagram_after_silence_shows_whether_node_ran() {
        let token = RingInfo::Token {
            ring: ring(0xd),
            requests: 0,
        };
        let own = RingInfo::Merge {
            ring: RingId::new(THREE, 0x11),
        };
        for (info, state) in [
            (token, ReturnState::SameRing),
            (join(0xd), ReturnState::SameRing),
            (own, ReturnState::OwnRing),
            (join(0x15), ReturnState::OwnRing),
            (join(0xe), ReturnState::Restarted),
        ] {
            let facts = inside(info.clone());
            let returns = FactKind::Returns { node: THREE, state };
            assert!(facts.contains(&returns), "{info:?}: {facts:?}");
            // Datagrams that bring the node back don't count as outside.
            let outside = FactKind::SpeaksOutside { node: THREE };
            assert!(!facts.contains(&outside), "{info:?}: {facts:?}");
        }
    }

    #[test]
    fn idle_neighbour_is_not_silent() {
        let facts = inside(join(0xd));
        let silent = |node| {
            let is_known = move |kind: &&FactKind| matches!(kind, FactKind::Silent { node: n, .. } if *n == node);
            facts.iter().filter(is_known).count()
        };
        assert_eq!([ONE, TWO, THREE].map(silent), [0, 0, 1]);
    }
}
