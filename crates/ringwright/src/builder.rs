//! Builds a node from a few addresses, for programs without a corosync.conf.

use std::fmt;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use ringwright_cluster::Profile;
use ringwright_knet::NODES_MAX;
use ringwright_map::VecMap;
use ringwright_node::NodeId;
use ringwright_node::ring::FailureDetection;
use ringwright_node::ring::timing::{Timing, TimingError, TimingKeys};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tracing::{Instrument, info_span};

use crate::address::{Address, Place};
use crate::cluster::{self, DATA_MAX};
use crate::directory::{Directory, Keys};
use crate::driver::NodeThread;
use crate::error::Stopped;
use crate::heartbeat::{HANG_TIMEOUT, HangTimeout};
use crate::knet::Bound;
use crate::replica::OpenError;
use crate::secret::Secret;
use crate::{BoxFuture, Driver, FileStore, MemoryStore, Node, StartError, host};

/// A node whose own name takes longer than this to resolve listens on all addresses.
const RESOLVE_TIME: Duration = Duration::from_secs(1);
/// Debian gives a machine's own name this address, at which no peer reaches it.
const OWN_NAME: Ipv4Addr = Ipv4Addr::new(127, 0, 1, 1);
/// A process that was just told to end may still have the port, so it is tried this often, with this pause.
const BIND_ATTEMPTS: u32 = 20;
const BIND_PAUSE: Duration = Duration::from_millis(25);

/// Settings for starting a node; see [`Node::builder`].
#[derive(Clone, Debug)]
#[must_use]
pub struct Builder {
    me: u32,
    peers: Vec<(u32, Address)>,
    listen: Option<Address>,
    name: String,
    key: Option<Secret>,
    previous_key: Option<Secret>,
    is_clear: bool,
    directory: Option<PathBuf>,
    data: Vec<u8>,
    timing: TimingKeys,
    /// True if only [`Node::found`] founds a cluster.
    founds_on_request: bool,
    /// See [`Builder::hang_timeout`].
    hang_timeout: Duration,
}

/// Why a [`Builder`] can't start a node. Nothing runs then, and the other nodes have noticed nothing.
#[derive(Debug)]
#[non_exhaustive]
pub enum BuildError {
    /// There is neither a [key](Builder::key) nor a request for [clear text](Builder::clear_text).
    NoKey,
    /// A setting is wrong, as the text says.
    Invalid(String),
    /// The token timeout is out of range.
    Timing(TimingError),
    /// The node can't listen at this address, for example because the port is in use.
    Listen(SocketAddr, io::Error),
    /// Another node, probably in another process, uses this directory.
    Locked(PathBuf),
    /// The directory for state that survives a restart can't be used.
    Store(PathBuf, io::Error),
    /// The disk with this directory has lost its vote for good, in an earlier run: it is [retired](Stopped::Retired) or
    /// [shut out](Stopped::ShutOut).
    Stopped(PathBuf, Stopped),
    /// The node can't start.
    Start(StartError),
}

