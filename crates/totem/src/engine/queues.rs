//! Messages waiting for the token.

use core::time::Duration;

use super::{Engine, GroupName, cpg};
use crate::group::SendQueue;
use crate::ring::Source;
use crate::wire::Writer;

/// Where a message goes in the queue.
#[derive(Clone, Copy, Debug)]
pub(super) enum Place {
    Last,
    /// Last, and nothing overtakes it: later messages may rely on an operator's request.
    Sealed,
    /// Ahead of other processes' messages.
    Urgent,
}

/// The two send queues. During synchronisation, only the services' own messages are sent.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct SendQueues {
    pub(super) sync: SendQueue,
    pub(super) normal: SendQueue,
    pub(super) synchronising: bool,
}

impl SendQueues {
    fn current(&self) -> &SendQueue {
        if self.synchronising {
            &self.sync
        } else {
            &self.normal
        }
    }
}

impl Source for SendQueues {
    fn backlog(&self) -> u32 {
        self.current().backlog()
    }

    fn room_for_next(&self) -> Option<usize> {
        self.current().room_for_next()
    }

    fn write_next(&mut self, w: &mut Writer, max: usize) {
        if self.synchronising {
            self.sync.write_next(w, max);
        } else {
            self.normal.write_next(w, max);
        }
    }
}

impl Engine {
    /// Lets the messages of one process overtake those that other processes of this node have queued. Its own keep their order.
    /// Call this before the process joins.
    #[doc(hidden)]
    pub fn prioritise(&mut self, pid: u32, group: GroupName) {
        self.urgent = Some((pid, group));
    }

    /// Sets how long this node's messages should at most delay other datagrams, however distant the members are. Default: `None`.
    #[doc(hidden)]
    pub fn limit_queueing(&mut self, max: Option<Duration>) {
        self.ring.limit_queueing(max);
    }

    pub(super) fn place_of(&self, message: &cpg::Message) -> Place {
        use cpg::Message::{Mcast, Partial, ProcJoin};
        let (Mcast { pid, group, .. } | Partial { pid, group, .. } | ProcJoin { pid, group, .. }) =
            message
        else {
            return Place::Last;
        };
        match &self.urgent {
            Some(urgent) if urgent.0 == *pid && urgent.1 == *group => Place::Urgent,
            _ => Place::Last,
        }
    }
}
