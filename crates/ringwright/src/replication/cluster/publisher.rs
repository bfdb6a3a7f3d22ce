//! Publishes the coordinator's outputs to the program: the cluster's members, and the leaderships
//! and shards that this node owns.
//!
//! The [`Publisher`] runs in the event loop, and writes to `watch` channels that the program's
//! handles read. It also logs these changes and updates the metrics.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use ringwright_node::unstable::coordination::{ClusterInput, Output, View};
use ringwright_replica::cluster::{Loss, Registry};
use ringwright_runtime::clock::Clock;
use ringwright_runtime::{NodeHandle, host, watch};
use tokio::sync::mpsc;
use tracing::{error, info, warn};

use super::guard::{Ownership, Ownerships, Phase};
use super::view::Peers;
use crate::replication::coordination::Request as CoordinationRequest;
use crate::replication::error::list;

/// The program's ends of the publisher's channels. They close when the cluster ends.
#[derive(Clone, Debug)]
pub(crate) struct PublishedChannels {
    /// Everything that the node knows about its cluster.
    pub(crate) view: watch::Receiver<View>,
    /// The last registry, while the node is quorate.
    pub(super) registry: watch::Receiver<Option<Arc<Registry>>>,
    /// The present nodes, the peers and the quorum.
    pub(super) members: watch::Receiver<Peers>,
    /// The leaderships and items that this node owns.
    pub(super) ownerships: watch::Receiver<Ownerships>,
}

/// The event loop's ends of the channels in [`PublishedChannels`].
pub(crate) struct Publisher {
    me: u32,
    /// The node's clock, with which guards compare the lease.
    clock: Clock,
    /// Tells the event loop when the last guard of a recalled item has been dropped.
    node: mpsc::UnboundedSender<CoordinationRequest>,
    /// The fingerprint of this node's newest key.
    key: u32,
    /// The processes whose own list of peers was already compared with the agreed list, each with
    /// whether its node was a peer at the time.
    compared: BTreeSet<(u64, bool)>,
    /// A copy of the ownerships with the changes of this turn, if there are any. It is published at
    /// the end of the turn.
    changed_ownerships: Option<Ownerships>,
    /// True while the node has quorum with at most half of the voters.
    has_only_quorum: bool,
    /// The length of the lease that was last written to the metrics.
    lease: Duration,
    /// When this process's lease ends, as the time since the start of `clock`.
    until: watch::Sender<Duration>,
    view: watch::Sender<View>,
    registry: watch::Sender<Option<Arc<Registry>>>,
    members: watch::Sender<Peers>,
    ownerships: watch::Sender<Ownerships>,
}

/// The cluster has ended, or the node's thread has panicked, so all ownerships are lost.
impl Drop for Publisher {
    fn drop(&mut self) {
        let published = self.ownerships.send_replace(Ownerships::new());
        for ownership in published.values() {
            ownership.phase.send_replace(Phase::Lost);
            ownership.tell_observer(false);
        }
        self.registry.send_replace(None);
        self.members.send_modify(|members| {
            members.has_majority = false;
            members.present.clear();
        });
    }
}

impl Publisher {
    pub(crate) fn new(
        runtime: &NodeHandle,
        node: mpsc::UnboundedSender<CoordinationRequest>,
    ) -> (Self, PublishedChannels) {
        let publisher = Self {
            me: runtime.me().0,
            clock: runtime.clock(),
            node,
            key: 0,
            compared: BTreeSet::new(),
            changed_ownerships: None,
            has_only_quorum: false,
            lease: Duration::ZERO,
            until: watch::Sender::new(Duration::ZERO),
            view: watch::Sender::default(),
            registry: watch::Sender::default(),
            members: watch::Sender::default(),
            ownerships: watch::Sender::default(),
        };
        let receivers = PublishedChannels {
            view: publisher.view.subscribe(),
            registry: publisher.registry.subscribe(),
            members: publisher.members.subscribe(),
            ownerships: publisher.ownerships.subscribe(),
        };
        (publisher, receivers)
    }

    /// Sets the fingerprint of this node's newest key.
    pub(crate) fn set_key(&mut self, key: u32) {
        self.key = key;
        self.publish_members();
    }

    /// Returns this turn's copy of the ownerships, for modification.
    fn ownerships_mut(&mut self) -> &mut Ownerships {
        let published = || self.ownerships.borrow().clone();
        self.changed_ownerships.get_or_insert_with(published)
    }

