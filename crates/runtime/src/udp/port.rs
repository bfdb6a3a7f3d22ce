//! [`Port`], the UDP socket that all transports are built on.
//!
//! It sends and receives several datagrams per system call, reads the ICMP errors about sent
//! datagrams, and counts what it drops. In a simulation, it uses the simulated machine's socket
//! instead.

use std::future::poll_fn;
use std::io;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ringwright_totem::Arena;
use socket2::Socket;
use tokio::time;

use super::coalesce::Run;
use crate::host::{self, Endpoint, Report};
use crate::platform::Receiver;
use crate::platform::socket::{KernelSocket, is_report, is_too_long, unbound};
use crate::{BATCH_MAX, Counters};

/// Maximum time that a datagram waits for kernel buffer space before it is dropped.
const SEND_TIME_LIMIT: Duration = Duration::from_millis(20);

/// Maximum number of retries when a call returns an error about another datagram: the kernel
/// reports each error once.
const REPORTS_MAX: usize = 8;

/// Maximum number of calls when discarding datagrams: together they return more than the kernel's
/// buffer holds.
const DRAIN_MAX: usize = 1 << 16;

/// A UDP socket with its receive buffers.
#[derive(Debug)]
pub(crate) struct Port {
    backing: Backing,
    /// Allocates the copies of received datagrams in larger blocks.
    arena: Arena,
    /// True if datagrams must not be fragmented: those too long for the path are dropped and
    /// reported.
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
        /// The socket, which the [`SendThread`](crate::SendThread) shares during a burst.
        socket: Arc<KernelSocket>,
        receiver: Receiver,
    },
    /// A socket of a simulated machine.
    Simulated(Box<dyn Endpoint>),
}

/// Binds a socket, and names the address in an error.
fn bound(socket: Socket, address: SocketAddr) -> io::Result<Socket> {
    let named = |error: io::Error| io::Error::new(error.kind(), format!("{address}: {error}"));
    socket.bind(&address.into()).map_err(named)?;
    Ok(socket)
}

impl Port {
    /// Binds a socket for datagrams of any length.
    pub(crate) fn open(address: SocketAddr) -> io::Result<Self> {
        Self::simulated(address, false)
            .unwrap_or_else(|| Self::bind(unbound(address.ip())?, address))
    }

    /// Binds a socket of the simulated machine; `None` on a real one.
    fn simulated(address: SocketAddr, is_unfragmented: bool) -> Option<io::Result<Self>> {
        let endpoint = host::simulated()?.bind(address, !is_unfragmented);
        Some(endpoint.map(|endpoint| Self::over(Backing::Simulated(endpoint), is_unfragmented)))
    }

    pub(crate) fn bind(socket: Socket, address: SocketAddr) -> io::Result<Self> {
        Self::new(bound(socket, address)?, false)
    }

    /// Binds a socket for datagrams that the network must not fragment, with large kernel buffers
    /// if this process may have them.
    pub(crate) fn bind_unfragmented(address: SocketAddr) -> io::Result<Self> {
        Self::simulated(address, true)
            .unwrap_or_else(|| Self::new(bound(unbound(address.ip())?, address)?, true))
    }

    /// Like [`Port::bind_unfragmented`], with a socket that the program has already bound.
    pub(crate) fn adopt_unfragmented(socket: &UdpSocket) -> io::Result<Self> {
        Self::new(socket.try_clone()?.into(), true)
    }

    fn new(socket: Socket, is_unfragmented: bool) -> io::Result<Self> {
        let socket = Arc::new(KernelSocket::new(socket, is_unfragmented)?);
        let receiver = socket.receiver();
        Ok(Self::over(
            Backing::Kernel { socket, receiver },
            is_unfragmented,
        ))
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
    pub(crate) fn sender(&self) -> Option<&Arc<KernelSocket>> {
        match &self.backing {
            Backing::Kernel { socket, .. } => Some(socket),
            Backing::Simulated(_) => None,
        }
    }

    /// Returns how many datagrams one call can send.
    pub(crate) fn segments_max(&self) -> usize {
        self.sender().map_or(1, |socket| socket.segments_max())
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
        // The kernel fragments a datagram that is too long for the path, but does not split a run
        // into such datagrams: send them one by one.
        let mut datagrams = run.contents.chunks(run.segment);
        while let Some(datagram) = datagrams.next() {
            let sent = self.try_send(to, datagram, run.segment).await;
            if let Err(error) = self.count(to, sent) {
                // Without a route or buffer space, trying the rest would only keep the token
                // waiting.
                self.counters.unsent += datagrams.len() as u64;
                return Err(error);
            }
        }
        Ok(())
    }

    /// Counts a failed send, and adds the address to its error.
    fn count(&mut self, to: SocketAddr, sent: io::Result<()>) -> io::Result<()> {
        match sent {
            Err(error) if !(self.is_unfragmented && is_too_long(&error)) => {
                self.counters.unsent += 1;
                Err(io::Error::new(error.kind(), format!("to {to}: {error}")))
            }
            // A datagram that was too long isn't counted as an error, because knet's search for the
            // path's MTU sends such datagrams.
            _ => Ok(()),
        }
    }

    /// Sends with one system call, which may have to be repeated.
    async fn try_send(
        &mut self,
        to: SocketAddr,
        contents: &[u8],
        segment: usize,
    ) -> io::Result<()> {
        let socket = match &self.backing {
            Backing::Kernel { socket, .. } => socket,
            Backing::Simulated(endpoint) => {
                endpoint.send(to, contents);
                return Ok(());
            }
        };
        let send = || socket.send(to, contents, segment);
        let (mut result, mut reports) = (send(), 0);
        loop {
            result = match result {
                // The kernel's buffer is full. The wait is short, because it holds up the event
                // loop, and the protocol copes with a lost datagram.
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    time::timeout(SEND_TIME_LIMIT, socket.when_writable(send)).await?
                }
                // The kernel reports an ICMP error about an earlier datagram as the error of this
                // call, and hasn't sent anything. Without a retry, one dead peer would cost the
                // other peers their datagrams.
                Err(error) if is_report(&error) && reports < REPORTS_MAX => {
                    reports += 1;
                    send()
                }
                done => return done,
            };
            self.retries += 1;
        }
    }

    /// Waits for a datagram or an error report.
    pub(crate) async fn ready(&self) -> io::Result<()> {
        match &self.backing {
            Backing::Kernel { socket, .. } => socket.ready().await,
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
            Backing::Kernel { socket, .. } => socket.report(),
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

    /// Passes pending datagrams of valid frame length to `take`, up to one system call's worth, and
    /// counts those that `take` refuses. Returns true if no more are pending.
    pub(crate) fn receive_in_place(
        &mut self,
        mut take: impl FnMut(&mut [u8], SocketAddr) -> bool,
    ) -> io::Result<bool> {
        let counters = &mut self.counters;
        match &mut self.backing {
            Backing::Kernel { socket, receiver } => {
                socket.receive(receiver, |datagram, from| match datagram {
                    Some(datagram) => counters.rejected += u64::from(!take(datagram, from)),
                    None => counters.too_long += 1,
                })
            }
            Backing::Simulated(endpoint) => {
                let mut count = 0;
                for (from, mut datagram) in
                    std::iter::from_fn(|| endpoint.receive()).take(BATCH_MAX)
                {
                    counters.rejected += u64::from(!take(&mut datagram, from));
                    count += 1;
                }
                Ok(count < BATCH_MAX)
            }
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
