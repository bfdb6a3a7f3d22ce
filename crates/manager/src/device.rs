//! Fence devices: their configuration, the members that may use them, and plans for using them.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_cib::primitive::{agent, base_id, primitives};
use ringwright_cib::value::parse_bool;
use ringwright_cib::{Attrs, Cib, Constraint, NodeState, NvSet, Primitive, Resource, Status};
use ringwright_placement::{Cause, Options, place};
use serde::{Deserialize, Serialize};

use crate::NodeId;
use crate::config::intent::is_wanted;
use crate::config::options::duration;
use crate::config::stored_cib::StoredCib;
use crate::input::cib::drop_pairs;
use crate::resource::{Agent, FenceOperation, Fencing};

/// An enabled fence device.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Device {
    /// Id of its resource.
    pub id: String,
    /// The fence agent's name.
    pub agent: String,
    /// Parameters, including those that begin with `pcmk_`.
    pub parameters: BTreeMap<String, String>,
    /// Members that no constraint bars from using it.
    pub users: BTreeSet<NodeId>,
}

impl Device {
    /// Creates a request to this device about a node. `timeout` applies unless a parameter overrides it.
    pub(super) fn ask(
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

    /// Returns the minimum and maximum delay before a node is fenced: `pcmk_delay_base`, which may name nodes, and
    /// `pcmk_delay_max`.
    pub(super) fn delay(&self, target: &str) -> (Duration, Duration) {
        let base = self
            .parameters
            .get("pcmk_delay_base")
            .map_or("", String::as_str);
        let named = |pair: &str| {
            let (name, time) = pair.split_once(':')?;
            name.eq_ignore_ascii_case(target).then(|| duration(time))?
        };
        let least = if base.contains(':') {
            let mut pairs = base.split([';', ' ', '\t']);
            pairs.find_map(named)
        } else {
            duration(base)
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

/// Fencing levels of a node, in order. Each level needs all of its devices.
pub type FenceLevels = Vec<Vec<Device>>;

/// Plan for fencing a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// The member that asks the devices.
    pub by: NodeId,
    /// The levels to try, in this order.
    pub levels: FenceLevels,
    /// Delay before the node is fenced, in addition to the devices' own delays.
    pub head_start: Duration,
}

/// Returns all enabled devices for these members, in the order of the configuration.
///
/// Location constraints, including rules, determine whether a node can use a device. As in Pacemaker, it doesn't matter where
/// the device's resource runs, whether it fails or whether it is managed. So placement gets only the devices.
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
            parameters: translated(parameters.collect()),
            users: users.map(|(node, _)| *node).collect(),
        })
    });
    found.collect()
}

/// Returns the ids of the disabled devices.
pub(super) fn disabled(base: &StoredCib) -> Vec<String> {
    let cib = base.document();
    let devices = primitives(cib).into_iter().filter_map(|(primitive, _)| {
        let agent = agent(cib, primitive).ok().filter(Agent::is_device);
        agent.map(|_| primitive.attrs.id())
    });
    let disabled = devices.filter(|id| !is_wanted(base, id));
    disabled.map(ToString::to_string).collect()
}

/// Replaces the parameter `action`, which no device should have. Pacemaker uses its value instead of other actions.
fn translated(mut parameters: BTreeMap<String, String>) -> BTreeMap<String, String> {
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

/// Returns the cluster with only its fence devices, none of them started.
fn devices_only(cib: &Cib, members: &[(NodeId, &str)]) -> Cib {
    let held_back = |name: &str, _: &str| {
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
        drop_pairs(&mut node.attributes, held_back);
    }
    drop_pairs(&mut devices_only.rsc_defaults, held_back);
    devices_only.resources = cib
        .resources
        .iter()
        .filter_map(|r| devices_of(cib, r))
        .collect();
    for resource in &mut devices_only.resources {
        match resource {
            Resource::Primitive(r) => drop_pairs(&mut r.meta, held_back),
            Resource::Group(r) => drop_pairs(&mut r.meta, held_back),
            Resource::Clone(r) => drop_pairs(&mut r.meta, held_back),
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
        drop_pairs(&mut transient, held_back);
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
