//! Creates the [`WorkingSet`]: turns the configuration into nodes and resources.
//!
//! Templates are expanded, clones get their instances, and meta attributes are inherited and parsed
//! into flags. The status is read afterwards, by the module `node_state`.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::cmp::{Ordering, Reverse};

use super::cluster::{TicketState, WorkingSet};
use super::natural::natural_order;
use super::operation::Needs;
use super::resource::is_remote_agent;
use super::{
    CloneData, Config, Definition, Kind, MultipleActive, NoQuorumPolicy, NodeKind, NodeSet, Role,
    Rsc, Table,
};
use crate::arena::{Arena, NodeId, RscId};
use crate::cib::value::{is_true, leading_integer, parse_bool, parse_ms, parse_score};
use crate::cib::{self, Cib, INFINITY, NvSet, Primitive, Resource, Text};
use crate::release::Release;
use crate::rule::{RuleContext, Values};

/// Maximum number of clone instances; more are not supported.
pub(crate) const INSTANCES_MAX: i64 = 10_000;

/// Returns true if any resource provides or requires unfencing. All resources then require it by
/// default, wherever they are defined.
fn names_unfencing(cib: &Cib) -> bool {
    let names = |set: &NvSet| {
        ["provides", "requires"]
            .iter()
            .any(|name| set.get(name) == Some("unfencing"))
    };
    let all = cib::primitive::primitives(cib);
    all.iter()
        .flat_map(|(_, sets)| sets)
        .copied()
        .flatten()
        .chain(&cib.rsc_defaults)
        .any(names)
}

impl<'a> WorkingSet<'a> {
    /// Reads configuration and status, without making decisions.
    pub(crate) fn new(cib: &'a Cib, rules: Release, now: i64, scores: bool) -> Self {
        let mut cluster = Self::empty(cib, rules, now, scores);
        cluster.read_configuration();
        cluster.record_node_scores();
        for tag in &cib.tags {
            cluster
                .tags
                .entry(Text::from(tag.attrs.id()))
                .or_default()
                .extend(tag.members.iter().cloned());
        }
        cluster.read_status();
        cluster
    }

    /// Creates the nodes and the resources.
    pub(crate) fn read_configuration(&mut self) {
        self.read_nodes();
        self.read_remote_nodes();
        self.read_resources();
    }

    pub(crate) fn empty(cib: &'a Cib, rules: Release, now: i64, scores: bool) -> Self {
        let config = Config::read(cib, rules, now);
        let schema = cib.attrs.get("validate-with");
        let unknown =
            rules.upgrades_to_schema_4() && matches!(schema, None | Some("pacemaker-next"));
        let unknown = unknown.then(|| "a configuration without a released schema".to_string());
        Self {
            cib,
            now,
            date_result: None,
            rules,
            have_fence_device: config.have_watchdog || is_true(cib.attrs.get("have-watchdog")),
            have_unfencing: config.stonith && names_unfencing(cib),
            config,
            nodes: Arena::default(),
            node_order: Vec::new(),
            node_ids: BTreeMap::new(),
            node_names: BTreeMap::new(),
            dc: None,
            rscs: Arena::default(),
            top: Vec::new(),
            rsc_ids: BTreeMap::new(),
            previous_history: Vec::new(),
            history_names: BTreeMap::new(),
            tickets: BTreeMap::new(),
            tags: BTreeMap::new(),
            have_remote_nodes: false,
            locations: Vec::new(),
            colocations: Arena::default(),
            orderings: Vec::new(),
            ticket_constraints: Vec::new(),
            actions: Arena::default(),
            actions_by_name: BTreeMap::new(),
            fencing_actions: BTreeMap::new(),
            scores: scores.then(Vec::new),
            reasons: scores.then(Vec::new),
            histories: Vec::new(),
            unsupported: unknown.into_iter().collect(),
            containers_to_stop: Vec::new(),
            assigned_all: false,
            tentative: false,
        }
    }

