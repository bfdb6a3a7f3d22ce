//! The messages from the tasks inside a turmoil host to the engine outside it. The engine reads them after each tick, and records them in
//! the history or acts on them.

use std::sync::mpsc;

use ringwright_node::unstable::manager::RevocationNonce;
use ringwright_runtime::NodeEvent;
use ringwright_step::history::{Incarnation, MessageId};
use ringwright_step::host::{Exit, Kernel};
use ringwright_step::world::Status;
use ringwright_totem::{Instant, NodeId};
use tokio::sync::oneshot;

/// A function that the engine runs on the machine's kernel, with the true time.
pub(super) type Call = Box<dyn FnOnce(&mut Kernel, Instant) + Send>;

/// A message from a host to the engine.
pub(super) enum HostReport {
    /// The node has emitted an event.
    Event(Box<NodeEvent>),
    /// A client process has sent this message.
    Sent(MessageId),
    /// The node's status has changed.
    Status(Box<Status>),
    /// The daemon has exited by itself.
    Ended(Exit),
    /// The node has left gracefully.
    Left,
    /// The resource manager wants to act on the machine's kernel.
    Call(Call),
    /// A request to another host to release its leases. The answer is the time at which the confirmation arrives.
    Revoke(NodeId, RevocationNonce, oneshot::Sender<Instant>),
}

/// The sending end of the reports of one process.
#[derive(Clone)]
pub(super) struct Reporter {
    /// The process that reports.
    pub(super) incarnation: Incarnation,
    /// The channel to the engine, which reads it after each tick.
    pub(super) channel: mpsc::Sender<(Incarnation, HostReport)>,
}

impl Reporter {
    pub(super) fn send(&self, report: HostReport) {
        // The receiver may already be dropped at the end of a test.
        let _ = self.channel.send((self.incarnation, report));
    }
}
