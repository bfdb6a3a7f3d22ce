//! Judges the candidates during one gather phase.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_map::VecMap;

use super::Judge;
use super::accusations::{answers, is_party};
use super::suspicion::Reason;
use crate::event::GatherReason;
use crate::lists::ascending;
use crate::timers::Timer;
use crate::wire::Join;
use crate::{Instant, NodeId};

/// Maximum number of consecutive reinstatements before the consensus timeout has to decide.
const REINSTATEMENTS_MAX: u32 = 16;

/// A node that misses most candidates waits this many times as long for them: the fault is more likely its own. Source: Dadgar,
/// Phillips and Currey, "Lifeguard: Local Health Awareness for More Accurate Failure Detection".
const DOUBT_FACTOR: u32 = 8;

#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Attempt {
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

impl Attempt {
    pub(super) fn new(cx: &mut Judge<'_, '_>) -> Self {
        if let Some(reinstate_after) = cx.reinstate_after() {
            cx.view.start(Timer::Reinstate, reinstate_after);
        }
        let gather = Self {
            consensus: BTreeSet::from([cx.view.me]),
            began: cx.view.now,
            slowest: Duration::ZERO,
            heard: BTreeSet::new(),
            failed_by: VecMap::new(),
        };
        gather.await_suspects(cx);
        gather
    }

    pub(super) fn on_join(&mut self, cx: &mut Judge<'_, '_>, join: &Join) {
        // A fast ring takes a deaf node for a silent one.
        let is_deaf = cx.is_from_deaf(join) && cx.suspect_timeout().is_some();
        if is_deaf {
            self.void_agreement(cx, join.system_from);
        }
        let is_answer = !join.is_leave() && !is_deaf;
        if is_answer {
            self.note_first_answer(cx, join.system_from);
            self.heard.insert(join.system_from);
            cx.state.arrivals.on_join(join.system_from, cx.view.now);
            self.follow_reinstatement(cx, join);
            let failed = ascending(&join.failed_list).into_owned();
            self.failed_by.insert(join.system_from, failed);
            if !join
                .failed_list
                .iter()
                .any(|node| cx.state.reinstated.contains(node))
            {
                cx.state.agreeing.insert(join.system_from);
            }
        } else {
            self.heard.remove(&join.system_from);
            self.failed_by.remove(&join.system_from);
        }
    }

    /// Handles a JOIN with this node's own lists. Returns true if its sender hadn't agreed before.
    pub(super) fn on_agreement(&mut self, cx: &mut Judge<'_, '_>, join: &Join) -> bool {
        let is_new =
            self.heard.contains(&join.system_from) && self.consensus.insert(join.system_from);
        if is_new {
            self.slowest = cx.view.now.since(self.began);
        }
        self.await_suspects(cx);
        is_new
    }

    /// Brings this node's reinstatement forward if the sender has just reinstated a node. Deadlines differ from node to node, and a quick
    /// one would adopt the accusation again before a slow one took it back.
    fn follow_reinstatement(&self, cx: &mut Judge<'_, '_>, join: &Join) {
        let is_back = |node: &NodeId| {
            cx.view.lists.is_failed(*node)
                && !join.failed_list.contains(node)
                && join.proc_list.contains(node)
        };
        let before = self.failed_by.get(&join.system_from);
        if before.is_some_and(|failed| failed.iter().any(is_back))
            && let Some(wait) = cx.reinstate_after()
        {
            let heard_all = self.began + wait.min(cx.view.scale().join_interval() * 3);
            cx.view
                .timers
                .set(Timer::Reinstate, heard_all.max(cx.view.now));
        }
    }

    /// If this node has long heard nobody, it was the one that was away.
    fn note_first_answer(&self, cx: &mut Judge<'_, '_>, from: NodeId) {
        let is_first = from != cx.view.me && !self.has_heard_others(cx);
        if is_first && cx.view.now > self.began + cx.usual_answer() {
            cx.state.returned = Some(cx.view.now);
        }
    }

    fn has_heard_others(&self, cx: &Judge<'_, '_>) -> bool {
        self.heard.iter().any(|node| *node != cx.view.me)
    }

