//! A node in a ring of corosync nodes, configured by their corosync.conf. This module needs the
//! feature `corosync-conf`.
//!
//! ```no_run
//! use ringwright::corosync::Conf;
//!
//! # async fn run() -> Result<(), Box<dyn std::error::Error>> {
//! let peer = Conf::read("/etc/corosync/corosync.conf", 1).await?.start()?;
//! let mut chat = peer.node().join_group("chat").await?; // programs on corosync's libcpg can join this group too
//! chat.send("hello").await?;
//! # Ok(())
//! # }
//! ```
//!
//! Such a node has members, quorum and process groups. It has no resources, leaders, shards or
//! replicas.

use std::path::Path;

use ringwright_runtime::from_conf::{self, Settings};
use ringwright_runtime::{FileStore, Launch, Reader, files, host, observer};
use ringwright_totem::{Event, NodeId};
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::watch;

use crate::{BuildError, Ended, Node};

/// Why a corosync.conf can't be read or applied. The text names the file or the setting. Nothing
/// was changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ConfError(String);

impl ConfError {
    fn new(why: impl std::fmt::Display) -> Self {
        Self(why.to_string())
    }
}

/// The settings that a corosync.conf gives to one of its nodes.
#[derive(Clone, Debug)]
#[must_use]
pub struct Conf(Settings);

impl Conf {
    /// Reads the settings of node `me`, resolves the names in the nodelist, and reads the key file.
    ///
    /// Under `ringwright-turmoil`, the nodelist's names resolve to the simulated hosts. The
    /// corosync.conf and the key file are looked for on the simulated disk. If they aren't there, a
    /// corosync.conf outside `/etc` is read from the real disk, and all hosts get the same key.
    ///
    /// # Errors
    /// Fails if a file can't be read, a setting is invalid or unsupported, a name doesn't resolve,
    /// or `me` isn't listed.
    pub async fn read(path: impl AsRef<Path>, me: impl Into<NodeId>) -> Result<Self, ConfError> {
        observer::tell(observer::Event::NodeStarts);
        let me = me.into().0;
        let name = path.as_ref().display().to_string();
        let bytes = files::read_configuration(path.as_ref())
            .map_err(|error| ConfError(format!("{name}: {error}")))?;
        let mut config = from_conf::parse(&name, bytes)
            .accepted()
            .map_err(ConfError::new)?;
        from_conf::resolve(&mut config)
            .await
            .map_err(ConfError::new)?;
        from_conf::settings(&config, NodeId(me))
            .map(Self)
            .map_err(ConfError::new)
    }

    /// Sets the directory for state that survives a restart. Default: the file's
    /// `system.state_dir`, or else `/var/lib/corosync`.
    pub fn store(mut self, directory: impl AsRef<Path>) -> Self {
        directory.as_ref().clone_into(&mut self.0.state_dir);
        self
    }

    /// Starts the node on a thread of its own.
    ///
    /// The node waits, and logs why, while its address is missing, its port is in use, or its disk
    /// is full. Calls on the node wait with it, without a timeout.
    ///
    /// # Errors
    /// Fails if the settings contradict each other, or the directory can't be used.
    ///
    /// # Panics
    /// Panics outside a tokio runtime.
    pub fn start(self) -> Result<Peer, BuildError> {
        let Settings {
            node,
            transport,
            state_dir,
            ..
        } = self.0;
        let store = FileStore::open(&state_dir, node.me())
            .map_err(|error| BuildError::Store(state_dir.clone(), error))?;
        // The address isn't monitored: binding is retried until it succeeds.
        let address = watch::channel(true).1;
        let runtime = Launch::new(node, host::unique(), store)
            .and_then(|launch| launch.start(transport, address));
        let runtime = runtime.map_err(|error| BuildError::of_start(error, state_dir))?;
        Ok(Peer {
            events: runtime.events(),
            node: Node::new(runtime),
        })
    }
}

/// A running node from a corosync.conf, with the calls that only such a node has.
#[derive(Debug)]
pub struct Peer {
    node: Node,
    /// The ring's events, which include requests to reload.
    events: Reader<Event>,
}

impl Peer {
    /// Returns the node.
    #[must_use]
    pub fn node(&self) -> &Node {
        &self.node
    }

    /// Waits until an operator has asked all members to read their files again, as with
    /// `corosync-cfgtool -R`. Answer that request with [`Peer::reconfigure`]. Cancel safe.
    ///
    /// # Errors
    /// Fails if the node has ended.
    pub async fn reload_requested(&mut self) -> Result<(), Ended> {
        loop {
            match self.events.recv().await {
                // A request may be among the missed events.
                Ok(Event::Reload { .. }) | Err(RecvError::Lagged(_)) => return Ok(()),
                Ok(_) => {}
                Err(RecvError::Closed) => return Err(self.node.ended().await),
            }
        }
    }

    /// Applies the nodes, timers, votes, links and key of a changed file. The transport, the node's
    /// own address and its directory stay as they are. If the future is dropped, the call takes
    /// effect completely or not at all.
    ///
    /// # Errors
    /// Fails if the node's id, `netmtu` or the presence of a quorum provider differs, or if the
    /// node has ended.
    pub async fn reconfigure(&mut self, conf: Conf) -> Result<(), ConfError> {
        let Settings {
            node, transport, ..
        } = conf.0;
        let applied = self.node.runtime.reconfigure(node, transport.into_knet());
        applied.await.map_err(ConfError::new)
    }
}
