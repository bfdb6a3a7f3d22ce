//! Notes on fencings for `status`. No decision depends on them.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::format;
use alloc::string::String;

use serde::{Deserialize, Serialize};

use super::super::shared::SharedState;
use crate::shared::change::Change;
use crate::shared::status::Presence;
use crate::{Instant, NodeId};

/// Past fencings that are remembered.
const PAST_MAX: usize = 100;

/// A fencing that has ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PastFencing {
    /// The node to fence.
    pub node: NodeId,
    /// The member that asked the devices, or where an operator confirmed that the node is off.
    pub by: NodeId,
    /// True if no device reported it, but an operator confirmed it.
    pub confirmed: bool,
    /// The end.
    pub at: Instant,
    /// The reason if it failed.
    pub failure: Option<String>,
}

/// Failed attempts, and devices that report success without switching the node off.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Notes {
    /// The last failed attempt of each fencing in progress.
    pub(crate) failures: BTreeMap<NodeId, String>,
    /// The last failed attempt for each node that was fenced in the end, until the configuration changes.
    despite: BTreeMap<NodeId, String>,
    /// Members that came back from being fenced without a restart.
    pub(crate) survivors: BTreeSet<NodeId>,
    /// The last fencings, oldest first.
    pub(crate) past: VecDeque<PastFencing>,
}

impl Notes {
    /// The node was fenced.
    pub(super) fn fenced(&mut self, node: NodeId, failed_attempt: Option<String>) {
        self.despite.remove(&node);
        self.despite.extend(failed_attempt.map(|why| (node, why)));
    }

    pub(super) fn record(&mut self, fencing: PastFencing) {
        if self.past.len() == PAST_MAX {
            self.past.pop_front();
        }
        self.past.push_back(fencing);
    }

    /// Forgets failed devices after a change of the configuration or a cleanup, which may have fixed them.
    pub(crate) fn on_change(&mut self, change: &Change) {
        if !matches!(change, Change::Attribute { .. }) {
            self.despite.clear();
            self.survivors.clear();
        }
    }

    pub(crate) fn warnings(&self, shared: &SharedState) -> impl Iterator<Item = String> {
        let name = |node| shared.nodes.get(node).map(|status| &status.name);
        let despite = self.despite.iter().filter_map(move |(node, why)| {
            let name = name(node)?;
            Some(format!("{name} was fenced, but a device failed: {why}"))
        });
        let survivors = self.survivors.iter().filter_map(name).map(|name| {
            format!(
                "{name} rejoined after fencing without a restart: its fence device doesn't switch it off, and services may have run \
                 twice"
            )
        });
        let dark = shared.supplies.iter().filter_map(move |(node, (_, off))| {
            let status = shared.nodes.get(node);
            let back = status.filter(|status| status.presence == Presence::Member)?;
            Some(format!(
                "{}: a power supply is off until {} has switched it on again",
                back.name,
                off.join(" and ")
            ))
        });
        despite.chain(survivors).chain(dark)
    }
}
