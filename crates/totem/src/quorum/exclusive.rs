//! Which quorate rings are *exclusive*: no ring of other nodes can have such a quorum at the same
//! time. A lease only rests on an exclusive quorum.
//!
//! votequorum has to vote as corosync does, so it may find two sides of a split quorate.
//! [`Exclusivity`] is computed from the configuration alone, and therefore doesn't depend on what a
//! node has adopted from its peers, or on what an operator has set by hand. The search in
//! `sims/model` checks it against votequorum; `docs/internals/quorum.md` has the results.

use alloc::vec::Vec;
use core::cmp::Ordering;
use core::fmt;
use core::time::Duration;

use super::options::{Algorithm, DeviceOptions, Options};
use super::rules::Settings;
use super::tally::majority;
use super::tie_breaker::{TieBreaker, lowest_and_highest};
use crate::NodeId;

/// What a cluster's quorum options guarantee. The default has no nodes, so no ring is exclusive.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct Exclusivity {
    /// The listed nodes with their votes.
    pub votes: Vec<(NodeId, u32)>,
    /// The node that makes a ring with exactly half of the votes exclusive.
    pub tie_breaker: Option<NodeId>,
    /// The times of the quorum device, if the configuration has a device.
    pub device: Option<DeviceTimes>,
    /// Why votequorum may find two sides quorate for good; `None` if it can't.
    pub split: Option<Split>,
    /// See [`Options::witnesses`].
    #[cfg_attr(feature = "snapshot", serde(default))]
    pub witnesses: Vec<NodeId>,
    /// True if the members agree on each change of the nodelist, and only remove a node once its
    /// leases have ended; see [`Options::counts_own_list`].
    #[cfg_attr(feature = "snapshot", serde(default))]
    pub has_agreed_list: bool,
}

/// How late the vote of corosync-qdevice may be. Source: corosync-qdevice and -qnetd 3.0.3.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub struct DeviceTimes {
    /// The time between two polls.
    pub poll_interval: Duration,
    /// How long after another node has fallen silent the vote for the new ring may arrive.
    pub delay: Duration,
    /// How long the device may go on voting for this node after its server has chosen another side,
    /// if its polls are on time. `None` if there is no such bound, so that the vote makes no ring
    /// exclusive.
    pub overlap: Option<Duration>,
}

/// What makes a quorate ring exclusive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Basis {
    /// The ring has more than half of the listed votes, or half of them with the tie breaker. It
    /// shares a member with every other exclusive ring.
    Members,
    /// The ring has exactly half of the listed votes. It is exclusive while the quorum device votes
    /// for it, and the other half can no longer count an earlier vote.
    Device,
}

/// The option with which two sides of a split can both be quorate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub enum Split {
    /// There is no quorum provider, so every ring is quorate.
    NoProvider,
    /// `two_node` makes one vote enough.
    TwoNode,
    /// `expected_votes` is so low that less than a majority of the listed votes is enough.
    ExpectedVotes,
    /// The votes needed for quorum don't fit into corosync's eight bits.
    TooManyVotes,
    /// `last_man_standing` lowers the expected votes on one side, unknown to the other side.
    LastManStanding,
    /// `auto_tie_breaker` with an odd sum of votes lets the smaller side win beside the larger
    /// side.
    OddTieBreaker,
    /// The tie breaker depends on earlier rings, so two halves can each believe that they have it.
    MovingTieBreaker,
    /// The quorum device may vote for two sides, as every algorithm but `ffsplit` does.
    Device,
}

impl Split {
    /// Returns the key of corosync.conf that causes the split.
    #[must_use]
    pub fn key(self) -> &'static str {
        match self {
            Self::NoProvider => "quorum.provider",
            Self::TwoNode => "quorum.two_node",
            Self::ExpectedVotes => "quorum.expected_votes",
            Self::TooManyVotes => "nodelist",
            Self::LastManStanding => "quorum.last_man_standing",
            Self::OddTieBreaker | Self::MovingTieBreaker => "quorum.auto_tie_breaker",
            Self::Device => "quorum.device.model",
        }
    }
}

