//! [`CibBuilder`], which builds a cluster information base in Rust instead of parsing XML.
//!
//! It is for applications that embed the scheduler, and for tests. It can describe the status of
//! nodes and resources as well as the configuration.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::construct::{CONTROLLER, add};
use super::{
    BuildError, Cib, Constraint, FencingLevel, HistoryEntry, HistoryResource, Node, NodeState,
    Primitive, Resource, ResourceSet, Tag, TicketState, ids,
};
use crate::cib::xml::{Attrs, Text};

/// Schema that is written: the newest of Pacemaker 2.1.
const SCHEMA: &str = "pacemaker-3.9";

/// Feature set of Pacemaker 2.1.5.
#[doc(hidden)]
pub const FEATURE_SET: &str = "3.16.1";

/// Builds a [`Cib`] step by step; see [`Cib::builder`].
#[derive(Clone, Debug)]
pub struct CibBuilder {
    /// The result so far. Missing ids are only assigned by `build`.
    cib: Cib,
}

impl Default for CibBuilder {
    fn default() -> Self {
        let mut cib = Cib::default();
        for (name, value) in [
            ("crm_feature_set", FEATURE_SET),
            ("validate-with", SCHEMA),
            ("epoch", "1"),
            ("num_updates", "0"),
            ("admin_epoch", "0"),
            ("have-quorum", "1"),
        ] {
            cib.attrs.set(name, value);
        }
        Self { cib }
    }
}

impl CibBuilder {
    /// Sets a cluster option, such as `no-quorum-policy`.
    #[must_use]
    pub fn option(mut self, name: &str, value: &str) -> Self {
        add(&mut self.cib.crm_config, name, value);
        self
    }

    /// Sets an attribute of the element `cib` itself, such as `dc-uuid`.
    #[must_use]
    pub fn attribute(mut self, name: &str, value: &str) -> Self {
        self.cib.attrs.set(name, value);
        self
    }

    /// Sets whether the cluster has quorum; by default it does.
    #[must_use]
    pub fn quorum(self, quorum: bool) -> Self {
        self.attribute("have-quorum", if quorum { "1" } else { "0" })
    }

    /// Sets the time at which the scheduler evaluates rules and timeouts, in seconds since the Unix
    /// epoch.
    #[must_use]
    pub fn at(self, seconds: i64) -> Self {
        self.attribute("execution-date", &seconds.to_string())
    }

    /// Sets a default for the meta attributes of all resources, such as `resource-stickiness`.
    #[must_use]
    pub fn rsc_default(mut self, name: &str, value: &str) -> Self {
        add(&mut self.cib.rsc_defaults, name, value);
        self
    }

    /// Sets a default for all operations, such as `timeout`.
    #[must_use]
    pub fn op_default(mut self, name: &str, value: &str) -> Self {
        add(&mut self.cib.op_defaults, name, value);
        self
    }

    /// Adds a node that is online and a member.
    #[must_use]
    pub fn node(self, node: impl Into<Node>) -> Self {
        let state = [
            ("in_ccm", "true"),
            ("crmd", "online"),
            ("join", "member"),
            ("expected", "member"),
        ];
        self.node_in(node, &state)
    }

    /// Adds a node that has left cleanly.
    #[must_use]
    pub fn offline(self, node: impl Into<Node>) -> Self {
        let state = [
            ("in_ccm", "false"),
            ("crmd", "offline"),
            ("join", "down"),
            ("expected", "down"),
        ];
        self.node_in(node, &state)
    }

    /// Adds a node that was lost: if fencing is enabled, it must be fenced.
    #[must_use]
    pub fn lost(self, node: impl Into<Node>) -> Self {
        let state = [
            ("in_ccm", "false"),
            ("crmd", "offline"),
            ("join", "down"),
            ("expected", "member"),
        ];
        self.node_in(node, &state)
    }

    /// Adds a node that has never been seen.
    #[must_use]
    pub fn unseen(mut self, node: impl Into<Node>) -> Self {
        self.add_node(node.into());
        self
    }

    /// Adds a node with these `node_state` attributes.
    #[must_use]
    pub fn node_in(mut self, node: impl Into<Node>, state: &[(&str, &str)]) -> Self {
        let (id, name) = self.add_node(node.into());
        let mut attrs = Attrs::default();
        attrs.set("id", &id);
        attrs.set("uname", &name);
        for (name, value) in state {
            attrs.set(name, value);
        }
        self.cib.status.nodes.push(NodeState {
            attrs,
            ..NodeState::default()
        });
        self
    }

