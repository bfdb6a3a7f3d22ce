//! The options and help texts of `ringwright sim` and its subcommands. The module `crate::sim` does
//! the work.

use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, Subcommand};
use ringwright_run::options::{RunOptions, SubjectOptions, number, seconds};
use ringwright_run::{SIM_RUN, Subject, run};
use ringwright_sims::scenario::Engine;
use ringwright_sims::{Step, Turmoil};

use super::Outcome;
use crate::sim::{self, OutputOptions, Shard};

/// Simulate clusters of corosync and ringwright under faults: scenarios, scripts, and sweeps over
/// many seeds
///
/// Everything runs in virtual time within this process. A seed always gives exactly the same
/// result.
#[derive(Debug, Args)]
#[command(
    arg_required_else_help = true,
    after_help = "\
Exit statuses:
    0  as expected
    1  an expectation was not met or a property broken; or the command line is wrong
    2  a file cannot be read or written, or results do not fit together
  130  a sweep was interrupted

Examples:
  ringwright sim list
  ringwright sim run master1
  ringwright sim run gap-alone --as corosync-2.4.3 --seed 3
  ringwright sim run cut --without two_node --html cut.html
  ringwright sim sweep gap-alone --as corosync-2.4.3 --seeds 0..10000"
)]
pub(crate) struct Sim {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the scenarios with their implementations
    List {
        /// Print one JSON object per line
        #[arg(long)]
        json: bool,
    },
    /// Describe the commands of scripts: syntax, effect and an example
    Commands,
    Run(Run),
    Sweep(Sweep),
    Merge(Merge),
}

/// Run one seed, and show the events, the result, the losses, and whether the result was expected
///
/// A script consists of lines, or parts separated by `;`, each with a time and a command:
/// `0s start 1; 0s start 2; 10s cut 1 <> 2; 20s heal`. `ringwright sim commands` describes all
/// commands.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  ringwright sim run gap-alone --as corosync-2.4.3 --seed 3
  ringwright sim run cut --without two_node --as corosync-3.1.7 --html cut.html
  ringwright sim run cut --conf /etc/corosync/corosync.conf
  ringwright sim run --conf corosync.conf --script '0s start 1; 0s start 2; 10s cut 1 > 2; 30s heal'
  ringwright sim run random --seed 0x5eed -v")]
struct Run {
    #[command(flatten)]
    options: RunOptions,
}

/// Run many seeds on all cores, and count the results
///
/// With --shard I/N, only the I-th of N parts of the seeds is run; `merge` combines the results of
/// all parts.
///
/// In a job array, --shard auto/N determines I. With Slurm, I is the task id, so ids must go from 1
/// to N, and a failed task can be repeated by its id alone, with `sbatch --array=5`. Kubernetes
/// numbers the completions of an Indexed Job from 0: the first runs part 1. Plain --shard auto also
/// takes N from Slurm; the ids may then start at 0 and have steps, but this only works while the
/// whole array is run.
///
/// Ctrl-C stops the sweep early, shows the results so far, and writes no files.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  ringwright sim sweep gap-alone --as corosync-2.4.3 --seeds 0..10000
  ringwright sim sweep random --seeds 0..100000
  ringwright sim sweep twin --seeds 0..1000 --at 25 --html twin.html
  sbatch --array=1-16 --wrap 'ringwright sim sweep gap-alone --seeds 0..1000000 --shard auto/16 --out gap-alone.$SLURM_ARRAY_TASK_ID.json'
  ringwright sim merge gap-alone.*.json")]
struct Sweep {
    #[command(flatten)]
    subject_options: SubjectOptions,
    /// First seed, and the seed after the last
    #[arg(long, value_name = "FROM..TO", value_parser = range)]
    seeds: std::ops::Range<u64>,
    /// Count the output of the tools at this time [default: just before the repair if a scenario
    /// ends with one, otherwise at the end]
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    at: Option<Duration>,
    /// Run only this part: I/N with I from 1 to N, auto, or auto/N
    #[arg(long, value_name = "I/N", default_value = "1/1", value_parser = Shard::parse)]
    shard: Shard,
    /// Number of threads [default: number of cores]
    #[arg(long, value_name = "N")]
    jobs: Option<std::num::NonZeroUsize>,
    #[command(flatten)]
    output: OutputArgs,
}

/// Combine the results of a sweep's parts
///
/// Needs every part exactly once, from the same sweep by the same version. The output is the same
/// as for a sweep in one piece.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  ringwright sim merge gap-alone.*.json --html gap-alone.html")]
struct Merge {
    /// Files written by the parts' --out
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    #[command(flatten)]
    output: OutputArgs,
}

// The options of `sweep` and `merge` that choose the output.
#[derive(Debug, Args)]
struct OutputArgs {
    /// Print one JSON object with the settings and the counts
    #[arg(long)]
    json: bool,
    /// Write that JSON object to a file
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Write an HTML page with the distribution, and the timeline of one seed for each result
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
}

impl Sim {
    pub(crate) fn run(self) -> Outcome {
        match self.action {
            Action::List { json } => {
                let mut out = anstream::stdout().lock();
                if json {
                    sim::list_json(&mut out)?;
                } else {
                    sim::list(&mut out)?;
                }
                out.flush()?;
                Ok(ExitCode::SUCCESS)
            }
            Action::Commands => {
                let mut out = anstream::stdout().lock();
                sim::commands(&mut out)?;
                out.flush()?;
                Ok(ExitCode::SUCCESS)
            }
            Action::Run(Run { options }) => {
                let subject = Subject::from_args(&options.subject_options, SIM_RUN)?;
                match subject.engine {
                    Engine::Step => run::<Step>(&subject, &options),
                    Engine::Turmoil => run::<Turmoil>(&subject, &options),
                }
            }
            Action::Sweep(sweep) => sim::sweep(&sim::Options {
                subject: Subject::from_args(&sweep.subject_options, SIM_RUN)?,
                seeds: sweep.seeds,
                at: sweep
                    .at
                    .map(|at| u64::try_from(at.as_micros()).unwrap_or(u64::MAX)),
                shard: sweep.shard,
                jobs: sweep.jobs,
                output: sweep.output.into(),
            }),
            Action::Merge(merge) => sim::merge(&merge.files, &merge.output.into()),
        }
    }
}

impl From<OutputArgs> for OutputOptions {
    fn from(output: OutputArgs) -> Self {
        let OutputArgs { json, out, html } = output;
        Self { json, out, html }
    }
}

fn range(text: &str) -> Result<std::ops::Range<u64>, String> {
    let (from, to) = text
        .split_once("..")
        .ok_or("not FROM..TO, such as 0..10000")?;
    let seeds = number(from)?..number(to)?;
    if seeds.is_empty() {
        Err("the range is empty".into())
    } else {
        Ok(seeds)
    }
}
