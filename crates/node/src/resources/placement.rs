//! What a program sees of the resource manager: where resources run, and why.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;

use ringwright_scheduler::{Cause, Change, Options, Reason, Verb, place};
use ringwright_totem::NodeId;

use super::declaration::FENCE_DEVICE;
use crate::event::Placement;
use crate::stack::manager::resource::ExitCode;
use crate::stack::manager::{Manager, NodeStatus, Presence, Work};

/// Pacemaker's node attribute for standby.
pub(super) const STANDBY: &str = "standby";
/// The node attribute in which each member describes its rule for quorum, and its peers.
pub(super) const QUORUM_RULE: &str = "ringwright-quorum";

/// Returns each member's rule for quorum if the members disagree, and nothing otherwise.
pub(super) fn differing_rules(manager: &Manager) -> BTreeMap<NodeId, &String> {
    let members = manager
        .shared()
        .nodes
        .iter()
        .filter(|(_, it)| it.presence == Presence::Member);
    let mut rules: BTreeMap<_, _> = members
        .filter_map(|(id, it)| Some((*id, it.attributes.get(QUORUM_RULE)?)))
        .collect();
    if rules.values().min() == rules.values().max() {
        rules.clear();
    }
    rules
}

impl Placement {
    /// Derives the placement of the cluster's resources, and of the resources that this node has `declared`.
    pub(super) fn new<'a>(
        manager: &'a Manager,
        declared: impl Iterator<Item = &'a String>,
    ) -> Self {
        let shared = manager.shared();
        let members = || {
            shared
                .nodes
                .iter()
                .filter(|(_, it)| it.presence == Presence::Member)
        };
        let node_of = |name: &str| {
            let runs = |node: &NodeStatus| {
                node.resources
                    .get(name)
                    .is_some_and(|it| it.digest_if_running().is_some())
            };
            members().find(|(_, node)| runs(node)).map(|(id, _)| *id)
        };
        let is_drained = |(id, node): &(&NodeId, &NodeStatus)| {
            let is_busy = manager
                .running()
                .any(|(_, step, _)| matches!(&step.work, Work::Agent { node, .. } if node == *id));
            node.attributes.contains_key(STANDBY)
                && node.possibly_held().next().is_none()
                && !is_busy
        };
        let configured = shared
            .config
            .document()
            .resources
            .iter()
            .map(|it| it.attrs().id());
        let names = configured
            .chain(declared.map(String::as_str))
            .filter(|name| *name != FENCE_DEVICE);
        Self {
            resources: names.map(|name| (name.into(), node_of(name))).collect(),
            standby: members().filter(is_drained).map(|(id, _)| *id).collect(),
        }
    }
}

/// Why a resource is where it is. `Display` shows it as below. The wording may change in any release.
///
/// ```text
/// worker runs on node 2
///   node 1: on standby; +100 by a location constraint
///   node 2: +1 by stickiness
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Explanation {
    /// Where the resource runs, or what it waits for, in one line. Only the node that is about to start it knows of a wait for leases or
    /// for the network.
    pub summary: String,
    /// For each node's id, what speaks for and against that node: its state, the resource's last failure there, and scores.
    pub nodes: BTreeMap<NodeId, Vec<String>>,
}

impl fmt::Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.summary)?;
        for (node, reasons) in &self.nodes {
            let text = if reasons.is_empty() {
                "no preference".into()
            } else {
                reasons.join("; ")
            };
            write!(f, "\n  node {node}: {text}")?;
        }
        Ok(())
    }
}

/// Explains the place of a resource; `None` if `placement` has no such resource.
#[must_use]
pub fn explain(manager: &Manager, placement: &Placement, resource: &str) -> Option<Explanation> {
    let (shared, node) = (manager.shared(), *placement.resources.get(resource)?);
    let options = Options {
        scores: true,
        now: shared.now.try_into().ok(),
        ..Options::default()
    };
    let (changes, reasons) = place(&manager.cib_to_place(), &options)
        .map(|it| (it.changes, it.reasons))
        .unwrap_or_default();
    let rules = differing_rules(manager);
    let describe = |(id, status): (&NodeId, &NodeStatus)| {
        let scores = reasons
            .iter()
            .filter(|it| &*it.resource == resource && *it.node == *status.name);
        let unfenced = manager
            .unfenced()
            .filter(|(node, _)| node == id)
            .map(|(_, why)| format!("not fenced: {why}"));
        (
            *id,
            state_of(status, resource)
                .chain(
                    rules
                        .get(id)
                        .map(|it| format!("DISAGREES on quorum, with {it}")),
                )
                .chain(unfenced)
                .chain(scores.filter_map(score_text))
                .collect(),
        )
    };
    Some(Explanation {
        summary: summary(manager, resource, node, &changes),
        nodes: shared.nodes.iter().map(describe).collect(),
    })
}

