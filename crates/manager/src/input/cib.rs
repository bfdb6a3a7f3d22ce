//! Prepares the scheduler's input from the shared configuration and status.
//!
//! The scheduler decides like Pacemaker. This module removes everything that would make it fence a
//! healthy online node, or refuse the whole configuration because of one unsupported resource.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;

use ringwright_scheduler::cib::options::{old_name, unsupported};
use ringwright_scheduler::cib::primitive::{
    agent, base_id, is_inside_unmanaged_parent, primitives,
};
use ringwright_scheduler::cib::{
    Attrs, Cib, HistoryEntry, NodeState, NvSet, Operation, Primitive, Resource, Text,
};

use crate::config::intent::is_configured_with_lease;
use crate::config::options::{can_fence, has_leases, is_fencing_enabled, watchdog_timeout};
use crate::config::stored_cib::StoredCib;
use crate::resource::Agent;
use crate::shared::status::Presence;
use crate::{History, NodeId, NodeStatus, SharedState};

/// A parameter that is added to the resources of source addresses, and that their agent never sees.
/// A running address only gains or loses its lease by a restart, and adding or removing a parameter
/// makes the scheduler plan that restart.
pub(crate) const SOURCE_MARKER: &str = "ringwright-source";

/// Creates a set with a single name-value pair that takes precedence over all other sets.
pub(crate) fn single_pair(id: &str, name: &str, value: &str) -> NvSet {
    let mut set = NvSet::default();
    set.attrs.set("id", id);
    set.attrs.set("score", "INFINITY");
    let mut pair = Attrs::default();
    pair.set("id", &format!("{id}-{name}"));
    pair.set("name", name);
    pair.set("value", value);
    set.pairs.push(pair);
    set
}

/// Removes the pairs for whose name and value `which` returns true.
pub(crate) fn drop_pairs(sets: &mut [NvSet], which: impl Fn(&str, &str) -> bool) {
    for set in sets {
        set.pairs.retain(|pair| {
            let (name, value) = (pair.get("name"), pair.get("value"));
            !which(name.unwrap_or(""), value.unwrap_or(""))
        });
    }
}

/// Returns the CIB to pass to the scheduler. `ring_members` are all nodes on the ring, with or
/// without a manager.
pub(crate) fn placement_input(
    shared: &SharedState,
    mut cib: Cib,
    ring_members: &[NodeId],
    unrunnable: &BTreeMap<String, String>,
) -> Cib {
    let config = &shared.config;
    set_options(config, &mut cib);
    let blocked = stops_without_fencing(shared);
    let leased = if has_leases(config) && is_fencing_enabled(config) {
        leased(config)
    } else {
        BTreeMap::new()
    };
    for resource in &mut cib.resources {
        leave_unmanaged(resource, unrunnable);
    }
    drop_pairs(&mut cib.op_defaults, |name, value| {
        name == "on-fail" && value == "fence"
    });
    if !blocked.is_empty() {
        // Otherwise a failed stop of a deleted resource would block the node for all other
        // resources.
        for state in &mut cib.status.nodes {
            state.history.retain(|history| {
                let id = base_id(&history.id);
                !blocked.contains(id) || config.agent_of(id).is_some()
            });
        }
    }
    unmanage_members(config.document(), &mut cib);
    for_each_primitive(&mut cib, &mut |primitive| {
        defer_fencing(primitive);
        let id = primitive.attrs.id().to_string();
        if blocked.contains(&id) {
            block_stop(primitive);
        }
        if config
            .resource_kinds()
            .is_source_address(config.document(), primitive)
        {
            let set = format!("{SOURCE_MARKER}-{id}");
            primitive
                .params
                .push(single_pair(&set, SOURCE_MARKER, "true"));
        }
        // A leased resource needn't wait for fencing, because its lease ends it on a lost node.
        if leased.contains_key(&id) {
            primitive
                .meta
                .push(single_pair("ringwright-leased", "requires", "quorum"));
        }
    });
    add_unknown_nodes(&mut cib);
    super::scores::add_scores(shared, &mut cib);
    let fences_unseen = startup_fencing(config);
    for state in &mut cib.status.nodes {
        let id = state.attrs.id().parse().ok().map(NodeId);
        let presence = id.and_then(|id| Some(shared.nodes.get(&id)?.presence));
        let is_heard = id.is_some_and(|id| ring_members.contains(&id));
        if presence == Some(Presence::Unseen) && !is_heard && fences_unseen {
            // A node that was never seen may be running anything, so it has to be fenced.
            state.attrs.set("expected", "member");
        } else if presence != Some(Presence::Lost) {
            continue;
        }
        mark_released(state, &leased);
    }
    cib
}

