//! The commit phase, between gather and recovery.
//!
//! Once all candidates agree, the representative (the lowest node id) sends a commit token round
//! the new ring. In its first rotation, each member writes into it which messages of its old ring
//! it has. When the token comes by again, the member enters recovery.

use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use super::context::Context;
use super::gather::{self, Gather};
use super::recovery::Recovery;
use super::timers::Timer;
use super::{Output, Phase};
use crate::detector::Observation;
use crate::event::{Event, GatherReason};
use crate::wire::{self, CommitEntry, Join};
use crate::{Instant, NodeId};

/// This node's part in passing a token on: the successor, and the token for retransmissions.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Hop {
    /// The successor in the ring, to which this node sends the token.
    pub(super) target: NodeId,
    /// The encoded token that was last sent to the successor.
    pub(super) last_token: Bytes,
    /// When `last_token` was first sent.
    pub(super) since: Instant,
}

impl Hop {
    pub(super) fn to(target: NodeId) -> Self {
        Self {
            target,
            ..Self::default()
        }
    }

    /// Sends the last token again.
    pub(super) fn retransmit(&self, cx: &mut Context) {
        self.transmit(cx, cx.retransmit_again(cx.now.since(self.since)));
    }

    /// Sends the last token, and schedules a retransmission after `wait`.
    pub(super) fn transmit(&self, cx: &mut Context, wait: Duration) {
        cx.unicast(self.target, self.last_token.clone());
        cx.start(Timer::TokenRetransmit, wait);
    }

    /// Passes the commit token on to the successor.
    pub(super) fn send_commit(&mut self, cx: &mut Context, token: &mut wire::Commit) {
        cx.stats.memb_commit_token_tx += 1;
        token.header.node = cx.me;
        token.token_seq = token.token_seq.wrapping_add(1);
        (self.last_token, self.since) = (token.encode(), cx.now);
        self.transmit(cx, cx.timing.retransmit());
    }
}
/// The state of the commit phase.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Commit {
    /// The members of the ring that is being formed, ascending.
    members: Vec<NodeId>,
    /// The successor, and the commit token as it was sent there.
    hop: Hop,
}

impl Commit {
    /// Fills in this node's entry and forwards the commit token. Returns `None` if it is not this
    /// node's turn, or if the ring's sequence number isn't stored yet.
    pub(super) fn enter(cx: &mut Context, mut token: wire::Commit) -> Option<Phase> {
        let members: Vec<_> = token.members.iter().map(|&(node, _)| node).collect();
        if members.get(token.memb_index) != Some(&cx.me) {
            cx.drop_implausible("commit token out of turn");
            return None;
        }
        if !cx.preallocate(token.ring_id.seq) {
            return None;
        }
        fill_entry(cx, &mut token);
        cx.stats.commit_entered += 1;
        cx.event(Event::Commit(token.ring_id));
        // corosync falls silent once it has passed the commit token on, and nodes that are still
        // gathering may then take it for dead. So by default the JOINs go on until recovery.
        if !cx.timing.repeats_join_in_commit {
            cx.stop_joining();
        }
        cx.observe(Observation::Commit);
        cx.ring_id = token.ring_id;
        cx.ring_seq_high = cx.ring_seq_high.max(token.ring_id.seq);
        // A ring id must never be used twice, so its sequence number is on disk before the token
        // leaves.
        if cx.preallocation.is_none() {
            cx.output(Output::Store(token.ring_id.seq));
        }
        // `fill_entry` has advanced the index to the successor. After the last member, it wraps to
        // the representative.
        let mut hop = Hop::to(members[token.memb_index % members.len()]);
        hop.send_commit(cx, &mut token);
        cx.await_token(Duration::ZERO);
        Some(Phase::Commit(Self { members, hop }))
    }

    /// Handles the commit token returning with all entries, which completes the membership.
    pub(super) fn on_commit(&mut self, cx: &mut Context, token: wire::Commit) -> Option<Phase> {
        let same_members = token.members.iter().map(|(node, _)| node).eq(&self.members);
        // The token of the first rotation may be retransmitted. Only a token with every member's
        // entry starts recovery.
        if token.ring_id != cx.ring_id || token.memb_index != self.members.len() || !same_members {
            return None;
        }
        if !has_our_current_entry(cx, &token) {
            cx.drop_implausible("commit token entry from before a restart of this node");
            return None;
        }
        let hop = Hop::to(self.hop.target);
        Some(Phase::Recovery(Recovery::enter(cx, token, hop)))
    }

    /// Returns to the gather phase if a JOIN shows that this ring won't be completed: its sender
    /// has filled in the commit token and is gathering again, or is going to drop the token.
    pub(super) fn on_join(&self, cx: &mut Context, join: &Join) -> Option<Phase> {
        let is_over = aborts_forming_ring(cx, &self.members, join)
            || cx.ask(|rules, view| rules.is_interrupted_by(view, join));
        is_over.then(|| {
            gather::merge_join(cx, join);
            Phase::Gather(Gather::enter(cx, GatherReason::JoinInCommit))
        })
    }

    pub(super) fn retransmit(&mut self, cx: &mut Context) {
        self.hop.retransmit(cx);
    }
}

/// Returns true if a JOIN comes from a member that has seen the commit token and has then given up
/// the ring.
pub(super) fn aborts_forming_ring(cx: &Context, members: &[NodeId], join: &Join) -> bool {
    members.contains(&join.system_from) && join.ring_seq >= cx.ring_id.seq
}

/// Returns true if our entry in the commit token matches our state. An entry from before a restart
/// would make the other nodes treat us as a member of the ring that we were on then.
fn has_our_current_entry(cx: &Context, token: &wire::Commit) -> bool {
    let installed = &cx.installed;
    let mut entries = token.members.iter();
    entries.any(|(node, entry)| {
        *node == cx.me
            && entry.ring_id == installed.ring_id
            && entry.aru == installed.window.aru().0
            && entry.high_delivered == installed.delivered.0
    })
}

/// Fills in our entry with the state of the installed ring. Marks members of that ring that lack
/// messages, so that these are resent.
fn fill_entry(cx: &Context, token: &mut wire::Commit) {
    let installed = &cx.installed;
    let index = token.memb_index;
    token.members[index].1 = CommitEntry {
        ring_id: installed.ring_id,
        aru: installed.window.aru().0,
        high_delivered: installed.delivered.0,
        received: u32::from(installed.window.is_complete()),
    };
    token.memb_index += 1;
    let same_ring = token.members[..=index].iter_mut().map(|(_, entry)| entry);
    let mut same_ring: Vec<_> = same_ring
        .filter(|entry| entry.ring_id == installed.ring_id)
        .collect();
    // A member without gaps may still lack the ring's last messages, and can't know it. That only
    // shows in comparison with the `aru` of the other members.
    let most = same_ring
        .iter()
        .map(|entry| super::seq::Seq(entry.aru))
        .reduce(super::seq::Seq::later);
    for entry in &mut same_ring {
        if Some(super::seq::Seq(entry.aru)) != most {
            entry.received = 0;
        }
    }
}
