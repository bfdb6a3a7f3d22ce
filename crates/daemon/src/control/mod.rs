//! The protocol of the daemon's control socket: requests, answers, and a blocking client. The
//! `ringwright` command uses it to query and change a running node, and `ringwright-daemon`
//! implements the server.
//!
//! Each connection carries one [`Request`], as a line of JSON. The daemon replies with one line
//! that holds an [`Answer`], or with one line per event if the request subscribes to events.

pub mod client;
pub mod daemon;
pub mod report;
pub mod resources;

use std::env;
use std::path::PathBuf;

use nix::unistd::geteuid;
pub use ringwright_runtime::control::Answer;
use serde::{Deserialize, Serialize};

/// Maximum number of simultaneous clients. The remaining file descriptors are for leases, stores
/// and agents.
pub const CLIENTS_MAX: usize = 100;

/// Maximum number of clients with a long-lived connection, such as subscribers to events. It is
/// below [`CLIENTS_MAX`], so that an operator's command can always connect.
pub const STREAMING_CLIENTS_MAX: usize = 80;

/// Maximum length of a request in bytes. It is enough for the largest configuration, even if JSON
/// has to escape every byte.
pub const REQUEST_MAX: u64 = 8 << 20;

/// Maximum length of an answer in bytes. It is enough for a configuration together with the status
/// of many nodes.
pub const ANSWER_MAX: u64 = 64 << 20;

/// A client's request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    /// Asks for the node's [`report::Status`].
    Status {
        /// If set, the daemon only answers once its ring is synchronised and has exactly this
        /// number of members.
        wait_members: Option<usize>,
    },
    /// Returns a [`report::Quorum`].
    Quorum,
    /// Returns the [`report::Links`].
    Links,
    /// Returns the [`report::CmapEntry`]s that start with any of the prefixes, or all.
    Cmap {
        /// True to read the statistics instead of the configuration map.
        stats: bool,
        /// The prefixes of the keys to return; all keys if this is empty.
        prefixes: Vec<String>,
    },
    /// Changes the expected votes.
    SetExpected {
        /// The new number of expected votes.
        votes: u32,
    },
    /// Changes a node's votes.
    SetVotes {
        /// The node's id.
        node: u32,
        /// The node's new number of votes.
        votes: u32,
    },
    /// Ends `wait_for_all`, so that the partition can become quorate although some nodes have never
    /// been seen.
    CancelWaitForAll,
    /// Makes all members reload their corosync.conf. The answer has the notices about the files,
    /// such as keys that need a restart, or the reason why a file is not used.
    Reload,
    /// Reports the [`report::GroupEvent`]s of a group until the client hangs up.
    Watch {
        /// The group's name.
        group: String,
    },
    /// Asks for the state of the cluster's [`resources::Resources`].
    Resources {
        /// If set, the daemon only answers once this number of members agree on the state and no
        /// action is in progress. 0 accepts any number.
        wait_members: Option<usize>,
    },
    /// Returns the [`resources::Nodes`].
    Nodes,
    /// Returns the [`resources::Cib`].
    Cib,
    /// Asks for the CIB as the scheduler sees it. In this version, resources that can't be run are
    /// unmanaged, and leased resources are no longer listed on lost nodes.
    PlacedCib,
    /// Changes the shared state; returns the new version as text once every member has stored it.
    Change(resources::Change),
    /// Stops this node's resources ahead of a stop of the daemon, and answers once the node could
    /// leave.
    StopResources,
    /// Reports [`resources::DescribedEvent`]s until the client hangs up.
    ResourceEvents,
    /// Sends messages to a process group. The client then writes one [`report::Payload`] per line,
    /// and shuts down its side of the connection. The answer is the number of delivered messages.
    Send {
        /// The group's name.
        group: String,
    },
}

impl Request {
    /// Returns true for the requests that keep the connection open until the client closes it.
    pub fn is_streaming(&self) -> bool {
        matches!(
            self,
            Self::Watch { .. } | Self::Send { .. } | Self::ResourceEvents
        )
    }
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
