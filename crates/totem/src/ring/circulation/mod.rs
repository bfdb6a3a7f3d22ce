//! What a node does with the regular token, in both the recovery and the operational phase.
//!
//! At each visit, the node accepts the token, resends the messages that other members have
//! requested, sends its own messages as far as flow control allows, requests what it lacks, updates
//! the token's `aru` ("all received up to") and forwards the token. On an idle ring, the
//! representative holds the token for a while.

use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use super::Source;
use super::commit::Hop;
use super::context::Context;
use super::flow::{Budget, Flow, PacketLength, Rotation};
use super::seq::Seq;
use super::timers::Timer;
use super::window::{InsertResult, WINDOW_MAX, Window};
use crate::detector::Observation;
use crate::event::Event;
use crate::tuning::{BACKGROUND_INTERVAL, MARGIN, REQUESTS_RESENT, RETRANSMIT_MIN};
use crate::wire::{ENCAPSULATED, Extension, Frame, RTR_MAX, RetransmitRequest, SenderLease, Token};
use crate::{Instant, NodeId};

/// The state that a node keeps between two visits of the token.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Circulation {
    /// The successor, and the last token that was sent to it.
    hop: Hop,
    /// Totem's flow control, which limits the number of packets.
    flow: Flow,
    /// The limit on the bytes of a rotation.
    budget: Budget,
    /// The limit on the length of a packet.
    packet_length: PacketLength,
    /// The number of consecutive rotations in which no message was sent or resent.
    empty_visits: u32,
    /// The `token_seq` of the last token that was accepted.
    token_seq: Seq,
    /// When the last token was accepted.
    accepted: Instant,
    /// The token's `aru` at its previous visit.
    last_aru: Seq,
    /// The token's `seq` at its previous visit.
    last_seq: Seq,
    /// All members have the messages up to this sequence number, as two consecutive visits have
    /// shown. These messages can no longer be requested.
    pub(super) safe: Seq,
    /// This node's own `aru` at the previous visit.
    own_aru: Seq,
    /// Consecutive visits without new messages.
    seq_unchanged: u32,
    /// The number of consecutive visits at which all members had all messages and none had anything
    /// to send; `None` on a ring without a sender lease.
    idle_visits: Option<u32>,
    /// The number of messages that this node may still send before the token's next visit.
    allowance_left: u32,
    /// Consecutive visits with an unchanged `aru`.
    aru_unchanged: u32,
    /// When the token's `aru` last advanced, or last covered all messages.
    aru_since: Instant,
    /// The time of the last visit that was counted in `aru_unchanged`.
    aru_counted: Instant,
    /// True if the representative is holding the token, as far as this node can tell.
    held: bool,
    /// The longest recent rotation in which the token was held. It shrinks by a sixteenth with each
    /// further such rotation.
    slowest_held_rotation: Duration,
    /// Until this time, a busy ring expects to lose its token, because it has lately done so.
    lossy_until: Instant,
    /// The sequence numbers that this node resent when it last answered retransmission requests.
    resent: Vec<u32>,
    /// When this node last answered retransmission requests.
    answered: Instant,
}

/// This node has lacked a message for too long, and has to leave the ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FailedToReceive;

impl Circulation {
    pub(super) fn new(hop: Hop, cx: &Context) -> Self {
        let origin = cx.origin();
        Self {
            hop,
            token_seq: origin.previous(),
            last_aru: origin,
            last_seq: origin,
            safe: origin,
            own_aru: origin,
            accepted: cx.now,
            aru_since: cx.now,
            ..Self::default()
        }
    }

    /// Sends the first token of the ring, as the representative.
    pub(super) fn originate(
        &mut self,
        cx: &mut Context,
        retrans_flg: i32,
        lease: Option<SenderLease>,
    ) {
        let mut token = Token {
            seq: cx.origin().0,
            token_seq: cx.origin().0,
            aru: cx.origin().previous().0,
            aru_addr: cx.me,
            ring_id: cx.ring_id,
            retrans_flg,
            sender_lease: lease,
            ..Token::default()
        };
        cx.await_token(Duration::ZERO);
        self.hop.since = cx.now;
        self.send(cx, &mut token);
    }

    /// Lets the representative hold the token after only two idle rotations. This needs the sender
    /// lease, with which a node can send without waiting for the token.
    pub(super) fn hold_early(&mut self) {
        self.idle_visits = Some(0);
    }

