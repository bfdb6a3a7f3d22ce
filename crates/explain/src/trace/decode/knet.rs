//! Reads the packets of kronosnet (knet) in a capture: it decrypts them, reassembles fragmented
//! messages, and drops duplicates.
//!
//! The module `capture` passes every UDP datagram through here. What comes out is either a Totem
//! frame or a [`Signal`], such as a ping.

mod batch;
mod pings;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Read;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use ringwright_conf::term::Failure;
use ringwright_node::unstable::knet::crypto::{BLOCK_LEN, KEY_LEN_MAX};
use ringwright_node::unstable::knet::packet::{Body, Data, PING_LEN, Packet, Ping, Probe};
use ringwright_node::unstable::knet::{
    DropReason, Hash, Inbox, Key, Opener, Received, Suite, compress,
};
use ringwright_totem::NodeId;
use ringwright_totem::wire::{MAGIC, VERSION};

use super::datagram::{Datagram, KnetHeader};
use super::run;
pub(super) use pings::Direction;
pub use pings::{Gap, PeerState, Pings};

/// The contents of a captured datagram.
#[derive(Clone, Debug)]
pub(super) enum DatagramContent {
    /// A message that knet carried, or a datagram that isn't of knet.
    Datagram(Datagram),
    /// A knet packet that completes no message.
    Signal(Signal),
}

/// A packet of knet that completes no message.
#[derive(Clone, Debug)]
pub struct Signal {
    /// The datagram as captured. Its `carrier` is unknown if it is encrypted.
    pub datagram: Datagram,
    /// The type of the packet.
    pub kind: Kind,
}

/// The kinds of packets that complete no message.
#[derive(Clone, Debug, PartialEq)]
pub enum Kind {
    /// Asks for a pong.
    Ping(Ping),
    /// Answers a ping.
    Pong(Ping),
    /// Tests whether a packet of this length arrives.
    Probe(Probe),
    /// Answers a probe.
    Reply(Probe),
    /// Lists the nodes that the sender reaches; only ringwright's nodes send it.
    Routes,
    /// A ping or its answer that another member forwards; only ringwright's nodes send it.
    RelayedPing,
    /// A fragment of a message that isn't complete yet.
    Fragment,
    /// A duplicate message, from another link or a second capture point.
    Duplicate,
    /// Encrypted, and no key decrypts it.
    Encrypted,
    /// Unreadable data, with the reason.
    Unreadable(String),
}

/// The receiver of a knet message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Receiver {
    /// A node whose id is known from its own packets.
    Node(NodeId),
    /// A node that hasn't sent anything yet.
    Unknown(IpAddr),
}

/// A node's message: sender, receiver, and knet's number for it.
type MessageId = (NodeId, Receiver, u16);

/// After this many consecutive datagrams from a socket that the key doesn't decrypt, it is only
/// tried on every [`MISSES_STEP`]th. That saves time if most datagrams belong to other programs or
/// use another key.
const MISSES_MAX: u32 = 256;
/// See [`MISSES_MAX`].
const MISSES_STEP: u32 = 16;
/// For a host that isn't known to have the key, only this many undecryptable datagrams are searched
/// for a batch of packets.
const SEARCHES_MAX: u32 = 8;

/// Reads packets. Messages are counted once per receiver, even if they arrive on several links.
#[derive(Debug, Default)]
pub(super) struct Reader {
    /// Decrypts packets; `None` without a key.
    opener: Option<Opener>,
    /// The number of datagrams that the key has decrypted.
    opened: u64,
    /// Number of datagrams from a socket since the last one that the key decrypted.
    misses: BTreeMap<SocketAddr, u32>,
    /// The length in bytes of each packet in the last encrypted batch. A batch is several packets
    /// that the kernel passed on as one datagram (segmentation offload).
    batch_packet_len: Option<usize>,
    /// The node that each address belongs to, learnt from its packets.
    nodes: BTreeMap<IpAddr, NodeId>,
    /// For each address, the length in bytes of the HMAC after its unencrypted packets, derived
    /// from its pings.
    tags: BTreeMap<IpAddr, usize>,
    /// The state of reassembly and duplicate detection, by sender and receiver.
    inboxes: BTreeMap<(NodeId, Receiver), Inbox>,
    /// Incomplete messages, and the time and frame of their first fragment.
    unfinished: BTreeMap<MessageId, (Duration, u64)>,
    /// The number of messages reassembled from fragments.
    joined: u64,
}

/// Statistics about the knet packets in a capture.
#[derive(Clone, Debug, Default)]
pub struct KnetStats {
    /// True if a key was given.
    pub has_key: bool,
    /// Cipher and hash, if a key decrypted any datagrams.
    pub suite: Option<Suite>,
    /// Number of messages reassembled from fragments.
    pub joined: u64,
    /// Time and frame of the first fragment of each incomplete message.
    pub unfinished: BTreeSet<(Duration, u64)>,
}

