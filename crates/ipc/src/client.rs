//! A client's connection: requests, responses and events.

use std::collections::VecDeque;
use std::ffi::OsString;
use std::io;
use std::path::Path;
use std::rc::Rc;

use bytes::Bytes;
use tempfile::TempDir;
use tokio::net::UnixStream;

use crate::datagram::{DatagramSocket, SocketPair};
use crate::hello::IpcTransport;
use crate::ring::{Owner, Reader, Writer};
use crate::service::Service;
use crate::{Message, ring};

/// Maximum number of requests read together.
const BATCH: usize = 64;

/// Maximum memory for the events that wait for a client, in bytes. corosync has no limit. Proxmox VE's file system reads nothing while
/// it sends its database of up to 128 MiB, and up to as much again in indexes.
const BYTES_MAX: usize = 512 << 20;

/// Memory that a queued event takes besides its length.
const OVERHEAD: usize = 256;

/// A client with this much queued is far behind, in bytes.
const BEHIND: usize = 4 << 20;

/// Files and sockets of a transport, created before the client is accepted.
pub(crate) enum Connection {
    Rings {
        requests: Reader,
        responses: Writer,
        events: Writer,
    },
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
        let path = |kind: &str| named(base, kind, service);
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

    /// Returns the names sent to the client.
    pub(crate) fn names(&self, base: &Path, service: Service) -> [OsString; 3] {
        let kinds = match self {
            Self::Rings { .. } => ["-request-", "-response-", "-event-"],
            Self::Sockets(_) => {
                return [
                    named(base, "-control-", service),
                    named(base, "-", service),
                    OsString::new(),
                ];
            }
        };
        kinds.map(|kind| named(base, kind, service))
    }

    /// Returns both halves of the connection. Dropping the last one removes the directory.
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

fn named(base: &Path, kind: &str, service: Service) -> OsString {
    let mut name = base.as_os_str().to_owned();
    name.push(kind);
    name.push(service.name());
    name
}

/// The socket that both halves share, and the client's directory.
#[derive(Debug)]
struct Stream {
    socket: UnixStream,
    _directory: TempDir,
}

#[derive(Debug)]
enum Incoming {
    Ring { requests: Reader, responses: Writer },
    Socket(DatagramSocket),
}

/// A client's requests, and the responses to them.
#[derive(Debug)]
pub struct Requests {
    stream: Rc<Stream>,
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
                let announced = read(&self.stream.socket).await?;
                ring.take(announced, requests)
            }
            Incoming::Socket(socket) => {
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

/// Reads bytes from the socket and returns their number. The end of the stream is an error: the client has disconnected.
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

#[derive(Debug)]
enum Outgoing {
    Ring {
        events: Writer,
        /// Events that the client has not been woken for.
        unsignalled: usize,
    },
    Socket(DatagramSocket),
}

/// A client's events.
#[derive(Debug)]
pub struct Events {
    stream: Rc<Stream>,
    transport: Outgoing,
    /// Events that didn't fit yet.
    waiting: VecDeque<Message>,
    /// The memory that they take.
    bytes: usize,
}

/// A socket whose send buffer is full.
#[derive(Debug)]
pub struct Blocked(Rc<Stream>);

impl Blocked {
    /// Waits until the socket is writable. Cancel safe.
    pub async fn writable(&self) -> io::Result<()> {
        self.0.socket.writable().await
    }
}

/// The client is too slow: its events take more than 512 MiB.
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

    /// Returns the socket if the client couldn't be woken for all its events yet.
    #[must_use]
    pub fn blocked(&self) -> Option<Blocked> {
        self.is_unsignalled()
            .then(|| Blocked(Rc::clone(&self.stream)))
    }

    /// Returns true if the client hasn't been woken for each event in its ring.
    fn is_unsignalled(&self) -> bool {
        matches!(self.transport, Outgoing::Ring { unsignalled, .. } if unsignalled > 0)
    }

    /// Sends queued events while there is room; returns true if none is left. Clients don't signal when they have made room.
    ///
    /// # Errors
    /// The client has disconnected, or violates the protocol.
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
        if self.waiting.is_empty() {
            self.waiting.shrink_to(BEHIND / OVERHEAD);
        }
        Ok(self.waiting.is_empty() && !self.is_unsignalled())
    }
}

/// Sends exactly one byte for each event, as clients expect.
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
    crate::MESSAGE_MAX + 12 < ring::SIZE,
    "the longest message fits"
);