    pub(super) fn successor(&self) -> NodeId {
        self.hop.target
    }

    /// Returns true if the token is of this ring, and no duplicate.
    pub(super) fn is_next(&self, cx: &Context, token: &Token) -> bool {
        token.ring_id == cx.ring_id && Seq(token.token_seq).follows(self.token_seq)
    }

    /// Accepts the token if it is the next one, and updates the measurements. Returns the token's
    /// `aru` at its previous visit, or `None` if the token has to be ignored.
    pub(super) fn accept(
        &mut self,
        cx: &mut Context,
        token: &Token,
        window: &Window,
    ) -> Option<Seq> {
        if !self.is_next(cx, token) {
            return None;
        }
        let seq = Seq(token.seq);
        // No node can have a message that the token hasn't numbered yet, and no sender may run past
        // the receive window. Such a token is a peer's mistake, and must not disturb this node.
        if window.aru().follows(seq) || seq.ahead_of(window.freed()) > WINDOW_MAX {
            cx.drop_implausible("token sequence");
            return None;
        }
        cx.timers.cancel(Timer::Heartbeat);
        cx.note_visit();
        self.note_load(cx, token);
        self.note_rotation(cx, token);
        // A member later in the ring may still lower `aru`, so one visit proves nothing. Only the
        // lower value of two consecutive visits has passed every member.
        self.safe = Seq(token.aru).earlier(self.last_aru);
        self.packet_length.on_visit(
            self.safe,
            cx.timing.max_messages,
            token.sender_lease.is_some(),
        );
        self.token_seq = Seq(token.token_seq);
        Some(core::mem::replace(&mut self.last_aru, Seq(token.aru)))
    }

    /// Measures the bytes and the duration of the last rotation, and renews this node's byte
    /// budget.
    fn note_load(&mut self, cx: &mut Context, token: &Token) {
        let carried = core::mem::take(&mut cx.bytes_since_visit);
        let is_empty = carried == 0 && Seq(token.seq) == self.last_seq;
        self.empty_visits = if is_empty {
            self.empty_visits.saturating_add(1)
        } else {
            0
        };
        if token.sender_lease.is_some() {
            let (length, rest) = (cx.now.since(self.accepted), self.hold_time(cx));
            // The target is the queueing delay that messages may cause. It is short, since the
            // leases of a fast ring last only a few hold times, and an uplink drops what would wait
            // much longer. The base latency counts twice, as two rotations are judged together.
            // Otherwise a low estimate of the latency would keep the budget from growing.
            let target =
                (cx.timing.token / 4).min(cx.timing.hold_time() + self.budget.base_latency() * 2);
            let target = cx.queueing_max.map_or(target, |max| target.min(max));
            self.budget.renew(
                Rotation {
                    carried,
                    length,
                    hold_time: rest,
                },
                target,
                cx.lists.join_list().len(),
            );
            let members = u32::try_from(cx.lists.candidates().count().max(1)).unwrap_or(1);
            let hops = Seq(token.token_seq).ahead_of(cx.origin());
            self.budget.probe(hops / members);
        } else {
            // There is no byte budget beside corosync, which would use up whatever this node
            // leaves.
            self.budget = Budget::default();
        }
    }