/// Prints a sentence without its full stop.
impl fmt::Display for Split {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let cause = match self {
            Self::NoProvider => "without a quorum provider",
            Self::TwoNode => "with `two_node`",
            Self::ExpectedVotes => "with so few `expected_votes`",
            Self::TooManyVotes => "with 510 votes or more",
            Self::LastManStanding => "with `last_man_standing`",
            Self::OddTieBreaker => "with a tie breaker and an odd sum of votes",
            Self::MovingTieBreaker => "with a tie breaker that isn't one fixed node",
            Self::Device => "with a quorum device other than `ffsplit` with one vote",
        };
        write!(f, "{cause}, both sides of a split can be quorate")
    }
}

impl Exclusivity {
    /// Describes a cluster of these nodes that has no quorum provider.
    #[must_use]
    pub fn without_provider(nodes: impl IntoIterator<Item = NodeId>) -> Self {
        let votes: Vec<_> = nodes.into_iter().map(|node| (node, 1)).collect();
        Self {
            split: (votes.len() > 1).then_some(Split::NoProvider),
            votes,
            ..Self::default()
        }
    }

    /// Returns what makes a ring of these members exclusive, provided that it is quorate. Returns
    /// `None` if nothing does.
    #[must_use]
    pub fn basis(&self, members: &[NodeId]) -> Option<Basis> {
        let has_tie_breaker = self.tie_breaker.is_some_and(|node| members.contains(&node));
        match self.compare_with_half(members) {
            Ordering::Greater => Some(Basis::Members),
            Ordering::Equal if has_tie_breaker => Some(Basis::Members),
            Ordering::Equal => self.device?.overlap.map(|_| Basis::Device),
            Ordering::Less => None,
        }
    }

    /// Returns true if these nodes have more than half of the listed votes.
    #[must_use]
    pub fn has_majority(&self, nodes: &[NodeId]) -> bool {
        self.compare_with_half(nodes).is_gt()
    }

    fn compare_with_half(&self, nodes: &[NodeId]) -> Ordering {
        let present = self.votes.iter().filter(|(node, _)| nodes.contains(node));
        (sum(present) * 2).cmp(&sum(&self.votes))
    }

    /// Returns true if at most one side is quorate at any time, and no quorum device takes part.
    #[must_use]
    pub fn is_plain(&self) -> bool {
        self.split.is_none() && self.device.is_none()
    }

    /// Returns true if no ring of other nodes can be quorate beside a ring with more than half of
    /// the listed votes.
    #[must_use]
    pub fn majority_excludes_others(&self) -> bool {
        // A moving tie breaker only confuses two exact halves.
        self.is_plain() || self.split == Some(Split::MovingTieBreaker)
    }
}

impl Options {
    /// Returns what these options guarantee, provided that all nodes have the same options.
    #[must_use]
    pub fn exclusivity(&self) -> Exclusivity {
        let settings = Settings::in_force(self);
        let extremes = lowest_and_highest(self.nodes.iter().map(|(node, _)| *node));
        let votes_of = |id: NodeId| sum(self.nodes.iter().filter(|(node, _)| *node == id));
        // A tie breaker of `lowest` or `highest` is chosen among the members of the last majority.
        // So the tie breaker moves to another node if a majority can form without it.
        let extreme = |node| (Some(node), votes_of(node) * 2 < sum(&self.nodes));
        let (tie_breaker, moves) = match (&settings.tie_breaker, extremes) {
            (TieBreaker::Lowest, Some((lowest, _))) => extreme(lowest),
            (TieBreaker::Highest, Some((_, highest))) => extreme(highest),
            (TieBreaker::List(list), _) => {
                let is_listed = |id: &NodeId| self.nodes.iter().any(|(node, _)| node == id);
                let mut listed = list.iter().copied().filter(is_listed);
                let first = listed.next();
                (first, listed.any(|node| Some(node) != first))
            }
            _ => (None, false),
        };
        let device = self.device.map(|device| {
            let times = device.times();
            let overlap = times.overlap.filter(|_| self.is_bounded(device, &settings));
            DeviceTimes { overlap, ..times }
        });
        let split = self.split(&settings, tie_breaker.is_some());
        Exclusivity {
            votes: self.nodes.clone(),
            tie_breaker,
            device,
            split: split.or(moves.then_some(Split::MovingTieBreaker)),
            witnesses: self.witnesses.clone(),
            has_agreed_list: self.counts_own_list,
        }
    }

