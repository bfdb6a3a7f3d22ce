//! The configuration of a [`Node`](crate::stack::Node): the nodelist, the ring's timers, the quorum options and the settings of the resource
//! manager. A program builds it in code, or `ringwright-conf` builds it from corosync.conf.

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::net::IpAddr;

use ringwright_totem::ring::timing::Timing;
use ringwright_totem::{NET_MTU_DEFAULT, NodeId, quorum};

use crate::stack::manager;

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
    /// Addresses of all links, the first link's first. Datagrams go there, and no resource may use any of these addresses.
    pub links: Vec<IpAddr>,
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

/// A node's configuration: itself and the nodelist, and corosync's defaults for what isn't set. [`Node::new`](crate::stack::Node::new) and
/// [`Input::Reconfigure`](crate::stack::Input::Reconfigure) refuse invalid values with a [`ConfigError`](ringwright_totem::ConfigError).
///
/// Read nodes and timers from [`Node::config`](crate::stack::Node::config), since they change when corosync.conf is reread.
///
/// ```
/// use ringwright_node::unstable::Config;
/// use ringwright_totem::ring::timing::{Timing, TimingKeys};
///
/// let keys = TimingKeys { token: Some(1000), ..TimingKeys::default() };
/// let config = Config::new(1, 1..=3).with_timing(Timing::resolve(&keys, 3)?);
/// assert_eq!(config.timing().token().as_millis(), 1650);
/// # Ok::<_, ringwright_totem::ring::timing::TimingError>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
#[expect(
    clippy::struct_field_names,
    reason = "`config_version` is corosync's name"
)]
pub struct Config {
    /// This node's id.
    me: NodeId,
    /// The nodelist, in order.
    nodes: Vec<NodeEntry>,
    /// The ring's timers and constants.
    timing: Timing,
    /// The maximum size of a packet, in bytes.
    net_mtu: usize,
    /// `totem.config_version`; 0 for none.
    config_version: u64,
    /// True if the transport drops datagrams from addresses outside the nodelist.
    block_unlisted: bool,
    /// The options of votequorum; `None` without a quorum provider.
    quorum: Option<quorum::Options>,
    /// True if quorum comes from the embedded cluster's voters instead of votequorum.
    pub(crate) uses_registry_quorum: bool,
    /// The settings of the resource manager; `None` for a node without one.
    resources: Option<manager::Settings>,
    /// True if ring sequence numbers are stored in the background before they are needed.
    preallocates: bool,
}

impl Config {
    /// Returns the configuration of node `me`, which must be one of `nodes`, the whole nodelist in order: 1 to 384 different ids above
    /// 0, or entries with names and addresses.
    #[must_use]
    pub fn new<N: Into<NodeEntry>>(me: u32, nodes: impl IntoIterator<Item = N>) -> Self {
        let nodes: Vec<_> = nodes.into_iter().map(Into::into).collect();
        Self {
            me: NodeId(me),
            timing: Timing::new(nodes.len()),
            net_mtu: NET_MTU_DEFAULT,
            config_version: 0,
            block_unlisted: true,
            quorum: Some(quorum::Options::new(nodes.iter().map(|node| node.id.0))),
            uses_registry_quorum: false,
            resources: None,
            preallocates: false,
            nodes,
        }
    }

    /// Sets the ring's timers and constants, the same on every node. Default: corosync's for this number of nodes.
    #[must_use]
    pub fn with_timing(mut self, timing: Timing) -> Self {
        self.timing = timing;
        self
    }

    /// Sets the size limit of a totempg packet, in bytes, within [`NET_MTU_RANGE`](ringwright_totem::NET_MTU_RANGE). It can't change
    /// while the node runs. Default: 1410. Source: `totem.netmtu`, less the headers.
    #[must_use]
    pub fn with_net_mtu(mut self, bytes: usize) -> Self {
        self.net_mtu = bytes;
        self
    }

    /// Sets the version of the configuration, which the members compare. Default: 0, for none. Source: `totem.config_version`.
    #[must_use]
    pub fn with_config_version(mut self, version: u64) -> Self {
        self.config_version = version;
        self
    }

