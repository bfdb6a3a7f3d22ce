//! The rules for reloading the configuration of a running node.
//!
//! Some keys can't change while a node runs. [`Config::apply_reload`] keeps their old values and
//! lists them, and [`Config::check_addresses`] rejects a file that moves a node to another address
//! or id. The daemon calls both on a reload.

use std::collections::BTreeSet;

use crate::diagnostic::Report;
use crate::{Cmap, Config, InvalidConfig, Parsed, QUORUM_CONFLICT, Span};

/// A key that only takes effect on restart, and a function that returns its value for comparison.
type RestartOnly = (&'static str, fn(&Config) -> String);

macro_rules! restart_only {
    ($config:ident: $($path:literal => $value:expr),* $(,)?) => {
        &[$(($path, |$config| format!("{:?}", $value))),*]
    };
}

/// Keys that keep their old value until the daemon restarts. corosync 3.1.7 treats the same keys in
/// this way. We add `clear_node_high_bit`, because it changes node ids, and the keys for logging
/// and the state directory.
const RESTART_ONLY: &[RestartOnly] = restart_only! { config:
    "totem.transport" => config.totem.transport,
    "totem.cluster_name" => config.totem.cluster_name,
    "totem.ip_version" => config.totem.ip_version,
    "totem.netmtu" => config.totem.netmtu,
    "totem.clear_node_high_bit" => config.totem.clear_node_high_bit,
    "totem.interface.0.mcastport" => config.port(0),
    "totem.interface.1.mcastport" => config.port(1),
    "totem.interface.2.mcastport" => config.port(2),
    "totem.interface.3.mcastport" => config.port(3),
    "totem.interface.4.mcastport" => config.port(4),
    "totem.interface.5.mcastport" => config.port(5),
    "totem.interface.6.mcastport" => config.port(6),
    "totem.interface.7.mcastport" => config.port(7),
    "totem.interface.0.mcastaddr" => config.totem.interface.mcastaddr,
    "totem.interface.0.broadcast" => config.totem.interface.broadcast,
    "totem.interface.0.ttl" => config.totem.interface.ttl,
    "quorum.provider" => config.quorum.provider,
    "quorum.two_node_semantics" => config.quorum.options.two_node_semantics,
    "quorum.wait_for_all" => config.quorum.options.wait_for_all,
    "quorum.auto_tie_breaker" => config.quorum.options.auto_tie_breaker,
    "quorum.auto_tie_breaker_node" => config.quorum.options.auto_tie_breaker_node,
    "quorum.last_man_standing" => config.quorum.options.last_man_standing,
    "quorum.last_man_standing_window" => config.quorum.options.last_man_standing_window,
    "logging.to_stderr" => config.logging.to_stderr,
    "logging.to_logfile" => config.logging.to_logfile,
    "logging.logfile" => config.logging.logfile,
    "logging.timestamp" => config.logging.timestamp,
    "resources.watchdog_device" => config.cmap.text("resources.watchdog_device"),
    "resources.watchdog_timeout" => config.cmap.u32("resources.watchdog_timeout"),
    "system.state_dir" => config.state_dir,
    "system.sched_rr" => config.cmap.text("system.sched_rr"),
    "system.priority" => config.cmap.text("system.priority"),
};

impl Parsed {
    /// Returns the configuration for a node that is already running. Unlike at startup, conflicting
    /// votequorum options are accepted: votequorum resolves the conflict and reports how.
    ///
    /// # Errors
    ///
    /// Fails if the file has any other error.
    pub fn accepted_for_reload(mut self) -> Result<Config, InvalidConfig> {
        self.diagnostics
            .retain(|found| found.code != QUORUM_CONFLICT);
        self.accepted()
    }
}

impl Config {
    /// Merges the reloaded file `new` into the running configuration `self`.
    ///
    /// Returns the configuration that is now in effect, and the changed keys that only take effect
    /// after a restart, with their locations in the new file. The caller must
    /// [resolve](Config::resolve) the host names of the result again.
    #[must_use]
    pub fn apply_reload(&self, new: &Self) -> (Self, Vec<(&'static str, Span)>) {
        let (mut merged, mut needs_restart) = (new.clone(), Vec::new());
        for (path, value) in RESTART_ONLY {
            // Compare with the merged configuration, not with `new`: a value may be derived from a
            // key that an earlier iteration has restored. For example, the multicast group is
            // derived from the cluster name.
            if value(self) != value(&merged) {
                needs_restart.push((*path, new.span_of(path)));
                restore_entry(&self.cmap, path, &mut merged.cmap);
                merged = Self::read(&new.file, merged.cmap);
            }
        }
        let renamed = new.nodes.iter().find(|node| {
            let mut old = self.nodes.iter();
            old.any(|old| old.id == node.id && old.name != node.name)
        });
        needs_restart
            .extend(renamed.map(|node| ("nodelist.node.name", new.span_of(&node.path("name")))));
        (merged, needs_restart)
    }

    /// Returns the keys of `quorum.device` that the reloaded file `new` adds, changes or removes,
    /// and for which `corosync-qdevice` has to be restarted. Version 3.0.3 reads only the section
    /// `heuristics` again.
    #[must_use]
    pub fn device_keys_changed<'a>(&'a self, new: &'a Self) -> Vec<&'a str> {
        let value = |config: &'a Self, key| config.cmap.get(key).map(|entry| &entry.value);
        let keys = self.cmap.iter().chain(new.cmap.iter()).map(|(key, _)| key);
        let changed: BTreeSet<&str> = keys
            .filter(|key| key.starts_with("quorum.device."))
            .filter(|key| !key.starts_with("quorum.device.heuristics."))
            .filter(|key| value(self, key) != value(new, key))
            .collect();
        changed.into_iter().collect()
    }

    /// Checks that the reloaded configuration `new` changes neither the address nor the id of a
    /// listed node. Both configurations must be [resolved](Config::resolve).
    ///
    /// # Errors
    ///
    /// Fails if a node keeps its id but has another address (corosync rejects this too), or keeps
    /// its address but has another id. To make such a change, the operator removes the node from
    /// the nodelist, reloads, and adds it again.
    pub fn check_addresses(&self, new: &Self) -> Result<(), InvalidConfig> {
        let mut report = Report::new(&new.file);
        for node in &new.nodes {
            let before = self.nodes.iter().find(|old| old.id == node.id);
            let before = before.and_then(|old| old.address);
            if let (Some(id), Some(old), Some(address)) = (node.id, before, node.address)
                && old != address
            {
                let place = new.span_of(&node.path("ring0_addr"));
                let message =
                    format!("node {id} cannot move from {old} to {address} while it is listed");
                report
                    .error("address-changed", place, message)
                    .help("remove it from the nodelist, reload, and add it again");
            }
        }
        for node in &new.nodes {
            let before = self.nodes.iter().find(|old| old.address == node.address);
            if let (Some(id), Some(old), Some(address)) =
                (node.id, before.and_then(|old| old.id), node.address)
                && old != id
            {
                let place = new.span_of(&node.path("nodeid"));
                let message = format!(
                    "the node at {address} cannot change its id from {old} to {id} while it runs"
                );
                report
                    .error("nodeid-changed", place, message)
                    .help("remove it from the nodelist, reload, and add it again");
            }
        }
        let diagnostics = report.finish();
        if diagnostics.is_empty() {
            Ok(())
        } else {
            Err(InvalidConfig { diagnostics })
        }
    }
}

/// Replaces the new entry with the old one, or removes it if there was none.
fn restore_entry(old: &Cmap, path: &str, new: &mut Cmap) {
    match old.get(path) {
        Some(entry) => new.insert(path.into(), entry.clone()),
        None => new.remove(path),
    }
}