/// Says where a resource runs, which is on `node`, and what its next step among the scheduler's `changes` waits for.
fn summary(manager: &Manager, resource: &str, node: Option<NodeId>, changes: &[Change]) -> String {
    let change = changes.iter().find(|it| &*it.resource == resource);
    let fenced = changes
        .iter()
        .find(|it| it.verb == Verb::Fence)
        .and_then(|it| it.source.as_ref());
    let is_configured = manager
        .shared()
        .config
        .document()
        .resources
        .iter()
        .any(|it| it.attrs().id() == resource);
    let detail = match (change, change.and_then(|it| it.dest.as_ref())) {
        _ if !manager.is_settled() => Some("the members are changing".into()),
        _ if !manager.is_quorate() => Some("this node's partition has no quorum".into()),
        _ if !is_configured => {
            Some("the declaration in force, which is another node's, lacks it".into())
        }
        (Some(_), _) if let Some(fenced) = fenced => {
            Some(format!("node {fenced} has to be fenced"))
        }
        (Some(change), _) if change.blocked => {
            let why = change.reason.as_deref().unwrap_or("a failed stop");
            Some(format!("its {} is blocked by {why}", change.verb.name()))
        }
        (Some(_), Some(_)) if manager.waits_for_network() => {
            Some("this host has no carrier or receives nothing, so it takes nothing over".into())
        }
        (Some(_), Some(_)) if manager.waits_for_leases() => {
            Some("the leases that other nodes may hold have to expire".into())
        }
        (Some(_), Some(next)) => Some(format!("it is about to start on node {next}")),
        (Some(change), None) => Some(format!("it is about to {}", change.verb.name())),
        (None, _) => node.is_none().then(|| "no node may run it".into()),
    };
    // Without quorum, this node can't know what another partition runs.
    let nowhere = if manager.is_quorate() {
        "nowhere"
    } else {
        "on no node in sight"
    };
    let place = node.map_or(nowhere.into(), |node| format!("on node {node}"));
    format!(
        "{resource} runs {place}{}",
        detail
            .map(|it: String| format!(": {it}"))
            .unwrap_or_default()
    )
}

/// Describes what keeps a node from running resources, and the resource's last failure on that node.
fn state_of(node: &NodeStatus, resource: &str) -> impl Iterator<Item = String> {
    let state = match node.presence {
        Presence::Member if node.attributes.contains_key(STANDBY) => Some("on standby"),
        Presence::Member => node
            .attributes
            .contains_key("shutdown")
            .then_some("leaving"),
        Presence::Left => Some("has left"),
        Presence::Lost => Some("lost"),
        Presence::Fenced => Some("fenced"),
        Presence::Unseen => Some("not seen yet, or without resources"),
    };
    let records = node
        .resources
        .get(resource)
        .into_iter()
        .flat_map(|it| it.records().values());
    // A probe that finds the resource running has an unexpected result too, but is no failure.
    let failure = records
        .filter(|it| it.failed() && it.code != 0)
        .max_by_key(|it| it.call)
        .map(|it| {
            let why = if it.reason.is_empty() {
                ExitCode::from(it.code).to_string()
            } else {
                it.reason.clone()
            };
            format!("its {} failed: {why}", it.operation)
        });
    state.map(String::from).into_iter().chain(failure)
}

/// Describes a part of a score in the program's terms, which have no ids for constraints.
fn score_text(reason: &Reason) -> Option<String> {
    let cause = match &reason.cause {
        // The node's state is shown already.
        Cause::Unavailable => return None,
        Cause::Location(_) => "a location constraint".into(),
        Cause::ColocatedWith { primary, .. } => format!("its colocation with {primary}"),
        Cause::DependentPreference { dependent, .. } => {
            format!("the scores of {dependent}, which is colocated with it")
        }
        Cause::MigrationThreshold { .. } | Cause::Failure(_) => "failures".into(),
        other => other.to_string(),
    };
    Some(format!("{} by {cause}", reason.amount()))
}
