//! Counts the membership subscribers: clients that have joined a process group or track quorum.
//!
//! Such a client, for example Pacemaker, may fence a node that leaves the ring. So while there is
//! one, the ring uses corosync's conservative timeouts (`patient`), and a short pause gets nobody
//! fenced.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use ringwright_runtime::NodeHandle;
use tokio::sync::Notify;
use tokio::time::timeout;

/// How long the ring stays patient after the last subscriber has gone, because that client may only
/// be restarting.
const LINGER: Duration = Duration::from_mins(1);

/// The local clients that subscribe to the membership.
#[derive(Default)]
pub(super) struct MembershipSubscribers {
    /// The number of subscriptions.
    count: Cell<usize>,
    /// Notified whenever `count` changes.
    changed: Notify,
}

/// A guard that counts as one subscription until it is dropped.
pub(super) struct Subscription(Rc<MembershipSubscribers>);

impl Drop for Subscription {
    fn drop(&mut self) {
        self.0.change(|count| count - 1);
    }
}

impl MembershipSubscribers {
    /// Adds a subscription, and returns once `node` has switched to conservative timeouts. The
    /// other members thus learn of the switch before they receive anything from the client.
    pub(super) async fn add(self: &Rc<Self>, node: &NodeHandle) -> Subscription {
        self.change(|count| count + 1);
        let subscription = Subscription(Rc::clone(self));
        // An error means that the node has ended, and then the client's own request fails too.
        let _ = node.set_conservative_timeouts(true).await;
        subscription
    }

    fn change(&self, change: impl FnOnce(usize) -> usize) {
        self.count.update(change);
        self.changed.notify_one();
    }

    /// Waits until there have been subscribers, and then none for [`LINGER`].
    async fn wait_until_all_gone(&self) {
        self.changed.notified().await;
        while timeout(LINGER, self.changed.notified()).await.is_ok() || self.count.get() > 0 {}
    }

    /// Allows fast failure detection again whenever all subscribers have gone. Never returns.
    pub(super) async fn watch(&self, node: &NodeHandle) {
        loop {
            self.wait_until_all_gone().await;
            // This can't undo a new subscription, because that subscriber's request reaches the
            // node after this one.
            let _ = node.set_conservative_timeouts(false).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_restarting_client_leaves_no_gap() {
        let subscribers = MembershipSubscribers::default();
        let mut gone = std::pin::pin!(subscribers.wait_until_all_gone());
        for (count, time) in [
            (1, LINGER * 3),
            (0, LINGER / 2),
            (1, LINGER / 2),
            (0, LINGER / 2),
        ] {
            subscribers.change(|_| count);
            assert!(timeout(time, &mut gone).await.is_err());
        }
        assert!(timeout(LINGER, gone).await.is_ok());
    }
}
