//! Gather phase: finds members until all of them agree.

mod accusations;

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_map::VecMap;

use super::Phase;
use super::commit::Commit;
use super::context::Context;
use super::event::{Event, GatherReason};
use super::lists::ascending;
use super::sequence::LEAP_MAX;
use super::suspicion::Reason;
use super::timers::Timer;
use crate::wire::{self, CommitEntry, Header, Join};
use crate::{Instant, NodeId, RingId};
pub(super) use accusations::learn;
use accusations::{answers, is_party};

/// Maximum number of consecutive reinstatements before the consensus timeout has to decide.
const REINSTATEMENTS_MAX: u32 = 16;

/// A node that misses most candidates waits this many times as long for them: the fault is more likely its own. Source: Dadgar,
/// Phillips and Currey, "Lifeguard: Local Health Awareness for More Accurate Failure Detection".
const DOUBT_FACTOR: u32 = 8;

#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Gather {
    /// Nodes whose JOIN matched our lists.
    consensus: BTreeSet<NodeId>,
    /// Start of this gather phase, and the time the slowest of those nodes took.
    began: Instant,
    slowest: Duration,
    /// Nodes that have sent any JOIN since then.
    heard: BTreeSet<NodeId>,
    /// The nodes that each of them declared failed in its last JOIN, ascending.
    failed_by: VecMap<NodeId, Vec<NodeId>>,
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
        if let Some(reinstate_after) = cx.reinstate_after() {
            cx.start(Timer::Reinstate, reinstate_after);
        }
        let gather = Self {
            consensus: BTreeSet::from([cx.me]),
            began: cx.now,
            slowest: Duration::ZERO,
            heard: BTreeSet::new(),
            failed_by: VecMap::new(),
        };
        gather.await_suspects(cx);
        gather
    }

    pub(super) fn on_join(&mut self, cx: &mut Context, join: &Join) -> Option<Phase> {
        if cx.said_deaf && join.system_from != cx.me {
            // This node has also missed the answers to its pings.
            cx.suspicions.doubt_pings(cx.now, cx.usual_answer());
        }
        cx.retract_deafness();
        // A fast ring takes a deaf node for a silent one.
        let is_deaf = cx.is_from_deaf(join) && cx.suspect_timeout().is_some();
        if is_deaf {
            self.void_agreement(cx, join.system_from);
        }
        let is_answer = !join.is_leave() && !is_deaf;
        if is_answer {
            self.note_first_answer(cx, join.system_from);
            self.heard.insert(join.system_from);
            cx.arrivals.on_join(join.system_from, cx.now);
            self.follow_reinstatement(cx, join);
            let failed = ascending(&join.failed_list).into_owned();
            self.failed_by.insert(join.system_from, failed);
            if !join
                .failed_list
                .iter()
                .any(|node| cx.reinstated.contains(node))
            {
                cx.agreeing.insert(join.system_from);
            }
        } else {
            self.heard.remove(&join.system_from);
            self.failed_by.remove(&join.system_from);
        }
        if cx.lists.equal(&join.proc_list, &join.failed_list) {
            if is_answer && self.consensus.insert(join.system_from) {
                self.slowest = cx.now.since(self.began);
                cx.postpone_join();
            }
            self.await_suspects(cx);
            return self.commit_if_agreed(cx);
        }
        let news = learn(cx, join, self.began) | self.confirm_failed(cx, join);
        news.then(|| self.enter_again(cx, join))
    }

    /// Brings this node's reinstatement forward if the sender has just reinstated a node. Deadlines differ from node to node, and a quick
    /// one would adopt the accusation again before a slow one took it back.
    fn follow_reinstatement(&self, cx: &mut Context, join: &Join) {
        let is_back = |node: &NodeId| {
            cx.lists.is_failed(*node)
                && !join.failed_list.contains(node)
                && join.proc_list.contains(node)
        };
        let before = self.failed_by.get(&join.system_from);
        if before.is_some_and(|failed| failed.iter().any(is_back))
            && let Some(wait) = cx.reinstate_after()
        {
            let heard_all = self.began + wait.min(cx.join_interval() * 3);
            cx.timers.set(Timer::Reinstate, heard_all.max(cx.now));
        }
    }

    /// If this node has long heard nobody, it was the one that was away.
    fn note_first_answer(&self, cx: &mut Context, from: NodeId) {
        let is_first = from != cx.me && !self.has_heard_others(cx);
        if is_first && cx.now > self.began + cx.usual_answer() {
            cx.returned = Some(cx.now);
        }
    }

    fn has_heard_others(&self, cx: &Context) -> bool {
        self.heard.iter().any(|node| *node != cx.me)
    }

    /// After an outage links come back one by one, and libknet uses its end only after about `consensus`. Returns until when this
    /// node waits for them: declaring a member failed would make those that hear this node exclude that member, too.
    fn awaits_links(&self, cx: &Context) -> Option<Instant> {
        let members = cx.installed.members.iter();
        let slow =
            members.filter(|node| cx.stances.is_corosync(**node) && cx.lists.is_candidate(**node));
        let linked = slow.filter_map(|node| cx.arrivals.linked(*node)).max();
        // A link that keeps coming up doesn't prolong the wait.
        let linked = linked.map(|at| at.min(self.began + cx.timing.consensus));
        let until = cx.returned.max(linked)? + cx.timing.consensus * 2;
        (!cx.is_corosync() && self.has_heard_others(cx) && cx.now < until).then_some(until)
    }

    /// Begins again after a JOIN has changed our lists. If it only excludes silent nodes, its sender has already agreed to the new
    /// lists. corosync waits until the sender repeats its JOIN.
    fn enter_again(&self, cx: &mut Context, join: &Join) -> Phase {
        let mut next = Self::enter(cx, GatherReason::Join);
        let is_silent = |node| !self.heard.contains(node) && cx.is_member(*node);
        let agrees = cx.timing.suspect_timeout().is_some()
            && !join.is_leave()
            && !join.failed_list.is_empty()
            && join.failed_list.iter().all(is_silent)
            && cx.installed.members == cx.lists.proc()
            && cx.lists.equal(&join.proc_list, &join.failed_list);
        let committed = agrees.then(|| next.on_join(cx, join));
        committed.flatten().unwrap_or(Phase::Gather(next))
    }

    /// If a peer has declared a node failed and we haven't heard from it either, don't wait for it until the consensus timeout. A peer
    /// that has declared this node failed too may hear nobody, and the silent node may only be waiting for its commit token.
    fn confirm_failed(&self, cx: &mut Context, join: &Join) -> bool {
        let is_witness = !cx.mode.is_patient() && !join.failed_list.contains(&cx.me);
        let reinstate_after = cx.reinstate_after().filter(|_| is_witness);
        if reinstate_after.is_none_or(|reinstate_after| cx.now < self.began + reinstate_after) {
            return false;
        }
        let mut news = false;
        for &node in &join.failed_list {
            if cx.lists.is_proc(node) && !self.heard.contains(&node) {
                news |= cx.fail(node);
            }
        }
        news
    }

    /// Resolves a deadlock: all live nodes have answered, but their lists still differ because they declared each other failed at
    /// different times. Each node reinstates those it hears, and ignores failed lists until the other nodes have had time to do the
    /// same. If nodes really do not hear each other, the consensus timeout decides.
    pub(super) fn on_reinstate(&self, cx: &mut Context) -> Option<Phase> {
        let reinstate_after = cx.reinstate_after()?;
        if cx.reinstatements == 0 {
            cx.reinstating_since = cx.now;
        }
        // Each reinstatement restarts the consensus timeout, so a node that keeps changing its mind could put that off.
        let is_endless = cx.reinstatements == REINSTATEMENTS_MAX
            || cx.now > cx.reinstating_since + cx.timing.consensus * 2;
        // corosync never reinstates nodes: once it has repeated its failed list, another reinstatement changes nothing.
        let was_refused = cx.reinstatements > 0 && !self.heard.is_subset(&cx.agreeing);
        let is_useless = is_endless || was_refused && !self.owes_reinstatement(cx);
        if self.is_unanimous(cx) || cx.failed_to_receive || is_useless {
            cx.start(Timer::Reinstate, reinstate_after);
            return None;
        }
        let mut alive = self.heard.clone();
        alive.retain(|&node| answers(cx, node) && !cx.has_tried_in_vain(node));
        let back = cx.lists.reinstate(&alive);
        if back.is_empty() {
            cx.start(Timer::Reinstate, reinstate_after);
            let others_had_time = cx.now >= self.began + reinstate_after * 2;
            let may_decide = others_had_time && !cx.mode.is_patient();
            let outvoted = self.outvoted(cx).filter(|_| may_decide)?;
            cx.fail(outvoted);
            return Some(Phase::Gather(Self::enter(cx, GatherReason::Join)));
        }
        cx.disputes.acquit(&back);
        cx.reinstated = back;
        cx.agreeing.clear();
        cx.reinstatements += 1;
        cx.ignore_failures_until = cx.now + reinstate_after * 2;
        Some(Phase::Gather(Self::enter(cx, GatherReason::Reinstate)))
    }

    /// Returns true if an accused member answers that the last reinstatement didn't cover. It might lose the dispute otherwise.
    fn owes_reinstatement(&self, cx: &Context) -> bool {
        let is_owed = |&node: &NodeId| {
            let is_loyal = cx.is_member(node) && !cx.disputes.has_broken_away(node);
            is_loyal && self.heard.contains(&node) && !cx.reinstated.contains(&node)
        };
        cx.installed.is_native && cx.lists.failed().iter().any(is_owed)
    }

    /// Returns a node that we hear and that most other nodes keep declaring failed, usually because their nodelists lack it. Without it we
    /// can join them; with it we would wait for the consensus timeout, and end up in the smaller ring.
    fn outvoted(&self, cx: &Context) -> Option<NodeId> {
        let is_other = |node: &&NodeId| **node != cx.me && cx.lists.is_candidate(**node);
        let heard = || self.heard.iter().filter(is_other);
        let leaves_out = |by: &NodeId, node: &NodeId| {
            let failed = self.failed_by.get(by);
            failed.is_some_and(|failed| failed.contains(node))
        };
        let mut nodes = heard().filter(|node| {
            let without = heard().filter(|by| leaves_out(by, node) && !leaves_out(by, &cx.me));
            let with = heard().filter(|by| !leaves_out(by, node));
            without.count() > with.count()
        });
        nodes.next().copied()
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
        // Only the representative has checked that it hears all candidates.
        if cx.lists.candidates().any(|node| cx.is_still_unheard(node)) {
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

    /// Declares nodes failed that did not agree in time. If all agreed, the representative gets another token timeout.
    pub(super) fn on_consensus_timeout(&mut self, cx: &mut Context) -> Option<Phase> {
        if self.agreed(cx) {
            self.consensus = BTreeSet::from([cx.me]);
            cx.start(Timer::TokenLoss, cx.timing.token);
            return None;
        }
        if let Some(until) = self.awaits_links(cx) {
            cx.timers.set(Timer::Consensus, until);
            return None;
        }
        Some(self.fail_missing(cx))
    }

    /// Members that answer go last: they may only disagree about the others.
    fn fail_missing(&self, cx: &mut Context) -> Phase {
        cx.stats.consensus_timeouts += 1;
        cx.reinstatements = 0;
        let candidates = cx.lists.candidates();
        let missing = candidates.filter(|node| !self.consensus.contains(node));
        let (live, others): (Vec<_>, Vec<_>) =
            missing.partition(|&node| !cx.is_corosync() && is_party(cx, node) && answers(cx, node));
        for node in if others.is_empty() { live } else { others } {
            cx.fail(node);
        }
        Phase::Gather(Self::enter(cx, GatherReason::ConsensusTimeout))
    }

    /// Handles a candidate that can't take a commit token, as it is deaf or its host refuses datagrams.
    pub(super) fn void_agreement(&mut self, cx: &mut Context, node: NodeId) {
        self.consensus.remove(&node);
        self.await_suspects(cx);
    }

    /// Asks after those that this node waits for: candidates that haven't agreed, or else the representative.
    pub(super) fn inquire(&mut self, cx: &mut Context) {
        let mut awaited: Vec<_> = cx.lists.candidates().collect();
        if self.agreed(cx) {
            awaited.truncate(1);
        } else {
            awaited.retain(|node| !self.consensus.contains(node));
        }
        awaited.retain(|&node| node != cx.me);
        let is_quiet = |at| cx.now >= at + cx.join_interval() * 2;
        let is_called = |node: &NodeId| {
            let is_awaited = awaited.binary_search(node).is_ok();
            let is_wanted = || {
                is_awaited && !self.consensus.contains(node)
                    || cx.disputes.is_blamed(*node)
                    || cx.disputes.accusers(*node).next().is_some()
            };
            is_awaited && !self.heard.contains(node)
                || cx.arrivals.last(*node).is_some_and(is_quiet) && is_wanted()
        };
        cx.call(cx.lists.candidates().filter(is_called).collect());
        if cx.may_be_cut_off() {
            return cx.arrivals.forget_pings();
        }
        awaited.retain(|&node| cx.is_lost(node));
        for node in &awaited {
            cx.suspicions.add(*node, cx.now, Reason::Unreachable);
            self.consensus.remove(node);
        }
        if !awaited.is_empty() {
            self.await_suspects(cx);
        }
    }

    /// Handles the timeout for suspected nodes.
    pub(super) fn on_suspicion_timeout(&mut self, cx: &mut Context) -> Option<Phase> {
        let overdue: Vec<_> = self
            .outsiders_due(cx)
            .filter(|(at, _)| *at <= cx.now)
            .collect();
        if !overdue.is_empty() {
            for (_, node) in overdue {
                cx.fail(node);
            }
            return Some(Phase::Gather(Self::enter(
                cx,
                GatherReason::ConsensusTimeout,
            )));
        }
        let due = self.suspects_due(cx).is_some_and(|at| at <= cx.now);
        due.then(|| self.fail_missing(cx))
    }

    /// If only suspected nodes are missing, don't wait for them until the consensus timeout.
    pub(super) fn await_suspects(&self, cx: &mut Context) {
        let due = self.outsiders_due(cx).map(|(at, _)| at);
        match due.chain(self.suspects_due(cx)).min() {
            Some(at) => cx.timers.set(Timer::Suspicion, at),
            None => cx.timers.cancel(Timer::Suspicion),
        }
    }

    /// Returns the candidates that hold up this attempt and without which the last ring was formed, and when each may be declared failed.
    /// Other nodes may be waiting for this node, but not for them.
    fn outsiders_due<'a>(
        &'a self,
        cx: &'a Context,
    ) -> impl Iterator<Item = (Instant, NodeId)> + 'a {
        let outsiders = cx
            .lists
            .candidates()
            .filter(|node| cx.outsiders.contains(*node));
        outsiders.filter_map(|node| {
            let is_silent = match cx.timing.suspect_timeout() {
                Some(_) => !self.heard.contains(&node),
                None => cx.is_still_unheard(node),
            };
            let is_awaited =
                !self.consensus.contains(&node) || cx.lists.candidates().next() == Some(node);
            let wait = if is_silent {
                cx.outsider_timeout()
            } else {
                (is_awaited && cx.has_tried_in_vain(node)).then(|| cx.timing.token / 2)
            };
            Some((self.began + wait?, node))
        })
    }

    /// Returns when the last missing node may be declared failed, or `None` if no node is missing or one of them is not
    /// suspected.
    fn suspects_due(&self, cx: &Context) -> Option<Instant> {
        let suspect_timeout = cx.suspect_timeout()?;
        let alone = self.consensus.len() == 1;
        // The nodes that answered show how long an answer takes.
        let silence = if alone {
            suspect_timeout * 2
        } else {
            suspect_timeout.max(self.slowest * 4)
        };
        let candidates = cx.lists.candidates();
        let mut missing = candidates.filter(|node| !self.consensus.contains(node));
        let due = |node| {
            let suspected = cx.suspicions.due(node, silence, &cx.timing);
            // An earlier attempt to include it has failed.
            let failed = cx.outsiders.contains(node);
            suspected.or_else(|| failed.then_some(self.began + silence))
        };
        // Usually one of the first nodes is not suspected, and the others need not be checked.
        let first = due(missing.next()?)?;
        let last = missing.try_fold(first, |last, node| Some(last.max(due(node)?)))?;
        let doubt = self.doubts_itself(cx);
        Some(last.max(self.began + suspect_timeout * if doubt { DOUBT_FACTOR } else { 0 }))
    }

    /// Returns true if most members are missing without a refusal, although this node isn't cut off.
    fn doubts_itself(&self, cx: &Context) -> bool {
        let members = &cx.installed.members;
        let is_missing = |node: &&NodeId| {
            let is_awaited = cx.lists.is_candidate(**node) && !self.consensus.contains(node);
            is_awaited && !cx.suspicions.is_refused(**node)
        };
        let is_connected = self.consensus.len() > 1 || cx.pings.has_answer();
        is_connected && members.iter().filter(is_missing).count() * 2 > members.len()
    }

    fn agreed(&self, cx: &Context) -> bool {
        cx.lists
            .candidates()
            .all(|node| self.consensus.contains(&node))
    }

    /// Returns true if all candidates have agreed, and none has changed its mind since.
    pub(super) fn is_unanimous(&self, cx: &Context) -> bool {
        let candidates = cx.lists.candidates();
        let mut lists = candidates.filter_map(|node| self.failed_by.get(&node));
        self.agreed(cx) && lists.all(|failed| failed == cx.lists.failed())
    }

    pub(super) fn commit_if_agreed(&self, cx: &mut Context) -> Option<Phase> {
        // A candidate that has changed its mind would drop the token, and this node would miss what the others decide meanwhile.
        let is_agreed = if cx.is_corosync() || cx.failed_to_receive {
            self.agreed(cx)
        } else {
            self.is_unanimous(cx)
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

#[cfg(test)]
pub(super) mod tests;