/// Reads a ring's key; the error names the file.
pub fn read_key(path: &Path) -> Result<Key, Failure> {
    let fail = |why: &dyn std::fmt::Display| Failure::new(format!("{}: {why}", path.display()));
    let file = File::open(path).map_err(|error| fail(&error))?;
    let mut bytes = Vec::with_capacity(KEY_LEN_MAX);
    let mut file = file.take(KEY_LEN_MAX as u64);
    file.read_to_end(&mut bytes).map_err(|error| fail(&error))?;
    Key::new(&bytes).map_err(|error| fail(&error))
}

/// Returns the error for a key that decrypts none of the encrypted datagrams.
pub fn wrong_key(path: &Path, encrypted: u64) -> Failure {
    let path = path.display();
    Failure::new(format!(
        "{path} is not the key of this ring: it decrypts none of {encrypted} encrypted datagrams"
    ))
}

impl Reader {
    pub(super) fn new(key: Option<&Key>) -> Self {
        Self {
            opener: key.map(Opener::new),
            ..Self::default()
        }
    }

    pub(super) fn stats(&self) -> KnetStats {
        let opener = self.opener.as_ref().filter(|_| self.opened > 0);
        KnetStats {
            has_key: self.opener.is_some(),
            suite: opener.map(Opener::suite),
            joined: self.joined,
            unfinished: self.unfinished.values().copied().collect(),
        }
    }

    /// Returns the contents of a captured datagram; never empty.
    pub(super) fn read(&mut self, datagram: Datagram) -> Vec<DatagramContent> {
        if is_totem(&datagram.payload) {
            let payloads = run::datagrams(datagram.payload.clone()).into_iter();
            let datagrams = payloads.map(|payload| Datagram {
                payload,
                ..datagram.clone()
            });
            return datagrams.map(DatagramContent::Datagram).collect();
        }
        let (packets, suite) = self.packets(&datagram);
        if packets.is_empty() {
            return vec![if is_encrypted(&datagram) {
                DatagramContent::Signal(Signal {
                    datagram,
                    kind: Kind::Encrypted,
                })
            } else {
                DatagramContent::Datagram(datagram)
            }];
        }
        let packets = packets.iter();
        packets
            .map(|bytes| self.packet(&datagram, suite, bytes))
            .collect()
    }

    /// Returns the packets in a captured datagram, and their encryption; none if it can't be
    /// decrypted, or isn't of knet.
    fn packets(&mut self, datagram: &Datagram) -> (Vec<Bytes>, Suite) {
        let (payload, from) = (&datagram.payload, datagram.from.ip());
        if let Some(opener) = &mut self.opener {
            let misses = self.misses.entry(datagram.from).or_default();
            let is_tried = *misses < MISSES_MAX || misses.is_multiple_of(MISSES_STEP);
            let mut packets = Vec::new();
            if is_tried {
                packets.extend(decrypt_packet(payload, |bytes| opener.open(bytes)));
                // The search is slow, so it soon ends for hosts that aren't known to have the key.
                if packets.is_empty() && (self.nodes.contains_key(&from) || *misses < SEARCHES_MAX)
                {
                    packets = batch::split_encrypted(opener, payload, &mut self.batch_packet_len);
                }
            }
            if !packets.is_empty() {
                *misses = 0;
                self.opened += 1;
                return (packets, opener.suite());
            }
            *misses = misses.saturating_add(1);
        }
        if !batch::is_clear(payload) {
            return (Vec::new(), Suite::CLEAR);
        }
        // Only pings have a fixed length from which the HMAC's length follows; ringwright's pongs
        // are longer.
        let is_ping = payload[1] == 0x81;
        if let Some(tag) = payload.len().checked_sub(PING_LEN).filter(|_| is_ping)
            && Hash::ALL.iter().any(|hash| hash.tag_len() == tag)
        {
            self.tags.insert(from, tag);
        }
        let tag = self.tags.get(&from).copied().unwrap_or(0);
        (batch::clear(payload, tag), Suite::CLEAR)
    }

