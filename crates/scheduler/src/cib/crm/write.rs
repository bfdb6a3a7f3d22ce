//! Formats a configuration in crmsh's syntax, like `crm configure show`.
//!
//! Each statement is checked by parsing it again. If that doesn't yield the same element, the
//! element is written as an `xml` statement instead, so that nothing is lost.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use super::element::{format_pairs, write_operation, write_set, write_sets};
use super::normalize::normalized;
use super::read::load;
use super::words::quoted;
use super::{alert, relation};
use crate::cib::edit::{find, section};
use crate::cib::{
    Attrs, Bundle, Cib, Clone, Element, FencingLevel, Group, Node, NvSet, Primitive, Resource,
};

/// A function that selects one list of option sets in a configuration, such as the resource
/// defaults.
type Sets = fn(&mut Cib) -> &mut Vec<NvSet>;

/// One element of the configuration that is to be written.
struct Fragment {
    /// The element as a crmsh statement; `None` if crmsh has no syntax for it.
    text: Option<String>,
    /// The XML section that contains the element, such as `resources`.
    section: &'static str,
    /// A configuration that contains only this element, for the round-trip check and the XML
    /// fallback.
    alone: Cib,
}

/// Formats a configuration. Elements that crmsh has no syntax for are written as XML.
pub fn write(cib: &Cib) -> String {
    // Collect the ids that elements refer to.
    let xml = cib.to_xml();
    let named = xml.split(" id-ref=\"").skip(1);
    let named: Vec<String> = named
        .filter_map(|rest| rest.split('"').next())
        .map(str::to_owned)
        .collect();
    // The resources in containers that are written as XML. That XML defines them, so they get no
    // statement of their own.
    let mut inside = BTreeSet::new();
    let mut statements = Vec::new();
    for fragment in container_fragments(cib, &named) {
        let text = fragment
            .text
            .clone()
            .filter(|text| fragment.round_trips(text));
        let text = text.unwrap_or_else(|| {
            let ids = fragment.alone.resources.iter().flat_map(Resource::ids);
            inside.extend(ids.map(str::to_owned));
            fragment.xml()
        });
        statements.push(text);
    }
    let single = single_element_fragments(cib, &named).into_iter();
    let single = single.filter(|fragment| {
        let mut ids = fragment
            .alone
            .resources
            .iter()
            .map(|resource| resource.attrs().id());
        !ids.any(|id| inside.contains(id))
    });
    let mut all: Vec<String> = single.map(Fragment::statement).collect();
    all.append(&mut statements);
    all.extend(
        remaining_fragments(cib, &named)
            .into_iter()
            .map(Fragment::statement),
    );
    all.into_iter().map(|statement| statement + "\n").collect()
}

impl Fragment {
    fn new(section: &'static str, text: Option<String>, fill: impl FnOnce(&mut Cib)) -> Self {
        let mut alone = Cib::default();
        fill(&mut alone);
        Self {
            text,
            section,
            alone,
        }
    }

    /// Returns the crmsh statement if it is faithful, and otherwise the `xml` statement.
    fn statement(self) -> String {
        let text = self.text.clone().filter(|text| self.round_trips(text));
        text.unwrap_or_else(|| self.xml())
    }

    /// Returns true if the text can be read back as the same element.
    fn round_trips(&self, text: &str) -> bool {
        let mut expected = self.alone.clone();
        let mut read = Cib::default();
        // The statement of a container only names its members. So both sides get stubs for them,
        // and only the container itself is compared.
        for resource in &mut expected.resources {
            read.resources.extend(members(resource));
        }
        // Only the members must exist beforehand. The statement itself defines the element.
        read.resources.retain(|resource| {
            !self
                .alone
                .resources
                .iter()
                .any(|own| own.attrs().id() == resource.attrs().id())
        });
        if let [level, ..] = &self.alone.fencing_topology[..]
            && let Some(node) = level.attrs.get("target")
        {
            read.nodes.push(Node::new(node));
            expected.nodes.push(Node::new(node));
        }
        load(text, &mut read).is_ok() && normalized(&read) == normalized(&expected)
    }

    fn xml(&self) -> String {
        let xml = section::xml(&self.alone, self.section);
        let whole =
            ["rsc_defaults", "op_defaults", "fencing-topology", "acls"].contains(&self.section);
        let lines: Vec<&str> = if whole {
            xml.lines().collect()
        } else {
            let inner = xml.lines().filter_map(|line| line.strip_prefix("  "));
            inner.collect()
        };
        format!("xml {}", lines.join(" \\\n"))
    }
}

