//! Turns the command line of the comparison into a list of jobs, and holds their results.
//!
//! The results are stored as results.json, so that shards can be merged and the report rebuilt
//! without measuring again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use clap::{Args, ValueEnum};
use ringwright_conf::term::Failure;
use ringwright_run::bench::convergence::trade_off_trials;
use ringwright_run::bench::network::{NetworkOptions, parse_hours};
use ringwright_run::bench::shard::Part;
use ringwright_sims::convergence::{Measurement, Profile, Scenario, Trial, Waits};
use serde::{Deserialize, Serialize};

use super::protocol::{Kind, Protocol};

/// The scenarios that are measured at every size by default.
const AT_EVERY_SIZE: [Scenario; 3] = [Scenario::Join, Scenario::Kill, Scenario::Cut];
/// The scenarios that equal a cut here, because the clusters have one link and no quorum device.
const LIKE_CUT: [Scenario; 2] = [Scenario::PowerFailure, Scenario::LinkFailure];
/// Seconds for which an idle cluster's bytes are counted at every size.
const IDLE_SECONDS: u32 = 20;
/// The warm-up of real clusters and of their simulations, which keeps the real ones short.
const REAL_WARM_UP: Duration = Duration::from_secs(10);
/// The number of simulated runs with which each figure of real processes is compared.
const CHECK_SEEDS: u64 = 20;

/// A part of the comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Study {
    /// Every scenario with --nodes nodes, at the default timers
    Scenarios,
    /// A join, a kill and a cut at each of --sizes, and the bytes of an idle cluster
    Sizes,
    /// Detection time against false exclusions, over a sweep of each protocol's timers
    TradeOff,
    /// Real processes at each of --sizes, beside their simulation; needs root, an idle machine and
    /// over an hour
    Real,
    /// Only the simulated half of `real`, to merge with real results after the simulator has
    /// changed
    RealSimulated,
}

/// The options that choose what is measured.
#[derive(Debug, Args)]
pub(super) struct PlanOptions {
    /// The parts of the comparison, separated by commas
    #[arg(
        long,
        value_name = "STUDY",
        value_delimiter = ',',
        default_value = "scenarios,sizes,trade-off"
    )]
    studies: Vec<Study>,
    /// The protocols: fast, patient, corosync, foca, chitchat, memberlist (only in `real`), or a
    /// protocol that you have added [default: all]
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    protocols: Vec<String>,
    /// The scenarios; `ringwright bench convergence --help` describes them [default: see --studies]
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    scenarios: Vec<Scenario>,
    /// The number of nodes in `scenarios` and `trade-off`; several numbers repeat them
    #[arg(long, value_name = "N", value_delimiter = ',', default_value = "5", value_parser = clap::value_parser!(u32).range(2..=4096))]
    nodes: Vec<u32>,
    /// The numbers of nodes in `sizes` and `real`; rings end at 384 [default: 3,8,16,32; for `real`
    /// 3,8,16]
    #[arg(long, value_name = "N", value_delimiter = ',', value_parser = clap::value_parser!(u32).range(2..=4096))]
    sizes: Vec<u32>,
    /// Runs of each scenario; `sizes` takes a quarter as many, and above 8 nodes still fewer
    /// [default: 20; for `real` 3]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    seeds: Option<u64>,
    /// Simulated hours for each point of the trade-off; a sixth of it without stalls
    #[arg(long, default_value = "0.6", value_parser = parse_hours)]
    hours: f64,
    #[command(flatten)]
    network: NetworkOptions,
}

/// One run that is to be made.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Job {
    /// The part of the comparison.
    pub(super) study: Study,
    /// The name of the protocol.
    pub(super) protocol: String,
    /// The length of its timers in percent of their defaults.
    pub(super) scale: u32,
    /// The number of nodes.
    pub(super) nodes: u32,
    /// The scenario, the network and the seed.
    pub(super) trial: Trial,
}

impl Job {
    /// Returns how long this job waits for its protocol.
    pub(super) fn waits(&self, protocol: &Protocol) -> Waits {
        let mut waits = protocol.waits(self.nodes, self.scale);
        if self.study >= Study::Real {
            waits.warm_up = REAL_WARM_UP;
            // Quorum isn't read from the logs of real processes.
            waits.quorum = Duration::ZERO;
        }
        waits
    }

    pub(super) fn simulate(&self, protocol: &Protocol) -> Measurement {
        let mut cluster = protocol.simulation(self.nodes, self.scale, &self.trial);
        self.trial.run(&mut *cluster, self.waits(protocol))
    }
}

