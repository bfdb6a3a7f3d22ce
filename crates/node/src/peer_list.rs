//! The list of nodes as a program sees it, and the changes that a program can ask for.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use core::fmt;

use ringwright_totem::NodeId;

use crate::Quorum;

/// One node of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub struct Peer {
    /// The node's address as `HOST:PORT`, from the [change](PeerChange) that has added the node, or
    /// else from this node's own settings. It is `None` if these settings lack the node.
    pub address: Option<String>,
    /// The node's address on the second link; `None` without such a link.
    pub second_address: Option<String>,
    /// True if the node votes, but runs no resource.
    pub is_witness: bool,
}

/// The list of nodes that a node counts its quorum by.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PeerList {
    /// The nodes, including this node. Each has one vote.
    pub peers: BTreeMap<NodeId, Peer>,
    /// The rule for quorum.
    pub quorum: Quorum,
    /// The node that has quorum alone, because its only peer has handed quorum over when it left,
    /// or was confirmed to be off. The rule applies again once the two nodes have met.
    pub sole_voter: Option<NodeId>,
}

/// Shows `peers 1 2 3 (witness), majority`.
impl fmt::Display for PeerList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("peers")?;
        for (id, peer) in &self.peers {
            let role = if peer.is_witness { " (witness)" } else { "" };
            write!(f, " {id}{role}")?;
        }
        write!(f, ", {}", self.quorum.rule())?;
        let mut sole = self.sole_voter.iter();
        sole.try_for_each(|node| write!(f, "; node {node} has quorum alone"))
    }
}

/// A change of the cluster's nodes or of its rule for quorum, for
/// [`Input::ChangePeers`](crate::Input::ChangePeers).
///
/// ```
/// use ringwright_node::{PeerChange, Quorum};
///
/// let grow = PeerChange::add(4, "10.0.0.4:7400");
/// let new_witness = PeerChange::replace(3, 5, "10.0.9.5:7400");
/// let shrink_to_a_pair = PeerChange::remove(3).quorum(Quorum::tie_breaker(1));
/// ```
///
/// The members store the change, and no node has to restart. A node that is away learns of the
/// change when it returns. From its first quorum on, a cluster keeps to its stored list, and
/// ignores the list of its settings.
///
/// Start a new node before or after the change, with an empty directory and **with all nodes in
/// its list**. Add one node at a time: new nodes that are a majority of their own list found a
/// cluster of their own. A machine that takes over the id and the address of a lost node needs no
/// change at all.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub struct PeerChange {
    pub(crate) removed: Option<NodeId>,
    pub(crate) added: Option<(NodeId, Peer)>,
    pub(crate) quorum: Option<Quorum>,
}

impl PeerChange {
    /// Adds a node at `HOST:PORT`. A node of the crate `ringwright-node` needs an IP address as the
    /// host. The new node's vote is expected at once, so the cluster survives one failure less
    /// until that node runs.
    pub fn add(id: impl Into<NodeId>, address: impl fmt::Display) -> Self {
        let peer = Peer {
            address: Some(address.to_string()),
            ..Peer::default()
        };
        Self {
            removed: None,
            added: Some((id.into(), peer)),
            quorum: None,
        }
    }

    /// Adds a [witness](crate::Config::witness).
    pub fn add_witness(id: impl Into<NodeId>, address: impl fmt::Display) -> Self {
        let mut change = Self::add(id, address);
        if let Some((_, peer)) = &mut change.added {
            peer.is_witness = true;
        }
        change
    }

    /// Removes a node. If the node runs, it first stops its resources, and afterwards leaves. It
    /// doesn't start again with the same directory.
    ///
    /// If two nodes remain, the change has to name [their rule](Self::quorum).
    pub fn remove(id: impl Into<NodeId>) -> Self {
        Self {
            removed: Some(id.into()),
            added: None,
            quorum: None,
        }
    }

    /// Removes the node `old`, and adds the node `new`, which has another id. The successor of a
    /// witness is a witness too. Among three nodes, the other two have to be present.
    pub fn replace(
        old: impl Into<NodeId>,
        new: impl Into<NodeId>,
        address: impl fmt::Display,
    ) -> Self {
        Self {
            removed: Some(old.into()),
            ..Self::add(new, address)
        }
    }

    /// Changes only the rule for quorum.
    pub fn set_quorum(quorum: Quorum) -> Self {
        Self {
            removed: None,
            added: None,
            quorum: Some(quorum),
        }
    }

    /// Sets the rule for quorum after the change. By default, a change of the number of nodes leads
    /// to a majority, and a replacement keeps the rule. [`Quorum::wait_for_all`] has no effect
    /// here, as it is a setting of each node.
    pub fn quorum(mut self, quorum: Quorum) -> Self {
        self.quorum = Some(quorum);
        self
    }

    /// Sets the IP address and the port of the new node on the
    /// [second link](crate::Config::second_link). This has no effect if no node is added.
    pub fn second_address(mut self, address: core::net::SocketAddr) -> Self {
        if let Some((_, peer)) = &mut self.added {
            peer.second_address = Some(address.to_string());
        }
        self
    }

    /// Returns the node that this change removes.
    #[must_use]
    pub fn removed(&self) -> Option<NodeId> {
        self.removed
    }

    /// Returns the node that this change adds.
    #[must_use]
    pub fn added(&self) -> Option<(NodeId, &Peer)> {
        self.added.as_ref().map(|(id, peer)| (*id, peer))
    }

    /// Returns the rule that this change names.
    #[must_use]
    pub fn named_quorum(&self) -> Option<Quorum> {
        self.quorum
    }
}

/// Why a [`PeerChange`] has failed. Except after [`Unfinished`](Self::Unfinished), the change has
/// no effect.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum PeerChangeError {
    /// An id, an address or the rule is invalid. The text says why.
    #[error("{0}")]
    Invalid(String),
    /// Two nodes would remain, and the change doesn't name [their rule](PeerChange::quorum).
    #[error("two nodes would remain: name their rule with `PeerChange::quorum`")]
    NeedsRule,
    /// The present nodes aren't a majority of the list before the change, after it, or in between.
    /// A replacement removes its old node first, so a pair has to add the new node by itself. A
    /// single node is no majority of two, and can't grow.
    #[error(
        "the present nodes would lack a majority at some step: bring nodes back, or replace a lost node; a pair adds before it removes"
    )]
    NoMajority,
    /// The node to remove was lost, and may still run resources.
    #[error("node {0} hasn't been fenced: make sure that it is off, and confirm that")]
    NotFenced(NodeId),
    /// This member can't store the list.
    #[error("node {0} has no directory, so it would forget the change")]
    NoDirectory(NodeId),
    /// The list is fixed, because the node shares its ring with corosync.
    #[error("the list of nodes is fixed, because it belongs to a corosync.conf")]
    Fixed,
    /// Another change is in progress on this node, or has overtaken this change.
    #[error("another change of the peers has come first")]
    Conflict,
    /// These members haven't confirmed the present list within 10 s. They may have another list
    /// from their settings, or a disk that doesn't work.
    #[error("nodes {0:?} haven't confirmed the present list")]
    Unconfirmed(BTreeSet<NodeId>),
    /// The change has begun, but hasn't ended within a minute, or this node leaves. The members go
    /// on with it whenever a majority is present. Repeat the change to wait for it.
    #[error("the change has begun, and goes on whenever a majority is present")]
    Unfinished,
}
