//! Issues this node's [`RevocationNonce`], and remembers the nonces of the other nodes.
//!
//! A lost node's kernel can be asked to release its leases early. The kernel can only compare such
//! a request with a fixed value, and answer with a fixed proof, and both travel unencrypted. So
//! each holder has a nonce of its own, which it sends to the members over the ring, and which it
//! replaces before it can hold anything again. `docs/internals/leases.md` explains why a recorded
//! request or proof is then of no use.

use alloc::collections::BTreeMap;

use ringwright_totem::tuning::QUIET_INTERVAL;

use super::Leases;
use crate::io::Output;
use crate::local::JobQueue;
use crate::resource::RevocationNonce;
use crate::sync::context::Context;
use crate::sync::message::Message;
use crate::sync::outbox::Effects;
use crate::{Instant, NodeId};

/// This node's revocation nonce, and the nonces of the other nodes.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct RevocationNonces {
    /// The secret of this process, from which its nonces are derived; 0 if its leases can't be
    /// revoked.
    secret: [u64; 2],
    /// The serial number of this node's last nonce.
    serial: u64,
    /// When this node's nonce is to be replaced; `None` while it has none.
    due: Option<Instant>,
    /// The nonce of each node, for as long as that node can't have replaced it without this node
    /// knowing.
    known: BTreeMap<NodeId, RevocationNonce>,
}

impl RevocationNonces {
    pub(crate) fn new(secret: [u64; 2]) -> Self {
        Self {
            secret,
            ..Self::default()
        }
    }

    /// Returns the nonce that revokes a node's leases, if it is known.
    pub(crate) fn of(&self, node: NodeId) -> Option<RevocationNonce> {
        self.known.get(&node).copied()
    }

    /// Records that a member has replaced or withdrawn its nonce.
    pub(crate) fn on_nonce(&mut self, from: NodeId, nonce: Option<RevocationNonce>) {
        match nonce {
            Some(nonce) => self.known.insert(from, nonce),
            None => self.known.remove(&from),
        };
    }

    /// Forgets all nonces, because a node has joined the ring. That node may have shared a quorate
    /// ring with an absent node, whose nonce may have been used there.
    pub(crate) fn on_joined(&mut self, now: Instant) {
        self.known.clear();
        self.due = self.due.map(|_| now);
    }

    /// Forgets the nonces of the members of a new membership, including this node's. Each may have
    /// been used while its node was away.
    pub(crate) fn on_members(&mut self, out: &mut Effects, members: &[NodeId]) {
        self.known.retain(|node, _| !members.contains(node));
        if self.due.take().is_some() {
            out.push(Output::RevocationNonce(None));
        }
    }

    /// Returns when this node's nonce is to be replaced.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.due
    }

    /// Gives this node a fresh nonce when one is due. A node only has a nonce while it holds
    /// leases.
    pub(crate) fn replace(
        &mut self,
        cx: &Context,
        local: &JobQueue,
        leases: &Leases,
        out: &mut Effects,
    ) {
        let is_due = match self.due {
            // A host that no longer holds anything withdraws its nonce, so that its firewall rules
            // are as they were before.
            Some(due) => due <= cx.now || !leases.is_holding() && local.is_idle(),
            None => self.is_needed(cx, leases),
        };
        if !is_due {
            return;
        }
        self.serial += 1;
        let RevocationNonces { secret, serial, .. } = *self;
        let nonce = self
            .is_needed(cx, leases)
            .then_some(RevocationNonce { secret, serial });
        // Anyone who saves the firewall's rules sees the nonce, so it is replaced from time to
        // time. That isn't done often, because each change of the rules makes other programs on the
        // host read them again.
        self.due = nonce.map(|_| cx.now + QUIET_INTERVAL);
        out.push(Output::RevocationNonce(nonce));
        out.send(&Message::RevocationNonce(nonce));
    }

    /// Returns true if this node should have a nonce now.
    fn is_needed(&self, cx: &Context, leases: &Leases) -> bool {
        self.secret != [0; 2] && leases.is_holding() && cx.is_settled()
    }
}
