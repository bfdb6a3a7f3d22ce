//! The transport without shared memory: one datagram for each message, between sockets with
//! abstract names.
//!
//! | socket | bound by the server | its peer, bound by the client |
//! |---|---|---|
//! | requests and responses | `PREFIX-request` | `PREFIX-response` |
//! | events | `PREFIX-event-tx` | `PREFIX-event` |
//!
//! A control file of 24 bytes has the number of queued messages and flow control, i32 each, for
//! requests, responses and events. Only its flow control matters to clients, and stays 0.

use std::ffi::OsString;
use std::io;
use std::os::unix::net::{SocketAddr, UnixDatagram as StdDatagram};
use std::path::Path;

use bytes::Bytes;
use nix::sys::socket::setsockopt;
use nix::sys::socket::sockopt::SndBuf;
use tokio::net::UnixDatagram;

use crate::libqb::ring::{Owner, create};
use crate::libqb::service::abstract_address;
use crate::libqb::{MESSAGE_MAX, Message};

/// The length of the control file in bytes.
const CONTROL_LEN: usize = 24;

/// The sockets of a connection.
#[derive(Debug)]
pub(crate) struct SocketPair {
    /// Receives requests and sends responses.
    pub(crate) requests: DatagramSocket,
    /// Sends events.
    pub(crate) events: DatagramSocket,
}

impl SocketPair {
    /// Creates the control file for `owner`, and binds both sockets under names that begin with
    /// `prefix`.
    pub(crate) fn create(control: &OsString, prefix: &OsString, owner: Owner) -> io::Result<Self> {
        create(Path::new(control), CONTROL_LEN, owner)?;
        Ok(Self {
            requests: DatagramSocket::bind(prefix, "-request", "-response")?,
            events: DatagramSocket::bind(prefix, "-event-tx", "-event")?,
        })
    }
}

/// A datagram socket whose peer may not be bound yet.
#[derive(Debug)]
pub(crate) struct DatagramSocket {
    /// The server's socket.
    socket: UnixDatagram,
    /// A second handle of the socket, and the client's address, until the socket is connected to
    /// the client.
    unconnected: Option<(StdDatagram, SocketAddr)>,
}

impl DatagramSocket {
    /// Binds the name `prefix` + `own`. The client will bind `prefix` + `peer`.
    fn bind(prefix: &OsString, own: &str, peer: &str) -> io::Result<Self> {
        let address = |suffix: &str| {
            abstract_address(&[prefix.as_encoded_bytes(), suffix.as_bytes()].concat())
        };
        let socket = StdDatagram::bind_addr(&address(own)?)?;
        socket.set_nonblocking(true)?;
        setsockopt(&socket, SndBuf, &MESSAGE_MAX)?;
        Ok(Self {
            unconnected: Some((socket.try_clone()?, address(peer)?)),
            socket: UnixDatagram::from_std(socket)?,
        })
    }

    /// Waits for a message and appends it to `messages`. Cancel safe.
    pub(crate) async fn recv(&self, messages: &mut Vec<Bytes>) -> io::Result<()> {
        let mut buffer = vec![0; MESSAGE_MAX];
        let len = self.socket.recv(&mut buffer).await?;
        messages.push(Bytes::copy_from_slice(&buffer[..len]));
        Ok(())
    }

    /// Sends a message; returns false if the buffer is full, or the client hasn't bound its socket
    /// yet.
    pub(crate) fn send(&mut self, message: &Message) -> io::Result<bool> {
        // The client binds its socket only after the handshake, so the server connects when it
        // first sends.
        if let Some((socket, address)) = &self.unconnected {
            match socket.connect_addr(address) {
                Ok(()) => self.unconnected = None,
                Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => return Ok(false),
                Err(error) => return Err(error),
            }
        }
        let bytes = [message.head(), message.body()].concat();
        match self.socket.try_send(&bytes) {
            Ok(_) => Ok(true),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(false),
            Err(error) => Err(error),
        }
    }
}
