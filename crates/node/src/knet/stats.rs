//! Counters and states for tools: the contents of `stats.knet` and of `corosync-cfgtool -n`.

use core::net::SocketAddr;
use core::time::Duration;

use ringwright_totem::NodeId;

use crate::knet::DropReason;

/// Number and bytes of datagrams.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    /// Number of datagrams.
    pub packets: u64,
    /// Their UDP payload in bytes, encryption included.
    pub bytes: u64,
    /// Datagrams that this host refused to send.
    pub errors: u64,
    /// Repeated attempts to send.
    pub retries: u64,
}

impl Traffic {
    pub(crate) fn add(&mut self, bytes: usize) {
        self.packets += 1;
        self.bytes += bytes as u64;
    }
}

/// The type of a packet, as it is counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PacketType {
    /// A message, a fragment, or a packet for relaying.
    Data,
    /// A ping.
    Ping,
    /// A pong.
    Pong,
    /// A probe of the path's MTU, or its reply.
    Mtu,
}

/// Traffic by type.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TrafficByType {
    /// Messages and fragments.
    pub data: Traffic,
    /// Pings.
    pub ping: Traffic,
    /// Pongs.
    pub pong: Traffic,
    /// Probes of the path's MTU and their replies.
    pub mtu: Traffic,
}

impl TrafficByType {
    pub(crate) fn of(&mut self, kind: PacketType) -> &mut Traffic {
        match kind {
            PacketType::Data => &mut self.data,
            PacketType::Ping => &mut self.ping,
            PacketType::Pong => &mut self.pong,
            PacketType::Mtu => &mut self.mtu,
        }
    }
}

/// Times from pings to their pongs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Latency {
    /// The shortest round trip; zero before the first pong.
    pub min: Duration,
    /// The longest round trip.
    pub max: Duration,
    /// The mean round trip.
    pub mean: Duration,
    /// Number of pongs in the mean, at most the ping precision.
    pub samples: u32,
}

impl Latency {
    pub(crate) fn add(&mut self, time: Duration, precision: u32) {
        self.min = if self.samples == 0 {
            time
        } else {
            self.min.min(time)
        };
        self.max = self.max.max(time);
        self.samples = self.samples.saturating_add(1).min(precision);
        self.mean = (self.mean * (self.samples - 1) + time) / self.samples;
    }
}

/// Counters of a link to a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkStats {
    /// Packets sent.
    pub sent: TrafficByType,
    /// Packets received.
    pub received: TrafficByType,
    /// Times from pings to pongs.
    pub latency: Latency,
    /// Number of times the link came up.
    pub ups: u64,
    /// Number of times the link went down.
    pub downs: u64,
    /// Undecryptable datagrams from the node's address since the link last came up: the node has
    /// another key, cipher or hash.
    pub unreadable: u64,
}

/// State of a link to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LinkStatus {
    /// The node.
    pub node: NodeId,
    /// The link, 0 to 7.
    pub link: u8,
    /// The node's address and port on this link.
    pub address: SocketAddr,
    /// True if the link works.
    pub is_up: bool,
    /// The member that forwards messages to the node, if none of its links works.
    pub relay: Option<NodeId>,
    /// Payload bytes that fit into a packet.
    pub payload: u16,
    /// Counters.
    pub stats: LinkStats,
}

/// Counters of a whole [`Knet`](crate::knet::Knet).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stats {
    /// Messages sent.
    pub sent: u64,
    /// Messages with no path to any of their destinations.
    pub unsent: u64,
    /// Messages delivered.
    pub delivered: u64,
    /// Duplicates of messages that arrived over several paths.
    pub duplicates: u64,
    /// Datagrams resent because their link failed.
    pub resent: u64,
    /// Packets forwarded between other nodes.
    pub forwarded: u64,
    /// Packets that were encrypted or signed. A packet for all nodes counts once.
    pub encrypted: u64,
    /// The bytes that encryption and signatures have added to packets.
    pub encryption_overhead: u64,
    /// Packets decrypted or verified.
    pub decrypted: u64,
    /// Compressed messages received.
    pub compressed: u64,
    /// The size of the compressed messages as they were received, in bytes.
    pub compressed_bytes: u64,
    /// The size of the compressed messages after decompression, in bytes.
    pub expanded_bytes: u64,
    /// Datagrams dropped, one count for each [`DropReason`], in their order.
    pub dropped: [u64; DropReason::KINDS],
}

impl Stats {
    /// Returns the number of datagrams dropped because their sender, or its address, isn't
    /// configured.
    #[must_use]
    pub fn unlisted(&self) -> u64 {
        let kinds = [DropReason::Node, DropReason::Address];
        kinds.iter().map(|kind| self.dropped[kind.index()]).sum()
    }
}
