//! Decides whom to believe when a JOIN declares nodes failed.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use crate::NodeId;
use crate::ring::Event;
use crate::ring::context::Context;
use crate::wire::Join;

/// The number of chances to reinstate a member that a node gets before others decide; see [`culprit`].
const QUEUED_REINSTATEMENTS: u32 = 4;

/// Merges new information from a JOIN into our lists. Returns true if they changed.
///
/// Three deviations from corosync ensure that this terminates. Failed lists sent before the last ring are ignored, and so are
/// those of nodes that were not on our ring; consensus decides. Just after we installed a ring or reinstated a node, until
/// `ignore_failures_until`, all are ignored, since their senders may not know our current state yet. They repeat their JOIN
/// if it still applies. A fourth protects healthy members; see [`outranks`] and [`culprit`]. Nodes that have
/// `agreed` may be silent because they have passed on a commit token.
pub(in crate::ring) fn learn(cx: &mut Context, join: &Join, agreed: &BTreeSet<NodeId>) -> bool {
    let from = join.system_from;
    let accused = join.failed_list.contains(&cx.me);
    if cx.lists.cover(&join.proc_list, &join.failed_list) || cx.lists.is_failed(from) {
        return false;
    }
    let mut news = false;
    for &node in &join.proc_list {
        news |= cx.lists.add_proc(node);
        // A node that is only in the sender's nodelist can't be on a ring with this one.
        if !cx.is_known(node) && cx.fail(node) {
            cx.event(Event::Unlisted(node));
            news = true;
        }
    }
    if !is_current(cx, join) && !join.is_leave() {
        return news;
    }
    if accused {
        // If a node considers us failed, we consider it failed too.
        news |= !may_be_withdrawn(cx, join) && cx.fail(from);
    } else if cx.installed.members.contains(&from) {
        let is_disputed = |node: &NodeId| *node != from && is_live_member(cx, *node, agreed);
        let disputed: Vec<_> = join
            .failed_list
            .iter()
            .copied()
            .filter(is_disputed)
            .collect();
        for &node in &join.failed_list {
            if !outranks(cx, node, from) {
                news |= culprit(cx, node, from, &disputed).is_some_and(|culprit| cx.fail(culprit));
            }
        }
    }
    if let (true, Some(&leaver)) = (join.is_leave(), join.failed_list.last()) {
        cx.event(Event::Left(leaver));
    }
    news
}

/// Returns false if the failed list of this JOIN may be outdated.
pub(super) fn is_current(cx: &Context, join: &Join) -> bool {
    // Sent before the ring that we shared, so it was delayed, usually while resolving a neighbour's address.
    let is_old = cx.installed.members.contains(&join.system_from)
        && join.ring_seq < cx.installed.ring_id.seq;
    !is_old && cx.now >= cx.ignore_failures_until
}

/// Returns true while a node that has declared this node failed gets time to reinstate it. In a large ring some node is likely to
/// err, and replies in kind would spread faster than they are taken back. One that misses most nodes is at fault itself.
fn may_be_withdrawn(cx: &mut Context, join: &Join) -> bool {
    let is_slip = join.failed_list.len() * 2 < join.proc_list.len();
    let applies = is_slip && cx.is_large() && !cx.mode.is_patient();
    let grace = grace(cx).filter(|_| applies);
    grace.is_some_and(|grace| cx.now < cx.arrivals.accuse(cx.me, cx.now) + grace)
}

/// Returns the time in which an accuser can reinstate a node. In a large ring, some are much slower than this node.
fn grace(cx: &Context) -> Option<Duration> {
    let own = cx.reinstate_after()? * QUEUED_REINSTATEMENTS;
    let longest = cx.timing.consensus / 2;
    Some(if cx.is_large() {
        longest
    } else {
        own.min(longest)
    })
}

/// Returns true if the word of `accuser` alone doesn't exclude `node`, a member that answered long before it.
pub(super) fn outranks(cx: &Context, node: NodeId, accuser: NodeId) -> bool {
    // corosync has started in place of a process that was already given up. It replies in kind, and never takes that back.
    let is_reply = cx.stances.is_corosync(accuser) && cx.arrivals.accused(accuser).is_some();
    !cx.is_corosync()
        && node != cx.me
        && cx.installed.members.contains(&node)
        && (is_reply || cx.arrivals.precedes(node, accuser, cx.usual_answer()))
}

/// Returns true if a member is still a candidate, and it has `agreed` and isn't suspected since, or it or its host has just answered.
fn is_live_member(cx: &Context, node: NodeId, agreed: &BTreeSet<NodeId>) -> bool {
    let heard = cx.arrivals.last(node).max(cx.pings.answered(node));
    let may_wait = agreed.contains(&node) && !cx.suspicions.contains(node);
    (may_wait || heard.is_some_and(|at| cx.now < at + cx.usual_answer() * 2))
        && cx.installed.members.contains(&node)
        && cx.lists.is_candidate(node)
        && !cx.suspicions.is_refused(node)
}

/// Returns who has to go now that the member `accuser` has declared `node` failed; `None` for nobody yet. Of those it has declared
/// failed, this node takes the `disputed` for alive.
///
/// A fast ring gives up on a node early, perhaps while its answer waits in a queue. So the accuser gets time to reinstate it. If it
/// then still misses several members, the fault is its own. If it misses one, that goes: on a path that is broken in one direction,
/// only the end that hears the other can tell when to call again.
fn culprit(cx: &mut Context, node: NodeId, accuser: NodeId, disputed: &[NodeId]) -> Option<NodeId> {
    let is_disputed = !cx.mode.is_patient() && disputed.contains(&node);
    let Some(mut grace) = grace(cx).filter(|_| is_disputed) else {
        return Some(node);
    };
    let since = cx.arrivals.accuse(node, cx.now);
    if cx.arrivals.accused(accuser).is_some_and(|at| at < since) {
        // It only replies in kind, so the first complaint is decided first.
        grace += cx.usual_answer();
    }
    (cx.now >= since + grace).then_some(if disputed.len() > 1 { accuser } else { node })
}
