//! Models libknet 1.25 as corosync 3.1.7 uses it: pings determine which links are up, and probes
//! find the maximum packet size.
//!
//! The `Step` engine uses this model on machines that run corosync, in place of ringwright's own
//! knet. Its behaviour was measured on real nodes. Encryption is not modelled: the simulated
//! network compares keys instead.

use std::collections::VecDeque;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use bytes::Bytes;
use ringwright_conf::{self as conf, LinkMode};
use ringwright_map::VecMap;
use ringwright_node::unstable::knet::packet::{Body, Data, Packet, Ping, Probe};
use ringwright_node::unstable::knet::{Input, Output, PacketType};
use ringwright_totem::{Instant, NodeId, Target};

/// The interval at which libknet checks its links.
const TICK: Duration = Duration::from_millis(200);
/// The time from the start to the first check.
const FIRST_TICK: Duration = Duration::from_millis(100);
/// The factor by which a link's timeout is longer after it was down. Each adjustment subtracts 1
/// from the factor.
const BACKOFF: u32 = 10;
/// The interval at which libknet adjusts the timeouts of all links: every fifth check.
const ADJUSTMENT_INTERVAL: Duration = Duration::from_secs(1);
/// The size of the IP and UDP headers and of the longest knet header.
const HEADERS: u16 = 28 + 26;
/// The maximum size of an IP packet on Ethernet.
const SIZE_MAX: u16 = 1500;
/// Payload bytes per packet until a path has been measured.
const PAYLOAD_MIN: u16 = 482;
/// The maximum number of messages that are reassembled at once.
const MESSAGES_MAX: usize = 256;

/// All links of a daemon.
#[derive(Debug)]
pub(crate) struct Libknet {
    /// This node's id, as it appears in packet headers.
    me: u16,
    /// The time at which the daemon started, from which the ticks are counted.
    started: Instant,
    /// The time of the next adjustment of the links' timeouts.
    adjust_at: Instant,
    /// How the links for a message are chosen: `link_mode`.
    mode: LinkMode,
    /// The fixed packet size in bytes from `knet_mtu`. If it is set, paths aren't measured.
    size: Option<u16>,
    /// The interval between measurements of a path's MTU.
    measured_every: Duration,
    /// One entry for each link to each other node.
    links: Vec<Link>,
    /// The sequence number of the last message that was sent.
    seq: u16,
    /// The number of payload bytes per packet, at which messages are fragmented.
    payload: u16,
    /// The fragments of incomplete messages, by sender and sequence number.
    parts: VecMap<(NodeId, u16), Vec<Option<Bytes>>>,
    /// The outputs that the engine hasn't taken yet.
    outputs: VecDeque<Output>,
}

/// One link to one node.
#[derive(Debug)]
struct Link {
    /// The node at the other end.
    node: NodeId,
    /// The link's number, priority and ping timers.
    settings: conf::Link,
    /// The other node's address on this link.
    address: SocketAddr,
    /// True while the link carries data.
    is_up: bool,
    /// The pongs received since the link went down. It comes up after `pong_count` of them.
    pongs: u8,
    /// The time of the last ping that was sent.
    pinged: Option<Instant>,
    /// The time of the last pong that was received.
    ponged: Option<Instant>,
    /// The network has refused a datagram: the link goes down at the next check, and answers no
    /// pings until then.
    is_refused: bool,
    /// The factor that the next adjustment lowers by one, and then applies; see [`BACKOFF`].
    backoff: u32,
    /// The factor by which the link's timeout is longer at present.
    applied_backoff: u32,
    /// The state of path MTU discovery.
    path: Path,
}

/// The state of path MTU discovery on one link.
#[derive(Debug, Default)]
struct Path {
    /// The longest IP packet that arrived in the last complete search.
    size: Option<u16>,
    /// The search in progress, if any.
    search: Option<Search>,
    /// The time of the next search.
    next: Option<Instant>,
}

