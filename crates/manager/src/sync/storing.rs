//! Stores the configuration on the disks of all members. A change is answered once it is on each disk.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};

use super::asked::{AskedProgress, Callers};
use super::context::Context;
use super::message::Message;
use super::outbox::Effects;
use crate::config::stored_cib::{CibVersion, ConfigMark};
use crate::io::Output;
use crate::shared::SharedState;
use crate::shared::change::ChangeError;
use crate::{Instant, NodeId};

/// Time after which a caller is answered although some members haven't stored the change.
const STORE_MAX: Duration = Duration::from_secs(30);

/// Time after which a warning names members that haven't stored the configuration.
const STORE_LATE: Duration = Duration::from_secs(5);

/// The progress of storing the configuration on this node's disk.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Storage {
    /// The last configuration passed to the store and when that was, and the last one it has stored.
    storing: ConfigMark,
    since: Instant,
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

    /// Stores the configuration if it has changed, and reports it to the other members once it is on disk.
    pub(crate) fn store_config(&mut self, cx: &Context, shared: &SharedState, out: &mut Effects) {
        let mark = shared.base.mark();
        if self.storing != mark {
            self.storing = mark;
            self.since = cx.now;
            out.push(Output::Store(shared.base.clone()));
        }
        self.report_stored(cx, shared, out);
    }

    /// The configuration is on disk.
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

    fn report_stored(&mut self, cx: &Context, shared: &SharedState, out: &mut Effects) {
        let ConfigMark {
            term, configured, ..
        } = self.durable;
        if cx.is_quorate() && self.durable == shared.base.mark() {
            out.send(&Message::Stored {
                term,
                version: configured,
            });
        }
    }

    /// A warning if members can't store the configuration.
    pub(crate) fn warning(&self, cx: &Context, shared: &SharedState) -> Option<String> {
        let base = &shared.base;
        let late = cx.is_quorate() && cx.now >= self.since + STORE_LATE;
        let nodes = late.then(|| without(cx, base.term(), base.version()))?;
        let names = nodes.iter().filter_map(|node| shared.nodes.get(node));
        let names: Vec<_> = names.map(|status| &*status.name).collect();
        (!names.is_empty()).then(|| {
            format!(
                "the configuration is not yet on the disk of {}, which may be full: see the log there. Until then, changes take {} s",
                names.join(" and "),
                STORE_MAX.as_secs()
            )
        })
    }
}

impl Callers {
    /// A member has stored a configuration.
    pub(crate) fn on_stored(&mut self, cx: &Context, out: &mut Effects) {
        let is_stored = |term, version: CibVersion| {
            let view = cx.view.as_ref();
            view.is_some_and(|view| view.is_stored((term, version.configured())))
        };
        let made = self.made();
        let stored = made.filter(|(_, term, version, _)| is_stored(*term, *version));
        let stored: Vec<_> = stored.map(|(id, _, version, _)| (id, version)).collect();
        for (id, version) in stored {
            self.answer(out, id, Ok(version));
        }
    }

    /// Changes that were applied but not answered yet, with their term and version, and when they were applied.
    fn made(&self) -> impl Iterator<Item = (u64, u64, CibVersion, Instant)> + '_ {
        let asked = self.asked.iter();
        asked.filter_map(|(id, asked)| match asked.progress {
            AskedProgress::Made { term, version, at } => Some((*id, term, version, at)),
            _ => None,
        })
    }

    /// Returns when to answer the caller that has waited longest.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.made().map(|(.., at)| at + STORE_MAX).min()
    }

    /// Answers callers that have waited too long, naming the members that are late. A disk may be full.
    pub(crate) fn answer_late_stores(&mut self, cx: &Context, out: &mut Effects) {
        let late = self.made().filter(|(.., at)| *at + STORE_MAX <= cx.now);
        let late: Vec<_> = late
            .map(|(id, term, version, _)| (id, without(cx, term, version)))
            .collect();
        for (id, nodes) in late {
            self.answer(out, id, Err(ChangeError::NotStored { nodes }));
        }
    }
}

/// Returns the members that haven't stored a configuration.
fn without(cx: &Context, term: u64, version: CibVersion) -> Vec<NodeId> {
    let Some(view) = &cx.view else {
        return Vec::new();
    };
    let mark = (term, version.configured());
    let members = view.id.members.iter().copied();
    members
        .filter(|node| !view.has_stored(*node, mark))
        .collect()
}
