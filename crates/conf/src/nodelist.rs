//! The typed contents of the section `nodelist`: each node's id, name, addresses and votes.
//!
//! Numeric addresses are known right after parsing. Host names are only resolved when the caller
//! passes a resolver to [`Config::resolve`], so parsing itself never does I/O.

use std::collections::BTreeMap;
use std::net::IpAddr;

use ringwright_totem::NodeId;

use crate::diagnostic::Report;
use crate::schema::ring_number;
use crate::{Cmap, Config, InvalidConfig, IpVersion, Transport, address};

/// A section `nodelist.node`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    /// Position in the nodelist, starting at 0: the N of `nodelist.node.N` in the [`Cmap`].
    pub position: usize,
    /// `nodeid`. If that key is missing, the transports udp and udpu generate the id from an IPv4
    /// `ring0_addr`. `None` if there is no id yet, for example because `ring0_addr` is a name that
    /// hasn't been resolved.
    pub id: Option<NodeId>,
    /// `name`.
    pub name: Option<String>,
    /// `ringN_addr` by N, as configured: an address or a name.
    pub ring_addrs: BTreeMap<u32, String>,
    /// The address of link 0. `None` if `ring0_addr` is missing or an unresolved name.
    pub address: Option<IpAddr>,
    /// `quorum_votes`, default 1.
    pub votes: u32,
}

impl Node {
    /// Returns the path of one of the node's keys in the [`Cmap`].
    #[must_use]
    pub fn path(&self, key: &str) -> String {
        format!("nodelist.node.{}.{key}", self.position)
    }

    /// Returns `ring0_addr` as configured.
    #[must_use]
    pub fn ring0_addr(&self) -> Option<&str> {
        self.ring_addrs.get(&0).map(String::as_str)
    }

    /// Returns the address on the node's first link, as configured.
    #[must_use]
    pub fn first_addr(&self) -> Option<&str> {
        self.ring_addrs.values().next().map(String::as_str)
    }

    /// Returns a label for messages: the node's name, otherwise its first address, otherwise its
    /// position.
    #[must_use]
    pub fn label(&self) -> String {
        self.name
            .as_deref()
            .or(self.first_addr())
            .map_or_else(|| format!("node {}", self.position), str::to_owned)
    }
}

/// Reads all nodes from the keys `nodelist.node.N.*`, ordered by their position N.
pub(crate) fn read(cmap: &Cmap) -> Vec<Node> {
    let mut nodes: BTreeMap<usize, Node> = BTreeMap::new();
    for (rest, entry) in cmap.under("nodelist.node.") {
        let Some((position, key)) = rest.split_once('.') else {
            continue;
        };
        let Ok(position) = position.parse() else {
            continue;
        };
        let node = nodes.entry(position).or_insert_with(|| Node {
            position,
            id: None,
            name: None,
            ring_addrs: BTreeMap::new(),
            address: None,
            votes: 1,
        });
        let path = node.path(key);
        match key {
            "nodeid" => node.id = cmap.u32(&path).filter(|&id| id != 0).map(NodeId),
            "quorum_votes" => node.votes = cmap.u32(&path).unwrap_or(1),
            "name" => node.name = Some(entry.value.to_string()),
            _ => {
                if let Some(link) = ring_number(key) {
                    node.ring_addrs.insert(link, entry.value.to_string());
                }
            }
        }
    }
    nodes.into_values().collect()
}

impl IpVersion {
    /// Selects the address that corosync would use among the addresses of a host name. Returns
    /// `None` if none is of an allowed family.
    #[must_use]
    pub fn choose(self, addresses: &[IpAddr]) -> Option<IpAddr> {
        let first = |v4: bool| {
            addresses
                .iter()
                .copied()
                .find(|address| address.is_ipv4() == v4)
        };
        match self {
            Self::V4 => first(true),
            Self::V6 => first(false),
            Self::V6Then4 => first(false).or(first(true)),
            Self::V4Then6 => first(true).or(first(false)),
        }
    }
}

impl Config {
    /// Fills in the address and generated id of each node whose `ring0_addr` is numeric.
    pub(crate) fn with_numeric_addresses(mut self) -> Self {
        self.assign_addresses(&mut |text| address::parse_numeric(text).into_iter().collect());
        self
    }

    /// Resolves each `ring0_addr` that is a host name, and generates the node ids that depend on
    /// these addresses.
    ///
    /// `resolve` must return the addresses of a name in the resolver's order, or an empty list if
    /// the name doesn't exist.
    ///
    /// # Errors
    ///
    /// Fails if a node has no usable address or no valid, unique id, or if the addresses mix IPv4
    /// and IPv6. The error lists all such nodes, and the configuration must not be used afterwards.
    pub fn resolve(
        &mut self,
        mut resolve: impl FnMut(&str) -> Vec<IpAddr>,
    ) -> Result<(), InvalidConfig> {
        self.assign_addresses(&mut |text| {
            address::parse_numeric(text).map_or_else(|| resolve(text), |address| vec![address])
        });
        let mut report = Report::new(&self.file);
        for node in self.nodes.iter().filter(|node| node.address.is_none()) {
            if let Some(name) = node.ring0_addr() {
                let message =
                    format!("`ring0_addr`: \"{name}\" has no address that `ip_version` allows");
                report.error(
                    "unresolved-address",
                    self.span_of(&node.path("ring0_addr")),
                    message,
                );
            }
        }
        crate::checks::run_resolved(self, &mut report);
        let diagnostics = report.finish();
        if diagnostics.is_empty() {
            Ok(())
        } else {
            Err(InvalidConfig { diagnostics })
        }
    }

    /// Sets each node's address from its `ring0_addr`. With udp and udpu, a node without a `nodeid`
    /// gets its IPv4 address as its id.
    fn assign_addresses(&mut self, resolve: &mut dyn FnMut(&str) -> Vec<IpAddr>) {
        let generates_ids = self.totem.transport != Transport::Knet;
        for node in &mut self.nodes {
            node.address = node
                .ring0_addr()
                .and_then(|text| self.totem.ip_version.choose(&resolve(text)));
            if let (Some(IpAddr::V4(address)), None, true) = (node.address, node.id, generates_ids)
            {
                let mask = if self.totem.clear_node_high_bit {
                    0x7fff_ffff
                } else {
                    u32::MAX
                };
                node.id = Some(NodeId(u32::from(address) & mask));
            }
        }
    }
}
