//! Builds the answers about resources, nodes and failures from the state of the resource manager,
//! and converts clients' changes for it. It also detects whether Pacemaker is running, by its
//! process groups.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use ringwright_node::unstable::Stack;
use ringwright_node::unstable::manager::resource::Operation;
use ringwright_node::unstable::manager::{self, Manager, PRIVATE, Presence};
use ringwright_scheduler::cib::primitive::base_id;
use ringwright_scheduler::cib::value::is_true;
use ringwright_scheduler::{Options, active};
use ringwright_totem::{GroupName, Instant, NodeEntry, NodeId, quorum};

use crate::control::report::Links;
use crate::control::resources::{
    Change, Changing, Cib, ClusterNode, DescribedEvent, Failure, Lease, NodeState, Nodes,
    PastFencing, Resource, ResourceEvent, Resources,
};

/// Process groups that indicate a running Pacemaker.
const PACEMAKER: [&[u8]; 5] = [b"pacemakerd", b"crmd", b"cib", b"attrd", b"stonith-ng"];

/// Converts a client's change for the resource manager.
pub(crate) fn change(change: Change) -> manager::Change {
    match change {
        Change::Replace { xml, base } => manager::Change::Replace {
            text: xml.into(),
            based_on: base,
        },
        Change::Cleanup { resource, node } => manager::Change::Cleanup { resource, node },
        Change::Attribute {
            node, name, value, ..
        } => manager::Change::Attribute { node, name, value },
        Change::Fail { resource, node } => manager::Change::Fail { resource, node },
        Change::ConfirmFenced { node } => manager::Change::ConfirmFenced { node },
    }
}

/// Returns the configuration with its status.
pub(crate) fn cib(manager: &Manager) -> Cib {
    let version = manager.shared().config.version();
    Cib {
        version: version.to_string(),
        base: (version.admin_epoch, version.epoch),
        xml: manager.cib().to_xml(),
    }
}

/// Returns the CIB as passed to placement, with the last known states while a cleanup is probing.
pub(crate) fn placed_cib(manager: &Manager) -> Cib {
    Cib {
        xml: manager.cib_to_place().to_xml(),
        ..cib(manager)
    }
}

/// Returns the nodes with their attributes.
pub(crate) fn all_nodes(node: &Stack, manager: &Manager) -> Nodes {
    Nodes {
        node: node_name(node, node.config().me()),
        quorate: node.is_quorate(),
        nodes: nodes(node, manager, &Links::default()),
    }
}

/// Returns the state of all resources and nodes. `now` is the time on the node's clock, and `links`
/// are the links to the other nodes.
pub(crate) fn resources(node: &Stack, manager: &Manager, now: Instant, links: &Links) -> Resources {
    let shared = manager.shared();
    let name = |id: NodeId| node_name(node, id);
    Resources {
        node: name(node.config().me()),
        settled: manager.is_settled(),
        pacemaker: defers_to_pacemaker(node) && !has_resources(node),
        quorate: manager.is_quorate() && !node.is_quorum_suspended(),
        dc: manager.dc().map(name),
        version: shared.config.version().to_string(),
        now: shared.now,
        nodes: nodes(node, manager, links),
        resources: list(manager, &name),
        failures: failures(manager),
        lease_ms: manager.own_lease_length().map(millis),
        leases: manager
            .leases()
            .map(|(resource, until)| Lease {
                resource: resource.to_owned(),
                left_ms: until.map(|until| millis(until.since(now))),
            })
            .collect(),
        running: manager
            .running()
            .map(|(_, step, _)| describe(&step.work, manager, &name))
            .chain(manager.carried_over().map(|(node, begun)| {
                let node = name(node);
                begun.map_or_else(
                    || format!("a fencing by {node}"),
                    |(resource, operation)| format!("{resource} {operation}_0 on {node}"),
                )
            }))
            .collect(),
        warnings: manager.warnings(),
        no_quorum: no_quorum(node, manager),
        standing: manager.unrunnable(),
        unfenced: manager
            .unfenced()
            .map(|(node, why)| {
                (
                    shared
                        .nodes
                        .get(&node)
                        .map_or_else(|| name(node), |n| n.name.clone()),
                    why,
                )
            })
            .collect(),
        fencings: fencings(manager, now, name),
        impossible: manager.planning_errors().map(str::to_owned).collect(),
    }
}

