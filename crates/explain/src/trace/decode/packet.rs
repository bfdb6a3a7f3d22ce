//! Extracts UDP datagrams from link-layer frames, and reassembles IP fragments.
//!
//! It also recognises ARP, ICMP errors and SCTP. The module `capture` calls it for every frame.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use bytes::Bytes;
use etherparse::defrag::IpDefragPool;
use etherparse::{EtherType, IpNumber, NetSlice, SlicedPacket, TransportSlice, UdpSlice};
use pcap_file::DataLink;

use super::link::{Arp, Hop, Unreachable};

/// Timeout for the reassembly of a datagram, as in Linux.
const FRAGMENT_TIMEOUT: Duration = Duration::from_secs(30);
/// Length of a Linux cooked v2 header in bytes; it starts with the two bytes of the ether type.
const SLL2_LEN: usize = 20;

/// The content of a captured frame.
pub(super) enum Content {
    /// A complete UDP datagram.
    Datagram {
        /// The source address and port.
        from: SocketAddr,
        /// The destination address and port.
        to: SocketAddr,
        /// The Ethernet addresses of the frame.
        link: Hop,
        /// The UDP payload.
        payload: Bytes,
    },
    /// An IP fragment that doesn't complete its datagram.
    Fragment,
    /// An SCTP packet.
    Sctp,
    /// An ARP request or reply.
    Arp(Arp),
    /// An ICMP "destination unreachable" about a UDP datagram.
    Unreachable(Unreachable),
    /// Anything else.
    Other,
}

/// The supported link layers.
#[derive(Clone, Copy, Debug)]
enum Link {
    /// Ethernet II.
    Ethernet,
    /// Linux cooked capture v1, as from `tcpdump -i any`.
    LinuxSll,
    /// Linux cooked capture v2.
    LinuxSll2,
    /// Raw IP, without a link-layer header.
    Ip,
}

/// Parses captured frames and reassembles fragments.
#[derive(Debug)]
pub(super) struct Packets {
    /// The link layer of the frames.
    link: Link,
    /// The incomplete datagrams, each with the time at which it was last seen.
    fragments: IpDefragPool<Duration>,
    /// The capture time at which expired fragments were last removed.
    pruned: Duration,
}

impl Packets {
    pub(super) fn new(link: DataLink) -> Result<Self, String> {
        let link = match link {
            DataLink::ETHERNET => Link::Ethernet,
            DataLink::LINUX_SLL => Link::LinuxSll,
            DataLink::LINUX_SLL2 => Link::LinuxSll2,
            DataLink::RAW | DataLink::IPV4 | DataLink::IPV6 => Link::Ip,
            other => {
                return Err(format!(
                    "link type {other:?} is not supported; Ethernet, Linux cooked and raw IP are"
                ));
            }
        };
        Ok(Self {
            link,
            fragments: IpDefragPool::new(),
            pruned: Duration::ZERO,
        })
    }

    /// Parses the next frame; fails if its headers are inconsistent.
    pub(super) fn push(&mut self, time: Duration, frame: &[u8]) -> Result<Content, String> {
        let sliced = self.link.slice(frame)?;
        let link = Hop::new(sliced.link.as_ref());
        let (from, to, fragment, number) = match &sliced.net {
            Some(NetSlice::Ipv4(ip)) => (
                IpAddr::from(ip.header().source_addr()),
                IpAddr::from(ip.header().destination_addr()),
                ip.is_payload_fragmented(),
                ip.payload().ip_number,
            ),
            Some(NetSlice::Ipv6(ip)) => (
                IpAddr::from(ip.header().source_addr()),
                IpAddr::from(ip.header().destination_addr()),
                ip.is_payload_fragmented(),
                ip.payload().ip_number,
            ),
            Some(NetSlice::Arp(arp)) => {
                return Ok(Arp::new(arp, link).map_or(Content::Other, Content::Arp));
            }
            None => return Ok(Content::Other),
        };
        if !fragment {
            return Ok(match &sliced.transport {
                Some(TransportSlice::Udp(udp)) => datagram(from, to, link, udp),
                Some(TransportSlice::Icmpv4(icmp)) => {
                    let error = Unreachable::of_v4(from, icmp);
                    error.map_or(Content::Other, Content::Unreachable)
                }
                _ if number == IpNumber::SCTP => Content::Sctp,
                _ => Content::Other,
            });
        }
        self.prune(time);
        let whole = self
            .fragments
            .process_sliced_packet(&sliced, time, ())
            .map_err(|error| format!("IP fragment: {error}"))?;
        match whole {
            None => Ok(Content::Fragment),
            Some(whole) if whole.ip_number != IpNumber::UDP => Ok(Content::Other),
            Some(whole) => {
                let udp = UdpSlice::from_slice(&whole.payload).map_err(|e| e.to_string())?;
                Ok(datagram(from, to, link, &udp))
            }
        }
    }

    fn prune(&mut self, now: Duration) {
        if now.saturating_sub(self.pruned) > FRAGMENT_TIMEOUT {
            self.pruned = now;
            self.fragments
                .retain(|seen| now.saturating_sub(*seen) <= FRAGMENT_TIMEOUT);
        }
    }
}

impl Link {
    fn slice(self, frame: &[u8]) -> Result<SlicedPacket<'_>, String> {
        match self {
            Self::Ethernet => SlicedPacket::from_ethernet(frame),
            Self::LinuxSll => SlicedPacket::from_linux_sll(frame),
            Self::LinuxSll2 => {
                let short = || "shorter than a Linux cooked header".to_owned();
                let (header, rest) = frame.split_at_checked(SLL2_LEN).ok_or_else(short)?;
                let (ether_type, _) = header.split_first_chunk().ok_or_else(short)?;
                SlicedPacket::from_ether_type(EtherType(u16::from_be_bytes(*ether_type)), rest)
            }
            Self::Ip => SlicedPacket::from_ip(frame),
        }
        .map_err(|error| error.to_string())
    }
}

fn datagram(from: IpAddr, to: IpAddr, link: Hop, udp: &UdpSlice<'_>) -> Content {
    Content::Datagram {
        from: SocketAddr::new(from, udp.source_port()),
        to: SocketAddr::new(to, udp.destination_port()),
        link,
        payload: Bytes::copy_from_slice(udp.payload()),
    }
}
