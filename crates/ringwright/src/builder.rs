//! Starts a node from a list of addresses and a key, for programs that have no corosync.conf.
//!
//! [`Builder::start`] checks the settings, opens the node's directory and socket, and starts the event loop and the cluster's registry on a
//! new thread.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use ringwright_map::VecMap;
use ringwright_node::Quorum;
use ringwright_node::unstable::knet::NODES_MAX;
use ringwright_node::unstable::quorum;
use ringwright_replica::cluster::Profile;
use ringwright_runtime::{
    BoxFuture, FileStore, Knet, Launch, LinkSockets, MemoryStore, Network, NodeThread, StartError,
    Store, host, observer,
};
use ringwright_totem::quorum::Options;
use ringwright_totem::ring::FailureDetection;
use ringwright_totem::ring::timing::{Timing, TimingKeys};
use ringwright_totem::{Config, NodeId};
use tokio::sync::{Mutex, OwnedMutexGuard, watch};
use tokio::time::{sleep, timeout};
use tracing::{Instrument, info_span};

use crate::Node;
use crate::address::{Address, ParsedAddress};
use crate::cluster::{self, DATA_MAX};
use crate::directory::{Keys, PeerDirectory};
use crate::error::Ended;
use crate::heartbeat::{HANG_TIMEOUT, HANG_TIMEOUT_MIN};
use crate::replica::OpenError;
use crate::secret::Secret;

/// How long to wait for the node's own name to resolve. After that, the node listens on all addresses.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(1);
/// How often a port that is in use is tried. A previous process that is just ending may still have the port.
const BIND_ATTEMPTS: u32 = 20;
/// The pause between two attempts to bind the port.
const BIND_PAUSE: Duration = Duration::from_millis(25);

/// Settings for starting a node; see [`Node::builder`].
#[derive(Clone, Debug)]
#[must_use]
pub struct Builder {
    /// This node's id.
    me: u32,
    /// See [`Builder::peers`].
    peers: Vec<(u32, Address)>,
    /// See [`Builder::listen`].
    listen: Option<Address>,
    /// See [`Builder::socket`]. A running node holds the lock, so that no clone of the builder starts a second node on that socket.
    socket: Option<Arc<Mutex<UdpSocket>>>,
    /// See [`Builder::cluster_name`].
    name: String,
    /// See [`Builder::key`].
    key: Option<Secret>,
    /// See [`Builder::previous_key`].
    previous_key: Option<Secret>,
    /// True if [`Builder::clear_text`] was called.
    is_clear: bool,
    /// See [`Builder::store`]; `None` keeps all state in memory.
    directory: Option<PathBuf>,
    /// See [`Builder::data`].
    data: Vec<u8>,
    /// The token timeout and the choice of failure detection, as far as they were set.
    timing: TimingKeys,
    /// True if only [`Node::found`] founds a cluster.
    founds_on_request: bool,
    /// See [`Builder::hang_timeout`].
    hang_timeout: Duration,
    /// See [`Builder::quorum`].
    quorum: Option<Quorum>,
    /// The path of the admin socket, if any.
    #[cfg(feature = "admin")]
    admin_socket: Option<PathBuf>,
    /// The resources with their agents and constraints.
    #[cfg(feature = "resources")]
    pub(crate) resources: crate::DeclaredResources,
}

/// The parts of the event loop that are prepared on the program's runtime.
struct EventLoop {
    /// The node's thread.
    thread: NodeThread,
    /// The checked resources, whose agents wait for tasks; `None` for a node without resources.
    #[cfg(feature = "resources")]
    resources: Option<crate::PreparedResources>,
}

