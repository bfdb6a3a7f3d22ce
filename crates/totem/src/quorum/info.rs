//! Read access to votequorum's state, in the shapes that corosync's clients expect:
//! `votequorum_getinfo`, and the `runtime.votequorum` keys of cmap.

use super::node::{NodeState, flag};
use super::{DEVICE, Votequorum};
use crate::NodeId;
use crate::wire::service::votequorum::DeviceName;

/// Flags of [`Info`], as returned by `votequorum_getinfo`.
#[doc(hidden)]
pub mod info_flag {
    /// `two_node` is on. This and the flags up to [`AUTO_TIE_BREAKER`] describe the node that
    /// answers.
    pub const TWO_NODE: u32 = 1;
    /// The partition is quorate.
    pub const QUORATE: u32 = 2;
    /// `wait_for_all` is on.
    pub const WAIT_FOR_ALL: u32 = 4;
    /// `last_man_standing` is on.
    pub const LAST_MAN_STANDING: u32 = 8;
    /// `auto_tie_breaker` is on.
    pub const AUTO_TIE_BREAKER: u32 = 16;
    /// A quorum device is registered. This and the following flags describe the node asked about.
    pub const DEVICE_REGISTERED: u32 = 64;
    /// The quorum device polls in time.
    pub const DEVICE_ALIVE: u32 = 128;
    /// The quorum device casts its vote.
    pub const DEVICE_CAST_VOTE: u32 = 256;
    /// The quorum device's vote alone is enough.
    pub const DEVICE_MASTER_WINS: u32 = 512;
}

/// A node as seen by the answering node, as returned by `votequorum_getinfo` and printed by
/// `corosync-quorumtool -s`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Info {
    /// The node asked about.
    pub node: NodeId,
    /// The node's state.
    pub state: NodeState,
    /// The node's votes.
    pub votes: u32,
    /// The node's expected votes.
    pub expected: u32,
    /// The highest expected votes of all members.
    pub highest: u32,
    /// The members' votes, plus the device's if this node's device casts them.
    pub total: u32,
    /// The votes needed.
    pub quorum: u32,
    /// Bits of [`info_flag`].
    pub flags: u32,
    /// The quorum device's votes, whether or not they are cast.
    pub device_votes: u32,
    /// The quorum device's name; empty if there is none.
    pub device_name: DeviceName,
}

/// The state that corosync shows as `runtime.votequorum.*` in cmap. `None` means that the key does
/// not exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Runtime {
    /// `two_node`: the effective value of the option.
    pub two_node: u8,
    /// `ev_barrier`: the expected votes that were last configured or set.
    pub ev_barrier: u32,
    /// `wait_for_all_status`: true while waiting for all nodes. Absent if this node has never
    /// waited.
    pub wait_for_all_status: Option<bool>,
    /// `lowest_node_id` and `highest_node_id` of the last membership with a majority.
    pub lowest_and_highest: Option<(NodeId, NodeId)>,
    /// `atb_type`, if a tie breaker is on.
    pub tie_breaker: Option<u32>,
    /// `qdevice_can_operate`, with a quorum device configured.
    pub device_can_operate: Option<bool>,
    /// `qdevice_master_wins`, after a master-wins call.
    pub device_master_wins: Option<bool>,
}

impl Votequorum {
    /// Returns the state of `node` (0 for this node), or `None` if the node is unknown.
    pub fn info(&self, node: NodeId) -> Option<Info> {
        let node = if node == DEVICE { self.me } else { node };
        let record = self.nodes.get(&node)?;
        let mut tally = self.member_tally();
        if record.has(flag::DEVICE_CAST_VOTE) {
            tally.votes = tally.votes.wrapping_add(self.device.votes);
        }
        Some(Info {
            node,
            state: record.state,
            votes: record.votes,
            expected: record.expected,
            highest: tally.highest,
            total: tally.votes,
            quorum: u32::from(self.quorum),
            // The device flags have the same order, shifted by two bits.
            flags: self.own_info_flags() | (record.flags & flag::DEVICE) << 2,
            device_votes: self.device.votes,
            device_name: self.device.name.clone(),
        })
    }

    /// Returns true if quorum needs more than half of the given votes, both now and after any loss
    /// of nodes. The configuration alone doesn't show this: an operator or another node's file may
    /// have changed the votes, and some options outlast a reload.
    #[must_use]
    pub fn needs_majority_of(&self, votes: &[(NodeId, u32)]) -> bool {
        let all: u64 = votes.iter().map(|(_, votes)| u64::from(*votes)).sum();
        let is_listed = |(id, votes): &(NodeId, u32)| {
            self.nodes.get(id).is_none_or(|node| node.votes <= *votes)
        };
        let may_sink = self.settings.last_man_standing;
        u64::from(u32::from(self.quorum)) * 2 > all && !may_sink && votes.iter().all(is_listed)
    }

    fn own_info_flags(&self) -> u32 {
        let settings = &self.settings;
        [
            (settings.two_node != 0, info_flag::TWO_NODE),
            (self.quorate, info_flag::QUORATE),
            (settings.wait_for_all != 0, info_flag::WAIT_FOR_ALL),
            (settings.last_man_standing, info_flag::LAST_MAN_STANDING),
            (settings.tie_breaker.is_on(), info_flag::AUTO_TIE_BREAKER),
        ]
        .iter()
        .fold(
            0,
            |flags, (on, flag)| if *on { flags | flag } else { flags },
        )
    }

    /// Returns the state that corosync shows in cmap.
    pub fn runtime(&self) -> Runtime {
        let settings = &self.settings;
        Runtime {
            two_node: settings.two_node,
            ev_barrier: self.barrier,
            wait_for_all_status: self.waiting,
            lowest_and_highest: self.extremes,
            tie_breaker: settings
                .tie_breaker
                .is_on()
                .then(|| settings.tie_breaker.code()),
            device_can_operate: self.device.configured.then_some(self.device.can_operate),
            device_master_wins: self.device.master_wins,
        }
    }

    /// Returns the nodes whose votes currently count, ascending by id.
    pub fn voters(&self) -> impl Iterator<Item = NodeId> {
        self.members().map(|(id, _)| id)
    }

    /// Returns all known nodes with their state, ascending by id.
    pub fn nodes(&self) -> impl Iterator<Item = (NodeId, NodeState)> {
        self.nodes.iter().map(|(id, node)| (*id, node.state))
    }
}

const _: () = assert!(flag::DEVICE_REGISTERED << 2 == info_flag::DEVICE_REGISTERED);
const _: () = assert!(flag::DEVICE_MASTER_WINS << 2 == info_flag::DEVICE_MASTER_WINS);
