//! Keeps the links and the ring of a built node in line with its cluster: where each node is, and which key is in use.
//!
//! The ring takes every node that has the key, so that one which was away while the cluster has changed can catch up. Only the cluster's
//! agreed list says who votes. A silent node is looked for at the addresses of its names, and where it has last called from. A node that
//! answers but isn't in the ring is told where the others are, as no ring takes it before it reaches all of them.
//!
//! The links check identities, so neither a node of another cluster nor a retired disk gets into the ring.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use bytes::Bytes;
use ringwright_knet::{self as knet, Credentials, LinkStatus, NODES_MAX};
use ringwright_map::VecMap;
use ringwright_node::coordination::{ClusterInput, Topic, View};
use ringwright_node::ring::timing::{Timing, TimingKeys};
use ringwright_node::{Config, NodeId};
use ringwright_replica::Identity;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{Instant, sleep_until};
use tracing::{info, warn};

use crate::address::{Address, Place};
use crate::error::Refusal;
use crate::knet::{Bound, Call, Knet};
use crate::secret::{Secret, public_credentials};
use crate::{Node, files, host};

/// Time between two looks at the silent nodes. An address gets twice as long to answer.
const PERIOD: Duration = Duration::from_secs(1);
/// A node that is on no list is forgotten after this silence.
const GUEST_SILENCE: Duration = Duration::from_mins(1);
/// What a node that listens for its cluster allows for the way of a call, and for a late timer.
const CALL_SLACK: Duration = Duration::from_millis(250);
/// Calls that wait here. A caller repeats its call.
const CALLS_MAX: usize = 64;
/// The file with the agreed peers' addresses, and the fingerprint of the key in use, which a node needs before it can ask the others.
const FILE: &str = "peers";

/// The credentials in use, and those that the cluster is about to change to.
#[derive(Debug)]
pub(crate) struct Keys {
    name: String,
    present: Credentials,
    next: Option<Credentials>,
}

impl Keys {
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

    fn prepare(&mut self, key: &Secret) -> Result<(), Refusal> {
        let next = key.credentials(&self.name)?;
        self.next = Some(next).filter(|next| *next != self.present);
        Ok(())
    }

    /// Goes on with the credentials that the node has last used, if these are the newer of its two.
    ///
    /// A node that is rolled back may have its two keys the other way round. If it sent with the key that was only tried, each node that
    /// still has that key prepared would change to it.
    fn resume(&mut self, fingerprint: u32) {
        if let Some(next) = self.next.take_if(|it| it.fingerprint() == fingerprint) {
            self.present = next;
        }
    }
}

/// A request to accept a key, and its reply.
pub(crate) type KeyChange = (Secret, oneshot::Sender<Result<(), Refusal>>);

/// Where another node is.
#[derive(Debug)]
struct Entry {
    /// By this node's settings, and by the cluster's list.
    given: Option<Place>,
    agreed: Option<Place>,
    /// The address in use, and until when it stays even if it is silent.
    address: Option<SocketAddr>,
    stays_until: Option<Instant>,
    /// When it has last answered or called.
    heard: Instant,
    pongs: u64,
    is_resolving: bool,
    /// True once it was logged that its name doesn't resolve.
    is_unknown: bool,
}

impl Entry {
    fn new(given: Option<Place>) -> Self {
        Self {
            given,
            agreed: None,
            address: None,
            stays_until: None,
            heard: Instant::now(),
            pongs: 0,
            is_resolving: false,
            is_unknown: false,
        }
    }

    fn places(&self) -> Vec<Place> {
        let agreed = self
            .agreed
            .iter()
            .filter(|it| self.given.as_ref() != Some(it));
        self.given.iter().chain(agreed).cloned().collect()
    }

    fn may_move(&self) -> bool {
        self.stays_until.is_none_or(|at| at <= Instant::now())
    }

    fn keep(&mut self) {
        self.stays_until = Some(Instant::now() + PERIOD * 2);
    }
}

#[derive(Debug)]
pub(crate) struct Directory {
    me: u32,
    entries: VecMap<u32, Entry>,
    keys: Keys,
    /// The identities of the cluster and of this node's disk, as the links have them.
    identity: Identity,
    timing: TimingKeys,
    path: Option<PathBuf>,
    /// What the file has.
    stored: String,
    /// The last task that writes the file.
    writer: Option<JoinHandle<()>>,
    /// The transport and its address, once it is bound.
    bound: Option<(Knet, SocketAddr)>,
    callers: mpsc::Sender<Call>,
    calls: mpsc::Receiver<Call>,
    lookups: JoinSet<(u32, Vec<SocketAddr>)>,
    /// True if the node doesn't have the latest of all this.
    is_changed: bool,
}

