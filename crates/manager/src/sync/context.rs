//! The [`Context`], which every part of the manager reads: this node's id, the time, the ring, and
//! the membership of the managers' group.

use alloc::collections::BTreeMap;
use alloc::string::String;
use core::net::IpAddr;
use core::time::Duration;

use super::membership::View;
use super::message::{Message, ViewId};
use super::outbox::Effects;
use super::ring::RingState;
use crate::io::Event;
use crate::shared::SharedState;
use crate::shared::change::Change;
use crate::{Instant, NodeId};

/// This node, the time, and the nodes that it is connected to.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Context {
    pub(crate) me: NodeId,
    /// The time of the input that is being handled.
    pub(crate) now: Instant,
    /// Converts between instants and the time of day.
    pub(crate) clock: Clock,
    /// The configured nodes.
    pub(crate) listed: ListedNodes,
    /// The ring below the managers' group.
    pub(crate) ring: RingState,
    /// The membership of the managers' group; `None` while this node isn't a member.
    pub(crate) view: Option<View>,
}

/// The relation of the caller's instants to the time of day, and to this process's start.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Clock {
    /// Seconds since 1970 at [`Instant::ZERO`].
    pub(crate) unix_at_zero: u64,
    pub(crate) started: Instant,
}

/// The nodelist: the names of all nodes, and their addresses.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct ListedNodes {
    pub(crate) names: BTreeMap<NodeId, String>,
    /// The nodes' own addresses, each with its node's name.
    pub(crate) hosts: BTreeMap<IpAddr, String>,
}

impl Context {
    /// Members of the group, ascending: nodes that run ringwright. Empty before the first
    /// membership.
    pub(crate) fn members(&self) -> &[NodeId] {
        self.view.as_ref().map_or(&[], |view| &view.id.members)
    }

    /// Returns true if all members have the same state after the last membership change.
    pub(crate) fn is_settled(&self) -> bool {
        self.view.as_ref().is_some_and(|view| view.settled)
    }

    /// Returns true if the members may change the shared state.
    pub(crate) fn is_quorate(&self) -> bool {
        self.view.as_ref().is_some_and(View::is_quorate)
    }

    /// Returns the member that tools show as the DC (designated controller), which is the member
    /// with the lowest id.
    pub(crate) fn dc(&self) -> Option<NodeId> {
        self.members().first().copied()
    }

    /// Returns true if a node is online, which means that it is on the ring or in the managers'
    /// group.
    pub(crate) fn is_online(&self, node: NodeId) -> bool {
        self.ring.members.contains(&node) || self.members().contains(&node)
    }

    /// Returns true if this member has sent its `Hello` in the current membership. Other members
    /// ignore what it sends before that.
    pub(crate) fn has_sent_hello(&self) -> bool {
        let view = self.view.as_ref();
        view.is_some_and(View::has_sent_hello)
    }

    /// Returns the current time in seconds since 1970.
    pub(crate) fn unix_seconds(&self) -> u64 {
        self.clock.unix_at_zero + self.now.since(Instant::ZERO).as_secs()
    }

    /// Moves this node's time of day forward if it is behind the time that the members agree on.
    /// Plans judge by the agreed time, so this node's failures would otherwise expire too early.
    pub(crate) fn catch_up_with(&mut self, agreed: u64) {
        // Times are rounded down to seconds. Without this margin, members would push each other on.
        self.clock.unix_at_zero += agreed.saturating_sub(self.unix_seconds() + 1);
    }

    /// Converts seconds since 1970 to an instant.
    pub(crate) fn at_unix(&self, seconds: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(seconds.saturating_sub(self.clock.unix_at_zero))
    }

    /// Returns true if this partition accepts the change. Without quorum, agents can still set
    /// attributes of members, because each member includes its attributes in its next `Hello`.
    pub(crate) fn accepts_change(&self, shared: &SharedState, change: &Change) -> bool {
        let Change::Attribute { node, .. } = change else {
            return self.is_quorate();
        };
        let id = shared.node_of(node);
        self.is_quorate() || id.is_some_and(|id| self.members().contains(&id))
    }

    /// Returns true if quorum may be about to arrive, so that changes should wait instead of being
    /// refused. Between distant sites, a new ring takes seconds to count its votes.
    pub(crate) fn defers_changes(&self) -> bool {
        !self.ring.synchronised || self.ring.newcomers.defers_changes()
    }

    /// Lets the manager become quorate, if that was only delayed by the wait for newcomers.
    pub(crate) fn grant_quorum(&mut self, out: &mut Effects) {
        if self.ring.newcomers.grant_quorum(self.now) {
            self.set_quorate(out, true);
        }
    }

    /// Sets whether this node is quorate, and tells the members if its `Hello` said otherwise.
    pub(crate) fn set_quorate(&mut self, out: &mut Effects, quorate: bool) {
        if self.ring.quorate != quorate {
            self.ring.quorate = quorate;
            if self.view.as_ref().is_some_and(|view| view.has_sent_hello) {
                out.send(&Message::Quorate(quorate));
            }
        }
    }

    /// Marks this member's `Hello` as sent, and returns the view to send it in. Returns `None` if
    /// it was sent already, or if this member doesn't know yet whether it is quorate.
    pub(crate) fn begin_hello(&mut self) -> Option<ViewId> {
        let knows = self.ring.synchronised && !self.ring.newcomers.withholds_quorum();
        let view = self
            .view
            .as_mut()
            .filter(|view| !view.has_sent_hello && knows)?;
        view.has_sent_hello = true;
        Some(view.id.clone())
    }

    /// Forgets an action from an earlier membership, which has ended. Returns false if it is
    /// unknown.
    pub(crate) fn end_in_flight(&mut self, node: NodeId, attempt: u64) -> bool {
        let view = self.view.as_mut();
        view.is_some_and(|view| view.in_flight.remove(&(node, attempt)).is_some())
    }

    /// Emits the event that says that the members have settled.
    pub(crate) fn report_settled(&self, shared: &SharedState, out: &mut Effects) {
        if let (Some(view), Some(dc)) = (&self.view, self.dc()) {
            let members = view.id.members.clone();
            out.event(Event::Settled {
                members,
                quorate: self.is_quorate(),
                version: shared.config.version(),
                dc,
            });
        }
    }
}
