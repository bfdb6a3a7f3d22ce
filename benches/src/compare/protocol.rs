//! The description of a protocol in the comparison: its name, its timers, and how its nodes are
//! created.
//!
//! A protocol is either a Totem ring, which `ringwright_sims` simulates, or a library behind the
//! trait [`Member`].

use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;

use ringwright_sims::Implementation;
use ringwright_sims::convergence::{Driver, Measurement, TotemCluster, Trial, Waits, default_conf};
use ringwright_totem::ring::timing::Timing;

use super::member::{Member, NewMember, StartParameters};
use super::simulated::Simulation;

/// The address of node 1, in the network that is reserved for benchmarks.
const FIRST_ADDRESS: Ipv4Addr = Ipv4Addr::new(198, 18, 0, 1);
/// The most nodes of a Totem ring: corosync's `PROCESSOR_COUNT_MAX`.
const RING_NODES_MAX: u32 = 384;
/// corosync 3.1's default `token` and `token_coefficient`, in ms.
const TOKEN_MS: [(&str, u128); 2] = [("token", 3000), ("token_coefficient", 650)];
/// About how long ringwright's fast mode takes to agree on a cut among five nodes, in ms.
const FAST_CUT_MS: u32 = 220;
/// The same for the gossip libraries.
const GOSSIP_CUT_MS: u32 = 5500;
/// The same for corosync and ringwright's patient mode.
const PATIENT_CUT_MS: u32 = 11_000;
/// The trade-off scales each protocol's timers so that a cut takes about these times in ms. They
/// include all protocols' defaults.
pub(super) const SWEPT_CUTS_MS: [u32; 6] =
    [110, FAST_CUT_MS, 660, 1980, GOSSIP_CUT_MS, PATIENT_CUT_MS];
/// How often serf tries to reach a lost member.
const SERF_RECONNECT: Duration = Duration::from_secs(30);

/// What kind of code a protocol is.
#[derive(Clone, Copy, Debug)]
pub(super) enum Kind {
    /// A daemon that speaks Totem.
    Ring {
        /// The daemon.
        implementation: Implementation,
        /// True for ringwright with fast failure detection.
        is_fast: bool,
    },
    /// The program `serf`, which is built on memberlist. It is written in Go, so it can't be
    /// simulated.
    Serf,
    /// A library behind the trait [`Member`].
    Library {
        /// Creates a node.
        new: NewMember,
        /// Runs a real node with the library's own sockets and clock. With `None`, a real node is a
        /// [`Member`] too.
        run_natively: Option<fn(&StartParameters) -> io::Result<()>>,
        /// How long trials wait at the default timers.
        waits: Waits,
    },
}

/// A membership protocol that can be measured.
#[derive(Clone, Debug)]
pub struct Protocol {
    /// The name in options, tables and plots.
    name: String,
    /// What the protocol is, and its default timers.
    pub(super) about: String,
    /// About how long five nodes take to agree on a cut at the default timers, in ms.
    default_cut_ms: u32,
    /// Which implementation runs the protocol.
    pub(super) kind: Kind,
}

impl Protocol {
    /// Describes a library. `name` is a short word for options and tables, `about` says in a line
    /// what the library is and which timers it has, and `new` creates a node each time that one
    /// starts. It is a plain function, so each setting of a library needs a protocol of its own.
    ///
    /// Its clusters warm up for 10 s, and count as never converging after five minutes. The
    /// trade-off sweeps its timers from a fiftieth to twice their defaults.
    #[must_use]
    pub fn new(name: &str, about: &str, new: fn(&StartParameters) -> Box<dyn Member>) -> Self {
        Self::library(name, about, new, Waits::default(), None)
    }

    pub(super) fn library(
        name: &str,
        about: &str,
        new: NewMember,
        waits: Waits,
        run_natively: Option<fn(&StartParameters) -> io::Result<()>>,
    ) -> Self {
        Self {
            name: name.into(),
            about: about.into(),
            default_cut_ms: GOSSIP_CUT_MS,
            kind: Kind::Library {
                new,
                run_natively,
                waits,
            },
        }
    }

    /// Returns ringwright's two modes and the model of corosync.
    pub(super) fn totem_protocols() -> [Self; 3] {
        let ring = |name: &str, about: &str, implementation, is_fast| Self {
            name: name.into(),
            about: about.into(),
            default_cut_ms: if is_fast { FAST_CUT_MS } else { PATIENT_CUT_MS },
            kind: Kind::Ring {
                implementation,
                is_fast,
            },
        };
        [
            ring(
                "fast",
                "ringwright over knet with fast failure detection, its default",
                Implementation::Ringwright,
                true,
            ),
            ring(
                "patient",
                "ringwright with corosync's timeouts, as it runs under Pacemaker or with services",
                Implementation::Ringwright,
                false,
            ),
            ring(
                "corosync",
                "a model of corosync 3.1.7 over knet; the token timeout is 3 s, plus 0.65 s for each node beyond two",
                Implementation::Corosync3_1_7,
                false,
            ),
        ]
    }

