//! Applies changes requested by operators, at the same point of the message order on all members.

use alloc::string::String;
use alloc::vec::Vec;

use ringwright_cib::primitive::base_id;

use super::state::Planning;
use crate::config::document::{self, CIB_MAX};
use crate::config::owners;
use crate::config::stored_cib::StoredCib;
use crate::fencing::TERMINATE;
use crate::fencing::request::refuse_to_fence;
use crate::graph::{Progress, Work};
use crate::io::AbandonReason;
use crate::resource::Operation;
use crate::shared::SharedState;
use crate::support::refusals;
use crate::sync::asked::{Asked, AskedProgress, Callers};
use crate::sync::context::Context;
use crate::sync::message::Message;
use crate::sync::outbox::Effects;
use crate::{Change, ChangeError, NodeId};

/// Maximum number of changes waiting for an answer.
const CHANGES_MAX: usize = 64;

/// Sends the configuration changes that callers on this node ask for, and applies the changes that the ring delivers.
pub(crate) struct ChangeHandler<'a> {
    /// This node, the time and the membership.
    pub(crate) cx: &'a Context,
    /// True if this node leaves the ring, and accepts no more changes.
    pub(crate) has_left: bool,
    /// The state that changes apply to.
    pub(crate) shared: &'a mut SharedState,
    /// The callers that wait for an answer.
    pub(crate) callers: &'a mut Callers,
    /// Takes the changes and the answers.
    pub(crate) out: &'a mut Effects,
}

impl ChangeHandler<'_> {
    pub(crate) fn ask(&mut self, id: u64, change: Change) {
        let lacks_quorum = self.cx.is_settled() && !self.cx.may_make(self.shared, &change);
        let refused = if self.has_left {
            Some(ChangeError::Leaving)
        } else if self.callers.asked.len() >= CHANGES_MAX
            || self.callers.asked.contains_key(&id)
            || self.out.outbox.is_full()
        {
            Some(ChangeError::TooMany { limit: CHANGES_MAX })
        } else if lacks_quorum && !self.cx.defers_changes() {
            Some(ChangeError::NoQuorum)
        } else {
            self.refuse(&change)
        };
        if let Some(refused) = refused {
            self.callers.answer(self.out, id, Err(refused));
            return;
        }
        let progress = if lacks_quorum {
            AskedProgress::Again
        } else {
            let change = change.clone();
            self.out.send(&Message::Change { id, change });
            AskedProgress::Queued
        };
        self.callers.asked.insert(id, Asked { change, progress });
    }

    /// Returns the reason to refuse a change without sending it. Problems in the current configuration don't prevent other
    /// changes.
    fn refuse(&self, change: &Change) -> Option<ChangeError> {
        let text = match change {
            Change::Replace { text, .. } => text,
            Change::Attribute {
                node,
                name,
                value: Some(_),
            } if name == TERMINATE => {
                let why = refuse_to_fence(self.cx, self.shared, node)?;
                return Some(ChangeError::Refused(alloc::vec![why]));
            }
            _ => return None,
        };
        if text.len() > CIB_MAX {
            return Some(ChangeError::TooLong { len: text.len() });
        }
        match StoredCib::parse("cib.xml", text) {
            Err(diagnostic) => Some(ChangeError::Malformed(diagnostic)),
            Ok(base) => {
                let mut reasons = self.refusals(&base);
                if !reasons.is_empty() {
                    let before = self.refusals(&self.shared.base);
                    reasons.retain(|reason| !before.contains(reason));
                }
                (!reasons.is_empty()).then_some(ChangeError::Refused(reasons))
            }
        }
    }

    /// Returns the reasons to refuse a configuration.
    fn refusals(&self, base: &StoredCib) -> Vec<String> {
        let mut reasons = document::refusals(base);
        reasons.extend(document::misnamed(
            base,
            &self.cx.listed.names,
            &self.shared.names(),
        ));
        reasons.extend(refusals::refusals(base));
        reasons.extend(owners::refusals(base.document(), &self.cx.listed.hosts));
        reasons
    }

    /// Changes the shared state, and answers the caller unless the change has to be stored first. Returns false if it is refused.
    pub(crate) fn make(&mut self, from: NodeId, id: u64, change: &Change) -> bool {
        let result = match change {
            _ if self.cx.is_quorate() => self.shared.change(change),
            Change::Attribute { node, name, value } if self.cx.may_make(self.shared, change) => {
                self.shared.set_attribute(node, name, value.as_deref())
            }
            _ => Err(ChangeError::NoQuorum),
        };
        let made = result.is_ok();
        let version = self.shared.base.version();
        if from == self.cx.me && self.callers.asked.contains_key(&id) {
            match (result, change) {
                (Ok(()), Change::Replace { .. }) => {
                    let progress = AskedProgress::Made {
                        term: self.shared.base.term(),
                        version,
                        at: self.cx.now,
                    };
                    self.callers.set_progress(id, progress);
                }
                (result, _) => self.callers.answer(self.out, id, result.map(|()| version)),
            }
        }
        made
    }
}

impl Planning {
    /// Returns true for a cleanup of a resource that is being started, or is about to be. Applied at once, it would end the transition
    /// between the stop and the start of a restart, and the next one could start the resource elsewhere.
    pub(crate) fn postpones(&self, cx: &Context, shared: &SharedState, change: &Change) -> bool {
        let Change::Cleanup { resource, node } = change else {
            return false;
        };
        let is_known = node
            .as_ref()
            .is_none_or(|name| shared.node_of(name).is_some());
        let Some(transition) = self.transition.as_ref().filter(|_| is_known) else {
            return false;
        };
        let continues = transition.abandoned().is_none();
        cx.is_quorate()
            && transition.steps().any(|(step, progress)| {
                let is_pending = match progress {
                    Progress::Running(_) => true,
                    Progress::Waiting => continues,
                    Progress::Done | Progress::Failed => false,
                };
                let Work::Agent { action, .. } = &step.work else {
                    return false;
                };
                let is_meant = resource
                    .as_ref()
                    .is_none_or(|id| base_id(id) == base_id(&action.resource));
                is_pending && is_meant && action.operation == Operation::Start
            })
    }
}

/// Returns why a change requires a new plan. `before` is the configuration that it replaced, if any.
pub(crate) fn reason_of(
    shared: &SharedState,
    change: &Change,
    before: Option<&StoredCib>,
) -> AbandonReason {
    let is_attribute = match before {
        Some(before) => before.has_same_resources(&shared.base),
        None => matches!(change, Change::Attribute { .. }),
    };
    if is_attribute {
        AbandonReason::Attribute
    } else {
        AbandonReason::Change
    }
}
