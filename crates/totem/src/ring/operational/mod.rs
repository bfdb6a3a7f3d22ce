//! The operational phase, in which an installed ring orders and delivers messages.
//!
//! The handling of the token is in `circulation`, which recovery uses too. This module adds the
//! installation of the ring, delivery, and the sender lease. The phase ends when the token is lost
//! or another node wants to join.

mod sender_lease;

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::circulation::{Circulation, FailedToReceive};
use super::context::{Context, InstalledRing};
use super::gather::{self, Gather};
use super::recovery::Recovery;
use super::seq::Seq;
use super::timers::Timer;
use super::window::{StoredMessage, Window};
use super::{Configuration, Output, Phase, Source};
use crate::NodeId;
use crate::detector::Observation;
use crate::event::{Event, GatherReason};
use crate::wire::{
    Extension, Header, HoldCancel, Join, MCAST_HEADER_LEN, MergeDetect, NORMAL, Token, Writer,
};
use sender_lease::SenderLeaseState;
/// The state of the operational phase.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Operational {
    pub(super) circulation: Circulation,
    /// The sender lease; `None` unless all members have agreed to use it.
    sender_lease: Option<SenderLeaseState>,
    /// The number of token visits until all members are known to have installed this ring.
    visits_left: u32,
    /// The nodes outside the ring that have asked to join while `visits_left` wasn't 0.
    waiting_to_join: BTreeSet<NodeId>,
}

impl Operational {
    /// Installs the new ring. As extended virtual synchrony requires, this delivers the old ring's
    /// messages up to the first gap, the transitional configuration, the remaining old messages,
    /// and then the regular configuration.
    pub(super) fn install(
        cx: &mut Context,
        recovery: &mut Recovery,
        has_sender_lease: bool,
    ) -> Self {
        cx.stats.operational_entered += 1;
        cx.stats.continuous_gather = 0;
        // Recovery has filled gaps in the old ring's messages. The messages up to the first
        // remaining gap still belong to the old configuration, so they come first.
        deliver(cx);

        let transitional = core::mem::take(&mut recovery.transitional);
        let members = core::mem::take(&mut recovery.members);
        let without = |of: &[NodeId]| {
            of.iter()
                .copied()
                .filter(|n| !transitional.contains(n))
                .collect::<Vec<_>>()
        };
        let (left, joined) = (without(&cx.installed.members), without(&members));
        let ring_id = cx.ring_id;
        cx.output(Output::Transitional(Configuration {
            ring_id,
            members: transitional.clone(),
            joined: Vec::new(),
            left,
        }));
        deliver_past_gaps(cx, &transitional);
        cx.output(Output::Regular(Configuration {
            ring_id,
            members: members.clone(),
            joined,
            left: Vec::new(),
        }));
        cx.installation_pending = true;
        cx.event(Event::Operational(ring_id));

        cx.observe(Observation::Install);
        cx.lists.reset(&members);
        cx.detector.modes.advertised.on_ring(&members);
        let window = core::mem::take(&mut recovery.window);
        cx.installed = InstalledRing {
            ring_id,
            members,
            window,
            delivered: cx.origin(),
            uses_extensions: has_sender_lease,
        };
        cx.review_mode();
        let waits = cx.installed.members.len() > 1;
        let mut circulation = core::mem::take(&mut recovery.circulation);
        if has_sender_lease {
            circulation.hold_early();
        }
        Self {
            circulation,
            sender_lease: has_sender_lease.then(|| SenderLeaseState::new(cx.origin())),
            visits_left: if waits {
                cx.timing.visits_to_install
            } else {
                0
            },
            waiting_to_join: BTreeSet::new(),
        }
    }

    /// Handles a token from the network. A node that has the sender lease may delay the token
    /// briefly.
    pub(super) fn on_token(
        &mut self,
        cx: &mut Context,
        token: Token,
        source: &mut dyn Source,
    ) -> Option<Phase> {
        // `accept` checks this too, but a duplicate must not reach the sender lease first: it would
        // count as a sign of life, and might be delayed in place of the real token.
        if !self.circulation.is_next(cx, &token) {
            return None;
        }
        let token = match (&mut self.sender_lease, token.sender_lease) {
            (None, None) => token,
            (Some(lease), Some(said)) if said.holder == NodeId(0) || cx.is_member(said.holder) => {
                let may_send = self.circulation.may_send_more() && source.backlog() == 0;
                lease.on_arrival(cx, token, may_send)?
            }
            // The members have agreed in recovery whether this ring has a sender lease, and only a
            // member can hold it.
            _ => {
                cx.drop_implausible("sender lease of a token");
                return None;
            }
        };
        self.take_token(cx, token, source)
    }

