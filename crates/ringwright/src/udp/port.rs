//! [`Port`], the UDP socket that all transports are built on.
//!
//! It sends and receives several datagrams per system call, reads the ICMP errors about sent datagrams, and counts what it drops. In a
//! simulation, it uses the simulated machine's socket instead.

use std::future::poll_fn;
use std::io;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::os::fd::AsRawFd;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
#[cfg(target_os = "linux")]
use nix::sys::socket::{setsockopt, sockopt};
use quinn_udp::{Transmit, UdpSocketState};
use ringwright_node::Arena;
use socket2::{Domain, Protocol, Socket, Type};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::time;

use super::coalesce::Run;
use super::receiver::Receiver;
use super::refusals;
use crate::host::{self, Endpoint, Report};
use crate::{BATCH_MAX, Counters};

/// Kernel buffer size requested for each direction, the same as corosync's. The kernel limits it to `net.core.rmem_max` and
/// `net.core.wmem_max`.
const KERNEL_BUFFER: usize = 16 * 136_192;

/// Kernel buffer size for each direction that a privileged process gets beyond these limits, the same as libknet's: a token visit may
/// cause a megabyte of traffic.
#[cfg(target_os = "linux")]
const KERNEL_BUFFER_FORCED: usize = 8 << 20;

/// Maximum time that a datagram waits for kernel buffer space before it is dropped.
const SEND_TIME_LIMIT: Duration = Duration::from_millis(20);

/// Maximum number of retries when a call returns an error about another datagram: the kernel reports each error once.
const REPORTS_MAX: usize = 8;

/// Maximum number of calls when discarding datagrams: together they return more than the kernel's buffer holds.
const DRAIN_MAX: usize = 1 << 16;

/// A UDP socket with its receive buffers.
#[derive(Debug)]
pub(crate) struct Port {
    /// The real or simulated socket.
    backing: Backing,
    /// Allocates the copies of received datagrams in larger blocks.
    arena: Arena,
    /// True if datagrams must not be fragmented: those too long for the path are dropped and reported.
    is_unfragmented: bool,
    /// The datagrams that were dropped or not sent.
    pub(crate) counters: Counters,
    /// Number of repeated attempts to send.
    pub(crate) retries: u64,
}

/// The socket behind a [`Port`].
#[derive(Debug)]
enum Backing {
    /// A socket of the real kernel.
    Kernel {
        /// The socket's registration with tokio. It is only watched for input. Otherwise each sent datagram would wake the runtime again
        /// when the kernel frees its buffer.
        socket: AsyncFd<Arc<UdpSocket>>,
        /// The sending side.
        sender: Sender,
        /// The receive buffers.
        receiver: Receiver,
    },
    /// A socket of a simulated machine.
    Simulated(Box<dyn Endpoint>),
}

/// The sending side of a [`Port`], for any thread. The socket stays open as long as this exists.
#[derive(Clone, Debug)]
pub(crate) struct Sender {
    /// The socket.
    socket: Arc<UdpSocket>,
    /// The kernel's support for several datagrams per call.
    offload: Arc<UdpSocketState>,
}

impl Sender {
    /// Returns how many datagrams one call can send: 1 if the kernel or the interface does not support segmentation.
    pub(crate) fn segments_max(&self) -> usize {
        self.offload.max_gso_segments()
    }

    /// Sends datagrams of `segment` bytes each with one call, without waiting.
    pub(crate) fn send(&self, to: SocketAddr, contents: &[u8], segment: usize) -> io::Result<()> {
        let transmit = Transmit {
            destination: to,
            ecn: None,
            contents,
            segment_size: Some(segment),
            src_ip: None,
        };
        self.offload.try_send((&self.socket).into(), &transmit)
    }

    /// Waits for space in the kernel's send buffer.
    async fn writable(&self) -> io::Result<()> {
        let socket = watch(self.socket.try_clone()?, Interest::WRITABLE)?;
        socket.writable().await.map(|_| ())
    }
}

/// Creates a socket without binding it.
pub(crate) fn socket(address: IpAddr) -> io::Result<Socket> {
    let domain = if address.is_ipv4() {
        Domain::IPV4
    } else {
        Domain::IPV6
    };
    let socket = Socket::new(domain, Type::DGRAM, Some(Protocol::UDP))?;
    if address.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    socket.set_recv_buffer_size(KERNEL_BUFFER)?;
    socket.set_send_buffer_size(KERNEL_BUFFER)?;
    socket.set_nonblocking(true)?;
    Ok(socket)
}

impl Port {
    /// Binds a socket for datagrams of any length.
    pub(crate) fn open(address: SocketAddr) -> io::Result<Self> {
        Self::simulated(address, false)
            .unwrap_or_else(|| Self::bind(socket(address.ip())?, address))
    }

    /// Binds a socket of the simulated machine; `None` on a real one.
    fn simulated(address: SocketAddr, is_unfragmented: bool) -> Option<io::Result<Self>> {
        let endpoint = host::simulated()?.bind(address, !is_unfragmented);
        Some(endpoint.map(|it| Self::over(Backing::Simulated(it), is_unfragmented)))
    }

