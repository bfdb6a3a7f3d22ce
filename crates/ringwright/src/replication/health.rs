//! What an operator needs of a running node: whether it can serve, its metrics, and a way to drain
//! it.

use std::fmt::Write;
use std::time::Duration;

use ringwright_node::unstable::coordination::{ClusterInput, View};
use tokio::time::timeout;

use crate::replication::ReplicatedNode;
use crate::replication::replica::{NotReady, Remote, UnavailabilityReason, metrics};
use crate::{Ended, ReadinessError};

/// How long a check of readiness waits for a majority. Kubernetes gives a probe one second by
/// default.
const MAJORITY_TIME: Duration = Duration::from_millis(800);

impl ReplicatedNode {
    /// Checks whether this node can serve clients now: a majority answers it within 0.8 s, it isn't
    /// drained, and each of its replicas has caught up, keeps up, and isn't known to be wrong. No
    /// resource may have failed here, as for [`Node::readiness`](crate::Node::readiness). Use
    /// this for a load balancer's check, or for a readiness probe. Cancel safe.
    ///
    /// The check costs one round trip, and writes nothing. So a full disk only shows once a command
    /// has waited for it, for half of the replica's timeout (2 to 30 s). A node that refuses
    /// commands for overload is still ready.
    ///
    /// # Errors
    ///
    /// Returns the first reason why the node isn't ready.
    pub async fn readiness(&self) -> Result<(), ReadinessError> {
        let view = self.view().await.map_err(ReadinessError::Ended)?;
        if view.is_hung {
            return Err(ReadinessError::Hung);
        }
        if view.is_drained {
            return Err(ReadinessError::Drained);
        }
        let cluster = &self.cluster;
        // This also waits for an election that is about to end.
        let is_confirmed = timeout(MAJORITY_TIME, cluster.registry.barrier()).await == Ok(Ok(()));
        let status = cluster
            .registry
            .status()
            .await
            .map_err(|_| ReadinessError::Ended(cluster.registry.why_ended()))?;
        let silence =
            (!is_confirmed).then_some(NotReady::Unavailable(UnavailabilityReason::NoMajority));
        status
            .not_ready
            .or(silence)
            .map_or(Ok(()), |why| Err(ReadinessError::Cluster(why)))?;
        let view = self.view().await.map_err(ReadinessError::Ended)?;
        if let Some(name) = view.replica_needing_earlier_disk(self.me().0) {
            return Err(ReadinessError::NeedsEarlierDisk(name.into()));
        }
        for replica in self.replicas.all() {
            match replica.status().await.map(|status| status.not_ready) {
                Ok(None) => {}
                Ok(Some(why)) => return Err(ReadinessError::Replica(replica.name, why)),
                Err(_) => {
                    return Err(ReadinessError::ReplicaEnded(
                        replica.name.clone(),
                        replica.why_ended(),
                    ));
                }
            }
        }
        self.check_resources()
    }

    /// Returns the metrics of this node and all its replicas, in the text format of Prometheus.
    /// `docs/embedding/deploying.md` lists them, and has alert rules. This takes as long as
    /// [`ReplicatedNode::readiness`]. Cancel safe.
    pub async fn metrics(&self) -> String {
        let (is_ready, view, mut readings) = (
            self.readiness().await.is_ok(),
            self.view().await.unwrap_or_default(),
            Vec::new(),
        );
        for replica in self.all_replicas() {
            // A replica that has ended shows as not serving.
            readings.push(replica.reading(replica.status().await.unwrap_or_default()));
        }
        let mut page = self.metrics_page(is_ready);
        let _ = writeln!(
            page,
            "# HELP ringwright_drained 1 if this node is drained.\n\
             # TYPE ringwright_drained gauge\nringwright_drained {}",
            u8::from(view.is_drained)
        );
        page + &metrics::page(&readings)
    }

    /// Prepares this node for a stop: it is no longer [ready](ReplicatedNode::readiness), its
    /// leaderships and shards are recalled, and it hands its sequencers' roles over. It still votes
    /// and answers calls, and keeps its resources. A restart or [`ReplicatedNode::undrain`] ends
    /// this state.
    ///
    /// Returns once the cluster has recorded that this node owns nothing, which needs a majority.
    /// If the future is dropped, the node may still be drained.
    ///
    /// # Errors
    ///
    /// If the node has ended.
    pub async fn drain(&self) -> Result<(), Ended> {
        self.coordinate(ClusterInput::Drain(true).into());
        self.flush().await;
        let me = self.me().0;
        let is_done = move |view: &View| {
            // A call of `undrain` in the meantime ends the wait too.
            !view.is_drained || view.registry.owned().all(|(.., owner)| owner.node != me)
        };
        self.runtime
            .until(move |core| {
                core.coordinator()
                    .and_then(|coordinator| coordinator.view())
                    .is_none_or(is_done)
            })
            .await
            .map_err(Ended::of_request)
    }

    /// Lets a [drained](ReplicatedNode::drain) node own leaderships and shards again. Cancel safe.
    pub async fn undrain(&self) {
        self.coordinate(ClusterInput::Drain(false).into());
        self.flush().await;
    }

    /// Returns what this node knows of its cluster now.
    pub(crate) async fn view(&self) -> Result<View, Ended> {
        match self
            .runtime
            .query(|core| core.coordinator()?.view().cloned())
            .await
        {
            Err(ringwright_runtime::RequestError::Ended(why)) => Err(Ended::of_node(why)),
            // A node that hasn't started yet knows nothing.
            view => Ok(view.ok().flatten().unwrap_or_default()),
        }
    }

    /// Returns the replica of the cluster's own state, and the program's replicas.
    pub(crate) fn all_replicas(&self) -> Vec<Remote> {
        std::iter::once(Remote::clone(&self.cluster.registry))
            .chain(self.replicas.all())
            .collect()
    }
}