    pub(crate) fn on_output(&mut self, output: Output) {
        match output {
            Output::Won { group, key, fence } => {
                let token = fence.token;
                info!("{group}: this node is now the owner, with fencing token {token}");
                let (phase, until) = (watch::Sender::new(Phase::Held), self.until.subscribe());
                let ownership = Ownership {
                    group,
                    key,
                    fence,
                    phase,
                    until,
                    clock: self.clock,
                };
                ownership.tell_observer(true);
                self.ownerships_mut().insert(token, Arc::new(ownership));
            }
            Output::Recalled(token) => {
                let (ownership, node) = (self.ownerships_mut()[&token].clone(), self.node.clone());
                ownership.phase.send_replace(Phase::Recalled);
                host::spawn(async move {
                    // The item is released when the program has dropped all its guards. If the
                    // program never does, the core takes the item away after the grace period.
                    ownership.phase.closed().await;
                    let _ = node.send(ClusterInput::Release(token).into());
                });
            }
            Output::Lost(token, why) => {
                let ownership = self.ownerships_mut().remove(&token).expect("it was won");
                ownership.phase.send_replace(Phase::Lost);
                ownership.tell_observer(false);
                let group = &ownership.group;
                if why == Loss::Released {
                    info!("{group}: this node has released its ownership (fencing token {token})");
                } else {
                    warn!(
                        "{group}: this node has lost its ownership (fencing token {token}): {why}"
                    );
                    metrics::counter!("ringwright_ownerships_lost_total", "node" => self.me.to_string())
                        .increment(1);
                }
            }
            Output::Lease { until, length } => {
                self.until.send_replace(until);
                if std::mem::replace(&mut self.lease, length) != length {
                    metrics::gauge!("ringwright_lease_seconds", "node" => self.me.to_string())
                        .set(length);
                }
            }
            Output::Hung(true) => error!(
                "the program hangs: its runtime is blocked, or a replica's `apply` or `read` doesn't return. This node owns nothing until it runs again"
            ),
            Output::Hung(false) => info!("the program runs again"),
            Output::View(view) => {
                if view.is_current {
                    self.compare_lists(&view.registry);
                    self.log_needed_disk(&view);
                }
                self.registry
                    .send_replace(view.is_quorate.then(|| view.registry.clone()));
                self.view.send_replace(*view);
                self.publish_members();
            }
            output => unreachable!("{output:?} isn't about the cluster"),
        }
    }

    /// Ends a turn of the event loop. New ownerships are only published now, so that the program
    /// never sees one before the lease that covers it.
    pub(crate) fn flush(&mut self, node: &ringwright_node::unstable::Stack) {
        if let Some(ownerships) = self.changed_ownerships.take() {
            let count = u32::try_from(ownerships.len()).unwrap_or(u32::MAX);
            metrics::gauge!("ringwright_ownerships", "node" => self.me.to_string()).set(count);
            self.ownerships.send_replace(ownerships);
        }
        let peers = self.members.borrow();
        let is_half = node.is_quorate()
            && !peers.has_majority
            && peers.present.len() * 2 <= peers.voters.len();
        if !std::mem::replace(&mut self.has_only_quorum, is_half)
            && is_half
            && !node.config().uses_registry_quorum()
        {
            warn!(
                "this node has quorum, but no majority: resources run, while leaders, shards and replicas wait for the other nodes"
            );
        }
    }

    fn publish_members(&mut self) {
        let (view, key) = (self.view.borrow(), self.key);
        let mut members = Peers::new(self.me, &view, key);
        members.other_keys.remove(&self.me.into());
        if self
            .members
            .send_if_modified(|known| std::mem::replace(known, members) != *known)
        {
            self.members.borrow().record(self.me);
        }
    }

    /// Logs when this node begins to wait for its earlier disk.
    fn log_needed_disk(&self, view: &View) {
        if let Some(name) = view.replica_needing_earlier_disk(self.me)
            && self.view.borrow().replica_needing_earlier_disk(self.me) != Some(name)
        {
            warn!("{}", crate::ReadinessError::NeedsEarlierDisk(name.into()));
        }
    }

    /// Logs each process that was started with a list of peers other than the agreed list, or whose
    /// node isn't a peer.
    fn compare_lists(&mut self, registry: &Registry) {
        let peers: BTreeSet<u32> = registry.peers().keys().copied().collect();
        let before = std::mem::take(&mut self.compared);
        for (process, node, profile) in registry.running() {
            let is_peer = peers.contains(&node);
            self.compared.insert((process, is_peer));
            if before.contains(&(process, is_peer)) {
                continue;
            }
            let (agreed, listed) = (list(&peers), list(&profile.listed));
            if !is_peer && before.contains(&(process, true)) {
                info!("node {node} was removed, and may be stopped; the peers are {agreed}");
            } else if !is_peer {
                warn!(
                    "node {node} was started with the peers {listed}, but the cluster has agreed on {agreed}: it doesn't vote or lead until `add_peer` adds it"
                );
            } else if profile.listed != peers && !before.contains(&(process, false)) {
                warn!(
                    "node {node} was started with the peers {listed}, but the cluster has agreed on {agreed}, and the agreed list applies"
                );
            }
        }
    }
}