impl EventLoop {
    fn start(
        self,
        config: Config,
        (knet, sockets): (Knet, LinkSockets),
        store: impl Store,
    ) -> Result<Node, StartError> {
        let start = |launch: Launch| {
            // The address isn't monitored: if the socket fails, binding is retried until it succeeds.
            let (network, address) = (<Network>::Knet(Box::new(knet)), watch::channel(true).1);
            launch
                .on(self.thread)
                .with_sockets(sockets)
                .start(network, address)
                .map(Node::new)
        };
        #[cfg(feature = "resources")]
        if let Some(resources) = self.resources {
            let (launch, handle) = resources.launch(config, store)?;
            return Ok(Node {
                resources: Some(handle),
                ..start(launch)?
            });
        }
        start(Launch::new(config, host::unique(), store)?)
    }
}

/// Why a node can't start. After such an error nothing is running, and the other nodes have noticed nothing.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum BuildError {
    /// There is neither a [key](Builder::key) nor a request for [clear text](Builder::clear_text).
    #[error("the node has no key: give all nodes the same with `key`, or ask for `clear_text`")]
    NoKey,
    /// A setting, a resource or a constraint is invalid. The text names it, and says why.
    #[error("{0}")]
    Invalid(String),
    /// The node can't listen at this address, for example because the port is in use.
    #[error("{}", listen_failure(.0, .1))]
    Listen(SocketAddr, io::Error),
    /// Another node, probably in another process, uses this directory.
    #[error("{} is locked: another node uses it", .0.display())]
    Locked(PathBuf),
    /// The directory for state that survives a restart can't be used.
    #[error("{shown}: {1}", shown = .0.display())]
    Store(PathBuf, io::Error),
    /// The voters have permanently excluded the disk with this directory in an earlier run: it is [retired](Ended::Retired) or [shut
    /// out](Ended::ShutOut).
    #[error("the node in {shown} can't start: {1}", shown = .0.display())]
    Ended(PathBuf, Ended),
    /// The node's thread can't be started.
    #[error("the node's thread can't be started: {0}")]
    Thread(io::Error),
    /// The admin socket can't be opened at this path.
    #[error("the admin socket {shown} can't be opened: {1}", shown = .0.display())]
    AdminSocket(PathBuf, io::Error),
}

impl BuildError {
    /// Converts the reason why the event loop of a node with this directory can't start.
    pub(crate) fn of_start(error: StartError, directory: PathBuf) -> Self {
        match error {
            StartError::Config(why) => Self::Invalid(why.to_string()),
            StartError::Store(error) => Self::Store(directory, error),
            StartError::Thread(error) => Self::Thread(error),
        }
    }
}

/// Describes why a node can't listen at `address`.
fn listen_failure(address: &SocketAddr, error: &io::Error) -> String {
    if error.kind() == io::ErrorKind::AddrNotAvailable {
        let ip = address.ip();
        format!("{ip} isn't an address of this machine; if it is forwarded here, set `listen`")
    } else {
        format!("the node can't listen: {error}")
    }
}

impl Builder {
    pub(crate) fn new(me: u32) -> Self {
        Self {
            me,
            peers: Vec::new(),
            #[cfg(feature = "admin")]
            admin_socket: None,
            listen: None,
            socket: None,
            name: String::new(),
            key: None,
            previous_key: None,
            is_clear: false,
            directory: None,
            data: Vec::new(),
            timing: TimingKeys::default(),
            founds_on_request: false,
            hang_timeout: HANG_TIMEOUT,
            quorum: None,
            #[cfg(feature = "resources")]
            resources: crate::DeclaredResources::default(),
        }
    }

    /// Sets the id (1 to 65535) and the [address](Address) of every node, including this node.
    ///
    /// Starting all listed nodes with the same ids and with empty directories founds a cluster, with these nodes as its voters. A node that
    /// lists only itself and has a directory needs [`Node::found`] instead, because it can't tell its first start from the loss of its
    /// disk.
    ///
    /// Once the cluster exists, the list of peers that it has agreed on is in force, and [`Node::add_peer`] and [`Node::remove_peer`]
    /// change that list. The list given here then only says where to look for the other nodes. A name is resolved again whenever its node
    /// doesn't answer.
    pub fn peers<A: Into<Address>>(mut self, nodes: impl IntoIterator<Item = (u32, A)>) -> Self {
        self.peers = nodes.into_iter().map(|(id, at)| (id, at.into())).collect();
        self
    }

