//! The options and help text of `ringwright bench convergence`.

use std::num::NonZeroUsize;
use std::path::PathBuf;

use clap::Args;
use ringwright_conf::CorosyncVersion;
use ringwright_conf::term::{Failure, Outcome};
use ringwright_step::convergence::Scenario;

use super::results::{Options, Results};
use super::show;
use crate::bench::file::ConfFile;
use crate::bench::network::{NetworkOptions, parse_hours};
use crate::bench::release::VersionHints;
use crate::pages::html;

/// Simulate how long your cluster is without a ring and without quorum after each fault
///
/// Runs ringwright and a model of corosync on a simulated network and clock, so it needs no root
/// and no real hosts. It also counts how often a healthy node is excluded, and shows how other
/// values of `token` trade that against the time to notice a lost node. The same options always
/// give the same figures. Ctrl-C shows the results so far.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  ringwright bench convergence --conf /etc/corosync/corosync.conf
  ringwright bench convergence --conf corosync.conf --network vm --stall-max 20000 --hours 24
  ringwright bench convergence --nodes 8 --network regions --faults kill,cut,pauses
  ringwright bench convergence --loss 20 --token 1000,2000,5000 --svg token.svg")]
pub struct Convergence {
    /// The corosync.conf that gives the nodes, links, timers and quorum [default: corosync 3.1's
    /// defaults]
    #[arg(long, value_name = "FILE")]
    conf: Option<PathBuf>,
    /// The version of corosync, such as 2.4.3 [default: the newest that accepts the file]
    #[arg(long, value_name = "VERSION")]
    corosync: Option<CorosyncVersion>,
    /// The number of nodes without --conf, 2 to 384
    #[arg(long, value_name = "N", default_value = "3", conflicts_with = "conf", value_parser = clap::value_parser!(u32).range(2..=384))]
    nodes: u32,
    /// The faults, separated by commas, or `all` [default: the first ten]
    #[arg(long, value_name = "FAULT", value_delimiter = ',', value_parser = faults, long_help = faults_help())]
    faults: Vec<Faults>,
    /// The values of `token` to compare, in ms; `none` skips the comparison
    #[arg(long, value_name = "MS", value_delimiter = ',', default_value = "300,1000,3000,10000", value_parser = token)]
    token: Vec<Token>,
    /// Runs of each fault [default: 100, and fewer above 8 nodes]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    seeds: Option<u64>,
    /// Simulated hours in which exclusions of healthy nodes are counted [default: 4, and fewer
    /// above 3 nodes]
    #[arg(long, value_parser = parse_hours)]
    hours: Option<f64>,
    /// The number of threads [default: the number of cores]
    #[arg(long, value_name = "N")]
    jobs: Option<NonZeroUsize>,
    /// Also print tables with percentiles and confidence intervals, and what was simulated
    #[arg(long)]
    details: bool,
    /// Write the result of each run to a JSON file
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Write a chart of the trade-off to an SVG file
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
    #[command(flatten)]
    network: NetworkOptions,
}

/// One comma-separated value of `--faults`: a single fault, or all of them.
#[derive(Clone, Debug)]
struct Faults(Vec<Scenario>);

fn faults(text: &str) -> Result<Faults, String> {
    match text {
        "all" => Ok(Faults(Scenario::ALL.to_vec())),
        _ => Ok(Faults(vec![text.parse()?])),
    }
}

fn faults_help() -> String {
    let lines = Scenario::ALL.map(|it| format!("  {it:<17}  {}", it.description()));
    let lines = lines.join("\n");
    format!("The faults, separated by commas, or `all` [default: the first ten]\n\n{lines}")
}

/// One comma-separated value of `--token`, in ms; `None` for the word `none`.
#[derive(Clone, Copy, Debug)]
struct Token(Option<u32>);

fn token(text: &str) -> Result<Token, String> {
    match text.parse() {
        Ok(ms @ 1..=600_000) => Ok(Token(Some(ms))),
        _ if text == "none" => Ok(Token(None)),
        _ => Err("must be `none`, or a number from 1 to 600000".into()),
    }
}

impl Convergence {
    /// Measures, and prints the results.
    pub fn run(self) -> Outcome {
        let mut scenarios: Vec<_> = self.faults.into_iter().flat_map(|it| it.0).collect();
        if scenarios.is_empty() {
            scenarios.extend(
                Scenario::ALL
                    .iter()
                    .filter(|it| **it <= Scenario::RollingRestart),
            );
        }
        scenarios.sort_unstable();
        scenarios.dedup();
        let mut tokens: Vec<_> = self.token.into_iter().filter_map(|it| it.0).collect();
        tokens.sort_unstable();
        tokens.dedup();
        html::try_open(self.json.iter().chain(&self.svg))?;
        if self.svg.is_some() && tokens.is_empty() {
            return Err(Failure::new(
                "--svg draws the comparison of tokens, which `--token none` skips",
            ));
        }
        let hints = VersionHints {
            option: self.corosync,
            ..VersionHints::default()
        };
        let file = ConfFile::read(self.conf.as_deref(), self.nodes, &tokens, hints)?;
        let options = Options {
            profile: self.network.profile(),
            scenarios,
            tokens,
            seeds: self.seeds,
            hours: self.hours,
            jobs: self.jobs,
        };
        let results = Results::measure(&options, &file);
        // The files come first, so that a closed pipe doesn't lose them.
        if let Some(path) = &self.json {
            html::write(path, &serde_json::to_string_pretty(&results.runs)?)?;
        }
        if let Some(path) = &self.svg {
            html::write(path, &show::chart(&results))?;
        }
        show::print(&results, self.details)?;
        results.status()
    }
}
