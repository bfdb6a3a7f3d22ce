//! Tells the members what this node needs, so that all of them judge silence in the same way.

use super::Engine;
use crate::ring::{Cause, Stance};
use crate::wire::service::Message;

impl Engine {
    pub(super) fn set_need(&mut self, cause: Cause, applies: bool) {
        if applies {
            self.needs.insert(cause);
        } else {
            self.needs.remove(&cause);
        }
        self.ring.set_need(self.now, self.needs.first().copied());
        self.announce_stance();
        if applies {
            // All members have to be patient before an urgent message starts a service.
            self.queues.normal.seal();
        }
    }

    /// Sends this node's stance, unless the members of this ring have it.
    pub(super) fn announce_stance(&mut self) {
        let stance = self.ring.stance();
        let has_ring = !self.ring.members().is_empty();
        if has_ring && stance != Stance::COROSYNC && self.announced.replace(stance) != Some(stance)
        {
            self.send(&Message::Stance(stance.encode()));
        }
    }
}
