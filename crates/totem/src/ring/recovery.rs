//! The recovery phase, between commit and operational.
//!
//! Members that come from the same old ring must deliver the same messages from it. So each member
//! resends the old messages that another member may lack, wrapped in messages of the new ring. The
//! new ring is installed once the token shows that every member has them all.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use super::circulation::{Circulation, FailedToReceive};
use super::commit::{Hop, aborts_forming_ring};
use super::context::{Context, stored_form};
use super::gather::{self, Gather};
use super::operational::{self, Operational};
use super::seq::Seq;
use super::window::{InsertResult, Window};
use super::{Phase, Source};
use crate::NodeId;
use crate::event::{Event, GatherReason};
use crate::wire::{
    self, CommitEntry, ENCAPSULATED, Frame, Join, Mcast, SenderLease, Token, Writer,
};
/// The state of the recovery phase.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Recovery {
    /// The handling of the new ring's token, which the operational phase takes over.
    pub(super) circulation: Circulation,
    /// The members of the new ring, ascending.
    pub(super) members: Vec<NodeId>,
    /// Members that move with us from the installed ring, ascending.
    pub(super) transitional: Vec<NodeId>,
    /// The messages of the new ring. During recovery, each of them wraps a message of an old ring.
    pub(super) window: Window,
    /// The old ring's messages that this node still has to resend.
    retrans: Retrans,
    /// True once this node, as the representative, has replaced the commit token by the ring's
    /// first regular token.
    originated: bool,
    /// True if this node has set the token's `retrans_flg`, which says that old messages are left.
    /// The node that sets the flag also clears it.
    set_retrans_flg: bool,
    /// Consecutive visits at which no member had old messages left.
    retrans_flg_clear: u32,
    /// Last message that all members must have received before the ring is installed.
    install_seq: Seq,
    /// The number of consecutive visits at which all members had received `install_seq`.
    rotations: u32,
    /// The shortest time between two visits of the token so far.
    quickest: Duration,
}

/// Old messages to be sent on the new ring.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Retrans(VecDeque<(Seq, Bytes)>);

impl Source for Retrans {
    fn backlog(&self) -> u32 {
        u32::try_from(self.0.len()).unwrap_or(u32::MAX)
    }

    fn next_packet_max(&self) -> Option<usize> {
        self.0.front().map(|(_, datagram)| datagram.len())
    }

    fn write_next(&mut self, w: &mut Writer, _: usize) {
        if let Some((_, datagram)) = self.0.pop_front() {
            w.bytes(&datagram);
        }
    }
}

impl Retrans {
    /// Drops old message `seq`, which another member has already sent on the new ring.
    fn remove(&mut self, seq: Seq) {
        if let Some(index) = self.0.iter().position(|&(s, _)| s == seq) {
            self.0.remove(index);
        }
    }
}

impl Recovery {
    /// Passes the complete commit token on, and works out from it which old messages have to be
    /// resent.
    pub(super) fn enter(cx: &mut Context, mut token: wire::Commit, mut hop: Hop) -> Self {
        cx.stats.recovery_entered += 1;
        cx.bytes_since_visit = 0;
        cx.stop_joining();
        cx.event(Event::Recovery(token.ring_id));
        hop.send_commit(cx, &mut token);
        cx.await_token(Duration::ZERO);
        let survivors: Vec<_> = token
            .members
            .iter()
            .filter(|(node, entry)| comes_from_our_ring(cx, *node, entry))
            .collect();
        let retrans = Retrans(old_messages(cx, &survivors));
        Self {
            circulation: Circulation::new(hop, cx),
            transitional: survivors.iter().map(|(node, _)| *node).collect(),
            members: token.members.iter().map(|&(node, _)| node).collect(),
            window: Window::starting_after(cx.origin()),
            retrans,
            originated: false,
            set_retrans_flg: false,
            retrans_flg_clear: 0,
            install_seq: cx.origin(),
            rotations: 0,
            quickest: cx.timing.token,
        }
    }

