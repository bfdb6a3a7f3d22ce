//! `ringwright bench convergence`: simulates how long a cluster takes to recover from each kind of fault.
//!
//! It measures ringwright and the model of corosync in virtual time, using the trials of `ringwright_step`. It also varies `token`, to show
//! the trade-off between detecting a lost node quickly and excluding healthy nodes. The module `file` prepares the variants of the cluster,
//! and `show` prints the results.

mod command;
mod show;

use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::atomic::Ordering;

use ringwright_conf::CorosyncVersion;
use ringwright_conf::term::{Failure, Outcome};
use ringwright_step::convergence::{Measurement, Profile, Scenario, Trial};
use serde::Serialize;

use crate::bench::convergence::{Summary, trade_off_trials};
use crate::bench::file::{ConfFile, Program, Variant};
use crate::bench::release::VersionHints;
use crate::bench::{chart, parallel};
use crate::pages::html;

pub use command::Convergence;

/// Each row of the trade-off has at least this many cuts, unless each fault has fewer runs.
const CUTS_MIN: u64 = 20;

/// The settings of a benchmark.
#[derive(Debug)]
pub(crate) struct Options {
    /// The cluster's corosync.conf; `None` for corosync's defaults.
    pub(crate) conf: Option<PathBuf>,
    /// The version of corosync; `None` chooses by the file.
    pub(crate) corosync: Option<CorosyncVersion>,
    /// True if the full tables follow the answer.
    pub(crate) details: bool,
    /// The number of nodes if there is no file.
    pub(crate) nodes: u32,
    /// The network.
    pub(crate) profile: Profile,
    /// The faults.
    pub(crate) scenarios: Vec<Scenario>,
    /// The values of `token` for the trade-off, in ms.
    pub(crate) tokens: Vec<u32>,
    /// The runs of each fault; `None` chooses by the size of the cluster.
    pub(crate) seeds: Option<u64>,
    /// The simulated hours for each rate of exclusions; `None` chooses by the size of the cluster.
    pub(crate) hours: Option<f64>,
    /// The number of threads; `None` for one on each core.
    pub(crate) jobs: Option<NonZeroUsize>,
    /// Where the runs are written.
    pub(crate) json: Option<PathBuf>,
    /// Where the chart of the trade-off is written.
    pub(crate) svg: Option<PathBuf>,
}

impl Options {
    /// Returns the network for measuring the trade-off. On a quiet network no timeout is ever too short, so stalls are added to it.
    fn trade_off_profile(&self) -> Profile {
        if self.profile.is_quiet() {
            self.profile.with_stalls()
        } else {
            self.profile
        }
    }
}

/// A run, as the JSON output has it.
#[derive(Debug, Serialize)]
struct Run {
    /// The daemon and its mode.
    program: Program,
    /// The value that replaced the file's `token`, in ms.
    token: Option<u32>,
    /// The fault, the network and the seed.
    trial: Trial,
    /// The result.
    measurement: Measurement,
}

/// A finished benchmark.
struct Results<'a> {
    /// What was asked for.
    options: &'a Options,
    /// The cluster.
    file: &'a ConfFile,
    /// All runs.
    runs: Vec<Run>,
}

impl Results<'_> {
    fn summary(&self, variant: &Variant, is_wanted: impl Fn(&Trial) -> bool) -> Option<Summary> {
        let is_it = |run: &&Run| {
            (run.program, run.token) == (variant.program, variant.token) && is_wanted(&run.trial)
        };
        Summary::new(self.runs.iter().filter(is_it).map(|run| run.measurement))
    }

    /// Returns false if the cluster has no quorum provider, or no quorum even without faults.
    fn measures_quorum(&self) -> bool {
        let mut idle = self
            .file
            .as_written()
            .filter_map(|it| self.idle_runs(it, self.options.profile));
        self.file.config.quorum.provider.is_some() && !idle.all(|it| it.never_has_quorum())
    }

    /// Returns the runs of a fault.
    fn runs_of_fault(&self, variant: &Variant, scenario: Scenario) -> Option<Summary> {
        self.summary(variant, |it| {
            it.scenario == scenario && it.idle_seconds == 0
        })
    }

    /// Returns the runs that observed an idle cluster on this network, and then cut off a node.
    fn idle_runs(&self, variant: &Variant, profile: Profile) -> Option<Summary> {
        self.summary(variant, |it| it.profile == profile && it.idle_seconds > 0)
    }
}