    fn read_nodes(&mut self) {
        let cib = self.cib;
        for n in &cib.nodes {
            let id = n.attrs.id();
            let uname = n.attrs.get("uname").unwrap_or(id);
            let kind = match n.attrs.get("type") {
                None | Some("member" | "normal" | "") => NodeKind::Member,
                Some("remote") => NodeKind::Remote,
                _ if self.rules.upgrades_to_schema_4() => NodeKind::Member,
                _ => NodeKind::Ping,
            };
            if self.node_ids.contains_key(id) {
                continue;
            }
            let node = self.add_node(id, uname, kind);
            self.nodes[node].score = n.attrs.get("score").map_or(0, parse_score);
            self.startup_state(node);
            let context = self.rule_context();
            let mut values = core::mem::take(&mut self.nodes[node].attrs);
            context.merge(&mut values, &n.attributes, None);
            self.nodes[node].attrs = values;
            self.site_name(node);
            self.nodes[node].utilization = amounts(&context, &n.utilization);
        }
    }

    pub(super) fn add_node(&mut self, id: &str, uname: &str, kind: NodeKind) -> NodeId {
        let id: Text = Text::from(id);
        let uname: Text = Text::from(uname);
        let is_dc = self.cib.attrs.get("dc-uuid") == Some(&*id);
        let mut attrs = Values::new();
        let mut set = |k: &str, v: &str| attrs.insert(Text::from(k), Text::from(v));
        set("#uname", &uname);
        set("#id", &id);
        set(
            "#kind",
            if kind == NodeKind::Remote {
                "remote"
            } else {
                "cluster"
            },
        );
        set("#is_dc", if is_dc { "true" } else { "false" });
        if let Some(name) = self.config.values.get("cluster-name") {
            set("#cluster-name", name);
        }
        let node = self.nodes.push(super::Node {
            id: id.clone(),
            uname: uname.clone(),
            kind,
            attrs,
            is_dc,
            ..super::Node::default()
        });
        if is_dc {
            self.dc = Some(node);
        }
        self.node_ids.insert(id, node);
        self.node_names.insert(uname, node);
        let nodes = &self.nodes;
        let at = self.node_order.partition_point(|n| {
            natural_order(&nodes[*n].uname, &nodes[node].uname) != Ordering::Greater
        });
        self.node_order.insert(at, node);
        node
    }

    fn site_name(&mut self, node: NodeId) {
        let site = self.nodes[node]
            .attrs
            .get("site-name")
            .or_else(|| self.config.values.get("cluster-name"))
            .cloned();
        if let Some(site) = site {
            self.nodes[node]
                .attrs
                .insert(Text::from("#site-name"), site);
        }
    }

    /// Marks a node as not seen yet; it is unclean if startup fencing is enabled.
    pub(super) fn startup_state(&mut self, node: NodeId) {
        let n = &mut self.nodes[node];
        if n.kind == NodeKind::Remote && n.connection.is_none() {
            return;
        }
        n.unclean = self.config.stonith && self.config.startup_fencing;
        n.unseen = true;
    }

    fn read_resources(&mut self) {
        let cib = self.cib;
        let mut hosts = Vec::new();
        for r in &cib.resources {
            if self.is_dropped(r) {
                continue;
            }
            let made = self.read_resource(r, None, None);
            self.top.push(made);
            match r {
                Resource::Primitive(_) => hosts.push(made),
                Resource::Group(_) => hosts.extend(self.children(made)),
                _ => {}
            }
        }
        // Connections to guests follow everything configured, so they are placed after those to
        // remote nodes.
        for host in hosts {
            self.read_guest(host);
        }
        for r in self.rscs.ids().collect::<Vec<_>>() {
            self.link_remote(r);
            self.link_container(r);
        }
        let rscs = &self.rscs;
        self.top.sort_by_key(|r| Reverse(rscs[*r].priority));
    }

    /// Returns true for a resource that schema 4.0 no longer allows.
    fn is_dropped(&self, r: &Resource) -> bool {
        let inside = |p: &Primitive| self.is_dropped_primitive(p);
        match r {
            Resource::Primitive(p) => inside(p),
            Resource::Group(g) => !g.members.is_empty() && g.members.iter().all(inside),
            Resource::Clone(c) => self.is_dropped(&c.child),
            Resource::Bundle(b) => {
                self.rules.upgrades_to_schema_4() && &*b.container.name == "rkt"
                    || b.primitive.as_ref().is_some_and(inside)
            }
        }
    }