    pub(super) fn memberlist() -> Self {
        Self {
            name: "memberlist".into(),
            about: "HashiCorp's memberlist (SWIM with Lifeguard) in `serf agent`, with the profile `lan`; only as real processes".into(),
            default_cut_ms: GOSSIP_CUT_MS,
            kind: Kind::Serf,
        }
    }

    /// Returns the lengths of the timers in the trade-off, in percent of their defaults. Timers
    /// that a daemon refuses are left out.
    pub(super) fn scales(&self, nodes: u32) -> Vec<u32> {
        let is_accepted = |scale: &u32| match self.kind {
            Kind::Ring {
                implementation,
                is_fast,
            } => TotemCluster::new(
                &ring_conf(is_fast, nodes, *scale, FIRST_ADDRESS),
                implementation,
            )
            .is_ok(),
            _ => true,
        };
        SWEPT_CUTS_MS
            .into_iter()
            .map(|ms| ms * 100 / self.default_cut_ms)
            .filter(is_accepted)
            .collect()
    }

    /// Returns the seconds for which an idle cluster is observed, instead of the `usual` seconds.
    /// Simulating chitchat's shortest timers would take longer than all the rest of the comparison.
    pub(super) fn idle_seconds(&self, usual: u32, scale: u32) -> u32 {
        /// The shortest timers that get the usual time, in percent.
        const AFFORDABLE: u32 = 12;
        if self.name == "chitchat" {
            (usual * scale.min(AFFORDABLE)).div_ceil(AFFORDABLE)
        } else {
            usual
        }
    }

    /// Returns the name in options, tables and plots.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Runs a trial in virtual time, on `nodes` nodes with the default timers.
    ///
    /// # Panics
    /// Panics if a ring would have more than 384 nodes, or for memberlist, which only runs as real
    /// processes.
    #[must_use]
    pub fn simulate(&self, nodes: u32, trial: &Trial) -> Measurement {
        trial.run(
            &mut *self.simulation(nodes, 100, trial),
            self.waits(nodes, 100),
        )
    }

    pub(super) fn is_ring(&self) -> bool {
        matches!(self.kind, Kind::Ring { .. })
    }

    /// Returns true if the protocol can have this many nodes.
    pub(super) fn supports_size(&self, nodes: u32) -> bool {
        !self.is_ring() || nodes <= RING_NODES_MAX
    }

    /// Returns a simulated cluster whose timers have `scale` percent of their default lengths.
    pub(super) fn simulation(&self, nodes: u32, scale: u32, trial: &Trial) -> Box<dyn Driver> {
        match self.kind {
            Kind::Ring {
                implementation,
                is_fast,
            } => Box::new(totem(implementation, is_fast, nodes, scale).simulation(trial)),
            Kind::Library { new, .. } => Box::new(Simulation::new(new, nodes, scale, trial)),
            Kind::Serf => panic!("memberlist only runs as real processes"),
        }
    }

    /// Returns how long trials wait for such a cluster.
    pub(super) fn waits(&self, nodes: u32, scale: u32) -> Waits {
        match self.kind {
            Kind::Ring {
                implementation,
                is_fast,
            } => totem(implementation, is_fast, nodes, scale).waits(),
            Kind::Serf => Waits {
                reconnect: SERF_RECONNECT,
                ..Waits::default()
            },
            Kind::Library { waits, .. } => Waits {
                warm_up: waits.warm_up * scale / 100,
                reconnect: waits.reconnect * scale / 100,
                limit: waits.limit * scale.max(100) / 100,
                ..waits
            },
        }
    }
}

/// Returns the corosync.conf of a ring whose timers have `scale` percent of their default lengths.
pub(super) fn ring_conf(is_fast: bool, nodes: u32, scale: u32, first: Ipv4Addr) -> String {
    let mode = if is_fast { "fast" } else { "patient" };
    let conf = TotemCluster::with_key(&default_conf(nodes, first), "failure_detection", mode);
    if scale == 100 {
        return conf;
    }
    let scaled = |ms: u128| ms * u128::from(scale) / 100;
    let mut timers = TOKEN_MS.map(|(key, ms)| (key, scaled(ms))).to_vec();
    if is_fast {
        let timing = Timing::new(nodes as usize);
        let detection = timing.detection();
        let [unreachable, suspect, pulse] = [
            detection.unreachable,
            detection.suspect_timeout,
            detection.hold_limit,
        ]
        .map(|it| it.as_millis());
        // Operators lengthen `detect_unreachable`, so it also gets the pulse's share.
        // `detect_silence` follows `token` by itself.
        let kept_pulse = scaled(pulse).min(pulse);
        timers.extend([
            (
                "detect_unreachable",
                scaled(unreachable + pulse) - kept_pulse,
            ),
            ("detect_suspect_timeout", scaled(suspect)),
            ("detect_pulse", kept_pulse),
        ]);
    }
    timers.into_iter().fold(conf, |conf, (key, ms)| {
        TotemCluster::with_key(&conf, key, ms)
    })
}

fn totem(implementation: Implementation, is_fast: bool, nodes: u32, scale: u32) -> TotemCluster {
    let conf = ring_conf(is_fast, nodes, scale, FIRST_ADDRESS);
    TotemCluster::new(&conf, implementation).expect("a valid corosync.conf")
}
