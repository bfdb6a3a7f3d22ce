//! Checks the ids in a configuration, and generates an id for each element that has no id.
//!
//! `CibBuilder::build` calls [`assign`], because the XML schema requires a unique id on nearly
//! every element.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use super::{
    Cib, Constraint, Expression, NvSet, Operation, Primitive, Resource, ResourceSet, Rule,
};
use crate::cib::xml::Attrs;

/// Why a cluster information base could not be built.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum BuildError {
    /// The id is not valid in XML: it must start with a letter or `_`, and consist of letters,
    /// digits, `-`, `_` and `.`.
    #[error("`{0}` is not a valid XML id")]
    InvalidId(String),
    /// Two elements have the same id.
    #[error("the id `{0}` is used twice")]
    DuplicateId(String),
    /// A constraint, a tag or a history refers to a resource that does not exist.
    #[error("there is no resource `{0}`")]
    UnknownResource(String),
    /// A constraint, a state or a history refers to a node that does not exist.
    #[error("there is no node `{0}`")]
    UnknownNode(String),
    /// The agent of this resource is not written as `CLASS:TYPE` or `CLASS:PROVIDER:TYPE`.
    #[error("the agent of `{0}` is not CLASS:TYPE or CLASS:PROVIDER:TYPE")]
    InvalidAgent(String),
}

/// Assigns an id to every element of the configuration and the transient attributes that lacks one,
/// and checks existing ids.
pub(super) fn assign(cib: &mut Cib) -> Result<(), BuildError> {
    let mut ids = Ids::default();
    ids.collect(cib)?;
    ids.sets(&mut cib.crm_config, "cib-bootstrap-options", "");
    ids.sets(&mut cib.rsc_defaults, "rsc_defaults", "");
    ids.sets(&mut cib.op_defaults, "op_defaults", "");
    for node in &mut cib.nodes {
        let owner = format!("nodes-{}", node.attrs.id());
        ids.sets(&mut node.attributes, &owner, "");
        ids.sets(&mut node.utilization, &owner, "-utilization");
    }
    for template in &mut cib.templates {
        ids.primitive(template);
    }
    for resource in &mut cib.resources {
        ids.resource(resource);
    }
    for constraint in &mut cib.constraints {
        ids.constraint(constraint);
    }
    for level in &mut cib.fencing_topology {
        ids.assign_id(&mut level.attrs, "fencing-level");
    }
    for state in &mut cib.status.nodes {
        let owner = format!("status-{}", state.attrs.id());
        ids.sets(&mut state.transient, &owner, "");
    }
    Ok(())
}

pub(super) fn unprintable<'a>(cib: &'a Cib) -> Vec<&'a str> {
    let mut found = Vec::new();
    let mut visit = |attrs: &'a Attrs| {
        let names = ["id", "uname"]
            .into_iter()
            .filter_map(|name| attrs.get(name));
        found.extend(names.filter(|name| name.contains(char::is_control)));
    };
    for_each(cib, &mut visit);
    cib.nodes.iter().for_each(|node| visit(&node.attrs));
    found
}

pub(super) fn duplicates(cib: &Cib) -> BTreeSet<&str> {
    let (mut seen, mut twice) = (BTreeSet::new(), BTreeSet::new());
    for_each(cib, &mut |attrs| {
        if !attrs.id().is_empty() && !seen.insert(attrs.id()) {
            twice.insert(attrs.id());
        }
    });
    twice
}

/// Calls `visit` with the attributes of every resource, template, constraint and tag.
fn for_each<'a>(cib: &'a Cib, visit: &mut dyn FnMut(&'a Attrs)) {
    cib.resources
        .iter()
        .for_each(|resource| resource.visit(&mut *visit));
    cib.templates
        .iter()
        .for_each(|template| visit(&template.attrs));
    cib.constraints
        .iter()
        .for_each(|constraint| visit(constraint.attrs()));
    cib.tags.iter().for_each(|tag| visit(&tag.attrs));
}

/// The state of assigning ids.
#[derive(Default)]
struct Ids {
    /// All ids that are taken.
    used: BTreeSet<String>,
}

impl Ids {
    /// Collects existing ids.
    fn collect(&mut self, cib: &Cib) -> Result<(), BuildError> {
        let mut wrong = None;
        let mut take = |attrs: &Attrs| {
            let id = attrs.id();
            if !is_valid_id(id) {
                wrong.get_or_insert(BuildError::InvalidId(id.to_string()));
            } else if !self.used.insert(id.to_string()) {
                wrong.get_or_insert(BuildError::DuplicateId(id.to_string()));
            }
        };
        for resource in &cib.resources {
            resource.visit(&mut take);
        }
        cib.templates.iter().for_each(|t| take(&t.attrs));
        cib.tags.iter().for_each(|t| take(&t.attrs));
        let constraints = cib.constraints.iter().map(Constraint::attrs);
        constraints
            .filter(|a| a.get("id").is_some())
            .for_each(&mut take);
        match wrong {
            Some(error) => Err(error),
            None => check_agents(cib),
        }
    }

