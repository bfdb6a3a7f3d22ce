//! [`ReplicatedNode::recover`], the one call by which an operator lets a cluster go on without
//! disks that it needs.

use std::collections::{BTreeMap, BTreeSet};

use ringwright_node::unstable::coordination::{self, ClusterInput, View};
use ringwright_replica::cluster::PeerChange;
use ringwright_replica::node_ids;
use ringwright_totem::NodeId;
use tokio::time::timeout;

use crate::Ended;
use crate::replication::error::Waiting;
use crate::replication::replica::TIMEOUT;
use crate::replication::{ClusterError, RecoverRefusal, ReplicatedNode};

/// What [`ReplicatedNode::recover`] has done.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Recovered {
    /// For each replica that was forced to go on, the index of the last command that it has kept.
    /// Any later command is lost, even if it was acknowledged.
    pub commands: BTreeMap<String, u64>,
    /// The nodes whose earlier disks were given up. Keep those disks, but don't start them again.
    pub given_up: BTreeSet<NodeId>,
}

impl ReplicatedNode {
    /// Lets the cluster go on with the disks that these nodes have now. **This may lose
    /// acknowledged commands, and if the missing nodes still run elsewhere, there may be two
    /// leaders.** Call it on one node when an operator asks for it, with all nodes that are
    /// present.
    ///
    /// * If the cluster has no majority, these nodes become its only peers.
    /// * Each declared replica without a majority goes on from the most complete log that is
    ///   present, or from its [backup](crate::replication::replica::ReplicaBuilder::restore) if no
    ///   node has a log. It begins a new [epoch](crate::replication::replica::Status::epoch).
    /// * A replica that isn't declared stops waiting for the disks of absent nodes, and for this
    ///   node's [earlier disk](crate::ReadinessError::NeedsEarlierDisk). Its files are
    ///   kept.
    ///
    /// A cluster whose directories were all copied or moved needs this call too.
    ///
    /// If the call times out or its future is dropped, some of these steps may be done, and the
    /// absent nodes may be shut out already: repeat the call. Each step ends with its timeout, so
    /// that none takes effect much later.
    ///
    /// # Errors
    ///
    /// [`RecoverRefusal::HasMajority`] if there is nothing to do; [`RecoverRefusal::NoData`] if a
    /// replica would go on empty; [`RecoverRefusal::Absent`], [`RecoverRefusal::Unnamed`] or
    /// [`RecoverRefusal::NoVoter`] unless `nodes` are exactly the present nodes.
    /// [`ClusterError::Unavailable`] if a replica doesn't know yet whether it has lost its
    /// majority, and [`ClusterError::Unknown`] if a step isn't complete after 5 s.
    /// [`ClusterError::Incomplete`] if a replica is refused after another was recovered.
    pub async fn recover(
        &self,
        nodes: impl IntoIterator<Item = impl Into<NodeId>>,
    ) -> Result<Recovered, ClusterError<RecoverRefusal>> {
        let (cluster, nodes): (_, BTreeSet<u32>) = (
            &self.cluster,
            nodes.into_iter().map(|id| id.into().0).collect(),
        );
        self.probe_majorities(&nodes).await?;
        let names = self.replicas_to_recover(nodes.clone()).await?;
        let mut recovered = Recovered::default();
        let mut is_changed = false;
        for replica in self.all_replicas() {
            // The registry may lack a majority of its peers although its replica serves.
            let is_registry = replica.name == cluster.registry.name;
            if !is_registry && !names.contains(&replica.name) {
                continue;
            }
            match replica
                .force(nodes.clone())
                .await
                .map_err(|error| error.map_refusal(of_core))
            {
                Ok((commands, shut_out)) => {
                    is_changed = true;
                    recovered.given_up.extend(node_ids(&shut_out));
                    recovered
                        .commands
                        .extend((!is_registry).then_some((replica.name, commands)));
                }
                // This replica needs no recovery, but other replicas still may.
                Err(ClusterError::Refused(RecoverRefusal::HasMajority)) => {}
                Err(error) if is_changed => return Err(error.after_change()),
                Err(error) => return Err(error),
            }
        }
        let lost = self.give_up_disks(&nodes).await?;
        if !is_changed && lost.is_empty() {
            return Err(RecoverRefusal::HasMajority.into());
        }
        recovered.given_up.extend(node_ids(&lost));
        Ok(recovered)
    }

