//! Lists the events of a timeline in order: script commands, changes on each node, and dangerous
//! situations.
//!
//! The list is printed by `ringwright sim`, and shown below the figure on a page.

use ringwright_step::Timeline;
use ringwright_step::timeline::{Lane, Micros, Span, State};

use super::commands::command;
use super::period::alarms;
use super::words::{set, shows_membership, software};

/// The kind of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// A fault or another action on the cluster.
    Fault,
    /// A dangerous situation.
    Alarm,
    /// A daemon ended, stopped receiving, or is paused.
    Broken,
    /// A change of ring, quorum or floating address.
    Ring,
    /// A step of the ring protocol.
    Phase,
    /// An action of a client process, such as joining a group or sending.
    Process,
}

/// An event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoryEvent {
    /// Time of the event.
    pub at: Micros,
    /// Kind of the event.
    pub kind: Kind,
    /// The node; `None` for the cluster.
    pub node: Option<u32>,
    /// Description.
    pub text: String,
}

/// Returns all events in order of time, with actions before their effects.
pub fn events(timeline: &Timeline) -> Vec<StoryEvent> {
    let faults = timeline.faults.iter().map(|fault| StoryEvent {
        at: fault.at,
        kind: if is_process_action(&fault.command) {
            Kind::Process
        } else {
            Kind::Fault
        },
        node: None,
        text: command(timeline, fault),
    });
    let alarms = alarms(timeline)
        .into_iter()
        .map(|((at, _), text)| StoryEvent {
            at,
            kind: Kind::Alarm,
            node: None,
            text,
        });
    let lanes = timeline.lanes.iter().flat_map(lane);
    let mut events: Vec<StoryEvent> = faults.chain(lanes).chain(alarms).collect();
    events.sort_by_key(|event| event.at);
    events
}

/// Returns true if a command is an action of processes, not a fault.
pub(super) fn is_process_action(command: &str) -> bool {
    ["send ", "join ", "quit "]
        .iter()
        .any(|work| command.starts_with(work))
}

fn lane(lane: &Lane) -> Vec<StoryEvent> {
    let mut events = Vec::new();
    for pair in lane.spans.windows(2) {
        transition(lane, &pair[0], &pair[1], &mut events);
    }
    events
}

/// Adds the events for the transition between two spans.
fn transition(lane: &Lane, before: &Span, after: &Span, events: &mut Vec<StoryEvent>) {
    let mut push = |kind, text: String| {
        let (at, node) = (after.from, Some(lane.node));
        events.push(StoryEvent {
            at,
            kind,
            node,
            text,
        });
    };
    if before.state != after.state {
        let (kind, text) = describe_state(lane, &before.state, &after.state);
        push(kind, text);
    }
    let mut parts = Vec::new();
    if after.ring != before.ring && !after.ring.is_empty() {
        let again = if after.members == before.members {
            " again"
        } else {
            ""
        };
        parts.push(format!(
            "ring {} of {}{again}",
            after.ring,
            set(&after.members)
        ));
    }
    let was_quorate = shows_membership(before) && before.quorate;
    if shows_membership(after) && after.quorate != was_quorate {
        parts.push(
            if after.quorate {
                "quorate"
            } else {
                "no longer quorate"
            }
            .into(),
        );
    }
    if after.floating != before.floating {
        let verb = if after.floating { "takes" } else { "releases" };
        parts.push(format!("{verb} the floating address"));
    }
    if !parts.is_empty() {
        push(Kind::Ring, parts.join(", "));
    }
}

fn describe_state(lane: &Lane, before: &State, after: &State) -> (Kind, String) {
    let text = match after {
        State::Off => "has left the ring",
        State::Loading => return (Kind::Phase, format!("loads {}", software(lane))),
        State::Waiting => return (Kind::Ring, "waits for its address".into()),
        State::Gather if *before == State::Operational => {
            "has lost the token or hears an outside node, looks for members"
        }
        State::Gather => "looks for members",
        State::Commit => "agrees on a ring",
        State::Recovery => "exchanges old messages",
        State::Operational => "orders messages",
        State::Paused => {
            return (
                Kind::Broken,
                "is paused; its tools show the last view".into(),
            );
        }
        State::SendOnly => {
            let text = "its address is gone: listens on 127.0.0.1, hears no node, not even itself";
            return (Kind::Broken, text.into());
        }
        State::Dead { how } => return (Kind::Broken, format!("died: {how}")),
    };
    let kind = if *after == State::Off {
        Kind::Ring
    } else {
        Kind::Phase
    };
    (kind, text.into())
}