impl Directory {
    pub(crate) async fn new(
        me: u32,
        places: VecMap<u32, Place>,
        keys: Keys,
        identity: Identity,
        timing: TimingKeys,
        path: Option<PathBuf>,
    ) -> Self {
        let others = places.into_iter().filter(|(id, _)| *id != me);
        let (callers, calls) = mpsc::channel(CALLS_MAX);
        let mut this = Self {
            me,
            entries: others
                .map(|(id, place)| (id, Entry::new(Some(place))))
                .collect(),
            keys,
            identity,
            timing,
            path,
            stored: String::new(),
            writer: None,
            bound: None,
            callers,
            calls,
            lookups: JoinSet::new(),
            is_changed: false,
        };
        if let Some(file) = this.path.as_ref().map(|it| it.join(FILE)) {
            // It only has hints, so it may be damaged or missing.
            let bytes = host::on_disk(move || files::read(&file))
                .await
                .flatten()
                .ok()
                .flatten();
            let text = String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned();
            let lines = text.lines().filter_map(|line| line.split_once(' '));
            if let Some((_, key)) = lines.clone().find(|(word, _)| *word == "key") {
                this.keys.resume(key.parse().unwrap_or_default());
            }
            this.set_agreed(lines.filter_map(|(id, address)| Some((id.parse().ok()?, address))));
            this.stored = text;
        }
        this
    }

    fn entry(&mut self, id: u32) -> Option<&mut Entry> {
        let has_room = self.entries.len() + 1 < NODES_MAX;
        if id != self.me && has_room && !self.entries.contains_key(&id) {
            self.entries.insert(id, Entry::new(None));
            self.is_changed = true;
        }
        self.entries.get_mut(&id)
    }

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

    /// Returns how long an empty node with this many peers in its list listens before it founds a cluster.
    ///
    /// The list may be from the first start of a cluster that has since grown to almost twice its size. The other nodes of that cluster
    /// ping a silent node four times within their token timeout.
    pub(crate) fn listening_time(&self, listed: usize) -> Duration {
        let timing = Timing::resolve(&self.timing, (2 * listed - 1).min(NODES_MAX));
        timing.unwrap_or_else(|_| self.timing()).token() / 4 + CALL_SLACK
    }

