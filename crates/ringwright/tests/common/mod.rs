//! Nodes over real UDP on loopback addresses.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use ringwright::corosync::Conf;
use ringwright_node::unstable::manager::StoredCib;
use ringwright_node::unstable::{LinkSettings, Stack};
use ringwright_runtime::{
    Batch, GroupSession, KnetTransport, Launch, MemoryStore, MulticastGroup, Network, NodeHandle,
    Socket, Store, Transport, Udp, UdpSocket,
};
use ringwright_totem::group::Event;
use ringwright_totem::ring::timing::{Timing, TimingKeys};
use ringwright_totem::{Config, GroupName, LinkHint, NodeId, Stable, Target};
use tokio::sync::{Notify, watch};

/// Maximum duration of a test, only reached if something is broken.
pub(crate) const TIME_LIMIT: Duration = Duration::from_mins(1);

/// Returns an address in 127.0.0.0/8 for a host number below 2048, which no other test may use.
///
/// The numbers below 512 belong to [`LoopbackCluster`]. The address includes the process id, which
/// keeps concurrent runs apart.
pub(crate) fn loopback(host: u16) -> Ipv4Addr {
    let [low, high, ..] = std::process::id().to_le_bytes();
    let [last, block] = host.to_le_bytes();
    Ipv4Addr::new(127, high ^ (block << 5), low, last)
}

/// Returns true if the machine has all of 127.0.0.0/8. A Mac only has 127.0.0.1, and wine 8 treats
/// the other addresses as equal.
fn has_loopback_network() -> bool {
    static ANSWER: OnceLock<bool> = OnceLock::new();
    let share_a_port = || {
        let first = std::net::UdpSocket::bind((loopback(2), 0))?;
        std::net::UdpSocket::bind((loopback(3), first.local_addr()?.port()))
    };
    *ANSWER.get_or_init(|| share_a_port().is_ok())
}

/// Returns true, and says so, if this machine can't run a test that needs several IP addresses.
/// corosync's transports `udpu` and `udp` tell nodes apart by their addresses alone.
pub(crate) fn lacks_addresses() -> bool {
    is_skipped(!has_loopback_network(), "several loopback addresses")
}

/// Like [`lacks_addresses`], for a test that needs multicast between loopback addresses.
pub(crate) fn lacks_multicast() -> bool {
    lacks_addresses()
        || is_skipped(
            !cfg!(target_os = "linux"),
            "multicast on the loopback interface",
        )
}

/// Like [`lacks_multicast`], for a test that also needs the Linux variant's reports of closed
/// ports.
pub(crate) fn lacks_error_reports() -> bool {
    let is_portable =
        std::env::var("RINGWRIGHT_PLATFORM").is_ok_and(|platform| platform == "portable");
    lacks_multicast() || is_skipped(is_portable, "the error queue")
}

fn is_skipped(is_missing: bool, what: &str) -> bool {
    if is_missing {
        eprintln!("skipped: this test needs {what}");
    }
    is_missing
}

/// Returns the address of a host number on 127.0.0.1. The system chooses the port at the first
/// call, and no other number gets that port.
pub(crate) fn localhost(host: u16) -> SocketAddr {
    static CHOSEN: Mutex<BTreeMap<u16, SocketAddr>> = Mutex::new(BTreeMap::new());
    let mut chosen = CHOSEN.lock().unwrap();
    while !chosen.contains_key(&host) {
        let free = std::net::UdpSocket::bind("127.0.0.1:0")
            .unwrap()
            .local_addr()
            .unwrap();
        if !chosen.values().any(|taken| *taken == free) {
            chosen.insert(host, free);
        }
    }
    chosen[&host]
}

/// Three nodes that can be started.
pub(crate) struct LoopbackCluster {
    test: u8,
    timing: Timing,
}

impl LoopbackCluster {
    /// `test` must be unique and at most 50, so that tests use different addresses.
    pub(crate) fn of_test(test: u8) -> Self {
        let keys = TimingKeys {
            token: Some(1000),
            token_coefficient: Some(0),
            ..TimingKeys::default()
        };
        let timing = Timing::resolve(&keys, 3).unwrap();
        Self { test, timing }
    }

    /// Returns an address in 127.0.0.0/8 that no other test or concurrent run uses.
    pub(crate) fn address(&self, node: u8) -> IpAddr {
        loopback(u16::from(self.test) * 10 + u16::from(node)).into()
    }

