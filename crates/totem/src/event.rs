//! The events that the ring protocol reports: changes of phase and membership, and frames that it
//! has dropped.
//!
//! The engine passes these events on to its caller, which logs them. Their `Display` text is what
//! an operator reads in the daemon's log.

use alloc::vec::Vec;
use core::fmt;
use core::time::Duration;

use crate::timing::mode::Mode;
use crate::wire::Malformed;
use crate::{NodeId, RingId};

/// A configuration in the sense of extended virtual synchrony: a set of members that all deliver
/// the same messages.
///
/// Each change of the ring reports two configurations. The transitional configuration has the
/// members that come from the old ring together. The regular configuration then has all members of
/// the new ring.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Configuration {
    /// The ring. For a transitional configuration, this is the ring that is about to be installed.
    pub ring_id: RingId,
    /// The members, ascending.
    pub members: Vec<NodeId>,
    /// Members that were not in the previous ring or come from another one; empty in a transitional
    /// configuration.
    pub joined: Vec<NodeId>,
    /// Members of the previous ring that are not in the new one; empty in a regular configuration.
    pub left: Vec<NodeId>,
}

/// A phase of Totem's membership protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PhaseName {
    /// The nodes exchange JOIN messages until they agree on the members of the next ring.
    Gather,
    /// The commit token circulates, and collects what each member has received on its old ring.
    Commit,
    /// The members resend the old ring's messages that some of them lack.
    Recovery,
    /// The ring is installed, and orders new messages.
    Operational,
}

impl fmt::Display for PhaseName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Gather => "gather",
            Self::Commit => "commit",
            Self::Recovery => "recovery",
            Self::Operational => "operational",
        })
    }
}

/// Reason for entering the gather phase. Numbers match corosync's log; those above 15 are our own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GatherReason {
    /// 0: some nodes did not agree in time.
    ConsensusTimeout,
    /// 2: no token while operational.
    TokenLost,
    /// 3: all agreed, but no commit token arrived.
    ConsensusExpired,
    /// 4: the commit token was lost.
    TokenLostInCommit,
    /// 5: the token was lost in recovery.
    TokenLostInRecovery,
    /// 6: this node cannot receive.
    FailedToReceive,
    /// 7: a message arrived from another ring.
    Foreign,
    /// 8: a message from a node that is not yet a candidate.
    ForeignDuringGather,
    /// 9: another ring's merge detection.
    Merge,
    /// 10: merge detection from a node that is not yet a candidate.
    MergeDuringGather,
    /// 11: a JOIN with new information.
    Join,
    /// 12: a JOIN without new information, while operational.
    JoinWhileOperational,
    /// 13: a JOIN during commit.
    JoinInCommit,
    /// 14: a JOIN during recovery.
    JoinInRecovery,
    /// 15: startup.
    InterfaceUp,
    /// 16: a member's host refuses datagrams (ICMP port unreachable), so the member's process has
    /// probably ended.
    Refused(NodeId),
    /// 17: the local address or carrier is gone.
    Unplugged,
    /// 18: nodes that were declared failed are heard again, which refutes the suspicion.
    SuspicionRefuted,
    /// 19: a member's host doesn't answer pings, but another one does.
    Unreachable(NodeId),
    /// 20: a new process of a member has answered.
    Restarted(NodeId),
    /// 21: a node that was suspected hasn't answered, and is declared failed.
    Unanswered(NodeId),
}

impl GatherReason {
    /// Returns the number that corosync logs.
    #[must_use]
    pub const fn number(self) -> u8 {
        match self {
            Self::ConsensusTimeout => 0,
            Self::TokenLost => 2,
            Self::ConsensusExpired => 3,
            Self::TokenLostInCommit => 4,
            Self::TokenLostInRecovery => 5,
            Self::FailedToReceive => 6,
            Self::Foreign => 7,
            Self::ForeignDuringGather => 8,
            Self::Merge => 9,
            Self::MergeDuringGather => 10,
            Self::Join => 11,
            Self::JoinWhileOperational => 12,
            Self::JoinInCommit => 13,
            Self::JoinInRecovery => 14,
            Self::InterfaceUp => 15,
            Self::Refused(_) => 16,
            Self::Unplugged => 17,
            Self::SuspicionRefuted => 18,
            Self::Unreachable(_) => 19,
            Self::Restarted(_) => 20,
            Self::Unanswered(_) => 21,
        }
    }
}

