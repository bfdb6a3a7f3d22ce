//! Turns the configuration into nodes and resources. Templates are expanded, and clones get their
//! instances.

use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use core::cmp::Reverse;

use super::meta::{self, is_connection_agent};
use crate::arena::{NodeId, ResourceId};
use crate::cib::value::{is_true, leading_integer, parse_bool, parse_score};
use crate::cib::{self, Attrs, Cib, NvSet, Operation, Primitive, Resource, Text};
use crate::release::Release;
use crate::rule::{RuleContext, Values};
use crate::state::cluster::Cluster;
use crate::state::natural::natural_order;
use crate::state::node::{Amounts, Node, NodeKind};
use crate::state::resource::{Agent, CloneOptions, Definition, Details, GroupOptions};
use crate::state::role::Role;
use crate::state::scores::Scores;
use crate::state::status::{NodeStatus, Status};
use crate::state::table::Table;

/// The most instances of one clone. A higher `clone-max` counts as this number.
const INSTANCES_MAX: i32 = 10_000;

/// Adds nodes and resources, each with its initial status and scores.
pub(super) struct ConfigReader<'r, 'a> {
    pub(super) cluster: &'r mut Cluster<'a>,
    pub(super) status: &'r mut Status,
    pub(super) scores: &'r mut Scores,
}

/// Where a new resource belongs. The default is the top level.
#[derive(Clone, Copy, Default)]
pub(super) struct Position {
    pub(super) parent: Option<ResourceId>,
    /// The number of the clone instance that the resource is, or is part of.
    pub(super) instance: Option<usize>,
}

