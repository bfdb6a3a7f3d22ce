//! All that the adaptive detector knows about the other nodes. The [rules](super::rules) read and change it.

use alloc::vec::Vec;
use core::time::Duration;

use ringwright_map::VecMap;

use super::estimator::Estimator;
use crate::lists::Lists;
use crate::tuning::LONG_MEMORY;
use crate::{Instant, NodeId};

#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Peers {
    /// What is known about each node, across rings.
    pub(super) all: VecMap<NodeId, Peer>,
    /// What each node has said and done since the last ring was installed.
    pub(super) candidates: VecMap<NodeId, Candidate>,
    /// The members whose hosts this node pings.
    pub(super) watched: VecMap<NodeId, Host>,
    /// What the ring is doing.
    pub(super) stage: Stage,
    /// When the present gather phase began. A change of the lists doesn't count as a new beginning.
    pub(super) began: Instant,
    /// When the join list last grew, or the gather phase began.
    pub(super) grown: Instant,
    /// When the token was or would have been declared lost, had the gather phase not begun.
    pub(super) token_due: Instant,
    /// The last visit of the token, if its long absence has ended the installed ring.
    pub(super) token_lost_since: Option<Instant>,
    /// When the token became overdue; `None` while it circulates.
    pub(super) overdue_since: Option<Instant>,
    /// When the next round of pings is due.
    pub(super) next_pings: Option<Instant>,
    /// When a frame of another node last arrived.
    pub(super) last_received: Instant,
    /// When a long message of any node was last seen to trickle in.
    pub(super) trickled: Option<Instant>,
    /// The latest sign of an outage of this node: it lost its address, heard a first JOIN late, or got a link to a corosync member back.
    pub(super) reconnected: Option<Instant>,
}

/// The ring's phase, as far as it matters here.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) enum Stage {
    #[default]
    Operational,
    Gather,
    /// Commit or recovery.
    Forming,
}

#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Peer {
    /// When the node was last heard, other than by the present ring's token and messages.
    pub(super) last_heard: Option<Instant>,
    /// How long its host has taken to answer pings, stalls included.
    pub(super) answer_time: Estimator<LONG_MEMORY>,
    /// When its host was first pinged in vain, if the node was then left out of a ring and hasn't been heard since.
    pub(super) unreachable_since: Option<Instant>,
    /// The token's last visit, if the node was left out of a ring after the token's loss and hasn't been heard since.
    pub(super) silent_since: Option<Instant>,
    /// Until this time, a refusal by its host means nothing.
    pub(super) refusals_ignored_until: Instant,
    /// The number of rings in a row that were formed without the node although it was a candidate.
    pub(super) exclusions: u32,
    /// Until this time, its attempts to join are ignored.
    pub(super) quarantined_until: Instant,
    /// Since when it has said that it is isolated, or when that was last reported.
    pub(super) isolated_since: Instant,
}

#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Candidate {
    /// Since when this gather phase has waited for the node; `None` if the node isn't in the join list yet.
    pub(super) since: Option<Instant>,
    /// Its last JOIN.
    pub(super) proposal: Option<Proposal>,
    /// When it last *answered*: it sent a JOIN which shows that it could form a ring with this node.
    pub(super) answered: Option<Instant>,
    /// The sign of a failure since its last answer, and the time from which that justifies its exclusion.
    pub(super) suspicion: Option<(Sign, Instant)>,
    /// True if its time has run out. It stays excluded until it answers.
    pub(super) is_overdue: bool,
    /// Since when it has answered without agreeing.
    pub(super) dissents_since: Option<Instant>,
    /// True if it has answered for too long without agreeing. This node then acts as if it didn't hear it.
    pub(super) is_rejected: bool,
    /// True if the last verdict has excluded it.
    pub(super) is_excluded: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) enum Sign {
    /// The node's host reports that nothing listens on the port.
    Refusal,
    /// The node has excluded this node.
    Exclusion,
    /// The node's host doesn't answer pings, or another member has excluded the node.
    Silence,
}

/// What a JOIN says.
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

/// Of two nodes that don't hear each other, the one with the lower rank stays. The first difference decides.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Rank {
    /// The node doesn't come from a ring with a majority, so no service depends on it.
    pub(super) is_outsider: bool,
    /// The node was paused or cut off, and its links may still be coming up.
    pub(super) was_away: bool,
    /// The node runs corosync, whose failed list may only repeat or return the accusations of other nodes.
    pub(super) is_corosync: bool,
    /// The number of candidates that don't answer the node.
    pub(super) broken_paths: u16,
    /// The node. Its id decides at last.
    pub(super) node: NodeId,
}

/// The pings to one host.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Host {
    /// True if the host has answered a burst of pings, and each trial since.
    pub(super) is_trusted: bool,
    /// When the last trial began; `None` before the first.
    pub(super) tried: Option<Instant>,
    /// The answers that the last trial still needs.
    pub(super) answers_owed: u32,
    /// The number of bursts in a row that the host has failed.
    pub(super) failed_bursts: u32,
    /// When the host was first pinged since the token became overdue.
    pub(super) asked: Option<Instant>,
    /// When it answered.
    pub(super) answered: Option<Instant>,
    /// True if its node was heard since the token was last here.
    pub(super) has_spoken: bool,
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

    /// Returns true if the last ring that this node wanted to form with `node` was formed without it.
    pub(super) fn was_excluded(&self, node: NodeId) -> bool {
        self.all.get(&node).is_some_and(|peer| peer.exclusions > 0)
    }

    /// Returns true if a candidate has answered in this gather phase.
    pub(super) fn has_answered(&self, candidate: &Candidate) -> bool {
        candidate.answered >= Some(self.began)
    }

    /// Returns the nodes of the join list for which `quiet_since` gives a time at least `wait` ago.
    pub(super) fn quiet_for(
        &self,
        now: Instant,
        wait: Duration,
        quiet_since: impl Fn(&Candidate) -> Option<Instant>,
    ) -> Vec<NodeId> {
        let is_quiet =
            |candidate| quiet_since(candidate).is_some_and(|since| now.since(since) >= wait);
        let quiet = self
            .candidates
            .iter()
            .filter(|(_, it)| it.since.is_some() && is_quiet(*it));
        quiet.map(|(node, _)| *node).collect()
    }
}

impl Candidate {
    /// Returns since when this node has waited for the candidate's next answer.
    pub(super) fn unanswered_since(&self) -> Option<Instant> {
        self.answered.max(self.since)
    }
}
