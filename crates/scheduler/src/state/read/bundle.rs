//! Expands a bundle into ordinary resources.
//!
//! Each replica gets a container and optionally an IP address. If the bundle has a resource inside,
//! the replica also gets a guest node, a connection to that node, and an instance of a generated
//! clone.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec;

use super::config::{ConfigReader, Position, nvset};
use super::container::Layout;
use crate::arena::{NodeId, ResourceId};
use crate::cib::{self, Attrs, INFINITY, Primitive, Score};
use crate::state::resource::{Bundle, CloneOptions, Details, Replica};
use crate::state::scores::Discovery;
use crate::state::table::Table;

/// The initial score of an inner instance on the guest node of its own replica.
const OWN_REPLICA: Score = 500;

pub(super) fn unsupported_feature(bundle: &cib::Bundle) -> Option<String> {
    let is_unreachable = bundle.primitive.is_some() && !Layout::new(bundle).filled;
    let id = bundle.attrs.id();
    is_unreachable.then(|| format!("bundle `{id}` with a resource but neither port nor addresses"))
}

impl<'a> ConfigReader<'_, 'a> {
    pub(super) fn read_bundle(&mut self, element: &'a cib::Bundle) -> ResourceId {
        let layout = Layout::new(element);
        let details = Details::Bundle(Bundle::default());
        let bundle = self.add_resource(details, &element.attrs, &element.meta, Position::default());
        let inside = element.primitive.as_ref().filter(|_| layout.filled);
        let inner_clone = inside.map(|primitive| self.add_inner_clone(bundle, primitive, &layout));
        let replicas = (0..layout.replicas)
            .map(|number| self.add_replica(bundle, inner_clone, number, &layout))
            .collect();
        let config = &mut self.cluster.resources[bundle];
        config.children.extend(inner_clone);
        // This comes last, because the containers must not inherit it: each has its own name.
        config.unique = layout.per_host > 1;
        config.details = Details::Bundle(Bundle {
            replicas,
            per_host: layout.per_host,
            inner_clone,
        });
        bundle
    }

    /// Creates a clone of the resource inside, with an instance per replica.
    fn add_inner_clone(
        &mut self,
        bundle: ResourceId,
        primitive: &'a Primitive,
        layout: &Layout<'_>,
    ) -> ResourceId {
        let promotable = layout.promoted_max > 0;
        let suffix = if promotable { "master" } else { "clone" };
        let mut attrs = Attrs::default();
        attrs.set("id", &format!("{}-{suffix}", self.cluster[bundle].id));
        let mut meta = vec![
            ("ordered", "true".to_string()),
            ("clone-max", layout.replicas.to_string()),
            ("clone-node-max", layout.per_host.to_string()),
            ("globally-unique", (layout.per_host > 1).to_string()),
        ];
        if promotable {
            meta.push(("promotable", "true".to_string()));
            meta.push(("promoted-max", layout.promoted_max.to_string()));
        }
        let position = Position {
            parent: Some(bundle),
            instance: None,
        };
        let details = Details::Clone(CloneOptions::default());
        let clone = self.add_resource(details, &attrs, &[nvset(&meta)], position);
        self.read_clone_options(clone);
        for number in 0..layout.replicas as usize {
            let position = Position {
                parent: Some(clone),
                instance: Some(number),
            };
            let instance = self.read_primitive(primitive, position);
            self.cluster.resources[clone].children.push(instance);
        }
        clone
    }

    fn add_replica(
        &mut self,
        bundle: ResourceId,
        inner_clone: Option<ResourceId>,
        number: u32,
        layout: &Layout<'_>,
    ) -> Replica {
        let container = self.add_part(bundle, layout.container(number));
        let address = layout.address(number);
        let replica = Replica {
            number,
            container,
            address: address.map(|address| self.add_part(bundle, address)),
            connection: None,
            inner: None,
            node: None,
        };
        let Some(clone) = inner_clone else {
            return replica;
        };
        let inner = self.cluster[clone].children[number as usize];
        // A replica's node has no capacity: what the resource inside needs is taken from the host
        // of its container.
        let resources = &mut self.cluster.resources;
        resources[container].utilization = core::mem::take(&mut resources[inner].utilization);
        let node = self.add_guest_node(&layout.node(number));
        let connection = layout.connection(number, &self.cluster[container].id);
        let connection = self.add_part(bundle, connection);
        // Only a member can host the connection, even if the container runs on a remote node.
        self.scores[connection].ban_if(|host| self.cluster[host].is_remote());
        self.cluster.resources[connection]
            .nesting
            .may_lead_to_remote_host = true;
        // The instance runs, and is probed, only in its own container.
        self.scores[clone].set(node, -INFINITY);
        self.scores[inner] = Table::default();
        self.scores[inner].set(node, OWN_REPLICA);
        self.scores.discovery[inner].exclusive = true;
        self.scores.discovery[inner].nodes = [(node, Discovery::Exclusive)].into();
        Replica {
            connection: Some(connection),
            inner: Some(inner),
            node: Some(node),
            ..replica
        }
    }

    fn add_part(&mut self, bundle: ResourceId, primitive: Primitive) -> ResourceId {
        let part = self.add_generated(primitive, Some(bundle));
        self.cluster.resources[bundle].children.push(part);
        part
    }

    /// Returns the guest node of a replica, which can only run the resource inside.
    fn add_guest_node(&mut self, name: &str) -> NodeId {
        let id = self.remote_node(name);
        let node = &mut self.cluster.nodes[id];
        node.score = -INFINITY;
        node.of_bundle = true;
        node.attributes.insert("#kind".into(), "container".into());
        // If the node is also listed among the configured nodes, earlier resources have it already.
        for resource in self.cluster.top_level.clone() {
            self.disallow(resource, id);
        }
        id
    }

    fn disallow(&mut self, resource: ResourceId, node: NodeId) {
        for child in self.cluster[resource].children.clone() {
            self.disallow(child, node);
        }
        if self.scores[resource].contains(node) {
            self.scores[resource].set(node, -INFINITY);
            self.scores.discovery[resource]
                .nodes
                .insert(node, Discovery::Never);
        }
    }
}