    /// Returns the address on which a node of [`Self::network`] listens.
    pub(crate) fn socket_address(&self, node: u8) -> SocketAddr {
        if has_loopback_network() {
            (self.address(node), self.udp(node).port).into()
        } else {
            localhost(u16::from(self.test) * 10 + u16::from(node))
        }
    }

    /// Returns the transport `udpu`, or on a machine with only 127.0.0.1, knet with a port for each
    /// node.
    pub(crate) fn network(&self, me: u8) -> Network {
        if has_loopback_network() {
            return Network::Udp(self.udp(me));
        }
        let mut links =
            ringwright_node::unstable::knet::Config::new(NodeId(me.into()), self.timing.token());
        for node in (1..=3).filter(|node| *node != me) {
            links = links.with_path(NodeId(node.into()), 0, self.socket_address(node));
        }
        let own = [(0, self.socket_address(me))].into();
        Network::Knet(Box::new(
            KnetTransport::new(LinkSettings::new(links, None), own).unwrap(),
        ))
    }

    pub(crate) fn udp(&self, me: u8) -> Udp {
        let nodes = [1, 2, 3].map(|id| (NodeId(id.into()), self.address(id)));
        Udp::unicast(NodeId(me.into()), nodes.into())
    }

    /// Transport `udp`, with a group that only this test uses.
    pub(crate) fn multicast(&self, me: u8) -> Udp {
        let IpAddr::V4(own) = self.address(me) else {
            unreachable!("the loopback network is IPv4");
        };
        let [_, high, low, _] = own.octets();
        let group = MulticastGroup {
            address: Ipv4Addr::new(239, high, low, self.test).into(),
            ttl: 1,
        };
        Udp {
            group: Some(group),
            ..self.udp(me)
        }
    }

    /// Writes and reads a corosync.conf with the nodes 1 to `count`.
    pub(crate) async fn conf(&self, directory: &std::path::Path, me: u8, count: u8) -> Conf {
        let node = |id| {
            format!(
                "node {{\nring0_addr: {}\nnodeid: {id}\n}}\n",
                self.address(id)
            )
        };
        let nodes: String = (1..=count).map(node).collect();
        let totem = "totem {\nversion: 2\ntransport: udpu\ntoken: 1000\ntoken_coefficient: 0\n}";
        let path = directory.join(format!("{me}.conf"));
        std::fs::write(
            &path,
            format!(
                "{totem}\nquorum {{\nprovider: corosync_votequorum\n}}\nnodelist {{\n{nodes}}}\n"
            ),
        )
        .unwrap();
        Conf::read(path, u32::from(me))
            .await
            .unwrap()
            .store(directory.join(me.to_string()))
    }

    pub(crate) fn config(&self, me: u8) -> Config {
        Config::new(u32::from(me), 1..=3).with_timing(self.timing.clone())
    }

    pub(crate) fn start(&self, me: u8) -> NodeHandle {
        self.start_with(me, MemoryStore::default(), watch::channel(true).1)
    }

    pub(crate) fn start_with(
        &self,
        me: u8,
        store: impl Store,
        address: watch::Receiver<bool>,
    ) -> NodeHandle {
        Launch::new(self.config(me), 7, store)
            .and_then(|launch| launch.start(self.network(me), address))
            .unwrap()
    }
}

/// Returns true if a node is in a synchronised ring of exactly these members.
pub(crate) fn in_ring_of(
    members: &'static [u32],
) -> impl Fn(&Stack) -> bool + Copy + Send + 'static {
    move |node| {
        let ring = node.engine().ring().members().iter().map(|id| id.0);
        ring.eq(members.iter().copied()) && node.engine().is_synchronised()
    }
}

pub(crate) fn group() -> GroupName {
    GroupName::new(b"test").unwrap()
}

/// Receives the session's next `count` messages as text.
pub(crate) async fn messages(session: &mut GroupSession, count: usize) -> Vec<String> {
    let mut texts = Vec::new();
    while texts.len() < count {
        if let Event::Message { payload, .. } = session.recv().await.unwrap() {
            texts.push(String::from_utf8(payload.into()).unwrap());
        }
    }
    texts
}

/// Waits for a membership of `count` processes.
pub(crate) async fn members(session: &mut GroupSession, count: usize) {
    loop {
        if let Event::Membership { members, .. } = session.recv().await.unwrap()
            && members.len() == count
        {
            return;
        }
    }
}

