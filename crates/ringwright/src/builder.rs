//! Starts a node from a list of addresses and a key, for programs that have no corosync.conf.
//!
//! [`Builder::start`] checks the settings, opens the node's directory and socket, and starts the
//! event loop on a new thread.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use ringwright_map::VecMap;
use ringwright_node::Quorum;
use ringwright_node::unstable::knet::{Credentials, NODES_MAX};
use ringwright_node::unstable::{Agreement, AgreementSettings, Secret};
use ringwright_runtime::{
    BoxFuture, FileStore, KnetTransport, Launch, LinkSockets, MemoryStore, Network, NodeThread,
    StartError, Store, files, host, observer, peer_file,
};
use ringwright_totem::NodeId;
use ringwright_totem::ring::FailureDetection;
use ringwright_totem::ring::timing::TimingKeys;
use tokio::sync::{Mutex, OwnedMutexGuard, mpsc, watch};
use tokio::time::{sleep, timeout};
use tracing::{Instrument, info_span};

use crate::address::{Address, ParsedAddress};
use crate::directory::PeerDirectory;
use crate::node::Node;
use crate::secret::public_credentials;

/// How long to wait for the node's own name to resolve. After that, the node listens on all
/// addresses.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(1);
/// How often a port that is in use is tried. A previous process that is just ending may still have
/// the port.
const BIND_ATTEMPTS: u32 = 20;
/// The pause between two attempts to bind the port.
const BIND_PAUSE: Duration = Duration::from_millis(25);

/// The file that a node locks in its directory. With replication it is the lock of the cluster's
/// own replica, so nodes with and without replication exclude each other.
const LOCK_FILE: &str = "replica-ringwright.cluster.lock";

/// Settings for starting a node; see [`Node::builder`].
///
/// `Builder::replication` changes the parameter `K`, and with it the node that `start` returns.
#[derive(Clone, Debug)]
#[must_use]
pub struct Builder<K = ()> {
    /// The settings of every node.
    pub(crate) settings: Settings,
    /// The settings for replication, if the node has that.
    #[cfg_attr(
        not(feature = "replication"),
        expect(dead_code, reason = "it is always `()`")
    )]
    pub(crate) kind: K,
}

/// The settings that every node has.
#[derive(Clone, Debug, Default)]
pub(crate) struct Settings {
    pub(crate) me: u32,
    /// See [`Builder::peers`].
    peers: Vec<(u32, Address)>,
    /// See [`Builder::witness`].
    pub(crate) witnesses: BTreeSet<u32>,
    /// See [`Builder::second_link`].
    second_addresses: BTreeMap<u32, SocketAddr>,
    /// See [`Builder::listen`].
    listen: Option<Address>,
    /// See [`Builder::socket`]. A running node holds the lock, so that no clone of the builder
    /// starts a second node on that socket.
    socket: Option<Arc<Mutex<UdpSocket>>>,
    /// See [`Builder::cluster_name`].
    pub(crate) name: String,
    /// See [`Builder::key`].
    key: Option<Secret>,
    /// True if [`Builder::clear_text`] was called.
    pub(crate) is_clear: bool,
    /// See [`Builder::store`]; `None` keeps all state in memory.
    pub(crate) directory: Option<PathBuf>,
    /// The token timeout and the choice of failure detection, as far as they were set.
    timing: TimingKeys,
    /// See [`Builder::quorum`].
    quorum: Option<Quorum>,
    /// The resources with their agents and constraints.
    #[cfg(feature = "resources")]
    pub(crate) resources: crate::resource::Declared,
}

/// A node whose settings are checked, and whose thread runs.
pub(crate) struct Starting {
    pub(crate) settings: Settings,
    /// The addresses of all peers, including this node.
    pub(crate) places: VecMap<u32, ParsedAddress>,
    thread: NodeThread,
    /// The program's runtime, on which the agents run.
    #[cfg(feature = "resources")]
    program_runtime: tokio::runtime::Handle,
    /// The socket that the program has given.
    socket: Option<OwnedMutexGuard<UdpSocket>>,
    /// The addresses on which the node may listen, in order of preference.
    listens: Vec<SocketAddr>,
}

