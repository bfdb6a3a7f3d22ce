//! Lint rule `key-differs`: nodes have different encryption keys. Only hashes of the keys are
//! compared and shown.

use super::{Check, ClusterConfigs, CorosyncVersion, Findings, Rule, Severity, compare};
use crate::Transport;

pub(super) const RULE: Rule = Rule {
    name: "key-differs",
    severity: Severity::Error,
    concerns: "corosync 2 unless encryption is switched off, corosync 3 with encryption",
    summary: "different keys: `authkey` files next to the nodes' files, or `key` in them",
    explanation: "A node with another key drops everything it receives, and the others drop what it sends: it stays alone. \
        corosync 3 logs `Digest does not match` and `Unable to decrypt packet from` an address on both sides; the node that names \
        all others has the wrong key. It happens when each node generates its own key, or when one key is replaced.",
    remedy: "copy one key file to all nodes (mode 0400; `ringwright keygen` creates one), then restart corosync everywhere",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    let keys = cluster.configs().filter_map(|(file, config)| {
        // corosync 2 encrypts by default and has no knet.
        let unused = cluster.version().map_or_else(
            || config.known_transport() == Some(Transport::Knet),
            |version| version >= CorosyncVersion::KNET,
        );
        if unused && config.totem.crypto.is_none() {
            return None;
        }
        let hash = cluster.key(file)?;
        Some(compare::FileValue {
            file,
            span: config.span_of("totem.transport"),
            value: format!("hash {:08x}", hash >> 32),
        })
    });
    compare::report_difference(cluster, found, "the key", keys.collect());
}
