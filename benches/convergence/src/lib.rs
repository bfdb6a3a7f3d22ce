//! Benchmarks membership convergence with criterion, in simulated time, against a saved baseline.
//!
//! Each benchmark runs one fault with many seeds. Nothing depends on the machine's speed, so
//! unchanged code gives unchanged figures. The seeds differ much more from each other than a
//! regression changes them, so each seed is compared with the same seed of the baseline.

mod figure;
mod report;
mod virtual_time;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::{env, fs, io};

use clap::Parser;
use ringwright_conf::term::{Failure, Outcome, unusable};
use ringwright_run::bench::parallel;
use ringwright_run::pages::html;
use ringwright_step::Implementation;
use ringwright_step::convergence::{Measurement, TotemCluster, Trial, default_conf};

use figure::{Figure, Quantity};

/// Runs a trial on a cluster with this number of nodes.
type Simulate = dyn Fn(u32, &Trial) -> Measurement + Sync;

/// A membership protocol that can be benchmarked.
pub struct Subject {
    /// The first part of its benchmarks' names.
    pub name: String,
    /// The name in plots.
    pub label: String,
    /// Runs a trial on a cluster with this number of nodes.
    pub simulate: Box<Simulate>,
}

/// Returns ringwright's two modes and the model of corosync, with their default timers.
///
/// # Panics
/// Their simulations panic with more than 384 nodes.
#[must_use]
pub fn rings() -> Vec<Subject> {
    let ring = |name: &'static str, label: &str, implementation| Subject {
        name: name.into(),
        label: label.into(),
        simulate: Box::new(move |nodes, trial| {
            let mode = if name == "fast" { name } else { "patient" };
            let conf = default_conf(nodes, Ipv4Addr::new(198, 18, 0, 1));
            let conf = TotemCluster::with_key(&conf, "failure_detection", mode);
            let cluster = TotemCluster::new(&conf, implementation);
            cluster.expect("a valid corosync.conf").measure(trial)
        }),
    };
    vec![
        ring("fast", "ringwright, fast", Implementation::Ringwright),
        ring("patient", "ringwright, patient", Implementation::Ringwright),
        ring(
            "corosync",
            "corosync 3.1.7 (model)",
            Implementation::Corosync3_1_7,
        ),
    ]
}

/// Measure how long simulated nodes take to agree on their members, and compare with a baseline
#[derive(Debug, Parser)]
#[command(bin_name = "cargo bench --")]
struct CommandLine {
    /// Only run the benchmarks whose names contain this text, such as `fast` or `cut|kill`
    filter: Option<String>,
    /// Compare with this baseline if it exists, and then replace it
    #[arg(short, long, value_name = "NAME", default_value = "base")]
    save_baseline: String,
    /// Compare with this baseline, and keep it
    #[arg(short, long, value_name = "NAME", conflicts_with = "save_baseline")]
    baseline: Option<String>,
    /// The numbers of nodes
    #[arg(long, value_name = "N", value_delimiter = ',', default_value = "3,8,16", value_parser = clap::value_parser!(u32).range(2..=384))]
    sizes: Vec<u32>,
    /// Runs of each fault [default: 100, and fewer in larger clusters]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u64).range(2..=1_000_000))]
    seeds: Option<u64>,
    /// Print the names of the benchmarks
    #[arg(long)]
    list: bool,
    /// `cargo bench` passes this flag. `cargo test` doesn't, and gets a short trial run.
    #[arg(long, hide = true)]
    bench: bool,
}

impl CommandLine {
    fn baseline_name(&self) -> &str {
        self.baseline.as_ref().unwrap_or(&self.save_baseline)
    }
}

/// The result of each seed, by the benchmark's name. JSON has no infinity, so `None` stands for a
/// run whose views never agreed.
type Baseline = BTreeMap<String, Vec<Option<f64>>>;

/// Runs the benchmarks of these protocols as the command line says; `--help` lists the options.
#[must_use]
pub fn main(subjects: &[Subject]) -> ExitCode {
    ringwright_conf::term::run(|line: CommandLine| run(&line, subjects))
}

/// Returns criterion's usual directory.
fn directory() -> io::Result<PathBuf> {
    let program = env::current_exe()?;
    // Cargo marks its target directory with this file.
    let is_target = |path: &&Path| path.join("CACHEDIR.TAG").exists() || path.ends_with("target");
    let target = program.ancestors().find(is_target);
    let usual = target.unwrap_or(Path::new("target")).join("criterion");
    Ok(env::var_os("CRITERION_HOME").map_or(usual, PathBuf::from))
}

/// Reads a baseline. A missing file is empty, unless the user has asked to compare with it.
fn read_baseline(path: &Path, line: &CommandLine) -> Result<Baseline, Failure> {
    let shown = path.display().to_string();
    match (fs::read(path), &line.baseline) {
        (Ok(bytes), _) => serde_json::from_slice(&bytes).map_err(|error| unusable(&shown, error)),
        (Err(error), _) if error.kind() != io::ErrorKind::NotFound => Err(unusable(&shown, error)),
        (Err(_), None) => Ok(Baseline::new()),
        (Err(_), Some(name)) => Err(Failure::new(format!(
            "there is no baseline `{name}`; `cargo bench -- --save-baseline {name}` saves one"
        ))),
    }
}

fn run(line: &CommandLine, subjects: &[Subject]) -> Outcome {
    let mut figures = Figure::all(subjects, &line.sizes);
    let filter = line.filter.as_deref().unwrap_or("");
    figures.retain(|figure| filter.split('|').any(|text| figure.name().contains(text)));
    if figures.is_empty() {
        return Err(Failure::new(
            "no benchmark has such a name; see `cargo bench -- --list`",
        ));
    }
    if line.list || !line.bench {
        for figure in &figures {
            if !line.list {
                figure.measure(0);
            }
            println!("{}: benchmark", figure.name());
        }
        return Ok(ExitCode::SUCCESS);
    }
    let (directory, name) = (directory()?, line.baseline_name());
    let path = directory.join(format!("seeds-{name}.json"));
    let mut baseline = read_baseline(&path, line)?;
    fs::create_dir_all(directory.join("report"))?;
    for figure in &mut figures {
        let seeds = (0..figure.seeds(line.seeds)).collect::<Vec<_>>();
        figure.values = parallel::map(&seeds, None, |seed| figure.measure(*seed));
        let finite = figure.values.iter().map(|it| it.is_finite().then_some(*it));
        let saved = baseline.insert(figure.name(), finite.collect());
        // Other numbers of seeds have other means, which says nothing about the code.
        let saved = saved.filter(|saved| saved.len() == seeds.len());
        figure.saved =
            saved.map(|saved| saved.iter().map(|it| it.unwrap_or(f64::INFINITY)).collect());
        if let Quantity::Time(_) = figure.quantity {
            virtual_time::report(figure, &directory, name, line.baseline.is_none());
        }
    }
    if line.baseline.is_none() {
        html::write(&path, &serde_json::to_string(&baseline)?)?;
    }
    report::publish(&figures, line, &directory.join("report"))?;
    Ok(ExitCode::SUCCESS)
}
