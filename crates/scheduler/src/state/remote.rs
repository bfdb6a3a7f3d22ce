//! Queries about remote nodes, guest nodes and bundles. In a cluster without them, each returns
//! nothing or false.

use alloc::vec::Vec;

use super::cluster::Cluster;
use crate::arena::{NodeId, ResourceId};
use crate::cib::value::interval_ms;

impl Cluster<'_> {
    /// Returns the container or virtual machine that provides a guest node.
    pub(crate) fn container_of(&self, node: NodeId) -> Option<ResourceId> {
        self[self[node].connection?].nesting.container
    }

    /// Returns true for a guest node: a container or virtual machine that the cluster itself runs.
    pub(crate) fn is_guest(&self, node: NodeId) -> bool {
        self[node].is_remote() && self.container_of(node).is_some()
    }

    /// Returns true for a remote node that isn't a guest node.
    pub(super) fn is_plain_remote(&self, node: NodeId) -> bool {
        self[node].is_remote() && self.container_of(node).is_none()
    }

    /// Returns true for a former guest node: its connection is an orphan, and its container is
    /// gone.
    pub(super) fn is_former_guest(&self, node: NodeId) -> bool {
        let connection = self[node].connection.map(|connection| &self[connection]);
        self.is_plain_remote(node)
            && connection.is_some_and(|config| config.orphan && config.meta("container").is_some())
    }

    /// Returns the connection to the guest node that a resource provides.
    pub(crate) fn guest_connection(&self, container: ResourceId) -> Option<ResourceId> {
        let mut inside = self[container].nesting.resources_inside.iter().copied();
        inside.find(|resource| self[*resource].is_connection())
    }

    /// If a resource runs in a container that is a node of its own, returns the connection to that
    /// node. The meta attribute `container` may name either the container or that connection.
    pub(crate) fn connection_around(&self, resource: ResourceId) -> Option<ResourceId> {
        let container = self[resource].nesting.container?;
        if self[resource].is_connection() {
            None
        } else if self[container].is_connection() {
            Some(container)
        } else {
            self.guest_connection(container)
        }
    }

    /// Returns the `reconnect_interval` of a connection in milliseconds; 0 if it has none.
    pub(crate) fn reconnect_interval(&self, connection: ResourceId) -> u32 {
        let params = self.params(connection, None);
        interval_ms(params.get("reconnect_interval").map(|value| &**value))
    }

    /// Returns true for a bundle's connection whose address is that of the container's host. Its
    /// parameters aren't known until the container has been assigned.
    pub(crate) fn awaits_host(&self, resource: ResourceId) -> bool {
        let config = &self[resource];
        config.is_connection()
            && config.nesting.container.is_some()
            && self
                .params(resource, None)
                .get("addr")
                .is_some_and(|address| address == "#uname")
    }

    pub(crate) fn in_bundle(&self, resource: ResourceId) -> bool {
        self[self.top_parent(resource)].is_bundle()
    }

    /// Returns the clone inside a bundle.
    pub(crate) fn inner_clone(&self, bundle: ResourceId) -> Option<ResourceId> {
        self[bundle].bundle()?.inner_clone
    }

    pub(crate) fn containers(&self, bundle: ResourceId) -> Vec<ResourceId> {
        let replicas = self[bundle].replicas().iter();
        replicas.map(|replica| replica.container).collect()
    }

    /// Returns the instance that runs inside a container of a bundle.
    pub(crate) fn inner_instance(&self, container: ResourceId) -> Option<ResourceId> {
        let mut replicas = self[self[container].parent?].replicas().iter();
        replicas
            .find(|replica| replica.container == container)?
            .inner
    }
}