/// A binary search for the longest IP packet that arrives.
#[derive(Clone, Copy, Debug)]
struct Search {
    /// The largest size in bytes that is known to arrive.
    good: u16,
    /// The smallest size in bytes that is known to be lost.
    bad: u16,
    /// The size in bytes of the probe that is awaiting its reply.
    tried: u16,
    /// The time at which that probe counts as lost.
    until: Instant,
}

impl Link {
    fn new(node: NodeId, settings: conf::Link, address: SocketAddr) -> Self {
        Self {
            node,
            settings,
            address,
            is_up: false,
            pongs: 0,
            pinged: None,
            ponged: None,
            is_refused: false,
            backoff: BACKOFF,
            applied_backoff: BACKOFF,
            path: Path::default(),
        }
    }

    /// Returns the silence after which the link is down.
    fn timeout(&self) -> Duration {
        self.settings.ping_timeout * self.applied_backoff
    }

    fn next_ping(&self) -> Instant {
        self.pinged
            .map_or(Instant::ZERO, |at| at + self.settings.ping_interval)
    }

    /// Returns the time of the link's next check.
    fn deadline(&self, now: Instant) -> Instant {
        let silence = self.ponged.map(|at| at + self.timeout());
        let refusal = self.is_refused.then_some(now);
        let search = self.path.search.map(|search| search.until);
        let next_search = self.path.next.filter(|_| self.is_up && search.is_none());
        let all = [silence, refusal, search, next_search];
        all.into_iter()
            .flatten()
            .fold(self.next_ping(), Instant::min)
    }

    /// Resets the link. Its short timeout stays until the next adjustment. If pings are further
    /// apart than that timeout, the link therefore loses each pong again for up to a second, which
    /// is long enough to break a ring (`findings/corosync-knet-short-token.sh`).
    fn take_down(&mut self) {
        *self = Self {
            pinged: self.pinged,
            applied_backoff: self.applied_backoff,
            ..Self::new(self.node, self.settings.clone(), self.address)
        };
    }

    /// Handles the pong for a ping that was `sent` at that time. Returns true if it brings the link
    /// up.
    fn pong(&mut self, now: Instant, sent: Instant) -> bool {
        self.ponged = Some(now);
        if self.is_up || now.since(sent) > self.settings.ping_timeout {
            return false;
        }
        self.is_up = self.pongs >= self.settings.pong_count;
        self.pongs = self.pongs.saturating_add(1);
        self.is_up
    }
}

impl Libknet {
    pub(crate) fn new(now: Instant, me: NodeId, knet: &conf::Knet) -> Self {
        let mut libknet = Self {
            me: u16::try_from(me.0).unwrap_or(u16::MAX),
            started: now,
            adjust_at: now + FIRST_TICK + ADJUSTMENT_INTERVAL,
            mode: knet.mode,
            size: None,
            measured_every: knet.pmtud_interval,
            links: Vec::new(),
            seq: 0,
            payload: PAYLOAD_MIN,
            parts: VecMap::new(),
            outputs: VecDeque::new(),
        };
        libknet.reconfigure(me, knet);
        libknet
    }

    /// Applies changed links. Unchanged links keep their state.
    pub(crate) fn reconfigure(&mut self, me: NodeId, knet: &conf::Knet) {
        (self.mode, self.size) = (knet.mode, knet.mtu);
        let mut old_links = std::mem::take(&mut self.links);
        for (&node, addresses) in knet.nodes.iter().filter(|(node, _)| **node != me) {
            for (settings, &address) in knet.links.iter().zip(addresses) {
                let address = SocketAddr::new(address, settings.port);
                let number = settings.number;
                let same = |link: &Link| {
                    (link.node, link.settings.number, link.address) == (node, number, address)
                };
                let kept = old_links.iter().position(same);
                let kept = kept.map(|index| old_links.swap_remove(index));
                let link = Link::new(node, settings.clone(), address);
                self.links.push(Link {
                    settings: settings.clone(),
                    ..kept.unwrap_or(link)
                });
            }
        }
        self.update_payload();
    }

