//! Compares membership protocols on the same simulated network and clock, under the same faults and
//! seeds, and checks the simulation against real processes.
//!
//! To add a protocol, implement [`Member`] and pass a [`Protocol`] to [`main`].
//! `examples/heartbeats.rs` does that. To compare its versions with each other, pass it to
//! [`bench()`].

mod agent;
mod checkpoint;
mod chitchat;
mod foca;
mod member;
mod plan;
mod protocol;
#[cfg(target_os = "linux")]
mod real;
mod report;
mod simulated;

use std::fs;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use ringwright_conf::term::{Failure, Outcome, unusable};
use ringwright_run::bench::parallel;
use ringwright_run::bench::shard::{Part, Shard};
use ringwright_run::pages::html;
use ringwright_sims::Digest;

use checkpoint::Checkpoint;
use plan::{Job, PlanOptions, Results, Study};

pub use member::{Input, Member, Outbox, StartParameters};
pub use protocol::Protocol;
pub use ringwright_totem::NodeId;

/// Compare how fast membership protocols converge: ringwright, a model of corosync, foca (SWIM) and
/// chitchat
///
/// All protocols run on the same simulated network and clock, under the same faults and seeds. The
/// result is printed, and written as an HTML page with plots and as JSON. If a run is interrupted
/// or killed, the same command goes on where it has stopped.
#[derive(Debug, Parser)]
#[command(
    name = "compare",
    args_conflicts_with_subcommands = true,
    disable_help_subcommand = true,
    after_help = "\
Examples, each after `cargo run --release -p ringwright-benches --`:
  --nodes 16 --network lossy --studies scenarios --protocols fast,foca
  --studies sizes --sizes 3,16,64,256 --protocols fast,foca,chitchat
  --seeds 200 --hours 12 --shard 1/2 --out one      (and 2/2 on another machine)
  merge one/results.json two/results.json
  --studies real --sizes 3 --scenarios kill,cut     (as root)"
)]
struct CommandLine {
    #[command(subcommand)]
    command: Option<Command>,
    /// The directory for index.html, results.json, results.txt and the plots
    #[arg(
        long,
        value_name = "DIRECTORY",
        default_value = "target/convergence",
        global = true
    )]
    out: PathBuf,
    /// Run only part I of N; `auto` asks the job array of Slurm or Kubernetes. `merge` joins the
    /// parts
    #[arg(long, value_name = "I/N", value_parser = Shard::parse)]
    shard: Option<Shard>,
    /// Runs at the same time [default: the number of cores; 8 for real processes]
    #[arg(long, value_name = "N")]
    jobs: Option<NonZeroUsize>,
    #[command(flatten)]
    plan: PlanOptions,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Join the results of shards or of several runs; of two equal runs, the later file's counts
    Merge {
        /// The results.json of each, or its directory
        #[arg(required = true, value_name = "FILE")]
        files: Vec<PathBuf>,
    },
    /// Run one node of a library over real UDP
    #[command(hide = true)]
    Agent(agent::Agent),
}

/// Returns the built-in protocols: ringwright's two modes, the model of corosync, foca, chitchat
/// and memberlist.
#[must_use]
pub fn protocols() -> Vec<Protocol> {
    let mut all = Protocol::totem_protocols().to_vec();
    all.extend([
        foca::protocol(),
        chitchat::protocol(),
        Protocol::memberlist(),
    ]);
    all
}

/// Runs the comparison as the command line says, with the built-in protocols and these `more`.
/// `--help` lists the options.
#[must_use]
pub fn main(more: Vec<Protocol>) -> ExitCode {
    let mut all = protocols();
    all.extend(more);
    ringwright_conf::term::run(|line: CommandLine| match &line.command {
        Some(Command::Agent(agent)) => agent.run(&all),
        Some(Command::Merge { files }) => publish(&merge(files)?, &line.out),
        None => measure(&line, &all),
    })
}