    /// Sets the rule for quorum, which resources and [`Members::is_quorate`](crate::Members::is_quorate) follow. Default: a majority, but
    /// two nodes with resources have to choose. **Leaders, shards and replicas need a majority under every rule.**
    ///
    /// With a rule or with resources, [`Builder::peers`] is a fixed list like corosync's nodelist: the rule counts these nodes, and no
    /// other node can join. To add or remove a node, restart the nodes one after another with a list that differs in that one node. Then
    /// call [`Node::add_peer`] or [`Node::remove_peer`], so that the voters follow. Stop all nodes
    /// to change the rule or its tie breaker.
    pub fn quorum(mut self, quorum: Quorum) -> Self {
        self.quorum = Some(quorum);
        self
    }

    /// Allows only [`Node::found`] to found a cluster. Use this in production.
    ///
    /// If all listed nodes lose their disks or get the wrong volumes, they then wait for an operator instead of starting a new, empty
    /// cluster. Such a cluster can also grow to any size without restarts.
    pub fn found_on_request(mut self) -> Self {
        self.founds_on_request = true;
        self
    }

    /// Opens a Unix socket at this path, through which the command `ringwright admin` shows the cluster, backs it up, drains this node,
    /// changes the peers, and recovers from a lost majority. Only root and this process's user can use the socket. Default: none.
    ///
    /// A missing directory is created, and a lock file is kept beside the socket. On Windows, the start fails with
    /// [`BuildError::AdminSocket`]. A simulated host opens no socket. `docs/embedding/operating.md` describes the commands.
    #[cfg(feature = "admin")]
    pub fn admin_socket(mut self, path: impl Into<PathBuf>) -> Self {
        self.admin_socket = Some(path.into());
        self
    }

    /// Sets how long the program may hang before this node gives up its leaderships and shards. The node keeps voting, and becomes a
    /// candidate again once the program runs. Default: 10 s. The minimum is 100 ms, and `Duration::MAX` means never.
    ///
    /// The program counts as hanging while the tokio runtime that called [`Builder::start`] runs no task, or while one call of a replica's
    /// `apply` or `read` doesn't return. The node notices a hang after between 1 and 1.5 times this timeout. It doesn't notice a single
    /// task that waits for ever.
    pub fn hang_timeout(mut self, timeout: Duration) -> Self {
        self.hang_timeout = timeout;
        self
    }

    /// Sets the address to listen on, such as `0.0.0.0:7400` or `[::]:7400`. Peers are only reached over the same IP version.
    ///
    /// The default is this node's own address in [`Builder::peers`]. If that is a name that resolves to no address of this machine, the
    /// node listens on all addresses, with the IP version that its name or its peers turn out to have.
    pub fn listen(mut self, address: impl Into<Address>) -> Self {
        self.listen = Some(address.into());
        self
    }

    /// Gives the node a UDP socket that is already bound, instead of an address to [listen](Builder::listen) on. A test can so run nodes on
    /// ports that the system chooses:
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let (mut sockets, mut peers, mut nodes) = (Vec::new(), Vec::new(), Vec::new());
    /// for id in 1..=3 {
    ///     let socket = std::net::UdpSocket::bind("127.0.0.1:0")?;
    ///     peers.push((id, socket.local_addr()?));
    ///     sockets.push((id, socket));
    /// }
    /// for (id, socket) in sockets {
    ///     let builder = ringwright::Node::builder(id).peers(peers.clone()).key([7; 32]);
    ///     nodes.push(builder.socket(socket).start().await?);
    /// }
    /// nodes[0].lead("test").await?.won().await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// The node changes the socket's options. A clone of this builder keeps the socket open, and can start the node again on the same port.
    /// [`Builder::start`] refuses a socket that is connected or in use, a socket together with `listen`, and any socket in a simulation.
    pub fn socket(mut self, socket: UdpSocket) -> Self {
        self.socket = Some(Arc::new(Mutex::new(socket)));
        self
    }

