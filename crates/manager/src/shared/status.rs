//! The status part of the shared state: for each node, whether it is a member, its transient
//! attributes, and the history of its resources.
//!
//! This module also tracks which absent nodes may still hold each leased resource.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString};
use core::time::Duration;

use ringwright_scheduler::cib::{Attrs, NodeState, NvSet};
use serde::{Deserialize, Serialize};

use super::history::History;
use crate::NodeId;
use crate::config::stored_cib::StoredCib;

/// Membership status of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Presence {
    /// The node is in the managers' group.
    Member,
    /// Left cleanly, and holds nothing.
    Left,
    /// Disappeared without notice. It may still hold its resources.
    Lost,
    /// Fenced since then, so it holds nothing.
    Fenced,
    /// In the nodelist, but never seen by any member. It may hold anything.
    Unseen,
}

/// The first character of the name of a private attribute. All members know such an attribute, but
/// it doesn't appear in the CIB.
pub const PRIVATE: char = '\u{1}';

/// Known state of a node. Only the node itself reports on its resources; other members keep its
/// last report.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeStatus {
    /// The node's name in the CIB.
    pub name: String,
    /// The version of the managers' protocol that the node understands.
    pub feature: u32,
    /// Membership status.
    pub presence: Presence,
    /// The reset delay that the node has announced: this long after its last evidence of quorum,
    /// its watchdog has reset it, unless it runs no service by then.
    pub watchdog: Option<Duration>,
    /// True if the node was asked to let its watchdog reset it.
    pub is_resetting: bool,
    /// The addresses that the node may hold without a lease. They stay on its host if the node is
    /// lost.
    pub unleased: BTreeSet<String>,
    /// Attributes that last until the node leaves: `fail-count-ClusterIP#monitor_30000`,
    /// `shutdown`.
    pub attributes: BTreeMap<String, String>,
    /// History of each resource.
    pub resources: BTreeMap<String, History>,
    /// The history of running resources from before a cleanup, kept for display until they are
    /// probed again. It is never sent to other members.
    #[serde(skip)]
    pub history_before_cleanup: BTreeMap<String, History>,
}

impl NodeStatus {
    pub(crate) fn new(name: &str, feature: u32) -> Self {
        Self {
            name: name.to_string(),
            feature,
            presence: Presence::Member,
            watchdog: None,
            is_resetting: false,
            unleased: BTreeSet::new(),
            attributes: BTreeMap::new(),
            resources: BTreeMap::new(),
            history_before_cleanup: BTreeMap::new(),
        }
    }

    /// Returns the ids of the resources that the node may hold.
    pub fn possibly_held(&self) -> impl Iterator<Item = &str> {
        let held = self.resources.iter().filter(|(_, h)| h.may_hold());
        held.map(|(id, _)| id.as_str())
    }

    /// Returns the sum of a resource's fail counts; `u32::MAX` stands for `INFINITY`.
    #[must_use]
    pub fn fail_count(&self, resource: &str) -> u32 {
        let prefix = format!("fail-count-{resource}#");
        let counts = self.attributes.iter();
        let counts = counts.filter(|(name, _)| name.starts_with(&prefix));
        let counts = counts.map(|(_, count)| count.parse().unwrap_or(u32::MAX));
        counts.fold(0, u32::saturating_add)
    }

    /// Returns true if failures of the resource are counted.
    pub(crate) fn has_failed(&self, resource: &str) -> bool {
        let counted = |name: &String| {
            let rest = name.strip_prefix("fail-count-");
            rest.and_then(|rest| rest.split('#').next()) == Some(resource)
        };
        self.attributes.keys().any(counted)
    }

    /// Sets or removes an attribute.
    pub(crate) fn set(&mut self, name: &str, value: Option<&str>) {
        match value {
            Some(value) => self.attributes.insert(name.to_string(), value.to_string()),
            None => self.attributes.remove(name),
        };
    }

    /// Forgets the history and the failures of a resource, or of all.
    pub(crate) fn clean(&mut self, resource: Option<&str>) {
        let gone = self
            .resources
            .extract_if(.., |id, _| is_meant(id, resource));
        let ran = gone.filter(|(_, history)| history.digest_if_running().is_some());
        self.history_before_cleanup.extend(ran);
        self.clear_failures(resource);
    }

