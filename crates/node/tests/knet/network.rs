//! Nodes connected by a simulated network.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use ringwright_node::unstable::knet::{
    Config, Credentials, Event, Input, Key, Knet, Output, Slots, Suite,
};
use ringwright_totem::{Instant, NodeId, Target};

/// The token timeout of two nodes.
pub(crate) const TOKEN: Duration = Duration::from_secs(3);

pub(crate) const MILLIS: Duration = Duration::from_millis(1);

/// Minimum latency of a datagram.
const DELAY: Duration = Duration::from_micros(100);

/// Length of the headers of IP and UDP.
const HEADERS: usize = 28;

/// A number below `bound`, by xorshift.
fn random(state: &mut u64, bound: u64) -> u64 {
    *state ^= *state << 13;
    *state ^= *state >> 7;
    *state ^= *state << 17;
    *state % bound
}

/// The address of a node on a link.
pub(crate) fn address(node: u32, link: u8) -> SocketAddr {
    let node = u8::try_from(node).unwrap();
    SocketAddr::new(
        IpAddr::V4(Ipv4Addr::new(10, 0, link, node)),
        5405 + u16::from(link),
    )
}

/// The configuration of one of `nodes`.
pub(crate) fn config(me: u32, nodes: u32, links: u8) -> Config {
    let others = (1..=nodes).filter(|&node| node != me);
    let paths = others.flat_map(|node| (0..links).map(move |link| (node, link)));
    paths.fold(Config::new(NodeId(me), TOKEN), |config, (node, link)| {
        config.with_path(NodeId(node), link, address(node, link))
    })
}

pub(crate) fn secret() -> Credentials {
    Credentials {
        suite: Suite::SECAUTH,
        key: Key::new(&[5; 256]).unwrap(),
    }
}

/// A text behind a Totem header.
pub(crate) fn message(text: &str) -> Vec<u8> {
    [&[0; 13], text.as_bytes()].concat()
}

/// A datagram in flight.
#[derive(Clone, Debug)]
pub(crate) struct Datagram {
    pub(crate) from: u32,
    pub(crate) to: u32,
    pub(crate) link: u8,
    pub(crate) bytes: Vec<u8>,
}

/// Nodes and the network between them.
pub(crate) struct Network {
    pub(crate) now: Instant,
    pub(crate) nodes: BTreeMap<u32, Knet>,
    /// Links that carry nothing, by sender, receiver and number.
    pub(crate) cut: BTreeSet<(u32, u32, u8)>,
    /// Percentage of datagrams that are lost.
    pub(crate) loss: u64,
    /// The longest IP packet that the network carries.
    pub(crate) mtu: usize,
    pub(crate) delivered: Vec<(Instant, u32, String)>,
    pub(crate) events: Vec<(Instant, u32, Event)>,
    /// Each answer that arrived through a relay: the node that received it, and the node that
    /// answered.
    pub(crate) alive: Vec<(u32, NodeId)>,
    /// Each report that a peer's process has ended: the time, the reporting node, and the peer.
    pub(crate) gone: Vec<(Instant, u32, NodeId)>,
    /// Each report that a peer has restarted: the reporting node, and the peer.
    pub(crate) restarted: Vec<(u32, NodeId)>,
    /// Additional latency of all datagrams.
    pub(crate) delay: Duration,
    /// A node whose pings are limited to two per second and peer, with the time at which its next
    /// ping to each peer may pass. Works only without a cipher.
    pub(crate) slow: Option<(u32, BTreeMap<u32, Instant>)>,
    /// All datagrams sent.
    pub(crate) log: Vec<Datagram>,
    pub(crate) seed: u64,
    /// The datagrams in flight, ordered by time of arrival.
    queue: BTreeMap<(Instant, u64), Datagram>,
    count: u64,
}

impl Network {
    pub(crate) fn new(nodes: u32, links: u8, credentials: Option<&Credentials>) -> Self {
        Self::from_configs(
            (1..=nodes).map(|me| config(me, nodes, links)).collect(),
            credentials,
        )
    }

    pub(crate) fn from_configs(configs: Vec<Config>, credentials: Option<&Credentials>) -> Self {
        let knet = |(me, config): (u32, Config)| {
            let slots = Slots::new(credentials, &[u8::try_from(me).unwrap(); 32]);
            (me, Knet::new(Instant::ZERO, config, slots).unwrap())
        };
        Self {
            now: Instant::ZERO,
            nodes: (1..).zip(configs).map(knet).collect(),
            cut: BTreeSet::new(),
            loss: 0,
            mtu: 1500,
            delivered: Vec::new(),
            events: Vec::new(),
            alive: Vec::new(),
            gone: Vec::new(),
            restarted: Vec::new(),
            delay: Duration::ZERO,
            slow: None,
            log: Vec::new(),
            seed: 88_172_645_463_325_252,
            queue: BTreeMap::new(),
            count: 0,
        }
    }

    /// Replaces a node by a new process.
    pub(crate) fn restart(&mut self, node: u32, credentials: Option<&Credentials>) {
        let config = self.nodes[&node].config().clone();
        let seed = [(); 32].map(|()| u8::try_from(random(&mut self.seed, 256)).unwrap());
        let knet = Knet::new(self.now, config, Slots::new(credentials, &seed));
        self.nodes.insert(node, knet.unwrap());
    }

