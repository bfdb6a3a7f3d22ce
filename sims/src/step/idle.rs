//! Skips idle time.

use std::time::Duration;

use ringwright_config as conf;
use ringwright_node::ring::PhaseName;
use ringwright_node::{Config, Instant};

use super::Step;
use super::host::Host;

/// Time without events after which idle time is skipped, if all running nodes are in one settled ring.
const SETTLED_AFTER: Duration = Duration::from_secs(2);
/// The same for other clusters, such as those on knet, whose links have their own timers. No built-in timer is longer; the files may
/// set longer ones.
const IDLE_AFTER: Duration = Duration::from_secs(20);
/// Only multiples of this are skipped, so that the next event finds the token at any node, and a caller that polls every few
/// milliseconds misses nothing.
const SKIP_UNIT: Duration = Duration::from_secs(3);
/// Time until the next attempt if the cluster isn't idle.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The last change of a cluster.
#[derive(Debug, Default)]
pub(super) struct LastChange {
    at: Instant,
    /// The numbers of events, verbs and losses up to that time.
    counts: (usize, usize, usize),
    /// Before this time, nothing is skipped.
    next_check: Instant,
}

impl Step {
    /// Records the timers of a daemon's file. No time is skipped while one of them may still change something.
    pub(super) fn note_timers(&mut self, config: &Config, knet: Option<&conf::Knet>) {
        let timing = config.timing();
        // A link goes down, and then comes up again.
        let change = |link: &conf::Link| {
            link.ping_timeout + link.ping_interval * (u32::from(link.pong_count) + 1)
        };
        let links = knet.iter().flat_map(|knet| &knet.links).map(change);
        let ring = timing.token().max(timing.merge()).max(timing.downcheck());
        let longest = ring + links.max().unwrap_or_default();
        self.longest_timer = self.longest_timer.max(longest);
    }

    /// Skips most of the time until `limit` if only the position of an idle token would change by then. The nodes don't notice the
    /// skipped time.
    pub(super) fn skip_idle(&mut self, limit: Instant) {
        let counts = (
            self.history.records.len(),
            self.history.applied.len(),
            self.network.losses().counts.len(),
        );
        if counts != self.last_change.counts {
            self.last_change = LastChange {
                at: self.now,
                counts,
                next_check: self.now + SETTLED_AFTER,
            };
        }
        let rest = limit.since(self.now);
        if self.now < self.last_change.next_check || rest < SKIP_UNIT {
            return;
        }
        if !self.is_idle() {
            self.last_change.next_check = self.now + RETRY_AFTER;
            return;
        }
        let skipped =
            SKIP_UNIT * u32::try_from(rest.as_secs() / SKIP_UNIT.as_secs()).unwrap_or(u32::MAX);
        self.history.skipped += skipped;
        self.network.skip(skipped);
    }

    /// Returns true if all running nodes are in a ring, and only its token is in flight.
    fn is_idle(&self) -> bool {
        self.settings.managers.is_empty()
            && self.server.is_none()
            && self.triggers.is_empty()
            && self.network.is_steady()
            && self.hosts.values().all(is_host_idle)
            // A ring that has lost its token at a dead interface looks idle until its timeout.
            && self.hosts.iter().all(|(id, host)| host.is_off() || self.network.is_usable(*id) || is_alone(host))
            && (self.now.since(self.last_change.at) >= IDLE_AFTER.max(self.longest_timer) || self.is_in_settled_ring())
            // With `last_man_standing`, members lower the expected votes after a configured time.
            && !self.settings.ids().iter().any(|node| self.settings.quorum_of(*node).last_man_standing != 0)
    }

    /// Returns true if all running nodes are in one ring without knet, and no timer depends on earlier events.
    fn is_in_settled_ring(&self) -> bool {
        let running = || self.hosts.values().filter_map(Host::running);
        let count = running().count();
        running().all(|running| {
            let ring = running.node.engine().ring();
            running.links.is_none() && ring.members().len() == count && ring.is_settled()
        })
    }
}

fn is_alone(host: &Host) -> bool {
    host.node()
        .is_some_and(|node| node.engine().ring().members().len() == 1)
}

fn is_host_idle(host: &Host) -> bool {
    match host.running() {
        Some(running) => {
            let phase = running.node.engine().ring().phase();
            !host.paused
                && !running.deaf()
                && host.writing.is_none()
                // Leases are renewed all the time.
                && running.node.coordinator().is_none()
                && phase == PhaseName::Operational
                // The node's clock would skip the time in which it forgets.
                && !running.node.engine().ring().remembers_stall()
        }
        None => host.is_off(),
    }
}
