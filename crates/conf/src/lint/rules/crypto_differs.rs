//! Lint rule `crypto-differs`: the files of different nodes have different ciphers or hashes.

use super::{Check, ClusterConfigs, Findings, Rule, Severity, compare};

pub(super) const RULE: Rule = Rule {
    name: "crypto-differs",
    severity: Severity::Error,
    concerns: "corosync 2 and 3",
    summary: "files with different encryption",
    explanation: "A node drops packets that it cannot decrypt or authenticate: it counts bad digests and stays alone.",
    remedy: "write the same `crypto_cipher` and `crypto_hash` into the file of every node, use the same key everywhere, then \
        restart corosync",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    let crypto = compare::values(cluster, |config| {
        let value = match &config.totem.crypto {
            Some(crypto) => format!("{} with {}", crypto.cipher, crypto.hash),
            None => "none".into(),
        };
        Some((config.crypto_span(), value))
    });
    compare::report_difference(cluster, found, "the encryption", crypto);
}
