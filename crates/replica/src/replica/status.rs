//! The [`Status`] of a replica, for the program and its operators: whether it serves, how far it
//! has got, and whom it is waiting for. This file also has the invariants that simulations check
//! after each step.

use alloc::collections::{BTreeMap, BTreeSet};
use core::time::Duration;

use ringwright_map::NodeId;

use super::Replica;
use super::health::NotReady;
use crate::Failure;
use crate::election::UnavailabilityReason;
use crate::format::stored::{Doubt, LogCondition, Voters};
use crate::output::CommandExcerpt;
use crate::voter::Identity;

/// The condition of one replica. Indices count the entries of the log, each of which may hold many
/// commands.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct Status {
    /// True if this node can serve commands and reads now.
    pub serves: bool,
    /// Why it can't.
    pub not_ready: Option<NotReady>,
    /// Why no term can begin; `None` during a term.
    pub unavailability: Option<UnavailabilityReason>,
    /// The nodes of which a majority must store a command.
    pub voters: BTreeSet<NodeId>,
    /// True if this node is a voter, and its vote belongs to this log. A new disk has to catch up
    /// before it gets the vote.
    pub has_vote: bool,
    /// The nodes that run a replica and are on this node's ring.
    pub members: BTreeSet<NodeId>,
    /// The node that puts the commands in order; `None` between two terms.
    pub sequencer: Option<NodeId>,
    /// The voters that this replica is waiting for, to elect a sequencer or to commit an entry.
    pub awaited: BTreeSet<NodeId>,
    /// The awaited voters that take no part in the search for a term: they don't answer, or follow
    /// a sequencer that this node can't reach.
    pub silent: BTreeSet<NodeId>,
    /// The index of the last entry that the state has.
    pub applied: u64,
    /// The index of the last entry that is known to be committed.
    pub committed: u64,
    /// The index of the state's last command, or `epoch` if that is higher. In the first epoch,
    /// this is the number of commands.
    pub commands: u64,
    /// 0 until the replica is restored or forced to go on, which may undo acknowledged commands.
    /// The indices of commands then jump, and continue after this number, so that no index is used
    /// twice. It is about the time of the jump, in microseconds since 1970.
    pub epoch: u64,
    /// The version of the state that is in force. Until it has risen, a newer release of the
    /// program can be rolled back.
    pub version: u32,
    /// True if this program has a newer version of the state, which isn't in force yet.
    pub is_upgrading: bool,
    /// True if this node's state differs from another node's state, and isn't known to be the right
    /// one. It then gives no snapshot to other nodes, and makes no backup.
    pub is_in_doubt: bool,
    /// For each voter and member, the number of entries that it hasn't stored in this term. Except
    /// on the sequencer, this may be 0.1 s old, or 1.6 s while all members have stored the same.
    pub lag: BTreeMap<NodeId, u64>,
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
    pub differences: BTreeMap<NodeId, CommandExcerpt>,
    /// The voters that are ready, and keep up with storing the term's entries. Draining and
    /// removing a node rely on these voters.
    pub healthy_voters: BTreeSet<NodeId>,
    /// For each member, the index of its state's last command. For other nodes, this is their last
    /// report that has arrived.
    pub commands_by_node: BTreeMap<NodeId, u64>,
    /// For each member that is fetching a snapshot from this node, the bytes sent so far and the
    /// snapshot's size.
    pub sending: BTreeMap<NodeId, (u64, u64)>,
    /// The size of the old entries that this node keeps on disk for members that are catching up,
    /// in bytes.
    pub archive_bytes: u64,
    /// How often the sequencer's role has moved to another node since this replica was opened.
    pub sequencer_changes: u64,
    /// How many snapshots this node has fetched since this replica was opened.
    pub snapshots_fetched: u64,
    /// The index of the last entry after which this node has compared its state; 0 before the first
    /// comparison.
    pub compared: u64,
    /// The digests of the members' states after that entry; `None` for a state that has no digest.
    pub digests: BTreeMap<NodeId, Option<u64>>,
}

