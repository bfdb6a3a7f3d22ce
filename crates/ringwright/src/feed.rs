//! The ordered feed of all of a node's events.

use std::fmt;

#[cfg(feature = "resources")]
use ringwright_node::manager;
use ringwright_node::{Event, group};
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

/// The loop's end of the feed.
#[derive(Clone, Debug)]
pub(crate) struct Feed {
    whole: broadcast::Sender<NodeEvent>,
    /// The same without process groups, whose messages would make slow readers miss rare events.
    events: broadcast::Sender<NodeEvent>,
}

/// Creates readers. The feed ends with its loop, however many handles there are.
#[derive(Clone, Debug)]
pub(crate) struct Source {
    whole: broadcast::WeakSender<NodeEvent>,
    events: broadcast::WeakSender<NodeEvent>,
}

/// Reads the feed, or one kind of events in it, from the reader's creation on.
pub struct Reader<T> {
    feed: broadcast::Receiver<NodeEvent>,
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
    /// `Lagged` with a number if the reader was more than 4096 events behind and missed the oldest; `Closed` once the node has
    /// ended.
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
    /// Waits for an event, and appends it and those available by then to `events`, until that holds `max`. Cancel safe.
    ///
    /// # Errors
    /// As [`Reader::recv`]. `events` then holds those before the missed ones.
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
        if self.whole.receiver_count() > 0 {
            let _ = self.whole.send(NodeEvent::Group(event.clone()));
        }
    }
}

impl Source {
    /// Returns a reader of all events.
    pub(crate) fn whole(&self) -> Reader<NodeEvent> {
        read(&self.whole, Some)
    }

    /// Returns a reader of the events that `pick` selects, which can't be those of process groups.
    pub(crate) fn events<T>(&self, pick: fn(NodeEvent) -> Option<T>) -> Reader<T> {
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
        let mut reader = feed.source().whole();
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
