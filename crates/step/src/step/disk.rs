//! The simulated disk on which a node stores its ring sequence.
//!
//! A node either waits for the write, or preallocates a sequence in the background. The script can
//! make the disk slow, or crash the node during a write.

use ringwright_totem::{Input, NodeId, Stable};

use super::Step;
use crate::history::RecordKind;

impl Step {
    /// Stores a state synchronously. A background write in progress is updated too, so that it
    /// doesn't overwrite the newer state when it ends.
    pub(super) fn store(&mut self, id: NodeId, stable: Stable) {
        if let Some((_, writing)) = &mut self.host(id).writing {
            writing.1 = stable;
        }
        self.write(id, stable);
    }

    /// Begins a background write, which takes up to the host's `sync_time`. A crash in the meantime
    /// loses it.
    pub(super) fn reserve(&mut self, id: NodeId, stable: Stable) {
        let longest = self.host(id).sync_time;
        let done = self.now + longest / 2 + self.rng.duration(longest / 2);
        self.host(id).writing = Some((done, (stable.ring_seq, stable)));
    }

    /// Ends the write in progress.
    pub(super) fn finish_write(&mut self, id: NodeId) {
        if let Some((_, (seq, stable))) = self.host(id).writing.take() {
            self.write(id, stable);
            self.input(id, Input::Preallocated(seq));
        }
    }

    /// Makes a state durable, unless the script has requested a crash just before this write. A
    /// requested crash then ends the daemon.
    fn write(&mut self, id: NodeId, stable: Stable) {
        self.history.digest.number(stable.ring_seq);
        let host = self.host(id);
        if host.crash_at_store != Some(false) {
            host.stable = stable;
        }
        if host.crash_at_store.is_some() {
            self.end(id, RecordKind::Crashed);
        }
    }
}
