//! Extracts facts from a packet capture.
//!
//! The crate `ringwright-explain` decodes the packets. This module first collects the Totem frames,
//! knet pings, ARP and ICMP packets. At the end it works out which address belongs to which node,
//! replays the frames through `rings`, and adds facts about addresses and ports.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use ringwright_conf::lint::ClusterConfigs;
use ringwright_node::unstable::knet::Key;
use ringwright_totem::NodeId;
use ringwright_totem::wire::Frame;

use super::fact::{CapturePoint, Fact, FactKind, Facts, Position, UnreadableReason};
use super::links::Links;
use super::rings::{Rings, Visibility};
use super::traffic::{RingDatagram, RingInfo};
use super::{Failure, files, hosts};
use crate::trace::decode::{
    self, Arp, Capture, Control, Datagram, Item, Kind, Mac, Signal, Unreachable,
};

/// Minimum number of unanswered ARP requests that are reported as a fact.
const QUESTIONS_MIN: u64 = 2;

/// A closed port that is being sent to causes about one ICMP error per second, so after this many
/// seconds without one it is open.
const REFUSED_PAUSE: f64 = 2.0;

/// After this many seconds without an answer, Linux drops an Ethernet address and requests it
/// again.
const FORGOTTEN: f64 = 8.0;

/// For this many seconds after a machine's first datagram, peers may still send to the machine that
/// it replaces.
const REMEMBERED: f64 = 5.0;

/// corosync's ports: one for each link of knet.
const DEFAULT_PORTS: RangeInclusive<u16> = 5405..=5412;

/// Collects the data that can only be evaluated once the whole capture has been read.
#[derive(Default)]
struct CaptureReader {
    /// Each Totem frame or knet signal: source, destination, time, sending node, and content.
    frames: Vec<(SocketAddr, SocketAddr, Position, NodeId, RingInfo)>,
    /// The nodes that send from each address, with their first datagram.
    nodes: BTreeMap<IpAddr, BTreeMap<NodeId, Position>>,
    /// The Ethernet addresses that used each IP address, with the first use.
    owners: BTreeMap<IpAddr, BTreeMap<Mac, Position>>,
    /// The first and the last frame for each combination of destination address, source address and
    /// destination Ethernet address.
    destinations: BTreeMap<(IpAddr, IpAddr, Mac), (Position, Position)>,
    /// The source and destination addresses of all cluster traffic.
    pairs: BTreeSet<(IpAddr, IpAddr)>,
    /// By knet link (`None` without knet), the first datagram from each host to each port.
    ports: BTreeMap<Option<u8>, BTreeMap<(IpAddr, u16), Position>>,
    /// The number of unreadable datagrams and the first of them, by sender and destination port.
    unreadable: BTreeMap<(IpAddr, u16), (u64, Position)>,
    /// What is known about knet's links.
    links: Links,
    /// The first and the last ICMP "port unreachable" for each address and port.
    refused: BTreeMap<(IpAddr, u16), (Position, Position)>,
    /// The times at which the machine with an address showed that it is up, by an ARP reply or an
    /// ICMP error.
    answers: Vec<(IpAddr, Position)>,
    /// The times at which the machine with an address broadcast an ARP request for another address.
    arp_broadcasts: Vec<(IpAddr, Position)>,
    /// For each address, the number of ARP requests since its last reply, and the first of them.
    questions: BTreeMap<IpAddr, (u64, Position)>,
    /// The first cluster traffic on each loopback address.
    loopback: BTreeMap<IpAddr, Position>,
    /// The last packet so far.
    end: Position,
}

/// Reads a capture, and returns its facts. Fails if a key is given but decrypts nothing.
pub(crate) fn facts(
    path: &Path,
    key: Option<&(PathBuf, Key)>,
    cluster: &ClusterConfigs,
) -> Result<Facts, Failure> {
    let mut capture = Capture::open(path, key.map(|(_, key)| key))?;
    let (_, addresses) = files::known_nodes(cluster);
    let mut reader = CaptureReader {
        links: Links::new(addresses),
        ..CaptureReader::default()
    };
    while let Some(item) = capture.next()? {
        reader.item(&item);
    }
    if let (Some((key, _)), true, encrypted @ 1..) =
        (key, reader.nodes.is_empty(), reader.links.encrypted())
    {
        return Err(decode::wrong_key(key, encrypted));
    }
    let source = format!("capture {}", path.display());
    Ok(reader.facts(source, capture.start(), cluster))
}

