//! Lets daemons take turns on their processors, if datagrams [cost
//! time](crate::host::ProcessorCost).
//!
//! Packets and timers then wait until their daemon has finished its earlier work, and has got a
//! core. The daemon that has waited longest runs first.

use ringwright_totem::{Instant, NodeId};

use super::Step;
use super::host::HostAction;
use crate::host::PacketInFlight;

/// The most packets that a daemon reads before it looks at its timers and yields its core.
const BATCH: usize = 64;
/// The most timers that a daemon handles in one turn: those of the ring, of knet and of the disk.
const TIMERS: usize = 3;
/// The most packets that wait for a busy daemon. Both daemons enlarge their sockets' buffers to
/// some megabytes.
const UNREAD_MAX: usize = 4096;

impl Step {
    /// Keeps a packet for its daemon's next turn.
    pub(super) fn add_to_backlog(&mut self, flight: PacketInFlight) {
        let backlog = &mut self.host(flight.to).backlog;
        if backlog.len() < UNREAD_MAX {
            backlog.push_back(flight);
        } else {
            self.network.overflow(self.now, flight.from, flight.to);
        }
    }

    /// Returns the time from which a daemon waits for a core.
    pub(super) fn next_turn(&self, node: NodeId) -> Option<(Instant, HostAction)> {
        let host = &self.hosts[&node];
        // A daemon that is waiting keeps its place.
        if let Some(waiting) = host.queued_action.filter(|(at, _)| *at <= self.now) {
            return Some(waiting);
        }
        let at = if host.backlog.is_empty() {
            host.due(self.now)?.0
        } else {
            self.now
        };
        Some((
            at.max(self.network.processors.busy_until(node)),
            HostAction::Turn,
        ))
    }

    /// Lets a daemon read a batch of packets, and handle the timers that are due.
    pub(super) fn take_turn(&mut self, node: NodeId) {
        let now = self.now;
        if let Some((at, action)) = self.host(node).queued_action.take() {
            self.next_actions.remove(&(at, node, action));
        }
        self.network.processors.wake(now, node);
        for _ in 0..BATCH {
            let Some(flight) = self.host(node).backlog.pop_front() else {
                break;
            };
            self.network.processors.charge(now, node, 1);
            self.deliver(flight);
        }
        for _ in 0..TIMERS {
            let Some((_, action)) = self.host(node).due(now).filter(|(at, _)| *at <= now) else {
                break;
            };
            self.handle_action(node, action);
        }
    }
}
