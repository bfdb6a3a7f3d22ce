//! Pings tell a dead host from a paused process.
//!
//! When the token is overdue, each member pings the hosts of a few neighbours in the ring. A host that answers is up, so at most its
//! process is paused, and the ring waits for it as long as without pings. A host that is silent while another one answers is cut off,
//! switched off or stalled, and its node is suspected.
//!
//! A missing answer only means something if the host would have answered. Packet filters block pings or limit their rate, and may be
//! loaded at any time. So a host is tried with a burst of pings, then with one each second, and is only judged while it passes.

use alloc::vec::Vec;
use core::time::Duration;

use ringwright_map::VecMap;

use super::signs::suspect;
use crate::detector::observation::{Verdict, View};
use crate::detector::peers::{Host, Peer, Peers, Sign};
use crate::event::GatherReason;
use crate::tuning::{
    BACKGROUND_INTERVAL, DOUBLINGS_MAX, MARGIN, PING_INTERVAL, PROOF_PINGS, QUEUE_FACTOR,
    SUCCESSORS,
};
use crate::wire::Extension;
use crate::{Instant, NodeId};

/// Returns the first few nodes after `me` in the order of `ring`, and the node before it. A ring of two has no third host whose answer
/// would show that this node's own link works, so it has no neighbours.
fn neighbours(ring: impl Iterator<Item = NodeId>, me: NodeId) -> Vec<NodeId> {
    let mut others: Vec<_> = ring.collect();
    let position = others.iter().position(|node| *node == me).unwrap_or(0);
    others.rotate_left(position);
    others.retain(|node| *node != me);
    match others.len() {
        ..2 => others.clear(),
        count if count > SUCCESSORS => drop(others.drain(SUCCESSORS..count - 1)),
        _ => {}
    }
    others
}

/// Chooses the hosts to watch on a new ring.
pub(in crate::detector) fn on_install(peers: &mut Peers, view: &View<'_>) {
    let watched = neighbours(view.lists.candidates(), view.me);
    peers.watched.retain(|node, _| watched.contains(node));
    for node in watched {
        peers.watched.entry(node).or_default();
    }
}

/// The token was here, and may `rest` before it returns. Until it is overdue, only trials are needed.
pub(in crate::detector) fn on_token(peers: &mut Peers, view: &mut View<'_>, rest: Duration) {
    (peers.overdue_since, peers.next_pings) = (None, None);
    if view.timing.detection.unreachable.is_zero() || peers.watched.is_empty() {
        return;
    }
    for (&node, host) in &mut peers.watched {
        // After a stall, the token may overtake the answers to the pings.
        if let (true, Some(asked), None) = (host.is_trusted, host.asked, host.answered)
            && view.lists.is_candidate(node)
        {
            note_answer(&mut peers.all, node, asked, view.now);
        }
        (host.asked, host.answered, host.has_spoken) = (None, None, false);
        for _ in 0..trial(host, view.now) {
            view.decide(Verdict::Ping(node));
        }
    }
    // A lost token has been resent twice by then.
    let due = view.now + rest + view.pace.expected_rotation() + view.timing.retransmit() * 2;
    peers.next_pings = Some(due);
    view.decide(Verdict::WakeAt(due));
}

fn note_answer(all: &mut VecMap<NodeId, Peer>, node: NodeId, asked: Instant, now: Instant) {
    let peer = all.entry(node).or_default();
    peer.answer_time.note(now, now.since(asked));
}

/// Returns the number of pings with which a host has to be tried now.
fn trial(host: &mut Host, now: Instant) -> u32 {
    let pause = BACKGROUND_INTERVAL * (1 << host.failed_bursts.min(DOUBLINGS_MAX));
    if host.tried.is_some_and(|at| now < at + pause) {
        return 0;
    }
    if host.answers_owed > 0 {
        host.failed_bursts += u32::from(!host.is_trusted);
        host.is_trusted = false;
    }
    let pings = if host.is_trusted { 1 } else { PROOF_PINGS };
    // A fifth of a burst may be lost by chance.
    (host.tried, host.answers_owed) = (Some(now), pings - pings / 5);
    pings
}

