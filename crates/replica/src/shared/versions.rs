//! A new version of the program's state comes into force at one entry, on all members.
//!
//! Until then, a member with the new release is *ahead*: it has migrated its snapshot in memory,
//! but keeps that snapshot and the log on disk, so that the earlier release can still start. It
//! can't write the earlier format, so it takes later snapshots from other members.
//!
//! A migration's result may depend on the index at which it ran. So all members that are ahead take
//! the latest snapshot among them, and the sequencer only appends the entry once all members have
//! migrated the same snapshot. A state with a store of its own has no such snapshot, and is only
//! told the version in force.
//!
//! The entry is the idea of `RabbitMQ`'s Ra, which calls it the effective machine version.

use alloc::vec::Vec;

use super::Shared;
use crate::format::stored::{EntryKind, Snapshot};

impl Shared {
    /// Returns true if this program's version isn't in force yet.
    pub(crate) fn is_ahead(&self) -> bool {
        self.config.version > self.progress.version
    }

    /// Returns true if the log has an entry for a new version that the state hasn't reached.
    pub(crate) fn has_pending_upgrade(&self) -> bool {
        let mut unapplied = self.log.between(self.progress.applied, u64::MAX);
        unapplied.any(|it| matches!(it.kind, EntryKind::Version { .. }))
    }

    /// Returns true if this member must not replace its snapshot by a snapshot of its own state.
    /// Even a member that was rolled back has to keep the snapshot that an entry names.
    pub(crate) fn must_keep_snapshot(&self) -> bool {
        !self.config.has_own_store && (self.is_ahead() || self.has_pending_upgrade())
    }

    /// Returns false for a snapshot of a state that was migrated before its version was in force.
    pub(crate) fn is_agreed(&self, snapshot: &Snapshot) -> bool {
        self.config.has_own_store
            || snapshot
                .file
                .is_none_or(|it| it.version <= snapshot.sessions.version)
    }

    /// Returns the version and the snapshot's index in the state's next entry, if that entry is a
    /// committed upgrade.
    pub(crate) fn next_upgrade(&self) -> Option<(u32, u64)> {
        let next = self
            .log
            .between(self.progress.applied, self.progress.apply_limit)
            .next();
        match next?.kind {
            EntryKind::Version { version, base } => Some((version, base)),
            _ => None,
        }
    }

    /// Returns true if the state can't take its next entry, because the program lacks that version
    /// or has migrated another snapshot.
    pub(crate) fn waits_at_upgrade(&self) -> bool {
        self.next_upgrade().is_some_and(|(version, base)| {
            version > self.config.version
                || !self.config.has_own_store && base != self.log.snapshot_index()
        })
    }

    /// Returns the index of a later snapshot that this member should take while it is ahead, and a
    /// member that has the snapshot.
    pub(crate) fn snapshot_to_adopt(&self) -> Option<(u64, u32)> {
        let lacks_entries = self.log.last().index < self.tail.before().index;
        if !self.is_ahead() || self.config.has_own_store || !self.serves() || lacks_entries {
            return None;
        }
        // A member with the earlier release keeps making snapshots, which are only worth their
        // transfer once the log is long.
        let is_long = self.progress.applied_bytes > 2 * self.log_bytes();
        let useful = self.log.snapshot_index() + 1..=self.progress.applied;
        let others = self
            .following
            .as_ref()?
            .members
            .iter()
            .filter(|node| **node != self.config.me);
        let offers = others.filter_map(|node| {
            let hello = self.hellos.get(node)?;
            let is_wanted = is_long || hello.version == self.config.version;
            (is_wanted && useful.contains(&hello.snapshot_index))
                .then_some((hello.snapshot_index, *node))
        });
        offers.max().filter(|_| !self.has_pending_upgrade())
    }

    /// Tells the members of a new snapshot, if any of them is ahead.
    pub(crate) fn announce_snapshot(&mut self) {
        let is_upgrading = self
            .hellos
            .values()
            .any(|it| it.version > self.progress.version);
        if is_upgrading && self.log.base.is_some() && self.following.as_ref().is_some() {
            for node in self.links.nodes().collect::<Vec<_>>() {
                self.send_hello(node);
            }
        }
    }

    /// Returns the index up to which all voters and followers have stored the log, if all of them
    /// have this sequencer's version and snapshot, and the new release has applied the log here.
    pub(crate) fn stored_by_all_upgraded(&self) -> Option<u64> {
        let following = self.following.as_ref().filter(|it| it.is_sequencer)?;
        let mut nodes = self.voters.nodes();
        nodes.extend(following.stored.keys());
        let is_ready = |node: &u32| {
            *node == self.config.me
                || self.hellos.get(node).is_some_and(|it| {
                    it.version == self.config.version
                        && (self.config.has_own_store
                            || it.snapshot_index == self.log.snapshot_index())
                })
        };
        let is_healthy = self.serves() && self.progress.stall.is_none();
        let stored = nodes.iter().map(|node| following.stored_by(*node)).min()?;
        (is_healthy && stored > 0 && nodes.iter().all(is_ready)).then_some(stored)
    }
}
