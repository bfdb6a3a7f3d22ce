//! Parameter digests, which reveal whether an operation was run with the current configuration.
//!
//! A history entry doesn't store the parameters, but an MD5 hash of them. This module computes the
//! same hashes as Pacemaker, and compares them.

use alloc::format;
use alloc::string::String;

use md5::{Digest as _, Md5};

use super::cluster::WorkingSet;
use crate::arena::{ActionId, NodeId, RscId};
use crate::cib::value::parse_ms;
use crate::cib::{HistoryEntry, Text};
use crate::rule::{Values, compare_versions};

/// Difference between the current parameters and those of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ParamChange {
    /// The parameters are the same, or no comparison is needed.
    Same,
    /// No digest was recorded.
    Unknown,
    /// The agent can apply the change while running.
    Reload,
    /// The change requires a restart.
    Restart,
}

impl WorkingSet<'_> {
    /// Compares the parameters of an operation with the recorded digests.
    pub(crate) fn params_change(
        &self,
        rsc: RscId,
        node: NodeId,
        entry: &HistoryEntry,
        task: &str,
        interval: u32,
    ) -> ParamChange {
        let change = self.digests_change(rsc, node, entry, task, interval);
        if change != ParamChange::Same
            && self.only_private_changed(rsc, node, entry, task, interval)
        {
            return ParamChange::Same;
        }
        change
    }

    fn digests_change(
        &self,
        rsc: RscId,
        node: NodeId,
        entry: &HistoryEntry,
        task: &str,
        interval: u32,
    ) -> ParamChange {
        if entry.digest.is_none() && entry.restart_digest().is_none() {
            return ParamChange::Unknown;
        }
        let (params, own) = self.operation_params(rsc, node, task, interval);
        if let Some(restart) = entry.restart_digest() {
            let subset = match entry.force_restart() {
                Some(names) => only(&params, |name| contains_name(names, name)),
                None => params.clone(),
            };
            if digest(&subset) != restart {
                return ParamChange::Restart;
            }
        }
        if entry.digest.as_deref() == Some(&digest(&params)) {
            ParamChange::Same
        } else if interval == 0 && entry.restart_digest().is_some() && !own {
            ParamChange::Reload
        } else {
            ParamChange::Restart
        }
    }

    /// Returns true if the parameters differ only in secrets. Secrets are often masked in a file
    /// that is shared for inspection, so such a difference alone is ignored.
    fn only_private_changed(
        &self,
        rsc: RscId,
        node: NodeId,
        entry: &HistoryEntry,
        task: &str,
        interval: u32,
    ) -> bool {
        let Some(recorded) = entry.extra.get("op-secure-digest") else {
            return false;
        };
        let old = entry
            .feature_set
            .as_deref()
            .is_none_or(|v| compare_versions(v, "3.16.0").is_lt());
        let mut params = if old {
            self.params(rsc, Some(node))
        } else {
            self.operation_params(rsc, node, task, interval).0
        };
        params.remove("CRM_meta_timeout");
        let secret = entry.extra.get("op-secure-params").unwrap_or("");
        let filtered = old && self.rscs[rsc].fence_device;
        let public = only(&params, |name| {
            !(contains_name(secret, name) || filtered && fencer_param(name))
        });
        digest(&public) == recorded
    }

    /// Returns true if the parameters have changed since an entry's failure.
    pub(super) fn params_changed_since(
        &self,
        rsc: RscId,
        node: NodeId,
        entry: &HistoryEntry,
    ) -> bool {
        if self.awaits_host(rsc).is_some() {
            return false;
        }
        let task = if &*entry.operation == "monitor" && entry.interval_ms == 0 {
            "start"
        } else {
            &*entry.operation
        };
        matches!(
            self.digests_change(rsc, node, entry, task, entry.interval_ms),
            ParamChange::Restart | ParamChange::Reload
        )
    }

    /// Returns the digest that is recorded when an action is carried out.
    pub(crate) fn digest_to_record(&self, id: ActionId) -> Option<Text> {
        let a = &self.actions[id];
        let (rsc, node) = (a.rsc?, a.node?);
        let is_once = a.interval_ms == 0;
        let task = match &*a.task {
            "start" | "monitor" | "promote" | "migrate_from" | "reload-agent" if is_once => "start",
            "monitor" => "monitor",
            _ => return None,
        };
        if a.pseudo || !self.rscs[rsc].is_primitive() {
            return None;
        }
        let (params, _) = self.operation_params(rsc, node, task, a.interval_ms);
        Some(Text::from(digest(&params)))
    }

    /// If the resource is a bundle's connection whose address is that of the container's host,
    /// returns the container. Its parameters aren't known until the container has been assigned.
    pub(crate) fn awaits_host(&self, rsc: RscId) -> Option<RscId> {
        let r = &self.rscs[rsc];
        r.remote_node?;
        let container = r.container?;
        let params = self.params(rsc, None);
        let named = params.get("addr").is_some_and(|a| &**a == "#uname");
        named.then_some(container)
    }

    /// Returns the agent's parameters for an operation, and whether any are specific to this
    /// operation.
    pub(crate) fn operation_params(
        &self,
        rsc: RscId,
        node: NodeId,
        task: &str,
        interval: u32,
    ) -> (Values, bool) {
        let mut values = self.params(rsc, Some(node));
        let mut extra = false;
        let spec = self.find_operation(rsc, task, interval);
        if let (Some(spec), Some(def)) = (&spec, self.rscs[rsc].def.as_deref()) {
            let context = self.rule_context();
            let mut own = Values::new();
            context.merge(&mut own, &def.operations[spec.index].params, None);
            extra = !own.is_empty();
            for (name, value) in own {
                values.entry(name).or_insert(value);
            }
        }
        if interval != 0 {
            let meta = self.operation_meta(rsc, spec.map(|s| s.index), task, interval);
            let ms = meta
                .get("timeout")
                .and_then(|t| parse_ms(t))
                .filter(|ms| *ms > 0 || !self.rules.operations_need_a_timeout())
                .unwrap_or(20_000);
            values.insert("CRM_meta_timeout".into(), format!("{ms}").into());
        }
        // The executing host fills in the address of a bundle's node.
        if let Some(container) = self.awaits_host(rsc) {
            let c = &self.rscs[container];
            if let Some(host) = c.assigned.or_else(|| self.current_node(container)) {
                values.insert("addr".into(), self.nodes[host].uname.clone());
            }
        }
        (values, extra)
    }
}

fn only(params: &Values, keep: impl Fn(&str) -> bool) -> Values {
    params
        .iter()
        .filter(|(name, _)| keep(name))
        .map(|(name, value)| (name.clone(), value.clone()))
        .collect()
}

/// Returns true if a list contains a name; each name in it has a space on both sides.
fn contains_name(list: &str, name: &str) -> bool {
    list.contains(&format!(" {name} "))
}

/// Returns true for parameters that are handled by the fencer and not declared by any agent.
fn fencer_param(name: &str) -> bool {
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