    /// Sets the secret with which all packets are encrypted and authenticated (AES-256, HMAC-SHA-256). It must have at least 16 random
    /// bytes, and be the same on all nodes. Whoever has the secret can read and change everything. [`key_file`](crate::key_file) creates
    /// and reads a file with such a secret.
    pub fn key(mut self, secret: impl AsRef<[u8]>) -> Self {
        self.key = Some(Secret::new(secret.as_ref()));
        self
    }

    /// Sets the old secret that [`Builder::key`] replaces.
    ///
    /// The node uses the old secret until all voters and members have the new secret, so the key can be changed by restarting one node
    /// after another. Until the last voter has the new secret, a restart with the old settings rolls the change back. [`Node::change_key`]
    /// changes the key without a restart.
    pub fn previous_key(mut self, secret: impl AsRef<[u8]>) -> Self {
        self.previous_key = Some(Secret::new(secret.as_ref()));
        self
    }

    /// Turns encryption and authentication off. **Anybody who can send a packet to a node can then read and change everything.**
    pub fn clear_text(mut self) -> Self {
        self.is_clear = true;
        self
    }

    /// Sets the cluster's name. Nodes with different names ignore each other, even if they have the same key, or none. Default: empty.
    pub fn cluster_name(mut self, name: impl Into<String>) -> Self {
        self.name = name.into();
        self
    }

    /// Sets the directory for state that survives a restart: the list of peers, leaderships, and replicas. No other node may use the same
    /// directory.
    ///
    /// By default, all state is kept in memory. A node that restarts then counts as a new node. If a majority has restarted, there is no
    /// leader until all voters are present.
    pub fn store(mut self, directory: impl AsRef<Path>) -> Self {
        self.directory = Some(directory.as_ref().to_owned());
        self
    }

    /// Sets up to 1024 bytes that all [members](Node::watch_members) see, such as this node's HTTP address. Default: none.
    pub fn data(mut self, data: impl Into<Vec<u8>>) -> Self {
        self.data = data.into();
        self
    }

    /// Sets the token timeout (corosync's `token`), after which the ring counts as broken. Default: 3 s, plus 650 ms for each node beyond
    /// two. It must be the same on all nodes.
    ///
    /// Setting it also makes failure detection patient: the ring waits for this timeout, and then 1.2 times as long again, before it
    /// excludes a silent node. Leases last for both times together.
    pub fn token_timeout(mut self, timeout: Duration) -> Self {
        self.timing.token = Some(ringwright_node::unstable::token_millis(timeout));
        self
    }

    /// Chooses how quickly a silent node is excluded. A fast ring excludes a host that is silent for about a tenth of a second, and moves
    /// its leaderships. A patient ring waits as long as corosync does. Default: fast, unless [`Builder::token_timeout`] is set or another
    /// member needs a patient ring.
    pub fn failure_detection(mut self, choice: FailureDetection) -> Self {
        self.timing.failure_detection = choice;
        self
    }

    /// Starts the node on a thread of its own, so that it keeps running while the program blocks its runtime. This call doesn't wait for
    /// the other nodes. In a simulation, the node runs on the caller's thread.
    ///
    /// Cancel safe: if the future is dropped, the node leaves again.
    ///
    /// # Errors
    ///
    /// Fails if there is no key, a setting is invalid, the port is in use, or the directory is locked, unusable or retired.
    ///
    /// # Panics
    ///
    /// Panics outside a tokio runtime.
    pub async fn start(self) -> Result<Node, BuildError> {
        self.launch_boxed().await
    }

