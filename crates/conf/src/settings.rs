//! Turns a parsed corosync.conf into the settings of a sans-IO node and of its links. Nothing here
//! reads a file or resolves a name, so real nodes and the simulator share this code.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use ringwright_node::unstable::knet::{self, LinkOptions, Mode, compress};
use ringwright_totem::{NET_MTU_DEFAULT, NET_MTU_RANGE, NodeEntry, NodeId};

use crate::{Config, Link, LinkMode, LinkProtocol, Provider, Transport};

/// Per-packet overhead that `totem.netmtu` includes.
const NETMTU_OVERHEAD: usize = 1500 - NET_MTU_DEFAULT;
/// Longest packet of udpu and udp, in bytes: a UDP datagram.
const UDP_MAX: usize = 65507;
/// `totem.netmtu` of knet, which fragments messages itself.
const NETMTU_KNET: u32 = 65536;

/// Why a valid corosync.conf cannot start a node here.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ConfError {
    /// The links or their key cannot be used. The text names the setting in corosync.conf.
    #[error("{0}")]
    Links(String),
    /// The link with this number has `knet_transport: sctp`, which is not supported.
    #[error(
        "totem.interface.{0}.knet_transport: sctp is not supported, nor by newer versions of corosync: use udp"
    )]
    Sctp(u8),
    /// This `knet_compression_model` is not supported: messages of other nodes could not be read.
    #[error(
        "totem.knet_compression_model: {0} is not supported: use none, zlib, lz4, lz4hc or zstd"
    )]
    Compression(String),
    /// `crypto_cipher`, `crypto_hash` or `secauth` asks for encryption or authentication, which
    /// only knet has.
    #[error("totem.crypto_cipher, crypto_hash and secauth need `transport: knet`")]
    Crypto,
    /// `provider: corosync_ykd` is not supported.
    #[error("quorum.provider: corosync_ykd is not supported: use corosync_votequorum")]
    Ykd,
    /// This key, `quorum.allow_downscale` or `quorum.expected_votes_tracking`, is not 0.
    #[error(
        "{0} is not supported, because it can make both sides of a split quorate: remove it on every node, and add or remove nodes by changing the nodelist and reloading"
    )]
    QuorumOption(&'static str),
    /// This nodelist entry has a link-local IPv6 address, which is valid on one interface only: not
    /// supported.
    #[error(
        "nodelist: {0} has a link-local address (fe80::…), which is not supported: use one that is valid on every interface"
    )]
    LinkLocal(String),
    /// The node is not in the nodelist.
    #[error("nodelist: node {0} is not listed")]
    NotListed(NodeId),
    /// This nodelist entry has no id, or its `ring0_addr` is a name that was not resolved.
    #[error("nodelist: {0} has no id, or no address")]
    Unresolved(String),
    /// None of `mcastaddr`, `cluster_name` and `broadcast` gives a destination.
    #[error("totem.transport: udp needs interface.mcastaddr, interface.broadcast or cluster_name")]
    NoGroup,
    /// The addresses in the nodelist, or the group, mix IPv4 and IPv6.
    #[error("nodelist: the addresses of all nodes and the multicast group must be of one family")]
    Families,
    /// This `netmtu` leaves no space for data, or makes datagrams too long for UDP.
    #[error("totem.netmtu: {0} is not within {min} to {UDP_MAX}, or {NETMTU_KNET} with knet", min = NET_MTU_RANGE.start() + NETMTU_OVERHEAD)]
    NetMtu(u32),
}

/// Returns the settings in a valid configuration that corosync supports and ringwright doesn't.
/// Names in the nodelist need not be resolved.
#[must_use]
pub fn unsupported(config: &Config) -> Vec<ConfError> {
    let totem = &config.totem;
    let is_link_local = |node: &&crate::Node| {
        let mut addresses = node.ring_addrs.values();
        addresses.any(|text| {
            let address = text.split('%').next().map(str::parse::<Ipv6Addr>);
            matches!(address, Some(Ok(address)) if address.is_unicast_link_local())
        })
    };
    let link_local = config.nodes.iter().find(is_link_local);
    let links = config.links();
    let mut sctp = links
        .iter()
        .filter(|link| link.protocol == LinkProtocol::Sctp);
    let errors = [
        (totem.transport != Transport::Knet && totem.crypto.is_some()).then_some(ConfError::Crypto),
        sctp.next().map(|link| ConfError::Sctp(link.number)),
        check_compression(config).err(),
        (config.quorum.provider == Some(Provider::Ykd)).then_some(ConfError::Ykd),
        link_local.map(|node| ConfError::LinkLocal(node.label())),
        net_mtu(config).err(),
    ];
    let options = config
        .unsupported_quorum_keys()
        .map(ConfError::QuorumOption);
    errors.into_iter().flatten().chain(options).collect()
}

/// Refuses a compression model that this node can't decompress.
fn check_compression(config: &Config) -> Result<(), ConfError> {
    let model = config.cmap.text("totem.knet_compression_model");
    let model = model.filter(|_| config.totem.transport == Transport::Knet);
    match model.filter(|model| *model != "none" && !compress::is_supported(model)) {
        Some(model) => Err(ConfError::Compression(model.to_owned())),
        None => Ok(()),
    }
}

