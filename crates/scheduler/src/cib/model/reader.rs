//! Parses the XML of a cluster information base into the model; this implements [`Cib::parse`].
//!
//! The `configuration` section is first read as a tree of elements, so that old schemas can be
//! upgraded and `id-ref`s resolved. The much larger `status` section is read directly from the XML
//! stream by `status_reader`.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::cell::Cell;

use super::{
    Bundle, Cib, Clone, Colocation, Constraint, DateExpression, Expression, FencingLevel, Group,
    Location, Node, NvSet, Operation, Order, Parsed, Primitive, Resource, ResourceSet, Rule, Tag,
    Ticket, Unknown, status_reader, upgrade,
};
use crate::cib::xml::{Attrs, Diagnostic, Element, Markup, Place, Reader, Text};

/// Maximum length of `id-ref` chains and depth of nested rules.
const NESTING_MAX: usize = 20;

/// Maximum number of elements that all `id-ref`s together may copy. Without a limit, a small file
/// could expand exponentially.
const COPIES_MAX: usize = 1_000_000;

pub(crate) fn parse(file: &str, text: &str) -> Result<Parsed, Diagnostic> {
    let mut reader = Reader::new(file, text);
    reader.next()?;
    if reader.name != "cib" {
        let message = format!("expected <cib>, found <{}>", reader.name);
        return Err(reader.error_at(reader.place, "not-a-cib", message));
    }
    let mut cib = Cib {
        attrs: reader.leaf().attrs,
        ..Cib::default()
    };
    let mut configuration = None;
    let mut unknown_elements = Vec::new();
    while reader.next()? == Markup::Start {
        match reader.name {
            "configuration" if configuration.is_none() => configuration = Some(reader.element()?),
            "status" => status_reader::read(&mut reader, &mut cib, &mut unknown_elements)?,
            _ => {
                let element = reader.element()?;
                unknown_elements.push(Unknown::within("cib", "", element));
            }
        }
    }
    reader.next()?;
    let Some(mut configuration) = configuration else {
        return Err(reader.error_at(
            cib.attrs.place,
            "no-configuration",
            "<cib> has no <configuration>",
        ));
    };
    let warnings = upgrade::upgrade(file, &mut cib.attrs, &mut configuration)?;
    let mut model = ModelReader::new(file, &configuration);
    model.warnings = warnings;
    for unknown in unknown_elements {
        model.keep_unknown(unknown);
    }
    model.configuration(&mut cib, &configuration)?;
    cib.unknown = model.unknown;
    model.warnings.sort_by_key(|w| w.place);
    Ok(Parsed {
        cib,
        warnings: model.warnings,
    })
}

/// Converts the element tree of the `configuration` section to the model.
pub(super) struct ModelReader<'a> {
    /// The file name, for diagnostics.
    file: &'a str,
    /// The root of the tree, in which `id-ref`s are looked up.
    configuration: &'a Element,
    /// An index of all elements by name and id, to resolve `id-ref`s. It is built at the first
    /// reference.
    ids: Option<BTreeMap<(&'a str, &'a str), &'a Element>>,
    /// The unknown elements found so far.
    unknown: Vec<Unknown>,
    /// The positions of the elements in `unknown`. This avoids duplicates, because the target of an
    /// `id-ref` is read more than once.
    seen: BTreeSet<Place>,
    /// The number of elements that `id-ref`s have copied so far.
    copies: Cell<usize>,
    /// The warnings so far.
    warnings: Vec<Diagnostic>,
}

impl<'a> ModelReader<'a> {
    pub(super) fn new(file: &'a str, configuration: &'a Element) -> Self {
        Self {
            file,
            configuration,
            ids: None,
            unknown: Vec::new(),
            seen: BTreeSet::new(),
            copies: Cell::new(0),
            warnings: Vec::new(),
        }
    }

    fn error(
        &self,
        element: &Element,
        code: &'static str,
        message: impl Into<String>,
    ) -> Diagnostic {
        Diagnostic::error(self.file, element.attrs.place, code, message)
    }

    fn unknown(&mut self, within: &Element, element: &Element) {
        self.keep_unknown(Unknown::within(
            &within.name,
            within.attrs.id(),
            element.clone(),
        ));
    }

