//! Scales intervals with the size of the cluster: a large cluster checks its links and advertises
//! its routes less often.
//!
//! The number of links grows with the square of the nodes. Traffic that is cheap in a small cluster
//! would displace the ring's own messages in a large cluster, and on an overloaded network every
//! link looks broken.

use core::time::Duration;

use ringwright_totem::tuning::{BACKGROUND_INTERVAL, PING_INTERVAL, SETUP_INTERVAL, SMALL_CLUSTER};

/// The time for one datagram if all nodes share a slow processor.
const DATAGRAM_TIME: Duration = Duration::from_micros(300);

/// Computes the intervals of a cluster with more than 16 nodes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct IntervalScaling {
    /// The number of nodes.
    nodes: u32,
}

impl IntervalScaling {
    /// Returns `None` for a small cluster.
    pub(crate) fn of(nodes: usize) -> Option<Self> {
        let count = u32::try_from(nodes).unwrap_or(u32::MAX);
        (nodes > SMALL_CLUSTER).then_some(Self { nodes: count })
    }

    /// Returns how long after sending a message a node pings the link, unless a message from the
    /// other end has arrived meanwhile. The ring waits two and a half times as long for a member.
    pub(crate) fn grace(self) -> Duration {
        PING_INTERVAL * self.nodes
    }

    /// Returns how long a rotation may take in which every node sends to all other nodes, and at
    /// least [`Self::grace`].
    pub(crate) fn busy_rotation(self) -> Duration {
        self.grace().max(DATAGRAM_TIME * self.nodes * self.nodes)
    }

    /// Returns the shortest time between two pings of a link.
    pub(crate) fn ping_pause(self) -> Duration {
        self.grace() / 8
    }

    /// Returns the time between two advertisements of unchanged routes. On average, a node then
    /// sends one such packet a second.
    pub(crate) fn routes_interval(self) -> Duration {
        BACKGROUND_INTERVAL * self.nodes
    }

    /// Returns how long a change of routes waits for further ones, and for the ring to form. It
    /// differs with the node's `rank` in the nodelist, so that not all advertise at once.
    pub(crate) fn routes_delay(self, rank: usize) -> Duration {
        let rank = u32::try_from(rank).map_or(self.nodes, |rank| rank.min(self.nodes));
        SETUP_INTERVAL * self.nodes.midpoint(rank)
    }
}
