//! Converts the model back to XML; this implements [`Cib::to_xml`]. Everything that was read is
//! written again, except for comments and the relative order of elements of different kinds.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::cell::Cell;

use super::{
    Bundle, Cib, Constraint, DateExpression, Expression, HistoryEntry, HistoryResource, Node,
    NodeState, NvSet, Operation, Primitive, RareFields, Resource, ResourceSet, Rule, Status,
};
use crate::cib::xml::{Attrs, Element, Text};

/// Writes the whole document, indented by two spaces.
pub(super) fn write(cib: &Cib) -> String {
    let mut unknown = UnknownElements::new();
    for kept in &cib.unknown {
        let key = (&*kept.node, &*kept.within, &*kept.id);
        unknown
            .entry(key)
            .or_default()
            .get_mut()
            .push(&kept.element);
    }
    let mut writer = Writer {
        out: String::new(),
        depth: 0,
        node: "",
        unknown: &unknown,
    };
    writer.element("cib", "", &cib.attrs, |writer| {
        writer.group("configuration", |writer| configuration(writer, cib));
        writer.group("status", |writer| status(writer, cib));
    });
    writer.out
}

/// The unknown elements, keyed by the id of their `node_state` and the name and id of their parent.
/// Each list is emptied when it is written, because several parents without an id may have the same
/// key.
type UnknownElements<'a> = BTreeMap<(&'a str, &'a str, &'a str), Cell<Vec<&'a Element>>>;

/// The state of writing a document.
struct Writer<'a> {
    /// The XML written so far.
    out: String,
    /// The current nesting depth, for indentation.
    depth: usize,
    /// The `id` of the `node_state` being written.
    node: &'a str,
    /// The unknown elements, which are written back into their parents.
    unknown: &'a UnknownElements<'a>,
}

impl<'a> Writer<'a> {
    /// Writes an element with its content, including the unknown elements of `name` and `id`.
    fn element(&mut self, name: &str, id: &str, attrs: &Attrs, inside: impl FnOnce(&mut Self)) {
        self.start(name);
        self.attributes(attrs);
        self.content(name, id, inside);
    }

    /// Writes an element without attributes.
    fn group(&mut self, name: &str, inside: impl FnOnce(&mut Self)) {
        self.element(name, "", &Attrs::default(), inside);
    }

    /// Writes a group of `items`, unless it would be empty.
    fn section<T>(&mut self, name: &str, items: &'a [T], each: impl Fn(&mut Self, &'a T)) {
        if !items.is_empty() || self.has_unknown(name, "") {
            self.group(name, |writer| {
                for item in items {
                    each(writer, item);
                }
            });
        }
    }

    fn leaf(&mut self, name: &str, attrs: &Attrs) {
        self.element(name, attrs.id(), attrs, |_| ());
    }

    /// Writes an element as an `id-ref` to `id`, with only the attributes in `keep`. The others are
    /// omitted, because the model can't tell the element's own attributes from those copied from
    /// the target.
    fn reference(&mut self, name: &str, id: &str, keep: &[(&str, Option<&str>)]) {
        self.start(name);
        self.attribute("id-ref", id);
        for (key, value) in keep {
            if let Some(value) = value {
                self.attribute(key, value);
            }
        }
        self.content(name, "", |_| ());
    }

    /// Writes a preserved element with all its descendants.
    fn tree(&mut self, element: &Element) {
        self.start(&element.name);
        self.attributes(&element.attrs);
        self.body(&element.name, |writer| {
            element.children.iter().for_each(|child| writer.tree(child));
        });
    }

    fn start(&mut self, name: &str) {
        self.out.extend(core::iter::repeat_n("  ", self.depth));
        self.out.push('<');
        self.out.push_str(name);
    }

    fn attributes(&mut self, attrs: &Attrs) {
        for (name, value) in attrs.iter() {
            self.attribute(name, value);
        }
    }

    fn attribute(&mut self, name: &str, value: &str) {
        self.out.push(' ');
        self.out.push_str(name);
        self.out.push_str("=\"");
        escape(&mut self.out, value);
        self.out.push('"');
    }

    fn optional(&mut self, name: &str, value: Option<&Text>) {
        if let Some(value) = value {
            self.attribute(name, value);
        }
    }

    fn number(&mut self, name: &str, value: &impl ToString) {
        self.attribute(name, &value.to_string());
    }

    fn has_unknown(&self, name: &str, id: &str) -> bool {
        self.unknown.contains_key(&(self.node, name, id))
    }

    fn content(&mut self, name: &str, id: &str, inside: impl FnOnce(&mut Self)) {
        self.body(name, |writer| {
            inside(writer);
            let unknown: &UnknownElements<'_> = writer.unknown;
            if let Some(within) = unknown.get(&(writer.node, name, id)) {
                within.take().into_iter().for_each(|e| writer.tree(e));
            }
        });
    }

    /// Ends the start tag and writes the content and the end tag, or `/>` if there is no content.
    fn body(&mut self, name: &str, inside: impl FnOnce(&mut Self)) {
        let tag = self.out.len();
        self.out.push_str(">\n");
        let empty = self.out.len();
        self.depth += 1;
        inside(self);
        self.depth -= 1;
        if self.out.len() == empty {
            self.out.truncate(tag);
            self.out.push_str("/>\n");
        } else {
            self.out.extend(core::iter::repeat_n("  ", self.depth));
            self.out.push_str("</");
            self.out.push_str(name);
            self.out.push_str(">\n");
        }
    }
}

