//! The settings of `transport: knet`: its links, their ping timers, and the addresses of all nodes.
//!
//! [`Config::knet`] collects them from several sections, for the code that starts the transport.
//! Source: corosync.conf(5), and measurements of corosync 3.1.7 with libknet 1.25.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use ringwright_totem::NodeId;

use crate::diagnostic::Report;
use crate::totem::LINK_MAX;
use crate::words::{CompressionModel, LinkMode, LinkProtocol};
use crate::{Config, Crypto, InvalidConfig, Transport, address, checks};

/// Default port of link 0. Each further link uses the next port.
const PORT_DEFAULT: u16 = 5405;
const PONG_COUNT_DEFAULT: u32 = 2;
const PING_PRECISION_DEFAULT: u32 = 2048;
const PMTUD_INTERVAL_DEFAULT_S: u32 = 30;
/// The longest interval between two path MTU discoveries that libknet accepts, in seconds.
pub(crate) const PMTUD_INTERVAL_MAX_S: u32 = 86400;
const COMPRESSION_THRESHOLD_DEFAULT: u32 = 100;
const NET_MTU_DEFAULT: u32 = 65536;

/// All settings that a node needs to run the knet transport. They are the same on all nodes of a
/// cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Knet {
    /// One to eight links, by number.
    pub links: Vec<Link>,
    /// The addresses of each node: one for each of `links`, in their order.
    pub nodes: BTreeMap<NodeId, Vec<IpAddr>>,
    /// `link_mode`, default passive.
    pub mode: LinkMode,
    /// Encryption; `None` for plain traffic. The caller reads the key.
    pub crypto: Option<Crypto>,
    /// `block_unlisted_ips`, default yes: drop pings from addresses that are not configured.
    pub block_unlisted: bool,
    /// `knet_mtu`: the size of IP packets in bytes, on all paths. Default `None`: it is discovered
    /// for each path.
    pub mtu: Option<u16>,
    /// `knet_pmtud_interval`, default 30 s: interval between discoveries of a path's MTU.
    pub pmtud_interval: Duration,
    /// `netmtu`, default 65536: maximum size of a message in bytes, including 90 for headers; knet
    /// splits it into packets.
    pub net_mtu: u32,
    /// `knet_compression_model` with its level and threshold; `None` to send messages uncompressed.
    pub compression: Option<Compression>,
}

/// A link: one of up to eight independent network paths between the nodes. Link N uses each node's
/// `ringN_addr`, and the settings of the section `interface` with `linknumber: N`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Link {
    /// The number, 0 to 7.
    pub number: u8,
    /// `mcastport`, default 5405 + number: the UDP port of all nodes.
    pub port: u16,
    /// `knet_transport`, default udp.
    pub protocol: LinkProtocol,
    /// `knet_link_priority`, default 1. With [`LinkMode::Passive`], the usable link with the
    /// highest priority carries all messages.
    pub priority: u8,
    /// `knet_ping_interval`, default `token` / (2 · `pong_count`): interval between pings, at least
    /// 1 ms.
    pub ping_interval: Duration,
    /// `knet_ping_timeout`, default `token` / `pong_count`: silence after which the link is down,
    /// at least 1 ms.
    pub ping_timeout: Duration,
    /// `knet_ping_precision`, default 2048: number of pongs over which the latency is averaged.
    pub ping_precision: u32,
    /// `knet_pong_count`, default 2: the number of pongs that a link that is down must receive. The
    /// pong after these brings it up.
    pub pong_count: u8,
}

/// Compression of messages before they are split into packets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Compression {
    /// The algorithm.
    pub model: CompressionModel,
    /// `knet_compression_level`, default 0; the meaning depends on the algorithm.
    pub level: i32,
    /// `knet_compression_threshold`, default 100: messages with fewer bytes are not compressed.
    pub threshold: u32,
}

impl Config {
    /// Returns the knet links by number, or none if another transport is configured.
    #[must_use]
    pub fn links(&self) -> Vec<Link> {
        if self.totem.transport != Transport::Knet {
            return Vec::new();
        }
        let numbers = self.nodes.iter().flat_map(|node| node.ring_addrs.keys());
        let numbers: BTreeSet<u8> = numbers
            .filter(|&&number| number <= LINK_MAX)
            .filter_map(|&number| u8::try_from(number).ok())
            .collect();
        numbers
            .into_iter()
            .map(|number| self.link(number))
            .collect()
    }

