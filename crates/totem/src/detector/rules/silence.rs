//! The silence rule: a candidate that doesn't answer in time is excluded, until it does answer.
//! This file has the one formula for that timeout.

use core::time::Duration;

use super::hearing::outage_end;
use super::isolation::misses_most;
use crate::detector::observation::View;
use crate::detector::peers::{Candidate, Peers, Sign};
use crate::tuning::DOUBT_FACTOR;
use crate::{Instant, NodeId};

/// Marks the candidates whose timeout has expired. Returns the next deadline of any other
/// candidate.
pub(in crate::detector) fn review(peers: &mut Peers, view: &View<'_>) -> Option<Instant> {
    let limits = Limits::new(peers, view);
    let mut next = None;
    for (&node, candidate) in &mut peers.candidates {
        let was_excluded = peers.all.get(&node).map_or(0, |peer| peer.exclusions);
        match limits.deadline(view, node, candidate, was_excluded) {
            Some(due) if due <= view.now => candidate.is_overdue = true,
            Some(due) => next = Some(due.min(next.unwrap_or(due))),
            None => {}
        }
    }
    next
}

/// Returns how long the path between two members has to be reported as broken before one of the two
/// is excluded. A node only reports a path after its answer timeout, so that part of the wait has
/// already passed.
pub(super) fn path_timeout(view: &View<'_>) -> Duration {
    let (deadlines, consensus) = (view.deadlines(), view.timing.consensus);
    match view.timing.suspect_timeout() {
        Some(wait) => (deadlines.token_timeout() + deadlines.suspect_timeout(wait))
            .min(consensus)
            .saturating_sub(deadlines.answer_timeout()),
        // A patient ring has to wait for all of `consensus`. The reporter's answer timeout may be
        // much shorter than this node's, which grows with this node's own pauses.
        None => consensus.saturating_sub(deadlines.shortest_answer_timeout()),
    }
}

/// The parts of the formula that are the same for all candidates.
struct Limits {
    /// The time for a suspect's answer; `None` if `detect_suspect_timeout` is 0.
    suspect: Option<Duration>,
    /// The token timeout.
    token: Duration,
    /// When the gather phase began.
    began: Instant,
    /// When the join list last grew.
    grown: Instant,
    /// The deadline of the token timeout that was running when the gather phase began.
    token_due: Instant,
    /// Until this time, this node doubts its own hearing, because it misses most members.
    doubts_until: Instant,
    /// No node is excluded for silence or for unanswered pings before this time.
    earliest: Instant,
    /// Totem's consensus timeout doesn't exclude a node before this time.
    earliest_by_consensus: Instant,
}

impl Limits {
    fn new(peers: &Peers, view: &View<'_>) -> Self {
        let deadlines = view.deadlines();
        let suspect = view
            .modes
            .configured
            .suspect_timeout()
            .map(|wait| deadlines.suspect_timeout(wait));
        let has_answers = peers
            .candidates
            .values()
            .any(|candidate| peers.has_answered(candidate));
        let is_connected =
            has_answers || peers.monitored.values().any(|host| host.answered.is_some());
        // If a node is connected but misses most members, the fault is more likely its own (Dadgar,
        // Phillips and Currey, "Lifeguard").
        let doubt = DOUBT_FACTOR * u32::from(is_connected && misses_most(peers, view));
        let doubts_until = peers.gather_began + suspect.unwrap_or_default() * doubt;
        // After a pause, the answers still wait in the socket. After an outage, libknet only uses
        // its end of a link again after about `consensus`.
        let returned = outage_end(peers, view);
        let after_return = |wait| returned.map_or(Instant::ZERO, |at| at + wait);
        let links = if has_answers {
            view.timing.consensus * 2
        } else {
            deadlines.answer_timeout()
        };
        Self {
            suspect,
            token: deadlines.token_timeout(),
            began: peers.gather_began,
            grown: peers.join_list_grew,
            token_due: peers.token_due,
            doubts_until,
            earliest: doubts_until.max(after_return(deadlines.answer_timeout())),
            earliest_by_consensus: after_return(links),
        }
    }

    /// Returns the time at which a candidate is excluded unless it answers. `exclusions` is the
    /// number of consecutive rings that were formed without the candidate.
    fn deadline(
        &self,
        view: &View<'_>,
        node: NodeId,
        candidate: &Candidate,
        exclusions: u32,
    ) -> Option<Instant> {
        let since = candidate
            .unanswered_since()
            .filter(|_| candidate.since.is_some() && !candidate.is_overdue)?;
        let is_fast = view.timing.suspect_timeout().is_some();
        let by_silence = self.suspect.and_then(|suspect| {
            // A majority doesn't wait long for a node that it has already excluded. A patient ring
            // gives that node the full timeout once more.
            let quiet_until = if view.has_majority() && exclusions > u32::from(!is_fast) {
                since
            } else if !is_fast {
                return None;
                // A member that hasn't answered at all has been silent since the token's last
                // visit, so its wait started then.
            } else if view.is_member(node) && candidate.answered < Some(self.began) {
                self.token_due
            } else {
                since + self.token
            };
            Some((quiet_until + suspect).max(self.earliest))
        });
        let by_sign = candidate.suspicion.map(|(sign, due)| match sign {
            Sign::Refusal | Sign::Exclusion => due,
            Sign::Silence => due.max(self.earliest),
            // A pause of this node doesn't matter: an answer in its socket would have been read
            // before the witness's JOIN.
            Sign::Witness => due.max(self.doubts_until),
        });
        // corosync starts its consensus timeout again whenever it learns of another node.
        let consensus = since.max(self.grown) + view.timing.consensus;
        let by_consensus = self
            .earliest_by_consensus
            .clamp(consensus, consensus + view.timing.consensus * 2);
        [by_silence, by_sign]
            .into_iter()
            .flatten()
            .chain([by_consensus])
            .min()
    }
}
