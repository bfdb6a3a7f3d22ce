//! Lint rule `detection-fast`: the file forces fast failure detection, even while clients that
//! fence a paused node are running.

use ringwright_totem::ring::FailureDetection;

use super::{Check, ClusterConfigs, Findings, Rule, Severity};

pub(super) const RULE: Rule = Rule {
    name: "detection-fast",
    severity: Severity::Warning,
    concerns: "ringwright; corosync ignores the key",
    summary: "`failure_detection: fast`, which is unsafe with services, Pacemaker, dlm, sbd or corosync",
    explanation: "A fast ring excludes a host that stands still for a tenth of a second, as a virtual machine does in a snapshot. \
        With floating addresses and leaderships alone, these only move. But Pacemaker fences the host, dlm shuts it out until it is \
        rebooted, and services are restarted. Beside a corosync node, a service may run twice, as that node learns of its exclusion \
        only after its own timeouts. Without the key, the ring is fast only while none of this can happen.",
    remedy: "remove `failure_detection`, and also `token`, `token_coefficient` and `consensus` if the ring should be fast where it is safe",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for (file, config) in cluster.configs() {
        let timing = &config.totem.timing;
        if timing.failure_detection() == FailureDetection::Fast {
            let pause = timing.pause_survived().as_secs_f32();
            let message = format!(
                "a host that pauses for more than {pause:.1} s is excluded, even if Pacemaker then fences it or services restart"
            );
            found.add_at(file, config.span_of("totem.failure_detection"), message);
        }
    }
}