impl Status {
    /// Returns how many more of the [healthy voters](Status::healthy_voters) may fail; `None` if
    /// they are no majority.
    #[must_use]
    pub fn failures_tolerated(&self) -> Option<usize> {
        self.healthy_voters
            .len()
            .checked_sub(self.voters.len() / 2 + 1)
    }
}

/// Converts nodes' numbers, as the replicas' formats have them, to the ids of the promised API.
#[must_use]
pub fn node_ids(nodes: &BTreeSet<u32>) -> BTreeSet<NodeId> {
    nodes.iter().copied().map(NodeId).collect()
}

fn by_id<T>(values: impl IntoIterator<Item = (u32, T)>) -> BTreeMap<NodeId, T> {
    values
        .into_iter()
        .map(|(node, value)| (NodeId(node), value))
        .collect()
}

impl Replica {
    /// Returns why no term can begin. Unlike [`Replica::status`], this is cheap during a term.
    pub fn unavailability(&self) -> Option<UnavailabilityReason> {
        self.elector.unavailability(&self.shared)
    }

    /// Returns true if this replica has caught up with a term that a majority follows.
    pub fn serves(&self) -> bool {
        self.shared.serves()
    }

    /// Returns why this node can't serve commands and reads now, if it can't.
    pub fn not_ready(&self) -> Option<NotReady> {
        if self.has_wrong_state() {
            return Some(NotReady::WrongState);
        }
        match self
            .health
            .not_ready(&self.shared, &self.elector, self.shared.now)
        {
            // The log's small writes may still succeed on a disk that has no room for the snapshot.
            Some(NotReady::CatchingUp) if self.catch_up.has_write_failed => Some(NotReady::Disk),
            other => other,
        }
    }

    /// Returns true if the state is [known to be wrong](NotReady::WrongState), so that the caller
    /// must not answer calls from it.
    pub fn has_wrong_state(&self) -> bool {
        self.comparisons.doubt(&self.shared) == Doubt::Wrong
    }

    /// Returns true if this member's state has lagged for seconds, while another member's state is
    /// further.
    pub fn is_outpaced(&self) -> bool {
        self.health.is_lagging(&self.shared, self.shared.now)
            && !self.members_past(self.commands() + 1).is_empty()
    }

    /// Returns when [`Replica::not_ready`] may change by itself. Call [`Replica::on_timeout`] then,
    /// to keep it and the status true.
    pub fn health_timeout(&self) -> Option<Duration> {
        self.health.next_deadline(&self.shared, self.shared.now)
    }

    /// Returns false while the caller's state is wrong, and waits for a snapshot. Otherwise the
    /// state may be read, though it may lag.
    pub fn has_state(&self) -> bool {
        !self.shared.progress.is_invalid
    }

    /// Returns the number of entries that the state has.
    pub fn applied(&self) -> u64 {
        self.shared.progress.applied
    }

    /// Returns the [index of the state's last command](Status::commands).
    pub fn commands(&self) -> u64 {
        self.shared.progress.commands
    }

    /// Returns the index of the last command that the present epoch has kept of the earlier epoch;
    /// 0 in the first epoch.
    pub fn commands_before_epoch(&self) -> u64 {
        self.shared.progress.before_epoch
    }

    /// Returns the [version in force](crate::Status::version).
    pub fn version(&self) -> u32 {
        self.shared.progress.version
    }

    /// Returns the latest voters, which may not be committed yet.
    pub fn voters(&self) -> &Voters {
        &self.shared.voters
    }

    /// Returns the latest voters that are known to be committed; none before the first term.
    pub fn committed_voters(&self) -> &Voters {
        &self.shared.committed_voters
    }

    /// Returns true if this member has stored all that was committed when it joined its term, and
    /// the latest voters are committed.
    pub fn has_stored_all(&self) -> bool {
        self.shared.following.as_ref().is_some_and(|it| {
            self.follower.ack_sent_index > 0 && it.commit_index >= it.voters_index
        })
    }

    /// Returns true if this log is new, a copy or damaged, and hasn't been repaired yet. The empty
    /// log of a first voter lacks nothing.
    pub fn lacks_data(&self) -> bool {
        let is_first_voter = self
            .shared
            .config
            .creation
            .as_ref()
            .is_some_and(|it| it.voters.has_vote(self.shared.config.me, self.shared.disk));
        match self.shared.log.condition {
            LogCondition::Sound => false,
            LogCondition::Blank => !is_first_voter,
            LogCondition::Damaged | LogCondition::Copied => true,
        }
    }

