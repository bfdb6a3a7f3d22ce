//! Events for a program.

use std::cell::{Cell, RefCell};
use std::convert::Infallible;
use std::io;
use std::time::Duration;

use ringwright_ipc::{Events, Message};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

/// Shortest and longest pause between attempts to send to a program whose ring is full, since programs don't signal reads.
const PAUSES: (Duration, Duration) = (Duration::from_millis(1), Duration::from_millis(10));

/// Time for which the requests of a program that reads no events are delayed. Many read nothing while they send, or while they repeat a
/// call that found the queue of requests full.
const STALL_MAX: Duration = Duration::from_millis(20);

/// Queues events for a program and sends them.
#[derive(Debug)]
pub(super) struct Outbox {
    events: RefCell<Events>,
    has_events: Notify,
    /// The number of times that events were sent.
    sent: Cell<u64>,
    /// True if the program has read no event for [`STALL_MAX`], and none since.
    is_stalled: Cell<bool>,
    /// Why the connection must end. The program has missed an event, so it gets no later one.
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

    /// Sends an event at once if there is room, before its cause is acknowledged.
    pub(super) fn send(&self, event: Message) {
        self.push(event);
        // If the program has disconnected, its own task notices.
        let _ = self.flush();
    }

    /// Queues an event, to be sent with others. If too many are queued, [`Outbox::run`] ends the connection.
    pub(super) fn push(&self, event: Message) {
        if self.closed.get().is_none() && self.events.borrow_mut().push(event).is_err() {
            self.closed.set(Some("it doesn't read its events"));
        }
        self.has_events.notify_one();
    }

    /// Ends the connection, as events were lost before they came here.
    pub(super) fn close(&self) {
        self.closed
            .set(Some("the daemon has lost some of its events"));
        self.has_events.notify_one();
    }

    /// Sends queued events while there is room; returns true if none is left.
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

    /// Returns true if the program has many unread events.
    fn is_behind(&self) -> bool {
        self.events.borrow().is_behind()
    }

    /// Lets a program that is far behind read an event for each message, as long as it reads any: one that sends faster than it reads
    /// would lose its connection. Waiting for more is in vain, as it may read nothing until its next message is taken.
    pub(super) async fn wait_for_reader(&self) {
        if !self.is_behind() || self.is_stalled.get() {
            return;
        }
        let (before, end) = (self.sent.get(), Instant::now() + STALL_MAX);
        // If the program has disconnected, its own task notices.
        while self.flush().is_ok() && self.sent.get() == before {
            if Instant::now() >= end {
                return self.is_stalled.set(true);
            }
            sleep(PAUSES.0).await;
        }
    }

    /// Sends events until the program disconnects or is too slow.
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