/// A disk that can be full.
#[derive(Clone, Default)]
pub(crate) struct Disk {
    store: MemoryStore,
    full: Arc<AtomicBool>,
    /// Notified when storing fails.
    pub(crate) refused: Arc<Notify>,
}

impl Disk {
    pub(crate) fn full() -> Self {
        let disk = Self::default();
        disk.fill();
        disk
    }

    pub(crate) fn fill(&self) {
        self.full.store(true, Ordering::Release);
    }

    pub(crate) fn free_disk_space(&self) {
        self.full.store(false, Ordering::Release);
    }

    fn room(&self) -> io::Result<()> {
        if self.full.load(Ordering::Acquire) {
            self.refused.notify_one();
            return Err(io::ErrorKind::StorageFull.into());
        }
        Ok(())
    }
}

impl Store for Disk {
    fn load(&mut self) -> io::Result<Stable> {
        self.store.load()
    }

    async fn save(&mut self, stable: Stable) -> io::Result<()> {
        self.room()?;
        self.store.save(stable).await
    }

    fn save_config(
        &mut self,
        base: StoredCib,
    ) -> impl Future<Output = io::Result<()>> + Send + 'static {
        let mut store = self.store.clone();
        let room = self.room();
        async move {
            room?;
            store.save_config(base).await
        }
    }
}

/// A transport whose sockets fail on demand.
pub(crate) struct Flaky {
    pub(crate) udp: Udp,
    pub(crate) fail: Arc<Notify>,
}

/// A socket of [`Flaky`].
pub(crate) struct FlakySocket {
    socket: UdpSocket,
    fail: Arc<Notify>,
}

impl Transport for Flaky {
    type Socket = FlakySocket;

    async fn bind(&mut self) -> io::Result<FlakySocket> {
        let (socket, fail) = (self.udp.bind().await?, Arc::clone(&self.fail));
        Ok(FlakySocket { socket, fail })
    }

    fn reconfigure(&mut self, config: &Config, socket: Option<&mut FlakySocket>) {
        let socket = socket.map(|socket| &mut socket.socket);
        self.udp.reconfigure(config, socket);
    }
}

impl Socket for FlakySocket {
    async fn send(&mut self, datagrams: &[(Target, Bytes)]) -> io::Result<()> {
        self.socket.send(datagrams).await
    }

    async fn receive(&mut self, batch: &mut Batch) -> io::Result<()> {
        tokio::select! {
            biased;
            () = self.fail.notified() => Err(io::ErrorKind::NetworkDown.into()),
            received = self.socket.receive(batch) => received,
        }
    }

    fn link_hint(&mut self) -> Option<LinkHint> {
        self.socket.link_hint()
    }

    fn drain(&mut self) {
        self.socket.drain();
    }
}

/// A transport whose sockets stop receiving on demand.
pub(crate) struct ReceiveBlocker {
    pub(crate) udp: Udp,
    pub(crate) is_blocked: watch::Receiver<bool>,
}

/// A socket of [`ReceiveBlocker`].
pub(crate) struct BlockableSocket {
    socket: UdpSocket,
    is_blocked: watch::Receiver<bool>,
}

impl Transport for ReceiveBlocker {
    type Socket = BlockableSocket;

    async fn bind(&mut self) -> io::Result<BlockableSocket> {
        let (socket, is_blocked) = (self.udp.bind().await?, self.is_blocked.clone());
        Ok(BlockableSocket { socket, is_blocked })
    }

    fn reconfigure(&mut self, config: &Config, socket: Option<&mut BlockableSocket>) {
        let socket = socket.map(|socket| &mut socket.socket);
        self.udp.reconfigure(config, socket);
    }
}

impl Socket for BlockableSocket {
    async fn send(&mut self, datagrams: &[(Target, Bytes)]) -> io::Result<()> {
        self.socket.send(datagrams).await
    }

    async fn receive(&mut self, batch: &mut Batch) -> io::Result<()> {
        let is_blocked = async {
            self.is_blocked
                .wait_for(|is_blocked| *is_blocked)
                .await
                .is_ok()
        };
        tokio::select! {
            biased;
            // If the sender is gone, the socket keeps receiving.
            true = is_blocked => std::future::pending().await,
            received = self.socket.receive(batch) => received,
        }
    }

    fn link_hint(&mut self) -> Option<LinkHint> {
        self.socket.link_hint()
    }

    fn drain(&mut self) {
        self.socket.drain();
    }
}
