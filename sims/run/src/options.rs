//! The command-line options of a simulation. The doc comments on the fields are the text of
//! `--help`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgGroup, Args};
use ringwright_step::Implementation;
use ringwright_step::scenario::Engine;

/// The options of one run.
#[derive(Debug, Args)]
pub struct RunOptions {
    /// What is simulated.
    #[command(flatten)]
    pub subject_options: SubjectOptions,
    /// Seed for everything random; decimal, or hexadecimal such as 0x5eed [default: 0; for master1,
    /// the reported day]
    #[arg(long, value_parser = number)]
    pub seed: Option<u64>,
    /// Print the timeline as one JSON object
    #[arg(long, conflicts_with = "verbose")]
    pub json: bool,
    /// Also show the steps of the ring protocol and the messages of processes
    #[arg(short, long)]
    pub verbose: bool,
    /// Write a self-contained HTML page with the timeline
    #[arg(long, value_name = "FILE")]
    pub html: Option<PathBuf>,
    /// Write the timeline as an SVG picture, with a lane for each node
    #[arg(long, value_name = "FILE")]
    pub svg: Option<PathBuf>,
    /// Write the cluster at the end of the run as an SVG picture
    #[arg(long, value_name = "FILE")]
    pub picture: Option<PathBuf>,
}

impl RunOptions {
    /// Returns true if there is any option besides the subject, its corosync.conf and `--html`.
    pub fn changes_run_or_output(&self) -> bool {
        let given = &self.subject_options;
        let lists = [&given.files, &given.without];
        let options = [
            self.json,
            self.verbose,
            self.seed.is_some(),
            self.svg.is_some(),
            self.picture.is_some(),
            given.implementation.is_some(),
            given.until.is_some(),
            given.nodes.is_some(),
        ];
        options.contains(&true) || lists.iter().any(|list| !list.is_empty())
    }
}

/// The options of `run` and `sweep` that say what is simulated.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("subject").args(["name", "script"]).required(true))]
pub struct SubjectOptions {
    /// Scenario, or the beginning of its name, such as gap-alone; `random` and `swarm` generate
    /// random faults instead, for ringwright only
    pub name: Option<String>,
    /// Script instead of a scenario: a file, `-`, or the script itself; see
    /// `ringwright sim commands`
    #[arg(long, value_name = "FILE|TEXT")]
    pub script: Option<String>,
    /// corosync.conf of the machines, instead of the scenarios' own; NODE=FILE for a single
    /// machine. A scenario's master1 is the first node of its nodelist, master2 the second, master3
    /// all others
    #[arg(long = "conf", value_name = "FILE")]
    pub confs: Vec<String>,
    /// File for the script's command `file`
    #[arg(long = "file", value_name = "NAME=FILE")]
    pub files: Vec<String>,
    /// Implementation to run: corosync-2.3.3, corosync-2.4.3, corosync-3.1.7 or ringwright
    /// [default: the newest of the scenario's, of corosync with --conf; corosync-2.4.3 for master1;
    /// ringwright for a script]
    #[arg(long = "as", value_name = "PROGRAM")]
    pub implementation: Option<Implementation>,
    /// Simulation engine: step (an event queue) or turmoil (the production loop on simulated hosts)
    /// [default: step]
    #[arg(long)]
    pub engine: Option<Engine>,
    /// Remove the lines of a key, such as `two_node`, from corosync.conf
    #[arg(long, value_name = "KEY", value_delimiter = ',')]
    pub without: Vec<String>,
    /// End of a script's run, s [default: 30 s after its last command]
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    pub until: Option<Duration>,
    /// Number of nodes for `random` and `swarm` [default: derived from the seed]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(2..=384))]
    pub nodes: Option<u32>,
}

/// Parses a decimal number, or a hexadecimal one with 0x.
pub fn number(text: &str) -> Result<u64, String> {
    let read = match text.strip_prefix("0x") {
        Some(hex) => u64::from_str_radix(hex, 16),
        None => text.parse(),
    };
    read.map_err(|error| error.to_string())
}

/// Parses a number of seconds, with or without the unit `s`.
pub fn seconds(text: &str) -> Result<Duration, String> {
    let number: f64 = text
        .trim_end_matches('s')
        .parse()
        .map_err(|_| "not a number of seconds")?;
    Duration::try_from_secs_f64(number).map_err(|error| error.to_string())
}
