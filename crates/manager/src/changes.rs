//! Applies changes requested by operators, at the same point of the message order on all members.

use alloc::vec::Vec;

use ringwright_cib::primitive::base_id;

use super::fencing::TERMINATE;
use super::graph::{Progress, Work};
use super::io::{AbandonReason, Event};
use super::retry::NO_CALLER;
use super::status::PRIVATE;
use super::stored_cib::StoredCib;
use super::{AskedProgress, Change, ChangeError, Manager};
use crate::NodeId;
use crate::resource::Operation;

impl Manager {
    /// Returns true for a cleanup of a resource that is being started, or is about to be. Applied at once, it would end the transition
    /// between the stop and the start of a restart, and the next one could start the resource elsewhere.
    fn postpones(&self, change: &Change) -> bool {
        let Change::Cleanup { resource, node } = change else {
            return false;
        };
        let is_known = node
            .as_ref()
            .is_none_or(|name| self.shared.node_of(name).is_some());
        let Some(transition) = self.transition.as_ref().filter(|_| is_known) else {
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
    pub(super) fn may_make(&self, change: &Change) -> bool {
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
        if !self.postponed.contains(change) {
            self.postponed.push(change.clone());
        }
        // The start may be in a pause after failures.
        self.local.forgive();
    }

    /// Applies the cleanups postponed until the end of a transition.
    pub(super) fn clean_up(&mut self) {
        for change in core::mem::take(&mut self.postponed) {
            self.on_change(self.me, NO_CALLER, &change);
        }
    }

    pub(super) fn on_change(&mut self, from: NodeId, id: u64, change: &Change) {
        if self.postpones(change) {
            return self.postpone(from, id, change);
        }
        let is_known = self.shared.has_attribute(change);
        let before = matches!(change, Change::Replace { .. }).then(|| self.shared.base.clone());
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
        if !made {
            return;
        }
        self.fence_notes.on_change(change);
        match change {
            Change::Replace { .. } => {
                self.own.forget_missing_agents(&self.shared.base);
                self.event(Event::Configured(version));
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
