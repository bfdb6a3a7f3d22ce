//! Configures a node from a corosync.conf.

mod knet;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::PathBuf;

use ringwright_conf::settings::{UdpAddresses, udp_addresses};
use ringwright_conf::{Config, InvalidConfig, Transport};
use ringwright_totem::NodeId;
use tokio::net::lookup_host;

use crate::{MulticastGroup, Network, Udp, host};

pub use ringwright_conf::parse;
#[doc(inline)]
pub use ringwright_conf::settings::{ConfError, links_of, node, unsupported};

/// Settings for starting a node from a corosync.conf.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The node's configuration.
    pub node: ringwright_totem::Config,
    /// The node's transport.
    pub transport: Network,
    /// The node's address on its first link.
    pub address: IpAddr,
    /// The directory in which a [`FileStore`](crate::FileStore) keeps its state.
    pub state_dir: PathBuf,
}

/// Resolves the names in the nodelist with the system's resolver, or with a simulated machine's.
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
        let addresses: Vec<_> = if let Some(machine) = host::simulated() {
            machine.resolve(&name).into_iter().collect()
        } else {
            let sockets = lookup_host((name.as_str(), 0)).await.into_iter().flatten();
            sockets.map(|socket| socket.ip()).collect()
        };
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

/// Returns the settings for node `me`. Names in the configuration must have been
/// [resolved](resolve). With knet, this reads the key file.
///
/// # Errors
///
/// Fails if the configuration has an [unsupported] setting, doesn't list `me`, or names a key that
/// can't be read.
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

/// Returns the transport for `udp` or `udpu`, and the address of node `me`.
fn udp(config: &Config, me: NodeId) -> Result<(Network, IpAddr), ConfError> {
    let totem = &config.totem;
    let UdpAddresses { own, nodes, group } = udp_addresses(config, me)?;
    let interface = &totem.interface;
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
