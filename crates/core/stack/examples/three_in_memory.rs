//! Three nodes in one process, without a runtime, socket or clock. Prints what each group member received, in the same order on
//! every node.
//!
//! `cargo run -p ringwright-stack --example three_in_memory`

use std::collections::VecDeque;
use std::time::Duration;

use ringwright_stack::group::Event;
use ringwright_stack::{Config, GroupName, Input, Instant, Node, NodeId, Output, Stable, Target};

/// Latency of a datagram.
const DELAY: Duration = Duration::from_micros(100);

/// Process id of each node's group member.
const PID: u32 = 1;

fn main() {
    let mut cluster = ThreeNodes::start();
    cluster.run_until("one ring of three", |node| {
        node.members().len() == 3 && node.engine().is_synchronised()
    });
    let group = GroupName::new(b"chat").expect("the name fits");
    cluster.each(|_| Input::JoinGroup {
        pid: PID,
        group: group.clone(),
    });
    cluster.run_until("group of three", |node| {
        node.engine().groups().members(&group).count() == 3
    });
    for word in ["hello", "from", "all"] {
        cluster.each(|node| Input::Multicast {
            pid: PID,
            group: group.clone(),
            payload: format!("{word} {node}").into(),
        });
    }
    cluster.run_for(Duration::from_secs(1));
    for (node, seen) in cluster.nodes.iter().zip(&cluster.seen) {
        println!("node {}: {}", node.config().me(), seen.join(", "));
    }
}

/// Nodes 1, 2 and 3, and the network between them.
struct ThreeNodes {
    /// The simulated time.
    now: Instant,
    /// The nodes, in the order of their ids.
    nodes: Vec<Node>,
    /// Datagrams in flight: arrival time, destination and content. All have the same latency.
    network: VecDeque<(Instant, NodeId, bytes::Bytes)>,
    /// Messages received by each node's process.
    seen: Vec<Vec<String>>,
}

impl ThreeNodes {
    fn start() -> Self {
        let now = Instant::ZERO;
        let start = |me| Node::new(Config::new(me, 1..=3), Stable::default(), 7, now);
        let nodes = [1, 2, 3].map(|me| start(me).expect("the configuration is valid"));
        let mut cluster = Self {
            now,
            nodes: nodes.into(),
            network: VecDeque::new(),
            seen: vec![Vec::new(); 3],
        };
        cluster.carry_out();
        cluster
    }

    /// Passes an input to every node.
    fn each(&mut self, input: impl Fn(NodeId) -> Input) {
        for node in &mut self.nodes {
            let input = input(node.config().me());
            node.handle_input(self.now, input)
                .expect("the queue has room");
        }
        self.carry_out();
    }

    fn run_for(&mut self, time: Duration) {
        let end = self.now + time;
        while self.next() <= end {
            self.step();
        }
        self.now = end;
    }

    fn run_until(&mut self, what: &str, holds: impl Fn(&Node) -> bool) {
        let end = self.now + Duration::from_mins(1);
        while !self.nodes.iter().all(&holds) {
            assert!(self.now < end, "no {what} within a minute");
            self.step();
        }
    }

    /// Time of the next event.
    fn next(&self) -> Instant {
        let timeouts = self.nodes.iter().filter_map(Node::poll_timeout);
        let arrival = self.network.front().map(|&(at, ..)| at);
        let next = timeouts.chain(arrival).min();
        next.expect("a running node has a timeout").max(self.now)
    }

    /// Processes the next event: a datagram arrives, or a timeout passes on some nodes.
    fn step(&mut self) {
        self.now = self.next();
        let arrived = self.network.pop_front_if(|(at, ..)| *at <= self.now);
        for node in &mut self.nodes {
            let input = match &arrived {
                Some((_, to, datagram)) if *to == node.config().me() => {
                    Input::Datagram(datagram.clone())
                }
                Some(_) => continue,
                None => Input::Timeout,
            };
            node.handle_input(self.now, input)
                .expect("datagrams and timeouts are never rejected");
        }
        self.carry_out();
    }

    /// Carries out the nodes' outputs.
    fn carry_out(&mut self) {
        for (node, seen) in self.nodes.iter_mut().zip(&mut self.seen) {
            let me = node.config().me();
            while let Some(output) = node.poll_output() {
                match output {
                    Output::Transmit { to, bytes } => {
                        let others = [1, 2, 3].map(NodeId).into_iter().filter(|id| *id != me);
                        for id in others.filter(|id| to == Target::All || to == Target::Node(*id)) {
                            self.network
                                .push_back((self.now + DELAY, id, bytes.clone()));
                        }
                    }
                    Output::Group(Event::Message { payload, .. }) => {
                        seen.push(String::from_utf8_lossy(&payload).into_owned());
                    }
                    // A real node would write its state to disk here when asked to.
                    _ => {}
                }
            }
        }
    }
}
