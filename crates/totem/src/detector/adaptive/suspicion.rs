//! Nodes suspected to have failed. Suspicion alone excludes no node: it starts a gather phase and shortens the wait there.

use core::time::Duration;

use ringwright_map::VecMap;

use crate::timing::Timing;
use crate::{Instant, NodeId};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) enum Reason {
    /// The node is silent.
    Silent,
    /// The node's host doesn't answer pings, but another one does.
    Unreachable,
    /// The node's host reports that nothing is listening.
    Refused,
}

#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Suspicions {
    /// Suspected nodes, with start time and reason.
    suspects: VecMap<NodeId, (Instant, Reason)>,
    /// Time until which refusals are ignored, for nodes that were heard.
    heard: VecMap<NodeId, Instant>,
}

impl Suspicions {
    /// Suspects a node from now on. A stronger reason replaces a weaker one.
    pub(super) fn add(&mut self, node: NodeId, now: Instant, reason: Reason) {
        let suspect = self.suspects.entry(node).or_insert((now, reason));
        if reason != Reason::Silent && suspect.1 == Reason::Silent {
            *suspect = (now, reason);
        }
    }

    /// Returns true if a refusal for this node is significant. It may be older than the node's last JOIN, or come from a packet filter.
    pub(super) fn accepts_refusal(&self, node: NodeId, now: Instant) -> bool {
        self.heard.get(&node).is_none_or(|&until| until <= now)
    }

    pub(super) fn is_refused(&self, node: NodeId) -> bool {
        matches!(self.suspects.get(&node), Some((_, Reason::Refused)))
    }

    /// Records a JOIN from a node. If datagrams to it were refused, further refusals are ignored for one token timeout, to avoid
    /// gathering repeatedly.
    pub(super) fn hear(&mut self, node: NodeId, now: Instant, timing: &Timing) {
        let reason = self.suspects.remove(&node).map(|(_, reason)| reason);
        let quiet = if reason == Some(Reason::Refused) {
            timing.token
        } else {
            timing.join * 2
        };
        let until = self.heard.entry(node).or_default();
        *until = (*until).max(now + quiet);
        if reason == Some(Reason::Unreachable) {
            // The pings were wrong about this node, so the delay may be on our side, and the other answers on their way.
            self.doubt_pings(now, quiet);
        }
    }

    /// Takes unreachable nodes for merely silent from now on, and ignores what pings say about them for `quiet`.
    pub(super) fn doubt_pings(&mut self, now: Instant, quiet: Duration) {
        for (node, suspect) in &mut self.suspects {
            if suspect.1 == Reason::Unreachable {
                *suspect = (now, Reason::Silent);
                let until = self.heard.entry(*node).or_default();
                *until = (*until).max(now + quiet);
            }
        }
    }

    /// Clears all suspicions when a token arrives, because all members of its ring have forwarded it.
    pub(super) fn forget(&mut self) {
        self.suspects.clear();
    }

    /// Returns when a node that does not answer may be declared failed, or `None` if it is not suspected. `silence` is how long
    /// to wait for silent nodes.
    pub(super) fn due(&self, node: NodeId, silence: Duration, timing: &Timing) -> Option<Instant> {
        let &(since, reason) = self.suspects.get(&node)?;
        Some(match reason {
            Reason::Silent => since + silence,
            // The ping period has already elapsed.
            Reason::Unreachable => since,
            // The host has answered, so wait only long enough for a restarting node to send a JOIN.
            Reason::Refused => since + timing.join,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pings_that_were_wrong_about_one_node_fail_no_other_at_once() {
        use Reason::{Refused, Silent, Unreachable};
        for (heard, other, millis) in [
            (Unreachable, Unreachable, 1000),
            (Unreachable, Refused, 50),
            (Silent, Unreachable, 0),
            (Refused, Unreachable, 0),
        ] {
            let (mut suspicions, timing, now) =
                (Suspicions::default(), Timing::new(5), Instant::ZERO);
            suspicions.add(NodeId(2), now, heard);
            suspicions.add(NodeId(3), now, other);
            suspicions.hear(NodeId(2), now, &timing);
            let due = suspicions.due(NodeId(3), Duration::from_secs(1), &timing);
            assert_eq!(
                due,
                Some(now + Duration::from_millis(millis)),
                "{heard:?}, {other:?}"
            );
        }
    }
}
