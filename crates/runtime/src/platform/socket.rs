//! A real UDP socket, in the portable variant or in Linux's.

use std::io;
use std::net::{IpAddr, SocketAddr};

use quinn_udp::UdpSocketState;
use socket2::{Domain, Protocol, SockRef, Socket, Type};
use tokio::io::Interest;

#[cfg(target_os = "linux")]
use super::linux;
use super::{ICMP_ERRORS, Receiver, TOO_LONG, Variant};
use crate::DATAGRAM_MAX;
use crate::host::Report;

/// Kernel buffer size requested for each direction, the same as corosync's.
const KERNEL_BUFFER: usize = 16 * 136_192;

/// Creates a UDP socket for the IP version of `address`, without binding it.
pub fn unbound(address: IpAddr) -> io::Result<Socket> {
    let domain = Domain::for_address((address, 0).into());
    let socket = Socket::new(domain, Type::DGRAM, Some(Protocol::UDP))?;
    if address.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    Ok(socket)
}

/// Returns true if a call's error may be an ICMP error about another datagram: the call is then
/// retried, and the socket is fine.
pub(crate) fn is_report(error: &io::Error) -> bool {
    error
        .raw_os_error()
        .is_some_and(|code| ICMP_ERRORS.contains(&code))
}

/// Returns true if the host refused to send a datagram because of its length.
pub(crate) fn is_too_long(error: &io::Error) -> bool {
    error.raw_os_error() == Some(TOO_LONG)
}

/// Asks the system not to fragment a socket's datagrams. quinn-udp knows the socket option of each
/// system.
fn forbid_fragments(socket: &Socket) {
    // If the system refuses, as wine 8 does, knet finds a larger MTU than the path has. Long
    // messages then travel as IP fragments.
    if let Err(error) = UdpSocketState::new(socket.into()) {
        tracing::warn!("the socket's datagrams may be fragmented: {error}");
    }
    // On Linux, quinn-udp also lets the kernel join received datagrams, which a plain receive can't
    // split again.
    #[cfg(target_os = "linux")]
    linux::set_receive_offload(socket, false);
}

/// A bound UDP socket on tokio's current runtime. Any thread may send with it.
#[derive(Debug)]
pub(crate) struct KernelSocket {
    registered: Registered,
}

/// A socket that is registered with tokio.
#[derive(Debug)]
enum Registered {
    Portable(tokio::net::UdpSocket),
    #[cfg(target_os = "linux")]
    Linux(linux::Socket),
}

impl KernelSocket {
    /// Configures a bound socket. If `is_unfragmented` is true, the network must not fragment its
    /// datagrams.
    pub(crate) fn new(socket: Socket, is_unfragmented: bool) -> io::Result<Self> {
        socket.set_nonblocking(true)?;
        for set_size in [Socket::set_recv_buffer_size, Socket::set_send_buffer_size] {
            // Linux lowers a size that exceeds its limit, but other systems may refuse that size.
            let mut size = KERNEL_BUFFER;
            while size > DATAGRAM_MAX && set_size(&socket, size).is_err() {
                size /= 2;
            }
        }
        let registered = match Variant::selected()? {
            Variant::Portable => {
                if is_unfragmented {
                    forbid_fragments(&socket);
                }
                Registered::Portable(tokio::net::UdpSocket::from_std(socket.into())?)
            }
            #[cfg(target_os = "linux")]
            Variant::Linux => {
                Registered::Linux(linux::Socket::new(socket.into(), is_unfragmented)?)
            }
        };
        Ok(Self { registered })
    }

    /// Returns true if the socket moves only one datagram with each system call.
    fn is_portable(&self) -> bool {
        matches!(self.registered, Registered::Portable(_))
    }

    /// Returns new buffers for [`Self::receive`].
    pub(crate) fn receiver(&self) -> Receiver {
        Receiver::new(if self.is_portable() {
            1
        } else {
            Receiver::SLOTS_MAX
        })
    }

    /// Returns how many datagrams one call can send: 1 if the kernel or the interface does not
    /// support segmentation.
    pub(crate) fn segments_max(&self) -> usize {
        match &self.registered {
            Registered::Portable(_) => 1,
            #[cfg(target_os = "linux")]
            Registered::Linux(socket) => socket.segments_max(),
        }
    }

