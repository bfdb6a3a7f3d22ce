//! Accepts new clients of a service.
//!
//! The daemon binds one [`Listener`] for each service. Each client that connects becomes a
//! [`Handshake`], which the daemon accepts or refuses according to the client's user and group.

use std::os::unix::net::UnixListener as StdListener;
use std::path::Path;
use std::time::Duration;
use std::{fs, io, process};

use tokio::net::{UnixListener, UnixStream};
use tokio::time::timeout;

use crate::libqb::client::{Connection, Events, Requests};
use crate::libqb::hello::{self, HELLO_LEN, IpcTransport, Refusal};
use crate::libqb::ring::Owner;
use crate::libqb::service::{Service, abstract_address};

/// The parent of the clients' directories.
const DIRECTORY: &str = "/dev/shm";
/// Prefix of the clients' directories. Other libqb servers use `qb-` and their process id.
const PREFIX: &str = "qb-ringwright-";

/// How long a client may take to send its hello.
const HELLO_TIMEOUT: Duration = Duration::from_secs(2);

/// The socket of a service in this network namespace.
#[derive(Debug)]
pub struct Listener {
    /// The listening socket, which has the service's name in the abstract namespace.
    listener: UnixListener,
    /// The service that clients of this socket want.
    service: Service,
}

impl Listener {
    /// Binds the socket. Fails with `AddrInUse` if corosync or another daemon is using it.
    ///
    /// # Panics
    /// Panics outside a tokio runtime.
    pub fn bind(service: Service) -> io::Result<Self> {
        let listener = StdListener::bind_addr(&abstract_address(service.name().as_bytes())?)?;
        listener.set_nonblocking(true)?;
        let listener = UnixListener::from_std(listener)?;
        Ok(Self { listener, service })
    }

    /// Returns the service.
    #[must_use]
    pub fn service(&self) -> Service {
        self.service
    }

    /// Waits for the next client. Cancel safe.
    pub async fn accept(&self) -> io::Result<Handshake> {
        let (stream, _) = self.listener.accept().await?;
        Handshake::new(stream, self.service)
    }
}

/// A client that has connected and waits for the server's reply.
#[derive(Debug)]
pub struct Handshake {
    /// The connection to the client.
    stream: UnixStream,
    /// The service that the client has connected to.
    service: Service,
    /// The client's process id, or 0 if the client is in another PID namespace.
    pid: i32,
    /// The client's effective user and group, who will own its files.
    owner: Owner,
}

impl Handshake {
    /// Starts a handshake on a connection that wasn't accepted by a [`Listener`].
    pub fn new(stream: UnixStream, service: Service) -> io::Result<Self> {
        let peer = stream.peer_cred()?;
        Ok(Self {
            service,
            pid: peer.pid().unwrap_or(0),
            owner: Owner {
                uid: peer.uid(),
                gid: peer.gid(),
            },
            stream,
        })
    }

    /// Returns the client's process id, 0 if it is in another namespace.
    #[must_use]
    pub fn pid(&self) -> i32 {
        self.pid
    }

    /// Returns the client's effective user.
    #[must_use]
    pub fn uid(&self) -> u32 {
        self.owner.uid
    }

    /// Returns the client's effective group.
    #[must_use]
    pub fn gid(&self) -> u32 {
        self.owner.gid
    }

    /// Waits up to two seconds for the client's hello.
    pub async fn receive_hello(&self) -> io::Result<()> {
        let mut hello = [0; HELLO_LEN];
        let mut have = 0;
        let reading = async {
            while have < HELLO_LEN {
                self.stream.readable().await?;
                match self.stream.try_read(&mut hello[have..]) {
                    Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
                    Ok(more) => have += more,
                    Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                    Err(error) => return Err(error),
                }
            }
            Ok(())
        };
        timeout(HELLO_TIMEOUT, reading).await??;
        hello::check(&hello).map_err(|why| io::Error::new(io::ErrorKind::InvalidData, why))
    }

    /// Accepts the client: creates the transport's files or sockets, and sends their names.
    pub fn accept(self, transport: IpcTransport) -> io::Result<(Requests, Events)> {
        let prefix = format!("{PREFIX}{}-{}-", process::id(), self.pid);
        let directory = tempfile::Builder::new()
            .prefix(&prefix)
            .tempdir_in(DIRECTORY)?;
        let base = directory.path().join("qb");
        let connection = Connection::create(transport, &base, self.service, self.owner)?;
        // The client gets its directory only now, so that it can't tamper with the files while they
        // are created.
        std::os::unix::fs::chown(directory.path(), Some(self.owner.uid), Some(self.owner.gid))?;
        let names = connection.names(&base, self.service);
        self.reply(&hello::accept(transport, &names))?;
        Ok(connection.serve(self.stream, directory))
    }

    /// Refuses the client.
    pub fn refuse(self, reason: Refusal) {
        // The client may have disconnected.
        let _ = self.reply(&hello::refuse(reason));
    }

    /// Sends the reply in one piece, since clients don't wait for the rest. The buffer of a new
    /// socket is large enough for that.
    fn reply(&self, reply: &[u8]) -> io::Result<()> {
        let sent = self.stream.try_write(reply)?;
        if sent < reply.len() {
            return Err(io::ErrorKind::WriteZero.into());
        }
        Ok(())
    }
}

/// Deletes the files that killed daemons have left in `/dev/shm`.
pub fn remove_stale_files() {
    let Ok(entries) = fs::read_dir(DIRECTORY) else {
        return;
    };
    for entry in entries.flatten() {
        let name = entry.file_name();
        let pid = name.to_str().and_then(|name| name.strip_prefix(PREFIX));
        let pid = pid.and_then(|rest| rest.split('-').next()?.parse::<u32>().ok());
        // The daemon calls this before it has clients, so files with its own process id are from an
        // earlier process.
        let is_stale =
            |pid: u32| pid == process::id() || !Path::new(&format!("/proc/{pid}")).exists();
        if pid.is_some_and(is_stale) {
            // Another daemon may be deleting them, too.
            let _ = fs::remove_dir_all(entry.path());
        }
    }
}