impl PlanOptions {
    /// Returns the protocols that the options name.
    pub(super) fn selected_protocols<'a>(
        &self,
        all: &'a [Protocol],
    ) -> Result<Vec<&'a Protocol>, Failure> {
        let names: Vec<_> = all.iter().map(Protocol::name).collect();
        for (index, name) in names.iter().enumerate() {
            if names[..index].contains(name) {
                return Err(Failure::new(format!("two protocols are called `{name}`")));
            }
            if name.is_empty() || name.contains([' ', ',']) {
                return Err(Failure::new(format!(
                    "the name `{name}` must be one word without commas"
                )));
            }
        }
        if let Some(unknown) = self
            .protocols
            .iter()
            .find(|it| !names.contains(&it.as_str()))
        {
            return Err(Failure::new(format!(
                "--protocols: `{unknown}` is not one of {}",
                names.join(", ")
            )));
        }
        let is_chosen = |it: &&Protocol| {
            self.protocols.is_empty() || self.protocols.iter().any(|name| name == it.name())
        };
        Ok(all.iter().filter(is_chosen).collect())
    }

    /// Returns all jobs. The long ones come first, so that no core is still busy with one when the
    /// others have finished.
    pub(super) fn jobs(&self, protocols: &[&Protocol]) -> Result<Vec<Job>, Failure> {
        let mut studies: BTreeSet<_> = self.studies.iter().copied().collect();
        if studies.contains(&Study::Real) {
            studies.insert(Study::RealSimulated);
            let profile = self.network.profile();
            if (Profile {
                loss_permille: 0,
                processor: Profile::LAN.processor,
                ..profile
            }) != Profile::LAN
            {
                return Err(Failure::new(
                    "real processes only run on the network `lan`, with or without --loss",
                ));
            }
        }
        let mut jobs = BTreeSet::new();
        for (study, protocol) in studies
            .into_iter()
            .flat_map(|study| protocols.iter().map(move |it| (study, it)))
        {
            if study != Study::Real && matches!(protocol.kind, Kind::Serf) {
                continue;
            }
            for &nodes in self
                .sizes_of(study)
                .iter()
                .filter(|it| protocol.supports_size(**it))
            {
                let scales = if study == Study::TradeOff {
                    protocol.scales(nodes)
                } else {
                    vec![100]
                };
                for trial in self.trials(study, nodes) {
                    jobs.extend(scales.iter().map(|&scale| Job {
                        study,
                        protocol: protocol.name().into(),
                        scale,
                        nodes,
                        trial: Trial {
                            idle_seconds: protocol.idle_seconds(trial.idle_seconds, scale),
                            ..trial
                        },
                    }));
                }
            }
        }
        if jobs.is_empty() {
            return Err(Failure::new(
                "nothing to measure: crashes and partial partitions need 3 nodes, a ring has at most 384, and memberlist needs `--studies real`",
            ));
        }
        let mut jobs: Vec<_> = jobs.into_iter().collect();
        // The sort is stable, so the seeds of one protocol stay together, and shards get equal
        // shares of them. Real clusters of all sizes are mixed, so that the large ones don't all
        // compete for the cores at once.
        jobs.sort_by_key(|job| {
            let (size, seed) = if job.study == Study::Real {
                (0, job.trial.seed)
            } else {
                (job.nodes, 0)
            };
            std::cmp::Reverse((size, job.trial.idle_seconds, job.trial.scenario, seed))
        });
        Ok(jobs)
    }

    fn sizes_of(&self, study: Study) -> &[u32] {
        match study {
            Study::Scenarios | Study::TradeOff => &self.nodes,
            _ if !self.sizes.is_empty() => &self.sizes,
            Study::Sizes => &[3, 8, 16, 32],
            Study::Real | Study::RealSimulated => &[3, 8, 16],
        }
    }

    /// Returns the trials of one protocol in a study.
    fn trials(&self, study: Study, nodes: u32) -> Vec<Trial> {
        let mut profile = self.network.profile();
        // Real processes share this machine, so their simulation does too.
        if study >= Study::Real && profile.processor.shared_cores == 0 {
            profile.processor.shared_cores = std::thread::available_parallelism()
                .map_or(1, |it| it.get().try_into().unwrap_or(1));
        }
        let distinct: Vec<_> = Scenario::ALL
            .into_iter()
            .filter(|it| !LIKE_CUT.contains(it))
            .collect();
        let usual = self.seeds.unwrap_or(20);
        let (scenarios, seeds): (&[_], _) = match study {
            Study::TradeOff => {
                // On a quiet network no timeout is ever too short.
                let networks = if profile.is_quiet() {
                    vec![
                        profile.with_stalls(),
                        profile.with_pauses(),
                        profile.with_loss(),
                    ]
                } else {
                    vec![profile]
                };
                // Packets are lost all the time, so their effect shows much sooner than that of
                // rare stalls.
                let hours = |it: Profile| {
                    if it.stall_interval_s == 0 {
                        self.hours / 6.0
                    } else {
                        self.hours
                    }
                };
                return networks
                    .into_iter()
                    .flat_map(|it| trade_off_trials(it, hours(it), usual))
                    .collect();
            }
            Study::Scenarios => (&distinct, usual),
            Study::Sizes => (
                &AT_EVERY_SIZE,
                (usual * 16 / u64::from(nodes.max(8)).pow(2)).max(1),
            ),
            Study::Real => (&distinct, self.seeds.unwrap_or(3)),
            Study::RealSimulated => (&distinct, CHECK_SEEDS),
        };
        let scenarios = if self.scenarios.is_empty() {
            scenarios
        } else {
            &self.scenarios
        };
        let mut trials = Vec::new();
        for &scenario in scenarios
            .iter()
            .filter(|it| it.nodes_min() <= nodes as usize)
        {
            // One scenario is enough to count the bytes of an idle cluster. Before a join, a node
            // would be missing.
            let counts_bytes = study != Study::Scenarios && scenario == Scenario::Kill;
            let idle_seconds = if counts_bytes { IDLE_SECONDS } else { 0 };
            trials.extend((0..seeds).map(|seed| Trial {
                scenario,
                profile,
                idle_seconds,
                seed,
            }));
        }
        trials
    }
}

