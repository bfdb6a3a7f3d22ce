//! The typed settings of the section `totem`: the transport, the encryption, and the timeouts of
//! the ring.
//!
//! This module reads the timing keys as they are written. `ringwright_totem` derives the effective
//! timeouts from them and from the number of nodes.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ringwright_totem::ring::FailureDetection;
use ringwright_totem::ring::keys::{Field, TIMING_KEYS};
use ringwright_totem::ring::timing::{Timing, TimingKeys};

use crate::{Cmap, CorosyncVersion, Crypto};

/// The highest link number of knet.
pub(crate) const LINK_MAX: u32 = 7;

/// The transport: `totem.transport`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Transport {
    /// Unicast to every node of the nodelist.
    Udpu,
    /// Multicast or broadcast.
    Udp,
    /// knet, with encryption and fragmentation, over up to eight links; corosync's default.
    #[default]
    Knet,
}

impl Transport {
    /// Returns the name used in corosync.conf.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Udpu => "udpu",
            Self::Udp => "udp",
            Self::Knet => "knet",
        }
    }

    /// Returns the first corosync version with this transport. Errors specific to knet do not apply
    /// to older versions.
    pub(crate) fn since(self) -> CorosyncVersion {
        match self {
            Self::Udpu | Self::Udp => CorosyncVersion::FIRST,
            Self::Knet => CorosyncVersion::KNET,
        }
    }
}

impl fmt::Display for Transport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// Address family to which names are resolved: `totem.ip_version`. Default `ipv6-4`, for udp
/// `ipv4`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IpVersion {
    /// IPv4 only.
    V4,
    /// IPv6 only.
    V6,
    /// IPv6 if available, otherwise IPv4.
    V6Then4,
    /// IPv4 if available, otherwise IPv6.
    V4Then6,
}

/// The section `totem`. Source: corosync.conf(5), with the defaults of corosync 3.1.7.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Totem {
    /// The transport.
    pub transport: Transport,
    /// `cluster_name`.
    pub cluster_name: Option<String>,
    /// `config_version`, default 0: determines which file is newer when nodes join.
    pub config_version: u64,
    /// Address family to which names are resolved.
    pub ip_version: IpVersion,
    /// `netmtu` of udpu and udp, default 1500: maximum packet size in bytes, including IP and UDP
    /// headers.
    pub netmtu: u32,
    /// `block_unlisted_ips`, default yes: drop datagrams from senders outside the nodelist.
    pub block_unlisted_ips: bool,
    /// `clear_node_high_bit`, default no: clear the highest bit of generated ids.
    pub clear_node_high_bit: bool,
    /// Encryption settings; `None` for plain traffic.
    pub crypto: Option<Crypto>,
    /// Link 0: `totem.interface` without `linknumber`, or with 0.
    pub interface: Interface,
    /// The timing keys as configured.
    pub timing_keys: TimingKeys,
    /// The effective timing for this number of nodes; the defaults if the keys are invalid.
    pub timing: Timing,
}

/// The section `totem.interface` of link 0.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Interface {
    /// `bindnetaddr` as configured. Has no effect, since the nodelist's address takes precedence.
    pub bindnetaddr: Option<String>,
    /// The multicast group for udp: `mcastaddr`, or derived from the cluster name as in corosync.
    /// `None` with `broadcast`, or if neither is set.
    pub mcastaddr: Option<IpAddr>,
    /// `mcastport`, default 5405: the port used by all nodes.
    pub mcastport: u16,
    /// `ttl` of multicast datagrams, default 1.
    pub ttl: u8,
    /// `broadcast: yes`: udp sends to 255.255.255.255 instead of a group. Ignored by udpu.
    pub broadcast: bool,
}

