//! Handles the changes that operators request.
//!
//! The requesting node checks a change and sends it over the ring. All members then apply it at the
//! same point of the message order.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::net::IpAddr;

use ringwright_scheduler::cib::primitive::base_id;

use super::state::Planning;
use crate::config::addresses;
use crate::config::document::{self, CIB_MAX};
use crate::config::stored_cib::StoredCib;
use crate::fencing::TERMINATE;
use crate::fencing::request::why_request_is_refused;
use crate::graph::{Progress, Work};
use crate::io::AbandonReason;
use crate::resource::Operation;
use crate::shared::SharedState;
use crate::support::refusals;
use crate::sync::context::Context;
use crate::sync::message::Message;
use crate::sync::outbox::Effects;
use crate::sync::pending_changes::{ChangeProgress, PendingChange, PendingChanges};
use crate::{Change, ChangeError, NodeId, Output};

/// The maximum number of changes on one node that may be waiting for an answer.
const CHANGES_MAX: usize = 64;

/// Sends the configuration changes that callers on this node ask for, and applies the changes that
/// the ring delivers.
pub(crate) struct ChangeHandler<'a> {
    /// This node, the time and the membership.
    pub(crate) cx: &'a Context,
    /// True if this node leaves the ring, and accepts no more changes.
    pub(crate) has_left: bool,
    /// The state that changes apply to.
    pub(crate) shared: &'a mut SharedState,
    /// The callers that wait for an answer.
    pub(crate) callers: &'a mut PendingChanges,
    /// The output queues, which take the changes and the answers.
    pub(crate) out: &'a mut Effects,
}

impl ChangeHandler<'_> {
    /// Checks a client's change, and sends it to the members or refuses it.
    pub(crate) fn submit(&mut self, id: u64, change: Change) {
        let lacks_quorum = self.cx.is_settled() && !self.cx.accepts_change(self.shared, &change);
        let refused = if self.has_left {
            Some(ChangeError::Leaving)
        } else if self.callers.pending.len() >= CHANGES_MAX
            || self.callers.pending.contains_key(&id)
            || self.out.outbox.is_full()
        {
            Some(ChangeError::TooMany { limit: CHANGES_MAX })
        } else if lacks_quorum && !self.cx.defers_changes() {
            Some(ChangeError::NoQuorum)
        } else {
            self.check(&change)
        };
        if let Some(refused) = refused {
            // This change isn't pending. An entry with its id belongs to an earlier change, which
            // still needs its own answer.
            let result = Err(refused);
            self.out.push(Output::Changed { id, result });
            return;
        }
        // Quorum may be about to arrive, so the change is kept and sent later.
        let progress = if lacks_quorum {
            ChangeProgress::ToResend
        } else {
            let change = change.clone();
            self.out.send(&Message::Change { id, change });
            ChangeProgress::Queued
        };
        self.callers
            .pending
            .insert(id, PendingChange { change, progress });
    }

    /// Returns the reason to refuse a change without sending it.
    fn check(&self, change: &Change) -> Option<ChangeError> {
        let text = match change {
            Change::Replace { text, .. } => text,
            Change::Attribute {
                node,
                name,
                value: Some(_),
            } if name == TERMINATE => {
                let why = why_request_is_refused(self.cx, self.shared, node)?;
                return Some(ChangeError::Refused(alloc::vec![why]));
            }
            _ => return None,
        };
        if text.len() > CIB_MAX {
            return Some(ChangeError::TooLong { len: text.len() });
        }
        match StoredCib::parse("cib.xml", text) {
            Err(diagnostic) => Some(ChangeError::Malformed(diagnostic)),
            Ok(config) => {
                let mut reasons = self.refusals(&config);
                // Problems that the current configuration already has don't prevent other changes.
                if !reasons.is_empty() {
                    let before = self.refusals(&self.shared.config);
                    reasons.retain(|reason| !before.contains(reason));
                }
                (!reasons.is_empty()).then_some(ChangeError::Refused(reasons))
            }
        }
    }

    /// Returns the reasons to refuse a configuration.
    fn refusals(&self, config: &StoredCib) -> Vec<String> {
        let mut reasons =
            document::misnamed_nodes(config, &self.cx.listed.names, &self.shared.names());
        reasons.extend(configuration_errors(config, &self.cx.listed.hosts));
        reasons
    }

    /// Applies a delivered change to the shared state. Returns false if the change is refused.
    ///
    /// The client is answered at once, except for a new configuration, which all members have to
    /// store first.
    pub(crate) fn apply(&mut self, from: NodeId, id: u64, change: &Change) -> bool {
        let result = match change {
            _ if self.cx.is_quorate() => self.shared.apply_change(change),
            Change::Attribute { node, name, value }
                if self.cx.accepts_change(self.shared, change) =>
            {
                self.shared.set_attribute(node, name, value.as_deref())
            }
            _ => Err(ChangeError::NoQuorum),
        };
        let made = result.is_ok();
        let version = self.shared.config.version();
        if from == self.cx.me && self.callers.pending.contains_key(&id) {
            match (result, change) {
                (Ok(()), Change::Replace { .. }) => {
                    let progress = ChangeProgress::Applied {
                        term: self.shared.config.term(),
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

/// Returns the reasons why any cluster would refuse a configuration. `hosts` are the nodes' own
/// addresses, each with its node's name.
#[must_use]
pub fn configuration_errors(config: &StoredCib, hosts: &BTreeMap<IpAddr, String>) -> Vec<String> {
    let mut reasons = document::refusals(config);
    reasons.extend(refusals::refusals(config));
    reasons.extend(addresses::refusals(config.document(), hosts));
    reasons
}

impl Planning {
    /// Returns true if the change is a cleanup of a resource that is being started, or is about to
    /// be.
    ///
    /// Applied at once, such a cleanup would abandon the transition between the stop and the start
    /// of a restart, and the next plan could start the resource on another node.
    pub(crate) fn must_postpone(
        &self,
        cx: &Context,
        shared: &SharedState,
        change: &Change,
    ) -> bool {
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

/// Returns why a change requires a new plan. `before` is the configuration that it replaced, if
/// any.
pub(crate) fn abandon_reason_of(
    shared: &SharedState,
    change: &Change,
    before: Option<&StoredCib>,
) -> AbandonReason {
    let is_attribute = match before {
        Some(before) => before.has_same_resources(&shared.config),
        None => matches!(change, Change::Attribute { .. }),
    };
    if is_attribute {
        AbandonReason::Attribute
    } else {
        AbandonReason::Change
    }
}
