//! Prepares the input for placement: the shared configuration and state, without unsupported settings.
//!
//! Placement decides like Pacemaker. Anything that would make it fence a healthy online node, or refuse the whole
//! configuration because of one resource, is removed here.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;

use ringwright_cib::options::{old_name, unsupported};
use ringwright_cib::primitive::{agent, base_id, is_managed_in_vain, meta, primitives};
use ringwright_cib::{
    Attrs, Cib, HistoryEntry, NodeState, NvSet, Operation, Primitive, Resource, Text,
};

use crate::config::intent::expires;
use crate::config::options::{fences, has_fencer, has_leases, watchdog};
use crate::config::stored_cib::StoredCib;
use crate::resource::Agent;
use crate::shared::status::Presence;
use crate::{History, NodeId, NodeStatus, SharedState};

/// A parameter of addresses that hosts send from, which their agent never sees. A running address only gains or loses its lease by a
/// restart, and a changed parameter causes one.
pub(crate) const SOURCE: &str = "ringwright-source";

/// Creates a set with a single pair that takes precedence over all others.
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

/// Removes pairs.
pub(crate) fn drop_pairs(sets: &mut [NvSet], which: impl Fn(&str, &str) -> bool) {
    for set in sets {
        set.pairs.retain(|pair| {
            let (name, value) = (pair.get("name"), pair.get("value"));
            !which(name.unwrap_or(""), value.unwrap_or(""))
        });
    }
}

/// Returns the CIB as passed to placement. `heard` are the nodes on the ring.
pub(crate) fn placement_input(
    shared: &SharedState,
    mut cib: Cib,
    heard: &[NodeId],
    unrunnable: &BTreeMap<String, String>,
) -> Cib {
    let base = &shared.base;
    set_options(base, &mut cib);
    let blocked = stops_without_fencing(shared);
    let leased = if has_leases(base) && fences(base) {
        leased(base)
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
        // Otherwise a failed stop of a deleted resource would block the node for all other resources.
        for state in &mut cib.status.nodes {
            state.history.retain(|history| {
                let id = base_id(&history.id);
                !blocked.contains(id) || base.agent_of(id).is_some()
            });
        }
    }
    unmanage_members(base.document(), &mut cib);
    for_each_primitive(&mut cib, &mut |primitive| {
        defer_fencing(primitive);
        let id = primitive.attrs.id().to_string();
        if blocked.contains(&id) {
            block_stop(primitive);
        }
        if base.dependents().has_source(base.document(), primitive) {
            let set = format!("{SOURCE}-{id}");
            primitive.params.push(single_pair(&set, SOURCE, "true"));
        }
        if leased.contains_key(&id) {
            primitive
                .meta
                .push(single_pair("ringwright-leased", "requires", "quorum"));
        }
    });
    add_unknown_nodes(&mut cib);
    let fences_unseen = startup_fencing(base);
    for state in &mut cib.status.nodes {
        let id = state.attrs.id().parse().ok().map(NodeId);
        let presence = id.and_then(|id| Some(shared.nodes.get(&id)?.presence));
        let is_heard = id.is_some_and(|id| heard.contains(&id));
        if presence == Some(Presence::Unseen) && !is_heard && fences_unseen {
            // It may be running anything, so it has to be fenced.
            state.attrs.set("expected", "member");
        } else if presence != Some(Presence::Lost) {
            continue;
        }
        mark_released(state, &leased);
    }
    cib
}

/// Removes unsupported options, and disables fencing if there is no fence device.
fn set_options(base: &StoredCib, cib: &mut Cib) {
    cib.attrs.remove("have-watchdog");
    if watchdog(base).is_some() {
        cib.attrs.set("have-watchdog", "true");
    }
    let unfenced = fences(base) && !has_fencer(base);
    // The scheduler decides like Pacemaker 2.1.5, which only knows the old names.
    let renamed: BTreeSet<_> = base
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

/// Makes a resource unmanaged if it can't be run. Bundles and remote nodes, which placement would turn into more
/// than one resource, become plain ones.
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

/// Makes all members of unmanaged groups and clones unmanaged. Placement would plan their actions without the orders of the group or clone.
fn unmanage_members(document: &Cib, cib: &mut Cib) {
    let mut members = primitives(document);
    members.retain(|(_, sets)| is_managed_in_vain(document, sets));
    for_each_primitive(cib, &mut |primitive| {
        let id = primitive.attrs.id();
        if members.iter().any(|(member, _)| member.attrs.id() == id) {
            drop_pairs(&mut primitive.meta, |name, _| name == "is-managed");
            let unmanaged = single_pair("ringwright-member", "is-managed", "false");
            primitive.meta.push(unmanaged);
        }
    });
}

/// Lets an online node stop a resource before the node is fenced.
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

/// Returns the resources that a member couldn't stop, and for which it isn't fenced. Its other resources keep running.
fn stops_without_fencing(shared: &SharedState) -> BTreeSet<String> {
    let members = shared.nodes.values();
    let members = members.filter(|node| node.presence == Presence::Member);
    let histories = members.flat_map(|node| &node.resources);
    let spares_all = shared.leaves_too_few();
    let stuck = histories.filter(|(id, history)| {
        history.failed_stop().is_some() && (spares_all || !shared.is_stuck_by(id, history))
    });
    stuck.map(|(id, _)| base_id(id).to_string()).collect()
}

/// Makes a failed stop leave the resource and its node as they are.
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

/// Returns the resources that a lost node holds only until its leases expire, with their agents. They needn't wait for fencing.
fn leased(base: &StoredCib) -> BTreeMap<String, Agent> {
    let cib = base.document();
    let all = primitives(cib).into_iter();
    let leased = all.filter_map(|(primitive, meta_sets)| {
        let agent = agent(cib, primitive)
            .ok()
            .filter(|agent| !agent.is_device())?;
        let free = meta(&meta_sets, "requires").is_none();
        let is_leased = free && expires(base, primitive.attrs.id());
        is_leased.then(|| (primitive.attrs.id().to_string(), agent))
    });
    leased.collect()
}

/// Marks leased resources as stopped on an offline node. It has released them, or will have before another node starts
/// them.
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
fn startup_fencing(base: &StoredCib) -> bool {
    fences(base) && has_fencer(base) && base.setting("startup-fencing").is_on()
}

/// Adds nodes that are configured but unknown. They only vote, or belong to another cluster: they run nothing and are
/// healthy.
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
