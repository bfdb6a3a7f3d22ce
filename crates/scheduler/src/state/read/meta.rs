//! Computes a resource's effective meta attributes, and parses them.

use alloc::vec::Vec;

use crate::arena::ResourceId;
use crate::cib::value::{parse_bool, parse_ms, parse_score};
use crate::cib::{Attrs, INFINITY, NvSet, Text};
use crate::rule::{RuleContext, Values};
use crate::state::cluster::Cluster;
use crate::state::config::NoQuorumPolicy;
use crate::state::node::Amounts;
use crate::state::resource::{Details, MultipleActive, Nesting, Requires, Resource};
use crate::state::role::Role;
use crate::state::status::ResourceStatus;

/// The class, provider and type of the agent that connects to a remote node.
pub(super) const CONNECTION_AGENT: (&str, Option<&str>, &str) =
    ("ocf", Some("pacemaker"), "remote");

pub(super) fn is_connection_agent(resource: &Resource<'_>) -> bool {
    resource.agent_names() == CONNECTION_AGENT
}

/// Creates a resource without children from the attributes and meta attributes of its element.
pub(super) fn new_resource<'a>(
    cluster: &Cluster<'_>,
    id: Text,
    details: Details<'a>,
    parent: Option<ResourceId>,
    attrs: &Attrs,
    sets: &[NvSet],
) -> Resource<'a> {
    let agent = match &details {
        Details::Primitive(agent) if !agent.class.is_empty() => Some(agent.names()),
        _ => None,
    };
    let context = RuleContext {
        agent,
        ..cluster.rule_context()
    };
    let (explicit_meta, meta) = effective_meta(cluster, &context, parent, attrs, sets);
    let get = |name: &str| meta.get(name).map(|value| &**value);
    let score = |name: &str, default| get(name).map_or(default, parse_score);
    let flag = |name: &str, default| get(name).and_then(parse_bool).unwrap_or(default);
    Resource {
        id,
        parent,
        children: Vec::new(),
        orphan: false,
        unique: parent.is_none_or(|parent| cluster[parent].unique),
        utilization: Amounts::new(),
        nesting: Nesting::default(),
        priority: score("priority", 0),
        stickiness: score("resource-stickiness", 0),
        migration_threshold: match score("migration-threshold", INFINITY) {
            ..0 => cluster.release.negative_threshold(),
            threshold => threshold,
        },
        failure_timeout: get("failure-timeout").and_then(parse_ms).unwrap_or(0) / 1000,
        multiple_active: match get("multiple-active") {
            Some("stop_only") => MultipleActive::StopOnly,
            Some("block") => MultipleActive::Block,
            Some("stop_unexpected") => MultipleActive::StopUnexpected,
            _ => MultipleActive::StopStart,
        },
        requires: requires(cluster, agent, get("requires")),
        critical: flag("critical", true),
        notify: flag("notify", false),
        restarts_with_first: get("restart-type") == Some("restart")
            && !cluster.release.upgrades_to_schema_4(),
        details,
        meta,
        explicit_meta,
    }
}

/// Returns the status of a resource that no history mentions.
pub(super) fn initial_status(cluster: &Cluster<'_>, resource: &Resource<'_>) -> ResourceStatus {
    let flag = |name: &str, default| resource.meta(name).and_then(parse_bool).unwrap_or(default);
    let maintenance = flag("maintenance", false) || cluster.config.maintenance;
    ResourceStatus {
        maintenance,
        managed: flag("is-managed", true) && !maintenance,
        // A connection moves without disturbing the resources on its node.
        may_migrate: flag("allow-migrate", is_connection_agent(resource)),
        role: Role::Stopped,
        ..ResourceStatus::default()
    }
}

/// Returns the explicit meta attributes, and all of them. In order of precedence, they are the
/// resource's own, those set explicitly on its parents, the resource defaults, and the rest of the
/// parent's.
fn effective_meta(
    cluster: &Cluster<'_>,
    context: &RuleContext<'_>,
    parent: Option<ResourceId>,
    attrs: &Attrs,
    sets: &[NvSet],
) -> (Values, Values) {
    let inherit = |values: &mut Values, inherited: &Values| {
        for (name, value) in inherited {
            values.entry(name.clone()).or_insert_with(|| value.clone());
        }
    };
    let mut explicit = Values::new();
    context.merge(&mut explicit, sets, None);
    // Old configurations have these as attributes of the element itself.
    for name in ["is-managed", "priority", "target-role", "maintenance"] {
        if let Some(value) = attrs.text(name) {
            explicit.insert(name.into(), value.clone());
        }
    }
    if let Some(parent) = parent {
        inherit(&mut explicit, &cluster[parent].explicit_meta);
    }
    let mut all = explicit.clone();
    context.merge(&mut all, &cluster.cib.rsc_defaults, None);
    if let Some(parent) = parent {
        inherit(&mut all, &cluster[parent].meta);
    }
    (explicit, all)
}

/// Determines what a resource needs before it starts, from the value of `requires` if it has one.
fn requires(
    cluster: &Cluster<'_>,
    agent: Option<(&str, Option<&str>, &str)>,
    value: Option<&str>,
) -> Requires {
    let config = &cluster.config;
    let is_fence_device = agent.is_some_and(|(class, ..)| class == "stonith");
    match value.map(str::to_ascii_lowercase).as_deref() {
        Some("nothing") => Requires::Nothing,
        Some("fencing") if config.fencing => Requires::Fencing,
        // A device can't wait for the unfencing that it carries out itself.
        Some("unfencing") if config.fencing && !is_fence_device => Requires::Unfencing,
        Some("quorum" | "fencing" | "unfencing") => Requires::Quorum,
        // These must be able to start before a node is fenced: a device to fence it, and a
        // connection to find out that its node needs no fencing.
        _ if is_fence_device || agent == Some(CONNECTION_AGENT) => Requires::Quorum,
        _ if cluster.has_unfencing => Requires::Unfencing,
        _ if config.fencing => Requires::Fencing,
        _ if config.quorum_policy == NoQuorumPolicy::Ignore => Requires::Nothing,
        _ => Requires::Quorum,
    }
}
