//! Assigns a bundle. Its containers are distributed like the instances of a clone, and each
//! replica's address, connection and inner resource follow their container.

use alloc::vec::Vec;

use crate::arena::{ColocationId, RscId};
use crate::cib::{INFINITY, Score, score};
use crate::state::{Colocation, Replica, Role, WorkingSet};

impl WorkingSet<'_> {
    pub(super) fn assign_bundle(&mut self, bundle: RscId) {
        if !self.rscs[bundle].awaits_assignment || self.rscs[bundle].being_assigned {
            return;
        }
        self.rscs[bundle].being_assigned = true;
        self.record_scores(self.rules.bundle_step(), bundle);
        let containers = self.containers(bundle);
        let containers = self.sorted_instances(bundle, containers);
        let max = i32::try_from(containers.len()).unwrap_or(i32::MAX);
        let per_host = self.rscs[bundle].per_host;
        self.distribute(bundle, &containers, max, per_host);
        for replica in self.rscs[bundle].replicas.clone() {
            self.assign_replica(&replica);
        }
        if let Some(child) = self.contained(bundle) {
            // The clone inside may only run on the guest nodes of the bundle's replicas.
            for node in self.rscs[child].allowed.nodes() {
                let own = |r: &Replica| r.node == Some(node);
                let score = if self.rscs[bundle].replicas.iter().any(own) {
                    0
                } else {
                    -INFINITY
                };
                self.rscs[child].allowed.set(node, score);
            }
            self.assign(child, None);
        }
        self.rscs[bundle].being_assigned = false;
        self.rscs[bundle].awaits_assignment = false;
    }

    fn assign_replica(&mut self, replica: &Replica) {
        if let Some(ip) = replica.ip {
            self.assign(ip, None);
        }
        if let Some(remote) = replica.remote {
            let host = self.rscs[replica.container].assigned;
            // All connections to containers on one remote node must run on the same host.
            let nested = host.and_then(|h| self.nodes[h].connection);
            if let Some(primary) = nested {
                self.register_colocation(Colocation {
                    id: None,
                    attribute: None,
                    score: INFINITY,
                    dependent: remote,
                    primary,
                    dependent_role: Role::Unknown,
                    primary_role: Role::Unknown,
                    influence: true,
                });
            }
            self.assign(remote, None);
        }
        let (Some(child), Some(own)) = (replica.child, replica.node) else {
            return;
        };
        for node in self.rscs[child].allowed.nodes() {
            if node != own {
                self.rscs[child].allowed.set(node, -INFINITY);
            } else if self.over_threshold(child, node).is_none() {
                self.rscs[child].allowed.set(node, INFINITY);
            }
        }
        let clone = self.rscs[child].parent.expect("an instance");
        self.rscs[clone].being_assigned = true;
        self.assign(child, Some(own));
        self.rscs[clone].being_assigned = false;
    }

    /// Applies a colocation whose primary is a bundle. Returns what it adds to the dependent's
    /// promotion priority.
    pub(super) fn apply_bundle_as_primary(
        &mut self,
        dependent: RscId,
        primary: RscId,
        id: ColocationId,
    ) -> Score {
        if self.rscs[primary].awaits_assignment {
            return 0;
        }
        let c = &self.colocations[id];
        let mandatory = c.score >= INFINITY;
        if self.rscs[c.dependent].is_collective() {
            match self.compatible_instance(dependent, primary, Role::Unknown, false) {
                Some(partner) => return self.apply_colocation(dependent, partner, id, true),
                None if mandatory => self.assign_to(dependent, None),
                None => {}
            }
            return 0;
        }
        let promoted = c.primary_role >= Role::Promoted;
        let mut by = 0;
        let mut nodes = Vec::new();
        for replica in self.rscs[primary].replicas.clone() {
            if !mandatory {
                let more = self.apply_colocation(dependent, replica.container, id, false);
                by = score::add(by, more);
                continue;
            }
            let inside = replica.child.map(|c| self.rscs[c].next_role);
            if promoted && inside.is_none_or(|role| role < Role::Promoted) {
                continue;
            }
            if !self.is_any_blocked(replica.container) {
                nodes.extend(self.location(replica.container, false));
            }
        }
        if mandatory {
            self.ban_others(dependent, &nodes);
        }
        by
    }
}
