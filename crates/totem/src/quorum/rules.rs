//! Evaluates the options in order: conflicts, overridden options, and the resulting votes and
//! expected votes.
//!
//! Source: the configuration checks of corosync 3.1.7's votequorum, rules 1 to 18. Numbers in
//! comments are those of [`Refusal::rule`]. Rules 9 and 14 are about `allow_downscale` and
//! `expected_votes_tracking`.

use alloc::vec::Vec;
use core::time::Duration;

use super::conflict::{Notice, Refusal};
use super::device::Device;
use super::options::{Options, TwoNode, millis};
use super::tally::{majority, truncate_threshold};
use super::tie_breaker::TieBreaker;
use crate::NodeId;

/// The effective options.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Settings {
    /// The value of `two_node`, or 0 if another option has switched it off.
    pub(super) two_node: u8,
    /// The condition under which `two_node` applies.
    pub(super) two_node_semantics: TwoNode,
    /// Not 0 if quorum first needs all nodes at once.
    pub(super) wait_for_all: u8,
    /// True if `wait_for_all` is not set and follows `two_node`.
    pub(super) wait_for_all_auto: bool,
    /// True if the expected votes shrink to the remaining nodes after a while.
    pub(super) last_man_standing: bool,
    /// How long the membership has to stay unchanged before `last_man_standing` acts.
    pub(super) last_man_standing_window: Duration,
    /// See [`Options::counts_own_list`].
    #[cfg_attr(feature = "snapshot", serde(default))]
    pub(super) counts_own_list: bool,
    /// The node that decides an even split, if any.
    pub(super) tie_breaker: TieBreaker,
    /// The value of `tie_breaker` at startup, which is restored before a reload is evaluated.
    tie_breaker_initial: TieBreaker,
}

impl Settings {
    /// Reads the options that cannot change at runtime (rule 3).
    pub(super) fn at_start(options: &Options, notices: &mut Vec<Notice>) -> Self {
        let tie_breaker = match (options.auto_tie_breaker, &options.auto_tie_breaker_node) {
            (0, None) => TieBreaker::Off,
            (0, Some(_)) => {
                notices.push(Notice::TieBreakerNodeUnused);
                TieBreaker::Off
            }
            (_, None) => TieBreaker::Lowest,
            (_, Some(text)) => TieBreaker::parse(text).unwrap_or_else(|| {
                notices.push(Notice::TieBreakerNodeUnreadable);
                TieBreaker::Off
            }),
        };
        Self {
            two_node: 0,
            two_node_semantics: options.two_node_semantics,
            wait_for_all: options.wait_for_all.unwrap_or(0),
            wait_for_all_auto: options.wait_for_all.is_none(),
            last_man_standing: options.last_man_standing != 0,
            last_man_standing_window: millis(options.last_man_standing_window.unwrap_or(10_000)),
            counts_own_list: options.counts_own_list,
            tie_breaker_initial: tie_breaker.clone(),
            tie_breaker,
        }
    }

    /// Returns the settings with which a listed node would run, whether or not options conflict.
    pub(super) fn in_force(options: &Options) -> Self {
        let notices = &mut Vec::new();
        let mut settings = Self::at_start(options, notices);
        let mut evaluation = Evaluation {
            me: options.nodes.first().map_or(NodeId(0), |(node, _)| *node),
            options,
            settings: &mut settings,
            device: &mut Device::new(),
            registered: false,
            notices,
        };
        evaluation.read(&mut |_| {});
        settings
    }
}

/// Votes from a nodelist that contains this node.
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct Nodelist {
    /// This node's votes.
    own: u32,
    /// The number of listed nodes.
    count: u32,
    /// The votes of all listed nodes together.
    sum: u32,
}

impl Nodelist {
    fn new(me: NodeId, options: &Options) -> Option<Self> {
        let own = options.nodes.iter().find(|(id, _)| *id == me)?.1;
        Some(Self {
            own,
            count: u32::try_from(options.nodes.len()).unwrap_or(u32::MAX),
            sum: options
                .nodes
                .iter()
                .fold(0, |sum, (_, votes)| sum.wrapping_add(*votes)),
        })
    }
}