    /// Measures the rotation for the failure detector, and works out whether the representative
    /// will hold the token.
    fn note_rotation(&mut self, cx: &mut Context, token: &Token) {
        let silence = cx.now.since(self.accepted);
        // The first token of a ring ends no rotation, so there is nothing to measure yet.
        if self.token_seq != cx.origin().previous() {
            let rest = self.hold_time(cx);
            cx.detector.latency.note_rotation(cx.now, silence, rest);
        }
        if self.held {
            self.slowest_held_rotation = silence.max(self.slowest_held_rotation * 15 / 16);
        } else if silence >= cx.timing.retransmit() && token.sender_lease.is_some() {
            self.lossy_until = cx.now + BACKGROUND_INTERVAL;
        }
        cx.stats.mtt_rx_token.add_millis(silence);
        let idle = idle_after(cx);
        // A ring without messages is invisible to other rings, so its representative announces it
        // with merge detection frames.
        if Seq(token.seq) == self.last_seq {
            if is_rep(cx) && !cx.timers.is_set(Timer::Merge) {
                cx.start(Timer::Merge, cx.timing.merge);
            }
            self.seq_unchanged = self.seq_unchanged.saturating_add(1);
        } else {
            cx.timers.cancel(Timer::Merge);
            cx.timers.cancel(Timer::Hold);
            self.seq_unchanged = 0;
        }
        self.last_seq = Seq(token.seq);
        let wanted = cx.timing.cancel_token_hold_on_retransmit && !token.rtr.is_empty();
        // A member that permanently lacks a message only leaves after `fail_recv_const` visits.
        // Holding the token at each of those visits would delay its exit, so the token is kept
        // moving.
        let is_driven = self.aru_unchanged > idle.saturating_add(cx.timing.holds_while_missing);
        let is_idle = self.seq_unchanged > 0 && token.aru == token.seq && token.backlog == 0;
        let count = |visits: u32| if is_idle { visits.saturating_add(1) } else { 0 };
        self.idle_visits = self.idle_visits.map(count);
        // The representative waits for one more idle visit. Whatever another member sees at its
        // visit, the representative sees at its own visit before or after.
        let rests_early = self.idle_visits > Some(u32::from(is_rep(cx)));
        self.held = rests_early || self.seq_unchanged >= idle && !wanted && !is_driven;

        let warning = cx.timing.token * cx.timing.token_warning / 100;
        if cx.timing.token_warning > 0 && silence > warning {
            cx.event(Event::TokenLate(silence));
        }
        self.accepted = cx.now;
    }

    /// Returns true if no node has sent anything for many visits.
    pub(super) fn is_quiet(&self, cx: &Context) -> bool {
        self.seq_unchanged >= idle_after(cx)
    }

    /// Returns true if the ring is idle, no slow rotation still lengthens a timeout, and it is
    /// known which hosts answer pings.
    pub(super) fn is_settled(&self, cx: &Context) -> bool {
        (self.held || self.is_quiet(cx))
            && self.slowest_held_rotation <= self.hold_time(cx) * 5 / 4
            && cx.detector.has_tested_hosts(&cx.timing)
    }

    /// Returns how long the representative holds the token during the present rotation.
    fn hold_time(&self, cx: &Context) -> Duration {
        match self.held {
            false => Duration::ZERO,
            true if cx.detector.modes.advertised.is_corosync(cx.ring_id.rep) => cx.timing.hold,
            true => cx.hold_time(),
        }
    }

    /// Returns the retransmission timeout for the token that was just forwarded or held.
    fn retransmit_after(&self, cx: &Context) -> Duration {
        let again = cx.timing.retransmit();
        // On a busy ring, each lost token would cost the time of many rotations.
        if !self.held && cx.now < self.lossy_until {
            let late = cx.detector.latency.usual_rotation() * MARGIN;
            return late.max(RETRANSMIT_MIN).min(again);
        }
        let rest = self.hold_time(cx);
        // Held rotations have lately taken much too long, so tokens are being lost. The timeout
        // then leaves out the hold time. Otherwise each loss would cost a full hold time, and a few
        // losses in one rotation would look like a failed node.
        let loses = !is_rep(cx) && self.slowest_held_rotation > rest + again * 2;
        let after = if loses { again } else { rest + again };
        after.min(cx.timing.token_retransmit)
    }

