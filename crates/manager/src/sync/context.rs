//! What every part of the manager reads: which node this is, the time, the ring and the membership.

use alloc::collections::BTreeMap;
use alloc::string::String;
use core::net::IpAddr;
use core::time::Duration;

use serde::{Deserialize, Serialize};

use super::membership::View;
use super::message::{Message, ViewId};
use super::outbox::Effects;
use super::ring::RingState;
use crate::io::Event;
use crate::shared::SharedState;
use crate::shared::change::Change;
use crate::{Instant, NodeId};

/// This node, the time, and the nodes that it is connected to.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Context {
    /// This node's id.
    pub(crate) me: NodeId,
    /// The time of the input that is being handled.
    pub(crate) now: Instant,
    /// Converts between instants and the time of day.
    pub(crate) clock: Clock,
    /// The configured nodes.
    pub(crate) listed: Listed,
    /// The ring below the managers' group.
    pub(crate) ring: RingState,
    /// The membership of the managers' group; `None` while this node isn't a member.
    pub(crate) view: Option<View>,
}

/// The relation of the caller's instants to the time of day, and to this process's start.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Clock {
    /// Seconds since 1970 at [`Instant::ZERO`].
    pub(crate) unix_at_zero: u64,
    /// When this process started.
    pub(crate) started: Instant,
}

/// The nodelist: the names of all nodes, and their addresses.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Listed {
    /// The name of each node.
    pub(crate) names: BTreeMap<NodeId, String>,
    /// The nodes' own addresses, each with its node's name.
    pub(crate) hosts: BTreeMap<IpAddr, String>,
}

impl Context {
    /// Members of the group, ascending: nodes that run ringwright. Empty before the first membership.
    pub(crate) fn members(&self) -> &[NodeId] {
        self.view.as_ref().map_or(&[], |view| &view.id.members)
    }

    /// Returns true if the members agree on one state.
    pub(crate) fn is_settled(&self) -> bool {
        self.view.as_ref().is_some_and(|view| view.settled)
    }

    /// Returns true if the members may change the shared state.
    pub(crate) fn is_quorate(&self) -> bool {
        self.view.as_ref().is_some_and(View::is_quorate)
    }

    /// The member that tools call the DC: the one with the lowest id.
    pub(crate) fn dc(&self) -> Option<NodeId> {
        self.members().first().copied()
    }

    /// Returns true if a node is online: on the ring or in the group.
    pub(crate) fn hears(&self, node: NodeId) -> bool {
        self.ring.members.contains(&node) || self.members().contains(&node)
    }

    /// Returns true if the members accept messages about their present membership.
    pub(crate) fn is_greeted(&self) -> bool {
        let view = self.view.as_ref();
        view.is_some_and(View::is_greeted)
    }

    pub(crate) fn unix(&self) -> u64 {
        self.clock.unix_at_zero + self.now.since(Instant::ZERO).as_secs()
    }

    pub(crate) fn at_unix(&self, seconds: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(seconds.saturating_sub(self.clock.unix_at_zero))
    }

    /// Returns true if this partition accepts the change. Without quorum, agents can still set attributes of members, which include them in
    /// their next introduction.
    pub(crate) fn may_make(&self, shared: &SharedState, change: &Change) -> bool {
        let Change::Attribute { node, .. } = change else {
            return self.is_quorate();
        };
        let id = shared.node_of(node);
        self.is_quorate() || id.is_some_and(|id| self.members().contains(&id))
    }

    /// Returns true if quorum may be on its way. Between distant sites a new ring takes seconds to count its votes.
    pub(crate) fn defers_changes(&self) -> bool {
        !self.ring.synchronised || self.ring.newcomers.defers_changes()
    }

    pub(crate) fn grant_quorum(&mut self, out: &mut Effects) {
        if self.ring.newcomers.grant_quorum(self.now) {
            self.set_quorate(out, true);
        }
    }

    pub(crate) fn set_quorate(&mut self, out: &mut Effects, quorate: bool) {
        if self.ring.quorate != quorate {
            self.ring.quorate = quorate;
            if self.view.as_ref().is_some_and(|view| view.greeted) {
                out.send(&Message::Quorate(quorate));
            }
        }
    }

    /// Marks this member as introduced, and returns the view to introduce it in. `None` if it is introduced already, or doesn't know
    /// yet whether it is quorate.
    pub(crate) fn begin_greeting(&mut self) -> Option<ViewId> {
        let knows = self.ring.synchronised && !self.ring.newcomers.withholds_quorum();
        let view = self.view.as_mut().filter(|view| !view.greeted && knows)?;
        view.greeted = true;
        Some(view.id.clone())
    }

    /// Forgets an action from an earlier membership, which has ended. Returns false if it is unknown.
    pub(crate) fn end_in_flight(&mut self, node: NodeId, attempt: u64) -> bool {
        let view = self.view.as_mut();
        view.is_some_and(|view| view.in_flight.remove(&(node, attempt)).is_some())
    }

    pub(crate) fn report_settled(&self, shared: &SharedState, out: &mut Effects) {
        if let (Some(view), Some(dc)) = (&self.view, self.dc()) {
            let members = view.id.members.clone();
            out.event(Event::Settled {
                members,
                quorate: self.is_quorate(),
                version: shared.base.version(),
                dc,
            });
        }
    }
}
