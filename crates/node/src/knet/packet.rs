//! Packets before encryption.
//!
//! | off | size | field |
//! |---|---|---|
//! | 0 | u8 | version, 1 |
//! | 1 | u8 | type: 0x00 data, 0x81 ping, 0x82 pong, 0x83 MTU probe, 0x84 its reply; ringwright's own, which libknet ignores: 0x86 routes, 0x87 relayed data, 0x88 relayed ping |
//! | 2 | u16 | the node that sends the packet |
//! | 4 | u8 | 0; newer versions of libknet put the highest protocol version here that they support |
//! | 5 | u8 | 0; in data and relayed data, the epoch's high byte |
//! | 6 | | data: seq u16, compression u8, the epoch's low byte, broadcast u8, fragments u8, fragment u8, channel u8, then the message or a part of it |
//! | 6 | | ping, pong: link u8, time 16 bytes, seq u16, timed u8; ringwright's pong then has a number u32 |
//! | 6 | | probe, reply: link u8, size 2 bytes; a probe then has zeros up to the size it tries |
//! | 6 | | routes: link u8, which libknet checks before it looks at the type, number u32, then for each node its id u16, hops u8, payload u16 |
//! | 6 | | relayed data: destination u16, origin u16, hops u8, 0, then as data from offset 6 on |
//! | 6 | | relayed ping: destination u16, origin u16, hops u8, answer u8, time u64, number u32 |
//!
//! Numbers are in network byte order, except for `time` and `size`, which only their sender reads.
//! Epochs and numbers are ringwright's own: libknet sends zeros in these places, and ignores them.

use alloc::vec::Vec;

/// Maximum number of links between two nodes.
pub const LINKS_MAX: usize = 8;
/// The protocol's version.
const VERSION: u8 = 1;
/// Length of the header that all packets share, in bytes.
pub(crate) const HEADER_LEN: usize = 6;
/// Length of a ping and of libknet's pong, in bytes.
pub const PING_LEN: usize = 26;
/// Length of the reply to a probe, in bytes.
pub(crate) const REPLY_LEN: usize = 9;

/// A packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Packet<'a> {
    /// The node that sends this packet; 1 to 65535.
    pub node: u16,
    /// The rest, by type.
    pub body: Body<'a>,
}

/// A packet's contents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Body<'a> {
    /// A message or a fragment of one.
    Data(Data<'a>),
    /// Requests an immediate pong.
    Ping(Ping),
    /// Echoes a ping's contents.
    Pong(Ping),
    /// Tests whether a packet of this size arrives.
    Probe(Probe),
    /// Answers a probe; `filler` is 0.
    Reply(Probe),
    /// Advertises the nodes that the sender reaches.
    Routes(Routes<'a>),
    /// Data that other members forward to a node which its origin can't reach.
    RelayedData(RelayedData<'a>),
    /// A ping or its answer that other members forward.
    RelayedPing(RelayedPing),
}

/// A message or a fragment of one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Data<'a> {
    /// Sequence number over all of the sender's messages, whatever their destination; the same in
    /// all fragments and copies. Never 0.
    pub seq: u16,
    /// Random when the sender starts, and one more whenever `seq` wraps. 0 from libknet.
    pub epoch: u16,
    /// Model with which the whole message is compressed; 0 for none.
    pub compression: u8,
    /// True if the message goes to all nodes. A starting node takes any other message for a token.
    pub broadcast: bool,
    /// Number of fragments, 1 for a whole message.
    pub fragments: u8,
    /// Number of this fragment, from 1; 0 for a whole message.
    pub fragment: u8,
    /// 0 for Totem. Other channels carry the frames of network devices.
    pub channel: u8,
    /// The message or the fragment.
    pub payload: &'a [u8],
}

/// Contents of a ping and of the pong that answers it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ping {
    /// The link's number, 0 to 7, the same at both ends.
    pub link: u8,
    /// When the ping left: seconds and nanoseconds on its sender's monotonic clock, i64 each, in
    /// its sender's byte order.
    pub time: [u8; 16],
    /// Sequence number of the pinging node's last message, 0 before the first.
    pub seq: u16,
    /// False for the extra ping that goes out every 8191 messages.
    pub timed: bool,
    /// In a pong, the latest [`Data::number`] of the node that answers. In a ping, the term of its
    /// sender's [agreed list of nodes](crate::knet::Knet::set_list_term). 0 from libknet.
    pub number: u32,
}

