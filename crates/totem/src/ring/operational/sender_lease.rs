//! The sender lease: the right to send new messages. In Totem, this right travels with the token.
//! Among ringwright's nodes it stays with a lone sender, and goes directly to a node that requests
//! it, which saves the wait for the token.
//!
//! The token still visits every member in turn, so retransmission, flow control, failure detection
//! and the evidence for address leases work as before. The token also carries the latest
//! [`wire::SenderLease`] that it has seen, which makes up for a lost grant.
//!
//! **There is one holder.** Each change of the holder has a serial number. Only the holder of one
//! number creates the next number, and it sends nothing afterwards. A holder only returns the lease
//! to the token while it has the token. So no two messages get the same sequence number.

use alloc::collections::BTreeSet;
use core::time::Duration;

use crate::ring::circulation::Circulation;
use crate::ring::context::Context;
use crate::ring::seq::Seq;
use crate::ring::timers::Timer;
use crate::ring::window::{WINDOW_MAX, Window};
use crate::ring::{Source, Target};
use crate::tuning::{SCHEDULING_DELAY, TOKEN_DELAY, UNCONTENDED_VISITS};
use crate::wire::{self, Extension, NORMAL, Token};
use crate::{Instant, NodeId};

/// The `holder` of a lease that travels with the token, as in plain Totem.
const TOKEN: NodeId = NodeId(0);

/// A node doesn't request the lease if this many other nodes already have. With several senders,
/// the lease returns to the token anyway.
const REQUESTERS_MAX: usize = 2;

/// The most messages that may be sent between visits before all members have them. The token's
/// `seq` lags behind these messages, so they must stay far from the end of the receive window.
const UNCONFIRMED_MAX: u32 = WINDOW_MAX / 4;

/// One member's view of the sender lease. The view may be outdated, unless the member is the
/// holder.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct SenderLeaseState {
    /// The latest holder that this node knows of, with the serial number.
    known: wire::SenderLease,
    /// The sequence number of the ring's last message. Only the holder knows it for sure.
    seq: Seq,
    /// When the token or a grant of the lease last arrived.
    heard: Instant,
    /// When this node last sent messages between visits.
    last_sent: Option<Instant>,
    /// The number of consecutive visits at which no other member had anything to send.
    uncontended_visits: u32,
    /// The members that have requested the lease since the last visit, and have not sent anything
    /// yet.
    requesters: BTreeSet<NodeId>,
    /// True if this node has requested the lease and waits for the grant.
    has_asked: bool,
    /// A token that has arrived and isn't accepted yet, as if the network had delayed it.
    delayed_token: Option<Token>,
}

impl SenderLeaseState {
    /// Returns the state on a new ring, whose counters start at `origin`.
    pub(super) fn new(origin: Seq) -> Self {
        Self {
            known: wire::SenderLease {
                serial: origin.0,
                holder: TOKEN,
            },
            seq: origin,
            ..Self::default()
        }
    }

    fn is_ours(&self, cx: &Context) -> bool {
        self.known.holder == cx.me
    }

    /// Returns true if this node may send at a visit.
    pub(super) fn may_send_at_visit(&self, cx: &Context) -> bool {
        self.is_ours(cx) || self.known.holder == TOKEN
    }

    fn pass_to(&mut self, holder: NodeId) {
        let serial = self.known.serial.wrapping_add(1);
        self.known = wire::SenderLease { serial, holder };
    }

    /// Returns true if `lease` is a later change of the holder than this node knows.
    fn is_newer(&self, lease: wire::SenderLease) -> bool {
        Seq(lease.serial).follows(Seq(self.known.serial))
    }

    /// Handles the arrival of the next token. Returns the token, or `None` if this node delays it
    /// to send more messages first.
    pub(super) fn on_arrival(
        &mut self,
        cx: &mut Context,
        token: Token,
        may_send: bool,
    ) -> Option<Token> {
        self.heard = cx.now;
        // This is a retransmission of the token that is already being delayed.
        if self.delayed_token.is_some() {
            return None;
        }
        let is_sending =
            self.is_ours(cx) && self.last_sent.is_some_and(|at| cx.now < at + TOKEN_DELAY);
        // The token isn't delayed if any member lacks a message or has something to send.
        let is_needed = token.aru_addr != NodeId(0) || token.backlog != 0 || !token.rtr.is_empty();
        if !is_sending || !may_send || is_needed {
            return Some(token);
        }
        self.delayed_token = Some(token);
        cx.start(Timer::TokenDelay, TOKEN_DELAY);
        None
    }

    /// Returns the delayed token, if any, so that it is accepted now.
    pub(super) fn take_delayed_token(&mut self, cx: &mut Context) -> Option<Token> {
        cx.timers.cancel(Timer::TokenDelay);
        self.delayed_token.take()
    }

    /// Brings an arriving token up to date with the grants and the messages that have bypassed it.
    pub(super) fn update(&self, token: &mut Token, window: &Window) {
        let lease = token.sender_lease.filter(|lease| self.is_newer(*lease));
        let lease = lease.unwrap_or(self.known);
        token.sender_lease = Some(lease);
        // The holder sends without the token, so the token's `seq` may lag behind. Each node raises
        // it to what it has received without a gap, so that `aru` never exceeds `seq`.
        if lease.holder != TOKEN {
            token.seq = Seq(token.seq).later(self.seq).later(window.aru()).0;
        }
    }

