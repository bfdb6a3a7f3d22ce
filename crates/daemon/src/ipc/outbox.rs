//! The queue of events for one client.
//!
//! The node can't wait for a slow client, so events that don't fit into the client's buffer are
//! queued here. A client that falls too far behind is disconnected.

use std::cell::{Cell, RefCell};
use std::convert::Infallible;
use std::io;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

use crate::libqb::{Events, Message};

/// The shortest and the longest pause between attempts to send to a client whose ring buffer is
/// full. Polling is necessary, because clients don't signal that they have read.
const PAUSES: (Duration, Duration) = (Duration::from_millis(1), Duration::from_millis(10));

/// The longest delay of a message from a client that reads no events. Many clients read nothing
/// while they send, or while they retry a call that found the request queue full.
const STALL_MAX: Duration = Duration::from_millis(20);

/// Queues the events for one client, and sends them.
#[derive(Debug)]
pub(super) struct Outbox {
    /// The client's event channel, with the events that are waiting for it.
    events: RefCell<Events>,
    /// Wakes [`Outbox::run`] when an event has been queued or the connection must end.
    has_events: Notify,
    /// The number of flushes that have sent at least one event. A change shows that the client is
    /// reading.
    sent: Cell<u64>,
    /// True if the client has read no event for [`STALL_MAX`], and none since.
    is_stalled: Cell<bool>,
    /// If set, the reason why the connection must end. The client has missed an event, so it must
    /// not get any later one.
    closed: Cell<Option<&'static str>>,
}

impl Outbox {
    pub(super) fn new(events: Events) -> Self {
        Self {
            events: RefCell::new(events),
            has_events: Notify::new(),
            sent: Cell::new(0),
            is_stalled: Cell::new(false),
            closed: Cell::new(None),
        }
    }

    /// Sends an event at once if it fits, so that the client has it before the response to the
    /// request that caused it.
    pub(super) fn send(&self, event: Message) {
        self.push(event);
        // If the client has disconnected, its own task notices.
        let _ = self.flush();
    }

    /// Queues an event, to be sent with others. If too many are queued, [`Outbox::run`] ends the
    /// connection.
    pub(super) fn push(&self, event: Message) {
        if self.closed.get().is_none() && self.events.borrow_mut().push(event).is_err() {
            self.closed.set(Some("it doesn't read its events"));
        }
        self.has_events.notify_one();
    }

    /// Ends the connection, because the daemon has lost events that were meant for the client.
    pub(super) fn close(&self) {
        self.closed
            .set(Some("the daemon has lost some of its events"));
        self.has_events.notify_one();
    }

    /// Sends as many queued events as fit. Returns true if none is left.
    pub(super) fn flush(&self) -> io::Result<bool> {
        let mut events = self.events.borrow_mut();
        let before = events.waiting();
        let flushed = events.flush();
        if events.waiting() < before {
            self.is_stalled.set(false);
            self.sent.update(|count| count + 1);
        }
        flushed
    }

    /// Returns true if the client has many unread events.
    fn is_behind(&self) -> bool {
        self.events.borrow().is_behind()
    }

    /// Backpressure for a client that sends faster than it reads, and would eventually be
    /// disconnected.
    ///
    /// If the client is far behind, this waits until it has read one more event, but at most
    /// [`STALL_MAX`]. Waiting for more could deadlock, because the client may read nothing until
    /// its next message has been accepted.
    pub(super) async fn wait_for_reader(&self) {
        if !self.is_behind() || self.is_stalled.get() {
            return;
        }
        let (before, end) = (self.sent.get(), Instant::now() + STALL_MAX);
        // If the client has disconnected, its own task notices.
        while self.flush().is_ok() && self.sent.get() == before {
            if Instant::now() >= end {
                return self.is_stalled.set(true);
            }
            sleep(PAUSES.0).await;
        }
    }

    /// Sends events until the client disconnects or falls too far behind.
    pub(super) async fn run(&self) -> io::Result<Infallible> {
        loop {
            self.has_events.notified().await;
            let (mut pause, mut before) = (PAUSES.0, u64::MAX);
            while !self.flush()? && self.closed.get().is_none() {
                let blocked = self.events.borrow().blocked();
                if let Some(blocked) = blocked {
                    tokio::select! {
                        writable = blocked.writable() => writable?,
                        // The queue may have overflowed.
                        () = self.has_events.notified() => {}
                    }
                    continue;
                }
                let is_reading = self.sent.get() != std::mem::replace(&mut before, self.sent.get());
                pause = if is_reading {
                    PAUSES.0
                } else {
                    (pause * 2).min(PAUSES.1)
                };
                sleep(pause).await;
            }
            if let Some(why) = self.closed.get() {
                return Err(io::Error::new(io::ErrorKind::QuotaExceeded, why));
            }
        }
    }
}