fn fencings(manager: &Manager, now: Instant, name: impl Fn(NodeId) -> String) -> Vec<PastFencing> {
    let clock = SystemTime::now().duration_since(UNIX_EPOCH);
    let clock = clock.unwrap_or_default();
    let past = manager.past_fencings().map(|past| PastFencing {
        node: name(past.node),
        by: name(past.by),
        confirmed: past.confirmed,
        at: clock.saturating_sub(now.since(past.at)).as_secs(),
        failure: past.failure.clone(),
    });
    past.collect()
}

/// Explains why the partition has no quorum, and what would change that. Returns `None` if it has
/// quorum.
fn no_quorum(node: &Stack, manager: &Manager) -> Option<String> {
    if node.is_quorum_suspended() {
        return Some("this node doesn't hear most members of its ring".to_owned());
    } else if manager.is_quorate() {
        return None;
    }
    let Some(votequorum) = node.engine().quorum().filter(|_| !node.is_quorate()) else {
        return Some("the nodes have not agreed on a state yet".to_owned());
    };
    let why = votequorum.explain();
    let describe = |change: &quorum::Change| match change {
        // Add a caution: if the operator lowers the expected votes on both sides of a split, both
        // run all resources.
        quorum::Change::LowerExpected(_) => {
            format!("{change}, if the other nodes are certainly off")
        }
        _ => change.to_string(),
    };
    let changes: Vec<String> = why.changes.iter().map(describe).collect();
    let verdict = why.to_string();
    let verdict = verdict.lines().next().unwrap_or_default();
    let verdict = verdict.strip_prefix("Not quorate: ").unwrap_or(verdict);
    Some(format!(
        "no quorum: {verdict}; it would change by {}",
        changes.join(", or ")
    ))
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// Returns the reason why a node is being fenced.
fn why_fenced(manager: &Manager, node: NodeId) -> &'static str {
    let status = manager.shared().nodes.get(&node);
    let is_requested = status.is_some_and(|it| it.attributes.contains_key("terminate"));
    match status.map(|it| it.presence) {
        Some(Presence::Member) if is_requested => "an administrator asked for it",
        Some(Presence::Member) => "an agent there could not stop its resource",
        Some(Presence::Unseen) | None => {
            "it has not been seen since the cluster started; only if it is certainly off, `ringwright stonith confirm` ends the wait"
        }
        Some(_) => "it is lost",
    }
}

/// Describes a step that is in progress, for `ringwright status`.
fn describe(work: &manager::Work, manager: &Manager, name: &impl Fn(NodeId) -> String) -> String {
    use manager::Work;
    match work {
        Work::Pseudo(point) => point.clone(),
        Work::Agent { node, action, .. } => {
            let every = action.interval.as_millis();
            format!(
                "{} {}_{every} on {}",
                action.resource,
                action.operation,
                name(*node)
            )
        }
        Work::Cancel {
            node,
            resource,
            key,
        } => format!("{resource} cancel {key} on {}", name(*node)),
        Work::ClearFailCount { node, resource } => format!("{resource} forgive on {}", name(*node)),
        Work::DeleteHistory { node, resource } => format!("{resource} forget on {}", name(*node)),
        Work::Fence {
            target, operation, ..
        } => format!(
            "fence {} ({operation}): {}",
            name(*target),
            why_fenced(manager, *target)
        ),
    }
}

