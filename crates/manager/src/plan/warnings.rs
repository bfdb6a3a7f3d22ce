//! Warnings for operators about problems that don't stop the cluster.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::Manager;
use crate::config::options;
use crate::input::unplugged;
use crate::shared::history::Record;
use crate::shared::status::Presence;
use crate::support::refusals;

impl Manager {
    /// Warnings about the configuration.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = refusals::warnings(&self.shared.base);
        let nodes = self.shared.nodes.values();
        let nodes: Vec<_> = nodes.map(|node| &*node.name).collect();
        warnings.extend(ringwright_cib::check::unknown_hosts(
            self.shared.base.document(),
            &nodes,
        ));
        warnings.extend(self.leave_warning());
        warnings.extend(self.network_warning());
        warnings.extend(self.shared.namesake_warnings());
        warnings.extend(unplugged::warnings(&self.shared));
        warnings.extend(self.storing_warning());
        if options::fences(&self.shared.base) {
            warnings.extend(self.unserved_nodes());
            warnings.extend(self.watchdog_warnings());
            warnings.extend(self.fencing.notes.warnings(&self.shared));
            warnings.extend(self.shared.fatal_stops.warning());
        }
        warnings.extend(self.unstopped_warnings());
        // Members state their stops when a transition ends.
        if self.planning.transition.is_none() {
            warnings.extend(self.shared.abandoned_warnings());
        }
        warnings.extend(self.monitor_warnings());
        let pause = self
            .terms
            .conditions
            .is_patient
            .then_some(self.fencing.late);
        warnings.extend(crate::lease::option::short_lease(
            &self.shared.base,
            self.lease(),
            pause,
        ));
        warnings
    }

    /// Warnings about deleted resources that could not be stopped.
    fn unstopped_warnings(&self) -> impl Iterator<Item = String> {
        let base = &self.shared.base;
        let unstopped = self.shared.unstopped();
        let mut gone: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (id, node) in unstopped.filter(|(id, _)| base.agent_of(id).is_none()) {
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

    /// Warnings that agents gave with successful monitors.
    fn monitor_warnings(&self) -> impl Iterator<Item = String> {
        let nodes = self.shared.nodes.values();
        let members = nodes.filter(|status| status.presence == Presence::Member);
        members.flat_map(|status| {
            status.resources.iter().filter_map(|(id, history)| {
                let has_warning =
                    |it: &&Record| it.interval_ms > 0 && it.code == 0 && !it.reason.is_empty();
                let record = history.records().values().find(has_warning)?;
                Some(format!("{id} on {}: {}", status.name, record.reason))
            })
        })
    }
}
