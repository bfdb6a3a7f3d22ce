//! The configuration of a [`Knet`](crate::knet::Knet): the nodes, their addresses on each link, and
//! corosync's `knet_*` settings with their defaults.

use core::net::SocketAddr;
use core::time::Duration;

use ringwright_map::VecMap;
use ringwright_totem::NodeId;

use crate::knet::LINKS_MAX;
use crate::knet::identity::Identity;
use crate::knet::interval_scaling::IntervalScaling;

/// Maximum number of nodes, as in the ring.
pub const NODES_MAX: usize = 384;

/// The first port: link n uses 5405 + n unless `mcastport` says otherwise.
pub const PORT: u16 = 5405;

/// `totem.link_mode`: which of the usable links to a node carry a message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Mode {
    /// The link with the highest priority; among equals, the link with the lowest number.
    #[default]
    Passive,
    /// Every usable link carries each message.
    Active,
    /// The usable links take turns.
    RoundRobin,
}

/// Settings of a link, `totem.interface`. They apply to its paths to all nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkOptions {
    /// `knet_link_priority`; `None` for the default.
    priority: Option<u8>,
    /// `knet_ping_interval`; `None` for the default.
    ping_interval: Option<Duration>,
    /// `knet_ping_timeout`; `None` for the default.
    ping_timeout: Option<Duration>,
    /// `knet_ping_precision`; `None` for the default.
    ping_precision: Option<u32>,
    /// `knet_pong_count`; `None` for the default.
    pong_count: Option<u32>,
}

impl LinkOptions {
    /// Sets `knet_link_priority`, 0 to 255; the highest is used first in passive mode. Default 1.
    #[must_use]
    pub fn with_priority(mut self, priority: u8) -> Self {
        self.priority = Some(priority);
        self
    }

    /// Sets `knet_ping_interval`. Default: the token timeout / (2 · pong count).
    #[must_use]
    pub fn with_ping_interval(mut self, interval: Duration) -> Self {
        self.ping_interval = Some(interval);
        self
    }

    /// Sets `knet_ping_timeout`: the silence after which a link is down. Default: the token timeout
    /// / pong count.
    #[must_use]
    pub fn with_ping_timeout(mut self, timeout: Duration) -> Self {
        self.ping_timeout = Some(timeout);
        self
    }

    /// Sets `knet_ping_precision`: the number of pongs in the mean latency. Default 2048.
    #[must_use]
    pub fn with_ping_precision(mut self, samples: u32) -> Self {
        self.ping_precision = Some(samples);
        self
    }

    /// Sets `knet_pong_count`: a link comes up once it has had one pong more than this. Default 2.
    #[must_use]
    pub fn with_pong_count(mut self, count: u32) -> Self {
        self.pong_count = Some(count);
        self
    }
}

/// Settings of a link with their defaults filled in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LinkTiming {
    /// Time between two pings.
    pub ping_interval: Duration,
    /// Silence after which the link is down.
    pub ping_timeout: Duration,
    /// Number of pongs in the mean latency.
    pub ping_precision: u32,
    /// The link comes up once it has had one pong more than this.
    pub pong_count: u32,
}

/// The nodes and settings of a [`Knet`](crate::knet::Knet).
///
/// ```
/// use core::time::Duration;
/// use ringwright_node::unstable::knet::Config;
/// use ringwright_totem::NodeId;
///
/// // Node 1 reaches node 2 over two links.
/// let config = Config::new(NodeId(1), Duration::from_secs(3))
///     .with_path(NodeId(2), 0, "10.0.0.2:5405".parse()?)
///     .with_path(NodeId(2), 1, "10.1.0.2:5406".parse()?);
/// assert_eq!(config.timing(0).ping_timeout, Duration::from_millis(1500));
/// # Ok::<(), core::net::AddrParseError>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    pub(crate) me: NodeId,
    /// The ring's token timeout, from which the default ping timers follow.
    token: Duration,
    /// Which links carry a message.
    pub(crate) mode: Mode,
    /// The configured MTU of all paths, in bytes; `None` to discover each path's MTU.
    pub(crate) mtu: Option<u16>,
    /// The time between two searches for a larger MTU.
    pub(crate) mtu_interval: Duration,
    /// True if pings from unlisted addresses are ignored.
    pub(crate) block_unlisted: bool,
    /// True if members relay messages between nodes that can't reach each other.
    pub(crate) relays: bool,
    /// True if the node's caller looks for peers at the addresses from which they send.
    pub(crate) reports_callers: bool,
    /// This node's cluster and disk, which peers check; `None` for a node that behaves like
    /// corosync.
    pub(crate) identity: Option<Identity>,
    /// The options of each link, by its number.
    links: VecMap<u8, LinkOptions>,
    /// Each node's address on each link.
    pub(crate) nodes: VecMap<NodeId, [Option<SocketAddr>; LINKS_MAX]>,
}

/// Why a configuration is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// Node ids are 1 to 65535 with knet.
    #[error("node id {0}: knet needs 1 to 65535")]
    NodeId(NodeId),
    /// More than [`NODES_MAX`] nodes.
    #[error("{0} nodes: at most {NODES_MAX} are possible")]
    Nodes(usize),
    /// The ping interval, ping timeout, precision or pong count of the link with this number is 0.
    #[error("link {0}: its timers and counts must not be 0")]
    Zero(u8),
    /// `knet_mtu` is below 576 bytes, the size that every network carries.
    #[error("knet_mtu {0}: at least 576 is needed")]
    Mtu(u16),
}