impl CaptureReader {
    fn item(&mut self, item: &Item) {
        match item {
            Item::Datagram(datagram) => {
                let at = Position::new(datagram);
                self.end = at;
                if let Ok(frame) = Frame::decode(&datagram.payload) {
                    self.record_frame(datagram, at, &frame);
                } else {
                    self.record_unreadable(datagram, at);
                }
                self.record_hop(datagram, at);
            }
            Item::Knet(signal) => self.record_knet_signal(signal),
            Item::Sctp => self.links.unsupported("knet over SCTP is not supported"),
            Item::Control {
                frame,
                time,
                packet,
            } => {
                let at = Position {
                    seconds: time.as_secs_f64(),
                    number: *frame,
                };
                self.end = at;
                match packet {
                    Control::Arp(arp) => self.arp(*arp, at),
                    Control::Unreachable(error) => self.unreachable(*error, at),
                }
            }
            Item::Fragment | Item::Other | Item::Broken { .. } => {}
        }
    }

    fn record_frame(&mut self, datagram: &Datagram, at: Position, frame: &Frame) {
        let (from, to) = (datagram.from, datagram.to);
        let (node, info) = RingInfo::from_frame(frame);
        for address in [from.ip(), to.ip()] {
            if address.is_loopback() {
                self.loopback.entry(address).or_insert(at);
            }
        }
        // Other nodes may retransmit a message, so its originator needn't be the sender. knet's
        // header names the real sender.
        let sender = match datagram.carrier {
            Some(carrier) => Some(carrier.node),
            None => Some(node).filter(|_| !matches!(info, RingInfo::Message { .. }) && node.0 != 0),
        };
        if let Some(sender) = sender {
            let nodes = self.nodes.entry(from.ip()).or_default();
            nodes.entry(sender).or_insert(at);
        }
        self.pairs.insert((from.ip(), to.ip()));
        if datagram.carrier.is_none() {
            self.port(None, datagram, at);
        }
        self.frames.push((from, to, at, node, info));
    }

    /// Records a knet packet without a message, which shows that its node runs. The node of an
    /// encrypted packet is only known if its address is listed.
    fn record_knet_signal(&mut self, signal: &Signal) {
        let datagram = &signal.datagram;
        let (at, from, to) = (Position::new(datagram), datagram.from, datagram.to);
        self.end = at;
        self.links.record(signal);
        let node = datagram.carrier.map(|carrier| carrier.node);
        if let Some(node) = node {
            let nodes = self.nodes.entry(from.ip()).or_default();
            nodes.entry(node).or_insert(at);
        }
        match &signal.kind {
            Kind::Ping(ping) => self.port(Some(ping.link), datagram, at),
            Kind::Encrypted => self.record_unreadable(datagram, at),
            Kind::Unreadable(why) => self.links.unsupported(why),
            _ => {}
        }
        if let Some(node) = node.or_else(|| self.links.node(from.ip())) {
            self.pairs.insert((from.ip(), to.ip()));
            self.frames.push((from, to, at, node, RingInfo::Signal));
        }
        self.record_hop(datagram, at);
    }

    fn port(&mut self, link: Option<u8>, datagram: &Datagram, at: Position) {
        let (host, port) = (datagram.from.ip(), datagram.to.port());
        let ports = self.ports.entry(link).or_default();
        ports.entry((host, port)).or_insert(at);
    }

    fn record_unreadable(&mut self, datagram: &Datagram, at: Position) {
        let sender = (datagram.from.ip(), datagram.to.port());
        self.unreadable.entry(sender).or_insert((0, at)).0 += 1;
    }

    /// Records a datagram's source and destination Ethernet addresses.
    fn record_hop(&mut self, datagram: &Datagram, at: Position) {
        let (from, to) = (datagram.from.ip(), datagram.to.ip());
        if let Some(mac) = datagram.link.from {
            self.record_owner(from, mac, at);
        }
        if let Some(mac) = datagram.link.to {
            self.destinations
                .entry((to, from, mac))
                .or_insert((at, at))
                .1 = at;
        }
    }

