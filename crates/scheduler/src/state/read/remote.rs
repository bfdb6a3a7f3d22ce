//! Creates remote and guest nodes, which run resources without being cluster members, and
//! determines their state.
//!
//! A remote node is defined by a resource with the agent `ocf:pacemaker:remote`. A guest node is
//! defined by the meta attribute `remote-node` of the virtual machine or container that provides
//! it.

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::slice;

use super::config::{ConfigReader, definition, nvset};
use super::meta::{CONNECTION_AGENT, is_connection_agent};
use super::nodes::StatusReader;
use crate::arena::{NodeId, ResourceId};
use crate::cib::value::{is_true, parse_bool};
use crate::cib::{Operation, Primitive, Resource};
use crate::rule::{RuleContext, Values};
use crate::state::node::NodeKind;
use crate::state::role::Role;

impl ConfigReader<'_, '_> {
    /// Adds the nodes that connection resources and guests define. This comes before the resources
    /// are read, so that their tables have these nodes.
    pub(super) fn add_remote_nodes(&mut self) {
        let cib = self.cluster.cib;
        let context = RuleContext {
            now: self.cluster.now,
            ..RuleContext::default()
        };
        // A node has one name, so a clone can't define one.
        let primitives = cib.resources.iter().flat_map(|resource| match resource {
            Resource::Primitive(primitive) => slice::from_ref(primitive),
            Resource::Group(group) => &group.members,
            Resource::Clone(_) | Resource::Bundle(_) => &[],
        });
        for primitive in primitives.map(|primitive| definition(cib, primitive)) {
            let get = |name: &str| primitive.attrs.get(name);
            let agent = (
                get("class").unwrap_or(""),
                get("provider"),
                get("type").unwrap_or(""),
            );
            if agent == CONNECTION_AGENT {
                self.remote_node(primitive.attrs.id());
            }
            let mut meta = Values::new();
            context.merge(&mut meta, &primitive.meta, None);
            if let Some(guest) = meta.get("remote-node") {
                self.remote_node(guest);
            }
        }
    }

    /// Returns the remote node with this name, adding it if necessary.
    pub(super) fn remote_node(&mut self, name: &str) -> NodeId {
        self.cluster.has_remote_nodes = true;
        let existing = self.cluster.node_by_id_or_name(name, Some(name));
        existing.unwrap_or_else(|| self.add_node(name, name, NodeKind::Remote))
    }

    /// Adds the implicit connections to guests, and links all connections and containers.
    pub(super) fn add_connections(&mut self) {
        // Connections to guests follow everything configured, so they are placed after those to
        // remote nodes.
        for top in self.cluster.top_level.clone() {
            if !self.cluster[top].is_collective() {
                for host in self.cluster.primitives(top) {
                    self.add_guest_connection(host);
                }
            }
        }
        for resource in self.cluster.resources.ids() {
            self.link_container(resource);
            let Some(node) = self.link_node(resource) else {
                continue;
            };
            if self.cluster[resource].meta("container").is_none() {
                self.mark_unseen(node);
            } else {
                let attributes = &mut self.cluster.nodes[node].attributes;
                attributes.insert("#kind".into(), "container".into());
            }
        }
    }

    /// Links a connection that is no longer configured to its container and its node.
    pub(super) fn link_orphan(&mut self, orphan: ResourceId, container: Option<&str>) {
        let container = container.and_then(|id| self.cluster.resources_by_id.get(id).copied());
        if let Some(container) = container {
            self.nest(orphan, container);
        }
        self.cluster.has_remote_nodes |= is_connection_agent(&self.cluster[orphan]);
        if let Some(node) = self.link_node(orphan) {
            // The guest is no longer wanted as a node, even if its container keeps running.
            self.status.nodes[node].shutdown |= container.is_some();
            self.status.nodes[node].unseen = true;
        }
    }

    fn add_guest_connection(&mut self, host: ResourceId) {
        let host = &self.cluster[host];
        let Some(name) = host.meta("remote-node") else {
            return;
        };
        let copy = |from: &str, to| Some((to, host.meta(from)?.to_string()));
        let meta = [
            Some(("container", host.id.to_string())),
            Some(("resource-stickiness", "0".to_string())),
            // If a guest is unmanaged, so is its connection.
            copy("is-managed", "is-managed"),
            copy("remote-allow-migrate", "allow-migrate"),
        ];
        let meta: Vec<_> = meta.into_iter().flatten().collect();
        let params = [copy("remote-addr", "addr"), copy("remote-port", "port")];
        let params: Vec<_> = params.into_iter().flatten().collect();
        let connection = connection(name, &meta, &params, host.meta("remote-connect-timeout"));
        let connection = self.add_generated(connection, None);
        self.cluster.top_level.push(connection);
    }

    fn link_container(&mut self, resource: ResourceId) {
        let name = self.cluster[resource].meta("container");
        let container = name.and_then(|name| self.cluster.resources_by_id.get(name).copied());
        if let Some(container) = container.filter(|container| *container != resource) {
            self.nest(resource, container);
        }
    }

