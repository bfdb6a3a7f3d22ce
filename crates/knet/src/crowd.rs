//! A large cluster checks its links and advertises its routes less often.
//!
//! Links grow with the square of the nodes. What is cheap for each link of a small cluster would drown the ring's own messages in a
//! large one, and a network that is drowning makes every link look broken.

use core::time::Duration;

/// Up to this many nodes, a cluster is small.
const SMALL_MAX: usize = 16;

/// Time for each node before a silent link is checked. The ring waits two and a half times as long for a member.
const GRACE: Duration = Duration::from_millis(5);

/// Time for each node from a change of routes to its advertisement, at most.
const CHANGE_DELAY: Duration = Duration::from_millis(50);

/// The size of a large cluster.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Crowd {
    nodes: u32,
}

impl Crowd {
    /// Returns `None` for a small cluster.
    pub(crate) fn of(nodes: usize) -> Option<Self> {
        let count = u32::try_from(nodes).unwrap_or(u32::MAX);
        (nodes > SMALL_MAX).then_some(Self { nodes: count })
    }

    /// Returns how long after a message its link is checked. Any message from the other end makes that needless.
    pub(crate) fn grace(self) -> Duration {
        GRACE * self.nodes
    }

    /// Returns the shortest time between two pings of a link.
    pub(crate) fn ping_pause(self) -> Duration {
        self.grace() / 8
    }

    /// Returns the time between two advertisements without a change: a packet a second.
    pub(crate) fn routes_interval(self) -> Duration {
        Duration::from_secs(self.nodes.into())
    }

    /// Returns how long a change of routes waits for further ones, and for the ring to form. It differs with the node's `rank` in the
    /// nodelist, so that not all advertise at once.
    pub(crate) fn routes_delay(self, rank: usize) -> Duration {
        let rank = u32::try_from(rank).map_or(self.nodes, |rank| rank.min(self.nodes));
        CHANGE_DELAY * self.nodes.midpoint(rank)
    }
}