    /// Returns the settings of a link, even if no node has an address for it.
    #[must_use]
    pub fn link(&self, number: u8) -> Link {
        let path = |key: &str| format!("totem.interface.{number}.{key}");
        // For all of these keys, 0 means the default.
        let set = |key: &str| self.cmap.u32(&path(key)).filter(|&value| value != 0);
        let protocol = self.cmap.text(&path("knet_transport"));
        let priority = self.cmap.u8(&path("knet_link_priority"));
        let pong_count = set("knet_pong_count").unwrap_or(PONG_COUNT_DEFAULT);
        let token = self.totem.timing.token().as_millis();
        let token = u64::try_from(token).unwrap_or(u64::MAX);
        let timer = |key: &str, default: u64| {
            Duration::from_millis(set(key).map_or(default, u64::from).max(1))
        };
        Link {
            number,
            port: u16::try_from(self.port(number.into())).unwrap_or(PORT_DEFAULT),
            protocol: protocol
                .and_then(LinkProtocol::read)
                .unwrap_or(LinkProtocol::Udp),
            priority: priority.filter(|&priority| priority != 0).unwrap_or(1),
            ping_interval: timer("knet_ping_interval", token / (u64::from(pong_count) * 2)),
            ping_timeout: timer("knet_ping_timeout", token / u64::from(pong_count)),
            ping_precision: set("knet_ping_precision").unwrap_or(PING_PRECISION_DEFAULT),
            pong_count: u8::try_from(pong_count).unwrap_or(u8::MAX),
        }
    }

    /// Returns the settings of knet, or `None` if another transport is configured.
    ///
    /// `resolve` must return the addresses of a host name in the resolver's order, or an empty list
    /// if the name doesn't exist.
    ///
    /// # Errors
    ///
    /// Fails if a node has no usable address on a link, or if a link mixes IPv4 and IPv6. The error
    /// lists every such address.
    pub fn knet(
        &self,
        mut resolve: impl FnMut(&str) -> Vec<IpAddr>,
    ) -> Result<Option<Knet>, InvalidConfig> {
        let links = self.links();
        if links.is_empty() {
            return Ok(None);
        }
        let mut report = Report::new(&self.file);
        let mut nodes = BTreeMap::new();
        let mut first_address_by_link: BTreeMap<u8, IpAddr> = BTreeMap::new();
        for node in &self.nodes {
            let Some(id) = node.id.filter(|_| !node.ring_addrs.is_empty()) else {
                continue;
            };
            let mut addresses = Vec::new();
            for number in links.iter().map(|link| link.number) {
                let path = node.path(&format!("ring{number}_addr"));
                let text = node.ring_addrs.get(&number.into());
                let text = text.map_or("", String::as_str);
                let found =
                    address::parse_numeric(text).map_or_else(|| resolve(text), |ip| vec![ip]);
                let Some(address) = self.totem.ip_version.choose(&found) else {
                    let message = format!(
                        "`ring{number}_addr`: \"{text}\" has no address that `ip_version` allows"
                    );
                    report.error("unresolved-address", self.span_of(&path), message);
                    continue;
                };
                let first = *first_address_by_link.entry(number).or_insert(address);
                checks::check_same_family(first, address, self.span_of(&path), &mut report);
                addresses.push(address);
            }
            nodes.insert(id, addresses);
        }
        let diagnostics = report.finish();
        if !diagnostics.is_empty() {
            return Err(InvalidConfig { diagnostics });
        }
        Ok(Some(self.knet_settings(links, nodes)))
    }

    /// Combines the links and the resolved addresses with the settings that apply to all links.
    fn knet_settings(&self, links: Vec<Link>, nodes: BTreeMap<NodeId, Vec<IpAddr>>) -> Knet {
        let set = |key| self.cmap.u32(key).filter(|&value| value != 0);
        let word = |key| self.cmap.text(key);
        let interval = set("totem.knet_pmtud_interval").unwrap_or(PMTUD_INTERVAL_DEFAULT_S);
        let compression = word("totem.knet_compression_model").and_then(CompressionModel::read);
        Knet {
            links,
            nodes,
            mode: self.link_mode(),
            crypto: self.totem.crypto.clone(),
            block_unlisted: self.totem.block_unlisted_ips,
            // libknet rejects an MTU above 65535, and then runs as if none were set.
            mtu: set("totem.knet_mtu").and_then(|mtu| u16::try_from(mtu).ok()),
            pmtud_interval: Duration::from_secs(interval.min(PMTUD_INTERVAL_MAX_S).into()),
            net_mtu: set("totem.netmtu").unwrap_or(NET_MTU_DEFAULT),
            compression: compression.map(|model| Compression {
                model,
                level: self.cmap.i32("totem.knet_compression_level").unwrap_or(0),
                threshold: set("totem.knet_compression_threshold")
                    .unwrap_or(COMPRESSION_THRESHOLD_DEFAULT),
            }),
        }
    }

    pub(crate) fn link_mode(&self) -> LinkMode {
        let mode = self.cmap.text("totem.link_mode");
        mode.and_then(LinkMode::read).unwrap_or(LinkMode::Passive)
    }

    /// Returns the port of a link: `mcastport`, otherwise 5405 plus the link's number.
    pub(crate) fn port(&self, link: u32) -> u32 {
        let written = self.cmap.u16(&format!("totem.interface.{link}.mcastport"));
        let written = written.filter(|&port| port != 0).map(u32::from);
        written.unwrap_or_else(|| u32::from(PORT_DEFAULT).saturating_add(link))
    }
}
