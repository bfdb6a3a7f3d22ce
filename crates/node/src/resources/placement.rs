//! What a program sees of the resource manager: where resources run, and why.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;

use ringwright_scheduler::{Cause, Change, Options, Reason, Verb, place};
use ringwright_totem::NodeId;

use super::union::{STANDBY, UNDECLARED};
use crate::declaration::FENCE_DEVICE;
use crate::event::{Failure, Placement};
use crate::stack::Stack;
use crate::stack::manager::embedded::{AVOID, SCORE, WITNESS};
use crate::stack::manager::resource::ExitCode;
use crate::stack::manager::{Manager, NodeStatus, Presence, UNPLUGGED_BAN, Work};

/// Returns the present members that have a manager.
pub(super) fn members(manager: &Manager) -> impl Iterator<Item = (&NodeId, &NodeStatus)> {
    let nodes = manager.shared().nodes.iter();
    nodes.filter(|(_, status)| status.presence == Presence::Member)
}

/// Returns true if a member is on standby, and has stopped all its resources.
pub(super) fn is_drained(manager: &Manager, id: NodeId, status: &NodeStatus) -> bool {
    let is_busy = manager
        .running()
        .any(|(_, step, _)| matches!(&step.work, Work::Agent { node, .. } if *node == id));
    status.attributes.contains_key(STANDBY) && status.possibly_held().next().is_none() && !is_busy
}

fn runs(status: &NodeStatus, resource: &str) -> bool {
    let history = status.resources.get(resource);
    history.is_some_and(|history| history.digest_if_running().is_some())
}

/// Returns what is wrong with a resource on a node, if anything. `unplugged` is
/// [`Manager::unplugged`].
fn failure_of(
    (node, status): (NodeId, &NodeStatus),
    resource: &str,
    unplugged: &[(&str, &str)],
) -> Option<Failure> {
    let history = status.resources.get(resource);
    let records = || {
        history
            .into_iter()
            .flat_map(|history| history.records().values())
    };
    // A probe that finds the resource running has an unexpected result too, but is no failure.
    let failed = records().filter(|record| record.failed() && record.code != 0);
    let (reason, has_recovered) = match failed.max_by_key(|record| record.call) {
        _ if unplugged.contains(&(resource, &status.name)) => {
            ("its interface is down or unplugged".into(), false)
        }
        Some(record) => {
            let why = match &*record.reason {
                "" => ExitCode::from(record.code).to_string(),
                reason => reason.into(),
            };
            let is_outdated = records().any(|later| later.call > record.call);
            let reason = format!("its {} failed: {why}", record.operation);
            (reason, is_outdated && runs(status, resource))
        }
        None => {
            let reason = status.attributes.get(&format!("{AVOID}{resource}"))?;
            (reason.clone(), false)
        }
    };
    Some(Failure {
        resource: resource.into(),
        node,
        reason,
        has_recovered,
    })
}

impl Placement {
    /// Derives the placement of the cluster's resources, and of the resources that this node has
    /// `declared`.
    pub(super) fn new<'a>(manager: &'a Manager, declared: impl Iterator<Item = &'a str>) -> Self {
        let node_of = |name: &str| {
            let holder = members(manager).find(|(_, status)| runs(status, name));
            holder.map(|(id, _)| *id)
        };
        let configured = manager.shared().config.document().resources.iter();
        // A resource that nobody declares any more is still shown until it has stopped.
        let held = members(manager).flat_map(|(_, status)| status.possibly_held());
        let names = (configured
            .map(|resource| resource.attrs().id())
            .chain(declared)
            .chain(held))
        .filter(|name| *name != FENCE_DEVICE);
        let resources: BTreeMap<String, _> =
            names.map(|name| (name.into(), node_of(name))).collect();
        let (mut failures, unplugged) = (Vec::new(), manager.unplugged());
        for name in resources.keys() {
            let on = |(id, status): (&NodeId, _)| failure_of((*id, status), name, &unplugged);
            failures.extend(members(manager).filter_map(on));
        }
        let drained = members(manager).filter(|(id, status)| is_drained(manager, **id, status));
        Self {
            resources,
            standby: drained.map(|(id, _)| *id).collect(),
            failures,
        }
    }
}