fn nodes(node: &Stack, manager: &Manager, links: &Links) -> Vec<ClusterNode> {
    let shared = manager.shared();
    let ring = node.engine().ring().members();
    let mut ids: BTreeSet<NodeId> = node.config().nodes().iter().map(|entry| entry.id).collect();
    // Omit nodes that left cleanly and are no longer in the nodelist.
    let known = shared.nodes.iter();
    let known = known.filter(|(_, status)| status.presence != Presence::Left);
    ids.extend(known.map(|(id, _)| id));
    let cib = shared.config.document();
    let switch = |id: NodeId, option: &str| {
        let id = id.to_string();
        let configured = cib.nodes.iter().find(|node| node.attrs.id() == id);
        let values = configured.into_iter().flat_map(|node| &node.attributes);
        let value = values.into_iter().find_map(|set| set.get(option));
        is_true(value)
    };
    let state = |id: NodeId| {
        if manager.members().contains(&id) {
            return NodeState::Online;
        }
        if ring.contains(&id) {
            return if has_pacemaker(node, id) {
                NodeState::Pacemaker
            } else {
                NodeState::VotingOnly
            };
        }
        match shared.nodes.get(&id).map(|status| status.presence) {
            Some(Presence::Lost | Presence::Member) => NodeState::Lost,
            Some(Presence::Fenced) => NodeState::Fenced,
            Some(Presence::Left | Presence::Unseen) | None => NodeState::Offline,
        }
    };
    let attributes = |id: NodeId, is_private: bool| {
        let all = shared.nodes.get(&id).into_iter();
        let all = all.flat_map(|status| &status.attributes);
        let all = all.filter(|(name, _)| name.starts_with(PRIVATE) == is_private);
        all.map(|(name, value)| (name.trim_start_matches(PRIVATE).to_owned(), value.clone()))
            .collect()
    };
    ids.into_iter()
        .map(|id| ClusterNode {
            id: id.0,
            name: shared
                .nodes
                .get(&id)
                .map_or_else(|| node_name(node, id), |status| status.name.clone()),
            state: state(id),
            standby: switch(id, "standby"),
            maintenance: switch(id, "maintenance"),
            attributes: attributes(id, false),
            private: attributes(id, true),
            why: key_mismatch(links, id),
        })
        .collect()
}

/// Returns an explanation if the node is unreachable because it uses a different encryption key.
fn key_mismatch(links: &Links, id: NodeId) -> Option<String> {
    let node = links.nodes.iter().find(|node| node.node == id.0)?;
    let differs = !node.reachable && node.links.iter().any(|link| link.other_key);
    differs.then(|| {
        "it sends with another key, cipher or hash than is in force here: give all nodes the same corosync.conf and key file, then \
         `ringwright reload` here, and restart the daemon there"
            .to_owned()
    })
}

fn node_name(node: &Stack, id: NodeId) -> String {
    node.entry(id)
        .map_or_else(|| id.to_string(), NodeEntry::cib_name)
}

fn has_pacemaker(node: &Stack, id: NodeId) -> bool {
    let mut groups = node.engine().groups().all();
    groups.any(|(group, members)| {
        is_pacemakers(group) && members.iter().any(|process| process.node == id)
    })
}

/// Returns true if this group is one of Pacemaker's. Their names end with C's terminating NUL.
pub(crate) fn is_pacemakers(group: &GroupName) -> bool {
    let name = group.as_bytes();
    PACEMAKER.contains(&name.strip_suffix(&[0]).unwrap_or(name))
}

/// Returns true if Pacemaker manages the resources, because it runs on a node that also runs
/// ringwright.
pub(crate) fn defers_to_pacemaker(node: &Stack) -> bool {
    let members = node.manager().map_or(&[][..], Manager::members);
    members.iter().any(|id| has_pacemaker(node, *id))
}

/// Returns true if resources are configured here, so that Pacemaker must not run any.
pub(crate) fn has_resources(node: &Stack) -> bool {
    let manager = node.manager();
    manager.is_some_and(|manager| !manager.shared().config.cib().resources.is_empty())
}