impl Config {
    /// Creates node `me`'s configuration without peers. `token`, the token timeout including
    /// `token_coefficient`, determines the timers.
    #[must_use]
    pub fn new(me: NodeId, token: Duration) -> Self {
        Self {
            me,
            token,
            mode: Mode::Passive,
            mtu: None,
            mtu_interval: Duration::from_secs(30),
            block_unlisted: true,
            relays: true,
            reports_callers: false,
            identity: None,
            links: VecMap::new(),
            nodes: VecMap::new(),
        }
    }

    /// Adds or replaces a peer's address on a link: `ringN_addr` and its port. Each peer needs at
    /// least one.
    ///
    /// # Panics
    /// If `link` is above 7.
    #[must_use]
    pub fn with_path(mut self, node: NodeId, link: u8, address: SocketAddr) -> Self {
        self.nodes.entry(node).or_default()[usize::from(link)] = Some(address);
        self
    }

    /// Sets the options of a link, 0 to 7.
    ///
    /// # Panics
    /// If `link` is above 7.
    #[must_use]
    pub fn with_link(mut self, link: u8, options: LinkOptions) -> Self {
        assert!(usize::from(link) < LINKS_MAX, "link {link}");
        self.links.insert(link, options);
        self
    }

    /// Sets `link_mode`. Default passive.
    #[must_use]
    pub fn with_mode(mut self, mode: Mode) -> Self {
        self.mode = mode;
        self
    }

    /// Sets `knet_mtu`: the length of IP packets that all paths carry, in bytes. By default, each
    /// path's MTU is discovered.
    #[must_use]
    pub fn with_mtu(mut self, mtu: u16) -> Self {
        self.mtu = (mtu != 0).then_some(mtu);
        self
    }

    /// Sets `knet_pmtud_interval`: the time between two searches for a larger MTU. Default 30 s.
    #[must_use]
    pub fn with_mtu_interval(mut self, interval: Duration) -> Self {
        self.mtu_interval = interval;
        self
    }

    /// Gives this node an identity. The node then refuses links to nodes without an identity, to
    /// nodes of another cluster, and to nodes whose disks are retired. Default: no identity, as
    /// corosync has none.
    #[must_use]
    pub fn with_identity(mut self, identity: Identity) -> Self {
        self.identity = Some(identity);
        self
    }

    /// Sets `block_unlisted_ips`: whether to ignore pings that don't come from the sender's address
    /// on that link. Messages must always come from a configured address of their node. Default
    /// true.
    #[must_use]
    pub fn with_block_unlisted(mut self, block: bool) -> Self {
        self.block_unlisted = block;
        self
    }

    /// Forwards messages between members that can't reach each other, and lets peers do the same
    /// for this node. Not a corosync setting. Default true.
    #[must_use]
    pub fn with_relays(mut self, relays: bool) -> Self {
        self.relays = relays;
        self
    }

    /// Tells the node's caller where pings and answers come from, if their sender isn't configured
    /// or isn't reachable. A cluster whose nodes and addresses change finds its peers that way. Not
    /// a corosync setting. Default false.
    #[must_use]
    pub fn with_callers(mut self, reports: bool) -> Self {
        self.reports_callers = reports;
        self
    }

    /// Returns the address of another node on a link.
    pub fn address(&self, node: NodeId, link: u8) -> Option<SocketAddr> {
        *self.nodes.get(&node)?.get(usize::from(link))?
    }

    /// Returns the other nodes on a link in ascending order, each with its address there.
    pub fn paths(&self, link: u8) -> impl Iterator<Item = (NodeId, SocketAddr)> + '_ {
        let others = self.nodes.keys().filter(|id| **id != self.me);
        others.filter_map(move |&id| Some((id, self.address(id, link)?)))
    }

    /// Returns the timers of a link, 0 to 7.
    pub fn timing(&self, link: u8) -> LinkTiming {
        let options = self.links.get(&link).copied().unwrap_or_default();
        let pong_count = options.pong_count.unwrap_or(2);
        // corosync rounds down to milliseconds.
        let part = |parts: u32| {
            let millis = self.token.as_millis() / u128::from(parts.max(1));
            Duration::from_millis(u64::try_from(millis).unwrap_or(u64::MAX))
        };
        let double = pong_count.saturating_mul(2);
        LinkTiming {
            ping_interval: options.ping_interval.unwrap_or_else(|| part(double)),
            ping_timeout: options.ping_timeout.unwrap_or_else(|| part(pong_count)),
            ping_precision: options.ping_precision.unwrap_or(2048),
            pong_count,
        }
    }

    /// Returns the longer intervals that apply in a large cluster; `None` for a small cluster.
    pub(crate) fn scaling(&self) -> Option<IntervalScaling> {
        IntervalScaling::of(self.nodes.len())
    }

    pub(crate) fn priority_of(&self, link: u8) -> u8 {
        self.links
            .get(&link)
            .and_then(|options| options.priority)
            .unwrap_or(1)
    }

    pub(crate) fn check(&self) -> Result<(), ConfigError> {
        let mut ids = self.nodes.keys().chain([&self.me]);
        if let Some(id) = ids.find(|id| id.0 == 0 || id.0 > u32::from(u16::MAX)) {
            return Err(ConfigError::NodeId(*id));
        }
        if self.nodes.len() >= NODES_MAX {
            return Err(ConfigError::Nodes(self.nodes.len() + 1));
        }
        for link in 0..8 {
            let timing = self.timing(link);
            let is_zero = timing.ping_interval.is_zero() || timing.ping_timeout.is_zero();
            if is_zero || timing.ping_precision == 0 || timing.pong_count == 0 {
                return Err(ConfigError::Zero(link));
            }
        }
        match self.mtu {
            Some(mtu) if mtu < 576 => Err(ConfigError::Mtu(mtu)),
            _ => Ok(()),
        }
    }
}
