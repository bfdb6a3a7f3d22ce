//! The events of a process group, with plain numbers as node ids.

use alloc::vec::Vec;

use bytes::Bytes;
use ringwright_totem::group as ring;

/// A member of a process group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Process {
    /// The id of the member's node.
    pub node: u32,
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
    /// The members have changed.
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
#[must_use]
pub fn process(process: ring::Process) -> Process {
    Process {
        node: process.node.0,
        pid: process.pid,
    }
}

/// Converts the ring's form of an event.
#[inline]
#[must_use]
pub fn event(event: ring::Event) -> Event {
    match event {
        ring::Event::Message { from, payload, .. } => Event::Message {
            from: process(from),
            payload,
        },
        ring::Event::Membership {
            members,
            joined,
            left,
            ..
        } => {
            let [joined, left] =
                [joined, left].map(|changes| changes.iter().map(|it| process(it.0)).collect());
            Event::Membership {
                members: members.into_iter().map(process).collect(),
                joined,
                left,
            }
        }
    }
}
