//! The [`Event`]s that a node reports to its program.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use core::fmt;

use ringwright_totem::{NodeId, RingId};

use crate::peer_list::{PeerChangeError, PeerList};

/// News from a node. `Display` gives one line for a log, whose wording may change in any release.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Event {
    /// A new ring is installed. Its quorum is only known a moment later.
    Ring(Ring),
    /// The members or the quorum have changed.
    Members(Members),
    /// This node counts its quorum by another list of nodes, or by another rule.
    Peers(PeerList),
    /// The answer to [`Input::ChangePeers`](crate::Input::ChangePeers).
    PeersChanged(Result<(), PeerChangeError>),
    /// A resource has started, stopped or failed on some node, or the nodes on standby have
    /// changed.
    #[cfg(feature = "resources")]
    Placement(Placement),
    /// An event of the [process group](crate::Config::group).
    Group(crate::group::Event),
    /// Something that helps to find the cause of a problem.
    Diagnostic(Diagnostic),
}

/// A set of nodes that have agreed to deliver the same messages in the same order. Each change of
/// the members makes a new ring, and so may a short outage. Source: Totem's regular configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Ring {
    /// The ring's id, which is the same on all its members.
    pub id: RingId,
    /// The members, including this node.
    pub members: BTreeSet<NodeId>,
    /// The members that don't come from this node's last ring.
    pub joined: BTreeSet<NodeId>,
    /// The members of this node's last ring that haven't come along, each with the reason. A node
    /// that has restarted, or has been in another ring meanwhile, may be in `joined` too.
    pub left: BTreeMap<NodeId, LeaveReason>,
}

/// Why a node has left the ring, as far as this node has seen. Other members may have seen more or
/// less, and so give another reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum LeaveReason {
    /// The node has announced that it shuts down.
    Shutdown,
    /// A new process has answered in the node's place.
    Restarted,
    /// The node's host has reported that nothing listens on the node's port any more. Only the
    /// crate `ringwright` gets such reports from the system.
    ProcessEnded,
    /// This node's own address or carrier is gone.
    OwnLinkDown,
    /// The node hasn't answered in time, or doesn't reach all other members. It may be dead,
    /// paused, or on the other side of a cut.
    Silent,
}

/// The nodes of the present ring.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Members {
    /// The ids of the nodes, including this node; empty before the first ring.
    pub present: BTreeSet<NodeId>,
    /// True if these nodes have [quorum](crate::Quorum).
    pub is_quorate: bool,
    /// True if the other members would keep quorum after the loss of any one member. A pair loses
    /// its failover with its witness, for example. This is always false on a node with replication
    /// that has neither resources nor a rule for quorum.
    pub has_failover: bool,
}

/// Where the resources run, as far as one node knows. The view may lag, so only a resource's lease
/// says whether the resource may act.
#[cfg(feature = "resources")]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Placement {
    /// Each resource's name, with the id of its node; `None` if it runs on no node of the present
    /// ring.
    pub resources: BTreeMap<String, Option<NodeId>>,
    /// The present nodes that are on standby, and have stopped all their resources.
    pub standby: BTreeSet<NodeId>,
    /// The failures on the present nodes, until they are forgotten or cleaned up.
    pub failures: alloc::vec::Vec<Failure>,
}

/// A recent failure of a resource on one node. `Display` gives one line for a log.
#[cfg(feature = "resources")]
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Failure {
    /// The resource's name.
    pub resource: String,
    /// The node on which the resource has failed.
    pub node: NodeId,
    /// What has happened, such as `its start failed: the disk is full`.
    pub reason: String,
    /// True if the resource was restarted on that node, and works again.
    pub has_recovered: bool,
}

#[cfg(feature = "resources")]
impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} on node {}: {}",
            self.resource, self.node, self.reason
        )
    }
}

#[cfg(feature = "resources")]
impl Placement {
    /// Returns the id of the node on which a resource runs; `None` if it runs on no node of the
    /// present ring, or is unknown.
    #[must_use]
    pub fn node_of(&self, resource: &str) -> Option<NodeId> {
        *self.resources.get(resource)?
    }
}

