//! The isolation rule: a node that hears too little blames itself, and not the other nodes (Dadgar,
//! Phillips and Currey, "Lifeguard").
//!
//! A node that misses most members says so at once, so that its program stops relying on their
//! quorum. That excludes nobody, and ends with the next token or the next ring.
//!
//! A node that receives nothing at all still looks healthy to the other nodes, so each of its JOINs
//! and announcements would interrupt their ring in vain. It sends [`Extension::Isolated`] instead,
//! which disturbs no ring, not even corosync's. The first frame that reaches it ends this, so two
//! isolated nodes find each other.
//!
//! [`Extension::Isolated`]: crate::wire::Extension::Isolated

use crate::detector::observation::{Verdict, View};
use crate::detector::peers::{Peers, Sign};
use crate::event::Event;
use crate::{Instant, NodeId};

/// Returns true if this node receives nothing. Its pings show that quickly. A lone node pings no
/// host, so it waits for `token`, or for two intervals of `merge` if that is longer.
pub(in crate::detector) fn is_isolated(peers: &Peers, view: &View<'_>) -> bool {
    let is_alone = view.lists.join_list().len() == 1 && view.nodes.len() > 1;
    // Another isolated node's frame has to count until this node's next announcement. Otherwise two
    // isolated nodes would never announce themselves to each other.
    let silence = view.timing.token.max(view.timing.merge * 2);
    peers.is_deaf || is_alone && view.now >= peers.last_received + silence
}

/// Returns true if a node has answered in this gather phase, or its host has reported that its
/// process is gone. Either shows that the path to the node works.
fn is_reached(peers: &Peers, node: NodeId) -> bool {
    peers.candidates.get(&node).is_some_and(|candidate| {
        peers.has_answered(candidate) || matches!(candidate.suspicion, Some((Sign::Refusal, _)))
    })
}

/// Returns true if this gather phase hasn't reached most members.
pub(super) fn misses_most(peers: &Peers, view: &View<'_>) -> bool {
    let is_missing = |node: &&NodeId| **node != view.me && !is_reached(peers, **node);
    view.members.iter().filter(is_missing).count() * 2 > view.members.len()
}

/// Reports during a gather phase whether most members are missing. Returns when to look again.
pub(in crate::detector) fn review(peers: &mut Peers, view: &mut View<'_>) -> Option<Instant> {
    if peers.is_in_minority || !misses_most(peers, view) {
        return None;
    }
    // A wrong report costs no node its place, so it needn't wait as long as an exclusion.
    let wait = view
        .deadlines()
        .suspect_timeout(view.timing.suspect_timeout()?)
        / 2;
    // After a pause of this process, the answers still wait in its socket.
    let resumed = view.latency.last_pause.map(|(end, _)| end);
    let due = peers.gather_began.max(resumed.unwrap_or_default()) + wait;
    if view.now < due {
        return Some(due);
    }
    on_minority(peers, view, is_reached);
    None
}

/// Handles the finding that neither a host nor a node answers.
pub(super) fn on_deafness(peers: &mut Peers, view: &mut View<'_>) {
    peers.is_deaf = true;
    on_minority(peers, view, |_, _| false);
}

fn on_minority(peers: &mut Peers, view: &mut View<'_>, is_heard: fn(&Peers, NodeId) -> bool) {
    if !core::mem::replace(&mut peers.is_in_minority, true) {
        let nodes = view.nodes.iter().copied();
        let heard = nodes.filter(|node| *node == view.me || is_heard(peers, *node));
        view.decide(Verdict::Report(Event::MembersUnheard(heard.collect())));
    }
}

/// Takes the report back, because the token of the installed ring has visited all members.
pub(in crate::detector) fn on_token(peers: &mut Peers, view: &mut View<'_>) {
    if core::mem::take(&mut peers.is_in_minority) {
        view.decide(Verdict::Report(Event::MembersHeard));
    }
}

/// Logs a node that has been saying for a whole `token` that it is isolated. That node doesn't hear
/// this ring's announcements.
pub(in crate::detector) fn on_isolated(peers: &mut Peers, view: &mut View<'_>, node: NodeId) {
    let (now, period, peer) = (view.now, view.timing.token, peers.peer(node));
    // After a gap in the node's frames, or a pause of this process, the count starts again.
    if peer
        .last_heard
        .replace(now)
        .is_none_or(|last| now >= last + period)
        || now >= peer.isolated_since + period * 2
    {
        peer.isolated_since = now;
    } else if now >= peer.isolated_since + period {
        peer.isolated_since = now;
        view.decide(Verdict::Report(Event::CannotJoin(node)));
    }
}
