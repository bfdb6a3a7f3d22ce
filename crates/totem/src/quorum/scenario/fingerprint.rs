//! The part of votequorum's state by which a model checker tells two states apart.

use core::hash::{Hash, Hasher};

use crate::NodeId;
use crate::quorum::{TieBreaker, Votequorum};

impl Votequorum {
    /// Hashes everything that decides this node's future votes, given its options and no reloads.
    ///
    /// Nodes are named by their position in `order`, so that states which only differ in the
    /// nodes' names can get the same hash. Of timers, only the fact that they run is included.
    pub fn hash_renamed(&self, order: &[NodeId], hasher: &mut impl Hasher) {
        // Each field is named, so that a new field can't be forgotten here.
        let Self {
            settings,
            quorum,
            quorate,
            waiting,
            extremes,
            nodes,
            device,
            ring_members,
            previous,
            sync,
            last_man_standing_at,
            me: _,
            reason: _,
            barrier: _,
            removed: _,
            ring: _,
            reload: _,
            notices: _,
            outputs: _,
        } = self;
        let timers = (last_man_standing_at.is_some(), device.deadline.is_some());
        let switches = (quorate, waiting, sync, settings.last_man_standing);
        (quorum, device.votes, switches, timers).hash(hasher);
        let has_tie_breaker = settings.tie_breaker.is_on();
        for id in order {
            // The record of a former member is replaced before it is read again.
            let record = nodes.get(id).filter(|node| node.is_member());
            let record = record.map(|node| (node.votes, node.expected, node.flags));
            let was_member = has_tie_breaker && previous.contains(id);
            (record, ring_members.contains(id), was_member).hash(hasher);
        }
        let is_list = matches!(settings.tie_breaker, TieBreaker::List(_));
        if has_tie_breaker && (!is_list || settings.last_man_standing) {
            extremes.hash(hasher);
        }
    }
}