    /// After an outage links come back one by one, and libknet uses its end only after about `consensus`. Returns until when this
    /// node waits for them: declaring a member failed would make those that hear this node exclude that member, too.
    fn awaits_links(&self, cx: &Judge<'_, '_>) -> Option<Instant> {
        let members = cx.view.members.iter();
        let slow = members.filter(|node| {
            cx.view.modes.stances.is_corosync(**node) && cx.view.lists.is_candidate(**node)
        });
        let linked = slow
            .filter_map(|node| cx.state.arrivals.linked(*node))
            .max();
        // A link that keeps coming up doesn't prolong the wait.
        let linked = linked.map(|at| at.min(self.began + cx.view.timing.consensus));
        let until = cx.state.returned.max(linked)? + cx.view.timing.consensus * 2;
        (self.has_heard_others(cx) && cx.view.now < until).then_some(until)
    }

    /// Returns true if a JOIN that has ended this attempt only excludes silent nodes, so that its sender has already agreed to the new
    /// lists. corosync waits until the sender repeats its JOIN.
    pub(super) fn implies_agreement(&self, cx: &Judge<'_, '_>, join: &Join) -> bool {
        let is_silent = |node| !self.heard.contains(node) && cx.view.is_member(*node);
        cx.view.timing.suspect_timeout().is_some()
            && !join.is_leave()
            && !join.failed_list.is_empty()
            && join.failed_list.iter().all(is_silent)
            && cx.view.members == cx.view.lists.proc()
            && cx.view.lists.equal(&join.proc_list, &join.failed_list)
    }

    /// If a peer has declared a node failed and we haven't heard from it either, don't wait for it until the consensus timeout. A peer
    /// that has declared this node failed too may hear nobody, and the silent node may only be waiting for its commit token.
    pub(super) fn confirm_failed(&self, cx: &mut Judge<'_, '_>, join: &Join) -> bool {
        let is_witness =
            !cx.view.modes.mode.is_patient() && !join.failed_list.contains(&cx.view.me);
        let reinstate_after = cx.reinstate_after().filter(|_| is_witness);
        if reinstate_after.is_none_or(|reinstate_after| cx.view.now < self.began + reinstate_after)
        {
            return false;
        }
        let mut news = false;
        for &node in &join.failed_list {
            if cx.view.lists.is_proc(node) && !self.heard.contains(&node) {
                news |= cx.fail(node);
            }
        }
        news
    }

    /// Resolves a deadlock: all live nodes have answered, but their lists still differ because they declared each other failed at
    /// different times. Each node reinstates those it hears, and ignores failed lists until the other nodes have had time to do the
    /// same. If nodes really do not hear each other, the consensus timeout decides.
    pub(super) fn on_reinstate(&self, cx: &mut Judge<'_, '_>) -> Option<GatherReason> {
        let reinstate_after = cx.reinstate_after()?;
        if cx.state.reinstatements == 0 {
            cx.state.reinstating_since = cx.view.now;
        }
        // Each reinstatement restarts the consensus timeout, so a node that keeps changing its mind could put that off.
        let is_endless = cx.state.reinstatements == REINSTATEMENTS_MAX
            || cx.view.now > cx.state.reinstating_since + cx.view.timing.consensus * 2;
        // corosync never reinstates nodes: once it has repeated its failed list, another reinstatement changes nothing.
        let was_refused = cx.state.reinstatements > 0 && !self.heard.is_subset(&cx.state.agreeing);
        let is_useless = is_endless || was_refused && !self.owes_reinstatement(cx);
        if self.is_unanimous(cx) || cx.view.failed_to_receive || is_useless {
            cx.view.start(Timer::Reinstate, reinstate_after);
            return None;
        }
        let mut alive = self.heard.clone();
        alive.retain(|&node| answers(cx, node) && !cx.has_tried_in_vain(node));
        let back = cx.view.lists.reinstate(&alive);
        if back.is_empty() {
            cx.view.start(Timer::Reinstate, reinstate_after);
            let others_had_time = cx.view.now >= self.began + reinstate_after * 2;
            let may_decide = others_had_time && !cx.view.modes.mode.is_patient();
            let outvoted = self.outvoted(cx).filter(|_| may_decide)?;
            cx.fail(outvoted);
            return Some(GatherReason::Join);
        }
        cx.state.disputes.acquit(&back);
        cx.state.reinstated = back;
        cx.state.agreeing.clear();
        cx.state.reinstatements += 1;
        *cx.view.ignore_failures_until = cx.view.now + reinstate_after * 2;
        Some(GatherReason::Reinstate)
    }

