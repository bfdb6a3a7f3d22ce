//! Converts the ring's events of a process group to the promised [`Event`]s.

use alloc::vec::Vec;

use ringwright_totem::group as ring;

use crate::group::{Event, Process};

/// Converts the ring's form of a process.
#[must_use]
pub fn process(process: ring::Process) -> Process {
    Process {
        node: process.node,
        pid: process.pid,
    }
}

/// Converts the ring's form of an event. A change in which some processes leave and others join
/// becomes two events, as in corosync. Otherwise `members` wouldn't show that a node has restarted.
#[inline]
#[must_use]
pub fn events(event: ring::Event) -> (Event, Option<Event>) {
    let (members, joined, left) = match event {
        ring::Event::Message { from, payload, .. } => {
            let from = process(from);
            return (Event::Message { from, payload }, None);
        }
        ring::Event::Membership {
            members,
            joined,
            left,
            ..
        } => (members, joined, left),
    };
    let members: Vec<_> = members.into_iter().map(process).collect();
    let [joined, left]: [Vec<_>; 2] =
        [joined, left].map(|changes| changes.iter().map(|change| process(change.0)).collect());
    let change = |members, joined, left| Event::Membership {
        members,
        joined,
        left,
    };
    if joined.is_empty() || left.is_empty() {
        return (change(members, joined, left), None);
    }
    let mut stayed = members.clone();
    stayed.retain(|member| !joined.contains(member));
    let departures = change(stayed, Vec::new(), left);
    (departures, Some(change(members, joined, Vec::new())))
}
