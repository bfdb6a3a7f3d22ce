//! Shows the program what the sans-IO node says about the cluster: its members, and the terms that this node has.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use ringwright_cluster::{Loss, Registry};
use ringwright_node::coordination::{ClusterInput, Output, View};
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;
use tracing::{error, info, warn};

use super::term::{Holding, Holdings, Phase};
use super::view::Members;
use crate::clock::Clock;
use crate::error::list;
use crate::{CoordinationRequest, host};

/// The program's ends of the publisher's channels. They close when the cluster ends.
#[derive(Clone, Debug)]
pub(super) struct Published {
    /// All that the node knows of its cluster.
    pub(super) view: watch::Receiver<View>,
    /// The last registry, while the node is quorate.
    pub(super) registry: watch::Receiver<Option<Arc<Registry>>>,
    /// The present nodes, the peers and the quorum.
    pub(super) members: watch::Receiver<Members>,
    /// The items that this node owns.
    pub(super) holdings: watch::Receiver<Holdings>,
}

pub(crate) struct Publisher {
    /// This node's id.
    me: u32,
    /// Converts the node's times.
    clock: Clock,
    /// Tells the node when the last term of a recalled item is dropped.
    node: mpsc::UnboundedSender<CoordinationRequest>,
    /// The fingerprint of this node's newest key.
    key: watch::Receiver<u32>,
    /// The processes whose list of peers was compared with the agreed one, and whether they were peers then.
    compared: BTreeSet<(u64, bool)>,
    /// The items with the changes of this turn, if there are any.
    changed_holdings: Option<Holdings>,
    /// The length of the leases, as the metrics have it.
    lease: Duration,
    /// When the lease ends.
    until: watch::Sender<Instant>,
    /// See [`Published::view`].
    view: watch::Sender<View>,
    /// See [`Published::registry`].
    registry: watch::Sender<Option<Arc<Registry>>>,
    /// See [`Published::members`].
    members: watch::Sender<Members>,
    /// See [`Published::holdings`].
    holdings: watch::Sender<Holdings>,
}

/// The cluster has ended, or the node's thread has panicked: all terms are over.
impl Drop for Publisher {
    fn drop(&mut self) {
        let published = self.holdings.send_replace(Holdings::new());
        for holding in published.values() {
            holding.phase.send_replace(Phase::Lost);
        }
        self.registry.send_replace(None);
        self.members.send_modify(|members| {
            members.is_quorate = false;
            members.present.clear();
        });
    }
}

impl Publisher {
    pub(super) fn new(node: &crate::Node, key: watch::Receiver<u32>) -> (Self, Published) {
        let publisher = Self {
            me: node.me.0,
            clock: node.clock,
            node: node.coordination.clone(),
            key,
            compared: BTreeSet::new(),
            changed_holdings: None,
            lease: Duration::ZERO,
            until: watch::Sender::new(Instant::now()),
            view: watch::Sender::default(),
            registry: watch::Sender::default(),
            members: watch::Sender::default(),
            holdings: watch::Sender::default(),
        };
        let receivers = Published {
            view: publisher.view.subscribe(),
            registry: publisher.registry.subscribe(),
            members: publisher.members.subscribe(),
            holdings: publisher.holdings.subscribe(),
        };
        (publisher, receivers)
    }

    fn holdings(&mut self) -> &mut Holdings {
        let published = || self.holdings.borrow().clone();
        self.changed_holdings.get_or_insert_with(published)
    }

    pub(crate) fn on_output(&mut self, output: Output) {
        match output {
            Output::Won { group, key, fence } => {
                let token = fence.token;
                info!("{group}: this node has won token {token}");
                let (phase, until) = (watch::Sender::new(Phase::Held), self.until.subscribe());
                let holding = Holding {
                    group,
                    key,
                    fence,
                    phase,
                    until,
                };
                self.holdings().insert(token, Arc::new(holding));
            }
            Output::Recalled(token) => {
                let (holding, node) = (self.holdings()[&token].clone(), self.node.clone());
                holding.phase.send_replace(Phase::Recalled);
                host::spawn(async move {
                    // An item whose terms are never dropped is taken away.
                    holding.phase.closed().await;
                    let _ = node.send(ClusterInput::LetGo(token).into());
                });
            }
            Output::Lost(token, why) => {
                let holding = self.holdings().remove(&token).expect("it was won");
                holding.phase.send_replace(Phase::Lost);
                let group = &holding.group;
                if why == Loss::LetGo {
                    info!("{group}: this node has let go of token {token}");
                } else {
                    warn!("{group}: this node has lost token {token}: {why}");
                    metrics::counter!("ringwright_terms_lost_total", "node" => self.me.to_string())
                        .increment(1);
                }
            }
            Output::Lease { until, length } => {
                self.until.send_replace(self.clock.after(until));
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
                }
                self.registry
                    .send_replace(view.is_quorate.then(|| view.registry.clone()));
                self.view.send_replace(*view);
                self.publish_members();
            }
            output => unreachable!("{output:?} isn't about the cluster"),
        }
    }

    /// Ends a turn. The program only sees new items now, after the lease on them.
    pub(crate) fn flush(&mut self) {
        if let Some(holdings) = self.changed_holdings.take() {
            let count = u32::try_from(holdings.len()).unwrap_or(u32::MAX);
            metrics::gauge!("ringwright_terms", "node" => self.me.to_string()).set(count);
            self.holdings.send_replace(holdings);
        }
        if self.key.has_changed().unwrap_or(false) {
            self.publish_members();
        }
    }

    fn publish_members(&mut self) {
        let (view, key) = (self.view.borrow(), *self.key.borrow_and_update());
        let mut members = Members::new(view.is_quorate, &view.members, &view.registry, key);
        members.other_keys.remove(&self.me);
        if self
            .members
            .send_if_modified(|known| std::mem::replace(known, members) != *known)
        {
            self.members.borrow().record(self.me);
        }
    }

    /// Logs each process that was started with other peers than the agreed ones, or is none of them.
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
                    "node {node} was started with the peers {listed}, but the cluster has agreed on {agreed}, and that list holds"
                );
            }
        }
    }
}
