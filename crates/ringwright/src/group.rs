//! Process groups (corosync's CPG): messages that all members receive in the same order.
//! [`Node::builder`] has an example.

use bytes::Bytes;
#[doc(inline)]
pub use ringwright_node::group::{Event, Process};
use ringwright_node::unstable::{group_events, group_process};
use ringwright_runtime::{GroupSender, GroupSession, RequestError, SendError, SessionEnded};
use ringwright_totem::{self as totem, Rejected};

use crate::{Ended, Node};

/// Why [`Node::join_group`] has failed. The node hasn't joined.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum JoinError {
    /// The group's name has more than 128 bytes.
    #[error("the group's name is longer than 128 bytes")]
    NameTooLong,
    /// The node has 4096 sessions and replicas already.
    #[error("a node has at most 4096 sessions and replicas")]
    TooManyGroups,
    /// The node has ended.
    #[error("{0}")]
    Ended(Ended),
}

/// Why a [`Session`] can't send or receive.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum GroupError {
    /// The message has this many bytes, which is more than 1 MiB. It wasn't sent, and the session
    /// continues.
    #[error("the message has {0} bytes, and at most 1 MiB is possible")]
    TooLong(usize),
    /// The session has left the group.
    #[error("{}", SessionEnded::Left)]
    Left,
    /// More than 32,768 events or 16 MiB were unread, so the session was removed from the group.
    #[error("{}", SessionEnded::TooSlow)]
    TooSlow,
    /// The node has ended.
    #[error("{0}")]
    Ended(Ended),
}

impl GroupError {
    fn of_session(ended: SessionEnded) -> Self {
        match ended {
            SessionEnded::Left => Self::Left,
            SessionEnded::TooSlow => Self::TooSlow,
            SessionEnded::Node(why) => Self::Ended(Ended::of_node(why)),
        }
    }
}

/// The sending half of a [`Session`]. Clones send to the same group, as the same process.
#[derive(Clone, Debug)]
pub struct Sender {
    /// The way to the event loop.
    inner: GroupSender,
    /// Keeps the node looking for its peers.
    _node: Node,
}

impl Sender {
    /// Sends a message to the group, including this process.
    ///
    /// Waits while the node's queue of messages for the token is full, so that senders run at the
    /// speed of the ring. `Ok` means that the node has accepted the message; it is delivered, in
    /// sending order, unless the node dies first.
    ///
    /// Once [`Session::recv`] returns the message, every member that stays in a ring with this node
    /// delivers it at the same position in the order. That isn't a guarantee for all nodes: if the
    /// network is partitioned at that moment, only one side may ever receive it. Before relying on
    /// it, wait for the next membership or for answers from a quorum.
    ///
    /// Keep receiving while you send. The session's own messages count towards the limits of
    /// [`GroupError::TooSlow`], and the node accepts more than 16 MiB of long messages before this
    /// call waits.
    ///
    /// # Errors
    /// [`GroupError::TooLong`], or the reason why the session has ended.
    pub async fn send(&self, payload: impl Into<Bytes>) -> Result<(), GroupError> {
        self.inner.send(payload).await.map_err(|error| match error {
            SendError::TooLong { len } => GroupError::TooLong(len),
            SendError::Ended(ended) => GroupError::of_session(ended),
        })
    }
}

/// A member of a process group; see [`Node::join_group`]. Dropping it leaves the group. The node
/// keeps running as long as it has a session.
#[derive(Debug)]
pub struct Session {
    /// The events from the event loop.
    inner: GroupSession,
    sender: Sender,
    /// The joins of a change whose departures have already been returned.
    pending: Option<Event>,
}

impl Session {
    /// Returns this member's id in the group.
    #[must_use]
    pub fn process(&self) -> Process {
        group_process(self.inner.process())
    }

    /// Returns the sending half.
    #[must_use]
    pub fn sender(&self) -> &Sender {
        &self.sender
    }

    /// Sends a message to the group; see [`Sender::send`].
    ///
    /// # Errors
    /// As [`Sender::send`].
    pub async fn send(&self, payload: impl Into<Bytes>) -> Result<(), GroupError> {
        self.sender.send(payload).await
    }

    /// Receives the next event. The first event is the membership that includes this process.
    /// Cancel safe.
    ///
    /// # Errors
    /// Fails once the session has ended and all its events have been received. The error says why
    /// it ended.
    pub async fn recv(&mut self) -> Result<Event, GroupError> {
        if let Some(event) = self.pending.take() {
            return Ok(event);
        }
        let received = self.inner.recv().await.map_err(GroupError::of_session)?;
        let (first, second) = group_events(received);
        self.pending = second;
        Ok(first)
    }

    /// Leaves the group. Events continue until [`GroupError::Left`]; the last event is the
    /// membership without this process.
    ///
    /// # Errors
    /// [`GroupError::Ended`] if the node has ended.
    pub async fn leave(&self) -> Result<(), GroupError> {
        self.inner.leave().await.map_err(GroupError::of_session)
    }
}

impl Node {
    /// Joins the process group with this name as a new member. If the future is dropped, the member
    /// leaves the group again.
    ///
    /// # Errors
    /// If the name is too long, the node has too many sessions, or the node has ended.
    pub async fn join_group(&self, group: &str) -> Result<Session, JoinError> {
        let inner = self
            .runtime
            .join_group(group)
            .await
            .map_err(|error| match error {
                RequestError::GroupName => JoinError::NameTooLong,
                RequestError::Rejected(Rejected::Join(totem::group::JoinError::TooMany)) => {
                    JoinError::TooManyGroups
                }
                other => JoinError::Ended(Ended::of_request(other)),
            })?;
        let sender = Sender {
            inner: inner.sender().clone(),
            _node: self.clone(),
        };
        Ok(Session {
            inner,
            sender,
            pending: None,
        })
    }
}
