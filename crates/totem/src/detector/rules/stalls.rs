//! The stall rule: a silence that has turned out to be harmless is remembered for minutes, so that
//! a similar silence doesn't change the ring again.
//!
//! When a whole host stalls, the timeout for that host's pings grows. When only a process pauses,
//! the ring can't tell which member delays the token, so the token timeout grows.

use crate::Instant;
use crate::detector::observation::{Verdict, View};
use crate::detector::peers::Peers;
use crate::event::Event;
use crate::wire::Join;

/// Records since when each member that the next ring leaves out has been silent. If no member is
/// left out, the token's loss was a false alarm, and the token timeout grows at once.
pub(in crate::detector) fn on_commit(peers: &mut Peers, view: &mut View<'_>) {
    // The silence of most members is this node's own outage, and says nothing about them.
    if peers.is_in_minority {
        peers.token_lost_since = None;
        return;
    }
    let Peers {
        all,
        monitored: watched,
        token_lost_since,
        ..
    } = peers;
    let silent_since = token_lost_since.take();
    let mut is_false_alarm = true;
    for &node in view
        .members
        .iter()
        .filter(|node| !view.lists.is_candidate(**node))
    {
        let peer = all.entry(node).or_default();
        let asked = watched
            .get(&node)
            .filter(|host| host.answered.is_none())
            .and_then(|host| host.asked);
        // An earlier attempt to form this ring may have noted both.
        peer.unreachable_since = asked.or(peer.unreachable_since);
        peer.silent_since = silent_since.or(peer.silent_since);
        is_false_alarm = false;
    }
    if let Some(since) =
        silent_since.filter(|since| is_false_alarm && view.now <= *since + view.timing.token)
    {
        view.latency.note_silence(view.now, view.now.since(since));
    }
}

/// Measures the stall of a node that was left out of a ring and has now sent a JOIN.
pub(in crate::detector) fn on_join(peers: &mut Peers, view: &mut View<'_>, join: &Join) {
    let (now, peer) = (view.now, peers.peer(join.system_from));
    // Only a stall lengthens timeouts. A node that has stalled still believes that its old ring has
    // the majority, unlike a node that has restarted or was cut off. corosync sends no such flag,
    // so its join list has to do. A silence beyond the longest timeout is ignored, as it would have
    // ended the ring in any case.
    let is_stall = join
        .observations
        .as_ref()
        .map_or(join.proc_list.len() > 1, |observations| {
            observations.has_majority
        });
    let stall = |since: &mut Option<Instant>, longest| {
        let silence = now.since(since.take()?);
        (is_stall && silence <= longest).then_some(silence)
    };
    let of_host = stall(&mut peer.unreachable_since, view.timing.silence());
    let of_process = stall(&mut peer.silent_since, view.timing.token);
    if let Some(silence) = of_host {
        peer.answer_time.record_sample(now, silence);
    }
    if let Some(silence) = of_process {
        view.latency.note_silence(now, silence);
    }
    if let Some(silence) = of_host.max(of_process) {
        view.decide(Verdict::Report(Event::Stalled(join.system_from, silence)));
    }
}
