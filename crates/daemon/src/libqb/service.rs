//! The five services that corosync offers to local clients, and the names of their sockets.
//!
//! Each service has its own Unix socket in the abstract namespace, and its own client library, such
//! as libcpg or libcmap.

use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::SocketAddr;

/// Length of an abstract name: clients pad names with zeros.
const NAME_LEN: usize = 107;

/// A service that the daemon offers to local clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Service {
    /// The configuration map.
    Cmap,
    /// The daemon itself: its links, reload, shutdown.
    Cfg,
    /// Process groups.
    Cpg,
    /// The quorum state, independent of its provider.
    Quorum,
    /// Votes.
    Votequorum,
}

impl Service {
    /// All services.
    pub const ALL: [Self; 5] = [
        Self::Cmap,
        Self::Cfg,
        Self::Cpg,
        Self::Quorum,
        Self::Votequorum,
    ];

    /// Returns the service's number, which is part of keys in corosync's statistics.
    #[must_use]
    pub const fn id(self) -> u16 {
        match self {
            Self::Cmap => 0,
            Self::Cfg => 1,
            Self::Cpg => 2,
            Self::Quorum => 3,
            Self::Votequorum => 5,
        }
    }

    /// Returns the name of the service's socket.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Cmap => "cmap",
            Self::Cfg => "cfg",
            Self::Cpg => "cpg",
            Self::Quorum => "quorum",
            Self::Votequorum => "votequorum",
        }
    }
}

/// Returns the socket address for a name in the abstract namespace, padded with zeros as libqb pads
/// it.
pub(crate) fn abstract_address(name: &[u8]) -> io::Result<SocketAddr> {
    let mut padded = [0; NAME_LEN];
    let place = padded.get_mut(..name.len());
    place
        .ok_or(io::ErrorKind::InvalidFilename)?
        .copy_from_slice(name);
    SocketAddr::from_abstract_name(padded)
}
