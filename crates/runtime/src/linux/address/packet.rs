//! Packet sockets, which send and receive whole Ethernet frames on an interface.
//!
//! Floating addresses use them for ARP, for IPv6 probes, and for the packets that renew a lease.
//! Opening one needs `CAP_NET_RAW`.

use std::io::{self, Read};
use std::os::fd::{AsRawFd, OwnedFd};

use nix::ifaddrs::getifaddrs;
use nix::sys::socket::{LinkAddr, bind};
use socket2::{Domain, Protocol, Socket, Type};
use tokio::net::UdpSocket;
use tokio::runtime::Handle;

use super::arp::{Arp, BROADCAST, ETHERTYPE, FRAME_BYTES, Mac};
use crate::linux::bpf::{Field, receive_only};
use crate::linux::worker::ADDRESSES;

/// The hardware type of Ethernet and compatible links.
const ARPHRD_ETHER: u16 = 1;

/// The link-layer address of an interface, used to send frames and to bind sockets.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Hardware {
    /// The address to which a packet socket is bound in order to send on the interface.
    address: LinkAddr,
    pub(crate) mac: Mac,
}

impl Hardware {
    /// Returns the address of the interface `link`; `None` if it has none or isn't Ethernet, where
    /// no announcements are needed.
    pub(crate) async fn look_up(link: &str) -> io::Result<Option<Self>> {
        let link = link.to_owned();
        ADDRESSES.run(move || Self::find(&link)).await
    }

    fn find(link: &str) -> io::Result<Option<Self>> {
        let addresses = getifaddrs()?.filter(|entry| entry.interface_name == link);
        let mut addresses = addresses.filter_map(|entry| entry.address?.as_link_addr().copied());
        Ok(addresses.find_map(|address| {
            let mac = address.addr()?;
            let ethernet = address.hatype() == ARPHRD_ETHER && mac != [0; 6];
            ethernet.then_some(Self { address, mac })
        }))
    }
}

/// Returns the MAC addresses of all interfaces of this host.
pub(crate) fn macs() -> io::Result<Vec<Mac>> {
    let addresses = getifaddrs()?.filter_map(|entry| entry.address);
    let macs = addresses.filter_map(|address| address.as_link_addr()?.addr());
    Ok(macs.collect())
}

/// Opens a socket that sends whole frames to this host itself, and never waits; needs
/// `CAP_NET_RAW`.
pub(crate) fn loopback_sender() -> io::Result<Socket> {
    let mut links = getifaddrs()?.filter_map(|entry| entry.address?.as_link_addr().copied());
    let loopback = links.find(|link| link.hatype() == nix::libc::ARPHRD_LOOPBACK);
    sender(&loopback.ok_or(io::ErrorKind::NotFound)?)
}

fn sender(link: &LinkAddr) -> io::Result<Socket> {
    let socket = Socket::new(Domain::PACKET, Type::RAW, None)?;
    socket.set_nonblocking(true)?;
    bind(socket.as_raw_fd(), link)?;
    Ok(socket)
}

/// Computes the Internet checksum of some bytes (RFC 1071).
pub(crate) fn checksum(bytes: &[u8]) -> u16 {
    let (pairs, odd) = bytes.as_chunks::<2>();
    let last = odd.first().map(|byte| [*byte, 0]);
    let words = pairs.iter().copied().chain(last);
    let sum: u32 = words.map(|pair| u32::from(u16::from_be_bytes(pair))).sum();
    let folded = (sum & 0xffff) + (sum >> 16);
    !u16::try_from((folded & 0xffff) + (folded >> 16)).unwrap_or(0)
}

/// Receives the ARP frames that arrive on one interface.
pub(crate) struct ArpReceiver(PacketSocket);

impl ArpReceiver {
    /// Opens a socket for frames with these fields; needs `CAP_NET_RAW`.
    pub(crate) fn open(link: u32, fields: &[(Field, u32)]) -> io::Result<Self> {
        let protocol = Protocol::from(i32::from(ETHERTYPE.to_be()));
        let mut socket = Socket::new(Domain::PACKET, Type::RAW, Some(protocol))?;
        socket.set_nonblocking(true)?;
        // Binding it to the interface would wait for all CPUs.
        receive_only(&socket, &[&[(Field::Interface, link)], fields].concat())?;
        // Discard what arrived before the filter.
        while socket.read(&mut [0; FRAME_BYTES]).is_ok() {}
        PacketSocket::new(socket).map(Self)
    }

    /// Receives the next frame. Cancel safe.
    pub(crate) async fn receive(&self) -> io::Result<Arp> {
        loop {
            let mut frame = [0; FRAME_BYTES];
            let length = self.0.socket.recv(&mut frame).await?;
            if let Some(arp) = frame.get(..length).and_then(Arp::decode) {
                return Ok(arp);
            }
        }
    }
}

/// A socket for whole frames. The kernel waits for all CPUs, some 10 ms, before it closes one.
pub(crate) struct PacketSocket {
    /// tokio and std don't support packet sockets, but only use `recv` and `send` of a connected
    /// UDP socket here, which work for both.
    socket: UdpSocket,
    /// Dropped after `socket`, so that dropping `socket` doesn't close it.
    _last: CloseInBackground,
}

impl PacketSocket {
    /// Opens a socket that sends on an interface, and receives nothing; needs `CAP_NET_RAW`.
    pub(crate) fn sender(hardware: &Hardware) -> io::Result<Self> {
        Self::new(sender(&hardware.address)?)
    }

    fn new(socket: Socket) -> io::Result<Self> {
        Ok(Self {
            _last: CloseInBackground(Some(socket.try_clone()?.into())),
            socket: UdpSocket::from_std(OwnedFd::from(socket).into())?,
        })
    }

    /// Broadcasts `arp` to all hosts of the network.
    pub(crate) async fn send(&self, arp: &Arp) -> io::Result<()> {
        self.send_to(BROADCAST, arp).await
    }

    /// Sends `arp` to one host.
    pub(crate) async fn send_to(&self, mac: Mac, arp: &Arp) -> io::Result<()> {
        self.send_frame(&arp.encode(mac)).await
    }

    /// Waits until the socket's buffer can take a frame.
    pub(crate) async fn writable(&self) -> io::Result<()> {
        self.socket.writable().await
    }

    /// Broadcasts `arp` at once, or fails.
    pub(crate) fn send_now(&self, arp: &Arp) -> io::Result<()> {
        self.socket.try_send(&arp.encode(BROADCAST)).map(|_| ())
    }

    /// Sends a whole frame.
    pub(crate) async fn send_frame(&self, frame: &[u8]) -> io::Result<()> {
        self.socket.send(frame).await?;
        Ok(())
    }
}

/// Closes a file descriptor on a blocking thread, where nothing waits for it.
struct CloseInBackground(Option<OwnedFd>);

impl Drop for CloseInBackground {
    fn drop(&mut self) {
        let socket = self.0.take();
        if let Ok(runtime) = Handle::try_current() {
            runtime.spawn_blocking(move || drop(socket));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_valid_message_has_checksum_zero() {
        let bytes = [
            0x45, 0, 0, 0x73, 0, 0, 0x40, 0, 0x40, 0x11, 0xc0, 0xa8, 0, 1, 0xc0, 0xa8, 0, 0xc7,
        ];
        let sum = checksum(&bytes);
        assert_eq!(sum, 0xb861);
        assert_eq!(checksum(&[&bytes[..], &sum.to_be_bytes()].concat()), 0);
    }
}