    pub(crate) fn handle_input(&mut self, now: Instant, input: Input<'_>) {
        match input {
            Input::Datagram { link, from, bytes } => self.receive(now, link, from, bytes),
            Input::Send { to, message } => self.send(to, message),
            Input::Timeout => self.on_tick(now),
            Input::Refused { link, to, .. } => {
                let hit = |known: &&mut Link| known.settings.number == link;
                let links = self.links.iter_mut().filter(hit);
                for link in links.filter(|link| link.address == to) {
                    link.is_refused = link.is_up;
                }
            }
            // Other inputs only exist in ringwright's own knet.
            _ => {}
        }
    }

    pub(crate) fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// Returns the tick of the next action.
    pub(crate) fn poll_timeout(&self, now: Instant) -> Option<Instant> {
        let backs_off = self.links.iter().any(|link| link.backoff > 1);
        let deadlines = self.links.iter().map(|link| link.deadline(now));
        let next = deadlines.chain(backs_off.then_some(self.adjust_at)).min()?;
        let first = self.started + FIRST_TICK;
        let ticks = next
            .max(now)
            .since(first)
            .as_nanos()
            .div_ceil(TICK.as_nanos());
        let ticks = u32::try_from(ticks).unwrap_or(u32::MAX);
        Some(if next.max(now) <= first {
            first
        } else {
            first + TICK * ticks
        })
    }

    /// Returns true if a link to the node works.
    pub(crate) fn is_reachable(&self, node: NodeId) -> bool {
        self.links
            .iter()
            .any(|link| link.node == node && link.is_up)
    }

    /// Takes down silent or refused links, and sends the pings and MTU probes that are due.
    fn on_tick(&mut self, now: Instant) {
        if self.adjust_at <= now {
            let missed = now.since(self.adjust_at).as_secs();
            self.adjust_at = self.adjust_at + ADJUSTMENT_INTERVAL + Duration::from_secs(missed);
            for link in &mut self.links {
                link.backoff = (link.backoff - 1).max(1);
                link.applied_backoff = link.backoff;
            }
        }
        for index in 0..self.links.len() {
            let link = &mut self.links[index];
            let is_silent = link
                .ponged
                .is_some_and(|at| now.since(at) >= link.timeout());
            if is_silent || link.is_refused {
                link.take_down();
                self.update_payload();
            }
            let link = &mut self.links[index];
            if link.next_ping() <= now {
                link.pinged = Some(now);
                let ping = Ping {
                    link: link.settings.number,
                    time: clock(now),
                    seq: self.seq,
                    timed: true,
                    number: 0,
                };
                self.transmit(index, Body::Ping(ping));
            }
            self.try_size(now, index);
        }
    }

    fn transmit(&mut self, index: usize, body: Body<'_>) {
        let link = &self.links[index];
        let kind = match body {
            Body::Ping(_) => PacketType::Ping,
            Body::Pong(_) => PacketType::Pong,
            Body::Probe(_) | Body::Reply(_) => PacketType::Mtu,
            _ => PacketType::Data,
        };
        let mut bytes = Vec::new();
        Packet {
            node: self.me,
            body,
        }
        .encode(&mut bytes);
        self.outputs.push_back(Output::Transmit {
            link: link.settings.number,
            to: link.address,
            kind,
            bytes: bytes.into(),
        });
    }

