//! The daemon's answers about resources, and the changes it accepts.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The cluster's resources as agreed by the members.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resources {
    /// The node that answers.
    pub node: String,
    /// True if the members agree on one state; until then, everything else is only this node's view.
    pub settled: bool,
    /// True if Pacemaker runs this cluster's resources.
    pub pacemaker: bool,
    /// True if this partition may start and stop resources.
    pub quorate: bool,
    /// Name of the designated coordinator.
    pub dc: Option<String>,
    /// `admin_epoch.epoch.num_updates`.
    pub version: String,
    /// The agreed time in seconds since 1970.
    pub now: u64,
    /// Every node in the nodelist or the configuration, sorted by id.
    pub nodes: Vec<ClusterNode>,
    /// Every configured resource, in the order of the configuration; groups and clones by their instances.
    pub resources: Vec<Resource>,
    /// Failed actions, with the latest result of each.
    pub failures: Vec<Failure>,
    /// Duration of the leases on addresses in milliseconds; `None` without leases.
    pub lease_ms: Option<u64>,
    /// The leases held by this node.
    pub leases: Vec<Lease>,
    /// The actions in progress.
    pub running: Vec<String>,
    /// Warnings about the configuration.
    pub warnings: Vec<String>,
    /// Why this partition has no quorum, and what would change that; `None` if it is quorate.
    pub no_quorum: Option<String>,
    /// Configured resources that can't be run, with the reason.
    pub standing: BTreeMap<String, String>,
    /// Nodes that should be fenced but aren't, with the reason.
    pub unfenced: BTreeMap<String, String>,
    /// The last 100 fencings that ended while this daemon ran, oldest first.
    pub fencings: Vec<PastFencing>,
    /// Why there is no plan, or which parts of it are impossible.
    pub impossible: Vec<String>,
}

/// A fencing that has ended.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PastFencing {
    /// Name of the node to fence.
    pub node: String,
    /// Name of the member that asked the devices, or where an operator confirmed that the node is off.
    pub by: String,
    /// True if no device reported it, but an operator confirmed it.
    pub confirmed: bool,
    /// The end, in seconds since 1970 by this host's clock.
    pub at: u64,
    /// The reason if it failed.
    pub failure: Option<String>,
}

/// The nodes, for commands that agents call.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Nodes {
    /// The node that answers.
    pub node: String,
    /// True if this partition has quorum.
    pub quorate: bool,
    /// Every node in the nodelist or the configuration, sorted by id.
    pub nodes: Vec<ClusterNode>,
}

/// A node of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterNode {
    /// The id.
    pub id: u32,
    /// The name.
    pub name: String,
    /// The members' view of it.
    pub state: NodeState,
    /// True if it runs no resources for now.
    pub standby: bool,
    /// True if its resources are left as they are.
    pub maintenance: bool,
    /// Fail counts and other transient attributes, which last until the node leaves.
    pub attributes: BTreeMap<String, String>,
    /// Private attributes of agents: rules can't test them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub private: BTreeMap<String, String>,
    /// Why it isn't in the ring, if the node that answers can tell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
}

impl ClusterNode {
    /// Returns the transient attributes, except deleted ones and those that record failures.
    pub fn attributes_without_failures(&self) -> impl Iterator<Item = (&String, &String)> {
        let all = self.attributes.iter();
        all.filter(|(name, value)| {
            !value.is_empty()
                && !name.starts_with("fail-count-")
                && !name.starts_with("last-failure-")
        })
    }
}

/// The members' view of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodeState {
    /// A member that may run resources.
    Online,
    /// In the ring without a resource manager: it only votes.
    VotingOnly,
    /// In the ring with Pacemaker, which manages its own resources.
    Pacemaker,
    /// Left cleanly, or was never seen.
    #[default]
    Offline,
    /// Disappeared without leaving.
    Lost,
    /// Lost and fenced since.
    Fenced,
}

/// A resource, or an instance of a clone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resource {
    /// The id.
    pub id: String,
    /// Such as `ocf:heartbeat:IPaddr2`; empty if no longer configured.
    pub agent: String,
    /// `Started`, `Promoted` …; `Stopped` if it runs on no node.
    pub role: String,
    /// Members that report running it.
    pub nodes: Vec<String>,
    /// Lost nodes that may still be running it.
    pub maybe: Vec<String>,
    /// True if its `target-role` stops it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub disabled: bool,
    /// The action that is changing its state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changing: Option<Changing>,
    /// Why it doesn't run, and what would change that. Determined by the client.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
}

/// An action that starts, stops or moves a resource.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Changing {
    /// Such as `stop`.
    pub operation: String,
    /// The node's name.
    pub node: String,
}