/// Returns text for an attribute in double quotes.
#[must_use]
pub fn escaped(value: &str) -> String {
    let mut out = String::with_capacity(value.len());
    escape(&mut out, value);
    out
}

/// Escapes a value. XML has no control characters, so they are replaced.
fn escape(out: &mut String, value: &str) {
    for clone in value.chars() {
        match clone {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '"' => out.push_str("&quot;"),
            '\n' => out.push_str("&#10;"),
            '\r' => out.push_str("&#13;"),
            '\t' => out.push_str("&#9;"),
            clone if clone < ' ' => out.push('\u{fffd}'),
            clone => out.push(clone),
        }
    }
}

fn configuration<'a>(writer: &mut Writer<'a>, cib: &'a Cib) {
    writer.group("crm_config", |writer| {
        nvsets(writer, "cluster_property_set", &cib.crm_config);
    });
    writer.group("nodes", |writer| {
        cib.nodes.iter().for_each(|n| node(writer, n));
    });
    writer.group("resources", |writer| {
        for template in &cib.templates {
            primitive(writer, "template", template);
        }
        cib.resources.iter().for_each(|r| resource(writer, r));
    });
    writer.group("constraints", |writer| {
        cib.constraints.iter().for_each(|c| constraint(writer, c));
    });
    let defaults = [
        ("rsc_defaults", &cib.rsc_defaults),
        ("op_defaults", &cib.op_defaults),
    ];
    for (name, sets) in defaults {
        writer.section(name, sets, |writer, set| {
            nvset(writer, "meta_attributes", set);
        });
    }
    writer.section(
        "fencing-topology",
        &cib.fencing_topology,
        |writer, level| {
            writer.leaf("fencing-level", &level.attrs);
        },
    );
    writer.section("tags", &cib.tags, |writer, tag| {
        writer.element("tag", tag.attrs.id(), &tag.attrs, |writer| {
            members(writer, "obj_ref", &tag.members);
        });
    });
    let whole = [&cib.acls, &cib.alerts];
    whole.into_iter().flatten().for_each(|e| writer.tree(e));
}

fn members(writer: &mut Writer<'_>, name: &str, ids: &[Text]) {
    for id in ids {
        writer.start(name);
        writer.attribute("id", id);
        writer.content(name, id, |_| ());
    }
}

fn nvsets<'a>(writer: &mut Writer<'a>, name: &str, sets: &'a [NvSet]) {
    for set in sets {
        nvset(writer, name, set);
    }
}

fn nvset(writer: &mut Writer<'_>, name: &str, set: &NvSet) {
    if let Some(id) = set.attrs.get("id-ref") {
        writer.reference(name, id, &[]);
        return;
    }
    writer.element(name, set.attrs.id(), &set.attrs, |writer| {
        set.rule.iter().for_each(|r| rule(writer, r));
        for pair in &set.pairs {
            match pair.get("id-ref") {
                Some(id) => writer.reference("nvpair", id, &[("name", pair.get("name"))]),
                None => writer.leaf("nvpair", pair),
            }
        }
    });
}

fn rule(writer: &mut Writer<'_>, element: &Rule) {
    if let Some(id) = element.attrs.get("id-ref") {
        writer.reference("rule", id, &[]);
        return;
    }
    writer.element("rule", element.attrs.id(), &element.attrs, |writer| {
        for part in &element.expressions {
            match part {
                Expression::Rule(inner) => rule(writer, inner),
                Expression::Attribute(attrs) => expression(writer, "expression", attrs),
                Expression::Resource(attrs) => expression(writer, "rsc_expression", attrs),
                Expression::Operation(attrs) => expression(writer, "op_expression", attrs),
                Expression::Date(date) => date_expression(writer, date),
            }
        }
    });
}

