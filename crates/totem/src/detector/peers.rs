//! All that the adaptive detector knows about the other nodes. The [rules](super::rules) read and
//! change it.

use alloc::vec::Vec;
use core::time::Duration;

use ringwright_map::VecMap;

use super::estimator::Estimator;
use crate::lists::Lists;
use crate::tuning::LONG_MEMORY;
use crate::{Instant, NodeId};
/// The state of the adaptive detector.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Peers {
    /// What is known about each node of the nodelist. It outlasts changes of the ring.
    pub(super) all: VecMap<NodeId, Peer>,
    /// What each node has said and done since the last ring was installed.
    pub(super) candidates: VecMap<NodeId, Candidate>,
    /// The members whose hosts this node pings.
    pub(super) monitored: VecMap<NodeId, MonitoredHost>,
    /// What the ring is doing.
    pub(super) stage: Stage,
    /// When the present gather phase began. A restart of the phase after a change of the lists
    /// doesn't change this time.
    pub(super) gather_began: Instant,
    /// When the join list last grew, or the gather phase began.
    pub(super) join_list_grew: Instant,
    /// The deadline of the token timeout that was running when the gather phase began.
    pub(super) token_due: Instant,
    /// The time of the token's last visit, if the installed ring ended because the token stayed
    /// away.
    pub(super) token_lost_since: Option<Instant>,
    /// When the token became overdue; `None` while it circulates.
    pub(super) overdue_since: Option<Instant>,
    /// When this node last told its watchers that its token is overdue.
    pub(super) told_overdue: Instant,
    /// When the next round of pings is due.
    pub(super) next_pings: Option<Instant>,
    /// When a frame of another node last arrived.
    pub(super) last_received: Instant,
    /// True from the time at which all pings have gone unanswered until a frame arrives.
    pub(super) is_deaf: bool,
    /// True if this node has missed most members since the last token of the installed ring.
    pub(super) is_in_minority: bool,
    /// When fragments of a long message were last seen to arrive slowly, from any node.
    pub(super) last_slow_reassembly: Option<Instant>,
    /// When this node last showed a sign of an outage of its own: it lost its address, or it heard
    /// the first JOIN of a gather phase late.
    pub(super) reconnected: Option<Instant>,
}

/// The ring's phase, as far as the detector distinguishes phases.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) enum Stage {
    /// A ring is installed.
    #[default]
    Operational,
    /// The nodes are looking for the members of the next ring.
    Gather,
    /// The next ring is in its commit or recovery phase.
    Forming,
}
/// What the detector remembers about one node across changes of the ring.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Peer {
    /// When the node was last heard, other than by the present ring's token and messages.
    pub(super) last_heard: Option<Instant>,
    /// How long the node's host has recently taken to answer pings, stalls included.
    pub(super) answer_time: Estimator<LONG_MEMORY>,
    /// When the first unanswered ping went to the node's host. This is only set if the node was
    /// then left out of a ring and hasn't been heard since. It gives the length of the stall when
    /// the node returns.
    pub(super) unreachable_since: Option<Instant>,
    /// The token's last visit, if the node was left out of a ring after the token's loss and hasn't
    /// been heard since.
    pub(super) silent_since: Option<Instant>,
    /// Until this time, the node counts as deaf, and not as behind a queue, if it is heard while
    /// its host answers no pings.
    pub(super) deaf_until: Instant,
    /// Until this time, ICMP refusals from the node's host are ignored.
    pub(super) refusals_ignored_until: Instant,
    /// The number of rings in a row that were formed without the node although it was a candidate.
    pub(super) exclusions: u32,
    /// Until this time, the node's attempts to join are ignored.
    pub(super) quarantined_until: Instant,
    /// Since when the node has been saying that it receives nothing, or when that was last logged.
    pub(super) isolated_since: Instant,
}
/// What the detector knows about one node while the next ring is being negotiated.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Candidate {
    /// Since when this gather phase has waited for the node; `None` if the node isn't in the join
    /// list yet.
    pub(super) since: Option<Instant>,
    /// The contents of the node's last JOIN.
    pub(super) proposal: Option<Proposal>,
    /// When the node last *answered*: it sent a JOIN which shows that it could form a ring with
    /// this node.
    pub(super) answered: Option<Instant>,
    /// The sign of a failure that was seen since the node's last answer, and the time from which
    /// that sign justifies an exclusion.
    pub(super) suspicion: Option<(Sign, Instant)>,
    /// True if the node's timeout has expired. The node then stays excluded until it answers.
    pub(super) is_overdue: bool,
    /// Since when the node has been answering with lists that differ from this node's lists.
    pub(super) dissents_since: Option<Instant>,
    /// True if the node has disagreed for too long. This node then acts as if it didn't hear the
    /// node.
    pub(super) is_rejected: bool,
    /// True if the detector excluded the node when it last computed the failed list.
    pub(super) is_excluded: bool,
}
/// The kind of evidence on which a node is suspected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) enum Sign {
    /// The node's host reports that nothing listens on the port.
    Refusal,
    /// The node has excluded this node.
    Exclusion,
    /// The node's host doesn't answer pings, or the node has been silent for long and another
    /// member has excluded it.
    Silence,
    /// The node hasn't answered at all, and a member that was able to hear it has excluded it.
    Witness,
}