    /// Sets whether the transport drops datagrams from addresses outside the nodelist. Default: yes. Source:
    /// `totem.block_unlisted_ips`.
    #[must_use]
    pub fn with_block_unlisted(mut self, block: bool) -> Self {
        self.block_unlisted = block;
        self
    }

    /// Sets votequorum's options, or `None` for no provider: every node is then always quorate. This can't change while the node runs.
    /// Default: votequorum with a vote for each node. Source: section `quorum`.
    #[must_use]
    pub fn with_quorum(mut self, options: Option<quorum::Options>) -> Self {
        self.quorum = options;
        self
    }

    /// Takes the quorum from the cluster's agreed voters in place of votequorum. The node has no quorum until
    /// [`Input::Coordination`](crate::stack::Input::Coordination) has started its cluster.
    #[must_use]
    pub fn with_registry_quorum(mut self) -> Self {
        (self.quorum, self.uses_registry_quorum) = (None, true);
        self
    }

    /// Returns true after [`Config::with_registry_quorum`].
    pub fn uses_registry_quorum(&self) -> bool {
        self.uses_registry_quorum
    }

    /// Sets the settings of the resource manager, or `None` for none: the node then only votes. A running node keeps the settings it
    /// started with. Default: none. Has no effect without the feature `resources`.
    #[must_use]
    pub fn with_resources(mut self, settings: Option<manager::Settings>) -> Self {
        self.resources = settings;
        self
    }

    /// Declares that the caller carries out [`Output::Preallocate`](crate::stack::Output::Preallocate), which stores ring sequence numbers in the
    /// background, so that no ring waits for this node's disk. A running node keeps its setting. Default: no; the commit token then waits
    /// for each [`Output::Store`](crate::stack::Output::Store).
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

    /// Returns true if a node may become a voter. If quorum comes from the voters, the nodelist follows them, so any node may.
    #[must_use]
    pub fn admits(&self, id: NodeId) -> bool {
        self.uses_registry_quorum || self.nodes.iter().any(|node| node.id == id)
    }

    /// Returns the ring's timers and constants.
    #[must_use]
    pub fn timing(&self) -> &Timing {
        &self.timing
    }

    /// Returns the size limit of a totempg packet, in bytes.
    #[must_use]
    pub fn net_mtu(&self) -> usize {
        self.net_mtu
    }

    /// Returns the version of the configuration, 0 for none.
    #[must_use]
    pub fn config_version(&self) -> u64 {
        self.config_version
    }

    /// Returns true if the transport drops datagrams from addresses outside the nodelist.
    #[must_use]
    pub fn block_unlisted(&self) -> bool {
        self.block_unlisted
    }

    /// Returns votequorum's options, or `None` without a provider.
    #[must_use]
    pub fn quorum(&self) -> Option<&quorum::Options> {
        self.quorum.as_ref()
    }

    /// Returns the settings of the resource manager, or `None` without one.
    #[must_use]
    pub fn resources(&self) -> Option<&manager::Settings> {
        self.resources.as_ref()
    }

    /// Returns a node's name in a CIB: its name in the nodelist, or else its id.
    #[must_use]
    pub fn name_of(&self, id: NodeId) -> String {
        let entry = self.nodes.iter().find(|node| node.id == id);
        entry.map_or_else(|| id.to_string(), NodeEntry::cib_name)
    }

    /// Returns the part of the configuration that the Totem engine needs.
    pub(crate) fn totem(&self) -> ringwright_totem::Config {
        let nodes: Vec<_> = self.nodes.iter().map(|node| node.id).collect();
        ringwright_totem::Config::new(self.me, &nodes)
            .with_timing(self.timing.clone())
            .with_net_mtu(self.net_mtu)
            .with_config_version(self.config_version)
            .with_quorum(self.quorum.clone())
            .with_preallocation(self.preallocates)
    }
}

#[cfg(feature = "resources")]
impl From<&Config> for manager::Nodelist {
    fn from(config: &Config) -> Self {
        let mut list = Self::default();
        for node in &config.nodes {
            let links = node.links.iter().copied();
            let addresses = links.chain(node.address.parse().ok());
            list.add(node.id, &node.cib_name(), addresses);
        }
        list.set_quorum(match &config.quorum {
            Some(options) => options.exclusivity(),
            None => quorum::Exclusivity::without_provider(config.nodes.iter().map(|node| node.id)),
        });
        list
    }
}