impl fmt::Display for GatherReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match self {
            Self::ConsensusTimeout => "some nodes did not agree in time",
            Self::TokenLost => "the token was lost",
            Self::ConsensusExpired => "no commit token arrived",
            Self::TokenLostInCommit => "the commit token was lost",
            Self::TokenLostInRecovery => "the token was lost in recovery",
            Self::FailedToReceive => "this node fails to receive",
            Self::Foreign => "a message from another ring",
            Self::ForeignDuringGather => "a message from a new node",
            Self::Merge => "another ring's merge detection",
            Self::MergeDuringGather => "merge detection from a new node",
            Self::Join => "a JOIN with new information",
            Self::JoinWhileOperational => "a JOIN",
            Self::JoinInCommit => "a JOIN during commit",
            Self::JoinInRecovery => "a JOIN during recovery",
            Self::InterfaceUp => "start",
            Self::Refused(node) => return write!(f, "the host of node {node} refuses datagrams"),
            Self::Restarted(node) => return write!(f, "node {node} has restarted"),
            Self::Unanswered(node) => {
                return write!(f, "the suspected node {node} hasn't answered");
            }
            Self::Unreachable(node) => {
                return write!(f, "the host of node {node} doesn't answer pings");
            }
            Self::Unplugged => "this node's address or carrier is gone",
            Self::SuspicionRefuted => "nodes declared failed are heard again",
        };
        f.write_str(text)
    }
}

/// An informational event; the protocol does not depend on it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Event {
    /// The node is looking for members.
    Gather(GatherReason),
    /// A commit token for this ring was accepted.
    Commit(RingId),
    /// The ring is exchanging old messages.
    Recovery(RingId),
    /// The ring is installed.
    Operational(RingId),
    /// A token arrived this long after the previous token: later than `token_warning` allows, but
    /// before the timeout.
    TokenLate(Duration),
    /// A datagram that is not a frame was dropped.
    Malformed(Malformed),
    /// A frame from this node was dropped because the node isn't in the nodelist, or a peer has
    /// proposed such a node for the ring.
    Unlisted(NodeId),
    /// A frame was dropped because it had a value that no correct peer can send. The text names the
    /// value.
    Implausible(&'static str),
    /// A retransmission of messages was requested.
    RetransmitRequested {
        /// The first requested message.
        first: u32,
        /// The number of requested messages.
        count: usize,
    },
    /// This node missed messages for too long and declares itself failed.
    FailedToReceive,
    /// A member left gracefully.
    Left(NodeId),
    /// This node is alive and tries to join, but the ring was formed without it, because the node
    /// and some member don't hear each other. Its next attempt is accepted after a quarantine of at
    /// most `token` + `consensus`.
    CannotJoin(NodeId),
    /// This node of a fast ring misses most members, and only hears these nodes, including itself.
    /// The report stands until [`Event::MembersHeard`] or the next ring.
    MembersUnheard(Vec<NodeId>),
    /// The token has returned after [`Event::MembersUnheard`].
    MembersHeard,
    /// This process was paused for more than half of the time after which a token is declared lost.
    Paused,
    /// A node that was excluded has returned, and had only been stalled for this long. For up to
    /// three minutes, the failure detector waits long enough that a similar stall changes no ring.
    Stalled(NodeId, Duration),
    /// The ring sequence was above [`RING_SEQ_MAX`](crate::ring::RING_SEQ_MAX): ring numbering
    /// restarts from this value.
    Renumbered(u64),
    /// The failure detector uses this mode from now on. The duration is the longest pause of a host
    /// that doesn't get its node excluded.
    Mode(Mode, Duration),
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Gather(reason) => {
                write!(f, "looking for members: {reason} ({})", reason.number())
            }
            Self::Commit(ring_id) => write!(f, "ring {ring_id}: agreed"),
            Self::Recovery(ring_id) => write!(f, "ring {ring_id}: exchanging old messages"),
            Self::Operational(ring_id) => write!(f, "ring {ring_id}: operational"),
            Self::TokenLate(late) => {
                let late = late.as_millis();
                write!(f, "the token arrived after {late} ms, close to its timeout")
            }
            Self::Malformed(error) => write!(f, "a datagram was dropped: {error}"),
            Self::Unlisted(node) => write!(
                f,
                "refused node {node}: it isn't in this node's nodelist"
            ),
            Self::Implausible(what) => write!(f, "a frame was dropped: implausible {what}"),
            Self::RetransmitRequested { first, count } => write!(
                f,
                "requested {count} missing messages from {first:#x} on"
            ),
            Self::FailedToReceive => f.write_str(
                "this node has missed messages for too long: it leaves the ring and tries to rejoin",
            ),
            Self::Left(node) => write!(f, "node {node} left"),
            Self::CannotJoin(node) => write!(
                f,
                "node {node} is alive but not in the ring: it and another member do not hear each other"
            ),
            Self::MembersUnheard(_) => f.write_str("this node doesn't hear most members"),
            Self::MembersHeard => f.write_str("this node hears all members again"),
            Self::Paused => {
                f.write_str("this process was paused for more than half a token timeout")
            }
            Self::Stalled(node, time) => write!(
                f,
                "node {node} was silent for {} ms: similar stalls are sat out for a while",
                time.as_millis()
            ),
            Self::Mode(mode, pause) => {
                let pause = pause.as_secs_f32();
                write!(
                    f,
                    "failure detection is {mode}; a host may pause for {pause:.1} s"
                )
            }
            Self::Renumbered(seq) => write!(
                f,
                "the ring sequence was exhausted: numbering restarts at {seq:x}"
            ),
        }
    }
}
