//! The daemon's answers about resources, and the changes that it accepts. They mirror the types of
//! the resource manager, in a form that serializes to JSON and that clients can use without
//! depending on the manager.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The cluster's resources as agreed by the members.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resources {
    /// The name of the node that answers.
    pub node: String,
    /// True if the members agree on one state; until then, everything else is only this node's
    /// view.
    pub settled: bool,
    /// True if Pacemaker runs this cluster's resources.
    pub pacemaker: bool,
    /// True if this partition may start and stop resources.
    pub quorate: bool,
    /// Name of the designated coordinator.
    pub dc: Option<String>,
    /// The version of the configuration, as `admin_epoch.epoch.num_updates`.
    pub version: String,
    /// The time on which the members have agreed, in seconds since the Unix epoch.
    pub now: u64,
    /// Every node in the nodelist or the configuration, sorted by id.
    pub nodes: Vec<ClusterNode>,
    /// Every configured resource, in the order of the configuration; groups and clones by their
    /// instances.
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
    /// The configured resources that can't be run, each with the reason.
    pub standing: BTreeMap<String, String>,
    /// The names of the nodes that should be fenced but aren't, each with the reason.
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
    /// The name of the member that ran the fence agents, or on which an operator confirmed that the
    /// node is off.
    pub by: String,
    /// True if an operator confirmed that the node is off, instead of a fence device.
    pub confirmed: bool,
    /// When the fencing ended, in seconds since the Unix epoch by this host's clock.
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
    /// The node's state, as the members see it.
    pub state: NodeState,
    /// True if the node is on standby, and so runs no resources.
    pub standby: bool,
    /// True if the node is in maintenance mode, so that its resources are left as they are.
    pub maintenance: bool,
    /// Fail counts and other transient attributes, which last until the node leaves.
    pub attributes: BTreeMap<String, String>,
    /// Attributes that agents have set as private. Rules can't test them.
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
    /// The node has left cleanly, or has never been seen.
    #[default]
    Offline,
    /// The node has disappeared without leaving cleanly.
    Lost,
    /// The node was lost, and has been fenced since.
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
    /// The names of lost nodes on which the resource may still be running.
    pub maybe: Vec<String>,
    /// True if its `target-role` stops it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub disabled: bool,
    /// The action that is changing its state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changing: Option<Changing>,
    /// Why the resource doesn't run, and what would change that. The client fills this in, not the
    /// daemon.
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
    /// The action's call id, which orders the actions on its node.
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
    /// The time until the lease expires, in milliseconds; `None` before its first renewal.
    pub left_ms: Option<u64>,
}

/// The cluster information base.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cib {
    /// `admin_epoch.epoch.num_updates`.
    pub version: String,
    /// The `admin_epoch` and `epoch` of the configuration, to be passed as `base` in
    /// [`Change::Replace`].
    pub base: (u64, u64),
    /// The complete document as XML, with its status.
    pub xml: String,
}

/// A change to the cluster's resources. The answer is the new version of the configuration, once
/// every member has stored it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    /// Replaces the whole configuration.
    Replace {
        /// The whole document.
        xml: String,
        /// The `admin_epoch` and `epoch` of the configuration on which this one is based. If set,
        /// the change fails when someone else has changed the configuration since, so that the
        /// client can read it again.
        base: Option<(u64, u64)>,
    },
    /// Clears histories and failures.
    Cleanup {
        /// The id of the resource; `None` for all resources.
        resource: Option<String>,
        /// The node's name; `None` for all nodes.
        node: Option<String>,
    },
    /// Sets or removes a transient attribute, which lasts until the node leaves.
    Attribute {
        /// The name of the node whose attribute is changed.
        node: String,
        /// The attribute's name.
        name: String,
        /// The value; `None` removes the attribute.
        value: Option<String>,
        /// True if the attribute is only for agents, and hidden from rules.
        #[serde(default)]
        private: bool,
        /// The dampening delay in milliseconds: the time before the cluster learns of the new
        /// value. `None` keeps the attribute's previous delay.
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
    /// The event in structured form.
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
        /// The node ids of the members.
        members: Vec<u32>,
        /// True if the members have quorum.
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
    /// The start of a resource is delayed until the leases of its previous holders have certainly
    /// expired.
    Waits {
        /// The resource.
        resource: String,
        /// The ids of the nodes that may still hold the resource.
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
    /// The leases of a node were revoked, so that its host has released its addresses.
    Revoked {
        /// The node's id.
        node: u32,
    },
    /// A lease of this node has expired.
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
    /// The scheduler can't make a plan.
    NotPlaced {
        /// The reason.
        why: String,
    },
    /// An event for which this protocol has no variant.
    Other,
    /// Events were lost because the reader was too slow.
    Missed {
        /// The number of lost events.
        count: u64,
    },
}
