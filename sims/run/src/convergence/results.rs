//! Plans and runs the trials of a corosync.conf, and summarises their results.

use std::num::NonZeroUsize;
use std::process::ExitCode;
use std::sync::atomic::Ordering;

use ringwright_conf::term::{Failure, Outcome};
use ringwright_step::convergence::{Measurement, Profile, Scenario, Trial};
use serde::Serialize;

use crate::bench::convergence::{Summary, trade_off_trials};
use crate::bench::file::{ConfFile, Program, Variant};
use crate::bench::parallel;
use crate::bench::sample::Sample;

/// Each row of the trade-off has at least this many cuts, unless each fault has fewer runs.
const CUTS_MIN: u64 = 20;

/// The settings of a benchmark.
#[derive(Debug)]
pub(super) struct Options {
    /// The network.
    pub(super) profile: Profile,
    /// The faults.
    pub(super) scenarios: Vec<Scenario>,
    /// The values of `token` for the trade-off, in ms.
    pub(super) tokens: Vec<u32>,
    /// The runs of each fault; `None` chooses by the size of the cluster.
    pub(super) seeds: Option<u64>,
    /// The simulated hours for each rate of exclusions; `None` chooses by the size of the
    /// cluster, and 0 leaves the idle cluster out.
    pub(super) hours: Option<f64>,
    /// The number of threads; `None` for one on each core.
    pub(super) jobs: Option<NonZeroUsize>,
}

impl Options {
    /// Returns the network for measuring the trade-off. On a quiet network no timeout is ever too
    /// short, so stalls are added to it.
    pub(super) fn trade_off_profile(&self) -> Profile {
        if self.profile.is_quiet() {
            self.profile.with_stalls()
        } else {
            self.profile
        }
    }
}

/// A run, as the JSON output has it.
#[derive(Debug, Serialize)]
pub(super) struct Run {
    /// The daemon and its mode.
    pub(super) program: Program,
    /// The value that replaced the file's `token`, in ms.
    pub(super) token: Option<u32>,
    /// The fault, the network and the seed.
    pub(super) trial: Trial,
    /// The result.
    pub(super) measurement: Measurement,
}

/// A finished benchmark.
pub(super) struct Results<'a> {
    /// What was asked for.
    pub(super) options: &'a Options,
    /// The cluster.
    pub(super) file: &'a ConfFile,
    /// All runs.
    pub(super) runs: Vec<Run>,
    /// The number of runs without an interruption.
    planned: usize,
}

impl<'a> Results<'a> {
    /// Runs all trials, or as many as have begun at a Ctrl-C.
    pub(super) fn measure(options: &'a Options, file: &'a ConfFile) -> Self {
        let (trials, stop) = (trials(options, file), parallel::stop_on_ctrl_c());
        let runs = parallel::map(&trials, options.jobs, |&(variant, trial)| {
            (!stop.load(Ordering::Relaxed)).then(|| Run {
                program: variant.program,
                token: variant.token,
                trial,
                measurement: variant.totem.measure(&trial),
            })
        });
        Self {
            options,
            file,
            runs: runs.into_iter().flatten().collect(),
            planned: trials.len(),
        }
    }

    /// Fails if Ctrl-C has prevented some runs.
    pub(super) fn status(&self) -> Outcome {
        let (done, planned) = (self.runs.len(), self.planned);
        if done < planned {
            let text = format!("interrupted: these are the results of {done} of {planned} runs");
            return Err(Failure::with_status(parallel::INTERRUPTED, text));
        }
        Ok(ExitCode::SUCCESS)
    }

    pub(super) fn summary(
        &self,
        variant: &Variant,
        is_wanted: impl Fn(&Trial) -> bool,
    ) -> Option<Summary> {
        let is_it = |run: &&Run| {
            (run.program, run.token) == (variant.program, variant.token) && is_wanted(&run.trial)
        };
        Summary::new(self.runs.iter().filter(is_it).map(|run| run.measurement))
    }

    /// Returns the runs of a fault.
    pub(super) fn runs_of_fault(&self, variant: &Variant, scenario: Scenario) -> Option<Summary> {
        self.summary(variant, |it| {
            it.scenario == scenario && it.idle_seconds == 0
        })
    }
}

/// Returns all trials. They are in the order of their seeds, so that an interrupted benchmark has
/// some runs of every kind.
fn trials<'a>(options: &Options, file: &'a ConfFile) -> Vec<(&'a Variant, Trial)> {
    // The defaults keep a run under a minute or two: the work of a ring change grows at least with
    // the square of the nodes.
    let nodes = file.nodes();
    let seeds = (100 * 8 * 8 * 8 / u64::from(nodes).pow(3)).clamp(3, 100);
    let seeds = options.seeds.unwrap_or(seeds);
    let hours = options.hours.unwrap_or((12.0 / f64::from(nodes)).min(4.0));
    let (profile, disturbed) = (options.profile, options.trade_off_profile());
    let mut trials = Vec::new();
    for variant in &file.variants {
        let is_as_written = variant.token.is_none();
        // If both networks are the same, the file's own row of the trade-off also gives its rate of
        // exclusions.
        let networks = [
            is_as_written.then_some(profile),
            (!options.tokens.is_empty() && (!is_as_written || disturbed != profile))
                .then_some(disturbed),
        ];
        for network in networks.into_iter().flatten().filter(|_| hours > 0.0) {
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

/// Returns the seconds after a fault until the healthy nodes agree and serve.
pub(super) fn recovery(results: &Results<'_>, summary: &Summary, scenario: Scenario) -> Sample {
    use Scenario::{Crashes, Cut, Hang, Kill, LinkFailure, PowerFailure};
    let (file, agreed) = (results.file, summary.times());
    let loses_node = matches!(scenario, Kill | Hang | PowerFailure | Cut | Crashes)
        || scenario == LinkFailure && file.links() < 2;
    // After the loss of a node, clients also wait for the decision of a quorum device.
    let has_device = file.config.quorum_options().device.is_some();
    let served = summary.outages(|outage| outage.until_synchronised);
    served
        .filter(|_| loses_node && has_device && agreed.median().is_finite())
        .unwrap_or(agreed)
}
