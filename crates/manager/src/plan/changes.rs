//! Applies changes requested by operators, at the same point of the message order on all members.

use alloc::string::String;
use alloc::vec::Vec;

use ringwright_cib::primitive::base_id;

use crate::config::document::{self, CIB_MAX};
use crate::config::owners;
use crate::config::stored_cib::StoredCib;
use crate::fencing::TERMINATE;
use crate::graph::{Progress, Work};
use crate::io::{AbandonReason, Event};
use crate::local::retry::NO_CALLER;
use crate::nodelist::Nodelist;
use crate::resource::Operation;
use crate::shared::status::PRIVATE;
use crate::support::refusals;
use crate::sync::asked::{Asked, AskedProgress};
use crate::sync::message::Message;
use crate::{Change, ChangeError, Manager, NodeId};

/// Maximum number of changes waiting for an answer.
const CHANGES_MAX: usize = 64;

impl Manager {
    pub(crate) fn ask(&mut self, id: u64, change: Change) {
        let lacks_quorum = self.is_settled() && !self.may_make(&change);
        let refused = if self.has_left() {
            Some(ChangeError::Leaving)
        } else if self.asked.len() >= CHANGES_MAX
            || self.asked.contains_key(&id)
            || self.outbox.is_full()
        {
            Some(ChangeError::TooMany { limit: CHANGES_MAX })
        } else if lacks_quorum && !self.defers_changes() {
            Some(ChangeError::NoQuorum)
        } else {
            self.refuse(&change)
        };
        if let Some(refused) = refused {
            self.answer(id, Err(refused));
            return;
        }
        let progress = if lacks_quorum {
            AskedProgress::Again
        } else {
            let change = change.clone();
            self.send(&Message::Change { id, change });
            AskedProgress::Queued
        };
        self.asked.insert(id, Asked { change, progress });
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
                let why = self.refuse_to_fence(node)?;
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

    /// Describes floating addresses that a new nodelist would give to nodes.
    #[must_use]
    pub fn conflicts(&self, new: impl Into<Nodelist>) -> Vec<String> {
        let cib = self.shared.base.document();
        let mut taken = owners::refusals(cib, &new.into().hosts);
        let before = owners::refusals(cib, &self.listed.hosts);
        taken.retain(|reason| !before.contains(reason));
        taken
    }

    /// Returns the reasons to refuse a configuration.
    fn refusals(&self, base: &StoredCib) -> Vec<String> {
        let mut reasons = document::refusals(base);
        reasons.extend(document::misnamed(
            base,
            &self.listed.names,
            &self.shared.names(),
        ));
        reasons.extend(refusals::refusals(base));
        reasons.extend(owners::refusals(base.document(), &self.listed.hosts));
        reasons
    }
    /// Returns true for a cleanup of a resource that is being started, or is about to be. Applied at once, it would end the transition
    /// between the stop and the start of a restart, and the next one could start the resource elsewhere.
    fn postpones(&self, change: &Change) -> bool {
        let Change::Cleanup { resource, node } = change else {
            return false;
        };
        let is_known = node
            .as_ref()
            .is_none_or(|name| self.shared.node_of(name).is_some());
        let Some(transition) = self.planning.transition.as_ref().filter(|_| is_known) else {
            return false;
        };
        let continues = transition.abandoned().is_none();
        self.is_quorate()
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

    /// Returns true if this partition accepts the change. Without quorum, agents can still set attributes of members, which include them in
    /// their next introduction.
    pub(crate) fn may_make(&self, change: &Change) -> bool {
        let Change::Attribute { node, .. } = change else {
            return self.is_quorate();
        };
        let id = self.shared.node_of(node);
        self.is_quorate() || id.is_some_and(|id| self.members().contains(&id))
    }

    fn postpone(&mut self, from: NodeId, id: u64, change: &Change) {
        if from == self.me && self.asked.contains_key(&id) {
            self.answer(id, Ok(self.shared.base.version()));
        }
        if !self.planning.postponed.contains(change) {
            self.planning.postponed.push(change.clone());
        }
        // The start may be in a pause after failures.
        self.local.forgive();
    }

    /// Applies the cleanups postponed until the end of a transition.
    pub(crate) fn clean_up(&mut self) {
        for change in core::mem::take(&mut self.planning.postponed) {
            self.on_change(self.me, NO_CALLER, &change);
        }
    }

    pub(crate) fn on_change(&mut self, from: NodeId, id: u64, change: &Change) {
        if self.postpones(change) {
            return self.postpone(from, id, change);
        }
        let is_known = self.shared.has_attribute(change);
        let before = matches!(change, Change::Replace { .. }).then(|| self.shared.base.clone());
        if !self.make(from, id, change) {
            return;
        }
        self.fencing.notes.on_change(change);
        match change {
            Change::Replace { .. } => {
                self.own.forget_missing_agents(&self.shared.base);
                self.note_new_leases();
                self.event(Event::Configured(self.shared.base.version()));
            }
            Change::Cleanup { resource, node } => {
                if node.as_ref().is_none_or(|name| *name == self.own.name) {
                    self.clean_own(resource.as_deref());
                }
            }
            Change::Attribute { node, name, value } => {
                if *node == self.own.name {
                    self.own.set(name, value.as_deref());
                }
                if name == TERMINATE && value.is_some() {
                    self.on_request(node);
                }
                if name.starts_with(PRIVATE) || is_known {
                    return;
                }
            }
            Change::Fail { resource, node } => {
                if *node == self.own.name {
                    self.fail_on_request(resource);
                }
                return;
            }
            Change::ConfirmFenced { node } => {
                if let Some(node) = self.shared.node_of(node) {
                    self.on_confirmed(from, node);
                }
            }
        }
        if id != NO_CALLER && !matches!(change, Change::Attribute { .. }) {
            // This may have removed the cause of a failed fencing or start.
            self.shared.unfenced.clear();
            self.local.forgive();
        }
        let why = self.reason_of(change, before.as_ref());
        self.abandon(why);
        self.store_config();
    }

    /// Changes the shared state, and answers the caller unless the change has to be stored first. Returns false if it is refused.
    fn make(&mut self, from: NodeId, id: u64, change: &Change) -> bool {
        let result = match change {
            _ if self.is_quorate() => self.shared.change(change),
            Change::Attribute { node, name, value } if self.may_make(change) => {
                self.shared.set_attribute(node, name, value.as_deref())
            }
            _ => Err(ChangeError::NoQuorum),
        };
        let made = result.is_ok();
        let version = self.shared.base.version();
        if from == self.me && self.asked.contains_key(&id) {
            match (result, change) {
                (Ok(()), Change::Replace { .. }) => {
                    let progress = AskedProgress::Made {
                        term: self.shared.base.term(),
                        version,
                        at: self.now,
                    };
                    if let Some(asked) = self.asked.get_mut(&id) {
                        asked.progress = progress;
                    }
                }
                (result, _) => self.answer(id, result.map(|()| version)),
            }
        }
        made
    }

    /// Returns why a change requires a new plan. `before` is the configuration that it replaced, if any.
    fn reason_of(&self, change: &Change, before: Option<&StoredCib>) -> AbandonReason {
        let is_attribute = match before {
            Some(before) => before.has_same_resources(&self.shared.base),
            None => matches!(change, Change::Attribute { .. }),
        };
        if is_attribute {
            AbandonReason::Attribute
        } else {
            AbandonReason::Change
        }
    }

    /// Clears this node's history of a resource, or of all.
    fn clean_own(&mut self, resource: Option<&str>) {
        let mut cleaned: Vec<_> = self.own.resources.keys().cloned().collect();
        self.own.clean(resource);
        cleaned.retain(|id| !self.own.resources.contains_key(id));
        // If the resource is found again, it gets new recurring operations.
        for id in cleaned {
            let ended = self.local.cancel_recurring(&id, |_| true);
            self.emit(ended);
        }
    }
}
