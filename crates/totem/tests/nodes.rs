//! A few engines on a network in memory, in virtual time.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use ringwright_totem::ring::PhaseName;
use ringwright_totem::ring::timing::{Timing, TimingKeys};
use ringwright_totem::wire::Frame;
use ringwright_totem::wire::service::cpg::GroupName;
use ringwright_totem::{
    Config, Engine, Event, Input, Instant, NodeId, Output, RingId, Stable, Target, group, ring,
};

const DELAY: Duration = Duration::from_micros(200);

/// Nodes 1 to n with a datagram latency of [`DELAY`]. Process 1 of each node is in the same group.
pub(crate) struct RingNodes {
    pub(crate) now: Instant,
    pub(crate) nodes: Vec<Option<Engine>>,
    pub(crate) stored: Vec<u64>,
    flights: VecDeque<(Instant, NodeId, Bytes)>,
    /// The node that is cut off from the others, if any.
    pub(crate) isolated: Option<usize>,
    /// The index of a node that loses a tenth of its datagrams, and the state of the random
    /// generator that chooses the lost datagrams.
    lossy: Option<(usize, u32)>,
    /// The messages that were delivered, each with its receiver.
    pub(crate) delivered: Vec<(usize, GroupName, group::Process, Bytes)>,
    pub(crate) renumbered: usize,
}

pub(crate) fn id(index: usize) -> NodeId {
    NodeId(u32::try_from(index).unwrap() + 1)
}

fn index(node: NodeId) -> usize {
    node.0 as usize - 1
}

impl RingNodes {
    /// Starts nodes with these stored ring sequences.
    pub(crate) fn with_stored(stored: &[u64]) -> Self {
        let mut cluster = Self {
            now: Instant::ZERO,
            nodes: stored.iter().map(|_| None).collect(),
            stored: stored.to_vec(),
            flights: VecDeque::new(),
            isolated: None,
            lossy: None,
            delivered: Vec::new(),
            renumbered: 0,
        };
        (0..stored.len()).for_each(|node| cluster.start(node));
        cluster
    }

    pub(crate) fn start(&mut self, node: usize) {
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

    pub(crate) fn kill(&mut self, node: usize) {
        self.nodes[node] = None;
    }

    fn running(&self) -> impl Iterator<Item = &Engine> {
        self.nodes.iter().flatten()
    }

    pub(crate) fn ring_id(&self, node: usize) -> RingId {
        self.nodes[node].as_ref().unwrap().ring().ring_id()
    }

    pub(crate) fn feed(&mut self, node: usize, input: Input) {
        if let Some(engine) = &mut self.nodes[node] {
            engine.handle_input(self.now, input).unwrap();
            engine.check();
            self.carry_out(node);
        }
    }

    pub(crate) fn inject(&mut self, node: usize, frame: &Frame) {
        self.feed(node, Input::Datagram(frame.encode()));
    }

    fn loses(&mut self, ends: [usize; 2]) -> bool {
        let lossy = self.lossy.as_mut().filter(|(node, _)| ends.contains(node));
        lossy.is_some_and(|(_, state)| {
            *state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            *state < u32::MAX / 10
        })
    }

    fn carry_out(&mut self, node: usize) {
        while let Some(output) = self.nodes[node].as_mut().and_then(Engine::poll_output) {
            match output {
                Output::Store(stable) => self.stored[node] = stable.ring_seq,
                Output::Transmit { to, bytes } => {
                    for other in (0..self.nodes.len()).filter(|other| *other != node) {
                        let is_cut = [Some(node), Some(other)].contains(&self.isolated);
                        let is_meant = to == Target::All || to == Target::Node(id(other));
                        if !is_cut && is_meant && !self.loses([node, other]) {
                            let flight = (self.now + DELAY, id(other), bytes.clone());
                            self.flights.push_back(flight);
                        }
                    }
                }
                Output::Group(group::Event::Message {
                    group,
                    from,
                    payload,
                }) => self.delivered.push((node, group, from, payload)),
                Output::Event(Event::Ring(ring::Event::Renumbered(_))) => self.renumbered += 1,
                _ => {}
            }
        }
    }

    /// Advances time until a condition holds, for at most `time`. Returns true if it does.
    pub(crate) fn within(&mut self, time: Duration, holds: impl Fn(&Self) -> bool) -> bool {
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

    pub(crate) fn pass(&mut self, time: Duration) {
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

    pub(crate) fn until_one(&mut self) {
        let found = self.within(Duration::from_secs(10), Self::is_one);
        assert!(found, "no ring of all within ten seconds");
    }

    /// Returns true if a message reaches all nodes within `time`.
    pub(crate) fn delivers_within(&mut self, time: Duration) -> bool {
        let group = GroupName::try_from("all").unwrap();
        let all = self.delivered.len() + self.running().count();
        let payload = Bytes::from_static(b"hello");
        self.feed(
            0,
            Input::Multicast {
                pid: 1,
                group,
                payload,
            },
        );
        self.within(time, |c| c.delivered.len() >= all)
    }
}

/// Node 5 precedes the sender, which therefore sees all its requests.
#[test]
fn a_member_that_loses_a_tenth_leaves_the_others_half_of_the_offered_rate() {
    let mut cluster = RingNodes::with_stored(&[0; 5]);
    cluster.until_one();
    cluster.lossy = Some((4, 1));
    let (ring, group) = (cluster.ring_id(0), GroupName::try_from("all").unwrap());
    for _ in 0..500 {
        for _ in 0..40 {
            let (pid, group, payload) = (1, group.clone(), Bytes::from_static(&[0; 1000]));
            let engine = cluster.nodes[0].as_mut().unwrap();
            // A full queue refuses the message, which only lowers the rate.
            let _ = engine.handle_input(
                cluster.now,
                Input::Multicast {
                    pid,
                    group,
                    payload,
                },
            );
        }
        cluster.carry_out(0);
        cluster.pass(Duration::from_millis(1));
    }
    let delivered = cluster
        .delivered
        .iter()
        .filter(|(node, ..)| *node == 1)
        .count();
    assert!(delivered > 10_000, "{delivered} of 20,000");
    assert_eq!(cluster.ring_id(0), ring);
}
