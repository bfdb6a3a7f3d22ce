//! A lone node that receives nothing doesn't announce its ring.
//!
//! To the other nodes it looks healthy, so each announcement would start a merge that fails. It sends [`Extension::Isolated`] instead,
//! which disturbs no ring, not even corosync's. Another isolated node that hears this frame announces itself again.
//!
//! [`Extension::Isolated`]: crate::wire::Extension::Isolated

use crate::NodeId;
use crate::detector::observation::{Verdict, View};
use crate::detector::peers::Peers;
use crate::event::Event;

/// Returns true if this node is alone, and has received no frame for `token`, or for two intervals
/// of `merge` if that is longer.
pub(in crate::detector) fn is_isolated(peers: &Peers, view: &View<'_>) -> bool {
    let is_alone = view.lists.join_list().len() == 1 && view.nodes.len() > 1;
    // Another isolated node's frame has to count until this node's next announcement. Otherwise two
    // isolated nodes would never announce themselves to each other.
    let silence = view.timing.token.max(view.timing.merge * 2);
    is_alone && view.now >= peers.last_received + silence
}

/// Logs a node that has been saying for a whole `token` that it is isolated. That node doesn't hear this ring's announcements.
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
