//! The boundary between the ring and a detector: observations, questions and verdicts.

use alloc::vec::Vec;
use core::time::Duration;

use super::modes::Modes;
use super::pace::{Deadlines, Pace};
use crate::event::{Event, GatherReason};
use crate::lists::Lists;
use crate::timing::Timing;
use crate::wire::{Extension, HoldCancel, Join, Observations};
use crate::{Instant, NodeId};

/// Information from the host about the path to other nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum LinkHint {
    /// This node's host refused one of our datagrams: the host is up, but nothing is listening.
    PortUnreachable(NodeId),
    /// This node's host has answered a ping.
    HostUp(NodeId),
    /// This node's process has answered, as on a knet link that works again.
    ProcessUp(NodeId),
    /// The local address or carrier is gone, so no other node can be heard.
    LinkDown,
    /// This node is reached through another member, or a long message of it is arriving, which counts as the answer to a ping.
    Relayed(NodeId),
    /// As [`LinkHint::PortUnreachable`], and this node's process has since been asked in vain for [`LinkHint::CHECK_TIME`].
    ProcessGone(NodeId),
    /// A new process of this node has answered, so the member is gone. That is its own word, and counts even without early detection.
    Restarted(NodeId),
    /// Full fragments of a long message are arriving from this node, but slowly: its path is narrow, not broken.
    Trickling(NodeId),
}

impl LinkHint {
    /// The least time for which a transport checks a refusal. It counts towards the wait for the node's JOIN.
    pub const CHECK_TIME: Duration = crate::tuning::REFUSAL_CHECK;
}

/// Destination of a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// All other nodes of the nodelist.
    All,
    /// One other node.
    Node(NodeId),
}

/// What a detector asks the ring to do.
#[derive(Debug)]
pub(crate) enum Verdict {
    /// Ping this node's host.
    Ping(NodeId),
    /// Send a hold cancel with this meaning to this node.
    Tell(NodeId, Extension),
    /// Put this node into the failed list.
    Exclude(NodeId),
    /// Take this node out of the failed list.
    Readmit(NodeId),
    /// Begin a gather phase, or begin it again because the failed list has changed.
    Gather(GatherReason),
    /// Pass [`Observation::Timeout`] at this time, instead of any time that was asked for before.
    WakeAt(Instant),
    /// Discard the datagrams that wait in the sockets.
    Drain,
    /// Report an event.
    Report(Event),
}

/// The ring's state as a detector sees it during one observation, and the verdicts that it gives.
pub(crate) struct View<'a> {
    /// The time of the observation.
    pub(crate) now: Instant,
    /// This node.
    pub(crate) me: NodeId,
    /// The nodelist, ascending.
    pub(crate) nodes: &'a [NodeId],
    /// The members of the installed ring, ascending.
    pub(crate) members: &'a [NodeId],
    /// The sequence of the installed ring.
    pub(crate) installed_seq: u64,
    /// Totem's lists. Outside the gather phase, their candidates are the members of the ring that is installed or being formed.
    pub(crate) lists: &'a Lists,
    /// When a token was last accepted.
    pub(crate) last_visit: Option<Instant>,
    /// When the token will be declared lost; `None` if no token is expected any more.
    pub(crate) token_due: Option<Instant>,
    /// The timers of the present mode.
    pub(crate) timing: &'a Timing,
    /// The mode, and what each node has said about it.
    pub(crate) modes: &'a Modes,
    /// The measured delays.
    pub(crate) pace: &'a mut Pace,
    /// The verdicts so far.
    pub(crate) verdicts: Vec<Verdict>,
}

impl View<'_> {
    pub(super) fn decide(&mut self, verdict: Verdict) {
        self.verdicts.push(verdict);
    }

    pub(super) fn is_member(&self, node: NodeId) -> bool {
        self.members.binary_search(&node).is_ok()
    }

    /// Returns true if the installed ring has most of the listed nodes, whatever their votes.
    pub(super) fn has_majority(&self) -> bool {
        self.members.len() * 2 > self.nodes.len()
    }

    /// Returns true if a member sent this JOIN before the ring that we share. It was delayed, usually while a neighbour's address was
    /// resolved.
    pub(super) fn predates_ring(&self, join: &Join) -> bool {
        self.is_member(join.system_from) && join.ring_seq < self.installed_seq
    }

    /// Returns true if a JOIN ends the installed ring. A sender that has excluded this node first has to change its mind.
    pub(super) fn ends_ring(&self, join: &Join) -> bool {
        !self.predates_ring(join) && !join.failed_list.contains(&self.me)
    }

    pub(super) fn deadlines(&self) -> Deadlines<'_> {
        self.pace
            .deadlines(self.now, self.timing, self.lists.proc().len())
    }
}

/// An observation that needs no answer.
pub(crate) enum Observation<'a> {
    /// The transport knows something about a path.
    Hint(LinkHint),
    /// This node has passed the token on, and the token may rest for so long before it returns.
    TokenForwarded(Duration),
    /// A message of the present ring has arrived.
    Message,
    /// A hold cancel of any ring has arrived.
    HoldCancel(&'a HoldCancel),
    /// A JOIN has arrived, in any phase.
    Join(&'a Join),
    /// The ring has added the nodes of a JOIN to its join list, and gathers or is about to gather. This follows [`Observation::Join`].
    JoinMerged(&'a Join),
    /// A gather phase begins. The ring sends its JOIN once it has carried out the verdicts.
    Gather,
    /// This node has filled in a commit token.
    Commit,
    /// The candidates are about to be installed as the members.
    Install,
    /// The ring has become patient.
    Patience,
    /// The nodelist has changed.
    Nodelist,
    /// The time of [`Verdict::WakeAt`] has come.
    Timeout,
}

/// A failure detector. The default answers are corosync's.
pub(crate) trait Rules {
    /// Records that a frame of another node has arrived.
    fn on_frame(&mut self, _now: Instant) {}

    /// Takes an observation, and adds the verdicts that follow from it to `view`.
    fn observe(&mut self, view: &mut View<'_>, observation: Observation<'_>);

    /// Returns false if the ring has to ignore a node's JOIN or, without one, the node's frame of another ring.
    fn heeds(&mut self, view: &mut View<'_>, from: NodeId, join: Option<&Join>) -> bool;

    /// Returns true if a JOIN ends the operational phase, or ends the commit phase although its sender hasn't had the commit token.
    fn is_interrupted_by(&self, view: &View<'_>, join: &Join) -> bool;

    /// Returns true if all candidates agree with this node's lists.
    fn has_consensus(&self, view: &View<'_>) -> bool;

    /// Returns what this node appends to its JOINs.
    fn observations(&self, _view: &View<'_>) -> Option<Observations> {
        None
    }

    /// Returns false if this node's frames shouldn't make other rings merge with its own.
    fn may_announce(&self, _view: &View<'_>) -> bool {
        true
    }

    /// Returns true if this node has to give up on a message that it has lacked since a time. The lack `is_counted` after
    /// `fail_recv_const` visits, and the ring `is_quiet` if no new messages are sent.
    fn has_failed_to_receive(
        &self,
        _view: &View<'_>,
        _since: Instant,
        is_counted: bool,
        _is_quiet: bool,
    ) -> bool {
        is_counted
    }
}
