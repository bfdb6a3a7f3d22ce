//! Reactions to signs that a member has failed, and to what the members say about the mode.

use core::time::Duration;

use super::event::GatherReason;
use super::mode::{Cause, Mode, Stance};
use super::suspicion::Reason;
use super::{LinkHint, Phase, Ring, Source};
use crate::{Instant, NodeId};

impl Ring {
    /// Processes a hint about the path to other nodes. In a fast ring it may start a gather phase and shortens the wait for
    /// suspected nodes, but excludes none.
    pub fn handle_link_hint(&mut self, now: Instant, hint: LinkHint, source: &mut dyn Source) {
        self.cx.on_wakeup(now);
        let detection = &self.cx.timing.detection;
        match hint {
            LinkHint::PortUnreachable(node) if detection.refused => {
                self.on_refused(node, Duration::ZERO);
            }
            LinkHint::ProcessGone(node) if detection.refused => {
                self.on_refused(node, LinkHint::CHECK_TIME);
            }
            LinkHint::Restarted(node) => self.on_restarted(node),
            LinkHint::LinkDown if detection.unplugged => self.on_unplugged(),
            LinkHint::HostUp(node) => {
                self.cx.pings.on_answer(node, now);
                self.cx.arrivals.on_host(node, now);
            }
            LinkHint::ProcessUp(node) => {
                self.cx.outsiders.on_message(node, now);
                self.cx.arrivals.on_link(node, now);
            }
            LinkHint::Relayed(node) => {
                self.cx.pings.on_alive(node, now);
                self.cx.arrivals.on_host(node, now);
            }
            LinkHint::Trickling(node) => self.cx.pings.on_trickle(node, now),
            LinkHint::PortUnreachable(_) | LinkHint::ProcessGone(_) | LinkHint::LinkDown => {}
        }
        self.process_loopback(source);
    }

    /// Returns how silence is judged now.
    #[must_use]
    pub fn mode(&self) -> Mode {
        self.cx.mode
    }

    /// Returns what this node says about the mode.
    pub(crate) fn stance(&self) -> Stance {
        self.cx.stance()
    }

    /// Sets what runs on this node that needs patience.
    pub(crate) fn set_need(&mut self, now: Instant, need: Option<Cause>) {
        self.cx.on_wakeup(now);
        self.cx.need = need;
        self.cx.review_mode();
    }

    /// Records what a member says about the mode.
    pub(crate) fn note_stance(&mut self, node: NodeId, stance: Stance) {
        if node != self.cx.me && self.cx.is_known(node) {
            self.cx.note_stance(node, stance);
        }
    }

    /// The node's host refuses datagrams, and the transport has waited `checked` for the node since.
    fn on_refused(&mut self, node: NodeId, checked: Duration) {
        let now = self.cx.now;
        let concerns = node != self.cx.me && self.ring_members().contains(&node);
        if !concerns || !self.cx.suspicions.accepts_refusal(node, now) {
            return;
        }
        let since = Instant::ZERO + now.since(Instant::ZERO + checked);
        self.cx.suspicions.add(node, since, Reason::Refused);
        match &mut self.phase {
            Phase::Gather(phase) => phase.void_agreement(&mut self.cx, node),
            _ => self.gather(GatherReason::Refused(node)),
        }
    }

    /// A new process of the node has answered.
    fn on_restarted(&mut self, node: NodeId) {
        if self.cx.is_member(node) {
            self.cx.disputes.break_away(node);
        }
        if node != self.cx.me && self.ring_members().contains(&node) && self.cx.fail(node) {
            self.gather(GatherReason::Restarted(node));
        }
    }

    /// Pings the other members' hosts, and suspects those that are silent while another one answers.
    pub(super) fn on_ping_timer(&mut self) {
        let (me, now) = (self.cx.me, self.cx.now);
        let mut others = self.ring_members();
        others.retain(|&node| node != me);
        let is_alarmed = matches!(self.phase, Phase::Gather(_));
        let mut silent = self.cx.ping_again(&others, is_alarmed);
        silent.retain(|&node| self.cx.suspicions.accepts_refusal(node, now));
        let Some(&first) = silent.first() else {
            return;
        };
        for node in silent {
            self.cx.suspicions.add(node, now, Reason::Unreachable);
        }
        if is_alarmed {
            self.await_suspects();
        } else {
            self.cx.lose_token();
            self.gather(GatherReason::Unreachable(first));
        }
    }

    /// Repeats the JOIN, and asks after those that don't answer it.
    pub(super) fn on_join_timer(&mut self) {
        let Phase::Gather(phase) = &mut self.phase else {
            return self.cx.repeat_join(false);
        };
        let agreed = phase.is_unanimous(&self.cx);
        self.cx.repeat_join(agreed);
        phase.inquire(&mut self.cx);
    }

    fn on_unplugged(&mut self) {
        if matches!(self.phase, Phase::Gather(_)) {
            self.suspect_all();
            self.await_suspects();
        } else if self.ring_members().len() > 1 {
            self.suspect_all();
            self.gather(GatherReason::Unplugged);
        }
    }

    pub(super) fn await_suspects(&mut self) {
        if let Phase::Gather(phase) = &self.phase {
            phase.await_suspects(&mut self.cx);
        }
    }

    /// Suspects all other members, because none has been heard for a while.
    pub(super) fn suspect_all(&mut self) {
        let (me, now) = (self.cx.me, self.cx.now);
        for node in self.ring_members() {
            if node != me {
                self.cx.suspicions.add(node, now, Reason::Silent);
            }
        }
    }
}