    fn is_dropped_primitive(&self, p: &Primitive) -> bool {
        self.rules.upgrades_to_schema_4() && matches!(self.class_of(p), "nagios" | "upstart")
    }

    /// Returns the class of a primitive's agent, which may come from its template.
    fn class_of<'p>(&'p self, p: &'p Primitive) -> &'p str {
        let template = p.attrs.get("template");
        let mut templates = self.cib.templates.iter();
        let template = templates.find(|t| Some(t.attrs.id()) == template);
        let own = p.attrs.get("class");
        let class = own.or_else(|| template?.attrs.get("class"));
        class.unwrap_or_default()
    }

    fn link_container(&mut self, rsc: RscId) {
        let Some(name) = self.rscs[rsc].meta("container") else {
            return;
        };
        let Some(&container) = self.rsc_ids.get(name) else {
            return;
        };
        if container == rsc || self.rscs[rsc].container.is_some() {
            return;
        }
        self.rscs[rsc].container = Some(container);
        self.rscs[container].is_container = true;
        self.rscs[container].resources_inside.push(rsc);
    }

    /// Reads a resource and its children; `number` is that of the enclosing instance.
    pub(super) fn read_resource(
        &mut self,
        r: &'a Resource,
        parent: Option<RscId>,
        number: Option<u32>,
    ) -> RscId {
        match r {
            Resource::Primitive(p) => {
                let def = if p.attrs.get("template").is_some() {
                    Definition::Generated(Rc::new(expand(p, &self.cib.templates)))
                } else {
                    Definition::Configured(p)
                };
                self.read_primitive(def, p.attrs.id(), parent, number)
            }
            Resource::Group(g) => self.read_group(g, parent, number),
            Resource::Clone(c) => self.read_clone(c, parent),
            Resource::Bundle(b) => self.read_bundle(b),
        }
    }

    pub(super) fn read_primitive(
        &mut self,
        def: Definition<'a>,
        id: &str,
        parent: Option<RscId>,
        number: Option<u32>,
    ) -> RscId {
        let mut rsc = Rsc {
            class: Text::from(def.attrs.get("class").unwrap_or("")),
            provider: def.attrs.text("provider").cloned(),
            agent: Text::from(def.attrs.get("type").unwrap_or("")),
            ..Rsc::default()
        };
        let context = self.rule_context();
        rsc.utilization = amounts(&context, &def.utilization);
        let own = def.clone();
        rsc.def = Some(def);
        self.init_resource(
            rsc,
            Kind::Primitive,
            id,
            parent,
            number,
            &own.attrs,
            &own.meta,
        )
    }

    pub(super) fn read_group(
        &mut self,
        g: &'a cib::Group,
        parent: Option<RscId>,
        number: Option<u32>,
    ) -> RscId {
        let made = self.init_resource(
            Rsc::default(),
            Kind::Group,
            g.attrs.id(),
            parent,
            number,
            &g.attrs,
            &g.meta,
        );
        let flag = |r: &Rsc<'_>, name: &str| r.meta(name).and_then(parse_bool).unwrap_or(true);
        let r = &mut self.rscs[made];
        r.group_ordered = flag(r, "ordered");
        r.group_colocated = flag(r, "collocated");
        for m in &g.members {
            if self.is_dropped_primitive(m) {
                continue;
            }
            let def = if m.attrs.get("template").is_some() {
                Definition::Generated(Rc::new(expand(m, &self.cib.templates)))
            } else {
                Definition::Configured(m)
            };
            let child = self.read_primitive(def, m.attrs.id(), Some(made), number);
            self.rscs[made].children.push(child);
        }
        made
    }

    fn read_clone(&mut self, c: &'a cib::Clone, parent: Option<RscId>) -> RscId {
        let rsc = Rsc {
            promotable: c.master,
            ..Rsc::default()
        };
        let made = self.init_resource(
            rsc,
            Kind::Clone,
            c.attrs.id(),
            parent,
            None,
            &c.attrs,
            &c.meta,
        );
        self.clone_limits(made);
        self.make_units_anonymous(made, &c.child);
        let max = self.rscs[made].clone.as_ref().map_or(0, |c| c.max);
        // Create at least one instance, for entries in the histories.
        for _ in 0..max.max(1) {
            self.new_instance(made, &c.child);
        }
        made
    }

