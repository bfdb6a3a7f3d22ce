//! Replaces this node's [`Ticket`], and keeps those of the others.
//!
//! A kernel can only compare a request with what it was told, and write a fixed proof into its answer. Both travel in clear. So each
//! holder has a ticket of its own, which it tells the members over the ring, and replaces before it can hold anything again.
//! `docs/internals/invariants.md` says why a recorded request or proof is then of no use.

use alloc::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use ringwright_totem::tuning::QUIET_INTERVAL;

use super::Leases;
use crate::io::Output;
use crate::local::Local;
use crate::resource::Ticket;
use crate::sync::context::Context;
use crate::sync::message::Message;
use crate::sync::outbox::Effects;
use crate::{Instant, NodeId};

/// This node's ticket, and those of the others.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Tickets {
    secret: [u64; 2],
    serial: u64,
    /// When this node's ticket is to be replaced; `None` while it has none.
    due: Option<Instant>,
    /// The ticket of each node, as long as that node can't have got another without this one knowing.
    known: BTreeMap<NodeId, Ticket>,
}

impl Tickets {
    pub(crate) fn new(secret: [u64; 2]) -> Self {
        Self {
            secret,
            ..Self::default()
        }
    }

    /// Returns the ticket that revokes a node's leases.
    pub(crate) fn of(&self, node: NodeId) -> Option<Ticket> {
        self.known.get(&node).copied()
    }

    /// A member replaced its ticket, or withdrew it.
    pub(crate) fn on_ticket(&mut self, from: NodeId, ticket: Option<Ticket>) {
        match ticket {
            Some(ticket) => self.known.insert(from, ticket),
            None => self.known.remove(&from),
        };
    }

    /// A node joined the ring. It may have shared a quorate ring with an absent one, whose ticket may have been used before that.
    pub(crate) fn on_joined(&mut self, now: Instant) {
        self.known.clear();
        self.due = self.due.map(|_| now);
    }

    /// A membership begins. The ticket of each member may have been used while it was away.
    pub(crate) fn on_members(&mut self, out: &mut Effects, members: &[NodeId]) {
        self.known.retain(|node, _| !members.contains(node));
        if self.due.take().is_some() {
            out.push(Output::Ticket(None));
        }
    }

    /// Returns when this node's ticket is to be replaced.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.due
    }

    /// Gives this node a fresh ticket while it holds leases.
    pub(crate) fn replace(
        &mut self,
        cx: &Context,
        local: &Local,
        leases: &Leases,
        out: &mut Effects,
    ) {
        let is_due = match self.due {
            // A host that no longer holds anything gets its rules back as they were.
            Some(due) => due <= cx.now || !leases.is_holding() && local.is_idle(),
            None => self.is_needed(cx, leases),
        };
        if !is_due {
            return;
        }
        self.serial += 1;
        let Tickets { secret, serial, .. } = *self;
        let ticket = self
            .is_needed(cx, leases)
            .then_some(Ticket { secret, serial });
        // The kernel shows a ticket to whoever saves the firewall's rules, so the holder replaces it. Each new ticket changes those rules,
        // which makes other programs on the host read them again.
        self.due = ticket.map(|_| cx.now + QUIET_INTERVAL);
        out.push(Output::Ticket(ticket));
        out.send(&Message::Ticket(ticket));
    }

    fn is_needed(&self, cx: &Context, leases: &Leases) -> bool {
        self.secret != [0; 2] && leases.is_holding() && cx.is_settled()
    }
}