/// Why a resource is where it is. `Display` shows it as below. The wording may change in any
/// release.
///
/// ```text
/// worker runs on node 2
///   node 1: on standby; +100 by a location constraint
///   node 2: +1 by stickiness
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Explanation {
    /// Where the resource runs, or what it waits for, in one line. Only the node that is about to
    /// start it knows of a wait for leases or for the network.
    pub summary: String,
    /// For each node's id, what speaks for and against that node: its state, the resource's last
    /// failure there, and scores.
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
pub fn explain(stack: &Stack, placement: &Placement, resource: &str) -> Option<Explanation> {
    let manager = stack.manager()?;
    let is_quorate = manager.is_quorate() && !stack.is_quorum_suspended();
    let (shared, node) = (manager.shared(), *placement.resources.get(resource)?);
    let options = Options {
        scores: true,
        now: shared.now.try_into().ok(),
        ..Options::default()
    };
    let (changes, reasons) = place(&manager.cib_to_place(), &options)
        .map(|placed| (placed.changes, placed.reasons))
        .unwrap_or_default();
    let unplugged = manager.unplugged();
    let describe = |(id, status): (&NodeId, &NodeStatus)| {
        let scores = reasons
            .iter()
            .filter(|reason| &*reason.resource == resource && *reason.node == *status.name)
            // A witness or an absent node declares nothing, so its state says all.
            .filter(|_| status.presence == Presence::Member)
            .filter(|_| !status.attributes.contains_key(WITNESS));
        let unfenced = manager
            .unfenced()
            .filter(|(node, _)| node == id)
            .map(|(_, why)| format!("not fenced: {why}"));
        (
            *id,
            (state_of(status).map(String::from).into_iter())
                .chain(
                    failure_of((*id, status), resource, &unplugged).map(|failure| failure.reason),
                )
                .chain(unfenced)
                .chain(scores.filter_map(score_text))
                .collect(),
        )
    };
    Some(Explanation {
        summary: summary(manager, is_quorate, (resource, node), &changes),
        nodes: shared.nodes.iter().map(describe).collect(),
    })
}

/// Says where a resource runs, which is on `node`, and what its next step among the scheduler's
/// `changes` waits for.
fn summary(
    manager: &Manager,
    is_quorate: bool,
    (resource, node): (&str, Option<NodeId>),
    changes: &[Change],
) -> String {
    let change = changes.iter().find(|change| &*change.resource == resource);
    let fenced = changes
        .iter()
        .find(|change| change.verb == Verb::Fence)
        .and_then(|change| change.source.as_ref());
    let is_configured = manager
        .shared()
        .config
        .document()
        .resources
        .iter()
        .any(|configured| configured.attrs().id() == resource);
    let detail = match (change, change.and_then(|change| change.dest.as_ref())) {
        _ if !manager.is_settled() => Some("the members are changing".into()),
        _ if !is_quorate => Some("this node's partition has no quorum".into()),
        _ if !is_configured => Some("the members haven't put its declaration into force".into()),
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
        (Some(_), Some(next)) if node.is_some_and(|node| node.to_string() != next.as_str()) => {
            Some(format!("it is about to move to node {next}"))
        }
        (Some(_), Some(next)) => Some(format!("it is about to start on node {next}")),
        (Some(change), None) => Some(format!("it is about to {}", change.verb.name())),
        (None, _) => node.is_none().then(|| "no node may run it".into()),
    };
    // Without quorum, this node can't know what another partition runs.
    let nowhere = if is_quorate {
        "nowhere"
    } else {
        "on no node that this node reaches"
    };
    let place = node.map_or(nowhere.into(), |node| format!("on node {node}"));
    format!(
        "{resource} runs {place}{}",
        detail
            .map(|detail: String| format!(": {detail}"))
            .unwrap_or_default()
    )
}

/// Describes what keeps a node from running resources.
fn state_of(node: &NodeStatus) -> Option<&'static str> {
    match node.presence {
        Presence::Member if node.attributes.contains_key(WITNESS) => Some("a witness"),
        Presence::Member if node.attributes.contains_key(STANDBY) => Some("on standby"),
        Presence::Member => node
            .attributes
            .contains_key("shutdown")
            .then_some("leaving"),
        Presence::Left => Some("has left"),
        Presence::Lost => Some("lost"),
        Presence::Fenced => Some("fenced"),
        Presence::Unseen => Some("not seen yet, or without resources"),
    }
}

/// Describes a part of a score in the program's terms, which have no ids for constraints.
fn score_text(reason: &Reason) -> Option<String> {
    let cause = match &reason.cause {
        // The node's state is shown already.
        Cause::Unavailable => return None,
        Cause::Location(id) if id.starts_with(UNDECLARED) => "not declaring it".into(),
        Cause::Location(id) if id.starts_with(SCORE) => "the nodes' scores".into(),
        Cause::Location(id) if id.starts_with(UNPLUGGED_BAN) => "failures".into(),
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