    /// Does the work of one visit: answers retransmission requests, sends queued messages and
    /// requests missing messages. Returns how many of the messages just sent the token may
    /// overtake.
    pub(super) fn exchange(
        &mut self,
        cx: &mut Context,
        token: &mut Token,
        window: &mut Window,
        source: &mut dyn Source,
        encapsulated: u8,
    ) -> u32 {
        let waiting = source.backlog();
        cx.stats.avg_backlog_calc.add(waiting);
        if self.empty_visits >= idle_after(cx) {
            self.flow.correct_stale_count(&cx.timing, token);
        }
        // Once all members have a message, no member keeps it. A request for it would stay in the
        // token for ever.
        token
            .rtr
            .retain(|request| Seq(request.seq).follows(window.freed()));
        sort_requests(token, window);
        let has_overflowed = self.flow.shows_overflow(&cx.timing, token);
        // Retransmissions and new messages share one allowance. Retransmissions go first, because a
        // member can deliver nothing beyond its first gap.
        let mut allowed = self.flow.allowance(&cx.timing, token, waiting);
        let answered = if self.may_resend(cx) {
            self.answer_requests(cx, token, window, allowed)
        } else {
            0
        };
        allowed -= answered;
        let others = cx.timing.window_size.max(cx.timing.burst_max);
        let reserve = allowed.saturating_add(others).min(WINDOW_MAX);
        if encapsulated == ENCAPSULATED {
            // Recovery frees nothing, so with a reserve the last messages of a full old window
            // would never be sent.
            let used = Seq(token.seq).ahead_of(window.freed());
            allowed = allowed.min((WINDOW_MAX - 1).saturating_sub(used));
            // The oldest message is still missing somewhere, and more messages would overrun the
            // receive window.
        } else if Seq(token.seq).follows(window.freed().plus(WINDOW_MAX - reserve)) {
            allowed = 0;
        }
        self.allowance_left = allowed;
        let mut seq = Seq(token.seq);
        let sent = self.send_messages(cx, &mut seq, window, source, (encapsulated, allowed));
        token.seq = seq.0;
        // The visit was judged idle by the token's backlog, which doesn't include this node's new
        // messages yet.
        if self.idle_visits.is_some() && waiting > 0 {
            (self.idle_visits, self.held) = (Some(0), false);
        }
        request_missing(cx, token, window);
        self.flow
            .account(&cx.timing, token, answered + sent, waiting);
        let used_all = sent > 0 && sent == allowed;
        self.flow.adapt(&cx.timing, has_overflowed, used_all);
        // The token only overtakes messages after a full burst. With less to send, an earlier token
        // only means more visits.
        if used_all && sent >= cx.timing.max_messages {
            sent / 2
        } else {
            0
        }
    }

    /// Returns false if earlier retransmissions are probably still on their way. More of them would
    /// only lengthen their queue.
    fn may_resend(&self, cx: &Context) -> bool {
        let is_due = self.aru_unchanged
            <= cx
                .timing
                .miss_count_const
                .saturating_add(cx.timing.resends_unpaced)
            || cx.now >= self.answered + cx.timing.retransmit();
        is_due && self.budget.has_bytes_left()
    }

    /// Resends up to `allowed` of the requested messages that this node has. Returns their number.
    fn answer_requests(
        &mut self,
        cx: &mut Context,
        token: &mut Token,
        window: &Window,
        allowed: u32,
    ) -> u32 {
        let resent_before = core::mem::take(&mut self.resent);
        let mut answered = 0;
        self.answered = cx.now;
        token.rtr.retain(|request| {
            let may_answer =
                request.ring_id == cx.ring_id && answered < allowed && self.budget.has_bytes_left();
            let Some(stored) = window.get(Seq(request.seq)).filter(|_| may_answer) else {
                return true;
            };
            self.charge_budget(cx, &stored.datagram);
            self.resent.push(request.seq);
            answered += 1;
            cx.stats.mcast_retx += 1;
            cx.output(super::Output::Transmit {
                to: super::Target::All,
                bytes: stored.datagram.clone(),
            });
            // If this node answered the same request last time, its answer didn't arrive. The
            // request then stays in the token, since the next node may have a working path to the
            // requester. corosync always removes it.
            resent_before.contains(&request.seq)
        });
        answered
    }

    /// Charges a datagram to the byte budget.
    fn charge_budget(&mut self, cx: &mut Context, datagram: &Bytes) {
        self.budget.spend(datagram.len());
        cx.bytes_since_visit = cx.bytes_since_visit.saturating_add(datagram.len());
    }

    /// Sends up to `max` new messages after `seq`, as far as flow control allows. Returns their
    /// number.
    pub(super) fn send_messages(
        &mut self,
        cx: &mut Context,
        seq: &mut Seq,
        window: &mut Window,
        source: &mut dyn Source,
        (encapsulated, max): (u8, u32),
    ) -> u32 {
        let (mut sent, mut bytes) = (0, 0);
        let length = self.packet_length.max().max(cx.timing.packet_min);
        while sent < max.min(self.allowance_left)
            && self.budget.has_bytes_left()
            && let Some(message) = cx.multicast_message(
                seq.next(),
                encapsulated,
                source,
                self.budget.packet_max().min(length),
            )
        {
            self.charge_budget(cx, &message.datagram);
            bytes += message.datagram.len();
            *seq = seq.next();
            assert_ne!(
                window.insert(*seq, message),
                InsertResult::OutOfWindow,
                "{seq:?} sent beyond the window"
            );
            sent += 1;
        }
        self.packet_length.on_burst(*seq, bytes);
        self.allowance_left -= sent;
        sent
    }

