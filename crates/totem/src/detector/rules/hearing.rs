//! Nodes exchange what they observe. Each JOIN lists the candidates that its sender doesn't hear,
//! and only counts as an answer for the other candidates. So a path that is broken in one direction
//! looks the same from both of its ends.
//!
//! Unlike an entry in Totem's failed list, an observation is never copied from another node, and
//! ends with the next JOIN that arrives.

use alloc::vec::Vec;
use core::time::Duration;

use crate::detector::observation::View;
use crate::detector::peers::{Candidate, Peers, Proposal, Rank, Stage};
use crate::lists::Lists;
use crate::wire::{Join, Observations};
use crate::{Instant, NodeId};

/// Returns what this node appends to its JOINs.
pub(in crate::detector) fn observations(peers: &Peers, view: &View<'_>) -> Observations {
    // A node that has filled in the commit token waits for no more JOINs, and corosync sends none
    // at that stage.
    let wait = if peers.stage == Stage::Gather {
        view.deadlines().answer_timeout()
    } else {
        Duration::MAX
    };
    let unheard = peers.quiet_for(view.now, wait, |node, candidate| {
        unheard_since(peers, view, node, candidate)
    });
    let unanswered = peers.quiet_for(view.now, wait, |_, candidate| candidate.unanswered_since());
    Observations {
        has_majority: view.has_majority() && !peers.is_in_minority,
        was_away: outage_end(peers, view)
            .is_some_and(|at| view.now < at + view.timing.consensus * 2),
        broken_paths: u16::try_from(unanswered.len()).unwrap_or(u16::MAX),
        unheard,
    }
}

/// Returns since when this node hasn't heard a candidate. [`Instant::ZERO`] has the candidate
/// reported at once.
fn unheard_since(
    peers: &Peers,
    view: &View<'_>,
    node: NodeId,
    candidate: &Candidate,
) -> Option<Instant> {
    let last_join = candidate
        .proposal
        .as_ref()
        .map(|proposal| proposal.received);
    let last_frame = peers.all.get(&node).and_then(|peer| peer.last_heard);
    if candidate.is_rejected {
        Some(Instant::ZERO)
    } else if last_join >= candidate.since {
        last_join
    } else if last_frame >= candidate.since && !view.is_member(node) {
        // The path from this candidate works, but its ring isn't gathering yet: our JOINs have a
        // long way to go, or fall into a quarantine. Until it gathers, that ring only has to send
        // one frame in each `merge` interval, from any of its members.
        Some(peers.last_received + view.timing.merge)
    } else if candidate.is_overdue {
        // A node that was excluded without having been heard should learn that as soon as possible.
        Some(Instant::ZERO)
    } else {
        candidate.since
    }
}

/// Records that a link of knet to a node works again.
pub(in crate::detector) fn on_link_up(peers: &mut Peers, view: &View<'_>, node: NodeId) {
    peers.peer(node).last_heard = Some(view.now);
}

/// Returns when this node's last pause or outage ended.
pub(super) fn outage_end(peers: &Peers, view: &View<'_>) -> Option<Instant> {
    peers
        .reconnected
        .max(view.latency.last_pause.map(|(end, _)| end))
}

/// Returns the rank of `node`, from the observations that the node has sent.
fn rank(view: &View<'_>, node: NodeId, said: &Observations) -> Rank {
    Rank {
        // A node that was away still believes that its old ring is the majority. If our ring has
        // the majority, we know better.
        is_newcomer: !said.has_majority || view.has_majority() && !view.is_member(node),
        was_away: said.was_away,
        is_corosync: view.modes.advertised.is_corosync(node),
        broken_paths: said.broken_paths,
        node,
    }
}

