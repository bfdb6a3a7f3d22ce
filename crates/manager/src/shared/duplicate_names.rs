//! Handles nodes that have the same name.
//!
//! Fence devices identify machines by name, so a mistake in one corosync.conf could switch off the
//! wrong machine. Neither node is fenced, and the node that came later gets no resources.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::cmp::Reverse;

use super::status::{NodeStatus, Presence};
use crate::{NodeId, SharedState};

/// Returns a unique name for a member whose name another node has too.
fn disambiguated(name: &str, node: NodeId) -> String {
    format!("{name} (node {node})")
}

impl NodeStatus {
    /// Returns the node's name in its own corosync.conf.
    fn configured_name(&self) -> &str {
        self.name
            .split_once(" (node ")
            .map_or(&*self.name, |(name, _)| name)
    }

    /// Returns true if another node has this member's name.
    pub(crate) fn has_duplicate_name(&self) -> bool {
        self.configured_name() != self.name
    }

    /// Returns true if the node may be running resources: it is a member, or was lost.
    fn is_active(&self) -> bool {
        matches!(self.presence, Presence::Member | Presence::Lost)
    }
}

impl SharedState {
    /// Returns the names of the members and of the lost nodes.
    pub(crate) fn names(&self) -> BTreeMap<NodeId, String> {
        let seen = self.nodes.iter().filter(|(_, status)| status.is_active());
        seen.map(|(id, status)| (*id, status.name.clone()))
            .collect()
    }

    /// Renames nodes with a duplicate name. The node that had the name `before` keeps it.
    /// Otherwise, the node keeps it that has the name in most of the members' nodelists (`lists`).
    pub(crate) fn disambiguate_names(
        &mut self,
        before: &BTreeMap<NodeId, String>,
        lists: &[&BTreeMap<NodeId, String>],
    ) {
        let mut claims: BTreeMap<String, Vec<NodeId>> = BTreeMap::new();
        for (id, status) in &mut self.nodes {
            status.name = status.configured_name().to_string();
            if status.is_active() {
                let name = status.name.to_lowercase();
                claims.entry(name).or_default().push(*id);
            }
        }
        for nodes in claims.into_values().filter(|nodes| nodes.len() > 1) {
            let right = |id: &NodeId| {
                let name = &self.nodes[id].name;
                let lists = lists.iter().filter(|list| list.get(id) == Some(name));
                (before.get(id) == Some(name), lists.count(), Reverse(*id))
            };
            let owner = nodes.iter().copied().max_by_key(right);
            for id in nodes.into_iter().filter(|id| Some(*id) != owner) {
                if let Some(status) = self.nodes.get_mut(&id) {
                    status.name = disambiguated(&status.name, id);
                }
            }
        }
    }

    /// Returns true if a device could switch off another machine instead of this node.
    pub(crate) fn shares_name(&self, node: NodeId) -> bool {
        let Some(own) = self.nodes.get(&node) else {
            return false;
        };
        let mut others = self.nodes.iter().filter(|(id, _)| **id != node);
        others.any(|(_, other)| {
            other.is_active()
                && other
                    .configured_name()
                    .eq_ignore_ascii_case(own.configured_name())
        })
    }

    /// Warnings about members with a duplicate name.
    pub(crate) fn duplicate_name_warnings(&self) -> impl Iterator<Item = String> {
        let disambiguated = self
            .nodes
            .iter()
            .filter(|(_, status)| status.has_duplicate_name());
        disambiguated.map(|(id, status)| {
            format!(
                "node {id} has the same name as another node, {}: it gets no resources, and neither node is fenced. Make each `name` in \
                 corosync.conf unique, copy the file to all nodes, and restart ringwright there",
                status.configured_name()
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn named(names: &[(u32, &str)]) -> SharedState {
        let nodes = names
            .iter()
            .map(|(id, name)| (NodeId(*id), NodeStatus::new(name, 1)));
        SharedState {
            nodes: nodes.collect(),
            ..SharedState::default()
        }
    }

    fn list(names: &[(u32, &str)]) -> BTreeMap<NodeId, String> {
        let names = names.iter();
        names
            .map(|(id, name)| (NodeId(*id), (*name).to_string()))
            .collect()
    }

    fn names(shared: &SharedState) -> Vec<&str> {
        shared.nodes.values().map(|node| &*node.name).collect()
    }

    #[test]
    fn previous_owner_keeps_the_name() {
        let right = list(&[(1, "a"), (2, "b"), (3, "c")]);
        let wrong = list(&[(1, "a"), (2, "c"), (3, "b")]);
        let mut shared = named(&[(1, "a"), (2, "b"), (3, "B")]);
        shared.disambiguate_names(&right, &[&right, &right, &wrong]);
        assert_eq!(names(&shared), ["a", "b", "B (node 3)"]);
        assert!(shared.shares_name(NodeId(2)) && shared.shares_name(NodeId(3)));
        assert!(!shared.shares_name(NodeId(1)));

        // The file is repaired, and the node restarted.
        shared.nodes.insert(NodeId(3), NodeStatus::new("c", 1));
        shared.disambiguate_names(&right, &[&right, &right, &right]);
        assert_eq!(names(&shared), ["a", "b", "c"]);
        assert!(!shared.shares_name(NodeId(2)));
    }

    #[test]
    fn majority_of_nodelists_decides_at_first_start() {
        let right = list(&[(1, "a"), (2, "b"), (3, "c")]);
        let wrong = list(&[(1, "b"), (2, "a"), (3, "c")]);
        let mut shared = named(&[(1, "b"), (2, "b"), (3, "c")]);
        shared.disambiguate_names(&BTreeMap::new(), &[&wrong, &right, &right]);
        assert_eq!(names(&shared), ["b (node 1)", "b", "c"]);
    }
}