    /// Returns true if an accused member answers that the last reinstatement didn't cover. It might lose the dispute otherwise.
    fn owes_reinstatement(&self, cx: &Judge<'_, '_>) -> bool {
        let is_owed = |&node: &NodeId| {
            let is_loyal = cx.view.is_member(node) && !cx.state.disputes.has_broken_away(node);
            is_loyal && self.heard.contains(&node) && !cx.state.reinstated.contains(&node)
        };
        cx.view.is_native && cx.view.lists.failed().iter().any(is_owed)
    }

    /// Returns a node that we hear and that most other nodes keep declaring failed, usually because their nodelists lack it. Without it we
    /// can join them; with it we would wait for the consensus timeout, and end up in the smaller ring.
    fn outvoted(&self, cx: &Judge<'_, '_>) -> Option<NodeId> {
        let is_other = |node: &&NodeId| **node != cx.view.me && cx.view.lists.is_candidate(**node);
        let heard = || self.heard.iter().filter(is_other);
        let leaves_out = |by: &NodeId, node: &NodeId| {
            let failed = self.failed_by.get(by);
            failed.is_some_and(|failed| failed.contains(node))
        };
        let mut nodes = heard().filter(|node| {
            let without = heard().filter(|by| leaves_out(by, node) && !leaves_out(by, &cx.view.me));
            let with = heard().filter(|by| !leaves_out(by, node));
            without.count() > with.count()
        });
        nodes.next().copied()
    }

    /// Declares nodes failed that did not agree in time. If all agreed, the representative gets another token timeout.
    pub(super) fn on_consensus_timeout(&mut self, cx: &mut Judge<'_, '_>) -> Option<GatherReason> {
        if self.agreed(cx) {
            self.consensus = BTreeSet::from([cx.view.me]);
            cx.view.start(Timer::TokenLoss, cx.view.timing.token);
            return None;
        }
        if let Some(until) = self.awaits_links(cx) {
            cx.view.timers.set(Timer::Consensus, until);
            return None;
        }
        Some(self.fail_missing(cx))
    }

    /// Members that answer go last: they may only disagree about the others.
    fn fail_missing(&self, cx: &mut Judge<'_, '_>) -> GatherReason {
        cx.view
            .verdicts
            .push(crate::detector::Verdict::ConsensusTimeout);
        cx.state.reinstatements = 0;
        let candidates = cx.view.lists.candidates();
        let missing = candidates.filter(|node| !self.consensus.contains(node));
        let (live, others): (Vec<_>, Vec<_>) =
            missing.partition(|&node| is_party(cx, node) && answers(cx, node));
        for node in if others.is_empty() { live } else { others } {
            cx.fail(node);
        }
        GatherReason::ConsensusTimeout
    }

    /// Handles a candidate that can't take a commit token, as it is deaf or its host refuses datagrams.
    pub(super) fn void_agreement(&mut self, cx: &mut Judge<'_, '_>, node: NodeId) {
        self.consensus.remove(&node);
        self.await_suspects(cx);
    }

    /// Asks after those that this node waits for: candidates that haven't agreed, or else the representative.
    pub(super) fn inquire(&mut self, cx: &mut Judge<'_, '_>) {
        let mut awaited: Vec<_> = cx.view.lists.candidates().collect();
        if self.agreed(cx) {
            awaited.truncate(1);
        } else {
            awaited.retain(|node| !self.consensus.contains(node));
        }
        awaited.retain(|&node| node != cx.view.me);
        let is_quiet = |at| cx.view.now >= at + cx.view.scale().join_interval() * 2;
        let is_called = |node: &NodeId| {
            let is_awaited = awaited.binary_search(node).is_ok();
            let is_wanted = || {
                is_awaited && !self.consensus.contains(node)
                    || cx.state.disputes.is_blamed(*node)
                    || cx.state.disputes.accusers(*node).next().is_some()
            };
            is_awaited && !self.heard.contains(node)
                || cx.state.arrivals.last(*node).is_some_and(is_quiet) && is_wanted()
        };
        cx.call(cx.view.lists.candidates().filter(is_called).collect());
        if cx.may_be_cut_off() {
            return cx.state.arrivals.forget_pings();
        }
        awaited.retain(|&node| cx.is_lost(node));
        for node in &awaited {
            cx.state
                .suspicions
                .add(*node, cx.view.now, Reason::Unreachable);
            self.consensus.remove(node);
        }
        if !awaited.is_empty() {
            self.await_suspects(cx);
        }
    }

