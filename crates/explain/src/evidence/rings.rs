//! Reconstructs from Totem traffic which rings existed, which nodes were outside them, and which
//! nodes heard each other.
//!
//! The modules `capture` and `journal` pass every datagram to [`Rings::record`], and then ask for
//! the facts. A node counts as hearing another if it lists that node in a join message.

mod absence;

use std::collections::{BTreeMap, BTreeSet};

use ringwright_totem::{NodeId, RingId};

use super::fact::{Fact, FactKind, Position};
use super::traffic::{RingDatagram, RingInfo};
use absence::Sighting;

/// A node that leaves this many datagrams unanswered, over at least [`UNHEARD_SECONDS`], doesn't
/// receive them. corosync announces a ring a few times a second.
const UNHEARD_MIN: u64 = 5;
/// The minimum duration of a run of unanswered datagrams that counts.
const UNHEARD_SECONDS: f64 = 1.0;

/// A node that sent something within this many seconds is alive: a lone corosync node announces
/// itself a few times a second.
const ALIVE_SECONDS: f64 = 1.0;

/// Minimum time between two records of a node naming another, in seconds; a JOIN is repeated every
/// 50 ms.
const HEARS_PAUSE: f64 = 0.5;

/// Minimum number of successive rings with the same members that count as flapping.
const FLAPPING_MIN: usize = 3;

/// Over knet, a node that starts or returns needs up to this many seconds to join the ring: its
/// links must answer first.
const JOINING_SECONDS: f64 = 5.0;

/// Minimum duration of a partition in seconds; shorter ones are steps of a growing ring.
const PARTITION_MIN: f64 = 1.0;

/// How much of the cluster's traffic the evidence contains.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Visibility {
    /// All traffic: silences are real, and all members of a ring are heard.
    All,
    /// Only traffic to and from this node.
    Of(Option<NodeId>),
}

/// A ring as seen in the traffic.
#[derive(Clone, Debug)]
struct Ring {
    /// The ring's id.
    id: RingId,
    /// Its members, as far as they are known.
    members: BTreeSet<NodeId>,
    /// Its first datagram.
    first: Position,
    /// Its last datagram.
    last: Position,
}

/// A run of datagrams from one node to another that got no reaction.
#[derive(Clone, Copy, Debug)]
struct UnansweredRun {
    /// The first datagram.
    first: Position,
    /// The last datagram.
    last: Position,
    /// The number of datagrams.
    datagrams: u64,
}

/// Tracks the rings in the traffic.
#[derive(Debug, Default)]
pub(crate) struct Rings {
    /// Members listed in commit tokens, before the ring is operational.
    announced: BTreeMap<RingId, BTreeSet<NodeId>>,
    /// Each node's last JOIN: its sequence number and the proposed members.
    proposed: BTreeMap<NodeId, (u64, BTreeSet<NodeId>)>,
    /// Known members of rings, from nodes that pass the token or come from the ring.
    senders: BTreeMap<RingId, BTreeSet<NodeId>>,
    /// Rings that a commit token names as a member's previous ring.
    left_behind: BTreeSet<RingId>,
    /// All operational rings, in the order of their first datagram.
    seen: Vec<Ring>,
    /// Each node's current ring.
    on: BTreeMap<NodeId, RingId>,
    /// The times at which the first node listed the second in a join message, at most one per
    /// [`HEARS_PAUSE`].
    hears: BTreeMap<(NodeId, NodeId), Vec<Position>>,
    /// Unanswered datagrams from the second node to the first. A run ends when the first node names
    /// the second, or both are in one ring.
    unanswered: BTreeMap<(NodeId, NodeId), Vec<UnansweredRun>>,
    /// The pairs in `unanswered` whose last run has ended.
    ended: BTreeSet<(NodeId, NodeId)>,
    /// Datagrams sent by each node.
    sightings: BTreeMap<NodeId, Vec<Sighting>>,
    /// The total number of retransmit requests, and the first token that had any.
    requests: (u64, Option<Position>),
    /// The nodes that sent a leave message.
    left: BTreeSet<NodeId>,
    /// True if knet's pings were seen.
    has_links: bool,
    /// All nodes that any join message lists.
    named: BTreeSet<NodeId>,
    /// The last datagram so far.
    end: Position,
}