    /// Returns why a ring with less than half of the listed votes, or both halves, may be quorate.
    fn split(&self, settings: &Settings, has_tie_breaker: bool) -> Option<Split> {
        let (count, listed) = (self.nodes.len(), sum(&self.nodes));
        let device_votes = self.device.map_or(0, |device| self.device_votes(device));
        let expected = u64::from(self.expected_votes);
        // A node expects no fewer votes than it has configured, but may not have seen any more.
        let least = if expected == 0 { listed } else { expected };
        let most = u32::try_from(least.max(listed + device_votes)).unwrap_or(u32::MAX - 2);
        let is_ffsplit = |device: DeviceOptions| {
            device.algorithm == Algorithm::Ffsplit && self.has_single_votes(device)
        };
        let causes = [
            (settings.two_node != 0, Split::TwoNode),
            (majority(most) > u32::from(u8::MAX), Split::TooManyVotes),
            // A tie is half of the expected votes, so a tie breaker needs them exact.
            (
                (least / 2 + 1) * 2 <= listed || has_tie_breaker && least < listed,
                Split::ExpectedVotes,
            ),
            (
                self.device.is_some_and(|device| !is_ffsplit(device)),
                Split::Device,
            ),
            // The window may end while a new ring's votes are still being counted. Then even one
            // node of three takes itself for the whole cluster.
            (
                settings.last_man_standing && (count > 2 || has_tie_breaker),
                Split::LastManStanding,
            ),
            (has_tie_breaker && listed % 2 == 1, Split::OddTieBreaker),
        ];
        let first = causes.into_iter().find(|(applies, _)| *applies);
        // A single node has no other side.
        first.map(|(_, split)| split).filter(|_| count > 1)
    }

    /// Returns true if the device's vote outlasts its server's decision only for a limited time.
    fn is_bounded(&self, device: DeviceOptions, settings: &Settings) -> bool {
        let is_bounded = match device.algorithm {
            Algorithm::Ffsplit => true,
            // This server never takes a vote back, so it may add a second side. Among two nodes,
            // it only does so for a node that has lost its vote in between. With `wait_for_all`,
            // the device keeps voting when it has lost its server.
            Algorithm::Lms => self.nodes.len() == 2 && settings.wait_for_all == 0,
            Algorithm::Other => false,
        };
        is_bounded && self.has_single_votes(device)
    }

    /// Returns true if the device and each node have one vote.
    fn has_single_votes(&self, device: DeviceOptions) -> bool {
        self.device_votes(device) == 1 && self.nodes.iter().all(|(_, votes)| *votes == 1)
    }

    fn device_votes(&self, device: DeviceOptions) -> u64 {
        let automatic = sum(&self.nodes).saturating_sub(1);
        device.votes().map_or(automatic, u64::from)
    }
}

impl DeviceOptions {
    /// Returns how late the votes of corosync-qdevice 3.0.3 may be.
    fn times(self) -> DeviceTimes {
        let poll_interval = (self.timeout() / 2).max(Duration::from_millis(1));
        let heartbeat = self.timeout() * 4 / 5;
        let heartbeat = heartbeat.clamp(Duration::from_secs(1), Duration::from_mins(2));
        let polls_per_heartbeat = heartbeat.as_micros().div_ceil(poll_interval.as_micros());
        let polls_per_heartbeat = u32::try_from(polls_per_heartbeat).unwrap_or(u32::MAX);
        DeviceTimes {
            poll_interval,
            // The device of a paused node only blocks at its next poll. The server drops that
            // device 1.5 heartbeats later, and `lms` looks again after a quarter of a heartbeat.
            delay: poll_interval + heartbeat * 7 / 4,
            // A restarted server votes at once, while a device that can't reach it only gives up
            // at its second heartbeat. A pause between two polls may delay the first heartbeat
            // until the next poll, and nobody would notice.
            overlap: Some(heartbeat + poll_interval * polls_per_heartbeat),
        }
    }
}

fn sum<'a>(nodes: impl IntoIterator<Item = &'a (NodeId, u32)>) -> u64 {
    nodes.into_iter().map(|(_, votes)| u64::from(*votes)).sum()
}