/// Replaces each member of a group, clone or bundle by a stub that only has its id, and returns
/// these stubs.
fn members(resource: &mut Resource) -> Vec<Resource> {
    let bare = |primitive: &Primitive| {
        let mut bare = Primitive::default();
        bare.attrs.set("id", primitive.attrs.id());
        bare
    };
    match resource {
        Resource::Primitive(_) => Vec::new(),
        Resource::Group(group) => {
            group.members = group.members.iter().map(bare).collect();
            group
                .members
                .iter()
                .cloned()
                .map(Resource::Primitive)
                .collect()
        }
        Resource::Clone(clone) => {
            let id = clone.child.attrs().id().to_owned();
            let mut inner = Primitive::default();
            inner.attrs.set("id", &id);
            *clone.child = Resource::Primitive(inner);
            vec![(*clone.child).clone()]
        }
        Resource::Bundle(bundle) => {
            bundle.primitive = bundle.primitive.as_ref().map(bare);
            bundle
                .primitive
                .iter()
                .cloned()
                .map(Resource::Primitive)
                .collect()
        }
    }
}

/// Returns the fragments for nodes, templates and primitives.
fn single_element_fragments(cib: &Cib, named: &[String]) -> Vec<Fragment> {
    let nodes = cib.nodes.iter().map(|entry| {
        let fill = |alone: &mut Cib| alone.nodes.push(entry.clone());
        Fragment::new("nodes", node(entry, named), fill)
    });
    let templates = cib.templates.iter().map(|template| {
        let fill = |alone: &mut Cib| alone.templates.push(template.clone());
        Fragment::new(
            "resources",
            primitive("rsc_template", template, named),
            fill,
        )
    });
    let primitives = find::primitives(cib).into_iter().map(|resource| {
        let fill = |alone: &mut Cib| alone.resources.push(Resource::Primitive(resource.clone()));
        Fragment::new("resources", primitive("primitive", resource, named), fill)
    });
    nodes.chain(templates).chain(primitives).collect()
}

/// Returns the fragments for groups, followed by those for clones and bundles.
fn container_fragments(cib: &Cib, named: &[String]) -> Vec<Fragment> {
    let (mut groups, mut others) = (Vec::new(), Vec::new());
    for resource in &cib.resources {
        let text = match resource {
            Resource::Primitive(_) => continue,
            Resource::Group(it) => group(it, named),
            Resource::Clone(it) => {
                if let Resource::Group(it) = &*it.child {
                    let fill = |alone: &mut Cib| alone.resources.push(Resource::Group(it.clone()));
                    groups.push(Fragment::new("resources", group(it, named), fill));
                }
                clone(it, named)
            }
            Resource::Bundle(it) => bundle(it, named),
        };
        let fill = |alone: &mut Cib| alone.resources.push(resource.clone());
        let fragment = Fragment::new("resources", text, fill);
        let is_group = matches!(resource, Resource::Group(_));
        if is_group { &mut groups } else { &mut others }.push(fragment);
    }
    groups.append(&mut others);
    groups
}

