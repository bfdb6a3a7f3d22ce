//! The registry's records of the program's replicas: which replicas exist, and which nodes have their data.
//!
//! A replica may be closed on all nodes for any time. Its record keeps empty logs from creating it again, and keeps the cluster from
//! exchanging the machines that have its files.

use alloc::collections::VecDeque;
use alloc::string::String;
use alloc::vec::Vec;

use ringwright_map::VecMap;
use serde::{Deserialize, Serialize};

/// The most replicas that a cluster remembers.
pub const REPLICAS_MAX: usize = 4096;
/// The number of deleted replicas that a cluster remembers. A node that misses more deletions keeps the older replicas' files.
const DELETED_MAX: usize = 1024;

/// How much a node has of a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Holding {
    /// The node lacks the data, although the replica may count it as a voter.
    Nothing,
    /// The node has caught up, but has no vote.
    Copy,
    /// The node has caught up, and votes.
    Vote,
}

/// Where a replica keeps its data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ReplicaKind {
    /// Only in memory. It ends with its last process, so it holds up no change of the peers.
    InMemory,
    /// On the disks of voters that the program chooses.
    OwnVoters,
    /// On the disks of the cluster's voters.
    ClusterVoters,
}

/// The record that one of the program's replicas exists.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct CreatedReplica {
    /// The random number that all logs of the replica share.
    pub history: u64,
    /// The replica's first voters, each with the identity of its disk; `None` for a voter that was absent.
    pub voters: Vec<(u32, Option<u64>)>,
    /// Where it keeps its data.
    pub kind: ReplicaKind,
    /// The nodes that have its data, or that it may count as voters.
    pub holders: VecMap<u32, Holding>,
    /// True once a node has reported that it has stored the replica. Only a deletion removes such a record.
    pub is_final: bool,
    /// True if an earlier replica of this name may have served.
    pub is_repeated: bool,
}

/// A change of one replica's record.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ReplicaChange {
    /// The replica exists.
    Create {
        /// The history of the record that is replaced, or `None` for a new replica. The change does nothing if that doesn't match.
        replaces: Option<u64>,
        /// See [`CreatedReplica::history`].
        history: u64,
        /// See [`CreatedReplica::voters`].
        voters: Vec<(u32, Option<u64>)>,
        /// See [`CreatedReplica::kind`].
        kind: ReplicaKind,
    },
    /// A peer reports how much it has of the replica.
    Holds {
        /// The replica's history.
        history: u64,
        /// The peer.
        node: u32,
        /// The identity of the peer's disk in the registry.
        disk: u64,
        /// How much the peer has.
        holding: Holding,
    },
    /// The replica's committed voters don't include a peer that is leaving.
    Release {
        /// The replica's history.
        history: u64,
        /// The peer.
        node: u32,
    },
    /// A program deletes the replica.
    Delete,
}

/// The records of all replicas.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Replicas {
    /// The replicas by name.
    records: VecMap<String, CreatedReplica>,
    /// The names and histories of the replicas that were deleted last, oldest first.
    deleted: VecDeque<(String, u64)>,
}

impl Replicas {
    /// Returns a replica's record.
    pub fn get(&self, name: &str) -> Option<&CreatedReplica> {
        self.records.get(name)
    }

    /// Returns true if no further replica can be created.
    pub fn is_full(&self) -> bool {
        self.records.len() >= REPLICAS_MAX
    }

    /// Returns the names and histories of the replicas that were deleted last, oldest first.
    pub fn deleted(&self) -> &VecDeque<(String, u64)> {
        &self.deleted
    }

    /// Returns true if the replica with this history was deleted.
    pub fn is_deleted(&self, history: u64) -> bool {
        self.deleted.iter().any(|it| it.1 == history)
    }

    /// Returns the replicas with the cluster's voters of which a node has less than `least`.
    pub(crate) fn lacked_by(&self, node: u32, least: Holding) -> impl Iterator<Item = &str> {
        let is_lacked = move |it: &CreatedReplica| {
            it.kind == ReplicaKind::ClusterVoters && it.holders.get(&node) < Some(&least)
        };
        self.records
            .iter()
            .filter(move |(_, it)| is_lacked(it))
            .map(|(name, _)| &**name)
    }

    /// Returns the replicas that haven't released a leaving node.
    pub(crate) fn needing(&self, node: u32) -> impl Iterator<Item = &str> {
        self.records
            .iter()
            .filter(move |(_, it)| it.holders.contains_key(&node))
            .map(|(name, _)| &**name)
    }

    pub(crate) fn apply(&mut self, name: String, change: ReplicaChange) {
        match (change, self.records.get_mut(&name)) {
            (
                ReplicaChange::Create {
                    replaces,
                    history,
                    voters,
                    kind,
                },
                known,
            ) => {
                let may_have_served = known
                    .as_ref()
                    .is_some_and(|it| it.kind == ReplicaKind::InMemory || it.is_repeated);
                let is_free = match known {
                    Some(known) => Some(known.history) == replaces && !known.is_final,
                    None => replaces.is_none() && !self.is_full(),
                };
                if is_free && !self.is_deleted(history) {
                    let stored = voters.iter().filter(|_| kind != ReplicaKind::InMemory);
                    let record = CreatedReplica {
                        holders: stored
                            .map(|(node, disk)| {
                                (*node, disk.map_or(Holding::Nothing, |_| Holding::Vote))
                            })
                            .collect(),
                        history,
                        voters,
                        kind,
                        is_final: false,
                        is_repeated: may_have_served || self.deleted.iter().any(|it| it.0 == name),
                    };
                    self.records.insert(name, record);
                }
            }
            (
                ReplicaChange::Holds {
                    history,
                    node,
                    holding,
                    ..
                },
                Some(record),
            ) if record.history == history => {
                record.holders.insert(node, holding);
                record.is_final |= holding > Holding::Nothing;
            }
            (ReplicaChange::Release { history, node }, Some(record))
                if record.history == history =>
            {
                record.holders.remove(&node);
            }
            (ReplicaChange::Delete, Some(&mut CreatedReplica { history, .. })) => {
                self.records.remove(&name);
                if self.deleted.len() == DELETED_MAX {
                    self.deleted.pop_front();
                }
                self.deleted.push_back((name, history));
            }
            _ => {}
        }
    }

    /// Forgets what a node has had on its earlier disk.
    pub(crate) fn on_new_disk(&mut self, node: u32) {
        for holding in self
            .records
            .values_mut()
            .filter_map(|it| it.holders.get_mut(&node))
        {
            *holding = Holding::Nothing;
        }
    }

    /// Makes a voter that begins to leave wait for all replicas with the cluster's voters. A replica may have given it a vote that it hasn't
    /// reported yet.
    pub(crate) fn on_leaving(&mut self, node: u32) {
        for record in self
            .records
            .values_mut()
            .filter(|it| it.kind == ReplicaKind::ClusterVoters)
        {
            record.holders.entry(node).or_insert(Holding::Nothing);
        }
    }

    /// Forgets the nodes that are no longer peers.
    pub(crate) fn retain_nodes(&mut self, is_peer: impl Fn(u32) -> bool) {
        for record in self.records.values_mut() {
            record.holders.retain(|node, _| is_peer(*node));
        }
    }
}