/// Why a node can't start. After such an error nothing is running, and the other nodes have noticed
/// nothing.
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
    /// This directory has the state of the peer with this id. It is left as it is.
    #[error("{shown} belongs to node {1}: give each node its own directory", shown = .0.display())]
    OtherNode(PathBuf, NodeId),
    /// The directory for state that survives a restart can't be used.
    #[error("{shown}: {1}", shown = .0.display())]
    Store(PathBuf, io::Error),
    /// The cluster has [removed](crate::Ended::Removed) the node with this directory in an earlier
    /// run. With replication, the voters may also have excluded its disk for good.
    #[error("the node in {shown} can't start: {1}", shown = .0.display())]
    Ended(PathBuf, crate::Ended),
    /// The node's thread can't be started.
    #[error("the node's thread can't be started: {0}")]
    Thread(io::Error),
    /// The admin socket can't be opened at this path.
    #[error("the admin socket {shown} can't be opened: {1}", shown = .0.display())]
    #[cfg(feature = "admin")]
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

impl Node {
    /// Returns a builder for the node with id `me` (1 to 65535) of a program's own cluster.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// // A cluster of one node. For more nodes, list them all, and start each with its own id.
    /// let peers = [(1, "127.0.0.1:7400")];
    /// # let peers = [(1, std::net::UdpSocket::bind("127.0.0.1:0")?.local_addr()?)];
    /// let node = ringwright::Node::builder(1).peers(peers).key(b"use 32 random bytes instead").start().await?;
    ///
    /// let mut chat = node.join_group("chat").await?;
    /// chat.send("hello").await?;
    /// let joined = chat.recv().await?; // The first event is the membership that includes this process.
    /// let message = chat.recv().await?;
    /// assert!(matches!(message, ringwright::group::Event::Message { payload, .. } if payload == "hello"));
    /// node.shutdown().await;
    /// # Ok(())
    /// # }
    /// ```
    pub fn builder(me: impl Into<NodeId>) -> Builder {
        let settings = Settings {
            me: me.into().0,
            ..Settings::default()
        };
        Builder { settings, kind: () }
    }
}

impl<K> Builder<K> {
    /// Sets the id (1 to 65535) and the [address](Address) of every node, including this node.
    ///
    /// The list only counts until the node has met a majority. From then on the cluster's stored
    /// list is in force, which [`Node::change_peers`] changes, and no other node can join. A name
    /// is resolved again whenever its node doesn't answer.
    ///
    /// `Builder::replication` describes what the list means with replication.
    pub fn peers<A: Into<Address>>(
        mut self,
        nodes: impl IntoIterator<Item = (impl Into<NodeId>, A)>,
    ) -> Self {
        self.settings.peers = nodes
            .into_iter()
            .map(|(id, at)| (id.into().0, at.into()))
            .collect();
        self
    }

    /// Sets the rule for quorum, which resources and
    /// [`Members::is_quorate`](crate::Members::is_quorate) follow. Default: a majority, but two
    /// nodes with resources have to choose. Like the peers, the rule only counts until the node has
    /// met a majority.
    pub fn quorum(mut self, quorum: Quorum) -> Self {
        self.settings.quorum = Some(quorum);
        self
    }

    /// Makes one of the peers a *witness*, which votes and stores the list of nodes, but runs no
    /// resource, needs no privileges, and is never fenced. With a witness, a pair survives the loss
    /// of any one machine. [`Members::has_failover`](crate::Members::has_failover) turns false
    /// while the witness is away.
    ///
    /// The witness ignores the resources of its own builder, so it can run the same program. It can
    /// also be the command `ringwright-witness` of this crate. A cluster with replication can't
    /// have a witness.
    pub fn witness(mut self, node: impl Into<NodeId>) -> Self {
        self.settings.witnesses.insert(node.into().0);
        self
    }

    /// Gives nodes a second address each, on another network. Two nodes that both have one use that
    /// network while the first doesn't work between them. A simulated host has only one network,
    /// and ignores this setting. Source: kronosnet's redundant links, in passive mode.
    pub fn second_link(
        mut self,
        nodes: impl IntoIterator<Item = (impl Into<NodeId>, SocketAddr)>,
    ) -> Self {
        let nodes = nodes.into_iter();
        self.settings.second_addresses = nodes.map(|(id, at)| (id.into().0, at)).collect();
        self
    }

    /// Sets the address to listen on, such as `0.0.0.0:7400` or `[::]:7400`. Peers are only reached
    /// over the same IP version.
    ///
    /// The default is this node's own address in [`Builder::peers`]. If that is a name that
    /// resolves to no address of this machine, the node listens on all addresses, with the IP
    /// version that its name or its peers turn out to have.
    pub fn listen(mut self, address: impl Into<Address>) -> Self {
        self.settings.listen = Some(address.into());
        self
    }

