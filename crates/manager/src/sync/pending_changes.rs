//! Tracks the changes that clients on this node have requested, until each is answered.
//!
//! A change that is lost in a membership change is sent again, or fails with an error that says
//! whether it may have been applied.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::context::Context;
use super::message::Message;
use super::outbox::{Effects, Outbox};
use crate::Instant;
use crate::config::stored_cib::CibVersion;
use crate::io::Output;
use crate::shared::SharedState;
use crate::shared::change::{Change, ChangeError};

/// A change that a caller is waiting for.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct PendingChange {
    /// The change, kept in case it has to be sent again.
    pub(crate) change: Change,
    pub(crate) progress: ChangeProgress,
}

/// How far a requested change has got.
#[derive(Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) enum ChangeProgress {
    /// Waiting for the ring to accept it.
    Queued,
    /// Accepted by the ring, not yet delivered.
    Sent,
    /// The change has to be sent again later: it was delivered before the members had settled, or
    /// they are about to gain quorum.
    ToResend,
    /// The change was applied, but not all members have stored it yet.
    Applied {
        /// The term of the configuration that has the change.
        term: u64,
        /// The version of that configuration.
        version: CibVersion,
        /// When the change was applied.
        at: Instant,
    },
}

/// The callers on this node that wait for an answer to a change.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Callers {
    /// Each caller's change, by the id that the caller gave it.
    pub(crate) pending: BTreeMap<u64, PendingChange>,
}

impl Callers {
    /// Answers the client that waits for the change `id`.
    pub(crate) fn answer(
        &mut self,
        out: &mut Effects,
        id: u64,
        result: Result<CibVersion, ChangeError>,
    ) {
        self.pending.remove(&id);
        out.push(Output::Changed { id, result });
    }

    /// Notes how far a change has got, if a caller waits for it.
    pub(crate) fn set_progress(&mut self, id: u64, progress: ChangeProgress) {
        if let Some(asked) = self.pending.get_mut(&id) {
            asked.progress = progress;
        }
    }

    /// Drops messages that the ring hasn't accepted, since they have no effect in another
    /// membership.
    pub(crate) fn clear_outbox(&mut self, out: &mut Effects) {
        out.outbox = Outbox::default();
        for asked in self.pending.values_mut() {
            if asked.progress == ChangeProgress::Queued {
                asked.progress = ChangeProgress::ToResend;
            }
        }
    }

    /// Sends the changes that are due to be sent again, or refuses them if the partition has no
    /// quorum and expects none.
    pub(crate) fn resend_changes(&mut self, cx: &Context, shared: &SharedState, out: &mut Effects) {
        let is_again = |progress: &ChangeProgress| *progress == ChangeProgress::ToResend;
        let again = self
            .pending
            .iter()
            .filter(|(_, asked)| is_again(&asked.progress));
        let again: Vec<_> = again
            .map(|(id, asked)| (*id, asked.change.clone()))
            .collect();
        for (id, change) in again {
            if cx.accepts_change(shared, &change) {
                self.set_progress(id, ChangeProgress::Queued);
                out.send(&Message::Change { id, change });
            } else if !cx.defers_changes() {
                self.answer(out, id, Err(ChangeError::NoQuorum));
            }
        }
    }

    /// Fails the changes that were applied here but not stored by all members, because another
    /// partition's state may replace them.
    pub(crate) fn fail_lost_changes(&mut self, out: &mut Effects) {
        let is_made =
            |progress: &ChangeProgress| matches!(progress, ChangeProgress::Applied { .. });
        let made = self
            .pending
            .iter()
            .filter(|(_, asked)| is_made(&asked.progress));
        let made: Vec<_> = made.map(|(id, _)| *id).collect();
        for id in made {
            self.answer(out, id, Err(ChangeError::Lost));
        }
    }

    /// Answers all callers, since this node leaves the ring.
    pub(crate) fn refuse_all(&mut self, out: &mut Effects) {
        let waiting: Vec<_> = self.pending.keys().copied().collect();
        for id in waiting {
            self.answer(out, id, Err(ChangeError::Leaving));
        }
    }
}
