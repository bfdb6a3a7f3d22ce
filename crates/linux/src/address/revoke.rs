//! Revokes all leases of another host. The host's kernel does this by itself, whatever state the host's process is in.
//!
//! It takes two requests that every kernel answers: an ARP probe for the host's own address, and an echo request to it. Both
//! carry a secret that the members have agreed on. The other host's packet filter rules ([`super::filter`]) revoke the leases
//! before they let the request pass, and write a confirmation into the answer. That proves the revocation, as a kernel without
//! the rules sends a plain answer. Both requests must come from the same network, and neither can be sent without `CAP_NET_RAW`.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};
use std::os::fd::OwnedFd;
use std::time::Duration;

use ringwright_node::manager::ClusterSecret;
use socket2::{Domain, Protocol, Socket, Type};
use tokio::net::UdpSocket;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::arp::{Arp, Mac};
use super::kernel::{self, Place, blocking};
use super::packet::{ArpSocket, Hardware, checksum};
use super::spec::AddressSpec;

/// The code of an echo request with the secret. Kernels answer requests with any code, but unprivileged processes can only send
/// code 0.
pub(super) const ECHO_CODE: u8 = b'r';
/// The confirmation in the answer to a probe: its target address.
pub(super) const ARP_DONE: [u8; 4] = *b"gone";
/// The confirmation in the answer to an echo request, after its header.
pub(super) const ECHO_DONE: [u8; 16] = *b"ringwright: gone";

/// Time to wait for an answer before the host is asked again.
const AGAIN: Duration = Duration::from_millis(20);

/// The secret with which members revoke each other's leases, as encoded in the requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Secret {
    /// In a probe: the sender's address, which is unspecified, and the target's MAC, which receivers ignore.
    pub(super) probe: [u8; 10],
    /// In an echo request, after its header.
    pub(super) echo: [u8; 16],
}

impl Secret {
    /// Returns `None` if the members have no secret.
    pub(crate) fn new(word: ClusterSecret) -> Option<Self> {
        let mut secret = Self {
            probe: [0; 10],
            echo: [0; 16],
        };
        for (bytes, half) in secret.echo.chunks_mut(8).zip(word) {
            bytes.copy_from_slice(&half.to_le_bytes());
        }
        secret.probe[4..].copy_from_slice(&secret.echo[..6]);
        (word != ClusterSecret::default()).then_some(secret)
    }
}

/// Revokes the leases of `host`. Returns its MAC once that is confirmed, or an error if the host can't be asked at all. Cancel
/// safe.
///
/// `nodes` are the addresses of all nodes; the host only obeys those. The secret isn't sent to a host that doesn't answer plain
/// requests: it might receive the secret while its answer is lost, and no host could take over before its leases expire.
pub(crate) async fn revoke(
    host: Ipv4Addr,
    nodes: Vec<Ipv4Addr>,
    secret: Secret,
) -> io::Result<Mac> {
    let here = move || {
        let table = kernel::interfaces()?;
        let place = Place::find(&AddressSpec::new(host.into()), &table)?;
        let own = table.addresses.iter().find_map(|address| match address.ip {
            IpAddr::V4(ip) if nodes.contains(&ip) => Some(ip),
            _ => None,
        });
        let own = own.ok_or(io::Error::from(io::ErrorKind::AddrNotAvailable))?;
        Ok((place, own))
    };
    let (place, own) = blocking(here).await.map_err(io::Error::other)?;
    let Some(hardware) = Hardware::look_up(&place.name)? else {
        return Err(io::ErrorKind::HostUnreachable.into());
    };
    let (arp, echo) = (ArpSocket::open(hardware).await?, Echo::open(own, host)?);
    loop {
        let next = Instant::now() + AGAIN;
        let asked = async {
            arp.send(&Arp::probe(hardware.mac, host)).await?;
            let mac = answer(&arp, hardware.mac, host, [0; 4]).await?;
            echo.ask([0; 16], [0; 16]).await?;
            // Send this to one host only, because all hosts have these rules.
            let request = Arp::probe_with(hardware.mac, host, secret.probe);
            arp.send_to(mac, &request).await?;
            answer(&arp, hardware.mac, host, ARP_DONE).await?;
            echo.ask(secret.echo, ECHO_DONE).await?;
            Ok::<_, io::Error>(mac)
        };
        match timeout_at(next, asked).await {
            Ok(Ok(mac)) => return Ok(mac),
            Ok(Err(error)) if error.kind() == io::ErrorKind::PermissionDenied => return Err(error),
            // There is no carrier, no route or no answer, but that may change.
            Ok(Err(_)) | Err(_) => sleep_until(next).await,
        }
    }
}

/// Waits for the host that answers a probe with this word.
async fn answer(arp: &ArpSocket, mac: Mac, host: Ipv4Addr, word: [u8; 4]) -> io::Result<Mac> {
    loop {
        if let Some(owner) = arp.receive().await?.owner(mac, host, word) {
            return Ok(owner);
        }
    }
}

/// A raw socket for echo requests to one host and its answers (RFC 792).
struct Echo(UdpSocket);

impl Echo {
    fn open(own: Ipv4Addr, host: Ipv4Addr) -> io::Result<Self> {
        let socket = Socket::new(Domain::IPV4, Type::RAW, Some(Protocol::ICMPV4))?;
        socket.set_nonblocking(true)?;
        // The host only obeys requests from nodes that no router has forwarded.
        socket.set_ttl_v4(255)?;
        socket.bind(&SocketAddrV4::new(own, 0).into())?;
        socket.connect(&SocketAddrV4::new(host, 0).into())?;
        // tokio doesn't support raw sockets, but only uses `recv` and `send` of a connected UDP socket here, which work for both.
        Ok(Self(UdpSocket::from_std(OwnedFd::from(socket).into())?))
    }

    /// Sends `word` and waits until it comes back as `done`.
    async fn ask(&self, word: [u8; 16], done: [u8; 16]) -> io::Result<()> {
        const REQUEST: u8 = 8;
        const REPLY: u8 = 0;
        self.0.send(&message(REQUEST, word)).await?;
        let expected = message(REPLY, done);
        loop {
            let mut packet = [0; 128];
            let length = self.0.recv(&mut packet).await?;
            if packet
                .get(..length)
                .is_some_and(|packet| packet.ends_with(&expected))
            {
                return Ok(());
            }
        }
    }
}

/// Builds an ICMP message with its checksum.
fn message(kind: u8, word: [u8; 16]) -> Vec<u8> {
    let mut message = vec![kind, ECHO_CODE, 0, 0, b'r', b'w', 0, 0];
    message.extend(word);
    let sum = checksum(&message);
    message.splice(2..4, sum.to_be_bytes());
    message
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secret_encoding() {
        assert_eq!(Secret::new([0, 0]), None);
        let secret = Secret::new([0x0807_0605_0403_0201, 0x100f_0e0d_0c0b_0a09]).unwrap();
        assert_eq!(secret.probe, [0, 0, 0, 0, 1, 2, 3, 4, 5, 6]);
        assert_eq!(secret.echo[15], 16);
    }
}
