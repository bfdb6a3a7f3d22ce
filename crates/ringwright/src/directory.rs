//! The peer directory of a node that was started by a [`Builder`](crate::Builder): a task that
//! tracks where each other node is, and reconfigures the links and the ring to match.
//!
//! A node that doesn't answer is looked for at the addresses that its name resolves to, and at the
//! address from which it last pinged this node. A node that answers but isn't in the ring is told
//! where the other nodes are, because it can't join before it reaches all of them.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::time::Duration;

use bytes::Bytes;
use ringwright_map::VecMap;
use ringwright_node::PeerList;
use ringwright_node::unstable::knet::{self, Credentials, LinkStatus, NODES_MAX};
use ringwright_node::unstable::{Contact, LinkSettings, Topic};
use ringwright_runtime::{KnetTransport, LinkSockets, NodeHandle, watch};
use ringwright_totem::ring::timing::{Timing, TimingKeys};
use ringwright_totem::{Config, NodeId};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};
use tracing::{info, warn};

use crate::address::{Address, ParsedAddress};

/// How often the nodes that don't answer are looked for. Each address is tried for twice this time.
const PERIOD: Duration = Duration::from_secs(1);
/// A node that is neither in this node's settings nor in the agreed list is forgotten after it has
/// been silent for this long.
const UNLISTED_TIMEOUT: Duration = Duration::from_mins(1);
/// How many pings from unconnected nodes may be queued. Further pings are dropped, which is
/// harmless because they are repeated.
const CONTACTS_MAX: usize = 128;

/// What is known about the address of another node.
#[derive(Debug)]
pub(crate) struct Entry {
    /// The node's address in this node's settings, or from the change that has added the node.
    pub(crate) given: Option<ParsedAddress>,
    /// The node's address in the cluster's agreed list.
    pub(crate) agreed: Option<ParsedAddress>,
    /// The socket address that the link to the node uses.
    pub(crate) address: Option<SocketAddr>,
    /// The node's address on the second link.
    second_address: Option<SocketAddr>,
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
            second_address: None,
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
            .filter(|address| self.given.as_ref() != Some(address));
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
    me: u32,
    /// The other nodes, by id.
    pub(crate) entries: VecMap<u32, Entry>,
    /// The credentials with which packets are sent.
    pub(crate) credentials: Credentials,
    /// The new credentials, which are already accepted, while a change of the key is in progress.
    pub(crate) next_credentials: Option<Credentials>,
    /// The ids of the cluster and of its disks, which the links check; `None` without replication.
    pub(crate) identity: Option<knet::Identity>,
    /// The timer settings, from which the timeouts are computed again when the number of nodes
    /// changes.
    pub(crate) timing: TimingKeys,
    /// The nodes that votequorum counts. Only they are admitted. `None` if the voters of a
    /// replicated cluster decide on quorum.
    listed: Option<BTreeSet<u32>>,
    /// Shows the changes of that list, once the node runs.
    list_changes: Option<watch::Receiver<Option<PeerList>>>,
    /// This node's address on the second link.
    second_address: Option<SocketAddr>,
    /// Tasks that have to end with the directory, as their handles would keep the node running.
    #[cfg(feature = "resources")]
    pub(crate) companions: JoinSet<()>,
    /// When the silent nodes are looked for next.
    due: Instant,
    /// The address of the socket, once it is bound.
    bound: Option<SocketAddr>,
    /// This node's own name, while the node listens on all addresses of an IP version that it has
    /// only guessed.
    own_name: Option<ParsedAddress>,
    /// The lookup of `own_name`, if one is in progress.
    own_lookup: JoinSet<Vec<SocketAddr>>,
    /// An address of a peer that has no address of the IP version in use.
    other_version: Option<SocketAddr>,
    /// The sender through which the socket reports packets from nodes that have no working link.
    callers: mpsc::Sender<Contact>,
    calls: mpsc::Receiver<Contact>,
    /// The name lookups in progress, each with the id of its node.
    lookups: JoinSet<(u32, Vec<SocketAddr>)>,
    /// True if something has changed that the running node hasn't been told yet.
    pub(crate) is_changed: bool,
}

