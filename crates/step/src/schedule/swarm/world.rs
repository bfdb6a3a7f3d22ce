//! The environment of a swarm schedule: the properties of its machines and its network that hold
//! for the whole run, such as the number of nodes, the latency and the speed of the disks. The seed
//! picks each from a table here, before any fault is drawn.

use std::fmt;
use std::time::Duration;

use ringwright_totem::NodeId;

use crate::Rng;
use crate::schedule::conf;
use crate::script::Link;
use crate::settings::Settings;

/// The name of the corosync.conf that lists all nodes.
pub(super) const WHOLE: &str = "whole.conf";
/// The name of the corosync.conf without the last node.
pub(super) const SMALLER: &str = "smaller.conf";

/// The numbers of nodes that a seed picks from. In this table and the following ones, a repeated
/// value is more likely.
const NODES: [u32; 12] = [2, 3, 3, 3, 3, 3, 4, 5, 5, 5, 7, 8];
/// The numbers of knet links; 0 means udpu.
const LINKS: [u64; 5] = [0, 0, 1, 1, 2];
/// The round-trip times between two nodes, in microseconds.
const ROUND_TRIPS_US: [u64; 10] = [
    100, 100, 100, 100, 1000, 5000, 20_000, 80_000, 150_000, 300_000,
];
/// The bandwidths of a path in kbit/s; 0 is unlimited.
const RATES_KBIT: [u32; 5] = [0, 0, 0, 20_000, 2000];
/// The longest times for a disk to store a ring sequence, in milliseconds.
const SYNC_TIMES_MS: [u64; 6] = [0, 0, 2, 20, 250, 2000];
/// The longest scheduling delays of a daemon, in milliseconds.
const SCHEDULING_DELAYS_MS: [u64; 6] = [0, 0, 0, 0, 20, 150];
/// The largest errors of a clock's rate, in parts per million.
const CLOCK_ERRORS: [u32; 3] = [0, 100, 10_000];
/// Lines for the `totem` section of corosync.conf; an empty text keeps the defaults.
const TIMERS: [&str; 10] = [
    "",
    "",
    "",
    "",
    "",
    "token: 1000\nfailure_detection: fast\n",
    "failure_detection: patient\n",
    "token: 1000\n",
    "token: 3000\n",
    "token: 10000\n",
];

/// The `totem` lines for more than eight nodes, whose default token timeout would make a run last
/// ten minutes.
const LARGE_TIMERS: [&str; 2] = [
    "token: 1000\ntoken_coefficient: 50\n",
    "token: 1000\ntoken_coefficient: 50\nfailure_detection: fast\n",
];

/// Large clusters take long to simulate, so they are rare. Each entry `(n, nodes)` gives one seed
/// in `n` that many nodes.
const LARGE: [(u64, u32); 3] = [(2000, 64), (500, 32), (100, 16)];

/// The machines and the network of one seed.
pub(super) struct World {
    /// The cluster's settings, including its files, disks and clocks.
    pub(super) settings: Settings,
    /// The number of links of knet; 0 without knet.
    pub(super) links: u64,
    /// The lines that were added to the `totem` section.
    timers: &'static str,
    /// The properties of all paths.
    link: Link,
    /// The host whose firewall drops most pings.
    filter: Option<NodeId>,
    /// The longest scheduling delay: every daemon is repeatedly paused for up to this long. Zero if
    /// processors are idle.
    pub(super) scheduling_delay: Duration,
}

impl World {
    pub(super) fn draw(rng: &mut Rng, nodes: Option<u32>) -> Self {
        let large = LARGE.iter().find(|(one_in, _)| rng.below(*one_in) == 0);
        let drawn = large.map_or(*rng.pick(&NODES), |(_, nodes)| *nodes);
        let (nodes, links) = (nodes.unwrap_or(drawn), *rng.pick(&LINKS));
        let timers = *rng.pick(if nodes > 8 {
            &LARGE_TIMERS[..]
        } else {
            &TIMERS
        });
        let crypto = "crypto_cipher: aes256\ncrypto_hash: sha256\n";
        let totem = [timers, if links > 0 { crypto } else { "" }].concat();
        let [whole, smaller] = [nodes, nodes - 1].map(|nodes| conf::text(nodes, links, &totem, ""));
        let mut setup = conf::setup(&whole);
        setup.files.insert(WHOLE.into(), whole.into());
        setup.files.insert(SMALLER.into(), smaller.into());
        let mut settings = Settings::from_setup(setup, rng.bits()).with_resources();
        settings.sync_time = Duration::from_millis(*rng.pick(&SYNC_TIMES_MS));
        settings.clock_error = *rng.pick(&CLOCK_ERRORS);
        // A ring is only stable if its token circulates well within its timeout, so the delay of
        // each hop is capped.
        let hop_max = settings.timing.token() / 4 / nodes;
        let one_way = hop_max.min(Duration::from_micros(*rng.pick(&ROUND_TRIPS_US)) / 2);
        let scheduling_delay = Duration::from_millis(*rng.pick(&SCHEDULING_DELAYS_MS));
        Self {
            links,
            timers,
            link: Link {
                delay: one_way * 9 / 10,
                jitter: one_way / 5,
                rate: *rng.pick(&RATES_KBIT),
                ..Link::default()
            },
            filter: rng.chance(150).then(|| *rng.pick(&settings.ids())),
            scheduling_delay: scheduling_delay.min(hop_max),
            settings,
        }
    }

    /// Returns the properties of a path without faults.
    pub(super) fn link(&self, from: NodeId, to: NodeId) -> Link {
        let is_filtered = [Some(from), Some(to)].contains(&self.filter);
        Link {
            ping_loss: if is_filtered { 900 } else { 0 },
            ..self.link.clone()
        }
    }

    /// Returns the time that the token takes to go round without faults.
    pub(super) fn rotation(&self) -> Duration {
        (self.link.delay + self.link.jitter + self.scheduling_delay / 2) * self.settings.nodes
    }

    /// Returns the duration of a membership change in which corosync declares a node failed.
    pub(super) fn round(&self) -> Duration {
        self.settings.timing.token() + self.settings.timing.consensus()
    }
}

impl fmt::Display for World {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { link, settings, .. } = self;
        write!(f, "{} nodes on ", settings.nodes)?;
        match self.links {
            0 => f.write_str("udpu")?,
            1 => f.write_str("knet")?,
            links => write!(f, "{links} links of knet")?,
        }
        for line in self.timers.lines() {
            write!(f, ", `{line}`")?;
        }
        let round_trip = link.delay * 2 + link.jitter;
        write!(f, ", round trip {round_trip:.1?}")?;
        if link.rate > 0 {
            write!(f, ", {} kbit/s", link.rate)?;
        }
        for (what, time) in [
            ("syncs", settings.sync_time),
            ("waits for the processor", self.scheduling_delay),
        ] {
            if !time.is_zero() {
                write!(f, ", {what} of up to {time:.0?}")?;
            }
        }
        match self.filter {
            Some(node) => write!(f, ", n{node} filters pings"),
            None => Ok(()),
        }
    }
}
