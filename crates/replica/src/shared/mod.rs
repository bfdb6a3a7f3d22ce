//! What all parts of a [`Replica`](crate::Replica) work on: its log, its links, the members, and
//! how far the term and the state have got.

mod log;
mod members;
mod versions;

use alloc::collections::{BTreeSet, VecDeque};
use core::time::Duration;

use ringwright_map::VecMap;

use crate::clock::Clock;
use crate::following::Following;
use crate::format::message::Hello;
use crate::format::stored::{Change, DiskId, Log, SnapshotFile, Term, Voters};
use crate::links::Links;
use crate::output::{CommandExcerpt, Output};
use crate::probes::Damping;
use crate::tail::Tail;
use crate::{Config, Failure};
use log::Saves;

/// If this many bytes wait in a stream, the stream is restarted instead of queueing another hello.
pub(crate) const BACKLOG_MAX: usize = 16 << 20;

/// How far the program's state has got. Only the applier changes this.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Progress {
    /// True while the caller is applying a batch.
    pub(crate) is_applying: bool,
    /// The number of commands that the state has.
    pub(crate) commands: u64,
    /// The epoch in the sessions, for the times when the caller has them.
    pub(crate) epoch: u64,
    /// The last index before that epoch, likewise.
    pub(crate) before_epoch: u64,
    /// The version in force, likewise.
    pub(crate) version: u32,
    /// The number of fences in the sessions, likewise.
    pub(crate) fences: usize,
    /// The size of the table of request ids in bytes, likewise.
    pub(crate) request_bytes: usize,
    /// The index of the last entry that the state has completely.
    pub(crate) applied: u64,
    /// The index of the last entry that is in the log and committed, so that the state may take it.
    pub(crate) apply_limit: u64,
    /// Size of the applied entries that the snapshot doesn't cover, in bytes.
    pub(crate) applied_bytes: usize,
    /// The command that couldn't be applied, and why.
    pub(crate) stall: Option<(CommandExcerpt, Failure)>,
    /// True if the state is wrong or absent until a snapshot is loaded.
    pub(crate) is_invalid: bool,
}

/// The state that the parts of a replica share.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Shared {
    /// The settings.
    pub(crate) config: Config,
    /// The state of the random number generator.
    pub(crate) random: u64,
    /// The time of the latest call.
    pub(crate) now: Duration,
    /// The time of day at the time zero.
    pub(crate) zero_since_1970: Duration,
    /// The estimate of the agreed time, and the state's timer.
    pub(crate) clock: Clock,
    /// The identity of the log.
    pub(crate) disk: DiskId,
    /// The log, including the changes that are still being stored.
    pub(crate) log: Log,
    /// The term's latest entries that aren't in the log yet. They only wait here if the log lacks
    /// earlier entries, or if the disk is too far behind.
    pub(crate) tail: Tail,
    /// The records that the caller is storing.
    pub(crate) saves: Saves,
    /// The snapshot file that has turned out to be damaged, until a new snapshot replaces it.
    pub(crate) damaged: Option<SnapshotFile>,
    /// The latest voters, which may not be committed yet.
    pub(crate) voters: Voters,
    /// The latest voters that are known to be committed.
    pub(crate) committed_voters: Voters,
    /// The nodes that run the replica and are on this node's ring.
    pub(crate) members: BTreeSet<u32>,
    /// The streams to and from the other nodes.
    pub(crate) links: Links,
    /// The last hello of each node.
    pub(crate) hellos: VecMap<u32, Hello>,
    /// The session in this member's hellos.
    pub(crate) session: u64,
    /// What keeps the sequencer's role from going back and forth.
    pub(crate) damping: Damping,
    /// The outputs that the caller hasn't polled yet.
    pub(crate) outputs: VecDeque<Output>,
    /// How far the program's state has got.
    pub(crate) progress: Progress,
    /// The term that this member follows, if any.
    pub(crate) following: Option<Following>,
    /// The term whose sequencer a majority has just found slow, while this member looks for the
    /// next term.
    pub(crate) quarantined_term: Option<Term>,
}

impl Shared {
    pub(crate) fn new(config: Config, log: Log, now: Duration) -> Self {
        let mut shared = Self {
            now,
            clock: Clock::new(now, log.last(), log.last_time().unwrap_or(config.time)),
            zero_since_1970: config.since_1970.saturating_sub(now),
            random: config.seed | 1,
            config,
            disk: log.disk.unwrap_or_default(),
            voters: Voters::default(),
            committed_voters: log.identity().voters,
            log,
            tail: Tail::default(),
            saves: Saves::default(),
            damaged: None,
            members: BTreeSet::new(),
            links: Links::default(),
            hellos: VecMap::new(),
            session: 0,
            damping: Damping::default(),
            outputs: VecDeque::new(),
            progress: Progress::default(),
            following: None,
            quarantined_term: None,
        };
        shared.voters = shared.logged_voters();
        if shared.log.disk.is_none() {
            shared.disk = shared.random();
        }
        // Nothing is acknowledged before this record is stored. So nothing counts under an identity
        // that a crash could lose, and neither do entries that an earlier process has written but
        // not synced.
        shared.save(Change::Disk(shared.disk));
        shared.links = Links::new(shared.random());
        shared
    }

    pub(crate) fn is_sequencer(&self) -> bool {
        self.following.as_ref().is_some_and(|it| it.is_sequencer)
    }

    /// Returns true if this replica has caught up with a term that a majority follows.
    pub(crate) fn serves(&self) -> bool {
        let has_caught_up =
            |it: &Following| it.is_matched && self.progress.applied >= it.admission_index;
        matches!(&self.following, Some(following) if has_caught_up(following))
            && !self.progress.is_invalid
    }

    /// Returns true if the state's own store claims commands that were never committed. A store
    /// only takes committed commands, and a replica that serves has all of those from before its
    /// start.
    pub(crate) fn is_store_ahead(&self) -> bool {
        self.progress.commands < self.config.stored && self.serves()
    }

    /// Returns the next random number, by xorshift64*.
    pub(crate) fn random(&mut self) -> u64 {
        self.random ^= self.random >> 12;
        self.random ^= self.random << 25;
        self.random ^= self.random >> 27;
        self.random.wrapping_mul(0x2545_F491_4F6C_DD1D)
    }
}