impl<'a> ConfigReader<'_, 'a> {
    pub(super) fn read(&mut self) {
        let (cib, release) = (self.cluster.cib, self.cluster.release);
        for node in &cib.nodes {
            self.read_node(node);
        }
        self.add_remote_nodes();
        for resource in &cib.resources {
            if !is_dropped(cib, release, resource) {
                let id = self.read_resource(resource, Position::default());
                self.cluster.top_level.push(id);
            }
        }
        self.add_connections();
        let resources = &self.cluster.resources;
        let by_priority = |id: &ResourceId| Reverse(resources[*id].priority);
        self.cluster.top_level.sort_by_key(by_priority);
    }

    fn read_node(&mut self, element: &cib::Node) {
        let id = element.attrs.id();
        // Of two nodes with one id, the first counts.
        if self.cluster.nodes_by_id.contains_key(id) {
            return;
        }
        let kind = match element.attrs.get("type") {
            None | Some("member" | "normal" | "") => NodeKind::Member,
            Some("remote") => NodeKind::Remote,
            // Schema 4.0 has no ping nodes. A location constraint keeps resources off them instead.
            _ if self.cluster.release.upgrades_to_schema_4() => NodeKind::Member,
            _ => NodeKind::Ping,
        };
        let added = self.add_node(id, element.attrs.get("uname").unwrap_or(id), kind);
        // A remote node is only expected once a connection to it is configured.
        if kind != NodeKind::Remote {
            self.mark_unseen(added);
        }
        let context = self.cluster.rule_context();
        let node = &mut self.cluster.nodes[added];
        node.score = element.attrs.get("score").map_or(0, parse_score);
        node.capacity = amounts(&context, &element.utilization);
        context.merge(&mut node.attributes, &element.attributes, None);
        let cluster_name = self.cluster.config.cluster_name.as_ref();
        if let Some(site) = node.attributes.get("site-name").or(cluster_name).cloned() {
            node.attributes.insert("#site-name".into(), site);
        }
    }

    pub(super) fn add_node(&mut self, id: &str, name: &str, kind: NodeKind) -> NodeId {
        let cluster = &mut *self.cluster;
        let is_dc = cluster.cib.attrs.get("dc-uuid") == Some(id);
        let kind_name = if kind == NodeKind::Remote {
            "remote"
        } else {
            "cluster"
        };
        let built_in = [
            ("#uname", Some(name)),
            ("#id", Some(id)),
            ("#kind", Some(kind_name)),
            ("#is_dc", Some(if is_dc { "true" } else { "false" })),
            ("#cluster-name", cluster.config.cluster_name.as_deref()),
        ];
        let attributes = built_in
            .into_iter()
            .filter_map(|(name, value)| Some((Text::from(name), Text::from(value?))));
        let node = cluster.nodes.push(Node {
            id: id.into(),
            name: name.into(),
            kind,
            attributes: attributes.collect(),
            is_dc,
            ..Node::default()
        });
        self.status.nodes.push(NodeStatus::default());
        cluster.nodes_by_id.insert(id.into(), node);
        cluster.nodes_by_name.insert(name.into(), node);
        let comes_first = |other: &NodeId| natural_order(&cluster[*other].name, name).is_le();
        let place = cluster.sorted_nodes.partition_point(comes_first);
        cluster.sorted_nodes.insert(place, node);
        node
    }

    /// Marks a node as not seen until the status section says otherwise. Such a node may be running
    /// anything, so it is unclean unless `startup-fencing` is off.
    pub(super) fn mark_unseen(&mut self, node: NodeId) {
        let config = &self.cluster.config;
        self.status.nodes[node].unclean = config.fencing && config.startup_fencing;
        self.status.nodes[node].unseen = true;
    }

    fn read_resource(&mut self, resource: &'a Resource, position: Position) -> ResourceId {
        match resource {
            Resource::Primitive(primitive) => self.read_primitive(primitive, position),
            Resource::Group(group) => self.read_group(group, position),
            Resource::Clone(clone) => self.read_clone(clone, position),
            Resource::Bundle(bundle) => self.read_bundle(bundle),
        }
    }

    pub(super) fn read_primitive(&mut self, element: &'a Primitive, at: Position) -> ResourceId {
        self.add_primitive(&definition(self.cluster.cib, element), at)
    }

    /// Adds a primitive that isn't in the configuration.
    pub(super) fn add_generated(
        &mut self,
        made: Primitive,
        parent: Option<ResourceId>,
    ) -> ResourceId {
        let position = Position {
            parent,
            instance: None,
        };
        self.add_primitive(&Definition::Generated(Rc::new(made)), position)
    }

    fn add_primitive(&mut self, definition: &Definition<'a>, position: Position) -> ResourceId {
        let attrs = &definition.attrs;
        let agent = Agent {
            class: attrs.text("class").cloned().unwrap_or_default(),
            provider: attrs.text("provider").cloned(),
            kind: attrs.text("type").cloned().unwrap_or_default(),
            definition: definition.clone(),
        };
        let id = self.add_resource(Details::Primitive(agent), attrs, &definition.meta, position);
        let utilization = amounts(&self.cluster.rule_context(), &definition.utilization);
        self.cluster.resources[id].utilization = utilization;
        self.cluster.has_fence_device |= self.cluster[id].is_fence_device();
        id
    }

    fn read_group(&mut self, element: &'a cib::Group, position: Position) -> ResourceId {
        let details = Details::Group(GroupOptions::default());
        let group = self.add_resource(details, &element.attrs, &element.meta, position);
        let config = &mut self.cluster.resources[group];
        let flag = |name: &str| config.meta(name).and_then(parse_bool).unwrap_or(true);
        config.details = Details::Group(GroupOptions {
            ordered: flag("ordered"),
            colocated: flag("collocated"),
        });
        let inside = Position {
            parent: Some(group),
            ..position
        };
        for member in &element.members {
            if !is_dropped_primitive(self.cluster.cib, self.cluster.release, member) {
                let member = self.read_primitive(member, inside);
                self.cluster.resources[group].children.push(member);
            }
        }
        group
    }

    fn read_clone(&mut self, element: &'a cib::Clone, position: Position) -> ResourceId {
        let details = Details::Clone(CloneOptions {
            promotable: element.master,
            ..CloneOptions::default()
        });
        let position = Position {
            instance: None,
            ..position
        };
        let clone = self.add_resource(details, &element.attrs, &element.meta, position);
        let mut options = self.read_clone_options(clone);
        let mut has_unit = false;
        element.child.visit_primitives(&mut |primitive| {
            let class = class_of(self.cluster.cib, primitive);
            has_unit |= matches!(class, "systemd" | "lsb" | "service" | "upstart");
        });
        let nodes = i32::try_from(self.cluster.nodes.len()).unwrap_or(i32::MAX);
        let config = &mut self.cluster.resources[clone];
        // A systemd unit or an init script can't be given an instance number, and only runs once
        // per host, so its clone is always anonymous.
        if has_unit && config.unique {
            (options.node_max, options.max) = (1, options.max.min(nodes));
            config.details = Details::Clone(options);
            config.unique = false;
        }
        // Even with `clone-max=0` one instance is needed, to which histories can belong.
        for _ in 0..options.max.max(1) {
            self.add_instance(clone, &element.child);
        }
        clone
    }

    /// Sets the options of a clone from its meta attributes, and returns them.
    pub(super) fn read_clone_options(&mut self, clone: ResourceId) -> CloneOptions {
        let nodes = i64::try_from(self.cluster.nodes.len()).unwrap_or(1).max(1);
        let config = &mut self.cluster.resources[clone];
        let number = |names: &[&str], default: i64| {
            let text = names.iter().find_map(|name| config.meta(name));
            let number = text.map_or(default, leading_integer).max(0);
            i32::try_from(number).map_or(INSTANCES_MAX, |number| number.min(INSTANCES_MAX))
        };
        let options = CloneOptions {
            max: number(&["clone-max"], nodes),
            node_max: number(&["clone-node-max"], 1),
            promotable: config.is_promotable() || is_true(config.meta("promotable")),
            promoted_max: number(&["promoted-max", "master-max"], 1),
            promoted_node_max: number(&["promoted-node-max", "master-node-max"], 1),
            ordered: is_true(config.meta("ordered")),
        };
        config.unique = match config.meta("globally-unique") {
            None => options.node_max > 1 && self.cluster.release.clone_node_max_implies_unique(),
            unique => is_true(unique),
        };
        config.details = Details::Clone(options);
        // The instances inherit these attributes. By default, they stay where they are.
        let stickiness = config.meta.entry("resource-stickiness".into());
        stickiness.or_insert_with(|| "1".into());
        if options.promotable {
            config.meta.insert("promotable".into(), "true".into());
        }
        options
    }

    /// Adds the next instance to a clone. Beyond `clone-max`, the instance is an orphan.
    pub(super) fn add_instance(&mut self, clone: ResourceId, child: &'a Resource) -> ResourceId {
        let number = self.cluster[clone].children.len();
        let position = Position {
            parent: Some(clone),
            instance: Some(number),
        };
        let instance = self.read_resource(child, position);
        self.cluster.resources[clone].children.push(instance);
        let max = self.cluster[clone].clone_options().expect("a clone").max;
        if i32::try_from(number).is_ok_and(|number| number < max) {
            return instance;
        }
        for part in [&[instance][..], &self.cluster[instance].children].concat() {
            self.cluster.resources[part].orphan = true;
        }
        instance
    }

    /// Adds a resource of any kind, without its children.
    pub(super) fn add_resource(
        &mut self,
        details: Details<'a>,
        attrs: &Attrs,
        meta_sets: &[NvSet],
        Position { parent, instance }: Position,
    ) -> ResourceId {
        let cluster = &mut *self.cluster;
        let name = match instance {
            Some(number) => Text::from(format!("{}:{number}", attrs.id())),
            None => Text::from(attrs.id()),
        };
        let config = meta::new_resource(cluster, name.clone(), details, parent, attrs, meta_sets);
        let mut status = meta::initial_status(cluster, &config);
        // A guest's connection can run wherever its container can, even in an asymmetric cluster.
        let follows_container = config.meta("container").is_some() && is_connection_agent(&config);
        let mut table = Table::with_room(cluster.nodes.len());
        if cluster.config.symmetric || follows_container {
            for node in cluster.nodes.ids().filter(|node| !cluster[*node].of_bundle) {
                table.set(node, cluster[node].score);
            }
        }
        let is_anonymous = instance.is_some() && !config.unique;
        let id = cluster.resources.push(config);
        status.next_role = cluster.target_role(id).unwrap_or(Role::Unknown);
        self.status.resources.push(status);
        self.scores.push(table);
        cluster.resources_by_id.entry(name).or_insert(id);
        if is_anonymous {
            let first = cluster.anonymous_instances.entry(attrs.id().into());
            first.or_insert(id);
        }
        id
    }
}