fn expression(writer: &mut Writer<'_>, name: &str, attrs: &Attrs) {
    match attrs.get("id-ref") {
        Some(id) => writer.reference(name, id, &[]),
        None => writer.leaf(name, attrs),
    }
}

fn date_expression(writer: &mut Writer<'_>, date: &DateExpression) {
    if date.attrs.get("id-ref").is_some() {
        expression(writer, "date_expression", &date.attrs);
        return;
    }
    writer.element("date_expression", date.attrs.id(), &date.attrs, |writer| {
        date.duration
            .iter()
            .for_each(|d| writer.leaf("duration", d));
        date.spec.iter().for_each(|s| writer.leaf("date_spec", s));
    });
}

fn node(writer: &mut Writer<'_>, node: &Node) {
    writer.element("node", node.attrs.id(), &node.attrs, |writer| {
        let sets = node.attributes.iter();
        sets.for_each(|set| nvset(writer, "instance_attributes", set));
        let sets = node.utilization.iter();
        sets.for_each(|set| nvset(writer, "utilization", set));
    });
}

fn resource<'a>(writer: &mut Writer<'a>, element: &'a Resource) {
    let id = element.attrs().id();
    match element {
        Resource::Primitive(p) => primitive(writer, "primitive", p),
        Resource::Group(g) => writer.element("group", id, &g.attrs, |writer| {
            nvsets(writer, "meta_attributes", &g.meta);
            nvsets(writer, "instance_attributes", &g.params);
            for member in &g.members {
                primitive(writer, "primitive", member);
            }
        }),
        Resource::Clone(clone) => {
            let name = if clone.master { "master" } else { "clone" };
            writer.element(name, id, &clone.attrs, |writer| {
                nvsets(writer, "meta_attributes", &clone.meta);
                nvsets(writer, "instance_attributes", &clone.params);
                resource(writer, &clone.child);
            });
        }
        Resource::Bundle(b) => bundle(writer, b),
    }
}

fn primitive<'a>(writer: &mut Writer<'a>, name: &str, primitive: &'a Primitive) {
    let id = primitive.attrs.id();
    writer.element(name, id, &primitive.attrs, |writer| {
        nvsets(writer, "meta_attributes", &primitive.meta);
        nvsets(writer, "instance_attributes", &primitive.params);
        nvsets(writer, "utilization", &primitive.utilization);
        let id = primitive.operations_attrs.get("id").unwrap_or(id);
        if let Some(id) = primitive.operations_attrs.get("id-ref") {
            writer.reference("operations", id, &[]);
        } else if !primitive.operations.is_empty()
            || !primitive.operations_attrs.is_empty()
            || writer.has_unknown("operations", id)
        {
            writer.element("operations", id, &primitive.operations_attrs, |writer| {
                primitive
                    .operations
                    .iter()
                    .for_each(|op| operation(writer, op));
            });
        }
    });
}

fn operation<'a>(writer: &mut Writer<'a>, op: &'a Operation) {
    writer.element("op", op.attrs.id(), &op.attrs, |writer| {
        nvsets(writer, "meta_attributes", &op.meta);
        nvsets(writer, "instance_attributes", &op.params);
    });
}

fn bundle<'a>(writer: &mut Writer<'a>, bundle: &'a Bundle) {
    writer.element("bundle", bundle.attrs.id(), &bundle.attrs, |writer| {
        nvsets(writer, "meta_attributes", &bundle.meta);
        writer.tree(&bundle.container);
        let parts = [&bundle.network, &bundle.storage];
        parts.into_iter().flatten().for_each(|e| writer.tree(e));
        if let Some(inner) = &bundle.primitive {
            primitive(writer, "primitive", inner);
        }
    });
}

fn constraint(writer: &mut Writer<'_>, constraint: &Constraint) {
    let (name, attrs, sets, lifetime) = match constraint {
        Constraint::Location(constraint) => (
            "rsc_location",
            &constraint.attrs,
            &constraint.sets,
            &constraint.lifetime,
        ),
        Constraint::Colocation(constraint) => (
            "rsc_colocation",
            &constraint.attrs,
            &constraint.sets,
            &constraint.lifetime,
        ),
        Constraint::Order(constraint) => (
            "rsc_order",
            &constraint.attrs,
            &constraint.sets,
            &constraint.lifetime,
        ),
        Constraint::Ticket(constraint) => {
            ("rsc_ticket", &constraint.attrs, &constraint.sets, &None)
        }
    };
    writer.element(name, attrs.id(), attrs, |writer| {
        for set in sets {
            resource_set(writer, set);
        }
        if let Constraint::Location(location) = constraint {
            location.rules.iter().for_each(|r| rule(writer, r));
        }
        if lifetime.is_some() || writer.has_unknown("lifetime", attrs.id()) {
            writer.element("lifetime", attrs.id(), &Attrs::default(), |writer| {
                if let Some(passing) = lifetime {
                    rule(writer, passing);
                }
            });
        }
    });
}