    /// Returns true if flow control allows another message before the next visit.
    pub(super) fn may_send_more(&self) -> bool {
        self.allowance_left > 0 && self.budget.has_bytes_left()
    }

    /// Returns true if another member had something to send at its last visit.
    pub(super) fn do_others_wait(&self, token: &Token) -> bool {
        self.flow.do_others_wait(token)
    }

    /// Updates the token's `aru` ("all received up to") with this node's own. Fails if this node
    /// has lacked a message for too long.
    pub(super) fn lower_aru(
        &mut self,
        cx: &mut Context,
        token: &mut Token,
        window: &Window,
        aru_before: Seq,
    ) -> Result<(), FailedToReceive> {
        let aru = window.aru();
        let has_gained = core::mem::replace(&mut self.own_aru, aru) != aru;
        if has_gained && token.aru != token.seq && self.is_quiet(cx) && token.sender_lease.is_some()
        {
            // Retransmissions are getting through, so the token must not be held between them.
            self.wake(cx);
        }
        // Totem's rule: any node may lower `aru`, but only the node that has lowered it may raise
        // it again.
        if Seq(token.aru).follows(aru) || token.aru_addr == cx.me || token.aru_addr == NodeId(0) {
            token.aru = aru.0;
            token.aru_addr = if aru == Seq(token.seq) {
                NodeId(0)
            } else {
                cx.me
            };
        }
        if Seq(token.aru) != aru_before || token.aru_addr == NodeId(0) {
            (self.aru_unchanged, self.aru_since) = (0, cx.now);
        } else if !self.held || cx.now >= self.aru_counted + cx.timing.hold {
            // We hold the token more briefly than corosync does. Idle visits are only counted at
            // corosync's rate, so that we don't give up sooner.
            (self.aru_unchanged, self.aru_counted) = (self.aru_unchanged + 1, cx.now);
        }
        // Only the node that holds `aru` back gives up. Unlike in the Totem paper, it declares
        // itself failed, as in corosync.
        if token.aru_addr == cx.me && self.has_missed_for_too_long(cx) {
            return Err(FailedToReceive);
        }
        Ok(())
    }

    /// Returns true if this node has to give up on a missing message.
    fn has_missed_for_too_long(&self, cx: &mut Context) -> bool {
        let (is_counted, is_quiet) = (
            self.aru_unchanged > cx.timing.fail_recv_const,
            self.is_quiet(cx),
        );
        cx.ask(|rules, view| {
            rules.has_failed_to_receive(view, self.aru_since, is_counted, is_quiet)
        })
    }

    /// Forwards the token, or holds it for a while if no node has anything to send.
    pub(super) fn forward(&mut self, cx: &mut Context, mut token: Token) {
        token.token_seq = token.token_seq.wrapping_add(1);
        self.hop.since = cx.now;
        // The token timeout starts after the hold time, so that holding doesn't shorten the pause
        // that a process may make.
        let rest = self.hold_time(cx);
        cx.await_token(rest);
        cx.observe(Observation::TokenForwarded(rest));
        if is_rep(cx) && self.held {
            token.header.node = cx.me;
            self.hop.last_token = cx.encode_token(&token);
            cx.start(Timer::TokenRetransmit, self.retransmit_after(cx));
            let rest = cx.hold_time();
            cx.start(Timer::Hold, rest);
            // Send a merge announcement that is due soon together with the token, so that this node
            // and its successor wake up only once.
            cx.timers
                .align(Timer::Merge, cx.now + rest, cx.timing.merge / 3);
        } else {
            self.send(cx, &mut token);
        }
    }

    fn send(&mut self, cx: &mut Context, token: &mut Token) {
        self.count_sent(cx);
        token.header.node = cx.me;
        self.hop.last_token = cx.encode_token(token);
        self.hop.transmit(cx, self.retransmit_after(cx));
        start_heartbeat(cx);
    }

    fn count_sent(&self, cx: &mut Context) {
        cx.stats.orf_token_tx += 1;
        let kept = cx.now.since(self.accepted);
        cx.stats.avg_token_workload.add_millis(kept);
    }