impl Rings {
    /// Records one datagram. Datagrams must be recorded in order of time.
    pub(crate) fn record(&mut self, datagram: &RingDatagram) {
        let RingDatagram { at, from, to, info } = datagram;
        self.end = *at;
        if !matches!(info, RingInfo::Message { .. }) {
            // A message names its originator, even if another node retransmits it.
            let ring = info.ring_of(*from);
            let sighting = Sighting {
                at: *at,
                ring,
                operational: info.is_operational(),
            };
            self.sightings.entry(*from).or_default().push(sighting);
        }
        match info {
            RingInfo::Token { ring, requests } => {
                // A capture on one side doesn't show every member forwarding the token, so add the
                // receiver.
                self.senders.entry(*ring).or_default().extend(to);
                self.record_ring(*ring, *from, *at);
                self.requests.0 += requests;
                if *requests > 0 {
                    self.requests.1.get_or_insert(*at);
                }
            }
            RingInfo::Message { ring } | RingInfo::Hold { ring } => {
                self.record_ring(*ring, *from, *at);
            }
            RingInfo::Merge { ring } => {
                match self.seen.iter_mut().rev().find(|known| known.id == *ring) {
                    Some(known) => known.last = *at,
                    None => self.record_ring(*ring, *from, *at),
                }
            }
            RingInfo::Commit { ring, members, .. } => {
                self.announced
                    .insert(*ring, members.iter().copied().collect());
                self.record_origins(info);
            }
            RingInfo::Join {
                names,
                failed,
                sequence,
            } => {
                self.join(*from, names, *at);
                let members = names.difference(failed).copied().collect();
                self.proposed.insert(*from, (*sequence, members));
            }
            RingInfo::Leave => {
                self.left.insert(*from);
            }
            RingInfo::Signal => self.has_links = true,
        }
        if let (Some(to), true) = (to, info.expects_answer()) {
            self.record_request(*from, *to, *at);
        }
    }

    /// Records the previous rings of the members in a commit token. A capture is scanned for these
    /// in advance.
    pub(crate) fn record_origins(&mut self, info: &RingInfo) {
        if let RingInfo::Commit { origins, .. } = info {
            for &(node, ring) in origins {
                self.senders.entry(ring).or_default().insert(node);
                self.left_behind.insert(ring);
            }
        }
    }

    /// Records that `sender` sent a datagram to which `receiver` has to react if it is in another
    /// ring.
    fn record_request(&mut self, sender: NodeId, receiver: NodeId, at: Position) {
        let pair = (receiver, sender);
        if self.share_ring(sender, receiver) {
            self.ended.insert(pair);
            return;
        }
        let members = self.members_of(receiver);
        if members.is_some_and(|ring| ring.contains(&sender)) {
            return; // the receiver names its members in any case
        }
        let sightings = self.sightings.get(&receiver).and_then(|marks| marks.last());
        if sightings.is_none_or(|last| at.seconds - last.at.seconds > ALIVE_SECONDS) {
            return; // a paused or missing node can't answer
        }
        let runs = self.unanswered.entry(pair).or_default();
        if self.ended.remove(&pair) || runs.is_empty() {
            runs.push(UnansweredRun {
                first: at,
                last: at,
                datagrams: 0,
            });
        }
        if let Some(run) = runs.last_mut() {
            run.last = at;
            run.datagrams += 1;
        }
    }

    /// Records a ring from a reliable source: a node's own journal.
    pub(crate) fn install(&mut self, ring: RingId, members: &[NodeId], me: NodeId, at: Position) {
        self.announced
            .insert(ring, members.iter().copied().collect());
        self.on.extend(members.iter().map(|&member| (member, ring)));
        self.record_ring(ring, me, at);
    }

    /// Records a datagram that `from` sent in the operational ring `id`.
    fn record_ring(&mut self, id: RingId, from: NodeId, at: Position) {
        self.on.insert(from, id);
        if !self.seen.iter().rev().any(|ring| ring.id == id) {
            self.infer_members(id, from);
        }
        let senders = self.senders.entry(id).or_default();
        senders.insert(from);
        let members = match self.announced.get(&id) {
            Some(members) => members.clone(),
            None => senders.clone(),
        };
        if let Some(ring) = self.seen.iter_mut().rev().find(|ring| ring.id == id) {
            ring.last = at;
            ring.members = members;
            return;
        }
        // The ring is formed, so its members' earlier proposals are obsolete.
        self.proposed
            .retain(|node, (sequence, _)| *sequence >= id.seq || !members.contains(node));
        self.seen.push(Ring {
            id,
            members,
            first: at,
            last: at,
        });
    }

    /// Without a commit token, the ring's members are those in the last JOIN of its representative,
    /// because all have agreed to them.
    fn infer_members(&mut self, ring: RingId, from: NodeId) {
        if let Some((sequence, members)) = self.proposed.get(&ring.rep)
            && *sequence < ring.seq
            && members.contains(&from)
        {
            let members = members.clone();
            self.announced.entry(ring).or_insert(members);
        }
    }

