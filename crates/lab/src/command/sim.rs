//! The options and help texts of `ringwright sim` and its subcommands. The module `crate::sim` does the work.

use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::{ArgGroup, Args, Subcommand};
use ringwright_sims::Implementation;
use ringwright_sims::scenario::Engine;

use super::Outcome;
use crate::sim::{self, OutputOptions, RunOutput, Shard, Subject, SubjectArgs};

/// Simulate clusters of corosync and ringwright under faults: scenarios, scripts, and sweeps over many seeds
///
/// Everything runs in virtual time within this process. A seed always gives exactly the same result.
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
/// `0s start 1; 0s start 2; 10s cut 1 <> 2; 20s heal`. `ringwright sim commands` describes all commands.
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
    subject_options: SubjectOptions,
    /// Seed for everything random; decimal, or hexadecimal such as 0x5eed [default: 0; for master1, 1: the reported day]
    #[arg(long, value_parser = number)]
    seed: Option<u64>,
    /// Print the timeline as one JSON object
    #[arg(long, conflicts_with = "verbose")]
    json: bool,
    /// Also show the steps of the ring protocol and the messages of processes
    #[arg(short, long)]
    verbose: bool,
    /// Write a self-contained HTML page with the timeline
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    /// Write the timeline as an SVG picture
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
}

/// Run many seeds on all cores, and count the results
///
/// With --shard I/N, only the I-th of N parts of the seeds is run; `merge` combines the results of all parts.
///
/// In a job array, --shard auto/N determines I. With Slurm, I is the task id, so ids must go from 1 to N, and a failed task can
/// be repeated by its id alone, with `sbatch --array=5`. Kubernetes numbers the completions of an Indexed Job from 0: the first runs
/// part 1. Plain --shard auto also takes N from Slurm; the ids may then start at 0 and have steps, but this only works while the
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
    /// Count the output of the tools at this time [default: just before the repair if a scenario ends with one, otherwise at the
    /// end]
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
/// Needs every part exactly once, from the same sweep by the same version. The output is the same as for a sweep in one piece.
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

// The options of `run` and `sweep` that say what is simulated.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("subject").args(["name", "script"]).required(true))]
struct SubjectOptions {
    /// Scenario, or the beginning of its name, such as gap-alone; `random` and `swarm` generate random faults instead, for ringwright only
    name: Option<String>,
    /// Script instead of a scenario: a file, `-`, or the script itself; see `ringwright sim commands`
    #[arg(long, value_name = "FILE|TEXT")]
    script: Option<String>,
    /// corosync.conf of the machines, instead of the scenarios' own; NODE=FILE for a single machine. A scenario's master1 is the first node
    /// of its nodelist, master2 the second, master3 all others
    #[arg(long = "conf", value_name = "FILE")]
    confs: Vec<String>,
    /// File for the script's command `file`
    #[arg(long = "file", value_name = "NAME=FILE")]
    files: Vec<String>,
    /// Implementation to run: corosync-2.3.3, corosync-2.4.3, corosync-3.1.7 or ringwright [default: the newest of the
    /// scenario's, of corosync with --conf; corosync-2.4.3 for master1]
    #[arg(long = "as", value_name = "PROGRAM")]
    implementation: Option<Implementation>,
    /// Simulation engine: step (an event queue) or turmoil (the production loop on simulated hosts) [default: step; turmoil for
    /// master1]
    #[arg(long)]
    engine: Option<Engine>,
    /// Remove the lines of a key, such as `two_node`, from corosync.conf
    #[arg(long, value_name = "KEY", value_delimiter = ',')]
    without: Vec<String>,
    /// End of a script's run, s [default: 30 s after its last command]
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    until: Option<Duration>,
    /// Number of nodes for `random` and `swarm` [default: derived from the seed]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(2..=384))]
    nodes: Option<u32>,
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
            Action::Run(run) => {
                let output = RunOutput {
                    json: run.json,
                    all: run.verbose,
                    html: run.html,
                    svg: run.svg,
                };
                let subject = Subject::from_args(&run.subject_options.into())?;
                let seed = run.seed.unwrap_or_else(|| subject.default_seed());
                sim::run(&subject, seed, &output)
            }
            Action::Sweep(sweep) => sim::sweep(&sim::Options {
                subject: Subject::from_args(&sweep.subject_options.into())?,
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

impl From<SubjectOptions> for SubjectArgs {
    fn from(subject_options: SubjectOptions) -> Self {
        Self {
            name: subject_options.name,
            script: subject_options.script,
            confs: subject_options.confs,
            files: subject_options.files,
            implementation: subject_options.implementation,
            engine: subject_options.engine,
            without: subject_options.without,
            until: subject_options.until,
            nodes: subject_options.nodes,
        }
    }
}

impl From<OutputArgs> for OutputOptions {
    fn from(output: OutputArgs) -> Self {
        let OutputArgs { json, out, html } = output;
        Self { json, out, html }
    }
}

/// Parses a decimal number, or a hexadecimal one with 0x.
fn number(text: &str) -> Result<u64, String> {
    let read = match text.strip_prefix("0x") {
        Some(hex) => u64::from_str_radix(hex, 16),
        None => text.parse(),
    };
    read.map_err(|error| error.to_string())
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

fn seconds(text: &str) -> Result<Duration, String> {
    let number: f64 = text
        .trim_end_matches('s')
        .parse()
        .map_err(|_| "not a number of seconds")?;
    Duration::try_from_secs_f64(number).map_err(|error| error.to_string())
}
