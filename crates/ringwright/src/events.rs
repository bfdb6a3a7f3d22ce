//! [`Events`], the reader of a node's rings, members and placement.

use ringwright_node::Event;
use ringwright_runtime::{History, watch};

use crate::node::Node;

/// Reads a node's events in order; see [`Node::events`]. A slow reader delays nothing, and doesn't
/// keep the node running.
#[derive(Clone, Debug)]
pub struct Events {
    history: watch::Receiver<History>,
    /// The number of the next event, counted from the node's start.
    next: u64,
}

/// Why [`Events::recv`] has no event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum EventsError {
    /// The reader was too slow, and has missed this many events. The next call returns the oldest
    /// event that the node still has.
    #[error("the reader was too slow, and has missed {0} events")]
    Lagged(u64),
    /// The node has ended, and the reader has had all its events. [`Node::ended`] has the reason.
    #[error("the node has ended")]
    Ended,
}

impl Node {
    /// Returns a reader of each new ring, and of each change of the members and of the placement.
    /// The node keeps its latest 256 events, and the reader begins with the oldest of them, so a
    /// program that calls this after the start misses nothing.
    ///
    /// ```no_run
    /// use ringwright::{Event, LeaveReason};
    ///
    /// # async fn run(node: ringwright::Node) -> Result<(), ringwright::EventsError> {
    /// let mut events = node.events();
    /// loop {
    ///     let Event::Ring(ring) = events.recv().await? else { continue };
    ///     println!("ring {} has {} members", ring.id, ring.members.len());
    ///     for (node, reason) in ring.left {
    ///         if reason != LeaveReason::Shutdown {
    ///             println!("node {node} {reason}");
    ///         }
    ///     }
    /// }
    /// # }
    /// ```
    ///
    /// The events of a group go to its [session](Node::join_group) instead. The reader also gets
    /// [diagnostics](crate::Diagnostic), except the kinds `Progress` and `Dropped`, which only go
    /// to `tracing`.
    #[must_use]
    pub fn events(&self) -> Events {
        let history = self.runtime.news().history.clone();
        let next = history.borrow().forgotten;
        Events { history, next }
    }
}

impl Events {
    /// Goes on with the event that follows this many events since the node's start.
    pub(crate) fn skip_to(&mut self, count: u64) {
        self.next = count;
    }

    /// Waits for the next event. Cancel safe.
    ///
    /// # Errors
    /// If the reader is more than 256 events behind, or the node has ended.
    pub async fn recv(&mut self) -> Result<Event, EventsError> {
        let has_next = |history: &History| self.next < history.count();
        let history = self
            .history
            .wait_for(has_next)
            .await
            .map_err(|_| EventsError::Ended)?;
        let Some(index) = self.next.checked_sub(history.forgotten) else {
            let missed = history.forgotten - std::mem::replace(&mut self.next, history.forgotten);
            return Err(EventsError::Lagged(missed));
        };
        self.next += 1;
        #[expect(
            clippy::cast_possible_truncation,
            reason = "the history has 256 events"
        )]
        Ok(history.events[index as usize].clone())
    }
}