    /// Makes a unique clone anonymous if it contains a systemd unit or an init script. Those can't
    /// be given an instance number, and only run once per host.
    fn make_units_anonymous(&mut self, clone: RscId, child: &Resource) {
        let mut has_unit = false;
        child.visit_primitives(&mut |p| {
            has_unit |= matches!(self.class_of(p), "systemd" | "lsb" | "service" | "upstart");
        });
        let nodes = i32::try_from(self.nodes.len()).unwrap_or(i32::MAX);
        let r = &mut self.rscs[clone];
        if let Some(data) = r.clone.as_mut().filter(|_| has_unit && r.unique) {
            (data.node_max, data.max) = (1, data.max.min(nodes));
            r.unique = false;
        }
    }

    /// Reads the limits and flags of a clone from its meta attributes.
    pub(super) fn clone_limits(&mut self, clone: RscId) {
        let nodes = i64::try_from(self.nodes.len()).unwrap_or(1).max(1);
        let r = &self.rscs[clone];
        let number = |names: [&str; 2], default: i64| {
            names
                .iter()
                .find_map(|n| r.meta(n))
                .map_or(default, leading_integer)
                .clamp(0, INSTANCES_MAX)
        };
        let small = |n: i64| i32::try_from(n).unwrap_or(i32::MAX);
        let flag = |name: &str| is_true(r.meta(name));
        let several = r.meta("clone-node-max").map_or(1, leading_integer) > 1;
        let unique = match r.meta("globally-unique") {
            None => several && self.rules.clone_node_max_implies_unique(),
            unique => is_true(unique),
        };
        let promotable = r.promotable || flag("promotable");
        let data = CloneData {
            max: small(number(["clone-max", "clone-max"], nodes)),
            node_max: small(number(["clone-node-max", "clone-node-max"], 1)),
            promoted_max: if promotable {
                small(number(["promoted-max", "master-max"], 1))
            } else {
                0
            },
            promoted_node_max: if promotable {
                small(number(["promoted-node-max", "master-node-max"], 1))
            } else {
                0
            },
            interleave: flag("interleave"),
            ordered: flag("ordered"),
            ..CloneData::default()
        };
        let r = &mut self.rscs[clone];
        r.unique = unique;
        r.promotable = promotable;
        r.clone = Some(data.into());
        // By default, instances stay where they are.
        r.meta
            .entry(Text::from("resource-stickiness"))
            .or_insert_with(|| Text::from("1"));
        if promotable {
            r.meta.insert(Text::from("promotable"), Text::from("true"));
        }
    }

    /// Adds an instance to a clone.
    pub(super) fn new_instance(&mut self, clone: RscId, child: &'a Resource) -> RscId {
        let data = self.rscs[clone].clone.as_mut().expect("a clone");
        let number = data.total;
        data.total += 1;
        let surplus = i64::from(number) >= i64::from(data.max);
        let instance = self.read_resource(child, Some(clone), Some(number));
        self.rscs[clone].children.push(instance);
        if surplus {
            self.rscs[instance].orphan = true;
            for c in self.children(instance) {
                self.rscs[c].orphan = true;
            }
        }
        instance
    }

