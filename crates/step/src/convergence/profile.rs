//! The network conditions under which convergence is measured: latency, packet loss, and hosts that
//! stall.
//!
//! A [`Profile`] is part of every [`Trial`](super::Trial), and is turned into link properties and
//! stall times here.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::Rng;
use crate::host::ProcessorCost;
use crate::script::Link;

/// The length of the shortest stall. Shorter stalls don't disturb any of the protocols.
const STALL_MIN: Duration = Duration::from_millis(10);

/// The latency and loss of a network, and the stalls of its hosts. The named profiles are
/// assumptions, not recordings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Profile {
    /// The least one-way latency within a region, in µs. Up to as much again is added to each
    /// packet at random.
    pub latency_us: u32,
    /// The one-way latency that is added between regions, in µs. Unless it is 0, the nodelist is
    /// split into three regions.
    pub region_latency_us: u32,
    /// The packets per thousand that each link loses, independently of each other.
    pub loss_permille: u32,
    /// The mean time between two stalls of the same host, in seconds; 0 if hosts never stall.
    pub stall_interval_s: u32,
    /// The longest stall in ms. Lengths are spread evenly on a logarithmic scale from 10 ms to
    /// this.
    pub stall_max_ms: u32,
    /// True if a stall only pauses the node's process, so that its host still answers pings.
    #[serde(default)]
    pub pauses_process: bool,
    /// The processor time that each datagram costs.
    pub processor: ProcessorCost,
}

impl Profile {
    /// A quiet local network.
    pub const LAN: Self = Self {
        latency_us: 100,
        region_latency_us: 0,
        loss_permille: 0,
        stall_interval_s: 0,
        stall_max_ms: 5000,
        pauses_process: false,
        processor: ProcessorCost::USUAL,
    };
    /// Virtual machines that stall now and then, as they do during snapshots and live migrations.
    pub const VM: Self = Self {
        latency_us: 200,
        stall_interval_s: 900,
        ..Self::LAN
    };
    /// Three regions with a round trip of 60 ms between them.
    pub const REGIONS: Self = Self {
        latency_us: 200,
        region_latency_us: 30_000,
        ..Self::LAN
    };
    /// A network that loses a tenth of all packets.
    pub const LOSSY: Self = Self {
        latency_us: 1000,
        loss_permille: 100,
        ..Self::LAN
    };

    /// Returns true if nothing in this network could make a healthy node look dead.
    #[must_use]
    pub fn is_quiet(&self) -> bool {
        self.loss_permille == 0 && self.stall_interval_s == 0
    }

    /// Returns this network with hosts that stall as often as in [`Profile::VM`].
    #[must_use]
    pub fn with_stalls(self) -> Self {
        let stall_interval_s = Self::VM.stall_interval_s;
        Self {
            stall_interval_s,
            ..self
        }
    }

    /// Returns this network with processes that pause as the hosts of [`Profile::VM`] stall.
    /// Source: the experiments in Dadgar, Phillips and Currey, "Lifeguard" (2018).
    #[must_use]
    pub fn with_pauses(self) -> Self {
        Self {
            pauses_process: true,
            ..self.with_stalls()
        }
    }

    /// Returns this network with the loss of [`Profile::LOSSY`].
    #[must_use]
    pub fn with_loss(self) -> Self {
        let loss_permille = Self::LOSSY.loss_permille;
        Self {
            loss_permille,
            ..self
        }
    }

    /// Returns the link between the nodes at two positions of a nodelist with `nodes` entries.
    pub(super) fn link(&self, from: usize, to: usize, nodes: usize) -> Link {
        let region = |position: usize| position * 3 / nodes;
        let latency = Duration::from_micros(self.latency_us.into());
        let mut delay = latency;
        if region(from) != region(to) {
            delay += Duration::from_micros(self.region_latency_us.into());
        }
        Link {
            loss: self.loss_permille,
            delay,
            jitter: latency,
            ..Link::default()
        }
    }

    /// Draws the time until any of `nodes` hosts stalls next, and the length of that stall. Returns
    /// `None` if hosts never stall.
    pub(super) fn next_stall(&self, nodes: usize, rng: &mut Rng) -> Option<(Duration, Duration)> {
        if self.stall_interval_s == 0 {
            return None;
        }
        let mut uniform = || rng.duration(Duration::from_secs(1)).as_secs_f64();
        let mean = Duration::from_secs(self.stall_interval_s.into()) / u32::try_from(nodes).ok()?;
        // Stalls are independent of each other, so the time between two of them is exponentially
        // distributed.
        let wait = mean.mul_f64(-(1.0 - uniform()).max(1e-9).ln());
        let longest = Duration::from_millis(self.stall_max_ms.into());
        let length = STALL_MIN.mul_f64(longest.div_duration_f64(STALL_MIN).powf(uniform()));
        Some((wait, length))
    }
}

impl fmt::Display for Profile {
    /// Describes the network in words.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let thousandth = |number: u32| f64::from(number) / 1000.0;
        let latency = thousandth(self.latency_us);
        write!(f, "a latency of {latency} to {} ms", 2.0 * latency)?;
        if self.region_latency_us > 0 {
            let between = thousandth(self.region_latency_us);
            write!(f, ", {between} ms more between three regions")?;
        }
        match self.loss_permille {
            0 => f.write_str(", no loss")?,
            loss => write!(f, ", {} % loss", f64::from(loss) / 10.0)?,
        }
        let longest = thousandth(self.stall_max_ms);
        let what = if self.pauses_process {
            "process pauses"
        } else {
            "host stalls"
        };
        match self.stall_interval_s {
            0 => f.write_str(", and no stalls"),
            interval => write!(
                f,
                ", and each {what} for 0.01 to {longest} s every {interval} s on average"
            ),
        }
    }
}
