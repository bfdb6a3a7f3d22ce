//! The event loop's side of group sessions: delivers each group event to the local sessions in that
//! group.
//!
//! Each session has a bounded queue. A session that doesn't read its events is removed from its
//! group, so that it can't stall the ring or exhaust the memory.

use std::iter::repeat_n;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use ringwright_map::VecMap;
use ringwright_totem::group::{Event, Process, Reason};
use ringwright_totem::{GroupName, NodeId};
use tokio::sync::mpsc;
use tracing::warn;

use crate::Ended;

/// Maximum number of unread events in a session. This is more than the number of short messages
/// that can wait for the token, which the node's thread delivers within milliseconds. Otherwise a
/// sender's own burst would remove it from its group whenever its thread is late.
pub const SESSION_EVENTS_MAX: usize = 1 << 15;

/// Maximum number of unread payload bytes in a session.
pub const SESSION_BYTES_MAX: usize = 16 << 20;

/// Why a session can no longer send or receive.
#[derive(Clone, Debug, thiserror::Error)]
pub enum SessionEnded {
    /// The session left the group.
    #[error("the process left the group")]
    Left,
    /// More than [`SESSION_EVENTS_MAX`] events or [`SESSION_BYTES_MAX`] bytes were unread: it was
    /// removed from the group.
    #[error(
        "the process was removed from the group: more than {SESSION_EVENTS_MAX} events or \
                 {SESSION_BYTES_MAX} bytes were unread"
    )]
    TooSlow,
    /// The node has ended.
    #[error("{0}")]
    Node(Ended),
}

/// A local process in a group.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Member {
    pub(crate) group: GroupName,
    /// The process id within this node.
    pub(crate) pid: u32,
}

/// The notice that the program has dropped a session.
#[derive(Debug)]
pub(crate) struct SessionDropped {
    pub(crate) member: Member,
    /// The session's shared state. Its address distinguishes the session from a later session of
    /// the same process.
    pub(crate) shared: Arc<Shared>,
}

/// A batch of events for a session.
#[derive(Debug, Default)]
pub(crate) struct Delivery {
    /// The events, in the order of delivery.
    pub(crate) events: Vec<Event>,
    /// Payload bytes of all events.
    pub(crate) bytes: usize,
}

/// The loop's end of a session's queue.
#[derive(Clone, Debug)]
pub(crate) struct Mailbox {
    deliveries: mpsc::UnboundedSender<Delivery>,
    shared: Arc<Shared>,
}

/// State shared by both ends of a queue.
#[derive(Debug, Default)]
pub(crate) struct Shared {
    /// The number of events in the queue.
    pub(crate) events: AtomicUsize,
    /// The number of payload bytes in the queue.
    pub(crate) bytes: AtomicUsize,
    /// Why no more events will come.
    pub(crate) ended: OnceLock<SessionEnded>,
    /// True if the session is a proxy for another program: see
    /// [`GroupSession::detach`](crate::GroupSession::detach).
    pub(crate) detached: AtomicBool,
}

/// Creates a bounded queue to a session.
pub(crate) fn mailbox() -> (Mailbox, mpsc::UnboundedReceiver<Delivery>, Arc<Shared>) {
    // The channel itself is unbounded, because `Session::has_capacity` limits what is put into it.
    let (deliveries, receiver) = mpsc::unbounded_channel();
    let shared = Arc::<Shared>::default();
    let mailbox = Mailbox {
        deliveries,
        shared: Arc::clone(&shared),
    };
    (mailbox, receiver, shared)
}

pub(crate) fn payload_len(event: &Event) -> usize {
    match event {
        Event::Message { payload, .. } => payload.len(),
        Event::Membership { .. } => 0,
    }
}

impl Mailbox {
    pub(crate) fn is_closed(&self) -> bool {
        self.deliveries.is_closed()
    }

    fn end(&self, why: SessionEnded) {
        // Keep the first reason.
        let _ = self.shared.ended.set(why);
    }
}

/// The event loop's state for one session.
#[derive(Debug)]
struct Session {
    pid: u32,
    mailbox: Mailbox,
    /// True once the session's own join was delivered: it receives events from then on.
    joined: bool,
    /// Events since the last flush.
    next: Delivery,
}

impl Session {
    /// Returns true if the session has joined and still reads its events. A session that the
    /// program has dropped is removed when its `Dropped` notice arrives.
    fn is_listening(&self) -> bool {
        self.joined && !self.mailbox.is_closed()
    }

    /// Returns true if the session's queue can take the event without exceeding its limits.
    fn has_capacity(&self, event: &Event) -> bool {
        let Shared { events, bytes, .. } = &*self.mailbox.shared;
        events.load(Ordering::Relaxed) + self.next.events.len() < SESSION_EVENTS_MAX
            && bytes.load(Ordering::Relaxed) + self.next.bytes + payload_len(event)
                <= SESSION_BYTES_MAX
    }

    /// Adds an event to the next delivery.
    fn push(&mut self, event: Event) {
        self.next.bytes += payload_len(&event);
        self.next.events.push(event);
    }

