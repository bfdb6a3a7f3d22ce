//! Broadcasts a node's events to any number of readers in the program, all in the same order.
//!
//! The event loop writes to the [`Feed`], and [`NodeHandle::feed`](crate::NodeHandle::feed) and
//! [`NodeHandle::events`](crate::NodeHandle::events) create [`Reader`]s.

use std::fmt;

#[cfg(feature = "resources")]
use ringwright_node::unstable::manager;
use ringwright_totem::{Event, group};
use tokio::sync::broadcast;
use tokio::sync::broadcast::error::{RecvError, TryRecvError};

/// Number of events that a reader can fall behind before it misses the oldest.
const LAG_MAX: usize = 4096;

/// An event at a node. All readers see the same order.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum NodeEvent {
    /// A change of the ring, its quorum or its services.
    Node(Event),
    /// A message or a membership of any process group.
    Group(group::Event),
    /// A resource event.
    #[cfg(feature = "resources")]
    Resource(manager::Event),
}

/// The event loop's end of the feed.
#[derive(Clone, Debug)]
pub(crate) struct Feed {
    whole: broadcast::Sender<NodeEvent>,
    /// The channel with all events except those of process groups, whose many messages would make a
    /// slow reader miss the rare other events.
    events: broadcast::Sender<NodeEvent>,
}

/// Creates readers. It holds weak senders, so that the feed closes when the event loop ends,
/// however many handles exist.
#[derive(Clone, Debug)]
pub(crate) struct Source {
    whole: broadcast::WeakSender<NodeEvent>,
    events: broadcast::WeakSender<NodeEvent>,
}

/// Reads a node's events, or one kind of them, from the moment the reader was created.
pub struct Reader<T> {
    feed: broadcast::Receiver<NodeEvent>,
    /// Converts an event to this reader's type, or returns `None` to skip it.
    pick: fn(NodeEvent) -> Option<T>,
}

impl<T> fmt::Debug for Reader<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reader").finish_non_exhaustive()
    }
}

impl<T> Reader<T> {
    /// Returns the next event of this reader's kind. Cancel safe.
    ///
    /// # Errors
    /// `Lagged` with a number if the reader was more than 4096 events behind and missed the oldest;
    /// `Closed` once the node has ended.
    pub async fn recv(&mut self) -> Result<T, RecvError> {
        loop {
            if let Some(picked) = (self.pick)(self.feed.recv().await?) {
                return Ok(picked);
            }
        }
    }

    /// Returns the next event, or `None` if there is none yet.
    ///
    /// # Errors
    /// As [`Reader::recv`].
    pub fn try_recv(&mut self) -> Result<Option<T>, RecvError> {
        loop {
            let event = match self.feed.try_recv() {
                Ok(event) => event,
                Err(TryRecvError::Empty) => return Ok(None),
                Err(TryRecvError::Closed) => return Err(RecvError::Closed),
                Err(TryRecvError::Lagged(count)) => return Err(RecvError::Lagged(count)),
            };
            if let Some(picked) = (self.pick)(event) {
                return Ok(Some(picked));
            }
        }
    }
}

impl<T> Reader<T> {
    /// Waits for an event and appends it to `events`, followed by any others that are available,
    /// until `events` has `max` entries. Cancel safe.
    ///
    /// # Errors
    ///
    /// As [`Reader::recv`]. `events` then holds the events before the gap.
    pub async fn recv_many(&mut self, events: &mut Vec<T>, max: usize) -> Result<(), RecvError> {
        events.push(self.recv().await?);
        while events.len() < max
            && let Some(event) = self.try_recv()?
        {
            events.push(event);
        }
        Ok(())
    }
}

impl Feed {
    pub(crate) fn new() -> Self {
        Self {
            whole: broadcast::channel(LAG_MAX).0,
            events: broadcast::channel(LAG_MAX).0,
        }
    }

    pub(crate) fn source(&self) -> Source {
        Source {
            whole: self.whole.downgrade(),
            events: self.events.downgrade(),
        }
    }

    pub(crate) fn send(&self, event: NodeEvent) {
        if self.whole.receiver_count() > 0 {
            // The last reader may be dropped meanwhile.
            let _ = self.whole.send(event.clone());
        }
        // There may be no readers.
        let _ = self.events.send(event);
    }

    pub(crate) fn send_group(&self, event: &group::Event) {
        // Most programs have no reader of all events, and then no message needs to be cloned.
        if self.whole.receiver_count() > 0 {
            let _ = self.whole.send(NodeEvent::Group(event.clone()));
        }
    }
}

impl Source {
    /// Returns a reader of all events.
    pub(crate) fn all_events(&self) -> Reader<NodeEvent> {
        read(&self.whole, Some)
    }

    /// Returns a reader of the events that `pick` selects. It never sees the events of process
    /// groups.
    pub(crate) fn selected_events<T>(&self, pick: fn(NodeEvent) -> Option<T>) -> Reader<T> {
        read(&self.events, pick)
    }
}

fn read<T>(feed: &broadcast::WeakSender<NodeEvent>, pick: fn(NodeEvent) -> Option<T>) -> Reader<T> {
    let feed = match feed.upgrade() {
        Some(sender) => sender.subscribe(),
        // The node has ended: return a closed channel.
        None => broadcast::channel(1).1,
    };
    Reader { feed, pick }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn votes(count: u32) -> NodeEvent {
        NodeEvent::Node(Event::ExpectedVotes(count))
    }

    #[tokio::test]
    async fn batches_have_all_events_in_order() {
        let feed = Feed::new();
        let mut reader = feed.source().all_events();
        (0..1000).for_each(|count| feed.send(votes(count)));
        let mut seen = Vec::new();
        while seen.len() < 1000 {
            let mut batch = Vec::new();
            reader.recv_many(&mut batch, 256).await.unwrap();
            assert!(batch.len() <= 256);
            seen.extend(batch);
        }
        for (count, event) in (0..).zip(seen) {
            assert!(matches!(event, NodeEvent::Node(Event::ExpectedVotes(seen)) if seen == count));
        }
    }
}
