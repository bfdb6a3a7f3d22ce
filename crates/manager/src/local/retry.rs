//! Retries of leased resources that couldn't be started here.
//!
//! A start that came too late for its lease doesn't count as a failure, and is planned again at once. A real failure bans the
//! resource from this node, like Pacemaker's fail count, but not for good: if the resource runs nowhere, its failures are
//! forgotten after a pause.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};

use super::pause::backoff;
use crate::config::intent;
use crate::shared::SharedState;
use crate::shared::status::NodeStatus;
use crate::sync::context::Context;
use crate::sync::message::Message;
use crate::sync::outbox::Effects;
use crate::{Change, Instant};

/// The pause after the first failure, and the longest pause. Each consecutive failure doubles it.
const PAUSE: (Duration, Duration) = (Duration::from_secs(2), Duration::from_mins(2));

/// Maximum number of consecutive late starts. One more counts as a failure of the node, so that another one
/// gets its turn.
const LATE_MAX: u32 = 5;

/// Id of a change that no caller waits for.
pub(crate) const NO_CALLER: u64 = u64::MAX;

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct RetryState {
    /// Consecutive starts that came too late.
    late: u32,
    /// When the last of them ended.
    tried: Option<Instant>,
    /// Consecutive failures.
    failures: u32,
    /// When they may be forgotten.
    again: Option<Instant>,
}

impl RetryState {
    fn pause(&self) -> Duration {
        backoff(PAUSE.0, PAUSE.1, self.failures)
    }
}

/// Late starts and failures of this node's resources.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Retries(BTreeMap<String, RetryState>);

impl Retries {
    fn state_mut(&mut self, resource: &str) -> &mut RetryState {
        self.0.entry(resource.to_string()).or_default()
    }

    /// A start came too late for its lease. Returns true if it is forgiven.
    pub(crate) fn late(&mut self, now: Instant, resource: &str) -> bool {
        let retry = self.state_mut(resource);
        retry.late += 1;
        retry.tried = Some(now);
        retry.late <= LATE_MAX
    }

    /// Returns when a start last came too late, if none has been in time since. The next one needs newer evidence.
    pub(crate) fn tried(&self, resource: &str) -> Option<Instant> {
        self.0.get(resource)?.tried
    }

    /// A failure was counted.
    pub(crate) fn failed(&mut self, now: Instant, resource: &str) {
        let retry = self.state_mut(resource);
        retry.failures = retry.failures.saturating_add(1);
        (retry.late, retry.tried) = (0, None);
        retry.again = Some(now + retry.pause());
    }

    /// The resource was started, here or elsewhere. Earlier failures here stay counted until it runs nowhere again.
    pub(crate) fn started(&mut self, resource: &str) {
        if let Some(retry) = self.0.get_mut(resource) {
            *retry = RetryState {
                again: retry.again,
                ..RetryState::default()
            };
        }
    }

    fn due(&self, now: Instant) -> Vec<String> {
        let is_due = |retry: &RetryState| retry.again.is_some_and(|at| at <= now);
        let due = self.0.iter().filter(|(_, retry)| is_due(retry));
        due.map(|(resource, _)| resource.clone()).collect()
    }

    /// Returns the next time at which failures may be forgotten. Those that are already due wait for another event.
    pub(crate) fn poll_timeout(&self, now: Instant) -> Option<Instant> {
        let times = self.0.values().filter_map(|retry| retry.again);
        times.filter(|at| *at > now).min()
    }

    /// Forgets the failures of resources that run nowhere, once their pause is over. The cause may be fixed.
    pub(crate) fn try_again(
        &mut self,
        cx: &Context,
        shared: &SharedState,
        own: &NodeStatus,
        out: &mut Effects,
        is_at_work_on: impl Fn(&str) -> bool,
    ) {
        for resource in self.due(cx.now) {
            if !own.has_failed(&resource) {
                // Already cleaned up.
                self.0.remove(&resource);
            } else if !is_at_work_on(&resource)
                && !shared.is_held(&resource)
                && intent::is_wanted(&shared.base, &resource)
            {
                // If the message is lost, it is sent again.
                let retry = self.state_mut(&resource);
                retry.again = Some(cx.now + retry.pause());
                let node = Some(own.name.clone());
                let resource = Some(resource);
                out.send(&Message::Change {
                    id: NO_CALLER,
                    change: Change::Cleanup { resource, node },
                });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(s: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(s)
    }

    #[test]
    fn pause_grows_with_consecutive_failures() {
        let mut retries = Retries::default();
        let mut pauses = Vec::new();
        for _ in 0..9 {
            retries.failed(at(0), "ip");
            pauses.push(retries.poll_timeout(at(0)).unwrap().since(at(0)).as_secs());
        }
        assert_eq!(pauses, [2, 4, 8, 16, 32, 64, 120, 120, 120]);
        retries.started("ip");
        assert_eq!(
            retries.due(at(120)),
            ["ip"],
            "in case it runs nowhere again"
        );
        retries.failed(at(200), "ip");
        assert_eq!(retries.poll_timeout(at(200)), Some(at(202)));
    }

    #[test]
    fn late_starts_are_forgiven_up_to_a_limit() {
        let mut retries = Retries::default();
        assert!((0..LATE_MAX).all(|second| retries.late(at(second.into()), "ip")));
        assert_eq!(retries.tried("ip"), Some(at(4)));
        assert!(!retries.late(at(9), "ip"));
        retries.started("ip");
        assert!(retries.late(at(10), "ip"));
    }
}
