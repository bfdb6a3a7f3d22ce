//! The program's handle for a process group (corosync's CPG): [`GroupSession`] receives the group's
//! messages and membership changes, and [`GroupSender`] sends.
//!
//! The event loop's side of each session is in the module `sessions`.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use ringwright_totem::group::{Event, Part, Process};
use ringwright_totem::{GroupName, PAYLOAD_MAX};
use tokio::sync::{OwnedSemaphorePermit, mpsc};
use tokio::task::coop::consume_budget;

use crate::NodeHandle;
use crate::request::{LONG_PAYLOAD, Payload, SessionRequest};
use crate::sessions::{Delivery, Member, SessionDropped, SessionEnded, Shared};

/// Why a message was not sent.
#[derive(Clone, Debug, thiserror::Error)]
pub enum SendError {
    /// The message is longer than [`PAYLOAD_MAX`]. The session continues.
    #[error("a payload of {len} bytes, more than {PAYLOAD_MAX}")]
    TooLong {
        /// Length in bytes.
        len: usize,
    },
    /// The session has ended.
    #[error("{0}")]
    Ended(SessionEnded),
}

/// The sending half of a session; clones send to the same group as the same process.
#[derive(Clone, Debug)]
pub struct GroupSender {
    /// The node, which keeps running while this handle exists.
    node: NodeHandle,
    member: Member,
    /// The state shared with the event loop, which says whether the session has ended.
    shared: Arc<Shared>,
}

impl GroupSender {
    /// Sends a message to the group, including this process.
    ///
    /// Waits while the node's queue of messages for the token is full, so that senders run at the
    /// speed of the ring. `Ok` means that the node has accepted the message; it is delivered, in
    /// sending order, unless the node dies first.
    ///
    /// Once [`GroupSession::recv`] returns the message, every member that stays in a ring with this
    /// node delivers it at the same position in the order. That isn't a guarantee for all nodes: if
    /// the network is partitioned at that moment, only one side may ever receive it. Before relying
    /// on it, wait for the next membership or for answers from a quorum.
    ///
    /// # Errors
    ///
    /// [`SendError::TooLong`] if the message is longer than [`PAYLOAD_MAX`]; [`SendError::Ended`]
    /// if the session has ended.
    pub async fn send(&self, payload: impl Into<Bytes>) -> Result<(), SendError> {
        // Yield to other tasks now and then, because the fast path below never waits.
        consume_budget().await;
        match self.try_send(Payload::Whole(payload.into()))? {
            None => Ok(()),
            // Boxed, so that the future of the usual case is small.
            Some(payload) => Box::pin(self.wait_and_send(payload)).await,
        }
    }

    /// Sends one part of a long message. Sessions receive reassembled messages of up to 16 MiB. The
    /// remaining parts must follow without another message of this process in between.
    ///
    /// # Errors
    ///
    /// As [`GroupSender::send`].
    pub async fn send_part(&self, part: Part) -> Result<(), SendError> {
        consume_budget().await;
        match self.try_send(Payload::Part(part))? {
            None => Ok(()),
            Some(payload) => self.wait_and_send(payload).await,
        }
    }

    /// Queues the payload if that is possible without waiting. Otherwise returns the payload.
    #[inline]
    fn try_send(&self, payload: Payload) -> Result<Option<Payload>, SendError> {
        if payload.len() > PAYLOAD_MAX {
            return Err(SendError::TooLong { len: payload.len() });
        }
        if let Some(ended) = self.shared.ended.get() {
            return Err(SendError::Ended(ended.clone()));
        }
        // A long payload also needs a permit, which bounds the bytes in the queue, so it always
        // takes the slow path.
        if payload.len() <= LONG_PAYLOAD
            && let Ok(slot) = self.node.outbox.requests.try_reserve()
        {
            slot.send(self.multicast(payload, None));
            return Ok(None);
        }
        Ok(Some(payload))
    }

    async fn wait_and_send(&self, payload: Payload) -> Result<(), SendError> {
        let permit = if payload.len() > LONG_PAYLOAD {
            let long = Arc::clone(&self.node.outbox.long);
            // The semaphore is never closed.
            long.acquire_owned().await.ok()
        } else {
            None
        };
        let request = self.multicast(payload, permit);
        self.request(request).await.map_err(SendError::Ended)
    }