    /// Handles the timeout for suspected nodes.
    pub(super) fn on_suspicion_timeout(&mut self, cx: &mut Judge<'_, '_>) -> Option<GatherReason> {
        let overdue: Vec<_> = self
            .outsiders_due(cx)
            .filter(|(at, _)| *at <= cx.view.now)
            .collect();
        if !overdue.is_empty() {
            for (_, node) in overdue {
                cx.fail(node);
            }
            return Some(GatherReason::ConsensusTimeout);
        }
        let due = self.suspects_due(cx).is_some_and(|at| at <= cx.view.now);
        due.then(|| self.fail_missing(cx))
    }

    /// If only suspected nodes are missing, don't wait for them until the consensus timeout.
    pub(super) fn await_suspects(&self, cx: &mut Judge<'_, '_>) {
        let due = self.outsiders_due(cx).map(|(at, _)| at);
        match due.chain(self.suspects_due(cx)).min() {
            Some(at) => cx.view.timers.set(Timer::Suspicion, at),
            None => cx.view.timers.cancel(Timer::Suspicion),
        }
    }

    /// Returns the candidates that hold up this attempt and without which the last ring was formed, and when each may be declared failed.
    /// Other nodes may be waiting for this node, but not for them.
    fn outsiders_due<'a>(
        &'a self,
        cx: &'a Judge<'_, '_>,
    ) -> impl Iterator<Item = (Instant, NodeId)> + 'a {
        let outsiders = cx
            .view
            .lists
            .candidates()
            .filter(|node| cx.state.outsiders.contains(*node));
        outsiders.filter_map(|node| {
            let is_silent = match cx.view.timing.suspect_timeout() {
                Some(_) => !self.heard.contains(&node),
                None => cx.is_still_unheard(node),
            };
            let is_awaited =
                !self.consensus.contains(&node) || cx.view.lists.candidates().next() == Some(node);
            let wait = if is_silent {
                cx.outsider_timeout()
            } else {
                (is_awaited && cx.has_tried_in_vain(node)).then(|| cx.view.timing.token / 2)
            };
            Some((self.began + wait?, node))
        })
    }

    /// Returns when the last missing node may be declared failed, or `None` if no node is missing or one of them is not
    /// suspected.
    fn suspects_due(&self, cx: &Judge<'_, '_>) -> Option<Instant> {
        let suspect_timeout = cx.suspect_timeout()?;
        let alone = self.consensus.len() == 1;
        // The nodes that answered show how long an answer takes.
        let silence = if alone {
            suspect_timeout * 2
        } else {
            suspect_timeout.max(self.slowest * 4)
        };
        let candidates = cx.view.lists.candidates();
        let mut missing = candidates.filter(|node| !self.consensus.contains(node));
        let due = |node| {
            let suspected = cx.state.suspicions.due(node, silence, cx.view.timing);
            // An earlier attempt to include it has failed.
            let failed = cx.state.outsiders.contains(node);
            suspected.or_else(|| failed.then_some(self.began + silence))
        };
        // Usually one of the first nodes is not suspected, and the others need not be checked.
        let first = due(missing.next()?)?;
        let last = missing.try_fold(first, |last, node| Some(last.max(due(node)?)))?;
        let doubt = self.doubts_itself(cx);
        Some(last.max(self.began + suspect_timeout * if doubt { DOUBT_FACTOR } else { 0 }))
    }

    /// Returns true if most members are missing without a refusal, although this node isn't cut off.
    fn doubts_itself(&self, cx: &Judge<'_, '_>) -> bool {
        let members = cx.view.members;
        let is_missing = |node: &&NodeId| {
            let is_awaited = cx.view.lists.is_candidate(**node) && !self.consensus.contains(node);
            is_awaited && !cx.state.suspicions.is_refused(**node)
        };
        let is_connected = self.consensus.len() > 1 || cx.state.pings.has_answer();
        is_connected && members.iter().filter(is_missing).count() * 2 > members.len()
    }

    pub(super) fn agreed(&self, cx: &Judge<'_, '_>) -> bool {
        cx.view
            .lists
            .candidates()
            .all(|node| self.consensus.contains(&node))
    }

    /// Returns true if all candidates have agreed, and none has changed its mind since.
    pub(super) fn is_unanimous(&self, cx: &Judge<'_, '_>) -> bool {
        let candidates = cx.view.lists.candidates();
        let mut lists = candidates.filter_map(|node| self.failed_by.get(&node));
        self.agreed(cx) && lists.all(|failed| failed == cx.view.lists.failed())
    }
}
