//! The interface between the ring and a failure detector.
//!
//! The ring calls the trait [`Rules`] with an [`Observation`] or a question, and with a [`View`] of
//! its state. The detector answers with [`Verdict`]s, which the ring carries out. Transports add
//! what they know about the network as [`LinkHint`]s.

use alloc::vec::Vec;
use core::time::Duration;

use super::latency::{Deadlines, LatencyEstimate};
use super::modes::Modes;
use crate::event::{Event, GatherReason};
use crate::lists::Lists;
use crate::timing::Timing;
use crate::wire::{Extension, HoldCancel, Join, Observations};
use crate::{Instant, NodeId};

/// What the transport has learned about the path to a peer, which it passes to the failure
/// detector.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum LinkHint {
    /// The peer's host refused one of our datagrams (ICMP port unreachable): the host is up, but
    /// nothing is listening.
    PortUnreachable(NodeId),
    /// The peer's host has answered a ping.
    HostUp(NodeId),
    /// The peer's process has answered, as on a knet link that works again.
    ProcessUp(NodeId),
    /// The local address or carrier is gone, so no other node can be heard.
    LinkDown,
    /// The peer has been reached through another member, or a long message from the peer is
    /// arriving. This counts as the answer to a ping.
    Relayed(NodeId),
    /// Like [`LinkHint::PortUnreachable`], but the transport has since probed the peer's process
    /// for [`LinkHint::CHECK_TIME`] and got no answer.
    ProcessGone(NodeId),
    /// A new process of the peer has answered, so the process that was a member is gone. This is
    /// certain, so it counts in a patient ring too.
    Restarted(NodeId),
    /// Full fragments of a long message are arriving from the peer, but slowly. The path to the
    /// peer is narrow, not broken.
    SlowReassembly(NodeId),
    /// The peer's host has reported a closed port, which the transport is still checking. By
    /// itself, this changes no ring.
    PortReported(NodeId),
}

impl LinkHint {
    /// The least time for which a transport checks a refusal. It counts towards the wait for the
    /// node's JOIN.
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
    /// Ping the host of the given node.
    Ping(NodeId),
    /// Send a hold cancel frame with this extension to the given node.
    SendHoldCancel(NodeId, Extension),
    /// Put the given node into the failed list.
    Exclude(NodeId),
    /// Take the given node out of the failed list.
    Readmit(NodeId),
    /// Begin a gather phase, or begin it again because the failed list has changed.
    Gather(GatherReason),
    /// Pass [`Observation::Timeout`] at this time, instead of any time that was asked for before.
    WakeAt(Instant),
    /// Discard the datagrams that wait in the sockets.
    Drain,
    Report(Event),
}

/// The ring's state as a detector sees it during one observation, and the verdicts that it gives.
pub(crate) struct View<'a> {
    /// The time of the observation.
    pub(crate) now: Instant,
    pub(crate) me: NodeId,
    /// The nodelist, ascending.
    pub(crate) nodes: &'a [NodeId],
    /// The members of the installed ring, ascending.
    pub(crate) members: &'a [NodeId],
    /// The sequence of the installed ring.
    pub(crate) installed_seq: u64,
    /// Totem's lists. Outside the gather phase, their candidates are the members of the ring that
    /// is installed or being formed.
    pub(crate) lists: &'a Lists,
    /// When a token was last accepted.
    pub(crate) last_visit: Option<Instant>,
    /// When the token will be declared lost; `None` if no token is expected any more.
    pub(crate) token_due: Option<Instant>,
    /// The timers that apply in the present mode, fast or patient.
    pub(crate) timing: &'a Timing,
    /// The mode of failure detection, and what each node has advertised.
    pub(crate) modes: &'a Modes,
    /// A quarter of the members' shortest lease; `None` if there are no leases.
    pub(crate) queueing_max: Option<Duration>,
    /// The measured latency of the ring and of this process.
    pub(crate) latency: &'a mut LatencyEstimate,
    pub(crate) verdicts: Vec<Verdict>,
}

impl View<'_> {
    /// Adds a verdict, which the ring carries out when the detector returns.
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

    /// Returns true if a member sent this JOIN before the installed ring was formed. Such a JOIN
    /// was delayed, usually while ARP resolved a neighbour's address.
    pub(super) fn predates_ring(&self, join: &Join) -> bool {
        self.is_member(join.system_from) && join.ring_seq < self.installed_seq
    }

    /// Returns true if this JOIN has to end the installed ring and start a gather phase. A JOIN
    /// that lists this node as failed doesn't: no ring can be formed with its sender until the
    /// sender readmits this node.
    pub(super) fn ends_ring(&self, join: &Join) -> bool {
        !self.predates_ring(join) && !join.failed_list.contains(&self.me)
    }

    /// Returns the timeouts for the present size of the join list.
    pub(super) fn deadlines(&self) -> Deadlines<'_> {
        self.latency
            .deadlines(self.now, self.timing, self.lists.join_list().len())
    }
}

/// Something that has happened, which the ring reports to the detector.
pub(crate) enum Observation<'a> {
    /// The transport knows something about a path.
    Hint(LinkHint),
    /// This node has passed the token on. The representative may hold the token for this long
    /// before it returns.
    TokenForwarded(Duration),
    /// A message of the present ring has arrived.
    Message,
    /// A hold cancel of any ring has arrived.
    HoldCancel(&'a HoldCancel),
    /// A JOIN has arrived, in any phase.
    Join(&'a Join),
    /// The ring has added the nodes of a JOIN to its join list, and gathers or is about to gather.
    /// This follows [`Observation::Join`].
    JoinMerged(&'a Join),
    /// A gather phase begins. The ring sends its JOIN once it has carried out the verdicts.
    Gather,
    /// This node has filled in a commit token.
    Commit,
    /// The candidates are about to be installed as the members.
    Install,
    /// The ring has switched to patient mode, in which only corosync's timeouts apply.
    BecamePatient,
    /// The nodelist has changed.
    Nodelist,
    /// The time of [`Verdict::WakeAt`] has come.
    Timeout,
}

/// The interface of a failure detector. The default methods behave like corosync.
pub(crate) trait Rules {
    /// Records that a frame of another node has arrived.
    fn on_frame(&mut self, _now: Instant) {}

    /// Takes an observation, and adds the verdicts that follow from it to `view`.
    fn observe(&mut self, view: &mut View<'_>, observation: Observation<'_>);

    /// Returns false if the ring has to ignore a frame from a node, for example during the node's
    /// quarantine. `join` is the frame if it is a JOIN, and `None` for any other frame from outside
    /// the ring.
    fn accepts_frame(&mut self, view: &mut View<'_>, from: NodeId, join: Option<&Join>) -> bool;

    /// Returns true if a JOIN has to abort the present phase. The ring asks this in the operational
    /// phase, and in the commit phase for senders that haven't seen the commit token.
    fn is_interrupted_by(&self, view: &View<'_>, join: &Join) -> bool;

    /// Returns true if all candidates agree with this node's lists.
    fn has_consensus(&self, view: &View<'_>) -> bool;

    /// Returns what this node appends to its JOINs.
    fn observations(&self, _view: &View<'_>) -> Option<Observations> {
        None
    }

    /// Returns false if this node must not send frames that make other rings try to merge with its
    /// own ring.
    fn may_announce(&self, _view: &View<'_>) -> bool {
        true
    }

    /// Returns true if this node has to give up on a message that has been missing since the given
    /// time, and declare itself failed. `is_counted` is true once the token has made
    /// `fail_recv_const` visits meanwhile. `is_quiet` is true if no node is sending new messages.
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