    /// Handles the commit token after its second rotation: the representative sends the ring's
    /// first token.
    pub(super) fn on_commit(&mut self, cx: &mut Context, token: &wire::Commit) {
        // Each hop raises `token_seq` by one, so a lower value is a retransmission from an earlier
        // hop. `originated` keeps a duplicate of the last hop from creating a second token.
        let second_round = token.token_seq as usize >= 2 * self.members.len();
        if token.ring_id == cx.ring_id
            && cx.ring_id.rep == cx.me
            && second_round
            && !self.originated
        {
            self.originated = true;
            self.set_retrans_flg = self.retrans.backlog() > 0;
            let mut members = self.members.iter();
            // The representative offers the sender lease if it knows of no corosync member. Any
            // member that disagrees removes the offer from the token.
            let are_ours = members.len() > 1
                && members.all(|node| !cx.detector.modes.advertised.is_corosync(*node));
            let lease = (are_ours && cx.timing.has_sender_lease).then_some(SenderLease {
                serial: cx.origin().0,
                holder: NodeId(0),
            });
            self.circulation
                .originate(cx, i32::from(self.set_retrans_flg), lease);
        }
    }

    /// Handles a visit of the token: resends old messages, and installs the ring if recovery is
    /// complete.
    pub(super) fn on_token(&mut self, cx: &mut Context, mut token: Token) -> Option<Phase> {
        let aru_before = self.circulation.accept(cx, &token, &self.window)?;
        if let Some(previous) = cx.evidence.visits.and_then(|visits| visits.previous) {
            self.quickest = self.quickest.min(cx.now.since(previous));
        }
        // The token passes all members before any of them installs the ring. So the sender lease
        // only stays in the token if all members agree to it.
        token.sender_lease = token.sender_lease.filter(|_| cx.timing.has_sender_lease);
        self.circulation.exchange(
            cx,
            &mut token,
            &mut self.window,
            &mut self.retrans,
            ENCAPSULATED,
        );
        if let Err(FailedToReceive) =
            self.circulation
                .lower_aru(cx, &mut token, &self.window, aru_before)
        {
            return Some(operational::fail_to_receive(cx));
        }
        if self.is_done(cx, &mut token) {
            let mut next = Operational::install(cx, self, token.sender_lease.is_some());
            next.circulation.forward(cx, token);
            operational::deliver(cx);
            return Some(Phase::Operational(next));
        }
        self.circulation.forward(cx, token);
        None
    }

    /// Updates the token's `retrans_flg`, and returns true once all members have had all old
    /// messages at two consecutive visits.
    fn is_done(&mut self, cx: &Context, token: &mut Token) -> bool {
        if self.retrans.backlog() > 0 {
            if token.retrans_flg == 0 {
                token.retrans_flg = 1;
                self.set_retrans_flg = true;
            }
        } else if token.retrans_flg != 0 && (self.set_retrans_flg || self.circulation.is_quiet(cx))
        {
            // Members with old messages left would send them. If nothing has arrived for a long
            // time, no member has any, whatever the token says.
            token.retrans_flg = 0;
            self.set_retrans_flg = false;
        }
        self.retrans_flg_clear = if token.retrans_flg == 0 {
            self.retrans_flg_clear + 1
        } else {
            0
        };
        // The flag has stayed clear for a whole rotation, so no more old messages will be sent.
        if self.retrans_flg_clear == 2 {
            self.install_seq = Seq(token.seq);
        }
        let all_have = !self.install_seq.follows(Seq(token.aru));
        // One visit with a sufficient `aru` isn't proof, since a later member may still lower it.
        // These counts are corosync's, so all members of a mixed ring install within one rotation.
        self.rotations = if self.retrans_flg_clear >= 3 && all_have {
            self.rotations + 1
        } else {
            0
        };
        self.rotations == 2
    }

    /// Stores a message of the new ring.
    pub(super) fn store(&mut self, cx: &mut Context, mcast: &Mcast, datagram: &Bytes) {
        match self
            .window
            .insert(Seq(mcast.seq), stored_form(mcast, datagram))
        {
            InsertResult::New if mcast.header.encapsulated == ENCAPSULATED => {
                match Frame::decode(&mcast.payload) {
                    Ok(Frame::Mcast(old)) if old.ring_id == cx.installed.ring_id => {
                        self.retrans.remove(Seq(old.seq));
                        // The old message is kept even if this recovery fails, so that the next
                        // recovery has less to do.
                        cx.store_installed(&old, &mcast.payload);
                    }
                    Ok(Frame::Mcast(_)) => {} // from a ring that we were not on
                    _ => cx.drop_implausible("recovery message without an old message"),
                }
            }
            InsertResult::New | InsertResult::Duplicate => {}
            InsertResult::OutOfWindow => cx.drop_implausible("message beyond the window"),
        }
    }

