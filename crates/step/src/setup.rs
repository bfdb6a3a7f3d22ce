//! The machines of a cluster, each with its own corosync.conf, addresses, key and cluster software.
//!
//! A [`Setup`] is part of the [`Settings`](crate::Settings). Scenarios use it to simulate clusters
//! whose files differ, or that run the model of corosync.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;

use ringwright_conf::{Config, CorosyncVersion, IpVersion, Node, Parsed, Transport};
use ringwright_map::VecMap;
use ringwright_totem::NodeId;

use crate::implementation::Implementation;
use crate::script::ScriptCommand;

/// The number of parsed files that a thread caches.
const FILES_MAX: usize = 16;

/// An entry in the cache of parsed files.
struct CachedFile {
    /// The text of the file.
    conf: Arc<str>,
    /// The version of corosync for which the file was validated; `None` for ringwright.
    version: Option<CorosyncVersion>,
    /// The parsed file, and the same again if the daemon accepts it.
    parsed: (Config, Option<Config>),
}

/// The static description of one simulated machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Machine {
    /// The corosync.conf.
    pub conf: Arc<str>,
    /// The hostname.
    pub hostname: String,
    /// The addresses of its interface to the shared network.
    pub addresses: Vec<IpAddr>,
    /// Addresses of other interfaces that don't reach the other machines, such as 10.0.2.15 behind
    /// NAT.
    pub other_addresses: Vec<IpAddr>,
    /// The machine's name resolution, like `/etc/hosts`: the addresses for each host name.
    pub hosts: BTreeMap<String, Vec<IpAddr>>,
    /// Identifies the machine's authentication key: equal numbers are equal keys. `None` if it has
    /// no key file.
    pub key: Option<u32>,
    /// The implementation that it runs.
    pub implementation: Implementation,
}

impl Machine {
    /// Returns true if the machine's corosync.conf configures a quorum device, and
    /// `corosync-qdevice` starts with it.
    pub fn has_quorum_device(&self) -> bool {
        // Parsing is too slow for every run of a sweep, and most files have no device.
        self.conf.contains("device") && ringwright_conf::lint::device_starts(&self.config())
    }

    /// Parses its corosync.conf, whether or not a daemon would accept it.
    #[must_use]
    pub fn config(&self) -> Config {
        self.read().0
    }

    /// Parses its corosync.conf. Returns `None` if its daemon would not accept it.
    pub(crate) fn accepted(&self) -> Option<Config> {
        self.read().1
    }

    /// Parses its corosync.conf. Each thread caches recent files, as a sweep starts thousands of
    /// machines with the same few.
    fn read(&self) -> (Config, Option<Config>) {
        thread_local! {
            static CACHE: RefCell<VecDeque<CachedFile>> = const { RefCell::new(VecDeque::new()) };
        }
        let version = self.implementation.version();
        CACHE.with_borrow_mut(|known| {
            let is_it = |known: &&CachedFile| known.version == version && known.conf == self.conf;
            if let Some(known) = known.iter().find(is_it) {
                return known.parsed.clone();
            }
            let parsed = ringwright_conf::parse("corosync.conf", &*self.conf);
            let config = parsed.config.clone();
            let accepted = match version {
                Some(version) => parsed.accepted_by(version),
                None => parsed.accepted(),
            };
            let read = (config, accepted.ok());
            known.truncate(FILES_MAX - 1);
            known.push_front(CachedFile {
                conf: Arc::clone(&self.conf),
                version,
                parsed: read.clone(),
            });
            read
        })
    }

    /// Applies a command that replaces the machine's key, software or corosync.conf. Other commands
    /// are ignored.
    ///
    /// # Panics
    ///
    /// Panics if the command names a file that the setup doesn't have.
    pub fn change(&mut self, command: &ScriptCommand, setup: Option<&Setup>) {
        match command {
            ScriptCommand::Key { key, .. } => self.key = Some(*key),
            ScriptCommand::Install { implementation, .. } => self.implementation = *implementation,
            ScriptCommand::File { name, .. } => {
                let file = setup.and_then(|setup| setup.files.get(name));
                let file = file.unwrap_or_else(|| panic!("the setup has no file {name}"));
                self.conf = Arc::clone(file);
            }
            _ => {}
        }
    }
}

/// All machines of a cluster. A machine is identified by a number, which is its node's id unless
/// its file says otherwise.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Setup {
    /// The machines.
    pub machines: VecMap<NodeId, Machine>,
    /// Other files that a script can assign to a machine, by name.
    pub files: VecMap<String, Arc<str>>,
}

/// The reason why a file doesn't describe any machines.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SetupError {
    /// No node of the nodelist has an address.
    #[error(
        "no node with an address: the nodelist needs a `node` for each machine, with its `ring0_addr` and `nodeid`"
    )]
    NoNodes,
    /// The nodes have addresses, but no ids.
    #[error(
        "the nodes have no `nodeid`, which is only optional with IPv4 addresses and without knet"
    )]
    NoIds,
    /// Two nodes have this id.
    #[error("node {0} is in the nodelist twice")]
    Twice(NodeId),
}

