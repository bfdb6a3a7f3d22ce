//! The adoption rule: if another member has excluded a node, this node suspects that node too,
//! unless it has evidence that the node is alive.
//!
//! Only a few members ping each host, and timeouts differ from member to member. Without this rule,
//! all members would wait for the slowest timeout. Totem adopts any member's failed list
//! unconditionally, so that one sick member can split the healthy members.

use crate::detector::observation::View;
use crate::detector::peers::{Peers, Sign, Stage};
use crate::wire::Join;

/// Adopts suspicions from the failed list of a JOIN whose sender hears this node.
pub(in crate::detector) fn on_answer(peers: &mut Peers, view: &View<'_>, join: &Join) {
    // Outside the gather phase this node sends no JOIN that the excluded node could answer, so the
    // node's silence means nothing. An outdated JOIN, or one that excludes this node as well, is no
    // evidence either.
    if peers.stage != Stage::Gather
        || view.predates_ring(join)
        || join.failed_list.contains(&view.me)
    {
        return;
    }
    let (wait, is_from_member) = (
        view.deadlines().answer_timeout(),
        view.is_member(join.system_from),
    );
    // A sender that was paused or cut off has probably excluded nodes because of its own outage.
    // That doesn't hold in a large ring, whose own traffic delays all members so much that they
    // count as paused.
    let sender = peers.candidate(join.system_from).proposal.as_ref();
    let is_witness = is_from_member
        && sender.is_some_and(|sender| !sender.rank.was_away || view.deadlines().is_large());
    let is_recent = |at| view.now < at + wait;
    // A node from outside the ring can't make this node suspect a member.
    for &node in join.failed_list.iter().filter(|node| {
        view.lists.is_in_join_list(**node) && (is_from_member || !view.is_member(**node))
    }) {
        // The host of a killed process answers too. After a time of overload, knet may take seconds
        // to confirm its report of a closed port.
        let host_answered = peers
            .monitored
            .get(&node)
            .filter(|host| !host.is_refusing)
            .and_then(|host| host.answered);
        // If a long message from the node is arriving slowly, the node's JOIN is probably queued
        // behind that message.
        let slow_reassembly = peers
            .all
            .get(&node)
            .and_then(|peer| peer.last_heard)
            .min(peers.last_slow_reassembly);
        let is_alive = host_answered
            .max(slow_reassembly)
            .is_some_and(|at| view.now < at + wait * 2);
        let candidate = peers.candidate(node);
        // A fast ring doesn't wait for a node that hasn't answered at all. It is readmitted if its
        // answer was only a little late.
        let is_immediate =
            is_witness && candidate.answered.is_none() && view.timing.suspect_timeout().is_some();
        if !is_alive && (is_immediate || !candidate.unanswered_since().is_none_or(is_recent)) {
            let sign = if is_immediate {
                Sign::Witness
            } else {
                Sign::Silence
            };
            candidate.suspect(sign, view.now);
        }
    }
}
