//! The request to run one action of a resource agent. The manager puts an [`Action`] into
//! [`Output::Act`](crate::Output::Act), and the executor runs it.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use core::fmt;
use core::str::FromStr;
use core::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Agent, Lease};

/// The id of one request to the executor, which the answer repeats. An answer with an id that is no
/// longer awaited is ignored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct AttemptId(pub u64);

/// An OCF agent action. [`Operation::name`] is the word on the agent's command line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Operation {
    /// Start the resource.
    Start,
    /// Stop the resource. Succeeds if it is already stopped.
    Stop,
    /// Check the resource's state. Without an interval, this is a probe, and the resource may well
    /// not be running here.
    Monitor,
    /// Promote an unpromoted instance.
    Promote,
    /// Demote a promoted instance.
    Demote,
    /// Receive a notification about the clone's other instances.
    Notify,
    /// Apply changed parameters without a restart (OCF 1.0).
    Reload,
    /// Apply changed agent parameters without a restart (OCF 1.1).
    ReloadAgent,
    /// Migrate the running resource to another node; runs on the old node.
    MigrateTo,
    /// Migrate the running resource from another node; runs on the new node.
    MigrateFrom,
    /// Print the agent's metadata as XML.
    MetaData,
    /// Validate the parameters.
    ValidateAll,
}

impl Operation {
    /// All operations, for parsing their names.
    const ALL: [Self; 12] = [
        Self::Start,
        Self::Stop,
        Self::Monitor,
        Self::Promote,
        Self::Demote,
        Self::Notify,
        Self::Reload,
        Self::ReloadAgent,
        Self::MigrateTo,
        Self::MigrateFrom,
        Self::MetaData,
        Self::ValidateAll,
    ];

    /// Name on an OCF agent's command line and in a CIB's `op`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Start => "start",
            Self::Stop => "stop",
            Self::Monitor => "monitor",
            Self::Promote => "promote",
            Self::Demote => "demote",
            Self::Notify => "notify",
            Self::Reload => "reload",
            Self::ReloadAgent => "reload-agent",
            Self::MigrateTo => "migrate_to",
            Self::MigrateFrom => "migrate_from",
            Self::MetaData => "meta-data",
            Self::ValidateAll => "validate-all",
        }
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The error for a name that isn't an operation of a resource agent. It holds that name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("'{0}' is not a resource operation")]
pub struct UnknownOperation(pub String);

impl FromStr for Operation {
    type Err = UnknownOperation;

    fn from_str(name: &str) -> Result<Self, UnknownOperation> {
        let operation = Self::ALL.into_iter().find(|op| op.name() == name);
        operation.ok_or_else(|| UnknownOperation(name.to_string()))
    }
}

/// A single action on a single resource.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Action {
    /// Id of this attempt.
    pub attempt: AttemptId,
    /// Resource id, with the instance for clones: `ClusterIP`, `ping:0`.
    pub resource: String,
    /// Agent that runs the action.
    pub agent: Agent,
    /// Operation to run.
    pub operation: Operation,
    /// Interval of a recurring operation. Zero for all others; a monitor with interval zero is a
    /// probe.
    pub interval: Duration,
    /// Time after which the action is terminated and counts as failed; Pacemaker's default is 20 s.
    pub timeout: Duration,
    /// Resource parameters by name: `ip`, `cidr_netmask`.
    pub parameters: BTreeMap<String, String>,
    /// Environment passed to the agent besides `interval`, `timeout` and `name`: meta-attributes of
    /// the resource and the operation by their CIB names (`clone-max`, `on_node`, `notify_type`).
    pub meta: BTreeMap<String, String>,
    /// How long the resource may be held. Only set when starting an address
    /// ([`Agent::is_address`]). Without a lease, the address stays until it is stopped, as in
    /// Pacemaker.
    pub lease: Option<Lease>,
}

impl Action {
    /// Returns true if this only checks whether the resource is running here.
    #[must_use]
    pub fn is_probe(&self) -> bool {
        self.operation == Operation::Monitor && self.interval.is_zero()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operation_names_parse() {
        for operation in Operation::ALL {
            assert_eq!(operation.name().parse(), Ok(operation));
        }
        let refused = "restart".parse::<Operation>().unwrap_err();
        assert_eq!(refused.to_string(), "'restart' is not a resource operation");
    }
}
