//! The traits through which the event loop sends and receives the ring's bare frames: a
//! [`Transport`] creates [`Socket`]s.
//!
//! [`Udp`](crate::Udp) implements them. Implement them yourself to run a node over another network.

use std::collections::VecDeque;
use std::io;

use bytes::Bytes;
use ringwright_totem::{Config, LinkHint, NodeId, Target};

use crate::Alarm;

/// Maximum length of a datagram that a node accepts, in bytes; longer ones are dropped.
pub const DATAGRAM_MAX: usize = 65536;

/// Number of datagrams received at a time. No more are received until these are handled and timers
/// have had their turn.
pub const BATCH_MAX: usize = 64;

/// Received datagrams that have not been handled yet, oldest first.
pub type Batch = VecDeque<Bytes>;

/// Creates sockets: when the node's address first appears, and whenever it returns.
pub trait Transport: Send + 'static {
    /// The socket type.
    type Socket: Socket;

    /// Opens the socket on this node's address.
    ///
    /// # Errors
    ///
    /// After an error, the loop tries again: soon at first, and then every second.
    fn bind(&mut self) -> impl Future<Output = io::Result<Self::Socket>> + Send;

    /// Returns a node of this configuration for which the transport has no address. The
    /// configuration is then refused. By default, this returns `None`.
    fn lacks_address(&self, _config: &Config) -> Option<NodeId> {
        None
    }

    /// Called when the node's configuration has changed, except for this node's address: `socket`,
    /// if there is one, and any socket bound from now on must send to [`Config::nodes`] and listen
    /// to them. The socket stays open and keeps its pending datagrams.
    fn reconfigure(&mut self, config: &Config, socket: Option<&mut Self::Socket>);

    /// Returns the timer that wakes the loop at its node's deadlines; called once, inside the
    /// runtime.
    fn alarm(&self) -> Alarm {
        Alarm::default()
    }
}

/// An open connection to the other nodes.
pub trait Socket: Send + 'static {
    /// Sends datagrams in order, each to one other node or to all other nodes.
    ///
    /// One system call may send several of them; their order is kept for each node. Datagrams may
    /// be lost: this never waits long, tries every node even if one fails, and returns the first
    /// error, which is counted and logged.
    fn send(
        &mut self,
        datagrams: &[(Target, Bytes)],
    ) -> impl Future<Output = io::Result<()>> + Send;

    /// Waits for a datagram or a [`Socket::link_hint`], then appends pending datagrams to `batch`
    /// until it holds [`BATCH_MAX`]; the last system call may add a few more.
    ///
    /// Must be cancel safe: a datagram taken from the network is either in `batch` or returned by
    /// the next call. It may return without a datagram. On an error the loop closes the socket and
    /// binds a new one.
    fn receive(&mut self, batch: &mut Batch) -> impl Future<Output = io::Result<()>> + Send;

    /// Returns the next hint from the host about the path to other nodes. Called after each
    /// receive, once its datagrams are handled. A network without hints returns `None`. A socket
    /// that wraps another must forward this call, or the inner [`receive`](Self::receive) would
    /// return immediately.
    fn link_hint(&mut self) -> Option<LinkHint>;

    /// Pings another node's host once, without waiting. An answer follows as [`LinkHint::HostUp`].
    /// By default, this does nothing, and dead hosts are noticed later.
    fn ping(&mut self, _node: NodeId) {}

    /// Discards pending datagrams.
    fn drain(&mut self);

    /// Returns the counters since the socket was bound.
    fn counters(&self) -> Counters {
        Counters::default()
    }
}

/// Counters of datagrams dropped or not sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Counters {
    /// Datagrams from addresses outside the nodelist.
    pub rejected: u64,
    /// Datagrams longer than [`DATAGRAM_MAX`].
    pub too_long: u64,
    /// Datagrams that could not be sent, counted per node; not counted while the address is gone.
    pub unsent: u64,
}

impl std::ops::AddAssign for Counters {
    fn add_assign(&mut self, other: Self) {
        self.rejected += other.rejected;
        self.too_long += other.too_long;
        self.unsent += other.unsent;
    }
}
