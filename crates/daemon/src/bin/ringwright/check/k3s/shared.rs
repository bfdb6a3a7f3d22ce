//! Checks the k3s options that must be equal on all servers, such as the token and the networks of
//! pods and services.

use std::collections::BTreeMap;

use ringwright_conf::Severity::{self, Error, Warning};

use super::Report;
use super::read::{Server, is_secret};

/// The options to compare, each with its default and the severity of a difference. An option
/// without a default is only compared between the servers that set it.
const SHARED: [(&str, Option<&str>, Severity); 17] = [
    ("token", None, Error),
    ("agent-token", None, Error),
    ("cluster-cidr", Some("10.42.0.0/16"), Error),
    ("service-cidr", Some("10.43.0.0/16"), Error),
    ("cluster-dns", None, Error),
    ("cluster-domain", Some("cluster.local"), Error),
    ("flannel-backend", Some("vxlan"), Error),
    ("datastore-endpoint", None, Warning),
    ("disable", Some(""), Warning),
    ("disable-cloud-controller", Some("false"), Warning),
    ("disable-helm-controller", Some("false"), Warning),
    ("disable-network-policy", Some("false"), Warning),
    ("egress-selector-mode", Some("agent"), Warning),
    ("embedded-registry", Some("false"), Warning),
    ("flannel-external-ip", Some("false"), Warning),
    ("flannel-ipv6-masq", Some("false"), Warning),
    ("secrets-encryption", Some("false"), Warning),
];

/// Reports the servers that differ from the majority. Without a majority, reports all of them.
pub(super) fn check(servers: &[Server], report: Report) {
    for (key, default, severity) in SHARED {
        let effective = |server| canonical_value(server, key).or(default.map(str::to_owned));
        let values: Vec<(&str, String)> = servers
            .iter()
            .filter_map(|server| Some((server.name.as_str(), effective(server)?)))
            .collect();
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for (_, value) in &values {
            *counts.entry(value).or_default() += 1;
        }
        if counts.len() < 2 {
            continue;
        }
        if let Some((common, _)) = counts.iter().find(|(_, count)| **count * 2 > values.len()) {
            for (name, value) in values.iter().filter(|(_, value)| value != common) {
                report(name, severity, describe_outlier(key, value, common));
            }
        } else {
            let names: Vec<&str> = values.iter().map(|(name, _)| *name).collect();
            let all: Vec<&str> = counts.keys().map(|value| shown(value)).collect();
            let all = if is_secret(key) {
                String::new()
            } else {
                format!(" ({})", all.join("; "))
            };
            let text = format!("`{key}` differs between the servers{all}; use one value on all");
            report(&names.join(", "), severity, text);
        }
    }
}

/// Describes a value that most servers don't have.
fn describe_outlier(key: &str, value: &str, common: &str) -> String {
    if is_secret(key) {
        return format!("`{key}` differs from that of the other servers; copy theirs");
    }
    let (value, common) = (shown(value), shown(common));
    format!("`{key}` is {value}, but {common} on the other servers; write the same on all")
}

fn shown(value: &str) -> &str {
    if value.is_empty() { "nothing" } else { value }
}

/// Returns the value in a canonical form.
fn canonical_value(server: &Server, key: &str) -> Option<String> {
    if is_secret(key) {
        // `K10…::server:password` is the same token as `password`.
        let token = server.first(key)?;
        let full = token
            .strip_prefix("K10")
            .and_then(|rest| rest.split_once("::"));
        let password = full.and_then(|(_, rest)| rest.split_once(':'));
        return Some(password.map_or(token, |(_, password)| password).to_owned());
    }
    let mut values = server.all(key).to_vec();
    values.sort();
    values.dedup();
    (!values.is_empty()).then(|| values.join(","))
}
