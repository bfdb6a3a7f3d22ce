//! Lint rules for the configuration of a whole cluster: risks of a split, differences between
//! files, and options without effect.
//!
//! [`parse`](crate::parse) checks whether a node would start with a single file. A
//! [`ClusterConfigs`] combines that file, or the files of all nodes, with information about the
//! host, and [`lint`] applies every [`Rule`] to it. Parser diagnostics are included; each code is
//! also the name of a rule.
//!
//! ```
//! use ringwright_conf::lint::{ClusterConfigs, lint};
//!
//! let file = |port: u16| {
//!     format!("totem {{\nversion: 2\nsecauth: on\ninterface {{\nmcastport: {port}\n}}\n}}\n")
//! };
//! let files = [("a.conf", 5405), ("b.conf", 5406)];
//! let cluster = ClusterConfigs::new(files.map(|(name, port)| ringwright_conf::parse(name, file(port))));
//! let found = lint(&cluster);
//! let differs = found.iter().find(|found| found.rule.name == "port-differs").expect("a finding");
//! assert_eq!(differs.message, "`mcastport` differs: 5406 in b.conf, 5405 in a.conf");
//! ```
//!
//! Each rule is a file in `lint/rules`; rules for parser codes are in the tables in `lint/parser`.
//! To add a rule, add a file, its two lines in `lint/rules/mod.rs`, and a directory with its name
//! in `tests/data/lint`.

mod cluster;
mod compare;
mod fix;
mod parser;
mod rule;
mod rules;

pub use crate::CorosyncVersion;
pub use cluster::{ClusterConfigs, KeyFile, LocalHost, key_hash};
pub use fix::{Edit, Fixed, fix};
pub use rule::{Finding, Label, Rule};
pub use rules::device_starts;

use rule::{Check, Findings};

/// All rules: first those for whole clusters, by subject, then those for parser codes.
pub static RULES: &[&[Rule]] = &[rules::ALL, parser::IGNORED, parser::INVALID, parser::SYNTAX];

/// Returns the rule with this name.
#[must_use]
pub fn rule(name: &str) -> Option<&'static Rule> {
    RULES
        .iter()
        .copied()
        .flatten()
        .find(|rule| rule.name == name)
}

/// Returns the findings of all rules, ordered by severity, file and location.
#[must_use]
pub fn lint(cluster: &ClusterConfigs) -> Vec<Finding> {
    let mut findings = Vec::new();
    for rule in RULES.iter().copied().flatten() {
        let mut found = Findings::new(rule);
        match rule.check {
            Check::Parser => add_diagnostics(cluster, &mut found),
            Check::Cluster(check) => check(cluster, &mut found),
        }
        findings.extend(found.finish());
    }
    findings.sort_by_key(|finding| {
        let place = finding.place();
        (finding.rule.severity, place.file, place.span.start)
    });
    findings
}

/// Adds the parser diagnostics that apply to the cluster's corosync version.
fn add_diagnostics(cluster: &ClusterConfigs, found: &mut Findings) {
    let applies = |since| cluster.version().is_none_or(|version| since <= version);
    for (file, parsed) in cluster.files().iter().enumerate() {
        for diagnostic in &parsed.diagnostics {
            if diagnostic.code == found.rule().name && applies(diagnostic.since) {
                let finding = found.add_at(file, diagnostic.span, diagnostic.message.clone());
                finding.help.clone_from(&diagnostic.help);
            }
        }
    }
}
