//! Reports from a simulated host to the world.

use std::sync::mpsc;

use ringwright::NodeEvent;
use ringwright_node::manager::Ticket;
use ringwright_node::{Instant, NodeId};
use tokio::sync::oneshot;

use crate::history::{Incarnation, MessageId};
use crate::host::{Exit, Kernel};
use crate::world::Status;

/// A system call, with the true time.
pub(super) type Call = Box<dyn FnOnce(&mut Kernel, Instant) + Send>;

pub(super) enum HostReport {
    Event(Box<NodeEvent>),
    Sent(MessageId),
    Status(Box<Status>),
    Ended(Exit),
    Left,
    Call(Call),
    /// A request to another host to release its leases. The answer is the time at which its proof arrives.
    Revoke(NodeId, Ticket, oneshot::Sender<Instant>),
}

#[derive(Clone)]
pub(super) struct Reporter {
    /// The process that reports.
    pub(super) life: Incarnation,
    /// Leads to the world, which reads it after each tick.
    pub(super) channel: mpsc::Sender<(Incarnation, HostReport)>,
}

impl Reporter {
    pub(super) fn send(&self, report: HostReport) {
        // The receiver may already be dropped at the end of a test.
        let _ = self.channel.send((self.life, report));
    }
}
