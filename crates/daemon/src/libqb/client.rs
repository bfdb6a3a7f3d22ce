//! The server's end of one client's connection, after the handshake.
//!
//! A connection has two halves, so that the daemon can wait on them separately: [`Requests`]
//! receives requests and sends responses, and [`Events`] queues and sends events. Both work over
//! either transport: ring buffers in shared memory (`ring`), or datagram sockets (`datagram`).

use std::collections::VecDeque;
use std::ffi::OsString;
use std::io;
use std::path::Path;
use std::rc::Rc;

use bytes::Bytes;
use tempfile::TempDir;
use tokio::net::UnixStream;

use crate::libqb::Message;
use crate::libqb::datagram::{DatagramSocket, SocketPair};
use crate::libqb::hello::IpcTransport;
use crate::libqb::ring::{self, Owner, Reader, Writer};
use crate::libqb::service::Service;

/// Maximum number of requests read together.
const BATCH: usize = 64;

/// Maximum memory for the events that wait for a client, in bytes. corosync has no limit. Proxmox
/// VE's file system reads nothing while it sends its database of up to 128 MiB, and up to as much
/// again in indexes.
const BYTES_MAX: usize = 512 << 20;

/// The memory that a queued event is assumed to take in addition to its length, in bytes.
const OVERHEAD: usize = 256;

/// A client counts as far behind once its queued events take more than this many bytes.
const BEHIND: usize = 4 << 20;

/// Files and sockets of a transport, created before the client is accepted.
pub(crate) enum Connection {
    /// Three ring buffers in shared memory.
    Rings {
        /// Written by the client.
        requests: Reader,
        /// The server's responses to the requests.
        responses: Writer,
        /// The server's events, which the client has not asked for one by one.
        events: Writer,
    },
    /// Two datagram sockets.
    Sockets(SocketPair),
}

impl Connection {
    /// Creates files and sockets whose paths begin with `base`.
    pub(crate) fn create(
        transport: IpcTransport,
        base: &Path,
        service: Service,
        owner: Owner,
    ) -> io::Result<Self> {
        let path = |kind: &str| file_name(base, kind, service);
        Ok(match transport {
            IpcTransport::SharedMemory => Self::Rings {
                requests: Reader::create(Path::new(&path("-request-")), owner)?,
                responses: Writer::create(Path::new(&path("-response-")), owner)?,
                events: Writer::create(Path::new(&path("-event-")), owner)?,
            },
            IpcTransport::Socket => {
                Self::Sockets(SocketPair::create(&path("-control-"), &path("-"), owner)?)
            }
        })
    }

    /// Returns the three file or socket names that the handshake's reply tells the client.
    pub(crate) fn names(&self, base: &Path, service: Service) -> [OsString; 3] {
        let kinds = match self {
            Self::Rings { .. } => ["-request-", "-response-", "-event-"],
            Self::Sockets(_) => {
                return [
                    file_name(base, "-control-", service),
                    file_name(base, "-", service),
                    OsString::new(),
                ];
            }
        };
        kinds.map(|kind| file_name(base, kind, service))
    }

    /// Splits the connection into its two halves. The client's `directory` is removed once both
    /// halves have been dropped.
    pub(crate) fn serve(self, stream: UnixStream, directory: TempDir) -> (Requests, Events) {
        let stream = Rc::new(Stream {
            socket: stream,
            _directory: directory,
        });
        let (requests, events) = match self {
            Self::Rings {
                requests,
                responses,
                events,
            } => (
                Incoming::Ring {
                    requests,
                    responses,
                },
                Outgoing::Ring {
                    events,
                    unsignalled: 0,
                },
            ),
            Self::Sockets(SocketPair { requests, events }) => {
                (Incoming::Socket(requests), Outgoing::Socket(events))
            }
        };
        let requests = Requests {
            stream: Rc::clone(&stream),
            transport: requests,
        };
        let events = Events {
            stream,
            transport: events,
            waiting: VecDeque::new(),
            bytes: 0,
        };
        (requests, events)
    }
}

/// Returns the name of one of a connection's files: `base`, `kind` and the service's name, joined.
fn file_name(base: &Path, kind: &str, service: Service) -> OsString {
    let mut name = base.as_os_str().to_owned();
    name.push(kind);
    name.push(service.name());
    name
}

/// The socket that both halves share, and the client's directory.
#[derive(Debug)]
struct Stream {
    /// The socket of the handshake. With shared memory, it then carries one wake-up byte for each
    /// request and each event.
    socket: UnixStream,
    /// The directory with the client's files, which is removed when this is dropped.
    _directory: TempDir,
}

/// The transport for requests and responses.
#[derive(Debug)]
enum Incoming {
    /// Ring buffers in shared memory.
    Ring {
        /// Written by the client.
        requests: Reader,
        /// Written by the server.
        responses: Writer,
    },
    /// One datagram socket for both directions.
    Socket(DatagramSocket),
}

/// The half of a connection that receives the client's requests and sends the responses.
#[derive(Debug)]
pub struct Requests {
    /// The socket on which the client announces requests, and whose end means that the client has
    /// disconnected.
    stream: Rc<Stream>,
    /// Carries the requests and the responses.
    transport: Incoming,
}

