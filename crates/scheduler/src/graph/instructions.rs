//! Computes what the executor needs to run the agent for a step: its parameters, meta attributes
//! and timeout.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::ToString;

use super::notify_vars::NotifyVars;
use crate::arena::{ActionId, RscId};
use crate::cib::Text;
use crate::cib::value::parse_ms;
use crate::rule::date;
use crate::state::{WorkingSet, digest};

/// Instructions for an agent to carry out one action; created if
/// [`Options::instructions`](crate::Options::instructions) is set.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Instructions {
    /// The resource's parameters for the node, with rules evaluated.
    pub parameters: BTreeMap<Text, Text>,
    /// Meta attributes by their configured names: those of the operation, and those of the resource
    /// that an agent may need. `start-delay` is in milliseconds, and `interval-origin` in seconds
    /// since 1970.
    pub meta: BTreeMap<Text, Text>,
    /// The operation's timeout in milliseconds. The default is 20 s, or 100 s for a systemd unit,
    /// because systemd itself waits 90 s.
    pub timeout_ms: u32,
    /// The digest recorded in the history as `op-digest`.
    pub digest: Text,
    /// For a `cancel` step, the name of the recurring operation to stop.
    pub cancels: Option<Text>,
}

/// Resource meta attributes that are passed to the agent.
const SEEN: [&str; 9] = [
    "allow-migrate",
    "clone-max",
    "clone-node-max",
    "globally-unique",
    "interleave",
    "notify",
    "promotable",
    "target-role",
    "ringwright-lease",
];

impl WorkingSet<'_> {
    /// Returns the agent's instructions, or `None` if no agent is involved.
    pub(super) fn instructions_for(
        &self,
        id: ActionId,
        notify_vars: &mut BTreeMap<RscId, NotifyVars>,
    ) -> Option<Instructions> {
        let a = &self.actions[id];
        let (rsc, node) = (a.rsc?, a.node?);
        let r = &self.rscs[rsc];
        if a.pseudo || !r.is_primitive() {
            return None;
        }
        if let Some((task, _)) = &a.cancel {
            return Some(Instructions {
                cancels: Some(Text::from(&**task)),
                ..Instructions::default()
            });
        }
        let spec = self.find_operation(rsc, &a.task, a.interval_ms);
        let index = spec.as_ref().map(|s| s.index);
        // Like Pacemaker's, a probe uses the timeout of the monitor with the shortest interval.
        let index = index.or_else(|| {
            let probe = a.is("monitor") && a.interval_ms == 0;
            let monitors = self
                .operations(rsc)
                .filter(|o| probe && &*o.name == "monitor");
            monitors.min_by_key(|o| o.interval_ms).map(|o| o.index)
        });
        let mut meta = self.operation_meta(rsc, index, &a.task, a.interval_ms);
        let timeout = meta.remove("timeout").as_deref().and_then(parse_ms);
        let delay = meta.remove("start-delay").as_deref().and_then(parse_ms);
        let origin = meta
            .remove("interval-origin")
            .as_deref()
            .and_then(date::parse);
        for name in ["name", "interval", "enabled"] {
            meta.remove(name);
        }
        // A probe uses only the monitor's timeout, not its start delay.
        if spec.is_some() || index.is_none() {
            let delay = delay
                .filter(|ms| *ms > 0)
                .map(|ms| ("start-delay", ms.to_string()));
            let origin = origin
                .filter(|_| a.interval_ms > 0)
                .map(|at| ("interval-origin", at.to_string()));
            meta.extend(
                delay
                    .or(origin)
                    .map(|(name, value)| (name.into(), value.into())),
            );
        }
        for name in SEEN {
            if let Some(value) = r.meta(name) {
                meta.insert(Text::from(name), Text::from(value));
            }
        }
        if let Some(number) = r.id.rsplit_once(':').map(|(_, number)| number) {
            meta.insert(Text::from("clone"), Text::from(number));
        }
        self.add_clone_meta(rsc, &mut meta);
        let n = &self.nodes[node];
        meta.insert(Text::from("on_node"), n.uname.clone());
        meta.insert(Text::from("on_node_uuid"), n.id.clone());
        self.add_notify_vars(id, notify_vars, &mut meta);
        let (mut parameters, _) = self.operation_params(rsc, node, &a.task, a.interval_ms);
        let digest = Text::from(digest(&parameters));
        parameters.remove("CRM_meta_timeout");
        let timeout = timeout.and_then(|ms| u32::try_from(ms).ok());
        let is_unit = matches!(&*r.class, "systemd" | "service");
        Some(Instructions {
            parameters,
            meta,
            timeout_ms: timeout.unwrap_or(if is_unit { 100_000 } else { 20_000 }),
            digest,
            cancels: None,
        })
    }

    fn add_clone_meta(&self, rsc: RscId, meta: &mut BTreeMap<Text, Text>) {
        let mut at = self.rscs[rsc].parent;
        while let Some(parent) = at {
            if let Some(data) = &self.rscs[parent].clone {
                let mut put = |name: &str, value: i32| {
                    meta.insert(Text::from(name), Text::from(value.to_string()));
                };
                put("clone-max", data.max);
                put("clone-node-max", data.node_max);
                if self.rscs[parent].promotable {
                    // Agents written for older versions know the role as master.
                    for role in ["promoted", "master"] {
                        put(&format!("{role}-max"), data.promoted_max);
                        put(&format!("{role}-node-max"), data.promoted_node_max);
                    }
                }
            }
            at = self.rscs[parent].parent;
        }
    }
}