    fn record_owner(&mut self, address: IpAddr, mac: Mac, at: Position) {
        self.owners
            .entry(address)
            .or_default()
            .entry(mac)
            .or_insert(at);
    }

    fn arp(&mut self, arp: Arp, at: Position) {
        let (from, target) = (IpAddr::V4(arp.from), IpAddr::V4(arp.target));
        if !arp.from.is_unspecified() {
            self.record_owner(from, arp.mac, at);
            self.questions.remove(&from);
            if arp.reply {
                self.answers.push((from, at));
            } else if arp.to_all && from != target {
                self.arp_broadcasts.push((from, at));
            }
        }
        if !arp.reply && from != target {
            let questions = self.questions.entry(target).or_insert((0, at));
            questions.0 += 1;
        }
    }

    fn unreachable(&mut self, error: Unreachable, at: Position) {
        if error.port && error.by == error.to {
            let refused = self.refused.entry((error.to, error.to_port));
            refused.or_insert((at, at)).1 = at;
            self.answers.push((error.to, at));
        } else if !error.port && error.by == error.from {
            // The requesting host itself reports that there was no reply.
            let questions = self.questions.entry(error.to).or_insert((0, at));
            questions.0 += 1;
        }
    }

    /// Evaluates the collected data. `source` names the capture, and `start` is its wall-clock time
    /// in nanoseconds since 1970.
    fn facts(self, source: String, start: u64, cluster: &ClusterConfigs) -> Facts {
        let (mut names, mut addresses) = files::known_nodes(cluster);
        let listed: BTreeSet<_> = addresses.values().copied().collect();
        for (address, nodes) in &self.nodes {
            if let (1, Some(&node)) = (nodes.len(), nodes.keys().next()) {
                addresses.insert(*address, node);
            }
        }
        let receivers = self.pairs.iter().map(|&(_, to)| to);
        let mut silent = hosts::silent_receivers(receivers, &addresses);
        self.links.assign(&mut silent, &mut addresses);
        let mentioned_nodes = self.mentioned_nodes();
        for (address, node) in hosts::assign_owners(&silent, &mentioned_nodes, &addresses) {
            if !mentioned_nodes.contains(&node) {
                names.insert(node, address.to_string());
            }
            addresses.insert(address, node);
        }
        let mut rings = Rings::default();
        for (.., info) in &self.frames {
            rings.record_origins(info);
        }
        for (_, to, at, node, info) in &self.frames {
            rings.record(&RingDatagram {
                at: *at,
                from: *node,
                to: addresses.get(&to.ip()).copied(),
                info: info.clone(),
            });
        }
        let mut nodes: BTreeSet<_> = rings.nodes().union(&listed).copied().collect();
        nodes.remove(&NodeId(0));
        let unlisted_nodes = files::unlisted(&nodes, &listed);
        nodes.extend(silent.iter().filter_map(|address| addresses.get(address)));
        let capture_point = self.capture_point(&addresses);
        let visibility = match capture_point {
            CapturePoint::OnHost(host) => Visibility::Of(addresses.get(&host).copied()),
            _ => Visibility::All,
        };
        let mut facts = rings.facts(&nodes, visibility);
        facts.extend(self.silences(&facts, &addresses));
        facts.extend(self.ownership(&addresses));
        facts.extend(self.network_facts(&addresses));
        facts.extend(self.unreadable_facts());
        facts.extend(self.links.facts(&addresses, self.end));
        facts.extend(unlisted_nodes);
        facts.extend(files::facts(cluster));
        facts.sort_by(|one, other| one.at.seconds.total_cmp(&other.at.seconds));
        Facts {
            source,
            capture_point,
            start,
            seconds: self.end.seconds,
            nodes,
            names,
            addresses,
            seen: facts,
        }
    }

    /// Returns all nodes that send or are named.
    fn mentioned_nodes(&self) -> BTreeSet<NodeId> {
        let frames = self.frames.iter();
        let mut nodes: BTreeSet<_> = frames
            .flat_map(|(.., node, info)| info.named_members().chain([*node]))
            .collect();
        nodes.remove(&NodeId(0));
        nodes
    }

