//! Gather phase: finds members until all of them agree.

use super::Phase;
use super::commit::Commit;
use super::context::Context;
use super::sequence::LEAP_MAX;
use crate::event::{Event, GatherReason};
use crate::timers::Timer;
use crate::wire::{self, CommitEntry, Header, Join};
use crate::{Instant, RingId};

#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Gather {
    began: Instant,
}

impl Gather {
    pub(super) fn enter(cx: &mut Context, reason: GatherReason) -> Self {
        cx.stats.gather_entered += 1;
        cx.stats.continuous_gather = cx.stats.continuous_gather.saturating_add(1);
        cx.event(Event::Gather(reason));
        cx.renumber();
        cx.lists.add_proc(cx.me);
        cx.review_mode();
        for timer in [
            Timer::TokenLoss,
            Timer::TokenRetransmit,
            Timer::Hold,
            Timer::Merge,
            Timer::Heartbeat,
        ] {
            cx.timers.cancel(timer);
        }
        cx.send_join_spaced();
        cx.start(Timer::Consensus, cx.timing.consensus);
        cx.detect(|rules| rules.on_gather());
        Self { began: cx.now }
    }

    pub(super) fn on_join(&self, cx: &mut Context, join: &Join) -> Option<Phase> {
        cx.detect(|rules| rules.on_hearing(join.system_from));
        cx.detect(|rules| rules.on_answer(join));
        if cx.lists.equal(&join.proc_list, &join.failed_list) {
            if cx.detect(|rules| rules.on_agreement(join)) {
                cx.postpone_join();
            }
            return Self::commit_if_agreed(cx);
        }
        let news = learn(cx, join, self.began) | cx.detect(|rules| rules.on_disagreement(join));
        news.then(|| {
            let next = Self::enter(cx, GatherReason::Join);
            let agrees = cx.detect(|rules| rules.implies_agreement(join));
            let committed = agrees.then(|| next.on_join(cx, join));
            committed.flatten().unwrap_or(Phase::Gather(next))
        })
    }

    /// Handles a commit token for the ring that we also proposed.
    pub(super) fn on_commit(cx: &mut Context, token: wire::Commit) -> Option<Phase> {
        let same_members = token
            .members
            .iter()
            .map(|&(node, _)| node)
            .eq(cx.lists.candidates());
        if !same_members || token.ring_id.seq <= cx.ring_id.seq {
            return None;
        }
        if cx.detect(|rules| rules.refuses_commit()) {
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

    pub(super) fn commit_if_agreed(cx: &mut Context) -> Option<Phase> {
        let is_agreed = if cx.failed_to_receive {
            cx.detect(|rules| rules.have_all_agreed_once())
        } else {
            cx.detect(|rules| rules.has_consensus())
        };
        if !is_agreed || !cx.reserve(cx.ring_seq_high + 4) {
            return None;
        }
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

/// Merges new information from a JOIN into our lists. Returns true if they changed. This node has been asking for the JOINs of the
/// others since `asked`.
///
/// Failed lists sent before the last ring are ignored. Just after we installed a ring or reinstated a node, all are ignored, since
/// their senders may not know our current state yet. They repeat their JOIN if it still applies.
pub(super) fn learn(cx: &mut Context, join: &Join, asked: Instant) -> bool {
    if cx.lists.cover(&join.proc_list, &join.failed_list) || cx.lists.is_failed(join.system_from) {
        return false;
    }
    let mut news = false;
    for &node in &join.proc_list {
        news |= cx.lists.add_proc(node);
        // A node that is only in the sender's nodelist can't be on a ring with this one.
        if !cx.is_known(node) && cx.detect(|rules| rules.exclude(node)) {
            cx.event(Event::Unlisted(node));
            news = true;
        }
    }
    if (cx.predates_ring(join) || cx.now < cx.detector.ignore_failures_until) && !join.is_leave() {
        return news;
    }
    news |= cx.detect(|rules| rules.on_failed_list(join, asked));
    if let (true, Some(&leaver)) = (join.is_leave(), join.failed_list.last()) {
        cx.event(Event::Left(leaver));
    }
    news
}

#[cfg(test)]
pub(super) mod tests;
