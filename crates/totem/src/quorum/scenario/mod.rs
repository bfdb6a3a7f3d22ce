//! Recorded histories of whole clusters, replayed against our own services.
//!
//! A [`Scenario`] has a configuration and steps, with the view of every running node after each
//! step. A [`QuorumCluster`] runs the steps in virtual time, and [`Scenario::replay`] compares the
//! results. Recordings of corosync 3.1.7 need options with
//! [`TwoNode::Corosync`](super::TwoNode::Corosync).

mod cluster;
mod fingerprint;
mod view;

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::time::Duration;

pub use cluster::{Order, QuorumCluster};
pub use view::View;

use super::{Options, Votequorum};
use crate::NodeId;

/// A recorded history, starting without running nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scenario {
    /// The corosync.conf of all nodes.
    pub options: Options,
    /// The rule ([`Refusal::rule`](super::Refusal::rule)) that prevents all nodes from starting;
    /// there are no steps in that case.
    pub startup_error_rule: Option<u8>,
    /// The steps, in order.
    pub steps: Vec<Step>,
}

/// One step of a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// The operation.
    pub op: Op,
    /// The result of the call, 1 or an error [code](super::CallError::code). Only
    /// [`Op::SetExpected`] and [`Op::SetVotes`] have one.
    pub result: Option<u32>,
    /// The view of each running node after the step.
    pub views: BTreeMap<NodeId, View>,
}

/// An operation on the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Op {
    /// A node boots: first in a ring of its own, then in one ring with the partition's members.
    Up {
        /// The node.
        node: NodeId,
        /// The partition that it boots into.
        partition: u32,
    },
    /// A node crashes or exits cleanly; votequorum counts both alike.
    Down(NodeId),
    /// These nodes split off into another partition.
    Split {
        /// The nodes.
        nodes: Vec<NodeId>,
        /// Their new partition.
        partition: u32,
    },
    /// Two partitions become one ring.
    Merge {
        /// The partition that remains.
        into: u32,
        /// The partition that is merged into it.
        from: u32,
    },
    /// Time passes.
    Wait(Duration),
    /// The nodes' device daemons register if necessary and start polling.
    DeviceOn {
        /// The nodes.
        nodes: Vec<NodeId>,
        /// True if the device casts its vote.
        cast: bool,
    },
    /// The nodes' device daemons die.
    DeviceDie(Vec<NodeId>),
    /// The nodes' device daemons unregister.
    DeviceOff(Vec<NodeId>),
    /// Sets whether the device's vote alone is enough.
    MasterWins {
        /// The nodes.
        nodes: Vec<NodeId>,
        /// True to allow it.
        allow: bool,
    },
    /// `corosync-quorumtool -e`.
    SetExpected {
        /// The node that makes the call.
        node: NodeId,
        /// The expected votes.
        value: u32,
    },
    /// `corosync-quorumtool -n -v`.
    SetVotes {
        /// The node that makes the call.
        node: NodeId,
        /// The node whose votes change.
        target: NodeId,
        /// The votes.
        value: u32,
    },
}

/// A difference between the recording and the replay.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mismatch {
    /// The index of the step. Also 0 if the nodes started but should not have, or vice versa.
    pub step: usize,
    /// The node; `None` if the difference concerns the whole step.
    pub node: Option<NodeId>,
    /// The name of the field that differs.
    pub field: &'static str,
    /// The recorded value.
    pub expected: String,
    /// The replayed value.
    pub got: String,
}

impl Scenario {
    /// Replays the history and returns all differences. Calls `watch` with the cluster after each
    /// step.
    pub fn replay(
        &self,
        order: Order,
        mut watch: impl FnMut(usize, &Step, &QuorumCluster),
    ) -> Vec<Mismatch> {
        let mut found = self.start_mismatch().into_iter().collect::<Vec<_>>();
        let mut cluster = QuorumCluster::new(self.options.clone(), order);
        for (number, step) in self.steps.iter().enumerate() {
            let result = cluster.apply(&step.op);
            watch(number, step, &cluster);
            let differs = |node, (field, expected, got)| Mismatch {
                step: number,
                node,
                field,
                expected,
                got,
            };
            if result != step.result {
                let (expected, got) = (format!("{:?}", step.result), format!("{result:?}"));
                found.push(differs(None, ("result", expected, got)));
            }
            let views = cluster.views();
            if !views.keys().eq(step.views.keys()) {
                let ids = |views: &BTreeMap<_, _>| format!("{:?}", views.keys());
                found.push(differs(None, ("views", ids(&step.views), ids(&views))));
            }
            for (node, recorded) in &step.views {
                let got = views.get(node);
                let fields = got.map_or_else(Vec::new, |got| recorded.differences(*node, got));
                found.extend(fields.into_iter().map(|field| differs(Some(*node), field)));
            }
        }
        found
    }

    /// Returns the number of recorded views.
    #[must_use]
    pub fn view_count(&self) -> usize {
        self.steps.iter().map(|step| step.views.len()).sum()
    }

    fn start_mismatch(&self) -> Option<Mismatch> {
        let (me, _) = self.options.nodes.first()?;
        let got = Votequorum::new(*me, &self.options).err();
        let rule = got.map(|refusal| refusal.rule());
        (rule != self.startup_error_rule).then(|| Mismatch {
            step: 0,
            node: None,
            field: "startup_error_rule",
            expected: format!("{:?}", self.startup_error_rule),
            got: format!("{rule:?}"),
        })
    }
}

impl fmt::Display for Mismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "step {}", self.step)?;
        if let Some(node) = self.node {
            write!(f, ", node {node}")?;
        }
        let Self {
            field,
            expected,
            got,
            ..
        } = self;
        write!(f, ": {field}: expected {expected}, got {got}")
    }
}
