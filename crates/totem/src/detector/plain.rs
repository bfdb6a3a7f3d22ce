//! Totem's own failure detection, as corosync has it: a token timeout, a consensus timeout, and
//! failed lists that only grow. Simulations use it to stand in for corosync.

use alloc::collections::BTreeSet;

use super::observation::{LinkHint, Observation, Rules, Verdict, View};
use crate::event::GatherReason;
use crate::wire::Join;
use crate::{Instant, NodeId};
/// The state of corosync's failure detection.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Plain {
    /// The nodes whose JOIN has matched this node's lists; empty outside the gather phase.
    consensus: BTreeSet<NodeId>,
    /// True if all candidates had agreed when the consensus timeout expired. The representative
    /// then gets one more token timeout to send the commit token.
    is_extended: bool,
    /// When the ring was installed; `None` while the next ring is being committed.
    installed: Option<Instant>,
    /// When the sockets were last drained.
    drained: Instant,
}

impl Plain {
    /// Counts a JOIN with equal lists for consensus, and otherwise adopts its failed list as
    /// corosync does.
    fn on_join(&mut self, view: &mut View<'_>, join: &Join) {
        let from = join.system_from;
        if !join.is_leave()
            && !self.consensus.is_empty()
            && view.lists.equal(&join.proc_list, &join.failed_list)
        {
            self.consensus.insert(from);
            return;
        }
        // Right after a ring was installed, a sender may not know of it yet. It repeats its JOIN if
        // that still applies.
        let is_early = self
            .installed
            .is_some_and(|at| view.now < at + view.timing.join);
        if view.lists.is_failed(from) || (is_early || view.predates_ring(join)) && !join.is_leave()
        {
            return;
        }
        // corosync excludes any node that has excluded it, and copies the failed lists of members.
        if join.failed_list.contains(&view.me) && !view.lists.is_failed(view.me) {
            exclude(view, [from], GatherReason::Join);
        } else if view.is_member(from) {
            exclude(view, join.failed_list.iter().copied(), GatherReason::Join);
        }
    }

    /// Excludes every candidate that hasn't agreed in time.
    fn on_consensus_timeout(&mut self, view: &mut View<'_>) {
        let missing = view
            .lists
            .candidates()
            .filter(|node| !self.consensus.contains(node));
        exclude(view, missing, GatherReason::ConsensusTimeout);
        if self.is_extended {
            view.decide(Verdict::Gather(GatherReason::ConsensusExpired));
        } else if self.has_consensus(view) {
            (self.consensus, self.is_extended) = ([view.me].into(), true);
            view.decide(Verdict::WakeAt(view.now + view.timing.token));
        }
    }
}

/// Adds nodes to the failed list, and restarts the gather phase if any of them is new there.
fn exclude(view: &mut View<'_>, nodes: impl IntoIterator<Item = NodeId>, reason: GatherReason) {
    for node in nodes {
        if !view.lists.is_failed(node) {
            view.verdicts
                .extend([Verdict::Exclude(node), Verdict::Gather(reason)]);
        }
    }
}

impl Rules for Plain {
    fn observe(&mut self, view: &mut View<'_>, observation: Observation<'_>) {
        match observation {
            Observation::JoinMerged(join) => self.on_join(view, join),
            Observation::Gather => {
                (self.consensus, self.is_extended) = ([view.me].into(), false);
                view.decide(Verdict::WakeAt(view.now + view.timing.consensus));
            }
            Observation::Commit => (self.consensus, self.installed) = (BTreeSet::new(), None),
            Observation::Install => self.installed = Some(view.now),
            Observation::Timeout if !self.consensus.is_empty() => self.on_consensus_timeout(view),
            Observation::Hint(LinkHint::Restarted(node))
                if node != view.me && view.lists.is_in_join_list(node) =>
            {
                exclude(view, [node], GatherReason::Restarted(node));
            }
            _ => {}
        }
    }

    fn accepts_frame(&mut self, view: &mut View<'_>, from: NodeId, join: Option<&Join>) -> bool {
        // After a pause, the datagrams in the sockets are as old as this JOIN. The sender will
        // repeat it.
        let is_outdated = view.latency.last_pause.is_some_and(|(end, length)| {
            length > view.timing.token / 2
                && self.drained < end
                && view.now < end + view.timing.join
        });
        if is_outdated && from != view.me && join.is_some() {
            self.drained = view.now;
            view.decide(Verdict::Drain);
            return false;
        }
        true
    }

    fn is_interrupted_by(&self, view: &View<'_>, join: &Join) -> bool {
        self.installed.is_some() && view.ends_ring(join)
    }

    fn has_consensus(&self, view: &View<'_>) -> bool {
        view.lists
            .candidates()
            .all(|node| self.consensus.contains(&node))
    }
}
