//! Decides what happens when a daemon is started on a machine: whether it runs, waits for its
//! address, or exits.
//!
//! The outcome depends on the machine's corosync.conf, its interface and its [`Implementation`].
//! Both engines call this at each start.

use std::net::{IpAddr, Ipv4Addr};

use ringwright_conf::settings::ConfError;
use ringwright_conf::{Config, Knet, Transport};
use ringwright_totem::NodeId;

use crate::host::{Bound, Encryption, Exit, Interface, Socket};
use crate::implementation::Implementation;
use crate::setup::{Machine, Setup};

/// The parameters with which a daemon starts.
#[derive(Clone, Debug)]
pub struct Boot {
    /// The configuration of the sans-IO node.
    pub config: ringwright_totem::Config,
    /// The sockets, bound to their addresses: one, or one for each link of knet.
    pub sockets: Vec<Socket>,
    /// The settings of knet, if the daemon uses it.
    pub knet: Option<Knet>,
    /// The software that the daemon models.
    pub implementation: Implementation,
}

impl Boot {
    /// Returns the node's own address, on its first link.
    pub(crate) fn address(&self) -> IpAddr {
        self.sockets[0].address
    }
}

/// The result of a start.
#[derive(Clone, Debug)]
pub enum Start {
    /// The daemon runs normally.
    Runs(Box<Boot>),
    /// The daemon is bound to 127.0.0.1 and receives nothing until it finds its interface. Only
    /// corosync 2.x does this.
    RunsOnLoopback(Box<Boot>),
    /// The daemon waits for its address to appear.
    Waits,
    /// The daemon exits at once.
    Ends(Exit),
}

/// Returns the outcome of starting the machine's daemon while its interface is in the given state.
pub(crate) fn start_on(machine: &Machine, interface: &Interface) -> Start {
    let implementation = machine.implementation;
    // Status 8 is how corosync exits if it rejects its configuration.
    let refused = Start::Ends(Exit::Status(8));
    let Some(mut config) = machine.accepted() else {
        return refused;
    };
    let resolved = config.resolve(|name| machine.hosts.get(name).cloned().unwrap_or_default());
    if resolved.is_err() && !implementation.falls_back_to_loopback() {
        return refused;
    }
    let assigned: Vec<IpAddr> = present_addresses(machine, interface);
    let Some(me) = own_entry(machine, &config, &assigned) else {
        return match implementation {
            Implementation::Ringwright => Start::Waits,
            Implementation::Corosync3_1_7 => refused,
            _ => Start::Ends(Exit::Status(20)),
        };
    };
    let Some(boot) = boot(machine, config, me) else {
        return refused;
    };
    let mut addresses = boot.sockets.iter().map(|socket| socket.address);
    let usable = addresses.any(|address| {
        address.is_loopback() || assigned.contains(&address) && is_up(machine, interface, address)
    });
    let boot = Box::new(boot);
    match implementation {
        // libknet binds addresses that aren't assigned yet.
        Implementation::Corosync3_1_7 if boot.knet.is_some() => Start::Runs(boot),
        _ if usable => Start::Runs(boot),
        Implementation::Ringwright => Start::Waits,
        Implementation::Corosync3_1_7 => Start::Ends(Exit::Status(15)),
        _ => Start::RunsOnLoopback(boot),
    }
}

/// Returns the parameters of a daemon on a machine without faults; `None` if it doesn't start.
pub(crate) fn normal_boot(machine: &Machine) -> Option<Boot> {
    match start_on(machine, &Interface::new(machine.addresses.clone())) {
        Start::Runs(boot) => Some(*boot),
        _ => None,
    }
}

/// Returns the machine's current addresses.
fn present_addresses(machine: &Machine, interface: &Interface) -> Vec<IpAddr> {
    let lo = IpAddr::V4(Ipv4Addr::LOCALHOST);
    let others = machine.other_addresses.iter().copied();
    [lo].into_iter()
        .chain(others)
        .chain(interface.addresses().iter().copied())
        .collect()
}

/// Returns true if the interface with this address is up. Interfaces outside the cluster's network
/// are always up.
fn is_up(machine: &Machine, interface: &Interface, address: IpAddr) -> bool {
    interface.is_up() || machine.other_addresses.contains(&address)
}

/// Returns the id of this machine's entry in the nodelist. corosync picks the entry whose address
/// is currently on the machine; with knet, it also matches the host name. ringwright matches the
/// host name too, and an address that hasn't appeared yet.
fn own_entry(machine: &Machine, config: &Config, assigned: &[IpAddr]) -> Option<NodeId> {
    let by_address = |addresses: &[IpAddr]| {
        let is_here = |address: &IpAddr| addresses.contains(address);
        let node = config
            .nodes
            .iter()
            .find(|node| node.address.as_ref().is_some_and(is_here));
        node?.id
    };
    let named = |addresses: &[IpAddr]| {
        let resolve = |name: &str| machine.hosts.get(name).cloned().unwrap_or_default();
        let node = config.local_node(&machine.hostname, addresses, resolve);
        node?.id
    };
    match machine.implementation {
        Implementation::Ringwright => by_address(assigned).or_else(|| named(&machine.addresses)),
        Implementation::Corosync3_1_7 if config.totem.transport == Transport::Knet => {
            named(assigned)
        }
        _ => by_address(assigned),
    }
}

