//! Pings the hosts of other nodes, with ICMP or `ICMPv6` echo requests.
//!
//! The failure detector asks for these pings. A host that answers while its node is silent has a
//! slow or paused process, and gets more time than a host that is dead or cut off.

use std::future::poll_fn;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use socket2::{Domain, Protocol, SockRef, Socket, Type};
use tokio::net::UdpSocket;
use tokio::time;

use super::tcp_probe::TcpProbes;
use crate::host::{self, Endpoint};

/// A raw socket is closed when it receives an unrelated packet this long after the last ping,
/// because the kernel copies all of the host's ICMP packets to it.
const OPEN_TIME: Duration = Duration::from_secs(2);

/// The ICMP types of an echo request and of its reply (RFC 792).
const TYPES_V4: (u8, u8) = (8, 0);
/// The `ICMPv6` types of an echo request and of its reply (RFC 4443).
const TYPES_V6: (u8, u8) = (128, 129);

/// Pings other hosts from one local address.
#[derive(Debug, Default)]
pub(crate) struct Echo {
    /// The ICMP socket, which is opened at the first ping.
    open: Option<OpenSocket>,
    /// True if this process may not ping.
    forbidden: bool,
    /// Probes hosts over TCP if they don't answer pings, or if this process may not ping.
    tcp_probes: TcpProbes,
    /// On a simulated machine, the socket that replaces all of the above.
    simulated: Option<Box<dyn Endpoint>>,
}

/// An open ICMP socket.
#[derive(Debug)]
struct OpenSocket {
    /// The socket. It has tokio's type for UDP sockets, because the calls are the same.
    socket: UdpSocket,
    /// Random data that each ping carries. An attacker who can't see the pings can't forge an
    /// answer.
    cookie: Cookie,
    last: time::Instant,
}

type Cookie = [u8; 8];

impl Echo {
    /// Pings a host once. If this process may not ping, an attempt to connect over TCP stands in
    /// for the ping.
    pub(crate) fn ping(&mut self, own: IpAddr, host: IpAddr) {
        if let Some(machine) = host::simulated() {
            if self.simulated.is_none() {
                self.simulated = machine.bind(SocketAddr::new(own, 0), true).ok();
            }
            if let Some(endpoint) = &self.simulated {
                endpoint.send(SocketAddr::new(host, 0), &[]);
            }
            return;
        }
        if self.open.is_none() && !self.forbidden {
            match OpenSocket::new(own) {
                Ok(open) => self.open = Some(open),
                // Other errors may pass, such as a missing address or too many open files.
                Err(error) => self.forbidden = error.kind() == io::ErrorKind::PermissionDenied,
            }
        }
        let Some(open) = &mut self.open else {
            return self
                .tcp_probes
                .instead_of_ping(own, host, time::Instant::now());
        };
        open.last = time::Instant::now();
        let request = request(own, open.cookie);
        // Errors are ignored, so an unreachable host is treated like a host that doesn't answer.
        // The call bypasses tokio, which wouldn't send before it has polled a new socket.
        let to = SocketAddr::new(host, 0).into();
        let _ = SockRef::from(&open.socket).send_to(&request, &to);
        self.tcp_probes.on_ping(own, host, open.last);
    }

    /// Waits for a packet.
    pub(crate) async fn ready(&self) {
        if let Some(endpoint) = &self.simulated {
            return poll_fn(|cx| endpoint.poll_ready(cx)).await;
        }
        match &self.open {
            // An error is ignored here, because the next receive returns it again.
            Some(open) => tokio::select! {
                biased;
                _ = open.socket.readable() => {}
                () = self.tcp_probes.ready() => {}
            },
            None => self.tcp_probes.ready().await,
        }
    }

    /// Returns the next host that has answered.
    pub(crate) fn answer(&mut self) -> Option<IpAddr> {
        if let Some(endpoint) = &self.simulated {
            return endpoint.receive().map(|(from, _)| from.ip());
        }
        let host = self.reply().or_else(|| self.tcp_probes.answer())?;
        self.tcp_probes.forget(host);
        Some(host)
    }

