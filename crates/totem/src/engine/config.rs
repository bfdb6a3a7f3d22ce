//! The configuration of an [`Engine`](crate::Engine), which it gets at startup and again on each
//! reload. The crate `ringwright-conf` builds it from corosync.conf.

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::net::IpAddr;

use crate::ring::timing::Timing;
use crate::{NodeId, quorum, wire};

/// Default totempg packet size: a netmtu of 1500 minus twice the MCAST header, as in corosync.
pub const NET_MTU_DEFAULT: usize = 1500 - 2 * wire::MCAST_HEADER_LEN;

/// Valid packet sizes in bytes. The largest still fits in one message of knet when wrapped as an
/// old message during recovery; UDP datagrams end 29 bytes earlier.
pub const NET_MTU_RANGE: core::ops::RangeInclusive<usize> =
    206..=wire::DATAGRAM_MAX - 2 * wire::MCAST_HEADER_LEN;

/// An entry of the nodelist.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct NodeEntry {
    /// `nodelist.node.nodeid`.
    pub id: NodeId,
    /// `nodelist.node.name`, or empty.
    pub name: String,
    /// `nodelist.node.ring0_addr`, as displayed.
    pub address: String,
    /// Addresses of all links, the first link's first. Datagrams go there, and no resource may use
    /// any of these addresses.
    pub links: Vec<IpAddr>,
}

impl From<&NodeId> for NodeEntry {
    fn from(id: &NodeId) -> Self {
        id.0.into()
    }
}

impl From<u32> for NodeEntry {
    /// Returns the entry of a node with this id, and without a name and addresses.
    fn from(id: u32) -> Self {
        Self {
            id: NodeId(id),
            name: String::new(),
            address: String::new(),
            links: Vec::new(),
        }
    }
}

impl NodeEntry {
    /// Returns the node's name in a CIB: its own name, or else its id.
    #[must_use]
    pub fn cib_name(&self) -> String {
        if self.name.is_empty() {
            self.id.to_string()
        } else {
            self.name.clone()
        }
    }
}

/// The configuration of a node: its id, the nodelist, and corosync's defaults for whatever isn't
/// set. [`Engine::new`](crate::Engine::new) and [`Input::Reconfigure`](crate::Input::Reconfigure)
/// refuse invalid values with a [`ConfigError`].
///
/// ```
/// use ringwright_totem::ring::timing::{Timing, TimingKeys};
/// use ringwright_totem::{Config, NodeId};
///
/// let nodes = [NodeId(1), NodeId(2), NodeId(3)];
/// let keys = TimingKeys { token: Some(5000), ..TimingKeys::default() };
/// let config = Config::new(NodeId(1), &nodes).with_timing(Timing::resolve(&keys, nodes.len())?);
/// // As in corosync, each node beyond two adds 650 ms.
/// assert_eq!(config.timing().token().as_millis(), 5650);
/// # Ok::<(), ringwright_totem::ring::timing::TimingError>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
#[expect(
    clippy::struct_field_names,
    reason = "`config_version` is corosync's name"
)]
pub struct Config {
    pub(super) me: NodeId,
    /// The nodelist, in order.
    nodes: Vec<NodeEntry>,
    /// The ring's timers and constants.
    pub(super) timing: Timing,
    /// The maximum size of a packet, in bytes.
    pub(super) net_mtu: usize,
    /// `totem.config_version`; 0 for none.
    pub(super) config_version: u64,
    /// True if the transport drops datagrams from addresses outside the nodelist.
    block_unlisted: bool,
    /// The options of votequorum; `None` without a quorum provider.
    pub(super) quorum: Option<quorum::Options>,
    /// True if quorum comes from the embedded cluster's voters instead of votequorum.
    uses_registry_quorum: bool,
    /// True if ring sequence numbers are stored in the background before they are needed.
    pub(super) preallocates: bool,
}

impl Config {
    /// Returns the configuration of node `me`, which must be one of `nodes`, the whole nodelist in
    /// order: 1 to 384 different ids above 0, or entries with names and addresses.
    #[must_use]
    pub fn new<N: Into<NodeEntry>>(
        me: impl Into<NodeId>,
        nodes: impl IntoIterator<Item = N>,
    ) -> Self {
        let nodes: Vec<_> = nodes.into_iter().map(Into::into).collect();
        Self {
            me: me.into(),
            timing: Timing::new(nodes.len()),
            net_mtu: NET_MTU_DEFAULT,
            config_version: 0,
            block_unlisted: true,
            quorum: Some(quorum::Options::new(nodes.iter().map(|node| node.id.0))),
            uses_registry_quorum: false,
            preallocates: false,
            nodes,
        }
    }

    /// Sets the ring's timers and constants, the same on every node. Default: corosync's for this
    /// number of nodes.
    #[must_use]
    pub fn with_timing(mut self, timing: Timing) -> Self {
        self.timing = timing;
        self
    }

    /// Sets the maximum size of a totempg packet, in bytes, within [`NET_MTU_RANGE`]. It can't
    /// change while the node runs. Default: [`NET_MTU_DEFAULT`]. Source: `totem.netmtu`, less the
    /// headers.
    #[must_use]
    pub fn with_net_mtu(mut self, bytes: usize) -> Self {
        self.net_mtu = bytes;
        self
    }

    /// Sets the version of the configuration, which the members compare. Default: 0, for none.
    /// Source: `totem.config_version`.
    #[must_use]
    pub fn with_config_version(mut self, version: u64) -> Self {
        self.config_version = version;
        self
    }