/// A job and its result.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Run {
    /// What was run.
    #[serde(flatten)]
    pub(super) job: Job,
    /// The result.
    pub(super) measurement: Measurement,
}

/// What the report says about a protocol.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ProtocolInfo {
    /// The protocol's name.
    pub(super) name: String,
    /// What it is, and its default timers.
    pub(super) about: String,
    /// True if it is a Totem ring, whose members agree on each view.
    pub(super) is_ring: bool,
}

impl ProtocolInfo {
    pub(super) fn new(protocol: &Protocol) -> Self {
        Self {
            name: protocol.name().into(),
            about: protocol.about.clone(),
            is_ring: protocol.is_ring(),
        }
    }

    /// Returns true for ringwright's two modes.
    pub(super) fn is_ours(&self) -> bool {
        ["fast", "patient"].contains(&self.name.as_str())
    }

    /// Returns the name for a plot, which has to make sense without the text around it.
    pub(super) fn label(&self) -> String {
        match (self.is_ours(), self.is_ring) {
            (true, _) => format!("ringwright, {}", self.name),
            (false, true) => format!("{} (model)", self.name),
            (false, false) => self.name.clone(),
        }
    }
}

/// The content of results.json. The whole report follows from it.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Results {
    /// The protocols, in the order of the tables.
    pub(super) protocols: Vec<ProtocolInfo>,
    /// The shards that the runs are from, each with a digest of all jobs of the run that it is a
    /// part of.
    shards: Vec<(Part, u64)>,
    /// The number of runs that an interruption has prevented.
    pub(super) missing_runs: usize,
    /// The runs.
    pub(super) runs: Vec<Run>,
}

impl Results {
    pub(super) fn new(protocols: &[&Protocol], shard: (Part, u64), runs: Vec<Run>) -> Self {
        let mut results = Self::default();
        results.add(Self {
            protocols: protocols
                .iter()
                .filter(|it| runs.iter().any(|run| run.job.protocol == it.name()))
                .map(|it| ProtocolInfo::new(it))
                .collect(),
            shards: vec![shard],
            missing_runs: 0,
            runs,
        });
        results
    }

    /// Adds other results. Their runs replace runs of the same job.
    pub(super) fn add(&mut self, other: Self) {
        for protocol in other.protocols {
            if self.protocols.iter().all(|it| it.name != protocol.name) {
                self.protocols.push(protocol);
            }
        }
        self.missing_runs += other.missing_runs;
        self.shards.extend(other.shards);
        let runs = self.runs.drain(..).chain(other.runs);
        let by_job: BTreeMap<_, _> = runs.map(|run| (run.job, run.measurement)).collect();
        self.runs = by_job
            .into_iter()
            .map(|(job, measurement)| Run { job, measurement })
            .collect();
    }

    /// Returns the shards that are missing. Only shards with the same digest, and so the same
    /// options, belong together.
    pub(super) fn missing_shards(&self) -> Vec<Part> {
        let runs: BTreeSet<_> = self
            .shards
            .iter()
            .map(|(part, digest)| (part.of, *digest))
            .collect();
        let expected = runs
            .into_iter()
            .flat_map(|(of, digest)| (1..=of).map(move |index| (Part { index, of }, digest)));
        expected
            .filter(|shard| !self.shards.contains(shard))
            .map(|(part, _)| part)
            .collect()
    }
}
