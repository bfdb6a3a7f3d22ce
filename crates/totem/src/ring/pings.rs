//! Ping answers of the other members' hosts.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

use crate::{Instant, NodeId};

/// Time after an answer until the host is pinged again. Without it, the pings of sixteen members would fill a processor.
const PAUSE: Duration = Duration::from_millis(50);

#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(super) struct Pings {
    /// The last answer of each host since the current ring was installed.
    pub(super) answers: BTreeMap<NodeId, Instant>,
    /// When the token became overdue; `None` while it circulates.
    pub(super) began: Option<Instant>,
    pub(super) sent: Instant,
    pub(super) trials: u32,
    /// The longest round trip while the token circulated.
    slowest: Duration,
}

impl Pings {
    /// Records an answer.
    pub(super) fn answer(&mut self, node: NodeId, now: Instant) {
        if self.began.is_none() {
            self.slowest = self.slowest.max(now.since(self.sent));
        }
        self.answers.insert(node, now);
    }

    /// Stops judging a host until it answers again.
    pub(super) fn forget(&mut self, node: NodeId) {
        self.answers.remove(&node);
    }

    /// Returns since when a host has been pinged in vain, or will be pinged again; `None` if it never answered, or the token circulates.
    fn asked_since(&self, node: NodeId) -> Option<Instant> {
        let (answered, began) = (*self.answers.get(&node)?, self.began?);
        Some(if answered < began {
            began
        } else {
            answered + PAUSE
        })
    }

    /// Returns true if a host is to be pinged now.
    pub(super) fn is_due(&self, node: NodeId, now: Instant) -> bool {
        self.asked_since(node).is_none_or(|at| at <= now)
    }

    /// Returns the hosts among `others` that have been silent for `period` while another one answered.
    pub(super) fn silent(&self, now: Instant, others: &[NodeId], period: Duration) -> Vec<NodeId> {
        let Some(began) = self.began else {
            return Vec::new();
        };
        let period = period.max(self.slowest * 4);
        let answered = |node: &NodeId| self.answers.get(node).is_some_and(|&at| at >= began);
        if !others.iter().any(answered) {
            return Vec::new();
        }
        let is_silent =
            |node: &NodeId| self.asked_since(*node).is_some_and(|at| at + period <= now);
        others.iter().copied().filter(is_silent).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PERIOD: Duration = Duration::from_millis(100);
    const OTHERS: [NodeId; 3] = [NodeId(2), NodeId(3), NodeId(4)];

    fn at(ms: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(ms)
    }

    /// Nodes 2 and 3 have answered a first ping, 4 never does.
    fn learnt() -> Pings {
        let mut pings = Pings::default();
        pings.answer(NodeId(2), at(1));
        pings.answer(NodeId(3), at(1));
        pings.began = Some(at(1000));
        pings
    }

    #[test]
    fn silent_host_is_reported_if_another_answers() {
        let mut pings = learnt();
        pings.answer(NodeId(2), at(1005));
        assert_eq!(pings.silent(at(1099), &OTHERS, PERIOD), []);
        assert_eq!(pings.silent(at(1100), &OTHERS, PERIOD), [NodeId(3)]);
    }

    #[test]
    fn host_that_answered_is_pinged_later_and_gets_a_whole_period() {
        let mut pings = learnt();
        pings.answer(NodeId(2), at(1001));
        let due = |ms| OTHERS.map(|node| pings.is_due(node, at(ms)));
        assert_eq!(due(1005), [false, true, true]);
        assert_eq!(due(1051), [true, true, true]);
        assert_eq!(pings.silent(at(1150), &OTHERS, PERIOD), [NodeId(3)]);
        assert_eq!(pings.silent(at(1151), &OTHERS, PERIOD), OTHERS[..2]);
    }

    #[test]
    fn no_host_is_reported_if_none_answers() {
        assert_eq!(learnt().silent(at(2000), &OTHERS, PERIOD), []);
    }

    #[test]
    fn slow_answers_extend_the_period() {
        let mut pings = learnt();
        pings.slowest = Duration::from_millis(60);
        pings.answer(NodeId(2), at(1050));
        assert_eq!(pings.silent(at(1239), &OTHERS, PERIOD), []);
        assert_eq!(pings.silent(at(1240), &OTHERS, PERIOD), [NodeId(3)]);
    }
}
