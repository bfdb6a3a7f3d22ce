//! What a load balancer and Prometheus need of a running node: whether it can serve, and its
//! metrics.

use std::fmt::Write;

use ringwright_runtime::Gauge;

use crate::Ended;
use crate::Node;
#[cfg(feature = "replication")]
use ringwright_replica::NotReady;

/// Why a node shouldn't get clients now; see [`Node::readiness`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ReadinessError {
    /// The node has ended.
    #[error("the node has ended: {0}")]
    Ended(Ended),
    /// The node's partition has no quorum.
    #[error("this node's partition has no quorum")]
    NoQuorum,
    /// A resource has failed on this node, and doesn't work here again yet.
    #[cfg(feature = "resources")]
    #[error("{0}")]
    Resource(crate::resource::Failure),
    /// The node is [drained](crate::replication::ReplicatedNode::drain).
    #[error("the node is drained")]
    #[cfg(feature = "replication")]
    Drained,
    /// The program has [hung](crate::Builder::hang_timeout) for too long, and has lost any
    /// leaderships and shards.
    #[error("the program hangs: its runtime is blocked, or `apply` or `read` doesn't return")]
    #[cfg(feature = "replication")]
    Hung,
    /// The cluster's own state, which has the peers, leaders and shards, isn't available on this
    /// node.
    #[error("{0}")]
    #[cfg(feature = "replication")]
    Cluster(NotReady),
    /// This node has a new disk, and the replica with this name would lack a majority of its disks
    /// without the earlier disk. The new disk gets no vote, so the earlier disk can still return.
    #[error(
        "replica {0} needs this node's earlier disk: start the node with that directory, or run `recover` on this node to give the disk up"
    )]
    #[cfg(feature = "replication")]
    NeedsEarlierDisk(String),
    /// The replica with this name can't serve on this node.
    #[error("replica {0}: {1}")]
    #[cfg(feature = "replication")]
    Replica(String, NotReady),
    /// The replica with this name has ended.
    #[error("replica {0} has ended: {1}")]
    #[cfg(feature = "replication")]
    ReplicaEnded(String, Ended),
}

impl Node {
    /// Checks whether this node can serve clients now: it has quorum, and no resource has failed on
    /// it without having recovered. A pulled cable of a floating address counts as such a failure.
    /// Cancel safe.
    ///
    /// # Errors
    /// Returns the first reason why the node isn't ready.
    pub async fn readiness(&self) -> Result<(), ReadinessError> {
        let has_quorum = self.call(|node, _| node.members().is_quorate);
        if !has_quorum.await.map_err(ReadinessError::Ended)? {
            return Err(ReadinessError::NoQuorum);
        }
        self.check_resources()
    }

    /// Fails if a resource has failed on this node, and hasn't recovered.
    #[cfg_attr(
        not(feature = "resources"),
        expect(
            clippy::unused_self,
            clippy::unnecessary_wraps,
            reason = "without resources, nothing can fail"
        )
    )]
    pub(crate) fn check_resources(&self) -> Result<(), ReadinessError> {
        #[cfg(feature = "resources")]
        for failure in &self.watch_placement().borrow().failures {
            if failure.node == self.me() && !failure.has_recovered {
                return Err(ReadinessError::Resource(failure.clone()));
            }
        }
        Ok(())
    }

    /// Returns this node's metrics in the text format of Prometheus. All are gauges. The `metrics`
    /// facade gets all of them except `ringwright_ready`. Cancel safe.
    ///
    /// | name | value |
    /// |---|---|
    /// | `ringwright_ready` | 1 if the node is [ready](Node::readiness) |
    /// | `ringwright_members` | the number of present nodes |
    /// | `ringwright_quorate` | 1 if they have quorum |
    /// | `ringwright_has_failover` | 1 if they would keep it after the loss of any one node |
    /// | `ringwright_resource_running{resource}` | 1 if the resource runs on this node |
    /// | `ringwright_resource_failed{resource}` | 1 if the resource has a recent failure here |
    pub async fn metrics(&self) -> String {
        self.metrics_page(self.readiness().await.is_ok())
    }

    pub(crate) fn metrics_page(&self, is_ready: bool) -> String {
        let mut page = String::new();
        let ready = Gauge {
            name: "ringwright_ready",
            help: "1 if this node can serve clients now.",
            resource: None,
            value: is_ready.into(),
        };
        let gauges = self.runtime.news().gauges(self.me());
        let mut last_name = "";
        for gauge in [ready].into_iter().chain(gauges) {
            let (name, help, value) = (gauge.name, gauge.help, gauge.value);
            if name != last_name {
                let _ = writeln!(page, "# HELP {name} {help}\n# TYPE {name} gauge");
                last_name = name;
            }
            // A resource's name has only letters, digits, `-`, `_` and `.`, so it needs no escapes.
            let label = gauge
                .resource
                .map(|name| format!("{{resource=\"{name}\"}}"));
            let _ = writeln!(page, "{name}{} {value}", label.unwrap_or_default());
        }
        page
    }
}
