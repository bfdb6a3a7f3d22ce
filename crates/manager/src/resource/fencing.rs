//! The request to run a fence agent. The manager puts a [`Fencing`] into
//! [`Output::Fence`](crate::Output::Fence), and the executor runs it.

use alloc::collections::BTreeMap;
use alloc::string::String;
use core::fmt;
use core::time::Duration;

use serde::{Deserialize, Serialize};

/// An action of a fence agent. [`FenceOperation::name`] is the value of its `action` parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum FenceOperation {
    /// Cut the power, or the equivalent.
    Off,
    /// Restore the power.
    On,
    /// Cut the power, then restore it.
    Reboot,
    /// Report the target's power state: exit code 0 for on, 2 for off.
    Status,
    /// Check that the device responds.
    Monitor,
    /// List the targets that the device can fence, one per line.
    List,
    /// Print the agent's metadata as XML.
    Metadata,
    /// Check whether the device can fence the target, by the method that `pcmk_host_check` sets.
    /// This isn't an action of the agents: the executor carries it out. The exit code is 0 if the
    /// device can, and 6 with a reason if it can't.
    Serves,
}

impl FenceOperation {
    /// Name in the fence agents' interface.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::On => "on",
            Self::Reboot => "reboot",
            Self::Status => "status",
            Self::Monitor => "monitor",
            Self::List => "list",
            Self::Metadata => "metadata",
            Self::Serves => "serves",
        }
    }

    /// Returns true if success means that the target is off or restarted.
    #[must_use]
    pub fn stops_target(self) -> bool {
        matches!(self, Self::Off | Self::Reboot)
    }
}

impl fmt::Display for FenceOperation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A single request to a fence agent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fencing {
    /// Agent name: `fence_ipmilan`.
    pub agent: String,
    /// Operation to run.
    pub operation: FenceOperation,
    /// The node to fence. `None` if the request is about the device itself.
    pub target: Option<String>,
    /// The device's parameters as configured. Most, such as `ip` and `username`, are for the agent.
    /// Those that begin with `pcmk_` control how the executor calls the agent.
    pub parameters: BTreeMap<String, String>,
    /// Time after which the request is terminated and counts as failed, unless a parameter such as
    /// `pcmk_reboot_timeout` overrides it. Pacemaker's `stonith-timeout` defaults to 60 s.
    pub timeout: Duration,
}