    /// Reserves and returns the id `preferred`, with invalid characters replaced and a number
    /// appended if it is taken.
    fn unique_id(&mut self, preferred: &str) -> String {
        let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
        let preferred = preferred.replace(|c| !allowed(c), "_");
        let mut id = preferred.clone();
        let mut number = 2;
        while !self.used.insert(id.clone()) {
            id = format!("{preferred}-{number}");
            number += 1;
        }
        id
    }

    fn assign_id(&mut self, attrs: &mut Attrs, preferred: &str) {
        if attrs.get("id").is_none() && attrs.get("id-ref").is_none() {
            attrs.insert_first("id", &self.unique_id(preferred));
        }
    }

    fn sets(&mut self, sets: &mut [NvSet], owner: &str, suffix: &str) {
        for set in sets {
            self.assign_id(&mut set.attrs, &format!("{owner}{suffix}"));
            let id = set.attrs.id().to_string();
            if let Some(rule) = &mut set.rule {
                self.rule(rule, &id);
            }
            for pair in &mut set.pairs {
                let preferred = format!("{id}-{}", pair.get("name").unwrap_or("nvpair"));
                self.assign_id(pair, &preferred);
            }
        }
    }

    fn rule(&mut self, rule: &mut Rule, owner: &str) {
        self.assign_id(&mut rule.attrs, &format!("{owner}-rule"));
        let id = rule.attrs.id().to_string();
        let preferred = format!("{id}-expression");
        for expression in &mut rule.expressions {
            match expression {
                Expression::Rule(inner) => self.rule(inner, &id),
                Expression::Attribute(attrs)
                | Expression::Resource(attrs)
                | Expression::Operation(attrs) => self.assign_id(attrs, &preferred),
                Expression::Date(date) => {
                    self.assign_id(&mut date.attrs, &preferred);
                    let parts = [&mut date.duration, &mut date.spec];
                    for part in parts.into_iter().flatten() {
                        self.assign_id(part, &preferred);
                    }
                }
            }
        }
    }

    fn resource(&mut self, resource: &mut Resource) {
        let owner = resource.attrs().id().to_string();
        match resource {
            Resource::Primitive(p) => self.primitive(p),
            Resource::Group(group) => {
                self.sets(&mut group.meta, &owner, "-meta");
                self.sets(&mut group.params, &owner, "-params");
                group.members.iter_mut().for_each(|p| self.primitive(p));
            }
            Resource::Clone(inner) => {
                self.sets(&mut inner.meta, &owner, "-meta");
                self.sets(&mut inner.params, &owner, "-params");
                self.resource(&mut inner.child);
            }
            Resource::Bundle(bundle) => {
                self.sets(&mut bundle.meta, &owner, "-meta");
                bundle.primitive.iter_mut().for_each(|p| self.primitive(p));
            }
        }
    }

    fn primitive(&mut self, primitive: &mut Primitive) {
        let owner = primitive.attrs.id().to_string();
        self.sets(&mut primitive.meta, &owner, "-meta");
        self.sets(&mut primitive.params, &owner, "-params");
        self.sets(&mut primitive.utilization, &owner, "-utilization");
        for op in &mut primitive.operations {
            self.operation(op, &owner);
        }
    }

    fn operation(&mut self, op: &mut Operation, owner: &str) {
        let part = |name| op.attrs.get(name).unwrap_or("0").to_string();
        let preferred = format!("{owner}-{}-{}", part("name"), part("interval"));
        self.assign_id(&mut op.attrs, &preferred);
        let id = op.attrs.id().to_string();
        self.sets(&mut op.meta, &id, "-meta");
        self.sets(&mut op.params, &id, "-params");
    }

    fn constraint(&mut self, constraint: &mut Constraint) {
        let (kind, attrs, sets): (_, _, &mut [ResourceSet]) = match constraint {
            Constraint::Location(c) => ("location", &mut c.attrs, &mut c.sets),
            Constraint::Colocation(c) => ("colocation", &mut c.attrs, &mut c.sets),
            Constraint::Order(c) => ("order", &mut c.attrs, &mut c.sets),
            Constraint::Ticket(c) => ("ticket", &mut c.attrs, &mut c.sets),
        };
        let about = ["rsc", "first"].iter().find_map(|name| attrs.get(name));
        let preferred = format!("{kind}-{}", about.unwrap_or("set"));
        self.assign_id(attrs, &preferred);
        let id = attrs.id().to_string();
        for set in sets {
            self.assign_id(&mut set.attrs, &format!("{id}-set"));
        }
        if let Constraint::Location(location) = constraint {
            for rule in &mut location.rules {
                self.rule(rule, &id);
            }
        }
    }
}

/// Returns true for an ASCII `NCName` as defined by XML Schema.
fn is_valid_id(id: &str) -> bool {
    let starts = id.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_');
    starts
        && id
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'))
}

/// Checks that every primitive has an agent or a template.
fn check_agents(cib: &Cib) -> Result<(), BuildError> {
    let mut wrong = None;
    for resource in &cib.resources {
        resource.visit_primitives(&mut |p| {
            let has = |name| p.attrs.get(name).is_some_and(|v| !v.is_empty());
            if !(has("template") || has("class") && has("type")) {
                wrong.get_or_insert(p.attrs.id().to_string());
            }
        });
    }
    wrong.map_or(Ok(()), |id| Err(BuildError::InvalidAgent(id)))
}