/// What a [`PeerDirectory`] has waited for.
pub(crate) enum News {
    /// It is time to look for the silent nodes.
    Due,
    /// The names of the node with this id have these addresses.
    Resolved(u32, Vec<SocketAddr>),
    /// This node's own name has these addresses.
    OwnName(Vec<SocketAddr>),
    /// A packet has arrived that says where a peer is.
    Contact(Contact),
    /// The list of nodes has changed.
    List(PeerList),
}

impl PeerDirectory {
    pub(crate) fn new(
        me: u32,
        places: VecMap<u32, ParsedAddress>,
        credentials: Credentials,
        timing: TimingKeys,
        second_addresses: &BTreeMap<u32, SocketAddr>,
    ) -> Self {
        let others = places.into_iter().filter(|(id, _)| *id != me);
        let entry = |(id, place)| {
            let entry = Entry {
                second_address: second_addresses.get(&id).copied(),
                ..Entry::new(Some(place))
            };
            (id, entry)
        };
        let (callers, calls) = mpsc::channel(CONTACTS_MAX);
        Self {
            me,
            entries: others.map(entry).collect(),
            credentials,
            next_credentials: None,
            identity: None,
            timing,
            listed: None,
            list_changes: None,
            second_address: second_addresses.get(&me).copied(),
            #[cfg(feature = "resources")]
            companions: JoinSet::new(),
            due: Instant::now(),
            bound: None,
            own_name: None,
            own_lookup: JoinSet::new(),
            other_version: None,
            callers,
            calls,
            lookups: JoinSet::new(),
            is_changed: false,
        }
    }

    /// Returns the entry for a node, and creates it unless the list of nodes is fixed or full.
    pub(crate) fn entry(&mut self, id: u32) -> Option<&mut Entry> {
        let may_grow = self.listed.is_none() && self.entries.len() + 1 < NODES_MAX;
        if id != self.me && may_grow && !self.entries.contains_key(&id) {
            self.entries.insert(id, Entry::new(None));
            self.is_changed = true;
        }
        self.entries.get_mut(&id)
    }

    /// Follows the node's list of nodes from now on, if it has one.
    pub(crate) fn watch_list(&mut self, node: &NodeHandle) {
        self.list_changes = Some(node.news().peers.clone());
    }

    /// Admits the listed nodes. A removed node keeps its link while the ring has `admitted` it, so
    /// that it can leave in good order.
    pub(crate) fn set_list(&mut self, list: &PeerList, admitted: &BTreeSet<NodeId>) {
        let is_kept = |id| list.peers.contains_key(&id) || admitted.contains(&id);
        self.entries.retain(|id, _| is_kept(NodeId(*id)));
        for (id, peer) in list.peers.iter().filter(|(id, _)| id.0 != self.me) {
            let entry = self.entries.entry(id.0).or_insert_with(|| Entry::new(None));
            let given = peer.address.as_ref();
            let given = given.and_then(|text| Address::from(text).of_peer(id.0).ok());
            if entry.given != given {
                // The node has been given another address, so the link must not stay at the old
                // address.
                (entry.given, entry.address, entry.stays_until) = (given, None, None);
            }
            entry.second_address = peer
                .second_address
                .as_ref()
                .and_then(|text| text.parse().ok());
        }
        self.listed = Some(list.peers.keys().map(|id| id.0).collect());
        self.is_changed = true;
    }

    pub(crate) fn timing(&self) -> Timing {
        let count = self.listed.as_ref().map(BTreeSet::len);
        Timing::resolve(&self.timing, count.unwrap_or(self.entries.len() + 1))
            .expect("the builder has checked the settings")
    }

    /// Returns the ring's configuration for a node without a list, which admits every known node.
    pub(crate) fn config(&self) -> Config {
        let ids: BTreeSet<u32> = self.entries.keys().copied().chain([self.me]).collect();
        let config = Config::new(self.me, ids).with_timing(self.timing());
        config.with_registry_quorum()
    }

    /// Builds the transport for the current addresses, identities and keys.
    fn transport(&self, listen: SocketAddr) -> KnetTransport {
        let mut links =
            knet::Config::new(NodeId(self.me), self.timing().token()).with_callers(true);
        if let Some(identity) = &self.identity {
            links = links.with_identity(identity.clone());
        }
        for (id, entry) in &self.entries {
            // A link needs an address at both ends.
            let second = entry
                .second_address
                .filter(|_| self.second_address.is_some());
            for (link, address) in [(0, entry.address), (1, second)] {
                if let Some(address) = address {
                    links = links.with_path(NodeId(*id), link, address);
                }
            }
        }
        let links = LinkSettings {
            next: self.next_credentials.clone(),
            ..LinkSettings::new(links, Some(self.credentials.clone()))
        };
        let own = [(0, listen)]
            .into_iter()
            .chain(self.second_address.map(|address| (1, address)));
        let knet =
            KnetTransport::new(links, own.collect()).expect("ids and their number are checked");
        knet.with_contacts(self.callers.clone())
    }

