//! The engine's two queues of messages that wait for the token, and the priority of messages within
//! them. The ring takes packets from the queues through the trait [`Source`].

use core::time::Duration;

use super::{Engine, GroupName, cpg};
use crate::group::SendQueue;
use crate::ring::Source;
use crate::wire::Writer;

/// Where a message goes in the queue.
#[derive(Clone, Copy, Debug)]
pub(super) enum Place {
    /// At the end of the queue.
    Last,
    /// At the end of the queue, and no later message may overtake it: later messages may rely on an
    /// operator's request.
    LastWithoutOvertaking,
    /// Ahead of other processes' messages.
    Urgent,
}

/// The two send queues. During synchronisation, only the services' own messages are sent.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct SendQueues {
    /// The services' messages during synchronisation.
    pub(super) sync: SendQueue,
    /// All other messages.
    pub(super) normal: SendQueue,
    /// True while the services synchronise, so that only `sync` is sent.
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

    fn next_packet_max(&self) -> Option<usize> {
        self.current().next_packet_max()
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
    /// Lets the messages of one local process overtake the messages that other local processes have
    /// queued. The process's own messages keep their order. Call this before the process joins its
    /// group.
    #[doc(hidden)]
    pub fn prioritise(&mut self, pid: u32, group: GroupName) {
        self.urgent = Some((pid, group));
    }

    /// Limits how long this node's messages may make other datagrams wait in the network's queues.
    /// Flow control sends less to stay below that time. Default: `None`, for no further limit.
    #[doc(hidden)]
    pub fn limit_queueing(&mut self, max: Option<Duration>) {
        self.ring.limit_queueing(max);
    }

    /// Returns where a group message goes in the queue.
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
