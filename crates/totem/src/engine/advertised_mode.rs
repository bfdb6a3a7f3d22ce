//! Advertises this node's detection mode to the members, so that all members use the same timeouts:
//! fast or patient.

use super::Engine;
use crate::ring::{AdvertisedMode, Cause};
use crate::wire::service::Message;

impl Engine {
    /// Records that a reason for corosync's timeouts has begun or ended on this node, and tells the
    /// members.
    pub(super) fn set_need(&mut self, cause: Cause, applies: bool) {
        if applies {
            self.needs.insert(cause);
        } else {
            self.needs.remove(&cause);
        }
        self.ring.set_need(self.now, self.needs.first().copied());
        self.advertise_mode();
        if applies {
            // All members have to be patient before an urgent message starts a service.
            self.queues.normal.forbid_overtaking();
        }
    }

    /// Sends this node's advertised mode as an ordered message, unless the members of this ring
    /// already have it.
    pub(super) fn advertise_mode(&mut self) {
        let advertised = self.ring.own_advertisement();
        let has_ring = !self.ring.members().is_empty();
        if has_ring
            && advertised != AdvertisedMode::COROSYNC
            && self.announced.replace(advertised) != Some(advertised)
        {
            self.send(&Message::AdvertisedMode(advertised.encode()));
        }
    }
}
