//! The [`Settings`] from which an engine creates a cluster: its size, seed, timeouts and machines.
//!
//! Most tests use default machines, whose daemon configuration is built here. Machines with their
//! own corosync.conf come from [`setup`](crate::setup).

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use ringwright_totem::ring::timing::Timing;
use ringwright_totem::{NodeEntry, NodeId, quorum};

use crate::host::{Bound, Encryption, Interface, Network, ProcessorCost, Socket};
use crate::implementation::Implementation;
use crate::setup::{Machine, Setup};
use crate::start::{Boot, Start, normal_boot, start_on};

/// The settings of a simulated cluster.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The number of nodes, with ids from 1.
    pub nodes: u32,
    /// The seed of all random choices.
    pub seed: u64,
    /// votequorum's options.
    pub quorum: quorum::Options,
    /// The ring's timers and constants.
    pub timing: Timing,
    /// The machines; `None` means default ones. If set, `quorum` and `timing` are those of the
    /// first machine's file, and only used by the checkers.
    pub setup: Option<Setup>,
    /// The nodes with a resource manager, by default none. The others only vote.
    pub managers: BTreeSet<NodeId>,
    /// The largest error in the rate of a machine's clock, in parts per million. Each machine's
    /// actual error is drawn from the seed.
    pub clock_error: u32,
    /// The longest time that a disk takes to store a ring sequence while its node runs. Each write
    /// takes between half of this and all of it. Default: zero.
    pub sync_time: Duration,
    /// The processor time of datagrams, on the engine [`Step`](crate::Step). Default: none.
    pub processor: ProcessorCost,
}

impl Settings {
    /// Creates settings for `nodes` nodes with all defaults.
    #[must_use]
    pub fn new(nodes: u32, seed: u64) -> Self {
        Self {
            nodes,
            seed,
            quorum: quorum::Options::new(1..=nodes),
            timing: Timing::new(nodes as usize),
            setup: None,
            managers: BTreeSet::new(),
            clock_error: 0,
            sync_time: Duration::ZERO,
            processor: ProcessorCost::default(),
        }
    }

    /// Gives all nodes a resource manager, and their machines a kernel that holds addresses.
    #[must_use]
    pub fn with_resources(mut self) -> Self {
        self.managers = self.ids().into_iter().collect();
        self
    }

    /// Creates settings for the machines of a setup.
    ///
    /// # Panics
    ///
    /// Panics if the number of machines doesn't fit a `u32`.
    #[must_use]
    pub fn from_setup(setup: Setup, seed: u64) -> Self {
        let nodes = u32::try_from(setup.machines.len()).expect("few machines");
        let mut settings = Self::new(nodes, seed);
        let boots = setup.machines.values().find_map(normal_boot);
        if let Some(boot) = boots {
            settings.timing = boot.config.timing().clone();
            if let Some(quorum) = boot.config.quorum() {
                settings.quorum = quorum.clone();
            }
        }
        settings.setup = Some(setup);
        settings
    }

    /// Returns the ids of all nodes.
    #[must_use]
    pub fn ids(&self) -> Vec<NodeId> {
        match &self.setup {
            Some(setup) => setup.machines.keys().copied().collect(),
            None => (1..=self.nodes).map(NodeId).collect(),
        }
    }

    /// Returns votequorum's options for one machine, according to its own file.
    #[must_use]
    pub fn quorum_of(&self, node: NodeId) -> quorum::Options {
        let machine = self
            .setup
            .as_ref()
            .and_then(|setup| setup.machines.get(&node));
        let boot = machine.and_then(normal_boot);
        boot.and_then(|boot| boot.config.quorum().cloned())
            .unwrap_or_else(|| self.quorum.clone())
    }

    /// Returns the implementation that a machine runs.
    #[must_use]
    pub fn implementation_of(&self, node: NodeId) -> Implementation {
        let machine = self
            .setup
            .as_ref()
            .and_then(|setup| setup.machines.get(&node));
        machine.map_or(Implementation::Ringwright, |machine| machine.implementation)
    }

    /// Creates the network of these machines, without faults.
    #[must_use]
    pub fn network(&self, seed: u64) -> Network {
        let addresses = |node: NodeId| match &self.setup {
            Some(setup) => setup.machines[&node].addresses.clone(),
            None => vec![default_address(node)],
        };
        Network::new(
            self.ids().into_iter().map(|node| (node, addresses(node))),
            seed,
        )
    }
}

/// Returns the startup parameters of a default machine: it runs ringwright without knet, with the
/// quorum options and timing of `settings`.
fn default_boot(settings: &Settings, me: NodeId) -> Boot {
    let entry = |id: u32| NodeEntry {
        name: format!("node{id}"),
        address: default_address(NodeId(id)).to_string(),
        ..id.into()
    };
    let config = ringwright_totem::Config::new(me.0, (1..=settings.nodes).map(entry))
        .with_quorum(Some(settings.quorum.clone()))
        .with_timing(settings.timing.clone());
    let peers = settings.ids().into_iter();
    let peers = peers.map(|node| (node, default_address(node)));
    let socket = Socket {
        link: None,
        me,
        address: default_address(me),
        port: 5405,
        peers: peers.filter(|(node, _)| *node != me).collect(),
        group: None,
        block_unlisted: true,
        encryption: Encryption::Plain,
        bound: Bound::Address,
    };
    Boot {
        config,
        sockets: vec![socket],
        knet: None,
        implementation: Implementation::Ringwright,
    }
}

/// Returns the address of a default machine. Node 1 has 192.168.56.2, as in the bug report of the
/// `master1` scenario.
fn default_address(node: NodeId) -> IpAddr {
    let [_, _, high, low] = (node.0 + 1).to_be_bytes();
    Ipv4Addr::new(192, 168, 56_u8.wrapping_add(high), low).into()
}

/// Decides what happens when a daemon starts and looks for its own address. Without `machine`, it
/// is a default machine.
pub fn start(
    settings: &Settings,
    id: NodeId,
    machine: Option<&Machine>,
    interface: &Interface,
) -> Start {
    if let Some(machine) = machine {
        return start_on(machine, interface);
    }
    let boot = Box::new(default_boot(settings, id));
    if interface.is_usable(boot.address()) {
        Start::Runs(boot)
    } else {
        Start::Waits
    }
}
