//! Lint rule `key-missing`: encryption is enabled, but a node has no key file.

use super::{Check, ClusterConfigs, Findings, Rule, Severity};
use crate::KeySource;

pub(super) const RULE: Rule = Rule {
    name: "key-missing",
    severity: Severity::Error,
    concerns: "corosync 2 and 3",
    summary: "encryption without a key file on this machine (with --local), or next to one node's file while others have theirs",
    explanation: "corosync reads the key first, and exits with status 8 without one. The key is `keyfile`, otherwise \
        /etc/corosync/authkey, wherever corosync.conf is.",
    remedy: "copy the key file of another node, or create one for all of them with `ringwright keygen`",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    if cluster.host().is_none() {
        return compare_with_others(cluster, found);
    }
    for (file, config) in cluster.configs() {
        let crypto = config.totem.crypto.as_ref();
        if let Some(KeySource::File(path)) = crypto.map(|crypto| &crypto.key)
            && cluster.key_file(file).is_none()
        {
            let message = format!("this machine has no key file {}", path.display());
            found.add_at(file, config.crypto_span(), message);
        }
    }
}

/// Reports the configuration files that have no key file next to them, although at least two others
/// do. A single key file proves nothing, because it may be that of the machine on which the files
/// were collected.
fn compare_with_others(cluster: &ClusterConfigs, found: &mut Findings) {
    let need = cluster.configs().filter(|(_, config)| {
        let crypto = config.totem.crypto.as_ref();
        let in_file = crypto.is_some_and(|crypto| matches!(crypto.key, KeySource::File(_)));
        in_file && config.cmap.get("totem.keyfile").is_none()
    });
    let (have, lack): (Vec<_>, Vec<_>) =
        need.partition(|&(file, _)| cluster.key_file(file).is_some());
    if have.len() < 2 {
        return;
    }
    for (file, config) in lack {
        let message = format!(
            "there is no `authkey` next to this file, but there is next to {} others",
            have.len()
        );
        found.add_at(file, config.crypto_span(), message);
    }
}