    /// Sets whether the transport drops datagrams from addresses outside the nodelist. Default:
    /// yes. Source: `totem.block_unlisted_ips`.
    #[must_use]
    pub fn with_block_unlisted(mut self, block: bool) -> Self {
        self.block_unlisted = block;
        self
    }

    /// Sets votequorum's options, or `None` for no provider: every node is then always quorate.
    /// This can't change while the node runs. Default: votequorum with a vote for each node.
    /// Source: section `quorum`.
    #[must_use]
    pub fn with_quorum(mut self, options: Option<quorum::Options>) -> Self {
        self.quorum = options;
        self
    }

    /// Takes the quorum from the cluster's agreed voters in place of votequorum. The node has no
    /// quorum until `Request::Coordination` has started its cluster.
    #[must_use]
    pub fn with_registry_quorum(mut self) -> Self {
        (self.quorum, self.uses_registry_quorum) = (None, true);
        self
    }

    /// Returns true after [`Config::with_registry_quorum`].
    pub fn uses_registry_quorum(&self) -> bool {
        self.uses_registry_quorum
    }

    /// Declares that the caller carries out [`Output::Preallocate`](crate::Output::Preallocate),
    /// which stores ring sequence numbers in the background, so that no ring waits for this node's
    /// disk. A running node keeps its setting. Default: no; the commit token then waits for each
    /// [`Output::Store`](crate::Output::Store).
    #[must_use]
    pub fn with_preallocation(mut self, preallocates: bool) -> Self {
        self.preallocates = preallocates;
        self
    }

    /// Returns this node's id.
    #[must_use]
    pub fn me(&self) -> NodeId {
        self.me
    }

    /// Returns the nodelist, in order.
    #[must_use]
    pub fn nodes(&self) -> &[NodeEntry] {
        &self.nodes
    }

    pub(super) fn ids(&self) -> Vec<NodeId> {
        self.nodes.iter().map(|node| node.id).collect()
    }

    /// Returns true if a node may become a voter. If quorum comes from the voters, the nodelist
    /// follows them, so any node may.
    #[must_use]
    pub fn admits(&self, id: NodeId) -> bool {
        self.uses_registry_quorum || self.nodes.iter().any(|node| node.id == id)
    }

    /// Returns a node's name in a CIB: its name in the nodelist, or else its id.
    #[must_use]
    pub fn name_of(&self, id: NodeId) -> String {
        let entry = self.nodes.iter().find(|node| node.id == id);
        entry.map_or_else(|| id.to_string(), NodeEntry::cib_name)
    }

    /// Returns true if the transport drops datagrams from addresses outside the nodelist.
    #[must_use]
    pub fn block_unlisted(&self) -> bool {
        self.block_unlisted
    }

    /// Returns the ring's timers and constants.
    #[must_use]
    pub fn timing(&self) -> &Timing {
        &self.timing
    }

    /// Returns the maximum size of a totempg packet, in bytes.
    #[must_use]
    pub fn net_mtu(&self) -> usize {
        self.net_mtu
    }

    /// Returns the version of the configuration, 0 for none.
    #[must_use]
    pub fn config_version(&self) -> u64 {
        self.config_version
    }

    /// Returns votequorum's options, or `None` without a provider.
    #[must_use]
    pub fn quorum(&self) -> Option<&quorum::Options> {
        self.quorum.as_ref()
    }
}

/// Error for an invalid [`Config`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// The node is not in its own nodelist.
    #[error("node {0} is not in the nodelist")]
    NotListed(NodeId),
    /// The nodelist contains a duplicate node, node 0, or more than 384 nodes.
    #[error(
        "the nodelist must have 1 to {} nodes with unique ids above 0",
        wire::NODES_MAX
    )]
    Nodes,
    /// `net_mtu` is outside [`NET_MTU_RANGE`].
    #[error("net_mtu is {0}: it must be {min} to {max}", min = NET_MTU_RANGE.start(), max = NET_MTU_RANGE.end())]
    NetMtu(usize),
    /// votequorum rejected its options.
    #[error("{0}")]
    Quorum(quorum::Refusal),
    /// This corosync.conf key cannot change at runtime, and the new value differs.
    #[error("{0} cannot change while the node runs")]
    Fixed(&'static str),
}

impl Config {
    pub(super) fn check(&self) -> Result<(), ConfigError> {
        self.check_nodes()?;
        if !NET_MTU_RANGE.contains(&self.net_mtu) {
            return Err(ConfigError::NetMtu(self.net_mtu));
        }
        Ok(())
    }

    pub(super) fn check_nodes(&self) -> Result<(), ConfigError> {
        let (me, nodes) = (&self.me, self.ids());
        let mut sorted = nodes.clone();
        sorted.sort_unstable();
        sorted.dedup();
        if sorted.len() != nodes.len()
            || nodes.len() > wire::NODES_MAX
            || sorted.first().is_none_or(|node| node.0 == 0)
        {
            return Err(ConfigError::Nodes);
        }
        if !nodes.contains(me) {
            return Err(ConfigError::NotListed(*me));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn net_mtu_out_of_range_is_refused() {
        let ids = [NodeId(1)];
        let check = |net_mtu| Config::new(ids[0], &ids).with_net_mtu(net_mtu).check();
        for net_mtu in [
            NET_MTU_DEFAULT,
            *NET_MTU_RANGE.start(),
            *NET_MTU_RANGE.end(),
        ] {
            assert_eq!(check(net_mtu), Ok(()));
        }
        for net_mtu in [
            0,
            *NET_MTU_RANGE.start() - 1,
            *NET_MTU_RANGE.end() + 1,
            usize::MAX,
        ] {
            assert_eq!(check(net_mtu), Err(ConfigError::NetMtu(net_mtu)));
        }
    }
}