    pub(crate) fn bind(socket: Socket, address: SocketAddr) -> io::Result<Self> {
        let offload = enable_offload(&socket, address)?;
        Self::new(socket, address, offload, false)
    }

    /// Binds a socket for datagrams that the network must not fragment, with large kernel buffers if this process may have them.
    pub(crate) fn bind_unfragmented(address: SocketAddr) -> io::Result<Self> {
        if let Some(port) = Self::simulated(address, true) {
            return port;
        }
        let socket = socket(address.ip())?;
        #[cfg(target_os = "linux")]
        {
            // Without the privilege, the normal buffers remain.
            let _ = setsockopt(&socket, sockopt::RcvBufForce, &KERNEL_BUFFER_FORCED);
            let _ = setsockopt(&socket, sockopt::SndBufForce, &KERNEL_BUFFER_FORCED);
        }
        // quinn-udp disables fragmentation on the socket that it is given, which is wanted here.
        let offload = UdpSocketState::new((&socket).into())?;
        Self::new(socket, address, offload, true)
    }

    fn new(
        socket: Socket,
        address: SocketAddr,
        offload: UdpSocketState,
        is_unfragmented: bool,
    ) -> io::Result<Self> {
        let named = |error: io::Error| io::Error::new(error.kind(), format!("{address}: {error}"));
        socket.bind(&address.into()).map_err(named)?;
        refusals::enable(&socket, address.ip())?;
        let (socket, offload) = (Arc::new(socket.into()), Arc::new(offload));
        let backing = Backing::Kernel {
            socket: watch(Arc::clone(&socket), INPUT)?,
            sender: Sender { socket, offload },
            receiver: Receiver::new(),
        };
        Ok(Self::over(backing, is_unfragmented))
    }

    fn over(backing: Backing, is_unfragmented: bool) -> Self {
        Self {
            backing,
            arena: Arena::default(),
            is_unfragmented,
            counters: Counters::default(),
            retries: 0,
        }
    }

    /// Returns the sending side for other threads; `None` in a simulation.
    pub(crate) fn sender(&self) -> Option<&Sender> {
        match &self.backing {
            Backing::Kernel { sender, .. } => Some(sender),
            Backing::Simulated(_) => None,
        }
    }

    /// Returns how many datagrams one call can send.
    pub(crate) fn segments_max(&self) -> usize {
        self.sender().map_or(1, Sender::segments_max)
    }

    /// Sends as much of a run as possible, and counts the rest as unsent.
    pub(crate) async fn send(
        &mut self,
        to: SocketAddr,
        run: &Run<'_, impl Copy>,
    ) -> io::Result<()> {
        let whole = self.try_send(to, run.contents, run.segment).await;
        if run.contents.len() <= run.segment || whole.is_ok() {
            return self.count(to, whole);
        }
        // The kernel fragments a datagram that is too long for the path, but does not split a run into such datagrams: send them
        // one by one.
        let mut datagrams = run.contents.chunks(run.segment);
        while let Some(datagram) = datagrams.next() {
            let sent = self.try_send(to, datagram, run.segment).await;
            if let Err(error) = self.count(to, sent) {
                // Without a route or buffer space, trying the rest would only keep the token waiting.
                self.counters.unsent += datagrams.len() as u64;
                return Err(error);
            }
        }
        Ok(())
    }

    /// Counts a failed send, and adds the address to its error.
    fn count(&mut self, to: SocketAddr, sent: io::Result<()>) -> io::Result<()> {
        match sent {
            Err(error) if !(self.is_unfragmented && refusals::is_too_long(&error)) => {
                self.counters.unsent += 1;
                Err(io::Error::new(error.kind(), format!("to {to}: {error}")))
            }
            // A datagram that was too long isn't counted as an error, because the error queue reports the path's MTU.
            _ => Ok(()),
        }
    }