    /// Points each link at its node's listed IP address, if that has the IP version of `listen`.
    /// Names are resolved later.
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
    ) -> io::Result<(KnetTransport, LinkSockets)> {
        self.reset_addresses(listen);
        let knet = self.transport(listen);
        let sockets = LinkSockets::bind(&knet, given)?;
        (self.bound, self.is_changed) = (Some(listen), false);
        Ok((knet, sockets))
    }

    /// Keeps resolving the node's own name until a link works, if the node had to listen on all
    /// addresses. A pod's name appears a few seconds after its start, and only then shows which IP
    /// version the cluster uses.
    pub(crate) fn follow_own_name(&mut self, own: ParsedAddress) {
        let is_guess = self
            .bound
            .as_ref()
            .is_some_and(|listen| listen.ip().is_unspecified());
        self.own_name = is_guess.then_some(own);
    }

    /// Changes to the IP version of the node's own name. If the name still doesn't resolve, the
    /// peers' addresses decide.
    fn on_own_name_resolved(&mut self, found: &[SocketAddr]) {
        let has_no_path = self.entries.values().all(|entry| entry.address.is_none());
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
    pub(crate) async fn apply(&mut self, node: &NodeHandle) {
        if let Some(listen) = self.bound
            && std::mem::take(&mut self.is_changed)
        {
            let knet = self.transport(listen);
            // With a list of nodes, the node configures its ring by itself, and only needs the
            // links. Without a list, the ring admits every node that this directory knows.
            if self.listed.is_some() {
                node.reconfigure_links(knet).await;
            } else if let Err(error) = node.reconfigure(self.config(), Some(Box::new(knet))).await {
                warn!("the list of peers can't be applied: {error}");
            }
        }
    }

    /// Runs the task until the node ends, or the program drops its last sender for `handles`.
    pub(crate) async fn run(mut self, node: NodeHandle, mut handles: mpsc::Receiver<Infallible>) {
        loop {
            tokio::select! {
                biased;
                _ = node.ended() => return,
                None = handles.recv() => return,
                news = self.wait() => self.handle(&node, news).await,
            }
            self.apply(&node).await;
        }
    }

    /// Waits until there is something to do. Cancel safe.
    pub(crate) async fn wait(&mut self) -> News {
        tokio::select! {
            biased;
            () = sleep_until(self.due) => News::Due,
            Some(Ok((id, found))) = self.lookups.join_next() => News::Resolved(id, found),
            Some(Ok(found)) = self.own_lookup.join_next() => News::OwnName(found),
            Some(list) = next_list(&mut self.list_changes) => News::List(list),
            Some(contact) = self.calls.recv() => News::Contact(contact),
        }
    }

    pub(crate) async fn handle(&mut self, node: &NodeHandle, news: News) {
        match news {
            News::Due => {
                self.due = Instant::now() + PERIOD;
                self.check_peers(node).await;
            }
            News::List(list) => {
                let admitted = node.query(|core| {
                    let nodes = core.config().nodes().iter();
                    nodes.map(|listed| listed.id).collect()
                });
                self.set_list(&list, &admitted.await.unwrap_or_default());
                self.resolve_unplaced();
            }
            News::Resolved(id, found) => self.on_resolved(id, found),
            News::OwnName(found) => self.on_own_name_resolved(&found),
            // With a pong, the node has received a ping at the address that this node has for it,
            // so it is the right node. It only sends from another address, as a host with several
            // addresses or behind NAT does.
            News::Contact(Contact::Ping { node, from, .. } | Contact::Pong { node, from }) => {
                self.on_heard(node.0, from);
            }
            News::Contact(Contact::Addresses(bytes)) => {
                let places: Vec<(u16, SocketAddr)> =
                    postcard::from_bytes(&bytes).unwrap_or_default();
                for (id, address) in places.into_iter().filter(|(id, _)| *id > 0) {
                    self.on_heard(id.into(), address);
                }
            }
            // Only the replicated cluster cares about this news, and it has seen the news already.
            News::Contact(Contact::Retired) => {}
        }
    }

    /// Notes which nodes answer, forgets unlisted nodes that have gone, and looks up the names of
    /// the silent nodes again.
    async fn check_peers(&mut self, node: &NodeHandle) {
        let mut links = node.links().await.unwrap_or_default();
        // The addresses of the second link are fixed.
        links.retain(|status| status.link == 0);
        introduce(node, &links).await;
        // A working link shows that the IP version is right, so the node's own name isn't needed
        // any more.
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
        self.entries.retain(|_, entry| {
            // A node that is only known from its own pings would otherwise take up one of the
            // limited entries for ever.
            let is_wanted = self.listed.is_some() || !entry.known_addresses().is_empty();
            is_wanted || entry.last_heard.elapsed() < UNLISTED_TIMEOUT
        });
        self.is_changed |= self.entries.len() < count;
        let silent = self.entries.iter().filter(|(_, entry)| entry.may_move());
        for id in silent.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.resolve(id);
        }
    }

    /// Starts to look for the nodes whose links have no address yet.
    pub(crate) fn resolve_unplaced(&mut self) {
        let unplaced = self
            .entries
            .iter()
            .filter(|(_, entry)| entry.address.is_none());
        for id in unplaced.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.resolve(id);
        }
    }

    /// Starts to resolve a node's names, unless that is already in progress.
    fn resolve(&mut self, id: u32) {
        let Some(entry) = self
            .entries
            .get_mut(&id)
            .filter(|entry| !entry.is_resolving)
        else {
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

    /// Handles the result of a name lookup, and moves a silent node's link on to another address.
    fn on_resolved(&mut self, id: u32, mut found: Vec<SocketAddr>) {
        let (Some(entry), Some(listen)) = (self.entries.get_mut(&id), &self.bound) else {
            return;
        };
        entry.is_resolving = false;
        let first = found.first().copied();
        found.retain(|address| address.is_ipv6() == listen.is_ipv6());
        if found.is_empty() {
            self.other_version = first.or(self.other_version);
        }
        // A name may have several addresses, of which only some work. They are tried in rotation,
        // which needs an order that doesn't depend on the resolver.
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
            .find(|address| Some(**address) > entry.address)
            .or(found.first());
        if let Some(next) =
            next.filter(|address| entry.may_move() && Some(**address) != entry.address)
        {
            // A rotation among the same addresses isn't logged, because it goes on for as long as
            // the node is down.
            if entry
                .address
                .is_none_or(|address| !found.contains(&address))
            {
                info!("looking for node {id} at {next}");
            }
            (entry.address, self.is_changed) = (Some(*next), true);
            entry.retain_address();
        }
    }

    /// Handles a hint that node `id` is at the address `from`.
    fn on_heard(&mut self, id: u32, from: SocketAddr) {
        // A packet from the node's second address says nothing about the first link.
        let Some(entry) = self
            .entry(id)
            .filter(|entry| entry.second_address != Some(from))
        else {
            return;
        };
        // The packet may be a replay, so the hint only redirects the link to a node that doesn't
        // answer, and only for a while.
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

/// Waits for the next list of nodes; `None` if there will be none. Cancel safe.
async fn next_list(changes: &mut Option<watch::Receiver<Option<PeerList>>>) -> Option<PeerList> {
    let changes = changes.as_mut()?;
    changes.changed().await.ok()?;
    changes.borrow_and_update().clone()
}

/// Sends the addresses of all reachable nodes to each node that answers but isn't in the ring.
async fn introduce(node: &NodeHandle, links: &[LinkStatus]) {
    let (members, up) = (node.members().await.unwrap_or_default(), || {
        links.iter().filter(|link| link.is_up)
    });
    let places = up().filter_map(|link| Some((u16::try_from(link.node.0).ok()?, link.address)));
    let bytes = postcard::to_extend(&places.collect::<Vec<_>>(), Topic::Addresses.header());
    let bytes = Bytes::from(bytes.expect("serialization to a vector never fails"));
    let outside = up().filter(|link| !members.contains(&link.node));
    node.send_direct(outside.map(|link| (link.node, bytes.clone())).collect());
}
