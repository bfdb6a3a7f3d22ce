//! Adds the colocations and bans that groups, containers, connections and bundles imply. The
//! orderings that they imply are in `action::implied`.

use super::Assigner;
use crate::arena::ResourceId;
use crate::cib::Score;
use crate::constraint::Colocation;
use crate::reason::Cause;
use crate::state::ResourceKind;

/// How much a bundle's connection prefers its container's host. It is finite because that host may
/// be a remote node, on which no connection can run.
const PREFERS_CONTAINER_HOST: Score = 10_000;

impl Assigner<'_, '_> {
    pub(super) fn add_implied_constraints(&mut self) {
        for &top in &self.cluster.top_level {
            self.with_cause(
                top,
                || Cause::Container,
                |assigner| assigner.add_implied(top),
            );
        }
    }

    fn add_implied(&mut self, resource: ResourceId) {
        let cluster = self.cluster;
        let config = &cluster[resource];
        match config.kind() {
            // An unmanaged resource stays where it is in any case.
            ResourceKind::Primitive if !self.status[resource].managed => {}
            ResourceKind::Primitive => {
                if let Some(container) = config.nesting.container {
                    self.tie_to_container(resource, container);
                }
                // These need the daemons that only a member runs.
                if config.is_connection() || config.is_fence_device() {
                    self.avoid_remote_nodes(resource);
                }
            }
            ResourceKind::Group | ResourceKind::Clone => {
                let mut previous = None;
                for &child in &config.children {
                    self.add_implied(child);
                    if config.group_options().colocated
                        && let Some(previous) = previous
                    {
                        self.add_colocation(Colocation {
                            influence: cluster[child].critical,
                            ..Colocation::implied(child, previous)
                        });
                    }
                    previous = Some(child);
                }
            }
            ResourceKind::Bundle => {
                for replica in config.replicas() {
                    self.add_implied(replica.container);
                    if let Some(address) = replica.address {
                        self.add_implied(address);
                        self.add_colocation(Colocation::implied(address, replica.container));
                    }
                    if let Some(connection) = replica.connection {
                        self.add_implied(connection);
                    }
                }
                if let Some(clone) = cluster.inner_clone(resource) {
                    self.add_implied(clone);
                }
            }
        }
    }

    fn tie_to_container(&mut self, resource: ResourceId, container: ResourceId) {
        let cluster = self.cluster;
        // If the container is a node of its own, the resource runs on that node, not on its host.
        if let Some(connection) = cluster.connection_around(resource) {
            self.scores_mut(resource)
                .ban_if(|node| cluster[node].connection != Some(connection));
            return;
        }
        let mut colocation = Colocation::implied(resource, container);
        if cluster[resource].nesting.may_lead_to_remote_host {
            colocation.score = PREFERS_CONTAINER_HOST;
        } else if cluster[resource].is_connection() {
            // The connection must be on the container's host, so that must be a member.
            self.avoid_remote_nodes(container);
        }
        self.add_colocation(colocation);
    }

    fn avoid_remote_nodes(&mut self, resource: ResourceId) {
        let cluster = self.cluster;
        self.scores_mut(resource)
            .ban_if(|node| cluster[node].connection.is_some());
    }
}
