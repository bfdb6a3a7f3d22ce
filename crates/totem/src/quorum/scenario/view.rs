//! The state of one node after a step of a replayed history, and its comparison with the state that
//! real corosync had.

use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use core::fmt;

use crate::NodeId;

/// The state of a node after a step, as reported by the node itself and to the quorum service.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct View {
    /// True if the node is quorate.
    pub quorate: bool,
    /// The node's expected votes.
    pub expected: u32,
    /// The highest expected votes of all members.
    pub highest: u32,
    /// The votes present.
    pub total: u32,
    /// The votes needed.
    pub quorum: u32,
    /// Bits of [`info_flag`](crate::quorum::info_flag).
    pub flags: u32,
    /// The node's own votes.
    pub votes: u32,
    /// The quorum device's votes.
    pub qdevice_votes: u32,
    /// The ring last reported to the quorum service; empty before the first.
    pub members: Vec<NodeId>,
    /// The partition that the node is in.
    pub partition: u32,
    /// True while waiting for all nodes; `None` if it never has.
    pub wfa_status: Option<bool>,
    /// The expected votes that were last configured or set.
    pub ev_barrier: Option<u32>,
    /// Each quorum state and ring reported to the quorum service in this step.
    pub callbacks: Vec<(bool, Vec<NodeId>)>,
}

impl View {
    /// Returns the fields in which `got` differs from this recording of `node`: name, recorded
    /// value, replayed value.
    pub(super) fn differences(
        &self,
        node: NodeId,
        got: &Self,
    ) -> Vec<(&'static str, String, String)> {
        self.fields(node)
            .into_iter()
            .zip(got.fields(node))
            .filter(|((_, recorded), (_, got))| recorded != got)
            .map(|((name, recorded), (_, got))| (name, recorded, got))
            .collect()
    }

    fn fields(&self, node: NodeId) -> [(&'static str, String); 13] {
        // Before the first decision a node is alone, whether or not it reports itself as a member.
        let members = if self.members.is_empty() {
            vec![node]
        } else {
            self.members.clone()
        };
        [
            ("quorate", format!("{}", self.quorate)),
            ("expected", format!("{}", self.expected)),
            ("highest", format!("{}", self.highest)),
            ("total", format!("{}", self.total)),
            ("quorum", format!("{}", self.quorum)),
            ("flags", format!("{}", self.flags)),
            ("votes", format!("{}", self.votes)),
            ("qdevice_votes", format!("{}", self.qdevice_votes)),
            ("members", format!("{members:?}")),
            ("partition", format!("{}", self.partition)),
            ("wfa_status", format!("{:?}", self.wfa_status)),
            ("ev_barrier", format!("{:?}", self.ev_barrier)),
            ("callbacks", format!("{:?}", self.callbacks)),
        ]
    }
}

impl fmt::Display for View {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "partition {} {:?}: {}, votes {} of {} expected (highest {}), {} needed",
            self.partition,
            self.members,
            if self.quorate {
                "quorate"
            } else {
                "not quorate"
            },
            self.total,
            self.expected,
            self.highest,
            self.quorum,
        )
    }
}
