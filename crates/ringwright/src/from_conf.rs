//! Configures a node from a corosync.conf.
//!
//! ```no_run
//! use ringwright::{Driver, FileStore, NodeId, from_conf};
//!
//! # async fn run() -> Result<(), Box<dyn std::error::Error>> {
//! let (path, me) = ("/etc/corosync/corosync.conf", NodeId(1));
//! let parsed = from_conf::parse(path, std::fs::read(path)?);
//! let mut config = parsed.accepted()?;
//! from_conf::resolve(&mut config).await?;
//! let settings = from_conf::settings(&config, me)?;
//! let store = FileStore::open(&settings.state_dir, me)?;
//! let (seed, address) = (std::process::id().into(), tokio::sync::watch::channel(true).1);
//! let node = Driver::start(settings.node, seed, settings.transport, store, address)?;
//! let indexer = node.lead("indexer").await?;
//! # Ok(())
//! # }
//! ```
//!
//! [`Driver::start`](crate::Driver::start) returns before the node has started. The node waits, and logs why, while its address is missing,
//! its port is in use, or its directory is full. Calls about leaders, shards, replicas and members wait with it, without a timeout.

mod knet;

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::PathBuf;

use ringwright_config::{Config, InvalidConfig, LinkProtocol, Provider, Transport};
use ringwright_knet::compress;
use ringwright_node::{NET_MTU_DEFAULT, NET_MTU_RANGE, NodeEntry, NodeId};
use tokio::net::lookup_host;

pub use knet::links_of;
pub use ringwright_config::parse;

use crate::{MulticastGroup, Network, Udp};

/// Per-packet overhead that `totem.netmtu` includes.
const NETMTU_OVERHEAD: usize = 1500 - NET_MTU_DEFAULT;
/// Longest packet of udpu and udp, in bytes: a UDP datagram.
const UDP_MAX: usize = 65507;
/// `totem.netmtu` of knet, which fragments messages itself.
const NETMTU_KNET: u32 = 65536;

/// Settings for starting a node from a corosync.conf.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The node's configuration.
    pub node: ringwright_node::Config,
    /// The node's transport.
    pub transport: Network,
    /// The node's address on its first link.
    pub address: IpAddr,
    /// The directory in which a [`FileStore`](crate::FileStore) keeps its state.
    pub state_dir: PathBuf,
}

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
    /// `crypto_cipher`, `crypto_hash` or `secauth` asks for encryption or authentication, which only knet has.
    #[error("totem.crypto_cipher, crypto_hash and secauth need `transport: knet`")]
    Crypto,
    /// `provider: corosync_ykd` is not supported.
    #[error("quorum.provider: corosync_ykd is not supported: use corosync_votequorum")]
    Ykd,
    /// This nodelist entry has a link-local IPv6 address, which is valid on one interface only: not supported.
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

/// Resolves the names in the nodelist with the system's resolver.
///
/// # Errors
///
/// Fails if a name doesn't resolve to a usable address.
pub async fn resolve(config: &mut Config) -> Result<(), InvalidConfig> {
    let is_knet = config.totem.transport == Transport::Knet;
    let nodes = config.nodes.iter();
    let names = nodes.flat_map(|node| node.ring_addrs.iter());
    let names: Vec<_> = names
        .filter(|(link, name)| (**link == 0 || is_knet) && name.parse::<IpAddr>().is_err())
        .map(|(_, name)| name.clone())
        .collect();
    let mut found = BTreeMap::new();
    for name in names {
        let addresses = lookup_host((name.as_str(), 0)).await;
        let addresses: Vec<_> = addresses
            .into_iter()
            .flatten()
            .map(|address| address.ip())
            .collect();
        found.insert(name, addresses);
    }
    let found = |name: &str| found.get(name).cloned().unwrap_or_default();
    config.resolve(found)?;
    if let Some(knet) = config.knet(found)? {
        for node in &mut config.nodes {
            let addresses = node.id.and_then(|id| knet.nodes.get(&id));
            let addresses = knet.links.iter().zip(addresses.into_iter().flatten());
            // The first link keeps its name, which is shown to users.
            for (link, address) in addresses.filter(|(link, _)| link.number > 0) {
                node.ring_addrs
                    .insert(link.number.into(), address.to_string());
            }
        }
    }
    Ok(())
}

/// Returns the settings in a valid configuration that corosync supports and ringwright doesn't. Names in the nodelist need not be resolved.
#[must_use]
pub fn unsupported(config: &Config) -> Vec<ConfError> {
    let totem = &config.totem;
    let is_link_local = |node: &&ringwright_config::Node| {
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
    errors.into_iter().flatten().collect()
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

/// Returns the settings for node `me`. Names in the configuration must have been [resolved](resolve). With knet, this reads the key file.
///
/// # Errors
///
/// Fails if the configuration has an [unsupported] setting, doesn't list `me`, or names a key that can't be read.
pub fn settings(config: &Config, me: NodeId) -> Result<Settings, ConfError> {
    if let Some(error) = unsupported(config).into_iter().next() {
        return Err(error);
    }
    let (transport, address) = match config.totem.transport {
        Transport::Knet => knet::links(config, me)?,
        Transport::Udpu | Transport::Udp => udp(config, me)?,
    };
    Ok(Settings {
        node: node(config, me)?,
        transport,
        address,
        state_dir: PathBuf::from(&config.state_dir),
    })
}

/// Returns the configuration of node `me` without its transport. Names in the configuration must have been [resolved](resolve).
///
/// # Errors
///
/// Fails if the quorum provider is not supported, or if `netmtu` is out of range.
pub fn node(config: &Config, me: NodeId) -> Result<ringwright_node::Config, ConfError> {
    let quorum = match config.quorum.provider {
        None => None,
        Some(Provider::Votequorum) => Some(config.quorum_options()),
        Some(Provider::Ykd) => return Err(ConfError::Ykd),
    };
    let entry = |node: &ringwright_config::Node| {
        Some(NodeEntry {
            id: node.id?,
            name: node.name.clone().unwrap_or_default(),
            address: node.first_addr().unwrap_or_default().to_owned(),
            links: links(node),
        })
    };
    let nodes = config.nodes.iter().filter_map(entry);
    Ok(ringwright_node::Config::new(me.0, nodes)
        .with_timing(config.totem.timing.clone())
        .with_net_mtu(net_mtu(config)?)
        .with_config_version(config.totem.config_version)
        .with_block_unlisted(config.totem.block_unlisted_ips)
        .with_quorum(quorum))
}

/// Returns the addresses of a node's links.
fn links(node: &ringwright_config::Node) -> Vec<IpAddr> {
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

/// Returns the transport for `udp` or `udpu`, and the address of node `me`.
fn udp(config: &Config, me: NodeId) -> Result<(Network, IpAddr), ConfError> {
    let totem = &config.totem;
    let address = |node: &ringwright_config::Node| {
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
    let udp = Udp {
        me,
        nodes,
        port: interface.mcastport,
        block_unlisted: totem.block_unlisted_ips,
        group: group.map(|address| MulticastGroup {
            address,
            ttl: interface.ttl,
        }),
    };
    Ok((Network::Udp(udp), own))
}
