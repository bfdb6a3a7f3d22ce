//! What only the sequencer of a term keeps: a queue for each follower, the read leases, and the reasons to hand its role over.

use alloc::collections::BTreeSet;
use core::time::Duration;

use ringwright_map::VecMap;

use crate::clock::Reading;
use crate::format::message::Proposal;
use crate::format::stored::DiskId;
use crate::lease::Grants;
use crate::tail::Tail;

/// A node counts as the only writer once no other node has issued a command or a read for this long.
const SOLE_WRITER_TIME: Duration = Duration::from_secs(1);

/// A member that the sequencer has admitted to its term.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Follower {
    /// The session number in the hello message for which the member was admitted.
    pub(crate) session: u64,
    /// The random number that the member's requests have to carry. Requests from before this admission therefore don't count.
    pub(crate) admission: u64,
    /// The identity of its log.
    pub(crate) disk: DiskId,
    /// The entries that wait until the stream to the member can take them.
    pub(crate) queue: Tail,
    /// The committed index that it was last told.
    pub(crate) committed: u64,
    /// True if it lacks the latest [`Roster`](crate::format::message::Roster).
    pub(crate) needs_roster: bool,
}

/// The sequencer orders no more entries, because another member is to take its role.
#[derive(Clone, Debug, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Handover {
    /// The member that is to become the sequencer.
    pub(crate) successor: u32,
    /// True once the request to take over follows the last entry in the successor's stream.
    pub(crate) is_told: bool,
}

/// Finds out whether all commands and reads come from one node.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Writers {
    /// The node that has last issued a command or a read.
    node: u32,
    /// When that node last issued a command or a read.
    last_at: Duration,
    /// When any other node last issued a command or a read.
    other_at: Duration,
    /// The number of batches that the node has issued in a row, without a pause.
    batches: u32,
}

impl Writers {
    /// Begins a term. Any node may have been writing until now.
    pub(crate) fn new(now: Duration) -> Self {
        Self {
            last_at: now,
            other_at: now,
            ..Self::default()
        }
    }

    /// Records that a node has issued this number of batches of commands; 0 for a read.
    pub(crate) fn record_batches(&mut self, now: Duration, node: u32, batches: u32) {
        if core::mem::replace(&mut self.node, node) != node {
            (self.other_at, self.batches) = (self.last_at, 0);
        } else if self.last_at + SOLE_WRITER_TIME <= now {
            self.batches = 0;
        }
        (self.last_at, self.batches) = (now, self.batches.saturating_add(batches));
    }

    /// Returns the node that has been the only writer for at least this number of batches.
    pub(crate) fn sole_writer(&self, batches: u32) -> Option<u32> {
        let is_alone = self.other_at + SOLE_WRITER_TIME <= self.last_at;
        (is_alone && self.batches >= batches).then_some(self.node)
    }
}

/// The sequencer's part of a term.
#[derive(Clone, Debug, Default, Hash)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Sequencer {
    /// The proposal that a majority has agreed to.
    pub(crate) proposal: Proposal,
    /// The reading of the clock from which the times of this term's entries are computed.
    pub(crate) start: Reading,
    /// The other members that follow the term, by node id.
    pub(crate) followers: VecMap<u32, Follower>,
    /// The nodes that were dropped for their silence. They don't count as members, even while the ring still has them.
    pub(crate) dropped: BTreeSet<u32>,
    /// The read leases.
    pub(crate) grants: Grants,
    /// When the read leases of earlier terms have expired; `None` afterwards. Nothing is committed until then.
    pub(crate) commits_from: Option<Duration>,
    /// The command at which each member has last panicked, and whether an operator has asked that member to skip it.
    pub(crate) panicked: VecMap<u32, (u64, bool)>,
    /// When something first happened that the last comparison of the states doesn't cover.
    pub(crate) uncompared_since: Option<Duration>,
    /// True if a donor waits for the next comparison.
    pub(crate) is_comparison_urgent: bool,
    /// The index of the entry that all members have to store before their new version comes into force.
    pub(crate) upgrade_barrier: Option<u64>,
    /// True once this term has the entry that brings the new version into force.
    pub(crate) has_upgraded: bool,
    /// When to tell the followers what each of them has stored; `None` if they know.
    pub(crate) roster_due: Option<Duration>,
    /// The nodes that issue commands.
    pub(crate) writers: Writers,
    /// `None` unless the role is being handed over.
    pub(crate) handover: Option<Handover>,
}

impl Sequencer {
    /// Schedules the roster to be sent to all followers, as soon as their streams can take it.
    pub(crate) fn publish_roster(&mut self) {
        self.roster_due = None;
        for follower in self.followers.values_mut() {
            follower.needs_roster = true;
        }
    }
}
