//! [`Builder::replication`], and the start of a node with replication.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use ringwright_map::VecMap;
use ringwright_node::unstable::Secret;
use ringwright_replica::cluster::Profile;
use ringwright_runtime::BoxFuture;

use super::agreed::AgreedPeers;
use super::cluster::{self, DATA_MAX};
use super::heartbeat::{HANG_TIMEOUT, HANG_TIMEOUT_MIN};
use super::node::ReplicatedNode;
use super::replica::OpenError;
use crate::builder::{BuildError, Builder, Starting};

/// The parameter of a [`Builder`] after [`Builder::replication`].
#[derive(Clone, Debug)]
pub struct Replicated {
    /// See [`Builder::previous_key`].
    previous_key: Option<Secret>,
    /// See [`Builder::data`].
    data: Vec<u8>,
    /// True if only [`ReplicatedNode::bootstrap`] founds a cluster.
    founds_on_request: bool,
    /// See [`Builder::hang_timeout`].
    hang_timeout: Duration,
    /// The path of the admin socket, if any.
    #[cfg(feature = "admin")]
    admin_socket: Option<PathBuf>,
}

impl Builder {
    /// Adds leaders, shards, replicas, and changes of the key while the cluster runs.
    /// This needs the feature `replication`. **All nodes of a cluster must make the same choice.**
    ///
    /// Starting all [listed nodes](Builder::peers) with empty directories founds a cluster, with
    /// these nodes as its voters. A node that lists only itself and has a directory needs
    /// [`ReplicatedNode::bootstrap`] instead, because it can't tell its first start from the loss
    /// of its disk. Afterwards the list of peers that the cluster has agreed on is in force, and
    /// the builder's list only says where to look for the other nodes. A majority of the voters has
    /// quorum.
    ///
    /// With a [rule for quorum](Builder::quorum) or with resources, only listed nodes can join, and
    /// the rule counts them. [`ReplicatedNode::change_peers`] changes that list and the voters in
    /// one call. **Leaders, shards and replicas need a majority under every rule.**
    pub fn replication(self) -> Builder<Replicated> {
        let kind = Replicated {
            previous_key: None,
            data: Vec::new(),
            founds_on_request: false,
            hang_timeout: HANG_TIMEOUT,
            #[cfg(feature = "admin")]
            admin_socket: None,
        };
        Builder {
            settings: self.settings,
            kind,
        }
    }
}

impl Builder<Replicated> {
    /// Allows only [`ReplicatedNode::bootstrap`] to found a cluster. Use this in production.
    ///
    /// If all listed nodes lose their disks or get the wrong volumes, they then wait for an
    /// operator instead of starting a new, empty cluster. Such a cluster can also grow to any size
    /// without restarts.
    pub fn bootstrap_on_request(mut self) -> Self {
        self.kind.founds_on_request = true;
        self
    }

    /// Opens a Unix socket at this path, through which the command `ringwright admin` shows the
    /// cluster, backs it up, drains this node, changes the peers, and recovers from a lost
    /// majority. Only root and this process's user can use the socket. Default: none.
    ///
    /// A missing directory is created, and a lock file is kept beside the socket. On Windows, the
    /// start fails with [`BuildError::AdminSocket`]. A simulated host opens no socket.
    /// `docs/embedding/deploying.md` describes the commands.
    #[cfg(feature = "admin")]
    pub fn admin_socket(mut self, path: impl Into<PathBuf>) -> Self {
        self.kind.admin_socket = Some(path.into());
        self
    }

    /// Sets how long the program may hang before this node gives up its leaderships and shards. The
    /// node keeps voting, and becomes a candidate again once the program runs. Default: 10 s. The
    /// minimum is 100 ms, and `Duration::MAX` means never.
    ///
    /// The program counts as hanging while the tokio runtime that called [`Builder::start`] runs no
    /// task, or while one call of a replica's `apply` or `read` doesn't return. The node notices a
    /// hang after between 1 and 1.5 times this timeout. It doesn't notice a single task that waits
    /// for ever.
    pub fn hang_timeout(mut self, timeout: Duration) -> Self {
        self.kind.hang_timeout = timeout;
        self
    }

    /// Sets the old secret that [`Builder::key`] replaces.
    ///
    /// The node uses the old secret until all voters and members have the new secret, so the key
    /// can be changed by restarting one node after another. Until the last voter has the new
    /// secret, a restart with the old settings rolls the change back.
    /// [`ReplicatedNode::change_key`] changes the key without a restart.
    pub fn previous_key(mut self, secret: impl AsRef<[u8]>) -> Self {
        self.kind.previous_key = Some(Secret::new(secret.as_ref()));
        self
    }

