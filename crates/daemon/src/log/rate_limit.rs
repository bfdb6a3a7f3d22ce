//! Limits the number of log lines from each call site, so that a fault which repeats itself can't
//! flood the log. Suppressed lines are counted, and reported every ten minutes.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::time::{Instant, sleep};
use tracing::{Event, Subscriber, warn};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::Context;

/// Maximum number of lines per call site and [`PERIOD`]. It is this high because a thousand
/// resources may start at once.
const LINES_MAX: u32 = 1000;
const PERIOD: Duration = Duration::from_mins(10);

/// The target of cluster events, which have their own limits and summaries.
const CLUSTER_EVENTS: &str = "ringwright_runtime::log";

/// A `tracing` layer that passes a limited number of lines per call site, and counts the rest.
#[derive(Clone, Debug, Default)]
pub(super) struct RateLimit {
    /// For each call site, the start of its current period and the number of lines since then.
    call_sites: Arc<Mutex<BTreeMap<CallSite, (Instant, u32)>>>,
    /// The number of lines suppressed since the last report.
    suppressed: Arc<AtomicU64>,
}

/// The source file and line number of a logging call.
type CallSite = (Option<&'static str>, Option<u32>);

impl RateLimit {
    fn passes(&self, call_site: CallSite, now: Instant) -> bool {
        let mut call_sites = self
            .call_sites
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let (since, lines) = call_sites.entry(call_site).or_insert((now, 0));
        if now.saturating_duration_since(*since) >= PERIOD {
            (*since, *lines) = (now, 0);
        }
        *lines = lines.saturating_add(1);
        let passes = *lines <= LINES_MAX;
        if !passes {
            self.suppressed.fetch_add(1, Ordering::Relaxed);
        }
        passes
    }

    /// Periodically reports how many lines were dropped; never returns.
    pub(super) async fn report(self) {
        loop {
            sleep(PERIOD).await;
            let count = self.suppressed.swap(0, Ordering::Relaxed);
            if count > 0 {
                warn!("{count} repeated log lines were suppressed");
            }
        }
    }
}

impl<S: Subscriber> Layer<S> for RateLimit {
    fn event_enabled(&self, event: &Event<'_>, _: Context<'_, S>) -> bool {
        let from = event.metadata();
        from.target() == CLUSTER_EVENTS || self.passes((from.file(), from.line()), Instant::now())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_place_has_its_own_limit() {
        let (limit, now) = (RateLimit::default(), Instant::now());
        let passed = |line, now| {
            let lines = (0..5000).filter(|_| limit.passes((Some("lease.rs"), Some(line)), now));
            lines.count()
        };
        assert_eq!(passed(1, now), 1000);
        assert_eq!(passed(2, now), 1000);
        assert_eq!(passed(1, now + PERIOD / 2), 0);
        assert_eq!(passed(1, now + PERIOD), 1000);
        assert_eq!(limit.suppressed.load(Ordering::Relaxed), 17_000);
    }
}