/// Contents of a probe and of its reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Probe {
    /// The link's number, 0 to 7.
    pub link: u8,
    /// Length of the probe's IP packet in bytes, in its sender's byte order.
    pub size: [u8; 2],
    /// Number of padding bytes that follow.
    pub filler: usize,
}

/// The sender's routes to other nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Routes<'a> {
    /// The link's number, 0 to 7.
    pub link: u8,
    /// The advertisement's number for replay protection, from the same counter as [`Data::number`].
    pub number: u32,
    /// Routes, encoded by [`Route::encode`].
    pub routes: &'a [[u8; 5]],
}

/// A route from one node to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Route {
    /// The other node.
    pub node: u16,
    /// The number of hops to the node, where 1 is a direct link; 0 if the node is unreachable.
    pub hops: u8,
    /// Payload bytes that fit into a packet on the whole route.
    pub payload: u16,
}

/// The addresses of a packet that is forwarded by other members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Relaying {
    /// Destination.
    pub to: u16,
    /// The node that sent it.
    pub origin: u16,
    /// Number of members that may still forward it.
    pub hops: u8,
}

/// Data that is forwarded by other members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RelayedData<'a> {
    /// Destination, origin and remaining hops.
    pub relaying: Relaying,
    /// The data as its origin encoded it.
    pub data: Data<'a>,
}

/// A ping or its answer that is forwarded by other members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RelayedPing {
    /// Destination, origin and remaining hops.
    pub relaying: Relaying,
    /// True for the answer.
    pub is_answer: bool,
    /// The clock of the node that asks, in nanoseconds; the answer repeats it.
    pub time: u64,
    /// The latest [`Data::number`] of its origin.
    pub number: u32,
}

/// Why bytes aren't a valid packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Malformed {
    /// The packet ends before its header does.
    Truncated,
    /// A version other than 1; encrypted packets look like this to a node without encryption.
    Version(u8),
    /// An unknown type.
    Type(u8),
    /// The fragment's number exceeds the number of fragments.
    Fragment,
    /// A node id or sequence number is 0.
    Zero,
    /// The link's number is above 7.
    Link(u8),
}

impl<'a> Packet<'a> {
    /// Decodes a packet. Bytes after a packet of fixed length are ignored, and so are the filler's
    /// contents.
    ///
    /// # Errors
    ///
    /// Returns [`Malformed`] if the packet is too short, or has an unknown version or type, or a
    /// field out of range.
    pub fn decode(bytes: &'a [u8]) -> Result<Self, Malformed> {
        let (&[version, kind, high, low, _, epoch], rest) =
            bytes.split_first_chunk().ok_or(Malformed::Truncated)?;
        if version != VERSION {
            return Err(Malformed::Version(version));
        }
        let node = u16::from_be_bytes([high, low]);
        if node == 0 {
            return Err(Malformed::Zero);
        }
        let body = match kind {
            0x00 => Body::Data(Data::decode(epoch, rest)?),
            0x81 => Body::Ping(Ping::decode(rest)?),
            0x82 => Body::Pong(Ping::decode(rest)?),
            0x83 => Body::Probe(Probe::decode(rest)?),
            0x84 => Body::Reply(Probe::decode(rest)?),
            0x86 => Body::Routes(Routes::decode(rest)?),
            0x87 => Body::RelayedData(RelayedData::decode(epoch, rest)?),
            0x88 => Body::RelayedPing(RelayedPing::decode(rest)?),
            _ => return Err(Malformed::Type(kind)),
        };
        Ok(Self { node, body })
    }