    /// Clears results of missing agents if the resource has another agent now, so that it is probed
    /// again.
    pub(crate) fn forget_missing_agents(&mut self, config: &StoredCib) {
        self.resources.retain(|id, history| {
            let last = history.records().get("last_0");
            let is_missing = last.is_some_and(|last| last.code == 5);
            let agent = config.agent_of(id).filter(|_| is_missing);
            agent.is_none_or(|agent| *agent == history.agent)
        });
    }

    /// Forgets the failures of a resource, or of all.
    pub(crate) fn clear_failures(&mut self, resource: Option<&str>) {
        let meant = self.resources.iter_mut();
        meant
            .filter(|(id, _)| is_meant(id, resource))
            .for_each(|(_, history)| history.clear_failure());
        self.attributes.retain(|name, _| {
            let counted = name
                .strip_prefix("fail-count-")
                .or_else(|| name.strip_prefix("last-failure-"));
            let id = counted.map(|rest| rest.split('#').next().unwrap_or(rest));
            !id.is_some_and(|id| is_meant(id, resource))
        });
    }

    /// Returns the state as in a CIB.
    pub(crate) fn state(&self, id: NodeId) -> NodeState {
        let mut attrs = Attrs::default();
        let member = self.presence == Presence::Member;
        attrs.set("id", &id.to_string());
        attrs.set("uname", &self.name);
        attrs.set("in_ccm", if member { "true" } else { "false" });
        attrs.set("crmd", if member { "online" } else { "offline" });
        attrs.set("join", if member { "member" } else { "down" });
        let expected = matches!(self.presence, Presence::Member | Presence::Lost);
        attrs.set("expected", if expected { "member" } else { "down" });
        let history = self
            .resources
            .iter()
            .map(|(id, history)| history.resource(id));
        NodeState {
            attrs,
            transient: self.transient(id).into_iter().collect(),
            history: history.collect(),
        }
    }

    /// Returns the public transient attributes as a CIB's attribute set, or `None` if there are
    /// none.
    fn transient(&self, id: NodeId) -> Option<NvSet> {
        let shown =
            |(name, value): &(&String, &String)| !value.is_empty() && !name.starts_with(PRIVATE);
        let mut attributes = self.attributes.iter().filter(shown).peekable();
        attributes.peek()?;
        let mut set = NvSet::default();
        set.attrs.set("id", &format!("status-{id}"));
        for (name, value) in attributes {
            let mut pair = Attrs::default();
            // Characters that an XML id can't contain become dots.
            let plain = |c: char| {
                if c.is_ascii_alphanumeric() || "-_.".contains(c) {
                    c
                } else {
                    '.'
                }
            };
            let safe: String = name.chars().map(plain).collect();
            pair.set("id", &format!("status-{id}-{safe}"));
            pair.set("name", name);
            pair.set("value", value);
            set.pairs.push(pair);
        }
        Some(set)
    }
}

/// Returns true if `id` is the resource or one of its clone instances, like `ping:0` of `ping`.
/// Without a resource, every id matches.
fn is_meant(id: &str, resource: Option<&str>) -> bool {
    resource.is_none_or(|meant| {
        id.strip_prefix(meant)
            .is_some_and(|rest| rest.is_empty() || rest.starts_with(':'))
    })
}

/// Which leased resources the nodes outside the membership may still hold.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PossibleHolders {
    /// If this is `Some`, any absent node may hold any resource except the listed resources. The
    /// members can't know more, because a node that disappeared may have received a last message
    /// that no member received.
    pub all_except: Option<BTreeSet<String>>,
    /// Resources that nodes held when they disappeared or were restarted, until they report
    /// otherwise.
    pub held: BTreeMap<String, BTreeSet<NodeId>>,
}

impl Default for PossibleHolders {
    fn default() -> Self {
        Self {
            all_except: Some(BTreeSet::new()),
            held: BTreeMap::new(),
        }
    }
}

