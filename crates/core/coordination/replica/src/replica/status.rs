//! The [`Status`] of a replica, for the program and its operators: whether it serves, how far it has got, and whom it is waiting for. This
//! file also has the invariants that simulations check after each step.

use alloc::collections::{BTreeMap, BTreeSet};

use super::{Phase, Replica};
use crate::Failure;
use crate::election::UnavailabilityReason;
use crate::format::stored::LogCondition;
use crate::output::CommandExcerpt;

/// The condition of one replica. Indices count the entries of the log, each of which may hold many commands.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Status {
    /// True if the replica has caught up with the beginning of a term that a majority follows. It may have fallen behind since: compare
    /// `applied` and `committed`.
    pub serves: bool,
    /// Why no term can begin; `None` during a term.
    pub unavailability: Option<UnavailabilityReason>,
    /// The nodes of which a majority must store a command.
    pub voters: BTreeSet<u32>,
    /// True if this node is a voter, and its vote belongs to this log. A new disk has to catch up before it gets the vote.
    pub has_vote: bool,
    /// The nodes that run a replica and are on this node's ring.
    pub members: BTreeSet<u32>,
    /// The node that puts the commands in order; `None` between two terms.
    pub sequencer: Option<u32>,
    /// The voters that this replica is waiting for, to elect a sequencer or to commit an entry.
    pub awaited: BTreeSet<u32>,
    /// The awaited voters that take no part in the search for a term: they don't answer, or follow a sequencer that this node can't reach.
    pub silent: BTreeSet<u32>,
    /// The index of the last entry that the state has.
    pub applied: u64,
    /// The index of the last entry that is known to be committed.
    pub committed: u64,
    /// The index of the state's last command, or `epoch` if that is higher. In the first epoch, this is the number of commands.
    pub commands: u64,
    /// 0 until the replica is restored or forced to go on, which may undo acknowledged commands. The indices of commands then jump, and
    /// continue after this number, so that no index is used twice. It is about the time of the jump, in microseconds since 1970.
    pub epoch: u64,
    /// The version of the state that is in force. Until it has risen, a newer release of the program can be rolled back.
    pub version: u32,
    /// True if this node's state differs from another node's state, and isn't known to be the right one. It then gives no snapshot to
    /// other nodes, and makes no backup.
    pub is_in_doubt: bool,
    /// For each voter and member, the number of entries that it hasn't stored in this term. Except on the sequencer, this may be 0.1 s old.
    pub lag: BTreeMap<u32, u64>,
    /// Whether this log still has everything that it has acknowledged.
    pub log_condition: LogCondition,
    /// The size of the entries in memory, in bytes.
    pub log_bytes: u64,
    /// The size of the last snapshot, in bytes.
    pub snapshot_bytes: u64,
    /// While a snapshot is being fetched, the bytes received so far and the snapshot's size.
    pub fetching: Option<(u64, u64)>,
    /// The command that the replica can't apply, and why.
    pub stall: Option<(CommandExcerpt, Failure)>,
    /// The members on which a command has had another effect, with the first such command.
    pub differences: BTreeMap<u32, CommandExcerpt>,
}

impl Replica {
    /// Returns why no term can begin. Unlike [`Replica::status`], this is cheap during a term.
    pub fn unavailability(&self) -> Option<UnavailabilityReason> {
        self.election()?.mandate().err()
    }

    /// Returns the replica's present status.
    pub fn status(&self) -> Status {
        let voters = self.voters.nodes();
        let mut status = Status {
            serves: self.serves(),
            unavailability: self.unavailability(),
            has_vote: self.voters.has_vote(self.config.me, self.disk),
            members: self.members.clone(),
            awaited: &voters - &self.members,
            silent: BTreeSet::new(),
            voters,
            sequencer: self.phase.following().map(|it| it.sequencer),
            applied: self.applier.applied,
            committed: self.applier.applied,
            commands: self.applier.commands,
            epoch: self.applier.epoch,
            version: self.applier.version,
            is_in_doubt: self.is_in_doubt(),
            lag: BTreeMap::new(),
            log_condition: self.log.condition,
            log_bytes: (self.log.bytes() + self.tail.bytes) as u64,
            snapshot_bytes: self.log.file().map_or(0, |file| file.len),
            fetching: self
                .fetching
                .download
                .as_ref()
                .map(|it| (it.offset, it.file.len)),
            stall: self.applier.stall.clone(),
            differences: self.digests.differences.clone().into_iter().collect(),
        };
        match &self.phase {
            Phase::Voting(ballot) => {
                status.awaited = ballot.awaited();
                // Only the proposer learns who else has promised.
                if ballot.promise.is_none() && self.log.promised == ballot.proposal.term {
                    status.awaited.remove(&self.config.me);
                }
            }
            Phase::Following(following) => {
                let end = self.tail.end().index;
                let lag = |node: &u32| (*node, end.saturating_sub(following.stored_by(*node)));
                status.lag = status.voters.union(&self.members).map(lag).collect();
                status.committed = status.committed.max(following.commit_index);
                let is_awaited = |node: &&u32| {
                    following.majority_index < end
                        && following.stored_by(**node) <= following.majority_index
                };
                status.awaited = status.voters.iter().filter(is_awaited).copied().collect();
                if status.awaited.is_empty() && status.applied < status.committed {
                    status.awaited.insert(self.config.me);
                }
                let is_waiting =
                    self.first_pending() <= self.last_command() || following.barrier.is_some();
                if status.awaited.is_empty() && is_waiting {
                    status.awaited.insert(following.sequencer);
                }
            }
            Phase::Discovering(_) | Phase::Detached => {
                if let Some(election) = self.election() {
                    status.voters = election.nodes();
                    status.awaited = election.awaited();
                    status.silent = &status.awaited - &self.seeking_members();
                }
            }
        }
        status
    }

    /// Checks the invariants. This takes time in proportion to the log, so it is meant for simulations.
    ///
    /// # Panics
    /// If an invariant doesn't hold, which is a bug.
    pub fn check(&self) {
        let (log, applier) = (&self.log, &self.applier);
        log.check();
        self.commands.check();
        assert_eq!(
            log.disk,
            Some(self.disk),
            "the log has changed its identity"
        );
        assert!(
            log.snapshot_index() <= applier.applied,
            "the snapshot is ahead of the state"
        );
        assert!(
            applier.applied <= applier.apply_limit,
            "the state has an uncommitted entry"
        );
        assert!(
            applier.apply_limit <= log.last().index,
            "a committed entry is gone"
        );
        let saves = &self.saves;
        assert_eq!(
            saves.issued - saves.done,
            saves.pending.len() as u64,
            "a record is lost"
        );
        let bytes: usize = saves.pending.iter().map(|it| it.bytes).sum();
        assert_eq!(bytes, saves.bytes, "the unsaved bytes are miscounted");
        let Phase::Following(following) = &self.phase else {
            return;
        };
        assert!(
            log.promised >= following.term,
            "a term is followed without a promise"
        );
        assert!(
            following.commit_index <= following.majority_index,
            "an entry is committed without a majority"
        );
        assert!(
            following.sequencing.is_none() || following.majority_index <= self.tail.end().index,
            "a majority is counted for an unknown entry"
        );
        assert_eq!(
            following.sequencing.is_some(),
            following.sequencer == self.config.me,
            "the wrong member orders the entries"
        );
        assert!(
            following.ack_sent_index <= following.durable_index,
            "an entry is acknowledged before it is stored"
        );
        assert!(
            following.first_index <= following.voters_index,
            "the voters are from before the term"
        );
        assert!(self.voters.len() > 0, "a term has no voters");
    }
}
