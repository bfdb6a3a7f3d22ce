//! Lint rule `key-readable`: users other than its owner can read or write the key file.

use super::{Check, ClusterConfigs, Findings, Rule, Severity};
use crate::KeySource;

pub(super) const RULE: Rule = Rule {
    name: "key-readable",
    severity: Severity::Warning,
    concerns: "corosync 2 and 3",
    summary: "a key file that users other than its owner can read or write",
    explanation: "Anyone who has the key can read and forge all traffic of the cluster: every user of this machine, including \
        that of a compromised service.",
    remedy: "`chown root:root` and `chmod 400` the key file on every node; if others may have read it, create a new key",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for (file, config) in cluster.configs() {
        let crypto = config.totem.crypto.as_ref();
        let in_file = crypto.is_some_and(|crypto| matches!(crypto.key, KeySource::File(_)));
        let key = cluster.key_file(file).filter(|_| in_file);
        if let Some(mode) = key
            .map(|key| key.mode & 0o777)
            .filter(|mode| mode & 0o077 != 0)
        {
            let message =
                format!("the key file has mode {mode:04o}: users other than its owner have access");
            found.add_at(file, config.crypto_span(), message);
        }
    }
}
