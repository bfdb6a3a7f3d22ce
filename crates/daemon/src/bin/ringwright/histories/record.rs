//! Parses recorded votequorum histories, which have one JSON object on each line.
//!
//! The `Raw*` types mirror the JSON, and are converted to the scenario types of the quorum code,
//! which the parent module replays.

use std::collections::BTreeMap;
use std::time::Duration;

use ringwright_totem::NodeId;
use ringwright_totem::quorum::scenario::{Op, Scenario, Step, View};
use ringwright_totem::quorum::{DeviceOptions, Options, TwoNode};
use serde::Deserialize;
use serde_json::Value;

/// A history and its seed.
#[derive(Debug)]
pub(super) struct RecordedHistory {
    /// The seed from which the history was generated. It serves as the history's name.
    pub(super) seed: u64,
    /// The configuration, the steps and the recorded views.
    pub(super) scenario: Scenario,
}

/// One line of the file.
#[derive(Deserialize)]
struct RawScenario {
    /// The seed from which the history was generated.
    seed: u64,
    /// The quorum settings of all nodes.
    config: RawConfig,
    /// If corosync refused to start with these settings, the number of the rule that they break.
    startup_error_rule: Option<u8>,
    /// The steps. Each object has the fields of both a [`RawOp`] and a [`RawStep`].
    steps: Vec<Value>,
}

/// The nodelist and the keys of the section `quorum` in corosync.conf.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawConfig {
    /// The nodelist.
    nodes: Vec<RawNode>,
    /// `expected_votes`; 0 if it isn't set.
    #[serde(default)]
    expected_votes: u32,
    /// `votes`: the votes of each node, if there is no nodelist.
    votes: Option<u32>,
    /// `two_node`; 0 for off.
    #[serde(default)]
    two_node: u8,
    /// `wait_for_all`, if it is set.
    wait_for_all: Option<u8>,
    /// `auto_tie_breaker`; 0 for off.
    #[serde(default)]
    auto_tie_breaker: u8,
    /// `auto_tie_breaker_node`: which node decides a tie.
    auto_tie_breaker_node: Option<String>,
    /// `last_man_standing`; 0 for off.
    #[serde(default)]
    last_man_standing: u8,
    /// `last_man_standing_window`, in milliseconds.
    last_man_standing_window: Option<u32>,
    /// The section `device`, if there is a quorum device.
    device: Option<RawDevice>,
}

/// An entry of the nodelist.
#[derive(Deserialize)]
struct RawNode {
    /// `nodeid`.
    id: u32,
    /// `quorum_votes`; 1 if it isn't set.
    votes: Option<u32>,
}

/// The settings of the quorum device.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawDevice {
    /// The device's votes.
    votes: Option<u32>,
    /// The longest time between two polls, in milliseconds.
    timeout: Option<u32>,
    /// The longest time until the first poll after a ring change, in milliseconds.
    sync_timeout: Option<u32>,
}

/// What corosync reported after a step.
#[derive(Deserialize)]
struct RawStep {
    /// The error code that corosync returned, if the step was a call.
    result: Option<u32>,
    /// The view of each running node, by node id.
    views: BTreeMap<u32, RawView>,
}

/// What happens in a step.
#[derive(Deserialize)]
#[serde(tag = "op", rename_all = "snake_case")]
enum RawOp {
    /// A node starts.
    Up {
        /// The node's id.
        node: u32,
        /// The number of the network partition in which it starts.
        partition: u32,
    },
    /// A node crashes or leaves cleanly; votequorum counts both alike.
    #[serde(alias = "leave")]
    Down {
        /// The node's id.
        node: u32,
    },
    /// Some nodes are cut off into a partition of their own.
    Split {
        /// The ids of the affected nodes.
        nodes: Vec<u32>,
        /// The number of the new partition.
        partition: u32,
    },
    /// Two partitions are joined.
    Merge {
        /// The number of the partition that remains.
        into: u32,
        /// The number of the partition whose nodes join it.
        from: u32,
    },
    /// Time passes.
    Wait {
        /// How much, in milliseconds.
        ms: u64,
    },
    /// The quorum device starts to poll on some nodes.
    QdeviceOn {
        /// The ids of the affected nodes.
        nodes: Vec<u32>,
        /// True if the device casts its votes for them.
        cast: BoolOrNumber,
    },
    /// The quorum device stops polling on some nodes, without unregistering.
    QdeviceDie {
        /// The ids of the affected nodes.
        nodes: Vec<u32>,
    },
    /// The quorum device unregisters on some nodes.
    QdeviceOff {
        /// The ids of the affected nodes.
        nodes: Vec<u32>,
    },
    /// The quorum device switches its option `master_wins` on some nodes.
    MasterWins {
        /// The ids of the affected nodes.
        nodes: Vec<u32>,
        /// True for on.
        allow: BoolOrNumber,
    },
    /// A client sets the expected votes.
    SetExpected {
        /// The id of the node on which it calls.
        node: u32,
        /// The new expected votes.
        value: u32,
    },
    /// A client sets a node's votes.
    SetVotes {
        /// The id of the node on which it calls.
        node: u32,
        /// The id of the node whose votes change.
        target: u32,
        /// The new number of votes.
        value: u32,
    },
}

