//! Assigns a bundle. Its containers are distributed like the instances of a clone, and each
//! replica's address, connection and inner resource follow their container.

use super::Assigner;
use super::distribution::distribute;
use crate::arena::ResourceId;
use crate::cib::{INFINITY, Score};
use crate::constraint::Colocation;
use crate::state::{Failures, Replica, Role};

impl Assigner<'_, '_> {
    pub(super) fn assign_bundle(&mut self, id: ResourceId) {
        if !self.is_due(id) {
            return;
        }
        let cluster = self.cluster;
        let bundle = cluster[id].bundle().expect("a bundle");
        self.progress[id].being_assigned = true;
        self.assignment
            .scores
            .record_step(cluster, cluster.release.bundle_step(), id);
        let containers = self.sorted_instances(id);
        let max = i32::try_from(containers.len()).unwrap_or(i32::MAX);
        distribute(self, id, &containers, max, bundle.per_host);
        for replica in &bundle.replicas {
            self.assign_replica(replica);
        }
        // Its instances have their nodes by now, so this only chooses their roles.
        if let Some(clone) = bundle.inner_clone {
            let is_own = |node| {
                bundle
                    .replicas
                    .iter()
                    .any(|replica| replica.node == Some(node))
            };
            self.scores_mut(clone)
                .update(|node, _| if is_own(node) { 0 } else { -INFINITY });
            self.assign(clone, None);
        }
        self.progress[id].being_assigned = false;
        self.progress[id].awaits_assignment = false;
    }

    fn assign_replica(&mut self, replica: &Replica) {
        let cluster = self.cluster;
        if let Some(address) = replica.address {
            self.assign(address, None);
        }
        let (Some(connection), Some(inner), Some(guest)) =
            (replica.connection, replica.inner, replica.node)
        else {
            return;
        };
        // All connections to containers on one remote node must run on the same host.
        let host = self.assignment.node(replica.container);
        if let Some(host_connection) = host.and_then(|host| cluster[host].connection) {
            self.add_colocation(Colocation::implied(connection, host_connection));
        }
        self.assign(connection, None);
        let is_banned =
            Failures::on(cluster, self.status, guest).reach_threshold(self.actions, inner);
        self.scores_mut(inner)
            .update(|node, score| match (node == guest, is_banned) {
                (false, _) => -INFINITY,
                (true, false) => INFINITY,
                (true, true) => score,
            });
        // An instance is normally only assigned as part of its clone.
        let clone = cluster[inner].parent.expect("an instance");
        self.progress[clone].being_assigned = true;
        self.assign(inner, Some(guest));
        self.progress[clone].being_assigned = false;
    }

    /// Applies a colocation whose primary is a bundle. Returns what it adds to the dependent's
    /// promotion priority.
    pub(super) fn follow_bundle(
        &mut self,
        dependent: ResourceId,
        bundle: ResourceId,
        colocation: &Colocation<'_>,
    ) -> Score {
        let cluster = self.cluster;
        // Instances are always paired with containers, with or without `interleave`.
        if cluster[colocation.dependent].is_collective() {
            return self.follow_partner(dependent, bundle, colocation);
        }
        let mut containers = cluster.containers(bundle);
        if !colocation.must_be_together() {
            return self.follow_each(dependent, &containers, colocation);
        }
        if colocation.primary_role == Role::Promoted {
            let is_promoted = |inner: ResourceId| self.status[inner].next_role == Role::Promoted;
            containers.retain(|id| cluster.inner_instance(*id).is_some_and(is_promoted));
        }
        self.limit_to_nodes_of(dependent, &containers);
        0
    }

    /// Returns the resource whose role counts in a colocation. For a bundle's container, that is
    /// the resource inside.
    pub(super) fn role_holder(&self, resource: ResourceId) -> ResourceId {
        match self.cluster.inner_instance(resource) {
            Some(inner) if self.cluster.release.containers_have_roles() => inner,
            _ => resource,
        }
    }

    /// Returns true if `part` inherits the bundle's colocations. The containers always do, and the
    /// resource inside does while its roles are being chosen.
    pub(super) fn stands_for_bundle(&self, bundle: ResourceId, part: ResourceId) -> bool {
        let cluster = self.cluster;
        if cluster[bundle]
            .replicas()
            .iter()
            .any(|replica| replica.container == part)
        {
            return true;
        }
        match cluster
            .inner_clone(bundle)
            .filter(|clone| cluster[*clone].is_promotable())
        {
            None => false,
            Some(clone) if part == clone => self.progress[clone].choosing_roles,
            Some(clone) => {
                cluster[part].parent == Some(clone) && !self.progress[part].awaits_assignment
            }
        }
    }
}