    /// Searches for the longest packet that arrives: the interface's MTU first, then by bisection.
    /// A lost probe was too long.
    fn try_size(&mut self, now: Instant, index: usize) {
        let link = &mut self.links[index];
        if !link.is_up || self.size.is_some() {
            return;
        }
        let until = now + link.timeout();
        let search = match link.path.search {
            Some(search) if search.until > now => return,
            Some(Search { good, tried, .. }) if tried > good + 1 => Search {
                good,
                bad: tried,
                tried: good.midpoint(tried),
                until,
            },
            None if link.path.next.is_none_or(|next| next <= now) => Search {
                good: HEADERS,
                bad: SIZE_MAX + 1,
                tried: SIZE_MAX,
                until,
            },
            Some(search) => return self.finish_search(now, index, search.good),
            None => return,
        };
        link.path.search = Some(search);
        self.probe(index, search.tried);
    }

    fn probe(&mut self, index: usize, size: u16) {
        let probe = Probe {
            link: self.links[index].settings.number,
            size: size.to_le_bytes(),
            filler: usize::from(size.saturating_sub(28 + 9)),
        };
        self.transmit(index, Body::Probe(probe));
    }

    /// Handles the reply to an MTU probe of this size, and continues the search with a larger
    /// probe.
    fn reply(&mut self, now: Instant, index: usize, size: u16) {
        let link = &mut self.links[index];
        let until = now + link.timeout();
        let Some(search) = &mut link.path.search else {
            return;
        };
        if search.tried != size {
            return;
        }
        (search.good, search.until) = (size, until);
        search.tried = size.midpoint(search.bad);
        let Search { bad, tried, .. } = *search;
        if bad <= size + 1 {
            self.finish_search(now, index, size);
        } else {
            self.probe(index, tried);
        }
    }

    fn finish_search(&mut self, now: Instant, index: usize, size: u16) {
        self.links[index].path = Path {
            size: Some(size),
            search: None,
            next: Some(now + self.measured_every),
        };
        self.update_payload();
    }

    /// Restarts the measurement of all paths.
    fn restart_measurement(&mut self) {
        for link in self.links.iter_mut().filter(|link| link.is_up) {
            link.path = Path::default();
        }
        self.update_payload();
    }

    /// Sets the fragment size for all messages according to the path with the smallest packets.
    fn update_payload(&mut self) {
        let up = self.links.iter().filter(|link| link.is_up);
        let sizes = up.map(|link| self.size.or(link.path.size));
        let payloads = sizes.map(|size| size.map_or(PAYLOAD_MIN, |size| size - HEADERS));
        self.payload = payloads.min().unwrap_or(PAYLOAD_MIN).max(PAYLOAD_MIN);
    }

    fn send(&mut self, to: Target, message: &[u8]) {
        let mut nodes: Vec<NodeId> = self.links.iter().map(|link| link.node).collect();
        nodes.dedup();
        nodes.retain(|&node| to == Target::All || to == Target::Node(node));
        nodes.retain(|&node| self.is_reachable(node));
        if nodes.is_empty() {
            return;
        }
        self.seq = self.seq.checked_add(1).unwrap_or(1);
        // corosync writes the receiver into each frame, and ringwright's knet checks it.
        let mut message = message.to_vec();
        if let (Some(field), Target::Node(node)) = (message.get_mut(9..13), to) {
            field.copy_from_slice(&node.0.to_le_bytes());
        }
        let payload = usize::from(self.payload);
        let fragments = u8::try_from(message.len().div_ceil(payload)).unwrap_or(u8::MAX);
        for node in nodes {
            for index in self.links_to(node) {
                for (fragment, part) in (1..=fragments).zip(message.chunks(payload)) {
                    let data = Data {
                        seq: self.seq,
                        epoch: 0,
                        compression: 0,
                        broadcast: to == Target::All,
                        fragments,
                        fragment: if fragments == 1 { 0 } else { fragment },
                        channel: 0,
                        payload: part,
                    };
                    self.transmit(index, Body::Data(data));
                }
            }
        }
    }