    /// Appends the packet's bytes.
    pub fn encode(&self, to: &mut Vec<u8>) {
        let [high, low] = self.node.to_be_bytes();
        let kind = match self.body {
            Body::Data(_) => 0x00,
            Body::Ping(_) => 0x81,
            Body::Pong(_) => 0x82,
            Body::Probe(_) => 0x83,
            Body::Reply(_) => 0x84,
            Body::Routes(_) => 0x86,
            Body::RelayedData(_) => 0x87,
            Body::RelayedPing(_) => 0x88,
        };
        let [epoch, _] = match self.body {
            Body::Data(data) | Body::RelayedData(RelayedData { data, .. }) => {
                data.epoch.to_be_bytes()
            }
            _ => [0; 2],
        };
        to.extend_from_slice(&[VERSION, kind, high, low, 0, epoch]);
        match &self.body {
            Body::Data(data) => data.encode(to),
            Body::Ping(ping) | Body::Pong(ping) => ping.encode(to),
            Body::Probe(probe) | Body::Reply(probe) => probe.encode(to),
            Body::Routes(routes) => {
                to.push(routes.link);
                to.extend_from_slice(&routes.number.to_be_bytes());
                to.extend_from_slice(routes.routes.as_flattened());
            }
            Body::RelayedData(relayed) => relayed.encode(to),
            Body::RelayedPing(ping) => ping.encode(to),
        }
    }
}

impl<'a> Data<'a> {
    /// Returns the message's number, by which replays are recognised: `epoch`, then `seq`. 0 for a
    /// message of libknet.
    #[must_use]
    pub fn number(&self) -> u32 {
        match self.epoch {
            0 => 0,
            epoch => u32::from(epoch) << 16 | u32::from(self.seq),
        }
    }

    fn decode(epoch_high: u8, bytes: &'a [u8]) -> Result<Self, Malformed> {
        let (
            &[
                s0,
                s1,
                compression,
                epoch_low,
                broadcast,
                fragments,
                fragment,
                channel,
            ],
            payload,
        ) = bytes.split_first_chunk().ok_or(Malformed::Truncated)?;
        let seq = u16::from_be_bytes([s0, s1]);
        if seq == 0 {
            return Err(Malformed::Zero);
        }
        // libknet gives a whole message the fragment number 0, and counts real fragments from 1.
        let is_whole = fragments == 1 && fragment <= 1;
        if !is_whole && (fragments < 2 || fragment == 0 || fragment > fragments) {
            return Err(Malformed::Fragment);
        }
        Ok(Self {
            seq,
            epoch: u16::from_be_bytes([epoch_high, epoch_low]),
            compression,
            broadcast: broadcast != 0,
            fragments,
            fragment,
            channel,
            payload,
        })
    }

    fn encode(&self, to: &mut Vec<u8>) {
        let [s0, s1] = self.seq.to_be_bytes();
        let broadcast = u8::from(self.broadcast);
        let [_, epoch_low] = self.epoch.to_be_bytes();
        to.extend_from_slice(&[s0, s1, self.compression, epoch_low, broadcast]);
        to.extend_from_slice(&[self.fragments, self.fragment, self.channel]);
        to.extend_from_slice(self.payload);
    }
}

impl Ping {
    fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let (&[link], rest) = bytes.split_first_chunk().ok_or(Malformed::Truncated)?;
        let (&time, rest) = rest.split_first_chunk().ok_or(Malformed::Truncated)?;
        let (&[s0, s1, timed], rest) = rest.split_first_chunk().ok_or(Malformed::Truncated)?;
        Ok(Self {
            link: check_link(link)?,
            time,
            seq: u16::from_be_bytes([s0, s1]),
            timed: timed != 0,
            number: rest.first_chunk().copied().map_or(0, u32::from_be_bytes),
        })
    }

    fn encode(&self, to: &mut Vec<u8>) {
        to.push(self.link);
        to.extend_from_slice(&self.time);
        to.extend_from_slice(&self.seq.to_be_bytes());
        to.push(u8::from(self.timed));
        // Beside corosync, pings have no number, and so keep exactly libknet's format.
        if self.number != 0 {
            to.extend_from_slice(&self.number.to_be_bytes());
        }
    }
}

