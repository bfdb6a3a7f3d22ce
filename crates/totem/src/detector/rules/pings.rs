//! The ping rule: ICMP pings tell a dead host from a paused process.
//!
//! When the token is overdue, each member pings the hosts of a few neighbours in the ring. A host
//! that answers is up, so at most its process is paused, and the ring waits for it as long as it
//! would without pings. A host that is silent while another host answers is cut off, switched off
//! or stalled, and its node is suspected.
//!
//! A missing answer only means something if the host would have answered. Packet filters block
//! pings or limit their rate, and may be loaded at any time. So each host is tested with a burst of
//! pings, and then with one ping each second. It is only judged while it passes these tests.

use alloc::vec::Vec;
use core::time::Duration;

use ringwright_map::VecMap;

use super::isolation;
use super::signs::suspect;
use crate::detector::observation::{Verdict, View};
use crate::detector::peers::{MonitoredHost, Peer, Peers, Sign};
use crate::event::GatherReason;
use crate::tuning::{
    BACKGROUND_INTERVAL, DOUBLINGS_MAX, LONG_WINDOW_MAX, MARGIN, PING_INTERVAL, PROOF_PINGS,
    QUEUE_FACTOR, SUCCESSORS,
};
use crate::wire::Extension;
use crate::{Instant, NodeId};

/// A node with unanswered pings speaks once in each `detect_unreachable`. It counts as heard for
/// this many times as long.
const HEARD_FACTOR: u32 = 3;

/// Returns the first few nodes after `me` in the order of `ring`, and the node before it. A ring of
/// two has no third host whose answer would show that this node's own link works, so it has no
/// neighbours.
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

/// Chooses the hosts that this node monitors on a new ring.
pub(in crate::detector) fn on_install(peers: &mut Peers, view: &View<'_>) {
    let watched = neighbours(view.lists.candidates(), view.me);
    peers.monitored.retain(|node, _| watched.contains(node));
    for node in watched {
        peers.monitored.entry(node).or_default();
    }
}

/// Handles a visit of the token: sends the test pings that are due, and schedules the first real
/// pings for the time when the token will be overdue. `rest` is how long the representative may
/// hold the token.
pub(in crate::detector) fn on_token(peers: &mut Peers, view: &mut View<'_>, rest: Duration) {
    (peers.overdue_since, peers.next_pings) = (None, None);
    if view.timing.detection.unreachable.is_zero() || peers.monitored.is_empty() {
        return;
    }
    for (&node, host) in &mut peers.monitored {
        // After a stall, the token may overtake the answers to the pings.
        if let (true, Some(asked), None) = (host.is_trusted, host.asked, host.answered)
            && !peers.is_in_minority
            && view.lists.is_candidate(node)
        {
            note_answer(&mut peers.all, node, asked, view.now);
        }
        (host.asked, host.answered, host.spoke, host.is_refusing) = (None, None, None, false);
        for _ in 0..test_pings_due(host, view.now) {
            view.decide(Verdict::Ping(node));
        }
    }
    // The token counts as overdue after its hold time, one rotation and two retransmissions.
    let due = view.now + rest + view.latency.expected_rotation() + view.timing.retransmit() * 2;
    peers.next_pings = Some(due);
    view.decide(Verdict::WakeAt(due));
}

/// Records how long a host has taken to answer.
fn note_answer(all: &mut VecMap<NodeId, Peer>, node: NodeId, asked: Instant, now: Instant) {
    let peer = all.entry(node).or_default();
    peer.answer_time.record_sample(now, now.since(asked));
}

/// Returns the number of test pings to send to a host now: none, one for a trusted host, or a
/// burst. A host that keeps failing is tested less and less often.
fn test_pings_due(host: &mut MonitoredHost, now: Instant) -> u32 {
    let pause = BACKGROUND_INTERVAL * (1 << host.failed_bursts.min(DOUBLINGS_MAX));
    if host.tested.is_some_and(|at| now < at + pause) {
        return 0;
    }
    // The last test is incomplete, so the host's silence can no longer be trusted to mean a
    // failure.
    if host.answers_owed > 0 {
        host.failed_bursts += u32::from(!host.is_trusted);
        host.is_trusted = false;
    }
    let pings = if host.is_trusted { 1 } else { PROOF_PINGS };
    // A fifth of a burst may be lost by chance.
    (host.tested, host.answers_owed) = (Some(now), pings - pings / 5);
    pings
}

/// Records the answer to a ping.
pub(in crate::detector) fn on_host_up(peers: &mut Peers, now: Instant, node: NodeId) {
    let Some(host) = peers
        .monitored
        .get_mut(&node)
        .filter(|host| host.asked.is_none())
    else {
        return on_alive(peers, now, node);
    };
    // This answer completes a test.
    if let (Some(tried), 1) = (host.tested, host.answers_owed) {
        (host.is_trusted, host.failed_bursts) = (true, 0);
        note_answer(&mut peers.all, node, tried, now);
    }
    host.answers_owed = host.answers_owed.saturating_sub(1);
}

/// Records that a host is up. It isn't pinged again until the token has returned, as that might
/// only exceed its rate limit.
pub(in crate::detector) fn on_alive(peers: &mut Peers, now: Instant, node: NodeId) {
    if let Some(host @ MonitoredHost { answered: None, .. }) = peers.monitored.get_mut(&node)
        && let Some(asked) = host.asked
    {
        (host.answered, host.is_relayed) = (Some(now), false);
        // After this node's own outage, the delay says nothing about the host.
        if !peers.is_in_minority {
            note_answer(&mut peers.all, node, asked, now);
        }
    }
}