/// A failed action.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// The resource.
    pub resource: String,
    /// Such as `monitor_30000`.
    pub operation: String,
    /// The node's name.
    pub node: String,
    /// The agent's exit code, as in a CIB.
    pub code: u8,
    /// The `op-status`, as in a CIB.
    pub status: u8,
    /// The action's number on its node.
    pub call: u32,
    /// The agent's message.
    pub reason: String,
    /// The last lines that the agent logged, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub log: Vec<String>,
    /// Time of the failure in seconds since 1970.
    pub at: u64,
    /// Duration in milliseconds.
    pub took_ms: u32,
}

/// A lease that the answering node holds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lease {
    /// The resource held.
    pub resource: String,
    /// Remaining time in milliseconds; `None` before the first renewal.
    pub left_ms: Option<u64>,
}

/// The cluster information base.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cib {
    /// `admin_epoch.epoch.num_updates`.
    pub version: String,
    /// `admin_epoch` and `epoch`: the base version for changes.
    pub base: (u64, u64),
    /// The complete document as XML, with its status.
    pub xml: String,
}

/// A change; the answer is the new version, once every member has stored it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    /// Replaces the configuration. With `base`, fails if the current version is a different one, so that the client can read it
    /// again.
    Replace {
        /// The whole document.
        xml: String,
        /// `admin_epoch` and `epoch` of the configuration that it was made from.
        base: Option<(u64, u64)>,
    },
    /// Clears histories and failures.
    Cleanup {
        /// The resource, or all.
        resource: Option<String>,
        /// The node's name, or all nodes.
        node: Option<String>,
    },
    /// Sets or removes a transient attribute, which lasts until the node leaves.
    Attribute {
        /// The node's name, or all nodes.
        node: String,
        /// The attribute's name.
        name: String,
        /// The value; `None` removes the attribute.
        value: Option<String>,
        /// True if only agents use it.
        #[serde(default)]
        private: bool,
        /// How long the value must stay before the cluster reacts, in milliseconds; without it, as last time.
        #[serde(default)]
        delay_ms: Option<u64>,
    },
    /// Treats a running resource as if its monitor had failed.
    Fail {
        /// The resource.
        resource: String,
        /// The name of the node on which it runs.
        node: String,
    },
    /// Records the operator's confirmation that a lost node is off.
    ConfirmFenced {
        /// The node's name.
        node: String,
    },
}

/// A resource event with its text, as shown by `events`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DescribedEvent {
    /// The event, for programs.
    #[serde(flatten)]
    pub event: ResourceEvent,
    /// The event in the words of the daemon's log, with nodes by their names.
    pub text: String,
}

/// A resource event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "snake_case")]
pub enum ResourceEvent {
    /// The members agree on one state.
    Settled {
        /// The ids of these nodes.
        members: Vec<u32>,
        /// True if they may act.
        quorate: bool,
        /// The configuration's version.
        version: String,
        /// The id of the designated coordinator.
        dc: u32,
    },
    /// The configuration changed.
    Configured {
        /// The configuration's version.
        version: String,
    },
    /// Actions were planned.
    Planned {
        /// The plan's number.
        transition: u32,
        /// The number of actions.
        steps: usize,
    },
    /// A plan is complete, or was abandoned.
    Ended {
        /// The plan's number.
        transition: u32,
        /// Why it was abandoned.
        abandoned: Option<String>,
    },
    /// An action has ended.
    Done {
        /// The node's id.
        node: u32,
        /// The resource.
        resource: String,
        /// Such as `start`.
        operation: String,
        /// Interval of a recurring action in milliseconds, or 0.
        interval_ms: u64,
        /// The `op-status`, as in a CIB.
        status: u8,
        /// The agent's exit code.
        code: u8,
        /// The exit code that was expected.
        expected: u8,
        /// The agent's message.
        reason: String,
    },
    /// A start waits until other nodes cannot hold the resource any more.
    Waits {
        /// The resource.
        resource: String,
        /// The ids of these nodes.
        holders: Vec<u32>,
    },
    /// A resource failed repeatedly, and is tried again after a pause.
    Pauses {
        /// The resource.
        resource: String,
        /// Failures in a row.
        failures: u32,
        /// The pause in milliseconds.
        pause_ms: u64,
    },
    /// A host was made to release its addresses.
    Revoked {
        /// The node's id.
        node: u32,
    },
    /// A lease of this node ran out.
    Lapsed {
        /// The resource.
        resource: String,
    },
    /// A lease of this node could not be renewed.
    NotRenewed {
        /// The resource.
        resource: String,
        /// The reason.
        why: String,
    },
    /// A node was fenced, or could not be.
    Fenced {
        /// The node's id.
        node: u32,
        /// Why it could not be.
        failure: Option<String>,
    },
    /// Nothing can be planned.
    NotPlaced {
        /// The reason.
        why: String,
    },
    /// An event without a variant of its own yet.
    Other,
    /// Events were lost because the reader was too slow.
    Missed {
        /// The number of lost events.
        count: u64,
    },
}
