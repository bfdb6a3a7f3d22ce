//! The floor: the right to send new messages. In Totem it travels with the token. Among ringwright's nodes it stays with a lone sender,
//! and goes straight to whoever asks for it.
//!
//! The token still visits every member in turn, so whatever follows from its rounds stays true: retransmission, flow control, failure
//! detection, the evidence for leases. It also carries the latest [`wire::Floor`] that it has met, which makes up for a lost handover.
//!
//! **One holder.** Only the holder of one serial number makes the next, and it then sends nothing more. A holder that returns the floor
//! to the token has that token. So no two messages get the same sequence number.

use alloc::collections::BTreeSet;
use core::time::Duration;

use crate::ring::circulation::Circulation;
use crate::ring::context::Context;
use crate::ring::seq::Seq;
use crate::ring::timers::Timer;
use crate::ring::window::{WINDOW_MAX, Window};
use crate::ring::{Source, Target};
use crate::tuning::{CALM_VISITS, LINGER, SCHEDULING_DELAY};
use crate::wire::{self, Extension, NORMAL, Token};
use crate::{Instant, NodeId};

/// Stands for the token in place of a holder.
const TOKEN: NodeId = NodeId(0);

/// The floor only goes straight to a single asker. Once two other nodes have asked, it returns to the token anyway.
const ASKERS_MAX: usize = 2;

/// The token's sequence lags behind what is sent between visits, so that must stay far from the end of the window.
const UNCONFIRMED_MAX: u32 = WINDOW_MAX / 4;

/// One member's view of the floor. It may lag, unless that member is the holder.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Floor {
    /// The latest holder known here, and the last message. Only the holder knows both for sure.
    known: wire::Floor,
    seq: Seq,
    /// When the token or the floor last arrived, and when this node last sent between visits.
    heard: Instant,
    spoke: Option<Instant>,
    /// Visits in a row at which no other member had anything to send.
    calm: u32,
    /// The members that have asked since the last visit and not sent yet, and whether this one waits for an answer.
    askers: BTreeSet<NodeId>,
    has_asked: bool,
    /// A token that has arrived and isn't accepted yet, as if the network had delayed it.
    lingering: Option<Token>,
}

impl Floor {
    fn is_ours(&self, cx: &Context) -> bool {
        self.known.holder == cx.me
    }

    /// Returns true if this node may send at a visit.
    pub(super) fn is_open(&self, cx: &Context) -> bool {
        self.is_ours(cx) || self.known.holder == TOKEN
    }

    fn pass_to(&mut self, holder: NodeId) {
        let serial = self.known.serial.wrapping_add(1);
        self.known = wire::Floor { serial, holder };
    }

    fn is_news(&self, floor: wire::Floor) -> bool {
        Seq(floor.serial).follows(Seq(self.known.serial))
    }

    /// The next token has arrived. Returns it, unless it can wait for more messages of this node.
    pub(super) fn on_arrival(
        &mut self,
        cx: &mut Context,
        token: Token,
        may_send: bool,
    ) -> Option<Token> {
        self.heard = cx.now;
        if self.lingering.is_some() {
            return None;
        }
        let is_sending = self.is_ours(cx) && self.spoke.is_some_and(|at| cx.now < at + LINGER);
        let is_needed = token.aru_addr != NodeId(0) || token.backlog != 0 || !token.rtr.is_empty();
        if !is_sending || !may_send || is_needed {
            return Some(token);
        }
        self.lingering = Some(token);
        cx.start(Timer::Linger, LINGER);
        None
    }

    /// Returns the token that waits here, to be accepted now.
    pub(super) fn take_lingering(&mut self, cx: &mut Context) -> Option<Token> {
        cx.timers.cancel(Timer::Linger);
        self.lingering.take()
    }

    /// Writes into a token what has happened since it set out.
    pub(super) fn update(&self, token: &mut Token, window: &Window) {
        let floor = token.floor.filter(|floor| self.is_news(*floor));
        let floor = floor.unwrap_or(self.known);
        token.floor = Some(floor);
        if floor.holder != TOKEN {
            token.seq = Seq(token.seq).later(self.seq).later(window.aru()).0;
        }
    }

    /// Takes over what an updated token says, once it is accepted.
    pub(super) fn learn(&mut self, token: &Token) {
        self.known = token.floor.unwrap_or(self.known);
        self.askers.clear();
    }