/// Records that knet vouches for a node. That isn't the time which the node's host takes to answer.
pub(in crate::detector) fn on_relayed(peers: &mut Peers, now: Instant, node: NodeId) {
    if let Some(host @ MonitoredHost { answered: None, .. }) = peers.monitored.get_mut(&node)
        && host.asked.is_some()
        && !peers.is_deaf
    {
        (host.answered, host.is_relayed) = (Some(now), true);
    }
}

/// Restarts the timeouts of silent hosts when a message of the ring arrives. The token and the
/// answers to pings may be queued behind more messages.
pub(in crate::detector) fn on_message(peers: &mut Peers, now: Instant) {
    for host in peers
        .monitored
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
    if !peers.monitored.values().any(|host| host.is_trusted) {
        return;
    }
    let least = view.timing.detection.unreachable;
    if is_deaf(peers, view, due) {
        isolation::on_deafness(peers, view);
    }
    let may_repeat =
        |since| now < since + least * QUEUE_FACTOR && now >= peers.told_overdue + least;
    if peers.overdue_since.is_none_or(may_repeat) {
        peers.told_overdue = now;
        // This tells the nodes that monitor us that we are alive, even if their pings wait in a
        // queue. It also provokes an ICMP refusal from a host whose daemon has died.
        for node in neighbours(view.members.iter().rev().copied(), view.me) {
            view.decide(Verdict::SendHoldCancel(node, Extension::TokenOverdue));
        }
    }
    let waited = now.since(*peers.overdue_since.get_or_insert(now));
    for (&node, host) in &mut peers.monitored {
        // A host for which knet vouches isn't pinged again, but the timer has to go on: this node
        // may still turn out to be deaf.
        let is_open = host.answered.is_none() || host.is_relayed;
        if is_open && view.lists.is_candidate(node) && waited < view.timing.token {
            if host.answered.is_none() {
                host.asked.get_or_insert(now);
                view.decide(Verdict::Ping(node));
            }
            // Pings are frequent at first, to make up for losses. They become rarer, since a long
            // silence isn't caused by loss.
            peers.next_pings = Some(now + (waited / 32).clamp(PING_INTERVAL, PING_INTERVAL * 10));
        }
    }
    // If this process has woken up late, the answers may be waiting in its socket. So only the
    // silence until `due` counts.
    for node in unreachable(peers, view, due) {
        // This node is heard but hears nothing, and no queue was the reason. A link that flaps
        // mustn't make the ring wait for a queue each time.
        if is_heard(&peers.monitored[&node], view, due) {
            peers.peer(node).deaf_until = now + LONG_WINDOW_MAX;
        }
        suspect(
            peers,
            view,
            node,
            (Sign::Silence, now),
            GatherReason::Unreachable(node),
        );
    }
}

/// Returns how long a node's host may take to answer a ping.
fn ping_timeout(peers: &Peers, view: &View<'_>, node: NodeId) -> Duration {
    let known = peers.all.get(&node);
    let usual = known.map_or(Duration::ZERO, |peer| peer.answer_time.get(view.now));
    // A stalled host loses its leases in any case, so a longer wait would only be downtime.
    let limit = view.queueing_max.unwrap_or(Duration::MAX);
    let usual = usual.min(limit.max(view.latency.delay(view.now)));
    view.timing.detection.unreachable.max(usual * MARGIN)
}

/// Returns true if a host's node has spoken shortly before `until`.
fn is_heard(host: &MonitoredHost, view: &View<'_>, until: Instant) -> bool {
    let recently = view.timing.detection.unreachable * HEARD_FACTOR;
    host.spoke.is_some_and(|at| until < at + recently)
}

/// Returns true if no host has answered by `until`, and nothing else has arrived for as long as a
/// host may take.
fn is_deaf(peers: &Peers, view: &View<'_>, until: Instant) -> bool {
    let received = peers.last_slow_reassembly.unwrap_or_default();
    let received = received.max(peers.last_received);
    let is_late = |(node, host): (&NodeId, &MonitoredHost)| {
        let since = host.asked.filter(|_| host.is_trusted);
        since.is_some_and(|at| until >= at.max(received) + ping_timeout(peers, view, *node))
    };
    let mut hosts = peers.monitored.values();
    hosts.all(|host| host.answered.is_none() || host.is_relayed)
        && peers.monitored.iter().any(is_late)
}

/// Returns the nodes whose hosts have been silent for too long since another host answered. Until
/// then, this node's own link may be at fault.
fn unreachable(peers: &Peers, view: &View<'_>, until: Instant) -> Vec<NodeId> {
    let Some(first_answer) = peers
        .monitored
        .values()
        .filter_map(|host| host.answered)
        .min()
    else {
        return Vec::new();
    };
    let least = view.timing.detection.unreachable;
    let is_silent = |(node, host): &(&NodeId, &MonitoredHost)| {
        let is_over = host
            .asked
            .map(|asked| asked.max(first_answer))
            .is_some_and(|since| {
                // While the node itself is heard, only the path towards its host has a problem,
                // which may be a queue.
                let was_deaf = peers
                    .all
                    .get(node)
                    .is_some_and(|peer| until < peer.deaf_until);
                let may_be_queue = is_heard(host, view, until) && !was_deaf;
                let factor = if may_be_queue { QUEUE_FACTOR } else { 1 };
                until >= since + (least * factor).max(ping_timeout(peers, view, **node))
            });
        host.is_trusted && host.answered.is_none() && is_over && view.lists.is_candidate(**node)
    };
    peers
        .monitored
        .iter()
        .filter(is_silent)
        .map(|(node, _)| *node)
        .collect()
}