/// Runs the benchmark and prints the results.
pub(crate) fn run(options: &Options) -> Outcome {
    html::try_open(options.json.iter().chain(&options.svg))?;
    if options.svg.is_some() && options.tokens.is_empty() {
        return Err(Failure::new(
            "--svg draws the comparison of tokens, which `--token none` skips",
        ));
    }
    let hints = VersionHints {
        option: options.corosync,
        ..VersionHints::default()
    };
    let file = ConfFile::read(
        options.conf.as_deref(),
        options.nodes,
        &options.tokens,
        hints,
    )?;
    let (trials, stop) = (trials(options, &file), parallel::stop_on_ctrl_c());
    let runs = parallel::map(&trials, options.jobs, |&(variant, trial)| {
        (!stop.load(Ordering::Relaxed)).then(|| Run {
            program: variant.program,
            token: variant.token,
            trial,
            measurement: variant.totem.measure(&trial),
        })
    });
    let runs = runs.into_iter().flatten().collect();
    let results = Results {
        options,
        file: &file,
        runs,
    };
    // The files come first, so that a closed pipe doesn't lose them.
    if let Some(path) = &options.json {
        html::write(path, &serde_json::to_string_pretty(&results.runs)?)?;
    }
    if let Some(path) = &options.svg {
        html::write(path, &chart::svg(&show::chart(&results)))?;
    }
    show::print(&results)?;
    if results.runs.len() < trials.len() {
        let text = format!(
            "interrupted: these are the results of {} of {} runs",
            results.runs.len(),
            trials.len()
        );
        return Err(Failure::with_status(parallel::INTERRUPTED, text));
    }
    Ok(ExitCode::SUCCESS)
}

/// Returns all trials. They are in the order of their seeds, so that an interrupted benchmark has some runs of every kind.
fn trials<'a>(options: &Options, file: &'a ConfFile) -> Vec<(&'a Variant, Trial)> {
    // The defaults keep a run under a minute or two: the work of a ring change grows at least with the square of the nodes.
    let nodes = file.nodes();
    let seeds = (100 * 8 * 8 * 8 / u64::from(nodes).pow(3)).clamp(3, 100);
    let seeds = options.seeds.unwrap_or(seeds);
    let hours = options.hours.unwrap_or((12.0 / f64::from(nodes)).min(4.0));
    let (profile, disturbed) = (options.profile, options.trade_off_profile());
    let mut trials = Vec::new();
    for variant in &file.variants {
        let is_as_written = variant.token.is_none();
        // If both networks are the same, the file's own row of the trade-off also gives its rate of exclusions.
        let networks = [
            is_as_written.then_some(profile),
            (!options.tokens.is_empty() && (!is_as_written || disturbed != profile))
                .then_some(disturbed),
        ];
        for network in networks.into_iter().flatten() {
            trials.extend(
                trade_off_trials(network, hours, seeds.min(CUTS_MIN)).map(|trial| (variant, trial)),
            );
        }
    }
    let possible = |scenario: &&Scenario| file.obstacle(**scenario).is_none();
    for &scenario in options.scenarios.iter().filter(possible).rev() {
        for variant in file.as_written() {
            let trial = |seed| Trial {
                scenario,
                profile,
                idle_seconds: 0,
                seed,
            };
            trials.extend((0..seeds).map(|seed| (variant, trial(seed))));
        }
    }
    trials.sort_by_key(|(_, trial)| trial.seed);
    trials
}
