//! The processor time that daemons spend on datagrams.
//!
//! Without this cost, a change of membership in which every node sends to every other node would be
//! as quick in a large ring as in a small ring, and no timer would ever be late.

use std::time::Duration;

use ringwright_map::VecMap;
use ringwright_totem::{Instant, NodeId};
use serde::{Deserialize, Serialize};

/// Waking a process costs as much as this many datagrams.
const WAKEUP_DATAGRAMS: u32 = 2;

/// How fast the machines' processors are. By default, work takes no time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ProcessorCost {
    /// The time for sending or for receiving one datagram, in µs.
    pub datagram_us: u32,
    /// The number of cores that all daemons share, as on a testbed; 0 if each daemon has its own
    /// core.
    pub shared_cores: u32,
}

impl ProcessorCost {
    /// A core of a virtual machine for each daemon. 48 real daemons on two cores handled 25,800
    /// encrypted packets for a kill that took 0.48 s (`docs/measurements/tables/scale.txt`).
    pub const USUAL: Self = Self {
        datagram_us: 20,
        shared_cores: 0,
    };
}

/// The times until which the daemons and the cores are busy.
#[derive(Debug, Default)]
pub struct Processors {
    /// The time for one datagram.
    datagram: Duration,
    /// When each daemon has finished its work so far.
    daemons: VecMap<NodeId, Instant>,
    /// When each shared core is free. The first core runs the daemon that was woken last.
    cores: Vec<Instant>,
}

impl Processors {
    /// Creates idle processors.
    #[must_use]
    pub fn new(cost: ProcessorCost) -> Self {
        Self {
            datagram: Duration::from_micros(cost.datagram_us.into()),
            daemons: VecMap::new(),
            cores: vec![Instant::ZERO; cost.shared_cores as usize],
        }
    }

    /// Returns true if work takes time.
    pub(crate) fn has_cost(&self) -> bool {
        !self.datagram.is_zero()
    }

    /// Returns when a daemon has finished its work so far.
    pub(crate) fn busy_until(&self, node: NodeId) -> Instant {
        self.daemons.get(&node).copied().unwrap_or(Instant::ZERO)
    }

    /// Returns the earliest time at which another daemon gets a core.
    pub(crate) fn next_free_core(&self) -> Instant {
        self.cores.iter().copied().min().unwrap_or(Instant::ZERO)
    }

    /// Wakes a daemon on the core that is free first.
    pub fn wake(&mut self, now: Instant, node: NodeId) {
        self.cores.sort_unstable();
        // A daemon that has had more work waiting didn't go to sleep.
        if self.busy_until(node) < now {
            self.charge(now, node, WAKEUP_DATAGRAMS);
        }
    }

    /// Charges a daemon for this many datagrams, and returns when it has handled them.
    pub fn charge(&mut self, now: Instant, node: NodeId, datagrams: u32) -> Instant {
        if !self.has_cost() {
            return now;
        }
        let begin = now
            .max(self.busy_until(node))
            .max(self.cores.first().copied().unwrap_or(now));
        let end = begin + self.datagram * datagrams;
        self.daemons.insert(node, end);
        if let Some(core) = self.cores.first_mut() {
            *core = end;
        }
        end
    }
}