/// Configured votes and expected votes of this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct OwnVotes {
    pub(super) votes: u32,
    /// This node's expected votes; `None` keeps the current value.
    pub(super) expected: Option<u32>,
}

/// One evaluation of the options, at startup or at runtime.
pub(super) struct Evaluation<'a> {
    pub(super) me: NodeId,
    pub(super) options: &'a Options,
    /// The effective options, which the evaluation updates.
    pub(super) settings: &'a mut Settings,
    /// The quorum device, which the evaluation configures.
    pub(super) device: &'a mut Device,
    /// True if our device is registered.
    pub(super) registered: bool,
    /// Collects the notices for the operator.
    pub(super) notices: &'a mut Vec<Notice>,
}

impl Evaluation<'_> {
    /// Evaluates the options at startup. The first conflict is returned as an error.
    pub(super) fn at_start(mut self) -> Result<OwnVotes, Refusal> {
        let mut first = None;
        let own = self.read(&mut |refusal| {
            first.get_or_insert(refusal);
        });
        match (first, own) {
            (Some(refusal), _) => Err(refusal),
            (None, own) => Ok(own.expect("only a conflict returns no votes")),
        }
    }

    /// Evaluates the options at runtime. Conflicts become notices and, from rule 2 on, disable the
    /// device. `None` leaves the votes unchanged.
    pub(super) fn at_runtime(mut self) -> Option<OwnVotes> {
        // Rule 6 may have switched the tie breaker off for the previous nodelist, and has to be
        // applied afresh.
        self.settings.tie_breaker = self.settings.tie_breaker_initial.clone();
        let mut contradictions = Vec::new();
        let own = self.read(&mut |refusal| contradictions.push(refusal));
        for refusal in contradictions {
            match refusal {
                Refusal::NothingExpected | Refusal::OddTieBreakerWithLastManStanding { .. } => {}
                // The active device has already overridden two_node.
                Refusal::TwoNodeWithDevice if self.registered => {}
                _ => self.device.can_operate = false,
            }
            self.notices.push(Notice::Contradiction(refusal));
        }
        own
    }

    /// Applies the rules in corosync's order, and calls `refuse` for each conflict. Returns `None`
    /// after a conflict that leaves no votes to compute.
    fn read(&mut self, refuse: &mut dyn FnMut(Refusal)) -> Option<OwnVotes> {
        let options = self.options;
        let nodelist = Nodelist::new(self.me, options);
        self.settings.two_node = options.two_node;
        if nodelist.is_none() && options.expected_votes == 0 {
            refuse(Refusal::NothingExpected); // 1
            self.restrict_two_node(None);
            return None;
        }
        if options.device.is_some() {
            self.device.can_operate = true;
            if self.settings.two_node != 0 {
                refuse(Refusal::TwoNodeWithDevice); // 2
                // This only happens on a reload. As in corosync, a device that is already at work
                // wins over `two_node`.
                if self.registered {
                    self.settings.two_node = 0;
                }
            }
        }
        if self.settings.wait_for_all_auto {
            self.settings.wait_for_all = self.settings.two_node; // 4
        }
        self.restrict_two_node(nodelist.as_ref());
        if self.settings.two_node != 0 && self.settings.tie_breaker.is_on() {
            self.settings.two_node = 0; // 5
            self.notices.push(Notice::TwoNodeOverridden);
        }
        let sum = nodelist.as_ref().map_or(0, |list| list.sum);
        // With an odd sum, "half" rounds down. The smaller side could then win the tie while the
        // larger side has a majority.
        if self.settings.tie_breaker.is_on() && sum % 2 == 1 && self.settings.wait_for_all == 0 {
            if self.settings.last_man_standing {
                refuse(Refusal::OddTieBreakerWithLastManStanding { sum }); // 6
                return None;
            }
            self.settings.tie_breaker = TieBreaker::Off;
            self.notices.push(Notice::TieBreakerOverridden { sum });
        }
        self.check_device(nodelist.as_ref(), refuse); // 7 to 12
        Some(self.votes(nodelist.as_ref()))
    }

    /// Switches `two_node` off unless exactly two nodes are configured. corosync has no such check;
    /// see [`TwoNode::Strict`].
    fn restrict_two_node(&mut self, nodelist: Option<&Nodelist>) {
        let nodes = nodelist.map_or(self.options.expected_votes, |list| list.count);
        let strict = self.settings.two_node_semantics == TwoNode::Strict;
        if strict && self.settings.two_node != 0 && nodes != 2 {
            self.settings.two_node = 0;
            // Two majorities always share a node, so a plain majority has no reason to wait for the
            // other nodes. If other options can make a minority quorate, the wait may be all that
            // keeps two sides apart after a restart, so it stays. With a tie breaker, corosync
            // keeps the wait as well, and rule 6 depends on it.
            let expected = self.options.expected_votes;
            let is_wait_needless = self.settings.wait_for_all_auto
                && self.options.nodes.len() > 2
                && self.options.device.is_none()
                && (expected == 0 || nodelist.is_none_or(|list| expected >= list.sum))
                && !self.settings.last_man_standing
                && !self.settings.tie_breaker.is_on();
            if is_wait_needless {
                self.settings.wait_for_all = 0;
            }
            let waits_for_all = self.settings.wait_for_all != 0;
            self.notices.push(Notice::TwoNodeOff {
                nodes,
                waits_for_all,
            });
        }
    }

    /// Reports the options that conflict with a quorum device (rules 7 to 12).
    fn check_device(&self, nodelist: Option<&Nodelist>, refuse: &mut dyn FnMut(Refusal)) {
        let Some(device) = self.options.device else {
            return;
        };
        let expected = self.options.expected_votes;
        let automatic = device.votes().is_none();
        // Automatic votes are -1 here, as an unsigned number.
        let left = expected
            .wrapping_sub(device.votes().unwrap_or(u32::MAX))
            .cast_signed();
        if self.settings.last_man_standing {
            refuse(Refusal::LastManStandingWithDevice); // 7
        }
        if self.settings.tie_breaker.is_on() {
            refuse(Refusal::TieBreakerWithDevice); // 8
        }
        if expected != 0 && automatic {
            refuse(Refusal::DeviceVotesMissing); // 10
        }
        if let Some(&Nodelist {
            count: nodes, sum, ..
        }) = nodelist
            && automatic
            && nodes != sum
        {
            refuse(Refusal::DeviceVotesUnclear { nodes, sum }); // 11
        }
        if device.votes() != Some(0) && expected != 0 && left < 2 {
            refuse(Refusal::DeviceVotesTooMany {
                votes: device.votes(),
                expected,
            }); // 12
        }
    }

    /// Computes the votes of this node and of the device, and the expected votes (rules 13 to 17).
    fn votes(&mut self, nodelist: Option<&Nodelist>) -> OwnVotes {
        let configured = self.options.expected_votes;
        let mut sum = nodelist.map_or(0, |list| list.sum);
        let device = self
            .options
            .device
            .map(|device| match (device.votes(), nodelist) {
                (None, Some(list)) if configured == 0 && list.count == list.sum => {
                    let votes = sum.wrapping_sub(1);
                    sum = sum.wrapping_add(votes);
                    Some(votes) // 13
                }
                (votes, _) => votes,
            });
        self.device.configure(self.options.device.as_ref());
        match device {
            None => self.device.votes = 0,
            Some(Some(votes)) => self.device.votes = votes, // 17
            Some(None) => {}
        }
        let expected = match configured {
            0 => nodelist.is_some().then_some(sum),
            expected => Some(expected), // 16
        };
        self.check_threshold(expected.unwrap_or(0));
        OwnVotes {
            votes: nodelist.map_or(self.options.votes.unwrap_or(1), |list| list.own), // 15
            expected,
        }
    }

    /// Warns if the number of votes needed for quorum doesn't fit into corosync's eight bits.
    fn check_threshold(&mut self, expected: u32) {
        let needed = majority(expected);
        let threshold = truncate_threshold(needed);
        if needed != u32::from(threshold) {
            self.notices.push(Notice::ThresholdWraps {
                expected,
                threshold,
            });
        }
    }
}