    /// Returns true if the replica has files, but no present member has any of its data.
    /// [Forcing](Replica::force) such a replica would begin its history again, with an empty state.
    pub fn is_all_data_absent(&self) -> bool {
        let election = self.elector.election(&self.shared);
        !self.is_volatile() && election.is_some_and(|it| !it.has_data())
    }

    /// Returns true if this log has its node's vote among the committed voters.
    pub fn has_vote(&self) -> bool {
        self.shared
            .committed_voters
            .has_vote(self.shared.config.me, self.shared.disk)
    }

    /// Returns true if the log is [only in memory](crate::Config::with_volatile_log).
    pub fn is_volatile(&self) -> bool {
        self.shared.config.is_volatile
    }

    /// Returns the identities of the log's cluster and disk, and the committed voters.
    pub fn identity(&self) -> Identity {
        Identity {
            history: self.history(),
            disk: Some(self.shared.disk),
            generation: self.shared.log.generation,
            voters: self.shared.committed_voters.clone(),
        }
    }

    /// Returns the random number that all logs of this replica share; `None` while this log is
    /// empty.
    pub fn history(&self) -> Option<u64> {
        (!self.shared.log.is_empty()).then_some(self.shared.log.history.id)
    }

    /// Returns the history in the record that [`Replica::set_creation`] has passed.
    pub fn recorded_history(&self) -> Option<u64> {
        self.shared.config.creation.as_ref().map(|it| it.history)
    }

    /// Returns true if this member orders the entries of a term.
    pub fn is_sequencer(&self) -> bool {
        self.sequencer.is_some()
    }

    /// Returns the members, without those whose logs are from another first start, and those whose
    /// disks are retired. During a term, the list comes from the sequencer, and includes nodes that
    /// the ring has lost but that still answer the sequencer.
    pub fn related_members(&self) -> BTreeSet<u32> {
        self.shared.related_members()
    }

    /// Returns the members whose states are known to have got past the command with this index.
    pub fn members_past(&self, index: u64) -> BTreeSet<u32> {
        self.shared.members_past(index)
    }

    /// Returns the [channel](crate::Config::with_name) of this replica's packets.
    pub fn channel(&self) -> u64 {
        self.shared.config.channel
    }

    /// Returns the number of fences that the state remembers.
    pub fn fences(&self) -> usize {
        self.shared.progress.fences
    }

    /// Returns the replica's present status.
    pub fn status(&self) -> Status {
        let (voters, members) = (
            node_ids(&self.shared.voters.nodes()),
            node_ids(&self.shared.members),
        );
        let (me, not_ready) = (self.shared.config.me, self.not_ready());
        let (compared, digests) = self.comparisons.latest(me).unwrap_or_default();
        let reported = self
            .shared
            .related_members()
            .into_iter()
            .filter_map(|node| Some((node, self.shared.hellos.get(&node)?.applied)));
        let mut status = Status {
            serves: not_ready.is_none(),
            not_ready,
            compared,
            digests: by_id(digests),
            healthy_voters: node_ids(&self.health.healthy_voters(&self.shared, self.shared.now)),
            commands_by_node: by_id(reported.chain([(me, self.commands())])),
            sending: by_id(self.donor.progress()),
            archive_bytes: self.donor.archive.file_bytes(),
            sequencer_changes: self.health.sequencer_changes,
            snapshots_fetched: self.catch_up.snapshots,
            unavailability: self.unavailability(),
            has_vote: self
                .shared
                .voters
                .has_vote(self.shared.config.me, self.shared.disk),
            awaited: &voters - &members,
            members,
            silent: BTreeSet::new(),
            voters,
            sequencer: self
                .shared
                .following
                .as_ref()
                .map(|it| NodeId(it.sequencer)),
            applied: self.shared.progress.applied,
            committed: self.shared.progress.applied,
            commands: self.shared.progress.commands,
            epoch: self.shared.progress.epoch,
            version: self.shared.progress.version,
            is_upgrading: self.shared.is_ahead(),
            is_in_doubt: self.comparisons.doubt(&self.shared) != Doubt::None,
            lag: BTreeMap::new(),
            log_condition: self.shared.log.condition,
            log_bytes: (self.shared.log.bytes() + self.shared.tail.bytes) as u64,
            snapshot_bytes: self.shared.log.file().map_or(0, |file| file.len),
            fetching: self
                .catch_up
                .download()
                .map(|(file, offset)| (offset, file.len)),
            stall: self.shared.progress.stall.clone(),
            differences: by_id(self.digests.differences.clone()),
        };
        self.add_awaited(&mut status);
        status
    }

