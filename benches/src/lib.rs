//! Code for ringwright's benchmarks.
//!
//! The module [`compare`] measures ringwright against other membership protocols. The rest are
//! fixtures for the Criterion benchmarks in `benches/`: [`Ring`] is a Totem ring in memory,
//! [`managed`] adds resource managers, and [`cluster`] generates large configurations.

pub mod cluster;
pub mod compare;
pub mod managed;

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use ringwright_totem::wire::service::cpg::GroupName;
use ringwright_totem::{Config, Engine, Input, Instant, NodeId, Output, Stable, Target};

/// The process that joins and sends on every node.
const PID: u32 = 1;

/// Nodes 1 to n with a perfect network between them.
#[derive(Debug)]
pub struct Ring {
    /// The virtual time.
    now: Instant,
    /// The nodes; node i has the index i − 1.
    engines: Vec<Engine>,
    /// The datagrams in flight, in order, each with the index of its receiver.
    wire: VecDeque<(usize, Bytes)>,
    /// The process group that all nodes have joined.
    group: GroupName,
    /// The number of messages delivered so far, summed over all nodes.
    delivered: u64,
}

impl Ring {
    /// Creates an operational, synchronised ring, with a process of each node in one group.
    ///
    /// # Panics
    /// If the ring does not form, which is a bug.
    #[must_use]
    pub fn new(nodes: u32) -> Self {
        let ids: Vec<_> = (1..=nodes).map(NodeId).collect();
        let start = |&me| Engine::new(Config::new(me, &ids), Stable::default(), 0, Instant::ZERO);
        let engines = ids
            .iter()
            .map(|me| start(me).expect("a valid configuration"))
            .collect();
        let group = GroupName::new(b"bench").expect("a short name");
        let mut ring = Self {
            now: Instant::ZERO,
            engines,
            wire: VecDeque::new(),
            group,
            delivered: 0,
        };
        (0..ring.engines.len()).for_each(|node| ring.handle_outputs(node));
        ring.settle();
        while !ring
            .engines
            .iter()
            .all(|e| e.is_synchronised() && e.ring().members() == ids)
        {
            ring.advance_to_next_timeout();
        }
        let join = Input::JoinGroup {
            pid: PID,
            group: ring.group.clone(),
        };
        (0..ring.engines.len()).for_each(|node| ring.input(node, join.clone()));
        ring.settle();
        ring
    }

    /// Sends a message of `len` bytes from every node; returns the total number of deliveries.
    pub fn all_send(&mut self, len: usize) -> u64 {
        let before = self.delivered;
        let payload = Bytes::from(vec![7; len]);
        for node in 0..self.engines.len() {
            let group = self.group.clone();
            self.input(
                node,
                Input::Multicast {
                    pid: PID,
                    group,
                    payload: payload.clone(),
                },
            );
        }
        self.settle();
        self.delivered - before
    }

    /// Delivers datagrams until the token is held and none is in flight.
    fn settle(&mut self) {
        while let Some((node, datagram)) = self.wire.pop_front() {
            self.input(node, Input::Datagram(datagram));
        }
    }

    fn advance_to_next_timeout(&mut self) {
        let due = self.engines.iter().filter_map(Engine::poll_timeout).min();
        self.now = due
            .unwrap_or(self.now + Duration::from_millis(1))
            .max(self.now);
        (0..self.engines.len()).for_each(|node| self.input(node, Input::Timeout));
        self.settle();
    }

    fn input(&mut self, node: usize, input: Input) {
        self.engines[node]
            .handle_input(self.now, input)
            .expect("valid input");
        self.handle_outputs(node);
    }

    fn handle_outputs(&mut self, node: usize) {
        while let Some(output) = self.engines[node].poll_output() {
            match output {
                Output::Transmit {
                    to: Target::All,
                    bytes,
                } => {
                    let others = (0..self.engines.len()).filter(|&other| other != node);
                    self.wire.extend(others.map(|other| (other, bytes.clone())));
                }
                Output::Transmit {
                    to: Target::Node(to),
                    bytes,
                } => {
                    self.wire.push_back((to.0 as usize - 1, bytes));
                }
                Output::Group(ringwright_totem::group::Event::Message { .. }) => {
                    self.delivered += 1;
                }
                _ => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Ring;

    #[test]
    fn every_message_reaches_every_node() {
        let mut ring = Ring::new(5);
        assert_eq!(ring.all_send(100), 25);
        assert_eq!(ring.all_send(5000), 25);
    }
}