    /// Ends a visit: keeps the floor if this node `wants` it and is the only sender, and otherwise returns it to the token.
    pub(super) fn end_visit(
        &mut self,
        cx: &mut Context,
        token: &mut Token,
        circulation: &mut Circulation,
        wants: bool,
        has_more: bool,
    ) {
        self.seq = Seq(token.seq);
        let is_alone = !circulation.do_others_wait(token);
        self.calm = if is_alone {
            self.calm.saturating_add(1)
        } else {
            0
        };
        if !self.is_open(cx) {
            self.has_asked &= has_more;
            if has_more && is_alone {
                self.ask(cx, circulation);
            }
            return;
        }
        self.has_asked = false;
        let is_due = self.is_ours(cx) || wants && self.calm >= CALM_VISITS;
        let keeps = is_due && is_alone && !has_more;
        let holder = if keeps { cx.me } else { TOKEN };
        if holder != self.known.holder {
            self.pass_to(holder);
        }
        token.floor = Some(self.known);
    }

    /// This node has something to send. A holder does so at the next timeout, so that all messages until then share packets.
    pub(super) fn wake(&mut self, cx: &mut Context, circulation: &mut Circulation) {
        if self.is_ours(cx) {
            cx.start(Timer::Floor, Duration::ZERO);
        } else if self.known.holder != TOKEN || circulation.is_held() {
            self.ask(cx, circulation);
        }
    }

    fn ask(&mut self, cx: &mut Context, circulation: &mut Circulation) {
        if !self.has_asked && self.askers.len() < ASKERS_MAX {
            self.has_asked = true;
            circulation.take_held();
            cx.send_hold_cancel(Target::All, Extension::FloorRequest);
        }
    }

    /// Handles what another member says about the floor.
    pub(super) fn on_extension(&mut self, cx: &mut Context, from: NodeId, extension: &Extension) {
        if from == cx.me || !cx.is_member(from) {
            return;
        }
        match *extension {
            Extension::FloorRequest => _ = self.askers.insert(from),
            Extension::FloorGrant(floor, _) if !self.is_news(floor) => {}
            Extension::FloorGrant(floor, seq) => {
                if floor.holder != cx.me || Seq(seq).ahead_of(self.seq) > WINDOW_MAX {
                    return cx.drop_implausible("handover of the floor");
                }
                (self.known, self.seq) = (floor, Seq(seq));
                (self.heard, self.has_asked) = (cx.now, false);
            }
            _ => return,
        }
        if self.is_ours(cx) {
            cx.start(Timer::Floor, Duration::ZERO);
        }
    }

    /// A member has sent a message, so it no longer waits.
    pub(super) fn on_message(&mut self, from: NodeId) {
        self.askers.remove(&from);
    }

    /// Sends what the last visit has left room for, and then passes the floor to the next member that has asked.
    pub(super) fn speak(
        &mut self,
        cx: &mut Context,
        circulation: &mut Circulation,
        source: &mut dyn Source,
    ) {
        if !self.is_ours(cx) {
            return;
        }
        if source.room_for_next().is_some() {
            // A holder that has heard nothing for two rotations may be cut off. It must not deliver its own messages then, as if the
            // members had them, so it passes the floor to its successor and asks for it again.
            if cx.now > self.heard + SCHEDULING_DELAY + cx.detector.pace.delay(cx.now) * 2 {
                let successor = circulation.successor();
                self.hand_over(cx, successor);
                self.has_asked = true;
                return cx.send_hold_cancel(Target::Node(successor), Extension::FloorRequest);
            }
            self.send(cx, circulation, source);
        }
        // If the token has shown that somebody waits, the floor stays where the token will find it.
        if source.room_for_next().is_none() && self.calm > 0 {
            let next = self.askers.range(cx.me..).chain(&self.askers).next();
            if let Some(&next) = next {
                self.hand_over(cx, next);
            }
        }
    }

    fn send(&mut self, cx: &mut Context, circulation: &mut Circulation, source: &mut dyn Source) {
        let mut window = core::mem::take(&mut cx.installed.window);
        let room = UNCONFIRMED_MAX.saturating_sub(self.seq.ahead_of(window.freed()));
        circulation.send_messages(cx, &mut self.seq, &mut window, source, (NORMAL, room));
        cx.installed.window = window;
        self.spoke = Some(cx.now);
        if circulation.take_held() {
            // Only the token shows that a member has missed the last message.
            cx.send_hold_cancel(Target::Node(cx.ring_id.rep), Extension::None);
        }
    }

    fn hand_over(&mut self, cx: &mut Context, to: NodeId) {
        self.askers.remove(&to);
        self.pass_to(to);
        cx.send_hold_cancel(
            Target::Node(to),
            Extension::FloorGrant(self.known, self.seq.0),
        );
    }
}
