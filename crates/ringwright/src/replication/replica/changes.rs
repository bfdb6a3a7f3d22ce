//! The stream of a replica's changes. The task that owns the state appends each applied command to
//! a bounded [`History`], from which every reader takes the changes at its own pace.

use std::collections::VecDeque;
use std::fmt;
use std::marker::PhantomData;
use std::time::Duration;

use bytes::Bytes;
use ringwright_runtime::watch;

use super::error::ChangesError;
use super::state::Machine;

/// Roughly the memory that a change takes beside its command and its reply, in bytes.
const OVERHEAD_BYTES: usize = 80;

/// A command that the state has applied; see [`Changes`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Change<Command, Reply> {
    /// The command's place among all commands, from 1. Indices are consecutive, except that a
    /// skipped command is left out, and that they jump with each [epoch](super::Status::epoch).
    pub index: u64,
    /// The command's [agreed time](super::StateMachine::set_time).
    pub time: Duration,
    /// The command. It may come from any node, or from the state's
    /// [timer](super::StateMachine::timer).
    pub command: Command,
    /// The reply to the command.
    pub reply: Reply,
}

/// A [`Change`] as the history keeps it.
#[derive(Clone, Debug)]
pub(super) struct EncodedChange {
    index: u64,
    time: Duration,
    /// The encoded command, followed by the encoded reply.
    bytes: Bytes,
}

impl EncodedChange {
    pub(super) fn new(index: u64, time: Duration, command: &[u8], reply: &[u8]) -> Self {
        let bytes = [command, reply].concat().into();
        Self { index, time, bytes }
    }

    fn size(&self) -> usize {
        OVERHEAD_BYTES + self.bytes.len()
    }
}

/// The latest changes of this node's copy.
#[derive(Debug)]
pub(super) struct History {
    /// All changes after the index `after`, oldest first.
    changes: VecDeque<EncodedChange>,
    /// The changes up to this index are not available.
    after: u64,
    /// The index of the state's last command.
    last: u64,
    /// The epoch after the last batch.
    epoch: u64,
    /// The total size of the changes, in bytes.
    bytes: usize,
    /// The limit for that size.
    bytes_max: usize,
    /// Counts how often changes that readers may have seen were undone.
    generation: u64,
}

impl History {
    /// Creates the history of a state whose last command has this index.
    pub(super) fn new(index: u64, bytes_max: usize) -> Self {
        Self {
            changes: VecDeque::new(),
            after: index,
            last: index,
            epoch: 0,
            bytes: 0,
            bytes_max,
            generation: 0,
        }
    }

    /// Returns the index of the state's last command.
    pub(super) fn last(&self) -> u64 {
        self.last
    }

    /// Appends the changes of a batch that ends with the index `last`, in this epoch. Returns true
    /// if readers have news.
    pub(super) fn extend(&mut self, changes: Vec<EncodedChange>, last: u64, epoch: u64) -> bool {
        let has_news = !changes.is_empty() || epoch > self.epoch;
        // A state that has gone back to its snapshot passes through earlier epochs again.
        self.epoch = self.epoch.max(epoch);
        for change in changes {
            assert!(change.index > self.last, "a change is repeated");
            (self.last, self.bytes) = (change.index, self.bytes + change.size());
            self.changes.push_back(change);
            // The newest change stays even if it exceeds the limit by itself, so that a reader that
            // keeps up never falls behind.
            while self.bytes > self.bytes_max && self.changes.len() > 1 {
                let oldest = self.changes.pop_front().expect("there are several");
                (self.after, self.bytes) = (oldest.index, self.bytes - oldest.size());
            }
        }
        // After a restart, a state's own store is ahead of the batches.
        self.last = self.last.max(last);
        has_news
    }

