//! A new version of the program's state comes into force at one entry, on all members.
//!
//! Until then, a member with the new release is *ahead*: it has migrated its snapshot in memory, but keeps that snapshot and the log on
//! disk, so that the earlier release can still start. It can't write the earlier format, so it takes later snapshots from other members.
//!
//! A migration's result may depend on the index at which it ran. So all members that are ahead take the latest snapshot among them, and the
//! sequencer only appends the entry once all members have migrated the same snapshot. A state with a store of its own has no such snapshot,
//! and is only told the version in force.
//!
//! The entry is the idea of `RabbitMQ`'s Ra, which calls it the effective machine version.

use alloc::vec::Vec;

use super::Replica;
use crate::format::stored::{EntryKind, Snapshot};
use crate::output::Stop;

impl Replica {
    /// Returns the [version in force](crate::Status::version).
    pub fn version(&self) -> u32 {
        self.applier.version
    }

    /// Returns true if this program's version isn't in force yet.
    pub(super) fn is_ahead(&self) -> bool {
        self.config.version > self.applier.version
    }

    /// Returns true if the log has an entry for a new version that the state hasn't reached.
    fn has_pending_upgrade(&self) -> bool {
        let mut unapplied = self.log.between(self.applier.applied, u64::MAX);
        unapplied.any(|it| matches!(it.kind, EntryKind::Version { .. }))
    }

    /// Returns true if this member must not replace its snapshot by a snapshot of its own state. Even a member that was rolled back has to
    /// keep the snapshot that an entry names.
    pub(super) fn must_keep_snapshot(&self) -> bool {
        !self.config.has_own_store && (self.is_ahead() || self.has_pending_upgrade())
    }

    /// Returns false for a snapshot of a state that was migrated before its version was in force.
    pub(super) fn is_agreed(&self, snapshot: &Snapshot) -> bool {
        self.config.has_own_store
            || snapshot
                .file
                .is_none_or(|it| it.version <= snapshot.sessions.version)
    }

    /// Returns the version and the snapshot's index in the state's next entry, if that entry is a committed upgrade.
    fn next_upgrade(&self) -> Option<(u32, u64)> {
        let next = self
            .log
            .between(self.applier.applied, self.applier.apply_limit)
            .next();
        match next?.kind {
            EntryKind::Version { version, base } => Some((version, base)),
            _ => None,
        }
    }

    /// Returns true if the state can't take its next entry, because the program lacks that version or has migrated another snapshot.
    pub(super) fn waits_at_upgrade(&self) -> bool {
        self.next_upgrade().is_some_and(|(version, base)| {
            version > self.config.version
                || !self.config.has_own_store && base != self.log.snapshot_index()
        })
    }

    pub(super) fn stop_if_outdated(&mut self) {
        if let Some((version, _)) = self.next_upgrade()
            && version > self.config.version
            && !self.has_stopped
        {
            self.stop(Stop::Outdated(version));
        }
    }

    /// Returns the index of a later snapshot that this member should take while it is ahead, and a member that has the snapshot.
    pub(super) fn snapshot_to_adopt(&self) -> Option<(u64, u32)> {
        let lacks_entries = self.log.last().index < self.tail.before().index;
        if !self.is_ahead() || self.config.has_own_store || !self.serves() || lacks_entries {
            return None;
        }
        // A member with the earlier release keeps making snapshots, which are only worth their transfer once the log is long.
        let is_long = self.applier.applied_bytes > 2 * self.log_bytes();
        let useful = self.log.snapshot_index() + 1..=self.applier.applied;
        let others = self
            .phase
            .following()?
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
    pub(super) fn announce_snapshot(&mut self) {
        let is_upgrading = self
            .hellos
            .values()
            .any(|it| it.version > self.applier.version);
        if is_upgrading && self.log.base.is_some() && self.phase.following().is_some() {
            for node in self.links.nodes().collect::<Vec<_>>() {
                self.send_hello(node);
            }
        }
    }

    /// Returns the index up to which all voters and followers have stored the log, if all of them have this sequencer's version and
    /// snapshot, and the new release has applied the log here.
    fn stored_by_all_upgraded(&self) -> Option<u64> {
        let following = self
            .phase
            .following()
            .filter(|it| it.sequencing.is_some())?;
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
        let is_healthy = self.serves() && self.applier.stall.is_none();
        let stored = nodes.iter().map(|node| following.stored_by(*node)).min()?;
        (is_healthy && stored > 0 && nodes.iter().all(is_ready)).then_some(stored)
    }

    /// Brings this program's version into force, if this member is the sequencer and all members are ready.
    pub(super) fn upgrade_if_ready(&mut self) {
        if !self.is_ahead() {
            return;
        }
        let (stored, next) = (self.stored_by_all_upgraded(), self.tail.end().index + 1);
        let (version, base) = (self.config.version, self.log.snapshot_index());
        let Some(sequencer) = self
            .sequencer_mut()
            .filter(|it| it.handover.is_none() && !it.has_upgraded)
        else {
            return;
        };
        match (stored, sequencer.upgrade_barrier) {
            (None, _) => sequencer.upgrade_barrier = None,
            // A hello may be from a process that has been rolled back since. Storing one more entry proves that the process still runs.
            (Some(_), None) => {
                sequencer.upgrade_barrier = Some(next);
                self.append(EntryKind::Compare);
            }
            (Some(stored), Some(barrier)) if stored >= barrier => {
                sequencer.has_upgraded = true;
                self.append(EntryKind::Version { version, base });
            }
            (Some(_), Some(_)) => {}
        }
    }
}