    fn add_node(&mut self, mut node: Node) -> (String, String) {
        if node.attrs.get("id").is_none() {
            let id = (self.cib.nodes.len() + 1).to_string();
            node.attrs.insert_first("id", &id);
        }
        let name = node.attrs.get("uname").unwrap_or_default().to_string();
        let id = node.attrs.id().to_string();
        self.cib.nodes.push(node);
        (id, name)
    }

    /// Adds a transient attribute of a node, such as `standby`, `fail-count-ip#monitor_10000` or
    /// `master-db`.
    #[must_use]
    pub fn transient(mut self, node: &str, name: &str, value: &str) -> Self {
        add(&mut self.state(node).transient, name, value);
        self
    }

    /// Adds a resource.
    #[must_use]
    pub fn resource(mut self, resource: impl Into<Resource>) -> Self {
        self.cib.resources.push(resource.into());
        self
    }

    /// Adds a template that primitives can refer to with `template`.
    #[must_use]
    pub fn template(mut self, template: Primitive) -> Self {
        self.cib.templates.push(template);
        self
    }

    /// Adds a constraint.
    #[must_use]
    pub fn constraint(mut self, constraint: impl Into<Constraint>) -> Self {
        self.cib.constraints.push(constraint.into());
        self
    }

    /// Adds a tag: a named set of resources.
    #[must_use]
    pub fn tag<'a>(mut self, id: &str, members: impl IntoIterator<Item = &'a str>) -> Self {
        let mut attrs = Attrs::default();
        attrs.set("id", id);
        self.cib.tags.push(Tag {
            attrs,
            members: members.into_iter().map(Text::from).collect(),
        });
        self
    }

    /// Adds devices that fence a node if those of lower levels have failed.
    #[must_use]
    pub fn fencing_level(mut self, target: &str, index: u32, devices: &[&str]) -> Self {
        let mut attrs = Attrs::default();
        attrs.set("target", target);
        attrs.set("index", &index.to_string());
        attrs.set("devices", &devices.join(","));
        self.cib.fencing_topology.push(FencingLevel { attrs });
        self
    }

    /// Adds a ticket, granted or not.
    #[must_use]
    pub fn ticket(mut self, id: &str, granted: bool) -> Self {
        let mut attrs = Attrs::default();
        attrs.set("id", id);
        attrs.set("granted", if granted { "true" } else { "false" });
        self.cib.status.tickets.push(TicketState { attrs });
        self
    }

    /// Adds the history of a resource (or instance, by its own name) on a node, oldest first.
    #[must_use]
    pub fn history(
        mut self,
        node: &str,
        resource: &str,
        entries: impl IntoIterator<Item = HistoryEntry>,
    ) -> Self {
        let agent = self.agent(resource);
        let state = self.state(node);
        let calls: usize = state.history.iter().map(|r| r.ops.len()).sum();
        let mut history = HistoryResource {
            id: Text::from(resource),
            ..agent
        };
        for (index, entry) in entries.into_iter().enumerate() {
            let entry = complete_entry(entry, resource, node, calls + index + 1);
            // As in a real history, only the newest entry with a given id is kept.
            history.ops.retain(|op| op.id != entry.id);
            history.ops.push(entry);
        }
        state.history.push(Arc::new(history));
        self
    }

    /// Returns the agent of a resource for its history; a placeholder if the resource is unknown.
    fn agent(&self, resource: &str) -> HistoryResource {
        let name = resource.split(':').next().unwrap_or_default();
        let found = self.cib.resources.iter().find_map(|r| primitive(r, name));
        let attrs = found.map(|p| match p.attrs.get("template") {
            Some(id) => self.cib.templates.iter().find(|t| t.attrs.id() == id),
            None => Some(p),
        });
        let text = |name, default| {
            let attrs = attrs.flatten().map(|p| &p.attrs);
            let found = attrs.map(|a| a.text(name).cloned());
            found.unwrap_or_else(|| Some(Text::from(default)))
        };
        HistoryResource {
            class: text("class", "ocf").unwrap_or_default(),
            provider: text("provider", "pacemaker"),
            kind: text("type", "Dummy").unwrap_or_default(),
            ..HistoryResource::default()
        }
    }

    /// Returns the state of a node; if it has none, adds one without attributes.
    fn state(&mut self, name: &str) -> &mut NodeState {
        let states = &mut self.cib.status.nodes;
        let known = states
            .iter()
            .position(|s| s.attrs.get("uname") == Some(name));
        let index = known.unwrap_or_else(|| {
            let nodes = &self.cib.nodes;
            let node = nodes.iter().find(|n| n.attrs.get("uname") == Some(name));
            let mut attrs = Attrs::default();
            attrs.set("id", node.map_or(name, |n| n.attrs.id()));
            attrs.set("uname", name);
            states.push(NodeState {
                attrs,
                ..NodeState::default()
            });
            states.len() - 1
        });
        &mut states[index]
    }

    /// Returns the finished [`Cib`]. Elements without an id are assigned one.
    ///
    /// # Errors
    /// Fails if an id is invalid or used twice, or if something refers to an unknown resource or
    /// node.
    pub fn build(mut self) -> Result<Cib, BuildError> {
        ids::assign(&mut self.cib)?;
        self.check_nodes()?;
        self.check_references()?;
        Ok(self.cib)
    }

    fn check_nodes(&self) -> Result<(), BuildError> {
        let names = |n: &Node| n.attrs.get("uname").map(ToString::to_string);
        let names: BTreeSet<String> = self.cib.nodes.iter().filter_map(names).collect();
        let states = self.cib.status.nodes.iter().map(|s| &s.attrs);
        let states = states.filter(|a| a.get("remote_node").is_none());
        let known = states.filter_map(|a| a.get("uname"));
        let located = self.cib.constraints.iter().filter_map(|c| match c {
            Constraint::Location(location) => location.attrs.get("node"),
            _ => None,
        });
        for name in known.chain(located) {
            if !names.contains(name) {
                return Err(BuildError::UnknownNode(name.to_string()));
            }
        }
        Ok(())
    }

    fn check_references(&self) -> Result<(), BuildError> {
        let mut known = BTreeSet::new();
        for resource in &self.cib.resources {
            resource.visit(&mut |attrs| {
                known.insert(attrs.id());
            });
        }
        known.extend(self.cib.tags.iter().map(|t| t.attrs.id()));
        known.extend(self.cib.templates.iter().map(|t| t.attrs.id()));
        let mut named: Vec<&str> = Vec::new();
        for constraint in &self.cib.constraints {
            let (attrs, sets): (&Attrs, &[ResourceSet]) = match constraint {
                Constraint::Location(c) => (&c.attrs, &c.sets),
                Constraint::Colocation(c) => (&c.attrs, &c.sets),
                Constraint::Order(c) => (&c.attrs, &c.sets),
                Constraint::Ticket(c) => (&c.attrs, &c.sets),
            };
            named.extend(
                ["rsc", "with-rsc", "first", "then"]
                    .map(|name| attrs.get(name))
                    .iter()
                    .flatten(),
            );
            named.extend(sets.iter().flat_map(|set| &set.members).map(|m| &**m));
        }
        match named.into_iter().find(|id| !known.contains(id)) {
            Some(id) => Err(BuildError::UnknownResource(id.to_string())),
            None => Ok(()),
        }
    }
}