/// Returns the configuration of node `me` without its transport. Names in the configuration must
/// have been resolved.
///
/// # Errors
///
/// Fails if the quorum provider is not supported, or if `netmtu` is out of range.
pub fn node(config: &Config, me: NodeId) -> Result<ringwright_totem::Config, ConfError> {
    let quorum = match config.quorum.provider {
        None => None,
        Some(Provider::Votequorum) => Some(config.quorum_options()),
        Some(Provider::Ykd) => return Err(ConfError::Ykd),
    };
    let entry = |node: &crate::Node| {
        Some(NodeEntry {
            id: node.id?,
            name: node.name.clone().unwrap_or_default(),
            address: node.first_addr().unwrap_or_default().to_owned(),
            links: links(node),
        })
    };
    let nodes = config.nodes.iter().filter_map(entry);
    Ok(ringwright_totem::Config::new(me.0, nodes)
        .with_timing(config.totem.timing.clone())
        .with_net_mtu(net_mtu(config)?)
        .with_config_version(config.totem.config_version)
        .with_block_unlisted(config.totem.block_unlisted_ips)
        .with_quorum(quorum))
}

/// Returns the addresses of a node's links.
fn links(node: &crate::Node) -> Vec<IpAddr> {
    let written = node
        .ring_addrs
        .values()
        .filter_map(|text| text.parse().ok());
    let mut links: Vec<_> = node.address.into_iter().chain(written).collect();
    links.dedup();
    links
}

/// Returns the number of payload bytes in a packet.
fn net_mtu(config: &Config) -> Result<usize, ConfError> {
    let (netmtu, max) = if config.totem.transport == Transport::Knet {
        let written = config.cmap.u32("totem.netmtu").filter(|&mtu| mtu != 0);
        (written.unwrap_or(NETMTU_KNET), *NET_MTU_RANGE.end())
    } else {
        (config.totem.netmtu, UDP_MAX - NETMTU_OVERHEAD)
    };
    let payload = usize::try_from(netmtu).unwrap_or(usize::MAX);
    let payload = payload.saturating_sub(NETMTU_OVERHEAD);
    let fits = payload <= max && NET_MTU_RANGE.contains(&payload);
    fits.then_some(payload).ok_or(ConfError::NetMtu(netmtu))
}

/// The addresses of the transports `udp` and `udpu`.
#[derive(Clone, Debug)]
pub struct UdpAddresses {
    /// This node's address.
    pub own: IpAddr,
    /// The address of each node, including this node, in the nodelist's order.
    pub nodes: Vec<(NodeId, IpAddr)>,
    /// The multicast or broadcast address; `None` with `udpu`.
    pub group: Option<IpAddr>,
}

/// Returns the addresses that node `me` uses with `udp` or `udpu`. Names in the configuration must
/// have been resolved.
///
/// # Errors
///
/// Fails if `me` isn't listed, an address is missing, or the addresses mix IPv4 and IPv6.
pub fn udp_addresses(config: &Config, me: NodeId) -> Result<UdpAddresses, ConfError> {
    let totem = &config.totem;
    let address = |node: &crate::Node| {
        let unresolved = || ConfError::Unresolved(node.label());
        node.id.zip(node.address).ok_or_else(unresolved)
    };
    let nodes = config
        .nodes
        .iter()
        .map(address)
        .collect::<Result<Vec<_>, _>>()?;
    let interface = &totem.interface;
    let group = match (totem.transport, interface.broadcast) {
        (Transport::Udp, true) => Some(IpAddr::V4(Ipv4Addr::BROADCAST)),
        (Transport::Udp, false) => Some(interface.mcastaddr.ok_or(ConfError::NoGroup)?),
        _ => None,
    };
    let mut addresses = nodes.iter().map(|&(_, address)| address).chain(group);
    let first_is_v4 = addresses.next().is_some_and(|address| address.is_ipv4());
    if addresses.any(|address| address.is_ipv4() != first_is_v4) {
        return Err(ConfError::Families);
    }
    let own = nodes.iter().find(|(id, _)| *id == me);
    let (_, own) = *own.ok_or(ConfError::NotListed(me))?;
    Ok(UdpAddresses { own, nodes, group })
}

/// Returns the configuration of the links from node `me` to the other nodes, and its own address
/// and port on each link. `token` is the ring's token timeout.
#[must_use]
pub fn links_of(
    found: &crate::Knet,
    me: NodeId,
    token: Duration,
) -> (knet::Config, BTreeMap<u8, SocketAddr>) {
    let mut links = knet::Config::new(me, token)
        .with_mode(match found.mode {
            LinkMode::Passive => Mode::Passive,
            LinkMode::Active => Mode::Active,
            LinkMode::RoundRobin => Mode::RoundRobin,
        })
        .with_mtu(found.mtu.unwrap_or(0))
        .with_mtu_interval(found.pmtud_interval)
        .with_block_unlisted(found.block_unlisted);
    for link in &found.links {
        links = links.with_link(link.number, options(link));
    }
    let mut own = BTreeMap::new();
    for (&node, addresses) in &found.nodes {
        for (link, &address) in found.links.iter().zip(addresses) {
            let address = SocketAddr::new(address, link.port);
            if node == me {
                own.insert(link.number, address);
            } else {
                links = links.with_path(node, link.number, address);
            }
        }
    }
    (links, own)
}

fn options(link: &Link) -> LinkOptions {
    LinkOptions::default()
        .with_priority(link.priority)
        .with_ping_interval(link.ping_interval)
        .with_ping_timeout(link.ping_timeout)
        .with_ping_precision(link.ping_precision)
        .with_pong_count(link.pong_count.into())
}
