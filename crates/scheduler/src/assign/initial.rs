//! Computes the scores that each resource has by itself, before any colocation is applied.

use alloc::vec::Vec;

use crate::arena::{NodeId, ResourceId};
use crate::cib::{INFINITY, Score};
use crate::constraint::{Constraints, Location, LossPolicy, Ticket};
use crate::reason::Cause;
use crate::state::{Actions, Cluster, Discovery, Failures, ResourceKind, Role, Scores, Status};

/// Adds tickets, shutdown locks, locations, stickiness, fail counts and exclusive discovery to the
/// scores of stage 1.
///
/// `actions` only tells which fail counts are about to be cleared. `status` is only changed by the
/// `loss-policy` of a ticket, which may fence a node or freeze a resource.
pub(crate) fn initial_scores(
    cluster: &Cluster<'_>,
    constraints: &Constraints<'_>,
    actions: &Actions,
    mut scores: Scores,
    status: &mut Status,
) -> Scores {
    for ticket in &constraints.tickets {
        let cause = || Cause::Ticket(ticket.name.into());
        scores.with_cause(cluster, ticket.resource, cause, |scores| {
            apply_ticket(cluster, ticket, scores, status);
        });
    }
    let primitives = cluster
        .top_level
        .iter()
        .flat_map(|top| cluster.primitives(*top));
    let primitives: Vec<_> = primitives.collect();
    for &primitive in &primitives {
        if let Some(lock) = locked_node(cluster, status, primitive) {
            scores.with_cause(
                cluster,
                primitive,
                || Cause::ShutdownLock,
                |scores| {
                    scores[primitive].ban_if(|node| node != lock);
                },
            );
        }
    }
    // Sums are clamped, so their order can matter. Pacemaker begins with the last location.
    for location in constraints.locations.iter().rev() {
        scores.discovery[location.resource].exclusive |= location.discovery == Discovery::Exclusive;
        scores.with_cause(
            cluster,
            location.resource,
            || location.cause.clone(),
            |scores| {
                apply_location(cluster, status, location, location.resource, scores);
            },
        );
    }
    for &primitive in &primitives {
        apply_stickiness(cluster, status, primitive, &mut scores);
    }
    for &node in &cluster.sorted_nodes {
        let failures = Failures::on(cluster, status, node);
        if failures.exist() {
            for &primitive in primitives
                .iter()
                .filter(|id| failures.reach_threshold(actions, **id))
            {
                ban_after_failures(
                    cluster,
                    primitive,
                    node,
                    failures.count(primitive),
                    &mut scores,
                );
            }
        }
    }
    for &top in &cluster.top_level {
        scores.with_cause(
            cluster,
            top,
            || Cause::Discovery,
            |scores| {
                apply_exclusive_discovery(cluster, top, scores);
            },
        );
    }
    scores
}

/// Bans a resource whose ticket isn't usable. If the ticket has been taken from a running resource,
/// `loss-policy` decides.
fn apply_ticket(
    cluster: &Cluster<'_>,
    ticket: &Ticket<'_>,
    scores: &mut Scores,
    status: &mut Status,
) {
    let state = status.ticket(ticket.name);
    if state.is_usable() {
        return;
    }
    // A ticket for the promoted role is enforced when the roles are chosen.
    let only_limits_promotion = ticket.role == Role::Promoted;
    for primitive in cluster.primitives(ticket.resource) {
        let is_lost = !state.granted && status[primitive].is_running();
        let has_role = ticket.role == Role::Unknown || ticket.role == status[primitive].role;
        match ticket.policy {
            LossPolicy::Stop => scores.ban_everywhere(cluster, primitive),
            LossPolicy::Fence | LossPolicy::Freeze if is_lost && !has_role => {}
            LossPolicy::Fence if is_lost => {
                scores.ban_everywhere(cluster, primitive);
                for node in status[primitive].running_on.clone() {
                    status.fence(cluster, node, "deadman ticket was lost");
                }
            }
            LossPolicy::Freeze if is_lost => status.block(primitive),
            _ if only_limits_promotion => {}
            _ => scores.ban_everywhere(cluster, primitive),
        }
    }
}