/// Returns the fragments for tags, constraints, fencing levels, options, alerts and access control.
fn remaining_fragments(cib: &Cib, named: &[String]) -> Vec<Fragment> {
    let mut all = Vec::new();
    for tag in &cib.tags {
        let text = format!("tag {} {}", tag.attrs.id(), tag.members.join(" "));
        all.push(Fragment::new("tags", Some(text), |alone| {
            alone.tags.push(tag.clone());
        }));
    }
    for constraint in &cib.constraints {
        let text = relation::write(constraint);
        let fill = |alone: &mut Cib| alone.constraints.push(constraint.clone());
        all.push(Fragment::new("constraints", text, fill));
    }
    if !cib.fencing_topology.is_empty() {
        let fill = |alone: &mut Cib| alone.fencing_topology.clone_from(&cib.fencing_topology);
        all.push(Fragment::new(
            "fencing-topology",
            format_fencing_levels(&cib.fencing_topology),
            fill,
        ));
    }
    let kinds: [(&'static str, &str, &[NvSet], Sets); 3] = [
        ("crm_config", "property", &cib.crm_config, |cib| {
            &mut cib.crm_config
        }),
        ("rsc_defaults", "rsc_defaults", &cib.rsc_defaults, |cib| {
            &mut cib.rsc_defaults
        }),
        ("op_defaults", "op_defaults", &cib.op_defaults, |cib| {
            &mut cib.op_defaults
        }),
    ];
    for (section, word, sets, of) in kinds {
        for set in sets {
            let fill = |alone: &mut Cib| of(alone).push(set.clone());
            all.push(Fragment::new(section, options(word, set, named), fill));
        }
    }
    for alert in cib.alerts.iter().flat_map(|alerts| &alerts.children) {
        let fill = |alone: &mut Cib| {
            alone.alerts = Some(Element {
                name: "alerts".into(),
                attrs: Attrs::default(),
                children: vec![alert.clone()],
            });
        };
        all.push(Fragment::new("alerts", alert::write(alert), fill));
    }
    if cib.acls.is_some() {
        all.push(Fragment::new("acls", None, |alone| {
            alone.acls.clone_from(&cib.acls);
        }));
    }
    all
}

fn node(node: &Node, named: &[String]) -> Option<String> {
    let name = node.attrs.get("uname")?;
    let id = match node.attrs.id() {
        id if id == name => String::new(),
        id => format!(" {id}:"),
    };
    let kind = node.attrs.get("type").map(|kind| format!(":{kind}"));
    let attributes = write_sets("attributes", &node.attributes, named)?;
    let utilization = write_sets("utilization", &node.utilization, named)?;
    Some(format!(
        "node{id} {name}{}{attributes}{utilization}",
        kind.unwrap_or_default()
    ))
}

fn described(attrs: &Attrs) -> String {
    let text = attrs.get("description").map(quoted);
    text.map(|text| format!(" \\\n\tdescription={text}"))
        .unwrap_or_default()
}

fn primitive(kind: &str, primitive: &Primitive, named: &[String]) -> Option<String> {
    let get = |name| primitive.attrs.get(name);
    let agent = match (get("template"), get("class"), get("provider"), get("type")) {
        (Some(template), ..) => format!("@{template}"),
        (None, Some("ocf"), Some("heartbeat"), Some(kind)) => kind.to_owned(),
        (None, Some(class), Some(provider), Some(kind)) => format!("{class}:{provider}:{kind}"),
        (None, Some(class), None, Some(kind)) => format!("{class}:{kind}"),
        _ => return None,
    };
    let mut text = format!(
        "{kind} {} {agent}{}",
        primitive.attrs.id(),
        described(&primitive.attrs)
    );
    text += &write_sets("params", &primitive.params, named)?;
    text += &write_sets("meta", &primitive.meta, named)?;
    text += &write_sets("utilization", &primitive.utilization, named)?;
    if !primitive.operations_attrs.is_empty() {
        let pairs = format_pairs(&primitive.operations_attrs, &[]).replace(' ', " $");
        let _ = write!(text, " \\\n\toperations{pairs}");
    }
    // With an `id-ref`, the model holds a copy of the referenced operations, which must not be
    // written again.
    if primitive.operations_attrs.get("id-ref").is_none() {
        for operation in &primitive.operations {
            text += &write_operation(operation, named)?;
        }
    }
    Some(text)
}

fn group(group: &Group, named: &[String]) -> Option<String> {
    let members = group
        .members
        .iter()
        .map(|member| format!(" {}", member.attrs.id()));
    let mut text = format!(
        "group {}{}",
        group.attrs.id(),
        members.collect::<Vec<_>>().concat()
    );
    text += &described(&group.attrs);
    text += &write_sets("params", &group.params, named)?;
    Some(text + &write_sets("meta", &group.meta, named)?)
}

fn clone(clone: &Clone, named: &[String]) -> Option<String> {
    let kind = if clone.master { "ms" } else { "clone" };
    let mut text = format!("{kind} {} {}", clone.attrs.id(), clone.child.attrs().id());
    text += &described(&clone.attrs);
    text += &write_sets("params", &clone.params, named)?;
    Some(text + &write_sets("meta", &clone.meta, named)?)
}

fn bundle(bundle: &Bundle, named: &[String]) -> Option<String> {
    let mut text = format!("bundle {}", bundle.attrs.id());
    let parts = [
        Some(&bundle.container),
        bundle.network.as_ref(),
        bundle.storage.as_ref(),
    ];
    for part in parts.into_iter().flatten() {
        let _ = write!(
            text,
            " \\\n\t{}{}",
            part.name,
            format_pairs(&part.attrs, &[])
        );
        for child in &part.children {
            let _ = write!(text, " {}{}", child.name, format_pairs(&child.attrs, &[]));
        }
    }
    text += &write_sets("meta", &bundle.meta, named)?;
    if let Some(inner) = &bundle.primitive {
        let _ = write!(text, " \\\n\tprimitive {}", inner.attrs.id());
    }
    Some(text)
}

fn options(kind: &str, set: &NvSet, named: &[String]) -> Option<String> {
    // crmsh doesn't support scores here.
    if set.attrs.get("score").is_some() {
        return None;
    }
    let mut text = format!("{kind} {}:", set.attrs.id());
    let mut alone = set.clone();
    let values = std::mem::take(&mut alone.pairs);
    if alone.rule.is_some() {
        let _ = write!(text, " \\\n\t{}", write_set(&alone, named)?.trim_start());
    }
    for pair in &values {
        let (name, value) = (pair.get("name")?, quoted(pair.get("value")?));
        let _ = write!(text, " \\\n\t{name}={value}");
    }
    Some(text)
}

/// Formats the fencing levels. The syntax has no level numbers, so it is only faithful if each
/// target's levels are numbered from 1.
fn format_fencing_levels(levels: &[FencingLevel]) -> Option<String> {
    let mut text = "fencing_topology".to_owned();
    let mut last = None;
    for FencingLevel { attrs } in levels {
        let get = |name| attrs.get(name);
        let target = match (
            get("target"),
            get("target-pattern"),
            get("target-attribute"),
        ) {
            (Some(node), ..) => format!("{node}:"),
            (None, Some(pattern), _) => format!("pattern:{pattern}"),
            (None, None, Some(name)) => format!("attr:{name}={}", get("target-value")?),
            _ => return None,
        };
        if last.as_ref() != Some(&target) {
            let _ = write!(text, " \\\n\t{target}");
            last = Some(target);
        }
        let _ = write!(text, " {}", get("devices")?);
    }
    Some(text)
}