    /// Gives the node a UDP socket that is already bound, instead of an address to
    /// [listen](Builder::listen) on. A test can so run nodes on ports that the system chooses:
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
    /// nodes[0].watch_members().wait_for(|members| members.is_quorate).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// The node changes the socket's options. A clone of this builder keeps the socket open, and
    /// can start the node again on the same port. [`Builder::start`] refuses a socket that is
    /// connected or in use, a socket together with `listen`, and any socket in a simulation.
    pub fn socket(mut self, socket: UdpSocket) -> Self {
        self.settings.socket = Some(Arc::new(Mutex::new(socket)));
        self
    }

    /// Sets the secret with which all packets are encrypted and authenticated (AES-256,
    /// HMAC-SHA-256). It must have at least 16 random bytes, and be the same on all nodes. Whoever
    /// has the secret can read and change everything. [`key_file`](crate::key_file) creates and
    /// reads a file with such a secret.
    pub fn key(mut self, secret: impl AsRef<[u8]>) -> Self {
        self.settings.key = Some(Secret::new(secret.as_ref()));
        self
    }

    /// Turns encryption and authentication off. **Anybody who can send a packet to a node can then
    /// read and change everything.**
    pub fn clear_text(mut self) -> Self {
        self.settings.is_clear = true;
        self
    }

    /// Sets the cluster's name. Nodes with different names ignore each other, even if they have the
    /// same key, or none. Default: empty.
    pub fn cluster_name(mut self, name: impl Into<String>) -> Self {
        self.settings.name = name.into();
        self
    }

    /// Sets the directory for state that survives a restart: the ring's sequence number, from which
    /// fencing tokens are made, and the list of nodes. With replication, it also has
    /// the leaderships and the replicas. No other node may use the same
    /// directory.
    ///
    /// By default, all state is kept in memory. With replication, a node that restarts then counts
    /// as a new node, and after the restart of a majority there is no leader until all voters are
    /// present.
    pub fn store(mut self, directory: impl AsRef<Path>) -> Self {
        self.settings.directory = Some(directory.as_ref().to_owned());
        self
    }

    /// Sets the token timeout (corosync's `token`), after which the ring counts as broken.
    /// Default: 3 s. As in corosync, 650 ms are added for each node beyond two, and the sum must be
    /// at least 30 ms. It must be the same on all nodes.
    ///
    /// Setting it also makes failure detection patient: the ring waits for this timeout, and then
    /// 1.2 times as long again, before it excludes a silent node. Leases last for both times
    /// together.
    pub fn token_timeout(mut self, timeout: Duration) -> Self {
        self.settings.timing.token = Some(ringwright_node::unstable::token_millis(timeout));
        self
    }

    /// Chooses how quickly a silent node is excluded. A fast ring excludes a host that is silent
    /// for about a tenth of a second, and moves its leaderships. A patient ring waits as long as
    /// corosync does. Default: fast, unless [`Builder::token_timeout`] is set or another member
    /// needs a patient ring.
    pub fn failure_detection(mut self, choice: FailureDetection) -> Self {
        self.settings.timing.failure_detection = choice;
        self
    }
}

impl Builder {
    /// Starts the node on a thread of its own, so that it keeps running while the program blocks
    /// its runtime. This call doesn't wait for the other nodes. In a simulation, the node runs on
    /// the caller's thread.
    ///
    /// Cancel safe: if the future is dropped, the node leaves again.
    ///
    /// # Errors
    ///
    /// Fails if there is no key, a setting is invalid, the port is in use, or the directory is
    /// locked, unusable, or another node's.
    ///
    /// # Panics
    ///
    /// Panics outside a tokio runtime.
    pub async fn start(self) -> Result<Node, BuildError> {
        self.settings
            .start(|starting| Box::pin(starting.launch_alone()))
            .await
    }
}

impl Starting {
    /// Starts a node without replication.
    async fn launch_alone(mut self) -> Result<Node, BuildError> {
        let mut directory = self.directory().await?;
        let lock = match self.settings.directory.clone() {
            Some(path) => {
                let lock = lock(path.clone()).await?;
                self.check_owner(path).await?;
                Some(lock)
            }
            None => None,
        };
        let (node, handles) = self.launch(&mut directory, lock, false).await?;
        host::spawn(directory.run(node.runtime.clone(), handles));
        Ok(node)
    }

