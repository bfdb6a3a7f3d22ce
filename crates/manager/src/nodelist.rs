//! The part of corosync.conf's nodelist that the resource manager needs: names, addresses and
//! votes.
//!
//! The caller builds a [`Nodelist`] and passes it to [`Manager::new`](crate::Manager::new).

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use core::net::IpAddr;

use ringwright_totem::quorum::Exclusivity;

use crate::NodeId;

/// The configured nodes, as far as the resource manager needs to know them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Nodelist {
    /// The name of each node, as it appears in the CIB.
    pub(crate) names: BTreeMap<NodeId, String>,
    /// The nodes' own addresses, each with its node's name. No resource may use one of them as a
    /// floating address.
    pub(crate) hosts: BTreeMap<IpAddr, String>,
    /// The votes of each node, and what the quorum options guarantee.
    pub(crate) quorum: Exclusivity,
}

impl Nodelist {
    /// Adds a node, with its name in the CIB and its own addresses. No resource may use those
    /// addresses.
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

    /// Sets what the quorum options guarantee. Default: nothing, so that no ring holds leases.
    pub fn set_quorum(&mut self, quorum: Exclusivity) {
        self.quorum = quorum;
    }
}

impl From<&ringwright_totem::Config> for Nodelist {
    fn from(config: &ringwright_totem::Config) -> Self {
        let mut list = Self::default();
        let witnesses = config
            .quorum()
            .map_or(&[][..], |options| &options.witnesses);
        // A witness runs nothing, so the members needn't fence it if they have never seen it.
        for node in config
            .nodes()
            .iter()
            .filter(|node| !witnesses.contains(&node.id))
        {
            let links = node.links.iter().copied();
            let addresses = links.chain(node.address.parse().ok());
            list.add(node.id, &node.cib_name(), addresses);
        }
        list.set_quorum(match config.quorum() {
            Some(options) => options.exclusivity(),
            None => Exclusivity::without_provider(config.nodes().iter().map(|node| node.id)),
        });
        list
    }
}