    /// Determines where the capture was taken. With several links, a node's addresses count as one.
    fn capture_point(&self, addresses: &BTreeMap<IpAddr, NodeId>) -> CapturePoint {
        let first = |address: IpAddr| {
            let node = addresses.get(&address);
            let mut same = addresses.iter().filter(|(_, other)| Some(*other) == node);
            same.next().map_or(address, |(first, _)| *first)
        };
        let pairs = self
            .pairs
            .iter()
            .map(|&(from, to)| (first(from), first(to)));
        let pairs: BTreeSet<_> = pairs.collect();
        let hosts: BTreeSet<_> = pairs.iter().flat_map(|&(from, to)| [from, to]).collect();
        let senders: BTreeSet<_> = pairs.iter().map(|&(from, _)| from).collect();
        let common: Vec<_> = hosts
            .iter()
            .filter(|&&host| pairs.iter().all(|&(from, to)| from == host || to == host))
            .collect();
        match common[..] {
            [] if senders.len() > 1 => CapturePoint::OnPath,
            [&host] if hosts.len() > 2 && senders.len() > 1 => CapturePoint::OnHost(host),
            _ => CapturePoint::Unknown,
        }
    }

    /// Returns facts about what a node's machine did while the node was silent, and when it
    /// returned.
    fn silences(&self, facts: &[Fact], addresses: &BTreeMap<IpAddr, NodeId>) -> Vec<Fact> {
        let first = |list: &[(IpAddr, Position)], node: NodeId, from: f64, to: f64| {
            let of_node = |address: &IpAddr| addresses.get(address) == Some(&node);
            let mut marks = list
                .iter()
                .filter(|(address, _)| of_node(address))
                .map(|(_, at)| *at);
            marks.find(|at| at.seconds > from && at.seconds < to)
        };
        let mut found = Vec::new();
        for fact in facts {
            let FactKind::Silent {
                node,
                seconds,
                back,
            } = fact.kind
            else {
                continue;
            };
            let (from, to) = (fact.at.seconds, fact.at.seconds + seconds);
            // Replies just before and after the silence belong to normal traffic.
            if let Some(at) = first(&self.answers, node, from + 0.5, to - 0.1) {
                found.push(Fact {
                    at,
                    kind: FactKind::Answers { node },
                });
            }
            let arp_broadcasts = first(&self.arp_broadcasts, node, to - 0.5, to + 0.5);
            if let Some(at) = arp_broadcasts.filter(|_| back && seconds < FORGOTTEN) {
                found.push(Fact {
                    at,
                    kind: FactKind::RepeatsArp { node },
                });
            }
        }
        found
    }

    /// Returns facts about which machine has which address: duplicates, misdirected frames, or that
    /// there are none.
    fn ownership(&self, addresses: &BTreeMap<IpAddr, NodeId>) -> Vec<Fact> {
        let mut facts = Vec::new();
        for (&address, macs) in &self.owners {
            let others = self.other_interfaces(address, addresses);
            let machines = macs.keys().filter(|mac| !others.contains(mac)).count();
            let last = macs
                .values()
                .copied()
                .reduce(|one, other| if one > other { one } else { other });
            if let (true, Some(at)) = (machines > 1, last) {
                let macs = macs.keys().copied().collect();
                facts.push(Fact {
                    at,
                    kind: FactKind::TwoOwners { address, macs },
                });
            }
        }
        if facts.is_empty() && self.owners.len() > 1 {
            let addresses = self.owners.len();
            facts.push(Fact {
                at: self.end,
                kind: FactKind::OneOwnerEach { addresses },
            });
        }
        for (&(address, by, mac), &(at, last)) in &self.destinations {
            let owners = self.owners.get(&address);
            if let Some((&owner, &speaks)) = owners.and_then(|owners| owners.first_key_value())
                && owners.is_some_and(|owners| !owners.contains_key(&mac))
                && !self.other_interfaces(address, addresses).contains(&mac)
                && last.seconds > speaks.seconds + REMEMBERED
            {
                let kind = FactKind::Misdirected {
                    address,
                    by,
                    mac,
                    owner,
                };
                facts.push(Fact { at, kind });
            }
        }
        facts
    }