    /// Returns the sender of the next echo reply.
    fn reply(&mut self) -> Option<IpAddr> {
        let open = self.open.as_ref()?;
        let mut packet = [0; 128];
        loop {
            match open.socket.try_recv_from(&mut packet) {
                Ok((len, from)) if is_answer(from.ip(), open.cookie, &packet[..len]) => {
                    return Some(from.ip());
                }
                // A raw socket gets a copy of each ICMP packet of the host. Such packets are
                // skipped while an answer may still come. Later they close the socket, so that they
                // stop waking the loop.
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

impl OpenSocket {
    fn new(own: IpAddr) -> io::Result<Self> {
        let (domain, protocol) = match own {
            IpAddr::V4(_) => (Domain::IPV4, Protocol::ICMPV4),
            IpAddr::V6(_) => (Domain::IPV6, Protocol::ICMPV6),
        };
        // Users in the group range of `net.ipv4.ping_group_range` may ping without a privilege.
        // Otherwise a raw socket is needed.
        let plain = Socket::new(domain, Type::DGRAM, Some(protocol));
        let socket = plain.or_else(|_| Socket::new(domain, Type::RAW, Some(protocol)))?;
        socket.set_nonblocking(true)?;
        socket.bind(&SocketAddr::new(own, 0).into())?;
        Ok(Self {
            socket: UdpSocket::from_std(socket.into())?,
            cookie: RandomState::new().hash_one(own).to_ne_bytes(),
            last: time::Instant::now(),
        })
    }
}

/// Returns an echo request. For IPv6, the kernel fills in the checksum.
fn request(own: IpAddr, cookie: Cookie) -> [u8; 16] {
    let (kind, _) = if own.is_ipv4() { TYPES_V4 } else { TYPES_V6 };
    let mut request = [0; 16];
    request[0] = kind;
    request[8..].copy_from_slice(&cookie);
    let checksum = !ones_complement_sum(&request);
    request[2..4].copy_from_slice(&checksum.to_be_bytes());
    request
}

/// Returns the sum of 16-bit words in ones' complement (RFC 1071).
fn ones_complement_sum(bytes: &[u8]) -> u16 {
    let words = bytes.as_chunks().0.iter();
    words.fold(0, |sum: u16, &word| {
        let (sum, carry) = sum.overflowing_add(u16::from_be_bytes(word));
        sum + u16::from(carry)
    })
}

/// Returns true if a packet answers a ping with this cookie.
fn is_answer(from: IpAddr, cookie: Cookie, packet: &[u8]) -> bool {
    let (_, reply) = if from.is_ipv4() { TYPES_V4 } else { TYPES_V6 };
    // Raw IPv4 sockets include the IP header, and so do all IPv4 sockets for pings on macOS. The
    // header begins with the version 4, whereas a reply begins with 0.
    let header = match packet.first() {
        Some(first) if first >> 4 == 4 && from.is_ipv4() => usize::from(first & 15) * 4,
        _ => 0,
    };
    let packet = packet.get(header..).unwrap_or_default();
    packet.starts_with(&[reply, 0]) && packet.get(8..) == Some(&cookie)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_has_a_valid_checksum() {
        for byte in [0, 1, 0xf7, 0xf8, 0xff] {
            let request = request(IpAddr::from([127, 0, 0, 1]), [byte; 8]);
            let words = request
                .chunks(2)
                .map(|w| u32::from(u16::from_be_bytes([w[0], w[1]])));
            let sum: u32 = words.sum();
            assert_eq!((sum & 0xffff) + (sum >> 16), 0xffff, "{byte}");
        }
    }

    #[tokio::test]
    async fn pings_resume_after_the_own_address_was_missing() {
        let (missing, own) = (IpAddr::from([192, 0, 2, 1]), IpAddr::from([127, 0, 0, 1]));
        let mut echo = Echo::default();
        echo.ping(missing, own);
        echo.ping(own, own);
        // A process that may not ping gets no socket in either case.
        assert_eq!(echo.open.is_some(), OpenSocket::new(own).is_ok());
    }

    #[test]
    fn only_a_reply_that_repeats_the_cookie_counts() {
        let (host, cookie) = (IpAddr::from([192, 0, 2, 1]), [7; 8]);
        let mut packet = [0; 36];
        packet[0] = 0x45;
        packet[28..].copy_from_slice(&cookie);
        assert!(is_answer(host, cookie, &packet));
        assert!(is_answer(host, cookie, &packet[20..]));
        assert!(!is_answer(host, [8; 8], &packet));
        assert!(!is_answer(host, cookie, &packet[20..28]));
        packet[20] = 8;
        assert!(!is_answer(host, cookie, &packet[20..]));
        assert!(!is_answer(host, cookie, &[]));
    }
}
