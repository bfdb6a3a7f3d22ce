//! The events of the [process group](crate::Config::group).

use alloc::vec::Vec;

use bytes::Bytes;
use ringwright_totem::{NodeId, group as ring};

/// A member of a process group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Process {
    /// The id of the member's node.
    pub node: NodeId,
    /// The number that tells the member apart from other members on its node.
    pub pid: u32,
}

/// An event of a process group (corosync's CPG). All members that stay connected get the same events in the same order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A member has sent a message.
    #[non_exhaustive]
    Message {
        /// The sender.
        from: Process,
        /// The message.
        payload: Bytes,
    },
    /// The members have changed. Processes either join or leave in one event, so a node that has
    /// restarted is first seen to leave, and then to join.
    #[non_exhaustive]
    Membership {
        /// The present members, ascending.
        members: Vec<Process>,
        /// The processes that have joined.
        joined: Vec<Process>,
        /// The processes that have left, died, or been cut off.
        left: Vec<Process>,
    },
}

/// Converts the ring's form of a process.
#[doc(hidden)]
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
#[doc(hidden)]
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
