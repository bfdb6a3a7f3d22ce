//! A channel with one current value, like [`tokio::sync::watch`], whose waiting tasks wake in a
//! fixed order.
//!
//! tokio spreads the waiting tasks over eight lists at random, so a simulation with two such tasks
//! wouldn't repeat.

use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use tokio::sync::{Notify, watch};

/// The node or the replica has ended, so a watched value won't change again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the watched value won't change again, because its node or replica has ended")]
pub struct Closed;

/// Wakes the waiting tasks when it is dropped.
#[derive(Debug, Default)]
struct WakeOnDrop(Arc<Notify>);

impl Drop for WakeOnDrop {
    fn drop(&mut self) {
        self.0.notify_waiters();
    }
}

/// The end that sets the value. Its methods are like the methods of [`watch::Sender`].
#[derive(Debug, Default)]
pub struct Sender<T> {
    /// The value. This channel wakes no receiver.
    value: watch::Sender<T>,
    /// The waiting tasks. This field is dropped last, so that the tasks find the channel closed.
    waiting: WakeOnDrop,
}

impl<T> Sender<T> {
    /// Creates a channel without receivers.
    pub fn new(value: T) -> Self {
        Self {
            value: watch::Sender::new(value),
            waiting: WakeOnDrop::default(),
        }
    }

    /// Returns a receiver that has seen the current value.
    pub fn subscribe(&self) -> Receiver<T> {
        Receiver {
            value: self.value.subscribe(),
            waiting: self.waiting.0.clone(),
        }
    }

    /// Returns the current value.
    pub fn borrow(&self) -> watch::Ref<'_, T> {
        self.value.borrow()
    }

    /// Changes the value in place, and tells the receivers if `modify` returns true. Returns the
    /// same.
    pub fn send_if_modified(&self, modify: impl FnOnce(&mut T) -> bool) -> bool {
        let is_modified = self.value.send_if_modified(modify);
        if is_modified {
            self.waiting.0.notify_waiters();
        }
        is_modified
    }

    /// Changes the value in place, and tells the receivers.
    pub fn send_modify(&self, modify: impl FnOnce(&mut T)) {
        self.value.send_modify(modify);
        self.waiting.0.notify_waiters();
    }

    /// Sets the value, and returns the previous value.
    pub fn send_replace(&self, mut value: T) -> T {
        self.send_modify(|current| std::mem::swap(current, &mut value));
        value
    }

    /// Waits until all receivers are dropped.
    pub async fn closed(&self) {
        self.value.closed().await;
    }
}

/// Shows the latest value of something that changes. A slow reader skips the values in between.
///
/// It works like [`tokio::sync::watch::Receiver`], but waiting tasks wake in a fixed order, so that
/// simulations repeat. Each clone remembers which value it has seen. The node can't change the
/// value while it is borrowed, so keep borrows short.
pub struct Receiver<T> {
    /// The value, and the version that this receiver has seen.
    value: watch::Receiver<T>,
    waiting: Arc<Notify>,
}

impl<T> std::fmt::Debug for Receiver<T> {
    /// Leaves the value out, which may be the cluster's whole registry.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Receiver").finish_non_exhaustive()
    }
}

impl<T> Clone for Receiver<T> {
    fn clone(&self) -> Self {
        Self {
            value: self.value.clone(),
            waiting: self.waiting.clone(),
        }
    }
}

impl<T> Receiver<T> {
    /// Returns the current value.
    pub fn borrow(&self) -> watch::Ref<'_, T> {
        self.value.borrow()
    }

    /// Returns the current value, and marks it as seen.
    pub fn borrow_and_update(&mut self) -> watch::Ref<'_, T> {
        self.value.borrow_and_update()
    }

    /// Marks the current value as not seen.
    pub fn mark_changed(&mut self) {
        self.value.mark_changed();
    }

    /// Returns true if this receiver hasn't seen the current value.
    ///
    /// # Errors
    /// Fails if the value won't change again.
    pub fn has_changed(&self) -> Result<bool, Closed> {
        self.value.has_changed().map_err(|_| Closed)
    }

    /// Waits for a value that this receiver hasn't seen, and marks it as seen. Cancel safe.
    ///
    /// # Errors
    /// Fails if the last value has been seen.
    pub async fn changed(&mut self) -> Result<(), Closed> {
        // A loop around this call must let other tasks run, even if the call never has to wait.
        tokio::task::coop::consume_budget().await;
        loop {
            // The future is created before the check, so that a change between the check and the
            // wait still wakes it.
            let woken = self.waiting.notified();
            // This comes first, or a last value that arrives between the two checks would be
            // missed.
            let is_closed = self.has_changed().is_err();
            if self.value.borrow_and_update().has_changed() {
                return Ok(());
            } else if is_closed {
                return Err(Closed);
            }
            woken.await;
        }
    }

    /// Waits for a value that satisfies `holds`, beginning with the current value, and returns it.
    /// Cancel safe.
    ///
    /// # Errors
    /// Fails if the last value doesn't satisfy `holds`.
    pub async fn wait_for(
        &mut self,
        holds: impl FnMut(&T) -> bool,
    ) -> Result<watch::Ref<'_, T>, Closed> {
        tokio::task::coop::consume_budget().await;
        let mut checks = pin!(tokio::task::unconstrained(self.value.wait_for(holds)));
        loop {
            let woken = self.waiting.notified();
            // tokio's future tests the value and returns it under one lock. It gets no waker,
            // because `woken` wakes the task.
            if let Poll::Ready(result) = checks
                .as_mut()
                .poll(&mut Context::from_waker(Waker::noop()))
            {
                return result.map_err(|_| Closed);
            }
            woken.await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn tasks_wake_in_the_order_in_which_they_began_to_wait() {
        let (sender, order) = (Sender::new(0), Arc::new(Sender::new(Vec::new())));
        for task in 0..20 {
            let (mut receiver, order) = (sender.subscribe(), order.clone());
            tokio::spawn(async move {
                receiver.changed().await.unwrap_err();
                order.send_modify(|tasks| tasks.push(task));
            });
        }
        tokio::task::yield_now().await;
        drop(sender);
        let mut order = order.subscribe();
        assert!(
            order
                .wait_for(|tasks| tasks.len() == 20)
                .await
                .unwrap()
                .is_sorted()
        );
    }

    #[tokio::test]
    async fn the_last_value_is_seen_before_the_end() {
        let sender = Sender::new(0);
        let mut receiver = sender.subscribe();
        sender.send_replace(1);
        drop(sender);
        assert_eq!(receiver.changed().await, Ok(()));
        assert_eq!(receiver.changed().await, Err(Closed));
        assert_eq!(*receiver.wait_for(|value| *value == 1).await.unwrap(), 1);
        receiver.wait_for(|value| *value == 2).await.unwrap_err();
    }
}
