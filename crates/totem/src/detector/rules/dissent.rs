//! The dissent rule: a candidate that answers, but keeps sending different lists, is eventually
//! given up. This replaces Totem's consensus timeout.
//!
//! This node then reports the candidate as unheard, so that all other nodes resolve the
//! disagreement like a broken path.

use crate::detector::observation::View;
use crate::detector::peers::Peers;
use crate::wire::Join;

/// Handles a JOIN that is an answer, before the candidate's `answered` is updated.
pub(in crate::detector) fn on_answer(peers: &mut Peers, view: &View<'_>, join: &Join) {
    let candidate = peers.candidate(join.system_from);
    // A long gap between two answers restarts the count: this node may have been paused, and the
    // JOIN may be outdated.
    let goes_on = candidate
        .answered
        .is_some_and(|at| view.now < at + view.timing.consensus);
    let dissents = view.lists.is_candidate(join.system_from)
        && !view.lists.equal(&join.proc_list, &join.failed_list);
    candidate.dissents_since =
        (goes_on && dissents).then(|| candidate.dissents_since.unwrap_or(view.now));
    // The other rules need up to `consensus`, and nodes apply them at different times.
    candidate.is_rejected = candidate
        .dissents_since
        .is_some_and(|since| view.now >= since + view.timing.consensus * 2);
}
