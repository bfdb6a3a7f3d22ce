//! Simulated hardware watchdogs, which reset a machine when its daemon stops feeding them. A daemon
//! only feeds its watchdog while its lease lasts, so a node that has lost quorum fences itself.

use std::time::Duration;

use ringwright_totem::NodeId;

use super::Step;
use super::resources::Work;

/// The interval at which a daemon checks its lease and feeds the watchdog, and at which the
/// watchdog checks its timeout.
const TICK: Duration = Duration::from_millis(250);

impl Step {
    /// Arms a machine's watchdog, as a daemon does by opening the device at its start.
    pub(super) fn arm_watchdog(&mut self, id: NodeId) {
        self.feed_watchdog(id);
        if !std::mem::replace(&mut self.resources.executor(id).watchdog.is_ticking, true) {
            self.schedule_job(self.now + TICK, id, Work::Watchdog);
        }
    }

    /// Feeds the watchdog, unless its lease has expired.
    fn feed_watchdog(&mut self, id: NodeId) {
        let now = self.hosts[&id].clock.local(self.now);
        let watchdog = &mut self.resources.executor(id).watchdog;
        if watchdog
            .lease
            .as_ref()
            .is_none_or(|lease| now < lease.until)
        {
            watchdog.fed = Some(now);
        }
    }

    /// Resets the machine if its watchdog has expired; otherwise a daemon that runs feeds it.
    pub(super) fn tick_watchdog(&mut self, id: NodeId) {
        self.schedule_job(self.now + TICK, id, Work::Watchdog);
        let (host, timeout) = (&self.hosts[&id], self.resources.environment.watchdog);
        let end = self.resources.executors[&id].watchdog.fed.zip(timeout);
        if end.is_some_and(|(fed, timeout)| host.clock.local(self.now) >= fed + timeout) {
            self.resources.environment.resets.push(id.0);
            self.switch_off(id, true);
        } else if host.is_launched() && !host.paused {
            self.feed_watchdog(id);
        }
    }
}
