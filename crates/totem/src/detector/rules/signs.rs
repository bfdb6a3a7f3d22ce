//! The rule of certain signs: a closed port, a new process, a LEAVE and a lost carrier need no
//! timeout, so they start a gather phase at once (Leners and others, "Falcon").

use core::time::Duration;

use crate::detector::observation::{Verdict, View};
use crate::detector::peers::{Peers, Sign, Stage};
use crate::event::GatherReason;
use crate::{Instant, NodeId};

/// Handles an ICMP refusal from a node's host. `checked` is how long the transport has already
/// waited for the node since.
pub(in crate::detector) fn on_refusal(
    peers: &mut Peers,
    view: &mut View<'_>,
    node: NodeId,
    checked: Duration,
) {
    let applies = view.timing.detection.refused && node != view.me && view.lists.is_candidate(node);
    if applies && view.now >= peers.peer(node).refusals_ignored_until {
        // The host has answered, so a node that is restarting only needs the time to send a JOIN.
        let due = view.now + view.timing.join.saturating_sub(checked);
        suspect(
            peers,
            view,
            node,
            (Sign::Refusal, due),
            GatherReason::Refused(node),
        );
    }
}

/// Suspects a candidate, and starts a gather phase in which it can answer.
pub(super) fn suspect(
    peers: &mut Peers,
    view: &mut View<'_>,
    node: NodeId,
    (sign, due): (Sign, Instant),
    reason: GatherReason,
) {
    peers.candidate(node).suspect(sign, due);
    if peers.stage != Stage::Gather {
        view.decide(Verdict::Gather(reason));
    }
}

/// Clears a node of all suspicion, because it has answered.
pub(in crate::detector) fn on_answer(peers: &mut Peers, view: &View<'_>, node: NodeId) {
    let candidate = peers.candidate(node);
    (candidate.answered, candidate.is_overdue) = (Some(view.now), false);
    // A refusal may answer a datagram from before the node's start. A false refusal may come from a
    // packet filter, whose further refusals would start one gather phase after the other.
    let quiet = match candidate.suspicion.take() {
        Some((Sign::Refusal, _)) => view.timing.token,
        _ => view.timing.join * 2,
    };
    let until = &mut peers.peer(node).refusals_ignored_until;
    *until = (*until).max(view.now + quiet);
}

/// Excludes a node that has itself said that it is gone: it is leaving, has declared itself failed,
/// or has restarted. This applies in a patient ring too.
pub(in crate::detector) fn on_departure(peers: &mut Peers, node: NodeId) {
    let candidate = peers.candidate(node);
    (candidate.is_overdue, candidate.answered) = (true, None);
}

/// Suspects the node `by`, which has excluded this node and won't readmit it. The sooner this node
/// forms a ring of its own, the sooner it stops acting on the old ring's quorum.
pub(in crate::detector) fn on_exclusion(peers: &mut Peers, view: &View<'_>, by: NodeId) {
    // A JOIN that has waited during a stall of this node is outdated, and the next JOIN will be an
    // answer.
    let began = if peers.stage == Stage::Gather {
        peers.gather_began
    } else {
        view.now
    };
    let resumed = view
        .latency
        .last_pause
        .map_or(began, |(end, _)| end.max(began));
    let due = resumed + view.deadlines().join_interval() * 2;
    peers.candidate(by).suspect(Sign::Exclusion, due);
}

/// Suspects all other candidates, because this node's own address or carrier is gone and no token
/// can arrive.
pub(in crate::detector) fn on_unplugged(peers: &mut Peers, view: &mut View<'_>) {
    if view.timing.detection.unplugged && view.lists.candidates().nth(1).is_some() {
        // The other nodes get the answer timeout from now, and again from when the first of them is
        // heard.
        let due = *peers.reconnected.insert(view.now);
        let (me, lists) = (view.me, view.lists);
        for node in lists.candidates().filter(|node| *node != me) {
            suspect(
                peers,
                view,
                node,
                (Sign::Silence, due),
                GatherReason::Unplugged,
            );
        }
    }
}
