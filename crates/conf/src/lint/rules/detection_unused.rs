//! Lint rule `detection-unused`: the file tunes fast failure detection, but its other keys select
//! corosync's timeouts (`patient`).

use ringwright_totem::ring::keys::TIMING_KEYS;

use super::{Check, ClusterConfigs, Findings, Rule, Severity};

pub(super) const RULE: Rule = Rule {
    name: "detection-unused",
    severity: Severity::Warning,
    concerns: "ringwright; corosync ignores the keys",
    summary: "a `detect_` key without effect, because the ring is patient",
    explanation: "A file that sets `token`, `token_coefficient` or `consensus`, says `failure_detection: patient`, or needs no \
        majority for quorum gets exactly corosync's times. Of the keys that tune early detection, only `detect_pulse` has an effect then.",
    remedy: "remove the key; or remove the timers, so that the ring is fast where that is safe",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for (file, config) in cluster.configs() {
        let Some(cause) = config.patient_cause() else {
            continue;
        };
        let names = TIMING_KEYS.iter().map(|key| key.name);
        for name in names.filter(|name| name.starts_with("detect_") && *name != "detect_pulse") {
            let path = format!("totem.{name}");
            if config.cmap.get(&path).is_some() {
                let message = format!("`{name}` has no effect, as the file {cause}");
                found.add_at(file, config.span_of(&path), message);
            }
        }
    }
}