/// Runs the benchmark of `cargo bench` for these protocols, with its baselines and plots. Call it
/// from the `main` of a bench target that has `harness = false`.
#[must_use]
pub fn bench(protocols: Vec<Protocol>) -> ExitCode {
    let subject = |protocol: Protocol| ringwright_convergence::Subject {
        name: protocol.name().into(),
        label: plan::ProtocolInfo::new(&protocol).label(),
        simulate: Box::new(move |nodes, trial| protocol.simulate(nodes, trial)),
    };
    ringwright_convergence::main(&protocols.into_iter().map(subject).collect::<Vec<_>>())
}

fn measure(line: &CommandLine, all: &[Protocol]) -> Outcome {
    let chosen = line.plan.selected_protocols(all)?;
    let part = line.shard.map_or(Ok(Part::WHOLE), |it| {
        it.resolve(|name| std::env::var(name).ok())
    })?;
    let mut jobs = line.plan.jobs(&chosen)?;
    let mut digest = Digest::default();
    digest.bytes(&serde_json::to_vec(&jobs)?);
    // Neighbouring jobs cost about the same, so assigning them round-robin balances the shards.
    let mut turn = (1..=part.of).cycle();
    jobs.retain(|_| turn.next() == Some(part.index));
    let (real, simulated): (Vec<_>, Vec<_>) =
        jobs.into_iter().partition(|job| job.study == Study::Real);
    let protocol = |job: &Job| {
        *chosen
            .iter()
            .find(|it| it.name() == job.protocol)
            .expect("a chosen protocol")
    };
    #[cfg(not(target_os = "linux"))]
    if !real.is_empty() {
        return Err(Failure::new(
            "the study `real` needs Linux's network namespaces",
        ));
    }
    #[cfg(target_os = "linux")]
    let real_jobs = line.jobs.unwrap_or(real::JOBS_DEFAULT);
    #[cfg(target_os = "linux")]
    real::check(
        real.iter().map(|job| (protocol(job), job.nodes)),
        real_jobs.get(),
    )?;
    // A directory that can't be written should fail before the work, not after it.
    create(&line.out)?;
    html::try_open([&line.out.join("results.json")])?;
    let checkpoint = Checkpoint::open(&line.out, digest)?;
    let stop = match real.len() {
        // Real hosts must be removed, so no signal may end the program at once.
        #[cfg(target_os = "linux")]
        1.. => ringwright_testbed::stop_on_interrupt(),
        _ => parallel::stop_on_ctrl_c(),
    };
    let mut runs = Vec::new();
    runs.extend(parallel::map(&simulated, line.jobs, |job| {
        checkpoint.run(job, stop, || Some(job.simulate(protocol(job))))
    }));
    #[cfg(target_os = "linux")]
    runs.extend(parallel::map(&real, Some(real_jobs), |job| {
        checkpoint.run(job, stop, || real::measure(job, protocol(job), stop))
    }));
    let mut results = Results::new(
        &chosen,
        (part, digest.0),
        runs.into_iter().flatten().collect(),
    );
    results.missing_runs = simulated.len() + real.len() - results.runs.len();
    let status = publish(&results, &line.out)?;
    if results.missing_runs > 0 {
        return Err(Failure::with_status(
            parallel::INTERRUPTED,
            "interrupted; the same command goes on from here",
        ));
    }
    checkpoint.remove()?;
    Ok(status)
}

fn merge(files: &[PathBuf]) -> Result<Results, Failure> {
    let mut merged = Results::default();
    for file in files {
        let file = if file.is_dir() {
            file.join("results.json")
        } else {
            file.clone()
        };
        let name = file.display().to_string();
        let text = fs::read_to_string(file).map_err(|error| unusable(&name, error))?;
        let read = serde_json::from_str(&text);
        merged.add(read.map_err(|error| {
            unusable(
                &name,
                format!("not a results.json of this program: {error}"),
            )
        })?);
    }
    Ok(merged)
}

fn create(directory: &Path) -> Result<(), Failure> {
    fs::create_dir_all(directory).map_err(|error| unusable(&directory.display().to_string(), error))
}

/// Writes all files, and prints the report.
fn publish(results: &Results, directory: &Path) -> Outcome {
    create(directory)?;
    html::write(
        &directory.join("results.json"),
        &serde_json::to_string(results)?,
    )?;
    report::build(results).publish(directory)?;
    Ok(ExitCode::SUCCESS)
}
