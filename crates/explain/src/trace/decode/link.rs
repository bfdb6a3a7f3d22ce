//! Link-layer information in a capture: Ethernet addresses, ARP, and ICMP errors.
//!
//! `ringwright explain` uses it to find duplicate addresses, machines that are off, and closed
//! ports.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr};

use etherparse::{ArpOperation, ArpPacketSlice, Icmpv4Slice, IpNumber, LinkSlice};

/// An Ethernet address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Mac(pub [u8; 6]);

impl fmt::Display for Mac {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [first, rest @ ..] = self.0;
        write!(f, "{first:02x}")?;
        rest.iter().try_for_each(|byte| write!(f, ":{byte:02x}"))
    }
}

/// The link addresses of a frame, as far as the capture contains them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Hop {
    /// The source address.
    pub from: Option<Mac>,
    /// The destination address; `None` also for a broadcast or multicast.
    pub to: Option<Mac>,
}

impl Hop {
    pub(super) fn new(link: Option<&LinkSlice<'_>>) -> Self {
        match link {
            Some(LinkSlice::Ethernet2(frame)) => Self {
                from: Some(Mac(frame.source())),
                // A broadcast or multicast address doesn't identify a host.
                to: Some(Mac(frame.destination())).filter(|mac| mac.0[0] & 1 == 0),
            },
            Some(LinkSlice::LinuxSll(frame)) => Self {
                from: frame.sender_address().try_into().ok().map(Mac),
                to: None,
            },
            _ => Self::default(),
        }
    }
}

/// An ARP request or reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Arp {
    /// True for a reply, false for a request.
    pub reply: bool,
    /// True for a broadcast; requests to a known owner are unicast.
    pub to_all: bool,
    /// The sender; 0.0.0.0 in a probe.
    pub from: Ipv4Addr,
    /// The sender's Ethernet address.
    pub mac: Mac,
    /// The target address: in a request, the one that is asked for.
    pub target: Ipv4Addr,
}

impl Arp {
    pub(super) fn new(arp: &ArpPacketSlice<'_>, link: Hop) -> Option<Self> {
        let address = |bytes: &[u8]| <[u8; 4]>::try_from(bytes).ok().map(Ipv4Addr::from);
        Some(Self {
            reply: match arp.operation() {
                ArpOperation::REQUEST => false,
                ArpOperation::REPLY => true,
                _ => return None,
            },
            to_all: link.from.is_some() && link.to.is_none(),
            from: address(arp.sender_protocol_addr())?,
            mac: arp.sender_hw_addr().try_into().ok().map(Mac)?,
            target: address(arp.target_protocol_addr())?,
        })
    }
}

/// An ICMP error for an undeliverable datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Unreachable {
    /// The host that reported it.
    pub by: IpAddr,
    /// True if the host was reached but the port was closed; false if the host was unreachable.
    pub port: bool,
    /// The source of the undeliverable datagram.
    pub from: IpAddr,
    /// Its destination address.
    pub to: IpAddr,
    /// Its destination port.
    pub to_port: u16,
}

impl Unreachable {
    /// Parses "destination unreachable", for a host (1) or port (3), about a UDP datagram whose
    /// headers it contains.
    pub(super) fn of_v4(by: IpAddr, icmp: &Icmpv4Slice<'_>) -> Option<Self> {
        let (3, code @ (1 | 3)) = (icmp.type_u8(), icmp.code_u8()) else {
            return None;
        };
        let inner = icmp.payload();
        let header = usize::from(inner.first()? & 0x0f) * 4;
        let address = |at: usize| {
            let bytes = inner.get(at..at + 4)?;
            Some(IpAddr::from(<[u8; 4]>::try_from(bytes).ok()?))
        };
        if *inner.get(9)? != IpNumber::UDP.0 {
            return None;
        }
        let port = inner.get(header + 2..header + 4)?;
        Some(Self {
            by,
            port: code == 3,
            from: address(12)?,
            to: address(16)?,
            to_port: u16::from_be_bytes(port.try_into().ok()?),
        })
    }
}