/// Removes unsupported options, and disables fencing if there is no fence device.
fn set_options(config: &StoredCib, cib: &mut Cib) {
    cib.attrs.remove("have-watchdog");
    if watchdog_timeout(config).is_some() {
        cib.attrs.set("have-watchdog", "true");
    }
    let unfenced = is_fencing_enabled(config) && !can_fence(config);
    // The scheduler decides like Pacemaker 2.1.5, which only knows the old names.
    let renamed: BTreeSet<_> = config
        .document()
        .crm_config
        .iter()
        .flat_map(|set| &set.pairs)
        .filter_map(|pair| old_name(pair.get("name")?))
        .collect();
    drop_pairs(&mut cib.crm_config, |name, _| renamed.contains(name));
    for pair in cib.crm_config.iter_mut().flat_map(|set| &mut set.pairs) {
        if let Some(old) = pair.get("name").and_then(old_name) {
            pair.set("name", old);
        }
    }
    drop_pairs(&mut cib.crm_config, |name, value| {
        let written = name == "have-watchdog" || unfenced && name == "stonith-enabled";
        written || unsupported(name, value).is_some()
    });
    if unfenced {
        let off = single_pair("ringwright-unfenced", "stonith-enabled", "false");
        cib.crm_config.push(off);
    }
}

/// Calls `edit` for each primitive, including those in groups and clones.
pub(crate) fn for_each_primitive(cib: &mut Cib, edit: &mut dyn FnMut(&mut Primitive)) {
    fn walk(resource: &mut Resource, edit: &mut dyn FnMut(&mut Primitive)) {
        match resource {
            Resource::Primitive(primitive) => edit(primitive),
            Resource::Group(group) => group.members.iter_mut().for_each(edit),
            Resource::Clone(clone) => walk(&mut clone.child, edit),
            Resource::Bundle(_) => {}
        }
    }
    for resource in &mut cib.resources {
        walk(resource, edit);
    }
}

/// Marks a resource as unmanaged if it can't be run. Bundles and remote nodes, which the scheduler
/// would expand into several resources, are replaced by plain primitives.
fn leave_unmanaged(resource: &mut Resource, unrunnable: &BTreeMap<String, String>) {
    let unmanage = |primitive: &mut Primitive| {
        if !unrunnable.contains_key(primitive.attrs.id()) {
            return;
        }
        if primitive.attrs.get("type") == Some("remote") {
            primitive.attrs.set("type", "remote (not supported)");
        }
        drop_pairs(&mut primitive.meta, |name, value| {
            name == "remote-node" || value == "unfencing"
        });
        primitive.operations.clear();
        primitive
            .meta
            .push(single_pair("ringwright-still", "is-managed", "false"));
    };
    match resource {
        Resource::Primitive(primitive) => unmanage(primitive),
        Resource::Group(group) => group.members.iter_mut().for_each(unmanage),
        Resource::Clone(clone) => leave_unmanaged(&mut clone.child, unrunnable),
        Resource::Bundle(bundle) => {
            let mut plain = Primitive::default();
            let technology = bundle.container.name.to_string();
            let attributes = [
                ("id", bundle.attrs.id()),
                ("class", "bundle"),
                ("type", &technology),
            ];
            for (name, value) in attributes {
                plain.attrs.set(name, value);
            }
            unmanage(&mut plain);
            *resource = Resource::Primitive(plain);
        }
    }
}

/// Marks all members of unmanaged groups and clones as unmanaged. The scheduler would otherwise
/// plan their actions without the ordering that the group or clone implies.
fn unmanage_members(document: &Cib, cib: &mut Cib) {
    let mut members = primitives(document);
    members.retain(|(_, sets)| is_inside_unmanaged_parent(document, sets));
    for_each_primitive(cib, &mut |primitive| {
        let id = primitive.attrs.id();
        if members.iter().any(|(member, _)| member.attrs.id() == id) {
            drop_pairs(&mut primitive.meta, |name, _| name == "is-managed");
            let unmanaged = single_pair("ringwright-member", "is-managed", "false");
            primitive.meta.push(unmanaged);
        }
    });
}