    /// This node has something to send.
    pub(super) fn wake(&mut self, cx: &mut Context) {
        match &mut self.sender_lease {
            Some(lease) => lease.wake(cx, &mut self.circulation),
            None => self.circulation.wake(cx),
        }
    }

    pub(super) fn on_hold_cancel(&mut self, cx: &mut Context, cancel: &HoldCancel) {
        if !matches!(cancel.extension, Extension::LeaseGrant(..)) {
            self.circulation.on_hold_cancel(cx);
        }
        if let Some(lease) = &mut self.sender_lease {
            lease.on_extension(cx, cancel.header.node, &cancel.extension);
        }
    }

    pub(super) fn on_message(&mut self, from: NodeId) {
        if let Some(lease) = &mut self.sender_lease {
            lease.on_message(from);
        }
    }

    pub(super) fn on_timer(
        &mut self,
        cx: &mut Context,
        timer: Timer,
        source: &mut dyn Source,
    ) -> Option<Phase> {
        match timer {
            Timer::SenderLease => return self.send_between_visits(cx, source),
            Timer::TokenDelay => return self.accept_delayed_token(cx, source),
            Timer::Merge => self.send_merge_detect(cx),
            _ => {}
        }
        None
    }

    /// Sends messages between two visits of the token, if this node has the sender lease.
    fn send_between_visits(&mut self, cx: &mut Context, source: &mut dyn Source) -> Option<Phase> {
        self.sender_lease
            .as_mut()?
            .send_between_visits(cx, &mut self.circulation, source);
        deliver(cx);
        // If messages are left, a delayed token is accepted now, as it brings a new allowance.
        source.next_packet_max()?;
        self.accept_delayed_token(cx, source)
    }

    /// Accepts the token if this node has been delaying it.
    fn accept_delayed_token(&mut self, cx: &mut Context, source: &mut dyn Source) -> Option<Phase> {
        let token = self.sender_lease.as_mut()?.take_delayed_token(cx)?;
        self.take_token(cx, token, source)
    }

    /// Sends a merge detection frame if this node is the representative.
    fn send_merge_detect(&self, cx: &mut Context) {
        // A ring of ringwright nodes that has the whole nodelist sends none, as there can be no
        // other ring.
        let is_complete = self.sender_lease.is_some() && cx.installed.members == cx.nodes;
        if cx.ring_id.rep == cx.me && !is_complete {
            cx.stats.memb_merge_detect_tx += 1;
            let frame = MergeDetect {
                header: Header::new(cx.me),
                system_from: cx.me,
                ring_id: cx.ring_id,
            };
            let datagram = frame.encode();
            cx.loopback.push_back(datagram.clone());
            cx.send_to_others(datagram);
        }
    }

    /// Does the work of a visit, forwards the token, and delivers the messages that are now in
    /// order.
    fn take_token(
        &mut self,
        cx: &mut Context,
        mut token: Token,
        source: &mut dyn Source,
    ) -> Option<Phase> {
        let mut window = core::mem::take(&mut cx.installed.window);
        let visit = self.visit(cx, &mut token, &mut window, source);
        cx.installed.window = window;
        match visit? {
            Ok(behind) => {
                self.circulation.forward(cx, token);
                cx.send_token_early(behind);
                deliver(cx);
                self.visits_left = self.visits_left.saturating_sub(1);
                self.start_postponed_merge(cx)
            }
            Err(FailedToReceive) => Some(fail_to_receive(cx)),
        }
    }

    /// Returns true if a node outside the ring has to wait until all members have installed this
    /// ring. Members that haven't would enter the next ring from a different old ring than the
    /// rest, and each side would report the other side as lost.
    pub(super) fn postpones_merge(&mut self, cx: &Context, node: NodeId) -> bool {
        let waits = self.visits_left > 0 && !cx.is_member(node);
        if waits {
            self.waiting_to_join.insert(node);
        }
        waits
    }

    /// Starts a gather phase with the nodes whose merge was postponed, once that is safe.
    fn start_postponed_merge(&mut self, cx: &mut Context) -> Option<Phase> {
        if self.visits_left > 0 || self.waiting_to_join.is_empty() {
            return None;
        }
        for node in core::mem::take(&mut self.waiting_to_join) {
            cx.lists.add_to_join_list(node);
        }
        Some(Phase::Gather(Gather::enter(cx, GatherReason::Join)))
    }