impl Setup {
    /// Creates the machines described by a corosync.conf: one per node, with that node's address on
    /// its interface, the same file, the same key and `implementation`. Names get their addresses
    /// from `hosts`, or made-up ones if they aren't listed.
    ///
    /// The file isn't validated here; a daemon may refuse to start with it.
    pub fn from_conf(
        text: &str,
        implementation: Implementation,
        hosts: &BTreeMap<String, Vec<IpAddr>>,
    ) -> Result<Self, SetupError> {
        let mut hosts = hosts.clone();
        let config = parse_and_resolve(text, &mut hosts);
        let conf: Arc<str> = text.into();
        let mut machines = VecMap::new();
        for node in &config.nodes {
            let addresses = addresses(node, &config, &hosts);
            let (false, Some(id)) = (addresses.is_empty(), node.id) else {
                continue;
            };
            let machine = Machine {
                conf: Arc::clone(&conf),
                hostname: node.label(),
                // Loopback addresses don't reach other machines.
                addresses: addresses.into_iter().filter(|a| !a.is_loopback()).collect(),
                other_addresses: Vec::new(),
                hosts: hosts.clone(),
                key: Some(0),
                implementation,
            };
            if machines.insert(id, machine).is_some() {
                return Err(SetupError::Twice(id));
            }
        }
        if machines.is_empty() {
            let has_address = config.nodes.iter().any(|node| node.address.is_some());
            return Err(if has_address {
                SetupError::NoIds
            } else {
                SetupError::NoNodes
            });
        }
        let files = VecMap::new();
        Ok(Self { machines, files })
    }

    /// Returns the machines in the order of the nodelist in the first machine's file.
    #[must_use]
    pub fn in_nodelist_order(&self) -> Vec<NodeId> {
        let Some(machine) = self.machines.values().next() else {
            return Vec::new();
        };
        let config = parse_and_resolve(&machine.conf, &mut machine.hosts.clone());
        let ids = config.nodes.iter().filter_map(|node| node.id);
        ids.filter(|id| self.machines.contains_key(id)).collect()
    }

    /// Returns true if any daemon uses knet.
    #[must_use]
    pub fn is_knet(&self) -> bool {
        let mut machines = self.machines.values();
        machines.any(|machine| {
            let is_chosen = machine.config().totem.transport == Transport::Knet;
            is_chosen && machine.implementation.has_knet()
        })
    }

    /// Replaces the file of one machine.
    ///
    /// # Panics
    /// Panics if there is no such machine.
    #[must_use]
    pub fn with_conf(mut self, node: NodeId, text: &str) -> Self {
        self.machine(node).conf = text.into();
        self
    }

    /// Returns a machine for modification.
    ///
    /// # Panics
    /// Panics if there is no such machine.
    pub fn machine(&mut self, node: NodeId) -> &mut Machine {
        let machine = self.machines.get_mut(&node);
        machine.unwrap_or_else(|| panic!("{node:?} is not a machine of this setup"))
    }
}

/// Returns a node's addresses: one, or one for each link of knet.
fn addresses(node: &Node, config: &Config, hosts: &BTreeMap<String, Vec<IpAddr>>) -> Vec<IpAddr> {
    if config.totem.transport != Transport::Knet {
        return node.address.into_iter().collect();
    }
    let links = node.ring_addrs.values().filter_map(|text| {
        let known = hosts.get(text).map_or(&[][..], Vec::as_slice);
        text.parse().ok().or(config.totem.ip_version.choose(known))
    });
    links.collect()
}

/// Parses a file and resolves its names. Unknown names are added to `hosts`.
fn parse_and_resolve(text: &str, hosts: &mut BTreeMap<String, Vec<IpAddr>>) -> Config {
    let Parsed { mut config, .. } = ringwright_conf::parse("corosync.conf", text);
    invent_addresses(&config, hosts);
    // Nodes whose names can't be resolved have no machine.
    let _ = config.resolve(|name| hosts.get(name).cloned().unwrap_or_default());
    config
}

/// Makes up an address for each unknown host name, from the node's position in the nodelist. The
/// addresses are in the ranges reserved for benchmarks: `2001:2::/48` if the other addresses are
/// IPv6 or `ip_version` requests it, else 198.18.0.0/15.
fn invent_addresses(config: &Config, hosts: &mut BTreeMap<String, Vec<IpAddr>>) {
    let written = config.nodes.iter().filter_map(|node| node.address);
    let v6 = match written.map(|address| address.is_ipv6()).next() {
        Some(v6) => v6,
        None => config.totem.ip_version == IpVersion::V6,
    };
    for node in &config.nodes {
        let number = u32::try_from(node.position).unwrap_or(0) + 1;
        let names = node.ring_addrs.iter().filter(|(_, name)| is_name(name));
        for (&link, name) in names {
            // Each link has a network of its own.
            let invented = if v6 {
                let base = u128::from(Ipv6Addr::new(0x2001, 2, 0, 0, 0, 0, 0, 0));
                let network = u128::from(link) << 64;
                IpAddr::V6(Ipv6Addr::from(base + network + u128::from(number)))
            } else {
                let base = u32::from(Ipv4Addr::new(198, 18, 0, 0));
                IpAddr::V4(Ipv4Addr::from(base + (link << 9) + number))
            };
            let address = if name == "localhost" {
                IpAddr::V4(Ipv4Addr::LOCALHOST)
            } else {
                invented
            };
            hosts.entry(name.clone()).or_insert_with(|| vec![address]);
        }
    }
}

/// Returns true if the text is neither an address nor an address with a typo, such as
/// `s192.168.56.4`.
fn is_name(text: &str) -> bool {
    let last = text.rsplit('.').next().unwrap_or(text);
    text.parse::<IpAddr>().is_err() && last.bytes().any(|byte| byte.is_ascii_alphabetic())
}