    pub(crate) fn config(&self) -> Config {
        let ids: BTreeSet<u32> = self.entries.keys().copied().chain([self.me]).collect();
        Config::new(self.me, ids)
            .with_timing(self.timing())
            .with_told_quorum()
    }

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
        let knet = Knet::new(links, [(0, listen)].into(), Some(self.keys.present.clone()));
        let knet = knet.expect("ids and their number are checked");
        knet.with_next_key(self.keys.next.clone())
            .with_callers(self.callers.clone())
    }

    /// Opens the node's socket.
    pub(crate) fn bind(&mut self, listen: SocketAddr) -> io::Result<Bound> {
        for entry in self.entries.values_mut() {
            entry.address = entry.places().into_iter().find_map(|place| match place {
                Place::Fixed(address) if address.is_ipv6() == listen.is_ipv6() => Some(address),
                _ => None,
            });
        }
        let knet = self.transport(listen);
        let bound = Bound::new(knet.clone())?;
        (self.bound, self.is_changed) = (Some((knet, listen)), false);
        Ok(bound)
    }

    async fn apply(&mut self, node: &Node) {
        if let Some((knet, listen)) = &self.bound
            && std::mem::take(&mut self.is_changed)
        {
            knet.update(self.transport(*listen));
            if let Err(error) = node.set_config(self.config()).await {
                warn!("the list of peers can't be applied: {error}");
            }
        }
    }

    /// Runs until the node ends, or the program drops its last handle. `key` gets the fingerprint of the node's newest key.
    pub(crate) async fn run(
        mut self,
        node: Node,
        mut view: watch::Receiver<View>,
        mut key_changes: mpsc::Receiver<KeyChange>,
        key: watch::Sender<u32>,
    ) {
        let (mut due, mut introductions) = (Instant::now(), node.listen(CALLS_MAX).await);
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
                    self.look_around(&node).await;
                }
                Some(Ok((id, found))) = self.lookups.join_next() => self.on_resolved(id, found),
                Some(call) = self.calls.recv() => self.on_call(&node, call),
                Some(bytes) = introductions.recv() => {
                    let places: Vec<(u16, SocketAddr)> = postcard::from_bytes(&bytes).unwrap_or_default();
                    for (id, address) in places.into_iter().filter(|(id, _)| *id > 0) {
                        self.on_heard(id.into(), address);
                    }
                }
            }
            self.apply(&node).await;
            if let Some((reply, result)) = accepted {
                // The others only learn of the key once this node's links accept it.
                key.send_replace(self.keys.fingerprint());
                node.coordinate(ClusterInput::Key(self.keys.fingerprint()).into());
                // The caller may be gone.
                let _ = reply.send(result);
            }
        }
    }

    fn on_view(&mut self, view: &View) {
        if view.identity != self.identity {
            (self.identity, self.is_changed) = (view.identity.clone(), true);
        }
        if !view.is_current {
            return;
        }
        let (registry, key) = (&view.registry, self.keys.fingerprint());
        let ready = registry.running().filter(|(.., it)| it.key == key);
        let ready: BTreeSet<u32> = ready.map(|(_, id, _)| id).collect();
        // A voter that is away may just be restarting, and the change can be rolled back until the last voter has the key.
        let is_ready = view.members.is_subset(&ready) && registry.voters().is_subset(&ready);
        if let Some(next) = self.keys.next.take_if(|_| is_ready) {
            info!("all voters and members have the new key, and change to it");
            (self.keys.present, self.is_changed) = (next, true);
        }
        let peers = || registry.peers().iter().map(|(id, it)| (*id, &*it.address));
        let text = format!("key {}\n", self.keys.present.fingerprint());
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

    fn store(&mut self, text: String) {
        if let Some(directory) = self.path.clone() {
            let write = move || {
                files::replace(&directory, &directory.join(FILE), text.as_bytes()).map(drop)
            };
            let earlier = self.writer.take();
            self.writer = Some(host::spawn(async {
                // Two writers would share a temporary file, and the older text could end up in place.
                if let Some(earlier) = earlier {
                    let _ = earlier.await;
                }
                if let Err(error) = host::on_disk(write).await.flatten() {
                    warn!("the peers' addresses can't be stored: {error}");
                }
            }));
        }
    }

    /// Looks for the silent nodes at their next address.
    async fn look_around(&mut self, node: &Node) {
        let links = node.links().await.unwrap_or_default();
        introduce(node, &links).await;
        for link in links {
            let pongs = link.stats.received.pong.packets;
            if let Some(entry) = self.entries.get_mut(&link.node.0)
                && (std::mem::replace(&mut entry.pongs, pongs) < pongs || link.is_up)
            {
                entry.heard = Instant::now();
                entry.keep();
            }
        }
        let count = self.entries.len();
        self.entries
            .retain(|_, it| !it.places().is_empty() || it.heard.elapsed() < GUEST_SILENCE);
        self.is_changed |= self.entries.len() < count;
        let silent = self.entries.iter().filter(|(_, it)| it.may_move());
        for id in silent.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.resolve(id);
        }
    }

    fn resolve(&mut self, id: u32) {
        let Some(entry) = self.entries.get_mut(&id).filter(|it| !it.is_resolving) else {
            return;
        };
        entry.is_resolving = true;
        let places = entry.places();
        self.lookups.spawn(async move {
            let mut found = Vec::new();
            for place in places {
                found.extend(place.resolve().await);
            }
            (id, found)
        });
    }

    fn on_resolved(&mut self, id: u32, mut found: Vec<SocketAddr>) {
        let (Some(entry), Some((_, listen))) = (self.entries.get_mut(&id), &self.bound) else {
            return;
        };
        entry.is_resolving = false;
        found.retain(|it| it.is_ipv6() == listen.is_ipv6());
        found.sort_unstable();
        let was_unknown = std::mem::replace(&mut entry.is_unknown, found.is_empty());
        if let Some(place) = entry
            .places()
            .first()
            .filter(|_| entry.is_unknown && !was_unknown)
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
                info!("node {id} is looked for at {next}");
            }
            (entry.address, self.is_changed) = (Some(*next), true);
            entry.keep();
        }
    }

    fn on_call(&mut self, node: &Node, call: Call) {
        let Call::Ping {
            node: id,
            from,
            has_cluster,
        } = call
        else {
            return node.coordinate(ClusterInput::Retired.into());
        };
        if has_cluster && self.identity.history.is_none() {
            // This node may have got an address that a node of another installation had before. Its own list says which cluster it is
            // meant for, so a listed node is only looked for where the list says.
            if self.entries.get(&id).is_some_and(|it| it.given.is_some()) {
                return;
            }
            node.coordinate(ClusterInput::Called.into());
        }
        self.on_heard(id, from);
    }

    /// A call may be a replay, so it only moves a node that doesn't answer, and for a while.
    fn on_heard(&mut self, id: u32, from: SocketAddr) {
        let Some(entry) = self.entry(id) else {
            return;
        };
        let is_unheard = entry.pongs == 0 && entry.heard.elapsed() > PERIOD;
        if entry.address == Some(from) {
            entry.keep();
        } else if entry.may_move() || is_unheard {
            info!("node {id} was heard at {from}");
            (entry.address, entry.heard) = (Some(from), Instant::now());
            entry.keep();
            self.is_changed = true;
        }
    }
}

/// Tells the nodes that answer, but aren't in the ring, where the others answer.
async fn introduce(node: &Node, links: &[LinkStatus]) {
    let (members, up) = (node.members().await.unwrap_or_default(), || {
        links.iter().filter(|it| it.is_up)
    });
    let places = up().filter_map(|it| Some((u16::try_from(it.node.0).ok()?, it.address)));
    let bytes = postcard::to_extend(&places.collect::<Vec<_>>(), Topic::Addresses.header());
    let bytes = Bytes::from(bytes.expect("serialization to a vector never fails"));
    let outside = up().filter(|it| !members.contains(&it.node));
    node.send_direct(outside.map(|it| (it.node, bytes.clone())).collect());
}
