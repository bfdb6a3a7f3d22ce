//! Retries for leased resources that couldn't be started on this node.
//!
//! A start that was delayed until its lease had expired (a *late* start) doesn't count as a
//! failure, and is planned again at once. A real failure bans the resource from this node, like
//! Pacemaker's fail count, but not for ever: if the resource runs nowhere, its failures are cleared
//! after a pause. So is the failure of any resource's stop that the executor couldn't carry out,
//! for example because a call blocked.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use super::pause::backoff;
use crate::config::intent;
use crate::resource::Execution;
use crate::shared::SharedState;
use crate::shared::history::History;
use crate::shared::status::NodeStatus;
use crate::sync::context::Context;
use crate::sync::message::Message;
use crate::sync::outbox::Effects;
use crate::{Change, Instant};

/// The pause after the first failure, and the longest pause. Each consecutive failure doubles it.
const PAUSE: (Duration, Duration) = (Duration::from_secs(2), Duration::from_mins(2));

/// How many late starts in a row are excused. The next one counts as a failure on this node, so
/// that another node gets its turn.
const LATE_MAX: u32 = 5;

/// Id of a change that no caller waits for.
pub(crate) const NO_CALLER: u64 = u64::MAX;

/// The late starts and failures of one resource.
#[derive(Clone, Copy, Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
struct RetryState {
    /// Consecutive starts that came too late.
    late_starts: u32,
    /// When the last late start ended.
    last_late_start: Option<Instant>,
    failures: u32,
    /// When the failures may be cleared, if the resource still runs nowhere.
    clear_at: Option<Instant>,
}

impl RetryState {
    fn pause(&self) -> Duration {
        backoff(PAUSE.0, PAUSE.1, self.failures)
    }
}

/// Late starts and failures of this node's resources.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Retries(BTreeMap<String, RetryState>);

impl Retries {
    fn state_mut(&mut self, resource: &str) -> &mut RetryState {
        self.0.entry(resource.to_string()).or_default()
    }

    /// Counts a late start. Returns true if it is excused, and false if it has to count as a
    /// failure.
    pub(crate) fn on_late_start(&mut self, now: Instant, resource: &str) -> bool {
        let retry = self.state_mut(resource);
        retry.late_starts += 1;
        retry.last_late_start = Some(now);
        retry.late_starts <= LATE_MAX
    }

    /// Returns when the last late start ended, if no start has been in time since. The next start
    /// needs newer evidence of quorum.
    pub(crate) fn last_late_start(&self, resource: &str) -> Option<Instant> {
        self.0.get(resource)?.last_late_start
    }

    /// Counts a failure, and sets the time at which it may be cleared.
    pub(crate) fn count_failure(&mut self, now: Instant, resource: &str) {
        let retry = self.state_mut(resource);
        retry.failures = retry.failures.saturating_add(1);
        (retry.late_starts, retry.last_late_start) = (0, None);
        retry.clear_at = Some(now + retry.pause());
    }

    /// Notes that the resource was started, here or elsewhere. Its fail count on this node stays
    /// until the resource runs nowhere again.
    pub(crate) fn on_started(&mut self, resource: &str) {
        if let Some(retry) = self.0.get_mut(resource) {
            *retry = RetryState {
                clear_at: retry.clear_at,
                ..RetryState::default()
            };
        }
    }

    /// Returns the resources whose failures may be cleared by now.
    fn due(&self, now: Instant) -> Vec<String> {
        let is_due = |retry: &RetryState| retry.clear_at.is_some_and(|at| at <= now);
        let due = self.0.iter().filter(|(_, retry)| is_due(retry));
        due.map(|(resource, _)| resource.clone()).collect()
    }

    /// Returns the next time at which failures may be forgotten. Those that are already due wait
    /// for another event.
    pub(crate) fn poll_timeout(&self, now: Instant) -> Option<Instant> {
        let times = self.0.values().filter_map(|retry| retry.clear_at);
        times.filter(|at| *at > now).min()
    }

    /// Sends a cleanup for each failed resource that runs nowhere or couldn't be stopped, once its
    /// pause is over, because the cause may have been fixed.
    pub(crate) fn try_again(
        &mut self,
        cx: &Context,
        shared: &SharedState,
        own: &NodeStatus,
        out: &mut Effects,
        is_at_work_on: impl Fn(&str) -> bool,
    ) {
        for resource in self.due(cx.now) {
            // A stop that the executor couldn't carry out gets no node fenced, so it would block
            // the resource for ever. After the cleanup, a probe shows what is left to stop.
            let is_blocked = own
                .resources
                .get(&resource)
                .and_then(History::failed_stop)
                .is_some_and(|stop| stop.status == Execution::Error.op_status());
            if !own.has_failed(&resource) {
                // An operator has cleaned the resource up already.
                self.0.remove(&resource);
            } else if !is_at_work_on(&resource)
                && (is_blocked
                    || !shared.is_held(&resource) && intent::is_enabled(&shared.config, &resource))
            {
                // If the message is lost in a membership change, it is sent again after another
                // pause.
                let retry = self.state_mut(&resource);
                retry.clear_at = Some(cx.now + retry.pause());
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
            retries.count_failure(at(0), "ip");
            pauses.push(retries.poll_timeout(at(0)).unwrap().since(at(0)).as_secs());
        }
        assert_eq!(pauses, [2, 4, 8, 16, 32, 64, 120, 120, 120]);
        retries.on_started("ip");
        assert_eq!(
            retries.due(at(120)),
            ["ip"],
            "in case it runs nowhere again"
        );
        retries.count_failure(at(200), "ip");
        assert_eq!(retries.poll_timeout(at(200)), Some(at(202)));
    }

    #[test]
    fn late_starts_are_forgiven_up_to_a_limit() {
        let mut retries = Retries::default();
        assert!((0..LATE_MAX).all(|second| retries.on_late_start(at(second.into()), "ip")));
        assert_eq!(retries.last_late_start("ip"), Some(at(4)));
        assert!(!retries.on_late_start(at(9), "ip"));
        retries.on_started("ip");
        assert!(retries.on_late_start(at(10), "ip"));
    }
}