    #[expect(
        clippy::too_many_arguments,
        reason = "what the kinds of resources have in common"
    )]
    /// Does the part of the setup that all kinds of resources share, and registers the resource.
    /// `number` is that of the enclosing clone instance.
    pub(super) fn init_resource(
        &mut self,
        mut rsc: Rsc<'a>,
        kind: Kind,
        id: &str,
        parent: Option<RscId>,
        number: Option<u32>,
        attrs: &cib::Attrs,
        meta: &[NvSet],
    ) -> RscId {
        rsc.kind = kind;
        rsc.parent = parent;
        rsc.awaits_assignment = true;
        rsc.unique = parent.is_none_or(|p| self.rscs[p].unique);
        rsc.id = match number {
            Some(n) => Text::from(format!("{id}:{n}")),
            None => Text::from(id),
        };
        let anonymous = number.is_some() && !rsc.unique;
        self.meta(&mut rsc, attrs, meta);
        self.rsc_flags(&mut rsc);
        rsc.probed_nodes = NodeSet::default();
        // A guest's connection can run wherever its container can.
        let opted_in =
            rsc.meta("container").is_some() && rsc.def.as_deref().is_some_and(is_remote_agent);
        rsc.allowed = if self.config.symmetric || opted_in {
            let mut t = Table::filled(self.nodes.len(), 0);
            for n in self.nodes.ids() {
                let node = &self.nodes[n];
                t.set(
                    n,
                    if node.of_bundle {
                        super::ABSENT
                    } else {
                        node.score
                    },
                );
            }
            t
        } else {
            Table::filled(self.nodes.len(), super::ABSENT)
        };
        rsc.role = Role::Stopped;
        let made = self.rscs.push(rsc);
        self.rscs[made].next_role = self.target_role(made).unwrap_or(Role::Unknown);
        let name = self.rscs[made].id.clone();
        self.rsc_ids.entry(name).or_insert(made);
        if anonymous {
            self.history_names.entry(Text::from(id)).or_insert(made);
        }
        made
    }

    /// Computes the effective meta attributes. In order of precedence, they are the resource's own,
    /// those set explicitly on its parents, the resource defaults, and the parent's remaining ones.
    fn meta(&self, rsc: &mut Rsc<'a>, attrs: &cib::Attrs, sets: &[NvSet]) {
        let class = rsc.class.clone();
        let (provider, agent) = (rsc.provider.clone(), rsc.agent.clone());
        let context = RuleContext {
            agent: (!class.is_empty()).then_some((&*class, provider.as_deref(), &*agent)),
            ..self.rule_context()
        };
        let mut explicit = Values::new();
        context.merge(&mut explicit, sets, None);
        for (name, value) in attrs.iter() {
            if matches!(
                name,
                "is-managed" | "priority" | "target-role" | "maintenance"
            ) {
                explicit.insert(Text::from(name), Text::from(value));
            }
        }
        if let Some(parent) = rsc.parent {
            for (k, v) in &self.rscs[parent].explicit {
                explicit.entry(k.clone()).or_insert_with(|| v.clone());
            }
        }
        let mut meta = explicit.clone();
        if !self.cib.rsc_defaults.is_empty() {
            context.merge(&mut meta, &self.cib.rsc_defaults, None);
        }
        if let Some(parent) = rsc.parent {
            for (k, v) in &self.rscs[parent].meta {
                meta.entry(k.clone()).or_insert_with(|| v.clone());
            }
        }
        rsc.explicit = explicit;
        rsc.meta = meta;
    }

    /// Parses the meta attributes into the resource's fields.
    fn rsc_flags(&mut self, rsc: &mut Rsc<'a>) {
        let score = |r: &Rsc<'_>, name: &str, default| r.meta(name).map_or(default, parse_score);
        let flag =
            |r: &Rsc<'_>, name: &str, default| r.meta(name).and_then(parse_bool).unwrap_or(default);
        rsc.priority = score(rsc, "priority", 0);
        rsc.stickiness = score(rsc, "resource-stickiness", 0);
        rsc.migration_threshold = match score(rsc, "migration-threshold", INFINITY) {
            n if n < 0 => self.rules.negative_threshold(),
            n => n,
        };
        rsc.failure_timeout = rsc.meta("failure-timeout").and_then(parse_ms).unwrap_or(0) / 1000;
        rsc.critical = flag(rsc, "critical", true);
        rsc.notify = flag(rsc, "notify", false);
        rsc.managed = flag(rsc, "is-managed", true);
        rsc.maintenance = flag(rsc, "maintenance", false) || self.config.maintenance;
        if rsc.maintenance {
            rsc.managed = false;
        }
        rsc.restart_type =
            rsc.meta("restart-type") == Some("restart") && !self.rules.upgrades_to_schema_4();
        let remote = rsc.def.as_deref().is_some_and(is_remote_agent);
        rsc.allow_migrate = flag(rsc, "allow-migrate", remote);
        rsc.multiple = match rsc.meta("multiple-active") {
            Some("stop_only") => MultipleActive::StopOnly,
            Some("block") => MultipleActive::Block,
            Some("stop_unexpected") => MultipleActive::StopUnexpected,
            _ => MultipleActive::StopStart,
        };
        rsc.fence_device = &*rsc.class == "stonith";
        if rsc.fence_device {
            self.have_fence_device = true;
        }
        self.requires(rsc);
    }

    /// Determines what the resource needs before it starts. A value of `requires` that needs
    /// fencing falls back to quorum if fencing is disabled.
    fn requires(&self, rsc: &mut Rsc<'a>) {
        let agent = (&*rsc.class, rsc.provider.as_deref(), &*rsc.agent);
        let connects = agent == ("ocf", Some("pacemaker"), "remote");
        let default = if rsc.fence_device || connects {
            Needs::Quorum
        } else if self.have_unfencing {
            Needs::Unfencing
        } else if self.config.stonith {
            Needs::Fencing
        } else if self.config.quorum_policy == NoQuorumPolicy::Ignore {
            Needs::Nothing
        } else {
            Needs::Quorum
        };
        let needs = match rsc.meta("requires").map(str::to_ascii_lowercase).as_deref() {
            Some("nothing") => Needs::Nothing,
            Some("fencing") if self.config.stonith => Needs::Fencing,
            Some("unfencing") if rsc.fence_device => Needs::Quorum,
            Some("unfencing") if self.config.stonith => Needs::Unfencing,
            Some("quorum" | "fencing" | "unfencing") => Needs::Quorum,
            _ => default,
        };
        rsc.requires = needs;
        rsc.needs_quorum = needs == Needs::Quorum;
        rsc.needs_fencing = needs >= Needs::Fencing;
        rsc.needs_unfencing = needs == Needs::Unfencing;
    }

    /// Returns the role limit set by `target-role`.
    pub(crate) fn target_role(&self, rsc: RscId) -> Option<Role> {
        let value = self.rscs[rsc].meta("target-role")?;
        let role = Role::parse(value)?;
        match role {
            Role::Started | Role::Promoted | Role::Unknown => None,
            Role::Unpromoted => {
                let top = self.clone_of(rsc)?;
                self.rscs[top].promotable.then_some(role)
            }
            Role::Stopped => Some(role),
        }
    }

    pub(super) fn read_tickets(&mut self) {
        for t in &self.cib.status.tickets {
            let state = TicketState {
                granted: is_true(t.attrs.get("granted")),
                standby: is_true(t.attrs.get("standby")),
            };
            self.tickets.insert(Text::from(t.attrs.id()), state);
        }
    }
}

