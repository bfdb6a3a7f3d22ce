//! Totem traffic, reduced to what is needed for reconstructing rings.
//!
//! Captures and journals are both converted to [`RingDatagram`]s, so that the module `rings` can
//! analyse either.

use std::collections::BTreeSet;

use ringwright_totem::wire::Frame;
use ringwright_totem::{NodeId, RingId};

use super::fact::Position;

/// A datagram of the protocol.
#[derive(Clone, Debug)]
pub(crate) struct RingDatagram {
    /// When it was seen.
    pub(crate) at: Position,
    /// The sender.
    pub(crate) from: NodeId,
    /// The receiver, if known.
    pub(crate) to: Option<NodeId>,
    /// What it says about rings.
    pub(crate) info: RingInfo,
}

/// The information about rings in a datagram.
#[derive(Clone, Debug)]
pub(crate) enum RingInfo {
    /// A ring's token.
    Token {
        /// The ring's id.
        ring: RingId,
        /// The number of retransmit requests in the token.
        requests: u64,
    },
    /// A ring's message, from its originator.
    Message {
        /// The ring's id.
        ring: RingId,
    },
    /// A merge-detect message, with which a ring announces itself to other rings.
    Merge {
        /// The ring's id.
        ring: RingId,
    },
    /// A membership proposal.
    Join {
        /// All nodes that the sender knows of.
        names: BTreeSet<NodeId>,
        /// The nodes that it considers failed.
        failed: BTreeSet<NodeId>,
        /// The sequence number of its last ring.
        sequence: u64,
    },
    /// A leave announcement.
    Leave,
    /// A ring being formed; members that have passed on the token have added their previous ring.
    Commit {
        /// The new ring's id.
        ring: RingId,
        /// The new ring's members.
        members: Vec<NodeId>,
        /// The previous ring of each member that has passed the token on.
        origins: Vec<(NodeId, RingId)>,
    },
    /// A request to release the token.
    Hold {
        /// The ring's id.
        ring: RingId,
    },
    /// A ping or another signal on a link of knet, which only shows that the node runs.
    Signal,
}

impl RingInfo {
    /// Returns a frame's sender and content.
    pub(crate) fn from_frame(frame: &Frame) -> (NodeId, Self) {
        match frame {
            Frame::Token(token) => {
                let (ring, requests) = (token.ring_id, token.rtr.len() as u64);
                (token.header.node, Self::Token { ring, requests })
            }
            Frame::Mcast(mcast) => (
                mcast.system_from,
                Self::Message {
                    ring: mcast.ring_id,
                },
            ),
            Frame::MergeDetect(merge) => (
                merge.system_from,
                Self::Merge {
                    ring: merge.ring_id,
                },
            ),
            Frame::Join(join) if join.is_leave() => (join.system_from, Self::Leave),
            Frame::Join(join) => {
                let names = join.proc_list.iter().copied().collect();
                let info = Self::Join {
                    names,
                    failed: join.failed_list.iter().copied().collect(),
                    sequence: join.ring_seq,
                };
                (join.system_from, info)
            }
            Frame::Commit(commit) => {
                let members = commit.members.iter().map(|(node, _)| *node).collect();
                let filled = commit.members.iter().take(commit.memb_index);
                let origins = filled.map(|(node, entry)| (*node, entry.ring_id));
                let info = Self::Commit {
                    ring: commit.ring_id,
                    members,
                    origins: origins.collect(),
                };
                (commit.header.node, info)
            }
            Frame::HoldCancel(hold) => (hold.header.node, Self::Hold { ring: hold.ring_id }),
        }
    }

    /// Returns true if it belongs to an operational ring.
    pub(crate) fn is_operational(&self) -> bool {
        matches!(
            self,
            Self::Token { .. } | Self::Message { .. } | Self::Merge { .. } | Self::Hold { .. }
        )
    }

    /// Returns the sender's ring; a JOIN contains only the sequence number.
    pub(crate) fn ring_of(&self, sender: NodeId) -> Option<RingId> {
        match self {
            Self::Token { ring, .. }
            | Self::Message { ring }
            | Self::Merge { ring }
            | Self::Hold { ring } => Some(*ring),
            Self::Join { sequence, .. } => Some(RingId::new(sender, *sequence)),
            Self::Commit { origins, .. } => {
                let mut origins = origins.iter();
                origins.find(|(node, _)| *node == sender).map(|own| own.1)
            }
            Self::Leave | Self::Signal => None,
        }
    }

    /// Returns the proposed or announced members.
    pub(crate) fn named_members(&self) -> impl Iterator<Item = NodeId> {
        let (some, more) = match self {
            Self::Join { names, .. } => (Some(names), None),
            Self::Commit { members, .. } => (None, Some(members)),
            _ => (None, None),
        };
        some.into_iter()
            .flatten()
            .chain(more.into_iter().flatten())
            .copied()
    }

    /// Returns true if a node outside the sender's ring reacts to it, which shows that the node
    /// received it.
    pub(crate) fn expects_answer(&self) -> bool {
        matches!(self, Self::Join { .. } | Self::Merge { .. })
    }
}