    /// Starts the node's thread, and runs [`Self::launch`] on it.
    fn launch_boxed(self) -> BoxFuture<'static, Result<Node, BuildError>> {
        let span = info_span!("node", id = self.me);
        let start = async move {
            observer::tell(observer::Event::NodeStarts);
            let thread = NodeThread::start(self.me).map_err(BuildError::Thread)?;
            let places = self.parse_peers().map_err(BuildError::Invalid)?;
            let event_loop = EventLoop {
                thread,
                #[cfg(feature = "resources")]
                resources: self
                    .resources
                    .prepare(self.me, &places, self.quorum)
                    .await
                    .map_err(BuildError::Invalid)?,
            };
            #[cfg(feature = "admin")]
            let admin_socket = self.admin_socket.clone();
            let hang_timeout = self.hang_timeout;
            let (runtime, launch) = (event_loop.thread.runtime(), self.launch(event_loop, places));
            #[cfg(feature = "admin")]
            let launch = crate::admin::with_socket(admin_socket, Box::pin(launch));
            let node = if host::simulated().is_some() {
                launch.await?
            } else {
                // If the caller is gone when the task ends, tokio drops the node, which then leaves.
                let task = runtime.spawn(launch.in_current_span());
                task.await.expect("the node's thread has panicked")?
            };
            node.heartbeat
                .start(node.coordination.clone(), hang_timeout);
            Ok(node)
        };
        Box::pin(start.instrument(span))
    }

    /// Starts the node. This runs on the node's thread, so that the sockets and the task of the peer directory belong to its runtime.
    async fn launch(
        mut self,
        event_loop: EventLoop,
        places: VecMap<u32, ParsedAddress>,
    ) -> Result<Node, BuildError> {
        let socket = self.claim_socket().await.map_err(BuildError::Invalid)?;
        if self.hang_timeout < HANG_TIMEOUT_MIN {
            return Err(BuildError::Invalid(format!(
                "the hang timeout is {:?}, and must be at least {HANG_TIMEOUT_MIN:?}",
                self.hang_timeout
            )));
        }
        let (keys, votequorum) = (
            self.keys()?,
            self.votequorum().map_err(BuildError::Invalid)?,
        );
        Timing::resolve(&self.timing, places.len())
            .map_err(|why| BuildError::Invalid(why.to_string()))?;
        let own = places[&self.me].clone();
        let listens = self.listen_addresses(&own).await?;
        let addresses = places.iter().map(|(id, place)| (*id, place.to_string()));
        let addresses: VecMap<_, _> = addresses.collect();
        // A single node with a directory can't tell its first start from the loss of its disk, so it doesn't found a cluster by itself. A
        // node without a directory has nothing to lose, and `add_peer` refuses to let the cluster outgrow it.
        let is_lone_disk = places.len() == 1 && self.directory.is_some();
        let profile = Profile {
            founds_by_itself: !self.founds_on_request && !is_lone_disk,
            // The core fills in the disk's id.
            disk: 0,
            address: addresses[&self.me].clone(),
            listed: places.keys().copied().collect(),
            key: keys.fingerprint(),
            data: self.data.clone(),
        };
        let prepared = cluster::prepare(addresses, self.directory.clone()).await;
        let prepared = prepared.map_err(|error| self.store_error(error))?;
        let mut directory = PeerDirectory::new(
            self.me,
            places,
            keys,
            prepared.identity(),
            self.timing.clone(),
            votequorum,
            self.directory.clone(),
        )
        .await;
        let mut transport = bind(&mut directory, &listens, socket.as_deref()).await?;
        transport.1.given_socket = socket;
        if self.listen.is_none() {
            directory.follow_own_name(own);
        }
        let (config, path) = (
            directory.config(),
            self.directory.clone().unwrap_or_default(),
        );
        let node = if self.directory.is_some() {
            let (me, opened) = (NodeId(self.me), path.clone());
            let store = host::on_disk(move || FileStore::open(opened, me))
                .await
                .flatten();
            let store = store.map_err(|error| BuildError::Store(path.clone(), error))?;
            event_loop.start(config, transport, store)
        } else {
            event_loop.start(config, transport, MemoryStore::default())
        };
        let mut node = node.map_err(|error| BuildError::of_start(error, path))?;
        cluster::start(
            &mut node,
            prepared,
            profile,
            self.hang_timeout,
            Some(directory),
        );
        Ok(node)
    }

    /// Checks the socket that the program has given, if any, locks it, and makes its address the address to listen on.
    async fn claim_socket(&mut self) -> Result<Option<OwnedMutexGuard<UdpSocket>>, String> {
        let Some(socket) = self.socket.take() else {
            return Ok(None);
        };
        // As with a port that is in use, the previous node may be just ending.
        let socket = timeout(BIND_PAUSE * BIND_ATTEMPTS, socket.lock_owned()).await;
        let socket = socket.map_err(
            |_| "the `socket` is in use by a running node: await that node's `leave` first",
        )?;
        if self.listen.is_some() {
            return Err("the node has a `socket`, but `listen` is set too".into());
        }
        if host::simulated().is_some() {
            return Err("a simulated node can't use a real `socket`".into());
        }
        if let Ok(peer) = socket.peer_addr() {
            return Err(format!(
                "the `socket` is connected to {peer}, so it can't hear other nodes"
            ));
        }
        let own = socket
            .local_addr()
            .map_err(|error| format!("the `socket` has no address: {error}"))?;
        self.listen = Some(own.into());
        Ok(Some(socket))
    }

    /// Returns votequorum's options; `None` if the node has neither a rule nor resources, so that its quorum is a majority of the voters.
    fn votequorum(&self) -> Result<Option<Options>, String> {
        let is_needed = self.quorum.is_some();
        #[cfg(feature = "resources")]
        let is_needed = is_needed || !self.resources.is_empty();
        let ids: Vec<_> = self.peers.iter().map(|(id, _)| *id).collect();
        let (options, _) = quorum::resolve(self.quorum, &ids)?;
        Ok(is_needed.then_some(options))
    }

    /// Converts an error from opening the registry's files.
    fn store_error(&self, error: OpenError) -> BuildError {
        let directory = self.directory.clone().unwrap_or_default();
        match error {
            OpenError::Locked(_) => BuildError::Locked(directory),
            OpenError::Ended(_, why) => BuildError::Ended(directory, why),
            OpenError::Store(path, error) => BuildError::Store(path, error),
            other => BuildError::Store(directory, io::Error::other(other)),
        }
    }

    /// Derives the credentials from the key settings, and checks that those settings are consistent.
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

    /// Parses and checks the addresses of all peers.
    fn parse_peers(&self) -> Result<VecMap<u32, ParsedAddress>, String> {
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
                other.check_same_ip_version(&place)?;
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

    /// Returns the addresses on which the node may listen, in order of preference. `own` is its own entry among the peers.
    async fn listen_addresses(&self, own: &ParsedAddress) -> Result<Vec<SocketAddr>, BuildError> {
        if let Some(listen) = &self.listen {
            let place = listen.parse().map_err(BuildError::Invalid)?;
            let found = Some(place.resolve().await).filter(|it| !it.is_empty());
            return found.ok_or_else(|| {
                BuildError::Invalid(format!(
                    "{place}, the address to listen on, doesn't resolve"
                ))
            });
        }
        let mut found = timeout(RESOLVE_TIMEOUT, own.resolve_own())
            .await
            .unwrap_or_default();
        // A name may resolve to an address that is forwarded to this machine, as in a container. So the last resort is all addresses.
        if let ParsedAddress::Named(_, port) = own {
            found.push((Ipv4Addr::UNSPECIFIED, *port).into());
        }
        Ok(found)
    }
}

/// Binds the first of these addresses that exists on this machine, unless the program has `given` a socket.
async fn bind(
    directory: &mut PeerDirectory,
    listens: &[SocketAddr],
    given: Option<&UdpSocket>,
) -> Result<(Knet, LinkSockets), BuildError> {
    let (mut index, mut attempts) = (0, 1);
    loop {
        match directory.bind(listens[index], given) {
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