/// Builds the startup parameters of node `me` from its configuration. Returns `None` if the daemon
/// would refuse to start.
fn boot(machine: &Machine, mut config: Config, me: NodeId) -> Option<Boot> {
    let implementation = machine.implementation;
    let keys = implementation.timing_keys(&config.totem.timing_keys);
    let nodes = config.nodes.len();
    config.totem.timing = ringwright_totem::ring::timing::Timing::resolve(&keys, nodes).ok()?;
    if implementation != Implementation::Ringwright {
        config.totem.timing = config.totem.timing.as_corosync();
    }
    config.totem.block_unlisted_ips &= implementation.blocks_unlisted();
    let encryption = encryption(machine, &config)?;
    let is_ours = implementation == Implementation::Ringwright;
    if is_ours && !ringwright_conf::settings::unsupported(&config).is_empty() {
        return None;
    }
    // The simulated network compares keys, so nothing is encrypted.
    let resolve = |name: &str| machine.hosts.get(name).cloned().unwrap_or_default();
    config.totem.crypto = config.totem.crypto.filter(|_| is_ours);
    let knet = if config.totem.transport == Transport::Knet && implementation.has_knet() {
        config.totem.crypto = None;
        config.knet(resolve).ok()?
    } else {
        None
    };
    let (node, sockets) = match &knet {
        Some(knet) => (
            ringwright_conf::settings::node(&config, me).ok()?,
            links(&config, knet, me),
        ),
        None => without_knet(&config, me)?,
    };
    if sockets.is_empty() {
        return None;
    }
    let quorum = node.quorum().map(|_| {
        let mut options = config.quorum_options();
        options.two_node_semantics = implementation.two_node(options.two_node_semantics);
        options
    });
    let encrypted = |socket| Socket {
        encryption,
        ..socket
    };
    Some(Boot {
        config: node.with_quorum(quorum),
        sockets: sockets.into_iter().map(encrypted).collect(),
        knet,
        implementation,
    })
}

/// Returns the node and the only socket of a daemon without knet.
fn without_knet(config: &Config, me: NodeId) -> Option<(ringwright_totem::Config, Vec<Socket>)> {
    let mut heard = config.clone();
    // corosync 2.x ignores the entries that it can't resolve.
    heard.nodes.retain(|node| node.address.is_some());
    // corosync starts with the quorum options that ringwright refuses. They aren't simulated.
    let is_fatal = |error: &ConfError| !matches!(error, ConfError::QuorumOption(_));
    if heard.totem.transport == Transport::Knet
        || ringwright_conf::settings::unsupported(&heard)
            .iter()
            .any(is_fatal)
    {
        return None;
    }
    let addresses = ringwright_conf::settings::udp_addresses(&heard, me).ok()?;
    let peers = addresses.nodes.into_iter().filter(|(id, _)| *id != me);
    let socket = Socket {
        link: None,
        me,
        address: addresses.own,
        port: heard.totem.interface.mcastport,
        peers: peers.collect(),
        group: addresses.group,
        block_unlisted: heard.totem.block_unlisted_ips,
        encryption: Encryption::Plain,
        bound: Bound::Address,
    };
    Some((
        ringwright_conf::settings::node(&heard, me).ok()?,
        vec![socket],
    ))
}

/// Returns a socket for each link of knet.
fn links(config: &Config, knet: &Knet, me: NodeId) -> Vec<Socket> {
    let addresses = knet.nodes.get(&me).into_iter().flatten();
    let links = knet.links.iter().zip(addresses).enumerate();
    let socket = |(place, (link, &address)): (usize, (&ringwright_conf::Link, &IpAddr))| {
        let peers = knet.nodes.iter().filter(|(node, _)| **node != me);
        Socket {
            link: Some(link.number),
            me,
            address,
            port: link.port,
            peers: peers
                .filter_map(|(&node, addresses)| Some((node, *addresses.get(place)?)))
                .collect(),
            group: None,
            block_unlisted: config.totem.block_unlisted_ips,
            encryption: Encryption::Plain,
            bound: Bound::Address,
        }
    };
    links.map(socket).collect()
}

impl Machine {
    /// Returns true if its daemon starts while nothing is wrong with its interface.
    #[must_use]
    pub fn starts(&self) -> bool {
        normal_boot(self).is_some()
    }
}

impl Setup {
    /// Returns true if any daemon encrypts or signs its datagrams, so that differing keys matter.
    #[must_use]
    pub fn is_encrypted(&self) -> bool {
        self.machines.values().any(encrypts)
    }
}

/// Returns true if a daemon on this machine encrypts or signs its datagrams.
fn encrypts(machine: &Machine) -> bool {
    normal_boot(machine).is_some_and(|boot| boot.sockets[0].encryption != Encryption::Plain)
}

/// Returns how the machine's daemon protects its datagrams. Returns `None` if the daemon needs a
/// key and has none.
fn encryption(machine: &Machine, config: &Config) -> Option<Encryption> {
    let off = |key: &str, value: &str| config.cmap.text(&format!("totem.{key}")) == Some(value);
    let encrypted = match machine.implementation {
        Implementation::Ringwright | Implementation::Corosync3_1_7 => {
            config.totem.crypto.is_some() && config.totem.transport == Transport::Knet
        }
        // corosync 2.x encrypts unless the file switches it off.
        _ => !(off("secauth", "off") || off("crypto_cipher", "none") && off("crypto_hash", "none")),
    };
    match (encrypted, machine.key) {
        (false, _) => Some(Encryption::Plain),
        (true, Some(key)) => Some(Encryption::Key(key)),
        (true, None) => None,
    }
}