    /// Returns the Ethernet addresses of the same node's other IP addresses. They are no
    /// duplicates: Linux answers ARP for an address on every interface.
    fn other_interfaces(
        &self,
        address: IpAddr,
        addresses: &BTreeMap<IpAddr, NodeId>,
    ) -> BTreeSet<Mac> {
        let node = addresses.get(&address);
        let same = |other: &IpAddr| *other != address && addresses.get(other) == node;
        let owners = self
            .owners
            .iter()
            .filter(|(other, _)| node.is_some() && same(other));
        owners.flat_map(|(_, macs)| macs.keys().copied()).collect()
    }

    /// Returns the facts from ARP, ICMP, loopback addresses and ports.
    fn network_facts(&self, addresses: &BTreeMap<IpAddr, NodeId>) -> Vec<Fact> {
        let mut facts = Vec::new();
        let clustered = |address: &IpAddr| {
            addresses.contains_key(address) || self.pairs.iter().any(|(_, to)| to == address)
        };
        for (&address, &(questions, at)) in &self.questions {
            if questions >= QUESTIONS_MIN && clustered(&address) {
                facts.push(Fact {
                    at,
                    kind: FactKind::NoArpReply { address, questions },
                });
            }
        }
        for (&(host, port), &(at, until)) in &self.refused {
            if self.used_ports().any(|used| used == port) {
                // Refusals also end if nothing more is sent, so compare with the last datagram.
                let mut frames = self.frames.iter().rev();
                let asked = frames.find(|(_, to, ..)| to.ip() == host);
                let asked = asked.map_or(until, |(_, _, at, ..)| *at);
                facts.push(Fact {
                    at,
                    kind: FactKind::Refused {
                        host,
                        port,
                        last: asked.seconds - until.seconds < REFUSED_PAUSE,
                    },
                });
            }
        }
        for (&address, &at) in &self.loopback {
            facts.push(Fact {
                at,
                kind: FactKind::Loopback { address },
            });
        }
        facts.extend(self.ports.values().flat_map(other_ports));
        facts
    }

    fn used_ports(&self) -> impl Iterator<Item = u16> {
        let hosts = self.ports.values().flatten();
        hosts.map(|(&(_, port), _)| port)
    }

    /// Returns facts about unreadable datagrams on the cluster's ports, and about addresses that
    /// several nodes share.
    fn unreadable_facts(&self) -> Vec<Fact> {
        let mut facts = Vec::new();
        let ports: BTreeSet<_> = self.used_ports().collect();
        let mut unreadable: BTreeMap<UnreadableReason, (BTreeSet<IpAddr>, u64, Position)> =
            BTreeMap::new();
        for (&(host, port), &(datagrams, at)) in &self.unreadable {
            // Without any readable traffic, assume that the default ports belong to the cluster.
            if ports.contains(&port) || (ports.is_empty() && DEFAULT_PORTS.contains(&port)) {
                let reason = unreadable.entry(self.links.unreadable_reason(host));
                let (hosts, all, _) = reason.or_insert((BTreeSet::new(), 0, at));
                hosts.insert(host);
                *all += datagrams;
            }
        }
        for (reason, (hosts, datagrams, at)) in unreadable {
            let kind = FactKind::Unreadable {
                hosts: hosts.into_iter().collect(),
                datagrams,
                reason,
            };
            facts.push(Fact { at, kind });
        }
        for (&address, nodes) in &self.nodes {
            if nodes.len() > 1 {
                let at = nodes
                    .values()
                    .copied()
                    .reduce(|one, other| if one > other { one } else { other });
                let nodes = nodes.keys().copied().collect();
                let kind = FactKind::SharedAddress { address, nodes };
                facts.push(Fact {
                    at: at.unwrap_or_default(),
                    kind,
                });
            }
        }
        facts
    }
}

/// Returns the hosts that don't use the most common port.
fn other_ports(ports: &BTreeMap<(IpAddr, u16), Position>) -> Vec<Fact> {
    let mut users: BTreeMap<u16, BTreeSet<IpAddr>> = BTreeMap::new();
    for &(host, port) in ports.keys() {
        users.entry(port).or_default().insert(host);
    }
    let usual = users.iter().max_by_key(|(_, hosts)| hosts.len());
    let Some((&usual, _)) = usual else {
        return Vec::new();
    };
    let others = ports.iter().filter(|&(&(_, port), _)| port != usual);
    let fact = |(&(host, port), &at)| Fact {
        at,
        kind: FactKind::OtherPort { host, port, usual },
    };
    others.map(fact).collect()
}
