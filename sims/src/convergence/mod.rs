//! Measures how long a cluster takes to adapt to a change, and how much it sends meanwhile, in virtual time.

mod fault;
mod rings;

use std::collections::BTreeMap;
use std::fmt::Write;
use std::net::Ipv4Addr;
use std::time::Duration;

use ringwright_node::{Instant, NodeId};
use serde::{Deserialize, Serialize};

use crate::Rng;
use crate::host::Traffic;
use crate::implementation::Implementation;
use crate::run::run_until;
use crate::script::{Link, Store, Verb};
use crate::settings::Settings;
use crate::setup::{Setup, SetupError};
use crate::step::Step;
use crate::world::World;

pub use fault::{Fault, UnknownFault};
use rings::Rings;

/// The time within which all nodes of a boot start.
pub const BOOT: Duration = Duration::from_millis(100);
/// The minimum time that a ring is idle before the fault.
const QUIET: Duration = Duration::from_secs(1);

/// The nodes and the network of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Site {
    /// The implementation that all machines run.
    pub implementation: Implementation,
    /// The number of nodes, 1 to 384.
    pub nodes: u32,
    /// `totem.token`, ms; 0 means the default.
    pub token: u32,
    /// `totem.token_coefficient`, ms for each node beyond two; corosync's default is 650.
    pub token_coefficient: u32,
    /// True if `totem.failure_detection` is `patient`, false if it is `fast`.
    pub is_patient: bool,
    /// True if the transport is knet, without encryption; false for udpu.
    pub is_knet: bool,
    /// The datagrams lost per thousand from the fault on, in every direction.
    pub loss: u32,
    /// The minimum latency of a datagram, µs; up to the same amount is added at random.
    pub latency: u32,
}

/// A single measurement of a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Trial {
    /// The cluster.
    pub site: Site,
    /// The fault.
    pub fault: Fault,
    /// The seed of all random choices: the affected node, the time of the fault, latencies and losses.
    pub seed: u64,
}

/// The result of a measurement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Measurement {
    /// Time from the change until the last remaining node has installed the ring of all remaining nodes; `None` if that takes
    /// longer than ten rounds of the protocol's own timers plus a minute.
    pub time: Option<Duration>,
    /// The traffic of all daemons in that time.
    pub traffic: Traffic,
    /// The number of rings that any node installed in that time.
    pub rings: usize,
}

impl Site {
    /// Returns the corosync.conf of all machines.
    #[must_use]
    pub fn conf(&self) -> String {
        let Self {
            token,
            token_coefficient,
            ..
        } = self;
        let detection = if self.is_patient { "patient" } else { "fast" };
        let transport = if self.is_knet { "knet" } else { "udpu" };
        let mut conf = format!(
            "totem {{\n version: 2\n cluster_name: bench\n transport: {transport}\n secauth: off\n token: {token}\n \
             token_coefficient: {token_coefficient}\n failure_detection: {detection}\n}}\nquorum {{\n provider: corosync_votequorum\n}}\nnodelist {{\n"
        );
        // The network reserved for benchmarks.
        let base = u32::from(Ipv4Addr::new(198, 18, 0, 0));
        for node in 1..=self.nodes {
            let address = Ipv4Addr::from(base + node);
            let _ = writeln!(
                conf,
                " node {{\n  ring0_addr: {address}\n  nodeid: {node}\n  name: n{node}\n }}"
            );
        }
        conf.push_str("}\n");
        conf
    }

    /// Returns the settings for a world of such machines.
    pub(crate) fn settings(&self, seed: u64) -> Result<Settings, SetupError> {
        let setup = Setup::from_conf(&self.conf(), self.implementation, &BTreeMap::new())?;
        Ok(Settings::from_setup(setup, seed))
    }

    /// Returns the link properties, which are the same between any two machines.
    pub(crate) fn link(&self, loss: u32) -> Link {
        let latency = Duration::from_micros(self.latency.into());
        Link {
            loss,
            delay: latency,
            jitter: latency,
            ..Link::default()
        }
    }
}

impl Trial {
    /// Runs the measurement.
    pub fn run(&self) -> Result<Measurement, SetupError> {
        Ok(self.prepare()?.run())
    }

    /// Runs everything that comes before the change.
    pub fn prepare(&self) -> Result<Prepared, SetupError> {
        let settings = self.site.settings(self.seed)?;
        let limit = time_limit(&settings);
        let mut experiment = Experiment::new(*self, &settings);
        let is_ready = experiment.prepare(limit);
        Ok(Prepared {
            experiment,
            is_ready,
            limit,
        })
    }
}

/// A cluster just before the change.
#[derive(Debug)]
pub struct Prepared {
    experiment: Experiment,
    /// True if the rings needed for the change have formed.
    is_ready: bool,
    limit: Duration,
}

impl Prepared {
    /// Applies the change, and waits for its effect.
    #[must_use]
    pub fn run(self) -> Measurement {
        let Self {
            mut experiment,
            is_ready,
            limit,
        } = self;
        let (from, before) = (experiment.world.now(), experiment.world.traffic());
        if !is_ready {
            return experiment.measured(from, before, None);
        }
        let all = experiment.all.clone();
        experiment.set_links(&all, experiment.trial.site.loss);
        experiment.inject_fault();
        let wanted = experiment
            .trial
            .fault
            .rings_after(&experiment.all, experiment.one);
        let until = experiment
            .rings
            .until(&mut experiment.world, &wanted, from + limit);
        experiment.measured(from, before, until)
    }
}