    /// Resends a token that was lost or not forwarded in time.
    pub(super) fn retransmit(&mut self, cx: &mut Context) {
        // Retransmission requests make a token up to ten times as long, and a path that delays
        // messages may delay any long datagram. So among ringwright's nodes, the copy only keeps
        // the oldest requests. A node that still lacks other messages requests them again.
        if let Ok(Frame::Token(mut token)) = Frame::decode(&self.hop.last_token)
            && token.sender_lease.is_some()
            && token.rtr.len() > REQUESTS_RESENT
        {
            token.rtr.truncate(REQUESTS_RESENT);
            self.hop.last_token = cx.encode_token(&token);
        }
        self.hop.retransmit(cx);
    }

    /// Releases the held token; the retransmission timer keeps running.
    pub(super) fn release(&mut self, cx: &mut Context) {
        self.count_sent(cx);
        cx.unicast(self.hop.target, self.hop.last_token.clone());
        // corosync has no heartbeat timer after it has held the token.
        if !cx.timing.simulates_corosync() {
            start_heartbeat(cx);
        }
    }

    /// This node has something to send: asks for the token if it is held.
    pub(super) fn wake(&mut self, cx: &mut Context) {
        if self.take_held() {
            cx.send_hold_cancel(super::Target::All, Extension::None);
        }
    }

    /// Returns true if the token is held somewhere, or will be before it returns.
    pub(super) fn is_held(&self) -> bool {
        self.held
    }

    /// Returns true if the token is held somewhere, and resets the flag.
    pub(super) fn take_held(&mut self) -> bool {
        core::mem::take(&mut self.held)
    }

    /// Handles another node's wish to send: the ring is no longer idle, and the representative
    /// releases the token.
    pub(super) fn on_hold_cancel(&mut self, cx: &mut Context) {
        self.seq_unchanged = 0;
        self.idle_visits = self.idle_visits.and(Some(0));
        // Only a token that is really held is sent. corosync's representative always resends its
        // last token here, which causes a duplicate.
        if cx.timers.is_set(Timer::Hold) {
            cx.timers.cancel(Timer::Hold);
            self.release(cx);
            cx.start(Timer::TokenRetransmit, self.retransmit_after(cx));
        }
    }
}

fn is_rep(cx: &Context) -> bool {
    cx.ring_id.rep == cx.me
}

/// Returns the visits without new messages after which the token is held; one more for the
/// representative, which starts each rotation.
fn idle_after(cx: &Context) -> u32 {
    cx.timing.seqno_unchanged_const + u32::from(is_rep(cx))
}

/// Starts the heartbeat timer, if configured, which detects a lost token before the token timeout.
fn start_heartbeat(cx: &mut Context) {
    let timing = &cx.timing;
    let period =
        timing.token_retransmit * timing.heartbeat_failures_allowed + timing.max_network_delay;
    if timing.heartbeat_failures_allowed > 0 && period < timing.token {
        cx.start(Timer::Heartbeat, period);
    }
}

/// Sorts the retransmission requests with the oldest first, and drops the requests that don't fit
/// into the token. Delivery waits for the oldest message, and a full queue drops the end of a burst
/// of answers. Beside corosync, requests stay in the order in which they were made.
fn sort_requests(token: &mut Token, window: &Window) {
    if token.sender_lease.is_some() {
        token
            .rtr
            .sort_by_key(|request| Seq(request.seq).ahead_of(window.freed()));
        token.rtr.truncate(RTR_MAX);
    }
}

/// Adds requests to the token for the messages that this node has been missing for
/// `miss_count_const` visits.
fn request_missing(cx: &mut Context, token: &mut Token, window: &mut Window) {
    // With the sender lease, `sort_requests` keeps the oldest requests, so this node's requests may
    // displace newer ones from a full token. Beside corosync, they only get the free entries.
    let capacity = RTR_MAX.saturating_sub(token.sender_lease.map_or(token.rtr.len(), |_| 0));
    let asks = |token: &Token, seq: Seq| token.rtr.iter().any(|request| request.seq == seq.0);
    let mut overdue = window.count_missing_visits(
        Seq(token.seq),
        cx.timing.miss_count_const,
        capacity,
        |seq| asks(token, seq),
    );
    let ring_id = cx.ring_id;
    token
        .rtr
        .extend(overdue.iter().map(|seq| RetransmitRequest {
            ring_id,
            seq: seq.0,
        }));
    sort_requests(token, window);
    overdue.retain(|seq| asks(token, *seq));
    if let Some(first) = overdue.first() {
        cx.event(Event::RetransmitRequested {
            first: first.0,
            count: overdue.len(),
        });
    }
}

#[cfg(test)]
mod tests;
