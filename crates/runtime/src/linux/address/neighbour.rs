//! The messages of IPv6 neighbour discovery, which is IPv6's counterpart of ARP (RFC 4861, RFC 4862
//! section 5.4).
//!
//! `owner` uses them to find another owner of an address, and `announce` to announce this host as
//! the owner.

use std::io;
use std::net::{Ipv6Addr, SocketAddrV6};

use socket2::{Domain, Protocol, Socket, Type};

use super::arp::Mac;
use super::packet::checksum;

/// The multicast address of all nodes on the link.
const ALL_NODES: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1);

/// Hop limit of all neighbour discovery messages: routers don't forward them, and receivers drop
/// any other value (RFC 4861 section 7.1.2).
const HOP_LIMIT: u8 = 255;
const ICMPV6: u8 = 58;
const SOLICITATION: u8 = 135;
pub(crate) const ADVERTISEMENT: u8 = 136;

/// Opens a raw socket for neighbour discovery; needs `CAP_NET_RAW`.
pub(crate) fn open() -> io::Result<Socket> {
    let socket = Socket::new(Domain::IPV6, Type::RAW, Some(Protocol::ICMPV6))?;
    socket.set_nonblocking(true)?;
    Ok(socket)
}

/// Builds the neighbour solicitation frame for `ip` from an unspecified source address, as used by
/// duplicate address detection.
pub(crate) fn solicitation(mac: Mac, ip: Ipv6Addr) -> Vec<u8> {
    let [.., a, b, c] = ip.octets();
    let group = Ipv6Addr::from([0xff, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0xff, a, b, c]);
    let unspecified = [0; 16];
    let mut message = [&[SOLICITATION, 0, 0, 0, 0, 0, 0, 0][..], &ip.octets()].concat();
    let len = [0, 24];
    let covered = [
        &unspecified[..],
        &group.octets(),
        &[0, 0],
        &len,
        &[0, 0, 0, ICMPV6],
        &message,
    ];
    let sum = checksum(&covered.concat());
    message.splice(2..4, sum.to_be_bytes());
    [
        &[0x33, 0x33, 0xff, a, b, c][..],
        &mac,
        &[0x86, 0xdd, 0x60, 0, 0, 0],
        &len,
        &[ICMPV6, HOP_LIMIT],
        &unspecified,
        &group.octets(),
        &message,
    ]
    .concat()
}

/// Returns `Some` if a neighbour discovery message says that `ip` has an owner, with the owner's
/// MAC if the message contains it.
#[expect(clippy::option_option, reason = "the owner's MAC may be unknown")]
pub(crate) fn owner(message: &[u8], ip: Ipv6Addr) -> Option<Option<Mac>> {
    let is = message.first() == Some(&ADVERTISEMENT) && message.get(8..24)? == ip.octets();
    let option = message
        .get(24..32)
        .filter(|option| option.starts_with(&[2, 1]));
    is.then(|| option.and_then(|bytes| bytes.last_chunk().copied()))
}

/// Builds an advertisement with the override flag, not solicited, and the target's link-layer
/// address as its option. The kernel writes the checksum.
pub(crate) fn advertisement(mac: Mac, ip: Ipv6Addr) -> Vec<u8> {
    let header = [ADVERTISEMENT, 0, 0, 0, 0x20, 0, 0, 0];
    [&header[..], &ip.octets(), &[2, 1], &mac].concat()
}

/// Advertises to all nodes of a link that `ip` is at `mac`. Needs a fresh socket, and fails if this
/// host doesn't have `ip`.
pub(crate) fn advertise(socket: &Socket, link: u32, mac: Mac, ip: Ipv6Addr) -> io::Result<()> {
    socket.set_multicast_if_v6(link)?;
    socket.set_multicast_hops_v6(HOP_LIMIT.into())?;
    socket.bind(&SocketAddrV6::new(ip, 0, 0, link).into())?;
    let all = SocketAddrV6::new(ALL_NODES, 0, 0, link);
    socket.send_to(&advertisement(mac, ip), &all.into())?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAC: Mac = [2, 0, 0, 0, 0, 1];

    #[test]
    fn solicitation_encoding_and_its_answer() {
        let ip = "fd00::56".parse().unwrap();
        let hex: Vec<_> = solicitation(MAC, ip)
            .iter()
            .map(|byte| format!("{byte:02x}"))
            .collect();
        let expected = "3333ff000056 020000000001 86dd 60000000 0018 3a ff \
                        00000000000000000000000000000000 ff0200000000000000000001ff000056 \
                        8700 7cfb 00000000 fd000000000000000000000000000056";
        assert_eq!(hex.concat(), expected.replace(' ', ""));
        let answer = advertisement(MAC, ip);
        assert_eq!(owner(&answer, ip), Some(Some(MAC)));
        assert_eq!(owner(&answer[..24], ip), Some(None));
        assert_eq!(owner(&answer, "fd00::57".parse().unwrap()), None);
        assert_eq!(owner(&answer[..23], ip), None);
    }

    #[test]
    fn advertisement_encoding() {
        let bytes = advertisement(MAC, "fd00::56".parse().unwrap());
        let hex: Vec<_> = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        let expected = "88000000 20000000 fd000000000000000000000000000056 0201 020000000001";
        assert_eq!(hex.concat(), expected.replace(' ', ""));
    }
}
