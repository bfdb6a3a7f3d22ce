//! Builds warnings for `status` about resource problems that don't stop the cluster.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::shared::SharedState;
use crate::shared::history::Record;
use crate::shared::status::Presence;

/// Returns a warning for each deleted resource that could not be stopped.
pub(crate) fn unstopped_warnings(shared: &SharedState) -> impl Iterator<Item = String> {
    let config = &shared.config;
    let unstopped = shared.failed_stops();
    let mut gone: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (id, node) in unstopped.filter(|(id, _)| config.agent_of(id).is_none()) {
        gone.entry(id).or_default().push(node);
    }
    gone.into_iter().map(|(id, nodes)| {
            let nodes = nodes.join(" ");
            format!(
                "{id} was deleted, but {nodes} could not stop it: it may still run there. Once it is stopped, run `ringwright \
                 resource cleanup {id}`"
            )
        })
}

/// Returns the warnings that agents have given with a successful monitor.
pub(crate) fn monitor_warnings(shared: &SharedState) -> impl Iterator<Item = String> {
    let nodes = shared.nodes.values();
    let members = nodes.filter(|status| status.presence == Presence::Member);
    members.flat_map(|status| {
        status.resources.iter().filter_map(|(id, history)| {
            let has_warning = |record: &&Record| {
                record.interval_ms > 0 && record.code == 0 && !record.reason.is_empty()
            };
            let record = history.records().values().find(has_warning)?;
            Some(format!("{id} on {}: {}", status.name, record.reason))
        })
    })
}