    /// Fills in whom the replica is waiting for, and how far the members lag.
    fn add_awaited(&self, status: &mut Status) {
        let me = NodeId(self.shared.config.me);
        match (self.elector.ballot(), &self.shared.following) {
            (Some(ballot), _) => {
                status.awaited = node_ids(&ballot.awaited());
                // Only the proposer learns who else has promised.
                if ballot.promise.is_none() && self.shared.log.promised == ballot.proposal.term {
                    status.awaited.remove(&me);
                }
            }
            (_, Some(following)) => {
                let end = self.shared.tail.end().index;
                let lag = |node: &NodeId| (*node, end.saturating_sub(following.stored_by(node.0)));
                status.lag = status.voters.union(&status.members).map(lag).collect();
                status.committed = status.committed.max(following.commit_index);
                let is_awaited = |node: &&NodeId| {
                    following.majority_index < end
                        && following.stored_by(node.0) <= following.majority_index
                };
                status.awaited = status.voters.iter().filter(is_awaited).copied().collect();
                if status.awaited.is_empty() && status.applied < status.committed {
                    status.awaited.insert(me);
                }
                let is_waiting =
                    self.first_pending() <= self.last_command() || self.reads.has_barrier();
                if status.awaited.is_empty() && is_waiting {
                    status.awaited.insert(NodeId(following.sequencer));
                }
            }
            (None, None) => {
                if let Some(election) = self.elector.election(&self.shared) {
                    status.voters = node_ids(&election.nodes());
                    status.awaited = node_ids(&election.awaited());
                    status.silent =
                        &status.awaited - &node_ids(&self.elector.seeking_members(&self.shared));
                }
            }
        }
    }

    /// Checks the invariants. This takes time in proportion to the log, so it is meant for
    /// simulations.
    ///
    /// # Panics
    /// If an invariant doesn't hold, which is a bug.
    pub fn check(&self) {
        let log = &self.shared.log;
        assert_eq!(
            self.sequencer.is_some(),
            self.shared.is_sequencer(),
            "the role has outlived its term"
        );
        log.check();
        self.commands.check();
        assert_eq!(
            log.disk,
            Some(self.shared.disk),
            "the log has changed its identity"
        );
        assert!(
            log.snapshot_index() <= self.shared.progress.applied,
            "the snapshot is ahead of the state"
        );
        assert!(
            self.shared.progress.applied <= self.shared.progress.apply_limit,
            "the state has an uncommitted entry"
        );
        assert!(
            self.shared.progress.apply_limit <= log.last().index,
            "a committed entry is gone"
        );
        let saves = &self.shared.saves;
        assert_eq!(
            saves.issued - saves.done,
            saves.pending.len() as u64,
            "a record is lost"
        );
        let bytes: usize = saves.pending.iter().map(|it| it.bytes).sum();
        assert_eq!(bytes, saves.bytes, "the unsaved bytes are miscounted");
        let Some(following) = &self.shared.following else {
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
            !following.is_sequencer || following.majority_index <= self.shared.tail.end().index,
            "a majority is counted for an unknown entry"
        );
        assert_eq!(
            following.is_sequencer,
            following.sequencer == self.shared.config.me,
            "the wrong member orders the entries"
        );
        assert!(
            self.follower.ack_sent_index <= self.follower.durable_index,
            "an entry is acknowledged before it is stored"
        );
        assert!(
            following.first_index <= following.voters_index,
            "the voters are from before the term"
        );
        assert!(self.shared.voters.len() > 0, "a term has no voters");
    }
}
