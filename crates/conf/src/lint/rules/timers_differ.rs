//! Lint rule `timers-differ`: the files of different nodes have different timeouts or other ring
//! parameters.

use ringwright_totem::ring::keys::{TIMING_KEYS, TimingKey};

use super::{Check, ClusterConfigs, Findings, Rule, Severity, compare};

pub(super) const RULE: Rule = Rule {
    name: "timers-differ",
    severity: Severity::Warning,
    concerns: "corosync 2 and 3, which accept it",
    summary: "files with different timers or ring constants",
    explanation: "The node with the shortest timeout decides: it declares the token lost while the others still wait, so the \
        whole cluster has the short timeout.",
    remedy: "write the same timers into all files, then restart corosync",
    check: Check::Cluster(check),
    fix: None,
};

/// Returns true if `path` is one of the timing keys that this rule compares.
pub(super) fn is_timer(path: &str) -> bool {
    let key = path.strip_prefix("totem.");
    key.is_some_and(|key| TIMING_KEYS.iter().any(|known| known.name == key))
}

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for TimingKey {
        name,
        default,
        zero_is_valid,
        ..
    } in TIMING_KEYS
    {
        let path = format!("totem.{name}");
        let timers = compare::values(cluster, |config| {
            let value = config.cmap.get(&path).map(|entry| entry.value.to_string());
            let value = value.filter(|value| *zero_is_valid || value != "0");
            Some((
                config.span_of(&path),
                value.unwrap_or_else(|| default.to_string()),
            ))
        });
        compare::report_difference(cluster, found, &format!("`{name}`"), timers);
    }
}
