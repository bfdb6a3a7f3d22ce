//! The peer directory of a node that was started by a [`Builder`](crate::Builder): a task that tracks where each other node is and which
//! key is in use, and reconfigures the links and the ring to match.
//!
//! The ring admits every node that has the key, so that a node which was away while the cluster changed can catch up. Only the cluster's
//! agreed list of peers says who votes. A node that doesn't answer is looked for at the addresses that its name resolves to, and at the
//! address from which it last pinged this node. A node that answers but isn't in the ring is told where the other nodes are, because it
//! can't join before it reaches all of them.
//!
//! The links check the cluster id and the disk id of each peer, so neither a node of another cluster nor a retired disk gets into the ring.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::path::PathBuf;
use std::time::Duration;

use bytes::Bytes;
use ringwright_map::VecMap;
use ringwright_node::unstable::coordination::{ClusterInput, View};
use ringwright_node::unstable::knet::{self, Credentials, LinkStatus, NODES_MAX};
use ringwright_node::unstable::{Contact, LinkSettings, Topic};
use ringwright_replica::Identity;
use ringwright_replica::format::FORMAT;
use ringwright_runtime::{Knet, LinkSockets, files, host};
use ringwright_totem::ring::timing::{Timing, TimingKeys};
use ringwright_totem::{Config, NodeId, quorum};
use tokio::sync::{mpsc, oneshot};
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{Instant, sleep_until};
use tracing::{info, warn};

use crate::Node;
use crate::address::{Address, ParsedAddress};
use crate::error::Refusal;
use crate::secret::{Secret, public_credentials};

/// How often the nodes that don't answer are looked for. Each address is tried for twice this time.
const PERIOD: Duration = Duration::from_secs(1);
/// A node that is neither in this node's settings nor in the agreed list is forgotten after it has been silent for this long.
const UNLISTED_TIMEOUT: Duration = Duration::from_mins(1);
/// Extra time that an empty node listens for an existing cluster, to allow for a ping's travel time and for late timers.
const LISTEN_SLACK: Duration = Duration::from_millis(250);
/// How many pings from unconnected nodes may be queued. Further pings are dropped, which is harmless because they are repeated.
const CONTACTS_MAX: usize = 128;
/// The name of the file with the agreed peers' addresses and the fingerprint of the key in use. A restarted node needs both before it can
/// reach the other nodes.
const FILE: &str = "peers";

/// The credentials in use, and the credentials that the cluster is about to change to.
#[derive(Debug)]
pub(crate) struct Keys {
    /// The cluster's name, from which the credentials are derived together with the secret.
    name: String,
    /// The credentials with which packets are sent.
    present: Credentials,
    /// The new credentials, which are already accepted, while a change of the key is in progress.
    next: Option<Credentials>,
}

impl Keys {
    /// Derives the credentials. With a `previous` secret, the node starts in the middle of a change from that secret to `key`.
    pub(crate) fn new(
        name: &str,
        key: &Secret,
        previous: Option<&Secret>,
    ) -> Result<Self, Refusal> {
        let (present, next) = (
            previous.unwrap_or(key).credentials(name)?,
            key.credentials(name)?,
        );
        let next = Some(next).filter(|next| *next != present);
        Ok(Self {
            name: name.into(),
            present,
            next,
        })
    }

    /// Returns the credentials for a cluster without encryption.
    pub(crate) fn clear(name: &str) -> Self {
        Self {
            name: name.into(),
            present: public_credentials(name),
            next: None,
        }
    }

    /// Returns the fingerprint of the newest credentials.
    pub(crate) fn fingerprint(&self) -> u32 {
        self.next.as_ref().unwrap_or(&self.present).fingerprint()
    }

    /// Begins a change to a new secret, or cancels a change if `key` is the secret in use.
    fn prepare(&mut self, key: &Secret) -> Result<(), Refusal> {
        let next = key.credentials(&self.name)?;
        self.next = Some(next).filter(|next| *next != self.present);
        Ok(())
    }