/// The contents of a node's last JOIN, as the detector needs them.
#[derive(Debug)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Proposal {
    /// When the JOIN arrived.
    pub(super) received: Instant,
    /// The sender's lists.
    pub(super) lists: Lists,
    /// The nodes that the sender doesn't hear, and since when.
    pub(super) unheard: VecMap<NodeId, Instant>,
    /// The sender's place in the order in which nodes are kept.
    pub(super) rank: Rank,
}

/// The priority of a node when one of two nodes that don't hear each other has to be excluded. The
/// node with the lower rank stays. Ranks are compared field by field, in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Rank {
    /// The node doesn't come from a ring with a majority, so no service depends on it.
    pub(super) is_newcomer: bool,
    /// The node was paused or cut off, and its links may still be coming up.
    pub(super) was_away: bool,
    /// The node runs corosync, whose failed list may only repeat or return the suspicions of other
    /// nodes.
    pub(super) is_corosync: bool,
    /// The number of candidates that don't answer the node.
    pub(super) broken_paths: u16,
    /// The node's id, which breaks ties.
    pub(super) node: NodeId,
}

/// The state of the pings to one member's host.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct MonitoredHost {
    /// True if the host has answered a test burst of pings, and each test ping since. Only then
    /// does its silence mean anything.
    pub(super) is_trusted: bool,
    /// When the last test of the host began; `None` before the first test.
    pub(super) tested: Option<Instant>,
    /// The number of answers that the host still has to send to pass the last test.
    pub(super) answers_owed: u32,
    /// The number of bursts in a row that the host has failed.
    pub(super) failed_bursts: u32,
    /// When the host was first pinged since the token became overdue.
    pub(super) asked: Option<Instant>,
    /// When the host answered one of the pings that were sent since the token became overdue.
    pub(super) answered: Option<Instant>,
    /// True if the answer in `answered` only came from knet, which may merely know a route to the
    /// node.
    pub(super) is_relayed: bool,
    /// When a frame from the host's node last arrived, if that was after the token was last here.
    pub(super) spoke: Option<Instant>,
    /// True if the host has reported a closed port since the token was last here. Its answers then
    /// say nothing about its node.
    pub(super) is_refusing: bool,
}

impl Peers {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            last_received: now,
            ..Self::default()
        }
    }

    pub(super) fn peer(&mut self, node: NodeId) -> &mut Peer {
        self.all.entry(node).or_default()
    }

    pub(super) fn candidate(&mut self, node: NodeId) -> &mut Candidate {
        self.candidates.entry(node).or_default()
    }

    /// Returns true if the last ring that this node wanted to form with `node` was formed without
    /// it.
    pub(super) fn was_excluded(&self, node: NodeId) -> bool {
        self.all.get(&node).is_some_and(|peer| peer.exclusions > 0)
    }

    /// Returns true if a candidate has answered in this gather phase.
    pub(super) fn has_answered(&self, candidate: &Candidate) -> bool {
        candidate.answered >= Some(self.gather_began)
    }

    /// Returns the nodes of the join list that have been silent for at least `wait`. `quiet_since`
    /// says since when a candidate has been silent.
    pub(super) fn quiet_for(
        &self,
        now: Instant,
        wait: Duration,
        quiet_since: impl Fn(NodeId, &Candidate) -> Option<Instant>,
    ) -> Vec<NodeId> {
        let is_quiet = |node, candidate| {
            quiet_since(node, candidate).is_some_and(|since| now.since(since) >= wait)
        };
        let quiet = self
            .candidates
            .iter()
            .filter(|(node, candidate)| candidate.since.is_some() && is_quiet(**node, *candidate));
        quiet.map(|(node, _)| *node).collect()
    }
}

impl Candidate {
    /// Records a sign of failure that counts from `due`. The first sign stays, unless the new sign
    /// depends less on this node's own health.
    pub(super) fn suspect(&mut self, sign: Sign, due: Instant) {
        if matches!(
            (self.suspicion, sign),
            (None, _) | (Some((Sign::Silence, _)), Sign::Refusal | Sign::Witness)
        ) {
            self.suspicion = Some((sign, due));
        }
    }

    /// Returns since when this node has waited for the candidate's next answer.
    pub(super) fn unanswered_since(&self) -> Option<Instant> {
        self.answered.max(self.since)
    }
}
