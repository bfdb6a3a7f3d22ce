//! [`OwnerGuard`], which a program holds while its node is a leader or owns a shard. It carries the
//! fencing token, and tells the program when to stop.

use std::panic::Location;
use std::sync::Arc;
use std::time::Duration;

use ringwright_map::VecMap;
use ringwright_replica::Fence;
use ringwright_runtime::clock::Clock;
use ringwright_runtime::{observer, watch};
use ringwright_totem::NodeId;
use tokio::time::sleep_until;

use super::candidacy::CandidacyHandle;

/// The state of an ownership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// The node owns the item.
    Held,
    /// The item is to move to another node, and the program should drop its guards.
    Recalled,
    /// The node no longer owns the item.
    Lost,
}

/// This node's ownership of a leadership or an item. Each of the program's [`OwnerGuard`]s is a
/// receiver of `phase`, so the node can tell when the last guard is dropped.
#[derive(Debug)]
pub(super) struct Ownership {
    /// The name of the leadership or assignment in the registry.
    pub(super) group: String,
    /// The encoded item; empty for a leadership.
    pub(super) key: Vec<u8>,
    /// The fencing token, and what it is a token for.
    pub(super) fence: Fence,
    /// Whether the item is held, recalled or lost.
    pub(super) phase: watch::Sender<Phase>,
    /// When the node's lease ends, as the time since the start of `clock`.
    pub(super) until: watch::Receiver<Duration>,
    pub(super) clock: Clock,
}

/// All of this node's ownerships, by fencing token.
pub(super) type Ownerships = VecMap<u64, Arc<Ownership>>;

impl Ownership {
    /// Tells a search that this ownership has begun or ended.
    pub(super) fn tell_observer(&self, is_held: bool) {
        observer::tell(observer::Event::Ownership {
            group: &self.group,
            key: &self.key,
            token: is_held.then_some(self.fence.token),
        });
    }

    /// Returns true if the lease hasn't expired and the item hasn't been lost.
    pub(super) fn is_valid(&self) -> bool {
        self.clock.elapsed() < *self.until.borrow() && *self.phase.borrow() != Phase::Lost
    }

    /// Returns a guard for the item, unless the item is recalled or lost.
    pub(super) fn guard(self: &Arc<Self>, candidacy: &Arc<CandidacyHandle>) -> Option<OwnerGuard> {
        // The receiver is created before the check. A recall that comes in between then either
        // shows here, or waits for this guard.
        let phase = self.phase.subscribe();
        let is_held = *phase.borrow() == Phase::Held && self.is_valid();
        is_held.then(|| OwnerGuard {
            ownership: self.clone(),
            phase,
            _candidacy: candidacy.clone(),
        })
    }

    /// Waits until the lease has ended. This reads the clock itself, because the node's thread may
    /// be too slow to report the end in time.
    pub(super) async fn wait_for_expiry(&self) {
        loop {
            let until = *self.until.borrow();
            if until <= self.clock.elapsed() {
                return;
            }
            sleep_until(self.clock.after(until)).await;
        }
    }
}

/// The right to act as a leader, or as the owner of a shard. It rests on a lease, which a majority
/// of the voters keeps renewing.
///
/// Keep the guard while you work. When the item is to move to another node, that node starts once
/// all clones of the guard have been dropped, or once the grace period is over. Dropping a guard at
/// any other time changes nothing, as long as the program keeps its
/// [`Candidacy`](crate::replication::Candidacy) or [`Shards`](crate::replication::Shards). A guard
/// alone also keeps the node a candidate.
///
/// A process may be paused just after [`OwnerGuard::is_valid`] has returned true. So a system that
/// must never accept a late write has to check the [fencing token](OwnerGuard::token), as
/// [`Apply::guard`](crate::replication::Apply::guard) does.
///
/// [`ReplicatedNode::campaign`](crate::replication::ReplicatedNode::campaign) and
/// [`ReplicatedNode::shards`](crate::replication::ReplicatedNode::shards) have examples.
#[derive(Clone, Debug)]
pub struct OwnerGuard {
    ownership: Arc<Ownership>,
    /// Whether the item is held, recalled or lost.
    phase: watch::Receiver<Phase>,
    /// Keeps the node a candidate.
    _candidacy: Arc<CandidacyHandle>,
}

impl OwnerGuard {
    /// Returns the fencing token, which is higher than the token of every earlier ownership in this
    /// cluster.
    ///
    /// Tokens start at the number of microseconds since 1970, so they keep rising even after all
    /// disks were lost, unless a clock was wrong. After a
    /// [restore](crate::replication::replica::ReplicaBuilder::restore), they are higher than the
    /// tokens of the backup's cluster, whatever the clocks say.
    #[must_use]
    pub fn token(&self) -> u64 {
        self.ownership.fence.token
    }

    /// Returns true while no other node can own the item. It compares the lease with the clock, so
    /// the answer is also right just after the process was paused or the machine was suspended. A
    /// hypervisor that pauses a virtual machine may stop that clock too.
    #[must_use]
    #[track_caller]
    pub fn is_valid(&self) -> bool {
        let is_valid = self.is_held();
        if is_valid {
            observer::mark_call("after the guard's check at", Location::caller());
        }
        is_valid
    }

    /// Like [`Self::is_valid`], for ringwright's own checks, which are no points for faults.
    pub(crate) fn is_held(&self) -> bool {
        self.ownership.is_valid()
    }

    /// Waits until the node is asked to release the item, or has lost it. Then finish the work, and
    /// drop the guard. Cancel safe.
    pub async fn ending(&self) {
        self.until(|phase| phase != Phase::Held).await;
    }

    /// Waits until the node has lost the item. Cancel safe.
    pub async fn lost(&self) {
        self.until(|phase| phase == Phase::Lost).await;
    }

    /// Waits until the phase satisfies `holds`, or the lease has expired.
    async fn until(&self, holds: fn(Phase) -> bool) {
        let mut phase = self.phase.clone();
        tokio::select! {
            biased;
            _ = phase.wait_for(|phase| holds(*phase)) => {}
            () = self.ownership.wait_for_expiry() => {}
        }
    }

    /// Returns the fence that a replica checks for commands sent with this guard.
    pub(crate) fn fence(&self) -> Fence {
        self.ownership.fence.clone()
    }
}

/// The leader of a leadership, or the owner of a shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Owner {
    /// The owner's node.
    pub node: NodeId,
    /// The [fencing token](OwnerGuard::token) of its ownership.
    pub token: u64,
}

impl Owner {
    pub(super) fn of_registry(owner: ringwright_replica::cluster::Owner) -> Self {
        Self {
            node: NodeId(owner.node),
            token: owner.token,
        }
    }
}