    /// Returns to the gather phase if a member has given up this ring.
    pub(super) fn on_join(&mut self, cx: &mut Context, join: &Join) -> Option<Phase> {
        if !aborts_forming_ring(cx, &self.members, join) {
            return None;
        }
        // Other members may have installed the ring, and their JOIN may overtake the token with
        // which this node installs it. corosync, whose `visits_to_install` is 0, doesn't wait for
        // that token.
        let wait = cx.timing.join.max(self.quickest * 2);
        let is_due = cx
            .evidence
            .visits
            .is_some_and(|visits| cx.now < visits.accepted + wait);
        let waits = cx.timing.visits_to_install > 0
            && self.retrans_flg_clear >= 3
            && is_due
            && !join.is_leave();
        (!waits).then(|| {
            // The sender agreed with our lists. Nodes that are no longer in its failed list were
            // cleared when it installed this ring.
            cx.lists.retain_failed(&join.failed_list);
            gather::merge_join(cx, join);
            Phase::Gather(Gather::enter(cx, GatherReason::JoinInRecovery))
        })
    }
}

/// Returns true if a member of the new ring comes from the same old ring as this node.
fn comes_from_our_ring(cx: &Context, node: NodeId, entry: &CommitEntry) -> bool {
    cx.is_member(node) && entry.ring_id == cx.installed.ring_id
}

/// Returns the old messages that a member from our old ring may lack. All members send their own
/// copies, so duplicates are normal.
fn old_messages(cx: &Context, survivors: &[&(NodeId, CommitEntry)]) -> VecDeque<(Seq, Bytes)> {
    // No survivor has a gap or lags behind another survivor; see `commit::fill_entry`.
    if survivors.iter().all(|(_, entry)| entry.received != 0) {
        return VecDeque::new();
    }
    let window = &cx.installed.window;
    let lowest = survivors
        .iter()
        .map(|(_, entry)| Seq(entry.aru))
        .fold(window.high(), Seq::earlier);
    // The old ring's own recovery messages were dealt with when that ring was installed, and are
    // never delivered.
    let old = window
        .after(lowest)
        .filter(|(_, stored)| !stored.encapsulated);
    old.map(|(seq, stored)| (seq, stored.datagram.clone()))
        .collect()
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::super::RingConfig;
    use super::super::window::WINDOW_MAX;
    use super::*;
    use crate::Instant;

    /// The token's retransmit flag is set, but the member that set it has finished, or no member
    /// ever set it. Another member must clear the flag.
    #[test]
    fn stale_retrans_flag_does_not_block_installation() {
        let config = RingConfig::new(NodeId(1), vec![NodeId(1), NodeId(2)]);
        let mut cx = Context::new(config, 0, 0, Instant::ZERO);
        let mut recovery = Recovery {
            circulation: Circulation::new(Hop::default(), &cx),
            members: vec![NodeId(1), NodeId(2)],
            transitional: Vec::new(),
            window: Window::default(),
            retrans: Retrans::default(),
            originated: true,
            set_retrans_flg: false,
            retrans_flg_clear: 0,
            install_seq: Seq(0),
            rotations: 0,
            quickest: Duration::ZERO,
        };
        let mut token = Token {
            ring_id: cx.ring_id,
            retrans_flg: 1,
            ..Token::default()
        };
        let installed = (0..100).position(|token_seq| {
            token.token_seq = token_seq;
            let window = &recovery.window;
            recovery.circulation.accept(&mut cx, &token, window);
            recovery.is_done(&cx, &mut token)
        });
        assert!(installed.is_some_and(|visits| visits > 30), "{installed:?}");
    }

    /// A node that has missed an early message keeps all later ones, until the senders stop.
    #[test]
    fn a_full_old_window_is_sent_again() {
        let config = RingConfig::new(NodeId(1), vec![NodeId(1)]);
        let mut cx = Context::new(config, 0, 0, Instant::ZERO);
        let old = (1..=WINDOW_MAX - cx.timing.burst_max).map(|seq| (Seq(seq), Bytes::new()));
        let mut retrans = Retrans(old.collect());
        let mut circulation = Circulation::new(Hop::default(), &cx);
        let (mut token, mut window) = (Token::default(), Window::default());
        for _ in 0..2000 {
            circulation.exchange(&mut cx, &mut token, &mut window, &mut retrans, ENCAPSULATED);
        }
        assert_eq!(retrans.backlog(), 0);
    }
}
