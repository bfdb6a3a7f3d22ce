//! Expands a configured ticket constraint, which may have resource sets or tags, into one
//! requirement per resource.

use alloc::vec::Vec;

use super::colocation::role_of;
use super::names::Names;
use crate::arena::ResourceId;
use crate::cib;
use crate::state::Role;

/// A ticket that a resource needs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ticket<'c> {
    pub(crate) name: &'c str,
    pub(crate) resource: ResourceId,
    /// The role that needs the ticket; `Unknown` for all roles.
    pub(crate) role: Role,
    pub(crate) policy: LossPolicy,
}

/// What happens to a running resource whose ticket is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LossPolicy {
    Stop,
    Demote,
    /// Fence the nodes on which the resource runs.
    Fence,
    /// Leave the resource as it is, and no longer manage it.
    Freeze,
}

pub(super) fn expand<'c>(names: Names<'_>, element: &'c cib::Ticket) -> Vec<Ticket<'c>> {
    let attrs = &element.attrs;
    let Some(name) = attrs.get("ticket") else {
        return Vec::new();
    };
    let policy = attrs.get("loss-policy").map(str::to_ascii_lowercase);
    let tickets = |resources: Vec<ResourceId>, role: Option<&str>| {
        let role = role_of(role);
        let policy = match policy.as_deref() {
            Some("fence") if names.cluster.config.fencing => LossPolicy::Fence,
            Some("freeze") => LossPolicy::Freeze,
            Some("demote") => LossPolicy::Demote,
            // By default, a resource only gives up the role that needs the ticket.
            None if role == Role::Promoted => LossPolicy::Demote,
            _ => LossPolicy::Stop,
        };
        resources.into_iter().map(move |resource| Ticket {
            name,
            resource,
            role,
            policy,
        })
    };
    if element.sets.is_empty() {
        let resources = names.resources(attrs.get("rsc").unwrap_or(""));
        return tickets(resources, attrs.get("rsc-role")).collect();
    }
    let sets = element.sets.iter();
    sets.flat_map(|set| tickets(names.members(set), set.attrs.get("role")))
        .collect()
}