    /// Decodes one plaintext knet packet of a datagram.
    fn packet(&mut self, datagram: &Datagram, suite: Suite, bytes: &Bytes) -> DatagramContent {
        let signal = |kind, carrier| {
            let datagram = datagram.clone();
            DatagramContent::Signal(Signal {
                datagram: Datagram {
                    carrier,
                    ..datagram
                },
                kind,
            })
        };
        let packet = match Packet::decode(bytes) {
            Ok(packet) => packet,
            Err(error) => {
                let why = format!("malformed knet packet: {error:?}");
                return signal(Kind::Unreadable(why), None);
            }
        };
        let node = NodeId(packet.node.into());
        let carrier = Some(KnetHeader { node, suite });
        self.learn_address(datagram.from.ip(), node);
        let to = datagram.to.ip();
        let receiver = self.nodes.get(&to).copied();
        let receiver = receiver.map_or(Receiver::Unknown(to), Receiver::Node);
        let taken = match packet.body {
            Body::Ping(ping) => {
                self.inboxes.entry((node, receiver)).or_default().ping(ping);
                Err(Kind::Ping(ping))
            }
            Body::Pong(ping) => Err(Kind::Pong(ping)),
            Body::Probe(probe) => Err(Kind::Probe(probe)),
            Body::Reply(probe) => Err(Kind::Reply(probe)),
            Body::Routes(_) => Err(Kind::Routes),
            Body::RelayedPing(_) => Err(Kind::RelayedPing),
            Body::Data(data) => self.message(datagram, node, receiver, &data),
            Body::RelayedData(relayed) => {
                let origin = NodeId(relayed.relaying.origin.into());
                let receiver = Receiver::Node(NodeId(relayed.relaying.to.into()));
                self.message(datagram, origin, receiver, &relayed.data)
            }
        };
        match taken {
            Ok(payload) => DatagramContent::Datagram(Datagram {
                payload,
                carrier,
                ..datagram.clone()
            }),
            Err(kind) => signal(kind, carrier),
        }
    }

    /// Records the address of a node, and assigns it the messages sent to that address before.
    fn learn_address(&mut self, address: IpAddr, node: NodeId) {
        if self.nodes.insert(address, node) == Some(node) {
            return;
        }
        let unknown = Receiver::Unknown(address);
        let senders: Vec<_> = self.nodes.values().copied().collect();
        for sender in senders {
            if let Some(inbox) = self.inboxes.remove(&(sender, unknown)) {
                let known = (sender, Receiver::Node(node));
                self.inboxes.entry(known).or_insert(inbox);
            }
        }
    }

    /// Takes a message or a fragment; returns the message if it is complete and new.
    fn message(
        &mut self,
        datagram: &Datagram,
        from: NodeId,
        to: Receiver,
        data: &Data<'_>,
    ) -> Result<Bytes, Kind> {
        let id = (from, to, data.seq);
        match self.inboxes.entry((from, to)).or_default().take(data) {
            Ok(Received::Message(message)) => {
                if data.fragments > 1 {
                    self.joined += 1;
                    self.unfinished.remove(&id);
                }
                Ok(Bytes::from(message.into_owned()))
            }
            Ok(Received::Fragment) => {
                let first = (datagram.time, datagram.frame);
                self.unfinished.entry(id).or_insert(first);
                Err(Kind::Fragment)
            }
            Ok(Received::Copy) => Err(Kind::Duplicate),
            Err(reason) => Err(Kind::Unreadable(describe(reason))),
        }
    }
}

/// Describes why a message can't be read.
fn describe(reason: DropReason) -> String {
    match reason {
        DropReason::Compression(number) if compress::is_supported(compress::model(number)) => {
            let model = compress::model(number);
            format!("damaged knet message: it doesn't decompress with {model}")
        }
        DropReason::Compression(number) => {
            let model = compress::model(number);
            format!("knet message compressed with {model}, which is not supported")
        }
        DropReason::Misdirected => "knet data of a network device (nozzle)".into(),
        _ => "knet fragment that contradicts the others".into(),
    }
}

/// Returns the packet of an encrypted datagram.
fn decrypt_packet(
    payload: &[u8],
    open: impl FnOnce(&mut [u8]) -> Option<std::ops::Range<usize>>,
) -> Option<Bytes> {
    let mut bytes = payload.to_vec();
    let range = open(&mut bytes)?;
    Some(Bytes::from(bytes).slice(range))
}

/// Returns true if the bytes begin as a Totem frame does, with any byte order.
fn is_totem(payload: &[u8]) -> bool {
    let [low, high] = MAGIC.to_le_bytes();
    payload.starts_with(&[low, high, VERSION]) || payload.starts_with(&[high, low, VERSION])
}

/// Returns true if a datagram looks like encrypted knet: whole blocks after a salt and before an
/// HMAC, between two sockets with the same unprivileged port.
fn is_encrypted(datagram: &Datagram) -> bool {
    let mut hashes = Hash::ALL.into_iter().filter(|&hash| hash != Hash::None);
    let has_blocks = |hash: Hash| {
        let shortest = 2 * BLOCK_LEN + hash.tag_len();
        let blocks = datagram.payload.len().checked_sub(shortest);
        blocks.is_some_and(|rest| rest.is_multiple_of(BLOCK_LEN))
    };
    let port = datagram.to.port();
    let is_wireguard = matches!(datagram.payload[..], [1..=4, 0, 0, 0, ..]);
    !is_wireguard
        && datagram.from.port() == port
        && port >= 1024
        && !datagram.to.ip().is_multicast()
        && hashes.any(has_blocks)
}