    /// Returns how often links went down.
    pub(crate) fn downs(&self) -> usize {
        let events = self.events.iter().map(|(_, _, event)| event);
        events
            .filter(|event| matches!(event, Event::LinkDown { .. }))
            .count()
    }

    /// Cuts or restores a link between two nodes in both directions.
    pub(crate) fn set_cut(&mut self, one: u32, other: u32, link: u8, is_cut: bool) {
        for path in [(one, other, link), (other, one, link)] {
            if is_cut {
                self.cut.insert(path);
            } else {
                self.cut.remove(&path);
            }
        }
    }

    pub(crate) fn input(&mut self, node: u32, input: Input<'_>) {
        let knet = self.nodes.get_mut(&node).unwrap();
        knet.handle_input(self.now, input).unwrap();
        self.collect(node);
    }

    pub(crate) fn send(&mut self, node: u32, to: Target, text: &str) {
        self.input(
            node,
            Input::Send {
                to,
                message: &message(text),
            },
        );
    }

    /// Puts a datagram on the network.
    pub(crate) fn transmit(&mut self, datagram: Datagram) {
        self.count += 1;
        let delay = DELAY + self.delay + Duration::from_micros(random(&mut self.seed, 50));
        self.queue.insert((self.now + delay, self.count), datagram);
    }

    fn is_too_soon(&mut self, datagram: &Datagram) -> bool {
        let Some((node, next)) = &mut self.slow else {
            return false;
        };
        if (datagram.from, datagram.bytes[1]) != (*node, 0x81) {
            return false;
        }
        let next = next.entry(datagram.to).or_default();
        let is_too_soon = self.now < *next;
        if !is_too_soon {
            *next = self.now + MILLIS * 480;
        }
        is_too_soon
    }

    fn collect(&mut self, node: u32) {
        while let Some(output) = self.nodes.get_mut(&node).unwrap().poll_output() {
            match output {
                Output::Transmit {
                    link, to, bytes, ..
                } if bytes.len() + HEADERS > 1500 => {
                    let knet = self.nodes.get_mut(&node).unwrap();
                    let input = Input::TooLong {
                        link,
                        to: to.ip(),
                        mtu: 1500,
                    };
                    knet.handle_input(self.now, input).unwrap();
                }
                Output::Transmit {
                    link, to, bytes, ..
                } => {
                    let other = self.nodes.keys().find(|&&id| address(id, link) == to);
                    let datagram = Datagram {
                        from: node,
                        to: *other.unwrap(),
                        link,
                        bytes: bytes.to_vec(),
                    };
                    self.log.push(datagram.clone());
                    let is_lost = random(&mut self.seed, 100) < self.loss;
                    let is_cut = self.cut.contains(&(node, datagram.to, link));
                    if !is_lost
                        && !is_cut
                        && !self.is_too_soon(&datagram)
                        && bytes.len() + HEADERS <= self.mtu
                    {
                        self.transmit(datagram);
                    }
                }
                Output::Deliver { message, .. } => {
                    let text = String::from_utf8(message[13..].to_vec()).unwrap();
                    self.delivered.push((self.now, node, text));
                }
                Output::Relayed(other) => self.alive.push((node, other)),
                Output::SlowReassembly(_) | Output::PortReported(_) => {}
                Output::Gone(other) => self.gone.push((self.now, node, other)),
                Output::Restarted(other) => self.restarted.push((node, other)),
                Output::Event(event) => self.events.push((self.now, node, event)),
            }
        }
    }

    /// Advances the time.
    pub(crate) fn run(&mut self, time: Duration) {
        let end = self.now + time;
        loop {
            let arrival = self.queue.keys().next().map(|(at, _)| *at);
            let timeouts = self.nodes.values().filter_map(Knet::poll_timeout);
            let next = timeouts.chain(arrival).min().unwrap().max(self.now);
            if next > end {
                self.now = end;
                return;
            }
            self.now = next;
            if arrival == Some(next) {
                let (_, mut datagram) = self.queue.pop_first().unwrap();
                let from = address(datagram.from, datagram.link).ip();
                let (link, bytes) = (datagram.link, &mut datagram.bytes[..]);
                self.input(datagram.to, Input::Datagram { link, from, bytes });
            } else {
                let due = |knet: &Knet| knet.poll_timeout().is_some_and(|at| at <= next);
                let due: Vec<_> = self
                    .nodes
                    .iter()
                    .filter(|(_, knet)| due(knet))
                    .map(|(id, _)| *id)
                    .collect();
                for node in due {
                    self.input(node, Input::Timeout);
                }
            }
        }
    }

    /// Returns the texts that a node received, in order.
    pub(crate) fn texts(&self, node: u32) -> Vec<&str> {
        let delivered = self.delivered.iter().filter(|(_, to, _)| *to == node);
        delivered.map(|(_, _, text)| text.as_str()).collect()
    }

    /// Returns a node's links that are up, as peer and link.
    pub(crate) fn up(&self, node: u32) -> Vec<(u32, u8)> {
        let links = self.nodes[&node].links().filter(|link| link.is_up);
        links.map(|link| (link.node.0, link.link)).collect()
    }
}
