//! The registry's records of the program's replicas: which replicas exist, and which nodes have
//! their data.
//!
//! A later release of the program may no longer declare a replica. Its record then keeps empty logs
//! from creating it again, and keeps the cluster from giving up the disks that it can't do without.

use alloc::string::String;

use crate::cluster::format::{CreatedReplica, ReplicaChange, Replicas};

/// The most replicas that a cluster remembers.
pub const REPLICAS_MAX: usize = 4096;

impl Replicas {
    /// Returns the names and records of the replicas that have files.
    pub fn stored(&self) -> impl Iterator<Item = (&str, &CreatedReplica)> {
        let records = self.records.iter();
        records.filter_map(|(name, record)| (!record.is_in_memory).then_some((&**name, record)))
    }

    /// Returns a replica's record.
    pub fn get(&self, name: &str) -> Option<&CreatedReplica> {
        self.records.get(name)
    }

    /// Returns true if no further replica can be created.
    pub fn is_full(&self) -> bool {
        self.records.len() >= REPLICAS_MAX
    }

    /// Returns the replicas that would lack a majority of disks without the disk of `node`, which
    /// may therefore have the only copy of some commands. The disks of the other nodes only count
    /// if `stays` is true for them.
    pub fn needing(&self, node: u32, stays: impl Fn(u32) -> bool) -> impl Iterator<Item = &str> {
        self.stored().filter_map(move |(name, record)| {
            let holders = record.holders.iter();
            let others =
                holders.filter(|&(&other, &has_vote)| has_vote && other != node && stays(other));
            let is_needed = record.holders.get(&node) == Some(&true)
                && others.count() <= record.holders.len() / 2;
            is_needed.then_some(name)
        })
    }

    pub(crate) fn apply(&mut self, name: String, change: ReplicaChange) {
        let is_full = self.is_full();
        match (change, self.records.get_mut(&name)) {
            (
                ReplicaChange::Create {
                    replaces,
                    history,
                    voters,
                    is_in_memory,
                },
                known,
            ) => {
                let is_free = match &known {
                    Some(known) => Some(known.history) == replaces && !known.is_final,
                    None => replaces.is_none() && !is_full,
                };
                if is_free {
                    let holders = voters.iter().map(|(node, disk)| (*node, disk.is_some()));
                    let record = CreatedReplica {
                        holders: holders.filter(|_| !is_in_memory).collect(),
                        history,
                        voters,
                        is_in_memory,
                        is_final: false,
                        is_repeated: known
                            .is_some_and(|known| known.is_in_memory || known.is_repeated),
                    };
                    self.records.insert(name, record);
                }
            }
            (
                ReplicaChange::Holds {
                    history,
                    node,
                    has_vote,
                    ..
                },
                Some(record),
            ) if record.history == history => {
                record.holders.insert(node, has_vote);
                record.is_final |= has_vote;
            }
            (ReplicaChange::Release { history, node }, Some(record))
                if record.history == history =>
            {
                record.holders.remove(&node);
            }
            _ => {}
        }
    }

    /// Forgets what the disks of the nodes that `is_lost` selects have had. The replicas still
    /// count these nodes as voters.
    pub(crate) fn give_up_disks(&mut self, is_lost: impl Fn(u32) -> bool) {
        for record in self.records.values_mut() {
            for (node, has_vote) in &mut record.holders {
                *has_vote &= !is_lost(*node);
            }
        }
    }
}