    /// Refuses a directory that only has a peer's state. The node would forget its own ring
    /// sequence, so its fencing tokens could fall. With replication, the disk's identity does that.
    async fn check_owner(&self, directory: PathBuf) -> Result<(), BuildError> {
        let (path, mut owners) = (directory.clone(), self.places.clone());
        let found = host::on_disk(move || {
            owners.retain(|id, _| FileStore::has_state(&path, NodeId(*id)));
            owners
        });
        let owners = found
            .await
            .map_err(|error| BuildError::Store(directory.clone(), error))?;
        match owners.keys().next() {
            // A directory that several nodes have used is accepted as long as this node is among
            // them.
            Some(other) if !owners.contains_key(&self.settings.me) => {
                Err(BuildError::OtherNode(directory, NodeId(*other)))
            }
            _ => Ok(()),
        }
    }

    /// Makes the remaining checks, and returns the directory of the peers.
    pub(crate) async fn directory(&mut self) -> Result<PeerDirectory, BuildError> {
        let settings = &mut self.settings;
        self.socket = settings.claim_socket().await.map_err(BuildError::Invalid)?;
        let credentials = settings.credentials()?;
        let checked = settings.agreement(&self.places).check();
        checked.map_err(BuildError::Invalid)?;
        // A simulated host has only one network.
        if host::simulated().is_some() {
            settings.second_addresses.clear();
        }
        self.listens = settings
            .listen_addresses(&self.places[&settings.me])
            .await?;
        Ok(PeerDirectory::new(
            settings.me,
            self.places.clone(),
            credentials,
            settings.timing.clone(),
            &settings.second_addresses,
        ))
    }

    /// Reads the stored list of nodes, if there is one. The directory has to be locked.
    async fn open_agreement(&self) -> Result<Agreement, BuildError> {
        use ringwright_node::StartError as Refusal;

        let directory = self.settings.directory.clone();
        let path = directory.as_deref().map(peer_file).unwrap_or_default();
        let mut stored = None;
        if directory.is_some() {
            let file = path.clone();
            let read = host::on_disk(move || files::read(&file)).await.flatten();
            stored = read.map_err(|error| BuildError::Store(path.clone(), error))?;
        }
        let opened = Agreement::new(self.settings.agreement(&self.places), stored.as_deref());
        let directory = directory.unwrap_or_default();
        opened.map_err(|why| match why {
            Refusal::Invalid(why) => BuildError::Invalid(why),
            Refusal::OtherNode(node) => BuildError::OtherNode(directory, node),
            Refusal::Removed => BuildError::Ended(directory, crate::Ended::Removed),
            other => BuildError::Store(path, io::Error::new(io::ErrorKind::InvalidData, other)),
        })
    }

    /// Opens the socket and the store, and starts the event loop. The store keeps `lock`. The
    /// receiver closes when the program has dropped its last handle.
    ///
    /// A node that `is_replicated` only runs votequorum if it has a rule for quorum, or resources.
    pub(crate) async fn launch(
        mut self,
        directory: &mut PeerDirectory,
        lock: Option<files::Lock>,
        is_replicated: bool,
    ) -> Result<(Node, mpsc::Receiver<Infallible>), BuildError> {
        let has_votequorum = !is_replicated || self.settings.quorum.is_some();
        #[cfg(feature = "resources")]
        let has_votequorum = has_votequorum || !self.settings.resources.is_empty();
        let mut parts = Parts::default();
        if has_votequorum {
            let agreement = self.open_agreement().await?;
            directory.set_list(&agreement.peer_list(), &BTreeSet::new());
            #[cfg(feature = "resources")]
            {
                let (settings, runtime) = (&self.settings, &self.program_runtime);
                let prepared = settings
                    .resources
                    .prepare(&settings.name, &agreement, runtime);
                parts.resources = Some(prepared.await.map_err(BuildError::Invalid)?);
            }
            parts.agreement = Some(agreement);
        }
        let (knet, mut sockets) = bind(directory, &self.listens, self.socket.as_deref()).await?;
        sockets.given_socket = self.socket.take();
        let me = self.settings.me;
        if self.settings.listen.is_none() {
            directory.follow_own_name(self.places[&me].clone());
        }
        let (thread, path) = (self.thread, self.settings.directory);
        let node = if let Some(path) = path.clone() {
            let opened = path.clone();
            let store = host::on_disk(move || FileStore::open(opened, NodeId(me)))
                .await
                .flatten();
            let store = store.map_err(|error| BuildError::Store(path, error))?;
            parts.start(thread, directory, (knet, sockets), store.with_lock(lock))
        } else {
            parts.start(thread, directory, (knet, sockets), MemoryStore::default())
        };
        let mut node =
            node.map_err(|error| BuildError::of_start(error, path.unwrap_or_default()))?;
        let (sender, handles) = mpsc::channel(1);
        (node.directory, node.is_replicated) = (Some(sender), is_replicated);
        Ok((node, handles))
    }
}