    fn multicast(&self, payload: Payload, permit: Option<OwnedSemaphorePermit>) -> SessionRequest {
        SessionRequest::Multicast {
            member: self.member.clone(),
            payload,
            permit,
        }
    }

    async fn request(&self, request: SessionRequest) -> Result<(), SessionEnded> {
        let sent = self.node.outbox.requests.send(request).await;
        match sent {
            Ok(()) => Ok(()),
            Err(_) => Err(SessionEnded::Node(self.node.ended().await)),
        }
    }
}

/// A local process in a group. It sends messages to the group, and receives the group's events in
/// the same order as every other member.
///
/// Dropping it leaves the group. The node keeps running as long as there is a session.
#[derive(Debug)]
pub struct GroupSession {
    sender: GroupSender,
    /// The batches of events from the event loop.
    deliveries: mpsc::UnboundedReceiver<Delivery>,
    /// The events of the last batch that haven't been returned yet.
    events: VecDeque<Event>,
    /// This process's id in the group.
    process: Process,
}

impl GroupSession {
    pub(crate) fn new(
        node: NodeHandle,
        process: Process,
        member: Member,
        deliveries: mpsc::UnboundedReceiver<Delivery>,
        shared: Arc<Shared>,
    ) -> Self {
        let sender = GroupSender {
            node,
            member,
            shared,
        };
        Self {
            sender,
            deliveries,
            events: VecDeque::new(),
            process,
        }
    }

    /// Returns the group.
    #[must_use]
    pub fn group(&self) -> &GroupName {
        &self.sender.member.group
    }

    /// Returns this process's id in the group.
    #[must_use]
    pub fn process(&self) -> Process {
        self.process
    }

    /// Returns the sending half.
    #[must_use]
    pub fn sender(&self) -> &GroupSender {
        &self.sender
    }

    /// Sends a message to the group: see [`GroupSender::send`].
    ///
    /// # Errors
    ///
    /// As [`GroupSender::send`].
    pub async fn send(&self, payload: impl Into<Bytes>) -> Result<(), SendError> {
        self.sender.send(payload).await
    }

    /// Receives the next event. The first is the membership that includes this process. Cancel
    /// safe.
    ///
    /// # Errors
    ///
    /// Fails once the session has ended and all its events have been received. The error says why
    /// it ended.
    pub async fn recv(&mut self) -> Result<Event, SessionEnded> {
        loop {
            if let Some(event) = self.events.pop_front() {
                return Ok(event);
            }
            // `recv` returns nothing once the task has used up tokio's budget for this poll, which
            // a task that also sends does all the time. Its events would pile up until the session
            // is removed from the group. `try_recv` needs no budget.
            let delivery = match self.deliveries.try_recv() {
                Ok(delivery) => Some(delivery),
                Err(_) => self.deliveries.recv().await,
            };
            let Some(Delivery { events, bytes }) = delivery else {
                break;
            };
            let shared = &self.sender.shared;
            shared.events.fetch_sub(events.len(), Ordering::Relaxed);
            shared.bytes.fetch_sub(bytes, Ordering::Relaxed);
            self.events = events.into();
        }
        match self.sender.shared.ended.get() {
            Some(ended) => Err(ended.clone()),
            None => Err(SessionEnded::Node(self.sender.node.ended().await)),
        }
    }

    /// Makes this session a proxy for another program, which gets its events
    /// from [`NodeHandle::feed`]: this session no longer receives events, and dropping it reports
    /// to the other members that the process died.
    pub fn detach(&mut self) {
        self.deliveries.close();
        self.sender.shared.detached.store(true, Ordering::Relaxed);
    }

    /// Leaves the group. Events continue until [`SessionEnded::Left`]; the last one is the
    /// membership without this process.
    ///
    /// # Errors
    ///
    /// Fails if the node has ended.
    pub async fn leave(&self) -> Result<(), SessionEnded> {
        let member = self.sender.member.clone();
        let request = SessionRequest::Leave {
            member,
            died: false,
        };
        self.sender.request(request).await
    }
}

impl Drop for GroupSession {
    fn drop(&mut self) {
        // If the loop is gone, there is nothing to notify.
        let GroupSender {
            node,
            member,
            shared,
        } = &self.sender;
        let dropped = SessionDropped {
            member: member.clone(),
            shared: Arc::clone(shared),
        };
        let _ = node.outbox.dropped.send(dropped);
    }
}
