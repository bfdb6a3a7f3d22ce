//! Passes each observation to the rules that it concerns.

use alloc::vec::Vec;
use core::time::Duration;

use super::Judge;
use super::accusations::{adopt, reply};
use super::arrivals::Arrivals;
use super::attempt::Attempt;
use super::disputes::Disputes;
use super::suspicion::Reason;
use crate::detector::{Forming, LinkHint, Rules};
use crate::event::{Event, GatherReason, PhaseName};
use crate::timers::Timer;
use crate::timing::mode::{DEAF, HEARS_FEW};
use crate::wire::Join;
use crate::{Instant, NodeId};

impl Judge<'_, '_> {
    fn in_attempt<R>(&mut self, step: impl FnOnce(&mut Attempt, &mut Self) -> R) -> R {
        let mut attempt = core::mem::take(&mut self.state.attempt);
        let result = step(&mut attempt, self);
        self.state.attempt = attempt;
        result
    }

    /// Suspects all other members, because none has been heard for a while.
    fn suspect_all(&mut self, members: &[NodeId]) {
        for &node in members.iter().filter(|node| **node != self.view.me) {
            self.state
                .suspicions
                .add(node, self.view.now, Reason::Silent);
        }
    }

    fn await_suspects(&mut self) {
        self.in_attempt(|attempt, judge| attempt.await_suspects(judge));
    }

    /// The node's host refuses datagrams, and the transport has waited `checked` for the node since.
    fn on_refused(
        &mut self,
        node: NodeId,
        checked: Duration,
        phase: PhaseName,
        members: &[NodeId],
    ) -> Option<GatherReason> {
        let now = self.view.now;
        let concerns = node != self.view.me && members.contains(&node);
        if !concerns || !self.state.suspicions.accepts_refusal(node, now) {
            return None;
        }
        let since = Instant::ZERO + now.since(Instant::ZERO + checked);
        self.state.suspicions.add(node, since, Reason::Refused);
        if phase == PhaseName::Gather {
            self.in_attempt(|attempt, judge| attempt.void_agreement(judge, node));
            return None;
        }
        Some(GatherReason::Refused(node))
    }

    /// Pings the other members' hosts, and suspects those that are silent while another one answers.
    fn on_ping_timer(&mut self, phase: PhaseName, members: &[NodeId]) -> Option<GatherReason> {
        let (me, now) = (self.view.me, self.view.now);
        let others: Vec<_> = members.iter().copied().filter(|node| *node != me).collect();
        let is_alarmed = phase == PhaseName::Gather;
        let mut silent = self.ping_again(&others, is_alarmed);
        silent.retain(|&node| self.state.suspicions.accepts_refusal(node, now));
        let &first = silent.first()?;
        for node in silent {
            self.state.suspicions.add(node, now, Reason::Unreachable);
        }
        if is_alarmed {
            self.await_suspects();
            return None;
        }
        self.view.lose_token();
        Some(GatherReason::Unreachable(first))
    }

    /// Returns true if the sender has declared a third member failed. Ignores early JOINs, which may predate the sender's
    /// agreement. A patient ring only heeds corosync, or it would report that member's loss before corosync does. An outsider is no loss.
    fn is_accused(&self, ring: &Forming<'_>, join: &Join) -> bool {
        let view = &self.view;
        let is_third = |node: &NodeId| *node != view.me && ring.members.contains(node);
        let early = (view.scale().join_interval() * 3).max(view.pace.delay(view.now) * 2);
        let has_waited =
            !view.modes.mode.is_patient() || view.modes.stances.is_corosync(join.system_from);
        let is_heeded =
            |node: &NodeId| is_third(node) && (has_waited || self.has_tried_in_vain(*node));
        view.now >= ring.began + early && join.failed_list.iter().any(is_heeded)
    }

    fn is_heeded(&self, ring: &Forming<'_>, join: &Join) -> bool {
        self.view.modes.configured.suspect_timeout().is_some()
            && ring.members.contains(&join.system_from)
    }
}