/// One node's view of the votes, as corosync reported it.
#[derive(Deserialize)]
struct RawView {
    /// Whether the node's partition is quorate.
    quorate: BoolOrNumber,
    /// The node's own expected votes.
    expected: u32,
    /// The highest expected votes of any member.
    highest: u32,
    /// The sum of the members' votes.
    total: u32,
    /// The votes needed for quorum.
    quorum: u32,
    /// The flags of `votequorum_getinfo`, as bits.
    flags: u32,
    /// The node's own votes.
    votes: u32,
    /// The votes of the quorum device.
    qdevice_votes: u32,
    /// The ids of the members.
    members: Vec<u32>,
    /// The number of the node's network partition.
    partition: u32,
    /// Not 0 while the node waits for all nodes because of `wait_for_all`.
    wfa_status: Option<u32>,
    /// corosync's `ev_barrier`: the expected votes that were last configured or set.
    ev_barrier: Option<u32>,
    /// The quorum notifications that a client got during the step: whether quorate, and the
    /// members.
    callbacks: Vec<(BoolOrNumber, Vec<u32>)>,
}

/// A boolean, or a number that is true unless it is 0.
#[derive(Clone, Copy, Deserialize)]
#[serde(untagged)]
enum BoolOrNumber {
    /// JSON's `true` or `false`.
    Bool(bool),
    /// A number, of which 0 means false.
    Number(u32),
}

impl RecordedHistory {
    /// Parses a line; an error contains the position in it.
    pub(super) fn parse(line: &str) -> Result<Self, String> {
        let raw: RawScenario =
            serde_json::from_str(line).map_err(|error| error_with_column(&error))?;
        let steps = raw.steps.into_iter().enumerate().map(|(number, value)| {
            step(value).map_err(|error| format!("seed {}, step {number}: {error}", raw.seed))
        });
        Ok(Self {
            seed: raw.seed,
            scenario: Scenario {
                startup_error_rule: raw.startup_error_rule,
                steps: steps.collect::<Result<_, _>>()?,
                options: raw.config.into(),
            },
        })
    }
}

/// Formats serde's error without its line, which is always the first; the caller adds the line in
/// the file.
fn error_with_column(error: &serde_json::Error) -> String {
    let (message, column) = (error.to_string(), error.column());
    let why = message.strip_suffix(&format!(" at line 1 column {column}"));
    why.map_or(message.clone(), |why| format!("{why} at column {column}"))
}

/// Parses one step, whose object has both the operation and its results.
fn step(value: Value) -> Result<Step, serde_json::Error> {
    let op = RawOp::deserialize(&value)?;
    let RawStep { result, views } = serde_json::from_value(value)?;
    let views = views.into_iter();
    Ok(Step {
        op: op.into(),
        result,
        views: views.map(|(id, view)| (NodeId(id), view.into())).collect(),
    })
}

fn ids(ids: Vec<u32>) -> Vec<NodeId> {
    ids.into_iter().map(NodeId).collect()
}

impl From<BoolOrNumber> for bool {
    fn from(truth: BoolOrNumber) -> Self {
        match truth {
            BoolOrNumber::Bool(truth) => truth,
            BoolOrNumber::Number(number) => number != 0,
        }
    }
}

impl From<RawConfig> for Options {
    fn from(raw: RawConfig) -> Self {
        Self {
            nodes: raw
                .nodes
                .into_iter()
                .map(|node| (NodeId(node.id), node.votes.unwrap_or(1)))
                .collect(),
            expected_votes: raw.expected_votes,
            votes: raw.votes,
            two_node: raw.two_node,
            two_node_semantics: TwoNode::Corosync,
            counts_own_list: false,
            witnesses: Vec::new(),
            wait_for_all: raw.wait_for_all,
            auto_tie_breaker: raw.auto_tie_breaker,
            auto_tie_breaker_node: raw.auto_tie_breaker_node,
            last_man_standing: raw.last_man_standing,
            last_man_standing_window: raw.last_man_standing_window,
            device: raw.device.map(|device| DeviceOptions {
                votes: device.votes,
                timeout: device.timeout,
                sync_timeout: device.sync_timeout,
                ..DeviceOptions::default()
            }),
        }
    }
}

impl From<RawOp> for Op {
    fn from(raw: RawOp) -> Self {
        match raw {
            RawOp::Up { node, partition } => Self::Up {
                node: NodeId(node),
                partition,
            },
            RawOp::Down { node } => Self::Down(NodeId(node)),
            RawOp::Split { nodes, partition } => Self::Split {
                nodes: ids(nodes),
                partition,
            },
            RawOp::Merge { into, from } => Self::Merge { into, from },
            RawOp::Wait { ms } => Self::Wait(Duration::from_millis(ms)),
            RawOp::QdeviceOn { nodes, cast } => Self::DeviceOn {
                nodes: ids(nodes),
                cast: cast.into(),
            },
            RawOp::QdeviceDie { nodes } => Self::DeviceDie(ids(nodes)),
            RawOp::QdeviceOff { nodes } => Self::DeviceOff(ids(nodes)),
            RawOp::MasterWins { nodes, allow } => Self::MasterWins {
                nodes: ids(nodes),
                allow: allow.into(),
            },
            RawOp::SetExpected { node, value } => Self::SetExpected {
                node: NodeId(node),
                value,
            },
            RawOp::SetVotes {
                node,
                target,
                value,
            } => Self::SetVotes {
                node: NodeId(node),
                target: NodeId(target),
                value,
            },
        }
    }
}

impl From<RawView> for View {
    fn from(raw: RawView) -> Self {
        Self {
            quorate: raw.quorate.into(),
            expected: raw.expected,
            highest: raw.highest,
            total: raw.total,
            quorum: raw.quorum,
            flags: raw.flags,
            votes: raw.votes,
            qdevice_votes: raw.qdevice_votes,
            members: ids(raw.members),
            partition: raw.partition,
            wfa_status: raw.wfa_status.map(|status| status != 0),
            ev_barrier: raw.ev_barrier,
            callbacks: raw
                .callbacks
                .into_iter()
                .map(|(quorate, members)| (quorate.into(), ids(members)))
                .collect(),
        }
    }
}
