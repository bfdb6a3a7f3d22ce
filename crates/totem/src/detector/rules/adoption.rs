//! A node that another member has excluded is suspected here too, unless this node knows better.
//!
//! Only a few members watch each host, and deadlines differ from member to member. Without this rule all would wait for the slowest.
//! Totem adopts any member's failed list, so that one sick member can split the healthy ones.

use crate::detector::observation::View;
use crate::detector::peers::{Peers, Sign, Stage};
use crate::wire::Join;

/// Handles a JOIN that is an answer.
pub(in crate::detector) fn on_answer(peers: &mut Peers, view: &View<'_>, join: &Join) {
    // The excluded node must have had a JOIN to answer. A corosync that has passed on the commit token is silent until then.
    if peers.stage != Stage::Gather
        || view.predates_ring(join)
        || join.failed_list.contains(&view.me)
    {
        return;
    }
    let (wait, is_from_member) = (view.deadlines().answer(), view.is_member(join.system_from));
    // A node that was away has excluded nodes for a silence that was probably its own.
    let sender = peers.candidate(join.system_from).proposal.as_ref();
    let is_witness = is_from_member && sender.is_some_and(|it| !it.rank.was_away);
    let is_recent = |at| view.now < at + wait;
    // Only members have a say about members.
    for &node in join
        .failed_list
        .iter()
        .filter(|node| view.lists.is_proc(**node) && (is_from_member || !view.is_member(**node)))
    {
        let host_answered = peers.watched.get(&node).and_then(|host| host.answered);
        // The answer of a node whose messages trickle in waits behind them.
        let trickled = peers
            .all
            .get(&node)
            .and_then(|peer| peer.last_heard)
            .min(peers.trickled);
        let is_alive = host_answered
            .max(trickled)
            .is_some_and(|at| view.now < at + wait * 2);
        let candidate = peers.candidate(node);
        // A fast ring doesn't wait for a node that hasn't answered at all. It is readmitted if its answer was only a little late.
        let is_hasty =
            is_witness && candidate.answered.is_none() && view.timing.suspect_timeout().is_some();
        if !is_alive && (is_hasty || !candidate.unanswered_since().is_none_or(is_recent)) {
            candidate.suspicion.get_or_insert((Sign::Silence, view.now));
        }
    }
}
