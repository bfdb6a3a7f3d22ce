//! Builds a node from a few addresses, for programs without a corosync.conf.

use std::fmt;
use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ringwright_node::ring::FailureDetection;
use ringwright_node::ring::timing::{Timing, TimingError, TimingKeys};
use ringwright_node::{Config, NodeId};
use tokio::sync::watch;

use crate::{Driver, FileStore, MemoryStore, Node, StartError, Store, Udp, host};

/// Settings for starting a node; see [`Node::builder`].
#[derive(Clone, Debug)]
pub struct Builder {
    me: NodeId,
    peers: Vec<(NodeId, IpAddr)>,
    directory: Option<PathBuf>,
    token: Option<Duration>,
    failure_detection: FailureDetection,
}

/// Why a [`Builder`] can't start a node.
#[derive(Debug)]
#[non_exhaustive]
pub enum BuildError {
    /// The token timeout is out of range.
    Timing(TimingError),
    /// The directory for state that survives a restart can't be used.
    Store(PathBuf, io::Error),
    /// The node can't start, for example because its peers don't include it.
    Start(StartError),
}

impl fmt::Display for BuildError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Timing(error) => error.fmt(f),
            Self::Store(directory, error) => write!(f, "{}: {error}", directory.display()),
            Self::Start(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for BuildError {}

impl Builder {
    pub(crate) fn new(me: u32) -> Self {
        Self {
            me: NodeId(me),
            peers: Vec::new(),
            directory: None,
            token: None,
            failure_detection: FailureDetection::Auto,
        }
    }

    /// Sets the id and IP address of every node in the cluster, this one included. Must be the same on all nodes.
    #[must_use]
    pub fn peers(mut self, nodes: impl IntoIterator<Item = (u32, IpAddr)>) -> Self {
        self.peers = nodes.into_iter().map(|(id, ip)| (NodeId(id), ip)).collect();
        self
    }

    /// Sets the directory for state that survives a restart: the ring sequence, the configuration of leaderships, and replicas.
    /// Default: memory, which is lost when all nodes are stopped.
    #[must_use]
    pub fn store(mut self, directory: impl AsRef<Path>) -> Self {
        self.directory = Some(directory.as_ref().to_owned());
        self
    }

    /// Sets the token timeout, after which the ring is considered lost: corosync's `token`. Default: 3 s, plus 650 ms for each node
    /// beyond two. Must be the same on all nodes. A ring with this setting is patient: it waits that long, and then 1.2 times as long,
    /// before it excludes a silent node.
    #[must_use]
    pub fn token_timeout(mut self, timeout: Duration) -> Self {
        self.token = Some(timeout);
        self
    }

    /// Sets how silence is judged. A fast ring excludes a host that is silent for a tenth of a second, and moves its leaderships; a
    /// patient one waits as long as corosync. Default: fast, unless [`Builder::token_timeout`] is set or another member needs patience.
    #[must_use]
    pub fn failure_detection(mut self, choice: FailureDetection) -> Self {
        self.failure_detection = choice;
        self
    }

    /// Starts the node on tokio's current runtime. It listens on its address, UDP port 5405, and joins the other nodes as soon as it
    /// receives their messages.
    ///
    /// # Panics
    /// Outside a tokio runtime.
    pub async fn start(self) -> Result<Node, BuildError> {
        let Some(directory) = self.directory.clone() else {
            return self.start_with(MemoryStore::default());
        };
        let me = self.me;
        let opened = host::on_disk({
            let directory = directory.clone();
            move || FileStore::open(directory, me)
        });
        let store = opened.await.flatten();
        self.start_with(store.map_err(|error| BuildError::Store(directory, error))?)
    }

    fn start_with(self, store: impl Store) -> Result<Node, BuildError> {
        let keys = TimingKeys {
            token: self
                .token
                .map(|token| u32::try_from(token.as_millis()).unwrap_or(u32::MAX)),
            failure_detection: self.failure_detection,
            ..TimingKeys::default()
        };
        let timing = Timing::resolve(&keys, self.peers.len()).map_err(BuildError::Timing)?;
        let ids = self.peers.iter().map(|(id, _)| id.0);
        let config = Config::new(self.me.0, ids).with_timing(timing);
        let udp = Udp::unicast(self.me, self.peers);
        // The address isn't monitored: binding is retried until it succeeds.
        let address = watch::channel(true).1;
        Driver::start_leading(config, host::unique(), udp, store, address)
            .map_err(BuildError::Start)
    }
}
