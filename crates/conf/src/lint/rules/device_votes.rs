//! Lint rule `device-votes`: the votes of the quorum device do not fit its algorithm.

use super::{Check, ClusterConfigs, Findings, Rule, Severity};
use crate::Config;

pub(super) const RULE: Rule = Rule {
    name: "device-votes",
    severity: Severity::Error,
    concerns: "corosync 2.4 and 3 with corosync-qdevice",
    summary: "`votes` of a quorum device that do not match its algorithm",
    explanation: "ffsplit, the default, gives one vote to one half of the cluster: the device and every node must have exactly \
        one vote, otherwise corosync-qdevice does not start. With lms the device has one vote less than all nodes together, so \
        that the last node has a majority with it; this is the default if `votes` is not set.",
    remedy: "with `algorithm: ffsplit` write `votes: 1` in section `device`; with `algorithm: lms` remove `votes`",
    check: Check::Cluster(check),
    fix: None,
};

const ALGORITHM: &str = "quorum.device.net.algorithm";
const VOTES: &str = "quorum.device.votes";

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for (file, config) in cluster.configs() {
        let Some(device) = config.quorum_options().device else {
            continue;
        };
        if !config.uses_votequorum() || config.cmap.text("quorum.device.model") != Some("net") {
            continue;
        }
        if let Some((key, message, help)) = ffsplit_error(config) {
            let message =
                format!("with `algorithm: ffsplit` {message}: corosync-qdevice does not start");
            found.add_at(file, config.span_of(&key), message).help(help);
        }
        let needed = config.votes().saturating_sub(1);
        if config.cmap.text(ALGORITHM) == Some("lms")
            && let Some(votes) = device.votes.filter(|votes| u64::from(*votes) != needed)
        {
            let effect = if u64::from(votes) < needed {
                "the last node loses quorum although it has the device"
            } else {
                "without the device, all nodes together may lose quorum"
            };
            let message = format!(
                "with `algorithm: lms` the quorum device needs {needed} votes and has {votes}: {effect}"
            );
            found
                .add_at(file, config.span_of(VOTES), message)
                .help(format!(
                    "remove `votes` from section `device`: the default is {needed}"
                ));
        }
    }
}

/// Checks that the device and every node have one vote if ffsplit is used. Returns the key, message
/// and suggested fix.
pub(super) fn ffsplit_error(config: &Config) -> Option<(String, String, &'static str)> {
    if config
        .cmap
        .text(ALGORITHM)
        .is_some_and(|name| name != "ffsplit")
    {
        return None;
    }
    let has = match config.quorum_options().device?.votes {
        None => "none is written".into(),
        Some(1) => {
            let node = config.nodes.iter().find(|node| node.votes != 1)?;
            let (name, votes) = (node.label(), node.votes);
            let message = format!("every node needs exactly 1 vote and {name} has {votes}");
            let help = "remove `quorum_votes` from every node";
            return Some((node.path("quorum_votes"), message, help));
        }
        Some(votes) => format!("it has {votes}"),
    };
    let message = format!("the quorum device needs exactly 1 vote and {has}");
    Some((
        VOTES.into(),
        message,
        "write `votes: 1` in section `device`",
    ))
}
