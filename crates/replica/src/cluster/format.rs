//! Every type of this crate that is stored or sent: the registry, its commands and their replies,
//! and the datagrams about leases.
//!
//! Any change of these types needs a new `FORMAT` in `ringwright-replica`. A test compares them
//! with their recorded layout.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use ringwright_map::VecMap;
use serde::{Deserialize, Serialize};

/// A peer's role in the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Role {
    /// The peer has been added, and becomes a voter once it runs.
    Learner,
    /// The peer votes, and may own items.
    Voter,
    /// The peer has been removed, but still votes until the remaining voters have a running
    /// majority, and no replica needs it.
    Leaving,
}

/// A node that the cluster has agreed on.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Peer {
    /// The peer's host and port; empty until they are known.
    pub address: String,
    /// Whether the peer votes.
    pub role: Role,
    /// The identity of the peer's disk; `None` until the peer has run.
    pub disk: Option<u64>,
    /// The nodes with which the peer would found a new cluster after losing its disk. Empty if it
    /// only founds a cluster on request, or hasn't run yet.
    pub(crate) listed: BTreeSet<u32>,
}

/// What a process tells the others about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Profile {
    /// The process's host and port, as in [`Peer::address`].
    pub address: String,
    /// The peers that the process was started with.
    pub listed: BTreeSet<u32>,
    /// True if the process would found a cluster with the `listed` peers, without an operator's
    /// request, once all of them had lost their disks.
    pub founds_by_itself: bool,
    /// The identity of the process's disk.
    pub disk: u64,
    /// A fingerprint of the process's newest key.
    pub key: u32,
    /// Arbitrary data that the program publishes to the other members.
    pub data: Vec<u8>,
}

/// One run of a node's program, from its start until it leaves or is given up.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Process {
    /// The process's node.
    pub(crate) node: u32,
    /// The random number by which the process recognises its own record.
    pub(crate) nonce: u64,
    /// What the process has said about itself.
    pub(crate) profile: Profile,
    /// The longest lease that a voter grants to the process.
    pub(crate) lease: Duration,
    /// `None` while the process runs. Once it is given up, the voters that have reported the end of
    /// their grants to it.
    pub(crate) lapsed: Option<BTreeSet<u32>>,
}

/// A change of the [`Registry`]. Repeating one does no harm.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Command {
    /// A node has a new process, or its process has a new profile or lease length. The node's
    /// earlier processes are given up.
    Join {
        /// The process's node.
        node: u32,
        /// The random number that identifies the process.
        nonce: u64,
        /// A lower bound for new fencing tokens, from the time of day. Tokens thus rise even after
        /// all state was lost.
        token_min: u64,
        /// The length of the leases that the process asks for.
        lease: Duration,
        /// What the process says about itself.
        profile: Profile,
    },
    /// The process with this number has released everything, and ends.
    Leave(u64),
    /// The grants of voter `by`, with this `disk`, to a `process` have ended, and the voter makes
    /// no more.
    Lapsed { process: u64, by: u32, disk: u64 },
    /// The grants that voter `by`, with this `disk`, made before this `epoch` have ended.
    EarlierGrantsEnded { epoch: u64, by: u32, disk: u64 },
    /// A process replaces or withdraws its candidacy in a group.
    Candidacy {
        /// The registry's number for the process.
        process: u64,
        /// The group's name.
        group: String,
        /// The candidacy with its version; `None` to withdraw.
        candidacy: Option<(u64, Candidacy)>,
    },
    /// The owners have released the items with these fencing tokens.
    Release(BTreeSet<u64>),
    /// The item with this fencing `token` is to move to node `to`.
    HandOver { token: u64, to: u32 },
    /// An operator changes the peers.
    Peers {
        /// The [number of changes](Registry::peer_changes) that the operator has seen. The command
        /// is refused after any further change, so a late command can't undo a later decision.
        seen: u64,
        /// The change.
        change: PeerChange,
    },
    /// An operator says that all other voters are gone permanently.
    Force(BTreeSet<u32>),
    /// Changes the record of the program's replica with this name.
    Replica(String, ReplicaChange),
    /// A backup was restored from a cluster whose fencing tokens had reached `above`. Unless this
    /// cluster's tokens are already higher, they continue from `token_min`, and all items get new
    /// tokens.
    RaiseTokens { above: u64, token_min: u64 },
}

/// An operator's change of the peers.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum PeerChange {
    /// A node becomes a peer, or gets another address.
    Add(u32, String),
    /// A node ceases to be a peer.
    Remove(u32),
    /// The disks of these nodes are lost, so no replica waits for them any more.
    GiveUpDisks(BTreeSet<u32>),
}

/// Why a [`Command`] has changed nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Refusal {
    /// The given peer already has the address.
    AddressTaken(u32),
    /// Without the given node, no majority of the voters would be running.
    Needed(u32),
    /// The given node is no candidate for the item, or the item has another owner by now.
    NoCandidate(u32),
    /// The given node and all nodes on its list were started with the same short list of peers,
    /// which would no longer be a majority of the cluster. If these nodes lost their disks, they
    /// would found a second cluster beside the first.
    Outgrown(u32),
    /// The peers have changed since the operator has seen them.
    Outdated,
}