    pub(super) fn on_join(&mut self, cx: &mut Context, join: &Join) -> Option<Phase> {
        let from = join.system_from;
        if !cx.ask(|rules, view| rules.is_interrupted_by(view, join)) {
            return None;
        }
        // A node that leaves no longer waits for its postponed merge.
        if join.is_leave() {
            self.waiting_to_join.remove(&from);
        } else if self.postpones_merge(cx, from) {
            return None;
        }
        let reason = gather::merge_join(cx, join).unwrap_or(GatherReason::JoinWhileOperational);
        Some(Phase::Gather(Gather::enter(cx, reason)))
    }

    /// Handles one visit of the token, except for forwarding it. Returns `None` if the token is
    /// ignored, and otherwise how many messages the token may overtake.
    fn visit(
        &mut self,
        cx: &mut Context,
        token: &mut Token,
        window: &mut Window,
        source: &mut dyn Source,
    ) -> Option<Result<u32, FailedToReceive>> {
        if let Some(lease) = &self.sender_lease {
            lease.update(token, window);
        }
        let aru_before = self.circulation.accept(cx, token, window)?;
        let safe = self.circulation.safe;
        // A message is kept until no member can request it, and this node has delivered it.
        window.free(safe.earlier(cx.installed.delivered));
        cx.evidence
            .note_spread(cx.now, safe, cx.installed.delivered);
        let behind = self.exchange(cx, token, window, source);
        let lowered = self.circulation.lower_aru(cx, token, window, aru_before);
        Some(lowered.map(|()| behind))
    }

    /// Sends and requests messages at a visit. While another node has the sender lease, this node
    /// sends no new messages.
    fn exchange(
        &mut self,
        cx: &mut Context,
        token: &mut Token,
        window: &mut Window,
        source: &mut dyn Source,
    ) -> u32 {
        let circulation = &mut self.circulation;
        let Some(lease) = &mut self.sender_lease else {
            return circulation.exchange(cx, token, window, source, NORMAL);
        };
        lease.adopt_holder(token);
        let before = token.seq;
        let behind = if lease.may_send_at_visit(cx) {
            circulation.exchange(cx, token, window, source, NORMAL)
        } else {
            circulation.exchange(cx, token, window, &mut MutedSource(source), NORMAL)
        };
        // The representative takes the sender lease while it holds the token. A lease that stayed
        // with a held token couldn't be requested by anybody.
        let rests = cx.ring_id.rep == cx.me && circulation.is_held();
        let wants = self.visits_left == 0 && (token.seq != before || rests);
        let has_more = source.next_packet_max().is_some();
        lease.end_visit(cx, token, circulation, wants, has_more);
        behind
    }
}

/// Delivers messages in order, up to the first gap.
pub(super) fn deliver(cx: &mut Context) {
    while let Some(stored) = cx.installed.window.get(cx.installed.delivered.next()) {
        let stored = stored.clone();
        cx.installed.delivered = cx.installed.delivered.next();
        deliver_stored(cx, &stored);
    }
}

fn deliver_stored(cx: &mut Context, stored: &StoredMessage) {
    // A wrapped message of an old ring was already delivered when this ring was installed.
    if !stored.encapsulated {
        let packet = stored.datagram.slice(MCAST_HEADER_LEN..);
        cx.output(Output::Deliver {
            from: stored.from,
            packet,
        });
    }
}

/// Delivers the remaining old messages from members of the transitional configuration. Gaps can no
/// longer be filled.
fn deliver_past_gaps(cx: &mut Context, transitional: &[NodeId]) {
    let rest: Vec<(Seq, StoredMessage)> = cx
        .installed
        .window
        .after(cx.installed.delivered)
        .map(|(seq, stored)| (seq, stored.clone()))
        .collect();
    for (seq, stored) in rest {
        cx.installed.delivered = seq;
        // A departed node's message may depend on a message in a gap, so extended virtual synchrony
        // forbids delivering it.
        if transitional.contains(&stored.from) {
            deliver_stored(cx, &stored);
        }
    }
}

/// Declares this node failed, since it permanently lacks messages, so that the other members
/// continue without it.
pub(super) fn fail_to_receive(cx: &mut Context) -> Phase {
    cx.event(Event::FailedToReceive);
    cx.failed_to_receive = true;
    cx.lists.add_failed(cx.me);
    Phase::Gather(Gather::enter(cx, GatherReason::FailedToReceive))
}

/// The send queue of a node that has the token but not the sender lease. It reports its backlog,
/// but yields no packets.
struct MutedSource<'a>(&'a dyn Source);

impl Source for MutedSource<'_> {
    fn backlog(&self) -> u32 {
        self.0.backlog()
    }

    fn next_packet_max(&self) -> Option<usize> {
        None
    }

    fn write_next(&mut self, _: &mut Writer, _: usize) {}
}