impl Totem {
    /// Reads the section. `nodes` is the size of the nodelist, on which the token timeout depends.
    pub(crate) fn read(cmap: &Cmap, nodes: usize) -> Self {
        let text = |key: &str| cmap.text(&format!("totem.{key}"));
        let transport = match text("transport") {
            Some("udpu") => Transport::Udpu,
            Some("udp") => Transport::Udp,
            _ => Transport::Knet,
        };
        let ip_version = match text("ip_version") {
            Some("ipv4") => IpVersion::V4,
            Some("ipv6") => IpVersion::V6,
            Some("ipv4-6") => IpVersion::V4Then6,
            None if transport == Transport::Udp => IpVersion::V4,
            _ => IpVersion::V6Then4,
        };
        let timing_keys = timing_keys(cmap);
        Self {
            transport,
            cluster_name: text("cluster_name").map(Into::into),
            config_version: cmap.u64("totem.config_version").unwrap_or(0),
            ip_version,
            netmtu: cmap
                .u32("totem.netmtu")
                .filter(|&mtu| mtu != 0)
                .unwrap_or(1500),
            block_unlisted_ips: text("block_unlisted_ips") != Some("no"),
            clear_node_high_bit: text("clear_node_high_bit") == Some("yes"),
            crypto: Crypto::read(cmap),
            interface: Interface::read(cmap, ip_version),
            timing: Timing::resolve(&timing_keys, nodes).unwrap_or_else(|_| Timing::new(nodes)),
            timing_keys,
        }
    }
}

/// Reads the timing keys as they are written, without applying defaults.
fn timing_keys(cmap: &Cmap) -> TimingKeys {
    let choice = cmap.text("totem.failure_detection");
    let mut keys = TimingKeys {
        failure_detection: choice
            .and_then(FailureDetection::from_word)
            .unwrap_or_default(),
        ..TimingKeys::default()
    };
    for key in TIMING_KEYS {
        let path = format!("totem.{}", key.name);
        match key.field {
            Field::Number(field) => *field(&mut keys) = cmap.u32(&path),
            Field::Flag(field) => *field(&mut keys) = cmap.text(&path).map(|word| word == "yes"),
        }
    }
    keys
}

impl Interface {
    fn read(cmap: &Cmap, ip_version: IpVersion) -> Self {
        let text = |key: &str| cmap.text(&format!("totem.interface.0.{key}"));
        let broadcast = text("broadcast") == Some("yes");
        let mcastaddr = match (text("mcastaddr"), cmap.text("totem.cluster_name")) {
            _ if broadcast => None,
            (Some(address), _) => address.parse().ok(),
            (None, Some(cluster)) => Some(default_multicast_group(
                cluster,
                ip_version == IpVersion::V6,
            )),
            (None, None) => None,
        };
        Self {
            bindnetaddr: text("bindnetaddr").map(Into::into),
            mcastaddr,
            mcastport: cmap
                .u16("totem.interface.0.mcastport")
                .filter(|&port| port != 0)
                .unwrap_or(5405),
            ttl: cmap.u8("totem.interface.0.ttl").unwrap_or(1),
            broadcast,
        }
    }
}

/// Derives the default multicast group, 239.192.x.y or `ff15::x`, from a 16-bit hash of the cluster
/// name.
fn default_multicast_group(cluster: &str, v6: bool) -> IpAddr {
    // C's char is signed on the platform where corosync was observed.
    let hash = cluster.bytes().fold(0i32, |hash, byte| {
        hash.wrapping_shl(1)
            .wrapping_add(i32::from(byte.cast_signed()))
    });
    let [low, high, ..] = hash.to_le_bytes();
    let id = u16::from_le_bytes([low, high]);
    if v6 {
        Ipv6Addr::new(0xff15, 0, 0, 0, 0, 0, 0, id).into()
    } else {
        let low = u8::try_from(id % 255).expect("a remainder of 255");
        Ipv4Addr::new(239, 192, high, low).into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn multicast_group_follows_from_the_cluster_name() {
        let groups = [
            ("ab", "239.192.1.37"),
            ("lbcluster", "239.192.209.6"),
            ("h\u{ff}per", "239.192.10.46"),
        ];
        for (cluster, group) in groups {
            assert_eq!(default_multicast_group(cluster, false).to_string(), group);
        }
        assert_eq!(
            default_multicast_group("lbcluster", true).to_string(),
            "ff15::d134"
        );
        assert_eq!(
            default_multicast_group("h\u{ff}per", true).to_string(),
            "ff15::a24"
        );
    }
}