impl PossibleHolders {
    /// Notes that `node` has left or was restarted while it may have held these resources.
    pub(crate) fn on_lost<'a>(&mut self, node: NodeId, held: impl Iterator<Item = &'a str>) {
        for resource in held {
            let holders = self.held.entry(resource.to_string()).or_default();
            holders.insert(node);
        }
    }

    /// Notes that `node` has reported that it doesn't hold the resource.
    pub(crate) fn not_held(&mut self, node: NodeId, resource: &str) {
        if let Some(holders) = self.held.get_mut(resource) {
            holders.remove(&node);
            if holders.is_empty() {
                self.held.remove(resource);
            }
        }
    }

    /// Notes that a member holds the resource, so that no absent node can hold it.
    pub(crate) fn held_by_member(&mut self, resource: &str) {
        self.held.remove(resource);
        if let Some(known) = &mut self.all_except {
            known.insert(resource.to_string());
        }
    }

    /// Notes that a node was fenced, and so holds nothing.
    pub(crate) fn on_fenced(&mut self, node: NodeId) {
        self.held.retain(|_, holders| {
            holders.remove(&node);
            !holders.is_empty()
        });
    }

    /// Notes that absent nodes may hold anything except the `known` resources, which members hold.
    pub(crate) fn assume_all_except(&mut self, known: BTreeSet<String>) {
        self.all_except = Some(known);
    }

    /// Returns the nodes that may hold the resource; `None` means any absent node.
    pub(crate) fn holders(&self, resource: &str) -> Option<BTreeSet<NodeId>> {
        match &self.all_except {
            Some(known) if !known.contains(resource) => None,
            _ => Some(self.held.get(resource).cloned().unwrap_or_default()),
        }
    }
}

/// A node that could not be fenced yet.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Unfenced {
    /// Number of failed attempts since the last change.
    pub failures: u32,
    /// Reason for the last failure.
    pub why: String,
    /// True if no device can fence the node.
    pub no_device: bool,
    /// True while the next attempt isn't due yet.
    pub is_backing_off: bool,
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;
    use crate::resource::{Agent, Operation};
    use crate::shared::history::tests::record;

    fn node() -> NodeStatus {
        let mut node = NodeStatus::new("primary", 1);
        for id in ["ClusterIP", "ping:0"] {
            let mut history = History::new(Agent::ocf("heartbeat", "IPaddr2"));
            history.insert(record(1, Operation::Start, 0));
            node.resources.insert(id.to_string(), history);
            let name = format!("fail-count-{id}#start_0");
            node.set(&name, Some("1"));
        }
        node
    }

    #[test]
    fn cleanup_includes_clone_instances() {
        let mut cleaned = node();
        cleaned.clean(Some("ping"));
        assert_eq!(cleaned.possibly_held().collect::<Vec<_>>(), ["ClusterIP"]);
        assert_eq!(
            cleaned.attributes.keys().collect::<Vec<_>>(),
            ["fail-count-ClusterIP#start_0"]
        );
        cleaned.clean(None);
        assert!(cleaned.resources.is_empty() && cleaned.attributes.is_empty());
    }

    #[test]
    fn forgiving_keeps_the_last_known_state() {
        let mut node = node();
        let history = node.resources.get_mut("ClusterIP").unwrap();
        history.insert(record(2, Operation::Start, 6));
        node.clear_failures(Some("ClusterIP"));
        assert!(
            node.resources["ClusterIP"]
                .records()
                .contains_key("last_failure_0")
        );
        let history = node.resources.get_mut("ClusterIP").unwrap();
        history.insert(record(3, Operation::Stop, 0));
        node.clear_failures(Some("ClusterIP"));
        assert_eq!(
            node.resources["ClusterIP"]
                .records()
                .keys()
                .collect::<Vec<_>>(),
            ["last_0"]
        );
    }

    #[test]
    fn reports_narrow_possible_holders() {
        let n = NodeId;
        let mut possible_holders = PossibleHolders::default();
        assert_eq!(possible_holders.holders("a"), None);
        possible_holders.held_by_member("a");
        assert_eq!(possible_holders.holders("a"), Some(BTreeSet::new()));
        possible_holders.on_lost(n(1), ["a", "b"].into_iter());
        possible_holders.on_lost(n(2), ["a"].into_iter());
        assert_eq!(
            possible_holders.holders("a"),
            Some(BTreeSet::from([n(1), n(2)]))
        );
        assert_eq!(possible_holders.holders("b"), None);
        possible_holders.not_held(n(1), "a");
        possible_holders.on_fenced(n(2));
        assert_eq!(possible_holders.holders("a"), Some(BTreeSet::new()));
    }
}