    fn flush(&mut self) {
        if self.next.events.is_empty() {
            return;
        }
        // The next delivery is probably as long as this one.
        let events = Vec::with_capacity(self.next.events.len());
        let next = std::mem::replace(&mut self.next, Delivery { events, bytes: 0 });
        let Shared { events, bytes, .. } = &*self.mailbox.shared;
        events.fetch_add(next.events.len(), Ordering::Relaxed);
        bytes.fetch_add(next.bytes, Ordering::Relaxed);
        // Sending fails if the program has dropped the session, whose `Dropped` notice is then on
        // its way.
        let _ = self.mailbox.deliveries.send(next);
    }
}

/// Returns whether the event reports that the process `own` has joined, and whether it reports that
/// this process has left.
fn joins_and_leaves(event: &Event, own: Process) -> (bool, bool) {
    match event {
        Event::Message { .. } => (false, false),
        Event::Membership { joined, left, .. } => {
            let names =
                |list: &[(Process, Reason)]| list.iter().any(|(process, _)| *process == own);
            (names(joined), names(left))
        }
    }
}

/// The local sessions.
#[derive(Debug)]
pub(crate) struct Sessions {
    me: NodeId,
    by_group: VecMap<GroupName, Vec<Session>>,
    /// True if a session has unsent events.
    unflushed: bool,
}

impl Sessions {
    pub(crate) fn new(me: NodeId) -> Self {
        Self {
            me,
            by_group: VecMap::new(),
            unflushed: false,
        }
    }

    /// Adds a session whose join the node has accepted.
    pub(crate) fn insert(&mut self, member: Member, mailbox: Mailbox) {
        self.take(&member, |_| true);
        let session = Session {
            pid: member.pid,
            mailbox,
            joined: false,
            next: Delivery::default(),
        };
        self.by_group.entry(member.group).or_default().push(session);
    }

    /// Removes the session of a member if `is_meant` holds for it.
    fn take(&mut self, member: &Member, is_meant: impl Fn(&Session) -> bool) -> Option<Session> {
        let sessions = self.by_group.get_mut(&member.group)?;
        let index = sessions
            .iter()
            .position(|session| session.pid == member.pid && is_meant(session))?;
        let session = sessions.remove(index);
        if sessions.is_empty() {
            self.by_group.remove(&member.group);
        }
        Some(session)
    }

    /// Adds an event to the next batch of each session in its group. Removes and returns the
    /// sessions whose queue is full.
    pub(crate) fn deliver(&mut self, event: Event) -> Vec<Member> {
        let (Event::Message { group, .. } | Event::Membership { group, .. }) = &event;
        // In the usual case, a message for a single session, the event needn't be copied.
        if matches!(event, Event::Message { .. })
            && let Some([session]) = self.by_group.get_mut(group).map(Vec::as_mut_slice)
            && session.is_listening()
            && session.has_capacity(&event)
        {
            session.push(event);
            self.unflushed = true;
            return Vec::new();
        }
        let group = group.clone();
        let mut unread = Vec::new();
        let mut left = Vec::new();
        let sessions = self
            .by_group
            .get_mut(&group)
            .map_or(&mut [][..], Vec::as_mut_slice);
        let events = repeat_n(event, sessions.len());
        for (session, event) in sessions.iter_mut().zip(events) {
            let (node, pid) = (self.me, session.pid);
            let (joins, leaves) = joins_and_leaves(&event, Process { node, pid });
            // A session's events begin with its own join. Earlier events of the group were ordered
            // before the process became a member.
            session.joined |= joins;
            if !session.is_listening() {
                continue;
            }
            self.unflushed = true;
            let member = || Member {
                group: group.clone(),
                pid,
            };
            if !session.has_capacity(&event) {
                unread.push(member());
                continue;
            }
            session.push(event);
            if leaves {
                left.push(member());
            }
        }
        for member in &left {
            self.end(member, SessionEnded::Left);
        }
        for member in &unread {
            warn!(
                "process {} does not read messages of group {group}: removing it from the group",
                member.pid
            );
            self.end(member, SessionEnded::TooSlow);
        }
        unread
    }

    fn end(&mut self, member: &Member, why: SessionEnded) {
        if let Some(mut session) = self.take(member, |_| true) {
            // The session still gets the events up to its end, such as the membership without it.
            session.flush();
            session.mailbox.end(why);
        }
    }

    /// Sends queued events to the sessions in batches, since sending on a channel costs more than a
    /// small message.
    pub(crate) fn flush(&mut self) {
        if std::mem::take(&mut self.unflushed) {
            self.by_group
                .values_mut()
                .flatten()
                .for_each(Session::flush);
        }
    }

    /// Removes a session that the program has dropped. Returns true if the session still existed.
    pub(crate) fn remove(&mut self, dropped: &SessionDropped) -> bool {
        let is_same = |session: &Session| Arc::ptr_eq(&session.mailbox.shared, &dropped.shared);
        self.take(&dropped.member, is_same).is_some()
    }
}
