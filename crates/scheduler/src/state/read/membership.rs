//! Determines from a member's status entry whether it is online, pending, or must be fenced. The
//! conditions and the texts of the reasons are Pacemaker's.

use crate::cib::NodeState;
use crate::cib::value::{is_true, parse_bool};
use crate::state::cluster::Cluster;
use crate::state::node::{Node, NodeKind};

/// What follows from a node's status entry, besides whether the node is online.
pub(super) enum Membership {
    /// The node is a full member, or has left cleanly.
    Settled,
    /// The node is in the ring, but its controller hasn't joined yet.
    Pending,
    /// The state of the node's resources is unknown, and fencing is disabled.
    Unclean,
    /// The node must be fenced, for this reason.
    Fence(&'static str),
}

/// The fields of a `node_state` that describe a member.
struct Entry<'s> {
    /// When the node joined the ring, in seconds since the Unix epoch. It is 0 if the node is
    /// absent, and `None` if it has never been seen.
    ring_since: Option<i64>,
    has_controller: bool,
    /// How far the controller has joined: `down`, `pending`, `member` or `banned`.
    join: &'s str,
    /// True if the node was a member and hasn't left cleanly.
    is_expected: bool,
}

/// Returns whether a node is online, and what else its status entry says.
pub(super) fn membership(
    cluster: &Cluster<'_>,
    node: &Node,
    state: &NodeState,
) -> (bool, Membership) {
    if node.kind == NodeKind::Ping {
        return (false, Membership::Settled);
    }
    let entry = Entry::read(cluster, state);
    if cluster.config.fencing {
        // A node that shuts down is gone once its controller is, even if it is still in the ring.
        return if node.requests_shutdown() {
            (entry.has_controller, Membership::Settled)
        } else {
            (entry.in_ring(), with_fencing(cluster, node, &entry))
        };
    }
    if entry.in_ring() && entry.has_controller && entry.join == "member" {
        (true, Membership::Settled)
    } else if entry.in_ring() && entry.is_expected && !node.requests_shutdown() {
        (false, Membership::Unclean)
    } else {
        (false, Membership::Settled)
    }
}

/// Judges a node that isn't shutting down, when fencing is enabled. The first matching rule
/// decides.
fn with_fencing(cluster: &Cluster<'_>, node: &Node, entry: &Entry<'_>) -> Membership {
    use Membership::{Fence, Pending, Settled};
    let terminate = is_termination_requested(cluster, node);
    let is_present = entry.in_ring() || entry.has_controller;
    match entry.join {
        _ if entry.ring_since.is_none() => Fence("peer has not been seen by the cluster"),
        "banned" => Fence("peer failed Pacemaker membership criteria"),
        // The requested fencing has already happened.
        "down" if terminate && !is_present => Settled,
        _ if terminate && cluster.release.terminate_takes_precedence() => {
            Fence("fencing was requested")
        }
        // The node left cleanly, and may be coming back.
        _ if !terminate && !entry.is_expected => {
            if entry.is_overdue(cluster) {
                Fence("peer pending timed out on joining the process group")
            } else if is_present {
                Pending
            } else {
                Settled
            }
        }
        _ if !entry.in_ring() => Fence("peer is no longer part of the cluster"),
        _ if !entry.has_controller => Fence("peer process is no longer available"),
        _ if terminate => Fence("termination was requested"),
        "pending" | "down" => Pending,
        "member" => Settled,
        _ => Fence("peer was in an unknown state"),
    }
}

impl<'s> Entry<'s> {
    fn read(cluster: &Cluster<'_>, state: &'s NodeState) -> Self {
        let (ring, controller) = (state.attrs.get("in_ccm"), state.attrs.get("crmd"));
        let has_times = cluster.release.membership_has_timestamps();
        let time = |text: &str| text.parse::<i64>().ok().filter(|since| *since >= 0);
        let ring_since = ring.and_then(|text| match parse_bool(text) {
            _ if !has_times => Some(i64::from(is_true(Some(text)))),
            // A member without a time counts as having joined just now.
            Some(true) => Some(cluster.now.max(1)),
            Some(false) => Some(0),
            None => time(text),
        });
        let expected = state.attrs.get("expected");
        Self {
            ring_since,
            has_controller: controller == Some("online")
                || has_times && controller.and_then(time).is_some_and(|since| since > 0),
            join: state.attrs.get("join").unwrap_or("down"),
            is_expected: expected.is_some_and(|word| word.eq_ignore_ascii_case("member")),
        }
    }

    fn in_ring(&self) -> bool {
        self.ring_since.is_some_and(|since| since > 0)
    }

    /// Returns true for a member of the ring whose controller hasn't joined within
    /// `node-pending-timeout`.
    fn is_overdue(&self, cluster: &Cluster<'_>) -> bool {
        let timeout = cluster.config.node_pending_timeout;
        cluster.release.membership_has_timestamps()
            && timeout > 0
            && self.in_ring()
            && !self.has_controller
            && cluster.now >= self.ring_since.unwrap_or(0).saturating_add(timeout)
    }
}

/// Returns true if the node attribute `terminate` requests that the node be fenced. Its value is a
/// boolean or the time of the request.
fn is_termination_requested(cluster: &Cluster<'_>, node: &Node) -> bool {
    let Some(value) = node.attribute("terminate") else {
        return false;
    };
    parse_bool(value).unwrap_or_else(|| {
        if cluster.release.terminate_takes_precedence() {
            value.parse::<i64>().is_ok_and(|time| time > 0)
        } else {
            // Pacemaker 2.1.5 only looks at the first character.
            value.starts_with(|first: char| matches!(first, '1'..='9'))
        }
    })
}
