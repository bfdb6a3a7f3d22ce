//! Messages waiting for the token.

use crate::group::SendQueue;
use crate::ring::Source;
use crate::wire::Writer;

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