    /// Switches to the new credentials at once if `fingerprint` shows that the node was already using them before its restart.
    ///
    /// The node never switches in the other direction. After a rollback, its two keys may be given in the opposite order. If it then sent
    /// packets with the key that was only tried out, every node that still accepts that key would change to it.
    fn resume(&mut self, fingerprint: u32) {
        if let Some(next) = self.next.take_if(|it| it.fingerprint() == fingerprint) {
            self.present = next;
        }
    }
}

/// A request to accept a new secret, and the channel for the reply.
pub(crate) type KeyChange = (Secret, oneshot::Sender<Result<(), Refusal>>);

/// What is known about the address of another node.
#[derive(Debug)]
struct Entry {
    /// The node's address in this node's settings.
    given: Option<ParsedAddress>,
    /// The node's address in the cluster's agreed list.
    agreed: Option<ParsedAddress>,
    /// The socket address that the link to the node uses.
    address: Option<SocketAddr>,
    /// Until when that socket address is kept even if the node doesn't answer.
    stays_until: Option<Instant>,
    /// When the node last answered or sent a ping.
    last_heard: Instant,
    /// The link's count of pongs at the last check.
    pongs: u64,
    /// True while the node's names are being resolved.
    is_resolving: bool,
    /// True if the node's name didn't resolve last time. This is only logged once.
    is_unresolved: bool,
}

impl Entry {
    fn new(given: Option<ParsedAddress>) -> Self {
        Self {
            given,
            agreed: None,
            address: None,
            stays_until: None,
            last_heard: Instant::now(),
            pongs: 0,
            is_resolving: false,
            is_unresolved: false,
        }
    }

    /// Returns the node's addresses from the settings and from the agreed list, without duplicates.
    fn known_addresses(&self) -> Vec<ParsedAddress> {
        let agreed = self
            .agreed
            .iter()
            .filter(|it| self.given.as_ref() != Some(it));
        self.given.iter().chain(agreed).cloned().collect()
    }

    /// Returns true if another socket address may be tried for the node.
    fn may_move(&self) -> bool {
        self.stays_until.is_none_or(|at| at <= Instant::now())
    }

    /// Keeps the current socket address for two more periods.
    fn retain_address(&mut self) {
        self.stays_until = Some(Instant::now() + PERIOD * 2);
    }
}

/// The state of the task that tracks the peers' addresses and the key.
#[derive(Debug)]
pub(crate) struct PeerDirectory {
    /// This node's id.
    me: u32,
    /// The other nodes, by id.
    entries: VecMap<u32, Entry>,
    /// The current and the next credentials.
    keys: Keys,
    /// The ids of the cluster, of this node's disk and of the voters' disks, as they were last given to the links.
    identity: Identity,
    /// The timer settings, from which the timeouts are computed again when the number of nodes changes.
    timing: TimingKeys,
    /// votequorum's options, for a node with a quorum rule or resources. Only the nodes in this node's settings are then admitted, because
    /// votequorum would count the vote of any member.
    votequorum: Option<quorum::Options>,
    /// The node's directory on disk, if it has one.
    path: Option<PathBuf>,
    /// The text that was last read from or written to the file `peers`.
    stored: String,
    /// The last task that writes the file.
    writer: Option<JoinHandle<()>>,
    /// The address of the socket, once it is bound.
    bound: Option<SocketAddr>,
    /// This node's own name, while the node listens on all addresses of an IP version that it has only guessed.
    own_name: Option<ParsedAddress>,
    /// The lookup of `own_name`, if one is in progress.
    own_lookup: JoinSet<Vec<SocketAddr>>,
    /// An address of a peer that has no address of the IP version in use.
    other_version: Option<SocketAddr>,
    /// The sender through which the socket reports packets from nodes that have no working link.
    callers: mpsc::Sender<Contact>,
    /// The receiving end of `callers`.
    calls: mpsc::Receiver<Contact>,
    /// The name lookups in progress, each with the id of its node.
    lookups: JoinSet<(u32, Vec<SocketAddr>)>,
    /// True if something has changed that the running node hasn't been told yet.
    is_changed: bool,
}

