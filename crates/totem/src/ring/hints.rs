//! Reactions to signs that a member has failed, and to what the members say about the mode.

use super::{LinkHint, Ring, Source};
use crate::timing::mode::{Cause, Mode, Stance};
use crate::{Instant, NodeId};

impl Ring {
    /// Processes a hint about the path to other nodes. In a fast ring it may start a gather phase and shortens the wait for
    /// suspected nodes, but excludes none.
    pub fn handle_link_hint(&mut self, now: Instant, hint: LinkHint, source: &mut dyn Source) {
        self.cx.on_wakeup(now);
        let (phase, members) = (self.phase(), self.ring_members());
        if let Some(reason) = self.cx.detect(|rules| rules.on_hint(hint, phase, &members)) {
            self.gather(reason);
        }
        self.process_loopback(source);
    }

    /// Returns how silence is judged now.
    #[must_use]
    pub fn mode(&self) -> Mode {
        self.cx.detector.modes.mode
    }

    /// Returns what this node says about the mode.
    pub(crate) fn stance(&self) -> Stance {
        self.cx.detector.modes.stance()
    }

    /// Sets what runs on this node that needs patience.
    pub(crate) fn set_need(&mut self, now: Instant, need: Option<Cause>) {
        self.cx.on_wakeup(now);
        self.cx.detector.modes.need = need;
        self.cx.review_mode();
    }

    /// Records what a member says about the mode.
    pub(crate) fn note_stance(&mut self, node: NodeId, stance: Stance) {
        if node != self.cx.me && self.cx.is_known(node) {
            self.cx.note_stance(node, stance);
        }
    }
}
