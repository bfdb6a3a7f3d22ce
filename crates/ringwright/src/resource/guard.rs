//! [`ResourceGuard`], which tells a running resource whether it may still act.

use std::panic::Location;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ringwright_runtime::clock::Clock;
use ringwright_runtime::observer;
use tokio::sync::Notify;
use tokio::time::timeout_at;

/// A resource's right to run on this node, from one [start](super::Agent::start) to the next stop.
/// It has the methods of a leader's `OwnerGuard`, but rests on quorum instead of a majority of the
/// voters. Dropping it changes nothing.
///
/// A [leased](super::Resource::leased) resource must check [`ResourceGuard::is_valid`] before each
/// action. A process may be paused just after that check, so a system that must never accept a late
/// write also has to check the [fencing token](ResourceGuard::token). The guard of an unleased
/// resource stays valid until the resource has been stopped, or the node has ended.
#[derive(Clone, Debug)]
pub struct ResourceGuard {
    pub(super) token: u64,
    /// The lease, which the node's thread renews.
    pub(super) lease: Arc<Lease>,
}

/// The lease of one start of a resource.
#[derive(Debug)]
pub(super) struct Lease {
    /// The node's clock. It is only read while `state` is locked, so that no renewal can follow a
    /// check that has found the lease expired.
    clock: Clock,
    state: Mutex<State>,
    /// Wakes the waiting tasks when they may have to return earlier than they expected.
    changed: Notify,
}

/// The changing part of a [`Lease`].
#[derive(Debug)]
struct State {
    /// When the lease ends, on the node's clock; `Duration::MAX` for never.
    until: Duration,
    /// True once the resource has been asked to stop.
    is_stopping: bool,
}

impl Lease {
    pub(super) fn new(clock: Clock, until: Duration) -> Self {
        Self {
            clock,
            state: Mutex::new(State {
                until,
                is_stopping: false,
            }),
            changed: Notify::new(),
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Moves the end of the lease. Returns false, and changes nothing, if the lease has expired.
    pub(super) fn set_end(&self, until: Duration) -> bool {
        let mut state = self.state();
        let is_valid = self.clock.elapsed() < state.until;
        // After a suspension, the lease has expired before the timers of the waiting tasks have.
        if !is_valid || until < std::mem::replace(&mut state.until, until) {
            self.changed.notify_waiters();
        }
        is_valid
    }

    pub(super) fn begin_stop(&self) {
        self.state().is_stopping = true;
        self.changed.notify_waiters();
    }

    /// Returns the end of the lease; `None` if it has expired, or if `or_stopping` is true and the
    /// resource has been asked to stop.
    fn end(&self, or_stopping: bool) -> Option<Duration> {
        let state = self.state();
        let is_over = state.until <= self.clock.elapsed() || or_stopping && state.is_stopping;
        (!is_over).then_some(state.until)
    }

    /// Waits until [`Self::end`] returns `None`. This reads the clock itself, because the node's
    /// thread may be too slow to report the end.
    async fn wait(&self, or_stopping: bool) {
        loop {
            // The future is created before the check, so that a change between the check and the
            // wait still wakes it.
            let changed = self.changed.notified();
            match self.end(or_stopping) {
                None => return,
                Some(Duration::MAX) => changed.await,
                Some(until) => _ = timeout_at(self.clock.after(until), changed).await,
            }
        }
    }
}

impl ResourceGuard {
    /// Returns the fencing token, which is higher than the token of every other node that has run
    /// this resource before. It can't be compared with the tokens of leaders and shards.
    ///
    /// This needs [`Builder::store`](crate::Builder::store): tokens may fall if a quorum forms from
    /// nodes that have lost their stored state or have missed the last holder's ring.
    #[must_use]
    pub fn token(&self) -> u64 {
        self.token
    }

    /// Returns true while the resource may act. Once it has returned false, it always will. It
    /// compares the lease with the clock, so the answer is also right just after the process was
    /// paused or the machine was suspended.
    #[must_use]
    #[track_caller]
    pub fn is_valid(&self) -> bool {
        let is_valid = self.lease.end(false).is_some();
        if is_valid {
            observer::mark_call("after the guard's check at", Location::caller());
        }
        is_valid
    }

    /// Waits until the resource is being stopped, or the guard is no longer valid. Cancel safe.
    pub async fn ending(&self) {
        self.lease.wait(true).await;
    }

    /// Waits until the guard is no longer valid. Cancel safe.
    pub async fn lost(&self) {
        self.lease.wait(false).await;
    }
}
