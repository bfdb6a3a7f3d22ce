//! Fence devices: reads them from the configuration, and finds the members that may use each
//! device.
//!
//! The module `fencing` combines these devices into a [`FencePlan`] for one target node.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_scheduler::cib::primitive::{agent, base_id, primitives};
use ringwright_scheduler::cib::value::parse_bool;
use ringwright_scheduler::cib::{
    Attrs, Cib, Constraint, NodeState, NvSet, Primitive, Resource, Status,
};
use ringwright_scheduler::{Cause, Options, place};

use crate::NodeId;
use crate::config::intent::is_enabled;
use crate::config::options::duration;
use crate::config::stored_cib::StoredCib;
use crate::input::cib::drop_pairs;
use crate::resource::{Agent, FenceOperation, Fencing};

/// An enabled fence device.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Device {
    /// The id of the device's resource in the configuration.
    pub id: String,
    /// The fence agent's name.
    pub agent: String,
    /// Parameters, including those that begin with `pcmk_`.
    pub parameters: BTreeMap<String, String>,
    /// The members that may use the device, because no location constraint bans them from it.
    pub users: BTreeSet<NodeId>,
}

impl Device {
    /// Creates a request to this device about the node named `target`. `timeout` applies unless a
    /// parameter of the device overrides it.
    pub(super) fn request(
        &self,
        operation: FenceOperation,
        target: &str,
        timeout: Duration,
    ) -> Fencing {
        Fencing {
            agent: self.agent.clone(),
            operation,
            target: Some(target.to_string()),
            parameters: self.parameters.clone(),
            timeout,
        }
    }

    /// Returns true if the device only switches a node off when asked to reboot it.
    pub(super) fn stays_off(&self) -> bool {
        let action = self.parameters.get("pcmk_reboot_action");
        action.is_some_and(|action| action == "off")
    }

    /// Returns the minimum and the maximum delay before `target` is fenced. They come from the
    /// parameters `pcmk_delay_base`, which is either one duration or a list such as
    /// `node1:0s;node2:5s`, and `pcmk_delay_max`.
    pub(super) fn delay(&self, target: &str) -> (Duration, Duration) {
        let delay_base = self
            .parameters
            .get("pcmk_delay_base")
            .map_or("", String::as_str);
        let named = |pair: &str| {
            let (name, time) = pair.split_once(':')?;
            name.eq_ignore_ascii_case(target).then(|| duration(time))?
        };
        let least = if delay_base.contains(':') {
            let mut pairs = delay_base.split([';', ' ', '\t']);
            pairs.find_map(named)
        } else {
            duration(delay_base)
        };
        let least = least.unwrap_or_default();
        let most = self
            .parameters
            .get("pcmk_delay_max")
            .and_then(|text| duration(text));
        match most.filter(|most| !most.is_zero()) {
            Some(most) => (least.min(most), most),
            None => (least, least),
        }
    }

    /// Returns the maximum time for a request to the device, including retries.
    pub(super) fn time_limit(&self, timeout: Duration) -> Duration {
        let own = self
            .parameters
            .iter()
            .filter(|(name, _)| name.starts_with("pcmk_") && name.ends_with("_timeout"));
        let own = own.filter_map(|(_, text)| duration(text)).max();
        own.unwrap_or_default().max(timeout)
    }
}

/// The fencing levels of a node, in the order in which they are tried. A level succeeds only if all
/// of its devices succeed.
pub type FenceLevels = Vec<Vec<Device>>;

/// Plan for fencing a node.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct FencePlan {
    /// The member that asks the devices.
    pub by: NodeId,
    /// The levels to try, in this order.
    pub levels: FenceLevels,
    /// An extra delay before the node is fenced, in addition to the devices' own delays.
    pub extra_delay: Duration,
}

/// Returns all enabled fence devices, in the order of the configuration, each with the `members`
/// that may use it.
///
/// Location constraints, including their rules, determine whether a node can use a device. As in
/// Pacemaker, it doesn't matter where the device's resource runs, whether it has failed or whether
/// it is managed. So the scheduler is run on a configuration that has only the devices.
pub(super) fn devices(cib: &Cib, members: &[(NodeId, &str)], now: Option<i64>) -> Vec<Device> {
    let asked = Options {
        now,
        scores: true,
        instructions: true,
        ..Options::default()
    };
    let Ok(placed) = place(&devices_only(cib, members), &asked) else {
        return Vec::new();
    };
    let symmetric = !cib.crm_config.iter().any(|set| {
        let value = set.get("symmetric-cluster");
        value.and_then(parse_bool) == Some(false)
    });
    let may_use = |id: &str, name: &str| {
        let mut reasons = placed.reasons.iter().rev();
        let last = reasons.find(|reason| {
            let located = matches!(reason.cause, Cause::Location(_));
            located && base_id(&reason.resource) == id && *reason.node == *name
        });
        // Without a location constraint, a node may use the device only in a symmetric (opt-out)
        // cluster.
        last.map_or(symmetric, |reason| {
            reason.after.is_some_and(|score| score >= 0)
        })
    };
    let found = primitives(cib).into_iter().filter_map(|(primitive, _)| {
        let agent = agent(cib, primitive).ok().filter(Agent::is_device)?;
        let id = primitive.attrs.id();
        // A disabled device wouldn't be started.
        let start = placed.graph.steps.iter().find(|step| {
            step.task == "start" && step.resource.as_deref().is_some_and(|r| base_id(r) == id)
        });
        let parameters = start?.instructions.as_ref()?.parameters.iter();
        let users = members.iter().filter(|(_, name)| may_use(id, name));
        let parameters = parameters.map(|(k, v)| (k.to_string(), v.to_string()));
        Some(Device {
            id: id.to_string(),
            agent: agent.kind,
            parameters: translate_action_parameter(parameters.collect()),
            users: users.map(|(node, _)| *node).collect(),
        })
    });
    found.collect()
}