/// Fills in the fields that a real history entry would have: its id, operation key, call id and
/// transition key.
fn complete_entry(
    mut entry: HistoryEntry,
    resource: &str,
    node: &str,
    call: usize,
) -> HistoryEntry {
    let key = format!("{resource}_{}_{}", entry.operation, entry.interval_ms);
    if entry.call_id == 0 {
        entry.call_id = i32::try_from(call).unwrap_or(i32::MAX);
    }
    if entry.transition_key.is_none() {
        let probe = &*entry.operation == "monitor" && entry.interval_ms == 0;
        // A probe expects OCF's "not running" (7), and every other operation expects success (0).
        let expected = if probe { 7 } else { 0 };
        entry.transition_key = Some(Text::from(&*format!("1:1:{expected}:{CONTROLLER}")));
    }
    let expected = entry.transition().map_or(0, |(_, expected, _)| expected);
    let failed = entry.status == 0 && entry.rc != expected;
    if entry.id.is_empty() {
        entry.id = Text::from(match entry.interval_ms {
            0 if failed => format!("{resource}_last_failure_0"),
            0 => format!("{resource}_last_0"),
            _ => key.clone(),
        });
    }
    entry.key = Some(Text::from(&*key));
    entry.on_node = Some(Text::from(node));
    entry.feature_set = Some(Text::from(FEATURE_SET));
    entry
}

/// Returns the primitive with this name within a resource.
fn primitive<'a>(resource: &'a Resource, name: &str) -> Option<&'a Primitive> {
    match resource {
        Resource::Primitive(p) => (p.attrs.id() == name).then_some(p),
        Resource::Group(g) => g.members.iter().find(|p| p.attrs.id() == name),
        Resource::Clone(c) => primitive(&c.child, name),
        Resource::Bundle(b) => b.primitive.iter().find(|p| p.attrs.id() == name),
    }
}

impl From<&str> for Node {
    fn from(name: &str) -> Self {
        Self::new(name)
    }
}