/// The parts that only a node with votequorum has.
#[derive(Default)]
struct Parts {
    agreement: Option<Agreement>,
    /// The checked resources, whose agents wait for tasks.
    #[cfg(feature = "resources")]
    resources: Option<crate::resource::Prepared>,
}

impl Parts {
    /// Starts the event loop.
    #[cfg_attr(
        not(feature = "resources"),
        expect(unused_mut, reason = "resources read the store")
    )]
    fn start(
        self,
        thread: NodeThread,
        directory: &mut PeerDirectory,
        (knet, sockets): (KnetTransport, LinkSockets),
        mut store: impl Store,
    ) -> Result<Node, StartError> {
        let config = self.agreement.as_ref().map(Agreement::ring_config);
        let config = config.unwrap_or_else(|| directory.config());
        #[cfg(feature = "resources")]
        if self.resources.is_some() {
            crate::resource::check_ring_sequence(config.me(), &mut store)?;
        }
        let launch = Launch::new(config, host::unique(), store)?.with_agreement(self.agreement);
        let start = |launch: Launch| {
            // The address isn't monitored: if the socket fails, binding is retried until it
            // succeeds.
            let (network, address) = (<Network>::Knet(Box::new(knet)), watch::channel(true).1);
            let launch = launch.on(thread).with_sockets(sockets);
            launch.start(network, address).map(Node::new)
        };
        #[cfg(feature = "resources")]
        let node = match self.resources {
            Some(resources) => resources.start(launch, start, &mut directory.companions)?,
            None => start(launch)?,
        };
        #[cfg(not(feature = "resources"))]
        let node = start(launch)?;
        directory.watch_list(&node.runtime);
        Ok(node)
    }
}

