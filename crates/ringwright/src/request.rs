//! Requests from handles to the loop.

use std::sync::Arc;

use bytes::Bytes;
use ringwright_node::group::Part;
#[cfg(feature = "resources")]
use ringwright_node::manager::{Change, ChangeError, CibVersion};
use ringwright_node::{Config, Input, Node, NodeId, Rejected};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

use crate::sessions::{Dropped, Mailbox, Member};
use crate::{Counters, Refused, Statistics};

/// Maximum number of requests queued for the loop, over all sessions; further senders wait. Each token visit sends the messages queued
/// by then, so a short queue would waste visits on few small messages.
pub(crate) const REQUESTS_MAX: usize = 512;

/// Payloads above this length also need one of [`LONG_MAX`] permits, so that the queue holds 48 MiB at most.
pub(crate) const LONG: usize = 32 << 10;
const LONG_MAX: usize = 32;

/// Maximum number of control requests queued for the loop.
const CONTROLS_MAX: usize = 32;

/// A closure to run on the node.
pub(crate) type Query = Box<dyn FnOnce(Option<&Node>) + Send>;

/// Returns true if the condition holds, or if the caller no longer waits for it.
pub(crate) type Until = Box<dyn FnMut(&Node) -> bool + Send>;

/// Receives the result of a change.
#[cfg(feature = "resources")]
pub(crate) type ChangeReply = oneshot::Sender<Option<Result<CibVersion, ChangeError>>>;

/// Control requests, answered at once; changes are answered once stored everywhere.
pub(crate) enum Control {
    /// Runs a closure on the node; `None` before it has started.
    Query(Query),
    /// Checks a condition after every turn until it returns true.
    Until(Until),
    /// Passes an operator's call to the node; `None` before it has started.
    Call(Input, oneshot::Sender<Option<Result<(), Rejected>>>),
    /// Applies a new configuration after corosync.conf was reloaded.
    Reconfigure(Box<Config>, oneshot::Sender<Result<(), Refused>>),
    /// Changes the shared configuration; `None` before the node has started.
    #[cfg(feature = "resources")]
    Change(Change, ChangeReply),
    /// Returns the number of datagrams dropped or not sent.
    Counters(oneshot::Sender<Counters>),
    /// Returns what the loop and the socket have measured.
    Statistics(oneshot::Sender<Statistics>),
    /// Sends datagrams with the members' addresses, past the ring. They may be lost.
    Direct(Vec<(NodeId, Bytes)>),
    /// Passes the contents of the datagrams with addresses that arrive to this listener.
    Listen(mpsc::Sender<Bytes>),
    /// Leaves the cluster cleanly.
    Leave,
}

/// Requests from sessions, handled in order; they wait while the node has no room.
#[derive(Debug)]
pub(crate) enum SessionRequest {
    /// Joins a group; answered when the node has accepted it.
    Join {
        member: Member,
        mailbox: Mailbox,
        reply: oneshot::Sender<Result<(), Rejected>>,
    },
    /// Leaves the group.
    Leave { member: Member, died: bool },
    /// Sends to the group.
    Multicast {
        member: Member,
        payload: Payload,
        /// Makes room for another long payload when dropped.
        permit: Option<OwnedSemaphorePermit>,
    },
}

/// A message of a session, or a part of one.
#[derive(Clone, Debug)]
pub(crate) enum Payload {
    Whole(Bytes),
    Part(Part),
}

impl Payload {
    pub(crate) fn len(&self) -> usize {
        match self {
            Self::Whole(payload) => payload.len(),
            Self::Part(part) => part.payload.len(),
        }
    }
}

/// The loop's ends of the channels.
pub(crate) struct Inbox {
    pub(crate) control: mpsc::Receiver<Control>,
    pub(crate) requests: mpsc::Receiver<SessionRequest>,
    /// Sessions dropped by their owners; at most as many as there are sessions.
    pub(crate) dropped: mpsc::UnboundedReceiver<Dropped>,
}

/// The handles' ends of the channels.
#[derive(Clone, Debug)]
pub(crate) struct Outbox {
    pub(crate) control: mpsc::Sender<Control>,
    pub(crate) requests: mpsc::Sender<SessionRequest>,
    pub(crate) long: Arc<Semaphore>,
    pub(crate) dropped: mpsc::UnboundedSender<Dropped>,
}

pub(crate) fn channels() -> (Outbox, Inbox) {
    let (control, control_of_loop) = mpsc::channel(CONTROLS_MAX);
    let (requests, requests_of_loop) = mpsc::channel(REQUESTS_MAX);
    let (dropped, dropped_of_loop) = mpsc::unbounded_channel();
    let outbox = Outbox {
        control,
        requests,
        long: Arc::new(Semaphore::new(LONG_MAX)),
        dropped,
    };
    let inbox = Inbox {
        control: control_of_loop,
        requests: requests_of_loop,
        dropped: dropped_of_loop,
    };
    (outbox, inbox)
}