impl Rules for Judge<'_, '_> {
    fn on_pause_check(&mut self, was_paused: bool) {
        if was_paused {
            self.state.returned = Some(self.view.now);
        }
        self.report_heard();
    }

    fn on_patience(&mut self) {
        self.state.suspicions.forget();
    }

    fn on_nodelist(&mut self, removed: &[NodeId]) {
        self.state.outsiders.forget();
        for &node in removed {
            self.state
                .suspicions
                .add(node, self.view.now, Reason::Silent);
        }
        let lost = self.view.timers.at(Timer::TokenLoss);
        if let (Some(lost), Some(wait), false) = (lost, self.suspect_timeout(), removed.is_empty())
        {
            self.view
                .timers
                .set(Timer::TokenLoss, lost.min(self.view.now + wait));
        }
    }

    fn on_quorum(&mut self, is_quorate: bool) {
        let view = &self.view;
        let is_stranded = !is_quorate
            && !self.has_majority()
            && !view
                .members
                .iter()
                .any(|node| view.modes.stances.is_corosync(*node));
        self.state
            .clique
            .set_stranded(is_stranded, view.now, view.timing);
    }

    fn on_hint(
        &mut self,
        hint: LinkHint,
        phase: PhaseName,
        members: &[NodeId],
    ) -> Option<GatherReason> {
        let (detection, now) = (&self.view.timing.detection, self.view.now);
        match hint {
            LinkHint::PortUnreachable(node) if detection.refused => {
                return self.on_refused(node, Duration::ZERO, phase, members);
            }
            LinkHint::ProcessGone(node) if detection.refused => {
                return self.on_refused(node, LinkHint::CHECK_TIME, phase, members);
            }
            LinkHint::Restarted(node) => {
                if self.view.is_member(node) {
                    self.state.disputes.break_away(node);
                }
                let is_news = node != self.view.me && members.contains(&node) && self.fail(node);
                return is_news.then_some(GatherReason::Restarted(node));
            }
            LinkHint::LinkDown if detection.unplugged => {
                self.suspect_all(members);
                if phase == PhaseName::Gather {
                    self.await_suspects();
                } else if members.len() > 1 {
                    return Some(GatherReason::Unplugged);
                }
            }
            LinkHint::HostUp(node) => {
                self.state.pings.on_answer(node, now);
                self.state.arrivals.on_host(node, now);
            }
            LinkHint::ProcessUp(node) => {
                self.state.outsiders.on_message(node, now);
                self.state.arrivals.on_link(node, now);
            }
            LinkHint::Relayed(node) => {
                self.state.pings.on_alive(node, now);
                self.state.arrivals.on_host(node, now);
            }
            LinkHint::Trickling(node) => self.state.pings.on_trickle(node, now),
            LinkHint::PortUnreachable(_) | LinkHint::ProcessGone(_) | LinkHint::LinkDown => {}
        }
        None
    }

    fn on_timer(
        &mut self,
        timer: Timer,
        phase: PhaseName,
        members: &[NodeId],
    ) -> Option<GatherReason> {
        match (timer, phase) {
            (Timer::Ping, _) => return self.on_ping_timer(phase, members),
            (Timer::Call, PhaseName::Operational) => self.call_watchers(),
            (Timer::Join, PhaseName::Gather) => self.in_attempt(Attempt::inquire),
            (Timer::Consensus, PhaseName::Gather) => {
                return self.in_attempt(Attempt::on_consensus_timeout);
            }
            (Timer::Suspicion, PhaseName::Gather) => {
                return self.in_attempt(Attempt::on_suspicion_timeout);
            }
            (Timer::Reinstate, PhaseName::Gather) => {
                return self.in_attempt(|it, judge| it.on_reinstate(judge));
            }
            _ => {}
        }
        None
    }

    fn on_token_accepted(&mut self) {
        self.state.suspicions.forget();
    }

    fn on_token_forwarded(&mut self, rest: Duration) {
        self.await_token(rest);
    }

