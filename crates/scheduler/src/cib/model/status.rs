//! The model of the `status` section: which nodes are online, which tickets are granted, and the
//! results of past operations.
//!
//! The status doesn't say directly where a resource runs. The scheduler derives that from each
//! node's history of operations.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::nvset::NvSet;
use crate::cib::xml::{Attrs, Text};

/// The current state of the cluster.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Status {
    /// The state of every node that has ever been seen, in document order.
    pub nodes: Vec<NodeState>,
    /// The state of each ticket.
    pub tickets: Vec<TicketState>,
    /// The transient capacities of each node, by node id. They last until the node leaves.
    pub capacity: BTreeMap<Text, Vec<NvSet>>,
}

/// A `ticket_state` element. The older `instance_attributes` form is converted to this type too.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TicketState {
    /// `id`, `granted`, `standby`, `last-granted` …
    pub attrs: Attrs,
}

/// A `node_state`: the membership state, transient attributes and operation history of one node.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct NodeState {
    /// `id`, `uname`, `in_ccm`, `crmd`, `join`, `expected`, `remote_node`, `node_fenced` …
    pub attrs: Attrs,
    /// Attributes that last until the node leaves.
    pub transient: Vec<NvSet>,
    /// The operation history of each resource on the node. The entries are reference-counted,
    /// because most of them stay unchanged from one version of the status to the next.
    pub history: Vec<Arc<HistoryResource>>,
}

/// An `lrm_resource`: the history of one resource on one node.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct HistoryResource {
    /// Name of the resource; for instances of anonymous clones, with or without a number.
    pub id: Text,
    /// `class` of the agent.
    pub class: Text,
    /// `provider` of the agent.
    pub provider: Option<Text>,
    /// `type` of the agent.
    pub kind: Text,
    /// Any other attribute: `container`, `shutdown-lock`.
    pub extra: Attrs,
    /// Operations in document order.
    pub ops: Vec<HistoryEntry>,
}

/// An `lrm_rsc_op`: the last outcome of one operation.
#[derive(Clone, Debug, PartialEq)]
pub struct HistoryEntry {
    /// `id`, such as `web_last_0`. A newer result with the same id replaces the entry.
    pub id: Text,
    /// `operation`: the action, such as `start` or `monitor`.
    pub operation: Text,
    /// `operation_key`: the resource, action and interval, as in `web_monitor_10000`.
    pub key: Option<Text>,
    /// `interval` in milliseconds.
    pub interval_ms: u32,
    /// `call-id`, which orders the operations on a node; −1 while the operation is pending.
    pub call_id: i32,
    /// `rc-code`: the agent's exit code, as defined by OCF.
    pub rc: i32,
    /// `op-status`: whether the agent could be run, such as −1 for pending, 0 for done, and 4 for
    /// an error.
    pub status: i32,
    /// `transition-key`: ACTION:TRANSITION:EXPECTED:UUID.
    pub transition_key: Option<Text>,
    /// `last-rc-change`, seconds since the epoch.
    pub last_rc_change: Option<i64>,
    /// `exec-time`, milliseconds.
    pub exec_time: Option<u32>,
    /// `queue-time`, milliseconds.
    pub queue_time: Option<u32>,
    /// `on_node`: the node that ran the operation.
    pub on_node: Option<Text>,
    /// `op-digest`: a hash of the operation's parameters, by which a change of the configuration is
    /// detected.
    pub digest: Option<Text>,
    /// `crm_feature_set`: the version of the controller that wrote the entry.
    pub feature_set: Option<Text>,
    /// Rarely used fields.
    pub rare: Option<Box<RareFields>>,
    /// Any other attribute, and the position of the element.
    pub extra: Attrs,
}

/// Fields that few history entries have, stored separately because there are many entries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RareFields {
    /// `transition-magic`, if it differs from STATUS:RC;KEY as given by the entry's fields.
    pub transition_magic: Option<Text>,
    /// `exit-reason`: the agent's explanation of a failure.
    pub exit_reason: Option<Text>,
    /// `migrate_source`: the node that a live migration leaves.
    pub migrate_source: Option<Text>,
    /// `migrate_target`: the node that a live migration goes to.
    pub migrate_target: Option<Text>,
    /// `op-restart-digest`: a hash of the parameters whose change requires a restart instead of a
    /// reload.
    pub restart_digest: Option<Text>,
    /// `op-force-restart`: parameter names separated by spaces.
    pub force_restart: Option<Text>,
}

impl Default for HistoryEntry {
    fn default() -> Self {
        Self::empty(&Text::default())
    }
}

impl HistoryEntry {
    /// Creates an empty entry whose texts share `empty`.
    pub(super) fn empty(empty: &Text) -> Self {
        Self {
            id: Text::clone(empty),
            operation: Text::clone(empty),
            key: None,
            interval_ms: 0,
            call_id: 0,
            rc: 0,
            status: 0,
            transition_key: None,
            last_rc_change: None,
            exec_time: None,
            queue_time: None,
            on_node: None,
            digest: None,
            feature_set: None,
            rare: None,
            extra: Attrs::default(),
        }
    }

    /// Returns the rarely used fields for modification.
    pub fn rare_mut(&mut self) -> &mut RareFields {
        self.rare.get_or_insert_default()
    }

    /// Returns the node that a live migration leaves. Returns `None` unless this entry records a
    /// step of a live migration.
    pub fn migrate_source(&self) -> Option<&str> {
        self.rare.as_ref()?.migrate_source.as_deref()
    }

    /// Returns the node that a live migration goes to. Returns `None` unless this entry records a
    /// step of a live migration.
    pub fn migrate_target(&self) -> Option<&str> {
        self.rare.as_ref()?.migrate_target.as_deref()
    }

    /// Returns the hash of the parameters whose change requires a restart.
    pub fn restart_digest(&self) -> Option<&str> {
        self.rare.as_ref()?.restart_digest.as_deref()
    }

    /// Returns the names of the parameters whose change requires a restart, separated by spaces.
    pub fn force_restart(&self) -> Option<&str> {
        self.rare.as_ref()?.force_restart.as_deref()
    }

    /// Returns the value of `transition-magic`.
    pub fn magic(&self) -> Option<String> {
        let written = self.rare.as_ref().and_then(|s| s.transition_magic.as_ref());
        match (written, &self.transition_key) {
            (Some(magic), _) => Some((**magic).into()),
            (None, Some(key)) => Some(format!("{}:{};{key}", self.status, self.rc)),
            (None, None) => None,
        }
    }

    /// Extracts the transition number, expected exit code and controller UUID from
    /// `transition-key`.
    #[doc(hidden)]
    pub fn transition(&self) -> Option<(i32, i32, &str)> {
        let (_action, rest) = number_and_rest(self.transition_key.as_deref()?)?;
        let (number, rest) = number_and_rest(rest)?;
        let (expected, uuid) = number_and_rest(rest)?;
        Some((number, expected, uuid))
    }
}

/// Splits a text into the number before the first colon and the rest.
fn number_and_rest(text: &str) -> Option<(i32, &str)> {
    let colon = text.bytes().position(|b| b == b':')?;
    Some((text[..colon].parse().ok()?, &text[colon + 1..]))
}