/// Returns the node to which `shutdown-lock` ties a primitive.
fn locked_node(cluster: &Cluster<'_>, status: &Status, primitive: ResourceId) -> Option<NodeId> {
    if !cluster.config.shutdown_lock {
        return None;
    }
    let config = &cluster[primitive];
    match (status[primitive].lock, &status[primitive].running_on[..]) {
        // A recorded lock ends when the resource has been started again.
        (Some((node, _)), running_on) => running_on.is_empty().then_some(node),
        // A resource gets a lock if its node is shutting down cleanly. Clones have their other
        // instances, and the cluster itself needs fence devices and connections.
        (None, &[node]) => {
            let is_lockable = !cluster.in_collective(primitive)
                && !config.is_fence_device()
                && !config.is_connection()
                && !config.orphan;
            let leaves_cleanly = status[node].shutdown && !status[node].unclean;
            (is_lockable && leaves_cleanly && !cluster[node].is_remote()).then_some(node)
        }
        (None, _) => None,
    }
}

/// Applies a location to `resource`, which is the location's resource or a part of it.
fn apply_location(
    cluster: &Cluster<'_>,
    status: &Status,
    location: &Location,
    resource: ResourceId,
    scores: &mut Scores,
) {
    let mut apply = |part: ResourceId, counts: bool| {
        // A location for the promoted role is applied when the roles are chosen.
        if location.role != Role::Unknown && location.role != status[part].next_role {
            return;
        }
        for &(node, score) in &location.nodes {
            scores[part].add_or_insert(node, if counts { score } else { 0 });
            let modes = &mut scores.discovery[part];
            if location.discovery > modes.nodes.get(&node).copied().unwrap_or_default() {
                modes.exclusive |= location.discovery == Discovery::Exclusive;
                modes.nodes.insert(node, location.discovery);
            }
        }
    };
    let config = &cluster[resource];
    apply(resource, true);
    match config.kind() {
        ResourceKind::Primitive => {}
        // In a colocated group, the later members are only allowed on the nodes. They pass their
        // scores on to the first member, so the location would otherwise count once per member.
        ResourceKind::Group => {
            for (index, &member) in config.children.iter().enumerate() {
                apply(member, index == 0 || !config.group_options().colocated);
            }
        }
        ResourceKind::Clone => {
            for &instance in &config.children {
                apply_location(cluster, status, location, instance, scores);
            }
        }
        // The connection and the resource inside don't run on the container's host.
        ResourceKind::Bundle => {
            for replica in config.replicas() {
                for part in [replica.container].into_iter().chain(replica.address) {
                    apply(part, true);
                }
            }
        }
    }
}

/// Adds a running primitive's stickiness to the score of its current node, so that it only moves
/// for a good enough reason.
fn apply_stickiness(
    cluster: &Cluster<'_>,
    status: &Status,
    primitive: ResourceId,
    scores: &mut Scores,
) {
    let stickiness = cluster[primitive].stickiness;
    // A resource that runs on several nodes has no node to stick to.
    let [node] = status[primitive].running_on[..] else {
        return;
    };
    // In an asymmetric cluster, stickiness must not allow a node that no location allows.
    let is_allowed = cluster.config.symmetric || scores[primitive].contains(node);
    if stickiness > 0 && status[primitive].managed && is_allowed {
        scores.with_cause(
            cluster,
            primitive,
            || Cause::Stickiness,
            |scores| {
                scores.add(cluster, primitive, node, stickiness);
            },
        );
    }
}

fn ban_after_failures(
    cluster: &Cluster<'_>,
    primitive: ResourceId,
    node: NodeId,
    failures: Score,
    scores: &mut Scores,
) {
    let banned = cluster.failure_owner(primitive);
    let cause = || Cause::MigrationThreshold {
        failures,
        threshold: cluster[primitive].migration_threshold,
    };
    scores.with_cause(cluster, banned, cause, |scores| {
        scores.add(cluster, banned, node, -INFINITY);
    });
}

/// Bans a resource from the nodes on which it is never probed, because of
/// `resource-discovery=exclusive` for other nodes.
fn apply_exclusive_discovery(cluster: &Cluster<'_>, resource: ResourceId, scores: &mut Scores) {
    if !scores.has_exclusive_discovery(cluster, resource) {
        return;
    }
    for &child in &cluster[resource].children {
        apply_exclusive_discovery(cluster, child, scores);
    }
    let modes = scores.discovery[resource].clone();
    scores[resource].ban_if(|node| !modes.is_exclusive_on(node));
}
