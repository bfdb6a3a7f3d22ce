//! The last safeguard of all fencing: no bug elsewhere may harm a healthy machine.

use core::fmt;

use ringwright_cib::value::parse_bool;
use serde::{Deserialize, Serialize};

use super::super::{SharedState, Situation};
use crate::NodeId;
use crate::shared::status::Presence;

/// Reason why a node isn't fenced although placement asks for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NotFencedReason {
    /// This partition has no quorum.
    NoQuorum,
    /// The node is online, no stop has failed there, and no administrator asked for it.
    Heard,
    /// Another node has the same name, so that a device could hit the wrong machine.
    Namesake,
    /// Another online node is fenced first.
    OneByOne,
    /// Other nodes are offline, and fencing this one would leave no majority.
    TooFewLeft,
    /// The last attempt failed. The next one follows after a pause, or when something changes.
    Later,
}

impl fmt::Display for NotFencedReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoQuorum => "this partition has no quorum",
            Self::Heard => "it is online, and no stop has failed there",
            Self::Namesake => {
                "another node has the same name, and the device could switch off the wrong one"
            }
            Self::OneByOne => "another online node is fenced first",
            Self::TooFewLeft => "other nodes are offline, and fencing it would leave no majority",
            Self::Later => "the last attempt failed",
        })
    }
}

/// Returns true if one of a member's agents tried to stop a resource and failed, and nothing has happened to that resource
/// since. Resources for which enough nodes were fenced are ignored.
pub(crate) fn is_stuck(shared: &SharedState, node: NodeId) -> bool {
    let status = shared.nodes.get(&node);
    let member = status.filter(|status| status.presence == Presence::Member);
    let mut histories = member.into_iter().flat_map(|status| &status.resources);
    histories.any(|(id, history)| shared.is_stuck_by(id, history))
}

/// The attribute of a node that an administrator wants fenced, as in Pacemaker.
pub(crate) const TERMINATE: &str = "terminate";

/// Returns true if there is a reason to fence a node that is online.
pub(crate) fn may_fence_online(shared: &SharedState, node: NodeId) -> bool {
    is_stuck(shared, node) || is_requested(shared, node)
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

/// Decides whether a node may be fenced. This partition must have quorum. An offline node may then always be fenced. An
/// online node may only be fenced on request, or after one of its agents tried to stop a resource and failed; see also
/// [`judge_online`].
///
/// Every fencing passes this check.
pub(crate) fn judge(
    situation: &Situation<'_>,
    target: NodeId,
    other_heard: bool,
) -> Result<(), NotFencedReason> {
    if !situation.quorate {
        return Err(NotFencedReason::NoQuorum);
    }
    if situation.shared.has_namesake(target) {
        return Err(NotFencedReason::Namesake);
    }
    if !situation.heard.contains(&target) {
        return Ok(());
    }
    if !may_fence_online(situation.shared, target) {
        return Err(NotFencedReason::Heard);
    }
    if other_heard {
        return Err(NotFencedReason::OneByOne);
    }
    judge_online(situation.shared, situation.heard, target)
}

/// Online nodes aren't fenced together, and not if that would leave no majority. A device may report success long before the
/// machine goes down, so a node that is still online after its fencing counts as being fenced.
pub(crate) fn judge_online(
    shared: &SharedState,
    heard: &[NodeId],
    target: NodeId,
) -> Result<(), NotFencedReason> {
    let mut tried = shared.unfenced.keys();
    if tried.any(|node| *node != target && heard.contains(node)) {
        Err(NotFencedReason::OneByOne)
    } else if shared.leaves_too_few() {
        Err(NotFencedReason::TooFewLeft)
    } else {
        Ok(())
    }
}