/// Shows `placement: ip on node 2, worker nowhere; node 1 on standby`.
#[cfg(feature = "resources")]
impl fmt::Display for Placement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("placement:")?;
        for (index, (name, node)) in self.resources.iter().enumerate() {
            let comma = if index == 0 { "" } else { "," };
            match node {
                Some(node) => write!(f, "{comma} {name} on node {node}")?,
                None => write!(f, "{comma} {name} nowhere")?,
            }
        }
        self.standby
            .iter()
            .try_for_each(|node| write!(f, "; node {node} on standby"))?;
        let mut failures = self.failures.iter();
        failures.try_for_each(|failure| write!(f, "; {failure}"))
    }
}

/// An observation for logs and alerts. `Display` has the details.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnostic {
    /// What has happened.
    pub kind: DiagnosticKind,
    pub(crate) text: String,
}

/// The subject of a [`Diagnostic`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DiagnosticKind {
    /// This node has left its ring, and looks for the members of the next one.
    Gathering,
    /// The node with this id is alive and tries to join, but it and some member don't hear each
    /// other.
    CannotJoin(NodeId),
    /// This process was paused, or its loop has stalled.
    Paused,
    /// Datagrams were dropped, for example because they have another key.
    Dropped,
    /// At the cluster's first start, the node with this id has another rule for quorum, or other
    /// peers. A cut may then start resources twice.
    QuorumDiffers(NodeId),
    /// The cluster hasn't accepted the members' resources.
    DeclarationRefused,
    /// The members declare a resource differently, as during an upgrade.
    DeclarationsDiffer,
    /// The constraints let a resource run nowhere, even if all nodes are present.
    Unsatisfiable,
    /// The cluster's stored list of nodes is in force, and differs from this node's settings. That
    /// is normal after a change of the peers.
    ListOverridden,
    /// The cluster has removed this node, which now leaves.
    Removed,
    /// Any other step of the ring, of votequorum or of the resource manager.
    Progress,
}

impl Event {
    pub(crate) fn diagnostic(kind: DiagnosticKind, text: String) -> Self {
        Self::Diagnostic(Diagnostic { kind, text })
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ring(ring) => ring.fmt(f),
            Self::Members(members) => members.fmt(f),
            Self::Peers(list) => list.fmt(f),
            Self::PeersChanged(Ok(())) => f.write_str("the peers are changed"),
            Self::PeersChanged(Err(why)) => write!(f, "the change of the peers has failed: {why}"),
            #[cfg(feature = "resources")]
            Self::Placement(placement) => placement.fmt(f),
            Self::Group(crate::group::Event::Message { from, payload }) => {
                write!(
                    f,
                    "a message of {} bytes from node {}",
                    payload.len(),
                    from.node
                )
            }
            Self::Group(crate::group::Event::Membership { members, .. }) => {
                f.write_str("the group has members on nodes")?;
                write_ids(f, members.iter().map(|member| &member.node))
            }
            Self::Diagnostic(diagnostic) => diagnostic.fmt(f),
        }
    }
}

/// Shows `ring 1.1c: members 1 2; node 3 has shut down`.
impl fmt::Display for Ring {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ring {}: members", self.id)?;
        write_ids(f, &self.members)?;
        self.left
            .iter()
            .try_for_each(|(node, reason)| write!(f, "; node {node} {reason}"))
    }
}

/// Shows the rest of a sentence that begins with the node, such as `has shut down`.
impl fmt::Display for LeaveReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Shutdown => "has shut down",
            Self::Restarted => "has restarted",
            Self::ProcessEnded => "has lost its process",
            Self::OwnLinkDown => "is out of reach, because this node's link is down",
            Self::Silent => "has fallen silent",
        })
    }
}

/// Shows `members 1 2, with quorum`.
impl fmt::Display for Members {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("members")?;
        write_ids(f, &self.present)?;
        f.write_str(if self.is_quorate {
            ", with quorum"
        } else {
            ", without quorum"
        })
    }
}

impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

fn write_ids<'a>(
    f: &mut fmt::Formatter<'_>,
    ids: impl IntoIterator<Item = &'a NodeId>,
) -> fmt::Result {
    ids.into_iter().try_for_each(|id| write!(f, " {id}"))
}