/// Removes `on-fail=fence` from all operations except `stop`, so that an online node first tries to
/// stop the resource, and is only fenced if that fails.
fn defer_fencing(primitive: &mut Primitive) {
    for op in &mut primitive.operations {
        if op.attrs.get("name") == Some("stop") {
            continue;
        }
        if op.attrs.get("on-fail") == Some("fence") {
            op.attrs.remove("on-fail");
        }
        drop_pairs(&mut op.meta, |name, value| {
            name == "on-fail" && value == "fence"
        });
    }
}

/// Returns the resources that a member couldn't stop, but for which the member isn't fenced. The
/// member's other resources keep running.
fn stops_without_fencing(shared: &SharedState) -> BTreeSet<String> {
    let members = shared.nodes.values();
    let members = members.filter(|node| node.presence == Presence::Member);
    let histories = members.flat_map(|node| &node.resources);
    let spares_all = shared.leaves_too_few();
    let stuck = histories.filter(|(id, history)| {
        history.failed_stop().is_some()
            && (spares_all || !shared.stop_justifies_fencing(id, history))
    });
    stuck.map(|(id, _)| base_id(id).to_string()).collect()
}

/// Sets `on-fail=block` on the stop operation, so that a failed stop leaves the resource and its
/// node as they are.
fn block_stop(primitive: &mut Primitive) {
    let ops = &mut primitive.operations;
    let stop = ops
        .iter()
        .position(|op| op.attrs.get("name") == Some("stop"));
    let place = stop.unwrap_or_else(|| {
        ops.push(Operation::new("stop", "0"));
        ops.len() - 1
    });
    ops[place].attrs.set("on-fail", "block");
}

/// Returns the resources that a lost node holds only until its leases expire, with their agents.
/// They needn't wait for fencing.
fn leased(config: &StoredCib) -> BTreeMap<String, Agent> {
    let cib = config.document();
    let all = primitives(cib).into_iter();
    let leased = all.filter_map(|(primitive, _)| {
        let agent = agent(cib, primitive)
            .ok()
            .filter(|agent| !agent.is_device())?;
        let free = !config.primitive(primitive.attrs.id())?.has_requires;
        let is_leased = free && is_configured_with_lease(config, primitive.attrs.id());
        is_leased.then(|| (primitive.attrs.id().to_string(), agent))
    });
    leased.collect()
}

/// Marks the leased resources as stopped on an offline node. The node has released them, or will
/// have done so before another node starts them.
fn mark_released(state: &mut NodeState, leased: &BTreeMap<String, Agent>) {
    state
        .history
        .retain(|history| !leased.contains_key(base_id(&history.id)));
    for (id, agent) in leased {
        let mut stop = HistoryEntry::completed("stop", 0, 0);
        stop.id = Text::from(format!("{id}_last_0"));
        stop.call_id = 1;
        let mut stopped = History::new(agent.clone()).resource(id);
        Arc::make_mut(&mut stopped).ops.push(stop);
        state.history.push(stopped);
    }
}

/// Returns true if nodes that were never seen should be fenced.
fn startup_fencing(config: &StoredCib) -> bool {
    is_fencing_enabled(config) && can_fence(config) && config.setting("startup-fencing").is_on()
}

/// Adds a status for nodes that are in the configuration but unknown to the members. Such nodes
/// only vote, or belong to another cluster, so they count as cleanly stopped.
fn add_unknown_nodes(cib: &mut Cib) {
    for node in &cib.nodes {
        let id = node.attrs.id();
        let is_known = cib.status.nodes.iter().any(|state| state.attrs.id() == id);
        let own = matches!(node.attrs.get("type"), None | Some("member" | "normal"));
        if is_known || !own {
            continue;
        }
        let unknown = NodeStatus {
            presence: Presence::Left,
            ..NodeStatus::new(node.attrs.get("uname").unwrap_or(""), 0)
        };
        let mut state = unknown.state(NodeId(0));
        state.attrs.set("id", id);
        cib.status.nodes.push(state);
    }
}
