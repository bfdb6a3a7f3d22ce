//! The requests that the program's handles send to the event loop, and the bounded channels that
//! carry them.

use std::sync::Arc;

use bytes::Bytes;
#[cfg(feature = "resources")]
use ringwright_node::unstable::manager::{Change, ChangeError, CibVersion};
use ringwright_node::unstable::{Request, Stack};
use ringwright_totem::group::Part;
use ringwright_totem::{Config, NodeId, Rejected};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

use crate::sessions::{Mailbox, Member, SessionDropped};
use crate::{CoordinationRunner, Counters, KnetTransport, RequestError, Statistics};

/// Maximum number of requests queued for the loop, over all sessions; further senders wait. Each
/// token visit sends the messages queued by then, so a short queue would waste visits on few small
/// messages.
pub(crate) const REQUESTS_MAX: usize = 512;

/// A payload above this length in bytes also needs one of [`LONG_MAX`] permits, so that the queue
/// never holds more than 48 MiB.
pub(crate) const LONG_PAYLOAD: usize = 32 << 10;
/// How many long payloads may be queued at once.
const LONG_MAX: usize = 32;

/// Maximum number of control requests queued for the loop.
const CONTROLS_MAX: usize = 32;

/// A closure to run on the node.
pub(crate) type Query = Box<dyn FnOnce(Option<&Stack>) + Send>;

/// A closure that gets the node and the time.
pub(crate) type Act = Box<dyn FnOnce(&mut ringwright_node::Node, ringwright_totem::Instant) + Send>;

/// Returns true if the condition holds, or if the caller no longer waits for it.
pub(crate) type Condition = Box<dyn FnMut(&Stack) -> bool + Send>;

/// Receives the result of a change.
#[cfg(feature = "resources")]
pub(crate) type ChangeReply = oneshot::Sender<Option<Result<CibVersion, ChangeError>>>;

/// A control request to the event loop. Most are answered at once; a change of the resource
/// configuration is answered once all members have stored it.
pub(crate) enum Control {
    /// Runs a closure on the node; `None` before it has started.
    Query(Query),
    /// Runs a closure that may give the node inputs. It is dropped before the node has started.
    Act(Act),
    /// Checks a condition after every turn until it returns true.
    Until(Condition),
    /// Passes an operator's call to the node; `None` before it has started.
    Call(Request, oneshot::Sender<Option<Result<(), Rejected>>>),
    /// Applies a new configuration after corosync.conf was reloaded.
    Reconfigure(
        Box<Config>,
        Option<Box<KnetTransport>>,
        oneshot::Sender<Result<(), RequestError>>,
    ),
    /// Applies new addresses and keys on a node that keeps its list of nodes itself.
    ReconfigureLinks(Box<KnetTransport>),
    /// Changes the shared configuration; `None` before the node has started.
    #[cfg(feature = "resources")]
    Change(Change, ChangeReply),
    /// Returns the number of datagrams dropped or not sent.
    Counters(oneshot::Sender<Counters>),
    /// Returns what the loop and the socket have measured.
    Statistics(oneshot::Sender<Statistics>),
    /// Sends a peer directory's address lists directly to other nodes, bypassing the ring. They may
    /// be lost.
    Direct(Vec<(NodeId, Bytes)>),
    /// Installs the part of the loop for replicas, leaders and shards.
    Attach(Box<dyn CoordinationRunner>),
    /// Leaves the cluster cleanly.
    Leave,
}

/// A request from a group session. These requests are handled in order, and wait while the node's
/// send queue is full.
#[derive(Debug)]
pub(crate) enum SessionRequest {
    /// Joins a group; answered when the node has accepted it.
    Join {
        /// The process and the group that it joins.
        member: Member,
        /// The queue through which the session will receive its events.
        mailbox: Mailbox,
        /// Receives the node's answer.
        reply: oneshot::Sender<Result<(), Rejected>>,
    },
    /// Leaves the group. With `died`, the other members are told that the process died instead of
    /// leaving.
    Leave { member: Member, died: bool },
    /// Sends to the group.
    Multicast {
        /// The sending process and its group.
        member: Member,
        payload: Payload,
        /// For a long payload, the permit that is released when this request has been handled.
        permit: Option<OwnedSemaphorePermit>,
    },
}

/// A message of a session, or a part of one.
#[derive(Clone, Debug)]
pub(crate) enum Payload {
    /// A complete message.
    Whole(Bytes),
    /// One part of a message that the program sends in parts.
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
    /// Control requests.
    pub(crate) control: mpsc::Receiver<Control>,
    /// Requests from group sessions.
    pub(crate) requests: mpsc::Receiver<SessionRequest>,
    /// Sessions that the program has dropped. The channel is unbounded, but never holds more
    /// entries than there are sessions.
    pub(crate) dropped: mpsc::UnboundedReceiver<SessionDropped>,
}

/// The handles' ends of the channels.
#[derive(Clone, Debug)]
pub(crate) struct Outbox {
    /// Control requests.
    pub(crate) control: mpsc::Sender<Control>,
    /// Requests from group sessions.
    pub(crate) requests: mpsc::Sender<SessionRequest>,
    /// The permits for long payloads.
    pub(crate) long: Arc<Semaphore>,
    /// Sessions that the program has dropped.
    pub(crate) dropped: mpsc::UnboundedSender<SessionDropped>,
}

/// Creates the channels between the handles and the event loop.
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
