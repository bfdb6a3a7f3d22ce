//! The registry's records of the program's replicas: which replicas exist, and which nodes have their data.
//!
//! A replica may be closed on all nodes for any time. Its record keeps empty logs from creating it again, and keeps the cluster from
//! exchanging the machines that have its files.

use alloc::collections::VecDeque;
use alloc::string::String;

use crate::format::{CreatedReplica, Holding, ReplicaChange, ReplicaKind, Replicas};

/// The most replicas that a cluster remembers.
pub const REPLICAS_MAX: usize = 4096;
/// The number of deleted replicas that a cluster remembers. A node that misses more deletions keeps the older replicas' files.
const DELETED_MAX: usize = 1024;

/// The number of records that are kept of replicas in memory that no peer has open. A program may be about to open such a replica again.
const ENDED_MAX: usize = 64;

impl CreatedReplica {
    fn has_ended(&self) -> bool {
        self.kind == ReplicaKind::InMemory && self.holders.is_empty()
    }
}

impl Replicas {
    /// Returns all records with their names.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &CreatedReplica)> {
        self.records.iter().map(|(name, it)| (&**name, it))
    }

    /// Drops the records of ended replicas in memory, if there are many or their room is needed.
    fn forget_ended(&mut self) {
        let ended = self.records.values().filter(|it| it.has_ended()).count();
        if ended > ENDED_MAX || ended > 0 && self.is_full() {
            self.records.retain(|_, it| !it.has_ended());
            self.has_forgotten = true;
        }
    }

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
            .filter(move |(_, it)| {
                it.kind != ReplicaKind::InMemory && it.holders.contains_key(&node)
            })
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
                    let stored = voters
                        .iter()
                        .filter(|it| kind != ReplicaKind::InMemory || it.1.is_some());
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
                        is_repeated: may_have_served
                            || self.has_forgotten
                            || self.deleted.iter().any(|it| it.0 == name),
                    };
                    self.records.insert(name, record);
                    self.forget_ended();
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
                if record.kind != ReplicaKind::InMemory {
                    record.is_final |= holding > Holding::Nothing;
                } else if holding == Holding::Nothing {
                    record.holders.remove(&node);
                    self.forget_ended();
                }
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

    /// Makes a voter that begins to leave wait for all replicas with the cluster's voters. A replica may have given it a vote that it
    /// hasn't reported yet.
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
        self.forget_ended();
    }
}
