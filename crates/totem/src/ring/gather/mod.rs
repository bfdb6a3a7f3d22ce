//! The gather phase, in which the nodes agree on the members of the next ring.
//!
//! Each node multicasts JOINs with its join list and its failed list, and merges the join lists
//! that it receives. The failure detector fills the failed list. Once all candidates have sent
//! equal lists, the candidate with the lowest id starts the commit phase.

use core::time::Duration;

use super::Phase;
use super::commit::Commit;
use super::context::Context;
use super::sequence::LEAP_MAX;
use super::timers::Timer;
use crate::RingId;
use crate::detector::Observation;
use crate::event::{Event, GatherReason};
use crate::wire::{self, CommitEntry, Header, Join};

/// The resolution of corosync's timers on a kernel with 250 ticks a second.
const COROSYNC_TIMER_TICK: Duration = Duration::from_millis(4);

/// The gather phase has no state of its own. Its lists outlast it, and the detector knows which
/// candidates agree.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Gather;

impl Gather {
    /// Starts the gather phase, or restarts it after a change of the lists, and sends a JOIN.
    pub(super) fn enter(cx: &mut Context, reason: GatherReason) -> Self {
        cx.stats.consensus_timeouts += u64::from(reason == GatherReason::ConsensusTimeout);
        cx.stats.gather_token_lost += u64::from(reason == GatherReason::ConsensusExpired);
        cx.stats.gather_entered += 1;
        cx.stats.continuous_gather = cx.stats.continuous_gather.saturating_add(1);
        cx.event(Event::Gather(reason));
        cx.renumber();
        cx.joins.ring_seq = cx.ring_id.seq;
        cx.lists.add_to_join_list(cx.me);
        cx.review_mode();
        cx.observe(Observation::Gather);
        for timer in [
            Timer::TokenLoss,
            Timer::TokenRetransmit,
            Timer::Hold,
            Timer::Merge,
        ] {
            cx.timers.cancel(timer);
        }
        // corosync leaves this timer running (`findings/corosync-heartbeat-skips-consensus.sh`).
        // If it is due within the same tick, it expires before corosync reads another node's JOIN.
        let is_due = cx.timers.at(Timer::Heartbeat) <= Some(cx.now + COROSYNC_TIMER_TICK);
        if is_due || !cx.timing.simulates_corosync() {
            cx.timers.cancel(Timer::Heartbeat);
        }
        cx.send_join_spaced();
        Self
    }

    /// Handles a JOIN: restarts the phase if our own JOIN has changed, and otherwise checks for
    /// consensus.
    pub(super) fn on_join(cx: &mut Context, join: &Join) -> Option<Phase> {
        let skip = cx.has_unannounced_skip().then_some(GatherReason::Join);
        // A JOIN that changes nothing must not restart the phase, or gathering might never end.
        if let Some(reason) = merge_join(cx, join).or(skip) {
            return Some(Phase::Gather(Self::enter(cx, reason)));
        }
        Self::commit_if_agreed(cx)
    }

    /// Accepts a commit token if it has exactly this node's candidates and a new ring id.
    pub(super) fn on_commit(cx: &mut Context, token: wire::Commit) -> Option<Phase> {
        let same_members = token
            .members
            .iter()
            .map(|&(node, _)| node)
            .eq(cx.lists.candidates());
        // As in corosync, the token is judged by its members and its sequence number alone. This
        // node need not have seen consensus itself, so a lost JOIN doesn't stop the ring.
        if !same_members || token.ring_id.seq <= cx.ring_id.seq {
            return None;
        }
        let rep = token.members.first().map(|&(node, _)| node);
        // The representative may have heard JOINs that we have not.
        let highest = cx.ring_seq_high.saturating_add(2 * LEAP_MAX);
        if token.ring_id.seq > highest || rep != Some(token.ring_id.rep) {
            cx.drop_implausible("ring id of a commit token");
            return None;
        }
        Commit::enter(cx, token)
    }

    /// Creates the commit token if all candidates agree and this node is their representative.
    pub(super) fn commit_if_agreed(cx: &mut Context) -> Option<Phase> {
        let is_agreed = cx.ask(|rules, view| rules.has_consensus(view));
        // Totem numbers a new ring four above the highest known ring. If that number isn't on disk
        // yet, `Ring::handle_preallocated` tries again.
        if !is_agreed || !cx.preallocate(cx.ring_seq_high + 4) {
            return None;
        }
        // A node that has declared itself failed forms a ring of its own, and merges with the other
        // nodes later.
        if cx.failed_to_receive {
            cx.failed_to_receive = false;
            cx.lists.reset(&[cx.me]);
        }
        if cx.lists.candidates().next() != Some(cx.me) {
            return None;
        }
        let members = cx.lists.candidates();
        let token = wire::Commit {
            header: Header::new(cx.me),
            token_seq: 0,
            ring_id: RingId::new(cx.me, cx.ring_seq_high + 4),
            retrans_flg: 0,
            memb_index: 0,
            members: members.map(|node| (node, CommitEntry::default())).collect(),
        };
        Commit::enter(cx, token)
    }
}

/// Merges a JOIN's join list into ours, and lets the detector judge its failed list. Returns the
/// reason if our lists have changed.
pub(super) fn merge_join(cx: &mut Context, join: &Join) -> Option<GatherReason> {
    let mut has_grown = false;
    for &node in &join.proc_list {
        // As in corosync, a node on the failed list has no say in the next ring, so its join list
        // isn't merged.
        if !cx.lists.is_failed(join.system_from) && cx.lists.add_to_join_list(node) {
            has_grown = true;
            // A node that is only in the sender's nodelist can't be on a ring with this node.
            if !cx.is_known(node) {
                cx.lists.add_failed(node);
                cx.event(Event::Unlisted(node));
            }
        }
    }
    if join.is_leave() && !cx.lists.is_failed(join.system_from) {
        cx.event(Event::Left(join.system_from));
    }
    let verdict = cx.observe(Observation::JoinMerged(join));
    has_grown.then_some(GatherReason::Join).or(verdict)
}

#[cfg(test)]
pub(super) mod tests;