/// Returns true for a resource that the upgrade to schema 4.0 removes.
pub(super) fn is_dropped(cib: &Cib, release: Release, resource: &Resource) -> bool {
    let is_gone = |primitive: &Primitive| is_dropped_primitive(cib, release, primitive);
    match resource {
        Resource::Primitive(primitive) => is_gone(primitive),
        Resource::Group(group) => !group.members.is_empty() && group.members.iter().all(is_gone),
        Resource::Clone(clone) => is_dropped(cib, release, &clone.child),
        Resource::Bundle(bundle) => {
            release.upgrades_to_schema_4() && bundle.container.name == "rkt"
                || bundle.primitive.as_ref().is_some_and(is_gone)
        }
    }
}

fn is_dropped_primitive(cib: &Cib, release: Release, primitive: &Primitive) -> bool {
    release.upgrades_to_schema_4() && matches!(class_of(cib, primitive), "nagios" | "upstart")
}

fn template_of<'c>(cib: &'c Cib, primitive: &Primitive) -> Option<&'c Primitive> {
    let name = primitive.attrs.get("template")?;
    cib.templates
        .iter()
        .find(|template| template.attrs.id() == name)
}

/// Returns the class of a primitive's agent, which may come from its template.
fn class_of<'c>(cib: &'c Cib, primitive: &'c Primitive) -> &'c str {
    let of_template = || template_of(cib, primitive)?.attrs.get("class");
    primitive
        .attrs
        .get("class")
        .or_else(of_template)
        .unwrap_or_default()
}

