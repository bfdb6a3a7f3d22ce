//! Creates the actions and probes of bundles.

use super::Planner;
use super::collective::PROMOTION_TASKS;
use crate::arena::{NodeId, ResourceId};
use crate::state::{OrderFlags, Task};

impl Planner<'_> {
    pub(super) fn add_bundle_actions(&mut self, bundle: ResourceId) {
        let cluster = self.cluster;
        // The instances inside get their actions with their clone.
        for replica in cluster[bundle].replicas() {
            for part in replica.parts().filter(|part| Some(*part) != replica.inner) {
                self.add_actions(part);
            }
        }
        self.add_start_and_stop(bundle, &cluster.containers(bundle));
        let Some(clone) = cluster.inner_clone(bundle) else {
            return;
        };
        self.add_actions(clone);
        if cluster[clone].is_promotable() {
            for task in PROMOTION_TASKS {
                self.pseudo_action(bundle, &task, true);
            }
        }
    }

    pub(super) fn probe_bundle(&mut self, id: ResourceId, node: NodeId) {
        let bundle = self.cluster[id].bundle().expect("a bundle");
        for replica in &bundle.replicas {
            let inner = replica.inner.filter(|_| replica.node == Some(node));
            for part in replica.address.into_iter().chain(inner) {
                self.probe_primitive(part, node);
            }
            // If a host only has room for one replica, no other may start there until it is known
            // that this container isn't running.
            if self.probe_primitive(replica.container, node).is_some() && bundle.per_host == 1 {
                for other in bundle
                    .replicas
                    .iter()
                    .filter(|other| other.number != replica.number)
                {
                    let flags = OrderFlags::OPTIONAL | OrderFlags::SAME_NODE;
                    self.actions.order(
                        (replica.container, Task::Monitor),
                        (other.container, Task::Start),
                        flags,
                    );
                }
            }
            // The connection's probe waits for the container's start, because it depends on where
            // the container runs.
            if let Some(connection) = replica.connection
                && self.probe_primitive(connection, node).is_some()
                && let Some(probe) = self.actions.newest(connection, &Task::Monitor, Some(node))
            {
                self.actions
                    .order((replica.container, Task::Start), probe, OrderFlags::PROBE);
            }
        }
    }
}