    /// Preserves an unknown element, and warns about it once.
    fn keep_unknown(&mut self, unknown: Unknown) {
        let Unknown {
            within, element, ..
        } = &unknown;
        if !self.seen.insert(element.attrs.place) {
            return;
        }
        self.warnings.push(Diagnostic::warning(
            self.file,
            element.attrs.place,
            "unknown-element",
            format!(
                "unknown element <{}> in <{within}>; it is kept, but has no effect",
                element.name
            ),
        ));
        self.unknown.push(unknown);
    }

    /// Reads an element that only has attributes.
    fn leaf(&mut self, element: &Element) -> Attrs {
        element
            .children
            .iter()
            .for_each(|child| self.unknown(element, child));
        element.attrs.clone()
    }

    /// Returns the ids of the `name` elements within `element`.
    fn refs(&mut self, element: &Element, name: &str) -> Vec<Text> {
        let mut ids = Vec::new();
        for child in &element.children {
            match child.attrs.text("id") {
                Some(id) if *child.name == *name => {
                    ids.push(Text::clone(id));
                    self.leaf(child);
                }
                _ => self.unknown(element, child),
            }
        }
        ids
    }

    /// Checks that an element has a non-empty id.
    fn need_id(&self, element: &Element) -> Result<(), Diagnostic> {
        if element.attrs.id().is_empty() {
            return Err(self.error(element, "no-id", format!("<{}> has no id", element.name)));
        }
        Ok(())
    }