/// Returns the primitive, merged with its template if it has one.
pub(super) fn definition<'c>(cib: &Cib, primitive: &'c Primitive) -> Definition<'c> {
    fn name_and_role(operation: &Operation) -> (Option<&str>, &str) {
        let attrs = &operation.attrs;
        (attrs.get("name"), attrs.get("role").unwrap_or("Started"))
    }
    let Some(template) = template_of(cib, primitive) else {
        return Definition::Configured(primitive);
    };
    let mut merged = template.clone();
    merged.attrs.set("id", primitive.attrs.id());
    for (name, value) in primitive
        .attrs
        .iter()
        .filter(|(name, _)| *name != "template")
    {
        merged.attrs.set(name, value);
    }
    merged.params.extend(primitive.params.iter().cloned());
    merged.meta.extend(primitive.meta.iter().cloned());
    merged
        .utilization
        .extend(primitive.utilization.iter().cloned());
    // The primitive's own operation replaces the template's, even if their intervals differ.
    merged.operations.retain(|inherited| {
        let mut own = primitive.operations.iter();
        own.all(|own| name_and_role(own) != name_and_role(inherited))
    });
    merged
        .operations
        .extend(primitive.operations.iter().cloned());
    Definition::Generated(Rc::new(merged))
}

pub(super) fn nvset(pairs: &[(&str, String)]) -> NvSet {
    let mut set = NvSet::default();
    for (name, value) in pairs {
        let mut pair = Attrs::default();
        pair.set("name", name);
        pair.set("value", value);
        set.pairs.push(pair);
    }
    set
}

/// Returns the capacities in `utilization` sets.
pub(super) fn amounts(context: &RuleContext<'_>, sets: &[NvSet]) -> Amounts {
    let mut values = Values::new();
    context.merge(&mut values, sets, None);
    let values = values.into_iter();
    values
        .map(|(name, amount)| (name, leading_integer(&amount)))
        .collect()
}
