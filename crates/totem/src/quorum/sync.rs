//! Service synchronisation: every member announces itself to the new ring, then every member
//! decides.

use super::conflict::Notice;
use super::explain::Reason;
use super::node::{NodeState, flag};
use super::{Output, Votequorum};
use crate::wire::service::votequorum::Message;
use crate::{Instant, NodeId, RingId};

/// A synchronisation in progress, from [`Votequorum::sync_init`] to [`Votequorum::sync_activate`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Sync {
    /// True once our announcement has been sent.
    introduced: bool,
    /// True until our device has polled for this ring.
    awaits_device: bool,
}

impl Votequorum {
    /// Starts synchronisation for a new ring, as soon as its regular configuration is delivered,
    /// even during another synchronisation. `members` must be ascending.
    pub fn sync_init(&mut self, now: Instant, members: &[NodeId], ring: RingId) {
        if members.len() > 1 {
            self.us_mut().set(flag::FIRST, false);
        }
        let mut left = false;
        for gone in self.ring_members.iter().filter(|id| !members.contains(id)) {
            // Only departures are recorded here. A new member counts once its NODEINFO arrives.
            if let Some(node) = self.nodes.get_mut(gone) {
                node.state = NodeState::Dead;
            }
            left = true;
        }
        if self.shrinks_after(members.len(), left) {
            self.last_man_standing_at = Some(now + self.settings.last_man_standing_window);
        }
        let has_joined = |id| members.contains(&id) && !self.ring_members.contains(&id);
        self.removed.retain(|id| !has_joined(*id));
        self.previous = core::mem::replace(&mut self.ring_members, members.to_vec());
        self.ring = ring;
        let awaits_device = self.device_sync_starts(now);
        self.sync = Some(Sync {
            introduced: false,
            awaits_device,
        });
    }

    /// Performs one step of synchronisation. Call this at each token until it returns `true`.
    pub fn sync_process(&mut self) -> bool {
        let Some(sync) = &mut self.sync else {
            return true;
        };
        if !core::mem::replace(&mut sync.introduced, true) {
            // The node's record has to come first, because receivers drop the device's votes of a
            // node that they don't know.
            self.send_node_info();
            self.send_device_info();
            // A registration from an interrupted synchronisation was dropped with its messages, and
            // the device would wait for its answer for ever.
            let known = self.device.is_named().then(|| self.device.name.clone());
            if let Some(name) = known.or_else(|| self.device.registering.clone()) {
                self.send(Message::QdeviceReg {
                    register: true,
                    name,
                });
            }
        }
        let waits = self.sync.is_some_and(|sync| sync.awaits_device);
        // The ring waits for the device's vote, so that its first verdict includes it. A device
        // that has unregistered meanwhile will never poll.
        !(waits && self.own_record().has(flag::DEVICE_REGISTERED))
    }

    /// Decides whether the ring is quorate once all members are done, and publishes the result even
    /// if it is unchanged.
    pub fn sync_activate(&mut self) {
        self.recalculate(false, false);
        self.publish();
        self.sync = None;
    }

    /// Stops waiting for the device, which has polled or was declared dead.
    pub(super) fn release_sync(&mut self) {
        if let Some(sync) = &mut self.sync {
            sync.awaits_device = false;
        }
    }

    /// Returns true if a new ring of `count` members starts the `last_man_standing` window. `left`
    /// is true if it has lost a member. Like corosync, this compares a number of members with a
    /// number of votes, and looks at the lowest node id whichever tie breaker is configured.
    fn shrinks_after(&self, count: usize, left: bool) -> bool {
        let quorum = usize::from(self.quorum);
        let lowest = self
            .extremes
            .and_then(|(lowest, _)| self.nodes.get(&lowest));
        let tie =
            self.settings.tie_breaker.is_on() && lowest.is_some_and(super::node::Node::is_member);
        self.settings.last_man_standing && ((count >= quorum && left) || (count <= quorum && tie))
    }

    /// Reports the present quorum state to the engine.
    pub(super) fn publish(&mut self) {
        if self.reason == Reason::WaitForAll {
            let (votes, expected) = (self.tally().votes, self.own_record().expected);
            self.notice(Notice::Waiting { votes, expected });
        }
        self.output(Output::Verdict {
            quorate: self.quorate,
            members: self.ring_members.clone(),
            ring: self.ring,
        });
    }
}