    /// Adopts the holder that an accepted token names.
    pub(super) fn adopt_holder(&mut self, token: &Token) {
        self.known = token.sender_lease.unwrap_or(self.known);
        self.requesters.clear();
    }

    /// Decides who has the lease after this visit. This node keeps it, or takes it if `wants` is
    /// true, as long as it is the only sender and its queue is empty (`has_more` is false).
    /// Otherwise the lease travels with the token.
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
        self.uncontended_visits = if is_alone {
            self.uncontended_visits.saturating_add(1)
        } else {
            0
        };
        if !self.may_send_at_visit(cx) {
            self.has_asked &= has_more;
            if has_more && is_alone {
                self.request_lease(cx, circulation);
            }
            return;
        }
        self.has_asked = false;
        let is_due = self.is_ours(cx) || wants && self.uncontended_visits >= UNCONTENDED_VISITS;
        let keeps = is_due && is_alone && !has_more;
        let holder = if keeps { cx.me } else { TOKEN };
        if holder != self.known.holder {
            self.pass_to(holder);
        }
        token.sender_lease = Some(self.known);
    }

    /// Handles a new message in this node's queue. The holder sends it at the next timeout, so that
    /// all messages until then share packets. Any other node requests the lease, unless a moving
    /// token will bring it.
    pub(super) fn wake(&mut self, cx: &mut Context, circulation: &mut Circulation) {
        if self.is_ours(cx) {
            cx.start(Timer::SenderLease, Duration::ZERO);
        } else if self.known.holder != TOKEN || circulation.is_held() {
            self.request_lease(cx, circulation);
        }
    }

    /// Requests the lease from all members, since this node may not know the holder.
    fn request_lease(&mut self, cx: &mut Context, circulation: &mut Circulation) {
        if !self.has_asked && self.requesters.len() < REQUESTERS_MAX {
            self.has_asked = true;
            circulation.take_held();
            cx.send_hold_cancel(Target::All, Extension::LeaseRequest);
        }
    }

    /// Handles another member's request for the lease, or its grant.
    pub(super) fn on_extension(&mut self, cx: &mut Context, from: NodeId, extension: &Extension) {
        if from == cx.me || !cx.is_member(from) {
            return;
        }
        match *extension {
            Extension::LeaseRequest => _ = self.requesters.insert(from),
            // The token also carries each change of the holder, and may have overtaken this grant.
            Extension::LeaseGrant(lease, _) if !self.is_newer(lease) => {}
            Extension::LeaseGrant(lease, seq) => {
                if lease.holder != cx.me || Seq(seq).ahead_of(self.seq) > WINDOW_MAX {
                    return cx.drop_implausible("grant of the sender lease");
                }
                (self.known, self.seq) = (lease, Seq(seq));
                (self.heard, self.has_asked) = (cx.now, false);
            }
            _ => return,
        }
        if self.is_ours(cx) {
            cx.start(Timer::SenderLease, Duration::ZERO);
        }
    }

    /// Records that a member has sent a message, so it no longer waits for the lease.
    pub(super) fn on_message(&mut self, from: NodeId) {
        self.requesters.remove(&from);
    }

    /// As the holder, sends what flow control still allows, and then grants the lease to the next
    /// member that has requested it.
    pub(super) fn send_between_visits(
        &mut self,
        cx: &mut Context,
        circulation: &mut Circulation,
        source: &mut dyn Source,
    ) {
        if !self.is_ours(cx) {
            return;
        }
        if source.next_packet_max().is_some() {
            // A holder that has heard nothing for two rotations may be cut off. It must not deliver
            // its own messages then, since clients take that as a sign that the members have them.
            // So it grants the lease to its successor and requests it again.
            if cx.now > self.heard + SCHEDULING_DELAY + cx.detector.latency.delay(cx.now) * 2 {
                let successor = circulation.successor();
                self.hand_over(cx, successor);
                self.has_asked = true;
                return cx.send_hold_cancel(Target::Node(successor), Extension::LeaseRequest);
            }
            self.send(cx, circulation, source);
        }
        // If the token has shown that another member has a backlog, the lease stays here until the
        // token collects it.
        if source.next_packet_max().is_none() && self.uncontended_visits > 0 {
            // The next requester in ring order gets the lease, wrapping around at the highest id.
            let next = self
                .requesters
                .range(cx.me..)
                .chain(&self.requesters)
                .next();
            if let Some(&next) = next {
                self.hand_over(cx, next);
            }
        }
    }

    fn send(&mut self, cx: &mut Context, circulation: &mut Circulation, source: &mut dyn Source) {
        let mut window = core::mem::take(&mut cx.installed.window);
        let capacity = UNCONFIRMED_MAX.saturating_sub(self.seq.ahead_of(window.freed()));
        circulation.send_messages(cx, &mut self.seq, &mut window, source, (NORMAL, capacity));
        cx.installed.window = window;
        self.last_sent = Some(cx.now);
        if circulation.take_held() {
            // The token has to move again, because only the token can show that a member has missed
            // the last message.
            cx.send_hold_cancel(Target::Node(cx.ring_id.rep), Extension::None);
        }
    }

    fn hand_over(&mut self, cx: &mut Context, to: NodeId) {
        self.requesters.remove(&to);
        self.pass_to(to);
        cx.send_hold_cancel(
            Target::Node(to),
            Extension::LeaseGrant(self.known, self.seq.0),
        );
    }
}