    /// Sends up to [`Self::segments_max`] datagrams of `segment` bytes each with one call, without
    /// waiting.
    pub(crate) fn send(&self, to: SocketAddr, contents: &[u8], segment: usize) -> io::Result<()> {
        match &self.registered {
            Registered::Portable(socket) => {
                assert!(contents.len() <= segment, "one datagram for each call");
                // The call bypasses tokio, which wouldn't send before it has polled a new socket.
                SockRef::from(socket)
                    .send_to(contents, &to.into())
                    .map(drop)
            }
            #[cfg(target_os = "linux")]
            Registered::Linux(socket) => socket.send(to, contents, segment),
        }
    }

    /// Waits for space in the kernel's send buffer, and calls `send` until it no longer returns
    /// `WouldBlock`.
    pub(crate) async fn when_writable(&self, send: impl Fn() -> io::Result<()>) -> io::Result<()> {
        match &self.registered {
            Registered::Portable(socket) => socket.async_io(Interest::WRITABLE, send).await,
            #[cfg(target_os = "linux")]
            Registered::Linux(socket) => socket.when_writable(send).await,
        }
    }

    /// Waits for a datagram or an error report.
    pub(crate) async fn ready(&self) -> io::Result<()> {
        match &self.registered {
            Registered::Portable(socket) => socket.readable().await,
            #[cfg(target_os = "linux")]
            Registered::Linux(socket) => socket.ready().await,
        }
    }

    /// Returns the next report about a datagram of this socket. Only Linux says which datagram an
    /// error is about.
    pub(crate) fn report(&self) -> Option<Report> {
        match &self.registered {
            Registered::Portable(_) => None,
            #[cfg(target_os = "linux")]
            Registered::Linux(socket) => socket.report(),
        }
    }

    /// Passes pending datagrams to `take`, up to one system call's worth; `None` stands for a
    /// datagram that is too long. Returns true if no more are pending.
    pub(crate) fn receive(
        &self,
        receiver: &mut Receiver,
        take: impl FnMut(Option<&mut [u8]>, SocketAddr),
    ) -> io::Result<bool> {
        let result = match &self.registered {
            Registered::Portable(socket) => receiver.receive_one(socket, take),
            #[cfg(target_os = "linux")]
            Registered::Linux(socket) => socket.receive(receiver, take),
        };
        match result {
            Ok(()) => Ok(false),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(true),
            // The call has returned an ICMP error about a sent datagram. The socket still works,
            // and datagrams may be waiting behind the error.
            Err(error) if is_report(&error) => Ok(false),
            Err(error) => Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::UdpSocket;

    use super::*;

    /// Returns a socket of each kind, with its address.
    fn both_kinds() -> [(KernelSocket, SocketAddr); 2] {
        [false, true].map(|is_unfragmented| {
            let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
            let own = socket.local_addr().unwrap();
            (
                KernelSocket::new(socket.into(), is_unfragmented).unwrap(),
                own,
            )
        })
    }

    /// Returns an address on which nothing listens.
    fn closed_port() -> SocketAddr {
        UdpSocket::bind("127.0.0.1:0")
            .unwrap()
            .local_addr()
            .unwrap()
    }

    #[tokio::test]
    async fn a_whole_burst_is_received_after_a_datagram_to_a_closed_port() {
        for (socket, own) in both_kinds() {
            socket.send(closed_port(), b"lost", 4).unwrap();
            let peer = UdpSocket::bind("127.0.0.1:0").unwrap();
            for number in 0..40 {
                peer.send_to(&[number], own).unwrap();
            }
            let (mut receiver, mut numbers) = (socket.receiver(), Vec::new());
            while numbers.len() < 40 {
                let ready = tokio::time::timeout(std::time::Duration::from_mins(1), socket.ready());
                ready.await.expect("datagrams are waiting").unwrap();
                socket.report();
                socket
                    .receive(&mut receiver, |datagram, _| {
                        numbers.push(datagram.unwrap()[0]);
                    })
                    .unwrap();
            }
            assert!(numbers.into_iter().eq(0..40));
        }
    }

    #[tokio::test]
    async fn the_linux_variant_reports_a_closed_port() {
        for (socket, _) in both_kinds()
            .iter()
            .filter(|(socket, _)| !socket.is_portable())
        {
            let closed = closed_port();
            socket.send(closed, b"nobody is there", 15).unwrap();
            let report = loop {
                socket.ready().await.unwrap();
                if let Some(report) = socket.report() {
                    break report;
                }
            };
            assert_eq!(report, Report::Refused(closed, *b"nobody is there\0"));
        }
    }
}
