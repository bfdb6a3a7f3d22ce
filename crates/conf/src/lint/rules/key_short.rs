//! Lint rule `key-short`: the encryption key has fewer than the 128 bytes that corosync requires.

use super::{Check, ClusterConfigs, Findings, Rule, Severity};
use crate::{Key, KeySource};

pub(super) const RULE: Rule = Rule {
    name: "key-short",
    severity: Severity::Error,
    concerns: "corosync 2 and 3",
    summary: "a key of fewer than 128 bytes",
    explanation: "corosync does not start with a short key. The file may contain a typed password, or may not have been copied \
        completely.",
    remedy: "create a key with `ringwright keygen` and copy it to all nodes",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    let least = u64::from(*Key::BYTES.start());
    for (file, config) in cluster.configs() {
        let bytes = match config.totem.crypto.as_ref().map(|crypto| &crypto.key) {
            Some(KeySource::File(_)) => cluster.key_file(file).map(|key| key.bytes),
            Some(KeySource::Text(Err(short))) => Some(short.bytes as u64),
            Some(KeySource::Text(Ok(_))) | None => None,
        };
        if let Some(bytes) = bytes.filter(|&bytes| bytes < least) {
            // Don't point at the line with `key`, because the report would then show the secret.
            let message = format!("the key has {bytes} bytes and needs at least {least}");
            found.add_at(file, config.crypto_span(), message);
        }
    }
}