    /// Returns the links that carry the next message to a node.
    fn links_to(&self, node: NodeId) -> Vec<usize> {
        let links = self.links.iter().enumerate();
        let up = links.filter(|(_, link)| link.node == node && link.is_up);
        let mut up: Vec<(usize, u8)> = up
            .map(|(index, link)| (index, link.settings.priority))
            .collect();
        match self.mode {
            LinkMode::Active => {}
            LinkMode::Passive => {
                // Only the first link among those with the highest priority is used.
                up.sort_by_key(|&(_, priority)| std::cmp::Reverse(priority));
                up.truncate(1);
            }
            LinkMode::RoundRobin => {
                let turn = usize::from(self.seq) % up.len().max(1);
                up = up.into_iter().skip(turn).take(1).collect();
            }
        }
        up.into_iter().map(|(index, _)| index).collect()
    }

    fn receive(&mut self, now: Instant, link: u8, from: IpAddr, bytes: &[u8]) {
        let Ok(Packet { node, body }) = Packet::decode(bytes) else {
            return;
        };
        let node = NodeId(node.into());
        let number = match body {
            Body::Ping(ping) | Body::Pong(ping) => ping.link,
            Body::Probe(probe) | Body::Reply(probe) => probe.link,
            _ => link,
        };
        let is_meant = |link: &Link| {
            (link.node, link.settings.number, link.address.ip()) == (node, number, from)
        };
        let Some(index) = self.links.iter().position(is_meant) else {
            return;
        };
        match body {
            Body::Ping(ping) if !self.links[index].is_refused => {
                self.transmit(index, Body::Pong(ping));
            }
            Body::Pong(ping) => {
                let is_back = self.links[index].pong(now, read_clock(ping.time));
                if is_back {
                    self.restart_measurement();
                }
            }
            Body::Probe(probe) => {
                let reply = Probe { filler: 0, ..probe };
                self.transmit(index, Body::Reply(reply));
            }
            Body::Reply(probe) => self.reply(now, index, u16::from_le_bytes(probe.size)),
            // Data from an unreachable node is dropped.
            Body::Data(data) if self.is_reachable(node) => self.reassemble(node, &data),
            _ => {}
        }
    }

    fn reassemble(&mut self, from: NodeId, data: &Data<'_>) {
        let part = Bytes::copy_from_slice(data.payload);
        if data.fragments == 1 {
            let message = part;
            return self.outputs.push_back(Output::Deliver { from, message });
        }
        let key = (from, data.seq);
        if !self.parts.contains_key(&key) && self.parts.len() >= MESSAGES_MAX {
            let first = *self.parts.keys().next().expect("the map is full");
            self.parts.remove(&first);
        }
        let empty = || vec![None; usize::from(data.fragments)];
        let parts = self.parts.entry(key).or_insert_with(empty);
        if let Some(place) = parts.get_mut(usize::from(data.fragment) - 1) {
            *place = Some(part);
        }
        if parts.iter().all(Option::is_some) {
            let whole: Vec<&[u8]> = parts.iter().flatten().map(AsRef::as_ref).collect();
            let message = whole.concat().into();
            self.parts.remove(&key);
            self.outputs.push_back(Output::Deliver { from, message });
        }
    }
}

/// Encodes a time as in pings: seconds and nanoseconds.
fn clock(at: Instant) -> [u8; 16] {
    let nanos = at.as_nanos();
    let [seconds, rest] = [nanos / 1_000_000_000, nanos % 1_000_000_000];
    let mut time = [0; 16];
    time[..8].copy_from_slice(&seconds.to_ne_bytes());
    time[8..].copy_from_slice(&rest.to_ne_bytes());
    time
}

fn read_clock(time: [u8; 16]) -> Instant {
    let number = |bytes: &[u8]| {
        let bytes = bytes.try_into().expect("eight bytes");
        u64::from_ne_bytes(bytes)
    };
    let (seconds, rest) = (number(&time[..8]), number(&time[8..]));
    Instant::from_nanos(seconds.saturating_mul(1_000_000_000).saturating_add(rest))
}
