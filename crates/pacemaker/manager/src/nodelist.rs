//! The part of corosync.conf's nodelist that the resource manager needs: names, addresses and votes.
//!
//! The caller builds a [`Nodelist`] and passes it to [`Manager::new`](crate::Manager::new).

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use core::net::IpAddr;

use crate::NodeId;

/// The configured nodes, as far as the resource manager needs to know them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Nodelist {
    /// The name of each node, as it appears in the CIB.
    pub(crate) names: BTreeMap<NodeId, String>,
    /// The nodes' own addresses, each with its node's name. No resource may use one of them as a floating address.
    pub(crate) hosts: BTreeMap<IpAddr, String>,
    /// The votes of each node. Empty if a majority of these votes doesn't rule out a second quorate partition.
    pub(crate) votes: BTreeMap<NodeId, u32>,
    /// True if half of the votes may have quorum, by `auto_tie_breaker`.
    pub(crate) has_tie_breaker: bool,
}

impl Nodelist {
    /// Adds a node, with its name in the CIB and its own addresses. No resource may use those addresses.
    pub fn add(&mut self, node: NodeId, name: &str, addresses: impl IntoIterator<Item = IpAddr>) {
        let addresses = addresses.into_iter().map(|ip| ip.to_canonical());
        self.hosts.extend(addresses.map(|ip| (ip, name.into())));
        self.names.insert(node, name.into());
    }

    /// Returns a node's name, or its id if it isn't listed.
    pub(crate) fn name(&self, node: NodeId) -> String {
        let listed = self.names.get(&node).cloned();
        listed.unwrap_or_else(|| node.to_string())
    }

    /// Declares that half of the votes may have quorum, by `auto_tie_breaker`.
    pub fn set_tie_breaker(&mut self, is_on: bool) {
        self.has_tie_breaker = is_on;
    }

    /// Sets the votes of each node, which lets members acknowledge each other's lease renewals while the token is missing.
    ///
    /// Call this only if a partition with more than half of these votes rules out any other quorate partition. Without votes, which is the
    /// default, there are no such acknowledgements, and leases are longer.
    pub fn set_votes(&mut self, votes: impl IntoIterator<Item = (NodeId, u32)>) {
        self.votes = votes.into_iter().collect();
    }
}
