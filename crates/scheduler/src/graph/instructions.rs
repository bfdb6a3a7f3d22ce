//! Computes what the executor needs to run the agent for a step: its parameters, meta attributes
//! and timeout.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::ToString;

use super::notify_vars;
use crate::arena::ResourceId;
use crate::cib::Text;
use crate::cib::value::parse_ms;
use crate::rule::{Values, date};
use crate::state::{
    Action, Actions, Cluster, DEFAULT_TIMEOUT_MS, Invocation, Status, Task, digest,
};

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
const PASSED_TO_AGENT: [&str; 9] = [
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

/// The default timeout for a systemd unit, in milliseconds. systemd itself waits 90 s.
const UNIT_TIMEOUT_MS: u32 = 100_000;

pub(super) struct Instructor<'i> {
    cluster: &'i Cluster<'i>,
    status: &'i Status,
    actions: &'i Actions,
    /// The `notify_…` variables of each clone, which are computed once.
    notify_vars: BTreeMap<ResourceId, Values>,
}

impl<'i> Instructor<'i> {
    pub(super) fn new(cluster: &'i Cluster<'i>, status: &'i Status, actions: &'i Actions) -> Self {
        Self {
            cluster,
            status,
            actions,
            notify_vars: BTreeMap::new(),
        }
    }

    pub(super) fn instructions(
        &mut self,
        action: &Action,
        invocation: Invocation<'_>,
    ) -> Instructions {
        if let Some(task) = &action.cancels {
            return Instructions {
                cancels: Some(task.name().into()),
                ..Instructions::default()
            };
        }
        let (config, node) = (
            &self.cluster[invocation.resource],
            &self.cluster[invocation.node],
        );
        let mut meta = operation_meta(action, invocation);
        let timeout = meta.remove("timeout").as_deref().and_then(parse_ms);
        let is_unit = matches!(config.agent_names(), ("systemd" | "service", ..));
        let default_timeout = if is_unit {
            UNIT_TIMEOUT_MS
        } else {
            DEFAULT_TIMEOUT_MS
        };
        for name in PASSED_TO_AGENT {
            meta.extend(config.meta(name).map(|value| (name.into(), value.into())));
        }
        if let Some((_, number)) = config.id.rsplit_once(':') {
            meta.insert("clone".into(), number.into());
        }
        if let Some(clone) = self.cluster.clone_of(invocation.resource) {
            self.add_clone_meta(clone, action, &mut meta);
        }
        meta.insert("on_node".into(), node.name.clone());
        meta.insert("on_node_uuid".into(), node.id.clone());
        let mut parameters = invocation.params();
        let digest = digest(&parameters).into();
        // The timeout only counts as a parameter in the digest.
        parameters.remove("CRM_meta_timeout");
        Instructions {
            parameters,
            meta,
            timeout_ms: timeout
                .and_then(|ms| u32::try_from(ms).ok())
                .unwrap_or(default_timeout),
            digest,
            cancels: None,
        }
    }

    fn add_clone_meta(&mut self, clone: ResourceId, action: &Action, meta: &mut Values) {
        let cluster = self.cluster;
        let options = cluster[clone].clone_options().expect("a clone");
        let mut put = |name: &str, value: i32| meta.insert(name.into(), value.to_string().into());
        put("clone-max", options.max);
        put("clone-node-max", options.node_max);
        if options.promotable {
            // Agents written for older versions know the role as master.
            for role in ["promoted", "master"] {
                put(&format!("{role}-max"), options.promoted_max);
                put(&format!("{role}-node-max"), options.promoted_node_max);
            }
        }
        // The agent also gets the lists for the changes themselves, not only for notifications.
        if cluster[clone].notify
            && (action.notify.is_some() || notify_vars::CHANGES.contains(&action.task))
        {
            let compute = || notify_vars::of_clone(cluster, self.status, self.actions, clone);
            meta.extend(
                self.notify_vars
                    .entry(clone)
                    .or_insert_with(compute)
                    .clone(),
            );
        }
        meta.extend(action.notify.iter().flat_map(notify_vars::of_notification));
    }
}

/// Returns the meta attributes of the operation, with `start-delay` and `interval-origin` as
/// numbers.
fn operation_meta(action: &Action, invocation: Invocation<'_>) -> Values {
    let Invocation {
        cluster,
        resource,
        task,
        interval_ms,
        ..
    } = invocation;
    let own = cluster.find_operation(resource, task, interval_ms);
    // Like Pacemaker's, a probe that isn't configured uses the monitor with the shortest interval.
    let monitors = cluster
        .operations(resource)
        .filter(|spec| spec.task == Task::Monitor);
    let borrowed = (own.is_none() && action.is_probe())
        .then(|| monitors.min_by_key(|spec| spec.interval_ms))
        .flatten();
    let mut meta = cluster.operation_meta(
        resource,
        own.as_ref().or(borrowed.as_ref()),
        task,
        interval_ms,
    );
    for name in ["name", "interval", "enabled"] {
        meta.remove(name);
    }
    let delay = meta
        .remove("start-delay")
        .as_deref()
        .and_then(parse_ms)
        .filter(|ms| *ms > 0);
    let origin = meta
        .remove("interval-origin")
        .as_deref()
        .and_then(date::parse);
    let timing = match (delay, origin) {
        // A probe holds up every start, so it doesn't take over the monitor's delay.
        _ if borrowed.is_some() => None,
        (Some(delay), _) => Some(("start-delay", delay)),
        (None, Some(origin)) if interval_ms > 0 => Some(("interval-origin", origin)),
        (None, _) => None,
    };
    meta.extend(timing.map(|(name, value)| (name.into(), value.to_string().into())));
    meta
}