    /// Returns the element that `id-ref` refers to, or the element itself.
    fn resolve_id_ref(&mut self, element: &'a Element) -> Result<&'a Element, Diagnostic> {
        let mut at = element;
        for _ in 0..NESTING_MAX {
            let Some(id) = at.attrs.get("id-ref") else {
                if at.attrs.place != element.attrs.place {
                    self.leaf(element);
                }
                return Ok(at);
            };
            let configuration = self.configuration;
            let ids = self.ids.get_or_insert_with(|| {
                let mut ids = BTreeMap::new();
                index(configuration, &mut ids);
                ids
            });
            if let Some(target) = ids.get(&(&*element.name, id)) {
                at = target;
                let copies = self.copies.get() + 1 + at.children.len();
                self.copies.set(copies);
                if copies > COPIES_MAX {
                    let message = "id-refs expand to more than a million elements";
                    return Err(self.error(element, "too-many-references", message));
                }
            } else {
                let message = format!("id-ref `{id}` refers to no element in this file");
                return Err(self.error(element, "dangling-reference", message));
            }
        }
        Err(self.error(element, "circular-reference", "id-refs refer to each other"))
    }

    fn configuration(
        &mut self,
        cib: &mut Cib,
        configuration: &'a Element,
    ) -> Result<(), Diagnostic> {
        for element in &configuration.children {
            match &*element.name {
                "crm_config" => cib
                    .crm_config
                    .extend(self.nvsets(element, "cluster_property_set")?),
                "rsc_defaults" => cib
                    .rsc_defaults
                    .extend(self.nvsets(element, "meta_attributes")?),
                "op_defaults" => cib
                    .op_defaults
                    .extend(self.nvsets(element, "meta_attributes")?),
                "nodes" => {
                    for child in &element.children {
                        match &*child.name {
                            "node" => cib.nodes.push(self.node(child)?),
                            _ => self.unknown(element, child),
                        }
                    }
                }
                "resources" => self.resources(cib, element)?,
                "constraints" => {
                    for constraint in &element.children {
                        self.constraint(cib, element, constraint)?;
                    }
                }
                "fencing-topology" => self.fencing(cib, element),
                "tags" => self.tags(cib, element)?,
                "acls" if cib.acls.is_none() => cib.acls = Some(element.clone()),
                "alerts" if cib.alerts.is_none() => cib.alerts = Some(element.clone()),
                _ => self.unknown(configuration, element),
            }
        }
        Ok(())
    }

    fn fencing(&mut self, cib: &mut Cib, element: &Element) {
        for level in &element.children {
            match &*level.name {
                "fencing-level" => cib.fencing_topology.push(FencingLevel {
                    attrs: self.leaf(level),
                }),
                _ => self.unknown(element, level),
            }
        }
    }

    fn tags(&mut self, cib: &mut Cib, element: &Element) -> Result<(), Diagnostic> {
        for tag in &element.children {
            if &*tag.name != "tag" {
                self.unknown(element, tag);
                continue;
            }
            self.need_id(tag)?;
            cib.tags.push(Tag {
                attrs: tag.attrs.clone(),
                members: self.refs(tag, "obj_ref"),
            });
        }
        Ok(())
    }

    /// Returns all sets of one kind among the children of `element`.
    fn nvsets(&mut self, element: &'a Element, kind: &str) -> Result<Vec<NvSet>, Diagnostic> {
        let mut sets = Vec::new();
        for child in &element.children {
            if *child.name == *kind {
                sets.push(self.nvset(child)?);
            } else {
                self.unknown(element, child);
            }
        }
        Ok(sets)
    }

    fn nvset(&mut self, element: &'a Element) -> Result<NvSet, Diagnostic> {
        let content = self.resolve_id_ref(element)?;
        let mut set = NvSet {
            attrs: element.attrs.clone(),
            ..NvSet::default()
        };
        if let (Some(score), None) = (content.attrs.get("score"), element.attrs.get("score")) {
            set.attrs.set("score", score);
        }
        for child in &content.children {
            match &*child.name {
                "nvpair" => set.pairs.push(self.nvpair(child)?),
                "rule" if set.rule.is_none() => set.rule = Some(self.rule(child, 0)?),
                // The oldest schema wraps the pairs in another element.
                "attributes" => {
                    for pair in &child.children {
                        match &*pair.name {
                            "nvpair" => set.pairs.push(self.nvpair(pair)?),
                            _ => self.unknown(content, pair),
                        }
                    }
                }
                _ => self.unknown(content, child),
            }
        }
        Ok(set)
    }

    fn nvpair(&mut self, element: &'a Element) -> Result<Attrs, Diagnostic> {
        let mut attrs = self.leaf(element);
        if attrs.get("id-ref").is_some() {
            let target = self.resolve_id_ref(element)?;
            for key in ["name", "value"] {
                if let (None, Some(v)) = (attrs.get(key), target.attrs.get(key)) {
                    attrs.set(key, v);
                }
            }
        }
        if attrs.get("name").is_none() {
            return Err(self.error(element, "no-name", "<nvpair> has no name"));
        }
        Ok(attrs)
    }

    fn rule(&mut self, element: &'a Element, depth: usize) -> Result<Rule, Diagnostic> {
        if depth >= NESTING_MAX {
            return Err(self.error(element, "too-deep", "rules are nested too deeply"));
        }
        let content = self.resolve_id_ref(element)?;
        let mut rule = Rule {
            attrs: with_referenced_attrs(&element.attrs, &content.attrs),
            expressions: Vec::new(),
        };
        for child in &content.children {
            rule.expressions.push(match &*child.name {
                "rule" => Expression::Rule(self.rule(child, depth + 1)?),
                "expression" => Expression::Attribute(self.expression(child)?),
                "rsc_expression" => Expression::Resource(self.expression(child)?),
                "op_expression" => Expression::Operation(self.expression(child)?),
                "date_expression" => Expression::Date(self.date_expression(child)?),
                _ => {
                    self.unknown(content, child);
                    continue;
                }
            });
        }
        Ok(rule)
    }

    fn expression(&mut self, element: &'a Element) -> Result<Attrs, Diagnostic> {
        Ok(with_referenced_attrs(
            &self.leaf(element),
            &self.resolve_id_ref(element)?.attrs,
        ))
    }

    fn date_expression(&mut self, element: &'a Element) -> Result<DateExpression, Diagnostic> {
        let content = self.resolve_id_ref(element)?;
        let mut date = DateExpression {
            attrs: with_referenced_attrs(&element.attrs, &content.attrs),
            ..DateExpression::default()
        };
        for child in &content.children {
            match &*child.name {
                "duration" if date.duration.is_none() => date.duration = Some(self.leaf(child)),
                "date_spec" if date.spec.is_none() => date.spec = Some(self.leaf(child)),
                _ => self.unknown(content, child),
            }
        }
        Ok(date)
    }

    fn node(&mut self, element: &'a Element) -> Result<Node, Diagnostic> {
        let mut node = Node {
            attrs: element.attrs.clone(),
            ..Node::default()
        };
        for child in &element.children {
            match &*child.name {
                "instance_attributes" => node.attributes.push(self.nvset(child)?),
                "utilization" => node.utilization.push(self.nvset(child)?),
                _ => self.unknown(element, child),
            }
        }
        Ok(node)
    }

    fn resources(&mut self, cib: &mut Cib, element: &'a Element) -> Result<(), Diagnostic> {
        for child in &element.children {
            match &*child.name {
                "template" => cib.templates.push(self.primitive(child)?),
                "primitive" | "group" | "clone" | "master" | "bundle" => {
                    cib.resources.push(self.resource(child)?);
                }
                _ => self.unknown(element, child),
            }
        }
        Ok(())
    }

    fn resource(&mut self, element: &'a Element) -> Result<Resource, Diagnostic> {
        self.need_id(element)?;
        Ok(match &*element.name {
            "primitive" => Resource::Primitive(self.primitive(element)?),
            "group" => Resource::Group(self.group(element)?),
            "bundle" => Resource::Bundle(self.bundle(element)?),
            _ => Resource::Clone(self.clone_resource(element)?),
        })
    }

    fn primitive(&mut self, element: &'a Element) -> Result<Primitive, Diagnostic> {
        self.need_id(element)?;
        let mut rsc = Primitive {
            attrs: element.attrs.clone(),
            ..Primitive::default()
        };
        for child in &element.children {
            match &*child.name {
                "instance_attributes" => rsc.params.push(self.nvset(child)?),
                "meta_attributes" => rsc.meta.push(self.nvset(child)?),
                "utilization" => rsc.utilization.push(self.nvset(child)?),
                "operations" => self.operations(&mut rsc, child)?,
                _ => self.unknown(element, child),
            }
        }
        Ok(rsc)
    }

    fn operations(&mut self, rsc: &mut Primitive, element: &'a Element) -> Result<(), Diagnostic> {
        rsc.operations_attrs = element.attrs.clone();
        let content = self.resolve_id_ref(element)?;
        for op in &content.children {
            if &*op.name == "op" {
                rsc.operations.push(self.operation(op)?);
            } else {
                let id = content.attrs.get("id").unwrap_or(rsc.attrs.id());
                self.keep_unknown(Unknown::within("operations", id, op.clone()));
            }
        }
        Ok(())
    }

    fn operation(&mut self, element: &'a Element) -> Result<Operation, Diagnostic> {
        let content = self.resolve_id_ref(element)?;
        let mut op = Operation {
            attrs: content.attrs.clone(),
            ..Operation::default()
        };
        for child in &content.children {
            match &*child.name {
                "meta_attributes" => op.meta.push(self.nvset(child)?),
                "instance_attributes" => op.params.push(self.nvset(child)?),
                _ => self.unknown(content, child),
            }
        }
        Ok(op)
    }

    fn group(&mut self, element: &'a Element) -> Result<Group, Diagnostic> {
        let mut group = Group {
            attrs: element.attrs.clone(),
            ..Group::default()
        };
        for child in &element.children {
            match &*child.name {
                "instance_attributes" => group.params.push(self.nvset(child)?),
                "meta_attributes" => group.meta.push(self.nvset(child)?),
                "primitive" => group.members.push(self.primitive(child)?),
                _ => self.unknown(element, child),
            }
        }
        Ok(group)
    }

    fn clone_resource(&mut self, element: &'a Element) -> Result<Clone, Diagnostic> {
        let (mut params, mut meta, mut inner) = (Vec::new(), Vec::new(), None);
        for child in &element.children {
            match &*child.name {
                "instance_attributes" => params.push(self.nvset(child)?),
                "meta_attributes" => meta.push(self.nvset(child)?),
                "primitive" | "group" if inner.is_none() => inner = Some(self.resource(child)?),
                _ => self.unknown(element, child),
            }
        }
        let Some(child) = inner else {
            let message = format!(
                "<{}> `{}` contains neither a primitive nor a group",
                element.name,
                element.attrs.id()
            );
            return Err(self.error(element, "empty-clone", message));
        };
        Ok(Clone {
            attrs: element.attrs.clone(),
            master: &*element.name == "master",
            params,
            meta,
            child: child.into(),
        })
    }

    fn bundle(&mut self, element: &'a Element) -> Result<Bundle, Diagnostic> {
        let mut bundle = Bundle {
            attrs: element.attrs.clone(),
            ..Bundle::default()
        };
        let mut container = None;
        for child in &element.children {
            match &*child.name {
                "meta_attributes" => bundle.meta.push(self.nvset(child)?),
                "docker" | "podman" | "rkt" if container.is_none() => {
                    container = Some(child.clone());
                }
                "network" if bundle.network.is_none() => bundle.network = Some(child.clone()),
                "storage" if bundle.storage.is_none() => bundle.storage = Some(child.clone()),
                "primitive" if bundle.primitive.is_none() => {
                    bundle.primitive = Some(self.primitive(child)?);
                }
                _ => self.unknown(element, child),
            }
        }
        let Some(container) = container else {
            let message = format!(
                "bundle `{}` has none of <docker>, <podman> and <rkt>",
                element.attrs.id()
            );
            return Err(self.error(element, "empty-bundle", message));
        };
        bundle.container = container;
        Ok(bundle)
    }

    fn constraint(
        &mut self,
        cib: &mut Cib,
        around: &'a Element,
        element: &'a Element,
    ) -> Result<(), Diagnostic> {
        let (mut rules, mut sets, mut lifetime) = (Vec::new(), Vec::new(), None);
        if !matches!(
            &*element.name,
            "rsc_location" | "rsc_colocation" | "rsc_order" | "rsc_ticket"
        ) {
            self.unknown(around, element);
            return Ok(());
        }
        self.need_id(element)?;
        for child in &element.children {
            match &*child.name {
                "rule" if &*element.name == "rsc_location" => rules.push(self.rule(child, 0)?),
                "resource_set" => {
                    let set = self.resolve_id_ref(child)?;
                    sets.push(ResourceSet {
                        attrs: with_referenced_attrs(&child.attrs, &set.attrs),
                        members: self.refs(set, "resource_ref"),
                    });
                }
                "lifetime" if lifetime.is_none() && &*element.name != "rsc_ticket" => {
                    lifetime = self.lifetime(element, child)?;
                }
                _ => self.unknown(element, child),
            }
        }
        let attrs = element.attrs.clone();
        cib.constraints.push(match &*element.name {
            "rsc_location" => Constraint::Location(Location {
                attrs,
                rules,
                sets,
                lifetime,
            }),
            "rsc_colocation" => Constraint::Colocation(Colocation {
                attrs,
                sets,
                lifetime,
            }),
            "rsc_order" => Constraint::Order(Order {
                attrs,
                sets,
                lifetime,
            }),
            _ => Constraint::Ticket(Ticket { attrs, sets }),
        });
        Ok(())
    }

    fn lifetime(
        &mut self,
        constraint: &Element,
        element: &'a Element,
    ) -> Result<Option<Rule>, Diagnostic> {
        let mut lifetime = None;
        for child in &element.children {
            match &*child.name {
                "rule" if lifetime.is_none() => lifetime = Some(self.rule(child, 0)?),
                _ => self.keep_unknown(Unknown::within(
                    &element.name,
                    constraint.attrs.id(),
                    child.clone(),
                )),
            }
        }
        Ok(lifetime)
    }
}

/// Returns the attributes of an element, plus those of the element it refers to, except for the
/// `id`.
fn with_referenced_attrs(own: &Attrs, content: &Attrs) -> Attrs {
    let mut attrs = own.clone();
    if attrs.get("id-ref").is_some() {
        for (name, value) in content.iter().filter(|(n, _)| *n != "id") {
            if attrs.get(name).is_none() {
                attrs.set(name, value);
            }
        }
    }
    attrs
}

fn index<'a>(element: &'a Element, ids: &mut BTreeMap<(&'a str, &'a str), &'a Element>) {
    if let Some(id) = element.attrs.get("id") {
        ids.entry((&*element.name, id)).or_insert(element);
    }
    for child in &element.children {
        index(child, ids);
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;

    #[test]
    fn id_refs_are_copied_and_unknown_elements_reported() {
        let text = "<cib><configuration><crm_config/><nodes/><resources>
<primitive id='a' class='ocf' type='x'><meta_attributes id='m'><nvpair id='m1' name='priority' value='3'/></meta_attributes></primitive>
<primitive id='b' class='ocf' type='x'><meta_attributes id-ref='m'/><spell id='s'/></primitive>
</resources><constraints/></configuration><status/></cib>";
        let parsed = Cib::parse("cib.xml", text).unwrap();
        assert_eq!(parsed.cib.resources[1].meta()[0].get("priority"), Some("3"));
        let warnings: Vec<_> = parsed.warnings.iter().map(ToString::to_string).collect();
        assert_eq!(
            warnings,
            [
                "cib.xml:3:69: warning: unknown element <spell> in <primitive>; it is kept, but has no effect"
            ]
        );
        let broken = text.replace("id-ref='m'", "id-ref='n'");
        let error = Cib::parse("cib.xml", &broken).unwrap_err();
        assert_eq!(
            error.to_string(),
            "cib.xml:3:40: error: id-ref `n` refers to no element in this file"
        );
    }
}
