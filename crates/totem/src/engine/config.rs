//! Node configuration, passed at startup and again on reload.

use alloc::vec::Vec;
use core::fmt;

use crate::ring::timing::Timing;
use crate::{NodeId, quorum, wire};

/// Default totempg packet size: a netmtu of 1500 minus twice the MCAST header, as in corosync.
pub const NET_MTU_DEFAULT: usize = 1500 - 2 * wire::MCAST_HEADER_LEN;

/// Valid packet sizes in bytes. The largest still fits in one message of knet when wrapped as an old message during recovery; UDP
/// datagrams end 29 bytes earlier.
pub const NET_MTU_RANGE: core::ops::RangeInclusive<usize> =
    206..=wire::DATAGRAM_MAX - 2 * wire::MCAST_HEADER_LEN;

/// Configuration of a node: itself and the nodelist, and corosync's defaults for what isn't set. [`Engine::new`](crate::Engine::new)
/// and [`Input::Reconfigure`](crate::Input::Reconfigure) refuse invalid values with a [`ConfigError`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
#[expect(
    clippy::struct_field_names,
    reason = "`config_version` is corosync's name"
)]
pub struct Config {
    pub(super) me: NodeId,
    pub(super) nodes: Vec<NodeId>,
    pub(super) timing: Timing,
    pub(super) net_mtu: usize,
    pub(super) config_version: u64,
    pub(super) quorum: Option<quorum::Options>,
    pub(super) reserves: bool,
}

impl Config {
    /// Returns the configuration of node `me`, which must be one of `nodes`, the whole nodelist in order: 1 to 384 different ids above
    /// 0.
    #[must_use]
    pub fn new(me: NodeId, nodes: &[NodeId]) -> Self {
        Self {
            me,
            nodes: nodes.to_vec(),
            timing: Timing::new(nodes.len()),
            net_mtu: NET_MTU_DEFAULT,
            config_version: 0,
            quorum: Some(quorum::Options::new(nodes.iter().map(|node| node.0))),
            reserves: false,
        }
    }

    /// Sets the ring's timers and constants, the same on every node. Default: corosync's for this number of nodes.
    #[must_use]
    pub fn with_timing(mut self, timing: Timing) -> Self {
        self.timing = timing;
        self
    }

    /// Sets the maximum size of a totempg packet, in bytes, within [`NET_MTU_RANGE`]. It can't change while the node runs. Default:
    /// [`NET_MTU_DEFAULT`]. Source: `totem.netmtu`, less the headers.
    #[must_use]
    pub fn with_net_mtu(mut self, bytes: usize) -> Self {
        self.net_mtu = bytes;
        self
    }

    /// Sets the version of the configuration, which the members compare. Default: 0, for none. Source: `totem.config_version`.
    #[must_use]
    pub fn with_config_version(mut self, version: u64) -> Self {
        self.config_version = version;
        self
    }

    /// Sets votequorum's options, or `None` for no provider: every node is then always quorate. This can't change while the node runs.
    /// Default: votequorum with a vote for each node. Source: section `quorum`.
    #[must_use]
    pub fn with_quorum(mut self, options: Option<quorum::Options>) -> Self {
        self.quorum = options;
        self
    }

    /// Declares that the host carries out [`Output::Reserve`](crate::Output::Reserve), so that no ring waits for this node's disk. A
    /// running node keeps its setting. Default: no; the commit token then waits for each [`Output::Store`](crate::Output::Store).
    #[must_use]
    pub fn with_reservation(mut self, reserves: bool) -> Self {
        self.reserves = reserves;
        self
    }

    /// Returns this node's id.
    #[must_use]
    pub fn me(&self) -> NodeId {
        self.me
    }

    /// Returns the nodelist, in order.
    #[must_use]
    pub fn nodes(&self) -> &[NodeId] {
        &self.nodes
    }

    /// Returns the ring's timers and constants.
    #[must_use]
    pub fn timing(&self) -> &Timing {
        &self.timing
    }

    /// Returns the maximum size of a totempg packet, in bytes.
    #[must_use]
    pub fn net_mtu(&self) -> usize {
        self.net_mtu
    }

    /// Returns the version of the configuration, 0 for none.
    #[must_use]
    pub fn config_version(&self) -> u64 {
        self.config_version
    }

    /// Returns votequorum's options, or `None` without a provider.
    #[must_use]
    pub fn quorum(&self) -> Option<&quorum::Options> {
        self.quorum.as_ref()
    }
}

/// Error for an invalid [`Config`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ConfigError {
    /// The node is not in its own nodelist.
    NotListed(NodeId),
    /// The nodelist contains a duplicate node, node 0, or more than 384 nodes.
    Nodes,
    /// `net_mtu` is outside [`NET_MTU_RANGE`].
    NetMtu(usize),
    /// votequorum rejected its options.
    Quorum(quorum::Refusal),
    /// This corosync.conf key cannot change at runtime, and the new value differs.
    Fixed(&'static str),
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotListed(node) => write!(f, "node {node} is not in the nodelist"),
            Self::Nodes => write!(
                f,
                "the nodelist must have 1 to {} nodes with unique ids above 0",
                wire::NODES_MAX
            ),
            Self::NetMtu(net_mtu) => {
                let (min, max) = (NET_MTU_RANGE.start(), NET_MTU_RANGE.end());
                write!(f, "net_mtu is {net_mtu}: it must be {min} to {max}")
            }
            Self::Quorum(refusal) => refusal.fmt(f),
            Self::Fixed(key) => write!(f, "{key} cannot change while the node runs"),
        }
    }
}

impl core::error::Error for ConfigError {}

impl Config {
    pub(super) fn check(&self) -> Result<(), ConfigError> {
        self.check_nodes()?;
        if !NET_MTU_RANGE.contains(&self.net_mtu) {
            return Err(ConfigError::NetMtu(self.net_mtu));
        }
        Ok(())
    }

    pub(super) fn check_nodes(&self) -> Result<(), ConfigError> {
        let Self { me, nodes, .. } = self;
        let mut sorted = nodes.clone();
        sorted.sort_unstable();
        sorted.dedup();
        if sorted.len() != nodes.len()
            || nodes.len() > wire::NODES_MAX
            || sorted.first().is_none_or(|node| node.0 == 0)
        {
            return Err(ConfigError::Nodes);
        }
        if !nodes.contains(me) {
            return Err(ConfigError::NotListed(*me));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn net_mtu_out_of_range_is_refused() {
        let ids = [NodeId(1)];
        let check = |net_mtu| Config::new(ids[0], &ids).with_net_mtu(net_mtu).check();
        for net_mtu in [
            NET_MTU_DEFAULT,
            *NET_MTU_RANGE.start(),
            *NET_MTU_RANGE.end(),
        ] {
            assert_eq!(check(net_mtu), Ok(()));
        }
        for net_mtu in [
            0,
            *NET_MTU_RANGE.start() - 1,
            *NET_MTU_RANGE.end() + 1,
            usize::MAX,
        ] {
            assert_eq!(check(net_mtu), Err(ConfigError::NetMtu(net_mtu)));
        }
    }
}