    fn on_token_lost(&mut self, phase: PhaseName, members: &[NodeId]) {
        if phase != PhaseName::Gather {
            self.suspect_all(members);
        }
        if phase != PhaseName::Operational {
            self.state.failed_attempts = self.state.failed_attempts.saturating_add(1);
        }
    }

    fn on_message(&mut self) {
        self.state.pings.on_message(self.view.now);
    }

    fn on_hold_cancel(&mut self, from: NodeId, phase: PhaseName, is_foreign: bool) {
        if matches!(phase, PhaseName::Gather | PhaseName::Commit) {
            self.answer_call(from);
        }
        if is_foreign {
            self.on_foreign_call(from);
        } else {
            self.state.pings.on_call(from);
        }
    }

    fn on_report(&mut self, from: NodeId, heard: &[NodeId]) {
        self.state.clique.on_report(from, heard, self.view.now);
    }

    fn must_wait(&mut self, node: NodeId, phase: PhaseName, is_alive: bool) -> bool {
        let now = self.view.now;
        if is_alive {
            self.state.outsiders.on_message(node, now);
        }
        phase == PhaseName::Operational && self.state.outsiders.is_ignored(node, now)
            || self.state.clique.shuns(node, now, self.view.timing.token)
    }

    fn on_merge_attempt(&mut self, node: NodeId) {
        self.state.outsiders.on_join(node, self.view.now);
    }

    fn token_lateness(&self) -> (bool, bool) {
        (self.is_token_overdue(), self.has_waited_half())
    }

    fn on_attempt_failed(&mut self) {
        self.state.failed_attempts = self.state.failed_attempts.saturating_add(1);
    }

    fn on_overdue_join(&mut self, join: &Join) {
        self.view.lose_token();
        self.suspect_all(&self.view.lists.candidates().collect::<Vec<_>>());
        self.record_join(join);
        self.await_suspects();
    }

    fn on_join(&mut self, join: &Join) {
        self.record_join(join);
    }

    fn on_failed_list(&mut self, join: &Join, asked: Instant) -> bool {
        if join.failed_list.contains(&self.view.me) {
            reply(self, join, asked)
        } else {
            self.view.is_member(join.system_from) && adopt(self, join, asked)
        }
    }

    fn exclude(&mut self, node: NodeId) -> bool {
        self.fail(node)
    }

    fn on_gather(&mut self) {
        let next = Attempt::new(self);
        self.state.previous_attempt = core::mem::replace(&mut self.state.attempt, next);
    }

    fn on_hearing(&mut self, from: NodeId) {
        if self.state.said_deaf && from != self.view.me {
            // This node has also missed the answers to its pings.
            let usual = self.usual_answer();
            self.state.suspicions.doubt_pings(self.view.now, usual);
        }
        self.retract_deafness();
    }

    fn on_answer(&mut self, join: &Join) {
        self.in_attempt(|attempt, judge| attempt.on_join(judge, join));
    }

    fn on_agreement(&mut self, join: &Join) -> bool {
        self.in_attempt(|attempt, judge| attempt.on_agreement(judge, join))
    }

    fn on_disagreement(&mut self, join: &Join) -> bool {
        self.in_attempt(|attempt, judge| attempt.confirm_failed(judge, join))
    }

    fn implies_agreement(&self, join: &Join) -> bool {
        self.state.previous_attempt.implies_agreement(self, join)
    }

    fn has_consensus(&self) -> bool {
        // A candidate that has changed its mind would drop the token, and this node would miss what the others decide meanwhile.
        self.state.attempt.is_unanimous(self)
    }

    fn have_all_agreed_once(&self) -> bool {
        self.state.attempt.agreed(self)
    }

    fn refuses_commit(&self) -> bool {
        // Only the representative has checked that it hears all candidates.
        self.view
            .lists
            .candidates()
            .any(|node| self.is_still_unheard(node))
    }

