//! A silence that has turned out to be harmless is remembered for minutes, so that the next one changes no ring.
//!
//! The stall of a host lengthens the time for that host's answers to pings. The pause of a process shows no culprit while the ring
//! lasts, so it lengthens the token timeout.

use crate::Instant;
use crate::detector::observation::{Verdict, View};
use crate::detector::peers::Peers;
use crate::event::Event;
use crate::wire::Join;

/// Notes since when the members have been silent that the next ring lacks. Learns from a false alarm, after which it lacks none.
pub(in crate::detector) fn on_commit(peers: &mut Peers, view: &mut View<'_>) {
    let Peers {
        all,
        watched,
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
        view.pace.note_silence(view.now, view.now.since(since));
    }
}

/// Learns from the return of a node that was left out of a ring.
pub(in crate::detector) fn on_join(peers: &mut Peers, view: &mut View<'_>, join: &Join) {
    let (now, peer) = (view.now, peers.peer(join.system_from));
    // A longer silence would have ended the ring in any case. A node that has stalled still takes its old ring for the majority,
    // unlike a node that has restarted or has given all other nodes up. corosync only shows whether it knows other nodes.
    let is_stall = join
        .observations
        .as_ref()
        .map_or(join.proc_list.len() > 1, |it| it.has_majority);
    let stall = |since: &mut Option<Instant>, longest| {
        let silence = now.since(since.take()?);
        (is_stall && silence <= longest).then_some(silence)
    };
    let of_host = stall(&mut peer.unreachable_since, view.timing.silence());
    let of_process = stall(&mut peer.silent_since, view.timing.token);
    if let Some(silence) = of_host {
        peer.answer_time.note(now, silence);
    }
    if let Some(silence) = of_process {
        view.pace.note_silence(now, silence);
    }
    if let Some(silence) = of_host.max(of_process) {
        view.decide(Verdict::Report(Event::Stalled(join.system_from, silence)));
    }
}
