//! [`Peers`], the summary of the cluster that a program can watch. The `Publisher` derives it from
//! the coordinator's view.

use std::collections::{BTreeMap, BTreeSet};

use ringwright_node::unstable::coordination::View;
use ringwright_totem::NodeId;

/// The agreed peers of a cluster and their state, as one of them sees them; see
/// [`ReplicatedNode::watch_peers`](crate::replication::ReplicatedNode::watch_peers).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Peers {
    /// True if a majority of the voters is present and has agreed on the cluster's state. Leaders,
    /// shards and replicas need a majority, whatever the rules for quorum are. The value stays as
    /// it is while the membership is changing.
    pub has_majority: bool,
    /// The nodes that are connected to this node, including this node, each with its
    /// [data](crate::Builder::data). A node's data is empty until a majority has stored it.
    pub present: BTreeMap<NodeId, Vec<u8>>,
    /// The agreed peers, with their addresses. It is empty until this node has been quorate once.
    pub addresses: BTreeMap<NodeId, String>,
    /// The peers that vote. A peer is only listed while it has the data of every stored replica
    /// that this node has declared.
    pub voters: BTreeSet<NodeId>,
    /// The present nodes whose newest key differs from this node's. A [change of the
    /// key](crate::replication::ReplicatedNode::change_key) waits for them.
    pub other_keys: BTreeSet<NodeId>,
}

impl Peers {
    pub(super) fn new(me: u32, view: &View, key: u32) -> Self {
        let (registry, present) = (&view.registry, &view.members);
        let profiles: BTreeMap<_, _> = registry
            .running()
            .map(|(_, node, profile)| (node, profile))
            .collect();
        let data = |node: &u32| {
            (
                NodeId(*node),
                profiles
                    .get(node)
                    .map(|profile| profile.data.clone())
                    .unwrap_or_default(),
            )
        };
        let has_data = |node: &u32| {
            let voting = view.identity.voters.get(*node).and_then(|voter| voter.disk);
            view.has_recorded_disk(*node)
                && (*node != me || voting == view.identity.disk)
                && view.replicas_lacked_by(*node).next().is_none()
        };
        let has_other_key =
            |node: &&u32| profiles.get(node).is_some_and(|profile| profile.key != key);
        Self {
            has_majority: view.is_quorate,
            present: present.iter().map(data).collect(),
            addresses: registry
                .peers()
                .iter()
                .map(|(node, peer)| (NodeId(*node), peer.address.clone()))
                .collect(),
            voters: registry
                .voters()
                .into_iter()
                .filter(has_data)
                .map(NodeId)
                .collect(),
            other_keys: present
                .iter()
                .filter(has_other_key)
                .copied()
                .map(NodeId)
                .collect(),
        }
    }

    /// Sets the gauges of the `metrics` facade.
    pub(super) fn record(&self, me: u32) {
        let count = |len: usize| u32::try_from(len).unwrap_or(u32::MAX);
        for (name, value) in [
            ("ringwright_voters", count(self.voters.len())),
            (
                "ringwright_members_with_another_key",
                count(self.other_keys.len()),
            ),
        ] {
            metrics::gauge!(name, "node" => me.to_string()).set(value);
        }
    }
}
