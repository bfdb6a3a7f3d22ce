//! Starts addresses again that a node in maintenance has lost because their leases expired.
//!
//! Networks are interrupted during maintenance, and no other node may start these addresses. So they return to their node, as if they
//! had never left.

use alloc::collections::BTreeMap;

use ringwright_cib::Cib;

use super::cib::{drop_pairs, for_each_primitive, single_pair};
use super::unplugged::ban;
use crate::NodeId;
use crate::config::intent::is_unmanaged;
use crate::resource::Operation;
use crate::shared::SharedState;
use crate::shared::status::Presence;

/// Reason in the history of a resource whose lease expired.
pub(crate) const LEASE_EXPIRED: &str = "the lease expired";

/// Returns unmanaged resources that run nowhere, with the member that lost them, unless another has stopped them since.
fn expired(shared: &SharedState) -> BTreeMap<&str, NodeId> {
    let mut latest: BTreeMap<&str, (u64, bool, NodeId)> = BTreeMap::new();
    let nodes = shared.nodes.iter();
    for (node, status) in nodes.filter(|(_, status)| status.presence == Presence::Member) {
        for (id, history) in &status.resources {
            let Some(last) = history.records().get("last_0") else {
                continue;
            };
            let is_expired = last.reason == LEASE_EXPIRED;
            // Probes change nothing.
            if is_expired || last.operation != Operation::Monitor {
                let latest = latest.entry(id).or_default();
                *latest = (*latest).max((last.changed, !is_expired, *node));
            }
        }
    }
    let is_lost =
        |id: &str, node| is_unmanaged(&shared.base, id) && !shared.is_held_elsewhere(node, id);
    let latest = latest.into_iter();
    latest
        .filter(|(id, (_, is_other, node))| !is_other && is_lost(id, *node))
        .map(|(id, (.., node))| (id, node))
        .collect()
}

/// Lets placement start these resources where they were, and leaves all others in maintenance.
pub(crate) fn resume(shared: &SharedState, cib: &mut Cib) {
    if !shared.base.has_unmanaged() {
        return;
    }
    let expired = expired(shared);
    if expired.is_empty() {
        return;
    }
    let is_whole = shared.base.is_in_maintenance();
    drop_pairs(&mut cib.crm_config, |name, _| name == "maintenance-mode");
    for_each_primitive(cib, &mut |primitive| {
        let is_expired = expired.contains_key(primitive.attrs.id());
        let mut set = |name: &str, value| {
            let id = "ringwright-maintenance";
            primitive.meta.push(single_pair(id, name, value));
        };
        if is_expired {
            set("maintenance", "false");
            set("is-managed", "true");
        } else if is_whole {
            set("maintenance", "true");
        }
    });
    for (id, node) in expired {
        let others = shared.nodes.iter().filter(|(other, _)| **other != node);
        let bans = others.map(|(_, status)| ban(&(id, &status.name)));
        cib.constraints.extend(bans);
    }
}
