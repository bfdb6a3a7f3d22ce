//! The final check that every fencing has to pass, whatever the scheduler asks for.
//!
//! It exists so that a bug elsewhere can't switch off a healthy machine.
//! `docs/internals/invariants.md` lists the rules under "Who is fenced".

use core::fmt;

use ringwright_scheduler::cib::value::parse_bool;

use super::super::{PlanInput, SharedState};
use crate::NodeId;
use crate::shared::status::Presence;

/// Reason why a node isn't fenced although placement asks for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum NotFencedReason {
    /// This partition has no quorum.
    NoQuorum,
    /// The node is online, no stop has failed there, and no administrator asked for it.
    Online,
    /// Another node has the same name, so that a device could hit the wrong machine.
    DuplicateName,
    /// Online nodes are fenced one at a time, and another online node comes first.
    AnotherNodeFirst,
    /// Other nodes are already offline, so fencing this node would leave no majority.
    TooFewLeft,
    /// The last attempt failed. The next one follows after a pause, or when something changes.
    RetryPending,
}

impl fmt::Display for NotFencedReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoQuorum => "this partition has no quorum",
            Self::Online => "it is online, and no stop has failed there",
            Self::DuplicateName => {
                "another node has the same name, and the device could switch off the wrong one"
            }
            Self::AnotherNodeFirst => "another online node is fenced first",
            Self::TooFewLeft => "other nodes are offline, and fencing it would leave no majority",
            Self::RetryPending => "the last attempt failed",
        })
    }
}

/// Returns true if an agent on this member failed to stop a resource, and nothing has happened to
/// that resource since. Failed stops no longer count once too many nodes have been fenced for them.
pub(crate) fn has_failed_stop(shared: &SharedState, node: NodeId) -> bool {
    let status = shared.nodes.get(&node);
    let member = status.filter(|status| status.presence == Presence::Member);
    let mut histories = member.into_iter().flat_map(|status| &status.resources);
    histories.any(|(id, history)| shared.stop_justifies_fencing(id, history))
}

/// The attribute of a node that an administrator wants fenced, as in Pacemaker.
pub(crate) const TERMINATE: &str = "terminate";

/// Returns true if there is a reason to fence a node that is online.
pub(crate) fn may_fence_online(shared: &SharedState, node: NodeId) -> bool {
    has_failed_stop(shared, node) || is_requested(shared, node)
}

/// Returns true if an administrator asked to fence a node.
pub(super) fn is_requested(shared: &SharedState, node: NodeId) -> bool {
    let status = shared.nodes.get(&node);
    let value = status.and_then(|status| status.attributes.get(TERMINATE));
    value.is_some_and(|value| {
        let number = || value.parse::<i64>().is_ok_and(|number| number > 0);
        parse_bool(value).unwrap_or_else(number)
    })
}

/// Decides whether `target` may be fenced. Every fencing passes this check.
///
/// This partition must have quorum. An offline node may then always be fenced. An online node may
/// only be fenced on request, or after one of its agents failed to stop a resource; see also
/// [`check_online_target`]. `fences_other_online_node` is true if the same plan already fences an
/// online node.
pub(crate) fn check_target(
    situation: &PlanInput<'_>,
    target: NodeId,
    fences_other_online_node: bool,
) -> Result<(), NotFencedReason> {
    if !situation.quorate {
        return Err(NotFencedReason::NoQuorum);
    }
    if situation.shared.shares_name(target) {
        return Err(NotFencedReason::DuplicateName);
    }
    if !situation.ring_members.contains(&target) {
        return Ok(());
    }
    if !may_fence_online(situation.shared, target) {
        return Err(NotFencedReason::Online);
    }
    if fences_other_online_node {
        return Err(NotFencedReason::AnotherNodeFirst);
    }
    check_online_target(situation.shared, situation.ring_members, target)
}

/// Checks the limits on fencing an online node: only one at a time, and not if that would leave no
/// majority.
///
/// A device may report success long before the machine goes down, so a node that is still online
/// after its fencing still counts as being fenced.
pub(crate) fn check_online_target(
    shared: &SharedState,
    ring_members: &[NodeId],
    target: NodeId,
) -> Result<(), NotFencedReason> {
    let mut tried = shared.unfenced.keys();
    if tried.any(|node| *node != target && ring_members.contains(node)) {
        Err(NotFencedReason::AnotherNodeFirst)
    } else if shared.leaves_too_few() {
        Err(NotFencedReason::TooFewLeft)
    } else {
        Ok(())
    }
}
