//! Unusual ring sequences: far ahead, forged in another node's name, or exhausted.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use ringwright_totem::ring::timing::{Timing, TimingKeys};
use ringwright_totem::ring::{PhaseName, RING_SEQ_MAX};
use ringwright_totem::wire::service::cpg::GroupName;
use ringwright_totem::wire::{Commit, CommitEntry, Frame, Header, Join};
use ringwright_totem::{
    Config, Engine, Event, Input, Instant, NodeId, Output, RingId, Stable, Target, group, ring,
};

const DELAY: Duration = Duration::from_micros(200);

/// Nodes 1 to n with a datagram latency of [`DELAY`]. Process 1 of each node is in the same group.
struct RingNodes {
    now: Instant,
    nodes: Vec<Option<Engine>>,
    stored: Vec<u64>,
    flights: VecDeque<(Instant, NodeId, Bytes)>,
    delivered: usize,
    renumbered: usize,
}

fn id(index: usize) -> NodeId {
    NodeId(u32::try_from(index).unwrap() + 1)
}

fn index(node: NodeId) -> usize {
    node.0 as usize - 1
}

impl RingNodes {
    /// Starts nodes with these stored ring sequences.
    fn with_stored(stored: &[u64]) -> Self {
        let mut cluster = Self {
            now: Instant::ZERO,
            nodes: stored.iter().map(|_| None).collect(),
            stored: stored.to_vec(),
            flights: VecDeque::new(),
            delivered: 0,
            renumbered: 0,
        };
        (0..stored.len()).for_each(|node| cluster.start(node));
        cluster
    }

    fn start(&mut self, node: usize) {
        let ids: Vec<_> = (0..self.nodes.len()).map(id).collect();
        let keys = TimingKeys {
            token: Some(1000),
            token_coefficient: Some(0),
            ..TimingKeys::default()
        };
        let timing = Timing::resolve(&keys, ids.len()).unwrap();
        let config = Config::new(id(node), &ids).with_timing(timing);
        let stable = Stable {
            ring_seq: self.stored[node],
        };
        self.nodes[node] = Some(Engine::new(config, stable, 7, self.now).unwrap());
        self.carry_out(node);
        let group = GroupName::try_from("all").unwrap();
        self.feed(node, Input::JoinGroup { pid: 1, group });
    }

    fn kill(&mut self, node: usize) {
        self.nodes[node] = None;
    }

    fn running(&self) -> impl Iterator<Item = &Engine> {
        self.nodes.iter().flatten()
    }

    fn ring_id(&self, node: usize) -> RingId {
        self.nodes[node].as_ref().unwrap().ring().ring_id()
    }

    fn feed(&mut self, node: usize, input: Input) {
        if let Some(engine) = &mut self.nodes[node] {
            engine.handle_input(self.now, input).unwrap();
            engine.check();
            self.carry_out(node);
        }
    }

    fn inject(&mut self, node: usize, frame: &Frame) {
        self.feed(node, Input::Datagram(frame.encode()));
    }

    fn carry_out(&mut self, node: usize) {
        while let Some(output) = self.nodes[node].as_mut().and_then(Engine::poll_output) {
            match output {
                Output::Store(stable) => self.stored[node] = stable.ring_seq,
                Output::Transmit { to, bytes } => {
                    for other in (0..self.nodes.len()).filter(|other| *other != node) {
                        if to == Target::All || to == Target::Node(id(other)) {
                            let flight = (self.now + DELAY, id(other), bytes.clone());
                            self.flights.push_back(flight);
                        }
                    }
                }
                Output::Group(group::Event::Message { .. }) => self.delivered += 1,
                Output::Event(Event::Ring(ring::Event::Renumbered(_))) => self.renumbered += 1,
                _ => {}
            }
        }
    }

    /// Advances time until a condition holds, for at most `time`. Returns true if it does.
    fn within(&mut self, time: Duration, holds: impl Fn(&Self) -> bool) -> bool {
        let end = self.now + time;
        while !holds(self) {
            let timeout = self.running().filter_map(Engine::poll_timeout).min();
            let flight = self.flights.front().map(|(at, ..)| *at);
            let next = [timeout, flight].into_iter().flatten().min().unwrap();
            if next > end {
                return false;
            }
            self.now = self.now.max(next);
            if flight.is_some_and(|at| at <= self.now) {
                let (_, to, bytes) = self.flights.pop_front().unwrap();
                self.feed(index(to), Input::Datagram(bytes));
            } else {
                (0..self.nodes.len()).for_each(|node| self.feed(node, Input::Timeout));
            }
        }
        true
    }