/// Records the answer to a ping.
pub(in crate::detector) fn on_host_up(peers: &mut Peers, now: Instant, node: NodeId) {
    let Some(host) = peers
        .watched
        .get_mut(&node)
        .filter(|host| host.asked.is_none())
    else {
        return on_alive(peers, now, node);
    };
    if let (Some(tried), 1) = (host.tried, host.answers_owed) {
        (host.is_trusted, host.failed_bursts) = (true, 0);
        note_answer(&mut peers.all, node, tried, now);
    }
    host.answers_owed = host.answers_owed.saturating_sub(1);
}

/// Records that a host is up. It isn't pinged again until the token has returned, as that might only exceed its rate limit.
pub(in crate::detector) fn on_alive(peers: &mut Peers, now: Instant, node: NodeId) {
    if let Some(host @ Host { answered: None, .. }) = peers.watched.get_mut(&node)
        && let Some(asked) = host.asked
    {
        host.answered = Some(now);
        note_answer(&mut peers.all, node, asked, now);
    }
}

/// While messages arrive, the token and the answers to pings may be waiting behind more of them. So silent hosts get their time again.
pub(in crate::detector) fn on_message(peers: &mut Peers, now: Instant) {
    for host in peers
        .watched
        .values_mut()
        .filter(|host| host.answered.is_none())
    {
        host.asked = host.asked.and(Some(now));
    }
}

/// Pings the silent hosts again if that is due, and suspects those whose time has run out.
pub(in crate::detector) fn on_timeout(peers: &mut Peers, view: &mut View<'_>) {
    let now = view.now;
    let Some(due) = peers.next_pings.take_if(|due| *due <= now) else {
        return;
    };
    if !peers.watched.values().any(|host| host.is_trusted) {
        return;
    }
    if peers.overdue_since.is_none() {
        // This node's watchers learn that it is alive, even if their pings wait in a queue. A host without a daemon refuses the datagram.
        for node in neighbours(view.members.iter().rev().copied(), view.me) {
            view.decide(Verdict::Tell(node, Extension::TokenOverdue));
        }
    }
    let waited = now.since(*peers.overdue_since.get_or_insert(now));
    for (&node, host) in &mut peers.watched {
        if host.answered.is_none() && view.lists.is_candidate(node) && waited < view.timing.token {
            host.asked.get_or_insert(now);
            view.decide(Verdict::Ping(node));
            // Early pings make up for losses. A long silence has another reason.
            peers.next_pings = Some(now + (waited / 32).clamp(PING_INTERVAL, PING_INTERVAL * 10));
        }
    }
    // If this process has woken up late, the answers may be waiting in its socket. So only the silence until `due` counts.
    for node in unreachable(peers, view, due) {
        suspect(
            peers,
            view,
            node,
            (Sign::Silence, now),
            GatherReason::Unreachable(node),
        );
    }
}

/// Returns the nodes whose hosts have been silent for too long since another host answered. Until then, this node's own link may be at
/// fault.
fn unreachable(peers: &Peers, view: &View<'_>, until: Instant) -> Vec<NodeId> {
    let Some(first_answer) = peers
        .watched
        .values()
        .filter_map(|host| host.answered)
        .min()
    else {
        return Vec::new();
    };
    let least = view.timing.detection.unreachable;
    let is_silent = |(node, host): &(&NodeId, &Host)| {
        let usual = peers
            .all
            .get(node)
            .map_or(Duration::ZERO, |peer| peer.answer_time.get(view.now));
        // If the node is heard, only the way to its host has a problem, which may be a queue.
        let factor = if host.has_spoken { QUEUE_FACTOR } else { 1 };
        let timeout = (least * factor).max(usual * MARGIN);
        let is_over = host
            .asked
            .is_some_and(|asked| until >= asked.max(first_answer) + timeout);
        host.is_trusted && host.answered.is_none() && is_over && view.lists.is_candidate(**node)
    };
    peers
        .watched
        .iter()
        .filter(is_silent)
        .map(|(node, _)| *node)
        .collect()
}
