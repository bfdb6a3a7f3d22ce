//! Lint rule `device-refused`: the settings of the quorum device are incomplete or invalid, so that
//! corosync-qdevice does not start.

use super::device_votes::ffsplit_error;
use super::{Check, ClusterConfigs, Findings, Rule, Severity};
use crate::Config;

pub(super) const RULE: Rule = Rule {
    name: "device-refused",
    severity: Severity::Error,
    concerns: "corosync 2.4 and 3 with corosync-qdevice",
    summary: "a quorum device with which corosync-qdevice does not start",
    explanation: "corosync starts and expects the device's votes; corosync-qdevice reads its own keys later, and exits if one is \
        missing or invalid. These votes are then missing, and the nodes lose quorum sooner than without a device.",
    remedy: "complete the section `device`, or remove it: corosync-qdevice(8) has an example",
    check: Check::Cluster(check),
    fix: None,
};

const ALGORITHMS: &[&str] = &["ffsplit", "lms", "2nodelms"];

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for (file, config) in cluster.configs() {
        if config.quorum_options().device.is_none() || !config.uses_votequorum() {
            continue;
        }
        if let Some((key, message, help)) = first_error(config) {
            let message =
                format!("{message}: corosync-qdevice does not start, and its votes are missing");
            found.add_at(file, config.span_of(key), message).help(help);
        }
    }
}

/// Returns true if corosync-qdevice accepts the configuration of the quorum device.
#[must_use]
pub fn device_starts(config: &Config) -> bool {
    first_error(config).is_none() && ffsplit_error(config).is_none()
}

/// Returns the first error with which corosync-qdevice 3.0.3 exits: key, message and suggested fix.
fn first_error(config: &Config) -> Option<(&'static str, String, &'static str)> {
    let text = |key| config.cmap.text(key);
    let model = text("quorum.device.model").unwrap_or_default();
    if model != "net" {
        let message = format!("there is no quorum device with `model: {model}`");
        return Some(("quorum.device.model", message, "write `model: net`"));
    }
    if text("quorum.device.net.host").is_none() {
        let message = "the quorum device has no `host`".into();
        let help = "write `host: NAME` in section `net` of the device: the machine where corosync-qnetd runs";
        return Some(("quorum.device.net.host", message, help));
    }
    if text("totem.cluster_name").is_none() {
        let message = "a quorum device needs a `cluster_name`".into();
        return Some((
            "totem",
            message,
            "write `cluster_name: NAME` in section `totem`",
        ));
    }
    let key = "quorum.device.net.algorithm";
    if let Some(algorithm) = text(key).filter(|text| !ALGORITHMS.contains(text)) {
        let message = format!("the quorum device does not support `algorithm: {algorithm}`");
        return Some((
            key,
            message,
            "write `algorithm: ffsplit` or `algorithm: lms`",
        ));
    }
    let key = "quorum.device.net.tie_breaker";
    let is_id = |text: &str| text.parse::<u32>().is_ok_and(|id| id != 0);
    let wrong = text(key).filter(|text| !["lowest", "highest"].contains(text) && !is_id(text))?;
    let message = format!("`tie_breaker: {wrong}` is not a node");
    Some((key, message, "write `lowest`, `highest` or a node's id"))
}
