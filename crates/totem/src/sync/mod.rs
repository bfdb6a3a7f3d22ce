//! The barrier engine: after each configuration change, the services of all members exchange their
//! state in the same order.
//!
//! Every member announces its services (service build). Their union is processed in ascending
//! order. For each service, every member sends its messages and then a barrier, and waits for all
//! other barriers. A service that a member lacks costs just the barrier.
//!
//! Each barrier costs a rotation and n² datagrams. So among ringwright's nodes a member sends the
//! messages of all services without waiting, in one packet. The services are activated in the same
//! order, each once all its barriers have arrived. A large ring of ringwright's nodes also saves
//! the rotation of the service lists, and processes a fixed list.

mod config_version;

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use ringwright_map::VecMap;

use crate::tuning::SMALL_CLUSTER;
use crate::wire::service::{CMAP, CPG, QUORUM, VOTEQUORUM};
use crate::{NodeId, RingId};
pub use config_version::{ConfigVersion, Verdict};

/// Maximum number of services in the union.
pub const SERVICES_MAX: usize = 64;
/// All services that a ringwright node can have. Large rings don't announce their services, so this
/// list is part of the protocol.
const FIXED_SERVICES: [u32; 4] = [CMAP, CPG, QUORUM, VOTEQUORUM];

/// An action requested by the barrier engine, to be carried out in order.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Action {
    /// Multicast the list of our services.
    Build(RingId, Vec<u32>),
    /// Multicast a barrier.
    Barrier(RingId),
    /// All members have sent all messages of this service.
    Activate(u32),
    /// All services are synchronised.
    Complete,
}

/// The progress of a synchronisation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
enum Stage {
    /// No synchronisation is in progress.
    Idle,
    /// Waiting for the service lists of all members.
    Building,
    /// The services are exchanging their messages. This node has sent the messages of `sent`
    /// services, and has activated `activated` services.
    Exchanging { sent: usize, activated: usize },
}

/// The synchronisation state of one node.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Sync {
    /// Our services, ascending.
    local: Vec<u32>,
    stage: Stage,
    ring_id: RingId,
    members: Vec<NodeId>,
    /// The services of all members, ascending.
    services: Vec<u32>,
    /// True if all members send the messages of all services at once, without waiting at each
    /// barrier.
    is_pipelined: bool,
    /// For each member whose service list has arrived, the number of its barriers.
    barriers: VecMap<NodeId, usize>,
    /// The actions that the engine hasn't polled yet.
    actions: VecDeque<Action>,
}

impl Sync {
    /// Creates the engine; `local` are the ids of this node's services, ascending.
    #[must_use]
    pub fn new(local: Vec<u32>) -> Self {
        Self {
            services: local.clone(),
            local,
            stage: Stage::Idle,
            ring_id: RingId::default(),
            members: Vec::new(),
            is_pipelined: false,
            barriers: VecMap::new(),
            actions: VecDeque::new(),
        }
    }

    /// Starts synchronisation for a new configuration, aborting an unfinished one. `is_pipelined`
    /// must be the same on all members.
    pub fn start(&mut self, ring_id: RingId, members: &[NodeId], is_pipelined: bool) {
        self.actions.clear();
        self.ring_id = ring_id;
        self.members = members.to_vec();
        self.services = self.local.clone();
        self.is_pipelined = is_pipelined;
        self.barriers.clear();
        if is_pipelined && members.len() > SMALL_CLUSTER {
            self.services = FIXED_SERVICES.to_vec();
            self.barriers = members.iter().map(|member| (*member, 0)).collect();
            return self.advance(0, 0);
        }
        self.stage = Stage::Building;
        self.actions
            .push_back(Action::Build(ring_id, self.local.clone()));
    }

    /// Aborts synchronisation before a configuration change, so that late messages of the current
    /// one are ignored.
    pub fn abort(&mut self) {
        self.stage = Stage::Idle;
        self.actions.clear();
    }

    /// Returns true if a synchronisation is in progress.
    #[must_use]
    pub fn is_running(&self) -> bool {
        self.stage != Stage::Idle
    }

    /// Returns the service whose messages are to be sent. Call [`Sync::processed`] when it is done.
    #[must_use]
    pub fn pending(&self) -> Option<u32> {
        match self.stage {
            Stage::Exchanging { sent, activated } if self.is_pipelined || sent == activated => {
                self.services.get(sent).copied()
            }
            _ => None,
        }
    }

    /// Handles a member's service list.
    pub fn on_build(&mut self, from: NodeId, ring_id: RingId, services: &[u32]) {
        if self.stage != Stage::Building || !self.is_from_this_ring(from, ring_id) {
            return;
        }
        for &service in services {
            if let Err(place) = self.services.binary_search(&service)
                && self.services.len() < SERVICES_MAX
            {
                self.services.insert(place, service);
            }
        }
        self.barriers.insert(from, 0);
        if self.barriers.len() == self.members.len() {
            self.advance(0, 0);
        }
    }