    fn members_of(&self, node: NodeId) -> Option<&BTreeSet<NodeId>> {
        let id = self.on.get(&node)?;
        let ring = self.seen.iter().rev().find(|ring| ring.id == *id)?;
        Some(&ring.members)
    }

    fn share_ring(&self, one: NodeId, other: NodeId) -> bool {
        let with = |node, other| {
            self.members_of(node)
                .is_some_and(|ring| ring.contains(&other))
        };
        with(one, other) && with(other, one)
    }

    fn join(&mut self, from: NodeId, names: &BTreeSet<NodeId>, at: Position) {
        self.named.extend(names);
        let ring = self.members_of(from).cloned().unwrap_or_default();
        for peer in names {
            // Members of the last ring are named whether they are heard or not.
            if *peer != from && !ring.contains(peer) {
                self.ended.insert((from, *peer));
                let marks = self.hears.entry((from, *peer)).or_default();
                let last = marks.last().map_or(f64::MIN, |last| last.seconds);
                if at.seconds - last >= HEARS_PAUSE {
                    marks.push(at);
                }
            }
        }
    }

    /// Returns all nodes that are seen or named.
    pub(crate) fn nodes(&self) -> BTreeSet<NodeId> {
        let members = self.seen.iter().flat_map(|ring| &ring.members);
        members
            .chain(self.sightings.keys())
            .chain(&self.named)
            .copied()
            .collect()
    }

    /// Returns the facts about these nodes.
    pub(crate) fn facts(&self, known: &BTreeSet<NodeId>, visibility: Visibility) -> Vec<Fact> {
        let mut facts = Vec::new();
        let mut add = |at, kind| facts.push(Fact { at, kind });
        for ring in &self.seen {
            let (ring, members) = (ring, list(&ring.members));
            add(
                ring.first,
                FactKind::Ring {
                    ring: ring.id,
                    members,
                },
            );
        }
        for (at, kind) in self.flapping() {
            add(at, kind);
        }
        for node in known {
            match self.first_sign(*node) {
                Some(first) => add(first, FactKind::Speaks { node: *node }),
                None => add(Position::default(), FactKind::NeverSpeaks { node: *node }),
            }
        }
        let partition = self.largest_partition(known, visibility);
        for (at, kind) in self.silences(visibility, partition.as_ref()) {
            add(at, kind);
        }
        for (at, kind) in partition
            .iter()
            .flat_map(|partition| self.missing_from_partition(known, partition))
        {
            add(at, kind);
        }
        for (at, kind) in self.who_hears_whom(partition.as_ref()) {
            add(at, kind);
        }
        if let (requests, Some(at)) = self.requests {
            add(at, FactKind::Retransmissions { requests });
        }
        facts
    }

    /// Returns the node's first datagram, or the start of its first ring with other nodes, which
    /// must have heard it by then.
    fn first_sign(&self, node: NodeId) -> Option<Position> {
        let sightings = self
            .sightings
            .get(&node)
            .and_then(|sightings| sightings.first());
        let with_others = |ring: &&Ring| ring.members.len() > 1 && ring.members.contains(&node);
        let ring = self.seen.iter().find(with_others);
        sightings
            .map(|sighting| sighting.at)
            .or(ring.map(|ring| ring.first))
    }

    /// Returns which nodes hear each other, during a split if there is one.
    fn who_hears_whom(&self, split: Option<&Partition<'_>>) -> Vec<(Position, FactKind)> {
        let during =
            |at: &&Position| split.is_none_or(|split| **at >= split.first && **at <= split.last);
        let mut facts = Vec::new();
        for (&(by, peer), marks) in &self.hears {
            if let Some(&at) = marks.iter().find(during) {
                facts.push((at, FactKind::Hears { by, peer }));
            }
        }
        for (&(by, peer), runs) in &self.unanswered {
            let long = |run: &&UnansweredRun| {
                let seconds = run.last.seconds - run.first.seconds;
                run.datagrams >= UNHEARD_MIN && seconds >= UNHEARD_SECONDS
            };
            if let Some(run) = runs.iter().filter(long).max_by_key(|run| run.datagrams) {
                let datagrams = run.datagrams;
                facts.push((
                    run.first,
                    FactKind::DoesNotHear {
                        by,
                        peer,
                        datagrams,
                    },
                ));
            }
        }
        facts
    }

