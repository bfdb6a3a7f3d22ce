//! Builds one machine's [`Lane`] by replaying its records. A new span begins whenever its state,
//! members or quorum change.

use ringwright_totem::{Event, NodeId, ring};

use super::{Lane, Micros, Ring, Span, State, micros};
use crate::history::{History, Record, RecordKind};
use crate::implementation::Implementation;
use crate::settings::Settings;

pub(super) fn build(history: &History, settings: &Settings, node: NodeId, until: Micros) -> Lane {
    let machine = settings.setup.as_ref().map(|setup| &setup.machines[&node]);
    let lane = Lane {
        node: node.0,
        name: machine.map_or_else(|| node.to_string(), |machine| machine.hostname.clone()),
        implementation: machine
            .map_or(Implementation::Ringwright, |machine| machine.implementation),
        spans: Vec::new(),
        rings: Vec::new(),
    };
    let records = history.records.iter();
    let own = records.filter(|record| record.incarnation.node == node);
    let mut lane = filled_lane(lane, own, until);
    // Without a quorum provider there are no verdicts, and every node may always act.
    if machine.is_some_and(|machine| machine.config().quorum.provider.is_none()) {
        for span in &mut lane.spans {
            span.quorate = !span.members.is_empty();
        }
    }
    lane
}

/// Fills a lane from the records of its node.
pub(super) fn filled_lane<'a>(
    mut lane: Lane,
    records: impl Iterator<Item = &'a Record>,
    until: Micros,
) -> Lane {
    let mut now = Span {
        from: 0,
        to: 0,
        state: State::Off,
        members: Vec::new(),
        quorate: false,
        settled: true,
        ring: String::new(),
        floating: false,
    };
    // The state to which the node returns after a pause.
    let mut before = State::Off;
    for record in records {
        let at = micros(record.at);
        let mut next = now.clone();
        match &record.kind {
            RecordKind::Paused => before = std::mem::replace(&mut next.state, State::Paused),
            RecordKind::Resumed => next.state = before.clone(),
            kind => apply(&mut next, kind, &mut lane.rings, at),
        }
        if next != now {
            now.to = at;
            if now.from < at {
                lane.spans.push(now);
            }
            next.from = at;
            now = next;
        }
    }
    now.to = until.max(now.from);
    lane.spans.push(now);
    lane
}

/// Updates a span's state according to one record, and appends any new ring to `rings`.
fn apply(span: &mut Span, kind: &RecordKind, rings: &mut Vec<Ring>, at: Micros) {
    match kind {
        RecordKind::Started(_) => {
            span.state = State::Loading;
            forget(span);
        }
        RecordKind::Waits => span.state = State::Waiting,
        RecordKind::SendOnly(_) => span.state = State::SendOnly,
        // When it receives again, it continues the search for members that began with the loss of
        // the token.
        RecordKind::Bound(_) if span.state == State::SendOnly => span.state = State::Gather,
        RecordKind::Left => end(span, State::Off),
        RecordKind::Crashed => end(
            span,
            State::Dead {
                how: "signal 9".into(),
            },
        ),
        RecordKind::Ended(end) => self::end(
            span,
            State::Dead {
                how: end.to_string(),
            },
        ),
        RecordKind::Event(event) => on_event(span, event, rings, at),
        _ => {}
    }
}

/// Clears the ring, members and quorum, as when a process starts or ends.
fn forget(span: &mut Span) {
    span.members.clear();
    span.ring.clear();
    span.quorate = false;
    span.settled = true;
}

fn end(span: &mut Span, state: State) {
    span.state = state;
    forget(span);
}

fn on_event(span: &mut Span, event: &Event, rings: &mut Vec<Ring>, at: Micros) {
    match event {
        Event::Ring(ring::Event::Gather(_)) => span.state = State::Gather,
        Event::Ring(ring::Event::Commit(_)) => span.state = State::Commit,
        Event::Ring(ring::Event::Recovery(_)) => span.state = State::Recovery,
        Event::Ring(ring::Event::Operational(_)) => span.state = State::Operational,
        Event::Regular(ring) => {
            span.members = ring.members.iter().map(|node| node.0).collect();
            span.ring = ring.ring_id.to_string();
            span.settled = false;
            let (id, members) = (span.ring.clone(), span.members.clone());
            rings.push(Ring { at, id, members });
        }
        Event::Quorum { quorate, .. } => span.quorate = *quorate,
        Event::Synchronised(_) => span.settled = true,
        _ => {}
    }
}
