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

/// The changes for which callers on this node await an answer.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct PendingChanges {
    /// Each caller's change, by the id that the caller gave it.
    pub(crate) pending: BTreeMap<u64, PendingChange>,
}

impl PendingChanges {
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
        if let Some(pending) = self.pending.get_mut(&id) {
            pending.progress = progress;
        }
    }

    /// Drops messages that the ring hasn't accepted, since they have no effect in another
    /// membership.
    pub(crate) fn clear_outbox(&mut self, out: &mut Effects) {
        out.outbox = Outbox::default();
        for pending in self.pending.values_mut() {
            if pending.progress == ChangeProgress::Queued {
                pending.progress = ChangeProgress::ToResend;
            }
        }
    }

    /// Sends the changes that are due to be sent again, or refuses them if the partition has no
    /// quorum and expects none.
    pub(crate) fn resend_changes(&mut self, cx: &Context, shared: &SharedState, out: &mut Effects) {
        let to_resend: Vec<_> = self
            .pending
            .iter()
            .filter(|(_, pending)| pending.progress == ChangeProgress::ToResend)
            .map(|(id, pending)| (*id, pending.change.clone()))
            .collect();
        for (id, change) in to_resend {
            if cx.accepts_change(shared, &change) {
                self.set_progress(id, ChangeProgress::Queued);
                out.send(&Message::Change { id, change });
            } else if cx.defers_changes() {
                // Quorum may be about to arrive, so the change waits for the next call.
            } else {
                self.answer(out, id, Err(ChangeError::NoQuorum));
            }
        }
    }

    /// Fails the changes that were applied here but not stored by all members, because another
    /// partition's state may replace them.
    pub(crate) fn fail_lost_changes(&mut self, out: &mut Effects) {
        let applied: Vec<_> = self
            .pending
            .iter()
            .filter(|(_, pending)| matches!(pending.progress, ChangeProgress::Applied { .. }))
            .map(|(id, _)| *id)
            .collect();
        for id in applied {
            self.answer(out, id, Err(ChangeError::Lost));
        }
    }

    /// Answers all callers, since this node leaves the ring.
    pub(crate) fn fail_all(&mut self, out: &mut Effects) {
        for (id, pending) in core::mem::take(&mut self.pending) {
            let result = Err(match pending.progress {
                ChangeProgress::ToResend => ChangeError::Leaving,
                // The other members may apply or keep these. A queued change stays in the outbox,
                // from which the ring may still take it.
                ChangeProgress::Queued | ChangeProgress::Sent | ChangeProgress::Applied { .. } => {
                    ChangeError::Lost
                }
            });
            out.push(Output::Changed { id, result });
        }
    }
}

#[cfg(test)]
mod tests {
    use ringwright_totem::ring::timing::Timing;

    use super::*;
    use crate::{Input, Manager, NodeId, Nodelist, Settings};

    /// Submits a change under each id, leaves with the first at `progress`, and returns errors.
    fn errors_until_left(ids: &[u64], progress: ChangeProgress) -> Vec<ChangeError> {
        let (mut nodes, now) = (Nodelist::default(), Instant::ZERO);
        nodes.add(NodeId(1), "node1", ["10.0.0.1".parse().unwrap()]);
        let mut manager = Manager::new(Settings::default(), NodeId(1), nodes, &Timing::new(1), now);
        for &id in ids {
            let (resource, node) = (None, None);
            let change = Change::Cleanup { resource, node };
            manager.handle_input(now, Input::Change { id, change });
        }
        manager.callers.set_progress(ids[0], progress);
        manager.finish_leaving();
        core::iter::from_fn(|| manager.poll_output())
            .filter_map(|output| match output {
                Output::Changed { result, .. } => result.err(),
                _ => None,
            })
            .collect()
    }

    #[test]
    fn leaving_only_refuses_changes_that_cannot_take_effect() {
        let errors = |progress| errors_until_left(&[7], progress);
        assert_eq!(errors(ChangeProgress::ToResend), [ChangeError::Leaving]);
        assert_eq!(errors(ChangeProgress::Sent), [ChangeError::Lost]);
    }

    #[test]
    fn a_duplicate_id_leaves_the_first_change_pending() {
        let errors = errors_until_left(&[7, 7], ChangeProgress::ToResend);
        assert!(
            matches!(
                errors[..],
                [ChangeError::TooMany { .. }, ChangeError::Leaving]
            ),
            "{errors:?}"
        );
    }
}
