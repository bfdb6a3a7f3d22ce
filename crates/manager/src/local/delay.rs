//! Implements the options `start-delay` and `interval-origin`, which postpone the first run of an
//! operation. The job queue holds such an action back until it is due.

use alloc::collections::BTreeMap;
use alloc::string::String;
use core::time::Duration;

use super::ANSWER_GRACE;
use crate::Instant;
use crate::resource::{Action, Operation};

/// Returns how long an action waits before it runs for the first time. `unix` is the time in
/// seconds since 1970.
pub(crate) fn delay(action: &Action, unix: u64) -> Duration {
    let number = |name| action.meta.get(name)?.parse::<i64>().ok();
    let until_next = || {
        let ahead = i128::from(number("interval-origin")?) - i128::from(unix);
        let interval = i128::try_from(action.interval.as_millis()).ok()?;
        // `interval-origin` may lie in the past or in the future. The Euclidean remainder gives the
        // time until the next multiple of the interval either way.
        (ahead * 1000).checked_rem_euclid(interval)
    };
    let millis = number("start-delay").map(i128::from).or_else(until_next);
    Duration::from_millis(
        millis
            .and_then(|millis| millis.try_into().ok())
            .unwrap_or(0),
    )
}

/// When each delayed action is due, by resource and operation. These times survive a new plan,
/// which would otherwise start the delay again.
#[derive(Debug, Default)]
#[cfg_attr(feature = "snapshot", derive(serde::Serialize, serde::Deserialize))]
pub(crate) struct Delays(BTreeMap<(String, Operation), Instant>);

impl Delays {
    /// Notes that an action with this delay was planned. An earlier due time for the same action is
    /// kept.
    pub(super) fn begin(&mut self, now: Instant, action: &Action, delay: Duration) {
        self.0.retain(|_, due| now < *due + ANSWER_GRACE);
        let key = (action.resource.clone(), action.operation);
        if delay.is_zero() {
            self.0.remove(&key);
        } else {
            self.0.entry(key).or_insert(now + delay);
        }
    }

    /// Returns when an action is due, if it was delayed.
    pub(super) fn due(&self, action: &Action) -> Option<Instant> {
        self.0
            .get(&(action.resource.clone(), action.operation))
            .copied()
    }

    /// Notes that an action has started, so that the next action of its kind is delayed again.
    pub(super) fn end(&mut self, action: &Action) {
        self.0.remove(&(action.resource.clone(), action.operation));
    }
}