    /// Waits until each replica has either heard from its majority or noticed its loss. An idle
    /// replica notices a loss late, and a recovery would leave it without a majority for good.
    async fn probe_majorities(
        &self,
        nodes: &BTreeSet<u32>,
    ) -> Result<(), ClusterError<RecoverRefusal>> {
        for replica in self.all_replicas() {
            let status_with_majority = async || {
                let status = replica.status().await.ok();
                status.filter(|status| status.unavailability.is_none())
            };
            if status_with_majority().await.is_none() || replica.barrier().await.is_ok() {
                continue;
            }
            // A barrier also fails if the replica is stalled, which no recovery mends.
            if let Some(status) = status_with_majority().await
                && (&status.voters & &node_ids(nodes)).len() <= status.voters.len() / 2
            {
                return Err(ClusterError::Unavailable(Waiting::default()));
            }
        }
        Ok(())
    }

    /// Returns the names of the replicas that lack a majority, or the reason why they can't go on.
    pub(crate) async fn replicas_to_recover(
        &self,
        nodes: BTreeSet<u32>,
    ) -> Result<BTreeSet<String>, ClusterError<RecoverRefusal>> {
        let query = self.runtime.query(move |core| {
            core.coordinator()
                .map_or(Ok(BTreeSet::new()), |core| core.replicas_to_recover(&nodes))
        });
        query.await.map_err(Ended::of_request)?.map_err(of_core)
    }

    /// Gives up the missing disks that a replica needs, and returns their nodes.
    async fn give_up_disks(
        &self,
        present: &BTreeSet<u32>,
    ) -> Result<BTreeSet<u32>, ClusterError<RecoverRefusal>> {
        let view = self.view().await?;
        let (me, lost) = (self.me().0, needed_disks(&view, self.me().0, present));
        if lost.contains(&me) {
            self.coordinate(ClusterInput::GiveUpEarlierDisk.into());
            let mut view = self.published.view.clone();
            let is_retired = view.wait_for(|view| view.replica_needing_earlier_disk(me).is_none());
            if timeout(TIMEOUT, is_retired).await.is_err() {
                return Err(ClusterError::Unknown(Waiting::default()));
            }
        }
        let absent = &lost - present;
        if !absent.is_empty() {
            // Earlier steps may have taken effect, so no error here may claim that the call has
            // changed nothing.
            let result = self.commit_peers(PeerChange::GiveUpDisks(absent)).await;
            result.map_err(|error| {
                error
                    .map_refusal(|_| ClusterError::Unknown(Waiting::default()))
                    .after_change()
            })?;
        }
        Ok(lost)
    }
}

/// Returns the nodes whose disks a replica needs although they are missing: nodes that aren't
/// `present`, and node `me` itself if it runs with another disk.
pub(crate) fn needed_disks(view: &View, me: u32, present: &BTreeSet<u32>) -> BTreeSet<u32> {
    let mut nodes = view.registry.voters();
    nodes.retain(|node| {
        if *node == me {
            return view.replica_needing_earlier_disk(me).is_some();
        }
        // A node that answers is never given up, even if the caller hasn't named it.
        let is_absent = !present.contains(node) && !view.members.contains(node);
        is_absent
            && view
                .replicas_needing(*node)
                .any(|name| !view.declared.contains(name))
    });
    nodes
}

/// Converts the sans-IO node's refusal to go on with fewer voters.
fn of_core(refusal: coordination::Refusal) -> ClusterError<RecoverRefusal> {
    ClusterError::Refused(match refusal {
        coordination::Refusal::NoVoter => RecoverRefusal::NoVoter,
        coordination::Refusal::HasMajority => RecoverRefusal::HasMajority,
        coordination::Refusal::NoData(name) => RecoverRefusal::NoData(name),
        coordination::Refusal::Absent(nodes) => RecoverRefusal::Absent(node_ids(&nodes)),
        coordination::Refusal::Unnamed(nodes) => RecoverRefusal::Unnamed(node_ids(&nodes)),
        other => unreachable!("only a skip is refused with {other:?}"),
    })
}