impl Probe {
    fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let (&[link, s0, s1], rest) = bytes.split_first_chunk().ok_or(Malformed::Truncated)?;
        Ok(Self {
            link: check_link(link)?,
            size: [s0, s1],
            filler: rest.len(),
        })
    }

    fn encode(&self, to: &mut Vec<u8>) {
        to.push(self.link);
        to.extend_from_slice(&self.size);
        to.resize(to.len() + self.filler, 0);
    }
}

impl<'a> Routes<'a> {
    fn decode(bytes: &'a [u8]) -> Result<Self, Malformed> {
        let (&[link], rest) = bytes.split_first_chunk().ok_or(Malformed::Truncated)?;
        let (&number, rest) = rest.split_first_chunk().ok_or(Malformed::Truncated)?;
        Ok(Self {
            link: check_link(link)?,
            number: u32::from_be_bytes(number),
            routes: rest.as_chunks().0,
        })
    }

    /// Returns the routes.
    pub fn iter(self) -> impl Iterator<Item = Route> + 'a {
        self.routes.iter().map(|&[n0, n1, hops, p0, p1]| Route {
            node: u16::from_be_bytes([n0, n1]),
            hops,
            payload: u16::from_be_bytes([p0, p1]),
        })
    }
}

impl Route {
    /// Encodes the route as in packets.
    pub fn encode(self) -> [u8; 5] {
        let ([n0, n1], [p0, p1]) = (self.node.to_be_bytes(), self.payload.to_be_bytes());
        [n0, n1, self.hops, p0, p1]
    }
}

impl Relaying {
    /// Returns the addresses, the byte after them, and the rest.
    fn decode(bytes: &[u8]) -> Result<(Self, u8, &[u8]), Malformed> {
        let (&[t0, t1, o0, o1, hops, flag], rest) =
            bytes.split_first_chunk().ok_or(Malformed::Truncated)?;
        let (to, origin) = (u16::from_be_bytes([t0, t1]), u16::from_be_bytes([o0, o1]));
        Ok((Self { to, origin, hops }, flag, rest))
    }

    fn encode(self, flag: u8, to: &mut Vec<u8>) {
        to.extend_from_slice(&self.to.to_be_bytes());
        to.extend_from_slice(&self.origin.to_be_bytes());
        to.extend_from_slice(&[self.hops, flag]);
    }
}

impl<'a> RelayedData<'a> {
    fn decode(epoch_high: u8, bytes: &'a [u8]) -> Result<Self, Malformed> {
        let (relaying, _, rest) = Relaying::decode(bytes)?;
        let data = Data::decode(epoch_high, rest)?;
        Ok(Self { relaying, data })
    }

    fn encode(&self, to: &mut Vec<u8>) {
        self.relaying.encode(0, to);
        self.data.encode(to);
    }
}

impl RelayedPing {
    fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let (relaying, answer, rest) = Relaying::decode(bytes)?;
        let (&time, rest) = rest.split_first_chunk().ok_or(Malformed::Truncated)?;
        Ok(Self {
            relaying,
            is_answer: answer != 0,
            time: u64::from_be_bytes(time),
            number: u32::from_be_bytes(*rest.first_chunk().ok_or(Malformed::Truncated)?),
        })
    }

    fn encode(&self, to: &mut Vec<u8>) {
        self.relaying.encode(self.is_answer.into(), to);
        to.extend_from_slice(&self.time.to_be_bytes());
        to.extend_from_slice(&self.number.to_be_bytes());
    }
}

/// Returns a link's number if it is valid.
fn check_link(link: u8) -> Result<u8, Malformed> {
    if usize::from(link) < LINKS_MAX {
        Ok(link)
    } else {
        Err(Malformed::Link(link))
    }
}
