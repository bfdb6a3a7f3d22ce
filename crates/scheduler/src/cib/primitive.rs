//! Looks up primitives (resources with a single agent) in a configuration, with their agents and
//! inherited meta-attributes.
//!
//! The resource manager and the command line use these helpers for simple questions that don't need
//! the scheduler. Rules aren't evaluated here: the crate `ringwright-scheduler` has the effective
//! meta-attributes.

use alloc::format;
use alloc::string::ToString;
use alloc::vec::Vec;

use crate::cib::agent::{Agent, AgentError};
use crate::cib::value::parse_bool;
use crate::cib::{Cib, NvSet, Primitive, Resource};

/// A primitive with the meta-attribute sets that apply to it: first the primitive's own sets, then
/// its group's sets, then its clone's sets.
pub type WithMeta<'a> = (&'a Primitive, Vec<&'a [NvSet]>);

/// Returns true if a primitive is marked as managed inside an unmanaged group or clone. Pacemaker
/// never starts or stops such a member: its actions wait for the actions of the group or clone.
/// Sets of meta-attributes that have a rule are not considered.
pub fn is_inside_unmanaged_parent(cib: &Cib, sets: &[&[NvSet]]) -> bool {
    let is_unmanaged = |level: usize| {
        let flag = |name| {
            let all = sets[level..].iter().copied().flatten();
            let mut all = all
                .chain(&cib.rsc_defaults)
                .filter(|set| set.rule.is_none());
            all.find_map(|set| set.get(name)).and_then(parse_bool)
        };
        flag("is-managed") == Some(false) || flag("maintenance") == Some(true)
    };
    (1..sets.len()).any(is_unmanaged) && !is_unmanaged(0)
}

/// Returns all primitives, in document order.
pub fn primitives(cib: &Cib) -> Vec<WithMeta<'_>> {
    fn walk<'a>(resource: &'a Resource, above: &[&'a [NvSet]], found: &mut Vec<WithMeta<'a>>) {
        let mut sets = alloc::vec![resource.meta()];
        sets.extend_from_slice(above);
        match resource {
            Resource::Primitive(primitive) => found.push((primitive, sets)),
            Resource::Group(group) => {
                for member in &group.members {
                    let mut own = alloc::vec![member.meta.as_slice()];
                    own.extend_from_slice(&sets);
                    found.push((member, own));
                }
            }
            Resource::Clone(clone) => walk(&clone.child, &sets, found),
            Resource::Bundle(bundle) => {
                let inside = bundle.primitive.iter();
                found.extend(inside.map(|primitive| (primitive, sets.clone())));
            }
        }
    }
    let mut found = Vec::new();
    for resource in &cib.resources {
        walk(resource, &[], &mut found);
    }
    found
}

/// Returns the value of `name` from the first set that has it.
pub fn value<'a>(sets: &'a [NvSet], name: &str) -> Option<&'a str> {
    sets.iter().find_map(|set| set.get(name))
}

/// Returns the innermost value of a meta-attribute, or else its resource default.
pub(crate) fn meta<'a>(cib: &'a Cib, sets: &[&'a [NvSet]], name: &str) -> Option<&'a str> {
    let own = sets.iter().find_map(|sets| value(sets, name));
    own.or_else(|| value(&cib.rsc_defaults, name))
}

/// Returns a primitive's agent, taken from its template if it has one.
///
/// # Errors
///
/// Fails if the template doesn't exist, or if the agent's name is invalid.
pub fn agent(cib: &Cib, primitive: &Primitive) -> Result<Agent, AgentError> {
    let template = primitive.attrs.get("template");
    let template = template.map(|id| {
        let found = cib.templates.iter().find(|t| t.attrs.id() == id);
        found.ok_or_else(|| AgentError::NoTemplate(id.to_string()))
    });
    let template = template.transpose()?;
    let attrs = template.map_or(&primitive.attrs, |template| &template.attrs);
    let get = |name| attrs.get(name).unwrap_or("");
    let text = match attrs.get("provider") {
        Some(provider) => format!("{}:{provider}:{}", get("class"), get("type")),
        None => format!("{}:{}", get("class"), get("type")),
    };
    text.parse()
}

/// Returns a resource's id without the instance number.
#[must_use]
pub fn base_id(id: &str) -> &str {
    id.split(':').next().unwrap_or(id)
}

/// Returns the agent of the primitive `id`; `None` if there is no such primitive, or its agent has
/// no valid name.
#[must_use]
pub fn agent_of(cib: &Cib, id: &str) -> Option<Agent> {
    let mut all = primitives(cib).into_iter();
    let (primitive, _) = all.find(|(primitive, _)| primitive.attrs.id() == base_id(id))?;
    agent(cib, primitive).ok()
}

/// Returns true if any fence device is configured.
pub fn has_device(cib: &Cib) -> bool {
    let mut all = primitives(cib).into_iter();
    all.any(|(primitive, _)| agent(cib, primitive).is_ok_and(|agent| agent.is_device()))
}