fn resource_set(writer: &mut Writer<'_>, set: &ResourceSet) {
    match set.attrs.get("id-ref") {
        Some(id) => writer.reference("resource_set", id, &[]),
        None => writer.element("resource_set", set.attrs.id(), &set.attrs, |writer| {
            members(writer, "resource_ref", &set.members);
        }),
    }
}

fn status<'a>(writer: &mut Writer<'a>, cib: &'a Cib) {
    for node in &cib.status.nodes {
        writer.node = node.attrs.id();
        writer.element("node_state", "", &node.attrs, |writer| {
            node_state(writer, &cib.status, node);
        });
        writer.node = "";
    }
    writer.section("tickets", &cib.status.tickets, |writer, ticket| {
        writer.leaf("ticket_state", &ticket.attrs);
    });
}

fn node_state<'a>(writer: &mut Writer<'a>, status: &'a Status, state: &'a NodeState) {
    let id = state.attrs.id();
    let mut attrs = Attrs::default();
    attrs.set("id", id);
    let capacity = status.capacity.get(id).map_or(&[][..], |sets| sets);
    let sets = !state.transient.is_empty() || !capacity.is_empty();
    if sets || writer.has_unknown("transient_attributes", "") {
        writer.element("transient_attributes", "", &attrs, |writer| {
            nvsets(writer, "instance_attributes", &state.transient);
            nvsets(writer, "utilization", capacity);
        });
    }
    let unknown = writer.has_unknown("lrm", "") || writer.has_unknown("lrm_resources", "");
    if !state.history.is_empty() || unknown {
        writer.element("lrm", "", &attrs, |writer| {
            writer.section("lrm_resources", &state.history, |writer, entry| {
                history(writer, entry);
            });
        });
    }
}

fn history<'a>(writer: &mut Writer<'a>, history: &'a HistoryResource) {
    writer.start("lrm_resource");
    writer.attribute("id", &history.id);
    writer.attribute("class", &history.class);
    writer.optional("provider", history.provider.as_ref());
    writer.attribute("type", &history.kind);
    writer.attributes(&history.extra);
    writer.content("lrm_resource", &history.id, |writer| {
        history.ops.iter().for_each(|op| entry(writer, op));
    });
}

fn entry(writer: &mut Writer<'_>, op: &HistoryEntry) {
    let rare = |field: fn(&RareFields) -> &Option<Text>| {
        let rare = op.rare.as_deref();
        rare.and_then(|s| field(s).as_ref())
    };
    writer.start("lrm_rsc_op");
    writer.attribute("id", &op.id);
    writer.optional("operation_key", op.key.as_ref());
    writer.attribute("operation", &op.operation);
    writer.optional("crm_feature_set", op.feature_set.as_ref());
    writer.optional("transition-key", op.transition_key.as_ref());
    if let Some(magic) = op.magic() {
        writer.attribute("transition-magic", &magic);
    }
    writer.optional("exit-reason", rare(|s| &s.exit_reason));
    writer.optional("on_node", op.on_node.as_ref());
    writer.number("call-id", &op.call_id);
    writer.number("rc-code", &op.rc);
    writer.number("op-status", &op.status);
    writer.number("interval", &op.interval_ms);
    if let Some(time) = op.last_rc_change {
        writer.number("last-rc-change", &time);
    }
    for (name, time) in [("exec-time", op.exec_time), ("queue-time", op.queue_time)] {
        if let Some(time) = time {
            writer.number(name, &time);
        }
    }
    writer.optional("migrate_source", rare(|s| &s.migrate_source));
    writer.optional("migrate_target", rare(|s| &s.migrate_target));
    writer.optional("op-digest", op.digest.as_ref());
    writer.optional("op-force-restart", rare(|s| &s.force_restart));
    writer.optional("op-restart-digest", rare(|s| &s.restart_digest));
    writer.attributes(&op.extra);
    writer.content("lrm_rsc_op", &op.id, |_| ());
}
