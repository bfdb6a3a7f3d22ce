//! Lint rule `token-short`: the token timeout is so short that an ordinary pause of a host breaks
//! the ring.

use super::{Check, ClusterConfigs, Findings, Rule, Severity};
use crate::Transport;

pub(super) const RULE: Rule = Rule {
    name: "token-short",
    severity: Severity::Warning,
    concerns: "corosync 2 and 3",
    summary: "a token timeout below 3 s",
    explanation: "Everything that stops a node for longer than the token timeout leads to a new ring, and after 2.2 times that, \
        the other nodes continue without it: a snapshot or migration of a virtual machine, an overloaded host, a slow disk for \
        the logs. corosync 2's default of 1 s was too short for many clusters; corosync 3's is 3 s, plus 650 ms for each node \
        beyond two.",
    remedy: "remove `token`, or write at least `token: 3000`, on every node, and restart",
    check: Check::Cluster(check),
    fix: None,
};

/// corosync 3's default for two nodes.
const TOKEN_MIN_MS: u128 = 3000;

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for (file, config) in cluster.configs() {
        let written = config
            .totem
            .timing_keys
            .token
            .is_some_and(|token| token != 0);
        let token = match cluster.version() {
            Some(version) if !written => version.token_default_ms(config.nodes.len()).into(),
            _ => config.totem.timing.token().as_millis(),
        };
        if token < TOKEN_MIN_MS {
            let mut message =
                format!("a pause of {token} ms makes the other nodes form a new ring");
            // By default, the ping timeout is half the token timeout, and corosync 3.1.8 requires
            // it to be at least 200 ms.
            if token < 400 && cluster.transport(config) == Some(Transport::Knet) {
                message += ", and corosync 3.1.8 does not start with less than 400 ms";
            }
            let label = match config.nodes.len() {
                0 => format!("{token} ms"),
                nodes => format!("{token} ms with {nodes} nodes"),
            };
            found
                .add_at(file, config.span_of("totem.token"), message)
                .label(label);
        }
    }
}
