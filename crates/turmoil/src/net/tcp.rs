//! [`TcpListener`] and [`TcpStream`], which hide the boundaries of writes, and reach floating
//! addresses.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use ringwright_faults::Rng;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Sleep, sleep};
use turmoil::ToSocketAddrs;

use super::{bindable, explain_bind, is_process_dead, resolve};
use crate::routes::{self, Reach, Route};

/// The payload of a full segment on Ethernet, in bytes. Only longer writes can be short.
const SEGMENT_LEN: usize = 1460;
/// How many reads and long writes in a thousand have a random limit.
const SHORT_PERMILLE: u32 = 300;
/// The time between two SYNs to a floating address (RFC 6298).
const SYN_INTERVAL: Duration = Duration::from_secs(1);
/// How often a connection to a floating address looks where its packets go.
const RETRANSMIT_INTERVAL: Duration = Duration::from_millis(200);
/// How many bytes a connection takes while its floating address is away.
const UNSENT_MAX: usize = 64 << 10;

/// A simulated TCP listener; see the [module](super).
pub struct TcpListener(turmoil::net::TcpListener);

impl std::fmt::Debug for TcpListener {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "TcpListener({:?})", self.0.local_addr())
    }
}

impl TcpListener {
    /// Listens on a port. The listener gets the connections to all of the host's addresses.
    ///
    /// # Errors
    /// Fails if the port is in use, or the host doesn't have the address now.
    pub async fn bind(address: impl ToSocketAddrs) -> io::Result<Self> {
        let address = bindable(resolve(address).await?);
        let bound = turmoil::net::TcpListener::bind(address).await;
        bound.map(Self).map_err(|error| explain_bind(&error))
    }

    /// Waits for a connection, and returns it with the client's address. Cancel safe.
    ///
    /// # Errors
    /// Never fails in a simulation.
    pub async fn accept(&self) -> io::Result<(TcpStream, SocketAddr)> {
        let (stream, client) = self.0.accept().await?;
        Ok((TcpStream::new(stream, client, false)?, client))
    }

    /// Returns the listener's port, with the wildcard or the loopback address.
    ///
    /// # Errors
    /// Never fails in a simulation.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.0.local_addr()
    }
}

/// A simulated TCP connection; see the [module](super).
#[derive(Debug)]
pub struct TcpStream {
    /// The direction from the peer.
    reader: OwnedReadHalf,
    /// The direction to the peer.
    writer: OwnedWriteHalf,
}

/// The reading half of a [`TcpStream`].
#[derive(Debug)]
pub struct OwnedReadHalf {
    connection: Shared,
    /// Wakes the reader of a connection to a floating address.
    timer: Timer,
}

/// The writing half of a [`TcpStream`]. Dropping it closes this direction.
#[derive(Debug)]
pub struct OwnedWriteHalf {
    connection: Shared,
    /// Wakes the writer of a connection to a floating address.
    timer: Timer,
    /// True after [`TcpStream::into_split`]. Until then, both directions are closed together.
    is_split: bool,
}

impl TcpStream {
    fn new(inner: turmoil::net::TcpStream, peer: SocketAddr, is_routed: bool) -> io::Result<Self> {
        let connection = Shared(Arc::new(Mutex::new(Connection {
            local: inner.local_addr()?,
            inner: Some(inner),
            peer,
            is_routed,
            unsent: Vec::new(),
            has_unsent_fin: false,
            rng: routes::new_rng(),
        })));
        Ok(Self {
            reader: OwnedReadHalf {
                connection: connection.clone(),
                timer: Timer::default(),
            },
            writer: OwnedWriteHalf {
                connection,
                timer: Timer::default(),
                is_split: false,
            },
        })
    }

