//! The time in which a node leads, or owns a shard.

use std::sync::Arc;

use ringwright_map::VecMap;
use ringwright_replica::Fence;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use super::candidacy::Candidacy;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    Held,
    Recalled,
    Lost,
}

/// An item that this node owns. Each of the program's [`Term`]s is a receiver of its phase, so the node sees when the last is dropped.
#[derive(Debug)]
pub(super) struct Holding {
    pub(super) group: String,
    pub(super) key: Vec<u8>,
    pub(super) fence: Fence,
    pub(super) phase: watch::Sender<Phase>,
    /// When the node's lease ends.
    pub(super) until: watch::Receiver<Instant>,
}

/// By token.
pub(super) type Holdings = VecMap<u64, Arc<Holding>>;

impl Holding {
    pub(super) fn is_valid(&self) -> bool {
        Instant::now() < *self.until.borrow() && *self.phase.borrow() != Phase::Lost
    }

    /// Returns a term unless the item is about to go.
    pub(super) fn term(self: &Arc<Self>, candidacy: &Arc<Candidacy>) -> Option<Term> {
        let phase = self.phase.subscribe();
        let is_held = *phase.borrow() == Phase::Held && self.is_valid();
        is_held.then(|| Term {
            holding: self.clone(),
            phase,
            _candidacy: candidacy.clone(),
        })
    }

    /// Waits until the lease has ended, which the node may be too slow to tell.
    pub(super) async fn expired(&self) {
        loop {
            let until = *self.until.borrow();
            if until <= Instant::now() {
                return;
            }
            sleep_until(until).await;
        }
    }
}

/// The right to act as a leader, or as the owner of a shard. It rests on a lease, which a majority of the voters renews.
///
/// Keep it while you work. If the item is to go to another node, that one starts once all clones are dropped, or their grace is over.
/// Dropping it at another time changes nothing, as long as the program keeps its [`Leadership`](crate::Leadership) or
/// [`Assignment`](crate::Assignment). A term alone also keeps the node a candidate.
///
/// A process may stand still just after [`Term::is_valid`]. So whatever must never take a late write has to compare [`Term::token`], as
/// [`Replica::apply_as`](crate::Replica::apply_as) does.
#[derive(Clone, Debug)]
pub struct Term {
    /// The item.
    holding: Arc<Holding>,
    /// Whether the item is held, recalled or lost.
    phase: watch::Receiver<Phase>,
    /// Keeps the node's offer in place.
    _candidacy: Arc<Candidacy>,
}

impl Term {
    /// Returns the fencing token, which is higher than that of every earlier term in this cluster. Tokens begin at the microseconds since
    /// 1970, so they even rise after all disks were lost, unless a clock was wrong. After a [restore](crate::replica::Replication::restore),
    /// they are higher than those of the backup's cluster whatever the clocks say.
    #[must_use]
    pub fn token(&self) -> u64 {
        self.holding.fence.token
    }

    /// Returns true while no other node can have this right. It asks the clock, so it is right after a pause of the process too.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        self.holding.is_valid()
    }

    /// Waits until the node is asked to let go, or the term is over. Finish the work then, and drop the term. Cancel safe.
    pub async fn ending(&self) {
        self.until(|phase| phase != Phase::Held).await;
    }

    /// Waits until the term is over. Cancel safe.
    pub async fn lost(&self) {
        self.until(|phase| phase == Phase::Lost).await;
    }

    async fn until(&self, holds: fn(Phase) -> bool) {
        let mut phase = self.phase.clone();
        tokio::select! {
            biased;
            _ = phase.wait_for(|phase| holds(*phase)) => {}
            () = self.holding.expired() => {}
        }
    }

    pub(crate) fn fence(&self) -> Fence {
        self.holding.fence.clone()
    }
}