/// Lists every configured primitive with its role, the nodes on which it runs, and the action that
/// is changing it.
fn list(manager: &Manager, name: &impl Fn(NodeId) -> String) -> Vec<Resource> {
    let shared = manager.shared();
    let maybe = |id: &str| {
        let holders = shared.possible_holders.held.get(id).into_iter().flatten();
        let holders = holders.filter_map(|node| shared.nodes.get(node));
        holders.map(|status| status.name.clone()).collect()
    };
    let cib = manager.cib_to_show();
    let options = Options {
        now: i64::try_from(manager.shared().now).ok(),
        ..Options::default()
    };
    let mut list: Vec<Resource> = Vec::new();
    for (id, agent) in configured_primitives(&cib.resources) {
        list.push(Resource {
            maybe: maybe(&id),
            disabled: shared.config.is_disabled(&id),
            id,
            agent,
            role: "Stopped".to_owned(),
            ..Resource::default()
        });
    }
    for found in active(&cib, &options).unwrap_or_default() {
        let id = found.resource.to_string();
        let plain = base_id(&id);
        let place = list.iter().position(|r| r.id == id || r.id == plain);
        let place = place.unwrap_or_else(|| {
            list.push(Resource {
                id: id.clone(),
                ..Resource::default()
            });
            list.len() - 1
        });
        let member = shared.node_of(&found.node);
        if member.is_some_and(|node| manager.members().contains(&node)) {
            let one = in_role(&mut list, place, found.role.name());
            one.nodes.push(found.node.to_string());
        } else if !list[place].maybe.iter().any(|name| **name == *found.node) {
            // The node isn't a member: the resource's state there is unknown.
            list[place].maybe.push(found.node.to_string());
        }
    }
    for (resource, changing) in running_changes(manager, name) {
        let plain = base_id(resource);
        let mut all = list.iter_mut();
        if let Some(found) = all.find(|r| r.id == resource || r.id == plain) {
            found.changing = Some(changing);
        }
    }
    list
}

/// Returns the entry for a resource's instances in `role`, inserting one if necessary. `first` is
/// the index of the resource's first entry. The instances of a promotable clone share an id, and
/// get one entry per role.
fn in_role<'a>(list: &'a mut Vec<Resource>, first: usize, role: &str) -> &'a mut Resource {
    let id = list[first].id.clone();
    let same = list.iter().skip(first).take_while(|it| it.id == id);
    let known = same
        .enumerate()
        .find(|(_, it)| it.role == role || it.nodes.is_empty());
    let known = known.map(|(place, _)| first + place);
    let place = known.unwrap_or(first + 1);
    if known.is_none() {
        let other = Resource {
            nodes: Vec::new(),
            maybe: Vec::new(),
            ..list[first].clone()
        };
        list.insert(place, other);
    }
    role.clone_into(&mut list[place].role);
    &mut list[place]
}

/// Returns the running actions that change a resource's state.
fn running_changes<'a>(
    manager: &'a Manager,
    name: &impl Fn(NodeId) -> String,
) -> impl Iterator<Item = (&'a str, Changing)> {
    let running = manager.running();
    let running = running.filter_map(|(_, step, _)| match &step.work {
        manager::Work::Agent { node, action, .. } => {
            Some((*node, action.resource.as_str(), action.operation))
        }
        _ => None,
    });
    let before = manager.carried_over();
    let before =
        before.filter_map(|(node, begun)| begun.map(|(id, operation)| (node, id, operation)));
    let all = running.chain(before);
    let all = all.filter(|(.., operation)| *operation != Operation::Monitor);
    all.map(|(node, resource, operation)| {
        let changing = Changing {
            operation: operation.to_string(),
            node: name(node),
        };
        (resource, changing)
    })
}

/// Returns every primitive with its agent, in document order.
fn configured_primitives(
    resources: &[ringwright_scheduler::cib::Resource],
) -> Vec<(String, String)> {
    use ringwright_scheduler::cib::{Primitive, Resource};
    fn id_and_agent(primitive: &Primitive) -> (String, String) {
        let parts = ["class", "provider", "type"].map(|name| primitive.attrs.get(name));
        let parts: Vec<_> = parts.into_iter().flatten().collect();
        (primitive.attrs.id().to_owned(), parts.join(":"))
    }
    let mut list = Vec::new();
    for resource in resources {
        match resource {
            Resource::Primitive(primitive) => list.push(id_and_agent(primitive)),
            Resource::Group(group) => list.extend(group.members.iter().map(id_and_agent)),
            Resource::Clone(clone) => {
                list.extend(configured_primitives(std::slice::from_ref(&*clone.child)));
            }
            Resource::Bundle(bundle) => list.extend(bundle.primitive.iter().map(id_and_agent)),
        }
    }
    list
}

