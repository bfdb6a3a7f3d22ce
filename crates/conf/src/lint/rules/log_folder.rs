//! Lint rule `log-folder`: the directory of the log file does not exist on the local host.

use super::{Check, ClusterConfigs, Findings, Rule, Severity};

pub(super) const RULE: Rule = Rule {
    name: "log-folder",
    severity: Severity::Error,
    concerns: "corosync 2 and 3",
    summary: "`logfile` in a directory that this machine does not have (with --local)",
    explanation: "corosync creates the file but not its directory: it exits with status 7. Files of other distributions name \
        directories that Debian's packages do not create.",
    remedy: "create the directory, or use another file",
    check: Check::Cluster(check),
    fix: None,
};

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    let Some(host) = cluster.host() else { return };
    for (file, config) in cluster.configs() {
        let path = config
            .logging
            .logfile
            .as_deref()
            .filter(|_| config.logging.to_logfile);
        let dir = path.and_then(|path| Some(path.rsplit_once('/')?.0));
        if let Some(dir) = dir.filter(|dir| host.missing_dirs.iter().any(|missing| missing == dir))
        {
            found.add_at(
                file,
                config.span_of("logging.logfile"),
                format!("this machine has no directory {dir}"),
            );
        }
    }
}