    /// Sets up to 1024 bytes that all [members](ReplicatedNode::watch_peers) see, such as this
    /// node's HTTP address. Default: none.
    pub fn data(mut self, data: impl Into<Vec<u8>>) -> Self {
        self.kind.data = data.into();
        self
    }

    /// Starts the node, like the `start` of a builder without replication.
    ///
    /// # Errors
    /// Also fails if the voters have permanently excluded the disk with the node's directory.
    ///
    /// # Panics
    /// Panics outside a tokio runtime.
    pub async fn start(self) -> Result<ReplicatedNode, BuildError> {
        self.start_boxed().await
    }

    fn start_boxed(self) -> BoxFuture<'static, Result<ReplicatedNode, BuildError>> {
        let (kind, hang_timeout) = (self.kind.clone(), self.kind.hang_timeout);
        let started = self.settings.start(move |starting| {
            #[cfg(feature = "admin")]
            return Box::pin(super::admin::with_socket(
                kind.admin_socket.clone(),
                Box::pin(kind.launch(starting)),
            ));
            #[cfg(not(feature = "admin"))]
            Box::pin(kind.launch(starting))
        });
        Box::pin(async move {
            let node = started.await?;
            // The heartbeats have to come from the program's runtime.
            let _entered = node.span.enter();
            node.heartbeat
                .start(node.coordination.clone(), hang_timeout);
            Ok(node.clone())
        })
    }
}

impl Replicated {
    fn check(&self, starting: &Starting) -> Result<(), String> {
        if self.hang_timeout < HANG_TIMEOUT_MIN {
            Err(format!(
                "the hang timeout is {:?}, and must be at least {HANG_TIMEOUT_MIN:?}",
                self.hang_timeout
            ))
        } else if self.data.len() > DATA_MAX {
            Err(format!(
                "the node's data has {} bytes, and at most {DATA_MAX} are possible",
                self.data.len()
            ))
        } else if !starting.settings.witnesses.is_empty() {
            Err("a cluster with replication can't have a `witness`: each voter has data".into())
        } else if self.previous_key.is_some() && starting.settings.is_clear {
            Err("the node has a key, but `clear_text` is set too".into())
        } else {
            Ok(())
        }
    }

    async fn launch(self, mut starting: Starting) -> Result<ReplicatedNode, BuildError> {
        self.check(&starting).map_err(BuildError::Invalid)?;
        let directory = starting.directory().await?;
        let (name, path) = (
            starting.settings.name.clone(),
            starting.settings.directory.clone(),
        );
        let previous = self
            .previous_key
            .map(|key| key.credentials(&name))
            .transpose();
        let previous = previous.map_err(|why| BuildError::Invalid(why.to_string()))?;
        let places = starting.places.iter();
        let addresses: VecMap<_, _> = places.map(|(id, place)| (*id, place.to_string())).collect();
        // A single node with a directory can't tell its first start from the loss of its disk, so
        // it doesn't found a cluster by itself. A node without a directory has nothing to lose, and
        // `add_peer` refuses to let the cluster outgrow it.
        let is_lone_disk = addresses.len() == 1 && path.is_some();
        let profile = Profile {
            founds_by_itself: !self.founds_on_request && !is_lone_disk,
            // The core fills in the disk's id.
            disk: 0,
            address: addresses[&starting.settings.me].clone(),
            listed: addresses.keys().copied().collect(),
            key: directory.credentials.fingerprint(),
            data: self.data,
        };
        let prepared = cluster::prepare(addresses, path.clone()).await;
        let prepared =
            prepared.map_err(|error| store_error(path.clone().unwrap_or_default(), error))?;
        let mut peers = AgreedPeers::open(directory, previous, prepared.identity(), path).await;
        let (node, handles) = starting.launch(&mut peers.directory, None, true).await?;
        Ok(cluster::start(
            node,
            name,
            prepared,
            profile,
            self.hang_timeout,
            Some((peers, handles)),
        ))
    }
}

/// Converts an error from opening the registry's files.
fn store_error(directory: PathBuf, error: OpenError) -> BuildError {
    match error {
        OpenError::Locked(_) => BuildError::Locked(directory),
        OpenError::Ended(_, why) => BuildError::Ended(directory, why),
        OpenError::Store(path, error) => BuildError::Store(path, error),
        other => BuildError::Store(directory, io::Error::other(other)),
    }
}