    /// Follows the replacement of the state by a snapshot whose last command has this index.
    pub(super) fn on_loaded(&mut self, index: u64) {
        // After a panic, the state goes back and applies the same commands again, so the earlier
        // changes stay true. A snapshot from another node instead skips changes that this node has
        // never applied.
        if !(self.after..=self.last).contains(&index) {
            self.after = index;
            self.changes.clear();
        }
        self.changes.retain(|change| change.index <= index);
        self.last = index;
        self.bytes = self.changes.iter().map(EncodedChange::size).sum();
    }

    /// Forgets all changes and ends all readers, because the cluster has gone on without some of
    /// these changes.
    pub(super) fn discard(&mut self) {
        // No index is available until the next snapshot is loaded.
        (self.after, self.bytes) = (u64::MAX, 0);
        self.changes.clear();
        (self.generation, self.epoch) = (self.generation + 1, 0);
    }

    /// Returns the first change after an index, for a reader of this generation; `None` if there is
    /// no such change yet.
    fn next(&self, after: u64, generation: u64) -> Result<Option<EncodedChange>, ChangesError> {
        if after < self.epoch {
            return Err(ChangesError::NewEpoch(self.epoch));
        }
        if after < self.after || generation != self.generation {
            let available_after = self.after.min(self.last);
            return Err(ChangesError::Behind { available_after });
        }
        let at = self.changes.partition_point(|change| change.index <= after);
        Ok(self.changes.get(at).cloned())
    }
}

/// A reader of a replica's changes; see [`Replica::changes`](super::Replica::changes).
pub struct Changes<S> {
    /// This node's latest changes.
    history: watch::Receiver<History>,
    /// The index of the last change that the reader has had.
    after: u64,
    /// The history's generation when the reader began.
    generation: u64,
    state: PhantomData<fn() -> S>,
}

impl<S> fmt::Debug for Changes<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = f.debug_struct("Changes");
        shown.field("after", &self.after).finish_non_exhaustive()
    }
}

impl<S: Machine> Changes<S> {
    pub(super) fn new(history: watch::Receiver<History>, after: u64) -> Self {
        let generation = history.borrow().generation;
        Self {
            history,
            after,
            generation,
            state: PhantomData,
        }
    }

    /// Waits until this node has applied the next command, and returns it with its reply. A node
    /// that is cut off applies no commands, so the call then waits without an error. Cancel safe.
    ///
    /// # Errors
    ///
    /// [`ChangesError::Behind`] if this node doesn't have the next change: the reader was too slow,
    /// or the node has restarted or caught up from a snapshot. [`ChangesError::NewEpoch`] after a
    /// restore or a recovery. [`ChangesError::Ended`] once the replica has ended.
    pub async fn next(&mut self) -> Result<Change<S::Command, S::Reply>, ChangesError> {
        // A reader that always finds a change must still let the other tasks of its thread run.
        tokio::task::coop::consume_budget().await;
        loop {
            if let Some(change) = self.try_next()? {
                return Ok(change);
            }
            let changed = self.history.changed().await;
            changed.map_err(|_| ChangesError::Ended)?;
        }
    }

    /// Returns the next change if this node has applied it already, and otherwise `None`.
    ///
    /// # Errors
    ///
    /// [`ChangesError::Behind`] and [`ChangesError::NewEpoch`], as for [`Changes::next`].
    #[expect(
        clippy::type_complexity,
        reason = "an alias would hide the types from readers"
    )]
    pub fn try_next(&mut self) -> Result<Option<Change<S::Command, S::Reply>>, ChangesError> {
        let next = self
            .history
            .borrow_and_update()
            .next(self.after, self.generation)?;
        let Some(EncodedChange { index, time, bytes }) = next else {
            return Ok(None);
        };
        self.after = index;
        // The state has already decoded the command, so only the reply can fail.
        let (command, reply) =
            postcard::from_bytes(&bytes).map_err(|_| ChangesError::UnencodableReply(index))?;
        Ok(Some(Change {
            index,
            time,
            command,
            reply,
        }))
    }
}