impl PeerDirectory {
    pub(crate) async fn new(
        me: u32,
        places: VecMap<u32, ParsedAddress>,
        keys: Keys,
        identity: Identity,
        timing: TimingKeys,
        votequorum: Option<quorum::Options>,
        path: Option<PathBuf>,
    ) -> Self {
        let others = places.into_iter().filter(|(id, _)| *id != me);
        let (callers, calls) = mpsc::channel(CONTACTS_MAX);
        let mut this = Self {
            me,
            entries: others
                .map(|(id, place)| (id, Entry::new(Some(place))))
                .collect(),
            keys,
            identity,
            timing,
            votequorum,
            path,
            stored: String::new(),
            writer: None,
            bound: None,
            own_name: None,
            own_lookup: JoinSet::new(),
            other_version: None,
            callers,
            calls,
            lookups: JoinSet::new(),
            is_changed: false,
        };
        if let Some(file) = this.path.as_ref().map(|it| it.join(FILE)) {
            // The file only has hints, so it doesn't matter if it is damaged or missing.
            let bytes = host::on_disk(move || files::read(&file))
                .await
                .flatten()
                .ok()
                .flatten();
            let text = String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned();
            let lines = text.lines().filter_map(|line| line.split_once(' '));
            let format = lines.clone().find(|(word, _)| *word == "format");
            if let Some(format) = format
                .and_then(|it| it.1.parse::<u8>().ok())
                .filter(|it| *it != FORMAT)
            {
                warn!(
                    "the file `{FILE}` has format {format} and not format {FORMAT}, so it is neither used nor changed"
                );
                this.path = None;
                return this;
            }
            if let Some((_, key)) = lines.clone().find(|(word, _)| *word == "key") {
                this.keys.resume(key.parse().unwrap_or_default());
            }
            this.set_agreed(lines.filter_map(|(id, address)| Some((id.parse().ok()?, address))));
            this.stored = text;
        }
        this
    }

    /// Returns the entry for a node, and creates it unless the list of nodes is fixed or full.
    fn entry(&mut self, id: u32) -> Option<&mut Entry> {
        let may_grow = self.votequorum.is_none() && self.entries.len() + 1 < NODES_MAX;
        if id != self.me && may_grow && !self.entries.contains_key(&id) {
            self.entries.insert(id, Entry::new(None));
            self.is_changed = true;
        }
        self.entries.get_mut(&id)
    }