    /// Connects to a host, or to the holder of a floating address. It waits for any time while no
    /// host answers.
    ///
    /// # Errors
    /// Fails if the name is unknown, or nothing listens on the port.
    pub async fn connect(address: impl ToSocketAddrs) -> io::Result<Self> {
        let peer = resolve(address).await?;
        let address = peer.ip();
        if !routes::is_floating(address) {
            let stream = turmoil::net::TcpStream::connect(peer).await?;
            routes::open(stream.local_addr()?, None);
            return Self::new(stream, peer, false);
        }
        loop {
            let Some(holder) = routes::holder(address) else {
                sleep(SYN_INTERVAL).await;
                continue;
            };
            let moved = async {
                while routes::holder(address) == Some(holder) {
                    sleep(SYN_INTERVAL).await;
                }
            };
            // The address may move while the SYN is unanswered. A real client's next SYN would then
            // reach the new holder.
            tokio::select! {
                biased;
                stream = turmoil::net::TcpStream::connect((holder, peer.port())) => {
                    let stream = stream?;
                    routes::open(stream.local_addr()?, Some(Route { address, holder }));
                    return Self::new(stream, peer, true);
                }
                () = moved => {}
            }
        }
    }

    /// Writes without waiting, and returns the number of bytes that were taken.
    ///
    /// # Errors
    /// Fails with `WouldBlock` if the buffer is full, or if the connection is closed.
    pub fn try_write(&self, bytes: &[u8]) -> io::Result<usize> {
        self.writer.connection.lock().try_write(bytes)
    }

    /// Returns this end's port, with the host's own address.
    ///
    /// # Errors
    /// Never fails in a simulation.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.reader.connection.lock().local)
    }

    /// Returns the other end's address.
    ///
    /// # Errors
    /// Never fails in a simulation.
    pub fn peer_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.reader.connection.lock().peer)
    }

    /// Does nothing, because writes are never delayed.
    ///
    /// # Errors
    /// Never fails in a simulation.
    pub fn set_nodelay(&self, _: bool) -> io::Result<()> {
        Ok(())
    }

    /// Splits the connection, so that two tasks can use it.
    #[must_use]
    pub fn into_split(mut self) -> (OwnedReadHalf, OwnedWriteHalf) {
        self.writer.is_split = true;
        (self.reader, self.writer)
    }
}

/// Wakes a task regularly. Nothing else tells a client that an address has moved.
#[derive(Debug, Default)]
struct Timer(Option<Pin<Box<Sleep>>>);

impl Timer {
    fn arm(&mut self, cx: &mut Context<'_>) {
        let new = || Box::pin(sleep(RETRANSMIT_INTERVAL));
        while self.0.get_or_insert_with(new).as_mut().poll(cx).is_ready() {
            self.0 = None;
        }
    }
}

/// A connection that both halves use.
#[derive(Clone, Debug)]
struct Shared(Arc<Mutex<Connection>>);

impl Shared {
    fn lock(&self) -> MutexGuard<'_, Connection> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// One end of a connection.
#[derive(Debug)]
struct Connection {
    /// turmoil's connection; `None` only while this value is dropped.
    inner: Option<turmoil::net::TcpStream>,
    /// This end's address.
    local: SocketAddr,
    /// The other end's address, as the program knows it.
    peer: SocketAddr,
    /// True for the client of a floating address.
    is_routed: bool,
    /// The bytes that were written while the address was away.
    unsent: Vec<u8>,
    /// True if this direction was closed while the address was away.
    has_unsent_fin: bool,
    /// The source of the lengths of reads and writes.
    rng: Rng,
}

impl Connection {
    fn inner(&mut self) -> Pin<&mut turmoil::net::TcpStream> {
        Pin::new(self.inner.as_mut().expect("it isn't being dropped"))
    }

    /// Sends what has waited for a floating address. Returns false while the address is away.
    fn catch_up(&mut self) -> io::Result<bool> {
        if !self.is_routed {
            return Ok(true);
        }
        if !self.unsent.is_empty() || self.has_unsent_fin {
            routes::transmit(self.local, turmoil::sim_elapsed().unwrap_or_default());
        }
        if routes::reach(self.local).ok_or(io::ErrorKind::ConnectionReset)? != Reach::Peer {
            return Ok(false);
        }
        let unsent = std::mem::take(&mut self.unsent);
        match self.inner().try_write(&unsent) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => self.unsent = unsent,
            result => _ = result?,
        }
        if self.unsent.is_empty() && std::mem::take(&mut self.has_unsent_fin) {
            self.close()?;
        }
        Ok(true)
    }

    /// Returns `len`, or sometimes a number from 1 to `len`, of which each magnitude is as likely.
    fn shorten(&mut self, len: usize) -> usize {
        if len < 2 || !self.rng.chance(SHORT_PERMILLE) {
            return len;
        }
        let most = 2 << self.rng.below(u64::from(len.ilog2()) + 1);
        usize::try_from(self.rng.range(1, most)).map_or(len, |limit| limit.min(len))
    }