    /// Sends with one system call. It waits briefly if the buffer is full, and retries if the error is about an earlier datagram.
    async fn try_send(
        &mut self,
        to: SocketAddr,
        contents: &[u8],
        segment: usize,
    ) -> io::Result<()> {
        let sender = match &self.backing {
            Backing::Kernel { sender, .. } => sender,
            Backing::Simulated(endpoint) => {
                endpoint.send(to, contents);
                return Ok(());
            }
        };
        let mut reports = 0;
        loop {
            match sender.send(to, contents, segment) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    time::timeout(SEND_TIME_LIMIT, sender.writable()).await??;
                }
                Err(error) if refusals::is_report(&error) && reports < REPORTS_MAX => reports += 1,
                done => return done,
            }
            self.retries += 1;
        }
    }

    /// Waits for a datagram or an error report.
    pub(crate) async fn ready(&self) -> io::Result<()> {
        match &self.backing {
            Backing::Kernel { socket, .. } => socket.ready(INPUT).await.map(|_| ()),
            Backing::Simulated(endpoint) => poll_fn(|cx| endpoint.poll_ready(cx).map(Ok)).await,
        }
    }

    /// Returns the next address that refused a datagram of this socket.
    pub(crate) fn refused(&self) -> Option<IpAddr> {
        loop {
            if let Report::Refused(address, _) = self.report()? {
                return Some(address.ip());
            }
        }
    }

    /// Returns the next report about a datagram of this socket.
    pub(crate) fn report(&self) -> Option<Report> {
        match &self.backing {
            // An error is reported again by the next receive.
            Backing::Kernel { socket, .. } => socket.try_io(Interest::ERROR, refusals::next).ok(),
            Backing::Simulated(endpoint) => endpoint.report(),
        }
    }

    /// Passes copies of pending datagrams to `take`, as [`Port::receive_in_place`] does.
    pub(crate) fn receive(
        &mut self,
        mut take: impl FnMut(Bytes, SocketAddr) -> bool,
    ) -> io::Result<bool> {
        let mut arena = std::mem::take(&mut self.arena);
        let received = self.receive_in_place(|datagram, from| take(arena.copy(datagram), from));
        self.arena = arena;
        received
    }

    /// Passes pending datagrams of valid frame length to `take`, up to one system call's worth, and counts those that `take`
    /// refuses. Returns true if no more are pending.
    pub(crate) fn receive_in_place(
        &mut self,
        mut take: impl FnMut(&mut [u8], SocketAddr) -> bool,
    ) -> io::Result<bool> {
        let counters = &mut self.counters;
        let (socket, offload, receiver) = match &mut self.backing {
            Backing::Kernel {
                socket,
                sender,
                receiver,
            } => (socket, &sender.offload, receiver),
            Backing::Simulated(endpoint) => {
                let mut count = 0;
                for (from, mut datagram) in
                    std::iter::from_fn(|| endpoint.receive()).take(BATCH_MAX)
                {
                    counters.rejected += u64::from(!take(&mut datagram, from));
                    count += 1;
                }
                return Ok(count < BATCH_MAX);
            }
        };
        let receive = |socket: &Arc<UdpSocket>| {
            let drained =
                receiver.receive(offload, socket.into(), |datagram, from| match datagram {
                    Some(datagram) => counters.rejected += u64::from(!take(datagram, from)),
                    None => counters.too_long += 1,
                })?;
            // Returning `WouldBlock` makes tokio wait for the next datagram without another system call.
            if drained {
                Err(io::ErrorKind::WouldBlock.into())
            } else {
                Ok(())
            }
        };
        match socket.try_io(Interest::READABLE, receive) {
            Ok(()) => Ok(false),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(true),
            Err(error) if refusals::is_report(&error) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Discards all pending datagrams.
    pub(crate) fn drain(&mut self) {
        for _ in 0..DRAIN_MAX {
            // An error is reported again by the next receive.
            if !matches!(self.receive(|_, _| true), Ok(false)) {
                return;
            }
        }
    }
}

/// The readiness that means a datagram or an error report.
const INPUT: Interest = Interest::READABLE.add(Interest::ERROR);

#[expect(
    deprecated,
    reason = "the other constructor is unsafe, for types that change their descriptor; a socket keeps its own"
)]
fn watch<S: AsRawFd>(socket: S, interest: Interest) -> io::Result<AsyncFd<S>> {
    AsyncFd::with_interest(socket, interest)
}

/// Enables receive offload where supported, and determines how much the kernel can segment when sending.
fn enable_offload(socket: &Socket, address: SocketAddr) -> io::Result<UdpSocketState> {
    // quinn-udp disables fragmentation on the socket that it is given, but the tokens of large rings need fragmentation. So it gets a
    // temporary socket.
    let shown = Socket::new(
        Domain::for_address(address),
        Type::DGRAM,
        Some(Protocol::UDP),
    )?;
    let offload = UdpSocketState::new((&shown).into())?;
    // An error is ignored: without receive offload, datagrams simply arrive one by one.
    #[cfg(target_os = "linux")]
    let _ = setsockopt(socket, sockopt::UdpGroSegment, &true);
    Ok(offload)
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[tokio::test]
    async fn both_kinds_of_sockets_report_a_closed_port() {
        let own: SocketAddr = "127.0.0.1:0".parse().unwrap();
        let usual = Port::bind(socket(own.ip()).unwrap(), own);
        for port in [usual, Port::bind_unfragmented(own)] {
            let mut port = port.unwrap();
            let closed = UdpSocket::bind(own).unwrap().local_addr().unwrap();
            let run = Run {
                to: (),
                contents: b"nobody is there",
                segment: 15,
            };
            port.send(closed, &run).await.unwrap();
            let report = loop {
                port.ready().await.unwrap();
                if let Some(report) = port.report() {
                    break report;
                }
            };
            assert_eq!(report, Report::Refused(closed, *b"nobody is there\0"));
        }
    }
}