/// Merges a template with the primitive's own definition.
pub(super) fn expand(p: &Primitive, templates: &[Primitive]) -> Primitive {
    let template = p
        .attrs
        .get("template")
        .and_then(|name| templates.iter().find(|t| t.attrs.id() == name));
    let Some(t) = template else {
        return p.clone();
    };
    let mut made = t.clone();
    made.attrs.set("id", p.attrs.id());
    for (name, value) in p.attrs.iter().filter(|(n, _)| *n != "template") {
        made.attrs.set(name, value);
    }
    made.params.extend(p.params.iter().cloned());
    made.meta.extend(p.meta.iter().cloned());
    made.utilization.extend(p.utilization.iter().cloned());
    let key = |o: &cib::Operation| {
        (
            o.attrs.get("name").map(ToString::to_string),
            o.attrs.get("role").unwrap_or("Started").to_string(),
        )
    };
    let own: Vec<_> = p.operations.iter().map(key).collect();
    made.operations.retain(|o| !own.contains(&key(o)));
    made.operations.extend(p.operations.iter().cloned());
    made
}

pub(super) fn nvset(pairs: &[(&str, String)]) -> NvSet {
    let mut set = NvSet::default();
    for (name, value) in pairs {
        let mut pair = cib::Attrs::default();
        pair.set("name", name);
        pair.set("value", value);
        set.pairs.push(pair);
    }
    set
}

/// Returns the capacities in `utilization` sets, by name.
pub(super) fn amounts(context: &RuleContext<'_>, sets: &[NvSet]) -> BTreeMap<Text, i64> {
    let mut values = Values::new();
    context.merge(&mut values, sets, None);
    values
        .into_iter()
        .map(|(k, v)| (k, leading_integer(&v)))
        .collect()
}