    fn pass(&mut self, time: Duration) {
        let end = self.now + time;
        self.within(time, |_| false);
        self.now = end;
    }

    /// Returns true if all running nodes are on one ring and ready to send.
    fn is_one(&self) -> bool {
        let running: Vec<_> = (0..self.nodes.len())
            .filter(|node| self.nodes[*node].is_some())
            .map(id)
            .collect();
        self.running().all(|engine| {
            let ring = engine.ring();
            ring.phase() == PhaseName::Operational
                && ring.members() == running
                && engine.is_synchronised()
        })
    }

    fn until_one(&mut self) {
        let found = self.within(Duration::from_secs(10), Self::is_one);
        assert!(found, "no ring of all within ten seconds");
    }

    /// Returns true if a message reaches all nodes within `time`.
    fn delivers_within(&mut self, time: Duration) -> bool {
        let group = GroupName::try_from("all").unwrap();
        let all = self.delivered + self.running().count();
        let payload = Bytes::from_static(b"hello");
        self.feed(
            0,
            Input::Multicast {
                pid: 1,
                group,
                payload,
            },
        );
        self.within(time, |c| c.delivered >= all)
    }
}

/// A JOIN in the name of a node, as if it were on a ring with this sequence.
fn join(from: usize, ring_seq: u64) -> Frame {
    Frame::Join(Join {
        header: Header::new(id(from)),
        system_from: id(from),
        ring_seq,
        proc_list: (0..3).map(id).collect(),
        failed_list: Vec::new(),
        observations: None,
    })
}

#[test]
fn forged_ring_sequences_are_ignored() {
    let mut c = RingNodes::with_stored(&[0; 3]);
    c.until_one();
    for ring_seq in [1 << 40, 1 << 62, RING_SEQ_MAX] {
        // Repeatedly in the name of a member.
        for _ in 0..20 {
            c.inject(1, &join(0, ring_seq));
            c.inject(2, &join(0, ring_seq));
            c.inject(0, &join(2, ring_seq));
            c.pass(Duration::from_millis(30));
        }
        c.until_one();
        assert!(c.ring_id(0).seq < 10_000, "{:?}", c.ring_id(0));
        // The ring sequence after a membership change is what matters.
        c.kill(2);
        c.until_one();
        c.start(2);
        c.until_one();
        assert!(c.stored.iter().all(|seq| *seq < 10_000), "{:?}", c.stored);
    }
}

#[test]
fn commit_token_with_forged_sequence_is_dropped() {
    let mut c = RingNodes::with_stored(&[0; 3]);
    c.until_one();
    c.kill(0);
    // Node 2 is gathering, and is the second member of the ring that node 1 seems to propose.
    let gathers = |c: &RingNodes| c.nodes[1].as_ref().unwrap().ring().phase() == PhaseName::Gather;
    assert!(c.within(Duration::from_secs(10), gathers));
    c.inject(
        1,
        &Frame::Commit(Commit {
            header: Header::new(id(0)),
            token_seq: 1,
            ring_id: RingId::new(id(0), 1 << 62),
            retrans_flg: 0,
            memb_index: 1,
            members: (0..3).map(|n| (id(n), CommitEntry::default())).collect(),
        }),
    );
    assert!(c.ring_id(1).seq < 10_000);
    c.until_one();
    assert!(c.stored.iter().all(|seq| *seq < 10_000), "{:?}", c.stored);
}

/// After years of absence, in an old cluster, or with the state of another one, whichever node is the representative.
#[test]
fn nodes_with_distant_sequences_merge() {
    let old = (1 << 62) + 12;
    for stored in [
        [0, 40_000_000, 40_000_000],
        [0, old, old + 4],
        [old, 0, 0],
        [old, old, 404],
        [0, 1 << 40, 1 << 50],
        [0, RING_SEQ_MAX - 100, 400],
    ] {
        let mut c = RingNodes::with_stored(&stored);
        c.until_one();
        assert!(c.ring_id(0).seq > stored.into_iter().max().unwrap());
        assert!(c.delivers_within(Duration::from_secs(1)), "{stored:x?}");
    }
}

#[test]
fn exhausted_ring_sequences_restart() {
    let mut c = RingNodes::with_stored(&[RING_SEQ_MAX - 1, RING_SEQ_MAX - 1, RING_SEQ_MAX + 1]);
    c.until_one();
    for node in [1, 0, 2] {
        c.kill(node);
        c.until_one();
        c.start(node);
        c.until_one();
        assert!(c.delivers_within(Duration::from_secs(1)));
    }
    assert!(c.renumbered > 0);
    assert!(c.ring_id(0).seq < 1 << 33, "{:?}", c.ring_id(0));
}
