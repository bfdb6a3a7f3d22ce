//! Pings the hosts of other nodes (ICMP and `ICMPv6` echo).

use std::future::pending;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use socket2::{Domain, Protocol, SockRef, Socket, Type};
use tokio::net::UdpSocket;
use tokio::time;

/// Time after the last ping when a raw socket is closed, since the kernel copies all of the host's ICMP packets to it.
const OPEN_TIME: Duration = Duration::from_secs(2);

/// Echo request and reply, RFC 792 and RFC 4443.
const TYPES_V4: (u8, u8) = (8, 0);
const TYPES_V6: (u8, u8) = (128, 129);

#[derive(Debug, Default)]
pub(crate) struct Echo {
    open: Option<Open>,
    /// True if this process may not ping.
    forbidden: bool,
}

#[derive(Debug)]
struct Open {
    /// An ICMP socket; tokio's calls are the same for both.
    socket: UdpSocket,
    /// True for a raw socket, which also receives other ICMP packets.
    raw: bool,
    last: time::Instant,
}

impl Echo {
    /// Pings a host once. Does nothing if this process may not ping.
    pub(crate) fn ping(&mut self, own: IpAddr, host: IpAddr) {
        if self.open.is_none() && !self.forbidden {
            self.open = Open::new(own).ok();
            self.forbidden = self.open.is_none();
        }
        let Some(open) = &mut self.open else {
            return;
        };
        open.last = time::Instant::now();
        let request = request(own, id());
        // An unreachable host is treated like one that doesn't answer. Tokio wouldn't send before it has polled a new socket.
        let to = SocketAddr::new(host, 0).into();
        let _ = SockRef::from(&open.socket).send_to(&request, &to);
    }

    /// Waits for a packet.
    pub(crate) async fn ready(&self) {
        match &self.open {
            // The next receive returns the error again.
            Some(open) => open.socket.readable().await.unwrap_or_default(),
            None => pending().await,
        }
    }

    /// Returns the next host that has answered.
    pub(crate) fn answer(&mut self) -> Option<IpAddr> {
        let open = self.open.as_ref()?;
        let mut packet = [0; 128];
        loop {
            match open.socket.try_recv_from(&mut packet) {
                Ok((len, from)) if is_answer(from.ip(), open.raw, &packet[..len]) => {
                    return Some(from.ip());
                }
                Ok(_) if open.last.elapsed() < OPEN_TIME => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return None,
                Ok(_) | Err(_) => {
                    self.open = None;
                    return None;
                }
            }
        }
    }
}

impl Open {
    fn new(own: IpAddr) -> io::Result<Self> {
        let (domain, protocol) = match own {
            IpAddr::V4(_) => (Domain::IPV4, Protocol::ICMPV4),
            IpAddr::V6(_) => (Domain::IPV6, Protocol::ICMPV6),
        };
        // Users in the group range of `net.ipv4.ping_group_range` may ping without a privilege.
        let plain = Socket::new(domain, Type::DGRAM, Some(protocol));
        let raw = plain.is_err();
        let socket = plain.or_else(|_| Socket::new(domain, Type::RAW, Some(protocol)))?;
        socket.set_nonblocking(true)?;
        socket.bind(&SocketAddr::new(own, 0).into())?;
        Ok(Self {
            socket: UdpSocket::from_std(socket.into())?,
            raw,
            last: time::Instant::now(),
        })
    }
}

/// Returns the id that distinguishes this process's pings from those of other programs.
fn id() -> u16 {
    let [_, _, high, low] = std::process::id().to_be_bytes();
    u16::from_be_bytes([high, low])
}

/// Returns an echo request without data. For IPv6, the kernel fills in the checksum.
fn request(own: IpAddr, id: u16) -> [u8; 8] {
    let (kind, _) = if own.is_ipv4() { TYPES_V4 } else { TYPES_V6 };
    let sum = u32::from(kind) << 8;
    let sum = sum + u32::from(id);
    let [_, _, high, low] = (!((sum & 0xffff) + (sum >> 16))).to_be_bytes();
    let [id_high, id_low] = id.to_be_bytes();
    [kind, 0, high, low, id_high, id_low, 0, 0]
}

/// Returns true if a packet answers a ping of this process. Only raw IPv4 sockets include the IP header.
fn is_answer(from: IpAddr, raw: bool, packet: &[u8]) -> bool {
    let (_, reply) = if from.is_ipv4() { TYPES_V4 } else { TYPES_V6 };
    let header = match packet.first() {
        Some(first) if raw && from.is_ipv4() => usize::from(first & 15) * 4,
        _ => 0,
    };
    match packet.get(header..) {
        Some(&[kind, 0, _, _, high, low, ..]) => {
            kind == reply && (!raw || u16::from_be_bytes([high, low]) == id())
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_has_a_valid_checksum() {
        for id in [0, 1, 0xf7ff, 0xf800, 0xffff] {
            let request = request(IpAddr::from([127, 0, 0, 1]), id);
            let words = request
                .chunks(2)
                .map(|w| u32::from(u16::from_be_bytes([w[0], w[1]])));
            let sum: u32 = words.sum();
            assert_eq!((sum & 0xffff) + (sum >> 16), 0xffff, "{id}");
        }
    }

    #[test]
    fn a_raw_socket_ignores_replies_to_other_processes() {
        let host = IpAddr::from([192, 0, 2, 1]);
        let [high, low] = id().to_be_bytes();
        let mut packet = [0; 28];
        packet[0] = 0x45;
        packet[24] = high;
        packet[25] = low;
        assert!(is_answer(host, true, &packet));
        assert!(is_answer(host, false, &packet[20..]));
        packet[25] = !low;
        assert!(!is_answer(host, true, &packet));
        packet[20] = 8;
        assert!(!is_answer(host, false, &packet[20..]));
        assert!(!is_answer(host, true, &[]));
    }
}