    /// Handles a member's barrier for the current service.
    pub fn on_barrier(&mut self, from: NodeId, ring_id: RingId) {
        let Stage::Exchanging { sent, activated } = self.stage else {
            return;
        };
        // Without pipelining, a member can't be more than one barrier ahead.
        let limit = if self.is_pipelined {
            self.services.len()
        } else {
            activated + 1
        };
        if let Some(count) = self
            .barriers
            .get_mut(&from)
            .filter(|_| ring_id == self.ring_id)
        {
            *count = limit.min(*count + 1);
        }
        if self.barriers.values().all(|count| *count > activated) {
            self.actions
                .push_back(Action::Activate(self.services[activated]));
            self.advance(sent.max(activated + 1), activated + 1);
        }
    }

    /// Signals that our messages for the current service have been sent.
    pub fn processed(&mut self) {
        if self.pending().is_some()
            && let Stage::Exchanging { sent, .. } = &mut self.stage
        {
            *sent += 1;
            self.actions.push_back(Action::Barrier(self.ring_id));
        }
    }

    /// Returns the next action.
    pub fn poll_action(&mut self) -> Option<Action> {
        self.actions.pop_front()
    }

    fn is_from_this_ring(&self, from: NodeId, ring_id: RingId) -> bool {
        ring_id == self.ring_id && self.members.contains(&from)
    }

    /// Records the progress, and completes the synchronisation after the last service.
    fn advance(&mut self, sent: usize, activated: usize) {
        if activated < self.services.len() {
            self.stage = Stage::Exchanging { sent, activated };
        } else {
            self.stage = Stage::Idle;
            self.actions.push_back(Action::Complete);
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;

    const RING: RingId = RingId::new(NodeId(1), 9);

    fn actions(sync: &mut Sync) -> Vec<Action> {
        core::iter::from_fn(|| sync.poll_action()).collect()
    }

    #[test]
    fn all_services_are_processed_with_a_barrier_each() {
        let (one, two) = (NodeId(1), NodeId(2));
        let mut sync = Sync::new(vec![2, 5]);
        sync.start(RING, &[one, two], false);
        assert_eq!(actions(&mut sync), [Action::Build(RING, vec![2, 5])]);
        sync.on_build(one, RING, &[2, 5]);
        sync.on_build(two, RING, &[0]);
        for service in [0, 2, 5] {
            assert_eq!(sync.pending(), Some(service));
            sync.processed();
            assert_eq!(actions(&mut sync), [Action::Barrier(RING)]);
            sync.on_barrier(one, RING);
            assert_eq!(actions(&mut sync), []);
            sync.on_barrier(two, RING);
            assert_eq!(sync.poll_action(), Some(Action::Activate(service)));
        }
        assert_eq!(actions(&mut sync), [Action::Complete]);
        assert!(!sync.is_running());
    }

    #[test]
    fn a_member_that_sends_ahead_activates_no_service_early() {
        let (one, two) = (NodeId(1), NodeId(2));
        let mut sync = Sync::new(vec![2, 5]);
        sync.start(RING, &[one, two], true);
        sync.on_build(one, RING, &[2, 5]);
        sync.on_build(two, RING, &[2]);
        for service in [2, 5] {
            assert_eq!(sync.pending(), Some(service));
            sync.processed();
            sync.on_barrier(one, RING);
        }
        assert_eq!(
            actions(&mut sync)[1..],
            [Action::Barrier(RING), Action::Barrier(RING)]
        );
        sync.on_barrier(two, RING);
        assert_eq!(actions(&mut sync), [Action::Activate(2)]);
        sync.on_barrier(two, RING);
        assert_eq!(actions(&mut sync), [Action::Activate(5), Action::Complete]);
    }

    #[test]
    fn a_large_ring_needs_no_service_lists_unless_it_has_a_corosync() {
        let members: Vec<_> = (1..=17).map(NodeId).collect();
        let mut sync = Sync::new(vec![CMAP]);
        sync.start(RING, &members, false);
        assert_eq!(actions(&mut sync), [Action::Build(RING, vec![CMAP])]);
        sync.start(RING, &members, true);
        while sync.pending().is_some() {
            sync.processed();
        }
        assert_eq!(actions(&mut sync), vec![Action::Barrier(RING); 4]);
        for member in members {
            assert_eq!(sync.poll_action(), None);
            (0..4).for_each(|_| sync.on_barrier(member, RING));
        }
        assert_eq!(actions(&mut sync)[..4], [0, 2, 3, 5].map(Action::Activate));
        assert!(!sync.is_running());
    }

    #[test]
    fn messages_from_other_rings_or_nodes_are_ignored() {
        let mut sync = Sync::new(vec![5]);
        sync.start(RING, &[NodeId(1)], false);
        sync.on_build(NodeId(1), RingId::new(NodeId(1), 5), &[5]);
        sync.on_build(NodeId(3), RING, &[5]);
        actions(&mut sync);
        assert_eq!(sync.pending(), None);
        sync.on_build(NodeId(1), RING, &[5]);
        assert_eq!(sync.pending(), Some(5));
    }

    #[test]
    fn no_services_complete_at_once() {
        let mut sync = Sync::new(vec![]);
        sync.start(RING, &[NodeId(1)], false);
        sync.on_build(NodeId(1), RING, &[]);
        assert_eq!(
            actions(&mut sync),
            [Action::Build(RING, vec![]), Action::Complete]
        );
    }
}