    /// Returns a fact for each series of successive rings with the same members.
    fn flapping(&self) -> Vec<(Position, FactKind)> {
        let mut rows: Vec<&[Ring]> = self
            .seen
            .chunk_by(|one, next| one.members == next.members)
            .collect();
        rows.retain(|row| row.len() >= FLAPPING_MIN);
        rows.iter()
            .map(|row| {
                let (first, last) = (&row[0], &row[row.len() - 1]);
                #[expect(clippy::cast_precision_loss, reason = "a mean of few rings")]
                let seconds = (last.first.seconds - first.first.seconds) / (row.len() - 1) as f64;
                let members = list(&first.members);
                (
                    first.first,
                    FactKind::Flapping {
                        members,
                        rings: row.len(),
                        seconds,
                    },
                )
            })
            .collect()
    }

    /// Returns which nodes were together and when, regardless of ring ids. A partition ends when
    /// one of its members is in a ring with other nodes.
    fn partitions(&self, visibility: Visibility) -> Vec<Partition<'_>> {
        let mut partitions: Vec<Partition<'_>> = Vec::new();
        let mut open: Vec<usize> = Vec::new();
        for ring in self
            .seen
            .iter()
            .filter(|ring| self.is_whole(ring, visibility))
        {
            open.retain(|&index| {
                let members = partitions[index].members;
                *members == ring.members || members.is_disjoint(&ring.members)
            });
            let same = open
                .iter()
                .find(|&&index| *partitions[index].members == ring.members);
            if let Some(&index) = same {
                partitions[index].last = ring.last;
            } else {
                open.push(partitions.len());
                partitions.push(Partition {
                    members: &ring.members,
                    first: ring.first,
                    last: ring.last,
                });
            }
        }
        partitions
    }

    /// Returns true if all members of a ring are known: from one side, members that pass the token
    /// among themselves are not seen.
    fn is_whole(&self, ring: &Ring, visibility: Visibility) -> bool {
        let is_known = self.announced.contains_key(&ring.id) || self.left_behind.contains(&ring.id);
        match visibility {
            Visibility::All => true,
            Visibility::Of(me) => is_known || ring.members.iter().eq(&me),
        }
    }

    /// Returns the largest partition that excludes a node, and the longest of these; short-lived
    /// ones while a ring grows don't count.
    fn largest_partition(
        &self,
        known: &BTreeSet<NodeId>,
        visibility: Visibility,
    ) -> Option<Partition<'_>> {
        let lasts = |found: &Partition<'_>| found.last.seconds - found.first.seconds;
        let without = self.partitions(visibility).into_iter();
        without
            .filter(|found| found.members.len() < known.len() && lasts(found) >= PARTITION_MIN)
            .max_by(|one, other| {
                let sizes = one.members.len().cmp(&other.members.len());
                sizes.then(lasts(one).total_cmp(&lasts(other)))
            })
    }

    /// Returns facts about the known nodes that are missing from a partition without having left
    /// cleanly.
    fn missing_from_partition(
        &self,
        known: &BTreeSet<NodeId>,
        ring: &Partition<'_>,
    ) -> Vec<(Position, FactKind)> {
        let mut outside = Vec::new();
        for &node in known.difference(ring.members) {
            if self.left.contains(&node) {
                continue;
            }
            let members = list(ring.members);
            outside.push((ring.first, FactKind::Outside { node, members }));
            // Datagrams just before the common ring are part of rejoining.
            let during =
                |at: &Position| *at > ring.first && at.seconds <= ring.last.seconds - PARTITION_MIN;
            if let Some(at) = self.settled_times(node).find(during) {
                outside.push((at, FactKind::SpeaksOutside { node }));
            }
        }
        outside
    }

    /// Returns the times at which a node sent datagrams. With knet, those within
    /// [`JOINING_SECONDS`] of a start or a silence are left out.
    fn settled_times(&self, node: NodeId) -> impl Iterator<Item = Position> {
        let joining = if self.has_links { JOINING_SECONDS } else { 0.0 };
        let (mut begun, mut last) = (f64::MIN, f64::MIN);
        let sightings = self.sightings.get(&node).into_iter().flatten();
        sightings.map(|sighting| sighting.at).filter(move |at| {
            if at.seconds - last >= absence::SILENCE_MIN {
                begun = at.seconds;
            }
            last = at.seconds;
            at.seconds - begun >= joining
        })
    }
}

/// Nodes that were together for a period.
#[derive(Clone, Copy, Debug)]
struct Partition<'a> {
    /// The nodes.
    members: &'a BTreeSet<NodeId>,
    /// The first datagram of their first common ring.
    first: Position,
    /// The last datagram of their last common ring.
    last: Position,
}

fn list(nodes: &BTreeSet<NodeId>) -> Vec<NodeId> {
    nodes.iter().copied().collect()
}