impl Settings {
    /// Checks the peers on the program's runtime, and runs `launch` on the node's
    /// thread, so that the sockets and the task of the peer directory belong to that thread.
    pub(crate) fn start<T: Send + 'static>(
        self,
        launch: impl FnOnce(Starting) -> BoxFuture<'static, Result<T, BuildError>> + Send + 'static,
    ) -> BoxFuture<'static, Result<T, BuildError>> {
        let span = info_span!("node", id = self.me);
        let start = async move {
            observer::tell(observer::Event::NodeStarts);
            let thread = NodeThread::start(self.me).map_err(BuildError::Thread)?;
            let places = self.parse_peers().map_err(BuildError::Invalid)?;
            let runtime = thread.runtime();
            let launch = launch(Starting {
                #[cfg(feature = "resources")]
                program_runtime: tokio::runtime::Handle::current(),
                settings: self,
                places,
                thread,
                socket: None,
                listens: Vec::new(),
            });
            // A simulated machine has only the caller's thread.
            if host::simulated().is_some() {
                return launch.await;
            }
            // If the caller is gone when the task ends, tokio drops the node, which then leaves.
            let task = runtime.spawn(launch.in_current_span());
            task.await.expect("the node's thread has panicked")
        };
        Box::pin(start.instrument(span))
    }

    /// Returns what these settings say about the list of nodes, which are at `places`.
    fn agreement(&self, places: &VecMap<u32, ParsedAddress>) -> AgreementSettings {
        let addresses = places.iter().map(|(id, place)| (*id, place.to_string()));
        AgreementSettings {
            me: self.me,
            addresses: addresses.collect(),
            second_addresses: self.second_addresses.clone(),
            witnesses: self.witnesses.clone(),
            quorum: self.quorum,
            timing: self.timing.clone(),
            is_durable: self.directory.is_some(),
            resolves_names: true,
        }
    }

    /// Checks the socket that the program has given, if any, locks it, and makes its address the
    /// address to listen on.
    async fn claim_socket(&mut self) -> Result<Option<OwnedMutexGuard<UdpSocket>>, String> {
        let Some(socket) = self.socket.take() else {
            return Ok(None);
        };
        // As with a port that is in use, the previous node may be just ending.
        let socket = timeout(BIND_PAUSE * BIND_ATTEMPTS, socket.lock_owned()).await;
        let socket = socket.map_err(
            |_| "the `socket` is in use by a running node: await that node's `shutdown` first",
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

    /// Derives the credentials from the key settings, and checks that those settings are
    /// consistent.
    fn credentials(&self) -> Result<Credentials, BuildError> {
        match (&self.key, self.is_clear) {
            (None, false) => Err(BuildError::NoKey),
            (None, true) => Ok(public_credentials(&self.name)),
            (Some(key), false) => key
                .credentials(&self.name)
                .map_err(|why| BuildError::Invalid(why.to_string())),
            (Some(_), true) => Err(BuildError::Invalid(
                "the node has a key, but `clear_text` is set too".into(),
            )),
        }
    }

    /// Parses and checks the addresses of all peers.
    fn parse_peers(&self) -> Result<VecMap<u32, ParsedAddress>, String> {
        let listen = self.listen.as_ref().map(Address::parse).transpose()?;
        let mut places = VecMap::new();
        for (id, address) in &self.peers {
            let place = address.of_peer(*id)?;
            if let Some((other, _)) = places
                .iter()
                .find(|(other, known)| *other == id || **known == place)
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
        } else {
            Ok(places)
        }
    }

    /// Returns the addresses on which the node may listen, in order of preference. `own` is its own
    /// entry among the peers.
    async fn listen_addresses(&self, own: &ParsedAddress) -> Result<Vec<SocketAddr>, BuildError> {
        if let Some(listen) = &self.listen {
            let place = listen.parse().map_err(BuildError::Invalid)?;
            let found = Some(place.resolve().await).filter(|addresses| !addresses.is_empty());
            return found.ok_or_else(|| {
                BuildError::Invalid(format!(
                    "{place}, the address to listen on, doesn't resolve"
                ))
            });
        }
        let mut found = timeout(RESOLVE_TIMEOUT, own.resolve_own())
            .await
            .unwrap_or_default();
        // A name may resolve to an address that is forwarded to this machine, as in a container. So
        // the last resort is all addresses.
        if let ParsedAddress::Named(_, port) = own {
            found.push((Ipv4Addr::UNSPECIFIED, *port).into());
        }
        Ok(found)
    }
}

/// Locks a node's directory, which is created if necessary.
async fn lock(directory: PathBuf) -> Result<files::Lock, BuildError> {
    // As with a port that is in use, the previous node may be just ending.
    for _ in 0..BIND_ATTEMPTS {
        let path = directory.clone();
        let attempt = host::on_disk(move || {
            files::open_directory(&path)?;
            files::lock(&path.join(LOCK_FILE))
        });
        match attempt.await.flatten() {
            Ok(Some(lock)) => return Ok(lock),
            Ok(None) => sleep(BIND_PAUSE).await,
            Err(error) => return Err(BuildError::Store(directory, error)),
        }
    }
    Err(BuildError::Locked(directory))
}

/// Binds the first of these addresses that exists on this machine, unless the program has `given` a
/// socket.
async fn bind(
    directory: &mut PeerDirectory,
    listens: &[SocketAddr],
    given: Option<&UdpSocket>,
) -> Result<(KnetTransport, LinkSockets), BuildError> {
    let (mut index, mut attempts) = (0, 1);
    loop {
        match directory.bind(listens[index], given) {
            Ok(bound) => return Ok(bound),
            // This address can't be used here, so the next candidate is tried. A port that is in
            // use is no reason to move on: the peers expect this node at the preferred address.
            Err(error) if error.kind() != io::ErrorKind::AddrInUse && index + 1 < listens.len() => {
                index += 1;
            }
            // A previous process that is just ending may still have the port.
            Err(error) if error.kind() == io::ErrorKind::AddrInUse && attempts < BIND_ATTEMPTS => {
                attempts += 1;
                sleep(BIND_PAUSE).await;
            }
            Err(error) => return Err(BuildError::Listen(listens[index], error)),
        }
    }
}
