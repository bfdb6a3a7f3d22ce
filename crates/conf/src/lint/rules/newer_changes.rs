//! Lint rule `newer-changes`: the file relies on a default that changed in the corosync releases
//! after 3.1.10.

use super::{Check, ClusterConfigs, CorosyncVersion, Findings, Rule, Severity};
use crate::Transport;

pub(super) const RULE: Rule = Rule {
    name: "newer-changes",
    severity: Severity::Warning,
    concerns: "the releases after corosync 3.1.10, if --corosync names one",
    summary: "a setting that the version given with --corosync treats differently than 3.1.7",
    explanation: "The releases after 3.1.10 encrypt with aes256 and sha256 unless the file says otherwise. They need a key file, \
        or exit with status 8, and drop unencrypted traffic: updating one node after the other splits the cluster.",
    remedy: "write `crypto_cipher: aes256` and `crypto_hash: sha256` into all files and reload them before the first update",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    if cluster
        .version()
        .is_none_or(|version| version < CorosyncVersion::ENCRYPTION_REQUIRED)
    {
        return;
    }
    for (file, config) in cluster.configs() {
        let keys = ["totem.crypto_cipher", "totem.crypto_hash", "totem.secauth"];
        let silent = keys.iter().all(|key| config.cmap.get(key).is_none());
        if config.known_transport() == Some(Transport::Knet) && silent {
            let message = "no `crypto_cipher` and `crypto_hash`: knet encrypts with aes256 and sha256, and needs a key file";
            found.add_at(file, config.span_of("totem.transport"), message);
        }
    }
}
