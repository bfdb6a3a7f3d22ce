//! Of two candidates that don't hear each other, the one with the worse
//! [`Rank`](crate::detector::peers::Rank) is excluded.
//!
//! Each node goes through the candidates in the order of their ranks, and keeps a candidate if it
//! has a path to all candidates kept so far. The members of the first such clique hear each other's
//! JOINs, so all of them compute that same clique, whomever else they hear. Sources: Suresh and
//! others, "Stable and Consistent Membership at Scale with Rapid"; Ng and others, "Omni-Paxos".

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::silence::path_timeout;
use crate::detector::observation::View;
use crate::detector::peers::{Candidate, Peers, Proposal};
use crate::{Instant, NodeId};

/// Returns the candidates that answer this node, but have to be excluded because the path between
/// them and a better candidate is broken.
pub(in crate::detector) fn losers(peers: &Peers, view: &View<'_>) -> Vec<NodeId> {
    let is_live = |candidate: &Candidate| {
        candidate.since.is_some() && candidate.answered.is_some() && !candidate.is_overdue
    };
    let live = peers
        .candidates
        .values()
        .filter(|candidate| is_live(candidate));
    let mut proposals: Vec<_> = live
        .filter_map(|candidate| candidate.proposal.as_ref())
        .collect();
    // Usually only dead nodes are unheard.
    let mut unheard = proposals
        .iter()
        .flat_map(|proposal| proposal.unheard.keys());
    if !unheard.any(|node| *node == view.me || peers.candidates.get(node).is_some_and(is_live)) {
        return Vec::new();
    }
    let answer = view.deadlines().answer_timeout();
    // Old JOINs are sorted last. The last JOIN of a node that has died since would still claim that
    // all its paths work.
    proposals
        .sort_unstable_by_key(|proposal| (view.now >= proposal.received + answer, proposal.rank));
    let timeout = path_timeout(view);
    // A node that the last ring was formed without gets no grace period.
    let grace = |node| timeout * u32::from(!peers.was_excluded(node));
    // corosync only lists a node after its own timeout, so the only further wait is for the other
    // nodes' JOINs to arrive.
    let has_lasted = |report: &Proposal, since: Instant, wait| {
        report.received
            >= since
                + if report.rank.is_corosync {
                    answer
                } else {
                    wait
                }
    };
    // This runs for each JOIN, so it only visits the reported paths. Comparing all pairs would
    // overload a large ring.
    let (mut kept, mut missed_by_kept) = (BTreeSet::from([view.me]), BTreeSet::new());
    let mut losers = Vec::new();
    for next in proposals {
        let (node, wait) = (next.rank.node, grace(next.rank.node));
        let misses_kept = |(other, since): (&NodeId, &Instant)| {
            has_lasted(next, *since, wait) && kept.contains(other)
        };
        if missed_by_kept.contains(&node) || next.unheard.iter().any(misses_kept) {
            losers.push(node);
        } else {
            kept.insert(node);
            let missed = next
                .unheard
                .iter()
                .filter(|(other, since)| has_lasted(next, **since, grace(**other)));
            missed_by_kept.extend(missed.map(|(other, _)| *other));
        }
    }
    losers
}