/// Who belongs to the cluster, and who owns what. All nodes apply the same [`Command`]s to it, in
/// one order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Registry {
    /// The nodes of the cluster, by id.
    pub(crate) peers: VecMap<u32, Peer>,
    /// See [`Registry::peer_changes`].
    pub(crate) peer_changes: u64,
    /// The number of changes of the voters so far.
    pub(crate) epoch: u64,
    /// The voters that have reported the end of all their grants from before the present epoch.
    pub(crate) epoch_confirmed_by: BTreeSet<u32>,
    /// The voters whose disks have changed since the last epoch was confirmed. Their reports say
    /// nothing about the grants of their old disks.
    pub(crate) replaced: BTreeSet<u32>,
    /// The program's replicas.
    pub(crate) replicas: Replicas,
    /// The processes, by number. A process that was given up and joins again gets a new number.
    pub(crate) processes: VecMap<u64, Process>,
    /// The leaderships and the sets of shards, by name.
    pub(crate) groups: VecMap<String, Group>,
    /// The last fencing token that was given out. The numbers of processes come from the same
    /// counter.
    pub(crate) token: u64,
}

/// The record that one of the program's replicas exists.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct CreatedReplica {
    /// The random number that all logs of the replica share.
    pub history: u64,
    /// The replica's first voters, each with the identity of its disk; `None` for a voter that was
    /// absent.
    pub voters: Vec<(u32, Option<u64>)>,
    /// True if the replica has no files, so that it depends on no disk.
    pub is_in_memory: bool,
    /// The nodes that a stored replica counts as voters, each with true if its present disk has the
    /// data and the vote.
    pub holders: VecMap<u32, bool>,
    /// True once a node has reported that it has stored the replica. The record then stays for
    /// good.
    pub is_final: bool,
    /// True if an earlier replica of this name may have served.
    pub is_repeated: bool,
}

/// A change of one replica's record.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ReplicaChange {
    /// The replica exists.
    Create {
        /// The history of the record that is replaced, or `None` for a new replica. The change does
        /// nothing if that doesn't match.
        replaces: Option<u64>,
        /// See [`CreatedReplica::history`].
        history: u64,
        /// See [`CreatedReplica::voters`].
        voters: Vec<(u32, Option<u64>)>,
        /// See [`CreatedReplica::is_in_memory`].
        is_in_memory: bool,
    },
    /// A peer reports whether it has the replica's data.
    Holds {
        /// The replica's history.
        history: u64,
        /// The peer.
        node: u32,
        /// The identity of the peer's disk in the registry.
        disk: u64,
        /// True if the peer has caught up, and votes.
        has_vote: bool,
    },
    /// The replica's committed voters don't include a node.
    Release {
        /// The replica's history.
        history: u64,
        /// The node.
        node: u32,
    },
}

/// The records of all replicas.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Replicas {
    /// The replicas by name.
    pub(crate) records: VecMap<String, CreatedReplica>,
}

/// The names of the items that a process is ready to own, within their group.
pub type Candidacy = Vec<Vec<u8>>;

/// The owner of an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Owner {
    /// The owner's node.
    pub node: u32,
    /// The fencing token: a number that is higher than the token of every earlier owner of any
    /// item.
    pub token: u64,
    /// The registry's number for the owner's process.
    pub(crate) process: u64,
    /// True once the owner has been asked to release the item.
    pub(crate) is_recalled: bool,
}

/// The registry's record of one item.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Item {
    /// The nodes that are candidates for the item.
    pub(crate) nodes: BTreeSet<u32>,
    /// The node that should own the item.
    pub(crate) target: Option<u32>,
    /// The item's present owner.
    pub(crate) owner: Option<Owner>,
}

/// A process that is a candidate in a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Candidate {
    /// The registry's number for the process.
    pub(crate) process: u64,
    /// The process's own number for its candidacy, by which it sees that the registry has the
    /// latest one.
    pub(crate) version: u64,
}

/// A leadership or a set of shards.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Group {
    /// The candidates, by node id.
    pub(crate) candidates: VecMap<u32, Candidate>,
    /// The items, by key.
    pub(crate) items: VecMap<Vec<u8>, Item>,
}

/// A request for a lease, or a voter's grant, which repeats the request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Datagram {
    /// In a grant, the identity of the voter's disk; `None` in a request.
    pub(crate) granted_by: Option<u64>,
    /// The registry's number for the process that asks.
    pub(crate) process: u64,
    /// The epoch of the voters, as that process knows it.
    pub(crate) epoch: u64,
    /// The time that the lease is to cover.
    pub(crate) span: Span,
}

/// The time that a lease covers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Span {
    /// When the request was sent, by its sender's clock.
    pub(crate) asked: Duration,
    /// The length of the lease.
    pub(crate) length: Duration,
}

#[cfg(test)]
mod tests {
    extern crate std;

    use serde_reflection::{Tracer, TracerConfig};

    use super::*;

    /// A new enum has to be listed here, or the tracer reports it as incomplete.
    #[test]
    fn the_types_have_their_recorded_layout() {
        let mut tracer = Tracer::new(TracerConfig::default());
        tracer.trace_simple_type::<Role>().unwrap();
        tracer.trace_simple_type::<Command>().unwrap();
        tracer.trace_simple_type::<Refusal>().unwrap();
        tracer.trace_simple_type::<PeerChange>().unwrap();
        tracer.trace_simple_type::<ReplicaChange>().unwrap();
        tracer.trace_simple_type::<Registry>().unwrap();
        tracer.trace_simple_type::<Datagram>().unwrap();
        let lines = tracer
            .registry()
            .unwrap()
            .into_iter()
            .map(|(name, layout)| std::format!("{name}: {layout:?}"));
        let layout = lines
            .collect::<Vec<_>>()
            .join("\n")
            .replace("Named { name: ", "{ ")
            .replace(", value:", "");
        assert!(
            layout == include_str!("layout-2.txt").trim_end(),
            "anything but a new name needs a new format:\n{layout}"
        );
    }
}
