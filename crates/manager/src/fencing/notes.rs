//! The history of fencings, and warnings about fence devices. They are only shown by `status`, and
//! no decision depends on them.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::format;
use alloc::string::String;

use super::super::shared::SharedState;
use crate::shared::change::Change;
use crate::shared::status::Presence;
use crate::{Instant, NodeId};

/// How many past fencings are remembered.
const PAST_MAX: usize = 100;

/// A fencing that has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct PastFencing {
    /// The target of the fencing.
    pub node: NodeId,
    /// The member that asked the devices, or the member on which an operator confirmed that the
    /// node is off.
    pub by: NodeId,
    /// True if an operator confirmed that the node is off, instead of a device.
    pub confirmed: bool,
    /// When the fencing ended.
    pub at: Instant,
    /// The reason if it failed.
    pub failure: Option<String>,
}

/// What this member remembers about fencings for `status`.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct FencingNotes {
    /// For each fencing in progress, the message of its last failed attempt.
    pub(crate) failures: BTreeMap<NodeId, String>,
    /// For each node that was fenced only after a failed attempt, the message of that attempt. It
    /// is kept until the configuration changes.
    failures_before_success: BTreeMap<NodeId, String>,
    /// Members that rejoined without a restart after a device had reported them as fenced.
    pub(crate) survivors: BTreeSet<NodeId>,
    /// The last fencings, oldest first.
    pub(crate) past: VecDeque<PastFencing>,
}

impl FencingNotes {
    /// Records that `node` was fenced, and the message of an attempt that failed before.
    pub(super) fn fenced(&mut self, node: NodeId, failed_attempt: Option<String>) {
        self.failures_before_success.remove(&node);
        self.failures_before_success
            .extend(failed_attempt.map(|why| (node, why)));
    }

    /// Adds a fencing to the history, and drops the oldest if the history is full.
    pub(super) fn record(&mut self, fencing: PastFencing) {
        if self.past.len() == PAST_MAX {
            self.past.pop_front();
        }
        self.past.push_back(fencing);
    }

    /// Forgets failed devices after a change of the configuration or a cleanup, which may have
    /// fixed them.
    pub(crate) fn on_change(&mut self, change: &Change) {
        if !matches!(change, Change::Attribute { .. }) {
            self.failures_before_success.clear();
            self.survivors.clear();
        }
    }

    /// Returns warnings about devices that failed, devices that don't really switch a node off, and
    /// power supplies that are still off.
    pub(crate) fn warnings(&self, shared: &SharedState) -> impl Iterator<Item = String> {
        let name = |node| shared.nodes.get(node).map(|status| &status.name);
        let despite = self
            .failures_before_success
            .iter()
            .filter_map(move |(node, why)| {
                let name = name(node)?;
                Some(format!("{name} was fenced, but a device failed: {why}"))
            });
        let survivors = self.survivors.iter().filter_map(name).map(|name| {
            format!(
                "{name} rejoined after fencing without a restart: its fence device doesn't switch it off, and services may have run \
                 twice"
            )
        });
        let supplies_off = shared
            .supplies_off
            .iter()
            .filter_map(move |(node, (_, off))| {
                let status = shared.nodes.get(node);
                let back = status.filter(|status| status.presence == Presence::Member)?;
                Some(format!(
                    "{}: a power supply is off until {} has switched it on again",
                    back.name,
                    off.join(" and ")
                ))
            });
        despite.chain(survivors).chain(supplies_off)
    }
}