    /// Replaces the addresses from the cluster's agreed list.
    fn set_agreed<'a>(&mut self, peers: impl Iterator<Item = (u32, &'a str)>) {
        self.entries.values_mut().for_each(|it| it.agreed = None);
        for (id, address) in peers {
            if let Ok(place) = Address::from(address).of_peer(id)
                && let Some(entry) = self.entry(id)
            {
                entry.agreed = Some(place);
            }
        }
    }

    fn timing(&self) -> Timing {
        Timing::resolve(&self.timing, self.entries.len() + 1)
            .expect("the builder has checked the settings")
    }

    /// Returns how long an empty node with `listed` peers in its settings listens for an existing cluster before it founds a new one.
    ///
    /// The settings may date from the first start of a cluster that has since grown to almost twice its size. The other nodes of that
    /// cluster ping a silent node four times within their token timeout.
    pub(crate) fn listening_time(&self, listed: usize) -> Duration {
        let timing = Timing::resolve(&self.timing, (2 * listed - 1).min(NODES_MAX));
        timing.unwrap_or_else(|_| self.timing()).token() / 4 + LISTEN_SLACK
    }

    /// Returns the ring's configuration, which lists every known node.
    pub(crate) fn config(&self) -> Config {
        let ids: BTreeSet<u32> = self.entries.keys().copied().chain([self.me]).collect();
        let config = Config::new(self.me, ids).with_timing(self.timing());
        if self.votequorum.is_some() {
            config.with_quorum(self.votequorum.clone())
        } else {
            config.with_registry_quorum()
        }
    }

    /// Builds the transport for the current addresses, identities and keys.
    fn transport(&self, listen: SocketAddr) -> Knet {
        let voters = self.identity.voters.iter();
        let identity = knet::Identity {
            cluster: self.identity.history,
            disk: self.identity.disk.unwrap_or_default(),
            generation: self.identity.generation,
            voters: voters
                .map(|(id, it)| (NodeId(id), (it.disk, it.generation)))
                .collect(),
        };
        let links = knet::Config::new(NodeId(self.me), self.timing().token());
        let links = links.with_callers(true).with_identity(identity);
        let paths = self
            .entries
            .iter()
            .filter_map(|(id, it)| Some((NodeId(*id), it.address?)));
        let links = paths.fold(links, |links, (id, address)| {
            links.with_path(id, 0, address)
        });
        let links = LinkSettings {
            next: self.keys.next.clone(),
            ..LinkSettings::new(links, Some(self.keys.present.clone()))
        };
        let knet =
            Knet::new(links, [(0, listen)].into()).expect("ids and their number are checked");
        knet.with_contacts(self.callers.clone())
    }

    /// Points each link at its node's listed IP address, if that has the IP version of `listen`. Names are resolved later.
    fn reset_addresses(&mut self, listen: SocketAddr) {
        for entry in self.entries.values_mut() {
            entry.stays_until = None;
            entry.address = entry
                .known_addresses()
                .into_iter()
                .find_map(|place| match place {
                    ParsedAddress::Fixed(address) if address.is_ipv6() == listen.is_ipv6() => {
                        Some(address)
                    }
                    _ => None,
                });
        }
    }

    /// Opens the node's socket, unless the program has `given` a socket.
    pub(crate) fn bind(
        &mut self,
        listen: SocketAddr,
        given: Option<&UdpSocket>,
    ) -> io::Result<(Knet, LinkSockets)> {
        self.reset_addresses(listen);
        let knet = self.transport(listen);
        let sockets = LinkSockets::bind(&knet, given)?;
        (self.bound, self.is_changed) = (Some(listen), false);
        Ok((knet, sockets))
    }

    /// Keeps resolving the node's own name until a link works, if the node had to listen on all addresses. A pod's name appears a few
    /// seconds after its start, and only then shows which IP version the cluster uses.
    pub(crate) fn follow_own_name(&mut self, own: ParsedAddress) {
        let is_guess = self
            .bound
            .as_ref()
            .is_some_and(|listen| listen.ip().is_unspecified());
        self.own_name = is_guess.then_some(own);
    }

    /// Changes to the IP version of the node's own name. If the name still doesn't resolve, the peers' addresses decide.
    fn on_own_name_resolved(&mut self, found: &[SocketAddr]) {
        let has_no_path = self.entries.values().all(|it| it.address.is_none());
        let of_peer = self.other_version.take().filter(|_| has_no_path);
        if self.own_name.is_some()
            && let Some(example) = found.first().copied().or(of_peer)
            && let Some(listen) = &mut self.bound
            && example.is_ipv6() != listen.is_ipv6()
        {
            listen.set_ip(match example.ip() {
                IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
                IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
            });
            let listen = *listen;
            info!(
                "the cluster has addresses such as {example}, so this node now listens on {listen}"
            );
            self.reset_addresses(listen);
            self.is_changed = true;
        }
    }

    /// Passes changed addresses, identities or keys to the running node.
    async fn apply(&mut self, node: &Node) {
        if let Some(listen) = self.bound
            && std::mem::take(&mut self.is_changed)
        {
            let knet = Some(Box::new(self.transport(listen)));
            if let Err(error) = node.runtime.reconfigure(self.config(), knet).await {
                warn!("the list of peers can't be applied: {error}");
            }
        }
    }

    /// Runs the task until the node ends or the program drops its last handle.
    pub(crate) async fn run(mut self, node: Node, mut key_changes: mpsc::Receiver<KeyChange>) {
        let mut view = node.published.view.clone();
        let mut due = Instant::now();
        loop {
            let mut accepted = None;
            tokio::select! {
                biased;
                _ = node.ended() => return,
                change = key_changes.recv() => match change {
                    Some((key, reply)) => (accepted, self.is_changed) = (Some((reply, self.keys.prepare(&key))), true),
                    None => return,
                },
                Ok(()) = view.changed() => {
                    let view = view.borrow_and_update().clone();
                    self.on_view(&view);
                }
                () = sleep_until(due) => {
                    due = Instant::now() + PERIOD;
                    self.check_peers(&node).await;
                }
                Some(Ok((id, found))) = self.lookups.join_next() => self.on_resolved(id, found),
                Some(Ok(found)) = self.own_lookup.join_next() => self.on_own_name_resolved(&found),
                Some(call) = self.calls.recv() => self.on_contact(&node, call),
            }
            self.apply(&node).await;
            if let Some((reply, result)) = accepted {
                // The other nodes are only told about the key now that this node's links accept it.
                node.coordinate(ClusterInput::Key(self.keys.fingerprint()).into());
                // The caller may be gone.
                let _ = reply.send(result);
            }
        }
    }

    /// Handles a new view of the cluster: completes a change of the key, and stores the agreed addresses.
    fn on_view(&mut self, view: &View) {
        if view.identity != self.identity {
            (self.identity, self.is_changed) = (view.identity.clone(), true);
        }
        // An outdated registry must not change the key or overwrite the stored addresses.
        if !view.is_current {
            return;
        }
        let (registry, key) = (&view.registry, self.keys.fingerprint());
        let ready = registry.running().filter(|(.., it)| it.key == key);
        let ready: BTreeSet<u32> = ready.map(|(_, id, _)| id).collect();
        // Absent voters are waited for too. Such a voter may just be restarting, and the change can be rolled back until the last voter has
        // the key.
        let is_ready = view.members.is_subset(&ready) && registry.voters().is_subset(&ready);
        if let Some(next) = self.keys.next.take_if(|_| is_ready) {
            info!("all voters and members have the new key, and change to it");
            (self.keys.present, self.is_changed) = (next, true);
        }
        let peers = || registry.peers().iter().map(|(id, it)| (*id, &*it.address));
        let text = format!("format {FORMAT}\nkey {}\n", self.keys.present.fingerprint());
        let text = peers().fold(text, |mut text, (id, address)| {
            let _ = writeln!(text, "{id} {address}");
            text
        });
        if text != self.stored {
            self.set_agreed(peers());
            self.stored.clone_from(&text);
            let unplaced = self.entries.iter().filter(|(_, it)| it.address.is_none());
            for id in unplaced.map(|(id, _)| *id).collect::<Vec<_>>() {
                self.resolve(id);
            }
            self.store(text);
        }
    }

    /// Writes the file `peers` in the background.
    fn store(&mut self, text: String) {
        if let Some(directory) = self.path.clone() {
            let write = move || {
                files::replace(&directory, &directory.join(FILE), text.as_bytes()).map(drop)
            };
            let earlier = self.writer.take();
            self.writer = Some(host::spawn(async {
                // Two writers at once would share a temporary file, and the older text could end up in place.
                if let Some(earlier) = earlier {
                    let _ = earlier.await;
                }
                if let Err(error) = host::on_disk(write).await.flatten() {
                    warn!("the peers' addresses can't be stored: {error}");
                }
            }));
        }
    }

    /// Notes which nodes answer, forgets unlisted nodes that have gone, and looks up the names of the silent nodes again.
    async fn check_peers(&mut self, node: &Node) {
        let links = node.runtime.links().await.unwrap_or_default();
        introduce(node, &links).await;
        self.own_name
            .take_if(|_| links.iter().any(|link| link.is_up));
        if let Some(own) = self.own_name.clone().filter(|_| self.own_lookup.is_empty()) {
            self.own_lookup
                .spawn(async move { own.resolve_own().await });
        }
        for link in links {
            let pongs = link.stats.received.pong.packets;
            if let Some(entry) = self.entries.get_mut(&link.node.0)
                && (std::mem::replace(&mut entry.pongs, pongs) < pongs || link.is_up)
            {
                entry.last_heard = Instant::now();
                entry.retain_address();
            }
        }
        let count = self.entries.len();
        self.entries.retain(|_, it| {
            !it.known_addresses().is_empty() || it.last_heard.elapsed() < UNLISTED_TIMEOUT
        });
        self.is_changed |= self.entries.len() < count;
        let silent = self.entries.iter().filter(|(_, it)| it.may_move());
        for id in silent.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.resolve(id);
        }
    }

    /// Starts to resolve a node's names, unless that is already in progress.
    fn resolve(&mut self, id: u32) {
        let Some(entry) = self.entries.get_mut(&id).filter(|it| !it.is_resolving) else {
            return;
        };
        entry.is_resolving = true;
        let places = entry.known_addresses();
        self.lookups.spawn(async move {
            let mut found = Vec::new();
            for place in places {
                found.extend(place.resolve().await);
            }
            (id, found)
        });
    }

    /// Handles the result of a name lookup. A silent node's link moves on to the next address in `found`, in rotation.
    fn on_resolved(&mut self, id: u32, mut found: Vec<SocketAddr>) {
        let (Some(entry), Some(listen)) = (self.entries.get_mut(&id), &self.bound) else {
            return;
        };
        entry.is_resolving = false;
        let first = found.first().copied();
        found.retain(|it| it.is_ipv6() == listen.is_ipv6());
        if found.is_empty() {
            self.other_version = first.or(self.other_version);
        }
        found.sort_unstable();
        let was_unknown = std::mem::replace(&mut entry.is_unresolved, found.is_empty());
        if let Some(place) = entry
            .known_addresses()
            .first()
            .filter(|_| entry.is_unresolved && !was_unknown)
        {
            let version = if listen.is_ipv6() { 6 } else { 4 };
            warn!("node {id}: {place} has no IPv{version} address now; trying again");
        }
        let next = found
            .iter()
            .find(|it| Some(**it) > entry.address)
            .or(found.first());
        if let Some(next) = next.filter(|it| entry.may_move() && Some(**it) != entry.address) {
            if entry.address.is_none_or(|it| !found.contains(&it)) {
                info!("looking for node {id} at {next}");
            }
            (entry.address, self.is_changed) = (Some(*next), true);
            entry.retain_address();
        }
    }

    /// Handles a packet that arrived without a working link.
    fn on_contact(&mut self, node: &Node, call: Contact) {
        let (id, from, has_cluster) = match call {
            Contact::Ping {
                node,
                from,
                has_cluster,
            } => (node.0, from, has_cluster),
            // The node has received a ping at the address that this node has for it, so it is the right node. It only sends from another
            // address, as a host with several addresses or behind NAT does.
            Contact::Pong { node, from } => return self.on_heard(node.0, from),
            Contact::Addresses(bytes) => {
                let places: Vec<(u16, SocketAddr)> =
                    postcard::from_bytes(&bytes).unwrap_or_default();
                for (id, address) in places.into_iter().filter(|(id, _)| *id > 0) {
                    self.on_heard(id.into(), address);
                }
                return;
            }
            Contact::Retired => return node.coordinate(ClusterInput::Retired.into()),
        };
        if has_cluster && self.identity.history.is_none() {
            // This empty node may have been given an address that a node of another cluster had before. Its own settings say which cluster
            // it is meant for, so a listed node is only looked for at its listed address.
            if self.entries.get(&id).is_some_and(|it| it.given.is_some()) {
                return;
            }
            node.coordinate(ClusterInput::Called.into());
        }
        self.on_heard(id, from);
    }

    /// Handles a hint that node `id` is at the address `from`. The packet may be a replay, so the hint only redirects the link to a node
    /// that doesn't answer, and only for a while.
    fn on_heard(&mut self, id: u32, from: SocketAddr) {
        let Some(entry) = self.entry(id) else {
            return;
        };
        let is_unheard = entry.pongs == 0 && entry.last_heard.elapsed() > PERIOD;
        if entry.address == Some(from) {
            entry.retain_address();
        } else if entry.may_move() || is_unheard {
            info!("node {id} was heard at {from}");
            (entry.address, entry.last_heard) = (Some(from), Instant::now());
            entry.retain_address();
            self.is_changed = true;
        }
    }
}

/// Sends the addresses of all reachable nodes to each node that answers but isn't in the ring.
async fn introduce(node: &Node, links: &[LinkStatus]) {
    let (members, up) = (node.runtime.members().await.unwrap_or_default(), || {
        links.iter().filter(|it| it.is_up)
    });
    let places = up().filter_map(|it| Some((u16::try_from(it.node.0).ok()?, it.address)));
    let bytes = postcard::to_extend(&places.collect::<Vec<_>>(), Topic::Addresses.header());
    let bytes = Bytes::from(bytes.expect("serialization to a vector never fails"));
    let outside = up().filter(|it| !members.contains(&it.node));
    node.runtime
        .send_direct(outside.map(|it| (it.node, bytes.clone())).collect());
}
