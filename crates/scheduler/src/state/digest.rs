//! Parameter digests, which reveal whether an operation was run with the current configuration.
//!
//! A history entry doesn't store the parameters, but an MD5 hash of them. This module computes the
//! same hashes as Pacemaker, and compares them.

use alloc::format;
use alloc::string::{String, ToString};

use md5::{Digest as _, Md5};

use super::cluster::Cluster;
use super::task::Task;
use crate::arena::{NodeId, ResourceId};
use crate::cib::HistoryEntry;
use crate::cib::value::parse_ms;
use crate::rule::{Values, compare_versions};

/// The timeout of an operation that has none configured, in milliseconds.
pub(crate) const DEFAULT_TIMEOUT_MS: u32 = 20_000;

/// How the current parameters differ from those of a history entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ParamChange {
    Same,
    /// No digest was recorded.
    Unknown,
    /// The agent can apply the change while running.
    Reload,
    /// The change requires a restart.
    Restart,
}

/// One call of an agent, with everything that its parameters depend on.
#[derive(Clone, Copy)]
pub(crate) struct Invocation<'i> {
    pub(crate) cluster: &'i Cluster<'i>,
    pub(crate) resource: ResourceId,
    pub(crate) node: NodeId,
    pub(crate) task: &'i Task,
    pub(crate) interval_ms: u32,
    /// The host of the resource's container, if it has one and that has been assigned.
    pub(crate) container_host: Option<NodeId>,
}

impl Invocation<'_> {
    /// Returns the parameters from which the digest is computed.
    pub(crate) fn params(self) -> Values {
        let Self {
            cluster, resource, ..
        } = self;
        let mut values = cluster.params(resource, Some(self.node));
        for (name, value) in self.operation_params() {
            values.entry(name).or_insert(value);
        }
        // The timeout is part of a recurring operation, so changing it starts the operation anew.
        if self.interval_ms != 0 {
            let spec = cluster.find_operation(resource, self.task, self.interval_ms);
            let meta = cluster.operation_meta(resource, spec.as_ref(), self.task, self.interval_ms);
            let timeout_ms = meta
                .get("timeout")
                .and_then(|timeout| parse_ms(timeout))
                .filter(|ms| *ms > 0 || !cluster.release.operations_need_a_timeout())
                .unwrap_or(DEFAULT_TIMEOUT_MS.into());
            values.insert("CRM_meta_timeout".into(), timeout_ms.to_string().into());
        }
        if cluster.awaits_host(resource)
            && let Some(host) = self.container_host
        {
            values.insert("addr".into(), cluster[host].name.clone());
        }
        values
    }

    /// Returns the parameters that are configured for this operation only.
    fn operation_params(self) -> Values {
        let mut values = Values::new();
        let cluster = self.cluster;
        if let Some(spec) = cluster.find_operation(self.resource, self.task, self.interval_ms) {
            cluster
                .rule_context()
                .merge(&mut values, &spec.element.params, None);
        }
        values
    }

    /// Like [`Self::compare_digests`], but ignores a difference that is only in secrets, because
    /// they are often masked in a file that is shared for inspection.
    pub(crate) fn change_since(self, entry: &HistoryEntry) -> ParamChange {
        match self.compare_digests(entry) {
            ParamChange::Same => ParamChange::Same,
            _ if self.public_params_match(entry) => ParamChange::Same,
            change => change,
        }
    }

    /// Compares the current parameters with the digests in a history entry.
    pub(super) fn compare_digests(self, entry: &HistoryEntry) -> ParamChange {
        // An agent that can reload records a second digest, of the parameters that it can't reload.
        let restart_digest = entry.restart_digest();
        if entry.digest.is_none() && restart_digest.is_none() {
            return ParamChange::Unknown;
        }
        let params = self.params();
        if let Some(recorded) = restart_digest {
            let names = entry.force_restart();
            let mut fixed = params.clone();
            fixed.retain(|name, _| names.is_none_or(|names| contains_name(names, name)));
            if digest(&fixed) != recorded {
                return ParamChange::Restart;
            }
        }
        if entry.digest.as_deref() == Some(&digest(&params)) {
            return ParamChange::Same;
        }
        // A reload only applies the resource's parameters, not those of one operation.
        if self.interval_ms == 0 && restart_digest.is_some() && self.operation_params().is_empty() {
            ParamChange::Reload
        } else {
            ParamChange::Restart
        }
    }

    fn public_params_match(self, entry: &HistoryEntry) -> bool {
        let Some(recorded) = entry.extra.get("op-secure-digest") else {
            return false;
        };
        // Before this feature set, the digest left out the parameters of the operation, and those
        // that the fencer handles itself.
        let feature_set = entry.feature_set.as_deref();
        let is_old = feature_set.is_none_or(|version| compare_versions(version, "3.16.0").is_lt());
        let mut params = if is_old {
            self.cluster.params(self.resource, Some(self.node))
        } else {
            self.params()
        };
        params.remove("CRM_meta_timeout");
        let secrets = entry.extra.get("op-secure-params").unwrap_or("");
        params.retain(|name, _| !contains_name(secrets, name));
        if is_old && self.cluster[self.resource].is_fence_device() {
            params.retain(|name, _| !is_fencer_param(name));
        }
        digest(&params) == recorded
    }
}

/// Returns true if a list contains a name; each name in it has a space on both sides.
fn contains_name(list: &str, name: &str) -> bool {
    list.contains(&format!(" {name} "))
}

/// Returns true for parameters that are handled by the fencer and not declared by any agent.
fn is_fencer_param(name: &str) -> bool {
    let Some(rest) = name.strip_prefix("pcmk_") else {
        return matches!(name, "provides" | "stonith-timeout");
    };
    let of_action = rest
        .rsplit_once('_')
        .is_some_and(|(_, kind)| matches!(kind, "action" | "timeout" | "retries"));
    of_action
        || matches!(
            rest,
            "host_argument"
                | "host_check"
                | "host_list"
                | "host_map"
                | "action_limit"
                | "delay_base"
                | "delay_max"
        )
}

/// Returns the MD5 of the parameters as an XML element, in hexadecimal.
#[must_use]
pub fn digest(params: &Values) -> String {
    let mut text = String::from(" <parameters");
    for (name, value) in params {
        text.push(' ');
        text.push_str(name);
        text.push_str("=\"");
        escape(&mut text, value);
        text.push('"');
    }
    text.push_str("/>\n");
    format!("{:032x}", u128::from_be_bytes(Md5::digest(text).into()))
}

/// Escapes a value as Pacemaker does for digests, which isn't quite XML.
fn escape(out: &mut String, value: &str) {
    for c in value.chars() {
        match c {
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '&' => out.push_str("&amp;"),
            '"' => out.push_str("&quot;"),
            '\t' => out.push_str("\\t"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            c => out.push(c),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_parameters_have_the_recorded_digest() {
        assert_eq!(digest(&Values::new()), "f2317cad3d54cec5d7d7aa7d0bf35cf8");
    }
}
