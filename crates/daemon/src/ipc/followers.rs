//! Programs that follow the membership. They may fence a node that leaves the ring, so the ring is patient while there are any.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use ringwright::Node;
use tokio::sync::Notify;
use tokio::time::timeout;

/// The ring stays patient for this long after the last follower has gone: it may only be restarting.
const LINGER: Duration = Duration::from_mins(1);

#[derive(Default)]
pub(super) struct Followers {
    count: Cell<usize>,
    /// Notified when a program begins or ceases to follow.
    changed: Notify,
}

/// Counts a program as a follower while it exists.
pub(super) struct Following(Rc<Followers>);

impl Drop for Following {
    fn drop(&mut self) {
        self.0.change(|count| count - 1);
    }
}

impl Followers {
    /// Returns once `node` is patient. The other members learn that before anything that the program sends.
    pub(super) async fn add(self: &Rc<Self>, node: &Node) -> Following {
        self.change(|count| count + 1);
        let following = Following(Rc::clone(self));
        // The program's own request fails too if the node has ended.
        let _ = node.set_followed(true).await;
        following
    }

    fn change(&self, change: impl FnOnce(usize) -> usize) {
        self.count.update(change);
        self.changed.notify_one();
    }

    /// Waits until there were followers, and have been none for [`LINGER`].
    async fn gone(&self) {
        self.changed.notified().await;
        while timeout(LINGER, self.changed.notified()).await.is_ok() || self.count.get() > 0 {}
    }

    /// Lets the ring be fast again whenever the followers have gone.
    pub(super) async fn watch(&self, node: &Node) {
        loop {
            self.gone().await;
            // A program that begins meanwhile makes its request after this one.
            let _ = node.set_followed(false).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_restarting_program_leaves_no_gap() {
        let followers = Followers::default();
        let mut gone = std::pin::pin!(followers.gone());
        for (count, time) in [
            (1, LINGER * 3),
            (0, LINGER / 2),
            (1, LINGER / 2),
            (0, LINGER / 2),
        ] {
            followers.change(|_| count);
            assert!(timeout(time, &mut gone).await.is_err());
        }
        assert!(timeout(LINGER, gone).await.is_ok());
    }
}