/// Returns the ids of the disabled devices.
pub(super) fn disabled(config: &StoredCib) -> Vec<String> {
    let cib = config.document();
    let devices = primitives(cib).into_iter().filter_map(|(primitive, _)| {
        let agent = agent(cib, primitive).ok().filter(Agent::is_device);
        agent.map(|_| primitive.attrs.id())
    });
    let disabled = devices.filter(|id| !is_enabled(config, id));
    disabled.map(ToString::to_string).collect()
}

/// Translates the obsolete device parameter `action` into `pcmk_reboot_action` and
/// `pcmk_off_action`, as Pacemaker does.
fn translate_action_parameter(
    mut parameters: BTreeMap<String, String>,
) -> BTreeMap<String, String> {
    let action = parameters.remove("action").unwrap_or_default();
    let replaced_by: &[&str] = match action.as_str() {
        "" | "reboot" => &[],
        "off" => &["pcmk_reboot_action"],
        _ => &["pcmk_off_action", "pcmk_reboot_action"],
    };
    for name in replaced_by {
        let own = parameters.entry((*name).to_string());
        own.or_insert_with(|| action.clone());
    }
    parameters
}

/// Returns a copy of the CIB that has only the fence devices as resources, none of them started,
/// and nothing that would keep them from starting.
fn devices_only(cib: &Cib, members: &[(NodeId, &str)]) -> Cib {
    let prevents_start = |name: &str, _: &str| {
        let counted = name.starts_with("fail-count-") || name.starts_with("last-failure-");
        let node_states = [
            "standby",
            "maintenance",
            "is-managed",
            "shutdown",
            "terminate",
        ];
        counted || node_states.contains(&name)
    };
    let mut devices_only = Cib {
        attrs: cib.attrs.clone(),
        nodes: cib.nodes.clone(),
        templates: cib.templates.clone(),
        rsc_defaults: cib.rsc_defaults.clone(),
        tags: cib.tags.clone(),
        crm_config: cib.crm_config.clone(),
        ..Cib::default()
    };
    devices_only.attrs.set("have-quorum", "1");
    for set in &mut devices_only.crm_config {
        set.pairs
            .retain(|pair| pair.get("name") == Some("symmetric-cluster"));
    }
    let mut unfenced = NvSet::default();
    let mut pair = Attrs::default();
    pair.set("name", "stonith-enabled");
    pair.set("value", "false");
    unfenced.pairs.push(pair);
    devices_only.crm_config.push(unfenced);
    for node in &mut devices_only.nodes {
        drop_pairs(&mut node.attributes, prevents_start);
    }
    drop_pairs(&mut devices_only.rsc_defaults, prevents_start);
    devices_only.resources = cib
        .resources
        .iter()
        .filter_map(|r| devices_of(cib, r))
        .collect();
    for resource in &mut devices_only.resources {
        match resource {
            Resource::Primitive(r) => drop_pairs(&mut r.meta, prevents_start),
            Resource::Group(r) => drop_pairs(&mut r.meta, prevents_start),
            Resource::Clone(r) => drop_pairs(&mut r.meta, prevents_start),
            Resource::Bundle(_) => {}
        }
    }
    let constraints = cib.constraints.iter();
    let locations = constraints.filter(|c| matches!(c, Constraint::Location(_)));
    devices_only.constraints = locations.cloned().collect();
    let states = cib.status.nodes.iter().filter(|state| {
        let id = state.attrs.id();
        members.iter().any(|(node, _)| node.to_string() == id)
    });
    let states = states.map(|state| {
        let mut transient = state.transient.clone();
        drop_pairs(&mut transient, prevents_start);
        NodeState {
            attrs: state.attrs.clone(),
            transient,
            history: Vec::new(),
        }
    });
    devices_only.status = Status {
        nodes: states.collect(),
        ..Status::default()
    };
    devices_only
}

/// Returns the resource without its members that aren't fence devices, or `None` if no device is
/// left.
fn devices_of(cib: &Cib, resource: &Resource) -> Option<Resource> {
    let is_device =
        |primitive: &Primitive| agent(cib, primitive).is_ok_and(|agent| agent.is_device());
    match resource {
        Resource::Primitive(primitive) => is_device(primitive).then(|| resource.clone()),
        Resource::Group(group) => {
            let mut group = group.clone();
            group.members.retain(is_device);
            (!group.members.is_empty()).then_some(Resource::Group(group))
        }
        Resource::Clone(clone) => {
            let mut clone = clone.clone();
            *clone.child = devices_of(cib, &clone.child)?;
            Some(Resource::Clone(clone))
        }
        Resource::Bundle(_) => None,
    }
}
