//! The requests to a program's admin socket, and their answers. The command `ringwright admin` is
//! the client.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// A request. Unless its variant says otherwise, it is answered with one [`Step`] after the other,
/// and then `null`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    /// Answered with an [`Overview`].
    Overview,
    /// Answered with the page for Prometheus, as a string.
    Metrics,
    /// Writes a backup of each replica into this directory.
    Backup(PathBuf),
    /// Compares the digests of each replica's states.
    Compare,
    /// Drains the node.
    Drain,
    /// Ends the draining.
    Undrain,
    /// Adds the peer with this id and address.
    AddPeer(u32, String),
    /// Removes the peer with this id.
    RemovePeer(u32),
    /// Forces the cluster and its replicas to go on with only these nodes.
    Recover(BTreeSet<u32>),
}

/// The result of one part of a request, as a line for the operator.
pub type Step = Result<String, String>;

/// The cluster as one node sees it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Overview {
    /// The node's id.
    pub node: u32,
    /// Why the node isn't ready, if it isn't.
    pub not_ready: Option<String>,
    /// The agreed peers and the other nodes that are present, by id.
    pub peers: BTreeMap<u32, Peer>,
    /// For each leadership and assignment, the number of items that each node owns.
    pub owners: BTreeMap<String, BTreeMap<u32, usize>>,
    /// The replica of the cluster's own state, followed by the program's replicas.
    pub replicas: Vec<Replica>,
    /// The stored replicas that this node's program doesn't declare.
    pub undeclared: Vec<String>,
    /// The nodes whose disks are missing although a replica needs them. A recovery gives them up.
    pub needed_disks: BTreeSet<u32>,
    /// Why a recovery with the present nodes would be refused, if it would.
    pub not_recoverable: Option<String>,
}

/// One node.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Peer {
    /// Its agreed address; empty if that isn't known.
    pub address: String,
    /// Its role, and what it waits for.
    pub role: String,
    /// True if it is in touch with the answering node.
    pub is_present: bool,
}

/// One replica.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Replica {
    /// Its name.
    pub name: String,
    /// Why it can't serve on the answering node, if it can't.
    pub not_ready: Option<String>,
    /// True if no sequencer can be elected.
    pub is_unavailable: bool,
    /// True if the answering node's log is empty, damaged or a copy, and so may lack what that node
    /// has acknowledged.
    pub is_log_unsound: bool,
    /// True if the answering node's state differs from other states, and no majority shares it.
    pub is_in_doubt: bool,
    /// The node that orders its commands.
    pub sequencer: Option<u32>,
    /// The index of the last command that the answering node has applied.
    pub commands: u64,
    /// How many more voters may fail; `None` without a working majority.
    pub failures_tolerated: Option<usize>,
    /// Its voters and other members, by node id.
    pub members: BTreeMap<u32, Member>,
}

/// One node's part in a replica.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct Member {
    /// True if the node is a voter.
    pub is_voter: bool,
    /// True if it runs the replica, and is in touch.
    pub is_present: bool,
    /// True if its disk votes, and it is ready.
    pub is_healthy: bool,
    /// True if its state differs from the answering node's state.
    pub differs: bool,
    /// The number of entries that it hasn't stored.
    pub unstored: u64,
    /// The index of the last command that it has reported as applied.
    pub commands: Option<u64>,
    /// While it is fetching a snapshot, the bytes so far and the snapshot's size.
    pub transfer: Option<(u64, u64)>,
}
