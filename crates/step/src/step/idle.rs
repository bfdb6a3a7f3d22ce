//! Fast-forwards over time in which the cluster is idle.
//!
//! An idle ring still passes its token, which would make long scripts slow. When nothing else can
//! happen, the engine adds the time to the history's clock without simulating it, and the nodes
//! don't notice.

use std::time::Duration;

use ringwright_conf as conf;
use ringwright_totem::ring::PhaseName;
use ringwright_totem::{Config, Instant};

use super::Step;
use super::host::StepHost;

/// Time without events after which idle time is skipped, if all running nodes are in one settled
/// ring.
const SETTLED_AFTER: Duration = Duration::from_secs(2);
/// Time without events after which idle time is skipped in other clusters, such as those on knet,
/// whose links have their own timers. No built-in timer is longer than this, but a corosync.conf
/// may set longer ones.
const IDLE_AFTER: Duration = Duration::from_secs(20);
/// Only multiples of this are skipped. The remainder is simulated, so the next event may find the
/// token at any node, and a caller that polls every few milliseconds misses nothing.
const SKIP_UNIT: Duration = Duration::from_secs(3);
/// Time until the next attempt if the cluster isn't idle.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The last time at which anything happened in a cluster.
#[derive(Debug, Default)]
pub(super) struct LastChange {
    /// The engine's time at which the change was noticed.
    at: Instant,
    /// The numbers of events, commands and losses up to that time.
    counts: (usize, usize, usize),
    /// Before this time, nothing is skipped.
    next_check: Instant,
}

impl Step {
    /// Records the timers of a daemon's file. No time is skipped while one of them may still change
    /// something.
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

    /// Skips most of the time until `limit`, if nothing but the position of an idle token would
    /// change by then.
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
        self.loops.is_none()
            && self.settings.managers.is_empty()
            && self.devices.is_none()
            && self.triggers.is_empty()
            && self.network.is_steady()
            && self.hosts.values().all(is_host_idle)
            // A ring that has lost its token at a dead interface looks idle until its timeout.
            && self.hosts.iter().all(|(id, host)| host.is_off() || self.network.is_usable(*id) || is_alone(host))
            && (self.now.since(self.last_change.at) >= IDLE_AFTER.max(self.longest_timer) || self.is_in_settled_ring())
            // With `last_man_standing`, the members lower the expected votes after a configured
            // time, so the cluster may still change.
            && !self.settings.ids().iter().any(|node| self.settings.quorum_of(*node).last_man_standing != 0)
    }

    /// Returns true if all running nodes are in one ring without knet, and no timer depends on
    /// earlier events.
    fn is_in_settled_ring(&self) -> bool {
        let running = || self.hosts.values().filter_map(StepHost::running);
        let count = running().count();
        running().all(|running| {
            let ring = running.node.stack().engine().ring();
            running.libknet.is_none()
                && running.node.links().is_none()
                && ring.members().len() == count
                && ring.is_settled()
        })
    }
}

fn is_alone(host: &StepHost) -> bool {
    host.node()
        .is_some_and(|node| node.engine().ring().members().len() == 1)
}

fn is_host_idle(host: &StepHost) -> bool {
    match host.running() {
        Some(running) => {
            let phase = running.node.stack().engine().ring().phase();
            !host.paused
                && !running.is_send_only()
                && host.writing.is_none()
                // A coordinator renews its leases all the time, so it is never idle.
                && !running.node.stack().has_coordinator()
                && phase == PhaseName::Operational
                // The node forgets a stall after some time on its own clock, which doesn't advance
                // during skipped time.
                && !running.node.stack().engine().ring().remembers_stall()
        }
        None => host.is_off(),
    }
}
