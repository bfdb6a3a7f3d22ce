//! Changes that callers on this node are waiting for.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::context::Context;
use super::message::Message;
use super::outbox::{Effects, Outbox};
use crate::Instant;
use crate::config::stored_cib::CibVersion;
use crate::io::Output;
use crate::shared::SharedState;
use crate::shared::change::{Change, ChangeError};

/// A change that a caller is waiting for.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Asked {
    pub(crate) change: Change,
    pub(crate) progress: AskedProgress,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum AskedProgress {
    /// Waiting for the ring to accept it.
    Queued,
    /// Accepted by the ring, not yet delivered.
    Sent,
    /// To be sent later: it was delivered before the members had settled, or they are about to gain quorum.
    Again,
    /// Applied. All members still have to store it.
    Made {
        term: u64,
        version: CibVersion,
        at: Instant,
    },
}

/// The callers on this node that wait for an answer to a change.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Callers {
    /// Each caller's change, by the id that the caller gave it.
    pub(crate) asked: BTreeMap<u64, Asked>,
}

impl Callers {
    pub(crate) fn answer(
        &mut self,
        out: &mut Effects,
        id: u64,
        result: Result<CibVersion, ChangeError>,
    ) {
        self.asked.remove(&id);
        out.push(Output::Changed { id, result });
    }

    /// Notes how far a change has got, if a caller waits for it.
    pub(crate) fn set_progress(&mut self, id: u64, progress: AskedProgress) {
        if let Some(asked) = self.asked.get_mut(&id) {
            asked.progress = progress;
        }
    }

    /// Drops messages that the ring hasn't accepted, since they have no effect in another membership.
    pub(crate) fn clear_outbox(&mut self, out: &mut Effects) {
        out.outbox = Outbox::default();
        for asked in self.asked.values_mut() {
            if asked.progress == AskedProgress::Queued {
                asked.progress = AskedProgress::Again;
            }
        }
    }

    pub(crate) fn resend_changes(&mut self, cx: &Context, shared: &SharedState, out: &mut Effects) {
        let is_again = |progress: &AskedProgress| *progress == AskedProgress::Again;
        let again = self
            .asked
            .iter()
            .filter(|(_, asked)| is_again(&asked.progress));
        let again: Vec<_> = again
            .map(|(id, asked)| (*id, asked.change.clone()))
            .collect();
        for (id, change) in again {
            if cx.may_make(shared, &change) {
                self.set_progress(id, AskedProgress::Queued);
                out.send(&Message::Change { id, change });
            } else if !cx.defers_changes() {
                self.answer(out, id, Err(ChangeError::NoQuorum));
            }
        }
    }

    pub(crate) fn fail_lost_changes(&mut self, out: &mut Effects) {
        let is_made = |progress: &AskedProgress| matches!(progress, AskedProgress::Made { .. });
        let made = self
            .asked
            .iter()
            .filter(|(_, asked)| is_made(&asked.progress));
        let made: Vec<_> = made.map(|(id, _)| *id).collect();
        for id in made {
            self.answer(out, id, Err(ChangeError::Lost));
        }
    }

    /// Answers all callers, since this node leaves the ring.
    pub(crate) fn refuse_all(&mut self, out: &mut Effects) {
        let waiting: Vec<_> = self.asked.keys().copied().collect();
        for id in waiting {
            self.answer(out, id, Err(ChangeError::Leaving));
        }
    }
}
