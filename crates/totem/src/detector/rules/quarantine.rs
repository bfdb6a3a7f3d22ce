//! A node whose attempts to join keep failing is ignored for a while, as each attempt interrupts
//! the ring.
//!
//! The quarantine grows with each failure: a busy machine is soon heard again, and a broken path
//! may last. corosync accepts each attempt at once, and waits for `consensus` each time.

use crate::detector::observation::{Verdict, View};
use crate::detector::peers::Peers;
use crate::event::Event;
use crate::tuning::{CHANGE_ROTATIONS, DOUBLINGS_MAX};
use crate::{Instant, NodeId};

/// The shortest quarantine lasts this many times as long as a suspected node has for its answer.
const ANSWER_TIMEOUTS_MIN: u32 = 4;

/// Counts the exclusions from a new ring, and sets the quarantines.
pub(in crate::detector) fn on_install(peers: &mut Peers, view: &mut View<'_>) {
    let (now, size) = (view.now, view.lists.candidates().count());
    view.lists.candidates().for_each(|node| lift(peers, node));
    let Some(suspect) = view.modes.configured.suspect_timeout() else {
        return;
    };
    let (full_timeout, answer) = (
        view.timing.token + view.timing.consensus,
        view.deadlines().answer_timeout(),
    );
    // A ring without a majority keeps its quarantines short. It has less work to interrupt, and two
    // rings that both ignore each other for long may never meet.
    let longest = if size * 2 > view.nodes.len() {
        full_timeout
    } else {
        suspect * ANSWER_TIMEOUTS_MIN
    };
    let shortest =
        (suspect * ANSWER_TIMEOUTS_MIN).max(view.latency.delay(now) * CHANGE_ROTATIONS * 2);
    for &node in view.lists.failed() {
        let proposal = peers
            .candidates
            .get(&node)
            .and_then(|candidate| candidate.proposal.as_ref());
        let is_alive = proposal.is_some_and(|proposal| now < proposal.received + answer * 2);
        let peer = peers.peer(node);
        // Failures from long ago are mostly forgiven.
        if now > peer.quarantined_until + full_timeout * 3 {
            peer.exclusions = peer.exclusions.min(1);
        }
        peer.exclusions += 1;
        peer.quarantined_until = now;
        // The first two attempts are free, since after a short outage an attempt may cross with the
        // new ring. A lone node has no ring to protect.
        if let Some(repeats) = peer.exclusions.checked_sub(3).filter(|_| size > 1) {
            peer.quarantined_until =
                now + (shortest * (1 << (repeats * 2).min(DOUBLINGS_MAX))).min(longest);
            if is_alive {
                view.decide(Verdict::Report(Event::CannotJoin(node)));
            }
        }
    }
}

/// Forgets the failed attempts of a node, because it is a member again or their cause has probably
/// gone.
pub(in crate::detector) fn lift(peers: &mut Peers, node: NodeId) {
    if let Some(peer) = peers.all.get_mut(&node) {
        (peer.exclusions, peer.quarantined_until) = (0, Instant::ZERO);
    }
}