/// Returns true for a probe that found the resource running: it expected "not running" (7), but got
/// running (0), promoted (8) or degraded (190, 191). That is no failure.
fn found_running(record: &manager::Record) -> bool {
    record.expected == 7 && record.status == 0 && matches!(record.code, 0 | 8 | 190 | 191)
}

fn failures(manager: &Manager) -> Vec<Failure> {
    let nodes = manager.shared().nodes.values();
    let mut failures = Vec::new();
    for node in nodes {
        for (resource, history) in &node.resources {
            let record = history.records().get("last_failure_0");
            if let Some(record) = record.filter(|record| !found_running(record)) {
                failures.push(Failure {
                    resource: resource.clone(),
                    operation: record.key(),
                    node: node.name.clone(),
                    code: record.code,
                    status: record.status,
                    call: record.call,
                    reason: record.reason.clone(),
                    log: record.log.clone(),
                    at: record.changed,
                    took_ms: record.took_ms,
                });
            }
        }
    }
    failures
}

/// Returns the names of the nodes, for [`event_for_clients`].
pub(crate) fn names(node: &Stack) -> BTreeMap<NodeId, String> {
    let listed = node.config().nodes().iter();
    let mut names: BTreeMap<_, _> = listed.map(|entry| (entry.id, entry.cib_name())).collect();
    if let Some(manager) = node.manager() {
        let known = manager.shared().nodes.iter();
        names.extend(known.map(|(id, status)| (*id, status.name.clone())));
    }
    names
}

/// Converts an event for clients. Nodes without a name appear by their ids.
pub(crate) fn event_for_clients(
    event: manager::Event,
    names: &BTreeMap<NodeId, String>,
) -> DescribedEvent {
    let name = |id| names.get(&id).cloned().unwrap_or_else(|| id.to_string());
    let text = event.with_names(name).to_string();
    let event = convert(event);
    DescribedEvent { event, text }
}

fn convert(event: manager::Event) -> ResourceEvent {
    use manager::Event as E;
    match event {
        E::Settled {
            members,
            quorate,
            version,
            dc,
        } => ResourceEvent::Settled {
            members: members.into_iter().map(|node| node.0).collect(),
            quorate,
            version: version.to_string(),
            dc: dc.0,
        },
        E::Configured(version) => ResourceEvent::Configured {
            version: version.to_string(),
        },
        E::Planned { transition, steps } => ResourceEvent::Planned { transition, steps },
        E::Ended {
            transition,
            abandoned,
        } => ResourceEvent::Ended {
            transition,
            abandoned: abandoned.map(|why| why.to_string()),
        },
        E::Done {
            node,
            resource,
            operation,
            interval,
            result: (status, code),
            expected,
            reason,
        } => ResourceEvent::Done {
            node: node.0,
            resource,
            operation: operation.to_string(),
            interval_ms: millis(interval),
            status,
            code,
            expected,
            reason,
        },
        E::WaitingForLeases {
            resource, holders, ..
        } => ResourceEvent::Waits {
            resource,
            holders: holders.into_iter().map(|node| node.0).collect(),
        },
        E::RestartDelayed {
            resource,
            failures,
            pause,
        } => ResourceEvent::Pauses {
            resource,
            failures,
            pause_ms: millis(pause),
        },
        E::Revoked { node } => ResourceEvent::Revoked { node: node.0 },
        E::LeaseExpired { resource } => ResourceEvent::Lapsed { resource },
        E::NotRenewed { resource, renewal } => ResourceEvent::NotRenewed {
            resource,
            why: renewal.to_string(),
        },
        E::Fenced { node, failure } => ResourceEvent::Fenced {
            node: node.0,
            failure,
        },
        E::NotPlaced(why) => ResourceEvent::NotPlaced { why },
        _ => ResourceEvent::Other,
    }
}
