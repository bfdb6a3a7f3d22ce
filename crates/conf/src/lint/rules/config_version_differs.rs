//! Lint rule `config-version-differs`: a node's file has a lower `config_version` than another's,
//! so that its corosync exits.

use super::{Check, ClusterConfigs, Findings, Rule, Severity, compare};

pub(super) const RULE: Rule = Rule {
    name: "config-version-differs",
    severity: Severity::Error,
    concerns: "corosync 2 and 3",
    summary: "files with different `config_version`",
    explanation: "When corosync starts, it compares its `config_version` with that of the nodes it meets. If it is lower, the \
        daemon exits cleanly, with status 0, at every start. A version that is 0 or missing is not compared.",
    remedy: "copy the newest file to all nodes, then start corosync where it has exited",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    let mut versions = compare::values(cluster, |config| {
        let version = config.totem.config_version;
        let written = (version != 0).then(|| version.to_string());
        Some((config.span_of("totem.config_version"), written?))
    });
    let number = |entry: &compare::FileValue| entry.value.parse::<u64>().unwrap_or_default();
    versions.sort_by_key(number);
    let Some(newest) = versions.last().cloned() else {
        return;
    };
    let newest_in = cluster.file_name(newest.file);
    for old in versions
        .iter()
        .filter(|entry| number(entry) < number(&newest))
    {
        let (name, version) = (cluster.file_name(old.file), &old.value);
        let message = format!(
            "`config_version` is {version} in {name} and {} in {newest_in}: the node with the older file exits as soon as it \
            meets the others",
            newest.value
        );
        found
            .add_at(old.file, old.span, message)
            .label(version.clone())
            .label_at(newest.file, newest.span, newest.value.clone())
            .help(format!(
                "copy {newest_in} to the node that has {name}, and start corosync there"
            ));
    }
}
