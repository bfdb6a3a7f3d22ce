//! The part of the peer directory that follows the cluster's agreed state: the list of peers, the
//! identities of their disks, and the key.
//!
//! Without a rule for quorum, the ring admits every node that has the key, so that a node which was
//! away while the cluster changed can catch up. Only the agreed list of peers says who votes. The
//! links check the cluster id and the disk id of each peer, so neither a node of another cluster
//! nor a retired disk gets into the ring.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::fmt::Write;
use std::path::PathBuf;
use std::time::Duration;

use ringwright_node::unstable::Contact;
use ringwright_node::unstable::coordination::{ClusterInput, View};
use ringwright_node::unstable::knet::{self, Credentials, NODES_MAX};
use ringwright_replica::Identity;
use ringwright_replica::format::FORMAT;
use ringwright_runtime::{NodeHandle, files, host, watch};
use ringwright_totem::NodeId;
use ringwright_totem::ring::timing::Timing;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;
use tracing::{info, warn};

use super::coordination::Request;
use crate::address::Address;
use crate::directory::{News, PeerDirectory};

/// Extra time that an empty node listens for an existing cluster, to allow for a ping's travel time
/// and for late timers.
const LISTEN_SLACK: Duration = Duration::from_millis(250);
/// The name of the file with the agreed peers' addresses and the fingerprint of the key in use. A
/// restarted node needs both before it can reach the other nodes.
const FILE: &str = "peers";

/// A request to accept new credentials. Its sender is dropped once the links accept them.
pub(super) type KeyChange = (Credentials, oneshot::Sender<()>);

/// The channels of the directory's task.
pub(super) struct Channels {
    pub(super) node: NodeHandle,
    /// The queue to the node's coordinator.
    pub(super) coordination: mpsc::UnboundedSender<Request>,
    /// What the node knows of its cluster.
    pub(super) view: watch::Receiver<View>,
    /// The program's calls of `change_key`.
    pub(super) key_changes: mpsc::Receiver<KeyChange>,
    /// Closes when the program has dropped its last handle.
    pub(super) handles: mpsc::Receiver<Infallible>,
}

/// A peer directory that follows the cluster's agreed state.
#[derive(Debug)]
pub(super) struct AgreedPeers {
    /// Finds the peers, and configures the links.
    pub(super) directory: PeerDirectory,
    /// The ids of the cluster, of this node's disk and of the voters' disks, as they were last
    /// given to the links.
    identity: Identity,
    /// The node's directory on disk, if it has one.
    path: Option<PathBuf>,
    /// The text that was last read from or written to the file `peers`.
    stored: String,
    /// The last task that writes the file.
    writer: Option<JoinHandle<()>>,
}

impl AgreedPeers {
    /// Reads the file `peers`. With `previous` credentials, the node starts in the middle of a
    /// change from those to the directory's credentials.
    pub(super) async fn open(
        mut directory: PeerDirectory,
        previous: Option<Credentials>,
        identity: Identity,
        path: Option<PathBuf>,
    ) -> Self {
        if let Some(previous) = previous.filter(|previous| *previous != directory.credentials) {
            directory.next_credentials =
                Some(std::mem::replace(&mut directory.credentials, previous));
        }
        directory.identity = Some(of_links(&identity));
        let mut this = Self {
            directory,
            identity,
            path,
            stored: String::new(),
            writer: None,
        };
        if let Some(file) = this.path.as_ref().map(|directory| directory.join(FILE)) {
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
                .and_then(|field| field.1.parse::<u8>().ok())
                .filter(|format| *format != FORMAT)
            {
                warn!(
                    "the file `{FILE}` has format {format} and not format {FORMAT}, so it is neither used nor changed"
                );
                // Another release has written the file, and may need it again. Without a path,
                // nothing overwrites it.
                this.path = None;
                return this;
            }
            if let Some((_, key)) = lines.clone().find(|(word, _)| *word == "key") {
                this.resume_key(key.parse().unwrap_or_default());
            }
            this.set_agreed(lines.filter_map(|(id, address)| Some((id.parse().ok()?, address))));
            this.stored = text;
        }
        this
    }

    /// Returns the fingerprint of the newest credentials.
    pub(super) fn fingerprint(&self) -> u32 {
        let PeerDirectory {
            credentials,
            next_credentials,
            ..
        } = &self.directory;
        next_credentials
            .as_ref()
            .unwrap_or(credentials)
            .fingerprint()
    }

    /// Switches to the new credentials at once if `fingerprint` shows that the node was already
    /// using them before its restart.
    fn resume_key(&mut self, fingerprint: u32) {
        // The node never switches in the other direction. After a rollback, its two keys may be
        // given in the opposite order. If it then sent packets with the key that was only tried
        // out, every node that still accepts that key would change to it.
        if let Some(next) = self
            .directory
            .next_credentials
            .take_if(|credentials| credentials.fingerprint() == fingerprint)
        {
            self.directory.credentials = next;
        }
    }