/// Records another node's JOIN. Returns true if it is an answer.
pub(in crate::detector) fn on_join(peers: &mut Peers, view: &View<'_>, join: &Join) -> bool {
    let (from, now, wait) = (
        join.system_from,
        view.now,
        view.deadlines().answer_timeout(),
    );
    let is_late = peers.stage == Stage::Gather && now > peers.gather_began + wait / 2;
    // If the first JOIN of this gather phase comes late, the outage was probably this node's own.
    // The other nodes then get their time anew.
    let is_heard = |candidate: &Candidate| {
        candidate.proposal.as_ref().map(|join| join.received) >= Some(peers.gather_began)
    };
    let was_unplugged =
        peers.stage == Stage::Gather && peers.reconnected >= Some(peers.gather_began);
    if (is_late || was_unplugged) && !peers.candidates.values().any(is_heard) {
        peers.reconnected = Some(now);
    }
    let before = peers.candidate(from).proposal.take();
    // corosync appends nothing. It never takes a failed node back, so its failed list has the
    // effect of broken paths.
    let mut said = join.observations.clone().unwrap_or_else(|| Observations {
        has_majority: view.has_majority(),
        was_away: false,
        broken_paths: u16::try_from(join.failed_list.len()).unwrap_or(u16::MAX),
        unheard: join.failed_list.clone(),
    });
    // A node may not know that it was away, and corosync doesn't say so. A late first JOIN shows
    // it.
    said.was_away |= before
        .as_ref()
        .map_or(is_late, |before| before.rank.was_away);
    let since = |node: &NodeId| match &before {
        Some(before) => before.unheard.get(node).copied().unwrap_or(now),
        // A node that has gathered alone only misses JOINs because this ring has sent none so far.
        // Its first report gets a grace period.
        None => now + wait,
    };
    let proposal = Proposal {
        received: now,
        lists: Lists::new(&join.proc_list, &join.failed_list),
        unheard: said
            .unheard
            .iter()
            .map(|node| (*node, since(node)))
            .collect(),
        rank: rank(view, from, &said),
    };
    let misses_me = proposal.unheard.contains_key(&view.me);
    // Only one of two nodes gives way when it is excluded. Otherwise each would go on excluding the
    // other for that reason alone.
    let outranks_me = || proposal.rank < rank(view, view.me, &observations(peers, view));
    let is_refusal = misses_me
        || proposal.lists.is_failed(view.me) && outranks_me() && !view.lists.is_failed(view.me);
    let candidate = peers.candidate(from);
    candidate.proposal = Some(proposal);
    !is_refusal && !candidate.is_rejected
}

/// Returns the nodes that have excluded this node and want a ring with a node of a better rank than
/// this node's. They won't readmit this node, whatever their own ranks are.
pub(in crate::detector) fn nodes_siding_with_better_rank(
    peers: &Peers,
    view: &View<'_>,
) -> Vec<NodeId> {
    let proposals = peers
        .candidates
        .values()
        .filter_map(|candidate| candidate.proposal.as_ref());
    let excluding = proposals.filter(|proposal| {
        proposal.received >= peers.gather_began && proposal.lists.is_failed(view.me)
    });
    let own = rank(view, view.me, &observations(peers, view));
    let best = excluding.clone().map(|proposal| proposal.rank).min();
    // A node that has declared itself failed is rightly excluded by all.
    let Some(best) = best.filter(|best| *best < own && !view.lists.is_failed(view.me)) else {
        return Vec::new();
    };
    excluding
        .filter(|proposal| proposal.lists.is_candidate(best.node))
        .map(|proposal| proposal.rank.node)
        .collect()
}

/// Returns true if a candidate's last JOIN is an answer in this gather phase, and has this node's
/// own lists.
pub(in crate::detector) fn agrees(peers: &Peers, view: &View<'_>, candidate: &Candidate) -> bool {
    let is_same = |proposal: &Proposal| {
        candidate.answered == Some(proposal.received) && proposal.lists == *view.lists
    };
    peers.has_answered(candidate)
        && candidate.suspicion.is_none()
        && candidate.proposal.as_ref().is_some_and(is_same)
}

/// Returns true if a candidate says that it doesn't hear the node from which it would get the
/// token.
pub(in crate::detector) fn misses_predecessor(
    peers: &Peers,
    view: &View<'_>,
    node: NodeId,
) -> bool {
    let proposal = peers
        .candidates
        .get(&node)
        .and_then(|candidate| candidate.proposal.as_ref());
    proposal
        .filter(|proposal| !proposal.unheard.is_empty())
        .is_some_and(|proposal| {
            let before = view
                .lists
                .candidates()
                .take_while(|other| *other != node)
                .last();
            before
                .or_else(|| view.lists.candidates().last())
                .is_some_and(|predecessor| proposal.unheard.contains_key(&predecessor))
        })
}
