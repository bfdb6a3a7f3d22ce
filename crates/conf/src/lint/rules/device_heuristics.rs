//! Lint rule `device-heuristics`: corosync-qdevice never runs a heuristic that the file has. Seen
//! with corosync-qdevice 3.0.3.

use super::{Check, ClusterConfigs, Findings, Rule, Severity};

pub(super) const RULE: Rule = Rule {
    name: "device-heuristics",
    severity: Severity::Warning,
    concerns: "every version with a quorum device",
    summary: "a heuristic of the quorum device is never run",
    explanation: "corosync-qdevice skips a command whose name has a dot, and reports the result of the other commands. Without a \
        `mode` it runs no command. A node that would fail the test can then get the device's vote. \
        A program without a path isn't looked up in `PATH`, so that heuristic always fails.",
    remedy: "name each command like `exec_ping_gateway`, give its program's full path, and set `mode` to `on` or `sync`",
    check: Check::Cluster(check),
    fix: None,
};

const COMMAND: &str = "quorum.device.heuristics.exec_";
const MODE: &str = "quorum.device.heuristics.mode";

fn check(cluster: &ClusterConfigs, found: &mut Findings) {
    for (file, config) in cluster.configs() {
        for (path, _) in config.cmap.iter() {
            let Some(name) = path.strip_prefix(COMMAND) else {
                continue;
            };
            let command = config.cmap.text(path).unwrap_or_default();
            let program = command.split_whitespace().next();
            let why = if name.contains('.') {
                "its name has a dot"
            } else if program.is_some_and(|program| !program.contains('/')) {
                "its program has no path: the heuristic always fails"
            } else if config.cmap.get(MODE).is_none() {
                "`mode` isn't set"
            } else {
                continue;
            };
            found.add_at(
                file,
                config.span_of(path),
                format!("`exec_{name}` is never run, because {why}"),
            );
        }
    }
}