/// Returns the time limit for a change: ten rounds of the protocol's own timers, and a minute.
fn time_limit(settings: &Settings) -> Duration {
    10 * (settings.timing.token() + settings.timing.consensus()) + Duration::from_mins(1)
}

/// A cluster before, during and after a change.
#[derive(Debug)]
struct Experiment {
    trial: Trial,
    world: Step,
    rings: Rings,
    all: Vec<NodeId>,
    /// The affected node.
    one: NodeId,
    rng: Rng,
    /// The token rotation time of an idle ring.
    period: Duration,
}

impl Experiment {
    fn new(trial: Trial, settings: &Settings) -> Self {
        let mut rng = Rng::new(trial.seed ^ 0xC0_4E26);
        let all = settings.ids();
        let mut experiment = Self {
            trial,
            world: Step::new(settings),
            rings: Rings::default(),
            one: *rng.pick(&all),
            all,
            rng,
            period: settings.timing.hold(),
        };
        let all = experiment.all.clone();
        experiment.set_links(&all, 0);
        experiment
    }

    /// Runs everything that comes before the change. Returns false if no ring formed.
    fn prepare(&mut self, limit: Duration) -> bool {
        let (all, one) = (self.all.clone(), self.one);
        let started = match self.trial.fault {
            Fault::Boot => return true,
            Fault::Join => fault::without(&all, one),
            _ => all.clone(),
        };
        if !self.form_ring(&started, limit) {
            return false;
        }
        if self.trial.fault == Fault::Heal {
            self.cut(&fault::without(&all, one), &[one]);
            if !self.until(&[fault::without(&all, one), vec![one]], limit) {
                return false;
            }
        }
        // Spread the fault evenly over the ring's own period.
        let quiet = QUIET + self.rng.duration(2 * self.period);
        let until = self.world.now() + quiet;
        run_until(&mut self.world, until);
        true
    }

    /// Forms a ring by merging isolated groups two by two. Otherwise every node would notify all others of each node that it
    /// discovers: n³ datagrams.
    fn form_ring(&mut self, nodes: &[NodeId], limit: Duration) -> bool {
        self.cut(nodes, nodes);
        self.start(nodes);
        let mut width = 1;
        loop {
            let groups: Vec<_> = nodes.chunks(width).map(<[_]>::to_vec).collect();
            for group in &groups {
                self.set_links(group, 0);
            }
            if !self.until(&groups, limit) {
                return false;
            }
            if groups.len() == 1 {
                let all = self.all.clone();
                self.set_links(&all, 0);
                return true;
            }
            width *= 2;
        }
    }

    fn until(&mut self, wanted: &[Vec<NodeId>], limit: Duration) -> bool {
        let limit = self.world.now() + limit;
        self.rings.until(&mut self.world, wanted, limit).is_some()
    }

    fn inject_fault(&mut self) {
        let (all, one) = (self.all.clone(), self.one);
        match self.trial.fault {
            Fault::Boot => self.start(&all),
            Fault::Join => self.start(&[one]),
            Fault::Leave => self.world.apply(&Verb::Leave(one)),
            Fault::Kill => self.world.apply(&Verb::Crash(one)),
            Fault::Cut => self.cut(&fault::without(&all, one), &[one]),
            // The links are the same everywhere again.
            Fault::Heal => {}
            Fault::Halves => {
                let (one, other) = fault::halves(&all);
                self.cut(one, other);
            }
        }
    }

    /// Starts nodes one after another within [`BOOT`], or a single one at once.
    fn start(&mut self, nodes: &[NodeId]) {
        let from = self.world.now();
        let alone = nodes.len() == 1;
        let late = |rng: &mut Rng| {
            if alone {
                Duration::ZERO
            } else {
                rng.duration(BOOT)
            }
        };
        let mut starts: Vec<_> = nodes
            .iter()
            .map(|&node| (from + late(&mut self.rng), node))
            .collect();
        starts.sort_unstable();
        for (at, node) in starts {
            run_until(&mut self.world, at);
            let store = Store::Kept;
            self.world.apply(&Verb::Start { node, store });
        }
    }

    /// Gives all links between these nodes the same properties.
    fn set_links(&mut self, nodes: &[NodeId], loss: u32) {
        let (from, to) = (nodes.to_vec(), nodes.to_vec());
        let link = self.trial.site.link(loss);
        self.world.apply(&Verb::Link { from, to, link });
    }

    fn cut(&mut self, one: &[NodeId], other: &[NodeId]) {
        for (from, to) in [(one, other), (other, one)] {
            let (from, to, link) = (from.to_vec(), to.to_vec(), Link::cut());
            self.world.apply(&Verb::Link { from, to, link });
        }
    }

    fn measured(&self, from: Instant, before: Traffic, until: Option<Instant>) -> Measurement {
        Measurement {
            time: until.map(|until| until.since(from)),
            traffic: self.world.traffic() - before,
            rings: self.rings.formed_since(from),
        }
    }
}

#[cfg(test)]
mod tests;
