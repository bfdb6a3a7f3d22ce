//! **Internal to ringwright: any release may change it.**
//!
//! The daemon's control protocol: requests, answers, and a client.
//!
//! A connection carries one request, which is a line of JSON, and its answer: one line, or a line per event for a client that
//! follows them.

pub mod client;
pub mod daemon;
pub mod report;
pub mod resources;

use std::env;
use std::path::PathBuf;

use nix::unistd::geteuid;
use serde::{Deserialize, Serialize};

/// Maximum number of simultaneous clients. The remaining file descriptors are for leases, stores and agents.
pub const CLIENTS_MAX: usize = 100;

/// Maximum number of clients that stay connected to follow events, so that there is always room for an operator's command.
pub const FOLLOWERS_MAX: usize = 80;

/// Maximum length of a request in bytes: the longest configuration with every byte escaped in JSON, and some room.
pub const REQUEST_MAX: u64 = 8 << 20;

/// Maximum length of an answer in bytes: a configuration with the status of many nodes.
pub const ANSWER_MAX: u64 = 64 << 20;

/// A client's request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    /// Returns a [`report::Status`] once a synchronised ring has as many members as requested.
    Status {
        /// Wait for this number of members.
        wait_members: Option<usize>,
    },
    /// Returns a [`report::Quorum`].
    Quorum,
    /// Returns the [`report::Links`].
    Links,
    /// Returns the [`report::CmapEntry`]s that start with any of the prefixes, or all.
    Cmap {
        /// The statistics instead of the configuration map.
        stats: bool,
        /// Starts of the keys; all if empty.
        prefixes: Vec<String>,
    },
    /// Changes the expected votes.
    SetExpected {
        /// The new number.
        votes: u32,
    },
    /// Changes a node's votes.
    SetVotes {
        /// The node's id.
        node: u32,
        /// The new number.
        votes: u32,
    },
    /// Stops waiting for all nodes.
    CancelWaitForAll,
    /// Makes all members reload their corosync.conf. Returns a line with the keys that need a restart, if there are any, or the
    /// reason why this node's file is not used.
    Reload,
    /// Reports the [`report::GroupEvent`]s of a group until the client hangs up.
    Watch {
        /// The group's name.
        group: String,
    },
    /// Returns [`resources::Resources`] once as many members as requested agree and no action is in progress.
    Resources {
        /// Wait for this number of members; 0 stands for any number.
        wait_members: Option<usize>,
    },
    /// Returns the [`resources::Nodes`].
    Nodes,
    /// Returns the [`resources::Cib`].
    Cib,
    /// Returns the CIB as passed to placement: resources that can't be run are unmanaged, and leased resources of lost nodes are
    /// gone.
    PlacedCib,
    /// Changes the shared state; returns the new version as text once every member has stored it.
    Change(resources::Change),
    /// Stops this node's resources ahead of a stop of the daemon, and answers once the node could leave.
    StopResources,
    /// Reports [`resources::DescribedEvent`]s until the client hangs up.
    ResourceEvents,
    /// Takes one [`report::Payload`] per line until the client shuts down its side; returns the number of delivered messages.
    Send {
        /// The group's name.
        group: String,
    },
}

impl Request {
    /// Returns true if the client stays connected until it hangs up.
    pub fn follows(&self) -> bool {
        matches!(
            self,
            Self::Watch { .. } | Self::Send { .. } | Self::ResourceEvents
        )
    }
}

/// The answer to a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Answer<T> {
    /// The answer.
    Ok(T),
    /// An error message; for corosync's calls, only the name of the error.
    Error(String),
}

/// Pacemaker commands that agents call. `ringwright` implements them when called by these names.
pub const COMMANDS: [&str; 10] = [
    "attrd_updater",
    "cibadmin",
    "crm_attribute",
    "crm_master",
    "crm_mon",
    "crm_node",
    "crm_resource",
    "crm_simulate",
    "pacemakerd",
    "stonith_admin",
];

/// The environment variable that gives agents' commands the control socket.
pub const CONTROL: &str = "RINGWRIGHT_CONTROL";

/// Returns the default path of the control socket for this user.
pub fn default_path() -> PathBuf {
    let runtime = env::var_os("XDG_RUNTIME_DIR").map(PathBuf::from);
    let directory = match runtime {
        Some(directory) if !geteuid().is_root() => directory.join("ringwright"),
        _ => PathBuf::from("/run/ringwright"),
    };
    directory.join("control.sock")
}

/// The examples of the README are tests.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