    fn blocks_commit(&self, ring: &Forming<'_>, join: &Join) -> (bool, bool) {
        let is_heeded = self.is_heeded(ring, join);
        let accuses = is_heeded && self.is_accused(ring, join);
        (
            accuses,
            accuses || is_heeded && !self.view.lists.cover(&join.proc_list, &[]),
        )
    }

    fn abandons_commit(&mut self, ring: &Forming<'_>, join: &Join, accuses: bool) -> bool {
        let (from, is_heeded) = (join.system_from, self.is_heeded(ring, join));
        // An outsider that still gathers, long after this node sent it the token, doesn't hear this node.
        let swallows =
            ring.successor == Some(from) && self.has_tried_in_vain(from) && self.has_waited_half();
        let news = swallows && self.fail(from);
        // Only nodes that gather can tell which of two members is alive, if one keeps declaring the other failed.
        let mut times = ring
            .members
            .iter()
            .filter_map(|node| self.state.disputes.since(from, *node));
        let is_disputed = times.any(|since| !self.is_recent(since));
        let blocks = accuses && is_disputed || is_heeded && self.stays_deaf(from);
        if self.is_from_deaf(join) || is_heeded && join.failed_list.contains(&self.view.me) {
            // Perhaps it only misses this node, or all, because they have passed on the token.
            self.answer_call(from);
        }
        news || blocks
    }

    fn awaits_last_token(&mut self, from: NodeId, quickest: Duration) -> bool {
        // A member's pause must not lengthen this wait, or the others would take this node for dead.
        let wait = self.view.timing.join.max(quickest * 2);
        let waits = self
            .view
            .last_visit
            .is_some_and(|at| self.view.now < at + wait);
        // On a slow ring that wait outlasts the sender's wait for silent nodes. A large one that is quick spares the answers.
        let scale = self.view.scale();
        if waits && (!scale.is_large() || quickest > scale.join_interval()) {
            self.answer_call(from);
        }
        waits
    }

    fn on_ring_formed(&mut self, members: &[NodeId]) {
        let view = &mut *self.view;
        let times = (
            &view.modes.configured,
            view.pace.usual_delay(view.now),
            view.scale().join_interval(),
        );
        let (failed, listed) = (view.lists.failed(), view.nodes.len());
        for node in self
            .state
            .outsiders
            .on_ring(view.now, members, failed, listed, times)
        {
            view.event(Event::Apart(node));
        }
        self.state.arrivals = Arrivals::default();
        self.state.disputes = Disputes::default();
        (self.state.reinstatements, self.state.failed_attempts) = (0, 0);
    }

    fn on_ring_installed(&mut self, joined: &[NodeId]) {
        self.ping_new_ring(joined);
    }

    fn token_timeout(&self) -> Duration {
        self.loss()
    }

    /// corosync only counts visits: that takes less than a second on a busy ring, when the message may just be late, and half an hour
    /// on an idle one. Here a message may be as late as a silent node, and a fast ring that is idle only waits longer while
    /// fragments trickle in.
    fn has_failed_to_receive(&self, is_counted: bool, since: Instant, is_quiet: bool) -> bool {
        let view = &self.view;
        let is_late = |since| view.now.since(since) > view.timing.token + view.timing.consensus;
        let is_hopeless = is_quiet
            && !view.modes.mode.is_patient()
            && self.state.pings.trickled.is_none_or(is_late);
        is_late(since) && (is_counted || is_hopeless)
    }

    fn join_flags(&mut self, is_to_all: bool, is_leave: bool, accuses: bool) -> u8 {
        self.state.said_deaf &= !is_to_all;
        let is_deaf = self.is_deaf() && !is_leave;
        self.state.said_deaf |= is_deaf;
        let hears_few = accuses && !is_leave && self.hears_few();
        u8::from(is_deaf) * DEAF | u8::from(hears_few) * HEARS_FEW
    }

    fn may_announce(&self) -> bool {
        let view = &self.view;
        let is_alone = view.lists.proc().len() == 1 && view.nodes.len() > 1;
        !is_alone || view.now < self.state.last_received + view.timing.token
    }
}