    fn poll_read(&mut self, cx: &mut Context<'_>, to: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if !self.catch_up()? {
            return Poll::Pending;
        }
        // The limit is only drawn once there are data, so that idle polls don't change the run.
        ready!(self.inner().poll_peek(cx, &mut ReadBuf::new(&mut [0])))?;
        let limit = self.shorten(to.remaining());
        let mut part = ReadBuf::new(to.initialize_unfilled_to(limit));
        // Each of turmoil's reads returns one write at most. An error recurs in the next call.
        while part.remaining() > 0 {
            let before = part.remaining();
            let _ = self.inner().poll_read(cx, &mut part);
            if part.remaining() == before {
                break;
            }
        }
        let len = part.filled().len();
        to.advance(len);
        Poll::Ready(Ok(()))
    }

    fn try_write(&mut self, mut bytes: &[u8]) -> io::Result<usize> {
        // Destructors of a killed process may write, but a real process would send nothing any
        // more.
        if is_process_dead() {
            return Ok(bytes.len());
        }
        if bytes.len() > SEGMENT_LEN {
            bytes = &bytes[..self.shorten(bytes.len()).max(SEGMENT_LEN)];
        }
        if self.catch_up()? && self.unsent.is_empty() {
            self.inner().try_write(bytes)
        } else if self.has_unsent_fin {
            Err(io::ErrorKind::BrokenPipe.into())
        } else if self.unsent.len() >= UNSENT_MAX {
            Err(io::ErrorKind::WouldBlock.into())
        } else {
            self.unsent.extend(bytes);
            Ok(bytes.len())
        }
    }

    /// Closes the direction to the peer.
    fn close(&mut self) -> io::Result<()> {
        let cx = &mut Context::from_waker(Waker::noop());
        match self.inner().poll_shutdown(cx) {
            Poll::Ready(result) => result,
            Poll::Pending => unreachable!("turmoil closes at once"),
        }
    }

    /// Closes the direction to the peer, now or when the floating address has returned.
    fn shut_down(&mut self) -> io::Result<()> {
        if self.catch_up()? && self.unsent.is_empty() {
            return self.close();
        }
        self.has_unsent_fin = true;
        Ok(())
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        // A former holder doesn't learn that its client has gone, unless the address returns.
        if self.is_routed && !is_process_dead() && !matches!(self.catch_up(), Ok(true)) {
            let (inner, local) = (self.inner.take(), self.local);
            let unsent = std::mem::take(&mut self.unsent);
            ringwright_runtime::host::spawn(async move {
                while routes::reach(local) == Some(Reach::Nobody) {
                    sleep(RETRANSMIT_INTERVAL).await;
                }
                if routes::reach(local) != Some(Reach::Peer) {
                    std::future::pending::<()>().await;
                }
                inner.map(|inner| inner.try_write(&unsent))
            });
        }
    }
}

impl Drop for OwnedWriteHalf {
    fn drop(&mut self) {
        if self.is_split && !is_process_dead() {
            // The direction may be closed already.
            let _ = self.connection.lock().shut_down();
        }
    }
}

impl AsyncRead for OwnedReadHalf {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Self { connection, timer } = self.get_mut();
        let mut connection = connection.lock();
        let result = connection.poll_read(cx, buffer);
        if result.is_pending() && connection.is_routed {
            timer.arm(cx);
        }
        result
    }
}

impl AsyncWrite for OwnedWriteHalf {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let half = self.get_mut();
        let mut connection = half.connection.lock();
        match connection.try_write(bytes) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                if connection.is_routed {
                    half.timer.arm(cx);
                }
                // turmoil's buffer is still full, so this only registers the waker.
                if connection.unsent.is_empty() {
                    return connection.inner().poll_write(cx, bytes);
                }
                Poll::Pending
            }
            result => Poll::Ready(result),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(self.connection.lock().shut_down())
    }
}

impl AsyncRead for TcpStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.reader).poll_read(cx, buffer)
    }
}

impl AsyncWrite for TcpStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.writer).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.writer).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.writer).poll_shutdown(cx)
    }
}
