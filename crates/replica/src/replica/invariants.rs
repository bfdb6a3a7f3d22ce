//! What is true of a replica between any two calls. Cheaper assertions stand where the state changes.

use super::{Phase, Replica};

impl Replica {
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
            log.covered() <= applier.applied,
            "the snapshot is ahead of the state"
        );
        assert!(
            applier.applied <= applier.until,
            "the state has an uncommitted entry"
        );
        assert!(
            applier.until <= log.last().index,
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
            following.committed <= following.majority,
            "an entry is committed without a majority"
        );
        assert!(
            following.majority <= self.tail.end().index,
            "a majority is counted for an unknown entry"
        );
        assert!(
            following.reported <= following.saved.max(following.lost),
            "an entry is acknowledged before it is stored"
        );
        assert!(
            following.first <= following.voters_index,
            "the voters are from before the term"
        );
        assert!(self.voters.len() > 0, "a term has no voters");
    }
}