    fn nest(&mut self, resource: ResourceId, container: ResourceId) {
        let resources = &mut self.cluster.resources;
        resources[resource].nesting.container = Some(container);
        resources[container].nesting.resources_inside.push(resource);
    }

    /// If the resource is a connection, links it to the node of the same name, and returns the
    /// node.
    fn link_node(&mut self, resource: ResourceId) -> Option<NodeId> {
        let config = &self.cluster[resource];
        if !is_connection_agent(config) {
            return None;
        }
        let node = self
            .cluster
            .node_by_id_or_name(&config.id, Some(&config.id))?;
        self.cluster.resources[resource].nesting.remote_node = Some(node);
        self.cluster.nodes[node].connection = Some(resource);
        Some(node)
    }
}

impl StatusReader<'_, '_> {
    /// Returns true if the histories so far show that the node's connection, and its container if
    /// it has one, are running.
    pub(super) fn is_connected(&self, node: NodeId) -> bool {
        let is_started = |resource: ResourceId| self.status[resource].role == Role::Started;
        self.cluster[node].connection.is_some_and(is_started)
            && self.cluster.container_of(node).is_none_or(is_started)
    }

    /// Determines the state of a remote node whose history is about to be replayed.
    pub(super) fn read_remote_state(&mut self, id: NodeId) {
        self.derive_from_connection(id);
        let node = &self.cluster[id];
        let is_unmanaged_guest =
            self.cluster.is_guest(id) && node.connection.is_some_and(|id| !self.status[id].managed);
        let status = &mut self.status.nodes[id];
        if !status.remote.requires_reset {
            status.unclean = false;
            status.unseen = false;
        }
        status.shutdown |= node.requests_shutdown();
        status.standby |= is_true(node.attribute("standby"));
        status.maintenance |= is_true(node.attribute("maintenance")) || is_unmanaged_guest;
        let discovery = node
            .attribute("resource-discovery-enabled")
            .and_then(parse_bool);
        status.remote.no_discovery |= discovery == Some(false);
    }

    /// Completes the state of the remote nodes, after all histories have been replayed.
    pub(super) fn finish_remote_nodes(&mut self) {
        for node in self.cluster.nodes.ids() {
            if !self.cluster[node].is_remote() {
                continue;
            }
            // A remote node shuts down by stopping its connection.
            if let Some(connection) = self.cluster[node].connection
                && self.status[node].shutdown
            {
                self.status.set_next_role(connection, Role::Stopped);
            }
            if !self.replayed.contains(node) {
                self.derive_from_connection(node);
            }
        }
    }

    /// Determines whether a remote or guest node is online: its connection (and container) must be
    /// up.
    fn derive_from_connection(&mut self, node: NodeId) {
        let Some(connection) = self.cluster[node].connection else {
            self.status.nodes[node].online = false;
            return;
        };
        let connection = &self.status.resources[connection];
        let container = self.cluster.container_of(node);
        let container = container.map(|container| &self.status.resources[container]);
        // A guest counts as offline only if its host is already gone. It stays online while an
        // online host is about to be fenced.
        let has_lost_host = match connection.running_on[..] {
            [host] => self.status[host].unclean && !self.status[host].online,
            _ => false,
        };
        let is_stopped = connection.role == Role::Stopped
            || container.is_some_and(|container| container.role == Role::Stopped);
        let status = &mut self.status.nodes[node];
        status.online = false;
        status.shutdown |=
            connection.role == Role::Started && connection.next_role == Role::Stopped;
        if container.is_some_and(|container| container.failed) {
            status.remote.requires_reset = true;
        } else if connection.failed {
            // The connection's `on-fail` has already decided whether the node needs a reset.
        } else if is_stopped {
            status.remote.requires_reset = false;
        } else if container.is_some() && has_lost_host {
            status.remote.requires_reset = true;
        } else {
            status.online = connection.role == Role::Started;
        }
    }
}

/// Creates an implicit connection resource. `timeout` is that of its start.
pub(super) fn connection(
    id: &str,
    meta: &[(&str, String)],
    params: &[(&str, String)],
    timeout: Option<&str>,
) -> Primitive {
    let mut primitive = ocf_primitive(id, "pacemaker", "remote", params);
    primitive.meta.push(nvset(meta));
    let monitor = [("name", "monitor"), ("interval", "30s"), ("timeout", "30s")];
    primitive.operations.push(operation(&monitor));
    if let Some(timeout) = timeout {
        let start = [("name", "start"), ("interval", "0"), ("timeout", timeout)];
        primitive.operations.push(operation(&start));
    }
    primitive
}

pub(super) fn ocf_primitive(
    id: &str,
    provider: &str,
    kind: &str,
    params: &[(&str, String)],
) -> Primitive {
    let mut primitive = Primitive::default();
    for (name, value) in [
        ("id", id),
        ("class", "ocf"),
        ("provider", provider),
        ("type", kind),
    ] {
        primitive.attrs.set(name, value);
    }
    primitive.params.push(nvset(params));
    primitive
}

pub(super) fn operation(attributes: &[(&str, &str)]) -> Operation {
    let mut operation = Operation::default();
    for (name, value) in attributes {
        operation.attrs.set(name, value);
    }
    operation
}
