//! Has the configuration written to this node's disk, and tracks which members have written it.
//!
//! A client's change is only answered once all members have reported that it is on their disks.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use super::context::Context;
use super::message::Message;
use super::outbox::Effects;
use super::pending_changes::{ChangeProgress, PendingChanges};
use crate::config::stored_cib::{CibVersion, ConfigMark};
use crate::io::Output;
use crate::shared::SharedState;
use crate::shared::change::ChangeError;
use crate::{Instant, NodeId};

/// Time after which a caller is answered although some members haven't stored the change.
const STORE_TIMEOUT: Duration = Duration::from_secs(30);

/// Time after which a warning names members that haven't stored the configuration.
const STORE_WARNING_DELAY: Duration = Duration::from_secs(5);

/// The progress of storing the configuration on this node's disk.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Storage {
    /// The last configuration that the executor was asked to store.
    storing: ConfigMark,
    /// When the executor was asked to store it.
    since: Instant,
    /// The last configuration that the executor has confirmed as stored.
    durable: ConfigMark,
}

impl Storage {
    pub(crate) fn new(stored: ConfigMark, now: Instant) -> Self {
        Self {
            storing: stored,
            since: now,
            durable: stored,
        }
    }

    /// Returns true if this node has stored the current configuration.
    pub(crate) fn is_stored(&self) -> bool {
        self.durable == self.storing
    }

    /// Stores the configuration if it has changed, and reports it to the other members once it is
    /// on disk.
    pub(crate) fn store_config(&mut self, cx: &Context, shared: &SharedState, out: &mut Effects) {
        let mark = shared.config.mark();
        if self.storing != mark {
            self.storing = mark;
            self.since = cx.now;
            out.push(Output::Store(shared.config.clone()));
        }
        self.report_stored(cx, shared, out);
    }

    /// Handles the executor's confirmation that a configuration is on disk.
    pub(crate) fn on_durable(
        &mut self,
        cx: &Context,
        shared: &SharedState,
        out: &mut Effects,
        mark: ConfigMark,
    ) {
        self.durable = mark;
        self.report_stored(cx, shared, out);
    }

    /// Tells the members that this node has stored the current configuration, if it has.
    fn report_stored(&mut self, cx: &Context, shared: &SharedState, out: &mut Effects) {
        let ConfigMark {
            term,
            epochs: configured,
            ..
        } = self.durable;
        if cx.is_quorate() && self.durable == shared.config.mark() {
            out.send(&Message::Stored {
                term,
                version: configured,
            });
        }
    }

    /// Returns a warning that names the members that haven't stored the configuration after several
    /// seconds.
    pub(crate) fn warning(&self, cx: &Context, shared: &SharedState) -> Option<String> {
        let config = &shared.config;
        let late = cx.is_quorate() && cx.now >= self.since + STORE_WARNING_DELAY;
        let nodes = late.then(|| members_not_stored(cx, config.term(), config.version()))?;
        let names = nodes.iter().filter_map(|node| shared.nodes.get(node));
        let names: Vec<_> = names.map(|status| &*status.name).collect();
        (!names.is_empty()).then(|| {
            format!(
                "the configuration is not yet on the disk of {}, which may be full: see the log there. Until then, changes take {} s",
                names.join(" and "),
                STORE_TIMEOUT.as_secs()
            )
        })
    }
}

impl PendingChanges {
    /// Answers the clients whose change all members have stored by now.
    pub(crate) fn on_stored(&mut self, cx: &Context, out: &mut Effects) {
        let is_stored = |term, version: CibVersion| {
            let view = cx.view.as_ref();
            view.is_some_and(|view| view.is_stored((term, version.epochs())))
        };
        let applied = self.applied();
        let stored = applied.filter(|(_, term, version, _)| is_stored(*term, *version));
        let stored: Vec<_> = stored.map(|(id, _, version, _)| (id, version)).collect();
        for (id, version) in stored {
            self.answer(out, id, Ok(version));
        }
    }

    /// Changes that were applied but not answered yet, with their term and version, and when they
    /// were applied.
    fn applied(&self) -> impl Iterator<Item = (u64, u64, CibVersion, Instant)> + '_ {
        let changes = self.pending.iter();
        changes.filter_map(|(id, pending)| match pending.progress {
            ChangeProgress::Applied { term, version, at } => Some((*id, term, version, at)),
            _ => None,
        })
    }

    /// Returns when to answer the caller that has waited longest.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.applied().map(|(.., at)| at + STORE_TIMEOUT).min()
    }

    /// Answers callers that have waited too long, naming the members that are late. A disk may be
    /// full.
    pub(crate) fn answer_late_stores(&mut self, cx: &Context, out: &mut Effects) {
        let late = self
            .applied()
            .filter(|(.., at)| *at + STORE_TIMEOUT <= cx.now);
        let late: Vec<_> = late
            .map(|(id, term, version, _)| (id, members_not_stored(cx, term, version)))
            .collect();
        for (id, nodes) in late {
            self.answer(out, id, Err(ChangeError::NotStored { nodes }));
        }
    }
}

/// Returns the members that haven't stored a configuration.
fn members_not_stored(cx: &Context, term: u64, version: CibVersion) -> Vec<NodeId> {
    let Some(view) = &cx.view else {
        return Vec::new();
    };
    let mark = (term, version.epochs());
    let members = view.id.members.iter().copied();
    members
        .filter(|node| !view.has_stored(*node, mark))
        .collect()
}
