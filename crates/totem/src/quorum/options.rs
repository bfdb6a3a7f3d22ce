//! The quorum options of corosync.conf, as plain data. The crate `ringwright-conf` fills them in,
//! and the module `rules` checks them.

use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use crate::NodeId;

/// The `quorum` and `nodelist` keys that votequorum reads, parsed but not yet validated.
///
/// Switches are `u8` as in corosync.conf: 0 is off, anything else on. Source: votequorum(5).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Options {
    /// `nodelist.node`: ids with their `quorum_votes` (1 when the key is absent). Empty without a
    /// nodelist.
    pub nodes: Vec<(NodeId, u32)>,
    /// `quorum.expected_votes`; 0 if not set. Overrides the sum of the nodelist's votes.
    pub expected_votes: u32,
    /// `quorum.votes`, default 1; read only when this node is not in the nodelist.
    pub votes: Option<u32>,
    /// `quorum.two_node`: with two nodes or fewer, one vote is enough.
    pub two_node: u8,
    /// Condition under which `two_node` applies.
    pub two_node_semantics: TwoNode,
    /// `quorum.wait_for_all`; defaults to the value of `two_node`.
    pub wait_for_all: Option<u8>,
    /// `quorum.auto_tie_breaker`: with exactly half of the votes, the partition with the tie
    /// breaker node is quorate.
    pub auto_tie_breaker: u8,
    /// `quorum.auto_tie_breaker_node`: `lowest` (the default), `highest`, or ids separated by
    /// spaces.
    pub auto_tie_breaker_node: Option<String>,
    /// `quorum.last_man_standing`: expected votes shrink after each window in a quorate partition.
    pub last_man_standing: u8,
    /// `quorum.last_man_standing_window`, milliseconds, default 10000.
    pub last_man_standing_window: Option<u32>,
    /// `quorum.device`, if its `model` is a non-empty string.
    pub device: Option<DeviceOptions>,
    /// True if the node only counts by these options: it adopts no expected votes from a peer,
    /// which may have an older nodelist, and a reconfiguration replaces all options. corosync has
    /// no such option. Embedded nodes set it, as they agree on their nodelist themselves.
    #[cfg_attr(feature = "snapshot", serde(default))]
    pub counts_own_list: bool,
    /// The listed nodes that vote, but never run a resource. corosync has no such option.
    #[cfg_attr(feature = "snapshot", serde(default))]
    pub witnesses: Vec<NodeId>,
}

impl Options {
    /// Returns the defaults for a nodelist with these ids and one vote each.
    #[must_use]
    pub fn new<I: IntoIterator<Item = u32>>(ids: I) -> Self {
        Self {
            nodes: ids.into_iter().map(|id| (NodeId(id), 1)).collect(),
            ..Self::default()
        }
    }
}

/// The `quorum.device` section.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct DeviceOptions {
    /// `votes`; defaults to the number of nodes minus one.
    pub votes: Option<u32>,
    /// `timeout`: maximum time between two polls in milliseconds, default 10000.
    pub timeout: Option<u32>,
    /// `sync_timeout`: maximum time until the first poll after a ring change in milliseconds,
    /// default 30000.
    pub sync_timeout: Option<u32>,
    /// `net.algorithm`, default `ffsplit`.
    #[cfg_attr(feature = "snapshot", serde(default))]
    pub algorithm: Algorithm,
}

/// How the server of a quorum device chooses a side. Source: corosync-qdevice(8).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Algorithm {
    /// `ffsplit`: the vote goes to one side with at least half of the nodes.
    #[default]
    Ffsplit,
    /// `lms`: the vote goes to the largest side, even if that side is a single node.
    Lms,
    /// `2nodelms`, `test`, or another model than `net`.
    Other,
}

impl DeviceOptions {
    /// Returns the configured votes; corosync uses 4294967295 for automatic.
    pub(super) fn votes(self) -> Option<u32> {
        self.votes.filter(|votes| *votes != u32::MAX)
    }

    pub(super) fn timeout(self) -> Duration {
        millis(self.timeout.unwrap_or(10_000))
    }

    /// Returns `sync_timeout`, or its default.
    #[must_use]
    pub fn sync_timeout(self) -> Duration {
        millis(self.sync_timeout.unwrap_or(30_000))
    }
}

/// Condition under which `two_node: 1` makes one vote enough.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum TwoNode {
    /// As documented in votequorum(5): only in a cluster of exactly two nodes, that is a nodelist
    /// of two, or no nodelist and `expected_votes: 2`, and no third node seen that a reload hasn't
    /// removed since. Otherwise `two_node` is disabled.
    ///
    /// The `wait_for_all` that `two_node` implies is then dropped too, if three or more nodes are
    /// listed and only a majority of their votes can be quorate. It stays on with
    /// `last_man_standing`, `auto_tie_breaker` or lowered `expected_votes`.
    #[default]
    Strict,
    /// As implemented in corosync 3.1.7: in any partition of at most two nodes. A cluster of three
    /// can split into two or three quorate partitions. For replays and comparison.
    Corosync,
}

pub(super) fn millis(ms: u32) -> Duration {
    Duration::from_millis(u64::from(ms))
}