impl fmt::Display for BuildError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoKey => f.write_str(
                "the node has no key: give all nodes the same with `key`, or ask for `clear_text`",
            ),
            Self::Invalid(why) => f.write_str(why),
            Self::Timing(error) => error.fmt(f),
            Self::Listen(address, error) if error.kind() == io::ErrorKind::AddrNotAvailable => {
                write!(
                    f,
                    "{} isn't an address of this machine; if it is forwarded here, set `listen`",
                    address.ip()
                )
            }
            Self::Listen(_, error) => write!(f, "the node can't listen: {error}"),
            Self::Locked(directory) => {
                write!(f, "{} is locked: another node uses it", directory.display())
            }
            Self::Store(directory, error) => write!(f, "{}: {error}", directory.display()),
            Self::Stopped(directory, why) => {
                write!(f, "the node in {} can't start: {why}", directory.display())
            }
            Self::Start(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for BuildError {}

impl Builder {
    pub(crate) fn new(me: u32) -> Self {
        Self {
            me,
            peers: Vec::new(),
            listen: None,
            name: String::new(),
            key: None,
            previous_key: None,
            is_clear: false,
            directory: None,
            data: Vec::new(),
            timing: TimingKeys::default(),
            founds_on_request: false,
            hang_timeout: HANG_TIMEOUT,
        }
    }

    /// Sets the id, 1 to 65535, and the [address](Address) of every node, this one included.
    ///
    /// Starting all of them with the same ids and empty directories founds a cluster, with them as its voters. A node that lists only
    /// itself and has a directory needs [`Node::found`] for that: it can't tell its first start from the loss of its disk.
    ///
    /// From then on the cluster's own list
    /// holds, which [`Node::add_peer`] and [`Node::remove_peer`] change, and this one only says where to look for the others. Names are
    /// resolved again while their node is silent.
    pub fn peers<A: Into<Address>>(mut self, nodes: impl IntoIterator<Item = (u32, A)>) -> Self {
        self.peers = nodes.into_iter().map(|(id, at)| (id, at.into())).collect();
        self
    }

    /// Lets only [`Node::found`] found a cluster. Even if all listed nodes lose their disks, or get the wrong volumes, they then wait for an
    /// operator instead of starting a new, empty cluster. The cluster may also grow to any size without restarts. Use it in production.
    pub fn found_on_request(mut self) -> Self {
        self.founds_on_request = true;
        self
    }

    /// Sets how long the program may hang before this node gives up its leaderships and shards. It keeps voting, and is a candidate again
    /// once the program runs. Default: 10 s. At least 100 ms; `Duration::MAX` means never.
    ///
    /// The program hangs while the runtime that has called [`Builder::start`] runs no task, or one call of a replica's `apply` or `read`
    /// lasts. The node notices that after this time, and before 1.5 times this time. A single task that waits for ever isn't noticed.
    pub fn hang_timeout(mut self, timeout: Duration) -> Self {
        self.hang_timeout = timeout;
        self
    }

    /// Sets the address to listen on, such as `0.0.0.0:7400` or `[::]:7400`. Peers are only reached by its version of IP. Default: this
    /// node's own in [`Builder::peers`]; if that is a name for no address of this machine, all IPv4 addresses.
    pub fn listen(mut self, address: impl Into<Address>) -> Self {
        self.listen = Some(address.into());
        self
    }

    /// Sets the secret with which all packets are encrypted and authenticated (AES-256, HMAC-SHA-256): at least 16 bytes that nobody can
    /// guess, the same on all nodes. Whoever has it can read and change everything. [`key_file`](crate::key_file) keeps one in a file.
    pub fn key(mut self, secret: impl AsRef<[u8]>) -> Self {
        self.key = Some(Secret::new(secret.as_ref()));
        self
    }

    /// Sets the secret that [`Builder::key`] replaces. The node uses it until all voters and members have the new one, so a key can be
    /// changed by restarting one node after the other. Until the last voter has the new key, a restart with the old settings rolls back.
    /// [`Node::change_key`] needs no restart.
    pub fn previous_key(mut self, secret: impl AsRef<[u8]>) -> Self {
        self.previous_key = Some(Secret::new(secret.as_ref()));
        self
    }

    /// Does without a key. **Anybody who can send a packet to a node can then read and change everything.**
    pub fn clear_text(mut self) -> Self {
        self.is_clear = true;
        self
    }

    /// Sets the cluster's name. Nodes with different names ignore each other, even if they have the same key, or none. Default: empty.
    pub fn cluster_name(mut self, name: impl Into<String>) -> Self {
        self.name = name.into();
        self
    }

    /// Sets the directory for state that survives a restart: the list of peers, leaderships, and replicas. No other node may use it.
    ///
    /// Default: memory. A node that restarts then counts as new, and while a majority does, nobody leads until all voters are there.
    pub fn store(mut self, directory: impl AsRef<Path>) -> Self {
        self.directory = Some(directory.as_ref().to_owned());
        self
    }

    /// Sets up to 1024 bytes that all [members](Node::watch_members) see, such as this node's HTTP address. Default: none.
    pub fn data(mut self, data: impl Into<Vec<u8>>) -> Self {
        self.data = data.into();
        self
    }

    /// Sets the token timeout, after which the ring is considered lost: corosync's `token`. Default: 3 s, plus 650 ms for each node
    /// beyond two. Must be the same on all nodes. A ring with this setting is patient: it waits that long, and then 1.2 times as long,
    /// before it excludes a silent node, and leases last for both times together.
    pub fn token_timeout(mut self, timeout: Duration) -> Self {
        self.timing.token = Some(u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX));
        self
    }

    /// Sets how silence is judged. A fast ring excludes a host that is silent for a tenth of a second, and moves its leaderships; a
    /// patient one waits as long as corosync. Default: fast, unless [`Builder::token_timeout`] is set or another member needs patience.
    pub fn failure_detection(mut self, choice: FailureDetection) -> Self {
        self.timing.failure_detection = choice;
        self
    }

    /// Starts the node on a thread of its own, so that it goes on while the program blocks its runtime. It doesn't wait for the other nodes.
    /// In a simulation, there is no other thread.
    ///
    /// Cancel safe: if the future is dropped, the node leaves again.
    ///
    /// # Errors
    /// If there is no key, a setting is wrong, the port is in use, or the directory is locked, unusable or retired.
    ///
    /// # Panics
    /// Outside a tokio runtime.
    pub async fn start(self) -> Result<Node, BuildError> {
        self.launch_boxed().await
    }

    fn launch_boxed(self) -> BoxFuture<'static, Result<Node, BuildError>> {
        let span = info_span!("node", id = self.me);
        let start = async move {
            let thread = NodeThread::start(self.me).map_err(StartError::Thread);
            let thread = thread.map_err(BuildError::Start)?;
            let (runtime, launch) = (thread.runtime(), self.launch(thread));
            let node = if host::simulated().is_some() {
                launch.await?
            } else {
                // If the caller is gone when the task ends, tokio drops the node, which then leaves.
                let task = runtime.spawn(launch.in_current_span());
                task.await.expect("the node's thread has panicked")?
            };
            node.heartbeat.start(node.coordination.clone());
            Ok(node)
        };
        Box::pin(start.instrument(span))
    }

    /// Starts the node. This runs on `thread`, so that the sockets and the directory's task belong to it.
    async fn launch(self, thread: NodeThread) -> Result<Node, BuildError> {
        let hang_timeout = HangTimeout::new(self.hang_timeout);
        let hang_timeout = hang_timeout.map_err(|why| BuildError::Invalid(why.to_string()))?;
        let (keys, places) = (self.keys()?, self.places().map_err(BuildError::Invalid)?);
        Timing::resolve(&self.timing, places.len()).map_err(BuildError::Timing)?;
        let listens = self.listens(&places[&self.me]).await?;
        let addresses = places.iter().map(|(id, place)| (*id, place.to_string()));
        let addresses: VecMap<_, _> = addresses.collect();
        // A node without a disk has nothing to lose, and `add_peer` refuses to let a cluster outgrow it.
        let is_lone_disk = places.len() == 1 && self.directory.is_some();
        let profile = Profile {
            founds_by_itself: !self.founds_on_request && !is_lone_disk,
            // The node fills it in.
            disk: 0,
            address: addresses[&self.me].clone(),
            listed: places.keys().copied().collect(),
            key: keys.fingerprint(),
            data: self.data.clone(),
        };
        let prepared = cluster::prepare(addresses, self.directory.clone()).await;
        let prepared = prepared.map_err(|error| self.store_error(error))?;
        let mut directory = Directory::new(
            self.me,
            places,
            keys,
            prepared.identity(),
            self.timing.clone(),
            self.directory.clone(),
        )
        .await;
        let transport = bind(&mut directory, &listens).await?;
        let (config, seed) = (directory.config(), host::unique());
        // The address isn't monitored: if the socket fails, binding is retried until it succeeds.
        let address = watch::channel(true).1;
        let node = match self.directory.clone() {
            None => Driver::start_on(
                thread,
                config,
                seed,
                transport,
                MemoryStore::default(),
                address,
            ),
            Some(path) => {
                let (me, opened) = (NodeId(self.me), path.clone());
                let store = host::on_disk(move || FileStore::open(opened, me))
                    .await
                    .flatten();
                let store = store.map_err(|error| BuildError::Store(path, error))?;
                Driver::start_on(thread, config, seed, transport, store, address)
            }
        };
        let node = node.map_err(BuildError::Start)?;
        node.heartbeat.set_timeout(hang_timeout);
        let cluster = cluster::start(&node, prepared, profile, Some(directory));
        // Nobody else has the node yet.
        let _ = node.cluster.set(cluster);
        Ok(node)
    }

    fn store_error(&self, error: OpenError) -> BuildError {
        let directory = self.directory.clone().unwrap_or_default();
        match error {
            OpenError::Locked(_) => BuildError::Locked(directory),
            OpenError::Stopped(_, why) => BuildError::Stopped(directory, why),
            OpenError::Store(path, error) => BuildError::Store(path, error),
            other => BuildError::Store(directory, io::Error::other(other)),
        }
    }

    fn keys(&self) -> Result<Keys, BuildError> {
        let keys = match (&self.key, self.is_clear) {
            (None, false) => return Err(BuildError::NoKey),
            (Some(key), false) => Keys::new(&self.name, key, self.previous_key.as_ref())
                .map_err(|why| why.to_string()),
            (None, true) if self.previous_key.is_none() => Ok(Keys::clear(&self.name)),
            _ => Err("the node has a key, but `clear_text` is set too".into()),
        };
        keys.map_err(BuildError::Invalid)
    }

    fn places(&self) -> Result<VecMap<u32, Place>, String> {
        let listen = self.listen.as_ref().map(Address::parse).transpose()?;
        let mut places = VecMap::new();
        for (id, address) in &self.peers {
            let place = address.of_peer(*id)?;
            if let Some((other, _)) = places
                .iter()
                .find(|(other, it)| *other == id || **it == place)
            {
                return Err(if other == id {
                    format!("node {id} is listed twice")
                } else {
                    format!("nodes {other} and {id} are both at {place}")
                });
            }
            for other in places.values().chain(&listen) {
                other.check_reaches(&place)?;
            }
            places.insert(*id, place);
        }
        if !places.contains_key(&self.me) {
            Err(format!(
                "this is node {}, which isn't among the peers",
                self.me
            ))
        } else if places.len() > NODES_MAX {
            Err(format!(
                "there are {} peers, and at most {NODES_MAX} are possible",
                places.len()
            ))
        } else if self.data.len() > DATA_MAX {
            Err(format!(
                "the node's data has {} bytes, and at most {DATA_MAX} are possible",
                self.data.len()
            ))
        } else {
            Ok(places)
        }
    }

    /// Returns the addresses at which the node may listen, the best first.
    async fn listens(&self, own: &Place) -> Result<Vec<SocketAddr>, BuildError> {
        if let Some(listen) = &self.listen {
            let place = listen.parse().map_err(BuildError::Invalid)?;
            let found = Some(place.resolve().await).filter(|it| !it.is_empty());
            return found.ok_or_else(|| {
                BuildError::Invalid(format!(
                    "{place}, the address to listen on, doesn't resolve"
                ))
            });
        }
        let mut found = timeout(RESOLVE_TIME, own.resolve())
            .await
            .unwrap_or_default();
        if let Place::Named(_, port) = own {
            found.retain(|it| it.ip() != OWN_NAME);
            found.sort_by_key(SocketAddr::is_ipv6);
            found.push((Ipv4Addr::UNSPECIFIED, *port).into());
        }
        Ok(found)
    }
}

/// Binds the first of these addresses that is on this machine.
async fn bind(directory: &mut Directory, listens: &[SocketAddr]) -> Result<Bound, BuildError> {
    let (mut index, mut attempts) = (0, 1);
    loop {
        match directory.bind(listens[index]) {
            Ok(bound) => return Ok(bound),
            Err(error) if error.kind() != io::ErrorKind::AddrInUse && index + 1 < listens.len() => {
                index += 1;
            }
            Err(error) if error.kind() == io::ErrorKind::AddrInUse && attempts < BIND_ATTEMPTS => {
                attempts += 1;
                sleep(BIND_PAUSE).await;
            }
            Err(error) => return Err(BuildError::Listen(listens[index], error)),
        }
    }
}