    /// Replaces the addresses from the cluster's agreed list.
    fn set_agreed<'a>(&mut self, peers: impl Iterator<Item = (u32, &'a str)>) {
        self.directory
            .entries
            .values_mut()
            .for_each(|entry| entry.agreed = None);
        for (id, address) in peers {
            if let Ok(place) = Address::from(address).of_peer(id)
                && let Some(entry) = self.directory.entry(id)
            {
                entry.agreed = Some(place);
            }
        }
    }

    /// Returns how long an empty node with `listed` peers in its settings listens for an existing
    /// cluster before it founds a new one.
    ///
    /// The settings may date from the first start of a cluster that has since grown to almost twice
    /// its size. The other nodes of that cluster ping a silent node four times within their token
    /// timeout.
    pub(super) fn listening_time(&self, listed: usize) -> Duration {
        let timing = Timing::resolve(&self.directory.timing, (2 * listed - 1).min(NODES_MAX));
        timing.unwrap_or_else(|_| self.directory.timing()).token() / 4 + LISTEN_SLACK
    }

    /// Runs the task until the node ends or the program drops its last handle.
    pub(super) async fn run(mut self, mut channels: Channels) {
        let (node, coordination) = (&channels.node, &channels.coordination);
        // If the node has ended, so will this task.
        let coordinate = |input: ClusterInput| _ = coordination.send(input.into());
        loop {
            let mut caller = None;
            tokio::select! {
                biased;
                _ = node.ended() => return,
                None = channels.handles.recv() => return,
                Some((key, reply)) = channels.key_changes.recv() => {
                    // The key in use cancels a change.
                    self.directory.next_credentials = Some(key).filter(|key| *key != self.directory.credentials);
                    (caller, self.directory.is_changed) = (Some(reply), true);
                }
                Ok(()) = channels.view.changed() => {
                    let view = channels.view.borrow_and_update().clone();
                    self.on_view(&view);
                }
                news = self.directory.wait() => {
                    if self.admits(&news, coordinate) {
                        self.directory.handle(node, news).await;
                    }
                }
            }
            self.directory.apply(node).await;
            if let Some(caller) = caller {
                // The other nodes are only told about the key now that this node's links accept it.
                coordinate(ClusterInput::Key(self.fingerprint()));
                // The caller may be gone.
                let _ = caller.send(());
            }
        }
    }

    /// Tells the coordinator what a packet says about the cluster. Returns false if the directory
    /// must not follow the packet.
    fn admits(&self, news: &News, coordinate: impl Fn(ClusterInput)) -> bool {
        match news {
            News::Contact(Contact::Retired) => coordinate(ClusterInput::Retired),
            News::Contact(Contact::Ping {
                node,
                has_cluster: true,
                ..
            }) if self.identity.history.is_none() => {
                // This empty node may have been given an address that a node of another cluster had
                // before. Its own settings say which cluster it is meant for, so a listed node is
                // only looked for at its listed address.
                if self
                    .directory
                    .entries
                    .get(&node.0)
                    .is_some_and(|entry| entry.given.is_some())
                {
                    return false;
                }
                coordinate(ClusterInput::Called);
            }
            _ => {}
        }
        true
    }

    /// Handles a new view of the cluster: completes a change of the key, and stores the agreed
    /// addresses.
    fn on_view(&mut self, view: &View) {
        if view.identity != self.identity {
            self.directory.identity = Some(of_links(&view.identity));
            (self.identity, self.directory.is_changed) = (view.identity.clone(), true);
        }
        // An outdated registry must not change the key or overwrite the stored addresses.
        if !view.is_current {
            return;
        }
        let (registry, key) = (&view.registry, self.fingerprint());
        let ready = registry
            .running()
            .filter(|(.., profile)| profile.key == key);
        let ready: BTreeSet<u32> = ready.map(|(_, id, _)| id).collect();
        // Absent voters are waited for too. Such a voter may just be restarting, and the change can
        // be rolled back until the last voter has the key.
        let is_ready = view.members.is_subset(&ready) && registry.voters().is_subset(&ready);
        if let Some(next) = self.directory.next_credentials.take_if(|_| is_ready) {
            info!("all voters and members have the new key, and change to it");
            (self.directory.credentials, self.directory.is_changed) = (next, true);
        }
        let peers = || {
            registry
                .peers()
                .iter()
                .map(|(id, peer)| (*id, &*peer.address))
        };
        let text = format!(
            "format {FORMAT}\nkey {}\n",
            self.directory.credentials.fingerprint()
        );
        let text = peers().fold(text, |mut text, (id, address)| {
            let _ = writeln!(text, "{id} {address}");
            text
        });
        if text != self.stored {
            self.set_agreed(peers());
            self.stored.clone_from(&text);
            self.directory.resolve_unplaced();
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
                // Two writers at once would share a temporary file, and the older text could end up
                // in place.
                if let Some(earlier) = earlier {
                    let _ = earlier.await;
                }
                if let Err(error) = host::on_disk(write).await.flatten() {
                    warn!("the peers' addresses can't be stored: {error}");
                }
            }));
        }
    }
}

/// Returns the identities in the form that the links check.
fn of_links(identity: &Identity) -> knet::Identity {
    let voters = identity.voters.iter();
    knet::Identity {
        cluster: identity.history,
        disk: identity.disk.unwrap_or_default(),
        generation: identity.generation,
        voters: voters
            .map(|(id, voter)| (NodeId(id), (voter.disk, voter.generation)))
            .collect(),
    }
}