impl Requests {
    /// Waits for requests and appends them to `requests`. Cancel safe.
    ///
    /// # Errors
    /// The client has disconnected, or violates the protocol.
    pub async fn recv(&mut self, requests: &mut Vec<Bytes>) -> io::Result<()> {
        match &mut self.transport {
            Incoming::Ring { requests: ring, .. } => {
                // The client sends one byte on the socket for each request that it has put into the
                // ring buffer.
                let announced = read(&self.stream.socket).await?;
                ring.take(announced, requests)
            }
            Incoming::Socket(socket) => {
                // A datagram socket doesn't report that the client is gone, so the handshake's
                // socket is watched too.
                tokio::select! {
                    received = socket.recv(requests) => received,
                    closed = read(&self.stream.socket) => closed.map(drop),
                }
            }
        }
    }

    /// Sends the response to the oldest unanswered request.
    ///
    /// # Errors
    /// The client has disconnected, or doesn't read responses.
    pub fn respond(&mut self, response: &Message) -> io::Result<()> {
        let sent = match &mut self.transport {
            Incoming::Ring { responses, .. } => responses.put([response])? == 1,
            Incoming::Socket(socket) => socket.send(response)?,
        };
        if sent {
            Ok(())
        } else {
            Err(io::ErrorKind::StorageFull.into())
        }
    }
}

/// Reads bytes from the socket and returns their number. The end of the stream is an error: the
/// client has disconnected.
async fn read(socket: &UnixStream) -> io::Result<usize> {
    loop {
        socket.readable().await?;
        match socket.try_read(&mut [0; BATCH]) {
            Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
            Ok(count) => return Ok(count),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            Err(error) => return Err(error),
        }
    }
}

/// The transport for events.
#[derive(Debug)]
enum Outgoing {
    /// A ring buffer in shared memory.
    Ring {
        /// The writing end of the ring buffer.
        events: Writer,
        /// The number of events in the ring buffer for which the client has not been sent a wake-up
        /// byte yet.
        unsignalled: usize,
    },
    /// A datagram socket.
    Socket(DatagramSocket),
}

/// The half of a connection that sends events to the client, and queues those that the client has
/// no space for yet.
#[derive(Debug)]
pub struct Events {
    /// The socket on which the client is sent wake-up bytes.
    stream: Rc<Stream>,
    /// Carries the events.
    transport: Outgoing,
    /// Events that did not fit into the transport yet, oldest first.
    waiting: VecDeque<Message>,
    /// The memory that the events in `waiting` take, in bytes.
    bytes: usize,
}

/// A client's socket whose send buffer is too full for wake-up bytes. Returned by
/// [`Events::blocked`].
#[derive(Debug)]
pub struct BlockedSocket(Rc<Stream>);

impl BlockedSocket {
    /// Waits until the socket is writable. Cancel safe.
    pub async fn writable(&self) -> io::Result<()> {
        self.0.socket.writable().await
    }
}

/// The error for a client that reads too slowly: its queued events would take more than 512 MiB.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Full;

impl Events {
    /// Queues an event; [`Events::flush`] sends it.
    pub fn push(&mut self, event: Message) -> Result<(), Full> {
        if self.bytes + event.len() + OVERHEAD > BYTES_MAX {
            return Err(Full);
        }
        self.bytes += event.len() + OVERHEAD;
        self.waiting.push_back(event);
        Ok(())
    }

    /// Returns the number of queued events.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.waiting.len()
    }

    /// Returns true if the client is far behind: more than 4 MiB are queued.
    #[must_use]
    pub fn is_behind(&self) -> bool {
        self.bytes > BEHIND
    }

    /// Returns the socket to wait for, if its send buffer was too full to wake the client for all
    /// events.
    #[must_use]
    pub fn blocked(&self) -> Option<BlockedSocket> {
        self.is_unsignalled()
            .then(|| BlockedSocket(Rc::clone(&self.stream)))
    }

    /// Returns true if the client hasn't been woken for each event in its ring.
    fn is_unsignalled(&self) -> bool {
        matches!(self.transport, Outgoing::Ring { unsignalled, .. } if unsignalled > 0)
    }

    /// Sends as many queued events as the transport takes; returns true if none is left.
    ///
    /// Clients don't signal when they have read events, so after `false` the caller has to try
    /// again later.
    ///
    /// # Errors
    ///
    /// Fails if the client has disconnected, or violates the protocol.
    pub fn flush(&mut self) -> io::Result<bool> {
        let sent = match &mut self.transport {
            Outgoing::Ring {
                events,
                unsignalled,
            } => {
                let sent = if self.waiting.is_empty() {
                    0
                } else {
                    events.put(&self.waiting)?
                };
                *unsignalled += sent;
                wake(&self.stream.socket, unsignalled)?;
                sent
            }
            Outgoing::Socket(socket) => {
                let mut sent = 0;
                for event in &self.waiting {
                    if !socket.send(event)? {
                        break;
                    }
                    sent += 1;
                }
                sent
            }
        };
        for event in self.waiting.drain(..sent) {
            self.bytes -= event.len() + OVERHEAD;
        }
        // Give back the memory of a queue that had grown while the client was behind.
        if self.waiting.is_empty() {
            self.waiting.shrink_to(BEHIND / OVERHEAD);
        }
        Ok(self.waiting.is_empty() && !self.is_unsignalled())
    }
}

/// Sends the client one wake-up byte for each of `unsignalled` events, and counts `unsignalled`
/// down. Clients expect exactly one byte for each event. Stops early if the socket's buffer is
/// full.
fn wake(socket: &UnixStream, unsignalled: &mut usize) -> io::Result<()> {
    while *unsignalled > 0 {
        let bytes = [0; 1024];
        match socket.try_write(&bytes[..bytes.len().min(*unsignalled)]) {
            Ok(sent) => *unsignalled -= sent,
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

const _: () = assert!(
    crate::libqb::MESSAGE_MAX + 12 < ring::SIZE,
    "the longest message fits"
);
